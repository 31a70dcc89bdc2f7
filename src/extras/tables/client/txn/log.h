/* The logs of transaction coordinators, in DIR/transactions.
 *
 * A coordinator holds the lock beside its log while it runs. A log describes one transaction:
 *
 *   begin ID ORIGIN
 *   commit ID          durable before any participant is told
 *
 * It is empty between transactions. If it is not empty and its lock is free, the coordinator has died
 * and the transaction is an orphan. That log is not used again until the orphan has been ended. */
#ifndef CAIRN_CLIENT_TXN_LOG_H
#define CAIRN_CLIENT_TXN_LOG_H

#include "extras/tables/replication/common/bytes.h"
#include "extras/tables/replication/txn/commit.h"

#define TXN_ID_BYTES     17 /* 16 hex digits and a NUL */
#define TXN_ORIGIN_BYTES (CM_PARTICIPANTS_MAX * (TB_NAME_MAX + 2) + 64)

typedef enum txn_protocol { TXN_2PC, TXN_PAXOS } txn_protocol;

/* What is needed to end a transaction without its coordinator. The log and each participant's record
 * have it as text: "2pc|paxos LOG BEGAN WRITERS TABLE...". */
typedef struct txn_origin {
    txn_protocol protocol;
    uint32_t log;
    uint64_t began; /* milliseconds since 1970 */
    uint32_t writers, count;
    char tables[CM_PARTICIPANTS_MAX][TB_NAME_MAX + 1]; /* those that are written come first */
} txn_origin;

const char *txn_protocol_name(txn_protocol protocol);
void txn_origin_format(const txn_origin *origin, char text[TXN_ORIGIN_BYTES]);
bool txn_origin_parse(const char *text, size_t bytes, txn_origin *origin);
double txn_origin_age(const txn_origin *origin); /* seconds */

typedef struct txn_log txn_log;

/* Takes an empty log for a coordinator. *number is for its origins. */
cairn_status txn_log_open(txn_log **out, const char *dir, uint32_t *number, cairn_error *error);
/* Not durable: a transaction of which the log knows nothing is aborted. */
cairn_status txn_log_begin(txn_log *log, const char *id, const char *origin, cairn_error *error);
cairn_status txn_log_commit(txn_log *log, const char *id, cairn_error *error);
/* Empties the log when all participants know the outcome. Both accept NULL. */
void txn_log_end(txn_log *log);
void txn_log_close(txn_log *log);

/* Takes the log of a dead coordinator, and reads whether it has committed transaction `id`.
 * CAIRN_E_BUSY: the coordinator is alive. CAIRN_E_AGAIN: it may be. CAIRN_E_NOT_FOUND: no such log. */
cairn_status txn_log_inherit(txn_log **out, const char *dir, uint32_t number, const char *id, bool *committed,
                             cairn_error *error);
/* Finds the next orphan in the logs from *number on, and advances *number past it. */
bool txn_log_next_orphan(const char *dir, uint32_t *number, char id[TXN_ID_BYTES], txn_origin *origin);
/* Whether `cairn kv transactions` has something to end. It reads only files. */
bool cairn_txn_has_orphans(const char *dir);

#endif
