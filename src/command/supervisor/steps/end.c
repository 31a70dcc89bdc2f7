#include "command/supervisor/steps/end.h"

#include "command/supervisor/steps/files.h"
#include "command/supervisor/steps/standin.h"
#include "foundation/base/parse.h"
#include "foundation/os/file.h"
#include "foundation/os/shell.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/requests/news.h"
#include "foundation/rundir/steps/home.h"
#include "foundation/rundir/steps/step.h"
#include "foundation/rundir/steps/ties.h"
#include "protocols/snapshot/store/files.h"
#include "protocols/snapshot/store/store.h"

#include <signal.h>
#include <string.h>

#define NOT_EXECUTABLE 126 /* as in a shell */
#define NOT_FOUND      127
#define NAME_BYTES     64

/* The name by which the script has called the launcher. Cairn may use the other one. */
static const char *launcher_name(char name[NAME_BYTES], const char *step)
{
    cairn_step_request request;
    const bool is_known = cairn_step_request_read(step, &request, NULL) == CAIRN_OK;

    (void)snprintf(name, NAME_BYTES, "%s", is_known ? cairn_path_base(request.arguments.items[0]) : "mpirun");
    cairn_step_request_free(&request);
    return name;
}

static cairn_launcher_family family_of(const char *step)
{
    cairn_step_request request;
    const cairn_launcher_family family = cairn_step_request_read(step, &request, NULL) == CAIRN_OK
                                             ? cairn_step_request_family(&request)
                                             : LAUNCHER_OPEN_MPI;

    cairn_step_request_free(&request);
    return family;
}

cairn_status cairn_step_refuse_alone(const cairn_run_options *options, cairn_error *error)
{
    char command[CAIRN_SHELL_COMMAND_BYTES];
    char dir[CAIRN_PATH_BYTES];
    uint64_t number = 0;

    return !options->kind.is_step && cairn_step_locate(options->dir, dir, &number) &&
                   cairn_rundir_has(dir, RUNDIR_FLOOR)
               ? cairn_fail(error, CAIRN_E_STATE,
                            "this DIR is step %llu of a job script, and runs only with it: %.400s",
                            (unsigned long long)number, cairn_shell_command(command, "resume", dir))
               : CAIRN_OK;
}

bool cairn_step_has_ended(const char *step)
{
    return cairn_step_result_read(step, &(int){0}, NULL) == CAIRN_OK;
}

bool cairn_step_is_failure_final(const cairn_run *run, const cairn_verdict *verdict)
{
    return verdict->outcome == CAIRN_OUTCOME_ENDED && run->newest_snapshot == 0 &&
           (verdict->exit_status == NOT_EXECUTABLE || verdict->exit_status == NOT_FOUND);
}

bool cairn_step_outlasts_failure(const cairn_run *run)
{
    const cairn_run_options *const options = run->options;

    return options->kind.outlasts_failure && (cairn_restart_point_of(options->dir, run->record->run).may_exist ||
                                              (run->record->local != NULL && run->newest_snapshot > 0));
}

cairn_verdict cairn_step_verdict_on_signal(const char *step, int signal)
{
    cairn_verdict verdict = cairn_verdict_failed(cairn_launcher_status_on_signal(family_of(step), signal),
                                                 "ended by the script (signal %d)", signal);

    verdict.outcome = CAIRN_OUTCOME_ENDED;
    verdict.is_own = true;
    verdict.is_requested = true;
    return verdict;
}

void cairn_step_report(const cairn_run *run, const char *failure)
{
    const char *const advice = strstr(failure, ": the program's own failure");
    char name[NAME_BYTES];
    char line[1024];

    if (run->options->kind.is_native) { /* the launcher has spoken for itself */
        return;
    }
    (void)snprintf(line, sizeof line, "%s: error: %.*s\n", launcher_name(name, run->options->dir),
                   (int)(advice != NULL ? (size_t)(advice - failure) : strlen(failure)), failure);
    cairn_console_write_err(run->console, line, strlen(line));
}

/* Tasks may have failed one by one. srun names them. */
static int add_failed_tasks(const cairn_run *run, int result)
{
    char buffer[CAIRN_PATH_BYTES];
    const char *const home = cairn_call_home(buffer, run->options->dir, run->record->run, run->options->kind.is_step);
    char path[CAIRN_PATH_BYTES];
    char text[NAME_BYTES];
    uint64_t *tasks = NULL;
    size_t count = 0;

    (void)cairn_rundir_path(path, home, RUNDIR_TASKS, NULL);
    (void)cairn_rundir_list(path, RUNDIR_TASK_STATUS, &tasks, &count, NULL);
    const cairn_launcher_family family = count > 0 ? family_of(home) : LAUNCHER_OPEN_MPI;

    while (count-- > 0) {
        (void)cairn_rundir_numbered(path, home, RUNDIR_TASK_STATUS, tasks[count], NULL);
        const int status = cairn_file_read_line(path, text, sizeof text) ? (int)cairn_leading_u64(text, 1) : 1;

        if (status != 0 && family == LAUNCHER_SLURM) {
            (void)snprintf(text, sizeof text, "task %llu ended with exit status %d", (unsigned long long)tasks[count],
                           status);
            if (run->options->kind.is_step) {
                cairn_step_report(run, text);
            } else {
                cairn_console_print(run->console, CAIRN_NOTE, "%s", text);
            }
        }
        result = cairn_launcher_add_status(family, result, status);
    }
    free(tasks);
    return result;
}

cairn_verdict cairn_step_judge_tasks(const cairn_run *run, cairn_verdict verdict)
{
    if (verdict.is_own) {
        verdict.exit_status = add_failed_tasks(run, verdict.exit_status);
        return verdict;
    }
    const int status = verdict.outcome == CAIRN_OUTCOME_DONE ? add_failed_tasks(run, 0) : 0;

    if (status != 0) {
        verdict = cairn_verdict_failed(status, "the program ended with exit status %d", status);
        verdict.outcome = CAIRN_OUTCOME_ENDED;
        verdict.is_own = true;
    }
    return verdict;
}

cairn_status cairn_step_discard_snapshots(const char *dir, const cairn_run_record *record, cairn_error *error)
{
    cairn_entry *entries = NULL;
    size_t count = 0;
    cairn_status status = cairn_store_list(dir, record->run, CAIRN_DEPTH_SEALS, &entries, &count, error);

    for (size_t i = 0; status == CAIRN_OK && i < count; i++) {
        if (entries[i].commit != NULL && strcmp(entries[i].commit->run, record->run) == 0) {
            status = cairn_store_remove(dir, entries[i].number, &(bool){false}, error);
        }
    }
    cairn_store_list_free(entries, count);
    if (record->local != NULL) {
        (void)cairn_store_prune_local(record->local, record->run, UINT64_MAX, &(cairn_local_freed){0}, NULL);
    }
    return status;
}

int cairn_step_end(cairn_run *run, int result)
{
    const char *const step = run->options->dir;
    cairn_error error;
    const bool may_be_reopened = cairn_tie_read(step) != 0;

    result = add_failed_tasks(run, result);
    if (cairn_step_result_write(step, result, &error) != CAIRN_OK) {
        cairn_console_print(run->console, CAIRN_ERROR, "its end cannot be recorded: %s", error.text);
        return CAIRN_EXIT_CANNOT_WRITE;
    }
    cairn_standin_tell(run->options->step, CAIRN_NEWS_OF_STEP);
    if (run->record != NULL && run->record->launches > 0 && !may_be_reopened) {
        if (!cairn_step_has_crashed(step, &(uint32_t){0})) {
            (void)cairn_run_record_finish(step, run->record, NULL); /* only the result counts */
        }
        if (run->record->local != NULL) {
            (void)cairn_store_prune_local(run->record->local, run->record->run, UINT64_MAX, &(cairn_local_freed){0},
                                          NULL);
        }
    }
    return CAIRN_EXIT_OK;
}
