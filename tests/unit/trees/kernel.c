/* Programs for which the kernel keeps something, and threads that the C library starts itself. */
#include "../../support/raw_call.h"
#include "../subject/subject.h"

#include <aio.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <mqueue.h>
#include <netdb.h>
#include <sched.h>
#include <semaphore.h>
#include <sys/personality.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <time.h>

static sem_t called;
static pthread_barrier_t barrier;

static void await_call(void)
{
    CHECK(sem_wait(&called) == 0);
}

static void on_event(union sigval value)
{
    CHECK(sem_post(value.sival_ptr) == 0);
}

static struct sigevent by_thread(void)
{
    struct sigevent event = {.sigev_notify = SIGEV_THREAD, .sigev_value.sival_ptr = &called};

    event.sigev_notify_function = on_event;
    return event;
}

/* ---------------------------------------------------------------- the C library's threads */

/* A thread of the C library waits for the pipe during the snapshots. */
static void asynchronous_read(void)
{
    char byte = 0;
    int ends[2];

    CHECK(pipe(ends) == 0);
    struct aiocb request = {.aio_fildes = ends[0], .aio_buf = &byte, .aio_nbytes = 1, .aio_sigevent = by_thread()};
    CHECK(aio_read(&request) == 0);
    gate();
    CHECK(write(ends[1], "x", 1) == 1);
    await_call();
    CHECK(aio_return(&request) == 1 && byte == 'x');
}

static void look_up(void)
{
    const struct addrinfo hints = {.ai_flags = AI_NUMERICHOST, .ai_family = AF_INET, .ai_socktype = SOCK_STREAM};
    struct gaicb request = {.ar_name = "127.0.0.1", .ar_request = &hints};
    struct sigevent event = by_thread();

    for (int i = 0; i < 2; i++) {
        CHECK(getaddrinfo_a(GAI_NOWAIT, (struct gaicb *[]){&request}, 1, &event) == 0);
        await_call();
        CHECK(gai_error(&request) == 0);
        if (i == 0) {
            gate();
        }
    }
}

/* The call fails, but has started its thread. */
static void queue_notification(void)
{
    const struct sigevent event = by_thread();

    CHECK(mq_notify(-1, &event) == -1 && errno == EBADF);
    gate();
}

static void expire(timer_t timer)
{
    CHECK(timer_settime(timer, 0, &(struct itimerspec){.it_value.tv_nsec = 1}, NULL) == 0);
    await_call();
}

static void thread_timers(void)
{
    struct sigevent event = by_thread();
    timer_t before;
    timer_t after;

    CHECK(timer_create(CLOCK_MONOTONIC, &event, &before) == 0 && before != NULL);
    expire(before);
    gate();
    expire(before);
    CHECK(timer_create(CLOCK_MONOTONIC, &event, &after) == 0 && timer_delete(before) == 0);
    expire(after);
    CHECK(timer_create(12345, &event, &before) == -1 && errno == EINVAL);
    const pid_t child = fork();
    if (child == 0) {
        CHECK(timer_create(CLOCK_MONOTONIC, &event, &before) == 0);
        expire(before);
        _exit(0);
    }
    CHECK(reap(child) == 0);
}

static void *report_group(void *unused)
{
    (void)unused;
    (void)pthread_barrier_wait(&barrier);
    (void)pthread_barrier_wait(&barrier);
    return (void *)syscall(SYS_setfsgid, -1);
}

/* Only a change shows that every thread was reached, and only root can make one. */
static void set_group(void)
{
    const gid_t group = getuid() == 0 ? 1 : getgid();
    const pthread_t thread = start_thread(report_group, NULL);

    (void)pthread_barrier_wait(&barrier);
    CHECK(setuid(getuid()) == 0);
    gate();
    CHECK(setgid(group) == 0);
    (void)pthread_barrier_wait(&barrier);
    CHECK((uintptr_t)join_thread(thread) == group);
}

/* ---------------------------------------------------------------- settings */

typedef struct settings {
    long values[10];
} settings;

static settings read_settings(void)
{
    unsigned long nodes[16] = {0};
    char score[16] = {0};
    int mode = 0;
    const int fd = open("/proc/self/oom_score_adj", O_RDONLY);

    CHECK(fd >= 0 && read(fd, score, sizeof score - 1) > 0 && close(fd) == 0);
    (void)syscall(SYS_get_mempolicy, &mode, nodes, 8 * sizeof nodes, 0, 0);
    return (settings){{getpriority(PRIO_PROCESS, 0), sched_getscheduler(0), prctl(PR_GET_TIMERSLACK),
                       syscall(SYS_ioprio_get, 1, 0), personality(UINT32_MAX),
                       prctl(PR_GET_NO_NEW_PRIVS, 0L, 0L, 0L, 0L), prctl(PR_GET_THP_DISABLE, 0L, 0L, 0L, 0L),
                       strtol(score, NULL, 10), mode + (long)(nodes[0] << 8),
                       syscall(SYS_membarrier, 8 /* PRIVATE_EXPEDITED */, 0, 0)}};
}

static void *change_thread(void *unused)
{
    (void)setpriority(PRIO_PROCESS, 0, 19);
    (void)sched_setscheduler(0, SCHED_BATCH, &(struct sched_param){0});
    (void)syscall(SYS_ioprio_set, 1, 0, (2 << 13) | 7);
    (void)syscall(SYS_set_mempolicy, 1 /* MPOL_PREFERRED */, &(long){1}, 2);
    (void)personality(ADDR_NO_RANDOMIZE);
    CHECK(prctl(PR_SET_TIMERSLACK, 12345L) == 0 && prctl(PR_SET_NO_NEW_PRIVS, 1L, 0L, 0L, 0L) == 0);
    const settings before = read_settings();
    (void)pthread_barrier_wait(&barrier);
    (void)pthread_barrier_wait(&barrier);
    const settings after = read_settings();
    CHECK(memcmp(&before, &after, sizeof before) == 0);
    return unused;
}

static void changed_settings(void)
{
    const int fd = open("/proc/self/oom_score_adj", O_WRONLY);

    CHECK(fd >= 0 && write(fd, "765", 3) == 3 && close(fd) == 0);
    (void)prctl(PR_SET_THP_DISABLE, 1L, 0L, 0L, 0L);
    (void)syscall(SYS_membarrier, 16 /* REGISTER_PRIVATE_EXPEDITED */, 0, 0);
    const settings before = read_settings();
    const pthread_t thread = start_thread(change_thread, NULL);
    (void)pthread_barrier_wait(&barrier);
    const bool locks = mlockall(MCL_FUTURE) == 0;
    gate();
    (void)pthread_barrier_wait(&barrier);
    (void)join_thread(thread);
    const settings after = read_settings();
    CHECK(memcmp(&before, &after, sizeof before) == 0);
    void *page = mmap(NULL, PAGE, PROT_READ, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    CHECK(page != MAP_FAILED && (madvise(page, PAGE, MADV_DONTNEED) != 0) == locks);
}

/* The test gives the second launch another timer slack. */
static void inherited_settings(void)
{
    gate();
    CHECK(prctl(PR_GET_TIMERSLACK) == 7777);
}

/* The test turns glibc's own area off. */
static void own_rseq(void)
{
    static _Alignas(32) uint32_t area[8];
    const long first = syscall(334, area, sizeof area, 0, 42);

    gate();
    CHECK(first != 0 || (syscall(334, area, sizeof area, 0, 42) == -1 && errno == EBUSY));
}

/* Without protection keys in the processor, each call fails. */
static void protection_keys(void)
{
    const int unused = pkey_alloc(0, 0);
    const int key = pkey_alloc(0, PKEY_DISABLE_WRITE);

    (void)pkey_free(unused);
    gate();
    CHECK(key < 0 || (pkey_get(key) == PKEY_DISABLE_WRITE && pkey_alloc(0, 0) == unused && pkey_free(key) == 0));
}

static int await_byte(void *ends)
{
    const pid_t pid = getpid();
    char byte = 0;

    return read(*(int *)ends, &byte, 1) != 1 || getpid() != pid;
}

static pid_t await_byte_in(long child, int *ends)
{
    if (child == 0) {
        _exit(await_byte(ends));
    }
    return (pid_t)child;
}

static void children_without_fork(void)
{
    static _Alignas(16) char stack[64 << 10];
    uint64_t of_clone3[8] = {[4] = SIGCHLD};
    pid_t children[5] = {0};
    int ends[2];

    CHECK(pipe(ends) == 0);
    children[0] = clone(await_byte, stack + sizeof stack, SIGCHLD, ends);
#ifdef SYS_fork
    children[1] = await_byte_in(syscall(SYS_fork), ends);
#else
    children[1] = await_byte_in(fork(), ends);
#endif
    children[2] = await_byte_in(syscall(SYS_clone, (long)SIGCHLD, 0L, 0L, 0L, 0L), ends);
    children[3] = await_byte_in(syscall(435, of_clone3, sizeof of_clone3), ends); /* from Linux 5.3 on */
#if __GLIBC_PREREQ(2, 34)
    children[4] = await_byte_in(_Fork(), ends);
#endif
    gate();
    CHECK(write(ends[1], "12345", 5) == 5);
    for (int i = 0; i < 5; i++) {
        CHECK((i >= 3 && children[i] <= 0) || reap(children[i]) == 0);
    }
}

static void *outlive_main(void *main_thread)
{
    int ready[2];
    int done[2];
    char byte = 0;

    CHECK(pthread_join((pthread_t)main_thread, NULL) == 0 && pipe(ready) == 0 && pipe(done) == 0);
    const pid_t child = fork();
    if (child == 0) {
        int signal = 0;

        CHECK(prctl(PR_SET_PDEATHSIG, (long)SIGKILL) == 0 && write(ready[1], "", 1) == 1);
        CHECK(read(done[0], &byte, 1) == 1 && prctl(PR_GET_PDEATHSIG, &signal) == 0 && signal == SIGKILL);
        _exit(0);
    }
    CHECK(read(ready[0], &byte, 1) == 1);
    gate();
    CHECK(write(done[1], "", 1) == 1 && reap(child) == 0);
    _exit(0);
}

static void death_signal(void)
{
    (void)start_thread(outlive_main, (void *)pthread_self());
    pthread_exit(NULL);
}

static void bad_pointers(void)
{
    char *const arguments[] = {"true", NULL};
    char *const bad = mmap(NULL, PAGE, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);

    gate();
    CHECK(execve(bad, arguments, environ) == -1 && errno == EFAULT);
    CHECK(execve("/bin/true", (char **)(void *)bad, environ) == -1 && errno == EFAULT);
    CHECK(execve("/bin/true", arguments, (char **)(void *)bad) == -1 && errno == EFAULT);
    CHECK(execve("/bin/true", arguments, (char *[]){bad, NULL}) == -1 && errno == EFAULT);
    CHECK(fexecve(-1, arguments, environ) == -1 && errno == EINVAL);
    CHECK(prctl(PR_GET_NAME, bad) == -1 && errno == EFAULT);
    CHECK(syscall(SYS_sigaltstack, bad, NULL) == -1 && errno == EFAULT);
}

/* ---------------------------------------------------------------- refusals */

static void refused_if(bool has_worked)
{
    if (!has_worked) {
        _exit(0);
    }
    gate();
}

static void filter(void)
{
    struct sock_filter allow = BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW);

    refused_if(prctl(PR_SET_NO_NEW_PRIVS, 1L, 0L, 0L, 0L) == 0 &&
               prctl(PR_SET_SECCOMP, (long)SECCOMP_MODE_FILTER, &(struct sock_fprog){1, &allow}) == 0);
}

static void landlock(void)
{
    const long rules = syscall(444, &(uint64_t){1 << 11 /* making block devices */}, sizeof(uint64_t), 0);

    refused_if(rules >= 0 && prctl(PR_SET_NO_NEW_PRIVS, 1L, 0L, 0L, 0L) == 0 && raw_call(446, rules, 0, 0, 0) == 0 &&
               close((int)rules) == 0);
}

static void late_landlock(void)
{
    gate();
    landlock();
}

static void descriptor_table(void)
{
#ifdef SYS_modify_ldt
    const uint32_t segment[] = {0, 0, 1, 1}; /* a struct user_desc with a limit, for 32 bits */

    refused_if(syscall(SYS_modify_ldt, 1, segment, sizeof segment) == 0);
#endif
}

int main(int argc, char **argv)
{
#define CASE(name)                                                                                                     \
    {                                                                                                                  \
#name, name                                                                                                    \
    }
    static const struct {
        const char *name;
        void (*run)(void);
    } cases[] = {CASE(asynchronous_read),    CASE(look_up),          CASE(queue_notification),
                 CASE(thread_timers),        CASE(set_group),        CASE(changed_settings),
                 CASE(inherited_settings),   CASE(own_rseq),         CASE(death_signal),
                 CASE(bad_pointers),         CASE(filter),           CASE(landlock),
                 CASE(late_landlock),        CASE(descriptor_table), CASE(protection_keys),
                 CASE(children_without_fork)};

    CHECK(sem_init(&called, 0, 0) == 0 && pthread_barrier_init(&barrier, NULL, 2) == 0);
    for (size_t i = 0; argc == 2 && i < sizeof cases / sizeof *cases; i++) {
        if (strcmp(argv[1], cases[i].name) == 0) {
            cases[i].run();
            return 0;
        }
    }
    return 2;
}
