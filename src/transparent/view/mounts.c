/* A mount point that is missing is created. Where the user may not do that, a read-only tmpfs takes
 * the place of the nearest directory above it, and has all that directory's entries too. */
#include "transparent/view/view.h"

#include "foundation/os/dir.h"
#include "foundation/os/file.h"
#include "foundation/rundir/paths.h"

#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#define TMPFS_FLAGS (MS_NOSUID | MS_NODEV)

static const char *path_of(char path[CAIRN_PATH_BYTES], int directory, const char *name)
{
    (void)cairn_path_format(path, NULL, "/proc/self/fd/%d/%s", directory, name);
    return path;
}

static bool bind_tree(const char *from, const char *to)
{
    return mount(from, to, NULL, MS_BIND | MS_REC, NULL) == 0;
}

static bool is_directory(const char *path)
{
    struct stat about;

    return stat(path, &about) == 0 && S_ISDIR(about.st_mode);
}

/* Creates the directories of `name` from the offset `start` on. After a failure, `path` is the one
 * that could not be made. */
static bool make_mount_point(const char *name, size_t start, char path[CAIRN_PATH_BYTES])
{
    for (size_t end = start; name[end] != '\0';) {
        end += 1 + strcspn(name + end + 1, "/");
        const mode_t mode = name[end] == '\0' ? CAIRN_MOUNT_POINT_MODE : CAIRN_MOUNT_PARENT_MODE;

        (void)cairn_path_format(path, NULL, "%.*s", (int)end, name);
        if (mkdir(path, mode) == 0) {
            (void)chmod(path, mode); /* the umask and the parent may have changed it */
        } else if (!is_directory(path)) {
            return false;
        }
    }
    return true;
}

/* An entry that cannot be bound is out of the user's reach anyway, and stays empty. */
static void repeat_entry(const char *from, const char *to)
{
    char target[CAIRN_PATH_BYTES] = "";
    struct stat about;

    if (lstat(from, &about) != 0) {
        return;
    }
    if (S_ISLNK(about.st_mode)) {
        (void)!(readlink(from, target, sizeof target - 1) > 0 && symlink(target, to) == 0);
    } else if ((S_ISDIR(about.st_mode) ? mkdir(to, 0) : mknod(to, S_IFREG, 0)) == 0) {
        (void)bind_tree(from, to);
    }
}

/* `missing` is the first part of `name` that is no directory. The tmpfs is put together on the
 * directory `stage`, and is left out of what is bound into it. */
static bool cover_parent(const char *name, const char *missing, const char *stage)
{
    char parent[CAIRN_PATH_BYTES];
    char from[CAIRN_PATH_BYTES];
    char to[CAIRN_PATH_BYTES];
    const bool is_root = strrchr(missing, '/') == missing;
    int real = open(is_root ? "/" : cairn_path_parent(parent, missing), O_PATH | O_DIRECTORY | O_CLOEXEC);
    bool is_done = real >= 0 && mount("cairn", stage, "tmpfs", TMPFS_FLAGS, "mode=755") == 0 &&
                   mount(NULL, stage, NULL, MS_UNBINDABLE, NULL) == 0;

    CAIRN_DIR_EACH(entry, path_of(from, real, ".")) {
        if (is_done && strcmp(entry.name, cairn_path_base(missing)) != 0) {
            repeat_entry(path_of(from, real, entry.name), cairn_path_join(to, stage, entry.name));
        }
    }
    cairn_close(&real);
    (void)cairn_path_join(to, stage, name + (cairn_path_base(missing) - missing));
    is_done = is_done && make_mount_point(to, strlen(stage), from) && mount(NULL, stage, NULL, MS_PRIVATE, NULL) == 0 &&
              mount(NULL, stage, NULL, MS_REMOUNT | MS_BIND | MS_RDONLY | TMPFS_FLAGS, NULL) == 0;
    if (!is_root) {
        return is_done && mount(stage, parent, NULL, MS_MOVE, NULL) == 0;
    }
    return is_done && chdir(stage) == 0 && syscall(SYS_pivot_root, ".", ".") == 0 && umount2(".", MNT_DETACH) == 0;
}

/* The mounts come after all mount points, and the place is opened before them, since one may hide
 * it. As a slave, the namespace still gets what an automounter mounts. */
bool view_mount(const cairn_workdir *workdir, const char **name)
{
    const cairn_strings *const names = &workdir->names;
    char path[CAIRN_PATH_BYTES];
    char stage[CAIRN_PATH_BYTES];
    bool is_done = unshare(CLONE_NEWNS) == 0 && mount(NULL, "/", NULL, MS_REC | MS_SLAVE, NULL) == 0;

    (void)cairn_rundir_path(stage, workdir->dir, RUNDIR_STATUS, NULL);
    for (size_t i = 0; is_done && i < names->count; i++) {
        *name = names->items[i];
        is_done = !cairn_workdir_needs_mount(workdir, *name) || make_mount_point(*name, 0, path) ||
                  cover_parent(*name, path, stage);
    }
    int place = is_done ? open(workdir->place, O_PATH | O_DIRECTORY | O_CLOEXEC) : -1;

    is_done = place >= 0;
    for (size_t i = 0; is_done && i < names->count; i++) {
        *name = names->items[i];
        is_done = !cairn_workdir_needs_mount(workdir, *name) || bind_tree(path_of(path, place, "."), *name);
    }
    cairn_close(&place);
    return is_done;
}
