/* Tells the owner when a read meets the end of a regular file, since repeated work must not find more
 * there (companion/inputs/ends.c). No filter sees the result of a call, so the wrappers pass it here.
 *
 * Most programs open a file and read it to its end at once. That needs no report, since the open has
 * had one. So each descriptor's bytes are added up, and a sum that equals the file's size shows that
 * they have followed each other. In the same way a process is found to *tail* a file: it reads on
 * from an end that it has met, or comes back to that end twice, each time after a pause.
 *
 * Threads and duplicated descriptors may spoil a sum, which only causes a report. */
#include "transparent/image/agent/parts.h"
#include "transparent/image/agent/reads/reads.h"

#include <fcntl.h>
#include <sys/stat.h>

#define DESCRIPTORS    256
#define TAILING_VISITS 3
#define PAUSE_NS       10000000 /* a library may try an end several times in a row */

typedef struct reading {
    uint64_t position;         /* by the sum of the bytes */
    uint64_t known_at;         /* 1 + the count of cuts when the owner heard of the open or the end */
    uint64_t inode, end, time; /* of the last visit of an end */
    uint32_t opens;            /* the count of `opens` then */
    uint32_t visits;
} reading;

static reading readings[DESCRIPTORS];
static uint32_t opens;

void cairn_ends_opened(int fd)
{
    readings[(unsigned)fd % DESCRIPTORS] = (reading){.known_at = cairn_reads_cuts() + 1};
    opens++;
}

/* No sum tells whether an empty file was opened anew, as a shell does under another number. */
static bool is_in_sequence(const reading *r, const struct statx *about)
{
    if (r->position != about->stx_size) {
        return false;
    }
    return r->visits == 0 || (r->inode == about->stx_ino && (r->end > 0 || r->opens == opens));
}

static void visit_again(int fd, reading *r, uint64_t size)
{
    const uint64_t now = cairn_reads_time();

    if (r->visits >= TAILING_VISITS || (size == r->end && now - r->time < PAUSE_NS)) {
        return;
    }
    r->visits = size > r->end ? TAILING_VISITS : r->visits + 1;
    r->time = now;
    if (r->visits == TAILING_VISITS) {
        cairn_reads_report_end(fd, CAIRN_READ_TAILED, 0);
    }
}

/* It is not inlined, so that other reads cost nothing more. */
static __attribute__((noinline)) void meet_end(int fd, reading *r)
{
    const uint64_t moment = cairn_reads_cuts() + 1;
    struct statx about = {0};

    if (CAIRN_SYSTEM_CALL(SYS_statx, fd, "", AT_EMPTY_PATH | AT_STATX_DONT_SYNC, STATX_TYPE | STATX_INO | STATX_SIZE,
                          &about) != 0 ||
        !S_ISREG(about.stx_mode)) {
        return;
    }
    if (!is_in_sequence(r, &about)) {
        *r = (reading){.position = about.stx_size};
    }
    if (r->visits == 0) {
        r->visits = 1;
        r->inode = about.stx_ino;
        r->time = cairn_reads_time();
    } else {
        visit_again(fd, r, about.stx_size);
    }
    r->end = about.stx_size;
    r->opens = opens;
    if (r->known_at != moment && r->visits < TAILING_VISITS) {
        r->known_at = moment;
        cairn_reads_report_end(fd, CAIRN_READ_AT_END, about.stx_size);
    }
}

ssize_t cairn_ends_count(int fd, size_t asked, ssize_t got)
{
    reading *const r = &readings[(unsigned)fd % DESCRIPTORS];

    if (got > 0) {
        r->position += (uint64_t)got;
    } else if (got == 0 && asked > 0) {
        meet_end(fd, r);
    }
    return got;
}
