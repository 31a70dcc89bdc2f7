/* The subject of test_tree_library.c. It finds the newer functions at run time, so that it can run
 * with a newer C library than the one with which it was built. */
#include "transparent/image/agent/library.h"
#include "../subject/subject.h"
#include "foundation/arch/arch.h"

#include <dlfcn.h>
#include <gnu/libc-version.h>
#include <linux/capability.h>
#include <pty.h>
#include <sched.h>
#include <sys/ioctl.h>
#include <sys/random.h>

#define FOUND(name) (__extension__(__typeof__(&(name))) dlsym(RTLD_DEFAULT, #name))

int capget(struct __user_cap_header_struct *header, struct __user_cap_data_struct *sets);

static int release[2];
static _Atomic pid_t thread_id;

static bool has_release(const char *number)
{
    return strverscmp(gnu_get_libc_version(), number) >= 0;
}

static void *wait_for_release(void *unused)
{
    char byte = 0;

    thread_id = FOUND(gettid)();
    CHECK(read(release[0], &byte, 1) == 1);
    return unused;
}

/* ---------------------------------------------------------------- functions with ids */

static void check_scheduling(pid_t id)
{
    uint32_t attributes[12] = {0}; /* the size, the policy, two words of flags, the nice value */

    CHECK(FOUND(sched_getattr)(id, (struct sched_attr *)attributes, sizeof attributes, 0) == 0);
    attributes[1] = SCHED_BATCH;
    CHECK(FOUND(sched_setattr)(id, (struct sched_attr *)attributes, 0) == 0 && sched_getscheduler(id) == SCHED_BATCH);
}

static void check_capabilities(pid_t id)
{
    struct __user_cap_header_struct header = {0, id};
    struct __user_cap_data_struct sets[2];

    CHECK(capget(&header, NULL) == 0 && header.version != 0 && capget(&header, sets) == 0 && header.pid == id);
}

static void check_owner(pid_t group)
{
    struct f_owner_ex owner = {F_OWNER_TID, thread_id};
    sigset_t set;
    int ends[2];

    CHECK(sigemptyset(&set) == 0 && sigaddset(&set, SIGIO) == 0 && pipe(ends) == 0);
    CHECK(fcntl(ends[0], F_SETOWN, -group) == 0 && fcntl(ends[0], F_GETOWN) == -group);
    CHECK(fcntl(ends[0], F_SETOWN_EX, &owner) == 0 && fcntl(ends[0], F_GETOWN_EX, &owner) == 0);
    CHECK(owner.type == F_OWNER_TID && owner.pid == thread_id);
    CHECK(fcntl(ends[0], F_SETOWN, getpid()) == 0 && fcntl(ends[0], F_SETFL, O_ASYNC) == 0);
    CHECK(write(ends[1], "", 1) == 1 && sigtimedwait(&set, NULL, &(struct timespec){0}) == SIGIO);
    CHECK(fcntl(ends[0], F_SETFL, 0) == 0 && fcntl(-1, F_GETOWN) == -1 && errno == EBADF);
}

static void check_opening(pid_t pid)
{
    const uint64_t how[3] = {O_RDONLY};
    char text[64];

    (void)snprintf(text, sizeof text, "/proc/%d/stat", (int)pid);
    const int fd = FOUND(openat2)(AT_FDCWD, text, (const struct open_how *)how, sizeof how);
    CHECK((fd < 0 && errno == ENOSYS) || (read(fd, text, sizeof text - 1) > 0 && strtol(text, NULL, 10) == pid));
}

/* The new programs join an old group. They succeed only with the agent, which an empty environment
 * would not give them. */
static void check_spawning(pid_t group)
{
    char number[16];
    char *const argv[] = {"./image_subject", "in_group", number, NULL};
    char *const nothing[] = {NULL};
    posix_spawnattr_t attributes;
    int child = 0;

    (void)snprintf(number, sizeof number, "%d", (int)group);
    CHECK(posix_spawnattr_init(&attributes) == 0 && posix_spawnattr_setpgroup(&attributes, group) == 0 &&
          posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETPGROUP) == 0);
    CHECK(posix_spawn(&child, argv[0], NULL, &attributes, argv, nothing) == 0 && reap(child) == 0);
    for (int searches = 0; searches < 2; searches++) {
        const int failure =
            (searches ? FOUND(pidfd_spawnp) : FOUND(pidfd_spawn))(&child, argv[0], NULL, &attributes, argv, nothing);

        CHECK(has_release("2.39") ? failure == 0 && reap(FOUND(pidfd_getpid)(child)) == 0 : failure == ENOSYS);
    }
}

static void check_terminal(void)
{
    int master = -1;
    int slave = -1;

    CHECK(signal(SIGHUP, SIG_IGN) != SIG_ERR && openpty(&master, &slave, NULL, NULL, NULL) == 0);
    CHECK(ioctl(slave, TIOCSCTTY, 0) == 0 && tcgetsid(slave) == getpid());
}

static void use_ids(void)
{
    sigset_t set;

    CHECK(sigemptyset(&set) == 0 && sigaddset(&set, SIGIO) == 0 && sigprocmask(SIG_BLOCK, &set, NULL) == 0);
    CHECK(setsid() > 0 && pipe(release) == 0);
    const pid_t leader = fork();
    if (leader == 0) {
        _exit(wait_for_release(NULL) != NULL);
    }
    CHECK(setpgid(leader, leader) == 0);
    const pthread_t thread = start_thread(wait_for_release, NULL);
    while (thread_id == 0) {
        (void)sched_yield();
    }
    gate();
    check_scheduling(thread_id);
    check_capabilities(leader);
    check_owner(leader);
    check_opening(leader);
    check_spawning(leader);
    check_terminal();
    CHECK(FOUND(pthread_gettid_np)(thread) == (has_release("2.42") ? thread_id : -1));
    CHECK(FOUND(pidfd_getpid)(FOUND(pidfd_open)(leader, 0)) == (has_release("2.39") ? leader : -1));
    CHECK(write(release[1], "12", 2) == 2 && join_thread(thread) == NULL && reap(leader) == 0);
}

/* Only a process that leads no group can begin a session. */
static void case_ids(void)
{
    const pid_t pid = fork();

    if (pid == 0) {
        use_ids();
        _exit(0);
    }
    CHECK(reap(pid) == 0);
}

/* ---------------------------------------------------------------- other changes of glibc */

int old_pthread_kill(pthread_t thread, int signal);
CAIRN_ARCH_VERSIONED(old_pthread_kill, "pthread_kill@" CAIRN_ARCH_GLIBC("2.2.5"));

/* One thread is restored, and the other one is new. */
static void case_exited_threads(void)
{
    pthread_t threads[2];

    CHECK(pipe(release) == 0);
    threads[0] = start_thread(wait_for_release, NULL);
    gate();
    threads[1] = start_thread(wait_for_release, NULL);
    CHECK(old_pthread_kill(threads[0], 0) == 0 && old_pthread_kill(threads[1], 0) == 0);
    CHECK(write(release[1], "12", 2) == 2);
    for (size_t i = 0; i < 2; i++) {
        (void)alarm(200); /* it ends a loop that would not end */
        while (old_pthread_kill(threads[i], 0) != ESRCH) {
            (void)sched_yield();
        }
        CHECK(FOUND(pthread_kill)(threads[i], 0) == 0 && join_thread(threads[i]) == NULL);
    }
}

/* From glibc 2.41 on, the generator's state is in the process. */
static void case_random(void)
{
    unsigned long long number = 0;

    for (int gates = 0; getrandom(&number, sizeof number, 0) == sizeof number && gates < 2; gates++) {
        gate();
    }
    CHECK(printf("%llx\n", number) > 0);
}

int main(int argc, char **argv)
{
    static const struct {
        const char *name;
        void (*run)(void);
    } cases[] = {{"ids", case_ids}, {"exited_threads", case_exited_threads}, {"random", case_random}};

    if (argc == 3) {
        return dlsym(RTLD_DEFAULT, "cairn_agent_pid") == NULL || getpgrp() != strtol(argv[2], NULL, 10);
    }
    for (size_t i = 0; argc == 2 && i < sizeof cases / sizeof *cases; i++) {
        if (strcmp(argv[1], cases[i].name) == 0) {
            cases[i].run();
            return 0;
        }
    }
    return 2;
}
