/* The kinds of waits that a rank records (blocked.h). */
#ifndef CAIRN_RUNDIR_BLOCKED_BY_H
#define CAIRN_RUNDIR_BLOCKED_BY_H

/* These values are stored in the file. */
typedef enum cairn_blocked_by {
    BLOCKED_NOT,
    BLOCKED_BY_MESSAGE,   /* from `peer` */
    BLOCKED_BY_ANY,       /* a message from any rank */
    BLOCKED_BY_LOCK,      /* or one of the permits of a semaphore */
    BLOCKED_BY_END,       /* it has finished, and waits for the others */
    BLOCKED_BY_BARRIER,   /* a barrier of all ranks in the coordination service */
    BLOCKED_BY_KEY,       /* a change of a key */
    BLOCKED_BY_CONDITION, /* a notification in a monitor */
    BLOCKED_BY_MPI        /* calls of MPI, which the record's terms describe */
} cairn_blocked_by;

#endif
