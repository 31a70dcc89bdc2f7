/* The past of b is searched backwards, all that one more edge leads to at a time. So an event is
 * reached by the fewest edges there are, and is looked at once. */
#include "extras/viewers/analysis/path.h"

#include <stdlib.h>
#include <string.h>

/* Reaches `id` and all earlier events of its process, and appends them to `queue`. Returns how many. */
static size_t reach(const cairn_past *h, uint64_t id, uint64_t *after, uint64_t *queue)
{
    size_t count = 0;

    for (;;) {
        const uint64_t previous = cairn_past_previous(h, id);

        queue[count++] = id;
        if (previous == TRACE_NOWHERE || after[previous] != TRACE_NOWHERE) {
            return count;
        }
        after[previous] = id;
        id = previous;
    }
}

cairn_edge_kind cairn_past_edge_between(const cairn_past *h, uint64_t a, uint64_t b)
{
    const uint32_t line = cairn_past_line(h, b);
    const cairn_trace_line *from = &h->lines[cairn_past_line(h, a)];

    if (from->role == h->lines[line].role && from->process == h->lines[line].process && !cairn_past_undone(h, a)) {
        return EDGE_KINDS;
    }
    for (cairn_causes c = cairn_causes_of(h, line, b); cairn_causes_next(&c);) {
        if (c.from == a && c.kind != EDGE_RECOVERY) {
            return c.kind;
        }
    }
    return EDGE_KINDS;
}

/* From a to b along `after`; only the ends of edges are kept. */
static size_t follow(const cairn_past *h, uint64_t a, uint64_t b, const uint64_t *after, uint64_t *path)
{
    size_t length = 0;

    path[length++] = a;
    for (uint64_t at = a; at != b; at = after[at]) {
        if (cairn_past_edge_between(h, at, after[at]) != EDGE_KINDS) {
            if (path[length - 1] != at) {
                path[length++] = at;
            }
            path[length++] = after[at];
        }
    }
    if (path[length - 1] != b) {
        path[length++] = b;
    }
    return length;
}

bool cairn_past_path(const cairn_past *h, uint64_t a, uint64_t b, uint64_t **path, size_t *length)
{
    const size_t events = (size_t)h->events;
    uint64_t *after = malloc((events + 1) * sizeof *after); /* the next event towards b, or TRACE_NOWHERE */
    uint64_t *queue = malloc((events + 1) * sizeof *queue); /* reached events, by fewer edges first */

    *path = NULL;
    *length = 0;
    if (after == NULL || queue == NULL) {
        free(after);
        free(queue);
        return false;
    }
    memset(after, 0xff, events * sizeof *after);
    after[b] = b;
    size_t count = reach(h, b, after, queue);

    for (size_t i = 0; i < count && after[a] == TRACE_NOWHERE; i++) {
        for (cairn_causes c = cairn_causes_of(h, cairn_past_line(h, queue[i]), queue[i]); cairn_causes_next(&c);) {
            if (after[c.from] == TRACE_NOWHERE) {
                after[c.from] = queue[i];
                count += reach(h, c.from, after, queue + count);
            }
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
