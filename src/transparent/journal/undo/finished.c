/* A finished undo removes its sources. One that covers only the disks of a host cannot, since they
 * have entries about other files too. It marks its log instead, and later plans skip the entries
 * that it has undone. */
#include "foundation/rundir/disks.h"
#include "transparent/journal/undo/undo.h"

#include <errno.h>
#include <inttypes.h>
#include <unistd.h>

enum { OWN_DISKS, DISK_OF_DIR, VOLUME }; /* the second word of a key in the table of logs */

bool jn_is_disk_of_dir(const jn_entry *root)
{
    return (root->flags & (JN_PRIVATE | JN_REMOTE)) == 0;
}

cairn_status jn_finish_scope(const jn_undo *u)
{
    const jn_plan *plan = &u->plan;
    const int failure = jn_writer_mark(u->log, JN_HOST_FINISHED | (u->scope == JN_UNDO_LOCAL ? JN_DIR_FINISHED : 0));
    char path[CAIRN_PATH_BYTES];

    /* The restored files must not have more links than they had at the snapshot. */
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

/* The table has the index of a log, plus 1. The newest one has gone back furthest. */
static bool keep_newest(const jn_sources *sources, jn_table *logs, uint64_t host, uint64_t kind, uint32_t index)
{
    const uint32_t known = jn_table_get(logs, host, kind);

    if (known != 0 && sources->items[known - 1].generation > sources->items[index].generation) {
        return true;
    }
    return jn_table_set(logs, host, kind, index + 1);
}

/* The script's host has also undone what others have written to the disks that it had. */
static uint32_t log_of(const jn_undo *u, const jn_table *logs, const jn_item *root)
{
    const jn_disk *disk = &u->journal->disk;
    const jn_source *sources = u->sources.items;
    const uint32_t of_script = jn_table_get(logs, 0, DISK_OF_DIR);
    const uint32_t own = jn_table_get(logs, root->entry.digest, OWN_DISKS);

    if (jn_is_disk_of_dir(&root->entry)) {
        return of_script;
    }
    if (of_script == 0 || root->entry.digest != disk->files.host ||
        (own != 0 && sources[own - 1].generation >= sources[of_script - 1].generation)) {
        return own;
    }
    const uint64_t host = cairn_disk_host(u->sources.headers[of_script - 1].host);

    return cairn_disk_compare(disk->run_journal, host, root->text) == CAIRN_DISK_SAME ? of_script : own;
}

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

static bool is_finished(const jn_plan *plan, const jn_table *logs, const jn_item *item)
{
    const jn_entry *entry = &item->entry;
    const uint64_t volume = entry->node.volume != 0 ? entry->node.volume : entry->parent.volume;
    const uint32_t log = jn_table_get(logs, volume >> 4, VOLUME);

    if (log == 0 || entry->kind == JN_ALIAS || entry->kind == JN_AHEAD) {
        return false;
    }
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
