/* Shows each journal's directory as one on Btrfs, where the table of grants cannot be mapped, as it
 * cannot on NFS and Lustre. */
#include <string.h>
#include <sys/statfs.h>
#include <sys/syscall.h>
#include <unistd.h>

#define BTRFS 0x9123683e

__attribute__((visibility("default"))) int statfs(const char *path, struct statfs *about)
{
    const int result = (int)syscall(SYS_statfs, path, about);
    const char *base = strrchr(path, '/');

    if (result == 0 && base != NULL && strcmp(base, "/journal") == 0) {
        about->f_type = BTRFS;
    }
    return result;
}
