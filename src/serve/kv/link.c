/* The thread that asks a job. One asks for all clients, over one connection, so that the job puts
 * what comes at the same time into one slot of its log. */
#include "serve/http/stream.h"
#include "serve/kv/ask.h"

#include <errno.h>
#include <math.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <unistd.h>

#define QUIET_SECONDS 15.0 /* until a stream says that it is still there */
#define LOOK_SECONDS  0.25 /* between two looks at deadlines */
#define SOON_SECONDS  0.05 /* between two attempts to reach a job that begins */
#define ANSWERS       8    /* until what has come meanwhile is asked, so that the job is not idle */

/* ---------------------------------------------------------------- to and from other threads */

static void wake(serve_link *link)
{
    const uint64_t one = 1;

    while (write(link->wake, &one, sizeof one) < 0 && errno == EINTR) {
    }
}

void serve_link_take(serve_link *link, serve_request *r)
{
    r->next = NULL;
    link->users++;
    (void)pthread_mutex_lock(&link->mutex);
    bool ended = link->ended;
    bool first = link->incoming == NULL;
    if (!ended) {
        *link->end = r;
        link->end = &r->next;
        link->more = true;
    }
    (void)pthread_mutex_unlock(&link->mutex);
    if (ended) {
        serve_refuse(r, "no-answer", NULL, "this server ends");
        r->after = NULL;
        link->users--;
        r->resume(r);
    } else if (first) {
        wake(link);
    }
}

bool serve_link_rests(serve_link *link)
{
    return link->users == 0;
}

double serve_link_age(serve_link *link)
{
    double heard = link->heard;

    link->keeps = true;
    return heard > 0.0 ? cairn_client_now() - heard : -1.0;
}

void serve_link_drop(serve_link *link, serve_request *r)
{
    (void)pthread_mutex_lock(&link->mutex);
    if (r->after != NULL) {
        r->gone = link->gone = true;
        wake(link);
        while (r->after != NULL) {
            (void)pthread_cond_wait(&link->dropped, &link->mutex);
        }
    }
    (void)pthread_mutex_unlock(&link->mutex);
}

/* false: the server ends. */
static bool take_incoming(serve_link *link)
{
    uint64_t count = 0;

    while (read(link->wake, &count, sizeof count) < 0 && errno == EINTR) {
    }
    (void)pthread_mutex_lock(&link->mutex);
    serve_request *r = link->incoming;
    bool stop = link->stop;
    bool gone = link->gone;
    link->gone = false;
    link->incoming = NULL;
    link->more = false;
    link->end = &link->incoming;
    (void)pthread_mutex_unlock(&link->mutex);
    while (r != NULL) {
        serve_request *next = r->next;

        serve_ask_begin(link, r);
        r = next;
    }
    if (gone) {
        serve_ask_streams(link, false);
    }
    return !stop;
}

static void look_at_time(serve_link *link, double now)
{
    if (now - link->looked_at >= LOOK_SECONDS) {
        link->looked_at = now;
        serve_ask_late(link, now, "no-answer", "the job has not answered in time");
    }
    if (now - link->quiet_at >= (serve_streams_are_short(now) ? LOOK_SECONDS : QUIET_SECONDS)) {
        link->quiet_at = now;
        serve_ask_streams(link, true);
    }
}

static void refuse_all(serve_link *link)
{
    serve_ask_late(link, INFINITY, "no-job", "no job is running in this folder");
}

static void *run(void *context)
{
    serve_link *link = context;
    unsigned answers = 0;
    bool on = true;

    while (on) {
        struct pollfd woken = {.fd = link->wake, .events = POLLIN};
        double now = cairn_client_now();
        cairn_response response;
        unsigned slot = 0;

        serve_ask_session(link, now);
        switch (cairn_client_wait(link->client, now + LOOK_SECONDS, &woken, 1, &slot, &response)) {
        case CAIRN_OK:
            serve_ask_hear(link, slot, &response);
            if (++answers % ANSWERS == 0 && link->more) { /* the job is not to be idle */
                on = take_incoming(link);
                cairn_client_send(link->client);
            }
            break;
        case CAIRN_E_AGAIN:
            on = take_incoming(link);
            break;
        case CAIRN_E_NOT_FOUND:
            refuse_all(link);
            (void)poll(&woken, 1, (int)(LOOK_SECONDS * 1000));
            on = (woken.revents & POLLIN) == 0 || take_incoming(link);
            break;
        default:
            break;
        }
        look_at_time(link, cairn_client_now());
    }
    (void)pthread_mutex_lock(&link->mutex);
    link->ended = true;
    (void)pthread_mutex_unlock(&link->mutex);
    (void)take_incoming(link);
    serve_ask_end(link);
    return NULL;
}

/* ---------------------------------------------------------------- in the thread of front.c */

void serve_link_ask(serve_link *link, serve_request *r)
{
    r->link = link;
    link->users++;
    link->asks = true;
    serve_ask_begin(link, r);
}

void serve_link_turn(serve_link *link, bool events)
{
    cairn_status status = CAIRN_OK;
    double now = cairn_client_now();

    if (events) {
        cairn_client_has_events(link->client);
    }
    serve_ask_session(link, now);
    while (status == CAIRN_OK) {
        cairn_response response;
        unsigned slot = 0;

        status = cairn_client_turn(link->client, &slot, &response);
        if (status == CAIRN_OK) {
            serve_ask_hear(link, slot, &response);
        }
    }
    if (status == CAIRN_E_NOT_FOUND) {
        refuse_all(link);
        serve_ask_leave(link);
    }
    look_at_time(link, now);
    link->asks = false;
    link->due = link->asked_count > 0 || link->parked != NULL || link->session_asked
                    ? now + (status == CAIRN_E_TIMEOUT ? SOON_SECONDS : LOOK_SECONDS)
                : link->session != 0 ? link->alive_at
                                     : INFINITY;
}

double serve_link_due(const serve_link *link)
{
    return link->asks ? 0.0 : link->due;
}

void serve_link_end(serve_link *link)
{
    serve_ask_end(link);
}

/* ---------------------------------------------------------------- begin and end */

static cairn_status make(serve_link **out, const char *dir, cairn_error *error)
{
    serve_link *link = calloc(1, sizeof *link);
    cairn_status status;

    if (link == NULL) {
        return cairn_fail(error, CAIRN_E_NOMEM, "questions to the job");
    }
    link->end = &link->incoming;
    link->wake = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    status = link->wake < 0 ? cairn_fail(error, CAIRN_E_IO, "eventfd: %s", strerror(errno))
                            : cairn_client_open_wide(&link->client, dir, SERVE_QUESTIONS, true, error);
    (void)pthread_mutex_init(&link->mutex, NULL);
    (void)pthread_cond_init(&link->dropped, NULL);
    if (status != CAIRN_OK) {
        serve_link_close(link);
        return status;
    }
    *out = link;
    return CAIRN_OK;
}

cairn_status serve_link_open(serve_link **out, const char *dir, cairn_error *error)
{
    serve_link *link = NULL;
    cairn_status status = make(&link, dir, error);

    if (link != NULL && pthread_create(&link->thread, NULL, run, link) != 0) {
        status = cairn_fail(error, CAIRN_E_NOMEM, "a thread: %s", strerror(errno));
        serve_link_close(link);
        link = NULL;
    }
    *out = link;
    return status;
}

cairn_status serve_link_open_in(serve_link **out, const char *dir, int set, cairn_error *error)
{
    cairn_status status = make(out, dir, error);

    if (status == CAIRN_OK) {
        cairn_client_join((*out)->client, set, *out);
        cairn_client_seek_leader((*out)->client);
    }
    return status;
}

void serve_link_stop(serve_link *link)
{
    (void)pthread_mutex_lock(&link->mutex);
    link->stop = true;
    (void)pthread_mutex_unlock(&link->mutex);
    wake(link);
    (void)pthread_join(link->thread, NULL);
}

void serve_link_close(serve_link *link)
{
    if (link == NULL) {
        return;
    }
    cairn_client_close(link->client);
    if (link->wake >= 0) {
        (void)close(link->wake);
    }
    (void)pthread_cond_destroy(&link->dropped);
    (void)pthread_mutex_destroy(&link->mutex);
    free(link);
}
