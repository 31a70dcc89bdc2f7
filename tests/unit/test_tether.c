/* Goal: a tether says of every process that has ended that it has, and of no other; whoever is asked and exists is said to
 * exist.
 * Method: real children that are killed, stopped, or end by themselves; this process waits for what its epoll and pipes
 * tell. A stand-in for a stranger: a listening socket that says something else, nothing, or breaks the connection. */
#include "protocols/detector/proof.h"
#include "protocols/detector/tether.h"
#include "support/unit.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netinet/in.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#define PATIENCE_US UINT64_C(10000000) /* a bound, never waited for when all is well */
#define WATCHED_US  UINT64_C(300000)   /* for something that must not happen */

enum { STATE = 7 };

static uint8_t state(void *context)
{
    (void)context;
    return STATE;
}

static const cairn_tether_options loopback = {.loopback = true, .state = state};

static uint64_t now(void)
{
    struct timespec t;

    (void)clock_gettime(CLOCK_MONOTONIC, &t);
    return (uint64_t)t.tv_sec * 1000000 + (uint64_t)t.tv_nsec / 1000;
}

static cairn_tether *make(uint32_t peers)
{
    cairn_tether *t = NULL;

    CU_ASSERT_EQUAL_FATAL(cairn_tether_open(&t, peers, &loopback), CAIRN_OK);
    return t;
}

typedef struct child {
    pid_t pid;
    cairn_tether_address address;
} child;

/* A process that can be held, and does no more than take in what comes. */
static child begin_child(void)
{
    child c = {0};
    int tell[2];

    CU_ASSERT_EQUAL_FATAL(pipe(tell), 0);
    c.pid = fork();
    CU_ASSERT_TRUE_FATAL(c.pid >= 0);
    if (c.pid == 0) {
        cairn_tether *t;

        (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
        if (cairn_tether_open(&t, 0, &loopback) != CAIRN_OK) {
            _exit(1);
        }
        (void)!write(tell[1], cairn_tether_own_address(t), sizeof c.address);
        for (;;) {
            struct pollfd ready = {.fd = cairn_tether_fd(t), .events = POLLIN};

            (void)poll(&ready, 1, -1);
            (void)cairn_tether_poll(t, now());
        }
    }
    (void)close(tell[1]);
    CU_ASSERT_EQUAL_FATAL(read(tell[0], &c.address, sizeof c.address), sizeof c.address);
    (void)close(tell[0]);
    return c;
}

static void end_child(const child *c)
{
    (void)kill(c->pid, SIGKILL);
    CU_ASSERT_EQUAL(waitpid(c->pid, NULL, 0), c->pid);
}

/* What is said next, or nobody after so long. */
static uint32_t poll_for(cairn_tether *t, uint64_t patience)
{
    uint64_t end = now() + patience;
    uint32_t who = CAIRN_TETHER_NONE;

    do {
        struct pollfd ready = {.fd = cairn_tether_fd(t), .events = POLLIN};

        (void)poll(&ready, 1, 10);
        who = cairn_tether_poll(t, now());
    } while (who == CAIRN_TETHER_NONE && now() < end);
    return who;
}

static bool tied(cairn_tether *t, uint32_t who)
{
    uint64_t end = now() + PATIENCE_US;

    while (!cairn_tether_holds(t, who) && now() < end) {
        CU_ASSERT_EQUAL(poll_for(t, 1000), CAIRN_TETHER_NONE);
    }
    return cairn_tether_holds(t, who);
}

static void hold(cairn_tether *t, uint32_t who, const cairn_tether_address *address)
{
    CU_ASSERT_EQUAL_FATAL(cairn_tether_meet(t, who, address), CAIRN_OK);
    CU_ASSERT_TRUE(cairn_tether_met(t, who));
    cairn_tether_hold(t, who);
}

static cairn_tether_word ask_for(cairn_tether *t, uint32_t who, cairn_tether_word wanted, uint64_t patience)
{
    uint64_t end = now() + patience;
    cairn_tether_word word;

    while ((word = cairn_tether_ask(t, who, now())) != wanted && now() < end) {
        (void)poll(NULL, 0, 5);
    }
    return word;
}

static uint8_t probe_for(cairn_tether *t, uint32_t who, uint64_t timeout)
{
    const uint64_t end = now() + timeout;
    uint8_t answer;

    while ((answer = cairn_tether_probe(t, who, now())) == 0 && now() < end) {
        (void)poll(NULL, 0, 5);
    }
    return answer;
}

static void says_who_was_killed(void)
{
    cairn_tether *t = make(4);
    child c[4];

    for (uint32_t i = 0; i < 4; i++) {
        c[i] = begin_child();
        hold(t, i, &c[i].address);
    }
    for (uint32_t i = 0; i < 4; i++) {
        CU_ASSERT_TRUE(tied(t, i));
    }
    end_child(&c[2]);
    CU_ASSERT_EQUAL(poll_for(t, PATIENCE_US), 2);
    CU_ASSERT_FALSE(cairn_tether_holds(t, 2));
    CU_ASSERT_FALSE(cairn_tether_met(t, 2));
    end_child(&c[0]);
    CU_ASSERT_EQUAL(poll_for(t, PATIENCE_US), 0);
    CU_ASSERT_EQUAL(cairn_tether_poll(t, now()), CAIRN_TETHER_NONE); /* each once */
    CU_ASSERT_TRUE(cairn_tether_holds(t, 1));
    c[2] = begin_child(); /* another one in its place */
    hold(t, 2, &c[2].address);
    CU_ASSERT_TRUE(tied(t, 2));
    end_child(&c[2]);
    CU_ASSERT_EQUAL(poll_for(t, PATIENCE_US), 2);
    end_child(&c[1]);
    end_child(&c[3]);
    cairn_tether_close(t);
}

static void who_is_stopped_has_not_ended_and_exists(void)
{
    cairn_tether *t = make(1);
    child c = begin_child();

    hold(t, 0, &c.address);
    CU_ASSERT_TRUE(tied(t, 0));
    CU_ASSERT_EQUAL(kill(c.pid, SIGSTOP), 0);
    CU_ASSERT_EQUAL(poll_for(t, WATCHED_US), CAIRN_TETHER_NONE);
    CU_ASSERT_EQUAL(ask_for(t, 0, CAIRN_TETHER_EXISTS, PATIENCE_US), CAIRN_TETHER_EXISTS);
    CU_ASSERT_EQUAL(ask_for(t, 0, CAIRN_TETHER_UNREACHABLE, WATCHED_US), CAIRN_TETHER_EXISTS);
    cairn_tether_relent(t, 0);
    CU_ASSERT_EQUAL(cairn_tether_ask(t, 0, now()), CAIRN_TETHER_UNKNOWN); /* what was said in another silence */
    end_child(&c);
    CU_ASSERT_EQUAL(poll_for(t, PATIENCE_US), 0);
    cairn_tether_close(t);
}

static bool connects_to_itself;

static void bind_again(int fd, const struct sockaddr *at, socklen_t bytes)
{
    CU_ASSERT_EQUAL(setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int)), 0);
    CU_ASSERT_EQUAL(bind(fd, at, bytes), 0);
}

/* Replaces connect(2), to force the source port that the kernel chooses only by chance. */
int steered_connect(int fd, const struct sockaddr *to, socklen_t bytes) __asm__("connect");
int steered_connect(int fd, const struct sockaddr *to, socklen_t bytes)
{
    if (connects_to_itself) {
        bind_again(fd, to, bytes);
    }
    return (int)syscall(SYS_connect, fd, to, bytes);
}

/* Returns a socket that refuses connections, and keeps other programs from getting the port. */
static int reserve_port(const cairn_tether_address *address)
{
    const struct sockaddr_in at = {
        .sin_family = AF_INET, .sin_port = htons((uint16_t)address->port), .sin_addr = {.s_addr = address->hosts[0]}};
    const int fd = socket(AF_INET, SOCK_STREAM, 0);

    bind_again(fd, (const struct sockaddr *)&at, sizeof at);
    return fd;
}

/* Without a tether: the kernel refuses for one that has ended, and it was there before. */
static void who_answered_and_does_not_any_more(void)
{
    cairn_tether *t = make(2);
    child c = begin_child();

    CU_ASSERT_EQUAL(cairn_tether_meet(t, 0, &c.address), CAIRN_OK);
    CU_ASSERT_EQUAL(ask_for(t, 0, CAIRN_TETHER_EXISTS, PATIENCE_US), CAIRN_TETHER_EXISTS);
    end_child(&c);
    const int reserved = reserve_port(&c.address);

    CU_ASSERT_EQUAL(ask_for(t, 0, CAIRN_TETHER_UNREACHABLE, PATIENCE_US), CAIRN_TETHER_UNREACHABLE);
    CU_ASSERT_EQUAL(cairn_tether_meet(t, 1, &c.address), CAIRN_OK); /* this one has never answered */
    CU_ASSERT_EQUAL(ask_for(t, 1, CAIRN_TETHER_UNREACHABLE, WATCHED_US), CAIRN_TETHER_UNKNOWN);
    connects_to_itself = true;
    CU_ASSERT_EQUAL(ask_for(t, 1, CAIRN_TETHER_EXISTS, WATCHED_US), CAIRN_TETHER_UNKNOWN);
    connects_to_itself = false;
    CU_ASSERT_EQUAL(poll_for(t, 1000), CAIRN_TETHER_NONE); /* nobody was held: nothing is certain */
    (void)close(reserved);
    cairn_tether_close(t);
}

/* Several addresses, of which some are nobody's here. */
static void the_address_that_is_good_is_found(void)
{
    cairn_tether *t = make(1);
    child c = begin_child();

    c.address.hosts[c.address.count++] = c.address.hosts[0];
    c.address.hosts[0] = htonl(INADDR_ALLHOSTS_GROUP);
    hold(t, 0, &c.address);
    CU_ASSERT_TRUE(tied(t, 0));
    end_child(&c);
    CU_ASSERT_EQUAL(poll_for(t, PATIENCE_US), 0);
    cairn_tether_close(t);
}

/* A listening socket of somebody else: *port, and the socket. */
static int stranger(cairn_tether_address *address)
{
    struct sockaddr_in at = {.sin_family = AF_INET, .sin_addr = {.s_addr = htonl(INADDR_LOOPBACK)}};
    socklen_t bytes = sizeof at;
    int fd = socket(AF_INET, SOCK_STREAM, 0);

    CU_ASSERT_EQUAL_FATAL(bind(fd, (struct sockaddr *)&at, sizeof at), 0);
    CU_ASSERT_EQUAL_FATAL(listen(fd, 8), 0);
    CU_ASSERT_EQUAL_FATAL(getsockname(fd, (struct sockaddr *)&at, &bytes), 0);
    *address = (cairn_tether_address){
        .token = UINT64_C(0x0102030405060708), .port = ntohs(at.sin_port), .count = 1, .hosts = {at.sin_addr.s_addr}};
    return fd;
}

/* Its next caller. */
static int answer(cairn_tether *t, int stranger)
{
    struct pollfd ready = {.fd = stranger, .events = POLLIN};

    for (uint64_t end = now() + PATIENCE_US; poll(&ready, 1, 0) == 0 && now() < end;) {
        CU_ASSERT_EQUAL(poll_for(t, 1000), CAIRN_TETHER_NONE);
    }
    CU_ASSERT_EQUAL_FATAL(poll(&ready, 1, 0), 1);
    return accept(stranger, NULL, NULL);
}

/* A message as it is on the wire. */
typedef struct message {
    uint64_t nonce;
    uint32_t peer, kind;
    uint64_t proof;
} message;

enum { WELCOME = 0x101 };

static bool is_readable(int fd, int milliseconds)
{
    return poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, milliseconds) == 1;
}

static message reply_to(message request, uint32_t kind, uint64_t token)
{
    request.kind = kind;
    request.proof = cairn_proof_of(token, request.nonce, (uint64_t)request.peer << 32U | kind);
    return request;
}

/* The stranger's next caller, and what that says first. */
static int greeted(cairn_tether *t, int listener, uint64_t token, message *hello)
{
    const int fd = answer(t, listener);

    for (uint64_t end = now() + PATIENCE_US; !is_readable(fd, 0) && now() < end;) {
        CU_ASSERT_EQUAL(poll_for(t, 1000), CAIRN_TETHER_NONE);
    }
    CU_ASSERT_EQUAL_FATAL(recv(fd, hello, sizeof *hello, MSG_DONTWAIT), sizeof *hello);
    CU_ASSERT_PTR_NULL(memmem(hello, sizeof *hello, &token, sizeof token));
    return fd;
}

static void say(int fd, message m)
{
    CU_ASSERT_EQUAL(write(fd, &m, sizeof m), sizeof m);
}

static void strangers_and_broken_lines_are_nobodys_end(void)
{
    const struct linger torn = {.l_onoff = 1, .l_linger = 0};
    cairn_tether *t = make(1);
    cairn_tether_address address;
    int listener = stranger(&address);
    message hello;

    hold(t, 0, &address);
    int fd = greeted(t, listener, address.token, &hello); /* says nothing, and goes */
    const message earlier = hello;

    (void)close(fd);
    fd = greeted(t, listener, address.token, &hello); /* has another token */
    say(fd, reply_to(hello, WELCOME, address.token + 1));
    (void)close(fd);
    fd = greeted(t, listener, address.token, &hello); /* repeats what was right on another line */
    say(fd, reply_to(earlier, WELCOME, address.token));
    (void)close(fd);
    fd = greeted(t, listener, address.token, &hello); /* is the right one, and its connection is torn */
    say(fd, reply_to(hello, WELCOME, address.token));
    CU_ASSERT_TRUE(tied(t, 0));
    CU_ASSERT_EQUAL(setsockopt(fd, SOL_SOCKET, SO_LINGER, &torn, sizeof torn), 0);
    (void)close(fd);
    fd = greeted(t, listener, address.token, &hello); /* is tied again, and ends */
    say(fd, reply_to(hello, WELCOME, address.token));
    CU_ASSERT_TRUE(tied(t, 0));
    (void)close(fd);
    CU_ASSERT_EQUAL(poll_for(t, PATIENCE_US), 0);
    (void)close(listener);
    cairn_tether_close(t);
}

static int call(const cairn_tether_address *address, int type)
{
    const struct sockaddr_in to = {
        .sin_family = AF_INET, .sin_port = htons((uint16_t)address->port), .sin_addr = {htonl(INADDR_LOOPBACK)}};
    const int fd = socket(AF_INET, type, 0);

    CU_ASSERT_EQUAL_FATAL(connect(fd, (const struct sockaddr *)&to, sizeof to), 0);
    return fd;
}

/* The child takes its callers in order. So when a later one has its reply, these have all of theirs. */
static void callers_without_the_token_get_nothing(void)
{
    cairn_tether *t = make(1);
    child c = begin_child();
    int silent[CAIRN_TETHER_TAKEN_MAX];
    const int wrong = call(&c.address, SOCK_STREAM);
    const int prober = call(&c.address, SOCK_DGRAM);
    const int knowing = call(&c.address, SOCK_DGRAM);
    char byte;

    say(wrong, reply_to((message){0}, WELCOME - 1, c.address.token + 1));
    CU_ASSERT_TRUE(is_readable(wrong, (int)(PATIENCE_US / 1000)));
    CU_ASSERT_TRUE(recv(wrong, &byte, 1, MSG_DONTWAIT) <= 0);
    for (uint32_t i = 0; i < CAIRN_TETHER_TAKEN_MAX; i++) {
        silent[i] = call(&c.address, SOCK_STREAM);
    }
    hold(t, 0, &c.address);
    CU_ASSERT_TRUE(tied(t, 0));
    for (uint32_t i = 0; i < CAIRN_TETHER_TAKEN_MAX; i++) {
        CU_ASSERT_TRUE(recv(silent[i], &byte, 1, MSG_DONTWAIT) <= 0);
        (void)close(silent[i]);
    }
    say(prober, reply_to((message){0}, 0, c.address.token + 1));
    say(knowing, reply_to((message){0}, 0, c.address.token));
    CU_ASSERT_TRUE(is_readable(knowing, (int)(PATIENCE_US / 1000)));
    CU_ASSERT_FALSE(is_readable(prober, 0));
    (void)close(wrong);
    (void)close(prober);
    (void)close(knowing);
    end_child(&c);
    cairn_tether_close(t);
}

/* A peer's address may lead to somebody else's socket. */
static void probes_give_no_token_away(void)
{
    cairn_tether *t = make(2);
    const cairn_tether_address *own = cairn_tether_own_address(t);
    const int fd = call(own, SOCK_DGRAM);
    struct sockaddr_in at = {0};
    message probes[2];

    CU_ASSERT_EQUAL_FATAL(getsockname(fd, (struct sockaddr *)&at, &(socklen_t){sizeof at}), 0);
    const cairn_tether_address address = {
        .token = UINT64_C(0x1122334455667788), .port = ntohs(at.sin_port), .count = 1, .hosts = {at.sin_addr.s_addr}};

    for (uint32_t i = 0; i < 2; i++) {
        CU_ASSERT_EQUAL(cairn_tether_meet(t, i, &address), CAIRN_OK);
        CU_ASSERT_EQUAL(cairn_tether_probe(t, i, now()), 0);
        CU_ASSERT_TRUE_FATAL(is_readable(fd, (int)(PATIENCE_US / 1000)));
        CU_ASSERT_EQUAL(read(fd, &probes[i], sizeof *probes), sizeof *probes);
    }
    CU_ASSERT_PTR_NULL(memmem(probes, sizeof probes, &address.token, sizeof address.token));
    CU_ASSERT_PTR_NULL(memmem(probes, sizeof probes, &own->token, sizeof own->token));
    say(fd, reply_to(probes[0], STATE, address.token + 1));
    say(fd, reply_to(probes[1], STATE, address.token));
    CU_ASSERT_EQUAL(probe_for(t, 1, PATIENCE_US), STATE);
    CU_ASSERT_EQUAL(cairn_tether_probe(t, 0, now()), 0);
    (void)close(fd);
    cairn_tether_close(t);
}

/* The key and the message are the bytes 0 to 15; `openssl mac SIPHASH` gives the same. */
static void proofs_are_siphash(void)
{
    const uint64_t low = UINT64_C(0x0706050403020100);

    CU_ASSERT_EQUAL(cairn_proof_of(low, low, UINT64_C(0x0f0e0d0c0b0a0908)), UINT64_C(0x3f2acc7f57c29bdb));
}

/* One more than it has room for is told nothing; when one lets go there is room again. */
static void no_more_than_there_is_room_for(void)
{
    cairn_tether *t = make(CAIRN_TETHER_TAKEN_MAX + 1);
    child c = begin_child();
    uint32_t count = 0;

    for (uint32_t i = 0; i <= CAIRN_TETHER_TAKEN_MAX; i++) {
        hold(t, i, &c.address);
    }
    for (uint64_t end = now() + PATIENCE_US; count < CAIRN_TETHER_TAKEN_MAX && now() < end;) {
        CU_ASSERT_EQUAL(poll_for(t, 1000), CAIRN_TETHER_NONE);
        count = 0;
        for (uint32_t i = 0; i <= CAIRN_TETHER_TAKEN_MAX; i++) {
            count += cairn_tether_holds(t, i);
        }
    }
    CU_ASSERT_EQUAL(count, CAIRN_TETHER_TAKEN_MAX);
    CU_ASSERT_EQUAL(poll_for(t, WATCHED_US), CAIRN_TETHER_NONE);
    for (uint32_t i = 0; i <= CAIRN_TETHER_TAKEN_MAX; i++) {
        if (!cairn_tether_holds(t, i)) {
            cairn_tether_forget(t, i == 0 ? 1 : 0);
            CU_ASSERT_TRUE(tied(t, i));
            break;
        }
    }
    end_child(&c);
    count = 0;
    while (poll_for(t, PATIENCE_US) != CAIRN_TETHER_NONE && ++count < CAIRN_TETHER_TAKEN_MAX) {
    }
    CU_ASSERT_EQUAL(count, CAIRN_TETHER_TAKEN_MAX);
    cairn_tether_close(t);
}

static void probes_are_answered_unless_stopped(void)
{
    cairn_tether *t = make(2);
    child c = begin_child();

    CU_ASSERT_EQUAL(kill(c.pid, SIGSTOP), 0);
    CU_ASSERT_EQUAL(waitpid(c.pid, NULL, WUNTRACED), c.pid);
    CU_ASSERT_EQUAL(cairn_tether_meet(t, 0, &c.address), CAIRN_OK);
    CU_ASSERT_EQUAL(probe_for(t, 0, WATCHED_US), 0);
    CU_ASSERT_EQUAL(kill(c.pid, SIGCONT), 0);
    CU_ASSERT_EQUAL(probe_for(t, 0, PATIENCE_US), STATE);
    end_child(&c);
    cairn_tether_close(t);
}

/* With EMFILE a poll returns, probes work, nobody is called unreachable, and the waiting connection is
 * accepted later. */
static void survives_without_descriptors(void)
{
    cairn_tether *t = make(1);
    cairn_tether *held = make(0);
    struct pollfd waiting = {.fd = cairn_tether_fd(held), .events = POLLIN};
    struct rlimit usual;

    hold(t, 0, cairn_tether_own_address(held));
    CU_ASSERT_EQUAL(ask_for(t, 0, CAIRN_TETHER_EXISTS, PATIENCE_US), CAIRN_TETHER_EXISTS);
    cairn_tether_relent(t, 0);
    CU_ASSERT_EQUAL(poll_for(t, 1000), CAIRN_TETHER_NONE);
    CU_ASSERT_EQUAL(poll(&waiting, 1, (int)(PATIENCE_US / 1000)), 1);
    CU_ASSERT_EQUAL_FATAL(getrlimit(RLIMIT_NOFILE, &usual), 0);
    CU_ASSERT_EQUAL_FATAL(setrlimit(RLIMIT_NOFILE, &(struct rlimit){1, usual.rlim_max}), 0);
    CU_ASSERT_EQUAL(cairn_tether_poll(held, now()), CAIRN_TETHER_NONE);
    CU_ASSERT_EQUAL(poll(&waiting, 1, 0), 0);
    CU_ASSERT_EQUAL(probe_for(t, 0, PATIENCE_US), STATE);
    CU_ASSERT_EQUAL(ask_for(t, 0, CAIRN_TETHER_UNREACHABLE, WATCHED_US), CAIRN_TETHER_UNKNOWN);
    CU_ASSERT_EQUAL_FATAL(setrlimit(RLIMIT_NOFILE, &usual), 0);
    for (uint64_t end = now() + PATIENCE_US; !cairn_tether_holds(t, 0) && now() < end;) {
        (void)cairn_tether_poll(held, now());
        CU_ASSERT_EQUAL(poll_for(t, 1000), CAIRN_TETHER_NONE);
    }
    CU_ASSERT_TRUE(cairn_tether_holds(t, 0));
    cairn_tether_close(t);
    cairn_tether_close(held);
}

static void listens_where_it_is_told(void)
{
    cairn_tether *first = make(0);
    const uint16_t port = (uint16_t)cairn_tether_own_address(first)->port;
    cairn_tether_options options = {.token = 5, .interface = "lo", .first_port = port, .last_port = port};
    cairn_tether *t = NULL;

    CU_ASSERT_EQUAL(cairn_tether_open(&t, 0, &options), CAIRN_E_IO);
    CU_ASSERT_EQUAL(errno, EADDRINUSE);
    cairn_tether_close(first);
    CU_ASSERT_EQUAL_FATAL(cairn_tether_open(&t, 0, &options), CAIRN_OK);
    const cairn_tether_address *own = cairn_tether_own_address(t);

    CU_ASSERT_TRUE(own->port == port && own->token == 5);
    CU_ASSERT_TRUE(own->count == 1 && own->hosts[0] == htonl(INADDR_LOOPBACK));
    cairn_tether_close(t);
    options.interface = "no-such";
    CU_ASSERT_EQUAL(cairn_tether_open(&t, 0, &options), CAIRN_E_IO);
    CU_ASSERT_EQUAL(errno, ENODEV);
}

static void bad_addresses(void)
{
    static const cairn_tether_address addresses[] = {{.port = 0, .count = 1},
                                                     {.port = 65536, .count = 1},
                                                     {.port = 80, .count = 0},
                                                     {.port = 80, .count = CAIRN_TETHER_ADDRESSES_MAX + 1}};
    cairn_tether *t = make(2);

    for (size_t i = 0; i < sizeof addresses / sizeof addresses[0]; i++) {
        CU_ASSERT_EQUAL(cairn_tether_meet(t, 0, &addresses[i]), CAIRN_E_INVALID);
    }
    CU_ASSERT_EQUAL(cairn_tether_meet(t, 2, cairn_tether_own_address(t)), CAIRN_E_INVALID);
    CU_ASSERT_FALSE(cairn_tether_met(t, 0));
    cairn_tether_hold(t, 0);
    cairn_tether_hold(t, 2);
    cairn_tether_forget(t, 2);
    CU_ASSERT_EQUAL(cairn_tether_ask(t, 0, now()), CAIRN_TETHER_UNKNOWN);
    CU_ASSERT_EQUAL(cairn_tether_poll(t, now()), CAIRN_TETHER_NONE);
    CU_ASSERT_FALSE(cairn_tether_holds(t, 0));
    cairn_tether_close(t);
    cairn_tether_close(NULL);
}

UNIT_MAIN("tether", {"says_who_was_killed", says_who_was_killed},
          {"who_is_stopped_has_not_ended_and_exists", who_is_stopped_has_not_ended_and_exists},
          {"who_answered_and_does_not_any_more", who_answered_and_does_not_any_more},
          {"the_address_that_is_good_is_found", the_address_that_is_good_is_found},
          {"strangers_and_broken_lines_are_nobodys_end", strangers_and_broken_lines_are_nobodys_end},
          {"callers_without_the_token_get_nothing", callers_without_the_token_get_nothing},
          {"probes_give_no_token_away", probes_give_no_token_away}, {"proofs_are_siphash", proofs_are_siphash},
          {"no_more_than_there_is_room_for", no_more_than_there_is_room_for},
          {"probes_are_answered_unless_stopped", probes_are_answered_unless_stopped},
          {"survives_without_descriptors", survives_without_descriptors},
          {"listens_where_it_is_told", listens_where_it_is_told}, {"bad_addresses", bad_addresses})
