/* Tells the user's files from all others. A program opens thousands of files of the system, of MPI
 * and of Cairn, whose changes must not prevent a resume. The place of a file decides
 * (foundation/rundir/input_files/places.h), so most of them cost no system call.
 *
 * Some of the user's files may be gone at a resume for a good reason: those in a temporary
 * directory, and those on a host's own disk. Their rows say so. */
#include "foundation/base/array.h"
#include "foundation/base/text.h"
#include "foundation/os/host/filesystem.h"
#include "foundation/rundir/disks.h"
#include "foundation/rundir/input_files/places.h"
#include "foundation/rundir/paths.h"
#include "transparent/companion/inputs/parts.h"

bool inputs_locate(const cairn_inputs *inputs, const char *path, char paths[2][CAIRN_PATH_BYTES],
                   cairn_input_note *note)
{
    const char *const workdir = inputs->notes.workdir;
    const char *const real = paths[1];

    if (cairn_place_is_system(workdir, path)) {
        return false;
    }
    if (!inputs->notes_packages && cairn_place_is_package(path) && !cairn_path_is_within(path, workdir)) {
        return false;
    }
    if (!cairn_input_locate(&inputs->notes, path, paths, note)) {
        return false;
    }
    if (cairn_path_is_within(real, inputs->tools) || cairn_place_is_in_session(real)) {
        return false;
    }
    return !cairn_place_is_system(workdir, real) && !cairn_place_is_of_tool(workdir, real);
}

/* The devices of another host have other names. */
bool inputs_is_of_user(const cairn_inputs *inputs, const char *path)
{
    const char *const workdir = inputs->notes.workdir;

    if (cairn_input_is_of_kernel(path) || (cairn_starts_with(path, "/dev/") && !cairn_starts_with(path, "/dev/shm/"))) {
        return false;
    }
    if (cairn_place_is_system(workdir, path) || cairn_place_is_package(path) || cairn_place_is_of_tool(workdir, path)) {
        return false;
    }
    return !cairn_input_is_in_dir(&inputs->notes, path) && !cairn_path_is_within(path, inputs->tools) &&
           !cairn_place_is_in_session(path);
}

bool inputs_is_temporary(const cairn_inputs *inputs, const char *path)
{
    const char *const places[] = {"/tmp", "/var/tmp", "/dev/shm", getenv("TMPDIR")};

    for (size_t i = 0; i < CAIRN_COUNT_OF(places) && places[i] != NULL; i++) {
        if (cairn_path_is_within(path, places[i]) && !cairn_path_is_within(inputs->notes.workdir, places[i])) {
            return true;
        }
    }
    return false;
}

void inputs_set_place(const cairn_inputs *inputs, const char *path, cairn_input_note *note)
{
    struct stat about;

    if (inputs_is_temporary(inputs, path)) {
        note->kind = CAIRN_NOTED_TEMPORARY;
    }
    if (stat(path, &about) == 0 && about.st_dev != inputs->dir_device &&
        cairn_fs_kind_of(cairn_fs_type_at(path)) == CAIRN_FS_LOCAL) {
        char journal[CAIRN_PATH_BYTES];

        (void)cairn_rundir_of_run(journal, inputs->notes.dir, inputs->notes.run, RUNDIR_JOURNAL, NULL);
        (void)cairn_disk_note(journal, path); /* without it the file is compared only under this name */
        note->origin.host = cairn_disk_host(NULL) | 1U;
    }
}
