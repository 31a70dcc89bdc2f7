/* vm_switch: the Ethernet switch of the emulated hosts. It needs no privilege and no network.
 *
 * Each qemu connects to the Unix socket ./switch, and sends frames that follow their length in four
 * bytes. The last byte of a MAC address is the host's number. While the file ./cut-NUMBER exists,
 * that host's frames are dropped in both directions. */
#include <arpa/inet.h>
#include <errno.h>
#include <poll.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

enum {
    PORTS = 16,
    QUEUE_BYTES = 1 << 22,
    LENGTH_BYTES = 4,
    MAC_BYTES = 6,
};

typedef struct {
    size_t size;
    unsigned char bytes[QUEUE_BYTES];
} queue;

typedef struct {
    int host; /* 0 until it has sent a frame */
    queue in;
    queue out;
} port;

static port ports[PORTS];
static struct pollfd polled[PORTS + 1]; /* the last is the listener */

static void consume(queue *q, size_t size)
{
    q->size -= size;
    memmove(q->bytes, q->bytes + size, q->size);
}

static bool is_cut(int host)
{
    char name[32];

    snprintf(name, sizeof name, "cut-%d", host);
    return access(name, F_OK) == 0;
}

/* A full queue drops the frame, so a frozen host does not hold up the others. */
static void forward(int from, const unsigned char *record, size_t size)
{
    const unsigned char *destination = record + LENGTH_BYTES;
    const bool is_broadcast = (destination[0] & 1) != 0;

    ports[from].host = destination[2 * MAC_BYTES - 1];
    if (is_cut(ports[from].host)) {
        return;
    }
    for (int to = 0; to < PORTS; to++) {
        port *p = &ports[to];
        const bool is_addressed = is_broadcast || p->host == 0 || p->host == destination[MAC_BYTES - 1];

        if (to != from && polled[to].fd >= 0 && is_addressed && size <= QUEUE_BYTES - p->out.size && !is_cut(p->host)) {
            memcpy(p->out.bytes + p->out.size, record, size);
            p->out.size += size;
        }
    }
}

static void receive(int from)
{
    queue *in = &ports[from].in;
    const ssize_t got = read(polled[from].fd, in->bytes + in->size, QUEUE_BYTES - in->size);
    size_t done = 0;

    if (got <= 0) {
        close(polled[from].fd);
        polled[from].fd = -1;
        return;
    }
    in->size += (size_t)got;
    while (in->size - done >= LENGTH_BYTES) {
        uint32_t length;

        memcpy(&length, in->bytes + done, sizeof length);
        const size_t size = LENGTH_BYTES + (size_t)ntohl(length);
        if (size > in->size - done) {
            break;
        }
        if (size >= LENGTH_BYTES + 2 * MAC_BYTES) {
            forward(from, in->bytes + done, size);
        }
        done += size;
    }
    consume(in, done);
}

static void transmit(int to)
{
    queue *out = &ports[to].out;

    if (polled[to].fd >= 0 && out->size > 0) {
        const ssize_t sent = send(polled[to].fd, out->bytes, out->size, MSG_DONTWAIT | MSG_NOSIGNAL);

        consume(out, sent > 0 ? (size_t)sent : 0);
    }
    polled[to].events = out->size > 0 ? POLLIN | POLLOUT : POLLIN;
}

static void plug_in(int fd)
{
    for (int i = 0; i < PORTS; i++) {
        if (polled[i].fd < 0) {
            polled[i].fd = fd;
            ports[i].host = 0;
            ports[i].in.size = ports[i].out.size = 0;
            return;
        }
    }
    close(fd);
}

int main(void)
{
    const struct sockaddr_un address = {.sun_family = AF_UNIX, .sun_path = "switch"};
    const int listener = socket(AF_UNIX, SOCK_STREAM, 0);

    if (listener < 0 || bind(listener, (const struct sockaddr *)&address, sizeof address) != 0 ||
        listen(listener, PORTS) != 0) {
        perror("vm_switch: listen");
        return 1;
    }
    for (int i = 0; i <= PORTS; i++) {
        polled[i] = (struct pollfd){.fd = i < PORTS ? -1 : listener, .events = POLLIN};
    }
    while (poll(polled, PORTS + 1, -1) >= 0 || errno == EINTR) {
        for (int i = 0; i < PORTS; i++) {
            if ((polled[i].revents & ~POLLOUT) != 0) {
                receive(i);
            }
        }
        if (polled[PORTS].revents != 0) {
            plug_in(accept(listener, NULL, NULL));
        }
        for (int i = 0; i < PORTS; i++) {
            transmit(i);
        }
    }
    perror("vm_switch: poll");
    return 1;
}
