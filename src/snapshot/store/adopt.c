/* A run that begins with the newest snapshot of another one. The files have a second name in its DIR, so nothing is
 * copied, and the other run may remove its own. */
#include "snapshot/store/files.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define TRIES 5 /* the other run may remove a snapshot while it is looked at; then it has a newer one */

static void note_path(char path[CAIRN_PATH_BYTES], const char *dir, uint64_t number)
{
    char folder[CAIRN_PATH_BYTES];

    cairn_store_snapshot_path(folder, sizeof folder, dir, number);
    (void)snprintf(path, CAIRN_PATH_BYTES, "%.4000s/" CAIRN_STORE_ADOPTED, folder);
}

bool cairn_store_is_adopted(const char *dir, uint64_t number, const char *run)
{
    char path[CAIRN_PATH_BYTES];
    char by[CAIRN_RUN_BYTES] = "";

    note_path(path, dir, number);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    bool ours = fd >= 0 && read(fd, by, sizeof by - 1) == (ssize_t)sizeof by - 1 && strcmp(by, run) == 0;

    if (fd >= 0) {
        (void)close(fd);
    }
    return ours;
}

/* Second names for all files of a snapshot, in a hurry: the other run may be removing it. */
static cairn_status give_names(const char *here, const char *there, cairn_error *error)
{
    DIR *folder = opendir(there);
    struct dirent *entry;
    cairn_status status = CAIRN_OK;

    if (folder == NULL) {
        return cairn_fail_errno(error, errno, there, "open the folder");
    }
    if (mkdir(here, 0777) != 0 && errno != EEXIST) {
        status = cairn_fail_errno(error, errno, here, "make the folder");
    }
    while (status == CAIRN_OK && (entry = readdir(folder)) != NULL) {
        char from[CAIRN_PATH_BYTES];
        char to[CAIRN_PATH_BYTES];

        (void)snprintf(from, sizeof from, "%.3800s/%.255s", there, entry->d_name);
        (void)snprintf(to, sizeof to, "%.3800s/%.255s", here, entry->d_name);
        if (cairn_store_is_ours(entry->d_name) && link(from, to) != 0 && errno != ENOENT) {
            status = cairn_fail_errno(error, errno, from, "give a second name");
        }
    }
    (void)closedir(folder);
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

    cairn_store_snapshot_path(here, sizeof here, dir, number);
    cairn_store_snapshot_path(there, sizeof there, from, number);
    cairn_status status = give_names(here, there, error);
    if (status == CAIRN_OK) {
        note_path(there, dir, number);
        cairn_store_examine(dir, number, from_run, CAIRN_DEPTH_SEALS, &entry);
        cairn_store_free(entry.commit);
        status = entry.use == CAIRN_USE_YES ? cairn_replace_file(there, run, strlen(run), error)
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
    (void)snprintf(snapshots, sizeof snapshots, "%.4000s/snapshots", dir);
    status = cairn_make_folders(snapshots, error);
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
    char snapshot[CAIRN_PATH_BYTES];
    char path[CAIRN_PATH_BYTES];

    cairn_store_snapshot_path(snapshot, sizeof snapshot, dir, number);
    (void)snprintf(path, sizeof path, "%.4000s/" CAIRN_STORE_ADOPTED, snapshot);
    return cairn_replace_file(path, run, strlen(run), error);
}
