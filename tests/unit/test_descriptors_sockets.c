/* image/descriptors/sockets: sockets with names, addresses and descriptors in transit. */
#include "support/open_files.h"

#include "foundation/base/pack.h"
#include "released/addresses.h"
#include "released/connection.h"
#include "transparent/image/descriptors/sockets/closed.h"

#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/mman.h>
#include <sys/un.h>

#define LOCAL_PORT_RANGE 51 /* IP_LOCAL_PORT_RANGE */

typedef struct address {
    socklen_t bytes;
    union {
        struct sockaddr any;
        struct sockaddr_in v4;
        struct sockaddr_in6 v6;
        struct sockaddr_un local;
    };
} address;

/* By descriptor, shared with the children: what the saved one saw. */
static address *noted;
static char block[1 << 16];

static void begin(void)
{
    bed_enter();
    noted = mmap(NULL, 64 * sizeof *noted, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    MUST(noted != MAP_FAILED);
}

static address name_of(int fd)
{
    address found = {.bytes = sizeof found.local, .local = {0}};

    MUST(getsockname(fd, &found.any, &found.bytes) == 0);
    return found;
}

static void note_names(int last)
{
    for (int fd = 10; fd <= last; fd++) {
        noted[fd] = fcntl(fd, F_GETFD) >= 0 ? name_of(fd) : (address){0};
    }
}

static bool is_same(address a, address b)
{
    return a.bytes == b.bytes && memcmp(&a.any, &b.any, a.bytes) == 0;
}

static void check_names(int last)
{
    for (int fd = 10; fd <= last; fd++) {
        if (noted[fd].bytes != 0 && !is_same(noted[fd], name_of(fd))) {
            dprintf(STDERR_FILENO, "descriptor %d has another name\n", fd);
            _exit(1);
        }
    }
}

static address path(const char *name)
{
    address result = {.bytes = sizeof result.local, .local = {.sun_family = AF_UNIX}};

    (void)snprintf(result.local.sun_path, sizeof result.local.sun_path, "%s", name);
    return result;
}

static const address abstract = {.bytes = sizeof(sa_family_t),
                                 .local = {.sun_family = AF_UNIX}}; /* the kernel chooses */

static address ipv4(uint32_t host, in_port_t port)
{
    return (address){.bytes = sizeof(struct sockaddr_in), .v4 = {AF_INET, port, {htonl(host)}, {0}}};
}

static void bind_at(int number, int type, address at)
{
    put(socket(at.any.sa_family, type, 0), number);
    MUST(bind(number, &at.any, at.bytes) == 0 && (type == SOCK_DGRAM || listen(number, 7) == 0));
}

/* A TCP client is bound first. The port that connect chooses may be shared with a connection of
 * another program, and then neither a restore nor this test could bind to it. */
static void connect_at(int number, int type, address to)
{
    const address any = {.bytes = to.bytes, .local = {.sun_family = to.any.sa_family}};

    put(socket(to.any.sa_family, type, 0), number);
    MUST(to.any.sa_family == AF_UNIX || type != SOCK_STREAM || bind(number, &any.any, any.bytes) == 0);
    MUST(connect(number, &to.any, to.bytes) == 0);
}

/* The client gets `number`, and the accepted socket the next one. */
static void connect_through(int listener, int number, int type, address to)
{
    connect_at(number, type, to);
    put(accept(listener, NULL, NULL), number + 1);
}

static int option(int fd, int level, int name)
{
    int value = -1;

    MUST(getsockopt(fd, level, name, &value, &(socklen_t){sizeof value}) == 0);
    return value;
}

static bool has_event(int fd, short event, int ms)
{
    return poll(&(struct pollfd){.fd = fd, .events = event}, 1, ms) == 1;
}

static bool gives_from(int fd, const char *text, in_port_t port, const address *name)
{
    address from = {.bytes = sizeof from.local, .local = {0}};

    return recvfrom(fd, block, sizeof block, 0, &from.any, &from.bytes) == (ssize_t)strlen(text) &&
           memcmp(block, text, strlen(text)) == 0 && (name != NULL ? is_same(from, *name) : from.v4.sin_port == port);
}

static bool sends_to(int fd, const char *text, address to)
{
    return sendto(fd, text, strlen(text), 0, &to.any, to.bytes) == (ssize_t)strlen(text);
}

static void open_unix(void)
{
    bind_at(10, SOCK_STREAM, path("server"));
    MUST(chmod("server", 0640) == 0);
    connect_through(10, 11, SOCK_STREAM, path("server"));
    MUST(takes(11, "request") && takes(12, "reply") && shutdown(11, SHUT_WR) == 0);
    connect_through(10, 13, SOCK_STREAM, path("server"));
    MUST(takes(13, "unread") && takes(14, "bye") && close(14) == 0);
    connect_at(16, SOCK_STREAM, path("server"));
    connect_at(15, SOCK_STREAM, path("server"));
    bind_at(17, SOCK_SEQPACKET, abstract);
    connect_through(17, 18, SOCK_SEQPACKET, name_of(17));
    MUST(takes(18, "a") && takes(18, "bc") && shutdown(18, SHUT_WR) == 0);
    bind_at(20, SOCK_DGRAM, path("inbox"));
    bind_at(21, SOCK_DGRAM, abstract);
    connect_at(22, SOCK_DGRAM, path("inbox"));
    MUST(sends_to(21, "named", path("inbox")) && takes(22, "nameless"));
    put(socket(AF_UNIX, SOCK_STREAM, 0), 23);
    bind_at(24, SOCK_STREAM, path("gone"));
    connect_through(24, 25, SOCK_STREAM, path("gone"));
    MUST(close(24) == 0 && unlink("gone") == 0);
    note_names(26);
}

static void check_unix(void)
{
    struct stat about;

    check_names(26);
    MUST(stat("server", &about) == 0 && about.st_mode == (S_IFSOCK | 0640) && access("gone", F_OK) != 0);
    MUST(gives(12, "request") && read(12, block, 1) == 0 && takes(12, "!") && gives(11, "reply!"));
    MUST(gives(13, "bye") && read(13, block, 1) == -1 && errno == ECONNRESET);
    MUST(takes(16, "first") && takes(15, "second") && gives(accept(10, NULL, NULL), "first") &&
         gives(accept(10, NULL, NULL), "second") && !has_event(10, POLLIN, 0));
    MUST(read(19, block, 9) == 1 && read(19, block, 8) == 2 && read(19, block, 7) == 0 &&
         option(19, SOL_SOCKET, SO_PASSCRED) == 0 && option(19, SOL_SOCKET, SO_PEEK_OFF) == -1);
    MUST(gives_from(20, "named", 0, &noted[21]) && gives(20, "nameless") && takes(22, "more") && gives(20, "more"));
    MUST(connect(23, &noted[10].any, noted[10].bytes) == 0 && takes(25, "x") && gives(26, "x"));
    connect_through(17, 40, SOCK_SEQPACKET, noted[17]);
}

static void unix_sockets(void)
{
    bed b = {.prepare = open_unix, .check = check_unix};

    bed_expect(&b, bed_save(&b, true), CAIRN_OK, NULL);
    bed_expect(&b, bed_restore(&b), CAIRN_OK, NULL); /* the files are stale */
    MUST(unlink("server") == 0 && unlink("inbox") == 0);
    bed_expect(&b, bed_restore(&b), CAIRN_OK, NULL);
    MUST(unlink("server") == 0);
    bind_at(50, SOCK_STREAM, path("server"));
    bed_expect(&b, bed_restore(&b), CAIRN_E_MISMATCH, "/server cannot be made again: something else has that name");
    CU_ASSERT(!has_event(50, POLLIN, 0) && close(50) == 0);
    free(b.section);
}

static void send_descriptors(void)
{
    int outer[2];
    int inner[2];
    int ends[2];

    MUST(socketpair(AF_UNIX, SOCK_STREAM, 0, outer) == 0 && socketpair(AF_UNIX, SOCK_DGRAM, 0, inner) == 0);
    MUST(pipe(ends) == 0 && takes(ends[1], "piped"));
    put(memfd_create("shared", 0), 12);
    MUST(takes(outer[0], "plain") && bed_send_descriptor(outer[0], 12) && bed_send_descriptor(inner[0], ends[0]) &&
         bed_send_descriptor(outer[0], inner[1]) && takes(outer[0], "end"));
    MUST(close(ends[0]) == 0 && close(inner[1]) == 0 && close(outer[0]) == 0);
    put(outer[1], 10);
    put(ends[1], 11);
}

static void check_descriptors(void)
{
    MUST(gives(10, "plain") && takes(bed_receive_descriptor(10), "abc") && lseek(12, 0, SEEK_CUR) == 3);
    MUST(takes(11, "!") && gives(bed_receive_descriptor(bed_receive_descriptor(10)), "piped!") && gives(10, "end"));
}

static void descriptors_in_transit(void)
{
    bed_round_trip(send_descriptors, check_descriptors);
}

static address loopback_of(int fd)
{
    return ipv4(INADDR_LOOPBACK, name_of(fd).v4.sin_port);
}

static void open_tcp(void)
{
    const int probe = socket(AF_INET6, SOCK_STREAM, 0);
    const address v6 = {.bytes = sizeof v6.v6, .v6 = {.sin6_family = AF_INET6, .sin6_addr = IN6ADDR_LOOPBACK_INIT}};
    const bool has_v6 = bind(probe, &v6.any, v6.bytes) == 0;

    bind_at(10, SOCK_STREAM, ipv4(INADDR_ANY, 0));
    connect_through(10, 11, SOCK_STREAM, loopback_of(10));
    MUST(setsockopt(11, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int)) == 0);
    MUST(takes(11, "re") && takes(11, "quest") && takes(12, "re") && takes(12, "ply"));
    MUST(write(12, block, 50000) == 50000);
    connect_through(10, 13, SOCK_STREAM, loopback_of(10));
    MUST(takes(13, "half") && shutdown(13, SHUT_WR) == 0);
    connect_through(10, 15, SOCK_STREAM, loopback_of(10));
    MUST(takes(16, "bye") && close(16) == 0 && has_event(15, POLLRDHUP, -1));
    connect_through(10, 17, SOCK_STREAM, loopback_of(10));
    MUST(takes(17, "over") && shutdown(17, SHUT_WR) == 0 && shutdown(18, SHUT_WR) == 0 && has_event(18, 0, -1));
    connect_at(19, SOCK_STREAM, loopback_of(10));
    bind_at(20, SOCK_STREAM, has_v6 ? v6 : ipv4(INADDR_LOOPBACK, 0));
    connect_through(20, 21, SOCK_STREAM, name_of(20));
    put(socket(AF_INET, SOCK_STREAM, 0), 23);
    note_names(23);
}

static void check_tcp(void)
{
    address peer = {.bytes = sizeof peer.v4};

    check_names(23);
    MUST(getsockopt(17, SOL_SOCKET, SO_PEERNAME, &peer.any, &peer.bytes) == 0 && is_same(peer, noted[18]));
    MUST(option(11, IPPROTO_TCP, TCP_NODELAY) == 1 && option(12, IPPROTO_TCP, TCP_NODELAY) == 0 &&
         option(10, SOL_SOCKET, SO_REUSEADDR) == 0 && option(12, SOL_SOCKET, SO_REUSEADDR) == 0 &&
         option(11, SOL_SOCKET, SO_RCVLOWAT) == 1);
    MUST(gives(12, "request") && gives(11, "reply") && recv(11, block, 50000, MSG_WAITALL) == 50000 &&
         !has_event(11, POLLIN, 0));
    MUST(gives(14, "half") && read(14, block, 1) == 0 && takes(14, "back") && gives(13, "back") && !takes(13, "x"));
    MUST(gives(15, "bye") && read(15, block, 1) == 0);
    MUST(gives(18, "over") && read(18, block, 1) == 0 && !takes(18, "x"));
    MUST(takes(19, "waited") && gives(accept(10, NULL, NULL), "waited") && takes(21, "six") && gives(22, "six"));
    MUST(connect(23, &noted[12].any, noted[12].bytes) == 0);
    /* These leave ports of both kinds in TIME_WAIT. */
    MUST(close(12) == 0 && read(11, block, 1) == 0 && close(21) == 0 && read(22, block, 1) == 0);
}

static void tcp(void)
{
    bed b = {.prepare = open_tcp, .check = check_tcp};

    bed_expect(&b, bed_save(&b, true), CAIRN_OK, NULL);
    bed_expect(&b, bed_restore(&b), CAIRN_OK, NULL);
    bed_expect(&b, bed_restore(&b), CAIRN_OK, NULL);
    free(b.section);
}

static void open_udp(void)
{
    bind_at(10, SOCK_DGRAM, ipv4(INADDR_ANY, 0));
    connect_at(11, SOCK_DGRAM, loopback_of(10));
    bind_at(12, SOCK_DGRAM, ipv4(INADDR_LOOPBACK, 0));
    MUST(takes(11, "one") && sends_to(12, "two", loopback_of(10)) && sends_to(10, "back", name_of(11)));
    put(socket(AF_INET, SOCK_DGRAM, 0), 13);
    connect_at(14, SOCK_DGRAM, name_of(12));
    MUST(shutdown(14, SHUT_WR) == 0);
    note_names(13);
}

static void check_udp(void)
{
    check_names(13);
    MUST(!takes(14, "x") && errno == EPIPE);
    MUST(gives_from(10, "one", 0, &noted[11]) && gives_from(10, "two", 0, &noted[12]) && !has_event(10, POLLIN, 0));
    MUST(gives_from(11, "back", noted[10].v4.sin_port, NULL) && takes(11, "more") && gives(10, "more"));
}

static void udp(void)
{
    bed_round_trip(open_udp, check_udp);
}

static void open_listener(void)
{
    bind_at(10, SOCK_STREAM, ipv4(INADDR_LOOPBACK, 0));
    note_names(10);
}

static void share_port(void)
{
    for (int fd = 10; fd <= 11; fd++) {
        const address at = fd == 10 ? ipv4(INADDR_LOOPBACK, 0) : name_of(10);

        put(socket(AF_INET, SOCK_STREAM, 0), fd);
        MUST(setsockopt(fd, SOL_SOCKET, SO_REUSEPORT, &(int){1}, sizeof(int)) == 0 &&
             bind(fd, &at.any, at.bytes) == 0 && listen(fd, 1) == 0);
    }
    MUST(setsockopt(10, SOL_SOCKET, SO_REUSEPORT, &(int){0}, sizeof(int)) == 0);
}

static void check_shared_port(void)
{
    MUST(is_same(name_of(10), name_of(11)) && option(10, SOL_SOCKET, SO_REUSEPORT) == 0 &&
         option(11, SOL_SOCKET, SO_REUSEPORT) == 1);
}

static void shared_port(void)
{
    bed_round_trip(share_port, check_shared_port);
}

static void taken_port(void)
{
    bed b = {.prepare = open_listener};

    bed_expect(&b, bed_save(&b, false), CAIRN_OK, NULL);
    bind_at(50, SOCK_STREAM, noted[10]);
    bed_expect(&b, bed_restore(&b), CAIRN_E_MISMATCH, "something else has taken that port");
    CU_ASSERT(!has_event(50, POLLIN, 0) && close(50) == 0);
    free(b.section);
}

static void open_connection(void)
{
    open_listener();
    connect_through(10, 11, SOCK_STREAM, name_of(10));
    MUST(takes(11, "queued") &&
         setsockopt(11, SOL_SOCKET, SO_LINGER, &(struct linger){1, 0}, sizeof(struct linger)) == 0);
    note_names(12);
}

static void check_other_port(void)
{
    MUST(!is_same(name_of(11), noted[11]) && is_same(name_of(12), noted[12]) && is_same(name_of(10), noted[10]));
    MUST(gives(12, "queued") && takes(12, "back") && gives(11, "back"));
}

static void taken_port_of_connection(void)
{
    bed b = {.prepare = open_connection, .check = check_other_port};

    bed_expect(&b, bed_save(&b, false), CAIRN_OK, NULL);
    bind_at(50, SOCK_STREAM, noted[11]);
    bed_expect(&b, bed_restore(&b), CAIRN_OK, NULL);
    CU_ASSERT(strstr(b.warnings[CAIRN_DESCRIPTORS_OTHER_PORT], "has another port") != NULL);
    CU_ASSERT(!has_event(50, POLLIN, 0) && close(50) == 0);
    free(b.section);
}

static void check_alias(void)
{
    MUST(is_same(name_of(10), ipv4(0x7f123000, htons(24681))) && option(10, SOL_SOCKET, SO_ACCEPTCONN) == 1);
}

static void absent_address(void)
{
    bed b = {.check = check_alias, .section = (uint8_t *)released_addresses, .bytes = sizeof released_addresses - 1};

    bed_expect(&b, bed_restore(&b), CAIRN_OK, NULL);
    released_addresses[RELEASED_PORT_AT]++; /* no agent has seen the listener */
    bed_expect(&b, bed_restore(&b), CAIRN_E_MISMATCH,
               "listens on 198.51.100.7:24681, and this host lacks that address");
    released_addresses[RELEASED_KEY_AT + 2]++; /* the alias would not be on loopback */
    bed_expect(&b, bed_restore(&b), CAIRN_E_CORRUPT, "damaged");
}

static void check_closed(void)
{
    MUST(read(10, block, 1) == 0);
}

static void closed_connection(void)
{
    bed b = {.check = check_closed, .section = (uint8_t *)released_connection, .bytes = sizeof released_connection - 1};
    static const cairn_connects connects;
    cairn_error why = {0};

    bed_expect(&b, bed_restore(&b), CAIRN_OK, NULL);
    CU_ASSERT(strstr(b.warnings[CAIRN_DESCRIPTORS_CLOSED], "to 127.0.0.1:5432 closed") != NULL);
    CU_ASSERT(cairn_closed_review(&connects, false, &why) == CAIRN_CLOSED_NEEDED);
    CU_ASSERT(strstr(why.text, "has read from its closed connection to 127.0.0.1:5432") != NULL);
    cairn_closed_forget();
}

/* Shared with the children. */
static struct load {
    size_t read, sent[2];
    int buffer, reads_first, ending;
} * load;

enum { STAYS_OPEN, IS_SHUT_DOWN, IS_CLOSED };

static char byte_at(size_t place)
{
    return (char)((place % 251) + (place >> 16));
}

/* Sends small pieces until the kernel has taken nothing for a while. */
static void send_to_limit(int fd, size_t *sent)
{
    do {
        for (ssize_t bytes = 0; bytes >= 0; *sent += bytes > 0 ? (size_t)bytes : 0) {
            for (size_t i = 0; i < 5000; i++) {
                block[i] = byte_at(*sent + i);
            }
            bytes = send(fd, block, 5000, MSG_DONTWAIT);
        }
    } while (has_event(fd, POLLOUT, 10));
}

static size_t read_in_order(int fd, size_t from, size_t to)
{
    for (ssize_t bytes = 0; from < to; from += (size_t)bytes) {
        MUST((bytes = read(fd, block, to - from < sizeof block ? to - from : sizeof block)) > 0);
        for (ssize_t i = 0; i < bytes; i++) {
            MUST(block[i] == byte_at(from + (size_t)i));
        }
    }
    return to;
}

static void fill_connection(void)
{
    open_listener();
    MUST(load->buffer == 0 || setsockopt(10, SOL_SOCKET, SO_RCVBUF, &load->buffer, sizeof(int)) == 0);
    connect_through(10, 11, SOCK_STREAM, name_of(10));
    MUST(load->buffer == 0 || (setsockopt(11, SOL_SOCKET, SO_SNDBUF, &load->buffer, sizeof(int)) == 0 &&
                               setsockopt(11, IPPROTO_TCP, TCP_CORK, &(int){1}, sizeof(int)) == 0));
    for (int round = 0; round < load->reads_first; round++) { /* the kernel enlarges the buffers */
        send_to_limit(11, &load->sent[0]);
        load->read = read_in_order(12, load->read, load->sent[0]);
    }
    send_to_limit(11, &load->sent[0]);
    if (load->ending == STAYS_OPEN) {
        send_to_limit(12, &load->sent[1]);
    } else {
        MUST((load->ending == IS_CLOSED ? close(11) : shutdown(11, SHUT_WR)) == 0);
    }
}

static void check_full_connection(void)
{
    if (load->buffer != 0) {
        MUST(option(12, SOL_SOCKET, SO_RCVBUF) == 2 * load->buffer &&
             option(11, SOL_SOCKET, SO_SNDBUF) == 2 * load->buffer);
        MUST(option(11, IPPROTO_TCP, TCP_CORK) == 1 && option(11, IPPROTO_TCP, TCP_NODELAY) == 0);
    }
    (void)read_in_order(12, load->read, load->sent[0]);
    if (load->ending == STAYS_OPEN) {
        (void)read_in_order(11, 0, load->sent[1]);
        MUST(takes(11, "more") && close(11) == 0 && gives(12, "more"));
    }
    MUST(read(12, block, 1) == 0);
}

static void unsent_data(void)
{
    const struct load loads[] = {
        {.ending = STAYS_OPEN}, {.reads_first = 1}, {.buffer = 30000}, {.ending = IS_SHUT_DOWN}, {.ending = IS_CLOSED}};

    load = mmap(NULL, sizeof *load, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    MUST(load != MAP_FAILED);
    for (size_t i = 0; i < sizeof loads / sizeof *loads; i++) {
        *load = loads[i];
        bed_round_trip(fill_connection, check_full_connection);
    }
}

static void send_before_accept(void)
{
    bind_at(10, SOCK_STREAM, noted[0]);
    connect_at(11, SOCK_STREAM, name_of(10));
    MUST(takes(11, "early"));
}

static void leave_before_accept(void)
{
    send_before_accept();
    MUST(close(11) == 0);
}

static void check_early_data(void)
{
    MUST(gives(accept(10, NULL, NULL), "early"));
}

static void send_pipe_before_accept(void)
{
    int ends[2];

    bind_at(10, SOCK_STREAM, abstract);
    connect_at(11, SOCK_STREAM, name_of(10));
    MUST(pipe(ends) == 0 && bed_send_descriptor(11, ends[0]) && close(ends[0]) == 0 && close(11) == 0);
}

static void passing_states(void)
{
    bed_defers(send_pipe_before_accept, NULL, "may be in a connection that is not yet accepted");
    noted[0] = abstract;
    bed_defers(send_before_accept, check_early_data, "has not yet accepted");
    noted[0] = ipv4(INADDR_LOOPBACK, 0);
    bed_defers(leave_before_accept, check_early_data, "has connections to accept");
}

/* The order of the queue is not that of the descriptors. */
static void queue_clients(void)
{
    bind_at(10, SOCK_STREAM, ipv4(INADDR_LOOPBACK, 0));
    connect_at(13, SOCK_STREAM, name_of(10));
    connect_at(11, SOCK_STREAM, name_of(10));
    connect_at(14, SOCK_STREAM, name_of(10));
    connect_at(12, SOCK_STREAM, name_of(10));
    MUST(takes(13, "first") && takes(11, "second") && shutdown(11, SHUT_WR) == 0 && write(12, block, 30000) == 30000);
    MUST(fcntl(13, F_SETFL, O_NONBLOCK) == 0);
    note_names(14);
}

static void check_queued_clients(void)
{
    for (int number = 20; number < 24; number++) {
        put(accept(10, NULL, NULL), number);
    }
    check_names(14);
    MUST(!has_event(10, POLLIN, 0) && !has_event(13, POLLIN, 0) && option(13, SOL_SOCKET, SO_ERROR) == 0 &&
         option(13, IPPROTO_TCP, TCP_NODELAY) == 0);
    MUST(gives(20, "first") && takes(20, "reply") && has_event(13, POLLIN, -1) && gives(13, "reply"));
    MUST(gives(21, "second") && read(21, block, 1) == 0 && takes(21, "back") && gives(11, "back"));
    MUST(!has_event(22, POLLIN, 0) && takes(14, "third") && gives(22, "third"));
    MUST(recv(23, block, 30000, MSG_WAITALL) == 30000 && !has_event(23, POLLIN, 0));
}

static void queued_clients(void)
{
    bed_round_trip(queue_clients, check_queued_clients);
}

static bool limit_ports(int fd, uint32_t first, uint32_t last)
{
    return setsockopt(fd, IPPROTO_IP, LOCAL_PORT_RANGE, &(uint32_t){(last << 16) | first}, sizeof(uint32_t)) == 0;
}

/* Two clients wait for different listeners, and have the same port. */
static void queue_clients_on_one_port(void)
{
    for (int client = 10; client <= 11; client++) {
        const uint32_t port = client == 10 ? 0 : ntohs(name_of(10).v4.sin_port);

        bind_at(client + 2, SOCK_STREAM, ipv4(INADDR_LOOPBACK, 0));
        const address to = name_of(client + 2);

        put(socket(AF_INET, SOCK_STREAM, 0), client);
        MUST(limit_ports(client, port, port));
        MUST(connect(client, &to.any, to.bytes) == 0);
        MUST(limit_ports(client, 0, 0));
    }
    note_names(13);
}

static void check_clients_on_one_port(void)
{
    check_names(13);
    MUST(option(11, IPPROTO_IP, LOCAL_PORT_RANGE) == 0);
    MUST(takes(11, "waited") && gives(accept(13, NULL, NULL), "waited"));
}

static void queued_clients_on_one_port(void)
{
    bed b = {.prepare = queue_clients_on_one_port, .check = check_clients_on_one_port};
    const int probe = socket(AF_INET, SOCK_STREAM, 0);

    if (limit_ports(probe, 0, 0)) {
        bed_expect(&b, bed_save(&b, true), CAIRN_OK, NULL);
    } else {
        puts("SKIPPED: a client cannot choose a shared port before Linux 6.3");
    }
    CU_ASSERT(close(probe) == 0);
    free(b.section);
}

static void check_old_pair(void)
{
    MUST(gives(10, "old") && takes(11, "new") && gives(10, "new") && option(11, SOL_SOCKET, SO_SNDBUF) == 60000);
}

static void pack_words(cairn_pack *pack, size_t count, const uint32_t *words)
{
    for (size_t i = 0; i < count; i++) {
        cairn_pack_u32(pack, words[i]);
    }
}

/* A section as the first release wrote it. */
static void version_1(void)
{
    cairn_pack pack = {0};

    pack_words(&pack, 3, (uint32_t[]){0, 0, 2});
    for (uint32_t i = 0; i < 2; i++) {
        pack_words(&pack, 18, (uint32_t[18]){5, 0, SOCK_STREAM, 0, 1 - i, 0, 0, 0, 60000, 0, 60000});
        cairn_pack_text(&pack, "\3\0\0\0old", i == 0 ? 7 : 0);
    }
    pack_words(&pack, 9, (uint32_t[]){2, 0, O_RDWR, 0, 0, 1, O_RDWR, 0, 0});
    pack_words(&pack, 11, (uint32_t[]){2, 0, 10, 0, 0, 0, 11, 1, 0, 0, 0});
    bed b = {.check = check_old_pair, .section = pack.data, .bytes = pack.bytes};

    bed_expect(&b, bed_restore(&b), CAIRN_OK, NULL);
    free(pack.data);
}

UNIT_MAIN("descriptors: sockets", {"begin", begin}, {"Unix sockets", unix_sockets},
          {"descriptors in transit", descriptors_in_transit}, {"TCP", tcp}, {"UDP", udp},
          {"a shared port", shared_port}, {"a taken port", taken_port},
          {"a connection's taken port", taken_port_of_connection}, {"an absent address", absent_address},
          {"a closed connection", closed_connection}, {"unsent data", unsent_data}, {"passing states", passing_states},
          {"queued clients", queued_clients}, {"queued clients on one port", queued_clients_on_one_port},
          {"version 1", version_1})
