/* Heartbeats: what each rank records about itself for the supervisor.
 *
 * A rank writes its heartbeat when its phase, vote, result or exit status changes. Its counters are
 * renewed only when it is its turn, so that the writes a second do not grow with the ranks. What is
 * needed all the time reaches the supervisor summed up (heartbeat/beat_relay.h).
 *
 * Each host has one RUNDIR_HEARTBEATS, numbered by its place, with a line for each launched
 * rank that has run there. A line has CAIRN_HEARTBEAT_BYTES, so it lies within one page:
 *   cairn-beat 8 launch L pid P host H place W phase F activity A step S done D total T attempt X
 *   lost N held C vote V result R messages M bytes B took U rank N wrapper G early Y exit E
 *   process I view K check Z
 * The fields are those of cairn_heartbeat; "-" is a value that is not known, and Z is a checksum. A
 * reader accepts a line only if it is intact and of the launch that it expects.
 *
 * NFS shows a write to a reader that opens the file after the writer has closed it. So a rank
 * opens, overwrites and closes. Hosts never share a file, since NFS may write back whole pages. */
#ifndef CAIRN_RUNDIR_HEARTBEAT_H
#define CAIRN_RUNDIR_HEARTBEAT_H

#include <cairn/status.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define CAIRN_HEARTBEAT_BYTES 1024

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
    uint32_t process;
    uint32_t view; /* in which this process of the system began to carry it; 0: from the launch on */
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
    int32_t rank;             /* the launcher's rank; -1: unknown */
    int32_t wrapper;          /* pid of the script or tool that runs this process as its child; 0: none */
    cairn_early early;
    int exit; /* the exit status; -1: the process is running or was killed */
} cairn_heartbeat;

/* Neither line ends with a NUL. Parsing returns false if it is not intact. */
void cairn_heartbeat_print(char line[static CAIRN_HEARTBEAT_BYTES], const cairn_heartbeat *heartbeat);
bool cairn_heartbeat_parse(const char *line, size_t bytes, cairn_heartbeat *heartbeat);

/* `slot` remembers where the rank's line is, and is CAIRN_NO_SLOT at first. After a failure errno
 * has the cause. */
#define CAIRN_NO_SLOT (-1)
cairn_status cairn_heartbeat_write(const char *dir, const cairn_heartbeat *heartbeat, int64_t *slot);
/* Returns what a host's first rank would get from cairn_heartbeat_write, and leaves no file. */
cairn_status cairn_heartbeat_probe(const char *dir);

/* Valid heartbeats, by process. Those of replaced processes precede their replacement's. */
typedef struct cairn_heartbeats {
    cairn_heartbeat *of; /* the caller frees it */
    size_t count, capacity;
    uint32_t hosts; /* whose files were read */
} cairn_heartbeats;

/* Read the heartbeats of a launch: all of them, or the one file of this host. */
cairn_heartbeats cairn_heartbeats_read(const char *dir, uint32_t launch);
cairn_heartbeats cairn_heartbeats_read_near(const char *dir, uint32_t launch);
bool cairn_heartbeats_is_replaced(const cairn_heartbeats *list, size_t index);

/* Whether its pid means the same process here. */
bool cairn_heartbeat_is_near(const cairn_heartbeat *heartbeat);
/* Whether the rank has reported success: by its exit status, or earlier to cairn_leave. After that
 * it may have seen another rank fail, and exited with CAIRN_EXIT_AGAIN. */
bool cairn_heartbeat_succeeded(const cairn_heartbeat *heartbeat);

#endif
