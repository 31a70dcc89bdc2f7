/* Decides about the directories and lock files that the job has made, and that other jobs may use
 * or make too.
 *
 * For example, each task of an array runs `mkdir -p results` and writes its own file there. The
 * rollback of the task that came first must not remove the directory. So a new directory *stays* if
 * others use it, and is then ahead (ahead.h): the job's repeated mkdir succeeds without being made.
 *
 * A lock is the opposite case. The job has made and removed it, and what has the name now is
 * another job's, even if it has the same inode. Only its time tells that (jn_is_made_again).
 * docs/internals/shared-files.md has the reasons.
 *
 * A slot's `target` is the node that it held at the snapshot, and `creation` is its last JN_NAME if
 * that creates a node. A node *survives* if the restored tree has it. Index 0 means none. */
#include "transparent/journal/core/plan.h"

#include <stdlib.h>

/* Whether the directory is new, and the snapshot needs neither its name nor that of a new directory
 * above it. A name that this undo has made to move something away (`is_aside`) must go too. A
 * directory that the job has renamed cannot stay, since the repeated `mv` would move the job's
 * directory into it. */
bool jn_may_stay(const jn_plan *plan, uint32_t index)
{
    const jn_node *node = &plan->nodes[index];

    if (!S_ISDIR(node->state.mode) || jn_survives(node)) {
        return false;
    }
    for (; !jn_survives(node); node = &plan->nodes[plan->slots[node->slot].parent]) {
        const jn_slot *slot = &plan->slots[node->slot];
        const bool is_name_needed = slot->target != 0 || slot->is_aside;
        const bool was_moved = jn_is_target(node) || node->rename != 0;

        if (node->slot == 0 || is_name_needed || was_moved || jn_is_foreign(node)) {
            return false;
        }
    }
    return true;
}

typedef struct census {
    jn_plan *plan;
    uint32_t directory;
    bool has_stranger;
} census;

/* Is called for each name in a directory, and stops at the first that the job has not changed. */
static bool count_name(void *argument, const char *name)
{
    census *c = argument;

    c->has_stranger |= c->plan->slots[jn_slot_of(c->plan, c->directory, name, false)].first_name == 0;
    return !c->has_stranger;
}

/* Whether another job works in a new directory, or has put something into it. The answer is kept in
 * the slot, since it is asked for each file in the directory. */
bool jn_has_other_users(jn_plan *plan, uint32_t index)
{
    jn_slot *slot = &plan->slots[plan->nodes[index].slot];
    char *path = slot->users == JN_USERS_UNKNOWN ? jn_node_path(plan, index) : NULL;

    if (path != NULL) {
        census c = {plan, index, plan->is_shared != NULL && plan->is_shared(plan->context, path)};

        /* A directory that cannot be listed shows no other user. */
        (void)plan->files->list(plan->files->context, path, count_name, &c);
        slot->users = c.has_stranger ? JN_USERS_OTHER : JN_USERS_OWN;
    }
    free(path);
    return slot->users == JN_USERS_OTHER;
}

/* Lets a new directory stay, and puts it ahead of the rank that has made it. */
bool jn_leave_directory(jn_plan *plan, uint32_t index)
{
    jn_node *node = &plan->nodes[index];
    jn_slot *slot = &plan->slots[node->slot];
    const jn_item *maker = &plan->items[slot->creation != 0 ? slot->creation : slot->last_item];
    char *path = jn_node_path(plan, index);
    const bool ok = path != NULL && jn_ahead_add_directory(&plan->ahead, path, plan->sources[maker->source].rank);

    free(path);
    node->sharing = JN_SHARING_STAYS;
    slot->is_changed = false;
    return ok || jn_no_memory(plan);
}

/* The job has made a directory in this slot, and an unknown one with the id `found` is there now.
 * Another job may have made it again after the disk was cleaned. So the job's node takes over that
 * id, and the contents decide whether the directory stays. In any other case this does nothing. It
 * returns false only if there is no memory. */
bool jn_adopt_remade_directory(jn_plan *plan, const jn_slot *slot, jn_id found)
{
    const uint32_t index = slot->creation != 0 ? plan->items[slot->creation].node : 0;
    const jn_node *made = &plan->nodes[index];

    if (index == 0 || slot->target != 0 || jn_type(found) != S_IFDIR || made->id.volume != found.volume) {
        return true;
    }
    if (jn_is_target(made) || made->state.mode != 0 || jn_table_get(&plan->by_id, found.volume, found.inode) != 0) {
        return true;
    }
    return jn_add_adoption(plan, made->id, found, 0);
}

/* Whether the job may have created the node again, by an entry that is lost. A rank does not sync
 * its second creation of a name that another rank has removed in between. */
static bool may_lack_creation(const jn_plan *plan, const jn_item *removal, const jn_state *state)
{
    const jn_source *maker = &plan->sources[plan->items[removal->birth].source];

    if (removal->birth == 0 || maker == &plan->sources[removal->source]) {
        return false;
    }
    return maker->is_distant && !maker->is_ended && state->mtime <= jn_deadline(maker);
}

/* Whether the job has made and removed a lock in this slot, and `state` is that of another job's
 * lock. A lock is an empty directory, or a file that was created with O_EXCL. The entry of its
 * removal has the time that it had then (time_of_lock in note_names.c). A node with that time is
 * still the job's, since the removal has failed. */
bool jn_is_made_again(const jn_plan *plan, const jn_slot *slot, const jn_state *state)
{
    const jn_item *removal = &plan->items[slot->last_item];
    const bool is_lock_removed = removal->entry.kind == JN_NAME && removal->entry.mtime != 0;

    if (!slot->is_changed || slot->target != 0 || !is_lock_removed) {
        return false;
    }
    if (removal->entry.mtime == state->mtime || jn_type(removal->entry.node) != (state->mode & S_IFMT)) {
        return false;
    }
    const jn_node *node = &plan->nodes[removal->node];
    const bool is_older_than_removal = state->mtime < (int64_t)jn_min(removal->entry.stamp, JN_END);

    /* A power cut may bring back whatever has had the name before the removal. */
    if (plan->sources[removal->source].is_distant && is_older_than_removal &&
        (jn_volume_flags(plan, node) & JN_REMOTE) == 0) {
        return false;
    }
    if (jn_is_target(node) || node->last_item != slot->last_item || may_lack_creation(plan, removal, state)) {
        return false;
    }
    /* If the removal has failed, a later undo may have given the job's own node another time. */
    for (const jn_source *source = plan->sources; source < plan->sources + plan->source_count; source++) {
        if (source->is_started && source->generation > plan->sources[removal->source].generation) {
            return false;
        }
    }
    for (uint32_t at = node->first_slot; at != 0; at = plan->slots[at].next) {
        /* The job has used a name in the directory after the removal, so that has failed. */
        if (plan->slots[at].last_item > slot->last_item) {
            return false;
        }
    }
    return true;
}
