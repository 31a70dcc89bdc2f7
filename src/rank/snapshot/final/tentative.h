/* The final snapshot (CAIRN_FINAL_SNAPSHOT) is of the job's last safe point. Which one that was is
 * known only in cairn_finalize, when the state may have been changed or freed.
 *
 * So at each safe point that may be the last, a rank copies its state into a *tentative cut*, which
 * replaces the previous one and is not written (tentative.c). In cairn_finalize an ordinary attempt
 * follows, in which each rank's tentative cut stands for its recording (final.c).
 *
 * The channels follow the rules of Chandy and Lamport, without any wave. A *mark* precedes the
 * first message on a channel after a tentative cut. What comes before it and is received after the
 * cut was in flight. What comes behind it is held until the receiver is at that step too. Only a
 * sender's newest mark can be of the last safe point, so it replaces the earlier ones.
 *
 * The caller holds the gate. Those functions that core.c and checkpoint.c call do nothing without
 * CAIRN_FINAL_SNAPSHOT. */
#ifndef CAIRN_PROCESS_TENTATIVE_H
#define CAIRN_PROCESS_TENTATIVE_H

#include "rank/snapshot/cut.h"

/* A cut's id is its step plus 1, or from here on counts the returns from cairn_serve. 0: no cut. */
#define TENTATIVE_SERVED (UINT64_MAX - UINT32_MAX)

typedef struct tentative_peer {
    uint64_t sent, received; /* the ids of the newest marks */
    uint64_t lamport;        /* of the peer: its messages with a higher one are behind the mark */
    uint64_t stands;         /* it waits for all ranks, at the safe point with this id */
    bool is_superseded;      /* a marker has followed the mark */
} tentative_peer;

/* What cairn_progress shows of the end. */
typedef struct end_estimate {
    bool has_report;
    uint64_t first_done, first_step, done;
    uint64_t stride;    /* the largest increase of `done` between two safe points */
    uint64_t far_until; /* by the coordinator's estimate, the job does not end before this step */
    uint64_t next_told; /* coordinator: the step at which it renews that */
} end_estimate;

typedef struct tentative {
    cut *cut;
    uint64_t id;     /* of that cut, also after an attempt has adopted it */
    uint64_t passed; /* the same of the newest safe point, with a cut or without */
    uint64_t from;   /* CAIRN_FINAL_FROM, or CAIRN_NO_STEP */
    end_estimate estimate;
    tentative_peer *peers; /* [count] */

    uint64_t newest_mark; /* of a step, from any peer */
    uint64_t released;    /* marks up to this id hold no messages any more */
    double blocked_since; /* the job may be waiting for a held message; 0: it is not */
    double step_began, longest_step;
    uint32_t timeouts; /* of such waits */

    double began, copying; /* seconds */
    bool has_warned;
    bool is_final;        /* the next attempt adopts the cut */
    bool is_inconsistent; /* coordinator: its parts are no consistent cut */
} tentative;

cairn_status cairn_tentative_start(cairn_process *p, cairn_error *error);
void cairn_tentative_reset(cairn_process *p); /* all ranks roll back */
void cairn_tentative_free(cairn_process *p);
void cairn_tentative_drive(cairn_process *p, double now);

/* The job is at a safe point of this step, or returns from cairn_serve. */
void cairn_tentative_step(cairn_process *p, uint64_t step);
void cairn_tentative_served(cairn_process *p);

/* Arriving messages have to pass the hooks. */
bool cairn_tentative_is_active(const cairn_process *p);
/* With a journal of files the ranks meet at every safe point. A rank that has waited there for long
 * tells the others. One that waits for a message of it, since `since`, then ends the meetings. */
void cairn_tentative_stands(cairn_process *p, uint64_t step);
void cairn_tentative_waits(cairn_process *p, uint32_t from, double since);
void cairn_tentative_sends(cairn_process *p, uint32_t to);
/* A message that arrives from this peer now is to be held; or it is to be added to the cut. */
bool cairn_tentative_is_ahead(const cairn_process *p, uint32_t from);
bool cairn_tentative_is_recording(const cairn_process *p, uint32_t from);
void cairn_tentative_add(cairn_process *p, node *n);
/* Whether a held message has to stay so. */
bool cairn_tentative_holds(cairn_process *p, const node *n);
/* The job waits, and there are held messages. */
void cairn_tentative_blocks(cairn_process *p);
/* A marker has come from this peer, which has therefore passed a later safe point than its
 * mark's. */
void cairn_tentative_superseded(cairn_process *p, uint32_t from);
/* No message is held for a mark from now on. */
void cairn_tentative_stop_holding(cairn_process *p);

/* The final attempt: it records, its channels' state is complete, and all its parts are durable.
 * The last sets the step of the snapshot, and returns whether that may be committed. */
bool cairn_tentative_is_final(const cairn_process *p);
void cairn_tentative_adopt(cairn_process *p, uint64_t attempt);
void cairn_tentative_complete(cairn_process *p, cut *c);
bool cairn_tentative_commits(cairn_process *p, uint64_t *step);

#endif
