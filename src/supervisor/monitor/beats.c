/* The signs of life of a launch's processes (rundir/heartbeat.h): how far they are, and who stands
 * still. */
#include "supervisor/run.h"

void cairn_run_read_beats(cairn_run *run)
{
    cairn_run_launch *launch = &run->launch;
    for (uint32_t i = 0; i < launch->count; i++) {
        cairn_heartbeat beat, *last = &launch->beats[i];

        if (cairn_heartbeat_read(run->options.dir, i, launch->number, &beat) != CAIRN_OK) {
            continue;
        }
        if (!launch->seen[i] || beat.activity != last->activity || beat.done != last->done || beat.step != last->step ||
            beat.phase != last->phase) {
            launch->last_change = cairn_run_now();
        }
        if (launch->seen[i] && beat.pid != last->pid) { /* another one has taken its place */
            cairn_run_costs_add(run, last);
        }
        launch->seen_count += !launch->seen[i];
        launch->seen[i] = true;
        *last = beat;
        if (beat.attempt > run->newest) {
            run->newest = beat.attempt;
        }
    }
}

bool cairn_run_all_listen(const cairn_run_launch *launch)
{
    if (launch->seen_count < launch->count) {
        return false;
    }
    for (uint32_t i = 0; i < launch->count; i++) {
        if (launch->beats[i].phase != CAIRN_PHASE_RUNNING && launch->beats[i].phase != CAIRN_PHASE_FINISHING) {
            return false;
        }
    }
    return true;
}

void cairn_run_describe_hang(cairn_run *run, double seconds)
{
    cairn_run_launch *launch = &run->launch;
    uint64_t lowest = UINT64_MAX;
    uint32_t named = 0, behind = 0;
    size_t used, room = sizeof launch->hung_text;

    used = (size_t)snprintf(launch->hung_text, room, "no progress for %.0f s", seconds);
    if (launch->seen_count < launch->count) {
        (void)snprintf(launch->hung_text + used, room - used, ": %u of %u processes never joined",
                       launch->count - launch->seen_count, launch->count);
        return;
    }
    /* "No step" is UINT64_MAX, and wraps to the least here. */
    for (uint32_t i = 0; i < launch->count; i++) {
        lowest = launch->beats[i].step + 1 < lowest ? launch->beats[i].step + 1 : lowest;
    }
    for (uint32_t i = 0; i < launch->count; i++) {
        const cairn_heartbeat *beat = &launch->beats[i];
        if (beat->step + 1 != lowest || behind++ >= 3) {
            continue;
        }
        used += (size_t)snprintf(launch->hung_text + used, room - used, "%s process %u (%s)", named++ > 0 ? "," : ":",
                                 i, beat->host);
    }
    if (behind > named) {
        used += (size_t)snprintf(launch->hung_text + used, room - used, " and %u more", behind - named);
    }
    if (lowest > 0) {
        (void)snprintf(launch->hung_text + used, room - used, " stood still at step %llu",
                       (unsigned long long)(lowest - 1));
    } else {
        (void)snprintf(launch->hung_text + used, room - used, " stood still before the first safe point");
    }
}
