#include "command/supervisor/launcher/hydra/keepalive.h"

#include "foundation/base/parse.h"
#include "foundation/os/file.h"
#include "foundation/os/pid_handle.h"
#include "foundation/os/proc.h"

#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <unistd.h>

enum { IDLE_SECONDS = 10, PROBE_SECONDS = 2, PROBES = 5 }; /* as for the daemons of Open MPI */

/* The first call fails unless it is a TCP socket. */
static void probe_when_idle(int fd)
{
    if (setsockopt(fd, IPPROTO_TCP, TCP_KEEPIDLE, &(int){IDLE_SECONDS}, sizeof(int)) == 0) {
        (void)setsockopt(fd, IPPROTO_TCP, TCP_KEEPINTVL, &(int){PROBE_SECONDS}, sizeof(int));
        (void)setsockopt(fd, IPPROTO_TCP, TCP_KEEPCNT, &(int){PROBES}, sizeof(int));
        (void)setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &(int){1}, sizeof(int));
    }
}

void cairn_hydra_keep_alive(pid_t pid)
{
    char path[CAIRN_PATH_BYTES];
    cairn_pid_handle process;

    if (!cairn_pid_open(&process, pid)) {
        return;
    }
    CAIRN_DIR_EACH(entry, cairn_proc_path(path, pid, "fd")) {
        const int number = (int)cairn_leading_i64(entry.name, -1);
        int fd = pid == getpid() ? fcntl(number, F_DUPFD_CLOEXEC, 0) : cairn_pid_get_fd(&process, number);

        probe_when_idle(fd);
        cairn_close(&fd);
    }
    cairn_pid_close(&process);
}
