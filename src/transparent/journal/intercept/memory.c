/* The paths and the data of a stopped call are in the caller's memory, which the journal must read.
 * Yama may forbid that, so read_memory tries these ways in turn:
 *
 *   1. The process has *lent* its memory: it has opened /proc/self/mem, and has sent the descriptor
 *      to a socket of the journal. The journal asks for that when the process introduces itself
 *      (image/introduce.h).
 *   2. The journal reads the memory directly, which is the usual way.
 *   3. The tracer, which is attached to the process, opens the memory for the journal.
 *
 * A read may also leave a digest in channel->peeks. By those, restarts.c tells whether a restarted
 * call still has the same arguments. */
#include "transparent/journal/intercept/memory.h"

#include "foundation/arch/core.h"
#include "foundation/base/array.h"
#include "foundation/base/checksum.h"
#include "foundation/os/file.h"
#include "foundation/os/host/peek.h"
#include "transparent/image/introduce.h"

#include <errno.h>
#include <linux/kcmp.h>
#include <poll.h>
#include <unistd.h>

#define TRACER_MS 10000

/* ---------------------------------------------------------------- lent memory */

/* Opens the socket to which processes send their memory. The kernel chooses an abstract name for
 * it. Returns that name as a number, or 0. */
static uint64_t open_lending(jn_channel *channel)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    socklen_t bytes = sizeof address;
    uint64_t name = 0;

    if (channel->lending < 0) {
        channel->lending = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
        if (setsockopt(channel->lending, SOL_SOCKET, SO_PASSCRED, &(int){1}, sizeof(int)) != 0 ||
            bind(channel->lending, (struct sockaddr *)&address, sizeof address.sun_family) != 0) {
            cairn_close(&channel->lending);
        }
    }
    if (getsockname(channel->lending, (struct sockaddr *)&address, &bytes) == 0) {
        memcpy(&name, address.sun_path + 1, CAIRN_INTRODUCTION_NAME_BYTES);
    }
    return name;
}

/* ESRCH: the memory has ended, by an exit or an exec. */
static int read_file(int fd, uint64_t address, void *data, size_t bytes)
{
    const ssize_t got = cairn_pread_all(fd, data, bytes, address);

    if (got == (ssize_t)bytes) {
        return 0;
    }
    return got == 0 ? ESRCH : EFAULT;
}

static void forget(jn_channel *channel, size_t index)
{
    cairn_close(&channel->lent[index].fd);
    channel->lent[index] = channel->lent[--channel->lent_count];
}

/* Also forgets the earlier memory of this process, and that of the processes which have ended. */
static void add_lent(jn_channel *channel, pid_t process, int fd)
{
    for (size_t i = channel->lent_count; i-- > 0;) {
        if (channel->lent[i].process == process || read_file(channel->lent[i].fd, 0, &(char){0}, 1) == ESRCH) {
            forget(channel, i);
        }
    }
    jn_lent_memory *added = CAIRN_APPEND(channel->lent, channel->lent_count, channel->lent_capacity);

    if (added != NULL) {
        *added = (jn_lent_memory){process, fd};
    } else {
        cairn_close(&fd);
    }
}

/* Any user can reach an abstract socket, so the sender's user is checked. */
void jn_memory_receive(jn_channel *channel)
{
    while (channel->lending >= 0) {
        struct msghdr message = CAIRN_PASS_MESSAGE(&(char){0}, 1, CAIRN_PASS_SENDER + CAIRN_PASS_FDS(1));
        struct ucred sender = {.uid = (uid_t)-1};
        int fd = -1;

        if (recvmsg(channel->lending, &message, MSG_CMSG_CLOEXEC) < 0) {
            return;
        }
        (void)cairn_pass_part(&message, SCM_CREDENTIALS, &sender, sizeof sender);
        if (cairn_pass_take(&message, &fd, 1) == 1 && sender.uid == getuid()) {
            add_lent(channel, sender.pid, fd);
        } else {
            cairn_close(&fd);
        }
    }
}

/* Whether the thread has the memory of the process: as one of its threads, or as its child by
 * vfork. */
static bool shares_memory(pid_t process, pid_t thread)
{
    return syscall(SYS_tgkill, process, thread, 0) == 0 || syscall(SYS_kcmp, process, thread, KCMP_VM, 0, 0) == 0;
}

/* Returns an index, or lent_count. */
static size_t find_lent(const jn_channel *channel, pid_t thread)
{
    size_t i = 0;

    while (i < channel->lent_count && !shares_memory(channel->lent[i].process, thread)) {
        i++;
    }
    return i;
}

/* The answer to an introduction says where to lend the memory, and whom to allow to trace.
 *
 * Each denied read is a line in the kernel's log. So after the first denial, all processes are
 * asked to lend without a test.
 *
 * A process with another id than the journal sees is in a restore's PID namespace. It cannot name
 * the journal's process, and need not, since the journal's capabilities there satisfy Yama. */
bool jn_memory_answer(jn_channel *channel, const jn_call *call)
{
    const uint64_t address = call->arguments[2];

    if (!jn_is_request(call, CAIRN_INTRODUCTION) || channel->listener < 0) {
        return false;
    }
    const bool lends =
        address != 0 && (channel->lending >= 0 || cairn_peek(call->thread, address, &(char){0}, 1) == EPERM);
    const uint64_t name = lends ? open_lending(channel) : 0;
    const uint64_t tracer = call->arguments[1] == (uint64_t)call->thread ? (uint64_t)channel->opener : 0;

    (void)jn_channel_complete(channel, call, (int64_t)(name << CAIRN_INTRODUCTION_PID_BITS | tracer));
    return true;
}

/* ---------------------------------------------------------------- reading */

/* The tracer may be waiting for the journal to take a call, so its answer is not awaited for ever.
 * Returns a descriptor, or -1. */
static int borrow_from_tracer(jn_channel *channel, pid_t thread)
{
    struct msghdr message = CAIRN_PASS_MESSAGE(&(char){0}, 1, CAIRN_PASS_FDS(1));
    int fd = -1;

    if (channel->tracer_memory < 0 || send(channel->tracer_memory, &thread, sizeof thread, MSG_NOSIGNAL) < 0 ||
        poll(&(struct pollfd){.fd = channel->tracer_memory, .events = POLLIN}, 1, TRACER_MS) <= 0 ||
        recvmsg(channel->tracer_memory, &message, MSG_CMSG_CLOEXEC) <= 0) {
        cairn_close(&channel->tracer_memory);
    } else {
        (void)cairn_pass_take(&message, &fd, 1);
    }
    return fd;
}

static int read_memory(jn_channel *channel, pid_t thread, uint64_t address, void *data, size_t bytes)
{
    jn_memory_receive(channel);
    for (size_t i = find_lent(channel, thread); i < channel->lent_count; i = find_lent(channel, thread)) {
        const int failure = read_file(channel->lent[i].fd, address, data, bytes);

        if (failure != ESRCH) {
            return failure;
        }
        forget(channel, i);
    }
    int failure = cairn_peek(thread, address, data, bytes);
    int fd = -1;

    if (failure == EPERM) { /* the child of vfork that attaches has this process's memory */
        fd = shares_memory(channel->opener, thread) ? cairn_peek_open_own() : borrow_from_tracer(channel, thread);
    }
    failure = fd >= 0 ? read_file(fd, address, data, bytes) : failure;
    cairn_close(&fd);
    channel->was_denied |= failure == EPERM;
    return failure;
}

/* No read crosses the end of a page, since the string may end before a page that is not mapped. */
static int read_string(jn_channel *channel, pid_t thread, uint64_t address, char text[static CAIRN_PATH_BYTES])
{
    for (size_t done = 0; done < CAIRN_PATH_BYTES;) {
        const size_t in_page = CAIRN_PAGE_BYTES - ((address + done) % CAIRN_PAGE_BYTES);
        const size_t wanted = done == 0 ? 256 : CAIRN_PATH_BYTES - done; /* most paths are short */
        const size_t bytes = in_page < wanted ? in_page : wanted;
        const int failure = read_memory(channel, thread, address + done, text + done, bytes);

        if (failure != 0 || memchr(text + done, '\0', bytes) != NULL) {
            return failure;
        }
        done += bytes;
    }
    return EFAULT; /* too long, for the kernel too */
}

/* ---------------------------------------------------------------- what has been read */

typedef struct jn_peeked {
    uint64_t address, bytes, digest;
} jn_peeked;

/* Notes the digest of a read. Returns `failure`, which is the result of that read. */
static int add_peek(jn_peeks *peeks, uint64_t address, const void *data, size_t bytes, int failure)
{
    jn_peeked *added =
        peeks->is_complete && failure == 0 ? CAIRN_APPEND(peeks->items, peeks->count, peeks->capacity) : NULL;

    peeks->is_complete = added != NULL;
    if (added != NULL) {
        *added = (jn_peeked){address, bytes, cairn_digest_of(data, bytes).low};
    }
    return failure;
}

int jn_peek(jn_channel *channel, pid_t thread, uint64_t address, void *data, size_t bytes)
{
    return add_peek(&channel->peeks, address, data, bytes, read_memory(channel, thread, address, data, bytes));
}

int jn_peek_string(jn_channel *channel, pid_t thread, uint64_t address, char text[static CAIRN_PATH_BYTES])
{
    const int failure = read_string(channel, thread, address, text);

    return add_peek(&channel->peeks, address, text, failure == 0 ? strlen(text) + 1 : 0, failure);
}

bool jn_peeks_hold(jn_channel *channel, pid_t thread, const jn_peeks *peeks)
{
    bool holds = true;

    for (size_t i = 0; holds && i < peeks->count; i++) {
        const jn_peeked *peeked = &peeks->items[i];
        void *data = malloc(peeked->bytes + 1);

        holds = data != NULL && read_memory(channel, thread, peeked->address, data, peeked->bytes) == 0 &&
                cairn_digest_of(data, peeked->bytes).low == peeked->digest;
        free(data);
    }
    return holds;
}
