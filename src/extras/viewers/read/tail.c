#include "extras/viewers/read/tail.h"

#include "foundation/base/array.h"
#include "foundation/os/file.h"
#include "foundation/os/path.h"
#include "protocols/trace/file.h"

#include <fcntl.h>

#define FAR_STEPS   0x1p48 /* weeks */
#define STEP_NS_MAX 1e4

static bool read_at(int fd, void *to, size_t bytes, uint64_t offset)
{
    return cairn_pread_all(fd, to, bytes, offset) == (ssize_t)bytes;
}

static bool is_same(const cairn_trace_event *a, const cairn_trace_event *b)
{
    return a->kind == b->kind && a->lamport == b->lamport && a->peer == b->peer && a->number == b->number;
}

/* If the rank has put or received more meanwhile, the rest of the head may be newer than its `end`. */
static bool read_head(int fd, cairn_trace_tail *head)
{
    cairn_trace_tail again;

    if (!read_at(fd, head, sizeof *head, 0) || !read_at(fd, &again, offsetof(cairn_trace_tail, unmatched), 0)) {
        return false;
    }
    if (again.end != head->end || !is_same(&again.received, &head->received)) {
        head->received.kind = TRACE_NONE;
        memset(head->unmatched, 0, sizeof head->unmatched);
    }
    return head->step_ns > 0 && head->step_ns < STEP_NS_MAX;
}

bool cairn_tail_read(cairn_tail_copy *tail, const char *path, uint64_t written, uint64_t piece_bytes, uint8_t *to)
{
    const uint64_t ring_bytes = piece_bytes * TRACE_RING_PIECES;
    const uint64_t from = written % ring_bytes;
    char name[CAIRN_PATH_BYTES];
    int fd = open(cairn_trace_tail_path(name, path), O_RDONLY | O_CLOEXEC);
    bool is_read = fd >= 0 && read_head(fd, &tail->head);

    if (is_read) {
        tail->bytes = (uint32_t)(tail->head.end - written);
        const uint64_t first = tail->bytes < ring_bytes - from ? tail->bytes : ring_bytes - from;

        is_read = tail->bytes <= ring_bytes && read_at(fd, to, first, sizeof tail->head + from) &&
                  read_at(fd, to + first, tail->bytes - first, sizeof tail->head);
    }
    cairn_close(&fd);
    return is_read;
}

cairn_trace_piece cairn_tail_until(cairn_tail_copy *tail, const uint8_t *piece)
{
    memcpy(&tail->piece, piece, sizeof tail->piece);
    return (cairn_trace_piece){.steps = tail->piece.steps + (uint64_t)FAR_STEPS,
                               .time = tail->piece.time + (uint64_t)(FAR_STEPS * tail->head.step_ns)};
}

/* It gets the vector of the event before it, and no earlier clock or time. */
static void append(cairn_trace_unpacked *all, cairn_trace_event event, uint32_t processes)
{
    const cairn_trace_event *last = &all->events[all->count - 1];

    event.lamport = event.kind == TRACE_RECEIVE ? event.lamport : last->lamport;
    event.time = event.time > last->time ? event.time : last->time;
    if (all->vectors != NULL) {
        uint64_t *vector = all->vectors + (all->count * processes);

        memcpy(vector, vector - processes, processes * sizeof *vector);
    }
    all->events[all->count++] = event;
}

bool cairn_tail_finish(const cairn_tail_copy *tail, cairn_trace_unpacked *all, uint32_t processes)
{
    const cairn_trace_tail *head = &tail->head;
    cairn_trace_event received = head->received;
    size_t capacity = all->count + 1;

    if (all->count == 0 ||
        head->end != cairn_trace_tail_end(head->end, all->first + all->count, all->events[all->count - 1].lamport)) {
        return false;
    }
    for (size_t i = 0; i < TRACE_UNMATCHED; i++) {
        capacity += head->unmatched[i].number != 0 ? 2 : 0;
    }
    if (!CAIRN_RESIZE(all->events, capacity) ||
        (all->vectors != NULL && !CAIRN_RESIZE(all->vectors, capacity * processes))) {
        return false;
    }
    if (received.kind == TRACE_RECEIVE && !is_same(&received, &all->events[all->count - 1])) {
        const uint64_t steps = received.time > tail->piece.steps ? received.time - tail->piece.steps : 0;

        received.time = tail->piece.time + (uint64_t)((double)steps * head->step_ns);
        append(all, received, processes);
    }
    for (size_t i = 0; i < TRACE_UNMATCHED; i++) {
        cairn_trace_event events[2];

        if (head->unmatched[i].number != 0) {
            cairn_trace_unmatched_events(&head->unmatched[i], events);
            append(all, events[0], processes);
            append(all, events[1], processes);
        }
    }
    return true;
}
