/* Finds the peers and the files of Unix sockets. A connection to the name services or the system
 * log is saved as closed, because the C library then connects again. */
#include "foundation/os/proc.h"
#include "transparent/image/descriptors/sockets/parts.h"
#include "transparent/image/host/caches.h"

#include <linux/sockios.h>
#include <poll.h>
#include <sys/stat.h>
#include <unistd.h>

static fd_socket *unplaced(const cairn_descriptors *model, uint32_t index)
{
    fd_socket *socket = cairn_fd_socket(model, index);

    return socket != NULL && socket->domain == AF_UNIX && !socket->is_placed ? socket : NULL;
}

uint32_t cairn_socket_find_inode(const cairn_descriptors *model, uint64_t inode)
{
    for (uint32_t i = 0; i < model->object_count; i++) {
        if (cairn_fd_socket(model, i) != NULL && cairn_fd_socket(model, i)->entry->inode == inode) {
            return i;
        }
    }
    return FD_NONE;
}

static bool is_file(int directory, const char *path, uint32_t inode, fd_socket *socket)
{
    struct stat about;

    if (fstatat(directory, path, &about, AT_SYMLINK_NOFOLLOW) != 0 || !S_ISSOCK(about.st_mode) ||
        (uint32_t)about.st_ino != inode) {
        return false;
    }
    socket->mode = about.st_mode & ACCESSPERMS;
    return true;
}

static bool is_relative(const fd_address *address)
{
    return cairn_address_is_path(address) && address->local.sun_path[0] != '/';
}

/* The kernel keeps the name as it was given, and not the directory in which that happened. */
static cairn_status describe_file(fd_object *object, uint32_t inode, cairn_error *error)
{
    fd_socket *socket = object->socket;
    char name[FD_ADDRESS_TEXT_BYTES];
    char path[CAIRN_PATH_BYTES];
    char directory[CAIRN_PATH_BYTES] = "";

    if (is_relative(&socket->own) || is_relative(&socket->remote)) {
        (void)!readlink(cairn_proc_path(path, socket->entry->pid, "cwd"), directory, sizeof directory - 1);
        char *copy = strdup(directory);
        if (copy == NULL) {
            return cairn_fd_no_memory(error);
        }
        free(object->path);
        object->path = copy;
    }
    if (!cairn_address_is_path(&socket->own)) {
        return CAIRN_OK;
    }
    (void)cairn_address_text(&socket->own, name);
    const char *whole = name[0] == '/' ? name : cairn_path_join(path, directory, name);
    if (is_file(AT_FDCWD, whole, inode, socket)) {
        socket->flags |= FD_HAS_FILE;
        return CAIRN_OK;
    }
    if (socket->state == FD_CONNECTED) {
        return CAIRN_OK; /* nothing looks for its file */
    }
    if (name[0] != '/') {
        (void)cairn_fd_defer(socket->entry, error, "a Unix socket whose file %s is not in the working directory", name);
        return cairn_fd_advise(error, CAIRN_E_AGAIN, "bind it to an absolute path");
    }
    CAIRN_DIR_EACH(other, cairn_path_parent(directory, name)) {
        if (is_file(other.fd, other.name, inode, socket)) {
            return cairn_fd_refuse(socket->entry, error,
                                   "a Unix socket whose file %s was renamed; bind it to its final name", name);
        }
    }
    return CAIRN_OK;
}

/* Nothing but accept(2) reaches what a client has sent to a listener. */
static cairn_status place_clients(const cairn_descriptors *model, uint32_t index, const fd_unix_facts *facts,
                                  cairn_error *error)
{
    const fd_socket *listener = cairn_fd_socket(model, index);
    char name[FD_ADDRESS_TEXT_BYTES];

    (void)cairn_address_text(&listener->own, name);
    for (uint32_t place = 0; place < facts->waiting_count; place++) {
        const uint32_t found = cairn_socket_find_inode(model, facts->waiting[place]);

        if (found == FD_NONE && facts->waiting[place] != 0) {
            return cairn_fd_refuse(listener->entry, error,
                                   "a Unix socket that listens on %s and has a client outside the program; start the "
                                   "client in the same rank",
                                   name);
        }
        if (found == FD_NONE || cairn_socket_queued(model->objects[found].fd, SIOCOUTQ) != 0) {
            return cairn_fd_defer(
                listener->entry, error,
                "a Unix socket that listens on %s and has not yet accepted a client's data; accept the connection",
                name);
        }
        fd_socket *client = cairn_fd_socket(model, found);

        client->state = FD_WAITING;
        client->peer = index;
        client->backlog = place;
        client->is_placed = true;
    }
    return CAIRN_OK;
}

static cairn_status place(cairn_descriptors *model, uint32_t index, const fd_unix_facts *facts, cairn_error *error)
{
    fd_socket *socket = cairn_fd_socket(model, index);
    cairn_status status = describe_file(&model->objects[index], facts->file, error);

    socket->flags |= facts->is_output_closed ? FD_OUTPUT_CLOSED : 0;
    if (socket->state == FD_LISTENING) {
        socket->backlog = facts->backlog;
        status = status == CAIRN_OK ? place_clients(model, index, facts, error) : status;
    }
    if (socket->state == FD_CONNECTED) {
        socket->peer = cairn_socket_find_inode(model, facts->peer);
    }
    socket->is_placed =
        socket->state != FD_CONNECTED || socket->peer != FD_NONE || (socket->type == SOCK_DGRAM && facts->peer == 0);
    return status;
}

/* For kernels without sock_diag: sends a byte, and takes it out where it arrives. That needs an
 * empty queue, and is done only between the unnamed ends of socketpair(2), which stay in the tree
 * that made them. */
static void pair_by_probe(const cairn_descriptors *model, uint32_t index)
{
    fd_socket *socket = cairn_fd_socket(model, index);
    const int fd = model->objects[index].fd;
    char byte = 0;
    bool has_candidate = false;

    for (uint32_t i = 0; i < model->object_count && !has_candidate; i++) {
        has_candidate = i != index && unplaced(model, i) != NULL;
    }
    if (!has_candidate || cairn_address_is_named(&socket->own) || cairn_address_is_named(&socket->remote) ||
        cairn_socket_queued(fd, SIOCOUTQ) != 0 || send(fd, &byte, 1, MSG_DONTWAIT | MSG_NOSIGNAL) != 1) {
        return;
    }
    for (uint32_t i = 0; i < model->object_count; i++) {
        fd_socket *other = unplaced(model, i);

        if (i != index && other != NULL && (other->events & POLLIN) == 0 &&
            cairn_socket_queued(model->objects[i].fd, SIOCINQ) == 1 &&
            recv(model->objects[i].fd, &byte, 1, MSG_DONTWAIT) == 1) {
            socket->peer = i;
            other->peer = index;
            socket->is_placed = other->is_placed = true;
            return;
        }
    }
}

static cairn_status check_placed(const cairn_descriptors *model, uint32_t index, bool has_diag, cairn_error *error)
{
    fd_socket *socket = cairn_fd_socket(model, index);
    char name[FD_ADDRESS_TEXT_BYTES];

    if (socket->type == SOCK_STREAM && (socket->events & POLLERR) != 0) {
        socket->flags |= FD_WAS_RESET;
    }
    if (socket->state == FD_CONNECTED && socket->peer != FD_NONE && !cairn_fd_is_mutual(model, index) &&
        (cairn_fd_socket(model, socket->peer)->state == FD_CONNECTED || !cairn_address_is_named(&socket->remote))) {
        return cairn_fd_refuse(socket->entry, error, "a Unix socket whose peer has left it for another; close it");
    }
    if (socket->is_placed || (socket->state == FD_UNCONNECTED && !cairn_address_is_named(&socket->own))) {
        return CAIRN_OK;
    }
    if (cairn_is_name_service(cairn_address_text(&socket->remote, name))) {
        socket->remote = (fd_address){.terminated = ""};
        socket->is_queue_dropped = true;
        return CAIRN_OK;
    }
    /* Nothing more can pass in either direction, wherever the peer is. */
    if (socket->state == FD_CONNECTED && (socket->events & POLLHUP) != 0) {
        return CAIRN_OK;
    }
    if (!has_diag && socket->state == FD_CONNECTED && name[0] == '\0') {
        return cairn_fd_refuse(socket->entry, error,
                               "a Unix socket whose other end was not found; load the kernel module unix_diag");
    }
    return cairn_socket_refuse(socket, has_diag ? NULL : "this kernel lacks the module unix_diag", error);
}

cairn_status cairn_socket_place_unix(fd_scan *scan, cairn_error *error)
{
    cairn_descriptors *model = scan->model;
    cairn_status status = CAIRN_OK;
    fd_unix_facts facts;
    bool has_diag = true;

    for (uint32_t i = 0; i < model->object_count && status == CAIRN_OK; i++) {
        const fd_socket *socket = cairn_fd_socket(model, i);

        if (socket == NULL || socket->domain != AF_UNIX) {
            continue;
        }
        if (cairn_diag_unix(socket->entry->inode, &facts)) {
            status = place(model, i, &facts, error);
        } else if (socket->state == FD_CONNECTED && !socket->is_placed) {
            has_diag = false;
            pair_by_probe(model, i);
        }
    }
    for (uint32_t i = 0; i < model->object_count && status == CAIRN_OK; i++) {
        if (cairn_fd_socket(model, i) != NULL && cairn_fd_socket(model, i)->domain == AF_UNIX) {
            status = check_placed(model, i, has_diag, error);
        }
    }
    return status;
}
