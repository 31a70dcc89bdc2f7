/* Lets the journal work in a run whose working directory was moved or copied
 * (docs/internals/moving.md). The restored program remembers the old path, so the rank gets a mount
 * view: a private mount that shows the directory's present path, its place, under the old one.
 * An old path that is a link to the place needs none.
 *
 * This file reads at the start where the run is, translates paths, and checks that the mount view
 * is still there. `cairn debug` runs a copy of the working directory in the same way, and that copy
 * must change nothing outside it. */
#include "foundation/base/fail.h"
#include "foundation/os/detour.h"
#include "foundation/os/notify.h"
#include "transparent/journal/state.h"

#include <errno.h>
#include <signal.h>
#include <sys/stat.h>

/* The journal's own directory is reached through the mount view too, since it makes hard links to
 * the program's files, and those cannot cross mounts. journal->view gets the directory that the old
 * path must lead to. That is the place, unless the mount view covers the place itself
 * (cairn_workdir_is_hidden). */
cairn_status jn_workdir_open(cairn_journal *journal, cairn_error *error)
{
    const cairn_workdir *const workdir = &journal->workdir;
    const char *const dir = journal->options.run_dir;
    const cairn_status status = dir != NULL ? cairn_workdir_read(dir, &journal->workdir, error) : CAIRN_OK;
    const char *const name = cairn_workdir_name(workdir);

    journal->debugging = dir != NULL ? cairn_debugging_read(dir) : (cairn_debugging){0};
    if (status == CAIRN_OK && workdir->moves > 0) {
        journal->disk.workdir = workdir;
        if (strcmp(name, workdir->place) != 0) {
            (void)jn_look(cairn_workdir_is_hidden(workdir) ? name : workdir->place, &journal->view);
        }
        jn_check_view(journal); /* a spare rank may have been started long ago */
        jn_use_present_path(journal, journal->directory);
        jn_use_present_path(journal, journal->unclaimed);
    }
    return status == CAIRN_E_NOT_FOUND ? CAIRN_OK : status;
}

/* The kernel takes the mount view away if the directory at the old path is removed from outside,
 * and lets it follow a rename. The old path may then lead to other files than the run's. So the
 * rank dies before its program can change a file there, or be saved, and the next launch gets a new
 * mount view. */
void jn_check_view(const cairn_journal *journal)
{
    const char *const name = cairn_workdir_name(&journal->workdir);
    jn_state state;

    if (journal->view.mode == 0 || jn_look(name, &state) != 0) {
        return;
    }
    if (state.mode == 0 || state.device != journal->view.device || state.inode != journal->view.inode) {
        cairn_notify(CAIRN_NOTE, "%s, the run's old path, was removed or renamed, so rank %u has to roll back", name,
                     journal->options.rank);
        (void)raise(SIGKILL);
    }
}

/* Whether the user has removed or renamed DIR, so that the run takes a *detour* to a substitute. */
bool jn_has_lost_dir(const cairn_journal *journal)
{
    return cairn_detour_check(journal->directory) ||
           (journal->sharing != NULL && cairn_detour_check(journal->sharing->claims));
}

const char *cairn_journal_present_path(const cairn_journal *journal, const char *path,
                                       char buffer[static CAIRN_PATH_BYTES])
{
    return cairn_workdir_inside(&journal->workdir, path, buffer);
}

void jn_use_present_path(const cairn_journal *journal, char path[static CAIRN_PATH_BYTES])
{
    char present[CAIRN_PATH_BYTES];

    (void)cairn_path_format(path, NULL, "%s", cairn_journal_present_path(journal, path, present));
}

bool jn_is_in_workdir(const cairn_journal *journal, const char *path)
{
    return journal->workdir.names.count > 0 && cairn_path_is_within(path, cairn_workdir_name(&journal->workdir));
}

/* Outside its working directory, the debugger's copy may change only temporary files that are new
 * since it began. Older ones may belong to the real run. */
cairn_status jn_check_debugged_path(const cairn_journal *journal, const char *path, cairn_error *error)
{
    if (!journal->debugging.is_on || jn_is_in_workdir(journal, path)) {
        return CAIRN_OK;
    }
    const bool is_temporary = jn_has_temporary_name(&journal->temporary, path) || jn_is_temporary(journal, path);
    const bool is_missing = lstat(path, &(struct stat){0}) != 0 && errno == ENOENT;

    if (is_temporary && (is_missing || cairn_directory_id_of(path).born_ns >= journal->debugging.since_ns)) {
        return CAIRN_OK;
    }
    return cairn_fail(error, CAIRN_E_MISMATCH,
                      "%.300s is outside the working directory, so the debugger's copy may not change it%s", path,
                      is_temporary ? " without --share-temporary" : "");
}
