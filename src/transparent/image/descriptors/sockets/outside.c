/* Finds the connections that the program has made to servers outside the job, and describes them
 * as closed, or as reset if they are busy. Each becomes a TCP connection on loopback, also one of a
 * Unix socket, since only TCP shows later that its end has been read (closed.c). It also tells
 * whether a connection that is about to be made or accepted has its other end outside. */
#include "foundation/base/text.h"
#include "foundation/os/file.h"
#include "foundation/os/proc.h"
#include "transparent/image/descriptors/sockets/closed.h"
#include "transparent/image/descriptors/sockets/parts.h"
#include "transparent/image/host/caches.h"

#include <errno.h>
#include <linux/sockios.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdio.h>

#define ALERT_BYTES 31 /* at most, in the record with which a server of TLS closes */

static cairn_outside outside;

void cairn_outside_set(const cairn_outside *given)
{
    outside = *given;
}

/* ---------------------------------------------------------------- where it leads */

/* Whether the tree has the server's end, which may be this very socket. A server cannot connect
 * again, and might wait for its client for ever. */
static bool is_served_by_tree(const cairn_descriptors *model, const fd_socket *socket)
{
    for (uint32_t i = 0; i < model->object_count; i++) {
        const fd_socket *other = cairn_fd_socket(model, i);

        if (other == NULL || !cairn_fd_is_tcp(other)) {
            continue;
        }
        if (cairn_address_equal(&other->own, &socket->remote) ||
            (other->state == FD_LISTENING && cairn_address_covers(&other->own, &socket->own))) {
            return true;
        }
    }
    return cairn_addresses_has_port(&model->addresses, CAIRN_PORTS_BOUND, cairn_address_port(&socket->own));
}

/* These four return the inode of the other end, or 0 if that is closed or not yet accepted. */
static uint64_t peer_among(const fd_inet_facts *list, size_t count, const fd_address *own, const fd_address *remote)
{
    for (size_t i = 0; i < count; i++) {
        if (list[i].inode != 0 && cairn_address_equal(&list[i].own, remote) &&
            cairn_address_equal(&list[i].remote, own)) {
            return list[i].inode;
        }
    }
    return 0;
}

static uint64_t present_peer(const fd_address *own, const fd_address *remote)
{
    fd_inet_facts *list = NULL;
    size_t count = 0;

    (void)cairn_diag_inet(IPPROTO_TCP, cairn_address_port(remote), &list, &count);
    const uint64_t inode = peer_among(list, count, own, remote);

    free(list);
    return inode;
}

static uint64_t tcp_peer(const fd_socket *socket)
{
    return present_peer(&socket->own, &socket->remote);
}

static uint64_t unix_peer(const fd_socket *socket)
{
    fd_unix_facts facts;

    return cairn_diag_unix(socket->entry->inode, &facts) ? facts.peer : 0;
}

/* A process of the job may end while the owner searches, so the peer must still exist afterwards. */
static bool has_local_peer_outside(const cairn_descriptors *model, const fd_socket *socket,
                                   uint64_t (*peer_of)(const fd_socket *))
{
    const uint64_t inode = peer_of(socket);

    return inode != 0 && cairn_socket_find_inode(model, inode) == FD_NONE &&
           outside.has_peer(outside.context, inode, NULL) && peer_of(socket) == inode;
}

static bool leads_outside(const cairn_descriptors *model, const fd_socket *socket)
{
    char name[FD_ADDRESS_TEXT_BYTES];

    if (socket->type != SOCK_STREAM || !cairn_address_is_named(&socket->remote) ||
        socket->entry->process == FD_IN_TRANSIT) {
        return false;
    }
    if (socket->domain == AF_UNIX) {
        return !cairn_address_is_path(&socket->own) && (socket->events & POLLHUP) == 0 &&
               !cairn_is_name_service(cairn_address_text(&socket->remote, name)) &&
               has_local_peer_outside(model, socket, unix_peer);
    }
    if (is_served_by_tree(model, socket)) {
        return false;
    }
    if (cairn_address_is_local(model, &socket->remote)) {
        return has_local_peer_outside(model, socket, tcp_peer);
    }
    const cairn_host_address peer = cairn_host_address_of(&socket->remote.ip);
    return outside.has_peer(outside.context, 0, &peer.host);
}

/* ---------------------------------------------------------------- where a new one will lead */

/* Asks the routing table, by a UDP socket that sends nothing. Returns false if there is no route. A
 * wildcard address is replaced by the one that it means. */
static bool find_route(fd_address *server, bool *is_local)
{
    int probe = socket(server->any.sa_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    const bool is_routed = probe >= 0 && connect(probe, &server->any, server->bytes) == 0;
    const bool has_no_route = !is_routed && (errno == ENETUNREACH || errno == EHOSTUNREACH || errno == EAFNOSUPPORT);

    if (is_routed) {
        const fd_address own = cairn_address_of(probe, false);
        const fd_address source = cairn_address_convert(&own, own.any.sa_family, cairn_address_port(server));

        *server = cairn_address_of(probe, true);
        *is_local = cairn_address_is_loopback(server) || cairn_address_equal(&source, server);
    }
    cairn_close(&probe);
    return !has_no_route;
}

/* Sets the inode of the listener that gets calls of this address, or 0. False: that is unknown. */
static bool find_port_listener(const fd_address *server, uint64_t *inode)
{
    fd_inet_facts *list = NULL;
    size_t count = 0;
    const bool is_known = cairn_diag_listeners(cairn_address_port(server), &list, &count);

    *inode = 0;
    for (size_t i = 0; i < count; i++) {
        if (cairn_address_equal(&list[i].own, server) || (*inode == 0 && cairn_address_covers(&list[i].own, server))) {
            *inode = list[i].inode;
        }
    }
    free(list);
    return is_known;
}

/* The same for any address. A path is looked up as that process would. */
static bool find_listener(pid_t process, const fd_address *server, uint64_t *inode)
{
    char name[FD_ADDRESS_TEXT_BYTES];
    char path[CAIRN_PATH_BYTES];
    struct stat file;

    if (server->any.sa_family != AF_UNIX) {
        return find_port_listener(server, inode);
    }
    (void)cairn_address_text(server, name);
    (void)cairn_proc_path(path, process, "%s/%s", name[0] == '/' ? "root" : "cwd", name);
    *inode = 0;
    return stat(path, &file) != 0 || !S_ISSOCK(file.st_mode) || cairn_diag_unix_listener(&file, inode);
}

/* A call without a listener fails, as when a worker waits for the job's own server. That server may
 * also end while the owner searches, so the listener must still exist afterwards. */
static bool has_listener_outside(pid_t process, const fd_address *server)
{
    uint64_t inode = 0;
    uint64_t again = 0;

    if (!find_listener(process, server, &inode)) {
        return true;
    }
    if (inode == 0 || !outside.has_peer(outside.context, inode, NULL)) {
        return false;
    }
    return !find_listener(process, server, &again) || again == inode;
}

static bool has_unix_server(pid_t process, const struct sockaddr *address, char *name, size_t capacity)
{
    fd_address server = {.bytes = sizeof server.local, .terminated = ""};
    char text[FD_ADDRESS_TEXT_BYTES];

    memcpy(&server.local, address, server.bytes);
    (void)snprintf(name, capacity, "%s", cairn_address_text(&server, text));
    return !cairn_is_system_socket(text) && has_listener_outside(process, &server) && !outside.is_exempt(process, 0);
}

static bool has_ip_server(pid_t process, const struct sockaddr *address, char *name, size_t capacity)
{
    fd_address server = {.bytes = address->sa_family == AF_INET ? sizeof server.v4 : sizeof server.v6,
                         .terminated = ""};
    char text[FD_ADDRESS_TEXT_BYTES];

    memcpy(&server.ip, address, server.bytes);
    bool is_local = cairn_address_is_loopback(&server);

    if (!is_local && !find_route(&server, &is_local)) {
        return false;
    }
    const cairn_host_address peer = cairn_host_address_of(&server.ip);
    const bool is_outside =
        is_local ? has_listener_outside(process, &server) : outside.has_peer(outside.context, 0, &peer.host);

    (void)snprintf(name, capacity, "%s", cairn_address_text(&server, text));
    return is_outside && !outside.is_exempt(process, cairn_address_port(&server));
}

bool cairn_outside_has_server(pid_t process, const struct sockaddr *address, char *name, size_t capacity)
{
    if (address->sa_family == AF_UNIX) {
        return has_unix_server(process, address, name, capacity);
    }
    return has_ip_server(process, address, name, capacity);
}

/* ---------------------------------------------------------------- where an accepted one comes from */

/* `peer` is the inode that the client's end has had on this host, or 0. A client that has gone shows
 * no owner. It is taken for the job's own if the job has ever called that port. */
static bool comes_from_outside(const fd_inet_facts *link, uint64_t peer)
{
    fd_address client = link->remote;
    bool is_local = peer != 0 || cairn_address_is_loopback(&client);

    if (!is_local) {
        (void)find_route(&client, &is_local);
    }
    if (!is_local) {
        const cairn_host_address host = cairn_host_address_of(&link->remote.ip);

        return outside.has_peer(outside.context, 0, &host.host);
    }
    if (peer != 0 && !outside.has_peer(outside.context, peer, NULL)) {
        return false;
    }
    return !outside.was_called(outside.context, cairn_address_port(&link->own)) ||
           (peer != 0 && present_peer(&link->own, &link->remote) == peer);
}

/* Whether `link` is this socket's own connection, or waits in its queue. */
static bool is_link_of(const fd_inet_facts *socket, const fd_inet_facts *link)
{
    if (cairn_address_is_named(&socket->remote)) {
        return link == socket;
    }
    const bool is_queued = link->inode == 0 && !link->is_output_closed && !link->is_connecting;

    return is_queued && cairn_address_covers(&socket->own, &link->own);
}

static const fd_inet_facts *find_outside_link(const fd_inet_facts *list, size_t count, uint64_t inode)
{
    const fd_inet_facts *socket = NULL;

    for (size_t i = 0; i < count && socket == NULL; i++) {
        socket = list[i].inode == inode ? &list[i] : NULL;
    }
    for (size_t i = 0; i < count && socket != NULL; i++) {
        const fd_inet_facts *const link = &list[i];

        if (is_link_of(socket, link) && comes_from_outside(link, peer_among(list, count, &link->own, &link->remote))) {
            return link;
        }
    }
    return NULL;
}

bool cairn_outside_has_client(pid_t process, uint64_t inode, char *name, size_t capacity)
{
    fd_inet_facts *list = NULL;
    size_t count = 0;
    char text[FD_ADDRESS_TEXT_BYTES];

    if (!cairn_diag_all_tcp(&list, &count)) { /* any client may be there */
        return !outside.is_exempt(process, 0);
    }
    const fd_inet_facts *const link = find_outside_link(list, count, inode);
    const bool is_found = link != NULL && !outside.is_exempt(process, cairn_address_port(&link->own));

    if (is_found) {
        (void)snprintf(name, capacity, "its client %s", cairn_address_text(&link->remote, text));
    }
    free(list);
    return is_found;
}

/* ---------------------------------------------------------------- whether it is idle */

static bool is_in_epoll_set(const cairn_descriptors *model, const fd_object *object)
{
    for (uint32_t i = 0; i < model->slot_count; i++) {
        for (uint32_t k = 0; k < model->watch_count && cairn_fd_object_of(model, i) == object; k++) {
            const fd_watch *watch = &model->watches[k];

            if (watch->process == model->slots[i].process && watch->target == model->slots[i].number) {
                return true;
            }
        }
    }
    return false;
}

/* Whether the program has had the last word. For a Unix socket only a shutdown shows that. */
static bool expects_reply(const fd_object *object)
{
    struct tcp_info info = {0};
    fd_unix_facts facts;

    if (object->socket->domain == AF_UNIX) {
        return !cairn_diag_unix(object->socket->entry->inode, &facts) || facts.is_output_closed;
    }
    (void)getsockopt(object->fd, IPPROTO_TCP, TCP_INFO, &info, &(socklen_t){sizeof info});
    return (info.tcpi_state != TCP_ESTABLISHED && info.tcpi_state != TCP_CLOSE_WAIT) ||
           info.tcpi_last_data_sent < info.tcpi_last_data_recv;
}

/* Returns NULL if it is idle. A reply may arrive at any moment, so unread data is looked for last. */
static const char *why_busy(const cairn_descriptors *model, const fd_object *object)
{
    const int harmless_bytes = (object->socket->events & POLLRDHUP) != 0 ? ALERT_BYTES : 0;

    if (outside.is_awaited(outside.context, object->socket->entry->inode) || is_in_epoll_set(model, object)) {
        return "the program waits for data from it";
    }
    if (cairn_socket_queued(object->fd, SIOCOUTQ) != 0 || expects_reply(object)) {
        return "what the program has sent is not answered";
    }
    return cairn_socket_queued(object->fd, SIOCINQ) > harmless_bytes ? "it has unread data" : NULL;
}

/* ---------------------------------------------------------------- its description */

static void move_to_loopback(fd_socket *socket)
{
    socket->domain = AF_INET;
    socket->state = FD_CONNECTED;
    socket->peer_process = FD_NONE;
    socket->own = socket->remote = (fd_address){.terminated = ""};
    socket->own.bytes = sizeof socket->own.v4;
    socket->own.v4 = (struct sockaddr_in){.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
    socket->options.bytes = 0;
    socket->is_placed = true;
}

static cairn_status describe_as_closed(fd_object *object, const fd_server *server, bool is_busy, cairn_error *error)
{
    fd_socket *const socket = object->socket;
    char *const name = strdup(server->name);

    if (name == NULL) {
        return cairn_fd_no_memory(error);
    }
    free(object->path);
    object->path = name;
    move_to_loopback(socket);
    socket->flags = FD_LED_OUTSIDE | (is_busy ? FD_WAS_RESET : 0);
    socket->backlog = server->counter;
    socket->is_queue_dropped = true;
    return CAIRN_OK;
}

/* A server of HTTP closes an idle connection after a while, and the client's pool keeps its socket.
 * The image then has all that is left of that connection. A server on this host shows whether it
 * has closed its end, and that of another host is taken to have done so once it has sent its FIN. */
static bool is_closed_by_server(const cairn_descriptors *model, const fd_socket *socket)
{
    return socket->domain != AF_UNIX && (socket->events & POLLRDHUP) != 0 &&
           !cairn_address_is_local(model, &socket->remote);
}

static cairn_status describe(const fd_scan *scan, fd_object *object, cairn_error *error)
{
    const fd_socket *const socket = object->socket;
    const char *const kind = socket->domain == AF_UNIX ? "Unix" : "TCP";
    fd_server server;
    cairn_error named;

    if (cairn_socket_find_closed(socket->entry->inode, &server)) {
        (void)cairn_fd_defer(socket->entry, &named, "a socket that was connected to %s", server.name);
        outside.found(outside.context, CAIRN_CONNECTION_CLOSED, server.name, named.text);
        return describe_as_closed(object, &server, false, error);
    }
    if (!leads_outside(scan->model, socket)) {
        return CAIRN_OK;
    }
    const char *const why = why_busy(scan->model, object);

    if (why == NULL && is_closed_by_server(scan->model, socket)) {
        move_to_loopback(object->socket);
        return CAIRN_OK;
    }
    (void)cairn_fd_defer(socket->entry, &named, "a %s socket connected to %s", kind,
                         cairn_address_text(&socket->remote, server.name));
    if (why != NULL) {
        (void)cairn_text_append(named.text, sizeof named.text, ", and %s", why);
    }
    if (!outside.is_exempt(socket->entry->pid, cairn_address_port(&socket->remote))) {
        outside.found(outside.context, why != NULL ? CAIRN_CONNECTION_BUSY : CAIRN_CONNECTION_IDLE, server.name,
                      named.text);
    } else if (why != NULL) { /* its answer comes soon */
        return cairn_fail(error, CAIRN_E_AGAIN, "%s", named.text);
    }
    server.counter = cairn_connect_counter(scan->tree->known_id(scan->tree->context, socket->entry->process),
                                           &socket->remote.any, socket->remote.bytes);
    return describe_as_closed(object, &server, why != NULL, error);
}

cairn_status cairn_socket_place_outside(fd_scan *scan, cairn_error *error)
{
    for (uint32_t i = 0; i < scan->model->object_count && outside.found != NULL; i++) {
        fd_object *const object = &scan->model->objects[i];
        const cairn_status status = object->socket != NULL ? describe(scan, object, error) : CAIRN_OK;

        if (status != CAIRN_OK) {
            return status;
        }
    }
    return CAIRN_OK;
}
