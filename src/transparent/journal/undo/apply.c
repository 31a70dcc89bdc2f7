/* Changes the files as a checked plan says. */
#include "foundation/base/parse.h"
#include "foundation/os/path.h"
#include "foundation/rundir/steps/shortened.h"
#include "transparent/journal/undo/undo.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

/* See foundation/rundir/steps/shortened.h. A missing note only makes tail repeat lines. */
static void note_shortened(const jn_undo *u)
{
    const jn_sharing *sharing = u->journal->sharing;
    char path[CAIRN_PATH_BYTES];

    for (uint32_t i = 1; sharing != NULL && sharing->claimer.part != JN_SCRIPT && i <= u->plan.node_count; i++) {
        const jn_node *node = &u->plan.nodes[i];
        char size[24] = "";

        if (!jn_survives(node) || !node->has_size || node->state.size <= node->size) {
            continue;
        }
        (void)cairn_path_format(path, NULL, CAIRN_SHORTENED_FORMAT, sharing->dir, sharing->claimer.part,
                                (unsigned long long)node->state.inode);
        (void)!readlink(path, size, sizeof size - 1);
        (void)snprintf(size, sizeof size, "%" PRIu64, jn_max(node->state.size, cairn_leading_u64(size, 0)));
        (void)unlink(path);
        (void)!symlink(size, path);
    }
}

/* The undo may give the name of an unfinished creation back to a node that the run has not made. */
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

cairn_status jn_apply_undo(jn_undo *u)
{
    cairn_journal *journal = u->journal;
    const jn_name name = {"undo", u->sources.generation, u->sources.position.attempt, u->rank};

    u->log = jn_writer_new(journal->directory, name, journal->options.clock, &journal->disk.files);
    if (u->log == NULL) {
        return jn_log_failure(u, ENOMEM);
    }
    u->log->ignores_fence = u->scope == JN_UNDO_PRIVATE;
    jn_writer_add_process(u->log, getpid());
    cairn_status status = jn_save_unclaimed(u);

    if (status != CAIRN_OK) {
        return status;
    }
    status = jn_log_failure(u, jn_writer_mark(u->log, JN_STARTED));
    if (status != CAIRN_OK) {
        return status;
    }
    status = u->must_identify ? jn_write_identity(u) : CAIRN_OK;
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
    const bool ok = (u->plan.node_count == 0 && u->plan.ahead.count == 0) ||
                    (jn_plan_apply(&u->plan, &u->log->log) && jn_plan_guard(&u->plan, &journal->recorder));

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
