/* The exit statuses and the variables that all commands have in common. */
#include "foundation/usage/usage.h"

#include "foundation/base/invariant.h"

#include <cairn/status.h>

const cairn_usage_status cairn_usage_statuses[] = {
    {CAIRN_EXIT_OK, "The command has succeeded."},
    {CAIRN_EXIT_FAILURE, "The command has failed, or has found nothing, or the snapshot does not match the job."},
    {CAIRN_EXIT_USAGE,
     "`cairn` was used wrongly or has refused the run, for example because DIR has other files under Cairn's names."},
    {CAIRN_EXIT_JOB_USAGE,
     "The job needs something that Cairn lacks, such as a function of MPI, or has got wrong arguments or input."},
    {CAIRN_EXIT_DAMAGED, "`cairn verify` or `cairn data check` has found damage, or `cairn kv check` a violation."},
    {CAIRN_EXIT_NO_SNAPSHOT, "No snapshot is usable, or the job's files have changed too much for a resume, or a "
                             "rollback would take back files that the job has finished while it could not be saved, "
                             "or most consensus logs or replicas are lost, or a file has a newer format."},
    {CAIRN_EXIT_GAVE_UP, "The job still fails after all restarts. For `cairn kv`, no job is running in DIR."},
    {CAIRN_EXIT_BUG, "Cairn has found an internal error, and has stopped before writing anything wrong."},
    {CAIRN_EXIT_CANNOT_WRITE, "A directory is missing, not writable or not yours, or its disk is full, or the job "
                              "would overwrite the files of a stopped run."},
    {CAIRN_EXIT_IO, "An I/O error has occurred."},
    {CAIRN_EXIT_AGAIN,
     "A temporary failure has occurred: a lost peer, an internal timeout, or too many pending requests."},
    {CAIRN_EXIT_STOPPED,
     "The run was stopped on request. The same command resumes it from its last snapshot, if it has one."},
    {CAIRN_EXIT_DEADLOCK, "`--watch deadlock` has found a deadlock and ended the job."},
    {CAIRN_EXIT_MPI_MISTAKE, "Cairn has found a mistake in the program's use of MPI."},
    {CAIRN_EXIT_INEXACT, "The job is done, but after a failure or a stop its result can differ from that of an "
                         "undisturbed run. The last messages and `cairn status` name the files."},
    {0, NULL},
};

const cairn_usage_entry cairn_usage_environment[] = {
#define SETTING(id, name, type, help) {name, help},
#define INTERNAL(id, name, type, help)
#define CLIENT(id, name, type, help)
#include "foundation/rundir/config.def"
    {NULL, NULL},
};
