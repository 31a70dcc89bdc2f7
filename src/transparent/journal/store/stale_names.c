/* Waits out names that another host has removed or replaced, and that a FUSE client still shows
 * after cairn_fs_revalidate. An undo that believed them could remove the only name of a file.
 *
 * Two signs give such a name away, and the undo then sleeps until the cache has expired:
 *
 *   - An inode appears under a second name. GlusterFS answers the lookup of a name that it has once
 *     known from its cache of the inode. So after `mv a b` on another host, `a` still leads to the
 *     file whenever that has just been examined as `b`.
 *   - A directory can be opened, but statfs says that it is gone. sshfs remembers a directory for
 *     20 s, but passes statfs on to its server. */
#include "foundation/os/file.h"
#include "foundation/os/host/filesystem.h"
#include "foundation/os/time.h"
#include "transparent/journal/store/disk.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>

/* After so many waits, a file's count of links is trusted, so that a tree of hard links does not
 * take hours. */
#define WAITS_MAX     8
#define SSHFS_SECONDS 22

/* Waits for disk->cache_seconds, the age that the caches may reach, if the inode has been seen
 * before. Returns whether it has waited. */
static bool await_second_name(jn_disk *disk, const jn_state *state)
{
    const uint32_t names = jn_table_get(&disk->names, state->device, state->inode) + 1;
    const bool is_counted = jn_table_set(&disk->names, state->device, state->inode, names);
    const bool is_possible = !S_ISDIR(state->mode) && names <= state->links;
    const bool is_believed = names == 1 || (is_possible && disk->waits >= WAITS_MAX);

    if (is_counted && is_believed) {
        return false;
    }
    disk->waits++;
    cairn_sleep(disk->cache_seconds);
    return true;
}

static bool is_gone_on_server(int directory, const char *name)
{
    int fd = openat(directory, name, O_PATH | O_NOFOLLOW | O_CLOEXEC);
    const bool is_gone = fd >= 0 && cairn_fs_type(fd) == 0 && errno == ENOENT;

    cairn_close(&fd);
    return is_gone;
}

bool jn_await_stale_name(jn_disk *disk, int directory, const char *name, const jn_state *state)
{
    bool has_waited = false;

    /* This is set only while an undo distrusts the caches. */
    if (disk->cache_seconds <= 0) {
        return false;
    }
    while (!S_ISREG(state->mode) && disk->waited < SSHFS_SECONDS && is_gone_on_server(directory, name)) {
        cairn_sleep(disk->cache_seconds);
        disk->waited += disk->cache_seconds;
        has_waited = true;
    }
    return has_waited || await_second_name(disk, state);
}

void jn_trust_caches(jn_disk *disk)
{
    free(disk->names.cells);
    disk->names = (jn_table){0};
    disk->revalidates = false;
    disk->cache_seconds = disk->waited = 0;
    disk->waits = 0;
}
