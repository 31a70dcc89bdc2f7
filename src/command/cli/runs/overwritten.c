#include "command/cli/runs/overwritten.h"

#include "command/supervisor/input_files/outputs.h"
#include "command/supervisor/output/file.h"
#include "foundation/os/file.h"
#include "foundation/os/host/filesystem.h"

#include <fcntl.h>
#include <unistd.h>

static cairn_input_list read_notes(const char *dir, const char *run)
{
    char path[CAIRN_PATH_BYTES];
    cairn_input_list list = {0};

    (void)cairn_rundir_of_run(path, dir, run, RUNDIR_INPUT_NOTES, NULL);
    (void)cairn_rundir_child(path, path, RUNDIR_OUTPUT_NOTES, 0, NULL);
    (void)cairn_input_list_add_file(&list, path, NULL);
    return list;
}

void runs_watch_files(const char *dir)
{
    cairn_run_record *record = NULL;

    if (cairn_run_record_read(dir, &record, NULL) == CAIRN_OK && !record->finished && record->transparent > 0) {
        cairn_input_list list = read_notes(dir, record->run);

        if (list.count == 0 || list.items[list.count - 1].kind != CAIRN_OUTPUT_WATCHED) {
            cairn_outputs_note(dir, record->run, CAIRN_OUTPUT_WATCHED);
        }
        cairn_input_list_free(&list);
    }
    cairn_run_record_free(record);
}

/* The shell may just have emptied the files of the standard streams, which the run writes anew. */
static bool is_overwritten(const cairn_input_note *note)
{
    cairn_input_note now = {0};

    if (cairn_input_measure(note->name, 0, &now) != 0 ||
        (now.size == note->size && cairn_fs_is_same_time(now.modified_ns, note->modified_ns))) {
        return false;
    }
    int fd = open(note->name, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    const bool is_stream = cairn_output_fds_are_one(fd, STDOUT_FILENO) || cairn_output_fds_are_one(fd, STDERR_FILENO);
    const bool is_intact = cairn_input_has_digest(note) &&
                           cairn_digest_start(fd, note->size, &now.digest, note->name, NULL) == CAIRN_OK &&
                           cairn_digest_equal(now.digest, note->digest);

    cairn_close(&fd);
    return !is_stream && !is_intact;
}

bool runs_find_overwritten(const char *dir, const char *run, char name[CAIRN_PATH_BYTES])
{
    cairn_input_list list = read_notes(dir, run);

    name[0] = '\0';
    for (size_t i = 0; i < list.count && name[0] == '\0'; i++) {
        if (list.items[i].kind == CAIRN_OUTPUT_WATCHED && is_overwritten(&list.items[i])) {
            (void)cairn_path_format(name, NULL, "%s", list.items[i].name);
        }
    }
    cairn_input_list_free(&list);
    return name[0] != '\0';
}

/* The target of each note is the DIR that needs the file. */
static void add_files_of(cairn_input_notes *notes, const char *other)
{
    cairn_run_record *record = NULL;

    runs_watch_files(other);
    if (cairn_run_record_read(other, &record, NULL) != CAIRN_OK) {
        return;
    }
    cairn_input_list list = read_notes(other, record->run);

    for (size_t i = 0; i < list.count; i++) {
        if (list.items[i].kind == CAIRN_OUTPUT_WATCHED) {
            list.items[i].target = other;
            cairn_input_notes_add(notes, &list.items[i]);
        }
    }
    cairn_input_list_free(&list);
    cairn_run_record_free(record);
}

cairn_status runs_protect_files(const char *dir, const char *run, const char *other, cairn_error *error)
{
    cairn_input_notes notes;
    cairn_status status = cairn_input_notes_open(&notes, dir, run, false, error);

    if (status == CAIRN_OK) {
        (void)cairn_rundir_child(notes.path, notes.directory, RUNDIR_FOREIGN_NOTES, 0, NULL);
        if (other == NULL) {
            (void)unlink(notes.path);
        } else {
            add_files_of(&notes, other);
            status = cairn_input_notes_flush(&notes, error);
        }
    }
    cairn_input_notes_close(&notes);
    return status;
}
