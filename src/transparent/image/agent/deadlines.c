/* Calls with an absolute deadline, which is a time of the program's clock (clocks.c). */
#include "transparent/image/agent/calendar.h"
#include "transparent/image/agent/continue.h"
#include "transparent/image/agent/parts.h"
#include "transparent/image/agent/system_v.h"
#include "transparent/image/agent/timing.h"

#include <linux/futex.h>
#include <mqueue.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/timerfd.h>
#include <sys/times.h>
#include <threads.h>
#include <unistd.h>

/* Returns the result of `call`, in which `kernel` is the translated deadline. */
#define UNTIL(clock, given, call)                                                                                      \
    __extension__({                                                                                                    \
        cairn_deadline outer;                                                                                          \
        const struct timespec *kernel = cairn_deadline_begin(&outer, clock, given);                                    \
        const __typeof__(call) returned = (call);                                                                      \
        cairn_deadline_end(&outer);                                                                                    \
        returned;                                                                                                      \
    })

static int sleep_once(clockid_t clock, int flags, const struct timespec *time, struct timespec *left)
{
    const int failure = CAIRN_NEXT(clock_nanosleep)(cairn_clock_real_id(clock), flags, time, left);

    errno = failure != 0 ? failure : errno;
    return failure != 0 ? -1 : 0;
}

/* `left` is written only if a signal of the program ends the sleep. */
int cairn_sleep_on(clockid_t clock, int flags, const struct timespec *time, struct timespec *left)
{
    if (!cairn_is_readable(time, sizeof *time)) {
        return sleep_once(clock, flags, time, left);
    }
    if ((flags & TIMER_ABSTIME) != 0) {
        return UNTIL(clock, time, CAIRN_REPEAT(sleep_once(clock, flags, kernel, NULL)));
    }
    struct timespec rest = *time;
    cairn_countdown countdown = CAIRN_COUNTDOWN(&rest);
    /* Only the kernel can count processor time down. */
    const bool is_processor = clock == CLOCK_PROCESS_CPUTIME_ID || clock < 0;
    const int result =
        CAIRN_REPEAT(sleep_once(clock, flags, is_processor ? &rest : cairn_countdown_next(&countdown), &rest));

    if (result != 0 && errno == EINTR && left != NULL) {
        if (CAIRN_SYSTEM_CALL(SYS_clock_getres, CLOCK_REALTIME, left) == -EFAULT) { /* it is not writable */
            return (int)cairn_agent_result(-EFAULT);
        }
        *left = rest;
    }
    return result;
}

CAIRN_WRAPPER int clock_nanosleep(clockid_t clock, int flags, const struct timespec *time, struct timespec *left)
{
    const int before = errno;
    const int failure = cairn_sleep_on(clock, flags, time, left) == 0 ? 0 : errno;

    errno = before;
    return failure;
}

CAIRN_WRAPPER int pthread_cond_timedwait(pthread_cond_t *condition, pthread_mutex_t *mutex, const struct timespec *time)
{
    return UNTIL(cairn_library_clock_of(condition), time,
                 CAIRN_NEXT_VERSION(pthread_cond_timedwait, CAIRN_ARCH_GLIBC("2.3.2"))(condition, mutex, kernel));
}

CAIRN_WRAPPER int sem_timedwait(sem_t *semaphore, const struct timespec *time)
{
    return UNTIL(CLOCK_REALTIME, time, CAIRN_REPEAT(CAIRN_NEXT(sem_timedwait)(semaphore, kernel)));
}

CAIRN_WRAPPER int pthread_mutex_timedlock(pthread_mutex_t *mutex, const struct timespec *time)
{
    return UNTIL(CLOCK_REALTIME, time, CAIRN_NEXT(pthread_mutex_timedlock)(mutex, kernel));
}

CAIRN_WRAPPER int pthread_rwlock_timedrdlock(pthread_rwlock_t *lock, const struct timespec *time)
{
    return UNTIL(CLOCK_REALTIME, time, CAIRN_NEXT(pthread_rwlock_timedrdlock)(lock, kernel));
}

CAIRN_WRAPPER int pthread_rwlock_timedwrlock(pthread_rwlock_t *lock, const struct timespec *time)
{
    return UNTIL(CLOCK_REALTIME, time, CAIRN_NEXT(pthread_rwlock_timedwrlock)(lock, kernel));
}

CAIRN_WRAPPER int pthread_timedjoin_np(pthread_t thread, void **value, const struct timespec *time)
{
    return UNTIL(CLOCK_REALTIME, time, CAIRN_NEXT(pthread_timedjoin_np)(thread, value, kernel));
}

CAIRN_WRAPPER int cnd_timedwait(cnd_t *condition, mtx_t *mutex, const struct timespec *time)
{
    return UNTIL(CLOCK_REALTIME, time, CAIRN_NEXT(cnd_timedwait)(condition, mutex, kernel));
}

CAIRN_WRAPPER int mtx_timedlock(mtx_t *mutex, const struct timespec *time)
{
    return UNTIL(CLOCK_REALTIME, time, CAIRN_NEXT(mtx_timedlock)(mutex, kernel));
}

CAIRN_WRAPPER int mq_timedsend(mqd_t queue, const char *message, size_t bytes, unsigned priority,
                               const struct timespec *time)
{
    return UNTIL(CLOCK_REALTIME, time, CAIRN_NEXT(mq_timedsend)(queue, message, bytes, priority, kernel));
}

CAIRN_WRAPPER ssize_t mq_timedreceive(mqd_t queue, char *message, size_t bytes, unsigned *priority,
                                      const struct timespec *time)
{
    return UNTIL(CLOCK_REALTIME, time, CAIRN_NEXT(mq_timedreceive)(queue, message, bytes, priority, kernel));
}

CAIRN_WRAPPER int sem_clockwait(sem_t *semaphore, clockid_t clock, const struct timespec *time)
{
    return UNTIL(clock, time, CAIRN_REPEAT(CAIRN_NEXT_OR(CAIRN_ABSENT, sem_clockwait, semaphore, clock, kernel)));
}

CAIRN_WRAPPER int pthread_cond_clockwait(pthread_cond_t *condition, pthread_mutex_t *mutex, clockid_t clock,
                                         const struct timespec *time)
{
    return UNTIL(clock, time, CAIRN_NEXT_OR(ENOSYS, pthread_cond_clockwait, condition, mutex, clock, kernel));
}

CAIRN_WRAPPER int pthread_mutex_clocklock(pthread_mutex_t *mutex, clockid_t clock, const struct timespec *time)
{
    return UNTIL(clock, time, CAIRN_NEXT_OR(ENOSYS, pthread_mutex_clocklock, mutex, clock, kernel));
}

CAIRN_WRAPPER int pthread_rwlock_clockrdlock(pthread_rwlock_t *lock, clockid_t clock, const struct timespec *time)
{
    return UNTIL(clock, time, CAIRN_NEXT_OR(ENOSYS, pthread_rwlock_clockrdlock, lock, clock, kernel));
}

CAIRN_WRAPPER int pthread_rwlock_clockwrlock(pthread_rwlock_t *lock, clockid_t clock, const struct timespec *time)
{
    return UNTIL(clock, time, CAIRN_NEXT_OR(ENOSYS, pthread_rwlock_clockwrlock, lock, clock, kernel));
}

CAIRN_WRAPPER int pthread_clockjoin_np(pthread_t thread, void **value, clockid_t clock, const struct timespec *time)
{
    return UNTIL(clock, time, CAIRN_NEXT_OR(ENOSYS, pthread_clockjoin_np, thread, value, clock, kernel));
}

static clockid_t clock_of_timerfd(int fd)
{
    static const char field[] = "clockid: ";
    char path[48];
    char text[256];

    (void)snprintf(path, sizeof path, "/proc/thread-self/fdinfo/%d", fd);
    const char *at = cairn_agent_read(path, text, sizeof text) > 0 ? strstr(text, field) : NULL;
    return at == NULL ? CLOCK_REALTIME : (clockid_t)cairn_agent_number(at + strlen(field), 10);
}

/* Zero would disarm the timer. */
static struct itimerspec translate(clockid_t clock, const struct itimerspec *times)
{
    struct itimerspec kernel = {times->it_interval, cairn_time_plus(times->it_value, -cairn_clock_offset(clock))};

    if (times->it_value.tv_sec == 0 && times->it_value.tv_nsec == 0) {
        return *times;
    }
    kernel.it_value.tv_nsec += kernel.it_value.tv_sec == 0 && kernel.it_value.tv_nsec == 0;
    return kernel;
}

/* The kernel is left to reject a setting that is not valid. */
static bool needs_translation(bool is_absolute, const struct itimerspec *times)
{
    const bool has_offsets = cairn_clock_offset(CLOCK_MONOTONIC) != 0 || cairn_clock_offset(CLOCK_REALTIME) != 0;

    return is_absolute && (has_offsets || cairn_self.restores > 0) && cairn_is_readable(times, sizeof *times) &&
           times->it_value.tv_sec >= 0 && times->it_interval.tv_sec >= 0 &&
           (unsigned long)times->it_value.tv_nsec < CAIRN_NS && (unsigned long)times->it_interval.tv_nsec < CAIRN_NS;
}

CAIRN_WRAPPER int timerfd_settime(int fd, int flags, const struct itimerspec *times, struct itimerspec *before)
{
    struct itimerspec kernel;

    cairn_agent_defer();
    if (needs_translation((flags & TFD_TIMER_ABSTIME) != 0, times)) {
        kernel = translate(clock_of_timerfd(fd), times);
        times = &kernel;
    }
    const long result = CAIRN_SYSTEM_CALL(SYS_timerfd_settime, fd, flags, times, before);
    cairn_agent_allow();
    return (int)cairn_agent_result(result);
}

typedef int timer_setter(timer_t timer, int flags, const struct itimerspec *times, struct itimerspec *before);

static timer_setter *next_timer_settime(void)
{
    static timer_setter *next;

    if (next == NULL) {
        void *library = __GLIBC_PREREQ(2, 34) ? RTLD_NEXT : dlopen("librt.so.1", RTLD_NOW);

        next = (timer_setter *)dlvsym(library, "timer_settime", CAIRN_ARCH_GLIBC("2.3.3"));
    }
    return next;
}

/* No function tells the clock of a POSIX timer. So this sets the timer to a distant deadline, and
 * finds the clock that is as far from that as the timer is. Returns false with errno set. */
static bool find_clock(timer_setter *next, timer_t timer, clockid_t *clock, struct itimerspec *before)
{
    static const clockid_t clocks[] = {CLOCK_MONOTONIC, CLOCK_BOOTTIME, CLOCK_REALTIME, CLOCK_PROCESS_CPUTIME_ID};
    const struct itimerspec distant = {.it_value.tv_sec = INT64_C(1) << 32};
    struct itimerspec left = {0};
    int64_t nearest = INT64_MAX;

    if (next(timer, TIMER_ABSTIME, &distant, before) != 0 || next(timer, TIMER_ABSTIME, &distant, &left) != 0) {
        return false;
    }
    for (size_t i = 0; i < sizeof clocks / sizeof clocks[0]; i++) {
        struct timespec now = {0};

        (void)CAIRN_SYSTEM_CALL(SYS_clock_gettime, clocks[i], &now);
        const int64_t distance = llabs(now.tv_sec + left.it_value.tv_sec - distant.it_value.tv_sec) / 3;
        if (distance < nearest) {
            nearest = distance;
            *clock = clocks[i];
        }
    }
    return true;
}

static int set_timer(timer_setter *next, timer_t timer, int flags, const struct itimerspec *times,
                     struct itimerspec *before)
{
    clockid_t clock = CLOCK_REALTIME;
    int result = -1;

    cairn_agent_defer();
    if (!needs_translation((flags & TIMER_ABSTIME) != 0, times)) {
        result = next(timer, flags, times, before);
    } else if (find_clock(next, timer, &clock, before)) {
        const struct itimerspec kernel = translate(clock, times);

        result = next(timer, flags, &kernel, NULL);
    }
    cairn_agent_allow();
    return result;
}

CAIRN_WRAPPER int timer_settime(timer_t timer, int flags, const struct itimerspec *times, struct itimerspec *before)
{
    return set_timer(next_timer_settime(), timer, flags, times, before);
}

/* ---------------------------------------------------------------- syscall(2) */

static int set_kernel_timer(timer_t timer, int flags, const struct itimerspec *times, struct itimerspec *before)
{
    return (int)cairn_agent_result(CAIRN_SYSTEM_CALL(SYS_timer_settime, timer, flags, times, before));
}

/* The vDSO would fault on a bad pointer. */
static long read_clock(clockid_t clock, struct timespec *time)
{
    const long result = CAIRN_SYSTEM_CALL(SYS_clock_gettime, cairn_clock_real_id(clock), time);

    return result != 0 ? cairn_agent_result(result) : clock_gettime(clock, time);
}

static long call_futex(const long *a, const struct timespec *time)
{
    return cairn_agent_result(CAIRN_SYSTEM_CALL(SYS_futex, a[0], a[1], a[2], time, a[4], a[5]));
}

/* The C++ library, Rust and others wait on futexes through syscall(2). */
static long futex(const long *a)
{
    const struct timespec *time = (const struct timespec *)a[3];
    const int operation = (int)a[1] & ~FUTEX_PRIVATE_FLAG;

    if (operation == FUTEX_WAIT && time != NULL) {
        cairn_countdown countdown = CAIRN_COUNTDOWN(time);

        return CAIRN_REPEAT(call_futex(a, cairn_countdown_next(&countdown)));
    }
    if ((operation & ~FUTEX_CLOCK_REALTIME) == FUTEX_WAIT_BITSET && cairn_is_readable(time, sizeof *time)) {
        return UNTIL(operation == FUTEX_WAIT_BITSET ? CLOCK_MONOTONIC : CLOCK_REALTIME, time,
                     CAIRN_REPEAT(call_futex(a, kernel)));
    }
    return call_futex(a, time);
}

CAIRN_WRAPPER long syscall(long number, ...)
{
    long a[6];
    long result = 0;
    va_list arguments;

    va_start(arguments, number);
    for (int i = 0; i < 6; i++) {
        a[i] = va_arg(arguments, long);
    }
    va_end(arguments);
    switch (number) {
    case SYS_futex:
        return futex(a);
    case SYS_clock_gettime:
        return read_clock((clockid_t)a[0], (struct timespec *)a[1]);
    case SYS_clock_getres:
        a[0] = cairn_clock_real_id((clockid_t)a[0]);
        break;
    case SYS_nanosleep:
        return nanosleep((const struct timespec *)a[0], (struct timespec *)a[1]);
    case SYS_clock_nanosleep: /* glibc has an error of its own for the thread's clock */
        if ((clockid_t)a[0] != CLOCK_THREAD_CPUTIME_ID) {
            return cairn_sleep_on((clockid_t)a[0], (int)a[1], (const struct timespec *)a[2], (struct timespec *)a[3]);
        }
        break;
    case SYS_timerfd_settime:
        return timerfd_settime((int)a[0], (int)a[1], (const struct itimerspec *)a[2], (struct itimerspec *)a[3]);
    case SYS_timer_settime:
        return set_timer(set_kernel_timer, (timer_t)a[0], (int)a[1], (const struct itimerspec *)a[2],
                         (struct itimerspec *)a[3]);
    case SYS_getrusage:
        return getrusage((__rusage_who_t)a[0], (struct rusage *)a[1]);
    case SYS_times:
        result = CAIRN_SYSTEM_CALL(SYS_times, a[0]);
        return result == -EFAULT ? cairn_agent_result(result) : times((struct tms *)a[0]);
    default:
        if (cairn_system_v_syscall(number, a, &result) || cairn_forks_call(number, a, &result) ||
            cairn_calendar_syscall(number, a, &result) || cairn_agent_syscall(number, a, &result)) {
            return result;
        }
    }
    return cairn_agent_result(
        CAIRN_NAMED(number, a[0], a[1], cairn_system_call(number, a[0], a[1], a[2], a[3], a[4], a[5])));
}
