/* Hands the submission to the batch system, and tells DIR of the new job. */
#include "command/cli/sbatch/call/call.h"

#include "command/cli/runs/directory.h"
#include "command/cli/sbatch/chain.h"
#include "command/cli/sbatch/index.h"
#include "command/cli/sbatch/request.h"
#include "command/cli/sbatch/script/path.h"
#include "foundation/rundir/claim/owner.h"
#include "foundation/rundir/requests/stop_request.h"

#include <unistd.h>

/* From now on the job's id leads to DIR. A working directory that is missing is not created. */
static void note_job(call *c, const char *id, char dir[CAIRN_PATH_BYTES])
{
    batch_queued *const queued = &c->queued;
    char workdir[CAIRN_PATH_BYTES];

    queued->token = c->submission.token;
    FIELDS_SET(queued, job, "%s", id);
    queued->system = c->submission.system;
    queued->is_array = request_has(&c->seen, "array");
    cairn_strings_free(&queued->words);
    (void)(c->submission.dir != NULL ? cairn_path_format(dir, NULL, "%s", c->submission.dir)
                                     : cairn_path_format(dir, NULL, "%s/%s", c->submission.parent, id));
    cairn_strings_add(&queued->words, "%s", submitter()->command);
    if (c->submission.name != NULL) {
        cairn_strings_add(&queued->words, "%s", c->submission.name);
    }
    fields_add_all(&queued->words, &c->submission.arguments);
    if ((c->submission.dir != NULL || access(cairn_path_parent(workdir, c->submission.parent), F_OK) == 0) &&
        cairn_rundir_make(dir, NULL) == CAIRN_OK) {
        (void)FIELDS_WRITE(dir, queued, &(cairn_error){0});
        runs_directory_publish(dir);
    }
    index_add(c->submission.index, id, dir);
}

static bool would_accept(call *c, const char *requeue)
{
    cairn_strings words = {0};
    char *output = NULL;

    fields_add_all(&words, &c->words);
    cairn_strings_add(&words, "--test-only");
    c->submission.requeue = requeue;
    const int status = submission_send(&c->submission, &words, CAIRN_CHILD_NULL, &output);

    free(output);
    cairn_strings_free(&words);
    return status == 0;
}

/* A site may reject the --requeue that Cairn has added. But an sbatch that has timed out may have
 * submitted its job, so two trials must show that cause. In this order, a controller that comes
 * back between them does not look like it. */
static int send_as_allowed(call *c, char **output)
{
    const bool was_chain = fields_equal(c->submission.requeue, "no");
    const int status = submission_send(&c->submission, &c->words, STDERR_FILENO, output);
    const bool is_chosen = was_chain || request_has(&c->seen, "requeue") || request_has(&c->seen, "no-requeue");
    const bool may_be_rejected = status != 0 && c->syntax == NULL && !is_chosen;

    if (!may_be_rejected || !would_accept(c, "no") || would_accept(c, "yes")) {
        return status;
    }
    fprintf(stderr,
            "cairn: sbatch: warning: this site rejects --requeue, so the job is submitted with --no-requeue. "
            "After each time limit the run continues under a new job id%s\n",
            c->stands_in ? ", which a workflow tool may take for a failure" : "");
    free(*output);
    c->submission.requeue = "no";
    return submission_send(&c->submission, &c->words, STDERR_FILENO, output);
}

int call_submit(call *c)
{
    const bool is_test = request_has(&c->seen, "test-only");
    const char *const wait = request_value(&c->seen, "wait");
    char id[CAIRN_JOB_ID_BYTES];
    char cluster[CAIRN_JOB_WORD_BYTES];
    char dir[CAIRN_PATH_BYTES];
    char *output = NULL;

    if (!is_test && c->submission.dir != NULL) {
        (void)cairn_stop_clear(c->submission.dir);
    }
    const int status = send_as_allowed(c, &output);
    const bool is_submitted =
        status == 0 && !is_test && output != NULL && submitter()->parse_submitted(output, id, cluster);

    if (is_submitted) {
        (void)(cluster[0] != '\0' && setenv("SLURM_CLUSTERS", cluster, 1));
        note_job(c, id, dir);
        script_path_check(&c->submission, id);
    }
    if (output != NULL && (!request_has(&c->seen, "quiet") || request_has(&c->seen, "parsable"))) {
        (void)fputs(output, stdout);
        (void)fflush(stdout);
    }
    free(output);
    const bool waits = wait != NULL && strcmp(wait, "0") != 0 && strcmp(wait, "no") != 0;

    if (status != 0 || is_test || !waits) {
        return status;
    }
    return is_submitted ? chain_wait(dir, id, c->syntax != NULL)
                        : call_fail("", "cannot wait for a job whose id was not printed");
}
