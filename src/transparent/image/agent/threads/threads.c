/* Starts threads, each with a stack for the agent's handlers.
 *
 * glibc keeps the old id of a restored thread, because locks name their owner by it. These wrappers
 * keep that id from the kernel, where it may be another process's, and from new threads. */
#include "transparent/image/agent/parts.h"

#include <grp.h>
#include <linux/futex.h>
#include <pthread.h>
#include <string.h>
#include <threads.h>
#include <time.h>
#include <unistd.h>

#define OWN_STACK_BYTES ((size_t)256 << 10)

/* ---------------------------------------------------------------- new threads */

enum { UNDECIDED, ACCEPTED, REJECTED };

typedef struct id_check {
    _Atomic uint32_t verdict;
    long id;
} id_check;

/* It lies in the agent's stack of the new thread. */
typedef struct thread_start {
    void *(*function)(void *);
    void *argument;
    id_check *check; /* NULL: the creator does not wait */
} thread_start;

static _Atomic bool has_threads;

/* Two threads with one id would both own a recursive mutex, and pthread_cancel could hit the wrong
 * one. */
static bool shares_id(void)
{
    const cairn_tree_control *control = cairn_self.control;
    const int32_t real = (int32_t)CAIRN_SYSTEM_CALL(SYS_gettid);
    const int32_t library = cairn_this_thread.real_id != 0 ? cairn_this_thread.library_id : real;

    for (uint32_t i = 0; i < control->id_count; i++) {
        if (control->ids[i].library == library && control->ids[i].real != real) {
            return true;
        }
    }
    return false;
}

static bool is_accepted(id_check *check)
{
    cairn_cut_claim();
    cairn_agent_defer();
    const bool is_rejected = shares_id();
    check->id = CAIRN_SYSTEM_CALL(SYS_gettid);
    check->verdict = is_rejected ? REJECTED : ACCEPTED;
    (void)CAIRN_SYSTEM_CALL(SYS_futex, &check->verdict, FUTEX_WAKE_PRIVATE, 1);
    if (!is_rejected) { /* or it is not stopped any more */
        cairn_agent_allow();
    }
    return !is_rejected;
}

static void *begin_thread(void *stack)
{
    const thread_start start = *(const thread_start *)cairn_stack_top(stack, sizeof start);

    cairn_stack_use(stack);
    return start.check == NULL || is_accepted(start.check) ? start.function(start.argument) : NULL;
}

/* A detached thread cannot be joined, and may be on a stack of the caller's that is about to be
 * used again. */
static void await_exit(pthread_t thread, const pthread_attr_t *attributes, long id)
{
    int state = PTHREAD_CREATE_JOINABLE;

    if (attributes != NULL && pthread_attr_getdetachstate(attributes, &state) == 0 &&
        state == PTHREAD_CREATE_DETACHED) {
        while (CAIRN_SYSTEM_CALL(SYS_tgkill, cairn_self.pid, id, 0) == 0) {
            (void)sched_yield();
        }
        return;
    }
    (void)pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &state);
    (void)pthread_join(thread, NULL);
    (void)pthread_setcancelstate(state, NULL);
}

/* glibc installs its own handler of the agent's signal with the first thread, and gives the new
 * thread's id to the kernel when it sets the attributes. */
static int create(pthread_t *thread, const pthread_attr_t *attributes, void *(*function)(void *), void *argument)
{
    const __typeof__(&pthread_create) next = CAIRN_NEXT(pthread_create);
    const cairn_tree_control *control = cairn_agent_attach();

    if (control == NULL) {
        return next(thread, attributes, function, argument);
    }
    cairn_agent_look_up_all();
    for (void *stack; (stack = cairn_stack_new()) != NULL;) {
        id_check check = {0};

        cairn_agent_defer();
        const bool is_plain = has_threads && control->id_count == 0;
        *(thread_start *)cairn_stack_top(stack, sizeof(thread_start)) =
            (thread_start){function, argument, is_plain ? NULL : &check};
        const int failure = next(thread, attributes, begin_thread, stack);
        if (!is_plain) {
            cairn_cut_claim();
            has_threads |= failure == 0;
        }
        cairn_agent_allow();
        if (failure != 0) {
            cairn_stack_free(stack);
        }
        if (is_plain || failure != 0) {
            return failure;
        }
        while (check.verdict == UNDECIDED) {
            (void)CAIRN_SYSTEM_CALL(SYS_futex, &check.verdict, FUTEX_WAIT_PRIVATE, UNDECIDED);
        }
        if (check.verdict == ACCEPTED) {
            return 0;
        }
        await_exit(*thread, attributes, check.id);
    }
    return EAGAIN;
}

/* An OpenMP library binds new threads to the processors of the allocation in which it has
 * started. */
static int create_unbound(pthread_t *thread, const pthread_attr_t *given, void *(*function)(void *), void *argument)
{
    pthread_attr_t attributes;
    size_t stack_bytes = 0;
    int state = 0;

    if (pthread_attr_getstacksize(given, &stack_bytes) != 0 || pthread_attr_getdetachstate(given, &state) != 0 ||
        pthread_attr_init(&attributes) != 0) {
        return EINVAL;
    }
    const int failure =
        pthread_attr_setstacksize(&attributes, stack_bytes) == 0 && pthread_attr_setdetachstate(&attributes, state) == 0
            ? create(thread, &attributes, function, argument)
            : EINVAL;
    (void)pthread_attr_destroy(&attributes);
    return failure;
}

CAIRN_WRAPPER int pthread_create(pthread_t *thread, const pthread_attr_t *attributes, void *(*function)(void *),
                                 void *argument)
{
    const int failure = create(thread, attributes, function, argument);

    return failure == EINVAL && attributes != NULL && cairn_self.restores > 0
               ? create_unbound(thread, attributes, function, argument)
               : failure;
}

/* The two kinds of function return their result in the same register. */
CAIRN_WRAPPER int thrd_create(thrd_t *thread, thrd_start_t function, void *argument)
{
    const int failure = create(thread, NULL, (void *(*)(void *))(void (*)(void))function, argument);

    return failure == 0 ? thrd_success : failure == ENOMEM ? thrd_nomem : thrd_error;
}

bool cairn_threads_start_own(void *(*function)(void *), pthread_t *thread)
{
    pthread_attr_t attributes;

    if (pthread_attr_init(&attributes) != 0) {
        return false;
    }
    /* The thread-local variables of a program may need more than this, and then the default. */
    const bool has_started = (pthread_attr_setstacksize(&attributes, OWN_STACK_BYTES) == 0 &&
                              create(thread, &attributes, function, NULL) == 0) ||
                             create(thread, NULL, function, NULL) == 0;
    (void)pthread_attr_destroy(&attributes);
    return has_started;
}

/* The thread must not take a signal that is meant for the program. */
static void run_in_thread(void *(*function)(void *))
{
    const int error_number = errno;
    const uint64_t mask = cairn_agent_set_mask(~CAIRN_SIGNAL_BIT(CAIRN_CUT_SIGNAL));
    pthread_t thread;

    if (cairn_threads_start_own(function, &thread)) {
        await_exit(thread, NULL, 0);
    }
    (void)cairn_agent_set_mask(mask);
    errno = error_number;
}

static void *do_nothing(void *unused)
{
    return unused;
}

void cairn_threads_prepare(void)
{
    if (!has_threads && cairn_agent_attach() != NULL) {
        run_in_thread(do_nothing);
    }
}

/* glibc installs its handler at the first cancellation. */
static void *take_cancel_handler(void *unused)
{
    (void)CAIRN_NEXT(pthread_cancel)(pthread_self());
    cairn_handlers_take_cancel();
    return unused;
}

/* From glibc 2.41 on, a cancellation ends a call only at glibc's own instruction. A thread that
 * waits in continue.c would wait on, so the entry of the handler has to end its call. */
static void prepare_cancellation(void)
{
    if (cairn_agent_attach() != NULL && cairn_library_is_at_least("2.41")) {
        run_in_thread(take_cancel_handler);
    }
}

/* The kernel looks up the owner of a priority-inheriting mutex by the id in it, which is wrong after
 * a restore. Inheritance only concerns real-time threads, so the program gets an ordinary mutex. */
CAIRN_WRAPPER int pthread_mutexattr_setprotocol(pthread_mutexattr_t *attributes, int protocol)
{
    if (protocol == PTHREAD_PRIO_PROTECT) { /* glibc gives the thread's old id to the kernel to lock it */
        cairn_self.refusal = "uses mutexes with a priority ceiling; let it do without PTHREAD_PRIO_PROTECT";
    }
    return CAIRN_NEXT(pthread_mutexattr_setprotocol)(attributes,
                                                     protocol == PTHREAD_PRIO_INHERIT ? PTHREAD_PRIO_NONE : protocol);
}

/* ---------------------------------------------------------------- restored threads */

/* A pthread_t is the thread pointer, from which the agent's variables are equally far in all
 * threads. */
static const cairn_agent_thread *variables_of(pthread_t thread)
{
    return (const cairn_agent_thread *)(thread + ((uintptr_t)&cairn_this_thread - pthread_self()));
}

/* The kernel's id of a thread that was restored and has not exited, or 0. */
static int32_t restored_id(pthread_t thread)
{
    const cairn_agent_thread *variables = variables_of(thread);

    return variables->real_id != 0 && variables->exit_word != NULL && *variables->exit_word > 0 ? variables->real_id
                                                                                                : 0;
}

/* For a thread that has exited, pthread_kill returns ESRCH to programs that were built before glibc
 * 2.34, some of which wait for that. To newer ones it returns 0. */
CAIRN_WRAPPER int cairn_old_pthread_kill(pthread_t thread, int signal);
CAIRN_WRAPPER int cairn_new_pthread_kill(pthread_t thread, int signal);
CAIRN_ARCH_VERSIONED(cairn_old_pthread_kill, "pthread_kill@" CAIRN_ARCH_GLIBC("2.2.5"));
CAIRN_ARCH_VERSIONED(cairn_new_pthread_kill, "pthread_kill@@" CAIRN_ARCH_GLIBC_2_34);

int cairn_old_pthread_kill(pthread_t thread, int signal)
{
    /* The handler runs before the call returns, and may never return. */
    if (pthread_equal(thread, pthread_self())) {
        return raise(signal) == 0 ? 0 : errno;
    }
    cairn_ids_note_own_signal(signal);
    cairn_agent_defer();
    const int32_t id = restored_id(thread);
    const int failure = id == 0 || signal == CAIRN_CANCEL_SIGNAL || signal == CAIRN_CUT_SIGNAL
                            ? CAIRN_NEXT_VERSION(pthread_kill, CAIRN_ARCH_GLIBC("2.2.5"))(thread, signal)
                            : (int)-CAIRN_SYSTEM_CALL(SYS_tgkill, cairn_self.pid, id, signal);
    cairn_agent_allow();
    return failure;
}

int cairn_new_pthread_kill(pthread_t thread, int signal)
{
    const int failure = cairn_old_pthread_kill(thread, signal);

    return failure == ESRCH ? 0 : failure;
}

/* Before glibc 2.34, glibc's function calls the wrapper of getpid, and gives its result to the
 * kernel. */
CAIRN_WRAPPER int pthread_sigqueue(pthread_t thread, int signal, const union sigval value)
{
    siginfo_t info = {.si_signo = signal, .si_code = SI_QUEUE};
    int failure = 0;

    cairn_agent_defer();
    if (cairn_self.control == NULL || cairn_self.control->id_count == 0 || signal == CAIRN_CANCEL_SIGNAL ||
        signal == CAIRN_CUT_SIGNAL) {
        failure = CAIRN_NEXT(pthread_sigqueue)(thread, signal, value);
    } else {
        const int32_t restored = restored_id(thread);
        const int32_t id = restored != 0 ? restored : cairn_library_thread_id(thread);

        info.si_pid = getpid();
        info.si_uid = getuid();
        info.si_value = value;
        failure = id <= 0 ? ESRCH : (int)-CAIRN_SYSTEM_CALL(SYS_rt_tgsigqueueinfo, cairn_self.pid, id, signal, &info);
    }
    cairn_agent_allow();
    return failure;
}

/* glibc's signal to the old id reaches no thread, because none of this process has it. */
CAIRN_WRAPPER int pthread_cancel(pthread_t thread)
{
    const __typeof__(&pthread_cancel) next = CAIRN_NEXT(pthread_cancel);
    static pthread_once_t once = PTHREAD_ONCE_INIT;

    if (pthread_equal(thread, pthread_self()) && cairn_this_thread.real_id == 0) {
        return next(thread);
    }
    (void)pthread_once(&once, prepare_cancellation);
    cairn_agent_defer();
    const int32_t id = restored_id(thread);
    int failure = next(thread);
    if (failure == ESRCH && id != 0) {
        (void)CAIRN_SYSTEM_CALL(SYS_tgkill, cairn_self.pid, id, CAIRN_CANCEL_SIGNAL);
        failure = 0;
    }
    cairn_agent_allow();
    return failure;
}

/* The other functions only read glibc's structure of the thread, so they get a copy with the
 * kernel's id. The lock in it stays free, because after the thread's creation only these functions
 * take it. */
static pthread_t substitute(pthread_t thread, void *space)
{
    const int32_t id = restored_id(thread);

    return id != 0 ? cairn_library_copy_thread(thread, id, space) : thread;
}

#define WRAP(name, parameters, ...)                                                                                    \
    CAIRN_WRAPPER int name parameters                                                                                  \
    {                                                                                                                  \
        const __typeof__(&(name)) next = CAIRN_NEXT(name);                                                             \
        void *space = CAIRN_SPACE_FOR_THREAD();                                                                        \
        cairn_agent_defer();                                                                                           \
        const int failure = next(substitute(thread, space), __VA_ARGS__);                                              \
        cairn_agent_allow();                                                                                           \
        return failure;                                                                                                \
    }

WRAP(pthread_setaffinity_np, (pthread_t thread, size_t bytes, const cpu_set_t *set), bytes, set)
WRAP(pthread_getaffinity_np, (pthread_t thread, size_t bytes, cpu_set_t *set), bytes, set)
WRAP(pthread_getattr_np, (pthread_t thread, pthread_attr_t *attributes), attributes)
WRAP(pthread_setname_np, (pthread_t thread, const char *name), name)
WRAP(pthread_getname_np, (pthread_t thread, char *name, size_t capacity), name, capacity)
WRAP(pthread_setschedparam, (pthread_t thread, int policy, const struct sched_param *parameters), policy, parameters)
WRAP(pthread_getschedparam, (pthread_t thread, int *policy, struct sched_param *parameters), policy, parameters)
WRAP(pthread_setschedprio, (pthread_t thread, int priority), priority)

CAIRN_WRAPPER pid_t pthread_gettid_np(pthread_t thread)
{
    void *space = CAIRN_SPACE_FOR_THREAD();

    cairn_agent_defer();
    const pid_t id = cairn_ids_stable(CAIRN_NEXT_OR(CAIRN_ABSENT, pthread_gettid_np, substitute(thread, space)));
    cairn_agent_allow();
    return id;
}

/* ---------------------------------------------------------------- credentials */

/* glibc changes credentials in all threads by the agent's signal, which no image holds. So the
 * caller is not stopped meanwhile. And glibc misses the restored threads that have new ids. */
typedef struct credentials_change {
    long number, arguments[3];
    _Atomic uint32_t is_done;
} credentials_change;

void cairn_threads_follow(void *argument)
{
    credentials_change *change = argument;

    (void)CAIRN_SYSTEM_CALL(change->number, change->arguments[0], change->arguments[1], change->arguments[2]);
    change->is_done = true;
    (void)CAIRN_SYSTEM_CALL(SYS_futex, &change->is_done, FUTEX_WAKE_PRIVATE, 1);
}

static void tell_restored_threads(credentials_change *change)
{
    const cairn_tree_control *control = cairn_self.control;
    const long pid = CAIRN_SYSTEM_CALL(SYS_getpid);
    const long self = CAIRN_SYSTEM_CALL(SYS_gettid);
    siginfo_t info = {.si_signo = CAIRN_CUT_SIGNAL, .si_code = CAIRN_CODE_CREDENTIALS};

    info.si_value.sival_ptr = change;
    for (uint32_t i = 0; control != NULL && i < control->id_count; i++) {
        const cairn_tree_control_id *id = &control->ids[i];

        change->is_done = false;
        if (id->library == 0 || id->library == id->real || id->real == self ||
            CAIRN_SYSTEM_CALL(SYS_rt_tgsigqueueinfo, pid, id->real, CAIRN_CUT_SIGNAL, &info) != 0) {
            continue;
        }
        /* A thread may exit instead, but a main thread that has done so keeps its id. */
        while (!change->is_done && CAIRN_SYSTEM_CALL(SYS_tgkill, pid, id->real, 0) == 0 &&
               !(id->real == pid && cairn_agent_has_main_exited())) {
            (void)CAIRN_SYSTEM_CALL(SYS_futex, &change->is_done, FUTEX_WAIT_PRIVATE, 0,
                                    &(struct timespec){.tv_nsec = 1000000});
        }
    }
}

#define WRAP_CHANGE(name, parameters, given, call, ...)                                                                \
    CAIRN_WRAPPER int name parameters                                                                                  \
    {                                                                                                                  \
        cairn_agent_defer();                                                                                           \
        const int result = CAIRN_NEXT(name) given;                                                                     \
        if (result == 0) {                                                                                             \
            tell_restored_threads(&(credentials_change){.number = (call), .arguments = {__VA_ARGS__}});                \
        }                                                                                                              \
        cairn_agent_allow();                                                                                           \
        return result;                                                                                                 \
    }

WRAP_CHANGE(setuid, (uid_t id), (id), SYS_setuid, id)
WRAP_CHANGE(setgid, (gid_t id), (id), SYS_setgid, id)
WRAP_CHANGE(seteuid, (uid_t id), (id), SYS_setresuid, -1, id, -1)
WRAP_CHANGE(setegid, (gid_t id), (id), SYS_setresgid, -1, id, -1)
WRAP_CHANGE(setreuid, (uid_t real, uid_t effective), (real, effective), SYS_setreuid, real, effective)
WRAP_CHANGE(setregid, (gid_t real, gid_t effective), (real, effective), SYS_setregid, real, effective)
WRAP_CHANGE(setresuid, (uid_t real, uid_t effective, uid_t saved), (real, effective, saved), SYS_setresuid, real,
            effective, saved)
WRAP_CHANGE(setresgid, (gid_t real, gid_t effective, gid_t saved), (real, effective, saved), SYS_setresgid, real,
            effective, saved)
WRAP_CHANGE(setgroups, (size_t count, const gid_t *list), (count, list), SYS_setgroups, (long)count, (long)list)
