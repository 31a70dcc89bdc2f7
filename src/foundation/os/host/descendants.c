#include "foundation/os/host/descendants.h"

#include "foundation/base/array.h"
#include "foundation/base/parse.h"
#include "foundation/os/proc.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

bool cairn_add_children(cairn_pids *list, pid_t pid, pid_t thread)
{
    char file[48];

    (void)snprintf(file, sizeof file, "task/%d/children", (int)thread);
    char *text = cairn_proc_read(pid, file, NULL);
    const char *at = text;
    bool ok = text != NULL;

    for (uint32_t child = 0; ok && cairn_take_spaces(&at) && cairn_take_u32(&at, &child);) {
        ok = CAIRN_RESERVE(list->items, list->capacity, list->count + 1);
        if (ok) {
            list->items[list->count++] = (pid_t)child;
        }
    }
    free(text);
    return ok;
}

pid_t *cairn_descendants(pid_t pid, size_t *count)
{
    cairn_pids list = {0};

    for (size_t i = 0; i <= list.count; i++) {
        const pid_t parent = i == 0 ? pid : list.items[i - 1];
        cairn_dir threads = cairn_proc_threads(parent);

        for (pid_t thread; (thread = cairn_proc_next(&threads)) > 0;) {
            (void)cairn_add_children(&list, parent, thread);
        }
        cairn_dir_close(&threads);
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

double cairn_proc_processor_seconds(pid_t pid)
{
    enum { FIELD_STATE = 3, FIELD_USER_TIME = 14, FIELD_SYSTEM_TIME_OF_CHILDREN = 17 }; /* as in proc(5) */
    char *text = cairn_proc_read(pid, "stat", NULL);
    const char *at = text != NULL ? strrchr(text, ')') : NULL;
    uint64_t ticks = 0;

    for (int field = FIELD_STATE; at != NULL && field <= FIELD_SYSTEM_TIME_OF_CHILDREN; field++) {
        at = strchr(at + 1, ' ');
        ticks += at != NULL && field >= FIELD_USER_TIME ? cairn_leading_u64(at + 1, 0) : 0;
    }
    free(text);
    return (double)ticks / (double)sysconf(_SC_CLK_TCK);
}

bool cairn_is_exiting(pid_t pid)
{
    char *sizes = cairn_proc_read(pid, "statm", NULL);
    const bool has_memory = sizes != NULL && sizes[0] != '0';

    free(sizes);
    return !has_memory;
}
