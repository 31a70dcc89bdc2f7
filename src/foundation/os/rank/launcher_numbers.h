/* The numbers that a launcher puts into the environment of each rank. */
#ifndef CAIRN_OS_RANK_LAUNCHER_NUMBERS_H
#define CAIRN_OS_RANK_LAUNCHER_NUMBERS_H

#include <stdbool.h>
#include <stdint.h>

/* A number that the launcher has not set is 0. */
typedef struct cairn_launcher_numbers {
    uint32_t rank, count;
    uint32_t local_rank, local_count; /* on this host */
    bool by_srun;
} cairn_launcher_numbers;

/* Knows Open MPI's mpirun, Hydra and srun. */
cairn_launcher_numbers cairn_launcher_numbers_read(void);

/* The rank of another process on this host, by its environment. Knows mpirun and Hydra. */
bool cairn_launcher_rank_of(int64_t pid, uint32_t *rank);

#endif
