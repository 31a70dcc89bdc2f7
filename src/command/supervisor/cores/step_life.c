#include "command/supervisor/cores/step_life.h"

#include <cairn/status.h>

#define STABLE_SECONDS 60.0 /* a child that has lived so long does not count against --restarts */

static bool is_unfinished(const cairn_step_life *life)
{
    return (life->state == CAIRN_STEP_WAITING || life->state == CAIRN_STEP_RUNNING) && !life->is_told_to_end;
}

static cairn_step_action only_if(bool condition, cairn_step_action action)
{
    return condition ? action : CAIRN_STEP_DO_NOTHING;
}

static void fail(cairn_step_set *set, const cairn_step_life *life, int exit_status)
{
    set->stopper = set->stopper > 0 ? set->stopper : life->number;
    if (set->failed == 0 && exit_status != CAIRN_EXIT_STOPPED) {
        set->failed = life->number;
        set->exit_status = exit_status;
    }
}

/* An earlier supervisor may not have got as far as removing the snapshots. */
static cairn_step_action on_found(cairn_step_life *life, const cairn_step_event *event)
{
    life->state = event->has_result ? CAIRN_STEP_ENDED : CAIRN_STEP_UNREQUESTED;
    return only_if(event->action == CAIRN_STEP_DO_NOTHING && event->has_result, CAIRN_STEP_DO_DISCARD_STATE);
}

static cairn_step_action on_news(cairn_step_set *set, cairn_step_life *life, const cairn_step_event *event)
{
    if (event->action == CAIRN_STEP_DO_NOTHING) {
        return only_if(life->state == CAIRN_STEP_UNREQUESTED, CAIRN_STEP_DO_HAS_REQUEST);
    }
    if (event->answer) {
        life->state = CAIRN_STEP_WAITING;
        set->is_restored = true;
    }
    if (event->answer == CAIRN_STEP_REQUESTED && life->number > set->newest_request) {
        set->newest_request = life->number;
    }
    return CAIRN_STEP_DO_NOTHING;
}

static bool may_start(const cairn_step_set *set, const cairn_step_life *life)
{
    if (set->is_held && !life->is_reopened) {
        return false;
    }
    return set->is_restored && set->stopper == 0 && set->torn == 0;
}

static void note_start(cairn_step_set *set, cairn_step_life *life, bool has_started)
{
    if (has_started) {
        life->state = CAIRN_STEP_RUNNING;
        life->only_rolls_back = life->is_reopened;
    } else {
        fail(set, life, CAIRN_EXIT_GAVE_UP);
    }
}

static cairn_step_action on_resume(cairn_step_set *set, cairn_step_life *life, const cairn_step_event *event)
{
    if (event->action == CAIRN_STEP_DO_NOTHING && !may_start(set, life)) {
        return CAIRN_STEP_DO_NOTHING;
    }
    if (event->action == CAIRN_STEP_DO_NOTHING && life->state == CAIRN_STEP_WAITING) {
        return CAIRN_STEP_DO_HAS_BEGUN;
    }
    if (event->action == CAIRN_STEP_DO_HAS_BEGUN && event->answer) {
        life->is_resuming = true;
        return CAIRN_STEP_DO_START_CHILD;
    }
    if (event->action == CAIRN_STEP_DO_HAS_LOCK) {
        life->is_resuming = !event->answer;
        set->has_queued = set->has_queued || life->is_resuming;
        return CAIRN_STEP_DO_NOTHING;
    }
    if (event->action == CAIRN_STEP_DO_START_CHILD) {
        note_start(set, life, event->answer);
    }
    life->is_resuming = life->is_resuming && life->state == CAIRN_STEP_RUNNING;
    return only_if(life->is_resuming, CAIRN_STEP_DO_HAS_LOCK);
}

/* A new step could take the processors of one that has begun, and then wait for that one's
 * files. */
static cairn_step_action on_start(cairn_step_set *set, cairn_step_life *life, const cairn_step_event *event)
{
    if (event->action == CAIRN_STEP_DO_START_CHILD) {
        note_start(set, life, event->answer);
        return CAIRN_STEP_DO_NOTHING;
    }
    return only_if(may_start(set, life) && !set->has_queued && life->state == CAIRN_STEP_WAITING,
                   CAIRN_STEP_DO_START_CHILD);
}

static cairn_step_action on_child_ended(cairn_step_set *set, cairn_step_life *life, const cairn_step_event *event)
{
    if (event->action != CAIRN_STEP_DO_NOTHING) {
        return CAIRN_STEP_DO_NOTHING;
    }
    life->state = event->has_result ? CAIRN_STEP_ENDED : CAIRN_STEP_WAITING;
    if (event->has_result) { /* a child that exits with 0 has removed the snapshots */
        return only_if(event->signal != 0 || event->exit_status != 0, CAIRN_STEP_DO_DISCARD_STATE);
    }
    if (event->is_tied) {
        set->torn = life->number;
        if (event->signal != 0 || event->exit_status == CAIRN_EXIT_AGAIN) {
            return CAIRN_STEP_DO_END_SCRIPT;
        }
    }
    if (life->only_rolls_back && event->exit_status == CAIRN_EXIT_AGAIN) {
        return CAIRN_STEP_DO_NOTHING;
    }
    if (event->signal == 0) {
        fail(set, life, event->exit_status != 0 ? event->exit_status : CAIRN_EXIT_FAILURE);
        return CAIRN_STEP_DO_READ_LOSS;
    }
    life->deaths = event->seconds > STABLE_SECONDS ? 1 : life->deaths + 1;
    if (set->is_stopping) {
        return CAIRN_STEP_DO_REPORT_LOSS;
    }
    if (life->deaths > set->restarts) {
        fail(set, life, CAIRN_EXIT_GAVE_UP);
    }
    return CAIRN_STEP_DO_REPORT_DEATH;
}

/* Unless it is provisional, a step is requested only when the floor is a snapshot from after its
 * creation. So the request of a step that was created after another's stand-in had ended shows that
 * the latter never returns. */
static cairn_step_action on_tidy(const cairn_step_set *set, cairn_step_life *life, const cairn_step_event *event)
{
    if (event->action == CAIRN_STEP_DO_HAS_STANDIN) {
        return only_if(!event->answer, life->outlived == 0 ? CAIRN_STEP_DO_NEXT_NUMBER : CAIRN_STEP_DO_DISCARD_STREAMS);
    }
    if (event->action == CAIRN_STEP_DO_NEXT_NUMBER) {
        life->outlived = event->answer;
    } else if (event->action == CAIRN_STEP_DO_DISCARD_STREAMS) {
        life->state = CAIRN_STEP_FORGOTTEN;
    }
    return only_if(set->is_restored && life->state == CAIRN_STEP_ENDED && set->newest_request >= life->outlived,
                   CAIRN_STEP_DO_HAS_STANDIN);
}

/* A snapshot of the script serves two purposes. Any reply shows that the script has been restored.
 * And a stand-in that was gone before a committed one began never returns, once that is the floor.
 * A stand-in also exits on the result, which is before the step's supervisor does. */
static cairn_step_action on_snapshot_due(cairn_step_set *set, cairn_step_life *life, const cairn_step_event *event)
{
    if (event->action == CAIRN_STEP_DO_HAS_STANDIN) {
        return only_if(!event->answer, CAIRN_STEP_DO_HAS_RESULT);
    }
    if (event->action == CAIRN_STEP_DO_HAS_RESULT && !event->answer) {
        return CAIRN_STEP_DO_HAS_TIE;
    }
    if (event->action == CAIRN_STEP_DO_HAS_TIE && event->answer) { /* it prevents that snapshot */
        return CAIRN_STEP_DO_TELL_TO_END;
    }
    life->is_told_to_end |= event->action == CAIRN_STEP_DO_TELL_TO_END && event->answer;
    life->is_abandoned = event->action == CAIRN_STEP_DO_HAS_TIE;
    set->needs_snapshot = set->needs_snapshot || life->is_abandoned || (is_unfinished(life) && !set->is_restored);
    return only_if(event->action == CAIRN_STEP_DO_NOTHING && set->is_restored && is_unfinished(life),
                   CAIRN_STEP_DO_HAS_STANDIN);
}

static cairn_step_action on_snapshot_committed(cairn_step_life *life, const cairn_step_event *event)
{
    switch (event->action) {
    case CAIRN_STEP_DO_NOTHING:
        return only_if(life->is_abandoned && is_unfinished(life), CAIRN_STEP_DO_HAS_STANDIN);
    case CAIRN_STEP_DO_HAS_STANDIN:
        return only_if(!event->answer, CAIRN_STEP_DO_HAS_RESULT);
    case CAIRN_STEP_DO_HAS_RESULT:
        return only_if(!event->answer, CAIRN_STEP_DO_RAISE_FLOOR);
    case CAIRN_STEP_DO_RAISE_FLOOR:
        return only_if(event->answer, CAIRN_STEP_DO_TELL_TO_END);
    default:
        life->is_told_to_end = event->answer;
        return CAIRN_STEP_DO_NOTHING;
    }
}

static cairn_step_action end_unawaited(const cairn_step_life *life)
{
    if (life->state == CAIRN_STEP_RUNNING) {
        return only_if(!life->is_told_to_end, CAIRN_STEP_DO_FORCE_CHILD);
    }
    return only_if(life->state == CAIRN_STEP_WAITING, CAIRN_STEP_DO_WRITE_RESULT);
}

static cairn_step_action on_script_finished(cairn_step_life *life, const cairn_step_event *event)
{
    switch (event->action) {
    case CAIRN_STEP_DO_NOTHING:
        return only_if(life->state != CAIRN_STEP_UNREQUESTED, CAIRN_STEP_DO_HAS_RESULT);
    case CAIRN_STEP_DO_HAS_RESULT:
        return only_if(!event->answer, is_unfinished(life) ? CAIRN_STEP_DO_TELL_TO_END : end_unawaited(life));
    case CAIRN_STEP_DO_TELL_TO_END:
        life->is_told_to_end = event->answer;
        return end_unawaited(life);
    case CAIRN_STEP_DO_WRITE_RESULT:
        life->state = event->answer ? CAIRN_STEP_ENDED : life->state;
        return only_if(event->answer, CAIRN_STEP_DO_DISCARD_STATE);
    default:
        return CAIRN_STEP_DO_NOTHING;
    }
}

static cairn_step_action next_action(cairn_step_set *set, cairn_step_life *life, const cairn_step_event *event)
{
    switch (event->kind) {
    case CAIRN_STEP_ON_FOUND:
        return on_found(life, event);
    case CAIRN_STEP_ON_NEWS:
        return on_news(set, life, event);
    case CAIRN_STEP_ON_RESUME:
        return on_resume(set, life, event);
    case CAIRN_STEP_ON_START:
        return on_start(set, life, event);
    case CAIRN_STEP_ON_CHILD_ENDED:
        return on_child_ended(set, life, event);
    case CAIRN_STEP_ON_TIDY:
        return on_tidy(set, life, event);
    case CAIRN_STEP_ON_SNAPSHOT_DUE:
        return on_snapshot_due(set, life, event);
    case CAIRN_STEP_ON_SNAPSHOT_COMMITTED:
        return on_snapshot_committed(life, event);
    case CAIRN_STEP_ON_SCRIPT_FINISHED:
        return on_script_finished(life, event);
    case CAIRN_STEP_ON_SCRIPT_LAUNCHED:
        life->is_abandoned = false;
        life->outlived = 0;
        break;
    }
    return CAIRN_STEP_DO_NOTHING;
}

bool cairn_step_life_step(cairn_step_set *set, cairn_step_life *life, cairn_step_event *event)
{
    event->action = next_action(set, life, event);
    return event->action != CAIRN_STEP_DO_NOTHING;
}

bool cairn_step_set_tick(cairn_step_set *set)
{
    set->has_queued = false;
    set->needs_snapshot = false;
    return !set->is_stopping;
}

void cairn_step_set_relaunch(cairn_step_set *set)
{
    set->is_restored = false;
    set->is_held = false;
    set->newest_request = 0;
}

cairn_step_fate cairn_step_fate_of(cairn_step_marks marks, uint64_t snapshot)
{
    if (marks.provisional > snapshot) {
        return CAIRN_STEP_IS_REVOKED;
    }
    return marks.tie > snapshot ? CAIRN_STEP_IS_REOPENED : CAIRN_STEP_STAYS;
}

void cairn_step_life_roll_back(cairn_step_set *set, cairn_step_life *life, cairn_step_fate fate)
{
    if (fate == CAIRN_STEP_STAYS) {
        return;
    }
    *life = (cairn_step_life){.number = life->number};
    life->state = fate == CAIRN_STEP_IS_REVOKED ? CAIRN_STEP_ENDED : CAIRN_STEP_WAITING;
    set->torn = 0;
}

#define TEXT(name, text) text,

const char *cairn_step_event_text(cairn_step_event_kind kind)
{
    static const char *const texts[] = {CAIRN_STEP_EVENTS(TEXT)};

    return texts[kind];
}

const char *cairn_step_action_text(cairn_step_action action)
{
    static const char *const texts[] = {CAIRN_STEP_ACTIONS(TEXT)};

    return texts[action];
}

bool cairn_step_life_check(const cairn_step_life *life, const char **broken)
{
    if (life->outlived > 0 && (life->state < CAIRN_STEP_ENDED || life->outlived <= life->number)) {
        *broken = "S4: a step is outlived before its end, or by an older one";
    } else if (life->state == CAIRN_STEP_UNREQUESTED && (life->is_told_to_end || life->deaths > 0)) {
        *broken = "S2: a step has run without a request";
    } else {
        return true;
    }
    return false;
}
