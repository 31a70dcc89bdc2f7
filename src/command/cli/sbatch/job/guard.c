#include "command/cli/sbatch/job/guard.h"

#include "command/cli/sbatch/chain.h"
#include "command/cli/sbatch/job/course.h"
#include "command/scheduler/nodelist.h"
#include "foundation/base/duration.h"
#include "foundation/base/invariant.h"
#include "foundation/base/parse.h"
#include "foundation/base/text.h"
#include "foundation/os/debug_log.h"
#include "foundation/os/proc.h"
#include "foundation/os/time.h"

#include <inttypes.h>

/* The arguments: the job's id and restarts, the batch node, the number of nodes at the start, and
 * those of guard_start. */
enum { JOB, RESTARTS, HOST, NODES, LOG, DIR, PERIOD };

pid_t guard_start(const char *log, const char *dir, const char *period)
{
    const char *const host = getenv("SLURMD_NODENAME");
    const char *const list = getenv("SLURM_JOB_NODELIST");
    const cairn_scheduler_start start = cairn_scheduler_this_start();
    char cairn[CAIRN_PATH_BYTES];
    char restarts[24];
    char count[24];
    cairn_nodelist nodes;
    pid_t pid = 0;

    if (host == NULL || list == NULL || !cairn_proc_program(0, cairn) ||
        cairn_nodelist_parse(&nodes, list, NULL) != CAIRN_OK) {
        return 0;
    }
    (void)snprintf(restarts, sizeof restarts, "%" PRIu64, start.restarts);
    (void)snprintf(count, sizeof count, "%u", nodes.count);
    if (nodes.count > 1) {
        const char *const last = nodes.names[nodes.count - 1];
        const cairn_child srun = {
            .argv = CAIRN_ARGV("srun", "--quiet", "--mpi=none", "--nodes=1", "--ntasks=1", "--input=none", "--nodelist",
                               strcmp(last, host) != 0 ? last : nodes.names[0], cairn, "slurm-job", "guard", start.id,
                               restarts, host, count, log, dir, period),
            .env = CAIRN_ARGV("SLURM_OVERLAP=1"),
            .fds = {{0, CAIRN_CHILD_NULL}, {1, CAIRN_CHILD_NULL}, {2, CAIRN_CHILD_NULL}},
            .new_group = true,
            .death_signal = SIGTERM};

        (void)cairn_child_start(&srun, &pid, NULL);
    }
    cairn_nodelist_free(&nodes);
    return pid;
}

static bool has_node(const cairn_nodelist *nodes, const char *name)
{
    for (uint32_t i = 0; i < nodes->count; i++) {
        if (strcmp(nodes->names[i], name) == 0) {
            return true;
        }
    }
    return false;
}

static bool is_listed(const char *list, const char *name)
{
    cairn_nodelist nodes;
    const bool has = cairn_nodelist_parse(&nodes, list, NULL) == CAIRN_OK && has_node(&nodes, name);

    cairn_nodelist_free(&nodes);
    return has;
}

/* Whether the job's partitions have `needed` nodes outside of `list`. */
static bool has_other_nodes(const cairn_scheduler_job *job, const char *list, uint64_t needed)
{
    cairn_nodelist seen;
    char *names = NULL;

    if (cairn_nodelist_parse(&seen, list, NULL) == CAIRN_OK &&
        slurm_call(CAIRN_ARGV("sinfo", "--noheader", "--Node", "--format=%N", "--partition", job->partition), &names)) {
        for (char *rest = names, *name; needed > 0 && (name = strsep(&rest, "\n")) != NULL;) {
            needed -= name[0] != '\0' && !has_node(&seen, name) && cairn_nodelist_add(&seen, name);
        }
    }
    cairn_nodelist_free(&seen);
    free(names);
    return needed == 0;
}

/* If the lost node comes back, its slurmd takes the old start of the job for alive. It refuses the
 * new one, and Slurm drains the node and holds the job. So the new start goes elsewhere, if it
 * can. */
static bool exclude(char *const *words, const cairn_scheduler_job *job)
{
    char id[CAIRN_JOB_ID_BYTES + 8];
    char option[CAIRN_JOB_LIST_BYTES + CAIRN_JOB_WORD_BYTES];

    if (is_listed(job->excluded, words[HOST])) {
        return true;
    }
    (void)snprintf(id, sizeof id, "JobId=%s", words[JOB]);
    (void)snprintf(option, sizeof option, "ExcNodeList=%s%s%s", job->excluded, job->excluded[0] != '\0' ? "," : "",
                   words[HOST]);
    if (has_other_nodes(job, strchr(option, '=') + 1, cairn_leading_u64(words[NODES], 1))) {
        return slurm_call(CAIRN_ARGV("scontrol", "update", id, option), NULL);
    }
    slurm_log(words[LOG], words[JOB],
              "it may come back to %s: there are not enough other nodes. If Slurm holds it then: scontrol release %s",
              words[HOST], words[JOB]);
    return true;
}

int guard_release(char *const *words)
{
    cairn_scheduler_job job;

    for (;;) {
        cairn_sleep(1);
        if (!cairn_scheduler_read_job(words[JOB], &job) || slurm_job_is(&job, "COMPLETING") ||
            slurm_job_is(&job, "REQUEUED") ||
            (slurm_job_is_active(&job) && job.restarts == cairn_leading_u64(words[RESTARTS], 0))) {
            continue;
        }
        if (!slurm_job_is(&job, "PENDING") ||
            (exclude(words, &job) &&
             (!job.is_held || slurm_call(CAIRN_ARGV("scontrol", "release", words[JOB]), NULL)))) {
            return CAIRN_EXIT_OK;
        }
    }
}

/* Without slurmdbd, Slurm lets nobody update a job that has lost a node until its old start is
 * over, and the guard is a part of that. So the job is requeued in a held state, and either the
 * guard or a small job excludes the node and releases it. */
static bool requeue(char *const *words, const cairn_scheduler_start *start, const cairn_scheduler_job *job)
{
    char name[2 * CAIRN_JOB_ID_BYTES];
    char option[CAIRN_JOB_WORD_BYTES];
    char helper[CAIRN_JOB_ID_BYTES];

    (void)snprintf(name, sizeof name, "cairn-%s", start->id);
    (void)snprintf(option, sizeof option, "--exclude=%s", words[HOST]);
    const bool holds = slurm_submit_helper(
        job, name, option,
        CAIRN_ARGV("release", words[JOB], words[RESTARTS], words[HOST], words[NODES], words[LOG], "", ""), helper);

    if (cairn_scheduler_requeue(start, holds) == FATE_REQUEUED) {
        return guard_release(words) == CAIRN_EXIT_OK;
    }
    if (holds) {
        (void)slurm_call(CAIRN_ARGV("scancel", helper), NULL);
    }
    return false;
}

static bool submit_successor(const char *dir, cairn_strings *state)
{
    cairn_strings submission = {0};
    const bool is_read = fields_read(dir, RUNDIR_SBATCH_SUBMISSION, &submission, NULL) == CAIRN_OK;
    const bool is_submitted = is_read && chain_extend(dir, &submission, state);

    cairn_strings_free(&submission);
    return is_submitted;
}

/* Carries out an action of course.h, and returns its answer. `dir` is "" for slurm/cairn.sh. */
static int act(job_action action, char *const *words, const cairn_scheduler_start *start,
               const cairn_scheduler_job *job, cairn_strings *state)
{
    const char *const dir = words[DIR];

    switch (action) {
    case JOB_REQUEUE:
        return requeue(words, start, job) ? FATE_REQUEUED : FATE_RUNNING;
    case JOB_READ_STATE:
        return dir[0] != '\0' && fields_read(dir, RUNDIR_SBATCH_STATE, state, NULL) == CAIRN_OK &&
               fields_equal(state, "job", start->id);
    case JOB_SUBMIT_SUCCESSOR:
        return submit_successor(dir, state);
    case JOB_RECORD_CONTINUES:
        fields_set(state, "continues", "1");
        return fields_write(dir, RUNDIR_SBATCH_STATE, state, NULL) == CAIRN_OK;
    case JOB_HAND_OVER:
        chain_hand_over(dir, state);
        return 0;
    case JOB_CANCEL_JOB:
        return slurm_call(CAIRN_ARGV("scancel", start->id), NULL);
    default:
        cairn_broken("no action \"%s\" in a guard", job_action_text(action));
    }
}

static void act_on_loss(char *const *words, const cairn_scheduler_start *start, const cairn_scheduler_job *job)
{
    job_course course = {.exit_status = JOB_UNDECIDED};
    job_facts facts = {.forbids_requeue = job->forbids_requeue};
    cairn_strings state = {0};

    job_course_begin(&course, &facts, JOB_ON_NODE_LOST);
    while (course.action != JOB_NOTHING) {
        const int answer = act(course.action, words, start, job, &state);

        CAIRN_DEBUG(DEBUG_BATCH, "%s: %s (answer %d)", course.why, job_action_text(course.action), answer);
        facts.has_successor = fields_get(&state, "next") != NULL;
        job_course_step(&course, &facts, answer);
    }
    cairn_strings_free(&state);
}

int guard_watch(char *const *words)
{
    cairn_scheduler_start start = {.restarts = cairn_leading_u64(words[RESTARTS], 0)};
    double period = cairn_leading_real(GUARD_SECONDS, 0);
    cairn_scheduler_job job;

    (void)snprintf(start.id, sizeof start.id, "%s", words[JOB]);
    (void)cairn_parse_duration(words[PERIOD], 0.01, 1e9, &period);
    do {
        cairn_sleep(period);
        /* A step that began as its job ended has missed its SIGTERM, and would hold the node. */
        if (cairn_scheduler_read_job(start.id, &job) &&
            (slurm_job_is(&job, "COMPLETING") || !slurm_job_is_active(&job))) {
            return CAIRN_EXIT_OK;
        }
    } while (!slurm_job_is(&job, "RUNNING") || job.nodes[0] == '\0' || is_listed(job.nodes, words[HOST]));

    (void)signal(SIGTERM, SIG_IGN); /* the job's end includes this step */
    slurm_log(words[LOG], start.id, "%s, the node of the batch script, is lost; %s", words[HOST],
              job.forbids_requeue ? "ending this job" : "requeueing");
    act_on_loss(words, &start, &job);
    return CAIRN_EXIT_OK;
}
