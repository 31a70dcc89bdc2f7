/* Many reads and writes of a job's handle at once. */
#include "extras/tables/rank/handle.h"

#include <stdlib.h>
#include <string.h>

#define PENDING_MAX 4096 /* begun and not told */
#define DRIVE_EACH  128  /* so many are begun, and then what has come is taken in */

static void call_back(const cairn_table *t, const pending *q, cairn_status status, const cairn_cell *cell)
{
    if (q->told != NULL) {
        cairn_exit_call(t->process);
        q->told(q->context, status, cell);
        cairn_enter(t->process);
    }
}

static void tell_answer(cairn_table *t, const pending *q)
{
    tb_values values = {0};
    tb_answer answer = {.status = CAIRN_E_NOMEM, .text = ""};
    cairn_cell cell = {0};
    char key[TB_KEY_MAX + 1];
    cairn_status status;
    bool found;

    (void)tb_answer_decode(q->answer.data, q->answer.bytes, &answer, &values);
    handle_see(t, &answer);
    if (q->note != NULL) {
        handle_record_answered(t, q, &answer);
    }
    found = q->read && answer.status == CAIRN_OK && answer.value_count > 0 && answer.values[0].key_bytes <= TB_KEY_MAX;
    status = answer.status == CAIRN_E_AGAIN ? CAIRN_E_TIMEOUT : answer.status;
    status = status == CAIRN_OK && q->read && !found ? CAIRN_E_NOT_FOUND : status;
    if (found) {
        const tb_value *value = &answer.values[0];

        memcpy(key, value->key, value->key_bytes);
        key[value->key_bytes] = '\0';
        cell = (cairn_cell){.key = key,
                            .value = value->value,
                            .bytes = value->bytes,
                            .version = value->version.number,
                            .replica = value->version.replica};
    }
    call_back(t, q, status, found ? &cell : NULL);
    free(values.list);
}

/* In a callback the job is outside, and may begin more. */
static void tell(cairn_table *t)
{
    if (t->telling) {
        return;
    }
    t->telling = true;
    while (t->told_first != NULL) {
        pending *q = t->told_first;

        t->told_first = q->next;
        if (t->told_first == NULL) {
            t->told_end = &t->told_first;
        }
        t->open--;
        if (q->done) {
            call_back(t, q, CAIRN_OK, NULL);
        } else {
            tell_answer(t, q);
        }
        handle_free_pending(q);
    }
    t->telling = false;
}

static cairn_status begin(cairn_table *t, const char *key, tb_question *question, cairn_table_answer answer,
                          void *context)
{
    cairn_status status = handle_enter(t);
    pending *q = NULL;

    status = status == CAIRN_OK ? handle_check_key(t, key, false) : status;
    if (status == CAIRN_OK && question->request.writes && question->request.write->bytes > TB_VALUE_MAX) {
        status = handle_fail(t, CAIRN_E_INVALID, "table %s: %s: a value has at most %d bytes, not %zu", t->name, key,
                             TB_VALUE_MAX, question->request.write->bytes);
    }
    if (status == CAIRN_OK) {
        tell(t);
        if (t->open == PENDING_MAX) {
            cairn_drive(t->process);
            tell(t);
        }
        status = t->open < PENDING_MAX ? CAIRN_OK
                                       : handle_fail(t, CAIRN_E_BUSY, "table %s: %d requests are already in progress",
                                                     t->name, PENDING_MAX);
    }
    if (status == CAIRN_OK) {
        q = handle_new_pending(t);
        status = q == NULL ? handle_fail(t, CAIRN_E_NOMEM, "table %s: out of memory", t->name) : CAIRN_OK;
    }
    if (q != NULL) {
        q->counted = true;
        q->read = !question->request.writes;
        q->told = answer;
        q->context = context;
        t->open++;
        status = handle_ask(t, q, question);
        if (status != CAIRN_OK) {
            t->open--;
            handle_free_pending(q);
            (void)handle_fail(t, status, "table %s: %s: %s", t->name, key,
                              status == t->process->fatal ? t->process->error.text : cairn_status_text(status));
        } else if (question->request.writes && t->sequence % DRIVE_EACH == 0) {
            cairn_drive(t->process); /* so the disk has work while the job begins more */
        }
    }
    return handle_leave(t, status);
}

cairn_status cairn_table_begin_put(cairn_table *t, const char *key, const void *value, size_t bytes,
                                   cairn_table_answer answer, void *context)
{
    const tb_write write = {.kind = TB_PUT,
                            .key = key,
                            .key_bytes = key == NULL ? 0 : strnlen(key, TB_KEY_MAX + 1),
                            .value = value,
                            .bytes = bytes};
    tb_question question = {.topic = TB_TOPIC_DATA, .request = {.writes = true, .write_count = 1, .write = &write}};

    return begin(t, key, &question, answer, context);
}

cairn_status cairn_table_begin_get(cairn_table *t, const char *key, cairn_table_level level, cairn_table_answer answer,
                                   void *context)
{
    tb_question question = {.topic = TB_TOPIC_DATA,
                            .request = {.level = (tb_level)level,
                                        .key = key,
                                        .key_bytes = key == NULL ? 0 : strnlen(key, TB_KEY_MAX + 1),
                                        .limit = 1}};

    return begin(t, key, &question, answer, context);
}

cairn_status cairn_table_flush(cairn_table *t, size_t left)
{
    cairn_process *p = t->process;
    waiting w = {0};
    cairn_status status = handle_enter(t);

    if (status == CAIRN_OK && t->telling) {
        status = handle_fail(t, CAIRN_E_STATE, "table %s: a callback must not flush", t->name);
    }
    if (status == CAIRN_OK) {
        tell(t);
    }
    if (t->open > left) {
        w.since = cairn_monotonic();
        w.deadline = w.since + 2.0 * p->deadline + 1.0; /* each is answered before */
    }
    while (status == CAIRN_OK && t->open > left) {
        status = cairn_pause(p, &w);
        tell(t);
    }
    if (status != CAIRN_OK && t->error.text[0] == '\0') {
        (void)handle_fail(t, status, "table %s: requests without a response (%zu): %s", t->name, t->open,
                          cairn_status_text(status));
    }
    return handle_leave(t, status);
}
