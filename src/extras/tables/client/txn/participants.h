/* The participants of one transaction, as its coordinator sees them. A participant is a table, and
 * each message to it is one request (replication/txn/participant.h). Participant N uses slot N. */
#ifndef CAIRN_CLIENT_TXN_PARTICIPANTS_H
#define CAIRN_CLIENT_TXN_PARTICIPANTS_H

#include "extras/tables/client/core/table.h"
#include "extras/tables/client/txn/log.h"
#include "extras/tables/replication/txn/participant.h"

/* The request that is in flight. */
typedef enum txn_phase { TXN_IDLE, TXN_PREPARING, TXN_VALIDATING, TXN_READING, TXN_UPDATING } txn_phase;

typedef struct txn_participant {
    cm_record record;   /* its keys */
    cairn_pack packed;  /* the record, as it is to be written or as it was read */
    tb_version version; /* of the record in the table; 0: unknown */
    txn_phase phase;
    cm_word message; /* the last one that was sent */
    cm_state state;
    uint64_t revision; /* of the table, that the committed writes have; 0: unknown, or none */
} txn_participant;

/* Counted as by Gray and Lamport, "Consensus on Transaction Commit", until all know the outcome. */
typedef struct txn_costs {
    uint64_t delays, messages, syncs;
} txn_costs;

/* Begins as zeros but for `client`. */
typedef struct txn_group {
    cairn_client *client;
    char id[TXN_ID_BYTES];
    char record_key[sizeof CM_RECORDS + TXN_ID_BYTES];
    txn_origin origin; /* names the participants */
    txn_participant participants[CM_PARTICIPANTS_MAX];
    txn_costs costs;
    cairn_error refusal; /* set if a participant has voted to abort for another reason than a conflict */
} txn_group;

void txn_group_set_id(txn_group *group, const char *id);
void txn_group_clear(txn_group *group); /* releases what it holds */

/* The first `count` participants. */
static inline cm_set txn_first(uint32_t count)
{
    return (cm_set)((UINT64_C(1) << count) - 1);
}

static inline bool txn_has(cm_set set, uint32_t participant)
{
    return (set >> participant & 1u) != 0;
}

/* A strong read of one key. */
cairn_status txn_submit_read(cairn_client *client, unsigned slot, const char *table, const char *key,
                             cairn_error *error);
/* Requests a vote: a writer prepares, and any other participant validates what was read. */
cairn_status txn_request_vote(txn_group *group, uint32_t participant, cairn_error *error);
/* Sends any other message. It replaces the participant's request in flight. */
cairn_status txn_send(txn_group *group, uint32_t participant, cm_word message, cairn_error *error);

typedef enum txn_event {
    TXN_PENDING, /* a further request is in flight */
    TXN_VOTED,
    TXN_DONE /* the participant has carried out the message, and its `state` is current */
} txn_event;

/* Handles a participant's reply. CAIRN_E_MISMATCH: its record is damaged. */
cairn_status txn_receive(txn_group *group, const cairn_reply *reply, txn_event *event, cm_vote *vote,
                         cairn_error *error);

#endif
