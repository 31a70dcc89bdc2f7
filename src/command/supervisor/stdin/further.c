#include "command/supervisor/stdin/further.h"

#include "command/start/facts.h"
#include "command/supervisor/output/consumers.h"
#include "command/supervisor/stdin/kinds.h"
#include "command/supervisor/waiter.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/given.h"
#include "foundation/os/given_end.h"
#include "foundation/os/proc.h"
#include "foundation/os/time.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/spool.h"
#include "foundation/scheduler/scheduler.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <math.h>
#include <sys/epoll.h>
#include <sys/stat.h>
#include <unistd.h>

#define SILENCE_MS 1000 /* of a pipe that is being compared, until the wait is explained */
#define SIGNAL_MS  100  /* between two looks for a signal, while a reader is awaited */

typedef struct further_pipe {
    struct further_pipe *next;
    const cairn_given *given;
    cairn_input_stream stream; /* a sink uses only its feed and its pipe */
    cairn_input_source source;
} further_pipe;

static further_pipe *pipes;
static int events = -1; /* an epoll set of them all */

static bool is_sink(const further_pipe *p)
{
    return p->given->kind == CAIRN_GIVEN_SINK;
}

static void watch(int fd, uint32_t event)
{
    (void)epoll_ctl(events, EPOLL_CTL_ADD, fd, &(struct epoll_event){.events = event | EPOLLET});
}

/* ---------------------------------------------------------------- the start */

/* `<(zcat a.gz)` and `<(zcat b.gz)` make the same command line, so the job is not launched before
 * the pipe has repeated all of the copy. */
static cairn_status compare(further_pipe *p, cairn_error *error)
{
    cairn_input_stream *const stream = &p->stream;
    const uint64_t known = stream->copy.bytes + stream->copy.is_complete;
    bool has_explained = false;
    cairn_status status;

    while ((status = cairn_input_stream_start(stream, error)) == CAIRN_OK && stream->source != NULL &&
           stream->stored < known) {
        if (poll(&(struct pollfd){.fd = p->source.writes, .events = POLLIN}, 1, SILENCE_MS) != 0) {
            continue;
        }
        if (p->source.is_full) { /* this pipe holds less than the first one did */
            cairn_input_source_move(&p->source);
        } else if (!has_explained) {
            has_explained = true;
            cairn_console_print(stream->console, CAIRN_NOTE,
                                "waiting for descriptor %d to repeat the %" PRIu64 " bytes that the run has got",
                                p->given->number, stream->copy.bytes);
        }
    }
    return status;
}

static cairn_status begin_source(further_pipe *p, cairn_error *error)
{
    cairn_input_copy *const copy = &p->stream.copy;

    if (cairn_input_copy_taken(copy) <= 0) { /* the job has seen nothing of an earlier pipe */
        (void)cairn_remove_tree(copy->dir, NULL);
    }
    cairn_input_source_open(&p->source, p->given->fd, CAIRN_SOURCE_PIPE);
    p->source.is_exact = true;
    p->stream.source = p->stream.origin = &p->source;
    watch(p->given->fd, EPOLLIN);
    cairn_status status = cairn_make_directories(copy->dir, error);

    if (status == CAIRN_OK) {
        status = cairn_input_copy_refresh(copy, error);
    }
    if (status == CAIRN_OK) {
        status = compare(p, error);
    }
    return status;
}

/* The reader gets all bytes again, which does harm if it has kept them. A batch job is not refused, as
 * for its standard output (output/pipe.h). */
static cairn_status check_reader(const further_pipe *p, const cairn_run_options *options, cairn_error *error)
{
    const uint64_t bytes = p->stream.feed.copy.bytes;
    const cairn_inexact finding = cairn_console_finding(p->stream.console, NULL, NULL);

    if (bytes == 0 || options->force || options->all_lines ||
        cairn_consumers_find(p->given->fd, &(cairn_pack){0}, 0) == CAIRN_LINES_MISSING) {
        return CAIRN_OK;
    }
    if (!cairn_scheduler_has_job()) {
        return cairn_fail(error, CAIRN_E_CORRUPT,
                          "descriptor %d would get its first %" PRIu64
                          " bytes again, and Cairn cannot tell whether its "
                          "reader has kept them. Remove what it has kept, and add --all-lines",
                          p->given->number, bytes);
    }
    cairn_inexact_record(&finding,
                         "descriptor %d has got its first %" PRIu64 " bytes again after a resume, and its reader "
                         "may have kept them, as with >>",
                         p->given->number, bytes);
    return CAIRN_OK;
}

/* The reader is a new one, which has probably begun its own output anew. A run without a snapshot
 * writes all of it again, and so does not need a copy that a full disk has shortened. */
static cairn_status begin_sink(further_pipe *p, const cairn_run *run, cairn_error *error)
{
    cairn_input_feed *const feed = &p->stream.feed;

    if (cairn_dropped_get(feed->copy.path) > 0 &&
        !cairn_run_has_snapshots(cairn_run_facts_of(run->options->dir, run->record))) {
        (void)cairn_remove_tree(feed->copy.dir, NULL);
    }
    const int64_t dropped = cairn_dropped_get(feed->copy.path);

    if (dropped > 0 && !run->options->force) {
        return cairn_fail(error, CAIRN_E_CORRUPT,
                          "the first %" PRId64 " bytes for descriptor %d were dropped when the disk was nearly full, "
                          "so its reader cannot get them: continue without them with --force, or use --start-over",
                          dropped, p->given->number);
    }
    cairn_status status = cairn_make_directories(feed->copy.dir, error);

    cairn_input_copy_forget_reader(&feed->copy);
    cairn_input_feed_begin(feed, dropped > 0 ? (uint64_t)dropped : 0);
    if (status == CAIRN_OK) {
        status = cairn_input_copy_refresh(&feed->copy, error);
    }
    if (dropped > 0) {
        cairn_console_print(p->stream.console, CAIRN_WARNING,
                            "descriptor %d gets its output without the first %" PRId64 " bytes", p->given->number,
                            dropped);
    } else if (status == CAIRN_OK) {
        status = check_reader(p, run->options, error);
    }
    watch(p->stream.pipe, EPOLLOUT);
    return status;
}

/* A sink needs a description that does not block, which the pipe of another user does not allow. */
static cairn_status add_pipe(cairn_given *given, const cairn_run *run, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    int sink = -1;

    if (given->kind == CAIRN_GIVEN_SINK &&
        (sink = open(cairn_proc_path(path, getpid(), "fd/%d", given->fd), O_WRONLY | O_NONBLOCK | O_CLOEXEC)) < 0) {
        given->kind = CAIRN_GIVEN_OTHER;
        return CAIRN_OK;
    }
    events = events >= 0 ? events : epoll_create1(EPOLL_CLOEXEC);
    further_pipe *const p = events >= 0 ? calloc(1, sizeof *p) : NULL;

    if (p == NULL) {
        cairn_close(&sink);
        return cairn_fail_errno(error, errno, "a pipe of the command", "watch");
    }
    p->next = pipes;
    pipes = p;
    p->given = given;
    p->stream.options = run->options;
    p->stream.console = run->console;
    p->stream.pipe = sink;
    cairn_input_copy_init_further(&p->stream.copy, run->options->dir, run->record->run, given->number);
    p->stream.feed.copy = p->stream.copy;
    return is_sink(p) ? begin_sink(p, run, error) : begin_source(p, error);
}

/* The run's copy of a file begins where the input does, but the program may go further back. */
static cairn_status make_directory(const cairn_job_input *input, const char *directory, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    struct stat file;
    const cairn_status status = cairn_make_directories(directory, error);

    (void)chmod(directory, 0700);
    (void)cairn_rundir_child(path, directory, RUNDIR_GIVEN_INPUT, 0, NULL);
    if (status != CAIRN_OK || input->offset == 0 || fstat(input->file, &file) != 0 ||
        !cairn_spool_fits(path, (uint64_t)file.st_size)) {
        return status;
    }
    return cairn_job_input_keep(&(cairn_job_input){.file = input->file}, path, error);
}

cairn_status cairn_further_begin(const cairn_job_input *input, const cairn_run *run, bool continues, cairn_error *error)
{
    const cairn_given_list *const list = cairn_given_all();
    char directory[CAIRN_PATH_BYTES];
    char start[CAIRN_PATH_BYTES];
    cairn_status status = CAIRN_OK;

    while (pipes != NULL) { /* the job is started again in another mode */
        further_pipe *const earlier = pipes;

        pipes = earlier->next;
        cairn_close(&earlier->stream.pipe);
        free(earlier);
    }
    if (!run->options->kind.is_script) {
        return CAIRN_OK;
    }
    cairn_kinds_decide(input, run->options);
    (void)cairn_rundir_of_run(directory, run->options->dir, run->record->run, RUNDIR_GIVEN, NULL);
    (void)cairn_rundir_child(start, directory, RUNDIR_GIVEN_START, 0, NULL);
    if (!continues) {
        status = cairn_remove_tree(directory, error);
    }
    const bool has_begun = access(start, F_OK) == 0;

    if (status == CAIRN_OK && !has_begun && (input->file >= 0 || list->count > STDERR_FILENO + 1)) {
        status = make_directory(input, directory, error);
    }
    for (size_t i = STDERR_FILENO + 1; i < list->count && status == CAIRN_OK; i++) {
        cairn_given *const given = &list->items[i];
        const bool is_pipe = given->kind == CAIRN_GIVEN_SOURCE || given->kind == CAIRN_GIVEN_SINK;

        if (is_pipe && list->is_resume && has_begun) {
            given->kind = CAIRN_GIVEN_OTHER;
        } else if (is_pipe) {
            status = add_pipe(given, run, error);
        }
    }
    return status;
}

/* ---------------------------------------------------------------- the monitor's loop */

double cairn_further_watch(const cairn_job_input *input, struct pollfd fds[static CAIRN_INPUT_FDS])
{
    double due = cairn_input_stream_watch(input != NULL ? input->stream : NULL, fds);

    fds[CAIRN_STREAM_FDS] = (struct pollfd){.fd = input != NULL ? cairn_given_all()->bell : -1, .events = POLLIN};
    fds[CAIRN_STREAM_FDS + 1] = (struct pollfd){.fd = input != NULL ? events : -1, .events = POLLIN};
    for (const further_pipe *p = input != NULL ? pipes : NULL; p != NULL; p = p->next) {
        due = p->stream.source != NULL ? fmin(due, p->stream.due) : due;
    }
    return due;
}

/* Writes until the pipe is full, or has got what the copy has now. */
static cairn_status feed_sink(further_pipe *p, cairn_error *error)
{
    cairn_input_feed *const feed = &p->stream.feed;
    const uint64_t first = feed->fed;
    cairn_status status = cairn_input_copy_refresh(&feed->copy, error);

    for (uint64_t last = UINT64_MAX; status == CAIRN_OK && feed->fed != last && feed->fed < feed->copy.bytes;) {
        last = feed->fed;
        status = cairn_input_feed_move(feed, &p->stream.pipe, error);
    }
    if (feed->fed != first) {
        (void)cairn_given_ring(CAIRN_GIVEN_NEWS, 0);
    }
    return status;
}

cairn_status cairn_further_serve(const cairn_job_input *input, const struct pollfd fds[static CAIRN_INPUT_FDS],
                                 bool is_interrupted, cairn_error *error)
{
    const struct pollfd news[CAIRN_STREAM_FDS] = {
        {.revents = (short)(fds[CAIRN_STREAM_FDS].revents | fds[CAIRN_STREAM_FDS + 1].revents)}};
    const bool has_news = news[0].revents != 0;

    while (has_news && epoll_wait(events, &(struct epoll_event){0}, 1, 0) > 0) {
    }
    for (cairn_given_message message; has_news && cairn_given_listen(&message);) {
        if (message.subject == CAIRN_GIVEN_UNUSED) {
            cairn_given_all()->unused |= (uint32_t)message.value;
        }
        cairn_input_stream_hear(input->stream, message);
    }
    cairn_status status = cairn_input_stream_serve(input->stream, fds, is_interrupted, error);

    for (further_pipe *p = pipes; p != NULL && status == CAIRN_OK; p = p->next) {
        if (is_sink(p)) {
            status = has_news ? feed_sink(p, error) : CAIRN_OK;
        } else if (has_news && p->source.is_shared) {
            status = cairn_input_stream_consume(&p->stream, error);
        } else {
            status = cairn_input_stream_serve(&p->stream, news, is_interrupted, error);
        }
    }
    return status;
}

/* ---------------------------------------------------------------- the end of a pipe */

cairn_status cairn_further_consume(const cairn_job_input *input, cairn_error *error)
{
    cairn_status status = cairn_input_stream_consume(input->stream, error);

    for (further_pipe *p = pipes; p != NULL && status == CAIRN_OK; p = p->next) {
        status = is_sink(p) ? feed_sink(p, error) : cairn_input_stream_consume(&p->stream, error);
    }
    return status;
}

/* A resumed run first compares the input. Without a writer nobody waits for the pipe to be closed,
 * and a stopped command that is repeated is to find a short input there again. */
static bool needs_source(const cairn_input_stream *stream)
{
    if (stream == NULL || stream->origin == NULL) {
        return false;
    }
    return (stream->source != NULL && stream->stored < stream->copy.bytes) ||
           (stream->origin->has_ended && !cairn_waiter_is_dismissed());
}

/* The copy is not marked as complete, since the input has not ended. */
static cairn_status leave_source(cairn_input_stream *stream, cairn_error *error)
{
    const cairn_status status = cairn_input_stream_consume(stream, error);

    if (stream != NULL && stream->origin != NULL) {
        stream->origin->has_ended = true;
        stream->origin->is_exact = false;
        stream->source = NULL;
    }
    return status;
}

/* The copy is marked as complete, so that the program cannot add to it after a rollback. */
static cairn_status leave_sink(further_pipe *p, cairn_error *error)
{
    cairn_close(&p->stream.pipe);
    return cairn_input_copy_end(&p->stream.feed.copy, error);
}

static bool is_behind(const further_pipe *p)
{
    return p->stream.pipe >= 0 && p->stream.feed.fed < p->stream.feed.copy.bytes;
}

cairn_status cairn_further_let_go(const cairn_job_input *input, uint32_t *closed, cairn_error *error)
{
    const uint32_t of_input = cairn_given_bit(STDIN_FILENO);
    cairn_status status = CAIRN_OK;

    *closed &= needs_source(input->stream) ? ~of_input : UINT32_MAX;
    for (further_pipe *p = pipes; p != NULL && status == CAIRN_OK; p = p->next) {
        status = is_sink(p) && (*closed & cairn_given_bit(p->given->number)) != 0 ? feed_sink(p, error) : CAIRN_OK;
        if (is_behind(p) || needs_source(&p->stream)) {
            *closed &= ~cairn_given_bit(p->given->number);
        }
    }
    if (status == CAIRN_OK && (*closed & of_input) != 0) {
        status = leave_source(input->stream, error);
    }
    for (further_pipe *p = pipes; p != NULL && status == CAIRN_OK; p = p->next) {
        if ((*closed & cairn_given_bit(p->given->number)) != 0) {
            status = is_sink(p) ? leave_sink(p, error) : leave_source(&p->stream, error);
        }
    }
    return status;
}

void cairn_further_put_back(const cairn_job_input *input)
{
    const cairn_given *const given = cairn_given_find(STDIN_FILENO);

    if (given != NULL && given->kind == CAIRN_GIVEN_FILE) {
        (void)lseek(input->file, input->offset, SEEK_SET);
    }
}

static bool is_signalled(void)
{
    sigset_t pending;

    return sigpending(&pending) == 0 && (sigismember(&pending, SIGINT) == 1 || sigismember(&pending, SIGTERM) == 1);
}

/* One reader may need several pipes in turn. */
cairn_status cairn_further_flush(const cairn_job_input *input, cairn_error *error)
{
    cairn_status status = cairn_input_stream_consume(input->stream, error);

    for (;;) {
        const further_pipe *behind = NULL;

        for (further_pipe *p = pipes; p != NULL && status == CAIRN_OK; p = p->next) {
            status = is_sink(p) ? feed_sink(p, error) : cairn_input_stream_consume(&p->stream, error);
            behind = is_behind(p) ? p : behind;
        }
        if (status != CAIRN_OK || behind == NULL) {
            return status;
        }
        if (epoll_wait(events, &(struct epoll_event){0}, 1, SIGNAL_MS) <= 0 && is_signalled()) {
            return cairn_fail(error, CAIRN_E_IO, "the reader of descriptor %d has not taken all of its output",
                              behind->given->number);
        }
    }
}
