/* The system calls that change the owner, the extended attributes or the flags of a file, and the
 * end of the kernel's table of calls. */
#ifndef CAIRN_ARCH_ATTRIBUTES_H
#define CAIRN_ARCH_ATTRIBUTES_H

#include "foundation/arch/arch.h"

#include <fcntl.h>

/* Old headers lack these. All processors number them alike. */
enum {
    CAIRN_SYS_REMOVEXATTRAT = 466,
    CAIRN_SYS_FILE_SETATTR = 469,
    /* This is fchroot. Before raising it, give the journal each new call that changes a file. */
    CAIRN_SYS_LAST_KNOWN = 472
};

#ifdef SYS_chown
#define CAIRN_OLDER_ATTRIBUTE_CALLS(X) X(SYS_chown) X(SYS_lchown)
#else
#define CAIRN_OLDER_ATTRIBUTE_CALLS(X)
#endif

/* clang-format off */
#define CAIRN_ATTRIBUTE_CALLS(X)                                                                                       \
    X(SYS_setxattr) X(SYS_lsetxattr) X(SYS_fsetxattr) X(CAIRN_SYS_SETXATTRAT)                                          \
    X(SYS_removexattr) X(SYS_lremovexattr) X(SYS_fremovexattr) X(CAIRN_SYS_REMOVEXATTRAT)                              \
    X(SYS_fchown) X(SYS_fchownat) X(CAIRN_SYS_FILE_SETATTR) CAIRN_OLDER_ATTRIBUTE_CALLS(X)
/* clang-format on */

/* Describes a change of the owner as fchownat, and one of an extended attribute as setxattrat
 * without the value. Other calls stay as they are. */
static inline cairn_arch_call cairn_arch_common_attribute_call(cairn_arch_call call)
{
    const long *a = call.arguments;

    switch (call.number) {
#ifdef SYS_chown
    case SYS_chown:
        return (cairn_arch_call){SYS_fchownat, {AT_FDCWD, a[0], a[1], a[2]}};
    case SYS_lchown:
        return (cairn_arch_call){SYS_fchownat, {AT_FDCWD, a[0], a[1], a[2], AT_SYMLINK_NOFOLLOW}};
#endif
    case SYS_fchown:
        return (cairn_arch_call){SYS_fchownat, {a[0], 0, a[1], a[2], AT_EMPTY_PATH}};
    case SYS_setxattr:
    case SYS_removexattr:
        return (cairn_arch_call){CAIRN_SYS_SETXATTRAT, {AT_FDCWD, a[0], 0, a[1]}};
    case SYS_lsetxattr:
    case SYS_lremovexattr:
        return (cairn_arch_call){CAIRN_SYS_SETXATTRAT, {AT_FDCWD, a[0], AT_SYMLINK_NOFOLLOW, a[1]}};
    case SYS_fsetxattr:
    case SYS_fremovexattr:
        return (cairn_arch_call){CAIRN_SYS_SETXATTRAT, {a[0], 0, AT_EMPTY_PATH, a[1]}};
    case CAIRN_SYS_REMOVEXATTRAT:
        return (cairn_arch_call){CAIRN_SYS_SETXATTRAT, {a[0], a[1], a[2], a[3]}};
    default:
        return call;
    }
}

#endif
