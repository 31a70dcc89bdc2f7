/* Decides the way of each write. One to a pipe, a socket or a device passes the filter. One to a
 * file passes if a grant counts it, and otherwise asks the journal for one.
 *
 * A thread remembers what its descriptors are for one epoch. Closing one needs no notice: its
 * number can be written to again only after a call that the filter stops, or after recvmsg here. */
#include "transparent/image/agent/writes/writes.h"

#include <fcntl.h>
#include <limits.h>
#include <pthread.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#define MEMORY_DEVICES 1 /* the major number of /dev/null */
#define REMEMBERED     64U
#define DESCRIPTOR_MAX (1 << 22)
/* A longer write takes so much longer than a stop that a grant would gain nothing. */
#define COUNTED_MAX (CAIRN_GRANT_RUN_BYTES / 4)

/* What a descriptor is, if not a file with the grant of this index. */
enum {
    UNCOUNTED_FILE = CAIRN_GRANTS,
    UNKNOWN,
    NO_FILE,
    NEVER_WAITS,
    OUTPUT /* plus the index of its gate */,
    APPENDS = 128 /* is added */
};

static bool is_enabled;

/* One word each, since a signal handler may write too: the epoch, the descriptor, what it is. */
static _Thread_local volatile uint64_t remembered[REMEMBERED];
/* The journal learns the result of a write from the thread's counters, at its next call. No write
 * may pass before that. */
static _Thread_local volatile bool owes_result;

ssize_t __write(int fd, const void *data, size_t bytes); // NOLINT(readability-identifier-naming): glibc's

/* A library between the agent and the C library, such as a profiler of files, must see all
 * writes. */
__attribute__((constructor)) static void start(void)
{
    const int error_number = errno;

    is_enabled = cairn_agent_attach() != NULL && CAIRN_NEXT(write) == CAIRN_NEXT(__write);
    if (is_enabled) {
        cairn_stdio_redirect();
    }
    errno = error_number;
}

/* Asking for times would make the kernel keep finer ones, which doubles the cost of a write. */
static unsigned examine(int fd, bool *is_lasting)
{
    struct statx about = {0};

    if (CAIRN_SYSTEM_CALL(SYS_statx, fd, "", AT_EMPTY_PATH | AT_STATX_DONT_SYNC, STATX_TYPE | STATX_INO | STATX_NLINK,
                          &about) != 0) {
        return UNKNOWN;
    }
    for (unsigned i = 0; i < CAIRN_OUTPUT_GATES && S_ISREG(about.stx_mode); i++) {
        const cairn_output_gate *gate = &cairn_self.control->output_gates[i];

        if (gate->inode == about.stx_ino && gate->device == makedev(about.stx_dev_major, about.stx_dev_minor)) {
            *is_lasting = true;
            return OUTPUT + i;
        }
    }
    if (!S_ISREG(about.stx_mode) || about.stx_nlink == 0) {
        *is_lasting = !S_ISREG(about.stx_mode); /* any process may give a file a name */
        return S_ISCHR(about.stx_mode) && about.stx_rdev_major == MEMORY_DEVICES ? NEVER_WAITS : NO_FILE;
    }
    const unsigned index = cairn_grant_find(makedev(about.stx_dev_major, about.stx_dev_minor), about.stx_ino);

    *is_lasting = true;
    return index + ((CAIRN_SYSTEM_CALL(SYS_fcntl, fd, F_GETFL) & O_APPEND) != 0 ? APPENDS : 0);
}

/* A child of vfork has descriptors of its own, but its parent's memory. */
static unsigned classify(int fd, cairn_write_moment *moment)
{
    volatile uint64_t *word = &remembered[(unsigned)fd % REMEMBERED];
    bool is_lasting = false;

    moment->interruptions = cairn_interruptions;
    moment->epoch = cairn_grants_epoch();
    const uint64_t key = moment->epoch << 16U | (unsigned)fd / REMEMBERED;
    const uint64_t found = *word;
    const bool is_stable = (moment->epoch & 1U) != 0;

    if (is_stable && found >> 8U == key) {
        return found & UINT8_MAX;
    }
    const unsigned kind = examine(fd, &is_lasting);

    if (!is_stable) {
        cairn_grants_miss(kind % APPENDS <= UNCOUNTED_FILE);
    } else if (is_lasting && CAIRN_SYSTEM_CALL(SYS_getpid) == cairn_self.pid &&
               cairn_interruptions == moment->interruptions) {
        *word = key << 8U | kind;
    }
    return kind;
}

static long pass(const cairn_write *call, uint64_t interruptions)
{
    int type;

    (void)pthread_setcanceltype(PTHREAD_CANCEL_ASYNCHRONOUS, &type); /* it may wait for ever */
    const long result = cairn_gate_write(call, CAIRN_MARK_PASS, interruptions);

    (void)pthread_setcanceltype(type, NULL);
    return result;
}

static bool has_size(int fd, uint64_t size)
{
    struct statx about = {0};

    return CAIRN_SYSTEM_CALL(SYS_statx, fd, "", AT_EMPTY_PATH | AT_STATX_DONT_SYNC, STATX_SIZE, &about) == 0 &&
           about.stx_size == size;
}

/* Counts the write and returns true if it is an append that may pass. Any process that shares the
 * open file may have moved its position, so the kernel is asked each time. */
static bool admit_output(unsigned index, const cairn_write *call)
{
    cairn_output_gate *const gate = &cairn_self.control->output_gates[index];
    volatile cairn_direct_progress *const progress = cairn_grants_progress(index);

    if (progress == NULL || call->number == SYS_pwrite64 || gate->passed + call->bytes > gate->allowed) {
        return false;
    }
    const uint64_t position = (uint64_t)CAIRN_SYSTEM_CALL(SYS_lseek, call->fd, 0, SEEK_CUR);
    const bool continues_last = position != 0 && position == gate->next_offset && !gate->checks_size;

    if (!continues_last && !has_size(call->fd, position)) {
        return false;
    }
    const uint64_t from = gate->announced + atomic_fetch_add(&gate->passed, call->bytes);

    /* This store is relaxed, since a thread that misses it only asks for the size. */
    atomic_store_explicit(&gate->next_offset, position + call->bytes, memory_order_relaxed);
    progress->from = from;
    progress->to = from + call->bytes;
    return true;
}

/* A write that is stopped is made here too, since the owner must learn of a full disk. */
static long write_output(unsigned index, const cairn_write *call, uint64_t interruptions)
{
    cairn_output_gate *const gate = &cairn_self.control->output_gates[index];
    const bool passes = admit_output(index, call);
    const long result = cairn_gate_write(call, passes ? CAIRN_MARK_PASS : CAIRN_MARK_ASK, interruptions);

    if (passes && result == CAIRN_NOT_MADE) { /* it will be made again, and be counted then */
        gate->passed -= call->bytes;
    }
    if (result == -ENOSPC || result == -EDQUOT) {
        gate->failure = (int32_t)-result;
    }
    return result == CAIRN_GRANT_OPENED ? CAIRN_NOT_MADE : result;
}

static bool is_countable(const cairn_write *call)
{
    return call->bytes > 0 && call->bytes <= COUNTED_MAX;
}

static long write_unseen(const cairn_write *call, bool has_asked, unsigned *kind)
{
    cairn_write_moment moment = {.has_asked = has_asked};
    const unsigned found = classify(call->fd, &moment);

    *kind = found % APPENDS;
    moment.appends = found >= APPENDS;
    if (owes_result) {
        return CAIRN_NOT_MADE;
    }
    if (*kind == NO_FILE) {
        return pass(call, moment.interruptions);
    }
    pthread_testcancel();
    if (*kind >= OUTPUT) {
        return write_output(*kind - OUTPUT, call, moment.interruptions);
    }
    if (*kind == NEVER_WAITS) {
        return cairn_gate_write(call, CAIRN_MARK_PASS, moment.interruptions);
    }
    if (*kind >= UNCOUNTED_FILE || !is_countable(call)) {
        return CAIRN_NOT_MADE;
    }
    const long result = cairn_grant_write(*kind, call, moment);

    owes_result = result != CAIRN_NOT_MADE && result != (long)call->bytes;
    return result;
}

static long ask(const cairn_write *call, unsigned *kind)
{
    pthread_testcancel();
    const long result = cairn_gate_write(call, CAIRN_MARK_ASK, cairn_interruptions);

    if (result != CAIRN_GRANT_OPENED) {
        owes_result = true;
        return result;
    }
    owes_result = false;
    return write_unseen(call, true, kind);
}

bool cairn_write_try(const cairn_write *call, long *result)
{
    unsigned kind = UNKNOWN;

    if (!is_enabled || call->fd < 0 || call->fd >= DESCRIPTOR_MAX) {
        return false;
    }
    *result = write_unseen(call, false, &kind);
    if (*result == CAIRN_NOT_MADE && kind <= UNCOUNTED_FILE && is_countable(call) && cairn_grants_are_mapped()) {
        *result = ask(call, &kind);
    }
    if (*result == CAIRN_NOT_MADE) {
        owes_result = kind < NO_FILE;
    }
    return *result != CAIRN_NOT_MADE;
}

/* ---------------------------------------------------------------- the wrappers */

static bool try_bytes(long number, int fd, const struct iovec *part, off_t offset, long *result)
{
    return cairn_write_try(&(cairn_write){number, fd, part, 1, offset, part->iov_len}, result);
}

/* After a system call the processor mispredicts each return, so there is only one more. */
__attribute__((flatten)) CAIRN_WRAPPER ssize_t write(int fd, const void *data, size_t bytes)
{
    long result;

    return try_bytes(SYS_write, fd, &(struct iovec){(void *)data, bytes}, 0, &result)
               ? cairn_agent_result(result)
               : CAIRN_NAMED(SYS_write, fd, data, CAIRN_NEXT(write)(fd, data, bytes));
}

CAIRN_WRAPPER ssize_t pwrite64(int fd, const void *data, size_t bytes, off64_t offset)
{
    long result;

    return try_bytes(SYS_pwrite64, fd, &(struct iovec){(void *)data, bytes}, offset, &result)
               ? cairn_agent_result(result)
               : CAIRN_NEXT(pwrite64)(fd, data, bytes, offset);
}

CAIRN_WRAPPER ssize_t pwrite(int fd, const void *data, size_t bytes, off_t offset) __attribute__((alias("pwrite64")));

CAIRN_WRAPPER ssize_t writev(int fd, const struct iovec *parts, int count)
{
    cairn_write call = {.number = SYS_writev, .fd = fd, .parts = parts, .count = count};
    const bool is_valid = count > 0 && count <= IOV_MAX && cairn_is_readable(parts, (size_t)count * sizeof *parts);
    long result;

    for (int i = 0; is_valid && i < count; i++) {
        call.bytes += parts[i].iov_len < INT32_MAX ? parts[i].iov_len : INT32_MAX;
    }
    return is_valid && cairn_write_try(&call, &result)
               ? cairn_agent_result(result)
               : CAIRN_NAMED(SYS_writev, fd, parts, CAIRN_NEXT(writev)(fd, parts, count));
}

/* The filter stops the other ways to receive a descriptor. */
CAIRN_WRAPPER ssize_t recvmsg(int fd, struct msghdr *message, int flags)
{
    const long rest[] = {(long)message, flags, 0};
    long result = CAIRN_NOT_MADE;
    int type;

    if (is_enabled) {
        (void)pthread_setcanceltype(PTHREAD_CANCEL_ASYNCHRONOUS, &type);
        result = cairn_gate_call(SYS_recvmsg, CAIRN_MARK_AGENT, fd, rest, cairn_interruptions);
        (void)pthread_setcanceltype(type, NULL);
    }
    if (result == CAIRN_NOT_MADE) {
        return CAIRN_NAMED(SYS_recvmsg, fd, message, CAIRN_NEXT(recvmsg)(fd, message, flags));
    }
    if (result >= 0 && message->msg_controllen > 0) {
        cairn_grants_advance();
    }
    return cairn_agent_result(result);
}
