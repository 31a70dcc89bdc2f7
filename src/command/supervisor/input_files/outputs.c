#include "command/supervisor/input_files/outputs.h"

#include "foundation/base/text.h"
#include "foundation/os/dir.h"
#include "foundation/os/host/filesystem.h"
#include "foundation/os/time.h"
#include "foundation/rundir/input_files/notes.h"
#include "foundation/rundir/paths.h"

#include <errno.h>
#include <sys/stat.h>
#include <unistd.h>

#define LIST_SECONDS 2.0 /* a batch job is requeued only after the list is made */
#define NAMED_MAX    10
#define DIGEST_BYTES (16 << 20)
/* No purge takes a younger file. Its user has removed it, or a job that shares its directory. */
#define PURGE_AGE_NS (UINT64_C(86400) * 1000000000)

static const char *path_of(char path[CAIRN_PATH_BYTES], const char *workdir, const char *name)
{
    return name[0] == '/' ? name : cairn_path_join(path, workdir, name);
}

/* The notes have only the name of a directory that the job has created, and none below it. */
static void add_tree(cairn_input_notes *notes, cairn_input_kind kind, const char *name, double deadline)
{
    char buffer[CAIRN_PATH_BYTES];
    char child[CAIRN_PATH_BYTES];
    const char *const path = path_of(buffer, notes->workdir, name);
    cairn_input_note note = {.kind = kind, .name = name};
    struct stat about;

    if (cairn_input_is_in_dir(notes, path) || lstat(path, &about) != 0) {
        return;
    }
    if (S_ISREG(about.st_mode) &&
        cairn_input_measure(path, kind == CAIRN_OUTPUT_WATCHED ? DIGEST_BYTES : 0, &note) == 0) {
        cairn_input_notes_add(notes, &note);
    } else if (S_ISDIR(about.st_mode)) {
        CAIRN_DIR_EACH(entry, path) {
            if (cairn_monotonic() > deadline) {
                break;
            }
            add_tree(notes, kind, cairn_path_join(child, name, entry.name), deadline);
        }
    }
}

/* What is on a host's own disk may be temporary, and then comes back with the snapshot. */
static bool is_beside_run(const cairn_input_notes *notes, const char *name)
{
    char buffer[CAIRN_PATH_BYTES];

    return cairn_fs_kind_of(cairn_fs_type_at(path_of(buffer, notes->workdir, name))) == CAIRN_FS_OTHER ||
           (name[0] != '/' && cairn_fs_kind_of(cairn_fs_type_at(notes->dir)) == CAIRN_FS_LOCAL);
}

void cairn_outputs_note(const char *dir, const char *run_id, cairn_input_kind kind)
{
    cairn_input_list list = {0};
    cairn_input_notes notes;

    if (cairn_input_notes_open(&notes, dir, run_id, false, NULL) == CAIRN_OK) {
        (void)cairn_input_list_read(dir, run_id, &list, NULL);
        (void)cairn_rundir_child(notes.path, notes.directory, RUNDIR_OUTPUT_NOTES, 0, NULL);
    }
    const double deadline = cairn_monotonic() + LIST_SECONDS;
    const char *last = NULL;

    for (size_t i = 0; i < list.count && cairn_monotonic() < deadline; i++) {
        const char *const name = list.items[i].name;

        if (list.items[i].kind == CAIRN_NOTED_WRITTEN && (last == NULL || !cairn_path_is_within(name, last)) &&
            is_beside_run(&notes, name)) {
            add_tree(&notes, kind, name, deadline);
            last = name;
        }
    }
    if (cairn_input_notes_flush(&notes, NULL) == CAIRN_OK) {
        (void)cairn_input_notes_sync(&notes, NULL);
    }
    cairn_input_notes_close(&notes);
    cairn_input_list_free(&list);
}

void cairn_outputs_review(const char *dir, const char *run_id, const char *workdir, cairn_console *console)
{
    const uint64_t now = cairn_wall_ns();
    char path[CAIRN_PATH_BYTES];
    cairn_input_list list = {0};
    size_t gone = 0;

    if (cairn_rundir_of_run(path, dir, run_id, RUNDIR_INPUT_NOTES, NULL) == CAIRN_OK &&
        cairn_rundir_child(path, path, RUNDIR_OUTPUT_NOTES, 0, NULL) == CAIRN_OK) {
        (void)cairn_input_list_add_file(&list, path, NULL);
    }
    for (const cairn_input_note *note = list.items; list.count > 0 && note < list.items + list.count; note++) {
        if (note->kind == CAIRN_NOTED_LEFT && note->modified_ns + PURGE_AGE_NS < now &&
            access(path_of(path, workdir, note->name), F_OK) != 0 && errno == ENOENT && ++gone <= NAMED_MAX) {
            cairn_console_print(console, CAIRN_WARNING,
                                "the output file %s is gone since the run stopped, perhaps through a purge; "
                                "the results may lack what it held",
                                note->name);
        }
    }
    if (gone > NAMED_MAX) {
        cairn_console_print(console, CAIRN_WARNING, "%zu more output %s gone", gone - NAMED_MAX,
                            cairn_plural_of(gone - NAMED_MAX, "file is", "files are"));
    }
    cairn_input_list_free(&list);
}
