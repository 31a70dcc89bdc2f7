#include "command/supervisor/check/parts.h"

#include "command/start/facts.h"
#include "command/supervisor/restart/back.h"
#include "command/supervisor/restart/files.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/rundir/debugging.h"
#include "foundation/rundir/invocation.h"
#include "foundation/rundir/lost.h"
#include "foundation/rundir/state.h"
#include "foundation/rundir/steps/floor.h"
#include "protocols/snapshot/store/store.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

cairn_status cairn_check_record(const char *dir, cairn_run_record **record, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    cairn_error cause;
    cairn_status status = cairn_run_record_read(dir, record, &cause);

    if (status == CAIRN_E_NOT_FOUND && cairn_rundir_has(dir, RUNDIR_CONSENSUS) && cairn_store_has_committed(dir)) {
        (void)cairn_rundir_path(path, dir, RUNDIR_RECORD, NULL);
        status = cairn_fail(&cause, CAIRN_E_CORRUPT, "%s is missing", path);
    }
    if (status != CAIRN_E_CORRUPT) {
        return status == CAIRN_OK ? CAIRN_OK : cairn_fail(error, status, "%s", cause.text);
    }
    return cairn_fail(error, status, "%.400s. Restore it from a copy, or repeat `cairn run` with --start-over",
                      cause.text);
}

/* Set the first three fields of `part`. */
static cairn_status check_parts(cairn_check *check, checked_part *part, cairn_error *error)
{
    const cairn_run_record *const record = part->record;

    part->script = record != NULL && record->script && !record->finished ? part : NULL;
    check->is_forced = part->script != NULL && cairn_files_are_forced(check->dir, record->run);
    if (record != NULL && !record->finished && cairn_lost_is_marked(check->dir, record->run) &&
        !cairn_files_are_forced(check->dir, record->run)) {
        cairn_check_refuse(check, CAIRN_E_CORRUPT,
                           "%s was renamed while its run went on, so the files may have changes that it has not "
                           "recorded. --force resumes with the files as they are, and --start-over begins anew",
                           check->dir);
        return CAIRN_OK;
    }
    cairn_status status = check_part(check, part, error);

    status = status == CAIRN_OK && part->script != NULL ? check_steps(check, part, error) : status;
    free(part->awaited.steps);
    return status;
}

/* Whether `cairn resume` would have the option. */
static bool remembers_to_close(const char *dir)
{
    cairn_invocation last = {0};
    const bool does = cairn_invocation_read(dir, &last, NULL) == CAIRN_OK &&
                      cairn_strings_find(&last.options, "close-connections") != NULL;

    cairn_invocation_free(&last);
    return does;
}

cairn_status cairn_check_run(cairn_check *check, cairn_error *error)
{
    cairn_run_record *record = NULL;
    cairn_workdir workdir = {0};
    checked_part part = {.dir = check->dir};
    cairn_error fault;
    const bool is_active = cairn_rundir_is_held(check->dir, true, NULL);
    cairn_status status = cairn_check_record(check->dir, &record, &fault);

    check->condition = is_active                            ? CAIRN_RUN_ACTIVE
                       : status == CAIRN_E_NOT_FOUND        ? CAIRN_RUN_ABSENT
                       : record != NULL && record->finished ? CAIRN_RUN_FINISHED
                                                            : CAIRN_RUN_STOPPED;
    if (status != CAIRN_OK && status != CAIRN_E_NOT_FOUND) {
        cairn_check_refuse(check, status, "%s", fault.text);
    } else if (record != NULL && check->condition == CAIRN_RUN_STOPPED) {
        const char *const futility = cairn_run_why_futile(cairn_run_facts_of(check->dir, record));

        if (futility != NULL) {
            cairn_check_warn(check, "a resume cannot help: %s", futility);
        }
        part.workdir = check_surroundings(check, record, &workdir) ? &workdir : NULL;
    }
    part.record = record;
    check->may_repeat_conversations = remembers_to_close(check->dir);
    status = check_parts(check, &part, error);
    cairn_workdir_free(&workdir);
    cairn_run_record_free(record);
    return status;
}

/* ---------------------------------------------------------------- before a resume */

static cairn_status repair(const cairn_repair *what, cairn_error *error)
{
    char parent[CAIRN_PATH_BYTES];
    const cairn_status status = cairn_make_directories(cairn_path_parent(parent, what->path), error);

    if (status != CAIRN_OK) {
        return status;
    }
    int fd = open(what->path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    const int failure = fd >= 0 && ftruncate(fd, (off_t)what->size) == 0 ? cairn_sync_descriptor(fd) : errno;

    cairn_close(&fd);
    return failure == 0 ? cairn_sync_directory(parent, error) : cairn_fail_errno(error, failure, what->path, "write");
}

/* An older snapshot of the script might need what is lost, so this one becomes its floor. */
static cairn_status repair_all(const cairn_check *check, uint64_t snapshot, cairn_error *error)
{
    cairn_status status = check->repair_count > 0 ? cairn_floor_raise(check->dir, snapshot, error) : CAIRN_OK;

    for (size_t i = 0; status == CAIRN_OK && i < check->repair_count; i++) {
        status = repair(&check->repairs[i], error);
    }
    return status;
}

cairn_status cairn_check_before_resume(cairn_run *run, cairn_error *error)
{
    cairn_check check = {.dir = run->options->dir, .condition = CAIRN_RUN_STOPPED};
    checked_part part = {.dir = check.dir, .record = run->record};

    if (cairn_check_authors(run, error) != CAIRN_OK) {
        cairn_back_revoke(run);
        return CAIRN_E_ACCESS;
    }
    if (run->options->kind.is_step || run->record->launches == 0) {
        return CAIRN_OK;
    }
    check.may_repeat_conversations = run->options->close_connections || cairn_debugging_read(check.dir).is_on;
    cairn_status status = check_parts(&check, &part, error);

    for (size_t i = 0; i < check.warnings.count; i++) {
        cairn_console_print(run->console, CAIRN_WARNING, "%s", check.warnings.items[i]);
    }
    if (status == CAIRN_OK && check.status != CAIRN_OK) {
        status = cairn_fail(error, check.status, "%s",
                            check.refusals.count > 0 ? check.refusals.items[0] : cairn_status_text(check.status));
        cairn_back_revoke(run);
    }
    status = status == CAIRN_OK ? repair_all(&check, part.point.snapshot, error) : status;
    cairn_check_free(&check);
    return status;
}
