#include "command/supervisor/restart/crashes.h"

#include <string.h>

/* Where several ranks crash together, the view tells that from a crash after the rollback. */
static uint32_t newest_view(const cairn_ranks *ranks)
{
    uint32_t view = 0;

    for (uint32_t i = 0; i < ranks->count; i++) {
        view = ranks->of[i].view > view ? ranks->of[i].view : view;
    }
    return view;
}

cairn_verdict cairn_crashes_check(cairn_crash_watch *watch, const cairn_evidence *evidence)
{
    const cairn_run_options *const options = evidence->plan->options;
    const cairn_crash_watch last = *watch;

    /* The companion of a transparent program counts its crashes itself. */
    if (evidence->report.backtraces == last.reported || !options->in_place || options->kind.saves_processes) {
        return CAIRN_VERDICT(NONE);
    }
    *watch = (cairn_crash_watch){.reported = evidence->report.backtraces,
                                 .signal = evidence->report.backtrace_signal,
                                 .snapshot = evidence->ranks.newest_snapshot,
                                 .view = newest_view(&evidence->ranks)};
    if (watch->signal != last.signal || watch->snapshot != last.snapshot || watch->view == last.view) {
        return CAIRN_VERDICT(NONE);
    }
    cairn_verdict verdict = cairn_verdict_restart("a rank crashed (signal %d, %s) again after a recovery in place",
                                                  watch->signal, strsignal(watch->signal));
    verdict.has_crashed_twice = true;
    return verdict;
}
