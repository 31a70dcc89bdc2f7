/* What the runtime asks of the two lazy cores besides tb_core: what a failover has lost, and
 * whether a process can end without keeping writes to itself. */
#ifndef CAIRN_REPLICATE_LAZY_H
#define CAIRN_REPLICATE_LAZY_H

#include "extras/tables/replication/common/table.h"

/* --- of a replica of tb_primary_lazy --- */

/* The records from `number` on are of this epoch, up to the next one's. */
typedef struct pl_epoch {
    uint64_t epoch, number;
} pl_epoch;

/* Those of its order, oldest first. They are valid until the next call of the core. */
const pl_epoch *pl_epochs(const tb_replica *r, uint32_t *count);
bool pl_leads(const tb_replica *r);
bool pl_follows(const tb_replica *r); /* it has told all that its primary lacks */
/* Tells host.lost what the replica would take back for a primary with these newest epochs. The
 * replica was only read from disk. false: the epochs do not reach back far enough. */
bool pl_tell_beyond(tb_replica *r, const pl_epoch *theirs, uint32_t count, bool all_of_them);

/* --- of a replica of either core --- */

/* It ships at this pace from here on, and at its next tick. */
void pl_hurry(tb_replica *r, uint64_t ship, uint64_t again);
void al_hurry(tb_replica *r, uint64_t ship, uint64_t again);
/* Bits, by id: the members that have not said that they received all that this replica answered. */
uint64_t pl_lacking(const tb_replica *r);
uint64_t al_lacking(const tb_replica *r);

#endif
