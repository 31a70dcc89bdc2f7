/* Notices the loss of the batch node, on which the job's script runs (guard.h). guard_keep, on that
 * node, starts a guard on each other node with srun. Each guard asks Slurm at intervals whether the
 * job still has the batch node (guard_watch). If not, the guard on the last node that is left
 * requeues the job, or hands the run to a successor and cancels the job, as course.c decides. */
#include "command/cli/sbatch/job/guard.h"

#include "command/cli/sbatch/chain.h"
#include "command/cli/sbatch/job/course.h"
#include "command/scheduler/nodelist.h"
#include "command/supervisor/launcher/allocation_state.h"
#include "foundation/base/duration.h"
#include "foundation/base/invariant.h"
#include "foundation/base/parse.h"
#include "foundation/base/text.h"
#include "foundation/os/debug_log.h"
#include "foundation/os/proc.h"
#include "foundation/os/time.h"

#include <inttypes.h>
#include <math.h>

/* The arguments: the job's id and restarts, the batch node, the number of nodes at the start, and
 * those of guard_keep. */
enum { JOB, RESTARTS, HOST, NODES, LOG, DIR, PERIOD };

#define PAUSE_SECONDS_MAX 600.0 /* before the next guard, if guards keep failing */

static double seconds_of(const char *period)
{
    double seconds = cairn_leading_real(GUARD_SECONDS, 0);

    (void)cairn_parse_duration(period, 0.01, 1e9, &seconds);
    return seconds;
}

/* Starts a job step with a guard on each of `count` nodes, and returns the pid of its srun, or 0. The
 * step outlasts the loss of a node, but not a guard that fails. */
static pid_t start_guards(const char *const *words, const char *name, uint32_t count, const char *option,
                          const char *nodes)
{
    char cairn[CAIRN_PATH_BYTES];
    char tasks[24];
    pid_t pid = 0;
    const cairn_child srun = {.argv = CAIRN_ARGV("srun", "--quiet", "--mpi=none", "--input=none", "--no-kill",
                                                 "--kill-on-bad-exit=1", "--job-name", name, "--nodes", tasks,
                                                 "--ntasks", tasks, option, nodes, cairn, "slurm-job", "guard",
                                                 words[JOB], words[RESTARTS], words[HOST], words[NODES], words[LOG],
                                                 words[DIR], words[PERIOD]),
                              .env = CAIRN_ARGV("SLURM_OVERLAP=1"),
                              .fds = {{0, CAIRN_CHILD_NULL}, {1, CAIRN_CHILD_NULL}, {2, CAIRN_CHILD_NULL}},
                              .new_group = true,
                              .death_signal = SIGTERM};

    (void)snprintf(tasks, sizeof tasks, "%u", count);
    return count > 0 && cairn_proc_program(0, cairn) && cairn_child_start(&srun, &pid, NULL) == CAIRN_OK ? pid : 0;
}

/* Runs a guard on each node of `list` but the batch node, until the first has ended. That one has a
 * step of its own, by which squeue shows where it is. Returns false if there is no other node. */
static bool run_guards(const char *const *words, const char *list)
{
    char taken[2 * CAIRN_HOST_NAME_BYTES];
    cairn_nodelist nodes;
    const bool has_other = cairn_nodelist_parse(&nodes, list, NULL) == CAIRN_OK && nodes.count > 1;

    if (has_other) {
        const bool ends_with_batch_node = strcmp(nodes.names[nodes.count - 1], words[HOST]) == 0;
        const char *const node = nodes.names[nodes.count - (ends_with_batch_node ? 2 : 1)];
        const pid_t first = start_guards(words, "cairn", 1, "--nodelist", node);

        (void)snprintf(taken, sizeof taken, "%s,%s", words[HOST], node);
        const pid_t others = start_guards(words, "cairn-reserve", nodes.count - 2, "--exclude", taken);

        if (first > 0) {
            (void)cairn_child_wait(first);
        }
        if (others > 0) {
            (void)kill(others, SIGTERM);
            (void)cairn_child_wait(others);
        }
    }
    cairn_nodelist_free(&nodes);
    return has_other;
}

/* A job may have only so many steps. If one fails at once, the pause after it grows. */
static void replace_guards(const char *const *words, const cairn_scheduler_start *start, const char *list)
{
    const double period = seconds_of(words[PERIOD]);
    cairn_scheduler_job job;
    double pause = 0;

    for (;;) {
        const double began = cairn_monotonic();
        cairn_scheduler_fate fate;

        if (!run_guards(words, list)) {
            return;
        }
        pause = cairn_monotonic() - began < period ? fmin(fmax(2 * pause, 1), PAUSE_SECONDS_MAX) : 0;
        cairn_sleep(pause);
        while ((fate = cairn_scheduler_fate_of(start, &job)) == FATE_SILENT) {
            cairn_sleep(period);
        }
        if (fate != FATE_RUNNING) {
            return;
        }
        slurm_log(words[LOG], start->id, "the guards of the batch node have ended; the job now has %s", job.nodes);
        list = job.nodes;
    }
}

void guard_keep(const char *log, const char *dir, const char *period)
{
    const char *const host = getenv("SLURMD_NODENAME");
    const char *const list = getenv("SLURM_JOB_NODELIST");
    const cairn_scheduler_start start = cairn_scheduler_this_start();
    char restarts[24];
    char count[24];
    cairn_nodelist nodes;

    if (host == NULL || list == NULL || cairn_nodelist_parse(&nodes, list, NULL) != CAIRN_OK) {
        return;
    }
    (void)snprintf(restarts, sizeof restarts, "%" PRIu64, start.restarts);
    (void)snprintf(count, sizeof count, "%u", nodes.count);
    cairn_nodelist_free(&nodes);
    replace_guards(CAIRN_ARGV(start.id, restarts, host, count, log, dir, period), &start, list);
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
static cairn_scheduler_fate requeue(char *const *words, const cairn_scheduler_start *start,
                                    const cairn_scheduler_job *job)
{
    char name[2 * CAIRN_JOB_ID_BYTES];
    char option[CAIRN_JOB_WORD_BYTES];
    char helper[CAIRN_JOB_ID_BYTES];

    (void)snprintf(name, sizeof name, "cairn-%s", start->id);
    (void)snprintf(option, sizeof option, "--exclude=%s", words[HOST]);
    const bool holds = slurm_submit_helper(
        job, name, option,
        CAIRN_ARGV("release", words[JOB], words[RESTARTS], words[HOST], words[NODES], words[LOG], "", ""), helper);

    const cairn_scheduler_fate fate = cairn_scheduler_requeue(start, holds);

    if (fate == FATE_REQUEUED) {
        (void)guard_release(words);
    } else if (holds && fate != FATE_SILENT) { /* a silent Slurm may have requeued the job */
        (void)slurm_call(CAIRN_ARGV("scancel", helper), NULL);
    }
    return fate;
}

static bool submit_successor(const char *dir, batch_state *state)
{
    batch_submission submission = {0};
    const bool is_read = FIELDS_READ(dir, &submission, NULL) == CAIRN_OK;
    const bool is_submitted = is_read && chain_extend(dir, &submission, state);

    FIELDS_FREE(&submission);
    return is_submitted;
}

/* Carries out an action of course.h, and returns its answer. `dir` is "" for slurm/cairn.sh. */
static int act(const job_course *course, char *const *words, const cairn_scheduler_start *start,
               const cairn_scheduler_job *job, batch_state *state)
{
    const char *const dir = words[DIR];

    switch (course->action) {
    case JOB_REQUEUE:
        return (int)requeue(words, start, job);
    case JOB_READ_STATE:
        return dir[0] != '\0' && FIELDS_READ(dir, state, NULL) == CAIRN_OK && fields_equal(state->job, start->id);
    case JOB_SUBMIT_SUCCESSOR:
        return submit_successor(dir, state);
    case JOB_RECORD_CONTINUES:
        state->continues = true;
        return FIELDS_WRITE(dir, state, NULL) == CAIRN_OK;
    case JOB_HAND_OVER:
        chain_hand_over(dir, state);
        return 0;
    case JOB_ANNOUNCE_END:
        slurm_log(words[LOG], start->id, "%s; cancelling it", course->why);
        return 0;
    case JOB_CANCEL_JOB:
        return slurm_call(CAIRN_ARGV("scancel", start->id), NULL);
    default:
        cairn_broken("no action \"%s\" in a guard", job_action_text(course->action));
    }
}

/* Returns whether Slurm is ending this start. */
static bool act_on_loss(char *const *words, const cairn_scheduler_start *start, const cairn_scheduler_job *job)
{
    job_course course = {.exit_status = JOB_UNDECIDED};
    job_facts facts = {.forbids_requeue = job->forbids_requeue};
    batch_state state = {0};

    job_course_begin(&course, &facts, JOB_ON_NODE_LOST);
    while (course.action != JOB_NOTHING) {
        const int answer = act(&course, words, start, job, &state);

        CAIRN_DEBUG(DEBUG_BATCH, "%s: %s (answer %d)", course.why, job_action_text(course.action), answer);
        facts.has_successor = state.next != NULL;
        job_course_step(&course, &facts, answer);
    }
    FIELDS_FREE(&state);
    return !course.must_repeat;
}

/* The last node has the first guard, since the batch node is most likely to fail with its
 * neighbours. All guards are ahead of one whose node is not in `list`. */
static uint32_t count_ahead(const char *list, const char *batch_node)
{
    const char *const own = getenv("SLURMD_NODENAME");
    cairn_nodelist nodes = {0};
    uint32_t ahead = 0;

    if (own != NULL && list != NULL && cairn_nodelist_parse(&nodes, list, NULL) == CAIRN_OK) {
        for (uint32_t i = nodes.count; i > 0 && strcmp(nodes.names[i - 1], own) != 0; i--) {
            ahead += strcmp(nodes.names[i - 1], batch_node) != 0;
        }
    }
    cairn_nodelist_free(&nodes);
    return ahead;
}

/* A guard goes on until its start is over, since Slurm may not have heard its requests. A step that
 * began as its job ended has missed its SIGTERM, and would hold the node. */
int guard_watch(char *const *words)
{
    cairn_scheduler_start start = {.restarts = cairn_leading_u64(words[RESTARTS], 0)};
    uint32_t ahead = count_ahead(getenv("SLURM_JOB_NODELIST"), words[HOST]);
    cairn_idle idle = {0};
    cairn_scheduler_job job;

    (void)snprintf(start.id, sizeof start.id, "%s", words[JOB]);
    for (;;) {
        cairn_sleep(cairn_idle_guard_periods(ahead) * seconds_of(words[PERIOD]));
        const cairn_allocation_state state = cairn_allocation_ask_state(start.id, 0, words[HOST], &job);

        if (state == CAIRN_ALLOCATION_ENDED || job.restarts > start.restarts) {
            return CAIRN_EXIT_OK;
        }
        ahead = state != CAIRN_ALLOCATION_UNKNOWN ? count_ahead(job.nodes, words[HOST]) : ahead;
        if (cairn_idle_decide_as_guard(&idle, state, ahead) == CAIRN_IDLE_GIVE_UP) {
            (void)signal(SIGTERM, SIG_IGN); /* the job's end includes this step */
            slurm_log(words[LOG], start.id, "%s, the node of the batch script, is lost; %s", words[HOST],
                      job.forbids_requeue ? "ending this job" : "requeueing");
            if (act_on_loss(words, &start, &job)) {
                return CAIRN_EXIT_OK;
            }
        }
    }
}
