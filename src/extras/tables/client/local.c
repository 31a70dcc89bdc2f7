#include "extras/tables/client/local.h"

#include "foundation/os/file.h"
#include "foundation/rundir/paths.h"
#include "protocols/coord/socket.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

int cairn_local_connect_rank(const char *dir, uint32_t rank, cairn_error *error)
{
    char name[CAIRN_RUNDIR_NAME_BYTES];
    struct sockaddr_un address;
    int dir_fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC); /* for a path too long for an address */
    int fd = -1;

    if (cairn_socket_address(&address, dir_fd, dir, cairn_rundir_name(name, RUNDIR_SOCKET, rank), error) == CAIRN_OK) {
        fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
        if (fd < 0 || connect(fd, (const struct sockaddr *)&address, sizeof address) != 0) {
            (void)cairn_fail(error, CAIRN_E_PEER, "rank %u: %s", rank, strerror(errno));
            cairn_close(&fd);
        }
    }
    cairn_close(&dir_fd);
    return fd;
}

int cairn_local_connect(const char *dir, uint32_t *rank, size_t seed, cairn_error *error)
{
    uint64_t *ranks = NULL; /* highest first */
    size_t count = 0;
    size_t first = *rank == CAIRN_NO_RANK ? seed : 0;
    int fd = -1;

    (void)cairn_rundir_list(dir, RUNDIR_SOCKET, &ranks, &count, NULL);
    for (size_t i = 0; i < count && *rank != CAIRN_NO_RANK; i++) {
        first += ranks[i] <= *rank;
    }
    for (size_t i = 0; i < count && fd < 0; i++) {
        const uint32_t candidate = (uint32_t)ranks[count - 1 - (first + i) % count];

        fd = cairn_local_connect_rank(dir, candidate, error);
        *rank = fd >= 0 ? candidate : *rank;
    }
    free(ranks);
    return fd;
}
