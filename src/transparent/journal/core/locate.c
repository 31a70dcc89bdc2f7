/* Phase 2 of an undo (plan.h): finds the nodes of the entries in the file system as it is now.
 *
 * The journal knows files by their inodes, and can reach them only by names. So the search begins
 * at the mount points, and looks at each name that the entries mention in a directory that it has
 * found. At last it looks at the hard links that the journal has made to keep removed files. Each
 * node that is found gets its `state`, and its `slot` or `path`. No file is changed.
 *
 * For example, the job has renamed the directory `d` to `e`. The search finds `d` empty and the
 * directory's inode under `e`, and so looks for that directory's files in `e`.
 *
 * Sometimes a name holds another inode that may stand for the missing node. The plan then *adopts*
 * it: the node gets that id, and a JN_ALIAS tells later plans. Begin reading at locate_in.
 *
 * A slot `is_changed` if it has a JN_NAME. Its `target` is then the node that it held at the
 * snapshot. `seen` is the node that the job first saw in it, and `occupant` the one found now. On a
 * volume with JN_BY_PATH inodes mean nothing, and a node's id is made from its path. */
#include "transparent/journal/core/plan.h"

#include <errno.h>
#include <stdlib.h>

/* Whether a file with the same contents can stand for this one, which the job has written under its
 * only name. One that the job has written anew, or that has a saved copy, has rules of its own. */
static bool counts_by_contents(const jn_plan *plan, uint32_t index)
{
    const jn_node *node = &plan->nodes[index];

    if (node->origin != JN_ORIGIN_FIXED || node->access != JN_ACCESS_NAMED || node->search != 0) {
        return false;
    }
    for (uint32_t at = node->first_item; at != 0; at = plan->items[at].next) {
        const jn_entry *entry = &plan->items[at].entry;
        const bool may_be_rewritten = entry->kind == JN_BYTES || (entry->kind == JN_FILE && entry->size == 0);
        const bool has_links =
            (entry->kind == JN_KEPT && !jn_is_spare_link(entry)) || (entry->kind == JN_FILE && entry->mode > 1);

        if (has_links || (may_be_rewritten && !node->is_guarded)) {
            return false;
        }
    }
    return !jn_is_empty_lock(plan, node) && !jn_has_copy(plan, index);
}

/* Takes what has the name of a missing node for that node, as after `git stash pop` or a restore
 * from a backup. check.c leaves such a file alone unless its contents are the job's too. */
static bool adopt(jn_plan *plan, uint32_t index, const jn_state *state)
{
    jn_node *node = &plan->nodes[index];
    const jn_id id = jn_id_of(node->id, state);
    const uint32_t other = jn_table_get(&plan->by_id, id.volume, id.inode);
    const bool is_missing = index != 0 && node->state.mode == 0 && !jn_is_freed(node);
    /* The `volume` of an id includes the file type. */
    const bool is_alike = id.volume == node->id.volume && !S_ISLNK(state->mode);
    const bool is_available = index != other && plan->nodes[other].state.mode == 0;

    if (!is_missing || !is_alike || !is_available) {
        return true;
    }
    if (jn_is_by_path(plan, node)) { /* whatever has its name is that node already */
        return true;
    }
    if (!plan->force && !(state->links == 1 && counts_by_contents(plan, index))) {
        return true;
    }
    node->match = JN_MATCH_ADOPTED;
    return jn_add_adoption(plan, node->id, id, 0);
}

/* Looks at a path, which is NULL if there was no memory. Takes the path over. */
static bool look(jn_plan *plan, char *path, jn_state *state)
{
    return jn_end_step(plan, path == NULL ? ENOMEM : plan->files->look(plan->files->context, path, true, state),
                       "examine", path);
}

/* Whether a saved copy stands for this path (replaced.c). Frees the path. */
static bool has_copy(const jn_plan *plan, char *path)
{
    const bool has = path != NULL && plan->has_copy != NULL && plan->has_copy(plan->context, path);

    free(path);
    return has;
}

/* If a saved copy already stands for what the entries say about a slot, the undo leaves the slot
 * alone. Returns whether that is so. The slot's old node may have moved elsewhere. */
static bool supersede(jn_plan *plan, uint32_t at)
{
    jn_slot *slot = &plan->slots[at];
    char *path = plan->is_superseded != NULL ? jn_slot_path(plan, at) : NULL;
    const bool is_superseded = path != NULL && plan->is_superseded(plan->context, path);

    free(path);
    slot->is_changed &= !is_superseded;
    return is_superseded;
}

/* Whether item `at`, a JN_NAME with JN_BY_PATH or 0, has announced what its slot holds now. */
static bool is_announced(const jn_plan *plan, uint32_t at, const jn_state *state)
{
    const jn_item *item = &plan->items[at];

    if (at == 0 || ((item->entry.mode ^ state->mode) & S_IFMT) != 0) {
        return false;
    }
    if (!S_ISREG(state->mode)) {
        return true;
    }
    return state->size == item->entry.size && state->mtime <= jn_deadline(&plan->sources[item->source]);
}

/* Whether the job has moved the node into a slot of a volume with JN_BY_PATH, or has failed to
 * remove it. If the job has written to it since, jn_verify compares it with those entries. */
static bool has_arrived(const jn_plan *plan, const jn_slot *slot, const jn_state *state)
{
    if (slot->left == 0 && slot->arrived == 0) {
        return false;
    }
    for (uint32_t at = plan->nodes[slot->occupant].first_item; at != 0; at = plan->items[at].next) {
        if (plan->items[at].entry.kind == JN_CHANGE) {
            return true;
        }
    }
    return is_announced(plan, slot->left, state) || is_announced(plan, slot->arrived, state);
}

/* Whether the slot's last creation has made its occupant, and no other call can have emptied
 * that. */
static bool has_clear_birth(const jn_plan *plan, const jn_slot *slot)
{
    if (slot->creation == 0 || slot->may_truncate || plan->is_copy) {
        return false;
    }
    return plan->items[slot->creation].node == slot->occupant && plan->nodes[slot->occupant].is_born;
}

/* Whether a creation whose result is unknown can have put a node with this id into the slot. An
 * undo to this snapshot creates only the slot's target, so its creation does not count for another
 * type. An undo to another snapshot has had other targets. */
static bool may_be_created(const jn_plan *plan, const jn_slot *slot, jn_id id)
{
    const jn_source *maker = &plan->sources[plan->items[slot->creation].source];
    const bool is_by_undo = slot->creation != 0 && maker->is_undo && maker->attempt == plan->attempt;
    const uint32_t type = plan->items[slot->creation].entry.mode & S_IFMT;
    const bool is_only_call = slot->creating == 1 && !slot->is_contended && slot->lost_until == 0 && slot->arrived == 0;

    if (is_only_call && type != 0 && type != jn_type(id)) {
        return false;
    }
    const bool excludes_last = is_by_undo && jn_type(id) != jn_type(plan->nodes[slot->target].id);

    return slot->creating > (excludes_last ? 1 : 0);
}

/* Whether the job has moved a directory such as TMPDIR away, and the site has made another. That
 * one gives way if it is empty. */
static bool is_provided_anew(const jn_plan *plan, uint32_t at)
{
    const jn_slot *slot = &plan->slots[at];
    const jn_node *node = &plan->nodes[slot->occupant];

    if (plan->is_provided == NULL || slot->target == 0 || node->first_item != 0 || jn_type(node->id) != S_IFDIR) {
        return false;
    }
    char *path = jn_slot_path(plan, at);
    const bool is_provided = path != NULL && plan->is_provided(plan->context, path);

    free(path);
    return is_provided;
}

/* Decides which node, if any, has the id of what was found in a slot. */
static bool assign_id(jn_plan *plan, uint32_t at, jn_id id, const jn_state *state)
{
    const jn_slot *slot = &plan->slots[at];

    if (!slot->is_changed && !adopt(plan, slot->seen, state)) {
        return false;
    }
    if (!jn_adopt_remade_directory(plan, slot, id)) {
        return false;
    }
    if (!jn_adopt_returned(plan, at, id)) {
        return false;
    }
    return jn_separate_stranger(plan, at, id, state);
}

/* A socket's file has no contents, and a restore binds it anew. So any socket serves for one that
 * the snapshot has in this slot. Any other socket is no node of the plan, and is only noted. */
static void locate_socket(jn_plan *plan, uint32_t at, const jn_state *state)
{
    jn_slot *slot = &plan->slots[at];
    jn_node *target = &plan->nodes[slot->target];

    slot->has_socket = jn_type(target->id) != S_IFSOCK;
    if (!slot->has_socket) {
        slot->occupant = slot->target;
        target->state = *state;
        target->slot = at;
        target->has_mode = false; /* it may be another program's */
    }
}

/* Notes that the slot's occupant was found there. A directory is queued, to be searched in turn. */
static bool note_occupant(jn_plan *plan, uint32_t at, jn_id id, const jn_state *state)
{
    jn_slot *slot = &plan->slots[at];
    jn_node *node = &plan->nodes[slot->occupant];
    const bool is_new = node->state.mode == 0;

    if (!is_new && S_ISDIR(state->mode)) { /* it is mounted twice, or is being moved */
        slot->occupant = 0;
        if (slot->is_changed || plan->slots[node->slot].is_changed) {
            return jn_fail(plan, ELOOP, "examine", jn_slot_path(plan, at));
        }
        return true;
    }
    node->names += slot->is_changed;
    node->is_born |= has_arrived(plan, slot, state);
    if ((may_be_created(plan, slot, id) && !has_clear_birth(plan, slot)) || is_provided_anew(plan, at)) {
        node->creation = JN_CREATION_OPEN;
    }
    node->lost_until = jn_later(node->lost_until, slot->lost_until);
    if (slot->left != 0 || slot->arrived != 0) { /* the writers of a moved file are not known */
        node->lost_until = jn_later(node->lost_until, plan->any_lost_until);
    }
    if (is_new) {
        node->state = *state;
        node->slot = at;
    }
    /* Another file has the inode of a node that is gone. */
    if (jn_is_freed(node) && !slot->is_changed) {
        jn_blame(plan, slot->occupant, "was created by something other than the job");
    }
    return !S_ISDIR(state->mode) || jn_enqueue(plan, slot->occupant);
}

/* Looks at a slot whose directory was found, and decides which node is its occupant. */
static bool locate_in(jn_plan *plan, uint32_t at)
{
    jn_slot *slot = &plan->slots[at];
    jn_state state = {0};

    if (!slot->is_changed && slot->seen != 0 && plan->nodes[slot->seen].role == JN_ROLE_WORKDIR) {
        return true; /* moved.c has found it under its present path */
    }
    if (!look(plan, jn_slot_path(plan, at), &state)) {
        return false;
    }
    if (!jn_recognise(plan, at, &state)) {
        return false;
    }
    const jn_node *parent = &plan->nodes[slot->parent];
    const jn_id id = jn_id_in(plan->files, jn_volume_flags(plan, parent), parent->id, slot->name, &state);
    const bool is_as_seen = slot->seen != 0 && jn_table_get(&plan->by_id, id.volume, id.inode) == slot->seen;
    const bool leads_on = !slot->is_changed && S_ISDIR(state.mode) && is_as_seen;

    if (!jn_adopt_provided(plan, at, id)) {
        return false;
    }
    if (!leads_on && supersede(plan, at)) {
        return true;
    }
    if (jn_is_made_again(plan, slot, &state)) {
        slot->is_changed = false;
        return true;
    }
    slot->found = id.inode;
    slot->is_empty = state.mode == 0;
    if (S_ISSOCK(state.mode)) {
        locate_socket(plan, at, &state);
    }
    if (state.mode == 0 || S_ISSOCK(state.mode)) {
        return true;
    }
    if (!assign_id(plan, at, id, &state)) {
        return false;
    }
    /* An unknown file becomes a node only in a changed slot, where the undo has to deal with it. */
    slot->occupant = slot->is_changed ? jn_node_of(plan, id) : jn_table_get(&plan->by_id, id.volume, id.inode);
    /* After a disk was cleaned, a new directory may have the inode of any node that was there. */
    if (!slot->is_changed && slot->occupant != slot->seen && has_copy(plan, jn_slot_path(plan, at))) {
        slot->occupant = 0;
    }
    if (slot->occupant == 0) {
        return !slot->is_changed; /* in a changed slot, jn_node_of has had no memory */
    }
    return note_occupant(plan, at, id, &state);
}

/* Looks at the hard link of a JN_KEPT item. Its name is the inode in hexadecimal digits. */
static bool locate_kept(jn_plan *plan, const jn_item *item)
{
    const char *directory = plan->sources[item->source].kept;
    jn_node *node = &plan->nodes[item->node];
    char name[17] = "";
    jn_state state = {0};

    for (int i = 0; i < 16; i++) {
        name[i] = "0123456789abcdef"[(item->entry.node.inode >> (60 - (4 * i))) & 15];
    }
    node->is_kept = true;
    if (!look(plan, jn_join(directory, name), &state)) {
        return false;
    }
    const bool ok =
        jn_is_in_copy(plan, node) ? jn_recognise_kept(plan, item->node, &state) : adopt(plan, item->node, &state);

    if (!ok) {
        return false;
    }
    if ((state.mode & S_IFMT) != jn_type(node->id) || state.inode != node->id.inode) {
        return true;
    }
    node->names++;
    if (node->state.mode == 0) {
        node->state = state;
    }
    if (node->path == NULL) {
        node->path = jn_join(directory, name);
    }
    return node->path != NULL || jn_no_memory(plan);
}

/* If the node is a mount point, gives it its path and looks at it. */
static bool locate_root(jn_plan *plan, uint32_t index)
{
    jn_node *node = &plan->nodes[index];

    for (uint32_t at = node->first_item; at != 0 && node->path == NULL; at = plan->items[at].next) {
        if (plan->items[at].entry.kind != JN_ROOT) {
            continue;
        }
        node->path = jn_copy(plan->items[at].text);
        if (jn_reach_of(plan, node) == JN_HERE && !look(plan, jn_copy(plan->items[at].text), &node->state)) {
            return false;
        }
        node->state.mode = S_ISDIR(node->state.mode) ? node->state.mode : 0;
    }
    return true;
}

bool jn_locate_roots(jn_plan *plan)
{
    jn_begin_phase(plan, JN_LOCATING, plan->slot_count);
    return jn_each_node(plan, locate_root);
}

/* Follows the slots down from the roots, with plan->order as the queue of directories. */
bool jn_locate_names(jn_plan *plan)
{
    for (uint32_t i = 1; i <= plan->node_count; i++) {
        if (plan->nodes[i].state.mode != 0 && !jn_enqueue(plan, i)) {
            return false;
        }
    }
    for (uint32_t i = 0; i < plan->order_count; i++) {
        if (!jn_find_unrecorded(plan, plan->order[i])) {
            return false;
        }
        for (uint32_t at = plan->nodes[plan->order[i]].first_slot; at != 0; at = plan->slots[at].next) {
            if (!locate_in(plan, at)) {
                return false;
            }
            jn_count_step(plan);
        }
    }
    /* Slots in directories that are gone were not visited, but saved copies may stand for them. */
    for (uint32_t at = 1; at <= plan->slot_count; at++) {
        const jn_node *parent = &plan->nodes[plan->slots[at].parent];

        if (plan->slots[at].is_changed && parent->state.mode == 0 && jn_reach_of(plan, parent) == JN_HERE) {
            (void)supersede(plan, at);
        }
    }
    return true;
}

/* Whether the name is free under which a cut has found the file, and the job has not changed
 * that. */
static bool has_free_name(const jn_plan *plan, uint32_t index)
{
    const jn_slot *slot = &plan->slots[plan->nodes[index].hint];

    return slot->is_empty && !slot->is_changed && slot->seen == index;
}

/* Something else has removed the name of a file that has a spare link (entry.h). The file comes
 * back as if the job had removed it. But if it has a name of which the journal knows nothing, it
 * was moved on purpose, and counts as missing unless the job has moved it. */
static void revive(jn_plan *plan, uint32_t index, uint32_t spare)
{
    jn_node *node = &plan->nodes[index];
    jn_slot *slot = &plan->slots[node->hint];

    if (node->path == NULL || node->state.links > node->names) {
        if (node->slot == 0 && !jn_is_target(node)) {
            free(node->path);
            node->path = NULL;
            node->state = (jn_state){0};
            node->names = 0;
            node->is_kept = false;
        }
        return;
    }
    slot->is_changed = plan->nodes[slot->parent].has_changed_slot = true;
    slot->target = index;
    slot->first_name = spare;
    node->origin = JN_ORIGIN_TARGET;
    if (plan->revived.count++ == 0) {
        plan->revived.why = "was removed by something else after the stop";
        plan->revived.path = jn_slot_path(plan, node->hint);
    }
}

bool jn_locate_links(jn_plan *plan)
{
    for (uint32_t i = 1; i <= plan->node_count; i++) {
        const jn_node *node = &plan->nodes[i];
        uint32_t previous = UINT32_MAX; /* the last source whose link was looked at */
        uint32_t spare = 0;

        for (uint32_t at = node->first_item; at != 0; at = plan->items[at].next) {
            const jn_item *item = &plan->items[at];

            if (item->entry.kind != JN_KEPT || item->source == previous || jn_reach_of(plan, node) != JN_HERE) {
                continue;
            }
            if (jn_is_spare_link(&item->entry) && !has_free_name(plan, i)) {
                continue;
            }
            if (!locate_kept(plan, item)) {
                return false;
            }
            spare = jn_is_spare_link(&item->entry) ? at : spare;
            previous = item->source;
        }
        if (spare != 0) {
            revive(plan, i, spare);
        }
    }
    return true;
}
