/* Deals with local disks that this host has taken over from a host with another name.
 *
 * Entries about a host's own disk carry the name of that host, and only that host undoes them. But
 * a new container has the volumes of the old one under a new name. cairn_disk_compare says whether
 * a disk is the one that an absent host had (docs/internals/disks.md):
 *
 *   - If it is, jn_inherit_disks gives its entries the ids of this host, which then undoes them.
 *   - If it may also be a clone, the disk is *doubtful*, and is left alone. jn_check_doubtful_disks
 *     refuses the undo if a file there looks like one that the job has changed. */
#include "foundation/rundir/disks.h"
#include "transparent/journal/store/volumes.h"
#include "transparent/journal/undo/undo.h"

#include <errno.h>
#include <stdio.h>

/* A JN_ROOT entry stands for a file system, and its text is the mount point. The first loop finds
 * the inherited ones among them, and the second translates the ids in all entries. */
cairn_status jn_inherit_disks(jn_undo *u)
{
    const jn_disk *disk = &u->journal->disk;
    jn_volumes volumes = {.disk = disk, .present = u->hosts, .present_count = u->ranks};
    jn_item *items = u->plan.items;
    uint64_t noted = 0; /* the volume that was last recorded as this host's */
    int failure = 0;

    for (uint32_t at = 1; failure == 0 && at <= u->plan.item_count; at++) {
        failure = jn_volumes_learn(&volumes, &items[at].entry, items[at].text) ? 0 : ENOMEM;
    }
    for (uint32_t at = 1; failure == 0 && at <= u->plan.item_count; at++) {
        jn_entry *entry = &items[at].entry;
        const bool is_inherited = jn_volumes_translate(&volumes, entry);
        const bool is_new_root = entry->kind == JN_ROOT && entry->node.volume != noted;

        /* The undo's log will have this host's ids, which the next host must recognise in turn. */
        if (is_inherited && is_new_root && !u->is_dry) {
            noted = entry->node.volume;
            failure = cairn_disk_note(disk->run_journal, items[at].text);
        }
    }
    jn_volumes_free(&volumes);
    return jn_log_failure(u, failure);
}

/* Whether the file has the node's inode, and was last written while the job may have been changing
 * that node: from JN_LEASE before one of its entries until that entry's writer must have
 * stopped. */
static bool resembles(const jn_plan *plan, const jn_node *node, const char *path)
{
    jn_state state = {0};

    if (plan->files->look(plan->files->context, path, true, &state) != 0 || !S_ISREG(state.mode) ||
        state.inode != node->id.inode) {
        return false;
    }
    for (uint32_t at = node->first_item; at != 0; at = plan->items[at].next) {
        const jn_item *item = &plan->items[at];

        if (item->entry.kind == JN_CHANGE && state.mtime >= (int64_t)jn_min(item->entry.stamp, JN_END) - JN_LEASE &&
            state.mtime <= jn_deadline(&plan->sources[item->source])) {
            return true;
        }
    }
    return false;
}

static bool is_doubtful(const jn_undo *u, const jn_node *node, const char *path)
{
    const jn_item *root = &u->plan.items[node->root_item];

    return resembles(&u->plan, node, path) &&
           cairn_disk_compare(u->journal->disk.run_journal, root->entry.digest, root->text) == CAIRN_DISK_DOUBTFUL;
}

/* JN_NOWHERE means that a node is on the own disk of a host that has no rank now. */
cairn_status jn_check_doubtful_disks(const jn_undo *u)
{
    const jn_plan *plan = &u->plan;
    char text[sizeof u->error->text] = "";

    for (uint32_t i = 1; text[0] == '\0' && i <= plan->node_count; i++) {
        const jn_node *node = &plan->nodes[i];
        char *path = jn_reach_of(plan, node) == JN_NOWHERE ? jn_node_path(plan, i) : NULL;

        if (path != NULL && is_doubtful(u, node, path)) {
            (void)snprintf(text, sizeof text,
                           "the job has changed %.200s on host %.64s after the snapshot, and Cairn cannot tell "
                           "whether this host has that disk or a clone of it",
                           path, u->sources.headers[plan->items[node->root_item].source].host);
        }
        free(path);
    }
    if (text[0] == '\0') {
        return CAIRN_OK;
    }
    return jn_object(u, text, "Resume under that host name", "such files are not rolled back");
}
