/* The program's own Open MPI, for datatypes, attributes and files. It must have nothing that an
 * image cannot hold: no daemon, socket, device, shared memory or session directory. components.c
 * limits Open MPI itself. Libraries that the program may use too are told by the environment, and
 * only while it starts, so that neither a wrapper script's settings change that nor the program's
 * children inherit it. */
#include "transparent/remote/remote.h"

#include "foundation/base/array.h"
#include "foundation/base/text.h"

#include <mpi.h>
#include <unistd.h>

/* hwloc is to load no plugin, and to read only what the kernel tells of cores and memory. */
static const char *const settings[] = {"HWLOC_PLUGINS_PATH=/dev/null",
                                       "HWLOC_COMPONENTS=-linux:pci,-linux:io,linux,stop"};

/* Programs read these, but Open MPI would conclude from them that it has a launcher. Release 5
 * insists on epoll, which a launch by 4.1 may have turned off. */
static const char *const hidden[] = {"SLURM_", "FLUX_", "JSM_", "ALPS_", "PMI_", "OMPI_COMM_WORLD_", "EVENT_NO"};

static bool is_in_the_way(const char *variable)
{
    bool is_found = false;

    for (size_t i = 0; i < CAIRN_COUNT_OF(settings); i++) {
        is_found = is_found || strncmp(variable, settings[i], strcspn(settings[i], "=") + 1) == 0;
    }
    for (size_t i = 0; i < CAIRN_COUNT_OF(hidden); i++) {
        is_found = is_found || cairn_starts_with(variable, hidden[i]);
    }
    return is_found;
}

static void remove_variable(const char *variable)
{
    char *const name = strndup(variable, strcspn(variable, "="));

    memory_require(name != NULL && unsetenv(name) == 0);
    free(name);
}

/* Returns the variables that it has removed, with a NULL at their end. */
static char **apply_settings(void)
{
    size_t count = 0;

    while (environ != NULL && environ[count] != NULL) {
        count++;
    }
    char **const removed = (char **)memory_zeroed((count + 1) * sizeof *removed);

    for (size_t i = 0, found = 0; i < count; i++) {
        if (is_in_the_way(environ[i])) {
            removed[found++] = environ[i];
        }
    }
    for (size_t i = 0; removed[i] != NULL; i++) {
        remove_variable(removed[i]);
    }
    for (size_t i = 0; i < CAIRN_COUNT_OF(settings); i++) {
        memory_require(putenv((char *)(uintptr_t)settings[i]) == 0);
    }
    return removed;
}

static void undo_settings(char **removed)
{
    for (size_t i = 0; i < CAIRN_COUNT_OF(settings); i++) {
        remove_variable(settings[i]);
    }
    for (size_t i = 0; removed[i] != NULL; i++) {
        memory_require(putenv(removed[i]) == 0);
    }
    free((void *)removed);
}

void lone_begin(int *argc, char ***argv, bool threads)
{
    char **const removed = apply_settings();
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
