/* What `cairn sbatch` needs of Slurm (../submitter.h). A run normally keeps its job, which is
 * requeued before each time limit. Where the user or the site forbids that, it becomes a chain
 * (../chain.h). */
#include "command/cli/sbatch/dependency.h"
#include "command/cli/sbatch/submission.h"
#include "foundation/base/text.h"

#include <math.h>
#include <unistd.h>

#define CHECK_SECONDS 60 /* Slurm looks at the time limits twice in this time */

static bool read_cluster(char name[CAIRN_JOB_WORD_BYTES])
{
    const char *const own = getenv("SLURM_CLUSTERS") == NULL ? getenv("SLURM_CLUSTER_NAME") : NULL;

    if (own == NULL) {
        return slurm_setting("ClusterName", name);
    }
    (void)snprintf(name, CAIRN_JOB_WORD_BYTES, "%s", own);
    return true;
}

/* ---------------------------------------------------------------- submitting */

static void prepare_call(const batch_submission *submission, cairn_strings *argv, cairn_strings *environment)
{
    batch_signal user = {0};

    (void)(submission->signal != NULL && request_parse_signal(submission->signal, &user));
    const double seconds = fmin(submission_lead(submission) + user.seconds + CHECK_SECONDS, UINT16_MAX);

    cairn_strings_add(argv, "--open-mode=append");
    /* With R, the time also says how far the job may overlap a reservation. */
    cairn_strings_add(argv, "--signal=%sB:%d@%.0f", user.may_overlap_reservation ? "R" : "", SUBMISSION_WAKE_SIGNAL,
                      user.may_overlap_reservation ? user.seconds : seconds);
    slurm_leave_job(environment);
}

/* sbatch would take a single % for a pattern. */
static void add_option(cairn_strings *words, const char *name, const char *value)
{
    cairn_pack word = {0};

    if (value == NULL) {
        return;
    }
    cairn_pack_printf(&word, "--%s=", name);
    for (const char *at = value; *at != '\0'; at++) {
        cairn_pack_printf(&word, "%c%s", *at, *at == '%' ? "%" : "");
    }
    cairn_strings_take(words, &word);
}

static void continue_job(const batch_state *state, batch_submission *submission, cairn_strings *words)
{
    (void)submission;
    add_option(words, "input", state->input);
    add_option(words, "output", state->output);
    add_option(words, "error", state->error);
    add_option(words, "array", state->task);
}

static char *list_queue(const char *format, bool has_each_task)
{
    char user[32];
    char *output = NULL;

    (void)snprintf(user, sizeof user, "--user=%u", (unsigned)getuid());
    if (!slurm_call(CAIRN_ARGV("squeue", "--noheader", "--all", user, format, has_each_task ? "--array" : NULL),
                    &output)) {
        free(output);
        return NULL;
    }
    return output != NULL ? output : strdup("");
}

static char *list_jobs(void)
{
    return list_queue("--format=%i", true);
}

static void cancel(const char *id)
{
    (void)slurm_call(CAIRN_ARGV("scancel", id), NULL);
}

static void enter_job(batch_submission *submission)
{
    const char *const mode = submission->open_mode;

    /* sbatch hands its --open-mode down to srun. */
    (void)(mode != NULL ? setenv("SLURM_OPEN_MODE", (char[]){mode[0], '\0'}, 1) : unsetenv("SLURM_OPEN_MODE"));
    /* --export would also hold for each srun with which Cairn launches. */
    (void)setenv("SLURM_EXPORT_ENV", "ALL", 1);
}

/* ---------------------------------------------------------------- chains */

static void add_predecessor(const batch_state *state, cairn_strings *words)
{
    cairn_strings_add(words, "--parsable");
    cairn_strings_add(words, "--dependency=afterany:%s", state->job);
    if (state->excluded != NULL) { /* job/unfit.c */
        cairn_strings_add(words, "--exclude=%s", state->excluded);
    }
}

static char *list_dependents(bool has_each_task)
{
    return list_queue("--format=%i %E %j", has_each_task);
}

static bool set_dependencies(const char *id, const char *list)
{
    cairn_strings words = {0};

    cairn_strings_add(&words, "JobId=%s", id);
    cairn_strings_add(&words, "Dependency=%s", list);
    const bool is_set =
        !words.has_failed && slurm_call(CAIRN_ARGV("scontrol", "update", words.items[0], words.items[1]), NULL);

    cairn_strings_free(&words);
    return is_set;
}

static bool submit_gate(const char *name, const char *dir, const char *array, const char *after,
                        char id[CAIRN_JOB_ID_BYTES])
{
    cairn_pack option = {0};
    cairn_scheduler_job job;

    cairn_pack_printf(&option, "--dependency=afterany:%s", after);
    const bool is_submitted =
        cairn_scheduler_read_job(cairn_scheduler_this_start().id, &job) && cairn_pack_string(&option) != NULL &&
        slurm_submit_helper(&job, name, (const char *)option.data, CAIRN_ARGV("gate", dir, array), id);

    free(option.data);
    return is_submitted;
}

static const submitter_chains chains = {
    .has_single_tasks = true,
    .add_predecessor = add_predecessor,
    .list_dependents = list_dependents,
    .rewrite = dependency_rewrite,
    .set_dependencies = set_dependencies,
    .submit_gate = submit_gate,
};

const cairn_scheduler_submitter cairn_slurm_submitter = {
    .system = &cairn_slurm,
    .command = "sbatch",
    .read_cluster = read_cluster,
    .prepare_call = prepare_call,
    .continue_job = continue_job,
    .parse_submitted = slurm_parse_submitted,
    .list_jobs = list_jobs,
    .cancel = cancel,
    .chains = &chains,
    .enter_job = enter_job,
    .stop_signals = 1U << SIGTERM,
};
