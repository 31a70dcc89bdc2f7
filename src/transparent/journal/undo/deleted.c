/* Creates anew the files that the program has open at the snapshot, and that somebody else has
 * deleted since. A program cannot be restored unless the files exist that it has open for writing.
 *
 * The journal has no contents of such a file, so there are only two cases:
 *
 *   - An empty lock file loses nothing. Another job's rollback may have removed it, and any undo
 *     creates it again (jn_renew_locks).
 *   - Any other file stops the undo. With `force` it comes back without its contents, and with a
 *     warning (jn_make_deleted).
 *
 * The new file gets a guard: an entry with its state, by which the next undo notices foreign
 * changes.
 *
 * A node that is gone has the mode 0 in its `state`, and its `hint` is a slot that has held it.
 * JN_STILL marks a guard that was taken while no program ran. */
#include "foundation/base/fail.h"
#include "foundation/os/durable.h"
#include "transparent/journal/undo/undo.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

/* Returns the size that the file had when it was mapped, or 0 if it was not. A store beyond the end
 * of a mapped file would kill the program. */
static uint64_t size_needed(const jn_plan *plan, const jn_node *node)
{
    uint64_t size = 0;

    for (uint32_t at = node->first_item; at != 0 && size == 0; at = plan->items[at].next) {
        size = (plan->items[at].entry.flags & JN_MAPPED) != 0 ? plan->items[at].entry.size : 0;
    }
    return size;
}

static cairn_status make_anew(jn_undo *u, const char *path, uint64_t size)
{
    const jn_files *files = &u->journal->disk.files;
    char parent[CAIRN_PATH_BYTES];
    const cairn_status status = cairn_make_user_directories(cairn_path_parent(parent, path), u->error);

    if (status != CAIRN_OK) {
        return status;
    }
    int failure = files->make(files->context, path, S_IFREG | 0666, NULL);

    if (failure == EEXIST) {
        return CAIRN_OK;
    }
    if (failure == 0) {
        failure = files->resize(files->context, path, size);
    }
    if (failure == 0) {
        failure = files->sync(files->context, parent);
    }
    if (failure == 0) {
        failure = jn_note_guard(&u->journal->recorder, path, JN_STILL);
    }
    if (failure != 0) {
        return cairn_fail_errno(u->error, failure, path, "create");
    }
    char text[CAIRN_PATH_BYTES + 20];

    (void)snprintf(text, sizeof text, "%s is gone", path);
    jn_warn(u, text, "the program has it open, so it is made anew, without its earlier contents");
    return CAIRN_OK;
}

cairn_status jn_make_deleted(jn_undo *u)
{
    const jn_plan *plan = &u->plan;
    cairn_status status = CAIRN_OK;

    for (uint32_t i = 1; status == CAIRN_OK && i <= plan->node_count; i++) {
        const jn_node *node = &plan->nodes[i];
        const uint64_t size = size_needed(plan, node);
        const bool is_gone = jn_is_foreign(node) && !jn_survives(node) && node->hint != 0;
        const bool is_in_use = node->is_guarded || size > 0; /* open or mapped */

        if (is_gone && is_in_use && plan->reach(plan->context, &plan->items[node->root_item].entry) == JN_HERE) {
            char *path = jn_slot_path(plan, node->hint);

            status = path != NULL ? make_anew(u, path, size) : jn_log_failure(u, ENOMEM);
            free(path);
        }
    }
    return status;
}

bool jn_is_renewable_lock(const jn_plan *plan, const jn_node *node)
{
    const jn_node *directory = &plan->nodes[plan->slots[node->hint].parent];
    const bool is_gone = node->hint != 0 && node->state.mode == 0;

    return is_gone && jn_survives(directory) && jn_is_empty_lock(plan, node);
}

/* Whether a segment that begins at the snapshot describes the file. If none does, the program has
 * opened it only later, and will create it again by itself. */
static bool is_open_at_snapshot(const jn_plan *plan, const jn_node *node)
{
    for (uint32_t at = node->first_item; at != 0; at = plan->items[at].next) {
        if (plan->items[at].entry.kind == JN_FILE && plan->sources[plan->items[at].source].attempt == plan->attempt) {
            return true;
        }
    }
    return false;
}

/* JN_APPEND says that the file is open for appending, by which the next undo knows a lock file. */
static cairn_status renew_lock(const jn_undo *u, const char *path)
{
    const jn_files *files = &u->journal->disk.files;
    int failure = files->make(files->context, path, S_IFREG | 0666, NULL);

    if (failure == 0 || failure == EEXIST) {
        failure = jn_note_guard(&u->journal->recorder, path, JN_STILL | JN_APPEND);
    }
    return failure == 0 ? CAIRN_OK : cairn_fail_errno(u->error, failure, path, "create");
}

cairn_status jn_renew_locks(jn_undo *u)
{
    const jn_plan *plan = &u->plan;
    cairn_status status = CAIRN_OK;

    for (uint32_t i = 1; status == CAIRN_OK && i <= plan->node_count; i++) {
        const jn_node *node = &plan->nodes[i];
        const bool is_due = jn_is_renewable_lock(plan, node) && is_open_at_snapshot(plan, node);
        char *path = is_due ? jn_slot_path(plan, node->hint) : NULL;

        if (path != NULL && !jn_is_temporary(u->journal, path)) {
            status = renew_lock(u, path);
        }
        free(path);
    }
    return status;
}
