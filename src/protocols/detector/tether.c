/* Lines to others and from them in one epoll; questions are sockets of their own, looked at when asked again. */
#include "protocols/detector/tether.h"

#include "foundation/base/parse.h"
#include "foundation/os/host.h"
#include "foundation/os/thread.h"
#include "protocols/detector/proof.h"

#include <arpa/inet.h>
#include <errno.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <netinet/in.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#define ADDRESSES_MAX CAIRN_TETHER_ADDRESSES_MAX
#define BACKLOG       128 /* connections that the kernel takes before the process does: questions, while it is stopped */
#define TAKEN_FIRST   (UINT64_C(1) << 32)
#define LISTENER      UINT64_MAX

#define TIE_US    UINT64_C(1000000) /* for a line to be tied                     */
#define AGAIN_US  UINT64_C(1000000) /* between two attempts at it                   */
#define ANSWER_US UINT64_C(90000)   /* for a question to be answered, and              */
#define LOOKS     6u                /* it was looked at so often                  */
#define PAUSE_US  UINT64_C(50000)   /* between two questions, when they are answered   */
#define IN_VAIN   3u                /* so many of them in a row: out of reach             */

#define ACCEPT_PAUSE_US UINT64_C(100000) /* after accept(2) has failed for lack of descriptors */
#define PORT_TRIES      32u              /* ports chosen by the kernel, until one is free for TCP too */
#define STATE_BITS      UINT64_C(0xff)

/* The kinds of messages. Those from 1 to STATE_BITS answer a probe with that state. */
enum { PROBE = 0, HELLO = 0x100, WELCOME = 0x101 };

/* All that is ever sent. A request and its reply are signed with the token of the one who is asked. */
typedef struct message {
    uint64_t nonce;
    uint32_t peer; /* the one who is asked, as the asker numbers it */
    uint32_t kind;
    uint64_t proof;
} message;

/* What the answering thread shares of a peer. */
typedef struct probed {
    _Atomic uint64_t token;
    _Atomic uint64_t answer; /* the token that it was checked with, with the state in STATE_BITS */
} probed;

/* A connection that another process has made. */
typedef struct caller {
    int fd; /* < 0: the place is free */
    bool is_welcome;
} caller;

typedef enum line_state { LINE_NONE, LINE_WANTED, LINE_CONNECTING, LINE_NAMING, LINE_TIED } line_state;

typedef struct peer {
    struct in_addr addresses[ADDRESSES_MAX];
    uint32_t address_count;
    uint16_t port;
    uint64_t token;

    line_state state;
    int line;
    uint32_t line_to; /* which address */
    uint64_t line_at; /* when its state is to change */
    uint64_t nonce;   /* of its HELLO */

    int question;
    uint32_t question_to; /* the one that is good, once there was an answer */
    uint64_t asked_at;
    uint32_t looks, in_vain;
    bool asking;
    bool exists;   /* said in this silence */
    bool answered; /* ever                 */

    uint64_t probed_at;
} peer;

struct cairn_tether {
    int epoll, listener, datagrams;
    uint64_t accept_at; /* the listener is ignored until then; 0: it is not ignored */
    uint8_t (*state)(void *context);
    void *context;
    pthread_t thread;
    bool has_thread;
    atomic_bool closing;
    probed *probed; /* [peers] */
    uint64_t token, next_nonce;
    cairn_tether_address address;
    caller taken[CAIRN_TETHER_TAKEN_MAX];
    uint32_t next_place;
    uint32_t peers;
    uint32_t used; /* entries of `peer` that are initialised */
    peer peer[];
};

static message sign(uint64_t token, uint64_t nonce, uint32_t who, uint32_t kind)
{
    return (message){nonce, who, kind, cairn_proof_of(token, nonce, (uint64_t)who << 32U | kind)};
}

static bool is_signed(const message *m, uint64_t token, uint32_t kind)
{
    return m->kind == kind && m->proof == sign(token, m->nonce, m->peer, kind).proof;
}

/* ---------------------------------------------------------------- being held */

/* Keeps errno. */
static void close_fd(int *fd)
{
    const int error = errno;

    if (*fd >= 0) {
        (void)close(*fd);
        *fd = -1;
    }
    errno = error;
}

/* The first address of the named interface. Without a name: all addresses of this host, loopback only
 * if there is no other. Returns how many; with 0, errno says why. */
static uint32_t find_addresses(const char *interface, struct in_addr found[ADDRESSES_MAX])
{
    const uint32_t most = interface != NULL ? 1 : ADDRESSES_MAX;
    struct ifaddrs *list = NULL;
    uint32_t count = 0;

    if (getifaddrs(&list) != 0) {
        return 0;
    }
    for (unsigned loop = 0; loop < 2 && count == 0; loop++) {
        for (const struct ifaddrs *i = list; i != NULL && count < most; i = i->ifa_next) {
            if (i->ifa_addr != NULL && i->ifa_addr->sa_family == AF_INET && (i->ifa_flags & IFF_UP) != 0 &&
                ((i->ifa_flags & IFF_LOOPBACK) != 0) == (loop != 0) &&
                (interface == NULL || strcmp(interface, i->ifa_name) == 0)) {
                found[count++] = ((const struct sockaddr_in *)(const void *)i->ifa_addr)->sin_addr;
            }
        }
    }
    freeifaddrs(list);
    errno = ENODEV;
    return count;
}

static bool attend(const cairn_tether *t, int fd, uint32_t events, uint64_t what)
{
    struct epoll_event event = {.events = events, .data = {.u64 = what}};

    return epoll_ctl(t->epoll, EPOLL_CTL_ADD, fd, &event) == 0;
}

/* Binds both sockets to one port, which is written to *at if it was 0. UDP comes first: it is
 * exclusive, while the TCP port may be reused as soon as the last launch has ended. */
static bool bind_both(cairn_tether *t, struct sockaddr_in *at)
{
    const int yes = 1;
    socklen_t bytes = sizeof *at;

    t->datagrams = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    t->listener = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (t->datagrams >= 0 && t->listener >= 0 && bind(t->datagrams, (struct sockaddr *)at, sizeof *at) == 0 &&
        getsockname(t->datagrams, (struct sockaddr *)at, &bytes) == 0 &&
        setsockopt(t->listener, SOL_SOCKET, SO_REUSEADDR, &yes, sizeof yes) == 0 &&
        bind(t->listener, (struct sockaddr *)at, sizeof *at) == 0 && listen(t->listener, BACKLOG) == 0) {
        return true;
    }
    close_fd(&t->datagrams);
    close_fd(&t->listener);
    return false;
}

/* Returns the port; with 0, errno says why. The ranks of a host begin at different ports. */
static uint16_t bind_free_port(cairn_tether *t, struct in_addr address, const cairn_tether_options *o)
{
    const uint32_t tries = o->first_port == 0 ? PORT_TRIES : o->last_port - o->first_port + 1u;

    for (uint32_t i = 0; i < tries; i++) {
        const uint32_t port = o->first_port == 0 ? 0 : o->first_port + ((uint32_t)getpid() + i) % tries;
        struct sockaddr_in at = {.sin_family = AF_INET, .sin_port = htons((uint16_t)port), .sin_addr = address};

        if (bind_both(t, &at)) {
            return ntohs(at.sin_port);
        }
        if (errno != EADDRINUSE) {
            break;
        }
    }
    return 0;
}

static bool listen_here(cairn_tether *t, const cairn_tether_options *o)
{
    const struct in_addr any = {.s_addr = htonl(INADDR_ANY)};
    struct in_addr addresses[ADDRESSES_MAX] = {{.s_addr = htonl(INADDR_LOOPBACK)}};
    const uint32_t count = o->interface == NULL && o->loopback ? 1 : find_addresses(o->interface, addresses);

    if (count == 0 || (t->epoll = epoll_create1(EPOLL_CLOEXEC)) < 0 ||
        cairn_random(&t->next_nonce, sizeof t->next_nonce, NULL) != CAIRN_OK ||
        (t->token == 0 && cairn_random(&t->token, sizeof t->token, NULL) != CAIRN_OK)) {
        return false;
    }
    const uint16_t port = bind_free_port(t, o->interface != NULL || o->loopback ? addresses[0] : any, o);

    if (port == 0) {
        return false;
    }
    t->address = (cairn_tether_address){.token = t->token, .port = port, .count = count};
    for (uint32_t i = 0; i < count; i++) {
        t->address.hosts[i] = addresses[i].s_addr;
    }
    return attend(t, t->listener, EPOLLIN, LISTENER);
}

/* The thread that answers probes, and notes the answers to this process's own. */
static void *answer_probes(void *argument)
{
    cairn_tether *t = argument;

    while (!atomic_load(&t->closing)) {
        struct sockaddr_in from;
        socklen_t bytes = sizeof from;
        message in;
        const ssize_t got = recvfrom(t->datagrams, &in, sizeof in, MSG_TRUNC, (struct sockaddr *)&from, &bytes);

        if (got < 0 && (errno == EBADF || errno == ENOTSOCK)) {
            break; /* the program has closed the descriptor */
        }
        if (got != sizeof in) {
            continue;
        }
        if (is_signed(&in, t->token, PROBE)) {
            const message out = sign(t->token, in.nonce, in.peer, t->state != NULL ? t->state(t->context) : 1u);

            (void)sendto(t->datagrams, &out, sizeof out, MSG_DONTWAIT, (struct sockaddr *)&from, bytes);
        } else if (in.peer < t->peers && in.kind != PROBE && in.kind <= STATE_BITS) {
            const uint64_t token = atomic_load(&t->probed[in.peer].token);

            if (is_signed(&in, token, in.kind)) {
                atomic_store(&t->probed[in.peer].answer, (token & ~STATE_BITS) | in.kind);
            }
        }
    }
    return NULL;
}

static bool start_thread(cairn_tether *t)
{
    const int failed = cairn_thread_start(&t->thread, answer_probes, t);
    errno = failed;
    t->has_thread = failed == 0;
    return t->has_thread;
}

bool cairn_tether_parse_ports(const char *text, cairn_tether_options *options)
{
    uint32_t first = 0;
    uint32_t last = 0;
    const bool is_range = cairn_take_u32(&text, &first) && cairn_take_text(&text, "-") && cairn_take_u32(&text, &last);

    options->first_port = (uint16_t)first;
    options->last_port = (uint16_t)last;
    return is_range && *text == '\0' && first > 0 && first <= last && last <= UINT16_MAX;
}

cairn_status cairn_tether_open(cairn_tether **out, uint32_t peers, const cairn_tether_options *options)
{
    cairn_tether *t = calloc(1, sizeof *t + peers * sizeof t->peer[0]);

    if (t == NULL || (t->probed = calloc(peers + 1, sizeof *t->probed)) == NULL) {
        free(t);
        return CAIRN_E_NOMEM;
    }
    t->epoll = t->listener = t->datagrams = -1;
    t->peers = peers;
    t->token = options->token;
    t->state = options->state;
    t->context = options->context;
    for (uint32_t i = 0; i < CAIRN_TETHER_TAKEN_MAX; i++) {
        t->taken[i].fd = -1;
    }
    if (!listen_here(t, options) || !start_thread(t)) {
        cairn_tether_close(t);
        return CAIRN_E_IO;
    }
    *out = t;
    return CAIRN_OK;
}

void cairn_tether_close(cairn_tether *t)
{
    if (t == NULL) {
        return;
    }
    if (t->has_thread) {
        atomic_store(&t->closing, true);
        (void)shutdown(t->datagrams, SHUT_RD); /* reports ENOTCONN, but ends the thread's recvfrom */
        (void)pthread_join(t->thread, NULL);
    }
    for (uint32_t i = 0; i < t->used; i++) {
        cairn_tether_forget(t, i);
    }
    for (uint32_t i = 0; i < CAIRN_TETHER_TAKEN_MAX; i++) {
        close_fd(&t->taken[i].fd);
    }
    close_fd(&t->listener);
    close_fd(&t->datagrams);
    close_fd(&t->epoll);
    free(t->probed);
    free(t);
}

const cairn_tether_address *cairn_tether_own_address(const cairn_tether *t)
{
    return &t->address;
}

/* A connection that cannot be accepted keeps the listener readable. It stays in the backlog, and the
 * listener is ignored until `until`; 0 ends that. */
static void pause_listener(cairn_tether *t, uint64_t until)
{
    struct epoll_event event = {.events = until == 0 ? EPOLLIN : 0, .data = {.u64 = LISTENER}};

    t->accept_at = until;
    (void)epoll_ctl(t->epoll, EPOLL_CTL_MOD, t->listener, &event);
}

/* A caller that proves to know the token is welcomed, and holds a tether until this process ends or
 * it lets go itself. All others are told nothing. One whose HELLO comes in pieces calls again. */
static void hear(const cairn_tether *t, caller *c)
{
    message in;
    const ssize_t got = recv(c->fd, &in, sizeof in, 0);

    if (got < 0 && (errno == EAGAIN || errno == EINTR)) {
        return;
    }
    c->is_welcome = !c->is_welcome && got == sizeof in && is_signed(&in, t->token, HELLO);
    if (c->is_welcome) {
        const message out = sign(t->token, in.nonce, in.peer, WELCOME);

        c->is_welcome = send(c->fd, &out, sizeof out, MSG_NOSIGNAL) == sizeof out;
    }
    if (!c->is_welcome) {
        close_fd(&c->fd);
    }
}

/* The places are given out in turn, and a caller that is still silent then loses its own. So
 * strangers cannot keep the ranks out. */
static void take(cairn_tether *t, uint64_t now)
{
    int fd = accept4(t->listener, NULL, NULL, SOCK_CLOEXEC | SOCK_NONBLOCK);

    if (fd < 0) {
        pause_listener(t, now + ACCEPT_PAUSE_US);
        return;
    }
    for (uint32_t i = 0; i < CAIRN_TETHER_TAKEN_MAX; i++) {
        const uint32_t place = t->next_place++ % CAIRN_TETHER_TAKEN_MAX;
        caller *c = &t->taken[place];

        if (!c->is_welcome && attend(t, fd, EPOLLIN, TAKEN_FIRST + place)) {
            close_fd(&c->fd);
            c->fd = fd;
            hear(t, c);
            return;
        }
    }
    close_fd(&fd);
}

/* ---------------------------------------------------------------- holding */

static void untie(peer *p, line_state next)
{
    close_fd(&p->line); /* nobody else has it: it leaves the epoll */
    p->state = next;
}

cairn_status cairn_tether_meet(cairn_tether *t, uint32_t who, const cairn_tether_address *address)
{
    if (who >= t->peers || address->port == 0 || address->port > UINT16_MAX || address->count == 0 ||
        address->count > ADDRESSES_MAX) {
        return CAIRN_E_INVALID;
    }
    for (; t->used <= who; t->used++) {
        t->peer[t->used].line = t->peer[t->used].question = -1;
    }
    cairn_tether_forget(t, who);
    peer *p = &t->peer[who];

    p->token = address->token;
    p->port = (uint16_t)address->port;
    for (; p->address_count < address->count; p->address_count++) {
        p->addresses[p->address_count].s_addr = address->hosts[p->address_count];
    }
    atomic_store(&t->probed[who].token, p->token);
    atomic_store(&t->probed[who].answer, 0);
    return CAIRN_OK;
}

void cairn_tether_forget(cairn_tether *t, uint32_t who)
{
    if (who < t->used) {
        peer *p = &t->peer[who];

        untie(p, LINE_NONE);
        close_fd(&p->question);
        *p = (peer){.line = -1, .question = -1};
    }
}

bool cairn_tether_met(const cairn_tether *t, uint32_t who)
{
    return who < t->used && t->peer[who].address_count > 0;
}

void cairn_tether_hold(cairn_tether *t, uint32_t who)
{
    if (cairn_tether_met(t, who) && t->peer[who].state == LINE_NONE) {
        t->peer[who].state = LINE_WANTED;
    }
}

bool cairn_tether_holds(const cairn_tether *t, uint32_t who)
{
    return who < t->used && t->peer[who].state == LINE_TIED;
}

/* If nobody has a port of this host, the kernel may choose it as the source of a connection to it.
 * TCP then connects the socket to itself, which would pass for an answer of the dead peer. */
static bool is_own_target(int fd, const struct sockaddr_in *to)
{
    struct sockaddr_in from = {0};
    socklen_t bytes = sizeof from;

    return getsockname(fd, (struct sockaddr *)&from, &bytes) == 0 && from.sin_port == to->sin_port &&
           from.sin_addr.s_addr == to->sin_addr.s_addr;
}

/* A socket that is on its way to an address of the peer; -1: it is not, and errno says why. */
static int begin_connect(const peer *p, uint32_t address)
{
    struct sockaddr_in to = {.sin_family = AF_INET, .sin_port = htons(p->port), .sin_addr = p->addresses[address]};
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);

    if (fd >= 0 && connect(fd, (struct sockaddr *)&to, sizeof to) != 0 && errno != EINPROGRESS) {
        close_fd(&fd);
    }
    if (fd >= 0 && is_own_target(fd, &to)) {
        close_fd(&fd);
        errno = ECONNREFUSED;
    }
    return fd;
}

/* Another address is next; after all of them, a pause. */
static void try_next(peer *p, uint64_t now)
{
    p->line_to = (p->line_to + 1) % p->address_count;
    untie(p, LINE_WANTED);
    p->line_at = now + (p->line_to == 0 ? AGAIN_US : 0);
}

static void tie(cairn_tether *t, uint32_t who, uint64_t now)
{
    peer *p = &t->peer[who];

    if (p->state == LINE_NONE || p->state == LINE_TIED || now < p->line_at) {
        return;
    }
    if (p->state != LINE_WANTED) { /* not in time */
        try_next(p, now);
        return;
    }
    p->line = begin_connect(p, p->line_to);
    p->nonce = t->next_nonce++;
    if (p->line < 0 || !attend(t, p->line, EPOLLIN | EPOLLOUT | EPOLLET, who)) {
        try_next(p, now);
        return;
    }
    p->state = LINE_CONNECTING;
    p->line_at = now + TIE_US;
}

/* Sends HELLO once the line is connected, and awaits WELCOME. true: its process has ended. */
static bool serve_line(peer *p, uint32_t who, uint64_t now)
{
    while (p->state != LINE_NONE && p->state != LINE_WANTED) {
        const bool greets = p->state == LINE_CONNECTING;
        message m = sign(p->token, p->nonce, who, HELLO);
        const ssize_t bytes = greets ? send(p->line, &m, sizeof m, MSG_NOSIGNAL) : recv(p->line, &m, sizeof m, 0);

        if (bytes < 0 && (errno == EAGAIN || errno == EINTR)) {
            return false;
        }
        if (bytes == 0 && p->state == LINE_TIED) {
            return true;
        }
        if (bytes == sizeof m && greets) {
            p->state = LINE_NAMING;
        } else if (bytes == sizeof m && p->state == LINE_NAMING && m.nonce == p->nonce &&
                   is_signed(&m, p->token, WELCOME)) {
            p->state = LINE_TIED;
            p->answered = true;
            p->question_to = p->line_to;
        } else {
            try_next(p, now); /* broken, or somebody else's port */
        }
    }
    return false;
}

uint32_t cairn_tether_poll(cairn_tether *t, uint64_t now_us)
{
    struct epoll_event event;

    if (t->accept_at != 0 && now_us >= t->accept_at) {
        pause_listener(t, 0);
    }
    while (epoll_wait(t->epoll, &event, 1, 0) == 1) {
        uint64_t what = event.data.u64;

        if (what == LISTENER) {
            take(t, now_us);
        } else if (what >= TAKEN_FIRST) {
            hear(t, &t->taken[what - TAKEN_FIRST]);
        } else if (serve_line(&t->peer[what], (uint32_t)what, now_us)) {
            cairn_tether_forget(t, (uint32_t)what);
            return (uint32_t)what;
        }
    }
    for (uint32_t i = 0; i < t->used; i++) {
        tie(t, i, now_us);
    }
    return CAIRN_TETHER_NONE;
}

int cairn_tether_fd(const cairn_tether *t)
{
    return t->epoll;
}

/* ---------------------------------------------------------------- asking */

static bool lacks_resources(int error)
{
    return error == EMFILE || error == ENFILE || error == ENOBUFS || error == ENOMEM;
}

/* 0: not yet; 1: its kernel has taken the connection; -1: it has not, or there is no way to it. */
static int look_at_question(const peer *p)
{
    struct pollfd ready = {.fd = p->question, .events = POLLOUT};
    int error = 0;
    socklen_t bytes = sizeof error;

    if (p->question < 0) {
        return -1;
    }
    if (poll(&ready, 1, 0) <= 0) {
        return 0;
    }
    return getsockopt(p->question, SOL_SOCKET, SO_ERROR, &error, &bytes) == 0 && error == 0 ? 1 : -1;
}

static void end_question(peer *p)
{
    close_fd(&p->question);
    p->asking = false;
}

static void take_answer(peer *p, uint64_t now)
{
    int answer = look_at_question(p);

    p->looks++;
    if (answer > 0) {
        p->answered = p->exists = true;
        p->in_vain = 0;
        end_question(p);
    } else if (answer < 0 || (p->looks >= LOOKS && now >= p->asked_at + ANSWER_US)) {
        p->in_vain++;
        end_question(p);
        if (!p->answered) {
            p->question_to = (p->question_to + 1) % p->address_count;
        }
    }
}

cairn_tether_word cairn_tether_ask(cairn_tether *t, uint32_t who, uint64_t now_us)
{
    peer *p = &t->peer[who];

    if (!cairn_tether_met(t, who)) {
        return CAIRN_TETHER_UNKNOWN;
    }
    if (p->asking) {
        take_answer(p, now_us);
    }
    if (!p->asking && (p->in_vain > 0 || now_us >= p->asked_at + PAUSE_US)) {
        p->question = begin_connect(p, p->question_to);
        p->asking = p->question >= 0 || !lacks_resources(errno); /* that says nothing of the peer */
        p->asked_at = now_us;
        p->looks = 0;
    }
    if (p->answered && p->in_vain >= IN_VAIN) {
        return CAIRN_TETHER_UNREACHABLE;
    }
    return p->exists ? CAIRN_TETHER_EXISTS : CAIRN_TETHER_UNKNOWN;
}

void cairn_tether_relent(cairn_tether *t, uint32_t who)
{
    if (who < t->used) {
        end_question(&t->peer[who]);
        t->peer[who].in_vain = 0;
        t->peer[who].exists = false;
    }
}

/* ---------------------------------------------------------------- probing */

static void send_probe(cairn_tether *t, uint32_t who, uint32_t address)
{
    const peer *p = &t->peer[who];
    const message probe = sign(p->token, t->next_nonce++, who, PROBE);
    struct sockaddr_in to = {.sin_family = AF_INET, .sin_port = htons(p->port), .sin_addr = p->addresses[address]};

    (void)sendto(t->datagrams, &probe, sizeof probe, MSG_DONTWAIT, (struct sockaddr *)&to, sizeof to);
}

uint8_t cairn_tether_probe(cairn_tether *t, uint32_t who, uint64_t now_us)
{
    if (!cairn_tether_met(t, who)) {
        return 0;
    }
    peer *p = &t->peer[who];
    const uint64_t answer = atomic_exchange(&t->probed[who].answer, 0);

    if (now_us >= p->probed_at + PAUSE_US) {
        p->probed_at = now_us;
        for (uint32_t i = 0; i < p->address_count; i++) {
            send_probe(t, who, i);
        }
    }
    return (answer & ~STATE_BITS) == (p->token & ~STATE_BITS) ? (uint8_t)answer : 0;
}
