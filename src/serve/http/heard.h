/* What has come by the connections of libmicrohttpd, which waits for ever for a request of which a
 * little comes now and then. */
#ifndef CAIRN_SERVE_HEARD_H
#define CAIRN_SERVE_HEARD_H

#include <pthread.h>
#include <stdbool.h>

typedef struct serve_heard {
    bool all;             /* the last request was read to its end */
    _Atomic double since; /* a request is awaited, or the rest of it; 0: one is being answered */
    int fd;
    struct serve_heard *next, **at;
} serve_heard;

/* All of them. */
typedef struct serve_hearing {
    pthread_mutex_t mutex;
    serve_heard *first;
} serve_hearing;

serve_heard *serve_heard_begin(serve_hearing *all, int fd); /* NULL: no memory */
void serve_heard_end(serve_hearing *all, serve_heard *h);   /* before fd is closed */
/* Shut those down whose request was awaited before then, and is not whole. */
void serve_heard_end_slow(serve_hearing *all, double before);

#endif
