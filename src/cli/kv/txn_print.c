/* cairn kv txn: what came of it, and what it cost. */
#include "cli/kv/txn.h"

#include <inttypes.h>
#include <stdio.h>

static void print_costs(const txn *x, json_t *object)
{
    uint64_t n = x->lead.writers;
    const char *way = x->alone ? "one table" : x->way == TXN_2PC ? "two-phase commit" : "Paxos Commit";

    if (object != NULL) {
        (void)json_object_set_new(object, "protocol", json_string(way));
        kv_json_number(object, "written", n);
        kv_json_number(object, "read", x->parts.count - n);
        kv_json_number(object, "delays", x->lead.delays);
        kv_json_number(object, "messages", x->parts.messages);
        kv_json_number(object, "syncs", x->parts.syncs);
        return;
    }
    printf("protocol\t%s\n", way);
    printf("tables\t%" PRIu64 " written, %" PRIu64 " read\n", n, x->parts.count - n);
    printf("delays\t%" PRIu32 "\nmessages\t%" PRIu64 "\nsyncs\t%" PRIu64 "\n", x->lead.delays, x->parts.messages,
           x->parts.syncs);
}

static json_t *reads_of(const txn *x)
{
    json_t *reads = json_array();

    for (uint32_t i = 0; i < x->program.step_count; i++) {
        const txn_step *s = &x->program.steps[i];
        const txn_cell *c = &x->program.cells[s->cell];
        json_t *one = s->verb == TXN_GET ? json_object() : NULL;

        if (one != NULL) {
            (void)json_object_set_new(one, "table", json_string(x->program.tables[c->table]));
            kv_json_bytes(one, "key", c->key, strlen(c->key));
            (void)json_object_set_new(one, "found", json_boolean(s->result != NULL));
            if (s->result != NULL) {
                kv_json_bytes(one, "value", s->result, s->bytes);
            }
            (void)json_array_append_new(reads, one);
        }
    }
    return reads;
}

static int print_json(const txn *x, int code)
{
    json_t *object = json_object();

    (void)json_object_set_new(object, "committed", json_boolean(x->failed == NULL));
    if (x->failed != NULL) {
        (void)json_object_set_new(object, "failed", json_string(x->failed->text));
    } else {
        (void)json_object_set_new(object, "reads", reads_of(x));
    }
    kv_json_number(object, "tries", x->tries);
    if (x->k->options->explain) {
        print_costs(x, object);
    }
    return kv_print_json(object, code);
}

int txn_print(const txn *x)
{
    int code = x->failed == NULL ? CAIRN_EXIT_OK : CAIRN_EXIT_FAILURE;

    if (x->k->options->json) {
        return print_json(x, code);
    }
    if (x->failed != NULL) {
        const txn_cell *c = &x->program.cells[x->failed->cell];

        fprintf(stderr, "cairn: kv: txn: '%s' does not hold: nothing was done; %s%.*s\n", x->failed->text,
                c->there ? "the value is " : "there is no such key", c->there ? (int)c->bytes : 0,
                c->there ? c->value : "");
        return code;
    }
    for (uint32_t i = 0; i < x->program.step_count; i++) {
        const txn_step *s = &x->program.steps[i];
        const txn_cell *c = &x->program.cells[s->cell];

        if (s->verb == TXN_GET) {
            printf("%s/%s%s", x->program.tables[c->table], c->key, s->result == NULL ? "" : "\t");
            kv_print_bytes(s->result == NULL ? "" : s->result, s->bytes);
            (void)putchar('\n');
        }
    }
    if (x->k->options->explain) {
        print_costs(x, NULL);
    }
    return kv_flush(code);
}
