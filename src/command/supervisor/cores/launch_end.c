/* Decides what the supervisor does when the launcher has exited: launch again, stop, or finish.
 * monitor/judge.c has already given its verdict on why the launch has ended.
 *
 * This file does no I/O. It names one action, conclusion.c carries that out, and next_action takes
 * the answer and names the next. The usual sequences are these:
 *
 *   a rank was killed  COUNT_COSTS, COUNT_FAILURE, CHECK_HOSTS, CHECK_INPUT, RELAUNCH
 *   the job is done    COUNT_COSTS, SYNC_OUTPUT, FINISH, EXIT
 *   it was stopped     COUNT_COSTS, ANNOUNCE_REASON, AWAIT_STEPS, ANNOUNCE_STOP, EXIT
 *
 * A "step" is one call of a launcher in a job script, and has a supervisor of its own. Its result
 * is the exit status that the script sees. E1 to E6 are the invariants in launch_end.h. */
#include "command/supervisor/cores/launch_end.h"

/* Returns the action, and keeps the reason for the debug log. */
static cairn_end_action because(cairn_launch_end *end, cairn_end_action action, const char *why)
{
    end->why = why;
    return action;
}

static cairn_end_action exit_with(cairn_launch_end *end, int exit_status)
{
    end->exit_status = exit_status;
    return CAIRN_END_EXIT;
}

/* Ends the run so that it can be resumed. A script's steps have to stop first (E5). */
static cairn_end_action stop(cairn_launch_end *end, bool names_failure, const char *why)
{
    end->names_failure = names_failure;
    return because(end, CAIRN_END_AWAIT_STEPS, why);
}

/* Several sequences share the actions that handle the program's own failure. The sequel is where
 * the present one continues after them, and it is used only once. */
static cairn_end_action take_sequel(cairn_launch_end *end)
{
    const cairn_end_action sequel = end->sequel;

    end->sequel = CAIRN_END_EXIT;
    return sequel;
}

/* ---------------------------------------------------------------- the decisions */

/* The program has failed by its own doing, so a relaunch would not help. In a step that failure
 * becomes the result, unless a stop may have caused it (E2), or the step is the whole run and can
 * be resumed. */
static cairn_end_action fail_by_itself(cairn_launch_end *end, const cairn_end_facts *facts, cairn_end_action sequel)
{
    end->sequel = sequel;
    if (!facts->kind->is_step) {
        end->has_result = true;
        return because(end, CAIRN_END_RECORD_FAILURE, "the program has failed by itself");
    }
    if (facts->verdict->is_requested) {
        return because(end, CAIRN_END_SYNC_OUTPUT, "the script has ended the step");
    }
    if (facts->is_stopping) {
        return stop(end, true, "the stop may have caused the program's failure");
    }
    if (facts->outlasts_failure) {
        return because(end, CAIRN_END_LEAVE_RESUMABLE, "the step is the whole run, and has a snapshot");
    }
    return because(end, CAIRN_END_SYNC_OUTPUT, "the program's failure is the step's result");
}

/* A job with a result is never run again, so it gets one only if its output is durable (E1).
 * `exit_status` is that of the sync. */
static cairn_end_action after_sync(cairn_launch_end *end, const cairn_end_facts *facts, int exit_status)
{
    if (exit_status != CAIRN_EXIT_OK) {
        end->exit_status = exit_status;
        return because(end, take_sequel(end), "the output is not durable");
    }
    end->is_synced = true;
    end->has_result = true;
    if (facts->verdict->outcome == CAIRN_OUTCOME_DONE) {
        return CAIRN_END_FINISH;
    }
    return facts->verdict->is_requested ? take_sequel(end) : CAIRN_END_TELL_SCRIPT;
}

/* A rank has ended the run on purpose (transparent/companion/ending.c): either the program has
 * failed, or Cairn cannot continue it. */
static cairn_end_action after_ending(cairn_launch_end *end, const cairn_end_facts *facts)
{
    if (facts->verdict->is_own) {
        return fail_by_itself(end, facts, CAIRN_END_SUGGEST);
    }
    end->is_refused = end->exit_status == CAIRN_EXIT_NO_SNAPSHOT;
    return end->is_refused ? CAIRN_END_REVOKE : CAIRN_END_EXIT;
}

/* Exits after a failure. It counts as a stop if the supervisor itself has told the ranks to end. */
static cairn_end_action leave_failure(cairn_launch_end *end, const cairn_end_facts *facts)
{
    if (facts->verdict->outcome == CAIRN_OUTCOME_FAILED && facts->has_nothing_to_save) {
        return stop(end, false, "the ranks were told to end");
    }
    return CAIRN_END_EXIT;
}

/* The main decision. A launch that passes all these tests is repeated, as after a killed rank
 * or a lost host. */
static cairn_end_action follow_verdict(cairn_launch_end *end, const cairn_end_facts *facts)
{
    const cairn_outcome outcome = facts->verdict->outcome;

    if (outcome == CAIRN_OUTCOME_FAILED && !facts->is_forced) {
        return because(end, CAIRN_END_ANNOUNCE_FAILURE, "a relaunch would fail in the same way");
    }
    if (facts->has_nothing_to_save) {
        return stop(end, false, "however the ranks have ended, they were told to");
    }
    if (outcome == CAIRN_OUTCOME_DONE) {
        return because(end, CAIRN_END_SYNC_OUTPUT, "the job is done");
    }
    if (outcome == CAIRN_OUTCOME_STOPPED) {
        return because(end, CAIRN_END_ANNOUNCE_REASON, "the job has stopped");
    }
    if (facts->is_stopping) {
        return stop(end, true, "the job has failed during a stop");
    }
    return because(end, CAIRN_END_COUNT_FAILURE, "a relaunch may cure the failure");
}

/* The user may have asked for a stop since the verdict, and no launch may follow that (E3). */
static cairn_end_action after_pause(cairn_launch_end *end, const cairn_end_facts *facts)
{
    return facts->is_stopping ? stop(end, false, "a stop was requested before the relaunch") : CAIRN_END_CHECK_INPUT;
}

/* A relaunch usually follows at once. But if the cluster has kept the ranks from even starting, it
 * needs time: for the file system to release the locks of a lost host, or for the batch system to
 * come back. The pause then doubles with each launch, up to a limit (E6). */
static cairn_end_action back_off(cairn_launch_end *end, const cairn_end_facts *facts)
{
    if (facts->has_run || !facts->is_cluster_at_fault) {
        end->backoff = 0;
        return after_pause(end, facts);
    }
    end->backoff = end->backoff == 0 ? 1 : 2 * end->backoff;
    if (end->backoff > CAIRN_BACKOFF_SECONDS_MAX) {
        end->backoff = CAIRN_BACKOFF_SECONDS_MAX;
    }
    return because(end, CAIRN_END_PAUSE, "no rank started running");
}

/* end->action has been carried out. launch_end.h says what `answer` means for each action. */
static cairn_end_action next_action(cairn_launch_end *end, const cairn_end_facts *facts, int answer)
{
    switch (end->action) {
    case CAIRN_END_ANNOUNCE_ENDING:
        return after_ending(end, facts);
    case CAIRN_END_COUNT_COSTS:
        return follow_verdict(end, facts);
    case CAIRN_END_ANNOUNCE_FAILURE:
        return facts->verdict->is_own ? fail_by_itself(end, facts, CAIRN_END_CLOSE_FAILURE) : CAIRN_END_CLOSE_FAILURE;
    case CAIRN_END_SYNC_OUTPUT:
        return after_sync(end, facts, answer);
    case CAIRN_END_RECORD_FAILURE:
    case CAIRN_END_LEAVE_RESUMABLE:
    case CAIRN_END_TELL_SCRIPT:
    case CAIRN_END_ANNOUNCE_STOP:
        return take_sequel(end);
    case CAIRN_END_CLOSE_FAILURE:
        if (end->exit_status != CAIRN_EXIT_NO_SNAPSHOT) {
            return leave_failure(end, facts);
        }
        end->is_refused = !facts->kind->ranks_keep_journal;
        return because(end, CAIRN_END_REVOKE, "the ranks can use no snapshot");
    case CAIRN_END_REVOKE:
        return leave_failure(end, facts);
    case CAIRN_END_FINISH:
        return exit_with(end, answer);
    case CAIRN_END_ANNOUNCE_REASON:
        return stop(end, false, end->why);
    case CAIRN_END_AWAIT_STEPS:
        end->exit_status = answer != 0 ? answer : CAIRN_EXIT_STOPPED;
        return CAIRN_END_ANNOUNCE_STOP;
    case CAIRN_END_COUNT_FAILURE:
        return answer ? CAIRN_END_CHECK_HOSTS : because(end, CAIRN_END_GIVE_UP, "the limit of --restarts is reached");
    case CAIRN_END_GIVE_UP:
        return exit_with(end, CAIRN_EXIT_GAVE_UP);
    case CAIRN_END_CHECK_HOSTS:
        return answer ? back_off(end, facts) : stop(end, false, "the step needs a host that is lost");
    case CAIRN_END_PAUSE:
        return after_pause(end, facts);
    case CAIRN_END_CHECK_INPUT:
        return answer ? CAIRN_END_RELAUNCH : because(end, exit_with(end, CAIRN_EXIT_USAGE), "the input has changed");
    case CAIRN_END_SUGGEST:
    case CAIRN_END_RELAUNCH:
    case CAIRN_END_EXIT:
        break;
    }
    return CAIRN_END_EXIT;
}

/* ---------------------------------------------------------------- the interface */

/* Only the length of the pause carries over from one launch to the next. */
static void reset(cairn_launch_end *end, const cairn_end_facts *facts)
{
    *end = (cairn_launch_end){.why = "the launch has ended",
                              .exit_status = facts->verdict->exit_status,
                              .backoff = end->backoff,
                              .sequel = CAIRN_END_EXIT};
}

void cairn_launch_end_begin(cairn_launch_end *end, const cairn_end_facts *facts)
{
    reset(end, facts);
    if (facts->verdict->outcome == CAIRN_OUTCOME_ENDED) {
        end->action = CAIRN_END_ANNOUNCE_ENDING;
    } else {
        end->action = CAIRN_END_COUNT_COSTS;
    }
}

void cairn_launch_end_cancel(cairn_launch_end *end, const cairn_end_facts *facts)
{
    reset(end, facts);
    end->action = fail_by_itself(end, facts, CAIRN_END_EXIT);
}

void cairn_launch_end_step(cairn_launch_end *end, const cairn_end_facts *facts, int answer)
{
    end->action = next_action(end, facts, answer);
}

const char *cairn_end_action_text(cairn_end_action action)
{
#define TEXT(name, text) text,
    static const char *const texts[] = {CAIRN_END_ACTIONS(TEXT)};

    return texts[action];
}

/* Checks the invariants that show in a single state. tests/sim/supervisor checks whole
 * histories. */
bool cairn_launch_end_check(const cairn_launch_end *end, const char **broken)
{
    if ((end->action == CAIRN_END_FINISH || end->action == CAIRN_END_TELL_SCRIPT) && !end->is_synced) {
        *broken = "E1: a result comes before its output is durable";
        return false;
    }
    if (end->action == CAIRN_END_RELAUNCH && (end->has_result || end->is_refused)) {
        *broken = "E3: a launch follows a result or a refusal";
        return false;
    }
    if (end->backoff > CAIRN_BACKOFF_SECONDS_MAX) {
        *broken = "E6: the pause is too long";
        return false;
    }
    return true;
}
