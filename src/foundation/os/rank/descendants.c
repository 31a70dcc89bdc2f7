#include "foundation/os/rank/descendants.h"

#include "foundation/base/array.h"
#include "foundation/base/parse.h"
#include "foundation/os/proc.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

typedef struct pid_list {
    pid_t *items;
    size_t count, capacity;
} pid_list;

static void add_children(pid_list *list, pid_t parent)
{
    cairn_dir threads = cairn_proc_threads(parent);
    char file[64];

    for (pid_t thread; (thread = cairn_proc_next(&threads)) > 0;) {
        (void)snprintf(file, sizeof file, "task/%d/children", (int)thread);
        char *text = cairn_proc_read(parent, file, NULL);
        const char *at = text;
        uint32_t child = 0;

        while (cairn_take_u32(&at, &child) && cairn_take_spaces(&at) &&
               CAIRN_RESERVE(list->items, list->capacity, list->count + 1)) {
            list->items[list->count++] = (pid_t)child;
        }
        free(text);
    }
    cairn_dir_close(&threads);
}

pid_t *cairn_descendants(pid_t pid, size_t *count)
{
    pid_list list = {0};

    add_children(&list, pid);
    for (size_t i = 0; i < list.count; i++) {
        add_children(&list, list.items[i]);
    }
    *count = list.count;
    return list.items;
}

bool cairn_proc_shares_file(pid_t pid, int fd)
{
    char path[64];
    struct stat own;
    struct stat its;

    if (fstat(fd, &own) != 0) {
        return false;
    }
    (void)snprintf(path, sizeof path, "/proc/%d/fd", (int)pid);
    CAIRN_DIR_EACH(entry, path) {
        if (fstatat(entry.fd, entry.name, &its, 0) == 0 && its.st_dev == own.st_dev && its.st_ino == own.st_ino) {
            return true;
        }
    }
    return false;
}

uint64_t cairn_proc_private_bytes(pid_t pid)
{
    char *text = cairn_proc_read(pid, "statm", NULL);
    const char *at = text;
    uint64_t size = 0;
    uint64_t resident = 0;
    uint64_t shared = 0;
    const bool is_known = cairn_take_u64(&at, &size) && cairn_take_spaces(&at) && cairn_take_u64(&at, &resident) &&
                          cairn_take_spaces(&at) && cairn_take_u64(&at, &shared) && shared <= resident;

    free(text);
    return is_known ? (resident - shared) * (uint64_t)sysconf(_SC_PAGESIZE) : 0;
}
