#include "command/cli/sbatch/contents.h"

#include "command/start/facts.h"
#include "command/supervisor/record.h"
#include "foundation/base/array.h"
#include "foundation/base/parse.h"
#include "foundation/base/text.h"
#include "foundation/os/time.h"
#include "foundation/rundir/claim/contents.h"
#include "foundation/rundir/claim/owner.h"
#include "foundation/rundir/ending.h"
#include "foundation/rundir/events.h"
#include "foundation/rundir/state.h"
#include "foundation/rundir/steps/provisional.h"
#include "foundation/rundir/steps/requeued.h"
#include "foundation/rundir/steps/step.h"
#include "foundation/rundir/steps/ties.h"
#include "protocols/snapshot/store/store.h"

#include <inttypes.h>
#include <unistd.h>

/* The record without its pointers, or all zeros. */
static cairn_run_record summary_of(const char *dir)
{
    cairn_run_record *record = NULL;
    cairn_run_record summary = {0};

    if (cairn_run_record_read(dir, &record, NULL) == CAIRN_OK) {
        memcpy(summary.run, record->run, sizeof summary.run);
        summary.finished = record->finished;
        summary.launches = record->launches;
    }
    cairn_run_record_free(record);
    return summary;
}

bool contents_is_finished(const char *dir)
{
    return summary_of(dir).finished && !cairn_requeued_is_pending(dir);
}

uint32_t contents_launches(const char *dir)
{
    return summary_of(dir).launches;
}

bool contents_is_own_status(const char *dir, int status)
{
    const uint32_t launches = summary_of(dir).launches;
    cairn_ending ending;

    if (status == CAIRN_EXIT_INEXACT && contents_is_finished(dir)) {
        return true;
    }
    return launches > 0 && cairn_ending_read(dir, launches - 1, &ending) && ending.is_own && ending.status == status &&
           !cairn_requeued_is_pending(dir);
}

bool contents_has_saved_work(const char *dir)
{
    cairn_run_record *record = NULL;
    batch_state state = {0};
    const bool has = cairn_run_record_read(dir, &record, NULL) == CAIRN_OK &&
                     cairn_run_has_work(cairn_run_facts_of(dir, record)) &&
                     FIELDS_READ(dir, &state, NULL) == CAIRN_OK &&
                     !(state.status.is_set && contents_is_own_status(dir, (int)state.status.value));

    FIELDS_FREE(&state);
    cairn_run_record_free(record);
    return has;
}

static uint64_t newest_snapshot(const char *dir)
{
    const cairn_run_record record = summary_of(dir);

    return record.launches > 0 ? cairn_restart_point_of(dir, record.run).snapshot : 0;
}

/* The time and the snapshot of the newest event of a kind, or zeros. RUN_EVENT_KINDS stands for
 * any. */
static cairn_run_event last_event(const char *dir, cairn_run_event_kind kind)
{
    cairn_run_events events = {0};
    cairn_run_event last = {0};

    (void)cairn_run_events_read(dir, summary_of(dir).run, &events, NULL);
    for (size_t i = 0; i < events.count; i++) {
        if (kind == RUN_EVENT_KINDS || events.of[i].kind == kind) {
            last = (cairn_run_event){.time = events.of[i].time, .snapshot = events.of[i].snapshot};
        }
    }
    cairn_run_events_free(&events);
    return last;
}

double contents_last_alive(const char *dir)
{
    return last_event(dir, RUN_EVENT_KINDS).time;
}

/* Steps are numbered without gaps. */
static bool find_step(char path[CAIRN_PATH_BYTES], const char *dir, uint64_t number)
{
    return cairn_rundir_numbered(path, dir, RUNDIR_STEP, number, NULL) == CAIRN_OK && access(path, F_OK) == 0;
}

/* A script that waits for a step is saved in each job, whether or not the step advances. */
void contents_progress(const char *dir, cairn_pack *text)
{
    char step[CAIRN_PATH_BYTES];
    char request[CAIRN_PATH_BYTES];
    const uint64_t saved = newest_snapshot(dir);
    uint64_t ended = 0;
    uint64_t snapshots = 0;
    bool has_live_step = false;

    for (uint64_t number = 1; find_step(step, dir, number); number++) {
        (void)cairn_rundir_child(request, step, RUNDIR_STEP_REQUEST, 0, NULL);
        if (cairn_provisional_is_revoked(step) || cairn_provisional_attempt(step) > saved) {
            continue; /* the script will start it anew */
        }
        if (cairn_tie_read(step) > saved) { /* the snapshots before its contact are taken in each job */
            has_live_step = true;
        } else if (cairn_step_result_read(step, &(int){0}, NULL) == CAIRN_OK) {
            ended++;
        } else if (access(request, F_OK) == 0) {
            snapshots += newest_snapshot(step);
            has_live_step = true;
        }
    }
    cairn_pack_printf(text, "%" PRIu64 " steps, %s snapshot %" PRIu64, ended, has_live_step ? "their" : "its",
                      has_live_step ? snapshots : saved);
}

static bool describe_obstacle(const char *part, const char *name, char *text, size_t capacity)
{
    const uint32_t launches = summary_of(part).launches;
    char obstacle[512] = "";

    if (launches > 0) {
        cairn_obstacle_read(part, launches - 1, obstacle, sizeof obstacle);
    }
    if (obstacle[0] != '\0') {
        (void)snprintf(text, capacity, "%s%s", name, obstacle);
    }
    return obstacle[0] != '\0';
}

bool contents_find_obstacle(const char *dir, char *text, size_t capacity)
{
    char step[CAIRN_PATH_BYTES];
    char name[48];

    if (describe_obstacle(dir, "", text, capacity)) {
        return true;
    }
    for (uint64_t number = 1; find_step(step, dir, number); number++) {
        (void)snprintf(name, sizeof name, "step %" PRIu64 ": ", number);
        if (cairn_step_result_read(step, &(int){0}, NULL) != CAIRN_OK &&
            describe_obstacle(step, name, text, capacity)) {
            return true;
        }
    }
    return false;
}

static bool take_computed(const char *part)
{
    char path[CAIRN_PATH_BYTES];

    return cairn_rundir_path(path, part, RUNDIR_COMPUTED, NULL) == CAIRN_OK && unlink(path) == 0;
}

bool contents_take_effort(const char *dir)
{
    char step[CAIRN_PATH_BYTES];
    bool has_computed = take_computed(dir);

    for (uint64_t number = 1; find_step(step, dir, number); number++) {
        has_computed = take_computed(step) || has_computed;
    }
    return has_computed;
}

/* A script that hangs is saved in each start too, so a new snapshot alone is no work. */
bool contents_take_idleness(const char *dir, const char *before, const char *now)
{
    const bool has_computed = contents_take_effort(dir);

    if (before == NULL || now == NULL || cairn_leading_u64(before, 0) != cairn_leading_u64(now, 0)) {
        return false;
    }
    return (strcmp(before, now) == 0 || !has_computed) && !contents_awaits_job(dir);
}

void contents_describe_newest(const char *dir, char *text, size_t capacity)
{
    char step[CAIRN_PATH_BYTES];
    char stamp[CAIRN_TIMESTAMP_BYTES];
    cairn_run_event newest = last_event(dir, RUN_EVENT_SNAPSHOT);
    uint64_t owner = 0;

    /* A script that waits for a step is saved too, but the step has the work. */
    for (uint64_t number = 1; find_step(step, dir, number); number++) {
        if (cairn_step_result_read(step, &(int){0}, NULL) == CAIRN_OK) {
            continue;
        }
        const cairn_run_event own = last_event(step, RUN_EVENT_SNAPSHOT);

        if (own.snapshot > 0 && (owner == 0 || own.time > newest.time)) {
            newest = own;
            owner = number;
        }
    }
    if (newest.snapshot == 0) {
        (void)cairn_text_append(text, capacity, "no snapshot yet");
        return;
    }
    (void)cairn_text_append(text, capacity, "snapshot %" PRIu64, newest.snapshot);
    if (owner > 0) {
        (void)cairn_text_append(text, capacity, " of step %" PRIu64, owner);
    }
    (void)cairn_text_append(text, capacity, " at %s", cairn_timestamp(stamp, (time_t)newest.time));
}

bool contents_awaits_job(const char *dir)
{
    char step[CAIRN_PATH_BYTES];

    for (uint64_t number = cairn_step_count(dir); number > 0 && find_step(step, dir, number); number--) {
        if (cairn_rundir_has(step, RUNDIR_SBATCH_AWAITED) &&
            cairn_step_result_read(step, &(int){0}, NULL) == CAIRN_E_NOT_FOUND) {
            return true;
        }
    }
    return false;
}

static void remove_entries(const char *dir, const cairn_rundir_entry *entries, size_t count)
{
    char path[CAIRN_PATH_BYTES];

    for (size_t i = 0; i < count; i++) {
        if (cairn_rundir_child(path, dir, entries[i], 0, NULL) == CAIRN_OK) {
            (void)cairn_rundir_remove(path, entries[i], NULL);
        }
    }
}

static void remove_bulk(const char *dir, bool keeps_output)
{
    static const cairn_rundir_entry of_run[] = {RUNDIR_SNAPSHOTS, RUNDIR_ASIDE, RUNDIR_CONSENSUS, RUNDIR_TRANSPARENT};
    static const cairn_rundir_entry of_step[] = {RUNDIR_STEP_INPUT, RUNDIR_STEP_OUTPUT, RUNDIR_STEP_ERRORS};
    static const cairn_rundir_entry beside_output[] = {RUNDIR_MAPPED, RUNDIR_INPUT_NOTES};
    const cairn_run_record record = summary_of(dir);
    char path[CAIRN_PATH_BYTES];

    if (cairn_store_has_kept(dir, NULL)) {
        return;
    }
    remove_entries(dir, of_run, CAIRN_COUNT_OF(of_run) - keeps_output);
    for (size_t i = 0; keeps_output && i < CAIRN_COUNT_OF(beside_output); i++) {
        if (cairn_rundir_of_run(path, dir, record.run, beside_output[i], NULL) == CAIRN_OK) {
            (void)cairn_rundir_remove(path, beside_output[i], NULL);
        }
    }
    for (uint64_t number = 1; find_step(path, dir, number); number++) {
        remove_entries(path, of_run, CAIRN_COUNT_OF(of_run));
        remove_entries(path, of_step, CAIRN_COUNT_OF(of_step));
    }
}

void contents_remove_bulk(const char *dir)
{
    remove_bulk(dir, false);
}

void contents_remove_snapshots(const char *dir)
{
    if (contents_is_finished(dir)) {
        remove_bulk(dir, true);
    }
}

/* What the tasks of an earlier array have shared is Cairn's. */
static bool has_other_files(const char *dir, bool is_array, cairn_error *which)
{
    if (!is_array) {
        return cairn_rundir_check_unused(dir, which) != CAIRN_OK || cairn_rundir_check_reusable(dir, which) != CAIRN_OK;
    }
    return cairn_rundir_check_name(dir, RUNDIR_SBATCH, which) != CAIRN_OK ||
           (!cairn_rundir_has(dir, RUNDIR_SBATCH_QUEUED) &&
            cairn_rundir_check_name(dir, RUNDIR_ARRAY_SHARED, which) != CAIRN_OK);
}

cairn_status contents_check_dir(const char *dir, bool is_array, cairn_error *error)
{
    cairn_error why;

    if (cairn_rundir_check_owner(dir, &why) != CAIRN_OK) {
        return cairn_fail(error, CAIRN_E_ACCESS, "%.400s. For a run of your own, give another --cairn-dir", why.text);
    }
    if (has_other_files(dir, is_array, &why)) {
        return cairn_fail(error, CAIRN_E_STATE, "%.400s: move it away, or give Cairn a --cairn-dir of its own",
                          why.text);
    }
    return CAIRN_OK;
}

cairn_status contents_check_free(const char *dir, const batch_submission *submission, cairn_error *error)
{
    const bool is_own = cairn_rundir_has(dir, RUNDIR_SBATCH_STATE);
    const bool starts_over = cairn_strings_find(&submission->options, "start-over") != NULL;

    if (cairn_rundir_is_held(dir, true, NULL)) {
        return cairn_fail(error, CAIRN_E_STATE, "%s is in use by another run: choose another with --cairn-dir", dir);
    }
    if (starts_over || !cairn_rundir_has(dir, RUNDIR_RECORD) || (is_own && contents_is_finished(dir))) {
        return CAIRN_OK;
    }
    return cairn_fail(error, CAIRN_E_STATE,
                      "%s holds %s run: %schoose another with --cairn-dir, or discard it with --cairn-start-over", dir,
                      is_own ? "an unfinished" : "another", is_own ? "continue it with --resume, " : "");
}
