#include "command/supervisor/steps/signals.h"

#include "foundation/rundir/steps/signals.h"
#include "foundation/rundir/steps/step.h"

#include <signal.h>
#include <stdlib.h>

static bool ends_launcher(int signal)
{
    return signal == SIGTERM || signal == SIGINT || signal == SIGHUP || signal == SIGQUIT || signal == SIGKILL;
}

int cairn_step_pass_signals(const char *step, pid_t launcher)
{
    size_t count = 0;
    cairn_part_signal *const list = cairn_part_signals_read(step, &count);
    uint64_t passed = 0;
    int ending = 0;
    int number = 0;

    for (size_t i = 0; i < count && ending == 0; i++) {
        passed += list[i].kind == CAIRN_SIGNAL_FROM_SCRIPT;
        ending = list[i].kind == CAIRN_SIGNAL_ENDS ? list[i].number : 0;
    }
    free(list);
    while (ending == 0 && cairn_step_signal_read(step, ++passed, &number, NULL) == CAIRN_OK) {
        const cairn_part_signal signal = {ends_launcher(number) ? CAIRN_SIGNAL_ENDS : CAIRN_SIGNAL_FROM_SCRIPT, number};

        ending = signal.kind == CAIRN_SIGNAL_ENDS ? number : 0;
        if (cairn_part_signals_append(step, signal, NULL) != CAIRN_OK) {
            break;
        }
        if (ending == 0 && launcher > 0) {
            (void)kill(launcher, number);
        }
    }
    return ending;
}
