/* Turns a step's request, which is a command line of mpirun, mpiexec or srun with its environment,
 * into the options of a transparent run. docs/launchers.md has the rules. */
#ifndef CAIRN_SUPERVISOR_TRANSLATION_TRANSLATION_H
#define CAIRN_SUPERVISOR_TRANSLATION_TRANSLATION_H

#include "command/supervisor/options.h"
#include "foundation/rundir/steps/step.h"

#define CAIRN_TRANSLATED (-1) /* instead of an exit status */

typedef struct cairn_translation cairn_translation;

/* Call it in the step's own supervisor, at each start and each resume of the step, while the process
 * still has the environment of the script's supervisor: that describes the present allocation. It
 * gives the process the request's environment, directory, umask and limits. The CAIRN_* variables
 * of the process stay.
 *
 * On entry `options` has what the step inherits from the script's command line (interval, spares,
 * restarts, hostfile, launcher and so on), and `dir` is the step's directory. This sets job, program,
 * ranks, transparent, launcher, launcher_arguments, hostfile, allocation, cores and translation. They
 * are valid until *translation is freed, which the caller does in any case.
 *
 * Returns CAIRN_TRANSLATED if the step is to be supervised. Anything else is the step's result: an
 * option was refused, the launcher would have failed, or there was nothing to launch (--version).
 * The text for the script has then been written to descriptors 1 and 2. The exception is
 * CAIRN_EXIT_CANNOT_WRITE, with which Cairn itself has failed. */
int cairn_translate(const cairn_step_request *request, cairn_run_options *options, cairn_translation **translation);
void cairn_translation_free(cairn_translation *translation);

#endif
