/* Rebuilds a host of a job script after a resume: rolls back what the unfinished steps have done to
 * its disks, and then restores its temporary files from their copies.
 *
 * Any other run checks all plans and copies, applies the plans, and restores the copies last. A
 * host of a job script needs the same order, but the ranks of the unfinished steps do not exist
 * yet. So one process opens their journals (alone.c), and undoes only what is on this host's disks.
 * That is the script's rank, or on another host the first step or cairn-supplier to arrive there.
 *
 * Suppose that step 2 was stopped while it wrote /tmp/case/a and /home/b. The resumed script rolls
 * /tmp/case/a back to the snapshot that its supervisor has named for the step (target.h). When the
 * step's ranks start, they skip those entries (finished.c), and undo /home/b, which is on NFS. */
#include "foundation/base/array.h"
#include "foundation/base/fail.h"
#include "foundation/os/debug_log.h"
#include "foundation/os/dir.h"
#include "foundation/os/file.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/steps/provisional.h"
#include "transparent/journal/undo/undo.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <unistd.h>

typedef struct jn_step_undo {
    struct jn_step_undo *next;
    cairn_journal_target target;
    bool is_checked;      /* its plan has passed the check */
    jn_forecast forecast; /* what the paths will hold once that plan is applied */
    cairn_error error;
    jn_alone alone;
} jn_step_undo;

/* ---------------------------------------------------------------- finding the steps */

/* `cairn verify` shows the warnings of a step when it checks that step. */
static void stay_silent(void *context, const char *text)
{
    (void)context, (void)text;
}

/* Turns a dry run into an undo. `host` is the journal of the part that rebuilds this host. */
static void allow_changes(jn_alone *alone, const cairn_journal *host)
{
    cairn_journal *journal = &alone->journal;

    alone->undo.is_dry = journal->temporary.is_dry = false;
    journal->options.saves_temporary = true;
    journal->options.warn = host->options.warn;
    journal->options.run_dir = host->options.run_dir;
    journal->options.progress = host->options.progress;
    journal->recorder =
        (jn_recorder){.files = &journal->disk.files, .limits = jn_default_limits, .separates_guards = true};
    jn_use_present_path(journal, journal->directory);
    alone->mount = cairn_fs_mount_id(journal->directory);
    alone->sharing.options = &journal->options;
    alone->sharing.claimer.part = journal->options.step;
    memcpy(alone->sharing.dir, host->temporary.scratch.dir, sizeof alone->sharing.dir);
    jn_neighbours_open(journal);
    jn_collect_grants(journal->directory, 0, 1);
}

/* Opens the journal of a step in `directory`, and adds its undo to the rebuild. */
static cairn_status add_step(jn_rebuild *rebuild, uint64_t number, const char *directory, cairn_journal_target target,
                             cairn_error *error)
{
    cairn_journal *host = rebuild->journal;
    jn_scratch *scratch = &host->temporary.scratch;
    char script_journal[CAIRN_PATH_BYTES];
    const cairn_dry_run run = {.directory = directory,
                               .position = jn_complete_position(directory, target.position),
                               .ranks = 1,
                               .workdir = &host->workdir,
                               .script_dir = scratch->dir,
                               .script_journal = cairn_path_parent(script_journal, scratch->root),
                               .step = (uint32_t)number,
                               .warn = stay_silent,
                               .context = host->options.context};
    jn_list_name *added = CAIRN_APPEND(rebuild->targets, scratch->target_count, rebuild->target_capacity);
    jn_step_undo *step = added != NULL ? calloc(1, sizeof *step) : NULL;

    scratch->targets = rebuild->targets;
    if (step == NULL) {
        return jn_scratch_no_memory(error);
    }
    *added = (jn_list_name){.part = number, .attempt = run.position.attempt};
    step->target = target;
    step->next = rebuild->steps;
    rebuild->steps = step;
    const cairn_status status = jn_open_alone(&step->alone, &run, error);

    step->alone.undo.error = &step->error;
    /* Part 0 is the script. Only it also undoes the disk of DIR, if that is local. */
    step->alone.undo.scope = scratch->part == 0 ? JN_UNDO_LOCAL : JN_UNDO_PRIVATE;
    step->alone.journal.temporary.scratch.logical_host = scratch->logical_host;
    if (status == CAIRN_OK && !host->temporary.is_dry) {
        allow_changes(&step->alone, host);
    }
    return status;
}

/* Returns false if the step is not to be rolled back here. A dry run has no supervisor to name the
 * target, and so looks for the step's snapshot itself. */
static bool find_target(const cairn_journal *host, uint64_t number, const char *directory, cairn_journal_target *target)
{
    if (!host->temporary.is_dry) {
        return jn_read_target(directory, target);
    }
    *target = (cairn_journal_target){.position = {.attempt = jn_snapshot_of(&host->temporary.scratch, number)}};
    return access(directory, F_OK) == 0;
}

/* Adds a step if it is unfinished. A *provisional* step, which began when the script could not be
 * saved, is left out, since the script's own plan covers it
 * (foundation/rundir/steps/provisional.h). The calling step has chosen the snapshot `own`. */
static cairn_status find_step(jn_rebuild *rebuild, uint64_t number, const cairn_journal_position *own,
                              cairn_error *error)
{
    const jn_scratch *scratch = &rebuild->journal->temporary.scratch;
    char dir[CAIRN_PATH_BYTES];
    char runs[CAIRN_PATH_BYTES];
    cairn_status status = CAIRN_OK;

    (void)cairn_rundir_numbered(dir, scratch->dir, RUNDIR_STEP, number, NULL);
    if (jn_has_result(scratch, number) || cairn_provisional_attempt(dir) != 0) {
        return CAIRN_OK;
    }
    (void)cairn_rundir_path(runs, dir, RUNDIR_TRANSPARENT, NULL);
    CAIRN_DIR_EACH(run, runs) {
        char directory[CAIRN_PATH_BYTES];
        cairn_journal_target target;

        (void)cairn_rundir_of_run(directory, dir, run.name, RUNDIR_JOURNAL, NULL);
        if (status != CAIRN_OK || !find_target(rebuild->journal, number, directory, &target)) {
            continue;
        }
        if (own != NULL && number == scratch->part) {
            target = (cairn_journal_target){*own, true};
        }
        status = add_step(rebuild, number, directory, target, error);
    }
    return status;
}

static cairn_status find_steps(jn_rebuild *rebuild, const cairn_journal_position *own, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    uint64_t *numbers = NULL;
    size_t count = 0;

    (void)cairn_rundir_path(path, rebuild->journal->temporary.scratch.dir, RUNDIR_STEPS, NULL);
    cairn_status status = cairn_rundir_list(path, RUNDIR_STEP, &numbers, &count, error);

    for (size_t i = 0; status == CAIRN_OK && i < count; i++) {
        status = find_step(rebuild, numbers[i], own, error);
    }
    free(numbers);
    return status;
}

/* ---------------------------------------------------------------- one step */

/* Fences a step's journal and checks its plan, as run.c would. In a copy of the run, the journal's
 * identity is left for the step's ranks to write, since they have yet to recognise its other files
 * (copied.c). */
static cairn_status check_step(jn_undo *u)
{
    cairn_status status = u->scope == JN_UNDO_LOCAL ? jn_check_identity(u) : CAIRN_OK;

    u->must_identify = false;
    u->journal->is_copy = u->is_copy;
    if (status == CAIRN_OK && !u->force) {
        status = jn_sharing_check(u->journal->sharing, u->error);
    }
    if (status == CAIRN_OK && !u->is_dry) {
        status = jn_fence(u, &u->sources.generation);
    }
    if (status == CAIRN_OK) {
        status = jn_check_undo(u);
    }
    jn_disk_forget(&u->journal->disk); /* there may be more steps than descriptors */
    return status;
}

static bool has_files_here(const jn_plan *plan)
{
    for (uint32_t at = 1; at <= plan->item_count; at++) {
        if (plan->items[at].entry.kind == JN_ROOT && plan->items[at].reach == JN_HERE) {
            return true;
        }
    }
    return false;
}

static void announce(const cairn_journal_options *host, const jn_undo *u)
{
    if (host->before_step_undo != NULL) {
        host->before_step_undo(host->context, u->journal->options.step, u->sources.position.attempt);
    }
}

static const char *mark_path(char path[static CAIRN_PATH_BYTES], const jn_scratch *scratch)
{
    (void)cairn_rundir_numbered(path, scratch->dir, RUNDIR_STEP_ROLLED_BACK, scratch->part, NULL);
    return path;
}

/* Leaves a mark that files of the step are rolled back. The supervisor warns if the script kills
 * the step before it can repeat those changes. */
static void mark_if_changed(const jn_undo *u)
{
    char path[CAIRN_PATH_BYTES];

    for (uint32_t at = 1; at <= u->plan.item_count; at++) {
        if (u->plan.items[at].entry.kind == JN_NAME || u->plan.items[at].entry.kind == JN_CHANGE) {
            int fd = jn_open(mark_path(path, &u->journal->temporary.scratch), O_WRONLY | O_CREAT);

            cairn_close(&fd);
            return;
        }
    }
}

/* Once the target is gone, no host begins to roll the step back for it. */
void jn_take_over_undo(const cairn_journal *step)
{
    char path[CAIRN_PATH_BYTES];

    jn_remove_target(step->directory);
    (void)unlink(mark_path(path, &step->temporary.scratch));
}

/* Applies the plan of a step. The guards of its open files go to a new segment, as they would if
 * its rank 0 had made the undo. */
static cairn_status apply_step(jn_undo *u)
{
    cairn_journal *journal = u->journal;
    const jn_name name = {"segment", u->sources.generation, u->sources.position.attempt, 0};
    jn_writer *guards = jn_writer_new(journal->directory, name, journal->options.clock, &journal->disk.files);

    if (guards == NULL) {
        return jn_log_failure(u, ENOMEM);
    }
    CAIRN_DEBUG(DEBUG_JOURNAL, "the files of step %" PRIu32 " on this host's disks roll back to snapshot %" PRIu64,
                journal->options.step, name.attempt);
    journal->recorder.log = &guards->log;
    cairn_status status = jn_apply_undo(u);

    jn_recorder_reset(&journal->recorder);
    jn_forget_directories(&journal->disk);
    jn_writer_end(guards);
    if (status == CAIRN_OK) {
        status = jn_finish_scope(u);
    }
    jn_writer_end(u->log);
    u->log = NULL;
    return status;
}

/* An interrupted undo can be continued only by the inodes of its files. So a copy of the run gets
 * its own identity while the plan is applied. Afterwards it must count as a copy again, since the
 * step's ranks may go back further. */
static cairn_status apply_in_copy(jn_undo *u)
{
    uint64_t oldest = 0;
    cairn_status status = jn_read_pruned(u->journal->directory, &oldest, u->error);

    u->must_identify = true;
    if (status == CAIRN_OK) {
        status = apply_step(u);
    }
    if (status != CAIRN_OK) {
        return status;
    }
    return jn_remain_copy(u, oldest);
}

/* Turns the failure of a step's undo into that of the rebuild, unless the step's target is gone.
 * The step has then been launched on other hosts meanwhile, and has removed its entries. This host
 * is like one that has missed a session, and only the run's records of what it has made
 * (temporary/proof.h) tell which files are its own. */
static cairn_status conclude(const jn_step_undo *step, cairn_status status, cairn_error *error)
{
    const cairn_journal *journal = &step->alone.journal;

    if (status == CAIRN_OK || !jn_read_target(journal->directory, &(cairn_journal_target){0})) {
        return CAIRN_OK;
    }
    return cairn_fail(error, status, "step %" PRIu32 ": %s", journal->options.step, step->error.text);
}

/* ---------------------------------------------------------------- the host */

/* Checks the plan of each step, and then the temporary files against what all plans will leave. */
static cairn_status check_all(jn_rebuild *rebuild, const jn_plan *plan, bool force, cairn_error *error)
{
    const jn_forecast *forecasts = NULL;

    for (jn_step_undo *step = rebuild->steps; step != NULL; step = step->next) {
        jn_undo *u = &step->alone.undo;
        const cairn_status status = check_step(u);

        step->is_checked = status == CAIRN_OK && u->plan.fault.error == 0;
        if (!step->is_checked && u->is_dry) { /* the step's own dry run names the cause */
            return CAIRN_OK;
        }
        /* The files of a snapshot that is not committed may never have been synced. A failed check
         * then proves nothing, and the step's ranks decide. */
        if (step->target.is_committed && conclude(step, status, error) != CAIRN_OK) {
            return status;
        }
        if (!jn_forecast_begin(&step->forecast, step->is_checked ? &u->plan : NULL)) {
            return jn_scratch_no_memory(error);
        }
        step->forecast.next = forecasts;
        forecasts = &step->forecast;
    }
    return jn_scratch_check_rebuild(rebuild->journal, plan, forecasts, force, error);
}

/* Leaves rebuild->journal NULL if the host has been rebuilt in this session. */
static cairn_status begin_rebuild(jn_rebuild *rebuild, cairn_journal *journal, const cairn_journal_position *own,
                                  cairn_error *error)
{
    if (!jn_scratch_awaits_rebuild(journal)) {
        return CAIRN_OK;
    }
    rebuild->journal = journal;
    return jn_scratch_has_files(journal) ? find_steps(rebuild, own, error) : CAIRN_OK;
}

cairn_status jn_check_rebuild(jn_rebuild *rebuild, cairn_journal *journal, const jn_plan *plan, bool force,
                              cairn_error *error)
{
    const cairn_status status = begin_rebuild(rebuild, journal, NULL, error);

    if (status != CAIRN_OK || rebuild->journal == NULL) {
        return status;
    }
    return check_all(rebuild, plan, force, error);
}

cairn_status jn_apply_rebuild(jn_rebuild *rebuild, bool force, cairn_error *error)
{
    cairn_status status = CAIRN_OK;

    if (rebuild->journal == NULL) {
        return CAIRN_OK;
    }
    for (jn_step_undo *step = rebuild->steps; status == CAIRN_OK && step != NULL; step = step->next) {
        jn_undo *u = &step->alone.undo;

        if (step->is_checked && has_files_here(&u->plan)) {
            announce(&rebuild->journal->options, u);
            mark_if_changed(u);
            jn_sharing_report(&step->alone.sharing);
            status = conclude(step, u->is_copy && !u->has_remote ? apply_in_copy(u) : apply_step(u), error);
        }
    }
    if (status != CAIRN_OK) {
        return status;
    }
    return jn_scratch_rebuild(rebuild->journal, force, error);
}

void jn_free_rebuild(jn_rebuild *rebuild)
{
    while (rebuild->steps != NULL) {
        jn_step_undo *step = rebuild->steps;

        rebuild->steps = step->next;
        jn_forecast_free(&step->forecast);
        jn_close_alone(&step->alone);
        free(step);
    }
    if (rebuild->journal != NULL) {
        rebuild->journal->temporary.scratch.target_count = 0;
    }
    free(rebuild->targets);
    *rebuild = (jn_rebuild){0};
}

/* Several steps may arrive on a host at once, so a lock lets only one of them rebuild it. */
cairn_status jn_rebuild_host(cairn_journal *journal, const cairn_journal_position *own, bool force, cairn_error *error)
{
    const jn_scratch *scratch = &journal->temporary.scratch;
    jn_rebuild rebuild = {0};
    cairn_lock *lock = NULL;

    if (!jn_scratch_awaits_rebuild(journal)) {
        return CAIRN_OK;
    }
    cairn_status status = jn_lock_logical_host(&lock, scratch, scratch->logical_host, "rebuilding", error);

    if (status == CAIRN_OK) {
        status = begin_rebuild(&rebuild, journal, own, error);
    }
    if (status == CAIRN_OK && rebuild.journal != NULL) { /* no other step was faster */
        status = check_all(&rebuild, NULL, force, error);
    }
    if (status == CAIRN_OK) {
        status = jn_apply_rebuild(&rebuild, force, error);
    }
    jn_free_rebuild(&rebuild);
    cairn_lock_release(lock);
    return status;
}
