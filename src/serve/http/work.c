/* What is not done in the threads of HTTP, which answer everybody: one thread reads folders, one
 * request after the other, and what waits for a process has a thread of its own. */
#include "client/socket_client.h"
#include "serve/parts.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <time.h>

#define APART_MAX 4

struct serve_work {
    pthread_t thread;
    pthread_mutex_t mutex;
    pthread_cond_t more;
    serve_request *first, **end; /* under mutex */
    bool stop;                   /* under mutex */
    atomic_bool ends;
    atomic_uint under_way; /* requests, whose connections are suspended meanwhile */
    atomic_uint apart;
};

/* ---------------------------------------------------------------- a thread of its own */

static void *work_apart(void *context)
{
    serve_request *r = context;
    serve_work *work = r->server->work;
    void (*todo)(serve_request * r) = r->apart;

    r->apart = NULL;
    todo(r);
    work->apart--;
    serve_go_on(r);
    work->under_way--;
    return NULL;
}

/* false: there is none, which was refused. */
static bool begin_apart(serve_request *r)
{
    serve_work *work = r->server->work;
    pthread_attr_t attributes;
    pthread_t thread;
    bool begun = false;

    work->under_way++;
    if (++work->apart > APART_MAX) {
        serve_refuse(r, "too-many", NULL, "%d diagrams and queries are being made", APART_MAX);
    } else {
        (void)pthread_attr_init(&attributes);
        (void)pthread_attr_setdetachstate(&attributes, PTHREAD_CREATE_DETACHED);
        begun = pthread_create(&thread, &attributes, work_apart, r) == 0;
        (void)pthread_attr_destroy(&attributes);
        if (!begun) {
            serve_refuse(r, "internal", NULL, "there is no thread for this");
        }
    }
    if (!begun) {
        work->apart--;
        work->under_way--;
    }
    return begun;
}

void serve_go_on(serve_request *r)
{
    if (r->reply.status == 0 && r->apart != NULL && begin_apart(r)) {
        return;
    }
    if (r->reply.status == 0 && r->after != NULL) {
        r->deadline = cairn_client_now() + (r->late != NULL ? r->wait : r->server->options->timeout);
        r->submit(r);
        return;
    }
    if (r->reply.status == 0) {
        serve_refuse(r, "internal", NULL, "there is no answer");
    }
    r->resume(r);
}

/* ---------------------------------------------------------------- the thread that reads folders */

static void *run(void *context)
{
    serve_work *work = context;

    (void)pthread_mutex_lock(&work->mutex);
    for (;;) {
        serve_request *r = work->first;

        if (r != NULL) {
            work->first = r->next;
            work->end = work->first == NULL ? &work->first : work->end;
            (void)pthread_mutex_unlock(&work->mutex);
            r->todo(r);
            serve_go_on(r);
            work->under_way--;
            (void)pthread_mutex_lock(&work->mutex);
        } else if (work->stop) {
            break;
        } else {
            (void)pthread_cond_wait(&work->more, &work->mutex);
        }
    }
    (void)pthread_mutex_unlock(&work->mutex);
    return NULL;
}

void serve_work_take(serve_request *r)
{
    serve_work *work = r->server->work;

    work->under_way++;
    if (work->ends) {
        serve_refuse(r, "no-answer", NULL, "this server ends");
        r->resume(r);
        work->under_way--;
        return;
    }
    r->next = NULL;
    (void)pthread_mutex_lock(&work->mutex);
    *work->end = r;
    work->end = &r->next;
    (void)pthread_cond_signal(&work->more);
    (void)pthread_mutex_unlock(&work->mutex);
}

/* ---------------------------------------------------------------- begin and end */

serve_work *serve_work_new(void)
{
    serve_work *work = calloc(1, sizeof *work);

    if (work == NULL) {
        return NULL;
    }
    work->end = &work->first;
    (void)pthread_mutex_init(&work->mutex, NULL);
    (void)pthread_cond_init(&work->more, NULL);
    if (pthread_create(&work->thread, NULL, run, work) != 0) {
        free(work);
        return NULL;
    }
    return work;
}

void serve_work_stop(serve_work *work)
{
    const struct timespec pause = {.tv_nsec = 10000000};

    work->ends = true;
    while (work->under_way > 0) {
        (void)nanosleep(&pause, NULL);
    }
}

void serve_work_free(serve_work *work)
{
    (void)pthread_mutex_lock(&work->mutex);
    work->stop = true;
    (void)pthread_cond_signal(&work->more);
    (void)pthread_mutex_unlock(&work->mutex);
    (void)pthread_join(work->thread, NULL);
    (void)pthread_cond_destroy(&work->more);
    (void)pthread_mutex_destroy(&work->mutex);
    free(work);
}
