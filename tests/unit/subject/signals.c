#include "subject.h"

#include <semaphore.h>
#include <sys/time.h>
#include <time.h>

static char alternate[1 << 16];
static volatile sig_atomic_t counts[NSIG];
static volatile sig_atomic_t was_on_alternate;
static sem_t is_ready, may_continue;

static void count(int signal)
{
    const char local = 0;

    counts[signal]++;
    was_on_alternate = (uintptr_t)&local - (uintptr_t)alternate < sizeof alternate;
}

/* The value of the next such signal, or -1 if none is pending. */
static int take(int signal)
{
    siginfo_t info;
    sigset_t set;

    CHECK(sigemptyset(&set) == 0 && sigaddset(&set, signal) == 0);
    return sigtimedwait(&set, &info, &(struct timespec){0}) == signal ? info.si_value.sival_int : -1;
}

static void *take_own(void *unused)
{
    CHECK(sem_post(&is_ready) == 0 && sem_wait(&may_continue) == 0);
    CHECK(take(SIGRTMIN) == 3 && take(SIGHUP) == 4 && take(SIGRTMIN) == -1 && take(SIGHUP) == -1);
    return unused;
}

static void *wait_for_any(void *unused)
{
    sigset_t all;
    int signal = 0;

    CHECK(sigfillset(&all) == 0 && sigdelset(&all, SIGRTMIN) == 0 && sigdelset(&all, SIGHUP) == 0);
    CHECK(sem_post(&is_ready) == 0 && sigwait(&all, &signal) == 0 && signal == SIGWINCH);
    return unused;
}

void case_signals(void)
{
    struct sigaction action = {.sa_handler = count, .sa_flags = SA_ONSTACK};
    sigset_t set;

    CHECK(sem_init(&is_ready, 0, 0) == 0 && sem_init(&may_continue, 0, 0) == 0);
    CHECK(sigaltstack(&(stack_t){.ss_sp = alternate, .ss_size = sizeof alternate}, NULL) == 0);
    for (int number = 1; number < NSIG; number++) {
        (void)sigaction(number, &action, NULL);
    }
    CHECK(signal(SIGPIPE, SIG_IGN) == count && sigfillset(&set) == 0 && sigprocmask(SIG_BLOCK, &set, NULL) == 0);
    const pthread_t taker = start_thread(take_own, NULL);
    const pthread_t waiter = start_thread(wait_for_any, NULL);
    CHECK(sem_wait(&is_ready) == 0 && sem_wait(&is_ready) == 0);
    CHECK(sigqueue(getpid(), SIGRTMIN, (union sigval){1}) == 0 && sigqueue(getpid(), SIGRTMIN, (union sigval){2}) == 0);
    CHECK(pthread_sigqueue(taker, SIGRTMIN, (union sigval){3}) == 0 &&
          pthread_sigqueue(taker, SIGHUP, (union sigval){4}) == 0);
    CHECK(pthread_sigqueue(pthread_self(), SIGHUP, (union sigval){5}) == 0 &&
          sigqueue(getpid(), SIGHUP, (union sigval){6}) == 0);
    gate();
    for (int i = 0; i < 3; i++) {
        CHECK(take(SIGRTMIN) == (i < 2 ? 1 + i : -1) && take(SIGHUP) == (i < 2 ? 5 + i : -1));
    }
    CHECK(sem_post(&may_continue) == 0 && pthread_kill(waiter, SIGWINCH) == 0);
    (void)join_thread(taker);
    (void)join_thread(waiter);
    CHECK(raise(SIGINT) == 0 && counts[SIGINT] == 0 && sigprocmask(SIG_UNBLOCK, &set, NULL) == 0 && was_on_alternate);
    for (int number = 1; number < NSIG; number++) {
        CHECK(counts[number] == (number == SIGINT));
    }
    CHECK(signal(SIGPIPE, SIG_DFL) == SIG_IGN);
}

static void on_timer(union sigval semaphore)
{
    (void)sem_post(semaphore.sival_ptr);
}

void case_timers(void)
{
    const struct itimerspec late = {.it_interval.tv_sec = 7, .it_value.tv_sec = 100000};
    const struct itimerspec soon = {.it_value.tv_nsec = 1};
    struct sigevent event = {.sigev_notify = SIGEV_SIGNAL, .sigev_signo = SIGRTMIN, .sigev_value.sival_int = 42};
    struct itimerspec setting;
    struct itimerval interval;
    timer_t timers[4];
    siginfo_t info;
    sigset_t set;

    CHECK(sigemptyset(&set) == 0 && sigaddset(&set, SIGRTMIN) == 0 && sigprocmask(SIG_BLOCK, &set, NULL) == 0);
    CHECK(sem_init(&is_ready, 0, 0) == 0 && alarm(100000) == 0);
    CHECK(setitimer(ITIMER_PROF, &(struct itimerval){{3, 0}, {100000, 0}}, NULL) == 0);
    CHECK(timer_create(CLOCK_MONOTONIC, &event, &timers[0]) == 0 &&
          timer_create(CLOCK_REALTIME, &event, &timers[1]) == 0);
    CHECK(timer_create(CLOCK_PROCESS_CPUTIME_ID, NULL, &timers[2]) == 0 && timer_delete(timers[0]) == 0);
    event = (struct sigevent){
        .sigev_notify = SIGEV_THREAD, .sigev_notify_function = on_timer, .sigev_value.sival_ptr = &is_ready};
    CHECK(timer_create(CLOCK_MONOTONIC, &event, &timers[3]) == 0 && timer_settime(timers[1], 0, &late, NULL) == 0);
    gate();
    CHECK(alarm(0) - 90000 <= 10000 && getitimer(ITIMER_PROF, &interval) == 0 && interval.it_interval.tv_sec == 3);
    CHECK(timer_gettime(timers[1], &setting) == 0 && setting.it_value.tv_sec > 90000 &&
          setting.it_interval.tv_sec == 7);
    CHECK(timer_gettime(timers[2], &setting) == 0 && setting.it_value.tv_sec == 0);
    CHECK(timer_settime(timers[1], 0, &soon, NULL) == 0 && sigwaitinfo(&set, &info) == SIGRTMIN &&
          info.si_value.sival_int == 42);
    CHECK(timer_settime(timers[3], 0, &soon, NULL) == 0 && sem_wait(&is_ready) == 0);
}

/* The kernel starts the timer again only when its signal is taken. */
void case_expired_timer(void)
{
    struct itimerval now;
    sigset_t set;
    sigset_t pending;

    CHECK(sigemptyset(&set) == 0 && sigaddset(&set, SIGALRM) == 0 && sigprocmask(SIG_BLOCK, &set, NULL) == 0);
    CHECK(setitimer(ITIMER_REAL, &(struct itimerval){{0, 1000}, {0, 1}}, NULL) == 0);
    while (sigpending(&pending) == 0 && !sigismember(&pending, SIGALRM)) {
        (void)usleep(1000);
    }
    gate();
    CHECK(getitimer(ITIMER_REAL, &now) == 0 && now.it_interval.tv_usec == 1000);
    CHECK(sigwaitinfo(&set, NULL) == SIGALRM && sigwaitinfo(&set, NULL) == SIGALRM);
}

/* At the first gate another process sends all three signals, and at the second the owner sends
 * SIGUSR1. */
void case_signal_filter(void)
{
    struct sigaction action;

    CHECK(signal(SIGUSR1, count) == SIG_DFL && sigaction(SIGTERM, NULL, &action) == 0 && action.sa_handler == SIG_DFL);
    gate();
    CHECK(counts[SIGUSR1] == 0);
    gate();
    CHECK(counts[SIGUSR1] == 1 && kill(getpid(), SIGUSR1) == 0 && counts[SIGUSR1] == 2);
    CHECK(signal(SIGUSR1, SIG_IGN) == count);
    (void)kill(getpid(), SIGTERM);
}
