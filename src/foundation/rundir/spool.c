#include "foundation/rundir/spool.h"

#include "foundation/base/invariant.h"
#include "foundation/os/debug_log.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/host/reserve.h"
#include "foundation/os/path.h"
#include "foundation/os/time.h"
#include "foundation/rundir/config.h"

#include <fcntl.h>
#include <inttypes.h>
#include <math.h>
#include <sys/stat.h>
#include <unistd.h>

#define SMALL_BYTES      ((uint64_t)2 << 20)  /* more than a reader holds back of a line */
#define MARGIN_BYTES     ((uint64_t)64 << 20) /* the job may write these between two looks */
#define BYTES_PER_SECOND 2e9
#define LOOK_SECONDS_MAX 60.0
#define RESERVE_SHARES   4
#define LOG_PIECE_BYTES  ((uint64_t)256 << 10)
#define LOG_SHARES       8
#define LOG_BYTES_MIN    ((uint64_t)64 << 10)
#define FAR_BYTES        ((uint64_t)1 << 30)

/* Returns the free bytes beyond the reserve, whose size it puts into *reserved. */
static uint64_t spare_bytes(const char *path, uint64_t *reserved)
{
    const cairn_reserve reserve = {.setting = cairn_config_number(CONFIG_DISK_RESERVE, CAIRN_RESERVE_DEFAULT)};
    char directory[CAIRN_PATH_BYTES];
    cairn_disk_space space;

    (void)cairn_space_read(cairn_path_parent(directory, path), &space);
    *reserved = cairn_reserve_bytes(&reserve, &space);
    if (!cairn_reserve_is_on(&reserve)) {
        return CAIRN_SPACE_UNLIMITED;
    }
    return space.bytes.free > *reserved ? space.bytes.free - *reserved : 0;
}

/* Exactly one append crosses the end of each piece, however many writers there are. */
bool cairn_log_must_shrink(const char *path, int fd, uint64_t added)
{
    const off_t size = lseek(fd, 0, SEEK_CUR);
    uint64_t reserved = 0;

    if (size < (off_t)LOG_PIECE_BYTES || (uint64_t)size % LOG_PIECE_BYTES >= added) {
        return false;
    }
    const uint64_t spare = spare_bytes(path, &reserved);

    return spare < LOG_PIECE_BYTES && (uint64_t)size >= reserved / RESERVE_SHARES;
}

uint64_t cairn_log_limit(const char *path, uint64_t most)
{
    uint64_t reserved = 0;
    const uint64_t spare = spare_bytes(path, &reserved);
    const uint64_t share = (spare > reserved ? spare : reserved) / LOG_SHARES;

    return share > most ? most : share > LOG_BYTES_MIN ? share : LOG_BYTES_MIN;
}

bool cairn_spool_fits(const char *path, uint64_t bytes)
{
    return bytes < SMALL_BYTES || bytes + MARGIN_BYTES <= spare_bytes(path, &(uint64_t){0});
}

/* A link leads to a file of the user's. */
static bool punch(const char *path, uint64_t offset, uint64_t bytes)
{
    int fd = open(path, O_WRONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    const bool is_done =
        fd >= 0 && fallocate(fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, (off_t)offset, (off_t)bytes) == 0;

    cairn_close(&fd);
    return is_done;
}

/* The trial lies far beyond the end, which a writer may move. A second name may be a backup's. */
static bool can_punch(const char *path)
{
    struct stat file;

    if (lstat(path, &file) != 0 || file.st_nlink != 1) {
        return false;
    }
    return punch(path, (uint64_t)file.st_size + FAR_BYTES, 1);
}

static bool is_large(const cairn_spool *spool, uint64_t end)
{
    return end >= spool->start + SMALL_BYTES && end >= spool->start + spool->share;
}

double cairn_spool_due(const cairn_spool *spool, uint64_t end)
{
    return is_large(spool, end) ? spool->next_look : (double)INFINITY;
}

bool cairn_spool_must_shrink(cairn_spool *spool, const char *path, uint64_t end)
{
    const double now = cairn_monotonic();
    uint64_t reserved = 0;

    if (now < cairn_spool_due(spool, end)) {
        return false;
    }
    const uint64_t spare = spare_bytes(path, &reserved);

    spool->spare = spare;
    spool->share = reserved / RESERVE_SHARES / (spool->peers + 1);
    spool->next_look = now + fmin((double)spare / BYTES_PER_SECOND, LOOK_SECONDS_MAX);
    if (spare >= MARGIN_BYTES || !is_large(spool, end)) {
        return false;
    }
    if (!can_punch(path)) {
        spool->spare = CAIRN_SPACE_UNLIMITED; /* waiting would not help either */
        spool->next_look = INFINITY;
        return false;
    }
    spool->next_look = now + LOOK_SECONDS_MAX; /* unless the caller succeeds */
    return true;
}

bool cairn_spool_can_pass(const cairn_spool *spool, uint64_t bytes)
{
    return bytes < SMALL_BYTES ||
           (spool->spare > MARGIN_BYTES && bytes < (spool->spare - MARGIN_BYTES) / (spool->peers + 1));
}

void cairn_spool_drop(cairn_spool *spool, const char *path, uint64_t end)
{
    CAIRN_ASSERT(end > spool->start);
    const bool is_done = punch(path, 0, end);

    CAIRN_DEBUG(DEBUG_SNAPSHOT, "the disk is nearly full: %s %s its first %" PRIu64 " bytes", path,
                is_done ? "drops" : "cannot drop", end);
    spool->start = end;
    spool->next_look = 0;
}

/* ---------------------------------------------------------------- marks */

static const char *mark_of(char mark[static CAIRN_PATH_BYTES], const char *path)
{
    return cairn_path_format(mark, NULL, "%s" CAIRN_DROPPED_SUFFIX, path) == CAIRN_OK ? mark : "";
}

bool cairn_dropped_set(const char *path, uint64_t bytes)
{
    char buffer[CAIRN_PATH_BYTES];
    int fd = open(mark_of(buffer, path), O_WRONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
    const bool is_set = fd >= 0 && ftruncate(fd, (off_t)bytes) == 0;
    const bool is_synced = is_set && cairn_sync_descriptor(fd) == 0;

    cairn_close(&fd);
    return is_synced && cairn_sync_directory(cairn_path_parent(buffer, path), NULL) == CAIRN_OK;
}

/* On NFS, stat alone may give an old size. */
int64_t cairn_dropped_get(const char *path)
{
    char mark[CAIRN_PATH_BYTES];
    struct stat file;
    int fd = open(mark_of(mark, path), O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    const bool exists = fd >= 0 && fstat(fd, &file) == 0;

    cairn_close(&fd);
    return exists ? file.st_size : -1;
}

void cairn_dropped_clear(const char *path)
{
    char mark[CAIRN_PATH_BYTES];

    (void)unlink(mark_of(mark, path));
}
