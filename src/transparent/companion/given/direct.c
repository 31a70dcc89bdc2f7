/* Descriptors through which Cairn moves no data.
 *
 * Many descriptors have only leaked from the caller, and Cairn cannot always tell. So one that cannot
 * be connected again does not prevent a rollback. A *trap* takes its place: a pipe or a socket with one
 * byte in it. If the program never touches that, its result is right, and otherwise the run ends. */
#include "transparent/companion/given/parts.h"

#include "foundation/base/fail.h"
#include "foundation/os/file.h"
#include "foundation/os/time.h"

#include <fcntl.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

#define TRAP_SECONDS 1.0

int given_counterpart(const given_item *item)
{
    const cairn_given *const given = cairn_given_find((int)item->state.number);

    return given != NULL && given->kind == item->state.kind ? given->fd : -1;
}

bool given_share(given_item *item, int fd)
{
    item->inlet.connection.theirs = fcntl(fd, F_DUPFD_CLOEXEC, 0);
    return item->inlet.connection.theirs >= 0;
}

void given_refuse(const given_item *item, given_context *context, const char *why)
{
    const char *const path = item->state.path;

    if (context->error.status == CAIRN_OK) {
        (void)cairn_fail(&context->error, CAIRN_E_MISMATCH, "descriptor %u of the command (%s) %s", item->state.number,
                         path, why);
    }
}

bool given_connect_stateless(given_item *item, given_context *context)
{
    if (context->is_first) {
        return given_share(item, given_counterpart(item));
    }
    item->inlet.connection.theirs = open(item->state.path, (int)item->state.flags | O_CLOEXEC | O_NOCTTY);
    return item->inlet.connection.theirs >= 0;
}

/* With an empty pipe, a make runs only as many jobs at once as it has tokens for. */
bool given_connect_jobserver(given_item *item, const given_item *other_end, given_context *context)
{
    if (given_share(item, given_counterpart(item))) {
        return true;
    }
    if (other_end != NULL) {
        return given_share(item, other_end->inlet.connection.ours);
    }
    stream_open_pipe(&item->inlet.connection, (item->state.flags & O_ACCMODE) == O_RDONLY, &context->error);
    return true;
}

/* ---------------------------------------------------------------- traps */

static int waiting_in(int fd)
{
    int bytes = 0;

    (void)ioctl(fd, FIONREAD, &bytes);
    return bytes;
}

static void check_trap(given_item *item, given_context *context)
{
    if (waiting_in(item->inlet.connection.theirs) == 1 && waiting_in(item->inlet.connection.ours) == 0) {
        return;
    }
    given_refuse(item, context,
                 item->state.kind == CAIRN_GIVEN_OTHER
                     ? "cannot be rolled back, and the program uses it: start a new run with --start-over"
                     : "is missing or has changed, and the program uses it: repeat the command with its redirections");
}

static double serve_trap(given_item *item, given_context *context, struct pollfd wait[static 2])
{
    (void)wait;
    check_trap(item, context);
    return cairn_monotonic() + cairn_aligned_pause(TRAP_SECONDS);
}

/* Only a pipe can be opened as /dev/fd/N, and only a socket has two directions. */
void given_connect_trap(given_item *item, given_context *context)
{
    static const given_way way = {.serve = serve_trap, .drain = check_trap};
    stream_connection *const c = &item->inlet.connection;
    int ends[2] = {-1, -1};

    stream_disconnect(c);
    if (item->state.kind == CAIRN_GIVEN_OTHER) {
        (void)socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends);
        *c = (stream_connection){ends[0], ends[1]};
    } else if (pipe2(ends, O_CLOEXEC) == 0) {
        c->theirs = stream_reopen(ends[0], O_RDWR);
        cairn_close(&ends[0]);
        cairn_close(&ends[1]);
    }
    if (write(c->ours >= 0 ? c->ours : c->theirs, "", 1) != 1) {
        stream_fail(&context->error, item->state.path, "replace it");
    }
    item->way = &way;
}
