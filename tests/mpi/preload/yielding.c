/* Debian's MPICH polls UCX and never yields, so on a busy machine each message costs a time slice.
 * With this library it yields whenever UCX has nothing. */
#include <dlfcn.h>
#include <sched.h>
#include <stddef.h>

unsigned ucp_worker_progress(void *worker);

unsigned ucp_worker_progress(void *worker)
{
    static unsigned (*real)(void *);

    if (real == NULL) {
        *(void **)&real = dlsym(dlopen("libucp.so.0", RTLD_LAZY), "ucp_worker_progress"); /* Python hides it */
    }
    const unsigned events = real(worker);

    if (events == 0) {
        (void)sched_yield();
    }
    return events;
}
