#include "foundation/os/pid_handle.h"

#include "foundation/arch/core.h"
#include "foundation/os/file.h"
#include "foundation/os/proc.h"

#include <errno.h>
#include <signal.h>
#include <sys/syscall.h>
#include <unistd.h>

static bool read_stat(int pid, cairn_proc_stat *stat)
{
    return cairn_proc_read_stat(pid, pid, stat) == CAIRN_OK;
}

bool cairn_pid_open(cairn_pid_handle *handle, int64_t pid)
{
    cairn_proc_stat now;

    if (pid <= 0 || pid > INT32_MAX) {
        return false;
    }
    *handle = (cairn_pid_handle){.pid = (int)pid, .fd = (int)syscall(CAIRN_SYS_PIDFD_OPEN, (pid_t)pid, 0)};
    if (!read_stat(handle->pid, &now)) {
        cairn_pid_close(handle);
        return false;
    }
    handle->started = now.started;
    return true;
}

bool cairn_pid_signal(const cairn_pid_handle *handle, int number)
{
    cairn_proc_stat now;

    if (handle->fd >= 0) {
        const bool sent = syscall(CAIRN_SYS_PIDFD_SEND_SIGNAL, handle->fd, number, NULL, 0) == 0;
        if (sent || errno == ESRCH) {
            return sent;
        }
    }
    return read_stat(handle->pid, &now) && now.started == handle->started && kill(handle->pid, number) == 0;
}

int cairn_pid_get_fd(const cairn_pid_handle *handle, int number)
{
    return handle->fd < 0 ? -1 : (int)syscall(CAIRN_SYS_PIDFD_GETFD, handle->fd, number, 0);
}

bool cairn_pid_has_ended(const cairn_pid_handle *handle)
{
    cairn_proc_stat now;

    return !read_stat(handle->pid, &now) || now.started != handle->started || now.ended;
}

void cairn_pid_close(cairn_pid_handle *handle)
{
    cairn_close(&handle->fd);
}
