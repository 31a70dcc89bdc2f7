/* Serializable transactions over CAIRN_TABLE_EAGER_PRIMARY tables (table.h).
 *
 * A transaction is a function that reads and writes keys of any of those tables. Its writes take
 * effect together or not at all, and only if nothing that it has read has changed meanwhile.
 * Otherwise the function is called again. So it must have no other effects than on its context, and
 * must tolerate values that do not fit together: the result of such a call is discarded. */
#ifndef CAIRN_TRANSACTION_H
#define CAIRN_TRANSACTION_H

#include <cairn/api.h>
#include <cairn/process.h>

CAIRN_API_BEGIN

typedef struct cairn_transaction cairn_transaction;
typedef cairn_status (*cairn_transaction_function)(cairn_transaction *transaction, void *context);

typedef enum cairn_commit_protocol { CAIRN_TWO_PHASE_COMMIT = 1, CAIRN_PAXOS_COMMIT } cairn_commit_protocol;

/* Run `function` and commit, with this rank as the coordinator. Call it in the job's own thread. It
 * blocks for at most the process's timeout.
 *
 * If `function` returns an error, or one of the calls below has failed, nothing is written and that
 * error is returned. CAIRN_E_INVALID: a table is missing or has another mode, or a limit is exceeded.
 * CAIRN_E_TIMEOUT, CAIRN_E_ROLLBACK: cairn_error_text says whether the outcome is in doubt. */
CAIRN_MUST_CHECK cairn_status cairn_transact(cairn_process *process, cairn_commit_protocol protocol,
                                             cairn_transaction_function function, void *context);

/* Sees the transaction's own writes. *value is followed by a NUL, and is valid until the key is
 * written or the function returns. bytes may be NULL. CAIRN_E_NOT_FOUND: no such key, which does not
 * make the transaction fail. */
cairn_status cairn_transaction_get(cairn_transaction *transaction, const char *table, const char *key,
                                   const void **value, size_t *bytes);
cairn_status cairn_transaction_put(cairn_transaction *transaction, const char *table, const char *key,
                                   const void *value, size_t bytes);
cairn_status cairn_transaction_delete(cairn_transaction *transaction, const char *table, const char *key);

CAIRN_API_END

#endif
