/* The process that Slurm starts for `cairn sbatch`. It runs the script under `cairn run`, stops
 * that before the time limit, and has the job requeued or followed by another one. */
#ifndef CAIRN_CLI_SBATCH_JOB_JOB_H
#define CAIRN_CLI_SBATCH_JOB_JOB_H

/* `wrapper` is the path of the script that Slurm has (submission.h). Returns the exit status. */
int job_run(const char *wrapper);

#endif
