/* Continues a stored run. With --resume, the submission that DIR has takes the place of the script. A
 * repeated line has its own script, and only finds its run (repeat.h). */
#include "command/cli/sbatch/call/call.h"

#include "command/cli/common.h"
#include "command/cli/run/remember.h"
#include "command/cli/sbatch/chain.h"
#include "command/cli/sbatch/contents.h"
#include "command/cli/sbatch/index.h"
#include "command/cli/sbatch/repeat.h"
#include "command/cli/sbatch/request.h"
#include "command/cli/sbatch/script/path.h"
#include "command/supervisor/restart/move.h"
#include "foundation/rundir/claim/owner.h"
#include "foundation/rundir/config.h"
#include "foundation/rundir/requests/stop_request.h"
#include "foundation/rundir/state.h"

#include <unistd.h>

static int check_resumable(const char *dir)
{
    char id[CAIRN_JOB_ID_BYTES];
    cairn_scheduler_job job;

    if (contents_is_finished(dir)) {
        return call_fail(dir, "the run is finished");
    }
    if (chain_current_job(dir, id) && cairn_scheduler_read_job(id, &job) && job.is_active) {
        fprintf(stderr, "cairn: %s: %s: job %s of this run is still %s%s\n", submitter()->command, dir, id,
                submitter()->syntax != NULL ? "in the state " : "", job.state);
        return CAIRN_EXIT_FAILURE;
    }
    return cairn_rundir_is_held(dir, true, NULL) ? call_fail(dir, "the run is still running") : CONTINUE;
}

/* The job of a run that was moved starts in the new place, and has its log there. */
static cairn_status follow_move(call *c, const char *dir, cairn_error *error)
{
    cairn_workdir workdir;
    const cairn_status status = cairn_move_foresee(dir, &workdir, error);

    if (status == CAIRN_OK) {
        fields_follow_move(FIELDS_OF(&c->submission), &workdir);
        fields_follow_move(FIELDS_OF(&c->state), &workdir);
        c->submission.common.texts.has_failed |= c->state.common.texts.has_failed;
    }
    cairn_workdir_free(&workdir);
    return status;
}

/* For --resume: takes the submission from DIR, without what was meant only for its first job. */
int call_recall_script(call *c)
{
    char only[CAIRN_PATH_BYTES];
    char given[CAIRN_PATH_BYTES];
    char dir[CAIRN_PATH_BYTES];
    cairn_strings options = {0};
    cairn_error error;

    if (c->operands[0] != NULL || request_has(&c->line.seen, "wrap") || request_has(&c->line.seen, "array")) {
        return REFUSE("--resume takes no script%s", c->syntax != NULL ? " and no array" : ", --wrap or --array");
    }
    const char *const named = request_value(&c->line.seen, "resume");
    const char *const resumed = named[0] != '\0' ? named : only;

    if (resumed == only && !cairn_cli_resumable_dir(submitter()->command, only)) {
        return CAIRN_EXIT_USAGE;
    }
    if (cairn_scheduler_plain_id(resumed, given) && access(resumed, F_OK) != 0 && !index_find(resumed, given)) {
        return call_fail(resumed, "neither a directory nor a job that Cairn knows; give the run's DIR");
    }
    if (!cairn_cli_locate(submitter()->command, resumed, given, NULL) || realpath(given, dir) == NULL) {
        return CAIRN_EXIT_FAILURE;
    }
    cairn_status status = cairn_rundir_check_owner(dir, &error);

    status = status == CAIRN_OK ? FIELDS_READ(dir, &c->submission, &error) : status;
    if (status != CAIRN_OK) {
        return status == CAIRN_E_NOT_FOUND
                   ? call_fail(dir, c->syntax != NULL ? "no job of `cairn qsub` has started here"
                                                      : "no job of `cairn sbatch` has started here")
                   : call_fail("", error.text);
    }
    if (submitter_of(c->submission.system) != submitter()) {
        return REFUSE("%s: the run was submitted to %s, with `cairn %s`", dir,
                      submitter_of(c->submission.system)->system->name, submitter_of(c->submission.system)->command);
    }
    c->submission.tasks = (optional_number){0};
    cairn_strings_free(&c->submission.warnings);
    FIELDS_EACH(option, c->submission.options) {
        if (run_find_option(option) == NULL || !run_is_one_time(run_find_option(option))) {
            cairn_strings_add(&options, "%s", option);
        }
    }
    cairn_strings_free(&c->submission.options);
    c->submission.options = options;
    FIELDS_SET(&c->submission, dir, "%s", dir);
    c->submission.continues = true;
    (void)FIELDS_READ(dir, &c->state, NULL);
    const cairn_status followed = follow_move(c, dir, &error);

    /* The user's streams replace those of the earlier job. Errors follow a new output. */
    if (request_has(&c->line.seen, "input")) {
        c->state.input = NULL;
    }
    if (request_has(&c->line.seen, "output")) {
        c->state.output = NULL;
    }
    if (request_has(&c->line.seen, "output") || request_has(&c->line.seen, "error")) {
        c->state.error = NULL;
    }
    submitter()->continue_job(&c->state, &c->submission, &c->words);
    if (script_path_is_edited(&c->submission)) {
        fprintf(stderr, "cairn: %s: warning: the script %s has changed, but the run keeps the earlier text\n",
                submitter()->command, c->submission.name);
    }
    (void)FIELDS_READ(dir, &c->queued, NULL);
    return followed == CAIRN_OK ? check_resumable(dir) : call_fail("", error.text);
}

/* The options that a resume has added are kept too. */
static int continue_run(call *c, const char *dir)
{
    batch_submission stored = {0};
    cairn_error error;

    if (FIELDS_READ(dir, &stored, &error) != CAIRN_OK || FIELDS_READ(dir, &c->state, &error) != CAIRN_OK) {
        FIELDS_FREE(&stored);
        return call_fail("", error.text);
    }
    for (size_t i = stored.options.count; i-- > 0;) { /* the last of a name counts */
        if (run_keeps_option(&c->submission.options, stored.options.items[i])) {
            cairn_strings_add(&c->submission.options, "%s", stored.options.items[i]);
        }
    }
    FIELDS_FREE(&stored);
    c->submission.continues = true;
    if (follow_move(c, dir, &error) != CAIRN_OK) {
        return call_fail("", error.text);
    }
    submitter()->continue_job(&c->state, &c->submission, &c->words);
    return CONTINUE;
}

/* Each task of an array decides for itself whether it continues (job/begin.c). */
static int continue_array(call *c, const char *dir)
{
    char path[CAIRN_PATH_BYTES];
    cairn_strings tasks = {0};

    c->submission.repeats = true;
    (void)(request_has(&c->seen, "test-only") || chain_list_tasks(dir, &tasks));
    FIELDS_EACH(task, tasks) {
        (void)cairn_stop_clear(task);
        (void)cairn_rundir_path(path, task, RUNDIR_SBATCH_QUEUED, NULL); /* it names the job of an earlier --resume */
        (void)unlink(path);
    }
    cairn_strings_free(&tasks);
    return CONTINUE;
}

/* A workflow tool, or a script that submits itself, means a new job with each call. */
int call_follow_repeated_line(call *c)
{
    const char *const workdir = request_value(&c->seen, "chdir");
    char parent[CAIRN_PATH_BYTES];
    char dir[CAIRN_PATH_BYTES];
    cairn_error error;

    if (c->resumes) {
        return CONTINUE;
    }
    repeat_describe(&c->queued, &c->submission, &c->seen);
    if (c->queued.variables.has_failed) {
        return call_fail("", "no memory for the environment");
    }
    if (c->stands_in || cairn_config_is_set(CONFIG_SUBMISSION)) {
        return CONTINUE;
    }
    if (cairn_path_absolute(parent, workdir != NULL ? workdir : c->submission.cwd, &error) != CAIRN_OK) {
        return call_fail("", error.text);
    }
    const int status = repeat_find(&c->queued, &c->submission, index_parent(parent, parent, false),
                                   request_has(&c->seen, "test-only"), dir);

    if (status != CONTINUE || dir[0] == '\0') {
        return status;
    }
    if (c->submission.dir == NULL) {
        FIELDS_SET(&c->submission, parent, "%s", parent);
    }
    FIELDS_SET(&c->submission, dir, "%s", dir);
    (void)FIELDS_READ(dir, &c->queued, NULL); /* the run keeps the variables with which it has begun */
    return request_has(&c->seen, "array") ? continue_array(c, dir) : continue_run(c, dir);
}
