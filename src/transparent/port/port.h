/* The port of a rank under --transparent: memory that its companion shares with its program, and
 * with the companions and programs of the same host. It has no name, so it ends with its users.
 *
 *   header | addresses | ranks to poll | lane controls | pool | up | down | a lane from each rank
 *
 * `up` leads from the program to its companion, and `down` back. Only the lanes of ranks on this
 * host are ever touched. The layout depends on the version and the number of ranks alone, so that
 * an image finds it again on any host. An image contains the code of the release that made it, so a
 * resumed job keeps the version of its snapshot. That covers this file, stamped.h, pool.h,
 * channel/bell.h and what transparent/remote puts into pieces. */
#ifndef CAIRN_MPI_PORT_PORT_H
#define CAIRN_MPI_PORT_PORT_H

#include "foundation/os/path.h"
#include "transparent/port/pool.h"

#include <linux/futex.h>
#include <pthread.h>
#include <sys/types.h>

#define PORT_MAGIC   UINT64_C(0x74726f706e726163) /* "carnport" */
#define PORT_VERSION 2U                           /* version 1 has no pool */

#define PORT_EXTERNAL 16 /* its id in the process tree (image/tree.h) */

#define PORT_RELAY_SPAN (4U << 20)   /* of `up` and `down` */
#define PORT_PIECE_MAX  (512U << 10) /* the longest body of a piece */

/* Messages travel in pieces, which are numbered for each pair of ranks: one may take the lane, and
 * the next one the way through the companions. */
typedef enum port_piece_kind {
    PIECE_MESSAGE, /* the start of a message; value: its length */
    PIECE_MORE,    /* continues a message or a payload */
    PIECE_OFFER,   /* a message without its bytes; value: its length; body: the offer's number */
    PIECE_REQUEST, /* with a rank of 0.2.0, for an offer's bytes; body: the value for PIECE_PAYLOAD */
    PIECE_PAYLOAD, /* the start of an offer's bytes; value: the offer's number */
    PIECE_CREDIT,  /* word 1: its body is a frame of flow control (protocols/flow); word 0: see events.h */
    PIECE_WINDOW,  /* a greeting (remote/greetings.c); a rank of 0.2.0 requests offers up to value bytes */
    PIECE_PROBE,   /* of a rank of 0.2.0, which looks for a cycle of waits */
    PIECE_FINAL,   /* of the barrier in MPI_Finalize; word: the round */
    PIECE_LABEL,   /* to the rank's own companion; body: an event for the trace, from an older image */
    PIECE_STACK,   /* the same; word: the stack_request; value: the bytes that follow in further pieces */
    /* These two are not counted. */
    PIECE_NOTICE, /* to the rank's own companion; body: a warning; word 1: a rank's death may be the cause */
    PIECE_LANE,   /* word: a kept_step; value: the key of the frames; number: `taken`; body: an endpoint_address */
    /* To the rank's own companion; word 1: a warning; value: the ranks of its two calls; body: its
     * kind, its text, and each call's function and site, as strings with their zeros. */
    PIECE_FINDING
} port_piece_kind;

/* PIECE_LANE has its session less this, so that the code of an older image drops it as stale. */
#define PORT_LANE_SKEW 0x4000U

typedef struct port_piece {
    uint64_t value;
    uint64_t clock;  /* the sender's Lamport clock */
    uint64_t credit; /* only older images use it */
    uint32_t peer;   /* in `up` the receiver, in `down` the sender */
    uint32_t number;
    uint32_t word;
    uint16_t session;
    uint16_t kind;
} port_piece;

/* In a lane, this bit of a piece's kind says that a pool_extent stands in the place of its body. */
#define PIECE_POOLED 0x8000U

static inline bool port_is_pooled(const stamped_record *record)
{
    return record->bytes == sizeof(port_piece) + sizeof(pool_extent) &&
           (((const port_piece *)(const void *)record->data)->kind & PIECE_POOLED) != 0;
}

static inline pool_extent port_extent_of(const stamped_record *record)
{
    return *(const pool_extent *)(const void *)(record->data + sizeof(port_piece));
}

/* Where to find the port of a rank. */
typedef struct port_address {
    uint64_t key;
    int32_t pid; /* of its companion; 0: there is no lane to this rank */
    int32_t fd;
} port_address;

typedef enum port_phase { PORT_NO_MPI, PORT_INITIALIZED, PORT_FINALIZED, PORT_ABORTED, PORT_EXITED } port_phase;

#define PORT_STALLED 1U /* the program has waited or polled since its last message */

typedef struct port_header {
    /* The companion writes these before it starts or restores the program. */
    uint64_t magic;
    uint32_t version;
    uint32_t rank, count;
    _Atomic uint32_t epoch; /* from 1; it rises with each restore */
    uint64_t key;           /* random */
    uint64_t run;
    int32_t companion;      /* its pid */
    int32_t bell_fd;        /* its descriptors */
    int32_t offered_fd;     /* -1: none */
    uint32_t polled_count;  /* ranks whose lanes may have records */
    bool is_oversubscribed; /* there are more ranks than processors */
    bool needs_polling;     /* some messages arrive only while the companion polls MPI */
    bool is_traced;
    uint8_t watch; /* a back_watch; older images ignore it */
    /* The companion sets this at any time (transparent/remote/stacks.c). 0: none. Older images
     * ignore it. */
    _Atomic uint32_t stack_request;

    /* The program writes these. */
    _Alignas(STAMPED_LINE) _Atomic uint32_t phase; /* port_phase */
    _Atomic int32_t status;                        /* PORT_ABORTED, PORT_EXITED */
    _Atomic int32_t pid;                           /* the MPI process's own getpid(), or 0 */
    _Atomic uint32_t session;                      /* counts the calls of MPI_Init in this rank */
    _Atomic uint32_t waits;                        /* counts the waits that have slept */
    /* The companion writes these, for the lane between hosts (kept.h). Older images ignore them. */
    int32_t fabric_fd;         /* the endpoint's environment, as strings with their zeros */
    _Atomic uint64_t lane_key; /* the same on all ranks; 0: there is no such lane */
    _Atomic uint64_t stamp;    /* the last attempt that the rank has recorded, or never will */
    /* The program sets this before PORT_ABORTED if it has not called MPI_Abort. Older images do
     * not. */
    atomic_bool has_erred;

    /* The program writes these too. */
    _Alignas(STAMPED_LINE) _Atomic uint64_t clock;
    /* Older images leave the rest of this line alone, and no snapshot has it. */
    _Atomic uint64_t pulse;           /* it changes with each message; its low bit is PORT_STALLED */
    _Atomic uint64_t messages, bytes; /* sent, and added now and then */
    _Atomic uint64_t lamport;         /* events.h has these three */
    _Atomic uint32_t events_put, events_taken;
    _Alignas(STAMPED_LINE) _Atomic uint32_t sleeps; /* a futex (channel/bell.h) */
    _Atomic uint32_t parked; /* another, of transparent/remote/background.c; a restore clears it */
    /* A robust mutex that the companion holds (port_is_orphaned). Older images ignore it. */
    union {
        pthread_mutex_t mutex;
        _Atomic uint32_t futex;
    } life;
    /* While `sleeps` is set: 1 plus the only rank whose message can end the wait, or else 0. Older
     * images leave it 0. */
    _Atomic uint32_t awaited;

    stamped_control up, down;
    char scratch[CAIRN_PATH_BYTES]; /* back_scratch_directory */
} port_header;
_Static_assert(offsetof(port_header, phase) == STAMPED_LINE && offsetof(port_header, clock) == (size_t)2 * STAMPED_LINE,
               "stored images expect them there");
_Static_assert(offsetof(port_header, stack_request) == STAMPED_LINE - sizeof(uint32_t) &&
                   offsetof(port_header, sleeps) == (size_t)3 * STAMPED_LINE,
               "stored images expect them there");
_Static_assert(offsetof(port_header, up) == (size_t)4 * STAMPED_LINE, "stored images expect it there");

/* Whether the companion has died. The kernel notes that before it closes the companion's
 * descriptors, and so before the calls that wait for the journal begin to fail with ENOSYS. Such a
 * call orders this relaxed load. */
static inline bool port_is_orphaned(const port_header *header)
{
    return (atomic_load_explicit(&header->life.futex, memory_order_relaxed) & FUTEX_OWNER_DIED) != 0;
}

/* Offsets in a port. */
typedef struct port_layout {
    size_t addresses, polled, controls;
    size_t pool; /* all before it is the front, which the neighbours' companions map */
    size_t up;   /* their programs map all before this */
    size_t down, lanes, bytes;
    uint32_t span;  /* of each lane */
    uint32_t reach; /* the part of it that its writer maps */
} port_layout;

port_layout port_layout_for(uint32_t version, uint32_t count);

/* A mapped port. */
typedef struct port {
    port_header *header;
    port_address *addresses;
    uint32_t *polled;
    port_pool *pool; /* or NULL */
    stamped_lane up, down;
    port_layout layout;
} port;

port port_at(void *memory, uint32_t version, uint32_t count);

static inline port_pool *port_pool_of(port_header *header, const port_layout *layout)
{
    return layout->pool < layout->up ? (port_pool *)(void *)((char *)header + layout->pool) : NULL;
}

static inline stamped_control *port_control(port_header *header, const port_layout *layout, uint32_t from)
{
    return (stamped_control *)(void *)((char *)header + layout->controls) + from;
}

static inline size_t port_lane_offset(const port_layout *layout, uint32_t from)
{
    return layout->lanes + ((size_t)from * layout->span);
}

static inline stamped_lane port_lane(const port *own, uint32_t from)
{
    return (stamped_lane){.control = port_control(own->header, &own->layout, from),
                          .data = (char *)own->header + port_lane_offset(&own->layout, from),
                          .span = own->layout.span};
}

/* None of the following functions allocates memory. */

/* Opens a memfd of another process for reading and writing. Returns -1 with errno set. */
int cairn_port_open_file(pid_t pid, int fd);
/* Maps a part of a port, at `address` unless that is NULL. Returns NULL with errno set. */
void *port_map(void *address, int fd, size_t offset, size_t bytes);
/* Maps the front of a neighbour's port and, unless `lane` is NULL, its pool and the lane that leads
 * to it from `from`. `open_file` is cairn_port_open_file or does the same. NULL: it cannot be
 * reached, or is not the port that the address names. */
port_header *port_map_neighbour(int (*open_file)(pid_t, int), const port_address *address, const port_layout *layout,
                                uint32_t from, char **lane);

#endif
