/* Changes the files as a checked plan says.
 *
 * The changes themselves are made by the core, in jn_plan_apply. This file does what must come
 * before and after them, in an order that lets an undo be killed at any moment:
 *
 *   1. It saves what may not be the job's (unclaimed.c), and lists what it cannot reach (absent.c).
 *   2. It marks the undo's log as started. From then on, a later undo reads that log, and so knows
 *      which changes were made by this one.
 *   3. It applies the plan.
 *   4. It *guards* the files that are open in the snapshot: it records their state, so that the
 *      next undo notices if somebody else changes them.
 *
 * The caller marks the log as finished once all hosts are done (run.c). */
#include "foundation/base/parse.h"
#include "foundation/os/path.h"
#include "foundation/rundir/steps/shortened.h"
#include "transparent/journal/undo/undo.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

/* Notes the size of each file that a step's undo is about to shorten, so that the script's `tail
 * -f` does not print it again (foundation/rundir/steps/shortened.h). A note that fails only makes
 * tail repeat lines. */
static void note_shortened(const jn_undo *u)
{
    const jn_sharing *sharing = u->journal->sharing;
    char path[CAIRN_PATH_BYTES];

    if (sharing == NULL || sharing->claimer.part == JN_SCRIPT) {
        return;
    }
    for (uint32_t i = 1; i <= u->plan.node_count; i++) {
        const jn_node *node = &u->plan.nodes[i];
        char size[24] = "";

        if (!jn_survives(node) || !node->has_size || node->state.size <= node->size) {
            continue;
        }
        (void)cairn_path_format(path, NULL, CAIRN_SHORTENED_FORMAT, sharing->dir, sharing->claimer.part,
                                (unsigned long long)node->state.inode);
        (void)!readlink(path, size, sizeof size - 1); /* an earlier undo may have noted more */
        (void)snprintf(size, sizeof size, "%" PRIu64, jn_max(node->state.size, cairn_leading_u64(size, 0)));
        (void)unlink(path);
        (void)!symlink(size, path);
    }
}

/* Before it creates a temporary file, a job script records that whatever appears under that name is
 * the run's (temporary/proof.h). If the journal lacks the call's result (slot->creating), that
 * record must end now, since the undo may give the name back to a file of the user's. */
static void end_creations(const jn_undo *u)
{
    for (uint32_t at = 1; at <= u->plan.slot_count; at++) {
        const jn_slot *slot = &u->plan.slots[at];
        const bool is_here = u->plan.nodes[slot->parent].state.mode != 0;
        char *path = slot->creating > 0 && is_here ? jn_slot_path(&u->plan, at) : NULL;

        if (path != NULL && jn_is_temporary(u->journal, path)) {
            jn_end_creation(u->journal, path);
        }
        free(path);
    }
}

/* Does all that must be durable before the first file changes. */
static cairn_status start_log(jn_undo *u)
{
    cairn_journal *journal = u->journal;
    const jn_name name = {"undo", u->sources.generation, u->sources.position.attempt, u->rank};

    u->log = jn_writer_new(journal->directory, name, journal->options.clock, &journal->disk.files);
    if (u->log == NULL) {
        return jn_log_failure(u, ENOMEM);
    }
    /* Other hosts roll the same step back meanwhile, and their fences must not stop this one. */
    u->log->ignores_fence = u->scope == JN_UNDO_PRIVATE;
    jn_writer_add_process(u->log, getpid());
    cairn_status status = jn_save_unclaimed(u);

    if (status != CAIRN_OK) {
        return status;
    }
    status = jn_list_left_files(u);
    if (status != CAIRN_OK) {
        return status;
    }
    status = jn_log_failure(u, jn_writer_mark(u->log, JN_STARTED));
    if (status != CAIRN_OK) {
        return status;
    }
    return u->must_identify ? jn_write_identity(u) : CAIRN_OK;
}

cairn_status jn_apply_undo(jn_undo *u)
{
    cairn_journal *journal = u->journal;
    cairn_status status = start_log(u);

    if (status != CAIRN_OK) {
        return status;
    }
    status = jn_settle_lingering(u);
    if (status != CAIRN_OK) {
        return status;
    }
    jn_report_taken_back(u);
    jn_debug_plan(u);
    note_shortened(u);
    end_creations(u);
    const bool is_empty = u->plan.node_count == 0 && u->plan.ahead.count == 0;
    const bool ok = is_empty || (jn_plan_apply(&u->plan, &u->log->log) && jn_plan_guard(&u->plan, &journal->recorder));

    if (ok) {
        jn_pass_on_ownership(journal, &u->plan);
        status = jn_renew_locks(u);
    }
    if (ok && status == CAIRN_OK && u->force) {
        status = jn_make_deleted(u);
    }
    jn_disk_forget(&journal->disk);
    jn_return_permissions(&journal->disk);
    jn_warn_of_doubts(u);
    jn_debug_kept(u);
    return ok ? status : jn_explain(u);
}
