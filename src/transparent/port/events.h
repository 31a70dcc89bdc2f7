/* The events of a traced program, on their way to the companion that writes the trace.
 *
 * They lie in a ring, in the memory of the lane from the rank to itself, which carries no pieces.
 * The program is never stopped while it puts an event, and the companion empties the ring before it
 * notes a cut. So no snapshot needs the ring. The program's Lamport clock is in the port's header,
 * where the companion sets it before a start or a restore.
 *
 * The time of a send travels just ahead of its message, as the value of a PIECE_CREDIT with word 0.
 * So pieces are no larger without a trace, and older images ignore the time. */
#ifndef CAIRN_MPI_PORT_EVENTS_H
#define CAIRN_MPI_PORT_EVENTS_H

#include "protocols/trace/tail.h"
#include "transparent/port/port.h"

#define PORT_LABEL_BYTES 40

typedef struct port_event {
    cairn_trace_event event; /* its time is of cairn_trace_steps */
    union {
        char label[PORT_LABEL_BYTES]; /* of TRACE_LOCAL */
        /* Of TRACE_MATCH; or of TRACE_UNRECEIVED, whose number is 0 once the message is matched. */
        cairn_trace_unmatched envelope;
    };
} port_event;
_Static_assert(sizeof(port_event) == STAMPED_LINE, "stored images expect this size");

/* It is a power of two. */
static inline uint32_t port_event_capacity(const port *own)
{
    return own->layout.span / (uint32_t)sizeof(port_event);
}

static inline port_event *port_event_at(const port *own, uint32_t rank, uint32_t index)
{
    return (port_event *)(void *)port_lane(own, rank).data + (index & (port_event_capacity(own) - 1));
}

#endif
