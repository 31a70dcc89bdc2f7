/* Decides why a launch has ended. The evidence, best first: what the launcher reports about the
 * first failure, what the ranks have recorded in their heartbeats, and the launcher's exit status.
 *
 *   All ranks report success                          done
 *   A rank exits with a status of its own             failed, with that status
 *     ... with 75, or with 85                         restart, or stopped
 *   A rank exits with 0 in the middle of the job      failed; MPI_Abort(0) is done, as for mpirun
 *   An MPI program exits without MPI_Finalize         failed
 *   The program exits with 0 when asked to stop       stopped, unless its work is complete
 *   No rank joins the job                             failed: the job cannot be started
 *   A rank is killed; a host or the launcher is lost  restart
 *   A rank is killed while all are finishing, before  failed: the answer may be out and be wrong,
 *     all have reported their result                    so neither "done" nor a restart is safe */
#ifndef CAIRN_SUPERVISOR_MONITOR_JUDGE_H
#define CAIRN_SUPERVISOR_MONITOR_JUDGE_H

#include "command/supervisor/monitor/evidence.h"

/* For a launch whose launcher has ended. */
cairn_verdict cairn_judge(const cairn_evidence *evidence);

#endif
