/* Beginning and ending, the clock, the host, and memory. */
#include "foundation/base/parse.h"
#include "foundation/os/host.h"
#include "foundation/os/time.h"
#include "mpi/local/object/object.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static pthread_t main_thread;

void object_lock(void)
{
    (void)pthread_mutex_lock(&lock);
}

void object_unlock(void)
{
    (void)pthread_mutex_unlock(&lock);
}

int object_finish(int code, const char *call)
{
    object_unlock();
    return code == MPI_SUCCESS ? code : local_error(code, call);
}

void object_return_string(const char *text, char *out, int *length)
{
    if (*length > 0) {
        (void)snprintf(out, (size_t)*length, "%s", text);
    }
    *length = (int)strlen(text) + 1;
}

/* Only the front calls these three. It defines the program's functions of these names. */
// NOLINTNEXTLINE(readability-non-const-parameter): MPI's signature
int PMPI_Init_thread(int *argc, char ***argv, int required, int *provided)
{
    (void)argc;
    (void)argv;
    (void)required;
    main_thread = pthread_self();
    return PMPI_Query_thread(provided);
}

int PMPI_Query_thread(int *provided)
{
    *provided = MPI_THREAD_MULTIPLE;
    return MPI_SUCCESS;
}

int PMPI_Finalize(void)
{
    return MPI_SUCCESS;
}

LOCAL(Is_thread_main, int *flag)
{
    if (flag == NULL) {
        return local_error(MPI_ERR_ARG, LOCAL_CALL);
    }
    *flag = pthread_equal(pthread_self(), main_thread) != 0;
    return MPI_SUCCESS;
}

/* The agent continues this clock after a restore. */
LOCAL_AS(double, Wtime, void)
{
    return cairn_monotonic();
}

LOCAL_AS(double, Wtick, void)
{
    struct timespec tick = {.tv_nsec = 1};

    (void)clock_getres(CLOCK_MONOTONIC, &tick);
    return (double)tick.tv_sec + ((double)tick.tv_nsec * 1e-9);
}

LOCAL(Get_processor_name, char *name, int *length)
{
    if (name == NULL || length == NULL) {
        return local_error(MPI_ERR_ARG, LOCAL_CALL);
    }
    *length = (int)strlen(cairn_host_name(name));
    return MPI_SUCCESS;
}

/* The standard gives it a meaning only in a profiling library. */
LOCAL(Pcontrol, const int level, ...)
{
    (void)level;
    return MPI_SUCCESS;
}

/* ---------------------------------------------------------------- memory */

LOCAL(Alloc_mem, MPI_Aint size, MPI_Info info, void *out)
{
    size_t alignment = _Alignof(max_align_t);
    char hint[24];
    int has_hint = 0;

    if (size < 0 || out == NULL) {
        return local_error(MPI_ERR_ARG, LOCAL_CALL);
    }
    if (info != MPI_INFO_NULL) {
        const int code = PMPI_Info_get(info, "mpi_minimum_memory_alignment", sizeof hint - 1, hint, &has_hint);

        if (code != MPI_SUCCESS) {
            return code;
        }
    }
    const uint64_t wanted = has_hint ? cairn_leading_u64(hint, 0) : 0;

    if (wanted > alignment && (wanted & (wanted - 1)) == 0) {
        alignment = wanted;
    }
    if (posix_memalign((void **)out, alignment, size > 0 ? (size_t)size : 1) != 0) {
        return local_error(MPI_ERR_NO_MEM, LOCAL_CALL);
    }
    return MPI_SUCCESS;
}

LOCAL(Free_mem, void *memory)
{
    free(memory);
    return MPI_SUCCESS;
}
