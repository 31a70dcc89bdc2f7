/* Connects to the ranks of a job on this host, by their Unix sockets in DIR (coord/socket.h). */
#ifndef CAIRN_CLIENT_LOCAL_H
#define CAIRN_CLIENT_LOCAL_H

#include <cairn/status.h>
#include <stddef.h>
#include <stdint.h>

#define CAIRN_NO_RANK UINT32_MAX

/* Both return a non-blocking socket, or -1 and in `error` (which may be NULL) the last failure. */
int cairn_local_connect_rank(const char *dir, uint32_t rank, cairn_error *error);
/* Tries all ranks in turn, and sets *rank to the one that accepts. It begins after *rank or, if that
 * is CAIRN_NO_RANK, with the one that `seed` selects. If DIR has no socket, `error` is unchanged. */
int cairn_local_connect(const char *dir, uint32_t *rank, size_t seed, cairn_error *error);

#endif
