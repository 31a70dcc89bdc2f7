#include "serve/http/stream.h"

#include "client/socket_client.h"

#include <stdatomic.h>

#define SHORT_SECONDS 2.0

static atomic_uint count;
static _Atomic double refused; /* when the last client was */

serve_stream *serve_stream_new(void)
{
    serve_stream *s = atomic_fetch_add(&count, 1) < SERVE_STREAMS_MAX ? calloc(1, sizeof *s) : NULL;

    if (s == NULL) {
        atomic_fetch_sub(&count, 1);
        refused = cairn_client_now();
        return NULL;
    }
    (void)pthread_mutex_init(&s->mutex, NULL);
    return s;
}

bool serve_streams_are_short(double now)
{
    return refused > 0.0 && now - refused < SHORT_SECONDS;
}

void serve_stream_free(serve_stream *s)
{
    if (s != NULL) {
        atomic_fetch_sub(&count, 1);
        (void)pthread_mutex_destroy(&s->mutex);
        free(s->out.data);
        free(s);
    }
}
