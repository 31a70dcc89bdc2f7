/* Heartbeats: each rank reports its progress to the supervisor in a file of its own.
 *
 * RUNDIR_HEARTBEAT holds one line of CAIRN_HEARTBEAT_BYTES, padded with spaces:
 *   cairn-beat 7 launch L pid P host H place W phase F activity A step S done D total T attempt X
 *   lost N held C vote V result R messages M bytes B took U rank N wrapper G early Y exit E
 * The fields are those of cairn_heartbeat; "-" is a value that is not known. A reader accepts a line
 * only if it is complete and of the launch that it expects. It also reads the formats 3 to 6, which
 * lack some fields.
 *
 * NFS shows a write to a reader that opens the file after the writer has closed it. So a rank opens,
 * overwrites and closes its file, a few times a second and at exit. It does not rename, because
 * other hosts see a new name in a directory late. */
#ifndef CAIRN_RUNDIR_HEARTBEAT_H
#define CAIRN_RUNDIR_HEARTBEAT_H

#include <cairn/status.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define CAIRN_HEARTBEAT_BYTES 528

typedef enum cairn_phase {
    CAIRN_PHASE_STARTING, /* in cairn_init */
    CAIRN_PHASE_RUNNING,
    CAIRN_PHASE_FINISHING, /* in cairn_finalize */
    CAIRN_PHASE_FINISHED   /* cairn_finalize has returned */
} cairn_phase;

/* A rank's role in the consensus on snapshots and failures. */
typedef enum cairn_vote {
    CAIRN_VOTE_UNKNOWN,
    CAIRN_VOTE_LEARNS, /* it is no acceptor, or its disk has failed */
    CAIRN_VOTE_VOTES,
    CAIRN_VOTE_OVER /* there is no consensus (any more): the disks are full or have failed */
} cairn_vote;

/* Whether the program may exit with 0 before its work is done. */
typedef enum cairn_early {
    CAIRN_EARLY_NO,
    CAIRN_EARLY_ON_SIGNAL, /* it handles a signal that asks jobs to end */
    CAIRN_EARLY_TOLD       /* a call has returned CAIRN_E_STOPPED to it */
} cairn_early;

typedef struct cairn_heartbeat {
    uint32_t launch;
    int64_t pid;
    char host[65];
    uint64_t place; /* where the pid is valid (os/host.h); 0: unknown */
    cairn_phase phase;
    uint64_t activity;    /* grows with every message and safe point */
    uint64_t step;        /* of the last safe point; UINT64_MAX: none */
    uint64_t done, total; /* the progress that the job reports */
    uint64_t attempt;     /* the newest committed snapshot */
    uint32_t lost;        /* ranks that this one knows to have failed */
    uint64_t held;        /* the newest snapshot whose part a partner has in memory; 0: none */
    cairn_vote vote;
    int result;               /* the exit status that the job passed to cairn_leave; -1: none */
    uint64_t messages, bytes; /* sent */
    uint64_t took;            /* microseconds from cairn_init to cairn_finalize; 0: unknown */
    int32_t rank;             /* the launcher's rank; spawned ranks follow those; -1: unknown */
    int32_t wrapper;          /* pid of the script or tool that runs this process as its child; 0: none */
    cairn_early early;
    int exit; /* the exit status; -1: the process is running or was killed */
} cairn_heartbeat;

/* After a failure errno has the cause. */
cairn_status cairn_heartbeat_write(const char *dir, uint32_t process, const cairn_heartbeat *heartbeat);
/* Returns what a rank would get from cairn_heartbeat_write now, and leaves no file. */
cairn_status cairn_heartbeat_probe(const char *dir);

/* Reads the heartbeat of one rank. CAIRN_E_NOT_FOUND: there is no complete line of this launch. */
cairn_status cairn_heartbeat_read(const char *dir, uint32_t process, uint32_t launch, cairn_heartbeat *heartbeat);

/* Reads the heartbeats of a launch of `count` ranks, and calls `visit` for each valid one, in order.
 * With CAIRN_HEARTBEATS_ALL the count is that of the files. Returns the count. */
#define CAIRN_HEARTBEATS_ALL UINT32_MAX
typedef void cairn_heartbeat_visitor(void *context, uint32_t process, const cairn_heartbeat *heartbeat);
uint32_t cairn_heartbeats_read(const char *dir, uint32_t launch, uint32_t count, cairn_heartbeat_visitor *visit,
                               void *context);

/* Whether its pid means the same process here. */
bool cairn_heartbeat_is_near(const cairn_heartbeat *heartbeat);
/* Whether the rank has reported success: by its exit status, or earlier to cairn_leave. After that
 * it may have seen another rank fail, and exited with CAIRN_EXIT_AGAIN. */
bool cairn_heartbeat_succeeded(const cairn_heartbeat *heartbeat);

#endif
