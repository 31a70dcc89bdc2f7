/* The position of a directory that is being read. It is a number of the file system's choice, and
 * may lead to other entries after a rollback has made some of them anew. So the image has digests
 * of the names, and a restore looks for the position before those that were left. */
#include "foundation/base/fail.h"
#include "foundation/os/file.h"
#include "foundation/os/host/filesystem.h"
#include "transparent/image/descriptors/files.h"
#include "transparent/image/descriptors/kinds.h"

#include <dirent.h>
#include <errno.h>
#include <sys/syscall.h>
#include <unistd.h>

/* Reads on until the digests of the names add up to `wanted`, which may be NULL, or to the end.
 * Sets their sum and the position after them. */
static bool add_names(int fd, const uint64_t *wanted, uint64_t *sum, uint64_t *position)
{
    _Alignas(struct dirent64) char buffer[32768];
    long bytes = 0;

    *sum = 0;
    while ((bytes = syscall(SYS_getdents64, fd, buffer, sizeof buffer)) > 0) {
        for (long at = 0; at < bytes;) {
            const struct dirent64 *entry = (const struct dirent64 *)(const void *)(buffer + at);
            const char *name = buffer + at + offsetof(struct dirent64, d_name);

            *sum += cairn_digest_of(name, strlen(name)).low;
            *position = (uint64_t)entry->d_off;
            if (wanted != NULL && *sum == *wanted) {
                return true;
            }
            at += entry->d_reclen;
        }
    }
    return bytes == 0;
}

static bool sum_from(int fd, uint64_t position, uint64_t *sum, uint64_t *end)
{
    *end = position;
    return lseek(fd, (off_t)position, SEEK_SET) != -1 && add_names(fd, NULL, sum, end);
}

cairn_status cairn_fd_describe_directory(const fd_entry *entry, fd_object *object, cairn_error *error)
{
    int fd = entry->position != 0 ? cairn_fd_open_entry(entry, O_RDONLY | O_DIRECTORY) : -1;
    cairn_digest *sums = &object->named.digest; /* of all names, and of those that are left */
    uint64_t end = 0;

    object->named.size = fd >= 0 && sum_from(fd, entry->position, &sums->high, &end) &&
                         (sums->high == 0 || sum_from(fd, 0, &sums->low, &end));
    /* A tmpfs lists the names in the order of their creation, which no rollback keeps. */
    const bool is_unstable = object->named.size != 0 && sums->high != 0 && cairn_fs_type(fd) == CAIRN_FS_TMPFS;

    cairn_close(&fd);
    return is_unstable ? cairn_fail(error, CAIRN_E_AGAIN,
                                    "the program has read a part of the directory %s, whose order a restore cannot "
                                    "keep; let it read the whole list first",
                                    entry->link)
                       : CAIRN_OK;
}

cairn_status cairn_fd_find_position(cairn_descriptors *model, fd_description *description, cairn_error *error)
{
    const fd_object *object = &model->objects[description->object];
    const cairn_digest sums = object->named.digest;
    const uint64_t read = sums.low - sums.high;
    const int fd = description->fd;
    uint64_t sum = 0;
    uint64_t end = 0;

    if (object->named.size == 0 || (sum_from(fd, description->position, &sum, &end) && sum == sums.high)) {
        return CAIRN_OK;
    }
    if (!sum_from(fd, 0, &sum, &end)) {
        return cairn_fail_errno(error, errno, object->path, "read it for the program");
    }
    if (sums.high == 0) {
        description->position = end;
        return CAIRN_OK;
    }
    /* Something else has added or removed names. The old position holds on most file systems. */
    if (sum != sums.low) {
        (void)cairn_fail(&model->warnings[CAIRN_DESCRIPTORS_DIRECTORY_POSITION], CAIRN_E_MISMATCH,
                         "the program has read a part of the directory %s, which has other entries now; it may miss "
                         "some, or see some twice",
                         object->path);
        return CAIRN_OK;
    }
    if (lseek(fd, 0, SEEK_SET) == 0 && add_names(fd, &read, &sum, &description->position) && sum == read) {
        return CAIRN_OK;
    }
    return cairn_fail(error, CAIRN_E_MISMATCH,
                      "the program has read a part of the directory %s, whose entries have another order now",
                      object->path);
}
