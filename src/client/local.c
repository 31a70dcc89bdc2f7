#include "client/local.h"

#include "coord/socket.h"
#include "os/dir.h"
#include "os/file.h"
#include "rundir/paths.h"

#include <errno.h>
#include <fcntl.h>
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

static bool is_socket(const char *name)
{
    return cairn_rundir_match(name, RUNDIR_SOCKET, NULL);
}

static uint32_t rank_of(const char *name)
{
    uint64_t rank = 0;

    (void)cairn_rundir_match(name, RUNDIR_SOCKET, &rank);
    return (uint32_t)rank;
}

int cairn_local_connect(const char *dir, uint32_t *rank, size_t seed, cairn_error *error)
{
    cairn_names sockets;
    size_t first = *rank == CAIRN_NO_RANK ? seed : 0;
    int fd = -1;

    (void)cairn_dir_list(dir, is_socket, &sockets, NULL);
    while (*rank != CAIRN_NO_RANK && first < sockets.count && rank_of(sockets.names[first]) <= *rank) {
        first++;
    }
    for (size_t i = 0; i < sockets.count && fd < 0; i++) {
        const uint32_t candidate = rank_of(sockets.names[(first + i) % sockets.count]);

        fd = cairn_local_connect_rank(dir, candidate, error);
        *rank = fd >= 0 ? candidate : *rank;
    }
    cairn_names_free(&sockets);
    return fd;
}
