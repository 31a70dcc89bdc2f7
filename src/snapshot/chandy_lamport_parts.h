/* The state of the core in chandy_lamport.h, for its own two files and for tests. */
#ifndef CAIRN_SNAPSHOT_CHANDY_LAMPORT_PARTS_H
#define CAIRN_SNAPSHOT_CHANDY_LAMPORT_PARTS_H

#include "snapshot/chandy_lamport.h"

#define NOBODY       UINT32_MAX
#define LEAD_MAX     ((uint64_t)1 << 20)
#define TIGHT_ROUNDS 2  /* a process may pass the first S while it is asked; after that steps are short */
#define REPEATS_MAX  16 /* attempts in a row that follow by themselves after one was abandoned for a held message */

typedef enum phase { IDLE, JOINED, QUERYING, PLACING, PLEDGED, GOING, WANTED, RECORDED, COMPLETE, REPORTED } phase;

typedef struct peer {
    bool in;       /* there is a channel from it                                              */
    bool out;      /* there is a channel to it                                                */
    bool behind;   /* its channel is behind the marker of this attempt                        */
    bool answered; /* QUERYING: has told its step. PLACING: has pledged the S of this round   */
    bool part;     /* coordinator: its part is durable                                        */
    uint64_t step; /* leader: the lowest step that it had not passed when it said so          */
} peer;

struct cl {
    uint32_t count, self, coordinator;

    /* The job. */
    bool seen;      /* it has come to a safe point                                  */
    bool unaligned; /* the last one carried no step                                 */
    bool at;        /* it is at a safe point now                                    */
    uint64_t here;  /* at: the step of it                                           */
    uint64_t floor; /* the largest step left + 1                                    */
    bool finished;  /* it comes to no safe point any more                           */

    /* The attempt `latest`, unless IDLE. */
    phase phase;
    uint64_t latest;
    uint64_t step;   /* S, or CL_NO_STEP                                            */
    uint32_t leader; /* whose AT and GO are followed                                */
    bool initiator;  /* a request of this process is merged into it                 */
    bool holding;    /* the shell holds a message for it                            */
    bool committing; /* the commit record is being written                          */

    /* What outlives it. */
    bool requested;       /* a snapshot, which waits for IDLE                       */
    bool others_finished; /* no attempt can be recorded everywhere any more         */
    bool lost;            /* the same, for a process is gone                        */
    bool late;            /* within one step: see record_if_due                     */
    uint32_t repeats;
    uint32_t tight;     /* CL_HURRY: rounds in which S is placed without a lead     */
    uint64_t lead;      /* how many steps ahead of the first process S is placed    */
    uint64_t committed; /* largest number known to be committed                     */

    peer peers[]; /* count of them; that of self stands for the process itself      */
};

/* The cut is decided, so QUERY, AT and GO have nothing more to say. */
static inline bool is_decided(const cl *core)
{
    return core->phase >= GOING;
}

static inline bool has_recorded(const cl *core)
{
    return core->phase >= RECORDED;
}

/* The job has left a safe point >= step. Who has none with steps can still stop at its next one. */
static inline bool has_passed(const cl *core, uint64_t step)
{
    return !core->unaligned && core->floor > step;
}

#endif
