/* cairn/table.h: a handle of the job's own thread. Answers may come while the driver thread drives;
 * they are only kept then, and the job hears of them in its next call. */
#include "extras/tables/rank/handle.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

cairn_status handle_fail(cairn_table *t, cairn_status status, const char *format, ...)
{
    va_list arguments;

    t->error.status = status;
    va_start(arguments, format);
    (void)vsnprintf(t->error.text, sizeof t->error.text, format, arguments);
    va_end(arguments);
    return status;
}

const char *cairn_table_error(const cairn_table *t)
{
    return t->error.text;
}

/* ---------------------------------------------------------------- questions */

pending *handle_new_pending(cairn_table *t)
{
    pending *q = t->free;
    cairn_pack kept = {0};

    if (q != NULL) {
        t->free = q->next;
        kept = q->answer;
        kept.bytes = 0;
    } else {
        q = malloc(sizeof *q);
    }
    if (q != NULL) {
        *q = (pending){.table = t, .answer = kept};
    }
    return q;
}

void handle_free_pending(pending *q)
{
    if (q != NULL) {
        if (q->note != NULL) {
            free(q->note);
        }
        q->next = q->table->free;
        q->table->free = q;
    }
}

static void on_answer(void *context, const tb_answer *answer)
{
    pending *q = context;
    cairn_table *t = q->table;

    q->done = q->counted && !q->read && answer->status == CAIRN_OK && q->note == NULL;
    if (q->done) {
        handle_join(t, &answer->token);
    } else {
        tb_answer_encode(&q->answer, answer);
    }
    q->answered = true;
    if (q->counted) {
        q->next = NULL;
        *t->told_end = q;
        t->told_end = &q->next;
    }
}

/* A copy remembers the newest 256 writes of a client, to do a repeated one once. More may be under way
 * here, so a handle is several clients, each for BLOCK writes in turn. */
static void name_write(cairn_table *t, tb_request *request)
{
    enum { BLOCK = 128, CLIENTS = 32 };
    uint64_t number = t->sequence++;
    uint64_t block = number / BLOCK;

    request->client = t->client + block % CLIENTS;
    request->sequence = block / CLIENTS * BLOCK + number % BLOCK + 1;
}

cairn_status handle_ask(cairn_table *t, pending *q, tb_question *question)
{
    cairn_process *p = t->process;
    double patience = p->deadline * 1000.0;

    memcpy(question->table, t->name, t->name_bytes);
    question->at = TB_NOBODY;
    question->patience = patience < UINT32_MAX / 2 ? (uint32_t)patience : UINT32_MAX / 2;
    if (question->topic == TB_TOPIC_DATA) {
        handle_forget_dropped(t);
        question->request.token = &t->seen;
    }
    if (t->recorder != NULL) {
        cairn_status status = handle_record_asked(t, q, &question->request);

        if (status != CAIRN_OK) {
            return status;
        }
    }
    if (question->request.writes) {
        name_write(t, &question->request);
    }
    t->question.bytes = 0;
    tb_question_encode(&t->question, question);
    if (!cairn_pack_ok(&t->question)) {
        return CAIRN_E_NOMEM;
    }
    return question->request.writes
               ? tables_ask_known(p, question, t->question.data, t->question.bytes, on_answer, q, &q->tag)
               : cairn_tables_ask(p, t->question.data, t->question.bytes, on_answer, q, &q->tag);
}

/* An answer as the caller of the interface knows it. */
static cairn_status outcome(cairn_table *t, const tb_answer *answer, const char *what)
{
    cairn_status status = answer->status == CAIRN_E_AGAIN ? CAIRN_E_TIMEOUT : answer->status;

    if (status == CAIRN_OK) {
        return status;
    }
    return handle_fail(t, status, "table %s: %s%s%s", t->name, what, what[0] == '\0' ? "" : ": ",
                       answer->text != NULL && answer->text[0] != '\0' ? answer->text : cairn_status_text(status));
}

/* Within a call: ask, and wait. t->last is the answer. */
cairn_status handle_call(cairn_table *t, tb_question *question, const char *what)
{
    cairn_process *p = t->process;
    waiting w = {.since = cairn_monotonic()};
    cairn_status status;

    handle_free_pending(t->answer);
    t->answer = handle_new_pending(t);
    if (t->answer == NULL) {
        return handle_fail(t, CAIRN_E_NOMEM, "table %s: out of memory", t->name);
    }
    status = handle_ask(t, t->answer, question);
    w.deadline = w.since + 2.0 * p->deadline + 1.0; /* the answer comes before */
    while (status == CAIRN_OK && !t->answer->answered) {
        status = cairn_pause(p, &w);
    }
    if (status != CAIRN_OK) {
        if (t->answer->tag != 0) {
            cairn_tables_forget(p, t->answer->tag);
        }
        return handle_fail(t, status, "table %s: %s%s%s", t->name, what, what[0] == '\0' ? "" : ": ",
                           status == p->fatal ? p->error.text : cairn_status_text(status));
    }
    if (!cairn_pack_ok(&t->answer->answer) ||
        !tb_answer_decode(t->answer->answer.data, t->answer->answer.bytes, &t->last, &t->values)) {
        t->answer->answer.failed = false;
        return handle_fail(t, CAIRN_E_NOMEM, "table %s: out of memory", t->name);
    }
    handle_see(t, &t->last);
    if (t->answer->note != NULL) {
        handle_record_answered(t, t->answer, &t->last);
    }
    return outcome(t, &t->last, what);
}

cairn_status handle_enter(cairn_table *t)
{
    cairn_enter(t->process);
    t->error.text[0] = '\0';
    return t->process->fatal == CAIRN_OK ? CAIRN_OK : handle_fail(t, t->process->fatal, "%s", t->process->error.text);
}

cairn_status handle_leave(cairn_table *t, cairn_status status)
{
    cairn_exit_call(t->process);
    return status;
}

cairn_status handle_check_key(cairn_table *t, const char *key, bool prefix)
{
    size_t length = key == NULL ? 0 : strnlen(key, TB_KEY_MAX + 1);

    return key != NULL && length <= TB_KEY_MAX && (length > 0 || prefix)
               ? CAIRN_OK
               : handle_fail(t, CAIRN_E_INVALID, "table %s: a key has 1 to %d bytes", t->name, TB_KEY_MAX);
}
