/* A kernel that does not let a process have io_uring, as in most containers. OLD_KERNEL chooses an
 * old one instead: 4.18 has no io_uring, 5.4 cannot be probed for its operations, and neither 5.4
 * nor 5.14 knows IORING_SETUP_COOP_TASKRUN. */
#include <dlfcn.h>
#include <errno.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

typedef struct parameters { /* the beginning of struct io_uring_params */
    uint32_t sq_entries, cq_entries, flags;
} parameters;

int io_uring_queue_init_params(unsigned entries, void *ring, parameters *params);
void *io_uring_get_probe_ring(void *ring);

static bool is_kernel(const char *version)
{
    const char *wanted = getenv("OLD_KERNEL");

    return wanted != NULL && strcmp(wanted, version) == 0;
}

int io_uring_queue_init_params(unsigned entries, void *ring, parameters *params)
{
    int (*real)(unsigned, void *, parameters *);

    if (!is_kernel("5.4") && !is_kernel("5.14")) {
        return is_kernel("4.18") ? -ENOSYS : -EPERM;
    }
    *(void **)&real = dlsym(RTLD_NEXT, "io_uring_queue_init_params");
    return params->flags != 0 ? -EINVAL : real(entries, ring, params);
}

void *io_uring_get_probe_ring(void *ring)
{
    void *(*real)(void *);

    *(void **)&real = dlsym(RTLD_NEXT, "io_uring_get_probe_ring");
    return is_kernel("5.4") ? NULL : real(ring);
}
