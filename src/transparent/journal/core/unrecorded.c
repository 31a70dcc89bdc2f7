/* A rank does not sync before it gives a new node a name in a directory that it has created, or a
 * name that it has reserved. If its last entries may be lost, these slots are open: this file finds
 * them, and decides what in them is taken for the job's. */
#include "transparent/journal/core/plan.h"

#include <errno.h>
#include <stdlib.h>

/* A writer syncs before its first change, so one without entries has made none. */
bool jn_may_lack_names(const jn_source *source)
{
    return source->skips_syncs && !source->is_undo && source->is_distant && !source->is_ended &&
           source->last_stamp != 0;
}

/* What a source has lost comes after the entries that are left of it. */
static void find_period(jn_plan *plan)
{
    plan->unrecorded_from = INT64_MAX;
    for (size_t i = 0; i < plan->source_count; i++) {
        const jn_source *source = &plan->sources[i];

        if (jn_may_lack_names(source)) {
            const int64_t from = (int64_t)jn_min(source->last_stamp, JN_END) - JN_SLACK;

            plan->unrecorded_from = from < plan->unrecorded_from ? from : plan->unrecorded_from;
            plan->unrecorded_until = jn_later(plan->unrecorded_until, jn_deadline(source));
        }
    }
}

/* Whether the slot was empty at the snapshot, whatever its first entry has found in it. */
static bool was_empty(const jn_plan *plan, const jn_slot *slot)
{
    const jn_node *parent = &plan->nodes[slot->parent];

    return !parent->is_old || (parent->emptied != 0 && parent->emptied < slot->first_item) ||
           (slot->reserved != 0 && (slot->first_item == 0 || slot->reserved < slot->first_item));
}

/* A slot is mostly recorded after those that lead to it, so this takes few rounds. */
static void find_old_directories(jn_plan *plan)
{
    for (bool has_found = true; has_found;) {
        has_found = false;
        for (uint32_t at = 1; at <= plan->item_count; at++) {
            const jn_item *item = &plan->items[at];
            const jn_slot *slot = &plan->slots[item->slot];
            jn_node *node = &plan->nodes[item->node];

            if (jn_type(item->entry.node) == S_IFDIR && item->node != 0 && !node->is_old &&
                (item->entry.kind == JN_ROOT || jn_is_by_path(plan, node) ||
                 (item->slot != 0 && !was_empty(plan, slot) && (!slot->is_changed || slot->target == item->node)))) {
                node->is_old = has_found = true;
            }
        }
    }
}

static bool holds_only_new(const jn_plan *plan, const jn_node *directory)
{
    return plan->unrecorded_until != 0 && !jn_is_by_path(plan, directory) &&
           (!directory->is_old || directory->emptied != 0);
}

bool jn_open_slots(jn_plan *plan)
{
    bool has_news = false;

    find_period(plan);
    if (plan->unrecorded_until == 0) {
        return false;
    }
    find_old_directories(plan);
    for (uint32_t at = 1; at <= plan->slot_count; at++) {
        jn_slot *slot = &plan->slots[at];
        jn_item *first = &plan->items[slot->first_item];

        slot->is_open = slot->reserved != 0 || holds_only_new(plan, &plan->nodes[slot->parent]);
        if (slot->is_open && slot->first_item != 0 && first->entry.node.volume != 0 && was_empty(plan, slot)) {
            has_news |= !first->follows_loss;
            first->follows_loss = true;
        }
    }
    for (uint32_t at = 1; at <= plan->item_count; at++) {
        const jn_item *item = &plan->items[at];
        jn_node *node = &plan->nodes[item->node];

        if (item->slot != 0 && item->node != 0 && plan->slots[item->slot].is_open && !node->is_target) {
            node->lost_until = jn_later(node->lost_until, plan->unrecorded_until);
            node->is_unrecorded |= item->follows_loss;
        }
    }
    return has_news;
}

typedef struct listing {
    jn_plan *plan;
    uint32_t directory;
    bool ok;
} listing;

static bool add_name(void *argument, const char *name)
{
    listing *list = argument;
    jn_plan *plan = list->plan;

    if (jn_slot_of(plan, list->directory, name, false) != 0) {
        return true;
    }
    char *copy = jn_copy(name);
    const uint32_t added = copy == NULL ? jn_no_memory(plan) : jn_slot_of(plan, list->directory, copy, true);

    list->ok = added != 0;
    if (list->ok) {
        plan->slots[added].own_name = copy;
        plan->slots[added].is_open = true;
    } else {
        free(copy);
    }
    return list->ok;
}

bool jn_list_open_slots(jn_plan *plan, uint32_t directory)
{
    listing list = {plan, directory, true};

    if (plan->nodes[directory].names == 0 || !holds_only_new(plan, &plan->nodes[directory])) {
        return true;
    }
    char *path = jn_node_path(plan, directory);
    const int failure = path == NULL ? ENOMEM : plan->files->list(plan->files->context, path, add_name, &list);

    return jn_end_step(plan, failure, "list", path) && list.ok;
}

/* Whether the entries of the last file with this inode explain its time. */
static bool explains_time(const jn_plan *plan, const jn_node *node, int64_t mtime)
{
    bool explains = false;

    for (uint32_t at = node->first_item; at != 0; at = plan->items[at].next) {
        const jn_entry *entry = &plan->items[at].entry;

        explains =
            (entry->flags & JN_FREES) == 0 &&
            (explains || (entry->kind == JN_CHANGE && ((entry->flags & JN_UNTIMED) != 0 ||
                                                       mtime >= (int64_t)jn_min(entry->stamp, JN_END) - JN_SLACK)));
    }
    return explains;
}

/* The job sets the time of a file only after a sync. It may set that of other nodes unseen. */
bool jn_fits_open_slot(const jn_plan *plan, jn_id id, const jn_state *state)
{
    const uint32_t index = jn_table_get(&plan->by_id, id.volume, id.inode);
    const jn_node *node = index != 0 ? &plan->nodes[index] : &(const jn_node){0};

    if (!node->is_freed && (node->is_fixed || node->is_target)) { /* the latter is moved back */
        return node->is_target;
    }
    if (S_ISREG(state->mode) && node->is_born && explains_time(plan, node, state->mtime)) {
        return true;
    }
    return state->mtime <= plan->unrecorded_until && (!S_ISREG(state->mode) || state->mtime >= plan->unrecorded_from);
}
