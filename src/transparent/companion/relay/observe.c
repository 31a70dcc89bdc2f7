/* Passes on what the program tells of itself: its events to the trace, its pulse to the heartbeat,
 * and its mistakes to the supervisor. The program may have overwritten any of it. */
#include "transparent/companion/relay/parts.h"

#include "foundation/base/array.h"
#include "foundation/os/notify.h"
#include "foundation/rundir/config.h"
#include "foundation/rundir/findings.h"
#include "mpi/back.h"
#include "rank/runtime/proxy.h"
#include "transparent/port/events.h"

#define STALL_SECONDS 0.5

/* ---------------------------------------------------------------- the trace */

static void put_event(const cairn_relay *relay, port_event *entry)
{
    cairn_trace *const trace = relay->process->trace;
    cairn_trace_event *const event = &entry->event;

    if (trace == NULL || event->peer >= relay->count || event->kind == TRACE_NONE || event->kind >= TRACE_KINDS) {
        return;
    }
    if (event->kind == TRACE_UNRECEIVED) {
        cairn_trace_set_unmatched(trace, &entry->envelope, event->number != 0);
        return;
    }
    if (event->kind == TRACE_LOCAL) {
        entry->label[sizeof entry->label - 1] = '\0';
        event->number = cairn_trace_label(trace, entry->label);
    }
    cairn_proxy.lamport = event->lamport;
    cairn_trace_put_timed(trace, event);
    if (event->kind == TRACE_MATCH) {
        cairn_trace_put_timed(trace, &(cairn_trace_event){.kind = TRACE_TAG,
                                                          .lamport = event->lamport,
                                                          .time = event->time,
                                                          .peer = entry->envelope.context,
                                                          .number = entry->envelope.tag});
    }
}

/* The caller holds the gate, in any thread. */
static void collect(void *context)
{
    const cairn_relay *const relay = context;
    port_header *const header = relay->own.header;
    const uint32_t end = header->events_put;

    for (uint32_t at = header->events_taken; at != end && end - at <= port_event_capacity(&relay->own); at++) {
        port_event entry = *port_event_at(&relay->own, relay->rank, at);

        put_event(relay, &entry);
    }
    header->events_taken = end;
}

void relay_collect_events(cairn_relay *relay)
{
    const port_header *const header = relay->own.header;

    if (header->is_traced && header->events_put != header->events_taken) {
        cairn_enter(relay->process);
        collect(relay);
        cairn_exit_call(relay->process);
    }
}

void relay_take_label(cairn_relay *relay, const char *text, size_t bytes)
{
    port_event entry = {.event = {.kind = TRACE_LOCAL, .time = cairn_trace_steps()}};

    (void)snprintf(entry.label, sizeof entry.label, "%.*s", (int)bytes, text);
    cairn_enter(relay->process);
    entry.event.lamport = cairn_proxy.lamport + 1;
    put_event(relay, &entry);
    cairn_exit_call(relay->process);
}

/* ---------------------------------------------------------------- mistakes */

bool relay_take_finding(const cairn_relay *relay, const port_piece *piece, size_t bytes)
{
    cairn_finding finding = {.is_warning = piece->word != 0,
                             .calls = {{.rank = (uint32_t)piece->value}, {.rank = (uint32_t)(piece->value >> 32U)}}};
    const char **const texts[] = {&finding.kind,
                                  &finding.text,
                                  &finding.calls[0].function,
                                  &finding.calls[0].site,
                                  &finding.calls[1].function,
                                  &finding.calls[1].site};
    const char *const body = (const char *)(piece + 1);

    for (size_t i = 0, at = 0; i < CAIRN_COUNT_OF(texts); i++) {
        *texts[i] = body + at;
        at += strnlen(body + at, bytes - at) + 1;
        if (at > bytes) {
            return false;
        }
    }
    if (cairn_findings_append(relay->process->dir, &finding)) {
        return true;
    }
    cairn_notify(CAIRN_WARNING, "rank %u (%s): %s", relay->rank, finding.kind, finding.text);
    return finding.is_warning;
}

/* ---------------------------------------------------------------- the program's life */

void relay_observe_begin(cairn_relay *relay)
{
    const cairn_watched watched = cairn_watch_parse(cairn_config_text(CONFIG_WATCH));
    port_header *const header = relay->own.header;

    if (watched.deadlock) {
        header->watch = watched.mpi ? BACK_WATCH_MPI : BACK_WATCH_DEADLOCK;
    }
    relay->pulse = 0;
    cairn_enter(relay->process);
    header->lamport = cairn_proxy.lamport;
    cairn_proxy.collect = collect;
    cairn_proxy.context = relay;
    cairn_exit_call(relay->process);
}

void cairn_relay_observe(cairn_relay *relay)
{
    port_header *const header = relay->own.header;
    const uint64_t pulse = header->pulse;
    const double now = cairn_monotonic();

    if (pulse != relay->pulse) {
        relay->pulse = pulse;
        relay->pulse_at = now;
    }
    relay_collect_events(relay);
    cairn_enter(relay->process);
    cairn_proxy.is_stalled = (pulse & PORT_STALLED) != 0 && now - relay->pulse_at >= STALL_SECONDS;
    cairn_proxy.messages += atomic_exchange(&header->messages, 0);
    cairn_proxy.bytes += atomic_exchange(&header->bytes, 0);
    cairn_exit_call(relay->process);
}

void cairn_relay_end(cairn_relay *relay)
{
    cairn_relay_observe(relay);
    cairn_enter(relay->process);
    cairn_proxy.is_stalled = false;
    cairn_proxy.collect = NULL;
    relay->own.header->is_traced = false;
    cairn_exit_call(relay->process);
}
