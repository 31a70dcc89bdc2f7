#include "transparent/image/descriptors/sharing.h"

#include "foundation/base/array.h"
#include "foundation/base/parse.h"
#include "foundation/os/dir.h"
#include "foundation/os/file.h"
#include "foundation/os/host/filesystem.h"
#include "foundation/os/path.h"
#include "foundation/os/proc.h"
#include "foundation/rundir/config.h"
#include "transparent/image/container/paths.h"
#include "transparent/image/descriptors/files.h"

#include <errno.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#define DELETED " (deleted)"

static struct {
    cairn_other_parts others; /* zeros: the tree is no part */
    bool is_script;
    int *held;
    size_t held_count, held_capacity;
} run;

void cairn_sharing_begin(const cairn_other_parts *others, bool is_script)
{
    run.is_script = is_script;
    run.others = *others;
}

bool cairn_sharing_is_on(void)
{
    return run.others.sharing_of != NULL;
}

static cairn_sharing sharing_of(const char *path)
{
    return cairn_sharing_is_on() ? run.others.sharing_of(run.others.context, path) : CAIRN_SHARING_NONE;
}

static bool make_directory_in(const char *parent, char path[static CAIRN_PATH_BYTES])
{
    (void)cairn_path_join(path, parent, ".cairn-removed-XXXXXX");
    return mkdtemp(path) != NULL;
}

/* Whether no directory has this path. A file or a symbolic link may have taken any of its names. A
 * path that cannot be examined may still lead to one, unless that is known to be removed. */
static bool is_vacated(const char *path, bool was_removed)
{
    struct stat about;

    if (stat(path, &about) == 0) {
        return !S_ISDIR(about.st_mode);
    }
    return was_removed || errno == ENOENT || errno == ENOTDIR || errno == ELOOP;
}

bool cairn_sharing_replace_directory(const char *path, char substitute[static CAIRN_PATH_BYTES])
{
    const size_t length = strlen(path);
    const bool was_removed = length > strlen(DELETED) && strcmp(path + length - strlen(DELETED), DELETED) == 0;

    if (!is_vacated(path, was_removed) || !(was_removed || sharing_of(path) != CAIRN_SHARING_NONE)) {
        return false;
    }
    /* ".." still leads out of a removed directory, but not on a network file system. */
    char parent[CAIRN_PATH_BYTES];
    const bool is_local = cairn_fs_kind_of(cairn_fs_type_at(cairn_path_parent(parent, path))) == CAIRN_FS_LOCAL;

    return (is_local && make_directory_in(parent, substitute)) || make_directory_in("/tmp", substitute);
}

/* ---------------------------------------------------------------- at a capture */

/* Returns the inode, or 0. *born is 0 where the file system does not tell it. */
static uint64_t identify(int directory, const char *path, uint64_t *born)
{
    struct statx about;

    if (statx(directory, path, AT_SYMLINK_NOFOLLOW | AT_EMPTY_PATH, STATX_INO | STATX_BTIME, &about) != 0) {
        return 0;
    }
    *born = (about.stx_mask & STATX_BTIME) != 0
                ? ((uint64_t)about.stx_btime.tv_sec * 1000000000) + about.stx_btime.tv_nsec
                : 0;
    return about.stx_ino;
}

/* The job's log is the output of the supervisor, which is an ancestor of a script's companion. From
 * the user namespace of a moved run, its descriptors are out of reach. */
static bool is_log(const fd_entry *entry)
{
    char path[CAIRN_PATH_BYTES];
    struct stat about;

    if (cairn_config_equals(CONFIG_SCRIPT_OUTPUT, entry->link) ||
        cairn_config_equals(CONFIG_SCRIPT_ERRORS, entry->link)) {
        return true;
    }
    for (pid_t process = getppid(); process > 1; process = cairn_proc_parent(process)) {
        for (int fd = STDOUT_FILENO; fd <= STDERR_FILENO; fd++) {
            if (stat(cairn_proc_path(path, process, "fd/%d", fd), &about) == 0 && about.st_ino == entry->inode &&
                about.st_dev == entry->device) {
                return true;
            }
        }
    }
    return false;
}

void cairn_fd_describe_shared(const fd_entry *entry, fd_object *object)
{
    if (!cairn_sharing_is_on()) {
        return;
    }
    /* No other part has a file of a container's image, and some builds of squashfuse never answer
     * a request for the time of birth. */
    if (!cairn_container_path_is_inside(object->path)) {
        (void)identify(AT_FDCWD, object->path, &object->named.born_ns);
    }
    object->named.inode = entry->inode;
    if ((object->named.check == FD_CHECK_TIME || object->named.check == FD_CHECK_DIGEST) && is_log(entry)) {
        object->named.check = FD_CHECK_NOTHING;
    }
}

/* ---------------------------------------------------------------- at a restore */

static bool is_original(const fd_object *object, int directory, const char *path)
{
    uint64_t born = 0;

    return identify(directory, path, &born) == object->named.inode && born == object->named.born_ns;
}

static bool is_unsaved_input(const fd_object *object)
{
    return object->kind == FD_NAMED && S_ISREG(object->named.mode) && object->content.bytes != object->named.size &&
           (object->named.check == FD_CHECK_TIME || object->named.check == FD_CHECK_DIGEST);
}

void cairn_sharing_hold(const cairn_descriptors *model)
{
    cairn_sharing_release();
    for (uint32_t i = 0; run.is_script && i < model->object_count; i++) {
        const fd_object *object = &model->objects[i];

        if (!is_unsaved_input(object) || cairn_fs_kind_of(cairn_fs_type_at(object->path)) != CAIRN_FS_LOCAL) {
            continue;
        }
        if (CAIRN_RESERVE(run.held, run.held_capacity, run.held_count + 1)) {
            run.held[run.held_count++] = open(object->path, O_PATH | O_CLOEXEC);
        }
    }
}

void cairn_sharing_release(void)
{
    while (run.held_count > 0) {
        cairn_close(&run.held[--run.held_count]);
    }
}

static int open_held(const fd_object *object, int flags)
{
    for (size_t i = 0; i < run.held_count; i++) {
        if (is_original(object, run.held[i], "")) {
            return cairn_fd_reopen(run.held[i], flags & ~O_NOFOLLOW);
        }
    }
    return -1;
}

/* Looks for the file in a directory. If `descends`, it appends the subdirectories to `pending`. */
static bool find_in(const fd_object *object, const char *directory, bool descends, cairn_strings *pending,
                    char path[static CAIRN_PATH_BYTES])
{
    struct stat about;

    CAIRN_DIR_EACH(entry, directory) {
        if (fstatat(entry.fd, entry.name, &about, AT_SYMLINK_NOFOLLOW) != 0) {
            continue;
        }
        (void)cairn_path_join(path, directory, entry.name);
        if (S_ISREG(about.st_mode) && about.st_ino == object->named.inode && is_original(object, AT_FDCWD, path)) {
            return true;
        }
        if (descends && S_ISDIR(about.st_mode)) {
            cairn_strings_add(pending, "%s", path);
        }
    }
    return false;
}

/* As after `mv log log.1`, `mv log old/` or `mv running done`. */
static bool find_moved(const fd_object *object, char path[static CAIRN_PATH_BYTES])
{
    char parent[CAIRN_PATH_BYTES];
    cairn_strings places = {0};
    bool is_found = find_in(object, cairn_path_parent(parent, object->path), false, NULL, path);

    if (!is_found) {
        run.others.list_moves(run.others.context, &places);
    }
    for (size_t i = 0; !is_found && i < places.count; i++) {
        const char *const place = places.items[i];

        is_found = find_in(object, place, place[strlen(place) - 1] != '/', &places, path);
    }
    cairn_strings_free(&places);
    return is_found;
}

bool cairn_fd_has_former_end(const fd_object *object)
{
    const cairn_pack *tail = &object->content;
    char *found = malloc(tail->bytes + 1);
    int fd = cairn_fd_open(object->path, O_RDONLY);
    const bool has =
        found != NULL && fd >= 0 &&
        (object->named.size == 0 ||
         (tail->bytes > 0 &&
          cairn_pread_all(fd, found, tail->bytes, object->named.size - tail->bytes) == (ssize_t)tail->bytes &&
          memcmp(found, tail->data, tail->bytes) == 0));

    cairn_close(&fd);
    free(found);
    return has;
}

int cairn_fd_open_kept(const fd_object *object, int flags)
{
    int copy = memfd_create("cairn-removed", MFD_CLOEXEC);
    const int fd = copy >= 0 && cairn_write_all(copy, object->content.data, object->content.bytes)
                       ? cairn_fd_reopen(copy, flags & ~O_DIRECT)
                       : -1;

    cairn_close(&copy);
    return fd;
}

int cairn_fd_open_shared(const fd_object *object, int flags)
{
    const bool is_input = object->named.check == FD_CHECK_TIME || object->named.check == FD_CHECK_DIGEST;
    char substitute[CAIRN_PATH_BYTES];
    struct stat about;
    int fd = -1;

    if (S_ISDIR(object->named.mode) && cairn_sharing_replace_directory(object->path, substitute)) {
        fd = cairn_fd_open(substitute, flags);
        (void)rmdir(substitute);
    }
    const cairn_sharing sharing = S_ISREG(object->named.mode) ? sharing_of(object->path) : CAIRN_SHARING_NONE;

    if (sharing == CAIRN_SHARING_NONE) {
        return fd;
    }
    if (is_original(object, AT_FDCWD, object->path)) {
        return sharing == CAIRN_SHARING_ALL ? cairn_fd_open_own(object->path, flags, object->named.mode) : -1;
    }
    char moved[CAIRN_PATH_BYTES];
    const bool may_be_moved = find_moved(object, moved);

    /* Without a time of birth, it may as well be a new file with the same inode. */
    if (may_be_moved && object->named.born_ns != 0) {
        return cairn_fd_open_own(moved, flags, object->named.mode);
    }
    /* A file that has come back from a copy has another inode. */
    if (stat(object->path, &about) == 0 && S_ISREG(about.st_mode) && (!is_input || cairn_fd_has_former_end(object))) {
        return cairn_fd_open_own(object->path, flags, object->named.mode);
    }
    if ((fd = open_held(object, flags)) >= 0) {
        return fd;
    }
    if (may_be_moved && !is_input) { /* its output must not vanish */
        return -1;
    }
    const bool is_whole = is_input && object->content.bytes == object->named.size;

    /* The process would have kept the file without its name. */
    return is_whole || !cairn_fd_reads((uint32_t)flags) ? cairn_fd_open_kept(object, flags) : -1;
}
