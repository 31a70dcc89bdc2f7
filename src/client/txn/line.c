/* cairn kv txn: many questions at once, each asked until it has an answer that is one. */
#include "cli/kv/txn.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>

#define SLOTS         (SLOT_KEY + TXN_KEYS_MAX)
#define PATIENCE_MS   400 /* a table answers within this time, if only that it cannot yet */
#define PAUSE_SECONDS 0.01

int txn_line_open(txn_line *line, kv *k)
{
    cairn_error error;

    *line = (txn_line){.k = k, .questions = calloc(SLOTS, sizeof(txn_question))};
    cairn_client_close(k->client);
    if (line->questions == NULL ||
        cairn_client_open_wide(&k->client, k->options->dir, SLOTS, false, &error) != CAIRN_OK) {
        k->client = NULL;
        free(line->questions);
        line->questions = NULL;
        fprintf(stderr, "cairn: kv: out of memory\n");
        return cairn_exit_code(CAIRN_E_NOMEM);
    }
    return -1;
}

void txn_line_close(txn_line *line)
{
    for (uint32_t i = 0; line->questions != NULL && i < SLOTS; i++) {
        free(line->questions[i].about_table.data);
    }
    free(line->questions);
    line->questions = NULL;
}

static int ask(txn_line *line, uint32_t slot)
{
    txn_question *q = &line->questions[slot];
    cairn_question about = {.op = CAIRN_OP_TABLE, .value = q->about_table.data, .bytes = q->about_table.bytes};
    bool is_table = q->store.op == 0;

    line->open += !q->open;
    q->open = true;
    q->again = INFINITY;
    if (!cairn_pack_ok(&q->about_table) ||
        cairn_client_ask(line->k->client, slot, is_table ? &about : &q->store, false) != CAIRN_OK) {
        return kv_no_answer(line->k, CAIRN_E_NOMEM, "asking");
    }
    return -1;
}

int txn_ask_store(txn_line *line, uint32_t slot, const cairn_question *question)
{
    line->questions[slot].store = *question;
    return ask(line, slot);
}

/* A write bears who asks, so that it is done once however often it is asked. */
int txn_ask_table(txn_line *line, uint32_t slot, const char *table, const tb_request *request)
{
    txn_question *q = &line->questions[slot];
    tb_question question = {.topic = TB_TOPIC_DATA, .at = TB_NOBODY, .patience = PATIENCE_MS, .request = *request};

    (void)snprintf(question.table, sizeof question.table, "%s", table);
    if (request->writes) {
        question.request.sequence = 1;
        if (getrandom(&question.request.client, sizeof question.request.client, 0) !=
            (ssize_t)sizeof question.request.client) {
            return kv_no_answer(line->k, CAIRN_E_IO, "random numbers");
        }
    }
    q->store.op = 0;
    q->about_table.bytes = 0;
    tb_question_encode(&q->about_table, &question);
    return ask(line, slot);
}

void txn_withdraw(txn_line *line, uint32_t slot)
{
    if (line->questions[slot].open) {
        line->questions[slot].open = false;
        line->open--;
        cairn_client_withdraw(line->k->client, slot);
    }
}

static bool is_passing(cairn_status status)
{
    return status == CAIRN_E_AGAIN || status == CAIRN_E_PEER || status == CAIRN_E_BUSY;
}

/* An answer about a table is inside of one of the store. */
static cairn_status take(txn_line *line, txn_answer *answer)
{
    txn_question *q = &line->questions[answer->slot];
    cairn_status status = answer->store.status;

    if (q->store.op == 0 && status == CAIRN_OK) {
        if (answer->store.kv_count != 1 || !tb_answer_decode(answer->store.kvs[0].value, answer->store.kvs[0].bytes,
                                                             &answer->table, &line->k->table_values)) {
            return CAIRN_E_CORRUPT;
        }
        status = answer->table.status;
    } else if (q->store.op == 0) {
        answer->table = (tb_answer){.status = status, .text = answer->store.text};
    }
    if (is_passing(status)) {
        q->again = cairn_client_now() + PAUSE_SECONDS;
        return CAIRN_E_AGAIN;
    }
    q->open = false;
    line->open--;
    return CAIRN_OK;
}

/* Ask again what was put off; *next gets when there is more of that. */
static int ask_again(txn_line *line, double *next)
{
    double now = cairn_client_now();
    int code = -1;

    *next = INFINITY;
    for (uint32_t i = 0; i < SLOTS && code < 0; i++) {
        txn_question *q = &line->questions[i];

        if (q->open && q->again <= now) {
            code = ask(line, i);
        } else if (q->open) {
            *next = fmin(*next, q->again);
        }
    }
    return code;
}

cairn_status txn_next(txn_line *line, double until, txn_answer *answer)
{
    for (;;) {
        cairn_status status;
        double next;
        unsigned slot;

        if (ask_again(line, &next) >= 0) {
            return CAIRN_E_NOMEM;
        }
        status = cairn_client_wait(line->k->client, fmin(until, next), NULL, 0, &slot, &answer->store);
        if (status == CAIRN_OK) {
            answer->slot = slot;
            status = take(line, answer);
        } else if (status == CAIRN_E_TIMEOUT && next < until) {
            continue;
        }
        if (status != CAIRN_E_AGAIN) {
            return status;
        }
    }
}
