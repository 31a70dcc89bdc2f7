/* Translates the entries of an absent host whose disk is here now, as after a container has got a
 * new name (docs/internals/disks.md).
 *
 * The id of a node on a host's own disk depends on the host's name. After the translation, the
 * entries read as if this host had written them. */
#ifndef CAIRN_JOURNAL_STORE_VOLUMES_H
#define CAIRN_JOURNAL_STORE_VOLUMES_H

#include "transparent/journal/store/disk.h"

/* Set the first three fields, and leave the others zero. End with jn_volumes_free. */
typedef struct jn_volumes {
    const jn_disk *disk;
    const uint64_t *present; /* these hosts take part, and undo their own entries */
    size_t present_count;

    jn_table known;        /* by volume: its index in `differences`, plus 1 */
    uint64_t *differences; /* between a volume's id and that on this host; 0: it stays as it is */
    size_t count, capacity;
} jn_volumes;

/* Examines the disk of an entry that names a mount point. Returns false without memory. */
bool jn_volumes_learn(jn_volumes *volumes, const jn_entry *entry, const char *payload);
/* Gives an entry the ids of this host, if its disk was found here. Returns whether it has. */
bool jn_volumes_translate(const jn_volumes *volumes, jn_entry *entry);
void jn_volumes_free(jn_volumes *volumes);

#endif
