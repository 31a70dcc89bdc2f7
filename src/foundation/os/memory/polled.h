/* A limit that a batch system enforces by adding up the resident memory of a job's processes from
 * time to time, and killing the job if that is too much. No file of the kernel shows it. */
#ifndef CAIRN_OS_MEMORY_POLLED_H
#define CAIRN_OS_MEMORY_POLLED_H

#include "foundation/os/memory/available.h"

/* The limit in bytes: RLIMIT_RSS, by which Slurm tells it, or else `of_job` unless that is 0.
 * Returns 0 if there is none, or if a control group enforces it. */
uint64_t cairn_polled_limit(uint64_t of_job);
/* Adds such a limit to the bounds. It counts this user's processes whose RLIMIT_RSS is no higher
 * than this one's. They may include those of other jobs, so what is left may be too little. */
void cairn_polled_add_bound(cairn_memory_bounds *bounds, uint64_t limit);

#endif
