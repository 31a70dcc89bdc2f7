/* Gives the entries of an absent host the ids of this one, if this one has its disk (volumes.h).
 *
 * A *volume* is a mounted file system. On a host's own disk its id is the digest of the mount
 * point's path, XOR that of the host's name, with a node's type in the low four bits. An entry that
 * has the path therefore reveals the host. If that host's disk is here, a single XOR with the
 * difference between the two hosts translates every id on the volume. */
#include "transparent/journal/store/volumes.h"

#include "foundation/base/array.h"
#include "foundation/rundir/disks.h"

#include <stdio.h>

#define TYPE_BITS UINT64_C(15) /* of a volume's id */

/* Whether `host` is absent, and the disk that it had at `root` is the one that is there now. The
 * host of a shared volume is 0. */
static bool is_inherited(const jn_volumes *volumes, uint64_t host, const char *root)
{
    for (size_t i = 0; i < volumes->present_count; i++) {
        if (volumes->present[i] >> 4 == host >> 4) {
            return false;
        }
    }
    return host >> 4 != 0 && cairn_disk_compare(volumes->disk->run_journal, host, root) == CAIRN_DISK_SAME;
}

bool jn_volumes_learn(jn_volumes *volumes, const jn_entry *entry, const char *payload)
{
    const jn_files *files = &volumes->disk->files;
    const bool names_root = (entry->kind == JN_ROOT || entry->kind == JN_ALIAS) && entry->payload_bytes > 0;
    char root[CAIRN_PATH_BYTES];

    if (!names_root || jn_table_get(&volumes->known, entry->node.volume >> 4, 0) != 0) {
        return true;
    }
    const uint64_t host = entry->node.volume ^ files->digest(payload, entry->payload_bytes);
    uint64_t *difference = CAIRN_APPEND(volumes->differences, volumes->count, volumes->capacity);

    if (difference == NULL) {
        return false;
    }
    (void)snprintf(root, sizeof root, "%.*s", (int)entry->payload_bytes, payload);
    *difference = is_inherited(volumes, host, root) ? (host ^ files->host) & ~TYPE_BITS : 0;
    return jn_table_set(&volumes->known, entry->node.volume >> 4, 0, (uint32_t)volumes->count);
}

static bool translate_id(const jn_volumes *volumes, jn_id *id)
{
    const uint32_t known = jn_table_get(&volumes->known, id->volume >> 4, 0);
    const uint64_t difference = known != 0 ? volumes->differences[known - 1] : 0;

    id->volume ^= difference;
    return difference != 0;
}

bool jn_volumes_translate(const jn_volumes *volumes, jn_entry *entry)
{
    const bool has_node = translate_id(volumes, &entry->node);
    /* A JN_CHANGE uses the bytes of `parent` for something else. */
    const bool has_parent = entry->kind != JN_CHANGE && translate_id(volumes, &entry->parent);

    if (has_node && entry->kind == JN_ROOT) {
        entry->digest = volumes->disk->files.host;
    }
    return has_node || has_parent;
}

void jn_volumes_free(jn_volumes *volumes)
{
    free(volumes->known.cells);
    free(volumes->differences);
}
