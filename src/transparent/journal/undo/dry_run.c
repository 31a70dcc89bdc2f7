/* Makes the checks of an undo without its changes (dry_run.h). `cairn verify` uses this to say
 * whether a run can be resumed, and the supervisor of a job script to check its steps before any
 * file changes.
 *
 * The journal is opened without its ranks (alone.c), and passes through the same checks as in
 * run.c, so a refusal has the same text. For a job script, the copies of the temporary files of all
 * its logical hosts are verified too. */
#include "transparent/journal/undo/dry_run.h"

#include "foundation/base/fail.h"
#include "foundation/base/parse.h"
#include "foundation/os/dir.h"
#include "transparent/journal/undo/undo.h"

#include <errno.h>
#include <stdio.h>
#include <unistd.h>

/* ---------------------------------------------------------------- temporary files of a script */

/* Verifies the saved copy of a temporary file. A resume needs it only if the host no longer has the
 * file, so damage is only a warning while the file is still there. */
static cairn_status check_copy(const jn_scratch_log *log, const jn_scratch_item *item, cairn_error *error)
{
    cairn_journal *const journal = log->journal;
    cairn_error cause;

    if (jn_pack_verify(log->directory, item, &cause) == CAIRN_OK) {
        return CAIRN_OK;
    }
    if (!jn_pack_matches(journal, item)) {
        return cairn_fail(error, cause.status, "%s", cause.text);
    }
    char text[sizeof cause.text + 100];

    (void)snprintf(text, sizeof text, "%s; the run can be resumed only while that file is in its place", cause.text);
    journal->options.warn(journal->options.context, text);
    return CAIRN_OK;
}

static cairn_status check_logical_host(cairn_journal *journal, uint64_t logical_host, cairn_error *error)
{
    jn_scratch_items set = {0};
    jn_scratch_log log = {0};
    cairn_status status = jn_log_open(&log, journal, logical_host, error);

    if (status == CAIRN_OK) {
        status = jn_log_read(&log, false, &set, error);
    }
    for (size_t i = 0; status == CAIRN_OK && i < set.count; i++) {
        status = check_copy(&log, &set.items[i], error);
    }
    jn_log_close(&log);
    jn_items_free(&set);
    return status;
}

/* Each logical host has a directory that is named by its number (temporary/scratch/scratch.h). */
static cairn_status check_logical_hosts(cairn_journal *journal, cairn_error *error)
{
    cairn_status status = CAIRN_OK;

    CAIRN_DIR_EACH(entry, journal->temporary.scratch.root) {
        const char *at = entry.name;
        uint64_t logical_host = 0;

        if (status == CAIRN_OK && cairn_take_hex(&at, &logical_host) && *at == '\0') {
            status = check_logical_host(journal, logical_host, error);
        }
    }
    return status;
}

/* ---------------------------------------------------------------- the check */

/* `sharing` exists only in a job script. Its check refuses if another part of the script has made
 * the rollback impossible. Step 0 is the script itself. */
static cairn_status check(jn_undo *u, const cairn_dry_run *run)
{
    cairn_status status = jn_check_identity(u);

    u->journal->is_copy = u->is_copy;
    if (status == CAIRN_OK && !u->force && u->journal->sharing != NULL) {
        status = jn_sharing_check(u->journal->sharing, u->error);
    }
    if (status == CAIRN_OK && run->ends_writers) {
        status = jn_fence(u, &u->sources.generation);
    }
    if (status == CAIRN_OK) {
        status = jn_check_undo(u);
    }
    if (status == CAIRN_OK && u->plan.fault.error == 0) { /* no unreadable directory has ended it */
        status = jn_check_copies(u);
    }
    if (status == CAIRN_E_BUSY) { /* a resume would report it so */
        status = u->error->status = CAIRN_E_MISMATCH;
    }
    jn_free_rebuild(&u->rebuild);
    if (status != CAIRN_OK) {
        return status;
    }
    return run->script_dir != NULL && run->step == 0 ? check_logical_hosts(u->journal, u->error) : CAIRN_OK;
}

cairn_status cairn_journal_dry_run(const cairn_dry_run *run, cairn_error *error)
{
    /* A run that has never begun has no journal, and nothing to undo. */
    if (run->position.attempt == 0 && access(run->directory, F_OK) != 0 && errno == ENOENT) {
        return CAIRN_OK;
    }
    jn_alone *const alone = calloc(1, sizeof *alone);

    if (alone == NULL) {
        return cairn_fail_errno(error, ENOMEM, run->directory, "read");
    }
    cairn_status status = jn_open_alone(alone, run, error);

    if (status == CAIRN_OK) {
        status = check(&alone->undo, run);
    }
    jn_close_alone(alone);
    free(alone);
    return status;
}
