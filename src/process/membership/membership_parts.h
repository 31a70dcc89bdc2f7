/* What only the files of membership/ know. A file calls only those above it.
 *
 *   beat.c               this process's signs of life
 *   process_directory.c  which process is where, and what the kernels say of it
 *   membership.c         who is ready, and who has left
 *   lost.c               what follows when a process is lost
 *   detect.c             who is suspected
 *   births.c             whether all processes of a launch begin
 *   agree.c              that a process is lost is proposed, and read in the log
 *   kills.c              `cairn run --kill` */
#ifndef CAIRN_PROCESS_MEMBERSHIP_PARTS_H
#define CAIRN_PROCESS_MEMBERSHIP_PARTS_H

#include "detector/tether.h"
#include "process/membership/membership.h"

/* What this process knows of another one's death. */
enum lost {
    LOST_NOT,
    LOST_DECIDED,
    LOST_GONE, /* nothing comes from it or goes to it any more */
    LOST_TOLD  /* and the job's handler was told               */
};

typedef struct kill_order {
    uint32_t index, process;
    double seconds;  /* < 0: not by time      */
    double fraction; /* < 0: not by progress  */
    bool done;
} kill_order;

typedef struct membership {
    bool *ready;   /* [peers] */
    bool *left;    /* [peers] */
    bool all_left; /* somebody has seen all of them leave */
    uint64_t view_revision;

    struct cairn_births *births; /* NULL: all have begun */

    uint8_t *lost;   /* [peers] enum lost */
    bool losing;     /* decided, not carried out yet: lost[] has LOST_DECIDED */
    uint32_t untold; /* lost processes of which the job's handler was not told */
    cairn_lost on_lost;
    void *lost_context;

    struct cairn_detector *detector; /* NULL at first */
    double lost_after;               /* seconds of silence; 0: as detector/accrual.h says */
    cairn_tether_options sockets;    /* where the liveness sockets listen */
    double look_at;                  /* when it is looked at again who is silent */
    uint64_t revision;               /* of the replicated state that was looked at */
    uint64_t tick;                   /* of the coordination service, likewise */
    bool asking;                     /* a process was proposed to be lost */

    cairn_heartbeat beat, beat_written;
    bool has_beat;
    double beat_at;
    double job_began; /* when cairn_init was left */

    kill_order *kills;
    size_t kill_count;
    bool kills_wait;  /* those by progress, for the first committed snapshot */
    double held_at;   /* when the job was held back for that; 0: it was not     */
    double held_left; /* the work that was left when that began */
} membership;

/* The process, if the program has called exit() without having left the job; otherwise NULL. */
cairn_process *cairn_exiting_midway(void);

/* Opens the liveness sockets and tells all ranks where they are, before anything can stall. */
void cairn_detector_start(cairn_process *p);

#endif
