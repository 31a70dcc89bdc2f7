/* The steps that go back with the script: those that began while it could not be saved
 * (rundir/steps/provisional.h), and those that are tied to it (rundir/steps/ties.h). */
#include "command/supervisor/steps/parts.h"

#include "command/start/point.h"
#include "command/supervisor/monitor/processes.h"
#include "command/supervisor/record.h"
#include "command/supervisor/steps/child.h"
#include "command/supervisor/steps/files.h"
#include "foundation/base/fail.h"
#include "foundation/os/long_wait.h"
#include "foundation/os/time.h"
#include "foundation/rundir/conversations.h"
#include "foundation/rundir/debugging.h"
#include "foundation/rundir/state.h"
#include "foundation/rundir/steps/floor.h"
#include "foundation/rundir/steps/provisional.h"
#include "foundation/rundir/steps/signals.h"
#include "foundation/rundir/steps/step.h"
#include "foundation/rundir/steps/task.h"
#include "foundation/rundir/steps/ties.h"
#include "transparent/journal/journal.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#define KILLED_STATUS    (128 + SIGKILL)
#define POLL_SECONDS     0.05
#define PATIENCE_SECONDS 120.0

static cairn_step_marks marks_of(const char *path)
{
    return (cairn_step_marks){cairn_provisional_attempt(path), cairn_tie_read(path)};
}

/* Removes the marks that this snapshot of the script has made needless. */
static cairn_status confirm_step(const cairn_steps *steps, const char *path, uint64_t snapshot, cairn_error *error)
{
    const cairn_step_marks marks = marks_of(path);

    if (marks.provisional != 0 && marks.provisional <= snapshot &&
        cairn_provisional_confirm(steps->options->dir, path, error) != CAIRN_OK) {
        return error->status;
    }
    return marks.tie != 0 && marks.tie <= snapshot ? cairn_tie_confirm(steps->options->dir, path, error) : CAIRN_OK;
}

void cairn_steps_confirm(cairn_steps *steps, uint64_t snapshot)
{
    char path[CAIRN_PATH_BYTES];
    uint64_t floor = 0;
    cairn_error error;

    for (step *s = steps->of; s < steps->of + steps->count; s++) {
        if (s->provisional == 0 && !s->is_tied) {
            continue;
        }
        if (floor == 0) {
            (void)cairn_floor_read(steps->options->dir, &floor, NULL);
        }
        const uint64_t known = snapshot > floor ? snapshot : floor;

        if (s->provisional > known ||
            confirm_step(steps, cairn_steps_path(path, steps, s->life.number), known, &error) != CAIRN_OK) {
            continue;
        }
        if (s->life.state >= CAIRN_STEP_ENDED && cairn_tie_read(path) == 0) {
            cairn_step_discard_state(path);
            s->provisional = 0;
            s->is_tied = false;
        }
    }
}

static void kill_ranks(const char *path)
{
    cairn_run_record *record = NULL;

    if (cairn_run_record_read(path, &record, NULL) == CAIRN_OK) {
        cairn_processes_kill((cairn_run_key){record->run, path});
    }
    cairn_run_record_free(record);
}

/* A supervisor that was killed may have left the step's own, which is no child of this one. */
static cairn_status end_step(cairn_steps *steps, step *s, const char *path, cairn_step_fate fate, cairn_error *error)
{
    const double deadline = cairn_monotonic() + PATIENCE_SECONDS;
    const bool may_run = s->life.state == CAIRN_STEP_RUNNING || cairn_rundir_is_held(path, false, NULL);
    cairn_long_wait wait = {0};

    if (may_run && fate == CAIRN_STEP_IS_REVOKED) {
        (void)cairn_part_signals_append(path, (cairn_part_signal){CAIRN_SIGNAL_ENDS, SIGKILL}, NULL);
    }
    if (s->life.state == CAIRN_STEP_RUNNING) {
        (void)kill(s->child, CAIRN_STEP_FORCE);
        while (waitpid(s->child, NULL, WNOHANG) == 0) {
            cairn_long_wait_tick(&wait, "the supervisor of a step", s->child, "to exit");
            cairn_sleep(POLL_SECONDS);
        }
        cairn_long_wait_end(&wait);
        cairn_steps_pass_notices(steps);
        s->life.state = CAIRN_STEP_WAITING;
    }
    while (cairn_rundir_is_held(path, true, NULL)) {
        if (cairn_monotonic() > deadline) {
            return cairn_fail(error, CAIRN_E_BUSY, "step %" PRIu64 " has to begin again, but does not end",
                              s->life.number);
        }
        cairn_sleep(POLL_SECONDS);
    }
    kill_ranks(path);
    return CAIRN_OK;
}

/* A step may tie another one until it has ended, so this looks again until it finds no more. */
static cairn_status end_steps(cairn_steps *steps, uint64_t snapshot, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    size_t before = SIZE_MAX;
    size_t ended = 0;

    while (ended != before) {
        before = ended;
        ended = 0;
        for (step *s = steps->of; s < steps->of + steps->count; s++) {
            const cairn_step_marks marks = marks_of(cairn_steps_path(path, steps, s->life.number));
            const cairn_step_fate fate = cairn_step_fate_of(marks, snapshot);

            if (marks.provisional == UINT64_MAX) {
                return cairn_fail(error, CAIRN_E_IO, "%.400s cannot be read", path);
            }
            if (confirm_step(steps, path, snapshot, error) != CAIRN_OK) {
                return error->status;
            }
            if (fate != CAIRN_STEP_STAYS && end_step(steps, s, path, fate, error) != CAIRN_OK) {
                return error->status;
            }
            ended += fate != CAIRN_STEP_STAYS;
        }
    }
    return CAIRN_OK;
}

/* A revoked step repeats all that it has said to the outside, and a reopened one what has followed
 * its snapshot. Its own ranks would notice that too late, or never. */
static cairn_status check_conversations(const cairn_steps *steps, const step *s, uint64_t snapshot, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    char name[32];
    cairn_run_record *record = NULL;
    const cairn_step_fate fate = cairn_step_fate_of(marks_of(cairn_steps_path(path, steps, s->life.number)), snapshot);

    if (fate == CAIRN_STEP_STAYS || steps->options->close_connections ||
        cairn_debugging_read(steps->options->dir).is_on || cairn_run_record_read(path, &record, NULL) != CAIRN_OK) {
        return CAIRN_OK;
    }
    const uint64_t own = fate == CAIRN_STEP_IS_REVOKED ? 0 : cairn_restart_point_of(path, record->run).snapshot;

    (void)snprintf(name, sizeof name, "step %" PRIu64, s->life.number);
    const bool is_refused = cairn_conversations_check(path, record->run, own, name, error) != CAIRN_OK;

    cairn_run_record_free(record);
    return is_refused ? (error->status = CAIRN_E_CORRUPT) : CAIRN_OK; /* for its exit status */
}

/* The step's supervisor writes these, so no journal has them. */
static bool has_output_files(const char *step_dir)
{
    static const cairn_task_field fields[] = {TASK_OUTPUT, TASK_ERRORS};
    char path[CAIRN_PATH_BYTES];
    cairn_step_task first = {0};
    bool has_any = false;

    (void)cairn_rundir_path(path, step_dir, RUNDIR_TASK_TABLE, NULL);
    (void)cairn_task_read(path, 0, &first, NULL, NULL);
    for (size_t i = 0; i < sizeof fields / sizeof fields[0]; i++) {
        const char *const pattern = cairn_task_get(&first, fields[i]);

        has_any = has_any || (pattern != NULL && strcmp(pattern, "/dev/null") != 0);
    }
    cairn_strings_free(&first);
    return has_any;
}

/* A step without a record has never launched a rank. */
static cairn_status hand_over_journal(const cairn_steps *steps, const char *run, const step *s, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    char script_journal[CAIRN_PATH_BYTES];
    char step_journal[CAIRN_PATH_BYTES];
    cairn_run_record *record = NULL;
    cairn_status status = cairn_run_record_read(cairn_steps_path(path, steps, s->life.number), &record, error);

    if (status != CAIRN_OK) {
        return status == CAIRN_E_NOT_FOUND ? CAIRN_OK : status;
    }
    (void)cairn_rundir_of_run(script_journal, steps->options->dir, run, RUNDIR_JOURNAL, NULL);
    (void)cairn_rundir_of_run(step_journal, path, record->run, RUNDIR_JOURNAL, NULL);
    const cairn_adoption adoption = {
        .script_journal = script_journal,
        .step_journal = step_journal,
        .step = (uint32_t)s->life.number,
        .attempt = cairn_provisional_attempt(path),
        .obstacle =
            has_output_files(path) ? "its launcher writes its output to files; redirect it with > instead" : NULL};

#if CAIRN_HAVE_TRANSPARENT
    status = record->launches > 0 ? cairn_journal_adopt(&adoption, error) : CAIRN_OK;
#else
    (void)adoption;
#endif
    cairn_run_record_free(record);
    return status;
}

/* The mark is renamed last, so that the next launch repeats an interrupted call. */
static cairn_status revoke_step(const cairn_steps *steps, const char *run, const step *s, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];

    (void)cairn_steps_path(path, steps, s->life.number);
    if (!cairn_step_has(path, RUNDIR_STEP_RESULT) && cairn_step_result_write(path, KILLED_STATUS, error) != CAIRN_OK) {
        return error->status;
    }
    if (hand_over_journal(steps, run, s, error) != CAIRN_OK) {
        return error->status;
    }
    if (cairn_tie_remove(path, error) != CAIRN_OK || cairn_provisional_revoke(path, error) != CAIRN_OK) {
        return error->status;
    }
    cairn_step_discard_state(path);
    return CAIRN_OK;
}

static cairn_status roll_back_step(cairn_steps *steps, const char *run, step *s, uint64_t snapshot, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    const cairn_step_fate fate = cairn_step_fate_of(marks_of(cairn_steps_path(path, steps, s->life.number)), snapshot);
    const bool is_revoked = fate == CAIRN_STEP_IS_REVOKED;

    if (fate == CAIRN_STEP_STAYS) {
        return CAIRN_OK;
    }
    if (s->life.state == CAIRN_STEP_RUNNING && end_step(steps, s, path, fate, error) != CAIRN_OK) {
        return error->status; /* it has tied itself a moment ago */
    }
    if ((is_revoked ? revoke_step(steps, run, s, error) : cairn_tie_reopen(path, error)) != CAIRN_OK) {
        return error->status;
    }
    cairn_console_print(steps->console, CAIRN_NOTE, "step %" PRIu64 " %s", s->life.number,
                        is_revoked ? "began while the script could not be saved, so it is undone and runs again"
                                   : "has talked to another part of the job, so it goes back with the script");
    s->provisional = 0;
    s->is_tied = false;
    cairn_step_life_roll_back(&steps->set, &s->life, fate);
    return CAIRN_OK;
}

/* Snapshots on the hosts' disks may be newer than those in DIR, and only the rank can tell. Then all
 * marks that have a number are confirmed, and the rank refuses a snapshot below them. */
cairn_status cairn_steps_revoke(cairn_steps *steps, const cairn_run_record *record, cairn_error *error)
{
    const char *const dir = steps != NULL ? steps->options->dir : NULL;
    char path[CAIRN_PATH_BYTES];
    uint64_t floor = 0;

    if (dir == NULL || !(cairn_rundir_has(dir, RUNDIR_PROVISIONAL_FLOOR) || cairn_rundir_has(dir, RUNDIR_TIES))) {
        return CAIRN_OK;
    }
    const cairn_restart_point point = cairn_restart_point_of(dir, record->run);
    const uint64_t snapshot = record->local != NULL ? CAIRN_TIE_OPEN - 1 : point.snapshot;
    cairn_status status = cairn_floor_read(dir, &floor, error);

    if (status != CAIRN_OK || snapshot < floor || (snapshot == 0 && point.may_exist)) {
        return status;
    }
    steps->has_had_ties = cairn_rundir_has(dir, RUNDIR_TIES);
    (void)cairn_rundir_path(path, dir, RUNDIR_HELD, NULL);
    (void)unlink(path);
    cairn_steps_find_requests(steps);
    status = end_steps(steps, snapshot, error);
    for (const step *s = steps->of; status == CAIRN_OK && s < steps->of + steps->count; s++) {
        status = check_conversations(steps, s, snapshot, error);
    }
    for (step *s = steps->of; status == CAIRN_OK && s < steps->of + steps->count; s++) {
        status = roll_back_step(steps, record->run, s, snapshot, error);
    }
    (void)cairn_rundir_path(path, dir, RUNDIR_PROVISIONAL_FLOOR, NULL);
    if (status == CAIRN_OK && unlink(path) != 0 && errno != ENOENT) {
        return cairn_fail_errno(error, errno, path, "remove");
    }
    return status;
}

void cairn_steps_review_hold(cairn_steps *steps)
{
    if (!steps->has_had_ties || (steps->set.is_restored && !steps->set.is_held)) {
        return;
    }
    steps->set.is_held = cairn_rundir_has(steps->options->dir, RUNDIR_HELD);
    steps->set.is_restored |= steps->set.is_held;
    for (step *s = steps->of; s < steps->of + steps->count; s++) {
        s->life.is_reopened = steps->set.is_held && cairn_steps_has_file(steps, s->life.number, RUNDIR_STEP_REOPENED);
    }
}

void cairn_steps_cancel_hold(const cairn_steps *steps)
{
    char path[CAIRN_PATH_BYTES];

    if (steps->has_had_ties && cairn_ties_have_reopened(steps->options->dir)) {
        (void)cairn_rundir_path(path, steps->options->dir, RUNDIR_HELD, NULL);
        (void)unlink(path);
    }
}
