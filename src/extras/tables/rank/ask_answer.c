/* The questions about tables that are open here, and what becomes of an answer to one: it is given to
 * who asked, or the question is put off, or sent to a process that knows more. */
#include "extras/tables/rank/tables_parts.h"

#include "foundation/base/array.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define PAUSE_US   UINT64_C(500) /* doubled with each refusal */
#define PAUSE_MOST UINT64_C(16000)
#define AWAY_US    UINT64_C(300000) /* until a process that was asked counts as silent */
#define NO_FREE    UINT32_MAX
#define KEEP_ROOM  1024       /* bytes of a question's memory that stay for the next one */
#define DIRECT_TAG UINT64_MAX /* of the read that is being tried at once */

/* ---------------------------------------------------------------- which there are */

table_copy *tables_find(cairn_process *p, const char *name)
{
    table_copy *c = p->tables->copies;

    while (c != NULL && (c->dropped || strcmp(c->name, name) != 0)) {
        c = c->next;
    }
    return c;
}

table_copy *tables_find_created(cairn_process *p, uint64_t created)
{
    table_copy *c = p->tables->copies;

    while (c != NULL && c->created != created) {
        c = c->next;
    }
    return c;
}

table_ask *tables_ask_find(const struct tables *t, uint64_t tag)
{
    uint64_t at = tag % TABLE_ASKS_MAX;
    table_ask *a = tag != 0 && at < t->ask_count ? t->asks[at] : NULL;

    return a != NULL && a->tag == tag && a->state != ASK_FREE ? a : NULL;
}

table_ask *tables_ask_new(struct tables *t)
{
    uint32_t at = t->free_ask;
    table_ask *a;

    if (at == NO_FREE || t->ask_count == 0) {
        if (t->ask_count == TABLE_ASKS_MAX || !CAIRN_RESIZE(t->asks, t->ask_count + 1) ||
            (t->asks[t->ask_count] = calloc(1, sizeof *a)) == NULL) {
            return NULL;
        }
        at = t->ask_count++;
        t->free_ask = NO_FREE;
    } else {
        t->free_ask = t->asks[at]->next_free;
    }
    a = t->asks[at];
    memset(a, 0, offsetof(table_ask, why) + 1);
    a->tag = ++t->asked * TABLE_ASKS_MAX + at;
    a->state = ASK_WAITS;
    t->open_asks++;
    return a;
}

void tables_ask_free(struct tables *t, table_ask *a)
{
    if (a->room > KEEP_ROOM) {
        free(a->data);
        a->data = NULL;
        a->room = 0;
    }
    a->state = ASK_FREE;
    a->next_free = t->free_ask;
    t->free_ask = (uint32_t)(a->tag % TABLE_ASKS_MAX);
    t->open_asks--;
}

/* ---------------------------------------------------------------- answers */

void tables_give(cairn_process *p, table_ask *a, const tb_answer *answer)
{
    struct tables *t = p->tables;
    cairn_table_answered answered = a->answered;
    void *context = a->context;
    uint32_t origin = a->origin;
    uint64_t origin_tag = a->origin_tag;

    tables_ask_free(t, a);
    if (answered != NULL) {
        answered(context, answer);
        return;
    }
    cairn_pack pack = {0};
    tb_answer_encode(&pack, answer);
    if (cairn_pack_ok(&pack)) {
        tables_send(p, origin, SPEECH_ANSWER, origin_tag, pack.data, pack.bytes);
    }
    free(pack.data);
}

void tables_refuse(cairn_process *p, table_ask *a, cairn_status status, const char *format, ...)
{
    char text[300];
    tb_answer answer = {.status = status, .text = text, .elsewhere = TB_NOBODY};
    va_list arguments;

    va_start(arguments, format);
    (void)vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    tables_give(p, a, &answer);
}

/* It is tried again after a while; who asked from elsewhere tries again by itself. */
void tables_put_off(cairn_process *p, table_ask *a, const tb_answer *answer)
{
    uint64_t now = cairn_now_us();

    if (a->answered == NULL) {
        tables_give(p, a, answer);
        return;
    }
    (void)snprintf(a->why, sizeof a->why, "%s", answer->text == NULL ? "" : answer->text);
    a->pause = a->pause == 0 ? PAUSE_US : a->pause * 2 < PAUSE_MOST ? a->pause * 2 : PAUSE_MOST;
    a->again = now + a->pause;
    a->state = ASK_WAITS;
}

/* It has ended a moment ago, and the view does not say so yet. */
static bool is_gone(const cairn_process *p, uint32_t process)
{
    uint64_t ended = process < p->peers ? p->tables->ended[process] : 0;

    return ended != 0 && cairn_now_us() < ended + AWAY_US;
}

void tables_send_to(cairn_process *p, table_ask *a, uint32_t to)
{
    a->state = ASK_AWAY;
    a->away = to;
    a->again = cairn_now_us() + AWAY_US;
    tables_send(p, to, SPEECH_ASK, a->tag, a->data, a->bytes);
}

static void take_answer(cairn_process *p, table_ask *a, const tb_answer *answer)
{
    bool passes = answer->status == CAIRN_E_AGAIN || (answer->status == CAIRN_E_PEER && a->repeats);

    a->in_doubt = a->in_doubt || answer->status == CAIRN_E_PEER;
    if (!passes) {
        tables_give(p, a, answer);
    } else if (answer->status == CAIRN_E_AGAIN && answer->elsewhere != TB_NOBODY && answer->elsewhere != p->self &&
               a->answered != NULL && a->state == ASK_HERE && !is_gone(p, answer->elsewhere)) {
        tables_send_to(p, a, answer->elsewhere);
    } else {
        tables_put_off(p, a, answer);
    }
}

static bool is_final(const tb_answer *answer)
{
    return answer->status == CAIRN_OK || answer->status == CAIRN_E_NOT_FOUND;
}

bool tables_read_at_once(cairn_process *p, const char *table, tb_request *request, cairn_table_answered answered,
                         void *context)
{
    struct tables *t = p->tables;
    table_copy *c = t == NULL || t->failed ? NULL : tables_find(p, table);

    if (c == NULL || c->replica == NULL || c->stranded.status != CAIRN_OK) {
        return false;
    }
    t->direct = answered;
    t->direct_context = context;
    t->direct_answered = false;
    request->tag = DIRECT_TAG;
    bool good = tables_check(c, c->core->ask(c->replica, request, cairn_now_us()));
    t->direct = NULL;
    if (good && !t->direct_answered) {
        c->core->forget(c->replica, DIRECT_TAG);
    }
    return t->direct_answered;
}

void tables_core_answers(table_copy *c, uint64_t tag, const tb_answer *answer)
{
    struct tables *t = c->process->tables;
    table_ask *a;

    if (tag == DIRECT_TAG) {
        if (t->direct != NULL && is_final(answer)) {
            t->direct_answered = true;
            t->direct(t->direct_context, answer);
        }
        return;
    }
    a = tables_ask_find(t, tag);
    if (a != NULL && a->state == ASK_HERE && a->created == c->created) {
        if (a->level == 0) {
            take_answer(c->process, a, answer);
        } else {
            tb_answer with_level = *answer;

            with_level.level = a->level;
            take_answer(c->process, a, &with_level);
        }
    }
}

void tables_answered(cairn_process *p, uint64_t tag, const void *data, size_t bytes)
{
    table_ask *a = tables_ask_find(p->tables, tag);
    tb_values values = {0};
    tb_answer answer;

    if (a != NULL && a->state == ASK_AWAY && tb_answer_decode(data, bytes, &answer, &values)) {
        take_answer(p, a, &answer);
    }
    free(values.list);
}
