/* Tells a program that computes from one that only waits. `cairn sbatch` ends a job in which
 * neither the script nor any step creates RUNDIR_COMPUTED for several starts. */
#ifndef CAIRN_COMPANION_EFFORT_H
#define CAIRN_COMPANION_EFFORT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

/* Starts as all zeros, with each start or restore of the program. */
typedef struct effort {
    uint64_t samples;
    double seen, used; /* processor seconds: of the processes in the last sample, and since the first */
    bool is_recorded;
} effort;

/* Call it once a second, with the program's processes. */
void effort_sample(effort *own, const char *dir, const pid_t *pids, size_t count);

#endif
