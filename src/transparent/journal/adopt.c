/* Hands the journal of a revoked step over to its job script. A step that was begun while the
 * script could not be saved is revoked when the script rolls back, since the script will start it
 * again (docs/internals/fallback.md). Its changes to files must then be undone together with the
 * script's.
 *
 * So the step's whole journal directory is renamed into the script's, as "step-G-A-N". G is the
 * script's generation, A is adoption->attempt, and N the step. The script's next undo reads the
 * segments in it as if they were its own (sources.c). If that would not work, a file "broken-G-A-0"
 * with the reason is left instead, which makes that undo refuse. */
#include "foundation/base/fail.h"
#include "foundation/os/durable.h"
#include "transparent/journal/state.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static cairn_status find_generation(const char *directory, uint64_t *generation, cairn_error *error)
{
    jn_listing listing;
    const cairn_status status = jn_list(directory, &listing, error);

    *generation = listing.generation;
    free(listing.names);
    return status;
}

/* Fails if the script could not undo the step. The step's first launch is generation 1. A later one
 * means that the step has rolled back by itself, which gives files new inodes in an order that the
 * script's undo does not know. */
static cairn_status check_step(const cairn_adoption *adoption, cairn_error *why)
{
    uint64_t generation = 0;

    if (adoption->obstacle != NULL) {
        return cairn_fail(why, CAIRN_E_MISMATCH, "%s", adoption->obstacle);
    }
    if (find_generation(adoption->step_journal, &generation, why) != CAIRN_OK) {
        return why->status;
    }
    if (generation > 1) {
        return cairn_fail(why, CAIRN_E_MISMATCH, "it has been restarted after a failure");
    }
    return cairn_journal_verify(adoption->step_journal, (cairn_journal_position){0}, why);
}

static cairn_status leave_refusal(const cairn_adoption *adoption, jn_name name, const char *why, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    char text[300];

    name.kind = "broken";
    name.rank = 0;
    (void)snprintf(text, sizeof text,
                   "step %" PRIu32 ", begun while the script could not be saved, cannot be undone: %.200s",
                   adoption->step, why);
    return cairn_replace_file(jn_path(path, adoption->script_journal, name), text, strlen(text), error);
}

cairn_status cairn_journal_adopt(const cairn_adoption *adoption, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    jn_name name = {"step", 0, adoption->attempt, adoption->step};
    cairn_error why;
    const cairn_status status = find_generation(adoption->script_journal, &name.generation, error);

    if (status != CAIRN_OK) {
        return status;
    }
    if (access(jn_path(path, adoption->script_journal, name), F_OK) == 0) {
        return CAIRN_OK; /* an interrupted call has moved it already */
    }
    if (check_step(adoption, &why) != CAIRN_OK) {
        return leave_refusal(adoption, name, why.text, error);
    }
    if (rename(adoption->step_journal, path) != 0) {
        return cairn_fail_errno(error, errno, adoption->step_journal, "rename");
    }
    return cairn_sync_directory(adoption->script_journal, error);
}
