/* Watches the connections that a restore has closed. This process keeps both ends of each. What the
 * program sends arrives at the stand-in. The stand-in's FIN takes up memory of the program's socket
 * until a read consumes it. So both uses show, whatever library or system call makes them. */
#include "transparent/image/descriptors/sockets/closed.h"

#include "foundation/base/array.h"
#include "foundation/base/fail.h"
#include "foundation/base/text.h"
#include "foundation/os/file.h"
#include "foundation/os/time.h"
#include "transparent/image/descriptors/sockets/parts.h"

#include <errno.h>
#include <linux/sock_diag.h>
#include <linux/sockios.h>
#include <poll.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#define FIN_MS          5000
#define REQUEST_SECONDS 1.0  /* for the rest of a request; later writes fail */
#define RETRY_SECONDS   30.0 /* for a new connection; some clients wait for their reply for ever */
#define HEAD_BYTES      5
#define NAMES_BYTES     300

typedef struct watch {
    fd_server server;
    uint64_t inode;
    int fd, stand_in;
    uint32_t connects; /* the server's counter when the connection was last seen unused */
    double sent_at;    /* when a request was first seen; 0: none was */
} watch;

/* A connection that was busy at its cut has no descriptors here, and is only to be reported. */
static watch *watches;
static size_t watch_count, watch_capacity;

/* ---------------------------------------------------------------- at a restore and a capture */

static bool add_watch(const watch *added)
{
    watch *const place = CAIRN_APPEND(watches, watch_count, watch_capacity);

    if (place != NULL) {
        *place = *added;
    }
    return place != NULL;
}

static void remove_watch(watch *w)
{
    cairn_close(&w->fd);
    cairn_close(&w->stand_in);
    *w = watches[--watch_count];
}

bool cairn_socket_note_cut(const fd_object *object)
{
    watch added = {.fd = -1, .stand_in = -1};

    (void)snprintf(added.server.name, sizeof added.server.name, "%s", object->path);
    return add_watch(&added);
}

bool cairn_socket_close_and_watch(const fd_object *object)
{
    fd_socket *const socket = object->socket;
    watch added = {.server.counter = socket->backlog % CAIRN_CONNECT_COUNTERS, .stand_in = socket->stand_in};
    struct stat about;

    errno = ETIMEDOUT;
    if (shutdown(socket->stand_in, SHUT_WR) != 0 || fstat(object->fd, &about) != 0 ||
        TEMP_FAILURE_RETRY(poll(&(struct pollfd){.fd = object->fd, .events = POLLRDHUP}, 1, FIN_MS)) != 1) {
        return false;
    }
    (void)snprintf(added.server.name, sizeof added.server.name, "%s", object->path);
    added.inode = about.st_ino;
    added.fd = fcntl(object->fd, F_DUPFD_CLOEXEC, 0);
    if (added.fd < 0 || !add_watch(&added)) {
        cairn_close(&added.fd);
        return false;
    }
    socket->stand_in = -1;
    return true;
}

static bool is_first_to_server(const cairn_descriptors *model, uint32_t index)
{
    for (uint32_t i = 0; i < index; i++) {
        if (cairn_fd_led_outside(cairn_fd_socket(model, i)) &&
            strcmp(model->objects[i].path, model->objects[index].path) == 0) {
            return false;
        }
    }
    return true;
}

void cairn_socket_warn_of_closed(cairn_descriptors *model)
{
    char names[NAMES_BYTES] = "";
    uint32_t count = 0;

    for (uint32_t i = 0; i < model->object_count; i++) {
        if (!cairn_fd_led_outside(cairn_fd_socket(model, i))) {
            continue;
        }
        if (is_first_to_server(model, i)) {
            (void)cairn_text_append(names, sizeof names, "%s%s", count > 0 ? ", " : "", model->objects[i].path);
        }
        count++;
    }
    if (count > 0) {
        (void)cairn_fail(&model->warnings[CAIRN_DESCRIPTORS_CLOSED], CAIRN_E_MISMATCH,
                         "the program finds its connection%s to %s closed. What it has sent there is not undone",
                         cairn_plural(count), names);
    }
}

bool cairn_socket_find_closed(uint64_t inode, fd_server *server)
{
    for (size_t i = 0; i < watch_count; i++) {
        if (watches[i].inode == inode) {
            *server = watches[i].server;
            return true;
        }
    }
    return false;
}

void cairn_closed_forget(void)
{
    while (watch_count > 0) {
        remove_watch(watches);
    }
}

/* ---------------------------------------------------------------- the program's use */

/* Clients send these when they close a connection, and expect no reply. Returns the length of the
 * one at the start of `data`, or 0. */
static size_t farewell_bytes(const char *data, size_t bytes)
{
    static const struct {
        char head[HEAD_BYTES + 1];
        size_t bytes;
    } farewells[] = {
        {"X\0\0\0\4", 5},     /* Terminate of PostgreSQL */
        {"\1\0\0\0\1", 5},    /* COM_QUIT of MySQL */
        {"\27\3\3\0\26", 27}, /* a record of TLS 1.3 with the size of these two */
        {"\27\3\3\0\23", 24}, /* one with the size of close_notify */
    };

    for (size_t i = 0; i < CAIRN_COUNT_OF(farewells); i++) {
        if (bytes >= farewells[i].bytes && memcmp(data, farewells[i].head, HEAD_BYTES) == 0) {
            return farewells[i].bytes;
        }
    }
    return 0;
}

/* Anything but a farewell of the protocol and one of TLS counts as a request. */
static bool has_request(int stand_in)
{
    char data[64];
    const ssize_t bytes = recv(stand_in, data, sizeof data, MSG_PEEK | MSG_DONTWAIT);

    if (bytes <= 0) {
        return false;
    }
    const size_t first = farewell_bytes(data, (size_t)bytes);
    return first + farewell_bytes(data + first, (size_t)bytes - first) < (size_t)bytes;
}

static bool has_read_end(const watch *w)
{
    return cairn_socket_memory(w->fd, SK_MEMINFO_RMEM_ALLOC) == 0;
}

/* The kernel may deliver data a moment after the call that has sent it. */
static bool is_on_its_way(const watch *w)
{
    return cairn_socket_queued(w->fd, SIOCOUTQ) > 0 && (cairn_socket_events(w->stand_in) & POLLIN) == 0;
}

typedef enum use { UNUSED, REPLACED, UNREPLACED, ABANDONED, MISREAD, CUT } use;

static use follow_request(watch *w, bool has_recovered)
{
    if (has_recovered) {
        return REPLACED;
    }
    if (cairn_monotonic() > w->sent_at + REQUEST_SECONDS) {
        cairn_close(&w->stand_in);
    }
    return cairn_monotonic() > w->sent_at + RETRY_SECONDS ? ABANDONED : UNREPLACED;
}

/* A client sends, reads and connects. It runs meanwhile, so these are examined in reverse order. */
static use review(watch *w, const cairn_connects *connects)
{
    if (w->fd < 0) {
        return CUT;
    }
    const uint32_t count = connects->counts[w->server.counter];
    const bool has_read = has_read_end(w);

    if (w->sent_at <= 0 && is_on_its_way(w)) {
        return UNREPLACED;
    }
    if (w->sent_at <= 0 && has_request(w->stand_in)) {
        w->sent_at = cairn_monotonic();
    }
    if (w->sent_at > 0) {
        return follow_request(w, has_read && count != w->connects);
    }
    w->connects = count;
    return has_read ? MISREAD : UNUSED;
}

static void describe(const watch *w, use found, cairn_error *why)
{
    if (found == CUT) {
        (void)cairn_fail(why, CAIRN_E_STATE, "a stop has cut the program's connection to %s while it was in use",
                         w->server.name);
    } else if (found == MISREAD) {
        (void)cairn_fail(why, CAIRN_E_STATE,
                         "the program has read from its closed connection to %s, and may have taken that for the end "
                         "of its data",
                         w->server.name);
    } else {
        (void)cairn_fail(why, CAIRN_E_AGAIN,
                         "the program has sent data on its closed connection to %s, and has not tried again on a "
                         "new one",
                         w->server.name);
    }
}

cairn_closed_use cairn_closed_review(const cairn_connects *connects, bool is_final, cairn_error *why)
{
    cairn_closed_use gravest = CAIRN_CLOSED_HARMLESS;

    for (size_t i = watch_count; i-- > 0;) {
        const use found = review(&watches[i], connects);

        if (found == REPLACED) {
            remove_watch(&watches[i]);
        } else if (found == UNREPLACED && !is_final) {
            describe(&watches[i], found, why);
            gravest = CAIRN_CLOSED_UNREPLACED;
        } else if (found != UNUSED) {
            describe(&watches[i], found, why);
            remove_watch(&watches[i]);
            return CAIRN_CLOSED_NEEDED;
        }
    }
    return gravest;
}
