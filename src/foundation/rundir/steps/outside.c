#include "foundation/rundir/steps/outside.h"

#include "foundation/os/file.h"
#include "foundation/os/notify.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/steps/renewal.h"
#include "foundation/rundir/steps/step.h"

#include <errno.h>
#include <fcntl.h>

static bool is_first_warning(const char *dir)
{
    char path[CAIRN_PATH_BYTES];

    (void)cairn_rundir_path(path, dir, RUNDIR_OUTSIDE, NULL);
    int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, CAIRN_FILE_MODE);
    const bool is_first = fd >= 0 || errno != EEXIST;

    cairn_close(&fd);
    return is_first;
}

static const char *find_devices(const cairn_step_task *task)
{
    for (size_t i = 0; i < task->count; i++) {
        if (task->items[i][0] == TASK_VARIABLE && cairn_selects_devices(task->items[i] + 1)) {
            return task->items[i] + 1;
        }
    }
    return NULL;
}

void cairn_outside_warn(const char *step, const cairn_step_task *task, bool is_unexpected)
{
    const char *const devices = find_devices(task);
    char dir[CAIRN_PATH_BYTES];

    if (devices != NULL) {
        if (is_first_warning(step)) {
            cairn_notify(CAIRN_WARNING,
                         "a rank with %.100s runs outside the job step of its srun. It sees all GPUs of the job, so "
                         "ranks that were given different GPUs may use the same one",
                         devices);
        }
        return;
    }
    if (is_unexpected && is_first_warning(cairn_step_locate(step, dir, &(uint64_t){0}) ? dir : step)) {
        cairn_notify(CAIRN_WARNING, "ranks cannot be started inside the job step of their srun. They run with the "
                                    "limits of the whole job, and Slurm does not book them to that step");
    }
}
