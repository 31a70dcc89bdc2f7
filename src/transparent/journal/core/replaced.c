/* Deals with nodes of the snapshot that the entries cannot bring back, because their temporary
 * directory was cleaned or rebuilt.
 *
 * The journal saves only what the job changes, so it relies on the rest of a file being there. A
 * site may empty /tmp between two launches, however. Snapshots therefore have whole copies of
 * temporary files (docs/internals/temporary-files.md), which the driver restores. The plan asks the
 * driver whether a copy stands for a node's path at the snapshot. If so, the node gets
 * JN_FATE_REPLACED, and its absence is no reason to refuse the undo.
 *
 * A *provided* directory is one that the site or a resume makes if it is missing, such as
 * TMPDIR. */
#include "foundation/base/array.h"
#include "transparent/journal/core/plan.h"

/* A slot that held the node at the snapshot. That is the hint of a target, and otherwise a slot
 * that the job has not changed. */
static uint32_t old_slot(const jn_plan *plan, const jn_node *node)
{
    for (uint32_t at = node->first_item; at != 0 && !jn_is_target(node); at = plan->items[at].next) {
        const uint32_t slot = plan->items[at].slot;

        if (slot != 0 && plan->slots[slot].first_name == 0) {
            return slot;
        }
    }
    return node->hint;
}

/* The node's path at the snapshot, to be freed, or NULL. Damaged entries may form a cycle. */
static char *old_path(const jn_plan *plan, const jn_node *node)
{
    char *path = NULL;

    for (uint32_t depth = 0; depth < plan->node_count; depth++) {
        const bool is_top = jn_type(node->id) == S_IFDIR && node->path != NULL;
        const jn_slot *slot = &plan->slots[old_slot(plan, node)];
        const char *name = is_top ? node->path : slot->name;

        if (name == NULL) {
            break;
        }
        char *longer = path != NULL ? jn_join(name, path) : jn_copy(name);

        free(path);
        path = longer;
        if (is_top || path == NULL) {
            return path;
        }
        node = &plan->nodes[slot->parent];
    }
    free(path);
    return NULL;
}

bool jn_has_copy(const jn_plan *plan, uint32_t index)
{
    char *path = plan->has_copy != NULL ? old_path(plan, &plan->nodes[index]) : NULL;
    const bool has_copy = path != NULL && plan->has_copy(plan->context, path);

    free(path);
    return has_copy;
}

/* Whether a saved copy stands for this slot. */
static bool is_left_to_copy(const jn_plan *plan, const jn_slot *slot)
{
    char *directory = plan->has_copy != NULL ? old_path(plan, &plan->nodes[slot->parent]) : NULL;
    char *path = directory != NULL ? jn_join(directory, slot->name) : NULL;
    const bool has_copy = path != NULL && plan->has_copy(plan->context, path);

    free(directory);
    free(path);
    return has_copy;
}

/* The slot from which the node's last entry has removed it for good, or 0. */
static uint32_t removed_from(const jn_plan *plan, const jn_node *node)
{
    const jn_item *last = &plan->items[node->last_item];

    return node->state.mode == 0 && (last->entry.flags & JN_FREES) != 0 ? last->slot : 0;
}

/* Takes a provided directory in this slot for the one that the job has removed from it, if that
 * applies. Returns false only if there is no memory. */
bool jn_adopt_provided(jn_plan *plan, uint32_t at, jn_id found)
{
    const jn_node *target = &plan->nodes[plan->slots[at].target];

    if (plan->is_provided == NULL || jn_type(found) != S_IFDIR || target->id.volume != found.volume) {
        return true;
    }
    /* The new directory may have the inode of one that the job has removed elsewhere. */
    const uint32_t other = jn_table_get(&plan->by_id, found.volume, found.inode);
    const uint32_t other_slot = removed_from(plan, &plan->nodes[other]);
    const bool is_new = other == 0 || (other_slot != 0 && other_slot != at);

    if (!is_new || removed_from(plan, target) != at) {
        return true;
    }
    char *path = jn_slot_path(plan, at);
    const bool is_provided = path != NULL && plan->is_provided(plan->context, path);

    free(path);
    return !is_provided || jn_add_adoption(plan, target->id, found, 0);
}

/* Whether something else has taken a name from a file whose hard links the recorder has searched
 * for (`search`). While the file is found, the names that only that search has seen (JN_LINKED) do
 * not count. */
bool jn_has_lost_name(const jn_plan *plan, uint32_t index)
{
    const jn_node *node = &plan->nodes[index];

    for (uint32_t at = node->first_item; at != 0 && node->search != 0; at = plan->items[at].next) {
        const jn_item *item = &plan->items[at];
        const jn_slot *slot = &plan->slots[item->slot];
        const bool counts = item->slot != 0 && (node->state.mode == 0 || (item->entry.flags & JN_LINKED) == 0);
        const bool is_taken_by_other = slot->first_name == 0 && slot->occupant != index;

        if (counts && is_taken_by_other && !is_left_to_copy(plan, slot)) {
            return true;
        }
    }
    return false;
}

/* Whether all names of a file are known, and those that the job has left were temporary and are
 * gone. Its changes then show nowhere. */
static bool is_cleaned_away(const jn_plan *plan, uint32_t index)
{
    const jn_node *node = &plan->nodes[index];

    return node->state.mode == 0 && (node->search & JN_DONE) != 0 && !jn_has_lost_name(plan, index);
}

/* Whether the job's changes also show under a name that no entry has. Such a file rolls back
 * through the journal's link. */
static bool is_changed_elsewhere(const jn_node *node)
{
    return node->path != NULL && node->edit != JN_EDIT_NONE && node->state.links > node->names;
}

/* Whether the node is in a slot to which the job has moved it, and may be removed there. A plain
 * rename is not enough: it does not describe its file, so the check could not notice a later
 * edit. */
static bool is_moved_out(const jn_plan *plan, const jn_node *node)
{
    const bool is_described = node->is_kept || node->removal != JN_REMOVAL_NONE;
    const bool is_superseded = jn_is_target(node) && !plan->slots[node->hint].is_changed;

    return plan->slots[node->slot].is_changed && (is_described || is_superseded);
}

/* Decides about the nodes that have a saved copy and still exist, although their old directory is
 * gone. Such a node is rolled back if it has a further name, or else may be left to its copy. */
bool jn_replace_stranded(jn_plan *plan)
{
    for (uint32_t i = 1; i <= plan->node_count; i++) {
        jn_node *node = &plan->nodes[i];

        if (node->removal == JN_REMOVAL_SAVED && is_cleaned_away(plan, i)) {
            node->removal = JN_REMOVAL_FREED;
        }
        /* The snapshot has the node, and it still exists, but its old directory does not. */
        const bool is_stranded = node->origin != JN_ORIGIN_NONE && node->state.mode != 0 && !jn_survives(node);

        if (!is_stranded || !jn_has_copy(plan, i)) {
            continue;
        }
        if (is_changed_elsewhere(node)) {
            if (!CAIRN_RESERVE(plan->order, plan->order_capacity, plan->order_count + 1)) {
                return jn_no_memory(plan);
            }
            plan->order[plan->order_count++] = i;
            node->fate = JN_FATE_SURVIVES;
        } else if (is_moved_out(plan, node)) {
            node->fate = JN_FATE_REPLACED;
        }
    }
    /* Nothing is brought back into a directory that is replaced. */
    for (uint32_t at = 1; at <= plan->slot_count; at++) {
        if (plan->nodes[plan->slots[at].parent].fate == JN_FATE_REPLACED) {
            plan->slots[at].target = 0;
        }
    }
    return true;
}
