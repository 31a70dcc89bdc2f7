/* What the files of the core any_eager share. Nobody else includes this. */
#ifndef CAIRN_REPLICATE_ANY_EAGER_H
#define CAIRN_REPLICATE_ANY_EAGER_H

#include "extras/tables/replication/common/clients.h"
#include "extras/tables/replication/common/table.h"

/* What begins a record of the REDO log, and an item of a message. */
enum {
    AE_WRITE = 1, /* Hermes' INVALIDATE with the value                        */
    AE_DONE,      /* a client's request has this timestamp                    */
    AE_LIFE,      /* log: this process has begun once more                    */
    AE_EMPTY,     /* log: it joins, and what it had is old                    */
    AE_COMPLETE,  /* log: it has a copy of everything                         */
    AE_ACK,       /* the write that was asked for is on disk                  */
    AE_VALID,     /* Hermes' VALIDATE                                         */
    AE_FAILED,    /* this compare-and-set found another version           */
    AE_KNOWN,     /* this request was written before, with another timestamp  */
    AE_PIECE,     /* a piece of a copy for a joining member is complete here  */
    AE_GOT,       /* the joining member has it on disk, and wants the next one */
    AE_HERE       /* the sender has adopted this view: what it was told before is lost */
};

/* `replica` of a timestamp: the writer's id, and above it how often that had begun. */
enum { AE_ID_BITS = 20, AE_ID = (1 << AE_ID_BITS) - 1 };

enum { AE_DEAD = 1, AE_CAS = 2, AE_VALID_THERE = 4 };

/* A value of a key. Its timestamp is the version, with the writer's id and life in `replica`. */
typedef struct ae_write {
    uint8_t flags;
    tb_version ts;
    tb_version base; /* what was valid where the write began */
    uint64_t client, sequence;
    const char *key;
    size_t key_bytes;
    const void *value;
    size_t bytes;
} ae_write;

typedef struct ae_wait {
    struct ae_wait *next;
    tb_request request; /* its texts are behind this struct */
    tb_write write;
    tb_token token;
    uint64_t since;
} ae_wait;

/* A value that was written and is not known to be everywhere yet is not valid. Until then the one
 * before it is kept for weak reads. */
typedef struct ae_cell {
    tb_entry entry;
    tb_version ts; /* with the next three lines all that most reads need: side by side in memory */
    char *value;
    size_t bytes;
    bool valid, dead, cas;
    bool old_there, old_dead;
    bool listed; /* in the replica's list of cells that somebody waits for */
    tb_version base;
    uint64_t client, sequence;
    uint64_t logged; /* number of the REDO log */
    uint64_t since;  /* the time when it ceased to be valid */
    uint64_t asked_at;
    size_t old_bytes;
    char *old;
    tb_version old_ts;
    struct ae_op *op; /* this replica makes ts valid */
    ae_wait *first, **last;
    struct ae_cell *next_listed;
    bool in_doubt; /* in the replica's queue of cells that were not valid some time ago */
    struct ae_cell *next_doubt;
} ae_cell;

/* A write that this replica tells all members, for a client or in the place of a writer that is gone.
 * It ends when all have this timestamp or a later one on disk. */
typedef struct ae_op {
    struct ae_op *next, *before;
    uint64_t id;
    ae_cell *cell;      /* NULL: a compare-and-set has failed, and all are to know it */
    tb_version ts;      /* of the request */
    tb_version content; /* what all are told, and is valid afterwards */
    uint64_t missing;   /* members by place in the view */
    uint64_t sent_at;
    uint32_t silent;
    uint64_t client, sequence;
    ae_wait *request; /* that it is for; NULL: nobody waits */
} ae_op;

typedef struct ae_owed {
    uint64_t logged; /* to be acknowledged when this is on disk */
    uint64_t id;
    uint32_t place; /* of who waits for it */
} ae_owed;

/* A copy for a joining member. */
typedef struct ae_copy {
    bool wanted, done;
    uint64_t name;    /* the life of who sends it, and a number: later copies have later names */
    tb_entry **cells; /* all that there were when it began */
    cairn_pack clients;
    size_t cell_count, cell, next_cell; /* of the piece that is under way, and of the next one */
    size_t client, next_client;         /* the same in clients.data */
    uint32_t piece;
    uint32_t life; /* of the member */
    uint64_t sent_at, said_at;
} ae_copy;

struct tb_replica {
    tb_options options;
    tb_host host;
    tb_map map;
    tb_clients clients;

    tb_view view;
    uint32_t place; /* of this process in the view */
    bool member;    /* and has everything */
    bool joining;
    uint32_t life;     /* counts how often this process has begun */
    uint64_t begun;    /* number in the REDO log of the record that says so; 0: not yet */
    uint64_t emptied;  /* epoch in which it joined last, and */
    uint64_t complete; /* in which it got everything then    */
    uint64_t lease, durable;

    ae_op *ops, *ops_end; /* by age */
    ae_op **by_id;        /* a ring */
    uint64_t next_id;
    size_t id_room, op_count;
    ae_owed *owed; /* a ring, in order of `logged` */
    size_t owed_first, owed_count, owed_room;
    ae_cell *listed;
    ae_cell *doubts, **doubts_end;
    uint64_t doubt_at; /* when the first one is to be looked at */

    ae_copy copies[TB_REPLICAS_MAX];
    uint32_t copy_count; /* that were begun */
    uint32_t pieces;     /* that came, from */
    uint32_t giver;
    uint64_t giver_copy; /* its name; 0: none yet */
    bool owes_piece;
    uint64_t piece_logged; /* it is told when this record is on disk */
    uint64_t logged;       /* the newest record of the REDO log */

    cairn_pack out[TB_REPLICAS_MAX]; /* messages that are being written, by place */
    cairn_pack record;
    bool failed; /* no memory */
    tb_stats stats;
};

/* --- cells.c: values, timestamps, and the disk --- */

int ae_order(tb_version a, tb_version b);
void ae_pack_write(cairn_pack *pack, const ae_write *write);
bool ae_unpack_write(cairn_unpack *in, ae_write *write);
ae_write ae_content(const ae_cell *cell);
/* What stands for the timestamp of a compare-and-set that has failed: earlier than all. */
#define AE_NEVER ((tb_version){.replica = 1})

/* Put a later value into its cell, log it, and remember whose it is. NULL: no memory. */
ae_cell *ae_take(tb_replica *r, const ae_write *write, uint64_t now);
void ae_make_valid(ae_cell *cell);
/* The timestamp of this request, if it was written before. */
tb_known ae_known(const tb_replica *r, uint64_t client, uint64_t sequence, tb_version *ts);
void ae_remember(tb_replica *r, uint64_t client, uint64_t sequence, tb_version ts, bool logs);
uint64_t ae_log(tb_replica *r);
void ae_log_mark(tb_replica *r, uint8_t kind, uint64_t value);
void ae_empty(tb_replica *r);
cairn_status ae_load(tb_replica *r, const void *image, size_t bytes);
cairn_status ae_redo(tb_replica *r, const void *record, size_t bytes);
cairn_status ae_save(tb_replica *r, cairn_pack *pack);

/* --- any_eager.c --- */

uint32_t ae_place_in(const tb_view *view, uint32_t id); /* view->count: it is none of them */

/* --- hear.c: what others say --- */

bool ae_message(tb_replica *r, uint32_t from, const void *data, size_t bytes, uint64_t now);

/* --- ask.c: requests --- */

/* weak: what was valid last. false: there is none. */
bool ae_value(const ae_cell *cell, bool weak, tb_value *value);

bool ae_serves(const tb_replica *r, uint64_t now);
/* false: the others need not hear of it. */
bool ae_ask(tb_replica *r, const tb_request *request, uint64_t now);
/* Now, or when its key is valid. */
void ae_run(tb_replica *r, ae_wait *wait, uint64_t now);
void ae_refuse(tb_replica *r, ae_wait *wait, cairn_status status, const char *text); /* and frees it */
void ae_answer_write(tb_replica *r, ae_wait *wait, tb_version ts);

/* --- wait.c: keys that are not valid --- */

void ae_queue(tb_replica *r, ae_cell *cell, ae_wait *wait, uint64_t now);
/* The key is not valid, and is wanted: if nobody else ends its write, this replica does. */
void ae_repair(tb_replica *r, ae_cell *cell, uint64_t now);
void ae_wake(tb_replica *r, ae_cell *cell, uint64_t now);
void ae_forget(tb_replica *r, uint64_t tag);
void ae_look_at_waiting(tb_replica *r, uint64_t now);
void ae_look_at_doubts(tb_replica *r, uint64_t now);
void ae_refuse_waiting(tb_replica *r);
void ae_drop_waiting(tb_replica *r); /* without an answer */

/* --- join.c: a copy for who joins --- */

void ae_copy_on(tb_replica *r, uint64_t now); /* when time has passed */
uint64_t ae_copy_due(const tb_replica *r);
void ae_hear_piece(tb_replica *r, uint32_t place, cairn_unpack *in);
void ae_hear_got(tb_replica *r, uint32_t place, cairn_unpack *in, uint64_t now);
void ae_hear_done(tb_replica *r, cairn_unpack *in);
void ae_drop_copies(tb_replica *r);

/* --- ops.c: writes that are under way --- */

void ae_tell_write(tb_replica *r, uint32_t place, const ae_op *op, const ae_write *write);
void ae_tell_missing(tb_replica *r, ae_op *op, uint64_t now);
/* All that this member lacks: it has adopted the view after this replica told it. */
void ae_tell_late(tb_replica *r, uint32_t place);
uint64_t ae_all_members(const tb_replica *r); /* bits by place */
ae_op *ae_op_of(const tb_replica *r, uint64_t id);
void ae_raise_op(tb_replica *r, ae_op *op, tb_version ts, tb_version content);
void ae_answer_op(tb_replica *r, ae_op *op); /* and drops it */
void ae_acknowledged(tb_replica *r, uint64_t id, uint32_t place, uint64_t now);
/* Send what the event had to say. false: no memory. */
bool ae_end_event(tb_replica *r, uint64_t now);

cairn_pack *ae_tell(tb_replica *r, uint32_t place); /* the message that goes there next */
/* It goes at once, if so much more would make it too long. */
void ae_make_room(tb_replica *r, uint32_t place, size_t bytes);
ae_op *ae_begin_op(tb_replica *r, ae_cell *cell, tb_version ts, ae_wait *request, uint64_t now);
void ae_overwritten(tb_replica *r, ae_cell *cell, const ae_write *write, uint64_t now);
void ae_drop_op(tb_replica *r, ae_op *op);
void ae_owe(tb_replica *r, uint64_t logged, uint64_t id, uint32_t place);

#endif
