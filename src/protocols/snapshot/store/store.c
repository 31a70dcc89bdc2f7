/* Which snapshots there are and which a restart can use. Nothing here changes a file. */
#include "foundation/os/dir.h"
#include "foundation/os/file.h"
#include "foundation/os/path.h"
#include "foundation/rundir/paths.h"
#include "foundation/sealed/seal.h"
#include "protocols/snapshot/part/part_file.h"
#include "protocols/snapshot/store/files.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

const char *const cairn_use_names[] = {"yes",          "uncommitted", "damaged",   "other run",
                                       "newer format", "set aside",   "unreadable"};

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

cairn_status cairn_store_match(const cairn_commit *commit, uint32_t process, const cairn_part_head *head,
                               const char *path, cairn_error *error)
{
    if (head->process != process || head->count != commit->count) {
        return cairn_fail(error, CAIRN_E_CORRUPT,
                          "%s: is the part of rank %" PRIu32 " of %" PRIu32 ", not of %" PRIu32 " of %" PRIu32, path,
                          head->process, head->count, process, commit->count);
    }
    if (head->number != commit->number || strcmp(head->run, commit->run) != 0 || strcmp(head->job, commit->job) != 0) {
        return cairn_fail(error, CAIRN_E_CORRUPT,
                          "%s: is a part of snapshot %06" PRIu64 " of run %s, not of %06" PRIu64 " of run %s", path,
                          head->number, head->run, commit->number, commit->run);
    }
    if (head->incarnation != commit->incarnation || head->step != commit->step ||
        (commit->lamport != NULL && head->lamport != commit->lamport[process])) {
        return cairn_fail(error, CAIRN_E_CORRUPT, "%s: its incarnation, step or clock is not that of the commit record",
                          path);
    }
    return CAIRN_OK;
}

bool cairn_store_is_named(const char *name, cairn_rundir_entry file)
{
    char stem[CAIRN_RUNDIR_NAME_BYTES];
    const char *dot = strrchr(name, '.');
    const size_t length = dot != NULL && strcmp(dot, ".tmp") == 0 ? (size_t)(dot - name) : strlen(name);

    return snprintf(stem, sizeof stem, "%.*s", (int)length, name) < (int)sizeof stem &&
           cairn_rundir_match(stem, file, NULL);
}

bool cairn_store_is_part_file(const char *name)
{
    return cairn_store_is_named(name, RUNDIR_PART) || cairn_store_is_named(name, RUNDIR_HOST_FILE) ||
           cairn_store_is_named(name, RUNDIR_OLDER);
}

bool cairn_store_is_ours(const char *name)
{
    return cairn_store_is_part_file(name) || cairn_store_is_named(name, RUNDIR_COMMIT) ||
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
        const cairn_sealed_kind kind = cairn_store_is_part_file(entry.name) ? CAIRN_SEALED_PART : CAIRN_SEALED_SNAPSHOT;

        if (cairn_store_is_ours(entry.name) &&
            cairn_seal_is_newer(cairn_path_join(file, path, entry.name), kind, error)) {
            return true;
        }
    }
    return false;
}

/* Adds up the sizes of Cairn's files: of all, and of those without parts. CAIRN_E_NOT_FOUND: the
 * directory is gone. */
static cairn_status count_bytes(const char *path, uint64_t *bytes, uint64_t *other_bytes, cairn_error *error)
{
    cairn_dir entry = cairn_dir_open(path);
    struct stat found;

    while (cairn_dir_next(&entry)) {
        if (cairn_store_is_ours(entry.name) && fstatat(entry.fd, entry.name, &found, AT_SYMLINK_NOFOLLOW) == 0) {
            *bytes += (uint64_t)found.st_size;
            *other_bytes += cairn_store_is_part_file(entry.name) ? 0 : (uint64_t)found.st_size;
        }
    }
    cairn_dir_close(&entry);
    return entry.error == 0 ? CAIRN_OK : cairn_fail_errno(error, entry.error, path, "read the directory");
}

/* A file is checked, and added to `sizes`, with its first part. */
static cairn_status check_part(const char *dir, const cairn_commit *commit, uint32_t process, cairn_depth depth,
                               cairn_part_file_info *sizes, cairn_error *error)
{
    const bool is_first = cairn_is_first_of_file(process, cairn_store_location(commit, process).host);
    char path[CAIRN_PATH_BYTES];
    cairn_part_file_info info = {0};
    cairn_part *part = NULL;
    cairn_status status = CAIRN_OK;

    if (is_first) {
        status = cairn_part_file_check(cairn_store_path_of(path, dir, commit, process), &commit->parts[process], &info,
                                       error);
    }
    if (is_first && status == CAIRN_OK) {
        sizes->written_bytes += info.written_bytes;
        sizes->older_bytes += info.older_bytes;
        free(info.processes);
    }
    if (status == CAIRN_OK && depth == CAIRN_DEPTH_FULL) {
        status = cairn_store_open_part(dir, commit, process, CAIRN_PART_ALL, &part, error);
        cairn_part_close(part);
    }
    if (status == CAIRN_E_NOT_FOUND) {
        return cairn_fail(error, CAIRN_E_CORRUPT, "%s: the part of rank %" PRIu32 " is missing",
                          cairn_store_path_of(path, dir, commit, process), process);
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

bool cairn_store_is_adopted(const char *dir, uint64_t number, const char *run)
{
    char path[CAIRN_PATH_BYTES];
    char by[CAIRN_RUN_BYTES];

    return cairn_file_read_start(cairn_store_file_path(path, dir, number, RUNDIR_ADOPTED), by, sizeof by) ==
               sizeof by - 1 &&
           strcmp(by, run) == 0;
}

bool cairn_store_is_kept(const char *dir, uint64_t number)
{
    char path[CAIRN_PATH_BYTES];

    return access(cairn_store_file_path(path, dir, number, RUNDIR_KEEP), F_OK) == 0;
}

bool cairn_store_step(const char *dir, uint64_t number, const char *run, uint64_t *step)
{
    cairn_commit *commit = NULL;
    const bool is_of_run = cairn_store_read(dir, number, &commit, NULL) == CAIRN_OK &&
                           (strcmp(commit->run, run) == 0 || cairn_store_is_adopted(dir, number, run));

    if (is_of_run && step != NULL) {
        *step = commit->step;
    }
    cairn_store_free(commit);
    return is_of_run;
}

/* The part of every process is there, as far as its seal tells, and they are of this run (NULL: of any). */
static bool has_all_parts(const char *dir, uint64_t number, const char *run)
{
    char path[CAIRN_PATH_BYTES];
    cairn_found_parts found;
    const bool all = cairn_store_find_parts(cairn_store_snapshot_path(path, dir, number), &found, NULL) == CAIRN_OK;

    free(found.locations);
    return all && (run == NULL || strcmp(run, found.head.run) == 0 || cairn_store_is_adopted(dir, number, run));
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
    cairn_part_file_info sizes = {0};
    uint64_t other_bytes = 0;
    cairn_status status;

    *entry = (cairn_entry){.number = number, .use = CAIRN_USE_YES, .is_kept = cairn_store_is_kept(dir, number)};
    cairn_store_snapshot_path(path, dir, number);
    status = count_bytes(path, &entry->bytes, &other_bytes, &error);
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
        status = check_part(dir, entry->commit, i, depth, &sizes, &error);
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
    entry->bytes = other_bytes + sizes.written_bytes + sizes.older_bytes;
    entry->linked_bytes = sizes.older_bytes;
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
