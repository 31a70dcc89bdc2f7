/* The paths by which the owner opens the files of a container. A file of the host has its path
 * there, as in the journal. Any other file is reached through the holder's root directory. Images
 * store such paths, so a restore puts the new holder in the place of the old one. */
#ifndef CAIRN_IMAGE_CONTAINER_PATHS_H
#define CAIRN_IMAGE_CONTAINER_PATHS_H

#include "foundation/base/limits.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

/* The holder of the container that a process is in, or 0. */
pid_t cairn_container_holder(pid_t process);

/* Returns the path for a file that /proc shows as `shown` in a process of this holder's container.
 * That is `shown` itself if `holder` is 0, or if the file was opened outside the container. */
const char *cairn_container_path(pid_t holder, const char *shown, uint64_t inode, char buffer[static CAIRN_PATH_BYTES]);

bool cairn_container_path_is_inside(const char *path);

typedef struct cairn_holder_change {
    pid_t before, now;
} cairn_holder_change;

/* Sets the holders of the image that this thread restores. The array is borrowed until the next
 * call. */
void cairn_container_paths_follow(const cairn_holder_change *changes, size_t count);
/* Updates a path of that image, which is on the heap. Returns false without memory. */
bool cairn_container_path_renew(char **path);

#endif
