/* The names of a file that a process has open or mapped. `shown` is its path as /proc has it. */
#ifndef CAIRN_OS_LINKS_H
#define CAIRN_OS_LINKS_H

#include "foundation/base/limits.h"

#include <stdbool.h>
#include <stdint.h>

/* Whether NFS has given this name to an open file that was removed. */
bool cairn_link_is_nfs_remnant(const char *shown);
/* Whether the path says that this name of the file was removed. */
bool cairn_link_is_removed(const char *shown);
/* Whether it stands for shared memory that never had a name, such as a memfd. */
bool cairn_link_is_memory(const char *shown);
/* Finds a name of the regular file with this inode: the one that is shown, or after that was
 * removed a hard link in the same directory, as sem_open(3) leaves one. */
bool cairn_link_find(const char *shown, uint64_t inode, char path[static CAIRN_PATH_BYTES]);
/* Before Linux 6.8, /proc/PID/maps has the inode in an overlay's layer, which need not be that of
 * stat(2). This maps the file to learn whether it is the one that is shown with `inode` there. */
bool cairn_link_is_mapped_as(int fd, uint64_t inode);
/* Turns the inode of a line of /proc/PID/maps into that of stat(2), if the file still has its name. */
uint64_t cairn_link_inode_of_mapping(const char *shown, uint64_t inode);
/* Whether this is the file of a Unix socket that no process of this host has open any more. */
bool cairn_link_is_stale_socket(const char *path);

#endif
