/* A batch system may start the job of one submission many times, and each such start is a new
 * process that knows only its submission and its job's id. This file finds the run's DIR from those
 * two, tells a first start from a later one, and enters the start in the state (batch_state in
 * ../fields.def).
 *
 * The random token of the submission tells them apart, since the first start copies it into the
 * state:
 *
 *   the start                 state's token   `continues`   what is stored in DIR
 *   of `cairn sbatch job.sh`  none or other   no            script, submission, a new state
 *   of `--resume`             other           yes           submission, the state with new counts
 *   of a repeated line        other           yes           as for `--resume`
 *   after a requeue           the same        either        the state
 *   of a chain's successor    the same        yes           the state
 *
 * job.c calls job_enter_dir. If course.c then lets the start run, drive.c calls
 * job_store_submission in a first start and job_note_start in every one, and writes the state. */
#include "command/cli/sbatch/job/start.h"

#include "command/cli/sbatch/contents.h"
#include "command/cli/sbatch/index.h"
#include "command/cli/sbatch/job/log.h"
#include "foundation/base/parse.h"
#include "foundation/base/text.h"
#include "foundation/os/durable.h"
#include "foundation/os/shell.h"
#include "foundation/rundir/claim/contents.h"
#include "foundation/rundir/claim/owner.h"
#include "foundation/rundir/claim/privacy.h"
#include "foundation/rundir/state.h"
#include "protocols/snapshot/store/store.h"

#include <inttypes.h>
#include <unistd.h>

/* ---------------------------------------------------------------- finding DIR */

/* The length of "123" in the id "123" or "123_4". */
static int length_without_task(const char *id)
{
    return (int)strcspn(id, "_");
}

/* DIR is PARENT/ID. If the submission has not created it, the parent is chosen again: the working
 * directory may not have existed then, and a colleague's job may have taken the parent since. */
static void choose_default_dir(job *j)
{
    const int length = length_without_task(j->start.id);
    char parent[CAIRN_PATH_BYTES];

    (void)cairn_path_format(j->dir, NULL, "%s/%.*s", j->submission.parent, length, j->start.id);
    if (access(j->dir, F_OK) != 0) {
        (void)index_parent(parent, cairn_path_parent(parent, j->submission.parent), true);
        FIELDS_SET(&j->submission, parent, "%s", parent);
        (void)cairn_path_format(j->dir, NULL, "%s/%.*s", parent, length, j->start.id);
    }
}

/* Each task of a new array has a run of its own, in a subdirectory. A submission that continues a
 * task names that subdirectory already. */
static void choose_dir(job *j)
{
    const char *const task = strchr(j->start.id, '_');

    if (j->submission.dir != NULL) {
        (void)cairn_path_format(j->dir, NULL, "%s", j->submission.dir);
    } else {
        choose_default_dir(j);
    }
    if (task != NULL && !j->submission.continues) {
        (void)cairn_rundir_make(j->dir, NULL);
        (void)cairn_path_format(j->dir, NULL, "%s/%s", j->dir, task + 1);
    }
}

/* On Grid Engine, a script that has exited with status 99 is run again from its beginning. */
static void follow_rerun_status(job *j)
{
    const int status = submitter()->rerun_status;

    if (status != 0 && !j->is_first_start && j->state.status.value == (uint64_t)status) {
        j->is_first_start = true;
        j->submission.continues = false;
        cairn_strings_add(&j->submission.options, "start-over");
    }
}

/* The task of a repeated array continues if it has saved work, and otherwise begins anew. */
static void follow_repeated_array(job *j)
{
    if (!j->submission.repeats || j->submission.continues || !j->is_first_start) {
        return;
    }
    if (!contents_has_saved_work(j->dir)) {
        cairn_strings_add(&j->submission.options, "start-over");
        return;
    }
    j->submission.continues = true;
    j->submission.dir = j->dir;
    if (submitter()->find_log == NULL) {
        job_log_continue(&j->submission, &j->state);
    }
}

/* Nothing is written to a DIR that is refused. Why it is refused matters more to the user than why
 * its state cannot be read, so that error comes first. */
cairn_status job_enter_dir(job *j, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];

    cairn_privacy_choose(cairn_strings_find(&j->submission.options, "share") != NULL);
    choose_dir(j);
    const cairn_status reading = FIELDS_READ(j->dir, &j->state, error);

    j->is_first_start = !fields_equal(j->state.token, j->submission.token);
    const bool is_new_run = j->is_first_start && !j->submission.continues;
    const cairn_status status =
        is_new_run ? contents_check_dir(j->dir, false, error) : cairn_rundir_check_owner(j->dir, error);
    if (status != CAIRN_OK) {
        return status;
    }
    if (reading != CAIRN_OK && reading != CAIRN_E_NOT_FOUND) {
        return reading;
    }
    follow_rerun_status(j);
    follow_repeated_array(j);
    const bool is_log_spooled = submitter()->find_log != NULL;

    if (!j->is_first_start && !is_log_spooled) {
        job_log_continue(&j->submission, &j->state);
    }
    (void)cairn_rundir_path(j->log, j->dir, RUNDIR_SBATCH_LOG, NULL);
    (void)cairn_rundir_make(j->dir, NULL);
    (void)cairn_make_directories(cairn_path_parent(path, j->log), NULL);
    return CAIRN_OK;
}

/* ---------------------------------------------------------------- a submission's first start */

/* DIR may hold a run that has finished, or that the user discards. If this start dies early, the
 * next one must not take that run for its own. The record stays only while a snapshot does. */
static void forget_earlier_run(job *j)
{
    cairn_error warning;
    char path[CAIRN_PATH_BYTES];

    if (cairn_rundir_keep_other(j->dir, RUNDIR_RECORD, &warning)) {
        slurm_log(NULL, j->start.id, "%s", warning.text);
    }
    if (cairn_rundir_has(j->dir, RUNDIR_RECORD) && cairn_rundir_path(path, j->dir, RUNDIR_RECORD, NULL) == CAIRN_OK) {
        contents_remove_bulk(j->dir);
        if (!cairn_store_has_committed(j->dir)) {
            (void)unlink(path);
        }
    }
    (void)cairn_rundir_path(path, j->dir, RUNDIR_REQUEUED, NULL);
    (void)unlink(path);
    FIELDS_FREE(&j->state);
}

/* Takes DIR for a new run, and puts the user's script there. */
static cairn_status begin_run(job *j, cairn_error *error)
{
    cairn_pack script = {0};
    cairn_status status = contents_check_free(j->dir, &j->submission, error);

    if (status != CAIRN_OK) {
        return status;
    }
    job_log_truncate(&j->submission, j->dir);
    FIELDS_EACH(text, j->submission.warnings) {
        NOTE("warning: %s", text);
    }
    forget_earlier_run(j);
    submission_print_script(&j->submission, &script);
    status = fields_write_text(j->dir, RUNDIR_SBATCH_SCRIPT, &script, error);
    free(script.data);
    return status;
}

/* The counts of starts and the excluded nodes belong to a submission, so a resume begins without
 * them. It keeps the run's ids and logs, and the nodes on which it has worked. */
static void note_submission(job *j)
{
    const char *const task = cairn_scheduler_getenv(SCHEDULER_ARRAY_TASK);
    const optional_number tasks = j->submission.tasks; /* only Slurm tells the job their number */
    batch_state *const state = &j->state;

    state->token = j->submission.token;
    state->starts = state->idle_starts = state->unfit_start = 0;
    state->progress = state->array = state->task = state->excluded = NULL;
    if (task != NULL) {
        FIELDS_SET(state, task, "%s", task);
        FIELDS_SET(state, array, "%.*s", length_without_task(j->start.id), j->start.id);
        state->tasks = tasks.is_set ? tasks.value : cairn_leading_u64(getenv("SLURM_ARRAY_TASK_COUNT"), 1);
    }
}

cairn_status job_store_submission(job *j, cairn_error *error)
{
    const cairn_status status = j->submission.continues ? CAIRN_OK : begin_run(j, error);

    note_submission(j);
    return status == CAIRN_OK ? FIELDS_WRITE(j->dir, &j->submission, error) : status;
}

/* ---------------------------------------------------------------- every start */

/* From now on the job's ids lead to DIR. Slurm gives the task "123_4" a plain id too. One task gets
 * 123 itself, which must go on meaning the whole array, unless that only continues this task. */
static void add_ids(job *j)
{
    const char *const own = getenv("SLURM_JOB_ID");
    const char *const array = getenv("SLURM_ARRAY_JOB_ID");
    const bool is_task = own != NULL && array != NULL;
    const bool has_two = is_task && (strcmp(own, array) != 0 || j->submission.continues);

    for (const char *const *id = CAIRN_ARGV(j->start.id, has_two ? own : NULL); *id != NULL; id++) {
        cairn_strings_add(&j->state.links, "%s", *id);
        index_add(j->submission.index, *id, j->dir);
    }
}

/* With --own-restart, Cairn cannot see what the program has saved. */
static bool was_idle(const job *j, const char *progress)
{
    if (cairn_strings_find(&j->submission.options, "own-restart") == NULL) {
        return contents_take_idleness(j->dir, j->state.progress, progress);
    }
    return !contents_take_effort(j->dir) && j->state.progress != NULL && !contents_awaits_job(j->dir);
}

/* The previous start was idle if it has saved no work, and too many of those in a row end the run.
 * A script that has requeued itself was not idle. A start whose nodes could not resume the run had
 * no chance, and leaves the count as it is. */
static void count_idle_start(job *j, bool begins_again)
{
    cairn_pack progress = {0};

    contents_progress(j->dir, &progress);
    const bool is_idle = was_idle(j, cairn_pack_string(&progress));

    if (!job_follows_unfit_start(j)) {
        j->state.idle_starts = is_idle && !begins_again ? j->state.idle_starts + 1 : 0;
    }
    FIELDS_SET(&j->state, progress, "%s", cairn_shell_text(&progress));
    free(progress.data);
}

void job_note_start(job *j)
{
    const char *const nodes = cairn_scheduler_getenv(SCHEDULER_HOSTS);
    batch_state *const state = &j->state;
    char host[CAIRN_HOST_NAME_BYTES];

    /* These steps need the state as the previous start has left it. */
    if (!fields_equal(state->job, j->start.id)) {
        add_ids(j);
    }
    job_log_remove_notice(state->own_id);
    const bool begins_again = job_again_begin(j);

    job_log_note_paths(state);
    job_count_time(j);
    count_idle_start(j, begins_again);
    job_note_nodes(j);
    NOTE("start %" PRIu64 " on %s", state->starts, nodes != NULL ? nodes : cairn_host_name(host));

    /* From here on it describes this start, which has neither ended nor got a successor. */
    state->job = j->start.id;
    FIELDS_SET(state, own_id, "%s", cairn_scheduler_getenv(SCHEDULER_JOB_ID));
    state->pid = (uint64_t)getpid();
    state->restarts = j->start.restarts;
    state->starts++;
    state->next = NULL;
    state->continues = false;
    state->status = (optional_number){0};
}
