/* What `cairn resume` needs besides the saved state: its command, its working directory and its
 * input. A resume meets these before it has a rank, so only `cairn verify` comes here. */
#include "command/supervisor/check/parts.h"

#include "command/supervisor/restart/move.h"
#include "foundation/base/checksum.h"
#include "foundation/base/parse.h"
#include "foundation/os/file.h"
#include "foundation/os/shell.h"
#include "foundation/rundir/input_files/changes.h"
#include "foundation/rundir/invocation.h"
#include "foundation/rundir/stdin/check.h"
#include "foundation/rundir/stdin/copy.h"

#include <fcntl.h>
#include <unistd.h>

/* Another user's is not read. */
static bool read_invocation(cairn_check *check, const cairn_run_record *record, cairn_invocation *invocation)
{
    cairn_pack advice = {0};
    cairn_error error;
    const cairn_status status = cairn_invocation_read(check->dir, invocation, &error);

    if (status == CAIRN_E_NOT_FOUND || status == CAIRN_E_ACCESS) {
        cairn_check_warn(check, "%s; `cairn resume` %s", error.text,
                         status == CAIRN_E_ACCESS ? "accepts only a file that its user alone can write"
                                                  : "knows only the run's arguments");
    } else if (status != CAIRN_OK) {
        cairn_identity_advise_repeat(&advice, record, check->dir);
        cairn_check_refuse(check, status, "%s. %s", error.text, cairn_shell_text(&advice));
        free(advice.data);
    }
    return status == CAIRN_OK;
}

/* ---------------------------------------------------------------- the working directory */

/* Returns whether the working directory is there. `invocation` may be NULL. */
static bool find_workdir(cairn_check *check, const cairn_invocation *invocation, cairn_workdir *workdir)
{
    char dir[CAIRN_PATH_BYTES];
    char place[CAIRN_PATH_BYTES];
    char beside[CAIRN_PATH_BYTES];
    cairn_error error;
    const cairn_status status = cairn_workdir_read(check->dir, workdir, &error);

    if (status != CAIRN_OK && status != CAIRN_E_NOT_FOUND && status != CAIRN_E_ACCESS) {
        cairn_check_refuse(check, status, "%s", error.text);
        return false;
    }
    if (status != CAIRN_OK && invocation != NULL) {
        cairn_move_recall(workdir, invocation);
    }
    if (workdir->names.count == 0 || realpath(check->dir, dir) == NULL) {
        return false;
    }
    if (!cairn_move_follow(workdir, dir, place, beside) || access(place, F_OK) != 0) {
        cairn_check_warn(check,
                         "DIR is no longer with its working directory, %s. `cairn resume` needs --workdir, and the "
                         "program's files were not checked",
                         workdir->place);
        return false;
    }
    return cairn_move_assume(workdir, place, dir, &error) == CAIRN_OK;
}

/* ---------------------------------------------------------------- input */

static void check_input_files(cairn_check *check, const char *place)
{
    static const char *const outcomes[] = {
        [CAIRN_RESUME_WARNS_ALONE] = "that does not prevent a resume",
        [CAIRN_RESUME_WARNS] = "that does not prevent a resume",
        [CAIRN_RESUME_ASKS_ALONE] = "that does not prevent `cairn resume`, or the resume of a task of an array",
        [CAIRN_RESUME_ASKS] = "a repeated command is refused, but `cairn resume` may continue",
    };
    cairn_input_changes changes;
    cairn_error error;

    if (cairn_inputs_compare(check->dir, place, &changes, &error) != CAIRN_OK) {
        cairn_check_warn(check, "%s, so it is unknown whether the run's input files have changed", error.text);
    }
    for (size_t i = 0; i < changes.count; i++) {
        const cairn_input_change *const change = &changes.items[i];

        cairn_check_warn(check, "%s %s %s; %s", change->noun, change->name, change->what,
                         outcomes[change->consequence]);
    }
    cairn_input_changes_free(&changes);
}

static bool has_digest(const char *path, uint64_t offset, const char *wanted)
{
    char text[CAIRN_DIGEST_TEXT_BYTES] = "";
    cairn_digest digest;
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);

    if (fd >= 0 && cairn_digest_fd(fd, offset, &digest, NULL, path, NULL) == CAIRN_OK) {
        cairn_digest_print(digest, text);
    }
    cairn_close(&fd);
    return strcmp(text, wanted) == 0;
}

/* The places where `cairn resume` looks for the file that was standard input. */
static bool finds_input(const char *dir, const cairn_run_record *record, const cairn_invocation *invocation,
                        const char *place)
{
    char path[CAIRN_PATH_BYTES];
    const char *inner = invocation->input;

    (void)cairn_rundir_path(path, dir, RUNDIR_INVOCATION_INPUT, NULL);
    if (has_digest("/dev/null", 0, record->input) || has_digest(path, 0, record->input)) {
        return true;
    }
    return inner != NULL &&
           (has_digest(inner, invocation->input_offset, record->input) ||
            (cairn_take_text(&inner, invocation->workdir) && cairn_take_text(&inner, "/") &&
             has_digest(cairn_path_join(path, place, inner), invocation->input_offset, record->input)));
}

static void check_standard_input(cairn_check *check, const cairn_run_record *record, const cairn_invocation *invocation,
                                 const char *place)
{
    const bool is_file = record->input[0] != '\0' && strcmp(record->input, CAIRN_INPUT_IS_COPIED) != 0;
    cairn_error error;
    const cairn_status status = cairn_input_check_run(check->dir, record, &error);

    if (status == CAIRN_E_CORRUPT && is_file && finds_input(check->dir, record, invocation, place)) {
        cairn_check_warn(check, "the copy of standard input is missing or damaged, and is made again from its file");
    } else if (status != CAIRN_OK) {
        cairn_check_refuse(check, status, "%s", error.text);
    } else if (is_file && record->transparent == 0 && invocation->input != NULL &&
               !finds_input(check->dir, record, invocation, place)) {
        cairn_check_refuse(check, CAIRN_E_MISMATCH,
                           "%s, the run's standard input, has changed or is gone. Resume with < FILE and the original, "
                           "or with --other-input",
                           invocation->input);
    }
}

bool check_surroundings(cairn_check *check, const cairn_run_record *record, cairn_workdir *workdir)
{
    cairn_invocation invocation;
    const bool has_invocation = read_invocation(check, record, &invocation);
    const bool is_found = find_workdir(check, has_invocation ? &invocation : NULL, workdir);

    if (is_found) {
        check_input_files(check, workdir->place);
    }
    check_standard_input(check, record, has_invocation ? &invocation : &(cairn_invocation){0}, workdir->place);
    cairn_invocation_free(&invocation);
    return is_found;
}
