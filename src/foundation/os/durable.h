/* Creating directories and writing files so that they survive a crash. */
#ifndef CAIRN_OS_DURABLE_H
#define CAIRN_OS_DURABLE_H

#include "foundation/base/fail.h"
#include "foundation/base/limits.h"

#include <stddef.h>
#include <stdint.h>

/* Creates a directory and its missing parents with CAIRN_DIRECTORY_MODE, and syncs each new entry
 * into its parent. */
cairn_status cairn_make_directories(const char *path, cairn_error *error);
/* The same without syncing; *made is the number of new directories. They are durable after
 * cairn_sync_above(path, made), which is cheapest once the files in them have been synced. */
cairn_status cairn_make_directories_unsynced(const char *path, unsigned *made, cairn_error *error);
cairn_status cairn_sync_above(const char *path, unsigned made, cairn_error *error);
/* As cairn_make_directories, for the user's own files: the umask alone says who may write there. */
cairn_status cairn_make_user_directories(const char *path, cairn_error *error);
/* Syncs a directory: the entries that were created, renamed and removed in it are durable. */
cairn_status cairn_sync_directory(const char *path, cairn_error *error);
/* Between these two calls, this thread's syncs of directories are only noted, and the second makes
 * each of them once. Files are still synced before they get their names. So a group suits work
 * whose names nothing relies on before it is complete. The second call may come without the
 * first. */
void cairn_sync_group_begin(void);
cairn_status cairn_sync_group_end(cairn_error *error);

/* Syncs the entries that lead to a path, as far up as this user can have made them. */
cairn_status cairn_sync_ancestors(const char *path, cairn_error *error);
/* Returns 0 or an errno. What cannot be synced at all, such as a directory on some shared file
 * systems, gives 0. The kernel reports lost data only once, so a failure must not be retried. */
int cairn_sync_descriptor(int fd);

/* Transfer all bytes or fail; `path` is for the message. Reading past the end is CAIRN_E_CORRUPT. */
cairn_status cairn_write_at(int fd, const void *data, size_t bytes, uint64_t offset, const char *path,
                            cairn_error *error);
cairn_status cairn_read_at(int fd, void *data, size_t bytes, uint64_t offset, const char *path, cairn_error *error);

/* Closes a temporary file. If `status`, the result of writing it, is CAIRN_OK, the file is synced
 * and renamed to `path`. After any error it is removed. The directory is not synced. */
cairn_status cairn_publish_file(int fd, const char *temporary, const char *path, cairn_status status,
                                cairn_error *error);
/* Replaces a file atomically: writes PATH.tmp, syncs it, renames it and syncs the directory. */
cairn_status cairn_replace_file(const char *path, const void *data, size_t bytes, cairn_error *error);
/* The same for a result that the user has asked for, which is not private. */
cairn_status cairn_replace_user_file(const char *path, const void *data, size_t bytes, cairn_error *error);

#endif
