/* Why an event came before another one: by which messages.
 *
 * The past of b is searched backwards, all that one message more leads to at a time. So an event is
 * reached by the fewest messages there are, and is looked at once. */
#include "trace/analysis/past.h"

#include <stdlib.h>
#include <string.h>

/* `id` and all of its process's life before it are in the past, by as many messages as was found so
 * far. What it received there leads further: to *received, of which the number is returned. */
static size_t walk(const cairn_past *h, uint64_t id, uint64_t *after, uint64_t *received)
{
    size_t found = 0;

    for (;;) {
        uint64_t previous = cairn_past_previous(h, id);

        if (cairn_past_event(h, id)->kind == TRACE_RECEIVE && h->sender[id] != TRACE_NOWHERE) {
            received[found++] = id;
        }
        if (previous == TRACE_NOWHERE || after[previous] != TRACE_NOWHERE) {
            return found;
        }
        after[previous] = id;
        id = previous;
    }
}

bool cairn_past_is_message(const cairn_past *h, uint64_t a, uint64_t b)
{
    return cairn_past_event(h, b)->kind == TRACE_RECEIVE && h->sender[b] == a &&
           h->lines[cairn_past_line(h, a)].process != h->lines[cairn_past_line(h, b)].process;
}

/* From a to b along `after`; only messages are kept. */
static size_t follow(const cairn_past *h, uint64_t a, uint64_t b, const uint64_t *after, uint64_t *path)
{
    size_t length = 0;
    uint64_t at = a;

    path[length++] = a;
    while (at != b) {
        uint64_t next = after[at];

        if (cairn_past_is_message(h, at, next)) {
            if (path[length - 1] != at) {
                path[length++] = at;
            }
            path[length++] = next;
        }
        at = next;
    }
    if (path[length - 1] != b) {
        path[length++] = b;
    }
    return length;
}

bool cairn_past_path(const cairn_past *h, uint64_t a, uint64_t b, uint64_t **path, size_t *length)
{
    size_t events = (size_t)h->events;
    uint64_t *after = malloc((events + 1) * sizeof *after); /* the next event towards b, or TRACE_NOWHERE */
    uint64_t *queue = malloc((events + 1) * sizeof *queue); /* receives, those by fewer messages first */
    size_t count;

    *path = NULL;
    *length = 0;
    if (after == NULL || queue == NULL) {
        free(after);
        free(queue);
        return false;
    }
    memset(after, 0xff, events * sizeof *after);
    after[b] = b;
    count = walk(h, b, after, queue);
    for (size_t i = 0; i < count && after[a] == TRACE_NOWHERE; i++) {
        uint64_t send = h->sender[queue[i]];

        if (after[send] == TRACE_NOWHERE) {
            after[send] = queue[i];
            count += walk(h, send, after, queue + count);
        }
    }
    if (a != b && after[a] != TRACE_NOWHERE) {
        *length = follow(h, a, b, after, queue);
        *path = queue;
        queue = NULL;
    }
    free(after);
    free(queue);
    return true;
}
