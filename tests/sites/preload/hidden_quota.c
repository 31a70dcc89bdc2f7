/* Makes tmpfs look like a file system of a petabyte that is 99 % full, and of an unknown kind. Its
 * real size is then a limit that only a write can find, as a user's quota is on Lustre or NFS. */
#include <linux/magic.h>
#include <sys/syscall.h>
#include <sys/types.h>
#include <sys/vfs.h>
#include <unistd.h>

#define UNKNOWN_TYPE 0x12345678

__attribute__((visibility("default"))) int fstatfs(int fildes, struct statfs *buf)
{
    const int result = (int)syscall(SYS_fstatfs, fildes, buf);

    if (result == 0 && buf->f_type == TMPFS_MAGIC) {
        buf->f_type = UNKNOWN_TYPE;
        buf->f_blocks = ((fsblkcnt_t)1 << 50) / (fsblkcnt_t)buf->f_frsize;
        buf->f_bavail = buf->f_blocks / 100;
    }
    return result;
}
