/* A cache holds no results, and any whole version of one of its files serves. So if the job has put
 * a file into a cache since the snapshot, and something else has replaced that, the name is *ceded*:
 * the undo leaves it as it is.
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

bool jn_cede_caches(jn_undo *u)
{
    bool has_ceded = false;

    for (uint32_t i = 1; i <= u->plan.node_count; i++) {
        char *const path = is_replacement(&u->plan, &u->plan.nodes[i]) ? jn_node_path(&u->plan, i) : NULL;

        if (path != NULL && is_in_cache(u, path) && !jn_is_ceded(u, path)) {
            CAIRN_DEBUG(DEBUG_JOURNAL, "%s stays: it is in a cache, and something else has replaced it", path);
            has_ceded |= jn_table_set(&u->ceded, u->plan.files->digest(path, strlen(path)), strlen(path), 1);
        }
        free(path);
    }
    return has_ceded;
}
