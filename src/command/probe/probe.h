/* cairn-probe: the MPI program with which `cairn check` tries every host (site/protocol.h). One
 * rank of each host takes part. They take the same steps, and meet in probe_exchange.
 *
 *   main.c      the steps, of which those that may hang on a file system are last
 *   exchange.c  the meetings, and all output
 *   hosts.c     processors and ports
 *   devices.c   the versions of the software, network cards and GPUs
 *   files.c     what hosts see of each other's files
 *   lock.c      the lease, and the rename that it rests on
 *   speed.c     free space and speed
 *   trial/      the job that is killed and restored */
#ifndef CAIRN_PROBE_PROBE_H
#define CAIRN_PROBE_PROBE_H

#include "command/site/local.h"
#include "command/site/protocol.h"
#include "foundation/os/host.h"

#include <mpi.h>

#define PROBE_POLL_SECONDS  0.002
#define PROBE_RETRY_SECONDS 0.05 /* of what asks a file system */

typedef struct probe {
    const char *dir; /* NULL: there is none */
    unsigned modes;
    uint64_t wanted; /* --memory, or 0 */
    double timeout;

    char name[CAIRN_HOST_NAME_BYTES];
    char libfabric[32]; /* its name and release, or "" */
    uint32_t lacking;   /* features of the kernel */
    MPI_Comm hosts;
    int self, count;
    int *ranks; /* of each host in MPI_COMM_WORLD; NULL while `hosts` is that */
    /* These are reported, and emptied, by the next exchange. */
    json_t *results, *facts;
} probe;

/* --- exchange.c --- */
/* Prints and frees a line. */
void probe_print(json_t *line);
void probe_step(const probe *p, const char *topic);
/* Takes over `value`, and returns an array with that of each host. If a host does not arrive in
 * time, the first one reports that and ends all. */
json_t *probe_exchange(probe *p, json_t *value);
/* An exchange that returns whether `holds` is true on all hosts. */
bool probe_agree(probe *p, bool holds);

/* --- the steps --- */
/* Asks cairn-fabric at this path. Call it before MPI_Init, since it starts a process. */
void probe_find_libfabric(probe *p, const char *program);
void probe_devices(probe *p);
void probe_processors(probe *p);
void probe_ports(probe *p);
/* Returns whether all hosts can write the same directory, which the following steps need. */
bool probe_directory(probe *p);
void probe_visibility(probe *p);
void probe_lock(probe *p);
void probe_space_and_speed(probe *p);

#endif
