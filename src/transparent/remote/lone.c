/* Open MPI as a lone process. It must have nothing that an image cannot hold: no daemon, socket,
 * device, shared memory or session directory. The environment tells it so, and only while it
 * starts, so that neither a wrapper script's settings change that nor the program's children
 * inherit it. */
#include "transparent/remote/remote.h"

#include "foundation/base/text.h"

#include <mpi.h>
#include <unistd.h>

static const char *const settings[] = {
    "OMPI_MCA_ess_singleton_isolated=1",
    "OMPI_MCA_orte_create_session_dirs=0",
    "OMPI_MCA_pml=ob1",
    "OMPI_MCA_btl=self",
    "OMPI_MCA_osc=sm",
    "OMPI_MCA_coll=self,basic,libnbc",
    "OMPI_MCA_shmem=mmap",
    "OMPI_MCA_accelerator=null",
    "HWLOC_COMPONENTS=-gl,-opencl,-cuda,-nvml,-rsmi,-levelzero,-pci,-linux:pci,-linux:io",
};

/* Programs read these, but Open MPI would conclude from them that it has a launcher. The last one
 * keeps it from starting without this library (companion/relay/environment.c). */
static const char *const hidden[] = {"SLURM_", "FLUX_", "JSM_", "ALPS_", "OMPI_COMM_WORLD_", "OMPI_MCA_allocator="};

typedef struct variables {
    char **items;
    size_t count, capacity;
} variables;

static size_t name_length(const char *variable)
{
    return strcspn(variable, "=");
}

static bool is_in_the_way(const char *variable)
{
    for (size_t i = 0; i < CAIRN_COUNT_OF(settings); i++) {
        if (strncmp(variable, settings[i], name_length(settings[i]) + 1) == 0) {
            return true;
        }
    }
    for (size_t i = 0; i < CAIRN_COUNT_OF(hidden); i++) {
        if (cairn_starts_with(variable, hidden[i])) {
            return true;
        }
    }
    return false;
}

static void remove_variable(const char *variable)
{
    char *name = strndup(variable, name_length(variable));

    memory_require(name != NULL);
    (void)unsetenv(name);
    free(name);
}

/* Returns the variables that it has removed. */
static variables apply_settings(void)
{
    variables removed = {0};

    for (char **at = environ; at != NULL && *at != NULL; at++) {
        if (is_in_the_way(*at)) {
            memory_require(CAIRN_RESERVE(removed.items, removed.capacity, removed.count + 1));
            removed.items[removed.count++] = *at;
        }
    }
    for (size_t i = 0; i < removed.count; i++) {
        remove_variable(removed.items[i]);
    }
    for (size_t i = 0; i < CAIRN_COUNT_OF(settings); i++) {
        memory_require(putenv((char *)(uintptr_t)settings[i]) == 0);
    }
    return removed;
}

static void undo_settings(variables removed)
{
    for (size_t i = 0; i < CAIRN_COUNT_OF(settings); i++) {
        remove_variable(settings[i]);
    }
    for (size_t i = 0; i < removed.count; i++) {
        memory_require(putenv(removed.items[i]) == 0);
    }
    free((void *)removed.items);
}

void lone_begin(int *argc, char ***argv, bool threads)
{
    const variables removed = apply_settings();
    int provided = MPI_THREAD_SINGLE;
    const int code = PMPI_Init_thread(argc, argv, threads ? MPI_THREAD_MULTIPLE : MPI_THREAD_SERIALIZED, &provided);

    undo_settings(removed);
    if (code != MPI_SUCCESS) {
        remote_fail("MPI_Init: Open MPI does not start as a lone rank", 0);
    }
}

void lone_end(void)
{
    (void)PMPI_Finalize();
}
