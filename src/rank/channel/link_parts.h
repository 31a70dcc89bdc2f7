/* The insides of links, shared by the files link*.c. A file calls only those above it.
 *
 *   link_openmpi.c   what MPI has no call for, and Open MPI's quirks
 *   link_ucx.c       keeping UCX from aborting when a peer has died
 *   link_mpich.c     keeping MPICH from hanging in MPI_Finalize
 *   link_near.c      the memory of the ranks of one host
 *   link_peers.c     the link to each peer, made at its first use
 *   link_send.c      sending frames
 *   link_pieces.c    payloads that are packed while they are sent
 *   link_long.c      payloads that are too long for a frame
 *   link_receive.c   receiving frames through MPI
 *   link_poll.c      receiving frames from lanes, and from anybody; sleeping
 *   link.c           opening and closing; lost peers */
#ifndef CAIRN_CHANNEL_LINK_PARTS_H
#define CAIRN_CHANNEL_LINK_PARTS_H

#include "foundation/os/time.h"
#include "rank/channel/bell.h"
#include "rank/channel/lane.h"
#include "rank/channel/link.h"

#include <mpi.h>
#include <sys/queue.h>

enum {
    TAG_FRAME = 1,
    TAG_PAYLOAD, /* of cairn_link_send_long */
    TAG_NEVER,
    TAG_REFUSED,
    TAG_ANNOUNCED, /* a payload of cairn_link_send_announced */
    TAG_PIECE
};

enum {
    FRAME_BYTES = 4000,      /* fit a lane, and an eager message of every transport */
    FRAME_BYTES_MAX = 65536, /* fit the receives that are posted */
    /* An MPI message has its own length, so the envelope travels without that. */
    ENVELOPE_UNSENT = offsetof(cairn_envelope, lamport)
};

/* Through MPI, this follows the envelope and the vector of a frame with CAIRN_FLAG_LONG. */
typedef struct announcement {
    uint64_t bytes; /* of the payload */
    uint32_t lead;  /* its first bytes, which follow in this frame */
    uint32_t piece; /* the rest comes in messages of at most so many */
} announcement;

typedef struct send_buffer {
    struct send_buffer *next;
    MPI_Request request;
    struct link_peer *to;
    int length;
    bool mark;
    bool fitted;             /* just long enough for its frame, and not used again */
    cairn_envelope envelope; /* the rest of the frame follows */
} send_buffer;

/* An MPI receive of one frame. */
typedef struct receipt {
    struct receipt *next;
    MPI_Request request;
    enum {
        RECEIPT_PROBED,  /* of a frame that a probe has found */
        RECEIPT_SLOT,    /* persistent, and posted before its frame comes */
        RECEIPT_EVICTED, /* a slot that has been cancelled, perhaps too late */
    } kind;
    cairn_envelope envelope; /* the rest of the frame follows */
} receipt;

/* The link to one peer. */
typedef struct link_peer {
    uint32_t number;
    bool is_open;         /* there is a peer, and it is not lost */
    bool takes;           /* ... nor muted */
    bool is_deaf;         /* a frame from it is missing, so no later one counts */
    int rank;             /* in cairn_link.comm */
    uint32_t eager;       /* the longest message that MPI sends it without a handshake; 0: unknown */
    uint32_t payload_max; /* of a frame to it */

    /* A peer on this host (link_near.c). Otherwise in.lane and out.lane are NULL. */
    lane_end in, out;
    cairn_bell *bell;
    struct neighbour *neighbour;
    uint64_t offered;      /* payloads so far */
    bool pulls;            /* it can read this process's memory */
    bool is_polled;        /* in cairn_link.polled */
    uint32_t frames_swept; /* in.frames at the last sweep */

    /* Frames to it (link_send.c). */
    uint32_t backlog;  /* busy and waiting */
    uint32_t unmarked; /* messages since the last mark, less those that have come from it */
    uint32_t marks;    /* under way */
    uint32_t urgent_count;
    send_buffer *first, *last; /* waiting: MPI does not know of them yet */
    send_buffer *urgent;       /* the last of those that go first; NULL: none waits */
    bool is_listed;            /* in cairn_link.waiting */
    struct link_peer *next_waiting;

    /* Frames from it through MPI (link_receive.c). */
    receipt *oldest, *newest; /* in the order in which MPI matches them */
    receipt *idle;            /* slots that are not posted */
    uint32_t receipts;        /* from oldest to newest */
    uint32_t slots;           /* posted or not */
    uint32_t head_at;         /* in cairn_link.heads, if there is a receipt */
    uint32_t probed;          /* frames since it has had no slots */
    uint32_t streak, burst;   /* frames in a row without a wait: now, and lately */
    uint64_t used_at;         /* cairn_link.received at its last frame */

    uint32_t transfers; /* long payloads that MPI carries from or to it */
    double failed_at;   /* when MPI reported an error for it; 0: never, or its end is known */

    uint32_t trains_begun[2], trains_posted[2]; /* from it, and to it (link_pieces.c) */
} link_peer;

/* What carries messages through MPI, as far as Open MPI tells (link_openmpi.c). */
typedef struct transport {
    size_t eager_here, eager_elsewhere; /* the longest message without a handshake, by host; 0: unknown */
    bool scans_ranks;                   /* a probe for any source takes time for each rank of the job */
    bool sends_stick;                   /* MPI_Isend to a dead rank may never return */
} transport;

struct cairn_link {
    MPI_Comm comm;
    MPI_Comm agreeing;    /* the processes without the spares; or comm */
    uint32_t self, count; /* peers: processes, then spares */
    uint32_t processes;
    uint32_t own_rank;
    bool processes_only; /* agreements are among the processes from now on */
    bool owns_mpi;
    bool is_alone; /* as in the options; no handle of MPI is valid then */
    bool one_host;
    bool has_only_lanes; /* to the processes */
    size_t vector_bytes; /* behind every envelope */
    size_t frame_bytes;  /* the longest frame that every link takes */
    transport transport;
    uint32_t lost; /* peers that cairn_link_lose was called for */
    void (*idle)(void *context);
    void *idle_context;
    uint32_t (*ended)(void *context);
    void *ended_context;

    /* Each of these arrays has address space for `count` entries, but only used ones are touched. */
    link_peer *peers;      /* in the order of their first use */
    link_peer **by_number; /* NULL: not used yet */
    link_peer **by_rank;   /* in comm */
    link_peer **polled;    /* whose lanes a poll for anybody looks at */
    link_peer **heard;     /* that have a receipt */
    MPI_Request *heads;    /* the oldest receipt of each of those */
    uint32_t peer_count, polled_count, head_count;
    bool has_failures; /* some peer may have a failed_at */

    size_t buffer_bytes; /* of a send buffer that is not fitted */
    send_buffer *free_sends, *busy_sends;
    uint32_t free_count;
    link_peer *waiting; /* those that may have frames that wait */
    bool crowded;       /* frames wait for space in a lane */

    link_peer *open_peer;  /* of the frame that is to be consumed */
    receipt *open_receipt; /* NULL: it is in a lane */
    receipt *kept;         /* cairn_link_put_back; or NULL, as is its peer */
    link_peer *kept_peer;
    link_peer *drained;   /* of the last frame through MPI: its slots may have to be posted again */
    uint32_t slots;       /* of all peers */
    uint64_t received;    /* frames through MPI */
    bool probes;          /* some rank has no lane */
    double probe_at;      /* the next probe for any source */
    uint32_t tests, turn; /* of heads */
    uint32_t polls, misses, lane_turn;

    struct near *near;        /* link_near.c; NULL: no lanes */
    atomic_bool *knocked;     /* a lane that is not polled has got a frame; NULL: no lanes */
    cairn_bell *_Atomic bell; /* in this process's shared memory, or else the private one */
    cairn_bell private_bell;
    int bell_fd;            /* of that memory, or -1 */
    cairn_transfer *offers; /* payloads that peers are to copy and that are not known to be done; newest first */
    uint32_t transfers;     /* of all peers */
    MPI_Request pulse;      /* a receive of what is never sent: a test of it makes MPI do what is due */
    MPI_Request complete;   /* what Open MPI hands out for a send that was done at once; else never handed out */

    LIST_HEAD(, train) trains; /* that have begun, and have neither ended nor failed */
    bool have_trains_moved;    /* since cairn_link_move_trains */
};

/* How long the last frames are given to go out. */
#define CLOSE_ROUNDS        3000
#define CLOSE_PAUSE_SECONDS 1e-3

/* Of the payload, in a frame in a lane. */
static inline size_t link_bytes_within(const cairn_envelope *e)
{
    if (__builtin_expect((e->flags & CAIRN_FLAG_LONG) != 0, 0)) {
        return (e->flags & CAIRN_FLAG_PULL) != 0 ? sizeof(lane_offer) : 0;
    }
    return (size_t)e->bytes;
}

static inline cairn_bell *link_bell(const cairn_link *link)
{
    return atomic_load_explicit(&link->bell, memory_order_acquire);
}

/* --- link_openmpi.c --- */
transport link_find_transport(void);
/* Call it immediately before MPI_Finalize. */
void link_prepare_finalize(void);
/* Saves MPI_Finalize a wait of 40 ms for its launcher. */
void link_hasten_finalize(void);
/* Keeps Open MPI 4.1 from looping for ever after a failed write to a TCP connection. */
void link_guard_tcp(void);
/* With Open MPI's fault tolerance, a probe for any source fails until this is called after a failure. */
void link_acknowledge_failures(const cairn_link *link);

/* --- link_near.c --- */
/* Maps the memory of the other ranks of this host. Collective, at the start of a launch. */
void link_open_near(cairn_link *link);
void link_close_near(cairn_link *link);
/* Gives a new peer its lanes, if it has any. Returns whether it is on this host. */
bool link_attach_lanes(const cairn_link *link, link_peer *peer);
bool link_has_lanes(const cairn_link *link, uint32_t rank);
uint32_t link_lane_count(const cairn_link *link);
/* Tells the peer that a lane which it does not poll has a frame. */
void link_knock(const cairn_link *link, const link_peer *peer);
/* Calls `found` for each rank that has knocked since the last call. */
void link_take_knocks(cairn_link *link, void (*found)(cairn_link *link, uint32_t rank));
typedef enum pulled { PULLED, PULL_GONE, PULL_FAILED, PULL_REFUSED } pulled;
/* Copy what this peer has offered. PULL_GONE: it has ended. */
pulled link_pull(const link_peer *from, const lane_offer *offer, void *data, size_t bytes);

/* --- link_peers.c --- */
/* Address space for links to link->count peers. */
cairn_status link_make_room(cairn_link *link, bool vectors, cairn_error *error);
void link_free_peers(cairn_link *link);
link_peer *link_add_peer(cairn_link *link, uint32_t number);
/* MPI has reported an error for this peer: it is muted. */
void link_fail(cairn_link *link, link_peer *peer);
/* No more is sent to it, and its transfers are left to MPI. */
void link_mute(cairn_link *link, link_peer *peer);

static inline link_peer *link_peer_of(cairn_link *link, uint32_t number)
{
    link_peer *peer = link->by_number[number];

    return __builtin_expect(peer != NULL, 1) ? peer : link_add_peer(link, number);
}

/* A rank has its own number until a recovery, which uses its link. */
static inline link_peer *link_peer_of_rank(cairn_link *link, uint32_t rank)
{
    return link->by_rank[rank] != NULL ? link->by_rank[rank] : link_add_peer(link, rank);
}

/* --- link_send.c --- */
/* Sends a frame with CAIRN_FLAG_LONG through MPI. data: the payload, of which it takes a->lead bytes. */
cairn_status link_send_announcement(cairn_link *link, link_peer *to, const cairn_envelope *envelope,
                                    const uint64_t *vector, const announcement *a, const void *data);
/* Sends the frames that have waited, as far as their peers take them now. */
void link_post_waiting(cairn_link *link);
/* Take back the send buffers whose messages are out. */
void link_reap_sends(cairn_link *link);
/* The peer is lost: only the newest frame that waits for it is sent, and MPI keeps its buffers. */
void link_forget_sends(cairn_link *link, link_peer *peer);
/* Sends all that waits, and waits until all is out that can go out. */
void link_close_sends(cairn_link *link);

/* MPI_Isend or MPI_Issend. If it may never return, the failure detector can see that this rank is in it. */
static inline __attribute__((always_inline)) int link_start_send(const cairn_link *link, const link_peer *to,
                                                                 const void *data, int bytes, int tag,
                                                                 bool is_synchronous, MPI_Request *request)
{
    const bool sets_flag = link->transport.sends_stick && !atomic_load(&cairn_link_blocks);

    if (sets_flag) {
        atomic_store_explicit(&cairn_link_blocks, true, memory_order_relaxed);
    }
    const int code = is_synchronous ? MPI_Issend(data, bytes, MPI_BYTE, to->rank, tag, link->comm, request)
                                    : MPI_Isend(data, bytes, MPI_BYTE, to->rank, tag, link->comm, request);

    if (sets_flag) {
        atomic_store_explicit(&cairn_link_blocks, false, memory_order_relaxed);
    }
    return code;
}

/* A message from a peer shows that it runs, as a mark would. */
static inline void link_note_answer(link_peer *peer)
{
    peer->unmarked -= peer->unmarked > 0;
}

/* --- link_pieces.c --- */
typedef struct train train;
train *link_train_new(link_peer *peer, bool sends, size_t bytes); /* NULL: no memory */
/* Before the train begins. false: no memory. */
bool link_train_use_copier(train *t, cairn_copier *copier);
/* `data` is for the whole payload, and is ignored if there is a copier. */
void link_train_begin(cairn_link *link, train *t, void *data);
/* true: it has ended, and is freed. */
bool link_train_done(cairn_link *link, train *t);

/* --- link_long.c --- */
/* Give MPI the payloads that peers were refused to copy. */
void link_resend_refused(cairn_link *link);
/* The look is relaxed, since each poll repeats it, and link_resend_refused orders what follows. */
static inline void link_heed_refusals(cairn_link *link)
{
    if (__builtin_expect(atomic_load_explicit(&link_bell(link)->refused, memory_order_relaxed) != 0, 0)) {
        link_resend_refused(link);
    }
}
void link_forget_offers(cairn_link *link, const link_peer *to);

/* --- link_receive.c --- */
bool link_receive_from(cairn_link *link, link_peer *peer, cairn_frame *frame);
bool link_receive_any(cairn_link *link, cairn_frame *frame);
void link_release_receipt(cairn_link *link);
/* Nothing more is taken from this peer. MPI keeps the receives that are posted, and their buffers. */
void link_forget_receipts(cairn_link *link, link_peer *peer);
void link_close_receipts(cairn_link *link);

/* --- link_poll.c --- */
void link_stop_polling(cairn_link *link, link_peer *peer);

#endif
