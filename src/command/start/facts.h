/* Gathers what decision.h needs to know of a run. Nothing here writes or takes a lock. */
#ifndef CAIRN_START_FACTS_H
#define CAIRN_START_FACTS_H

#include "command/start/decision.h"
#include "foundation/rundir/run_record.h"

/* `record` is that of DIR. It lists the snapshots, which takes some time. It leaves out the last two
 * facts: the holder of DIR's lock must not test it. */
cairn_run_facts cairn_run_facts_of(const char *dir, const cairn_run_record *record);

#endif
