/* Cairn's own keys in the replicated store: the usual requests of consensus.h in one call each. */
#ifndef CAIRN_PROCESS_COORD_KEYS_H
#define CAIRN_PROCESS_COORD_KEYS_H

#include "rank/coord/consensus.h"

/* Read from what this process has applied. The result is valid until the next call of the service.
 * cairn_peek_key returns NULL if there is no such key; cairn_peek_prefix returns the count. */
static inline const cairn_kv *cairn_peek_key(cairn_process *p, const char *key)
{
    const cairn_question request = {.op = CAIRN_OP_READ, .key = key};
    cairn_response response = {0};

    return cairn_consensus_peek(p, &request, &response) == CAIRN_OK && response.status == CAIRN_OK &&
                   response.kv_count == 1
               ? response.kvs
               : NULL;
}

static inline size_t cairn_peek_prefix(cairn_process *p, const char *prefix, const cairn_kv **kvs)
{
    const cairn_question request = {.op = CAIRN_OP_READ, .flags = CAIRN_REQUEST_PREFIX, .key = prefix};
    cairn_response response = {0};
    const bool found = cairn_consensus_peek(p, &request, &response) == CAIRN_OK && response.status == CAIRN_OK;

    *kvs = response.kvs;
    return found ? response.kv_count : 0;
}

/* Submits a transaction that is safe to apply twice. `done` gets the response. */
static inline cairn_status cairn_submit_txn(cairn_process *p, const cairn_txn *txn, cairn_asked done, void *context)
{
    const cairn_question request = {.op = CAIRN_OP_TXN, .flags = CAIRN_REQUEST_REPEAT, .key = "", .txn = *txn};
    uint64_t tag;

    return cairn_consensus_ask(p, &request, done, context, &tag);
}

static inline void cairn_ignore_response(void *context, const cairn_response *response)
{
    (void)context;
    (void)response;
}

/* Deletes a key that does no harm if it stays, without waiting. */
static inline void cairn_forget_key(cairn_process *p, const char *key)
{
    const cairn_do gone = {.kind = CAIRN_DO_DELETE, .key = key};

    (void)cairn_submit_txn(p, &(cairn_txn){.then = &gone, .then_count = 1}, cairn_ignore_response, NULL);
}

#endif
