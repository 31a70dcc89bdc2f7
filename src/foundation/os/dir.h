/* Reading and removing directories. "." and ".." are never returned. os/durable.h creates directories. */
#ifndef CAIRN_OS_DIR_H
#define CAIRN_OS_DIR_H

#include <cairn/status.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* A directory that is being read, in no particular order. Entries may be removed meanwhile. */
typedef struct cairn_dir {
    const char *name; /* the current entry */
    int fd;           /* the directory, for fstatat, openat and unlinkat; -1 if it could not be opened */
    int error;        /* errno of a failed open or read, or 0 */
    void *stream;
} cairn_dir;

/* A directory that cannot be opened has no entries, and `error` is set. */
cairn_dir cairn_dir_open(const char *path);
bool cairn_dir_next(cairn_dir *dir);
/* Keeps `error`. May be called twice. */
void cairn_dir_close(cairn_dir *dir);

/* A loop over the entries, for callers to whom an unreadable directory is empty. Any way out of the
 * loop closes the directory.
 *     CAIRN_DIR_EACH(entry, path) {
 *         unlinkat(entry.fd, entry.name, 0);
 *     } */
#define CAIRN_DIR_EACH(entry, path)                                                                                    \
    for (__attribute__((cleanup(cairn_dir_close))) cairn_dir entry = cairn_dir_open(path); cairn_dir_next(&(entry));)

typedef struct cairn_names {
    char **names;
    size_t count;
} cairn_names;

/* Lists the entries that `keep` accepts (NULL: all), in the order of strcmp. After a failure the list
 * is empty and errno is set. CAIRN_E_NOT_FOUND: there is no such directory. */
cairn_status cairn_dir_list(const char *path, bool (*keep)(const char *name), cairn_names *list, cairn_error *error);
void cairn_names_free(cairn_names *list);

/* Whether the path is a directory of this user, and no link to one. */
bool cairn_dir_is_own(const char *path);
/* Opens such a directory and locks it by flock(2). Returns the descriptor, or -1 if the path is
 * anything else, the lock is refused, or the directory was removed meanwhile. */
int cairn_dir_lock_own(const char *path, int operation);

/* Removes a file, or a directory with all in it. Follows no links and enters no other file system.
 * Removes what it can, and reports the first failure. A missing path is no failure. */
cairn_status cairn_remove_tree(const char *path, cairn_error *error);

#endif
