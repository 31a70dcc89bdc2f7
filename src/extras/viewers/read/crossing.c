/* Completes the traces that companions have written for their programs. A message that crosses a cut
 * is then saved within an image or a lane, and its receiver cannot list it. So the events for such
 * messages are made here, from the counts of both ranks at their cuts. */
#include "extras/viewers/read/read.h"
#include "foundation/base/array.h"

#include <stdlib.h>

typedef struct event_list {
    cairn_trace_event *items;
    size_t count, capacity;
} event_list;

static bool append(event_list *list, cairn_trace_event event)
{
    if (!CAIRN_RESERVE(list->items, list->capacity, list->count + 1)) {
        return false;
    }
    list->items[list->count++] = event;
    return true;
}

static bool is_by_proxy(const cairn_trace_line *line)
{
    for (uint64_t i = 0; line->vectors == NULL && i < line->event_count; i++) {
        if (cairn_trace_is_milestone(line->events[i].kind)) {
            return line->events[i].stream == TRACE_BY_PROXY;
        }
    }
    return false;
}

/* Appends the messages of `peer` that cross the cut at the event `record` of this line. */
static bool append_crossing(event_list *list, const cairn_past *h, uint32_t line, uint64_t record, uint32_t peer)
{
    const cairn_trace_event *const cut = cairn_past_event(h, record);
    const uint32_t from = cairn_past_find(h, peer, h->lines[line].incarnation);
    const uint64_t other = from == UINT32_MAX ? TRACE_NOWHERE : cairn_past_mark(h, from, TRACE_RECORD, cut->number);

    if (other == TRACE_NOWHERE) {
        return true;
    }
    const uint64_t sent = cairn_past_last(h, from, other, TRACE_SEND, h->lines[line].process, 0);
    const uint64_t received = cairn_past_last(h, line, record, TRACE_RECEIVE, peer, 0);
    cairn_trace_event state = {.kind = TRACE_STATE, .lamport = cut->lamport, .time = cut->time, .peer = (uint16_t)peer};

    if (sent == TRACE_NOWHERE || received == TRACE_NOWHERE) {
        return true;
    }
    for (state.number = (uint32_t)received + 1; (int32_t)((uint32_t)sent - state.number) >= 0; state.number++) {
        if (!append(list, state)) {
            return false;
        }
    }
    return true;
}

static bool complete_line(event_list *list, const cairn_past *h, uint32_t line)
{
    const cairn_trace_line *const l = &h->lines[line];
    bool has_memory = true;

    for (uint64_t i = 0; has_memory && i < l->event_count; i++) {
        cairn_trace_event event = l->events[i];

        event.stream = cairn_trace_is_milestone(event.kind) ? 0 : event.stream;
        has_memory = append(list, event);
        for (uint32_t peer = 0; has_memory && event.kind == TRACE_RECORD && peer < l->count; peer++) {
            has_memory = append_crossing(list, h, line, h->first[line] + i, peer);
        }
    }
    return has_memory;
}

static void replace_events(cairn_trace_line *line, const event_list *list)
{
    free((void *)(uintptr_t)line->events);
    free((void *)(uintptr_t)line->any);
    line->any = NULL; /* an MPI program has TRACE_MATCH instead */
    line->events = list->items;
    line->event_count = list->count;
    line->has_tail = false; /* a companion that is killed has not collected the last events */
}

bool cairn_trace_add_crossing(cairn_trace_set *set)
{
    uint32_t first = 0;
    cairn_past h = {0};

    while (first < set->line_count && !is_by_proxy(&set->lines[first])) {
        first++;
    }
    if (first == set->line_count) {
        return true;
    }
    event_list *const lists = calloc(set->line_count, sizeof *lists);
    bool has_memory = lists != NULL && cairn_past_pair(&h, set->lines, set->line_count);

    for (uint32_t i = first; has_memory && i < set->line_count; i++) {
        has_memory = !is_by_proxy(&set->lines[i]) || complete_line(&lists[i], &h, i);
    }
    cairn_past_free(&h);
    for (uint32_t i = first; lists != NULL && i < set->line_count; i++) {
        if (lists[i].items != NULL) {
            replace_events(&set->lines[i], &lists[i]);
        }
    }
    free(lists);
    return has_memory;
}
