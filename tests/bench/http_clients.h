/* Clients of `cairn serve` and of the sockets behind it: each connection asks when it has its answer. */
#ifndef CAIRN_TESTS_HTTP_CLIENTS_H
#define CAIRN_TESTS_HTTP_CLIENTS_H

#include "http_servers.h"

#include "extras/tables/client/connection.h"
#include "extras/tables/client/local.h"
#include "foundation/os/time.h"
#include "protocols/coord/socket.h"

#include <errno.h>
#include <fcntl.h>
#include <netinet/tcp.h>
#include <sys/epoll.h>
#include <sys/un.h>

#define SECONDS 0.4

typedef struct load {
    const void *address; /* of TCP or a Unix socket */
    const char *request;
    size_t bytes;
    unsigned wanted; /* status; 0: any */
    bool own_keys;   /* each connection has its own, in the place of "bench" */
} load;

/* The answer is whole: its head, and as many bytes as that says. */
static bool is_whole(const char *text, size_t bytes, unsigned wanted)
{
    const char *end = strstr(text, "\r\n\r\n");
    const char *length = strcasestr(text, "Content-Length:");

    if (end == NULL) {
        return false;
    }
    if (wanted != 0 && (unsigned)atoi(text + 9) != wanted) {
        (void)fprintf(stderr, "bench_http: %.60s\n", text);
        exit(1);
    }
    const bool bodiless = wanted == 304 || length == NULL || length > end;
    return bytes >= (size_t)(end + 4 - text) + (bodiless ? 0 : (size_t)atoi(length + 15));
}

static void send_request(const load *l, int fd, unsigned connection)
{
    char request[1024];

    memcpy(request, l->request, l->bytes + 1);
    if (l->own_keys) {
        char *digits = strstr(request, "bench") + 3;

        digits[0] = (char)('0' + connection / 10);
        digits[1] = (char)('0' + connection % 10);
    }
    (void)!send(fd, request, l->bytes, 0);
}

/* Requests a second. Each connection sends its next request when it has a response. */
static double drive(const load *l)
{
    uint64_t count = 0;
    static char texts[MANY][4096];
    size_t got[MANY] = {0};
    int fds[MANY];
    int set = epoll_create1(0);
    double begin;
    double now;

    for (unsigned i = 0; i < MANY; i++) {
        struct epoll_event event = {.events = EPOLLIN, .data.u32 = i};
        const sa_family_t family = *(const sa_family_t *)l->address;
        const int on = 1;

        fds[i] = socket(family, SOCK_STREAM, 0);
        if (connect(fds[i], l->address, family == AF_INET ? sizeof(struct sockaddr_in) : sizeof(struct sockaddr_un)) !=
            0) {
            die("connecting");
        }
        if (family == AF_INET) {
            (void)setsockopt(fds[i], IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
        }
        (void)epoll_ctl(set, EPOLL_CTL_ADD, fds[i], &event);
        send_request(l, fds[i], i);
    }
    begin = now = bench_now();
    while (now - begin < SECONDS) {
        struct epoll_event events[MANY];
        int ready = epoll_wait(set, events, MANY, 1000);

        for (int i = 0; i < ready; i++) {
            unsigned at = events[i].data.u32;
            ssize_t more = recv(fds[at], texts[at] + got[at], sizeof texts[at] - got[at] - 1, 0);

            if (more <= 0) {
                die("an answer");
            }
            got[at] += (size_t)more;
            texts[at][got[at]] = '\0';
            if (is_whole(texts[at], got[at], l->wanted)) {
                got[at] = 0;
                count++;
                send_request(l, fds[at], at);
            }
        }
        now = bench_now();
    }
    for (unsigned i = 0; i < MANY; i++) {
        (void)close(fds[i]);
    }
    (void)close(set);
    return (double)count / (now - begin);
}

/* ---------------------------------------------------------------- the same through the job's Unix sockets */

/* All questions over one connection, as `cairn serve` asks them. */

static double drive_one_socket(const char *dir, bool put)
{
    static char value[VALUE];
    const cairn_do put_it = {.kind = CAIRN_DO_PUT, .key = "bench", .value = value, .bytes = VALUE};
    cairn_question question = {
        .op = CAIRN_OP_OPEN, .ttl = 10.0, .nonce = (uint64_t)getpid() << 32 | (uint64_t)time(NULL)};
    cairn_connection *client = NULL;
    cairn_response response;
    uint64_t count = 0;
    uint64_t sequences[MANY + 1] = {0};
    unsigned slot = 0;

    if (cairn_connection_open(&client, dir, MANY + 1, false, NULL) != CAIRN_OK ||
        cairn_connection_submit(client, 0, &question, false) != CAIRN_OK ||
        cairn_connection_wait(client, cairn_monotonic() + 10.0, NULL, 0, &slot, &response) != CAIRN_OK) {
        (void)fprintf(stderr, "bench_http: the job does not answer\n");
        exit(1);
    }
    question = put ? (cairn_question){.op = CAIRN_OP_TXN,
                                      .session = response.number,
                                      .txn = {.then = &put_it, .then_count = 1}}
                   : (cairn_question){.op = CAIRN_OP_READ, .key = "bench"};
    double begin = bench_now();
    double now = begin;
    for (unsigned i = 1; i <= MANY; i++) {
        question.sequence = sequences[i] = put ? i : 0;
        (void)cairn_connection_submit(client, i, &question, false);
    }
    for (uint64_t next = MANY + 1; now - begin < SECONDS; next++) {
        if (cairn_connection_wait(client, cairn_monotonic() + 10.0, NULL, 0, &slot, &response) != CAIRN_OK ||
            response.status != CAIRN_OK) {
            (void)fprintf(stderr, "bench_http: the job refuses: %s\n", cairn_connection_problem(client));
            exit(1);
        }
        count++;
        question.sequence = sequences[slot] = put ? next : 0;
        question.acknowledged = next;
        for (unsigned i = 1; i <= MANY && put; i++) {
            question.acknowledged = sequences[i] < question.acknowledged ? sequences[i] : question.acknowledged;
        }
        (void)cairn_connection_submit(client, slot, &question, false);
        now = bench_now();
    }
    cairn_connection_close(client);
    return (double)count / (now - begin);
}

typedef struct asker {
    int fd;
    cairn_question question;
    cairn_pack frame, got;
} asker;

static void ask_socket(asker *a)
{
    cairn_pack request = {.data = NULL};

    cairn_request_encode(&request, &a->question);
    a->frame.bytes = a->got.bytes = 0;
    cairn_pack_u32(&a->frame, (uint32_t)(CAIRN_SOCKET_ID + request.bytes));
    cairn_pack_u64(&a->frame, 1);
    cairn_pack_bytes(&a->frame, request.data, request.bytes);
    free(request.data);
    if (send(a->fd, a->frame.data, a->frame.bytes, MSG_NOSIGNAL) != (ssize_t)a->frame.bytes) {
        die("a question");
    }
}

/* true: the answer is whole, and in *response. */
static bool hear_socket(asker *a, cairn_response *response, cairn_storage *storage)
{
    uint8_t *at = cairn_pack_extend(&a->got, 4096);
    ssize_t more = recv(a->fd, at, 4096, 0);
    cairn_unpack from = {.data = a->got.data};

    if (more <= 0) {
        die("an answer");
    }
    a->got.bytes -= 4096 - (size_t)more;
    from.bytes = a->got.bytes;
    uint32_t length = cairn_unpack_u32(&from);
    (void)cairn_unpack_u64(&from);
    if (from.bad || a->got.bytes < CAIRN_SOCKET_HEAD + length) {
        return false;
    }
    if (cairn_response_decode(from.data + from.at, length - CAIRN_SOCKET_ID, response, storage, NULL) != CAIRN_OK ||
        response->status != CAIRN_OK) {
        (void)fprintf(stderr, "bench_http: the job refuses\n");
        exit(1);
    }
    return true;
}

/* As many connections as HTTP has, with a question each. */
static double drive_sockets(const char *dir, bool put)
{
    static char value[VALUE];
    const cairn_do put_it = {.kind = CAIRN_DO_PUT, .key = "bench", .value = value, .bytes = VALUE};
    asker askers[MANY];
    cairn_storage storage = {.memory = NULL};
    cairn_response response;
    uint64_t count = 0;
    int set = epoll_create1(0);

    for (uint32_t i = 0; i < MANY; i++) {
        struct epoll_event event = {.events = EPOLLIN, .data.u32 = i};

        askers[i] = (asker){
            .fd = cairn_local_connect_rank(dir, i % 3, NULL),
            .question = {.op = CAIRN_OP_OPEN, .ttl = 10.0, .nonce = (uint64_t)getpid() << 32 | (uint64_t)rand()}};
        if (askers[i].fd < 0 || fcntl(askers[i].fd, F_SETFL, 0) != 0) {
            die("connecting");
        }
        (void)epoll_ctl(set, EPOLL_CTL_ADD, askers[i].fd, &event);
        if (put) {
            ask_socket(&askers[i]);
            while (!hear_socket(&askers[i], &response, &storage)) {
            }
        }
        askers[i].question = put ? (cairn_question){.op = CAIRN_OP_TXN,
                                                    .session = response.number,
                                                    .txn = {.then = &put_it, .then_count = 1}}
                                 : (cairn_question){.op = CAIRN_OP_READ, .key = "bench"};
    }
    double begin = bench_now();
    double now = begin;
    for (unsigned i = 0; i < MANY; i++) {
        askers[i].question.sequence = askers[i].question.acknowledged = put ? 1 : 0;
        ask_socket(&askers[i]);
    }
    while (now - begin < SECONDS) {
        struct epoll_event events[MANY];
        int ready = epoll_wait(set, events, MANY, 1000);

        for (int i = 0; i < ready; i++) {
            asker *a = &askers[events[i].data.u32];

            if (hear_socket(a, &response, &storage)) {
                count++;
                a->question.sequence += put ? 1 : 0;
                a->question.acknowledged = a->question.sequence;
                ask_socket(a);
            }
        }
        now = bench_now();
    }
    for (unsigned i = 0; i < MANY; i++) {
        (void)close(askers[i].fd);
        free(askers[i].frame.data);
        free(askers[i].got.data);
    }
    cairn_storage_free(&storage);
    (void)close(set);
    return (double)count / (now - begin);
}

/* ---------------------------------------------------------------- event streams */

/* MANY clients listen for changes of the key "bench". */
static void listen_to_events(const struct sockaddr_in *server, const char *token, int fds[MANY])
{
    char head[1024];
    char text[4096];
    int length =
        snprintf(head, sizeof head,
                 "GET /v1/events?prefix=bench HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer %s\r\n\r\n", token);

    for (unsigned i = 0; i < MANY; i++) {
        fds[i] = socket(AF_INET, SOCK_STREAM, 0);
        if (connect(fds[i], (const struct sockaddr *)server, sizeof *server) != 0 ||
            send(fds[i], head, (size_t)length, 0) != length) {
            die("listening");
        }
    }
    for (unsigned i = 0; i < MANY; i++) {
        size_t got = 0;

        do {
            ssize_t more = recv(fds[i], text + got, sizeof text - got - 1, 0);

            if (more <= 0) {
                die("listening");
            }
            got += (size_t)more;
            text[got] = '\0';
        } while (strstr(text, "follow") == NULL);
    }
}

/* Seconds from a PUT until all have heard of it. */
static double tell_all(const struct sockaddr_in *server, const char *put, const int fds[MANY])
{
    char text[4096];
    int fd = socket(AF_INET, SOCK_STREAM, 0);
    double begin = bench_now();

    if (connect(fd, (const struct sockaddr *)server, sizeof *server) != 0 || send(fd, put, strlen(put), 0) < 0) {
        die("a change");
    }
    for (unsigned i = 0; i < MANY; i++) {
        do {
            ssize_t more = recv(fds[i], text, sizeof text - 1, 0);

            if (more <= 0) {
                die("an event");
            }
            text[more] = '\0';
        } while (strstr(text, "event: put") == NULL);
    }
    double seconds = bench_now() - begin;
    (void)close(fd);
    return seconds;
}

#endif
