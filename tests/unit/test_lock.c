/* os/lock.h and the logs that it guards. Hosts and the ways of flock are made up here, in place of
 * the C library's functions. A test chooses whether a lease expires by the contender's timeout. */
#include "foundation/os/child.h"
#include "foundation/os/dir.h"
#include "foundation/os/file.h"
#include "foundation/os/host.h"
#include "foundation/os/lock.h"
#include "foundation/os/lock/lease.h"
#include "foundation/os/path.h"
#include "foundation/os/time.h"
#include "protocols/paxos/log/disk.h"
#include "released/lease.h"
#include "support/snapshots.h"
#include "support/unit.h"

#include <inttypes.h>
#include <pthread.h>
#include <stdarg.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/wait.h>

#define NEVER      1e6  /* a holder does not renew, and a contender does not give up */
#define SHORT      0.05 /* a holder renews often, and a contender gives up soon */
#define CONTENDERS 4

typedef enum flock_kind { WORKS, ABSENT, NO_EFFECT } flock_kind;

static flock_kind flocks;
static const char *host;
static const char *boot;             /* NULL: the name of the host */
static pthread_barrier_t *at_rename; /* the next rename waits there */
static void (*before_rename)(void);  /* runs once */
static bool loses_replies;
static char folder[PATH_ROOM];
static char path[CAIRN_PATH_BYTES];

/* ---------------------------------------------------------------- the C library */

int gethostname(char *name, size_t bytes)
{
    (void)snprintf(name, bytes, "%s", host);
    return 0;
}

int open(const char *name, int flags, ...)
{
    va_list more;

    va_start(more, flags);
    const mode_t mode = (flags & O_CREAT) != 0 ? va_arg(more, mode_t) : 0;
    va_end(more);
    if (strcmp(name, "/proc/sys/kernel/random/boot_id") != 0) {
        return openat(AT_FDCWD, name, flags, mode);
    }
    const int fd = memfd_create("boot_id", MFD_CLOEXEC);
    const char *const id = boot != NULL ? boot : host;

    return pwrite(fd, id, strlen(id), 0) > 0 ? fd : -1;
}

int flock(int fd, int operation)
{
    if (flocks == ABSENT) {
        errno = ENOSYS;
        return -1;
    }
    return flocks == NO_EFFECT ? 0 : (int)syscall(SYS_flock, fd, operation);
}

int rename(const char *from, const char *to)
{
    pthread_barrier_t *const barrier = at_rename;
    void (*const hook)(void) = strstr(from, "/lease-") == NULL ? before_rename : NULL;

    if (barrier != NULL) {
        at_rename = NULL;
        (void)pthread_barrier_wait(barrier);
    }
    if (hook != NULL) {
        before_rename = NULL;
        hook();
    }
    const int result = renameat(AT_FDCWD, from, AT_FDCWD, to);

    return loses_replies ? renameat(AT_FDCWD, from, AT_FDCWD, to) : result;
}

/* ---------------------------------------------------------------- helpers */

static void begin(flock_kind kind)
{
    sample_folder(folder);
    (void)cairn_path_join(path, folder, "lock");
    flocks = kind;
    host = "a";
}

static const char *inside(const char *name)
{
    static char joined[CAIRN_PATH_BYTES];

    return cairn_path_join(joined, folder, name);
}

static size_t count_files(void)
{
    size_t count = 0;

    CAIRN_DIR_EACH(entry, folder) {
        count++;
    }
    return count;
}

/* Returns the first result other than CAIRN_E_AGAIN. */
static cairn_status contend(const char *on, double timeout, cairn_lock **lock, cairn_error *error)
{
    cairn_status status;

    host = on;
    while ((status = cairn_lock_take(lock, path, timeout, error)) == CAIRN_E_AGAIN) {
        cairn_sleep(0.01);
    }
    return status;
}

static cairn_status try_once(const char *on)
{
    cairn_lock *lock = NULL;

    host = on;
    const cairn_status status = cairn_lock_take(&lock, path, NEVER, NULL);
    cairn_lock_release(lock);
    return status;
}

static cairn_lock *hold(const char *on, double timeout)
{
    cairn_lock *lock = NULL;

    host = on;
    CU_ASSERT_EQUAL_FATAL(cairn_lock_take(&lock, path, timeout, NULL), CAIRN_OK);
    return lock;
}

static cairn_status probe(const char *on, double timeout)
{
    char holder[CAIRN_LOCK_TEXT_BYTES];

    host = on;
    return cairn_lock_probe(path, timeout, holder, sizeof holder);
}

static void await_stop(pid_t child)
{
    int status = 0;

    CU_ASSERT_FATAL(waitpid(child, &status, WUNTRACED) == child && WIFSTOPPED(status));
}

static pid_t start_stopped_holder(const char *on)
{
    const pid_t child = cairn_fork(SIGKILL);

    if (child == 0) {
        (void)hold(on, NEVER);
        _exit(raise(SIGSTOP));
    }
    await_stop(child);
    return child;
}

static void end(pid_t child)
{
    CU_ASSERT(kill(child, SIGKILL) == 0 && cairn_child_wait(child) == 128 + SIGKILL);
}

static int flock_file(const char *text)
{
    const int fd = open(path, O_RDWR | O_CREAT, 0666);

    CU_ASSERT(flock(fd, LOCK_EX | LOCK_NB) == 0);
    CU_ASSERT(text == NULL || (ftruncate(fd, 0) == 0 && dprintf(fd, "%s\n", text) > 0));
    return fd;
}

/* ---------------------------------------------------------------- exclusion */

static void live_holder(void)
{
    for (flock_kind kind = WORKS; kind <= NO_EFFECT; kind++) {
        cairn_lock *other = NULL;
        cairn_error error;

        begin(kind);
        cairn_lock *const lock = hold("a", SHORT);
        CU_ASSERT_EQUAL(contend("a", NEVER, &other, &error), CAIRN_E_BUSY);
        CU_ASSERT_EQUAL(contend("b", NEVER, &other, &error), CAIRN_E_BUSY);
        CU_ASSERT(strstr(error.text, path) != NULL && strstr(error.text, " on a; end that process") != NULL);
        CU_ASSERT_EQUAL(probe("b", NEVER), CAIRN_E_BUSY);
        CU_ASSERT_EQUAL(cairn_lock_verify(lock, NULL), CAIRN_OK);
        cairn_lock_release(lock);
        CU_ASSERT_EQUAL(count_files(), 1);
        CU_ASSERT_EQUAL(probe("b", NEVER), CAIRN_OK);
        CU_ASSERT_EQUAL(try_once("b"), CAIRN_OK);
        sample_remove(folder);
    }
}

static void killed_holder(void)
{
    for (flock_kind kind = WORKS; kind <= NO_EFFECT; kind++) {
        cairn_lock *lock = NULL;

        begin(kind);
        end(start_stopped_holder("a"));
        CU_ASSERT_EQUAL(probe("a", NEVER), CAIRN_OK);
        CU_ASSERT_EQUAL(try_once("a"), CAIRN_OK);
        end(start_stopped_holder("a"));
        CU_ASSERT_EQUAL(try_once("b"), CAIRN_E_AGAIN);
        CU_ASSERT_EQUAL(contend("b", SHORT, &lock, NULL), CAIRN_OK);
        cairn_lock_release(lock);
        CU_ASSERT_EQUAL(count_files(), 1);
        sample_remove(folder);
    }
}

static void rebooted_host(void)
{
    const struct timespec long_ago[] = {{.tv_sec = 1}, {.tv_sec = 1}};

    begin(ABSENT);
    end(start_stopped_holder("a"));
    boot = "another";
    CU_ASSERT_EQUAL(try_once("a"), CAIRN_E_AGAIN); /* another host of that name */
    CU_ASSERT_EQUAL(utimensat(AT_FDCWD, inside("lock.holder"), long_ago, 0), 0);
    CU_ASSERT_EQUAL(try_once("b"), CAIRN_E_AGAIN); /* a clock that is behind */
    CU_ASSERT_EQUAL(try_once("a"), CAIRN_OK);
    boot = NULL;
    sample_remove(folder);
}

static void stopped_on_this_host(void)
{
    for (flock_kind kind = WORKS; kind <= ABSENT; kind++) {
        cairn_lock *lock = NULL;

        begin(kind);
        const pid_t holder = start_stopped_holder("a");
        CU_ASSERT_EQUAL(contend("a", 0, &lock, NULL), CAIRN_E_BUSY);
        CU_ASSERT_EQUAL(contend("a", 0, &lock, NULL), CAIRN_E_BUSY);
        end(holder);
        sample_remove(folder);
    }
}

static void flock_outlives_host(void)
{
    cairn_lock *lock = NULL;

    begin(WORKS);
    end(start_stopped_holder("a"));
    const int stuck = flock_file(NULL);
    CU_ASSERT_EQUAL(try_once("a"), CAIRN_E_BUSY); /* here it is the holder's child */
    CU_ASSERT_EQUAL(probe("b", 0), CAIRN_E_AGAIN);
    CU_ASSERT_EQUAL(probe("b", 0), CAIRN_OK);
    CU_ASSERT_EQUAL_FATAL(contend("b", SHORT, &lock, NULL), CAIRN_OK);
    const int fd = open(path, O_RDWR);
    CU_ASSERT(flock(fd, LOCK_EX | LOCK_NB) != 0); /* earlier releases are still excluded */
    cairn_lock_release(lock);
    CU_ASSERT_EQUAL(try_once("c"), CAIRN_OK);
    CU_ASSERT(close(fd) == 0 && close(stuck) == 0);
    sample_remove(folder);
}

static void run_contender(const char *on, pthread_barrier_t *barrier)
{
    cairn_lock *lock = NULL;

    (void)probe(on, NEVER);
    at_rename = barrier;
    const cairn_status status = cairn_lock_take(&lock, path, SHORT / 1e6, NULL);
    (void)pthread_barrier_wait(barrier);
    _exit(status == CAIRN_OK ? 1 : status == CAIRN_E_AGAIN ? 0 : 100);
}

/* All have found the lock free before any takes it. */
static void racing_takers(void)
{
    static const char *const hosts[CONTENDERS] = {"b", "c", "d", "d"};
    pthread_barrier_t *const barrier =
        mmap(NULL, sizeof *barrier, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    pthread_barrierattr_t shared;

    (void)pthread_barrierattr_init(&shared);
    (void)pthread_barrierattr_setpshared(&shared, PTHREAD_PROCESS_SHARED);
    (void)pthread_barrier_init(barrier, &shared, CONTENDERS);
    for (int has_expired = 0; has_expired < 2; has_expired++) {
        pid_t children[CONTENDERS];
        int winners = 0;

        begin(ABSENT);
        if (has_expired) {
            end(start_stopped_holder("a"));
        }
        for (int i = 0; i < CONTENDERS; i++) {
            if ((children[i] = cairn_fork(SIGKILL)) == 0) {
                run_contender(hosts[i], barrier);
            }
        }
        for (int i = 0; i < CONTENDERS; i++) {
            winners += cairn_child_wait(children[i]);
        }
        CU_ASSERT_EQUAL(winners, 1);
        sample_remove(folder);
    }
}

/* ---------------------------------------------------------------- odd servers and users */

static void lost_replies(void)
{
    begin(ABSENT);
    loses_replies = true;
    cairn_lock *const lock = hold("a", SHORT);
    while (probe("b", NEVER) != CAIRN_E_BUSY) {
        cairn_sleep(0.01);
    }
    CU_ASSERT_EQUAL(cairn_lock_verify(lock, NULL), CAIRN_OK);
    cairn_lock_release(lock);
    loses_replies = false;
    CU_ASSERT_EQUAL(count_files(), 1);
    sample_remove(folder);
}

static void copied_or_removed(void)
{
    char copy[PATH_ROOM];
    char holder[CAIRN_LOCK_TEXT_BYTES];
    char other[CAIRN_PATH_BYTES];

    begin(WORKS);
    sample_folder(copy);
    cairn_lock *const lock = hold("a", NEVER);
    CU_ASSERT_EQUAL(
        cairn_child_run(&(cairn_child){.argv = CAIRN_ARGV("cp", "-a", inside("."), copy)}, true, 0, NULL, NULL), 0);
    CU_ASSERT_EQUAL(cairn_lock_probe(cairn_path_join(other, copy, "lock"), NEVER, holder, sizeof holder), CAIRN_OK);
    sample_remove(copy);
    sample_remove(folder);
    CU_ASSERT_EQUAL(cairn_lock_verify(lock, NULL), CAIRN_OK);
    CU_ASSERT_EQUAL(mkdir(folder, 0777), 0);
    CU_ASSERT_EQUAL(try_once("a"), CAIRN_OK);
    CU_ASSERT_EQUAL(cairn_lock_verify(lock, NULL), CAIRN_E_STATE);
    cairn_lock_release(lock);
    sample_remove(folder);
}

/* A taker moves the logs of a consensus group, and removes their directories. */
static void removed_during_pause(void)
{
    begin(WORKS);
    const pid_t child = cairn_fork(SIGKILL);
    if (child == 0) {
        cairn_lock *const lock = hold("a", SHORT);

        (void)raise(SIGSTOP);
        _exit((int)cairn_lock_verify(lock, NULL));
    }
    await_stop(child);
    cairn_lock *lock = NULL;
    CU_ASSERT_EQUAL(contend("b", SHORT, &lock, NULL), CAIRN_OK);
    cairn_lock_release(lock);
    sample_remove(folder);
    CU_ASSERT_EQUAL(kill(child, SIGCONT), 0);
    CU_ASSERT_EQUAL(cairn_child_wait(child), CAIRN_E_STATE);
}

static void leftovers(void)
{
    cairn_lock *lock = NULL;

    begin(ABSENT);
    CU_ASSERT_EQUAL(mkdir(inside("lock.holder"), 0777), 0);
    CU_ASSERT_EQUAL(try_once("a"), CAIRN_OK);
    CU_ASSERT(mkdir(inside("lock.holder"), 0777) == 0 && mkdir(inside("lock.holder/stage-1"), 0777) == 0);
    CU_ASSERT_EQUAL(contend("a", SHORT, &lock, NULL), CAIRN_OK);
    cairn_lock_release(lock);
    CU_ASSERT_EQUAL(count_files(), 1);
    sample_remove(folder);
}

/* ---------------------------------------------------------------- other releases */

static void flock_alone(void)
{
    cairn_lock *lock = NULL;
    cairn_error error;

    begin(WORKS);
    end(start_stopped_holder("a")); /* the lease is not that of the flock's holder */
    const int fd = flock_file("process 7 on c");
    CU_ASSERT_EQUAL(contend("b", 0, &lock, &error), CAIRN_E_BUSY);
    CU_ASSERT_EQUAL(contend("b", 0, &lock, &error), CAIRN_E_BUSY);
    CU_ASSERT_PTR_NOT_NULL(strstr(error.text, "process 7 on c; end that process (if its host is down, remove /"));
    CU_ASSERT_EQUAL(close(fd), 0);
    sample_remove(folder);

    begin(NO_EFFECT);
    sample_save(inside("lock.lease"), "cairn-lease 1", 13); /* what release 0.2.0 leaves */
    CU_ASSERT_EQUAL(try_once("b"), CAIRN_OK);
    sample_remove(folder);
}

static void stored_lease(void)
{
    char name[LEASE_NAME_BYTES];
    cairn_lease_name lease;

    CU_ASSERT_FATAL(cairn_lease_parse(RELEASED_LEASE_1, &lease));
    CU_ASSERT(lease.count == 7 && lease.flags == LEASE_HAS_FLOCK && lease.pid == 29523);
    CU_ASSERT_STRING_EQUAL(cairn_lease_format(name, &lease), RELEASED_LEASE_1);
}

static void later_release(void)
{
    char first[CAIRN_PATH_BYTES];

    begin(ABSENT);
    CU_ASSERT_EQUAL(mkdir(inside("lock.holder"), 0777), 0);
    sample_save(cairn_path_join(first, folder, "lock.holder/lease-2-one"), "", 0);
    CU_ASSERT_EQUAL(try_once("a"), CAIRN_E_AGAIN);
    CU_ASSERT_EQUAL(rename(first, inside("lock.holder/lease-2-two")), 0);
    CU_ASSERT_EQUAL(try_once("a"), CAIRN_E_BUSY);
    sample_remove(folder);
}

/* A dangling link is listed but cannot be opened, like a name in a client's cache. */
static void cached_list(void)
{
    char cached[CAIRN_PATH_BYTES];
    cairn_lock *lock = NULL;

    begin(ABSENT);
    CU_ASSERT_EQUAL(mkdir(inside("lock.holder"), 0777), 0);
    CU_ASSERT_EQUAL(symlink("gone", cairn_path_join(cached, folder, "lock.holder/lease-2-one")), 0);
    CU_ASSERT_EQUAL(try_once("a"), CAIRN_E_AGAIN);
    CU_ASSERT_EQUAL(unlink(cached), 0);
    sample_save(inside("lock.holder/lease-2-last"), "", 0);
    CU_ASSERT_EQUAL(contend("a", SHORT, &lock, NULL), CAIRN_OK);
    cairn_lock_release(lock);
    sample_remove(folder);
}

/* ---------------------------------------------------------------- fencing */

static cairn_status count_fence(cairn_lock *lock, void *context, cairn_error *error)
{
    int *const calls = context;

    (void)lock;
    return ++*calls == 1 ? cairn_fail(error, CAIRN_E_FULL, "no space") : CAIRN_OK;
}

static void failed_fence(void)
{
    int calls = 0;
    const cairn_lock_options options = {.timeout = SHORT, .fence = count_fence, .context = &calls};
    cairn_lock *lock = NULL;
    cairn_status status;

    begin(WORKS);
    cairn_lock *const first = hold("a", NEVER);
    host = "b";
    while ((status = cairn_lock_take_with(&lock, path, &options, NULL)) == CAIRN_E_AGAIN) {
        cairn_sleep(0.01);
    }
    CU_ASSERT_EQUAL(status, CAIRN_E_FULL);
    for (int i = 0; i < 2; i++) {
        CU_ASSERT_EQUAL_FATAL(cairn_lock_take_with(&lock, path, &options, NULL), CAIRN_OK);
        CU_ASSERT_EQUAL(calls, 2);
        CU_ASSERT_EQUAL(cairn_lock_verify(first, NULL), CAIRN_E_STATE); /* by its own clock it is not overdue */
        cairn_lock_release(lock);
    }
    lock = hold("c", NEVER);
    cairn_lock_release(first);
    CU_ASSERT_EQUAL(cairn_lock_verify(lock, NULL), CAIRN_OK);
    cairn_lock_release(lock);
    sample_remove(folder);
}

static void freed_for_another_taker(void)
{
    int calls = 1;
    const cairn_lock_options options = {.timeout = NEVER, .fence = count_fence, .context = &calls};
    cairn_lock *lock = NULL;

    begin(WORKS);
    cairn_lock *const first = hold("a", NEVER);
    host = "b";
    CU_ASSERT_EQUAL(cairn_lock_free_expired(path, NEVER), CAIRN_E_AGAIN);
    CU_ASSERT_EQUAL(cairn_lock_verify(first, NULL), CAIRN_OK);
    while (probe("b", SHORT) != CAIRN_OK) {
        cairn_sleep(0.01);
    }
    /* What was seen under one name of the lock holds for another. */
    CU_ASSERT_EQUAL(cairn_lock_free_expired(inside("./lock"), SHORT), CAIRN_OK);
    CU_ASSERT_EQUAL(cairn_lock_verify(first, NULL), CAIRN_E_STATE);
    host = "c";
    CU_ASSERT_EQUAL(cairn_lock_take_with(&lock, path, &options, NULL), CAIRN_OK);
    CU_ASSERT_EQUAL(calls, 2);
    cairn_lock_release(lock);
    cairn_lock_release(first);
    sample_remove(folder);
}

static void exit_on_loss(void *context)
{
    (void)context;
    cairn_sleep(SHORT); /* the guarded thread gets its chance */
    _exit(42);
}

static void guarded_command(void)
{
    for (int is_taken = 0; is_taken < 2; is_taken++) {
        cairn_lock *lock = NULL;

        begin(WORKS);
        const pid_t child = cairn_fork(SIGKILL);
        if (child == 0) {
            _exit(cairn_lock_guard(hold("a", SHORT), exit_on_loss, NULL, NULL) == CAIRN_OK ? raise(SIGSTOP) : 1);
        }
        await_stop(child);
        while (probe("b", SHORT) != CAIRN_OK) {
            cairn_sleep(0.01);
        }
        CU_ASSERT(!is_taken || contend("b", SHORT, &lock, NULL) == CAIRN_OK);
        CU_ASSERT_EQUAL(kill(child, SIGCONT), 0);
        CU_ASSERT_EQUAL(cairn_child_wait(child), is_taken ? 42 : 0);
        cairn_lock_release(lock);
        sample_remove(folder);
    }
}

static void stop_self(void)
{
    (void)raise(SIGSTOP);
}

enum { WRITES, CREATES, RENAMES, REMOVES, REPLACES, ACTIONS };

/* Stops as late as it can: after its last check of the lock. */
static cairn_status act_after_pause(const char *log, int action)
{
    char data[512];
    cairn_disk disk;

    memset(data, 'o', sizeof data);
    if (cairn_disk_open(&disk, log, NULL) != CAIRN_OK ||
        disk.create(disk.context, "x", sizeof data, NULL) != CAIRN_OK ||
        disk.persist(disk.context, "x", 0, data, sizeof data, NULL) != CAIRN_OK) {
        return CAIRN_E_INVALID;
    }
    memset(data, 'z', sizeof data);
    before_rename = stop_self;
    switch (action) {
    case WRITES:
        stop_self();
        (void)disk.write(disk.context, "x", 0, data, sizeof data, NULL);
        return disk.sync(disk.context, "x", NULL) == CAIRN_OK
                   ? CAIRN_OK
                   : disk.persist(disk.context, "x", 0, data, sizeof data, NULL);
    case CREATES:
        return disk.create(disk.context, "x", sizeof data, NULL);
    case RENAMES:
        return disk.rename(disk.context, "x", "image", NULL);
    case REMOVES:
        return disk.remove(disk.context, "x", NULL);
    default:
        return cairn_disk_replace(&disk, "image", data, sizeof data, NULL);
    }
}

static void paused_acceptors(void)
{
    char logs[ACTIONS][CAIRN_PATH_BYTES];
    pid_t children[ACTIONS];
    cairn_disk disks[ACTIONS];

    begin(WORKS);
    for (int i = 0; i < ACTIONS; i++) {
        (void)cairn_path_format(logs[i], NULL, "%s/%d", folder, i);
        if ((children[i] = cairn_fork(SIGKILL)) == 0) {
            _exit((int)act_after_pause(logs[i], i));
        }
        await_stop(children[i]);
    }
    host = "b";
    for (int i = 0; i < ACTIONS; i++) {
        CU_ASSERT_EQUAL_FATAL(cairn_disk_open(&disks[i], logs[i], NULL), CAIRN_E_BUSY);
    }
    for (int i = 0; i < ACTIONS; i++) {
        char file[CAIRN_PATH_BYTES];
        char text[3];

        while (cairn_disk_open(&disks[i], logs[i], NULL) != CAIRN_OK) {
            cairn_sleep(0.05);
        }
        CU_ASSERT_EQUAL(kill(children[i], SIGCONT), 0);
        CU_ASSERT_EQUAL(cairn_child_wait(children[i]), CAIRN_E_STATE);
        CU_ASSERT(cairn_file_read_line(cairn_path_join(file, logs[i], "x"), text, sizeof text) && text[0] == 'o');
        CU_ASSERT_NOT_EQUAL(access(cairn_path_join(file, logs[i], "image"), F_OK), 0);
        CU_ASSERT_EQUAL(disks[i].sync(disks[i].context, "x", NULL), CAIRN_OK);
        cairn_disk_close(&disks[i]);
    }
    sample_remove(folder);
}

UNIT_MAIN("lock", {"a live holder", live_holder}, {"a killed holder", killed_holder},
          {"a host that was rebooted", rebooted_host}, {"a holder that is stopped on this host", stopped_on_this_host},
          {"a flock that outlives its host", flock_outlives_host}, {"racing takers", racing_takers},
          {"lost replies", lost_replies}, {"a directory that is copied or removed", copied_or_removed},
          {"a directory that is removed during a pause", removed_during_pause}, {"leftovers", leftovers},
          {"a flock alone", flock_alone}, {"a stored lease", stored_lease}, {"a later release", later_release},
          {"a cached list", cached_list}, {"a fence that fails", failed_fence}, {"a guarded command", guarded_command},
          {"a lease that is freed for another taker", freed_for_another_taker}, {"paused acceptors", paused_acceptors})
