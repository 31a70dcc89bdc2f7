/* Opens a journal in a process that is none of its ranks.
 *
 * The check of an undo expects the cairn_journal of a running rank. But `cairn verify` checks a run
 * that has stopped (dry_run.c), and a job script rolls its steps back before their ranks exist
 * (steps.c). This file fills in just enough of that struct for them. The undo then has a single
 * rank, on this host, and is a dry run. Opening a journal in this way writes nothing. */
#include "foundation/base/fail.h"
#include "foundation/os/host.h"
#include "foundation/rundir/paths.h"
#include "transparent/journal/undo/undo.h"

#include <errno.h>
#include <unistd.h>

/* Prepares the journal of a job script or a step, as a resume would with the script on this host.
 * Part 0 is the script, and `is_stale` says that a new session has begun, so that lost temporary
 * files count as restorable. `sharing` has the notes by which parts tell each other what they have
 * changed (claims/sharing.h). */
static void join_script(cairn_journal *journal, jn_sharing *sharing, const cairn_dry_run *run)
{
    jn_scratch *const scratch = &journal->temporary.scratch;

    scratch->is_on = scratch->is_stale = true;
    scratch->part = run->step;
    scratch->logical_host = JN_SCRIPT_HOST;
    scratch->last_logical_host = JN_NAMED_HOST - 1; /* the size of the next allocation is unknown */
    scratch->attempt = run->position.attempt;
    (void)cairn_path_absolute(scratch->dir, run->script_dir, NULL);
    (void)cairn_path_join(scratch->root, run->script_journal, "scratch");
    (void)jn_scratch_read_origin(journal, NULL); /* the script may never have begun */

    jn_board_init(sharing);
    (void)cairn_rundir_path(sharing->claims, scratch->dir, RUNDIR_CLAIMS, NULL);
    (void)jn_part_notes(sharing->own, sharing, run->step);
    sharing->restored = run->position.attempt;
    sharing->is_alone = run->step == 0; /* here this decides only whether a warning appears */
    (void)jn_sharing_has_news(sharing); /* reads the notes that other parts have left */
    journal->sharing = sharing;
}

/* The supervisor passes --force on as the file `force` in the journal. */
static void prepare_undo(jn_alone *alone, const cairn_dry_run *run, cairn_error *error)
{
    cairn_journal *const journal = &alone->journal;
    char path[CAIRN_PATH_BYTES];

    alone->boot = cairn_place_host();
    alone->mount = cairn_fs_mount_id(journal->directory);
    alone->undo =
        (jn_undo){.journal = journal,
                  .ranks = 1,
                  .hosts = &journal->disk.files.host,
                  .boots = &alone->boot,
                  .mounts = &alone->mount,
                  .force = access(cairn_path_join(path, journal->directory, "force"), F_OK) == 0,
                  .is_dry = true,
                  .sources = {.directory = journal->directory, .position = run->position, .generation = UINT32_MAX},
                  .error = error};
}

cairn_status jn_open_alone(jn_alone *alone, const cairn_dry_run *run, cairn_error *error)
{
    cairn_journal *const journal = &alone->journal;
    jn_temporary *const temporary = &journal->temporary;
    jn_listing listing = {0};
    struct stat about;

    if (realpath(run->directory, journal->directory) == NULL || stat(journal->directory, &about) != 0) {
        return cairn_fail_errno(error, errno, run->directory, "open the journal");
    }
    journal->data = alone->data;
    journal->workdir = *run->workdir; /* a shallow copy, which jn_close_alone does not free */
    journal->options = (cairn_journal_options){
        .ranks = run->ranks, .step = run->step, .clock = &alone->clock, .warn = run->warn, .context = run->context};
    jn_disk_init(&journal->disk, about.st_dev);
    journal->disk.workdir = run->workdir->moves > 0 ? &journal->workdir : NULL;
    (void)cairn_path_absolute(journal->disk.run_journal, run->script_dir != NULL ? run->script_journal : run->directory,
                              NULL);
    jn_temporary_open(journal);
    (void)jn_list(journal->directory, &listing, NULL); /* the check reports a failure */
    free(listing.names);
    temporary->is_dry = true;
    temporary->position = run->position;
    temporary->generation = listing.generation + 1;
    prepare_undo(alone, run, error);
    if (run->script_dir != NULL) { /* a script lists its temporary files by host, not by rank */
        join_script(journal, &alone->sharing, run);
        return CAIRN_OK;
    }
    temporary->hosts = calloc(run->ranks, sizeof *temporary->hosts);
    return temporary->hosts != NULL ? CAIRN_OK : cairn_fail_errno(error, ENOMEM, run->directory, "read");
}

void jn_close_alone(jn_alone *alone)
{
    cairn_journal *const journal = alone->undo.journal;

    if (journal == NULL) {
        return;
    }
    jn_writer_end(alone->undo.log);
    jn_free_undo(&alone->undo);
    jn_disk_forget(&journal->disk);
    jn_return_permissions(&journal->disk);
    jn_forget_directories(&journal->disk);
    jn_neighbours_close(&journal->neighbours);
    free(journal->temporary.layer.from_image.cells);
    jn_catalog_free(&journal->temporary.catalog);
    jn_scratch_forget(&journal->temporary.scratch);
    cairn_strings_free(&journal->temporary.scratch.site_directories);
    jn_forget_facts(&journal->temporary.facts);
    free(journal->temporary.hosts);
    free(alone->sharing.changed.cells);
}
