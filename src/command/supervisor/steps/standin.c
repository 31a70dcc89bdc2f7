#include "command/supervisor/steps/standin.h"

#include "foundation/os/host/descendants.h"
#include "foundation/os/proc.h"
#include "foundation/rundir/steps/step.h"

#include <stdlib.h>
#include <unistd.h>

static bool has_mark(pid_t pid, uint64_t step)
{
    char path[CAIRN_PATH_BYTES];

    CAIRN_DIR_EACH(entry, cairn_proc_path(path, pid, "fd")) {
        char link[128] = "";
        uint64_t number = 0;

        if (readlinkat(entry.fd, entry.name, link, sizeof link - 1) > 0 && cairn_step_mark_match(link, &number) &&
            number == step) {
            return true;
        }
    }
    return false;
}

bool cairn_standin_exists(uint64_t step, pid_t launcher, cairn_pid_handle *last)
{
    size_t count = 0;

    if (last->pid > 0 && !cairn_pid_has_ended(last)) {
        return true;
    }
    pid_t *const processes = cairn_descendants(launcher, &count);
    const bool is_unknown = count == 0;
    bool is_found = false;

    while (!is_found && count-- > 0) {
        is_found = has_mark(processes[count], step) && cairn_pid_open(last, processes[count]);
    }
    if (is_found) {
        cairn_pid_close(last); /* its start time remains, and there may be more steps than descriptors */
    } else {
        *last = (cairn_pid_handle){0};
    }
    free(processes);
    return is_found || is_unknown;
}
