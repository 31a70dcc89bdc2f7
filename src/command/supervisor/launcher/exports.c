#include "command/supervisor/launcher/exports.h"

#include "foundation/base/text.h"
#include "foundation/rundir/config.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/preloads.h"
#include "foundation/rundir/steps/task.h"
#include "foundation/scheduler/scheduler.h"

#include <unistd.h>

/* Whether `-x NAME=VALUE`, or a list of Open MPI's with such items, is in the text. */
static bool assigns(const char *text, const char *variable)
{
    const size_t length = strcspn(variable, "=") + 1;

    for (const char *at = text; at != NULL && *at != '\0'; at++) {
        if ((at == text || strchr(" \t\n'\";=", at[-1]) != NULL) && strncmp(at, variable, length) == 0) {
            return true;
        }
    }
    return false;
}

/* Hydra leaves out the display, which ssh sets on each host. A program of Open MPI gets only the
 * libraries, whose collective calls would wait for ever for a rank without them. */
static bool is_exported(const cairn_launch_plan *plan, const cairn_command *command, const char *variable)
{
    const bool is_expected = plan->program->uses_open_mpi ? cairn_starts_with(variable, CAIRN_PRELOAD "=")
                                                          : !cairn_starts_with(variable, "DISPLAY=");

    return is_expected && strchr(variable, '=') != NULL &&
           cairn_strings_find(&command->environment, variable) == NULL &&
           !assigns(plan->options->launcher_arguments, variable) &&
           !assigns(getenv("OMPI_MCA_mca_base_env_list"), variable);
}

/* Whether the launcher or the batch system may give a rank a value of its own, which then stays. */
static bool is_default(const char *variable)
{
    return cairn_starts_with(variable, "OMPI_") || cairn_starts_with(variable, "PWD=") ||
           ((cairn_scheduler_is_of_job(variable) || cairn_starts_with(variable, "TMPDIR=")) && cairn_in_batch_job());
}

cairn_status cairn_exports_write(const cairn_launch_plan *plan, cairn_command *command, char path[CAIRN_PATH_BYTES],
                                 cairn_error *error)
{
    const cairn_run_options *const options = plan->options;
    /* A step has its own launcher's variables, and a container's runtime decides on those inside. */
    const bool is_needed = options->launcher->passes_few_variables && !plan->traits->is_local &&
                           options->kind.saves_processes && !options->kind.is_part && options->container == NULL;
    cairn_step_task exports = {0};
    cairn_status status = CAIRN_OK;

    for (char **variable = environ; is_needed && *variable != NULL; variable++) {
        if (is_exported(plan, command, *variable)) {
            cairn_task_add(&exports, is_default(*variable) ? TASK_OTHER_VARIABLE : TASK_VARIABLE, "%s", *variable);
        }
    }
    path[0] = '\0';
    cairn_command_unsetenv(command, cairn_config_name(CONFIG_ENVIRONMENT));
    if (exports.count > 0 || exports.has_failed) {
        /* Each launch has a new name, since other hosts may have cached an earlier file. */
        (void)cairn_rundir_numbered(path, options->dir, RUNDIR_ENVIRONMENT, plan->number, NULL);
        cairn_command_setenv(command, cairn_config_name(CONFIG_ENVIRONMENT), "%u", plan->number);
        status = cairn_tasks_write(path, &exports, 1, error);
    }
    cairn_strings_free(&exports);
    /* A relaunch on a full disk may still restore its programs. A rank that misses the file says so. */
    return plan->number > 0 ? CAIRN_OK : status;
}
