/* src/package/Carrier.cmake defines the macros that begin with CAIRN_BUILT_. */
#include "command/supervisor/launcher/carrier.h"

#include "foundation/base/fail.h"

#if CAIRN_BUILT_ON_MPICH
const cairn_carrier_mpi cairn_carrier = {
    .family = CAIRN_CARRIER_MPICH,
    .is_mpich = true,
    .hydra = CAIRN_BUILT_HYDRA,
    .srun_plugins = {CAIRN_BUILT_SRUN_PLUGINS},
    .network_advice = "--mpirun-args '-iface NAME', and UCX_NET_DEVICES or FI_TCP_IFACE",
};
#else
const cairn_carrier_mpi cairn_carrier = {
    .family = CAIRN_CARRIER_OPEN_MPI,
    .tolerates_failures = true,
    .hydra = "",
#ifdef CAIRN_BUILT_PREFIX
    .prefix = CAIRN_BUILT_PREFIX,
#endif
    .srun_plugins = {"pmix"},
    .network_advice = "--mpirun-args '--mca btl_tcp_if_include NAME'",
};
#endif

cairn_status cairn_carrier_check(const cairn_run_options *options, cairn_error *error)
{
    if (cairn_carrier.tolerates_failures || !cairn_run_tolerates_failures(options)) {
        return CAIRN_OK;
    }
    return cairn_fail(error, CAIRN_E_INVALID,
                      "%s needs a Cairn that was built with Open MPI: this one has %s, whose ranks cannot continue "
                      "without a failed one. Without the option the job is relaunched",
                      options->survive ? "--survive" : "--spares", cairn_carrier.family);
}
