/* Goal: an endpoint (transparent/fabric/endpoint.h) delivers each frame once and bulks by their
 * tags, ignores strangers, reports failures, and leaves the process without a thread or a handler.
 * It registers memory once, and only where the provider asks for that.
 * Method: this process and a child that echoes, over loopback. With CAIRN_FABRIC_ADDRESS and
 * CAIRN_FABRIC set, they use another network. endpoint/strict.h counts the registrations. */
#include "endpoint/strict.h"
#include "foundation/base/array.h"
#include "foundation/base/text.h"
#include "foundation/os/time.h"
#include "support/unit.h"
#include "transparent/fabric/endpoint.h"
#include "transparent/fabric/serve.h"

#include <netinet/in.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#define CASES      6U
#define RANKS      8U /* all but rank 0 have the address of the other process */
#define BUFFERS    8U
#define BULK_BYTES (512U << 10)
#define BULK_ID    1000U
#define TAG        ((1ULL << ENDPOINT_TAG_BITS) - 2)

static char text[ENDPOINT_TEXT_BYTES];
static char frames[BUFFERS][ENDPOINT_FRAME_MAX + 1], bulk[BULK_BYTES], sent[BULK_BYTES];
static endpoint_address own;
static endpoint_event events[4 * BUFFERS];
static size_t first_event, end_event;
static uint32_t open_sends, peer, lost_rank;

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
    lost_rank = request.rank;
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

    if (strict.is_on) {
        (void)setenv("CAIRN_FABRIC", "tcp", true);
    }
    first_event = end_event = 0;
    require(call((endpoint_request){.operation = ENDPOINT_OPEN, .rank = RANKS, .data = &own}));
    if (write(fd, &own, sizeof own) < 0 || read(fd, &other, sizeof other) != sizeof other) {
        abort();
    }
    for (uint32_t rank = peer; rank < RANKS; rank++) {
        require(call((endpoint_request){.operation = ENDPOINT_ADD, .rank = rank, .data = &other}));
    }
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
            if (read(sockets[i][0], &strict.is_on, sizeof strict.is_on) <= 0) {
                abort();
            }
            open_endpoint(sockets[i][0]);
            echo();
        }
        (void)close(sockets[i][0]);
    }
    peer = 1;
    CU_ASSERT_FATAL(write(sockets[started][1], &strict.is_on, sizeof strict.is_on) > 0);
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

static void exchange_bulk(size_t bytes)
{
    memset(bulk, 0, sizeof bulk);
    require(post(ENDPOINT_RECEIVE_BULK, bulk, sizeof bulk, BULK_ID));
    require(post(ENDPOINT_SEND, sent, 1, 0));
    require(post(ENDPOINT_SEND_BULK, sent + sizeof sent - bytes, bytes, 0));
    const endpoint_event event = await_event();

    CU_ASSERT(event.id == BULK_ID && event.bytes == bytes && memcmp(bulk, sent + sizeof sent - bytes, bytes) == 0);
}

static void messages(void)
{
    const uint64_t handled = handled_signals();
    const pid_t child = start_pair();
    struct stat threads;

    (void)printf("(%s) ", text);
    exchange_frames();
    for (size_t bytes = 100; bytes <= BULK_BYTES; bytes = (bytes * 4) + 3) {
        exchange_bulk(bytes);
    }

    require(post(ENDPOINT_SEND, sent, ENDPOINT_FRAME_MAX + 1, 0));
    CU_ASSERT(await_event().bytes == 0); /* too long for the child's buffer */

    CU_ASSERT(stat("/proc/self/task", &threads) == 0 && threads.st_nlink == 3);
    CU_ASSERT(handled_signals() == handled);
    end_pair(child);
}

/* From here on, both processes have the strict provider, over TCP. */
static pid_t start_strict_pair(void)
{
    strict = (strict_state){.is_on = true};
    return start_pair();
}

static void registrations(void)
{
    const pid_t child = start_strict_pair();
    const size_t pinned = strict.pinned;

    exchange_frames();
    for (size_t i = 0; i < 40; i++) {
        exchange_bulk(BULK_BYTES - (i * 11000));
    }
    CU_ASSERT(strict.registrations == 1);
    CU_ASSERT(strict.pinned == pinned && pinned < (15U << 20U));
    end_pair(child);
    CU_ASSERT(strict.pinned == 0);
}

/* Sends the longest frames without a poll, so that none is complete. Returns their number. */
static size_t send_until_busy(uint32_t rank, size_t first)
{
    size_t next = first;

    while (call((endpoint_request){
               .operation = ENDPOINT_SEND, .rank = rank, .data = sent + next, .bytes = ENDPOINT_FRAME_MAX}) ==
           ENDPOINT_DONE) {
        next++;
    }
    return next - first;
}

/* No receiver can take the space of all, and a message that finds none is registered alone. */
static void full_pool(void)
{
    static const size_t accepted[RANKS] = {0, 31, 31, 31, 31, 4, 1, 1};
    const pid_t child = start_strict_pair();
    const size_t pinned = strict.pinned;
    bool has_arrived[251] = {false};
    size_t count = 0;

    exchange_frames();
    for (uint32_t rank = 1; rank < RANKS; rank++) {
        CU_ASSERT_FATAL(send_until_busy(rank, count) == accepted[rank]);
        count += accepted[rank];
    }
    CU_ASSERT(strict.registrations == 3);
    for (; count > 0; count--) {
        const endpoint_event event = await_event();
        const size_t i = (unsigned char)frames[event.id][0];

        CU_ASSERT(!has_arrived[i] && memcmp(frames[event.id], sent + i, ENDPOINT_FRAME_MAX) == 0);
        has_arrived[i] = true;
        post_frame(event.id);
    }
    await_sends();
    for (uint64_t tag = 0; tag < 8; tag++) { /* these never arrive */
        require(call(
            (endpoint_request){.operation = ENDPOINT_RECEIVE_BULK, .tag = tag, .data = bulk, .bytes = sizeof bulk}));
    }
    exchange_bulk(BULK_BYTES);
    CU_ASSERT(strict.registrations == 4 && strict.pinned == pinned);
    require(post(ENDPOINT_RECEIVE_BULK, bulk, sizeof bulk, BULK_ID));
    end_pair(child);
    CU_ASSERT(strict.pinned == 0);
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
    endpoint_outcome outcome = ENDPOINT_DONE;

    while ((outcome = poll_once()) == ENDPOINT_DONE && open_sends > 0) {
        cairn_sleep(1e-3);
    }
    CU_ASSERT(outcome == ENDPOINT_LOST && lost_rank == peer && cairn_starts_with(text, "a "));
    while (open_sends > 0) {
        CU_ASSERT_FATAL(poll_once() != ENDPOINT_FAILED);
    }
    end_pair(child);
}

static void refusals(void)
{
    const pid_t child = start_pair();
    endpoint_address foreign = own;
    endpoint_request newer = {.version = ENDPOINT_VERSION + 1, .operation = ENDPOINT_POLL, .text = text};
    endpoint_request older = {.version = 1, .operation = ENDPOINT_ADD, .data = &foreign, .text = text};

    foreign.bytes[0] = '?';
    CU_ASSERT(call((endpoint_request){.operation = ENDPOINT_ADD, .data = &foreign}) == ENDPOINT_LOST);
    endpoint_serve(&older);
    CU_ASSERT(older.outcome == ENDPOINT_FAILED && strstr(text, "cannot reach") != NULL);
    CU_ASSERT(call((endpoint_request){.operation = ENDPOINT_ADD, .rank = RANKS, .data = &own}) == ENDPOINT_FAILED);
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
          {"registrations", registrations}, {"a full pool", full_pool}, {"refusals", refusals})
