/* No message orders the removal of a snapshot's node before the creation of another one that gets
 * its inode. If skewed clocks have put the creation first, this moves the creator's entries behind
 * the removal. Entries of a third rank could be about either node. */
#include "transparent/journal/core/plan.h"

#include <stdlib.h>

/* A rank learns late what it has created, and may by then find a node that was moved into the
 * slot. */
static bool was_moved_to_birthplace(const jn_plan *plan, const jn_node *node, const jn_table *arrivals)
{
    for (uint32_t at = node->first_item; at != 0; at = plan->items[at].next) {
        const uint32_t slot = plan->items[at].birth != 0 ? plan->items[at].slot : 0;

        if (jn_table_get(arrivals, slot, node->id.inode) != 0) {
            return true;
        }
    }
    return false;
}

/* The first creation of a node with this id, by the rank or (UINT32_MAX) by any. UINT32_MAX:
 * none. */
static uint32_t first_birth(const jn_plan *plan, const jn_node *node, uint32_t rank)
{
    uint32_t first = UINT32_MAX;

    for (uint32_t at = node->first_item; at != 0; at = plan->items[at].next) {
        const uint32_t birth = plan->items[at].birth;
        const uint32_t created = birth != 0 ? plan->items[birth].node : 0;

        if (birth != 0 && birth < first && (created == 0 || &plan->nodes[created] == node) &&
            (rank == UINT32_MAX || plan->sources[plan->items[birth].source].rank == rank)) {
            first = birth;
        }
    }
    return first;
}

/* Returns whether stamps have changed. */
static bool reorder(jn_plan *plan, uint32_t index, const jn_table *arrivals)
{
    jn_node *node = &plan->nodes[index];
    const uint32_t birth = first_birth(plan, node, UINT32_MAX);
    uint32_t death = 0;

    for (uint32_t at = node->first_item; at != 0 && death == 0; at = plan->items[at].next) {
        const jn_item *item = &plan->items[at];

        /* A third rank may have removed the new node from its birthplace. */
        if ((item->entry.flags & JN_FREES) != 0 && item->birth == 0 &&
            first_birth(plan, node, plan->sources[item->source].rank) > at) {
            death = at;
        }
    }
    if (birth > death || plan->items[birth].era != plan->items[death].era) {
        return false;
    }
    const bool is_doubtful = was_moved_to_birthplace(plan, node, arrivals);

    for (uint32_t at = birth; at < death; at++) {
        jn_item *item = &plan->items[at];
        const uint32_t rank = plan->sources[item->source].rank;

        if (item->entry.kind == JN_SEEN || (item->entry.flags & JN_GUARD) != 0 ||
            (item->slot != 0 ? plan->slots[item->slot].parent : item->node) != index ||
            rank == plan->sources[plan->items[death].source].rank) {
            continue;
        }
        if (!is_doubtful && first_birth(plan, node, rank) <= at) {
            item->entry.stamp = plan->items[death].entry.stamp + 1;
        } else {
            item->is_ambiguous = true;
        }
    }
    return true;
}

bool jn_reorder_reuse(jn_plan *plan, bool *is_reordered)
{
    jn_table arrivals = {0}; /* by slot and inode */
    bool ok = true;

    for (uint32_t at = 1; ok && at <= plan->item_count; at++) {
        const jn_item *item = &plan->items[at];

        if (item->slot != 0 && item->entry.digest != 0) {
            ok = jn_table_set(&arrivals, item->slot, item->entry.digest, 1);
        }
    }
    for (uint32_t i = 1; ok && i <= plan->node_count; i++) {
        const jn_node *node = &plan->nodes[i];
        const bool has_shared_inodes = (jn_volume_flags(plan, node) & (JN_REMOTE | JN_BY_PATH)) == JN_REMOTE;

        if (jn_is_target(node) && jn_is_freed(node) && has_shared_inodes) {
            *is_reordered |= reorder(plan, i, &arrivals);
        }
    }
    free(arrivals.cells);
    return ok || jn_no_memory(plan);
}
