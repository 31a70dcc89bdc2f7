/* A participant is a table. What it remembers of a transaction are entries of that table, under names
 * of Cairn's own, so that each replica has them, and a new primary too:
 *
 *   cairn/txn/ID     its record: PREPARED with all writes, or the outcome
 *   cairn/lock/KEY   a locked key; the value is the ID
 *
 * Each message to a participant is one request to the table, of which all or nothing is done. */
#ifndef CAIRN_COMMIT_PARTICIPANT_H
#define CAIRN_COMMIT_PARTICIPANT_H

#include "extras/tables/replication/common/table.h"
#include "extras/tables/replication/txn/commit.h"

#define CM_LOCKS    "cairn/lock/"
#define CM_RECORDS  "cairn/txn/"
#define CM_KEYS_MAX 60 /* of one table in a transaction: each takes two writes of a request */

/* What the record says. Others than CM_NONE are its first byte on disk. */
typedef enum cm_state {
    CM_NONE, /* there is no record */
    CM_IN_DOUBT = 'P',
    CM_COMMITTED = 'C',
    CM_REFUSED = 'R' /* it had not voted when it was asked, and will not vote PREPARED */
} cm_state;

typedef enum cm_word {
    CM_PREPARE,
    CM_COMMIT,
    CM_ABORT,
    CM_ASK, /* by a stand-in: how far are you? Who has not voted refuses from now on */
    CM_FORGET,
    CM_WORDS
} cm_word;

/* What the table is to do. */
typedef enum cm_change {
    CM_KEEP,   /* nothing: the answer is known */
    CM_LOCK,   /* take all locks and make the record; if that cannot be done, vote ABORTED */
    CM_APPLY,  /* do the writes, free the locks, and remember that */
    CM_UNLOCK, /* free the locks; no record is left */
    CM_REFUSE, /* make a record that says so */
    CM_REMOVE  /* the record */
} cm_change;

cm_change cm_participant_step(cm_state state, cm_word word);

/* A key of the transaction. */
typedef struct cm_key {
    const char *lock; /* CM_LOCKS and the key behind it */
    size_t lock_bytes;
    bool seen;           /* the key must still have this version */
    tb_version version;  /* number 0: there must be none */
    tb_write_kind write; /* TB_PUT or TB_DELETE; 0: nothing */
    const void *value;
    size_t bytes;
} cm_key;

typedef struct cm_record {
    cm_state state;
    const void *origin; /* who leads the transaction, and who else takes part; not looked at here */
    size_t origin_bytes;
    uint32_t count;
    cm_key keys[CM_KEYS_MAX]; /* without versions */
} cm_record;

/* The record of a participant that is in doubt. */
void cm_record_pack(cairn_pack *pack, const cm_record *record);
/* Points into value. false: this is no record. */
bool cm_record_read(const void *value, size_t bytes, cm_record *out);

/* The writes of a change, for `writes` with room for TB_WRITES_MAX; returns how many. name: CM_RECORDS
 * and the ID. version: of the record, but for CM_LOCK and CM_REFUSE. packed: of CM_LOCK. The record's
 * own write is the last one. */
uint32_t cm_participant_writes(cm_change change, const char *name, tb_version version, const cm_record *record,
                               const cairn_pack *packed, tb_write *writes);
/* The same for keys that are only to be looked at: CM_READ if it succeeds. */
uint32_t cm_check_writes(const cm_key *keys, uint32_t count, tb_write *writes);

#endif
