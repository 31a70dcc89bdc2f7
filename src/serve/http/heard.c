#include "serve/http/heard.h"

#include "client/socket_client.h"

#include <stdlib.h>
#include <sys/socket.h>

serve_heard *serve_heard_begin(serve_hearing *all, int fd)
{
    serve_heard *h = calloc(1, sizeof *h);

    if (h != NULL) {
        h->fd = fd;
        h->since = cairn_client_now();
        (void)pthread_mutex_lock(&all->mutex);
        h->next = all->first;
        h->at = &all->first;
        if (h->next != NULL) {
            h->next->at = &h->next;
        }
        all->first = h;
        (void)pthread_mutex_unlock(&all->mutex);
    }
    return h;
}

void serve_heard_end(serve_hearing *all, serve_heard *h)
{
    (void)pthread_mutex_lock(&all->mutex);
    *h->at = h->next;
    if (h->next != NULL) {
        h->next->at = h->at;
    }
    (void)pthread_mutex_unlock(&all->mutex);
    free(h);
}

void serve_heard_end_slow(serve_hearing *all, double before)
{
    (void)pthread_mutex_lock(&all->mutex);
    for (const serve_heard *h = all->first; h != NULL; h = h->next) {
        double since = h->since;

        if (since > 0.0 && since < before) {
            (void)shutdown(h->fd, SHUT_RDWR); /* libmicrohttpd finds that out, and closes it */
        }
    }
    (void)pthread_mutex_unlock(&all->mutex);
}
