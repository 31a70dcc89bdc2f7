/* A submission is all that `cairn sbatch` or `cairn qsub` was given (batch_submission in
 * fields.def). It travels inside the wrapper: the script that the batch system gets, which only
 * calls `cairn slurm-job run`. The job stores it in DIR, from where later jobs of the run are
 * submitted. */
#ifndef CAIRN_CLI_SBATCH_SUBMISSION_H
#define CAIRN_CLI_SBATCH_SUBMISSION_H

#include "command/cli/sbatch/control.h"
#include "command/cli/sbatch/fields.h"
#include "command/cli/sbatch/submitter.h"

/* Slurm sends it when the job's end is near, which a preemption or a new limit may have brought
 * forward. It harms no process. */
#define SUBMISSION_WAKE_SIGNAL SIGURG

/* The seconds before the time limit at which the last snapshot begins in a long job. */
double submission_lead(const batch_submission *submission);

/* Unless the user gives a total time, it is so many time limits. */
#define SUBMISSION_TOTAL_LIMITS 20

/* Parses a total time: "3d12h", "3-12:00:00" or "unlimited", which is HUGE_VAL. */
bool submission_parse_total_time(const char *text, double *seconds);
/* The seconds that all starts of the submission may use, or `standard` if the user has not said. */
double submission_total_time(const batch_submission *submission, double standard);

/* Writes the user's script. */
void submission_print_script(const batch_submission *submission, cairn_pack *text);
/* Writes the script for the batch system, recognises one, and reads the submission back from it. */
void submission_wrap(const batch_submission *submission, cairn_pack *text);
bool submission_is_wrapper(const char *text);
cairn_status submission_unwrap(const char *path, batch_submission *submission, cairn_error *error);

/* Calls sbatch or qsub, with `words` after the submission's own, and returns its exit status. Its
 * errors go to the descriptor `errors`. The caller frees *output, which may be NULL. */
int submission_send(const batch_submission *submission, const cairn_strings *words, int errors, char **output);

#endif
