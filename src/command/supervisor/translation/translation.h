/* Turns a step's request, which is a command line of mpirun, mpiexec or srun with its environment,
 * into the options of a transparent run. docs/reference/launchers.md has the rules, and parts.h a
 * map. */
#ifndef CAIRN_SUPERVISOR_TRANSLATION_TRANSLATION_H
#define CAIRN_SUPERVISOR_TRANSLATION_TRANSLATION_H

#include "command/supervisor/launcher/job_kind.h"
#include "command/supervisor/options.h"
#include "foundation/rundir/steps/step.h"

/* Marks the exit status of a launcher, which may equal one of Cairn's. */
#define CAIRN_OF_LAUNCHER 0x100
#define CAIRN_TRANSLATED  (-1) /* instead of an exit status */
#define CAIRN_REFUSES_RUN (-2) /* likewise: the launcher is refused, and the script must not continue */

typedef struct cairn_translation cairn_translation;

/* The supervisor of a step or of `cairn mpirun` calls this at each start and each resume, while its
 * environment still describes the present allocation. It changes the process's environment and
 * directory. It waits for as long as srun would. `home` is as in rundir/steps/home.h.
 *
 * On entry `options` has what the step inherits from the command line of the run, and `dir` is the
 * step's directory. This sets the job, its ranks, hosts and streams. They are valid until
 * *translation is freed, which the caller does in any case; that also releases srun's resources.
 *
 * Returns CAIRN_TRANSLATED if the step is to be supervised. CAIRN_EXIT_STOPPED: a blocked SIGUSR2,
 * SIGTERM or SIGQUIT is pending, or a lost host stops the run. CAIRN_EXIT_CANNOT_WRITE,
 * CAIRN_EXIT_GAVE_UP, CAIRN_EXIT_NO_SNAPSHOT: Cairn cannot continue, and has told the user.
 * Anything else, without CAIRN_OF_LAUNCHER, is the step's result: an option was refused, the
 * launcher has failed, or there was nothing to launch. The text for the script has then been
 * written to descriptors 1 and 2. */
int cairn_translate(const cairn_step_request *request, const char *home, cairn_job_kind job, cairn_run_options *options,
                    cairn_translation **translation);
/* For a run that was moved: gives the request those present paths that no translation needs to keep.
 * A command such as sbatch gets all, since what it starts does not have the script's view. */
cairn_status cairn_translate_paths(const char *step, cairn_step_request *request, cairn_error *error);
/* What the launcher has last written to standard error, or "". */
const char *cairn_translation_complaint(cairn_translation *translation);
/* Slurm books the status for srun's job step. Accepts NULL. */
void cairn_translation_free(cairn_translation *translation, int exit_status);

#endif
