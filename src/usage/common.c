/* What docs/reference.md has too, in the same words: tests/mpi/package/usage.sh compares them. */
#include "usage/usage.h"

#include "base/invariant.h"

#include <cairn/status.h>

const cairn_usage_status cairn_usage_statuses[] = {
    {CAIRN_EXIT_OK, "done"},
    {CAIRN_EXIT_FAILURE, "failed otherwise; there is nothing to look at; the snapshot does not fit the job"},
    {CAIRN_EXIT_USAGE, "`cairn` was called wrongly"},
    {CAIRN_EXIT_JOB_USAGE, "a job was called wrongly, or its input is bad"},
    {CAIRN_EXIT_DAMAGED, "`cairn verify` or `cairn data check` found damage; `cairn kv check`: the model is broken"},
    {CAIRN_EXIT_NO_SNAPSHOT,
     "no snapshot is usable; most consensus logs or replicas are lost; a file has a newer format"},
    {CAIRN_EXIT_GAVE_UP, "still failing after all restarts; `cairn kv`: no job is running in DIR"},
    {CAIRN_EXIT_BUG, "Cairn found a mistake of its own, and ended before it wrote anything wrong"},
    {CAIRN_EXIT_CANNOT_WRITE, "DIR or another folder cannot be written, or its disk is full"},
    {CAIRN_EXIT_IO, "input or output failed"},
    {CAIRN_EXIT_AGAIN, "once more may help: a peer was lost, a deadline passed, or too much was under way"},
    {CAIRN_EXIT_STOPPED, "stopped on request; the same command goes on from the last snapshot, if there is one"},
    {CAIRN_EXIT_DEADLOCK, "`cairn run --watch deadlock` has ended a job whose processes wait for each other"},
    {0, NULL},
};

const cairn_usage_entry cairn_usage_environment[] = {
#define SETTING(id, name, type, help) {name, help},
#define INTERNAL(id, name, type)
#define CLIENT(id, name, type)
#include "rundir/config.def"
    {NULL, NULL},
};
