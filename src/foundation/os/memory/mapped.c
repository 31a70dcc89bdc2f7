/* The signal's handler knows the mappings by a table of a few places, which it reads without a lock: a mapping is in it before
 * anybody reads from it, and until nobody does. */
#include "foundation/os/memory/mapped.h"

#include <errno.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stddef.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

enum { PLACES = 16 };

struct cairn_mapped {
    atomic_bool taken, broken;
    _Atomic(char *) data; /* NULL: none yet */
    size_t bytes;         /* whole pages */
    uint64_t file_bytes;
};

/* A handler has no other way to anything. */
static cairn_mapped places[PLACES];
static struct sigaction before;
static pthread_once_t once = PTHREAD_ONCE_INIT;

/* From the page of `at` on. */
static bool fill_with_zeros(cairn_mapped *m, const char *at)
{
    char *data = atomic_load(&m->data);
    size_t page = (size_t)sysconf(_SC_PAGESIZE);

    if (data == NULL || (uintptr_t)at < (uintptr_t)data || (uintptr_t)at - (uintptr_t)data >= m->bytes) {
        return false;
    }
    size_t from = ((uintptr_t)at - (uintptr_t)data) / page * page;
    atomic_store(&m->broken, true);
    return mmap(data + from, m->bytes - from, PROT_READ, MAP_PRIVATE | MAP_ANONYMOUS | MAP_FIXED, -1, 0) != MAP_FAILED;
}

static void on_bus_error(int signal_number, siginfo_t *about, void *context)
{
    int error = errno;
    bool ours = false;

    for (int i = 0; i < PLACES && !ours && about->si_code > 0; i++) { /* else somebody has sent it */
        ours = fill_with_zeros(&places[i], about->si_addr);
    }
    errno = error;
    if (ours) {
        return;
    }
    if ((before.sa_flags & SA_SIGINFO) != 0) {
        before.sa_sigaction(signal_number, about, context);
    } else if (before.sa_handler != SIG_DFL && before.sa_handler != SIG_IGN) {
        before.sa_handler(signal_number);
    } else if (before.sa_handler == SIG_DFL || about->si_code > 0) {
        (void)signal(signal_number, SIG_DFL);
        (void)raise(signal_number); /* when this one returns */
    }
}

static void take_signal(void)
{
    struct sigaction action = {.sa_sigaction = on_bus_error, .sa_flags = SA_SIGINFO | SA_RESTART | SA_ONSTACK};

    (void)sigaction(SIGBUS, &action, &before);
}

cairn_mapped *cairn_mapped_open(int fd, uint64_t bytes)
{
    size_t page = (size_t)sysconf(_SC_PAGESIZE);
    cairn_mapped *m = NULL;
    void *data;

    if (bytes == 0 || bytes > SIZE_MAX / 2) {
        return NULL;
    }
    (void)pthread_once(&once, take_signal);
    for (int i = 0; i < PLACES && m == NULL; i++) {
        m = atomic_exchange(&places[i].taken, true) ? NULL : &places[i];
    }
    if (m == NULL) {
        return NULL;
    }
    m->file_bytes = bytes;
    m->bytes = ((size_t)bytes + page - 1) / page * page;
    data = mmap(NULL, m->bytes, PROT_READ, MAP_SHARED, fd, 0);
    if (data == MAP_FAILED) {
        atomic_store(&m->taken, false);
        return NULL;
    }
    (void)madvise(data, m->bytes, MADV_HUGEPAGE); /* what is not in memory yet comes in large pages */
    atomic_store(&m->broken, false);
    atomic_store(&m->data, data);
    return m;
}

void cairn_mapped_close(cairn_mapped *m)
{
    if (m != NULL) {
        (void)munmap(atomic_exchange(&m->data, NULL), m->bytes);
        atomic_store(&m->taken, false);
    }
}

const char *cairn_mapped_data(const cairn_mapped *m)
{
    return atomic_load(&m->data);
}

bool cairn_mapped_is_whole(const cairn_mapped *m, int fd)
{
    struct stat about;

    return !atomic_load(&m->broken) && fstat(fd, &about) == 0 && (uint64_t)about.st_size >= m->file_bytes;
}
