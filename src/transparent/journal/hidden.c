#include "transparent/journal/hidden.h"

#include "foundation/os/debug_log.h"
#include "foundation/os/path.h"

#include <inttypes.h>

/* Another rank may make the file again with the same size and time, as `cp -p` does. */
static int64_t ctime_of(const cairn_journal *journal, const char *path)
{
    struct stat about;

    if (journal->options.ranks == 1 || lstat(path, &about) != 0) {
        return 0;
    }
    return (about.st_ctim.tv_sec * INT64_C(1000000000)) + about.st_ctim.tv_nsec;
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
        return true;
    }
    CAIRN_DEBUG(DEBUG_JOURNAL,
                "%s: it is visible again: expected %" PRIu64 " bytes of time %" PRId64 ", found %" PRIu64
                " of %" PRId64,
                node->path, node->size, node->mtime, state.size, state.mtime);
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

/* A new directory has stayed with its hidden files. A program that saw it would not fill it again. */
bool jn_is_hidden(cairn_journal *journal, const char *path)
{
    const jn_ahead_node *made = path != NULL ? jn_ahead_find(&journal->ahead, path, JN_ANY_RANK) : NULL;

    if (made != NULL && made->flags == JN_CREATES) {
        return jn_find_hidden_below(journal, path) != NULL;
    }
    return jn_find_hidden(journal, path) != NULL;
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
