/* A run that goes on without its caller: after the script has ended and left processes running, or
 * after its terminal has hung up (docs/internals/background.md). */
#ifndef CAIRN_SUPERVISOR_MONITOR_BACKGROUND_H
#define CAIRN_SUPERVISOR_MONITOR_BACKGROUND_H

#include "command/supervisor/launcher/launcher.h"
#include "command/supervisor/monitor/control.h"

/* Call it when there is news in DIR. If the script has ended, it shows the output so far, lets the
 * command return, and closes the pipes that no process uses any more. An error is the output's. */
cairn_status cairn_background_follow(cairn_monitor_control *control, const cairn_launch_plan *plan, cairn_error *error);

/* Whether a process of the script below this launcher would survive that signal of its terminal. */
bool cairn_background_survives(pid_t launcher, int signal);
/* For cairn_console.leave_terminal. */
bool cairn_background_leave_terminal(void);

#endif
