/* Listening sockets. */
#ifndef CAIRN_SERVE_HTTP_LISTEN_H
#define CAIRN_SERVE_HTTP_LISTEN_H

#include <cairn/status.h>

#define SERVE_URL_BYTES 80

/* Whether `address` is like "127.0.0.1:8080" or "[::1]:0". */
cairn_status serve_check_address(const char *address, cairn_error *error);
/* `url` gets "http://ADDRESS:PORT", with the port that was bound. */
cairn_status serve_listen_tcp(const char *address, int *fd, char url[SERVE_URL_BYTES], cairn_error *error);

/* Creates a socket that only this user can open. It replaces one that a killed server has left.
 * CAIRN_E_BUSY: another server listens on it. */
cairn_status serve_listen_unix(const char *path, int *fd, cairn_error *error);

#endif
