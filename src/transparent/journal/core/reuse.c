/* No message orders the removal of a snapshot's node before the creation of another one that gets
 * its inode. If skewed clocks have put the creation first, this moves the creator's entries behind
 * the removal. Entries of a third rank could be about either node. */
#include "transparent/journal/core/plan.h"

/* A rank learns late what it has created, and may by then find a node that was moved into the
 * slot. */
static bool was_moved_to_birthplace(const jn_plan *plan, const jn_node *node)
{
    for (uint32_t at = node->first_item; at != 0; at = plan->items[at].next) {
        const uint32_t slot = plan->items[at].birth != 0 ? plan->items[at].slot : 0;

        for (uint32_t i = 1; slot != 0 && i <= plan->item_count; i++) {
            if (plan->items[i].slot == slot && plan->items[i].entry.digest == node->id.inode) {
                return true;
            }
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

bool jn_reorder_reuse(jn_plan *plan, uint32_t index)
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
    const bool is_doubtful = was_moved_to_birthplace(plan, node);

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
