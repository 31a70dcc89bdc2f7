/* Which snapshots there are and which a restart can use. Nothing here changes a file. */
#include "os/dir.h"
#include "os/path.h"
#include "rundir/paths.h"
#include "sealed/seal.h"
#include "snapshot/store/files.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

const char *const cairn_use_names[] = {"yes", "uncommitted", "damaged", "other run", "newer format", "unreadable"};

const char *cairn_store_file_path(char path[CAIRN_PATH_BYTES], const char *dir, uint64_t number,
                                  cairn_rundir_entry file)
{
    (void)cairn_rundir_numbered(path, dir, file, number, NULL);
    return path;
}

const char *cairn_store_snapshot_path(char path[CAIRN_PATH_BYTES], const char *dir, uint64_t number)
{
    return cairn_store_file_path(path, dir, number, RUNDIR_SNAPSHOT);
}

const char *cairn_store_part_path(char path[CAIRN_PATH_BYTES], const char *dir, uint64_t number, uint32_t process)
{
    (void)cairn_rundir_child(path, cairn_store_snapshot_path(path, dir, number), RUNDIR_PART, process, NULL);
    return path;
}

cairn_status cairn_store_match(const cairn_commit *commit, uint32_t process, const cairn_part_head *head,
                               const char *path, cairn_error *error)
{
    if (head->process != process || head->count != commit->count) {
        return cairn_fail(error, CAIRN_E_CORRUPT,
                          "%s: is the part of process %" PRIu32 " of %" PRIu32 ", not of %" PRIu32 " of %" PRIu32, path,
                          head->process, head->count, process, commit->count);
    }
    if (head->number != commit->number || strcmp(head->run, commit->run) != 0 || strcmp(head->job, commit->job) != 0) {
        return cairn_fail(error, CAIRN_E_CORRUPT,
                          "%s: is a part of snapshot %06" PRIu64 " of run %s, not of %06" PRIu64 " of run %s", path,
                          head->number, head->run, commit->number, commit->run);
    }
    if (head->incarnation != commit->incarnation || head->step != commit->step ||
        head->lamport != commit->lamport[process]) {
        return cairn_fail(error, CAIRN_E_CORRUPT, "%s: its incarnation, step or clock is not that of the commit record",
                          path);
    }
    return CAIRN_OK;
}

cairn_status cairn_store_numbers(const char *dir, uint64_t **numbers, size_t *count, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];

    (void)cairn_rundir_path(path, dir, RUNDIR_SNAPSHOTS, NULL);
    const cairn_status status = cairn_rundir_list(path, RUNDIR_SNAPSHOT, numbers, count, error);
    *count -= *count > 0 && (*numbers)[*count - 1] == 0; /* snapshots are numbered from 1 */
    return status;
}

bool cairn_store_is_named(const char *name, cairn_rundir_entry file)
{
    char stem[CAIRN_RUNDIR_NAME_BYTES];
    const char *dot = strrchr(name, '.');
    const size_t length = dot != NULL && strcmp(dot, ".tmp") == 0 ? (size_t)(dot - name) : strlen(name);

    return snprintf(stem, sizeof stem, "%.*s", (int)length, name) < (int)sizeof stem &&
           cairn_rundir_match(stem, file, NULL);
}

bool cairn_store_is_ours(const char *name)
{
    return cairn_store_is_named(name, RUNDIR_PART) || cairn_store_is_named(name, RUNDIR_COMMIT) ||
           cairn_store_is_named(name, RUNDIR_PROPOSED) || cairn_store_is_named(name, RUNDIR_ADOPTED);
}

cairn_status cairn_store_file_seal(const char *path, cairn_sealed_kind kind, cairn_part_seal *seal, cairn_error *error)
{
    int fd = -1;
    cairn_status status = cairn_seal_open(&fd, path, error);

    if (status == CAIRN_OK) {
        status = cairn_seal_read(fd, path, kind, seal, error);
        (void)close(fd);
    }
    return status;
}

bool cairn_store_holds_newer(const char *path, cairn_error *error)
{
    char file[CAIRN_PATH_BYTES];

    CAIRN_DIR_EACH(entry, path) {
        const cairn_sealed_kind kind =
            cairn_store_is_named(entry.name, RUNDIR_PART) ? CAIRN_SEALED_PART : CAIRN_SEALED_SNAPSHOT;

        if (cairn_store_is_ours(entry.name) &&
            cairn_seal_is_newer(cairn_path_join(file, path, entry.name), kind, error)) {
            return true;
        }
    }
    return false;
}

/* CAIRN_E_NOT_FOUND when the folder is gone. */
static cairn_status count_bytes(const char *path, uint64_t *bytes, cairn_error *error)
{
    cairn_dir entry = cairn_dir_open(path);
    struct stat found;

    *bytes = 0;
    while (cairn_dir_next(&entry)) {
        if (cairn_store_is_ours(entry.name) && fstatat(entry.fd, entry.name, &found, AT_SYMLINK_NOFOLLOW) == 0) {
            *bytes += (uint64_t)found.st_size;
        }
    }
    cairn_dir_close(&entry);
    return entry.error == 0 ? CAIRN_OK : cairn_fail_errno(error, entry.error, path, "read the directory");
}

static cairn_status check_seal(const char *path, const cairn_part_seal *expected, cairn_error *error)
{
    cairn_part_seal seal;
    int fd = -1;
    cairn_status status = cairn_seal_open(&fd, path, error);

    if (status == CAIRN_OK) {
        status = cairn_seal_check(fd, path, CAIRN_SEALED_PART, expected, false, &seal, error);
        (void)close(fd);
    }
    return status;
}

static cairn_status check_part(const char *dir, const cairn_commit *commit, uint32_t process, cairn_depth depth,
                               cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    cairn_part *part = NULL;
    cairn_status status;

    cairn_store_part_path(path, dir, commit->number, process);
    if (depth == CAIRN_DEPTH_SEALS) {
        status = check_seal(path, &commit->parts[process], error);
    } else {
        status = cairn_part_open(&part, path, &commit->parts[process], error);
        if (status == CAIRN_OK) {
            status = cairn_store_match(commit, process, cairn_part_get_head(part), path, error);
        }
        cairn_part_close(part);
    }
    if (status == CAIRN_E_NOT_FOUND) {
        return cairn_fail(error, CAIRN_E_CORRUPT, "%s: the part of process %" PRIu32 " is missing", path, process);
    }
    return status;
}

/* What a failed check means for a restart. An error of the moment (no permission, no memory) is not damage. */
static cairn_use use_of(cairn_status status)
{
    switch (status) {
    case CAIRN_E_VERSION:
        return CAIRN_USE_NEWER;
    case CAIRN_E_CORRUPT:
    case CAIRN_E_MISMATCH:
        return CAIRN_USE_DAMAGED;
    default:
        return CAIRN_USE_UNREADABLE;
    }
}

static void say(cairn_entry *entry, cairn_use use, const char *why)
{
    entry->use = use;
    (void)snprintf(entry->why, sizeof entry->why, "%.*s", (int)sizeof entry->why - 1, why);
}

bool cairn_store_stands(const char *dir, uint64_t number)
{
    cairn_commit *commit = NULL;
    cairn_status status = cairn_store_read(dir, number, &commit, NULL);

    cairn_store_free(commit);
    return status != CAIRN_E_NOT_FOUND;
}

/* The part of every process is there, as far as its seal tells, and they are of this run (NULL: of any). */
static bool has_all_parts(const char *dir, uint64_t number, const char *run)
{
    char path[CAIRN_PATH_BYTES];
    cairn_part *part = NULL;
    const cairn_part_head *head;
    cairn_part_seal seal;
    bool all;

    cairn_store_part_path(path, dir, number, 0);
    if (cairn_part_open_depth(&part, path, NULL, CAIRN_PART_SEAL, NULL) != CAIRN_OK) {
        return false;
    }
    head = cairn_part_get_head(part);
    all = run == NULL || strcmp(run, head->run) == 0 || cairn_store_is_adopted(dir, number, run);
    for (uint32_t i = 1; all && i < head->count; i++) {
        cairn_store_part_path(path, dir, number, i);
        all = cairn_store_file_seal(path, CAIRN_SEALED_PART, &seal, NULL) == CAIRN_OK;
    }
    cairn_part_close(part);
    return all;
}

static void examine_without_record(const char *dir, const char *path, const char *run, cairn_entry *entry)
{
    cairn_error error;

    if (cairn_store_holds_newer(path, &error)) {
        say(entry, CAIRN_USE_NEWER, error.text);
        return;
    }
    entry->undecided = cairn_store_is_proposed(dir, entry->number) || has_all_parts(dir, entry->number, run);
    say(entry, CAIRN_USE_UNCOMMITTED,
        entry->undecided   ? "no commit record; a restart writes it again if the snapshot was committed"
        : entry->bytes > 0 ? "not committed: no commit record"
                           : "empty directory");
}

void cairn_store_examine(const char *dir, uint64_t number, const char *run, cairn_depth depth, cairn_entry *entry)
{
    char path[CAIRN_PATH_BYTES];
    cairn_error error = {CAIRN_OK, ""};
    cairn_status status;

    *entry = (cairn_entry){.number = number, .use = CAIRN_USE_YES};
    cairn_store_snapshot_path(path, dir, number);
    status = count_bytes(path, &entry->bytes, &error);
    if (status != CAIRN_OK && status != CAIRN_E_NOT_FOUND) {
        say(entry, CAIRN_USE_UNREADABLE, error.text);
        return;
    }
    status = cairn_store_read(dir, number, &entry->commit, &error);
    if (status == CAIRN_E_NOT_FOUND || (status != CAIRN_OK && !cairn_store_stands(dir, number))) {
        examine_without_record(dir, path, run, entry);
        return;
    }
    if (status != CAIRN_OK) {
        say(entry, use_of(status), error.text);
        return;
    }
    if (run != NULL && strcmp(run, entry->commit->run) != 0 && !cairn_store_is_adopted(dir, number, run)) {
        (void)snprintf(entry->why, sizeof entry->why, "of another run (%s)", entry->commit->run);
        entry->use = CAIRN_USE_OTHER_RUN;
        return;
    }
    for (uint32_t i = 0; i < entry->commit->count; i++) {
        status = check_part(dir, entry->commit, i, depth, &error);
        if (status != CAIRN_OK && !cairn_store_stands(dir, number)) {
            cairn_store_free(entry->commit);
            entry->commit = NULL;
            say(entry, CAIRN_USE_UNCOMMITTED, "was removed meanwhile");
            return;
        }
        if (status != CAIRN_OK) {
            say(entry, use_of(status), error.text);
            return;
        }
    }
}

cairn_status cairn_store_list(const char *dir, const char *run, cairn_depth depth, cairn_entry **entries, size_t *count,
                              cairn_error *error)
{
    uint64_t *numbers = NULL;
    size_t found = 0;
    cairn_entry *list = NULL;
    cairn_status status = cairn_store_numbers(dir, &numbers, &found, error);

    *entries = NULL;
    *count = 0;
    if (status == CAIRN_OK && found > 0) {
        list = calloc(found, sizeof *list);
        if (list == NULL) {
            status = cairn_fail(error, CAIRN_E_NOMEM, "%s: no memory for %zu snapshots", dir, found);
        } else {
            for (size_t i = 0; i < found; i++) {
                cairn_store_examine(dir, numbers[i], run, depth, &list[i]);
            }
            *entries = list;
            *count = found;
        }
    }
    free(numbers);
    return status;
}

void cairn_store_list_free(cairn_entry *entries, size_t count)
{
    for (size_t i = 0; entries != NULL && i < count; i++) {
        cairn_store_free(entries[i].commit);
    }
    free(entries);
}

bool cairn_store_has_committed(const char *dir)
{
    cairn_entry *entries = NULL;
    size_t count = 0;
    bool found = false;

    if (cairn_store_list(dir, NULL, CAIRN_DEPTH_SEALS, &entries, &count, NULL) != CAIRN_OK) {
        return false;
    }
    for (size_t i = 0; i < count; i++) {
        found = found || entries[i].use != CAIRN_USE_UNCOMMITTED || entries[i].undecided;
    }
    cairn_store_list_free(entries, count);
    return found;
}
