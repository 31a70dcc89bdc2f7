/* Finds the nodes of the entries in a working directory that was moved or copied
 * (docs/internals/moving.md).
 *
 * The working directory itself is known by the paths that it has had, plan->names. After a move
 * within one file system, all nodes below it still have their inodes, and nothing more is needed.
 *
 * In a copy no inode number means anything, and one may well be that of another node. So each slot
 * is taken to hold what its last entry has left in it, and that node gets the id of what is found
 * there. If the job has renamed `tmp` to `state`, the file `state` of the copy is taken for the
 * node that was `tmp`. The check then compares that file as it would the original. */
#include "foundation/base/array.h"
#include "transparent/journal/core/plan.h"

#include <errno.h>

#define NS_PER_S 1000000000
/* At most so many items of each source lie between the two JN_NAME entries of a rename. */
#define NEARBY    8
#define NO_INODES (UINT64_MAX - UINT32_MAX) /* made-up inodes begin here */

bool jn_add_adoption(jn_plan *plan, jn_id from, jn_id to, uint32_t flags)
{
    jn_entry *alias = CAIRN_APPEND(plan->adoptions, plan->adoption_count, plan->adoption_capacity);

    if (alias == NULL) {
        return jn_no_memory(plan);
    }
    *alias = (jn_entry){.kind = JN_ALIAS, .flags = JN_ADOPTED | flags, .node = from, .parent = to};
    return jn_swap_ids(plan, from, to);
}

static uint32_t holder_of(const jn_plan *plan, jn_id id)
{
    return jn_table_get(&plan->by_id, id.volume, id.inode);
}

static bool is_found(const jn_plan *plan, uint32_t index)
{
    return index != 0 && plan->nodes[index].state.mode != 0;
}

/* Takes the file with this id for the node. */
static bool take_for(jn_plan *plan, uint32_t index, jn_id id)
{
    JN_RAISE(plan->nodes[index].match, JN_MATCH_COPY);
    return jn_add_adoption(plan, plan->nodes[index].id, id, JN_COPIED);
}

/* The node that has this id by chance gets one that no file has. */
static bool free_id(jn_plan *plan, jn_id id)
{
    return holder_of(plan, id) == 0 ||
           jn_add_adoption(plan, id, (jn_id){id.volume, NO_INODES + plan->item_count + plan->adoption_count},
                           JN_COPIED);
}

bool jn_is_in_copy(const jn_plan *plan, const jn_node *node)
{
    return plan->is_copy && (jn_volume_flags(plan, node) & (JN_PRIVATE | JN_BY_PATH)) == 0;
}

/* ---------------------------------------------------------------- the working directory */

static bool is_above(const char *path, const char *name)
{
    return strncmp(path, name, strlen(path)) == 0 && name[strlen(path)] == '/';
}

/* Finds a node that is the working directory under the last of its paths. */
static bool anchor(jn_plan *plan, uint32_t index)
{
    jn_node *node = &plan->nodes[index];

    free(node->path);
    node->path = jn_copy(plan->names[plan->name_count - 1]);
    const int failure =
        node->path == NULL ? ENOMEM : plan->files->look(plan->files->context, node->path, true, &node->state);

    if (failure != 0) {
        return jn_fail(plan, failure, "examine", jn_copy(plan->names[plan->name_count - 1]));
    }
    node->state.mode = S_ISDIR(node->state.mode) ? node->state.mode : 0;
    const jn_id id = jn_id_of(node->id, &node->state);

    if (node->state.mode == 0 || !jn_is_in_copy(plan, node) || is_found(plan, holder_of(plan, id))) {
        return true;
    }
    return take_for(plan, index, id);
}

/* Gives the directories their `role` in a run that was moved, and finds the working directory. */
bool jn_find_workdir(jn_plan *plan)
{
    for (uint32_t i = 1; plan->name_count > 0 && i <= plan->node_count; i++) {
        jn_node *node = &plan->nodes[i];

        if (jn_type(node->id) != S_IFDIR || plan->slots[node->hint].is_changed) {
            continue;
        }
        char *path = jn_node_path(plan, i);

        if (path == NULL) {
            return jn_no_memory(plan);
        }
        for (size_t k = 0; k < plan->name_count; k++) {
            if (strcmp(path, plan->names[k]) == 0) {
                node->role = JN_ROLE_WORKDIR;
            } else if (is_above(path, plan->names[k])) {
                JN_RAISE(node->role, JN_ROLE_ABOVE_WORKDIR);
            }
        }
        free(path);
    }
    for (uint32_t i = 1; i <= plan->node_count; i++) {
        const jn_node *node = &plan->nodes[i];

        if (node->role == JN_ROLE_WORKDIR && jn_reach_of(plan, node) == JN_HERE && !anchor(plan, i)) {
            return false;
        }
    }
    return true;
}

/* ---------------------------------------------------------------- what a slot holds */

/* The JN_NAME of a slot into which a node arrives has only that node's inode, which may be
 * ambiguous in a copy. So it gets a *partner*, an item about the node itself. For a rename that is
 * the source's next JN_NAME, which is about the name that the node leaves. For a link it is the
 * newest earlier item about the inode. */
bool jn_find_partners(jn_plan *plan)
{
    jn_table by_inode = {0};
    uint32_t *last_names = calloc(plan->source_count + 1, sizeof *last_names);
    const bool is_moved = plan->is_copy || plan->name_count > 0;
    bool ok = last_names != NULL;

    for (uint32_t at = 1; ok && is_moved && at <= plan->item_count; at++) {
        jn_item *item = &plan->items[at];
        const jn_entry *entry = &item->entry;

        if (entry->kind == JN_NAME) {
            const uint32_t last = last_names[item->source];
            const bool is_near = last != 0 && at - last <= NEARBY * plan->source_count;

            if (is_near && entry->digest == 0 && entry->node.inode == plan->items[last].entry.digest) {
                plan->items[last].partner = at;
            }
            item->partner = jn_table_get(&by_inode, entry->parent.volume >> 4, entry->digest);
            last_names[item->source] = at;
        }
        ok = jn_table_set(&by_inode, entry->node.volume >> 4, entry->node.inode, at);
    }
    free(last_names);
    free(by_inode.cells);
    return ok || jn_no_memory(plan);
}

/* The entry for the other name of a rename, or 0 for a link. */
static uint32_t departure_of(const jn_plan *plan, uint32_t arrival)
{
    return plan->items[arrival].partner > arrival ? plan->items[arrival].partner : 0;
}

/* A rename has not happened if its old name is still there, and has no later entry. */
static bool has_failed(const jn_plan *plan, uint32_t arrival)
{
    const uint32_t departure = departure_of(plan, arrival);
    const uint32_t slot = plan->items[departure].slot;
    char *path = departure != 0 && plan->slots[slot].last_item == departure ? jn_slot_path(plan, slot) : NULL;
    jn_state state = {0};
    const bool has =
        path != NULL && plan->files->look(plan->files->context, path, true, &state) == 0 && state.mode != 0;

    free(path);
    return has;
}

/* The node that a rename or link has brought. Its entry has only the inode. */
static uint32_t arrival_of(const jn_plan *plan, uint32_t arrival, jn_id id)
{
    const jn_item *item = &plan->items[arrival];
    const jn_item *partner = &plan->items[item->partner];

    if (departure_of(plan, arrival) != 0 || partner->entry.node.volume == id.volume) {
        return partner->node;
    }
    return holder_of(plan, (jn_id){id.volume, item->entry.digest});
}

/* Returns the node that a slot should hold by its last entry, or 0. The slot is not empty, so if
 * its last call was to empty it, that call has failed. */
static uint32_t expected_in(const jn_plan *plan, const jn_slot *slot, jn_id id)
{
    const jn_item *last = &plan->items[slot->last_item];

    if (!slot->is_changed || slot->last_item == 0) {
        return slot->seen;
    }
    if (last->entry.kind == JN_NAME && last->entry.digest != 0 && !has_failed(plan, slot->last_item)) {
        return arrival_of(plan, slot->last_item, id);
    }
    return last->node;
}

/* ---------------------------------------------------------------- hard links that were lost
 *
 * A copy that does not preserve hard links makes two files of two names of one node. */

/* Whether the node, which was found already, has the same bytes as the file in slot `at`. */
static bool has_same_contents(jn_plan *plan, uint32_t index, uint32_t at, const jn_state *state)
{
    const jn_files *files = plan->files;
    char *const paths[] = {jn_node_path(plan, index), jn_slot_path(plan, at)};
    bool is_same = paths[0] != NULL && paths[1] != NULL && plan->nodes[index].state.size == state->size;

    plan->payload_item = 0; /* plan->payload serves as the second buffer */
    for (uint64_t offset = 0; is_same && offset < state->size; offset += plan->sample) {
        size_t got[2] = {0};

        is_same = files->read(files->context, paths[0], offset, plan->buffer, plan->sample, &got[0]) == 0 &&
                  files->read(files->context, paths[1], offset, plan->payload, plan->sample, &got[1]) == 0 &&
                  got[0] == got[1] && memcmp(plan->buffer, plan->payload, got[0]) == 0;
    }
    free(paths[0]);
    free(paths[1]);
    return is_same;
}

/* Returns a node for a file that the undo may remove, since another one stands for it; or 0. */
static uint32_t add_duplicate(jn_plan *plan, jn_id id)
{
    const uint32_t index = jn_node_of(plan, id);

    if (index != 0) {
        plan->nodes[index].is_born = true;
        plan->nodes[index].creation = JN_CREATION_OPEN;
    }
    return index;
}

/* Two names of one node have become two files. The one under a name of the snapshot is kept. */
static bool take_duplicate(jn_plan *plan, uint32_t index, uint32_t at, jn_id id)
{
    const jn_node first = plan->nodes[index];

    plan->nodes[index].duplicates += plan->slots[at].is_changed || plan->slots[first.slot].is_changed;
    if (plan->slots[at].is_changed) {
        return add_duplicate(plan, id) != 0;
    }
    if (!plan->slots[first.slot].is_changed) {
        return true;
    }
    /* The file that was found first is in a changed slot, so it becomes the duplicate. */
    if (!take_for(plan, index, id)) {
        return false;
    }
    const uint32_t duplicate = add_duplicate(plan, first.id);

    if (duplicate == 0) {
        return false;
    }
    plan->nodes[duplicate].state = first.state;
    plan->nodes[duplicate].slot = first.slot;
    plan->nodes[duplicate].names = first.names;
    plan->slots[first.slot].occupant = duplicate;
    plan->nodes[index].state = (jn_state){0};
    plan->nodes[index].names = 0;
    return true;
}

/* Whether the job writes to a file that has fewer names in the copy than it had. The `mode` of the
 * first JN_FILE is the number of names that the file had. */
bool jn_has_lost_links(const jn_plan *plan, jn_node *node)
{
    uint32_t at = node->first_item;

    while (at != 0 && plan->items[at].entry.kind != JN_FILE) {
        at = plan->items[at].next;
    }
    const bool is_written = jn_survives(node) && (node->edit != JN_EDIT_NONE || node->is_guarded);
    const uint32_t links = node->state.links + node->duplicates + node->is_kept;

    if (at == 0 || !is_written || plan->items[at].entry.mode <= links) {
        return false;
    }
    node->evidence = (jn_evidence){JN_ASPECT_LINKS, at, plan->items[at].entry.mode, links};
    return true;
}

/* ---------------------------------------------------------------- recognising */

/* In a copy, or above a moved working directory: gives the id of what was found in a slot to the
 * node that the slot should hold. Like the next function, it returns false only without memory. */
bool jn_recognise(jn_plan *plan, uint32_t at, const jn_state *state)
{
    const jn_slot *slot = &plan->slots[at];
    const jn_id id = jn_id_of(plan->nodes[slot->parent].id, state);
    const uint32_t holder = holder_of(plan, id);

    if (state->mode == 0 || S_ISSOCK(state->mode) || jn_is_by_path(plan, &plan->nodes[slot->parent])) {
        return true;
    }
    /* The directories above a moved working directory may be others now, even if it is no copy. */
    const bool is_on_way = slot->seen != 0 && plan->nodes[slot->seen].role == JN_ROLE_ABOVE_WORKDIR && holder == 0;
    const bool is_known_by_name = is_on_way || jn_is_in_copy(plan, &plan->nodes[slot->parent]);
    const bool is_recognised = is_found(plan, holder) && plan->nodes[holder].state.inode == state->inode;

    if (!is_known_by_name || is_recognised) {
        return true;
    }
    const uint32_t index = expected_in(plan, slot, id);
    const bool is_alike = index != 0 && plan->nodes[index].id.volume == id.volume;

    if (is_alike && !is_found(plan, index)) {
        return take_for(plan, index, id);
    }
    if (!free_id(plan, id)) {
        return false;
    }
    const bool is_duplicate = is_alike && S_ISREG(state->mode) && has_same_contents(plan, index, at, state);

    return !is_duplicate || take_duplicate(plan, index, at, id);
}

/* In a copy: takes what was found under the journal's hard link for the node that the link
 * keeps. */
bool jn_recognise_kept(jn_plan *plan, uint32_t index, const jn_state *state)
{
    const jn_id id = jn_id_of(plan->nodes[index].id, state);

    if ((state->mode & S_IFMT) != jn_type(plan->nodes[index].id) || is_found(plan, index) ||
        is_found(plan, holder_of(plan, id))) {
        return true;
    }
    return take_for(plan, index, id);
}

/* Gives a copy's time the fraction of a second that the entries have. Plain tar, and some file
 * systems, keep only whole seconds. */
void jn_refine_time(const jn_plan *plan, jn_node *node)
{
    const int64_t found = node->state.mtime;

    for (uint32_t at = node->first_item; at != 0 && found % NS_PER_S == 0; at = plan->items[at].next) {
        const int64_t recorded = plan->items[at].entry.mtime;

        if (recorded / NS_PER_S == found / NS_PER_S) {
            node->state.mtime = jn_later(node->state.mtime, recorded);
        }
    }
}
