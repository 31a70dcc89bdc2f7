/* Takes turns by locks on byte ranges of one file (cells.h).
 *
 * A turn never waits here. It gets all its cells or none, so turns cannot deadlock, and the caller
 * tries again later. The file has three rows, of which only the first has contents:
 *
 *   TURNS    A turn locks the cells that it needs, shared or exclusively.
 *   WISHES   A turn that has failed locks the cell that it lacked. New turns then let it go first.
 *   HOLDERS  A step locks the byte with its number while it holds or awaits a turn, so that others
 *            can tell whom they are waiting for.
 *
 * The clocks of most changes are in further files, one for each *group* of neighbouring cells. Only
 * a *far-reaching* change, which frees a name or an inode or concerns a directory, writes to this
 * common file, which every turn reads. */
#include "transparent/journal/store/cells.h"

#include "foundation/os/file.h"
#include "foundation/os/host/filesystem.h"
#include "foundation/os/path.h"
#include "foundation/os/time.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <unistd.h>

#define CELL_BYTES  ((off_t)sizeof(uint64_t))
#define GROUP_CELLS (JN_CELLS / JN_GROUPS)
#define SKEW_MAX    UINT64_C(86400000000000) /* a clock that is further ahead is damage */

/* The offset of each row in the file. */
typedef enum row { TURNS = 0, WISHES = JN_CELLS * CELL_BYTES, HOLDERS = (2 * WISHES) + 1 } row;

static const jn_need all = {.count = JN_CELLS};

static struct flock lock_of(row start, const jn_need *need, short type)
{
    return (struct flock){.l_type = type,
                          .l_whence = SEEK_SET,
                          .l_start = start + (need->first * CELL_BYTES),
                          .l_len = need->count * CELL_BYTES};
}

/* Returns 0, EAGAIN if another turn has the range, or another errno. */
static int set_lock(const jn_cells *cells, struct flock lock)
{
    if (fcntl(cells->fd, F_OFD_SETLK, &lock) == 0) {
        return 0;
    }
    return errno == EACCES ? EAGAIN : errno;
}

static bool is_wished(const jn_cells *cells, const jn_need *need)
{
    struct flock lock = lock_of(WISHES, need, F_WRLCK);

    return fcntl(cells->fd, F_OFD_GETLK, &lock) == 0 && lock.l_type != F_UNLCK;
}

/* Whether another turn has wished for one of these cells first. Without wishes, ranks that spin on
 * a lock file would keep its owner from removing it. The first look covers all cells, since as a
 * rule there is no wish at all. */
static bool must_yield(const jn_cells *cells, const jn_needs *needs)
{
    if (cells->has_wish || !is_wished(cells, &all)) {
        return false;
    }
    for (size_t i = 0; i < needs->count; i++) {
        if (is_wished(cells, &needs->items[i])) {
            return true;
        }
    }
    return false;
}

/* F_OFD_GETLK names any one of the locks in a range, so the range is narrowed until it has no lower
 * one. */
uint32_t jn_cells_next_holder(const jn_cells *cells, uint32_t first)
{
    uint32_t lowest = JN_NO_HOLDER;

    while (first < lowest) {
        struct flock lock = {.l_type = F_WRLCK, .l_start = (off_t)HOLDERS + first, .l_len = lowest - first};

        if (fcntl(cells->fd, F_OFD_GETLK, &lock) != 0 || lock.l_type == F_UNLCK) {
            break;
        }
        if (lock.l_start - HOLDERS < first || lock.l_start - HOLDERS >= lowest) { /* not a step's */
            break;
        }
        lowest = (uint32_t)(lock.l_start - HOLDERS);
    }
    return lowest;
}

bool jn_cells_are_at(const jn_cells *cells, const char *path)
{
    struct stat opened;
    struct stat named;

    if (fstat(cells->fd, &opened) != 0) {
        return false;
    }
    return stat(path, &named) == 0 && named.st_ino == opened.st_ino;
}

/* Opens the file anew, and locks the step's byte in HOLDERS. Step 0 stands for a script, or for a
 * run without steps, and has no byte. */
static int open_cells(jn_cells *cells, const char *path)
{
    const struct flock holder = {.l_type = F_RDLCK, .l_start = (off_t)HOLDERS + cells->step, .l_len = 1};

    jn_cells_unlock(cells);
    cells->fd = cairn_fs_create(path, O_RDWR, 0600);
    if (cells->fd < 0) {
        return errno;
    }
    return cells->step != 0 ? set_lock(cells, holder) : 0;
}

static int lock_needs(jn_cells *cells, const jn_needs *needs)
{
    if (must_yield(cells, needs)) {
        return EAGAIN;
    }
    for (const jn_need *need = needs->items; need < needs->items + needs->count; need++) {
        const int failure = set_lock(cells, lock_of(TURNS, need, need->is_exclusive ? F_WRLCK : F_RDLCK));

        if (failure == EAGAIN) {
            (void)set_lock(cells, lock_of(TURNS, &all, F_UNLCK));
            cells->has_wish = set_lock(cells, lock_of(WISHES, need, F_RDLCK)) == 0;
        }
        if (failure != 0) {
            return failure;
        }
    }
    return 0;
}

int jn_cells_lock(jn_cells *cells, const char *path, const jn_needs *needs)
{
    int failure = cells->fd >= 0 && jn_cells_are_at(cells, path) ? 0 : open_cells(cells, path);

    if (failure == 0) {
        failure = lock_needs(cells, needs);
    }
    if (failure != 0 && failure != EAGAIN) {
        jn_cells_unlock(cells);
    }
    return failure == ESTALE ? EAGAIN : failure; /* another host has replaced the file */
}

static bool has_group(uint32_t groups, uint32_t group)
{
    return (groups >> group & 1U) != 0;
}

/* Closing the file would not release its locks if a child of this process has inherited the
 * descriptor. The files of the groups are closed first, since that sends their clocks to the
 * server. */
void jn_cells_unlock(jn_cells *cells)
{
    for (uint32_t group = 0; group < JN_GROUPS; group++) {
        if (has_group(cells->opened, group)) {
            (void)close(cells->groups[group]);
        }
    }
    cells->opened = 0;
    if (cells->fd >= 0) {
        (void)set_lock(cells, (struct flock){.l_type = F_UNLCK, .l_whence = SEEK_SET});
    }
    cairn_close(&cells->fd);
    cells->has_wish = false;
}

/* Returns the latest of `latest` and the clocks in the bytes that were read. */
static uint64_t latest_of(uint64_t latest, const uint64_t *clocks, ssize_t bytes)
{
    const uint64_t limit = cairn_wall_ns() + SKEW_MAX;

    for (ssize_t i = 0; i < bytes / CELL_BYTES; i++) {
        if (clocks[i] > latest && clocks[i] <= limit) {
            latest = clocks[i];
        }
    }
    return latest;
}

/* Opens the file of a group, and takes a shared lock that keeps nobody out. The lock empties the
 * cache of NFS, and keeps that from writing a whole page back, with the old cells of other
 * ranks. */
static bool open_group(jn_cells *cells, const char *path, uint32_t group)
{
    char own[CAIRN_PATH_BYTES];

    (void)cairn_path_format(own, NULL, "%s-%" PRIu32, path, group);
    cells->groups[group] = cairn_fs_create(own, O_RDWR, 0600);
    if (cells->groups[group] < 0) {
        return false;
    }
    (void)fcntl(cells->groups[group], F_OFD_SETLK, &(struct flock){.l_type = F_RDLCK, .l_whence = SEEK_SET});
    cells->opened |= UINT32_C(1) << group;
    return true;
}

/* Each file is read whole, which takes one request on NFS. Cells that the turn has not locked count
 * too, since a call also depends on those that have emptied its directory or freed its inode. */
uint64_t jn_cells_read_clock(jn_cells *cells, const char *path, const jn_needs *needs)
{
    uint64_t clocks[JN_CELLS];
    uint64_t latest = latest_of(0, clocks, cairn_pread_all(cells->fd, clocks, sizeof clocks, 0));

    for (uint32_t group = 0; group < JN_GROUPS; group++) {
        if (has_group(needs->groups, group) && open_group(cells, path, group)) {
            latest =
                latest_of(latest, clocks, cairn_pread_all(cells->groups[group], clocks, GROUP_CELLS * CELL_BYTES, 0));
        }
    }
    return latest;
}

/* Returns false if the clock must go to the common file. */
static bool write_to_group(const jn_cells *cells, const jn_need *need, const uint64_t *clocks)
{
    const uint32_t group = jn_group_of(need->first);
    const size_t bytes = need->count * sizeof *clocks;

    return has_group(cells->opened, group) && need->count <= GROUP_CELLS &&
           pwrite(cells->groups[group], clocks, bytes, need->first % GROUP_CELLS * CELL_BYTES) == (ssize_t)bytes;
}

int jn_cells_write_clock(const jn_cells *cells, const jn_needs *needs, uint64_t clock)
{
    uint64_t clocks[JN_CELLS];

    for (const jn_need *need = needs->items; need < needs->items + needs->count; need++) {
        if (!need->is_exclusive) {
            continue;
        }
        for (uint32_t i = 0; i < need->count; i++) {
            clocks[i] = clock;
        }
        if (!needs->is_far_reaching && write_to_group(cells, need, clocks)) {
            continue;
        }
        if (pwrite(cells->fd, clocks, need->count * sizeof *clocks, need->first * CELL_BYTES) < 0) {
            return errno;
        }
    }
    return 0;
}
