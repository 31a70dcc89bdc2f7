/* Directories for the launcher's own files during a launch on one host. A killed mpirun leaves its
 * sockets and shared memory behind, so they are put where the supervisor can remove them:
 * BASE/cairn-mpi-RUN. The supervisor and the launcher, which may outlive it briefly, hold a lock on
 * each directory. If both are killed, the next supervisor on this host removes the directory. */
#ifndef CAIRN_SUPERVISOR_LAUNCHER_SCRATCH_H
#define CAIRN_SUPERVISOR_LAUNCHER_SCRATCH_H

typedef struct cairn_scratch_directory {
    char path[61]; /* it will contain sockets, whose paths are limited */
    int lock;      /* -1: there is no directory, and the launcher uses its default */
} cairn_scratch_directory;

typedef struct cairn_scratch {
    cairn_scratch_directory session;       /* in TMPDIR */
    cairn_scratch_directory shared_memory; /* in /dev/shm */
} cairn_scratch;

#define CAIRN_SCRATCH_NONE ((cairn_scratch){.session.lock = -1, .shared_memory.lock = -1})

void cairn_scratch_create(cairn_scratch *scratch, const char *run_id);
void cairn_scratch_remove(cairn_scratch *scratch);

#endif
