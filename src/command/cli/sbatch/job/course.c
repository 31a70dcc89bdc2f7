#include "command/cli/sbatch/job/course.h"

#include "command/scheduler/job.h"
#include "foundation/rundir/requests/stop_request.h"
#include "foundation/usage/usage.h"

#include <signal.h>

#define SIGNAL_STATUS 128

static job_action decide(job_course *course, job_action action, int exit_status, const char *why)
{
    course->exit_status = exit_status;
    course->why = why;
    return action;
}

/* Ends the run before the script has ended. */
static job_action abandon(job_course *course, int exit_status, const char *why)
{
    return decide(course, JOB_ANNOUNCE_END, exit_status, why);
}

static job_action leave(job_course *course)
{
    return decide(course, JOB_LEAVE, CAIRN_EXIT_STOPPED, "another start continues the run");
}

/* ---------------------------------------------------------------- the beginning */

static job_action enter(const job_facts *facts)
{
    return facts->is_first_start ? JOB_STORE_SUBMISSION : JOB_RECORD_START;
}

/* A successor starts however the job before it has ended. */
static job_action check_predecessor(job_course *course, const job_facts *facts)
{
    if (facts->is_new_link && (facts->is_first_start || !facts->names_predecessor)) {
        return decide(course, JOB_REFUSE_STALE, CAIRN_EXIT_FAILURE, "the state does not name the job before");
    }
    if (!facts->is_first_start && facts->status != JOB_UNDECIDED && (facts->is_new_link || facts->status == 0)) {
        return decide(course, JOB_REFUSE_ENDED, facts->status, "the run has ended");
    }
    if (!facts->is_new_link) {
        return enter(facts);
    }
    return facts->is_told_to_continue ? JOB_ASK_TO_YIELD : JOB_ASK_PREDECESSOR;
}

static job_action fail_to_write(job_course *course, job_action action, int exit_status)
{
    return decide(course, action, exit_status, "DIR cannot be written");
}

static job_action run_out_of_time(job_course *course)
{
    return abandon(course, CAIRN_EXIT_GAVE_UP, "the run has used up its total time (--cairn-total-time)");
}

static job_action check_progress(job_course *course, const job_facts *facts)
{
    if (facts->is_out_of_time) {
        return run_out_of_time(course);
    }
    if (facts->idle_starts < JOB_IDLE_STARTS_MAX) {
        return JOB_ASK_IF_CHAINED;
    }
    return abandon(course, CAIRN_EXIT_GAVE_UP,
                   "the last " USAGE_NUMBER(
                       JOB_IDLE_STARTS_MAX) " starts have saved no work: the script hangs, or the job needs a "
                                            "longer time limit; see `cairn status`");
}

/* ---------------------------------------------------------------- the end */

static job_action continue_run(job_course *course, const job_facts *facts, const char *why)
{
    if (facts->starts > facts->requeues_max) {
        return abandon(course, CAIRN_EXIT_GAVE_UP, "not requeued, since the limit of CAIRN_REQUEUES is reached");
    }
    if (facts->is_out_of_time) {
        return run_out_of_time(course);
    }
    course->why = why;
    return facts->has_successor ? JOB_ASK_SUCCESSOR : JOB_REQUEUE;
}

static job_action leave_to_successor(job_course *course)
{
    return decide(course, JOB_RECORD_CONTINUES, CAIRN_EXIT_STOPPED, course->why);
}

static job_action follow_fate(job_course *course, const job_facts *facts, int fate)
{
    if (fate == FATE_INTERRUPTED) {
        return continue_run(course, facts, "the batch system is ending the job");
    }
    if (fate == FATE_CANCELLED) {
        return abandon(course, CAIRN_EXIT_STOPPED, "cancelled");
    }
    return course->event == JOB_ON_RUN_ENDED ? JOB_CHECK_OWN_STATUS : JOB_NOTHING;
}

static job_action lack_nodes(job_course *course)
{
    return abandon(course, CAIRN_EXIT_NO_SNAPSHOT,
                   "the job gets no nodes that can resume the run: choose nodes like its earlier ones, with "
                   "--constraint, --nodelist or --partition");
}

static job_action follow_status(job_course *course, const job_facts *facts)
{
    if (facts->run_status == CAIRN_EXIT_STOPPED) {
        return JOB_READ_STOP;
    }
    if (facts->has_unfit_nodes) {
        return facts->unfit_starts < JOB_UNFIT_STARTS_MAX ? JOB_CHOOSE_NODES : lack_nodes(course);
    }
    if (facts->run_status == SIGNAL_STATUS + SIGKILL || facts->run_status == SIGNAL_STATUS + SIGTERM) {
        return continue_run(course, facts, "cairn run was killed");
    }
    return abandon(course, facts->run_status, "the run cannot continue");
}

static job_action give_way(job_course *course)
{
    return abandon(course, CAIRN_EXIT_STOPPED, "another `cairn run` has taken over");
}

static job_action fail_to_continue(job_course *course)
{
    return abandon(course, CAIRN_EXIT_AGAIN, "the job could neither be requeued nor followed by another");
}

/* The state is still that of this start. */
static job_action follow_reply(job_course *course, const job_facts *facts)
{
    const int reply = course->reply;

    switch (course->asked) {
    case JOB_ASK_IF_CHAINED:
        return reply ? JOB_SUBMIT_SUCCESSOR : JOB_NOTHING;
    case JOB_ASK_FATE:
        return follow_fate(course, facts, reply);
    case JOB_CHOOSE_NODES:
        return reply ? JOB_RECORD_UNFIT : lack_nodes(course);
    case JOB_REQUEUE:
        course->is_unanswered = reply == FATE_SILENT;
        return reply == FATE_CANCELLED ? abandon(course, CAIRN_EXIT_STOPPED, "cancelled") : JOB_SUBMIT_SUCCESSOR;
    case JOB_SUBMIT_SUCCESSOR:
        if (course->event == JOB_ON_BEGIN) {
            return reply ? JOB_RECORD_SUCCESSOR : JOB_NOTHING;
        }
        if (reply) {
            return leave_to_successor(course);
        }
        /* A batch system that is away cannot end the job either, so waiting costs nothing. */
        return course->is_unanswered ? JOB_AWAIT_SYSTEM : fail_to_continue(course);
    case JOB_AWAIT_SYSTEM:
        return reply ? JOB_REQUEUE : fail_to_continue(course);
    case JOB_ASK_SUCCESSOR:
        return reply ? abandon(course, CAIRN_EXIT_STOPPED, "stopped, and the job that was to follow has been cancelled")
                     : leave_to_successor(course);
    default:
        return decide(course, JOB_RECORD_END, CAIRN_EXIT_OK, "the script has finished");
    }
}

static job_action check_superseded(job_course *course, int reply)
{
    course->asked = course->action;
    course->reply = reply;
    return JOB_CHECK_SUPERSEDED;
}

/* The batch system changes only a job that waits. */
static job_action steer_next_start(const job_course *course)
{
    return course->avoids_nodes ? JOB_EXCLUDE_NODES : JOB_NOTHING;
}

static job_action next_of_start(job_course *course, const job_facts *facts, int answer)
{
    switch (course->action) {
    case JOB_ASK_PREDECESSOR:
        return answer ? JOB_FORGET_SUCCESSOR : JOB_ASK_TO_YIELD;
    case JOB_FORGET_SUCCESSOR:
        return abandon(course, CAIRN_EXIT_STOPPED, "the job before this one was cancelled");
    case JOB_ASK_TO_YIELD:
        return enter(facts);
    case JOB_STORE_SUBMISSION:
        return answer == 0 ? JOB_RECORD_START : fail_to_write(course, JOB_NOTHING, answer);
    case JOB_RECORD_START:
        return answer == 0 ? check_progress(course, facts) : fail_to_write(course, JOB_NOTHING, answer);
    case JOB_RECORD_SUCCESSOR:
        return answer == 0 ? JOB_HAND_OVER : fail_to_write(course, JOB_HAND_OVER, answer);
    case JOB_AWAIT_NODE_DOWN:
        return JOB_ASK_FATE;
    case JOB_ASK_FATE:
        return answer == FATE_REQUEUED ? leave(course) : check_superseded(course, answer);
    case JOB_REQUEUE:
        return answer == FATE_REQUEUED
                   ? decide(course, steer_next_start(course), CAIRN_EXIT_STOPPED, "the job is requeued")
                   : check_superseded(course, answer);
    case JOB_ASK_IF_CHAINED:
    case JOB_SUBMIT_SUCCESSOR:
    case JOB_AWAIT_SYSTEM:
    case JOB_CHOOSE_NODES:
    case JOB_ASK_SUCCESSOR:
        return check_superseded(course, answer);
    case JOB_CHECK_SUPERSEDED:
        return answer ? leave(course) : follow_reply(course, facts);
    case JOB_CHECK_OWN_STATUS:
        return answer ? decide(course, JOB_RECORD_END, facts->run_status, "the script has failed by itself")
                      : follow_status(course, facts);
    case JOB_READ_STOP:
        if (answer == CAIRN_STOP_FOR_GOOD) {
            return abandon(course, CAIRN_EXIT_STOPPED, "stopped by `cairn stop`");
        }
        return answer == CAIRN_STOP_YIELD ? give_way(course) : JOB_CHECK_HELD;
    case JOB_CHECK_HELD:
        return answer ? give_way(course) : continue_run(course, facts, "stopped after a last snapshot");
    case JOB_RECORD_UNFIT:
        course->avoids_nodes = true;
        return continue_run(course, facts, "a node cannot resume the run");
    case JOB_RECORD_CONTINUES:
        return JOB_HAND_OVER;
    case JOB_HAND_OVER:
        return steer_next_start(course);
    case JOB_ANNOUNCE_END:
        return JOB_RECORD_END;
    case JOB_RECORD_END:
        return JOB_END_CHAIN;
    case JOB_END_CHAIN:
        return course->exit_status == CAIRN_EXIT_OK ? JOB_REMOVE_BULK : JOB_NOTHING;
    default:
        return JOB_NOTHING;
    }
}

/* The successor starts when this job is over, and must not take that for the user's scancel. */
static job_action next_of_guard(job_course *course, const job_facts *facts, int answer)
{
    switch (course->action) {
    case JOB_REQUEUE:
        course->must_repeat = answer == FATE_SILENT;
        return answer == FATE_RUNNING || answer == FATE_INTERRUPTED ? JOB_READ_STATE : JOB_NOTHING;
    case JOB_READ_STATE:
        if (!answer) {
            return fail_to_continue(course);
        }
        return facts->has_successor ? leave_to_successor(course) : JOB_SUBMIT_SUCCESSOR;
    case JOB_SUBMIT_SUCCESSOR:
        return answer ? leave_to_successor(course) : fail_to_continue(course);
    case JOB_RECORD_CONTINUES:
        return JOB_HAND_OVER;
    case JOB_HAND_OVER:
    case JOB_ANNOUNCE_END:
        return JOB_CANCEL_JOB;
    case JOB_CANCEL_JOB:
        course->must_repeat = !answer;
        return JOB_NOTHING;
    default:
        return JOB_NOTHING;
    }
}

static job_action first_action(job_course *course, const job_facts *facts)
{
    switch (course->event) {
    case JOB_ON_BEGIN:
        course->why = "the job has started";
        return check_predecessor(course, facts);
    case JOB_ON_SIGTERM:
        course->why = "SIGTERM has arrived";
        return JOB_ASK_FATE;
    case JOB_ON_RUN_ENDED:
        course->why = "cairn run has exited";
        if (facts->run_status == CAIRN_EXIT_OK) {
            return check_superseded(course, 0);
        }
        return facts->run_status == CAIRN_EXIT_STOPPED ? JOB_AWAIT_NODE_DOWN : JOB_ASK_FATE;
    case JOB_ON_NODE_LOST:
        course->why = "the node of the batch script is lost";
        break;
    }
    return facts->forbids_requeue ? JOB_READ_STATE : JOB_REQUEUE;
}

void job_course_begin(job_course *course, const job_facts *facts, job_event event)
{
    course->event = event;
    course->action = course->exit_status == JOB_UNDECIDED ? first_action(course, facts) : JOB_NOTHING;
}

void job_course_step(job_course *course, const job_facts *facts, int answer)
{
    course->action =
        course->event == JOB_ON_NODE_LOST ? next_of_guard(course, facts, answer) : next_of_start(course, facts, answer);
}

const char *job_action_text(job_action action)
{
#define TEXT(name, text) text,
    static const char *const texts[] = {JOB_ACTIONS(TEXT)};

    return texts[action];
}

bool job_course_check(const job_course *course, const char **broken)
{
    if (course->action == JOB_ANNOUNCE_END && course->exit_status <= 0) {
        *broken = "J4: a run is abandoned with status 0";
    } else if (course->action == JOB_NOTHING && course->event == JOB_ON_RUN_ENDED &&
               course->exit_status == JOB_UNDECIDED) {
        *broken = "J5: a start ends without a decision";
    } else {
        return true;
    }
    return false;
}
