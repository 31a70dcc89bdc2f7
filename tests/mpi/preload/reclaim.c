/* Preloaded into a job: has the kernel take the pages that a rank has offered (MADV_FREE), as it
 * does when memory runs out. The test creates the file RECLAIM.PID, and the process of that id
 * removes it when it has done so. */
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#ifndef MADV_PAGEOUT
#define MADV_PAGEOUT 21
#endif

#define RANGES 64

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static struct {
    void *data;
    size_t bytes;
} offered[RANGES]; /* the newest ones */
static size_t offers;

static void *serve(void *unused)
{
    const struct timespec moment = {.tv_nsec = 20000000};
    char order[4096];

    (void)snprintf(order, sizeof order, "%s.%d", getenv("RECLAIM"), (int)getpid());
    for (;;) {
        while (access(order, F_OK) != 0) {
            (void)nanosleep(&moment, NULL);
        }
        (void)pthread_mutex_lock(&mutex);
        for (size_t i = 0; i < RANGES; i++) {
            (void)syscall(SYS_madvise, offered[i].data, offered[i].bytes, MADV_PAGEOUT);
        }
        (void)pthread_mutex_unlock(&mutex);
        (void)unlink(order);
    }
    return unused;
}

// NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name): glibc's names are reserved
int madvise(void *data, size_t bytes, int advice)
{
    pthread_t thread;

    if (advice == MADV_FREE && getenv("RECLAIM") != NULL) {
        (void)pthread_mutex_lock(&mutex);
        offered[offers % RANGES].data = data;
        offered[offers % RANGES].bytes = bytes;
        if (offers++ == 0) {
            (void)pthread_create(&thread, NULL, serve, NULL);
        }
        (void)pthread_mutex_unlock(&mutex);
    }
    return (int)syscall(SYS_madvise, data, bytes, advice);
}
