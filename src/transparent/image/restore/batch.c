/* Sends orders to a loader (loader/orders.h). The contents of memory go through a pipe, into which
 * vmsplice lends the image's own pages, so that they are copied once and no right to trace is
 * needed. */
#include "foundation/base/fail.h"
#include "foundation/os/file.h"
#include "foundation/os/host/passing.h"
#include "foundation/os/time.h"
#include "transparent/image/restore/parts.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <unistd.h>

#define IN_FLIGHT_SECONDS 30.0

static bool fail(cairn_batch *batch, const char *step, int error_number)
{
    const bool is_lost = error_number == EPIPE || error_number == ECONNRESET;

    batch->status =
        is_lost ? cairn_fail(batch->error, CAIRN_E_PEER, "a process has ended while it was restored")
                : cairn_fail(batch->error, error_number == ENOMEM ? CAIRN_E_NOMEM : CAIRN_E_MISMATCH,
                             "the program cannot be restored on this host: %s: %s", step, strerror(error_number));
    return false;
}

static bool send_orders(cairn_batch *batch)
{
    struct msghdr message =
        CAIRN_PASS_MESSAGE(batch->orders, batch->order_count * sizeof *batch->orders, CAIRN_PASS_FDS(CAIRN_BATCH_FDS));
    const double deadline = cairn_attended() + IN_FLIGHT_SECONDS;

    cairn_pass_attach(&message, batch->fds, batch->fd_count);
    while (TEMP_FAILURE_RETRY(sendmsg(batch->socket, &message, MSG_NOSIGNAL)) < 0) {
        /* All ranks of a host share one limit on the descriptors that are on their way. */
        if (errno != ETOOMANYREFS || cairn_attended() > deadline) {
            return fail(batch, "cannot reach " CAIRN_LOADER_NAME, errno);
        }
        cairn_sleep(0.001);
    }
    return true;
}

/* Ends early when the loader has replied, which it then has with a failure. */
static bool send_data(cairn_batch *batch)
{
    struct pollfd events[] = {{.fd = batch->pipe[1], .events = POLLOUT}, {.fd = batch->socket, .events = POLLIN}};
    struct iovec *const end = batch->data + batch->data_count;

    for (struct iovec *data = batch->data; data < end && events[1].revents == 0;) {
        ssize_t sent = vmsplice(batch->pipe[1], data, (size_t)(end - data), SPLICE_F_NONBLOCK);

        if (sent < 0 && errno != EAGAIN) { /* some containers forbid it */
            sent = write(batch->pipe[1], data->iov_base, data->iov_len);
        }
        if (sent < 0 && (errno != EAGAIN || TEMP_FAILURE_RETRY(poll(events, 2, -1)) < 0)) {
            return fail(batch, "cannot send its memory", errno);
        }
        size_t done = sent > 0 ? (size_t)sent : 0;
        for (; data < end && done >= data->iov_len; data++) {
            done -= data->iov_len;
        }
        if (data < end) {
            *data = (struct iovec){(char *)data->iov_base + done, data->iov_len - done};
        }
    }
    return true;
}

static bool receive_reply(cairn_batch *batch, int socket, cairn_order_reply *reply, struct ucred *sender)
{
    struct msghdr message = CAIRN_PASS_MESSAGE(reply, sizeof *reply, CAIRN_PASS_SENDER);

    if (batch->status != CAIRN_OK) {
        return false;
    }
    const ssize_t got = TEMP_FAILURE_RETRY(recvmsg(socket, &message, 0));

    (void)cairn_pass_part(&message, SCM_CREDENTIALS, sender, sizeof *sender);
    return got == (ssize_t)sizeof *reply || fail(batch, "cannot hear " CAIRN_LOADER_NAME, got < 0 ? errno : EPIPE);
}

static bool pass_credentials(int socket, int is_on)
{
    return setsockopt(socket, SOL_SOCKET, SO_PASSCRED, &is_on, sizeof is_on) == 0;
}

bool cairn_batch_connect(cairn_batch *batch, int ends[2])
{
    ends[0] = ends[1] = -1;
    if (batch->status == CAIRN_OK &&
        (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) != 0 || !pass_credentials(ends[0], true))) {
        batch->status = cairn_fail_errno(batch->error, errno, CAIRN_LOADER_NAME, "cannot be started");
        cairn_close(&ends[0]);
        cairn_close(&ends[1]);
    }
    return batch->status == CAIRN_OK;
}

bool cairn_batch_greet(cairn_batch *batch, int socket, cairn_order_reply *reply, pid_t *pid)
{
    struct ucred sender = {0};

    if (!receive_reply(batch, socket, reply, &sender)) {
        return false;
    }
    *pid = sender.pid;
    return (sender.pid > 0 && pass_credentials(socket, false)) || fail(batch, "cannot find " CAIRN_LOADER_NAME, ESRCH);
}

bool cairn_batch_post(cairn_batch *batch)
{
    const bool ok = batch->status == CAIRN_OK && send_orders(batch) && send_data(batch);

    batch->order_count = batch->data_count = batch->fd_count = 0;
    return ok;
}

size_t cairn_batch_begin(cairn_batch *batch)
{
    const size_t count = batch->order_count;

    return count > 0 && cairn_batch_post(batch) ? count : 0;
}

bool cairn_batch_await(cairn_batch *batch, size_t count)
{
    cairn_order_reply reply = {0};

    if (count > 0 && receive_reply(batch, batch->socket, &reply, &(struct ucred){0}) && reply.result < 0) {
        return fail(batch, reply.index < count ? batch->steps[reply.index] : CAIRN_LOADER_NAME, (int)-reply.result);
    }
    return batch->status == CAIRN_OK;
}

bool cairn_batch_execute(cairn_batch *batch)
{
    return cairn_batch_await(batch, cairn_batch_begin(batch));
}

void cairn_batch_select(cairn_batch *batch, int socket)
{
    (void)cairn_batch_execute(batch);
    batch->socket = socket;
}

static void ensure_capacity(cairn_batch *batch)
{
    if (batch->order_count == CAIRN_BATCH_ORDERS) {
        (void)cairn_batch_execute(batch);
    }
}

void cairn_batch_add(cairn_batch *batch, const char *step, cairn_order order)
{
    ensure_capacity(batch);
    batch->steps[batch->order_count] = step;
    batch->orders[batch->order_count++] = order;
}

uint64_t cairn_batch_descriptor(cairn_batch *batch, int fd)
{
    ensure_capacity(batch);
    if (batch->fd_count == 0 || batch->fds[batch->fd_count - 1] != fd) {
        if (batch->fd_count == CAIRN_BATCH_FDS) {
            (void)cairn_batch_execute(batch);
        }
        batch->fds[batch->fd_count++] = fd;
    }
    return batch->fd_count - 1;
}

void cairn_batch_fill(cairn_batch *batch, uint64_t address, const void *data, size_t bytes)
{
    cairn_batch_add(batch, "cannot fill its memory", (cairn_order){CAIRN_ORDER_FILL, 0, {address, bytes}});
    struct iovec *last = batch->data_count > 0 ? &batch->data[batch->data_count - 1] : NULL;
    if (last != NULL && (const char *)last->iov_base + last->iov_len == data) {
        last->iov_len += bytes;
    } else {
        batch->data[batch->data_count++] = (struct iovec){(void *)data, bytes};
    }
}
