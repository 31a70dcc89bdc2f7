/* Tells apart the nodes that have had the same inode.
 *
 * The journal knows a file by its inode, and a file system gives the inode of a removed file to the
 * next new one. Suppose that the job removes `a`, and another job then creates `b` with the same
 * inode. If the undo took `b` for `a` under a new name, it would move the other job's file away and
 * overwrite it. Such a new file is called a *successor*.
 *
 * One rule finds successors: a file whose names are all known gets a further one only by a rename
 * or a link of the job. So what has its inode under any other name is another file. The older node
 * is then *set apart*. It gets a made-up id, and is created anew if the snapshot has it.
 *
 * The three sections below repair an order that skewed clocks have confused, find successors among
 * the entries, and find them on the disk. docs/internals/shared-files.md has the details.
 *
 * JN_FREES marks the removal of a node's last name. An item's `birth` is the JN_NAME by which its
 * node seems to have been created in its slot. Its `era` is the undo or launch that it belongs to
 * (sources.c). */
#include "foundation/base/array.h"
#include "foundation/base/invariant.h"
#include "transparent/journal/core/review.h"

#include <stdlib.h>

/* The first JN_NAME that has brought the item's inode to the slot, or 0. */
static uint32_t arrival_in(const jn_plan *plan, uint32_t slot, const jn_item *item)
{
    return jn_table_get(&plan->arrivals, slot, item->entry.node.inode);
}

static bool is_by_undo(const jn_plan *plan, const jn_item *item)
{
    return plan->sources[item->source].is_undo;
}

/* The oldest node that has given this id up, or 0. */
static uint32_t old_holder_of(const jn_plan *plan, jn_id id)
{
    const uint32_t index = jn_table_get(&plan->by_old_id, id.volume, id.inode);

    return plan->nodes[index].old_inode == id.inode ? index : 0;
}

static bool set_old_id(jn_plan *plan, uint32_t index, jn_id id)
{
    if (index == 0) {
        return true;
    }
    plan->nodes[index].old_inode = id.inode;
    return jn_table_set(&plan->by_old_id, id.volume, id.inode, index) || jn_no_memory(plan);
}

bool jn_set_apart(jn_plan *plan, jn_id id, uint64_t inode)
{
    const uint32_t index = jn_table_get(&plan->by_id, id.volume, id.inode);

    if (old_holder_of(plan, id) == 0 && !set_old_id(plan, index, id)) {
        return false;
    }
    plan->nodes[index].old_inode = id.inode;
    return jn_swap_ids(plan, id, (jn_id){id.volume, inode});
}

/* Applies a JN_ALIAS to the `old_inode` of the nodes that were set apart. A later plan lacks the
 * entries that have set a node apart, so every alias of its old id moves it. */
bool jn_follow_old_ids(jn_plan *plan, const jn_entry *alias)
{
    const uint32_t first = old_holder_of(plan, alias->node);
    const uint32_t second = old_holder_of(plan, alias->parent);

    if (!set_old_id(plan, first, alias->parent)) {
        return false;
    }
    return set_old_id(plan, second, alias->node);
}

/* Sets the node with this id apart, if there is one. Its new id is the same in every plan. */
bool jn_release_id(jn_plan *plan, jn_id id)
{
    const uint32_t index = jn_table_get(&plan->by_id, id.volume, id.inode);

    if (index == 0) {
        return true;
    }
    const jn_item *last = &plan->items[plan->nodes[index].last_item];
    const uint64_t words[] = {id.inode, last->era, last->entry.stamp};

    return jn_set_apart(plan, id, plan->files->digest(words, sizeof words));
}

/* ---------------------------------------------------------------- skewed clocks
 *
 * No message orders the removal of a snapshot's node before the creation of another one that gets
 * its inode. If skewed clocks have put the creation first, the creator's entries move behind the
 * removal. Entries of a third rank could be about either node. */

/* Whether the job has moved the node into a slot in which it also seems to have created it. A rank
 * looks at what it has created only after the call, and may by then find a node that was moved
 * there. */
static bool was_moved_to_birthplace(const jn_plan *plan, const jn_node *node)
{
    for (uint32_t at = node->first_item; at != 0; at = plan->items[at].next) {
        const uint32_t slot = plan->items[at].birth != 0 ? plan->items[at].slot : 0;

        if (!is_by_undo(plan, &plan->items[at]) && arrival_in(plan, slot, &plan->items[at]) != 0) {
            return true;
        }
    }
    return false;
}

/* The first creation of a node with this id by the rank, or by any rank if that is UINT32_MAX.
 * Returns UINT32_MAX if there is none. */
static uint32_t first_birth(const jn_plan *plan, const jn_node *node, uint32_t rank)
{
    uint32_t first = UINT32_MAX;

    for (uint32_t at = node->first_item; at != 0; at = plan->items[at].next) {
        const uint32_t birth = plan->items[at].birth;
        const uint32_t created = birth != 0 ? plan->items[birth].node : 0;
        const bool may_have_made_it = created == 0 || &plan->nodes[created] == node;
        const bool is_by_rank = rank == UINT32_MAX || plan->sources[plan->items[birth].source].rank == rank;

        if (birth != 0 && birth < first && may_have_made_it && is_by_rank) {
            first = birth;
        }
    }
    return first;
}

/* The item that has removed the snapshot's node, or 0. A third rank may have removed the new node,
 * from its birthplace or after moving it. Only the first change of a name is beyond doubt. */
static uint32_t find_death(const jn_plan *plan, const jn_node *node)
{
    uint32_t death = 0;

    for (uint32_t at = node->first_item; at != 0; at = plan->items[at].next) {
        const jn_item *item = &plan->items[at];

        if (!has(&item->entry, JN_FREES) || item->birth != 0) {
            continue;
        }
        const bool is_first_change = plan->slots[item->slot].first_name == at;

        if ((death != 0 && !is_first_change) || first_birth(plan, node, plan->sources[item->source].rank) <= at) {
            continue;
        }
        if (is_first_change) {
            return at;
        }
        death = at;
    }
    return death;
}

/* If a creation with the node's inode precedes the node's removal, moves the creator's items behind
 * that, and marks those of other ranks as ambiguous. Returns whether it has found such a
 * creation. */
static bool reorder(jn_plan *plan, uint32_t index)
{
    jn_node *node = &plan->nodes[index];
    const uint32_t birth = first_birth(plan, node, UINT32_MAX);
    const uint32_t death = find_death(plan, node);

    if (birth > death || plan->items[birth].era != plan->items[death].era) {
        return false;
    }
    const bool is_doubtful = was_moved_to_birthplace(plan, node);

    for (uint32_t at = birth; at < death; at++) {
        jn_item *item = &plan->items[at];
        const uint32_t rank = plan->sources[item->source].rank;
        const bool only_describes = item->entry.kind == JN_SEEN || (item->entry.flags & JN_GUARD) != 0;
        const uint32_t changed = item->slot != 0 ? plan->slots[item->slot].parent : item->node;

        if (only_describes || changed != index || rank == plan->sources[plan->items[death].source].rank) {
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

/* ---------------------------------------------------------------- successors among the items
 *
 * The items of a file are divided where its inode turns up under a foreign name, or is created
 * anew. With several ranks a later item may still be about the old file. So each item gets a
 * *bond*, which reaches back to the oldest item that is about the same file for certain. The items
 * are divided only at a point that no bond crosses. */

/* The items of an undo have no bond. Nor do the guards after it (JN_STILL), whose era puts them
 * before the entries of their slots. */
typedef struct bond {
    uint32_t previous; /* the node's item before it */
    uint32_t oldest;   /* the oldest item that is about the same file for certain */
    bool knows_names;  /* the items before it show all names of the file */
    bool is_new_slot;  /* none of them has its slot */
} bond;

/* Whether the entry is one with which a removal or a creation describes its file, before the call's
 * next entry names the slot. */
static bool precedes_name(const jn_entry *entry)
{
    switch (entry->kind) {
    case JN_KEPT:
        return !jn_is_spare_link(entry);
    case JN_FILE:
        return has(entry, JN_LINKED);
    case JN_MODE:
        return has(entry, JN_REMOVES);
    case JN_CHANGE:
        return has(entry, JN_CREATES | JN_BORN);
    default:
        return false;
    }
}

/* `other` may be 0 for none. */
static uint32_t older_of(uint32_t item, uint32_t other)
{
    return other != 0 && other < item ? other : item;
}

/* Returns the oldest item that is about the same file as item `at`. An item belongs with the last
 * one of its source, unless it begins a call that names the file anew. It also belongs with the
 * creation or arrival that has filled its slot, and with the last item in that slot. `of_source`
 * and `of_slot` are the node's last items with the same source and slot, or 0. */
static uint32_t find_oldest(const jn_plan *plan, uint32_t at, uint32_t of_source, uint32_t of_slot)
{
    const jn_item *item = &plan->items[at];
    const bool begins_call = item->slot != 0 || precedes_name(&item->entry);
    const uint32_t oldest = begins_call && !precedes_name(&plan->items[of_source].entry) ? at : older_of(at, of_source);

    if (item->slot == 0) {
        return oldest;
    }
    const bool is_made_again = plan->items[of_slot].entry.kind == JN_NAME && of_slot < item->birth;
    const uint32_t filled = older_of(older_of(at, item->birth), arrival_in(plan, item->slot, item));

    return older_of(older_of(oldest, filled), is_made_again ? 0 : of_slot);
}

/* Sets *last to the node's last item that has a bond. */
static bool find_bonds(const jn_plan *plan, const jn_node *node, bond *bonds, uint32_t *last)
{
    enum { SOURCE, SLOT };
    jn_table newest = {0};
    bool knows_names = false;
    bool is_kept = false; /* so its inode is not free */
    bool ok = true;

    for (uint32_t at = node->first_item; ok && at != 0; at = plan->items[at].next) {
        const jn_item *item = &plan->items[at];
        const uint32_t of_source = jn_table_get(&newest, item->source, SOURCE);
        const uint32_t of_slot = jn_table_get(&newest, item->slot, SLOT);

        if (is_by_undo(plan, item) || has(&item->entry, JN_STILL)) {
            continue;
        }
        bonds[at] = (bond){*last, find_oldest(plan, at, of_source, of_slot), knows_names && !is_kept, of_slot == 0};
        *last = at;
        /* A file's names are all known if the job has created it, or has seen it with only one. */
        knows_names |=
            has(&item->entry, JN_CREATES | JN_FREES) || (item->entry.kind == JN_FILE && item->entry.mode == 1);
        is_kept |= item->entry.kind == JN_KEPT;
        ok = jn_table_set(&newest, item->source, SOURCE, at);
        ok = ok && jn_table_set(&newest, item->slot, SLOT, at);
    }
    free(newest.cells);
    return ok;
}

/* Whether the item's slot held its node before the job changed anything there. */
static bool was_found_there(const jn_plan *plan, const jn_item *item)
{
    const jn_slot *slot = &plan->slots[item->slot];

    return item->slot != 0 && (!slot->is_changed || slot->target == item->node) && item->birth == 0;
}

/* Whether this JN_NAME creates a file with O_APPEND, which other jobs may append to as well. */
static bool creates_log(const jn_plan *plan, uint32_t creation)
{
    return has(&plan->items[creation].entry, JN_APPEND);
}

/* Whether `named` shows the creation of a new file, whose first item is `at`, after the end of the
 * old one. Only a new slot counts, since under an old name a rank may write to the new file without
 * naming it. */
static bool is_created_after(const jn_plan *plan, const bond *bonds, const jn_item *named, uint32_t at)
{
    if (named->birth == 0 || !bonds[named - plan->items].is_new_slot) {
        return false;
    }
    if (creates_log(plan, named->birth)) {
        return true;
    }
    return has(&plan->items[at].entry, JN_BORN) && has(&plan->items[bonds[at].previous].entry, JN_FREES);
}

/* Walks back from the item `last`, and marks the first item of each successor. Returns whether it
 * has marked any. A new file that was removed again may in truth be the older of the two, so it is
 * not marked unless its own source has removed the other. With `is_skewed`, a file that the job has
 * found and then removed is not marked either. */
static bool mark_successors(jn_plan *plan, const bond *bonds, uint32_t last, bool is_skewed)
{
    const jn_item *named = plan->items; /* the next item with a slot */
    uint32_t oldest = UINT32_MAX;
    bool is_freed = false;
    bool has_marked = false;

    for (uint32_t at = last; bonds[at].previous != 0; at = bonds[at].previous) {
        jn_item *item = &plan->items[at];

        CAIRN_ASSERT(bonds[at].previous < at);
        named = item->slot != 0 ? item : named;
        oldest = older_of(oldest, bonds[at].oldest);
        is_freed |= has(&item->entry, JN_FREES);
        const bool no_bond_crosses = oldest > bonds[at].previous;

        if (no_bond_crosses && bonds[at].knows_names) {
            const bool may_be_oldest = is_skewed && (is_freed || plan->slots[named->slot].is_changed);
            const bool is_stranger = !may_be_oldest && was_found_there(plan, named);
            const jn_item *before = &plan->items[bonds[at].previous];
            const bool is_newer = !is_freed || (before->source == item->source && has(&before->entry, JN_FREES));

            item->is_successor = is_stranger || (is_newer && is_created_after(plan, bonds, named, at));
            has_marked |= item->is_successor;
            named = plan->items;
        }
    }
    return has_marked;
}

/* Repairs the order of one node's items, and marks its successors. Returns false without memory. */
static bool review_node(jn_plan *plan, uint32_t index, bond *bonds, bool *is_reordered)
{
    const jn_node *node = &plan->nodes[index];
    const bool is_remote = (jn_volume_flags(plan, node) & JN_REMOTE) != 0;
    uint32_t last = 0;

    if (jn_is_by_path(plan, node)) {
        return true;
    }
    /* Clocks differ only between hosts, which share only network file systems. */
    const bool may_be_skewed = jn_is_target(node) && jn_is_freed(node) && is_remote;
    const bool is_skewed = may_be_skewed && reorder(plan, index);

    *is_reordered |= is_skewed;
    if (jn_type(node->id) == S_IFREG && !find_bonds(plan, node, bonds, &last)) {
        return false;
    }
    *is_reordered |= mark_successors(plan, bonds, last, is_skewed);
    return true;
}

bool jn_list_arrivals(jn_plan *plan)
{
    free(plan->arrivals.cells);
    plan->arrivals = (jn_table){0};
    /* The oldest item is entered last, and so wins. */
    for (uint32_t at = plan->item_count; at > 0; at--) {
        const jn_item *item = &plan->items[at];

        if (item->slot != 0 && item->entry.digest != 0 &&
            !jn_table_set(&plan->arrivals, item->slot, item->entry.digest, at)) {
            return jn_no_memory(plan);
        }
    }
    return true;
}

bool jn_reorder_reuse(jn_plan *plan, bool *is_reordered)
{
    bond *bonds = calloc((size_t)plan->item_count + 1, sizeof *bonds);
    bool ok = bonds != NULL && jn_list_arrivals(plan);

    for (uint32_t i = 1; ok && i <= plan->node_count; i++) {
        ok = review_node(plan, i, bonds, is_reordered);
    }
    free(bonds);
    return ok || jn_no_memory(plan);
}

/* ---------------------------------------------------------------- successors on the disk */

/* An item before which the node's inode was that of another file for certain, or 0. */
static uint32_t last_beginning(const jn_plan *plan, const jn_node *node)
{
    const bool is_ordered = (jn_volume_flags(plan, node) & JN_REMOTE) == 0 && plan->any_lost_until == 0;
    const uint32_t birth = is_ordered ? plan->items[node->last_item].birth : 0;

    return (uint32_t)jn_max(birth, plan->items[node->first_item].is_successor ? node->first_item : 0);
}

/* Whether an undo may have moved the node into the slot. It moves a slot's target there without an
 * entry, and an undo to another snapshot has had other targets. */
static bool may_be_put_back(const jn_plan *plan, const jn_node *node, const jn_slot *slot)
{
    const uint64_t generation = plan->sources[plan->items[node->last_item].source].generation;

    for (const jn_source *source = plan->sources; source < plan->sources + plan->source_count; source++) {
        if (source->is_started && source->generation > generation && source->attempt != plan->attempt) {
            return true;
        }
    }
    return &plan->nodes[slot->target] == node;
}

/* Whether the job or an undo can have left the node in this slot. */
static bool may_be_in(const jn_plan *plan, const jn_node *node, uint32_t at)
{
    const jn_slot *slot = &plan->slots[at];
    const bool is_gone = has(&plan->items[node->last_item].entry, JN_FREES);
    const bool may_lack_entry = slot->creating > 0 || (slot->lost_until != 0 && !is_gone);

    if (is_by_undo(plan, &plan->items[slot->last_item]) || (may_lack_entry && !creates_log(plan, slot->creation))) {
        return true;
    }
    if (is_gone && slot->last_item < last_beginning(plan, node) && !may_be_put_back(plan, node, slot)) {
        return false; /* what has arrived there with this inode was an earlier file */
    }
    for (const jn_item *item = &plan->items[node->first_item]; item != plan->items; item = &plan->items[item->next]) {
        /* A file that was opened with O_TMPFILE may have been linked into any changed slot. */
        const bool had_no_name = (item->entry.flags & (JN_BORN | JN_CREATES)) == JN_BORN && !is_by_undo(plan, item);
        const bool was_there = item->slot == at || arrival_in(plan, at, item) != 0;

        if (was_there || (had_no_name && slot->is_changed)) {
            return true;
        }
    }
    return false;
}

/* Sets the node with this id apart if the file that was found in the slot cannot be that node. */
bool jn_separate_stranger(jn_plan *plan, uint32_t slot, jn_id id, const jn_state *state)
{
    const jn_node *node = &plan->nodes[jn_table_get(&plan->by_id, id.volume, id.inode)];

    if (!S_ISREG(state->mode) || state->links != 1 || node->first_item == 0) {
        return true;
    }
    if (node->state.mode != 0 || jn_is_by_path(plan, node) || jn_is_in_copy(plan, node)) {
        return true;
    }
    return may_be_in(plan, node, slot) || jn_release_id(plan, id);
}

/* The JN_ALIAS for a node that was set apart. Older snapshots know it by the id that it has given
 * up. */
jn_entry jn_separation_of(const jn_node *node)
{
    return (jn_entry){.kind = JN_ALIAS,
                      .flags = JN_FREES,
                      .node = {node->id.volume, node->old_inode},
                      .parent = node->id,
                      .offset = 1};
}

/* Whether the directory in the slot has a name that the job has used in the removed directory
 * `old`, but not in `holder`, the later one with the same inode. */
static bool has_old_name(jn_plan *plan, uint32_t at, const jn_node *old, const jn_node *holder)
{
    char *directory = jn_slot_path(plan, at);
    uint32_t child = old->first_slot;
    bool is_found = false;

    for (; directory != NULL && child != 0 && !is_found; child = plan->slots[child].next) {
        const char *name = plan->slots[child].name;
        const bool is_only_old = jn_slot_of(plan, (uint32_t)(holder - plan->nodes), name, false) == 0;
        char *path = is_only_old ? jn_join(directory, name) : NULL;
        jn_state state = {0};

        is_found = path != NULL && plan->files->look(plan->files->context, path, true, &state) == 0 && state.mode != 0;
        free(path);
    }
    free(directory);
    return is_found;
}

/* Whether a power cut has taken back this removal of a directory, which had the id. */
static bool has_returned(jn_plan *plan, const jn_item *removal, jn_id id)
{
    const uint32_t at = removal->slot;
    const jn_slot *slot = &plan->slots[at];
    const jn_node *old = &plan->nodes[removal->node];
    const jn_node *holder = &plan->nodes[jn_table_get(&plan->by_id, id.volume, id.inode)];

    if (slot->lost_until == 0 || jn_type(id) != S_IFDIR || plan->is_copy) {
        return false;
    }
    if (!has(&removal->entry, JN_FREES) || removal->entry.node.volume != id.volume ||
        removal->entry.node.inode != id.inode) {
        return false;
    }
    const bool is_either_found = old->state.mode != 0 || holder->state.mode != 0;

    if (holder == old || is_either_found || (jn_volume_flags(plan, old) & (JN_REMOTE | JN_BY_PATH)) != 0) {
        return false;
    }
    bool may_be_new = slot->creating > 0 || arrival_in(plan, at, removal) != 0;

    for (uint32_t item = holder->first_item; item != 0; item = plan->items[item].next) {
        may_be_new |= plan->items[item].slot == at;
    }
    return !may_be_new || has_old_name(plan, at, old, holder);
}

/* Gives a removed directory its id again if a power cut has brought it back into its slot. */
bool jn_adopt_returned(jn_plan *plan, uint32_t slot, jn_id id)
{
    const jn_item *first = &plan->items[plan->slots[slot].first_name];
    const jn_item *removal = has(&first->entry, JN_FREES) ? first : &plan->items[plan->slots[slot].last_item];
    jn_node *old = &plan->nodes[removal->node];

    if (!has_returned(plan, removal, id)) {
        return true;
    }
    if (old->old_inode != 0) { /* so that the adoption means the same to every plan */
        jn_entry *alias = CAIRN_APPEND(plan->adoptions, plan->adoption_count, plan->adoption_capacity);

        if (alias == NULL) {
            return jn_no_memory(plan);
        }
        *alias = jn_separation_of(old);
        old->old_inode = 0;
    }
    return jn_add_adoption(plan, old->id, id, 0);
}

/* Whether the item shows the creation of a node that is older than all entries about it. */
static bool is_impossible_birth(const jn_plan *plan, const jn_node *node, uint32_t at)
{
    const jn_item *item = &plan->items[at];
    const bool is_result_of_creation = item->birth != 0 && has(&item->entry, JN_CREATES);

    if (node->origin == JN_ORIGIN_NONE || is_by_undo(plan, item) || !is_result_of_creation) {
        return false;
    }
    if (jn_is_target(node) && jn_is_freed(node)) { /* its inode is free after its removal */
        return at < plan->slots[node->hint].first_name;
    }
    return plan->slots[item->slot].is_changed;
}

/* If the node may still stand for two files, sets *why, which makes it foreign, or marks it as
 * assumed, so that its unproved bytes are saved. */
void jn_review_reuse(const jn_plan *plan, jn_node *node, const char **why)
{
    const jn_slot *slot = &plan->slots[node->slot];
    bool has_birth = false; /* the job has created a file with this inode */

    if (jn_is_by_path(plan, node) || jn_stays(node) || was_moved_to_birthplace(plan, node)) {
        return;
    }
    for (uint32_t at = node->first_item; at != 0; at = plan->items[at].next) {
        const jn_item *item = &plan->items[at];

        has_birth |= item->entry.kind == JN_CHANGE && has(&item->entry, JN_CREATES);
        if (has_birth && is_impossible_birth(plan, node, at)) {
            *why = "has the inode of a file that the job has created, and cannot be told from that";
            return;
        }
        /* A new log has the inode of a removed file. It may have lines of other jobs, which are
         * saved if it is assumed (unclaimed.c). */
        if (creates_log(plan, slot->creation) && has(&item->entry, JN_FREES) && !jn_is_in_copy(plan, node)) {
            jn_set_assumed(node, true);
        }
    }
}
