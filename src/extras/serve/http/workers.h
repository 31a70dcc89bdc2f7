/* Threads for the parts of a request that would block the event loop. */
#ifndef CAIRN_SERVE_HTTP_WORKERS_H
#define CAIRN_SERVE_HTTP_WORKERS_H

#include "extras/serve/http/request.h"

typedef enum serve_pool {
    /* One thread, so its tasks can use HDF5, and count and start jobs, without a lock. */
    SERVE_FILE_POOL,
    /* For waiting for a child process. If all its threads are busy, the response is a 429. */
    SERVE_CHILD_POOL,
    /* For waiting for a job, as the coordinator of a transaction. Further tasks queue. */
    SERVE_TRANSACTION_POOL,
    SERVE_POOL_COUNT
} serve_pool;

/* Runs `task` on a worker. It may set the response, but must start no asynchronous operation. If it
 * sets none, `then` runs on the loop's thread. The caller must not touch the request after this
 * call. */
void serve_defer(serve_request *r, serve_pool pool, serve_step *task, serve_step *then, void *state);

/* Sets server->workers. Call serve_workers_free also after a failure. */
cairn_status serve_workers_start(serve_server *server, cairn_error *error);
/* Continues the requests whose tasks have finished. */
void serve_workers_progress(serve_server *server);
bool serve_workers_busy(const serve_server *server);
void serve_workers_free(serve_server *server);

#endif
