/* A step that is a command of the batch system, such as sbatch. Its effect lies outside the run and
 * cannot be rolled back, so it is executed at most once, without snapshots. */
#ifndef CAIRN_SUPERVISOR_STEPS_COMMAND_H
#define CAIRN_SUPERVISOR_STEPS_COMMAND_H

#include "foundation/rundir/steps/step.h"

/* For a command that may go on waiting after it has taken effect. */
typedef struct cairn_step_watch {
    /* Gets the standard output so far. Once it has returned true, a stop kills the command, and the
     * caller must continue the step in another way. */
    bool (*record)(void *context, const char *output);
    void *context;
    bool is_quiet;       /* the script does not get that output */
    const char *omitted; /* nor the lines of standard error that begin with this */
} cairn_step_watch;

/* Call it in `cairn step` (child.h), with descriptors 1 and 2 on the step's files. It sets the
 * step's result. If an earlier attempt was interrupted, it only warns and sets a failure.
 * CAIRN_E_STOPPED: the run is stopping, and the step has not ended. `watch` may be NULL. */
cairn_status cairn_step_execute(const char *step, const cairn_step_request *request, const cairn_step_watch *watch,
                                int *result, cairn_error *error);
/* Waits in such a step. CAIRN_E_AGAIN: the time is over. CAIRN_OK: the script has killed the
 * command, which sets the result. CAIRN_E_STOPPED: the run is stopping. */
cairn_status cairn_step_pause(const char *step, double seconds, int *result);

#endif
