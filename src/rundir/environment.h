/* What `cairn run` tells the processes of a job, and a user may set for a plain mpirun: the names
 * and forms of the environment variables, in one place. docs/reference.md says the same.
 *
 * DIR holds: run.json (snapshot/store/store.h), snapshots/, status/ (rundir/heartbeat.h), log/ (mpirun.log: what
 * was kept off the screen), consensus/ (process/coord/consensus.h), trace/ (trace/file.h), spill/
 * (of the job scan: jobs/scan/spill.c). */
#ifndef CAIRN_BASE_ENVIRONMENT_H
#define CAIRN_BASE_ENVIRONMENT_H

#include "rundir/config.h"

#include <stdbool.h>
#include <stdint.h>

#define CAIRN_ENV_DIR          "CAIRN_DIR"          /* no DIR: no snapshots, no restart                              */
#define CAIRN_ENV_RUN          "CAIRN_RUN"          /* id of the run, 16 hex digits; only `cairn run` sets it        */
#define CAIRN_ENV_LAUNCH       "CAIRN_LAUNCH"       /* 0 for the first launch of a run: the incarnation              */
#define CAIRN_ENV_RANKS        "CAIRN_RANKS"        /* ranks of the launch, spares too; only `cairn run` sets it      */
#define CAIRN_ENV_REASON       "CAIRN_REASON"       /* why this is a restart, in words                               */
#define CAIRN_ENV_INPUT        "CAIRN_INPUT"        /* the file that process 0 has as standard input                 */
#define CAIRN_ENV_INTERVAL     "CAIRN_INTERVAL"     /* seconds (0 = as soon as the last is committed), auto, or off  */
#define CAIRN_ENV_MTBF         "CAIRN_MTBF"         /* seconds between failures of the whole job, for auto           */
#define CAIRN_ENV_KEEP         "CAIRN_KEEP"         /* snapshots to keep, default 2                                  */
#define CAIRN_ENV_CLOCK        "CAIRN_CLOCK"        /* lamport (default) or vector                                   */
#define CAIRN_ENV_WAIT_TIMEOUT "CAIRN_WAIT_TIMEOUT" /* seconds that a blocking call waits, default 600               */
/* K:PROC@SECONDS or K:PROC@PERCENT%, comma between; K = index. Seconds count from this launch's
 * cairn_init. A process told to die first makes DIR/status/killed-K, then sends itself SIGKILL;
 * `cairn run` leaves out what has been done. */
#define CAIRN_ENV_KILL "CAIRN_KILL"
/* 1: a kill by PERCENT% waits for the first committed snapshot of the launch, and the job with it. */
#define CAIRN_ENV_KILL_WAITS "CAIRN_KILL_WAITS"
#define CAIRN_ENV_SURVIVE    "CAIRN_SURVIVE" /* 1: when a process dies the others go on, see cairn_survives */
#define CAIRN_ENV_SPARES     "CAIRN_SPARES"  /* of the launch's ranks so many are spares: recovery in place (0, too) */
#define CAIRN_ENV_SPAWNS     "CAIRN_SPAWNS"  /* so many more may be started while it runs, default 64         */
#define CAIRN_ENV_ANCHOR     "CAIRN_ANCHOR" /* the last spare is the anchor, see process/recovery/spawn.c             */
#define CAIRN_ENV_COPIES     "CAIRN_COPIES" /* partner: with CAIRN_SPARES, parts in another process's memory too */
/* A folder on each host, by its whole path, for snapshots with local=SECONDS. */
#define CAIRN_ENV_LOCAL      "CAIRN_LOCAL"
#define CAIRN_ENV_WATCH      "CAIRN_WATCH" /* deadlock: processes write down what they wait for (rundir/blocked.h)  */
#define CAIRN_ENV_LOST_AFTER "CAIRN_LOST_AFTER" /* seconds of silence after which a process is lost */
/* Where the liveness sockets listen (detector/tether.h): FIRST-LAST, and a name such as ib0. */
#define CAIRN_ENV_LIVENESS_PORTS     "CAIRN_LIVENESS_PORTS"
#define CAIRN_ENV_LIVENESS_INTERFACE "CAIRN_LIVENESS_INTERFACE"
#define CAIRN_ENV_ACCEPTORS                                                                                            \
    "CAIRN_ACCEPTORS" /* how many processes vote: 1, 3, 5 or 7 (default: see process/coord/consensus.h) */
#define CAIRN_ENV_ELECTION    "CAIRN_ELECTION" /* seconds without a leader before another stands, default 0.4 */
#define CAIRN_ENV_LEASES      "CAIRN_LEASES" /* 1: the leader of the coordination service answers reads by its lease  */
#define CAIRN_ENV_LOG_SEGMENT "CAIRN_LOG_SEGMENT" /* bytes of a segment of the consensus log, default 1 MiB */
#define CAIRN_ENV_IMAGE_AFTER "CAIRN_IMAGE_AFTER" /* bytes of consensus log before an image is made, default 64 MiB */
#define CAIRN_ENV_SHIP        "CAIRN_SHIP"        /* seconds between two batches of a lazy table, default 0.01 */
#define CAIRN_ENV_RECORD      "CAIRN_RECORD"      /* a file: handles of the store and of tables append a history */
/* Seconds: SIGTERM is as SIGUSR2, and ends a process that is still there then. */
#define CAIRN_ENV_TERM       "CAIRN_TERM"
#define CAIRN_ENV_TRACE      "CAIRN_TRACE"      /* 1: what happens is written to DIR/trace (trace/trace.h) */
#define CAIRN_ENV_CHECK      "CAIRN_CHECK"      /* 1: protocol cores are checked after each step (invariant.h) */
#define CAIRN_ENV_TRACE_SIZE "CAIRN_TRACE_SIZE" /* MiB of one process's file, default 16 */
/* 0: processes of one host talk by MPI, as those of several do (channel/lane.h). */
#define CAIRN_ENV_SHARED_MEMORY "CAIRN_SHARED_MEMORY"
#define CAIRN_ENV_QUIET         "CAIRN_QUIET" /* set: no summary of the snapshots at the end */

/* In DIR/status: a function that the program has called, and libcairnmpi does not have. */
#define CAIRN_STATUS_LACKS "lacks"

#endif
