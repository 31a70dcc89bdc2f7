/* A submission is all that `cairn sbatch` or `cairn qsub` was given, as fields (fields.h). It
 * travels inside the script that the batch system gets, which only calls `cairn slurm-job run`. The
 * job stores it in DIR, from where later jobs of the run are submitted.
 *
 *   token      tells it from other submissions; all jobs of a chain share it
 *   system     the key of its batch system; without one, Slurm
 *   time       in nanoseconds since 1970
 *   cairn      the path of this command; path: the user's PATH; cwd: where it was called
 *   name       the job's default name
 *   script     a line of the user's script; header: a line of it for sbatch
 *   argument   of the script; command: its path (script/path.h)
 *   sbatch     a word for sbatch or qsub; variable: "NAME=VALUE" for it
 *   option     of `cairn run`, as "NAME" or "NAME=VALUE"
 *   parent     of DIR, which is named by the job's id; or dir: DIR, or the parent of an array's
 *   index      the root of the index (index.h)
 *   signal     the user's --signal
 *   guard      seconds between the checks of the batch node, with --no-kill
 *   requeue    "yes" or "no", if Cairn overrides what sbatch's options say about that
 *   warning    one that was not printed at the submission, for DIR's log
 *   requeues   their maximum number; total-time: the user's --cairn-total-time
 *   open-mode  the user's; own-log: no other job has a log of this name
 *   tasks      of an array of qsub; task: the one that a plain job of PBS continues
 *   shell      Grid Engine's -S; login: it is a login shell
 *   continues  `dir` holds the run, also in an array
 *   follows    the job before this one in a chain */
#ifndef CAIRN_CLI_SBATCH_SUBMISSION_H
#define CAIRN_CLI_SBATCH_SUBMISSION_H

#include "command/cli/sbatch/control.h"
#include "command/cli/sbatch/fields.h"
#include "command/cli/sbatch/submitter.h"

/* Slurm sends it when the job's end is near, which a preemption or a new limit may have brought
 * forward. It harms no process. */
#define SUBMISSION_WAKE_SIGNAL SIGURG

/* The seconds before the time limit at which the last snapshot begins in a long job. */
double submission_lead(const cairn_strings *submission);

/* Unless the user gives a total time, it is so many time limits. */
#define SUBMISSION_TOTAL_LIMITS 20

/* Parses a total time: "3d12h", "3-12:00:00" or "unlimited", which is HUGE_VAL. */
bool submission_parse_total_time(const char *text, double *seconds);
/* The seconds that all starts of the submission may use, or `standard` if the user has not said. */
double submission_total_time(const cairn_strings *submission, double standard);

/* Writes the script for the batch system, recognises one, and reads the submission back from it. */
void submission_wrap(const cairn_strings *submission, cairn_pack *text);
bool submission_is_wrapper(const char *text);
cairn_status submission_unwrap(const char *path, cairn_strings *submission, cairn_error *error);

/* Calls sbatch or qsub, with `words` after the submission's own, and returns its exit status. Its
 * errors go to the descriptor `errors`. The caller frees *output, which may be NULL. */
int submission_send(const cairn_strings *submission, const cairn_strings *words, int errors, char **output);

#endif
