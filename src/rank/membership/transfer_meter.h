/* How far this rank has come with saving or restoring its part of a snapshot, for its heartbeat
 * (heartbeat/summary.h). The bytes come from base/meter.h. The caller holds the gate. */
#ifndef CAIRN_PROCESS_MEMBERSHIP_TRANSFER_METER_H
#define CAIRN_PROCESS_MEMBERSHIP_TRANSFER_METER_H

#include "protocols/heartbeat/summary.h"

/* Writing begins, of a state that was recorded at this monotonic time. */
void cairn_transfer_saves(uint64_t snapshot, uint64_t bytes, double recorded_at);
/* The two passes of a restore. The check finds its total as it opens the parts. */
void cairn_transfer_checks(uint64_t snapshot);
void cairn_transfer_restores(uint64_t snapshot, uint64_t bytes);

/* A rank that is done reports that until all are, so that the sum does not shrink. Each of these
 * leaves a transfer in the other direction alone. */
void cairn_transfer_end_saving(void);
void cairn_transfer_end_restoring(void);

/* The `progress` of a file journal. Any thread may call it, without the gate. Until a total of 0
 * ends the rollback, it hides the restore that it is a part of. */
void cairn_transfer_rolls_back(uint64_t snapshot, uint64_t done, uint64_t total);

beat_transfer cairn_transfer_now(void);

#endif
