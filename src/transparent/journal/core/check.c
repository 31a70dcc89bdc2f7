/* Phase 3 of an undo (plan.h): checks that the snapshot can be brought back without destroying
 * anything that is not the job's. No file is changed.
 *
 * When locate.c has found the nodes, find_survivors walks the snapshot's tree. The nodes in it
 * *survive*, and the undo removes the others from the changed slots. check_node then gives each
 * node a verdict (node.h). For a file that the job has written, these are typical:
 *
 *   own      The file is as the job has left it.
 *   assumed  It lacks the last writes, but their host has failed.
 *   foreign  The user has edited it since. Only `force` rolls it back.
 *   lost     The user has removed it, so its unsaved bytes are gone.
 *
 * The check goes on after a foreign node, so that the message can say how many there are.
 * jn_plan_check, at the end of this file, lists all steps of phases 1 to 3.
 *
 * A file that the job has created is *born*, and one that a hard link of the journal holds is
 * *kept*. A slot's `target` is its node at the snapshot, and its `occupant` the present one. A
 * `state.mode` of 0 means that the node was not found. `lost_until` is the time before which
 * changes may have lost their entries in a crash. */
#include "foundation/base/array.h"
#include "transparent/journal/core/owner.h"
#include "transparent/journal/core/plan.h"

#include <errno.h>

#define LINK_CHANGED "was removed by the job, and the journal's link to it was changed or removed"

/* The evidence against a node whose contents give none: the inode under its name. */
static jn_evidence compare_name(const jn_plan *plan, const jn_node *node)
{
    if (node->origin != JN_ORIGIN_NONE || node->slot == 0) {
        const jn_slot *old = &plan->slots[node->hint];
        const uint32_t item = jn_is_target(node) ? old->first_name : node->first_item;

        return (jn_evidence){JN_ASPECT_INODE, item, plan->items[item].entry.node.inode, old->found};
    }
    const jn_slot *slot = &plan->slots[node->slot];
    const jn_entry *last = &plan->items[slot->last_item].entry;

    return (jn_evidence){JN_ASPECT_INODE, slot->last_item, last->kind == JN_NAME ? last->digest : last->node.inode,
                         slot->found};
}

/* Counts a node in one of the plan's faults, which describes only its first. Takes the path
 * over. */
static void report(const jn_plan *plan, jn_fault *fault, uint32_t index, const char *why, char *path)
{
    jn_node *node = &plan->nodes[index];

    if (node->why == NULL) {
        node->why = why;
    }
    if (node->evidence.aspect == JN_ASPECT_NONE) {
        node->evidence = compare_name(plan, node);
    }
    if (fault->count++ == 0) {
        fault->node = index;
        fault->why = why;
        fault->path = path;
        fault->source = jn_reach_of(plan, node) == JN_NOWHERE ? plan->items[node->root_item].source + 1 : 0;
    } else {
        free(path);
    }
}

/* The user knows a removed file by its old name, and not by the journal's link. */
char *jn_known_path(const jn_plan *plan, uint32_t index)
{
    const jn_node *node = &plan->nodes[index];

    return node->slot == 0 && jn_is_target(node) ? jn_slot_path(plan, node->hint) : jn_node_path(plan, index);
}

void jn_blame(jn_plan *plan, uint32_t node, const char *why)
{
    if (!jn_is_foreign(&plan->nodes[node])) {
        plan->nodes[node].verdict = JN_NODE_FOREIGN;
        report(plan, &plan->fault, node, why, jn_known_path(plan, node));
    }
}

/* If the node is missing because a whole directory is gone, returns the outermost such directory,
 * which may be the node itself. Otherwise it returns 0. */
static uint32_t gone_directory(const jn_plan *plan, uint32_t index)
{
    for (uint32_t depth = 0; plan->nodes[index].hint != 0 && depth < plan->node_count; depth++) {
        const jn_slot *slot = &plan->slots[plan->nodes[index].hint];

        if (plan->nodes[slot->parent].state.mode != 0) {
            return slot->is_empty && !slot->is_changed && jn_type(plan->nodes[index].id) == S_IFDIR ? index : 0;
        }
        index = slot->parent;
    }
    return 0;
}

/* The node cannot be brought back as it was. Without `force` that stops the undo like any foreign
 * change. With it, plan->lost tells the user what was left out. */
static void give_up(jn_plan *plan, uint32_t index, const char *why)
{
    const uint32_t gone = plan->lost.count == 0 && plan->nodes[index].state.mode == 0 ? gone_directory(plan, index) : 0;

    if (!plan->force) {
        jn_blame(plan, index, why);
    }
    plan->nodes[index].verdict = JN_NODE_LOST;
    plan->lost.is_gone |= gone != 0;
    report(plan, &plan->lost, index, gone != 0 ? "is gone, and has files that must be rolled back" : why,
           jn_known_path(plan, gone != 0 ? gone : index));
}

bool jn_enqueue(jn_plan *plan, uint32_t node)
{
    uint32_t *last = CAIRN_APPEND(plan->order, plan->order_count, plan->order_capacity);

    if (last == NULL) {
        return jn_no_memory(plan);
    }
    *last = node;
    return true;
}

/* Whether the job has removed the node, and the journal has saved enough to create it anew. */
static bool can_recreate(const jn_node *node)
{
    return node->removal != JN_REMOVAL_NONE && node->has_mode &&
           (jn_type(node->id) != S_IFLNK || node->link_text != NULL);
}

/* Lists the nodes of the snapshot's tree in plan->order. It begins with the mount points, and with
 * the files that only a link of the journal keeps. */
static bool find_survivors(jn_plan *plan)
{
    bool ok = true;

    plan->order_count = 0;
    for (uint32_t i = 1; ok && i <= plan->node_count; i++) {
        jn_node *node = &plan->nodes[i];
        const bool has_own_path = node->state.mode != 0 && node->path != NULL;
        const bool needs_no_slot =
            jn_type(node->id) == S_IFDIR || (node->access == JN_ACCESS_NAMELESS && !jn_is_target(node));

        node->fate = has_own_path && needs_no_slot ? JN_FATE_SURVIVES : JN_FATE_GOES;
        ok = !jn_survives(node) || jn_enqueue(plan, i);
    }
    for (uint32_t i = 0; ok && i < plan->order_count; i++) {
        for (uint32_t at = plan->nodes[plan->order[i]].first_slot; ok && at != 0; at = plan->slots[at].next) {
            const uint32_t index = plan->slots[at].is_changed ? plan->slots[at].target : plan->slots[at].occupant;
            jn_node *node = &plan->nodes[index];

            if (index == 0) {
                continue;
            }
            if (jn_survives(node) && jn_type(node->id) == S_IFDIR) { /* it cannot have two names */
                jn_blame(plan, index, "was moved by something other than the job");
                plan->slots[at].target = 0;
                plan->slots[at].is_changed = true;
            } else if (!jn_survives(node) && (node->state.mode != 0 || can_recreate(node))) {
                node->fate = JN_FATE_SURVIVES;
                ok = jn_enqueue(plan, index);
            }
        }
    }
    return ok;
}

/* Whether a slot of a new directory holds another job's node, or did until the job replaced
 * that. */
static bool has_held_stranger(const jn_plan *plan, const jn_slot *slot)
{
    const jn_node *target = &plan->nodes[slot->target];

    if (!slot->is_changed) {
        return slot->occupant != 0;
    }
    return target->is_kept && !target->is_born && !jn_has_copy(plan, slot->target);
}

/* The job has used something that another one has put into a new directory. That directory stays,
 * and what it holds is treated like the contents of an old one. */
static bool leave_used_directories(jn_plan *plan)
{
    bool has_left = false;

    for (uint32_t at = 1; at <= plan->slot_count; at++) {
        const jn_slot *slot = &plan->slots[at];

        if (!jn_may_stay(plan, slot->parent) || !has_held_stranger(plan, slot)) {
            continue;
        }
        for (uint32_t index = slot->parent; !jn_survives(&plan->nodes[index]);) {
            const uint32_t own = plan->nodes[index].slot;

            if (plan->slots[own].is_changed && !jn_leave_directory(plan, index)) {
                return false;
            }
            index = plan->slots[own].parent;
        }
        has_left = true;
    }
    return !has_left || find_survivors(plan);
}

/* Whether the snapshot has the node, and the undo has work to do on it. Scratch directories on a
 * host's own disk are often removed when a job ends, and new files in them may go with them. */
static bool is_needed(const jn_plan *plan, const jn_node *node)
{
    const bool is_shared = (jn_volume_flags(plan, node) & JN_PRIVATE) == 0;

    if (node->origin != JN_ORIGIN_FIXED) {
        return jn_is_target(node);
    }
    return node->access != JN_ACCESS_NONE || (node->has_changed_slot && is_shared);
}

/* Whether the file was empty when the job first saw it, or has a name that the undo leaves. */
static bool may_discard(const jn_node *node)
{
    const uint64_t first_size = node->has_size ? node->size : node->state.size;
    const bool is_empty_and_new = jn_may_be_new(node) && node->state.size == 0;

    return first_size == 0 || is_empty_and_new || node->state.links > node->names;
}

/* Why a node of the snapshot cannot be brought back, as far as its names and its size tell. Returns
 * NULL if it can. */
static const char *find_loss(const jn_plan *plan, const jn_node *node, bool is_whole)
{
    const bool is_found = node->state.mode != 0;

    if (node->is_ambiguous) {
        return "was removed, and the clocks of the hosts differ too much to tell its changes from a new file's";
    }
    if (node->fate == JN_FATE_GOES && is_needed(plan, node)) {
        if (is_found) {
            return "was put there or moved by something other than the job";
        }
        return node->is_kept ? LINK_CHANGED : "was removed, moved or replaced by something other than the job";
    }
    if (is_found && node->access != JN_ACCESS_NONE && jn_has_lost_name(plan, (uint32_t)(node - plan->nodes))) {
        return "has a hard link that was removed, moved or replaced by something other than the job";
    }
    /* The snapshot may need the original of a split file even if it has no place for the copy. */
    const bool is_split = node->edit == JN_EDIT_SPLIT && (jn_survives(node) || !node->is_born);
    const bool lives_elsewhere = jn_survives(node) && !is_found && node->edit != JN_EDIT_NONE && !jn_is_freed(node);

    if (is_split || lives_elsewhere) {
        return "was changed and removed by the job, and has another hard link that the journal cannot find";
    }
    return is_whole || !jn_survives(node) ? NULL : "was shortened or removed by something other than the job";
}

/* Returns whether the loss of a node does no harm, because a saved copy or an equal file stands for
 * it, or because it is a socket. The undo then restores nothing of it. A node also counts as gone
 * if only the journal's link has outlived its directory. */
static bool leave_to_copy(jn_plan *plan, uint32_t index)
{
    jn_node *node = &plan->nodes[index];
    const bool is_gone = node->state.mode == 0 || (node->slot == 0 && !jn_survives(node));

    /* The search for its hard links was incomplete, so an output may still have the changes. */
    if ((node->search & (JN_OMITTED | JN_DONE)) == JN_OMITTED) {
        return false;
    }
    const bool is_dispensable = jn_type(node->id) == S_IFSOCK;

    if (is_dispensable || (is_gone && (jn_has_copy(plan, index) || jn_is_replaced_by_equal(plan, index)))) {
        node->fate = JN_FATE_REPLACED;
        node->has_size = node->has_mode = node->has_changed_slot = node->is_guarded = false;
    }
    return node->fate == JN_FATE_REPLACED;
}

/* Whether an adopted file (locate.c) differs from the node. Others may add to the job's own file,
 * but one with another inode must be just as the job has left its own. */
static bool is_other_file(const jn_plan *plan, const jn_node *node, const char *why)
{
    return why != NULL && node->match == JN_MATCH_ADOPTED && !plan->force;
}

/* Compares a regular file with its entries, and lets appends.c excuse the appends of other jobs. */
static bool check_contents(jn_plan *plan, uint32_t index, const char **why)
{
    if (!jn_verify(plan, index, why)) {
        return false;
    }
    return is_other_file(plan, &plan->nodes[index], *why) || jn_review_appends(plan, index, why);
}

/* With `force`: takes back what something else has added to an open file that the job has not
 * written since. The program would overwrite only a part of that. Returns whether it does. */
static bool cut_to_guard(jn_plan *plan, uint32_t index, const char *why)
{
    jn_node *node = &plan->nodes[index];
    const bool is_begun = node->last_item != 0 && plan->sources[plan->items[node->last_item].source].is_undo;
    const jn_entry *guard = NULL;
    uint64_t digest = 0;
    /* `is_begun` means that an interrupted undo has begun to shorten the file. */
    const bool is_forced = plan->force && (why != NULL || is_begun);

    if (!is_forced || !jn_survives(node) || node->has_size || jn_is_appended(node)) {
        return false;
    }
    for (uint32_t at = node->first_item; at != 0; at = plan->items[at].next) {
        const jn_item *item = &plan->items[at];
        const bool is_guard = (item->entry.flags & (JN_GUARD | JN_DIGEST | JN_LINKED)) == (JN_GUARD | JN_DIGEST);

        if (item->entry.kind == JN_FILE && is_guard && plan->sources[item->source].attempt == plan->attempt) {
            guard = &item->entry;
        }
    }
    /* The file is cut only if it still begins with what the guard has seen. */
    char *path = guard != NULL && guard->size < node->state.size ? jn_node_path(plan, index) : NULL;

    if (path != NULL && jn_digest_sample(plan->files, path, guard->size, plan->sample, plan->buffer, &digest) &&
        digest == guard->digest) {
        node->has_size = true;
        node->size = guard->size;
        node->mtime = guard->mtime;
    }
    free(path);
    return node->has_size;
}

/* What the entries prove about the node's owner. `why` is the reason for which its contents are
 * foreign, or NULL. */
static jn_proof proof_of(const jn_node *node, const char *why)
{
    return (jn_proof){.is_made = node->is_born,
                      .is_announced = node->first_item != 0 || jn_may_be_new(node),
                      .has_old_data = jn_type(node->id) == S_IFREG && !may_discard(node),
                      .is_appended = jn_is_appended(node),
                      .is_doubtful = why != NULL};
}

/* Decides whether the node is lost, foreign, or may be rolled back. `loss` is the reason for which
 * it cannot be brought back, and `why` the reason for which its contents are foreign. Either may be
 * NULL. */
static void give_verdict(jn_plan *plan, uint32_t index, const char *loss, const char *why)
{
    jn_node *node = &plan->nodes[index];
    const bool is_cut = loss == NULL && cut_to_guard(plan, index, why);
    const bool is_adopted = node->match == JN_MATCH_ADOPTED && jn_type(node->id) == S_IFREG && !is_cut;
    const bool is_in_copy = node->state.mode != 0 && jn_is_in_copy(plan, node);
    const bool is_removed = node->state.mode != 0 && node->slot != 0 && node->fate == JN_FATE_GOES;
    const bool is_unexplained = is_removed && jn_owner_of(proof_of(node, why)) == JN_OWNER_OTHER;
    /* The time that the job first saw counts, since other ranks may have written since. */
    const int64_t first_time = node->has_size ? node->mtime : node->state.mtime;

    /* No entry explains the file. That is excused if it is old enough for its entries to be
     * lost. */
    if (why == NULL && is_unexplained && first_time > node->lost_until) {
        why = "was created or replaced by something other than the job";
    }
    if (why == NULL && jn_is_assumed(node) && is_in_copy) { /* the user may have edited it */
        why = "is no exact copy of what the job left";
    }
    if (why == NULL && is_in_copy && jn_has_lost_links(plan, node)) {
        why = "had another hard link, which the copy lacks (rsync keeps them with -H)";
    }
    const bool differs = loss != NULL || why != NULL || node->verdict != JN_NODE_OWN;
    const bool is_only_in_journal = node->is_kept && node->slot == 0;

    if (is_adopted && differs) {
        node->has_size = node->has_mode = node->is_guarded = false; /* it is the user's file */
        loss = "was replaced by a file with other contents or another time";
    } else if (why != NULL && jn_survives(node) && is_only_in_journal) {
        loss = LINK_CHANGED;
    }
    if (loss != NULL) {
        give_up(plan, index, loss);
    } else if (why != NULL) {
        jn_blame(plan, index, why);
    } else {
        node->is_unclaimed = is_unexplained;
    }
}

/* Works out what the node had at the snapshot, and whether that can be brought back. Then it
 * compares the contents with the entries, and lets the rules for files of several jobs excuse a
 * difference. */
static bool check_node(jn_plan *plan, uint32_t index)
{
    jn_node *node = &plan->nodes[index];
    const bool is_found = node->state.mode != 0;
    const bool is_regular = jn_type(node->id) == S_IFREG;
    const char *why = NULL;
    bool is_whole = true;

    node->lost_until = jn_later(node->lost_until, plan->lost_until);
    if (node->match == JN_MATCH_COPY || (node->match == JN_MATCH_ADOPTED && plan->is_copy)) {
        jn_refine_time(plan, node);
    }
    if (is_regular && (is_found || jn_survives(node)) && !jn_find_pieces(plan, node, &is_whole)) {
        return false;
    }
    const char *loss = find_loss(plan, node, is_whole);

    if (loss != NULL && leave_to_copy(plan, index)) {
        return true;
    }
    const bool has_contents = is_found && is_regular && (jn_survives(node) || node->slot != 0);

    if (loss == NULL && has_contents && !check_contents(plan, index, &why)) {
        return false;
    }
    if (loss == NULL && !is_other_file(plan, node, why) && !jn_review_common(plan, index, &why)) {
        return false;
    }
    if (has_contents || (is_regular && jn_survives(node))) {
        jn_review_reuse(plan, node, &why);
    }
    plan->slots[node->slot].may_be_shared |= jn_is_appended(node);
    if (!jn_stays(node)) {
        give_verdict(plan, index, loss, why);
    }
    return true;
}

typedef struct listing {
    jn_plan *plan;
    uint32_t directory;
} listing;

/* Is called for each name in a directory, and stops at the first that the undo does not remove. */
static bool check_name(void *argument, const char *name)
{
    const listing *list = argument;
    jn_plan *plan = list->plan;
    const uint32_t slot = jn_slot_of(plan, list->directory, name, false);

    if (slot != 0 && plan->slots[slot].is_changed) {
        return true;
    }
    jn_node *node = &plan->nodes[list->directory];
    char *directory = jn_node_path(plan, list->directory);

    JN_RAISE(node->verdict, JN_NODE_FOREIGN);
    node->why = "holds something that is not the job's";
    node->evidence = (jn_evidence){.aspect = JN_ASPECT_NAMES, .item = plan->slots[node->slot].last_item};
    report(plan, &plan->fault, list->directory, "is not the job's, and lies in a directory that the job has created",
           directory == NULL ? NULL : jn_join(directory, name));
    free(directory);
    return false;
}

/* A directory that must give way to something of the snapshot must hold only what the undo takes
 * out of it. So must a new directory that has the inode of a removed one, and is moved to that
 * one's name. */
static bool check_directory(jn_plan *plan, uint32_t index)
{
    const jn_node *node = &plan->nodes[index];
    const jn_slot *slot = &plan->slots[node->slot];
    const bool was_created_here = slot->creation != 0 && plan->items[slot->creation].node == index;
    const bool is_reused = jn_is_freed(node) && was_created_here && slot->target != index;

    if (!S_ISDIR(node->state.mode) || (jn_survives(node) && !is_reused) || node->names == 0) {
        return true;
    }
    char *path = jn_node_path(plan, index);

    if (path != NULL && jn_may_stay(plan, index)) {
        const bool is_shared = plan->is_shared != NULL && plan->is_shared(plan->context, path);

        free(path);
        plan->slots[node->slot].may_be_shared = true;
        return !is_shared || jn_leave_directory(plan, index);
    }
    const int failure =
        path == NULL ? ENOMEM : plan->files->list(plan->files->context, path, check_name, &(listing){plan, index});

    return jn_end_step(plan, failure, "list", path);
}

/* Finds the bytes that must be saved for the user (unclaimed.c), and counts them for a warning. */
static bool find_unclaimed(jn_plan *plan)
{
    for (uint32_t i = 1; i <= plan->node_count; i++) {
        const jn_node *node = &plan->nodes[i];

        if (!jn_find_unclaimed(plan, i)) {
            return false;
        }
        if (node->is_unclaimed) {
            report(plan, jn_is_foreign(node) ? &plan->forced : &plan->assumed, i, "is not as the journal last saw it",
                   jn_known_path(plan, i));
        }
    }
    return true;
}

/* Gives the nodes their verdicts, except those that another process undoes (JN_ELSEWHERE). Fails if
 * one is foreign, unless the undo is forced. */
static bool check_nodes(jn_plan *plan)
{
    jn_begin_phase(plan, JN_CHECKING, plan->node_count);
    for (uint32_t i = 1; i <= plan->node_count; i++) {
        if (jn_reach_of(plan, &plan->nodes[i]) != JN_ELSEWHERE && !check_node(plan, i)) {
            return false;
        }
        jn_count_step(plan);
    }
    if (!jn_each_node(plan, check_directory)) {
        return false;
    }
    return plan->fault.count == 0 || plan->force;
}

/* Finds the times until which entries may have been lost, and allocates the buffers. */
static bool prepare(jn_plan *plan)
{
    for (size_t i = 0; i < plan->source_count; i++) {
        const jn_source *source = &plan->sources[i];

        if (source->is_undo && source->is_distant && jn_deadline(source) > plan->lost_until) {
            plan->lost_until = jn_deadline(source);
        }
        plan->any_lost_until = jn_later(plan->any_lost_until, source->is_distant ? jn_deadline(source) : 0);
    }
    plan->buffer = malloc(plan->sample);
    plan->payload = malloc(JN_PAYLOAD_BYTES);
    return (plan->buffer != NULL && plan->payload != NULL) || jn_no_memory(plan);
}

bool jn_plan_check(jn_plan *plan)
{
    static bool (*const steps[])(jn_plan *) = {prepare,          jn_build_from_sources,  jn_list_arrivals,
                                               jn_collect_ahead, jn_find_partners,       jn_locate_roots,
                                               jn_find_workdir,  jn_locate_names,        jn_locate_links,
                                               find_survivors,   leave_used_directories, jn_replace_stranded,
                                               check_nodes,      find_unclaimed};

    for (size_t i = 0; i < CAIRN_COUNT_OF(steps); i++) {
        if (!steps[i](plan)) {
            return false;
        }
    }
    plan->phase = JN_CHECKED;
    return jn_check_invariants(plan);
}
