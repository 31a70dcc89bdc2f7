/* Comparing the channel counters of two parts. */
#ifndef CAIRN_TESTS_CHANNEL_COUNTS_H
#define CAIRN_TESTS_CHANNEL_COUNTS_H

#include "protocols/snapshot/part/part.h"

#include <string.h>

static inline bool same_channels(const cairn_part_head *a, const cairn_part_head *b)
{
    bool same = a->channel_count == b->channel_count;

    for (size_t i = 0; same && i < a->channel_count; i++) {
        const cairn_channel_counts *left = &a->channels[i];
        const cairn_channel_counts *right = &b->channels[i];

        same = left->peer == right->peer && memcmp(left->sent, right->sent, sizeof left->sent) == 0 &&
               memcmp(left->received, right->received, sizeof left->received) == 0;
    }
    return same;
}

#endif
