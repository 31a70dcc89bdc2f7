/* What is asked of a table, and of its record in the store: see kv/table.h. */
#include "cli/kv/table.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/random.h>

#define PAUSE_SECONDS 0.01
#define LAST_SECONDS  0.15 /* too little to ask once more: the last answer says why there is none */

int kv_table_refused(const tb_answer *answer, const char *what)
{
    fprintf(stderr, "cairn: kv: %s: %s\n", what,
            answer->text != NULL && answer->text[0] != '\0' ? answer->text : cairn_status_text(answer->status));
    switch (answer->status) {
    case CAIRN_E_AGAIN:
    case CAIRN_E_PEER:
        return CAIRN_EXIT_AGAIN;
    case CAIRN_E_FULL:
    case CAIRN_E_CORRUPT:
        return cairn_exit_code(answer->status);
    default:
        return CAIRN_EXIT_FAILURE;
    }
}

static bool is_passing(const tb_answer *answer)
{
    return answer->status == CAIRN_E_AGAIN || answer->status == CAIRN_E_PEER;
}

int kv_table_ask_once(kv *k, cairn_question *request, tb_answer *answer, const char *what)
{
    cairn_response response;
    int code = kv_call(k, request, &response, what);

    if (code >= 0) {
        return code;
    }
    if (response.status != CAIRN_OK) {
        return kv_refused(&response, what);
    }
    if (response.kv_count != 1 ||
        !tb_answer_decode(response.kvs[0].value, response.kvs[0].bytes, answer, &k->table_values)) {
        fprintf(stderr, "cairn: kv: %s: the process that was asked speaks another language\n", what);
        return CAIRN_EXIT_FAILURE;
    }
    return -1;
}

/* Less than there is, so that it is said in time that there is no answer. */
static uint32_t patience(const kv *k)
{
    double left = (k->until - cairn_client_now()) * 600.0;

    return left > KV_TABLE_ASK_MS ? KV_TABLE_ASK_MS : left > 1.0 ? (uint32_t)left : 1;
}

int kv_table_call(kv *k, const char *table, tb_question *question, tb_answer *answer, const char *what)
{
    cairn_question request = {.op = CAIRN_OP_TABLE};
    cairn_pack pack = {0};
    bool in_doubt = false;
    int code = -1;

    *answer = (tb_answer){.status = CAIRN_E_AGAIN};
    (void)snprintf(question->table, sizeof question->table, "%s", table);
    if (question->topic == TB_TOPIC_DATA && question->request.writes) {
        question->request.sequence = 1;
        if (getrandom(&question->request.client, sizeof question->request.client, 0) !=
            (ssize_t)sizeof question->request.client) {
            return kv_no_answer(k, CAIRN_E_IO, "random numbers");
        }
    }
    while (code < 0) {
        question->patience = patience(k);
        pack.bytes = 0;
        tb_question_encode(&pack, question);
        request.value = pack.data;
        request.bytes = pack.bytes;
        code =
            cairn_pack_ok(&pack) ? kv_table_ask_once(k, &request, answer, what) : kv_no_answer(k, CAIRN_E_NOMEM, what);
        in_doubt = in_doubt || answer->status == CAIRN_E_PEER;
        if (code >= 0 || !is_passing(answer) || cairn_client_now() + LAST_SECONDS >= k->until) {
            break;
        }
        cairn_response none;
        (void)kv_wait(k, cairn_client_now() + PAUSE_SECONDS, NULL, 0, &none);
    }
    free(pack.data);
    if (code < 0 && is_passing(answer)) {
        answer->status = in_doubt ? CAIRN_E_PEER : answer->status;
        code = kv_table_refused(answer, what);
    }
    return code;
}

int kv_table_record(kv *k, const char *table, tb_record *record)
{
    char key[sizeof TB_RECORDS + TB_NAME_MAX];
    cairn_question request = {.op = CAIRN_OP_READ, .key = key};
    cairn_response response;
    int code;

    (void)snprintf(key, sizeof key, TB_RECORDS "%s", table);
    code = kv_call(k, &request, &response, table);
    if (code >= 0) {
        return code;
    }
    if (response.status == CAIRN_E_NOT_FOUND) {
        fprintf(stderr, "cairn: kv: %s: there is no such table\n", table);
        return CAIRN_EXIT_FAILURE;
    }
    if (response.status != CAIRN_OK) {
        return kv_refused(&response, table);
    }
    if (!tb_record_decode(response.kvs[0].value, response.kvs[0].bytes, record)) {
        fprintf(stderr, "cairn: kv: table %s: its record is of another version\n", table);
        return CAIRN_EXIT_FAILURE;
    }
    return -1;
}
