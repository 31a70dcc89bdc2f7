#include "os/lock.h"

#include "base/checksum.h"
#include "os/durable.h"
#include "os/lock_reach.h"
#include "os/place.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/random.h>
#include <time.h>
#include <unistd.h>

#define LEASE_BYTES 256 /* one line, blank padded */
#define RENEWALS    8   /* while somebody else is patient */

struct cairn_lock {
    int fd;
    char path[CAIRN_PATH_BYTES]; /* of the lease; "": none is needed */
    char text[CAIRN_LOCK_TEXT_BYTES];
    double patience;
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

/* What was seen of a lease of another host, and since when it stands still. */
typedef struct sight {
    char path[CAIRN_PATH_BYTES];
    uint64_t id, count;
    double since;
    bool moved;
    struct sight *next;
} sight;

static pthread_mutex_t sights_mutex = PTHREAD_MUTEX_INITIALIZER;
static sight *sights;

static double now(void)
{
    struct timespec t;

    (void)clock_gettime(CLOCK_MONOTONIC, &t);
    return (double)t.tv_sec + (double)t.tv_nsec * 1e-9;
}

/* ---------------------------------------------------------------- the lease */

static cairn_status read_lease(const char *path, lease *out)
{
    char line[LEASE_BYTES + 1] = "";
    ssize_t got;
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    int at = 0;

    *out = (lease){0};
    if (fd < 0) {
        return cairn_errno_status(errno);
    }
    got = pread(fd, line, LEASE_BYTES, 0);
    (void)close(fd);
    if (got < 0) {
        return CAIRN_E_IO;
    }
    if (got == LEASE_BYTES && sscanf(line, "cairn-lease 1 id %" SCNx64 " host %" SCNx64 " count %" SCNu64 " %n",
                                     &out->id, &out->host, &out->count, &at) == 3) {
        (void)snprintf(out->holder, sizeof out->holder, "%.*s", (int)strcspn(line + at, "\n"), line + at);
        for (size_t end = strlen(out->holder); end > 0 && out->holder[end - 1] == ' ';) {
            out->holder[--end] = '\0';
        }
    } else { /* half written, or of a newer format: it is alive as long as its bytes change */
        *out = (lease){.count = cairn_digest_of(line, (size_t)got).low};
    }
    return CAIRN_OK;
}

/* In place, and closed each time: other hosts see it when they open it after that. how: O_EXCL,
 * O_CREAT, or 0 */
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

/* With the mutex held. A file system that does not answer is no reason to give up. */
static void renew(cairn_lock *lock)
{
    lease there;
    cairn_status status = read_lease(lock->path, &there);

    if (status == CAIRN_E_NOT_FOUND || (status == CAIRN_OK && there.id != lock->id)) {
        lock->lost = true;
    } else if (status == CAIRN_OK) {
        lock->count++;
        if (write_lease(lock, 0) == CAIRN_OK) {
            lock->renewed = now();
        }
    }
}

static void *renewing(void *argument)
{
    cairn_lock *lock = argument;
    double period = lock->patience / RENEWALS;

    (void)pthread_mutex_lock(&lock->mutex);
    while (!lock->ends && !lock->lost) {
        double until = now() + period;
        struct timespec at = {.tv_sec = (time_t)until, .tv_nsec = (long)((until - (double)(time_t)until) * 1e9)};

        if (pthread_cond_timedwait(&lock->ended, &lock->mutex, &at) == ETIMEDOUT && !lock->ends) {
            renew(lock);
        }
    }
    (void)pthread_mutex_unlock(&lock->mutex);
    return NULL;
}

static cairn_status start_renewing(cairn_lock *lock)
{
    sigset_t all;
    sigset_t old;
    int failed;

    lock->renewed = now();
    (void)sigfillset(&all);
    (void)pthread_sigmask(SIG_SETMASK, &all, &old);
    failed = pthread_create(&lock->thread, NULL, renewing, lock);
    (void)pthread_sigmask(SIG_SETMASK, &old, NULL);
    lock->renews = failed == 0;
    return failed == 0 ? CAIRN_OK : CAIRN_E_NOMEM;
}

/* ---------------------------------------------------------------- watching another one's */

/* Returns the link to the sight of this path, or the end of the list. Needs sights_mutex. */
static sight **find_sight(const char *path)
{
    sight **link = &sights;

    while (*link != NULL && strcmp((*link)->path, path) != 0) {
        link = &(*link)->next;
    }
    return link;
}

/* Returns NULL without memory. Needs sights_mutex. */
static sight *sight_of(const char *path)
{
    sight **link = find_sight(path);

    if (*link == NULL && (*link = calloc(1, sizeof **link)) != NULL) {
        (void)snprintf((*link)->path, sizeof(*link)->path, "%s", path);
    }
    return *link;
}

static void forget_sight(const char *path)
{
    (void)pthread_mutex_lock(&sights_mutex);
    sight **link = find_sight(path);
    sight *found = *link;
    if (found != NULL) {
        *link = found->next;
        free(found);
    }
    (void)pthread_mutex_unlock(&sights_mutex);
}

/* CAIRN_OK: it has stood still for long enough. */
static cairn_status watch(const char *path, const lease *there, double patience)
{
    cairn_status status = CAIRN_E_AGAIN;
    sight *s;

    (void)pthread_mutex_lock(&sights_mutex);
    s = sight_of(path);
    if (s == NULL) {
        status = CAIRN_E_BUSY;
    } else if (s->since <= 0.0 || s->id != there->id || s->count != there->count) {
        s->moved = s->since > 0.0;
        s->id = there->id;
        s->count = there->count;
        s->since = now();
        status = s->moved ? CAIRN_E_BUSY : CAIRN_E_AGAIN;
    } else if (now() - s->since >= patience) {
        status = CAIRN_OK;
    } else {
        status = s->moved ? CAIRN_E_BUSY : CAIRN_E_AGAIN;
    }
    (void)pthread_mutex_unlock(&sights_mutex);
    return status;
}

/* Two who find a void lease at the same time both write theirs, and the last one counts: so it is
 * looked at again, when whoever had found it void as well has long written. */
static cairn_status claim(cairn_lock *lock)
{
    const struct timespec pause = {.tv_nsec = 300000000};
    lease there;
    cairn_status status = write_lease(lock, O_CREAT);

    if (status == CAIRN_OK) {
        (void)nanosleep(&pause, NULL);
        status = read_lease(lock->path, &there);
    }
    return status == CAIRN_OK && there.id != lock->id ? CAIRN_E_BUSY : status;
}

/* With the flock held: nobody else of this host has it. */
static cairn_status take_lease(cairn_lock *lock, lease *there)
{
    cairn_status status = write_lease(lock, O_CREAT | O_EXCL);

    if (status != CAIRN_E_BUSY) {
        return status;
    }
    status = read_lease(lock->path, there);
    if (status == CAIRN_E_NOT_FOUND) {
        return CAIRN_E_AGAIN; /* it was just given up */
    }
    if (status == CAIRN_OK && there->host == lock->host) {
        return write_lease(lock, O_CREAT); /* its holder is dead, as the flock was free */
    }
    if (status == CAIRN_OK) {
        status = watch(lock->path, there, lock->patience);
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
    if (lock->fd >= 0) {
        (void)close(lock->fd); /* and unlocks */
    }
    (void)pthread_cond_destroy(&lock->ended);
    (void)pthread_mutex_destroy(&lock->mutex);
    free(lock);
}

static cairn_lock *new_lock(const char *path, double patience, cairn_error *error)
{
    cairn_lock *lock = calloc(1, sizeof *lock);
    char host[65] = "";
    pthread_condattr_t steady;

    if (lock == NULL || getrandom(&lock->id, sizeof lock->id, 0) != (ssize_t)sizeof lock->id) {
        free(lock);
        (void)cairn_fail(error, CAIRN_E_NOMEM, "%s: no memory to lock it", path);
        return NULL;
    }
    lock->fd = -1;
    lock->patience = patience;
    lock->host = cairn_place_host();
    (void)pthread_mutex_init(&lock->mutex, NULL);
    (void)pthread_condattr_init(&steady);
    (void)pthread_condattr_setclock(&steady, CLOCK_MONOTONIC);
    (void)pthread_cond_init(&lock->ended, &steady);
    (void)pthread_condattr_destroy(&steady);
    (void)gethostname(host, sizeof host - 1);
    (void)snprintf(lock->text, sizeof lock->text, "process %ld on %s", (long)getpid(), host);
    return lock;
}

static cairn_status take_flock(const cairn_lock *lock, const char *path, cairn_error *error)
{
    char holder[CAIRN_LOCK_TEXT_BYTES];

    while (flock(lock->fd, LOCK_EX | LOCK_NB) != 0) {
        if (errno == EWOULDBLOCK) {
            read_holder(lock->fd, holder, sizeof holder);
            return cairn_fail(error, CAIRN_E_BUSY, "%s: held by %s", path,
                              holder[0] != '\0' ? holder : "another process");
        }
        if (errno != EINTR) {
            return cairn_fail_errno(error, errno, path, "lock");
        }
    }
    return CAIRN_OK;
}

static cairn_status say_holder(const cairn_lock *lock, const char *path, cairn_error *error)
{
    int length = (int)strlen(lock->text);

    if (ftruncate(lock->fd, 0) != 0 || pwrite(lock->fd, lock->text, (size_t)length, 0) != length ||
        pwrite(lock->fd, "\n", 1, length) != 1) {
        return cairn_fail_errno(error, errno, path, "write");
    }
    return CAIRN_OK;
}

/* With the flock of the file. */
static cairn_status join(cairn_lock *lock, int file, const char *path, cairn_error *error)
{
    lease there = {0};
    cairn_status status;

    if (cairn_lock_reaches_hosts(file)) {
        return CAIRN_OK;
    }
    if ((size_t)snprintf(lock->path, sizeof lock->path, "%s.lease", path) >= sizeof lock->path) {
        return cairn_fail(error, CAIRN_E_INVALID, "%.100s: path too long", path);
    }
    status = take_lease(lock, &there);
    if (status == CAIRN_E_BUSY || status == CAIRN_E_AGAIN) {
        return cairn_fail(error, status, "%s: %s %s", path, status == CAIRN_E_BUSY ? "held by" : "may be held by",
                          there.holder[0] != '\0' ? there.holder : "a process of another host");
    }
    if (status != CAIRN_OK) {
        return cairn_fail(error, status, "%s: %s", lock->path, cairn_status_text(status));
    }
    forget_sight(lock->path);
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
    return status == CAIRN_OK ? say_holder(lock, path, error) : status;
}

cairn_status cairn_lock_take(cairn_lock **out, const char *path, double patience, cairn_error *error)
{
    cairn_lock *lock = new_lock(path, patience, error);
    cairn_status status = lock == NULL ? CAIRN_E_NOMEM : take(lock, path, error);

    if (status != CAIRN_OK) {
        cairn_lock_release(lock);
        return status;
    }
    *out = lock;
    return CAIRN_OK;
}

cairn_status cairn_lock_join(cairn_lock **out, int file, const char *path, double patience, cairn_error *error)
{
    cairn_lock *lock = new_lock(path, patience, error);
    cairn_status status = lock == NULL ? CAIRN_E_NOMEM : join(lock, file, path, error);

    if (status != CAIRN_OK) {
        cairn_lock_release(lock);
        return status;
    }
    *out = lock;
    return CAIRN_OK;
}

bool cairn_lock_is_lost(cairn_lock *lock)
{
    bool lost;

    if (lock == NULL || lock->path[0] == '\0') {
        return false;
    }
    (void)pthread_mutex_lock(&lock->mutex);
    if (!lock->lost && now() - lock->renewed > lock->patience / 2.0) {
        renew(lock); /* this process was paused, or its thread is waiting for the file system */
    }
    lost = lock->lost;
    (void)pthread_mutex_unlock(&lock->mutex);
    return lost;
}

void cairn_lock_release(cairn_lock *lock)
{
    lease there;

    if (lock == NULL) {
        return;
    }
    if (lock->renews) {
        (void)pthread_mutex_lock(&lock->mutex);
        lock->ends = true;
        (void)pthread_cond_signal(&lock->ended);
        (void)pthread_mutex_unlock(&lock->mutex);
        (void)pthread_join(lock->thread, NULL);
        if (!lock->lost && read_lease(lock->path, &there) == CAIRN_OK && there.id == lock->id) {
            (void)unlink(lock->path);
        }
    }
    free_lock(lock);
}

/* Looks at the lease of a lock whose flock is free on this host. The result is that of watch. */
static cairn_status probe_lease(int file, const char *path, double patience, char *holder, size_t bytes)
{
    char name[CAIRN_PATH_BYTES];
    lease there;
    cairn_status status;

    if ((size_t)snprintf(name, sizeof name, "%s.lease", path) >= sizeof name) {
        return CAIRN_OK;
    }
    status = read_lease(name, &there);
    if (status == CAIRN_E_NOT_FOUND || cairn_lock_reaches_hosts(file) ||
        (status == CAIRN_OK && there.host == cairn_place_host())) {
        forget_sight(name);
        return CAIRN_OK;
    }
    (void)snprintf(holder, bytes, "%s", there.holder);
    /* A lease that cannot be read may be alive. */
    return status == CAIRN_OK ? watch(name, &there, patience) : CAIRN_E_BUSY;
}

cairn_status cairn_lock_probe(const char *path, double patience, char *holder, size_t bytes)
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
        status = probe_lease(fd, path, patience, holder, bytes);
    }
    (void)close(fd);
    return status;
}
