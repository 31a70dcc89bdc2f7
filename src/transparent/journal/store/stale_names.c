/* A client of GlusterFS answers the lookup of a name that it has once known from its cache of that
 * name's inode. So a name that another host has removed or replaced still leads to the old file
 * whenever the file has just been examined under its new name. An undo that believed this would
 * remove the only name of the file. */
#include "foundation/os/time.h"
#include "transparent/journal/store/disk.h"

#include <stdlib.h>

/* After so many waits, a file's count of links is trusted, so that a tree of hard links does not
 * take hours. */
#define WAITS_MAX 8

bool jn_await_second_name(jn_disk *disk, const jn_state *state)
{
    if (disk->cache_seconds <= 0 || state->mode == 0) {
        return false;
    }
    const uint32_t names = jn_table_get(&disk->names, state->device, state->inode) + 1;
    const bool is_counted = jn_table_set(&disk->names, state->device, state->inode, names);
    const bool is_possible = !S_ISDIR(state->mode) && names <= state->links;

    if (is_counted && (names == 1 || (is_possible && disk->waits >= WAITS_MAX))) {
        return false;
    }
    disk->waits++;
    cairn_sleep(disk->cache_seconds);
    return true;
}

void jn_trust_caches(jn_disk *disk)
{
    free(disk->names.cells);
    disk->names = (jn_table){0};
    disk->revalidates = false;
    disk->cache_seconds = 0;
    disk->waits = 0;
}
