#include "foundation/os/thread.h"

#include <errno.h>
#include <link.h>
#include <malloc.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/resource.h>

#define ARENA_BYTES ((rlim_t)64 << 20)
#define ARENA_SHARE 8  /* arenas may take one part in so many of `ulimit -v` */
#define ARENAS_MAX  16 /* a limit that has space for so many is no obstacle */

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

static int add_local_storage(struct dl_phdr_info *object, size_t size, void *bytes)
{
    (void)size;
    for (size_t i = 0; i < object->dlpi_phnum; i++) {
        *(size_t *)bytes += object->dlpi_phdr[i].p_type == PT_TLS ? object->dlpi_phdr[i].p_memsz : 0;
    }
    return 0;
}

/* glibc takes a thread's local variables out of its stack, and a program's threadprivate arrays may
 * be of any size. */
static void init_attributes(pthread_attr_t *attributes)
{
    size_t bytes = CAIRN_STACK_BYTES;

    (void)dl_iterate_phdr(add_local_storage, &bytes);
    (void)pthread_attr_init(attributes);
    (void)pthread_attr_setstacksize(attributes, bytes);
}

/* malloc reserves addresses for an arena in each thread, until none are left for anything else. */
static void limit_arenas(void)
{
    struct rlimit limit;

    if (getrlimit(RLIMIT_AS, &limit) != 0) {
        return;
    }
    const rlim_t arenas = limit.rlim_cur / ARENA_SHARE / ARENA_BYTES;

    if (arenas < ARENAS_MAX) {
        (void)mallopt(M_ARENA_MAX, 1 + (int)arenas); /* the main thread's arena reserves nothing */
    }
}

void cairn_thread_limit_memory(void)
{
    pthread_attr_t attributes;

    init_attributes(&attributes);
    (void)pthread_setattr_default_np(&attributes);
    (void)pthread_attr_destroy(&attributes);
    limit_arenas();
}

int cairn_thread_start(pthread_t *thread, void *(*run)(void *), void *argument)
{
    thread_task *const task = malloc(sizeof *task);
    pthread_attr_t attributes;
    sigset_t all;
    sigset_t before;

    if (task == NULL) {
        return ENOMEM;
    }
    *task = (thread_task){.run = run, .argument = argument};
    init_attributes(&attributes);
    (void)sigfillset(&all);
    (void)pthread_sigmask(SIG_SETMASK, &all, &before);
    const int failure = pthread_create(thread, &attributes, run_named, task);

    (void)pthread_attr_destroy(&attributes);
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
