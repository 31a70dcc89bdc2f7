/* Separates the events of a rank's file by their role: the program, its member of the consensus
 * group, and the outside clients that it served. Each role is a sequential process of its own. */
#include "extras/viewers/read/read.h"

#include <stdlib.h>
#include <string.h>

#define PAXOS_VERSION 3 /* older traces have no messages of the consensus, only marks in the program */

static cairn_trace_role role_of(const cairn_trace_line *whole, const cairn_trace_event *e)
{
    const bool is_paxos = (e->kind >= TRACE_BALLOT && e->kind <= TRACE_VALUE) || cairn_trace_is_paxos_message(e);

    if (is_paxos && whole->version >= PAXOS_VERSION) {
        return ROLE_CONSENSUS;
    }
    return cairn_trace_is_access(e) && (e->stream & TRACE_OUTSIDE) != 0 ? ROLE_CLIENTS : ROLE_PROGRAM;
}

bool cairn_trace_take_role(cairn_trace_line *whole, cairn_trace_role role, cairn_trace_line *part)
{
    /* The reader has allocated these. */
    cairn_trace_event *events = (cairn_trace_event *)(uintptr_t)whole->events;
    uint64_t *vectors = (uint64_t *)(uintptr_t)whole->vectors;
    uint8_t *any = (uint8_t *)(uintptr_t)whole->any;
    size_t count = 0;
    size_t left = 0;

    *part = (cairn_trace_line){
        .role = role, .process = whole->process, .incarnation = whole->incarnation, .count = whole->count};
    for (uint64_t i = 0; i < whole->event_count; i++) {
        count += role_of(whole, &events[i]) == role;
    }
    if (count == 0) {
        return true;
    }
    cairn_trace_event *taken = malloc(count * sizeof *taken);
    uint64_t *after = role == ROLE_CONSENSUS ? malloc(count * sizeof *after) : NULL;

    if (taken == NULL || (role == ROLE_CONSENSUS && after == NULL)) {
        free(taken);
        free(after);
        return false;
    }
    for (uint64_t i = 0; i < whole->event_count; i++) {
        if (role_of(whole, &events[i]) == role) {
            if (after != NULL) {
                after[part->event_count] = left;
            }
            taken[part->event_count++] = events[i];
            continue;
        }
        if (vectors != NULL) {
            memmove(vectors + (left * whole->count), vectors + (i * whole->count), whole->count * sizeof *vectors);
        }
        if (any != NULL) {
            any[left] = any[i];
        }
        events[left++] = events[i];
    }
    whole->event_count = left;
    part->events = taken;
    part->after = after;
    return true;
}
