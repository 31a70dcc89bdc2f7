/* What only the files of runtime/ know. A file calls only those above it; + marks messages/.
 *
 * + table.c        the channels that are in use
 *   gate.c         the gate, for threads other than that of the job
 *   wake.c         what wakes the driver thread
 *   quiet.c        how long a rank pauses that is not needed
 *   self.c         who this process is, how it stands, its clocks
 *   hosts.c        the host of each rank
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
 * + fetch.c        receiving what flow control has deferred, or what is unpacked in pieces
 * + requests.c     the same, begun now and completed later
 * + collective.c   barriers, broadcasts and gathers among all processes
 * + reduction.c    reductions among them
 *   begin.c        begin and end of a cairn_process
 *
 * The modules above use runtime.h and messages/channels.h instead. */
#ifndef CAIRN_PROCESS_RUNTIME_PARTS_H
#define CAIRN_PROCESS_RUNTIME_PARTS_H

#include "rank/runtime/messages/table.h"

#include <poll.h>
#include <pthread.h>
#include <stdlib.h>
#include <sys/types.h>
#include <time.h>

struct cairn_request {
    cairn_request *next;       /* posted receives, in order; open sends; or the free list */
    cairn_request **open_link; /* what points to it among the open sends; NULL: it is none */
    bool receive;
    bool is_awaited; /* receives: a call will not return without it, so its buffer may be written to */
    bool done;       /* sends: the data is the caller's again */
    uint32_t peer, tag;
    uint32_t rank; /* recover, sends: that carried the peer */
    char *data;    /* receives, and deferred sends */
    size_t capacity;
    cairn_copier *copier; /* sends that are packed in pieces; else NULL */
    /* receives: the message that is meant for it; still in the channel for a cut. */
    node *got;
    cairn_transfer *transfer; /* sends of long payloads */
    fc_send deferred;
};

/* The tags of CAIRN_KIND_FLOW: an fc_frame, or the payload of the deferred message with this
 * sequence, or the question and the answer of last.c. */
enum { FLOW_FRAME, FLOW_PAYLOAD, FLOW_ASK_LAST, FLOW_LAST };

/* The receive that waits. A long message that is its next one goes straight into its buffer. */
typedef struct pending_recv {
    bool open;
    bool looks; /* it does not wait, and takes what is in a box */
    uint32_t from, stream;
    char *data;
    size_t capacity;
    node *got;
    node **landing; /* cairn_recv_begin; else NULL */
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

    channel_table channels;
    bool shares_cores;    /* there are more processes than cores */
    bool is_crowded;      /* many more (channel/launched.h) */
    double crowded_pause; /* cairn_launched_crowded_pause */
    uint32_t spin_rounds; /* of a wait before it yields: few when cores are shared */
    uint32_t no_yields;   /* so many rounds sleep instead: others want the cores */
    uint32_t short_pauses, long_yields;
    cairn_request *posted, **posted_end, *free_requests;
    cairn_request *open_sends; /* recover: not waited for yet */
    pending_recv pending_recv;
    cairn_wanted *wanted; /* of the receive that waits, or NULL */
    node *free_nodes;
    node **incoming; /* nodes whose payload is still on its way, each with a reference */
    size_t incoming_count, incoming_capacity;
    bool is_parting;
    bool waits;        /* the job waits */
    uint64_t progress; /* frames taken in and writes that came back */

    struct partial_frame *partials; /* frames.c */
    uint32_t partial_count, partial_capacity;

    bool own_record;              /* plain mpirun: this process 0 keeps DIR/run.json */
    struct cairn_lock *dir_lock;  /* and DIR/lock, until it ends; NULL: `cairn run` does */
    _Atomic uint64_t record_seen; /* a digest of the inode and times of DIR/run.json, as it was read last */

    pthread_t driver;
    bool driver_started;
    atomic_bool driver_stop;
    int wake_fd;
    bool dozes, hurries; /* the driver thread looks seldom, often */
    atomic_int ends_fd;  /* readable when a kernel says that somebody has ended; 0: none yet */
    atomic_bool has_seen_end;
    _Atomic double end_seen_at; /* it only shortens sleeps, so it is read relaxed */
    /* The job's thread sleeps in cairn_rest_alone, and will drive by itself. It is relaxed, since
     * it only chooses the length of a pause. */
    atomic_bool is_idle;
    watched_set watched;
    uint64_t idle_progress; /* frames in and messages out, and since when there were no more */
    double idle_since;
    double timers_at;

    /* quiet.c */
    atomic_bool is_needed; /* since needed_at was set */
    atomic_bool is_slow;   /* the driver thread sleeps for longer than usual */
    _Atomic double needed_at;
    double longest_pause;
    bool is_routine;
    uint32_t job_frames; /* taken in during a round of the driver thread; see DRIVER_FRAMES */
} runtime;

/* The same address: no way to a channel is longer for it. */
static inline runtime *runtime_of(const cairn_process *p)
{
    return (runtime *)(uintptr_t)p;
}

/* Creates the channel at its first use. */
static inline channel *channel_of(const cairn_process *p, uint32_t peer)
{
    return table_use(&runtime_of(p)->channels, peer);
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

/* --- frames.c --- */
/* Passes a frame of CAIRN_KIND_SPREAD on, and unpacks the one in it. That is valid as long as
 * `frame` and `envelope` are. */
cairn_frame cairn_spread_unpack(cairn_process *p, const cairn_frame *frame, cairn_envelope *envelope);
/* Adds a frame of CAIRN_KIND_PIECE to the long frame that it belongs to. If that is complete now,
 * fills in its envelope and returns its payload, for the caller to free. Otherwise NULL. */
void *cairn_piece_take(cairn_process *p, const cairn_frame *frame, cairn_envelope *whole);
void cairn_pieces_free(cairn_process *p);

/* --- last.c --- */
void cairn_last_frame(cairn_process *p, const cairn_frame *frame);
void cairn_last_forget(cairn_process *p); /* all ranks go back */

/* --- flow.c --- */
bool cairn_flow_open(cairn_process *p); /* false: no memory */
/* All messages are dropped: deferred sends are complete, and the windows are empty. */
void cairn_flow_reset(cairn_process *p);
/* Sends all deferred payloads, and requests all that are awaited. */
void cairn_flow_cut(cairn_process *p);
void cairn_flow_frame(cairn_process *p, const cairn_frame *frame);
void cairn_flow_add_awaited(cairn_process *p, node *n);
/* With the list's reference. NULL: that message was dropped. */
node *cairn_flow_take_awaited(cairn_process *p, uint32_t from, uint64_t sequence);
/* The job waits for this process or CAIRN_ANY, or for this deferred send. */
void cairn_flow_waits(cairn_process *p, fc_wait how, uint32_t awaited);
void cairn_flow_send_waits(cairn_process *p, cairn_request *r);

static inline fc_core *flow_of(const cairn_process *p)
{
    return &runtime_of(p)->channels.flow;
}

/* The job's thread may ask this without the gate. */
static inline bool flow_is_congested(const cairn_process *p, uint32_t to, uint64_t bytes)
{
    channel *c = table_find(&runtime_of(p)->channels, to);

    return c != NULL && fc_is_full(fc_window_of(&c->flow, bytes)) && to != p->self;
}

/* The job has received a payload of its stream. */
static inline void flow_release(cairn_process *p, channel *c, uint64_t bytes)
{
    if (fc_release(&c->flow, bytes)) {
        fc_return_credit(flow_of(p), c->peer, bytes);
    }
}

/* --- dispatch.c --- */
/* Take one frame in and consume it. */
void cairn_dispatch(cairn_process *p, cairn_frame *frame);
/* The payload of this message is whole. Asks MPI for this one only. */
bool cairn_arrived(cairn_process *p, const node *n);
void cairn_drive_incoming(cairn_process *p);
/* Take the payload of this message out of the sender's memory, where it was left for the receive
 * that comes now. data: as long as it is. CAIRN_E_AGAIN: it is not here. If the node is
 * direct after that, MPI is bringing the payload to `data`. */
cairn_status cairn_take_left(cairn_process *p, node *n, void *data);
/* The same for a receive with a copier, as cairn_transfer_unpack. A message of a cut stays left. */
size_t cairn_take_left_in_pieces(cairn_process *p, node *n, cairn_copier *copier);
static inline bool is_left(const node *n)
{
    return n->transfer != NULL && cairn_transfer_is_left(n->transfer);
}
static inline bool cairn_is_wanted(const cairn_wanted *wanted, const cairn_envelope *e)
{
    return ((e->tag ^ wanted->tag) & wanted->mask) == 0 && e->bytes <= wanted->capacity;
}
/* The payload is here, can be taken at once, or is the receiver's to ask for. */
static inline bool is_there(const node *n)
{
    return n->transfer == NULL || n->deferred || is_left(n);
}
/* What was sent by who is lost: each payload of which all is here is whole after this. */
void cairn_end_incoming(cairn_process *p, uint32_t from);

/* --- drive.c --- */
/* Sleeps, and takes over the driver thread's timers meanwhile. `dozes`: routine frames can wait. */
void cairn_rest_alone(cairn_process *p, double seconds, bool dozes);

/* --- quiet.c --- */
/* So many short messages may fill a lane, and then their sender needs the driver thread. */
#define DRIVER_FRAMES 8U
void cairn_quiet_open(cairn_process *p);

/* --- channels.c --- */
/* The link is open: the table of channels, and the clocks. */
cairn_status cairn_channels_open(cairn_process *p, bool vectors);
void cairn_channels_free(cairn_process *p);
void cairn_channels_empty(cairn_process *p); /* drops all messages */
/* Posted receives come before blocking ones: hand each the message that is meant for it. */
void cairn_assign_posted(cairn_process *p);

/* --- send.c --- */
cairn_status cairn_send_stream(cairn_process *p, uint32_t stream, uint32_t to, uint32_t tag, const void *data,
                               size_t bytes);

/* --- receive.c --- */
cairn_status cairn_receive_stream(cairn_process *p, uint32_t stream, uint32_t from, void *data, size_t capacity,
                                  cairn_message *message, const char *what);

#endif
