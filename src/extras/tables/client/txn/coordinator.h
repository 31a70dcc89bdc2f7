/* Runs two-phase commit or Paxos Commit: carries out the orders of the cores in replication/txn. */
#ifndef CAIRN_CLIENT_TXN_COORDINATOR_H
#define CAIRN_CLIENT_TXN_COORDINATOR_H

#include "extras/tables/client/txn/participants.h"

typedef struct txn_coordination {
    txn_group *group;
    txn_log *log;       /* needed by two-phase commit if anything is written */
    uint32_t tolerated; /* failures of acceptors that the job's store survives; only for the costs */
    bool taken_over;    /* Paxos Commit that another coordinator has begun */
    bool keeps_votes;   /* that one may be alive, and would take a deleted vote for a missing one */

    cm_outcome outcome; /* CM_OPEN after an error: unknown */
    bool ended;         /* all participants have carried it out; otherwise recovery has to tell them */
    bool log_failed;    /* the commit may or may not be durable */
} txn_coordination;

/* May run a few seconds past the client's deadline, to abort or to announce the outcome. */
cairn_status txn_coordinate(txn_coordination *coordination, cairn_error *error);

#endif
