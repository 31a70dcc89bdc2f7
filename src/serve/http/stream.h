/* What is to be sent to a client that stays: written by the thread of link.c, read by that of HTTP. */
#ifndef CAIRN_SERVE_STREAM_H
#define CAIRN_SERVE_STREAM_H

#include "base/pack.h"

#include <pthread.h>
#include <stdbool.h>

#define SERVE_STREAMS_MAX 64
#define SERVE_STREAM_MAX  (4u << 20) /* bytes that a client may be behind */

typedef struct serve_stream {
    pthread_mutex_t mutex;
    cairn_pack out;
    size_t sent;
    char job[24]; /* what the ids of events begin with: "" or "JOB-" */
    bool ended;
    bool waits; /* the connection is suspended until there is more */
} serve_stream;

serve_stream *serve_stream_new(void);         /* NULL: there are too many, or no memory */
void serve_stream_free(serve_stream *stream); /* NULL-safe */
/* A client has just been refused. Some may have left: only who is written to is found out. */
bool serve_streams_are_short(double now);

#endif
