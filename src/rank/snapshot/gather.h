/* Gathering over the spanning tree: each rank gives an entry, and the coordinator gets them all in
 * the order of the ranks. A rank sends one message, to its parent, when it has its own entry and a
 * message of each child. On the way the ranks' checksums are added, and the longest of their waits
 * is kept. */
#ifndef CAIRN_PROCESS_SNAPSHOT_GATHER_H
#define CAIRN_PROCESS_SNAPSHOT_GATHER_H

#include "foundation/base/pack.h"
#include "protocols/spanning/spanning.h"
#include "rank/runtime/runtime.h"

typedef struct gather_totals {
    uint64_t checksum;                 /* the sum, modulo 2^64 */
    uint64_t bytes;                    /* the sum */
    uint64_t copied_bytes, lent_bytes; /* the sums */
    double blocked;                    /* the maximum */
} gather_totals;

/* All zero at first. It holds one round: a higher `number` replaces it, and a lower one is
 * ignored. */
typedef struct gathering {
    uint64_t number;
    uint32_t present; /* bit 0: this rank's entry; bit 1 + i: the message of child i */
    gather_totals totals;
    cairn_pack entries[1 + SPANNING_FANOUT];
} gathering;

/* A lack of memory is fatal in all of these (cairn_set_fatal). */
void cairn_gather_own(cairn_process *p, gathering *g, uint64_t number, const void *entry, size_t bytes,
                      gather_totals totals);
/* `message` is what cairn_gather_pack has appended in rank `from`. */
void cairn_gather_child(cairn_process *p, gathering *g, uint64_t number, uint32_t from, const void *message,
                        size_t bytes);
bool cairn_gather_is_complete(const cairn_process *p, const gathering *g, uint64_t number);
/* Appends the message for the parent, and frees the entries. */
void cairn_gather_pack(gathering *g, cairn_pack *message);
/* Sends that to the parent as the payload of a control frame with the round's number. */
void cairn_gather_send(cairn_process *p, gathering *g, uint32_t control);
/* In the coordinator, of a complete round: one cairn_unpack_text a rank. Valid until the next
 * round. */
cairn_unpack cairn_gather_entries(cairn_process *p, gathering *g);
/* Frees it. Any number may follow. */
void cairn_gather_clear(gathering *g);

#endif
