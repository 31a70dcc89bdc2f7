#include "foundation/rundir/stdin/copy.h"

#include "foundation/base/checksum.h"
#include "foundation/base/format.h"
#include "foundation/base/parse.h"
#include "foundation/os/detour.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/host/filesystem.h"
#include "foundation/os/time.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/spool.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define FORMAT       1
#define PREFIX       "cairn-input "
#define SUM_BYTES    17 /* 16 hex digits and a newline */
#define HEADER_BYTES 92
#define BLOCK        CAIRN_INPUT_BLOCK_BYTES

/* A header that is being overwritten may look damaged for a moment. */
#define HEADER_READS  5
#define RETRY_SECONDS 0.01

static const char *path_of(char path[CAIRN_PATH_BYTES], const cairn_input_copy *copy, cairn_rundir_entry entry)
{
    (void)cairn_rundir_child(path, copy->dir, entry, 0, NULL);
    return path;
}

static uint64_t sum_of(const char *data, size_t bytes)
{
    return cairn_digest_of(data, bytes).low;
}

static uint64_t place_of_sum(uint64_t offset)
{
    return HEADER_BYTES + (offset / BLOCK * SUM_BYTES);
}

static void format_header(char line[static HEADER_BYTES + 1], uint64_t bytes, bool is_typed, uint64_t last_sum)
{
    const size_t length =
        (size_t)snprintf(line, HEADER_BYTES + 1, PREFIX "%d bytes %020" PRIu64 " typed %d last %016" PRIx64 " sum ",
                         FORMAT, bytes, is_typed, last_sum);

    (void)snprintf(line + length, HEADER_BYTES + 1 - length, "%016" PRIx64 "\n", sum_of(line, length));
}

const char *cairn_input_copy_dir(char path[CAIRN_PATH_BYTES], const char *dir, const char *run)
{
    char all[CAIRN_PATH_BYTES];

    (void)cairn_rundir_path(all, dir, RUNDIR_INPUT_COPIES, NULL);
    return cairn_path_join(path, all, run);
}

void cairn_input_copy_init(cairn_input_copy *copy, const char *dir)
{
    *copy = (cairn_input_copy){.data = -1, .sums = -1};
    (void)cairn_path_format(copy->dir, NULL, "%s", dir);
    (void)path_of(copy->path, copy, RUNDIR_STEP_INPUT);
}

void cairn_input_copy_init_file(cairn_input_copy *copy, const char *path)
{
    *copy = (cairn_input_copy){.data = -1, .sums = -1};
    (void)cairn_path_format(copy->path, NULL, "%s", path);
}

void cairn_input_copy_init_further(cairn_input_copy *copy, const char *dir, const char *run, int number)
{
    char path[CAIRN_PATH_BYTES];

    (void)cairn_rundir_of_run(path, dir, run, RUNDIR_GIVEN, NULL);
    (void)cairn_rundir_child(path, path, RUNDIR_GIVEN_PIPE, (uint64_t)number, NULL);
    cairn_input_copy_init(copy, path);
    copy->number = number;
}

void cairn_input_copy_close(cairn_input_copy *copy)
{
    cairn_close(&copy->data);
    cairn_close(&copy->sums);
}

/* ---------------------------------------------------------------- a link in place of a copy */

/* The stamp is the target of a second link, which needs no block of the disk. */
static const char *stamp_path(char buffer[static CAIRN_PATH_BYTES], const char *path)
{
    return cairn_path_format(buffer, NULL, "%s.stamp", path) == CAIRN_OK ? buffer : "";
}

static const char *stamp_of(char stamp[static CAIRN_INPUT_STAMP_BYTES], int fd)
{
    struct stat file = {0};

    (void)fstat(fd, &file);
    (void)snprintf(stamp, CAIRN_INPUT_STAMP_BYTES, "%jd-%jd.%09ld", (intmax_t)file.st_size,
                   (intmax_t)file.st_mtim.tv_sec, file.st_mtim.tv_nsec);
    return stamp;
}

static void read_stamp(char stamp[static CAIRN_INPUT_STAMP_BYTES], const char *path)
{
    char buffer[CAIRN_PATH_BYTES];
    const ssize_t length = readlink(stamp_path(buffer, path), stamp, CAIRN_INPUT_STAMP_BYTES - 1);

    stamp[length > 0 ? length : 0] = '\0';
}

static bool is_outdated(const char *stamp, int fd)
{
    char now[CAIRN_INPUT_STAMP_BYTES];

    return stamp[0] != '\0' && strcmp(stamp, stamp_of(now, fd)) != 0;
}

bool cairn_input_copy_is_stale(const char *path, int fd)
{
    char stamp[CAIRN_INPUT_STAMP_BYTES];

    read_stamp(stamp, path);
    return is_outdated(stamp, fd);
}

bool cairn_input_copy_remove(const char *path)
{
    char buffer[CAIRN_PATH_BYTES];

    if (unlink(path) != 0 && errno != ENOENT) {
        return false;
    }
    (void)unlink(stamp_path(buffer, path));
    cairn_dropped_clear(path);
    return true;
}

bool cairn_input_copy_link(const char *path, const char *original, int fd)
{
    char buffer[CAIRN_PATH_BYTES];
    char stamp[CAIRN_INPUT_STAMP_BYTES];

    if (symlink(stamp_of(stamp, fd), stamp_path(buffer, path)) != 0) {
        return false;
    }
    if (symlink(original, path) != 0) {
        (void)unlink(buffer);
        return false;
    }
    return true;
}

/* ---------------------------------------------------------------- reading */

/* Only a new open makes a client of NFS see a file change. */
static cairn_status reopen(int *fd, const char *path, cairn_error *error)
{
    const int opened = cairn_detour_open(path, O_RDONLY | O_CLOEXEC, 0);
    const int failure = errno;

    cairn_close(fd); /* only now, since the substitute of a lost DIR has just the files that are open */
    *fd = opened;
    return *fd >= 0 || failure == ENOENT ? CAIRN_OK : cairn_fail_errno(error, failure, path, "open");
}

static bool parse_header(cairn_input_copy *copy, const char *line)
{
    char expected[HEADER_BYTES + 1];
    const char *at = line;
    uint64_t bytes = 0;
    uint64_t last_sum = 0;
    uint32_t typed = 0;

    if (!cairn_take_text(&at, PREFIX "1 bytes ") || !cairn_take_u64(&at, &bytes) || !cairn_take_text(&at, " typed ") ||
        !cairn_take_u32(&at, &typed) || !cairn_take_text(&at, " last ") || !cairn_take_hex(&at, &last_sum)) {
        return false;
    }
    format_header(expected, bytes, typed != 0, last_sum);
    if (strcmp(line, expected) != 0) {
        return false;
    }
    copy->bytes = bytes;
    copy->last_sum = last_sum;
    copy->is_typed = typed != 0;
    return true;
}

static cairn_status read_header(cairn_input_copy *copy, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];

    (void)path_of(path, copy, RUNDIR_STEP_INPUT_SUMS);
    for (int i = 0; i < HEADER_READS; i++) {
        char line[HEADER_BYTES + 1] = "";
        cairn_status status = reopen(&copy->sums, path, error);

        if (status != CAIRN_OK || copy->sums < 0) {
            return status;
        }
        if (cairn_pread_all(copy->sums, line, HEADER_BYTES, 0) < 0) {
            return cairn_fail_errno(error, errno, path, "read");
        }
        status = cairn_format_check(path, cairn_format_after(line, PREFIX), FORMAT, error);
        if (status != CAIRN_OK || parse_header(copy, line)) {
            return status;
        }
        cairn_sleep(RETRY_SECONDS);
    }
    return cairn_fail(error, CAIRN_E_CORRUPT, "%s, which has the checksums of standard input, is damaged", path);
}

/* Without checksums, only the stamp and the mark tell that bytes which were read are wrong. */
static cairn_status check_plain(const cairn_input_copy *copy, uint64_t start, const char *block, size_t bytes,
                                cairn_error *error)
{
    static const char hole[512];

    if (is_outdated(copy->stamp, copy->data)) {
        return cairn_fail(error, CAIRN_E_CORRUPT,
                          "the file of standard input has changed or is not on this host, and the disk had no space "
                          "for a copy. Repeat the command with the original input, or use --start-over");
    }
    if (memmem(block, bytes, hole, sizeof hole) != NULL && (int64_t)start < cairn_dropped_get(copy->path)) {
        return cairn_fail(error, CAIRN_E_CORRUPT, "%s, the copy of standard input, was dropped", copy->path);
    }
    return CAIRN_OK;
}

/* The end is looked for first, so that the length is final if it is there. */
cairn_status cairn_input_copy_refresh(cairn_input_copy *copy, cairn_error *error)
{
    const uint64_t before = copy->bytes;
    char path[CAIRN_PATH_BYTES];
    cairn_status status = CAIRN_OK;
    struct stat file = {0};

    copy->is_complete = true;
    if (copy->dir[0] != '\0') {
        cairn_fs_refresh(AT_FDCWD, copy->dir);
        copy->is_complete = access(path_of(path, copy, RUNDIR_STEP_INPUT_END), F_OK) == 0;
        status = read_header(copy, error);
    }
    if (status != CAIRN_OK || (copy->sums >= 0 && copy->bytes == before)) {
        return status;
    }
    status = reopen(&copy->data, copy->path, error);
    if (status == CAIRN_OK && copy->dir[0] == '\0') {
        read_stamp(copy->stamp, copy->path);
        status = check_plain(copy, 0, "", 0, error);
    }
    if (status == CAIRN_OK && copy->sums < 0) {
        status = copy->data < 0 || fstat(copy->data, &file) == 0
                     ? CAIRN_OK
                     : cairn_fail_errno(error, errno, copy->path, "examine");
        copy->bytes = (uint64_t)file.st_size;
    }
    return status;
}

static bool has_sum(const cairn_input_copy *copy, uint64_t start, const char *block, size_t bytes)
{
    char line[SUM_BYTES + 1] = "";
    const char *at = line;
    uint64_t sum = copy->last_sum;

    if (bytes == BLOCK && (cairn_pread_all(copy->sums, line, SUM_BYTES, place_of_sum(start)) != SUM_BYTES ||
                           !cairn_take_hex(&at, &sum))) {
        return false;
    }
    return sum == sum_of(block, bytes);
}

cairn_status cairn_input_copy_read(const cairn_input_copy *copy, uint64_t offset,
                                   char block[static CAIRN_INPUT_BLOCK_BYTES], size_t *bytes, cairn_error *error)
{
    const uint64_t start = offset - (offset % BLOCK);
    const size_t length = copy->bytes - start < BLOCK ? (size_t)(copy->bytes - start) : BLOCK;
    const ssize_t got = copy->data >= 0 ? cairn_pread_all(copy->data, block, length, start) : 0;

    if (got < 0) {
        return cairn_fail_errno(error, errno, copy->path, "read");
    }
    if (copy->dir[0] == '\0' && check_plain(copy, start, block, (size_t)got, error) != CAIRN_OK) {
        return CAIRN_E_CORRUPT;
    }
    if ((size_t)got != length || (copy->sums >= 0 && !has_sum(copy, start, block, length))) {
        return cairn_fail(error, CAIRN_E_CORRUPT,
                          "%s, the copy of %s, is missing or damaged in bytes %" PRIu64 " to %" PRIu64, copy->path,
                          copy->number > 0 ? "a pipe" : "standard input", start, start + length - 1);
    }
    *bytes = length;
    return CAIRN_OK;
}

/* ---------------------------------------------------------------- writing */

static cairn_status write_synced(const char *path, const void *data, size_t bytes, uint64_t offset, cairn_error *error)
{
    int fd = cairn_detour_open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    cairn_status status =
        fd >= 0 ? cairn_write_at(fd, data, bytes, offset, path, error) : cairn_fail_errno(error, errno, path, "open");
    const int failure = status == CAIRN_OK ? cairn_sync_descriptor(fd) : 0;

    cairn_close(&fd);
    return failure == 0 ? status : cairn_fail_errno(error, failure, path, "sync");
}

static cairn_status fail_as_different(const cairn_input_copy *copy, cairn_error *error)
{
    return cairn_fail(error, CAIRN_E_STATE, "standard input differs from its copy, %s", copy->path);
}

/* The checksum tells whether these were the right bytes, once the block's last one has come. */
static cairn_status repair(cairn_input_copy *copy, const char *data, size_t bytes, uint64_t offset, cairn_error *error)
{
    const bool is_last = (offset + bytes) % BLOCK == 0 || offset + bytes == copy->bytes;
    char block[BLOCK];
    cairn_status status = write_synced(copy->path, data, bytes, offset, error);

    status = status == CAIRN_OK ? reopen(&copy->data, copy->path, error) : status;
    return status == CAIRN_OK && is_last ? cairn_input_copy_read(copy, offset, block, &(size_t){0}, error) : status;
}

/* Only the checksum of a dropped block is left, and a block may be dropped in the middle of its
 * comparison. So all compared bytes are gathered. A process has one standard input, which one
 * thread compares. Further pipes are compared one after the other. */
static struct gathered {
    char block[BLOCK];
    uint64_t end; /* bytes before it may come a second time, and have passed */
} of_input, of_further;

/* False: these bytes complete a block that has another checksum. */
static bool gather(const cairn_input_copy *copy, const char *data, size_t bytes, uint64_t offset, bool is_dropped)
{
    const size_t within = offset % BLOCK;
    struct gathered *const gathered = copy->number > 0 ? &of_further : &of_input;

    if (copy->number == 0 && offset + bytes <= gathered->end) {
        return true;
    }
    memcpy(gathered->block + within, data, bytes);
    if (is_dropped && within + bytes == BLOCK && !has_sum(copy, offset - within, gathered->block, BLOCK)) {
        return false;
    }
    gathered->end = offset + bytes;
    return true;
}

cairn_status cairn_input_copy_compare(cairn_input_copy *copy, const char *data, size_t bytes, uint64_t offset,
                                      cairn_error *error)
{
    const uint64_t end = offset + bytes < copy->bytes ? offset + bytes : copy->bytes;
    char block[BLOCK];

    for (uint64_t at = offset; at < end;) {
        const size_t within = at % BLOCK;
        const size_t count = end - at < BLOCK - within ? (size_t)(end - at) : BLOCK - within;
        cairn_error cause;
        cairn_status status = cairn_input_copy_read(copy, at, block, &(size_t){0}, &cause);
        const bool is_dropped = status == CAIRN_E_CORRUPT && (int64_t)at < cairn_dropped_get(copy->path);

        if (!gather(copy, data + (at - offset), count, at, is_dropped)) {
            return fail_as_different(copy, error);
        }
        if (is_dropped) {
            status = CAIRN_OK;
        } else if (status == CAIRN_E_CORRUPT) {
            status = repair(copy, data + (at - offset), count, at, &cause);
        } else if (status == CAIRN_OK && memcmp(block + within, data + (at - offset), count) != 0) {
            return fail_as_different(copy, error);
        }
        if (status != CAIRN_OK) {
            return cairn_fail(error, status, "%s", cause.text);
        }
        at += count;
    }
    return copy->is_complete && offset + bytes > copy->bytes ? fail_as_different(copy, error) : CAIRN_OK;
}

cairn_status cairn_input_copy_create(cairn_input_copy *copy, bool is_typed, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    char header[HEADER_BYTES + 1];
    int fd = cairn_detour_open(copy->path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);

    if (fd < 0) {
        return cairn_fail_errno(error, errno, copy->path, "create");
    }
    cairn_close(&fd);
    format_header(header, 0, is_typed, sum_of("", 0));
    const cairn_status status =
        cairn_replace_file(path_of(path, copy, RUNDIR_STEP_INPUT_SUMS), header, HEADER_BYTES, error);

    return status == CAIRN_OK ? cairn_input_copy_refresh(copy, error) : status;
}

/* Writes the checksums of the blocks that the new bytes complete, and then the header. The old
 * bytes of the first such block are checked, so that damage gets no new checksum. */
static cairn_status commit(const cairn_input_copy *copy, const char *data, size_t bytes, bool is_typed,
                           cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    char block[BLOCK];
    char line[HEADER_BYTES + 1];
    size_t filled = 0;
    int fd = cairn_detour_open(path_of(path, copy, RUNDIR_STEP_INPUT_SUMS), O_WRONLY | O_CLOEXEC, 0);
    cairn_status status = fd >= 0 ? CAIRN_OK : cairn_fail_errno(error, errno, path, "open");

    if (status == CAIRN_OK && copy->bytes % BLOCK > 0) {
        status = cairn_input_copy_read(copy, copy->bytes, block, &filled, error);
    }
    const bool completes_block = filled + bytes >= BLOCK;
    for (size_t at = 0; status == CAIRN_OK && at < bytes;) {
        const size_t count = bytes - at < BLOCK - filled ? bytes - at : BLOCK - filled;

        memcpy(block + filled, data + at, count);
        filled = (filled + count) % BLOCK;
        if (filled == 0) {
            (void)snprintf(line, sizeof line, "%016" PRIx64 "\n", sum_of(block, BLOCK));
            status = cairn_write_at(fd, line, SUM_BYTES, place_of_sum(copy->bytes + at), path, error);
        }
        at += count;
    }
    const int failure = status == CAIRN_OK && completes_block ? cairn_sync_descriptor(fd) : 0;
    cairn_close(&fd);
    if (status != CAIRN_OK || failure != 0) {
        return failure == 0 ? status : cairn_fail_errno(error, failure, path, "sync");
    }
    format_header(line, copy->bytes + bytes, is_typed, sum_of(block, filled));
    return write_synced(path, line, HEADER_BYTES, 0, error);
}

cairn_status cairn_input_copy_store(cairn_input_copy *copy, const char *data, size_t bytes, uint64_t offset,
                                    bool is_typed, cairn_error *error)
{
    if (offset > copy->bytes) {
        return cairn_fail(error, CAIRN_E_CORRUPT, "%s, the copy of standard input, has lost its end", copy->path);
    }
    cairn_status status = cairn_input_copy_compare(copy, data, bytes, offset, error);
    if (status != CAIRN_OK || offset + bytes <= copy->bytes) {
        return status;
    }
    const size_t known = (size_t)(copy->bytes - offset);

    status = copy->sums < 0 && copy->bytes == 0 ? cairn_input_copy_create(copy, is_typed, error) : CAIRN_OK;
    status = status == CAIRN_OK ? write_synced(copy->path, data + known, bytes - known, copy->bytes, error) : status;
    if (status == CAIRN_OK && copy->sums >= 0) {
        status = commit(copy, data + known, bytes - known, is_typed, error);
    }
    return status == CAIRN_OK ? cairn_input_copy_refresh(copy, error) : status;
}

cairn_status cairn_input_copy_end(cairn_input_copy *copy, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    int fd =
        cairn_detour_open(path_of(path, copy, RUNDIR_STEP_INPUT_END), O_WRONLY | O_CREAT | O_CLOEXEC, CAIRN_FILE_MODE);

    if (fd < 0) {
        return cairn_fail_errno(error, errno, path, "create");
    }
    cairn_detour_hold(path);
    cairn_close(&fd);
    copy->is_complete = true;
    return CAIRN_OK;
}

cairn_status cairn_input_copy_set_cut(const cairn_input_copy *copy, bool is_cut, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];

    (void)path_of(path, copy, RUNDIR_INPUT_CUT);
    if (!is_cut) {
        return unlink(path) == 0 || errno == ENOENT ? CAIRN_OK : cairn_fail_errno(error, errno, path, "remove");
    }
    int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, CAIRN_FILE_MODE);

    if (fd < 0) {
        return cairn_fail_errno(error, errno, path, "create");
    }
    cairn_close(&fd);
    return CAIRN_OK;
}

bool cairn_input_copy_is_cut(const cairn_input_copy *copy)
{
    char path[CAIRN_PATH_BYTES];

    return access(path_of(path, copy, RUNDIR_INPUT_CUT), F_OK) == 0;
}

/* ---------------------------------------------------------------- the job's position */

cairn_status cairn_input_copy_report_taken(const cairn_input_copy *copy, uint64_t taken, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    int fd = cairn_detour_open(path_of(path, copy, RUNDIR_STEP_INPUT_WANTED), O_WRONLY | O_CREAT | O_CLOEXEC,
                               CAIRN_FILE_MODE);

    if (fd < 0) {
        return cairn_fail_errno(error, errno, path, "create");
    }
    cairn_detour_hold(path); /* without this file the writer would stop for good */
    const cairn_status status = taken > 0 ? cairn_write_at(fd, "", 1, taken - 1, path, error) : CAIRN_OK;
    cairn_close(&fd);
    return status;
}

int64_t cairn_input_copy_taken(const cairn_input_copy *copy)
{
    char path[CAIRN_PATH_BYTES];
    struct stat file;
    int fd = open(path_of(path, copy, RUNDIR_STEP_INPUT_WANTED), O_RDONLY | O_CLOEXEC);
    const bool exists = fd >= 0 && fstat(fd, &file) == 0;

    cairn_close(&fd);
    return exists ? file.st_size : -1;
}

void cairn_input_copy_forget_reader(const cairn_input_copy *copy)
{
    char path[CAIRN_PATH_BYTES];

    (void)unlink(path_of(path, copy, RUNDIR_STEP_INPUT_WANTED));
    (void)unlink(path_of(path, copy, RUNDIR_STEP_INPUT_END));
}
