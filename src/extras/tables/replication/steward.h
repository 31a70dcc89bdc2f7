/* Who has a table: the next view, worked out from the one that holds and from what its replicas
 * say. A pure function. The consensus log takes views by compare-and-set, so any number of processes
 * may work one out, and one of them is taken.
 *
 * A replica's sign is in the consensus store for as long as its session lives there. The replica's
 * lease ends before that session does. So whoever has no sign has no lease. */
#ifndef CAIRN_REPLICATE_STEWARD_H
#define CAIRN_REPLICATE_STEWARD_H

#include "extras/tables/replication/common/table.h"

typedef struct tb_sign {
    uint32_t id, generation; /* as in tb_member */
    uint64_t epoch;          /* of the view that it has adopted */
    uint64_t position;       /* tb_core.position, in a view without a primary */
} tb_sign;

/* caught_up: joining members of which tb_host.caught_up was said in this view (not in one before: who
 * left and joins again has missed something). wanted: ids that should have a copy, alive or not. */
typedef struct tb_signs {
    const tb_sign *alive;
    const uint32_t *caught_up, *wanted;
    uint32_t alive_count, caught_up_count, wanted_count;
} tb_signs;

/* A view of epoch 0 is that of a table which nobody has yet. false: the view stays as it is. */
bool tb_next_view(tb_mode mode, const tb_view *view, const tb_signs *signs, tb_view *next);

#endif
