/* A handle's questions: asking, waiting, copying what an answer points to, keeping the session
 * alive. */
#include "rank/coord/coord_handle.h"

#include "rank/runtime/standstill.h"

#include <sched.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

cairn_status coord_fail(cairn_coord *c, cairn_status status, const char *format, ...)
{
    va_list arguments;

    c->error.status = status;
    va_start(arguments, format);
    (void)vsnprintf(c->error.text, sizeof c->error.text, format, arguments);
    va_end(arguments);
    return status;
}

double coord_seconds(const cairn_coord *c, double seconds)
{
    return seconds < 0.0 ? c->deadline : seconds;
}

bool coord_key_is_good(cairn_coord *c, const char *key, bool prefix)
{
    size_t length = key == NULL ? 0 : strnlen(key, CAIRN_KEY_MAX + 1);

    if (key != NULL && length <= CAIRN_KEY_MAX && (length > 0 || prefix)) {
        return true;
    }
    (void)coord_fail(c, CAIRN_E_INVALID, "a key has %d to %d bytes", prefix ? 0 : 1, CAIRN_KEY_MAX);
    return false;
}

/* ---------------------------------------------------------------- questions */

coord_question *coord_question_new(cairn_coord *c)
{
    coord_question *q = c->free;
    coord_copy copy = {0};

    if (q == NULL) {
        q = malloc(sizeof *q);
        if (q == NULL) {
            return NULL;
        }
    } else {
        c->free = q->next;
        copy = q->copy;
    }
    *q = (coord_question){.coord = c, .copy = copy};
    return q;
}

void coord_question_free(coord_question *q)
{
    if (q != NULL) {
        q->state = COORD_FREE;
        q->next = q->coord->free;
        q->coord->free = q;
    }
}

static coord_list *list_of(coord_question *q)
{
    return &q->coord->open[q->sequence != 0];
}

static void add_open(coord_question *q)
{
    coord_list *list = list_of(q);

    q->before = list->last;
    q->after = NULL;
    *(list->last != NULL ? &list->last->after : &list->first) = q;
    list->last = q;
}

static void remove_open(coord_question *q)
{
    coord_list *list = list_of(q);

    *(q->before != NULL ? &q->before->after : &list->first) = q->after;
    *(q->after != NULL ? &q->after->before : &list->last) = q->before;
}

/* ---------------------------------------------------------------- copies */

static size_t kv_bytes(const cairn_kv *kv)
{
    return (kv->key == NULL ? 0 : strlen(kv->key) + 1) + kv->bytes;
}

static char *copy_kv(cairn_kv *to, const cairn_kv *from, char *at)
{
    *to = *from;
    if (from->key != NULL) {
        size_t length = strlen(from->key) + 1;

        memcpy(at, from->key, length);
        to->key = at;
        at += length;
    }
    if (from->bytes > 0) {
        memcpy(at, from->value, from->bytes);
    }
    to->value = at;
    return at + from->bytes;
}

/* The array of entries first, since it is aligned there; then what they point to. */
static bool copy_answer(coord_question *q, const cairn_response *r)
{
    size_t bytes = r->kv_count * sizeof *r->kvs + r->change_count * sizeof *r->changes;
    char *at;

    for (size_t i = 0; i < r->kv_count; i++) {
        bytes += kv_bytes(&r->kvs[i]);
    }
    for (size_t i = 0; i < r->change_count; i++) {
        bytes += kv_bytes(&r->changes[i].kv);
    }
    if (bytes > q->copy.room) {
        free(q->copy.memory);
        q->copy.memory = malloc(bytes);
        q->copy.room = q->copy.memory == NULL ? 0 : bytes;
    }
    if (q->copy.memory == NULL) {
        return false;
    }
    q->kvs = (cairn_kv *)(void *)q->copy.memory;
    q->changes = (cairn_change *)(void *)(q->kvs + r->kv_count);
    at = (char *)(q->changes + r->change_count);
    for (size_t i = 0; i < r->kv_count; i++) {
        at = copy_kv(&q->kvs[i], &r->kvs[i], at);
    }
    for (size_t i = 0; i < r->change_count; i++) {
        q->changes[i].deleted = r->changes[i].deleted;
        at = copy_kv(&q->changes[i].kv, &r->changes[i].kv, at);
    }
    q->kv_count = r->kv_count;
    q->change_count = r->change_count;
    return true;
}

/* ---------------------------------------------------------------- asking */

static void queue_answered(coord_question *q)
{
    q->state = COORD_ANSWERED;
    if (q->counted) {
        q->next = NULL;
        *q->coord->answered_end = q;
        q->coord->answered_end = &q->next;
    }
}

static void on_answer(void *context, const cairn_response *r)
{
    coord_question *q = context;

    remove_open(q);
    if (q->state == COORD_ABANDONED) {
        coord_question_free(q);
        return;
    }
    q->status = r->status;
    q->held = r->held;
    q->more = r->more;
    q->number = r->number;
    q->revision = r->revision;
    if (r->status != CAIRN_OK) {
        (void)snprintf(q->text, sizeof q->text, "%s", r->text == NULL ? "" : r->text);
    }
    if ((r->kv_count > 0 || r->change_count > 0) && !copy_answer(q, r)) {
        q->status = CAIRN_E_NOMEM;
    }
    if (q->counted) {
        coord_note_one(q->coord->process, q);
    }
    queue_answered(q);
}

/* A request that was lost is sent again only after a while. The store remembers all answers behind
 * it, and refuses commands when they are too many. So later ones wait here before that. */
static cairn_status await_oldest(cairn_coord *c)
{
    waiting w = {0};
    cairn_status status = CAIRN_OK;

    while (status == CAIRN_OK && c->open[1].first != NULL &&
           c->sequence - c->open[1].first->sequence >= CAIRN_REMEMBERED_MAX / 2) {
        if (w.since <= 0.0) {
            w.since = cairn_monotonic();
            w.deadline = w.since + c->deadline;
        }
        status = cairn_pause(c->process, &w);
    }
    return status;
}

cairn_status coord_ask(coord_question *q, cairn_question *request)
{
    cairn_coord *c = q->coord;
    /* These two must get through in a job that is being stopped, where no wait lasts. */
    const bool gives_up = request->op == CAIRN_OP_UNLOCK || request->op == CAIRN_OP_CLOSE;
    cairn_status status = gives_up ? CAIRN_OK : await_oldest(c);

    if (status != CAIRN_OK) {
        return status;
    }
    if (request->op < CAIRN_OP_READ && request->op != CAIRN_OP_OPEN) {
        q->sequence = ++c->sequence;
        request->session = c->session;
        request->sequence = q->sequence;
        request->acknowledged = c->open[1].first != NULL ? c->open[1].first->sequence : q->sequence;
    }
    add_open(q);
    q->state = COORD_ASKED;
    status = cairn_consensus_ask(c->process, request, on_answer, q, &q->tag);
    if (status != CAIRN_OK) {
        remove_open(q);
        q->state = COORD_FREE;
    }
    return status;
}

void coord_abandon(coord_question *q, bool ask_on)
{
    if (ask_on) {
        q->state = COORD_ABANDONED;
        return;
    }
    cairn_consensus_forget(q->coord->process, q->tag);
    remove_open(q);
    coord_question_free(q);
}

void coord_give_up(coord_question *q)
{
    cairn_consensus_forget(q->coord->process, q->tag);
    remove_open(q);
    q->status = CAIRN_E_TIMEOUT;
    queue_answered(q);
}

/* For whom the answer may have to wait. */
static waiting waiting_for(const cairn_process *p, const cairn_question *request)
{
    waiting w = {.since = cairn_monotonic(), .lock = request->key};

    if (request->op == CAIRN_OP_LOCK || request->op == CAIRN_OP_SEMAPHORE) {
        w.by = BLOCKED_BY_LOCK;
        w.permits = request->op == CAIRN_OP_LOCK ? 0 : (uint32_t)request->number;
    } else if (request->op == CAIRN_OP_BARRIER && request->number == p->count) {
        w.by = BLOCKED_BY_BARRIER; /* others may also be full by somebody from outside */
    }
    return w;
}

/* What this process has applied says whether its wait for a condition is over. It says so before
 * the answer does. */
static void look_at_condition(const coord_question *q, const char *condition, waiting *w)
{
    cairn_process *p = q->coord->process;
    uint64_t revision = cairn_consensus_revision(p);

    if (!cairn_standstill_is_on(p) || (revision == w->seen && w->by == BLOCKED_BY_CONDITION)) {
        return;
    }
    cairn_standstill_end(p);
    w->by = cairn_consensus_waits(p, q->coord->session, q->sequence) ? BLOCKED_BY_CONDITION : BLOCKED_NOT;
    w->lock = condition;
    w->seen = revision;
}

static cairn_status wait_for(coord_question *q, double seconds, bool even_stopped, const cairn_question *request)
{
    waiting w = waiting_for(q->coord->process, request);
    cairn_status status = CAIRN_OK;

    w.deadline = w.since + seconds;
    while (q->state == COORD_ASKED && status == CAIRN_OK) {
        if (request->op == CAIRN_OP_AWAIT) {
            look_at_condition(q, request->value, &w);
        }
        status = cairn_pause(q->coord->process, &w);
        if (status == CAIRN_E_STOPPED && even_stopped) {
            status = cairn_monotonic() > w.deadline ? CAIRN_E_TIMEOUT : CAIRN_OK;
            (void)sched_yield();
        }
    }
    return q->state == COORD_ASKED ? status : CAIRN_OK;
}

/* "Not found" may mean the session: ask. */
static bool has_ended(cairn_coord *c)
{
    waiting w = {.since = cairn_monotonic()};

    w.deadline = w.since + c->deadline;
    c->alive.due = 0.0;
    cairn_coord_drive(c->process);
    while (c->alive.pending && cairn_pause(c->process, &w) == CAIRN_OK) {
    }
    return c->ended;
}

cairn_response coord_response(const coord_question *q)
{
    return (cairn_response){
        .status = q->status, .held = q->held, .revision = q->revision, .kvs = q->kvs, .kv_count = q->kv_count};
}

cairn_status coord_call(cairn_coord *c, cairn_question *request, double seconds, const char *what, coord_question **out)
{
    bool gives_up = request->op == CAIRN_OP_UNLOCK || request->op == CAIRN_OP_CLOSE;
    coord_question *q = coord_question_new(c);
    cairn_status status;

    coord_note_asked(c->process, false, request);
    status = q == NULL ? CAIRN_E_NOMEM : coord_ask(q, request);
    if (status != CAIRN_OK) {
        coord_question_free(q);
        return coord_fail(c, status, "%s: %s", what, cairn_status_text(status));
    }
    status = wait_for(q, seconds, gives_up, request);
    if (status != CAIRN_OK) {
        coord_abandon(q, request->op == CAIRN_OP_UNLOCK);
        if (status == CAIRN_E_TIMEOUT) {
            return coord_fail(c, status, "%s: no answer within %.3g s", what, seconds);
        }
        return coord_fail(c, status, "%s: %s", what,
                          status == c->process->fatal ? c->process->error.text : cairn_status_text(status));
    }
    cairn_standstill_answered(c->process, q->revision);
    q->next = c->current;
    c->current = q;
    *out = q;
    if (q->status == CAIRN_OK || (q->status == CAIRN_E_NOT_FOUND && request->op == CAIRN_OP_READ)) {
        const cairn_response response = {
            .held = q->held, .number = q->number, .revision = q->revision, .kvs = q->kvs, .kv_count = q->kv_count};

        coord_note_answered(c->process, false, request, &response);
    }
    if (q->status == CAIRN_E_NOT_FOUND && q->sequence != 0 && request->op != CAIRN_OP_CLOSE && has_ended(c)) {
        return coord_fail(c, CAIRN_E_STATE, "%s: %s", what, q->text);
    }
    if (q->status != CAIRN_OK) {
        return coord_fail(c, q->status, "%s: %s", what, q->text[0] != '\0' ? q->text : cairn_status_text(q->status));
    }
    return CAIRN_OK;
}

/* ---------------------------------------------------------------- calls */

void coord_forget_answers(cairn_coord *c)
{
    while (c->current != NULL) {
        coord_question *q = c->current;

        c->current = q->next;
        coord_question_free(q);
    }
}

cairn_status coord_enter(cairn_coord *c)
{
    cairn_process *p = c->process;

    cairn_enter(p);
    if (p->fatal != CAIRN_OK) {
        return coord_fail(c, p->fatal, "%s", p->error.text);
    }
    if (c->ended) {
        return coord_fail(c, CAIRN_E_STATE, "session %llu has ended: it was not kept alive for %g s",
                          (unsigned long long)c->session, c->ttl);
    }
    coord_forget_answers(c); /* of the call before */
    c->error.text[0] = '\0';
    return CAIRN_OK;
}

cairn_status coord_leave(cairn_coord *c, cairn_status status)
{
    cairn_exit_call(c->process);
    return status;
}

const char *cairn_coord_error(const cairn_coord *c)
{
    return c->error.text;
}

uint64_t cairn_coord_begun(const cairn_coord *c)
{
    return cairn_consensus_begun(c->process);
}

cairn_status cairn_coord_deadline(cairn_coord *c, double seconds)
{
    if (!(seconds > 0.0)) {
        return coord_fail(c, CAIRN_E_INVALID, "cairn_coord_deadline: %g s is not > 0", seconds);
    }
    c->deadline = seconds;
    return CAIRN_OK;
}

/* ---------------------------------------------------------------- the session */

static void on_alive(void *context, const cairn_response *r)
{
    cairn_coord *c = context;

    if (cairn_session_receive(&c->alive, r, cairn_monotonic()) == CAIRN_SESSION_EXPIRED) {
        c->ended = true;
    }
}

void coord_shorten(cairn_coord *c, double ttl)
{
    const double interval = ttl / 3.0;
    const double due = cairn_monotonic() + interval;

    c->alive.interval = interval < c->alive.interval ? interval : c->alive.interval;
    c->alive.due = due < c->alive.due ? due : c->alive.due;
}

void cairn_coord_drive(cairn_process *p)
{
    double now = p->coords != NULL ? cairn_monotonic() : 0.0;

    for (cairn_coord *c = p->coords; c != NULL; c = c->next) {
        cairn_question request;

        if (c->alive.id != 0 && !c->ended && cairn_session_poll(&c->alive, now, &request) &&
            cairn_consensus_ask(p, &request, on_alive, c, &c->alive_tag) != CAIRN_OK) {
            cairn_session_retry(&c->alive, now);
        }
    }
}
