/* How the recorder (recorder.h) identifies nodes, and remembers those that it has recorded.
 *
 * The undo can find a node only by names, and directories may be renamed before it runs. So no
 * entry has a whole path. For /home/u/out, on a file system that is mounted at /home,
 * jn_find_parent writes a JN_ROOT for /home and a JN_SEEN for `u` in it. The entry for `out` then
 * names the inode of `u`.
 *
 * Two tables keep that from being repeated for each call. `slots` has the mount points and slots
 * that have an entry since the cut. `by_inode` leads to the jn_known of each node that was changed.
 * note_contents.c and note_names.c record the calls themselves. */
#include "transparent/journal/core/recorder.h"

#include "foundation/base/array.h"

#include <errno.h>

const jn_limits jn_default_limits = {.ahead_min = 64 << 10,
                                     .ahead_max = 16 << 20,
                                     .sample = JN_PAYLOAD_BYTES,
                                     .changes = 4096,
                                     .appends = 1 << 20,
                                     .synced_appends = 100};

uint64_t jn_put(jn_recorder *recorder, jn_entry entry, const void *payload, size_t bytes)
{
    const jn_log *log = recorder->log;

    entry.stamp = log->stamp(log->context);
    entry.payload_bytes = (uint32_t)bytes;
    return log->put(log->context, &entry, payload, 0);
}

void jn_put_mode(jn_recorder *recorder, jn_known *known, uint32_t mode, uint32_t flags, size_t bytes)
{
    const jn_entry entry = {.kind = JN_MODE, .flags = flags, .node = known->id, .mode = mode & 07777};

    known->has_mode = true;
    known->has_new_mode |= flags != JN_REMOVES;
    recorder->must_sync |= !known->is_born;
    jn_put(recorder, entry, recorder->buffer, bytes);
}

int jn_commit(jn_recorder *recorder)
{
    const bool sync = recorder->must_sync;

    recorder->must_sync = false;
    return recorder->log->commit(recorder->log->context, sync);
}

const char *jn_base(const char *path)
{
    return strrchr(path, '/') + 1;
}

uint64_t jn_slot_key(const jn_recorder *recorder, jn_id parent, const char *name)
{
    return recorder->files->digest(name, strlen(name)) ^ parent.volume;
}

int jn_see(jn_recorder *recorder, jn_id parent, const char *name, jn_id node)
{
    const size_t bytes = strlen(name);
    /* The key includes the node, so a slot that holds another one now gets a new entry. */
    const uint64_t key = jn_slot_key(recorder, parent, name) ^ ~(node.inode * 0x9e3779b97f4a7c15U);

    if (jn_table_get(&recorder->slots, key, parent.inode) != 0) {
        return 0;
    }
    jn_put(recorder, (jn_entry){.kind = JN_SEEN, .node = node, .parent = parent}, name, bytes);
    return jn_table_set(&recorder->slots, key, parent.inode, 1) ? 0 : ENOMEM;
}

/* Looks at the directory that is the first `length` bytes of `path`. */
static int look_at_prefix(const jn_files *files, char *path, size_t length, jn_state *state)
{
    const char saved = path[length];

    path[length] = '\0';
    const int failure = files->look(files->context, length == 0 ? "/" : path, false, state);
    path[length] = saved;
    return failure == 0 && !S_ISDIR(state->mode) ? ENOENT : failure;
}

int jn_look_above(const jn_files *files, const char *path, jn_state *state)
{
    char *copy = jn_copy(path);
    const int failure = copy == NULL ? ENOMEM : look_at_prefix(files, copy, (size_t)(jn_base(path) - path) - 1, state);

    free(copy);
    return failure;
}

int jn_look_at_spot(const jn_files *files, const char *path, jn_spot *spot)
{
    *spot = (jn_spot){.path = path};
    const int failure = files->look(files->context, path, true, &spot->state);

    return failure != 0 ? failure : jn_look_above(files, path, &spot->directory);
}

/* Finds the flags of a volume, and lets the driver note a disk that is the host's own. */
static int examine_root(const jn_files *files, const char *path, uint32_t *flags)
{
    const int failure = files->classify(files->context, path, flags);

    if (failure != 0 || (*flags & JN_PRIVATE) == 0 || files->note_disk == NULL) {
        return failure;
    }
    return files->note_disk(files->context, path);
}

/* Writes the JN_ROOT of a mount point, unless that was done. Its value in `slots` is 1, with the
 * volume's flags in the bits above. */
static int note_root(jn_recorder *recorder, const char *path, const jn_state *state, jn_id *id, uint32_t *flags)
{
    const jn_files *files = recorder->files;
    const size_t bytes = strlen(path);
    const uint64_t key = files->digest(path, bytes);
    const uint32_t cached = jn_table_get(&recorder->slots, key, state->inode);

    *flags = cached >> 1;
    const int failure = cached == 0 ? examine_root(files, path, flags) : 0;
    if (failure != 0) {
        return failure;
    }
    const uint64_t host = (*flags & JN_PRIVATE) != 0 ? files->host : 0;

    *id = jn_id_of((jn_id){.volume = key ^ host}, state);
    id->inode = (*flags & JN_BY_PATH) != 0 ? key : id->inode;
    if (cached == 0) {
        const uint64_t mount = files->mount_id != NULL ? files->mount_id(path) : 0;

        jn_put(recorder, (jn_entry){.kind = JN_ROOT, .flags = *flags, .node = *id, .size = mount, .digest = host}, path,
               bytes);
    }
    return jn_table_set(&recorder->slots, key, state->inode, (*flags << 1) | 1) ? 0 : ENOMEM;
}

/* A directory on the way from the mount point to a name. */
typedef struct level {
    size_t length; /* of the directory's path */
    jn_state state;
} level;

/* Lists the directories above `path` on the same file system, the nearest first. */
static int climb(const jn_files *files, char *path, level **levels, size_t *count)
{
    size_t capacity = 0;

    for (size_t length = strlen(path); length > 0;) {
        level above;

        while (path[--length] != '/') {
        }
        above.length = length;
        const int failure = look_at_prefix(files, path, length, &above.state);
        if (failure != 0 || (*count > 0 && above.state.device != (*levels)[0].state.device)) {
            return failure;
        }
        if (!CAIRN_RESERVE(*levels, capacity, *count + 1)) {
            return ENOMEM;
        }
        (*levels)[(*count)++] = above;
    }
    return *count > 0 ? 0 : EINVAL;
}

int jn_find_parent(jn_recorder *recorder, const char *path, bool with_slots, jn_id *parent, uint32_t *flags)
{
    level *levels = NULL;
    size_t count = 0;
    char *copy = jn_copy(path);
    int failure = copy == NULL ? ENOMEM : climb(recorder->files, copy, &levels, &count);

    /* From the mount point down. Each step ends `copy` behind one more component. */
    for (size_t i = count; failure == 0 && i-- > 0;) {
        copy[levels[i].length] = '\0';
        if (i == count - 1) {
            failure = note_root(recorder, levels[i].length == 0 ? "/" : copy, &levels[i].state, parent, flags);
        } else {
            const char *name = copy + levels[i + 1].length + 1;
            const jn_id child = jn_id_in(recorder->files, *flags, *parent, name, &levels[i].state);

            failure = with_slots ? jn_see(recorder, *parent, name, child) : 0;
            *parent = child;
        }
    }
    free(levels);
    free(copy);
    return failure;
}

static jn_known *find(const jn_recorder *recorder, const jn_state *state)
{
    const uint32_t index = jn_table_get(&recorder->by_inode, state->device, state->inode);
    jn_known *known = index == 0 ? NULL : &recorder->known[index - 1];

    return known != NULL && jn_type(known->id) == (state->mode & S_IFMT) ? known : NULL;
}

const jn_known *jn_knows(const jn_recorder *recorder, const jn_state *state)
{
    const jn_known *known = find(recorder, state);

    return known != NULL && known->is_touched && !known->needs_name ? known : NULL;
}

bool jn_is_newborn(const jn_recorder *recorder, const jn_state *state)
{
    const jn_state *newborn = &recorder->newborn;

    return newborn->mode != 0 && newborn->device == state->device && newborn->inode == state->inode && state->size == 0;
}

/* Whether a change of the file can be recorded without its path. Another rank may have renamed the
 * file, which changes an id that is derived from the path. It may also have removed a file that
 * this rank has only created (`is_born`, but not `is_touched`), and given its inode to another
 * one. */
bool jn_knows_id(const jn_recorder *recorder, const jn_state *state)
{
    const jn_files *files = recorder->files;
    const jn_known *known = find(recorder, state);
    jn_state named;

    if (known == NULL || known->needs_name) {
        return false;
    }
    if (!known->is_touched && (!known->is_born || known->is_by_path)) {
        return false;
    }
    if (!known->is_by_path && (known->is_touched || jn_is_newborn(recorder, state))) {
        return true;
    }
    /* It is the same file if the recorded path still leads to its inode. */
    return files->look(files->context, known->path, false, &named) == 0 && named.mode != 0 &&
           named.inode == state->inode;
}

/* Clears a record, because its inode is another node from now on. What is known of the volume, of
 * mappings and of unfinished calls remains, and so does `is_born`. */
void jn_renew(jn_known *known, jn_id id)
{
    free(known->saved.items);
    free(known->changed.items);
    free(known->marked.cells);
    *known = (jn_known){.id = id,
                        .device = known->device,
                        .inode = known->inode,
                        .path = known->path,
                        .is_remote = known->is_remote,
                        .is_by_path = known->is_by_path,
                        .is_in_memory = known->is_in_memory,
                        .is_born = known->is_born,
                        .is_listed = known->is_listed,
                        .last.flags = known->last.flags & JN_MAPPED,
                        .unfinished = known->unfinished,
                        .unfinished_bytes = known->unfinished_bytes};
}

/* A file with one name that the rank knows under another path may be a new one with a reused inode.
 * Its record is cleared, so that its next change counts as a first one. */
void jn_review_known(jn_recorder *recorder, const char *path, const jn_state *state)
{
    jn_known *known = S_ISREG(state->mode) && state->links == 1 ? find(recorder, state) : NULL;
    const bool is_comparable = known != NULL && known->unfinished == 0 && !known->is_by_path;

    if (is_comparable && strcmp(known->path, path) != 0) {
        if (recorder->forgets != NULL) {
            recorder->forgets(recorder->context, known);
        }
        jn_renew(known, known->id);
        known->is_born = false;
    }
}

/* Adds a record without a path. Returns NULL if there is no memory. */
static jn_known *add_known(jn_recorder *recorder, const jn_state *state, jn_id id, uint32_t flags)
{
    if (!CAIRN_RESERVE(recorder->known, recorder->known_capacity, (size_t)recorder->known_count + 1)) {
        return NULL;
    }
    if (!jn_table_set(&recorder->by_inode, state->device, state->inode, recorder->known_count + 1)) {
        return NULL;
    }
    jn_known *known = &recorder->known[recorder->known_count++];

    *known = (jn_known){.id = id,
                        .device = state->device,
                        .inode = state->inode,
                        .is_remote = (flags & JN_REMOTE) != 0,
                        .is_by_path = (flags & JN_BY_PATH) != 0,
                        .is_in_memory = (flags & JN_IN_MEMORY) != 0};
    return known;
}

/* Finds or adds the record of a node, and gives it this path. Without a path it only finds one. */
jn_known *jn_know(jn_recorder *recorder, const char *path, const jn_state *state, jn_id id, uint32_t flags)
{
    jn_known *known = find(recorder, state);

    if (path == NULL) {
        return known;
    }
    /* Where ids are made from paths, another path is another node. */
    if (known != NULL && known->is_by_path && known->id.inode != id.inode) {
        jn_renew(known, id);
    }
    if (known != NULL && strcmp(known->path, path) == 0) {
        return known;
    }
    char *copy = jn_copy(path);

    if (copy != NULL && known == NULL) {
        known = add_known(recorder, state, id, flags);
    }
    if (copy == NULL || known == NULL) {
        free(copy);
        return NULL;
    }
    free(known->path);
    known->path = copy;
    return known;
}

void jn_forget_slots(jn_recorder *recorder)
{
    free(recorder->slots.cells);
    recorder->slots = (jn_table){0};
}

void jn_recorder_reset(jn_recorder *recorder)
{
    for (uint32_t i = 0; i < recorder->known_count; i++) {
        free(recorder->known[i].path);
        free(recorder->known[i].saved.items);
        free(recorder->known[i].changed.items);
        free(recorder->known[i].marked.cells);
    }
    free(recorder->known);
    free(recorder->by_inode.cells);
    free(recorder->slots.cells);
    free(recorder->unsettled);
    free(recorder->buffer);
    *recorder = (jn_recorder){.files = recorder->files,
                              .log = recorder->log,
                              .limits = recorder->limits,
                              .separates_guards = recorder->separates_guards,
                              .is_only_rank = recorder->is_only_rank,
                              .has_siblings = recorder->has_siblings,
                              .forgets = recorder->forgets,
                              .context = recorder->context,
                              .appends_paid = recorder->appends_paid};
}
