#include "command/supervisor/output/disturbed.h"

#include "foundation/rundir/paths.h"
#include "foundation/rundir/run_record.h"
#include "foundation/rundir/steps/step.h"

/* A supervisor that is killed records nothing, but the next one records its start. */
static bool has_disturbance(const cairn_run_events *events)
{
    size_t starts = 0;

    for (size_t i = 0; i < events->count; i++) {
        const cairn_run_event *const event = &events->of[i];

        if (event->kind == RUN_EVENT_FAILURE && event->recovery != RUN_RECOVERY_NONE) {
            return true;
        }
        starts += event->kind == RUN_EVENT_START;
    }
    return starts != 1;
}

/* A step without a record has had no ranks. */
static bool was_step_disturbed(const char *dir, uint64_t number)
{
    char step[CAIRN_PATH_BYTES];
    cairn_run_record *record = NULL;
    cairn_run_events events = {0};

    (void)cairn_rundir_numbered(step, dir, RUNDIR_STEP, number, NULL);
    if (cairn_run_record_read(step, &record, NULL) != CAIRN_OK) {
        return false;
    }
    (void)cairn_run_events_read(step, record->run, &events, NULL);
    const bool was = has_disturbance(&events);

    cairn_run_events_free(&events);
    cairn_run_record_free(record);
    return was;
}

bool cairn_run_was_disturbed(const cairn_console *console)
{
    if (console->copy.dir == NULL || has_disturbance(&console->record.events)) {
        return true;
    }
    for (uint64_t step = cairn_step_count(console->copy.dir); step > 0; step--) {
        if (was_step_disturbed(console->copy.dir, step)) {
            return true;
        }
    }
    return false;
}
