/* Creates Unix sockets with their names. Each connection is made through a listener of its own,
 * which is closed at once, so it does not matter whether the program still has the original. */
#include "foundation/os/file.h"
#include "foundation/os/links.h"
#include "foundation/os/proc.h"
#include "foundation/os/time.h"
#include "transparent/image/descriptors/sockets/parts.h"

#include <errno.h>
#include <sched.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

static const fd_address unnamed = {.bytes = sizeof(sa_family_t), .local = {.sun_family = AF_UNIX}};

static int new_socket(const fd_socket *like)
{
    return socket(AF_UNIX, (int)like->type | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
}

static fd_address address_of_file(int file)
{
    fd_address address = {.bytes = sizeof address.local, .terminated = ""};
    char path[CAIRN_PATH_BYTES];

    address.local.sun_family = AF_UNIX;
    (void)snprintf(address.local.sun_path, sizeof address.local.sun_path, "%.100s",
                   cairn_proc_path(path, getpid(), "fd/%d", file));
    return address;
}

static fd_address reach(int fd, int file)
{
    return file >= 0 ? address_of_file(file) : cairn_address_of(fd, false);
}

fd_address cairn_socket_reach(const fd_object *object)
{
    return reach(object->fd, object->socket->file);
}

typedef struct binding {
    int fd;
    const fd_address *name;
    const char *directory;
} binding;

static int bind_in_directory(void *context)
{
    const binding *b = context;

    return chdir(b->directory) == 0 && bind(b->fd, &b->name->any, b->name->bytes) == 0 ? 0 : errno;
}

/* A relative name is bound by a child that shares all but the working directory. */
static bool try_bind(binding b)
{
    if (!cairn_address_is_path(b.name) || b.name->local.sun_path[0] == '/') {
        return bind(b.fd, &b.name->any, b.name->bytes) == 0;
    }
    errno = cairn_fd_call_in_child(bind_in_directory, &b, CLONE_FILES);
    return errno == 0;
}

/* Counts the sockets of the tree that have this name, and tells whether one has its file. */
static uint32_t count_named(const cairn_descriptors *model, const fd_address *name, bool *has_file)
{
    uint32_t count = 0;

    for (uint32_t i = 0; i < model->object_count; i++) {
        const fd_socket *other = cairn_fd_socket(model, i);

        if (other != NULL && cairn_address_equal(&other->own, name)) {
            *has_file = *has_file || (other->flags & FD_HAS_FILE) != 0;
            count++;
        }
    }
    return count;
}

/* Gives `fd` the name of the object, or that of its closed peer, and sets *file if that is a path.
 * A name by which nothing could find the socket may be unavailable now; the kernel then chooses
 * another. */
static cairn_status give_name(const cairn_descriptors *model, const fd_object *object, bool of_peer, int fd, int *file,
                              cairn_error *error)
{
    const fd_socket *socket = object->socket;
    const fd_address *name = of_peer ? &socket->remote : &socket->own;
    const bool is_path = cairn_address_is_path(name);
    const bool keeps_file = !of_peer && (socket->flags & FD_HAS_FILE) != 0;
    const bool is_needed =
        keeps_file || (!of_peer && !is_path && (socket->state != FD_CONNECTED || socket->type == SOCK_DGRAM));
    const double deadline = cairn_monotonic() + FD_RELEASE_SECONDS;
    char text[FD_ADDRESS_TEXT_BYTES];
    char joined[CAIRN_PATH_BYTES];
    bool may_replace = false;

    if (!cairn_address_is_named(name)) {
        return CAIRN_OK;
    }
    (void)cairn_address_text(name, text);
    (void)count_named(model, name, &may_replace);
    const char *path = is_path && text[0] != '/' ? cairn_path_join(joined, object->path, text) : text;
    while (!try_bind((binding){fd, name, object->path})) {
        const int why = errno;

        if (why == EADDRINUSE && may_replace && cairn_link_is_stale_socket(path) && unlink(path) == 0) {
            continue;
        }
        if (!is_needed) {
            return bind(fd, &unnamed.any, unnamed.bytes) == 0 ? CAIRN_OK : cairn_socket_fail(socket, error);
        }
        if (why != EADDRINUSE || cairn_monotonic() > deadline) {
            return cairn_fail(error, CAIRN_E_MISMATCH, "the program's Unix socket %s cannot be made again: %s", path,
                              why == EADDRINUSE ? "something else has that name" : strerror(why));
        }
        cairn_sleep(0.02);
    }
    if (is_path && ((*file = open(path, O_PATH | O_NOFOLLOW | O_CLOEXEC)) < 0 ||
                    (keeps_file ? chmod(path, socket->mode) : unlink(path)) != 0)) {
        return cairn_socket_fail(socket, error);
    }
    return CAIRN_OK;
}

/* One end of a connection. */
typedef struct end {
    const fd_object *object; /* for a closed end, that of the other one */
    bool is_closed;
    const fd_address *name;
    int *fd;
} end;

static cairn_status name_end(const cairn_descriptors *model, end which, cairn_error *error)
{
    bool has_file = false;
    int file = -1;

    /* A stand-in must leave the name to the socket that has it now. */
    if (which.is_closed && count_named(model, which.name, &has_file) > 0) {
        return CAIRN_OK;
    }
    const cairn_status status = give_name(model, which.object, which.is_closed, *which.fd, &file, error);

    cairn_close(&file);
    return status;
}

static cairn_status connect_ends(const cairn_descriptors *model, end server, end client, cairn_error *error)
{
    const fd_socket *socket = server.object->socket;
    int listener = new_socket(socket);
    int file = -1;
    cairn_status status = give_name(model, server.object, server.is_closed, listener, &file, error);
    const fd_address address = reach(listener, file);

    *client.fd = new_socket(socket);
    status = status == CAIRN_OK ? name_end(model, client, error) : status;
    if (status == CAIRN_OK && (listen(listener, 1) != 0 || connect(*client.fd, &address.any, address.bytes) != 0 ||
                               (*server.fd = accept4(listener, NULL, NULL, SOCK_CLOEXEC)) < 0)) {
        status = cairn_socket_fail(socket, error);
    }
    cairn_close(&listener);
    cairn_close(&file);
    return status;
}

static cairn_status make_connection(cairn_descriptors *model, fd_object *object, cairn_error *error)
{
    fd_socket *socket = object->socket;
    fd_object *peer = socket->peer == FD_NONE ? NULL : &model->objects[socket->peer];
    const end own = {object, false, &socket->own, &object->fd};
    const end other = peer != NULL ? (end){peer, false, &peer->socket->own, &peer->fd}
                                   : (end){object, true, &socket->remote, &socket->stand_in};
    bool has_file = false;
    int pair[2];

    if (socket->type != SOCK_DGRAM && (cairn_address_is_named(own.name) || cairn_address_is_named(other.name))) {
        /* Only an accepted socket can share its name with others. */
        const bool is_server = !cairn_address_is_named(other.name) ||
                               (cairn_address_is_named(own.name) && count_named(model, own.name, &has_file) > 1);

        return is_server ? connect_ends(model, own, other, error) : connect_ends(model, other, own, error);
    }
    if (socketpair(AF_UNIX, (int)socket->type | SOCK_CLOEXEC, 0, pair) != 0) {
        return cairn_socket_fail(socket, error);
    }
    *own.fd = pair[0];
    *other.fd = pair[1];
    const cairn_status status = name_end(model, own, error);
    return status == CAIRN_OK ? name_end(model, other, error) : status;
}

cairn_status cairn_socket_make_unix(cairn_descriptors *model, uint32_t index, cairn_error *error)
{
    fd_object *object = &model->objects[index];
    fd_socket *socket = object->socket;

    if (socket->state == FD_CONNECTED && (socket->peer == FD_NONE || cairn_fd_is_mutual(model, index))) {
        return make_connection(model, object, error);
    }
    object->fd = new_socket(socket);
    const cairn_status status = object->fd < 0 ? cairn_socket_fail(socket, error)
                                               : give_name(model, object, false, object->fd, &socket->file, error);
    if (status != CAIRN_OK) {
        return status;
    }
    if (socket->state == FD_WAITING) {
        const fd_address address = cairn_socket_reach(&model->objects[socket->peer]);

        return connect(object->fd, &address.any, address.bytes) == 0 ? CAIRN_OK : cairn_socket_fail(socket, error);
    }
    return socket->state != FD_LISTENING || (listen(object->fd, (int)socket->backlog) == 0 &&
                                             cairn_socket_set_options(socket, object->fd, false))
               ? CAIRN_OK
               : cairn_socket_fail(socket, error);
}
