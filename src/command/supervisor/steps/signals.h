/* In a step's supervisor: passes the script's signals to the launcher (RUNDIR_STEP_SIGNAL) on to
 * the ranks (rundir/steps/signals.h). */
#ifndef CAIRN_SUPERVISOR_STEPS_SIGNALS_H
#define CAIRN_SUPERVISOR_STEPS_SIGNALS_H

#include <stdbool.h>
#include <sys/types.h>

/* Whether the script has sent a signal that ends the step, which is then never launched again. */
bool cairn_step_is_killed(const char *step);
/* Returns the signal that ends the step, or 0. A step without companions gets the others as its
 * process `launcher`; otherwise that is 0. */
int cairn_step_pass_signals(const char *step, pid_t launcher);
/* The same for a loop outside the monitor. It reads the files only after a ring, and it tells the
 * stand-in of output. */
int cairn_step_poll_signals(const char *step, pid_t launcher);

#endif
