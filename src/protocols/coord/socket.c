/* Addresses of the sockets. */
#include "protocols/coord/socket.h"

#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

cairn_status cairn_socket_address(struct sockaddr_un *address, int folder_fd, const char *folder, const char *name,
                                  cairn_error *error)
{
    size_t room = sizeof address->sun_path;
    int length;

    memset(address, 0, sizeof *address);
    address->sun_family = AF_UNIX;
    length = snprintf(address->sun_path, room, "%s/%s", folder, name);
    if (length >= 0 && (size_t)length < room) {
        return CAIRN_OK;
    }
    if (access("/proc/self/fd", X_OK) != 0) {
        return cairn_fail(error, CAIRN_E_INVALID, "%s/%s: longer than the %zu bytes of a Unix socket's address", folder,
                          name, room - 1);
    }
    (void)snprintf(address->sun_path, room, "/proc/self/fd/%d/%s", folder_fd, name);
    return CAIRN_OK;
}
