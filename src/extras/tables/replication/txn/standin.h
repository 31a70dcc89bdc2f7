/* Whoever ends a transaction of two-phase commit whose coordinator is dead. */
#ifndef CAIRN_COMMIT_STANDIN_H
#define CAIRN_COMMIT_STANDIN_H

#include "extras/tables/replication/txn/participant.h"

typedef enum cm_standin_kind {
    CM_STAND_IN = 1, /* begin */
    CM_LOG_READ,     /* `outcome` of the dead coordinator's log; CM_OPEN: that cannot be read */
    CM_TOLD,         /* `from` has answered CM_ASK: its record says `state` */
    CM_FOLLOWED,     /* `from` has done what the outcome asks for */
    CM_ASK_AGAIN
} cm_standin_kind;

typedef struct cm_standin_event {
    cm_standin_kind kind;
    uint32_t from;
    cm_outcome outcome;
    cm_state state;
} cm_standin_event;

typedef struct cm_standin_orders {
    bool read_log; /* only when the coordinator is dead for certain: it must not write any more */
    cm_set ask, commit, abort;
    cm_set forget; /* at the end, if it is known that the coordinator is dead */
    bool blocked;  /* all are prepared, and nobody who can be asked knows more */
    bool end;
} cm_standin_orders;

/* Begins as zeros, but for `writers`. */
typedef struct cm_standin {
    cm_set writers;
    cm_set prepared, done;
    cm_outcome outcome;
    bool certain; /* the outcome is that of the log */
} cm_standin;

void cm_standin_step(cm_standin *s, const cm_standin_event *event, cm_standin_orders *orders);

#endif
