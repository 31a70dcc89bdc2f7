/* Phase 1 of an undo (plan.h): chooses the sources, and turns their entries into nodes and slots.
 * This file also has the small functions that all phases share.
 *
 * The entries of all ranks are sorted by era, and within an era by stamp. An *era* is a stretch of
 * the run within which stamps can be compared. Each generation has three: its undo, the guards that
 * are taken after that, and the launch of the program.
 *
 * The entries are then read from the oldest on. Each records the state before a call, so the oldest
 * one about anything tells what the snapshot had. For example, the job removes `a`, creates it
 * again, and renames it to `b`. The slot `a` has three JN_NAME entries, and the first names its
 * target, the old file. The only JN_NAME of `b` names no node, so the undo will leave `b` empty.
 *
 * A node's id may change on the way, because an earlier undo has created the node anew (JN_ALIAS),
 * or because a new node has got its inode (see also reuse.c). */
#include "foundation/base/array.h"
#include "transparent/journal/core/plan.h"

#include <errno.h>

/* What an undo to the snapshot `attempt` needs of a source. `undos` are the logs of all earlier
 * undos. A finished undo has dealt with all earlier sources after its snapshot. Of such an undo's
 * log only the aliases are still needed, since the sources before that snapshot use the old ids. */
jn_use jn_use_of(const jn_source *source, uint64_t attempt, const jn_source *undos, size_t count)
{
    bool is_undone = false;

    for (size_t i = 0; i < count; i++) {
        /* Undo N covers its own log, but not the segments of generation N, which follow it. */
        const bool is_later = undos[i].generation + source->is_undo > source->generation;

        is_undone |= undos[i].is_done && undos[i].attempt <= source->attempt && is_later;
    }
    if (source->is_undo && !source->is_started) {
        return JN_USE_NOTHING;
    }
    if (source->is_undo) {
        return is_undone ? JN_USE_ALIASES : JN_USE_ALL;
    }
    return !is_undone && source->attempt >= attempt ? JN_USE_ALL : JN_USE_NOTHING;
}

/* Whether a later undo has gone back behind this snapshot, whose files are thus lost. */
bool jn_is_abandoned(uint64_t generation, uint64_t attempt, const jn_source *undos, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (undos[i].is_started && undos[i].generation > generation && undos[i].attempt < attempt) {
            return true;
        }
    }
    return false;
}

/* ---------------------------------------------------------------- what all phases share */

bool jn_fail(jn_plan *plan, int error, const char *why, char *path)
{
    free(plan->fault.path);
    plan->fault = (jn_fault){.error = error, .why = why, .path = path, .count = 1};
    return false;
}

bool jn_end_step(jn_plan *plan, int error, const char *why, char *path)
{
    if (error != 0) {
        return jn_fail(plan, error, why, path);
    }
    free(path);
    return true;
}

bool jn_no_memory(jn_plan *plan)
{
    return jn_fail(plan, ENOMEM, "plan the undo", NULL);
}

void jn_begin_phase(jn_plan *plan, jn_phase phase, uint64_t steps)
{
    plan->phase = phase;
    plan->steps = steps;
    plan->steps_done = 0;
}

void jn_count_step(jn_plan *plan)
{
    if (plan->progress != NULL && plan->steps_done < plan->steps) {
        plan->steps_done++;
        plan->progress(plan->context, plan->phase, (double)plan->steps_done / (double)plan->steps);
    }
}

bool jn_each_node(jn_plan *plan, bool (*step)(jn_plan *plan, uint32_t index))
{
    for (uint32_t index = 1; index <= plan->node_count; index++) {
        if (!step(plan, index)) {
            return false;
        }
    }
    return true;
}

/* The time until which the source's writer may have changed files. It stops at most JN_LEASE after
 * its last durable entry, and JN_SLACK allows for delayed writing and a file server's clock. */
int64_t jn_deadline(const jn_source *source)
{
    return (int64_t)jn_min(source->mtime > 0 ? (uint64_t)source->mtime : 0, JN_END / 2) + JN_LEASE + JN_SLACK;
}

bool jn_plan_add(jn_plan *plan, uint32_t source, const jn_entry *entry, const char *payload, uint64_t log_offset)
{
    jn_source *from = &plan->sources[source];
    const bool is_still = (entry->flags & JN_STILL) != 0;
    char *text = NULL;

    from->mtime = (int64_t)jn_min(jn_max(from->mtime > 0 ? (uint64_t)from->mtime : 0, entry->stamp), JN_END);
    from->last_stamp = jn_later(from->last_stamp, (int64_t)jn_min(entry->stamp, JN_END));
    if (plan->item_count == UINT32_MAX - 1 || !CAIRN_RESERVE(plan->items, plan->item_capacity, plan->item_count + 2)) {
        return jn_no_memory(plan);
    }
    /* Names and paths stay in memory. The saved bytes of files are read again when they are
     * needed. */
    if (entry->payload_bytes > 0 && (entry->kind != JN_BYTES || jn_type(entry->node) == S_IFLNK)) {
        text = calloc(1, (size_t)entry->payload_bytes + 1);
        if (text == NULL) {
            return jn_no_memory(plan);
        }
        memcpy(text, payload, entry->payload_bytes);
    }
    plan->items[0] = (jn_item){0};
    plan->items[++plan->item_count] = (jn_item){.entry = *entry,
                                                .log_offset = log_offset,
                                                .text = text,
                                                .source = source,
                                                .era = (3 * from->generation) - (from->is_undo ? 2 : is_still)};
    return true;
}

uint32_t jn_node_of(jn_plan *plan, jn_id id)
{
    const uint32_t found = jn_table_get(&plan->by_id, id.volume, id.inode);

    if (found != 0) {
        return found;
    }
    if (!CAIRN_RESERVE(plan->nodes, plan->node_capacity, (size_t)plan->node_count + 2)) {
        return jn_no_memory(plan);
    }
    if (!jn_table_set(&plan->by_id, id.volume, id.inode, plan->node_count + 1)) {
        return jn_no_memory(plan);
    }
    plan->nodes[++plan->node_count] =
        (jn_node){.id = id, .root_item = jn_table_get(&plan->by_volume, id.volume >> 4, 0)};
    return plan->node_count;
}

uint32_t jn_slot_of(jn_plan *plan, uint32_t parent, const char *name, bool adds)
{
    uint64_t key = plan->files->digest(name, strlen(name));
    uint32_t found = jn_table_get(&plan->by_name, key, parent);

    /* Names with the same digest have consecutive keys. */
    while (found != 0 && strcmp(plan->slots[found].name, name) != 0) {
        found = jn_table_get(&plan->by_name, ++key, parent);
    }
    if (found != 0 || !adds) {
        return found;
    }
    if (!CAIRN_RESERVE(plan->slots, plan->slot_capacity, (size_t)plan->slot_count + 2)) {
        return jn_no_memory(plan);
    }
    if (!jn_table_set(&plan->by_name, key, parent, plan->slot_count + 1)) {
        return jn_no_memory(plan);
    }
    plan->slots[++plan->slot_count] = (jn_slot){.name = name, .parent = parent, .next = plan->nodes[parent].first_slot};
    plan->nodes[parent].first_slot = plan->slot_count;
    return plan->slot_count;
}

/* A node that was created anew may have got the id of another one that is gone. An exchange keeps
 * the two apart, and means the same to every later plan. */
bool jn_swap_ids(jn_plan *plan, jn_id a, jn_id b)
{
    const uint32_t first = jn_table_get(&plan->by_id, a.volume, a.inode);
    const uint32_t second = jn_table_get(&plan->by_id, b.volume, b.inode);

    if (first != 0) {
        plan->nodes[first].id = b;
    }
    if (second != 0) {
        plan->nodes[second].id = a;
    }
    if (!jn_table_set(&plan->by_id, a.volume, a.inode, second)) {
        return jn_no_memory(plan);
    }
    return jn_table_set(&plan->by_id, b.volume, b.inode, first) || jn_no_memory(plan);
}

uint32_t jn_volume_flags(const jn_plan *plan, const jn_node *node)
{
    return node->root_item == 0 ? 0 : plan->items[node->root_item].entry.flags;
}

jn_reach jn_reach_of(const jn_plan *plan, const jn_node *node)
{
    return node->root_item == 0 ? JN_ELSEWHERE : plan->items[node->root_item].reach;
}

/* The slot that has the last name of a node's path, or NULL. */
static const jn_slot *slot_above(const jn_plan *plan, uint32_t index)
{
    const jn_node *node = &plan->nodes[index];
    const uint32_t at = node->slot != 0 || node->path != NULL ? node->slot : node->hint;

    return at != 0 ? &plan->slots[at] : NULL;
}

char *jn_node_path(const jn_plan *plan, uint32_t node)
{
    uint32_t top = node;
    uint32_t depth = 0;
    size_t end = 0;

    /* The first loop measures the path, and the second writes it from its end. The slots of nodes
     * that were not found may form a cycle, which Brent's method detects. */
    for (uint32_t mark = UINT32_MAX; slot_above(plan, top) != NULL && top != mark; depth++) {
        mark = (depth & (depth + 1)) == 0 ? top : mark;
        end += 1 + strlen(slot_above(plan, top)->name);
        top = slot_above(plan, top)->parent;
    }
    const char *start = plan->nodes[top].path != NULL ? plan->nodes[top].path : "?";

    end += depth > 0 && strcmp(start, "/") == 0 ? 0 : strlen(start);
    char *path = calloc(1, end + 1);

    if (path == NULL) {
        return NULL;
    }
    for (; depth > 0; depth--) {
        const jn_slot *slot = slot_above(plan, node);
        const size_t length = strlen(slot->name);

        end -= 1 + length;
        path[end] = '/';
        memcpy(path + end + 1, slot->name, length);
        node = slot->parent;
    }
    return memcpy(path, start, end);
}

char *jn_slot_path(const jn_plan *plan, uint32_t slot)
{
    char *directory = jn_node_path(plan, plan->slots[slot].parent);
    char *path = directory == NULL ? NULL : jn_join(directory, plan->slots[slot].name);

    free(directory);
    return path;
}

/* ---------------------------------------------------------------- nodes and slots */

static int oldest_first(const void *left, const void *right)
{
    const jn_item *a = left;
    const jn_item *b = right;
    const uint64_t keys[][2] = {
        {a->era, b->era}, {a->entry.stamp, b->entry.stamp}, {a->source, b->source}, {a->log_offset, b->log_offset}};

    for (size_t i = 0; i < CAIRN_COUNT_OF(keys); i++) {
        if (keys[i][0] != keys[i][1]) {
            return keys[i][0] < keys[i][1] ? -1 : 1;
        }
    }
    return 0;
}

/* Links an item about the node `index` to the JN_NAME that has announced the creation in its slot.
 * A rank records the result of a creation only after the call. With skewed clocks, that result may
 * seem to follow a later creation by another rank. So it is linked to the rank's own last creation
 * in the slot, which `newest` has. */
static bool link_to_birth(jn_plan *plan, jn_item *item, uint32_t index, jn_table *newest)
{
    const uint64_t key = (UINT64_C(1) << 32) | item->slot;
    const uint32_t rank = plan->sources[item->source].rank;
    const uint32_t at = (uint32_t)(item - plan->items);
    const bool creates = (item->entry.flags & JN_CREATES) != 0;
    jn_slot *slot = &plan->slots[item->slot];

    item->birth = index != 0 ? slot->creation : 0;
    if (item->birth != 0 && creates) {
        item->birth = jn_table_get(newest, key, rank);
        plan->items[item->birth].node = index;
    }
    if (item->entry.kind == JN_NAME) {
        slot->creation = creates ? at : 0;
    }
    return slot->creation != at || jn_table_set(newest, key, rank, at) || jn_no_memory(plan);
}

/* A creation has two entries: a JN_NAME before the call, and a JN_SEEN with the result. */
static void count_creation(jn_slot *slot, jn_node *node, const jn_entry *entry)
{
    slot->is_contended = slot->creating > 0 && (slot->is_contended || entry->kind == JN_NAME);
    slot->may_truncate |= (entry->flags & JN_RESIZE) != 0;
    slot->creating += entry->kind == JN_NAME ? 1 : -1;
    if (slot->is_contended && (entry->flags & JN_RESIZE) != 0) {
        node->creation = JN_CREATION_CONTENDED;
    }
}

/* Adds a JN_SEEN or JN_NAME to its slot. `index` is the node in the slot, or 0 if that is empty. */
static bool add_to_slot(jn_plan *plan, jn_item *item, uint32_t index, jn_table *newest)
{
    const jn_entry *entry = &item->entry;
    const jn_source *source = &plan->sources[item->source];
    const uint32_t parent = jn_node_of(plan, entry->parent);

    item->slot = parent == 0 ? 0 : jn_slot_of(plan, parent, item->text, true);
    if (item->slot == 0 || !link_to_birth(plan, item, index, newest)) {
        return false;
    }
    jn_slot *slot = &plan->slots[item->slot];
    jn_node *node = &plan->nodes[index];

    jn_follow_omissions(plan, item);
    slot->last_item = (uint32_t)(item - plan->items);
    if (slot->seen == 0 && entry->kind == JN_SEEN) {
        slot->seen = index;
    }
    if (entry->kind == JN_NAME && (entry->flags & JN_BY_PATH) != 0) {
        *(index != 0 ? &slot->left : &slot->arrived) = slot->last_item;
    }
    /* The first change of a slot says what it held at the snapshot. */
    if (entry->kind == JN_NAME && !slot->is_changed) {
        slot->is_changed = plan->nodes[parent].has_changed_slot = true;
        slot->target = index;
        slot->first_name = slot->last_item;
        node->origin = JN_ORIGIN_TARGET;
        node->hint = item->slot;
    }
    if ((entry->flags & JN_CREATES) != 0) {
        count_creation(slot, node, entry);
    }
    if (entry->kind == JN_NAME && source->is_distant && jn_deadline(source) > slot->lost_until) {
        slot->lost_until = jn_deadline(source);
    }
    node->hint = node->hint != 0 ? node->hint : item->slot;
    if ((entry->flags & JN_REMOVES) != 0 && !jn_is_freed(node)) {
        node->removal = (entry->flags & JN_FREES) != 0 ? JN_REMOVAL_FREED : JN_REMOVAL_SAVED;
    }
    return true;
}

/* Whether the entry changes the contents or the mode, and does not only save them for a removal. */
static bool is_edit(const jn_entry *entry)
{
    const bool only_saves = (entry->flags & JN_REMOVES) != 0 && entry->replaced.to == 0;

    return (entry->kind == JN_MODE || entry->kind == JN_CHANGE) && !only_saves;
}

/* Adds an item to its node and its slot, and notes there what its entry says. `births` is the table
 * of link_to_birth. */
static bool add_item(jn_plan *plan, uint32_t at, jn_table *births)
{
    jn_item *item = &plan->items[at];
    const jn_entry *entry = &item->entry;
    const uint32_t index = entry->node.volume == 0 ? 0 : jn_node_of(plan, entry->node);
    const bool has_slot = entry->kind == JN_SEEN || entry->kind == JN_NAME;

    if (index == 0 && entry->node.volume != 0) { /* there is no memory */
        return false;
    }
    if (has_slot && !add_to_slot(plan, item, index, births)) {
        return false;
    }
    plan->nodes[item->slot != 0 ? plan->slots[item->slot].parent : index].is_ambiguous |= item->is_ambiguous;
    if (index == 0) {
        return true;
    }
    jn_node *node = &plan->nodes[index];

    *(node->last_item != 0 ? &plan->items[node->last_item].next : &node->first_item) = at;
    node->last_item = at;
    item->node = index;
    item->next = 0;
    if (entry->kind == JN_NAME && (entry->flags & JN_REMOVES) == 0) {
        node->rename = at;
    }
    if (is_edit(entry) && !plan->sources[item->source].is_undo) {
        JN_RAISE(node->edit, JN_EDIT_MADE);
    }
    node->is_born |= (entry->flags & JN_BORN) != 0;
    if (entry->kind == JN_MODE && !node->has_mode) {
        node->has_mode = true;
        node->mode = entry->mode & 07777;
    } else if (entry->kind == JN_FILE && (entry->flags & JN_LINKED) == 0) {
        const jn_node_access access = (entry->flags & JN_NAMELESS) != 0 ? JN_ACCESS_NAMELESS : JN_ACCESS_NAMED;

        JN_RAISE(node->access, access);
        node->is_guarded |= (entry->flags & JN_GUARD) != 0 && plan->sources[item->source].attempt == plan->attempt;
    } else if (entry->kind == JN_BYTES) {
        node->link_text = item->text != NULL ? item->text : node->link_text;
    } else if (entry->kind == JN_SEEN && (entry->flags & JN_LINKED) != 0) {
        node->search |= entry->flags;
    }
    return true;
}

/* Gives a node what follows from a slot that has held it. If entries about the slot may be lost,
 * the node's creation there may be among them. */
static void inherit(jn_node *node, const jn_slot *slot)
{
    if (!slot->is_changed) {
        JN_RAISE(node->origin, JN_ORIGIN_FIXED);
    }
    if (!jn_is_target(node) && slot->lost_until > node->lost_until) {
        node->lost_until = slot->lost_until;
    }
}

/* An earlier undo has given a node another id, by which all later entries know it. */
static bool add_alias(jn_plan *plan, const jn_entry *entry)
{
    jn_node *node = &plan->nodes[jn_table_get(&plan->by_id, entry->node.volume, entry->node.inode)];
    const uint32_t separated = jn_table_get(&plan->by_id, entry->parent.volume, entry->parent.inode);

    if (!jn_follow_old_ids(plan, entry)) {
        return false;
    }
    /* This plan has seen the removal, and has separated the two nodes itself. It must not log that
     * again, since the inode may be a third node's by now. */
    if (entry->offset != 0 && separated != 0) {
        plan->nodes[separated].old_inode = 0;
        return true;
    }
    node->old_inode = 0;
    if (node->edit == JN_EDIT_MADE && (entry->flags & (JN_FREES | JN_ADOPTED)) == 0) {
        node->edit = JN_EDIT_SPLIT;
    }
    if ((entry->flags & JN_COPIED) != 0) {
        JN_RAISE(node->match, JN_MATCH_COPY);
    } else if ((entry->flags & JN_ADOPTED) != 0) {
        node->match = JN_MATCH_ADOPTED;
    }
    return jn_swap_ids(plan, entry->node, entry->parent);
}

/* On a volume with JN_BY_PATH, a file that leaves its path gives up the id of that path. So the
 * undo never takes the present file for it, which may share its inode with another name. A
 * directory keeps its id, and is restored in place. */
static bool retire(jn_plan *plan, uint32_t at)
{
    const jn_entry *entry = &plan->items[at].entry;
    const bool leaves_path = entry->kind == JN_NAME && (entry->flags & JN_BY_PATH) != 0 && entry->node.volume != 0;

    if (!leaves_path || jn_type(entry->node) == S_IFDIR) {
        return true;
    }
    return jn_swap_ids(plan, entry->node, (jn_id){entry->node.volume, at});
}

/* Whether a cut has found this empty file open for appending, and the job has not changed it. */
bool jn_is_empty_lock(const jn_plan *plan, const jn_node *node)
{
    bool is_open = false;

    for (uint32_t at = node->first_item; at != 0; at = plan->items[at].next) {
        const jn_entry *entry = &plan->items[at].entry;
        const uint32_t both = JN_GUARD | JN_APPEND;
        const bool is_guard = entry->kind == JN_FILE && (entry->flags & both) == both;
        const bool is_empty_guard = is_guard && entry->size == 0;

        if (entry->kind != JN_SEEN && !jn_is_spare_link(entry) && !is_empty_guard) {
            return false;
        }
        is_open |= is_guard;
    }
    return is_open;
}

/* The job creates a file with the inode of one of its new files or locks, and has not removed that
 * one. Another job has replaced it then, so the earlier node gets a made-up id. */
static bool separate_rebirth(jn_plan *plan, uint32_t at)
{
    const jn_entry *entry = &plan->items[at].entry;
    const jn_node *node = &plan->nodes[jn_table_get(&plan->by_id, entry->node.volume, entry->node.inode)];
    const uint32_t birth = JN_CREATES | JN_BORN;

    if ((entry->flags & birth) != birth || jn_is_target(node) || jn_is_by_path(plan, node)) {
        return true;
    }
    if (!node->is_born && !jn_is_empty_lock(plan, node)) {
        return true;
    }
    /* Two calls have created the file at once, so it is the same one. */
    if ((plan->items[node->last_item].entry.flags & JN_CREATES) != 0) {
        return true;
    }
    return jn_swap_ids(plan, entry->node, (jn_id){entry->node.volume, ~entry->stamp & JN_END});
}

/* Returns the item that says in which slot the node of item `at` is, or NULL. A removal or a rename
 * writes a JN_MODE or JN_KEPT first, and names the slot in one of the source's next entries. */
static const jn_item *find_sighting(const jn_plan *plan, uint32_t at)
{
    const jn_item *first = &plan->items[at];

    if (first->entry.kind != JN_MODE && first->entry.kind != JN_KEPT) {
        return first->entry.kind == JN_SEEN ? first : NULL;
    }
    for (const jn_item *item = first; item <= plan->items + plan->item_count; item++) {
        if (item->source != first->source) {
            continue;
        }
        if (item->entry.node.inode != first->entry.node.inode) {
            return NULL;
        }
        if (item->entry.kind == JN_SEEN || item->entry.kind == JN_NAME) {
            return item;
        }
    }
    return NULL;
}

/* A node that the job has removed gives up its id when that turns up anew, since other jobs may be
 * using the new node. It gets a made-up id that is the same in every plan. With several ranks this
 * is not done, as a late entry may still be about the old node. */
static bool separate_reuse(jn_plan *plan, uint32_t at)
{
    const jn_item *item = &plan->items[at];
    const jn_entry *entry = &item->entry;
    const jn_node *node = &plan->nodes[jn_table_get(&plan->by_id, entry->node.volume, entry->node.inode)];
    const jn_item *removal = &plan->items[node->last_item];
    const bool was_freed = node != plan->nodes && node->last_item != 0 && (removal->entry.flags & JN_FREES) != 0;

    if (!was_freed || plan->sources[item->source].is_undo || jn_is_by_path(plan, node)) {
        return separate_rebirth(plan, at);
    }
    const jn_item *seen = find_sighting(plan, at);
    const bool is_elsewhere = seen != NULL && (seen->entry.parent.inode != removal->entry.parent.inode ||
                                               strcmp(seen->text, removal->text) != 0);

    if (!is_elsewhere && (entry->flags & JN_CREATES) == 0) { /* the removal may have failed */
        return true;
    }
    return jn_set_apart(plan, entry->node, ~removal->entry.stamp & JN_END);
}

static bool has_one_rank(const jn_plan *plan)
{
    for (size_t i = 0; i < plan->source_count; i++) {
        if (plan->sources[i].rank != 0) {
            return false;
        }
    }
    return true;
}

/* Each source repeats the JN_ROOT of a volume. The driver is asked again only if it differs. */
static bool add_root(jn_plan *plan, uint32_t at)
{
    const jn_entry *entry = &plan->items[at].entry;
    const uint32_t other = jn_table_get(&plan->by_volume, entry->node.volume >> 4, 0);

    if (other != 0 && ((plan->items[other].entry.flags ^ entry->flags) & JN_BY_PATH) != 0) {
        return jn_fail(plan, EXDEV, "roll back files that were recorded both with and without inode numbers",
                       jn_copy(plan->items[at].text));
    }
    const bool is_known = other != 0 && plan->items[other].entry.digest == entry->digest &&
                          plan->items[other].entry.flags == entry->flags;

    plan->items[at].reach = is_known ? plan->items[other].reach : plan->reach(plan->context, entry);
    return jn_table_set(&plan->by_volume, entry->node.volume >> 4, 0, at) || jn_no_memory(plan);
}

/* `is_ordered` says that one rank has written all entries, so that their order is certain. */
static bool add_in_order(jn_plan *plan, uint32_t at, bool is_ordered, jn_table *births)
{
    if (plan->items[at].entry.kind == JN_ALIAS) {
        return add_alias(plan, &plan->items[at].entry);
    }
    if (plan->items[at].is_successor && !jn_release_id(plan, plan->items[at].entry.node)) {
        return false;
    }
    if (is_ordered && !separate_reuse(plan, at)) {
        return false;
    }
    if (!add_item(plan, at, births)) {
        return false;
    }
    return retire(plan, at);
}

/* Sorts the items, and makes the nodes and slots of them. */
static bool build(jn_plan *plan)
{
    const bool is_ordered = has_one_rank(plan);
    jn_table births = {0};
    const bool has_nodes = CAIRN_RESERVE_ZEROED(plan->nodes, plan->node_capacity, 1);
    const bool has_slots = CAIRN_RESERVE_ZEROED(plan->slots, plan->slot_capacity, 1);
    bool ok = (has_nodes && has_slots) || jn_no_memory(plan);

    if (plan->item_count > 0) {
        qsort(plan->items + 1, plan->item_count, sizeof *plan->items, oldest_first);
    }
    for (uint32_t at = 1; ok && at <= plan->item_count; at++) {
        ok = plan->items[at].entry.kind != JN_ROOT || add_root(plan, at);
    }
    for (uint32_t at = 1; ok && at <= plan->item_count; at++) {
        ok = add_in_order(plan, at, is_ordered, &births);
    }
    for (uint32_t i = 1; ok && i <= plan->node_count; i++) {
        for (uint32_t at = plan->nodes[i].first_item; at != 0; at = plan->items[at].next) {
            if (plan->items[at].slot != 0) {
                inherit(&plan->nodes[i], &plan->slots[plan->items[at].slot]);
            }
        }
    }
    free(births.cells);
    return ok;
}

static bool build_again(jn_plan *plan)
{
    free(plan->by_id.cells);
    free(plan->by_name.cells);
    free(plan->by_volume.cells);
    free(plan->by_old_id.cells);
    plan->by_id = plan->by_old_id = plan->by_name = plan->by_volume = (jn_table){0};
    plan->node_count = plan->slot_count = 0;
    return build(plan);
}

/* reuse.c needs nodes and slots to find reused inodes. If it changes items, they are built
 * again. */
bool jn_build_from_sources(jn_plan *plan)
{
    bool is_reordered = false;

    if (!build(plan)) {
        return false;
    }
    if (!jn_reorder_reuse(plan, &is_reordered)) {
        return false;
    }
    return !is_reordered || build_again(plan);
}

/* Whether the JN_AHEAD entries of this source count for the plan's snapshot (ahead.h). A snapshot's
 * cut repeats what was ahead then. The log of an undo has all that is ahead of its snapshot, and so
 * of the older ones, until another undo has gone back as far. */
bool jn_has_current_ahead(const jn_plan *plan, const jn_source *source)
{
    for (size_t i = 0; source->is_undo && i < plan->source_count; i++) {
        const jn_source *later = &plan->sources[i];

        if (later->is_undo && later->is_done && later->generation > source->generation &&
            later->attempt <= source->attempt) {
            return false;
        }
    }
    return source->is_undo ? source->attempt >= plan->attempt : source->attempt == plan->attempt;
}

bool jn_collect_ahead(jn_plan *plan)
{
    uint32_t source = UINT32_MAX;
    bool counts = false;

    for (uint32_t at = 1; at <= plan->item_count; at++) {
        const jn_item *item = &plan->items[at];
        const jn_entry *entry = &item->entry;

        if (jn_ahead_entry_lingers(entry)) { /* the driver keeps these from the plan */
            continue;
        }
        if (entry->kind == JN_AHEAD && item->source != source) {
            source = item->source;
            counts = jn_has_current_ahead(plan, &plan->sources[source]);
        }
        if (entry->kind == JN_AHEAD && counts && !jn_ahead_load(&plan->ahead, item->text, entry->mode, entry)) {
            return jn_no_memory(plan);
        }
    }
    return true;
}

void jn_plan_free(jn_plan *plan)
{
    for (uint32_t i = 1; i <= plan->item_count; i++) {
        free(plan->items[i].text);
    }
    for (uint32_t i = 1; i <= plan->slot_count; i++) {
        free(plan->slots[i].own_name);
    }
    for (uint32_t i = 1; i <= plan->node_count; i++) {
        free(plan->nodes[i].path);
        free(plan->nodes[i].pieces);
        free(plan->nodes[i].unclaimed.items);
    }
    void *const blocks[] = {plan->items,         plan->slots,           plan->nodes,        plan->by_id.cells,
                            plan->by_name.cells, plan->by_volume.cells, plan->order,        plan->buffer,
                            plan->payload,       plan->fault.path,      plan->assumed.path, plan->lost.path,
                            plan->adoptions,     plan->forced.path};
    for (size_t i = 0; i < CAIRN_COUNT_OF(blocks); i++) {
        free(blocks[i]);
    }
    free(plan->arrivals.cells);
    free(plan->by_old_id.cells);
    free(plan->doubtful.path);
    free(plan->unconfirmed.path);
    free(plan->withdrawn.path);
    free(plan->taken_back.path);
    free(plan->ceded.path);
    free(plan->revived.path);
    jn_ahead_free(&plan->ahead);
    *plan = (jn_plan){0};
}
