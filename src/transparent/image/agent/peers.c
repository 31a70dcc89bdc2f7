/* SO_PEERCRED gives the id that the program knows, also for a restored connection. */
#include "transparent/image/agent/agent.h"
#include "transparent/image/agent/ids.h"
#include "transparent/image/agent/parts.h"
#include "transparent/image/descriptors/sockets/peer_mark.h"

#include <errno.h>
#include <string.h>

int cairn_socket_number(int fd, int level, int name)
{
    int number = -1;
    socklen_t bytes = sizeof number;

    (void)CAIRN_SYSTEM_CALL(SYS_getsockopt, fd, level, name, &number, &bytes);
    return number;
}

CAIRN_WRAPPER int getsockopt(int fd, int level, int name, void *value, socklen_t *bytes)
{
    cairn_agent_defer();
    const long result = CAIRN_SYSTEM_CALL(SYS_getsockopt, fd, level, name, value, bytes);

    if (result == 0 && level == SOL_SOCKET && name == SO_PEERCRED && *bytes >= sizeof(pid_t) &&
        cairn_socket_number(fd, SOL_SOCKET, SO_DOMAIN) == AF_UNIX) {
        const int mark = cairn_socket_number(fd, SOL_SOCKET, CAIRN_PEER_MARK);
        pid_t pid = 0;

        memcpy(&pid, value, sizeof pid);
        pid = cairn_ids_stable(mark > 0 ? mark : pid);
        memcpy(value, &pid, sizeof pid);
    }
    cairn_agent_allow();
    if (result < 0) {
        errno = (int)-result;
        return -1;
    }
    return 0;
}
