#include "foundation/os/thread.h"

#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/prctl.h>

typedef struct thread_task {
    void *(*run)(void *);
    void *argument;
} thread_task;

/* A thread names itself, which needs no file. Naming another writes to /proc, and the journal of
 * --undo-files cannot follow that write if the thread has ended meanwhile. */
static void *run_named(void *allocated)
{
    const thread_task task = *(thread_task *)allocated;

    (void)prctl(PR_SET_NAME, CAIRN_THREAD_NAME);
    free(allocated);
    return task.run(task.argument);
}

int cairn_thread_start(pthread_t *thread, void *(*run)(void *), void *argument)
{
    thread_task *const task = malloc(sizeof *task);
    sigset_t all;
    sigset_t before;

    if (task == NULL) {
        return ENOMEM;
    }
    *task = (thread_task){.run = run, .argument = argument};
    (void)sigfillset(&all);
    (void)pthread_sigmask(SIG_SETMASK, &all, &before);
    const int failure = pthread_create(thread, NULL, run_named, task);

    (void)pthread_sigmask(SIG_SETMASK, &before, NULL);
    if (failure != 0) {
        free(task);
    }
    return failure;
}

void cairn_condition_init(pthread_cond_t *condition)
{
    pthread_condattr_t attributes;

    (void)pthread_condattr_init(&attributes);
    (void)pthread_condattr_setclock(&attributes, CLOCK_MONOTONIC);
    (void)pthread_cond_init(condition, &attributes);
    (void)pthread_condattr_destroy(&attributes);
}
