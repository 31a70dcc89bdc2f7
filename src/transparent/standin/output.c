/* Copies one of the step's two files to a descriptor. A snapshot of the script counts on the bytes
 * that were read, so they are synced first: after a power cut the step might print others. */
#include "transparent/standin/standin.h"

#include "foundation/base/fail.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/host/appenders.h"
#include "foundation/os/time.h"
#include "foundation/rundir/sums.h"
#include "foundation/scheduler/scheduler.h"
#include "transparent/image/agent/agent.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <math.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* Between two syncs: at least that time, and that multiple of the last one's duration. */
#define SYNC_GAP_SECONDS 0.01
#define SYNC_GAP_FACTOR  2.0
#define LOST_LINES_MAX   10 /* mpirun ends its job after as many writes to a pipe without a reader */

static void sync_file(output *o, section *s, const char *path, uint64_t size)
{
    const double began = cairn_monotonic();
    const int failure = cairn_sync_descriptor(o->file);
    const double now = cairn_monotonic();

    if (failure != 0) {
        (void)cairn_fail_errno(&s->error, failure, path, "sync");
    }
    o->durable = size;
    o->next_sync = now + fmax(SYNC_GAP_SECONDS, SYNC_GAP_FACTOR * (now - began));
}

/* The step's supervisor is on this host. So a short read of the open file finds its end, without a
 * request to a server. It reads only once, since the agent examines a file whose read returns nothing.
 * The last look must not take an interrupted read for the end. */
static int64_t find_size(output *o, section *s, bool is_final)
{
    const bool may_read = !is_final && o->file >= 0 && o->start == o->end;
    const ssize_t got = may_read ? pread(o->file, o->buffer, OUTPUT_BYTES, (off_t)o->offset) : -1;

    return got >= 0 && got < OUTPUT_BYTES ? (int64_t)o->offset + got : section_size(s, o->entry);
}

/* A reopened step has printed its last lines after the end of its peer. Its supervisor removes what this
 * process has not read, and until then nothing more is read. */
static bool is_void(output *o, section *s)
{
    if (o->restores == cairn_agent_restores()) {
        return false;
    }
    o->durable = o->offset;
    o->has_more = false;
    if (section_size(s, RUNDIR_STEP_REOPENED) >= 0) {
        return true;
    }
    o->restores = cairn_agent_restores();
    return false;
}

void output_fetch(output *o, section *s, bool is_final)
{
    char path[CAIRN_PATH_BYTES];

    if (is_void(o, s)) {
        return;
    }
    const int64_t size = find_size(o, s, is_final);

    if (size < (int64_t)o->offset) {
        if (is_final && s->error.status == CAIRN_OK) { /* until then the step may supply the rest */
            (void)cairn_fail(&s->error, CAIRN_E_CORRUPT, "%s: missing, or shorter than what the script has read",
                             section_path(s, o->entry, path));
        }
        return;
    }
    o->durable = is_final ? (uint64_t)size : o->durable;
    o->has_more = (uint64_t)size > o->offset;
    if (!o->has_more || o->start < o->end || (o->offset == o->durable && cairn_monotonic() < o->next_sync)) {
        return;
    }
    (void)section_path(s, o->entry, path);
    if (o->file < 0 && (o->file = open(path, O_RDONLY | O_CLOEXEC)) < 0) {
        (void)cairn_fail_errno(&s->error, errno, path, "open");
        return;
    }
    if (o->offset == o->durable) {
        sync_file(o, s, path, (uint64_t)size);
    }
    o->start = 0;
    o->end = o->durable - o->offset < OUTPUT_BYTES ? (size_t)(o->durable - o->offset) : OUTPUT_BYTES;
    (void)cairn_read_at(o->file, o->buffer, o->end, o->offset, path, &s->error);

    /* Other jobs may append between two writes, so a full buffer ends with a line. */
    const char *const newline = o->end == OUTPUT_BYTES ? memrchr(o->buffer, '\n', o->end) : NULL;

    o->end = newline != NULL ? (size_t)(newline + 1 - o->buffer) : o->end;
    o->offset += o->end;
    o->has_more = (uint64_t)size > o->offset;
    if (is_final || o->fd != STDOUT_FILENO) {
        cairn_close(&o->file);
    }
}

/* Other processes share the descriptor, so it cannot be made non-blocking. But a pipe that polls as
 * writable takes PIPE_BUF bytes at once. Whole lines keep those of several steps apart. */
static size_t next_piece(const output *o, bool is_file)
{
    const size_t left = o->end - o->start;

    if (is_file || left <= PIPE_BUF) {
        return left;
    }
    const char *const newline = memrchr(o->buffer + o->start, '\n', PIPE_BUF);
    return newline != NULL ? (size_t)(newline + 1 - (o->buffer + o->start)) : PIPE_BUF;
}

static void discard(output *o, uint64_t number, int cause)
{
    section s;

    if (cause == EPIPE || cause == ECONNRESET) {
        o->lost_lines += (o->end - o->start) / PIPE_BUF; /* output need not have lines */
        for (size_t i = o->start; i < o->end; i++) {
            o->lost_lines += o->buffer[i] == '\n';
        }
    } else if (cause != EBADF) {
        section_begin(&s, number);
        (void)cairn_fail_errno(&s.error, cause, o->fd == STDOUT_FILENO ? "standard output" : "standard error", "write");
        section_end(&s);
    }
    o->start = o->end;
}

bool output_is_file(int fd)
{
    struct stat file;

    return fstat(fd, &file) == 0 && S_ISREG(file.st_mode);
}

bool output_write(output *o, uint64_t number)
{
    const size_t before = o->start;
    const bool is_file = o->start < o->end && output_is_file(o->fd);

    while (o->start < o->end && poll(&(struct pollfd){.fd = o->fd, .events = POLLOUT}, 1, 0) > 0) {
        const ssize_t written = write(o->fd, o->buffer + o->start, next_piece(o, is_file));

        if (written >= 0) {
            o->start += (size_t)written;
        } else if (errno != EAGAIN && errno != EINTR) {
            discard(o, number, errno);
        }
    }
    return o->start != before;
}

void output_give_way(output *o, uint64_t number)
{
    char path[CAIRN_PATH_BYTES];
    const uint64_t end = o->offset - (o->offset % CAIRN_SUMS_BLOCK_BYTES); /* the rest must match its checksum */
    section s;

    if (cairn_monotonic() < cairn_spool_due(&o->spool, end)) {
        return;
    }
    section_begin(&s, number);
    const bool must_shrink = cairn_spool_must_shrink(&o->spool, section_path(&s, o->entry, path), end);
    section_end(&s);
    if (must_shrink && save_script(number)) {
        section_begin(&s, number);
        cairn_spool_drop(&o->spool, section_path(&s, o->entry, path), end);
        section_end(&s);
    }
}

bool output_is_drained(const output *o)
{
    return o->start == o->end && !o->has_more;
}

bool output_has_lost_reader(const output *o)
{
    return o->lost_lines > LOST_LINES_MAX;
}

/* ---------------------------------------------------------------- the exact output */

/* Fills the buffer from one of the step's files, and returns the number of bytes. */
static size_t read_piece(output *o, uint64_t number, cairn_rundir_entry entry, uint64_t offset)
{
    char path[CAIRN_PATH_BYTES];
    section s;

    section_begin(&s, number);
    int fd = open(section_path(&s, entry, path), O_RDONLY | O_CLOEXEC);
    const ssize_t got = fd >= 0 ? cairn_pread_all(fd, o->buffer, OUTPUT_BYTES, offset) : -1;

    if (got < 0) {
        (void)cairn_fail_errno(&s.error, errno, path, "read");
    }
    cairn_close(&fd);
    section_end(&s);
    return got > 0 ? (size_t)got : 0;
}

static int reopen(const output *o, int access_mode)
{
    return open(o->fd == STDOUT_FILENO ? "/proc/self/fd/1" : "/proc/self/fd/2", access_mode | O_CLOEXEC);
}

/* Whether the file ends with all that was written to it, which then begins at `start`. */
static bool ends_with_output(output *o, uint64_t number, uint64_t start)
{
    static char found[OUTPUT_BYTES];
    int file = reopen(o, O_RDONLY);
    uint64_t at = 0;
    struct stat now;

    for (size_t bytes = 1; bytes > 0 && at < o->offset; at += bytes) {
        bytes = read_piece(o, number, o->entry, at);
        if (cairn_pread_all(file, found, bytes, start + at) != (ssize_t)bytes || memcmp(found, o->buffer, bytes) != 0) {
            break;
        }
    }
    cairn_close(&file);
    return at == o->offset && fstat(o->fd, &now) == 0 && (uint64_t)now.st_size == start + at;
}

/* Passes on one of the step's files from this offset on. */
static void write_rest(output *o, uint64_t number, cairn_rundir_entry entry, uint64_t offset)
{
    for (uint64_t at = offset; (o->end = read_piece(o, number, entry, at)) > 0; at += o->end) {
        o->start = 0;
        while (o->start < o->end) {
            (void)output_write(o, number);
        }
    }
    o->start = 0;
}

/* Lets the file have one of the step's files at `start`. It must be long enough. */
static bool overwrite(output *o, uint64_t number, cairn_rundir_entry entry, uint64_t start)
{
    int file = reopen(o, O_WRONLY);
    bool is_written = file >= 0;
    size_t bytes = 0;

    for (uint64_t at = 0; is_written && (bytes = read_piece(o, number, entry, at)) > 0; at += bytes) {
        is_written = cairn_write_at(file, o->buffer, bytes, start + at, "", NULL) == CAIRN_OK;
    }
    cairn_close(&file);
    return is_written;
}

/* Leaves `size` bytes of the output, unless another job has appended or might do so now. The journal
 * cannot open the file during a lease, so a write of the same bytes has it save them before. */
static bool shorten_log(output *o, uint64_t number, uint64_t start, uint64_t size)
{
    bool is_shortened = false;
    struct stat now;

    if (!overwrite(o, number, o->entry, start)) {
        return false;
    }
    cairn_agent_defer(); /* no image can hold a lease */
    if (cairn_appenders_keep_out(o->fd, cairn_scheduler_getenv(SCHEDULER_ARRAY_TASK) != NULL)) {
        is_shortened = fstat(o->fd, &now) == 0 && (uint64_t)now.st_size == start + o->offset &&
                       ftruncate(o->fd, (off_t)(start + size)) == 0;
        cairn_appenders_admit(o->fd);
    }
    cairn_agent_allow();
    return is_shortened;
}

/* Other jobs may append at any moment. So the output first gets its new size, and is then replaced in place. */
static bool replace_in_log(output *o, uint64_t number, cairn_rundir_entry exact, uint64_t start, uint64_t size)
{
    bool has_size = true;

    if (size < o->offset) {
        has_size = shorten_log(o, number, start, size);
    } else if (size > o->offset) {
        write_rest(o, number, exact, o->offset);
        has_size = lseek(o->fd, 0, SEEK_CUR) == (off_t)(start + size);
    }
    const bool is_replaced = has_size && overwrite(o, number, exact, start);

    (void)save_script(number); /* the journal can undo only appends in a file that others have added to */
    return is_replaced;
}

/* Replaces all that was written by `exact`, which has this size, if it is the end of a regular file. */
static bool replace(output *o, uint64_t number, cairn_rundir_entry exact, uint64_t size)
{
    struct stat file;
    const off_t start = fstat(o->fd, &file) == 0 && S_ISREG(file.st_mode) ? file.st_size - (off_t)o->offset : -1;

    if (start < 0 || !ends_with_output(o, number, (uint64_t)start)) {
        return false;
    }
    if ((fcntl(o->fd, F_GETFL) & O_APPEND) != 0) {
        return replace_in_log(o, number, exact, (uint64_t)start, size);
    }
    if (ftruncate(o->fd, start) != 0) {
        return false;
    }
    (void)lseek(o->fd, start, SEEK_SET);
    write_rest(o, number, exact, 0);
    return true;
}

/* The script's supervisor reports a file by that name when the script ends. */
static void leave_uncorrected(const output *o, uint64_t number, cairn_rundir_entry corrected)
{
    const cairn_rundir_entry exact = o->fd == STDOUT_FILENO ? RUNDIR_STEP_EXACT_OUTPUT : RUNDIR_STEP_EXACT_ERRORS;
    char from[CAIRN_PATH_BYTES];
    char to[CAIRN_PATH_BYTES];
    section s;

    section_begin(&s, number);
    if (cairn_sums_remove(section_path(&s, corrected, from), NULL) != CAIRN_OK ||
        rename(from, section_path(&s, exact, to)) != 0) {
        (void)cairn_fail_errno(&s.error, errno, from, "rename");
    } else {
        (void)cairn_sync_directory(s.step, &s.error);
    }
    section_end(&s);
}

/* For output that has differed, and has not gone to a regular file. A device has discarded it. In
 * the script's log, its supervisor can replace it (supervisor/output/step_logs.h), unless the report
 * of a failure has followed it. */
static void hand_over(const output *o, uint64_t number, bool has_failed)
{
    const bool is_output = o->fd == STDOUT_FILENO;
    const cairn_rundir_entry exact = is_output ? RUNDIR_STEP_EXACT_OUTPUT : RUNDIR_STEP_EXACT_ERRORS;
    const cairn_rundir_entry logged = is_output ? RUNDIR_STEP_LOGGED_OUTPUT : RUNDIR_STEP_LOGGED_ERRORS;
    char from[CAIRN_PATH_BYTES];
    char to[CAIRN_PATH_BYTES];
    struct stat about;
    section s;

    section_begin(&s, number);
    if (section_size(&s, exact) >= 0) {
        if (fstat(o->fd, &about) == 0 && S_ISCHR(about.st_mode) && !isatty(o->fd)) {
            (void)unlink(section_path(&s, exact, from));
        } else if (!has_failed && cairn_agent_is_external((uint64_t)o->fd, o->fd)) {
            (void)!link(section_path(&s, o->entry, from), section_path(&s, logged, to));
        }
        (void)cairn_sync_directory(s.step, NULL);
    }
    section_end(&s);
}

void output_correct(output *o, uint64_t number, bool has_failed)
{
    const cairn_rundir_entry exact =
        o->fd == STDOUT_FILENO ? RUNDIR_STEP_CORRECTED_OUTPUT : RUNDIR_STEP_CORRECTED_ERRORS;
    section s;

    section_begin(&s, number);
    const int64_t size = section_size(&s, exact);
    section_end(&s);
    if (size < 0) {
        hand_over(o, number, has_failed);
    } else if (!replace(o, number, exact, (uint64_t)size)) {
        leave_uncorrected(o, number, exact);
    }
}
