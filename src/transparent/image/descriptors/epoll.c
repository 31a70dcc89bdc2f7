/* The entries of epoll sets. */
#include "foundation/base/array.h"
#include "foundation/base/parse.h"
#include "foundation/os/file.h"
#include "transparent/image/descriptors/kinds.h"

#include <errno.h>
#include <linux/kcmp.h>
#include <poll.h>
#include <sys/epoll.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

typedef struct watch_probe {
    int set, target; /* borrowed */
    int number;
} watch_probe;

/* The key of an entry is the description with its number, so adding it again fails with EEXIST.
 * This runs in a child, where that number can be taken. */
static int add_again(void *context)
{
    const watch_probe *probe = context;
    const int set = probe->set == probe->number ? dup(probe->set) : probe->set;

    if (set < 0 || dup2(probe->target, probe->number) < 0) {
        return errno;
    }
    if (epoll_ctl(set, EPOLL_CTL_ADD, probe->number, &(struct epoll_event){0}) == 0) {
        return epoll_ctl(set, EPOLL_CTL_DEL, probe->number, NULL) == 0 ? ENOENT : errno;
    }
    /* The last three mean that this set cannot watch such a file. */
    return errno == EEXIST ? 0 : errno == EPERM || errno == EINVAL || errno == ELOOP ? ENOENT : errno;
}

/* Returns 0 if the set watches this very description, ENOENT if not, or another errno. The inode
 * tells that only for a socket: all eventfds have the same one. */
static int check_watched(const fd_scan *scan, const fd_entry *set, const fd_entry *target)
{
    struct kcmp_epoll_slot slot = {.efd = (uint32_t)set->number, .tfd = (uint32_t)target->number};
    const long order = syscall(SYS_kcmp, set->pid, set->pid, KCMP_EPOLL_TFD, target->number, &slot);

    if (order >= 0 || S_ISSOCK(target->mode)) {
        return order > 0 ? ENOENT : 0;
    }
    watch_probe probe = {cairn_fd_borrow(scan, set), cairn_fd_borrow(scan, target), target->number};
    const int result = probe.set >= 0 && probe.target >= 0 ? cairn_fd_call_in_child(add_again, &probe, 0) : EBADF;

    cairn_close(&probe.set);
    cairn_close(&probe.target);
    return result;
}

/* Several entries may have one number, but the open descriptor can be the target of only one. */
static bool is_described(const cairn_descriptors *model, const fd_entry *set, uint32_t number)
{
    for (size_t i = 0; i < model->watch_count; i++) {
        const fd_watch *watch = &model->watches[i];

        if (watch->process == set->process && watch->set == (uint32_t)set->number && watch->target == number) {
            return true;
        }
    }
    return false;
}

/* The descriptor with this number and inode in the process of `set`, or NULL. */
static const fd_entry *find_target(const fd_scan *scan, const fd_entry *set, uint32_t number, uint64_t inode)
{
    for (const fd_entry *entry = scan->entries; entry < scan->entries + scan->count; entry++) {
        if (entry->process == set->process && set->process != FD_IN_TRANSIT && entry->number == (int)number) {
            return entry->inode == inode ? entry : NULL;
        }
    }
    return NULL;
}

/* Returns POLLNVAL if they are unknown. */
static int events_of(const fd_scan *scan, const fd_entry *entry)
{
    struct pollfd state = {.fd = cairn_fd_borrow(scan, entry), .events = POLLIN | POLLOUT};
    const int events = state.fd >= 0 && poll(&state, 1, 0) >= 0 ? state.revents : POLLNVAL;

    cairn_close(&state.fd);
    return events;
}

static bool is_external(const fd_scan *scan, const fd_entry *target)
{
    for (const fd_entry *entry = scan->entries; entry < scan->entries + scan->count; entry++) {
        if (entry->process == FD_NONE && entry->inode == target->inode && entry->device == target->device) {
            return true;
        }
    }
    return false;
}

static bool can_hang_up(const fd_entry *entry)
{
    return S_ISFIFO(entry->mode) || S_ISSOCK(entry->mode) || S_ISCHR(entry->mode);
}

/* A new entry reports a target that is ready. For an edge-triggered one that would repeat an event,
 * if the set has none pending. But the event must come if the target may be readier after a restore
 * than it is now: a missing event would make the program hang. */
static bool is_edge_spent(const fd_scan *scan, const fd_entry *target, uint32_t events)
{
    if (!S_ISFIFO(target->mode) && !S_ISSOCK(target->mode) && strcmp(target->link, "anon_inode:[eventfd]") != 0) {
        return false;
    }
    const int ready = events_of(scan, target);

    return (ready & POLLNVAL) == 0 && (ready & (int)(events & (EPOLLIN | EPOLLOUT | EPOLLHUP))) != 0 &&
           ((events & EPOLLOUT) == 0 || (ready & POLLOUT) != 0) && !is_external(scan, target);
}

/* `is_first`: no other process adds entries to the set before this one does. */
static cairn_status note_spent(const fd_scan *scan, const fd_entry *set, const fd_entry *target, bool is_first,
                               int *set_events, fd_watch *watch, cairn_error *error)
{
    const uint32_t kinds = watch->events & ~(uint32_t)(EPOLLONESHOT | EPOLLET | EPOLLWAKEUP | EPOLLEXCLUSIVE);

    if ((watch->events & EPOLLONESHOT) != 0 && kinds == 0 && can_hang_up(target)) {
        watch->events |= FD_WATCH_SPENT;
        return is_first && events_of(scan, target) != 0
                   ? CAIRN_OK
                   : cairn_fd_defer(
                         set, error,
                         "an epoll set whose one-shot entry for descriptor %u is disarmed; arm or remove that entry",
                         watch->target);
    }
    if ((watch->events & (EPOLLET | EPOLLONESHOT | EPOLLEXCLUSIVE)) == EPOLLET && is_first) {
        *set_events = *set_events < 0 ? events_of(scan, set) : *set_events;
        watch->events |= *set_events == 0 && is_edge_spent(scan, target, kinds) ? FD_WATCH_SPENT : 0;
    }
    return CAIRN_OK;
}

static bool take_named_hex(const char **at, const char *name, uint64_t *value)
{
    *at = strstr(*at, name);
    return cairn_take_text(at, name) && cairn_take_spaces(at) && cairn_take_hex(at, value);
}

cairn_status cairn_fd_describe_watches(fd_scan *scan, const fd_entry *entries, size_t count, cairn_error *error)
{
    cairn_descriptors *model = scan->model;
    uint32_t first_process = FD_NONE;
    int set_events = -1;

    for (size_t i = 0; i < count; i++) {
        first_process = entries[i].process < first_process ? entries[i].process : first_process;
    }
    for (const char *at = entries->info; (at = strstr(at, "\ntfd:")) != NULL;) {
        const fd_entry *set = NULL;
        const fd_entry *target = NULL;
        fd_watch watch = {0};
        uint64_t events = 0;
        uint64_t inode = 0;

        if (!cairn_take_text(&at, "\ntfd:") || !cairn_take_spaces(&at) || !cairn_take_u32(&at, &watch.target) ||
            !take_named_hex(&at, "events:", &events) || !take_named_hex(&at, "data:", &watch.data) ||
            !take_named_hex(&at, "ino:", &inode)) {
            errno = EPROTO;
            return cairn_fd_fail(entries, "read its state", error);
        }
        for (const fd_entry *holder = entries; holder < entries + count; holder++) {
            const fd_entry *found =
                set == NULL || holder->process < set->process ? find_target(scan, holder, watch.target, inode) : NULL;

            errno = found != NULL ? check_watched(scan, holder, found) : ENOENT;
            if (errno == 0) {
                set = holder;
                target = found;
            } else if (errno != ENOENT) {
                return cairn_fd_fail(holder, "identify its entries without kcmp", error);
            }
        }
        if (set == NULL || target == NULL || is_described(model, set, watch.target)) {
            return cairn_fd_refuse(
                entries, error,
                "an epoll set that watches the closed descriptor %u; remove an entry before closing its descriptor",
                watch.target);
        }
        watch.process = set->process;
        watch.set = (uint32_t)set->number;
        watch.events = (uint32_t)events;
        const cairn_status status =
            note_spent(scan, set, target, set->process == first_process, &set_events, &watch, error);
        if (status != CAIRN_OK) {
            return status;
        }
        if (CAIRN_APPEND(model->watches, model->watch_count, model->watch_capacity) == NULL) {
            return cairn_fd_no_memory(error);
        }
        model->watches[model->watch_count - 1] = watch;
    }
    return CAIRN_OK;
}
