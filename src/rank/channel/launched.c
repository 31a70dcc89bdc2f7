#include "rank/channel/launched.h"

#include "foundation/rundir/config.h"

#include <unistd.h>

#define CROWDED_RANKS_A_CORE 8

cairn_launched cairn_launched_read(void)
{
    cairn_launched launched = cairn_launcher_numbers_read();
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
                          ? "Start it by `srun --mpi=pmix` for Open MPI or `srun --mpi=pmi2` for MPICH (`srun "
                            "--mpi=list` shows the plugins), or by mpirun"
                          : "Is mpirun of the same MPI as the one that the job was built with?");
}

bool cairn_launched_is_crowded(void)
{
    return cairn_launcher_numbers_read().local_count >= CROWDED_RANKS_A_CORE * sysconf(_SC_NPROCESSORS_ONLN);
}
