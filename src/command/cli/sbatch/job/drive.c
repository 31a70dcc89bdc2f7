/* Carries out what course.h decides about a start. That core does no I/O: job_drive gives it the
 * facts from the state, carries out the one action that it names, and returns the answer, until it
 * names none. `act` has the actions on DIR, and `ask` those that need the batch system. Before a
 * time limit, for example, the core has the job's fate asked for, the stop request read, and the
 * job requeued. */
#include "command/cli/sbatch/job/start.h"

#include "command/cli/sbatch/contents.h"
#include "command/supervisor/launcher/allocation.h"
#include "foundation/base/invariant.h"
#include "foundation/base/parse.h"
#include "foundation/os/debug_log.h"
#include "foundation/os/time.h"
#include "foundation/rundir/requests/stop_request.h"
#include "foundation/rundir/state.h"

#define NODE_POLL_SECONDS 3.0
#define NODE_WAIT_SECONDS 600.0 /* twice the default of SlurmdTimeout */

static cairn_status save(job *j, cairn_error *error)
{
    return FIELDS_WRITE(j->dir, &j->state, error);
}

/* Returns the exit status of a start that cannot do without `write`. */
static int require(job *j, cairn_status (*write)(job *j, cairn_error *error))
{
    cairn_error error;
    const cairn_status status = write(j, &error);

    if (status != CAIRN_OK) {
        slurm_log(NULL, j->start.id, "%s", error.text);
    }
    return cairn_exit_code(status);
}

static cairn_stop_kind read_stop(const job *j)
{
    char by[128];

    return cairn_stop_read(j->dir, by, sizeof by);
}

/* On a node that was cut off, this start may outlive the beginning of the next one. So may any
 * after `qmod -rj` on Grid Engine, which counts no restarts. The state's count tells it there. */
static bool is_superseded(const job *j)
{
    batch_state stored = {0};
    const bool is = FIELDS_READ(j->dir, &stored, NULL) == CAIRN_OK &&
                    (!fields_equal(stored.job, j->start.id) || stored.continues ||
                     stored.restarts != j->start.restarts || stored.starts != j->state.starts);

    FIELDS_FREE(&stored);
    return is;
}

static bool runs_with_failed_node(const job *j)
{
    cairn_scheduler_job said;
    cairn_allocation now = {0};
    cairn_hosts failed = {.hostfile = ""};
    bool is_found = false;

    if (cairn_scheduler_fate_of(&j->start, &said) == FATE_RUNNING &&
        cairn_nodelist_parse(&now.nodes, said.nodes, NULL) == CAIRN_OK) {
        (void)cairn_allocation_find_lost(&now, &failed, &(cairn_console){.out = -1, .err = -1});
    }
    for (uint32_t i = 0; i < now.nodes.count; i++) {
        is_found = is_found || cairn_hosts_is_lost(&failed, now.nodes.names[i]);
    }
    cairn_nodelist_free(&failed.lost);
    cairn_allocation_free(&now);
    return is_found;
}

/* The job cannot leave a node that does not respond until Slurm sets that down. If it was requeued
 * before, Slurm starts it in that instant, without the usual delay, and that start may fail. */
static void await_node_down(const job *j)
{
    const double until = cairn_monotonic() + NODE_WAIT_SECONDS;

    if (!cairn_rundir_has(j->dir, RUNDIR_LOST_HOSTS) || read_stop(j) != CAIRN_STOP_NONE) {
        return;
    }
    while (runs_with_failed_node(j) && cairn_monotonic() < until) {
        cairn_sleep(NODE_POLL_SECONDS);
    }
}

static cairn_scheduler_fate ask_fate(job *j)
{
    const bool can_explain = j->course.event == JOB_ON_SIGTERM && submitter()->explain_signal != NULL;
    const cairn_scheduler_fate explained = can_explain ? submitter()->explain_signal(j->excess) : FATE_RUNNING;
    cairn_scheduler_job said;
    const cairn_scheduler_fate fate = cairn_scheduler_fate_of(&j->start, &said);

    if (explained != FATE_RUNNING && (fate == FATE_RUNNING || fate == FATE_SILENT)) {
        return explained;
    }
    j->excess[0] = '\0';
    return fate;
}

/* Carries out a request to the batch system, and returns its answer. */
static int ask(job *j)
{
    cairn_scheduler_job said;

    switch (j->course.action) {
    case JOB_ASK_PREDECESSOR:
        return cairn_scheduler_read_job(j->submission.follows, &said) && slurm_job_is(&said, "CANCELLED") &&
               !said.is_interrupted;
    case JOB_ASK_IF_CHAINED:
        return cairn_scheduler_read_job(j->start.id, &said) && said.forbids_requeue;
    case JOB_ASK_FATE:
        return (int)ask_fate(j);
    case JOB_ASK_SUCCESSOR:
        return cairn_scheduler_read_job(j->state.next, &said) && !said.is_active;
    case JOB_REQUEUE:
        if (submitter()->chains == NULL || !submitter()->chains->is_only_way) {
            NOTE("%s; requeueing", j->course.why);
        }
        return (int)cairn_scheduler_requeue(&j->start, job_again_holds(j));
    case JOB_AWAIT_SYSTEM:
        NOTE("the batch system does not respond");
        j->silent_since = j->silent_since > 0 ? j->silent_since : cairn_monotonic();
        return cairn_scheduler_pause(j->silent_since);
    case JOB_SUBMIT_SUCCESSOR:
        return chain_extend(j->dir, &j->submission, &j->state);
    case JOB_CHOOSE_NODES:
        job_explain_unfit(j, j->log);
        return job_choose_nodes(j);
    case JOB_EXCLUDE_NODES:
        job_exclude_nodes(j);
        return 0;
    case JOB_HAND_OVER:
        chain_hand_over(j->dir, &j->state);
        return 0;
    case JOB_END_CHAIN:
        chain_end(j->dir, &j->state);
        NOTE("the run ends with status %d", j->course.exit_status);
        return 0;
    case JOB_AWAIT_NODE_DOWN:
        await_node_down(j);
        return 0;
    default:
        cairn_broken("no action \"%s\" in a start", job_action_text(j->course.action));
    }
}

/* Such a command begins again in each start, so only a longer start gets past it. */
static void name_obstacle(const job *j)
{
    char obstacle[600];

    if (j->state.idle_starts > 0 && j->course.exit_status == CAIRN_EXIT_GAVE_UP &&
        contents_find_obstacle(j->dir, obstacle, sizeof obstacle)) {
        slurm_log(NULL, j->start.id,
                  "%s. It has not ended within one allocation: resume with a longer time limit, or with --own-restart",
                  obstacle);
    }
}

/* A plain resume would be refused again. */
static bool is_refused(const job *j)
{
    return j->course.exit_status == CAIRN_EXIT_NO_SNAPSHOT && j->unfit.count == 0;
}

static int act(job *j)
{
    const char *const why = j->excess[0] != '\0' ? j->excess : j->course.why;

    switch (j->course.action) {
    case JOB_REFUSE_STALE:
        slurm_log(NULL, j->start.id, "not started: %s was removed, or another job has resumed its run", j->dir);
        return 0;
    case JOB_REFUSE_ENDED:
        NOTE("not started: the run has ended with status %d", (int)j->state.status.value);
        return 0;
    case JOB_FORGET_SUCCESSOR:
        j->state.next = NULL;
        return 0;
    case JOB_ASK_TO_YIELD: /* a supervisor waits for that of another job, which is on a node that was cut off */
        if (cairn_rundir_is_held(j->dir, false, NULL) && read_stop(j) == CAIRN_STOP_NONE) {
            (void)cairn_stop_write(j->dir, CAIRN_STOP_YIELD, &(cairn_error){0});
        }
        return 0;
    case JOB_STORE_SUBMISSION:
        return require(j, job_store_submission);
    case JOB_RECORD_START:
        job_note_start(j);
        return require(j, save);
    case JOB_RECORD_SUCCESSOR:
        return require(j, save);
    case JOB_CHECK_SUPERSEDED:
        return is_superseded(j);
    case JOB_LEAVE:
        NOTE("%s", why);
        return 0;
    case JOB_CHECK_OWN_STATUS:
        return contents_is_own_status(j->dir, j->run_status);
    case JOB_READ_STOP:
        return (int)read_stop(j);
    case JOB_CHECK_HELD:
        return cairn_rundir_is_held(j->dir, false, NULL);
    case JOB_RECORD_CONTINUES:
        NOTE("%s; job %s continues", why, j->state.next);
        j->state.continues = true;
        (void)save(j, NULL);
        return 0;
    case JOB_RECORD_UNFIT:
        job_note_unfit(j);
        (void)save(j, NULL);
        return 0;
    case JOB_ANNOUNCE_END:
        name_obstacle(j);
        job_explain_unfit(j, NULL);
        NOTE("%s", why);
        slurm_log(NULL, j->start.id, "%s. %s: cairn %s --resume %s", why,
                  is_refused(j) ? "Follow the advice above before you resume it" : "To resume the run",
                  submitter()->command, j->start.id);
        return 0;
    case JOB_RECORD_END:
        j->state.status = (optional_number){true, (uint64_t)j->course.exit_status};
        j->state.continues = false;
        (void)save(j, NULL);
        return 0;
    case JOB_REMOVE_BULK:
        contents_remove_bulk(j->dir);
        return 0;
    default:
        return ask(j);
    }
}

static job_facts facts_of(const job *j)
{
    const char *const before = j->submission.follows;
    const char *const most = j->submission.requeues;

    return (job_facts){.is_first_start = j->is_first_start,
                       .is_new_link = before != NULL && !fields_equal(j->state.job, j->start.id),
                       .names_predecessor = before != NULL && fields_equal(j->state.job, before),
                       .is_told_to_continue = j->state.continues,
                       .has_successor = j->state.next != NULL,
                       .status = j->state.status.is_set ? (int)j->state.status.value : JOB_UNDECIDED,
                       .starts = j->state.starts,
                       .idle_starts = j->state.idle_starts,
                       .unfit_starts = j->state.unfit_starts,
                       .has_unfit_nodes = j->unfit.count > 0,
                       .requeues_max = most != NULL ? cairn_leading_u64(most, 0) : UINT64_MAX,
                       .is_out_of_time = job_is_out_of_time(j),
                       .run_status = j->run_status};
}

void job_drive(job *j, job_event event)
{
    job_course *const course = &j->course;
    job_facts facts = facts_of(j);

    job_course_begin(course, &facts, event);
    while (course->action != JOB_NOTHING) {
        const int answer = act(j);

        CAIRN_DEBUG(DEBUG_BATCH, "%s: %s (answer %d)", course->why, job_action_text(course->action), answer);
        facts = facts_of(j);
        job_course_step(course, &facts, answer);
        CAIRN_CHECK_CORE(job_course_check, course);
    }
}
