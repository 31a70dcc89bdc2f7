/* Eventfds, timerfds, signalfds, epoll sets and inotify instances (inotify/), from their lines in
 * /proc/PID/fdinfo. */
#include "foundation/base/array.h"
#include "foundation/base/fail.h"
#include "foundation/base/parse.h"
#include "foundation/os/file.h"
#include "transparent/image/descriptors/inotify/inotify.h"
#include "transparent/image/descriptors/kinds.h"

#include <errno.h>
#include <signal.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/inotify.h>
#include <sys/ioctl.h>
#include <sys/signalfd.h>
#include <sys/timerfd.h>
#include <unistd.h>

#define SET_TICKS _IOW('T', 0, uint64_t) /* TFD_IOC_SET_TICKS, whose header conflicts with the C library's */
#define NS        1000000000

bool cairn_fd_probe_semaphore(int fd, uint64_t count, bool *semaphore)
{
    const uint64_t added = count < 2 ? 2 : 0;
    uint64_t taken = 0;

    if ((added > 0 && eventfd_write(fd, added) != 0) || eventfd_read(fd, &taken) != 0) {
        return false;
    }
    *semaphore = taken == 1;
    if (taken < added) {
        return eventfd_read(fd, &taken) == 0;
    }
    return taken == added || eventfd_write(fd, taken - added) == 0;
}

static bool describe_eventfd(const fd_scan *scan, const fd_entry *entry, fd_object *object)
{
    const char *count = cairn_fd_field(entry, "eventfd-count");
    const char *flag = cairn_fd_field(entry, "eventfd-semaphore");
    bool semaphore = false;

    if (!cairn_take_hex(&count, &object->event.count)) {
        return false;
    }
    if (flag != NULL) { /* from Linux 6.5 on */
        return cairn_take_u64(&flag, &object->event.semaphore);
    }
    int fd = cairn_fd_borrow(scan, entry);
    const bool known = fd >= 0 && cairn_fd_probe_semaphore(fd, object->event.count, &semaphore);

    cairn_close(&fd);
    object->event.semaphore = semaphore;
    return known;
}

/* "(SECONDS, NANOSECONDS)" */
static bool take_time(const char *at, uint64_t *ns)
{
    uint64_t seconds = 0;
    const bool taken = cairn_take_text(&at, "(") && cairn_take_u64(&at, &seconds) && cairn_take_text(&at, ", ") &&
                       cairn_take_u64(&at, ns);

    *ns += seconds * NS;
    return taken;
}

/* A deadline is stored as the time that is left. Only the images of earlier releases have flags,
 * with a time of day. */
static bool describe_timer(const fd_entry *entry, fd_object *object)
{
    const char *clock = cairn_fd_field(entry, "clockid");
    const char *ticks = cairn_fd_field(entry, "ticks");

    if (!cairn_take_u64(&clock, &object->timer.clock) || !cairn_take_u64(&ticks, &object->timer.ticks) ||
        !take_time(cairn_fd_field(entry, "it_value"), &object->timer.value_ns) ||
        !take_time(cairn_fd_field(entry, "it_interval"), &object->timer.interval_ns)) {
        return false;
    }
    /* A periodic timer that has expired starts again only when it is read. */
    if (object->timer.value_ns == 0 && object->timer.ticks > 0) {
        object->timer.value_ns = object->timer.interval_ns;
    }
    return true;
}

static cairn_status refuse(const fd_entry *entry, cairn_error *error)
{
    static const char *const names[][2] = {{"io_uring", "an io_uring"},
                                           {"perf_event", "a performance counter (perf_event)"}};

    for (size_t i = 0; i < CAIRN_COUNT_OF(names); i++) {
        if (strstr(entry->link, names[i][0]) != NULL) {
            return cairn_fd_refuse(entry, error, "%s; close it between uses", names[i][1]);
        }
    }
    return cairn_fd_refuse(entry, error, "the kernel object %s; close it between uses", entry->link);
}

cairn_status cairn_fd_describe_event(fd_scan *scan, const fd_entry *entry, cairn_error *error)
{
    if (strstr(entry->link, "pidfd") != NULL) {
        return cairn_fd_describe_pidfd(scan, entry, error);
    }
    const char *mask = cairn_fd_field(entry, "sigmask");
    fd_object *object = cairn_fd_add_object(scan->model, FD_EPOLL, "", 0);
    bool ok = true;

    if (object == NULL) {
        return cairn_fd_no_memory(error);
    }
    errno = EPROTO;
    if (strcmp(entry->link, "anon_inode:[eventfd]") == 0) {
        object->kind = FD_EVENT;
        ok = describe_eventfd(scan, entry, object);
    } else if (strcmp(entry->link, "anon_inode:[timerfd]") == 0) {
        object->kind = FD_TIMER;
        ok = describe_timer(entry, object);
    } else if (strcmp(entry->link, "anon_inode:[signalfd]") == 0) {
        object->kind = FD_SIGNAL;
        ok = cairn_take_hex(&mask, &object->signal.mask);
    } else if (strcmp(entry->link, "anon_inode:inotify") == 0) {
        return cairn_fd_describe_inotify(scan, entry, object, error);
    } else if (strcmp(entry->link, "anon_inode:[eventpoll]") != 0) {
        return refuse(entry, error);
    }
    return ok ? CAIRN_OK : cairn_fd_fail(entry, "read its state", error);
}

static struct timespec timespec_of(uint64_t ns)
{
    return (struct timespec){(time_t)(ns / NS), (long)(ns % NS)};
}

static bool make_timer(fd_object *object)
{
    const struct itimerspec times = {timespec_of(object->timer.interval_ns), timespec_of(object->timer.value_ns)};

    object->fd = timerfd_create((clockid_t)object->timer.clock, TFD_CLOEXEC);
    return object->fd >= 0 && timerfd_settime(object->fd, (int)object->timer.flags, &times, NULL) == 0 &&
           (object->timer.ticks == 0 || ioctl(object->fd, SET_TICKS, &object->timer.ticks) == 0);
}

cairn_status cairn_fd_make_event(fd_object *object, cairn_error *error)
{
    bool ok = true;

    if (object->kind == FD_EVENT) {
        object->fd = eventfd(0, EFD_CLOEXEC | (object->event.semaphore ? EFD_SEMAPHORE : 0));
        ok = object->fd >= 0 && eventfd_write(object->fd, object->event.count) == 0;
    } else if (object->kind == FD_TIMER) {
        ok = make_timer(object);
    } else if (object->kind == FD_SIGNAL) {
        sigset_t mask = {0};

        memcpy(&mask, &object->signal.mask, sizeof object->signal.mask);
        object->fd = signalfd(-1, &mask, SFD_CLOEXEC);
    } else if (object->kind == FD_INOTIFY) {
        object->fd = inotify_init1(IN_CLOEXEC);
    } else {
        object->fd = epoll_create1(EPOLL_CLOEXEC);
    }
    return ok && object->fd >= 0 ? CAIRN_OK
                                 : cairn_fail_errno(error, errno, "an event descriptor of the program", "restore");
}
