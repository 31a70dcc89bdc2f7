/* A job that another host serves (`cairn serve --listen`). The frames of socket.h go through an HTTP connection
 * that has been upgraded, so whatever a client can ask here it can ask there. */
#ifndef CAIRN_COORD_SOCKET_REMOTE_H
#define CAIRN_COORD_SOCKET_REMOTE_H

#include "base/pack.h"

#include <stdbool.h>

#define CAIRN_ENV_TOKEN "CAIRN_TOKEN" /* what the server's file of tokens has */

/* "http://HOST:PORT[/PREFIX]", with or without /v1 behind it. */
bool cairn_remote_is_url(const char *text);

/* A connected socket that speaks frames, not blocking; -1: trouble says why. *final: trying again does not help. */
int cairn_remote_connect(const char *url, char *trouble, size_t bytes, bool *final);

/* One request, such as ("GET", "/jobs"). *answer is the body, NUL-terminated. The status; 0: trouble says why. */
unsigned cairn_remote_ask(const char *url, const char *method, const char *path, cairn_pack *answer, char *trouble,
                          size_t bytes);

#endif
