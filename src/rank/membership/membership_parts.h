/* What only the files of membership/ know. A file calls only those above it.
 *
 *   beat.c               this process's signs of life
 *   process_directory.c  where each rank is
 *   evidence.c           what kernels and probes show of the watched ranks
 *   attendance.c         which processes are ready, and which have left
 *   membership.c         begin and end
 *   lost.c               what follows when a process is lost
 *   detect.c             who is suspected
 *   births.c             whether all processes of a launch begin
 *   agree.c              that a process is lost is proposed, and read in the log
 *   kills.c              `cairn run --kill` */
#ifndef CAIRN_PROCESS_MEMBERSHIP_PARTS_H
#define CAIRN_PROCESS_MEMBERSHIP_PARTS_H

#include "protocols/detector/tether.h"
#include "rank/membership/membership.h"

/* What this process knows of another one's death. */
enum lost {
    LOST_NOT,
    LOST_DECIDED,
    LOST_TO_REPORT, /* decided, and proposed by this process, which therefore prints the message */
    LOST_GONE       /* nothing comes from it or goes to it any more */
};

typedef struct kill_order {
    uint32_t index, process;
    double seconds;  /* < 0: not by time      */
    double fraction; /* < 0: not by progress  */
    bool done;
} kill_order;

/* A roll call of the processes. */
typedef struct attendance {
    cairn_process *process;
    struct roll_call *core;
    enum control tag;
    uint64_t sent;           /* messages */
    uint32_t unacknowledged; /* RELEASEs */
} attendance;

typedef struct membership {
    attendance ready, left;
    bool has_view; /* other than that of the launch: then all have been ready */
    uint64_t view_revision;

    struct cairn_births *births; /* NULL: all have begun */

    uint8_t *lost;    /* [peers] enum lost */
    uint32_t *losses; /* the lost processes, in the order of decision */
    uint32_t loss_count, loss_capacity;
    uint32_t carried_out, told; /* so many of them; the job's handler is told */
    cairn_lost on_lost;
    void *lost_context;

    struct cairn_detector *detector; /* NULL: no rank is judged */
    double lost_after;               /* seconds of silence; 0: as detector/accrual.h says */
    cairn_tether_options sockets;    /* where the liveness sockets listen */
    double look_at;                  /* when it is looked at again who is silent */
    uint64_t revision;               /* of the replicated state that was looked at */
    uint64_t tick;                   /* of the coordination service, likewise */
    bool asking;                     /* a process was proposed to be lost */

    cairn_heartbeat beat;
    double job_began; /* when cairn_init was left */

    kill_order *kills;
    size_t kill_count;
    bool kills_wait;  /* those by progress, for the first committed snapshot */
    double held_at;   /* when the job was held back for that; 0: it was not     */
    double held_left; /* the work that was left when that began */
} membership;

bool cairn_attendance_open(cairn_process *p); /* false: no memory */
void cairn_attendance_close(cairn_process *p);
void cairn_attendance_lost(cairn_process *p, uint32_t process);
/* The roll calls stop waiting for this suspect, if it has answered them. */
void cairn_attendance_bypass(cairn_process *p, uint32_t process);

/* The process, if the program has called exit() without having left the job; otherwise NULL. */
cairn_process *cairn_exiting_midway(void);

/* All ranks have joined, and judge each other from now on. */
void cairn_detector_start(cairn_process *p);
const struct process_directory *cairn_detector_directory(const cairn_process *p); /* NULL: no detector */

#endif
