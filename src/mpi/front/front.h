/* What the files of the front share: communicators, requests, and the way of a message.
 *
 *     p2p/   MPI_Send, MPI_Wait, MPI_Probe      comm/  communicators, groups, topologies, attributes
 *     coll/  collective calls, as schedules     rma/   windows        io/  files
 *                                 |
 *     p2p/request.c     p2p/await.c: the one place that waits
 *                                 |
 *     p2p/message.c: words and matching     p2p/message_state.c: snapshots
 *                                 |
 *                            mpi/back.h
 *
 * One thread at a time is in the front (threads.h).
 * The front is compiled once for each binary interface of MPI (abi.h). */
#ifndef CAIRN_MPI_FRONT_H
#define CAIRN_MPI_FRONT_H

#include "mpi/back.h"
#include "mpi/front/abi.h"
#include "mpi/front/comm/roster.h"
#include "mpi/front/memory.h"
#include "mpi/front/threads.h"
#include "mpi/match/match.h"

typedef struct schedule schedule;

/* A buffer for MPI_Bsend (buffer.c). */
typedef struct attached_buffer {
    void *address; /* NULL: there is none */
    int64_t size;
} attached_buffer;

typedef struct communicator {
    struct communicator *next; /* in its list */
    MPI_Comm own;              /* the program's handle, where MPI keeps the name and the error handler */
    bool freed;                /* by the program; requests may still use it */
    uint32_t context;          /* of the program's messages; those of collectives have the next one */
    uint32_t calls;            /* collective ones so far */
    uint32_t persistents;      /* persistent ones that were created */
    uint32_t first_tag;        /* of collective calls */
    int size, rank;            /* rank: MPI_UNDEFINED in none that a program has */
    int peers;                 /* with whom messages are exchanged: */
    roster *roster;
    const uint32_t *members;    /* [peers]: those of the roster */
    struct communicator *local; /* an intercommunicator's own group. Its peers are the other one */
    uint32_t calls_at_start, persistents_at_start;
    bool of_start;                /* it was made in the program's start */
    bool is_void;                 /* it was made in a step that is undone */
    unsigned users;               /* requests, and the program while it has the handle */
    struct attribute *attributes; /* attribute.c: the newest first */
    struct grid *grid;            /* grid.c: if it is one */
    struct graph *graph;          /* graph.c: the same */
    attached_buffer buffer;
} communicator;

typedef enum request_kind { REQUEST_RECEIVE, REQUEST_SEND, REQUEST_SCHEDULE, REQUEST_GENERAL } request_kind;

/* The object of an MPI_Request. */
typedef struct request {
    match_receive receive; /* the core's; first, so that one is the other */
    match_send answered;   /* a synchronous send's */
    request_kind kind;
    bool persistent, active;
    unsigned round; /* request_round when it began */
    bool synchronous;
    bool buffered; /* a send that flow control does not defer */
    bool is_local; /* of MPI_Bsend and its variants */
    bool is_freed; /* by the program, while it was active */
    bool strict;   /* it waits only because --watch mpi does not buffer */
    bool cancelled;
    bool is_unwanted; /* the program has tried to cancel it */
    unsigned open;    /* events that it waits for */
    communicator *on;
    uint32_t context;
    int peer, tag; /* as the program said */
    void *buffer;
    size_t count;
    MPI_Datatype type;
    size_t flat; /* types_flat of it */
    bool holds;  /* the type is held */
    back_sending *sending;
    void *packed;            /* from malloc: what is sent instead of the buffer, or its copier */
    struct general *general; /* general.c */
    schedule *of;            /* the collective call that this is a part of, or is */
    struct request *next_free;
    int number;       /* abi.h, or openmpi/fortran.c; it stays when the memory is used again */
    bool nonblocking; /* it may be complete while the program does not know */
    bool got;         /* message_state.c has it in a list */
    struct request *next_got, *before_got;
    /* with --watch (audit.h) */
    bool is_handed_out;        /* the program has its handle */
    bool was_seen_complete;    /* by MPI_Request_get_status */
    const char *made_by;       /* the program's call, */
    const void *made_at;       /* and its return address */
    struct audit_label *label; /* of a send */
    /* its outcome */
    int source, got_tag, error;
    size_t bytes;
} request;

/* The handle is not MPI_REQUEST_NULL. */
static inline request *request_of(MPI_Request handle)
{
    return OBJECT_OF(REQUEST, handle);
}

static inline MPI_Request request_handle(request *r)
{
    return HANDLE_OF(REQUEST, r);
}

/* ---------------------------------------------------------------- request.c */

/* A request that is not begun yet. */
request *request_new(request_kind kind, communicator *on, const void *buffer, int64_t count, MPI_Datatype type,
                     int peer, int tag);
/* The program gets its handle, and may free the type before it is complete. */
void request_hand_out(request *r, MPI_Request *handle);
/* The program knows that it is complete. It is freed, unless it is persistent. */
void request_end(MPI_Request *handle);
void request_free(request *r);
/* MPI_Request_free: one that is under way is completed all the same, and freed then. */
void request_let_go(MPI_Request *handle);
/* A send of bytes that are from malloc, and are freed when they have gone. Unless it is made by the
 * handler of a message, it may wait for that, so that few such bytes are kept. */
void request_send_away(communicator *on, int to, int tag, void *data, size_t bytes);
void request_free_sent(void); /* the bytes that have gone */
/* Waits for those sends, and for the ones that the program has let go. */
void request_finish_freed_sends(void);
void request_finalize(void); /* finalize.c */
/* Visits every request that exists, even unused ones. */
void request_visit_all(void (*visit)(request *r));
/* Begin what it says. Persistent ones may begin again when they are complete. */
void request_start(request *r);
/* For MPI_Isendrecv. Both have begun; the send is freed, and the receive is complete when both
 * are. */
void request_join(request *receive, request *send);
/* Whether it is null, or a persistent request that is not under way. No call waits for such a one. */
bool request_is_idle(MPI_Request handle);
/* Whether it is complete. The first takes no message, and the second takes those that have come. */
bool request_is_complete(request *r);
bool request_test(request *r);
void request_wait(request *r);
/* Counts how often all have gone back. What began in an earlier round is void: nothing comes of it,
 * and the program is to forget it. */
extern unsigned request_round;
bool request_is_void(const request *r);
/* The program waits for what is void. That is all right while it leaves the step that is undone. */
extern bool request_leaving;
void request_refuse(const char *call);
/* Begins a send, waits for it, and frees it. */
void request_do_send(request *r);
void request_status(const request *r, MPI_Status *status);
int request_cancel(request *r); /* an error code */

/* ---------------------------------------------------------------- general.c */

bool general_is_complete(const struct general *general);
/* MPI_Request_free. A request that is not complete lives until it is. */
int general_forget(request *req);
/* These three call the program's callbacks, and return their error codes. */
int general_query(const struct general *general, MPI_Status *status);
int general_cancel(const struct general *general);
int general_release(struct general *general);

/* ---------------------------------------------------------------- message.c */

void message_begin(void); /* in MPI_Init */
/* All go back: requests, messages and collective calls are void. */
void message_undone(void);
/* back_events.restarted: the requests that the start has left open go on from the snapshot. */
void message_restarted(void);
/* If this is a strict send, it no longer waits for its receive. */
void message_release(request *r);
/* back_events.release_sends: the same for all of them, if that is necessary. */
bool message_release_sends(void);
cairn_status message_save(back_sink *sink);
cairn_status message_load(const void *data, size_t bytes);

/* Sends a short message of this context without a request, if that needs no wait. false: nothing is sent. */
bool message_try_send(const communicator *c, uint32_t context, const void *data, int64_t count, MPI_Datatype type,
                      int to, int tag);
/* Sends a few bytes to a rank of MPI_COMM_WORLD even if it is congested. The caller limits how many such
 * messages there are. */
void message_post(uint32_t to, uint32_t context, uint32_t tag, const void *data, size_t bytes);
bool message_is_short(uint32_t context); /* one with a few bytes and 20 bits of tag is */
/* A blocking receive of this context. The error of it. */
int message_receive_now(communicator *c, uint32_t context, void *buffer, int64_t count, MPI_Datatype type, int from,
                        int tag, MPI_Status *status);

/* back_events.describe_queued. */
void message_describe_queued(struct cairn_blocked *record, uint32_t from, uint32_t word, const void *data,
                             size_t bytes);

/* A message that has come before its receive: for probes. */
typedef struct message message;
message *message_find(const communicator *c, int source, int tag); /* NULL: none yet */
void message_claim(message *m);                                    /* for this prober alone */
unsigned message_claims(void);                                     /* not given to a receive yet */
void message_describe(const communicator *c, const message *m, MPI_Status *status);
/* A receive gets this one, which was claimed. */
void message_give(message *m, request *r);

/* ---------------------------------------------------------------- communicator.c */

void communicator_begin(void); /* in MPI_Init */
/* Collective, in MPI_Init: all learn each other's hosts, and whether several threads of any process
 * make communicators at once. */
void communicator_meet(bool has_threads);
/* MPI_Finalize begins with this, while callbacks can still communicate. */
void communicator_delete_last_attributes(void);
void communicator_started(void); /* the program's start is over */
/* All go back: those that were made behind the start are void, and the others count their calls
 * from there. */
void communicator_undone(void);
/* The program uses what was made in a step that is undone: it ends. */
void communicator_refuse_void(const communicator *c, const char *call);
/* NULL, after an error that the program's handler has let pass: there is no such communicator. */
communicator *communicator_of(MPI_Comm handle, const char *call);
/* The same for a call that intercommunicators do not have. */
communicator *communicator_within(MPI_Comm handle, const char *call);
/* fault.c: calls the error handler of the communicator, and returns the code. */
int communicator_error(const communicator *comm, int code, const char *call);
/* fault.c: the same for an error that belongs to no communicator, window or file. */
int fault_without_object(int code, const char *call);
/* fault.c: a null pointer that a call would follow is an error, which the call reports before it
 * has any effect. `code` is Open MPI's class for it. */
__attribute__((cold)) int fault_null(int code);
__attribute__((cold)) int fault_null_on(MPI_Comm comm, int code);
/* fault.c: says which values are wrong, for the report of an error with this code that the thread
 * raises next. They all return the code. */
__attribute__((cold)) int fault_because(int code, const char *format, ...) CAIRN_PRINTF(2, 3);
__attribute__((cold)) int fault_count(int64_t count);
__attribute__((cold)) int fault_tag(int tag);
/* `code` is MPI_ERR_RANK or MPI_ERR_ROOT. */
__attribute__((cold)) int fault_rank(int code, int rank, const communicator *c);
/* `code` is MPI_ERR_BUFFER for a null buffer, or else the outcome of a receive into it. */
__attribute__((cold)) int fault_buffer(int code, int64_t count, MPI_Datatype type);
/* An array without elements may be null, and so may a status where that means MPI_STATUS_IGNORE. */
#define LACKS_ARRAY(array, count) ((array) == NULL && (count) > 0)
#define LACKS_STATUS(status)      ((status) == NULL && (status) != MPI_STATUS_IGNORE)
/* With other datatypes than flat ones (types.h), a null buffer is MPI_BOTTOM. */
#define LACKS_BUFFER(buffer, count, type) (LACKS_ARRAY(buffer, count) && types_flat(type) != 0)
/* fault.c: is it MPI_DATATYPE_NULL, no datatype, or not committed? It says which, as above. */
bool fault_is_bad_type(MPI_Datatype type);
/* The datatype with which to treat a buffer. Some MPIs accept any handle if the buffer is empty. */
#define TYPE_OF_BUFFER(count, type) (!ABI_CHECKS_UNUSED_TYPE && (count) == 0 ? MPI_BYTE : (type))
/* The one that has this context, or NULL. */
const communicator *communicator_with(uint32_t context);
/* A request that used it is gone. */
void communicator_leave(communicator *c);

/* ---------------------------------------------------------------- window*.c */

bool windows_open(void);
/* Something was asked, and is not known to be done: there can be no snapshot. */
bool windows_under_way(void);
/* All go back: nothing is asked any more, and nobody has a lock. */
void windows_undone(void);
/* io/shared.c: the same; who takes a place may have made the file of a shared pointer anew. */
void files_undone(void);
/* Is this message a question to a window? Then it is answered. */
typedef struct window window;
window *window_with(uint32_t context);
void window_serve(window *w, uint32_t from, const void *asks);

/* ---------------------------------------------------------------- schedule.c */

/* The calls whose next steps need no message, but cannot begin yet (schedule.h). */
extern schedule *schedule_stalled;
bool schedule_has_stalled_besides(const schedule *s); /* which may be NULL */
bool schedule_resume(void);                           /* false: none of them has advanced */
/* How many calls are paused for an operation of the program (schedule.h). */
extern unsigned schedule_pauses;
/* Continues a nonblocking one, and lets other threads in meanwhile. false: there is none. */
bool schedule_continue_paused(void);

void schedule_arrived(const request *r); /* this receive of r->of has its message */
bool schedule_is_complete(schedule *s);
/* Whether it cannot begin before an earlier call with its number has begun all its steps. */
bool schedule_follows_another(const schedule *s);
/* The first of its own sends and receives that holds it up, or NULL. */
const request *schedule_awaits(schedule *s);
/* Goes through the open receives for which it waits, from *at = 0 until the result is NULL. */
const request *schedule_next_receive(const schedule *s, uint32_t *at);
bool schedule_under_way(void); /* a nonblocking call that the program has not completed, or one of another thread */
void schedule_undone(void);
/* MPI_Start of a persistent one, and its end. */
void schedule_start(schedule *s);
void schedule_rest(void);
int schedule_error(const schedule *s);
void schedule_free(schedule *s);

#endif
