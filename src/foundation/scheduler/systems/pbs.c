/* OpenPBS and PBS Professional. */
#include "foundation/scheduler/scheduler.h"

#include <signal.h>

const cairn_scheduler cairn_pbs = {
    .name = "PBS",
    .key = "pbs",
    .variables = {[SCHEDULER_JOB_ID] = "PBS_JOBID", /* in an array, that of the task */
                  [SCHEDULER_ARRAY_TASK] = "PBS_ARRAY_INDEX",
                  [SCHEDULER_SUBMIT_DIR] = "PBS_O_WORKDIR",
                  [SCHEDULER_HOST_FILE] = "PBS_NODEFILE"},
    .task_brackets = {"[", "]"},
    .signs = {"PBS_JOBID"},
    .rival_sign = "PBS_VERSION", /* Torque's */
    .job_files = {"PBS_NODEFILE"},
    .seen_by_mpi = {"PBS_"},
    .of_job = {"PBS_", "NCPUS="},
    .ids = {"PBS_JOBID", "PBS_O_WORKDIR"},
    .warning_signals = 1U << SIGTERM,
    .signals_ssh = true,
    .notices = {"=>> PBS: "},
    .run_once = {{"qsub", .flags = "fGhInVxXz"}, /* with Torque's */
                 {.name = "qdel"},
                 {.name = "qalter"},
                 {.name = "qhold"},
                 {.name = "qrls"},
                 {.name = "qrerun"},
                 {.name = "qsig"},
                 {.name = "qmove"},
                 {.name = "qorder"},
                 {.name = "qmsg"},
                 {.name = "pbs_rsub"},
                 {.name = "pbs_rdel"}},
    .clients = {"qstat", "qselect", "pbsnodes", "pbs_rstat", "pbsdsh", "pbs_tmrsh"},
    .refused_launchers = {"pbsdsh", "pbs_tmrsh"},
};
