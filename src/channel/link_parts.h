/* The insides of links, shared by the files link*.c. */
#ifndef CAIRN_CHANNEL_LINK_PARTS_H
#define CAIRN_CHANNEL_LINK_PARTS_H

#include "channel/bell.h"
#include "channel/lane.h"
#include "channel/link.h"
#include "os/time.h"

#include <mpi.h>

enum {
    TAG_FRAME = 1,
    TAG_PAYLOAD,
    TAG_BIRTH,
    TAG_PEERS,
    TAG_FACTS,
    TAG_PORT,
    TAG_WHO,
    TAG_NEXT,
    TAG_NEVER,
    TAG_REFUSED
};

typedef struct ring {
    MPI_Request *requests; /* persistent receives, [depth] */
    char *slots;           /* [depth][slot_bytes]          */
    uint32_t head;         /* oldest posted slot           */
    uint32_t unposted;     /* consumed slots before head   */
    lane_end lane;         /* instead of these, if the peer is on this host */
    struct card *of;       /* the peer's, if its memory can be read */
} ring;

typedef struct send_buffer {
    struct send_buffer *next;
    MPI_Request request;
    uint32_t to;
    int length;
    bool mark;
    bool fitted; /* just long enough for its frame, and not used again */
    _Alignas(uint64_t) char bytes[];
} send_buffer;

/* Frames to one peer. */
typedef struct outlet {
    MPI_Comm comm;      /* the launch's, or one with a rank that was born later */
    int rank;           /* of the peer in it */
    lane_end lane;      /* instead of that, if it is on this host */
    cairn_bell *bell;   /* the peer's, if there is a lane */
    bool pulls;         /* it can read this process's memory */
    uint64_t offered;   /* to it: payloads so far */
    bool open;          /* there is a peer, and it is not lost */
    bool mute;          /* its end is known */
    uint32_t backlog;   /* busy and waiting */
    uint32_t unmarked;  /* since the last mark */
    uint32_t marks;     /* under way */
    send_buffer *first; /* waiting: MPI does not know of them yet */
    send_buffer *last;
    send_buffer *urgent; /* the last of those that go first; NULL: none waits */
    uint32_t urgent_count;
} outlet;

struct cairn_link {
    MPI_Comm comm;
    MPI_Comm agreeing;    /* the processes without the spares; or comm */
    uint32_t self, count; /* peers: processes, then spares, then places for those that come later */
    uint32_t top;         /* no ring at or above */
    uint32_t processes;
    bool processes_only; /* agreements are among the processes from now on */
    bool owns_mpi;
    bool one_host;
    char *facts; /* born later: what the parent told */
    size_t facts_bytes;
    size_t vector_bytes; /* behind every envelope */
    size_t slot_bytes;
    uint32_t depth;
    ring *rings;             /* [count]; own entry empty         */
    MPI_Request *heads;      /* [count]; requests[head] of each   */
    send_buffer *free_sends; /* never empty while a send is built */
    send_buffer *busy_sends;
    uint32_t lost; /* peers that cairn_link_lose was called for */
    void (*idle)(void *context);
    void *idle_context;
    uint32_t (*ended)(void *context);
    void *ended_context;
    outlet *outlets;          /* [count] */
    struct near *near;        /* link_near.c; NULL: no lanes */
    uint32_t near_top;        /* no lane at or above */
    cairn_bell *_Atomic bell; /* in this process's shared memory, or else the private one */
    cairn_bell private_bell;
    int bell_fd;            /* of that memory, or -1 */
    cairn_transfer *offers; /* payloads that peers are to copy and that are not known to be done; newest first */
    uint32_t turn;          /* whose lane is looked at first */
    uint32_t polls;         /* of lanes alone */
    uint32_t transfers;     /* long payloads on their way */
    bool crowded;           /* frames wait for room in a lane */
    MPI_Request pulse;      /* a receive of what is never sent: a test of it makes MPI do what is due */
    MPI_Request complete;   /* what Open MPI hands out for a send that was done at once; else never handed out */
};

/* How long the last frames are given to go out. */
#define CLOSE_ROUNDS        3000
#define CLOSE_PAUSE_SECONDS 1e-3

static inline char *link_slot(const cairn_link *link, const ring *r, uint32_t index)
{
    return r->slots + (size_t)index * link->slot_bytes;
}

/* Of the payload, in the frame itself. */
static inline size_t link_bytes_within(const cairn_envelope *e)
{
    if (__builtin_expect((e->flags & CAIRN_FLAG_LONG) != 0, 0)) {
        return (e->flags & CAIRN_FLAG_PULL) != 0 ? sizeof(lane_offer) : 0;
    }
    return (size_t)e->bytes;
}

/* Memory for links to link->count peers; none is open. */
cairn_status link_make_room(cairn_link *link, bool vectors, cairn_error *error);
/* A peer that is the only one of its own MPI_COMM_WORLD. */
cairn_status link_open_alone(cairn_link *link, uint32_t peer, MPI_Comm comm, cairn_error *error);
/* Lanes from and to the peers of this host. Collective, at the start of a launch. */
void link_open_near(cairn_link *link);
void link_close_near(cairn_link *link);
static inline cairn_bell *link_bell(const cairn_link *link)
{
    return atomic_load_explicit(&link->bell, memory_order_acquire);
}
typedef enum pulled { PULLED, PULL_GONE, PULL_FAILED, PULL_REFUSED } pulled;
/* Copy what this peer has offered. PULL_GONE: it has ended. */
pulled link_pull(const cairn_link *link, uint32_t from, const lane_offer *offer, void *data, size_t bytes);
/* Give MPI the payloads that peers were refused to copy. */
void link_resend_refused(cairn_link *link);
static inline void link_heed_refusals(cairn_link *link)
{
    if (__builtin_expect(atomic_load_explicit(&link_bell(link)->refused, memory_order_relaxed) != 0, 0)) {
        link_resend_refused(link);
    }
}
/* The reader of this lane is lost. */
void link_forget_offers(cairn_link *link, const lane *to);
/* Frames that had no room in their lanes. */
void link_fill_lanes(cairn_link *link);
/* Take back the send buffers whose messages are out. */
void link_reap_sends(cairn_link *link);
/* All that waits for this peer, or only the newest frame of it. */
void link_post_last(cairn_link *link, outlet *o, bool newest);
/* Wait until all is out that can go out. */
void link_send_last(cairn_link *link);
/* In a rank that was spawned: links to the parent and to all who connect. */
cairn_status link_open_later(cairn_link *link, MPI_Comm parent, cairn_error *error);

#endif
