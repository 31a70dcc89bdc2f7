/* What the processes' runtimes say to each other in one frame: the tags of CAIRN_KIND_CONTROL. An
 * envelope's sequence carries a number. */
#ifndef CAIRN_PROCESS_CONTROL_H
#define CAIRN_PROCESS_CONTROL_H

#include <stdint.h>

enum control {
    CONTROL_KILL = 1,         /* sequence: index of the order: end yourself with SIGKILL      */
    CONTROL_SNAPSHOT_REQUEST, /* to the coordinator: SIGUSR1 came here                    */
    CONTROL_STOP_REQUEST,     /* to the coordinator: a stop was asked for                      */
    CONTROL_STOP,             /* from the coordinator: the last snapshot is committed, leave   */
    CONTROL_LEAVING,          /* this process is in cairn_finalize with nothing left to do     */
    CONTROL_UNSERVED,         /* the sender has left the coordination service                  */
    /* From the coordinator: whether the open attempt counts will be known after a restart. */
    CONTROL_UNDECIDED,
    /* This process has its state back, and is never silent any more; payload: ready_report. */
    CONTROL_READY,
    CONTROL_END,      /* sequence: exit status. Somebody ends the whole job           */
    CONTROL_ALL_LEFT, /* all processes, but for the lost ones, have said LEAVING here  */
    /* From the leader. sequence: place << 32 | rank that is to spawn it; payload: who is silent. */
    CONTROL_SPAWN,
    CONTROL_PORT,      /* from who has spawned: a port_offer to connect to                        */
    CONTROL_CONNECTED, /* sequence: the rank that the sender has connected to                     */
    CONTROL_HERE,      /* which process of which host the sender is: process_directory.c          */
    CONTROL_UNBORN,    /* sequence: a place in which nobody will be                               */
    CONTROL_BEGUN,     /* all processes of the launch have said READY, as the sender knows        */
    CONTROL_LOST,      /* the last word to a process that was declared lost              */
    /* sequence: process << 32 | its rank. A kernel has told the sender that it has ended. */
    CONTROL_ENDED,
    CONTROL_LEVEL, /* from the coordinator. sequence: attempt << 2 | cairn_level */
    CONTROL_VOID,  /* payload: void_report. A process cannot have its part of a snapshot */
    CONTROL_FLUSH, /* from the coordinator; payload: flush_order */
    /* To the coordinator. sequence: snapshot << 2 | flush_result (flush.c). */
    CONTROL_FLUSHED,
    CONTROL_TAKEN /* sequence: the process that the sender carries from now on */
};

/* The payload of CONTROL_READY. */
typedef struct ready_report {
    uint64_t view;   /* of which it has the state; 0: as launched */
    uint64_t latest; /* snapshot attempt that it has met          */
    uint64_t host;   /* that it is on, as a number; 0: not said   */
    uint32_t source; /* where it has its state from (partner.h)   */
    uint32_t unused;
} ready_report;

#endif
