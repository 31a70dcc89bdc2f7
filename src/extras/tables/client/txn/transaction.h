/* A serializable transaction over eager primary tables. It is optimistic: keys are read without locks,
 * and the commit fails if one of them has changed. With errors left out:
 *
 *     cairn_transaction_add_key(t, "accounts", "alice", &alice, error);
 *     do {
 *         cairn_transaction_read(t, error);
 *         cairn_transaction_set(alice, value, bytes, error);
 *         cairn_transaction_commit(t, error);
 *     } while (!t->committed && cairn_transaction_back_off(t, error) == CAIRN_OK);
 *
 * The calling process is the coordinator. Its log is in DIR, so the client's target cannot be a URL.
 * Errors are those of recovery.h. */
#ifndef CAIRN_CLIENT_TXN_TRANSACTION_H
#define CAIRN_CLIENT_TXN_TRANSACTION_H

#include "extras/tables/client/txn/participants.h"

#include <cairn/transaction.h>

#define CAIRN_TRANSACTION_KEYS_MAX 1024

typedef struct cairn_transaction_key {
    const char *table, *name;
    char *lock;         /* CM_LOCKS and the name */
    tb_version version; /* as read; 0: it did not exist */
    bool exists, changed;
    char *value; /* followed by a NUL */
    size_t bytes;
    uint64_t revision; /* of its table after the commit; 0: unknown, since recovery has ended it */
} cairn_transaction_key;

/* Callers read the fields down to `group`. */
struct cairn_transaction {
    cairn_transaction_key keys[CAIRN_TRANSACTION_KEYS_MAX];
    char tables[CM_PARTICIPANTS_MAX][TB_NAME_MAX + 1];
    uint32_t key_count, table_count, attempts;
    bool committed;
    bool single_request; /* the last attempt needed no protocol */
    bool log_failed;     /* the commit has failed with an unknown outcome, since its log cannot be written */
    txn_group group;     /* of the last attempt, with its costs */

    txn_log *log;
    uint32_t tolerated;
    uint32_t checked_tables; /* so many of `tables` are known to be eager and primary */
    cairn_error failure;     /* the first one of a call of cairn/transaction.h */
};

/* Returns NULL without memory. */
cairn_transaction *cairn_transaction_new(cairn_client *client, txn_protocol protocol);
void cairn_transaction_free(cairn_transaction *transaction); /* accepts NULL */
/* Finds the key if it was added before. CAIRN_E_INVALID: it breaks a rule or a limit. */
cairn_status cairn_transaction_add_key(cairn_transaction *transaction, const char *table, const char *name,
                                       size_t name_bytes, cairn_transaction_key **key, cairn_error *error);
/* The same for a key under cairn/. */
cairn_status cairn_transaction_add_own_key(cairn_transaction *transaction, const char *table, const char *name,
                                           size_t name_bytes, cairn_transaction_key **key, cairn_error *error);
void cairn_transaction_drop_keys(cairn_transaction *transaction);
/* Makes the costs of Paxos Commit count with the job's number of acceptors. */
cairn_status cairn_transaction_count_acceptors(cairn_transaction *transaction, cairn_error *error);

/* Begins an attempt: reads all keys, and forgets changes. */
cairn_status cairn_transaction_read(cairn_transaction *transaction, cairn_error *error);
/* Reads the key that was added last, within an attempt. */
cairn_status cairn_transaction_read_last(cairn_transaction *transaction, cairn_error *error);
/* Makes the commit only validate what was read. */
void cairn_transaction_drop_changes(cairn_transaction *transaction);
/* A value of NULL deletes the key. Nothing is sent before the commit. */
cairn_status cairn_transaction_set(cairn_transaction_key *key, const char *value, size_t bytes, cairn_error *error);
/* On success the outcome is known, and `committed` says which it is. */
cairn_status cairn_transaction_commit(cairn_transaction *transaction, cairn_error *error);
/* After an abort: ends orphans that lock the keys, and pauses for a random time. Fails if another
 * attempt cannot help, or if there is no time for one. */
cairn_status cairn_transaction_back_off(cairn_transaction *transaction, cairn_error *error);

#endif
