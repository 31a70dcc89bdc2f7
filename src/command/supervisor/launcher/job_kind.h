/* The job that a step is in. Slurm does not tell whether a job has --no-kill. */
#ifndef CAIRN_SUPERVISOR_LAUNCHER_JOB_KIND_H
#define CAIRN_SUPERVISOR_LAUNCHER_JOB_KIND_H

typedef enum cairn_job_kind {
    CAIRN_JOB_OTHER,         /* none, or not one of `cairn sbatch` */
    CAIRN_JOB_NO_KILL,       /* of `cairn sbatch --no-kill` */
    CAIRN_JOB_ENDS_WITH_HOST /* of `cairn sbatch` without that */
} cairn_job_kind;

#endif
