/* The invariants of a plan, which are the last defence before the undo changes a user's files. They
 * hold for any entries and any files, so a violation is a bug in Cairn. It stops the undo even with
 * `force`. Every build checks them at the end of jn_plan_check, and again before jn_plan_apply
 * takes its first step. They use none of the code that has made the plan.
 *
 * Each function below checks one invariant for one node, and the table `invariants` says in words
 * what it checks. Messages and docs/internals/journal.md cite the numbers, so a new invariant goes
 * last. tests/unit/test_journal_plan.c violates each. */
#include "foundation/base/array.h"
#include "transparent/journal/core/plan.h"

#include <errno.h>

typedef struct proof {
    const jn_plan *plan;
    uint32_t *positions; /* of each node in plan->order, from 1; UINT32_MAX if it is there twice */
    jn_range *ranges;    /* space for the pieces of any node */
} proof;

static uint32_t index_of(const proof *p, const jn_node *node)
{
    return (uint32_t)(node - p->plan->nodes);
}

static bool is_permitted(const proof *p, const jn_node *node)
{
    return p->plan->phase == JN_CHECKED && (p->plan->force || !jn_is_foreign(node));
}

static bool has_own_id(const proof *p, const jn_node *node)
{
    return jn_table_get(&p->plan->by_id, node->id.volume, node->id.inode) == index_of(p, node);
}

static bool has_ordered_items(const proof *p, const jn_node *node)
{
    const jn_item *items = p->plan->items;
    uint32_t last = 0;

    for (uint32_t at = node->first_item; at != 0; last = at, at = items[at].next) {
        if (at <= last || at > p->plan->item_count || items[at].era < items[last].era) {
            return false;
        }
        if (items[at].era == items[last].era && items[at].entry.stamp < items[last].entry.stamp) {
            return false;
        }
    }
    return last == node->last_item;
}

static bool is_where_found(const proof *p, const jn_node *node)
{
    const jn_slot *slot = &p->plan->slots[node->slot];

    if (node->state.mode == 0) {
        return true;
    }
    if ((node->state.mode & S_IFMT) != jn_type(node->id) || jn_reach_of(p->plan, node) != JN_HERE) {
        return false;
    }
    if (node->slot == 0) {
        return node->path != NULL;
    }
    return slot->occupant == index_of(p, node) && S_ISDIR(p->plan->nodes[slot->parent].state.mode);
}

/* `force` also takes back the move of a directory that somebody else has made. */
static bool changes_recorded_names(const proof *p, const jn_node *node)
{
    const jn_plan *plan = p->plan;

    for (uint32_t at = node->first_slot; at != 0; at = plan->slots[at].next) {
        const jn_slot *slot = &plan->slots[at];
        const jn_item *first = &plan->items[slot->first_name];
        const jn_node *occupant = &plan->nodes[slot->occupant];
        const bool is_moved_back = S_ISDIR(occupant->state.mode) && jn_is_foreign(occupant) && jn_survives(occupant);
        const bool is_revived = jn_is_spare_link(&first->entry) && first->node == slot->target && slot->is_empty;
        const bool is_recorded =
            first->entry.kind == JN_NAME && (first->slot == at || slot->first_name == node->opener);

        if (slot->is_changed && !is_recorded && !is_moved_back && !is_revived) {
            return false;
        }
    }
    return true;
}

static bool is_in_tree(const proof *p, const jn_node *node)
{
    const uint32_t position = p->positions[index_of(p, node)];

    if (position == UINT32_MAX || node->fate == JN_FATE_GOES) {
        return position == 0;
    }
    for (uint32_t at = node->first_slot; at != 0 && jn_survives(node); at = p->plan->slots[at].next) {
        const jn_slot *slot = &p->plan->slots[at];
        const uint32_t index = slot->is_changed ? slot->target : slot->occupant;
        const jn_node *child = &p->plan->nodes[index];

        if (jn_survives(child) && jn_type(child->id) == S_IFDIR && p->positions[index] <= position) {
            return false;
        }
    }
    return position != 0 || !jn_survives(node);
}

/* A directory needs no proof, since the kernel removes it only if it is empty. */
static bool is_removable(const proof *p, const jn_node *node)
{
    const bool has_data = (S_ISREG(node->state.mode) && node->state.size > 0) || S_ISLNK(node->state.mode);

    if (!has_data || jn_survives(node) || !p->plan->slots[node->slot].is_changed) {
        return true;
    }
    if (jn_is_foreign(node) || node->is_unclaimed || node->fate == JN_FATE_REPLACED) {
        /* It is moved aside, or saved. */
        return true;
    }
    if (node->is_born || jn_is_appended(node)) {
        return true;
    }
    if (S_ISLNK(node->state.mode)) {
        return node->first_item != 0 || jn_may_be_new(node);
    }
    return (node->has_size && node->size == 0) || node->state.links > node->names;
}

static bool comes_back(const proof *p, const jn_node *node)
{
    if (node->verdict == JN_NODE_LOST || jn_reach_of(p->plan, node) == JN_ELSEWHERE) {
        return true;
    }
    if (!jn_survives(node)) {
        return !jn_is_target(node) || node->fate == JN_FATE_REPLACED;
    }
    if (node->state.mode != 0) {
        return true;
    }
    return node->has_mode && (jn_type(node->id) != S_IFLNK || node->link_text != NULL);
}

static bool has_saved_pieces(const proof *p, const jn_node *node)
{
    for (size_t i = 0; i < node->piece_count; i++) {
        const jn_range range = node->pieces[i].range;
        const jn_item *item = &p->plan->items[node->pieces[i].item];
        const jn_range saved = jn_range_of(&item->entry);

        if (item->entry.kind != JN_BYTES || item->node != index_of(p, node)) {
            return false;
        }
        if (range.from < saved.from || range.from >= range.to || range.to > jn_min(saved.to, node->size)) {
            return false;
        }
    }
    return true;
}

static int by_offset(const void *left, const void *right)
{
    const jn_range *a = left;
    const jn_range *b = right;

    return (a->from > b->from) - (a->from < b->from);
}

static bool has_each_byte_once(const proof *p, const jn_node *node)
{
    uint64_t whole = node->state.size; /* no byte before this is missing */

    for (size_t i = 0; i < node->piece_count; i++) {
        p->ranges[i] = node->pieces[i].range;
    }
    qsort(p->ranges, node->piece_count, sizeof *p->ranges, by_offset);
    for (size_t i = 0; i < node->piece_count; i++) {
        if (i > 0 && p->ranges[i].from < p->ranges[i - 1].to) {
            return false;
        }
        if (p->ranges[i].from <= whole) {
            whole = jn_max(whole, p->ranges[i].to);
        }
    }
    const bool is_restored = jn_survives(node) && node->has_size && node->verdict != JN_NODE_LOST;

    return !is_restored || whole >= node->size;
}

static bool is_left_to_others(const proof *p, const jn_node *node)
{
    if (!jn_stays(node)) {
        return true;
    }
    return jn_survives(node) ? !node->has_size : !p->plan->slots[node->slot].is_changed;
}

static const struct {
    bool (*holds)(const proof *p, const jn_node *node);
    const char *text;
} invariants[] = {
    [1] = {is_permitted, "A plan is applied once, after a check that found nothing foreign or was forced"},
    [2] = {has_own_id, "No two nodes have the same id"},
    [3] = {has_ordered_items, "The items of a node are in the order of their eras and stamps"},
    [4] = {is_where_found, "A node that was found has its recorded type, and a path on this host"},
    [5] = {changes_recorded_names,
           "A name is changed only by a NAME entry, its own or with OMITTED, or for a spare link"},
    [6] = {is_in_tree, "Each survivor is restored once, and each directory after its parent"},
    [7] = {is_removable, "A file loses its last name only if it is empty, began as the job's, or is saved"},
    [8] = {comes_back, "What the job has moved or removed comes back, or is reported as lost"},
    [9] = {has_saved_pieces, "Only bytes that were saved from a file are written to it, within its old size"},
    [10] = {has_each_byte_once, "No byte is written twice, and none of a restored file is missing"},
    [11] = {is_left_to_others, "What stays for other jobs is neither rewritten nor removed"},
};

const char *jn_invariant_text(uint32_t number)
{
    return number < CAIRN_COUNT_OF(invariants) ? invariants[number].text : NULL;
}

static bool check_all(jn_plan *plan, const proof *p)
{
    for (uint32_t i = 0; i < plan->order_count; i++) {
        uint32_t *position = &p->positions[plan->order[i]];

        *position = *position == 0 ? i + 1 : UINT32_MAX;
    }
    for (uint32_t number = 1; number < CAIRN_COUNT_OF(invariants); number++) {
        for (uint32_t i = 1; i <= plan->node_count; i++) {
            if (!invariants[number].holds(p, &plan->nodes[i])) {
                (void)jn_fail(plan, ENOTRECOVERABLE, invariants[number].text, jn_known_path(plan, i));
                plan->fault.invariant = number;
                plan->fault.node = i;
                return false;
            }
        }
    }
    return true;
}

bool jn_check_invariants(jn_plan *plan)
{
    size_t pieces = 1;

    for (uint32_t i = 1; i <= plan->node_count; i++) {
        pieces = jn_max(pieces, plan->nodes[i].piece_count);
    }
    const proof p = {.plan = plan,
                     .positions = calloc((size_t)plan->node_count + 1, sizeof *p.positions),
                     .ranges = calloc(pieces, sizeof *p.ranges)};
    const bool ok = p.positions != NULL && p.ranges != NULL ? check_all(plan, &p) : jn_no_memory(plan);

    free(p.positions);
    free(p.ranges);
    return ok;
}
