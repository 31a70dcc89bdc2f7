/* MPI_Comm_split_type, with the standard's types and Open MPI's own.
 *
 * Ranks share a socket, a cache or a core if each of them may run only on CPUs of that one. A rank
 * that may run on several is alone with Open MPI's types, and in no communicator with those of
 * MPI 4. The kernel describes the CPUs in /sys. */
#include "foundation/base/parse.h"
#include "foundation/base/text.h"
#include "foundation/os/file.h"
#include "foundation/os/host.h"
#include "mpi/front/coll/collective.h"
#include "mpi/front/comm/communicator.h"
#include "mpi/front/large.h"

#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#define CPU_DIRECTORY  "/sys/devices/system/cpu"
#define MAX_CPUS       16384
#define MAX_CACHES     8    /* of one CPU */
#define MAX_NUMA_NODES 1024 /* Linux has no more */
#define NO_DOMAIN      (-1)

#define RESOURCE_KEY "mpi_hw_resource_type"
#define HINT_BYTES   256

/* What a rank asks for, and where it runs. */
typedef struct location {
    uint64_t host;
    int level;                  /* a locality; never LOCALITY_GUIDED */
    int domains[LOCALITY_HOST]; /* by locality: a number within the host, or NO_DOMAIN */
} location;

/* The first name of a locality is that of hwloc. */
static const struct {
    const char *name;
    locality level;
} resources[] = {{"Machine", LOCALITY_HOST},        {"mpi_shared_memory", LOCALITY_HOST},
                 {"host", LOCALITY_HOST},           {"NUMANode", LOCALITY_NUMA},
                 {"numa", LOCALITY_NUMA},           {"Package", LOCALITY_SOCKET},
                 {"socket", LOCALITY_SOCKET},       {"L3Cache", LOCALITY_L3CACHE},
                 {"L2Cache", LOCALITY_L2CACHE},     {"L1Cache", LOCALITY_L1CACHE},
                 {"Core", LOCALITY_CORE},           {"PU", LOCALITY_HWTHREAD},
                 {"hwthread", LOCALITY_HWTHREAD},   {"cluster", LOCALITY_CLUSTER},
                 {"mpi://WORLD", LOCALITY_CLUSTER}, {"mpi://SELF", LOCALITY_PROCESS}};

_Static_assert(sizeof(location) % sizeof(int) == 0, "a location is sent as ints");

/* The number at the start of a file about this CPU; for a list of CPUs that is the lowest one. */
static int read_number(int cpu, const char *name)
{
    char path[128];
    char text[32];

    (void)snprintf(path, sizeof path, CPU_DIRECTORY "/cpu%d/%s", cpu, name);
    return cairn_file_read_line(path, text, sizeof text) ? (int)cairn_leading_i64(text, NO_DOMAIN) : NO_DOMAIN;
}

static int cache_of(int cpu, int level)
{
    char name[64];

    for (int index = 0; index < MAX_CACHES; index++) {
        (void)snprintf(name, sizeof name, "cache/index%d/level", index);
        if (read_number(cpu, name) == level) {
            (void)snprintf(name, sizeof name, "cache/index%d/shared_cpu_list", index);
            return read_number(cpu, name);
        }
    }
    return NO_DOMAIN;
}

static int numa_node_of(int cpu)
{
    char path[128];

    for (int node = 0; node < MAX_NUMA_NODES; node++) {
        (void)snprintf(path, sizeof path, CPU_DIRECTORY "/cpu%d/node%d", cpu, node);
        if (access(path, F_OK) == 0) {
            return node;
        }
    }
    return 0; /* a kernel without NUMA */
}

static int domain_of_cpu(int cpu, locality type)
{
    switch (type) {
    case LOCALITY_HWTHREAD:
        return cpu;
    case LOCALITY_CORE:
        return read_number(cpu, "topology/thread_siblings_list");
    case LOCALITY_SOCKET:
        return read_number(cpu, "topology/core_siblings_list");
    case LOCALITY_NUMA:
        return numa_node_of(cpu);
    default:
        return cache_of(cpu, 1 + (int)(type - LOCALITY_L1CACHE));
    }
}

/* The domain that has all CPUs of this rank, or NO_DOMAIN. */
static int domain_of_rank(locality type)
{
    cpu_set_t allowed[MAX_CPUS / CPU_SETSIZE];
    int common = NO_DOMAIN;

    if (sched_getaffinity(0, sizeof allowed, allowed) != 0) {
        return NO_DOMAIN;
    }
    for (int cpu = 0; cpu < MAX_CPUS; cpu++) {
        if (CPU_ISSET_S((size_t)cpu, sizeof allowed, allowed)) {
            const int domain = domain_of_cpu(cpu, type);

            if (domain == NO_DOMAIN || (common != NO_DOMAIN && domain != common)) {
                return NO_DOMAIN;
            }
            common = domain;
        }
    }
    return common;
}

static const char *name_of(locality level)
{
    size_t i = 0;

    while (resources[i].level != level) {
        i++;
    }
    return resources[i].name;
}

static bool get_hint(MPI_Info info, const char *key, char value[HINT_BYTES])
{
    int is_set = 0;

    return info != MPI_INFO_NULL && PMPI_Info_get(info, key, HINT_BYTES - 1, value, &is_set) == MPI_SUCCESS && is_set;
}

static locality guided_by(MPI_Info info)
{
    char value[HINT_BYTES];

    if (get_hint(info, RESOURCE_KEY, value) || get_hint(info, "mpi_pset_name", value)) {
        const char *name = cairn_starts_with(value, "hwloc://") ? value + strlen("hwloc://") : value;

        for (size_t i = 0; i < CAIRN_COUNT_OF(resources); i++) {
            if (strcasecmp(name, resources[i].name) == 0) {
                return resources[i].level;
            }
        }
    }
    /* MPICH asks so for ranks that see one directory. Those of a host do. */
    return get_hint(info, "nbhd_common_dirname", value) && access(value, F_OK) == 0 ? LOCALITY_HOST
                                                                                    : LOCALITY_UNDEFINED;
}

static location locate(locality level, MPI_Info info)
{
    location own = {.host = cairn_place_host(), .level = (int)(level == LOCALITY_GUIDED ? guided_by(info) : level)};

    own.domains[LOCALITY_PROCESS] = (int)back_rank();
    for (int each = LOCALITY_HWTHREAD; each < LOCALITY_HOST; each++) {
        own.domains[each] =
            each == own.level || level == LOCALITY_UNGUIDED ? domain_of_rank((locality)each) : NO_DOMAIN;
    }
    return own;
}

static bool share(const location *a, const location *b, locality level)
{
    return level == LOCALITY_CLUSTER ||
           (a->host == b->host &&
            (level == LOCALITY_HOST || (a->domains[level] == b->domains[level] && a->domains[level] != NO_DOMAIN)));
}

/* The largest locality that has some of the ranks but not all, or LOCALITY_UNDEFINED. */
static locality dividing(const location *all, int count)
{
    for (locality level = LOCALITY_HOST; level >= LOCALITY_HWTHREAD; level--) {
        const location *first = NULL;
        bool is_divided = false;
        bool has_domain = false;

        for (const location *one = all; one < all + count; one++) {
            if (one->level == LOCALITY_UNGUIDED) {
                first = first == NULL ? one : first;
                is_divided = is_divided || (one != first && !share(one, first, level));
                has_domain = has_domain || share(one, one, level);
            }
        }
        if (is_divided && has_domain) {
            return level;
        }
    }
    return LOCALITY_UNDEFINED;
}

/* The color of this rank of `all`. Collective. */
static int color_of(communicator *all, locality level, MPI_Info info)
{
    location *locations = memory_alloc((size_t)all->size * sizeof *locations);
    const location own = locate(level, info);
    int color = level >= LOCALITY_PROCESS ? all->rank : MPI_UNDEFINED;

    collective_tell(all, (const int *)(const void *)&own, sizeof own / sizeof(int), (int *)(void *)locations);
    const locality chosen = level == LOCALITY_UNGUIDED ? dividing(locations, all->size) : (locality)own.level;

    for (int i = all->rank; i >= 0 && chosen != LOCALITY_UNDEFINED; i--) {
        color = locations[i].level == own.level && share(&locations[i], &own, chosen) ? i : color;
    }
    if (level == LOCALITY_UNGUIDED && color != MPI_UNDEFINED && info != MPI_INFO_NULL) {
        (void)PMPI_Info_set(info, RESOURCE_KEY, name_of(chosen));
    }
    free(locations);
    return color;
}

int MPI_Comm_split_type(MPI_Comm handle, int type, int key, MPI_Info info, MPI_Comm *out)
{
    ENTER;
    communicator *comm = communicator_of(handle, __func__);
    const locality level = type == MPI_UNDEFINED ? LOCALITY_UNDEFINED : abi_locality(type);

    if (comm == NULL) {
        return MPI_ERR_COMM;
    }
    if (level == LOCALITY_INVALID || out == NULL) {
        return communicator_error(comm, MPI_ERR_ARG, __func__);
    }
    communicator *all = comm->local == NULL ? comm : inter_both(comm, &(int){0});
    const int color = color_of(all, level, info);

    if (all != comm) {
        communicator_forget(all);
    }
    return MPI_Comm_split(handle, color, key, out);
}

/* For each resource, whether this rank is restricted to one instance of it. */
NEWER_FUNCTION(MPI_Get_hw_resource_info, MPI_Info *out)
{
    ENTER;
    const location own = locate(LOCALITY_UNGUIDED, MPI_INFO_NULL);
    int code = PMPI_Info_create(out);

    for (locality level = LOCALITY_HOST; level >= LOCALITY_HWTHREAD && code == MPI_SUCCESS; level--) {
        char key[32];

        (void)snprintf(key, sizeof key, "hwloc://%s", name_of(level));
        code = PMPI_Info_set(*out, key, share(&own, &own, level) ? "true" : "false");
    }
    return code;
}
