#include "command/supervisor/input_files/outputs.h"

#include "command/start/facts.h"
#include "foundation/base/xxh3.h"
#include "foundation/os/dir.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/rundir/input_files/notes.h"
#include "foundation/rundir/input_files/opens.h"
#include "foundation/rundir/paths.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#define NAME_BYTES 300

static void name_directory(char directory[static CAIRN_PATH_BYTES], const char *dir, const char *run, const char *name)
{
    char opens[CAIRN_PATH_BYTES];

    (void)cairn_rundir_of_run(opens, dir, run, RUNDIR_OPENS, NULL);
    (void)cairn_path_join(directory, opens, name);
}

static bool has_snapshot(const cairn_run *run)
{
    return run->newest_snapshot > 0 || cairn_run_has_snapshots(cairn_run_facts_of(run->options->dir, run->record));
}

static cairn_status add_foreign_mark(const char *directory, const cairn_input_note *row, cairn_error *error)
{
    const cairn_open_mark mark = cairn_open_mark_of(XXH64(row->name, strlen(row->name) + 1, 0));
    char path[CAIRN_PATH_BYTES];
    char text[2 * NAME_BYTES];

    if (cairn_make_directories(directory, error) != CAIRN_OK) {
        return error->status;
    }
    int fd = open(cairn_path_join(path, directory, mark.name), O_WRONLY | O_CREAT | O_CLOEXEC, 0600);

    (void)snprintf(text, sizeof text, CAIRN_FOREIGN_FILE_FORMAT, row->name, row->target);
    const cairn_status status =
        fd >= 0 && cairn_write_all(fd, text, strlen(text)) ? CAIRN_OK : cairn_fail_errno(error, errno, path, "write");

    cairn_close(&fd);
    return status;
}

/* The other run may have finished or been removed since this one began. */
static cairn_status mark_foreign_files(const cairn_run *run, cairn_error *error)
{
    char directory[CAIRN_PATH_BYTES];
    char path[CAIRN_PATH_BYTES];
    cairn_input_list list = {};

    name_directory(directory, run->options->dir, run->record->run, CAIRN_OPENS_FOREIGN);
    cairn_status status = cairn_remove_tree(directory, error);

    (void)cairn_rundir_of_run(path, run->options->dir, run->record->run, RUNDIR_INPUT_NOTES, nullptr);
    (void)cairn_rundir_child(path, path, RUNDIR_FOREIGN_NOTES, 0, nullptr);
    (void)cairn_input_list_add_file(&list, path, nullptr);
    for (size_t i = 0; i < list.count && status == CAIRN_OK; i++) {
        const cairn_input_note *const row = &list.items[i];
        cairn_run_record *other = nullptr;

        if (row->kind == CAIRN_NOTED_CONTESTED && cairn_run_record_read(row->target, &other, nullptr) == CAIRN_OK &&
            !other->finished) {
            status = add_foreign_mark(directory, row, error);
        }
        cairn_run_record_free(other);
    }
    cairn_input_list_free(&list);
    return status;
}

/* A launch without a snapshot writes all output again, so the earlier marks are removed. */
static cairn_status guard_own_output(const cairn_run *run, cairn_error *error)
{
    const bool is_guarded = !run->options->kind.has_journal && run->options->undo_files != CAIRN_UNDO_NO;
    const bool continues = is_guarded && has_snapshot(run);
    char directory[CAIRN_PATH_BYTES];
    char path[CAIRN_PATH_BYTES];

    name_directory(directory, run->options->dir, run->record->run, CAIRN_OUTPUTS);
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

cairn_status cairn_outputs_prepare(const cairn_run *run, cairn_error *error)
{
    const cairn_status status = mark_foreign_files(run, error);

    return status == CAIRN_OK ? guard_own_output(run, error) : status;
}

bool cairn_outputs_read_refusal(const char *dir, const char *run, cairn_ending *ending)
{
    char directory[CAIRN_PATH_BYTES];
    char path[CAIRN_PATH_BYTES];
    char name[NAME_BYTES] = "";

    *ending = (cairn_ending){.status = CAIRN_EXIT_CANNOT_WRITE};
    name_directory(directory, dir, run, CAIRN_OPENS_FOREIGN);
    if (cairn_file_read_start(cairn_path_join(path, directory, CAIRN_OUTPUTS_REFUSED), ending->text,
                              sizeof ending->text) > 0) {
        return true;
    }
    name_directory(directory, dir, run, CAIRN_OUTPUTS);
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
