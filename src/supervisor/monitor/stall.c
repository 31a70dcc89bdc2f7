#include "supervisor/monitor/stall.h"

#include "base/text.h"
#include "supervisor/companion.h"
#include "supervisor/monitor/processes.h"

#include <math.h>

#define SILENT_SECONDS 30.0 /* without any heartbeat, until the processes are searched for Cairn */
#define NAMED_MAX      3    /* ranks in the report of a hang */

/* A livelock is suspected when the progress has stood still */
#define LIVELOCK_SECONDS 5.0  /* for this long, */
#define LIVELOCK_FACTOR  10.0 /* this many times longer than ever before, */
#define LIVELOCK_EVENTS  20   /* and during this many messages and safe points. */

/* Names the ranks that are furthest behind. */
static cairn_verdict describe_hang(const cairn_ranks *ranks, double seconds)
{
    cairn_verdict verdict = cairn_verdict_restart("no progress for %.0f s:", seconds);
    char *const text = verdict.text;
    uint64_t fewest = UINT64_MAX; /* step + 1, which wraps to 0 before the first safe point */
    uint32_t behind = 0;

    if (ranks->joined < ranks->count) {
        (void)cairn_text_append(text, sizeof verdict.text, " %u of %u ranks never joined", ranks->count - ranks->joined,
                                ranks->count);
        return verdict;
    }
    for (uint32_t i = 0; i < ranks->count; i++) {
        fewest = ranks->of[i].step + 1 < fewest ? ranks->of[i].step + 1 : fewest;
    }
    for (uint32_t i = 0; i < ranks->count; i++) {
        if (ranks->of[i].step + 1 == fewest && behind++ < NAMED_MAX) {
            (void)cairn_text_append(text, sizeof verdict.text, "%s rank %u (%s)", behind > 1 ? "," : "", i,
                                    ranks->of[i].host);
        }
    }
    if (behind > NAMED_MAX) {
        (void)cairn_text_append(text, sizeof verdict.text, " and %u more", behind - NAMED_MAX);
    }
    if (fewest > 0) {
        (void)cairn_text_append(text, sizeof verdict.text, " stalled at step %llu", (unsigned long long)(fewest - 1));
    } else {
        (void)cairn_text_append(text, sizeof verdict.text, " stalled before the first safe point");
    }
    return verdict;
}

/* For a launch in which no rank has joined. */
static bool lacks_cairn(const cairn_evidence *evidence, cairn_console *console, double idle)
{
    const cairn_program *const program = evidence->plan->program;
    const double timeout = evidence->plan->options->hang_timeout;

    if (program->kind == CAIRN_PROGRAM_UNMODIFIED) {
        return !program->is_preloaded; /* the user has been told at the start */
    }
    if (program->kind == CAIRN_PROGRAM_TRANSPARENT ||
        idle <= (timeout > 0 ? fmin(timeout, SILENT_SECONDS) : SILENT_SECONDS)) {
        return false;
    }
    const cairn_survey survey = cairn_processes_survey(evidence->plan->run_id, evidence->launcher);
    if (!survey.any || survey.any_with_cairn) { /* nothing is known about ranks on other hosts */
        return false;
    }
    cairn_console_print(console, "%s does not use Cairn: it has no snapshots, and a hang will not be detected%s",
                        program->name, cairn_companion_hint());
    return true;
}

cairn_verdict cairn_stall_check_hang(cairn_stall_watch *watch, const cairn_evidence *evidence, cairn_console *console,
                                     double now)
{
    const double timeout = evidence->plan->options->hang_timeout;
    const double idle = now - evidence->ranks.active_at;

    watch->lacks_cairn = evidence->ranks.joined == 0 && (watch->lacks_cairn || lacks_cairn(evidence, console, idle));
    return timeout > 0 && idle > timeout && !watch->lacks_cairn ? describe_hang(&evidence->ranks, idle)
                                                                : CAIRN_VERDICT(NONE);
}

void cairn_stall_check_livelock(cairn_stall_watch *watch, const cairn_ranks *ranks, cairn_console *console, double now)
{
    const double gap = now - watch->changed_at;
    uint64_t done = 0;
    uint64_t activity = 0;

    for (uint32_t i = 0; i < ranks->count; i++) {
        done += ranks->of[i].done;
        activity += ranks->of[i].activity;
    }
    if (done != watch->done) {
        watch->longest_gap = watch->done > 0 ? fmax(watch->longest_gap, gap) : watch->longest_gap;
        watch->done = done;
        watch->activity = activity;
        watch->changed_at = now;
    } else if (!watch->suspects_livelock && done > 0 && activity > watch->activity + LIVELOCK_EVENTS &&
               gap > fmax(LIVELOCK_SECONDS, LIVELOCK_FACTOR * watch->longest_gap)) {
        watch->suspects_livelock = true;
        cairn_console_print(console, "a livelock is suspected: the ranks have been busy for %.0f s without progress",
                            gap);
    }
}
