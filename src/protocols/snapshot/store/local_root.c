#include "protocols/snapshot/store/local_root.h"

#include "foundation/base/parse.h"
#include "foundation/os/dir.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/host.h"
#include "foundation/os/path.h"
#include "foundation/scheduler/scheduler.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#define ID_DIGITS  16
#define MARK_BYTES 80
#define BOOT_BYTES 48

bool cairn_local_name_is(const char *name, const char *prefix)
{
    return cairn_take_text(&name, prefix) && strlen(name) == ID_DIGITS && strspn(name, "0123456789abcdef") == ID_DIGITS;
}

static bool is_of_copy(const char *path)
{
    return cairn_local_name_is(cairn_path_base(path), "copy-");
}

/* ---------------------------------------------------------------- the Slurm job */

static const char *mark_of(char name[MARK_BYTES], uint64_t job)
{
    char boot[BOOT_BYTES];

    cairn_host_boot_id(boot, sizeof boot);
    (void)snprintf(name, MARK_BYTES, "job-%" PRIu64 "-%s", job, boot);
    return name;
}

/* 0: the name is no mark. */
static uint64_t job_in(const char *name)
{
    uint64_t job = 0;

    return cairn_take_text(&name, "job-") && cairn_take_u64(&name, &job) && *name == '-' ? job : 0;
}

static void remove_marks(const char *root, const char *except)
{
    CAIRN_DIR_EACH(entry, root) {
        if (job_in(entry.name) != 0 && strcmp(entry.name, except) != 0) {
            (void)unlinkat(entry.fd, entry.name, 0);
        }
    }
}

/* Without space for the mark, the lock still protects the directory while there are ranks. */
static void mark(const char *root)
{
    const uint64_t job = cairn_scheduler_number(SCHEDULER_JOB_ID);
    char name[MARK_BYTES] = "";
    char path[CAIRN_PATH_BYTES];

    if (job != 0) {
        int fd = open(cairn_path_join(path, root, mark_of(name, job)), O_RDONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);

        cairn_close(&fd);
    }
    remove_marks(root, name);
}

uint64_t cairn_local_root_job(const char *root)
{
    char name[MARK_BYTES];

    CAIRN_DIR_EACH(entry, root) {
        const uint64_t job = job_in(entry.name);

        if (job != 0 && strcmp(entry.name, mark_of(name, job)) == 0) {
            return job;
        }
    }
    return 0;
}

/* ---------------------------------------------------------------- the directory */

cairn_status cairn_local_root_check(const char *root, cairn_error *error)
{
    struct stat about;

    if (lstat(root, &about) != 0 || (S_ISDIR(about.st_mode) && about.st_uid == geteuid())) {
        return CAIRN_OK;
    }
    return cairn_fail(error, CAIRN_E_ACCESS, "%s: is not used, since it is %s of user id %u", root,
                      S_ISDIR(about.st_mode)   ? "a directory"
                      : S_ISLNK(about.st_mode) ? "a symbolic link"
                                               : "a file",
                      (unsigned)about.st_uid);
}

/* An earlier release has left the mode to the umask. */
static cairn_status make_private(const char *path, bool creates, cairn_error *error)
{
    char parent[CAIRN_PATH_BYTES];
    cairn_status status = CAIRN_OK;

    if (is_of_copy(cairn_path_parent(parent, path))) {
        status = make_private(parent, creates, error);
    } else if (creates) {
        status = cairn_make_user_directories(parent, error);
    }
    if (status == CAIRN_OK && creates) {
        status = mkdir(path, S_IRWXU) == 0 ? cairn_sync_directory(parent, error)
                 : errno == EEXIST         ? CAIRN_OK
                                           : cairn_fail_errno(error, errno, path, "create the directory");
    }
    status = status == CAIRN_OK ? cairn_local_root_check(path, error) : status;
    if (status != CAIRN_OK) {
        return status;
    }
    int fd = open(path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    struct stat about;

    if (fd < 0 ? creates
               : fstat(fd, &about) != 0 || ((about.st_mode & ACCESSPERMS) != S_IRWXU && fchmod(fd, S_IRWXU) != 0)) {
        status = cairn_fail_errno(error, errno, path, "make it private");
    }
    cairn_close(&fd);
    return status;
}

cairn_status cairn_local_root_claim(const char *root, bool creates, int *lock, cairn_error *error)
{
    cairn_status status = make_private(root, creates, error);

    *lock = status == CAIRN_OK ? cairn_dir_lock_own(root, LOCK_SH) : -1;
    /* A prune that held the lock has removed it. Or the file system has no locks, and then no
     * prune touches it. */
    if (status == CAIRN_OK && *lock < 0 && creates) {
        status = make_private(root, creates, error);
        *lock = status == CAIRN_OK ? cairn_dir_lock_own(root, LOCK_SH) : -1;
    }
    if (*lock >= 0) {
        mark(root);
    }
    return status;
}

void cairn_local_root_remove_if_empty(const char *root)
{
    char path[CAIRN_PATH_BYTES];

    if (!cairn_dir_is_own(root)) {
        return;
    }
    CAIRN_DIR_EACH(entry, root) {
        if (job_in(entry.name) == 0) {
            return;
        }
    }
    remove_marks(root, "");
    (void)cairn_path_format(path, NULL, "%s", root);
    while (rmdir(path) == 0 && is_of_copy(cairn_path_parent(path, path))) {
    }
}
