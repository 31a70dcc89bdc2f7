/* The types of file systems, and what follows from them. */
#ifndef CAIRN_OS_HOST_FILESYSTEM_H
#define CAIRN_OS_HOST_FILESYSTEM_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

/* The types that callers single out. */
#define CAIRN_FS_EXT     0xef53U /* ext2, ext3 and ext4 */
#define CAIRN_FS_FUSE    0x65735546U
#define CAIRN_FS_MQUEUE  0x19800202U
#define CAIRN_FS_NFS     0x6969U
#define CAIRN_FS_OVERLAY 0x794c7630U
#define CAIRN_FS_PROC    0x9fa0U
#define CAIRN_FS_TMPFS   0x01021994U
#define CAIRN_FS_XFS     0x58465342U

typedef enum cairn_fs_kind {
    CAIRN_FS_OTHER,   /* other hosts may see it: NFS, Lustre, FUSE and all unknown ones */
    CAIRN_FS_LOCAL,   /* no other host sees it */
    CAIRN_FS_VIRTUAL, /* its files hold no data, as in /proc */
} cairn_fs_kind;

/* The f_type of statfs(2), or 0 if that fails. `fd` may have O_PATH. */
uint32_t cairn_fs_type(int fd);
uint32_t cairn_fs_type_at(const char *path);
cairn_fs_kind cairn_fs_kind_of(uint32_t type);
/* Whether it is local, and needs no space to overwrite what a file has. */
bool cairn_fs_overwrites_in_place(uint32_t type);
/* Makes a client of NFS see the names that other hosts have changed in a directory. `base` is as
 * for openat(2). */
void cairn_fs_refresh(int base, const char *directory);
/* Does all that a user can to make this host see a file or directory as its server has it: its
 * attributes and pages, or the names in it. It follows no symbolic link at the end of the path. */
void cairn_fs_revalidate(int base, const char *path);
/* How long the client of a path's file system usually answers from a cache that
 * cairn_fs_revalidate does not reach. */
double cairn_fs_cache_seconds(const char *path);
/* A client that still knows the name of a file which another host has removed does not create it
 * anew. Opening or writing fails instead. If errno may mean that, this waits for the client's cache
 * and returns true: try again. *waits begins at 0. It keeps errno. */
bool cairn_fs_outwait_stale_name(const char *path, int *waits);
/* open(2) with O_CREAT and O_CLOEXEC that does so. */
int cairn_fs_create(const char *path, int flags, mode_t mode);
/* Whether a file's time is the recorded one, or what a copy that keeps only whole seconds, as by
 * plain tar, has made of it. Both are in nanoseconds. */
static inline bool cairn_fs_is_same_time(uint64_t found, uint64_t recorded)
{
    return found == recorded || found == recorded - (recorded % 1000000000);
}
/* Whether the client of a directory's file system makes up inode numbers, which then differ between
 * hosts and mounts. */
bool cairn_fs_invents_inodes(const char *directory);
/* A number from 1 to INT64_MAX that changes when a path's file system is mounted anew on this host,
 * but not with the mount namespace. 0: the path cannot be examined. */
uint64_t cairn_fs_mount_id(const char *path);
/* The id that a path's file system keeps when it is attached to another host, or 0. */
uint64_t cairn_fs_lasting_id(const char *path);

#endif
