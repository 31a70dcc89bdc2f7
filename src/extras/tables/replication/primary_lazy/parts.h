/* What the files of the lazy primary copy share. primary_lazy.c has the protocol, and its rules. */
#ifndef CAIRN_REPLICATE_PRIMARY_LAZY_PARTS_H
#define CAIRN_REPLICATE_PRIMARY_LAZY_PARTS_H

#include "extras/tables/replication/common/clients.h"
#include "extras/tables/replication/common/lazy.h"
#include "extras/tables/replication/common/map.h"
#include "extras/tables/replication/common/queue.h"
#include "extras/tables/replication/common/shipping.h"
#include "extras/tables/replication/common/table.h"
#include "extras/tables/replication/common/waiting.h"

/* --- the order of all changes, and the table that comes of it: order.c --- */

/* Kinds of records, in the log and in messages. */
typedef enum pl_kind {
    PL_WRITES = 1, /* of one request */
    PL_BEGIN,      /* the first one of a primary: its epoch begins here */
    PL_BACK,       /* in the log only: all after this number is taken back */
    PL_COPY        /* in the log only: a piece of an image that replaces everything */
} pl_kind;

/* Of a PL_WRITES or PL_BEGIN; its writes follow in `rest`. */
typedef struct pl_head {
    pl_kind kind;
    uint64_t number, epoch, client, sequence;
    uint32_t replica, status, count;
    cairn_unpack rest;
} pl_head;

typedef struct pl_change {
    bool gone; /* the key is deleted */
    const char *key;
    const uint8_t *value;
    size_t key_bytes, bytes;
} pl_change;

/* A record shares its bytes with the value that it brought. They go with the last one. */
typedef struct pl_bytes {
    size_t uses;
    uint8_t data[];
} pl_bytes;

typedef struct pl_value {
    pl_bytes *of;
    const uint8_t *data; /* in there */
    size_t bytes;
    tb_version version; /* number 0: there is no value */
} pl_value;

typedef struct pl_entry {
    tb_entry entry;
    pl_value value;
    uint64_t logged; /* the newest record that changes the key and is not applied yet; 0: none */
    bool logged_gone;
} pl_entry;

/* A record that is kept, to be shipped and to be taken back. */
typedef struct pl_record {
    uint64_t epoch;
    pl_bytes *of;
    size_t bytes, held; /* held: with the old values */
    uint32_t replica;
    uint32_t count;  /* of its changes */
    bool applied;    /* then `old` and `more` are */
    pl_entry *entry; /* else: that of the first change. It stays, since it waits for this record */
    pl_value old;    /* what the first change replaced, */
    pl_value *more;  /* and the others; NULL: there is one at most */
} pl_record;

typedef struct pl_order {
    tb_map map;             /* pl_entry: what the records up to `applied` make */
    uint64_t last, applied; /* records are numbered from 1 */
    uint64_t safe;          /* all members have these: they are never taken back */
    pl_record *records;     /* a ring: first .. last */
    size_t room;            /* a power of two */
    uint64_t first;
    size_t held; /* bytes */
    pl_epoch *epochs;
    uint32_t epoch_count, epoch_room;
    tb_clients clients;
    uint64_t keys;
} pl_order;

/* record.c */
bool pl_head_read(const void *data, size_t bytes, pl_head *head); /* false: no such record. Looks at all of it */
pl_head pl_head_of(const pl_record *record);                      /* the same of one that is kept */
pl_head pl_head_at(const void *data, size_t bytes);               /* of one that is known to be good */
bool pl_change_read(pl_head *head, pl_change *change);            /* the next one */

/* false: no memory. pl_head_read has taken the record, and it is the next one (head.number == last + 1). */
bool pl_append(pl_order *o, const void *data, size_t bytes);
bool pl_apply(pl_order *o, uint64_t upto);
/* Parts of that, for an image: a value without its record, and a record whose old values follow. */
bool pl_set(pl_order *o, const char *key, size_t key_bytes, const pl_value *value);
pl_record *pl_keep(pl_order *o, const void *data, size_t bytes); /* NULL: no memory */
bool pl_value_make(pl_value *value, const void *data, size_t bytes);
void pl_value_end(const pl_value *value);
/* Takes back the records after `to`, which is not below first - 1, from the last one on. taken is
 * told of each change before it is gone. */
typedef void pl_taken(void *context, const pl_head *head, const pl_change *change);
bool pl_take_back(pl_order *o, uint64_t to, pl_taken *taken, void *context);
void pl_trim(pl_order *o); /* records that nobody needs */
void pl_free(pl_order *o);

const pl_record *pl_record_at(const pl_order *o, uint64_t number); /* of first .. last */
pl_value *pl_old(pl_record *record, uint32_t change);
const pl_entry *pl_find(const pl_order *o, const char *key, size_t key_bytes);
uint64_t pl_digest(const pl_order *o);
bool pl_order_check(const pl_order *o, const char **broken);

/* --- whose records they are: epochs.c --- */

bool pl_begin_epoch(pl_order *o, uint64_t epoch, uint64_t number); /* false: no memory */
uint64_t pl_epoch_of(const pl_order *o, uint64_t number);          /* 0: of none */
/* Up to where both orders are the same one. */
uint64_t pl_common(const pl_order *o, const pl_epoch *theirs, uint32_t count);

/* --- all of it as bytes: image.c --- */

/* whole: the records that are not applied yet as well. */
bool pl_image(const pl_order *o, bool whole, cairn_pack *pack);
/* Into an empty order. */
cairn_status pl_image_load(pl_order *o, const void *image, size_t bytes);

/* --- what clients are answered: ask.c --- */

/* Another member, as the primary knows it. */
typedef struct pl_peer {
    uint32_t id;
    bool joining, started; /* started: it has adopted this primary's order */
    uint64_t have;         /* its durable records */
    uint64_t got;          /* what it had received, by its newest word */
    uint64_t sent;         /* shipped up to here */
    uint64_t sent_at, heard_at;
    bool lagging;     /* what was sent was not acknowledged in time: one batch at a time */
    tb_echo echo;     /* of its newest word */
    tb_copy_out copy; /* of the table, for one that lacks more than is kept */
} pl_peer;

/* A record of the log that is not durable yet, and how far the order is durable with it. */
typedef struct pl_pending {
    uint64_t record, number;
} pl_pending;

struct tb_replica {
    tb_options options;
    tb_host host;
    tb_view view; /* epoch 0: none yet */
    bool member;  /* in this view, with this generation; */
    bool joining; /* nobody counts on it yet */
    bool leading; /* and its primary */
    uint64_t lease, now;
    pl_order order;
    uint64_t durable; /* of the order */
    tb_queue pending; /* pl_pending */

    /* the primary */
    pl_peer peers[TB_REPLICAS_MAX];
    uint32_t peer_count;
    uint64_t ship_at;
    uint64_t mark, mark_at; /* what was durable a period ago */

    /* the others */
    bool started; /* its order is the primary's, up to its last record */
    bool awaits_copy;
    uint64_t common; /* if so, up to here both orders are the same */
    uint64_t said;   /* so far the order is durable, as the primary was told */
    uint64_t told;   /* the primary's last record, as far as is known */
    tb_fresh fresh;
    tb_copy_in copy;

    tb_waiting waiting;
    cairn_pack record; /* the one that is being made */
    cairn_pack batch;  /* the last one: new memory for each would cost page faults */
    tb_stats stats;
};

bool pl_ask(tb_replica *r, const tb_request *request, uint64_t now);
void pl_forget(tb_replica *r, uint64_t tag);
void pl_answer_writes(tb_replica *r); /* those that are durable, within the lease */
bool pl_answer_reads(tb_replica *r);  /* those that have what they wait for; false: no memory */
void pl_end_writes(tb_replica *r);    /* the view changed */

/* --- log and messages: primary_lazy.c --- */

enum { PL_START = 16, PL_HAVE, PL_BATCH, PL_TABLE, PL_GOT }; /* messages */
enum { PL_FINE, PL_NEEDS_START, PL_NEEDS_COPY, PL_GAP };     /* how a member is that says PL_HAVE */
enum { PL_EPOCHS_TOLD = 8192 };

cairn_pack pl_message(const tb_replica *r, int kind);
void pl_begin_message(const tb_replica *r, int kind, cairn_pack *pack); /* the same in used memory */
/* When the record is durable, so is the order up to this number. false: no memory. */
bool pl_log(tb_replica *r, const void *data, size_t bytes, uint64_t number);
bool pl_log_shipped(tb_replica *r, const void *data, size_t bytes, uint64_t number); /* late, if nobody waits */
uint64_t pl_log_part(tb_replica *r, const void *data, size_t bytes);                 /* one that says nothing of that */

/* --- the primary: ship.c --- */

bool pl_established(const tb_replica *r); /* its first record is durable */
bool pl_ship(tb_replica *r, pl_peer *peer);
void pl_find_safe(tb_replica *r);
void pl_find_caught_up(tb_replica *r);
bool pl_hear_have(tb_replica *r, pl_peer *peer, cairn_unpack *in);
bool pl_hear_got(tb_replica *r, pl_peer *peer, cairn_unpack *in);

/* --- the others: follow.c --- */

bool pl_say_have(tb_replica *r, int how);
bool pl_hear_start(tb_replica *r, cairn_unpack *in);
bool pl_hear_batch(tb_replica *r, cairn_unpack *in);
bool pl_hear_copy(tb_replica *r, cairn_unpack *in);

#endif
