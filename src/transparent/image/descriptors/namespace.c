#include "transparent/image/descriptors/namespace.h"

#include "foundation/base/fail.h"
#include "foundation/os/file.h"
#include "foundation/os/proc.h"
#include "transparent/image/descriptors/kinds.h"

#include <errno.h>
#include <sys/stat.h>
#include <unistd.h>

/* Returns false for a description that may stay as it is. */
static bool find_path(char path[static CAIRN_PATH_BYTES], const fd_object *object, pid_t inside, const pid_t *pids)
{
    if (object->kind == FD_PROC) {
        const int id = cairn_proc_inner_id(pids[object->proc.process]);

        if (object->proc.in_task) {
            (void)cairn_proc_path(path, inside, "root/proc/%d/task/%d%s", id, id, object->path);
        } else {
            (void)cairn_proc_path(path, inside, "root/proc/%d%s", id, object->path);
        }
        return true;
    }
    (void)cairn_proc_path(path, inside, "root%s", object->path);
    return object->kind == FD_NAMED && S_ISDIR(object->named.mode);
}

/* It stands for a directory that has no path (sharing.h). */
static bool is_removed(int fd)
{
    struct stat about;

    return fd >= 0 && fstat(fd, &about) == 0 && about.st_nlink == 0;
}

static cairn_status move(cairn_descriptors *model, uint32_t index, const char *path, cairn_error *error)
{
    fd_description *description = &model->descriptions[index];

    cairn_close(&description->fd);
    description->fd = cairn_fd_open(path, (int)description->flags);
    if (description->fd < 0 ||
        ((description->flags & O_PATH) == 0 &&
         (fcntl(description->fd, F_SETFL, description->flags) != 0 ||
          (description->position != 0 && lseek(description->fd, (off_t)description->position, SEEK_SET) == -1)))) {
        return cairn_fail_errno(error, errno, path, "open it for the program");
    }
    return CAIRN_OK;
}

cairn_status cairn_descriptors_move(cairn_descriptors *descriptors, pid_t inside, const pid_t *pids, cairn_error *error)
{
    cairn_status status = CAIRN_OK;
    char path[CAIRN_PATH_BYTES];

    for (uint32_t i = 0; i < descriptors->description_count && status == CAIRN_OK; i++) {
        const fd_description *description = &descriptors->descriptions[i];

        if (find_path(path, &descriptors->objects[description->object], inside, pids) && !is_removed(description->fd)) {
            status = move(descriptors, i, path, error);
        }
    }
    return status == CAIRN_OK ? cairn_fd_take_locks(descriptors, error) : status;
}
