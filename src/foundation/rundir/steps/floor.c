/* The number is the size of the file, which is a hole and one byte. A write never shortens a file,
 * so the highest number wins without a lock, also among hosts, and a crash cannot tear it. */
#include "foundation/rundir/steps/floor.h"

#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/rundir/paths.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>

cairn_status cairn_floor_file_raise(const char *path, uint64_t snapshot, cairn_error *error)
{
    char dir[CAIRN_PATH_BYTES];

    if (snapshot == 0) {
        return CAIRN_OK;
    }
    int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK, CAIRN_FILE_MODE);
    if (fd < 0) {
        return cairn_fail_errno(error, errno, path, "create");
    }
    const cairn_status status = cairn_write_at(fd, "", 1, snapshot - 1, path, error);
    const int failure = status == CAIRN_OK ? cairn_sync_descriptor(fd) : 0;
    cairn_close(&fd);
    if (failure != 0) {
        return cairn_fail_errno(error, failure, path, "sync");
    }
    return status == CAIRN_OK ? cairn_sync_directory(cairn_path_parent(dir, path), error) : status;
}

cairn_status cairn_floor_file_read(const char *path, uint64_t *snapshot, cairn_error *error)
{
    struct stat file = {0};
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK); /* on NFS, stat alone may give an old size */
    const bool is_known = fd >= 0 ? fstat(fd, &file) == 0 : errno == ENOENT;
    cairn_close(&fd);
    if (!is_known) {
        return cairn_fail_errno(error, errno, path, "examine");
    }
    *snapshot = (uint64_t)file.st_size;
    return CAIRN_OK;
}

cairn_status cairn_floor_raise(const char *dir, uint64_t snapshot, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];

    (void)cairn_rundir_path(path, dir, RUNDIR_FLOOR, NULL);
    return cairn_floor_file_raise(path, snapshot, error);
}

cairn_status cairn_floor_read(const char *dir, uint64_t *snapshot, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];

    (void)cairn_rundir_path(path, dir, RUNDIR_FLOOR, NULL);
    return cairn_floor_file_read(path, snapshot, error);
}
