#include "command/cli/run/context.h"

#include "command/cli/run/remember.h"
#include "command/supervisor/launcher/program.h"
#include "command/supervisor/restart/move.h"
#include "foundation/base/checksum.h"
#include "foundation/base/fail.h"
#include "foundation/base/parse.h"
#include "foundation/base/text.h"
#include "foundation/os/file.h"
#include "foundation/os/shell.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/stdin/copy.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <sys/stat.h>
#include <unistd.h>

#define PIPE_MS 200 /* for the first byte of a pipe whose writer was started at the same moment */

static bool is_same_file(const char *path, const char *other)
{
    struct stat a;
    struct stat b;

    return stat(path, &a) == 0 && stat(other, &b) == 0 && a.st_dev == b.st_dev && a.st_ino == b.st_ino;
}

cairn_status resume_workdir(const char *dir, const cairn_invocation *stored, char workdir[CAIRN_PATH_BYTES],
                            cairn_error *error)
{
    cairn_workdir last;
    char beside[CAIRN_PATH_BYTES];
    char quoted[2][CAIRN_PATH_BYTES];

    if (cairn_workdir_read(dir, &last, NULL) != CAIRN_OK) { /* the supervisor reports damage */
        cairn_move_recall(&last, stored);
    }
    const bool is_certain = cairn_move_follow(&last, dir, workdir, beside);

    cairn_workdir_free(&last);
    (void)cairn_shell_quote(quoted[0], sizeof quoted[0], beside);
    (void)cairn_shell_quote(quoted[1], sizeof quoted[1], workdir);
    return is_certain
               ? CAIRN_OK
               : cairn_fail(error, CAIRN_E_STATE,
                            "the run was moved or copied out of its working directory: say where it is to run "
                            "with --workdir %s%s%s",
                            beside[0] != '\0' ? quoted[0] : "", beside[0] != '\0' ? ", or --workdir " : "", quoted[1]);
}

/* ---------------------------------------------------------------- variables */

static bool has_entry(const char *list, const char *entry, size_t length)
{
    for (; *list != '\0'; list += strcspn(list, ":"), list += *list == ':') {
        if (strcspn(list, ":") == length && strncmp(list, entry, length) == 0) {
            return true;
        }
    }
    return false;
}

static void extend_search_path(const char *name, const char *current, const char *stored)
{
    cairn_pack list = {0};

    cairn_pack_printf(&list, "%s", current);
    for (; *stored != '\0'; stored += strcspn(stored, ":"), stored += *stored == ':') {
        const size_t length = strcspn(stored, ":");

        if (length > 0 && !has_entry(current, stored, length)) {
            cairn_pack_printf(&list, "%s%.*s", list.bytes > 0 ? ":" : "", (int)length, stored);
        }
    }
    if (cairn_pack_string(&list) != NULL) {
        (void)setenv(name, (const char *)list.data, 1);
    }
    free(list.data);
}

void resume_variables(const cairn_invocation *stored, cairn_strings *restored)
{
    char name[64];

    for (size_t i = 0; i < stored->environment.count; i++) {
        const char *const variable = stored->environment.items[i];
        const size_t length = strcspn(variable, "=");

        if (variable[length] != '=' || !run_is_remembered_variable(variable)) {
            continue;
        }
        (void)snprintf(name, sizeof name, "%.*s", (int)length, variable);
        const char *const current = getenv(name);
        if (run_is_search_path(name)) {
            extend_search_path(name, current != NULL ? current : "", variable + length + 1);
        } else if (current == NULL && setenv(name, variable + length + 1, 1) == 0) {
            cairn_strings_add(restored, "%s", variable);
        }
    }
}

const char *resume_program(const cairn_invocation *stored)
{
    const char *const name = stored->job.items[0];
    char path[CAIRN_PATH_BYTES];
    const bool is_usable = stored->program != NULL && cairn_find_in_path(stored->program, path);

    return is_usable && !(cairn_find_in_path(name, path) && is_same_file(path, stored->program)) ? stored->program
                                                                                                 : NULL;
}

/* ---------------------------------------------------------------- standard input */

static bool has_own_input(void)
{
    struct pollfd input = {.fd = STDIN_FILENO, .events = POLLIN};
    struct stat file;

    if (fstat(STDIN_FILENO, &file) != 0) {
        return false;
    }
    if (S_ISREG(file.st_mode)) {
        return file.st_size > lseek(STDIN_FILENO, 0, SEEK_CUR);
    }
    return S_ISFIFO(file.st_mode) && poll(&input, 1, PIPE_MS) > 0 && (input.revents & POLLIN) != 0;
}

/* With a `checksum`, the file is used only if it has that one. */
static bool redirect(const char *path, uint64_t offset, const char *checksum)
{
    char text[CAIRN_DIGEST_TEXT_BYTES] = "";
    cairn_digest digest;
    struct stat file;
    int fd = path != NULL ? open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK) : -1;
    const bool is_file = fd >= 0 && fstat(fd, &file) == 0 && S_ISREG(file.st_mode);

    if (is_file && checksum != NULL && cairn_digest_fd(fd, offset, &digest, NULL, path, NULL) == CAIRN_OK) {
        cairn_digest_print(digest, text);
    }
    const bool is_done = is_file && (checksum == NULL || strcmp(text, checksum) == 0) &&
                         lseek(fd, (off_t)offset, SEEK_SET) >= 0 && dup2(fd, STDIN_FILENO) >= 0;
    cairn_close(&fd);
    return is_done;
}

/* The input's path relative to the working directory, which may have moved; NULL: it is elsewhere. */
static const char *in_workdir(const cairn_invocation *stored)
{
    const char *rest = stored->input;

    return rest != NULL && cairn_take_text(&rest, stored->workdir) && cairn_take_text(&rest, "/") ? rest : NULL;
}

static cairn_status redirect_to_nothing(cairn_error *error)
{
    int fd = open("/dev/null", O_RDONLY | O_CLOEXEC);
    const bool is_done = fd >= 0 && dup2(fd, STDIN_FILENO) >= 0;

    cairn_close(&fd);
    return is_done ? CAIRN_OK : cairn_fail_errno(error, errno, "/dev/null", "open");
}

static bool is_copy_complete(const char *dir, const cairn_run_record *record)
{
    char path[CAIRN_PATH_BYTES];

    (void)cairn_rundir_child(path, cairn_input_copy_dir(path, dir, record->run), RUNDIR_STEP_INPUT_END, 0, NULL);
    return access(path, F_OK) == 0;
}

cairn_status resume_input(const char *dir, const cairn_invocation *stored, const cairn_run_record *record,
                          cairn_run_options *options, cairn_error *error)
{
    char empty[CAIRN_DIGEST_TEXT_BYTES];
    char copy[CAIRN_PATH_BYTES];
    char transparent_copy[CAIRN_PATH_BYTES];
    const bool may_differ = options->other_input || options->start_over || options->from_finished;

    /* Earlier releases recorded no checksum. */
    if (record->input[0] == '\0' || (may_differ && has_own_input())) {
        return CAIRN_OK;
    }
    if (strcmp(record->input, CAIRN_INPUT_IS_COPIED) == 0) {
        options->repeats_input = true;
        return is_copy_complete(dir, record) && !isatty(STDIN_FILENO) ? redirect_to_nothing(error) : CAIRN_OK;
    }
    cairn_digest_print(cairn_digest_of("", 0), empty);
    if (strcmp(record->input, empty) == 0) {
        return redirect_to_nothing(error);
    }
    (void)cairn_rundir_path(copy, dir, RUNDIR_INVOCATION_INPUT, NULL);
    (void)cairn_rundir_of_run(transparent_copy, dir, record->run, RUNDIR_KEPT_INPUT, NULL);
    const char *const checksum = may_differ ? NULL : record->input;
    if (redirect(in_workdir(stored), stored->input_offset, checksum) ||
        redirect(stored->input, stored->input_offset, checksum) || redirect(copy, 0, record->input) ||
        redirect(transparent_copy, 0, record->input) || has_own_input()) {
        return CAIRN_OK;
    }
    if (options->other_input) {
        return redirect_to_nothing(error);
    }
    if (stored->input == NULL) {
        return cairn_fail(error, CAIRN_E_STATE, "the run had standard input, which DIR does not have: add < FILE");
    }
    return cairn_fail(error, CAIRN_E_STATE,
                      "%s, the run's standard input, %s: add < FILE with the original, or resume with --other-input",
                      stored->input, access(stored->input, R_OK) == 0 ? "has changed" : "cannot be read");
}
