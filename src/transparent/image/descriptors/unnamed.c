/* Saves and restores open files that have no name: deleted files, those of O_TMPFILE, and memfds.
 * A restore cannot open such a file again, so the image has its contents, without the holes, and
 * the restore fills a new unnamed file with them. That is only correct if no process outside the
 * tree shares a file that the tree writes, so a snapshot is put off while one does.
 *
 * A file that still has another name is saved under that one. A file that something else has
 * removed while the program was writing it may get its name back (cairn_lost_names). */
#include "foundation/base/fail.h"
#include "foundation/base/text.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/links.h"
#include "foundation/os/proc.h"
#include "foundation/os/uses/uses.h"
#include "transparent/image/descriptors/files.h"
#include "transparent/image/descriptors/kinds.h"
#include "transparent/image/format.h"
#include "transparent/image/host/caches.h"

#include <errno.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#define DELETED " (deleted)"
#define MEMFD   "/memfd:"

static cairn_lost_names lost_names;

void cairn_descriptors_follow_names(const cairn_lost_names *names)
{
    lost_names = *names;
}

static size_t length_without_suffix(const char *link)
{
    const size_t length = strlen(link);
    const size_t suffix = strlen(DELETED);

    return length > suffix && strcmp(link + length - suffix, DELETED) == 0 ? length - suffix : length;
}

bool cairn_fd_is_deleted(const fd_entry *entry)
{
    struct stat about;

    /* A name may really end like that. */
    return entry->link[length_without_suffix(entry->link)] != '\0' &&
           (lstat(entry->link, &about) != 0 || about.st_ino != entry->inode);
}

bool cairn_fd_is_unnamed(const fd_entry *entry)
{
    return S_ISREG(entry->mode) && !cairn_starts_with(entry->link, "/proc/") &&
           (cairn_fd_is_deleted(entry) || cairn_link_is_nfs_remnant(entry->link) || cairn_is_name_cache(entry->link));
}

static bool find_extents(fd_object *object)
{
    const off_t size = (off_t)object->unnamed.size;

    for (off_t begin = 0, end = 0; end < size;) {
        begin = lseek(object->fd, end, SEEK_DATA);
        if (begin < 0 || begin >= size) {
            return begin >= 0 || errno == ENXIO;
        }
        end = lseek(object->fd, begin, SEEK_HOLE);
        if (end <= begin) {
            return false;
        }
        end = end < size ? end : size;
        cairn_pack_u64(&object->content, (uint64_t)begin);
        cairn_pack_u64(&object->content, (uint64_t)(end - begin));
    }
    return true;
}

static bool is_written(const fd_scan *scan, const fd_entry *file)
{
    for (const fd_entry *entry = scan->entries; entry < scan->entries + scan->count; entry++) {
        if (entry->inode == file->inode && entry->device == file->device && cairn_fd_writes(entry->flags)) {
            return true;
        }
    }
    return false;
}

static bool find_lost_name(const fd_scan *scan, const fd_entry *entry, char name[static CAIRN_PATH_BYTES])
{
    const bool had_name = (entry->flags & O_TMPFILE) != O_TMPFILE && !cairn_starts_with(entry->link, MEMFD);

    return lost_names.find != NULL && had_name && is_written(scan, entry) &&
           lost_names.find(lost_names.context, entry->link, entry->inode, name);
}

cairn_status cairn_fd_describe_unnamed(fd_scan *scan, const fd_entry *entry, cairn_error *error)
{
    const bool is_cache = cairn_is_name_cache(entry->link);
    const char *path = is_cache ? MEMFD "name-cache" : entry->link;
    char other[CAIRN_PATH_BYTES];

    /* The kernel names a file of O_TMPFILE "#INODE", also after linkat(2) has given it a name. */
    if (entry->links > 0 && (entry->flags & O_TMPFILE) == O_TMPFILE) {
        return cairn_fd_refuse(entry, error,
                               "the temporary file %s that was linked to an unknown name (open it again by that name)",
                               entry->link);
    }
    /* The journal refuses a link in another directory, since only it knows which links are its
     * own. */
    if (entry->links > 0 && !is_cache && cairn_link_find(entry->link, entry->inode, other)) {
        fd_entry named = *entry;

        named.link = other;
        return cairn_fd_describe_named(scan, &named, is_written(scan, entry), error);
    }
    const bool regains_name = !is_cache && find_lost_name(scan, entry, other);
    fd_object *object = regains_name ? cairn_fd_add_object(scan->model, FD_UNNAMED, other, strlen(other))
                                     : cairn_fd_add_object(scan->model, FD_UNNAMED, path, length_without_suffix(path));
    if (object == NULL) {
        return cairn_fd_no_memory(error);
    }
    object->unnamed.mode = entry->mode & ALLPERMS;
    if (is_cache) {
        return CAIRN_OK; /* its library finds it deleted, and opens the present one */
    }
    object->unnamed.regains_name = regains_name;
    object->unnamed.size = entry->size;
    object->unnamed.device = entry->device;
    object->unnamed.inode = entry->inode;
    object->fd = cairn_fd_open_entry(entry, O_RDONLY);
    struct stat about;
    if (object->fd < 0 || fstat(object->fd, &about) != 0 ||
        (strcmp(object->path, MEMFD CAIRN_TREE_DISPOSABLE) != 0 && !find_extents(object))) {
        return cairn_fd_fail(entry, "read it", error);
    }
    object->unnamed.modified_seconds = (uint64_t)about.st_mtim.tv_sec;
    object->unnamed.modified_ns = (uint64_t)about.st_mtim.tv_nsec;
    const int seals = cairn_starts_with(object->path, MEMFD) ? fcntl(object->fd, F_GET_SEALS) : 0;
    object->unnamed.seals = seals > 0 ? (uint64_t)seals : 0;
    return CAIRN_OK;
}

/* Only a file that had a name can have been opened by others. */
static bool may_be_shared(const fd_scan *scan, const fd_entry *entry)
{
    uint32_t object = 0;

    return entry->process != FD_NONE && S_ISREG(entry->mode) && cairn_fd_writes(entry->flags) &&
           (entry->flags & O_TMPFILE) != O_TMPFILE && !cairn_starts_with(entry->link, MEMFD) &&
           cairn_descriptors_find_unnamed(scan->model, entry->link, entry->device, entry->inode, &object);
}

bool cairn_fd_is_outside(const fd_scan *scan, pid_t pid)
{
    char path[CAIRN_PATH_BYTES];

    for (size_t i = 0; i < scan->tree->count; i++) {
        const pid_t own = scan->tree->processes[i].pid; /* may be that of a thread */

        if (access(cairn_proc_path(path, own, "task/%d", (int)pid), F_OK) == 0) {
            return false;
        }
    }
    return pid != getpid();
}

/* Returns a deleted file of the tree that this process has open too, if it is outside the tree. */
static const fd_entry *find_shared(const fd_scan *scan, pid_t pid)
{
    struct stat about;
    bool is_outside = false;

    CAIRN_USES_EACH(use, pid, CAIRN_USES_DESCRIPTORS) {
        if (!cairn_link_is_removed(use.path)) {
            continue;
        }
        is_outside = is_outside || cairn_fd_is_outside(scan, pid);
        if (!is_outside) {
            return NULL;
        }
        for (const fd_entry *entry = scan->entries; entry < scan->entries + scan->count; entry++) {
            const bool is_candidate = strcmp(entry->link, use.path) == 0 && may_be_shared(scan, entry);

            if (is_candidate && cairn_use_follow(&use, &about) && about.st_ino == entry->inode) {
                return entry;
            }
        }
    }
    return NULL;
}

cairn_status cairn_fd_check_unshared(const fd_scan *scan, cairn_error *error)
{
    /* The search is long, and a deleted file gets no new users, so it is not repeated. */
    static _Thread_local uint64_t searched;
    uint64_t files = 0;

    for (const fd_entry *entry = scan->entries; entry < scan->entries + scan->count; entry++) {
        if (may_be_shared(scan, entry)) {
            files += cairn_digest_of(entry->link, strlen(entry->link)).low + entry->inode + (uint64_t)entry->pid;
        }
    }
    if (files == 0 || files == searched) {
        return CAIRN_OK;
    }
    CAIRN_PROC_EACH(pid) {
        const fd_entry *shared = find_shared(scan, pid);

        /* This passes if one rank has just replaced a file that two others are writing. */
        if (shared != NULL) {
            return cairn_fd_defer(shared, error,
                                  "the file %s that it shares with process %d (remove it only after closing it)",
                                  shared->link, (int)pid);
        }
    }
    searched = files;
    return CAIRN_OK;
}

static cairn_unpack extents_of(const fd_object *object)
{
    return (cairn_unpack){.data = object->content.data, .bytes = object->content.bytes};
}

uint64_t cairn_fd_unnamed_bytes(const fd_object *object, bool is_padded)
{
    const uint64_t size = object->unnamed.size;
    cairn_unpack extents = extents_of(object);
    uint64_t sum = 0;

    for (uint64_t end = 0; cairn_unpack_left(&extents) > 0;) {
        const uint64_t offset = cairn_unpack_u64(&extents);
        const uint64_t length = cairn_unpack_u64(&extents);

        extents.bad = extents.bad || offset < end || offset > size || length > size - offset;
        end = offset + length;
        sum += is_padded ? cairn_whole_pages(length) : length;
    }
    return extents.bad || size > INT64_MAX ? UINT64_MAX : sum;
}

bool cairn_descriptors_next_unnamed(const cairn_descriptors *descriptors, uint32_t *next, int *fd,
                                    cairn_unpack *extents)
{
    while (*next < descriptors->object_count) {
        const fd_object *object = &descriptors->objects[(*next)++];

        if (object->kind == FD_UNNAMED && object->content.bytes > 0) {
            *fd = object->fd;
            *extents = extents_of(object);
            return true;
        }
    }
    return false;
}

static int create_in(const char *directory)
{
    char path[CAIRN_PATH_BYTES];
    int fd = open(directory, O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);

    if (fd < 0 && (errno == EOPNOTSUPP || errno == EISDIR)) {
        cairn_path_join(path, directory, ".cairn-XXXXXX");
        fd = mkostemp(path, O_CLOEXEC);
        if (fd >= 0 && unlink(path) != 0) {
            cairn_close(&fd);
        }
    }
    return fd;
}

/* Where the file was, so that a large one stays on its disk. Another host may lack that
 * directory. */
static int create(const fd_object *object)
{
    char directory[CAIRN_PATH_BYTES];
    const char *temporary = getenv("TMPDIR");

    if (cairn_starts_with(object->path, MEMFD)) {
        return memfd_create(object->path + strlen(MEMFD), MFD_CLOEXEC | MFD_ALLOW_SEALING);
    }
    int fd = create_in(cairn_path_parent(directory, object->path));
    fd = fd < 0 && temporary != NULL ? create_in(temporary) : fd;
    return fd < 0 ? create_in(P_tmpdir) : fd;
}

static cairn_status fill(const fd_object *object, cairn_image_reader *contents, cairn_error *error)
{
    const uint8_t *from = object->stored;
    cairn_status status = CAIRN_OK;

    for (cairn_unpack extents = extents_of(object); cairn_unpack_left(&extents) > 0 && status == CAIRN_OK;) {
        const uint64_t offset = cairn_unpack_u64(&extents);
        const uint64_t length = cairn_unpack_u64(&extents);

        for (uint64_t done = 0, bytes = 0; done < length && status == CAIRN_OK; done += bytes) {
            bytes = length - done;
            status = object->stored == NULL ? cairn_image_reader_next(contents, &from, &bytes, error) : CAIRN_OK;
            if (status == CAIRN_OK) {
                status = cairn_write_at(object->fd, from, bytes, offset + done, object->path, error);
                from += bytes;
            }
        }
        if (object->stored == NULL) {
            cairn_image_reader_skip(contents, cairn_whole_pages(length) - length);
        }
    }
    return status;
}

/* `object->fd` is the new file, or -1 with errno set. */
static cairn_status complete(const fd_object *object, cairn_image_reader *contents, cairn_error *error)
{
    cairn_status status = object->fd < 0 || ftruncate(object->fd, (off_t)object->unnamed.size) != 0
                              ? cairn_fail_errno(error, errno, object->path, "create")
                              : fill(object, contents, error);

    if (status == CAIRN_OK && object->unnamed.modified_seconds != 0) {
        const struct timespec times[] = {{.tv_nsec = UTIME_OMIT},
                                         {(time_t)object->unnamed.modified_seconds, (long)object->unnamed.modified_ns}};

        (void)futimens(object->fd, times);
    }
    if (status == CAIRN_OK &&
        (fchmod(object->fd, (mode_t)(object->unnamed.mode & ALLPERMS)) != 0 ||
         (object->unnamed.seals != 0 && fcntl(object->fd, F_ADD_SEALS, (int)object->unnamed.seals) != 0))) {
        status = cairn_fail_errno(error, errno, object->path, "set its mode and seals");
    }
    return status == CAIRN_OK ? status : cairn_wrap(error, status, "cannot restore a deleted file of the program");
}

cairn_status cairn_fd_make_unnamed(cairn_descriptors *model, fd_object *object, cairn_image_reader *contents,
                                   cairn_error *error)
{
    static const char removed[] = "which the program is writing, was removed by something else before the stop";

    if (object->unnamed.regains_name == 0 || lost_names.begin_filling == NULL) {
        object->fd = create(object);
        return complete(object, contents, error);
    }
    object->fd = lost_names.begin_filling(lost_names.context, object->path, object->unnamed.size);
    if (object->fd < 0 && errno == EEXIST) {
        return cairn_fail(error, CAIRN_E_MISMATCH,
                          "%s, %s, and another file has its name now. Move that file away, so that it can come back",
                          object->path, removed);
    }
    const cairn_status status = complete(object, contents, error);

    if (object->fd >= 0) {
        lost_names.end_filling(lost_names.context, object->fd);
    }
    (void)cairn_fail(&model->warnings[CAIRN_DESCRIPTORS_LOST_NAME], CAIRN_E_MISMATCH,
                     "%s, %s; it has come back from the snapshot", object->path, removed);
    return status;
}

/* A memfd can be executed while its first description is open, but not while one that was opened
 * for writing is. */
int cairn_fd_open_unnamed(const cairn_descriptors *model, const fd_description *description)
{
    const fd_object *object = &model->objects[description->object];
    bool is_first = cairn_starts_with(object->path, MEMFD) && (description->flags & (O_ACCMODE | O_PATH)) == O_RDWR;

    for (const fd_description *other = model->descriptions; is_first && other < description; other++) {
        is_first = other->object != description->object || (other->flags & (O_ACCMODE | O_PATH)) != O_RDWR;
    }
    return is_first ? fcntl(object->fd, F_DUPFD_CLOEXEC, 0) : cairn_fd_reopen(object->fd, (int)description->flags);
}
