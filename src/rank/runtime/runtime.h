/* The base of all modules of src/rank: this rank's identity and state, entering and leaving
 * Cairn's calls, progress ("driving") and waiting.
 *
 * The modules are, lowest first: runtime, coord, replication, membership, snapshot, recovery.
 * process.c joins and leaves the job with all of them. A module calls those below it, and reaches
 * those above it through hooks.h.
 *
 * The job's thread drives links, cores and timers while it is inside a Cairn call. While it
 * computes, the driver thread does so every few milliseconds. The gate (cairn_gate) keeps them
 * apart: the job's thread holds it from cairn_enter to cairn_exit_call, the driver thread while it
 * drives. Only the holder may use a cairn_process, except for its atomics.
 *
 * A message comes in by link -> dispatch.c (incarnation, sequence) -> snapshot core (held? in the
 * cut?) -> the channel's box -> clock -> job, and goes out by clock -> envelope -> link. The short
 * cut in messages/receive.c skips empty stations, but keeps the order. */
#ifndef CAIRN_PROCESS_RUNTIME_H
#define CAIRN_PROCESS_RUNTIME_H

#include "foundation/arch/core.h"
#include "foundation/base/pack.h"
#include "foundation/os/time.h"
#include "foundation/rundir/blocked_by.h"
#include "protocols/snapshot/part/part.h"
#include "rank/channel/link.h"
#include "rank/runtime/control.h"
#include "rank/runtime/hooks.h"
#include "rank/runtime/writer.h"

#include <cairn/cairn.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>

#define COORDINATOR   0          /* the process that commits snapshots */
#define CAIRN_NO_RANK UINT32_MAX /* in cairn_process.ranks: there is no such peer any more */
#define CAIRN_NO_STEP UINT64_MAX
/* As receivers of a frame: all other peers, with and without the spares. These two send to each
 * peer, which opens a link to it. They are for what must arrive although ranks fail meanwhile. */
#define CAIRN_TO_ALL       UINT32_MAX
#define CAIRN_TO_PROCESSES (UINT32_MAX - 1)
/* The same receivers, by way of the spanning tree. A rank that has failed unnoticed cuts off its
 * subtree. The frames of one sender stay in order with each other, but not with its direct ones. */
#define CAIRN_SPREAD_ALL       (UINT32_MAX - 2)
#define CAIRN_SPREAD_PROCESSES (UINT32_MAX - 3)

/* Dekker's mutual exclusion, made one-sided. The job's way in and out is plain loads and stores.
 * The driver thread pays for the order of memory with a membarrier system call. */
typedef struct cairn_gate {
    atomic_int inside;         /* the job's thread is in     */
    atomic_int wanted;         /* another thread is in, wants to be, or has been (gate.c) */
    atomic_bool fence;         /* there is no membarrier: the job's thread pays for the order */
    atomic_bool is_due;        /* timers are due; it is relaxed, since it announces no data */
    _Atomic(pthread_t) holder; /* the thread that has entered last */
} cairn_gate;

/* Only the files of runtime/ write to what is marked so; the modules above read it, and have the
 * functions of "how this rank stands" to change it. lint.owners compiles them with const for
 * this word. */
#ifndef CAIRN_OWNED
#define CAIRN_OWNED
#endif

struct cairn_process {
    cairn_gate gate;

    CAIRN_OWNED struct {
        /* Who this is. A recovery in place changes self, incarnation and ranks. */
        uint32_t self;        /* a process below `count`, a spare from there on */
        uint32_t count;       /* of processes                          */
        uint32_t peers;       /* the processes and the spares */
        uint32_t launch;      /* the incarnation that this launch began with */
        uint32_t incarnation; /* messages of an older one are dropped  */
        /* [peers] the rank of the launch that is this peer, or CAIRN_NO_RANK. */
        CAIRN_OWNED uint32_t *ranks;
        CAIRN_OWNED uint32_t *hosts; /* [peers] by ranks of the launch; see cairn_host_of */

        /* The run. */
        char dir[CAIRN_DIR_BYTES]; /* "": there are no snapshots and no coordination service */
        char run[CAIRN_RUN_BYTES];
        char job[128];
        char **arguments;
        uint32_t argument_count;
        double started;  /* cairn_monotonic() when this process joined */
        double deadline; /* seconds that a call waits           */
        bool survive;    /* the others go on when a process dies */
        bool recover;    /* ... and a spare takes its place      */

        /* How the job stands. */
        cairn_status fatal;          /* found while driving; every later call returns it */
        bool stopped;                /* the last snapshot is committed: every call says CAIRN_E_STOPPED */
        bool finishing;              /* this process is in cairn_finalize */
        bool has_left;               /* that call has succeeded */
        bool is_active;              /* a snapshot is under way, or asked for */
        bool reports_sends;          /* hooks->first_send is called before every send */
        uint32_t gone;               /* channels that have ended, since their process is lost */
        bool has_direct_collectives; /* messages/collective.h */
        /* Messages of the job and of its collectives, and their payloads. */
        uint64_t sent, sent_bytes;
        /* Messages and safe points so far: it rises while the job does something. */
        uint64_t activity;
        /* The last safe point's. CAIRN_NO_STEP: there was none, or the job counts no steps. */
        uint64_t step;
        uint64_t lamport;
        CAIRN_OWNED uint64_t *vector;  /* [count], or NULL */
        struct cairn_trace *trace;     /* tracing.h; NULL: this job is not traced */
        uint32_t traced;               /* the incarnation that its file is of */
        struct standstill *standstill; /* standstill.h */
        bool stands_still;             /* a wait is recorded */
        bool stands_in_mpi;            /* it is one of libcairnmpi, which spans many calls */
        double waits_since;            /* of a traced job: this call waits; 0: it does not */
        bool has_waited;               /* something is to be done when this call ends */
        cairn_link *link;
        const cairn_hooks *hooks;
    };

    cairn_error error;        /* the story of what failed last, by whoever found it */
    cairn_writer writer;      /* for all modules */
    const cairn_layer *layer; /* src/mpi; NULL: none */

    /* The modules. What is in these structs only the module itself knows. */
    struct consensus *consensus;   /* coord/: NULL without DIR */
    struct cairn_sockets *sockets; /* coord/: NULL: none   */
    struct cairn_coord *coords;    /* coord/: open handles */
    struct tables *tables;         /* replication/: NULL: nobody has looked for any yet */
    struct membership *membership; /* membership/            */
    struct checkpoint *checkpoint; /* snapshot/            */
    struct recovery *recovery;     /* recovery/: NULL without spares */
    struct copies *copies;         /* recovery/: NULL: no copies in memory */
};

/* ---------------------------------------------------------------- begin and end */

cairn_process *cairn_process_new(const cairn_hooks *hooks); /* NULL: no memory */
/* MPI and the link to all peers are there, and which of them this is. */
cairn_status cairn_process_meet(cairn_process *p, int *argc, char ***argv, const cairn_link_options *options);
/* What CAIRN_DIR and others say of the run. */
cairn_status cairn_process_read_environment(cairn_process *p);
/* Channels to all, their clocks, and the job's command line. */
cairn_status cairn_process_open(cairn_process *p, bool vectors, const int *argc, char ***argv);
/* What hangs on it. The handle itself stays for the exit handlers. */
void cairn_process_free(cairn_process *p);

/* ---------------------------------------------------------------- how this process stands */

/* Every later call returns this status. The first one stays. */
void cairn_set_fatal(cairn_process *p, cairn_status status, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* The same; p->error has the story already. */
void cairn_keep_fatal(cairn_process *p, cairn_status status);
/* A recovery in place begins: the job may go on after all. */
void cairn_forget_fatal(cairn_process *p);
void cairn_set_stopped(cairn_process *p);
void cairn_set_finishing(cairn_process *p);
/* Any peer may exit from now on, so only frames about the end are sent. Over TCP, Open MPI 4.1 may
 * abort a rank that sends to one that has exited. */
void cairn_set_parting(cairn_process *p, bool is_parting);
void cairn_set_active(cairn_process *p, bool is_active);
void cairn_set_reports_sends(cairn_process *p, bool reports);
/* The job has done something: a safe point of this step; an event without one. */
void cairn_note_step(cairn_process *p, uint64_t step);
void cairn_note_activity(cairn_process *p);
/* The state is that of a snapshot: its clocks (vector may be NULL), and steps begin again. */
void cairn_set_clock(cairn_process *p, uint64_t lamport, const uint64_t *vector);
void cairn_forget_step(cairn_process *p);

/* A recovery in place. The rank behind peer `from` is process k from now on, perhaps this one. */
void cairn_move_peer(cairn_process *p, uint32_t k, uint32_t from);
void cairn_set_incarnation(cairn_process *p, uint32_t incarnation);
/* This rank carries a process from now on. */
void cairn_set_started(cairn_process *p);

/* ---------------------------------------------------------------- hosts */

/* The host of a peer, as a number below p->peers: the lowest rank that the launch put there. All
 * ranks have the same answer for a process in the same incarnation. CAIRN_NO_RANK: no such peer.
 * Ranks of one host fail together. They need not share memory: containers do not. */
static inline uint32_t cairn_host_of(const cairn_process *p, uint32_t peer)
{
    return p->ranks[peer] == CAIRN_NO_RANK ? CAIRN_NO_RANK : p->hosts[p->ranks[peer]];
}
/* Collective, in cairn_init. */
cairn_status cairn_hosts_gather(cairn_process *p);

/* ---------------------------------------------------------------- the run */

/* DIR, the run's id, the numbers used so far: process 0 finds out and tells all. Collective, in
 * cairn_init. */
cairn_status cairn_open_run(cairn_process *p, uint64_t *latest);
/* Plain mpirun: note in DIR/run.json that the job is done. */
void cairn_close_run(cairn_process *p);
void cairn_unlock_run(cairn_process *p); /* at exit */
/* Another launch has begun in DIR since: this process ends, without a word of it left there. By
 * anybody, also the writer's thread, before anything is written. */
void cairn_end_if_superseded(const cairn_process *p);
bool cairn_is_superseded(cairn_process *p); /* only checks, and reads DIR/run.json only if it has changed */

/* ---------------------------------------------------------------- in and out */

static inline uint64_t cairn_now_us(void)
{
    return (uint64_t)(cairn_monotonic() * 1e6);
}
void cairn_enter_slowly(cairn_process *p);

/* The fence, or a borrower's membarrier, orders the relaxed store to `inside`. gate.c waits for a
 * change of `fence` to arrive, and `holder` is only compared with the reader's own thread. */
static inline void cairn_enter(cairn_process *p)
{
    atomic_store_explicit(&p->gate.inside, 1, memory_order_relaxed);
    if (atomic_load_explicit(&p->gate.fence, memory_order_relaxed)) {
        atomic_thread_fence(memory_order_seq_cst);
    } else {
        atomic_signal_fence(memory_order_seq_cst);
    }
    if (atomic_load_explicit(&p->gate.wanted, memory_order_acquire) != 0) {
        cairn_enter_slowly(p);
    }
    atomic_store_explicit(&p->gate.holder, pthread_self(), memory_order_relaxed);
}

void cairn_wait_over(cairn_process *p);

/* The job goes on, with clean registers. */
static inline void cairn_exit_call(cairn_process *p)
{
    if (__builtin_expect(p->has_waited, 0)) {
        cairn_wait_over(p);
    }
    atomic_store_explicit(&p->gate.inside, 0, memory_order_release);
    cairn_registers_clean();
}

/* The driver thread has had no way in for a while: the job drives, or what is due is not done. */
static inline bool cairn_is_due(const cairn_process *p)
{
    return atomic_load_explicit(&p->gate.is_due, memory_order_relaxed);
}

/* The job is about to call MPI itself, or has done so. */
void cairn_job_calls_mpi(const cairn_process *p, bool calls);

/* Leave the call with a status and its story. */
cairn_status cairn_say(cairn_process *p, cairn_status status, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* ---------------------------------------------------------------- driving and waiting */

/* Take in what has come, carry on transfers, let the modules do what is due. */
void cairn_drive(cairn_process *p);
/* Frames of this peer only, as far as they are here. */
void cairn_drive_from(cairn_process *p, uint32_t peer);
/* Something was done that a wait may be waiting for: it is short again. */
void cairn_note_progress(cairn_process *p);

typedef struct waiting {
    uint32_t rounds; /* without progress */
    uint32_t passes;
    uint64_t progress;
    double deadline, since;
    double checked_at; /* when the deadline was last checked; 0: never */
    /* For whom, if that may be for ever: else BLOCKED_NOT. */
    cairn_blocked_by by;
    uint32_t peer, stream;
    const char *lock;   /* or the semaphore, barrier, key or condition */
    uint32_t permits;   /* of the semaphore */
    bool safe;          /* at a safe point */
    bool patient;       /* messages of others are no reason to stay awake */
    bool outlasts_stop; /* the order to stop does not end it */
    uint64_t seen;      /* BLOCKED_BY_KEY, _CONDITION: changes up to this revision are no end of it */
} waiting;
/* A message of this process, or of CAIRN_ANY. */
static inline waiting cairn_waiting_for(uint32_t from, uint32_t stream)
{
    return (waiting){.by = from == CAIRN_ANY ? BLOCKED_BY_ANY : BLOCKED_BY_MESSAGE, .peer = from, .stream = stream};
}
/* Records the wait if it has lasted (standstill.h). NULL: libcairnmpi polls. */
void cairn_standstill_look(cairn_process *p, const waiting *w);
/* cairn_recv for libcairnmpi: a message with these bits of its tag goes into a buffer of its own, if
 * it is there at the right moment. *placed says so. */
typedef struct cairn_wanted {
    uint32_t tag, mask;
    void *data;
    size_t capacity;
    bool placed;
} cairn_wanted;
cairn_status cairn_recv_wanted(cairn_process *p, uint32_t from, cairn_wanted *wanted, void *data, size_t capacity,
                               cairn_message *message);
/* One pause of a wait: spins, then yields, then sleeps; drives. CAIRN_E_TIMEOUT at the deadline
 * (the caller says of what), p->fatal, or CAIRN_E_STOPPED. */
cairn_status cairn_pause(cairn_process *p, waiting *w);
/* With more processes than cores: gives the core away, and drives nothing, which costs less. false:
 * it is time for cairn_pause, as it is after so many in a row, or when something is due. */
bool cairn_pause_shortly(cairn_process *p, waiting *w, uint32_t in_a_row);
/* The job's thread waits: a short write may be done here. */
bool cairn_is_waiting(const cairn_process *p);
/* So many rounds of a wait go by before it gives the core away. */
uint32_t cairn_spins(const cairn_process *p);
/* Whether this host has more ranks than cores. */
bool cairn_shares_cores(const cairn_process *p);

/* The pause of a wait that has looked in vain `rounds` times, at least cairn_spins. It yields the core
 * at first, and then sleeps in longer and longer steps. The caller holds the gate. */
void cairn_yield_or_sleep(cairn_process *p, uint32_t rounds, bool is_patient);

/* ---------------------------------------------------------------- a rank that is not needed */

#define CAIRN_QUIET_SECONDS 0.25 /* the longest pause between two looks for work */

/* There is work, and more may follow: the pauses are the usual ones again. By any thread. */
void cairn_note_need(cairn_process *p);
/* The pause until the next look, which is at least the usual one. By any thread. */
double cairn_next_pause(cairn_process *p, double usual);
/* The frames that this rank sends meanwhile are heartbeats. Replies to such frames are, too. */
void cairn_set_routine(cairn_process *p, bool is_routine);

/* ---------------------------------------------------------------- the driver thread */

bool cairn_driver_start(cairn_process *p, cairn_error *error);
void cairn_driver_wake(cairn_process *p);              /* to drive now. By any thread */
void cairn_wake(cairn_process *p);                     /* the same, of whoever drives */
void cairn_driver_hurry(cairn_process *p, bool hurry); /* it looks every millisecond */
void cairn_driver_doze(cairn_process *p, bool dozes);  /* a spare, whose own thread drives */
void cairn_driver_end(cairn_process *p);
/* Once no thread is left that wakes the driver: the number of a closed file may be that of a
 * segment of the log. */
void cairn_driver_close(cairn_process *p);

/* An epoll, by edges, that is readable when a kernel says that a process has ended. */
void cairn_watch_ends(cairn_process *p, int fd);
/* Wait for that, and on any other descriptor (a pollfd, or NULL), until one of them is readable.
 * true: it was that. By the driver thread, or in a spare by its own. */
struct pollfd;
bool cairn_wait_for_ends(cairn_process *p, int milliseconds, struct pollfd *other);
/* Whether it was readable: once, to whoever looks first. */
bool cairn_has_seen_end(cairn_process *p);

/* ---------------------------------------------------------------- to other runtimes */

/* One frame, which is no message of the job. */
typedef struct cairn_outgoing {
    cairn_kind kind;
    uint32_t tag;
    uint64_t number;     /* the envelope's sequence */
    const void *payload; /* of any length: a long one is copied piece by piece */
    size_t bytes;
    const uint64_t *vector; /* NULL: this process's clock, if it has one */
} cairn_outgoing;
/* To a peer, or to one of CAIRN_TO_* and CAIRN_SPREAD_*. This rank itself and lost peers are skipped. */
cairn_status cairn_send_frame(cairn_process *p, uint32_t to, const cairn_outgoing *frame);
/* The bytes from `offset` on of a message of `total` bytes, as fragments (channel/fragment.h). false:
 * the rest of the message is lost. */
bool cairn_send_fragments(cairn_process *p, uint32_t to, cairn_kind kind, uint32_t origin, size_t total, size_t offset,
                          const void *data, size_t bytes);
/* A frame of CAIRN_KIND_CONTROL. */
void cairn_send_control(cairn_process *p, uint32_t to, uint32_t what, uint64_t number);
void cairn_send_control_bytes(cairn_process *p, uint32_t to, uint32_t what, uint64_t number, const void *payload,
                              size_t bytes);

#endif
