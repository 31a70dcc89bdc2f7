/* One pidfd a peer, all in one epoll. Peers without one are polled in /proc, in turn. */
#include "detector/watch.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/syscall.h>
#include <unistd.h>

#define BEGUN_FIELD   22 /* of /proc/PID/stat, from 1 */
#define NAME_FIELD    2  /* in brackets; it may hold blanks and brackets of its own */
#define THREADS_FIELD 20
#define STAT_BYTES    1024

typedef struct watched {
    int64_t pid; /* 0: not watched */
    uint64_t begun;
    int fd; /* < 0: polled */
} watched;

/* Fields of /proc/PID/stat. */
typedef struct process_stat {
    char state;
    uint64_t threads, begun;
} process_stat;

struct cairn_pidwatch {
    int epoll;
    uint32_t peers;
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
    for (uint32_t i = 0; i < w->peers; i++) {
        cairn_pidwatch_drop(w, i);
    }
    (void)close(w->epoll);
    free(w);
}

/* Of a process, or a thread. CAIRN_E_NOT_FOUND: there is none; CAIRN_E_IO: unknown. */
static cairn_status read_stat(int64_t pid, int64_t thread, process_stat *out)
{
    char path[80];
    char text[STAT_BYTES];
    const char *at;

    (void)snprintf(path, sizeof path, "/proc/%lld/task/%lld/stat", (long long)pid, (long long)thread);
    const int fd = (int)TEMP_FAILURE_RETRY(open(path, O_RDONLY | O_CLOEXEC));
    const ssize_t got = fd < 0 ? -1 : TEMP_FAILURE_RETRY(read(fd, text, sizeof text - 1));
    const int error = errno;

    if (fd >= 0) {
        (void)close(fd);
    }
    if (got < 0) {
        return error == ENOENT || error == ESRCH ? CAIRN_E_NOT_FOUND : CAIRN_E_IO;
    }
    text[got] = '\0';
    *out = (process_stat){0};
    at = strrchr(text, ')');
    for (int field = NAME_FIELD + 1; at != NULL && (at = strchr(at + 1, ' ')) != NULL; field++) {
        if (field == NAME_FIELD + 1) {
            out->state = at[1];
        } else if (field == THREADS_FIELD) {
            out->threads = strtoull(at, NULL, 10);
        } else if (field == BEGUN_FIELD) {
            out->begun = strtoull(at, NULL, 10);
        }
    }
    return out->begun > 0 ? CAIRN_OK : CAIRN_E_IO;
}

cairn_status cairn_pidwatch_begun(int64_t pid, uint64_t *begun)
{
    process_stat stat;

    if (pid <= 0 || read_stat(pid, pid, &stat) != CAIRN_OK) {
        return CAIRN_E_NOT_FOUND;
    }
    *begun = stat.begun;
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
    process_stat stat;

    if (peer >= w->peers || pid <= 0 || (pid_t)pid != pid || begun == 0) {
        return CAIRN_E_INVALID;
    }
    cairn_pidwatch_drop(w, peer);
    const int fd = open_pidfd(pid);
    /* Only now: what has the id when its pidfd is open keeps it for as long as /proc shows this beginning. */
    cairn_status status = read_stat(pid, pid, &stat);

    if (status != CAIRN_OK || stat.begun != begun) {
        status = status != CAIRN_E_IO && has_proc() ? CAIRN_E_NOT_FOUND : CAIRN_E_STATE;
    } else if (fd >= 0 && epoll_ctl(w->epoll, EPOLL_CTL_ADD, fd, &event) != 0) {
        status = CAIRN_E_IO;
    }
    if (status == CAIRN_OK) {
        w->peer[peer] = (watched){.pid = pid, .begun = begun, .fd = fd};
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

bool cairn_pidwatch_move(cairn_pidwatch *w, uint32_t peer, uint32_t from)
{
    struct epoll_event event = {.events = EPOLLIN, .data = {.u32 = peer}};

    cairn_pidwatch_drop(w, peer);
    if (!cairn_pidwatch_has(w, from) ||
        (w->peer[from].fd >= 0 && epoll_ctl(w->epoll, EPOLL_CTL_MOD, w->peer[from].fd, &event) != 0)) {
        cairn_pidwatch_drop(w, from);
        return false;
    }
    w->peer[peer] = w->peer[from];
    w->peer[from].pid = 0;
    return true;
}

bool cairn_pidwatch_has(const cairn_pidwatch *w, uint32_t peer)
{
    return peer < w->peers && w->peer[peer].pid != 0;
}

/* A zombie with more than one thread has lost only its first thread. */
static bool has_ended(const watched *one)
{
    process_stat stat;
    const cairn_status status = read_stat(one->pid, one->pid, &stat);

    if (status != CAIRN_OK) {
        return status == CAIRN_E_NOT_FOUND;
    }
    return stat.begun != one->begun || ((stat.state == 'Z' || stat.state == 'X') && stat.threads <= 1);
}

/* Polls the next peer that has no pidfd. */
static uint32_t poll_next(cairn_pidwatch *w)
{
    for (uint32_t i = 0; i < w->peers; i++) {
        w->turn = (w->turn + 1) % w->peers;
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
    char path[64];
    bool busy = false;

    if (!cairn_pidwatch_has(w, peer)) {
        return false;
    }
    (void)snprintf(path, sizeof path, "/proc/%lld/task", (long long)w->peer[peer].pid);
    DIR *threads = opendir(path);

    if (threads == NULL) {
        return false;
    }
    for (const struct dirent *entry; !busy && (entry = readdir(threads)) != NULL;) {
        process_stat stat;

        busy = read_stat(w->peer[peer].pid, strtoll(entry->d_name, NULL, 10), &stat) == CAIRN_OK &&
               (stat.state == 'R' || stat.state == 'D');
    }
    (void)closedir(threads);
    return busy;
}

int cairn_pidwatch_fd(const cairn_pidwatch *w)
{
    return w->epoll;
}
