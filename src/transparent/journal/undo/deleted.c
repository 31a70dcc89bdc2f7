/* A file that the program has open for writing must exist, or no restore is possible. If it was
 * deleted, a forced undo makes it anew. Any undo does so for an empty lock file. */
#include "foundation/base/fail.h"
#include "foundation/os/durable.h"
#include "transparent/journal/undo/undo.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

/* A store beyond the end of a mapped file would kill the program. */
static uint64_t size_needed(const jn_plan *plan, const jn_node *node)
{
    uint64_t size = 0;

    for (uint32_t at = node->first_item; at != 0 && size == 0; at = plan->items[at].next) {
        size = (plan->items[at].entry.flags & JN_MAPPED) != 0 ? plan->items[at].entry.size : 0;
    }
    return size;
}

static cairn_status make(jn_undo *u, const char *path, uint64_t size)
{
    const jn_files *files = &u->journal->disk.files;
    char parent[CAIRN_PATH_BYTES];
    const cairn_status status = cairn_make_directories(cairn_path_parent(parent, path), u->error);

    if (status != CAIRN_OK) {
        return status;
    }
    int failure = files->make(files->context, path, S_IFREG | 0666, NULL);

    if (failure == EEXIST) {
        return CAIRN_OK;
    }
    failure = failure != 0 ? failure : files->resize(files->context, path, size);
    failure = failure != 0 ? failure : files->sync(files->context, parent);
    failure = failure != 0 ? failure : jn_note_guard(&u->journal->recorder, path, JN_STILL);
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

        if (jn_is_foreign(node) && !jn_survives(node) && node->hint != 0 && (node->is_guarded || size > 0) &&
            plan->reach(plan->context, &plan->items[node->root_item].entry) == JN_HERE) {
            char *path = jn_slot_path(plan, node->hint);

            status = path != NULL ? make(u, path, size) : jn_log_failure(u, ENOMEM);
            free(path);
        }
    }
    return status;
}

bool jn_is_renewable_lock(const jn_plan *plan, const jn_node *node)
{
    const jn_node *directory = &plan->nodes[plan->slots[node->hint].parent];

    return node->hint != 0 && node->state.mode == 0 && jn_survives(directory) && jn_is_empty_lock(plan, node);
}

/* A later cut may have been the first to find it. */
static bool is_open_at_snapshot(const jn_plan *plan, const jn_node *node)
{
    for (uint32_t at = node->first_item; at != 0; at = plan->items[at].next) {
        if (plan->items[at].entry.kind == JN_FILE && plan->sources[plan->items[at].source].attempt == plan->attempt) {
            return true;
        }
    }
    return false;
}

static cairn_status renew(const jn_undo *u, const char *path)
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
            status = renew(u, path);
        }
        free(path);
    }
    return status;
}
