#include "foundation/rundir/stdin/feed.h"

#include "foundation/base/fail.h"
#include "foundation/os/file.h"
#include "foundation/os/notify.h"
#include "foundation/os/thread.h"
#include "foundation/os/time.h"

#include <errno.h>
#include <fcntl.h>
#include <math.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/ioctl.h>

/* Between two looks for more input. A terminal may give none for days, so the wait grows. */
#define LOOK_SECONDS_MIN 0.005
#define LOOK_SECONDS_MAX 0.2
#define LOOK_GROWTH      1.1
#define SILENT_SECONDS   1.0       /* the same where the writer cannot ring */
#define REPORT_BYTES     (1 << 20) /* between two reports while there is input to pass on */

void cairn_input_feed_begin(cairn_input_feed *feed, uint64_t from)
{
    cairn_input_copy_close(&feed->copy);
    feed->copy.bytes = 0;
    feed->copy.is_complete = false;
    feed->fed = feed->block_end = from;
    feed->reported = -1;
    feed->look_at = feed->look_seconds = 0;
}

double cairn_input_feed_due(const cairn_input_feed *feed)
{
    return feed->fed >= feed->copy.bytes ? feed->look_at : (double)INFINITY;
}

/* After a crash an incomplete copy may be shorter than what was read, until it is written again. */
static cairn_status look(cairn_input_feed *feed, cairn_error *error)
{
    if (feed->look_seconds < LOOK_SECONDS_MAX || feed->look_at <= 0) {
        feed->silence = (cairn_look){0};
    }
    const cairn_status status =
        cairn_news_is_due(&feed->silence, SILENT_SECONDS) ? cairn_input_copy_refresh(&feed->copy, error) : CAIRN_OK;
    const double seconds = feed->copy.bytes > feed->fed ? 0 : feed->look_seconds * LOOK_GROWTH;

    feed->look_seconds = fmin(fmax(seconds, LOOK_SECONDS_MIN), LOOK_SECONDS_MAX);
    feed->look_at = cairn_monotonic() + feed->look_seconds;
    return status == CAIRN_OK && feed->copy.is_complete && feed->copy.bytes < feed->fed
               ? cairn_fail(error, CAIRN_E_CORRUPT, "%s: shorter than what the program has read", feed->copy.path)
               : status;
}

static cairn_status report(cairn_input_feed *feed, int pipe, cairn_error *error)
{
    int unread = 0;

    if (feed->copy.is_complete || ioctl(pipe, FIONREAD, &unread) != 0) {
        return CAIRN_OK;
    }
    const int64_t taken = (int64_t)feed->fed - unread;
    const int64_t step = feed->reported > 0 && feed->fed < feed->copy.bytes ? REPORT_BYTES : 1;

    if (taken < feed->reported + step) {
        return CAIRN_OK;
    }
    feed->reported = taken;
    return cairn_input_copy_report_taken(&feed->copy, (uint64_t)taken, error);
}

static cairn_status pass_block(cairn_input_feed *feed, int *pipe, cairn_error *error)
{
    const size_t within = feed->fed % CAIRN_INPUT_BLOCK_BYTES;

    if (feed->fed == feed->block_end) {
        size_t bytes = 0;
        const cairn_status status = cairn_input_copy_read(&feed->copy, feed->fed, feed->block, &bytes, error);

        if (status != CAIRN_OK) {
            return status;
        }
        feed->block_end = feed->fed - within + bytes;
    }
    const ssize_t written = write(*pipe, feed->block + within, (size_t)(feed->block_end - feed->fed));

    if (written < 0 && errno == EPIPE) {
        cairn_close(pipe);
    } else if (written < 0 && errno != EAGAIN && errno != EINTR) {
        return cairn_fail_errno(error, errno, "the program's standard input", "write");
    }
    feed->fed += written > 0 ? (uint64_t)written : 0;
    return CAIRN_OK;
}

cairn_status cairn_input_feed_move(cairn_input_feed *feed, int *pipe, cairn_error *error)
{
    cairn_status status = CAIRN_OK;

    if (*pipe >= 0 && !feed->copy.is_complete && cairn_monotonic() >= cairn_input_feed_due(feed)) {
        status = look(feed, error);
    }
    if (status == CAIRN_OK && *pipe >= 0 && feed->fed < feed->copy.bytes) {
        status = pass_block(feed, pipe, error);
    }
    if (status == CAIRN_OK && feed->copy.is_complete && feed->fed == feed->copy.bytes) {
        cairn_close(pipe);
    }
    return status == CAIRN_OK && *pipe >= 0 ? report(feed, *pipe, error) : status;
}

/* ---------------------------------------------------------------- the thread */

typedef struct feeder {
    cairn_input_feed feed;
    int pipe;
} feeder;

static void *keep_feeding(void *context)
{
    feeder *const f = context;
    cairn_error error;

    while (f->pipe >= 0) {
        const double due = cairn_input_feed_due(&f->feed);

        (void)poll(&(struct pollfd){.fd = isinf(due) ? f->pipe : -1, .events = POLLOUT}, 1, cairn_ms_until(due));
        if (cairn_input_feed_move(&f->feed, &f->pipe, &error) != CAIRN_OK) {
            cairn_notify(CAIRN_ERROR, "rank 0: %s", error.text);
            _exit(cairn_exit_code(error.status));
        }
    }
    cairn_input_copy_close(&f->feed.copy);
    free(f);
    return NULL;
}

int cairn_input_feed_start(const char *dir)
{
    feeder *const f = access(dir, X_OK) == 0 ? malloc(sizeof *f) : NULL;
    int ends[2] = {-1, -1};
    pthread_t thread;

    if (f != NULL && pipe2(ends, O_CLOEXEC) == 0 && fcntl(ends[1], F_SETFL, O_NONBLOCK) == 0) {
        cairn_input_copy_init(&f->feed.copy, dir);
        cairn_input_feed_begin(&f->feed, 0);
        f->pipe = ends[1];
        if (cairn_thread_start(&thread, keep_feeding, f) == 0) {
            (void)pthread_detach(thread);
            return ends[0];
        }
    }
    cairn_close(&ends[0]);
    cairn_close(&ends[1]);
    free(f);
    return -1;
}
