/* What the files of the lazy table that any member writes to share. any_lazy.c has the protocol, and its
 * rules. */
#ifndef CAIRN_REPLICATE_ANY_LAZY_PARTS_H
#define CAIRN_REPLICATE_ANY_LAZY_PARTS_H

#include "extras/tables/replication/common/clients.h"
#include "extras/tables/replication/common/fifo_memory.h"
#include "extras/tables/replication/common/map.h"
#include "extras/tables/replication/common/merge.h"
#include "extras/tables/replication/common/queue.h"
#include "extras/tables/replication/common/shipping.h"
#include "extras/tables/replication/common/table.h"
#include "extras/tables/replication/common/waiting.h"

#define AL_NUMBER_BITS 60 /* of a write's number: microseconds, and room for a clock that is wrong */

/* First byte of records and of messages. */
enum { AL_WRITE = 1, AL_PIECE, AL_WORD = 16, AL_BATCH, AL_ASK, AL_COPY, AL_GOT };

/* --- the table, and the writes that are kept for others: table.c --- */

typedef struct al_entry {
    tb_entry entry;
    tb_cell cell;
    uint64_t context_sum; /* that ends the context of a read; 0: not known since the cell changed */
    uint64_t *ahead;      /* numbers of own writes that are not durable, and that no other one of them replaces */
    uint32_t ahead_count, ahead_room;
    int64_t total; /* TB_COUNTER: with the last one of these */
} al_entry;

/* A write as it is logged and shipped. Pointers are into the record. */
typedef struct al_write {
    tb_dot dot;
    uint64_t before; /* the number of the write before it, at the same replica */
    uint64_t client, sequence;
    const char *key;
    size_t key_bytes;
    tb_change change; /* seen: `few`, or malloced */
    tb_dot few[4];
} al_write;

typedef struct al_record {
    uint64_t number;
    uint8_t *data;
    size_t bytes;
} al_record;

/* Writes of one replica and generation: that of the same place in `have`. */
typedef struct al_kept {
    uint64_t floor;   /* those up to it are not kept */
    tb_queue records; /* al_record */
    tb_fifo_memory memory;
} al_kept;

/* TB_LAST dropped this part, which the other one's writer had not seen. */
typedef void al_drop(void *context, const al_entry *entry, const tb_part *part);
/* TB_SIBLINGS: a reader gets several values of it. */
typedef void al_split(void *context, const al_entry *entry);

typedef struct al_table {
    tb_merge rule;
    tb_map map;
    tb_vector have; /* all that is in the table */
    al_kept *kept;
    uint32_t kept_room;
    size_t held;    /* bytes of records */
    uint64_t clock; /* the highest number that was seen */
    tb_clients clients;
    uint64_t keys, tombstones;
    tb_queue gone; /* al_gone: deletes of TB_LAST, in the order that they came */
    al_drop *drop;
    al_split *split;          /* both may be NULL */
    void *context;            /* of both */
    const al_entry *changing; /* while its cell is changed */
} al_table;

typedef struct al_gone {
    tb_dot dot;
    uint64_t hash; /* of the key */
    char *key;     /* malloced */
    size_t key_bytes;
} al_gone;

bool al_write_read(const void *data, size_t bytes, al_write *write); /* end it, also a false one */
void al_write_end(al_write *write);
al_entry *al_find(const al_table *t, const char *key, size_t key_bytes); /* NULL: none */
al_entry *al_make(al_table *t, const char *key, size_t key_bytes);       /* NULL: no memory */
bool al_exists(const al_table *t, const al_entry *entry);                /* a reader gets a value */
void al_settle(al_table *t, al_entry *entry);                            /* it goes, if nothing is in it */

/* These return false when there is no memory. */
bool al_keep(al_table *t, const al_write *write, const void *data, size_t bytes); /* for others */
bool al_apply(al_table *t, const al_write *write);
bool al_take_cell(al_table *t, const char *key, size_t key_bytes, cairn_unpack *in); /* or in->bad */
void al_forget_gone(al_table *t);                                                    /* the first one of `gone` */
bool al_merge(al_table *t, const al_table *other);     /* and nothing is kept of what came so */
al_kept *al_kept_of(al_table *t, const tb_dot *dot);   /* NULL: no memory */
size_t al_after(const al_kept *kept, uint64_t number); /* the first one that is newer */
/* What all of these have, all being `count` vectors, goes; and what is too much. */
void al_trim(al_table *t, const tb_vector *const *all, uint32_t count);
void al_free(al_table *t);
uint64_t al_digest(const al_table *t);
bool al_table_check(const al_table *t, const char **broken);

/* --- as bytes: image.c --- */

bool al_image(const al_table *t, bool whole, cairn_pack *pack); /* whole: with the records that are kept */
/* Into an empty table with its rule. Own writes that are not in it yet are left in kept. */
cairn_status al_image_load(al_table *t, const void *image, size_t bytes);

/* --- the replica --- */

typedef struct al_peer {
    uint32_t id, generation;
    bool joining, heard;     /* heard: in this view */
    uint32_t lacking;        /* so many words ago it had what is not here, and is not kept there */
    tb_vector have;          /* that is durable there, */
    tb_vector got;           /* and what was in its table, by its newest word */
    tb_vector had;           /* the same by the word before */
    tb_vector mine, earlier; /* what was here when it said so last, and the time before */
    uint64_t sent;           /* own writes, up to here */
    uint64_t repeated_at;    /* when it was last sent what it lacked; 0: never */
    tb_echo echo;            /* of its newest word */
    tb_fresh fresh;          /* what it had answered is here: its own writes have these numbers */
    tb_copy_out copy;
    uint64_t copy_at; /* when a piece was sent */
} al_peer;

/* A record of the log that is not durable yet. */
typedef struct al_pending {
    uint64_t record;
    tb_dot dot; /* number 0: a copy */
} al_pending;

struct tb_replica {
    tb_options options;
    tb_host host;
    tb_view view;
    bool member, joining;
    uint64_t now, ahead; /* ahead: of the own clock, that of the fastest one */
    al_table table;
    tb_vector durable;
    tb_queue pending; /* al_pending */
    uint64_t last;    /* own write */
    al_peer peers[TB_REPLICAS_MAX];
    uint32_t peer_count;
    uint64_t ship_at, word_at;
    tb_copy_in copy;
    uint32_t copy_from;
    uint64_t copy_heard;
    tb_vector copied; /* what came by a copy that is not durable yet */
    tb_waiting waiting;
    tb_token lacked;    /* what is here, and somebody lacks; */
    bool lacked_known;  /* false: something has happened since */
    cairn_pack context; /* of the last read */
    cairn_pack record;  /* the own write that is being made */
    tb_vector replaced; /* memory for the dots that it replaces */
    cairn_pack batch;   /* the last one: new memory for each would cost page faults */
    tb_stats stats;
};

/* --- what clients ask: ask.c, and write.c --- */

bool al_ask(tb_replica *r, const tb_request *request, uint64_t now);
bool al_ask_write(tb_replica *r, const tb_request *request);
void al_forget(tb_replica *r, uint64_t tag);
void al_answer_writes(tb_replica *r);
bool al_answer_reads(tb_replica *r);

void al_answer(tb_replica *r, uint64_t tag, tb_answer *with);
void al_refuse(tb_replica *r, uint64_t tag, cairn_status status, const char *text);
uint32_t al_seen_count(const tb_token *token);                       /* twice as many as there are dots; NULL: 0 */
tb_dot al_seen_of(const tb_token *token, uint32_t at);               /* at 0, 2, .. */
void al_see(tb_token *token, tb_replica *r, const tb_token *before); /* the token of an answer */

/* --- log and clock: any_lazy.c --- */

uint64_t al_next_number(tb_replica *r);
bool al_log(tb_replica *r, const void *data, size_t bytes, const tb_dot *dot);
cairn_pack al_message(const tb_replica *r, int kind);
void al_begin_message(const tb_replica *r, int kind, cairn_pack *pack); /* the same in used memory */

/* --- what replicas tell each other: ship.c --- */

bool al_tick(tb_replica *r);
uint64_t al_next_tick(const tb_replica *r);
bool al_hear(tb_replica *r, al_peer *peer, int kind, cairn_unpack *in);
void al_end_peer(al_peer *peer);
void al_forget_old(tb_replica *r);                       /* what nobody lacks is not kept */
bool al_has_all(const tb_replica *r, const tb_dot *dot); /* all members have said that they have it */
/* Nobody has this write, and nobody will: it went with a disk. */
bool al_is_lost(const tb_replica *r, const tb_dot *dot);

#endif
