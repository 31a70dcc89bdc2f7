/* Carries out a request to stop a launch (control.h). Ranks that can be saved stop by themselves
 * after a last snapshot. Others are terminated, and in the end the launch is killed.
 * After Ctrl-C or `cairn stop`, a last snapshot that fails leaves the job running. */
#ifndef CAIRN_SUPERVISOR_MONITOR_SHUTDOWN_H
#define CAIRN_SUPERVISOR_MONITOR_SHUTDOWN_H

#include "command/supervisor/monitor/control.h"
#include "command/supervisor/monitor/evidence.h"
#include "command/supervisor/monitor/progress.h"
#include "command/supervisor/monitor/requests.h"

/* Tells the user how the job will stop. */
void cairn_shutdown_announce(const cairn_monitor_control *control, cairn_evidence *evidence);
/* Whether a script is to run on for now. Its steps stop first, so that it passes their last lines on. */
bool cairn_shutdown_awaits_steps(const cairn_monitor_control *control, double now);
/* Asks the ranks to stop after a last snapshot. */
void cairn_shutdown_send(cairn_shutdown *shutdown, const cairn_evidence *evidence, cairn_requests *requests);
/* Acts on a stop whose snapshot is not needed, or has failed. Call it on every tick, once `progress`
 * is up to date. */
void cairn_shutdown_review(cairn_monitor_control *control, const cairn_evidence *evidence, cairn_requests *requests,
                           const cairn_progress_display *progress, double now);
/* Ends ranks that have nothing to save. */
void cairn_shutdown_terminate(cairn_shutdown *shutdown, const cairn_evidence *evidence);
/* Call it in each tick. It forces the shutdown once there is nothing more to wait for. */
void cairn_shutdown_advance(cairn_shutdown *shutdown, const cairn_evidence *evidence, double now);

#endif
