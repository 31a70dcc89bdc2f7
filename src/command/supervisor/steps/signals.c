#include "command/supervisor/steps/signals.h"

#include "command/supervisor/steps/standin.h"
#include "foundation/os/host/bell.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/requests/news.h"
#include "foundation/rundir/steps/signals.h"
#include "foundation/rundir/steps/step.h"

#include <signal.h>
#include <stdlib.h>

static int known_ending;

bool cairn_step_is_killed(const char *step)
{
    int number = 0;

    for (uint64_t index = 1; cairn_step_signal_read(step, index, &number, NULL) == CAIRN_OK; index++) {
        if (cairn_launcher_ends_on(number)) {
            return true;
        }
    }
    return false;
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
        const cairn_part_signal signal = {cairn_launcher_ends_on(number) ? CAIRN_SIGNAL_ENDS : CAIRN_SIGNAL_FROM_SCRIPT,
                                          number};

        ending = signal.kind == CAIRN_SIGNAL_ENDS ? number : 0;
        if (cairn_part_signals_append(step, signal, NULL) != CAIRN_OK) {
            break;
        }
        if (ending == 0 && launcher > 0) {
            (void)kill(launcher, number);
        }
    }
    known_ending = ending;
    return ending;
}

int cairn_step_poll_signals(const char *step, pid_t launcher)
{
    static bool has_looked;
    const int bell = cairn_news_bell(step);
    uint64_t number = 0;

    (void)cairn_rundir_match(cairn_path_base(step), RUNDIR_STEP, &number);
    cairn_standin_tell_of_output(number);
    if (cairn_bell_clear(bell) || !has_looked || bell < 0 || cairn_standin_is_released(number)) {
        has_looked = true;
        cairn_standin_tell(number, CAIRN_NEWS_OF_STEP);
        return cairn_step_pass_signals(step, launcher);
    }
    return known_ending;
}
