/* Questions that the consensus store answers: a table is created or dropped, or is not known here. */
#include "extras/tables/rank/tables_parts.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define TELL_US UINT64_C(1000000) /* a drop waits so long for a silent process */

typedef struct record_key {
    char text[sizeof TB_RECORDS + TB_NAME_MAX];
} record_key;

static record_key key_of(const char *table)
{
    record_key key;

    (void)snprintf(key.text, sizeof key.text, TB_RECORDS "%s", table);
    return key;
}

static void ask_store(cairn_process *p, table_ask *a, const cairn_question *question, cairn_asked asked)
{
    a->state = ASK_LOOKS;
    a->again = UINT64_MAX;
    if (cairn_consensus_ask(p, question, asked, a, &a->store_tag) != CAIRN_OK) {
        const tb_answer answer = {
            .status = CAIRN_E_AGAIN, .text = "the coordination service is busy", .elsewhere = TB_NOBODY};

        a->store_tag = 0;
        tables_put_off(p, a, &answer);
    }
}

static const tb_answer not_served = {
    .status = CAIRN_E_AGAIN, .text = "the coordination service does not answer", .elsewhere = TB_NOBODY};
static const tb_answer not_yet = {
    .status = CAIRN_E_AGAIN, .text = "the table is being created or changed", .elsewhere = TB_NOBODY};

/* in_doubt: it is to be dropped, and an earlier try had no answer. */
static void say_none(table_ask *a)
{
    const tb_answer dropped = {.text = "", .elsewhere = TB_NOBODY};

    if (a->in_doubt) {
        tables_give(a->process, a, &dropped);
    } else {
        tables_refuse(a->process, a, CAIRN_E_NOT_FOUND, "there is no such table");
    }
}

/* This process does not know the table: there is none, or it has not heard of it yet. */
static void on_looked(void *context, const cairn_response *response)
{
    table_ask *a = context;

    a->store_tag = 0;
    if (response->status == CAIRN_E_NOT_FOUND) {
        say_none(a);
    } else {
        tables_put_off(a->process, a, response->status == CAIRN_OK ? &not_yet : &not_served);
    }
}

void tables_ask_look(cairn_process *p, table_ask *a, const char *table)
{
    record_key key = key_of(table);
    const cairn_question question = {.op = CAIRN_OP_READ, .key = key.text};

    ask_store(p, a, &question, on_looked);
}

/* A table that is there already, and is the same, was perhaps created by this very question. */
static void on_created(void *context, const cairn_response *response)
{
    table_ask *a = context;
    cairn_process *p = a->process;
    tb_answer answer = {.text = "", .elsewhere = TB_NOBODY};
    tb_question question;
    tb_record there;

    a->store_tag = 0;
    if (response->status != CAIRN_OK) {
        tables_put_off(p, a, &not_served);
        return;
    }
    if (response->held) {
        tables_give(p, a, &answer);
        return;
    }
    if (!tb_question_decode(a->data, a->bytes, &question, &p->tables->parts) || response->kv_count == 0 ||
        !tb_record_decode(response->kvs[0].value, response->kvs[0].bytes, &there)) {
        tables_refuse(p, a, CAIRN_E_MISMATCH, "there is a table of that name");
    } else if (there.mode != question.mode || there.merge != question.merge || there.copies != question.copies ||
               strcmp(there.command, question.command) != 0) {
        tables_refuse(p, a, CAIRN_E_MISMATCH, "there is a table of that name: %s%s%s", tb_mode_name(there.mode),
                      there.command[0] == '\0' ? "" : ", merged by ", there.command);
    } else {
        tables_give(p, a, &answer);
    }
}

void tables_ask_create(cairn_process *p, table_ask *a, const tb_question *question)
{
    record_key key = key_of(question->table);
    tb_record record = {.mode = question->mode, .merge = question->merge, .copies = question->copies};
    const cairn_compare none = {.kind = CAIRN_COMPARE_CREATED, .key = key.text};
    cairn_do put = {.kind = CAIRN_DO_PUT, .key = key.text};
    const cairn_do get = {.kind = CAIRN_DO_GET, .key = key.text};
    cairn_question txn = {.op = CAIRN_OP_TXN, .flags = CAIRN_REQUEST_REPEAT};
    cairn_pack pack = {0};

    if (tb_core_of(question->mode) == NULL) {
        tables_refuse(p, a, CAIRN_E_STATE, "this version has no tables that are %s", tb_mode_name(question->mode));
        return;
    }
    memcpy(record.command, question->command, strlen(question->command) + 1);
    record.view.primary = TB_NOBODY; /* epoch 0: those that meet it choose the first view */
    tb_record_encode(&pack, &record);
    put.value = pack.data;
    put.bytes = pack.bytes;
    txn.txn = (cairn_txn){
        .compares = &none, .compare_count = 1, .then = &put, .then_count = 1, .otherwise = &get, .otherwise_count = 1};
    if (cairn_pack_ok(&pack)) {
        ask_store(p, a, &txn, on_created);
    } else {
        tables_refuse(p, a, CAIRN_E_NOMEM, "out of memory");
    }
    free(pack.data);
}

void tables_end_drop(cairn_process *p, table_ask *a)
{
    tables_give(p, a, &(tb_answer){.text = "", .elsewhere = TB_NOBODY});
}

static void note_dropped(cairn_process *p, uint64_t created)
{
    table_copy *c = tables_find_created(p, created);

    if (c != NULL) {
        c->dropped = true;
        p->tables->changes++;
    }
}

/* The others learn of the drop from the store, but later. A copy that does not know of it yet would
 * acknowledge a write that is meant for the next table of that name. So they are told first. */
static void tell_dropped(cairn_process *p, table_ask *a)
{
    uint8_t word[sizeof a->created];
    cairn_pack pack = {.data = word, .room = sizeof word};

    cairn_pack_u64(&pack, a->created);
    note_dropped(p, a->created);
    a->state = ASK_TELLS;
    a->again = cairn_now_us() + TELL_US;
    for (uint32_t to = 0; to < p->count; to++) {
        a->untold += to != p->self && p->tables->ended[to] == 0;
    }
    tables_send(p, CAIRN_TO_PROCESSES, SPEECH_DROPPED, a->tag, word, sizeof word);
    if (a->untold == 0) {
        tables_end_drop(p, a);
    }
}

void tables_hear_dropped(cairn_process *p, uint32_t from, uint64_t tag, const void *data, size_t bytes)
{
    note_dropped(p, cairn_unpack_u64(&(cairn_unpack){.data = data, .bytes = bytes}));
    tables_send(p, from, SPEECH_KNOWS_DROP, tag, NULL, 0);
}

void tables_hear_knows_drop(cairn_process *p, uint32_t from, uint64_t tag)
{
    table_ask *a = tables_ask_find(p->tables, tag);

    if (a != NULL && a->state == ASK_TELLS && p->tables->ended[from] == 0 && --a->untold == 0) {
        tables_end_drop(p, a);
    }
}

static void on_dropped(void *context, const cairn_response *response)
{
    table_ask *a = context;

    a->store_tag = 0;
    if (response->status != CAIRN_OK) {
        a->in_doubt = true;
        tables_put_off(a->process, a, &not_served);
    } else if (response->held) {
        tell_dropped(a->process, a);
    } else {
        say_none(a);
    }
}

/* With the signs of its copies. Nobody says one for a table that is no more (session.c). */
void tables_ask_drop(cairn_process *p, table_ask *a, const tb_question *question)
{
    const table_copy *c = tables_find(p, question->table);
    record_key key = key_of(question->table);
    char signs[SIGN_BYTES];

    if (c == NULL) {
        tables_ask_look(p, a, question->table);
        return;
    }
    tables_sign_prefix(signs, c);
    const cairn_compare same = {.kind = CAIRN_COMPARE_CREATED, .key = key.text, .number = c->created};
    const cairn_do gone[] = {{.kind = CAIRN_DO_DELETE, .key = key.text},
                             {.kind = CAIRN_DO_DELETE_PREFIX, .key = signs}};
    const cairn_question txn = {.op = CAIRN_OP_TXN,
                                .flags = CAIRN_REQUEST_REPEAT,
                                .txn = {.compares = &same, .compare_count = 1, .then = gone, .then_count = 2}};

    a->created = c->created;
    ask_store(p, a, &txn, on_dropped);
}
