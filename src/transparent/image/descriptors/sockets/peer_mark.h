/* SO_PEERCRED names the process that has made a connection, and after a restore that is the owner.
 * So the owner notes the right id in an option which means nothing to Unix sockets, and the agent's
 * getsockopt answers with that. */
#ifndef CAIRN_IMAGE_DESCRIPTORS_SOCKETS_PEER_MARK_H
#define CAIRN_IMAGE_DESCRIPTORS_SOCKETS_PEER_MARK_H

#include <sys/socket.h>

/* An int: the id in the tree's PID namespace, or -1. */
#define CAIRN_PEER_MARK SO_MAX_PACING_RATE

#endif
