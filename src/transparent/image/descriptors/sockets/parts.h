/* What the files of this directory share.
 *
 *     describe.c  the order of a capture     make.c       the order of a restore
 *     unix.c      finds Unix sockets' peers  make_unix.c  binds and connects them
 *     inet.c      the same for TCP and UDP   make_inet.c  the same for TCP and UDP
 *     queue.c     peeks at queued data       stored.c     the stored form
 *     outside.c   connections out of the job closed.c     watches them once they are closed
 *     hosts.c     the addresses of earlier hosts
 *     unsent.c    the data that TCP has yet to send, or that waits to be accepted
 *     address.c, options.c; diag.c asks the kernel through sock_diag(7) */
#ifndef CAIRN_IMAGE_DESCRIPTORS_SOCKETS_PARTS_H
#define CAIRN_IMAGE_DESCRIPTORS_SOCKETS_PARTS_H

#include "transparent/image/descriptors/sockets/sockets.h"

#include <netinet/in.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#define FD_ADDRESS_TEXT_BYTES 128
#define FD_MAX_RIGHTS         253 /* descriptors in one message */
/* A killed process keeps its addresses until the kernel has freed its memory. */
#define FD_RELEASE_SECONDS 2.0

/* SO_BUF_LOCK of Linux 5.14 and its bits, which older headers lack. */
enum { FD_BUFFER_LOCKS = 72, FD_SEND_BUFFER_IS_SET = 1, FD_RECEIVE_BUFFER_IS_SET = 2 };

typedef struct fd_address {
    socklen_t bytes; /* 0: there is none. What follows these bytes is zero. */
    union {
        struct sockaddr any;
        struct sockaddr_in v4;
        struct sockaddr_in6 v6;
        cairn_ip_address ip;
        struct sockaddr_un local;
        char terminated[sizeof(struct sockaddr_un) + 2];
    };
} fd_address;

/* These numbers are stored. */
typedef enum fd_socket_state {
    FD_UNCONNECTED,
    FD_LISTENING,
    FD_WAITING,   /* to be accepted by the listener `peer` */
    FD_CONNECTED, /* to `peer`, or if that is FD_NONE to a socket that is closed */
    FD_SOCKET_STATES
} fd_socket_state;

enum {
    FD_INPUT_CLOSED = 1,
    FD_OUTPUT_CLOSED = 2,
    FD_WAS_RESET = 4, /* the peer was closed with unread data, and ECONNRESET is pending */
    FD_HAS_FILE = 8,  /* its name is a path that still leads to it */
    /* Its server is outside the job (closed.h). The object's path and `backlog` are its fd_server. */
    FD_LED_OUTSIDE = 16,
    FD_SOCKET_FLAGS = 31
};

/* The object's path is the directory against which a relative name is resolved. */
struct fd_socket {
    uint32_t domain, type, state, flags;
    uint32_t peer;         /* an object, or FD_NONE */
    uint32_t peer_process; /* the one that SO_PEERCRED names, or FD_NONE */
    uint32_t backlog;      /* FD_WAITING: its place in the listener's queue */
    uint32_t mode;         /* of its file */
    fd_address own, remote;
    cairn_pack options; /* each: u32 level, u32 name, text value */
    /* What it has received or, if it is FD_WAITING, what it has sent. */
    cairn_pack messages; /* each: u32 sender, u32 count, that many u32 slots, text data */

    /* At a capture. */
    const fd_entry *entry;
    int events;     /* of poll(2) */
    bool is_placed; /* its state and peer are known */
    bool is_queue_dropped;
    bool has_ended; /* a TCP connection that is closed in both directions, or reset */

    /* At a restore. */
    int stand_in;  /* for a peer that is closed, or -1 */
    int file;      /* its file, with O_PATH, or -1 */
    bool is_moved; /* an alias has replaced one of its addresses */
};

typedef struct fd_message {
    uint32_t sender; /* an object. FD_NONE: the peer, or a socket without a name */
    uint32_t slot_count, slots[FD_MAX_RIGHTS];
    const uint8_t *data;
    size_t bytes;
} fd_message;

/* NULL if the object is of another kind. */
static inline fd_socket *cairn_fd_socket(const cairn_descriptors *model, uint32_t index)
{
    return model->objects[index].socket;
}

static inline bool cairn_fd_is_tcp(const fd_socket *socket)
{
    return socket->domain != AF_UNIX && socket->type == SOCK_STREAM;
}

static inline bool cairn_fd_is_udp(const fd_socket *socket)
{
    return socket->domain != AF_UNIX && socket->type == SOCK_DGRAM;
}

static inline bool cairn_fd_led_outside(const fd_socket *socket)
{
    return socket != NULL && (socket->flags & FD_LED_OUTSIDE) != 0;
}

/* Whether two connected sockets are each other's peers. Datagram sockets need not be. */
static inline bool cairn_fd_is_mutual(const cairn_descriptors *model, uint32_t index)
{
    const fd_socket *socket = cairn_fd_socket(model, index);

    return socket->state == FD_CONNECTED && socket->peer != FD_NONE && socket->peer != index &&
           cairn_fd_socket(model, socket->peer)->state == FD_CONNECTED &&
           cairn_fd_socket(model, socket->peer)->peer == index;
}

/* address.c. An IPv4 address equals its form in IPv6. */
fd_address cairn_address_of(int fd, bool of_peer);
bool cairn_address_is_inet(const fd_address *address);
/* Whether it has a Unix name, or a port. */
bool cairn_address_is_named(const fd_address *address);
bool cairn_address_is_path(const fd_address *address);
bool cairn_address_equal(const fd_address *a, const fd_address *b);
bool cairn_address_is_loopback(const fd_address *address);
bool cairn_address_is_wildcard(const fd_address *address);
/* Whether a socket that is bound to `bound` receives what is sent to `address`. */
bool cairn_address_covers(const fd_address *bound, const fd_address *address);
uint16_t cairn_address_port(const fd_address *address);
/* The host of `address` in the form of `domain`, with this port. */
fd_address cairn_address_convert(const fd_address *address, uint32_t domain, uint16_t port);
const char *cairn_address_text(const fd_address *address, char text[static FD_ADDRESS_TEXT_BYTES]);

/* hosts.c: the first precedes the sockets' description, and the second their restore. */
cairn_status cairn_socket_describe_hosts(fd_scan *scan, cairn_error *error);
cairn_status cairn_socket_move_to_host(cairn_descriptors *model, cairn_error *error);
/* After either: whether it is a loopback address or another one of this host. */
bool cairn_address_is_local(const cairn_descriptors *model, const fd_address *address);
/* The address that the program sees in place of this one. */
fd_address cairn_address_shown(const cairn_descriptors *model, const fd_address *address);

/* options.c. The first two are for options of SOL_SOCKET, and the first returns -1 on failure. */
int cairn_socket_get(int fd, int name);
bool cairn_socket_set(int fd, int name, int number);
bool cairn_socket_passes_credentials(int fd);
void cairn_socket_pack_option(fd_socket *socket, int level, int name, const void *data, size_t bytes);
bool cairn_socket_save_options(fd_socket *saved, int fd);
bool cairn_socket_has_valid_options(const fd_socket *socket);
/* Sets those that must precede bind(2), or the others. */
bool cairn_socket_set_options(const fd_socket *socket, int fd, bool early);

/* diag.c: false means that the kernel does not tell. */
typedef struct fd_unix_facts {
    uint32_t peer; /* an inode, or 0 if the peer is closed or not yet accepted */
    uint32_t file; /* the low half of the inode of its file */
    uint32_t backlog;
    bool is_output_closed;
    uint32_t waiting_count;
    uint32_t waiting[4097]; /* the inodes of a listener's clients in their order; 0 if closed */
} fd_unix_facts;
bool cairn_diag_unix(uint64_t inode, fd_unix_facts *facts);
/* Sets the inode of the Unix socket that listens on this file, or 0. */
bool cairn_diag_unix_listener(const struct stat *file, uint64_t *inode);

typedef struct fd_inet_facts {
    fd_address own, remote;
    uint32_t inode;  /* 0: no process has it open */
    uint32_t unsent; /* bytes */
    bool is_connecting, is_in_time_wait, is_output_closed;
} fd_inet_facts;
/* Lists this host's TCP or UDP sockets that have this port. The list must be freed. */
bool cairn_diag_inet(int protocol, uint16_t port, fd_inet_facts **list, size_t *count);
/* The same for only TCP's listeners, which the kernel finds much faster. */
bool cairn_diag_listeners(uint16_t port, fd_inet_facts **list, size_t *count);
/* The same for the TCP sockets of all ports, except those in TIME_WAIT. */
bool cairn_diag_all_tcp(fd_inet_facts **list, size_t *count);

/* queue.c */
int cairn_socket_events(int fd);
/* The result of ioctl(2) with SIOCINQ or SIOCOUTQ, or -1. */
int cairn_socket_queued(int fd, unsigned long request);
/* An element of SO_MEMINFO, or 0. */
uint32_t cairn_socket_memory(int fd, size_t element);
cairn_status cairn_socket_save_queue(fd_scan *scan, uint32_t index, cairn_error *error);

/* unsent.c. The first saves what a TCP socket has received together with what its peer has yet to
 * send. If it cannot put the data back, it kills the tree. */
cairn_status cairn_socket_save_stream(const fd_scan *scan, uint32_t index, cairn_error *error);
/* Saves the order and the data of a listener's `count` clients, and fails in the same way. */
cairn_status cairn_socket_save_clients(const fd_scan *scan, uint32_t listener, uint32_t count, cairn_error *error);
/* Tries to get the last `bytes` from a peer that has closed its output. */
void cairn_socket_receive_rest(int fd, size_t bytes);
/* Fills a new connection with the socket's messages. `to` is -1 if it is not yet accepted. False
 * sets errno. */
bool cairn_socket_send_stream(int from, int to, const fd_socket *socket);

/* describe.c: names a socket that leads outside the tree. Without a cure, that is to close it. */
cairn_status cairn_socket_refuse(const fd_socket *socket, const char *cure, cairn_error *error);
/* unix.c and inet.c: these find the state and the peer of all their sockets. */
cairn_status cairn_socket_place_unix(fd_scan *scan, cairn_error *error);
cairn_status cairn_socket_place_inet(fd_scan *scan, cairn_error *error);
/* inet.c: this has an effect only if the program has read all data. */
void cairn_socket_send_delayed_ack(int fd);
/* The object of the socket with this inode, or FD_NONE. */
uint32_t cairn_socket_find_inode(const cairn_descriptors *model, uint64_t inode);
/* outside.c: it precedes those two, which skip the sockets that it has described. */
cairn_status cairn_socket_place_outside(fd_scan *scan, cairn_error *error);

/* closed.c */
typedef struct fd_server {
    char name[FD_ADDRESS_TEXT_BYTES];
    uint32_t counter; /* of image/connects.h */
} fd_server;
/* Takes the socket's stand-in. False sets errno. */
bool cairn_socket_close_and_watch(const fd_object *object);
/* For one that is restored as reset, since it was busy. False: there is no memory. */
bool cairn_socket_note_cut(const fd_object *object);
void cairn_socket_warn_of_closed(cairn_descriptors *model);
/* Whether a restore has closed this socket, and the program has not replaced it. */
bool cairn_socket_find_closed(uint64_t inode, fd_server *server);

/* stored.c */
fd_socket *cairn_socket_new(void);
void cairn_socket_pack(fd_object *object);
void cairn_socket_pack_message(fd_socket *socket, const fd_message *message);
/* False at the end, and if `in` has become bad. */
bool cairn_socket_take_message(cairn_unpack *in, fd_message *message);

/* make_unix.c and make_inet.c. The first two set object->fd, also that of a mutual peer. */
cairn_status cairn_socket_make_unix(cairn_descriptors *model, uint32_t index, cairn_error *error);
cairn_status cairn_socket_make_inet(cairn_descriptors *model, uint32_t index, cairn_error *error);
/* It waits for the handshake, also if the socket does not block. False sets errno. */
bool cairn_socket_connect(int fd, const fd_address *address);
/* Ends TIME_WAIT at the ports of a socket. True: they may become free by waiting. */
bool cairn_socket_free_ports(const cairn_descriptors *model, const fd_socket *socket);
/* An address that leads to a Unix socket from any directory, even if its file is removed. */
fd_address cairn_socket_reach(const fd_object *object);
/* make.c: fails with errno. */
cairn_status cairn_socket_fail(const fd_socket *socket, cairn_error *error);

#endif
