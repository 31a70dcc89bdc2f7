#include "foundation/scheduler/scheduler.h"

#include <signal.h>

static const char *const scontrol_changes[] = {"update",  "requeuehold", "hold",   "uhold",  "release",
                                               "suspend", "resume",      "notify", "create", "delete",
                                               "top",     "write",       NULL};

const cairn_scheduler cairn_slurm = {
    .name = "Slurm",
    .key = "slurm",
    .variables = {[SCHEDULER_JOB_ID] = "SLURM_JOB_ID",
                  [SCHEDULER_RESTARTS] = "SLURM_RESTART_COUNT",
                  [SCHEDULER_CLUSTER] = "SLURM_CLUSTER_NAME",
                  [SCHEDULER_ARRAY_ID] = "SLURM_ARRAY_JOB_ID",
                  [SCHEDULER_ARRAY_TASK] = "SLURM_ARRAY_TASK_ID",
                  [SCHEDULER_SUBMIT_DIR] = "SLURM_SUBMIT_DIR",
                  [SCHEDULER_END_TIME] = "SLURM_JOB_END_TIME",
                  [SCHEDULER_HOSTS] = "SLURM_JOB_NODELIST",
                  [SCHEDULER_THIS_HOST] = "SLURMD_NODENAME",
                  [SCHEDULER_TASKS] = "SLURM_NTASKS",
                  [SCHEDULER_CPUS_PER_TASK] = "SLURM_CPUS_PER_TASK",
                  [SCHEDULER_CPUS_ON_HOST] = "SLURM_CPUS_ON_NODE",
                  [SCHEDULER_MIB_PER_CPU] = "SLURM_MEM_PER_CPU",
                  [SCHEDULER_MIB_PER_HOST] = "SLURM_MEM_PER_NODE",
                  [SCHEDULER_OVERLAP] = "SLURM_OVERLAP",
                  [SCHEDULER_PLACEMENT] = "SLURM_HOSTFILE"},
    .task_brackets = {"_", ""},
    .signs = {"SLURM_JOB_ID", "SLURM_JOBID"},
    .seen_by_mpi = {"SLURM_"},
    .of_job = {"SLURM_", "SLURMD_", "SRUN_"},
    .ids = {"SLURM_JOB_ID", "SLURM_JOBID", "SLURM_ARRAY_JOB_ID", "SLURM_RESTART_COUNT"},
    .gpus = {"SLURM_JOB_GPUS", "SLURM_GPUS", "SLURM_GPUS_PER_NODE"},
    .host_lists = {"SLURM_JOB_NODELIST", "SLURM_NODELIST"},
    .host_counts = {"SLURM_JOB_NUM_NODES", "SLURM_NNODES"},
    .slot_lists = {"SLURM_TASKS_PER_NODE", "SLURM_JOB_CPUS_PER_NODE"},
    .warning_signals = 1U << SIGTERM | 1U << SIGUSR1 | 1U << SIGUSR2, /* the last two by sbatch --signal */
    .kill_wait = 30,
    .temporary_parents = {"/tmp", "/scratch", "/scratch/local", "/local", "/local/scratch", "/lscratch"},
    .notices = {"slurmstepd", "error: *** "},
    .clients = {"squeue", "sinfo", "sacct", "sacctmgr", "sstat", "sprio", "sshare", "sreport", "sdiag", "srun",
                "salloc", "sattach", "sbcast"},
    .run_once = {{"sbatch", .without_input = "Batch script is empty"},
                 {.name = "scancel"},
                 {.name = "scontrol", .subcommands = scontrol_changes, .query = "show"}},
};
