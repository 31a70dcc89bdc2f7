/* The ring, and who empties it.
 *
 * Events are packed (packed.h) as they are put. `head` counts the bytes that were put, `written`
 * those that are in the file; the ring holds what is between. Times are ticks of the processor's
 * counter, which costs a third of asking the kernel. Both clocks are read where a piece begins, and
 * whenever the file is written to. */
#include "protocols/trace/trace.h"
#include "foundation/os/dir.h"
#include "foundation/os/durable.h"
#include "foundation/os/notify.h"
#include "foundation/os/path.h"
#include "foundation/os/thread.h"
#include "foundation/os/time.h"
#include "foundation/rundir/paths.h"
#include "protocols/trace/file.h"
#include "protocols/trace/packed.h"

#include <inttypes.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#define FLUSH_SECONDS 0.1

struct cairn_trace {
    /* Whoever puts events. */
    cairn_trace_front front;          /* the first */
    uint8_t *ring;                    /* behind front.tail */
    cairn_trace_tail *unmapped;       /* the tail while there is no file for it */
    uint64_t ring_bytes, piece_bytes; /* powers of 2 */
    uint64_t limit;                   /* so far `head` may go before there must be another piece */
    _Atomic uint64_t head;            /* its writer may load and clear it relaxed */
    uint64_t events;                  /* so far */
    cairn_trace_packer packer;

    pthread_mutex_t mutex; /* for all below */
    pthread_cond_t wake;
    pthread_t thread;
    bool started, stop;
    int fd; /* -1: nothing is written */
    uint64_t written;
    cairn_trace_frame frame;
    cairn_trace_state state;
    cairn_trace_piece opened; /* both clocks at cairn_trace_open */
    uint64_t *sums;           /* [frame.capacity + 1] */
    cairn_trace_label_text labels[TRACE_LABELS];
    uint32_t label_count, labels_written;
    char folder[CAIRN_PATH_BYTES];
    char path[CAIRN_PATH_BYTES];
};

/* ---------------------------------------------------------------- writing; with the mutex */

static cairn_status write_pieces(cairn_trace *t, uint64_t end, cairn_error *error)
{
    cairn_status status = CAIRN_OK;

    /* The file is a whole number of rings long: nothing goes beyond its end. */
    for (uint64_t at = t->written; at != end && status == CAIRN_OK;) {
        uint64_t from = at & (t->ring_bytes - 1);
        uint64_t bytes = t->ring_bytes - from < end - at ? t->ring_bytes - from : end - at;

        status = cairn_write_at(t->fd, t->ring + from, bytes,
                                t->frame.pieces + at % (t->frame.capacity * t->piece_bytes), t->path, error);
        at += bytes;
    }
    return status;
}

/* Of those that are not in the file yet, or not whole. */
static void sum_pieces(cairn_trace *t, uint64_t end)
{
    for (uint64_t at = t->written & ~(t->piece_bytes - 1); at < end; at += t->piece_bytes) {
        uint64_t bytes = end - at < t->piece_bytes ? end - at : t->piece_bytes;

        t->sums[at / t->piece_bytes % t->frame.capacity] = cairn_trace_sum(t->ring + (at & (t->ring_bytes - 1)), bytes);
    }
}

static cairn_status write_state(cairn_trace *t, cairn_error *error)
{
    cairn_status status = CAIRN_OK;

    if (t->labels_written != t->label_count) {
        status = cairn_write_at(t->fd, t->labels, sizeof t->labels, t->frame.labels, t->path, error);
        t->labels_written = t->label_count;
    }
    return status != CAIRN_OK ? status
                              : cairn_write_at(t->fd, &t->state, sizeof t->state, t->frame.state, t->path, error);
}

/* The disk is full, say. The job goes on, and what was written stays. */
static void give_up(cairn_trace *t, const cairn_error *error)
{
    cairn_notify(CAIRN_NOTE, "rank %" PRIu32 ": its trace ends here: %s", t->state.process, error->text);
    (void)close(t->fd);
    t->fd = -1;
}

/* A reader needs this for the times of the events in the tail. */
static void measure_step(cairn_trace *t)
{
    const uint64_t steps = cairn_trace_steps();
    const uint64_t time = cairn_wall_ns();

    if (steps > t->opened.steps && time > t->opened.time) {
        t->front.tail->step_ns = (double)(time - t->opened.time) / (double)(steps - t->opened.steps);
    }
}

/* The events in the tail cannot be read without their labels, and the snapshot that they follow. */
static void publish_state(cairn_trace *t)
{
    cairn_error error;

    if (t->fd >= 0 && write_state(t, &error) != CAIRN_OK) {
        give_up(t, &error);
    }
}

static void flush(cairn_trace *t)
{
    uint64_t end = atomic_load_explicit(&t->head, memory_order_acquire);
    cairn_error error;

    if (t->fd >= 0 && end != t->written) {
        cairn_status status = write_pieces(t, end, &error);

        sum_pieces(t, end);
        t->state.written = end;
        t->state.steps = cairn_trace_steps();
        t->state.time = cairn_wall_ns();
        measure_step(t);
        if (status == CAIRN_OK) {
            status = write_state(t, &error);
        }
        if (status != CAIRN_OK) {
            give_up(t, &error);
        }
    }
    t->written = end;
}

static void *flush_always(void *context)
{
    cairn_trace *t = context;

    (void)pthread_mutex_lock(&t->mutex);
    while (!t->stop) {
        const struct timespec until = cairn_timespec(cairn_monotonic() + FLUSH_SECONDS);

        (void)pthread_cond_timedwait(&t->wake, &t->mutex, &until);
        flush(t);
    }
    (void)pthread_mutex_unlock(&t->mutex);
    return NULL;
}

/* ---------------------------------------------------------------- putting */

/* What is left of this piece stays empty, and the next one begins. No event of a piece can be older
 * than its head, so that is dated back to `first_steps` if those have passed. */
static void next_piece(cairn_trace *t, uint64_t first_steps)
{
    uint64_t at = atomic_load_explicit(&t->head, memory_order_relaxed);
    uint64_t begin = (at + t->piece_bytes - 1) & ~(t->piece_bytes - 1);
    cairn_trace_piece head = {.first = t->events, .steps = cairn_trace_steps(), .time = cairn_wall_ns()};

    memset(t->ring + (at & (t->ring_bytes - 1)), 0, begin - at);
    (void)pthread_mutex_lock(&t->mutex);
    if (begin + t->piece_bytes - t->written > t->ring_bytes) {
        flush(t);
    }
    if (first_steps < head.steps) {
        head.time -= (uint64_t)((double)(head.steps - first_steps) * t->front.tail->step_ns);
        head.steps = first_steps;
    }
    (void)pthread_mutex_unlock(&t->mutex);
    memcpy(t->ring + (begin & (t->ring_bytes - 1)), &head, sizeof head);
    cairn_trace_packer_begin(&t->packer, head.steps);
    t->limit = begin + t->piece_bytes - cairn_trace_event_most(t->packer.processes, t->packer.vector != NULL);
    atomic_store_explicit(&t->head, begin + sizeof head, memory_order_release);
}

/* What is recorded here may count before the thread looks again, and is then the past of all that
 * follows. */
static void note_snapshot(cairn_trace *t, cairn_trace_kind kind, uint64_t number)
{
    (void)pthread_mutex_lock(&t->mutex);
    if (kind == TRACE_RECOVERY) {
        t->state.snapshot = number;
        publish_state(t);
        memset(t->front.tail->unmatched, 0, sizeof t->front.tail->unmatched); /* they are dropped */
    }
    (void)pthread_cond_signal(&t->wake);
    (void)pthread_mutex_unlock(&t->mutex);
}

/* Its time is in steps. */
static void put(cairn_trace *t, const cairn_trace_event *event, const uint64_t *vector)
{
    uint64_t at = atomic_load_explicit(&t->head, memory_order_relaxed);

    if (__builtin_expect(at >= t->limit, 0)) {
        next_piece(t, UINT64_MAX);
        at = atomic_load_explicit(&t->head, memory_order_relaxed);
    }
    uint8_t *to = t->ring + (at & (t->ring_bytes - 1));

    at += (uint64_t)(cairn_trace_pack(&t->packer, to, event, vector) - to);
    t->events++;
    atomic_store_explicit(&t->front.tail->end, cairn_trace_tail_end(at, t->events, event->lamport),
                          memory_order_release);
    atomic_store_explicit(&t->head, at, memory_order_release);
}

void cairn_trace_put_received(cairn_trace *t)
{
    put(t, &t->front.tail->received, NULL);
    atomic_signal_fence(memory_order_seq_cst); /* a kill may come at any instruction */
    t->front.tail->received.kind = TRACE_NONE;
    atomic_signal_fence(memory_order_seq_cst);
}

void cairn_trace_put(cairn_trace *t, cairn_trace_kind kind, uint32_t peer, uint32_t stream, uint64_t number,
                     uint64_t lamport, const uint64_t *vector)
{
    const cairn_trace_event event = {.lamport = lamport,
                                     .time = t->front.steps != 0 ? t->front.steps : cairn_trace_steps(),
                                     .number = (uint32_t)number,
                                     .peer = (uint16_t)peer,
                                     .kind = (uint8_t)kind,
                                     .stream = (uint8_t)stream};

    cairn_trace_settle(t);
    t->front.steps = 0;
    put(t, &event, vector);
    if (__builtin_expect(kind == TRACE_RECOVERY || kind == TRACE_RECORD, 0)) {
        note_snapshot(t, kind, number);
    }
}

void cairn_trace_put_timed(cairn_trace *t, const cairn_trace_event *event)
{
    if (atomic_load_explicit(&t->head, memory_order_relaxed) >= t->limit) {
        next_piece(t, event->time > t->packer.steps ? event->time : t->packer.steps);
    }
    put(t, event, NULL);
}

void cairn_trace_set_unmatched(cairn_trace *t, const cairn_trace_unmatched *message, bool is_unmatched)
{
    cairn_trace_tail_list(t->front.tail, message, is_unmatched);
}

void cairn_trace_put_unmatched(cairn_trace *t, uint64_t lamport, const uint64_t *vector)
{
    for (size_t i = 0; i < TRACE_UNMATCHED; i++) {
        cairn_trace_unmatched *message = &t->front.tail->unmatched[i];
        cairn_trace_event events[2];

        if (message->number == 0) {
            continue;
        }
        cairn_trace_unmatched_events(message, events);
        message->number = 0;
        for (int k = 0; k < 2; k++) {
            cairn_trace_put(t, events[k].kind, events[k].peer, 0, events[k].number, lamport, vector);
        }
    }
}

uint32_t cairn_trace_label(cairn_trace *t, const char *text)
{
    uint32_t number = 1;

    if (text == NULL || text[0] == '\0') {
        return 0;
    }
    while (number <= t->label_count && strncmp(t->labels[number], text, TRACE_LABEL_BYTES - 1) != 0) {
        number++;
    }
    if (number == TRACE_LABELS) {
        return 0;
    }
    if (number > t->label_count) {
        (void)pthread_mutex_lock(&t->mutex);
        (void)snprintf(t->labels[number], TRACE_LABEL_BYTES, "%s", text);
        t->label_count = number;
        publish_state(t);
        (void)pthread_mutex_unlock(&t->mutex);
    }
    return number;
}

/* ---------------------------------------------------------------- beginning and end */

/* Begins with an empty tail. mapped NULL: it is in memory only. */
static void use_tail(cairn_trace *t, cairn_trace_tail *mapped)
{
    if (t->front.tail != NULL && t->front.tail != t->unmapped) {
        cairn_trace_tail_unmap(t->front.tail, t->ring_bytes);
    }
    t->front.tail = mapped != NULL ? mapped : memset(t->unmapped, 0, sizeof *t->unmapped);
    t->ring = (uint8_t *)(t->front.tail + 1);
}

static bool make_ring(cairn_trace *t, const cairn_trace_options *o)
{
    t->piece_bytes = cairn_trace_piece_bytes(o->processes, o->vectors);
    t->ring_bytes = t->piece_bytes * TRACE_RING_PIECES;
    t->packer.processes = o->processes;
    t->packer.vector = o->vectors ? calloc(o->processes, sizeof *t->packer.vector) : NULL;
    t->unmapped = malloc(sizeof *t->unmapped + t->ring_bytes);
    if (t->unmapped != NULL) {
        use_tail(t, NULL);
    }
    /* One ring more than is promised. */
    t->frame.capacity = (o->bytes / t->ring_bytes + 2) * TRACE_RING_PIECES;
    t->sums = calloc(t->frame.capacity + 1, sizeof *t->sums);
    return t->unmapped != NULL && t->sums != NULL && (t->packer.vector != NULL || !o->vectors);
}

static bool start_thread(cairn_trace *t)
{
    (void)pthread_mutex_init(&t->mutex, NULL);
    cairn_condition_init(&t->wake);
    t->started = cairn_thread_start(&t->thread, flush_always, t) == 0;
    return t->started;
}

/* New traces replace old ones, but not those of a newer Cairn. The files of process 0 stand for
 * all, so that every process gets the same result from a few reads. */
static cairn_status check_old(const cairn_trace *t, cairn_error *error)
{
    CAIRN_DIR_EACH(entry, t->folder) {
        char path[CAIRN_PATH_BYTES];
        uint32_t process;
        uint32_t incarnation;
        const bool is_first = cairn_trace_name_read(entry.name, &process, &incarnation) && process == 0;
        const cairn_status status =
            is_first ? cairn_trace_check_version(cairn_path_join(path, t->folder, entry.name), error) : CAIRN_OK;

        if (status != CAIRN_OK) {
            return status;
        }
    }
    return CAIRN_OK;
}

cairn_status cairn_trace_open(cairn_trace **out, const cairn_trace_options *o, cairn_error *error)
{
    cairn_trace *t;
    cairn_status status;

    *out = NULL;
    if (o->processes > TRACE_PROCESSES_MAX) {
        return cairn_fail(error, CAIRN_E_INVALID, "a trace is of at most %d ranks, not of %" PRIu32,
                          TRACE_PROCESSES_MAX, o->processes);
    }
    t = calloc(1, sizeof *t);
    if (t == NULL) {
        return cairn_fail(error, CAIRN_E_NOMEM, "a trace");
    }
    t->fd = -1;
    t->frame.memory = -1;
    t->opened = (cairn_trace_piece){.steps = cairn_trace_steps(), .time = cairn_wall_ns()};
    (void)cairn_rundir_path(t->folder, o->dir, RUNDIR_TRACE, NULL);
    status = make_ring(t, o) ? check_old(t, error) : cairn_fail(error, CAIRN_E_NOMEM, "a trace");
    if (status == CAIRN_OK) {
        status = cairn_make_directories(t->folder, error);
    }
    if (status == CAIRN_OK) {
        status = cairn_trace_frame_make(&t->frame, t->folder, &(cairn_trace_names){o->run, o->job}, t->piece_bytes,
                                        t->frame.capacity, error);
    }
    if (status == CAIRN_OK && !start_thread(t)) {
        status = cairn_fail(error, CAIRN_E_NOMEM, "a thread for the trace");
    }
    if (status != CAIRN_OK) {
        cairn_trace_close(t);
        return status;
    }
    *out = t;
    return CAIRN_OK;
}

/* Of this process, and by process 0 also of those that the job has not; all in the first
 * incarnation of a run, later those that are too old. */
static void remove_old(const cairn_trace *t, uint32_t process, uint32_t incarnation)
{
    CAIRN_DIR_EACH(entry, t->folder) {
        char tail[CAIRN_PATH_BYTES];
        uint32_t of;
        uint32_t in;

        if (cairn_trace_name_read(entry.name, &of, &in) &&
            (of == process || (process == 0 && incarnation == 0 && of >= t->packer.processes)) &&
            (incarnation == 0 || in + TRACE_INCARNATIONS <= incarnation)) {
            (void)unlinkat(entry.fd, cairn_trace_tail_path(tail, entry.name), 0);
            (void)unlinkat(entry.fd, entry.name, 0);
        }
    }
}

static void end_file(cairn_trace *t)
{
    char tail[CAIRN_PATH_BYTES];
    cairn_error error;

    flush(t);
    if (t->fd >= 0) {
        t->state.ended = 1;
        t->sums[t->frame.capacity] = cairn_trace_state_sum(&t->state, t->labels);
        /* The sums first: they count as soon as the state says that this is the end. */
        cairn_status status =
            cairn_write_at(t->fd, t->sums, (t->frame.capacity + 1) * sizeof *t->sums, t->frame.sums, t->path, &error);
        if (status != CAIRN_OK || write_state(t, &error) != CAIRN_OK) {
            give_up(t, &error);
            return;
        }
        (void)close(t->fd);
        t->fd = -1;
        (void)unlink(cairn_trace_tail_path(tail, t->path));
    }
}

cairn_status cairn_trace_begin(cairn_trace *t, uint32_t process, uint32_t incarnation, cairn_error *error)
{
    char tail[CAIRN_PATH_BYTES];
    cairn_status status;

    cairn_trace_settle(t);
    (void)pthread_mutex_lock(&t->mutex);
    end_file(t);
    remove_old(t, process, incarnation);
    (void)cairn_path_format(t->path, NULL, "%s/%" PRIu32 ".%" PRIu32 ".h5", t->folder, process, incarnation);
    use_tail(t, cairn_trace_tail_map(cairn_trace_tail_path(tail, t->path), t->ring_bytes));
    measure_step(t);
    t->written = 0;
    t->events = 0;
    t->limit = 0; /* the first event begins a piece */
    atomic_store_explicit(&t->head, 0, memory_order_relaxed);
    t->labels_written = 0;
    t->state = (cairn_trace_state){.process = process,
                                   .incarnation = incarnation,
                                   .processes = t->packer.processes,
                                   .vectors = t->packer.vector != NULL};
    status = cairn_trace_frame_copy(&t->frame, t->path, &t->fd, error);
    if (status == CAIRN_OK) {
        status = write_state(t, error);
    }
    (void)pthread_mutex_unlock(&t->mutex);
    return status;
}

void cairn_trace_close(cairn_trace *t)
{
    if (t == NULL) {
        return;
    }
    if (t->started) {
        cairn_trace_settle(t);
        (void)pthread_mutex_lock(&t->mutex);
        t->stop = true;
        (void)pthread_cond_signal(&t->wake);
        (void)pthread_mutex_unlock(&t->mutex);
        (void)pthread_join(t->thread, NULL);
        end_file(t);
        use_tail(t, NULL);
        (void)pthread_cond_destroy(&t->wake);
        (void)pthread_mutex_destroy(&t->mutex);
    }
    if (t->frame.memory >= 0) {
        (void)close(t->frame.memory);
    }
    free(t->unmapped);
    free(t->sums);
    free(t->packer.vector);
    free(t);
}
