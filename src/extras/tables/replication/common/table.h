/* A replicated table: one copy a process, kept in one of four modes. Each mode is a pure core with
 * the same functions (tb_core), so that the runtime and the simulator drive all of them alike.
 *
 *   primary_eager.c  PacificA: the primary answers when all members have logged the write
 *   primary_lazy.c   log shipping: the primary answers when it has logged it, and tells the others
 *   any_eager.c      Hermes: any member writes, and answers when all have logged it
 *   any_lazy.c       dotted version vectors: any member writes and answers; all tell each other
 *
 * A core is told what happens and asks for what it needs by tb_host. It knows no files, clocks,
 * network or MPI; it may ask for memory. Times are microseconds of the process's own clock, and
 * never go back.
 *
 * What it may rely on:
 *   - Messages may be lost, doubled, late and out of order, also across restarts. They are whole.
 *   - Views come from the consensus log, so there is one for each epoch. A replica may miss some.
 *     A message bears the epoch of its sender's view; one of a lower epoch is refused.
 *   - A replica that is left out of a view has no lease any more when that view is adopted. It gets
 *     no other one before it was told of that view.
 *   - What was said to be durable is there after a crash, in order. What was logged later may be
 *     there in part: some first ones of it. */
#ifndef CAIRN_REPLICATE_TABLE_H
#define CAIRN_REPLICATE_TABLE_H

#include "foundation/base/pack.h"

#include <cairn/status.h>

#define TB_REPLICAS_MAX 64
#define TB_NOBODY       UINT32_MAX
#define TB_KEY_MAX      1024
#define TB_VALUE_MAX    32768
#define TB_WRITES_MAX   128 /* of one request */

typedef enum tb_mode { TB_PRIMARY_EAGER = 1, TB_PRIMARY_LAZY, TB_ANY_EAGER, TB_ANY_LAZY } tb_mode;

/* What becomes of values that were written at the same time (TB_ANY_LAZY). */
typedef enum tb_merge {
    TB_SIBLINGS = 1, /* all are kept, until a write replaces those that its writer had read */
    TB_LAST,         /* by hybrid logical clock, then replica; each dropped one is counted  */
    TB_COUNTER,      /* a write adds a whole number, as text                                */
    TB_SET           /* a write adds or takes away members; adding wins                     */
} tb_merge;

typedef enum tb_level {
    TB_STRONG = 1, /* sees every write that was answered before the read began */
    TB_SESSION,    /* sees what the token has seen                             */
    TB_WEAK,       /* at once; the answer says how old it may be               */
    TB_USUAL       /* for the runtime, which asks a core for the best that its mode has */
} tb_level;

/* --- who has the table --- */

typedef struct tb_member {
    uint32_t id;
    uint32_t generation; /* counts how often this replica lost its disk, from 1 */
    bool joining;        /* it gets all that is written, and nobody waits for it yet */
} tb_member;

typedef struct tb_view {
    uint64_t epoch;   /* from 1 */
    uint32_t primary; /* TB_NOBODY: none yet; all take no writes, and say how far they are (position) */
    uint32_t count;
    tb_member members[TB_REPLICAS_MAX]; /* in rising order of id */
} tb_view;

/* --- what clients ask --- */

/* The change that gave a key its value: numbers of one table rise. */
typedef struct tb_version {
    uint64_t number;
    uint32_t replica; /* that wrote it; tells versions of one number apart */
} tb_version;

/* What a client has seen. With one writer seen[0] is the number of its last change. TB_ANY_LAZY has a
 * pair for each replica of which not all others have everything: its name, and a number. */
typedef struct tb_token {
    uint64_t epoch; /* 0: nothing */
    uint32_t count;
    uint64_t seen[TB_REPLICAS_MAX];
} tb_token;

#define TB_TOKEN_FULL UINT64_MAX /* epoch: it had more than 32 pairs; sessions are refused with it */

/* token.c: what was seen with both. */
void tb_token_join(tb_token *token, const tb_token *other);
void tb_token_see(tb_token *token, uint32_t id, uint32_t generation, uint64_t number); /* of TB_ANY_LAZY */

typedef enum tb_write_kind {
    TB_PUT = 1,
    TB_DELETE,
    TB_CAS,    /* a put, if the key has version `expected` (number 0: if there is none) */
    TB_ADD,    /* TB_COUNTER: value is a whole number. TB_SET: value is a new member     */
    TB_REMOVE, /* TB_SET: value is a member                                             */
    TB_CHECK   /* modes with a primary: writes nothing; the request fails as by a TB_CAS */
               /* unless the key has version `expected`                                  */
} tb_write_kind;

typedef struct tb_write {
    tb_write_kind kind;
    const char *key;
    size_t key_bytes;
    const void *value;
    size_t bytes;
    tb_version expected;
    const void *context; /* TB_SIBLINGS: of the read whose values this one replaces */
    size_t context_bytes;
} tb_write;

typedef struct tb_request {
    uint64_t tag;              /* names the answer; unique among those that are open here */
    uint64_t client, sequence; /* a repeat of a write is applied once, and answered alike; 0: none */
    bool writes;               /* `write`: all or none of them. Else `key` is read */
    uint32_t write_count;      /* more than one: modes with a primary */
    const tb_write *write;
    tb_level level;        /* of a read */
    const tb_token *token; /* of the client: TB_SESSION needs it. May be NULL */
    const char *key;
    size_t key_bytes;
    bool prefix;       /* all keys that begin so, in order of their bytes */
    const char *after; /* behind this one; may be NULL */
    size_t after_bytes;
    uint32_t limit;
} tb_request;

/* Begin a read of one key; the same is true of its fields. */
static inline void tb_read_begin(tb_request *request, tb_level level, const char *key, size_t key_bytes)
{
    request->tag = request->client = request->sequence = 0;
    request->writes = request->prefix = false;
    request->write_count = 0;
    request->write = NULL;
    request->level = level;
    request->token = NULL;
    request->key = key;
    request->key_bytes = key_bytes;
    request->after = NULL;
    request->after_bytes = 0;
    request->limit = 1;
}

typedef struct tb_value {
    const char *key;
    size_t key_bytes;
    const void *value;
    size_t bytes;
    tb_version version;
} tb_value;

/* Pointers are valid during the call. */
typedef struct tb_answer {
    cairn_status status;    /* OK, NOT_FOUND, MISMATCH (a TB_CAS or TB_CHECK), and:                      */
                            /* E_STATE  this mode cannot do that, whoever is asked; text says why        */
                            /* E_AGAIN  not here and now; `elsewhere` may help, or a later time          */
                            /* E_PEER   a write may or may not have been done: it was under way when the */
                            /*          view changed. Asked again with the same sequence it is done once */
                            /* E_ROLLBACK  what the token has seen was lost with a primary               */
    const char *text;       /* or ""                                                                     */
    uint32_t elsewhere;     /* who can; TB_NOBODY: not known                                             */
    const tb_value *values; /* several of one key: siblings. Of a write: what it made, by version only,  */
                            /* unless that is not known any more                                     */
    uint32_t value_count;
    bool more;
    const void *context; /* TB_SIBLINGS: for the write that replaces these                            */
    size_t context_bytes;
    tb_level level; /* the runtime's, of a read that asked for TB_USUAL: what it got                  */
    uint64_t age;   /* of a read: what was answered longer ago than this is in it. 0: everything is   */
                    /* UINT64_MAX: not known, after a restart                                         */
    tb_token token; /* what the client has seen with this answer, that of the request included        */
} tb_answer;

/* The answer OK with nothing in it. Its token has no numbers yet: they are most of its bytes, and stay as
 * they are. Field by field: a read is so short that clearing them at once would be felt. */
static inline void tb_answer_begin(tb_answer *answer)
{
    answer->status = CAIRN_OK;
    answer->text = "";
    answer->elsewhere = TB_NOBODY;
    answer->values = NULL;
    answer->value_count = 0;
    answer->more = false;
    answer->context = NULL;
    answer->context_bytes = 0;
    answer->level = (tb_level)0;
    answer->age = 0;
    answer->token.epoch = 0;
    answer->token.count = 0;
}

/* --- what a core needs --- */

/* An acknowledged write that is no more: its table's file of losses gets it. Each replica that had it
 * tells it, before it logs that it is gone; epoch and version name it, so it can be counted once. */
typedef struct tb_loss {
    const char *why; /* "failover", or "newer": TB_LAST dropped it */
    uint64_t epoch;
    tb_write write;
    tb_version version;
} tb_loss;

typedef struct tb_host {
    void *context;
    void (*send)(void *context, uint32_t to, const void *data, size_t bytes);
    /* Append to the REDO log. Records are numbered from 1 in each life; tb_core.durable says how far
     * they are on disk. Together with the newest image they bring the table back. */
    uint64_t (*log)(void *context, const void *record, size_t bytes);
    /* Once for each request, unless it was forgotten. May be called from within ask. */
    void (*answer)(void *context, uint64_t tag, const tb_answer *answer);
    void (*lost)(void *context, const tb_loss *loss);
    /* This member is joining, and has all that the others have: the next view may count on it. Said
     * again from time to time while it is so. */
    void (*caught_up)(void *context, uint32_t id);
    /* TB_SIBLINGS: a reader of this key gets several values now. Also said of each change after that,
     * and while an image and a log are read. May be NULL. */
    void (*siblings)(void *context, const char *key, size_t key_bytes);
    /* As log, of a record that nobody waits for: it may become durable later, together with others.
     * Records keep their order. NULL: log takes them. */
    uint64_t (*log_late)(void *context, const void *record, size_t bytes);
} tb_host;

typedef struct tb_options {
    uint32_t self, generation;
    tb_merge merge;
    uint64_t ship;  /* microseconds between two batches of the lazy modes (10,000) */
    uint64_t again; /* until what was not acknowledged is sent again (50,000)      */
    uint64_t seed;  /* another one in each life                                    */
} tb_options;

typedef struct tb_stats {
    uint64_t messages, message_bytes, records;
    uint64_t writes, reads; /* that were answered here */
    uint64_t dropped;       /* values, by TB_LAST */
    uint64_t lost;          /* acknowledged writes, by a failover; those too that were not told */
    uint64_t keys, tombstones;
    uint64_t behind; /* records that this replica knows to miss */
} tb_stats;

typedef struct tb_replica tb_replica; /* each core has its own */

/* A function that returns false had too little memory: the replica may only be closed then. */
typedef struct tb_core {
    const char *name;
    tb_replica *(*open)(const tb_options *options, const tb_host *host);
    void (*close)(tb_replica *r); /* NULL-safe */

    /* After open, in this order: the newest image if there is one, then the records logged after it.
     * E_CORRUPT: no image or record of this core, or a gap. They trust nothing. */
    cairn_status (*load)(tb_replica *r, const void *image, size_t bytes);
    cairn_status (*redo)(tb_replica *r, const void *record, size_t bytes);
    /* Everything that is committed or durable here: records before this call are needed no more once
     * the image is durable. Equal tables give equal images where the core can say so. It is
     * appended to what the pack has. */
    cairn_status (*save)(tb_replica *r, cairn_pack *pack);

    bool (*view)(tb_replica *r, const tb_view *view, uint64_t now);
    /* Until then this replica may answer strong reads and writes. */
    void (*lease)(tb_replica *r, uint64_t until);
    bool (*message)(tb_replica *r, uint32_t from, const void *data, size_t bytes, uint64_t now);
    bool (*durable)(tb_replica *r, uint64_t number, uint64_t now);
    bool (*tick)(tb_replica *r, uint64_t now);
    uint64_t (*next_tick)(const tb_replica *r); /* when tick may have something to do, at the latest */

    bool (*ask)(tb_replica *r, const tb_request *request, uint64_t now); /* copies what it needs */
    void (*forget)(tb_replica *r, uint64_t tag);                         /* a write may be done all the same */

    /* How far this replica's durable log reaches, as one number that can be compared between the
     * replicas of a view without a primary: the highest one has lost the least. */
    uint64_t (*position)(const tb_replica *r);
    /* Of all keys and values: the same for equal tables, whatever way they came about. */
    uint64_t (*digest)(const tb_replica *r);
    void (*stats)(const tb_replica *r, tb_stats *out);
    /* Its invariants: false, and *broken says which one. */
    bool (*check)(const tb_replica *r, const char **broken);
} tb_core;

extern const tb_core tb_primary_eager, tb_primary_lazy, tb_any_eager, tb_any_lazy;

const tb_core *tb_core_of(tb_mode mode); /* modes.c */

#endif
