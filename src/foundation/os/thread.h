/* Threads that work in the background of a program. */
#ifndef CAIRN_OS_THREAD_H
#define CAIRN_OS_THREAD_H

#include <pthread.h>
#include <sys/syscall.h>
#include <unistd.h>

#define CAIRN_THREAD_NAME "cairn/internal" /* of these threads; no program's name has a slash */
/* The stack of these threads. glibc would give each `ulimit -s`, which users set to gigabytes. */
#define CAIRN_STACK_BYTES ((size_t)8 << 20)

/* pthread_create with all signals blocked in the new thread, so that they reach the program's own
 * threads. Returns 0 or an errno. */
int cairn_thread_start(pthread_t *thread, void *(*run)(void *), void *argument);
/* Gives that stack to the threads of libraries too, and keeps the threads' heaps from using up
 * `ulimit -v`. It is only for Cairn's own processes. */
void cairn_thread_limit_memory(void);
/* Initialises a condition whose timed waits take cairn_timespec(cairn_monotonic() + seconds). */
void cairn_condition_init(pthread_cond_t *condition);

/* The kernel's id of the calling thread. glibc has gettid only since 2.30. */
static inline pid_t cairn_thread_id(void)
{
    return (pid_t)syscall(SYS_gettid);
}

#endif
