#include "command/supervisor/translation/supply.h"

#include "command/supervisor/steps/child.h"
#include "command/supervisor/steps/lost.h"
#include "foundation/os/child.h"
#include "foundation/os/file.h"
#include "foundation/os/host/filesystem.h"
#include "foundation/os/notify.h"
#include "foundation/rundir/paths.h"
#include "foundation/scheduler/scheduler.h"

#include <fcntl.h>
#include <unistd.h>

static bool is_pending(const cairn_translation *t, const char *tool)
{
    return cairn_child_run(&(cairn_child){.argv = CAIRN_ARGV(tool, "pending", t->caller.home)}, false, 0, NULL, NULL) ==
           1;
}

/* All hosts at once. It is run as a survey, so that a stop ends it. */
static void supply_job(cairn_translation *t, const char *tool)
{
    const cairn_step_request srun = {.launcher = (char[]){"srun"}, .umask = t->request->umask};
    cairn_command command = {0};

    if (cairn_survey_begin(&t->survey, &t->caller, NULL) == CAIRN_OK) {
        cairn_command_add(&command, CAIRN_ARGV("srun", "--overlap", "--mpi=none", "--chdir=/", "--input=none",
                                               "--ntasks-per-node=1", "--cpus-per-task=1"));
        cairn_strings_add(&command.arguments, "--nodes=%u", t->present.whole.nodes.count);
        cairn_strings_add(&command.arguments, "--ntasks=%u", t->present.whole.nodes.count);
        cairn_command_add(&command, CAIRN_ARGV(tool, "report", t->survey.directory));
        (void)cairn_survey_run(&t->survey, &srun, &command, false);
    }
    cairn_command_free(&command);
}

/* Only the hosts of this step, which its own launcher reaches. */
static void supply_step(cairn_translation *t, const char *tool)
{
    char task[CAIRN_PATH_BYTES];
    cairn_command command = {0};
    cairn_error error;

    memcpy(task, t->tool, sizeof task);
    (void)cairn_path_format(t->tool, NULL, "%s", tool);
    t->supplies = true;
    if (cairn_survey_begin(&t->survey, &t->caller, &error) == CAIRN_OK &&
        translation_command(t, TRANSLATION_NO_PROGRAM, &command, &error) == CAIRN_OK) {
        (void)cairn_survey_run(&t->survey, t->request, &command, false);
    }
    t->supplies = false;
    memcpy(t->tool, task, sizeof task);
    cairn_command_free(&command);
}

int translation_supply(cairn_translation *t, uint32_t step)
{
    char tool[CAIRN_PATH_BYTES];
    char path[CAIRN_PATH_BYTES];
    char text[sizeof(cairn_error)];

    cairn_path_join(tool, cairn_path_parent(path, t->tool), CAIRN_SUPPLIER_TOOL);
    if (!is_pending(t, tool)) {
        return CAIRN_TRANSLATED;
    }
    (void)cairn_rundir_child(path, t->caller.home, RUNDIR_STEP_REFUSAL, 0, NULL);
    (void)unlink(path);
    if (cairn_scheduler_has_job() && t->present.lost.count == 0) {
        supply_job(t, tool);
    }
    if (t->counts != NULL && is_pending(t, tool)) { /* otherwise the call could not be parsed */
        supply_step(t, tool);
    }
    cairn_fs_refresh(AT_FDCWD, t->caller.home);
    if (cairn_file_read_start(path, text, sizeof text) >= 0) {
        cairn_notify_to(CAIRN_STEP_NOTICES, CAIRN_ERROR, "step %u: %s", step, text);
        return CAIRN_EXIT_NO_SNAPSHOT;
    }
    if (unlink(cairn_path_join(path, t->caller.home, "force")) == 0) {
        cairn_notify_to(CAIRN_STEP_NOTICES, CAIRN_WARNING,
                        "step %u: as --force demands, temporary files may be missing or wrong", step);
    }
    return CAIRN_TRANSLATED;
}
