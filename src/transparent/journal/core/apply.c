/* Phase 4 of an undo (plan.h): carries out a plan that has been checked. It takes these steps:
 *
 *   1. cut_back_all          takes appends back from the files that other jobs may append to.
 *   2. restore_names         empties the wrong slots, fills them from the top down, and cleans up.
 *   3. restore_all_contents  restores the sizes, bytes, reserved blocks and times of files.
 *   4. finish_nodes          restores attributes and modes, and syncs.
 *   5. record_ahead          logs what stays for other jobs.
 *
 * A slot's *target* is the node that it held at the snapshot, and its *occupant* the one that it
 * holds now. It is *wrong* if they differ. Names may have been permuted in any way, so an occupant
 * that is still needed first moves to a *spare* slot (`is_aside`) beside it. If the job has
 * exchanged `a` and `b`, both move to names like `.cairn-undo-1-7`, and from there to their old
 * ones. A node *survives* if the restored tree has it. Its `state.mode` is 0 if it was not found.
 *
 * The undo may be killed at any point. So it writes entries about its own steps as a rank would,
 * and the next plan continues from whatever state it finds. */
#include "foundation/base/array.h"
#include "foundation/base/invariant.h"
#include "transparent/journal/core/plan.h"

#include <errno.h>

#define KEPT_NAME_BYTES 200 /* of an old name in a spare one, which must fit into NAME_MAX */
#define NUMBERS_BYTES   42  /* two numbers of 20 digits, a hyphen and a NUL */

static uint64_t put(const jn_plan *plan, jn_entry entry, const char *name, uint64_t log_offset)
{
    entry.stamp = plan->log->stamp(plan->log->context);
    entry.payload_bytes = name == NULL ? 0 : (uint32_t)strlen(name);
    return plan->log->put(plan->log->context, &entry, name, log_offset);
}

/* Precedes every change of a file, since it fails once a later undo has begun. */
static bool commit(jn_plan *plan, bool sync)
{
    return jn_end_step(plan, plan->log->commit(plan->log->context, sync), "write the journal", NULL);
}

static bool is_wrong(const jn_slot *slot)
{
    return slot->is_changed && !slot->is_aside && slot->occupant != slot->target;
}

static void put_slot(const jn_plan *plan, uint32_t at, uint32_t kind, uint32_t flags, jn_id node)
{
    const jn_slot *slot = &plan->slots[at];

    (void)put(plan, (jn_entry){.kind = kind, .flags = flags, .node = node, .parent = plan->nodes[slot->parent].id},
              slot->name, 0);
}

/* The spare slots beside a wrong one. */
typedef struct spares {
    uint32_t aside;   /* its occupant moves there */
    uint32_t staging; /* its target is linked there first */
} spares;

/* Writes a number in decimal digits, since a pure core has no snprintf. Returns their end. */
static char *write_number(char *text, uint64_t number)
{
    uint64_t unit = 1;

    while (number / unit >= 10) {
        unit *= 10;
    }
    for (; unit > 0; unit /= 10) {
        *text++ = (char)('0' + (number / unit % 10));
    }
    return text;
}

/* Adds an empty slot beside another one, and returns it, or 0. Its name ends with the generation
 * and a number, so no other undo uses it. A foreign node stays in its spare slot for the user, so
 * that name begins with the old one. */
static uint32_t add_slot_beside(jn_plan *plan, uint32_t at, bool is_foreign)
{
    const char *middle = is_foreign ? ".cairn-aside-" : ".cairn-undo-";
    const size_t kept = is_foreign ? jn_min(strlen(plan->slots[at].name), KEPT_NAME_BYTES) : 0;
    char *name = calloc(1, kept + strlen(middle) + NUMBERS_BYTES);

    if (name == NULL) {
        return jn_no_memory(plan);
    }
    memcpy(name, plan->slots[at].name, kept);
    memcpy(name + kept, middle, strlen(middle) + 1);
    char *end = write_number(name + strlen(name), plan->generation);

    *end = '-';
    *write_number(end + 1, plan->slot_count) = '\0';
    const uint32_t added = jn_slot_of(plan, plan->slots[at].parent, name, true);

    if (added == 0) {
        free(name);
        return 0;
    }
    plan->slots[added].own_name = name;
    plan->slots[added].is_changed = plan->slots[added].is_aside = true;
    put_slot(plan, added, JN_NAME, 0, (jn_id){0});
    return added;
}

static bool set_mode(jn_plan *plan, uint32_t index, uint32_t mode)
{
    jn_node *node = &plan->nodes[index];
    char *path = jn_node_path(plan, index);

    node->state.mode = (node->state.mode & S_IFMT) | mode;
    return jn_end_step(plan, path == NULL ? ENOMEM : plan->files->set_mode(plan->files->context, path, mode),
                       "restore the mode", path);
}

/* Returns the permissions that the undo lacks, since the job may have made its work read-only. */
static uint32_t missing_permissions(const jn_plan *plan, const jn_node *node)
{
    bool is_changed = S_ISREG(node->state.mode) && jn_survives(node) && node->has_size;

    if (S_ISDIR(node->state.mode)) {
        is_changed = node->slot != 0 && is_wrong(&plan->slots[node->slot]);
        for (uint32_t at = node->first_slot; at != 0; at = plan->slots[at].next) {
            is_changed |= is_wrong(&plan->slots[at]);
        }
    }
    const uint32_t needed = S_ISDIR(node->state.mode) ? 0700U : 0600U;

    return is_changed ? needed & ~node->state.mode : 0;
}

/* With `force`: makes the new directories above a foreign node foreign, so they move aside. */
static void spread_foreign(jn_plan *plan, uint32_t index)
{
    while (jn_is_foreign(&plan->nodes[index]) && !jn_survives(&plan->nodes[index]) && plan->nodes[index].slot != 0) {
        index = plan->slots[plan->nodes[index].slot].parent;
        if (!jn_survives(&plan->nodes[index])) {
            JN_RAISE(plan->nodes[index].verdict, JN_NODE_FOREIGN);
        }
    }
}

/* Logs that the check has accepted a node, in case this undo is interrupted. It has accepted some
 * nodes only for the slot that they are in, which they may leave now. And a plan for an older
 * snapshot may take a file with a reused inode (reuse.c) for the file that had it before. */
static void vouch_for(const jn_plan *plan, uint32_t index)
{
    const jn_node *node = &plan->nodes[index];
    const bool is_new_successor =
        node->first_item != 0 && plan->items[node->first_item].is_successor && !jn_survives(node);
    const bool needs_proof = jn_may_be_new(node) || node->lost_until != 0 || is_new_successor;

    if (!needs_proof || node->slot == 0 || jn_is_foreign(node) || jn_is_appended(node)) {
        return;
    }
    put_slot(plan, node->slot, JN_SEEN, 0, node->id);
    if (S_ISREG(node->state.mode)) {
        const uint32_t flags = JN_SETTLED | (jn_survives(node) ? 0 : JN_BORN);

        (void)put(plan, jn_entry_of(JN_CHANGE, flags, node->id, &node->state), NULL, 0);
    }
}

/* Whether a wrong slot gets its target by a rename that can replace a file in it. */
static bool is_replaceable(const jn_plan *plan, const jn_slot *slot)
{
    const jn_node *target = &plan->nodes[slot->target];
    const bool is_existing_file = target->state.mode != 0 && !S_ISDIR(target->state.mode);

    if (slot->target == 0 || !is_existing_file) {
        return false;
    }
    return jn_survives(target) && jn_survives(&plan->nodes[slot->parent]);
}

/* Where ids are made from paths (JN_BY_PATH), a wrong occupant is removed where it is, since a move
 * would change the ids in it. No such node is needed elsewhere. */
static bool is_removed_in_place(const jn_plan *plan, uint32_t at)
{
    const jn_slot *slot = &plan->slots[at];
    const jn_node *node = &plan->nodes[slot->occupant];

    return is_wrong(slot) && slot->occupant != 0 && jn_is_by_path(plan, node) && !jn_is_foreign(node);
}

/* A new directory keeps its name until it is removed, since others may put files into it at any
 * time. If they have, the removal fails and the directory stays. */
static bool holds_new_directory(const jn_plan *plan, uint32_t at)
{
    return is_wrong(&plan->slots[at]) && plan->slots[at].occupant != 0 && jn_may_stay(plan, plan->slots[at].occupant);
}

/* Logs the JN_ALIAS entries of the nodes that this plan has given other ids. */
static void put_adoptions(jn_plan *plan)
{
    for (size_t i = 0; i < plan->adoption_count; i++) {
        (void)put(plan, plan->adoptions[i], NULL, 0);
    }
    plan->adoption_count = 0;
}

bool jn_plan_adopt(jn_plan *plan, const jn_log *log)
{
    plan->log = log;
    put_adoptions(plan);
    return commit(plan, true);
}

/* An occupant moves aside if it is needed elsewhere, is foreign, or is a directory, which may hold
 * nodes that are needed. Any other is simply removed or replaced. */
static bool add_spares(jn_plan *plan, uint32_t at, spares *beside)
{
    const jn_node *node = &plan->nodes[plan->slots[at].occupant];
    const bool is_foreign = jn_is_foreign(node) && !jn_survives(node);
    const bool leaves =
        plan->slots[at].occupant != 0 && !is_removed_in_place(plan, at) && !holds_new_directory(plan, at);

    if (leaves && (jn_is_target(node) || is_foreign || S_ISDIR(node->state.mode))) {
        beside->aside = add_slot_beside(plan, at, is_foreign);
        if (beside->aside == 0) {
            return false;
        }
    }
    if (is_replaceable(plan, &plan->slots[at])) {
        beside->staging = add_slot_beside(plan, at, false);
        return beside->staging != 0;
    }
    return true;
}

/* Logs, with one sync, all that a later plan must know to recognise the coming steps. It then gives
 * the undo the permissions that it lacks. `slots` is the number of slots without the spare ones. */
static bool announce(jn_plan *plan, uint32_t slots, spares *beside)
{
    for (uint32_t i = 1; i <= plan->node_count; i++) {
        jn_node *node = &plan->nodes[i];

        spread_foreign(plan, i);
        if (node->old_inode != 0 && jn_survives(node)) {
            (void)put(plan, jn_separation_of(node), NULL, 0);
        }
        vouch_for(plan, i);
        if (missing_permissions(plan, node) != 0 && !node->has_mode) {
            node->has_mode = true;
            node->mode = node->state.mode & 07777;
            (void)put(plan, (jn_entry){.kind = JN_MODE, .node = node->id, .mode = node->mode}, NULL, 0);
        }
    }
    for (uint32_t at = 1; at <= slots; at++) {
        if (is_wrong(&plan->slots[at]) && !add_spares(plan, at, &beside[at])) {
            return false;
        }
    }
    bool ok = commit(plan, true);

    for (uint32_t i = 1; ok && i <= plan->node_count; i++) {
        const uint32_t missing = missing_permissions(plan, &plan->nodes[i]);

        ok = missing == 0 || set_mode(plan, i, (plan->nodes[i].state.mode & 07777) | missing);
    }
    return ok;
}

/* A removed file cannot be linked back if a moved run has taken the journal's link to another
 * mount, or if the directory is of another quota project. A copy can stand for the file unless that
 * would split it from other names. */
static bool may_copy_back(const jn_node *node)
{
    return S_ISREG(node->state.mode) && node->state.links <= node->names;
}

/* Copies a file to `goal`, which the node then adopts. Returns 0 or an errno. */
static int copy_back(jn_plan *plan, uint32_t index, const char *source, const char *goal)
{
    const jn_files *files = plan->files;
    jn_node *node = &plan->nodes[index];
    int failure = files->make(files->context, goal, S_IFREG | 0600, NULL);
    size_t got = 1;

    for (uint64_t offset = 0; failure == 0 && got > 0; offset += got) {
        failure = files->read(files->context, source, offset, plan->buffer, plan->sample, &got);
        if (failure == 0) {
            failure = files->write(files->context, goal, offset, plan->buffer, got);
        }
    }
    if (failure == 0) {
        failure = jn_copy_attributes(plan, source, goal);
    }
    if (failure == 0) {
        failure = files->set_time(files->context, goal, node->state.mtime);
    }
    if (failure == 0) {
        failure = files->sync(files->context, goal);
    }
    if (failure == 0) {
        failure = files->set_mode(files->context, goal, node->state.mode & 07777);
    }
    if (failure == 0) {
        failure = files->look(files->context, goal, true, &node->state);
    }
    if (failure == 0 && jn_add_adoption(plan, node->id, (jn_id){node->id.volume, node->state.inode}, 0)) {
        put_adoptions(plan);
    }
    return failure;
}

/* Gives a node the name of the slot `to`: by a rename from the slot `from`, or by a hard link if
 * that is 0. */
static bool move(jn_plan *plan, uint32_t index, uint32_t from, uint32_t to)
{
    const jn_files *files = plan->files;

    CAIRN_ASSERT(index != 0 && to != 0);
    if (!commit(plan, false)) {
        return false;
    }
    char *source = from != 0 ? jn_slot_path(plan, from) : jn_node_path(plan, index);
    char *goal = jn_slot_path(plan, to);
    int failure = 0;

    if (source == NULL || goal == NULL) {
        failure = ENOMEM;
    } else if (plan->slots[to].occupant != 0) {
        failure = files->replace(files->context, source, goal);
    } else if (from != 0) {
        failure = files->rename(files->context, source, goal);
    } else {
        failure = files->link(files->context, source, goal);
    }
    if (failure == EXDEV && from == 0 && may_copy_back(&plan->nodes[index])) {
        failure = copy_back(plan, index, source, goal);
    }
    if (from != 0) {
        plan->slots[from].occupant = 0;
    }
    plan->slots[to].occupant = index;
    plan->nodes[index].slot = to;
    free(source);
    return jn_end_step(plan, failure, "restore the name", goal);
}

/* Removes what a slot holds. A new directory in which others have files stays instead. */
static bool empty(jn_plan *plan, uint32_t at)
{
    CAIRN_ASSERT(plan->slots[at].is_changed); /* no other name is the undo's to remove */
    if (!commit(plan, false)) {
        return false;
    }
    char *path = jn_slot_path(plan, at);
    const int failure = path == NULL ? ENOMEM : plan->files->remove(plan->files->context, path);

    if (failure == ENOTEMPTY && holds_new_directory(plan, at)) {
        free(path);
        return jn_leave_directory(plan, plan->slots[at].occupant);
    }
    jn_node *node = &plan->nodes[plan->slots[at].occupant];

    if (node->slot == at && node->path != NULL) { /* the journal's link still leads to it */
        node->slot = 0;
    }
    plan->slots[at].occupant = 0;
    return jn_end_step(plan, failure, "remove", path);
}

/* Creates a node anew in its slot. It is empty at first, and its new id is durable before anything
 * is put into it. */
static bool recreate(jn_plan *plan, uint32_t index, uint32_t at)
{
    const jn_files *files = plan->files;
    jn_node *node = &plan->nodes[index];
    const uint32_t type = jn_type(node->id);

    CAIRN_ASSERT(jn_survives(node) && node->state.mode == 0);
    put_slot(plan, at, JN_NAME, JN_CREATES, (jn_id){0});
    if (!commit(plan, true)) {
        return false;
    }
    char *path = jn_slot_path(plan, at);
    int failure = path == NULL ? ENOMEM : files->make(files->context, path, type | 0700, node->link_text);

    if (failure == 0) {
        failure = files->look(files->context, path, true, &node->state);
    }
    if (failure == 0 && (node->state.mode & S_IFMT) != type) {
        failure = ENOENT;
    }
    if (!jn_end_step(plan, failure, "create", path)) {
        return false;
    }
    const jn_slot *slot = &plan->slots[at];
    const jn_id id =
        jn_id_in(files, jn_volume_flags(plan, node), plan->nodes[slot->parent].id, slot->name, &node->state);

    if (!jn_is_by_path(plan, node)) { /* otherwise the next plan creates it once more */
        const jn_entry alias = {
            .kind = JN_ALIAS, .flags = jn_is_freed(node) ? JN_FREES : 0, .node = node->id, .parent = id};

        (void)put(plan, alias, plan->items[node->root_item].text, 0);
    }
    if (type == S_IFREG) {
        (void)put(plan, (jn_entry){.kind = JN_CHANGE, .flags = JN_UNTIMED, .node = id}, NULL, 0);
    }
    put_slot(plan, at, JN_SEEN, JN_CREATES, id);
    plan->slots[at].occupant = index;
    node->slot = at;
    if (!jn_swap_ids(plan, node->id, id)) {
        return false;
    }
    return commit(plan, true);
}

/* Gives a slot the node that the snapshot has there. A link is made under the spare name `staging`
 * and then renamed, so that the name is never missing, even if the link fails. GlusterFS needs that
 * too, since it refuses to link a file to a name from which a rename has removed it. */
static bool fill(jn_plan *plan, uint32_t at, uint32_t staging)
{
    const jn_slot *slot = &plan->slots[at];
    const uint32_t index = slot->is_changed ? slot->target : slot->occupant;
    jn_node *node = &plan->nodes[index];

    if (index == 0 || !jn_survives(node)) {
        return true;
    }
    if (slot->occupant == index) {
        node->slot = at;
        return true;
    }
    if (node->state.mode == 0) {
        return recreate(plan, index, at);
    }
    if (node->slot != 0 && plan->slots[node->slot].is_aside) {
        return move(plan, index, node->slot, at);
    }
    if (staging != 0 && !move(plan, index, 0, staging)) {
        return false;
    }
    return move(plan, index, staging, at);
}

static uint32_t depth_of(const jn_plan *plan, uint32_t slot)
{
    uint32_t depth = 0;

    for (; slot != 0; slot = plan->nodes[plan->slots[slot].parent].slot) {
        depth++;
    }
    return depth;
}

/* Whether a slot holds something that is to be removed last: a new directory, or in a spare slot
 * what is neither foreign nor the only name of a survivor. */
static bool is_left_over(const jn_plan *plan, uint32_t at)
{
    const jn_slot *slot = &plan->slots[at];
    const jn_node *node = &plan->nodes[slot->occupant];

    if (holds_new_directory(plan, at)) {
        return true;
    }
    if (!slot->is_aside || slot->occupant == 0) {
        return false;
    }
    if (jn_survives(node)) {
        return node->slot != at || node->path != NULL;
    }
    return !jn_is_foreign(node);
}

/* Empties the chosen slots, the deepest first. */
static bool clean(jn_plan *plan, bool (*is_chosen)(const jn_plan *plan, uint32_t at))
{
    uint64_t *left = calloc((size_t)plan->slot_count + 1, sizeof *left); /* depths and slots */
    size_t count = 0;
    bool ok = true;

    if (left == NULL) {
        return jn_no_memory(plan);
    }
    for (uint32_t at = 1; at <= plan->slot_count; at++) {
        if (is_chosen(plan, at)) {
            left[count++] = ((uint64_t)depth_of(plan, at) << 32) | at;
        }
    }
    qsort(left, count, sizeof *left, cairn_descending_u64);
    for (size_t i = 0; ok && i < count; i++) {
        ok = empty(plan, (uint32_t)left[i]);
    }
    free(left);
    return ok;
}

/* The job's processes are gone, so a socket that is still open is that of another program. */
static bool has_stale_socket(jn_plan *plan, uint32_t at)
{
    char *path = plan->slots[at].has_socket && plan->files->is_stale_socket != NULL ? jn_slot_path(plan, at) : NULL;
    const bool is_stale = path != NULL && plan->files->is_stale_socket(path);

    free(path);
    return is_stale;
}

/* Takes out of a slot what the snapshot does not have there, unless a later step does. */
static bool vacate(jn_plan *plan, uint32_t at, spares beside)
{
    const uint32_t occupant = plan->slots[at].occupant;
    bool ok = true;

    if (plan->slots[at].is_changed && has_stale_socket(plan, at)) {
        return empty(plan, at);
    }
    if (!is_wrong(&plan->slots[at]) || occupant == 0 || holds_new_directory(plan, at)) {
        return true;
    }
    if (beside.aside != 0) {
        ok = move(plan, occupant, at, beside.aside);
    } else if (beside.staging == 0) {
        ok = empty(plan, at);
    }
    if (plan->nodes[occupant].slot == at) {
        plan->nodes[occupant].slot = 0;
    }
    return ok;
}

/* The first `slots` slots are those of the entries, and the spare ones come after them. */
static bool rearrange(jn_plan *plan, uint32_t slots, spares *beside)
{
    if (!announce(plan, slots, beside)) {
        return false;
    }
    if (!clean(plan, is_removed_in_place)) {
        return false;
    }
    for (uint32_t at = 1; at <= slots; at++) {
        if (!vacate(plan, at, beside[at])) {
            return false;
        }
        jn_count_step(plan);
    }
    for (uint32_t i = 0; i < plan->order_count; i++) {
        for (uint32_t at = plan->nodes[plan->order[i]].first_slot; at != 0; at = plan->slots[at].next) {
            if (at > slots) {
                continue;
            }
            if (!fill(plan, at, beside[at].staging)) {
                return false;
            }
            jn_count_step(plan);
        }
    }
    return clean(plan, is_left_over);
}

static bool restore_names(jn_plan *plan)
{
    spares *beside = calloc((size_t)plan->slot_count + 1, sizeof *beside);
    const bool ok = beside != NULL ? rearrange(plan, plan->slot_count, beside) : jn_no_memory(plan);

    free(beside);
    return ok;
}

/* Returns false if the journal has failed. An error of the file itself goes to *failure. Zeros
 * behind the file's former end are not written, since the resize has made them. */
static bool write_pieces(jn_plan *plan, const jn_node *node, const char *path, int *failure)
{
    const jn_files *files = plan->files;

    for (size_t i = 0; *failure == 0 && i < node->piece_count; i++) {
        const jn_piece *piece = &node->pieces[i];
        const char *data = jn_read_piece(plan, piece);

        if (data == NULL || !commit(plan, false)) {
            return false;
        }
        jn_count_step(plan);
        if ((plan->items[piece->item].entry.flags & JN_HOLE) != 0) {
            *failure = files->clear(files->context, path, piece->range);
        } else if (piece->range.from < node->state.size || (plan->items[piece->item].entry.flags & JN_ZEROS) == 0) {
            *failure = files->write(files->context, path, piece->range.from, data, piece->range.to - piece->range.from);
        }
    }
    return true;
}

/* The step is logged before it begins, and that entry is replaced by the result afterwards. */
static bool restore_contents(jn_plan *plan, uint32_t index)
{
    const jn_files *files = plan->files;
    jn_node *node = &plan->nodes[index];
    const jn_entry step = {
        .kind = JN_CHANGE, .flags = JN_UNTIMED, .node = node->id, .offset = node->size, .size = node->state.size};
    const uint64_t log_offset = put(plan, step, NULL, 0);
    char *path = jn_node_path(plan, index);
    bool ok = commit(plan, false);
    int failure = path == NULL ? ENOMEM : 0;
    jn_state state = {0};

    if (ok && failure == 0 && node->state.size != node->size) {
        failure = files->resize(files->context, path, node->size);
    }
    ok = ok && write_pieces(plan, node, path, &failure);
    if (ok && failure == 0) {
        failure = jn_restore_reserved(plan, node, path);
    }
    if (ok && failure == 0) {
        failure = files->set_time(files->context, path, node->mtime);
        if (failure == 0 || failure == EPERM) { /* only a file's owner may set its time */
            failure = files->look(files->context, path, true, &state);
        }
    }
    if (ok && failure == 0) {
        (void)put(plan, jn_entry_of(JN_CHANGE, JN_SETTLED, node->id, &state), NULL, log_offset);
    }
    return jn_end_step(plan, ok ? failure : 0, "restore the contents", path) && ok;
}

static bool sync_node(jn_plan *plan, uint32_t index)
{
    char *path = jn_node_path(plan, index);

    return jn_end_step(plan, path == NULL ? ENOMEM : plan->files->sync(plan->files->context, path), "sync", path);
}

/* Shortens or removes a file that other jobs may append to. If one has done so since the check, the
 * file stays after all. A file that cannot be written yet is left to the later steps. */
static bool cut_back(jn_plan *plan, uint32_t index)
{
    const jn_files *files = plan->files;
    jn_node *node = &plan->nodes[index];
    const uint64_t size = jn_survives(node) ? node->size : 0;
    const jn_entry step = {
        .kind = JN_CHANGE, .flags = JN_UNTIMED, .node = node->id, .offset = size, .size = node->state.size};
    const uint64_t log_offset = put(plan, step, NULL, 0);

    if (!commit(plan, false)) {
        return false;
    }
    char *path = jn_node_path(plan, index);
    const uint64_t goal = jn_survives(node) ? size : JN_END;
    int failure = path == NULL ? ENOMEM : files->cut_back(files->context, path, &node->state, goal);

    if (failure == EAGAIN) {
        failure = files->look(files->context, path, true, &node->state);
        if (!jn_end_step(plan, failure, "examine", path)) {
            return false;
        }
        return jn_leave_appended(plan, index);
    }
    if (failure == 0 && jn_survives(node)) {
        failure = files->look(files->context, path, true, &node->state);
    }
    if (failure == 0) {
        /* What others append from now on is not for the later steps to cut off. */
        node->state.size = size;
        (void)put(plan, jn_entry_of(JN_CHANGE, JN_SETTLED, node->id, &node->state), NULL, log_offset);
    }
    if (failure == 0 && !jn_survives(node)) {
        plan->slots[node->slot].occupant = 0;
        node->slot = node->state.mode = 0;
    }
    return jn_end_step(plan, failure == EACCES ? 0 : failure, "take back the appended bytes", path);
}

static bool cut_back_all(jn_plan *plan)
{
    bool ok = true;

    put_adoptions(plan);
    for (uint32_t i = 1; ok && i <= plan->node_count; i++) {
        const jn_node *node = &plan->nodes[i];
        const bool has_tail = !jn_survives(node) || (node->has_size && node->state.size > node->size);

        if (node->sharing == JN_SHARING_APPENDED && !jn_is_foreign(node) && has_tail) {
            ok = cut_back(plan, i);
        }
        jn_count_step(plan);
    }
    return ok;
}

/* Syncs and logs what stays for other jobs (ahead.h), since the program will not write it again. */
static bool record_ahead(jn_plan *plan)
{
    bool ok = true;

    for (uint32_t i = 1; ok && i <= plan->node_count; i++) {
        ok = !jn_stays(&plan->nodes[i]) || sync_node(plan, i);
    }
    if (!ok) {
        return false;
    }
    const bool has_entries = jn_ahead_put(&plan->ahead, plan->log);

    return !has_entries || commit(plan, true);
}

/* Files that shrink come first, in case the disk is full. */
static bool restore_all_contents(jn_plan *plan)
{
    for (int pass = 0; pass < 2; pass++) {
        for (uint32_t i = 0; i < plan->order_count; i++) {
            const jn_node *node = &plan->nodes[plan->order[i]];
            const bool is_due = (node->state.size > node->size) == (pass == 0);

            if (is_due && node->has_size && !restore_contents(plan, plan->order[i])) {
                return false;
            }
            jn_count_step(plan);
        }
    }
    return true;
}

/* Sets *mode to the mode that this leaves. With `force`, what cannot be set is left out. */
static bool restore_attributes(jn_plan *plan, uint32_t index, uint32_t *mode)
{
    if (!commit(plan, false)) {
        return false;
    }
    char *path = jn_node_path(plan, index);
    int failure = path == NULL ? ENOMEM : jn_restore_attributes(plan, &plan->nodes[index], path);
    jn_state state = {0};

    if (path != NULL && (failure == 0 || plan->force)) {
        failure = plan->files->look(plan->files->context, path, true, &state);
    }
    *mode = state.mode;
    return jn_end_step(plan, failure, "restore the attributes", path);
}

static bool restore_mode(jn_plan *plan, uint32_t index)
{
    const jn_node *node = &plan->nodes[index];
    uint32_t present = node->state.mode;

    if (!node->has_mode) {
        return true;
    }
    if (jn_attribute_bytes(plan, node) > 0 && !restore_attributes(plan, index, &present)) {
        return false;
    }
    if (S_ISLNK(present) || (present == node->state.mode && (present & 07777) == node->mode)) {
        return true;
    }
    if (!commit(plan, false)) {
        return false;
    }
    return set_mode(plan, index, node->mode);
}

/* Goes from the bottom up, since a directory's old mode may shut the undo out. A node is synced
 * even if it was right: the job, or an interrupted undo, may not have synced it. */
static bool finish_nodes(jn_plan *plan)
{
    for (uint32_t i = plan->order_count; i-- > 0;) {
        const uint32_t index = plan->order[i];
        const jn_node *node = &plan->nodes[index];
        const bool is_restored = node->has_size || node->has_mode || node->has_changed_slot;

        if (!restore_mode(plan, index)) {
            return false;
        }
        if (is_restored && !sync_node(plan, index)) {
            return false;
        }
        jn_count_step(plan);
    }
    return true;
}

/* Begins the phase, with the number of calls of jn_count_step in this file as its length. */
static bool begin(jn_plan *plan)
{
    uint64_t steps = plan->node_count + (2 * (uint64_t)plan->slot_count);

    for (uint32_t i = 0; i < plan->order_count; i++) {
        steps += 3 + plan->nodes[plan->order[i]].piece_count;
    }
    jn_begin_phase(plan, JN_APPLYING, steps);
    return true;
}

bool jn_plan_apply(jn_plan *plan, const jn_log *log)
{
    static bool (*const steps[])(jn_plan *) = {jn_check_invariants,  begin,        cut_back_all, restore_names,
                                               restore_all_contents, finish_nodes, record_ahead};

    plan->log = log;
    for (size_t i = 0; i < CAIRN_COUNT_OF(steps); i++) {
        if (!steps[i](plan)) {
            return false;
        }
    }
    return true;
}

/* JN_APPEND if the snapshot has the file open only for appending. */
static uint32_t guarded_use(const jn_plan *plan, const jn_node *node)
{
    uint32_t flags = JN_APPEND;

    for (uint32_t at = node->first_item; at != 0; at = plan->items[at].next) {
        const jn_item *item = &plan->items[at];

        if ((item->entry.flags & (JN_GUARD | JN_LINKED)) == JN_GUARD &&
            plan->sources[item->source].attempt == plan->attempt) {
            flags &= item->entry.flags;
        }
    }
    return flags;
}

bool jn_plan_guard(jn_plan *plan, jn_recorder *recorder)
{
    bool ok = true;

    for (uint32_t i = 0; ok && i < plan->order_count; i++) {
        const jn_node *node = &plan->nodes[plan->order[i]];

        if (node->is_guarded && node->slot != 0) {
            char *path = jn_node_path(plan, plan->order[i]);
            const uint32_t flags = JN_STILL | guarded_use(plan, node);

            ok = jn_end_step(plan, path == NULL ? ENOMEM : jn_note_guard(recorder, path, flags), "examine", path);
        }
    }
    return ok;
}
