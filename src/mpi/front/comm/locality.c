/* MPI_Comm_split_type, with the standard's type and Open MPI's own.
 *
 * Ranks share a socket, a cache or a core if each of them may run only on CPUs of that one. A rank
 * that may run on several is alone. The kernel describes the CPUs in /sys. */
#include "foundation/base/parse.h"
#include "foundation/os/file.h"
#include "foundation/os/host.h"
#include "mpi/front/coll/collective.h"
#include "mpi/front/comm/communicator.h"

#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define CPU_DIRECTORY  "/sys/devices/system/cpu"
#define MAX_CPUS       16384
#define MAX_CACHES     8    /* of one CPU */
#define MAX_NUMA_NODES 1024 /* Linux has no more */
#define NO_DOMAIN      (-1)

/* Ranks with equal locations belong together. */
typedef struct location {
    uint64_t host;
    int64_t domain; /* a number for the socket, cache or core within the host */
} location;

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

static void locate(locality type, location *own)
{
    *own = (location){0};
    if (type != LOCALITY_CLUSTER) {
        own->host = cairn_place_host();
    }
    if (type >= LOCALITY_HWTHREAD && type <= LOCALITY_NUMA) {
        const int domain = domain_of_rank(type);

        own->domain = domain == NO_DOMAIN ? -1 - (int)back_rank() : domain;
    }
}

/* The first rank of `all` that has this rank's location. Collective. */
static int first_neighbour(communicator *all, locality type)
{
    location *locations = memory_alloc((size_t)all->size * sizeof *locations);
    location own;
    int first = 0;

    locate(type, &own);
    collective_tell(all, (const int *)(const void *)&own, sizeof own / sizeof(int), (int *)(void *)locations);
    while (memcmp(&locations[first], &locations[all->rank], sizeof own) != 0) {
        first++;
    }
    free(locations);
    return first;
}

int MPI_Comm_split_type(MPI_Comm handle, int type, int key, MPI_Info info, MPI_Comm *out)
{
    ENTER;
    communicator *comm = communicator_of(handle, "MPI_Comm_split_type");
    const locality shared = type == MPI_UNDEFINED ? LOCALITY_UNDEFINED : abi_locality(type);
    communicator *all;
    int color;

    (void)info;
    if (comm == NULL) {
        return MPI_ERR_COMM;
    }
    if (shared == LOCALITY_INVALID) {
        return communicator_error(comm, MPI_ERR_ARG, "MPI_Comm_split_type");
    }
    all = comm->local == NULL ? comm : inter_both(comm, &(int){0});
    color = first_neighbour(all, shared);
    if (all != comm) {
        communicator_forget(all);
    }
    return MPI_Comm_split(handle, type == MPI_UNDEFINED ? MPI_UNDEFINED : color, key, out);
}
