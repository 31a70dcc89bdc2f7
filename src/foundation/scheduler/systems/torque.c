#include "foundation/scheduler/scheduler.h"

#include <signal.h>

extern const cairn_scheduler cairn_pbs;

const cairn_scheduler cairn_torque = {
    .name = "Torque",
    .key = "torque",
    .variables = {[SCHEDULER_JOB_ID] = "PBS_JOBID",
                  [SCHEDULER_ARRAY_TASK] = "PBS_ARRAYID",
                  [SCHEDULER_SUBMIT_DIR] = "PBS_O_WORKDIR",
                  [SCHEDULER_HOST_FILE] = "PBS_NODEFILE"},
    .signs = {"PBS_JOBID"},
    .job_files = {"PBS_NODEFILE", "PBS_GPUFILE"},
    .seen_by_mpi = {"PBS_"},
    .of_job = {"PBS_"},
    .ids = {"PBS_JOBID", "PBS_O_WORKDIR"},
    .warning_signals = 1U << SIGTERM,
    .signals_ssh = true,
    .notices = {"=>> PBS: "},
    .commands_of = &cairn_pbs,
};
