/* What docs/reference.md has too, in the same words: tests/mpi/package/usage.sh compares them. */
#include "usage/usage.h"

#include "base/invariant.h"
#include "rundir/environment.h"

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
    {CAIRN_ENV_DIR, "where snapshots go; without it there are none"},
    {CAIRN_ENV_INTERVAL, "as `--interval` (default 30)"},
    {CAIRN_ENV_LOCAL, "as `--local`: the folder on each host, by its whole path"},
    {CAIRN_ENV_MTBF, "seconds between failures of the whole job, for `auto` (default 86400)"},
    {CAIRN_ENV_KEEP, "snapshots to keep (default 2)"},
    {CAIRN_ENV_CLOCK, "`lamport` (default) or `vector`"},
    {CAIRN_ENV_WAIT_TIMEOUT, "seconds that a blocking call waits (default 600)"},
    {CAIRN_ENV_TERM, "seconds that SIGTERM leaves for a last snapshot"},
    {CAIRN_ENV_TRACE, "1: as `--trace`"},
    {CAIRN_ENV_TRACE_SIZE, "as `--trace-size` (default 16)"},
    {CAIRN_ENV_WATCH, "`deadlock` or `deadlock,keys`: processes note what they wait for"},
    {CAIRN_ENV_CHECK, "1: a process ends as soon as a protocol has broken one of its invariants"},
    {CAIRN_ENV_KILL_WAITS, "1: `--kill P@PERCENT%` waits for a snapshot; the job is slow until then"},
    {CAIRN_ENV_SHARED_MEMORY, "0: processes of one host exchange messages through MPI alone"},
    {CAIRN_ENV_QUIET, "if set: no summary of the snapshots at the end"},
    {CAIRN_ENV_SURVIVE, "1: survive mode"},
    {CAIRN_ENV_SPARES, "how many of the ranks are spares, 0 too: recovery in place"},
    {CAIRN_ENV_SPAWNS, "how many ranks one launch may start (default 64; 0: none)"},
    {CAIRN_ENV_COPIES, "as `--copies`: `partner`, `xor`, `xor=G`"},
    {CAIRN_ENV_ANCHOR, "1: the last spare carries a process only if no rank can be started"},
    {CAIRN_ENV_LOST_AFTER, "seconds of silence after which a process is lost"},
    {CAIRN_ENV_LIVENESS_PORTS, "`FIRST-LAST`: TCP and UDP ports for failure detection (default: any)"},
    {CAIRN_ENV_LIVENESS_INTERFACE, "the interface for them (default: loopback on one host, else all)"},
    {CAIRN_ENV_ACCEPTORS, "how many processes vote: 1, 3, 5 or 7"},
    {CAIRN_ENV_ELECTION, "seconds without a leader before another process stands (default 0.4)"},
    {CAIRN_ENV_LEASES, "1: the leader answers reads by its lease, without asking the others"},
    {CAIRN_ENV_LOG_SEGMENT, "bytes of a segment of the consensus log (default 1 MiB)"},
    {CAIRN_ENV_IMAGE_AFTER, "bytes of log before an image is made (default 64 MiB, of tables 8 MiB)"},
    {CAIRN_ENV_SHIP, "seconds between two batches of a lazy table (default 0.01)"},
    {CAIRN_ENV_RECORD, "a file to which a job appends its history, for `cairn kv check`"},
    {NULL, NULL},
};
