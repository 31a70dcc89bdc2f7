/* What a job script asks of Slurm about itself, by sbatch and scontrol. Such a call is a step
 * without ranks (supervisor/steps/command.h), and most are executed as they are.
 *
 *     call.c      tells the calls apart      scontrol.c  a script's own requeue, and its own text
 *     sbatch.c    a script's submissions     wait.c      the job of an `sbatch --wait` */
#ifndef CAIRN_CLI_SBATCH_SCRIPT_CALL_H
#define CAIRN_CLI_SBATCH_SCRIPT_CALL_H

#include "command/supervisor/steps/command.h"

/* It takes the place of cairn_step_execute. */
cairn_status script_call_execute(const char *step, const cairn_step_request *request, int *result, cairn_error *error);

#endif
