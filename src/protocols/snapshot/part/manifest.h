/* The manifest of a part: all of it but its elements and payloads, as little-endian bytes. Parcels
 * and part files of format 3 begin with it, so a change needs a new format.
 *
 *   number, process, count, incarnation, step, lamport; 1 with a vector clock, then the clock
 *   channels: peer, sent, received
 *   states: name, kind, type, flags, rank, shape, global_shape, offset, bytes
 *   messages in flight: from, stream, tag, sequence, lamport, bytes, 1 with a vector clock */
#ifndef CAIRN_SNAPSHOT_MANIFEST_H
#define CAIRN_SNAPSHOT_MANIFEST_H

#include "foundation/base/pack.h"
#include "protocols/snapshot/part/part.h"

typedef struct cairn_manifest {
    cairn_part_head head; /* job and run are empty */
    cairn_state *states;
    size_t state_count;
    cairn_in_flight *messages;
    size_t message_count;
    cairn_channel_counts *channels; /* of the head */
    uint64_t *vector;               /* the same */
} cairn_manifest;

void cairn_manifest_pack(cairn_pack *pack, const cairn_part_head *head, const cairn_state *states, size_t state_count,
                         const cairn_in_flight *messages, size_t message_count);
/* Checks every count and size; errors begin with `where`. The caller sets the data of the states,
 * the payloads, and each message's vector that is not NULL. It frees the manifest even after an
 * error. */
cairn_status cairn_manifest_unpack(cairn_manifest *out, cairn_unpack *unpack, const char *where, cairn_error *error);
void cairn_manifest_free(cairn_manifest *manifest);

bool cairn_state_name_is_valid(const char *name);
/* The slab lies inside its global array, whose size in bytes does not overflow. */
bool cairn_slab_fits(const cairn_state *state);

#endif
