#include "foundation/os/rank/launcher_numbers.h"

#include "foundation/base/array.h"
#include "foundation/base/parse.h"
#include "foundation/os/proc.h"

#include <stdlib.h>

typedef struct variables {
    const char *sign; /* only this launcher sets it */
    const char *rank, *count, *local_rank, *local_count;
    bool by_srun;
} variables;

/* Slurm comes last: the daemons of the others are tasks of a step, whose variables their ranks
 * inherit. A batch script has SLURM_NTASKS, but is in no step. */
static const variables launchers[] = {
    {"OMPI_COMM_WORLD_SIZE", "OMPI_COMM_WORLD_RANK", "OMPI_COMM_WORLD_SIZE", "OMPI_COMM_WORLD_LOCAL_RANK",
     "OMPI_COMM_WORLD_LOCAL_SIZE", false},
    {"MPI_LOCALRANKID", "PMI_RANK", "PMI_SIZE", "MPI_LOCALRANKID", "MPI_LOCALNRANKS", false},
    {"SLURM_STEP_ID", "SLURM_PROCID", "SLURM_STEP_NUM_TASKS", "SLURM_LOCALID", NULL, true},
};

static uint32_t number_in(const char *name)
{
    uint32_t number = 0;

    (void)cairn_parse_u32(name != NULL ? getenv(name) : NULL, 0, UINT32_MAX, &number);
    return number;
}

cairn_launcher_numbers cairn_launcher_numbers_read(void)
{
    for (const variables *at = launchers; at < launchers + CAIRN_COUNT_OF(launchers); at++) {
        if (getenv(at->sign) != NULL) {
            return (cairn_launcher_numbers){.rank = number_in(at->rank),
                                            .count = number_in(at->count),
                                            .local_rank = number_in(at->local_rank),
                                            .local_count = number_in(at->local_count),
                                            .by_srun = at->by_srun && number_in(at->count) > 0};
        }
    }
    return (cairn_launcher_numbers){0};
}

bool cairn_launcher_rank_of(int64_t pid, uint32_t *rank)
{
    char text[16];

    for (const variables *at = launchers; !at->by_srun; at++) {
        if (cairn_proc_getenv(pid, at->rank, text, sizeof text) && cairn_proc_has_env(pid, at->sign, NULL)) {
            return cairn_parse_u32(text, 0, UINT32_MAX, rank);
        }
    }
    return false;
}
