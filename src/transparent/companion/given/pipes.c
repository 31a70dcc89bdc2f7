/* Pipes. What has passed through one cannot be had again, so it goes through a copy in DIR, and the
 * program has a pipe of the companion's. The supervisor, which outlives a failure, connects the
 * copy with the caller's pipe (supervisor/stdin/further.h). */
#include "transparent/companion/given/parts.h"

#include "foundation/os/file.h"
#include "foundation/os/given_end.h"
#include "foundation/os/notify.h"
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

/* The program had closed this pipe before a rollback, so nothing will follow the copy. That is not
 * the end of the input, and a program that reads further must not take it for that. */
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
    inlet_move(in, context->tree, &context->error);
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

/* The bytes of the current block that are in the copy already. They stay at the start of `held`,
 * since a block that the copy has dropped can only be compared as a whole, by its checksum. */
static size_t head_bytes(const given_item *item)
{
    return item->state.position % CAIRN_INPUT_BLOCK_BYTES;
}

static bool holds_new_bytes(const given_item *item)
{
    return item->held.bytes > head_bytes(item);
}

/* The tree is examined after the bytes have been read, as for standard output. Bytes that are
 * written again after a rollback are compared with the copy. */
static void store(given_item *item, given_context *context)
{
    cairn_pack *const held = &item->held;
    const size_t head = head_bytes(item);

    if (!holds_new_bytes(item)) {
        held->bytes +=
            cairn_input_gather(item->inlet.connection.ours, (char *)held->data + head, STREAM_HELD_BYTES).bytes;
    }
    if (!holds_new_bytes(item) || (context->tree != NULL && cairn_tree_is_broken(context->tree))) {
        return;
    }
    cairn_error cause;
    const cairn_status status = cairn_input_copy_store(&item->inlet.feed.copy, (const char *)held->data, held->bytes,
                                                       item->state.position - head, false, &cause);

    if (status == CAIRN_E_STATE) {
        given_refuse(item, context,
                     "gets other bytes after a rollback than its reader has got: start a new run with --start-over, "
                     "and let the program write to a file");
    } else if (status != CAIRN_OK) {
        context->error = cause;
    }
    item->state.position += held->bytes - head;
    memmove(held->data, held->data + held->bytes - head_bytes(item), head_bytes(item));
    held->bytes = head_bytes(item);
    (void)cairn_given_ring(CAIRN_GIVEN_NEWS, 0);
}

/* One store takes what was held, and one all that a pipe can hold. */
static void drain_sink(given_item *item, given_context *context)
{
    for (int i = 0; i < 2 && context->error.status == CAIRN_OK; i++) {
        store(item, context);
    }
}

static void save_sink(given_item *item, given_context *context)
{
    (void)context;
    item->state.size = item->state.position;
    item->state.kept.bytes = 0;
    cairn_pack_bytes(&item->state.kept, item->held.data, head_bytes(item));
}

/* Drops what the reader has taken, if the disk is nearly full. Returns when to call it again. */
static double give_way(given_item *item)
{
    const cairn_input_copy *const copy = &item->inlet.feed.copy;
    cairn_spool *const spool = &item->inlet.spool;
    const uint64_t end =
        item->passed > 0 ? (uint64_t)item->passed / CAIRN_INPUT_BLOCK_BYTES * CAIRN_INPUT_BLOCK_BYTES : 0;

    if (cairn_spool_must_shrink(spool, copy->path, end) && cairn_dropped_set(copy->path, end)) {
        if (spool->start == 0) {
            cairn_notify(CAIRN_WARNING,
                         "the disk of the snapshots is nearly full, so Cairn keeps no copy of what is written to "
                         "descriptor %u. After a stop, a new reader cannot get that output",
                         item->state.number);
        }
        cairn_spool_drop(spool, copy->path, end);
    }
    return cairn_spool_due(spool, end);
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
        wait[0] = (struct pollfd){.fd = holds_new_bytes(item) ? -1 : *pipe, .events = POLLIN};
    }
    return fmin(give_way(item), holds_new_bytes(item) ? cairn_monotonic() + HELD_SECONDS : (double)INFINITY);
}

/* Older snapshots do not have these bytes. */
static void load_head(given_item *item, given_context *context)
{
    const cairn_pack *const kept = &item->state.kept;

    item->held.bytes = head_bytes(item);
    if (kept->bytes > 0 && kept->bytes == item->held.bytes) {
        memcpy(item->held.data, kept->data, kept->bytes);
    } else if (item->held.bytes > 0 && context->error.status == CAIRN_OK) {
        (void)cairn_input_copy_read(&item->inlet.feed.copy, item->state.position, (char *)item->held.data, &(size_t){0},
                                    &context->error);
    }
}

bool given_connect_sink(given_item *item, given_context *context)
{
    static const given_way way = {.serve = serve_sink, .drain = drain_sink, .save = save_sink};

    if (!is_given(item, context) ||
        cairn_pack_extend(&item->held, CAIRN_INPUT_BLOCK_BYTES + STREAM_HELD_BYTES) == NULL) {
        return false;
    }
    if (open_copy(item, context)->bytes < item->state.position) {
        given_refuse(item, context, "has lost its copy in the run directory: start a new run with --start-over");
    }
    const int64_t dropped = cairn_dropped_get(item->inlet.feed.copy.path);

    item->inlet.spool.start = dropped > 0 ? (uint64_t)dropped : 0;
    load_head(item, context);
    item->has_news = true;
    stream_open_pipe(&item->inlet.connection, false, &context->error);
    item->way = &way;
    return true;
}
