#include "foundation/os/rank/buffered.h"

#include "foundation/base/array.h"
#include "foundation/base/parse.h"
#include "foundation/os/dir.h"
#include "foundation/os/proc.h"
#include "foundation/os/rank/filebuf.h"
#include "foundation/os/thread.h"
#include "foundation/os/time.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdio_ext.h>
#include <string.h>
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

static bool can_list_streams(void)
{
    return streams_lock != NULL && streams_unlock != NULL && streams_begin != NULL && streams_next != NULL &&
           streams_file != NULL;
}

/* fflush(NULL) locks every stream, also one that another thread holds while it waits for input.
 * Streams without a descriptor are skipped: flushing them would run code of the program. */
static void flush_stdio(void)
{
    if (!can_list_streams()) {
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

static FILE *stream_of(int fd)
{
    FILE *found = NULL;

    if (!can_list_streams()) {
        return NULL;
    }
    streams_lock();
    for (void *at = streams_begin(); at != NULL && found == NULL; at = streams_next(at)) {
        found = fileno_unlocked(streams_file(at)) == fd ? streams_file(at) : NULL;
    }
    streams_unlock();
    return found;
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
    char unused_b[16];
    int32_t *number;
    char unused_f[32];
    const char *file;
    size_t file_length;
    size_t access_length;
    char *access, *form;
    size_t form_length;
    char unused_c[224];
    uint32_t more_flags;
    char unused_d[92];
    int64_t *size;
    char unused_e[256];
} inquiry;
#define HAS_IOSTAT     (UINT32_C(1) << 5)
#define HAS_NUMBER     (UINT32_C(1) << 9)
#define HAS_FILE       (UINT32_C(1) << 14)
#define HAS_ACCESS     (UINT32_C(1) << 15)
#define HAS_FORM       (UINT32_C(1) << 16)
#define HAS_MORE_FLAGS (UINT32_C(1) << 31)
#define HAS_SIZE       (UINT32_C(1) << 6) /* in more_flags */
#define OUTPUT_UNIT    6

extern void gfortran_inquire(inquiry *parameters) OPTIONAL("_gfortran_st_inquire");
extern void gfortran_since_8(void) OPTIONAL("_gfortran_maxloc0_4_s1"); /* tells the ABI; never called */

#define NO_UNIT (-1)

static bool has_gfortran(void)
{
    return sizeof(void *) == 8 && gfortran_inquire != NULL && gfortran_since_8 != NULL;
}

/* Flushes a unit, or with NO_UNIT that of the descriptor, and describes it if there is one. */
static void inquire(int fd, int32_t unit, cairn_buffered *found)
{
    char path[32];
    char access[2] = "";
    char form = 0;
    int32_t iostat = 0;
    int32_t number = NO_UNIT;
    int64_t size = 0;
    inquiry parameters = {.flags = HAS_IOSTAT | HAS_NUMBER | HAS_ACCESS | HAS_FORM | HAS_MORE_FLAGS,
                          .iostat = &iostat,
                          .number = &number,
                          .access = access,
                          .access_length = sizeof access,
                          .form = &form,
                          .form_length = sizeof form,
                          .more_flags = HAS_SIZE,
                          .size = &size};

    if (unit != NO_UNIT) {
        parameters.unit = unit;
    } else {
        parameters.flags |= HAS_FILE;
        parameters.file = path;
        parameters.file_length = (size_t)snprintf(path, sizeof path, "/proc/self/fd/%d", fd);
    }
    gfortran_inquire(&parameters);
    if (iostat == 0 && number != NO_UNIT) {
        *found = (cairn_buffered){.kind = CAIRN_BUFFERED_GFORTRAN,
                                  .unit = number,
                                  .is_stream_access = access[0] == 'S' && access[1] == 'T',
                                  .is_formatted = form == 'F'};
    }
}

static void *inquire_size(void *descriptor)
{
    const int fd = (int)(intptr_t)descriptor;
    cairn_buffered unused;

    inquire(fd, fd == STDOUT_FILENO ? OUTPUT_UNIT : NO_UNIT, &unused); /* standard error may be the same file */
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

/* Returns whether the unit was flushed in time. */
static bool flush_unit_of(int fd, double seconds)
{
    pthread_t thread;

    if (is_still_inquired(fd) || cairn_thread_start(&thread, inquire_size, (void *)(intptr_t)fd) != 0) {
        return false;
    }
    const struct timespec until = cairn_timespec(cairn_clock_seconds(CLOCK_REALTIME) + seconds);
    if (pthread_timedjoin_np(thread, NULL, &until) == 0) {
        return true;
    }
    if (left_behind_count == LEFT_BEHIND_MAX) {
        (void)pthread_detach(thread);
        return false;
    }
    left_behind[left_behind_count].thread = thread;
    left_behind[left_behind_count++].fd = fd;
    return false;
}

bool cairn_is_output_file(int fd)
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

        if (cairn_is_output_file(fd)) {
            (void)flush_unit_of(fd, INQUIRY_SECONDS);
        }
    }
}

void cairn_flush_buffered_output(void)
{
    flush_stdio();
    if (has_gfortran()) {
        flush_gfortran();
    }
}

/* ---------------------------------------------------------------- positions of gfortran's units
 *
 * A unit has a position of its own, and seeks only where that differs from the one at which it has
 * left the descriptor. So the unit is moved, and the descriptor is not. */

/* The argument of a WRITE statement, as above. */
typedef struct transfer {
    uint32_t flags;
    int32_t unit;
    char unused_a[32];
    int32_t *iostat;
    char unused_b[32];
    const char *format;
    size_t format_length, advance_length;
    const char *advance;
    char unused_c[40];
    int64_t position; /* from 1 */
    char unused_d[864];
} transfer;
#define HAS_FORMAT   (UINT32_C(1) << 12)
#define HAS_ADVANCE  (UINT32_C(1) << 13)
#define HAS_POSITION (UINT32_C(1) << 17)
#define BUSY_SECONDS 20.0 /* a slow file system must not look like an unfinished statement */

extern void gfortran_write(transfer *parameters) OPTIONAL("_gfortran_st_write");
extern void gfortran_write_done(transfer *parameters) OPTIONAL("_gfortran_st_write_done");
extern void gfortran_tell(const int32_t *unit, int64_t *position) OPTIONAL("_gfortran_ftell_i8_sub");
extern void gfortran_seek(const int32_t *unit, const int64_t *position, const int32_t *whence, int32_t *status)
    OPTIONAL("_gfortran_fseek_sub");

/* libgfortran finds a unit by the inode that it has opened, and so misses one with a new file. */
typedef struct replaced_unit {
    ino_t inode; /* 0: the descriptor was not replaced */
    int32_t unit;
} replaced_unit;

static replaced_unit *replaced; /* by descriptor */
static size_t replaced_capacity;

static int flush_unit(int fd, cairn_buffered *found)
{
    struct stat file;
    int64_t position = -1;

    if (!flush_unit_of(fd, BUSY_SECONDS)) {
        return EBUSY;
    }
    inquire(fd, NO_UNIT, found);
    if (found->kind == CAIRN_BUFFERED_NOT && (size_t)fd < replaced_capacity && fstat(fd, &file) == 0 &&
        replaced[fd].inode == file.st_ino) {
        inquire(fd, replaced[fd].unit, found);
    }
    if (found->kind == CAIRN_BUFFERED_NOT) {
        return 0;
    }
    if (gfortran_tell == NULL || gfortran_seek == NULL || gfortran_write == NULL || gfortran_write_done == NULL) {
        return ENOSYS; /* a static libgfortran has only what the program calls */
    }
    gfortran_tell(&found->unit, &position);
    found->position = (uint64_t)position;
    return position < 0 ? ESPIPE : 0;
}

/* With stream access a unit counts its position once more, and an empty WRITE sets that. */
static int seek_unit(const cairn_buffered *buffered, int64_t position)
{
    const int32_t whence = SEEK_SET;
    int32_t status = 0;
    transfer parameters = {.flags = HAS_IOSTAT | HAS_POSITION | (buffered->is_formatted ? HAS_FORMAT | HAS_ADVANCE : 0),
                           .unit = buffered->unit,
                           .iostat = &status,
                           .format = "()",
                           .format_length = 2,
                           .advance = "no",
                           .advance_length = 2,
                           .position = position + 1};

    if (buffered->is_stream_access) {
        gfortran_write(&parameters);
        gfortran_write_done(&parameters);
    }
    if (status == 0) {
        gfortran_seek(&buffered->unit, &position, &whence, &status);
    }
    return status == 0 ? 0 : ESPIPE;
}

/* The argument of an OPEN statement, as above. */
typedef struct opening {
    uint32_t flags;
    int32_t unit;
    char unused_a[32];
    int32_t *iostat;
    char unused_b[56];
    const char *form;
    size_t form_length;
    char unused_c[512];
} opening;
#define OPEN_HAS_FORM (UINT32_C(1) << 11)

extern void gfortran_open(opening *parameters) OPTIONAL("_gfortran_st_open");

bool cairn_buffered_can_open_units(void)
{
    return has_gfortran() && gfortran_open != NULL;
}

bool cairn_buffered_open_unit(int32_t unit, bool is_formatted)
{
    const char *const form = is_formatted ? "formatted" : "unformatted";
    int32_t status = 0;
    opening parameters = {.flags = HAS_IOSTAT | OPEN_HAS_FORM,
                          .unit = unit,
                          .iostat = &status,
                          .form = form,
                          .form_length = strlen(form)};

    gfortran_open(&parameters);
    return status == 0;
}

/* ---------------------------------------------------------------- any descriptor */

void cairn_flush_standard_output(void)
{
    cairn_flush_cout();
    (void)fflush(stdout);
}

int cairn_buffered_flush(int fd, cairn_buffered *found)
{
    FILE *stream = stream_of(fd);
    void *filebuf = stream != NULL && __fbufsize(stream) == 0 ? cairn_filebuf_find(stream) : NULL;
    int failure = 0;

    *found = (cairn_buffered){0};
    if (filebuf != NULL) {
        found->kind = CAIRN_BUFFERED_CXX;
        failure = cairn_filebuf_flush(filebuf) ? 0 : errno;
    } else if (stream != NULL) {
        *found = (cairn_buffered){.kind = CAIRN_BUFFERED_STDIO, .stream = stream};
        /* The error of an earlier write has lost its bytes, too. */
        failure = fflush(stream) != 0 ? errno : ferror(stream) && __fwriting(stream) != 0 ? EIO : 0;
    } else if (has_gfortran()) {
        failure = flush_unit(fd, found);
    }
    if (failure != 0 || found->kind == CAIRN_BUFFERED_GFORTRAN) {
        return failure;
    }
    const off_t position = lseek(fd, 0, (fcntl(fd, F_GETFL) & O_APPEND) != 0 ? SEEK_END : SEEK_CUR);

    found->position = (uint64_t)position;
    return position < 0 ? errno : 0;
}

int cairn_buffered_replace(int fd, const cairn_buffered *buffered, int other)
{
    char path[CAIRN_PATH_BYTES];
    struct stat file;

    if (lseek(other, lseek(fd, 0, SEEK_CUR), SEEK_SET) < 0 || fstat(other, &file) != 0) {
        return errno;
    }
    if (buffered->kind == CAIRN_BUFFERED_GFORTRAN) {
        if (!CAIRN_RESERVE_ZEROED(replaced, replaced_capacity, (size_t)fd + 1)) {
            return ENOMEM;
        }
        replaced[fd] = (replaced_unit){file.st_ino, buffered->unit};
        /* It stays open, or a new file could get the old inode, and count as open in this unit. */
        (void)open(cairn_proc_path(path, getpid(), "fd/%d", fd), O_PATH | O_CLOEXEC);
    }
    return dup3(other, fd, (fcntl(fd, F_GETFD) & FD_CLOEXEC) != 0 ? O_CLOEXEC : 0) < 0 ? errno : 0;
}

int cairn_buffered_seek(int fd, const cairn_buffered *buffered, uint64_t position)
{
    if (buffered->kind == CAIRN_BUFFERED_GFORTRAN) {
        return seek_unit(buffered, (int64_t)position);
    }
    /* A stream that has not been used has no position of its own, and may be a filebuf's. */
    if (buffered->kind == CAIRN_BUFFERED_STDIO && __fbufsize(buffered->stream) > 0) {
        return fseeko(buffered->stream, (off_t)position, SEEK_SET) == 0 ? 0 : errno;
    }
    return lseek(fd, (off_t)position, SEEK_SET) < 0 ? errno : 0;
}
