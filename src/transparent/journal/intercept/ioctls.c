/* Sorts the ioctls of files and directories by what they change (ioctls.h).
 *
 * A request is harmless if it is listed as that, or if its direction says that it only reads. All
 * others that the journal cannot describe are unknown, and so prevent a rollback. The table ignores
 * a request's size, which differs for 32-bit programs. */
#include "transparent/journal/intercept/ioctls.h"

#include "foundation/base/array.h"
#include "foundation/os/host/filesystem.h"

#include <linux/ioctl.h>
#include <linux/magic.h>
#include <stddef.h>

enum { GENERIC = 0x15, BTRFS = 0x94, CEPH = 0x97 }; /* types that are no letters */

/* The first row that has a request decides. */
static const struct {
    uint8_t type, first, last;
    jn_ioctl_kind kind;
} known[] = {
    {BTRFS, 9, 9, JN_IOCTL_CLONES},   /* FICLONE */
    {BTRFS, 13, 13, JN_IOCTL_CLONES}, /* FICLONERANGE */
    {'X', 40, 40, JN_IOCTL_RESERVES}, /* FS_IOC_RESVSP */
    {'X', 42, 42, JN_IOCTL_RESERVES}, /* FS_IOC_RESVSP64 */
    {'X', 41, 43, JN_IOCTL_CLEARS},   /* FS_IOC_UNRESVSP and FS_IOC_UNRESVSP64 */
    {'X', 57, 57, JN_IOCTL_CLEARS},   /* FS_IOC_ZERO_RANGE */
    {'X', 32, 32, JN_IOCTL_SETS_XFLAGS},
    {'f', 19, 19, JN_IOCTL_UNKNOWN},    /* FS_IOC_SET_ENCRYPTION_POLICY claims to read */
    {'f', 133, 133, JN_IOCTL_UNKNOWN},  /* FS_IOC_ENABLE_VERITY */
    {'f', 11, 12, JN_IOCTL_HARMLESS},   /* FS_IOC_FIEMAP; ext4 allocates delayed blocks */
    {'f', 18, 27, JN_IOCTL_HARMLESS},   /* ext4 caches extents; the keys of encryption */
    {'f', 40, 42, JN_IOCTL_HARMLESS},   /* ext4's cache of extents */
    {'f', 127, 175, JN_IOCTL_HARMLESS}, /* verity's digests; Lustre's stripes, locks and queries */
    {'f', 241, 241, JN_IOCTL_HARMLESS}, /* Lustre reads the stripes of a directory */
    {'f', 249, 249, JN_IOCTL_HARMLESS}, /* it finds a parent */
    {'i', 20, 23, JN_IOCTL_HARMLESS},   /* it examines a name */
    {'X', 38, 38, JN_IOCTL_HARMLESS},   /* XFS lists blocks */
    {'X', 44, 44, JN_IOCTL_HARMLESS},   /* it lists those of attributes */
    {'X', 56, 62, JN_IOCTL_HARMLESS},   /* it lists, trims and checks blocks; FS_IOC_GETFSMAP */
    {'X', 101, 106, JN_IOCTL_HARMLESS}, /* it lists inodes and makes handles */
    {'X', 119, 121, JN_IOCTL_HARMLESS}, /* FIFREEZE, FITHAW and FITRIM */
    {BTRFS, 2, 2, JN_IOCTL_HARMLESS},   /* it defragments */
    {BTRFS, 8, 8, JN_IOCTL_HARMLESS},   /* it syncs */
    {BTRFS, 16, 18, JN_IOCTL_HARMLESS}, /* it defragments and searches */
    {BTRFS, 20, 20, JN_IOCTL_HARMLESS}, /* it reports its space */
    {BTRFS, 30, 30, JN_IOCTL_HARMLESS}, /* it describes a device */
    {BTRFS, 35, 36, JN_IOCTL_HARMLESS}, /* it finds paths */
    {BTRFS, 54, 54, JN_IOCTL_HARMLESS}, /* FIDEDUPERANGE shares blocks that are equal */
    {BTRFS, 59, 62, JN_IOCTL_HARMLESS}, /* it describes subvolumes */
    {CEPH, 1, 5, JN_IOCTL_HARMLESS},    /* layouts, and a descriptor's way of caching */
    {GENERIC, 0, 2, JN_IOCTL_HARMLESS}, /* they describe the file system */
};

jn_ioctl_kind jn_ioctl_kind_of(uint32_t request)
{
    const unsigned type = _IOC_TYPE(request);
    const unsigned number = _IOC_NR(request);

#define OR_IS(device) || type == (device)
    if (false JN_DEVICE_IOCTLS(OR_IS)) {
        return JN_IOCTL_HARMLESS;
    }
    /* BeeGFS has a request with this number too, which reads. */
    if (type == 'f' && number == 2 && _IOC_DIR(request) == _IOC_WRITE) {
        return JN_IOCTL_SETS_FLAGS;
    }
    for (size_t i = 0; i < CAIRN_COUNT_OF(known); i++) {
        if (known[i].type == type && known[i].first <= number && number <= known[i].last) {
            return known[i].kind;
        }
    }
    return _IOC_DIR(request) == _IOC_READ ? JN_IOCTL_HARMLESS : JN_IOCTL_UNKNOWN;
}

/* Programs try the requests of one file system on any, and the others refuse them. Which ones a
 * server accepts is not known. */
bool jn_may_know_ioctl(uint32_t file_system, uint32_t request)
{
    const unsigned type = _IOC_TYPE(request);

    switch (file_system) {
    case CAIRN_FS_TMPFS:
    case CAIRN_FS_NFS:
        return false;
    case EXT4_SUPER_MAGIC:
        return type == 'f' || type == 'v';
    case XFS_SUPER_MAGIC:
        return type == 'f' || type == 'X';
    case BTRFS_SUPER_MAGIC:
        return type == 'f' || type == BTRFS;
    default:
        return true;
    }
}
