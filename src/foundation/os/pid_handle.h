/* A handle of a process on this host, for sending signals without hitting another process that has
 * been given the same pid. Open the handle first, then check in /proc that it is the right process.
 *
 * The handle is a pidfd (Linux 5.3). Where the kernel or a seccomp profile has none, it is the pid
 * and the start time of the process, which is compared again immediately before kill(2). */
#ifndef CAIRN_OS_PID_HANDLE_H
#define CAIRN_OS_PID_HANDLE_H

#include <stdbool.h>
#include <stdint.h>

typedef struct cairn_pid_handle {
    int pid;
    int fd;           /* -1: there is no pidfd */
    uint64_t started; /* clock ticks since boot */
} cairn_pid_handle;

/* Returns false if there is no such process. */
bool cairn_pid_open(cairn_pid_handle *handle, int64_t pid);
/* Returns whether the signal was sent. */
bool cairn_pid_signal(const cairn_pid_handle *handle, int number);
/* Returns a copy of one of its descriptors, or -1. That needs Linux 5.6, and the right to trace
 * it. */
int cairn_pid_get_fd(const cairn_pid_handle *handle, int number);
/* Whether all threads of the process have ended. A zombie has ended. */
bool cairn_pid_has_ended(const cairn_pid_handle *handle);
void cairn_pid_close(cairn_pid_handle *handle);

#endif
