/* Reads how far a run has got, and moves it between snapshots, for the decisions of
 * ../cores/restart_count.h. */
#ifndef CAIRN_SUPERVISOR_RESTART_POLICY_H
#define CAIRN_SUPERVISOR_RESTART_POLICY_H

#include "command/supervisor/cores/restart_count.h"
#include "command/supervisor/monitor/evidence.h"
#include "command/supervisor/record.h"

/* Call it before the first launch. */
cairn_restarts cairn_restarts_begin(const cairn_run *run);
/* Counts a failure, when its processes are gone. Returns whether another launch is allowed. It may
 * change the snapshot from which the run resumes, which it prints. */
bool cairn_restarts_note(cairn_restarts *restarts, cairn_run *run, const cairn_evidence *evidence,
                         const cairn_verdict *verdict);
/* The run ends with a failure. A trial that has not caught up returns to the newer snapshot. */
void cairn_restarts_end(cairn_restarts *restarts, cairn_run *run);
/* A transparent program has ended the run with this status. After a crash, prints how to go back. */
void cairn_restarts_suggest(const cairn_run *run, int exit_status);

#endif
