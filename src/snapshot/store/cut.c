/* Is a snapshot a consistent cut? On each channel the receiver has what the sender had sent, in its
 * state or in flight: no message more, and none less.
 *
 * With n processes there are n * n channels. A commit needs memory for n sums only: each count is
 * multiplied by an odd number of its own channel, modulo 2^64, and added to the sum of the sender.
 * One channel that does not balance always shows. Several can hide each other with a chance of
 * 2^-64. */
#include "snapshot/store/cut.h"

#include "base/invariant.h"

#include <inttypes.h>
#include <stdlib.h>

/* Odd, so that no count other than 0 becomes 0; and of no pattern, so that errors do not cancel
 * out. */
static uint64_t weight_of(uint32_t from, uint32_t to, uint32_t stream)
{
    uint64_t x = ((uint64_t)from << 32 | to) * CAIRN_STREAMS + stream + UINT64_C(0x9e3779b97f4a7c15);

    x = (x ^ x >> 30) * UINT64_C(0xbf58476d1ce4e5b9);
    x = (x ^ x >> 27) * UINT64_C(0x94d049bb133111eb);
    return (x ^ x >> 31) | 1;
}

bool cairn_balance_begin(cairn_balance *balance, uint32_t count)
{
    balance->count = count;
    balance->open = calloc((size_t)count + 1, sizeof *balance->open);
    return balance->open != NULL;
}

void cairn_balance_free(cairn_balance *balance)
{
    free(balance->open);
}

static void add(cairn_balance *balance, uint32_t from, uint32_t to, uint32_t stream, uint64_t messages)
{
    balance->open[from] += messages * weight_of(from, to, stream);
}

void cairn_balance_take(cairn_balance *balance, const cairn_part *part)
{
    const cairn_part_head *head = cairn_part_get_head(part);
    uint32_t self = head->process;

    for (uint32_t i = 0; i < balance->count; i++) {
        for (uint32_t s = 0; s < CAIRN_STREAMS; s++) {
            size_t at = (size_t)i * CAIRN_STREAMS + s;

            add(balance, self, i, s, head->sent[at]);
            add(balance, i, self, s, UINT64_C(0) - head->received[at]);
        }
    }
    for (size_t i = 0; i < cairn_part_message_count(part); i++) {
        const cairn_in_flight *message = cairn_part_message(part, i);

        add(balance, message->from, self, message->stream, UINT64_MAX);
    }
}

uint32_t cairn_balance_first_open(const cairn_balance *balance)
{
    uint32_t process = 0;

    while (process < balance->count && balance->open[process] == 0) {
        process++;
    }
    return process;
}

void cairn_balance_guard(const cairn_balance *balance, uint64_t snapshot)
{
    const uint32_t process = cairn_balance_first_open(balance);

    if (process < balance->count) {
        cairn_broken("snapshot %" PRIu64 " is no consistent cut: what process %" PRIu32
                     " had sent is not what the others have got of it",
                     snapshot, process);
    }
}
