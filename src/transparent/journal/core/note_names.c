/* What the recorder (recorder.h) writes about names, modes and attributes.
 *
 * Before a call changes a slot, a JN_NAME says what the slot holds. A node that loses its name is
 * preserved first: by a hard link in the journal's directory, or else by a copy. For example, a
 * rename of `tmp` over `state` leaves these entries:
 *
 *   JN_KEPT  the old `state` has a link in the journal
 *   JN_FILE  a guard, by which the undo notices a later change of that file
 *   JN_NAME  `state` holds the old file, and gets the inode of `tmp`
 *   JN_NAME  `tmp` holds that inode
 *
 * A creation has a JN_NAME before the call, and a JN_SEEN with the new node after it. The undo
 * empties only slots that have a JN_NAME. It never lists a directory to find the job's files, since
 * other jobs may have created theirs there. So the first JN_NAME of a slot is synced before its
 * call. The exception is a directory that the rank has made, where one sync serves for all new
 * names (unrecorded.c).
 *
 * A file is *born* if this rank has created it since the cut, so that no snapshot has it.
 * JN_REMOVES marks the loss of a name for which the node was copied, and JN_FREES says that it was
 * the last. On a volume with JN_BY_PATH inodes mean nothing, and ids are made from paths. */
#include "transparent/journal/core/recorder.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

/* A slot, with what has just been found in it. */
typedef struct slot {
    const char *path;
    jn_id parent, node;
    jn_state state, directory;
    uint32_t flags;    /* of the volume */
    bool is_exclusive; /* the rank has created this file with O_EXCL */
    uint32_t new_type; /* of a creation */
} slot;

/* The length of the directory's part of a path, which is 1 for "/". */
static size_t directory_length(const char *path)
{
    return jn_max((size_t)(jn_base(path) - path) - 1, 1);
}

/* The record of the slot's directory, if it has one under this very path. */
static jn_known *known_directory(jn_recorder *recorder, const slot *found)
{
    jn_known *known = jn_know(recorder, NULL, &found->directory, found->parent, 0);
    const size_t length = directory_length(found->path);

    if (known == NULL || strlen(known->path) != length) {
        return NULL;
    }
    return memcmp(known->path, found->path, length) == 0 ? known : NULL;
}

/* Finds the ids of a slot's directory and node, and records the slots that lead to the directory. A
 * directory that is known has those entries already. */
static int locate(jn_recorder *recorder, const jn_spot *spot, slot *found)
{
    *found = (slot){.path = spot->path, .state = spot->state, .directory = spot->directory};
    jn_review_known(recorder, spot->path, &spot->state);
    const jn_known *known = known_directory(recorder, found);
    const int failure = known != NULL ? 0 : jn_find_parent(recorder, spot->path, true, &found->parent, &found->flags);

    if (known != NULL) {
        found->parent = known->id;
        found->flags = (known->is_remote ? JN_REMOTE : 0U) | (known->is_by_path ? JN_BY_PATH : 0U) |
                       (known->is_in_memory ? JN_IN_MEMORY : 0U);
    }
    found->node = jn_id_in(recorder->files, found->flags, found->parent, jn_base(spot->path), &found->state);
    if (failure != 0) {
        return failure;
    }
    /* Another rank may have replaced the directory since the driver has looked at it. */
    const bool is_replaced = (found->flags & JN_BY_PATH) == 0 && found->parent.inode != spot->directory.inode;

    return is_replaced ? ESTALE : 0;
}

/* Like `locate`, but looks at the path itself. */
static int examine(jn_recorder *recorder, const char *path, slot *found)
{
    jn_spot spot;
    const int failure = jn_look_at_spot(recorder->files, path, &spot);

    *found = (slot){.path = path};
    return failure != 0 ? failure : locate(recorder, &spot, found);
}

static bool is_by_path(const slot *found)
{
    return (found->flags & JN_BY_PATH) != 0;
}

static jn_known *know(jn_recorder *recorder, const slot *found)
{
    return jn_know(recorder, found->path, &found->state, found->node, found->flags);
}

/* Makes the slot's directory known, so that it is synced. Returns NULL if there is no memory. */
static jn_known *know_parent(jn_recorder *recorder, const slot *found)
{
    jn_known *known = known_directory(recorder, found);
    char *path = known == NULL ? jn_copy(found->path) : NULL;

    if (path != NULL) {
        path[directory_length(path)] = '\0';
        known = jn_know(recorder, path, &found->directory, found->parent, found->flags);
    }
    free(path);
    return known;
}

static bool stop_at_name(void *is_empty, const char *name)
{
    (void)name;
    *(bool *)is_empty = false;
    return false;
}

/* The time of an empty directory or a lock file that is about to be removed, and else 0. It tells
 * one that is still there from another job's with its name and inode. */
static int64_t time_of_lock(const jn_files *files, const slot *found, bool is_exclusive)
{
    jn_state state = {0};
    bool is_lock = is_exclusive || S_ISDIR(found->state.mode);

    if (!is_lock || is_by_path(found)) {
        return 0;
    }
    if (!is_exclusive && files->list(files->context, found->path, stop_at_name, &is_lock) != 0) {
        return 0;
    }
    return is_lock && files->look(files->context, found->path, true, &state) == 0 ? state.mtime : 0;
}

/* Writes a JN_NAME. `incoming` is the inode that a rename or link brings into the slot, or 0.
 *
 * Only a slot's first entry says what it held at the cut, so that one must be durable. It is also
 * the only proof that a new name is the job's. Files in a host's memory are exempt, since they do
 * not outlive the host that loses their entries. There only the first new name in a directory is
 * synced, so that the undo can warn if just the journal's storage has failed. */
static int note_slot(jn_recorder *recorder, const slot *found, uint32_t flags, uint64_t incoming)
{
    const char *name = jn_base(found->path);
    const uint64_t key = jn_slot_key(recorder, found->parent, name);
    jn_entry entry = {
        .kind = JN_NAME, .flags = flags, .node = found->node, .parent = found->parent, .digest = incoming};

    entry.mode = (flags & JN_CREATES) != 0 ? found->new_type : 0;
    if (is_by_path(found) && found->state.mode != 0) {
        entry.flags |= JN_BY_PATH;
        entry.mode = found->state.mode;
        entry.size = found->state.size;
    }
    if ((flags & JN_FREES) != 0 && incoming == 0) {
        entry.mtime = time_of_lock(recorder->files, found, found->is_exclusive);
    }
    /* What arrives within a moved directory has no `directory`, and is synced with that move. */
    jn_known *parent = found->directory.mode != 0 ? know_parent(recorder, found) : &(jn_known){0};

    if (parent == NULL) {
        return ENOMEM;
    }
    const bool is_in_own = parent->is_made && found->state.mode == 0;

    entry.flags |= is_in_own ? JN_OMITTED : 0;
    recorder->name_log_offset = jn_put(recorder, entry, name, strlen(name));
    recorder->name_directory = is_in_own ? (uint32_t)(parent - recorder->known) + 1 : 0;
    const bool is_first = jn_table_get(&recorder->slots, key, found->parent.inode) == 0;
    const bool goes_with_host = parent->is_in_memory && parent->has_new_name && found->state.mode == 0;

    recorder->must_sync |= (is_in_own ? !parent->is_opened : is_first && !goes_with_host) || (flags & JN_APPEND) != 0;
    parent->is_opened |= is_in_own;
    parent->has_new_name |= found->state.mode == 0;
    /* Others may take a lock that the job removes, so the job's next entry for it is a first
     * one. */
    return jn_table_set(&recorder->slots, key, found->parent.inode, entry.mtime == 0) ? 0 : ENOMEM;
}

/* Reads one attribute, or with NULL all, into the recorder's buffer. */
static int read_attributes(jn_recorder *recorder, const char *access, const char *name, size_t *bytes)
{
    const jn_files *files = recorder->files;

    if (jn_buffer_of(recorder) == NULL) {
        return ENOMEM;
    }
    return files->read_attributes(files->context, access, name, recorder->buffer, recorder->limits.sample, bytes);
}

/* Saves the mode and all attributes of a node that is about to be removed. */
static int copy_attributes(jn_recorder *recorder, const slot *found, jn_known *known)
{
    const bool is_due = recorder->files->read_attributes != NULL && !known->is_born && !known->has_all;
    size_t bytes = 0;
    const int failure = is_due ? read_attributes(recorder, found->path, NULL, &bytes) : 0;

    if (failure == 0 && (is_due || !known->has_mode)) {
        jn_put_mode(recorder, known, found->state.mode, JN_REMOVES, bytes);
        known->has_all = is_due;
    }
    return failure;
}

/* Saves the target of a symbolic link. */
static int copy_target(jn_recorder *recorder, const slot *found)
{
    char target[4096];
    size_t bytes;
    const int failure = recorder->files->read(recorder->files->context, found->path, 0, target, sizeof target, &bytes);

    if (failure == 0) {
        jn_put(recorder, (jn_entry){.kind = JN_BYTES, .node = found->node, .length = bytes}, target, bytes);
    }
    return failure;
}

/* Saves what the undo needs to create a node anew. The records in recorder->known may move. */
static int copy_node(jn_recorder *recorder, const slot *found, jn_known *known)
{
    int failure = copy_attributes(recorder, found, known);

    if (failure != 0) {
        return failure;
    }
    if (S_ISLNK(found->state.mode)) {
        return copy_target(recorder, found);
    }
    if (!S_ISREG(found->state.mode)) {
        return 0;
    }
    if (known->is_born) {
        if (!known->is_touched) { /* in case it is an old empty file that was moved here */
            jn_put(recorder, jn_entry_of(JN_FILE, 0, found->node, &found->state), NULL, 0);
        }
        return 0;
    }
    const jn_target target = {.path = found->path, .access = found->path, .state = found->state};
    uint32_t file;

    failure = jn_note_change(recorder, &target, (jn_entry){.flags = JN_REMOVES, .length = JN_END}, &file);
    if (failure == 0) {
        jn_finish(recorder, file, JN_UNKNOWN);
    }
    return failure;
}

/* A symbolic link or a FIFO is cheap to make anew, but that would part it from its other names. */
static bool is_worth_linking(const jn_state *state)
{
    return S_ISREG(state->mode) || (state->links > 1 && !S_ISDIR(state->mode) && !S_ISSOCK(state->mode));
}

/* Keeps a node that is about to lose a name: by a hard link if possible, and else by a copy. Sets
 * the flags of its JN_NAME entry. If the node `stays`, its inode does not become free. */
static int preserve(jn_recorder *recorder, const slot *found, bool stays, uint32_t *flags)
{
    const jn_log *log = recorder->log;
    const bool is_regular = S_ISREG(found->state.mode);
    jn_known *known = know(recorder, found);

    if (known == NULL) {
        return ENOMEM;
    }
    const size_t index = (size_t)(known - recorder->known);
    const char *kept = NULL;

    if (is_worth_linking(&found->state) && !known->is_born && !is_by_path(found)) {
        kept = log->keep(log->context, found->path, found->state.inode);
    }
    recorder->must_sync |= !known->is_born;
    if (kept != NULL) {
        jn_put(recorder, (jn_entry){.kind = JN_KEPT, .node = found->node}, NULL, 0);
        if (is_regular && !known->is_touched && !known->is_kept) {
            jn_describe(recorder, kept, &found->state, found->node, JN_GUARD | JN_LINKED);
        }
        known->is_kept = true;
        return 0;
    }
    const int failure = copy_node(recorder, found, known);

    *flags = JN_REMOVES | (S_ISDIR(found->state.mode) || found->state.links <= 1 ? JN_FREES : 0);
    recorder->known[index].needs_name = true;
    if (is_by_path(found) && (stays || (*flags & JN_FREES) == 0)) {
        jn_renew(&recorder->known[index], found->node);
        return failure;
    }
    if ((*flags & JN_FREES) != 0 && !stays) { /* the next node with this inode is another one */
        recorder->known[index].is_removed = true;
        if (!jn_table_set(&recorder->by_inode, found->state.device, found->state.inode, 0)) {
            return ENOMEM;
        }
    }
    return failure;
}

/* Records a slot that is about to lose what it holds, if anything, and preserves that. */
static int note_loss(jn_recorder *recorder, const slot *found, uint64_t incoming)
{
    uint32_t flags = 0;
    const int failure = found->state.mode != 0 ? preserve(recorder, found, false, &flags) : 0;

    return failure != 0 ? failure : note_slot(recorder, found, flags, incoming);
}

static uint32_t flags_of(const jn_creation *creation)
{
    return JN_CREATES | (creation->truncates ? JN_RESIZE : 0U) | (creation->appends ? JN_APPEND : 0U);
}

int jn_note_create(jn_recorder *recorder, const jn_spot *spot, jn_creation *creation)
{
    slot found;
    const int failure = locate(recorder, spot, &found);

    creation->parent = found.parent;
    found.new_type = creation->type;
    return failure != 0 ? failure : note_slot(recorder, &found, flags_of(creation), 0);
}

/* Syncs the entry of a creation, and withdraws it with ESTALE if the slot was filled meanwhile. A
 * failure of the log is not returned. It lasts, so the driver's jn_commit meets it again. */
int jn_confirm_create(jn_recorder *recorder, const char *path, const jn_creation *creation)
{
    const jn_files *files = recorder->files;
    const jn_log *log = recorder->log;
    const char *name = jn_base(path);
    jn_state state;

    if (!recorder->must_sync || jn_commit(recorder) != 0 || files->look(files->context, path, true, &state) != 0 ||
        state.mode == 0) {
        return 0;
    }
    const jn_entry withdrawn = {.kind = JN_RESERVED,
                                .stamp = log->stamp(log->context),
                                .parent = creation->parent,
                                .payload_bytes = (uint32_t)strlen(name)};

    (void)log->put(log->context, &withdrawn, name, recorder->name_log_offset);
    (void)log->commit(log->context, true);
    if (recorder->name_directory != 0) { /* it is not the rank's alone */
        recorder->known[recorder->name_directory - 1].is_made = false;
    }
    if (!jn_table_set(&recorder->slots, jn_slot_key(recorder, creation->parent, name), creation->parent.inode, 0)) {
        return ENOMEM;
    }
    return ESTALE;
}

/* Records a node that a creation has left. Another job may have created the file at the same
 * moment and written to it, or another rank may have moved an old file there. So it is taken to be
 * born only if it is empty and has no other name. */
static int note_birth(jn_recorder *recorder, const slot *found, const jn_creation *creation)
{
    const bool is_regular = S_ISREG(found->state.mode);
    const bool is_born = is_regular && found->state.size == 0 && found->state.links <= 1;
    uint32_t flags = flags_of(creation);
    jn_known *known = know(recorder, found);

    if (known == NULL) {
        return ENOMEM;
    }
    if (known->is_touched && known->unfinished == 0 && found->state.size == 0) {
        jn_renew(known, found->node); /* another rank has removed the file that had this inode */
    }
    known->is_exclusive = creation->is_exclusive;
    known->is_born |= is_born;
    known->is_made = S_ISDIR(found->state.mode) && creation->type == S_IFDIR && !recorder->has_siblings &&
                     (found->flags & (JN_BY_PATH | JN_IN_MEMORY)) == 0;
    known->is_opened = false;
    known->was_made_appending = (flags & JN_APPEND) != 0;
    recorder->newborn = is_born ? found->state : (jn_state){0};
    if (is_regular && !known->is_touched) {
        flags |= JN_SETTLED | (is_born ? JN_BORN : 0);
        jn_put(recorder, jn_entry_of(JN_CHANGE, flags, found->node, &found->state), NULL, 0);
    }
    return 0;
}

/* Records what the slot holds after a creation has returned. */
int jn_created(jn_recorder *recorder, const char *path, const jn_creation *creation)
{
    const uint32_t flags = flags_of(creation);
    slot found;
    int failure = examine(recorder, path, &found);

    /* If the parent is another inode now, another rank has renamed the directory. */
    if (failure != 0 || found.parent.inode != creation->parent.inode) {
        return failure;
    }
    const jn_entry entry = {.kind = JN_SEEN, .flags = flags, .node = found.node, .parent = found.parent};

    /* This entry ends the doubt about the slot. It comes last, so that a crash cannot leave it
     * without the description of the new file. */
    failure = found.state.mode != 0 ? note_birth(recorder, &found, creation) : 0;
    jn_put(recorder, entry, jn_base(path), strlen(jn_base(path)));
    return failure;
}

int jn_note_remove(jn_recorder *recorder, const jn_spot *spot)
{
    slot found;
    const int failure = locate(recorder, spot, &found);
    const jn_known *known = jn_know(recorder, NULL, &spot->state, (jn_id){0}, 0);

    found.is_exclusive = known != NULL && known->is_exclusive;
    return failure != 0 || found.state.mode == 0 ? failure : note_loss(recorder, &found, 0);
}

/* Records the slot that a node leaves for the path `to`. The node needs no copy. But if a snapshot
 * has it, the entries must be durable, so that the undo finds it in its new slot. */
static int note_move(jn_recorder *recorder, const slot *found, const char *to, uint64_t incoming)
{
    if (S_ISSOCK(found->state.mode)) { /* the undo removes it there, and makes another here */
        return note_loss(recorder, found, incoming);
    }
    const jn_known *known = jn_know(recorder, NULL, &found->state, found->node, 0);

    recorder->must_sync |= known == NULL || !known->is_born;
    if (known != NULL && jn_know(recorder, to, &found->state, found->node, found->flags) == NULL) {
        return ENOMEM;
    }
    return note_slot(recorder, found, 0, incoming);
}

/* ---------------------------------------------------------------- moves with JN_BY_PATH
 *
 * No id follows a node to another name. So a move counts as the removal of all that is moved, which
 * the journal copies, and as the arrival of new nodes. */

/* What note_child needs for the names in a directory that is moved. */
typedef struct tree {
    jn_recorder *recorder;
    const slot *directory;
    const slot *goal; /* where they arrive, or NULL to record their departure */
    int failure;
} tree;

static bool note_child(void *argument, const char *name);

static int note_children(jn_recorder *recorder, const slot *found, const slot *goal)
{
    const jn_files *files = recorder->files;
    tree children = {recorder, found, goal, 0};
    const int failure =
        S_ISDIR(found->state.mode) ? files->list(files->context, found->path, note_child, &children) : 0;

    return failure != 0 ? failure : children.failure;
}

/* Records the removal of a node, and of all below it. */
static int note_departure(jn_recorder *recorder, const slot *found)
{
    uint32_t flags = 0;
    int failure = found->state.mode != 0 ? preserve(recorder, found, true, &flags) : 0;

    if (failure == 0) {
        failure = note_slot(recorder, found, flags, 0);
    }
    return failure != 0 ? failure : note_children(recorder, found, NULL);
}

/* Announces that the node in `found`, and all below it, will be in `goal`. The departure of what
 * that slot holds has been recorded before. */
static int note_arrival(jn_recorder *recorder, const slot *found, slot goal)
{
    goal.state = found->state;
    goal.node = (jn_id){0};
    const int failure = note_slot(recorder, &goal, 0, 0);

    goal.node = jn_id_in(recorder->files, goal.flags, goal.parent, jn_base(goal.path), &goal.state);
    return failure != 0 ? failure : note_children(recorder, found, &goal);
}

static int note_child_at(const tree *children, const char *from, const char *to)
{
    const slot *goal = children->goal;
    slot child;
    const int failure = examine(children->recorder, from, &child);

    if (failure != 0) {
        return failure;
    }
    if (child.state.mode == 0 || child.state.device != children->directory->state.device) {
        return 0; /* it is gone, or is a mount point */
    }
    if (goal == NULL) {
        return note_departure(children->recorder, &child);
    }
    return note_arrival(children->recorder, &child, (slot){.path = to, .parent = goal->node, .flags = goal->flags});
}

static bool note_child(void *argument, const char *name)
{
    tree *children = argument;
    const slot *goal = children->goal;
    char *from = jn_join(children->directory->path, name);
    char *to = goal != NULL ? jn_join(goal->path, name) : NULL;
    const bool has_paths = from != NULL && (goal == NULL || to != NULL);

    children->failure = has_paths ? note_child_at(children, from, to) : ENOMEM;
    free(from);
    free(to);
    return children->failure == 0;
}

static int note_rename_by_path(jn_recorder *recorder, const slot *source, const slot *goal, bool exchanges)
{
    const bool is_directory = S_ISDIR(goal->state.mode);
    int failure = exchanges || is_directory ? note_departure(recorder, goal) : note_loss(recorder, goal, 0);

    if (failure != 0) {
        return failure;
    }
    failure = note_departure(recorder, source);
    if (failure != 0) {
        return failure;
    }
    failure = note_arrival(recorder, source, *goal);
    return failure != 0 || !exchanges ? failure : note_arrival(recorder, goal, *source);
}

/* ---------------------------------------------------------------- renames, links and modes */

/* Whether a rename is going to fail, or to do nothing. */
static bool is_futile(const slot *source, const slot *goal, bool exchanges)
{
    const bool is_same_node = source->node.volume == goal->node.volume && source->node.inode == goal->node.inode;

    if (is_same_node || source->parent.volume != goal->parent.volume) {
        return true;
    }
    if (exchanges) {
        return goal->state.mode == 0;
    }
    return goal->state.mode != 0 && S_ISDIR(goal->state.mode) != S_ISDIR(source->state.mode);
}

int jn_note_rename(jn_recorder *recorder, const jn_spot *from, const jn_spot *to, bool exchanges)
{
    slot source;
    slot goal;
    int failure = locate(recorder, from, &source);

    if (failure != 0 || source.state.mode == 0) {
        return failure;
    }
    failure = locate(recorder, to, &goal);
    if (failure != 0 || is_futile(&source, &goal, exchanges)) {
        return failure;
    }
    if (is_by_path(&goal)) {
        return note_rename_by_path(recorder, &source, &goal, exchanges);
    }
    failure = exchanges ? note_move(recorder, &goal, from->path, source.node.inode)
                        : note_loss(recorder, &goal, source.node.inode);
    if (failure != 0) {
        return failure;
    }
    return note_move(recorder, &source, to->path, exchanges ? goal.node.inode : 0);
}

int jn_note_link(jn_recorder *recorder, const char *from, const jn_state *state, const char *to)
{
    slot source = {0};
    slot goal;
    int failure = examine(recorder, to, &goal);

    if (failure != 0 || goal.state.mode != 0) {
        return failure;
    }
    failure = from != NULL ? examine(recorder, from, &source) : 0;
    /* With JN_BY_PATH a write by the new name would change the old node unseen, so that is
     * copied. */
    if (failure == 0 && is_by_path(&goal)) {
        source.state = from != NULL ? source.state : *state;
        if (S_ISDIR(source.state.mode) || source.state.mode == 0) {
            return 0; /* the call fails */
        }
        failure = is_by_path(&source) ? note_departure(recorder, &source) : 0;
        return failure != 0 ? failure : note_arrival(recorder, &source, goal);
    }
    if (from != NULL) {
        const jn_known *known = jn_know(recorder, NULL, &source.state, source.node, 0);

        /* Another rank may change the file by its new name, and the undo must then know the old
         * one. Nor may the link pass for a new file whose entry is lost. */
        const jn_known *directory = known_directory(recorder, &goal);
        const bool needs_entry = !recorder->is_only_rank || (directory != NULL && directory->is_made);

        recorder->must_sync |= needs_entry && (known == NULL || !known->is_born);
        if (failure == 0) {
            failure = jn_see(recorder, source.parent, jn_base(from), source.node);
        }
    } else if (S_ISREG(state->mode)) {
        /* The file has no name. If a snapshot has it, then as a deleted one in its image. */
        const jn_entry entry = jn_entry_of(JN_CHANGE, JN_SETTLED | JN_BORN, jn_id_of(goal.parent, state), state);

        jn_put(recorder, entry, NULL, 0);
        failure = jn_know(recorder, to, state, entry.node, goal.flags) == NULL ? ENOMEM : 0;
    }
    return failure != 0 ? failure : note_slot(recorder, &goal, 0, source.node.inode);
}

/* Records that a removal, rename or link has failed, so that the name still holds `before`. With
 * JN_BY_PATH nothing is recorded. The node has given up its id, and the undo recognises it by the
 * description in its JN_NAME. */
int jn_note_unchanged(jn_recorder *recorder, const char *path, const jn_state *before)
{
    const jn_known *known = jn_know(recorder, NULL, before, (jn_id){0}, 0);
    slot found;

    /* A failed rename has given the node the path of its goal. Under its true path it would now
     * pass for a new file with a reused inode, and its changes would be forgotten. */
    if (known != NULL && !known->is_by_path && jn_know(recorder, path, before, known->id, 0) == NULL) {
        return ENOMEM;
    }
    const int failure = examine(recorder, path, &found);

    if (failure != 0 || is_by_path(&found)) {
        return failure;
    }
    const bool is_node = found.state.mode != 0 && !S_ISSOCK(found.state.mode);
    const bool is_announced =
        jn_table_get(&recorder->slots, jn_slot_key(recorder, found.parent, jn_base(path)), found.parent.inode) != 0;

    if (is_node && is_announced && found.state.inode == before->inode) {
        const jn_entry entry = {.kind = JN_SEEN, .node = found.node, .parent = found.parent};

        jn_put(recorder, entry, jn_base(path), strlen(jn_base(path)));
        /* `preserve` has given the node up, so a sync would not follow it to another name. */
        if (known == NULL && know(recorder, &found) == NULL) {
            return ENOMEM;
        }
    }
    return 0;
}

/* Saves a node that may get lost without a call of the job, by the entries of a failed removal. */
int jn_note_exposed(jn_recorder *recorder, const char *path)
{
    uint32_t flags = 0;
    slot found;
    int failure = examine(recorder, path, &found);

    if (failure != 0 || found.state.mode == 0 || is_by_path(&found)) {
        return failure;
    }
    const jn_known *known = jn_know(recorder, NULL, &found.state, found.node, 0);

    if (known != NULL && known->is_born) {
        return 0;
    }
    failure = preserve(recorder, &found, true, &flags);
    if (failure == 0) {
        failure = note_slot(recorder, &found, flags, found.node.inode);
    }
    return failure != 0 ? failure : jn_note_unchanged(recorder, path, &found.state);
}

/* Links a file into the journal's directory if possible. `flags` is 0 or JN_SPARE (entry.h). */
int jn_note_kept(jn_recorder *recorder, const char *path, uint32_t flags)
{
    slot found;
    const int failure = examine(recorder, path, &found);

    if (failure != 0) {
        return failure;
    }
    if (flags != 0 && (!S_ISREG(found.state.mode) || is_by_path(&found))) {
        /* It cannot have a spare link. */
        return 0;
    }
    if (recorder->log->keep(recorder->log->context, path, found.state.inode) != NULL) {
        jn_put(recorder, (jn_entry){.kind = JN_KEPT, .flags = flags, .node = found.node}, NULL, 0);
    }
    return 0;
}

/* Records a name that a search for the hard links of a file has found. */
int jn_note_hard_link(jn_recorder *recorder, const char *path, const jn_state *state, uint32_t flags)
{
    slot found;
    const int failure = examine(recorder, path, &found);

    if (failure != 0 || is_by_path(&found)) {
        return failure;
    }
    if (!S_ISREG(found.state.mode) || found.state.inode != state->inode) {
        return ESTALE;
    }
    const jn_entry entry = {.kind = JN_SEEN, .flags = JN_LINKED | flags, .node = found.node, .parent = found.parent};
    jn_known *known = jn_know(recorder, NULL, state, found.node, 0);

    known = known != NULL ? known : know(recorder, &found);
    if (known == NULL) {
        return ENOMEM;
    }
    known->has_links = recorder->must_sync = true;
    jn_put(recorder, entry, jn_base(path), strlen(jn_base(path)));
    return 0;
}

/* Saves the mode before its first change, and each attribute before its own. The mode goes with the
 * attributes, since a new owner or access list changes it. */
static int mark(jn_recorder *recorder, jn_known *known, const char *access, uint32_t mode, const char *name)
{
    if (name == NULL) {
        if (!known->has_new_mode) {
            jn_put_mode(recorder, known, mode, 0, 0);
        }
        return 0;
    }
    const uint64_t key = recorder->files->digest(name, strlen(name));
    size_t bytes = 0;

    if (jn_table_get(&known->marked, key, 0) != 0) {
        return 0;
    }
    const int failure = read_attributes(recorder, access, name, &bytes);

    if (failure != 0) {
        return failure;
    }
    jn_put_mode(recorder, known, mode, 0, bytes);
    return jn_table_set(&known->marked, key, 0, 1) ? 0 : ENOMEM;
}

int jn_note_attribute(jn_recorder *recorder, const jn_target *target, const char *name)
{
    if (target->path == NULL) {
        jn_known *known = jn_know(recorder, NULL, &target->state, (jn_id){0}, 0);

        return known == NULL ? ENOENT : mark(recorder, known, target->access, target->state.mode, name);
    }
    slot found;
    int failure = examine(recorder, target->path, &found);

    if (failure != 0 || found.state.mode == 0) {
        return failure;
    }
    failure = jn_see(recorder, found.parent, jn_base(target->path), found.node);
    if (failure != 0) {
        return failure;
    }
    jn_known *known = know(recorder, &found);

    return known == NULL ? ENOMEM : mark(recorder, known, target->path, found.state.mode, name);
}
