/* Removing snapshots. A snapshot is first uncommitted (its record removed and the folder synced), then emptied, then
 * its folder is removed: at whatever point a crash comes, what is left either is as it was or looks uncommitted, and
 * the next prune ends it. */
#include "protocols/snapshot/store/files.h"

#include "foundation/os/dir.h"
#include "foundation/os/path.h"
#include "foundation/rundir/closed.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/steps/floor.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static cairn_status remove_name(int folder, const char *path, const char *name, bool *any, cairn_error *error)
{
    if (unlinkat(folder, name, 0) == 0) {
        *any = true;
        return CAIRN_OK;
    }
    if (errno == ENOENT) {
        return CAIRN_OK;
    }
    int why = errno;
    char what[300];

    (void)snprintf(what, sizeof what, "remove %.255s", name);
    return cairn_fail_errno(error, why, path, what);
}

cairn_status cairn_store_remove(const char *dir, uint64_t number, bool *any, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    struct stat about;

    *any = false;
    if (lstat(cairn_store_snapshot_path(path, dir, number), &about) == 0 && S_ISLNK(about.st_mode)) {
        return cairn_fail(error, CAIRN_E_STATE, "%s is a symbolic link, and Cairn removes nothing behind one", path);
    }
    if (cairn_store_holds_newer(path, error)) {
        return CAIRN_E_VERSION;
    }
    cairn_dir entry = cairn_dir_open(path);
    if (entry.error != 0) {
        return entry.error == ENOENT ? CAIRN_OK : cairn_fail_errno(error, entry.error, path, "read the directory");
    }
    cairn_status status = cairn_store_uncommit(entry.fd, path, any, error);
    while (status == CAIRN_OK && cairn_dir_next(&entry)) {
        if (cairn_store_is_ours(entry.name)) {
            status = remove_name(entry.fd, path, entry.name, any, error);
        }
    }
    cairn_dir_close(&entry);
    if (status != CAIRN_OK) {
        return status;
    }
    if (rmdir(path) == 0) {
        *any = true;
    } else if (errno != ENOTEMPTY && errno != EEXIST && errno != ENOENT) {
        return cairn_fail_errno(error, errno, path, "remove the directory");
    }
    return cairn_sync_directory(cairn_path_parent(path, path), error);
}

/* May this one go, given how many usable ones are newer? What cannot be judged stays until `keep` newer ones can be
 * used. */
static bool may_go(const char *dir, const cairn_entry *entry, uint32_t usable, uint32_t keep)
{
    switch (entry->use) {
    case CAIRN_USE_NEWER:
    case CAIRN_USE_ASIDE:
        return false;
    case CAIRN_USE_YES:
    case CAIRN_USE_UNREADABLE:
        return usable >= keep;
    case CAIRN_USE_UNCOMMITTED:
        /* A proposed record that was chosen gets its name before a later snapshot is taken. */
        return usable >= (entry->undecided && !cairn_store_is_proposed(dir, entry->number) ? keep : 1);
    case CAIRN_USE_DAMAGED:
    case CAIRN_USE_OTHER_RUN:
        break;
    }
    return usable > 0;
}

/* The newest usable snapshot below `limit` that is not at risk, or 0. */
static uint64_t find_way_back(const char *dir, const char *run, uint64_t limit)
{
    uint64_t *numbers = NULL;
    size_t count = 0;
    uint64_t found = 0;

    if (cairn_store_numbers(dir, &numbers, &count, NULL) != CAIRN_OK) {
        return 0;
    }
    for (size_t i = 0; i < count && found == 0; i++) {
        if (numbers[i] < limit && !cairn_closed_is_marked(dir, run, numbers[i]) &&
            cairn_store_check(dir, numbers[i], run, CAIRN_DEPTH_SEALS, &(cairn_error){0}) == CAIRN_OK) {
            found = numbers[i];
        }
    }
    free(numbers);
    return found;
}

uint64_t cairn_store_before_closed(const char *dir, const char *run)
{
    return find_way_back(dir, run, UINT64_MAX);
}

bool cairn_store_before_mpi(const char *dir, const char *run, uint64_t *snapshot)
{
    char path[CAIRN_PATH_BYTES];
    uint64_t first = 0;

    (void)cairn_rundir_of_run(path, dir, run, RUNDIR_FIRST_WITH_MPI, NULL);
    if (cairn_floor_file_read(path, &first, NULL) != CAIRN_OK || first == 0) {
        return false;
    }
    *snapshot = find_way_back(dir, run, first);
    return true;
}

/* The snapshots that the run protects. */
typedef struct protection {
    uint64_t previous;
    cairn_run_back back; /* those that are yet to be set aside */
    uint64_t before_closed, before_mpi;
} protection;

static protection protection_of(const char *dir)
{
    cairn_run_record *record = NULL;
    protection found = {0};

    if (cairn_run_record_read(dir, &record, NULL) == CAIRN_OK) {
        const bool has_closed = record->transparent > 0 && cairn_closed_newest(dir, record->run) > 0;

        found = (protection){.previous = record->previous,
                             .back = record->back,
                             .before_closed = has_closed ? cairn_store_before_closed(dir, record->run) : 0};
        if (record->transparent > 0) {
            (void)cairn_store_before_mpi(dir, record->run, &found.before_mpi);
        }
    }
    cairn_run_record_free(record);
    return found;
}

cairn_status cairn_store_prune(const char *dir, const char *run, uint32_t keep, cairn_depth depth, uint64_t **removed,
                               size_t *removed_count, cairn_error *error)
{
    return cairn_store_prune_checked(dir, run, keep, depth, NULL, NULL, removed, removed_count, error);
}

cairn_status cairn_store_prune_checked(const char *dir, const char *run, uint32_t keep, cairn_depth depth,
                                       void (*check)(const void *context), const void *context, uint64_t **removed,
                                       size_t *removed_count, cairn_error *error)
{
    const protection spared = protection_of(dir);
    uint64_t *numbers = NULL;
    uint64_t *gone = NULL;
    size_t count = 0;
    size_t gone_count = 0;
    uint32_t usable = 0;
    cairn_status status;

    if (keep == 0) {
        return cairn_fail(error, CAIRN_E_INVALID, "prune: at least one snapshot must be kept");
    }
    status = cairn_store_numbers(dir, &numbers, &count, error);
    if (status != CAIRN_OK) {
        return status;
    }
    gone = calloc(count + 1, sizeof *gone);
    if (gone == NULL) {
        free(numbers);
        return cairn_fail(error, CAIRN_E_NOMEM, "%s: no memory", dir);
    }
    for (size_t i = 0; i < count && status == CAIRN_OK; i++) {
        bool any = false;

        if (cairn_store_is_kept(dir, numbers[i]) || cairn_run_has_left(&spared.back, numbers[i])) {
            continue;
        }
        /* Once enough usable ones were met, older ones go whatever they are, and need not be read. */
        if (usable < keep) {
            cairn_entry entry;

            cairn_store_examine(dir, numbers[i], run, depth, &entry);
            cairn_store_free(entry.commit);
            if (!may_go(dir, &entry, usable, keep)) {
                usable += entry.use == CAIRN_USE_YES;
                continue;
            }
        }
        if (numbers[i] == spared.before_closed || numbers[i] == spared.before_mpi) {
            continue;
        }
        if (check != NULL) {
            check(context);
        }
        status = numbers[i] == spared.previous ? CAIRN_OK : cairn_store_remove(dir, numbers[i], &any, error);
        status = status == CAIRN_E_VERSION || status == CAIRN_E_STATE ? CAIRN_OK : status;
        if (any) {
            gone[gone_count++] = numbers[i];
        }
    }
    free(numbers);
    if (removed_count != NULL) {
        *removed_count = gone_count;
    }
    if (removed != NULL) {
        *removed = gone;
    } else {
        free(gone);
    }
    return status;
}

/* Then a lost record may be rebuilt from the parts. */
static bool may_have_first_part(const char *dir, uint64_t number)
{
    const uint32_t hosts[] = {CAIRN_NO_HOST, 0};
    char path[CAIRN_PATH_BYTES];

    for (size_t i = 0; i < sizeof hosts / sizeof hosts[0]; i++) {
        cairn_store_located_path(path, cairn_store_snapshot_path(path, dir, number), 0, hosts[i]);
        if (access(path, F_OK) == 0 || errno != ENOENT) {
            return true;
        }
    }
    return false;
}

uint64_t cairn_store_oldest(const char *dir, const char *run)
{
    uint64_t *numbers = NULL;
    size_t count = 0;
    uint64_t oldest = 0;

    if (cairn_store_numbers(dir, &numbers, &count, NULL) != CAIRN_OK) {
        return 0;
    }
    for (size_t i = count; i-- > 0 && oldest == 0;) {
        cairn_commit *commit = NULL;
        const cairn_status status = cairn_store_read(dir, numbers[i], &commit, NULL);

        if (status == CAIRN_OK) {
            oldest = strcmp(commit->run, run) == 0 || cairn_store_is_adopted(dir, numbers[i], run) ? numbers[i] : 0;
        } else if (status != CAIRN_E_NOT_FOUND || may_have_first_part(dir, numbers[i])) {
            oldest = numbers[i];
        }
        cairn_store_free(commit);
    }
    free(numbers);
    return cairn_closed_is_marked(dir, run, oldest) && cairn_store_before_closed(dir, run) == 0 ? 0 : oldest;
}

/* ---------------------------------------------------------------- a full disk */

/* Entries are newest first. */
static uint64_t choose_kept(const cairn_entry *entries, size_t count, uint64_t needed)
{
    uint64_t newest = 0;

    for (size_t i = 0; i < count; i++) {
        if (entries[i].use == CAIRN_USE_YES && entries[i].number == needed) {
            return needed;
        }
        newest = newest == 0 && entries[i].use == CAIRN_USE_YES ? entries[i].number : newest;
    }
    return newest;
}

static cairn_status give_way(const char *dir, const cairn_entry *entries, size_t count, cairn_space *space,
                             cairn_error *error)
{
    const uint64_t before_closed = protection_of(dir).before_closed;
    uint64_t oldest = 0;
    cairn_status status = CAIRN_OK;
    bool any = false;

    for (size_t i = 0; i < count && status == CAIRN_OK; i++) {
        const cairn_entry *entry = &entries[i];

        if (entry->number >= space->failed || entry->number == space->busy || entry->use == CAIRN_USE_NEWER) {
            continue;
        }
        if (entry->is_kept) {
            space->pinned++;
        } else if (entry->use != CAIRN_USE_UNCOMMITTED) {
            space->left++;
            oldest = entry->number != space->kept && entry->number != before_closed ? entry->number : oldest;
        } else if (entry->bytes > 0 && (space->kept != 0 || !entry->undecided)) {
            status = cairn_store_remove(dir, entry->number, &any, error);
            space->freed = space->freed || any;
        }
    }
    if (status == CAIRN_OK && !space->freed && space->kept != 0 && oldest != 0) {
        status = cairn_store_remove(dir, oldest, &space->freed, error);
        space->removed = space->freed ? oldest : 0;
        space->left -= space->freed;
    }
    return status == CAIRN_E_STATE ? CAIRN_OK : status; /* kept just now; the next attempt removes another */
}

static uint32_t count_aside(const char *dir)
{
    char aside[CAIRN_PATH_BYTES];
    uint64_t *numbers = NULL;
    size_t count = 0;

    (void)cairn_rundir_path(aside, dir, RUNDIR_ASIDE, NULL);
    (void)cairn_store_numbers(aside, &numbers, &count, NULL);
    free(numbers);
    return (uint32_t)count;
}

cairn_status cairn_store_free_space(const char *dir, cairn_space *space, cairn_error *error)
{
    cairn_entry *entries = NULL;
    size_t count = 0;
    cairn_status status = cairn_store_list(dir, NULL, CAIRN_DEPTH_SEALS, &entries, &count, error);

    *space = (cairn_space){.failed = space->failed, .needed = space->needed, .busy = space->busy};
    if (status == CAIRN_OK) {
        space->kept = choose_kept(entries, count, space->needed);
        status = give_way(dir, entries, count, space, error);
    }
    cairn_store_list_free(entries, count);
    space->pinned += count_aside(dir);
    return status;
}
