/* Acts on a socket of a calling thread. That needs Linux 5.6, and the right to trace the thread. */
#ifndef CAIRN_JOURNAL_INTERCEPT_SOCKETS_H
#define CAIRN_JOURNAL_INTERCEPT_SOCKETS_H

#include "transparent/journal/intercept/channel.h"

#include <sys/socket.h>

/* Returns a copy of the caller's descriptor, or -1. */
int jn_copy_socket(const jn_call *call, int fd);
/* Lets a call of connect for TCP reach the port of `wanted` on another host, or returns false.
 * Unless it sets *is_answered, the call must still be resumed. */
bool jn_redirect_connect(const jn_channel *channel, const jn_call *call, int fd, const struct sockaddr *wanted,
                         const char *host, bool *is_answered);

#endif
