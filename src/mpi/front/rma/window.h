/* One-sided calls. The program's handle of a window is a real window of MPI's, of this rank alone
 * and without memory. It keeps the name, the info and the error handler.
 *
 *     window.c           creating and freeing windows
 *     error.c     their error handlers, and attributes.c their attributes
 *     calls.c     MPI_Put, MPI_Get, MPI_Accumulate and the like, at the origin
 *     sync.c      fences, locks, flushes, post and start
 *     order.c     sending orders, and waiting for their replies
 *     serve.c     carrying them out, at the target
 *     direct.c    carrying them out at the origin, if the target is on the same host
 *     progress.c  the thread that does so while the program computes
 *     shared.c    memory that all ranks of a host map
 *
 * An order is a message with tag 0 on the window's communicator. The target carries out the orders
 * of one origin in sequence, so a reply also confirms all earlier orders. */
#ifndef CAIRN_MPI_WINDOW_H
#define CAIRN_MPI_WINDOW_H

#include "mpi/front/comm/communicator.h"
#include "mpi/front/layout.h"

typedef struct segment_head segment_head; /* direct.c */

/* A rank that waits for the lock of this rank's memory. */
typedef struct lock_waiter {
    struct lock_waiter *next;
    uint32_t from;
    uint32_t reply; /* tag */
    bool exclusive;
} lock_waiter;

/* A reply that is still to come. */
typedef struct pending_reply {
    struct pending_reply *next;
    request *receive;
} pending_reply;

/* LOCK_ASSUMED: the program has asserted MPI_MODE_NOCHECK, and the target knows nothing of it. */
typedef enum lock_state { LOCK_NONE, LOCK_REQUESTED, LOCK_HELD, LOCK_ASSUMED } lock_state;

/* What this rank knows of one rank of a window. */
typedef struct window_peer {
    pending_reply *first, *last;
    uint64_t awaited, received; /* replies so far; the difference is in the list */
    bool unconfirmed;           /* an order was sent after the last one whose reply is listed */
    size_t unflushed;           /* bytes of the orders since the last flush, and of their replies */
    lock_state lock;
    bool is_exclusive;    /* that lock */
    uint64_t lock_reply;  /* the value of `awaited` that counts its grant */
    int posts;            /* its calls of MPI_Win_post, less this rank's of MPI_Win_start */
    int completes;        /* its calls of MPI_Win_complete, less this rank's of MPI_Win_wait */
    bool started, posted; /* it is in the group of the open access epoch; of the exposure epoch */
    bool is_unmappable;
    segment_head *head; /* NULL: its memory is not mapped here */
    char *base;
} window_peer;

typedef struct window_memory {
    int64_t size, unit; /* bytes of the whole, and of one displacement */
    uint64_t host;      /* a hash of its name */
    back_segment segment;
} window_memory;

/* The epochs that this rank has open. */
typedef struct window_epochs {
    bool fenced; /* a fence may have begun one */
    bool started, posted;
    bool locked_all; /* the locks are those of MPI_Win_lock_all */
    int locks;
} window_epochs;

struct window {
    struct window *next;
    MPI_Win handle;
    bool has_handler; /* the program has set one */
    communicator *all;
    char *base;    /* NULL in a dynamic window, whose displacements are addresses */
    MPI_Aint size; /* these three are attributes */
    int unit, flavor;
    MPI_Aint whole_unit; /* `unit` is MPI_UNDEFINED if this is no int */
    void *allocated;
    struct shared_memory *shared;
    segment_head *head; /* of this rank's segment; NULL: it neither makes nor gets direct accesses */
    back_segment segment;
    bool is_direct;          /* the last access was */
    window_memory *memories; /* of each rank */
    window_peer *peers;
    window_epochs epochs;
    int holders; /* of the lock of this rank's memory; -1: one, exclusively */
    lock_waiter *waiting;
};

typedef enum order_kind {
    ORDER_ACCESS, /* reads memory if a reply is wanted, and then applies the operation */
    ORDER_SWAP,   /* MPI_Compare_and_swap: the data is the expected value, then the new one */
    ORDER_LOCK_SHARED,
    ORDER_LOCK_EXCLUSIVE,
    ORDER_UNLOCK,
    ORDER_FLUSH,
    ORDER_POST,
    ORDER_COMPLETE
} order_kind;

/* The head of an order. The runs of the target's datatype follow, and then the packed data. */
typedef struct order {
    order_kind kind;
    uint32_t reply;   /* tag; 0: none is wanted */
    int32_t unit, op; /* Fortran handles, which are the same on all ranks for predefined objects */
    int64_t offset;   /* of the first element, in bytes from the window's base */
    int64_t extent;
    uint32_t elements, runs;
    uint64_t bytes; /* of data */
} order;

_Static_assert(sizeof(order) % 16 == 0 && sizeof(layout_run) % 16 == 0, "reductions need aligned data");

/* ---------------------------------------------------------------- window.c */

/* NULL, after an error that the program's handler has let pass. */
window *window_of(MPI_Win handle, const char *call);
/* The same without an error, for a call that takes no notice of --watch mpi; with that it is
 * NULL. */
window *window_if_usable(MPI_Win handle);
/* Must operations and flushes lie in an epoch? Open MPI does not check that in windows whose memory
 * it allocates on one host, and programs rely on it. */
bool window_checks_epochs(const window *w);
/* The newest one; `next` leads to the others. */
const window *windows_first(void);
/* A new launch has loaded a snapshot. */
void windows_restarted(void);
/* In MPI_Finalize: collective over each window that the program has not freed. */
void windows_finalize(void);

/* ---------------------------------------------------------------- error.c */

/* Gives a new window its default handler. */
void window_errors_are_fatal(MPI_Win handle);
/* Calls the window's handler, and returns the code if that returns. */
int window_error(const window *w, int code, const char *call);
/* As fault_null, for a call on a window. */
__attribute__((cold)) int window_null(MPI_Win handle);
/* With --watch mpi, in a call that requires all accesses of this rank to be complete. */
void window_check_complete(const window *w, const char *call);

/* ---------------------------------------------------------------- order.c */

/* A receive for the reply to an order. It holds the datatype. */
request *window_reply_into(window *w, int rank, const void *buffer, int64_t count, MPI_Datatype type);
/* Sends an order and frees it. `reply` is NULL, or from window_reply_into. `is_listed`: the reply
 * is awaited by window_await, which frees it, and not by the program. */
void window_send(window *w, int rank, order *o, request *reply, bool is_listed);
/* Sends an order that has no data; with an empty reply, if it is to be confirmed. */
void window_tell(window *w, int rank, order_kind kind, bool is_confirmed);
/* Waits for the replies of this rank that are listed now. */
void window_await(window *w, int rank);
/* Completes all orders so far to this rank, or to all (MPI_ANY_SOURCE). */
void window_flush(window *w, int rank);

/* ---------------------------------------------------------------- serve.c */

/* Carries out ORDER_ACCESS or ORDER_SWAP on the memory at `base`. With `reads`, it returns the former
 * contents, packed, for the caller to free. To be atomic, it needs the lock of the segment. */
char *window_apply(char *base, const order *o, bool reads, size_t *bytes);

/* ---------------------------------------------------------------- direct.c */

/* Creates this rank's segment, and returns the memory in it. NULL: there is none. */
char *direct_create(window *w);
/* Whether any rank of the window has a segment. */
bool direct_is_possible(const window *w);
void direct_free(window *w);
/* Whether this rank may access that one's memory until direct_end. Its `head` and `base` are set
 * then. With `locks` this rank has the lock of that head, which it passes to direct_end; else
 * NULL. */
bool direct_begin(window *w, int rank, bool locks);
void direct_end(segment_head *locked);
/* Serves the other ranks in a small share of its calls. */
void direct_serve(void);
/* `head` may be NULL. */
void direct_lock(segment_head *head);
void direct_unlock(segment_head *head);

/* ---------------------------------------------------------------- progress.c */

/* There is a window, or none any more: the progress thread runs only in between. */
void progress_needed(bool needed);
/* Ends the thread. */
void progress_end(void);

/* ---------------------------------------------------------------- shared.c */

/* Collective. NULL: the ranks are on several hosts, or there is no memory. */
struct shared_memory *shared_make(const window *w, bool apart, char **own);
/* Collective. */
void shared_free(const window *w);
char *shared_base(const window *w, int rank);

#endif
