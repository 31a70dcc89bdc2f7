/* What a run's record says about the interval: the ranks of a new launch start from it. */
#ifndef CAIRN_SUPERVISOR_RESTART_EXPERIENCE_H
#define CAIRN_SUPERVISOR_RESTART_EXPERIENCE_H

#include "foundation/rundir/events.h"
#include "protocols/snapshot/interval.h"

/* The cost is the lesser of the last two snapshots in DIR, or 0. The mtbf is left 0. */
cairn_interval_facts cairn_experience_of(const cairn_run_events *events);

#endif
