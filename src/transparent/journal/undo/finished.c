/* Keeps the entries that one host has undone from being undone a second time.
 *
 * An undo of all files removes its sources when it has finished. One that covers only a host's
 * disks (steps.c) cannot, since the same sources have entries about other files too. It marks its
 * log as finished for that host instead.
 *
 * Suppose that a step has written /tmp/a on host A and /home/b on NFS. At the resume, A first rolls
 * /tmp/a back and marks its log. When the step's ranks later load the journal, jn_drop_finished
 * takes the entries about A's disk out of their plan, and only /home/b is left to undo. */
#include "foundation/rundir/disks.h"
#include "transparent/journal/undo/undo.h"

#include <errno.h>
#include <inttypes.h>
#include <unistd.h>

/* The table `logs` says which finished undo covers what. A value is the index of that undo's log
 * among the sources, plus 1. There are three kinds of key:
 *
 *   (host, OWN_DISKS)      the own disks of that host
 *   (0, DISK_OF_DIR)       the local disk of DIR, which the script's host undoes
 *   (volume >> 4, VOLUME)  one file system; the four bits that are dropped are a node's type */
enum { OWN_DISKS, DISK_OF_DIR, VOLUME };

/* A JN_ROOT entry stands for a file system. That is a host's own disk (JN_PRIVATE), is on the
 * network (JN_REMOTE), or else is the local disk of DIR. */
bool jn_is_disk_of_dir(const jn_entry *root)
{
    return (root->flags & (JN_PRIVATE | JN_REMOTE)) == 0;
}

/* JN_UNDO_LOCAL covers the local disk of DIR besides the host's own disks. */
cairn_status jn_finish_scope(const jn_undo *u)
{
    const jn_plan *plan = &u->plan;
    const int failure = jn_writer_mark(u->log, JN_HOST_FINISHED | (u->scope == JN_UNDO_LOCAL ? JN_DIR_FINISHED : 0));
    char path[CAIRN_PATH_BYTES];

    /* The hard links by which the journal has kept removed files (JN_KEPT) go, since the restored
     * files must not have more links than they had at the snapshot. */
    for (uint32_t at = 1; failure == 0 && at <= plan->item_count; at++) {
        const jn_item *item = &plan->items[at];

        if (item->entry.kind == JN_KEPT && jn_reach_of(plan, &plan->nodes[item->node]) == JN_HERE) {
            (void)cairn_path_format(path, NULL, "%s/%016" PRIx64, plan->sources[item->source].kept,
                                    item->entry.node.inode);
            (void)unlink(path);
        }
    }
    return jn_log_failure(u, failure);
}

/* Enters a log, unless the key has a newer one. The newest undo has gone back furthest. */
static bool keep_newest(const jn_sources *sources, jn_table *logs, uint64_t host, uint64_t kind, uint32_t index)
{
    const uint32_t known = jn_table_get(logs, host, kind);

    if (known != 0 && sources->items[known - 1].generation > sources->items[index].generation) {
        return true;
    }
    return jn_table_set(logs, host, kind, index + 1);
}

/* Returns the value in `logs` for the file system of a JN_ROOT item, or 0 if no undo has finished
 * it. */
static uint32_t log_of(const jn_undo *u, const jn_table *logs, const jn_item *root)
{
    const jn_disk *disk = &u->journal->disk;
    const jn_source *sources = u->sources.items;
    const uint32_t of_script = jn_table_get(logs, 0, DISK_OF_DIR);
    const uint32_t own = jn_table_get(logs, root->entry.digest, OWN_DISKS);

    if (jn_is_disk_of_dir(&root->entry)) {
        return of_script;
    }
    if (of_script == 0 || root->entry.digest != disk->files.host) {
        return own;
    }
    if (own != 0 && sources[own - 1].generation >= sources[of_script - 1].generation) {
        return own;
    }
    /* The script's host may have had this very disk, and has then undone it under its own name. */
    const uint64_t host = cairn_disk_host(u->sources.headers[of_script - 1].host);

    return cairn_disk_compare(disk->run_journal, host, root->text) == CAIRN_DISK_SAME ? of_script : own;
}

/* Fills the table. Returns false if there is no memory. */
static bool find_logs(const jn_undo *u, jn_table *logs)
{
    bool ok = true;

    for (uint32_t i = 0; i < u->sources.count; i++) {
        const jn_header *header = &u->sources.headers[i];

        if ((header->flags & JN_HOST_FINISHED) != 0) {
            ok &= keep_newest(&u->sources, logs, cairn_disk_host(header->host), OWN_DISKS, i);
        }
        if ((header->flags & JN_DIR_FINISHED) != 0) {
            ok &= keep_newest(&u->sources, logs, 0, DISK_OF_DIR, i);
        }
    }
    for (uint32_t at = 1; logs->count > 0 && at <= u->plan.item_count; at++) {
        const jn_entry *root = &u->plan.items[at].entry;

        if (root->kind != JN_ROOT || (root->flags & JN_REMOTE) != 0) {
            continue;
        }
        const uint32_t log = log_of(u, logs, &u->plan.items[at]);

        ok &= log == 0 || jn_table_set(logs, root->node.volume >> 4, VOLUME, log);
    }
    return ok;
}

/* Whether a finished undo has already taken this item back. Entries about new inodes (JN_ALIAS) and
 * about what was left for other jobs (JN_AHEAD) are still needed after that. */
static bool is_finished(const jn_plan *plan, const jn_table *logs, const jn_item *item)
{
    const jn_entry *entry = &item->entry;
    const uint64_t volume = entry->node.volume != 0 ? entry->node.volume : entry->parent.volume;
    const uint32_t log = jn_table_get(logs, volume >> 4, VOLUME);

    if (log == 0 || entry->kind == JN_ALIAS || entry->kind == JN_AHEAD) {
        return false;
    }
    /* For this file system that undo is complete, so the core's rule for a complete one applies. */
    jn_source undo = plan->sources[log - 1];

    undo.is_done = true;
    return jn_use_of(&plan->sources[item->source], plan->attempt, &undo, 1) != JN_USE_ALL;
}

cairn_status jn_drop_finished(jn_undo *u)
{
    jn_plan *plan = &u->plan;
    jn_table logs = {0};
    const bool ok = find_logs(u, &logs);
    uint32_t left = 0;

    for (uint32_t at = 1; at <= plan->item_count; at++) {
        if (is_finished(plan, &logs, &plan->items[at])) {
            free(plan->items[at].text);
        } else {
            plan->items[++left] = plan->items[at];
        }
    }
    plan->item_count = left;
    free(logs.cells);
    return jn_log_failure(u, ok ? 0 : ENOMEM);
}
