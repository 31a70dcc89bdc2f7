#include "protocols/snapshot/store/aside.h"

#include "foundation/base/array.h"
#include "protocols/snapshot/store/files.h"

#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

const char *cairn_store_aside(char path[CAIRN_PATH_BYTES], const char *dir)
{
    (void)cairn_rundir_path(path, dir, RUNDIR_ASIDE, NULL);
    return path;
}

bool cairn_store_home(char home[CAIRN_PATH_BYTES], const char *dir, uint64_t number)
{
    char path[CAIRN_PATH_BYTES];
    const bool is_aside = access(cairn_store_snapshot_path(path, cairn_store_aside(path, dir), number), F_OK) == 0;

    if (is_aside) {
        (void)cairn_store_aside(home, dir);
    } else {
        (void)cairn_path_format(home, NULL, "%s", dir);
    }
    return is_aside;
}

cairn_status cairn_store_move(const char *from, const char *to, uint64_t number, cairn_error *error)
{
    char source[CAIRN_PATH_BYTES];
    char target[CAIRN_PATH_BYTES];
    char parent[CAIRN_PATH_BYTES];
    cairn_status status =
        cairn_make_directories(cairn_path_parent(parent, cairn_store_snapshot_path(target, to, number)), error);

    if (status == CAIRN_OK && rename(cairn_store_snapshot_path(source, from, number), target) != 0) {
        return cairn_fail_errno(error, errno, source, "move the snapshot");
    }
    status = status == CAIRN_OK ? cairn_sync_directory(parent, error) : status;
    return status == CAIRN_OK ? cairn_sync_directory(cairn_path_parent(parent, source), error) : status;
}

static void remove_if_empty(const char *aside)
{
    char path[CAIRN_PATH_BYTES];

    (void)cairn_rundir_path(path, aside, RUNDIR_SNAPSHOTS, NULL);
    (void)rmdir(path);
    (void)rmdir(aside);
}

cairn_status cairn_store_bring_back(const char *dir, uint64_t number, cairn_error *error)
{
    char home[CAIRN_PATH_BYTES];

    if (!cairn_store_home(home, dir, number)) {
        return CAIRN_OK;
    }
    const cairn_status status = cairn_store_move(home, dir, number, error);
    remove_if_empty(home);
    return status;
}

/* What an interrupted attempt has left is of no use, and is removed instead. */
static cairn_status set_aside(const char *dir, uint64_t number, cairn_error *error)
{
    char aside[CAIRN_PATH_BYTES];
    cairn_entry entry;
    bool any;

    cairn_store_examine(dir, number, NULL, CAIRN_DEPTH_SEALS, &entry);
    cairn_store_free(entry.commit);
    if (entry.use == CAIRN_USE_UNCOMMITTED && !entry.undecided && !entry.is_kept) {
        return cairn_store_remove(dir, number, &any, error);
    }
    return cairn_store_move(dir, cairn_store_aside(aside, dir), number, error);
}

cairn_status cairn_store_settle(const char *dir, const cairn_run_back *back, cairn_error *error)
{
    uint64_t *numbers = NULL;
    size_t count = 0;

    if (back->last == 0) {
        return CAIRN_OK;
    }
    cairn_status status = cairn_store_bring_back(dir, back->to, error);
    status = status == CAIRN_OK ? cairn_store_numbers(dir, &numbers, &count, error) : status;
    for (size_t i = 0; i < count && status == CAIRN_OK; i++) {
        status = cairn_run_has_left(back, numbers[i]) ? set_aside(dir, numbers[i], error) : CAIRN_OK;
    }
    free(numbers);
    return status;
}

static int newest_first(const void *left, const void *right)
{
    return cairn_descending_u64(&((const cairn_entry *)left)->number, &((const cairn_entry *)right)->number);
}

static void mark_aside(cairn_entry *entry)
{
    entry->is_aside = true;
    if (entry->use == CAIRN_USE_YES) {
        entry->use = CAIRN_USE_ASIDE;
        (void)snprintf(entry->why, sizeof entry->why, "%s", cairn_use_names[entry->use]);
    }
}

cairn_status cairn_store_list_all(const char *dir, const cairn_run_record *record, cairn_depth depth,
                                  cairn_entry **entries, size_t *count, cairn_error *error)
{
    const char *const run = record != NULL ? record->run : NULL;
    const cairn_run_back back = record != NULL ? record->back : (cairn_run_back){0};
    char aside[CAIRN_PATH_BYTES];
    cairn_entry *others = NULL;
    size_t other_count = 0;
    cairn_status status = cairn_store_list(dir, run, depth, entries, count, error);
    size_t capacity = *count;

    for (size_t i = 0; i < *count; i++) {
        if (cairn_run_has_left(&back, (*entries)[i].number)) {
            mark_aside(&(*entries)[i]);
        }
    }
    if (status == CAIRN_OK) {
        status = cairn_store_list(cairn_store_aside(aside, dir), run, depth, &others, &other_count, error);
    }
    if (other_count > 0 && !CAIRN_RESERVE(*entries, capacity, *count + other_count)) {
        status = cairn_fail(error, CAIRN_E_NOMEM, "%s: no memory for its snapshots", dir);
    }
    if (status != CAIRN_OK) {
        cairn_store_list_free(others, other_count);
        cairn_store_list_free(*entries, *count);
        *entries = NULL;
        *count = 0;
        return status;
    }
    for (size_t i = 0; i < other_count; i++) {
        if (others[i].number != back.to) {
            mark_aside(&others[i]);
        }
        (*entries)[(*count)++] = others[i];
    }
    free(others);
    if (other_count > 0) {
        qsort(*entries, *count, sizeof **entries, newest_first);
    }
    return CAIRN_OK;
}

cairn_status cairn_store_prune_aside(const char *dir, uint64_t needed, uint64_t **removed, size_t *removed_count,
                                     cairn_error *error)
{
    char aside[CAIRN_PATH_BYTES];
    size_t count = 0;
    cairn_status status = cairn_store_numbers(cairn_store_aside(aside, dir), removed, &count, error);

    *removed_count = 0;
    for (size_t i = 0; i < count && status == CAIRN_OK; i++) {
        bool any = false;

        status = (*removed)[i] == needed ? CAIRN_OK : cairn_store_remove(aside, (*removed)[i], &any, error);
        status = status == CAIRN_E_VERSION || status == CAIRN_E_STATE ? CAIRN_OK : status;
        if (any) {
            (*removed)[(*removed_count)++] = (*removed)[i];
        }
    }
    remove_if_empty(aside);
    return status;
}
