/* Goal: an endpoint (transparent/fabric/endpoint.h) delivers each frame once and bulks by their
 * tags, ignores strangers, reports failures, and leaves the process without a thread or a handler.
 * Method: this process and a child that echoes, over loopback. With CAIRN_FABRIC_ADDRESS and
 * CAIRN_FABRIC set, they use another network. */
#include "foundation/base/array.h"
#include "foundation/base/text.h"
#include "foundation/os/time.h"
#include "support/unit.h"
#include "transparent/fabric/endpoint.h"
#include "transparent/fabric/serve.h"

#include <netinet/in.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#define CASES      4U
#define BUFFERS    8U
#define BULK_BYTES (512U << 10)
#define BULK_ID    1000U
#define TAG        ((1ULL << ENDPOINT_TAG_BITS) - 2)

static char text[ENDPOINT_TEXT_BYTES];
static char frames[BUFFERS][ENDPOINT_FRAME_MAX + 1], bulk[BULK_BYTES], sent[BULK_BYTES];
static endpoint_address own;
static endpoint_event events[4 * BUFFERS];
static size_t first_event, end_event;
static uint32_t open_sends, peer;

#ifdef __SANITIZE_ADDRESS__
/* libfabric does not free all that it has for connections. */
const char *__lsan_default_suppressions(void);
const char *__lsan_default_suppressions(void)
{
    return "leak:libfabric.so";
}
#endif

static endpoint_outcome call(endpoint_request request)
{
    request.version = ENDPOINT_VERSION;
    request.text = text;
    endpoint_serve(&request);
    open_sends = request.open_sends;
    end_event += request.count;
    return request.outcome;
}

static endpoint_outcome poll_once(void)
{
    endpoint_event *next = &events[end_event % CAIRN_COUNT_OF(events)];
    return call((endpoint_request){.operation = ENDPOINT_POLL, .data = next, .bytes = sizeof *next});
}

static endpoint_outcome post(endpoint_operation operation, void *data, size_t bytes, uint64_t id)
{
    const endpoint_request request = {
        .operation = operation, .rank = peer, .tag = TAG, .id = id, .data = data, .bytes = bytes};
    endpoint_outcome outcome;

    while ((outcome = call(request)) == ENDPOINT_BUSY) {
        if (poll_once() != ENDPOINT_DONE) {
            return ENDPOINT_FAILED;
        }
    }
    return outcome;
}

static void require(endpoint_outcome outcome)
{
    if (outcome != ENDPOINT_DONE) {
        (void)fprintf(stderr, "%s\n", text);
        abort();
    }
}

static endpoint_event await_event(void)
{
    while (first_event == end_event) {
        require(poll_once());
        cairn_sleep(first_event == end_event ? 1e-5 : 0);
    }
    return events[first_event++ % CAIRN_COUNT_OF(events)];
}

static void await_sends(void)
{
    while (open_sends > 0) {
        require(poll_once());
    }
}

static void post_frame(uint64_t id)
{
    require(post(ENDPOINT_RECEIVE, frames[id], ENDPOINT_FRAME_MAX, id));
}

/* A frame of one byte announces a bulk; one of two bytes makes the child stop reading. */
static _Noreturn void echo(void)
{
    for (;;) {
        const endpoint_event event = await_event();

        if (event.bytes == 1) {
            require(post(ENDPOINT_RECEIVE_BULK, bulk, sizeof bulk, BULK_ID));
        } else if (event.bytes == 2) {
            (void)raise(SIGSTOP);
        } else if (event.id == BULK_ID) {
            require(post(ENDPOINT_SEND_BULK, bulk, event.bytes, 0));
        } else {
            require(post(ENDPOINT_SEND, frames[event.id], event.bytes, 0));
        }
        await_sends();
        if (event.id != BULK_ID) {
            post_frame(event.id);
        }
    }
}

/* Exchanges the addresses over this socket. */
static void open_endpoint(int fd)
{
    endpoint_address other;

    first_event = end_event = 0;
    require(call((endpoint_request){.operation = ENDPOINT_OPEN, .rank = 2, .data = &own}));
    if (write(fd, &own, sizeof own) < 0 || read(fd, &other, sizeof other) != sizeof other) {
        abort();
    }
    require(call((endpoint_request){.operation = ENDPOINT_ADD, .rank = peer, .data = &other}));
    for (uint64_t id = 0; id < BUFFERS; id++) {
        post_frame(id);
    }
}

/* Each case has a child of its own. All are forked first, since verbs does not work after a
 * fork. */
static pid_t start_pair(void)
{
    static pid_t children[CASES];
    static int sockets[CASES][2];
    static size_t started;

    (void)setenv("CAIRN_FABRIC_ADDRESS", "127.0.0.1", false);
    CU_ASSERT_FATAL(endpoint_load(NULL) == CAIRN_OK);
    for (size_t i = 0; started == 0 && i < CASES; i++) {
        CU_ASSERT_FATAL(socketpair(AF_UNIX, SOCK_SEQPACKET, 0, sockets[i]) == 0);
        children[i] = fork();
        if (children[i] == 0) {
            (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
            (void)poll(&(struct pollfd){.fd = sockets[i][0], .events = POLLIN}, 1, -1);
            open_endpoint(sockets[i][0]);
            echo();
        }
        (void)close(sockets[i][0]);
    }
    peer = 1;
    open_endpoint(sockets[started][1]);
    for (size_t i = 0; i < sizeof sent; i++) {
        sent[i] = (char)(i % 251);
    }
    return children[started++];
}

static void end_pair(pid_t child)
{
    CU_ASSERT(call((endpoint_request){.operation = ENDPOINT_CLOSE}) == ENDPOINT_DONE);
    (void)kill(child, SIGKILL);
    (void)waitpid(child, NULL, 0);
}

/* Sends more frames than the child has buffers before it reads any answer. */
static void exchange_frames(void)
{
    static const size_t sizes[] = {3, ENDPOINT_COPIED_MAX, ENDPOINT_COPIED_MAX + 1, 9000, ENDPOINT_FRAME_MAX};
    const size_t count = 40;

    for (size_t i = 0; i < count; i++) {
        const size_t bytes = sizes[i % CAIRN_COUNT_OF(sizes)];
        char copied[ENDPOINT_COPIED_MAX];

        memcpy(copied, sent + i, sizeof copied);
        require(post(ENDPOINT_SEND, bytes <= sizeof copied ? copied : sent + i, bytes, 0));
        memset(copied, 0, sizeof copied);
    }
    uint64_t arrived = 0;

    while (arrived != (UINT64_C(1) << count) - 1) { /* a short frame may be complete before a long one */
        const endpoint_event event = await_event();
        const size_t i = (unsigned char)frames[event.id][0];

        CU_ASSERT_FATAL(i < count && (arrived >> i & 1U) == 0);
        arrived |= UINT64_C(1) << i;
        CU_ASSERT(event.bytes == sizes[i % CAIRN_COUNT_OF(sizes)]);
        CU_ASSERT(memcmp(frames[event.id], sent + i, event.bytes) == 0);
        post_frame(event.id);
    }
    await_sends();
}

static uint64_t handled_signals(void)
{
    uint64_t handled = 0;

    for (int number = 1; number < SIGRTMIN; number++) {
        struct sigaction action = {0};

        (void)sigaction(number, NULL, &action);
        handled |= (uint64_t)(action.sa_handler != SIG_DFL) << (unsigned)number;
    }
    return handled;
}

static void messages(void)
{
    const uint64_t handled = handled_signals();
    const pid_t child = start_pair();
    struct stat threads;

    (void)printf("(%s) ", text);
    exchange_frames();
    for (size_t bytes = 100; bytes <= BULK_BYTES; bytes = (bytes * 4) + 3) {
        require(post(ENDPOINT_RECEIVE_BULK, bulk, sizeof bulk, BULK_ID));
        require(post(ENDPOINT_SEND, sent, 1, 0));
        require(post(ENDPOINT_SEND_BULK, sent + 7, bytes, 0));
        const endpoint_event event = await_event();

        CU_ASSERT(event.id == BULK_ID && event.bytes == bytes && memcmp(bulk, sent + 7, bytes) == 0);
    }

    require(post(ENDPOINT_SEND, sent, ENDPOINT_FRAME_MAX + 1, 0));
    CU_ASSERT(await_event().bytes == 0); /* too long for the child's buffer */

    CU_ASSERT(stat("/proc/self/task", &threads) == 0 && threads.st_nlink == 3);
    CU_ASSERT(handled_signals() == handled);
    end_pair(child);
}

/* The port on which this process listens, or 0 if the provider does not use TCP. */
static struct sockaddr_in listening_address(void)
{
    for (int fd = 0; fd < 256; fd++) {
        struct sockaddr_in address = {0};
        int listens = 0;
        socklen_t bytes = sizeof listens, address_bytes = sizeof address;

        if (getsockopt(fd, SOL_SOCKET, SO_ACCEPTCONN, &listens, &bytes) == 0 && listens &&
            getsockname(fd, (struct sockaddr *)&address, &address_bytes) == 0 && address.sin_family == AF_INET) {
            return address;
        }
    }
    return (struct sockaddr_in){0};
}

static void strangers(void)
{
    const pid_t child = start_pair();
    const struct sockaddr_in address = listening_address();
    static const size_t sizes[] = {0, 1, 31, 4000};
    int sockets[2 * CAIRN_COUNT_OF(sizes)];

    CU_ASSERT(address.sin_port != 0 || !cairn_starts_with(text, "tcp"));
    for (size_t i = 0; address.sin_port != 0 && i < CAIRN_COUNT_OF(sockets); i++) {
        sockets[i] = socket(AF_INET, SOCK_STREAM, 0);
        CU_ASSERT(connect(sockets[i], (const struct sockaddr *)&address, sizeof address) == 0);
        CU_ASSERT(send(sockets[i], sent + i, sizes[i / 2], MSG_NOSIGNAL) >= 0);
        if (i % 2 == 0) {
            (void)close(sockets[i]);
        }
        exchange_frames();
    }
    for (size_t i = 1; address.sin_port != 0 && i < CAIRN_COUNT_OF(sockets); i += 2) {
        (void)close(sockets[i]);
    }
    exchange_frames();
    end_pair(child);
}

static void lost_peer(void)
{
    const pid_t child = start_pair();

    if (strstr(text, "ofi_rxm") != NULL) { /* it awaits the peer's answer for ever, which the caller has to notice */
        end_pair(child);
        return;
    }
    require(post(ENDPOINT_SEND, sent, 2, 0));
    await_sends();
    CU_ASSERT(waitpid(child, NULL, WUNTRACED) == child);
    for (int i = 0; i < 100; i++) { /* more than the sockets hold */
        require(post(ENDPOINT_SEND_BULK, sent, sizeof sent, 0));
    }
    CU_ASSERT(open_sends > 0);
    (void)kill(child, SIGKILL);
    while (poll_once() == ENDPOINT_DONE && open_sends > 0) {
        cairn_sleep(1e-3);
    }
    CU_ASSERT(cairn_starts_with(text, "a "));
    end_pair(child);
}

static void refusals(void)
{
    const pid_t child = start_pair();
    endpoint_address foreign = own;
    endpoint_request newer = {.version = ENDPOINT_VERSION + 1, .operation = ENDPOINT_POLL, .text = text};

    foreign.bytes[0] = '?';
    CU_ASSERT(call((endpoint_request){.operation = ENDPOINT_ADD, .data = &foreign}) == ENDPOINT_FAILED);
    CU_ASSERT(call((endpoint_request){.operation = ENDPOINT_ADD, .rank = 2, .data = &own}) == ENDPOINT_FAILED);
    CU_ASSERT(call((endpoint_request){.operation = ENDPOINT_SEND, .data = sent, .bytes = 1}) == ENDPOINT_FAILED);
    endpoint_serve(&newer);
    CU_ASSERT(newer.outcome == ENDPOINT_FAILED);
    end_pair(child);
    CU_ASSERT(poll_once() == ENDPOINT_FAILED);
    (void)setenv("CAIRN_FABRIC", "sockets", true);
    CU_ASSERT(call((endpoint_request){.operation = ENDPOINT_OPEN, .rank = 2, .data = &own}) == ENDPOINT_FAILED);
    CU_ASSERT(strstr(text, "no suitable provider named sockets") != NULL);
    (void)setenv("CAIRN_FABRIC", "tcp", true);
    (void)setenv("FI_TCP_IFACE", "absent0", true);
    CU_ASSERT(endpoint_load(NULL) == CAIRN_OK);
    CU_ASSERT(call((endpoint_request){.operation = ENDPOINT_OPEN, .rank = 2, .data = &own}) == ENDPOINT_FAILED);
    CU_ASSERT(cairn_starts_with(text, "FI_TCP_IFACE=absent0"));
}

UNIT_MAIN("endpoint", {"messages", messages}, {"strangers", strangers}, {"a lost peer", lost_peer},
          {"refusals", refusals})
