/* What the processes' runtimes say to each other in one frame: the tags of CAIRN_KIND_CONTROL. An
 * envelope's sequence carries a number. */
#ifndef CAIRN_PROCESS_CONTROL_H
#define CAIRN_PROCESS_CONTROL_H

#include <stdint.h>

enum control {
    CONTROL_KILL = 1,     /* sequence: index of the order: end yourself with SIGKILL      */
    CONTROL_STOP_REQUEST, /* to the parent in the tree: a stop was requested */
    CONTROL_STOPPING,     /* from the coordinator: the last snapshot begins */
    CONTROL_STOP,         /* from the coordinator: the last snapshot is committed, leave   */
    CONTROL_JOINING,      /* payload: roll_message. Which processes have their state */
    CONTROL_LEAVING,      /* payload: roll_message. Which processes are in cairn_finalize */
    CONTROL_UNSERVED,     /* the sender has left the coordination service                  */
    /* To the parent in the tree; payload: beat_report (membership/beat.c). */
    CONTROL_SUMMARY,
    CONTROL_ROUND, /* the reply to that; sequence: the round of heartbeats */
    /* From the coordinator: whether the open attempt counts will be known after a restart. */
    CONTROL_UNDECIDED,
    CONTROL_RECOVERY,  /* payload: rc_message */
    CONTROL_RECOVERED, /* to a view's proposer. sequence: the view; payload: text for the user */
    CONTROL_RESUMED,   /* from the coordinator, for the spares. payload: resumption (go_back.c) */
    CONTROL_END,       /* sequence: exit status. Somebody ends the whole job           */
    CONTROL_LOST,      /* the last word to a process that was declared lost              */
    /* Between failure detectors (detect.c). sequence: cairn_suspicion_kind; payload: suspects. */
    CONTROL_SUSPICION,
    CONTROL_VOID,      /* payload: void_report. A process cannot have its part of a snapshot */
    CONTROL_FLUSH,     /* from the coordinator: copy a local snapshot to DIR (flush.c) */
    CONTROL_FLUSHED,   /* to the parent in the tree. sequence: the snapshot; payload: a gathering */
    CONTROL_HOST_FILE, /* between the ranks of a host. sequence: the attempt (host_file.c) */
    CONTROL_STANDS_IN, /* to a new carrier. sequence: its process, whose log the sender holds */
    CONTROL_TAKEN,     /* the answer: the sender knows that it carries this process */
    /* Before the first message after a tentative cut. sequence: its id; payload: the Lamport clock. */
    CONTROL_TENTATIVE,
    CONTROL_FAR_FROM_END, /* from the coordinator. sequence: the job does not end before this step */
    CONTROL_SPACE_NEED,   /* to the parent in the tree: the sizes of parts (storage/space.c) */
    CONTROL_SPACE_VERDICT /* from the coordinator: whether they fit */
};

#endif
