/* Flux. Cairn does not know its jobs, and leaves their hosts to mpirun. */
#include "foundation/scheduler/scheduler.h"

const cairn_scheduler cairn_flux = {
    .name = "Flux",
    .seen_by_mpi = {"FLUX_"},
    .refused_launchers = {"flux run"},
};
