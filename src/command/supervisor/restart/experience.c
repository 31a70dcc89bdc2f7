#include "command/supervisor/restart/experience.h"

#include <math.h>

cairn_interval_facts cairn_experience_of(const cairn_run_events *events)
{
    cairn_interval_facts facts = {0};
    double newest_cost = 0;
    double began = 0; /* 0: the ranks do not compute */

    for (size_t i = 0; i < events->count; i++) {
        const cairn_run_event *const event = &events->of[i];
        const bool is_failure = event->kind == RUN_EVENT_FAILURE && event->recovery != RUN_RECOVERY_SURVIVED;

        if (event->kind == RUN_EVENT_COMPUTING) {
            began = event->time;
        } else if (began > 0 && (is_failure || event->kind == RUN_EVENT_END)) {
            facts.seconds += event->time - began;
            /* No interval would have helped against an earlier one. */
            facts.failures += is_failure && event->time - began >= CAIRN_INTERVAL_SHORTEST;
            began = 0;
        } else if (event->kind == RUN_EVENT_SNAPSHOT && event->level == RUN_LEVEL_SHARED && event->count > 0 &&
                   event->duration > 0) {
            const double cost = event->duration / (double)event->count;

            facts.cost = newest_cost > 0 ? fmin(cost, newest_cost) : cost;
            newest_cost = cost;
        }
    }
    return facts;
}
