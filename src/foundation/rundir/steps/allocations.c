#include "foundation/rundir/steps/allocations.h"

#include "foundation/os/durable.h"
#include "foundation/rundir/paths.h"

#include <unistd.h>

uint32_t cairn_allocations_count(const char *dir)
{
    char path[CAIRN_PATH_BYTES];
    uint32_t count = 0;

    while (cairn_rundir_numbered(path, dir, RUNDIR_ALLOCATION, count, NULL) == CAIRN_OK && access(path, F_OK) == 0) {
        count++;
    }
    return count;
}

cairn_status cairn_allocations_read(const char *dir, uint32_t number, cairn_step_task *allocation, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];

    (void)cairn_rundir_numbered(path, dir, RUNDIR_ALLOCATION, number, NULL);
    return cairn_task_read(path, 0, allocation, NULL, error);
}

static bool is_recorded(const char *dir, uint32_t number, const cairn_step_task *allocation)
{
    cairn_step_task stored = {0};
    bool is_same = cairn_allocations_read(dir, number, &stored, NULL) == CAIRN_OK && stored.count == allocation->count;

    for (size_t i = 0; is_same && i < stored.count; i++) {
        is_same = strcmp(stored.items[i], allocation->items[i]) == 0;
    }
    cairn_strings_free(&stored);
    return is_same;
}

cairn_status cairn_allocations_add(const char *dir, const cairn_step_task *allocation, cairn_error *error)
{
    const uint32_t count = cairn_allocations_count(dir);
    char path[CAIRN_PATH_BYTES];
    char parent[CAIRN_PATH_BYTES];

    if (count > 0 && is_recorded(dir, count - 1, allocation)) {
        return CAIRN_OK;
    }
    (void)cairn_rundir_numbered(path, dir, RUNDIR_ALLOCATION, count, NULL);
    const cairn_status status = cairn_make_directories(cairn_path_parent(parent, path), error);

    return status == CAIRN_OK ? cairn_tasks_write(path, allocation, 1, error) : status;
}

static bool is_same_host(const char *one, const char *other)
{
    const bool is_address = one[strspn(one, "0123456789.")] == '\0';
    const size_t length = strcspn(one, ".");

    return is_address ? strcmp(one, other) == 0 : strcspn(other, ".") == length && strncmp(one, other, length) == 0;
}

size_t cairn_host_index(const cairn_strings *hosts, const char *name)
{
    size_t index = 0;

    while (index < hosts->count && !is_same_host(name, hosts->items[index])) {
        index++;
    }
    return index;
}

static bool has_host(const cairn_strings *hosts, const char *name)
{
    return cairn_host_index(hosts, name) < hosts->count;
}

const char *cairn_host_successor(const cairn_strings *earlier, const cairn_strings *present, const char *name)
{
    const size_t index = cairn_host_index(earlier, name);
    size_t gone = 0; /* of the earlier hosts before this one */
    size_t added = 0;

    if (has_host(present, name)) {
        return present->items[cairn_host_index(present, name)];
    }
    if (index == earlier->count || present->count == 0) {
        return NULL;
    }
    for (size_t i = 0; i < index; i++) {
        gone += !has_host(present, earlier->items[i]);
    }
    for (size_t i = 0; i < present->count; i++) {
        if (!has_host(earlier, present->items[i]) && added++ == gone) {
            return present->items[i];
        }
    }
    return present->items[gone % present->count];
}
