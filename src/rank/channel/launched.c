#include "rank/channel/launched.h"

#include "foundation/os/rank/relocations.h"
#include "foundation/os/rank/symbols.h"
#include "foundation/os/time.h"
#include "foundation/rundir/config.h"

#include <dlfcn.h>
#include <math.h>
#include <string.h>
#include <unistd.h>

#define CROWDED_RANKS_A_CORE 8
#define WAKE_UPS_A_CORE      1000.0
#define PAUSE_MAX_SECONDS    0.2

static double mpi_pause;

/* Only the fronts of transparent/chooser/front.h have this function. */
bool cairn_launched_is_saved_whole(void)
{
    return dlsym(RTLD_DEFAULT, "cairn_front_lacks") != nullptr;
}

bool cairn_launched_may_share_memory(void)
{
    return !cairn_config_equals(CONFIG_SHARED_MEMORY, "0") && !cairn_launched_is_saved_whole();
}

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

double cairn_launched_crowded_pause(void)
{
    const double ranks_a_core = cairn_launcher_numbers_read().local_count / (double)sysconf(_SC_NPROCESSORS_ONLN);

    return ranks_a_core >= CROWDED_RANKS_A_CORE ? fmin(ranks_a_core / WAKE_UPS_A_CORE, PAUSE_MAX_SECONDS) : 0;
}

static int sleep_longer(useconds_t microseconds)
{
    cairn_sleep(fmax(microseconds / 1e6, mpi_pause));
    return 0;
}

static void *choose_sleep(const char *name, const ElfW(Sym) * symbol, const uintptr_t *entry, void *context)
{
    (void)symbol;
    (void)entry;
    (void)context;
    return strcmp(name, "usleep") == 0 ? (void *)(uintptr_t)sleep_longer : NULL;
}

static int calm_library(struct dl_phdr_info *library, size_t size, void *context)
{
    const cairn_symbols symbols = cairn_symbols_of(library);

    (void)size;
    if (cairn_symbols_find(&symbols, "ompi_mpi_init") != NULL) {
        cairn_relocations_rebind(library, choose_sleep, context);
    }
    return 0;
}

void cairn_launched_calm_mpi(void)
{
    mpi_pause = cairn_launched_crowded_pause();
    if (mpi_pause > 0) {
        (void)dl_iterate_phdr(calm_library, NULL);
    }
}
