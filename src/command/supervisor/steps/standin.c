#include "command/supervisor/steps/standin.h"

#include "foundation/os/host/descendants.h"
#include "foundation/rundir/steps/awaited.h"

#include <stdlib.h>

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
        cairn_awaited_step mark;

        is_found =
            cairn_mark_find(processes[count], &mark) && mark.number == step && cairn_pid_open(last, processes[count]);
    }
    if (is_found) {
        cairn_pid_close(last); /* its start time remains, and there may be more steps than descriptors */
    } else {
        *last = (cairn_pid_handle){0};
    }
    free(processes);
    return is_found || is_unknown;
}
