/* How much this user can still write in a directory, and what limits that.
 *
 *   file system   statfs(2) shows                        quotactl(2) shows   not shown
 *   ext4, XFS     the disk, or a project's quota         users, groups
 *   Lustre        the disk, or a project's quota                             users, groups, one full OST
 *   GPFS          the disk; with --filesetdf a fileset's                     users, groups
 *   NFS           what the server's statfs shows                             users, groups
 *
 * A limit that is not shown appears only when a write fails with EDQUOT or ENOSPC. */
#ifndef CAIRN_OS_HOST_SPACE_H
#define CAIRN_OS_HOST_SPACE_H

#include <stdbool.h>
#include <stdint.h>

#define CAIRN_SPACE_UNLIMITED UINT64_MAX /* also of a file system that reports no size */

typedef enum cairn_space_limit {
    CAIRN_SPACE_DISK,
    CAIRN_SPACE_USER,
    CAIRN_SPACE_GROUP,
    CAIRN_SPACE_PROJECT,
    CAIRN_SPACE_MEMORY, /* files on tmpfs count against the memory of the host and the control group */
} cairn_space_limit;

/* The limit that leaves the least. */
typedef struct cairn_space_amount {
    uint64_t free, total;
    cairn_space_limit limit;
} cairn_space_amount;

typedef struct cairn_disk_space {
    cairn_space_amount bytes, files;
    bool may_hide_quotas; /* the file system is of a kind whose quotas cannot all be read */
} cairn_disk_space;

/* A directory that does not exist yet counts as its nearest parent that does. Returns false with
 * errno set; everything is then unlimited. */
bool cairn_space_read(const char *directory, cairn_disk_space *space);
/* "the disk", "the user's quota", and so on. */
const char *cairn_space_limit_name(cairn_space_limit limit);

#endif
