#include "rank/channel/launched.h"

#include "foundation/base/parse.h"
#include "foundation/rundir/config.h"

#include <stdlib.h>
#include <unistd.h>

#define CROWDED_RANKS_A_CORE 8

/* 0: it is not there, or no number. */
static uint32_t number_in(const char *name)
{
    uint32_t number = 0;

    (void)cairn_parse_u32(getenv(name), 0, UINT32_MAX, &number);
    return number;
}

/* mpirun's word comes before Slurm's: its daemons are tasks of a step of their own, and what they
 * start inherits that. A batch script has SLURM_NTASKS, but is in no step that srun has made. */
cairn_launched cairn_launched_read(void)
{
    cairn_launched launched = {.count = number_in("OMPI_COMM_WORLD_SIZE"), .rank = number_in("OMPI_COMM_WORLD_RANK")};

    if (launched.count == 0 && getenv("SLURM_STEP_ID") != NULL) {
        launched.count = number_in("SLURM_STEP_NUM_TASKS");
        launched.rank = number_in("SLURM_PROCID");
        launched.by_srun = launched.count > 0;
    }
    const uint32_t ranks = (uint32_t)cairn_config_number(CONFIG_RANKS, 0);

    launched.count = ranks > 0 ? ranks : launched.count;
    return launched;
}

cairn_status cairn_launched_check(const cairn_launched *launched, uint32_t count, cairn_error *error)
{
    if (count >= launched->count) {
        return CAIRN_OK;
    }
    return cairn_fail(error, CAIRN_E_STATE,
                      "%u ranks were launched, but this one's MPI has only %u: they do not find each other, and each "
                      "would do the whole job. %s",
                      launched->count, count,
                      launched->by_srun
                          ? "Start it by `srun --mpi=pmix` (`srun --mpi=list` says whether there is one), or by mpirun"
                          : "Is mpirun of the same MPI as the one that the job was built with?");
}

bool cairn_launched_is_crowded(void)
{
    return number_in("OMPI_COMM_WORLD_LOCAL_SIZE") >= CROWDED_RANKS_A_CORE * sysconf(_SC_NPROCESSORS_ONLN);
}
