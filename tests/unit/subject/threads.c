#include "subject.h"

#include <fenv.h>
#include <pty.h>
#include <sched.h>
#include <semaphore.h>
#include <spawn.h>
#include <sys/time.h>
#include <time.h>

static sem_t is_ready, may_continue;

static void begin(void)
{
    CHECK(sem_init(&is_ready, 0, 0) == 0 && sem_init(&may_continue, 0, 0) == 0);
}

static void wait_in_thread(void)
{
    CHECK(sem_post(&is_ready) == 0);
    CHECK(TEMP_FAILURE_RETRY(sem_wait(&may_continue)) == 0);
}

static pthread_t start_waiting(void *(*function)(void *), void *argument)
{
    const pthread_t thread = start_thread(function, argument);

    CHECK(sem_wait(&is_ready) == 0);
    return thread;
}

/* ---------------------------------------------------------------- locks */

static pthread_mutex_t recursive = PTHREAD_RECURSIVE_MUTEX_INITIALIZER_NP;
static pthread_mutex_t checking = PTHREAD_ERRORCHECK_MUTEX_INITIALIZER_NP;
static pthread_mutex_t plain = PTHREAD_MUTEX_INITIALIZER;
static pthread_mutex_t robust;
static pthread_rwlock_t shared = PTHREAD_RWLOCK_INITIALIZER;
static pthread_cond_t condition = PTHREAD_COND_INITIALIZER;
static bool is_signalled;
static _Thread_local int own_value;

static void *hold_locks(void *unused)
{
    own_value = 7;
    CHECK(pthread_mutex_lock(&recursive) == 0 && pthread_mutex_lock(&recursive) == 0 &&
          pthread_mutex_lock(&checking) == 0);
    CHECK(pthread_mutex_lock(&robust) == 0 && pthread_rwlock_wrlock(&shared) == 0);
    wait_in_thread();
    CHECK(own_value == 7 && pthread_mutex_lock(&recursive) == 0 && pthread_mutex_lock(&checking) == EDEADLK);
    for (int i = 0; i < 3; i++) {
        CHECK(pthread_mutex_unlock(&recursive) == 0);
    }
    CHECK(pthread_mutex_unlock(&checking) == 0 && pthread_rwlock_unlock(&shared) == 0);
    return unused; /* with the robust mutex */
}

static void *wait_for_locks(void *unused)
{
    CHECK(pthread_mutex_lock(&plain) == 0 && sem_post(&is_ready) == 0);
    while (!is_signalled) {
        CHECK(pthread_cond_wait(&condition, &plain) == 0);
    }
    CHECK(pthread_mutex_unlock(&plain) == 0);
    return unused;
}

static void *contend(void *unused)
{
    CHECK(sem_post(&is_ready) == 0 && pthread_mutex_lock(&recursive) == 0 && pthread_mutex_unlock(&recursive) == 0);
    return unused;
}

void case_locks(void)
{
    pthread_mutexattr_t attributes;
    pthread_t threads[200];

    begin();
    CHECK(pthread_mutexattr_init(&attributes) == 0 &&
          pthread_mutexattr_setrobust(&attributes, PTHREAD_MUTEX_ROBUST) == 0);
    CHECK(pthread_mutex_init(&robust, &attributes) == 0);
    for (size_t i = 0; i < 200; i++) {
        threads[i] = start_waiting(i == 0 ? hold_locks : i % 2 == 0 ? wait_for_locks : contend, NULL);
    }
    gate();
    CHECK(pthread_mutex_trylock(&recursive) == EBUSY && pthread_mutex_unlock(&checking) == EPERM);
    CHECK(pthread_mutex_lock(&plain) == 0);
    is_signalled = true;
    CHECK(pthread_cond_broadcast(&condition) == 0 && pthread_mutex_unlock(&plain) == 0 && sem_post(&may_continue) == 0);
    for (size_t i = 0; i < 200; i++) {
        (void)join_thread(threads[i]);
    }
    CHECK(pthread_rwlock_trywrlock(&shared) == 0 && pthread_mutex_trylock(&robust) == EOWNERDEAD);
}

/* ---------------------------------------------------------------- ids */

static _Atomic pthread_t handler_thread;
static char *_Atomic on_stack;

static void note_thread(int signal)
{
    (void)signal;
    handler_thread = pthread_self();
    (void)sem_post(&is_ready);
}

static void *wait_for_good(void *id)
{
    char local = 0;

    on_stack = &local;
    *(long *)id = syscall(SYS_gettid);
    wait_in_thread();
    on_stack = NULL;
    return NULL;
}

void case_thread_ids(void)
{
    pthread_attr_t attributes;
    struct sched_param parameters;
    char name[16];
    cpu_set_t set;
    clockid_t clock;
    void *stack = NULL;
    size_t bytes = 0;
    int value = 0;
    long id = 0;

    begin();
    /* With SA_RESTART, glibc 2.41 loses a cancellation that arrives before the handler returns. */
    CHECK(sigaction(SIGUSR1, &(struct sigaction){.sa_handler = note_thread}, NULL) == 0);
    const pthread_t thread = start_waiting(wait_for_good, &id);
    CHECK(pthread_setname_np(thread, "before") == 0);
    gate();
    CHECK(pthread_getname_np(thread, name, sizeof name) == 0 && strcmp(name, "before") == 0);
    CHECK(pthread_setname_np(thread, "after") == 0 && pthread_getname_np(thread, name, sizeof name) == 0 &&
          name[0] == 'a');
    CHECK(pthread_kill(thread, SIGUSR1) == 0 && sem_wait(&is_ready) == 0 && handler_thread == thread);
    CHECK(pthread_sigqueue(thread, SIGUSR1, (union sigval){0}) == 0 && sem_wait(&is_ready) == 0);
    CHECK(syscall(SYS_tgkill, getpid(), id, SIGUSR1) == 0 && sem_wait(&is_ready) == 0 && handler_thread == thread);
    CHECK(pthread_getaffinity_np(thread, sizeof set, &set) == 0 &&
          pthread_setaffinity_np(thread, sizeof set, &set) == 0);
    CHECK(sched_getaffinity((pid_t)id, sizeof set, &set) == 0 &&
          pthread_getschedparam(thread, &value, &parameters) == 0);
    CHECK(pthread_getcpuclockid(thread, &clock) == 0 && clock_gettime(clock, &(struct timespec){0}) == 0);
    CHECK(pthread_getattr_np(thread, &attributes) == 0 && pthread_attr_getstack(&attributes, &stack, &bytes) == 0);
    CHECK((size_t)(on_stack - (char *)stack) < bytes);
    CHECK(pthread_getattr_np(pthread_self(), &attributes) == 0 &&
          pthread_attr_getstack(&attributes, &stack, &bytes) == 0);
    CHECK((size_t)(name - (char *)stack) < bytes);
    CHECK(pthread_cancel(thread) == 0 && join_thread(thread) == PTHREAD_CANCELED);
    /* glibc signals every thread for this, with the agent's signal. */
    const pthread_t other = start_waiting(wait_for_good, &id);
    CHECK(setuid(getuid()) == 0 && sem_post(&may_continue) == 0 && join_thread(other) == NULL);
}

static int nth_processor(const cpu_set_t *set, int n)
{
    for (size_t processor = 0;; processor++) {
        if (CPU_ISSET(processor, set) && n-- == 0) {
            return (int)processor;
        }
    }
}

static void *check_processor(void *unused)
{
    cpu_set_t set;

    wait_in_thread();
    CHECK(sched_getaffinity(getpid(), sizeof set, &set) == 0 &&
          sched_getcpu() == nth_processor(&set, CPU_COUNT(&set) > 1));
    CHECK(sched_getaffinity(0, sizeof set, &set) == 0 && CPU_COUNT(&set) == 1);
    return unused;
}

/* A thread stays on the second of the allowed processors, or on the only one. sched_getcpu needs
 * rseq. */
void case_affinity(void)
{
    cpu_set_t set;

    begin();
    const pthread_t thread = start_waiting(check_processor, NULL);
    CHECK(sched_getaffinity(0, sizeof set, &set) == 0);
    const int processor = nth_processor(&set, CPU_COUNT(&set) > 1);
    CPU_ZERO(&set);
    CPU_SET((size_t)processor, &set);
    CHECK(pthread_setaffinity_np(thread, sizeof set, &set) == 0);
    gate();
    CHECK(sem_post(&may_continue) == 0 && join_thread(thread) == NULL);
}

static void *outlive(void *main_thread)
{
    const pid_t pid = getpid();

    (void)join_thread(*(pthread_t *)main_thread);
    gate();
    CHECK(getpid() == pid && syscall(SYS_gettid) != pid);
    exit(0);
}

void case_main_exits(void)
{
    static pthread_t self;

    self = pthread_self();
    (void)start_thread(outlive, &self);
    pthread_exit(NULL);
}

static void *try_lock(void *unused)
{
    CHECK(pthread_mutex_trylock(&recursive) == EBUSY);
    return unused;
}

static void *hold_recursive(void *unused)
{
    CHECK(pthread_mutex_lock(&recursive) == 0);
    wait_in_thread();
    return unused;
}

/* After the gate the kernel gives out the ids again that this process and its thread had. */
void case_new_ids(void)
{
    const pid_t pid = getpid();

    begin();
    const pthread_t thread = start_waiting(hold_recursive, NULL);
    gate();
    for (int i = 0; i < 30; i++) {
        (void)join_thread(start_thread(try_lock, NULL));
    }
    gate();
    for (int i = 0; i < 30; i++) {
        int terminal = -1;
        const pid_t child = i % 2 == 0 ? fork() : forkpty(&terminal, NULL, NULL, NULL);

        if (child == 0) {
            _exit(getpid() != pid && getppid() == pid && kill(getpid(), 0) == 0 ? getpid() % 100 : 101);
        }
        CHECK(child != pid && reap(child) == W_EXITCODE(child % 100, 0));
    }
    CHECK(sem_post(&may_continue) == 0 && join_thread(thread) == NULL);
}

/* ---------------------------------------------------------------- at any instruction */

static _Atomic bool is_over;
static _Atomic uint64_t *steps;

static void *identity(void *argument)
{
    free(malloc(100));
    return argument;
}

static void *create_threads(void *unused)
{
    for (uintptr_t i = 0; !is_over; i++) {
        CHECK(pthread_detach(start_thread(identity, NULL)) == 0);
        CHECK(join_thread(start_thread(identity, (void *)i)) == (void *)i);
    }
    return unused;
}

static void *create_processes(void *unused)
{
    char *const argv[] = {"/bin/true", NULL};

    for (volatile int i = 0; !is_over; i++) {
        pid_t pid = 0;

        if (i % 3 == 0) {
            CHECK(posix_spawn(&pid, argv[0], NULL, NULL, argv, environ) == 0);
        } else if ((pid = i % 3 == 1 ? fork() : vfork()) ==
                   0) { // NOLINT(clang-analyzer-security.insecureAPI.vfork): tested
            (void)execv(argv[0], argv);
            _exit(1);
        }
        CHECK(reap(pid) == 0);
        ++*steps;
    }
    return unused;
}

/* Much of its time is spent in the vDSO. */
static void *read_clocks(void *unused)
{
    struct timespec now;
    struct timeval day;

    for (long last = 0; !is_over; last = (now.tv_sec * 1000000000) + now.tv_nsec) {
        CHECK(clock_gettime(CLOCK_MONOTONIC, &now) == 0 && (now.tv_sec * 1000000000) + now.tv_nsec >= last);
        CHECK(gettimeofday(&day, NULL) == 0 && time(NULL) >= day.tv_sec - 1);
    }
    return unused;
}

typedef double four __attribute__((vector_size(32)));

#ifdef __x86_64__
#define WIDEST_VECTORS __attribute__((target_clones("avx", "default")))
#else
#define WIDEST_VECTORS
#endif

/* The sums are in vector registers, and on x86-64 on the x87 stack, all the time. */
static WIDEST_VECTORS void compute(void)
{
    four sum = {0};
    long double extended = 0;
    uint64_t count = 0;

    for (; !is_over; count++) {
        sum += (four){1, 2, 3, 4};
        extended += 1;
    }
    CHECK(sum[0] == (double)count && sum[3] == 4 * (double)count && extended == (long double)count);
}

static void *compute_upwards(void *unused)
{
    CHECK(fesetround(FE_UPWARD) == 0);
    compute();
    CHECK(fegetround() == FE_UPWARD);
    return unused;
}

void case_busy(void)
{
    steps = map_external(0);
    const pthread_t threads[] = {start_thread(create_threads, NULL), start_thread(create_processes, NULL),
                                 start_thread(read_clocks, NULL), start_thread(compute_upwards, NULL)};

    gate();
    is_over = true;
    for (size_t i = 0; i < sizeof threads / sizeof *threads; i++) {
        (void)join_thread(threads[i]);
    }
}
