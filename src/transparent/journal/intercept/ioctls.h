/* What an ioctl does to a file. A request has a direction, a size, a *type* and a number, and the
 * type tells which driver or file system has defined it. */
#ifndef CAIRN_JOURNAL_INTERCEPT_IOCTLS_H
#define CAIRN_JOURNAL_INTERCEPT_IOCTLS_H

#include <stdbool.h>
#include <stdint.h>

/* linux/fs.h, which has these, cannot be included beside the C library's headers. */
#define JN_FICLONE      0x40049409
#define JN_FICLONERANGE 0x4020940d

/* The types by which no file system changes a file, so that the filter lets them pass. Any other
 * request of a device passes too, but only after the journal has looked at its descriptor. */
/* clang-format off */
#define JN_DEVICE_IOCTLS(X)                                                                                            \
    X('T') X('t') X('V') X(0x89) X(0x8b)                     /* terminals and sockets */                               \
    X(0x00) X('F') X('K') X('d') X('b') X('>') X(0xda)       /* GPUs */                                                \
    X(0x1b) X(';') X('x')                                    /* network cards, and XPMEM */                            \
    X(0x03) X(0x12) X('"') X('L') X('N') X('S') X('m')       /* disks and tapes */                                     \
    X('$') X(0xaa) X(0xae) X(0xb7) X(0xff)                   /* perf, userfaultfd, KVM, namespaces, pidfds */
/* clang-format on */

typedef enum jn_ioctl_kind {
    JN_IOCTL_HARMLESS,
    JN_IOCTL_CLONES,      /* the file gets the blocks of another */
    JN_IOCTL_RESERVES,    /* as fallocate does, and the size stays */
    JN_IOCTL_CLEARS,      /* a range becomes zeros, and the size stays */
    JN_IOCTL_SETS_FLAGS,  /* FS_IOC_SETFLAGS */
    JN_IOCTL_SETS_XFLAGS, /* FS_IOC_FSSETXATTR */
    JN_IOCTL_UNKNOWN
} jn_ioctl_kind;

jn_ioctl_kind jn_ioctl_kind_of(uint32_t request);
/* Whether a file system of this type may carry out a request with JN_IOCTL_UNKNOWN. */
bool jn_may_know_ioctl(uint32_t file_system, uint32_t request);

#endif
