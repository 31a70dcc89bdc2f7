#include "client/socket_client.h"

#include "client/socket_remote.h"
#include "os/durable.h"
#include "rundir/state.h"

#include <ctype.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#define PATIENCE_SECONDS     0.7 /* longer than an election; doubled with each process that is silent, up to 4 times */
#define PATIENCE_DOUBLES_MAX 2u
#define RETRY_SECONDS        0.05
#define READ_BYTES           (64u * 1024)
#define SET_EVENTS           (EPOLLIN | EPOLLRDHUP | EPOLLET)
#define LEFT_PAUSE_NS        20000000 /* all of them may have left */
#define LEADER_ID            0u       /* of the question who leads: no slot has it */
#define LEADER_SECONDS       1.0      /* between two of these */
#define NOBODY               UINT32_MAX

typedef struct question {
    bool open, patient, watch;
    uint64_t id;
    double sent;    /* on this connection */
    uint64_t sends; /* of the client, when it was put into `out` */
    cairn_pack request;
} question;

struct cairn_client {
    char dir[CAIRN_PATH_BYTES];
    int folder_fd, fd;
    uint32_t process; /* that is connected, or was last */
    bool reached, tried;
    bool remote;     /* dir is a URL */
    bool final;      /* and asking there makes no sense */
    unsigned silent; /* processes in a row that did not answer */
    uint64_t serial;
    uint64_t sends; /* calls of send() */
    question *questions;
    unsigned slots;
    bool ends; /* with its job: see cairn_client_open_wide */
    cairn_pack in, out;
    size_t taken; /* of `in`: frames that were given to the caller */
    size_t sent;  /* of `out` */
    double heard; /* when bytes came last */
    double stall; /* no question has waited for too long before this time */
    int set;      /* of cairn_client_join; -1: none */
    void *data;
    bool unread;     /* with a set: the socket may have more */
    bool blocked;    /* and the set tells when it takes more */
    bool seeks;      /* see cairn_client_seek_leader */
    double seeks_at; /* again */
    uint32_t leader; /* that was heard of, and is not asked yet; NOBODY: none */
    cairn_storage storage;
    char trouble[500];
};

double cairn_client_now(void)
{
    struct timespec t;

    clock_gettime(CLOCK_MONOTONIC, &t);
    return (double)t.tv_sec + (double)t.tv_nsec * 1e-9;
}

cairn_status cairn_client_open(cairn_client **out, const char *dir, cairn_error *error)
{
    return cairn_client_open_wide(out, dir, CAIRN_CLIENT_SLOTS, false, error);
}

cairn_status cairn_client_open_wide(cairn_client **out, const char *dir, unsigned slots, bool ends, cairn_error *error)
{
    cairn_client *c = calloc(1, sizeof *c);

    *out = NULL;
    if (c != NULL) {
        c->questions = calloc(slots, sizeof *c->questions);
    }
    if (c == NULL || c->questions == NULL) {
        free(c);
        return cairn_fail(error, CAIRN_E_NOMEM, "%s: a client", dir);
    }
    c->slots = slots;
    c->ends = ends;
    (void)snprintf(c->dir, sizeof c->dir, "%s", dir);
    c->fd = c->set = -1;
    c->leader = NOBODY;
    c->remote = cairn_remote_is_url(dir);
    c->folder_fd = c->remote ? -1 : open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (c->folder_fd < 0 && !c->remote) {
        int failed = errno;

        free(c->questions);
        free(c);
        return cairn_fail_errno(error, failed, dir, "open");
    }
    *out = c;
    return CAIRN_OK;
}

static void disconnect(cairn_client *c)
{
    if (c->fd >= 0) {
        close(c->fd);
    }
    c->fd = -1;
    c->in.bytes = c->out.bytes = 0;
    c->taken = c->sent = 0;
}

void cairn_client_close(cairn_client *c)
{
    if (c == NULL) {
        return;
    }
    disconnect(c);
    if (c->folder_fd >= 0) {
        close(c->folder_fd);
    }
    for (size_t i = 0; i < c->slots; i++) {
        free(c->questions[i].request.data);
    }
    free(c->questions);
    free(c->in.data);
    free(c->out.data);
    cairn_storage_free(&c->storage);
    free(c);
}

const char *cairn_client_trouble(const cairn_client *c)
{
    return c->trouble;
}

/* ---------------------------------------------------------------- questions */

/* Put a question, or that it is withdrawn, into `out`. */
static void queue_frame(cairn_client *c, uint64_t id, const cairn_pack *request)
{
    size_t bytes = request == NULL ? 0 : request->bytes;

    if (c->fd < 0) {
        return;
    }
    cairn_pack_u32(&c->out, (uint32_t)(CAIRN_SOCKET_ID + bytes));
    cairn_pack_u64(&c->out, id);
    cairn_pack_bytes(&c->out, request == NULL ? NULL : request->data, bytes);
}

static void ask_who_leads(cairn_client *c, double now)
{
    const cairn_question request = {.op = CAIRN_OP_STATUS};
    cairn_pack pack = {.data = NULL};

    c->seeks_at = now + LEADER_SECONDS;
    cairn_request_encode(&pack, &request);
    if (cairn_pack_ok(&pack)) {
        queue_frame(c, LEADER_ID, &pack);
    }
    free(pack.data);
}

static void send_question(cairn_client *c, question *q)
{
    q->sent = cairn_client_now();
    q->sends = c->sends;
    if (c->seeks && c->fd >= 0 && q->sent >= c->seeks_at) {
        ask_who_leads(c, q->sent);
    }
    if (!q->patient) {
        c->stall = fmin(c->stall, q->sent + PATIENCE_SECONDS);
    }
    queue_frame(c, q->id, &q->request);
}

void cairn_client_withdraw(cairn_client *c, unsigned slot)
{
    question *q = &c->questions[slot];

    if (q->open) {
        q->open = false;
        queue_frame(c, q->id, NULL);
    }
}

bool cairn_client_holds_back(const cairn_client *c, unsigned slot)
{
    return c->questions[slot].open && c->questions[slot].sends == c->sends;
}

cairn_status cairn_client_amend(cairn_client *c, unsigned slot, const cairn_question *request)
{
    question *q = &c->questions[slot];

    q->request.bytes = 0;
    cairn_request_encode(&q->request, request);
    return cairn_pack_ok(&q->request) ? CAIRN_OK : CAIRN_E_NOMEM;
}

cairn_status cairn_client_ask(cairn_client *c, unsigned slot, const cairn_question *request, bool patient)
{
    question *q = &c->questions[slot];

    cairn_client_withdraw(c, slot);
    if (cairn_client_amend(c, slot, request) != CAIRN_OK) {
        return CAIRN_E_NOMEM;
    }
    q->open = true;
    q->patient = patient;
    q->watch = request->op == CAIRN_OP_WATCH;
    q->id = ++c->serial * c->slots + slot;
    send_question(c, q);
    return cairn_pack_ok(&c->out) ? CAIRN_OK : CAIRN_E_NOMEM;
}

/* ---------------------------------------------------------------- connecting */

/* The processes that have a socket in DIR, in order; returns how many (at most `most`). */
static size_t list_processes(const cairn_client *c, uint32_t *list, size_t most)
{
    DIR *folder = opendir(c->dir);
    struct dirent *entry;
    size_t count = 0;

    while (folder != NULL && count < most && (entry = readdir(folder)) != NULL) {
        uint32_t process;

        if (cairn_socket_process(entry->d_name, &process)) {
            size_t at = count++;

            while (at > 0 && list[at - 1] > process) {
                list[at] = list[at - 1];
                at--;
            }
            list[at] = process;
        }
    }
    if (folder != NULL) {
        (void)closedir(folder);
    }
    return count;
}

static bool has_connected(cairn_client *c, int fd, uint32_t process)
{
    struct epoll_event event = {.events = SET_EVENTS, .data.ptr = c->data};

    if (c->set >= 0 && epoll_ctl(c->set, EPOLL_CTL_ADD, fd, &event) != 0) {
        (void)snprintf(c->trouble, sizeof c->trouble, "process %u: %s", process, strerror(errno));
        close(fd);
        return false;
    }
    c->fd = fd;
    c->process = process;
    c->reached = c->unread = true;
    c->blocked = false;
    for (size_t i = 0; i < c->slots; i++) {
        if (c->questions[i].open) {
            send_question(c, &c->questions[i]);
        }
    }
    return true;
}

/* -1: it cannot be reached. */
static int reach(cairn_client *c, uint32_t process)
{
    char name[CAIRN_SOCKET_NAME_BYTES];
    struct sockaddr_un address;
    cairn_error error;
    int fd;

    cairn_socket_name(name, process);
    if (cairn_socket_address(&address, c->folder_fd, c->dir, name, &error) != CAIRN_OK) {
        (void)snprintf(c->trouble, sizeof c->trouble, "%s", error.text);
        return -1;
    }
    fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0 || connect(fd, (const struct sockaddr *)&address, sizeof address) != 0) {
        if (!c->reached) { /* later a dead process is nothing special */
            (void)snprintf(c->trouble, sizeof c->trouble, "process %u: %s", process, strerror(errno));
        }
        if (fd >= 0) {
            close(fd);
        }
        return -1;
    }
    return fd;
}

static bool connect_to(cairn_client *c, uint32_t process)
{
    int fd = reach(c, process);

    return fd >= 0 && has_connected(c, fd, process);
}

/* Whatever is open is asked there again, as after the death of a process. */
static void go_to_leader(cairn_client *c)
{
    const uint32_t leader = c->leader;
    int fd = leader == NOBODY || leader == c->process ? -1 : reach(c, leader);

    c->leader = NOBODY;
    if (fd >= 0) { /* else it is on another host, say */
        disconnect(c);
        (void)has_connected(c, fd, leader);
    }
}

/* The next process that can be connected, in a circle from the one before. */
static bool connect_next(cairn_client *c)
{
    uint32_t list[512];
    size_t count = 0;
    size_t first = 0;

    if (c->remote) {
        int fd = cairn_remote_connect(c->dir, c->trouble, sizeof c->trouble, &c->final);

        return fd >= 0 && has_connected(c, fd, 0);
    }
    count = list_processes(c, list, sizeof list / sizeof list[0]);
    if (!c->tried && count > 0) {
        /* Not everybody asks process 0; but commands of one shell ask the same one, so that of a lazy table
         * each sees what the last one has written. */
        first = (size_t)getsid(0) % count;
    }
    while (c->tried && first < count && list[first] <= c->process) {
        first++;
    }
    c->tried = true;
    for (size_t i = 0; i < count; i++) {
        if (connect_to(c, list[(first + i) % count])) {
            return true;
        }
    }
    return false;
}

/* ---------------------------------------------------------------- waiting */

/* When the process that is asked has been silent for too long; infinite when nothing is asked that takes no time. */
static double stalls_at(const cairn_client *c)
{
    unsigned doubles = c->silent < PATIENCE_DOUBLES_MAX ? c->silent : PATIENCE_DOUBLES_MAX;
    double at = INFINITY;

    for (size_t i = 0; i < c->slots; i++) {
        const question *q = &c->questions[i];

        if (q->open && !q->patient) {
            /* A long answer that is coming in is no silence. */
            double since = c->in.bytes > c->taken ? fmax(q->sent, c->heard) : q->sent;

            at = fmin(at, since + PATIENCE_SECONDS * (double)(1u << doubles));
        }
    }
    return at;
}

/* The same, without a look at all questions if there is time. */
static double looks_at(cairn_client *c, double now)
{
    if (now >= c->stall) {
        c->stall = stalls_at(c);
    }
    return c->stall;
}

static void lose(cairn_client *c, const char *what)
{
    (void)snprintf(c->trouble, sizeof c->trouble, "process %u %s", c->process, what);
    disconnect(c);
}

/* Forget the frames that the caller has had. */
static void drop_taken(cairn_client *c)
{
    if (c->taken > 0) {
        memmove(c->in.data, c->in.data + c->taken, c->in.bytes - c->taken);
        c->in.bytes -= c->taken;
        c->taken = 0;
    }
}

void cairn_client_send(cairn_client *c)
{
    if (c->fd >= 0 && c->sent < c->out.bytes) {
        ssize_t sent = send(c->fd, c->out.data + c->sent, c->out.bytes - c->sent, MSG_NOSIGNAL);

        c->sends++;
        if (sent < 0 && errno != EAGAIN && errno != EINTR) {
            lose(c, "closed the connection");
            return;
        }
        c->sent += sent > 0 ? (size_t)sent : 0;
        if (c->sent == c->out.bytes) {
            c->sent = c->out.bytes = 0;
        }
        /* Only then: a Unix socket has this event whenever the other end has read. */
        if (c->set >= 0 && c->blocked != (c->out.bytes > 0)) {
            c->blocked = c->out.bytes > 0;
            struct epoll_event event = {.events = SET_EVENTS | (c->blocked ? EPOLLOUT : 0), .data.ptr = c->data};

            (void)epoll_ctl(c->set, EPOLL_CTL_MOD, c->fd, &event);
        }
    }
}

static void receive(cairn_client *c)
{
    drop_taken(c);
    uint8_t *at = cairn_pack_room(&c->in, READ_BYTES);
    ssize_t got = at == NULL ? -1 : recv(c->fd, at, READ_BYTES, 0);
    int failed = at == NULL ? ENOMEM : errno;

    if (at != NULL) {
        c->in.bytes -= READ_BYTES - (got > 0 ? (size_t)got : 0);
        c->heard = cairn_client_now();
    }
    c->unread = got == READ_BYTES || (got < 0 && failed == EINTR);
    if (got == 0 || (got < 0 && failed != EAGAIN && failed != EINTR)) {
        lose(c, "closed the connection");
    }
}

static void transfer(cairn_client *c, short events)
{
    cairn_client_send(c);
    if (c->fd >= 0 && (events & (POLLIN | POLLHUP | POLLERR)) != 0) {
        receive(c);
    }
}

static question *find_question(cairn_client *c, uint64_t id)
{
    question *q = &c->questions[id % c->slots];

    return q->open && q->id == id ? q : NULL;
}

static void hear_who_leads(cairn_client *c, const cairn_response *response)
{
    for (size_t i = 0; i < response->kv_count; i++) {
        const cairn_kv *kv = &response->kvs[i];

        if (strcmp(kv->key, "leader") == 0 && kv->bytes > 0 && isdigit(*(const unsigned char *)kv->value)) {
            c->leader = (uint32_t)strtoul(kv->value, NULL, 10);
        }
    }
}

/* The next frame that answers a question. */
static bool next_answer(cairn_client *c, unsigned *slot, cairn_response *response)
{
    for (;;) {
        cairn_unpack from = {.data = c->in.data + c->taken, .bytes = c->in.bytes - c->taken};
        uint32_t length = cairn_unpack_u32(&from);
        cairn_error error = {.text = ""};
        question *q;

        if (from.bad) {
            return false;
        }
        if (length < CAIRN_SOCKET_ID || length > CAIRN_SOCKET_ANSWER_MAX) {
            lose(c, "speaks another language");
            return false;
        }
        if (cairn_unpack_left(&from) < length) {
            return false;
        }
        c->taken += CAIRN_SOCKET_HEAD + length;
        uint64_t id = cairn_unpack_u64(&from);
        q = find_question(c, id);
        if (q == NULL && id != LEADER_ID) {
            continue; /* withdrawn */
        }
        if (cairn_response_decode(from.data + from.at, length - CAIRN_SOCKET_ID, response, &c->storage, &error) !=
            CAIRN_OK) {
            lose(c, "speaks another language");
            return false;
        }
        if (response->status == CAIRN_E_IO) {
            const struct timespec pause = {.tv_nsec = LEFT_PAUSE_NS};

            lose(c, "has left the service"); /* its log's disk failed, say: another one may do better */
            (void)nanosleep(&pause, NULL);
            return false;
        }
        if (q == NULL) {
            hear_who_leads(c, response);
            continue;
        }
        q->open = q->watch && response->status == CAIRN_OK;
        c->stall = c->silent > 0 ? 0.0 : c->stall; /* patience is short again */
        c->silent = 0;
        *slot = (unsigned)(q - c->questions);
        return true;
    }
}

/* One wait: until something comes, or `until`. */
static bool wait_once(cairn_client *c, double until, struct pollfd *others, size_t count)
{
    struct pollfd polls[8];
    double now = cairn_client_now();
    double milliseconds;
    bool more = false;

    cairn_client_send(c);
    until = fmin(until, c->fd < 0 ? now + RETRY_SECONDS : looks_at(c, now));
    milliseconds = ceil(fmin(fmax(until - now, 0.0), 3600.0) * 1000.0);
    count = count > 7 ? 7 : count;
    polls[0] = (struct pollfd){.fd = c->fd, .events = POLLIN};
    polls[0].events = (short)(POLLIN | (c->sent < c->out.bytes ? POLLOUT : 0));
    for (size_t i = 0; i < count; i++) {
        polls[i + 1] = others[i];
        polls[i + 1].revents = 0;
    }
    if (poll(polls, (nfds_t)(count + 1), (int)milliseconds) <= 0) {
        return false;
    }
    for (size_t i = 0; i < count; i++) {
        others[i].revents = polls[i + 1].revents;
        more = more || others[i].revents != 0;
    }
    if (c->fd >= 0 && polls[0].revents != 0) {
        transfer(c, polls[0].revents);
    }
    return more;
}

/* A job that holds DIR and is being restarted answers soon. */
static bool a_run_is_on(cairn_client *c)
{
    cairn_rundir_holder holder;

    if (c->remote) {
        return !c->final;
    }
    bool held = cairn_rundir_is_held(c->dir, false, &holder);
    if (held && !c->reached && holder.text[0] != '\0') {
        (void)snprintf(c->trouble, sizeof c->trouble, "held by %.100s, but no rank listens on this host", holder.text);
    }
    return held;
}

cairn_status cairn_client_wait(cairn_client *c, double until, struct pollfd *others, size_t count, unsigned *slot,
                               cairn_response *response)
{
    bool late = false;

    for (;;) {
        if (c->fd < 0 && !connect_next(c) && (c->ends || !c->reached) && !a_run_is_on(c)) {
            return CAIRN_E_NOT_FOUND;
        }
        if (c->in.failed || c->out.failed) {
            return CAIRN_E_NOMEM;
        }
        if (next_answer(c, slot, response)) {
            return CAIRN_OK;
        }
        if (late) {
            return CAIRN_E_TIMEOUT;
        }
        if (wait_once(c, until, others, count)) {
            return CAIRN_E_AGAIN;
        }
        double now = cairn_client_now();
        late = now >= until;
        if (c->fd >= 0 && now >= looks_at(c, now)) {
            c->silent++;
            lose(c, "does not answer");
        }
    }
}

/* ---------------------------------------------------------------- without waiting */

void cairn_client_join(cairn_client *c, int set, void *data)
{
    c->set = set;
    c->data = data;
}

void cairn_client_seek_leader(cairn_client *c)
{
    c->seeks = !c->remote;
}

void cairn_client_has_events(cairn_client *c)
{
    c->unread = true;
}

cairn_status cairn_client_turn(cairn_client *c, unsigned *slot, cairn_response *response)
{
    for (;;) {
        if (c->fd < 0 && !connect_next(c)) {
            return (c->ends || !c->reached) && !a_run_is_on(c) ? CAIRN_E_NOT_FOUND : CAIRN_E_TIMEOUT;
        }
        if (c->in.failed || c->out.failed) {
            return CAIRN_E_NOMEM;
        }
        if (next_answer(c, slot, response)) {
            return CAIRN_OK;
        }
        if (c->fd >= 0 && c->unread) {
            receive(c);
            continue;
        }
        if (c->fd >= 0 && c->leader != NOBODY) {
            go_to_leader(c);
        }
        double now = cairn_client_now();
        cairn_client_send(c);
        if (c->fd >= 0 && now < looks_at(c, now)) {
            return CAIRN_E_AGAIN;
        }
        if (c->fd >= 0) {
            c->silent++;
            lose(c, "does not answer");
        }
    }
}
