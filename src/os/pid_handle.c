#include "os/pid_handle.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

/* Older headers lack these. The numbers are the same on x86-64, aarch64, POWER and RISC-V. */
#ifndef SYS_pidfd_send_signal
#define SYS_pidfd_send_signal 424
#endif
#ifndef SYS_pidfd_open
#define SYS_pidfd_open 434
#endif

/* Fields of /proc/PID/stat, as numbered in proc(5). */
enum { FIELD_STATE = 3, FIELD_THREADS = 20, FIELD_STARTED = 22 };

typedef struct proc_stat {
    char state;
    uint64_t threads, started;
} proc_stat;

static bool read_stat(int pid, proc_stat *out)
{
    char path[64];
    char text[1024];

    (void)snprintf(path, sizeof path, "/proc/%d/stat", pid);
    const int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        return false;
    }
    const ssize_t got = read(fd, text, sizeof text - 1);
    (void)close(fd);
    text[got > 0 ? got : 0] = '\0';

    const char *at = strrchr(text, ')'); /* the name may contain spaces and parentheses */
    for (int field = FIELD_STATE; at != NULL && (at = strchr(at, ' ')) != NULL; field++) {
        at++;
        if (field == FIELD_STATE) {
            out->state = *at;
        } else if (field == FIELD_THREADS) {
            out->threads = strtoull(at, NULL, 10);
        } else if (field == FIELD_STARTED) {
            out->started = strtoull(at, NULL, 10);
            return true;
        }
    }
    return false;
}

bool cairn_pid_open(cairn_pid_handle *handle, int64_t pid)
{
    proc_stat now = {0};

    if (pid <= 0 || pid > INT32_MAX) {
        return false;
    }
    *handle = (cairn_pid_handle){.pid = (int)pid, .fd = (int)syscall(SYS_pidfd_open, (pid_t)pid, 0)};
    if (!read_stat(handle->pid, &now)) {
        cairn_pid_close(handle);
        return false;
    }
    handle->started = now.started;
    return true;
}

bool cairn_pid_signal(const cairn_pid_handle *handle, int number)
{
    proc_stat now = {0};

    if (handle->fd >= 0) {
        const bool sent = syscall(SYS_pidfd_send_signal, handle->fd, number, NULL, 0) == 0;
        if (sent || errno == ESRCH) {
            return sent;
        }
    }
    return read_stat(handle->pid, &now) && now.started == handle->started && kill(handle->pid, number) == 0;
}

bool cairn_pid_has_ended(const cairn_pid_handle *handle)
{
    proc_stat now = {0};

    return !read_stat(handle->pid, &now) || now.started != handle->started ||
           ((now.state == 'Z' || now.state == 'X') && now.threads <= 1);
}

void cairn_pid_close(cairn_pid_handle *handle)
{
    if (handle->fd >= 0) {
        (void)close(handle->fd);
    }
    handle->fd = -1;
}
