/* Transactions over several tables: all of them take their part, or none does. The words of the
 * protocols and their pure cores, to be read beside Gray and Lamport, "Consensus on Transaction
 * Commit" (2006).
 *
 *   participant.c   a table that takes part; the paper's resource manager
 *   coordinator.c   two-phase commit with presumed abort; the paper's transaction manager
 *   standin.c       ends what a dead coordinator has begun: reads its log, or asks the participants
 *   paxos_commit.c  each vote is agreed on by consensus, so that anybody can end the transaction
 *
 * A transaction has read what it depends on before it begins to commit. Its participants are either
 * writers, which lock all their keys until the outcome, or readers, where nothing is written. Readers
 * are asked when all writers have their locks: then everything that was read is still true at one
 * moment, and readers keep nothing.
 *
 * Who meets a lock waits for nobody: the transaction is aborted, and tried again after cm_pause. So
 * there are no deadlocks.
 *
 * Messages may be lost, late and out of order. A participant does a repeated one once, and answers
 * it alike: tables promise that (replication/common/table.h). */
#ifndef CAIRN_COMMIT_COMMIT_H
#define CAIRN_COMMIT_COMMIT_H

#include <stdbool.h>
#include <stdint.h>

#define CM_PARTICIPANTS_MAX 32

typedef uint32_t cm_set; /* of participants: bit i is participant i */

/* What a participant says of its part. */
typedef enum cm_vote {
    CM_ABORTED = 1, /* cannot be done, or is no more */
    CM_READ,        /* nothing is written here, and what was read is still true */
    CM_PREPARED     /* durable and locked: it can be done, whatever happens */
} cm_vote;

typedef enum cm_outcome { CM_OPEN, CM_COMMIT_ALL, CM_ABORT_ALL } cm_outcome;

typedef enum cm_event_kind {
    CM_BEGIN = 1,
    CM_VOTED,  /* `from` says `vote`; Paxos Commit: that is chosen as its vote, for ever */
    CM_DONE,   /* `from` has done what the outcome asks for */
    CM_LOGGED, /* COMMIT is durable in the coordinator's log */
    CM_AGAIN,  /* nothing was heard for a while: repeat what was not answered */
    CM_GIVE_UP /* a vote takes too long, or is not needed any more */
} cm_event_kind;

typedef struct cm_event {
    cm_event_kind kind;
    uint32_t from;
    cm_vote vote;
} cm_event;

/* What to do now. Sets are of participants to send that message to. */
typedef struct cm_orders {
    cm_set prepare; /* writers: lock, make it durable, and vote */
    cm_set check;   /* readers: is it all as it was read?       */
    cm_set commit, abort;
    cm_set forget;  /* all know the outcome: drop what is left of it. Nobody waits for that */
    cm_set propose; /* Paxos Commit: get CM_ABORTED chosen as their votes, if nothing is yet */
    bool log;       /* force COMMIT to the log; then CM_LOGGED */
    bool answer;    /* whoever asked for the transaction may know its outcome */
    bool end;       /* there is nothing more to do */
} cm_orders;

/* A transaction, to whoever leads it to its end. Begins as zeros, but for who takes part. */
typedef struct cm_leader {
    cm_set writers, readers;
    cm_set volunteers; /* vote without being asked: who begins a transaction does */
    cm_set voted;      /* PREPARED or READ */
    cm_set done;
    bool logging, ended;
    bool taken_over; /* Paxos Commit: set before CM_BEGIN to end what somebody else has begun */
    cm_outcome outcome;
} cm_leader;

/* coordinator.c */
void cm_coordinator_step(cm_leader *c, const cm_event *event, cm_orders *orders);
/* paxos_commit.c */
void cm_paxos_step(cm_leader *c, const cm_event *event, cm_orders *orders);
/* The invariants of both: false, and *broken says which one. */
bool cm_leader_check(const cm_leader *c, const char **broken);

/* Both: tell the outcome to all writers that have not done it, or end. */
void cm_tell(cm_leader *c, cm_orders *orders);
void cm_decide(cm_leader *c, cm_outcome outcome, cm_orders *orders);

/* Microseconds to wait before try `attempt` (from 1) of a transaction that met a lock: random, and
 * longer each time. */
uint64_t cm_pause(uint32_t attempt, uint64_t random);

#endif
