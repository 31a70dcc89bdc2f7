/* What scan adds to the cairn command. */
#include "command/cli/common.h"
#include "command/supervisor/launcher/program.h"
#include "extras/scan/cli/commands.h"
#include "foundation/os/child.h"
#include "foundation/rundir/config.h"

static const cairn_usage scan_usage = {.name = "scan", .summary = "query CSV and HDF5 files and data sets"};

/* The job is installed outside of PATH. */
static int become_scan(int argc, char **argv)
{
    char path[CAIRN_PATH_BYTES];
    cairn_error error;

    (void)argc;
    if (!cairn_find_own_job("scan", path)) {
        (void)cairn_fail(&error, CAIRN_E_NOT_FOUND, "this installation of Cairn does not have the job scan");
        return cairn_cli_fail("scan", &error);
    }
    /* The variable names the user's run for other commands. A query must not begin a run there. */
    if (!cairn_config_is_set(CONFIG_RUN)) {
        cairn_config_set(CONFIG_DIR, NULL);
    }
    argv[0] = path;
    (void)cairn_exec(path, argv, &error);
    return cairn_cli_fail("scan", &error);
}

const cairn_command_module cairn_command_module_scan = {
    .commands = {{&scan_usage, become_scan}, {&cairn_data_usage, cairn_cli_data}}};
