/* With --no-kill, Slurm lets a job continue without any one of its nodes, even that of the batch
 * script, and then nothing is left to act. So a guard on each other node watches that one. */
#ifndef CAIRN_CLI_SBATCH_JOB_GUARD_H
#define CAIRN_CLI_SBATCH_JOB_GUARD_H

#define GUARD_SECONDS "30" /* between its checks, by default */

/* Keeps the guards running. Returns when the job has no other node, or is ending. The guards end
 * with this process. `dir` is that of `cairn sbatch`, or "". */
void guard_keep(const char *log, const char *dir, const char *period);

/* The commands `cairn slurm-job guard` and `release`. Both take the GUARD_WORDS arguments that
 * guard_keep passes. */
#define GUARD_WORDS 7
int guard_watch(char *const *words);
int guard_release(char *const *words);

#endif
