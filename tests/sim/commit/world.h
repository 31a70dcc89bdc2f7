/* A small world for the cores of src/extras/tables/replication/txn: tables, transactions with who
 * leads them, acceptors, and messages between all of these. main.c drives it at random, counts.c
 * step by step.
 *
 * Each table has two accounts and a flag. Transactions move money, hand a duty over, and look at
 * everything. A table does each request at once and as a whole, which replication/common/table.h promises. */
#ifndef CAIRN_TESTS_SIM_COMMIT_WORLD_H
#define CAIRN_TESTS_SIM_COMMIT_WORLD_H

#include "../seeds.h"
#include "extras/tables/replication/txn/participant.h"
#include "extras/tables/replication/txn/standin.h"
#include "protocols/paxos/single.h"

#define TABLES_MAX    4
#define KEYS          3 /* two accounts, and a flag */
#define FLAG          2
#define TXNS_MAX      12
#define FAILURES_MAX  3
#define ACCEPTORS_MAX (2 * FAILURES_MAX + 1)
#define ENTRIES_MAX   (2 * KEYS + TXNS_MAX)
#define AIR_MAX       1024
#define MONEY         100 /* on each account */

typedef enum way { ALONE, WITH_LOG, PAXOS } way; /* two-phase commit, with a stand-in who reads the log, or Paxos */

/* Who leads a transaction: its coordinator, whoever ends it in its place, or a table that hears all
 * votes itself. */
enum { COORDINATOR, STANDIN, WATCHERS, LEADERS = WATCHERS + TABLES_MAX };

typedef struct entry {
    char key[24];
    uint8_t value[176];
    size_t key_bytes, bytes;
    uint64_t version;
} entry;

typedef struct table {
    entry entries[ENTRIES_MAX];
    uint32_t count;
    uint64_t number;
    bool down;
} table;

typedef enum letter_kind { TO_TABLE, TO_LEADER, TO_ACCEPTOR, FROM_ACCEPTOR } letter_kind;
typedef enum letter_word { SAYS_VOTE, SAYS_DONE, SAYS_STATE } letter_word;

typedef struct letter {
    letter_kind kind;
    uint32_t txn, leader, place; /* place: a table or an acceptor */
    cm_word word;                /* TO_TABLE; CM_WORDS: is it all as it was read? */
    letter_word says;            /* TO_LEADER */
    cm_vote vote;
    cm_state state;
    uint32_t count; /* of messages about single votes */
    uint32_t instance[TABLES_MAX];
    px_message px[TABLES_MAX];
    uint32_t depth; /* message delays since the transaction began to commit */
} letter;

typedef struct leader {
    bool alive;
    cm_leader core;
    cm_standin standin;
    px_proposer proposers[TABLES_MAX];
    px_learner learners[TABLES_MAX];
    uint32_t depth;
} leader;

typedef enum txn_kind { TRANSFER, DUTY, AUDIT } txn_kind;
typedef enum txn_phase { UNUSED, READING, COMMITTING, OVER } txn_phase;

typedef struct part_key {
    bool used, writes;
    uint64_t was, value, version;
} part_key;

typedef struct txn {
    txn_kind kind;
    txn_phase phase;
    uint32_t attempt;
    uint64_t not_before;
    cm_set tables, unread, writers;
    part_key keys[TABLES_MAX][KEYS];
    leader leaders[LEADERS];
    px_ballot used[LEADERS][TABLES_MAX];
    bool logging, logged; /* COMMIT is being forced; is durable */
    cm_outcome answered;
    cm_vote votes[TABLES_MAX]; /* a repeated request is answered alike */
    cm_set prepared, committed, aborted;
    cm_set told; /* has heard of the outcome */
} txn;

typedef struct world {
    way way;
    uint32_t table_count, failures; /* of acceptors that are survived */
    bool unlocked;                  /* locks are not looked at */
    bool shared;                    /* coordinator and acceptors are on the hosts of the tables */
    bool votes_to_all;              /* acceptors tell each table */
    table tables[TABLES_MAX];
    txn txns[TXNS_MAX];
    px_acceptor acceptors[ACCEPTORS_MAX][TXNS_MAX][TABLES_MAX];
    uint32_t acceptor_depth[ACCEPTORS_MAX][TXNS_MAX];
    bool acceptor_down[ACCEPTORS_MAX];
    uint32_t in_air;
    uint64_t messages, forced, delays; /* until all know the outcome */
    uint64_t blocked;
    uint32_t send_left; /* the coordinator dies when it has sent so many more; UINT32_MAX: never */
    seeds_outcome *outcome;
    FILE *trace;
    letter air[AIR_MAX]; /* the oldest first; the last field, since it need not begin as zeros */
} world;

extern world *w;

void fail(const char *property, const char *what, uint32_t t);
void say(const char *who, uint32_t number, const char *what, uint32_t t);

/* --- world.c --- */
void world_begin(world *fresh, uint32_t tables, seeds_outcome *outcome, FILE *trace);
void post(uint32_t from_host, uint32_t to_host, const letter *l);
letter take_letter(uint32_t at);
uint32_t host_of_leader(uint32_t who);
uint32_t host_of_acceptor(uint32_t which);
/* What the table has now of the keys of this transaction. */
void read_part(uint32_t t, uint32_t at);
bool is_in_doubt(uint32_t t, uint32_t at);
bool has_record(uint32_t t, uint32_t at);
bool has_locks(uint32_t at);
uint64_t value_of(uint32_t at, uint32_t key);
void table_hears(const letter *l);

/* --- leaders.c --- */
void begin_commit(uint32_t t, cm_set volunteers, uint32_t depth);
void leader_event(uint32_t t, uint32_t who, cm_event_kind kind);
void leader_hears(const letter *l);
void log_is_durable(uint32_t t);
void kill_coordinator(uint32_t t, bool log_reached_disk);
void stand_in(uint32_t t); /* begins, or asks again */
void vote_by_consensus(uint32_t t, uint32_t at, cm_vote vote, uint32_t depth, bool again);
void acceptor_hears(const letter *l);
void acceptor_syncs(uint32_t which, uint32_t t);
void deliver(const letter *l);

/* --- counts.c: what does not depend on a seed --- */
void check_counts(seeds_outcome *outcome);
void check_deaths(seeds_outcome *outcome);

#endif
