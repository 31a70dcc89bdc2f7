/* Flow control, for both backs of MPI: it bounds the memory that a receiver spends on messages
 * which its program has not received yet. docs/internals/flow-control.md has the rules and their
 * reasons.
 *
 * Each ordered pair of ranks has two windows, for short and for long messages. A payload is charged
 * to its window, and the receiver returns credit when its program has received it. While a window
 * is full a message is deferred: the driver sends its envelope in order, and the payload follows
 * when credit returns, when the receiver fetches it, or when the sender is in a cycle of waits.
 *
 * Invariants (fc_check): a window's deferred sends are in order, and none of them waits for credit
 * that the window has. Frames and payloads of a pair must arrive in order. */
#ifndef CAIRN_PROTOCOLS_FLOW_FLOW_H
#define CAIRN_PROTOCOLS_FLOW_FLOW_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum {
    FC_SHORT_BYTES = 65536, /* the largest eager limit of Open MPI's transports */
    FC_OVERHEAD = 512,      /* bytes that a buffered message costs besides its payload */
    FC_WINDOW_MIN = 256 << 10,
    FC_WINDOW_MAX = 4 << 20,
    FC_ALL_WINDOWS = 16 << 20, /* divided among all senders; as much again goes to the active ones */
    FC_CREDITS_A_WINDOW = 4
};

/* A deferred send. The driver fills in the first four fields, and zeroes the others. */
typedef struct fc_send {
    uint64_t sequence; /* it rises within a pair */
    uint64_t bytes;
    uint32_t to;
    bool is_oversize;             /* credit does not release it */
    struct fc_send *next, **link; /* link NULL: it is not deferred, or its payload is on its way */
    double waits_since;
} fc_send;

/* A deferred message at its receiver, until its payload begins to arrive. */
typedef struct fc_awaited {
    struct fc_awaited *next;
    uint64_t sequence;
} fc_awaited;

typedef struct fc_window {
    /* As sender. Another thread may call fc_is_full. One thread writes at a time, and an old value
     * only moves the limit by a message, so they are relaxed. */
    _Atomic int64_t owed, limit;
    fc_send *deferred, **end;
    int64_t credit; /* as receiver: not returned yet; negative: returned too early */
    int64_t size;   /* as receiver: what it has granted */
} fc_window;

/* Both directions between this rank and another one. */
typedef struct fc_peer {
    fc_window windows[2]; /* for short and for long messages */
    fc_awaited *awaited, *last_awaited;
    uint64_t needed_bytes; /* the longest message that a cycle has released */
} fc_peer;

typedef enum fc_kind {
    FC_CREDIT_SHORT,
    FC_CREDIT_LONG,
    FC_FETCH,
    FC_FETCH_UP_TO, /* and all earlier payloads */
    FC_CYCLE,       /* a token that returns to its origin */
    FC_TOKEN,
    FC_CENSUS_REQUEST,
    FC_CENSUS,
    FC_CENSUS_ANSWER,
    FC_ALL_WAIT
} fc_kind;

/* Drivers carry it as bytes. */
typedef struct fc_frame {
    uint64_t kind;
    uint64_t number; /* bytes of credit, a deferred send's sequence, or a census's answer */
    union {
        int64_t size;    /* credit: the granted window */
        int64_t senders; /* token: the blocked senders that it has met, from its landmark on */
    };
    double poll_seconds;       /* for so long a program must have polled to count as waiting */
    uint32_t origin, receiver; /* token: of the deferred send */
    uint32_t hops;
    uint32_t landmark; /* its place after 1, 2, 4, ... hops: Brent's test for a cycle without the origin */
} fc_frame;

typedef struct fc_held {
    fc_frame token;
    bool is_new;        /* neither passed on, nor has a census been requested for it */
    bool awaits_census; /* this rank waits for any rank */
    bool is_in_census;  /* the latest one began after it came */
} fc_held;

/* The core's outputs. None of them may call the core, except for fc_peer_open. */
typedef struct fc_driver {
    fc_peer *(*peer)(void *context, uint32_t rank);
    void (*send_frame)(void *context, uint32_t to, const fc_frame *frame);
    void (*send_payload)(void *context, fc_send *send, bool is_fetched);
} fc_driver;

/* The driver fills in the first six fields, and zeroes the others. */
typedef struct fc_core {
    const fc_driver *driver;
    void *context;
    uint32_t self, count;
    const uint64_t *activity; /* it changes whenever the program sends or receives */
    fc_held *tokens;          /* [count]; used from the start, one for each origin */

    int64_t first_window;   /* 0 until fc_begin: windows have no limit */
    int64_t unassigned[2];  /* bytes by which this receiver may still enlarge its windows */
    int64_t cycle_limit[2]; /* to which the last cycle has enlarged a window; 0 once credit has come */
    uint32_t token_count;
    uint64_t seen_activity;
    double waits_since; /* the first wait since the activity changed; 0: none */
    double token_at;    /* when this rank sent its last one */
    struct fc_census {
        double requested;    /* poll_seconds of the next census; 0: none is requested */
        double poll_seconds; /* of the one that is open here; 0: none is */
        uint32_t missing;    /* answers of children */
        bool is_undecided;   /* this rank's own answer */
        bool all_wait;       /* by the answers so far */
    } census;
} fc_core;

/* ---------------------------------------------------------------- windows.c */

/* Switches the limits on, or resets the grants after a recovery. Open all peers anew after it. */
void fc_begin(fc_core *core);
/* The peer must have no deferred send. */
void fc_peer_open(const fc_core *core, fc_peer *pair);
bool fc_check(const fc_peer *pair, const char **broken);

/* Call it when the envelope has gone out. The payload follows at once if credit has just come. */
void fc_defer(fc_core *core, fc_peer *pair, fc_send *send);
/* Removes a deferred send without sending its payload. */
void fc_cancel(fc_peer *pair, fc_send *send);
/* Sends the deferred payloads up to this sequence, whatever the windows hold. */
void fc_send_up_to(fc_core *core, fc_peer *pair, uint64_t sequence);

void fc_return_credit(fc_core *core, uint32_t to, uint64_t bytes);
void fc_await(fc_peer *pair, fc_awaited *message);
/* Removes the message whose payload begins to arrive. NULL: there is none. */
fc_awaited *fc_take_awaited(fc_peer *pair, uint64_t sequence);
void fc_fetch(fc_core *core, uint32_t from, uint64_t sequence, bool and_earlier);

/* These three are for the core's own use. fc_window_frame takes the kinds up to FC_CYCLE. */
bool fc_follow_cycle(fc_core *core, fc_send *send);
void fc_overdraw(fc_core *core, fc_send *send);
void fc_window_frame(fc_core *core, uint32_t from, const fc_frame *frame);

static inline fc_window *fc_window_of(fc_peer *pair, uint64_t bytes)
{
    return &pair->windows[bytes > FC_SHORT_BYTES];
}

/* Whether a message must be deferred. Those of a rank to itself never are. */
static inline bool fc_is_full(const fc_window *w)
{
    return atomic_load_explicit(&w->owed, memory_order_relaxed) >=
           atomic_load_explicit(&w->limit, memory_order_relaxed);
}

/* A message goes out with its payload. */
static inline void fc_charge(fc_peer *pair, uint64_t bytes)
{
    fc_window *w = fc_window_of(pair, bytes);
    const int64_t owed = atomic_load_explicit(&w->owed, memory_order_relaxed);

    atomic_store_explicit(&w->owed, owed + (int64_t)bytes + FC_OVERHEAD, memory_order_relaxed);
}

/* A payload has left the driver's memory. true: call fc_return_credit. */
static inline bool fc_release(fc_peer *pair, uint64_t bytes)
{
    fc_window *w = fc_window_of(pair, bytes);

    w->credit += (int64_t)bytes + FC_OVERHEAD;
    return __builtin_expect(w->credit >= w->size / FC_CREDITS_A_WINDOW, 0);
}

/* The front buffers a payload that is released. It is released again when the program receives
 * it. */
static inline void fc_retain(fc_peer *pair, uint64_t bytes)
{
    fc_window_of(pair, bytes)->credit -= (int64_t)bytes + FC_OVERHEAD;
}

/* ---------------------------------------------------------------- cycles.c */

void fc_take_frame(fc_core *core, uint32_t from, const fc_frame *frame);

/* Call one of the next two repeatedly while the program waits or polls, unless something that has
 * arrived or is arriving may end the wait. Times are positive seconds. If `awaited` is no other
 * rank, any rank may end the wait. */
typedef enum fc_wait { FC_RECEIVES, FC_POLLS, FC_SENDS } fc_wait;
void fc_waits(fc_core *core, fc_wait how, uint32_t awaited, double now);
/* The same for a deferred send, which gets one more window after `timeout`. */
void fc_send_waits(fc_core *core, fc_send *send, double now, double timeout);

/* false: fc_waits would do nothing, so the driver need not read its clock. */
static inline bool fc_needs_time(const fc_core *core)
{
    return core->seen_activity != *core->activity || core->token_count > 0 || core->census.is_undecided ||
           core->waits_since <= 0.0;
}

#endif
