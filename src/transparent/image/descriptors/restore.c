#include "foundation/base/fail.h"
#include "foundation/os/debug_log.h"
#include "foundation/os/file.h"
#include "foundation/os/host/passing.h"
#include "foundation/os/proc.h"
#include "transparent/image/descriptors/files.h"
#include "transparent/image/descriptors/inotify/inotify.h"
#include "transparent/image/descriptors/kinds.h"
#include "transparent/image/descriptors/request.h"
#include "transparent/image/descriptors/sockets/sockets.h"
#include "transparent/image/host/limit.h"
#include "transparent/image/terminal.h"

#include <errno.h>
#include <inttypes.h>
#include <sys/stat.h>
#include <unistd.h>

static cairn_status fail(const fd_object *object, const char *action, cairn_error *error)
{
    return cairn_fail_errno(error, errno, object->path[0] != '\0' ? object->path : "a descriptor of the program",
                            action);
}

/* Gives a new description its flags and its position. */
static cairn_status adjust(const fd_object *object, const fd_description *description, cairn_error *error)
{
    if (description->fd < 0) {
        return fail(object, "open it again", error);
    }
    if ((description->flags & O_PATH) != 0) {
        return CAIRN_OK;
    }
    if (fcntl(description->fd, F_SETFL, description->flags) != 0) {
        return fail(object, "set its flags", error);
    }
    if (description->position != 0 && lseek(description->fd, (off_t)description->position, SEEK_SET) == -1 &&
        errno != ESPIPE) {
        return fail(object, "set its position", error);
    }
    return CAIRN_OK;
}

static cairn_status open_external(const fd_object *object, cairn_tree_externals externals, fd_description *description,
                                  cairn_error *error)
{
    int fd = -1;

    for (size_t i = 0; i < externals.count; i++) {
        fd = externals.items[i].id == object->external.id ? externals.items[i].fd : fd;
    }
    if (fd < 0 && object->external.id == CAIRN_TERMINAL_EXTERNAL) {
        description->fd = cairn_fd_open("/dev/null", (int)description->flags);
        return adjust(object, description, error);
    }
    if (fd < 0) {
        return cairn_fail(error, CAIRN_E_MISMATCH, "the image needs the external file %" PRIu64 ", which is not given",
                          object->external.id);
    }
    if (object->external.reopened) {
        description->fd = cairn_fd_reopen(fd, (int)description->flags);
        if (description->fd >= 0 || errno != ENXIO) { /* a socket cannot be opened, only shared */
            return adjust(object, description, error);
        }
    }
    /* The position is the owner's. But a program that has chosen not to block relies on that. */
    description->fd = fcntl(fd, F_DUPFD_CLOEXEC, 0);
    const int flags = description->fd < 0 ? -1 : fcntl(fd, F_GETFL);
    if (flags < 0 || ((description->flags & O_NONBLOCK) != 0 && fcntl(fd, F_SETFL, flags | O_NONBLOCK) != 0)) {
        return fail(object, "duplicate", error);
    }
    return CAIRN_OK;
}

static cairn_status open_description(cairn_descriptors *model, fd_description *description,
                                     cairn_tree_externals externals, cairn_error *error)
{
    fd_object *object = &model->objects[description->object];
    cairn_status status = CAIRN_OK;

    if (cairn_fd_needs_process(object)) {
        return CAIRN_OK;
    }
    if (object->kind == FD_MASTER || object->kind == FD_SLAVE) {
        status = cairn_fd_open_terminal(model, description, error);
        return status == CAIRN_OK ? adjust(object, description, error) : status;
    }
    if (object->kind == FD_EXTERNAL) {
        return open_external(object, externals, description, error);
    }
    if (object->kind == FD_NAMED) {
        status = cairn_fd_open_named(model, description, error);
    } else if (object->kind == FD_WATCHER) {
        status = cairn_fd_make_watcher(model, object, error);
    } else if (object->fd < 0) {
        status = object->kind == FD_PIPE ? cairn_fd_make_pipe(object, error) : cairn_fd_make_event(object, error);
    }
    if (status != CAIRN_OK) {
        return status;
    }
    if (object->kind == FD_PIPE) {
        description->fd = cairn_fd_reopen(object->fd, (int)description->flags & ~O_DIRECT);
    } else if (object->kind == FD_UNNAMED) {
        description->fd = cairn_fd_open_unnamed(model, description);
    } else if (object->kind == FD_SOCKET) {
        description->fd = fcntl(object->fd, F_DUPFD_CLOEXEC, 0);
    } else if (object->kind != FD_NAMED) {
        description->fd = object->fd; /* it has only this description */
        object->fd = -1;
    }
    return adjust(object, description, error);
}

void cairn_descriptors_set_shared(cairn_descriptors *descriptors, const char *directory, const char *run_journal)
{
    struct stat about;

    descriptors->shared_device = stat(directory, &about) == 0 ? about.st_dev : 0;
    descriptors->run_journal = run_journal;
}

cairn_status cairn_descriptors_open(cairn_descriptors *descriptors, cairn_tree_externals externals,
                                    cairn_image_reader *unnamed, cairn_error *error)
{
    descriptors->earlier_limit = cairn_open_limit_raise();
    cairn_status status = cairn_fd_make_sockets(descriptors, error);

    for (uint32_t i = 0; i < descriptors->object_count && status == CAIRN_OK; i++) {
        if (descriptors->objects[i].kind == FD_UNNAMED) {
            status = cairn_fd_make_unnamed(descriptors, &descriptors->objects[i], unnamed, error);
        }
    }
    for (uint32_t i = 0; i < descriptors->description_count && status == CAIRN_OK; i++) {
        fd_object *object = &descriptors->objects[descriptors->descriptions[i].object];
        const bool is_last = i + 1 == descriptors->description_count ||
                             descriptors->descriptions[i + 1].object != descriptors->descriptions[i].object;

        status = open_description(descriptors, &descriptors->descriptions[i], externals, error);
        if (object->kind == FD_PIPE && is_last) { /* the descriptions of an object are adjacent */
            cairn_close(&object->fd);
        }
    }
    status = status == CAIRN_OK ? cairn_fd_take_locks(descriptors, error) : status;
    return status == CAIRN_OK ? cairn_fd_fill_sockets(descriptors, error) : status;
}

const char *cairn_descriptors_warning(const cairn_descriptors *descriptors, size_t kind)
{
    return descriptors->warnings[kind].text;
}

/* Sends a request, with `fd` unless that is negative. Returns 0 or an errno. */
static int ask(int socket, const fd_request *request, int fd)
{
    struct msghdr message = CAIRN_PASS_MESSAGE(request, sizeof *request, CAIRN_PASS_FDS(1));
    int32_t reply = 0;

    cairn_pass_attach(&message, &fd, fd >= 0);
    errno = EPIPE;
    if (TEMP_FAILURE_RETRY(sendmsg(socket, &message, MSG_NOSIGNAL)) != (ssize_t)sizeof *request ||
        cairn_read_all(socket, &reply, sizeof reply) != (ssize_t)sizeof reply) {
        return errno == EINTR ? EPIPE : errno;
    }
    return reply;
}

static cairn_status fail_request(int why, const char *what, uint32_t number, cairn_error *error)
{
    return cairn_fail(error, why == EPIPE || why == ECONNRESET ? CAIRN_E_PEER : CAIRN_E_IO,
                      "cannot restore %s %u of the program: %s", what, number, strerror(why));
}

/* Every rank has the external ones, so they would only fill the log. */
static void debug_slot(const fd_slot *slot, const fd_description *description, const fd_object *object)
{
    static const char *const kinds[FD_KINDS] = {
        [FD_EXTERNAL] = "external",    [FD_NAMED] = "file",    [FD_PROC] = "file of /proc",
        [FD_UNNAMED] = "unnamed file", [FD_PIPE] = "pipe",     [FD_PAIR] = "socket",
        [FD_EVENT] = "eventfd",        [FD_TIMER] = "timerfd", [FD_SIGNAL] = "signalfd",
        [FD_EPOLL] = "epoll set",      [FD_SOCKET] = "socket", [FD_MASTER] = "terminal",
        [FD_SLAVE] = "terminal",       [FD_PIDFD] = "pidfd",   [FD_INOTIFY] = "inotify",
        [FD_WATCHER] = "inotify"};

    if (object->kind != FD_EXTERNAL) {
        CAIRN_DEBUG(DEBUG_RESTORE, "process %u has the descriptor %u again: %s%s%s, flags %#o, position %" PRIu64,
                    slot->process, slot->number, kinds[object->kind], object->path[0] != '\0' ? " " : "", object->path,
                    description->flags, description->position);
    }
}

static cairn_status send_slot(cairn_descriptors *model, const fd_slot *slot, const pid_t *pids, int socket,
                              cairn_error *error)
{
    fd_description *description = &model->descriptions[slot->description];
    const fd_object *object = &model->objects[description->object];
    const fd_request request = {
        .operation = FD_PLACE, .number = (int)slot->number, .argument = slot->close_on_exec ? FD_CLOEXEC : 0};

    if (cairn_fd_needs_process(object) && description->fd < 0) {
        cairn_status status = object->kind == FD_PROC
                                  ? cairn_fd_open_proc(object, pids[object->proc.process], description, error)
                                  : cairn_fd_open_pidfd(model, description, pids, error);

        status = status == CAIRN_OK ? adjust(object, description, error) : status;
        if (status != CAIRN_OK) {
            return status;
        }
    }
    fd_request listen = {.operation = FD_LISTEN, .number = request.number};
    int why = ask(socket, &request, description->fd);

    if (why == 0 && cairn_fd_is_listener_of(object, slot->process, &listen.argument)) {
        why = ask(socket, &listen, -1);
    }
    if (why == EBADF || why == EMFILE) {
        return cairn_fail(
            error, CAIRN_E_MISMATCH,
            "the program has the descriptor %u, and the limit of open files (ulimit -n) is too low for that",
            slot->number);
    }
    if (why != 0) {
        return fail_request(why, "the descriptor", slot->number, error);
    }
    debug_slot(slot, description, object);
    return CAIRN_OK;
}

static cairn_status send_watch(const fd_watch *watch, int socket, cairn_error *error)
{
    fd_request request = {.operation = (watch->events & FD_WATCH_SPENT) != 0 ? FD_SPENT_WATCH : FD_WATCH,
                          .number = (int)watch->set,
                          .argument = (int)watch->target};

    request.event = (struct epoll_event){.events = watch->events & ~FD_WATCH_SPENT, .data.u64 = watch->data};
    const int why = ask(socket, &request, -1);
    return why == 0 ? CAIRN_OK : fail_request(why, "the epoll entry for the descriptor", watch->target, error);
}

static cairn_status send_lock(const cairn_descriptors *model, const fd_lock *lock, int socket, cairn_error *error)
{
    const fd_slot *slot = &model->slots[lock->slot];
    const fd_request request = {.operation = lock->kind == FD_LOCK_FLOCK ? FD_FLOCK : FD_LOCK,
                                .number = (int)slot->number,
                                .range = {.l_type = lock->exclusive ? F_WRLCK : F_RDLCK,
                                          .l_start = (off_t)lock->start,
                                          .l_len = (off_t)lock->length}};
    const int why = ask(socket, &request, -1);

    return why == 0 ? CAIRN_OK : fail_request(why, "a lock on the descriptor", slot->number, error);
}

static cairn_status send_foreground(const fd_object *master, const pid_t *pids, int socket, cairn_error *error)
{
    const fd_request request = {.operation = FD_FOREGROUND,
                                .argument = cairn_proc_inner_id(pids[master->master.foreground])};
    const int why = ask(socket, &request, master->other_fd);

    return why == 0 ? CAIRN_OK
                    : fail_request(why, "the foreground group of the terminal", (uint32_t)master->master.number, error);
}

cairn_status cairn_descriptors_send(cairn_descriptors *descriptors, size_t process, const pid_t *pids, int socket,
                                    cairn_error *error)
{
    cairn_status status = CAIRN_OK;

    if (process == 0) {
        cairn_fd_mark_peers(descriptors, pids);
    }
    for (uint32_t i = 0; i < descriptors->object_count && status == CAIRN_OK; i++) {
        const fd_object *object = &descriptors->objects[i];

        if (object->kind == FD_MASTER && object->master.leader == process && object->master.foreground != FD_NONE) {
            status = send_foreground(object, pids, socket, error);
        }
    }
    for (uint32_t i = 0; i < descriptors->slot_count && status == CAIRN_OK; i++) {
        if (descriptors->slots[i].process == process) {
            status = send_slot(descriptors, &descriptors->slots[i], pids, socket, error);
        }
    }
    /* Spent watches come first, so that no other event is taken in their place. */
    for (int is_spent = 1; is_spent >= 0; is_spent--) {
        for (uint32_t i = 0; i < descriptors->watch_count && status == CAIRN_OK; i++) {
            const fd_watch *watch = &descriptors->watches[i];

            if (watch->process == process && ((watch->events & FD_WATCH_SPENT) != 0) == is_spent) {
                status = send_watch(watch, socket, error);
            }
        }
    }
    /* These come last, because placing a descriptor closes another one of the same file. */
    for (uint32_t i = 0; i < descriptors->lock_count && status == CAIRN_OK; i++) {
        const fd_lock *lock = &descriptors->locks[i];

        if (lock->kind != FD_LOCK_DESCRIPTION && descriptors->slots[lock->slot].process == process) {
            status = send_lock(descriptors, lock, socket, error);
        }
    }
    const int why = status == CAIRN_OK ? ask(socket, &(fd_request){.operation = FD_DONE}, -1) : 0;
    return why == 0 ? status : fail_request(why, "the descriptors of process", (uint32_t)process, error);
}
