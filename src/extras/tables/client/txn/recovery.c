#include "extras/tables/client/txn/recovery.h"

#include "extras/tables/client/txn/coordinator.h"
#include "extras/tables/replication/txn/standin.h"
#include "foundation/base/array.h"

#include <stdio.h>

#define TAKE_OVER_SECONDS 5.0 /* after which Paxos Commit is taken over even from a live coordinator */

/* --- One transaction --- */

/* Two-phase commit, by replication/txn/standin.c. */
typedef struct stand_in {
    txn_group *group;
    cm_standin core;
    cm_outcome logged; /* CM_OPEN: the log cannot be read */
    txn_fate fate;
} stand_in;

static cairn_status step(stand_in *s, cm_standin_event event, cairn_error *error)
{
    cm_standin_orders orders;
    cairn_status status = CAIRN_OK;

    cm_standin_step(&s->core, &event, &orders);
    if (orders.read_log) {
        cm_standin_step(&s->core, &(cm_standin_event){.kind = CM_LOG_READ, .outcome = s->logged}, &orders);
    }
    s->fate = orders.blocked ? TXN_BLOCKED : orders.end ? TXN_ENDED : s->fate;
    const cm_set receivers[CM_WORDS] = {
        [CM_ASK] = orders.ask, [CM_COMMIT] = orders.commit, [CM_ABORT] = orders.abort, [CM_FORGET] = orders.forget};

    for (cm_word message = CM_PREPARE; message < CM_WORDS; message++) {
        for (uint32_t i = 0; i < s->group->origin.writers && status == CAIRN_OK; i++) {
            status = txn_has(receivers[message], i) ? txn_send(s->group, i, message, error) : CAIRN_OK;
        }
    }
    return status;
}

static cairn_status end_two_phase_commit(txn_group *group, cm_outcome logged, txn_fate *fate, cairn_error *error)
{
    cairn_client *client = group->client;
    stand_in s = {
        .group = group, .core.writers = txn_first(group->origin.writers), .logged = logged, .fate = TXN_ACTIVE};
    cairn_status status = step(&s, (cm_standin_event){.kind = CM_STAND_IN}, error);

    while (status == CAIRN_OK && (s.fate == TXN_ACTIVE || (s.fate == TXN_ENDED && client->pending > 0))) {
        txn_event event = TXN_PENDING;
        cairn_reply reply;
        cm_vote vote;

        status = cairn_client_table_next(client, client->deadline, &reply, error);
        status = status == CAIRN_OK ? txn_receive(group, &reply, &event, &vote, error) : status;
        if (status == CAIRN_OK && event == TXN_DONE && s.fate == TXN_ACTIVE) {
            const txn_participant *p = &group->participants[reply.slot];
            const cm_standin_event done = {
                .kind = p->message == CM_ASK ? CM_TOLD : CM_FOLLOWED, .from = reply.slot, .state = p->state};

            status = step(&s, done, error);
        }
    }
    cairn_client_cancel_all(client);
    *fate = s.fate;
    return status;
}

cairn_status cairn_txn_recover(cairn_client *client, cairn_txn_in_doubt *t, cairn_error *error)
{
    txn_log *log; /* NULL: it cannot be read */
    bool committed = false;
    cairn_status status = txn_log_inherit(&log, client->target, t->origin.log, t->id, &committed, error);

    t->fate = TXN_ACTIVE;
    if (status == CAIRN_E_NOMEM || status == CAIRN_E_VERSION) {
        return status;
    }
    if ((status == CAIRN_E_BUSY || status == CAIRN_E_AGAIN) &&
        (t->origin.protocol == TXN_2PC || txn_origin_age(&t->origin) < TAKE_OVER_SECONDS)) {
        return CAIRN_OK;
    }
    txn_group *group = calloc(1, sizeof *group);
    if (group == NULL) {
        txn_log_close(log);
        return cairn_fail(error, CAIRN_E_NOMEM, "out of memory");
    }
    group->client = client;
    group->origin = t->origin;
    txn_group_set_id(group, t->id);
    if (t->origin.protocol == TXN_2PC) {
        status = end_two_phase_commit(group,
                                      log == NULL ? CM_OPEN
                                      : committed ? CM_COMMIT_ALL
                                                  : CM_ABORT_ALL,
                                      &t->fate, error);
    } else {
        txn_coordination run = {.group = group, .taken_over = true, .keeps_votes = log == NULL};

        status = txn_coordinate(&run, error);
        t->fate = run.ended ? TXN_ENDED : TXN_ACTIVE;
    }
    if (t->fate == TXN_ENDED) {
        txn_log_end(log);
    }
    txn_log_close(log);
    txn_group_clear(group);
    free(group);
    return status;
}

/* --- All transactions --- */

typedef struct doubt_list {
    cairn_txn_in_doubt *items;
    size_t count, capacity;
} doubt_list;

/* Adds the transaction of a record, unless it has its outcome or is listed for another table. */
static cairn_status add_record(doubt_list *list, const char *table, const tb_value *value, cairn_error *error)
{
    const size_t prefix = strlen(CM_RECORDS);
    cairn_txn_in_doubt found = {.fate = TXN_ACTIVE};
    cm_record record;

    if (!cm_record_read(value->value, value->bytes, &record) || value->key_bytes >= prefix + TXN_ID_BYTES ||
        (record.state == CM_IN_DOUBT && !txn_origin_parse(record.origin, record.origin_bytes, &found.origin))) {
        return cairn_fail(error, CAIRN_E_MISMATCH, "table %s: the record %.*s is damaged", table, (int)value->key_bytes,
                          value->key);
    }
    (void)snprintf(found.id, sizeof found.id, "%.*s", (int)(value->key_bytes - prefix), value->key + prefix);
    bool is_new = record.state == CM_IN_DOUBT;

    for (size_t i = 0; i < list->count && is_new; i++) {
        is_new = strcmp(list->items[i].id, found.id) != 0;
    }
    if (is_new) {
        if (!CAIRN_RESERVE(list->items, list->capacity, list->count + 1)) {
            return cairn_fail(error, CAIRN_E_NOMEM, "out of memory");
        }
        list->items[list->count++] = found;
    }
    return CAIRN_OK;
}

static cairn_status add_table(cairn_client *client, const char *table, doubt_list *list, cairn_error *error)
{
    cairn_scan scan = {.prefix = CM_RECORDS};
    cairn_status status = CAIRN_OK;

    while (status == CAIRN_OK && !scan.done) {
        tb_answer page;

        status = cairn_client_table_scan(client, table, TB_STRONG, NULL, &scan, &page, error);
        if (status != CAIRN_OK) { /* a table that was dropped meanwhile has none */
            return page.status == CAIRN_E_NOT_FOUND ? CAIRN_OK : cairn_wrap(error, status, "table %s", table);
        }
        for (uint32_t i = 0; i < page.value_count && status == CAIRN_OK; i++) {
            status = add_record(list, table, &page.values[i], error);
        }
    }
    return status;
}

cairn_status cairn_txn_recover_all(cairn_client *client, cairn_txn_in_doubt **list, size_t *count, cairn_error *error)
{
    doubt_list found = {0};
    cairn_txn_in_doubt orphan;
    cairn_table_info *tables = NULL;
    size_t table_count = 0;
    cairn_status status = CAIRN_OK;

    /* Logs come first: an orphan may have no record in doubt left, but still votes and outcomes to delete. */
    for (uint32_t log = 0;
         status == CAIRN_OK && txn_log_next_orphan(client->target, &log, orphan.id, &orphan.origin);) {
        status = cairn_txn_recover(client, &orphan, error);
    }
    status = status == CAIRN_OK ? cairn_client_tables(client, &tables, &table_count, error) : status;
    for (size_t i = 0; i < table_count && status == CAIRN_OK; i++) {
        if (tables[i].record.mode == TB_PRIMARY_EAGER) {
            status = add_table(client, tables[i].name, &found, error);
        }
    }
    free(tables);
    *list = found.items;
    *count = 0;
    for (size_t i = 0; i < found.count && status == CAIRN_OK; i++) {
        status = cairn_txn_recover(client, &found.items[i], error);
        if (status == CAIRN_OK && found.items[i].fate != TXN_ENDED) {
            memmove(&found.items[(*count)++], &found.items[i], sizeof *found.items);
        }
    }
    return status;
}
