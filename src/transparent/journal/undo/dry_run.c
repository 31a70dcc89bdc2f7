#include "transparent/journal/undo/dry_run.h"

#include "foundation/base/fail.h"
#include "foundation/base/parse.h"
#include "foundation/os/dir.h"
#include "foundation/os/host.h"
#include "foundation/rundir/paths.h"
#include "transparent/journal/undo/undo.h"

#include <errno.h>
#include <stdio.h>
#include <unistd.h>

/* ---------------------------------------------------------------- temporary files of a script */

/* A copy is extracted only if the host no longer has the file. */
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

static cairn_status check_place(cairn_journal *journal, uint64_t place, cairn_error *error)
{
    jn_scratch_items set = {0};
    jn_scratch_log log = {0};
    cairn_status status = jn_log_open(&log, journal, place, error);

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

static cairn_status check_places(cairn_journal *journal, cairn_error *error)
{
    cairn_status status = CAIRN_OK;

    CAIRN_DIR_EACH(entry, journal->temporary.scratch.root) {
        const char *at = entry.name;
        uint64_t place = 0;

        if (status == CAIRN_OK && cairn_take_hex(&at, &place) && *at == '\0') {
            status = check_place(journal, place, error);
        }
    }
    return status;
}

/* As in a new session, in which this host is the script's. */
static void join_script(cairn_journal *journal, jn_sharing *sharing, const cairn_dry_run *run)
{
    jn_scratch *const scratch = &journal->temporary.scratch;

    scratch->is_on = scratch->is_stale = true;
    scratch->part = run->step;
    scratch->place = JN_SCRIPT_PLACE;
    scratch->last_place = JN_NAMED_PLACE - 1; /* the size of the next allocation is unknown */
    scratch->attempt = run->position.attempt;
    (void)cairn_path_absolute(scratch->dir, run->script_dir, NULL);
    (void)cairn_path_join(scratch->root, run->script_journal, "scratch");
    (void)jn_scratch_read_origin(journal, NULL); /* the script may never have begun */

    jn_board_init(sharing);
    (void)cairn_rundir_path(sharing->claims, scratch->dir, RUNDIR_CLAIMS, NULL);
    (void)jn_part_notes(sharing->own, sharing, run->step);
    sharing->restored = run->position.attempt;
    sharing->is_alone = run->step == 0; /* this decides only about a warning */
    (void)jn_sharing_has_news(sharing); /* which reads the notes */
    journal->sharing = sharing;
}

/* ---------------------------------------------------------------- the check */

static cairn_status check(cairn_journal *journal, const cairn_dry_run *run, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    uint64_t boot = cairn_place_host();
    uint64_t mount = cairn_fs_mount_id(journal->directory);
    jn_undo u = {.journal = journal,
                 .ranks = 1,
                 .hosts = &journal->disk.files.host,
                 .boots = &boot,
                 .mounts = &mount,
                 .force = access(cairn_path_join(path, journal->directory, "force"), F_OK) == 0,
                 .is_dry = true,
                 .sources = {.directory = journal->directory, .position = run->position, .generation = UINT32_MAX},
                 .error = error};
    cairn_status status = jn_check_identity(&u);

    journal->is_copy = u.is_copy;
    if (status == CAIRN_OK && run->ends_writers) {
        status = jn_fence(&u, &u.sources.generation);
    }
    if (status == CAIRN_OK) {
        status = jn_check_undo(&u);
    }
    if (status == CAIRN_OK && u.plan.fault.error == 0) { /* or an unreadable directory has ended it */
        status = jn_check_copies(&u);
    }
    if (status == CAIRN_E_BUSY) { /* as the companion reports it */
        status = error->status = CAIRN_E_MISMATCH;
    }
    jn_plan_free(&u.plan);
    jn_free_sources(&u.sources);
    free(u.mapped.cells);
    free(u.grown.cells);
    if (status != CAIRN_OK) {
        return status;
    }
    return run->script_dir != NULL && run->step == 0 ? check_places(journal, error) : CAIRN_OK;
}

static cairn_status open_and_check(cairn_journal *journal, jn_sharing *sharing, const cairn_dry_run *run,
                                   cairn_error *error)
{
    jn_temporary *const temporary = &journal->temporary;
    jn_listing listing = {0};
    struct stat about;

    if (realpath(run->directory, journal->directory) == NULL || stat(journal->directory, &about) != 0) {
        return errno == ENOENT && run->position.attempt == 0
                   ? CAIRN_OK
                   : cairn_fail_errno(error, errno, run->directory, "open the journal");
    }
    journal->workdir = *run->workdir; /* borrowed */
    journal->options =
        (cairn_journal_options){.ranks = run->ranks, .step = run->step, .warn = run->warn, .context = run->context};
    jn_disk_init(&journal->disk, about.st_dev);
    journal->disk.workdir = run->workdir->moves > 0 ? &journal->workdir : NULL;
    jn_temporary_open(journal);
    (void)jn_list(journal->directory, &listing, NULL); /* the check reports a failure */
    free(listing.names);
    temporary->is_dry = true;
    temporary->position = run->position;
    temporary->generation = listing.generation + 1;
    if (run->script_dir != NULL) {
        join_script(journal, sharing, run);
    }
    const cairn_status status = check(journal, run, error);

    jn_disk_forget(&journal->disk);
    jn_catalog_free(&temporary->catalog);
    jn_scratch_forget(&temporary->scratch);
    cairn_strings_free(&temporary->scratch.site_directories);
    jn_forget_facts(&temporary->facts);
    free(sharing->changed.cells);
    return status;
}

cairn_status cairn_journal_dry_run(const cairn_dry_run *run, cairn_error *error)
{
    cairn_journal *const journal = calloc(1, sizeof *journal);
    jn_sharing *const sharing = calloc(1, sizeof *sharing);
    uint64_t *const hosts = calloc(run->ranks, sizeof *hosts);
    char *const data = malloc(JN_PAYLOAD_BYTES);
    cairn_status status = CAIRN_OK;

    if (journal == NULL || sharing == NULL || hosts == NULL || data == NULL) {
        status = cairn_fail_errno(error, ENOMEM, run->directory, "read");
    } else {
        journal->data = data;
        journal->temporary.hosts = run->script_dir == NULL ? hosts : NULL; /* a script has no catalog */
        status = open_and_check(journal, sharing, run, error);
    }
    free(data);
    free(hosts);
    free(sharing);
    free(journal);
    return status;
}
