/* What a socket is connected to. */
#ifndef CAIRN_IMAGE_DESCRIPTORS_PEERS_H
#define CAIRN_IMAGE_DESCRIPTORS_PEERS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define FD_ADDRESS_BYTES 128

/* Writes the socket's own address or its peer's, or "" if that has no name. False: it has no
 * peer. */
bool cairn_fd_socket_address(int fd, bool of_peer, char text[static FD_ADDRESS_BYTES]);
/* Such as "TCP", "Unix" or "netlink". */
const char *cairn_fd_socket_kind(int domain, int type);
/* Asks the kernel for the inode of a Unix socket's peer, which is 0 if that is closed. False: the
 * kernel does not tell. */
bool cairn_fd_peer_inode(uint64_t inode, uint64_t *peer);

#endif
