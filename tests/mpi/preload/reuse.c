/* Preloaded into a job: when a rank dies, mpirun hears of the end of the process before it has seen
 * the end of the connection, and the next connection gets the number of the one that was closed. Both
 * may happen at any death; here they do at the first, and then there is a file REUSED. */
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

static atomic_int ended = -1; /* a connection whose end is not to be seen */
static atomic_int kept = -1;  /* its number, when it was closed: free but for the next connection */

static bool is_hidden(int fd)
{
    char byte;
    int none = -1;
    ssize_t got;

    if (strcmp(program_invocation_short_name, "mpirun") != 0) {
        return false;
    }
    got = recv(fd, &byte, 1, MSG_PEEK | MSG_DONTWAIT);
    if (got > 0 || (got < 0 && errno != ECONNRESET)) {
        return false;
    }
    return atomic_compare_exchange_strong(&ended, &none, fd) || none == fd;
}

int epoll_wait(int epoll, struct epoll_event *events, int most, int timeout)
{
    int (*real)(int, struct epoll_event *, int, int) =
        (int (*)(int, struct epoll_event *, int, int))dlsym(RTLD_NEXT, "epoll_wait");
    int count = real(epoll, events, most, timeout);
    int left = 0;

    for (int i = 0; i < count; i++) {
        if (!is_hidden(events[i].data.fd)) {
            events[left++] = events[i];
        }
    }
    return count < 0 ? count : left;
}

int poll(struct pollfd *fds, nfds_t count, int timeout)
{
    int (*real)(struct pollfd *, nfds_t, int) = (int (*)(struct pollfd *, nfds_t, int))dlsym(RTLD_NEXT, "poll");
    int found = real(fds, count, timeout);

    for (nfds_t i = 0; found > 0 && i < count; i++) {
        if (fds[i].revents != 0 && fds[i].fd == atomic_load(&kept)) {
            fds[i].revents = POLLNVAL;
        } else if (fds[i].revents != 0 && is_hidden(fds[i].fd)) {
            fds[i].revents = 0;
            found--;
        }
    }
    return found;
}

int close(int fd)
{
    int (*real)(int) = (int (*)(int))dlsym(RTLD_NEXT, "close");
    int own = fd;

    if (fd >= 0 && atomic_compare_exchange_strong(&ended, &own, -2)) { /* -2: no other one */
        int null = open("/dev/null", O_RDWR | O_CLOEXEC);

        (void)dup2(null, fd);
        atomic_store(&kept, fd);
        fd = null;
    }
    return real(fd);
}

int accept(int fd, struct sockaddr *address, socklen_t *bytes)
{
    int (*real)(int, struct sockaddr *, socklen_t *) =
        (int (*)(int, struct sockaddr *, socklen_t *))dlsym(RTLD_NEXT, "accept");
    int got = real(fd, address, bytes);
    int number = got < 0 ? -1 : atomic_exchange(&kept, -1);

    if (number >= 0) {
        (void)close(creat(getenv("REUSED"), 0600));
        (void)dup2(got, number);
        (void)close(got);
        got = number;
    }
    return got;
}
