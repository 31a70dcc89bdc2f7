/* Takes the job's bytes or directories away from under other jobs, which may come at any moment. */
#include "foundation/base/parse.h"
#include "foundation/os/dir.h"
#include "foundation/os/file.h"
#include "foundation/os/links.h"
#include "foundation/os/path.h"
#include "transparent/journal/store/disk.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <sys/file.h>
#include <unistd.h>

/* On a local disk a lease makes all who open the file wait. Over a network, appends are safe only
 * under a lock, so that is taken instead. Returns false if another process has the lock, or the
 * file's size may be stale. */
static bool keep_others_out(int fd)
{
    if (cairn_fs_kind_of(cairn_fs_type(fd)) != CAIRN_FS_LOCAL) {
        const bool is_free = flock(fd, LOCK_EX | LOCK_NB) == 0 || errno != EWOULDBLOCK;

        /* GlusterFS answers even a forced stat from its cache, which the reply to a sync renews. */
        return is_free && fsync(fd) == 0;
    }
    if (fcntl(fd, F_SETSIG, SIGURG) == 0) { /* which does nothing, unlike SIGIO */
        (void)fcntl(fd, F_SETLEASE, F_WRLCK);
    }
    return true;
}

int jn_cut_back(void *context, const char *path, const jn_state *state, uint64_t size)
{
    const jn_files *files = &((jn_disk *)context)->files;
    char link[64];
    jn_state now = {0};

    jn_disk_forget(context);
    int fd = jn_open(path, O_WRONLY | O_NOFOLLOW | O_NONBLOCK);

    if (fd < 0) {
        return errno;
    }
    (void)snprintf(link, sizeof link, JN_PROC "/thread-self/fd/%d", fd);
    int failure = keep_others_out(fd) ? files->look(context, link, true, &now) : EAGAIN;

    failure = failure == 0 && now.size != state->size ? EAGAIN : failure;
    if (failure == 0 && size != JN_END) {
        failure = ftruncate(fd, (off_t)size) == 0 ? 0 : errno;
    } else if (failure == 0) {
        failure = files->remove(context, path);
    }
    cairn_close(&fd);
    return failure;
}

/* All jobs of a user on a host share that directory, and each has one in it with its process id. */
static bool is_live_session(const char *path)
{
    CAIRN_DIR_EACH(entry, path) {
        const char *at = entry.name;
        const int64_t process = cairn_take_text(&at, "pid.") ? cairn_leading_i64(at, 0) : 0;

        if (process > 0 && process <= INT32_MAX && kill((pid_t)process, 0) == 0) {
            return true;
        }
    }
    return false;
}

bool jn_is_litter(const cairn_dir *dir)
{
    struct stat about;

    return jn_is_session(dir->name, strlen(dir->name)) ||
           (fstatat(dir->fd, dir->name, &about, AT_SYMLINK_NOFOLLOW) == 0 && S_ISSOCK(about.st_mode));
}

void jn_remove_litter(const char *directory)
{
    char path[CAIRN_PATH_BYTES];

    CAIRN_DIR_EACH(entry, directory) {
        if (!jn_is_litter(&entry)) {
            return;
        }
    }
    CAIRN_DIR_EACH(entry, directory) {
        (void)cairn_path_join(path, directory, entry.name);
        if (jn_is_session(entry.name, strlen(entry.name)) ? !is_live_session(path) : cairn_link_is_stale_socket(path)) {
            (void)cairn_remove_tree(path, NULL);
        }
    }
}
