/* Two kinds of files need no rollback although something else has changed them. Their names are
 * *ceded*: the undo leaves them as they are.
 *
 *   - The job has put a file into a cache since the snapshot, and something else has replaced that.
 *     A cache holds no results, and any whole version of one of its files serves.
 *   - The shell of a repeated command line has emptied a file, which the journal's owner fills
 *     again.
 *
 * Only a plan that has failed its check shows which files are foreign. So check.c makes the plan
 * again, and then answers for a ceded name as for one that a saved copy stands for. */
#include "foundation/os/debug_log.h"
#include "foundation/rundir/input_files/places.h"
#include "transparent/journal/undo/undo.h"

#include <stdlib.h>
#include <string.h>

/* A repository holds none of the job's results either, but it holds the user's work. */
static bool is_in_cache(const jn_undo *u, const char *path)
{
    return cairn_place_is_cache(u->journal->workdir.place, path) && strstr(path, "/.git/") == NULL;
}

/* Whether a foreign file has a name that the job has changed, and the snapshot needs neither that
 * file nor the one that had the name. A file that the job has written under this name may be half
 * done. A file that it has renamed to it is whole, and may be another with the same inode. */
static bool is_replacement(const jn_plan *plan, const jn_node *node)
{
    const jn_slot *slot = &plan->slots[node->slot];

    if (node->verdict != JN_NODE_FOREIGN || !S_ISREG(node->state.mode) || !slot->is_changed) {
        return false;
    }
    if (node->origin != JN_ORIGIN_NONE || plan->nodes[slot->target].is_guarded) {
        return false;
    }
    return node->first_item == 0 || slot->creation == 0;
}

bool jn_is_ceded(const jn_undo *u, const char *path)
{
    return u->ceded.cells != NULL &&
           jn_table_get(&u->ceded, u->plan.files->digest(path, strlen(path)), strlen(path)) != 0;
}

/* Returns why the foreign node's name is ceded, or NULL. */
static const char *reason_to_cede(const jn_undo *u, const jn_node *node, const char *path)
{
    const cairn_journal_options *options = &u->journal->options;

    if (is_replacement(&u->plan, node) && is_in_cache(u, path)) {
        return "it is in a cache, and something else has replaced it";
    }
    if (options->will_refill != NULL && options->will_refill(options->context, path)) {
        return "it was emptied, and gets its contents from the snapshot";
    }
    return NULL;
}

bool jn_cede_names(jn_undo *u)
{
    bool has_ceded = false;

    for (uint32_t i = 1; i <= u->plan.node_count; i++) {
        char *const path = jn_is_foreign(&u->plan.nodes[i]) ? jn_node_path(&u->plan, i) : NULL;
        const char *const reason = path != NULL ? reason_to_cede(u, &u->plan.nodes[i], path) : NULL;

        if (reason != NULL && !jn_is_ceded(u, path)) {
            CAIRN_DEBUG(DEBUG_JOURNAL, "%s stays: %s", path, reason);
            has_ceded |= jn_table_set(&u->ceded, u->plan.files->digest(path, strlen(path)), strlen(path), 1);
        }
        free(path);
    }
    return has_ceded;
}
