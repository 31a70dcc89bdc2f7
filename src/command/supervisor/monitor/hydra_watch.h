/* Notices that Hydra will not end a launch that is over, and makes it notice silent hosts. */
#ifndef CAIRN_SUPERVISOR_MONITOR_HYDRA_WATCH_H
#define CAIRN_SUPERVISOR_MONITOR_HYDRA_WATCH_H

#include "command/supervisor/monitor/evidence.h"

typedef struct cairn_hydra_watch {
    double over_since; /* 0: the launch is not over */
    double checked_at;
} cairn_hydra_watch;

/* Returns CAIRN_OUTCOME_LINGERING or CAIRN_OUTCOME_NONE. Notes a failed start in the report. */
cairn_verdict cairn_hydra_watch_check(cairn_hydra_watch *watch, cairn_evidence *evidence, double now);

#endif
