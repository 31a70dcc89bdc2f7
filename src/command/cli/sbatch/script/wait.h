/* The job for which a script's `sbatch --wait` waits (batch_awaited in ../fields.def). The real
 * sbatch waits until it is interrupted. In later starts of the step, Cairn asks Slurm for the job's
 * end instead. */
#ifndef CAIRN_CLI_SBATCH_SCRIPT_WAIT_H
#define CAIRN_CLI_SBATCH_SCRIPT_WAIT_H

#include <cairn/status.h>
#include <stdbool.h>

/* Returns false unless the output of sbatch has the job's id, and that is recorded. */
bool script_wait_record(const char *step, const char *output);
/* Sets the status with which sbatch would have ended. CAIRN_E_STOPPED: the run is stopping. */
cairn_status script_wait_continue(const char *step, int *result, cairn_error *error);
/* When the run stops: sees to it that the job's status is still known after the resume. */
void script_wait_leave(const char *step);
/* The body of the helper job. */
int script_wait_note_end(const char *step, const char *id);

#endif
