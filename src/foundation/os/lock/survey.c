#include "foundation/os/lock/survey.h"

#include "foundation/base/fail.h"
#include "foundation/base/parse.h"
#include "foundation/os/file.h"
#include "foundation/os/host.h"
#include "foundation/os/host/filesystem.h"
#include "foundation/os/path.h"
#include "foundation/os/proc.h"
#include "foundation/os/time.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#define CACHE_SECONDS 90.0 /* longer than a client keeps the list of a directory */

typedef enum verdict { HOLDER_GONE, HOLDER_ALIVE, HOLDER_UNKNOWN } verdict;

/* ---------------------------------------------------------------- holders on other hosts */

/* The last state of a path's leases that this process has seen, and since when it is unchanged. */
typedef struct observation {
    char path[CAIRN_PATH_BYTES];
    uint64_t state;
    double since;
    bool has_changed;
    bool is_from_cache; /* no current state has been seen yet */
    struct observation *next;
} observation;

static pthread_mutex_t observations_mutex = PTHREAD_MUTEX_INITIALIZER;
static observation *observations;

/* Returns the link to the observation of this path, or the end of the list. Needs the mutex. */
static observation **find_observation(const char *path)
{
    observation **link = &observations;

    while (*link != NULL && strcmp((*link)->path, path) != 0) {
        link = &(*link)->next;
    }
    return link;
}

/* A command may name one lock in several ways, and must not wait anew for each. */
static const char *key_of(const char *path, char real[static CAIRN_PATH_BYTES])
{
    return realpath(path, real) != NULL ? real : path;
}

void cairn_lock_forget(const char *path)
{
    char real[CAIRN_PATH_BYTES];

    (void)pthread_mutex_lock(&observations_mutex);
    observation **const link = observations != NULL ? find_observation(key_of(path, real)) : &observations;
    observation *const found = *link;
    if (found != NULL) {
        *link = found->next;
        free(found);
    }
    (void)pthread_mutex_unlock(&observations_mutex);
}

/* CAIRN_OK: the lease has expired. CAIRN_E_BUSY: it was seen to change. CAIRN_E_AGAIN: neither yet.
 * The time since `began` does not count: while the server stalls, the holder cannot renew either.
 * A state that is stale at first sight may be from long before the holder's death, and proves nothing. */
static cairn_status watch(const char *path, uint64_t state, bool is_stale, double began, double timeout)
{
    const double now = cairn_monotonic();
    cairn_status status = CAIRN_E_BUSY;

    (void)pthread_mutex_lock(&observations_mutex);
    observation **const link = find_observation(path);
    observation *seen = *link;
    if (seen == NULL && (seen = *link = calloc(1, sizeof *seen)) != NULL) {
        (void)snprintf(seen->path, sizeof seen->path, "%s", path);
        seen->state = state;
        seen->since = now;
        seen->is_from_cache = is_stale;
        status = CAIRN_E_AGAIN;
    } else if (seen != NULL && seen->is_from_cache) {
        seen->state = state;
        seen->since = is_stale ? seen->since : now;
        seen->is_from_cache = is_stale;
        status = now - seen->since < CACHE_SECONDS ? CAIRN_E_AGAIN : CAIRN_E_BUSY;
    } else if (seen != NULL && (seen->state != state || is_stale)) {
        seen->state = state;
        seen->since = now;
        seen->has_changed = true;
    } else if (seen != NULL) {
        seen->since += now - began > timeout / 8 ? now - began : 0;
        status = seen->has_changed ? CAIRN_E_BUSY : CAIRN_E_AGAIN;
        status = now - seen->since >= timeout ? CAIRN_OK : status;
    }
    (void)pthread_mutex_unlock(&observations_mutex);
    return status;
}

/* A client may list a directory from its cache, but opens a file at the server. */
static bool is_outdated(const char *directory, const char *name)
{
    char path[CAIRN_PATH_BYTES];
    int fd = open(cairn_path_join(path, directory, name), O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    const bool is_missing = fd < 0 && (errno == ENOENT || errno == ESTALE);

    cairn_close(&fd);
    return is_missing;
}

/* ---------------------------------------------------------------- holders on this host */

static bool has_ended(const cairn_lease_name *lease)
{
    const pid_t pid = (pid_t)lease->pid;
    cairn_proc_stat process;

    /* /proc may hide the processes of other users. */
    return (kill(pid, 0) != 0 && errno == ESRCH) ||
           (cairn_proc_read_stat(pid, pid, &process) == CAIRN_OK &&
            (process.ended || (lease->started != 0 && process.started != lease->started)));
}

/* Whether the holder ran on this host before its last boot. Names of hosts need not be unique, nor
 * clocks right, so both must say so, and the holder is fenced like any silent one. */
static bool predates_boot(const cairn_lock_survey *survey, const char *directory)
{
    const double booted = cairn_clock_seconds(CLOCK_REALTIME) - cairn_clock_seconds(CLOCK_BOOTTIME);
    const char *const host = strrchr(survey->holder, ' ');
    char here[CAIRN_HOST_NAME_BYTES];
    struct stat about;

    return survey->lease.kernel != 0 && survey->self.kernel != 0 && survey->lease.kernel != survey->self.kernel &&
           survey->lease.text == cairn_lease_digest(survey->holder) && host != NULL &&
           strcmp(host + 1, cairn_host_name(here)) == 0 && stat(directory, &about) == 0 &&
           (double)about.st_mtime + 1 < booted;
}

static verdict judge_lease(const cairn_lock_survey *survey)
{
    const cairn_lease_name *const lease = &survey->lease;
    const cairn_lease_name *const self = &survey->self;

    if (lease->id == 0) {
        return survey->has_directory ? HOLDER_UNKNOWN : HOLDER_GONE;
    }
    if (lease->pid == 0) {
        return HOLDER_GONE;
    }
    if (self->kernel == 0 || lease->kernel != self->kernel) {
        return HOLDER_UNKNOWN;
    }
    const bool knows_pid = lease->pid_space == self->pid_space;
    const bool is_same_mount = lease->device == self->device;

    if (is_same_mount && lease->parent != self->parent) {
        return HOLDER_GONE; /* the lease is in a copy of its directory */
    }
    if (knows_pid && has_ended(lease)) {
        /* On this mount only a child of the holder can still have its flock. */
        return is_same_mount || survey->flock != FLOCK_BUSY ? HOLDER_GONE : HOLDER_UNKNOWN;
    }
    if (!is_same_mount) {
        return HOLDER_UNKNOWN;
    }
    if (lease->inode != self->inode || (lease->flags & LEASE_HAS_FLOCK) == 0 || survey->flock == FLOCK_ABSENT) {
        return knows_pid ? HOLDER_ALIVE : HOLDER_UNKNOWN;
    }
    if (survey->flock == FLOCK_BUSY) {
        return HOLDER_ALIVE;
    }
    /* A process that exists without its flock is about to end, or its flock had no effect. */
    return knows_pid ? HOLDER_UNKNOWN : HOLDER_GONE;
}

/* ---------------------------------------------------------------- all together */

static cairn_flock_result try_flock(int file, int operation)
{
    if (!cairn_flock(file, operation | LOCK_NB)) {
        return errno == EWOULDBLOCK ? FLOCK_BUSY : FLOCK_ABSENT;
    }
    if (operation == LOCK_SH) {
        (void)cairn_flock(file, LOCK_UN); /* a probe must not delay a process that wants the lock */
    }
    return FLOCK_FREE;
}

/* Whether a busy flock may be one that a dead host has left. It is that of the lease's holder only if
 * that has described itself in PATH. */
static bool may_break_flock(const cairn_lock_survey *survey, verdict of_lease)
{
    if (survey->lease.id == 0 || survey->lease.text != cairn_lease_digest(survey->holder)) {
        return false;
    }
    return of_lease == HOLDER_UNKNOWN || (survey->lease.flags & LEASE_HAS_FLOCK) == 0;
}

cairn_status cairn_lock_look(cairn_lock_survey *survey, const char *path, int file, int operation, double timeout,
                             cairn_error *error)
{
    const double began = cairn_monotonic();
    char directory[CAIRN_PATH_BYTES];

    *survey = (cairn_lock_survey){.flock = try_flock(file, operation), .self = cairn_lease_of_self(path, file)};
    (void)cairn_pread_all(file, survey->holder, sizeof survey->holder - 1, 0);
    survey->holder[strcspn(survey->holder, "\n")] = '\0';

    (void)cairn_path_format(directory, NULL, "%s" LEASE_DIRECTORY, path);
    const int failure = cairn_lease_find(directory, survey->name);
    if (failure != 0 && failure != ENOENT) {
        return cairn_fail_errno(error, failure, directory, "read the directory");
    }
    /* A directory is empty if its holder died while it released the lock. */
    survey->has_directory = failure == 0 && (survey->name[0] != '\0' || operation != LOCK_EX || rmdir(directory) != 0);
    if (!cairn_lease_parse(survey->name, &survey->lease)) {
        survey->lease = (cairn_lease_name){0};
    }

    const verdict of_lease = judge_lease(survey);
    if (of_lease == HOLDER_ALIVE) {
        return CAIRN_E_BUSY;
    }
    if (survey->flock == FLOCK_BUSY && !may_break_flock(survey, of_lease)) {
        survey->is_flock_only = true;
        return CAIRN_E_BUSY;
    }
    if (of_lease == HOLDER_GONE) {
        cairn_lock_forget(path);
        return CAIRN_OK;
    }
    const bool is_stale = survey->name[0] != '\0' && is_outdated(directory, survey->name);
    const uint64_t state = cairn_lease_digest(survey->name);
    const cairn_status status = watch(key_of(path, (char[CAIRN_PATH_BYTES]){0}), state, is_stale, began, timeout);

    survey->has_expired =
        status == CAIRN_OK || (status == CAIRN_E_AGAIN && !is_stale && predates_boot(survey, directory));
    return survey->has_expired ? CAIRN_OK : status;
}

/* A client of NFS remembers for up to a minute that PATH or its lease was missing. */
int cairn_lock_open(const char *path, int flags)
{
    char parent[CAIRN_PATH_BYTES];

    cairn_fs_refresh(AT_FDCWD, cairn_path_parent(parent, path));
    return open(path, flags | O_CLOEXEC, CAIRN_FILE_MODE);
}

cairn_status cairn_lock_probe(const char *path, double timeout, char *holder, size_t bytes)
{
    cairn_lock_survey survey;
    int fd = cairn_lock_open(path, O_RDONLY);

    holder[0] = '\0';
    if (fd < 0) {
        return CAIRN_OK;
    }
    const cairn_status status = cairn_lock_look(&survey, path, fd, LOCK_SH, timeout, NULL);

    cairn_close(&fd);
    if (status == CAIRN_OK) {
        return CAIRN_OK;
    }
    (void)snprintf(holder, bytes, "%s", survey.holder);
    return status == CAIRN_E_AGAIN ? status : CAIRN_E_BUSY; /* a lease that cannot be read may be alive */
}
