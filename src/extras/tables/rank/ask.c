/* Questions about tables. Each is tried here first; a process that cannot answer it says who can.
 * What was refused for now, or got no answer, is tried again until its deadline. A write with a
 * client and a sequence is done once, however often it is tried. */
#include "extras/tables/rank/tables_parts.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

static const tb_answer not_yet = {
    .status = CAIRN_E_AGAIN, .text = "the table is being created or changed", .elsewhere = TB_NOBODY};
static const tb_answer has_failed = {
    .status = CAIRN_E_AGAIN,
    .text = "the disk of this rank's replica is full or has failed, and no other rank has a replica",
    .elsewhere = TB_NOBODY};

/* ---------------------------------------------------------------- trying */

/* Who has a copy, when this process has none: another one each time. */
static uint32_t somebody(const table_copy *c, const table_ask *a)
{
    const tb_view *view = &c->record.view;
    uint32_t first = view->count == 0 ? 0 : (uint32_t)((a->tag / TABLE_ASKS_MAX + a->tries) % view->count);

    for (uint32_t i = 0; i < view->count; i++) {
        uint32_t id = view->members[(first + i) % view->count].id;

        if (id != c->process->self) {
            return id;
        }
    }
    return TB_NOBODY;
}

/* The best level that the mode has. A lazy primary has the newest values, so it is asked first; when
 * it is silent, the copy here is next. */
static uint32_t choose_level(const table_copy *c, table_ask *a, tb_request *request)
{
    bool lazy = c->record.mode == TB_PRIMARY_LAZY || c->record.mode == TB_ANY_LAZY;
    uint32_t primary = c->record.mode == TB_PRIMARY_LAZY ? c->record.view.primary : TB_NOBODY;

    a->level = request->level = lazy ? TB_SESSION : TB_STRONG;
    return primary != c->process->self && a->answered != NULL && a->tries == 1 ? primary : TB_NOBODY;
}

static void ask_copy(cairn_process *p, table_ask *a, table_copy *c, tb_question *question)
{
    bool usual = !question->request.writes && question->request.level == TB_USUAL;
    uint32_t other = usual ? choose_level(c, a, &question->request) : TB_NOBODY;

    other = other == TB_NOBODY && c->replica == NULL ? somebody(c, a) : other;
    if (c->replica != NULL && other == TB_NOBODY) {
        a->state = ASK_HERE;
        a->again = UINT64_MAX;
        a->created = c->created;
        question->request.tag = a->tag;
        (void)tables_check(c, c->core->ask(c->replica, &question->request, p->tables->asked_at));
    } else if (a->answered != NULL && other != TB_NOBODY) {
        tables_send_to(p, a, other);
    } else {
        tables_put_off(p, a, p->tables->failed ? &has_failed : &not_yet);
    }
}

/* A weak read may be of any age, so a copy that is behind still answers it. */
static bool is_hopeless(const table_copy *c, const tb_request *request)
{
    const bool weak = !request->writes && request->level == TB_WEAK;

    return c->stranded.status != CAIRN_OK && (!weak || c->replica == NULL || c->stranded.status == CAIRN_E_CORRUPT);
}

static void refuse_stranded(cairn_process *p, table_ask *a, const table_copy *c)
{
    char why[STRANDED_BYTES];

    tables_why_stranded(c, why);
    tables_refuse(p, a, c->stranded.status, "table %s cannot be used: %s%s", c->name, why,
                  a->writes && a->tries > 1 ? "; the write may or may not have taken effect" : "");
}

static void attempt(cairn_process *p, table_ask *a, tb_question *question)
{
    table_copy *c;

    a->tries++;
    if (question->topic == TB_TOPIC_CREATE) {
        tables_ask_create(p, a, question);
        return;
    }
    if (question->topic == TB_TOPIC_DROP) {
        tables_ask_drop(p, a, question);
        return;
    }
    c = tables_find(p, question->table);
    if (c == NULL) {
        tables_ask_look(p, a, question->table);
    } else if (question->topic == TB_TOPIC_DATA && is_hopeless(c, &question->request)) {
        refuse_stranded(p, a, c);
    } else if (question->topic == TB_TOPIC_DATA) {
        ask_copy(p, a, c, question);
    } else if (question->at == TB_NOBODY) {
        tables_answer_created(p, a, c);
    } else if (question->at == p->self) {
        tables_answer_status(p, a, c);
    } else if (question->at < p->count && a->answered != NULL) {
        tables_send_to(p, a, question->at);
    } else {
        tables_refuse(p, a, CAIRN_E_RANGE, "there is no rank %" PRIu32, question->at);
    }
}

static void attempt_again(cairn_process *p, table_ask *a)
{
    tb_question question;

    p->tables->asked_at = cairn_now_us();
    if (tb_question_decode(a->data, a->bytes, &question, &p->tables->parts)) {
        attempt(p, a, &question);
    } else {
        tables_refuse(p, a, CAIRN_E_INVALID, "not a valid table request");
    }
}

static bool keep_question(table_ask *a, const void *data, size_t bytes)
{
    if (bytes > a->room) {
        free(a->data);
        a->data = malloc(bytes);
        a->room = a->data == NULL ? 0 : bytes;
    }
    if (a->data != NULL) {
        memcpy(a->data, data, bytes);
        a->bytes = bytes;
    }
    return a->data != NULL;
}

/* *question is that of data. */
static table_ask *begin(cairn_process *p, const void *data, size_t bytes, const tb_question *question,
                        cairn_status *status)
{
    struct tables *t = p->tables;
    table_ask *a = tables_ask_new(t);

    *status = a == NULL ? CAIRN_E_BUSY : CAIRN_E_NOMEM;
    if (a == NULL) {
        return NULL;
    }
    if (!keep_question(a, data, bytes)) {
        tables_ask_free(t, a);
        return NULL;
    }
    t->asked_at = cairn_now_us();
    a->process = p;
    a->deadline = t->asked_at + (uint64_t)question->patience * 1000;
    a->writes = question->topic == TB_TOPIC_DATA && question->request.writes;
    a->repeats = !a->writes || (question->request.client != 0 && question->request.sequence != 0);
    return a;
}

cairn_status tables_ask_known(cairn_process *p, tb_question *question, const void *data, size_t bytes,
                              cairn_table_answered answered, void *context, uint64_t *tag)
{
    cairn_status status = CAIRN_E_STATE;
    table_ask *a = p->tables == NULL ? NULL : begin(p, data, bytes, question, &status);

    if (a == NULL) {
        return status;
    }
    a->answered = answered;
    a->context = context;
    *tag = a->tag;
    attempt(p, a, question);
    return CAIRN_OK;
}

cairn_status cairn_tables_ask(cairn_process *p, const void *question, size_t bytes, cairn_table_answered answered,
                              void *context, uint64_t *tag)
{
    tb_question decoded;

    if (p->tables == NULL) {
        return CAIRN_E_STATE;
    }
    return tb_question_decode(question, bytes, &decoded, &p->tables->parts)
               ? tables_ask_known(p, &decoded, question, bytes, answered, context, tag)
               : CAIRN_E_INVALID;
}

void tables_asked(cairn_process *p, uint32_t from, uint64_t tag, const void *data, size_t bytes)
{
    cairn_status status;
    tb_question question;
    table_ask *a = !tb_question_decode(data, bytes, &question, &p->tables->parts)
                       ? NULL
                       : begin(p, data, bytes, &question, &status);

    if (a != NULL) { /* else it is asked again */
        a->origin = from;
        a->origin_tag = tag;
        attempt(p, a, &question);
    }
}

/* ---------------------------------------------------------------- time, and ends */

/* Nobody answers it any more. */
static void take_back(cairn_process *p, table_ask *a)
{
    table_copy *c = a->state == ASK_HERE ? tables_find_created(p, a->created) : NULL;

    if (c != NULL && c->replica != NULL) {
        c->core->forget(c->replica, a->tag);
    }
    if (a->store_tag != 0) {
        cairn_consensus_forget(p, a->store_tag);
        a->store_tag = 0;
    }
}

void cairn_tables_forget(cairn_process *p, uint64_t tag)
{
    table_ask *a = p->tables == NULL ? NULL : tables_ask_find(p->tables, tag);

    if (a != NULL) {
        take_back(p, a);
        tables_ask_free(p->tables, a);
    }
}

static void end_late(cairn_process *p, table_ask *a)
{
    bool in_doubt = a->in_doubt || (a->writes && (a->state == ASK_HERE || a->state == ASK_AWAY));

    take_back(p, a);
    tables_refuse(p, a, in_doubt ? CAIRN_E_PEER : CAIRN_E_AGAIN, "%s%s", a->why[0] != '\0' ? a->why : "no answer yet",
                  in_doubt ? "; the write may or may not have taken effect" : "");
}

void tables_drive_asks(cairn_process *p, uint64_t now)
{
    struct tables *t = p->tables;

    for (uint32_t i = 0; i < t->ask_count && t->open_asks > 0; i++) {
        table_ask *a = t->asks[i];

        if (a->state == ASK_FREE) {
            continue;
        }
        if (a->state == ASK_TELLS && (now >= a->deadline || now >= a->again)) {
            tables_end_drop(p, a);
        } else if (now >= a->deadline) {
            end_late(p, a);
        } else if (now >= a->again) {
            a->in_doubt = a->in_doubt || (a->writes && a->state == ASK_AWAY);
            if (a->state == ASK_AWAY && !a->repeats) {
                end_late(p, a);
                continue;
            }
            attempt_again(p, a);
        }
    }
}

void tables_ask_others(cairn_process *p, uint32_t process)
{
    struct tables *t = p->tables;

    t->ended[process] = cairn_now_us();
    for (uint32_t i = 0; i < t->ask_count; i++) {
        if (t->asks[i]->state == ASK_AWAY && t->asks[i]->away == process) {
            t->asks[i]->again = 0;
        }
    }
}

void tables_ask_again(cairn_process *p)
{
    struct tables *t = p->tables;

    for (uint32_t i = 0; i < t->ask_count; i++) {
        if (t->asks[i]->state == ASK_WAITS) {
            t->asks[i]->again = t->asks[i]->pause = 0;
        }
    }
}

void tables_forget_table(cairn_process *p, const table_copy *c)
{
    struct tables *t = p->tables;

    for (uint32_t i = 0; i < t->ask_count; i++) {
        if (t->asks[i]->state == ASK_HERE && t->asks[i]->created == c->created) {
            t->asks[i]->state = ASK_WAITS;
            t->asks[i]->again = 0;
        }
    }
}

void tables_ask_stranded(cairn_process *p, const table_copy *c)
{
    struct tables *t = p->tables;

    for (uint32_t i = 0; i < t->ask_count; i++) {
        if (t->asks[i]->state == ASK_HERE && t->asks[i]->created == c->created) {
            take_back(p, t->asks[i]);
        }
    }
    tables_forget_table(p, c);
}

void tables_end_asks(cairn_process *p)
{
    struct tables *t = p->tables;

    for (uint32_t i = 0; i < t->ask_count; i++) {
        if (t->asks[i]->state != ASK_FREE) {
            take_back(p, t->asks[i]);
        }
        free(t->asks[i]->data);
        free(t->asks[i]);
    }
    free((void *)t->asks);
    t->asks = NULL;
    t->ask_count = 0;
}
