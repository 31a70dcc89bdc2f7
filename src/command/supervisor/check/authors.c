/* Applies the rule of rundir/claim/author.h to what a launch executes from DIR: process images, the
 * copies of their code, and the commands of the ranks. */
#include "command/supervisor/check/check.h"

#include "foundation/base/array.h"
#include "foundation/os/dir.h"
#include "foundation/rundir/claim/author.h"
#include "foundation/rundir/config.h"
#include "foundation/rundir/paths.h"

#define DEPTH 3 /* reaches the files of call/tasks/survey-N */

/* Its files show who has written them. So a directory that is open to others is only closed, after
 * which nobody can replace a file that was checked. */
static cairn_status check_directory(const char *path, struct stat about, cairn_error *error)
{
    if (cairn_author_check(path, &about, NULL) == CAIRN_OK) {
        return CAIRN_OK;
    }
    struct stat name;

    if (lstat(path, &name) == 0 && S_ISDIR(name.st_mode) &&
        chmod(path, about.st_mode & ALLPERMS & ~(mode_t)(S_IWGRP | S_IWOTH)) == 0) {
        (void)stat(path, &about);
    }
    return cairn_author_check(path, &about, error);
}

/* Commit records and marks hold no code. Earlier releases left their modes to the umask. */
static bool may_hold_code(const char *name)
{
    return !cairn_rundir_match(name, RUNDIR_COMMIT, NULL) && !cairn_rundir_match(name, RUNDIR_PROPOSED, NULL) &&
           !cairn_rundir_match(name, RUNDIR_KEEP, NULL) && !cairn_rundir_match(name, RUNDIR_ADOPTED, NULL);
}

// NOLINTNEXTLINE(misc-no-recursion): `depth` bounds it
static cairn_status check_tree(const char *path, unsigned depth, cairn_error *error)
{
    char inner[CAIRN_PATH_BYTES];
    struct stat about;

    if (stat(path, &about) != 0) { /* whoever needs it says that it is missing */
        return CAIRN_OK;
    }
    if (!S_ISDIR(about.st_mode)) {
        return cairn_author_check(path, &about, error);
    }
    const cairn_status status = check_directory(path, about, error);
    if (status != CAIRN_OK || depth == 0) {
        return status;
    }
    CAIRN_DIR_EACH(entry, path) {
        if (may_hold_code(entry.name) &&
            check_tree(cairn_path_join(inner, path, entry.name), depth - 1, error) != CAIRN_OK) {
            return CAIRN_E_ACCESS;
        }
    }
    return CAIRN_OK;
}

static cairn_status check_entries(const char *dir, const cairn_run_record *record, cairn_error *error)
{
    char paths[4][CAIRN_PATH_BYTES];

    if (record->launches == 0) { /* a DIR that could never be resumed is refused at the start */
        (void)cairn_rundir_path(paths[0], dir, RUNDIR_STATUS, NULL);
        return check_tree(paths[0], 0, error);
    }
    (void)cairn_rundir_path(paths[0], dir, RUNDIR_SNAPSHOTS, NULL);
    (void)cairn_rundir_path(paths[1], dir, RUNDIR_TASKS, NULL);
    (void)cairn_rundir_of_run(paths[2], dir, record->run, RUNDIR_MAPPED, NULL);
    (void)cairn_rundir_of_run(paths[3], dir, record->run, RUNDIR_CALL, NULL);
    for (size_t i = 0; i < CAIRN_COUNT_OF(paths); i++) {
        if (check_tree(paths[i], DEPTH, error) != CAIRN_OK) {
            return CAIRN_E_ACCESS;
        }
    }
    return CAIRN_OK;
}

cairn_status cairn_check_authors(const cairn_run *run, cairn_error *error)
{
    cairn_error why;

    if (!run->options->kind.saves_processes || check_entries(run->options->dir, run->record, &why) == CAIRN_OK) {
        return CAIRN_OK;
    }
    /* Every release has let users repeat their own command on such a volume. */
    if (!run->options->is_resume && !run->options->kind.is_step && !run->options->kind.is_launcher) {
        cairn_console_print(run->console, CAIRN_WARNING,
                            "%.300s, so they could change what a resume executes. Give a --dir that only you can "
                            "write, or set %s=1 if nobody else writes to this one",
                            why.text, cairn_config_name(CONFIG_PRIVATE_VOLUME));
        return CAIRN_OK;
    }
    return cairn_fail(error, CAIRN_E_ACCESS,
                      "%.300s, so nothing that is stored there is executed. Give a --dir that only you can write. If "
                      "nobody else writes to this one, use `chmod -R go-w` on it, or set %s=1",
                      why.text, cairn_config_name(CONFIG_PRIVATE_VOLUME));
}
