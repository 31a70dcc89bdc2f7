#include "transparent/image/descriptors/model.h"

#include "foundation/base/array.h"
#include "foundation/base/text.h"
#include "foundation/os/file.h"
#include "foundation/os/links.h"
#include "foundation/os/path.h"
#include "foundation/os/proc.h"
#include "transparent/image/descriptors/sockets/sockets.h"
#include "transparent/image/host/limit.h"

#include <errno.h>
#include <sys/stat.h>
#include <unistd.h>

cairn_status cairn_fd_no_memory(cairn_error *error)
{
    return cairn_fail(error, CAIRN_E_NOMEM, "no memory for the program's open files");
}

fd_object *cairn_fd_add_object(cairn_descriptors *model, fd_kind kind, const char *path, size_t length)
{
    char *copy = strndup(path, length);
    fd_object *object = copy == NULL ? NULL : CAIRN_APPEND(model->objects, model->object_count, model->object_capacity);

    if (object == NULL) {
        free(copy);
        return NULL;
    }
    *object = (fd_object){.kind = kind, .path = copy, .other_fd = -1, .fd = -1};
    return object;
}

int cairn_fd_open(const char *path, int flags)
{
    return (int)TEMP_FAILURE_RETRY(open(path, flags | O_CLOEXEC | O_NOCTTY | O_NONBLOCK));
}

int cairn_fd_open_own(const char *path, int flags, uint64_t mode)
{
    struct stat about;
    int fd = cairn_fd_open(path, flags);

    if (fd >= 0 || errno != EACCES) {
        return fd;
    }
    if (stat(path, &about) != 0 || !S_ISREG(about.st_mode) || about.st_mode != mode || about.st_uid != geteuid() ||
        chmod(path, about.st_mode | S_IRUSR | S_IWUSR) != 0) {
        errno = EACCES;
        return -1;
    }
    fd = cairn_fd_open(path, flags);
    const int why = errno;
    if (chmod(path, about.st_mode) != 0) {
        cairn_close(&fd);
        return -1;
    }
    errno = why;
    return fd;
}

int cairn_fd_reopen(int fd, int flags)
{
    char path[CAIRN_PATH_BYTES];
    struct stat about;

    return fstat(fd, &about) != 0
               ? -1
               : cairn_fd_open_own(cairn_proc_path(path, getpid(), "fd/%d", fd), flags, about.st_mode);
}

void cairn_descriptors_set_zombies(cairn_descriptors *descriptors, size_t count)
{
    descriptors->zombie_count = count;
}

bool cairn_descriptors_hold_locks(const cairn_descriptors *descriptors)
{
    for (uint32_t i = 0; i < descriptors->lock_count; i++) {
        const fd_description *locked =
            &descriptors->descriptions[descriptors->slots[descriptors->locks[i].slot].description];

        if (descriptors->objects[locked->object].kind == FD_NAMED) {
            return true;
        }
    }
    return false;
}

/* Shared memory of all kinds seems to be in "/", so there the names must agree too. */
static bool is_in_same_directory(const char *a, const char *b)
{
    const ptrdiff_t length = cairn_path_base(a) - a;

    return length == cairn_path_base(b) - b && memcmp(a, b, (size_t)length) == 0 &&
           (length > 1 || cairn_starts_with(b, a));
}

/* On btrfs and overlayfs, /proc/PID/maps names another device than stat(2) does. A directory tells
 * the file system just as well, and the subvolume too. */
static bool is_shown_as(const fd_object *object, const char *path, dev_t device, uint64_t inode)
{
    if (object->unnamed.device == device) {
        return object->unnamed.inode == inode;
    }
    if (!is_in_same_directory(object->path, path)) {
        return false;
    }
    if (object->unnamed.inode == inode) {
        return true;
    }
    return cairn_starts_with(path, object->path) && cairn_link_is_mapped_as(object->fd, inode);
}

bool cairn_descriptors_find_unnamed(const cairn_descriptors *descriptors, const char *path, dev_t device,
                                    uint64_t inode, uint32_t *index)
{
    for (uint32_t i = 0; i < descriptors->object_count; i++) {
        const fd_object *object = &descriptors->objects[i];

        if (object->kind == FD_UNNAMED && is_shown_as(object, path, device, inode)) {
            *index = i;
            return true;
        }
    }
    return false;
}

int cairn_descriptors_unnamed(const cairn_descriptors *descriptors, uint32_t index)
{
    const bool known = index < descriptors->object_count && descriptors->objects[index].kind == FD_UNNAMED;

    return known ? descriptors->objects[index].fd : -1;
}

void cairn_descriptors_free(cairn_descriptors *descriptors)
{
    if (descriptors == NULL) {
        return;
    }
    for (uint32_t i = 0; i < descriptors->description_count; i++) {
        cairn_close(&descriptors->descriptions[i].fd);
    }
    for (uint32_t i = 0; i < descriptors->object_count; i++) {
        cairn_close(&descriptors->objects[i].fd);
        cairn_close(&descriptors->objects[i].other_fd);
        cairn_fd_free_socket(descriptors->objects[i].socket);
        free(descriptors->objects[i].path);
        free(descriptors->objects[i].content.data);
    }
    cairn_open_limit_lower(descriptors->earlier_limit);
    free(descriptors->objects);
    free(descriptors->descriptions);
    free(descriptors->slots);
    free(descriptors->watches);
    free(descriptors->locks);
    free(descriptors->head.data);
    free(descriptors);
}
