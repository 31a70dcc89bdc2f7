#include "extras/tables/client/core/table.h"

#include "foundation/base/array.h"
#include "foundation/os/host.h"
#include "foundation/os/time.h"

#include <math.h>
#include <stdio.h>

#define TIMEOUT_MS 400 /* a rank responds within this time, if only that it has no result yet */
#define PAGE_KEYS  1000

/* --- Requests --- */

/* A table's request and result travel inside those of the store. */
static cairn_status submit(cairn_client *client, unsigned slot, const char *table, tb_question request,
                           cairn_error *error)
{
    cairn_pack pack = {0};

    if (!tb_name_is_good(table)) {
        return cairn_fail(error, CAIRN_E_INVALID, "'%s' is not the name of a table", table);
    }
    strcpy(request.table, table);
    if (request.topic == TB_TOPIC_DATA && request.request.writes) { /* the replicas recognise a repeat by these */
        if (client->writer_id == 0 && cairn_random(&client->writer_id, sizeof client->writer_id, error) != CAIRN_OK) {
            return CAIRN_E_IO;
        }
        request.request.client = client->writer_id;
        request.request.sequence = ++client->writes;
    }
    tb_question_encode(&pack, &request);
    const cairn_question outer = {.op = CAIRN_OP_TABLE, .value = pack.data, .bytes = pack.bytes};
    const cairn_status status = cairn_pack_ok(&pack) ? cairn_client_submit(client, slot, &outer, error)
                                                     : cairn_fail(error, CAIRN_E_NOMEM, "out of memory");

    free(pack.data);
    return status;
}

static const char *reason_of(const tb_answer *result)
{
    return result->text[0] != '\0' ? result->text : cairn_status_text(result->status);
}

static cairn_status next(cairn_client *client, double deadline, bool repeats, cairn_reply *reply, cairn_error *error)
{
    const cairn_response *outer = &reply->response;
    tb_answer *result = &reply->table;

    for (;;) {
        const cairn_status status = cairn_client_next(client, deadline, NULL, 0, reply, error);

        if (status != CAIRN_OK || reply->op != CAIRN_OP_TABLE) {
            return status;
        }
        if (outer->status != CAIRN_OK) {
            *result = (tb_answer){.status = outer->status, .text = outer->text};
        } else if (outer->kv_count != 1 ||
                   !tb_answer_decode(outer->kvs[0].value, outer->kvs[0].bytes, result, &client->table_values)) {
            return cairn_fail(error, CAIRN_E_INVALID, "the rank that responded uses an unknown protocol");
        }
        if (!repeats ||
            (result->status != CAIRN_E_AGAIN && result->status != CAIRN_E_PEER && result->status != CAIRN_E_BUSY)) {
            return CAIRN_OK;
        }
        cairn_client_repeat(client, reply->slot, reason_of(result));
    }
}

cairn_status cairn_client_table_submit(cairn_client *client, unsigned slot, const char *table,
                                       const tb_request *request, cairn_error *error)
{
    const tb_question data = {.topic = TB_TOPIC_DATA, .at = TB_NOBODY, .patience = TIMEOUT_MS, .request = *request};

    return submit(client, slot, table, data, error);
}

cairn_status cairn_client_table_next(cairn_client *client, double deadline, cairn_reply *reply, cairn_error *error)
{
    return next(client, deadline, true, reply, error);
}

cairn_status cairn_client_table_refusal(const tb_answer *result, cairn_error *error)
{
    const bool keeps_status = result->status == CAIRN_E_FULL || result->status == CAIRN_E_CORRUPT;

    return cairn_fail(error, keeps_status ? result->status : CAIRN_E_INVALID, "%s", reason_of(result));
}

cairn_status cairn_client_table_check(const tb_answer *result, cairn_error *error)
{
    const cairn_status status = result->status;

    /* CAIRN_E_NOT_FOUND with a text is about the table itself. */
    if (status == CAIRN_OK || status == CAIRN_E_MISMATCH || (status == CAIRN_E_NOT_FOUND && result->text[0] == '\0')) {
        return CAIRN_OK;
    }
    return cairn_client_table_refusal(result, error);
}

cairn_status cairn_client_table_call(cairn_client *client, const char *table, const tb_question *request,
                                     tb_answer *result, cairn_error *error)
{
    const bool repeats = request->at == TB_NOBODY;
    const double left_ms = (client->deadline - cairn_monotonic()) * 1000.0;
    tb_question timed = *request;
    cairn_reply reply;

    /* The reason for a delay is to arrive before the deadline. */
    timed.patience = repeats ? (uint32_t)fmax(1.0, fmin(0.6 * left_ms, TIMEOUT_MS)) : TIMEOUT_MS;
    cairn_status status = submit(client, 0, table, timed, error);

    status = status == CAIRN_OK ? next(client, client->deadline, repeats, &reply, error) : status;
    *result = status == CAIRN_OK ? reply.table : (tb_answer){.status = CAIRN_E_AGAIN, .text = ""};
    return status;
}

cairn_status cairn_client_table_access(cairn_client *client, const char *table, const tb_request *request,
                                       tb_answer *result, cairn_error *error)
{
    const tb_question data = {.topic = TB_TOPIC_DATA, .at = TB_NOBODY, .request = *request};
    const cairn_status status = cairn_client_table_call(client, table, &data, result, error);

    return status == CAIRN_OK ? cairn_client_table_check(result, error) : status;
}

cairn_status cairn_client_table_scan(cairn_client *client, const char *table, tb_level level, const tb_token *token,
                                     cairn_scan *scan, tb_answer *page, cairn_error *error)
{
    const tb_request request = {.level = level,
                                .token = token,
                                .key = scan->prefix,
                                .key_bytes = strlen(scan->prefix),
                                .prefix = true,
                                .after = scan->last_bytes > 0 ? scan->last : NULL,
                                .after_bytes = scan->last_bytes,
                                .limit = cairn_scan_page_size(scan, PAGE_KEYS)};
    const cairn_status status = cairn_client_table_access(client, table, &request, page, error);

    if (status == CAIRN_OK) {
        const tb_value last = page->value_count > 0 ? page->values[page->value_count - 1] : (tb_value){.key = ""};

        cairn_scan_advance(scan, page->value_count, last.key, last.key_bytes, page->more && page->value_count > 0);
    }
    return status;
}

/* --- Tables in the store --- */

static cairn_status decode_record(const cairn_kv *entry, tb_record *record, cairn_error *error)
{
    if (strlen(entry->key) >= sizeof TB_RECORDS + TB_NAME_MAX ||
        !tb_record_decode(entry->value, entry->bytes, record)) {
        return cairn_fail(error, CAIRN_E_INVALID, "%s was written by another version of Cairn", entry->key);
    }
    return CAIRN_OK;
}

cairn_status cairn_client_table_describe(cairn_client *client, const char *table, tb_record *record, cairn_error *error)
{
    char key[sizeof TB_RECORDS + TB_NAME_MAX + 1]; /* a name that is too long stays too long */
    cairn_response response;

    (void)snprintf(key, sizeof key, TB_RECORDS "%s", table);
    const cairn_status status = cairn_client_get(client, key, &response, error);
    if (status != CAIRN_OK) {
        return status;
    }
    return response.kv_count > 0 ? decode_record(&response.kvs[0], record, error)
                                 : cairn_fail(error, CAIRN_E_INVALID, "there is no such table");
}

cairn_status cairn_client_tables(cairn_client *client, cairn_table_info **tables, size_t *count, cairn_error *error)
{
    cairn_scan scan = {.prefix = TB_RECORDS};
    cairn_status status = CAIRN_OK;
    size_t capacity = 0;

    *tables = NULL;
    *count = 0;
    while (status == CAIRN_OK && !scan.done) {
        cairn_response page;

        status = cairn_client_scan(client, &scan, &page, error);
        for (size_t i = 0; status == CAIRN_OK && i < page.kv_count; i++) {
            cairn_table_info *table = CAIRN_APPEND(*tables, *count, capacity);

            if (table == NULL) {
                return cairn_fail(error, CAIRN_E_NOMEM, "out of memory");
            }
            (void)snprintf(table->name, sizeof table->name, "%s", page.kvs[i].key + strlen(TB_RECORDS));
            status = decode_record(&page.kvs[i], &table->record, error);
        }
    }
    return status;
}
