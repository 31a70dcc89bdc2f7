/* The home of a launcher's call is the directory with its request and its RUNDIR_TASKS. For a step
 * that is the step's directory, and for `cairn mpirun` it is RUNDIR_CALL. */
#ifndef CAIRN_RUNDIR_STEPS_HOME_H
#define CAIRN_RUNDIR_STEPS_HOME_H

#include "foundation/os/path.h"

/* Both return `path` or `dir`. The second is for a process that the supervisor has launched. */
const char *cairn_call_home(char path[CAIRN_PATH_BYTES], const char *dir, const char *run, bool is_step);
const char *cairn_call_own_home(char path[CAIRN_PATH_BYTES], const char *dir);

#endif
