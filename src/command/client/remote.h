/* A job behind `cairn serve --listen`, reached with libcurl.
 *
 * A URL is http[s]://HOST[:PORT][/PREFIX][/v1[/jobs/ID]]. Without an ID it names the job whose DIR is
 * served. CAIRN_TOKEN is sent to that host and no other: redirects are not followed, and proxy
 * variables are ignored. https verifies the certificate and the host name, against the authorities
 * in $CURL_CA_BUNDLE, else $SSL_CERT_FILE and $SSL_CERT_DIR, else those of the system.
 *
 * CAIRN_E_AGAIN      the server or its job cannot be reached now
 * CAIRN_E_NOT_FOUND  trying again cannot help: a wrong URL, certificate or token, or no libcurl */
#ifndef CAIRN_CLIENT_REMOTE_H
#define CAIRN_CLIENT_REMOTE_H

#include <cairn/status.h>
#include <stdbool.h>
#include <sys/types.h>

struct json_t;

bool cairn_is_url(const char *text);

/* Requests the job's own resource (""), or one below it ("/snapshots"). The caller releases *body.
 * CAIRN_E_INVALID: the server has responded with an error, or not with JSON. */
cairn_status cairn_remote_request(const char *url, const char *method, const char *resource, struct json_t **body,
                                  cairn_error *error);

/* An HTTP connection that was upgraded to carry the frames of coord/socket.h to a rank of the job. */
typedef struct cairn_tunnel cairn_tunnel;

cairn_status cairn_tunnel_open(cairn_tunnel **out, const char *url, cairn_error *error);
void cairn_tunnel_close(cairn_tunnel *tunnel);   /* accepts NULL */
int cairn_tunnel_fd(const cairn_tunnel *tunnel); /* only for poll */
/* As send and recv on a non-blocking socket. Bytes that were not sent must be offered again. */
ssize_t cairn_tunnel_send(cairn_tunnel *tunnel, const void *data, size_t bytes);
ssize_t cairn_tunnel_receive(cairn_tunnel *tunnel, void *data, size_t capacity);
/* TLS may have buffered data that poll does not show: receive without waiting. */
bool cairn_tunnel_may_have_data(const cairn_tunnel *tunnel);

#endif
