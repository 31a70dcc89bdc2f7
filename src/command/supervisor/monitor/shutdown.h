/* Carries out a request to stop a launch (control.h). Ranks that can be saved stop by themselves
 * after a last snapshot. Others are terminated, and in the end the launch is killed. */
#ifndef CAIRN_SUPERVISOR_MONITOR_SHUTDOWN_H
#define CAIRN_SUPERVISOR_MONITOR_SHUTDOWN_H

#include "command/supervisor/monitor/control.h"
#include "command/supervisor/monitor/evidence.h"

/* Tells the user how the job will stop. */
void cairn_shutdown_announce(const cairn_monitor_control *control, cairn_evidence *evidence);
/* Ends ranks that have nothing to save. */
void cairn_shutdown_terminate(cairn_shutdown *shutdown, const cairn_evidence *evidence);
/* Call it in each tick. It forces the shutdown once there is nothing more to wait for. */
void cairn_shutdown_advance(cairn_shutdown *shutdown, const cairn_evidence *evidence, double now);

#endif
