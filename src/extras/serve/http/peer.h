/* The user at the other end of a TCP connection over loopback. All users of a login node can
 * connect to such a port, and the kernel knows who owns each socket (sock_diag(7)). */
#ifndef CAIRN_SERVE_HTTP_PEER_H
#define CAIRN_SERVE_HTTP_PEER_H

#include <stdbool.h>

/* Whether the listening socket is on loopback, and the kernel reports the owners of sockets. */
bool serve_peers_are_known(int listener);
/* Whether the connection is over loopback, and its other end is an open socket of this user. */
bool serve_peer_is_own(int connection);

#endif
