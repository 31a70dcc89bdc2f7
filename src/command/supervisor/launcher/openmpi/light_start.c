#include "command/supervisor/launcher/openmpi/light_start.h"

#define FEW_RANKS 8

void cairn_openmpi_start_lightly(const cairn_launch_plan *plan, cairn_command *command)
{
    const cairn_run_options *const options = plan->options;

    /* In every process hwloc would load X11 and OpenCL, and read each PCI device. The programs of
     * scripts and steps have an environment of their own, and still see those devices. */
    if (options->kind.is_part) {
        cairn_command_default_env(command, "HWLOC_PLUGINS_PATH", "");
        cairn_command_default_env(command, "HWLOC_COMPONENTS", "-linux:pci,-linux:io");
        /* A linked UCX would spin for 0.3 s while it patches the C library, although it is not used. */
        cairn_command_default_env(command, "UCX_MEM_EVENTS", "no");
    }
    /* PMIx's store in shared files takes longer to create than a few ranks take to ask mpirun for
     * their keys. Spawned ranks keep it. A companion hides PMIx's variables from its program. */
    if (options->kind.saves_processes && !options->in_place && options->ranks <= FEW_RANKS) {
        cairn_command_default_env(command, "PMIX_MCA_gds", "hash");
    }
}
