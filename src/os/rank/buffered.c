#include "os/rank/buffered.h"

#include "base/parse.h"
#include "os/dir.h"
#include "os/thread.h"
#include "os/time.h"

#include <fcntl.h>
#include <pthread.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdio_ext.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

/* A function of another library, or NULL if the program has none of that name. */
#define OPTIONAL(symbol) __asm__(symbol) __attribute__((weak))

/* ---------------------------------------------------------------- stdio */

/* glibc's list of open streams. These are part of its ABI, but no header declares them. */
extern void streams_lock(void) OPTIONAL("_IO_list_lock");
extern void streams_unlock(void) OPTIONAL("_IO_list_unlock");
extern void *streams_begin(void) OPTIONAL("_IO_iter_begin");
extern void *streams_next(void *at) OPTIONAL("_IO_iter_next");
extern FILE *streams_file(void *at) OPTIONAL("_IO_iter_file");

/* fflush(NULL) locks every stream, also one that another thread holds while it waits for input.
 * Streams without a descriptor are skipped: flushing them would run code of the program. */
static void flush_stdio(void)
{
    if (streams_lock == NULL || streams_unlock == NULL || streams_begin == NULL || streams_next == NULL ||
        streams_file == NULL) {
        (void)fflush(NULL);
        return;
    }
    streams_lock();
    for (void *at = streams_begin(); at != NULL; at = streams_next(at)) {
        FILE *stream = streams_file(at);

        if (__fwriting(stream) != 0 && __fpending(stream) > 0 && fileno_unlocked(stream) >= 0) {
            (void)fflush(stream);
        }
    }
    streams_unlock();
}

/* ---------------------------------------------------------------- gfortran
 *
 * libgfortran buffers regular files only. Its FLUSH without a unit skips those from NEWUNIT, and
 * FLUSH of a guessed number crashes on internal units. But INQUIRE (FILE=..., SIZE=...) finds the
 * unit of a file and flushes it, so every file that is open for writing is inquired about. */

/* The argument of an INQUIRE statement in libgfortran.so.5 (GCC 8 and later), on 64 bits. */
typedef struct inquiry {
    uint32_t flags;
    int32_t unit;
    char unused_a[32];
    int32_t *iostat;
    char unused_b[56];
    const char *file;
    size_t file_length;
    char unused_c[256];
    uint32_t more_flags;
    char unused_d[92];
    int64_t *size;
    char unused_e[256];
} inquiry;
#define HAS_IOSTAT     (UINT32_C(1) << 5)
#define HAS_FILE       (UINT32_C(1) << 14)
#define HAS_MORE_FLAGS (UINT32_C(1) << 31)
#define HAS_SIZE       (UINT32_C(1) << 6) /* in more_flags */
#define OUTPUT_UNIT    6

extern void gfortran_inquire(inquiry *parameters) OPTIONAL("_gfortran_st_inquire");
extern void gfortran_since_8(void) OPTIONAL("_gfortran_maxloc0_4_s1"); /* tells the ABI; never called */

static void *inquire_size(void *descriptor)
{
    const int fd = (int)(intptr_t)descriptor;
    char path[32];
    int32_t iostat = 0;
    int64_t size = 0;
    inquiry parameters = {
        .flags = HAS_IOSTAT | HAS_MORE_FLAGS, .iostat = &iostat, .more_flags = HAS_SIZE, .size = &size};

    if (fd == STDOUT_FILENO) { /* standard error may be the same file */
        parameters.unit = OUTPUT_UNIT;
    } else {
        parameters.flags |= HAS_FILE;
        parameters.file = path;
        parameters.file_length = (size_t)snprintf(path, sizeof path, "/proc/self/fd/%d", fd);
    }
    gfortran_inquire(&parameters);
    return NULL;
}

/* A unit is locked during an I/O statement, and the caller may be inside one: a function in its
 * output list has come to a safe point. So a thread inquires, and is left behind if that takes
 * long. It flushes the unit when the statement ends. The caller waits otherwise, since libgfortran's
 * search for a file is not safe against internal I/O in another thread. */
#define INQUIRY_SECONDS 0.25
enum { LEFT_BEHIND_MAX = 16 };
static struct {
    pthread_t thread;
    int fd;
} left_behind[LEFT_BEHIND_MAX];
static size_t left_behind_count;

static bool is_still_inquired(int fd)
{
    bool found = false;

    for (size_t i = left_behind_count; i-- > 0;) {
        if (pthread_tryjoin_np(left_behind[i].thread, NULL) == 0) {
            left_behind[i] = left_behind[--left_behind_count];
        } else {
            found = found || left_behind[i].fd == fd;
        }
    }
    return found;
}

static void flush_unit_of(int fd)
{
    pthread_t thread;

    if (is_still_inquired(fd) || cairn_thread_start(&thread, inquire_size, (void *)(intptr_t)fd) != 0) {
        return;
    }
    const struct timespec until = cairn_timespec(cairn_clock_seconds(CLOCK_REALTIME) + INQUIRY_SECONDS);
    if (pthread_timedjoin_np(thread, NULL, &until) == 0) {
        return;
    }
    if (left_behind_count == LEFT_BEHIND_MAX) {
        (void)pthread_detach(thread);
        return;
    }
    left_behind[left_behind_count].thread = thread;
    left_behind[left_behind_count++].fd = fd;
}

static bool is_output_file(int fd)
{
    struct stat file;
    const int flags = fcntl(fd, F_GETFL);

    return flags >= 0 && (flags & O_ACCMODE) != O_RDONLY && fstat(fd, &file) == 0 && S_ISREG(file.st_mode) &&
           file.st_nlink > 0;
}

static void flush_gfortran(void)
{
    CAIRN_DIR_EACH(entry, "/proc/self/fd") {
        const int fd = (int)cairn_leading_i64(entry.name, -1);

        if (is_output_file(fd)) {
            flush_unit_of(fd);
        }
    }
}

void cairn_flush_buffered_output(void)
{
    flush_stdio();
    if (sizeof(void *) == 8 && gfortran_inquire != NULL && gfortran_since_8 != NULL) {
        flush_gfortran();
    }
}
