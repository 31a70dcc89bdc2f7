/* Preloaded into Open MPI's launcher and daemons. In any thread but the first, fork returns only
 * after the child has been reaped, or after two seconds. That is the order of events in which they
 * miss a rank's exit. */
#include <dlfcn.h>
#include <signal.h>
#include <sys/syscall.h>
#include <unistd.h>

pid_t fork(void)
{
    pid_t (*real)(void) = NULL;

    *(void **)&real = dlsym(RTLD_NEXT, "fork");
    const pid_t child = real();

    for (int i = 0; i < 200 && child > 0 && syscall(SYS_gettid) != getpid() && kill(child, 0) == 0; i++) {
        (void)usleep(10000);
    }
    return child;
}
