/* All the ways in which a thread can wait for some time, for the tests of the agent's wrappers.
 * Each function waits for `ms`, and returns 0 if that time is over, or else an errno. */
#ifndef CAIRN_TESTS_SUPPORT_WAITS_H
#define CAIRN_TESTS_SUPPORT_WAITS_H

#include "transparent/image/system_call.h"

#include <errno.h>
#include <linux/futex.h>
#include <poll.h>
#include <pthread.h>
#include <semaphore.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <sys/epoll.h>
#include <sys/select.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/timerfd.h>
#include <threads.h>
#include <unistd.h>
#include <wchar.h>

#define WAIT_UNUSED_SIGNAL SIGUSR2

#define DURATION(ms)        (&(struct timespec){(ms) / 1000, (long)((ms) % 1000) * 1000000})
#define DEADLINE(clock, ms) deadline_in(&(struct timespec){0}, clock, ms)

static void add_ms(struct timespec *time, int ms)
{
    time->tv_nsec += (long)(ms % 1000) * 1000000;
    time->tv_sec += (ms / 1000) + (time->tv_nsec / 1000000000);
    time->tv_nsec %= 1000000000;
}

static struct timespec *deadline_in(struct timespec *time, clockid_t clock, int ms)
{
    (void)clock_gettime(clock, time);
    add_ms(time, ms);
    return time;
}

/* Of a function that returns -1 with errno set, and of one that returns an errno. */
static int outcome_of(long result)
{
    return result >= 0 || errno == ETIMEDOUT || errno == EAGAIN ? 0 : errno;
}

static int timed_out(int result)
{
    return result == ETIMEDOUT ? 0 : (result == 0 ? ECANCELED : result);
}

static sigset_t only(int signal)
{
    sigset_t set;

    (void)sigemptyset(&set);
    (void)sigaddset(&set, signal);
    return set;
}

static int by_nanosleep(int ms)
{
    return outcome_of(nanosleep(DURATION(ms), NULL));
}

static int by_usleep(int ms)
{
    return outcome_of(usleep((useconds_t)ms * 1000));
}

static int by_sleep(int ms)
{
    return sleep((unsigned)(ms + 999) / 1000) == 0 ? 0 : EINTR;
}

static int by_thrd_sleep(int ms)
{
    return thrd_sleep(DURATION(ms), NULL) == 0 ? 0 : EINTR;
}

static int by_relative_clock(int ms)
{
    return clock_nanosleep(CLOCK_MONOTONIC, 0, DURATION(ms), NULL);
}

static int by_monotonic_clock(int ms)
{
    return clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, DEADLINE(CLOCK_MONOTONIC, ms), NULL);
}

static int by_boot_clock(int ms)
{
    return clock_nanosleep(CLOCK_BOOTTIME, TIMER_ABSTIME, DEADLINE(CLOCK_BOOTTIME, ms), NULL);
}

static int by_poll(int ms)
{
    return outcome_of(poll(NULL, 0, ms));
}

static int by_ppoll(int ms)
{
    const sigset_t mask = only(WAIT_UNUSED_SIGNAL);

    return outcome_of(ppoll(NULL, 0, DURATION(ms), &mask));
}

static int by_select(int ms)
{
    return outcome_of(select(0, NULL, NULL, NULL, &(struct timeval){ms / 1000, (long)(ms % 1000) * 1000}));
}

static int by_pselect(int ms)
{
    return outcome_of(pselect(0, NULL, NULL, NULL, DURATION(ms), NULL));
}

static int by_epoll(int ms)
{
    return outcome_of(epoll_wait(epoll_create1(0), &(struct epoll_event){0}, 1, ms));
}

static int by_epoll_with_mask(int ms)
{
    const sigset_t mask = only(WAIT_UNUSED_SIGNAL);

    return outcome_of(epoll_pwait(epoll_create1(0), &(struct epoll_event){0}, 1, ms, &mask));
}

static int by_sigtimedwait(int ms)
{
    const sigset_t set = only(WAIT_UNUSED_SIGNAL);

    return outcome_of(sigtimedwait(&set, NULL, DURATION(ms)));
}

static int by_futex(int ms)
{
    return outcome_of(syscall(SYS_futex, &(int){0}, FUTEX_WAIT_PRIVATE, 0, DURATION(ms), NULL, 0));
}

static int by_futex_deadline(int ms)
{
    return outcome_of(
        syscall(SYS_futex, &(int){0}, FUTEX_WAIT_BITSET_PRIVATE, 0, DEADLINE(CLOCK_MONOTONIC, ms), NULL, -1));
}

static int by_timerfd_on(clockid_t clock, int ms)
{
    const int fd = timerfd_create(clock, 0);

    (void)timerfd_settime(fd, TFD_TIMER_ABSTIME, &(struct itimerspec){.it_value = *DEADLINE(clock, ms)}, NULL);
    return outcome_of(poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, -1));
}

static int by_timerfd(int ms)
{
    return by_timerfd_on(CLOCK_BOOTTIME, ms);
}

static int by_calendar_timerfd(int ms)
{
    return by_timerfd_on(CLOCK_REALTIME, ms);
}

static int by_timer(int ms)
{
    struct sigevent event = {.sigev_notify = SIGEV_THREAD_ID, .sigev_signo = SIGRTMIN};
    const sigset_t set = only(SIGRTMIN);
    timer_t timer;

    event._sigev_un._tid = (pid_t)syscall(SYS_gettid);
    (void)pthread_sigmask(SIG_BLOCK, &set, NULL);
    if (timer_create(CLOCK_MONOTONIC, &event, &timer) != 0 ||
        timer_settime(timer, TIMER_ABSTIME, &(struct itimerspec){.it_value = *DEADLINE(CLOCK_MONOTONIC, ms)}, NULL) !=
            0) {
        return errno;
    }
    const int result = outcome_of(sigwaitinfo(&set, NULL));
    (void)timer_delete(timer);
    return result;
}

static int by_semaphore(int ms)
{
    sem_t semaphore;

    (void)sem_init(&semaphore, 0, 0);
    return outcome_of(sem_timedwait(&semaphore, DEADLINE(CLOCK_REALTIME, ms)));
}

static int by_condition_on(clockid_t clock, int ms)
{
    pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
    pthread_condattr_t attributes;
    pthread_cond_t condition;

    (void)pthread_condattr_init(&attributes);
    (void)pthread_condattr_setclock(&attributes, clock);
    (void)pthread_cond_init(&condition, &attributes);
    (void)pthread_mutex_lock(&mutex);
    return timed_out(pthread_cond_timedwait(&condition, &mutex, DEADLINE(clock, ms)));
}

static int by_condition(int ms)
{
    return by_condition_on(CLOCK_MONOTONIC, ms);
}

static int by_calendar_condition(int ms)
{
    return by_condition_on(CLOCK_REALTIME, ms);
}

static int by_calendar_sleep(int ms)
{
    return clock_nanosleep(CLOCK_REALTIME, TIMER_ABSTIME, DEADLINE(CLOCK_REALTIME, ms), NULL);
}

static int by_calendar_mutex(int ms)
{
    pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;

    (void)pthread_mutex_lock(&mutex);
    return timed_out(pthread_mutex_timedlock(&mutex, DEADLINE(CLOCK_REALTIME, ms)));
}

static int by_calendar_rwlock(int ms)
{
    pthread_rwlock_t lock = PTHREAD_RWLOCK_INITIALIZER;

    (void)pthread_rwlock_rdlock(&lock);
    return timed_out(pthread_rwlock_timedwrlock(&lock, DEADLINE(CLOCK_REALTIME, ms)));
}

static int by_c11_condition(int ms)
{
    mtx_t mutex;
    cnd_t condition;

    (void)mtx_init(&mutex, mtx_plain);
    (void)cnd_init(&condition);
    (void)mtx_lock(&mutex);
    return cnd_timedwait(&condition, &mutex, DEADLINE(CLOCK_REALTIME, ms)) == thrd_timedout ? 0 : ECANCELED;
}

#if __GLIBC_PREREQ(2, 30)
static int by_semaphore_clock(int ms)
{
    sem_t semaphore;

    (void)sem_init(&semaphore, 0, 0);
    return outcome_of(sem_clockwait(&semaphore, CLOCK_MONOTONIC, DEADLINE(CLOCK_MONOTONIC, ms)));
}

static int by_condition_clock(int ms)
{
    pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
    pthread_cond_t condition = PTHREAD_COND_INITIALIZER;

    (void)pthread_mutex_lock(&mutex);
    return timed_out(pthread_cond_clockwait(&condition, &mutex, CLOCK_MONOTONIC, DEADLINE(CLOCK_MONOTONIC, ms)));
}

static int by_mutex_clock(int ms)
{
    pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;

    (void)pthread_mutex_lock(&mutex);
    return timed_out(pthread_mutex_clocklock(&mutex, CLOCK_MONOTONIC, DEADLINE(CLOCK_MONOTONIC, ms)));
}
#endif

/* The kernel counts this timeout in ticks, so it may be a tick short. */
static int socket_with_timeout(int fd, int ms)
{
    ms += 20;
    (void)setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &(struct timeval){ms / 1000, (long)(ms % 1000) * 1000},
                     sizeof(struct timeval));
    return fd;
}

static int by_socket(int ms)
{
    int ends[2] = {-1, -1};

    (void)socketpair(AF_UNIX, SOCK_STREAM, 0, ends);
    return outcome_of(recv(socket_with_timeout(ends[0], ms), &(char){0}, 1, 0));
}

/* The next ones have no wrapper that repeats them. */
static int by_stream(int ms)
{
    int ends[2] = {-1, -1};

    (void)socketpair(AF_UNIX, SOCK_STREAM, 0, ends);
    return outcome_of(fgetc(fdopen(socket_with_timeout(ends[0], ms), "r")));
}

static int by_wide_stream(int ms)
{
    int ends[2] = {-1, -1};

    (void)socketpair(AF_UNIX, SOCK_STREAM, 0, ends);
    return outcome_of(fgetwc(fdopen(socket_with_timeout(ends[0], ms), "r")) == WEOF ? -1 : 0);
}

#ifdef __x86_64__
static int by_raw_sleep(int ms)
{
    const struct timespec *duration = DURATION(ms);
    long result = 0;

    __asm__ volatile("mov $35, %%eax; syscall" : "=&a"(result) : "D"(duration), "S"(0L) : "rcx", "r11", "memory");
    return (int)-result;
}

/* As a static program waits for a condition. */
static int by_raw_calendar_futex(int ms)
{
    struct timespec time = {0};

    (void)CAIRN_SYSTEM_CALL(SYS_clock_gettime, CLOCK_REALTIME, &time);
    add_ms(&time, ms);
    return timed_out((int)-CAIRN_SYSTEM_CALL(SYS_futex, &(int){0}, FUTEX_WAIT_BITSET_PRIVATE | FUTEX_CLOCK_REALTIME, 0,
                                             &time, NULL, -1));
}

static int by_poll_by_number(int ms)
{
    return outcome_of(syscall(SYS_poll, NULL, 0, ms));
}
#endif

static int by_ppoll_by_number(int ms)
{
    return outcome_of(syscall(SYS_ppoll, NULL, 0, DURATION(ms), NULL, 0));
}

static int by_pause(int ms)
{
    (void)ms;
    return outcome_of(pause());
}

static int by_sigsuspend(int ms)
{
    const sigset_t mask = only(WAIT_UNUSED_SIGNAL);

    (void)ms;
    return outcome_of(sigsuspend(&mask));
}

static int by_sigpause(int ms)
{
    (void)ms;
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wdeprecated-declarations"
    return outcome_of(sigpause(WAIT_UNUSED_SIGNAL));
#pragma GCC diagnostic pop
}

typedef struct wait_kind {
    const char *name;
    int (*wait)(int ms);
    clockid_t clock; /* by which it must last its time */
    bool ends_by_time, ends_by_signal;
} wait_kind;

#define ORDINARY CLOCK_MONOTONIC, true, true

static const wait_kind WAITS[] = {
    {"nanosleep", by_nanosleep, ORDINARY},
    {"usleep", by_usleep, ORDINARY},
    {"sleep", by_sleep, ORDINARY},
    {"thrd sleep", by_thrd_sleep, ORDINARY},
    {"relative clock", by_relative_clock, ORDINARY},
    {"monotonic clock", by_monotonic_clock, ORDINARY},
    {"boot clock", by_boot_clock, CLOCK_BOOTTIME, true, true},
    {"poll", by_poll, ORDINARY},
    {"ppoll", by_ppoll, ORDINARY},
    {"select", by_select, ORDINARY},
    {"pselect", by_pselect, ORDINARY},
    {"epoll", by_epoll, ORDINARY},
    {"epoll with mask", by_epoll_with_mask, ORDINARY},
    {"sigtimedwait", by_sigtimedwait, ORDINARY},
    {"futex", by_futex, ORDINARY},
    {"futex deadline", by_futex_deadline, ORDINARY},
    {"timerfd", by_timerfd, CLOCK_REALTIME, true, true},
    {"timer", by_timer, CLOCK_REALTIME, true, true},
    {"semaphore", by_semaphore, CLOCK_REALTIME, true, true},
    {"condition", by_condition, CLOCK_MONOTONIC, true, false},
    {"calendar condition", by_calendar_condition, CLOCK_REALTIME, true, false},
    {"calendar timerfd", by_calendar_timerfd, CLOCK_REALTIME, true, true},
    {"calendar sleep", by_calendar_sleep, CLOCK_REALTIME, true, true},
    {"calendar mutex", by_calendar_mutex, CLOCK_REALTIME, true, false},
    {"calendar rwlock", by_calendar_rwlock, CLOCK_REALTIME, true, false},
    {"C11 condition", by_c11_condition, CLOCK_REALTIME, true, false},
#if __GLIBC_PREREQ(2, 30)
    {"semaphore clock", by_semaphore_clock, ORDINARY},
    {"condition clock", by_condition_clock, CLOCK_MONOTONIC, true, false},
    {"mutex clock", by_mutex_clock, CLOCK_MONOTONIC, true, false},
#endif
    {"socket", by_socket, ORDINARY},
    {"stream", by_stream, ORDINARY},
    {"wide stream", by_wide_stream, ORDINARY},
#ifdef __x86_64__
    {"raw sleep", by_raw_sleep, ORDINARY},
    {"raw calendar futex", by_raw_calendar_futex, CLOCK_REALTIME, true, true},
    {"poll by number", by_poll_by_number, ORDINARY},
#endif
    {"ppoll by number", by_ppoll_by_number, ORDINARY},
    {"pause", by_pause, CLOCK_MONOTONIC, false, true},
    {"sigsuspend", by_sigsuspend, CLOCK_MONOTONIC, false, true},
    {"sigpause", by_sigpause, CLOCK_MONOTONIC, false, true},
};

#endif
