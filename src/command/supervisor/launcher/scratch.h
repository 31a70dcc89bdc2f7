/* Directories for the launcher's own files during a launch on one host. A killed mpirun leaves its
 * sockets and shared memory behind, so they are put where the supervisor can remove them:
 * BASE/cairn-mpi-RUN. The supervisor and the launcher, which may outlive it briefly, hold a lock on
 * each directory. If both are killed, the next supervisor on this host removes the directory. */
#ifndef CAIRN_SUPERVISOR_LAUNCHER_SCRATCH_H
#define CAIRN_SUPERVISOR_LAUNCHER_SCRATCH_H

#include "foundation/base/limits.h"

#include <stdbool.h>

typedef struct cairn_scratch_directory {
    char path[61]; /* it will contain sockets, whose paths are limited */
    int lock;      /* -1: there is no directory, and the launcher uses its default */
} cairn_scratch_directory;

typedef struct cairn_scratch {
    cairn_scratch_directory session;       /* in TMPDIR, or for a job script in /tmp */
    cairn_scratch_directory shared_memory; /* in /dev/shm */
} cairn_scratch;

#define CAIRN_SCRATCH_NONE ((cairn_scratch){.session.lock = -1, .shared_memory.lock = -1})

/* `is_for_script`: the launch is that of a job script, or of one of its steps. */
void cairn_scratch_create(cairn_scratch *scratch, const char *run_id, bool is_for_script);
void cairn_scratch_remove(cairn_scratch *scratch);
/* Where a step on several hosts has its session directories. The launcher creates this directory on
 * each host, and empties it. */
const char *cairn_scratch_of_user(char path[CAIRN_PATH_BYTES]);

/* Chooses the path of another such directory. A later launch removes it unless it is locked. */
bool cairn_scratch_new_name(char path[CAIRN_PATH_BYTES]);

#endif
