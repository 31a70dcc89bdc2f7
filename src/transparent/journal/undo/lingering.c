/* Deals with the files that earlier undos have let linger.
 *
 * Suppose that the job writes `table.dat` after its snapshot, that somebody reads it, and that a
 * rank is then killed. The undo should remove the file, but the reader may still need it. So the
 * file *lingers*: it stays on the disk, hidden from the job, until the job writes it again or the
 * run ends (core/common.c). A JN_AHEAD entry records its path, size and modification time.
 *
 * If another undo follows, the file is still there, although no snapshot has it and the journal
 * counts it as gone. That undo takes two steps, both on rank 0:
 *
 *   1. Before the check, jn_find_lingering lists such files, and the check does not see them.
 *   2. Before the plan is applied, jn_settle_lingering lets each of them linger on, or removes it.
 *
 * A file that no longer has the recorded size and time is somebody else's, and is not touched
 * here. */
#include "foundation/base/fail.h"
#include "foundation/os/host/space.h"
#include "foundation/os/path.h"
#include "transparent/journal/hidden.h"
#include "transparent/journal/undo/undo.h"

#include <errno.h>

#define NS          INT64_C(1000000000)
#define FREE_SHARE  100                 /* lingering files together get 1/100 of the free space */
#define BLIND_BYTES ((uint64_t)1 << 30) /* their limit if a quota may exist that cannot be read */

/* Whether this is the entry of a lingering file, and still holds. What an unfinished undo has
 * decided does not hold, since this undo decides it again. */
static bool names_lingering_file(const jn_plan *plan, const jn_item *item)
{
    const jn_source *source = &plan->sources[item->source];
    const bool is_unfinished_undo = source->is_undo && !source->is_done;

    return jn_ahead_entry_lingers(&item->entry) && !is_unfinished_undo && jn_has_current_ahead(plan, source);
}

/* Adds the file of an entry to u->lingering. It gets an inode number there only if it is still on
 * the disk as the entry describes it. Several entries may have one path, and at most one of them
 * fits the file. Returns false if there is no memory. */
static bool add_lingering_file(jn_undo *u, const jn_item *item)
{
    jn_disk *disk = &u->journal->disk;
    char path[CAIRN_PATH_BYTES];
    jn_state state = {0};

    (void)cairn_path_format(path, NULL, "%s", item->text);
    jn_use_present_path(u->journal, path);
    jn_ahead_node *node = jn_ahead_find_hidden(&u->lingering, path);

    if (node != NULL && node->inode != 0) { /* an earlier entry has fitted */
        return true;
    }
    const uint32_t rank = item->entry.mode; /* as in every JN_AHEAD entry */

    if (!jn_ahead_load(&u->lingering, path, rank, &item->entry)) {
        return false;
    }
    node = jn_ahead_find_hidden(&u->lingering, path);
    (void)disk->files.look(disk, path, true, &state);
    /* In a copy of the run, the time may have lost its fraction of a second. */
    if (u->is_copy && state.mtime / NS == node->mtime / NS) {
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
    if (u->rank != 0) {
        return CAIRN_OK;
    }
    for (uint32_t at = 1; at <= u->plan.item_count; at++) {
        const jn_item *item = &u->plan.items[at];

        if (names_lingering_file(&u->plan, item) && !add_lingering_file(u, item)) {
            return cairn_fail_errno(u->error, ENOMEM, u->sources.directory, "read");
        }
    }
    return CAIRN_OK;
}

/* The limits are low, because the job needs the space a second time if it writes the file again
 * under another name. */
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

cairn_status jn_settle_lingering(jn_undo *u)
{
    /* An older snapshot may need a file's name, or may lack its directory. */
    const bool may_stay = u->plan.can_linger && !u->goes_further_back && !u->force;
    jn_fault *removed = &u->plan.taken_back; /* a note names the first of these */

    for (size_t i = 0; i < u->lingering.count; i++) {
        jn_ahead_node *node = &u->lingering.items[i];
        const jn_state state = {.size = node->size, .mtime = node->mtime};

        if (node->inode == 0) { /* the file is gone, or somebody has changed it */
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
