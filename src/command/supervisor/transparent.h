/* What the supervisor keeps for a run with --transparent or --undo-files: the run's directory under
 * RUNDIR_TRANSPARENT, and the output. */
#ifndef CAIRN_SUPERVISOR_TRANSPARENT_H
#define CAIRN_SUPERVISOR_TRANSPARENT_H

#include "command/supervisor/monitor/control.h"
#include "command/supervisor/monitor/verdict.h"
#include "command/supervisor/output.h"
#include "command/supervisor/record.h"

/* Whether DIR has a snapshot that this command would resume. It needs no lock, and is only a
 * hint. */
bool cairn_transparent_resumes(const cairn_run_options *options);

/* Creates what is missing of the run's directory, and opens its output. */
cairn_status cairn_transparent_prepare(const cairn_run *run, cairn_job_output **output, cairn_error *error);
/* Removes the directories of earlier runs. Call it for any run, once its record is written. */
void cairn_transparent_remove_earlier(const cairn_run *run);

/* Shows the rest of the output after a launch, and waits for a slow reader unless a relaunch
 * follows. Returns the verdict, or another one if the output could not be shown. */
cairn_verdict cairn_transparent_show_rest(cairn_job_output *output, cairn_monitor_control *control,
                                          cairn_verdict verdict);
/* Shows what a running script has printed. CAIRN_E_STOPPED: a signal has ended the wait. */
cairn_status cairn_transparent_show_so_far(cairn_job_output *output, cairn_monitor_control *control,
                                           cairn_error *error);

/* The job is done, and its output is synced. Accepts NULL. */
cairn_status cairn_transparent_prepare_finish(const cairn_run *run, cairn_job_output *output, cairn_error *error);
/* The job is done, and that is recorded. */
void cairn_transparent_finish(const cairn_run *run, cairn_job_output *output);
/* The program has failed by itself. */
void cairn_transparent_fail(const cairn_run *run, cairn_job_output *output);

#endif
