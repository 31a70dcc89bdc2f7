/* A run that goes on without its caller: after the script has ended and left processes running, or
 * after its terminal has hung up (docs/internals/background.md). */
#ifndef CAIRN_SUPERVISOR_MONITOR_BACKGROUND_H
#define CAIRN_SUPERVISOR_MONITOR_BACKGROUND_H

#include "command/supervisor/launcher/launcher.h"
#include "command/supervisor/monitor/control.h"
#include "command/supervisor/monitor/evidence.h"

/* Call it in each tick. If there is news in DIR and the script has ended, it shows the output so
 * far, and lets the command return. It also lets go of the pipes and locks that no process of the
 * job has any more. An error is the output's. */
cairn_status cairn_background_follow(cairn_monitor_control *control, const cairn_launch_plan *plan, bool has_news,
                                     cairn_error *error);

typedef struct cairn_hangup_watch {
    double listening_since; /* 0: the script has not started yet */
} cairn_hangup_watch;

/* Call it in each tick. A hang-up stops the run, unless one of the script's processes would have
 * survived it. Returns true if a shutdown has just been requested. */
bool cairn_background_obey_hangup(cairn_hangup_watch *watch, cairn_monitor_control *control,
                                  const cairn_evidence *evidence, double now);
/* For cairn_console.leave_terminal. */
bool cairn_background_leave_terminal(void);

#endif
