/* The program's events for --trace (transparent/port/events.h). A restore may switch the trace on or
 * off between any two instructions. */
#include "transparent/port/events.h"

#include "protocols/trace/trace.h"
#include "transparent/image/agent/agent.h"
#include "transparent/remote/remote.h"

#include <cairn/clock.h>
#include <stdio.h>

#define FULL_SECONDS 200e-6 /* between two looks at a full ring */

static bool try_put(port_event *entry, uint64_t sent_at)
{
    port_header *const header = remote_port.header;
    const uint32_t index = header->events_put;
    const uint32_t used = index - header->events_taken;
    const uint32_t capacity = port_event_capacity(&remote_port);

    if (used == capacity / 2 || used >= capacity) {
        remote_ring_companion();
    }
    if (used >= capacity) {
        return false;
    }
    entry->event.lamport = header->lamport;
    if (cairn_trace_moves_clock(&entry->event)) {
        entry->event.lamport = cairn_lamport_receive(entry->event.lamport, sent_at);
    }
    entry->event.time = cairn_trace_steps();
    *port_event_at(&remote_port, back_rank(), index) = *entry;
    atomic_store_explicit(&header->lamport, entry->event.lamport, memory_order_release);
    atomic_store_explicit(&header->events_put, index + 1, memory_order_release);
    return true;
}

/* Returns the event's Lamport time. `sent_at` is 0 unless it is a receive. */
static uint64_t put(port_event *entry, uint64_t sent_at)
{
    for (;;) {
        cairn_agent_defer();
        const bool is_done = !events_are_on() || try_put(entry, sent_at);

        cairn_agent_allow();
        if (is_done) {
            return entry->event.lamport;
        }
        cairn_sleep(FULL_SECONDS);
    }
}

static uint64_t put_plain(cairn_trace_kind kind, uint32_t peer, uint64_t number, uint64_t sent_at)
{
    port_event entry = {.event = {.kind = (uint8_t)kind, .peer = (uint16_t)peer, .number = (uint32_t)number}};

    return put(&entry, sent_at);
}

void events_open(void)
{
    static const char text[] = "--trace records only the first MPI program that each rank runs";

    if (remote_port.header->is_traced && routes_session() == 2) {
        outbox_post(back_rank(), PIECE_NOTICE, 0, 0, text, sizeof text - 1);
    }
}

void events_send(uint32_t to, uint64_t number)
{
    const uint64_t lamport = put_plain(TRACE_SEND, to, number, 0);

    if (to != back_rank()) {
        outbox_post(to, PIECE_CREDIT, 0, lamport, NULL, 0);
    }
}

void events_receive(const claim *taken)
{
    (void)put_plain(TRACE_RECEIVE, taken->message->from, taken->message->number, taken->sent_at);
}

void events_wait(double since)
{
    const double microseconds = 1e6 * (cairn_monotonic() - since);

    if (microseconds >= 1) {
        (void)put_plain(TRACE_WAIT, 0, microseconds < UINT32_MAX ? (uint64_t)microseconds : UINT32_MAX, 0);
    }
}

/* These three need no remote_enter, since the thread of background.c puts no events. */

void back_trace_call(const char *function)
{
    if (remote_port.header != NULL && events_are_on()) {
        port_event entry = {.event.kind = TRACE_LOCAL};

        (void)snprintf(entry.label, sizeof entry.label, "%s", function);
        (void)put(&entry, 0);
    }
}

bool back_trace_match(const back_match *match)
{
    if (remote_port.header == NULL || !events_are_on()) {
        return false;
    }
    const uint32_t wildcards = (match->any_source ? TRACE_ANY_SOURCE : 0) | (match->any_tag ? TRACE_ANY_TAG : 0);
    port_event entry = {.event = {.kind = TRACE_MATCH,
                                  .peer = (uint16_t)match->from,
                                  .stream = (uint8_t)wildcards,
                                  .number = match->number},
                        .envelope = {.tag = match->tag, .context = (uint16_t)match->context}};

    (void)put(&entry, 0);
    return true;
}

bool back_trace_unmatched(const back_match *message, bool is_unmatched)
{
    if (remote_port.header == NULL || !events_are_on()) {
        return false;
    }
    port_event entry = {.event = {.kind = TRACE_UNRECEIVED, .number = is_unmatched},
                        .envelope = {.number = message->number,
                                     .tag = message->tag,
                                     .peer = (uint16_t)message->from,
                                     .context = (uint16_t)message->context}};

    (void)put(&entry, 0);
    return true;
}
