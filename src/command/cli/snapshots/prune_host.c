/* cairn prune --local: removes what ended jobs have left in a directory of this host, such as /dev/shm.
 *
 *   cairn-RUN/        local snapshots (store/local_root.h)
 *   copy-ID/          those of a copy of a run, one level down
 *   cairn-mpi-RUN/    the shared memory and sockets of a launch on one host (launcher/scratch.h)
 *   cairn-window-*    shared memory of libcairnmpi whose ranks were killed while they made it
 *   vader_segment.*   shared memory of killed ranks of Open MPI 4
 *   sm_segment.*      the same of Open MPI 5
 *
 * Only this user's entries are removed, and no link is followed. The kernel's locks and leases tell
 * what is in use, since /proc hides even a user's own processes if they have another group. */
#include "command/cli/snapshots/prune.h"
#include "command/supervisor/monitor/processes.h"
#include "foundation/base/fail.h"
#include "foundation/base/text.h"
#include "foundation/os/dir.h"
#include "foundation/os/file.h"
#include "foundation/os/path.h"
#include "protocols/snapshot/store/local_root.h"

#include <fcntl.h>
#include <signal.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

static void count_file(const struct stat *file, cairn_local_freed *freed)
{
    freed->files++;
    freed->bytes += (uint64_t)file->st_blocks * S_BLKSIZE;
}

static void count_tree(const char *directory, cairn_local_freed *freed)
{
    char path[CAIRN_PATH_BYTES];
    struct stat about;

    CAIRN_DIR_EACH(entry, directory) {
        if (lstat(cairn_path_join(path, directory, entry.name), &about) != 0) {
            continue;
        }
        if (S_ISDIR(about.st_mode)) {
            count_tree(path, freed);
        } else {
            count_file(&about, freed);
        }
    }
}

static bool is_segment(const char *name)
{
    return cairn_starts_with(name, "vader_segment.") || cairn_starts_with(name, "sm_segment.") ||
           cairn_local_name_is(name, "cairn-window-");
}

/* A lease is refused while any process has the file open or mapped. SIGURG is ignored, in case one
 * opens it at this moment. */
static void prune_segment(const char *path, cairn_local_freed *freed)
{
    struct stat about;

    if (lstat(path, &about) != 0 || !S_ISREG(about.st_mode) || about.st_uid != geteuid()) {
        return;
    }
    int fd = open(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);

    if (fd >= 0 && fcntl(fd, F_SETSIG, SIGURG) == 0 && fcntl(fd, F_SETLEASE, F_WRLCK) == 0 && unlink(path) == 0) {
        count_file(&about, freed);
    }
    cairn_close(&fd);
}

/* Ranks take no lock on the launcher's directory. */
static cairn_status prune_run(const char *local, const char *path, uint32_t job, cairn_local_freed *freed,
                              cairn_error *error)
{
    const char *const run = strrchr(path, '-') + 1;
    int lock = cairn_dir_lock_own(path, LOCK_EX | LOCK_NB);
    const uint64_t user = lock >= 0 && job != 0 ? cairn_local_root_job(path) : 0;
    cairn_status status = CAIRN_OK;

    if (lock >= 0 && (user == 0 || user == job) && !cairn_processes_exist((cairn_run_key){.id = run})) {
        if (cairn_local_name_is(cairn_path_base(path), "cairn-")) {
            status = cairn_store_prune_local(local, run, UINT64_MAX, freed, error);
        } else {
            count_tree(path, freed);
            status = cairn_remove_tree(path, error);
        }
    }
    cairn_close(&lock);
    return status;
}

cairn_status cairn_prune_host(const char *local, uint32_t job, cairn_local_freed *freed, cairn_error *error)
{
    cairn_dir dir = cairn_dir_open(local);
    cairn_status first = dir.error != 0 ? cairn_fail_errno(error, dir.error, local, "open") : CAIRN_OK;

    while (cairn_dir_next(&dir)) {
        char path[CAIRN_PATH_BYTES];
        cairn_error *const report = first == CAIRN_OK ? error : NULL;
        cairn_status status = CAIRN_OK;

        (void)cairn_path_join(path, local, dir.name);
        if (cairn_local_name_is(dir.name, "cairn-") || cairn_local_name_is(dir.name, "cairn-mpi-")) {
            status = prune_run(local, path, job, freed, report);
        } else if (cairn_local_name_is(dir.name, "copy-") && cairn_dir_is_own(path)) {
            status = cairn_prune_host(path, job, freed, report);
        } else if (is_segment(dir.name)) {
            prune_segment(path, freed);
        }
        first = first == CAIRN_OK ? status : first;
    }
    cairn_dir_close(&dir);
    return first;
}
