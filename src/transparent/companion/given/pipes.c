/* Pipes. What has passed through one cannot be had again, so it goes through a copy in DIR, and the
 * program has a pipe of the companion's. The supervisor, which outlives a failure, connects the
 * copy with the caller's pipe (supervisor/stdin/further.h). */
#include "transparent/companion/given/parts.h"

#include "foundation/os/file.h"
#include "foundation/os/given_end.h"
#include "foundation/os/time.h"
#include "foundation/rundir/stdin/arrival.h"

#include <math.h>
#include <sys/ioctl.h>
#include <unistd.h>

#define HELD_SECONDS 0.1 /* between two looks at a tree that has had a death */
#define TRAP_SECONDS 0.2 /* between two looks at a pipe whose input has run out */

static cairn_input_copy *open_copy(given_item *item, given_context *context)
{
    cairn_input_copy *const copy = &item->inlet.feed.copy;

    cairn_input_copy_init_further(copy, context->dir, context->run, (int)item->state.number);
    (void)cairn_input_copy_refresh(copy, &context->error);
    return copy;
}

static bool is_given(const given_item *item, given_context *context)
{
    if (given_counterpart(item) < 0 && item->state.position > 0) {
        given_refuse(item, context, "was in use, and is missing: repeat the command with its redirections");
    }
    return given_counterpart(item) >= 0;
}

/* ---------------------------------------------------------------- the program reads */

/* The program had closed this pipe before a rollback, so nothing will follow the copy. That is not the
 * end of the input, and a program that reads further must not take it for that. */
static bool has_run_out(const given_item *item)
{
    const cairn_input_feed *const feed = &item->inlet.feed;

    return cairn_given_has_ended((int)item->state.number) && !feed->copy.is_complete && feed->fed >= feed->copy.bytes;
}

/* The trap is set only in an empty pipe, so that no read takes it along with the last bytes. */
static void watch_trap(given_item *item, given_context *context)
{
    int unread = 0;

    if (ioctl(item->inlet.connection.theirs, FIONREAD, &unread) != 0 || unread > 0) {
        return;
    }
    if (item->has_trap) {
        given_refuse(item, context,
                     "had been closed by the program, which reads further after a rollback: repeat the command with "
                     "the same input");
        return;
    }
    item->has_trap = write(item->inlet.connection.ours, "", 1) == 1;
}

static double serve_source(given_item *item, given_context *context, struct pollfd wait[static 2])
{
    stream_inlet *const in = &item->inlet;
    const int64_t reported = in->feed.reported;

    if (has_run_out(item)) {
        watch_trap(item, context);
        return cairn_monotonic() + cairn_aligned_pause(TRAP_SECONDS);
    }
    if (item->has_news) {
        in->feed.look_at = 0;
    }
    inlet_move(in, &context->error);
    if (in->feed.reported != reported) {
        (void)cairn_given_ring(CAIRN_GIVEN_NEWS, 0);
    }
    wait[0] = (struct pollfd){.fd = isinf(inlet_due(in)) ? in->connection.ours : -1, .events = POLLOUT};
    return fmin(inlet_due(in), inlet_give_way(in, &context->error));
}

static void drain_source(given_item *item, given_context *context)
{
    const cairn_input_copy *const copy = &item->inlet.feed.copy;

    if (item->has_trap) {
        watch_trap(item, context);
    }
    item->state.position = item->has_trap ? item->inlet.feed.fed : inlet_position(&item->inlet, &context->error);
    if (item->state.position > 0 && copy->dir[0] != '\0') {
        (void)cairn_input_copy_report_taken(copy, item->state.position, &context->error);
    }
}

bool given_connect_source(given_item *item, given_context *context)
{
    static const given_way way = {.serve = serve_source, .drain = drain_source};

    if (item->state.number == STDIN_FILENO) {
        inlet_find(&item->inlet, context->dir, context->run, false);
        (void)cairn_given_ring(CAIRN_GIVEN_ALL_KEYS, 0);
    } else if (!open_copy(item, context)->is_complete && !is_given(item, context)) {
        return false;
    }
    item->inlet.has_input = item->inlet.may_drop = true;
    inlet_begin(&item->inlet, item->state.position, &context->error);
    item->way = &way;
    return true;
}

/* ---------------------------------------------------------------- the program writes */

/* The tree is examined after the bytes have been read, as for standard output. Bytes that are
 * written again after a rollback are compared with the copy. */
static void store(given_item *item, given_context *context)
{
    cairn_pack *const held = &item->held;

    if (held->bytes == 0) {
        held->bytes = cairn_input_gather(item->inlet.connection.ours, (char *)held->data, STREAM_HELD_BYTES).bytes;
    }
    if (held->bytes == 0 || (context->tree != NULL && cairn_tree_is_broken(context->tree))) {
        return;
    }
    cairn_error cause;
    const cairn_status status = cairn_input_copy_store(&item->inlet.feed.copy, (const char *)held->data, held->bytes,
                                                       item->state.position, false, &cause);

    if (status == CAIRN_E_STATE) {
        given_refuse(item, context,
                     "gets other bytes after a rollback than its reader has got: start a new run with --start-over, "
                     "and let the program write to a file");
    } else if (status != CAIRN_OK) {
        context->error = cause;
    }
    item->state.position += held->bytes;
    held->bytes = 0;
    (void)cairn_given_ring(CAIRN_GIVEN_NEWS, 0);
}

/* One store takes what was held, and one all that a pipe can hold. */
static void drain_sink(given_item *item, given_context *context)
{
    for (int i = 0; i < 2 && context->error.status == CAIRN_OK; i++) {
        store(item, context);
    }
}

static bool is_far_ahead(const given_item *item)
{
    return (int64_t)item->inlet.feed.copy.bytes >= item->passed + (int64_t)CAIRN_INPUT_AHEAD_BYTES;
}

static double serve_sink(given_item *item, given_context *context, struct pollfd wait[static 2])
{
    const cairn_input_copy *const copy = &item->inlet.feed.copy;
    struct pollfd reader = {.fd = given_counterpart(item)};
    int *const pipe = &item->inlet.connection.ours;
    const bool is_repeating = item->state.position < copy->bytes;

    if (!is_repeating && poll(&reader, 1, 0) > 0) { /* the reader has gone, and the program is to notice it */
        cairn_close(pipe);
        return INFINITY;
    }
    wait[1].fd = is_repeating ? -1 : reader.fd;
    if (item->has_news && is_far_ahead(item)) {
        item->passed = cairn_input_copy_taken(copy);
    }
    if (is_repeating || !is_far_ahead(item)) {
        store(item, context);
        wait[0] = (struct pollfd){.fd = item->held.bytes == 0 ? *pipe : -1, .events = POLLIN};
    }
    return item->held.bytes > 0 ? cairn_monotonic() + HELD_SECONDS : (double)INFINITY;
}

bool given_connect_sink(given_item *item, given_context *context)
{
    static const given_way way = {.serve = serve_sink, .drain = drain_sink};

    if (!is_given(item, context) || cairn_pack_extend(&item->held, STREAM_HELD_BYTES) == NULL) {
        return false;
    }
    item->held.bytes = 0;
    if (open_copy(item, context)->bytes < item->state.position) {
        given_refuse(item, context, "has lost its copy in the run directory: start a new run with --start-over");
    }
    item->has_news = true;
    stream_open_pipe(&item->inlet.connection, false, &context->error);
    item->way = &way;
    return true;
}
