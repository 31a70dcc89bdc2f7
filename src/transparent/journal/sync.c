/* Makes the program's changes durable before a snapshot is committed. Otherwise a power cut could
 * lose data that the restored program believes it has written. Each rank syncs what it has changed
 * itself, since a sync acts only on the host that has the dirty pages.
 *
 * A cut lists the changed files and directories in journal->unsynced, and cairn_journal_sync works
 * through the list while the program runs again. The journal holds no descriptors of these files,
 * since NFS would keep their names after a removal. So it has to open them by name, and the program
 * may have renamed them by then. It tries three things in turn:
 *
 *   1. the path that the node had at the cut;
 *   2. the newest name that this rank has given it, from journal->moved;
 *   3. a sync of the whole file system, as for a file that another rank has moved. That is slower,
 *      and reports errors only since Linux 5.8.
 *
 * Many files are synced as a group: on a local disk by one sync of the file system, and elsewhere
 * by several threads, since the clients of FUSE and of some others ignore such a sync.
 *
 * The recorder's `known` are the nodes that the rank has changed since the last cut. Such a node
 * `is_touched` if its contents were changed, `has_mode` if its mode was recorded, `is_removed` if
 * it has lost its last name, and `is_kept` if the journal has a hard link to it. */
#include "foundation/base/fail.h"
#include "foundation/os/thread.h"
#include "transparent/journal/state.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define VOLUME_NODES 128 /* fewer are not worth writing out what other programs have left dirty */
#define THREAD_NODES 16  /* for each further thread */
#define THREADS_MAX  8

/* ---------------------------------------------------------------- following names */

/* Returns the item with a node's newest name, or NULL. With a path, `may_be_gone` means that only
 * the journal's own link still has the node. With an empty path it means that the node was freed.
 * An item with neither says nothing. */
static jn_named *find_moved(const cairn_journal *journal, uint64_t device, uint64_t inode)
{
    const uint32_t index = jn_table_get(&journal->moved_by_inode, device, inode);

    return index == 0 ? NULL : &journal->moved.items[index - 1];
}

static const jn_known *find_known(const cairn_journal *journal, uint64_t device, uint64_t inode)
{
    const uint32_t index = jn_table_get(&journal->recorder.by_inode, device, inode);

    return index == 0 ? NULL : &journal->recorder.known[index - 1];
}

/* Sets the node's item in `moved`. Without memory the node is not found later, and is synced with
 * its file system. */
static void set_name(cairn_journal *journal, const jn_state *state, const char *path, bool may_be_gone)
{
    jn_named *moved = find_moved(journal, state->device, state->inode);
    char *copy = moved != NULL ? jn_copy(path) : NULL;

    if (copy != NULL) {
        free(moved->path);
        moved->path = copy;
        moved->may_be_gone = may_be_gone;
    } else if (moved != NULL) {
        moved->may_be_gone = false;
    } else if (jn_add_named(&journal->moved, path, state, may_be_gone)) {
        (void)jn_table_set(&journal->moved_by_inode, state->device, state->inode, (uint32_t)journal->moved.count);
    }
}

/* The directory `from` becomes `to`. If the node is below it, this notes the node's new path. */
static void follow_into(cairn_journal *journal, const jn_named *node, const char *from, const char *to)
{
    const jn_named *moved = find_moved(journal, node->device, node->inode);
    const char *path = moved != NULL && moved->path[0] != '\0' ? moved->path : node->path;
    const size_t length = strlen(from);

    if (strncmp(path, from, length) == 0 && path[length] == '/') {
        char *inside = jn_join(to, path + length + 1);

        if (inside != NULL) {
            set_name(journal, &(jn_state){.device = node->device, .inode = node->inode}, inside, false);
        }
        free(inside);
    }
}

void jn_follow_name(cairn_journal *journal, const jn_state *state, const char *from, const char *to)
{
    set_name(journal, state, to, false);
    if (!S_ISDIR(state->mode) || from == NULL) {
        return;
    }
    for (uint32_t i = 0; i < journal->recorder.known_count; i++) {
        const jn_known *known = &journal->recorder.known[i];

        if (!known->is_removed) {
            follow_into(journal, &(jn_named){known->path, known->device, known->inode, false, false}, from, to);
        }
    }
    for (size_t i = 0; i < journal->unsynced.count; i++) {
        if (!journal->unsynced.items[i].may_be_gone) {
            follow_into(journal, &journal->unsynced.items[i], from, to);
        }
    }
}

static bool is_at(const jn_files *files, const char *path, uint64_t inode, jn_state *state)
{
    return files->look(files->context, path, false, state) == 0 && state->mode != 0 && state->inode == inode;
}

/* A node that loses its last name needs no sync if the journal has copied it. If a hard link of the
 * journal keeps it, it can be synced through that link. */
void jn_follow_removal(cairn_journal *journal, const jn_state *state)
{
    const jn_known *known = find_known(journal, state->device, state->inode);
    const char *link = journal->writer->kept;
    jn_state kept;

    if (known == NULL && (S_ISDIR(state->mode) || state->links <= 1)) { /* the journal has a copy */
        set_name(journal, state, "", true);
    } else if (known != NULL && known->is_kept && is_at(&journal->disk.files, link, state->inode, &kept)) {
        /* Two links are the journal's, and the name that the node is losing. */
        set_name(journal, state, link, kept.links <= 2);
    }
}

/* Empties `moved` after a sync, except for the nodes that the next cut will list. */
static void forget_names(cairn_journal *journal)
{
    jn_named_list old = journal->moved;

    free(journal->moved_by_inode.cells);
    journal->moved_by_inode = (jn_table){0};
    journal->moved = (jn_named_list){0};
    for (size_t i = 0; i < old.count; i++) {
        const jn_named *node = &old.items[i];

        if (find_known(journal, node->device, node->inode) != NULL) {
            set_name(journal, &(jn_state){.device = node->device, .inode = node->inode}, node->path, node->may_be_gone);
        }
    }
    jn_free_named(&old);
}

/* ---------------------------------------------------------------- what must be synced */

/* Whether it does no harm if the node is no longer found at its path. A file that the journal keeps
 * has lost a name, but may have another. So it still needs a sync if it was changed, unless that
 * name was its last one. */
static bool needs_no_sync(const cairn_journal *journal, const jn_known *known)
{
    const jn_named *moved = find_moved(journal, known->device, known->inode);
    const bool is_unchanged = !known->is_touched && !known->has_mode;
    const bool has_no_name = moved != NULL && moved->may_be_gone;

    return known->is_removed || (known->is_kept && (is_unchanged || has_no_name));
}

/* If the segment was given up (`is_broken`), changes may have gone unrecorded, and the list is
 * incomplete. */
void jn_list_unsynced(cairn_journal *journal)
{
    journal->has_unlisted |= journal->writer != NULL && journal->writer->is_broken;
    for (uint32_t i = 0; i < journal->recorder.known_count; i++) {
        const jn_known *known = &journal->recorder.known[i];
        const jn_state state = {.device = known->device, .inode = known->inode};

        if (jn_type(known->id) == S_IFREG || jn_type(known->id) == S_IFDIR) {
            journal->has_unlisted |=
                !jn_add_named(&journal->unsynced, known->path, &state, needs_no_sync(journal, known));
        }
    }
    /* A newly listed node may have got the inode of a freed one, so no inode counts as freed
     * now. */
    for (size_t i = 0; i < journal->moved.count; i++) {
        journal->moved.items[i].may_be_gone &= journal->moved.items[i].path[0] != '\0';
    }
}

void jn_forget_unsynced(cairn_journal *journal)
{
    jn_free_named(&journal->unsynced);
    jn_free_named(&journal->moved);
    free(journal->moved_by_inode.cells);
    journal->moved_by_inode = (jn_table){0};
    journal->has_unlisted = false;
    atomic_store(&journal->has_lost_data, false);
}

/* ---------------------------------------------------------------- syncing */

cairn_status jn_fail_sync(cairn_journal *journal, int failure, const char *path, cairn_error *error)
{
    cairn_error cause;
    const cairn_status status = cairn_fail_errno(&cause, failure, path, "sync");

    if (failure == ENOENT || failure == ESTALE) { /* it was out of reach, and nothing is lost */
        return cairn_fail(error, status, "%s", cause.text);
    }
    if (journal->writer != NULL) { /* so that the undo expects a loss */
        (void)jn_writer_mark(journal->writer, JN_DROPPED);
    }
    jn_halt_for_loss(journal, &cause,
                     "What was written since the last snapshot may be lost; when the storage works again, "
                     "`cairn resume` repeats that part");
    return cairn_fail(error, journal->halt.status, "%s", journal->halt.text);
}

/* What the threads of one sync share. They hold the journal's `lock`, except during I/O. */
typedef struct group {
    cairn_journal *journal;
    size_t next, count; /* in `unsynced` */
    jn_table volumes;   /* by device and a `volume_key` */
    cairn_status status;
    cairn_error *error;
} group;

/* What a sync notes about each file system. */
typedef enum volume_key {
    NODES,      /* how many are listed */
    IS_FLUSHED, /* it was synced as a whole at the start */
    IS_HEALTHY, /* one of its files was then synced too, as only that may reveal a failed commit */
    IS_SYNCED   /* it was synced as a whole for a node that was not found */
} volume_key;

/* Syncs the node at a path. If its file system has been flushed, it only asks for write errors.
 * Returns 0 or an errno, which is ENOENT if the node is not at the path, or has left it
 * meanwhile. */
static int sync_at(const jn_files *files, const char *path, uint64_t inode, bool is_flushed, jn_state *state)
{
    int failure = ENOENT;

    if (is_at(files, path, inode, state)) {
        failure = is_flushed ? jn_check_writeback(path) : jn_sync_path(path);
    }
    return failure == ESTALE || (failure == 0 && !is_at(files, path, inode, state)) ? ENOENT : failure;
}

/* Calls sync_at without the journal's lock, so that the program's calls are served meanwhile. */
static int sync_unlocked(group *g, const char *path, const jn_named *node)
{
    const bool is_healthy = jn_table_get(&g->volumes, node->device, IS_HEALTHY) != 0;
    jn_state state;

    (void)pthread_mutex_unlock(&g->journal->lock);
    const int failure = sync_at(&g->journal->disk.files, path, node->inode, is_healthy, &state);
    (void)pthread_mutex_lock(&g->journal->lock);
    if (failure == 0 && S_ISREG(state.mode) && jn_table_get(&g->volumes, node->device, IS_FLUSHED) != 0) {
        (void)jn_table_set(&g->volumes, node->device, IS_HEALTHY, 1);
    }
    return failure;
}

/* Returns ENOENT if this rank has not moved the node, or if it is not at its new path either. */
static int sync_under_new_name(group *g, const jn_named *node)
{
    const jn_named *moved = find_moved(g->journal, node->device, node->inode);

    if (moved == NULL) {
        return ENOENT;
    }
    if (moved->path[0] == '\0') {
        return moved->may_be_gone ? 0 : ENOENT; /* a freed node needs no sync */
    }
    char *path = jn_copy(moved->path); /* the item may change while the lock is released */
    const int failure = path != NULL ? sync_unlocked(g, path, node) : ENOENT;

    free(path);
    return failure;
}

/* Syncs the node's whole file system, once for all nodes that are not found. */
static int sync_with_volume(group *g, const jn_named *node)
{
    if (jn_table_get(&g->volumes, node->device, IS_SYNCED) != 0) {
        return 0;
    }
    (void)jn_table_set(&g->volumes, node->device, IS_SYNCED, 1);
    (void)pthread_mutex_unlock(&g->journal->lock);
    const int failure = jn_sync_volume(node->path, node->device);
    (void)pthread_mutex_lock(&g->journal->lock);
    return failure;
}

/* Tries the three ways at the top of this file. Returns 0 or an errno. */
static int sync_node(group *g, const jn_named *node)
{
    int failure = sync_unlocked(g, node->path, node);

    if (failure != ENOENT) {
        return failure;
    }
    if (node->may_be_gone) {
        return 0;
    }
    failure = sync_under_new_name(g, node);
    if (failure != ENOENT) {
        return failure;
    }
    return sync_with_volume(g, node);
}

/* Syncs each local file system with at least VOLUME_NODES listed nodes as a whole. Returns how many
 * nodes are left to be synced one by one. A failure may be that of another program's file, so the
 * nodes' own syncs decide then. */
static size_t flush_volumes(group *g)
{
    size_t left = 0;

    for (size_t i = 0; i < g->count; i++) {
        const jn_named node = g->journal->unsynced.items[i];
        const uint32_t nodes = jn_table_get(&g->volumes, node.device, NODES) + 1;

        if (node.may_be_gone || jn_table_get(&g->volumes, node.device, IS_FLUSHED) != 0) {
            continue;
        }
        left++;
        if (jn_table_set(&g->volumes, node.device, NODES, nodes) && nodes == VOLUME_NODES) {
            (void)pthread_mutex_unlock(&g->journal->lock);
            const bool is_flushed = jn_flush_local_volume(node.path, node.device);
            (void)pthread_mutex_lock(&g->journal->lock);
            if (is_flushed && jn_table_set(&g->volumes, node.device, IS_FLUSHED, 1)) {
                left -= nodes;
            }
        }
    }
    return left;
}

/* Each thread of a sync runs this, and takes nodes from the list until none is left or one has
 * failed. */
static void *sync_share(void *argument)
{
    group *g = argument;

    (void)pthread_mutex_lock(&g->journal->lock);
    while (g->status == CAIRN_OK && g->next < g->count) {
        const jn_named node = g->journal->unsynced.items[g->next++];
        const int failure = sync_node(g, &node);

        if (failure != 0) {
            /* This counts even after another thread's failure, since only this one may have lost
             * data. */
            g->status = jn_fail_sync(g->journal, failure, node.path, g->error);
        }
    }
    (void)pthread_mutex_unlock(&g->journal->lock);
    return NULL;
}

static cairn_status sync_group(cairn_journal *journal, size_t count, cairn_error *error)
{
    group g = {.journal = journal, .count = count, .error = error};
    const size_t wanted = jn_min(flush_volumes(&g) / THREAD_NODES, THREADS_MAX - 1);
    pthread_t threads[THREADS_MAX - 1];
    size_t started = 0;

    (void)pthread_mutex_unlock(&journal->lock);
    while (started < wanted && cairn_thread_start(&threads[started], sync_share, &g) == 0) {
        started++;
    }
    (void)sync_share(&g);
    while (started > 0) {
        (void)pthread_join(threads[--started], NULL);
    }
    (void)pthread_mutex_lock(&journal->lock);
    free(g.volumes.cells);
    return g.status;
}

/* Syncs the first `count` nodes of the list, and removes them from it. The caller holds both locks.
 * The nodes stay listed while the disk works, so that a renamed directory takes them along. */
static cairn_status sync_listed(cairn_journal *journal, size_t count, cairn_error *error)
{
    jn_named_list *list = &journal->unsynced;
    const cairn_status status = sync_group(journal, count, error);

    if (status != CAIRN_OK || count == 0) {
        return status;
    }
    for (size_t i = 0; i < count; i++) {
        free(list->items[i].path);
    }
    list->count -= count;
    memmove(list->items, list->items + count, list->count * sizeof *list->items);
    if (list->count == 0) {
        forget_names(journal);
    }
    return CAIRN_OK;
}

cairn_status cairn_journal_sync(cairn_journal *journal, cairn_error *error)
{
    (void)pthread_mutex_lock(&journal->syncing);
    (void)pthread_mutex_lock(&journal->lock);
    const size_t count = journal->unsynced.count;
    const bool has_unlisted = journal->has_unlisted;
    jn_writer *retired = journal->retired;
    jn_unsynced_copies *copies = journal->temporary.copies;
    const int earlier = journal->temporary.failure;
    journal->temporary.copies = NULL;
    journal->temporary.failure = 0;
    journal->has_unlisted = false;
    journal->retired = NULL;
    (void)pthread_mutex_unlock(&journal->lock);

    jn_writer_end(retired);
    const int failure = jn_temporary_finish(copies);
    cairn_status status = CAIRN_OK;

    if (has_unlisted) { /* some changed files are unknown, so the whole host is synced */
        sync();
    }
    (void)pthread_mutex_lock(&journal->lock);
    if (failure != 0 || earlier != 0) {
        status =
            cairn_fail_errno(error, failure != 0 ? failure : earlier, journal->directory, "save the temporary files");
    } else if (!cairn_journal_has_lost_data(journal)) {
        status = sync_listed(journal, count, error);
    }
    if (cairn_journal_has_lost_data(journal)) {
        status = cairn_fail(error, journal->halt.status, "%s", journal->halt.text);
    }
    (void)pthread_mutex_unlock(&journal->lock);
    (void)pthread_mutex_unlock(&journal->syncing);
    return status;
}

cairn_status cairn_journal_sync_all(cairn_journal *journal, cairn_error *error)
{
    (void)pthread_mutex_lock(&journal->lock);
    jn_close_grants(journal, NULL);
    jn_finish_calls(journal, false);
    if (journal->has_new_calls || journal->writable.count > 0) {
        journal->has_new_calls = false;
        jn_list_unsynced(journal);
    }
    (void)pthread_mutex_unlock(&journal->lock);
    return cairn_journal_sync(journal, error);
}
