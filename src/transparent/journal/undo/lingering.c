/* The files that earlier undos have let linger (core/common.c). No snapshot has them, and for the
 * journal they are gone already. So a plan does not see them, and they either linger on or go. */
#include "foundation/base/fail.h"
#include "foundation/os/host/space.h"
#include "foundation/os/path.h"
#include "transparent/journal/hidden.h"
#include "transparent/journal/undo/undo.h"

#include <errno.h>

#define NS          INT64_C(1000000000)
#define FREE_SHARE  100                 /* all lingering files get one part in so many of the free space */
#define BLIND_BYTES ((uint64_t)1 << 30) /* and at most this under a quota that cannot be read */

static bool counts(const jn_plan *plan, const jn_item *item)
{
    const jn_source *source = &plan->sources[item->source];

    /* What an unfinished undo has decided is decided again. */
    return jn_ahead_entry_lingers(&item->entry) && (!source->is_undo || source->is_done) &&
           jn_has_current_ahead(plan, source);
}

/* The node has an inode if the file is still there. Of several entries, at most one fits it. */
static bool add_file(jn_undo *u, const jn_item *item)
{
    jn_disk *disk = &u->journal->disk;
    char path[CAIRN_PATH_BYTES];
    jn_state state = {0};

    (void)cairn_path_format(path, NULL, "%s", item->text);
    jn_use_present_path(u->journal, path);
    jn_ahead_node *node = jn_ahead_find_hidden(&u->lingering, path);

    if (node != NULL && node->inode != 0) {
        return true;
    }
    if (!jn_ahead_load(&u->lingering, path, item->entry.mode, &item->entry)) {
        return false;
    }
    node = jn_ahead_find_hidden(&u->lingering, path);
    (void)disk->files.look(disk, path, true, &state);
    if (u->is_copy && state.mtime / NS == node->mtime / NS) { /* a copy may lack the fraction */
        node->mtime = state.mtime;
    }
    node->inode = jn_ahead_describes(node, &state) ? state.inode : 0;
    u->goes_further_back |= u->plan.sources[item->source].attempt != u->plan.attempt;
    return true;
}

cairn_status jn_find_lingering(jn_undo *u)
{
    jn_ahead_free(&u->lingering);
    u->lingering_bytes = u->lingering_files = 0;
    for (uint32_t at = 1; u->rank == 0 && at <= u->plan.item_count; at++) {
        if (counts(&u->plan, &u->plan.items[at]) && !add_file(u, &u->plan.items[at])) {
            return cairn_fail_errno(u->error, ENOMEM, u->sources.directory, "read");
        }
    }
    return CAIRN_OK;
}

/* The job needs the space a second time if it writes the file under another name. */
bool jn_admit_lingering(void *context, const char *path, uint64_t bytes)
{
    jn_undo *u = context;
    const uint64_t total = u->lingering_bytes + bytes;
    char directory[CAIRN_PATH_BYTES];
    cairn_disk_space space;

    if (!cairn_space_read(cairn_path_parent(directory, path), &space)) {
        return false;
    }
    if (total > space.bytes.free / FREE_SHARE || u->lingering_files >= space.files.free / FREE_SHARE) {
        return false;
    }
    if (space.may_hide_quotas && total > BLIND_BYTES) {
        return false;
    }
    u->lingering_bytes = total;
    u->lingering_files++;
    return true;
}

/* An older snapshot may need the name, or may lack the directory. */
cairn_status jn_settle_lingering(jn_undo *u)
{
    const bool may_stay = u->plan.can_linger && !u->goes_further_back && !u->force;
    jn_fault *removed = &u->plan.taken_back;

    for (size_t i = 0; i < u->lingering.count; i++) {
        jn_ahead_node *node = &u->lingering.items[i];
        const jn_state state = {.size = node->size, .mtime = node->mtime};

        if (node->inode == 0) {
            continue;
        }
        if (may_stay && jn_admit_lingering(u, node->path, node->size)) {
            if (!jn_ahead_linger(&u->plan.ahead, node->path, node->rank, &state)) {
                return jn_log_failure(u, ENOMEM);
            }
            continue;
        }
        const int failure = jn_remove_lingering(u->journal, node);

        if (failure != 0) {
            return cairn_fail_errno(u->error, failure, node->path, "remove");
        }
        if (removed->count++ == 0) {
            removed->path = jn_copy(node->path);
        }
    }
    return CAIRN_OK;
}
