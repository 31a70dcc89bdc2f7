#include "extras/tables/client/txn/participants.h"

#include <stdio.h>

void txn_group_set_id(txn_group *g, const char *id)
{
    (void)snprintf(g->id, sizeof g->id, "%s", id);
    (void)snprintf(g->record_key, sizeof g->record_key, CM_RECORDS "%s", id);
}

void txn_group_clear(txn_group *g)
{
    for (uint32_t i = 0; i < g->origin.count; i++) {
        free(g->participants[i].packed.data);
        g->participants[i] = (txn_participant){0};
    }
    g->origin.count = g->origin.writers = 0;
    g->costs = (txn_costs){0};
}

/* --- Sending --- */

cairn_status txn_submit_read(cairn_client *client, unsigned slot, const char *table, const char *key,
                             cairn_error *error)
{
    const tb_request read = {.level = TB_STRONG, .key = key, .key_bytes = strlen(key), .limit = 1};

    return cairn_client_table_submit(client, slot, table, &read, error);
}

static cairn_status read_record(txn_group *g, uint32_t i, cairn_error *error)
{
    g->participants[i].phase = TXN_READING;
    return txn_submit_read(g->client, i, g->origin.tables[i], g->record_key, error);
}

/* change: CM_KEEP only validates the keys. */
static cairn_status write_change(txn_group *g, uint32_t i, txn_phase phase, cm_change change, cairn_error *error)
{
    txn_participant *p = &g->participants[i];
    tb_write writes[TB_WRITES_MAX];
    const tb_request request = {
        .writes = true,
        .write = writes,
        .write_count = change == CM_KEEP
                           ? cm_check_writes(p->record.keys, p->record.count, writes)
                           : cm_participant_writes(change, g->record_key, p->version, &p->record, &p->packed, writes)};

    p->phase = phase;
    return cairn_client_table_submit(g->client, i, g->origin.tables[i], &request, error);
}

cairn_status txn_request_vote(txn_group *g, uint32_t i, cairn_error *error)
{
    return i < g->origin.writers ? write_change(g, i, TXN_PREPARING, CM_LOCK, error)
                                 : write_change(g, i, TXN_VALIDATING, CM_KEEP, error);
}

/* Makes the change that the last message calls for in the participant's state, if there is any. */
static cairn_status update(txn_group *g, uint32_t i, cairn_error *error)
{
    txn_participant *p = &g->participants[i];
    const cm_change change = cm_participant_step(p->state, p->message);

    p->phase = TXN_IDLE;
    return change == CM_KEEP ? CAIRN_OK : write_change(g, i, TXN_UPDATING, change, error);
}

cairn_status txn_send(txn_group *g, uint32_t i, cm_word message, cairn_error *error)
{
    txn_participant *p = &g->participants[i];

    g->costs.messages += message == CM_COMMIT || message == CM_ABORT;
    p->message = message;
    /* A known record is in doubt or committed, so the update is never empty. */
    return p->version.number != 0 && p->phase == TXN_IDLE ? update(g, i, error) : read_record(g, i, error);
}

/* --- Receiving --- */

static cm_vote take_vote(txn_group *g, uint32_t i, const tb_answer *result)
{
    txn_participant *p = &g->participants[i];
    const bool prepared = p->phase == TXN_PREPARING;

    p->phase = TXN_IDLE;
    if (result->status == CAIRN_OK) {
        g->costs.syncs++; /* a validation is written to the table's log too */
        p->state = prepared ? CM_IN_DOUBT : CM_NONE;
        p->version.number = prepared ? result->token.seen[0] : 0; /* all writes of a request have one number */
        return prepared ? CM_PREPARED : CM_READ;
    }
    if (result->status != CAIRN_E_MISMATCH) {
        (void)cairn_wrap(&g->refusal, cairn_client_table_refusal(result, &g->refusal), "table %s", g->origin.tables[i]);
    }
    return CM_ABORTED;
}

/* The record's keys point into the copy in `packed`. Returns false if it is damaged. */
static bool take_record(txn_participant *p, const tb_answer *result)
{
    p->state = CM_NONE;
    p->version = (tb_version){0};
    if (result->status == CAIRN_E_NOT_FOUND || result->value_count == 0) {
        return true;
    }
    p->packed.bytes = 0;
    cairn_pack_bytes(&p->packed, result->values[0].value, result->values[0].bytes);
    if (!cairn_pack_ok(&p->packed) || !cm_record_read(p->packed.data, p->packed.bytes, &p->record)) {
        return false;
    }
    p->version = result->values[0].version;
    p->state = p->record.state;
    p->revision = p->state == CM_COMMITTED ? p->version.number : p->revision; /* written with the keys */
    return true;
}

static void take_update(txn_participant *p, const tb_answer *result)
{
    const bool committed = p->state == CM_IN_DOUBT && p->message == CM_COMMIT;

    p->phase = TXN_IDLE;
    p->state = committed ? CM_COMMITTED : p->message == CM_ASK ? CM_REFUSED : CM_NONE;
    p->version.number = committed ? result->token.seen[0] : 0;
    p->revision = committed ? p->version.number : p->revision;
}

cairn_status txn_receive(txn_group *g, const cairn_reply *reply, txn_event *event, cm_vote *vote, cairn_error *error)
{
    const uint32_t i = reply->slot;
    const tb_answer *result = &reply->table;
    txn_participant *p = &g->participants[i];

    *event = TXN_PENDING;
    if (p->phase == TXN_PREPARING || p->phase == TXN_VALIDATING) {
        *vote = take_vote(g, i, result);
        *event = TXN_VOTED;
        return CAIRN_OK;
    }
    /* A table that was dropped has nothing left to do. */
    cairn_status status = result->status == CAIRN_E_NOT_FOUND ? CAIRN_OK : cairn_client_table_check(result, error);

    if (status != CAIRN_OK) {
        return cairn_wrap(error, status, "transaction %s has not ended: table %s", g->id, g->origin.tables[i]);
    }
    if (p->phase == TXN_READING) {
        status = take_record(p, result)
                     ? update(g, i, error)
                     : cairn_fail(error, CAIRN_E_MISMATCH, "table %s: the record of transaction %s is damaged",
                                  g->origin.tables[i], g->id);
    } else if (result->status == CAIRN_E_MISMATCH) { /* another coordinator has changed the record */
        status = read_record(g, i, error);
    } else {
        take_update(p, result);
    }
    *event = p->phase == TXN_IDLE ? TXN_DONE : TXN_PENDING;
    return status;
}
