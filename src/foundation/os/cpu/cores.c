#include "foundation/os/cpu/cores.h"

#include "foundation/os/host.h"

#include <hwloc.h>
#include <stdbool.h>
#include <stdlib.h>

#define PLUGINS_PATH "HWLOC_PLUGINS_PATH"

/* The plugins find only devices, and take far longer to load than the cores take to count. */
static bool init_without_plugins(hwloc_topology_t *topology)
{
    const bool hide = getenv(PLUGINS_PATH) == NULL && setenv(PLUGINS_PATH, "", 0) == 0;
    const bool ready = hwloc_topology_init(topology) == 0;

    if (hide) {
        (void)unsetenv(PLUGINS_PATH);
    }
    return ready;
}

static uint32_t count_cores(hwloc_topology_t topology)
{
    const int depth = hwloc_get_type_or_below_depth(topology, HWLOC_OBJ_CORE);
    hwloc_bitmap_t allowed = hwloc_bitmap_alloc();
    uint32_t count = 0;

    if (allowed != NULL && hwloc_get_cpubind(topology, allowed, HWLOC_CPUBIND_THREAD) == 0) {
        for (hwloc_obj_t core = NULL; (core = hwloc_get_next_obj_by_depth(topology, depth, core)) != NULL;) {
            count += hwloc_bitmap_intersects(core->cpuset, allowed) != 0;
        }
    }
    hwloc_bitmap_free(allowed);
    return count;
}

uint32_t cairn_cpu_cores(void)
{
    hwloc_topology_t topology;
    uint32_t count = 0;

    if (init_without_plugins(&topology)) {
#if HWLOC_API_VERSION >= 0x00020100
        (void)hwloc_topology_set_all_types_filter(topology, HWLOC_TYPE_FILTER_KEEP_NONE);
        (void)hwloc_topology_set_type_filter(topology, HWLOC_OBJ_CORE, HWLOC_TYPE_FILTER_KEEP_ALL);
        /* That component moves the process to every CPU in turn, and adds nothing to what Linux reports. */
        (void)hwloc_topology_set_components(topology, HWLOC_TOPOLOGY_COMPONENTS_FLAG_BLACKLIST, "x86");
#endif
        count = hwloc_topology_load(topology) == 0 ? count_cores(topology) : 0;
        hwloc_topology_destroy(topology);
    }
    return count > 0 ? count : cairn_host_threads();
}
