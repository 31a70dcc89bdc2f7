/* The beginning of a start: its DIR, and what it records there. */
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
#include "foundation/rundir/state.h"
#include "protocols/snapshot/store/store.h"

#include <inttypes.h>
#include <unistd.h>

/* The working directory may not have existed at the submission, and a colleague's job may have come
 * first since. */
static void choose_default_dir(job *j)
{
    const int length = (int)strcspn(j->start.id, "_");
    char parent[CAIRN_PATH_BYTES];

    (void)cairn_path_format(j->dir, NULL, "%s/%.*s", j->submission.parent, length, j->start.id);
    if (access(j->dir, F_OK) != 0) {
        (void)index_parent(parent, cairn_path_parent(parent, j->submission.parent), true);
        FIELDS_SET(&j->submission, parent, "%s", parent);
        (void)cairn_path_format(j->dir, NULL, "%s/%.*s", parent, length, j->start.id);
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

/* Nothing is written to a DIR that is refused. */
cairn_status job_enter_dir(job *j, cairn_error *error)
{
    const char *const task = strchr(j->start.id, '_');
    char path[CAIRN_PATH_BYTES];

    if (j->submission.dir != NULL) {
        (void)cairn_path_format(j->dir, NULL, "%s", j->submission.dir);
    } else {
        choose_default_dir(j);
    }
    const bool is_new_run = !j->submission.continues;

    if (task != NULL && is_new_run) {
        (void)cairn_rundir_make(j->dir, NULL);
        (void)cairn_path_format(j->dir, NULL, "%s/%s", j->dir, task + 1);
    }
    const cairn_status reading = FIELDS_READ(j->dir, &j->state, error);

    j->is_first_start = !fields_equal(j->state.token, j->submission.token);
    const cairn_status status = j->is_first_start && is_new_run ? contents_check_dir(j->dir, false, error)
                                                                : cairn_rundir_check_owner(j->dir, error);
    if (status != CAIRN_OK || (reading != CAIRN_OK && reading != CAIRN_E_NOT_FOUND)) {
        return status != CAIRN_OK ? status : reading;
    }
    follow_rerun_status(j);
    if (!j->is_first_start && submitter()->find_log == NULL) {
        job_log_continue(&j->submission, &j->state);
    }
    (void)cairn_rundir_path(j->log, j->dir, RUNDIR_SBATCH_LOG, NULL);
    (void)cairn_rundir_make(j->dir, NULL);
    (void)cairn_make_directories(cairn_path_parent(path, j->log), NULL);
    return CAIRN_OK;
}

cairn_status job_store_submission(job *j, cairn_error *error)
{
    const bool is_new_run = !j->submission.continues;
    cairn_status status = is_new_run ? contents_check_free(j->dir, &j->submission, error) : CAIRN_OK;
    cairn_pack script = {0};
    cairn_error warning;
    char path[CAIRN_PATH_BYTES];

    if (status == CAIRN_OK && is_new_run) {
        job_log_truncate(&j->submission, j->dir);
        FIELDS_EACH(text, j->submission.warnings) {
            NOTE("warning: %s", text);
        }
        if (cairn_rundir_keep_other(j->dir, RUNDIR_RECORD, &warning)) {
            slurm_log(NULL, j->start.id, "%s", warning.text);
        }
        /* A later start must not take an earlier run for this one. */
        if (cairn_rundir_has(j->dir, RUNDIR_RECORD) &&
            cairn_rundir_path(path, j->dir, RUNDIR_RECORD, NULL) == CAIRN_OK) {
            contents_remove_bulk(j->dir);
            (void)(cairn_store_has_committed(j->dir) || unlink(path));
        }
        (void)cairn_rundir_path(path, j->dir, RUNDIR_REQUEUED, NULL);
        (void)unlink(path);
        FIELDS_FREE(&j->state);
        submission_print_script(&j->submission, &script);
        status = fields_write_text(j->dir, RUNDIR_SBATCH_SCRIPT, &script, error);
    }
    free(script.data);
    j->state.starts = j->state.idle_starts = j->state.unfit_start = 0;
    j->state.progress = j->state.array = j->state.task = j->state.excluded = NULL;
    if (cairn_scheduler_getenv(SCHEDULER_ARRAY_TASK) != NULL) {
        const optional_number count = j->submission.tasks;

        FIELDS_SET(&j->state, task, "%s", cairn_scheduler_getenv(SCHEDULER_ARRAY_TASK));
        j->state.tasks = count.is_set ? count.value : cairn_leading_u64(getenv("SLURM_ARRAY_TASK_COUNT"), 1);
        FIELDS_SET(&j->state, array, "%.*s", (int)strcspn(j->start.id, "_"), j->start.id);
    }
    j->state.token = j->submission.token;
    return status == CAIRN_OK ? FIELDS_WRITE(j->dir, &j->submission, error) : status;
}

/* A task of an array also has an id of its own, unless it has taken that of the array. */
static void add_ids(job *j)
{
    const char *const own = getenv("SLURM_JOB_ID");
    const char *const array = getenv("SLURM_ARRAY_JOB_ID");
    const bool has_two = own != NULL && array != NULL && (strcmp(own, array) != 0 || j->submission.continues);

    for (const char *const *id = CAIRN_ARGV(j->start.id, has_two ? own : NULL); *id != NULL; id++) {
        cairn_strings_add(&j->state.links, "%s", *id);
        index_add(j->submission.index, *id, j->dir);
    }
}

void job_note_start(job *j)
{
    const char *const nodes = cairn_scheduler_getenv(SCHEDULER_HOSTS);
    char host[CAIRN_HOST_NAME_BYTES];
    const uint64_t starts = j->state.starts;
    cairn_pack progress = {0};

    if (!fields_equal(j->state.job, j->start.id)) {
        add_ids(j);
    }
    job_log_remove_notice(j->state.own_id);
    const bool begins_again = job_again_begin(j);

    job_log_note_paths(&j->state);
    contents_progress(j->dir, &progress);
    job_count_time(j);
    const bool is_idle =
        contents_take_idleness(j->dir, j->state.progress, cairn_pack_string(&progress)) && !begins_again;
    if (!job_follows_unfit_start(j)) {
        j->state.idle_starts = is_idle ? j->state.idle_starts + 1 : 0;
    }
    job_note_nodes(j);
    FIELDS_SET(&j->state, progress, "%s", cairn_shell_text(&progress));
    j->state.job = j->start.id;
    FIELDS_SET(&j->state, own_id, "%s", cairn_scheduler_getenv(SCHEDULER_JOB_ID));
    j->state.pid = (uint64_t)getpid();
    j->state.restarts = j->start.restarts;
    j->state.starts = starts + 1;
    j->state.next = NULL;
    j->state.continues = false;
    j->state.status = (optional_number){0};
    NOTE("start %" PRIu64 " on %s", starts, nodes != NULL ? nodes : cairn_host_name(host));
    free(progress.data);
}
