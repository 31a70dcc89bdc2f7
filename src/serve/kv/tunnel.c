/* `cairn kv --url`: the connection is upgraded, and what comes by it goes to a process of the job, and
 * back. So a client elsewhere has all that one on the job's host has: sessions, locks, watches.
 *
 * Nothing here waits for a process of the job that is paused: others are served by the same thread,
 * and the server may be told to end. */
#include "coord/socket.h"
#include "serve/parts.h"

#include <errno.h>
#include <fcntl.h>
#include <microhttpd.h>
#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#define TUNNELS_MAX   128
#define PROCESSES_MAX 512u
#define PART_BYTES    65536
#define LOOK_MS       200

typedef struct serve_pipe {
    struct MHD_UpgradeResponseHandle *handle;
    int client, job;
} tunnel;

static atomic_uint open_count;
static atomic_bool ends;

/* Any process that listens: another one each time, so that a client that was not answered gets another
 * one. */
static int reach_job(const char *folder)
{
    static atomic_uint turn;
    unsigned first = turn++;
    int folder_fd = open(folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    uint32_t count = 0;
    int fd = -1;

    for (; folder_fd >= 0 && count < PROCESSES_MAX; count++) {
        char name[CAIRN_SOCKET_NAME_BYTES];

        cairn_socket_name(name, count);
        if (faccessat(folder_fd, name, F_OK, 0) != 0) {
            break;
        }
    }
    for (uint32_t i = 0; i < count && fd < 0; i++) {
        char name[CAIRN_SOCKET_NAME_BYTES];
        struct sockaddr_un address;

        cairn_socket_name(name, (first + i) % count);
        if (cairn_socket_address(&address, folder_fd, folder, name, NULL) == CAIRN_OK) {
            fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
            if (fd >= 0 && connect(fd, (const struct sockaddr *)&address, sizeof address) != 0) {
                (void)close(fd);
                fd = -1;
            }
        }
    }
    if (folder_fd >= 0) {
        (void)close(folder_fd);
    }
    return fd;
}

static bool send_all(int fd, const char *data, size_t bytes)
{
    while (bytes > 0) {
        ssize_t sent = send(fd, data, bytes, MSG_NOSIGNAL | MSG_DONTWAIT);

        if (sent < 0 && errno == EAGAIN) {
            struct pollfd room = {.fd = fd, .events = POLLOUT};

            (void)poll(&room, 1, LOOK_MS);
        } else if (sent < 0 && errno != EINTR) {
            return false;
        }
        data += sent > 0 ? sent : 0;
        bytes -= sent > 0 ? (size_t)sent : 0;
        if (ends) {
            return false;
        }
    }
    return true;
}

/* false: one end is over. */
static bool pass_on(int from, int to, char part[PART_BYTES])
{
    ssize_t got = recv(from, part, PART_BYTES, MSG_DONTWAIT);

    return got > 0 ? send_all(to, part, (size_t)got) : got < 0 && (errno == EAGAIN || errno == EINTR);
}

static void end(tunnel *t)
{
    (void)close(t->job);
    if (t->handle != NULL) {
        (void)MHD_upgrade_action(t->handle, MHD_UPGRADE_ACTION_CLOSE);
    }
    free(t);
    open_count--;
}

static void *carry(void *context)
{
    tunnel *t = context;
    char *part = malloc(PART_BYTES);
    bool on = part != NULL;

    while (on && !ends) {
        struct pollfd both[2] = {{.fd = t->client, .events = POLLIN}, {.fd = t->job, .events = POLLIN}};

        if (poll(both, 2, LOOK_MS) > 0) {
            on = (both[0].revents == 0 || pass_on(t->client, t->job, part)) &&
                 (both[1].revents == 0 || pass_on(t->job, t->client, part));
        }
    }
    free(part);
    end(t);
    return NULL;
}

static void upgraded(void *context, struct MHD_Connection *connection, void *own, const char *extra, size_t bytes,
                     MHD_socket client, struct MHD_UpgradeResponseHandle *handle)
{
    serve_request *r = own;
    tunnel *t = context;
    pthread_attr_t apart;
    pthread_t thread;

    (void)connection;
    r->pipe = NULL;
    t->client = client;
    t->handle = handle;
    (void)pthread_attr_init(&apart);
    (void)pthread_attr_setdetachstate(&apart, PTHREAD_CREATE_DETACHED);
    if (!send_all(t->job, extra, bytes) || pthread_create(&thread, &apart, carry, t) != 0) {
        end(t);
    }
    (void)pthread_attr_destroy(&apart);
}

void serve_tunnel(serve_request *r)
{
    const char *upgrade = serve_asked(r, "Upgrade");
    tunnel *t = NULL;

    if (upgrade == NULL || strcmp(upgrade, "cairn") != 0) {
        serve_refuse(r, "upgrade-needed", NULL, "`cairn kv --url` uses this path");
        serve_header_add(r, "Upgrade", "cairn");
        return;
    }
    if (open_count >= TUNNELS_MAX) {
        serve_refuse(r, "too-many", NULL, "%d clients are connected already", TUNNELS_MAX);
        return;
    }
    t = calloc(1, sizeof *t);
    if (t != NULL) {
        t->job = reach_job(r->folder);
    }
    if (t == NULL || t->job < 0) {
        free(t);
        serve_refuse(r, "no-job", NULL, "no process of the job listens");
        return;
    }
    r->upgrade = MHD_create_response_for_upgrade(upgraded, t);
    if (r->upgrade == NULL) {
        (void)close(t->job);
        free(t);
        serve_refuse(r, "internal", NULL, "no memory");
        return;
    }
    open_count++;
    r->pipe = t;
    serve_empty(r, 101);
    serve_header_add(r, "Upgrade", "cairn");
}

void serve_tunnel_drop(serve_request *r)
{
    if (r->upgrade != NULL) {
        MHD_destroy_response(r->upgrade);
    }
    if (r->pipe != NULL) {
        end(r->pipe);
    }
}

void serve_tunnels_end(void)
{
    const struct timespec pause = {.tv_nsec = 10000000};

    ends = true;
    while (open_count > 0) {
        (void)nanosleep(&pause, NULL);
    }
}
