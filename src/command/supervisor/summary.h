/* The events with which a supervisor begins and ends, and its last lines, which say how the run has
 * ended and how to resume it. */
#ifndef CAIRN_SUPERVISOR_SUMMARY_H
#define CAIRN_SUPERVISOR_SUMMARY_H

#include "command/supervisor/display/price.h"
#include "command/supervisor/monitor/evidence.h"
#include "command/supervisor/record.h"

/* Call it once DIR is locked. */
void cairn_summary_start(cairn_console *console);
/* Call it once the events are read. Warns if a script that has failed will not repeat its steps. */
void cairn_summary_resumed(const cairn_run *run);
/* Records a launch that has just started. `note` is printed, unless it is NULL. */
void cairn_summary_launch(const cairn_run *run, const cairn_launch_plan *plan, uint64_t snapshot, const char *note);
/* The event for a failure that has ended the launch. */
cairn_run_event cairn_summary_failure(const cairn_evidence *evidence, const char *cause, cairn_run_recovery recovery);

/* Returns the exit status of a run whose job is done. If that is not 0, it has said why. */
int cairn_summary_judge(cairn_console *console, const char *dir);
/* For any other end: prints what is known so far to make the result inexact. */
void cairn_summary_findings(cairn_console *console, const char *dir);
/* When the job is done: turns its findings into warnings if it has had no failure and no stop. */
void cairn_summary_excuse(cairn_console *console, const char *dir);
/* `exit_status` is that of cairn_summary_judge. */
void cairn_summary_done(const cairn_run *run, const cairn_evidence *evidence, double seconds, uint32_t restarts,
                        cairn_journal_cost journal, int exit_status);
/* `failure` is what has happened instead of a last snapshot, or NULL. `of_steps` is what
 * the steps of a script have lost, or "". */
void cairn_summary_stopped(const cairn_run *run, const cairn_shutdown *shutdown, const char *failure,
                           const char *of_steps);
void cairn_summary_failed(const cairn_run *run, const cairn_evidence *evidence, const char *failure);
/* Lists the last `count` launches that have failed. */
void cairn_summary_gave_up(const cairn_run *run, uint32_t count);
/* Call it last: records the end, if none of the above has. */
void cairn_summary_exit(const cairn_run *run, int exit_status);
/* A step has ended without a result, and so has ended the run. */
void cairn_summary_step_failed(const cairn_run *run, uint64_t step);
/* The launcher of `cairn mpirun` has ended without starting ranks, and has said why. */
void cairn_summary_unlaunched(const cairn_run *run, int exit_status);
/* Warns of the options that a script only passes on to its steps. That it has none is known at the
 * start of an MPI program, and otherwise at its end. */
void cairn_summary_no_steps(const cairn_run_options *options, cairn_console *console);

#endif
