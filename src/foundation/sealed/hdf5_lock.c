#include "foundation/sealed/hdf5_lock.h"

#include "foundation/arch/core.h"

#include <hdf5.h>
#include <pthread.h>
#include <stdint.h>

static pthread_once_t once = PTHREAD_ONCE_INIT;
static bool for_threads;
/* Who comes first goes in first: a thread that asks HDF5 again and again would else keep the others
 * out. */
static struct {
    pthread_mutex_t mutex;
    pthread_cond_t moved;
    uint64_t next, inside; /* numbers that threads draw when they come */
} door = {.mutex = PTHREAD_MUTEX_INITIALIZER, .moved = PTHREAD_COND_INITIALIZER};
static _Thread_local unsigned held; /* by this thread, and how often */

static void ask(void)
{
    hbool_t safe = false;

    for_threads = H5is_library_threadsafe(&safe) >= 0 && safe;
    cairn_registers_clean(); /* the job itself may have asked */
}

static void go_in(void)
{
    (void)pthread_mutex_lock(&door.mutex);
    uint64_t number = door.next++;
    while (number != door.inside) {
        (void)pthread_cond_wait(&door.moved, &door.mutex);
    }
    (void)pthread_mutex_unlock(&door.mutex);
}

static void go_out(void)
{
    (void)pthread_mutex_lock(&door.mutex);
    door.inside++;
    (void)pthread_cond_broadcast(&door.moved);
    (void)pthread_mutex_unlock(&door.mutex);
}

bool cairn_hdf5_is_for_threads(void)
{
    (void)pthread_once(&once, ask);
    return for_threads;
}

void cairn_hdf5_begin(void)
{
    if (!cairn_hdf5_is_for_threads() && held++ == 0) {
        go_in();
    }
}

void cairn_hdf5_end(void)
{
    if (!cairn_hdf5_is_for_threads() && --held == 0) {
        go_out();
    }
}

unsigned cairn_hdf5_pause(void)
{
    unsigned times = held;

    if (times > 0) {
        held = 0;
        go_out();
    }
    return times;
}

void cairn_hdf5_resume(unsigned times)
{
    if (times > 0) {
        go_in();
        held = times;
    }
}
