/* Threads that the C library starts itself, for asynchronous calls and for notifications. */
#include "transparent/image/agent/parts.h"
#include "transparent/image/agent/timing.h"

#include <aio.h>
#include <linux/futex.h>
#include <mqueue.h>
#include <netdb.h>
#include <pthread.h>
#include <stdlib.h>

/* ---------------------------------------------------------------- the first thread */

#define WRAP(name, version, parameters, ...)                                                                           \
    CAIRN_WRAPPER int name parameters                                                                                  \
    {                                                                                                                  \
        cairn_threads_prepare();                                                                                       \
        return CAIRN_NEXT_VERSION(name, version)(__VA_ARGS__);                                                         \
    }

/* clang-format off */
WRAP(aio_read, NULL, (struct aiocb *request), request)
WRAP(aio_read64, NULL, (struct aiocb64 *request), request)
WRAP(aio_write, NULL, (struct aiocb *request), request)
WRAP(aio_write64, NULL, (struct aiocb64 *request), request)
WRAP(aio_fsync, NULL, (int operation, struct aiocb *request), operation, request)
WRAP(aio_fsync64, NULL, (int operation, struct aiocb64 *request), operation, request)
WRAP(lio_listio, CAIRN_ARCH_GLIBC("2.4"), (int mode, struct aiocb *const list[], int count, struct sigevent *event),
     mode, list, count, event)
WRAP(lio_listio64, CAIRN_ARCH_GLIBC("2.4"), (int mode, struct aiocb64 *const list[], int count, struct sigevent *event),
     mode, list, count, event)
/* clang-format on */

/* Before glibc 2.34 it is in libanl, which a plugin may have loaded out of the agent's sight. */
CAIRN_WRAPPER int getaddrinfo_a(int mode, struct gaicb *list[], int count, struct sigevent *event)
{
    __typeof__(&getaddrinfo_a) next = CAIRN_NEXT(getaddrinfo_a);
    void *library = next == NULL ? dlopen("libanl.so.1", RTLD_NOW) : NULL;

    if (library != NULL) {
        next = (__typeof__(next))dlsym(library, "getaddrinfo_a");
    }
    if (next == NULL) {
        errno = ENOSYS;
        return EAI_SYSTEM;
    }
    cairn_threads_prepare();
    return next(mode, list, count, event);
}

CAIRN_WRAPPER int mq_notify(mqd_t queue, const struct sigevent *event)
{
    if (event != NULL && event->sigev_notify == SIGEV_THREAD) {
        cairn_threads_prepare();
    }
    return CAIRN_NEXT(mq_notify)(queue, event);
}

/* ---------------------------------------------------------------- timers with SIGEV_THREAD */

/* glibc directs these to a thread whose id it remembers, which a restore may change. So the agent
 * has such a thread itself, and starts the program's functions like any other thread. */

typedef struct timer_call {
    void (*function)(union sigval);
    union sigval value;
} timer_call;

typedef struct thread_timer {
    struct thread_timer *next;
    uintptr_t serial; /* in its signals, one of which may outlast it */
    timer_t id;
    timer_call call;
    pthread_attr_t attributes;
} thread_timer;

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static thread_timer *timers;
static uintptr_t last_serial;
static _Atomic int32_t listener; /* its stable id */

static void *make_call(void *argument)
{
    const timer_call call = *(timer_call *)argument;

    free(argument);
    call.function(call.value);
    return NULL;
}

static void start_call(uintptr_t serial)
{
    (void)pthread_mutex_lock(&lock);
    const thread_timer *timer = timers;
    while (timer != NULL && timer->serial != serial) {
        timer = timer->next;
    }
    timer_call *call = timer != NULL ? malloc(sizeof *call) : NULL;
    if (call != NULL) {
        *call = timer->call;
        if (pthread_create(&(pthread_t){0}, &timer->attributes, make_call, call) != 0) {
            free(call);
        }
    }
    (void)pthread_mutex_unlock(&lock);
}

static void *listen_to_timers(void *unused)
{
    const uint64_t signal = CAIRN_SIGNAL_BIT(CAIRN_CANCEL_SIGNAL);
    siginfo_t info = {0};

    (void)cairn_agent_set_mask(~CAIRN_SIGNAL_BIT(CAIRN_CUT_SIGNAL));
    cairn_agent_defer();
    listener = cairn_ids_stable((int32_t)CAIRN_SYSTEM_CALL(SYS_gettid));
    cairn_agent_allow();
    (void)CAIRN_SYSTEM_CALL(SYS_futex, &listener, FUTEX_WAKE_PRIVATE, 1);
    for (;;) {
        if (CAIRN_SYSTEM_CALL(SYS_rt_sigtimedwait, &signal, &info, NULL, 8) > 0 && info.si_code == SI_TIMER) {
            start_call((uintptr_t)info.si_value.sival_ptr);
        }
    }
    return unused;
}

void cairn_notify_after_fork(void)
{
    lock = (pthread_mutex_t)PTHREAD_MUTEX_INITIALIZER;
    timers = NULL;
    listener = 0;
}

static bool has_listener(void)
{
    if (listener == 0) {
        const uint64_t mask = cairn_agent_set_mask(~CAIRN_SIGNAL_BIT(CAIRN_CUT_SIGNAL));
        const bool has_started = cairn_threads_start_own(listen_to_timers, &(pthread_t){0});

        (void)cairn_agent_set_mask(mask);
        while (has_started && listener == 0) {
            (void)CAIRN_SYSTEM_CALL(SYS_futex, &listener, FUTEX_WAIT_PRIVATE, 0);
        }
    }
    return listener != 0;
}

/* The program may destroy its attributes. These are the ones that glibc keeps. */
static void copy_attributes(pthread_attr_t *to, const pthread_attr_t *from)
{
    struct sched_param parameters;
    void *stack = NULL;
    size_t bytes = 0;
    int value = 0;

    (void)pthread_attr_init(to);
    (void)pthread_attr_setdetachstate(to, PTHREAD_CREATE_DETACHED);
    if (from == NULL) {
        return;
    }
    if (pthread_attr_getstack(from, &stack, &bytes) == 0) {
        (void)((uintptr_t)stack + bytes != 0 ? pthread_attr_setstack(to, stack, bytes)
                                             : pthread_attr_setstacksize(to, bytes));
    }
    (void)(pthread_attr_getguardsize(from, &bytes) == 0 && pthread_attr_setguardsize(to, bytes));
    (void)(pthread_attr_getinheritsched(from, &value) == 0 && pthread_attr_setinheritsched(to, value));
    (void)(pthread_attr_getschedpolicy(from, &value) == 0 && pthread_attr_setschedpolicy(to, value));
    (void)(pthread_attr_getschedparam(from, &parameters) == 0 && pthread_attr_setschedparam(to, &parameters));
}

static int create_timer(clockid_t clock, const struct sigevent *given, timer_t *id)
{
    struct sigevent event = given != NULL ? *given : (struct sigevent){0};

    cairn_agent_defer();
    if (event.sigev_notify == SIGEV_THREAD_ID) {
        event._sigev_un._tid = cairn_ids_real(event._sigev_un._tid);
    }
    const int result = CAIRN_NEXT_VERSION(timer_create, CAIRN_ARCH_GLIBC("2.3.3"))(
        cairn_self.control != NULL ? cairn_clock_real_id(clock) : clock, given != NULL ? &event : NULL, id);
    cairn_agent_allow();
    return result;
}

CAIRN_WRAPPER int timer_create(clockid_t clock, struct sigevent *event, timer_t *id)
{
    if (event == NULL || event->sigev_notify != SIGEV_THREAD || cairn_agent_attach() == NULL) {
        return create_timer(clock, event, id);
    }
    thread_timer *timer = malloc(sizeof *timer);
    struct sigevent own = {.sigev_notify = SIGEV_THREAD_ID, .sigev_signo = CAIRN_CANCEL_SIGNAL};
    int result = -1;

    (void)pthread_mutex_lock(&lock);
    if (timer != NULL && has_listener()) {
        own.sigev_value.sival_ptr = (void *)++last_serial;
        own._sigev_un._tid = listener;
        result = create_timer(clock, &own, id);
        if (result == 0 && *id == NULL) { /* glibc's id of such a timer is never NULL, and programs test that */
            result = create_timer(clock, &own, id);
            (void)CAIRN_SYSTEM_CALL(SYS_timer_delete, 0);
        }
    } else {
        errno = EAGAIN;
    }
    if (result == 0) {
        *timer = (thread_timer){.next = timers,
                                .serial = last_serial,
                                .id = *id,
                                .call = {event->sigev_notify_function, event->sigev_value}};
        copy_attributes(&timer->attributes, event->sigev_notify_attributes);
        timers = timer;
    } else {
        free(timer);
    }
    (void)pthread_mutex_unlock(&lock);
    return result;
}

/* The kernel does not give out the id again soon. */
CAIRN_WRAPPER int timer_delete(timer_t id)
{
    const int result = CAIRN_NEXT_VERSION(timer_delete, CAIRN_ARCH_GLIBC("2.3.3"))(id);

    if (result == 0 && listener != 0) {
        thread_timer **link = &timers;

        (void)pthread_mutex_lock(&lock);
        while (*link != NULL && (*link)->id != id) {
            link = &(*link)->next;
        }
        thread_timer *timer = *link;
        if (timer != NULL) {
            *link = timer->next;
            (void)pthread_attr_destroy(&timer->attributes);
            free(timer);
        }
        (void)pthread_mutex_unlock(&lock);
    }
    return result;
}
