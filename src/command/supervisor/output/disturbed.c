#include "command/supervisor/output/disturbed.h"

#include "foundation/os/host.h"
#include "foundation/os/time.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/run_record.h"
#include "foundation/rundir/steps/step.h"

#include <string.h>
#include <unistd.h>

/* A supervisor that is killed records nothing, but the next one records its start. */
static bool has_disturbance(const cairn_run_events *events)
{
    size_t starts = 0;

    for (size_t i = 0; i < events->count; i++) {
        const cairn_run_event *const event = &events->of[i];

        if ((event->kind == RUN_EVENT_FAILURE && event->recovery != RUN_RECOVERY_NONE) ||
            event->kind == RUN_EVENT_BRANCHED) {
            return true;
        }
        starts += event->kind == RUN_EVENT_START;
    }
    return starts != 1;
}

/* Returns false if DIR has no record of a run. */
static bool read_events(const char *dir, cairn_run_events *events)
{
    cairn_run_record *record = NULL;

    if (cairn_run_record_read(dir, &record, NULL) != CAIRN_OK) {
        return false;
    }
    (void)cairn_run_events_read(dir, record->run, events, NULL);
    cairn_run_record_free(record);
    return true;
}

/* A step without a record has had no ranks, unless a purge has removed all of it. */
static bool was_step_disturbed(const char *dir, uint64_t number)
{
    char step[CAIRN_PATH_BYTES];
    cairn_run_events events = {0};

    (void)cairn_rundir_numbered(step, dir, RUNDIR_STEP, number, NULL);
    const bool was = read_events(step, &events) ? has_disturbance(&events) : access(step, F_OK) != 0;

    cairn_run_events_free(&events);
    return was;
}

bool cairn_run_was_disturbed(const cairn_console *console)
{
    if (console->copy.dir == NULL || console->has_earlier_finding || console->was_started_twice ||
        has_disturbance(&console->record.events)) {
        return true;
    }
    for (uint64_t step = cairn_step_count(console->copy.dir); step > 0; step--) {
        if (was_step_disturbed(console->copy.dir, step)) {
            return true;
        }
    }
    return false;
}

/* The text of a start is "process PID on HOST". */
static bool is_of_this_boot(const cairn_run_event *start)
{
    char host[CAIRN_HOST_NAME_BYTES];
    const char *const space = start->text != NULL ? strrchr(start->text, ' ') : NULL;
    const double booted = cairn_clock_seconds(CLOCK_REALTIME) - cairn_clock_seconds(CLOCK_BOOTTIME);

    return space != NULL && strcmp(space + 1, cairn_host_name(host)) == 0 && start->time >= booted;
}

/* The record is read from DIR, since the console may not have it yet. If it does, the record ends
 * with this supervisor's start, after the end without a status that it has added for a killed one. */
bool cairn_run_has_lost_supervisor_host(const cairn_console *console)
{
    cairn_run_events events = {0};
    bool is_lost = false;

    (void)(console->copy.dir != NULL && read_events(console->copy.dir, &events));
    for (size_t i = events.count; i-- > 0 && !is_lost;) {
        const cairn_run_event *const event = &events.of[i];

        if (event->kind == RUN_EVENT_END && (event->state != RUN_FAILED || event->exit_status != 0)) {
            break;
        }
        is_lost = event->kind == RUN_EVENT_START && !is_of_this_boot(event);
    }
    cairn_run_events_free(&events);
    return is_lost;
}
