/* Is a snapshot a consistent cut? On each channel the receiver has what the sender had sent, in its
 * state or in flight: no message more, and none less.
 *
 * Each count is multiplied by an odd number of its own channel, modulo 2^64. The sender adds the
 * product, and the receiver subtracts it. One channel that does not balance always shows in the sum.
 * Several can hide each other with a chance of 2^-64. */
#include "protocols/snapshot/store/cut.h"

/* Odd, so that no count other than 0 becomes 0. */
static uint64_t weight_of(uint32_t from, uint32_t to, uint32_t stream)
{
    const uint32_t channel[] = {from, to, stream};

    return cairn_digest_of(channel, sizeof channel).low | 1;
}

uint64_t cairn_checksum_of_counters(const cairn_part_head *head)
{
    uint64_t sum = 0;

    for (size_t i = 0; i < head->channel_count; i++) {
        const cairn_channel_counts *channel = &head->channels[i];

        for (uint32_t s = 0; s < CAIRN_STREAMS; s++) {
            sum += channel->sent[s] * weight_of(head->process, channel->peer, s);
            sum -= channel->received[s] * weight_of(channel->peer, head->process, s);
        }
    }
    return sum;
}

uint64_t cairn_checksum_in_flight(uint32_t from, uint32_t to, uint32_t stream)
{
    return UINT64_C(0) - weight_of(from, to, stream);
}

uint64_t cairn_checksum_of_part(const cairn_part *part)
{
    const cairn_part_head *head = cairn_part_get_head(part);
    uint64_t sum = cairn_checksum_of_counters(head);

    for (size_t i = 0; i < cairn_part_message_count(part); i++) {
        const cairn_in_flight *message = cairn_part_message(part, i);

        sum += cairn_checksum_in_flight(message->from, head->process, message->stream);
    }
    return sum;
}
