#include "transparent/image/descriptors/receive.h"

#include "foundation/os/host/passing.h"
#include "transparent/image/descriptors/request.h"
#include "transparent/image/system_call.h"

#include <errno.h>
#include <sys/file.h>
#include <sys/ioctl.h>

/* Returns the result, or a negative errno. */
static long call(long number, long a, long b, long c, long d)
{
    long result = -EINTR;

    while (result == -EINTR) {
        result = CAIRN_SYSTEM_CALL(number, a, b, c, d);
    }
    return result;
}

static long place(int *socket, int fd, const fd_request *request)
{
    long result = 0;

    if (fd < 0) {
        return -EMFILE;
    }
    if (request->number == *socket) {
        result = call(SYS_fcntl, *socket, F_DUPFD_CLOEXEC, 0, 0);
        *socket = result < 0 ? *socket : (int)result;
    }
    if (fd != request->number) {
        result = result < 0 ? result : call(SYS_dup3, fd, request->number, 0, 0);
        (void)call(SYS_close, fd, 0, 0, 0);
    }
    return result < 0 ? result : call(SYS_fcntl, request->number, F_SETFD, request->argument, 0);
}

/* epoll_ctl always adds EPOLLHUP, so only an event disarms a one-shot entry. Any event serves. */
static long add_spent_watch(const fd_request *request)
{
    struct epoll_event event = request->event;

    event.events |= (event.events & EPOLLONESHOT) != 0 ? EPOLLIN | EPOLLOUT : 0;
    long result = call(SYS_epoll_ctl, request->number, EPOLL_CTL_ADD, request->argument, (long)&event);

    result = result < 0 ? result : call(SYS_epoll_pwait, request->number, (long)&event, 1, 0);
    return result != 0 ? result
                       : call(SYS_epoll_ctl, request->number, EPOLL_CTL_MOD, request->argument, (long)&request->event);
}

static long serve(int *socket, int fd, const fd_request *request)
{
    if (request->operation == FD_PLACE) {
        return place(socket, fd, request);
    }
    if (request->operation == FD_WATCH) {
        return call(SYS_epoll_ctl, request->number, EPOLL_CTL_ADD, request->argument, (long)&request->event);
    }
    if (request->operation == FD_SPENT_WATCH) {
        return add_spent_watch(request);
    }
    if (request->operation == FD_FLOCK) { /* another job may get the lock in between, and is awaited */
        (void)call(SYS_flock, request->number, LOCK_UN, 0, 0);
        return call(SYS_flock, request->number, (request->range.l_type == F_WRLCK ? LOCK_EX : LOCK_SH), 0, 0);
    }
    if (request->operation == FD_LISTEN) {
        return call(SYS_listen, request->number, request->argument, 0, 0);
    }
    if (request->operation == FD_FOREGROUND) {
        const long result = call(SYS_ioctl, fd, TIOCSPGRP, (long)&request->argument, 0);

        (void)call(SYS_close, fd, 0, 0, 0);
        return result;
    }
    return request->operation == FD_LOCK ? call(SYS_fcntl, request->number, F_SETLKW, (long)&request->range, 0) : 0;
}

int cairn_descriptors_receive(int socket)
{
    fd_request request = {.operation = FD_DONE};

    do {
        struct msghdr message = CAIRN_PASS_MESSAGE(&request, sizeof request, CAIRN_PASS_FDS(1));
        int fd = -1;

        if (call(SYS_recvmsg, socket, (long)&message, MSG_WAITALL, 0) != (long)sizeof request) {
            return -1;
        }
        (void)cairn_pass_take(&message, &fd, 1);
        const long result = serve(&socket, fd, &request);
        const int32_t reply = result < 0 ? (int32_t)-result : 0;

        if (call(SYS_sendto, socket, (long)&reply, sizeof reply, MSG_NOSIGNAL) != (long)sizeof reply || reply != 0) {
            return -1;
        }
    } while (request.operation != FD_DONE);
    return socket;
}
