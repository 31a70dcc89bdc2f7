/* The mounts of a process, and the paths that the files of another mount namespace have in this
 * one. A container shows the host's files under other paths. */
#ifndef CAIRN_OS_HOST_MOUNT_TABLE_H
#define CAIRN_OS_HOST_MOUNT_TABLE_H

#include "foundation/base/limits.h"

#include <stdbool.h>
#include <stddef.h>
#include <sys/types.h>

typedef struct cairn_mount {
    const char *device; /* "MAJOR:MINOR" */
    const char *root;   /* the path within the file system */
    const char *point;
    const char *type;
    bool is_writable;
    bool is_in_memory; /* what is written to it ends with it */
} cairn_mount;

/* All zeros is an empty one. */
typedef struct cairn_mount_table {
    char *text;
    cairn_mount *items;
    size_t count, capacity;
} cairn_mount_table;

/* Free the table after a failure too. */
bool cairn_mount_table_read(pid_t process, cairn_mount_table *table);
void cairn_mount_table_free(cairn_mount_table *table);
/* Returns the first mount of this device, or NULL. */
const cairn_mount *cairn_mount_table_find(const cairn_mount_table *table, const char *device);
bool cairn_mount_table_has_device(const cairn_mount_table *table, const char *device);

/* Finds the path by which this process reaches the file that `process` knows as the absolute path
 * `inside`. Returns false if there is none, or if the file does not exist. */
bool cairn_mount_find_outside(pid_t process, const char *inside, char outside[static CAIRN_PATH_BYTES]);

#endif
