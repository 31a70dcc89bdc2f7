/* cairn kv txn, and cairn kv transactions. */
#include "extras/tables/cli/kv/txn.h"

#include "extras/tables/client/txn/recovery.h"

/* --- txn --- */

/* Prints them if `object` is NULL. */
static void explain_costs(const cairn_transaction *t, json_t *object)
{
    const txn_origin *origin = &t->group.origin;
    const txn_costs *costs = &t->group.costs;
    const char *protocol = t->single_request             ? "one table"
                           : origin->protocol == TXN_2PC ? "two-phase commit"
                                                         : "Paxos Commit";

    if (object == NULL) {
        printf("protocol\t%s\ntables\t%" PRIu32 " written, %" PRIu32 " read\n", protocol, origin->writers,
               origin->count - origin->writers);
        printf("delays\t%" PRIu64 "\nmessages\t%" PRIu64 "\nsyncs\t%" PRIu64 "\n", costs->delays, costs->messages,
               costs->syncs);
        return;
    }
    kv_json_text(object, "protocol", protocol);
    kv_json_number(object, "written", origin->writers);
    kv_json_number(object, "read", origin->count - origin->writers);
    kv_json_number(object, "delays", costs->delays);
    kv_json_number(object, "messages", costs->messages);
    kv_json_number(object, "syncs", costs->syncs);
}

static json_t *results_json(const txn_program *p)
{
    json_t *results = json_array();

    for (const txn_step *s = p->steps; s < p->steps + p->count; s++) {
        if (s->verb == TXN_GET) {
            json_t *entry = kv_txn_key_json(s->key);

            kv_json_bool(entry, "found", s->result != NULL);
            if (s->result != NULL) {
                cairn_json_bytes(entry, "value", s->result, s->result_bytes);
            }
            (void)json_array_append_new(results, entry);
        }
    }
    return results;
}

static int print_results(const kv *k, const txn_program *p)
{
    const txn_step *failed = p->failed;
    json_t *object = NULL;

    if (k->options.json) {
        object = failed == NULL ? json_pack("{s:b, s:o}", "committed", true, "reads", results_json(p))
                                : json_pack("{s:b}", "committed", false);
        if (failed != NULL) {
            kv_json_text(object, "failed", failed->text);
        }
        kv_json_number(object, "tries", p->transaction->attempts);
    } else if (failed != NULL) {
        return kv_report(CAIRN_EXIT_FAILURE, "txn: '%s' does not hold: nothing was done; %s%s", failed->text,
                         failed->key->exists ? "the value is " : "there is no such key",
                         failed->key->exists ? failed->key->value : "");
    }
    for (const txn_step *s = p->steps; s < p->steps + p->count && !k->options.json; s++) {
        if (s->verb == TXN_GET) {
            printf("%s/%s%s", s->key->table, s->key->name, s->result == NULL ? "" : "\t");
            kv_print_bytes(s->result, s->result_bytes);
            (void)putchar('\n');
        }
    }
    if (k->options.explain) {
        explain_costs(p->transaction, object);
    }
    return k->options.json ? kv_print_json(object, failed == NULL ? CAIRN_EXIT_OK : CAIRN_EXIT_FAILURE)
                           : kv_flush(CAIRN_EXIT_OK);
}

/* It has committed if p->transaction->committed says so, even after a failure to record that. */
static int attempt(kv *k, txn_program *p)
{
    cairn_transaction *t = p->transaction;

    (void)kv_record_begin(k, NULL);
    if (cairn_transaction_read(t, &k->error) != CAIRN_OK) {
        return kv_fail(k, "txn");
    }
    json_t *reads = kv_record_txn_reads(k, p);
    int code = txn_program_run(p, &k->error) == CAIRN_OK ? kv_record_txn_begin(k, p)
                                                         : kv_report(CAIRN_EXIT_FAILURE, "txn: %s", k->error.text);

    if (code == CAIRN_EXIT_OK && cairn_transaction_commit(t, &k->error) != CAIRN_OK) {
        code = t->log_failed ? kv_report(CAIRN_EXIT_CANNOT_WRITE, "%s", k->error.text) : kv_fail(k, "txn");
    }
    code = code == CAIRN_EXIT_OK ? kv_record_txn_end(k, p, reads) : code;
    json_decref(reads);
    return code;
}

int kv_txn(kv *k)
{
    const txn_protocol protocol = strcmp(k->options.commit, "paxos") == 0 ? TXN_PAXOS : TXN_2PC;
    cairn_transaction *t = cairn_transaction_new(&k->client, protocol);
    txn_program program = {.transaction = t};
    char *input = NULL;

    if (t == NULL) {
        return kv_report(CAIRN_EXIT_FAILURE, "txn: out of memory");
    }
    int code = kv_program_parse(k, &program, &input);

    if (code == CAIRN_EXIT_OK && k->options.explain && protocol == TXN_PAXOS &&
        cairn_transaction_count_acceptors(t, &k->error) != CAIRN_OK) {
        code = kv_fail(k, "txn");
    }
    while (code == CAIRN_EXIT_OK && (code = attempt(k, &program)) == CAIRN_EXIT_OK && !t->committed) {
        code = cairn_transaction_back_off(t, &k->error) == CAIRN_OK ? CAIRN_EXIT_OK : kv_fail(k, "txn");
    }
    if (t->committed) {
        const int printed = print_results(k, &program);

        code = code == CAIRN_EXIT_OK ? printed : code;
    }
    txn_program_free(&program);
    free(input);
    return code;
}

/* --- transactions --- */

static int print_in_doubt(const kv *k, const cairn_txn_in_doubt *t)
{
    const char *state = t->fate == TXN_BLOCKED ? "blocked" : "at work";
    const txn_origin *origin = &t->origin;

    if (k->options.json) {
        json_t *tables = json_array();

        for (uint32_t i = 0; i < origin->writers; i++) {
            (void)json_array_append_new(tables, json_string(origin->tables[i]));
        }
        return kv_print_json(json_pack("{s:s, s:f, s:s, s:s, s:o}", "id", t->id, "age", txn_origin_age(origin), "state",
                                       state, "commit", txn_protocol_name(origin->protocol), "tables", tables),
                             CAIRN_EXIT_OK);
    }
    printf("%s\t%.1f\t%s", t->id, txn_origin_age(origin), state);
    for (uint32_t i = 0; i < origin->writers; i++) {
        printf("%c%s", i == 0 ? '\t' : ' ', origin->tables[i]);
    }
    (void)putchar('\n');
    return kv_flush(CAIRN_EXIT_OK);
}

int kv_transactions(kv *k)
{
    cairn_txn_in_doubt *list;
    size_t count;
    const cairn_status status = cairn_txn_recover_all(&k->client, &list, &count, &k->error);
    int code = CAIRN_EXIT_OK;

    for (size_t i = 0; i < count && code == CAIRN_EXIT_OK; i++) {
        code = print_in_doubt(k, &list[i]);
    }
    free(list);
    return status == CAIRN_OK ? code : kv_fail(k, "transactions");
}
