#include "command/client/stop_loss.h"

#include "command/client/run_account.h"
#include "foundation/base/duration.h"
#include "foundation/os/host/reserve.h"
#include "foundation/os/time.h"
#include "foundation/rundir/ending.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/run_record.h"
#include "foundation/rundir/steps/step.h"

#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define CAUSE_BYTES 600

bool cairn_stop_is_typed(int terminal, pid_t command)
{
    return tcgetpgrp(terminal) == command;
}

/* Whether the newest launch goes on, and has not been told to stop. */
static bool is_launched(const cairn_run_events *events)
{
    bool is_on = false;

    for (size_t i = 0; i < events->count; i++) {
        const cairn_run_event *const event = &events->of[i];

        if (event->kind == RUN_EVENT_LAUNCH || event->kind == RUN_EVENT_START || event->kind == RUN_EVENT_STOP ||
            event->kind == RUN_EVENT_WENT_ON || event->kind == RUN_EVENT_END) {
            is_on = event->kind == RUN_EVENT_LAUNCH || event->kind == RUN_EVENT_WENT_ON;
        }
    }
    return is_on;
}

static bool find_cause(const char *dir, const cairn_run_events *events, char cause[static CAUSE_BYTES])
{
    const cairn_run_event *const launch = cairn_run_events_last(events, RUN_EVENT_LAUNCH);
    const cairn_run_event *const progress = cairn_run_events_last(events, RUN_EVENT_PROGRESS);
    const char *const warning = progress != NULL && progress > launch ? progress->warning : NULL;

    cairn_obstacle_read(dir, (uint32_t)launch->launch, cause, CAUSE_BYTES);
    if (cairn_obstacle_prevents_stop(cause)) {
        return true;
    }
    if (warning == NULL) {
        return false;
    }
    (void)snprintf(cause, CAUSE_BYTES, "%s", warning);
    if (strstr(warning, CAIRN_WARNING_FULL) != NULL) {
        return strstr(warning, CAIRN_RESERVE_SUFFICES) == NULL;
    }
    return strcmp(warning, CAIRN_WARNING_NO_DISKS) == 0 || strcmp(warning, CAIRN_WARNING_LOST_RANK) == 0 ||
           strcmp(warning, CAIRN_WARNING_MAY_NOT_FIT) == 0;
}

/* The snapshot from which a resume would continue. One in memory ends with the run. */
static uint64_t newest_snapshot(const cairn_run_events *events)
{
    uint64_t newest = 0;

    for (size_t i = 0; i < events->count; i++) {
        const cairn_run_event *const event = &events->of[i];

        if (event->kind == RUN_EVENT_LAUNCH ||
            (event->kind == RUN_EVENT_SNAPSHOT && event->level != RUN_LEVEL_MEMORY)) {
            newest = event->snapshot;
        }
    }
    return newest;
}

void cairn_stop_describe_loss(const cairn_run_events *events, uint64_t step, const char *cause,
                              char text[static CAIRN_STOP_LOSS_BYTES])
{
    const uint64_t newest = newest_snapshot(events);
    cairn_run_account account = {0};
    char duration[CAIRN_DURATION_BYTES];
    char whose[40] = "";
    char since[40] = "";

    if (step > 0) {
        (void)snprintf(whose, sizeof whose, " of step %" PRIu64, step);
    }
    if (newest > 0) {
        (void)snprintf(since, sizeof since, " since snapshot %" PRIu64, newest);
    }
    (void)cairn_run_account_of(events, (double)cairn_wall_ms() / 1000, newest, &account);
    (void)snprintf(text, CAIRN_STOP_LOSS_BYTES, "a stop now would lose %s work%s%s (%s): %.600s",
                   newest > 0 ? "the" : "all", whose, since, cairn_format_duration(duration, fmax(account.at_risk, 0)),
                   cause);
    cairn_run_account_free(&account);
}

static bool part_would_lose(const char *dir, uint64_t step, char text[static CAIRN_STOP_LOSS_BYTES])
{
    cairn_run_record *record = NULL;
    cairn_run_events events = {0};
    char cause[CAUSE_BYTES];

    if (cairn_run_record_read(dir, &record, NULL) != CAIRN_OK) {
        return false;
    }
    (void)cairn_run_events_read(dir, record->run, &events, NULL);
    const bool would_lose = is_launched(&events) && find_cause(dir, &events, cause);

    if (would_lose) {
        cairn_stop_describe_loss(&events, step, cause, text);
    }
    cairn_run_events_free(&events);
    cairn_run_record_free(record);
    return would_lose;
}

bool cairn_stop_would_lose(const char *dir, char text[static CAIRN_STOP_LOSS_BYTES])
{
    char step[CAIRN_PATH_BYTES];

    if (part_would_lose(dir, 0, text)) {
        return true;
    }
    for (uint64_t i = cairn_step_count(dir); i > 0; i--) {
        (void)cairn_rundir_numbered(step, dir, RUNDIR_STEP, i, NULL);
        if (cairn_step_result_read(step, &(int){0}, NULL) != CAIRN_OK && part_would_lose(step, i, text)) {
            return true;
        }
    }
    return false;
}

bool cairn_stop_awaits_hold(const char *text)
{
    return strstr(text, CAIRN_OBSTACLE_HELD) != NULL;
}

size_t cairn_stop_count_declined(const char *dir, char text[static CAIRN_STOP_LOSS_BYTES])
{
    cairn_run_record *record = NULL;
    cairn_run_events events = {0};
    size_t count = 0;

    if (cairn_run_record_read(dir, &record, NULL) == CAIRN_OK) {
        (void)cairn_run_events_read(dir, record->run, &events, NULL);
    }
    for (size_t i = 0; i < events.count; i++) {
        if (events.of[i].kind == RUN_EVENT_WENT_ON && events.of[i].text != NULL) {
            (void)snprintf(text, CAIRN_STOP_LOSS_BYTES, "%s", events.of[i].text);
            count++;
        }
    }
    cairn_run_events_free(&events);
    cairn_run_record_free(record);
    return count;
}
