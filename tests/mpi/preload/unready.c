/* Preloaded into the job `coord`: each process waits between cairn_init and its first look at the
 * store, as long as the file $UNREADY is there. It sets its handler of SIGUSR2 at that point, which
 * is the second one, after that of the library. */
#include <dlfcn.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

typedef int (*sigaction_call)(int, const struct sigaction *, struct sigaction *);

static void wait_for_test(void)
{
    const struct timespec moment = {.tv_nsec = 10000000};
    const char *file = getenv("UNREADY");

    while (file != NULL && getenv("OMPI_COMM_WORLD_RANK") != NULL && access(file, F_OK) == 0) {
        (void)nanosleep(&moment, NULL);
    }
}

int sigaction(int number, const struct sigaction *action, struct sigaction *old)
{
    static int handlers;
    void *found = dlsym(RTLD_NEXT, "sigaction");
    sigaction_call next;

    if (number == SIGUSR2 && action != NULL && ++handlers == 2) {
        wait_for_test();
    }
    memcpy(&next, &found, sizeof next);
    return next(number, action, old);
}
