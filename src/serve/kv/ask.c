/* Questions to a job, the session with its store, and the answers.
 *
 * The session makes that a change is made once, however often it must be asked for because a
 * process has died.
 *
 * Who reads a key while a question for it is not sent yet shares that question. The job reads after
 * both have asked, so both see every change that was answered before. */
#include "serve/kv/ask.h"

#include "replication/common/map.h"

#include <math.h>
#include <sys/random.h>

#define SESSION_SLOT  0u
#define TTL_SECONDS   10.0
#define ALIVE_SECONDS 1.0  /* between two signs of life, if somebody wants to know */
#define LATE_SECONDS  10.0 /* for giving up */

void serve_ask(serve_request *r, const cairn_question *question, serve_after *after)
{
    r->question = *question;
    r->after = after;
    if (r->once_session != 0 && question->op < CAIRN_OP_READ && question->op != CAIRN_OP_OPEN &&
        question->session == 0) {
        r->own_session = true;
        r->question.session = r->once_session;
        r->question.sequence = ++r->once_sequence;
    }
}

/* ---------------------------------------------------------------- questions */

static void release_slot(serve_link *link, serve_request *r)
{
    link->asked[r->slot] = NULL;
    link->sequences[r->slot] = 0;
    link->asked_count--;
}

/* The reply is there. A stream has ended: its client learns of that by http.c. */
static void finish(serve_link *link, serve_request *r)
{
    if (r->told != NULL) { /* whoever drops it may free it as soon as `after` is NULL */
        (void)pthread_mutex_lock(&link->mutex);
        r->after = NULL;
        (void)pthread_cond_broadcast(&link->dropped);
        (void)pthread_mutex_unlock(&link->mutex);
    } else {
        r->after = NULL;
        r->resume(r);
    }
    link->users--; /* behind `resume`, which may ask for another link while this one must stay */
}

/* All below it are answered. */
static uint64_t oldest_sequence(const serve_link *link, uint64_t newest)
{
    uint64_t oldest = newest;

    for (unsigned i = 1, left = link->asked_count; i < SERVE_QUESTIONS && left > 0; i++) {
        left -= link->asked[i] != NULL;
        if (link->sequences[i] != 0 && link->sequences[i] < oldest) {
            oldest = link->sequences[i];
        }
    }
    return oldest;
}

static bool needs_session(const serve_request *r)
{
    return r->question.op < CAIRN_OP_READ && r->question.op != CAIRN_OP_OPEN && !r->own_session;
}

/* An answer that is there already stays: then what was asked is only the note of once.c. */
static bool is_open(const serve_request *r)
{
    return r->reply.status == 0 || r->told != NULL;
}

/* It cannot be asked. What was to be a stream ends, or its silence would be taken for an answer. */
static void fail(serve_link *link, serve_request *r)
{
    const cairn_response none = {.status = CAIRN_E_NOMEM, .text = ""};

    if (r->told != NULL) {
        r->told(r, &none);
    }
    finish(link, r);
}

static bool reads_one_key(const serve_request *r)
{
    return r != NULL && r->question.op == CAIRN_OP_READ && r->question.flags == 0 && r->late == NULL;
}

/* Where the slot of the last read of its key is noted. */
static unsigned *last_read(serve_link *link, const serve_request *r)
{
    return &link->reads[tb_hash(r->question.key, strlen(r->question.key)) % SERVE_READ_PLACES];
}

static bool shares(serve_link *link, serve_request *r, unsigned slot)
{
    serve_request *first = link->asked[slot];

    if (!reads_one_key(first) || !cairn_client_holds_back(link->client, slot) || r->deadline < first->deadline ||
        strcmp(first->question.key, r->question.key) != 0) {
        return false;
    }
    r->next = first->sharers;
    first->sharers = r;
    return true;
}

void serve_ask_begin(serve_link *link, serve_request *r)
{
    unsigned *read = reads_one_key(r) ? last_read(link, r) : NULL;
    unsigned slot = SESSION_SLOT;

    if (read != NULL && shares(link, r, *read)) {
        return;
    }
    if (needs_session(r) && link->session == 0) {
        r->next = link->parked;
        link->parked = r;
        return;
    }
    if (link->asked_count == SERVE_QUESTIONS - 1) {
        if (is_open(r)) {
            serve_refuse(r, "too-many", NULL, "%u questions to the job are open", link->asked_count);
        }
        fail(link, r);
        return;
    }
    do { /* a low one, so that those that are in use are found soon */
        slot++;
    } while (link->asked[slot] != NULL);
    r->slot = slot;
    link->asked[slot] = r;
    link->asked_count++;
    if (read != NULL) {
        *read = slot;
    }
    if (needs_session(r)) {
        r->question.session = link->session;
        r->question.sequence = link->sequences[slot] = ++link->sequence;
        r->question.acknowledged = oldest_sequence(link, link->sequence);
    }
    /* A watch is silent while nothing happens. Signs of life tell then whether the process is
     * there. */
    bool watch = r->question.op == CAIRN_OP_WATCH;
    link->keeps = link->keeps || watch;
    if (cairn_client_ask(link->client, slot, &r->question, r->patient || watch) != CAIRN_OK) {
        release_slot(link, r);
        if (is_open(r)) {
            serve_refuse(r, "internal", NULL, "no memory");
        }
        fail(link, r);
    }
}

static void begin_all(serve_link *link, serve_request *list)
{
    for (serve_request *next = NULL; list != NULL; list = next) {
        next = list->next;
        serve_ask_begin(link, list);
    }
}

/* With the answer to its question. */
static void go_on(serve_link *link, serve_request *r, const cairn_response *response)
{
    serve_after *after = r->after;

    r->after = NULL;
    if (r->reply.status == 0) { /* else it is the note of once.c */
        r->seen = response->revision;
    }
    after(r, response);
    if (r->told != NULL) {
        serve_ask_begin(link, r);
        if (r->told != NULL) {
            r->resume(r);
        }
    } else if (r->after != NULL && r->moves) {
        r->moves = false;
        r->submit(r);
        link->users--;
    } else if (r->after != NULL) {
        serve_ask_begin(link, r);
    } else {
        finish(link, r);
    }
}

static void answer(serve_link *link, serve_request *r, const cairn_response *response)
{
    if (r->told != NULL) {
        r->told(r, response);
        if (response->status == CAIRN_OK && r->told != NULL) {
            r->question.number = response->number;
            (void)cairn_client_amend(link->client, r->slot, &r->question);
        } else {
            cairn_client_withdraw(link->client, r->slot);
            release_slot(link, r);
            finish(link, r);
        }
        return;
    }
    release_slot(link, r);
    if (needs_session(r) && response->status == CAIRN_E_NOT_FOUND) { /* it ended too soon */
        link->session = 0;
        serve_ask_begin(link, r);
        return;
    }
    if (r->question.op == CAIRN_OP_WATCH) {
        cairn_client_withdraw(link->client, r->slot);
    }
    serve_request *sharer = r->sharers;
    r->sharers = NULL;
    go_on(link, r, response);
    for (serve_request *next = NULL; sharer != NULL; sharer = next) {
        next = sharer->next;
        go_on(link, sharer, response);
    }
}

/* ---------------------------------------------------------------- the session */

void serve_ask_session(serve_link *link, double now)
{
    cairn_question question = {.op = CAIRN_OP_KEEPALIVE, .session = link->session};

    if (link->session_asked || now < link->alive_at || (link->session == 0 && link->parked == NULL && !link->keeps)) {
        return;
    }
    if (link->session == 0) {
        question = (cairn_question){.op = CAIRN_OP_OPEN, .ttl = TTL_SECONDS};
        if (getrandom(&question.nonce, sizeof question.nonce, 0) != (ssize_t)sizeof question.nonce) {
            return;
        }
        link->sequence = 0;
    }
    link->session_asked_at = now;
    link->session_asked = cairn_client_ask(link->client, SESSION_SLOT, &question, false) == CAIRN_OK;
    link->alive_at = now + (link->keeps ? ALIVE_SECONDS : TTL_SECONDS / 3.0);
}

void serve_ask_leave(serve_link *link)
{
    cairn_client_withdraw(link->client, SESSION_SLOT);
    link->session_asked = false;
    link->session = 0;
}

static void hear_session(serve_link *link, const cairn_response *response)
{
    link->session_asked = false;
    link->heard = response->status == CAIRN_OK ? link->session_asked_at : link->heard;
    if (link->session != 0) {
        link->session = response->status == CAIRN_E_NOT_FOUND ? 0 : link->session;
    } else if (response->status == CAIRN_OK) {
        serve_request *parked = link->parked;

        link->session = response->number;
        link->parked = NULL;
        begin_all(link, parked);
    } else {
        link->alive_at = 0.0;
    }
}

void serve_ask_hear(serve_link *link, unsigned slot, const cairn_response *response)
{
    if (slot == SESSION_SLOT) {
        hear_session(link, response);
    } else if (link->asked[slot] != NULL) {
        answer(link, link->asked[slot], response);
    }
}

/* ---------------------------------------------------------------- time */

/* Those of a list whose time is up are refused; the others are returned. */
static serve_request *refuse_late(serve_link *link, serve_request *list, double now, const char *kind, const char *why)
{
    serve_request **at = &list;

    while (*at != NULL) {
        serve_request *r = *at;

        if (r->deadline > now) {
            at = &r->next;
            continue;
        }
        *at = r->next;
        if (is_open(r)) {
            serve_refuse(r, kind, NULL, "%s", why);
        }
        finish(link, r);
    }
    return list;
}

static void refuse(serve_link *link, serve_request *r, const char *kind, const char *why)
{
    if (r->told != NULL) {
        return; /* it waits for the next launch */
    }
    cairn_client_withdraw(link->client, r->slot);
    release_slot(link, r);
    if (r->late != NULL && strcmp(kind, "no-answer") == 0) {
        void (*late)(serve_request * r) = r->late;

        r->late = NULL;
        r->deadline += LATE_SECONDS;
        late(r);
        serve_ask_begin(link, r);
        return;
    }
    if (is_open(r)) {
        serve_refuse(r, kind, NULL, "%s", why);
    }
    finish(link, r);
}

/* Those whose time is up; or all, since no job is running. */
void serve_ask_late(serve_link *link, double now, const char *kind, const char *why)
{
    serve_request *parked = link->parked;

    link->parked = NULL;
    begin_all(link, refuse_late(link, parked, now, kind, why));
    for (unsigned i = 1; i < SERVE_QUESTIONS; i++) {
        serve_request *r = link->asked[i];

        if (r != NULL && r->deadline <= now) {
            serve_request *sharers = r->sharers;

            r->sharers = NULL;
            refuse(link, r, kind, why);
            begin_all(link, refuse_late(link, sharers, now, kind, why));
        }
    }
}

void serve_ask_streams(serve_link *link, bool quiet)
{
    for (unsigned i = 1; i < SERVE_QUESTIONS; i++) {
        serve_request *r = link->asked[i];

        if (r == NULL || r->told == NULL) {
            continue;
        }
        (void)pthread_mutex_lock(&link->mutex);
        bool gone = r->gone;
        (void)pthread_mutex_unlock(&link->mutex);
        if (gone) {
            cairn_client_withdraw(link->client, i);
            release_slot(link, r);
            finish(link, r);
        } else if (quiet) {
            r->told(r, NULL);
        }
    }
}

/* The server ends. */
void serve_ask_end(serve_link *link)
{
    const cairn_response over = {.status = CAIRN_E_STOPPED, .text = ""};

    for (unsigned i = 1; i < SERVE_QUESTIONS; i++) {
        if (link->asked[i] != NULL && link->asked[i]->told != NULL) {
            answer(link, link->asked[i], &over);
        }
    }
    serve_ask_late(link, INFINITY, "no-job", "this server ends");
}
