#include "command/client/run_status.h"

#include "command/client/snapshot_time.h"
#include "command/start/facts.h"
#include "foundation/base/duration.h"
#include "foundation/base/fail.h"
#include "foundation/base/parse.h"
#include "foundation/base/text.h"
#include "foundation/os/file.h"
#include "foundation/os/long_wait.h"
#include "foundation/os/time.h"
#include "foundation/rundir/ending.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/requests/stop_request.h"
#include "protocols/heartbeat/file.h"
#include "protocols/snapshot/store/files.h"

#include <errno.h>
#include <math.h>
#include <sys/stat.h>
#include <unistd.h>

#define SILENT_SECONDS  60.0
#define OVERDUE_SECONDS 600.0 /* beyond two intervals: safe points may be rare, and a first snapshot slow */
#define LEASE_SECONDS   3.0   /* more than a live holder takes to renew it */

const char *const cairn_run_phase_names[] = {NULL,       "starting", "computing", "recovering",
                                             "stopping", "silent",   "paused",    "deadlocked"};

static void add_note(cairn_run_status *s, const char *text)
{
    (void)cairn_text_append(s->note, sizeof s->note, "%s%s", s->note[0] != '\0' ? "; " : "", text);
}

bool cairn_run_status_note_wait(cairn_run_status *status, const char *dir, uint64_t step)
{
    char path[CAIRN_PATH_BYTES];
    char text[CAIRN_LONG_WAIT_BYTES];

    (void)cairn_rundir_path(path, dir, RUNDIR_WAITING, NULL);
    if (status->state != RUN_RUNNING || !cairn_file_read_line(path, text, sizeof text) || text[0] == '\0') {
        return false;
    }
    add_note(status, text);
    status->transfer.left = 0; /* its speed so far says nothing about the end of the wait */
    if (step > 0) {
        (void)cairn_text_append(status->note, sizeof status->note, ", in step %llu", (unsigned long long)step);
    }
    return true;
}

/* ---------------------------------------------------------------- whether it runs */

static cairn_status probe_lock(cairn_run_status *s)
{
    char path[CAIRN_PATH_BYTES];

    (void)cairn_rundir_path(path, s->dir, RUNDIR_LOCK, NULL);
    return cairn_lock_probe(path, CAIRN_LOCK_DIR_TIMEOUT, s->supervisor, sizeof s->supervisor);
}

/* Clocks of two hosts may differ, so an old heartbeat does not prove that the holder is dead. */
static bool is_lease_alive(cairn_run_status *s, bool waits)
{
    const double deadline = cairn_monotonic() + LEASE_SECONDS;
    cairn_status status;

    if (!waits || s->now - s->seen < CAIRN_LOCK_DIR_TIMEOUT) {
        return true;
    }
    while ((status = probe_lock(s)) == CAIRN_E_AGAIN && cairn_monotonic() < deadline) {
        cairn_sleep(0.1);
    }
    return status == CAIRN_E_BUSY;
}

/* ---------------------------------------------------------------- snapshots */

/* The parts may be thousands, so often only the commit record is read. */
static void examine(const cairn_run_status *s, bool checks_parts, uint64_t number, cairn_entry *entry)
{
    const char *const run = s->record != NULL ? s->record->run : NULL;

    if (checks_parts && s->state != RUN_RUNNING) {
        cairn_store_examine(s->dir, number, run, CAIRN_DEPTH_SEALS, entry);
        return;
    }
    *entry = (cairn_entry){.number = number, .use = CAIRN_USE_UNCOMMITTED};
    if (cairn_store_read(s->dir, number, &entry->commit, NULL) == CAIRN_OK &&
        (run == NULL || strcmp(run, entry->commit->run) == 0 || cairn_store_is_adopted(s->dir, number, run))) {
        entry->use = CAIRN_USE_YES;
    }
}

static void find_shared_snapshot(cairn_run_status *s, bool checks_parts)
{
    uint64_t *numbers = NULL;
    size_t count = 0;
    cairn_error error;

    if (cairn_store_numbers(s->dir, &numbers, &count, &error) != CAIRN_OK) {
        add_note(s, error.text);
    }
    for (size_t i = 0; i < count && s->shared_snapshot.number == 0; i++) {
        cairn_entry entry;

        examine(s, checks_parts, numbers[i], &entry);
        if (entry.use == CAIRN_USE_YES) {
            s->shared_snapshot = (cairn_run_snapshot){.number = entry.number,
                                                      .steps = entry.commit->step + 1,
                                                      .time = cairn_timestamp_parse(entry.commit->committed)};
            s->ranks = s->ranks > 0 ? s->ranks : entry.commit->count;
        } else if (entry.use != CAIRN_USE_UNCOMMITTED && entry.use != CAIRN_USE_OTHER_RUN) {
            char text[sizeof entry.why + 64];

            (void)snprintf(text, sizeof text, "snapshot %llu cannot be used: %s", (unsigned long long)entry.number,
                           entry.why);
            add_note(s, text);
        }
        cairn_store_free(entry.commit);
    }
    free(numbers);
}

/* One in memory lasts as long as its launch. Local ones are removed when the run finishes. */
static void find_newest_snapshot(cairn_run_status *s)
{
    bool has_memory = s->state == RUN_RUNNING;
    uint64_t highest = s->state == RUN_FINISHED ? 0 : UINT64_MAX;

    for (size_t i = s->events.count; i-- > 0;) {
        const cairn_run_event *const event = &s->events.of[i];

        has_memory = has_memory && event->kind != RUN_EVENT_LAUNCH && event->kind != RUN_EVENT_END;
        if ((event->kind == RUN_EVENT_COMPUTING || event->kind == RUN_EVENT_WENT_BACK) && event->snapshot < highest) {
            highest = event->snapshot; /* the later ones of before were not used */
        } else if (event->kind == RUN_EVENT_SNAPSHOT && event->snapshot == s->shared_snapshot.number) {
            s->shared_snapshot.time = event->level == RUN_LEVEL_SHARED ? event->time : s->shared_snapshot.time;
        } else if (event->kind == RUN_EVENT_SNAPSHOT && s->snapshot.number == 0 && event->snapshot <= highest &&
                   event->snapshot > s->shared_snapshot.number &&
                   (event->level == RUN_LEVEL_LOCAL || (event->level == RUN_LEVEL_MEMORY && has_memory))) {
            s->snapshot = (cairn_run_snapshot){event->snapshot, event->steps, event->level, event->time};
        }
    }
    s->snapshot = s->snapshot.number > 0 ? s->snapshot : s->shared_snapshot;
}

/* ---------------------------------------------------------------- a run with events */

static cairn_run_phase phase_after(cairn_run_phase phase, const cairn_run_event *event)
{
    if (event->kind == RUN_EVENT_START || event->kind == RUN_EVENT_END) {
        return event->kind == RUN_EVENT_START ? RUN_PHASE_STARTING : RUN_PHASE_STOPPING;
    }
    if (event->kind == RUN_EVENT_WENT_ON) {
        return RUN_PHASE_COMPUTING;
    }
    if (phase == RUN_PHASE_STOPPING || event->kind == RUN_EVENT_STOP) {
        return RUN_PHASE_STOPPING;
    }
    if (event->kind == RUN_EVENT_FAILURE && event->recovery != RUN_RECOVERY_SURVIVED) {
        return RUN_PHASE_RECOVERING;
    }
    /* A program without snapshots never reports that it computes, but its progress has ranks. */
    return event->kind == RUN_EVENT_COMPUTING || (event->kind == RUN_EVENT_PROGRESS && event->ranks > 0)
               ? RUN_PHASE_COMPUTING
               : phase;
}

/* Until a launch has measured its speed, that of the one before serves. */
static void take_progress(cairn_run_status *s, const cairn_run_event *event)
{
    const bool is_comparable = event->total == s->total && s->done < s->total && event->done < event->total;
    const double scale = is_comparable ? (double)(event->total - event->done) / (double)(s->total - s->done) : 0;

    s->left = event->left > 0 ? event->left : s->left * scale;
    s->done = event->done;
    s->total = event->total;
    s->steps = event->steps;
}

static void take_event(cairn_run_status *s, const cairn_run_event *event)
{
    s->phase = phase_after(s->phase, event);
    if (event->kind == RUN_EVENT_START) {
        s->slurm_job = event->job;
        (void)snprintf(s->supervisor, sizeof s->supervisor, "%s", event->text != NULL ? event->text : "");
    } else if (event->kind == RUN_EVENT_LAUNCH) {
        s->ranks = event->ranks;
        s->spares = event->spares;
    } else if (event->kind == RUN_EVENT_PROGRESS && (event->total > 0 || event->steps > 0)) {
        take_progress(s, event);
    } else if (event->kind == RUN_EVENT_WENT_BACK) {
        s->done = s->total = s->steps = 0;
        s->left = 0;
    }
    if (event->hosts > 0) {
        s->hosts = event->hosts;
        s->host_names = event->text;
    }
}

static void take_events(cairn_run_status *s, bool is_held)
{
    if (!is_held) {
        cairn_run_events_conclude(&s->events);
    }
    for (size_t i = 0; i < s->events.count; i++) {
        take_event(s, &s->events.of[i]);
    }
    const cairn_run_event *const last = &s->events.of[s->events.count - 1];

    s->started = s->events.of[0].time;
    if (is_held && last->kind != RUN_EVENT_END) {
        s->phase = s->now - s->seen > SILENT_SECONDS ? RUN_PHASE_SILENT : s->phase;
        s->phase = cairn_rundir_has(s->dir, RUNDIR_PAUSED) ? RUN_PHASE_PAUSED : s->phase;
    } else if (is_held) { /* a supervisor has not exited yet, or the next one has not recorded its start */
        s->phase = s->now - s->seen < LEASE_SECONDS ? RUN_PHASE_STOPPING : RUN_PHASE_STARTING;
    } else {
        s->state = last->state;
        s->reason = last->text;
        (void)snprintf(s->warning, sizeof s->warning, "%s", last->warning != NULL ? last->warning : "");
        s->ended = last->time;
        s->exit_status = last->state == RUN_FAILED && last->exit_status == 0 ? -1 : (int)last->exit_status;
    }
}

/* ---------------------------------------------------------------- a run without events */

/* A plain mpirun or an earlier release has left only heartbeats. */
static void take_heartbeats(cairn_run_status *s, bool is_held)
{
    const uint32_t launch = s->record != NULL && s->record->launches > 0 ? s->record->launches - 1 : 0;
    beat_publication root = {0};
    beat_summary *const all = &root.report.all;
    const bool has_summary = beat_file_read(s->dir, BEAT_ROOT, launch, &root);
    const cairn_heartbeats list =
        has_summary && is_held ? (cairn_heartbeats){0} : cairn_heartbeats_read(s->dir, launch);
    char requester[CAIRN_LOCK_TEXT_BYTES];
    bool has_stopped = list.count == 0 || cairn_stop_read(s->dir, requester, sizeof requester) != CAIRN_STOP_NONE;

    for (size_t i = 0; i < list.count; i++) {
        const beat_summary one = beat_summary_of(&list.of[i], 0, false);

        has_stopped = has_stopped || list.of[i].exit == CAIRN_EXIT_STOPPED;
        if (!has_summary && !cairn_heartbeats_is_replaced(&list, i)) {
            beat_summary_merge(all, &one);
        }
    }
    free(list.of);
    s->ranks = has_summary ? root.count : all->ranks;
    s->hosts = list.hosts;
    s->done = all->most.done;
    s->total = all->most.total;
    s->steps = all->most_steps;
    s->phase = all->in_phase[CAIRN_PHASE_STARTING] < all->ranks ? RUN_PHASE_COMPUTING : RUN_PHASE_STARTING;
    if (!is_held) {
        s->state = has_stopped ? RUN_STOPPED : RUN_FAILED;
        s->reason = has_stopped ? NULL : "its ranks ended before the job was done";
    }
}

/* ---------------------------------------------------------------- work that is not saved */

/* Notices what no rank reports, such as a job that passes no safe point. */
static void warn_if_overdue(cairn_run_status *s, double period)
{
    const cairn_run_event *const began = cairn_run_events_last(&s->events, RUN_EVENT_COMPUTING);
    const double age = s->seen - fmax(s->shared_snapshot.time, began != NULL ? began->time : s->started);
    const double writing = s->account.writing / fmax((double)s->account.snapshots, 1);
    char texts[2][CAIRN_DURATION_BYTES];

    if (period > 0 && age > (2 * (period + writing)) + OVERDUE_SECONDS) {
        (void)snprintf(s->warning, sizeof s->warning,
                       "the run is not protected: no snapshot has reached DIR for %s, although one is due every %s",
                       cairn_format_duration(texts[0], age), cairn_format_duration(texts[1], period));
    }
}

static void find_warning(cairn_run_status *s)
{
    const cairn_run_event *const start = cairn_run_events_last(&s->events, RUN_EVENT_START);
    const cairn_run_event *const progress = cairn_run_events_last(&s->events, RUN_EVENT_PROGRESS);

    if (s->state == RUN_FINISHED && s->record != NULL && !s->record->finished) {
        (void)snprintf(s->warning, sizeof s->warning,
                       "run.json does not record that the job is done, so resuming it would repeat its last steps");
    } else if (s->state == RUN_FINISHED || s->state == RUN_STOPPED || progress == NULL || start == NULL ||
               progress < start) {
        return;
    } else if (progress->warning != NULL &&
               (s->snapshot.number == 0 || strcmp(progress->warning, CAIRN_WARNING_NO_SNAPSHOT) != 0)) {
        (void)snprintf(s->warning, sizeof s->warning, "the run %s not protected: %s",
                       s->state == RUN_RUNNING ? "is" : "was", progress->warning);
    } else if (s->phase == RUN_PHASE_COMPUTING) {
        warn_if_overdue(s, progress->duration);
    }
}

/* A snapshot that is under way ends before the last one begins. While snapshots fail, a stop may go
 * on trying until its time is over. */
static void estimate_stop(cairn_run_status *s, const char *warning)
{
    const double snapshot = cairn_snapshot_estimate(&s->events, s->next.cost);
    const double rest = s->transfer.left > 0 ? s->transfer.left : snapshot;

    s->may_stop_unsaved =
        warning != NULL && strcmp(warning, CAIRN_WARNING_NO_SNAPSHOT) != 0 && cairn_obstacle_prevents_stop(warning);
    if (s->next.why != NULL && !s->may_stop_unsaved) {
        s->stop = CAIRN_RUN_EXIT_SECONDS + snapshot + (s->transfer.kind == RUN_TRANSFER_SAVING ? rest : 0);
    }
}

/* The last heartbeat tells what the ranks do and plan, unless their launch has ended since. */
static void find_outlook(cairn_run_status *s)
{
    const cairn_run_event *const last = s->events.count > 0 ? &s->events.of[s->events.count - 1] : NULL;

    if (s->state != RUN_RUNNING || s->phase == RUN_PHASE_SILENT) {
        s->account.at_risk = CAIRN_RUN_UNKNOWN;
    } else if (s->phase != RUN_PHASE_PAUSED && last != NULL && last->kind == RUN_EVENT_PROGRESS) {
        /* A snapshot can be committed before the next heartbeat says so. */
        if (last->transfer.kind != RUN_TRANSFER_SAVING || last->transfer.snapshot != s->snapshot.number) {
            s->transfer = last->transfer;
        }
        if (s->phase == RUN_PHASE_COMPUTING) {
            s->next = (cairn_run_schedule){last->text, last->next, last->duration, last->cost};
            estimate_stop(s, last->warning);
        }
    }
}

/* The supervisor has looked for it, so the ranks need not be asked. */
static void find_deadlock(cairn_run_status *s)
{
    char path[CAIRN_PATH_BYTES];
    const char *run = NULL;
    const char *headline = NULL;
    json_int_t launch = 0;

    if (s->phase != RUN_PHASE_COMPUTING || s->record == NULL) {
        return;
    }
    (void)cairn_rundir_path(path, s->dir, RUNDIR_DEADLOCK_REPORT, NULL);
    json_t *const report = json_load_file(path, 0, NULL);

    if (json_unpack(report, "{s:s, s:I, s:s}", "run", &run, "launch", &launch, "deadlock", &headline) == 0 &&
        strcmp(run, s->record->run) == 0 && launch == (json_int_t)s->record->launches - 1) {
        (void)cairn_take_text(&headline, "deadlock: ");
        (void)snprintf(s->deadlock, sizeof s->deadlock, "%s", headline);
        s->phase = RUN_PHASE_DEADLOCKED;
    }
    json_decref(report);
}

/* ---------------------------------------------------------------- the whole */

static cairn_status read_record(cairn_run_status *s, cairn_error *error)
{
    struct stat found;

    if (stat(s->dir, &found) != 0 || (S_ISDIR(found.st_mode) && access(s->dir, X_OK) != 0)) {
        return cairn_fail(error, cairn_errno_status(errno), "%s: %s", s->dir, strerror(errno));
    }
    const cairn_status status = cairn_run_record_read(s->dir, &s->record, error);
    if (status != CAIRN_E_NOT_FOUND) {
        return status;
    }
    if (!cairn_rundir_has(s->dir, RUNDIR_LOCK) && !cairn_rundir_has(s->dir, RUNDIR_SNAPSHOTS)) {
        return cairn_fail(error, CAIRN_E_NOT_FOUND, "%s: not the directory of a run", s->dir);
    }
    return CAIRN_OK;
}

/* The record may end before the run does, if something else than `cairn run` has continued it. */
static void read_events(cairn_run_status *s)
{
    cairn_error error;

    if (s->record == NULL) {
        return;
    }
    const cairn_status status = cairn_run_events_read(s->dir, s->record->run, &s->events, &error);
    const cairn_run_event last = s->events.count > 0 ? s->events.of[s->events.count - 1] : (cairn_run_event){0};

    s->seen = last.time;
    if (last.kind == RUN_EVENT_END && last.count > 0 && last.count < s->record->launches) {
        cairn_run_events_free(&s->events);
        s->seen = 0;
    }
    if (status != CAIRN_OK && status != CAIRN_E_NOT_FOUND) {
        add_note(s, error.text);
    } else if (s->events.count == 0 && s->record->launches > 0) {
        add_note(s, "failures and times are not recorded under a plain mpirun, or by an earlier release");
    }
}

static void conclude(cairn_run_status *s, bool is_held)
{
    /* A supervisor may be killed after it has recorded in run.json that the job is done. */
    if (!is_held && s->record != NULL && s->record->finished && s->state != RUN_FINISHED) {
        s->state = RUN_FINISHED;
        s->reason = NULL;
        s->exit_status = -1;
    }
    if (s->state == RUN_FINISHED) {
        s->done = s->total;
        s->left = 0;
    }
    if (!is_held && s->record == NULL) {
        add_note(s, "there is no run.json: no job was launched here, or the file has been removed");
    }
    s->phase = is_held ? s->phase : RUN_PHASE_NONE;
    s->is_resumable = s->record != NULL && (s->state == RUN_STOPPED || s->state == RUN_FAILED) &&
                      cairn_run_why_futile(cairn_run_facts_of(s->dir, s->record)) == NULL;
}

cairn_status cairn_run_status_read(const char *dir, unsigned flags, cairn_run_status *status, cairn_error *error)
{
    *status = (cairn_run_status){.dir = dir, .exit_status = -1};

    /* A supervisor may end, or begin, while the files are read. */
    cairn_status lock = probe_lock(status);
    const cairn_status result = read_record(status, error);
    if (result != CAIRN_OK) {
        return result;
    }
    read_events(status);
    lock = lock == CAIRN_OK ? probe_lock(status) : lock;
    status->now = (double)cairn_wall_ms() / 1000;

    const bool is_held =
        lock == CAIRN_E_AGAIN ? is_lease_alive(status, (flags & RUN_STATUS_WAITS) != 0) : lock != CAIRN_OK;
    if (status->events.count > 0) {
        take_events(status, is_held);
    } else {
        take_heartbeats(status, is_held);
    }
    conclude(status, is_held);
    find_shared_snapshot(status, (flags & RUN_STATUS_CHECKS_PARTS) != 0);
    find_newest_snapshot(status);
    /* The progress is sampled, so a snapshot may be ahead of it. */
    if (status->steps > 0 && status->steps < status->snapshot.steps) {
        status->steps = status->snapshot.steps;
    }
    if (!cairn_run_account_of(&status->events, status->phase == RUN_PHASE_SILENT ? status->seen : status->now,
                              status->snapshot.number, &status->account)) {
        cairn_run_status_free(status);
        return cairn_fail(error, CAIRN_E_NOMEM, "%s: no memory", dir);
    }
    find_warning(status);
    find_outlook(status);
    find_deadlock(status);
    (void)cairn_run_status_note_wait(status, dir, 0);
    return CAIRN_OK;
}

static void free_records(cairn_run_status *status)
{
    cairn_run_account_free(&status->account);
    cairn_run_events_free(&status->events);
    cairn_run_record_free(status->record);
    status->record = NULL;
}

void cairn_run_steps_free(cairn_run_steps *steps)
{
    for (size_t i = 0; i < steps->count; i++) {
        cairn_run_step *const step = &steps->of[i];

        free_records(&step->status);
        cairn_strings_free(&step->command);
        free(step->dir);
    }
    free(steps->of);
    *steps = (cairn_run_steps){0};
}

void cairn_run_status_free(cairn_run_status *status)
{
    cairn_run_steps_free(&status->script);
    free_records(status);
}
