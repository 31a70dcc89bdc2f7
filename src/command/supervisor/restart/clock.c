#include "command/supervisor/restart/clock.h"

#include "command/supervisor/steps/end.h"
#include "foundation/base/duration.h"
#include "foundation/os/time.h"
#include "foundation/rundir/steps/step.h"

#include <math.h>

/* Returns 0 if the run has no record of events. */
static double last_sign_of_life(const char *dir, const char *run_id)
{
    cairn_run_events events;

    (void)cairn_run_events_read(dir, run_id, &events, NULL);
    const double last = events.count > 0 ? events.of[events.count - 1].time : 0;

    cairn_run_events_free(&events);
    return last;
}

/* The ranks may find a newer snapshot than `point`, and their clock must not run backwards then. */
static double time_of_part(const char *dir, const cairn_run_record *record, cairn_restart_point point)
{
    if (record->local != NULL || point.has_undecided) {
        return fmax(point.committed, last_sign_of_life(dir, record->run));
    }
    return point.committed;
}

static double time_of_step(const char *dir, uint64_t number)
{
    char step[CAIRN_PATH_BYTES];
    cairn_run_record *record = NULL;

    (void)cairn_rundir_numbered(step, dir, RUNDIR_STEP, number, NULL);
    if (cairn_run_record_read(step, &record, NULL) != CAIRN_OK) { /* it has launched nothing */
        return 0;
    }
    const double saved_at = cairn_step_has_ended(step)
                                ? last_sign_of_life(step, record->run)
                                : time_of_part(step, record, cairn_restart_point_of(step, record->run));

    cairn_run_record_free(record);
    return saved_at;
}

void cairn_clock_find_stop(cairn_run *run, cairn_restart_point point)
{
    const cairn_run_options *const options = run->options;

    if (!options->kind.saves_processes || options->kind.is_step) {
        return;
    }
    run->saved_at = time_of_part(options->dir, run->record, point);
    for (uint64_t step = options->kind.is_script && run->saved_at > 0 ? cairn_step_count(options->dir) : 0; step > 0;
         step--) {
        run->saved_at = fmax(run->saved_at, time_of_step(options->dir, step));
    }
}

double cairn_clock_jump(const cairn_run *run)
{
    if (run->saved_at <= 0 || run->options->pause_clock) {
        return 0;
    }
    const struct timespec seen = cairn_time_to_program(&run->record->clock_gaps, cairn_timespec(run->saved_at));

    return fabs(cairn_clock_seconds(CLOCK_REALTIME) - (double)seen.tv_sec);
}

const char *cairn_clock_describe(char text[static CAIRN_CLOCK_TEXT_BYTES], const cairn_run *run)
{
    char jump[CAIRN_DURATION_BYTES];

    if (run->saved_at <= 0) {
        return "";
    }
    if (run->options->pause_clock) {
        return ". Its time of day has stood still";
    }
    const double seconds = cairn_clock_jump(run);

    if (seconds < CAIRN_NOTABLE_JUMP_SECONDS) {
        return "";
    }
    (void)snprintf(text, CAIRN_CLOCK_TEXT_BYTES, ". Its time of day jumps by %s, which --pause-clock prevents",
                   cairn_format_duration(jump, floor(seconds)));
    return text;
}

static cairn_status follow_script(cairn_run *run, const char *script_dir, cairn_error *error)
{
    cairn_run_record *script = NULL;
    const cairn_status status = cairn_run_record_read(script_dir, &script, error);

    if (status != CAIRN_OK) {
        return status;
    }
    run->record->clock_gaps = script->clock_gaps;
    cairn_run_record_free(script);
    return CAIRN_OK;
}

cairn_status cairn_clock_start(cairn_run *run, cairn_error *error)
{
    const cairn_run_options *const options = run->options;
    char script_dir[CAIRN_PATH_BYTES];

    if (!options->pause_clock) {
        run->record->clock_gaps = (cairn_clock_gaps){0};
        return CAIRN_OK;
    }
    if (!options->kind.saves_processes) {
        cairn_console_print(run->console, CAIRN_WARNING,
                            "--pause-clock has no effect on a program that names its state");
        return CAIRN_OK;
    }
    if (options->kind.is_step && cairn_step_locate(options->dir, script_dir, &(uint64_t){0})) {
        return follow_script(run, script_dir, error);
    }
    if (run->saved_at > 0) {
        const cairn_clock_gap gap = {.from = (uint32_t)fmin(run->saved_at + 1, UINT32_MAX),
                                     .to = (uint32_t)(cairn_wall_ms() / 1000)};

        cairn_clock_gaps_add(&run->record->clock_gaps, gap);
    }
    return CAIRN_OK;
}
