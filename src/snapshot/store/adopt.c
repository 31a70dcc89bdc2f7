/* A run that begins with the newest snapshot of another one. The files have a second name in its DIR, so nothing is
 * copied, and the other run may remove its own. */
#include "snapshot/store/files.h"

#include "os/dir.h"
#include "os/file.h"
#include "os/path.h"
#include "rundir/paths.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define TRIES 5 /* the other run may remove a snapshot while it is looked at; then it has a newer one */

bool cairn_store_is_adopted(const char *dir, uint64_t number, const char *run)
{
    char path[CAIRN_PATH_BYTES];
    char by[CAIRN_RUN_BYTES];

    return cairn_file_read_start(cairn_store_file_path(path, dir, number, RUNDIR_ADOPTED), by, sizeof by) ==
               sizeof by - 1 &&
           strcmp(by, run) == 0;
}

/* Makes hard links to all files of a snapshot, quickly: the other run may be removing it. */
static cairn_status link_files(const char *here, const char *there, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    cairn_dir entry = cairn_dir_open(there);
    cairn_status status =
        entry.error == 0 ? CAIRN_OK : cairn_fail_errno(error, entry.error, there, "read the directory");

    if (status == CAIRN_OK && mkdir(here, 0777) != 0 && errno != EEXIST) {
        status = cairn_fail_errno(error, errno, here, "create the directory");
    }
    while (status == CAIRN_OK && cairn_dir_next(&entry)) {
        if (cairn_store_is_ours(entry.name) &&
            linkat(entry.fd, entry.name, AT_FDCWD, cairn_path_join(path, here, entry.name), 0) != 0 &&
            errno != ENOENT) {
            status = cairn_fail_errno(error, errno, path, "create a hard link");
        }
    }
    cairn_dir_close(&entry);
    return status;
}

/* The files stay once they have their names, so they are looked at then. CAIRN_E_NOT_FOUND: it is no whole snapshot of
 * the other run. */
static cairn_status adopt(const char *dir, const char *run, const char *from, const char *from_run, uint64_t number,
                          cairn_error *error)
{
    char here[CAIRN_PATH_BYTES];
    char there[CAIRN_PATH_BYTES];
    cairn_entry entry = {.use = CAIRN_USE_UNCOMMITTED};
    bool any;

    cairn_store_snapshot_path(here, dir, number);
    cairn_store_snapshot_path(there, from, number);
    cairn_status status = link_files(here, there, error);
    if (status == CAIRN_OK) {
        cairn_store_examine(dir, number, from_run, CAIRN_DEPTH_SEALS, &entry);
        cairn_store_free(entry.commit);
        status = entry.use == CAIRN_USE_YES ? cairn_store_adopt_here(dir, run, number, error)
                                            : cairn_fail(error, CAIRN_E_NOT_FOUND, "%s: %s", here, entry.why);
    }
    if (status == CAIRN_E_NOT_FOUND) {
        (void)cairn_store_remove(dir, number, &any, NULL);
    }
    return status;
}

static cairn_status adopt_newest(const char *dir, const char *run, const char *from, const char *from_run,
                                 cairn_error *error)
{
    uint64_t *numbers = NULL;
    size_t count = 0;
    cairn_status status = cairn_store_numbers(from, &numbers, &count, error);

    if (status == CAIRN_OK) {
        status = cairn_fail(error, CAIRN_E_NOT_FOUND, "%s: no snapshot yet", from);
    }
    for (size_t i = 0; i < count && status == CAIRN_E_NOT_FOUND; i++) {
        status = adopt(dir, run, from, from_run, numbers[i], error);
    }
    free(numbers);
    return status;
}

cairn_status cairn_store_adopt(const char *dir, const char *run, const char *from, cairn_error *error)
{
    char snapshots[CAIRN_PATH_BYTES];
    cairn_run_record *record = NULL;
    cairn_status status = cairn_run_record_read(from, &record, error);

    if (status != CAIRN_OK) {
        return status;
    }
    (void)cairn_rundir_path(snapshots, dir, RUNDIR_SNAPSHOTS, NULL);
    status = cairn_make_directories(snapshots, error);
    if (status == CAIRN_OK) {
        status = CAIRN_E_NOT_FOUND;
    }
    for (unsigned i = 0; i < TRIES && status == CAIRN_E_NOT_FOUND; i++) {
        status = adopt_newest(dir, run, from, record->run, error);
    }
    if (status == CAIRN_E_NOT_FOUND) {
        (void)rmdir(snapshots);
    }
    cairn_run_record_free(record);
    return status;
}

uint64_t cairn_run_record_previous(const char *dir, const cairn_run_record *old)
{
    cairn_entry *entries = NULL;
    size_t count = 0;
    uint64_t newest = 0;

    if (old->finished && cairn_store_list(dir, old->run, CAIRN_DEPTH_SEALS, &entries, &count, NULL) == CAIRN_OK) {
        for (size_t i = 0; i < count && newest == 0; i++) {
            newest = entries[i].use == CAIRN_USE_YES ? entries[i].number : 0;
        }
        cairn_store_list_free(entries, count);
    }
    return newest == 0 && old->previous > 0 && cairn_store_stands(dir, old->previous) ? old->previous : newest;
}

cairn_status cairn_store_adopt_here(const char *dir, const char *run, uint64_t number, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];

    return cairn_replace_file(cairn_store_file_path(path, dir, number, RUNDIR_ADOPTED), run, strlen(run), error);
}
