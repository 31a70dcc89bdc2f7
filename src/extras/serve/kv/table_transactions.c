/* Transactions over replicated tables. A worker is the coordinator, as `cairn kv txn` is.
 *
 *   {"operations": [{"op": "if", "table": "savings", "key": "ann", "is": ">=", "value": "30"},
 *                   {"op": "add", "table": "savings", "key": "ann", "value": "-30"}]}
 *
 * The record of an Idempotency-Key is in the store, so it cannot be written atomically with the
 * tables. Such a transaction therefore also writes a receipt, with its response, into its first
 * table. An attempt that finds the receipt changes nothing. */
#include "extras/serve/http/workers.h"
#include "extras/serve/kv/handlers.h"
#include "extras/serve/kv/idempotency.h"
#include "extras/tables/client/connection.h"
#include "extras/tables/client/txn_program.h"
#include "foundation/base/array.h"
#include "foundation/os/time.h"

#include <inttypes.h>
#include <stdio.h>

#define RECEIPTS        "cairn/receipt/"                /* then the time of the claim, so the oldest is first */
#define RECEIPT_LIFE_US (UINT64_C(2) * 86400 * 1000000) /* longer than that of the record */
#define RECEIPTS_SWEPT  4                               /* at most, for each that is written */

typedef struct table_request {
    cairn_client client;
    txn_program program;
    cairn_transaction_key *receipt; /* NULL: there is no Idempotency-Key */
    json_t *response;
} table_request;

static void free_request(void *resource)
{
    table_request *request = resource;

    json_decref(request->response);
    txn_program_free(&request->program);
    cairn_client_close(&request->client);
    free(request);
}

/* ---------------------------------------------------------------- the body */

/* Returns the position of a member's value in `names`, from 1, or 0. */
static int choice_of(const json_t *item, const char *member, const char *const *names, size_t count)
{
    const char *value = serve_json_get_string(item, member);

    for (size_t i = 0; value != NULL && i < count; i++) {
        if (strcmp(value, names[i]) == 0) {
            return (int)i + 1;
        }
    }
    return 0;
}

/* Returns what is wrong, or NULL. */
static const char *parse_step(const json_t *item, cairn_transaction *t, txn_step *step, cairn_error *error)
{
    static const char *const verbs[] = {"get", "put", "delete", "add", "append", "if"};
    static const char *const comparisons[] = {"=", "!=", "<", "<=", ">", ">=", "missing", "exists"};
    const char *table = serve_json_get_string(item, "table");
    const char *key = serve_json_get_string(item, "key");

    step->verb = (txn_verb)choice_of(item, "op", verbs, CAIRN_COUNT_OF(verbs));
    step->comparison = (txn_operator)choice_of(item, "is", comparisons, CAIRN_COUNT_OF(comparisons));
    step->operand = serve_json_get_string(item, "value");
    if (step->verb == 0 || table == NULL || key == NULL) {
        return "it needs `op` (get, put, delete, add, append or if), `table` and `key`";
    }
    if (step->verb == TXN_IF && step->comparison == 0) {
        return "a condition needs `is`: =, !=, <, <=, >, >=, missing or exists";
    }
    if (json_object_size(item) != 3U + (step->verb == TXN_IF) + (step->operand != NULL)) {
        return "it has an unknown member, or a `value` that is not a string";
    }
    if (!tb_name_is_good(table) || key[0] == '\0') {
        return "`table` is not the name of a table, or `key` is empty";
    }
    return cairn_transaction_add_key(t, table, key, strlen(key), &step->key, error) == CAIRN_OK ? txn_step_check(step)
                                                                                                : error->text;
}

static bool parse_operations(serve_request *r, const json_t *operations, txn_program *program)
{
    if (json_array_size(operations) == 0) {
        return serve_fail(r, SERVE_BAD_REQUEST, "`operations` must be an array that is not empty");
    }
    for (size_t i = 0; i < json_array_size(operations); i++) {
        txn_step *step = txn_program_add(program);
        cairn_error error;

        if (step == NULL) {
            return serve_out_of_memory(r) != NULL;
        }
        *step = (txn_step){.text = serve_printf(r, "operations[%zu]", i)};
        if (step->text == NULL) {
            return false;
        }
        const char *problem = parse_step(json_array_get(operations, i), program->transaction, step, &error);

        if (problem != NULL) {
            return serve_fail(r, SERVE_BAD_REQUEST, "%s: %s", step->text, problem);
        }
    }
    return true;
}

/* ---------------------------------------------------------------- receipts */

static bool add_receipt(serve_request *r, table_request *request)
{
    cairn_transaction *t = request->program.transaction;
    const char *name =
        serve_printf(r, RECEIPTS "%020" PRIu64 "-%" PRIu64, r->idempotency->claimed_at, r->idempotency->session);
    cairn_error error;

    return name != NULL &&
           (cairn_transaction_add_own_key(t, t->tables[0], name, strlen(name), &request->receipt, &error) == CAIRN_OK ||
            serve_fail(r, SERVE_BAD_REQUEST, "%s; an Idempotency-Key takes one key of the first table", error.text));
}

static cairn_status write_receipt(table_request *request, cairn_error *error)
{
    char *text = json_dumps(request->response, JSON_COMPACT);
    cairn_status status = CAIRN_OK;

    if (text == NULL) {
        status = cairn_fail(error, CAIRN_E_NOMEM, "out of memory");
    } else if (strlen(text) > TB_VALUE_MAX) {
        status =
            cairn_fail(error, CAIRN_E_INVALID,
                       "nothing was done: with an Idempotency-Key the response has at most %d bytes", TB_VALUE_MAX);
    } else {
        status = cairn_transaction_set(request->receipt, text, strlen(text), error);
    }
    free(text);
    return status;
}

/* A failure only leaves them for the next transaction. */
static void sweep_receipts(cairn_client *client, const char *table)
{
    cairn_scan scan = {.prefix = RECEIPTS, .limit = RECEIPTS_SWEPT};
    char oldest_kept[sizeof RECEIPTS + 20];
    char names[RECEIPTS_SWEPT][TB_KEY_MAX];
    tb_write deletes[RECEIPTS_SWEPT];
    tb_request sweep = {.writes = true, .write = deletes};
    tb_answer page;

    (void)snprintf(oldest_kept, sizeof oldest_kept, RECEIPTS "%020" PRIu64, (cairn_wall_ns() / 1000) - RECEIPT_LIFE_US);
    if (cairn_client_table_scan(client, table, TB_STRONG, NULL, &scan, &page, NULL) != CAIRN_OK) {
        return;
    }
    for (uint32_t i = 0; i < page.value_count && i < RECEIPTS_SWEPT; i++) {
        const tb_value *found = &page.values[i];

        if (found->key_bytes >= sizeof oldest_kept && found->key_bytes <= TB_KEY_MAX &&
            memcmp(found->key, oldest_kept, sizeof oldest_kept - 1) < 0) {
            deletes[sweep.write_count++] = (tb_write){.kind = TB_DELETE,
                                                      .key = memcpy(names[i], found->key, found->key_bytes),
                                                      .key_bytes = found->key_bytes};
        }
    }
    if (sweep.write_count > 0) {
        (void)cairn_client_table_access(client, table, &sweep, &page, NULL);
    }
}

/* ---------------------------------------------------------------- the transaction */

static json_t *response_json(const txn_program *program)
{
    if (program->failed != NULL) {
        return json_pack("{s:b, s:I, s:[]}", "committed", false, "failed",
                         (json_int_t)(program->failed - program->steps), "reads");
    }
    json_t *reads = json_array();

    for (const txn_step *step = program->steps; step < program->steps + program->count; step++) {
        if (step->verb == TXN_GET) {
            json_t *read = json_pack("{s:s, s:s, s:b}", "table", step->key->table, "key", step->key->name, "found",
                                     step->result != NULL);

            if (step->result != NULL) {
                serve_json_set_bytes(read, "value", step->result, step->result_bytes);
            }
            (void)json_array_append_new(reads, read);
        }
    }
    return json_pack("{s:b, s:o}", "committed", true, "reads", reads);
}

static cairn_status attempt(table_request *request, cairn_error *error)
{
    const cairn_transaction_key *receipt = request->receipt;
    cairn_status status = cairn_transaction_read(request->program.transaction, error);

    json_decref(request->response);
    request->response = NULL;
    if (status == CAIRN_OK && receipt != NULL && receipt->exists) {
        request->response = json_loadb(receipt->value, receipt->bytes, JSON_ALLOW_NUL, NULL);
    } else if (status == CAIRN_OK && (status = txn_program_run(&request->program, error)) == CAIRN_OK) {
        request->response = response_json(&request->program);
        status = receipt != NULL ? write_receipt(request, error) : CAIRN_OK;
    }
    return status == CAIRN_OK ? cairn_transaction_commit(request->program.transaction, error) : status;
}

static serve_problem problem_of(cairn_status status)
{
    if (status == CAIRN_E_INVALID) { /* a missing table, or a value that does not suit its operation */
        return SERVE_CONFLICT;
    }
    if (status == CAIRN_E_NOT_FOUND) {
        return SERVE_NO_JOB;
    }
    return status == CAIRN_E_TIMEOUT || status == CAIRN_E_PEER ? SERVE_UNAVAILABLE : SERVE_INTERNAL;
}

static void coordinate(serve_request *r, void *state)
{
    table_request *request = state;
    cairn_transaction *t = request->program.transaction;
    const double left = r->deadline - cairn_monotonic();
    cairn_error error;
    cairn_status status = left > 0 ? cairn_client_open(&request->client, r->dir, left, &error)
                                   : cairn_fail(&error, CAIRN_E_TIMEOUT, "nothing was done: the server is busy");

    while (status == CAIRN_OK && (status = attempt(request, &error)) == CAIRN_OK && !t->committed) {
        status = cairn_transaction_back_off(t, &error);
    }
    if (!t->committed) {
        serve_fail(r, problem_of(status), "%s", error.text);
        return;
    }
    if (request->receipt != NULL) {
        sweep_receipts(&request->client, t->tables[0]);
    }
    serve_respond_json(r, 200, json_incref(request->response));
}

void serve_table_transactions_post(serve_request *r)
{
    static const char *const protocols[] = {"2pc", "paxos"};
    const json_t *body = serve_json_body(r);
    const int protocol = choice_of(body, "commit", protocols, CAIRN_COUNT_OF(protocols));

    if (body == NULL) {
        return;
    }
    if (protocol == 0 && json_object_get(body, "commit") != NULL) {
        serve_fail(r, SERVE_BAD_REQUEST, "`commit` must be 2pc or paxos");
        return;
    }
    table_request *request = calloc(1, sizeof *request);

    if (request == NULL) {
        (void)serve_out_of_memory(r);
        return;
    }
    if (!serve_on_free(r, free_request, request)) {
        return;
    }
    request->program.transaction = cairn_transaction_new(&request->client, protocol == 2 ? TXN_PAXOS : TXN_2PC);
    if (request->program.transaction == NULL) {
        (void)serve_out_of_memory(r);
    } else if (parse_operations(r, json_object_get(body, "operations"), &request->program) &&
               (r->idempotency == NULL || add_receipt(r, request))) {
        serve_defer(r, SERVE_TRANSACTION_POOL, coordinate, NULL, request);
    }
}
