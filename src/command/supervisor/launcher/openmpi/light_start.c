#include "command/supervisor/launcher/openmpi/light_start.h"

#include "command/supervisor/launcher/openmpi/versions.h"

#define FEW_RANKS 8

static void skip_components(const cairn_openmpi *openmpi, cairn_command *command)
{
    for (const cairn_openmpi_setting *at = openmpi->minimal; at != NULL && at->name != NULL; at++) {
        cairn_command_default_env(command, at->name, at->value);
    }
}

void cairn_openmpi_start_lightly(const cairn_launch_plan *plan, cairn_command *command)
{
    const cairn_run_options *const options = plan->options;
    const bool is_small = cairn_plan_ranks(plan) <= FEW_RANKS;
    const bool has_arguments = options->launcher_arguments != NULL && options->launcher_arguments[0] != '\0';

    /* In every process hwloc would load X11 and OpenCL, read each PCI device, and move to each CPU
     * in turn. The programs of scripts and steps have an environment of their own, and still see
     * those devices. A synthetic topology would be quicker still, but a site's file of parameters
     * may refer to the real one. */
    if (options->kind.is_part) {
        cairn_command_default_env(command, "HWLOC_PLUGINS_PATH", "");
        cairn_command_default_env(command, "HWLOC_COMPONENTS", "-linux:pci,-linux:io,-x86");
        /* A linked UCX would spin for 0.3 s while it patches the C library, although it is not used. */
        cairn_command_default_env(command, "UCX_MEM_EVENTS", "no");
    }
    /* The user's arguments may need any component. */
    if (options->kind.is_part && is_small && !has_arguments) {
        skip_components(plan->traits->openmpi, command);
    }
    /* PMIx's store in shared files takes longer to create than a few ranks take to ask mpirun for
     * their keys. With 32 ranks it is the faster way. A companion hides PMIx's variables
     * from its program. */
    if (options->kind.saves_processes && is_small) {
        cairn_command_default_env(command, "PMIX_MCA_gds", "hash");
    }
}
