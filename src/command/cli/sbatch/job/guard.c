#include "command/cli/sbatch/job/guard.h"

#include "command/cli/sbatch/chain.h"
#include "command/scheduler/nodelist.h"
#include "foundation/base/duration.h"
#include "foundation/base/parse.h"
#include "foundation/base/text.h"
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
    const slurm_start start = slurm_this_start();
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
static bool has_other_nodes(const slurm_job *job, const char *list, uint64_t needed)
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
static bool exclude(char *const *words, const slurm_job *job)
{
    char id[SLURM_ID_BYTES + 8];
    char option[SLURM_LIST_BYTES + SLURM_NAME_BYTES];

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
    slurm_job job;

    for (;;) {
        cairn_sleep(1);
        if (!slurm_read_job(words[JOB], &job) || slurm_job_is(&job, "COMPLETING") || slurm_job_is(&job, "REQUEUED") ||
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
static bool requeue(char *const *words, const slurm_start *start, const slurm_job *job)
{
    char name[2 * SLURM_ID_BYTES];
    char option[SLURM_NAME_BYTES];
    char helper[SLURM_ID_BYTES];

    (void)snprintf(name, sizeof name, "cairn-%s", start->id);
    (void)snprintf(option, sizeof option, "--exclude=%s", words[HOST]);
    const bool holds = slurm_submit_helper(
        job, name, option,
        CAIRN_ARGV("release", words[JOB], words[RESTARTS], words[HOST], words[NODES], words[LOG], "", ""), helper);

    if (slurm_requeue(start, holds) == SLURM_REQUEUED) {
        return guard_release(words) == CAIRN_EXIT_OK;
    }
    if (holds) {
        (void)slurm_call(CAIRN_ARGV("scancel", helper), NULL);
    }
    return false;
}

/* The successor starts when this job is over, and must not take that for the user's scancel. */
static void leave_to_successor(const char *dir, const slurm_start *start)
{
    cairn_strings state = {0};
    cairn_strings submission = {0};

    if (fields_read(dir, RUNDIR_SBATCH_STATE, &state, NULL) == CAIRN_OK && fields_equal(&state, "job", start->id) &&
        (fields_get(&state, "next") != NULL ||
         (fields_read(dir, RUNDIR_SBATCH_SUBMISSION, &submission, NULL) == CAIRN_OK &&
          chain_extend(dir, &submission, &state)))) {
        fields_set(&state, "continues", "1");
        (void)fields_write(dir, RUNDIR_SBATCH_STATE, &state, NULL);
        chain_hand_over(dir, &state);
        (void)slurm_call(CAIRN_ARGV("scancel", start->id), NULL);
    }
    cairn_strings_free(&state);
    cairn_strings_free(&submission);
}

int guard_watch(char *const *words)
{
    slurm_start start = {.restarts = cairn_leading_u64(words[RESTARTS], 0)};
    double period = cairn_leading_real(GUARD_SECONDS, 0);
    slurm_job job;

    (void)snprintf(start.id, sizeof start.id, "%s", words[JOB]);
    (void)cairn_parse_duration(words[PERIOD], 0.01, 1e9, &period);
    do {
        cairn_sleep(period);
        /* A step that began as its job ended has missed its SIGTERM, and would hold the node. */
        if (slurm_read_job(start.id, &job) && (slurm_job_is(&job, "COMPLETING") || !slurm_job_is_active(&job))) {
            return CAIRN_EXIT_OK;
        }
    } while (!slurm_job_is(&job, "RUNNING") || job.nodes[0] == '\0' || is_listed(job.nodes, words[HOST]));

    (void)signal(SIGTERM, SIG_IGN); /* the job's end includes this step */
    slurm_log(words[LOG], start.id, "%s, the node of the batch script, is lost; %s", words[HOST],
              job.forbids_requeue ? "ending this job" : "requeueing");
    if ((job.forbids_requeue || !requeue(words, &start, &job)) && words[DIR][0] != '\0') {
        leave_to_successor(words[DIR], &start);
    }
    return CAIRN_EXIT_OK;
}
