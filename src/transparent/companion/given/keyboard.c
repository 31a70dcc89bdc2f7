/* Standard input on a terminal. Typed text must come again after a rollback, so the program has a
 * pseudo-terminal that is filled from the copy in DIR. With EXTPROC that neither edits nor echoes,
 * which the user's terminal has done already.
 *
 * Text cannot be put back into a terminal. So the supervisor is asked for one line at a time, and
 * only while the program waits for one. The rest stays there for the shell or for a pager. */
#include "transparent/companion/given/parts.h"

#include "foundation/os/time.h"
#include "transparent/image/terminal.h"

#include <fcntl.h>
#include <math.h>
#include <sys/ioctl.h>
#include <termios.h>
#include <unistd.h>

#define LINE_BYTES 4095 /* what a terminal holds */
/* Between two looks at a program that has not wanted the waiting keys. */
#define PAUSE_SECONDS_MIN 0.005
#define PAUSE_SECONDS_MAX 0.2

/* poll waits for the bytes that the kernel has yet to move from the master. */
static int unread_in(int terminal)
{
    int bytes = 0;

    (void)poll(&(struct pollfd){.fd = terminal, .events = POLLIN}, 1, 0);
    (void)ioctl(terminal, FIONREAD, &bytes);
    return bytes;
}

static bool is_awaited(const stream_connection *c, const cairn_tree *tree)
{
    const cairn_terminal_state modes = cairn_terminal_state_of(c->ours);
    const bool reads_keys = (modes.local_modes & ICANON) == 0;

    if (unread_in(c->theirs) >= (reads_keys && modes.min_bytes > 1 ? (int)modes.min_bytes : 1)) {
        return false;
    }
    return reads_keys || (fcntl(c->theirs, F_GETFL) & O_NONBLOCK) != 0 ||
           fcntl(c->theirs, F_GETSIG) != CAIRN_TERMINAL_OFFER || cairn_terminal_has_reader(c->ours) ||
           (tree != NULL && stream_find_wait(tree, c->theirs) != STREAM_IS_IGNORED);
}

/* `stty sane` clears the flag. */
static void leave_editing_out(int terminal)
{
    struct termios modes;

    if (tcgetattr(terminal, &modes) == 0 && (modes.c_lflag & EXTPROC) == 0) {
        modes.c_lflag |= EXTPROC;
        (void)tcsetattr(terminal, TCSANOW, &modes);
    }
}

static size_t type(given_item *item, const char *keys, size_t bytes)
{
    leave_editing_out(item->inlet.connection.ours);
    item->offered_at = 0;
    const ssize_t written = write(item->inlet.connection.ours, keys, bytes);

    return written > 0 ? (size_t)written : 0;
}

/* Ctrl-D ends a read only if it comes alone. */
static void type_line(given_item *item, given_context *context)
{
    cairn_input_feed *const feed = &item->inlet.feed;
    const size_t start = feed->fed % CAIRN_INPUT_BLOCK_BYTES;
    size_t end = start + 1;
    size_t bytes = 0;

    if (cairn_input_copy_read(&feed->copy, feed->fed, feed->block, &bytes, &context->error) != CAIRN_OK) {
        return;
    }
    while (end < bytes && end - start < LINE_BYTES && feed->block[end] != CEOF && feed->block[end - 1] != CEOF &&
           feed->block[end - 1] != '\n' && feed->block[end - 1] != '\r') {
        end++;
    }
    const size_t typed = type(item, feed->block + start, end - start);

    feed->fed += typed;
    item->typed += typed;
}

/* The supervisor's relay passes a password on, so that it is not stored. */
static void answer(given_item *item, given_context *context)
{
    const cairn_input_feed *const feed = &item->inlet.feed;
    const bool is_secret = cairn_terminal_wants_secret(item->inlet.connection.ours);

    if (is_secret && tcgetpgrp(given_counterpart(item)) >= 0) {
        return;
    }
    if (feed->copy.is_complete && (is_secret || feed->fed >= feed->copy.bytes)) {
        (void)type(item, &(char){CEOF}, 1);
        item->typed = 0;
    } else if (feed->fed < feed->copy.bytes) {
        type_line(item, context);
    } else {
        (void)cairn_given_ring(CAIRN_GIVEN_LINE, feed->copy.bytes);
    }
}

/* A program that polls gets Ctrl-D again each time that it has taken one. */
static double serve_cut(given_item *item, given_context *context)
{
    if (unread_in(item->inlet.connection.theirs) == 0 &&
        inlet_watch_cut(&item->inlet, context->tree, &context->error)) {
        (void)type(item, &(char){CEOF}, 1);
        item->typed = 0;
    }
    return cairn_monotonic() + PAUSE_SECONDS_MAX;
}

static double serve(given_item *item, given_context *context, struct pollfd wait[static 2])
{
    cairn_input_feed *const feed = &item->inlet.feed;
    struct pollfd keys = {.fd = given_counterpart(item), .events = POLLIN};
    const double now = cairn_monotonic();

    if (item->has_news) {
        (void)cairn_input_copy_refresh(&feed->copy, &context->error);
    }
    if (inlet_is_at_cut(&item->inlet)) {
        return serve_cut(item, context);
    }
    (void)poll(&keys, 1, 0);
    if (feed->fed >= feed->copy.bytes && !feed->copy.is_complete && keys.revents != POLLIN) {
        wait[0] = (struct pollfd){.fd = keys.revents == 0 ? keys.fd : -1, .events = POLLIN};
        item->offered_at = 0;
        return INFINITY;
    }
    if (item->offered_at <= 0) {
        item->offered_at = now;
        (void)fcntl(item->inlet.connection.theirs, F_SETSIG, CAIRN_TERMINAL_OFFER);
    }
    const bool has_ended = feed->copy.is_complete && feed->fed >= feed->copy.bytes;

    if (has_ended ? unread_in(item->inlet.connection.theirs) == 0
                  : is_awaited(&item->inlet.connection, context->tree)) {
        answer(item, context);
    }
    return now +
           cairn_pause_after(item->offered_at > 0 ? now - item->offered_at : 0, PAUSE_SECONDS_MIN, PAUSE_SECONDS_MAX);
}

/* Neither a password nor the end of a complete copy is in the copy. */
static void save(given_item *item, given_context *context)
{
    const stream_connection *const c = &item->inlet.connection;
    const uint64_t unread = cairn_terminal_wants_secret(c->ours) ? 0 : (uint64_t)unread_in(c->theirs);

    (void)context;
    item->state.position = item->inlet.feed.fed - (unread < item->typed ? unread : item->typed);
    item->state.terminal = cairn_terminal_state_of(c->ours);
}

bool given_connect_keyboard(given_item *item, given_context *context)
{
    static const given_way way = {.serve = serve, .save = save};

    if (!stream_open_terminal(&item->inlet.connection)) {
        return false;
    }
    if (!context->is_first) {
        cairn_terminal_state_apply(&item->state.terminal, item->inlet.connection.theirs);
    }
    leave_editing_out(item->inlet.connection.ours);
    inlet_find(&item->inlet, context->dir, context->run, false);
    cairn_input_feed_begin(&item->inlet.feed, item->state.position);
    item->has_news = true;
    item->way = &way;
    return true;
}
