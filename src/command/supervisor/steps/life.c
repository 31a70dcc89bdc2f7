/* Finds the steps, and carries out what ../cores/step_life.h decides about each. */
#include "command/supervisor/steps/parts.h"

#include "command/scheduler/slurm.h"
#include "command/supervisor/steps/child.h"
#include "command/supervisor/steps/files.h"
#include "command/supervisor/steps/standin.h"
#include "foundation/base/array.h"
#include "foundation/base/invariant.h"
#include "foundation/os/debug_log.h"
#include "foundation/os/time.h"
#include "foundation/rundir/state.h"
#include "foundation/rundir/steps/floor.h"
#include "foundation/rundir/steps/provisional.h"
#include "foundation/rundir/steps/signals.h"
#include "foundation/rundir/steps/step.h"
#include "foundation/rundir/steps/ties.h"

#include <inttypes.h>
#include <unistd.h>

#define SIGNAL_STATUS 128

const char *cairn_steps_path(char path[CAIRN_PATH_BYTES], const cairn_steps *steps, uint64_t number)
{
    (void)cairn_rundir_numbered(path, steps->options->dir, RUNDIR_STEP, number, NULL);
    return path;
}

bool cairn_steps_has_file(const cairn_steps *steps, uint64_t number, cairn_rundir_entry entry)
{
    char path[CAIRN_PATH_BYTES];

    (void)cairn_rundir_child(path, cairn_steps_path(path, steps, number), entry, 0, NULL);
    return access(path, F_OK) == 0;
}

void cairn_steps_warn_if_rolled_back(const cairn_steps *steps, uint64_t number)
{
    if (cairn_steps_has_file(steps, number, RUNDIR_STEP_ROLLED_BACK)) {
        const cairn_inexact finding = cairn_console_finding(steps->console, NULL, NULL);

        cairn_inexact_record(&finding,
                             "step %" PRIu64 " was ended before it could resume, so its files lack what it had written "
                             "after its last snapshot",
                             number);
    }
}

/* Needs no listing, so that a look costs the same after any number of steps. It may move the
 * list. */
static void find_directories(cairn_steps *steps)
{
    char path[CAIRN_PATH_BYTES];

    for (; access(cairn_steps_path(path, steps, steps->next), F_OK) == 0; steps->next++) {
        const bool has_ended = cairn_steps_has_file(steps, steps->next, RUNDIR_STEP_RESULT);

        if (has_ended && !cairn_steps_has_file(steps, steps->next, RUNDIR_STEP_OUTPUT)) {
            continue;
        }
        if (!CAIRN_RESERVE(steps->of, steps->capacity, steps->count + 1)) {
            return;
        }
        steps->of[steps->count++] = (step){.life.number = steps->next,
                                           .provisional = cairn_provisional_attempt(path),
                                           .is_tied = cairn_tie_read(path) != 0};
        cairn_steps_tell(steps, steps->count - 1,
                         (cairn_step_event){.kind = CAIRN_STEP_ON_FOUND, .has_result = has_ended});
    }
}

/* The next step may need their disk space. */
static void discard_crashes(const cairn_steps *steps)
{
    char path[CAIRN_PATH_BYTES];

    for (size_t i = 0; i < steps->count; i++) {
        if (steps->of[i].life.state == CAIRN_STEP_ENDED) {
            cairn_step_discard_crash(cairn_steps_path(path, steps, steps->of[i].life.number));
        }
    }
}

static bool start_child(cairn_steps *steps, step *s, const char *path)
{
    cairn_error error;

    discard_crashes(steps);
    s->started = cairn_monotonic();
    s->needs_allocation = slurm_is_interactive() && cairn_step_has_ranks(path);
    if (cairn_step_start(steps->options, path, s->started - steps->started, steps->notices[1], &s->child, &error) !=
        CAIRN_OK) {
        cairn_console_print(steps->console, CAIRN_ERROR, "step %" PRIu64 ": %s", s->life.number, error.text);
        return false;
    }
    return true;
}

/* The child has told the user already. */
static void note_loss(cairn_steps *steps, const step *s)
{
    char path[CAIRN_PATH_BYTES];
    cairn_run_record *record = NULL;
    cairn_run_events events = {0};

    if (cairn_run_record_read(cairn_steps_path(path, steps, s->life.number), &record, NULL) == CAIRN_OK &&
        cairn_run_events_read(path, record->run, &events, NULL) == CAIRN_OK) {
        const cairn_run_event *const end = cairn_run_events_last(&events, RUN_EVENT_END);

        if (end != NULL && end->warning != NULL) {
            (void)snprintf(steps->loss, sizeof steps->loss, "step %" PRIu64 ": %s", s->life.number, end->warning);
        }
    }
    cairn_run_events_free(&events);
    cairn_run_record_free(record);
}

static bool tell_to_end(const cairn_steps *steps, uint64_t number, const char *path, cairn_step_event_kind cause)
{
    if (cause == CAIRN_STEP_ON_SCRIPT_FINISHED) {
        cairn_console_print(steps->console, CAIRN_WARNING,
                            "the script has ended without waiting for step %" PRIu64 ", which is killed", number);
    } else {
        cairn_console_print(steps->console, CAIRN_NOTE, "the launcher of step %" PRIu64 " was killed, which ends it",
                            number);
    }
    return cairn_part_signals_append(path, (cairn_part_signal){CAIRN_SIGNAL_ENDS, SIGKILL}, NULL) == CAIRN_OK;
}

static cairn_step_request_kind find_request(const cairn_steps *steps, step *s, const char *path)
{
    if (!cairn_steps_has_file(steps, s->life.number, RUNDIR_STEP_REQUEST)) {
        return CAIRN_STEP_NO_REQUEST;
    }
    s->provisional = cairn_provisional_attempt(path);
    return s->provisional != 0 ? CAIRN_STEP_PROVISIONAL : CAIRN_STEP_REQUESTED;
}

static uint64_t act(cairn_steps *steps, step *s, const cairn_step_event *event)
{
    const uint64_t number = s->life.number;
    char path[CAIRN_PATH_BYTES];
    cairn_rundir_holder holder;

    (void)cairn_steps_path(path, steps, number);
    switch (event->action) {
    case CAIRN_STEP_DO_HAS_REQUEST:
        return find_request(steps, s, path);
    case CAIRN_STEP_DO_HAS_BEGUN:
        return cairn_rundir_has(path, RUNDIR_RECORD);
    case CAIRN_STEP_DO_HAS_LOCK:
        return cairn_rundir_is_held(path, false, &holder) && holder.is_local && holder.pid == s->child;
    case CAIRN_STEP_DO_HAS_RESULT:
        return cairn_steps_has_file(steps, number, RUNDIR_STEP_RESULT);
    case CAIRN_STEP_DO_HAS_TIE:
        return cairn_tie_read(path) != 0;
    case CAIRN_STEP_DO_HAS_STANDIN:
        return cairn_standin_exists(number, steps->launcher, &s->standin);
    case CAIRN_STEP_DO_NEXT_NUMBER:
        find_directories(steps);
        return steps->next;
    case CAIRN_STEP_DO_START_CHILD:
        return start_child(steps, s, path);
    case CAIRN_STEP_DO_REPORT_DEATH:
        cairn_console_print(steps->console, CAIRN_NOTE, "the supervisor of step %" PRIu64 " was killed (signal %d)",
                            number, event->signal);
        break;
    case CAIRN_STEP_DO_REPORT_LOSS:
        (void)snprintf(steps->loss, sizeof steps->loss,
                       "step %" PRIu64 ": its supervisor was killed (signal %d), so the last snapshot may be missing",
                       number, event->signal);
        cairn_console_print(steps->console, CAIRN_WARNING, "%s", steps->loss);
        break;
    case CAIRN_STEP_DO_END_SCRIPT:
        if (steps->launcher > 0) {
            (void)kill(steps->launcher, SIGKILL);
        }
        break;
    case CAIRN_STEP_DO_READ_LOSS:
        note_loss(steps, s);
        break;
    case CAIRN_STEP_DO_RAISE_FLOOR:
        return cairn_floor_raise(steps->options->dir, event->snapshot, NULL) == CAIRN_OK;
    case CAIRN_STEP_DO_TELL_TO_END:
        return tell_to_end(steps, number, path, event->kind);
    case CAIRN_STEP_DO_FORCE_CHILD:
        (void)kill(s->child, CAIRN_STEP_FORCE);
        break;
    case CAIRN_STEP_DO_WRITE_RESULT:
        cairn_steps_warn_if_rolled_back(steps, number);
        return cairn_step_result_write(path, SIGNAL_STATUS + SIGKILL, NULL) == CAIRN_OK;
    case CAIRN_STEP_DO_DISCARD_STATE:
        cairn_step_discard_state(path);
        break;
    case CAIRN_STEP_DO_DISCARD_STREAMS:
        cairn_step_discard_streams(path);
        break;
    case CAIRN_STEP_DO_NOTHING:
        break;
    }
    return true;
}

void cairn_steps_tell(cairn_steps *steps, size_t index, cairn_step_event event)
{
    while (cairn_step_life_step(&steps->set, &steps->of[index].life, &event)) {
        if (cairn_step_action_text(event.action)[0] != '\0') {
            CAIRN_DEBUG(DEBUG_STEPS, "step %" PRIu64 ": %s: %s", steps->of[index].life.number,
                        cairn_step_event_text(event.kind), cairn_step_action_text(event.action));
        }
        event.answer = act(steps, &steps->of[index], &event);
    }
    CAIRN_CHECK_CORE(cairn_step_life_check, &steps->of[index].life);
}

void cairn_steps_tell_each(cairn_steps *steps, cairn_step_event_kind kind)
{
    for (size_t i = 0; i < steps->count; i++) {
        cairn_steps_tell(steps, i, (cairn_step_event){.kind = kind});
    }
}

void cairn_steps_find_requests(cairn_steps *steps)
{
    find_directories(steps);
    cairn_steps_tell_each(steps, CAIRN_STEP_ON_NEWS);
}
