/* The commands that start a container. The agent uses this too, and links no module. */
#ifndef CAIRN_OS_RANK_CONTAINER_RUNTIME_H
#define CAIRN_OS_RANK_CONTAINER_RUNTIME_H

#include "foundation/base/array.h"

#include <stdbool.h>
#include <string.h>

#define CAIRN_CONTAINER_TOOL "cairn-container" /* src/transparent/container */

/* `name` has no directory. */
static inline bool cairn_is_container_runtime(const char *name)
{
    static const char *const runtimes[] = {"apptainer", "singularity", "bwrap",  "ch-run",
                                           "enroot",    "shifter",     "podman", "docker"};
    bool found = false;

    for (size_t i = 0; i < CAIRN_COUNT_OF(runtimes); i++) {
        found = found || strcmp(name, runtimes[i]) == 0;
    }
    return found;
}

#endif
