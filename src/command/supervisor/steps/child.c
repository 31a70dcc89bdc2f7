#include "command/supervisor/steps/child.h"

#include "command/supervisor/substitute.h"
#include "foundation/base/fail.h"
#include "foundation/os/child.h"
#include "foundation/os/file.h"
#include "foundation/os/proc.h"
#include "foundation/os/shell.h"
#include "foundation/rundir/config.h"
#include "foundation/rundir/debugging.h"
#include "foundation/rundir/steps/step.h"

#include <fcntl.h>
#include <math.h>
#include <unistd.h>

static void add_options(cairn_strings *words, const cairn_run_options *options)
{
    const cairn_strings *const remembered = &options->invocation->options;

    for (size_t i = 0; i < remembered->count; i++) {
        cairn_strings_add(words, "--%s", remembered->items[i]);
    }
    if (options->ignore_cpu_features) {
        cairn_strings_add(words, "--ignore-cpu-features");
    }
}

bool cairn_step_has_ranks(const char *step)
{
    cairn_step_request request = {0};
    const bool has =
        cairn_step_request_read(step, &request, NULL) == CAIRN_OK && !cairn_step_request_is_command(&request);

    cairn_step_request_free(&request);
    return has;
}

/* Takes an order of --kill from the script's own rank. Returns false if that no longer has it. */
static bool take_kill(const char *dir, uint32_t index)
{
    char path[CAIRN_PATH_BYTES];

    (void)cairn_rundir_numbered(path, dir, RUNDIR_KILLED, index, NULL);
    int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, CAIRN_FILE_MODE);
    const bool is_taken = fd >= 0;

    cairn_close(&fd);
    return is_taken;
}

static void add_kills(cairn_strings *words, const cairn_run_options *options, double elapsed)
{
    for (uint32_t i = 0; i < options->kill_count; i++) {
        if (take_kill(options->dir, i) || options->kills[i].at > elapsed) {
            cairn_strings_add(words, "--kill=%u@%.3f", options->kills[i].rank, fmax(options->kills[i].at - elapsed, 0));
        }
    }
}

cairn_status cairn_step_start(const cairn_run_options *options, const char *step, double elapsed, int notices,
                              pid_t *pid, cairn_error *error)
{
    char self[CAIRN_PATH_BYTES];
    char detour[CAIRN_PATH_BYTES];
    cairn_strings words = {0};
    sigset_t blocked;

    if (cairn_debugging_read(options->dir).is_on && !cairn_debugging_read(step).is_on) {
        return cairn_fail(error, CAIRN_E_STATE, "the debugger's copy of a script cannot start a new step");
    }
    (void)sigemptyset(&blocked);
    for (const int *number = (const int[]){SIGUSR1, SIGUSR2, SIGTERM, CAIRN_STEP_FORCE, 0}; *number != 0; number++) {
        (void)sigaddset(&blocked, *number); /* until the child can act on them */
    }
    (void)sigaddset(&blocked, CAIRN_STEP_ASK_ANEW);
    cairn_strings_add(&words, "%s", cairn_program_name());
    cairn_strings_add(&words, CAIRN_STEP_COMMAND);
    cairn_strings_add(&words, "%s", step);
    add_options(&words, options);
    if (options->kill_count > 0 && cairn_step_has_ranks(step)) {
        add_kills(&words, options, elapsed);
    }
    (void)cairn_path_format(detour, NULL, "%s=%s", cairn_config_name(CONFIG_DETOUR), cairn_substitute_order());
    const cairn_child child = {
        .env = (const char *const[]){detour, NULL},
        .argv = (const char *const *)words.items,
        .program = cairn_proc_path(self, getpid(), "exe"), /* even if Cairn was installed anew */
        .fds = {{STDIN_FILENO, CAIRN_CHILD_NULL},
                {STDOUT_FILENO, notices},
                {STDERR_FILENO, notices},
                {CAIRN_STEP_NOTICES, notices}},
        .close_others = true, /* the step may outlast the pipes that the caller has given */
        .new_group = true,
        .blocked = &blocked,
        .death_signal = SIGKILL,
    };
    const cairn_status status = words.has_failed ? cairn_fail(error, CAIRN_E_NOMEM, "the command line of a step")
                                                 : cairn_child_start(&child, pid, error);
    cairn_strings_free(&words);
    return status;
}
