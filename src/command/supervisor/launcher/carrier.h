/* The carrier is the MPI that this Cairn was built with: Open MPI, or one of MPICH's family. It
 * moves the ranks' messages, so its launcher starts them. */
#ifndef CAIRN_SUPERVISOR_LAUNCHER_CARRIER_H
#define CAIRN_SUPERVISOR_LAUNCHER_CARRIER_H

#include "command/supervisor/launcher/launcher.h"

#include <string.h>

#define CAIRN_CARRIER_OPEN_MPI "Open MPI"
#define CAIRN_CARRIER_MPICH    "MPICH"

typedef struct cairn_carrier_mpi {
    const char *family; /* one of the two names above; it is stored in DIR */
    bool is_mpich;
    bool tolerates_failures;     /* its ranks can continue without a failed one */
    const char *hydra;           /* the path of its mpiexec when Cairn was built; "": it has none */
    const char *prefix;          /* relative to `cairn`, if it comes with Cairn (openmpi/archive.h); or NULL */
    const char *srun_plugins[3]; /* of `srun --mpi`, the best first; ends with NULL */
    const char *network_advice;  /* how to choose the network between the hosts */
} cairn_carrier_mpi;

extern const cairn_carrier_mpi cairn_carrier;

static inline const cairn_launcher *cairn_carrier_mpirun(void)
{
    return cairn_carrier.is_mpich ? &cairn_hydra : &cairn_mpirun;
}

/* By the word of --launcher. */
static inline const cairn_launcher *cairn_launcher_named(const char *name)
{
    return strcmp(name, cairn_srun.name) == 0 ? &cairn_srun : cairn_carrier_mpirun();
}

/* That is mpirun, unless the carrier has none, as Cray's. */
static inline const cairn_launcher *cairn_default_launcher(void)
{
    return cairn_carrier.is_mpich && cairn_carrier.hydra[0] == '\0' ? &cairn_srun : cairn_carrier_mpirun();
}

/* CAIRN_E_INVALID, with the reason, if the options need ranks that outlive a failed one and the
 * carrier cannot provide that. */
cairn_status cairn_carrier_check(const cairn_run_options *options, cairn_error *error);

#endif
