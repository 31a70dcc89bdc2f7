#include "command/supervisor/monitor/stall.h"

#include "command/supervisor/monitor/processes.h"
#include "foundation/base/text.h"

#include <math.h>

#define SILENT_SECONDS 30.0 /* without any heartbeat, until the processes are searched for Cairn */

/* A livelock is suspected when the progress has stood still */
#define LIVELOCK_SECONDS 5.0  /* for this long, */
#define LIVELOCK_FACTOR  10.0 /* this many times longer than ever before, */
#define LIVELOCK_EVENTS  20   /* and during this many messages and safe points. */

/* A rank that does not respond is stopped, or in an MPI call of the job's own. */
static void name_silent(const cairn_ranks *ranks, char *text, size_t capacity)
{
    const beat_name *const first = &ranks->summary.first_silent;
    const uint32_t unheard = cairn_ranks_unheard(ranks);

    if (ranks->summary.silent == 0) {
        return;
    }
    (void)cairn_text_append(text, capacity, "; no response from rank %u (%s)", first->process, first->host);
    if (unheard > 1) {
        (void)cairn_text_append(text, capacity, " and %u more", unheard - 1);
    }
}

/* Names the ranks that are furthest behind. */
static cairn_verdict describe_hang(const cairn_ranks *ranks, double seconds)
{
    cairn_verdict verdict = cairn_verdict_restart("no progress for %.0f s:", seconds);
    char *const text = verdict.text;
    const beat_summary *const sum = &ranks->summary;

    if (ranks->joined < ranks->count) {
        (void)cairn_text_append(text, sizeof verdict.text, " %u of %u ranks never joined", ranks->count - ranks->joined,
                                ranks->count);
        return verdict;
    }
    for (uint32_t i = 0; i < sum->behind && i < BEAT_NAMED; i++) {
        (void)cairn_text_append(text, sizeof verdict.text, "%s rank %u (%s)", i > 0 ? "," : "", sum->slowest[i].process,
                                sum->slowest[i].host);
    }
    if (sum->behind > BEAT_NAMED) {
        (void)cairn_text_append(text, sizeof verdict.text, " and %u more", sum->behind - BEAT_NAMED);
    }
    if (sum->fewest_steps > 0) {
        (void)cairn_text_append(text, sizeof verdict.text, " stalled at step %llu",
                                (unsigned long long)(sum->fewest_steps - 1));
    } else {
        (void)cairn_text_append(text, sizeof verdict.text, " stalled before the first safe point");
    }
    name_silent(ranks, text, sizeof verdict.text);
    return verdict;
}

/* For a launch in which no rank has joined. */
static bool lacks_cairn(const cairn_evidence *evidence, cairn_console *console, double idle)
{
    const cairn_program *const program = evidence->plan->program;
    const double timeout = evidence->plan->options->hang_timeout;

    if (program->kind == CAIRN_PROGRAM_UNMODIFIED) {
        return true; /* the user has been told at the start */
    }
    /* A program that is linked with Cairn may still be loading. */
    if (program->kind != CAIRN_PROGRAM_UNKNOWN ||
        idle <= (timeout > 0 ? fmin(timeout, SILENT_SECONDS) : SILENT_SECONDS)) {
        return false;
    }
    const cairn_survey survey = cairn_processes_survey(cairn_run_key_of(evidence->plan), evidence->launcher);
    if (!survey.any || survey.any_with_cairn) { /* nothing is known about ranks on other hosts */
        return false;
    }
    cairn_console_print(console, CAIRN_NOTE,
                        "%s does not use Cairn: it has no snapshots, and a hang will not be detected", program->name);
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
    const uint64_t done = ranks->summary.done;
    const uint64_t activity = ranks->summary.activity;

    if (done != watch->done) {
        watch->longest_gap = watch->done > 0 ? fmax(watch->longest_gap, gap) : watch->longest_gap;
        watch->done = done;
        watch->activity = activity;
        watch->changed_at = now;
    } else if (!watch->suspects_livelock && done > 0 && activity > watch->activity + LIVELOCK_EVENTS &&
               gap > fmax(LIVELOCK_SECONDS, LIVELOCK_FACTOR * watch->longest_gap)) {
        watch->suspects_livelock = true;
        cairn_console_print(console, CAIRN_NOTE,
                            "a livelock is suspected: the ranks have been busy for %.0f s without progress", gap);
    }
}
