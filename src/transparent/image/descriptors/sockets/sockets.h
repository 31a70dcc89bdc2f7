/* Unix, TCP and UDP sockets whose other ends are in the tree, or closed. They are saved without
 * privilege: queues are peeked at, and a restore makes new connections and sends the data again. */
#ifndef CAIRN_IMAGE_DESCRIPTORS_SOCKETS_SOCKETS_H
#define CAIRN_IMAGE_DESCRIPTORS_SOCKETS_SOCKETS_H

#include "transparent/image/descriptors/scan.h"

/* Appends an entry for each descriptor that was sent to a socket and is not yet received. */
cairn_status cairn_fd_scan_transits(fd_scan *scan, cairn_error *error);
/* Whether a Unix listener has a connection to accept. Descriptors in that one are invisible. */
bool cairn_fd_may_hide_transits(const fd_scan *scan);
/* Sockets are described in two steps, the second when all objects and slots exist. */
cairn_status cairn_fd_add_socket(fd_scan *scan, const fd_entry *entry, cairn_error *error);
cairn_status cairn_fd_describe_sockets(fd_scan *scan, cairn_error *error);

/* Decodes an object of the kind FD_SOCKET or FD_PAIR, which becomes FD_SOCKET. Returns CAIRN_OK,
 * CAIRN_E_CORRUPT or CAIRN_E_NOMEM. */
cairn_status cairn_fd_read_socket(fd_object *object);
/* Decodes the addresses of the tree's hosts. Returns false if they are damaged. */
bool cairn_fd_read_hosts(cairn_descriptors *model, const fd_object *object);
/* Checks what a decoded socket says about other objects and slots. */
bool cairn_fd_is_valid_socket(const cairn_descriptors *model, uint32_t index);
void cairn_fd_free_socket(fd_socket *socket);

/* A restore has three steps. The first creates and connects all sockets. The second needs all
 * descriptions, because queues may hold them. The third needs the ids of the processes. */
cairn_status cairn_fd_make_sockets(cairn_descriptors *model, cairn_error *error);
cairn_status cairn_fd_fill_sockets(cairn_descriptors *model, cairn_error *error);
void cairn_fd_mark_peers(const cairn_descriptors *model, const pid_t *pids);
/* Whether this process has called listen(2) on a Unix socket. It must do so again, so that later
 * clients get its id from SO_PEERCRED. */
bool cairn_fd_is_listener_of(const fd_object *object, uint32_t process, int *backlog);

#endif
