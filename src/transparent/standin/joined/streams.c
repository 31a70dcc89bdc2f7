/* Passes the stand-in's input to the ranks, and their output back. */
#include "transparent/standin/joined/joined.h"

#include "foundation/base/fail.h"
#include "foundation/os/file.h"
#include "foundation/rundir/stdin/arrival.h"
#include "transparent/companion/streams/parts.h"
#include "transparent/image/standin.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

cairn_status joined_open_streams(const joined_step *step, joined_rank *rank, int ends[JOINED_STREAMS],
                                 cairn_error *error)
{
    const char *const reported = cairn_task_get(&rank->task, TASK_TERMINAL);

    error->status = CAIRN_OK;
    for (int fd = STDIN_FILENO; fd <= STDERR_FILENO; fd++) {
        const bool wants_terminal = fd == STDOUT_FILENO && reported != NULL && reported[0] == '1';
        stream_connection connection = {-1, -1};

        if (fd == STDIN_FILENO && cairn_task_get(&rank->task, TASK_READS_INPUT) == NULL) {
            connection.theirs = open("/dev/null", O_RDONLY | O_CLOEXEC);
        } else if (fd == STDERR_FILENO && step->merges_errors) {
            connection.theirs = fcntl(ends[STDOUT_FILENO], F_DUPFD_CLOEXEC, 0);
        } else if (wants_terminal && stream_open_terminal(&connection)) {
            (void)fchmod(connection.theirs, CAIRN_STANDIN_TERMINAL_MODE);
        } else {
            stream_open_pipe(&connection, fd == STDIN_FILENO, error);
        }
        if (connection.theirs < 0) {
            stream_fail(error, "the ranks' standard streams", "open");
        }
        rank->streams[fd] = connection.ours;
        ends[fd] = connection.theirs;
    }
    return error->status;
}

/* ---------------------------------------------------------------- input */

static bool has_backlog(const joined_step *step, const joined_rank *rank)
{
    return rank->streams[STDIN_FILENO] >= 0 && rank->fed < step->pending.bytes;
}

/* srun offers the input to all ranks. Those that never read it must not hold up the others. */
static bool wants_input(const joined_step *step)
{
    for (const joined_rank *rank = step->ranks; rank < step->ranks + step->count; rank++) {
        if (rank->streams[STDIN_FILENO] >= 0 && !has_backlog(step, rank)) {
            return !step->input->has_ended;
        }
    }
    return false;
}

static void read_input(joined_step *step)
{
    const cairn_input_arrival arrival = cairn_input_gather(STDIN_FILENO, step->input->buffer, INPUT_BYTES);
    section s;

    cairn_pack_bytes(&step->pending, step->input->buffer, arrival.bytes);
    step->input->has_ended = arrival.is_at_end;
    if (arrival.failure != 0 || !cairn_pack_ok(&step->pending)) {
        section_begin(&s, step->number);
        (void)cairn_fail_errno(&s.error, arrival.failure != 0 ? arrival.failure : ENOMEM, "standard input", "read");
        section_end(&s);
    }
}

static void feed(const joined_step *step, joined_rank *rank)
{
    int *const fd = &rank->streams[STDIN_FILENO];

    if (has_backlog(step, rank)) {
        const ssize_t written = write(*fd, step->pending.data + rank->fed, step->pending.bytes - rank->fed);

        if (written >= 0) {
            rank->fed += (size_t)written;
        } else if (errno == EPIPE) {
            cairn_close(fd);
        }
    }
    if (step->input->has_ended && !has_backlog(step, rank)) {
        cairn_close(fd);
    }
}

static void move_input(joined_step *step)
{
    bool is_all_fed = true;

    if (wants_input(step)) {
        read_input(step);
    }
    for (joined_rank *rank = step->ranks; rank < step->ranks + step->count; rank++) {
        feed(step, rank);
        is_all_fed &= !has_backlog(step, rank);
    }
    for (uint32_t i = 0; is_all_fed && i < step->count; i++) {
        step->ranks[i].fed = step->pending.bytes = 0;
    }
}

/* ---------------------------------------------------------------- output */

/* A terminal that has lost its last writer fails with EIO. */
static void collect(joined_step *step, joined_rank *rank, unsigned i)
{
    output *const o = &step->outputs[i];
    int *const fd = &rank->streams[o->fd];

    while (*fd >= 0 && o->end < OUTPUT_BYTES) {
        const ssize_t got = read(*fd, o->buffer + o->end, OUTPUT_BYTES - o->end);

        if (got <= 0) {
            const bool is_awaited = !step->is_ending || step->kill_at > 0; /* a daemon may outlive the kill */

            if (got == 0 || (errno != EAGAIN && errno != EINTR) || !is_awaited) {
                cairn_close(fd);
            }
            return;
        }
        o->end += (size_t)got;
    }
}

/* A rank that fills the buffer keeps its turn, so that no other one interrupts its line. */
static bool move_output(joined_step *step, unsigned i)
{
    output *const o = &step->outputs[i];
    bool has_ended = true;

    if (o->start == o->end) {
        o->start = o->end = 0;
    }
    for (uint32_t visited = 0; visited < step->count; visited++) {
        joined_rank *const rank = &step->ranks[step->turns[i]];

        collect(step, rank, i);
        if (o->end == OUTPUT_BYTES) {
            has_ended = false;
            break;
        }
        has_ended &= rank->streams[o->fd] < 0;
        step->turns[i] = (step->turns[i] + 1) % step->count;
    }
    (void)output_write(o, step->number);
    return has_ended && o->start == o->end;
}

bool joined_move_bytes(joined_step *step)
{
    move_input(step);
    const bool has_output_ended = move_output(step, 0);

    return move_output(step, 1) && has_output_ended;
}

void joined_watch_streams(const joined_step *step, struct pollfd *events)
{
    *events++ = (struct pollfd){.fd = wants_input(step) ? STDIN_FILENO : -1, .events = POLLIN};
    for (const joined_rank *rank = step->ranks; rank < step->ranks + step->count; rank++) {
        *events++ =
            (struct pollfd){.fd = has_backlog(step, rank) ? rank->streams[STDIN_FILENO] : -1, .events = POLLOUT};
    }
    for (const output *o = step->outputs; o < step->outputs + 2; o++) {
        const bool is_writing = o->start < o->end;

        *events++ = (struct pollfd){.fd = is_writing ? o->fd : -1, .events = POLLOUT};
        for (const joined_rank *rank = step->ranks; rank < step->ranks + step->count; rank++) {
            *events++ = (struct pollfd){.fd = is_writing ? -1 : rank->streams[o->fd], .events = POLLIN};
        }
    }
}
