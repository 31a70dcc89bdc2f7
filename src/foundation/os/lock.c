#include "foundation/os/lock.h"

#include "foundation/base/checksum.h"
#include "foundation/base/parse.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/host.h"
#include "foundation/os/lock_reach.h"
#include "foundation/os/path.h"
#include "foundation/os/thread.h"
#include "foundation/os/time.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <time.h>
#include <unistd.h>

#define LEASE_BYTES   256 /* one line, padded with spaces */
#define RENEWALS      8   /* of a lease within one timeout */
#define CLAIM_SECONDS 0.3

struct cairn_lock {
    int fd;
    char path[CAIRN_PATH_BYTES]; /* of the lease; "": none is needed */
    char text[CAIRN_LOCK_TEXT_BYTES];
    double timeout;
    pthread_t thread;
    bool renews;
    pthread_mutex_t mutex; /* guards what follows */
    pthread_cond_t ended;
    bool ends, lost;
    uint64_t id, host, count;
    double renewed;
};

typedef struct lease {
    uint64_t id, host, count;
    char holder[CAIRN_LOCK_TEXT_BYTES];
} lease;

/* The last state of another host's lease that this process has read, and since when it is unchanged. */
typedef struct observation {
    char path[CAIRN_PATH_BYTES];
    uint64_t id, count;
    double since;
    bool changed;
    struct observation *next;
} observation;

static pthread_mutex_t observations_mutex = PTHREAD_MUTEX_INITIALIZER;
static observation *observations;

/* ---------------------------------------------------------------- the lease */

static cairn_status read_lease(const char *path, lease *out)
{
    char line[LEASE_BYTES + 1];
    const ssize_t got = cairn_file_read_start(path, line, sizeof line);
    const char *at = line;

    *out = (lease){0};
    if (got < 0) {
        return cairn_errno_status(errno);
    }
    if (got == LEASE_BYTES && cairn_take_text(&at, "cairn-lease 1 id ") && cairn_take_hex(&at, &out->id) &&
        cairn_take_text(&at, " host ") && cairn_take_hex(&at, &out->host) && cairn_take_text(&at, " count ") &&
        cairn_take_u64(&at, &out->count) && cairn_take_spaces(&at)) {
        (void)snprintf(out->holder, sizeof out->holder, "%.*s", (int)strcspn(at, "\n"), at);
        for (size_t end = strlen(out->holder); end > 0 && out->holder[end - 1] == ' ';) {
            out->holder[--end] = '\0';
        }
    } else { /* half written, or of a newer format: it is alive as long as its bytes change */
        *out = (lease){.count = cairn_digest_of(line, (size_t)got).low};
    }
    return CAIRN_OK;
}

/* Overwrites the file in place and closes it, so that other hosts see the change at their next open.
 * `how` has O_CREAT, O_EXCL or neither. */
static cairn_status write_lease(const cairn_lock *lock, int how)
{
    char line[LEASE_BYTES + 1];
    int fd = open(lock->path, O_WRONLY | O_CLOEXEC | how, 0666);
    int length = snprintf(line, sizeof line, "cairn-lease 1 id %016" PRIx64 " host %016" PRIx64 " count %" PRIu64 " %s",
                          lock->id, lock->host, lock->count, lock->text);
    cairn_status status;

    if (fd < 0) {
        return errno == EEXIST ? CAIRN_E_BUSY : cairn_errno_status(errno);
    }
    memset(line + length, ' ', (size_t)(LEASE_BYTES - length));
    line[LEASE_BYTES - 1] = '\n';
    status = cairn_write_at(fd, line, LEASE_BYTES, 0, lock->path, NULL);
    return close(fd) != 0 && status == CAIRN_OK ? cairn_errno_status(errno) : status;
}

/* Needs the mutex. An I/O error does not lose the lock: the next renewal tries again. */
static void renew(cairn_lock *lock)
{
    lease found;
    cairn_status status = read_lease(lock->path, &found);

    if (status == CAIRN_E_NOT_FOUND || (status == CAIRN_OK && found.id != lock->id)) {
        lock->lost = true;
    } else if (status == CAIRN_OK) {
        lock->count++;
        if (write_lease(lock, 0) == CAIRN_OK) {
            lock->renewed = cairn_monotonic();
        }
    }
}

static void *renewing(void *argument)
{
    cairn_lock *lock = argument;
    double period = lock->timeout / RENEWALS;

    (void)pthread_mutex_lock(&lock->mutex);
    while (!lock->ends && !lock->lost) {
        const struct timespec at = cairn_timespec(cairn_monotonic() + period);

        if (pthread_cond_timedwait(&lock->ended, &lock->mutex, &at) == ETIMEDOUT && !lock->ends) {
            renew(lock);
        }
    }
    (void)pthread_mutex_unlock(&lock->mutex);
    return NULL;
}

static cairn_status start_renewing(cairn_lock *lock)
{
    lock->renewed = cairn_monotonic();
    lock->renews = cairn_thread_start(&lock->thread, renewing, lock) == 0;
    return lock->renews ? CAIRN_OK : CAIRN_E_NOMEM;
}

/* ---------------------------------------------------------------- leases of other hosts */

/* Returns the link to the observation of this path, or the end of the list. Needs observations_mutex. */
static observation **find_observation(const char *path)
{
    observation **link = &observations;

    while (*link != NULL && strcmp((*link)->path, path) != 0) {
        link = &(*link)->next;
    }
    return link;
}

/* Returns NULL without memory. Needs observations_mutex. */
static observation *observation_of(const char *path)
{
    observation **link = find_observation(path);

    if (*link == NULL && (*link = calloc(1, sizeof **link)) != NULL) {
        (void)snprintf((*link)->path, sizeof(*link)->path, "%s", path);
    }
    return *link;
}

static void forget_observation(const char *path)
{
    (void)pthread_mutex_lock(&observations_mutex);
    observation **link = find_observation(path);
    observation *found = *link;
    if (found != NULL) {
        *link = found->next;
        free(found);
    }
    (void)pthread_mutex_unlock(&observations_mutex);
}

/* CAIRN_OK: the lease has expired. CAIRN_E_BUSY: it was seen to change. CAIRN_E_AGAIN: neither yet. */
static cairn_status watch(const char *path, const lease *found, double timeout)
{
    cairn_status status = CAIRN_E_AGAIN;
    observation *s;

    (void)pthread_mutex_lock(&observations_mutex);
    s = observation_of(path);
    if (s == NULL) {
        status = CAIRN_E_BUSY;
    } else if (s->since <= 0.0 || s->id != found->id || s->count != found->count) {
        s->changed = s->since > 0.0;
        s->id = found->id;
        s->count = found->count;
        s->since = cairn_monotonic();
        status = s->changed ? CAIRN_E_BUSY : CAIRN_E_AGAIN;
    } else if (cairn_monotonic() - s->since >= timeout) {
        status = CAIRN_OK;
    } else {
        status = s->changed ? CAIRN_E_BUSY : CAIRN_E_AGAIN;
    }
    (void)pthread_mutex_unlock(&observations_mutex);
    return status;
}

/* Two processes may find the same lease expired. Both write theirs, and the last write wins. So the
 * lease is read again after a pause in which the other one has written. */
static cairn_status claim(cairn_lock *lock)
{
    lease found;
    cairn_status status = write_lease(lock, O_CREAT);

    if (status == CAIRN_OK) {
        cairn_sleep(CLAIM_SECONDS);
        status = read_lease(lock->path, &found);
    }
    return status == CAIRN_OK && found.id != lock->id ? CAIRN_E_BUSY : status;
}

/* Needs the flock, which excludes the other processes of this host. */
static cairn_status take_lease(cairn_lock *lock, lease *found)
{
    cairn_status status = write_lease(lock, O_CREAT | O_EXCL);

    if (status != CAIRN_E_BUSY) {
        return status;
    }
    status = read_lease(lock->path, found);
    if (status == CAIRN_E_NOT_FOUND) {
        return CAIRN_E_AGAIN; /* it has just been released */
    }
    if (status == CAIRN_OK && found->host == lock->host) {
        return write_lease(lock, O_CREAT); /* its holder is dead, as the flock was free */
    }
    if (status == CAIRN_OK) {
        status = watch(lock->path, found, lock->timeout);
    }
    return status == CAIRN_OK ? claim(lock) : status;
}

/* ---------------------------------------------------------------- the lock */

static void read_holder(int fd, char *holder, size_t bytes)
{
    ssize_t got = pread(fd, holder, bytes - 1, 0);

    holder[got > 0 ? got : 0] = '\0';
    holder[strcspn(holder, "\n")] = '\0';
}

static void free_lock(cairn_lock *lock)
{
    cairn_close(&lock->fd); /* which unlocks */
    (void)pthread_cond_destroy(&lock->ended);
    (void)pthread_mutex_destroy(&lock->mutex);
    free(lock);
}

static cairn_lock *new_lock(const char *path, double timeout, cairn_error *error)
{
    cairn_lock *lock = calloc(1, sizeof *lock);
    char host[CAIRN_HOST_NAME_BYTES];

    if (lock == NULL || cairn_random(&lock->id, sizeof lock->id, NULL) != CAIRN_OK) {
        free(lock);
        (void)cairn_fail(error, CAIRN_E_NOMEM, "%s: no memory to lock it", path);
        return NULL;
    }
    lock->fd = -1;
    lock->timeout = timeout;
    lock->host = cairn_place_host();
    (void)pthread_mutex_init(&lock->mutex, NULL);
    cairn_condition_init(&lock->ended);

    (void)snprintf(lock->text, sizeof lock->text, "process %ld on %s", (long)getpid(), cairn_host_name(host));
    return lock;
}

static cairn_status take_flock(const cairn_lock *lock, const char *path, cairn_error *error)
{
    char holder[CAIRN_LOCK_TEXT_BYTES];

    if (cairn_flock(lock->fd, LOCK_EX | LOCK_NB)) {
        return CAIRN_OK;
    }
    if (errno != EWOULDBLOCK) {
        return cairn_fail_errno(error, errno, path, "lock");
    }
    read_holder(lock->fd, holder, sizeof holder);
    return cairn_fail(error, CAIRN_E_BUSY, "%s: held by %s", path, holder[0] != '\0' ? holder : "another process");
}

static cairn_status write_holder(const cairn_lock *lock, const char *path, cairn_error *error)
{
    int length = (int)strlen(lock->text);

    if (ftruncate(lock->fd, 0) != 0 || pwrite(lock->fd, lock->text, (size_t)length, 0) != length ||
        pwrite(lock->fd, "\n", 1, length) != 1) {
        return cairn_fail_errno(error, errno, path, "write");
    }
    return CAIRN_OK;
}

/* Needs the flock of `file`. */
static cairn_status join(cairn_lock *lock, int file, const char *path, cairn_error *error)
{
    lease found = {0};
    cairn_status status;

    if (cairn_lock_reaches_hosts(file)) {
        return CAIRN_OK;
    }
    if (cairn_path_format(lock->path, error, "%s.lease", path) != CAIRN_OK) {
        return CAIRN_E_INVALID;
    }
    status = take_lease(lock, &found);
    if (status == CAIRN_E_BUSY || status == CAIRN_E_AGAIN) {
        return cairn_fail(error, status, "%s: %s %s", path, status == CAIRN_E_BUSY ? "held by" : "may be held by",
                          found.holder[0] != '\0' ? found.holder : "a process of another host");
    }
    if (status != CAIRN_OK) {
        return cairn_fail(error, status, "%s: %s", lock->path, cairn_status_text(status));
    }
    forget_observation(lock->path);
    return start_renewing(lock);
}

static cairn_status take(cairn_lock *lock, const char *path, cairn_error *error)
{
    cairn_status status;

    lock->fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0666);
    if (lock->fd < 0) {
        return cairn_fail_errno(error, errno, path, "open");
    }
    status = take_flock(lock, path, error);
    if (status == CAIRN_OK) {
        status = join(lock, lock->fd, path, error);
    }
    return status == CAIRN_OK ? write_holder(lock, path, error) : status;
}

/* Returns the lock in *out if `status` is CAIRN_OK, and else releases it. */
static cairn_status hand_over(cairn_lock **out, cairn_lock *lock, cairn_status status)
{
    if (status == CAIRN_OK) {
        *out = lock;
    } else {
        cairn_lock_release(lock);
    }
    return status;
}

cairn_status cairn_lock_take(cairn_lock **out, const char *path, double timeout, cairn_error *error)
{
    cairn_lock *lock = new_lock(path, timeout, error);

    return hand_over(out, lock, lock == NULL ? CAIRN_E_NOMEM : take(lock, path, error));
}

cairn_status cairn_lock_join(cairn_lock **out, int file, const char *path, double timeout, cairn_error *error)
{
    cairn_lock *lock = new_lock(path, timeout, error);

    return hand_over(out, lock, lock == NULL ? CAIRN_E_NOMEM : join(lock, file, path, error));
}

bool cairn_lock_is_lost(cairn_lock *lock)
{
    bool lost;

    if (lock == NULL || lock->path[0] == '\0') {
        return false;
    }
    (void)pthread_mutex_lock(&lock->mutex);
    if (!lock->lost && cairn_monotonic() - lock->renewed > lock->timeout / 2.0) {
        renew(lock); /* this process was paused, or its thread is waiting for the file system */
    }
    lost = lock->lost;
    (void)pthread_mutex_unlock(&lock->mutex);
    return lost;
}

void cairn_lock_release(cairn_lock *lock)
{
    lease found;

    if (lock == NULL) {
        return;
    }
    if (lock->renews) {
        (void)pthread_mutex_lock(&lock->mutex);
        lock->ends = true;
        (void)pthread_cond_signal(&lock->ended);
        (void)pthread_mutex_unlock(&lock->mutex);
        (void)pthread_join(lock->thread, NULL);
        if (!lock->lost && read_lease(lock->path, &found) == CAIRN_OK && found.id == lock->id) {
            (void)unlink(lock->path);
        }
    }
    free_lock(lock);
}

/* Checks the lease of a lock whose flock is free on this host. The result is that of watch. */
static cairn_status probe_lease(int file, const char *path, double timeout, char *holder, size_t bytes)
{
    char name[CAIRN_PATH_BYTES];
    lease found;
    cairn_status status;

    if (cairn_path_format(name, NULL, "%s.lease", path) != CAIRN_OK) {
        return CAIRN_OK;
    }
    status = read_lease(name, &found);
    if (status == CAIRN_E_NOT_FOUND || cairn_lock_reaches_hosts(file) ||
        (status == CAIRN_OK && found.host == cairn_place_host())) {
        forget_observation(name);
        return CAIRN_OK;
    }
    (void)snprintf(holder, bytes, "%s", found.holder);
    /* A lease that cannot be read may be alive. */
    return status == CAIRN_OK ? watch(name, &found, timeout) : CAIRN_E_BUSY;
}

cairn_status cairn_lock_probe(const char *path, double timeout, char *holder, size_t bytes)
{
    cairn_status status = CAIRN_E_BUSY;
    int fd = open(path, O_RDONLY | O_CLOEXEC);

    holder[0] = '\0';
    if (fd < 0) {
        return CAIRN_OK;
    }
    if (flock(fd, LOCK_SH | LOCK_NB) != 0 && errno == EWOULDBLOCK) {
        read_holder(fd, holder, bytes);
    } else {
        (void)flock(fd, LOCK_UN); /* a probe must not delay a process that wants the lock */
        status = probe_lease(fd, path, timeout, holder, bytes);
    }
    (void)close(fd);
    return status;
}
