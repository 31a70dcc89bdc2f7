/* How agents tell the owner of their tree which files they have opened for reading, without a
 * system call. It is a part of the control block, so it may be extended but not changed.
 *
 * An agent takes any free slot, fills it and marks it as full. The owner empties full slots, in no
 * order. A process that is killed in between costs one slot, and blocks nobody. */
#ifndef CAIRN_IMAGE_READS_H
#define CAIRN_IMAGE_READS_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <string.h>

#define CAIRN_READS_SHORT      8192
#define CAIRN_READS_PER_BELL   2048 /* an agent rings after so many */
#define CAIRN_READS_LONG       64
#define CAIRN_READ_SHORT_BYTES 248
#define CAIRN_READ_LONG_BYTES  4096

/* So many opens of one file are counted between two cuts. An agent lets further ones pass the filter. */
#define CAIRN_READS_COUNTED 64

/* PASSED is like FULL, for an open that the journal has not seen. FOLLOWED is for a path that was
 * resolved without an open, so that only its symbolic links are read. AT_END is for a file whose end a
 * read has met, and has its size in place of the time. TAILED is for one whose growth a process awaits. */
enum {
    CAIRN_READ_FREE,
    CAIRN_READ_TAKEN,
    CAIRN_READ_FULL,
    CAIRN_READ_PASSED,
    CAIRN_READ_FOLLOWED,
    CAIRN_READ_AT_END,
    CAIRN_READ_TAILED
};

typedef struct cairn_reads {
    _Atomic uint32_t next; /* where to look for a free slot */
    _Atomic uint32_t bell; /* a futex, which counts requests to empty the slots soon */
    _Atomic uint8_t states[CAIRN_READS_SHORT + CAIRN_READS_LONG];
    struct {
        uint64_t time;
        char path[CAIRN_READ_SHORT_BYTES];
    } short_slots[CAIRN_READS_SHORT];
    struct {
        uint64_t time;
        char path[CAIRN_READ_LONG_BYTES];
    } long_slots[CAIRN_READS_LONG];
} cairn_reads;

typedef struct cairn_read_slot {
    uint64_t *time; /* of the open, in nanoseconds since 1970; 0: it is unknown */
    char *path;     /* absolute, and not resolved; the file need not exist */
    uint32_t bytes;
} cairn_read_slot;

static inline cairn_read_slot cairn_read_slot_at(cairn_reads *reads, uint32_t index)
{
    const uint32_t beyond = index - CAIRN_READS_SHORT;

    return index < CAIRN_READS_SHORT ? (cairn_read_slot){&reads->short_slots[index].time,
                                                         reads->short_slots[index].path, CAIRN_READ_SHORT_BYTES}
                                     : (cairn_read_slot){&reads->long_slots[beyond].time,
                                                         reads->long_slots[beyond].path, CAIRN_READ_LONG_BYTES};
}

/* Programs open thousands of such files, so these opens are not counted. The path is not resolved. */
static inline bool cairn_read_is_of_software(const char *path)
{
    static const char *const tops[] = {"/usr/lib", "/usr/share/", "/usr/bin/", "/lib/", "/lib64/",
                                       "/bin/",    "/etc/",       "/proc/",    "/sys/"};

    for (size_t i = 0; path[0] == '/' && i < sizeof tops / sizeof *tops; i++) {
        if (strncmp(path, tops[i], strlen(tops[i])) == 0) {
            return true;
        }
    }
    return strstr(path, "/site-packages/") != NULL || strstr(path, "/lib/python") != NULL;
}

#endif
