/* Asks the kernel about sockets by sock_diag(7), which needs no privilege. */
#ifndef CAIRN_OS_HOST_SOCKET_DIAG_H
#define CAIRN_OS_HOST_SOCKET_DIAG_H

#include "foundation/base/pack.h"

/* Sends a request, and calls `take` for each reply. Returns false if the kernel or `take` fails. */
bool cairn_socket_diag_query(const void *body, size_t bytes, bool is_dump, bool (*take)(void *, cairn_unpack),
                             void *context);
/* Takes the next attribute of a reply, and returns its value. */
cairn_unpack cairn_socket_diag_attribute(cairn_unpack *in, uint16_t *type);

#endif
