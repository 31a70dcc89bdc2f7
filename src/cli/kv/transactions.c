/* cairn kv transactions: those in doubt. Whose coordinator is dead are ended first, where the protocol
 * allows. */
#include "cli/kv/txn.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#define PAGE 1000

typedef struct doubt {
    char id[TXN_ID_BYTES];
    txn_origin origin;
} doubt;

typedef struct doubts {
    doubt *list;
    size_t count, room;
} doubts;

static int no_memory(void)
{
    fprintf(stderr, "cairn: kv: transactions: out of memory\n");
    return cairn_exit_code(CAIRN_E_NOMEM);
}

/* One that several tables have counts once. Records of an outcome hold nobody up. */
static int add(doubts *all, const char *table, const tb_value *value)
{
    size_t prefix = sizeof CM_RECORDS - 1;
    cm_record record;
    doubt one = {.id = ""};

    if (!cm_record_read(value->value, value->bytes, &record) || value->key_bytes >= prefix + TXN_ID_BYTES ||
        (record.state == CM_IN_DOUBT && !txn_origin_read(record.origin, record.origin_bytes, &one.origin))) {
        fprintf(stderr, "cairn: kv: table %s: the record %.*s is damaged\n", table, (int)value->key_bytes, value->key);
        return CAIRN_EXIT_DAMAGED;
    }
    (void)snprintf(one.id, sizeof one.id, "%.*s", (int)(value->key_bytes - prefix), value->key + prefix);
    for (size_t i = 0; i < all->count; i++) {
        if (strcmp(all->list[i].id, one.id) == 0) {
            return -1;
        }
    }
    if (record.state != CM_IN_DOUBT) {
        return -1;
    }
    if (all->count == all->room) {
        size_t room = all->room * 2 + 16;
        doubt *list = realloc(all->list, room * sizeof *list);

        if (list == NULL) {
            return no_memory();
        }
        all->list = list;
        all->room = room;
    }
    all->list[all->count++] = one;
    return -1;
}

static int read_table(kv *k, const char *table, doubts *all)
{
    char after[sizeof CM_RECORDS + TXN_ID_BYTES] = "";
    tb_answer answer = {.more = true};
    int code = -1;

    while (code < 0 && answer.more) {
        tb_question question = {.topic = TB_TOPIC_DATA, .at = TB_NOBODY};

        question.request = (tb_request){.level = TB_STRONG,
                                        .key = CM_RECORDS,
                                        .key_bytes = sizeof CM_RECORDS - 1,
                                        .prefix = true,
                                        .after = after,
                                        .after_bytes = strlen(after),
                                        .limit = PAGE};
        code = kv_table_call(k, table, &question, &answer, table);
        if (code < 0 && answer.status != CAIRN_OK) {
            return answer.status == CAIRN_E_NOT_FOUND ? -1 : kv_table_refused(&answer, table);
        }
        for (uint32_t i = 0; i < answer.value_count && code < 0; i++) {
            code = add(all, table, &answer.values[i]);
            (void)snprintf(after, sizeof after, "%.*s", (int)answer.values[i].key_bytes, answer.values[i].key);
        }
    }
    return code;
}

/* The tables that may have some. Their names are copied, since the next question takes the answer. */
static int read_tables(kv *k, doubts *all)
{
    cairn_question request = {.op = CAIRN_OP_READ, .flags = CAIRN_REQUEST_PREFIX, .key = TB_RECORDS};
    cairn_response response;
    char(*names)[TB_NAME_MAX + 1];
    size_t count = 0;
    int code = kv_call(k, &request, &response, "transactions");

    if (code < 0 && response.status != CAIRN_OK) {
        code = kv_refused(&response, "transactions");
    }
    if (code >= 0) {
        return code;
    }
    names = calloc(response.kv_count + 1, sizeof *names);
    for (size_t i = 0; names != NULL && i < response.kv_count; i++) {
        tb_record record;

        if (tb_record_decode(response.kvs[i].value, response.kvs[i].bytes, &record) &&
            record.mode == TB_PRIMARY_EAGER) {
            (void)snprintf(names[count++], sizeof *names, "%s", response.kvs[i].key + sizeof TB_RECORDS - 1);
        }
    }
    code = names == NULL ? no_memory() : -1;
    for (size_t i = 0; i < count && code < 0; i++) {
        code = read_table(k, names[i], all);
    }
    free(names);
    return code;
}

static int print_one(const kv *k, const doubt *d, txn_fate fate)
{
    const char *why = fate == TXN_BLOCKED ? "blocked" : "at work";
    struct timespec now;
    double age;

    (void)clock_gettime(CLOCK_REALTIME, &now);
    age = (double)now.tv_sec + (double)now.tv_nsec * 1e-9 - (double)d->origin.began * 1e-3;
    if (k->options->json) {
        json_t *object = json_object();
        json_t *tables = json_array();

        (void)json_object_set_new(object, "id", json_string(d->id));
        (void)json_object_set_new(object, "age", json_real(age));
        (void)json_object_set_new(object, "state", json_string(why));
        (void)json_object_set_new(object, "commit", json_string(d->origin.way == TXN_2PC ? "2pc" : "paxos"));
        for (uint32_t i = 0; i < d->origin.writers; i++) {
            (void)json_array_append_new(tables, json_string(d->origin.names[i]));
        }
        (void)json_object_set_new(object, "tables", tables);
        return kv_print_json(object, CAIRN_EXIT_OK);
    }
    printf("%s\t%.1f\t%s\t", d->id, age, why);
    for (uint32_t i = 0; i < d->origin.writers; i++) {
        printf("%s%s", i == 0 ? "" : " ", d->origin.names[i]);
    }
    (void)putchar('\n');
    return kv_flush(CAIRN_EXIT_OK);
}

/* Of these logs say what they were about, also when no table is in doubt any more. */
static int end_orphans(txn_line *line)
{
    const char *dir = line->k->options->dir;
    txn_origin origin;
    char id[TXN_ID_BYTES];
    txn_fate fate;
    int code = -1;

    for (uint32_t i = 0; txn_log_is_there(dir, i) && code < 0; i++) {
        if (txn_log_orphan(dir, i, id, &origin)) {
            code = txn_stand_in(line, id, &origin, &fate);
        }
    }
    return code;
}

int kv_transactions(kv *k)
{
    doubts all = {.list = NULL};
    txn_line line = {.questions = NULL};
    int code = txn_line_open(&line, k);

    code = code < 0 ? end_orphans(&line) : code;
    code = code < 0 ? read_tables(k, &all) : code;
    for (size_t i = 0; i < all.count && code < 0; i++) {
        txn_fate fate;

        code = txn_stand_in(&line, all.list[i].id, &all.list[i].origin, &fate);
        if (code < 0 && fate != TXN_ENDED) {
            int printed = print_one(k, &all.list[i], fate);

            code = printed == CAIRN_EXIT_OK ? -1 : printed;
        }
    }
    txn_line_close(&line);
    free(all.list);
    return code < 0 ? CAIRN_EXIT_OK : code;
}
