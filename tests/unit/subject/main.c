#include "subject.h"

#include <dlfcn.h>
#include <linux/keyctl.h>
#include <sys/prctl.h>
#include <sys/stat.h>

/* ---------------------------------------------------------------- what cannot be saved */

static void *map_file(const char *path)
{
    const int fd = open(path, O_RDWR | O_CREAT, 0600);

    CHECK(fd >= 0 && ftruncate(fd, (off_t)PAGE) == 0);
    void *address = mmap(NULL, PAGE, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    CHECK(address != MAP_FAILED && close(fd) == 0);
    return address;
}

/* The test has mapped it too. */
static void case_shared_outside(void)
{
    (void)map_file("both");
    CHECK(unlink("both") == 0);
    gate();
}

static void *pass_lock(void *lock)
{
    CHECK(pthread_mutex_lock(lock) == 0 && pthread_mutex_unlock(lock) == 0);
    return NULL;
}

/* Another thread waits for the mutex, which has been held since before the restore. */
static void case_inheritance(void)
{
    pthread_mutexattr_t attributes;
    pthread_mutex_t lock;
    pthread_t thread;

    CHECK(pthread_mutexattr_init(&attributes) == 0 &&
          pthread_mutexattr_setprotocol(&attributes, PTHREAD_PRIO_INHERIT) == 0);
    CHECK(pthread_mutex_init(&lock, &attributes) == 0 && pthread_mutex_lock(&lock) == 0);
    CHECK(pthread_create(&thread, NULL, pass_lock, &lock) == 0);
    gate();
    CHECK(pthread_mutex_unlock(&lock) == 0 && pthread_join(thread, NULL) == 0);
}

/* Where a container forbids keys, the test is told so by a missing gate. */
static void case_key(void)
{
    const long key = syscall(SYS_add_key, "user", "subject", "x", 1, KEY_SPEC_PROCESS_KEYRING);

    if (key >= 0) {
        gate();
        CHECK(syscall(SYS_keyctl, KEYCTL_REVOKE, key) == 0);
        gate();
    }
}

static void case_thread_timer(void)
{
    timer_t timer;

    CHECK(timer_create(CLOCK_THREAD_CPUTIME_ID, &(struct sigevent){.sigev_notify = SIGEV_NONE}, &timer) == 0);
    gate();
}

static void case_no_directory(void)
{
    CHECK(mkdir("gone", 0700) == 0 && chdir("gone") == 0 && rmdir("../gone") == 0);
    gate();
    CHECK(mkdir("inside", 0700) != 0 && errno == ENOENT);
    CHECK(access("../image_subject", X_OK) == 0);
}

/* A file and a link in a loop have taken the names of the former parents. */
static void case_name_taken(void)
{
    CHECK(mkdir("file", 0700) == 0 && mkdir("file/open", 0700) == 0);
    CHECK(mkdir("loop", 0700) == 0 && mkdir("loop/entered", 0700) == 0);
    const int top = open(".", O_RDONLY);
    const int held = open("file/open", O_RDONLY);

    CHECK(held >= 0 && rmdir("file/open") == 0 && rmdir("file") == 0 && mknod("file", S_IFREG | 0600, 0) == 0);
    CHECK(chdir("loop/entered") == 0 && unlinkat(top, "loop/entered", AT_REMOVEDIR) == 0);
    CHECK(unlinkat(top, "loop", AT_REMOVEDIR) == 0 && symlinkat("loop", top, "loop") == 0);
    gate();
    CHECK(mkdirat(held, "inside", 0700) != 0 && errno == ENOENT);
    CHECK(mkdir("inside", 0700) != 0 && errno == ENOENT);
}

static void case_no_agent(void)
{
    CHECK(syscall(SYS_execve, "./image_subject", (const char *[]){"image_subject", "gate", NULL},
                  (const char *[]){NULL}) == 0);
}

static void case_undumpable(void)
{
    CHECK(prctl(PR_SET_DUMPABLE, 0) == 0);
    gate();
}

static void case_deaf(void)
{
    const uint64_t all = UINT64_MAX;

    CHECK(syscall(SYS_rt_sigprocmask, SIG_BLOCK, &all, NULL, sizeof all) == 0);
    gate();
    CHECK(syscall(SYS_rt_sigprocmask, SIG_UNBLOCK, &all, NULL, sizeof all) == 0);
    gate();
}

int main(int argc, char **argv)
{
#define CASE(name)                                                                                                     \
    {                                                                                                                  \
#name, case_##name                                                                                             \
    }
    static const struct {
        const char *name;
        void (*run)(void);
    } cases[] = {CASE(memory),       CASE(sparse),       CASE(shared),        CASE(name_cache),     CASE(attributes),
                 CASE(locks),        CASE(thread_ids),   CASE(affinity),      CASE(main_exits),     CASE(busy),
                 CASE(signals),      CASE(timers),       CASE(expired_timer), CASE(signal_filter),  CASE(children),
                 CASE(own_kills),    CASE(shell),        CASE(new_ids),       CASE(shared_outside), CASE(inheritance),
                 CASE(thread_timer), CASE(no_directory), CASE(no_agent),      CASE(undumpable),     CASE(deaf),
                 CASE(low_memory),   CASE(key),          CASE(name_taken),    {"gate", gate}};

    for (size_t i = 0; argc > 1 && i < sizeof cases / sizeof *cases; i++) {
        if (strcmp(argv[1], cases[i].name) == 0) {
            cases[i].run();
            return 0;
        }
    }
    return 2;
}
