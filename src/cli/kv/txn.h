/* cairn kv txn: what its files share. This program is the coordinator (src/replication/txn), and asks the
 * tables itself: each message to a participant is one request to its table. */
#ifndef CAIRN_CLI_KV_TXN_H
#define CAIRN_CLI_KV_TXN_H

#include "cli/kv/table.h"
#include "replication/txn/participant.h"

#define TXN_KEYS_MAX 1024 /* of all tables */
#define TXN_ID_BYTES 17

/* Questions at once: one for each participant, one for each vote, one for each key. */
enum { SLOT_TABLE = 0, SLOT_VOTE = CM_PARTICIPANTS_MAX, SLOT_KEY = 2 * CM_PARTICIPANTS_MAX };

typedef enum txn_way { TXN_2PC = 1, TXN_PAXOS } txn_way;

/* --- txn/line.c: many questions under way --- */

typedef struct txn_question {
    bool open;
    double again;           /* when it is asked again; INFINITY: when the client thinks so */
    cairn_question store;   /* what it points to is the caller's until it is answered */
    cairn_pack about_table; /* the same, for a table */
} txn_question;

typedef struct txn_line {
    kv *k;
    txn_question *questions;
    uint32_t open;
} txn_line;

typedef struct txn_answer {
    uint32_t slot;
    cairn_response store;
    tb_answer table; /* of a table */
} txn_answer;

/* With a client of its own in k. Functions that return int: -1 to go on, else the exit code. */
int txn_line_open(txn_line *line, kv *k);
void txn_line_close(txn_line *line);
int txn_ask_store(txn_line *line, uint32_t slot, const cairn_question *question);
int txn_ask_table(txn_line *line, uint32_t slot, const char *table, const tb_request *request);
void txn_withdraw(txn_line *line, uint32_t slot);
/* The next answer that is one, and not that it should be asked again. *answer is valid until the next call. */
cairn_status txn_next(txn_line *line, double until, txn_answer *answer);

/* --- txn/part.c: the tables of a transaction, as its leader sees them --- */

typedef enum txn_doing { TXN_IDLE, TXN_PREPARES, TXN_CHECKS, TXN_LOOKS, TXN_CHANGES } txn_doing;

typedef struct txn_table {
    char name[TB_NAME_MAX + 1];
    cm_record record;   /* its keys */
    cairn_pack packed;  /* the record as the table gets it; or what was found there */
    tb_version version; /* of the record there; 0: not known */
    txn_doing doing;
    cm_word word;
    cm_state state;
    uint64_t made; /* the table's revision that its writes have; 0: not known, or nothing is written */
} txn_table;

typedef struct txn_parts {
    txn_line *line;
    char id[TXN_ID_BYTES], name[sizeof CM_RECORDS + TXN_ID_BYTES]; /* of the record, too */
    uint32_t count;
    txn_table *tables;
    uint64_t messages, syncs; /* until all know the outcome, and on the way there */
    char refusal[200];        /* by a table that cannot do it at all; "": none */
} txn_parts;

int txn_prepare(txn_parts *p, uint32_t table);
int txn_check(txn_parts *p, uint32_t table);
int txn_tell(txn_parts *p, uint32_t table, cm_word word);

typedef enum txn_news { TXN_NOTHING, TXN_VOTED, TXN_FOLLOWED } txn_news;
/* An answer of table answer->slot. FOLLOWED: table->state is what its record says now. */
int txn_heard(txn_parts *p, const txn_answer *answer, txn_news *news, cm_vote *vote);

/* --- txn/home.c: who leads a transaction, and its log --- */

/* What a record says of its transaction, as text: "2pc LOG BEGAN WRITERS READERS". */
typedef struct txn_origin {
    txn_way way;
    uint32_t log;
    uint64_t began; /* milliseconds of the clock on the wall */
    uint32_t writers, readers;
    char names[CM_PARTICIPANTS_MAX][TB_NAME_MAX + 1]; /* writers first */
} txn_origin;

#define TXN_ORIGIN_MAX (CM_PARTICIPANTS_MAX * (TB_NAME_MAX + 2) + 64)
void txn_origin_write(const txn_origin *origin, char text[TXN_ORIGIN_MAX]);
bool txn_origin_read(const char *text, size_t bytes, txn_origin *origin);

typedef struct txn_log txn_log;

/* A log that nobody else has; its number is for the origin. */
cairn_status txn_log_open(txn_log **out, const char *dir, uint32_t *number, cairn_error *error);
/* A transaction begins; not durable, since nothing depends on it. */
cairn_status txn_log_begin(txn_log *log, const char *id, const char *origin, cairn_error *error);
cairn_status txn_log_commit(txn_log *log, const char *id, cairn_error *error); /* durable */
void txn_log_end(txn_log *log);                                                /* nothing is left of the transaction */
void txn_log_close(txn_log *log);
/* The log of somebody who is dead. CAIRN_E_BUSY: he lives. CAIRN_E_AGAIN: that is not known yet.
 * CAIRN_E_NOT_FOUND: there is none. *committed: it says so of this transaction. */
cairn_status txn_log_inherit(txn_log **out, const char *dir, uint32_t number, const char *id, bool *committed,
                             cairn_error *error);
/* What the log of a dead coordinator has begun and not ended. false: nothing, or he lives. */
bool txn_log_orphan(const char *dir, uint32_t number, char id[TXN_ID_BYTES], txn_origin *origin);

bool txn_any_orphan(const char *dir);
bool txn_log_is_there(const char *dir, uint32_t number);

/* --- txn/lead.c --- */

/* Lead a transaction to its end; `writers` of its tables come first. log: NULL if nothing is written.
 * taken_over: Paxos Commit, begun by somebody else. */
typedef struct txn_lead {
    txn_parts *parts;
    uint32_t writers;
    txn_way way;
    txn_log *log;
    uint32_t failures; /* of acceptors that the job's store survives, if costs are asked for */
    bool taken_over;
    bool keep_votes;    /* the coordinator may live, and would take a vote that is gone for a missing one */
    cm_outcome outcome; /* CM_OPEN: not known, after an error */
    uint32_t delays;    /* until all know the outcome */
    bool ended;         /* all have done it; else somebody else has to tell them */
} txn_lead;

int txn_lead_on(txn_lead *lead);

/* --- txn_words.c: what is to be done --- */

typedef enum txn_verb { TXN_GET, TXN_PUT, TXN_DELETE, TXN_ADD, TXN_APPEND, TXN_IF } txn_verb;
typedef enum txn_sign {
    TXN_EQUAL,
    TXN_UNEQUAL,
    TXN_LESS,
    TXN_MOST,
    TXN_MORE,
    TXN_LEAST,
    TXN_MISSING,
    TXN_EXISTS
} txn_sign;

/* A key, and what is known of it. Values are the transaction's own copies. */
typedef struct txn_cell {
    char *lock; /* CM_LOCKS and the key behind it */
    const char *key;
    uint32_t table;
    tb_version version;
    bool there, changed;
    char *value;
    size_t bytes;
    json_t *found; /* with --record: the value as it was read, if that is a list */
} txn_cell;

typedef struct txn_step {
    txn_verb verb;
    txn_sign sign;
    uint32_t cell;
    const char *text; /* as it was given */
    const char *value;
    char *result; /* of a get; NULL: no such key */
    size_t bytes; /* of value, or of the result */
} txn_step;

typedef struct txn_program {
    char tables[CM_PARTICIPANTS_MAX][TB_NAME_MAX + 1];
    txn_cell cells[TXN_KEYS_MAX];
    txn_step *steps;
    uint32_t table_count, cell_count, step_count, step_room;
    char *input; /* lines of standard input */
} txn_program;

/* Of the command line, or of standard input if there are none there. */
int txn_program_read(txn_program *program, char **words, int count);
/* All cells are as they were read: do the steps, in order. *failed: a condition that does not hold; then
 * nothing is changed. */
int txn_program_run(txn_program *program, const txn_step **failed);
void txn_program_free(txn_program *program);

/* --- txn_list.c: values that are lists --- */

json_t *txn_list_of(const txn_cell *c); /* NULL: its value is none, or the key is missing */
bool txn_is_element(const char *text);
/* The value with one more element; free() it. NULL: *why says why not. */
char *txn_list_with(const txn_cell *c, const char *element, const char **why);
/* What the steps append to this cell. NULL: nothing, or they change it in other ways, too. */
json_t *txn_appended(const txn_program *program, uint32_t cell);

/* --- txn/end.c --- */

typedef enum txn_fate { TXN_ENDED, TXN_LIVES, TXN_BLOCKED } txn_fate;
/* Somebody else's, if it can be ended. */
int txn_stand_in(txn_line *line, const char *id, const txn_origin *origin, txn_fate *fate);

/* --- txn.c, txn_make.c, txn_print.c: the command --- */

typedef struct txn {
    kv *k;
    txn_line line;
    txn_program program;
    txn_way way;
    txn_log *log;
    uint32_t log_number;
    txn_parts parts;
    txn_lead lead;
    uint32_t tries, failures;
    bool alone;   /* it was one request to one table */
    int recorded; /* -1, or the exit code: it is done, and could not be recorded */
    const txn_step *failed;
    char holder[TXN_ID_BYTES]; /* of a lock that was met last */
} txn;

/* Its tables, writers first. */
int txn_make_parts(txn *x, txn_origin *origin);
/* The records of the writers. text: of the origin; it is not copied */
int txn_pack_records(txn *x, const char *text, uint32_t writers);
/* Results, or why nothing was done. Returns the exit code. */
int txn_print(const txn *x);

/* --- record_txn.c: --record. Nothing, if it is not asked for --- */

int txn_record_begin(const txn *x); /* what this try is to write */
int txn_record_end(const txn *x);   /* its outcome is known */

#endif
