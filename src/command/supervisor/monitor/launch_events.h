/* Records what the ranks of a launch report (heartbeat/launch_history.h) as events of the run: that
 * they compute, their snapshots, their recoveries in place, and the losses that they survive. */
#ifndef CAIRN_SUPERVISOR_MONITOR_LAUNCH_EVENTS_H
#define CAIRN_SUPERVISOR_MONITOR_LAUNCH_EVENTS_H

#include "command/supervisor/monitor/evidence.h"

/* Set the first two fields, and leave the others zero. */
typedef struct cairn_launch_events_watch {
    cairn_event_log *log;
    uint64_t snapshot; /* the newest one that needs no event any more */

    bool is_computing;
    uint64_t view;
    uint32_t survived;
    launch_history seen; /* the last publication */
    double offset;       /* from its publisher's clock to the time of events */
} cairn_launch_events_watch;

/* Call it on every tick, and with `has_ended` after the launch. */
void cairn_launch_events_update(cairn_launch_events_watch *watch, const cairn_evidence *evidence, bool has_ended);

/* Describes a list of hosts in `event`: their number, and in `text` the first few names. */
#define CAIRN_HOST_NAMES_BYTES 320
void cairn_launch_events_name_hosts(cairn_run_event *event, const cairn_nodelist *hosts,
                                    char text[CAIRN_HOST_NAMES_BYTES]);

#endif
