/* Open MPI as a lone process. It must have nothing that an image cannot hold: no daemon, socket,
 * device, shared memory or session directory. The environment tells it so, and only while it
 * starts, so that neither a wrapper script's settings change that nor the program's children
 * inherit it.
 *
 * The functions are inline, because libcairn-serial.so links nothing of Cairn. */
#ifndef CAIRN_SERIAL_LONE_SETTINGS_H
#define CAIRN_SERIAL_LONE_SETTINGS_H

#include <stdbool.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define LONE_SHARED_WINDOWS "OMPI_MCA_osc=sm"
#define LONE_ALL_WINDOWS    "OMPI_MCA_osc=^ucx"

static const char *const lone_settings[] = {
    "OMPI_MCA_ess_singleton_isolated=1",
    "OMPI_MCA_orte_create_session_dirs=0",
    "OMPI_MCA_pml=ob1",
    "OMPI_MCA_btl=self",
    "OMPI_MCA_coll=self,basic,libnbc",
    "OMPI_MCA_shmem=mmap",
    "OMPI_MCA_sharedfp=^sm",
    "OMPI_MCA_accelerator=null",
    "HWLOC_COMPONENTS=-gl,-opencl,-cuda,-nvml,-rsmi,-levelzero,-pci,-linux:pci,-linux:io",
    NULL};

/* Programs read these, but Open MPI would conclude from them that it has a launcher. The last one
 * keeps it from starting without libcairn-remote.so (companion/relay/environment.c). */
static const char *const lone_hidden[] = {
    "SLURM_", "FLUX_", "JSM_", "ALPS_", "PMI_", "OMPI_COMM_WORLD_", "OMPI_MCA_osc=", "OMPI_MCA_allocator=", NULL};

static inline bool lone_is_in_the_way(const char *variable)
{
    bool found = false;

    for (const char *const *setting = lone_settings; *setting != NULL; setting++) {
        found = found || strncmp(variable, *setting, strcspn(*setting, "=") + 1) == 0;
    }
    for (const char *const *prefix = lone_hidden; *prefix != NULL; prefix++) {
        found = found || strncmp(variable, *prefix, strlen(*prefix)) == 0;
    }
    return found;
}

static inline bool lone_remove(const char *variable)
{
    char *name = strndup(variable, strcspn(variable, "="));
    const bool is_removed = name != NULL && unsetenv(name) == 0;

    free(name);
    return is_removed;
}

/* `windows` is one of the LONE_*_WINDOWS. Returns the variables that it has removed, for
 * lone_settings_undo, or NULL without memory. */
static inline char **lone_settings_apply(const char *windows)
{
    size_t count = 0;

    while (environ != NULL && environ[count] != NULL) {
        count++;
    }
    char **removed = (char **)calloc(count + 1, sizeof *removed);
    bool is_set = removed != NULL;

    for (size_t i = 0, found = 0; is_set && i < count; i++) {
        if (lone_is_in_the_way(environ[i])) {
            removed[found++] = environ[i];
        }
    }
    for (size_t i = 0; is_set && removed[i] != NULL; i++) {
        is_set = lone_remove(removed[i]);
    }
    for (const char *const *setting = lone_settings; is_set && *setting != NULL; setting++) {
        is_set = putenv((char *)(uintptr_t)*setting) == 0;
    }
    if (!is_set || putenv((char *)(uintptr_t)windows) != 0) {
        free((void *)removed);
        return NULL;
    }
    return removed;
}

/* Returns false without memory. */
static inline bool lone_settings_undo(char **removed)
{
    bool is_undone = lone_remove(LONE_ALL_WINDOWS);

    for (const char *const *setting = lone_settings; *setting != NULL; setting++) {
        is_undone = lone_remove(*setting) && is_undone;
    }
    for (size_t i = 0; removed[i] != NULL; i++) {
        is_undone = putenv(removed[i]) == 0 && is_undone;
    }
    free((void *)removed);
    return is_undone;
}

#endif
