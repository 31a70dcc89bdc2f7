/* What only the files of runtime/ know. A file calls only those above it; + marks messages/.
 *
 *   gate.c         the gate, for threads other than that of the job
 *   self.c         who this process is, how it stands, its clocks
 *   wake.c         what wakes the driver thread
 *   writer.c       the thread that makes things durable
 *   tracing.c      what the trace is told
 * + frames.c       to other runtimes: one, all, or in fragments
 *   run.c          DIR and the run
 * + flow.c         flow control for libcairnmpi
 * + channels.c     messages in memory
 *   dispatch.c     taking frames in
 *   standstill.c   a wait that lasts, for `cairn run --watch deadlock`
 *   drive.c        driving and waiting
 *   log_thread.c   writing a log in groups, in a thread of its own
 *   driver.c       the thread that drives while the job computes
 *   idle.c         waiting in one place, for a companion
 *   call.c         how a call about messages begins, and how it ends in vain
 * + send.c         sending
 * + arrived.c      which message is next, and taking it out of its channel
 * + receive.c      receiving and probing; the short cut
 * + fetch.c        receiving what flow control has deferred
 * + requests.c     the same, begun now and completed later
 * + collective.c   among all processes
 *   begin.c        begin and end of a cairn_process
 *
 * The modules above use runtime.h and messages/channels.h instead. */
#ifndef CAIRN_PROCESS_RUNTIME_PARTS_H
#define CAIRN_PROCESS_RUNTIME_PARTS_H

#include "process/runtime/messages/flow.h"

#include <poll.h>
#include <pthread.h>
#include <stdlib.h>
#include <sys/types.h>
#include <time.h>

typedef struct queue {
    node *first;
    node **end;
} queue;

typedef struct channel {
    queue box[CAIRN_STREAMS]; /* deliverable, in order                                         */
    queue held;               /* both streams: behind the marker, this process not recorded yet */
    uint64_t sent[CAIRN_STREAMS];
    uint64_t arrived[CAIRN_STREAMS];
    uint64_t consumed[CAIRN_STREAMS];
    bool gone;                    /* its process is lost */
    node *awaited, *awaited_last; /* deferred, and the payload is not on its way; each with a reference */
} channel;

struct cairn_request {
    cairn_request *next;       /* posted receives, in order; open sends; or the free list */
    cairn_request **open_link; /* what points to it among the open sends; NULL: it is none */
    bool receive;
    bool done; /* sends: the data is the caller's again */
    uint32_t peer, tag;
    uint32_t rank; /* recover, sends: that carried the peer */
    char *data;    /* receives, and deferred sends */
    size_t capacity;
    /* receives: the message that is meant for it; still in the channel for a cut. */
    node *got;
    cairn_transfer *transfer; /* sends of long payloads */
    /* A deferred send. deferred_link NULL: it is none, or its payload is on its way. */
    cairn_request *next_deferred, **deferred_link;
    uint64_t sequence;
    double waits_since;
};

typedef struct flow {
    flow_window *windows;      /* [count][2] */
    int64_t credit_step;       /* so much is returned at once; INT64_MAX: no flow control */
    struct flow_token *tokens; /* [count] by origin: not passed on yet */
    bool has_tokens;
    uint64_t activity;  /* of the process, when it was looked at last */
    double waits_since; /* its first wait since that changed; 0: none */
    double token_at;    /* when this process sent its last one */
} flow;

/* The tags of CAIRN_KIND_FLOW. The envelope's sequence is bytes of credit, or a deferred message's. */
enum flow_frame {
    FLOW_CREDIT_SHORT,
    FLOW_CREDIT_LONG,
    FLOW_FETCH,
    FLOW_FETCH_UP_TO,
    FLOW_PAYLOAD,
    FLOW_TOKEN,
    FLOW_CYCLE
};

/* The receive that waits. A long message that is its next one goes straight into its buffer. */
typedef struct pending_recv {
    bool open;
    bool looks; /* it does not wait, and takes what is in a box */
    uint32_t from, stream;
    char *data;
    size_t capacity;
    node *got;
} pending_recv;

/* The descriptors of cairn_idle, for the driver thread. */
typedef struct watched_set {
    pthread_mutex_t lock;
    struct pollfd *fds;
    size_t count, capacity;
    atomic_bool has_event;
} watched_set;

typedef struct runtime {
    cairn_process process; /* first: what the modules above know of this */

    channel *channels;    /* [count] */
    uint32_t turn;        /* receive-any begins with this one                */
    bool shares_cores;    /* there are more processes than cores */
    uint32_t spin_rounds; /* of a wait before it yields: few when cores are shared */
    uint32_t no_yields;   /* so many rounds sleep instead: others want the cores */
    uint32_t short_pauses;
    cairn_request *posted, **posted_end, *free_requests;
    cairn_request *open_sends; /* recover: not waited for yet */
    pending_recv pending_recv;
    flow flow;
    cairn_wanted *wanted; /* of the receive that waits, or NULL */
    node *free_nodes;
    node **incoming; /* nodes whose payload is still on its way, each with a reference */
    size_t incoming_count, incoming_capacity;
    bool waits;        /* the job waits */
    uint64_t progress; /* frames taken in and writes that came back */

    bool own_record;             /* plain mpirun: this process 0 keeps DIR/run.json */
    struct cairn_lock *dir_lock; /* and DIR/lock, until it ends; NULL: `cairn run` does */
    ino_t record_inode;          /* of DIR/run.json, as it was read last */
    struct timespec record_changed;

    pthread_t driver;
    bool driver_started;
    atomic_bool driver_stop;
    int wake_fd;
    bool dozes, hurries; /* the driver thread looks seldom, often */
    atomic_int ends_fd;  /* readable when a kernel says that somebody has ended; 0: none yet */
    atomic_bool has_seen_end;
    _Atomic double end_seen_at;
    atomic_bool is_idle; /* the job's thread sleeps in cairn_idle, and will drive by itself */
    watched_set watched;
    uint64_t idle_progress; /* frames in and messages out, and since when there were no more */
    double idle_since;
    double idle_longest, timers_at;
} runtime;

/* The same address: no way to a channel is longer for it. */
static inline runtime *runtime_of(const cairn_process *p)
{
    return (runtime *)(uintptr_t)p;
}

static inline void cairn_queue_push(queue *q, node *n)
{
    n->next = NULL;
    *q->end = n;
    q->end = &n->next;
}

/* NULL: it is empty. */
static inline node *cairn_queue_pop(queue *q)
{
    node *n = q->first;

    if (n != NULL) {
        q->first = n->next;
        if (q->first == NULL) {
            q->end = &q->first;
        }
        n->next = NULL;
    }
    return n;
}

/* cairn_node_release, for who receives. */
static inline void release(cairn_process *p, node *n)
{
    runtime *own = runtime_of(p);

    if (--n->references > 0) {
        return;
    }
    if (n->apart) {
        free(n->payload);
    }
    if (n->pooled) {
        n->next = own->free_nodes;
        own->free_nodes = n;
    } else {
        free(n);
    }
}

/* --- wake.c --- */
/* cairn_wait_for_ends with several descriptors. It fills in fds[0] itself. */
bool cairn_poll_with_ends(cairn_process *p, int milliseconds, struct pollfd *fds, size_t count);

/* --- flow.c --- */
bool cairn_flow_open(cairn_process *p); /* false: no memory */
/* All messages are dropped: deferred sends are complete, and the windows are empty. */
void cairn_flow_reset(cairn_process *p);
/* Sends all deferred payloads, and requests all that are awaited. */
void cairn_flow_cut(cairn_process *p);
void cairn_flow_frame(cairn_process *p, const cairn_frame *frame); /* but FLOW_PAYLOAD */
void cairn_flow_add_send(cairn_process *p, cairn_request *r);
void cairn_flow_remove_send(cairn_process *p, cairn_request *r);
void cairn_flow_add_awaited(cairn_process *p, node *n);
/* With the list's reference. NULL: that message was dropped. */
node *cairn_flow_take_awaited(cairn_process *p, uint32_t from, uint64_t sequence);
void cairn_flow_request(cairn_process *p, uint32_t from, uint64_t sequence, bool and_earlier);
void cairn_flow_return_credit(cairn_process *p, uint32_t from, uint64_t bytes);
/* For the search for cycles: the job waits for this process or CAIRN_ANY, or for this deferred send. */
enum flow_wait { FLOW_RECEIVES, FLOW_POLLS, FLOW_SENDS };
void cairn_flow_waits(cairn_process *p, enum flow_wait how, uint32_t awaited);
void cairn_flow_send_waits(cairn_process *p, cairn_request *r);

static inline flow_window *flow_window_of(const cairn_process *p, uint32_t peer, uint64_t bytes)
{
    return &runtime_of(p)->flow.windows[cairn_flow_index(peer, bytes)];
}

/* A payload of the job's stream goes out. */
static inline void flow_charge(cairn_process *p, uint32_t to, uint64_t bytes)
{
    flow_window *w = flow_window_of(p, to, bytes);
    const int64_t owed = atomic_load_explicit(&w->owed, memory_order_relaxed);

    atomic_store_explicit(&w->owed, owed + (int64_t)bytes + FLOW_OVERHEAD, memory_order_relaxed);
}

/* The job has received one. */
static inline void flow_release(cairn_process *p, uint32_t from, uint64_t bytes)
{
    flow_window *w = flow_window_of(p, from, bytes);

    w->credit += (int64_t)bytes + FLOW_OVERHEAD;
    if (__builtin_expect(w->credit >= runtime_of(p)->flow.credit_step, 0)) {
        cairn_flow_return_credit(p, from, bytes);
    }
}

/* --- dispatch.c --- */
/* Take one frame in and consume it. */
void cairn_dispatch(cairn_process *p, cairn_frame *frame);
/* The payload of this message is whole. Asks MPI for this one only. */
bool cairn_arrived(cairn_process *p, const node *n);
void cairn_drive_incoming(cairn_process *p);
/* Take the payload of this message out of the sender's memory, where it was left for the receive
 * that comes now. data: as long as it is. CAIRN_E_AGAIN: it will never come. */
cairn_status cairn_take_left(cairn_process *p, node *n, void *data);
static inline bool is_left(const node *n)
{
    return n->transfer != NULL && cairn_transfer_is_left(n->transfer);
}
/* The payload is here, can be taken at once, or is the receiver's to ask for. */
static inline bool is_there(const node *n)
{
    return n->transfer == NULL || n->deferred || is_left(n);
}
/* What was sent by who is lost: each payload of which all is here is whole after this. */
void cairn_end_incoming(cairn_process *p, uint32_t from);

/* --- channels.c --- */
/* The link is open: channels to all, and their clocks. */
cairn_status cairn_channels_open(cairn_process *p, bool vectors);
void cairn_channels_free(cairn_process *p);
void cairn_channels_empty(cairn_process *p); /* drops all messages */

/* --- send.c --- */
cairn_status cairn_send_stream(cairn_process *p, uint32_t stream, uint32_t to, uint32_t tag, const void *data,
                               size_t bytes);

/* --- receive.c --- */
cairn_status cairn_receive_stream(cairn_process *p, uint32_t stream, uint32_t from, void *data, size_t capacity,
                                  cairn_message *message, const char *what);

#endif
