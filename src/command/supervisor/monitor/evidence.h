/* All that is known about a launch. The monitor collects it for the watchdogs and the judge. */
#ifndef CAIRN_SUPERVISOR_MONITOR_EVIDENCE_H
#define CAIRN_SUPERVISOR_MONITOR_EVIDENCE_H

#include "command/supervisor/launcher/launcher.h"
#include "command/supervisor/launcher/report.h"
#include "command/supervisor/monitor/control.h"
#include "command/supervisor/monitor/ranks.h"
#include "command/supervisor/monitor/verdict.h"

typedef struct cairn_evidence {
    const cairn_launch_plan *plan;
    const cairn_shutdown *shutdown;
    cairn_ranks ranks;
    cairn_report report;
    pid_t launcher;
    double started;
    double ended;    /* in seconds since 1970, once the launcher has */
    int wait_status; /* of the launcher, once it has ended */
} cairn_evidence;

/* Whether every rank has done its work, flushed its output and reached cairn_finalize. */
bool cairn_evidence_all_finishing(const cairn_evidence *evidence);

/* While failures are tolerated, cairn_finalize returns only when all ranks that are not lost have
 * called it. So one finished rank stands for the job. Returns one, preferring one that has failed
 * afterwards, or -1 if none has finished or a rank has failed unfinished. */
int32_t cairn_evidence_finished_rank(const cairn_evidence *evidence);

/* While failures are tolerated, the launcher's exit status hides a failure of a wrapper: the script
 * or tool that runs a rank. These return a rank that has itself exited with 0, or -1. */
int32_t cairn_evidence_pending_wrapper(const cairn_evidence *evidence); /* is not known to have ended */
int32_t cairn_evidence_failed_wrapper(const cairn_evidence *evidence, int *exit_status);

/* Writes a launch's verdict to the debug log, with the evidence on which it rests. */
void cairn_evidence_debug(const cairn_evidence *evidence, const cairn_verdict *verdict);

#endif
