/* The state of a running server.
 *
 * One thread runs an event loop (serve.c). It drives libmicrohttpd, the connections to the jobs and
 * the tunnels, so none of these needs a lock. Code that reads files or waits for a child process
 * runs on a worker thread instead (http/workers.h). */
#ifndef CAIRN_SERVE_SERVER_H
#define CAIRN_SERVE_SERVER_H

#include "extras/serve/serve.h"

#include <stdbool.h>
#include <stdint.h>
#include <sys/epoll.h>

typedef struct serve_server {
    const serve_options *options;
    const char *name; /* the last component of DIR */
    const struct serve_route *routes;
    int epoll;
    bool stopping; /* no new work is accepted */
    uint64_t request_count;
    struct serve_tokens *tokens;
    struct serve_workers *workers;
    struct serve_links *links;
    struct serve_stream *streams;
    struct serve_tunnel *tunnels;
    struct serve_job_cache *job_cache; /* belongs to the worker that reads files */
} serve_server;

/* Makes the loop set *ready whenever `fd` has one of the epoll events. */
static inline bool serve_watch(const serve_server *server, int fd, uint32_t events, bool *ready)
{
    struct epoll_event event = {.events = events, .data.ptr = ready};

    return epoll_ctl(server->epoll, EPOLL_CTL_ADD, fd, &event) == 0;
}

/* Closing `fd` is not enough: a child that a worker is starting may still have a copy of it. */
static inline void serve_unwatch(const serve_server *server, int fd)
{
    (void)epoll_ctl(server->epoll, EPOLL_CTL_DEL, fd, NULL);
}

#endif
