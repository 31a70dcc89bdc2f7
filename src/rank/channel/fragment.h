/* Messages between replicas that may be longer than a frame. They travel as fragments, in order,
 * and any fragment may be dropped: the message is then lost as a whole.
 *
 * A fragment's envelope has the length of the complete message as its tag. Its sequence has the
 * origin in the upper half, and the fragment's offset in the lower half. The origin is the replica
 * that the sending rank acts for. */
#ifndef CAIRN_CHANNEL_FRAGMENT_H
#define CAIRN_CHANNEL_FRAGMENT_H

#include "foundation/base/pack.h"
#include "rank/channel/envelope.h"

static inline uint64_t cairn_fragment_sequence(uint32_t origin, size_t offset)
{
    return (uint64_t)origin << 32 | offset;
}

static inline uint32_t cairn_fragment_origin(const cairn_envelope *fragment)
{
    return (uint32_t)(fragment->sequence >> 32);
}

/* The incomplete message of one peer. All zero at first. */
typedef struct cairn_reassembly {
    cairn_pack received;
    size_t total; /* 0: no message is under way. Setting this drops the incomplete one */
} cairn_reassembly;

/* Adds a fragment. Returns the message (fragment->tag bytes, valid until the next call and as long
 * as `payload`) if that completes it, else NULL. */
const void *cairn_reassemble(cairn_reassembly *reassembly, const cairn_envelope *fragment, const void *payload);
/* Frees an array from calloc, which may be NULL. */
void cairn_reassemblies_free(cairn_reassembly *reassemblies, uint32_t count);

#endif
