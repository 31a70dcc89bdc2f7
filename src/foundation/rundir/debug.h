/* The debug log (os/debug_log.h) of a run: CAIRN_LOG chooses the topics, and each host has a file in
 * RUNDIR_DEBUG_LOG. Without topics these functions make no system call. */
#ifndef CAIRN_RUNDIR_DEBUG_H
#define CAIRN_RUNDIR_DEBUG_H

#include "foundation/os/debug_log.h"

/* CAIRN_E_INVALID: CAIRN_LOG has an unknown topic. */
cairn_status cairn_rundir_debug_check(cairn_error *error);
/* Starts the log of this process, unless that check fails. `name` is as in cairn_debug_start. */
cairn_status cairn_rundir_debug_start(const char *name, cairn_error *error);
/* Call it when DIR is known to be Cairn's; later calls have no effect. A step writes to the DIR of
 * its script: that bounds the size of all steps' lines, and an earlier release could not remove a
 * step's directory that holds a log. */
void cairn_rundir_debug_open(const char *dir, bool is_step);

#endif
