/* The thread that moves the data of the standard streams, and the rule for when output is stored:
 * only after a look has shown that no process of the program has died, since what the others print
 * after a death may be wrong. */
#include "foundation/os/time.h"
#include "transparent/companion/streams/shared.h"

#include <math.h>
#include <poll.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>

/* More than a pipe or a terminal holds, so that a drain ends even if the program still prints. */
#define DRAIN_BYTES ((uint64_t)4 << 20)
/* While output flows, the thread lets this share of a connection fill, but for at most so long.
 * Otherwise it would take the program's core for every write. */
#define GATHER_SHARE   0.4
#define GATHER_SECONDS 0.001
/* Between two looks for a death in the tree: at least that time, and that multiple of the last
 * one's duration. */
#define LOOK_GAP_SECONDS 0.005
#define LOOK_GAP_FACTOR  20
/* A pause in the output of this length is a lull (STORE_GAP_SECONDS). */
#define LULL_SECONDS 0.003

void streams_ring(int eventfd)
{
    (void)eventfd_write(eventfd, 1);
}

cairn_status streams_unlock(cairn_streams *s, cairn_error *error)
{
    const cairn_status status = s->error.status;

    if (status != CAIRN_OK) {
        streams_ring(s->failed);
        (void)cairn_fail(error, status, "%s", s->error.text);
    }
    (void)pthread_mutex_unlock(&s->mutex);
    return status;
}

/* ---------------------------------------------------------------- storing output */

static bool holds_output(const cairn_streams *s, size_t bytes)
{
    return s->outlets[0].held.bytes >= bytes || s->outlets[1].held.bytes >= bytes;
}

/* The tree is examined after the output has been read. If it is whole then, all of that output was
 * written before any death. */
static void store(cairn_streams *s)
{
    if (s->tree != NULL && !s->is_broken && holds_output(s, 1)) {
        const double began = cairn_monotonic();

        s->is_broken = cairn_tree_is_broken(s->tree);
        s->next_look = began + fmax(LOOK_GAP_SECONDS, LOOK_GAP_FACTOR * (cairn_monotonic() - began));
    }
    for (unsigned i = 0; i < s->outlet_count && !s->is_broken; i++) {
        outlet_store(&s->outlets[i], &s->error);
    }
}

/* Returns how full the fullest connection was. */
static double read_outlets(cairn_streams *s, double now)
{
    double filled = 0;

    for (unsigned i = 0; i < s->outlet_count; i++) {
        if (now >= s->outlets[i].read_at) {
            filled = fmax(filled, outlet_read(&s->outlets[i], &s->error));
        }
    }
    if (filled > 0) {
        s->printed_at = now;
    }
    return filled;
}

/* A file may be any distance ahead, so its copy must give way on a full disk meanwhile. */
static void drain_file(cairn_streams *s, stream_outlet *o)
{
    const uint64_t end = o->mirror.is_on && !o->has_ended ? mirror_end(o) : 0;

    while (mirror_copy_end(o) + STREAM_HELD_BYTES < end && !s->is_broken && s->error.status == CAIRN_OK) {
        (void)outlet_give_way(o, &s->error);
        if (cairn_monotonic() < o->read_at) {
            cairn_sleep(NAP_SECONDS);
        } else if (outlet_read(o, &s->error) > 0 || o->held.bytes >= STREAM_HELD_BYTES) {
            store(s);
            outlet_notify(o, &s->error);
        } else {
            return;
        }
    }
}

void streams_drain(cairn_streams *s)
{
    bool has_more = true;

    for (unsigned i = 0; i < s->outlet_count; i++) {
        drain_file(s, &s->outlets[i]);
    }
    for (uint64_t moved = 0; has_more && !s->is_broken && moved < DRAIN_BYTES; moved += STREAM_HELD_BYTES) {
        (void)read_outlets(s, INFINITY);
        has_more = holds_output(s, STREAM_HELD_BYTES);
        store(s);
    }
    streams_ring(s->wake);
}

void streams_drain_stopped(cairn_streams *s)
{
    const cairn_tree *const tree = s->tree;

    s->tree = NULL;
    s->is_broken = false;
    streams_drain(s);
    s->tree = tree;
}

/* ---------------------------------------------------------------- the thread */

static double store_due(const cairn_streams *s)
{
    const double due = fmin(s->printed_at + LULL_SECONDS, s->stored_at + STORE_GAP_SECONDS);

    return !s->is_broken && holds_output(s, 1) ? fmax(s->next_look, due) : (double)INFINITY;
}

static void store_if_due(cairn_streams *s, double now)
{
    if (now >= store_due(s) || holds_output(s, STREAM_HELD_BYTES)) {
        store(s);
        s->stored_at = now;
    }
}

/* The time until the next read, if a connection has got so full in so many seconds. Output that
 * comes rarely would gain nothing by a pause. */
static double gather_seconds(double filled, double seconds)
{
    return filled > 0 && seconds < 2 * GATHER_SECONDS ? fmin(GATHER_SHARE * seconds / filled, GATHER_SECONDS) : 0;
}

static int readable_end(const cairn_streams *s, const stream_outlet *o)
{
    return s->is_broken || o->has_ended || o->read_at > 0 || o->mirror.is_on ? -1 : o->connection.ours;
}

static double notice_due(const cairn_streams *s, const stream_outlet *o)
{
    return o->owes_notice ? o->notified_at + s->notice_interval : (double)INFINITY;
}

/* Returns when to call it again. */
static double give_way(cairn_streams *s)
{
    double due = inlet_give_way(&s->inlet, &s->error);

    for (unsigned i = 0; i < s->outlet_count; i++) {
        due = fmin(due, outlet_end_repeat(&s->outlets[i], cairn_monotonic(), &s->error));
        due = fmin(due, outlet_give_way(&s->outlets[i], &s->error));
        due = fmin(due, fmin(mirror_due(&s->outlets[i]), outlet_follow_reader(&s->outlets[i])));
    }
    return s->error.status == CAIRN_OK ? due : 0;
}

void *streams_serve(void *context)
{
    cairn_streams *const s = context;
    double last_read = 0;
    double next_read = 0;
    eventfd_t count;
    struct epoll_event lost;

    (void)pthread_mutex_lock(&s->mutex);
    while (!s->is_closing && s->error.status == CAIRN_OK) {
        const double space_due = give_way(s);
        const double input_due = inlet_due(&s->inlet);
        const double due = fmin(fmin(fmin(input_due, space_due), store_due(s)),
                                fmin(notice_due(s, &s->outlets[0]), notice_due(s, &s->outlets[1])));
        struct pollfd fds[] = {{.fd = s->wake, .events = POLLIN},
                               {.fd = isinf(input_due) ? s->inlet.connection.ours : -1, .events = POLLOUT},
                               {.fd = readable_end(s, &s->outlets[0]), .events = POLLIN},
                               {.fd = readable_end(s, &s->outlets[1]), .events = POLLIN},
                               {.fd = s->readers, .events = POLLIN}};

        (void)pthread_mutex_unlock(&s->mutex);
        const double pause = next_read - cairn_monotonic();

        if (pause > 0) {
            cairn_sleep(pause);
        }
        if (cairn_worker_poll(&s->worker, fds, sizeof fds / sizeof fds[0], due - cairn_monotonic()) < 0) {
            return NULL;
        }
        if (fds[0].revents != 0) {
            (void)eventfd_read(s->wake, &count);
        }
        (void)pthread_mutex_lock(&s->mutex);
        const double now = cairn_monotonic();

        if (fds[4].revents != 0 && epoll_wait(s->readers, &lost, 1, 0) > 0) {
            s->outlets[lost.data.u32].has_lost_reader = true;
        }
        next_read = now + gather_seconds(read_outlets(s, now), now - last_read);
        last_read = now;
        store_if_due(s, now);
        for (stream_outlet *o = s->outlets; o < s->outlets + s->outlet_count; o++) {
            if (cairn_monotonic() >= notice_due(s, o)) {
                outlet_notify(o, &s->error);
            }
        }
        if (fds[1].revents != 0 || !isinf(input_due)) {
            inlet_move(&s->inlet, s->tree, &s->error);
        }
    }
    (void)streams_unlock(s, NULL);
    return NULL;
}
