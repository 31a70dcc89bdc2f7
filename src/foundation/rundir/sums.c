#include "foundation/rundir/sums.h"

#include "foundation/base/checksum.h"
#include "foundation/base/fail.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/path.h"
#include "foundation/os/proc.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#define FORMAT 1

/* The record of the last block is overwritten while that grows. It never spans two sectors. */
typedef struct record {
    uint64_t checksum;
    uint32_t bytes;
    uint32_t guard; /* of the other two, the block's number and FORMAT */
} record;

static uint32_t guard_of(const record *r, uint64_t block)
{
    const uint64_t words[] = {FORMAT, block, r->checksum, r->bytes};

    return (uint32_t)cairn_digest_of(words, sizeof words).low;
}

static const char *sums_of(char sums[static CAIRN_PATH_BYTES], const char *path)
{
    return cairn_path_format(sums, NULL, "%s" CAIRN_SUMS_SUFFIX, path) == CAIRN_OK ? sums : "";
}

/* ---------------------------------------------------------------- writing */

/* The writer's own descriptor may not allow reading. */
static void open_files(cairn_sums *sums, const char *path)
{
    char own[CAIRN_PATH_BYTES];
    struct stat about;

    *sums = (cairn_sums){.is_open = true, .data = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK), .records = -1};
    if (sums->data >= 0) {
        sums->records = open(sums_of(own, path), O_WRONLY | O_CREAT | O_CLOEXEC | O_NOFOLLOW, CAIRN_FILE_MODE);
    }
    if (sums->records >= 0 && fstat(sums->records, &about) == 0 && (size_t)about.st_size >= sizeof(record)) {
        sums->block = ((uint64_t)about.st_size / sizeof(record)) - 1;
    }
}

static void cover(cairn_sums *sums, uint64_t end)
{
    char data[CAIRN_SUMS_BLOCK_BYTES];

    while (sums->records >= 0 && sums->block * sizeof data < end) {
        const uint64_t start = sums->block * sizeof data;
        record r = {.bytes = (uint32_t)(end - start < sizeof data ? end - start : sizeof data)};

        if (cairn_read_at(sums->data, data, r.bytes, start, "", NULL) != CAIRN_OK) {
            return;
        }
        r.checksum = cairn_digest_of(data, r.bytes).low;
        r.guard = guard_of(&r, sums->block);
        if (cairn_write_at(sums->records, &r, sizeof r, sums->block * sizeof r, "", NULL) != CAIRN_OK ||
            r.bytes < sizeof data) {
            return;
        }
        sums->block++;
    }
}

void cairn_sums_extend(cairn_sums *sums, int fd, uint64_t end)
{
    char path[CAIRN_PATH_BYTES];

    if (!sums->is_open && !cairn_proc_fd_path(fd, path)) {
        return;
    }
    if (!sums->is_open) {
        open_files(sums, path);
    }
    cover(sums, end);
}

void cairn_sums_close(cairn_sums *sums)
{
    if (sums->is_open) {
        cairn_close(&sums->data);
        cairn_close(&sums->records);
    }
    *sums = (cairn_sums){0};
}

void cairn_sums_complete(const char *path)
{
    cairn_sums sums;
    struct stat about;

    if (stat(path, &about) != 0 || about.st_size == 0) {
        return;
    }
    open_files(&sums, path);
    if (sums.data >= 0 && cairn_sync_descriptor(sums.data) == 0) {
        cover(&sums, (uint64_t)about.st_size);
    }
    cairn_sums_close(&sums);
}

cairn_status cairn_sums_remove(const char *path, cairn_error *error)
{
    char sums[CAIRN_PATH_BYTES];

    if (unlink(sums_of(sums, path)) != 0) {
        return errno == ENOENT ? CAIRN_OK : cairn_fail_errno(error, errno, sums, "remove");
    }
    return cairn_sync_directory(cairn_path_parent(sums, path), error);
}

cairn_status cairn_sums_replace(const char *path, const void *data, size_t bytes, cairn_error *error)
{
    cairn_status status = cairn_sums_remove(path, error);

    if (status == CAIRN_OK) {
        status = cairn_replace_file(path, data, bytes, error);
    }
    if (status == CAIRN_OK) {
        cairn_sums_complete(path);
    }
    return status;
}

/* ---------------------------------------------------------------- checking */

/* `fd` is -1 if the file does not exist. */
static cairn_status check_block(int fd, const char *path, const record *r, uint64_t start, cairn_error *error)
{
    char data[CAIRN_SUMS_BLOCK_BYTES];

    if (fd < 0) {
        return cairn_fail(error, CAIRN_E_CORRUPT, "%s is missing", path);
    }
    const ssize_t got = cairn_pread_all(fd, data, r->bytes, start);

    if (got < 0) {
        return cairn_fail_errno(error, errno, path, "read");
    }
    if ((size_t)got < r->bytes) {
        return cairn_fail(error, CAIRN_E_CORRUPT, "%s is shorter than when it was written", path);
    }
    if (cairn_digest_of(data, r->bytes).low != r->checksum) {
        return cairn_fail(error, CAIRN_E_CORRUPT, "%s has changed since it was written", path);
    }
    return CAIRN_OK;
}

cairn_status cairn_sums_check(const char *path, uint64_t from, cairn_error *error)
{
    char sums[CAIRN_PATH_BYTES];
    cairn_status status = CAIRN_OK;
    record r;
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK); /* first, since it is removed last */

    if (fd < 0 && errno != ENOENT) {
        return cairn_fail_errno(error, errno, path, "open");
    }
    int records = open(sums_of(sums, path), O_RDONLY | O_CLOEXEC | O_NONBLOCK);

    for (uint64_t block = from / CAIRN_SUMS_BLOCK_BYTES;
         status == CAIRN_OK && cairn_pread_all(records, &r, sizeof r, block * sizeof r) == (ssize_t)sizeof r; block++) {
        const uint64_t start = block * CAIRN_SUMS_BLOCK_BYTES;
        const bool is_intact = r.guard == guard_of(&r, block) && r.bytes <= CAIRN_SUMS_BLOCK_BYTES;

        if (is_intact && start + r.bytes > from) {
            status = check_block(fd, path, &r, start, error);
        }
    }
    cairn_close(&records);
    cairn_close(&fd);
    return status;
}
