/* Takes the job's bytes or directories away while other jobs may use them at any moment.
 *
 * Suppose that several jobs append to one log, and that the last lines are this job's. The undo may
 * cut them off, but another job's line could arrive between the check and the truncation, and would
 * be lost. So jn_cut_back first keeps other writers out, and then looks at the size again. If it
 * cannot, or the size has changed, it returns EAGAIN and leaves the file as it is.
 *
 * A directory that the undo removes may still hold *litter*, of which the journal has no entries:
 * sockets, and Open MPI's session directory. The second half of this file removes that, unless a
 * process uses it. */
#include "foundation/base/invariant.h"
#include "foundation/base/parse.h"
#include "foundation/os/debug_log.h"
#include "foundation/os/dir.h"
#include "foundation/os/file.h"
#include "foundation/os/host/appenders.h"
#include "foundation/os/links.h"
#include "foundation/os/path.h"
#include "foundation/os/proc.h"
#include "foundation/rundir/input_files/places.h"
#include "transparent/journal/store/disk.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <unistd.h>

/* Locks the file as well as its file system allows. That keeps out ALL other processes, or only
 * those that take a lock too (LOCKERS), or only other RUNS of Cairn. Returns whether no append can
 * now come before the truncation. */
static bool keep_others_out(const jn_disk *disk, int fd, const char *path)
{
    switch (cairn_appenders_exclude(fd, 0)) {
    case CAIRN_EXCLUDED_ALL:
        return true;
    case CAIRN_EXCLUDED_LOCKERS:
        /* GlusterFS answers even a forced stat from its cache, which the reply to a sync renews. */
        return fsync(fd) == 0;
    case CAIRN_EXCLUDED_RUNS:
        /* Something has the file open. A reader or another part of this run does no harm. */
        return disk->has_other_writer != NULL && !disk->has_other_writer(disk->owner, path);
    default:
        return false;
    }
}

/* Shortens the file to `size`, or removes it if that is JN_END, provided that it has `expected`
 * bytes. */
static int cut_open_file(jn_disk *disk, int fd, const char *path, uint64_t expected, uint64_t size)
{
    char link[64];
    jn_state now = {0};

    if (!keep_others_out(disk, fd, path)) {
        CAIRN_DEBUG(DEBUG_JOURNAL, "%s: it is not cut back: another job has locked it, or may write to it", path);
        return EAGAIN;
    }
    (void)snprintf(link, sizeof link, JN_PROC "/thread-self/fd/%d", fd);
    const int failure = disk->files.look(disk, link, true, &now);

    if (failure != 0) {
        return failure;
    }
    if (now.size != expected) {
        CAIRN_DEBUG(DEBUG_JOURNAL, "%s: it is not cut back: expected %" PRIu64 " bytes, found %" PRIu64, path, expected,
                    now.size);
        return EAGAIN;
    }
    if (size == JN_END) {
        return disk->files.remove(disk, path);
    }
    return ftruncate(fd, (off_t)size) == 0 ? 0 : errno;
}

/* Two jobs that have created a file at the same moment may both remove it. */
static int result_of_cut(int failure, uint64_t size)
{
    return failure == ENOENT && size == JN_END ? 0 : failure;
}

int jn_cut_back(void *context, const char *path, const jn_state *state, uint64_t size)
{
    if (size != JN_END && size > state->size) {
        cairn_broken("%s is to be cut back from %" PRIu64 " to %" PRIu64 " bytes", path, state->size, size);
    }
    jn_disk_forget(context);
    int fd = jn_open(path, O_WRONLY | O_NOFOLLOW | O_NONBLOCK);

    if (fd < 0) {
        return result_of_cut(errno, size);
    }
    const int failure = cut_open_file(context, fd, path, state->size, size);

    cairn_appenders_admit(fd);
    cairn_close(&fd);
    return result_of_cut(failure, size);
}

/* Whether a running job uses Open MPI's session directory. All jobs of a user on a host share it,
 * and each has a directory "pid.N" in it. */
static bool is_live_session(const char *path)
{
    CAIRN_DIR_EACH(entry, path) {
        const char *at = entry.name;
        const int64_t process = cairn_take_text(&at, "pid.") ? cairn_leading_i64(at, 0) : 0;
        const bool is_pid = process > 0 && process <= INT32_MAX;

        if (is_pid && kill((pid_t)process, 0) == 0 && !cairn_proc_has_ended(process)) {
            return true;
        }
    }
    return false;
}

bool jn_is_litter(const cairn_dir *dir)
{
    struct stat about;

    return cairn_place_names_session(dir->name, strlen(dir->name)) ||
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
        const bool is_unused = cairn_place_names_session(entry.name, strlen(entry.name))
                                   ? !is_live_session(path)
                                   : cairn_link_is_stale_socket(path);

        if (is_unused) {
            (void)cairn_remove_tree(path, NULL);
        }
    }
}
