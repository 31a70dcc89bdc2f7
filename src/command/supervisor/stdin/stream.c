#include "command/supervisor/stdin/stream.h"

#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/time.h"

#include <fcntl.h>
#include <inttypes.h>
#include <math.h>
#include <stdlib.h>
#include <unistd.h>

/* Between two looks at the job's position, or at a terminal from its background. */
#define PAUSE_SECONDS_MIN 0.002
#define PAUSE_SECONDS_MAX 0.2
#define PAUSE_SHARE       0.1 /* of the time since the last input */

/* Ctrl-C and a batch system also end the writer of a pipe, which is not the end of the input. Their
 * signal has this long to reach the supervisor too. */
#define SIGNAL_SECONDS 0.1

cairn_status cairn_input_stream_end(cairn_input_stream *stream, cairn_error *error)
{
    stream->source = NULL;
    if (stream->copy.is_complete) {
        return CAIRN_OK;
    }
    const cairn_status status = cairn_input_copy_end(&stream->copy, error);

    (void)cairn_given_ring(CAIRN_GIVEN_NEWS, 0);
    return status == CAIRN_OK ? cairn_sync_directory(stream->copy.dir, error) : status;
}

/* ---------------------------------------------------------------- from the source to the copy */

/* A pipe is consumed only when the job has shown that it reads. A launcher reads ahead of rank 0,
 * so there the job must have taken all that the pipe holds. */
static bool needs_more(const cairn_input_stream *stream)
{
    const uint64_t seen = cairn_input_source_seen(stream->source);

    if (seen < stream->copy.bytes || stream->copy.is_complete || stream->source->kind == CAIRN_SOURCE_FILE) {
        return true;
    }
    if (stream->source->is_exact && stream->source->kind == CAIRN_SOURCE_TERMINAL) {
        return true;
    }
    const int64_t reported = cairn_input_copy_taken(&stream->copy);
    const uint64_t taken = reported > 0 ? (uint64_t)reported : 0;

    if (stream->source->is_peeking) {
        return taken >= (stream->options->kind.saves_processes ? 1 : seen);
    }
    return seen < taken + CAIRN_INPUT_AHEAD_BYTES;
}

static cairn_status refuse_other_input(cairn_input_stream *stream, cairn_error *error)
{
    stream->origin = NULL;
    if (stream->copy.number > 0) {
        return cairn_fail(error, CAIRN_E_STATE,
                          "%s holds an unfinished run, but it has read other bytes from descriptor %d: give it the "
                          "same input, use another --dir, or discard the run with --start-over",
                          stream->options->dir, stream->copy.number);
    }
    if (stream->options->other_input && stream->options->kind.saves_processes) {
        cairn_console_print(stream->console, CAIRN_WARNING,
                            "the run in %s continues with the %" PRIu64 " bytes of its original input, and not with "
                            "this one",
                            stream->options->dir, stream->copy.bytes);
        return cairn_input_stream_end(stream, error);
    }
    return cairn_fail(error, CAIRN_E_STATE,
                      "%s holds an unfinished run, but it was started with different standard input: give it the same "
                      "input, use another --dir, or discard the run with --start-over",
                      stream->options->dir);
}

static bool is_exact_pipe(const cairn_input_source *source)
{
    return source != NULL && source->is_exact && source->is_peeking;
}

/* A further pipe may have leaked from a caller that reads it, which matters only if the job does too. */
cairn_status cairn_input_stream_consume(cairn_input_stream *stream, cairn_error *error)
{
    const int64_t taken = stream != NULL && is_exact_pipe(stream->origin) ? cairn_input_copy_taken(&stream->copy) : 0;

    if (taken <= 0) {
        return CAIRN_OK;
    }
    cairn_input_source *const source = stream->origin;
    const uint64_t end = (uint64_t)taken < stream->stored ? (uint64_t)taken : stream->stored;

    if (end > source->offset && !source->is_shared) {
        cairn_input_source_consume(source, (size_t)(end - source->offset));
    }
    return source->is_shared && stream->copy.number > 0
               ? cairn_fail(error, CAIRN_E_STATE,
                            "another process reads descriptor %d too, so both may have got the same bytes: give the "
                            "command a pipe of its own",
                            stream->copy.number)
               : CAIRN_OK;
}

/* Until the command ends, a pipe is consumed only for its writer's sake. A stopped command that is
 * repeated on the same pipe thus finds a short input again. */
static cairn_status make_space(cairn_input_stream *stream, cairn_error *error)
{
    return stream->source->is_full && !stream->source->has_ended ? cairn_input_stream_consume(stream, error) : CAIRN_OK;
}

static cairn_status store_arrived(cairn_input_stream *stream, cairn_error *error)
{
    cairn_input_source *const source = stream->source;

    stream->is_held_back = !is_exact_pipe(source) && source->is_full && source->bytes > 0 &&
                           stream->stored == cairn_input_source_seen(source) && !source->has_ended;
    if (stream->is_held_back && needs_more(stream)) {
        stream->is_held_back = false;
        cairn_input_source_move(source);
    }
    cairn_status status = cairn_input_source_look(source, error);
    const uint64_t seen = cairn_input_source_seen(source);

    source->wants_line = false;
    if (status != CAIRN_OK) {
        return status;
    }
    if (seen <= stream->stored) {
        return make_space(stream, error);
    }
    status = cairn_input_copy_store(&stream->copy, source->data + (stream->stored - source->offset),
                                    (size_t)(seen - stream->stored), stream->stored,
                                    source->kind == CAIRN_SOURCE_TERMINAL, error);
    stream->stored = seen;
    stream->moved_at = cairn_monotonic();
    stream->due = stream->feed.look_at = 0;
    if (status == CAIRN_OK) {
        (void)cairn_given_ring(CAIRN_GIVEN_NEWS, 0);
        return make_space(stream, error);
    }
    return status == CAIRN_E_STATE ? refuse_other_input(stream, error) : status;
}

/* A source that has given nothing at all counts as none. */
static cairn_status take_end(cairn_input_stream *stream, cairn_error *error)
{
    stream->feed.look_at = 0;
    if (stream->source->is_shared && stream->copy.number > 0) {
        stream->source = NULL;
        return CAIRN_OK;
    }
    if (stream->stored < stream->copy.bytes &&
        (stream->stored > 0 || stream->copy.number > 0 || !stream->copy.is_complete)) {
        return refuse_other_input(stream, error);
    }
    if (stream->source->is_shared) {
        cairn_console_print(stream->console, CAIRN_WARNING,
                            "another process reads the job's standard input, which ends for the job after %" PRIu64
                            " bytes; if the job needs none, use < /dev/null",
                            stream->copy.bytes);
    }
    return cairn_input_stream_end(stream, error);
}

cairn_status cairn_input_stream_start(cairn_input_stream *stream, cairn_error *error)
{
    cairn_status status = CAIRN_OK;

    for (bool has_more = stream->source != NULL; has_more;) {
        status = store_arrived(stream, error);
        has_more = status == CAIRN_OK && stream->source != NULL && stream->source->kind == CAIRN_SOURCE_FILE &&
                   !stream->source->has_ended;
    }
    return status == CAIRN_OK && stream->source != NULL && stream->source->has_ended ? take_end(stream, error) : status;
}

static cairn_status serve_source(cairn_input_stream *stream, bool is_interrupted, cairn_error *error)
{
    const double now = cairn_monotonic();

    stream->due = now + fmin(fmax(PAUSE_SHARE * (now - stream->moved_at), PAUSE_SECONDS_MIN), PAUSE_SECONDS_MAX);
    const cairn_status status = store_arrived(stream, error);
    if (status != CAIRN_OK || stream->source == NULL || !stream->source->has_ended) {
        return status;
    }
    if (stream->source->kind == CAIRN_SOURCE_TERMINAL) {
        return take_end(stream, error);
    }
    stream->ended_at = stream->ended_at > 0 ? stream->ended_at : now;
    stream->due = stream->ended_at + SIGNAL_SECONDS;
    if (is_interrupted) {
        stream->source = NULL;
    }
    return !is_interrupted && now >= stream->due ? take_end(stream, error) : CAIRN_OK;
}

/* ---------------------------------------------------------------- the monitor's loop */

int cairn_input_stream_open(cairn_input_stream *stream)
{
    int ends[2];

    cairn_close(&stream->pipe);
    if (pipe2(ends, O_CLOEXEC) != 0) {
        return -1;
    }
    (void)fcntl(ends[1], F_SETFL, O_NONBLOCK);
    stream->pipe = ends[1];
    cairn_input_feed_begin(&stream->feed, 0);
    return ends[0];
}

double cairn_input_stream_watch(const cairn_input_stream *stream, struct pollfd fds[static CAIRN_STREAM_FDS])
{
    const bool has_source = stream != NULL && stream->source != NULL;
    const bool has_pipe = stream != NULL && stream->pipe >= 0;
    const double feed_due = has_pipe ? cairn_input_feed_due(&stream->feed) : (double)INFINITY;

    fds[0] =
        (struct pollfd){.fd = has_source && !stream->is_held_back ? cairn_input_source_descriptor(stream->source) : -1,
                        .events = POLLIN};
    fds[1] = (struct pollfd){.fd = has_pipe && isinf(feed_due) ? stream->pipe : -1, .events = POLLOUT};
    return has_source ? fmin(stream->due, feed_due) : feed_due;
}

cairn_status cairn_input_stream_serve(cairn_input_stream *stream, const struct pollfd fds[static CAIRN_STREAM_FDS],
                                      bool is_interrupted, cairn_error *error)
{
    cairn_status status = CAIRN_OK;

    if (stream == NULL) {
        return CAIRN_OK;
    }
    if (stream->source != NULL && (fds[0].revents != 0 || cairn_monotonic() >= stream->due)) {
        status = serve_source(stream, is_interrupted, error);
    }
    if (status == CAIRN_OK && stream->pipe >= 0 &&
        (fds[1].revents != 0 || cairn_monotonic() >= cairn_input_feed_due(&stream->feed))) {
        status = cairn_input_feed_move(&stream->feed, &stream->pipe, error);
    }
    return status;
}

void cairn_input_stream_hear(cairn_input_stream *stream, cairn_given_message message)
{
    if (stream == NULL || stream->source == NULL) {
        return;
    }
    stream->due = 0;
    if (message.subject == CAIRN_GIVEN_LINE && message.value == stream->copy.bytes) {
        stream->source->wants_line = true;
    } else if (message.subject == CAIRN_GIVEN_ALL_KEYS && stream->source->kind == CAIRN_SOURCE_TERMINAL) {
        stream->source->is_exact = false;
    }
}

void cairn_input_stream_finish(const cairn_input_stream *stream)
{
    if (stream != NULL && stream->source != NULL && stream->stored < stream->copy.bytes) {
        cairn_console_print(stream->console, CAIRN_WARNING,
                            "the job has used the run's original input, of whose %" PRIu64 " bytes standard input has "
                            "repeated only %" PRIu64,
                            stream->copy.bytes, stream->stored);
    }
}

void cairn_input_stream_free(cairn_input_stream *stream)
{
    if (stream != NULL) {
        cairn_close(&stream->pipe);
        if (stream->origin != NULL && stream->origin->offset > 0) {
            stream->origin->consumed = stream->copy;
        } else {
            cairn_input_copy_close(&stream->copy);
        }
        cairn_input_copy_close(&stream->feed.copy);
        free(stream);
    }
}
