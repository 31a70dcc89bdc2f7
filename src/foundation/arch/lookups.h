/* The system calls by which a program finds out whether a name exists, without opening the file. */
#ifndef CAIRN_ARCH_LOOKUPS_H
#define CAIRN_ARCH_LOOKUPS_H

#include "foundation/arch/arch.h"

#include <fcntl.h>

#define CAIRN_LOOKUP_FACCESSAT2   439
#define CAIRN_LOOKUP_GETXATTRAT   464
#define CAIRN_LOOKUP_LISTXATTRAT  465
#define CAIRN_LOOKUP_FILE_GETATTR 468

#ifdef SYS_stat
#define CAIRN_OLDER_LOOKUPS(X) X(SYS_stat) X(SYS_lstat) X(SYS_access) X(SYS_readlink)
#define CAIRN_LISTINGS(X)      X(SYS_getdents64) X(SYS_getdents)
#else
#define CAIRN_OLDER_LOOKUPS(X)
#define CAIRN_LISTINGS(X) X(SYS_getdents64)
#endif

/* All but the listings, and newfstatat and statx, which also examine descriptors. */
/* clang-format off */
#define CAIRN_LOOKUPS(X)                                                                                               \
    X(SYS_faccessat) X(CAIRN_LOOKUP_FACCESSAT2) X(SYS_readlinkat) X(SYS_statfs) X(SYS_execveat)                        \
    X(SYS_getxattr) X(SYS_lgetxattr) X(SYS_listxattr) X(SYS_llistxattr) X(CAIRN_LOOKUP_GETXATTRAT)                     \
    X(CAIRN_LOOKUP_LISTXATTRAT) X(CAIRN_LOOKUP_FILE_GETATTR) CAIRN_OLDER_LOOKUPS(X)
/* clang-format on */

#define CAIRN_NAME_IN_DIRENT64 19 /* offsets */
#define CAIRN_NAME_IN_DIRENT   18

/* Turns the older lookups into those that take a directory, with all their arguments. */
static inline cairn_arch_call cairn_arch_modern_lookup(cairn_arch_call call)
{
#ifdef SYS_stat
    const long *a = call.arguments;

    switch (call.number) {
    case SYS_stat:
        return (cairn_arch_call){SYS_newfstatat, {AT_FDCWD, a[0], a[1]}};
    case SYS_lstat:
        return (cairn_arch_call){SYS_newfstatat, {AT_FDCWD, a[0], a[1], AT_SYMLINK_NOFOLLOW}};
    case SYS_access:
        return (cairn_arch_call){SYS_faccessat, {AT_FDCWD, a[0], a[1]}};
    case SYS_readlink:
        return (cairn_arch_call){SYS_readlinkat, {AT_FDCWD, a[0], a[1], a[2]}};
    default:
        break;
    }
#endif
    return call;
}

/* Describes a lookup as newfstatat without its buffer, or as getdents64 with the offset of an entry's
 * name as a fourth argument. Other calls stay as they are. */
static inline cairn_arch_call cairn_arch_common_lookup(cairn_arch_call call)
{
    const long *a = call.arguments;

    switch (call.number) {
#ifdef SYS_stat
    case SYS_stat:
    case SYS_access:
#endif
    case SYS_statfs:
    case SYS_getxattr:
    case SYS_listxattr:
        return (cairn_arch_call){SYS_newfstatat, {AT_FDCWD, a[0]}};
#ifdef SYS_stat
    case SYS_lstat:
    case SYS_readlink:
#endif
    case SYS_lgetxattr:
    case SYS_llistxattr:
        return (cairn_arch_call){SYS_newfstatat, {AT_FDCWD, a[0], 0, AT_SYMLINK_NOFOLLOW}};
#ifdef SYS_stat
    case SYS_getdents:
        return (cairn_arch_call){SYS_getdents64, {a[0], a[1], a[2], CAIRN_NAME_IN_DIRENT}};
#endif
    case SYS_getdents64:
        return (cairn_arch_call){SYS_getdents64, {a[0], a[1], a[2], CAIRN_NAME_IN_DIRENT64}};
    case SYS_faccessat:
        return (cairn_arch_call){SYS_newfstatat, {a[0], a[1]}};
    case CAIRN_LOOKUP_FACCESSAT2:
        return (cairn_arch_call){SYS_newfstatat, {a[0], a[1], 0, a[3]}};
    case SYS_readlinkat: /* realpath(3) takes its EINVAL for a file */
        return (cairn_arch_call){SYS_newfstatat, {a[0], a[1], 0, AT_SYMLINK_NOFOLLOW}};
    case CAIRN_LOOKUP_FILE_GETATTR:
    case SYS_execveat:
        return (cairn_arch_call){SYS_newfstatat, {a[0], a[1], 0, a[4]}};
    case SYS_openat:
        if ((a[2] & O_PATH) == 0) {
            return call;
        }
        return (cairn_arch_call){SYS_newfstatat, {a[0], a[1], 0, (a[2] & O_NOFOLLOW) != 0 ? AT_SYMLINK_NOFOLLOW : 0}};
    case CAIRN_LOOKUP_GETXATTRAT:
    case CAIRN_LOOKUP_LISTXATTRAT:
    case SYS_statx:
        return (cairn_arch_call){SYS_newfstatat, {a[0], a[1], 0, a[2]}};
    default:
        return call;
    }
}

#endif
