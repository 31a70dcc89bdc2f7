/* Sun Grid Engine and its descendants: Son of Grid Engine, Univa's and Altair's. */
#include "foundation/scheduler/scheduler.h"

#include <signal.h>

const cairn_scheduler cairn_grid_engine = {
    .name = "Grid Engine",
    .key = "grid-engine",
    .variables = {[SCHEDULER_JOB_ID] = "JOB_ID",
                  [SCHEDULER_RESTARTS] = "RESTARTED", /* it stays 1 after the first time */
                  [SCHEDULER_CLUSTER] = "SGE_CLUSTER_NAME",
                  [SCHEDULER_ARRAY_ID] = "JOB_ID",
                  [SCHEDULER_ARRAY_TASK] = "SGE_TASK_ID",
                  [SCHEDULER_SUBMIT_DIR] = "SGE_O_WORKDIR",
                  [SCHEDULER_HOST_FILE] = "PE_HOSTFILE",
                  [SCHEDULER_TASKS] = "NSLOTS"},
    .first_task = 1,
    .task_brackets = {".", ""},
    .signs = {"PE_HOSTFILE", "SGE_JOB_SPOOL_DIR"},
    .job_files = {"PE_HOSTFILE"},
    .seen_by_mpi = {"PE_HOSTFILE=", "SGE_ROOT="},
    .of_job = {"SGE_", "JOB_ID=", "JOB_SCRIPT=", "PE=", "PE_HOSTFILE=", "NSLOTS=", "NHOSTS=", "NQUEUES=", "QUEUE=",
               "ARC=", "RESTARTED="},
    .ids = {"JOB_ID", "SGE_O_WORKDIR"},
    .warning_signals = 1U << SIGUSR1 | 1U << SIGUSR2, /* by s_rt, and by qsub -notify */
    /* qresub, qhold and qrls are links to qalter, and qrsh and qlogin are links to qsh. */
    .run_once = {{"qsub", .without_input = "no input read from stdin"},
                 {.name = "qdel"},
                 {.name = "qalter"},
                 {.name = "qmod"},
                 {.name = "qrsub"},
                 {.name = "qrdel"}},
    .clients = {"qstat", "qhost", "qacct", "qconf", "qquota", "qrstat", "qrsh"},
    .refused_launchers = {"qrsh", "qsh"},
};
