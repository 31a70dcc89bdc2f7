/* A static program that checks in each step what a stop or a restore could have disturbed. With an
 * argument it has a handler without SA_RESTART, for which the journal traces it. */
#ifndef _GNU_SOURCE
#define _GNU_SOURCE
#endif
#include <errno.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <unistd.h>

#define STEPS            60
#define CHECK(condition) check(condition, #condition)

static char block[1 << 20], alternate[1 << 16], executable[4096];
static int channel[2];
static _Thread_local volatile sig_atomic_t signals;

static void check(int holds, const char *text)
{
    if (!holds) {
        (void)fprintf(stderr, "%s does not hold (%s)\n", text, strerror(errno));
        _exit(1);
    }
}

static void count_signal(int signal)
{
    (void)signal;
    signals++;
}

/* Most stops find this thread in the middle of a write. */
static void *produce(void *unused)
{
    const long id = syscall(SYS_gettid);

    for (int step = 0; step < STEPS; step++) {
        memset(block, step, sizeof block);
        CHECK(write(channel[1], block, sizeof block) == sizeof block);
        CHECK(syscall(SYS_gettid) == id && signals == 0);
    }
    return unused;
}

static void consume(int step)
{
    char piece[1 << 12];

    for (size_t done = 0; done < sizeof block; done += sizeof piece) {
        CHECK(read(channel[0], piece, sizeof piece) == sizeof piece && piece[0] == step);
    }
}

static void *compute(void *result)
{
    double sum = *(double *)result;

    for (int i = 1; i < 2000000; i++) {
        sum += 1.0 / i;
    }
    *(double *)result = sum;
    return NULL;
}

static void await_alarm(void)
{
    const int before = signals;
    sigset_t none;

    CHECK(sigemptyset(&none) == 0 && setitimer(ITIMER_REAL, &(struct itimerval){{0, 0}, {0, 5000}}, NULL) == 0);
    CHECK(sigsuspend(&none) == -1 && signals == before + 1);
}

static void run_children(int step)
{
    const pid_t child = fork();
    int status = 0;

    if (child == 0) {
        CHECK(usleep(3000) == 0);
        if (step % 2 != 0) {
            (void)execl("/bin/sh", "sh", "-c", "echo child >>children", NULL);
        }
        _exit(step % 2);
    }
    CHECK(waitpid(child, &status, 0) == child && status == 0);
}

static void check_identity(pid_t pid, int niceness)
{
    char now[sizeof executable] = "";
    stack_t stack;
    sigset_t mask;

    CHECK(getpid() == pid && getpriority(PRIO_PROCESS, 0) == niceness);
    CHECK(readlink("/proc/self/exe", now, sizeof now - 1) > 0 && strcmp(now, executable) == 0);
    CHECK(sigaltstack(NULL, &stack) == 0 && stack.ss_sp == alternate && stack.ss_flags == 0);
    CHECK(sigprocmask(SIG_BLOCK, NULL, &mask) == 0 && sigismember(&mask, SIGALRM) && !sigismember(&mask, SIGTERM));
}

static void set_signals(int flags)
{
    sigset_t mask;

    CHECK(sigemptyset(&mask) == 0 && sigaddset(&mask, SIGALRM) == 0 && sigprocmask(SIG_BLOCK, &mask, NULL) == 0);
    CHECK(sigaltstack(&(stack_t){.ss_sp = alternate, .ss_size = sizeof alternate}, NULL) == 0);
    CHECK(sigaction(SIGALRM, &(struct sigaction){.sa_handler = count_signal, .sa_flags = flags}, NULL) == 0);
    CHECK(sigaddset(&mask, SIGCHLD) == 0 && sigprocmask(SIG_BLOCK, &mask, NULL) == 0);
}

int main(int count, char **words)
{
    const pid_t pid = getpid();
    const int niceness = nice(1);
    const int events = epoll_create1(0);
    FILE *log = fopen("log", "a");
    pthread_t producer;
    pthread_t worker;
    double sum = 0;

    set_signals(count > 1 ? SA_ONSTACK : SA_ONSTACK | SA_RESTART);
    CHECK(log != NULL && readlink("/proc/self/exe", executable, sizeof executable - 1) > 0);
    CHECK(pipe(channel) == 0 && pthread_create(&producer, NULL, produce, NULL) == 0);
    for (int step = 0; step < STEPS; step++) {
        CHECK(pthread_create(&worker, NULL, compute, &sum) == 0);
        CHECK(epoll_wait(events, &(struct epoll_event){0}, 1, 5) == 0);
        await_alarm();
        run_children(step);
        consume(step);
        CHECK(pthread_join(worker, NULL) == 0);
        check_identity(pid, niceness);
        CHECK(fprintf(log, "%d %a\n", step, sum) > 0 && fflush(log) == 0);
    }
    CHECK(pthread_join(producer, NULL) == 0 && fclose(log) == 0);
    return printf("%s %s\n", words[0], executable) < 0;
}
