/* Knows which of the files that a rollback has left are still hidden (hidden.h).
 *
 * Another rank or another job may replace such a file at any time, and this rank hears nothing of
 * that. So each answer comes from a new look at the disk: a file is hidden only while it has the
 * size and the time with which the rollback left it. Once it differs, it is visible for good. If
 * its old bytes may then still be within the program's reach, the user gets a warning.
 *
 * Each such file has a node in journal->ahead, and jn_ahead_catch_up ends its hiding. The node's
 * rank is JN_ANY_RANK if the file is another rank's. A Python cache (jn_is_cache) is never worth a
 * warning. */
#include "transparent/journal/hidden.h"

#include "foundation/os/debug_log.h"
#include "foundation/os/file.h"
#include "foundation/os/host/features.h"
#include "foundation/os/notify.h"
#include "foundation/os/path.h"
#include "foundation/os/pid_handle.h"
#include "transparent/journal/finding.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <sys/uio.h>
#include <unistd.h>

/* Another rank may make the file again with the same size and modification time, as `cp -p` does.
 * Only the change time shows that. Returns 0 if it is not needed, or unknown. */
static int64_t ctime_of(const cairn_journal *journal, const char *path)
{
    struct stat about;

    if (journal->options.ranks == 1 || lstat(path, &about) != 0) {
        return 0;
    }
    return (about.st_ctim.tv_sec * INT64_C(1000000000)) + about.st_ctim.tv_nsec;
}

void jn_give_up_hidden(const cairn_journal *journal, jn_ahead_node *node)
{
    char text[600];

    (void)snprintf(text, sizeof text,
                   "%.300s was not rolled back, since others use it too, and was removed, moved or changed before the "
                   "job made it again; if a program of the job has found that file, its results may be wrong",
                   node->path);
    if (!jn_is_cache(node->path)) {
        jn_record_inexact(&journal->options, node->path, text);
    }
    jn_ahead_catch_up(node);
}

/* Whether a file that has changed may live on with its old bytes, here or under another name. Among
 * several ranks, a missing file is one that another rank is making again. */
static bool has_escaped(const cairn_journal *journal, const jn_ahead_node *node, const jn_state *state)
{
    if (node->left == JN_LEFT_LINGERING || node->inode == 0 || node->rank == JN_ANY_RANK) {
        return false;
    }
    if (state->mode == 0) {
        return journal->options.ranks == 1;
    }
    return state->inode == node->inode && jn_ahead_describes(node, state);
}

/* Looks at the file, and stops hiding it if it has changed. `node` may be NULL. */
static bool is_still_hidden(cairn_journal *journal, jn_ahead_node *node)
{
    jn_state state = {0};

    if (node == NULL || !jn_ahead_is_hidden(node)) {
        return false;
    }
    if (journal->disk.files.look(&journal->disk, node->path, true, &state) != 0) {
        return false; /* the program's call meets that error too */
    }
    const int64_t ctime = node->left == JN_LEFT_LINGERING ? 0 : ctime_of(journal, node->path);

    if (jn_ahead_describes(node, &state) && (node->ctime == 0 || node->ctime == ctime)) {
        node->ctime = ctime;
        node->inode = state.inode;
        return true;
    }
    CAIRN_DEBUG(DEBUG_JOURNAL,
                "%s: it is visible again: expected %" PRIu64 " bytes of time %" PRId64 ", found %" PRIu64
                " of %" PRId64,
                node->path, node->size, node->mtime, state.size, state.mtime);
    if (has_escaped(journal, node, &state)) {
        jn_give_up_hidden(journal, node);
    }
    jn_ahead_catch_up(node);
    return false;
}

jn_ahead_node *jn_find_hidden_below(cairn_journal *journal, const char *directory)
{
    for (size_t i = 0; i < journal->ahead.count; i++) {
        jn_ahead_node *node = &journal->ahead.items[i];

        if (cairn_path_is_within(node->path, directory) && is_still_hidden(journal, node)) {
            return node;
        }
    }
    return NULL;
}

jn_ahead_node *jn_find_hidden(cairn_journal *journal, const char *path)
{
    jn_ahead_node *node = path != NULL ? jn_ahead_find_hidden(&journal->ahead, path) : NULL;

    return is_still_hidden(journal, node) ? node : NULL;
}

void jn_review_hidden(cairn_journal *journal)
{
    for (size_t i = 0; i < journal->ahead.count; i++) {
        (void)is_still_hidden(journal, &journal->ahead.items[i]);
    }
}

/* `visible` counts the first nodes that are known not to be hidden, so each is passed only once. */
bool jn_has_hidden(cairn_journal *journal)
{
    jn_ahead *ahead = &journal->ahead;

    while (ahead->visible < ahead->count && !jn_ahead_is_hidden(&ahead->items[ahead->visible])) {
        ahead->visible++;
    }
    return ahead->visible < ahead->count;
}

bool cairn_journal_is_hidden(cairn_journal *journal, const char *path)
{
    (void)pthread_mutex_lock(&journal->syncing); /* an undo replaces the list */
    (void)pthread_mutex_lock(&journal->lock);
    const bool is_hidden = jn_find_hidden(journal, path) != NULL;
    (void)pthread_mutex_unlock(&journal->lock);
    (void)pthread_mutex_unlock(&journal->syncing);
    return is_hidden;
}

/* To answer a listing, the journal must copy the caller's descriptor and write to its memory. */
bool cairn_journal_can_hide(void)
{
    const struct iovec byte = {&(char){0}, 1};
    cairn_pid_handle self;

    if (cairn_yama_scope() > 1) {
        return false;
    }
    if (process_vm_writev(getpid(), &byte, 1, &byte, 1, 0) != 1) {
        return false;
    }
    if (!cairn_pid_open(&self, getpid())) {
        return false;
    }
    int fd = cairn_pid_get_fd(&self, self.fd);
    const bool has_copy = fd >= 0;

    cairn_close(&fd);
    cairn_pid_close(&self);
    return has_copy;
}

/* The next cut has no entry that would hide the file, so a power cut must not bring it back. */
int jn_remove_lingering(cairn_journal *journal, jn_ahead_node *node)
{
    char directory[CAIRN_PATH_BYTES];

    if (!is_still_hidden(journal, node)) {
        return 0;
    }
    const int failure = journal->disk.files.remove(&journal->disk, node->path);

    if (failure != 0 && failure != ENOENT) {
        return failure;
    }
    jn_ahead_catch_up(node);
    return jn_sync_path(cairn_path_parent(directory, node->path));
}

void jn_end_lingering(cairn_journal *journal, const char *directory)
{
    const char *first = NULL;
    size_t count = 0;
    char more[40] = "";

    for (size_t i = 0; i < journal->ahead.count; i++) {
        jn_ahead_node *node = &journal->ahead.items[i];

        if (node->left != JN_LEFT_LINGERING || !cairn_path_is_within(node->path, directory) ||
            !is_still_hidden(journal, node)) {
            continue;
        }
        if (jn_remove_lingering(journal, node) == 0) {
            first = first != NULL ? first : node->path;
            count++;
        }
    }
    if (count > 1) {
        (void)snprintf(more, sizeof more, " (and %zu more)", count - 1);
    }
    if (count > 0) {
        cairn_notify(CAIRN_NOTE,
                     "%s%s is removed: a rollback left it for its readers, and the job has not made it again", first,
                     more);
    }
}
