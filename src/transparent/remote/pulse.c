/* Counts the program's messages, and shows the companion whether they still flow. That is only a
 * hint of when to ask for the program's waits, so all stores of the pulse are relaxed. */
#include "transparent/remote/remote.h"

#define BATCH_MESSAGES 256U /* an atomic addition for each one would cost too much */

static uint64_t *sent; /* to each rank */
static uint64_t pulse;
static uint64_t batch_messages, batch_bytes;

void pulse_open(void)
{
    sent = memory_zeroed(back_size() * sizeof *sent);
}

/* The store is relaxed, as the head of this file says. */
void pulse_moved(void)
{
    pulse += (uint64_t)PORT_STALLED << 1U;
    atomic_store_explicit(&remote_port.header->pulse, pulse, memory_order_relaxed);
}

/* This store is relaxed too. */
void pulse_stalled(void)
{
    pulse_flush();
    atomic_store_explicit(&remote_port.header->pulse, pulse | PORT_STALLED, memory_order_relaxed);
}

void pulse_flush(void)
{
    if (batch_messages > 0) {
        atomic_fetch_add(&remote_port.header->messages, batch_messages);
        atomic_fetch_add(&remote_port.header->bytes, batch_bytes);
        batch_messages = 0;
        batch_bytes = 0;
    }
}

void pulse_send(uint32_t to, size_t bytes)
{
    sent[to]++;
    batch_bytes += bytes;
    if (++batch_messages == BATCH_MESSAGES) {
        pulse_flush();
    }
    pulse_moved();
    if (events_are_on()) {
        events_send(to, sent[to]);
    }
}

uint64_t pulse_sent_to(uint32_t rank)
{
    return sent[rank];
}
