#include "foundation/rundir/output.h"

#include "foundation/base/checksum.h"
#include "foundation/base/parse.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/host.h"
#include "foundation/os/notify.h"
#include "foundation/rundir/paths.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define EPOCH_DAMAGED           UINT64_MAX
#define NOTICE_SECONDS          0.02
#define NOTICE_SECONDS_PER_RANK 0.001
#define NOTICE_SECONDS_MAX      2.0
#define ALIGN_BYTES             64 /* by which the numbers of even a short line may have grown */

/* The state of a position's hash. Every byte counts for a while after a binary one, so a stray NUL
 * in a log does not turn all later times into differences. */
#define STATE_SHIFT   56
#define BINARY_BYTES  0x7fU /* the mask, and the highest value, of the number that is left */
#define AFTER_DIGIT   0x80U
#define BINARY_FACTOR 0x100000001b3U

const char *cairn_output_served_path(char path[static CAIRN_PATH_BYTES], const char *dir, const char *owner,
                                     const char *served)
{
    char parent[CAIRN_PATH_BYTES];
    uint64_t id = 0;

    (void)cairn_take_hex(&served, &id);
    (void)cairn_rundir_of_run(path, dir, owner, RUNDIR_OUTPUT, NULL);
    (void)cairn_rundir_child(path, cairn_path_parent(parent, path), RUNDIR_SERVED_RUN, id, NULL);
    return path;
}

double cairn_output_notice_interval(uint32_t ranks)
{
    const double seconds = NOTICE_SECONDS + (NOTICE_SECONDS_PER_RANK * ranks);

    return seconds < NOTICE_SECONDS_MAX ? seconds : NOTICE_SECONDS_MAX;
}

/* Control characters that no terminal's text has, and bytes that are never part of UTF-8. */
static bool is_binary(unsigned char byte)
{
    return byte < '\a' || (byte > '\r' && byte < ' ' && byte != '\033') || byte > 0xf4;
}

void cairn_output_advance(cairn_output_position *position, const char *data, size_t bytes)
{
    uint64_t lines = cairn_output_lines(position);
    uint64_t letters = position->letters;
    unsigned state = (unsigned)(position->lines >> STATE_SHIFT);
    const char *const newline = bytes > 0 ? memrchr(data, '\n', bytes) : NULL;

    for (size_t i = 0; i < bytes; i++) {
        const unsigned char byte = (unsigned char)data[i];

        lines += byte == '\n';
        if (is_binary(byte) || (state & BINARY_BYTES) != 0) {
            letters = (letters ^ byte) * BINARY_FACTOR;
            state = is_binary(byte) ? BINARY_BYTES : state - 1;
        } else {
            const unsigned small = byte | 0x20U;
            const bool is_letter = small - 'a' <= 'z' - 'a';
            const bool is_exponent = small == 'e' && state == AFTER_DIGIT;

            letters = is_letter && !is_exponent ? (letters * 33) + byte : letters;
            state = (unsigned)(byte - '0') <= 9 ? AFTER_DIGIT : 0;
        }
    }
    position->bytes += bytes;
    position->lines = lines | (uint64_t)state << STATE_SHIFT;
    position->column = newline != NULL ? (uint64_t)(data + bytes - newline - 1) : position->column + bytes;
    position->letters = letters;
}

uint64_t cairn_output_lines(const cairn_output_position *position)
{
    return position->lines & (((uint64_t)1 << STATE_SHIFT) - 1);
}

size_t cairn_output_count_binary(const char *data, size_t bytes)
{
    size_t count = 0;

    for (size_t i = 0; i < bytes; i++) {
        count += data[i] != '\0' && is_binary((unsigned char)data[i]);
    }
    return count;
}

bool cairn_output_is_binary(const cairn_output_position *position)
{
    return (position->lines >> STATE_SHIFT & BINARY_BYTES) != 0;
}

bool cairn_output_is_before(const cairn_output_position *position, const cairn_output_position *other)
{
    const uint64_t lines = cairn_output_lines(position);

    return lines != cairn_output_lines(other) ? lines < cairn_output_lines(other) : position->column < other->column;
}

/* Numbers of another width move the place up to which an incomplete line was shown. It is found
 * again by its letters: the column changes only if that keeps a letter from being lost or repeated.
 * `data` is more of that line. */
static void align_column(const cairn_output_position *position, cairn_output_position *shown, const char *data,
                         size_t bytes)
{
    const uint64_t farthest = shown->column + (shown->column / 8) + ALIGN_BYTES;
    cairn_output_position at = *position;

    for (size_t i = 0; i <= bytes && at.column <= farthest; i++) {
        cairn_output_position next = at;

        cairn_output_advance(&next, data + i, i < bytes ? 1 : 0);
        if (at.letters == shown->letters && (at.column >= shown->column || next.letters != at.letters)) {
            shown->column = at.column;
            return;
        }
        at = next;
    }
}

size_t cairn_output_skip(cairn_output_position *position, cairn_output_position *shown, const char *data, size_t bytes)
{
    size_t skipped = 0;

    while (skipped < bytes && cairn_output_is_before(position, shown)) {
        const char *const newline = memchr(data + skipped, '\n', bytes - skipped);
        size_t length = newline != NULL ? (size_t)(newline - data) - skipped : bytes - skipped;
        const bool is_last = cairn_output_lines(position) == cairn_output_lines(shown);

        if (is_last && !cairn_output_is_binary(shown)) {
            align_column(position, shown, data + skipped, length);
        }
        if (!is_last) {
            length += newline != NULL;
        } else if (length >= shown->column - position->column) {
            length = (size_t)(shown->column - position->column);
        } else if (newline != NULL) {
            shown->column = position->column + length;
        }
        cairn_output_advance(position, data + skipped, length);
        skipped += length;
    }
    return skipped;
}

void cairn_output_follow(cairn_output_reader *reader, const cairn_output_rollback *rollback)
{
    if (rollback->epoch == reader->epoch) {
        return;
    }
    const bool is_still_valid = rollback->previous_epoch == reader->epoch && reader->read.bytes <= rollback->to.bytes;

    if (reader->repeats != 0 && cairn_output_is_before(&rollback->to, &reader->shown)) {
        reader->shown = rollback->to;
    }
    if (!cairn_output_is_before(&reader->shown, &rollback->to)) {
        reader->read = rollback->to;
    } else if (!is_still_valid) {
        reader->read = (cairn_output_position){0}; /* a rollback that was missed may have gone further back */
    }
    reader->epoch = rollback->epoch;
    reader->repeats = 0;
}

cairn_output_stored_reader cairn_output_store_reader(const cairn_output_reader *reader)
{
    return (cairn_output_stored_reader){*reader, cairn_digest_of(reader, sizeof *reader).low};
}

cairn_output_reader cairn_output_read_shown(const char *directory, uint32_t rank)
{
    char path[CAIRN_PATH_BYTES];
    cairn_output_stored_reader stored = {0};

    (void)cairn_rundir_child(path, directory, RUNDIR_SHOWN, 0, NULL);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    const bool is_intact = fd >= 0 && cairn_pread_all(fd, &stored, sizeof stored, rank * sizeof stored) > 0 &&
                           stored.checksum == cairn_output_store_reader(&stored.reader).checksum;

    cairn_close(&fd);
    return is_intact ? stored.reader : (cairn_output_reader){0};
}

/* ---------------------------------------------------------------- the record of a rollback */

typedef struct stored_rollback {
    cairn_output_rollback rollback;
    uint64_t checksum;
} stored_rollback;

/* Readers create the file too, because a client of NFS remembers for a while that a name is
 * missing. */
static int open_rollback(char path[CAIRN_PATH_BYTES], const char *directory, uint32_t rank, int access)
{
    (void)cairn_rundir_child(path, directory, RUNDIR_ROLLBACK, rank, NULL);
    return open(path, access | O_CREAT | O_CLOEXEC, 0600);
}

cairn_status cairn_output_read_rollback(const char *directory, uint32_t rank, cairn_output_rollback *rollback,
                                        cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    stored_rollback stored = {0};
    int fd = open_rollback(path, directory, rank, O_RDONLY);
    const ssize_t bytes = fd < 0 ? -1 : cairn_read_all(fd, &stored, sizeof stored);

    cairn_close(&fd);
    if (bytes < 0) {
        return cairn_fail_errno(error, errno, path, "read");
    }
    const bool is_intact = bytes == 0 || stored.checksum == cairn_digest_of(&stored, sizeof stored.rollback).low;
    *rollback =
        is_intact ? stored.rollback : (cairn_output_rollback){.epoch = EPOCH_DAMAGED, .previous_epoch = EPOCH_DAMAGED};
    return CAIRN_OK;
}

cairn_status cairn_output_write_rollback(const char *directory, uint32_t rank, cairn_output_position to,
                                         uint64_t *epoch, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    cairn_output_rollback previous = {0};
    stored_rollback stored = {.rollback.to = to};
    cairn_status status = cairn_output_read_rollback(directory, rank, &previous, error);

    status = status == CAIRN_OK ? cairn_random(&stored.rollback.epoch, sizeof stored.rollback.epoch, error) : status;
    if (status != CAIRN_OK) {
        return status;
    }
    stored.rollback.previous_epoch = previous.epoch;
    stored.checksum = cairn_digest_of(&stored, sizeof stored.rollback).low;

    const int fd = open_rollback(path, directory, rank, O_WRONLY);
    if (fd < 0) {
        return cairn_fail_errno(error, errno, path, "open");
    }
    status = cairn_write_at(fd, &stored, sizeof stored, 0, path, error);
    if (close(fd) != 0 && status == CAIRN_OK) {
        return cairn_fail_errno(error, errno, path, "write");
    }
    *epoch = stored.rollback.epoch;
    return status;
}

/* ---------------------------------------------------------------- the writer */

static void name(cairn_output_file *file, const char *dir, const char *run, cairn_rundir_entry entry, uint32_t rank)
{
    *file = (cairn_output_file){.rank = rank, .is_errors = entry == RUNDIR_ERRORS, .fd = -1};
    (void)cairn_rundir_of_run(file->directory, dir, run, entry, NULL);
    (void)cairn_rundir_child(file->path, file->directory, RUNDIR_RANK_OUTPUT, rank, NULL);
}

void cairn_output_name(cairn_output_file *file, const char *dir, const char *run, uint32_t rank)
{
    name(file, dir, run, RUNDIR_OUTPUT, rank);
}

void cairn_output_name_errors(cairn_output_file *file, const char *dir, const char *run, uint32_t rank)
{
    name(file, dir, run, RUNDIR_ERRORS, rank);
}

cairn_status cairn_output_roll_back(cairn_output_file *file, cairn_output_position to, cairn_error *error)
{
    const off_t end = (off_t)to.bytes;
    struct stat before;

    if (fstat(file->fd, &before) != 0 || ftruncate(file->fd, end) != 0 || lseek(file->fd, end, SEEK_SET) < 0) {
        return cairn_fail_errno(error, errno, file->path, "truncate");
    }
    /* It may have been removed to make space, which is no reason to give up the run. */
    if (before.st_size < end) {
        cairn_notify(CAIRN_WARNING, "%s is shorter than at the snapshot; the missing part reads as zeros", file->path);
    }
    return cairn_output_write_rollback(file->directory, file->rank, to, &file->epoch, error);
}

/* Closing any descriptor of a file sends its data to a server of NFS, and reports a full disk. */
bool cairn_output_flush(const cairn_output_file *file)
{
    const int copy = fcntl(file->fd, F_DUPFD_CLOEXEC, 0);

    return copy >= 0 && close(copy) == 0;
}

bool cairn_output_notify(const cairn_output_file *file, int launcher)
{
    char notice[sizeof CAIRN_OUTPUT_NOTICE + 16 + sizeof CAIRN_OUTPUT_OF_ERRORS];
    const int length = snprintf(notice, sizeof notice, CAIRN_OUTPUT_NOTICE "%u%s\n", file->rank,
                                file->is_errors ? CAIRN_OUTPUT_OF_ERRORS : "");

    if (poll(&(struct pollfd){.fd = launcher, .events = POLLOUT}, 1, 0) <= 0) {
        return false;
    }
    (void)cairn_write_all(launcher, notice, (size_t)length);
    return true;
}
