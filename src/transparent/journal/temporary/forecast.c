/* Predicts what a path will hold when a checked plan of an undo has been applied. A resume must
 * refuse before it changes any file, but the copies of temporary files are restored only after the
 * undo. So restore.c checks them against this forecast instead of the disk.
 *
 * The forecast indexes the plan's slots by the paths that they had at the snapshot. The longest of
 * those that begins a given path decides about it. Suppose that the job has renamed /tmp/a to
 * /tmp/b since the snapshot, and has then created /tmp/c:
 *
 *   /tmp/a    JN_OUTLOOK_RESTORED   the plan renames it back
 *   /tmp/a/x  JN_OUTLOOK_UNTOUCHED  it will hold what /tmp/b/x holds now
 *   /tmp/c    JN_OUTLOOK_EMPTY      the plan removes it */
#include "foundation/base/invariant.h"
#include "foundation/os/path.h"
#include "transparent/journal/temporary/restore.h"

/* The node that a slot has after the undo, or 0. `target` is the one that it had at the snapshot,
 * and `occupant` the one that it has now. */
static uint32_t final_node(const jn_slot *slot)
{
    return slot->is_changed ? slot->target : slot->occupant;
}

/* Indexes a slot if the plan changes its node or that node's contents (has_size). `paths` has, for
 * each directory that has been reached so far, its path at the snapshot. Returns false without
 * memory. */
static bool add_slot(jn_forecast *forecast, char **paths, const char *directory, uint32_t at)
{
    const jn_plan *plan = forecast->plan;
    const jn_slot *slot = &plan->slots[at];
    const uint32_t index = final_node(slot);
    char *path = jn_join(directory, slot->name);
    bool ok = path != NULL;

    if (ok && (slot->is_changed || (index != 0 && plan->nodes[index].has_size))) {
        ok = jn_table_set(&forecast->slots, plan->files->digest(path, strlen(path)), 0, at);
    }
    if (paths[index] == NULL && jn_type(plan->nodes[index].id) == S_IFDIR) {
        paths[index] = path;
    } else {
        free(path);
    }
    return ok;
}

bool jn_forecast_begin(jn_forecast *forecast, const jn_plan *plan)
{
    *forecast = (jn_forecast){.plan = plan};
    if (plan == NULL || plan->order_count == 0) {
        return true;
    }
    CAIRN_ASSERT(plan->log == NULL); /* it has not been applied */
    char **paths = (char **)calloc((size_t)plan->node_count + 1, sizeof *paths);
    bool ok = paths != NULL;

    /* `order` has the nodes that survive the undo, each directory before what it holds. Only a
     * mount point or a moved working directory has its own `path` among the directories. */
    for (uint32_t i = 0; ok && i < plan->order_count; i++) {
        const jn_node *node = &plan->nodes[plan->order[i]];
        const char *directory = node->path != NULL ? node->path : paths[plan->order[i]];

        if (node->has_size && node->state.mode != 0) {
            ok = jn_table_set(&forecast->files, node->state.device, node->state.inode, 1);
        }
        for (uint32_t at = node->first_slot; ok && directory != NULL && at != 0; at = plan->slots[at].next) {
            ok = add_slot(forecast, paths, directory, at);
        }
    }
    for (uint32_t i = 0; paths != NULL && i <= plan->node_count; i++) {
        free(paths[i]);
    }
    free((void *)paths);
    return ok;
}

void jn_forecast_free(jn_forecast *forecast)
{
    free(forecast->slots.cells);
    free(forecast->files.cells);
}

/* The outlook of a path that leads through this slot. `rest` is what follows the slot's name. */
static jn_outlook look_below(const jn_plan *plan, const jn_slot *slot, const char *rest,
                             char present[static CAIRN_PATH_BYTES])
{
    const uint32_t index = final_node(slot);

    if (index == 0 || !jn_survives(&plan->nodes[index])) {
        return JN_OUTLOOK_EMPTY;
    }
    if (rest[0] == '\0') {
        return JN_OUTLOOK_RESTORED;
    }
    char *directory = plan->nodes[index].state.mode != 0 ? jn_node_path(plan, index) : NULL;
    const bool is_there = directory != NULL && cairn_path_format(present, NULL, "%s%s", directory, rest) == CAIRN_OK;

    free(directory);
    return is_there ? JN_OUTLOOK_UNTOUCHED : JN_OUTLOOK_EMPTY;
}

/* Tries the path itself, and then each directory above it. */
static jn_outlook follow_names(const jn_forecast *forecast, const char *path, char present[static CAIRN_PATH_BYTES])
{
    const jn_plan *plan = forecast->plan;

    for (size_t length = strlen(path); forecast->slots.count > 0 && length > 0; length--) {
        const bool is_end = path[length] == '\0' || path[length] == '/';
        const uint32_t at = is_end ? jn_table_get(&forecast->slots, plan->files->digest(path, length), 0) : 0;

        if (at != 0) {
            return look_below(plan, &plan->slots[at], path + length, present);
        }
    }
    (void)cairn_path_format(present, NULL, "%s", path);
    return JN_OUTLOOK_UNTOUCHED;
}

/* The plan may also restore a file's contents through another of its names. */
static jn_outlook follow_plan(const jn_forecast *forecast, const char *path, char present[static CAIRN_PATH_BYTES])
{
    const jn_outlook outlook = follow_names(forecast, path, present);
    struct stat about;

    if (outlook != JN_OUTLOOK_UNTOUCHED || forecast->files.count == 0 || lstat(present, &about) != 0) {
        return outlook;
    }
    return jn_table_get(&forecast->files, about.st_dev, about.st_ino) != 0 ? JN_OUTLOOK_RESTORED : outlook;
}

/* The first plan that concerns the path decides. No other can, since the claims let only one part
 * of a job script have changes of a path that are yet to roll back. */
jn_outlook jn_forecast_path(const jn_forecast *forecast, const char *path, char present[static CAIRN_PATH_BYTES])
{
    jn_outlook outlook = follow_plan(forecast, path, present);

    while (forecast->next != NULL && outlook == JN_OUTLOOK_UNTOUCHED && strcmp(present, path) == 0) {
        forecast = forecast->next;
        outlook = follow_plan(forecast, path, present);
    }
    return outlook;
}
