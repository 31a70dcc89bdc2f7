/* The back of a program under --transparent (mpi/back.h). Messages go in pieces: through a lane to
 * a rank of this host, through the fabric to another host, or else through the companions. The
 * process may be saved and restored between any two instructions, which only pairs.c and routes.c
 * have to know. A file calls only those above it.
 *
 *   attach.c      the port, and what the companion is told about the program
 *   openmpi/      Open MPI as a lone process, for the front's datatypes, attributes and files
 *   mpich/        the local half (mpi/local) in its place
 *   exports.c     lookups in libmpi itself lead to the front too
 *   fabric.c      the endpoint, and the buffers in which its frames arrive
 *   pairs.c       what is kept for ranks of other hosts, and what is due to them
 *   direct.c      the lane between hosts
 *   routes.c      putting one piece; waking its receiver
 *   outbox.c      sends that are cut into pieces, and wait for space
 *   greetings.c   learning that another rank knows flow control, or has sent its last message
 *   flow.c        flow control
 *   inbox.c       taking pieces in order, into the program's buffer or a queue
 *   events.c      the events for --trace
 *   pulse.c       counting messages, and showing whether they flow
 *   stacks.c      telling the companion what the program waits for
 *   wait.c        spinning and sleeping
 *   background.c  the thread that continues sends while the program computes
 *   messages.c    the calls of back.h that send and receive
 *   findings.c    the mistakes that --watch finds
 *   job.c         the others */
#ifndef CAIRN_MPI_REMOTE_REMOTE_H
#define CAIRN_MPI_REMOTE_REMOTE_H

#include "foundation/arch/core.h"
#include "mpi/back.h"
#include "mpi/front/memory.h"
#include "protocols/flow/flow.h"
#include "transparent/remote/attach.h"

/* Messages up to this size are one piece. */
#define REMOTE_SHORT_BYTES 4096U

/* memcpy for a body. On AMD's Zen 3, memcpy is ten times slower if the destination lies a few bytes
 * behind the source within a page, and a buffer may meet the same extent of a pool each time. */
static inline void remote_copy(char *to, const char *from, size_t bytes)
{
    if (bytes > 1024 && ((uintptr_t)to - (uintptr_t)from - 1) % CAIRN_PAGE_BYTES < 31) {
        for (; bytes > STAMPED_LINE; bytes -= STAMPED_LINE, to += STAMPED_LINE, from += STAMPED_LINE) {
            memcpy(to, from, STAMPED_LINE);
        }
    }
    memcpy(to, from, bytes);
}

/* ---------------------------------------------------------------- lone.c */

void lone_begin(int *argc, char ***argv, bool threads);
void lone_end(void);

/* ---------------------------------------------------------------- routes.c */

void routes_open(void);
void routes_close(void);
/* The session of this process, which its pieces carry. */
uint16_t routes_session(void);
/* Whether pieces between this rank and the other one, or any, all go through the companions. */
bool routes_are_relayed(uint32_t rank);
/* Prepares for a message of this length, and returns the longest body of its pieces. */
uint32_t routes_prepare(uint32_t to, size_t bytes, bool is_requested);
/* Numbers a piece and puts it. false: there is no space yet. A bulk (fabric.h) must stay as it
 * is while direct_holds says so. */
bool routes_put(uint32_t to, port_piece *piece, const void *body, uint32_t bytes);
/* Puts a piece as it is on the way through the companions. false: there is no space yet. */
bool routes_relay(const port_piece *piece, const void *body, uint32_t bytes);
/* Lets the companion forward what has been put for it: now, or at routes_settle. */
void routes_flush(void);
/* The program waits, polls or has received. `rings_itself`: the caller rings the companion next. */
void routes_settle(bool rings_itself);
void routes_wake(uint32_t rank);

/* ---------------------------------------------------------------- outbox.c */

typedef enum sending_state { SENDING_OFFERED, SENDING_QUEUED, SENDING_LENT, SENDING_DONE } sending_state;

struct back_sending {
    back_sending *next;
    sending_state state;
    port_piece_kind kind; /* of its next piece */
    uint32_t to, word;
    uint64_t value;
    const char *data;
    size_t left;
    cairn_copier *copier; /* not NULL: it packs one piece after the other into `stage`, where `data` points */
    struct stage *stage;
    uint32_t last; /* if has_lent: the number of its last bulk */
    bool has_lent;
    bool is_copy;      /* the outbox frees it */
    bool is_local;     /* such a copy, which holds up no other send */
    bool is_requested; /* its receiver waits for it */
};

void outbox_open(void);
/* Puts pieces while there is space and nothing is queued before them. true: it is done. */
bool outbox_try(back_sending *sending);
/* Keeps the sending until it is done. */
void outbox_queue(back_sending *sending);
/* Sends a copy of a short body, now or later. */
void outbox_post(uint32_t to, port_piece_kind kind, uint32_t word, uint64_t value, const void *body, size_t bytes);
/* The same for a message of any length, whose copy the program has allowed for with a buffer. */
void outbox_post_local(uint32_t to, uint32_t word, const void *data, size_t bytes);
/* Continues queued sendings. Returns whether one has moved. */
bool outbox_push(void);
bool outbox_is_empty(void);
/* Whether the copies take so much memory that the next send should wait. */
bool outbox_is_overloaded(void);

/* ---------------------------------------------------------------- greetings.c */

void greetings_open(void);
void greetings_send(uint32_t to);
/* These two handle a PIECE_WINDOW, and a frame that may be the answer to one. */
void greetings_take(uint32_t from, const port_piece *piece);
void greetings_take_frame(uint32_t from, const fc_frame *frame);
/* The program sends no more. */
void greetings_end(void);
/* Once that rank's greetings are answered, all its messages have left their lanes. */
void greetings_ask_for_end(uint32_t rank);
bool greetings_are_answered(uint32_t rank);

/* ---------------------------------------------------------------- flow.c */

struct back_deferred {
    fc_awaited awaited; /* first */
    uint32_t from;
    uint64_t bytes;
    char *data;
    bool is_requested; /* the data is the receive's buffer */
    bool is_buffered;  /* the data is its own */
    bool has_arrived;
};

/* What a process waits for, while nothing happens. */
typedef struct flow_stall {
    uint32_t awaited;          /* BACK_ANY if that is unknown, or the program is only polling */
    const back_sending *offer; /* or NULL */
    double now;
    bool is_polling;
} flow_stall;

void flow_open(void);
bool flow_is_congested(uint32_t to, size_t bytes);
void flow_sent(uint32_t to, size_t bytes);
/* The front has got a message, with its bytes or deferred. */
void flow_received(const back_message *message);
void flow_buffered(uint32_t from, size_t bytes, bool begins);

/* Either `data` or `copier` is NULL. */
back_sending *flow_offer(uint32_t to, uint32_t word, const void *data, cairn_copier *copier, size_t bytes);
bool flow_has_offers(void);
back_deferred *flow_offered(uint32_t from, const port_piece *piece, const void *body);
/* Call it once for a PIECE_PAYLOAD, with its value. The bytes go to `data`. NULL: no such offer. */
back_deferred *flow_arriving(uint32_t from, uint64_t number);
/* Requests the bytes, unless they have begun to arrive. */
void flow_request(back_deferred *deferred, void *data);
/* Frees the message, once its bytes are where its receive wants them. */
void flow_fetched(back_deferred *deferred);
/* Warns once that a piece has come from a rank with the code of 0.2.0. */
void flow_meet_old_rank(void);
/* Handles PIECE_REQUEST, PIECE_CREDIT, PIECE_WINDOW and PIECE_PROBE. */
void flow_control(uint32_t from, const port_piece *piece, const void *body);
/* Call it repeatedly during a wait. It ends the deadlocks that windows would cause. */
void flow_stalled(const flow_stall *stall);

/* ---------------------------------------------------------------- inbox.c */

/* A receive of the front. */
typedef struct claim {
    uint32_t from; /* or BACK_ANY */
    const back_target *target;
    void *data;
    size_t capacity;
    back_message *message;
    uint64_t sent_at;  /* the Lamport time of its message, in a traced run */
    bool is_described; /* it has its message, whose bytes may still be arriving */
    bool is_taken;     /* the message has left its channel */
    bool is_placed;    /* in the target */
    bool is_complete;
} claim;

void inbox_open(void);
/* How many pieces of this rank have been taken. */
uint32_t inbox_taken(uint32_t from);
void inbox_add_own(uint32_t word, const void *data, size_t bytes);
/* Returns an address that stands for a receive's buffer until the next call. The bytes that go there
 * are unpacked by the copier instead. */
void *inbox_unpack_by(cairn_copier *copier);
/* Copies bytes to a receive's buffer, or to that address. Returns where the following ones go. */
char *inbox_place(char *at, const void *data, size_t bytes);
/* Gives the claim a message that is queued already, if there is one. */
void inbox_claim_queued(claim *wanted);
/* These take pieces until the claim, which may be NULL, is complete. Other messages are queued.
 * They return whether there was a piece. */
bool inbox_poll_lane(uint32_t from, claim *wanted);
bool inbox_poll(claim *wanted);
/* Whether the barrier of MPI_Finalize has its piece of this round, or is known to be complete. */
bool inbox_has_final(uint32_t round);
/* Shows the queued messages of a rank; `data` is NULL until all of it is there. Returns how many of
 * its messages the front has taken. */
uint64_t inbox_visit(uint32_t from, void (*visit)(const back_message *message, const void *data, void *context),
                     void *context);

/* ---------------------------------------------------------------- events.c */

/* A rank's later MPI programs would number their messages from 1 again. */
static inline bool events_are_on(void)
{
    return __builtin_expect(remote_port.header->is_traced, 0) && routes_session() == 1;
}

void events_open(void);
/* Call it just before the message is put. */
void events_send(uint32_t to, uint64_t number);
void events_receive(const claim *taken);
void events_wait(double since);

/* ---------------------------------------------------------------- pulse.c */

void pulse_open(void);
/* Call it just before each message is put. */
void pulse_send(uint32_t to, size_t bytes);
uint64_t pulse_sent_to(uint32_t rank);
/* A message is received or a send is complete; or the program has nothing to do but wait. */
void pulse_moved(void);
void pulse_stalled(void);
/* Passes the newest counts to the companion. */
void pulse_flush(void);

/* ---------------------------------------------------------------- stacks.c */

void stacks_open(const back_events *front, bool has_threads);
/* The threads that were started since stacks_open are the MPI library's. */
void stacks_adopt_threads(void);
void stacks_finalizing(void);
/* Call it repeatedly while the program waits, but not for the rest of a message that it has begun to
 * receive. Returns true if the next call should come soon. */
bool stacks_answer(double now);

/* ---------------------------------------------------------------- wait.c */

typedef struct waiter {
    uint32_t awaited;          /* a rank, or BACK_ANY */
    bool has_alternatives;     /* another rank may end the wait too */
    bool is_fetching;          /* the bytes of a deferred message */
    claim *wanted;             /* or NULL */
    const back_sending *offer; /* or NULL */
    /* Zero at first, and after each progress. */
    uint32_t rounds;
    bool is_armed, has_slept;
    double since;
    double ring_at; /* when a wait that spins rings the companion next */
} waiter;

/* Makes progress, or else spins or sleeps a little. A wait calls it until it is over, then
 * wait_end. */
void wait_step(waiter *w);
void wait_end(waiter *w);
/* A wait has ended with a message of this length. */
void wait_received(uint64_t bytes);
/* A poll of the program has found something, or nothing. */
void wait_hit(void);
void wait_missed(void);
/* The program has tested an offer that is still open, or with NULL a send that is complete. */
void wait_tested(const back_sending *offer);
void wait_yielded(void);
void wait_before_doze(void);
void wait_idle(void);

/* ---------------------------------------------------------------- background.c */

/* These enclose each use of the files above. */
void remote_enter(void);
void remote_leave(void);
void background_end(void);

/* ---------------------------------------------------------------- messages.c, findings.c */

void messages_open(const back_events *events);
void findings_close(void);

#endif
