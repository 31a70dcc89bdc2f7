/* IBM Spectrum LSF. */
#include "foundation/scheduler/scheduler.h"

#include <signal.h>

const cairn_scheduler cairn_lsf = {
    .name = "LSF",
    .key = "lsf",
    .variables = {[SCHEDULER_JOB_ID] = "LSB_JOBID",
                  [SCHEDULER_ARRAY_ID] = "LSB_JOBID",
                  [SCHEDULER_ARRAY_TASK] = "LSB_JOBINDEX",
                  [SCHEDULER_SUBMIT_DIR] = "LS_SUBCWD",
                  [SCHEDULER_HOST_FILE] = "LSB_DJOB_HOSTFILE",
                  [SCHEDULER_TASKS] = "LSB_DJOB_NUMPROC"},
    .first_task = 1,
    .task_brackets = {"[", "]"},
    .signs = {"LSB_JOBID"},
    .job_files = {"LSB_DJOB_HOSTFILE", "LSB_DJOB_RANKFILE", "LSB_AFFINITY_HOSTFILE"},
    .seen_by_mpi = {"LSB_", "LSF_"},
    .of_job = {"LSB_", "LSF_", "LS_JOBPID="},
    .ids = {"LSB_JOBID", "LSB_BATCH_JID"},
    .warning_signals = 1U << SIGTERM | 1U << SIGUSR1 | 1U << SIGUSR2, /* the second by bsub -wa */
    .run_once = {{"bsub", .without_input = "No command is specified"},
                 {.name = "bkill"},
                 {.name = "bmod"},
                 {.name = "brequeue"},
                 {.name = "bstop"},
                 {.name = "bresume"},
                 {.name = "bswitch"}},
    .clients = {"bjobs", "bhist", "bacct", "bhosts", "bqueues", "bpeek", "bwait", "lsid", "lshosts", "lsload",
                "blaunch"},
    .refused_launchers = {"blaunch", "jsrun", "lsrun", "lsgrun"},
};
