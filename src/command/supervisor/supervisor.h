/* The supervisor runs a job to its end. It launches the job, watches it, and after a failure
 * launches it again, so that the ranks resume from their newest snapshot.
 *
 *   supervisor.c   the setup and the launch loop
 *   conclusion.c   carries out what follows the end of a launch
 *   cores/         decide that, and the life of a step, without any I/O
 *   waiter.c       lets the command return before the run has ended
 *   kind.h         what differs between the kinds of run
 *   launcher_run.c finds the ranks of `cairn mpirun`, with translation/
 *   check/         finds out whether a stopped run can be resumed, also for `cairn verify`
 *   launcher/      turns a launch plan into a running mpirun or srun, and reads what that prints
 *   monitor/       watches one launch, and gives a verdict on it
 *   steps/         runs the steps of a job script, each by a supervisor of its own
 *   input_files/   notes what the job reads, and reports what has changed
 *   stdin/         chooses standard input, and copies it into DIR
 *   output/        shows each line of the ranks once, and keeps a regular file exact
 *   the others     own the lock, the record, the console, the final messages and --transparent */
#ifndef CAIRN_SUPERVISOR_SUPERVISOR_H
#define CAIRN_SUPERVISOR_SUPERVISOR_H

#include "command/supervisor/options.h"

/* Returns the exit status of `cairn run`, or CAIRN_BEGINS_AGAIN (restart/own_restart.h). It takes
 * over the process's signals, children and standard streams, which must be open. Call it in a
 * process without other threads. */
int cairn_supervise(const cairn_run_options *options);

#endif
