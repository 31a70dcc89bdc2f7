/* One pidfd a peer, all in one epoll. Peers without one are polled in /proc, in turn. */
#include "protocols/detector/watch.h"

#include "foundation/os/proc.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/syscall.h>
#include <unistd.h>

typedef struct watched {
    int64_t pid; /* 0: not watched */
    uint64_t begun;
    int fd; /* < 0: polled */
} watched;

struct cairn_pidwatch {
    int epoll;
    uint32_t peers;
    uint32_t used; /* no peer from here on was ever watched: their memory stays untouched */
    bool polls;    /* some peer had no pidfd */
    uint32_t turn; /* the peer that was polled last */
    watched peer[];
};

cairn_status cairn_pidwatch_open(cairn_pidwatch **out, uint32_t peers)
{
    cairn_pidwatch *w = calloc(1, sizeof *w + peers * sizeof w->peer[0]);

    if (w == NULL) {
        return CAIRN_E_NOMEM;
    }
    w->epoll = epoll_create1(EPOLL_CLOEXEC);
    if (w->epoll < 0) {
        free(w);
        return CAIRN_E_IO;
    }
    w->peers = peers;
    w->turn = (uint32_t)getpid(); /* the watchers of a host poll different peers at a time */
    *out = w;
    return CAIRN_OK;
}

void cairn_pidwatch_close(cairn_pidwatch *w)
{
    if (w == NULL) {
        return;
    }
    for (uint32_t i = 0; i < w->used; i++) {
        cairn_pidwatch_drop(w, i);
    }
    (void)close(w->epoll);
    free(w);
}

cairn_status cairn_pidwatch_begun(int64_t pid, uint64_t *begun)
{
    cairn_proc_stat stat;

    if (pid <= 0 || cairn_proc_read_stat(pid, pid, &stat) != CAIRN_OK) {
        return CAIRN_E_NOT_FOUND;
    }
    *begun = stat.started;
    return CAIRN_OK;
}

static int open_pidfd(int64_t pid)
{
#ifdef SYS_pidfd_open
    return (int)syscall(SYS_pidfd_open, (pid_t)pid, 0); /* close-on-exec by itself */
#else
    (void)pid;
    errno = ENOSYS;
    return -1;
#endif
}

static bool has_proc(void)
{
    uint64_t own;

    return cairn_pidwatch_begun(getpid(), &own) == CAIRN_OK;
}

cairn_status cairn_pidwatch_add(cairn_pidwatch *w, uint32_t peer, int64_t pid, uint64_t begun)
{
    struct epoll_event event = {.events = EPOLLIN, .data = {.u32 = peer}};
    cairn_proc_stat stat;

    if (peer >= w->peers || pid <= 0 || (pid_t)pid != pid || begun == 0) {
        return CAIRN_E_INVALID;
    }
    cairn_pidwatch_drop(w, peer);
    const int fd = open_pidfd(pid);
    /* Only now: what has the id when its pidfd is open keeps it for as long as /proc shows this beginning. */
    cairn_status status = cairn_proc_read_stat(pid, pid, &stat);

    if (status != CAIRN_OK || stat.started != begun) {
        status = status != CAIRN_E_IO && has_proc() ? CAIRN_E_NOT_FOUND : CAIRN_E_STATE;
    } else if (fd >= 0 && epoll_ctl(w->epoll, EPOLL_CTL_ADD, fd, &event) != 0) {
        status = CAIRN_E_IO;
    }
    if (status == CAIRN_OK) {
        w->peer[peer] = (watched){.pid = pid, .begun = begun, .fd = fd};
        w->used = peer < w->used ? w->used : peer + 1;
        w->polls = w->polls || fd < 0;
    } else if (fd >= 0) {
        (void)close(fd);
    }
    return status;
}

void cairn_pidwatch_drop(cairn_pidwatch *w, uint32_t peer)
{
    struct epoll_event none = {0};

    if (!cairn_pidwatch_has(w, peer)) {
        return;
    }
    if (w->peer[peer].fd >= 0) {
        /* Closing alone would not do where a child has it too. */
        (void)epoll_ctl(w->epoll, EPOLL_CTL_DEL, w->peer[peer].fd, &none);
        (void)close(w->peer[peer].fd);
    }
    w->peer[peer].pid = 0;
}

bool cairn_pidwatch_has(const cairn_pidwatch *w, uint32_t peer)
{
    return peer < w->peers && w->peer[peer].pid != 0;
}

static bool has_ended(const watched *one)
{
    cairn_proc_stat stat;
    const cairn_status status = cairn_proc_read_stat(one->pid, one->pid, &stat);

    if (status != CAIRN_OK) {
        return status == CAIRN_E_NOT_FOUND;
    }
    return stat.started != one->begun || stat.ended;
}

/* Polls the next peer that has no pidfd. */
static uint32_t poll_next(cairn_pidwatch *w)
{
    for (uint32_t i = 0; w->polls && i < w->used; i++) {
        w->turn = (w->turn + 1) % w->used;
        if (cairn_pidwatch_has(w, w->turn) && w->peer[w->turn].fd < 0) {
            return has_ended(&w->peer[w->turn]) ? w->turn : CAIRN_PIDWATCH_NONE;
        }
    }
    return CAIRN_PIDWATCH_NONE;
}

uint32_t cairn_pidwatch_poll(cairn_pidwatch *w)
{
    struct epoll_event event;
    const uint32_t ended = epoll_wait(w->epoll, &event, 1, 0) == 1 ? event.data.u32 : poll_next(w);

    cairn_pidwatch_drop(w, ended);
    return ended;
}

bool cairn_pidwatch_is_busy(const cairn_pidwatch *w, uint32_t peer)
{
    bool busy = false;

    if (!cairn_pidwatch_has(w, peer)) {
        return false;
    }
    cairn_dir threads = cairn_proc_threads(w->peer[peer].pid);

    for (pid_t thread; !busy && (thread = cairn_proc_next(&threads)) > 0;) {
        cairn_proc_stat stat;

        busy = cairn_proc_read_stat(w->peer[peer].pid, thread, &stat) == CAIRN_OK &&
               (stat.state == 'R' || stat.state == 'D');
    }
    cairn_dir_close(&threads);
    return busy;
}

int cairn_pidwatch_fd(const cairn_pidwatch *w)
{
    return w->epoll;
}
