/* A program that has failed over a snapshot at risk goes back to the newest other one, or to its
 * start (rundir/closed.h). */
#ifndef CAIRN_SUPERVISOR_RESTART_RISK_H
#define CAIRN_SUPERVISOR_RESTART_RISK_H

#include "command/supervisor/record.h"

/* Whether a rank has recorded such a failure, and the run has not gone back yet. */
bool cairn_risk_has_failed(const cairn_run *run);
/* Goes back if so. Call it before each launch. After a refusal nothing has changed. */
cairn_status cairn_risk_go_back(cairn_run *run, cairn_error *error);

#endif
