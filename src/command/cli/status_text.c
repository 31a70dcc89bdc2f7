#include "command/cli/sbatch/submitter.h"
#include "command/cli/status.h"

#include "command/client/run_steps.h"
#include "command/client/run_transfer.h"
#include "foundation/base/duration.h"
#include "foundation/base/text.h"
#include "foundation/os/shell.h"
#include "foundation/rundir/inexact.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/steps/step.h"

#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <time.h>

#define FAILURES_LISTED 10
#define TEXT_BYTES      64
#define LABEL           "  %-13s "
#define STEP_INDENT     "                                 "

/* A temporary buffer for the functions that return their text. */
#define TEXT ((char[TEXT_BYTES]){0})

static const char *duration(char text[TEXT_BYTES], double seconds)
{
    return cairn_format_duration(text, seconds);
}

/* In the reader's time zone. */
static const char *local_time(char text[TEXT_BYTES], double seconds, const char *format)
{
    const time_t when = (time_t)seconds;
    struct tm local;

    if (localtime_r(&when, &local) == NULL || strftime(text, TEXT_BYTES, format, &local) == 0) {
        text[0] = '\0';
    }
    return text;
}

static const char *date(char text[TEXT_BYTES], double seconds)
{
    return local_time(text, seconds, "%Y-%m-%d %H:%M:%S");
}

/* Rounds down, so that 100% means all. */
static const char *percent(char text[TEXT_BYTES], double share, int decimals)
{
    const double scale = pow(10, decimals);

    (void)snprintf(text, TEXT_BYTES, "%.*f%%", decimals, floor((fmin(share, 1) * 100 * scale) + 1e-9) / scale);
    return text;
}

static const char *progress(char text[TEXT_BYTES], const cairn_run_status *s, int decimals)
{
    return percent(text, (double)s->done / (double)s->total, s->done >= s->total ? 0 : decimals);
}

static const char *resume_command(char text[CAIRN_SHELL_COMMAND_BYTES], const cairn_run_status *s)
{
    char words[CAIRN_JOB_WORD_BYTES] = "resume";
    char script[CAIRN_PATH_BYTES];
    const bool is_step = cairn_step_locate(s->dir, script, &(uint64_t){0}) && cairn_rundir_has(script, RUNDIR_FLOOR);
    const char *const dir = is_step ? script : s->dir; /* A step resumes only with its script. */

    if (cairn_rundir_has(dir, RUNDIR_SBATCH_SUBMISSION)) {
        (void)snprintf(words, sizeof words, "%s --resume", submitter_command_of(dir));
    }
    return cairn_shell_command(text, words, dir);
}

/* ---------------------------------------------------------------- one run */

static void print_headline(const cairn_run_status *s, cairn_pack *out)
{
    cairn_pack_printf(out, "%s: %s", s->dir, cairn_run_state_names[s->state]);
    if (s->phase == RUN_PHASE_SILENT) {
        cairn_pack_printf(out, ", but without a heartbeat for %s", duration(TEXT, s->now - s->seen));
    } else if (s->phase != RUN_PHASE_NONE && s->phase != RUN_PHASE_COMPUTING) {
        cairn_pack_printf(out, " (%s)", cairn_run_phase_names[s->phase]);
    }
    if (s->ended > 0) {
        cairn_pack_printf(out, " %s ago, at %s", duration(TEXT, s->now - s->ended), date(TEXT, s->ended));
    }
    cairn_pack_printf(out, "\n");
    if (s->phase == RUN_PHASE_DEADLOCKED) {
        char command[CAIRN_SHELL_COMMAND_BYTES];

        cairn_pack_printf(out, LABEL "%s\n", "DEADLOCK", s->deadlock);
        cairn_pack_printf(out, LABEL "%s\n", "to see where", cairn_shell_command(command, "status --stacks", s->dir));
    }
    if (s->reason != NULL) {
        cairn_pack_printf(out, LABEL "%s", "reason", s->reason);
        if (s->state == RUN_FAILED && s->exit_status > 0 && strstr(s->reason, "status") == NULL) {
            cairn_pack_printf(out, " (exit status %d)", s->exit_status);
        }
        cairn_pack_printf(out, "\n");
    }
}

static void print_words(const char *const *words, size_t count, cairn_pack *out)
{
    char word[CAIRN_PATH_BYTES];

    for (size_t i = 0; i < count; i++) {
        (void)cairn_shell_quote(word, sizeof word, words[i]);
        for (char *c = word; *c != '\0'; c++) {
            *c = (unsigned char)*c < ' ' ? '?' : *c;
        }
        cairn_pack_printf(out, "%s%s", i > 0 ? " " : "", word);
    }
}

static void print_command(const cairn_run_status *s, cairn_pack *out)
{
    if (s->record == NULL) {
        return;
    }
    cairn_pack_printf(out, LABEL, "program");
    print_words((const char *const *)s->record->arguments, s->record->argument_count, out);
    cairn_pack_printf(out, "%s\n", s->record->transparent > 0 ? " (transparent)" : "");
}

static void print_progress(const cairn_run_status *s, cairn_pack *out)
{
    if (s->total == 0 && s->steps == 0) {
        if (s->state == RUN_RUNNING && s->phase != RUN_PHASE_STARTING && s->script.total == 0) {
            cairn_pack_printf(out, LABEL "not reported by the program\n", "progress");
        }
        return;
    }
    cairn_pack_printf(out, LABEL "%s", "progress", s->total > 0 ? progress(TEXT, s, 1) : "");
    if (s->steps > 0) {
        cairn_pack_printf(out, "%sstep %" PRIu64, s->total > 0 ? ", " : "", s->steps - 1);
    }
    if (s->left > 0) {
        cairn_pack_printf(out, ", about %s left", duration(TEXT, s->left));
    }
    if (s->left > 600 && s->phase == RUN_PHASE_COMPUTING) {
        cairn_pack_printf(out, " (until %s)", local_time(TEXT, s->now + s->left, "%a %Y-%m-%d %H:%M"));
    }
    cairn_pack_printf(out, "\n");
}

static void print_ranks(const cairn_run_status *s, cairn_pack *out)
{
    if (s->ranks > 0 && s->script.total == 0) {
        cairn_pack_printf(out, LABEL "%" PRIu64, "ranks", s->ranks);
        if (s->spares > 0) {
            cairn_pack_printf(out, " and %" PRIu64 " spare%s", s->spares, cairn_plural(s->spares));
        }
        if (s->hosts > 0) {
            cairn_pack_printf(out, " on %" PRIu64 " host%s", s->hosts, cairn_plural(s->hosts));
        }
        cairn_pack_printf(out, "%s%s\n", s->host_names != NULL ? ": " : "", s->host_names != NULL ? s->host_names : "");
    }
}

static void print_supervisor(const cairn_run_status *s, cairn_pack *out)
{
    if (s->state == RUN_RUNNING && s->supervisor[0] != '\0') {
        cairn_pack_printf(out, LABEL, "run by");
        if (s->slurm_job > 0) {
            cairn_pack_printf(out, "Slurm job %" PRIu64 ", ", s->slurm_job);
        }
        cairn_pack_printf(out, "%s\n", s->supervisor);
    }
}

static void print_snapshot(const cairn_run_snapshot *snapshot, double now, cairn_pack *out)
{
    static const char *const places[RUN_LEVELS] = {"", " on the hosts' disks", " in memory"};

    if (snapshot->number == 0) {
        cairn_pack_printf(out, "none");
        return;
    }
    cairn_pack_printf(out, "%" PRIu64 "%s", snapshot->number, places[snapshot->level]);
    if (snapshot->steps > 0) {
        cairn_pack_printf(out, ", step %" PRIu64, snapshot->steps - 1);
    }
    if (snapshot->time > 0) {
        cairn_pack_printf(out, ", %s old", duration(TEXT, now - snapshot->time));
    }
}

static void print_snapshots(const cairn_run_status *s, cairn_pack *out)
{
    const cairn_run_event *const end = cairn_run_events_last(&s->events, RUN_EVENT_END);

    cairn_pack_printf(out, LABEL, "snapshot");
    if (s->state == RUN_FINISHED && s->shared_snapshot.number == 0 && end != NULL && end->snapshot > 0) {
        cairn_pack_printf(out, "none: the run has finished, and its snapshots have been removed\n");
        return;
    }
    print_snapshot(&s->snapshot, s->now, out);
    if (s->snapshot.number != s->shared_snapshot.number) {
        cairn_pack_printf(out, "; in DIR: ");
        print_snapshot(&s->shared_snapshot, s->now, out);
    }
    cairn_pack_printf(out, "\n");
}

static void print_label(const char *label, bool is_step, cairn_pack *out)
{
    cairn_pack_printf(out, is_step ? STEP_INDENT "%-13s " : LABEL, label);
}

static void print_outlook(const cairn_run_status *s, bool is_step, cairn_pack *out)
{
    char transfer[CAIRN_TRANSFER_TEXT_BYTES];

    if (s->transfer.kind != RUN_TRANSFER_NONE) {
        print_label("under way", is_step, out);
        cairn_pack_printf(out, "%s\n", cairn_run_transfer_text(transfer, &s->transfer));
    }
    if (s->next.why != NULL) {
        print_label("next snapshot", is_step, out);
        if (s->next.time > s->now) {
            cairn_pack_printf(out, "in %s: %s\n", duration(TEXT, s->next.time - s->now), s->next.why);
        } else {
            cairn_pack_printf(out, "%s: %s\n", s->next.time > 0 ? "is due" : "is not scheduled", s->next.why);
        }
    }
    if (s->account.at_risk >= 0) {
        print_label("at risk", is_step, out);
        cairn_pack_printf(out, "%s of work%s\n", duration(TEXT, s->account.at_risk),
                          s->script.total > 0 ? " of the script itself" : "");
    }
    if (s->may_stop_unsaved && !is_step) {
        cairn_pack_printf(out, LABEL "may take its whole grace period, and lose unsaved work\n", "a stop");
    } else if (s->stop > 0 && !is_step) {
        cairn_pack_printf(out, LABEL "would take about %s\n", "a stop", duration(TEXT, s->stop));
    }
}

static void print_origin(const cairn_run_status *s, cairn_pack *out)
{
    const cairn_run_event *const branched = cairn_run_events_last(&s->events, RUN_EVENT_BRANCHED);
    const cairn_run_event *const back = cairn_run_events_last(&s->events, RUN_EVENT_WENT_BACK);

    if (branched != NULL && branched->text != NULL) {
        cairn_pack_printf(out, LABEL "from snapshot %" PRIu64 " of %s\n", "branched", branched->snapshot,
                          branched->text);
    }
    if (back != NULL) {
        cairn_pack_printf(out, LABEL "to snapshot %" PRIu64 ", at %s\n", "went back", back->snapshot,
                          date(TEXT, back->time));
    }
}

static void print_times(const cairn_run_status *s, cairn_pack *out)
{
    const cairn_run_account *const a = &s->account;

    cairn_pack_printf(out, LABEL "%s since %s", "run time", duration(TEXT, a->total), date(TEXT, s->started));
    if (a->idle > 0) {
        cairn_pack_printf(out, ", not counting %s between jobs", duration(TEXT, a->idle));
    }
    cairn_pack_printf(out, "\n");
    if (a->availability < 0 || s->script.total > 0) { /* each step has its own */
        return;
    }
    cairn_pack_printf(out, LABEL "%s: %s computing, %s of work lost, %s of overhead\n", "availability",
                      percent(TEXT, a->availability, 1), duration(TEXT, a->computing), duration(TEXT, a->lost),
                      duration(TEXT, a->overhead));
    if (a->writing > 0) {
        cairn_pack_printf(out, LABEL "%" PRIu64 " paused the job for %s (%s); each took %s to commit\n", "snapshots",
                          a->snapshots, duration(TEXT, a->paused), percent(TEXT, a->paused / a->total, 1),
                          duration(TEXT, a->writing / (double)a->snapshots));
    }
}

static void print_failure(const cairn_run_failure *failure, cairn_pack *out)
{
    static const char *const continued[RUN_RECOVERIES] = {"resumed", "relaunched", "replaced in place", NULL};
    const cairn_run_event *const event = failure->event;
    const bool has_continued = failure->down >= 0 && failure->lost >= 0;

    cairn_pack_printf(out, "    %s  %s", date(TEXT, event->time), event->text != NULL ? event->text : "unknown cause");
    if (event->recovery == RUN_RECOVERY_SURVIVED) {
        cairn_pack_printf(out, "; the others continued");
    } else if (failure->lost >= 0) {
        cairn_pack_printf(out, "\n%25s%s of work lost", "", duration(TEXT, failure->lost));
    }
    if (has_continued) {
        cairn_pack_printf(out, "; %s after %s, from ", continued[event->recovery], duration(TEXT, failure->down));
        cairn_pack_printf(out, failure->snapshot > 0 ? "snapshot %" PRIu64 : "the beginning", failure->snapshot);
    }
    cairn_pack_printf(out, "\n");
}

static void print_failures(const cairn_run_status *s, bool is_full, cairn_pack *out)
{
    const cairn_run_account *const account = &s->account;
    const size_t count = account->failure_count;
    const size_t first = is_full || count <= FAILURES_LISTED ? 0 : count - FAILURES_LISTED;

    cairn_pack_printf(out, count > 0 ? LABEL "%zu" : LABEL "none", "failures", count);
    cairn_pack_printf(out, "%s", s->script.total > 0 ? " of the script itself" : "");
    if (first > 0) {
        cairn_pack_printf(out, ", one in %s; these are the last %d, and --all lists the others",
                          duration(TEXT, account->total / (double)count), FAILURES_LISTED);
    }
    cairn_pack_printf(out, "\n");
    for (size_t i = first; i < count; i++) {
        print_failure(&account->failures[i], out);
    }
}

static void print_step(const cairn_run_step *step, bool is_full, cairn_pack *out)
{
    const cairn_run_status *const s = &step->status;
    const size_t failures = s->account.failure_count;
    const bool has_phase = s->phase != RUN_PHASE_NONE && s->phase != RUN_PHASE_COMPUTING;

    cairn_pack_printf(out, "%6" PRIu64 "  %-10s  %11s  ", step->number,
                      has_phase ? cairn_run_phase_names[s->phase] : cairn_run_state_names[s->state],
                      s->events.count > 0 ? duration(TEXT, s->account.total) : "-");
    print_words((const char *const *)step->command.items, step->command.count, out);
    cairn_pack_printf(out, "\n");
    if (s->exit_status > 0) {
        cairn_pack_printf(out, STEP_INDENT "exit status %d\n", s->exit_status);
    } else if (s->exit_status < 0 && s->ranks > 0) {
        cairn_pack_printf(out, STEP_INDENT "%" PRIu64 " rank%s%s%s; snapshot ", s->ranks, cairn_plural(s->ranks),
                          s->host_names != NULL ? " on " : "", s->host_names != NULL ? s->host_names : "");
        print_snapshot(&s->snapshot, s->now, out);
        cairn_pack_printf(out, "\n");
    }
    print_outlook(s, true, out);
    if (failures > 0) {
        const char *const cause = s->account.failures[failures - 1].event->text;

        cairn_pack_printf(out, STEP_INDENT "%zu failure%s, %s of work lost%s%s\n", failures, cairn_plural(failures),
                          duration(TEXT, s->account.lost),
                          is_full || cause == NULL ? "" : "; last: ", is_full || cause == NULL ? "" : cause);
    }
    for (size_t i = 0; is_full && i < failures; i++) {
        print_failure(&s->account.failures[i], out);
    }
}

static void print_steps(const cairn_run_steps *steps, bool is_full, cairn_pack *out)
{
    if (steps->total == 0) {
        return;
    }
    cairn_pack_printf(out, LABEL "%zu, of which %zu %s ended%s\n", "steps", steps->total, steps->ended,
                      steps->ended == 1 ? "has" : "have", steps->count < steps->total ? "; --all lists them all" : "");
    for (size_t i = 0; i < steps->count; i++) {
        print_step(&steps->of[i], is_full, out);
    }
}

static void print_finding(void *out, const cairn_inexact_entry *entry)
{
    cairn_pack_printf(out, LABEL "%s\n", "NOT EXACT", entry->text);
}

void cairn_cli_status_report(const cairn_run_status *status, bool is_full, cairn_pack *out)
{
    char resume[CAIRN_SHELL_COMMAND_BYTES];

    print_headline(status, out);
    if (status->warning[0] != '\0') {
        cairn_pack_printf(out, LABEL "%s\n", "WARNING", status->warning);
    }
    (void)cairn_inexact_list(status->dir, status->state == RUN_FINISHED, print_finding, out);
    print_progress(status, out);
    print_snapshots(status, out);
    print_outlook(status, false, out);
    print_command(status, out);
    print_ranks(status, out);
    print_supervisor(status, out);
    if (status->events.count > 0) {
        print_origin(status, out);
        print_times(status, out);
        print_failures(status, is_full, out);
    }
    print_steps(&status->script, is_full, out);
    if (status->note[0] != '\0') {
        cairn_pack_printf(out, LABEL "%s\n", "note", status->note);
    }
    if (status->is_resumable) {
        const bool was_refused = status->exit_status == CAIRN_EXIT_NO_SNAPSHOT;

        cairn_pack_printf(out, LABEL "%s%s\n", "to resume", was_refused ? "remove that cause first, and then: " : "",
                          resume_command(resume, status));
    }
}

/* ---------------------------------------------------------------- several runs */

#define ROW "%-*s  %-8s  %8s  %11s  %5s  %8s  %11s  %8s  %12s\n"

static const char *number_if(char text[TEXT_BYTES], bool is_known, uint64_t value)
{
    (void)snprintf(text, TEXT_BYTES, is_known ? "%" PRIu64 : "-", value);
    return text;
}

static void print_row(const cairn_run_status *s, int width, cairn_pack *out)
{
    const cairn_run_snapshot *const snapshot = &s->snapshot;
    const cairn_run_account *const account = &s->account;

    cairn_pack_printf(out, ROW, width, s->dir, cairn_run_state_names[s->state],
                      s->total > 0 ? progress(TEXT, s, 0) : "-", s->left > 0 ? duration(TEXT, s->left) : "-",
                      number_if(TEXT, s->ranks > 0, s->ranks), number_if(TEXT, snapshot->number > 0, snapshot->number),
                      snapshot->time > 0 ? duration(TEXT, s->now - snapshot->time) : "-",
                      number_if(TEXT, s->events.count > 0, cairn_run_failure_count(s)),
                      account->availability >= 0 ? percent(TEXT, account->availability, 1) : "-");
}

void cairn_cli_status_table(const cli_run *runs, size_t count, cairn_pack *out)
{
    char resume[CAIRN_SHELL_COMMAND_BYTES];
    const char *gap = "\n";
    int width = (int)strlen("DIR");

    for (size_t i = 0; i < count; i++) {
        width = (int)strlen(runs[i].dir) > width ? (int)strlen(runs[i].dir) : width;
    }
    cairn_pack_printf(out, ROW, width, "DIR", "STATE", "PROGRESS", "LEFT", "RANKS", "SNAPSHOT", "AGE", "FAILURES",
                      "AVAILABILITY");
    for (size_t i = 0; i < count; i++) {
        if (runs[i].error.status == CAIRN_OK) {
            print_row(&runs[i].status, width, out);
        } else {
            cairn_pack_printf(out, "%-*s  unknown\n", width, runs[i].dir);
        }
    }
    for (size_t i = 0; i < count; i++) {
        const cairn_run_status *const s = &runs[i].status;

        if (runs[i].error.status == CAIRN_OK && s->warning[0] != '\0') {
            cairn_pack_printf(out, "%s%s: WARNING: %s\n", gap, s->dir, s->warning);
            gap = "";
        }
        if (runs[i].error.status == CAIRN_OK && cairn_inexact_list(s->dir, s->state == RUN_FINISHED, NULL, NULL) > 0) {
            cairn_pack_printf(out, "%s%s: " CAIRN_INEXACT_LABEL "%s names the files\n", gap, s->dir,
                              cairn_shell_command(resume, "status", s->dir));
            gap = "";
        }
        if (runs[i].error.status == CAIRN_OK && s->is_resumable) {
            cairn_pack_printf(out, "%s%s: %s. To resume: %s\n", gap, s->dir,
                              s->state == RUN_FAILED && s->reason != NULL ? s->reason : cairn_run_state_names[s->state],
                              resume_command(resume, s));
            gap = "";
        } else if (runs[i].error.status == CAIRN_OK && s->phase == RUN_PHASE_DEADLOCKED) {
            cairn_pack_printf(out, "%s%s: DEADLOCK: %s\n", gap, s->dir, s->deadlock);
            gap = "";
        } else if (runs[i].error.status == CAIRN_OK && s->phase == RUN_PHASE_SILENT) {
            cairn_pack_printf(out, "%s%s: no heartbeat for %s\n", gap, s->dir, duration(TEXT, s->now - s->seen));
            gap = "";
        }
    }
}
