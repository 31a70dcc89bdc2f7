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
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

/* Reads on until the digests of the names add up to `wanted`, which may be NULL, or to the end.
 * Sets their sum and the position after them, and appends them to `names` unless that is NULL. */
static bool add_names(int fd, const uint64_t *wanted, uint64_t *sum, uint64_t *position, cairn_pack *names)
{
    _Alignas(struct dirent64) char buffer[32768];
    long bytes = 0;

    *sum = 0;
    while ((bytes = syscall(SYS_getdents64, fd, buffer, sizeof buffer)) > 0) {
        for (long at = 0; at < bytes;) {
            const struct dirent64 *entry = (const struct dirent64 *)(const void *)(buffer + at);
            const char *name = buffer + at + offsetof(struct dirent64, d_name);
            const uint64_t digest = cairn_digest_of(name, strlen(name)).low;

            if (names != NULL) {
                cairn_pack_bytes(names, &digest, sizeof digest);
            }
            *sum += digest;
            *position = (uint64_t)entry->d_off;
            if (wanted != NULL && *sum == *wanted) {
                return true;
            }
            at += entry->d_reclen;
        }
    }
    return bytes == 0;
}

static bool list_from(int fd, uint64_t position, uint64_t *sum, uint64_t *end, cairn_pack *names)
{
    *end = position;
    return lseek(fd, (off_t)position, SEEK_SET) != -1 && add_names(fd, NULL, sum, end, names);
}

cairn_status cairn_fd_describe_directory(const fd_entry *entry, fd_object *object, cairn_error *error)
{
    int fd = entry->position != 0 ? cairn_fd_open_entry(entry, O_RDONLY | O_DIRECTORY) : -1;
    cairn_digest *sums = &object->named.digest; /* of all names, and of those that are left */
    uint64_t end = 0;

    /* The content has the digests of the names that are left, and from `modified_ns` on of all. */
    object->named.size = fd >= 0 && list_from(fd, entry->position, &sums->high, &end, &object->content);
    object->named.modified_ns = object->content.bytes;
    object->named.size =
        object->named.size != 0 && (sums->high == 0 || list_from(fd, 0, &sums->low, &end, &object->content));
    /* A tmpfs lists the names in the order of their creation, which no rollback keeps. */
    const bool is_unstable = object->named.size != 0 && sums->high != 0 && cairn_fs_type(fd) == CAIRN_FS_TMPFS;

    cairn_close(&fd);
    return is_unstable ? cairn_fail(error, CAIRN_E_AGAIN,
                                    "the program has read a part of the directory %s, whose order a restore cannot "
                                    "keep; let it read the whole list first",
                                    entry->link)
                       : CAIRN_OK;
}

/* ---------------------------------------------------------------- at a restore */

typedef struct name_set {
    uint64_t *digests;
    size_t count;
} name_set;

static int by_value(const void *left, const void *right)
{
    const uint64_t a = *(const uint64_t *)left;
    const uint64_t b = *(const uint64_t *)right;

    return (a > b) - (a < b);
}

/* Sorts a part of a list in place. */
static name_set sort_names(const cairn_pack *names, size_t from, size_t to)
{
    const name_set set = {(uint64_t *)(void *)(names->data + from), (to - from) / sizeof(uint64_t)};

    qsort(set.digests, set.count, sizeof *set.digests, by_value);
    return set;
}

static bool has_name(name_set set, uint64_t digest)
{
    return bsearch(&digest, set.digests, set.count, sizeof digest, by_value) != NULL;
}

/* Others may have added and removed names, as while the program ran. Whether each old name that
 * remains is on the same side of the position as before. Earlier releases have stored no names. */
static bool does_position_hold(const fd_object *object, int fd, uint64_t position)
{
    const size_t left_bytes = (size_t)object->named.modified_ns;
    cairn_pack names = {0};
    uint64_t sum = 0;
    uint64_t end = 0;
    bool holds = left_bytes > 0 && left_bytes % sizeof sum == 0 && left_bytes < object->content.bytes &&
                 list_from(fd, 0, &sum, &end, &names);
    const size_t all_bytes = names.bytes;

    holds = holds && all_bytes > 0 && list_from(fd, position, &sum, &end, &names) && cairn_pack_ok(&names);
    if (holds) {
        const name_set was_left = sort_names(&object->content, 0, left_bytes);
        const name_set was_there = sort_names(&object->content, left_bytes, object->content.bytes);
        const name_set is_there = sort_names(&names, 0, all_bytes);
        const name_set is_left = sort_names(&names, all_bytes, names.bytes);

        for (size_t i = 0; holds && i < was_there.count; i++) {
            const uint64_t name = was_there.digests[i];

            holds = !has_name(is_there, name) || has_name(was_left, name) == has_name(is_left, name);
        }
    }
    free(names.data);
    return holds;
}

cairn_status cairn_fd_find_position(cairn_descriptors *model, fd_description *description, cairn_error *error)
{
    const fd_object *object = &model->objects[description->object];
    const cairn_digest sums = object->named.digest;
    const uint64_t read = sums.low - sums.high;
    const int fd = description->fd;
    uint64_t sum = 0;
    uint64_t end = 0;

    if (object->named.size == 0 || (list_from(fd, description->position, &sum, &end, NULL) && sum == sums.high) ||
        does_position_hold(object, fd, description->position)) {
        return CAIRN_OK;
    }
    if (!list_from(fd, 0, &sum, &end, NULL)) {
        return cairn_fail_errno(error, errno, object->path, "read it for the program");
    }
    if (sums.high == 0) {
        description->position = end;
        return CAIRN_OK;
    }
    uint64_t position = 0;

    if (sum == sums.low && lseek(fd, 0, SEEK_SET) == 0 && add_names(fd, &read, &sum, &position, NULL) && sum == read) {
        description->position = position;
        return CAIRN_OK;
    }
    /* Something else has added or removed names, perhaps just now. */
    if (!list_from(fd, 0, &sum, &end, NULL) || sum != sums.low) {
        (void)cairn_fail(&model->warnings[CAIRN_DESCRIPTORS_DIRECTORY_POSITION], CAIRN_E_MISMATCH,
                         "the program has read a part of the directory %s, which has other entries now; it may miss "
                         "some, or see some twice",
                         object->path);
        return CAIRN_OK;
    }
    return cairn_fail(error, CAIRN_E_MISMATCH,
                      "the program has read a part of the directory %s, whose entries have another order now",
                      object->path);
}
