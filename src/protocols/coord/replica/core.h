/* What the files of the replica share. A file calls only those above it.
 *
 *   say.c     what a person should know, and what ends this member
 *   wire.c    messages as bytes
 *   step.c    the core is stepped, its records and messages are carried out
 *   lease.c   the leader's clock over leases
 *   ask.c     requests: to the log, to a read round, to the leader; answers
 *   transfer.c   images: making them, sending them to whoever is too far behind
 *   settle.c  what follows from an event: what is chosen is applied and answered
 *   replica.c         what comes from outside
 *   open.c    recovery
 *
 * Nothing here calls itself through the host. What an answer's receiver asks is queued, and
 * replica_settle works at the end of each event until nothing is left. */
#ifndef CAIRN_COORD_REPLICA_CORE_H
#define CAIRN_COORD_REPLICA_CORE_H

#include "foundation/base/invariant.h"
#include "protocols/coord/replica/replica.h"

#include <stdlib.h>
#include <string.h>

/* A request of a client, here (origin == self) or forwarded to this process as leader. */
typedef enum ask_stage {
    ASK_NEW,       /* to be given to the leader                                */
    ASK_FORWARDED, /* sent to the leader of `ballot`                           */
    ASK_QUEUED,    /* in the queue of this leader's proposals                  */
    ASK_PROPOSED,  /* in a slot                                                */
    ASK_READING,   /* waits for a read round                                   */
    ASK_WAITING    /* applied; the answer is a completion (lock, barrier)      */
} ask_stage;

typedef struct ask {
    struct ask *bucket; /* chain of the table; local ones only */
    struct ask *next;   /* in the queue of proposals or of reads */
    ask_stage stage;
    uint8_t op, flags;
    bool forgotten; /* nobody waits any more; freed when it leaves its queue */
    bool leaves;    /* is in a queue */
    uint32_t origin;
    uint64_t tag, session, sequence;
    uint64_t read; /* number of the read round's request */
    px_ballot ballot;
    uint64_t sent;
    size_t bytes;
    char data[];
} ask;

typedef struct ask_queue {
    ask *first;
    ask **end;
    size_t count, bytes;
} ask_queue;

/* Somebody waits for a lock or a barrier: known by every replica that applied the command. */
typedef struct waiter {
    uint64_t session, sequence, tag;
    uint32_t origin;
} waiter;

typedef struct lease_clock {
    uint64_t id, deadline;
    bool expiring; /* EXPIRE is on its way */
} lease_clock;

/* A state that is being fetched from another member, or sent. */
typedef struct transfer {
    uint64_t slot, bytes, got, since;
    uint32_t from, admit_count;
    mp_admit admits[MP_ACCEPTORS_MAX];
    uint8_t *data;
} transfer;

#define ASK_BUCKETS 4096

/* Of ask.c. */
typedef struct ask_book {
    ask *table[ASK_BUCKETS];         /* local ones */
    uint64_t used[ASK_BUCKETS / 64]; /* a bit for each bucket with a request */
    size_t count;
    ask_queue proposals, reads;
    ask_queue fresh;        /* asked while replica.c is at work: taken when the state is at rest */
    size_t remote;          /* forwarded to this process and not answered */
    bool dispatch;          /* a local ask may be ASK_NEW */
    bool reads_due;         /* some wait for the next round of reads, which has not begun */
    px_ballot known_ballot; /* of the leader that local asks were last sent to */
    uint64_t checked;
    waiter *waiters;
    size_t waiter_count, waiter_room;
} ask_book;

/* Of lease.c. */
typedef struct lease_book {
    lease_clock *clocks; /* [count] by ids */
    size_t count, room;
    uint64_t checked;
} lease_book;

/* Of transfer.c. */
typedef struct image_work {
    bool writing;             /* the host makes an image durable ... */
    bool installing;          /* ... of a state that is then installed */
    uint64_t bytes;           /* of the last one ... */
    uint64_t slot;            /* ... and after which slot it was made */
    uint64_t log_bytes;       /* of log written when the last one was begun */
    uint64_t inherited_bytes; /* of the full segments that the log had when it was opened */
    transfer incoming, outgoing;
} image_work;

/* Of step.c: what the core has said that is not done yet. */
typedef struct replica_news {
    bool deposed, elected; /* in this order */
    bool serve;            /* serve_to wants slots from serve_from on */
    uint32_t serve_to;
    uint64_t serve_from;
    uint64_t reads_to, reads_at; /* of the newest read round, as in mp_output */
} replica_news;

struct cairn_replica {
    cairn_replica_options options;
    cairn_replica_host host;
    uint32_t self;
    /* A random number, mixed into the callers' tags in messages and in the log. So an answer to an
     * earlier life of this process is not taken for one to this life. */
    uint64_t life;
    uint64_t now;
    mp *core;
    cairn_log *log;
    cairn_state_machine *state;
    uint64_t applied;
    /* Slots up to here were replaced by an image. Votes for them in the log may be for other
     * values. */
    uint64_t jumped;
    uint64_t sealed;  /* slots that were applied when the last group was sealed */
    uint64_t written; /* slots whose newest votes are on disk */
    bool writing, recovering, settling;
    bool gathers; /* see cairn_replica_gather */
    cairn_status fatal;
    cairn_error error;

    replica_news news;
    px_ballot noted; /* the last one that host.note was told this process stands with */
    /* For host.note: the sender of the last message, and the slots that it knew to be chosen. */
    uint32_t teller;
    uint64_t told_chosen;
    ask_book ask;
    lease_book lease;
    image_work images;

    cairn_pack pack;       /* a message being built */
    cairn_pack batch;      /* a value being built */
    cairn_storage storage; /* of a request being read */
    char *scratch;         /* value_max bytes: a slot read back from the log */
    cairn_replica_stats stats;
};

/* --- say.c --- */
cairn_status replica_fail(cairn_replica *r, cairn_status status, const char *format, ...) CAIRN_PRINTF(3, 4);
void replica_say(cairn_replica *r, const char *format, ...) CAIRN_PRINTF(2, 3);

/* --- wire.c --- */
typedef enum wire_kind { WIRE_PAXOS = 1, WIRE_REQUEST, WIRE_RESPONSE, WIRE_IMAGE, WIRE_IMAGE_GET } wire_kind;
void wire_begin(cairn_replica *r, wire_kind kind);
void wire_end(cairn_replica *r, uint32_t to); /* checksum, and off it goes */
void wire_message(cairn_replica *r, const mp_send *send);
/* Tells host.note of a message of phase 1 or 2. */
void wire_note(const cairn_replica *r, cairn_replica_note_kind kind, uint32_t member, const mp_message *m);
/* false: not whole. *kind and the rest. */
bool wire_open(const void *data, size_t bytes, wire_kind *kind, cairn_unpack *rest);
bool wire_read_message(cairn_unpack *unpack, uint32_t value_max, mp_message *message);

/* --- step.c --- */
void replica_step(cairn_replica *r, mp_event *event);

/* --- lease.c --- */
void lease_elected(cairn_replica *r);
bool lease_extend(cairn_replica *r, uint64_t id); /* false: it is being ended */
void lease_note(cairn_replica *r, const cairn_question *command, const cairn_response *response);
/* expire: is called for each lease that is over. */
void lease_tick(cairn_replica *r, void (*expire)(cairn_replica *r, uint64_t id));

/* --- ask.c --- */
/* As cairn_replica_ask. true: there is something to do. */
bool ask_begin(cairn_replica *r, uint64_t tag, const void *data, size_t bytes);
void ask_forget(cairn_replica *r, uint64_t tag);
void ask_take_fresh(cairn_replica *r);
void ask_dispatch_all(cairn_replica *r);
void ask_propose(cairn_replica *r);
void ask_reads_ready(cairn_replica *r);
void ask_elected(cairn_replica *r);
void ask_deposed(cairn_replica *r);
void ask_tick(cairn_replica *r);
void ask_on_request(cairn_replica *r, uint32_t from, cairn_unpack *unpack);
void ask_on_response(cairn_replica *r, cairn_unpack *unpack);
/* A command of (origin, tag) was applied here. */
void ask_applied(cairn_replica *r, uint32_t origin, uint64_t tag, const cairn_question *command,
                 const cairn_applied *applied);
void ask_installed(cairn_replica *r);
/* A command of the replica's own. */
void ask_own(cairn_replica *r, const cairn_question *command);
void ask_free_all(cairn_replica *r);

/* --- transfer.c --- */
void image_consider(cairn_replica *r);
void image_serve(cairn_replica *r, uint32_t to, uint64_t slot);
void image_on_chunk(cairn_replica *r, uint32_t from, cairn_unpack *unpack);
void image_on_get(cairn_replica *r, uint32_t from, cairn_unpack *unpack);
/* As cairn_replica_imaged. true: it was installed. */
bool image_written(cairn_replica *r, uint64_t slot, cairn_status status);
void image_tick(cairn_replica *r);

/* --- settle.c --- */
cairn_status replica_apply_chosen(cairn_replica *r);
/* What the core has said: elections, who lacks an image. */
void replica_take_news(cairn_replica *r);
void replica_settle(cairn_replica *r); /* work until nothing is left: apply, answer, propose */

#endif
