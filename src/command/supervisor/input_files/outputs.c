#include "command/supervisor/input_files/outputs.h"

#include "command/start/facts.h"
#include "foundation/os/dir.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/rundir/input_files/opens.h"
#include "foundation/rundir/paths.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#define NAME_BYTES 300

static void name_directory(char directory[static CAIRN_PATH_BYTES], const char *dir, const char *run)
{
    char opens[CAIRN_PATH_BYTES];

    (void)cairn_rundir_of_run(opens, dir, run, RUNDIR_OPENS, NULL);
    (void)cairn_path_join(directory, opens, CAIRN_OUTPUTS);
}

static bool has_snapshot(const cairn_run *run)
{
    return run->newest_snapshot > 0 || cairn_run_has_snapshots(cairn_run_facts_of(run->options->dir, run->record));
}

/* A launch without a snapshot writes all output again, so the earlier marks are removed. */
cairn_status cairn_outputs_prepare(const cairn_run *run, cairn_error *error)
{
    const bool is_guarded = !run->options->kind.has_journal && run->options->undo_files != CAIRN_UNDO_NO;
    const bool continues = is_guarded && has_snapshot(run);
    char directory[CAIRN_PATH_BYTES];
    char path[CAIRN_PATH_BYTES];

    name_directory(directory, run->options->dir, run->record->run);
    if (!continues && cairn_remove_tree(directory, error) != CAIRN_OK) {
        return error->status;
    }
    if (is_guarded && cairn_make_directories(directory, error) != CAIRN_OK) {
        return error->status;
    }
    if (!continues) {
        return CAIRN_OK;
    }
    (void)unlink(cairn_path_join(path, directory, CAIRN_OUTPUTS_REFUSED));
    int fd = open(cairn_path_join(path, directory, CAIRN_OUTPUTS_SAVED), O_WRONLY | O_CREAT | O_CLOEXEC, 0600);

    if (fd < 0) {
        return cairn_fail_errno(error, errno, path, "create");
    }
    cairn_close(&fd);
    return CAIRN_OK;
}

bool cairn_outputs_read_refusal(const char *dir, const char *run, cairn_ending *ending)
{
    char directory[CAIRN_PATH_BYTES];
    char path[CAIRN_PATH_BYTES];
    char name[NAME_BYTES] = "";

    name_directory(directory, dir, run);
    if (access(cairn_path_join(path, directory, CAIRN_OUTPUTS_REFUSED), F_OK) != 0) {
        return false;
    }
    const bool has_name = cairn_file_read_start(path, name, sizeof name) > 0;

    *ending = (cairn_ending){.status = CAIRN_EXIT_NO_SNAPSHOT};
    (void)snprintf(ending->text, sizeof ending->text,
                   "the repeated setup would have emptied %s, which has the run's output, and files do not roll back "
                   "in this run. The file is unchanged. Have the program append to it after a restart, or move it "
                   "away and resume; to let such files be emptied: --no-undo-files",
                   has_name ? name : "a file");
    return true;
}
