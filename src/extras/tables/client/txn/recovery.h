/* Ends transactions whose coordinator has died. The client's target must be the job's DIR. Errors are
 * those of client/core/table.h, and CAIRN_E_MISMATCH for a damaged record of a transaction. */
#ifndef CAIRN_CLIENT_TXN_RECOVERY_H
#define CAIRN_CLIENT_TXN_RECOVERY_H

#include "extras/tables/client/core/client.h"
#include "extras/tables/client/txn/log.h"

typedef enum txn_fate {
    TXN_ENDED,
    TXN_ACTIVE, /* its coordinator is alive, or a participant does not respond */
    TXN_BLOCKED /* two-phase commit: all are prepared, and the coordinator's log cannot be read */
} txn_fate;

typedef struct cairn_txn_in_doubt {
    char id[TXN_ID_BYTES];
    txn_origin origin;
    txn_fate fate;
} cairn_txn_in_doubt;

/* Ends the transaction if the protocol allows it, and sets its fate. */
cairn_status cairn_txn_recover(cairn_client *client, cairn_txn_in_doubt *transaction, cairn_error *error);
/* Does so with all transactions of the job. *list gets those that remain in doubt; the caller frees
 * it. After a failure it has those that were examined. */
cairn_status cairn_txn_recover_all(cairn_client *client, cairn_txn_in_doubt **list, size_t *count, cairn_error *error);

#endif
