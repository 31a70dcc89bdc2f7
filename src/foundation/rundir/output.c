#include "foundation/rundir/output.h"

#include "foundation/base/checksum.h"
#include "foundation/base/parse.h"
#include "foundation/os/detour.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/host.h"
#include "foundation/os/notify.h"
#include "foundation/rundir/paths.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define EPOCH_DAMAGED           UINT64_MAX
#define NOTICE_SECONDS          0.02
#define NOTICE_SECONDS_PER_RANK 0.001
#define NOTICE_SECONDS_MAX      2.0
#define CHUNK_BYTES             65536
#define SYNCED_AT               64 /* in RUNDIR_ROLLBACK */
#define START_READS             3
#define START_AT                128

/* The hash is a polynomial of the bytes, so its 64 bits are all that a snapshot has to keep. */
#define HASH_FACTOR 0x9e3779b97f4a7c15U
#define HASH_BLOCK  240 /* so many products of a byte and a digit fit 32 bits, and a count fits 8 */
#define HASH_DIGITS 4
#define HASH_MARK   ((uint64_t)0xff << 56) /* in `lines`; earlier releases have at most 0x80 there */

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

/* The factor of each byte of a block, as signed digits of 16 bits, and that of the earlier hash. */
static int16_t digits[HASH_DIGITS][HASH_BLOCK];
static uint64_t block_factor = 1;

static void compute_factors(void)
{
    for (size_t i = HASH_BLOCK; i-- > 0; block_factor *= HASH_FACTOR) {
        uint64_t rest = block_factor;

        for (size_t place = 0; place < HASH_DIGITS; place++) {
            digits[place][i] = (int16_t)rest;
            rest = (rest - (uint64_t)digits[place][i]) >> 16;
        }
    }
}

/* Compilers turn this loop into vector code, which they cannot do for products of 64 bits. */
static void add_block(cairn_output_position *position, const unsigned char block[static HASH_BLOCK])
{
    int32_t sums[HASH_DIGITS] = {0};
    uint8_t newlines = 0;

    for (size_t i = 0; i < HASH_BLOCK; i++) {
        const int16_t byte = block[i];

        sums[0] += byte * digits[0][i];
        sums[1] += byte * digits[1][i];
        sums[2] += byte * digits[2][i];
        sums[3] += byte * digits[3][i];
        newlines = (uint8_t)(newlines + (block[i] == '\n'));
    }
    position->hash = (position->hash * block_factor) + (uint64_t)sums[0] + ((uint64_t)sums[1] << 16) +
                     ((uint64_t)sums[2] << 32) + ((uint64_t)sums[3] << 48);
    position->lines += newlines;
}

void cairn_output_advance(cairn_output_position *position, const char *data, size_t bytes)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;

    if (bytes == 0) {
        return;
    }
    const char *const newline = memrchr(data, '\n', bytes);
    cairn_output_position end = *position;
    size_t at = 0;

    (void)pthread_once(&once, compute_factors);
    for (; at + HASH_BLOCK <= bytes; at += HASH_BLOCK) {
        add_block(&end, (const unsigned char *)data + at);
    }
    for (; at < bytes; at++) {
        end.hash = (end.hash * HASH_FACTOR) + (unsigned char)data[at];
        end.lines += data[at] == '\n';
    }
    end.lines |= end.bytes == 0 ? HASH_MARK : 0;
    end.bytes += bytes;
    end.column = newline != NULL ? (uint64_t)(data + bytes - newline - 1) : end.column + bytes;
    *position = end;
}

uint64_t cairn_output_lines(const cairn_output_position *position)
{
    return position->lines & ~HASH_MARK;
}

size_t cairn_output_first_lines(const char *data, size_t bytes, uint64_t lines)
{
    size_t length = 0;

    for (; lines > 0 && length < bytes; lines--) {
        const char *const newline = memchr(data + length, '\n', bytes - length);

        length = newline != NULL ? (size_t)(newline + 1 - data) : bytes;
    }
    return length;
}

bool cairn_output_has_hash(const cairn_output_position *position)
{
    return position->bytes == 0 || (position->lines & HASH_MARK) == HASH_MARK;
}

bool cairn_output_is_same(const cairn_output_position *position, const cairn_output_position *other)
{
    return position->bytes == other->bytes &&
           (position->hash == other->hash || !cairn_output_has_hash(position) || !cairn_output_has_hash(other));
}

bool cairn_output_measure(const char *directory, uint32_t rank, uint64_t end, cairn_output_position *position)
{
    char path[CAIRN_PATH_BYTES];
    cairn_output_position at = *position;
    char *const chunk = malloc(CHUNK_BYTES);

    (void)cairn_rundir_child(path, directory, RUNDIR_RANK_OUTPUT, rank, NULL);
    int fd = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);

    for (ssize_t got = 1; got > 0 && chunk != NULL && at.bytes < end;) {
        got =
            cairn_pread_all(fd, chunk, end - at.bytes < CHUNK_BYTES ? (size_t)(end - at.bytes) : CHUNK_BYTES, at.bytes);
        cairn_output_advance(&at, chunk, got > 0 ? (size_t)got : 0);
    }
    cairn_close(&fd);
    free(chunk);
    *position = at.bytes == end ? at : *position;
    return at.bytes == end;
}

bool cairn_output_is_before(const cairn_output_position *position, const cairn_output_position *other)
{
    const uint64_t lines = cairn_output_lines(position);

    return lines != cairn_output_lines(other) ? lines < cairn_output_lines(other) : position->column < other->column;
}

size_t cairn_output_skip(cairn_output_position *position, cairn_output_position *shown, const char *data, size_t bytes)
{
    if (!cairn_output_is_before(position, shown)) {
        return 0;
    }
    const size_t whole =
        cairn_output_first_lines(data, bytes, cairn_output_lines(shown) - cairn_output_lines(position));

    cairn_output_advance(position, data, whole);
    if (whole == bytes) {
        return whole;
    }
    const char *const newline = memchr(data + whole, '\n', bytes - whole);
    size_t length = newline != NULL ? (size_t)(newline - data) - whole : bytes - whole;

    if (length >= shown->column - position->column) {
        length = (size_t)(shown->column - position->column);
    } else if (newline != NULL) {
        shown->column = position->column + length;
    }
    cairn_output_advance(position, data + whole, length);
    return whole + length;
}

void cairn_output_follow(cairn_output_reader *reader, const cairn_output_rollback *rollback)
{
    if (rollback->epoch == reader->epoch) {
        return;
    }
    const bool is_still_valid = rollback->previous_epoch == reader->epoch && reader->read.bytes <= rollback->to.bytes;

    if (!cairn_output_is_before(&reader->shown, &rollback->to) && cairn_output_has_hash(&rollback->to)) {
        reader->read = rollback->to;
    } else if (!is_still_valid) {
        reader->read = (cairn_output_position){0}; /* a rollback that was missed may have gone further back */
    }
    reader->epoch = rollback->epoch;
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
    return cairn_detour_open(path, access | O_CREAT | O_CLOEXEC, 0600);
}

cairn_status cairn_output_reread_rollback(const char *directory, uint32_t rank, int *fd,
                                          cairn_output_rollback *rollback, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    stored_rollback stored = {0};

    *fd = *fd >= 0 ? *fd : open_rollback(path, directory, rank, O_RDONLY);
    if (*fd < 0 || cairn_pread_all(*fd, &stored, sizeof stored, 0) < 0) {
        const int failure = errno;

        (void)cairn_rundir_child(path, directory, RUNDIR_ROLLBACK, rank, NULL);
        return cairn_fail_errno(error, failure, path, "read");
    }
    const bool is_unused = memcmp(&stored, &(stored_rollback){0}, sizeof stored) == 0;
    const bool is_intact = is_unused || stored.checksum == cairn_digest_of(&stored, sizeof stored.rollback).low;
    *rollback =
        is_intact ? stored.rollback : (cairn_output_rollback){.epoch = EPOCH_DAMAGED, .previous_epoch = EPOCH_DAMAGED};
    return CAIRN_OK;
}

cairn_status cairn_output_read_rollback(const char *directory, uint32_t rank, cairn_output_rollback *rollback,
                                        cairn_error *error)
{
    int fd = -1;
    const cairn_status status = cairn_output_reread_rollback(directory, rank, &fd, rollback, error);

    cairn_close(&fd);
    return status;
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

/* ---------------------------------------------------------------- the dropped part */

typedef struct stored_start {
    cairn_output_position position;
    uint64_t epoch, checksum;
} stored_start;

static uint64_t checksum_of_start(const stored_start *stored)
{
    return cairn_digest_of(stored, offsetof(stored_start, checksum)).low;
}

bool cairn_output_note_start(const cairn_output_file *file, cairn_output_position start)
{
    char path[CAIRN_PATH_BYTES];
    stored_start stored = {.position = start, .epoch = file->epoch};
    int fd = open_rollback(path, file->directory, file->rank, O_WRONLY);

    stored.checksum = checksum_of_start(&stored);
    const bool is_written = fd >= 0 && cairn_write_at(fd, &stored, sizeof stored, START_AT, path, NULL) == CAIRN_OK;
    const bool is_synced = is_written && cairn_sync_descriptor(fd) == 0;

    cairn_close(&fd);
    return is_synced;
}

/* A record that is being overwritten may look damaged for a moment. */
static bool load_start(const char *directory, uint32_t rank, stored_start *stored)
{
    char path[CAIRN_PATH_BYTES];

    (void)cairn_rundir_child(path, directory, RUNDIR_ROLLBACK, rank, NULL);
    int fd = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    bool is_intact = false;

    for (int i = 0; i < START_READS && !is_intact; i++) {
        if (cairn_pread_all(fd, stored, sizeof *stored, START_AT) != (ssize_t)sizeof *stored) {
            break;
        }
        is_intact = stored->checksum == checksum_of_start(stored);
    }
    cairn_close(&fd);
    return is_intact;
}

/* Between a rollback's record and its own, a start that lies beyond the rollback does not count. */
cairn_output_position cairn_output_read_start(const char *directory, uint32_t rank)
{
    stored_start stored = {0};
    cairn_output_rollback rollback = {0};

    if (!load_start(directory, rank, &stored)) {
        return (cairn_output_position){0};
    }
    const cairn_status status = cairn_output_read_rollback(directory, rank, &rollback, NULL);
    const bool has_rolled_back =
        status == CAIRN_OK && rollback.epoch != stored.epoch && rollback.epoch != EPOCH_DAMAGED;

    return has_rolled_back && rollback.to.bytes < stored.position.bytes ? rollback.to : stored.position;
}

/* ---------------------------------------------------------------- the durable part */

typedef struct stored_position {
    cairn_output_position position;
    uint64_t checksum;
} stored_position;

cairn_output_position cairn_output_read_synced(const char *directory, uint32_t rank)
{
    char path[CAIRN_PATH_BYTES];
    stored_position stored = {0};

    (void)cairn_rundir_child(path, directory, RUNDIR_ROLLBACK, rank, NULL);
    int fd = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);

    (void)cairn_pread_all(fd, &stored, sizeof stored, SYNCED_AT);
    cairn_close(&fd);
    return stored.checksum == cairn_digest_of(&stored, sizeof stored.position).low ? stored.position
                                                                                   : (cairn_output_position){0};
}

/* A record that is lost only leaves damage unnoticed, unless it lowers the position. */
static void write_synced(const cairn_output_file *file, cairn_output_position synced, bool is_lower)
{
    char path[CAIRN_PATH_BYTES];
    const stored_position stored = {synced, cairn_digest_of(&synced, sizeof synced).low};
    int fd = open_rollback(path, file->directory, file->rank, O_WRONLY);

    if (fd >= 0 && cairn_write_at(fd, &stored, sizeof stored, SYNCED_AT, path, NULL) == CAIRN_OK && is_lower) {
        (void)cairn_sync_descriptor(fd);
    }
    cairn_close(&fd);
}

void cairn_output_note_synced(const cairn_output_file *file, cairn_output_position synced)
{
    write_synced(file, synced, false);
}

/* A link leads to a file of the user's, such as that of `srun -o out.%t`. */
static cairn_status check_rank(const char *directory, uint32_t rank, cairn_error *error)
{
    const cairn_output_position synced = cairn_output_read_synced(directory, rank);
    cairn_output_position found = cairn_output_read_start(directory, rank);
    char path[CAIRN_PATH_BYTES];
    struct stat file;

    (void)cairn_rundir_child(path, directory, RUNDIR_RANK_OUTPUT, rank, NULL);
    if (synced.bytes <= found.bytes || (lstat(path, &file) == 0 && S_ISLNK(file.st_mode)) ||
        (cairn_output_measure(directory, rank, synced.bytes, &found) && cairn_output_is_same(&found, &synced))) {
        return CAIRN_OK;
    }
    return cairn_fail(error, CAIRN_E_CORRUPT, "%s, the output of rank %u so far, is missing, shortened or damaged",
                      path, rank);
}

cairn_status cairn_output_check_ranks(const char *directory, cairn_error *error)
{
    uint64_t *ranks = NULL;
    size_t count = 0;
    cairn_status status = cairn_rundir_list(directory, RUNDIR_ROLLBACK, &ranks, &count, error);

    while (status == CAIRN_OK && count-- > 0) {
        status = check_rank(directory, (uint32_t)ranks[count], error);
    }
    free(ranks);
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

cairn_status cairn_output_roll_back(cairn_output_file *file, cairn_output_position *to, cairn_error *error)
{
    const off_t end = (off_t)to->bytes;
    cairn_output_position measured = {0};
    struct stat before;

    if (!cairn_output_has_hash(to) && cairn_output_measure(file->directory, file->rank, to->bytes, &measured)) {
        *to = measured;
    }
    if (cairn_output_read_synced(file->directory, file->rank).bytes > to->bytes) {
        write_synced(file, *to, true);
    }
    if (fstat(file->fd, &before) != 0 || ftruncate(file->fd, end) != 0 || lseek(file->fd, end, SEEK_SET) < 0) {
        return cairn_fail_errno(error, errno, file->path, "truncate");
    }
    /* It may have been removed to make space, which is no reason to give up the run. */
    if (before.st_size < end) {
        cairn_notify(CAIRN_WARNING, "%s is shorter than at the snapshot; the missing part reads as zeros", file->path);
    }
    if (!load_start(file->directory, file->rank, &(stored_start){0})) {
        return cairn_output_write_rollback(file->directory, file->rank, *to, &file->epoch, error);
    }
    (void)cairn_sync_descriptor(file->fd); /* no hole may come back behind the new start */
    const cairn_output_position start = cairn_output_read_start(file->directory, file->rank);
    const cairn_status status = cairn_output_write_rollback(file->directory, file->rank, *to, &file->epoch, error);

    if (status == CAIRN_OK && !cairn_output_note_start(file, start.bytes < to->bytes ? start : *to)) {
        return cairn_fail_errno(error, errno, file->path, "record its beginning");
    }
    return status;
}

/* Closing any descriptor of a file sends its data to a server of NFS, and reports a full disk. */
bool cairn_output_flush(const cairn_output_file *file)
{
    const int copy = fcntl(file->fd, F_DUPFD_CLOEXEC, 0);

    return copy >= 0 && close(copy) == 0;
}

bool cairn_output_notify(const cairn_output_file *file, int launcher)
{
    char notice[sizeof CAIRN_OUTPUT_NOTICE + 16 + sizeof CAIRN_OUTPUT_OF_ERRORS + sizeof CAIRN_OUTPUT_IS_NEAR];
    const int length =
        snprintf(notice, sizeof notice, CAIRN_OUTPUT_NOTICE "%u%s%s\n", file->rank,
                 file->is_errors ? CAIRN_OUTPUT_OF_ERRORS : "", file->is_near ? CAIRN_OUTPUT_IS_NEAR : "");

    if (poll(&(struct pollfd){.fd = launcher, .events = POLLOUT}, 1, 0) <= 0) {
        return false;
    }
    (void)cairn_write_all(launcher, notice, (size_t)length);
    return true;
}
