#include "extras/serve/http/workers.h"

#include "extras/serve/http/response.h"
#include "foundation/base/fail.h"
#include "foundation/os/file.h"
#include "foundation/os/time.h"

#include <errno.h>
#include <pthread.h>
#include <sys/eventfd.h>

#define POOL_THREADS 4

typedef struct work {
    struct work *next;
    serve_request *request;
    serve_pool pool;
    serve_step *task, *then;
    void *state;
} work;

typedef struct queue {
    work *first, *last;
} queue;

typedef struct thread_pool {
    struct serve_workers *workers;
    pthread_t threads[POOL_THREADS];
    unsigned thread_count;
    unsigned unfinished; /* tasks; used only by the loop */
    pthread_cond_t wake;
    queue waiting;
} thread_pool;

typedef struct serve_workers {
    pthread_mutex_t mutex; /* guards the queues and `quit` */
    thread_pool pools[SERVE_POOL_COUNT];
    queue finished;
    bool quit;
    int event; /* an eventfd that signals `finished` */
    bool ready;
} serve_workers;

static void push(queue *q, work *item)
{
    item->next = NULL;
    *(q->first == NULL ? &q->first : &q->last->next) = item;
    q->last = item;
}

static void *run_tasks(void *context)
{
    thread_pool *pool = context;
    serve_workers *workers = pool->workers;

    (void)pthread_mutex_lock(&workers->mutex);
    while (!workers->quit) {
        work *item = pool->waiting.first;

        if (item == NULL) {
            (void)pthread_cond_wait(&pool->wake, &workers->mutex);
            continue;
        }
        pool->waiting.first = item->next;
        (void)pthread_mutex_unlock(&workers->mutex);
        item->task(item->request, item->state);
        (void)pthread_mutex_lock(&workers->mutex);
        push(&workers->finished, item);
        (void)eventfd_write(workers->event, 1);
    }
    (void)pthread_mutex_unlock(&workers->mutex);
    return NULL;
}

void serve_defer(serve_request *r, serve_pool pool, serve_step *task, serve_step *then, void *state)
{
    serve_workers *workers = r->server->workers;
    thread_pool *threads = &workers->pools[pool];
    work *item = NULL;

    if (r->server->stopping) {
        serve_fail(r, SERVE_UNAVAILABLE, "the server is shutting down");
    } else if (pool == SERVE_CHILD_POOL && threads->unfinished == POOL_THREADS) {
        serve_fail(r, SERVE_TOO_MANY, "%d queries and diagrams are in progress already", POOL_THREADS);
    } else if ((item = serve_alloc(r, sizeof *item)) != NULL) {
        *item = (work){.request = r, .pool = pool, .task = task, .then = then, .state = state};
        serve_request_hold(r);
        threads->unfinished++;
        (void)pthread_mutex_lock(&workers->mutex);
        push(&threads->waiting, item);
        (void)pthread_cond_signal(&threads->wake);
        (void)pthread_mutex_unlock(&workers->mutex);
    }
}

void serve_workers_progress(serve_server *server)
{
    serve_workers *workers = server->workers;
    eventfd_t count = 0;

    if (!workers->ready) {
        return;
    }
    workers->ready = false;
    (void)pthread_mutex_lock(&workers->mutex);
    (void)eventfd_read(workers->event, &count);
    const work *item = workers->finished.first;
    workers->finished.first = NULL;
    (void)pthread_mutex_unlock(&workers->mutex);

    for (; item != NULL; item = item->next) {
        serve_request *r = item->request;

        workers->pools[item->pool].unfinished--;
        r->deadline = cairn_monotonic() + server->options->timeout; /* time on a worker does not count */
        if (r->response.status == 0 && item->then != NULL) {
            item->then(r, item->state);
        }
        serve_request_release(r);
    }
}

bool serve_workers_busy(const serve_server *server)
{
    unsigned unfinished = 0;

    for (size_t i = 0; i < SERVE_POOL_COUNT; i++) {
        unfinished += server->workers->pools[i].unfinished;
    }
    return unfinished > 0;
}

cairn_status serve_workers_start(serve_server *server, cairn_error *error)
{
    static const unsigned sizes[] = {
        [SERVE_FILE_POOL] = 1, [SERVE_CHILD_POOL] = POOL_THREADS, [SERVE_TRANSACTION_POOL] = POOL_THREADS};
    serve_workers *workers = server->workers = calloc(1, sizeof *workers);

    if (workers == NULL) {
        return cairn_fail_errno(error, ENOMEM, "worker threads", "start");
    }
    (void)pthread_mutex_init(&workers->mutex, NULL);
    workers->event = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    int failure = workers->event >= 0 && serve_watch(server, workers->event, EPOLLIN, &workers->ready) ? 0 : errno;

    for (size_t i = 0; i < SERVE_POOL_COUNT; i++) {
        thread_pool *pool = &workers->pools[i];

        pool->workers = workers;
        (void)pthread_cond_init(&pool->wake, NULL);
        while (failure == 0 && pool->thread_count < sizes[i]) {
            failure = pthread_create(&pool->threads[pool->thread_count], NULL, run_tasks, pool);
            pool->thread_count += failure == 0;
        }
    }
    return failure == 0 ? CAIRN_OK : cairn_fail_errno(error, failure, "worker threads", "start");
}

void serve_workers_free(serve_server *server)
{
    serve_workers *workers = server->workers;

    if (workers == NULL) {
        return;
    }
    (void)pthread_mutex_lock(&workers->mutex);
    workers->quit = true;
    (void)pthread_mutex_unlock(&workers->mutex);
    for (size_t i = 0; i < SERVE_POOL_COUNT; i++) {
        thread_pool *pool = &workers->pools[i];

        (void)pthread_cond_broadcast(&pool->wake);
        while (pool->thread_count > 0) {
            (void)pthread_join(pool->threads[--pool->thread_count], NULL);
        }
        (void)pthread_cond_destroy(&pool->wake);
    }
    (void)pthread_mutex_destroy(&workers->mutex);
    cairn_close(&workers->event);
    free(workers);
}
