/* The steps that began while the script could not be saved (rundir/steps/provisional.h). */
#include "command/supervisor/steps/parts.h"

#include "command/supervisor/monitor/processes.h"
#include "command/supervisor/record.h"
#include "command/supervisor/restart/point.h"
#include "command/supervisor/steps/child.h"
#include "command/supervisor/steps/files.h"
#include "foundation/base/fail.h"
#include "foundation/os/long_wait.h"
#include "foundation/os/time.h"
#include "foundation/rundir/state.h"
#include "foundation/rundir/steps/floor.h"
#include "foundation/rundir/steps/provisional.h"
#include "foundation/rundir/steps/signals.h"
#include "foundation/rundir/steps/step.h"
#include "foundation/rundir/steps/task.h"
#include "transparent/journal/journal.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#define KILLED_STATUS    (128 + SIGKILL)
#define POLL_SECONDS     0.05
#define PATIENCE_SECONDS 120.0

void cairn_steps_confirm(cairn_steps *steps, uint64_t snapshot)
{
    const char *const dir = steps->options->dir;
    char path[CAIRN_PATH_BYTES];
    uint64_t floor = 0;

    for (step *s = steps->of; s < steps->of + steps->count; s++) {
        if (s->provisional == 0) {
            continue;
        }
        if (floor == 0) {
            (void)cairn_floor_read(dir, &floor, NULL);
        }
        if ((s->provisional > snapshot && s->provisional > floor) ||
            cairn_provisional_confirm(dir, cairn_steps_path(path, steps, s->life.number), NULL) != CAIRN_OK) {
            continue;
        }
        if (s->life.state >= CAIRN_STEP_ENDED) {
            cairn_step_discard_state(path);
            s->provisional = 0;
        }
    }
}

/* A supervisor that was killed may have left the step's own, which is no child of this one. */
static cairn_status end_step(cairn_steps *steps, const step *s, const char *path, cairn_error *error)
{
    const double deadline = cairn_monotonic() + PATIENCE_SECONDS;
    cairn_long_wait wait = {0};

    if (s->life.state == CAIRN_STEP_RUNNING || cairn_rundir_is_held(path, false, NULL)) {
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
    }
    while (cairn_rundir_is_held(path, true, NULL)) {
        if (cairn_monotonic() > deadline) {
            return cairn_fail(error, CAIRN_E_BUSY, "step %" PRIu64 " has to begin again, but does not end",
                              s->life.number);
        }
        cairn_sleep(POLL_SECONDS);
    }
    return CAIRN_OK;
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
    cairn_processes_kill((cairn_run_key){record->run, path});
    (void)cairn_rundir_of_run(script_journal, steps->options->dir, run, RUNDIR_JOURNAL, NULL);
    (void)cairn_rundir_of_run(step_journal, path, record->run, RUNDIR_JOURNAL, NULL);
    const cairn_adoption adoption = {
        .script_journal = script_journal,
        .step_journal = step_journal,
        .step = (uint32_t)s->life.number,
        .attempt = s->provisional,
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
static cairn_status revoke_step(cairn_steps *steps, const char *run, size_t index, cairn_error *error)
{
    step *const s = &steps->of[index];
    char path[CAIRN_PATH_BYTES];
    cairn_status status = end_step(steps, s, cairn_steps_path(path, steps, s->life.number), error);

    if (status == CAIRN_OK && !cairn_steps_has_file(steps, s->life.number, RUNDIR_STEP_RESULT)) {
        status = cairn_step_result_write(path, KILLED_STATUS, error);
    }
    status = status == CAIRN_OK ? hand_over_journal(steps, run, s, error) : status;
    status = status == CAIRN_OK ? cairn_provisional_revoke(path, error) : status;
    cairn_console_print(steps->console, CAIRN_NOTE,
                        "step %" PRIu64 " began while the script could not be saved, so it is undone and runs again",
                        s->life.number);
    s->provisional = 0;
    cairn_steps_tell(steps, index, (cairn_step_event){.kind = CAIRN_STEP_ON_FOUND, .has_result = true});
    return status;
}

/* Snapshots on the hosts' disks may be newer than those in DIR, and only the rank can tell. If the
 * steps stay as they are, the rank refuses a snapshot below the provisional floor. */
cairn_status cairn_steps_revoke(cairn_steps *steps, const cairn_run_record *record, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    uint64_t floor = 0;

    if (steps == NULL || record->local != NULL || !cairn_rundir_has(steps->options->dir, RUNDIR_PROVISIONAL_FLOOR)) {
        return CAIRN_OK;
    }
    const cairn_restart_point point = cairn_restart_point_of(steps->options->dir, record->run);
    cairn_status status = cairn_floor_read(steps->options->dir, &floor, error);

    if (status != CAIRN_OK || point.snapshot < floor || (point.snapshot == 0 && point.may_exist)) {
        return status;
    }
    cairn_steps_find_requests(steps);
    for (step *s = steps->of; s < steps->of + steps->count; s++) {
        s->provisional = cairn_provisional_attempt(cairn_steps_path(path, steps, s->life.number));
        if (s->provisional == UINT64_MAX) {
            return cairn_fail(error, CAIRN_E_IO, "%.400s cannot be read", path);
        }
        status = status == CAIRN_OK && s->provisional <= point.snapshot
                     ? cairn_provisional_confirm(steps->options->dir, path, error)
                     : status;
    }
    for (size_t i = 0; status == CAIRN_OK && i < steps->count; i++) {
        status = steps->of[i].provisional > point.snapshot ? revoke_step(steps, record->run, i, error) : CAIRN_OK;
    }
    (void)cairn_rundir_path(path, steps->options->dir, RUNDIR_PROVISIONAL_FLOOR, NULL);
    if (status == CAIRN_OK && unlink(path) != 0) {
        return cairn_fail_errno(error, errno, path, "remove");
    }
    return status;
}
