/* Replicated tables in one of their four modes, under every fault that they must stand: time,
 * network, clocks, disks and the consensus store of a small group, all from one seed.
 *
 * Each process has a core (replication/common/table.h) over a log that can lose its end. The consensus store
 * is one register, in which views stand, with sessions that end. A run has two parts. In the first
 * everything goes wrong. Then all is healed, clients go on for a while, and the table comes to rest.
 *
 *   world.c    processes, disks, time
 *   weather.c  what a seed draws; the network, faults, sessions, views
 *   ambush.c   faults that wait for their moment
 *   clients.c  who asks, and what they were answered
 *   merged.c   the same for tables that merge
 *   judges.c   whether that was right; its head lists the properties */
#ifndef CAIRN_TESTS_SIM_TABLES_WORLD_H
#define CAIRN_TESTS_SIM_TABLES_WORLD_H

#include "../agenda.h"
#include "../chance.h"
#include "../seeds.h"

#include "extras/tables/replication/common/table.h"
#include "extras/tables/replication/steward.h"

#define TW_REPLICAS  5
#define TW_CLIENTS   4
#define TW_SHARED    3 /* keys that all write to; others are written once */
#define TW_OPS       192
#define TW_VIEWS     96
#define TW_FOUND     24 /* values of one key that a read may find */
#define TW_CONTEXT   1024
#define TW_LOSSES    512
#define TW_STATES    512
#define TW_LETTERS   32
#define TW_TAGS      4096
#define TW_PROBE_TAG UINT64_MAX
#define TW_NO_KEY    UINT32_MAX
#define TW_ABSENT    0 /* a value's number: there is none */

typedef struct tw_world tw_world;

/* Sums over all seeds, for people: is everything really happening? */
typedef struct tw_totals {
    uint64_t events, messages, lost_messages, crashes, pauses, cuts, disks, images, views, failovers;
    uint64_t ops, refused, unknown, repeated, reads, told_lost, rollbacks;
    uint64_t histories, not_linear;
} tw_totals;

typedef enum tw_what {
    TW_ARRIVE,
    TW_TICK,
    TW_WRITTEN,
    TW_SYNC, /* what nobody waits for is written */
    TW_IMAGED,
    TW_START,
    TW_RENEW, /* a process asks the store to keep its session, */
    TW_STORE, /* the store hears it, */
    TW_LEASE, /* and the process hears that */
    TW_NOTICE,
    TW_ASK,
    TW_CLIENT,
    TW_FAULT,
    TW_PROBE,
    TW_PAUSE,
    TW_HEAL
} tw_what;

typedef struct tw_happening {
    tw_what what;
    uint32_t to, from, life; /* life: of the process that it is for */
    uint64_t number, bytes;
    void *data; /* free() it */
} tw_happening;

typedef struct tw_record {
    void *data;
    size_t bytes;
} tw_record;

/* Places in the log count from the first record ever, over all lives. */
typedef struct tw_disk {
    tw_record *records; /* that of place p is records[p - begin] */
    size_t room;
    uint64_t begin, end, durable;
    uint64_t life;    /* the place of the first record of this life */
    uint64_t syncing; /* up to here; 0: nothing is written */
    uint64_t awaited; /* somebody waits for the records before this place */
    bool late;        /* TW_SYNC will come */
    cairn_pack image, next_image;
    uint64_t next_begin; /* records before this place are in next_image, */
    bool imaging;        /* which is being written */
} tw_disk;

typedef struct tw_replica {
    tw_world *world;
    tb_replica *core; /* NULL: it is down */
    tb_host host;
    uint32_t id, generation, life;
    uint64_t paused_until;
    uint64_t offset;
    int64_t ppm; /* its clock */
    uint64_t tick_at;
    uint64_t epoch;                  /* of the view that it knows */
    uint64_t caught_up[TW_REPLICAS]; /* epoch in which it said so of each other one */
    bool apart;                      /* cut off from the store */
    bool joined;                     /* it has a session of this life */
    tw_disk disk;
    uint64_t position; /* what it said before it crashed; 0: nothing, or its disk was lost */
    uint64_t told;     /* losses, in this life */
} tw_replica;

typedef struct tw_session {
    uint64_t until;
    tb_sign sign;
} tw_session;

/* How bad this run is. Times are microseconds. */
typedef struct tw_weather {
    uint32_t loss, doubled; /* messages, in 1000 */
    uint64_t delay, tail;   /* one message in `tail` is much later; 0: none */
    uint64_t disk, fault_every;
    uint64_t late;                                         /* until what nobody waits for is written */
    bool jumps;                                            /* clocks begin anew when a process restarts */
    bool quick;                                            /* who crashes is back before its session ends */
    uint32_t crash, all, pause, cut, one_way, disks, join; /* how often each, compared with the others */
} tw_weather;

typedef struct tw_found {
    uint32_t value; /* an operation's number, or TW_ABSENT */
    tb_version version;
} tw_found;

typedef struct tw_values {
    uint32_t count;
    tw_found each[TW_FOUND];
} tw_values;

/* What a client asked for. Its number, from 1, is the value that it writes. */
typedef struct tw_op {
    uint32_t client;
    uint32_t key, also; /* a shared key, or TW_SHARED + its own number. also: a second one, or TW_NO_KEY */
    bool writes, all;   /* all: a read of all shared keys */
    tb_write_kind kind;
    tb_level level;
    uint64_t sequence;
    tw_found expected;  /* of a TB_CAS; the member of a TB_REMOVE */
    tw_values replaced; /* TB_ANY_LAZY: this write makes them go, wherever they are */
    bool aimed;         /* at these only: it has a context */
    uint32_t tries;
    bool pinned; /* it was left without an answer: TB_ANY_LAZY knows a repeat at the same replica only */
    uint32_t first_generation;
    uint64_t begin, end;            /* moments; end 0: not answered */
    uint64_t asked_at, answered_at; /* microseconds */
    cairn_status status;
    uint32_t by, generation;    /* who answered, and its disk then */
    uint64_t age, number;       /* number: of the token */
    tw_found before[TW_SHARED]; /* the newest that its client had seen; value 0: nothing */
    tw_values found[TW_SHARED]; /* of a read */
} tw_op;

typedef struct tw_client {
    tw_op *op;     /* under way */
    uint64_t turn; /* counts what it did: a timer of an older turn is off */
    uint32_t at;   /* the replica that it asks */
    uint64_t tag, sequence;
    tb_token token;
    tw_found seen[TW_SHARED];   /* the newest of each key; value 0: nothing */
    tw_values known[TW_SHARED]; /* its last read */
    unsigned char context[TW_SHARED][TW_CONTEXT];
    size_t context_bytes[TW_SHARED];
} tw_client;

typedef enum tw_tag { TW_UNUSED, TW_OPEN, TW_LEFT, TW_FORGOTTEN, TW_ANSWERED } tw_tag;

/* A key with one of its values. */
typedef struct tw_held {
    uint32_t key;
    tw_found found;
} tw_held;

/* The numbers of the changes in which a value was seen. */
typedef struct tw_numbers {
    uint32_t count;
    uint64_t each[4];
} tw_numbers;

/* What was told to be lost. */
typedef struct tw_loss {
    uint32_t value, key;
    tb_version version;
    bool newer, deletes;
} tw_loss;

/* A message that was sent, and is kept to arrive much later. */
typedef struct tw_letter {
    uint32_t from, to;
    uint64_t epoch; /* in which it was sent */
    size_t bytes;
    void *data; /* NULL: none */
} tw_letter;

/* What a table is after so many changes. */
typedef struct tw_state {
    uint64_t epoch, number, digest;
} tw_state;

struct tw_world {
    tb_mode mode;
    tb_merge merge;
    const tb_core *core;
    FILE *trace;
    tw_totals *totals;
    seeds_outcome *outcome;
    chance random;
    agenda agenda;
    uint64_t now, moment; /* moment: orders what clients ask and are answered */
    uint64_t heal_at, stop_at, end_at;
    bool done; /* all is answered, and all copies are equal */
    tw_weather weather;
    tb_options options;
    uint64_t session, lease;
    bool ambush, late_mail;
    uint32_t alone; /* who was cut off by an ambush, or TB_NOBODY */
    chance spite;   /* of ambushes only */
    tw_letter letters[TW_LETTERS];

    uint32_t count;
    tw_replica replicas[TW_REPLICAS];
    bool cut[TW_REPLICAS][TW_REPLICAS];

    tb_view views[TW_VIEWS]; /* by epoch; the last one holds */
    uint64_t epoch;
    tw_session sessions[TW_REPLICAS];

    uint32_t client_count;
    tw_client clients[TW_CLIENTS];
    uint64_t tag;                /* the last one that was used */
    unsigned char tags[TW_TAGS]; /* tw_tag */
    tw_op ops[TW_OPS + 1];       /* by number, from 1 */
    uint32_t op_count;
    tb_version versions[TW_OPS + 1]; /* of what they wrote, as far as it was seen */
    tw_numbers numbers[TW_OPS + 1];  /* TB_PRIMARY_LAZY: all that these ever were */

    tw_loss losses[TW_LOSSES];
    uint32_t loss_count;
    tw_state states[TW_STATES];
    uint32_t state_count;
    bool untold; /* TB_PRIMARY_LAZY: more was lost than is kept, and so not all of it was told */

    /* What tw_read_all found. */
    bool was_read;
    tb_token token;
    uint32_t held_count;
    tw_held held[TW_OPS + TW_SHARED * TW_FOUND];
};

/* world.c */
void tw_run(tw_world *w, uint64_t seed);
__attribute__((format(printf, 3, 4))) void tw_fail(tw_world *w, const char *property, const char *format, ...);
__attribute__((format(printf, 2, 3))) void tw_say(tw_world *w, const char *format, ...);
void tw_plan(tw_world *w, uint64_t time, tw_happening what);
uint64_t tw_local(const tw_replica *r); /* its clock */
void tw_start(tw_replica *r);
void tw_crash(tw_replica *r, bool all); /* all: nothing is left of what was not durable */
void tw_lose_disk(tw_replica *r);       /* while it is down */
void tw_look(tw_replica *r);            /* after each call of the core */
/* Has it all on disk that it has? Else it is written now. */
bool tw_is_synced(tw_replica *r);

/* weather.c */
void tw_draw(tw_world *w);
void tw_send(void *context, uint32_t to, const void *data, size_t bytes);
void tw_fault(tw_world *w);
void tw_heal(tw_world *w);
void tw_renew(tw_replica *r);
void tw_store(tw_world *w, const tw_happening *h);
void tw_adopt(tw_replica *r, uint64_t epoch);
void tw_caught_up(void *context, uint32_t id);

/* ambush.c */
void tw_ambush_begin(tw_world *w, uint64_t seed);
void tw_ambush_sent(tw_world *w, uint32_t from, uint32_t to, const void *data, size_t bytes);
void tw_ambush_lost(tw_world *w, uint32_t from, uint32_t to, const void *data, size_t bytes);
void tw_ambush_heard(const tw_replica *by, uint32_t from); /* a message of this one has arrived */
void tw_ambush_view(const tw_replica *r);                  /* this one has adopted a view */
void tw_ambush_primary(tw_replica *r, bool ends);
bool tw_ambush_writes(tw_world *w, tw_client *c); /* may this client write now? */
void tw_ambush_end(tw_world *w);

/* clients.c */
void tw_client_wakes(tw_world *w, const tw_happening *h);
void tw_ask(tw_world *w, const tw_happening *h);
void tw_answer(void *context, uint64_t tag, const tb_answer *answer);
void tw_lost(void *context, const tb_loss *loss);
bool tw_is_quiet(const tw_world *w);
/* What its table holds under keys that begin so, into w->held. */
void tw_read_all(tw_replica *r, const char *prefix);

/* merged.c: of TB_ANY_LAZY */
bool tw_in(const tw_values *values, uint32_t value);
/* Does this read lack what that write did, and no other write can have replaced it? */
bool tw_lacks(const tw_world *w, const tw_op *read, uint32_t key, uint32_t write);
void tw_judge_merged(tw_world *w);

/* judges.c */
bool tw_touches(const tw_op *op, uint32_t key);
bool tw_was_told(const tw_world *w, uint32_t write);
bool tw_went_with_disk(const tw_world *w, const tw_op *op);
void tw_probe(tw_replica *r);
bool tw_is_settled(tw_world *w);
void tw_judge(tw_world *w);

#endif
