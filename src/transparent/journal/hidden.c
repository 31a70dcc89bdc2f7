#include "transparent/journal/hidden.h"

#include "foundation/os/debug_log.h"
#include "foundation/os/path.h"

#include <inttypes.h>
#include <stdio.h>

/* Another rank may make the file again with the same size and time, as `cp -p` does. */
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
        journal->options.warn(journal->options.context, text);
    }
    node->flags = 0;
}

/* Whether a file that has changed may live on with its old bytes, here or under another name. Among
 * several ranks, a missing file is one that another rank is making again. */
static bool has_escaped(const cairn_journal *journal, const jn_ahead_node *node, const jn_state *state)
{
    if (node->inode == 0 || node->rank == JN_ANY_RANK) {
        return false;
    }
    if (state->mode == 0) {
        return journal->options.ranks == 1;
    }
    return state->inode == node->inode && jn_ahead_describes(node, state);
}

static bool is_still_hidden(cairn_journal *journal, jn_ahead_node *node)
{
    jn_state state = {0};

    if (node == NULL || node->flags != JN_REMOVES) {
        return false;
    }
    if (journal->disk.files.look(&journal->disk, node->path, true, &state) != 0) {
        return false; /* the program's call meets that error too */
    }
    const int64_t ctime = ctime_of(journal, node->path);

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
    node->flags = 0;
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

bool jn_has_hidden(const cairn_journal *journal)
{
    for (size_t i = 0; i < journal->ahead.count; i++) {
        if (journal->ahead.items[i].flags == JN_REMOVES) {
            return true;
        }
    }
    return false;
}
