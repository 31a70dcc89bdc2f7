/* docs/reference/environment.md repeats these texts word for word, and tests/mpi/package/pages.sh
 * compares the two. */
#include "foundation/usage/usage.h"

#include "foundation/base/invariant.h"

#include <cairn/status.h>

const cairn_usage_status cairn_usage_statuses[] = {
    {CAIRN_EXIT_OK, "success"},
    {CAIRN_EXIT_FAILURE, "general failure; nothing was found; the snapshot does not match the job"},
    {CAIRN_EXIT_USAGE, "`cairn` usage error; DIR has other files under Cairn's names"},
    {CAIRN_EXIT_JOB_USAGE, "usage error or bad input in a job; a safe point below the restored step"},
    {CAIRN_EXIT_DAMAGED, "`cairn verify` or `cairn data check` found damage; `cairn kv check` found a violation"},
    {CAIRN_EXIT_NO_SNAPSHOT, "no usable snapshot; most consensus logs or replicas are lost; a file has a newer format"},
    {CAIRN_EXIT_GAVE_UP, "still failing after all restarts; `cairn kv`: no job is running in DIR"},
    {CAIRN_EXIT_BUG, "internal error: Cairn stopped before writing anything wrong"},
    {CAIRN_EXIT_CANNOT_WRITE, "a directory is not writable or not yours, or its disk is full"},
    {CAIRN_EXIT_IO, "I/O error"},
    {CAIRN_EXIT_AGAIN, "temporary failure: a lost peer, a timeout, or too many pending requests"},
    {CAIRN_EXIT_STOPPED, "stopped on request; the same command resumes from the last snapshot, if any"},
    {CAIRN_EXIT_DEADLOCK, "`cairn run --watch deadlock` found a deadlock and ended the job"},
    {CAIRN_EXIT_MPI_MISTAKE, "libcairnmpi found a mistake in the program's use of MPI"},
    {0, NULL},
};

const cairn_usage_entry cairn_usage_environment[] = {
#define SETTING(id, name, type, help) {name, help},
#define INTERNAL(id, name, type)
#define CLIENT(id, name, type)
#include "foundation/rundir/config.def"
    {NULL, NULL},
};
