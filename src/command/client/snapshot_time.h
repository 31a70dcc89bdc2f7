/* How long a snapshot in DIR takes, for the time limit, the grace period and `cairn status`. */
#ifndef CAIRN_CLIENT_SNAPSHOT_TIME_H
#define CAIRN_CLIENT_SNAPSHOT_TIME_H

#include "foundation/rundir/events.h"

/* The longest that the run's recent snapshots took, in earlier jobs too. 0: there is none. */
double cairn_snapshot_seconds(const cairn_run_events *events);
/* The seconds to allow for the next one. `cost` is what the ranks expect for their memory. */
double cairn_snapshot_estimate(const cairn_run_events *events, double cost);

#endif
