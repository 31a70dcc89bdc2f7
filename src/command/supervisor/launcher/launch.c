#include "command/supervisor/launcher/launch.h"

#include "command/supervisor/launcher/exports.h"
#include "command/supervisor/launcher/layout.h"
#include "command/supervisor/launcher/preload.h"
#include "command/supervisor/launcher/script.h"
#include "command/supervisor/terminal/relay.h"
#include "foundation/base/array.h"
#include "foundation/base/fail.h"
#include "foundation/base/text.h"
#include "foundation/os/debug_log.h"
#include "foundation/os/file.h"
#include "foundation/os/given.h"
#include "foundation/os/shell.h"
#include "foundation/os/time.h"
#include "foundation/rundir/config.h"
#include "foundation/rundir/ending.h"
#include "foundation/rundir/findings.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

/* Adds what the launcher starts for each rank. */
static void add_rank_command(const cairn_launch_plan *plan, cairn_command *command)
{
    const cairn_run_options *const options = plan->options;

    if (options->view != NULL) {
        cairn_command_add(command, CAIRN_ARGV(options->view, options->dir));
    }
    if (options->layout != NULL && options->layout->entry_tool != NULL) {
        cairn_command_add(command, CAIRN_ARGV(options->layout->entry_tool, "enter", options->dir));
    }
    cairn_command_add_line(command, options->container);
    if (options->kind.saves_processes) {
        cairn_command_add(command, CAIRN_ARGV(plan->program->companion));
    }
    cairn_command_add(command, CAIRN_ARGV(plan->program->path));
    /* A script's arguments are in CONFIG_SCRIPT_COMMAND, and a step's in its table of tasks. */
    if (!options->kind.is_part) {
        cairn_command_add(command, plan->arguments);
    }
}

static void add_rank_program(const cairn_launch_plan *plan, cairn_command *command)
{
    cairn_command_add(command, CAIRN_ARGV(plan->traits->rank_program));
    if (plan->program->preload_list != NULL) {
        cairn_strings_add(&command->arguments, "LD_PRELOAD=%s", plan->program->preload_list);
    }
    cairn_command_add(command, CAIRN_ARGV("--"));
}

static bool build_command(const cairn_launch_plan *plan, const cairn_scratch *scratch, cairn_command *command)
{
    const cairn_run_options *const options = plan->options;
    char **const user_arguments =
        cairn_shell_split_leniently(options->launcher_arguments != NULL ? options->launcher_arguments : "");

    if (user_arguments == NULL) {
        return false;
    }
    if (!options->launcher->is_the_rank) {
        cairn_command_add(command,
                          CAIRN_ARGV(options->launcher->needs_own_path ? plan->traits->path : options->launcher->name));
    }
    options->launcher->build(plan, scratch, command);
    cairn_preload_add_arguments(plan->program, user_arguments, &command->arguments);
    if (plan->traits->rank_program[0] != '\0') {
        add_rank_program(plan, command);
    }
    add_rank_command(plan, command);
    free(user_arguments);
    return !command->arguments.has_failed && !command->environment.has_failed;
}

static void log_command(const cairn_launch_plan *plan, const cairn_command *command, cairn_console *console)
{
    const time_t now = time(NULL);
    char when[32] = "";
    cairn_pack line = {0};
    struct tm local;

    if (localtime_r(&now, &local) != NULL) {
        (void)strftime(when, sizeof when, "%Y-%m-%d %H:%M:%S", &local);
    }
    cairn_pack_printf(&line, "== launch %u, %s:", plan->number, when);
    for (size_t i = 0; i < command->arguments.count; i++) {
        cairn_pack_printf(&line, " %s",
                          i == 0 && plan->traits->path[0] != '\0' ? plan->traits->path : command->arguments.items[i]);
    }
    cairn_pack_printf(&line, "\n");
    if (cairn_pack_ok(&line)) {
        cairn_console_log(console, (const char *)line.data, line.bytes);
    }
    free(line.data);
}

/* The length of a word without the value of a variable, as in NAME=VALUE or --env=NAME=VALUE. */
static size_t length_without_value(const char *word)
{
    const char *equals = strchr(word, '=');

    if (equals != NULL && cairn_starts_with(word, "--")) {
        equals = strchr(equals + 1, '=');
    }
    return equals != NULL ? (size_t)(equals + 1 - word) : strlen(word);
}

/* Hydra's options have the form -genv NAME VALUE. */
static bool is_value_of_variable(const cairn_strings *words, size_t index)
{
    if (index < 2 || words->items[index - 2][0] != '-' || strchr(words->items[index - 1], '=') != NULL) {
        return false;
    }
    const char *const option = words->items[index - 2] + strspn(words->items[index - 2], "-");

    return strcmp(option, "env") == 0 || strcmp(option, "genv") == 0;
}

/* The debug log is meant to be passed on, so it has neither values nor the program's arguments. */
static void debug_command(const cairn_launch_plan *plan, const cairn_command *command)
{
    const cairn_strings *const words = &command->arguments;
    size_t own = 0;
    cairn_pack line = {0};

    while (!plan->options->kind.is_part && plan->arguments[own] != NULL) {
        own++;
    }
    for (size_t i = 0; i + own < words->count; i++) {
        const size_t length = is_value_of_variable(words, i) ? 0 : length_without_value(words->items[i]);

        cairn_pack_printf(&line, " %.*s%s", (int)length, words->items[i], words->items[i][length] != '\0' ? "..." : "");
    }
    CAIRN_DEBUG(DEBUG_LAUNCH, "launch %u starts %s (ranks: %u, with spares: %u)%s%s", plan->number, plan->program->path,
                plan->options->ranks, cairn_plan_ranks(plan), plan->reason[0] != '\0' ? ", because " : "",
                plan->reason);
    CAIRN_DEBUG(DEBUG_LAUNCH, "its command is:%s", cairn_shell_text(&line));
    free(line.data);
}

/* Opens a pipe whose reading end, *ours, does not block. */
static bool open_pipe(int *ours, int *theirs)
{
    int ends[2];

    if (pipe2(ends, O_CLOEXEC) != 0) {
        return false;
    }
    *ours = ends[0];
    *theirs = ends[1];
    return fcntl(*ours, F_SETFL, O_NONBLOCK) == 0;
}

/* The launcher inherits the descriptor, though its ranks do not. */
static cairn_child_fd inherit(int fd)
{
    return fd >= 0 ? (cairn_child_fd){fd, fd} : (cairn_child_fd){0};
}

/* A launcher does this for its ranks. The supervisor itself ignores SIGPIPE. */
static int reset_signals(void *unused)
{
    (void)unused;
    (void)signal(SIGPIPE, SIG_DFL);
    (void)signal(SIGINT, SIG_DFL);
    (void)signal(SIGTERM, SIG_DFL);
    return 0;
}

static bool pass_given(cairn_given_passing *given, cairn_command *command)
{
    if (!cairn_given_begin_passing(given)) {
        return false;
    }
    cairn_command_setenv(command, cairn_config_name(CONFIG_GIVEN), "%s", (const char *)given->text.data);
    return !command->environment.has_failed;
}

/* The signal for a parent's death would reach only the container's runtime. So the companion's
 * standard input is a pipe whose end kills it (transparent/companion/script.h). */
static bool open_lifeline(cairn_launch *launch, const cairn_launch_plan *plan, int *input)
{
    return !plan->options->kind.is_script || !plan->options->is_enclosed || open_pipe(input, &launch->lifeline);
}

static cairn_status start_launcher(cairn_launch *launch, const cairn_launch_plan *plan, cairn_command *command,
                                   const cairn_console *console, cairn_error *error)
{
    const bool separates_output = plan->options->launcher->separates_output;
    const int log = console->log != NULL ? fileno(console->log) : CAIRN_CHILD_NULL;
    const bool passes_input = !plan->options->launcher->takes_no_input && cairn_plan_has_launcher_input(plan);
    int input = passes_input ? cairn_job_input_open(plan->input) : -1;
    cairn_given_passing given = {0};
    int out = -1;
    int err = -1;
    cairn_status status;
    sigset_t blocked;

    (void)sigemptyset(&blocked);
    if (plan->traits->blocks_sigterm) {
        (void)sigaddset(&blocked, SIGTERM); /* mpirun unblocks it for the ranks */
    }
    if (passes_input && input < 0) {
        status = cairn_fail_errno(error, errno, "standard input", "open");
    } else if (plan->options->kind.is_script && !pass_given(&given, command)) {
        status = cairn_fail_errno(error, errno, "the command's descriptors", "pass them on");
    } else if (open_pipe(&launch->out, &out) && open_pipe(&launch->err, &err) && open_lifeline(launch, plan, &input)) {
        const cairn_child launcher = {
            .argv = (const char *const *)command->arguments.items,
            /* With a path in argv[0], mpirun would put its directory first in the ranks' PATH. */
            .program = plan->traits->path[0] != '\0' ? plan->traits->path : NULL,
            .env = (const char *const *)command->environment.items,
            .fds = {{STDIN_FILENO, input >= 0 ? input : CAIRN_CHILD_NULL},
                    {STDOUT_FILENO, separates_output ? log : out},
                    {STDERR_FILENO, err},
                    separates_output ? (cairn_child_fd){CAIRN_RANKS_OUTPUT_FD, out} : (cairn_child_fd){0},
                    inherit(plan->options->kind.is_script ? cairn_script_command_file() : -1),
                    inherit(plan->lock),
                    inherit(launch->scratch.session.lock),
                    inherit(launch->scratch.shared_memory.lock)},
            .more_fds = given.fds,
            .more_count = CAIRN_COUNT_OF(given.fds),
            .new_group = true,
            .blocked = &blocked,
            .before_exec = plan->options->launcher->is_the_rank ? reset_signals : NULL,
            .death_signal = launch->end_signal, /* a job must not run on without its supervisor */
        };

        launch->started = cairn_monotonic();
        status = cairn_child_start(&launcher, &launch->pid, error);
    } else {
        status = cairn_fail(error, CAIRN_E_IO, "cannot create a pipe for the launcher: %s", strerror(errno));
    }
    cairn_given_end_passing(&given);
    cairn_close(&input);
    cairn_close(&out);
    cairn_close(&err);
    return status;
}

/* Hydra passes other signals on to the ranks. Its proxies kill them once it is gone. */
static int end_signal_of(const cairn_launch_plan *plan)
{
    if (plan->options->launcher->wraps_ranks || plan->options->launcher->is_the_rank) {
        return SIGKILL;
    }
    return plan->traits->blocks_sigterm ? SIGINT : SIGTERM;
}

cairn_status cairn_launch_start(cairn_launch *launch, const cairn_launch_plan *plan, cairn_console *console,
                                cairn_error *error)
{
    cairn_command command = {0};
    cairn_status status;

    *launch = (cairn_launch){
        .end_signal = end_signal_of(plan), .out = -1, .err = -1, .lifeline = -1, .scratch = CAIRN_SCRATCH_NONE};
    if (plan->output != NULL && (status = cairn_ending_clear(plan->options->dir, error)) != CAIRN_OK) {
        return status;
    }
    status = plan->options->kind.is_script   ? cairn_layout_record_allocation(plan->options, error)
             : plan->options->layout != NULL ? cairn_layout_prepare(plan, console, error)
                                             : CAIRN_OK;
    if (status == CAIRN_OK && plan->options->launcher->prepare != NULL) {
        status = plan->options->launcher->prepare(plan, error);
    }
    if (status != CAIRN_OK) {
        return status;
    }
    if (plan->options->kind.saves_processes) {
        cairn_obstacle_write(plan->options->dir, plan->number, "");
    }
    if (plan->options->kind.saves_processes && !plan->options->kind.is_step) {
        cairn_terminal_begin(plan->options->dir, console);
    }
    if (plan->program->has_guard) {
        cairn_guard_prepare(plan->options->dir);
    }
    cairn_findings_clear(plan->options->dir);
    if (plan->traits->is_local) {
        cairn_scratch_create(&launch->scratch, plan->run_id, plan->options->kind.is_part);
    }
    cairn_launch_environment(plan, &command);
    status = cairn_exports_write(plan, &command, launch->exports, error);
    if (status == CAIRN_OK && !build_command(plan, &launch->scratch, &command)) {
        status = cairn_fail(error, CAIRN_E_NOMEM, "the launcher's command line");
    }
    if (status == CAIRN_OK) {
        log_command(plan, &command, console);
        if (CAIRN_DEBUG_IS_ON(DEBUG_LAUNCH)) {
            debug_command(plan, &command);
        }
        status = start_launcher(launch, plan, &command, console, error);
    }
    cairn_command_free(&command);
    if (status != CAIRN_OK) {
        cairn_launch_close(launch);
    }
    return status;
}

void cairn_launch_close(cairn_launch *launch)
{
    cairn_terminal_end();
    cairn_close(&launch->out);
    cairn_close(&launch->err);
    cairn_close(&launch->lifeline);
    cairn_scratch_remove(&launch->scratch);
    if (launch->exports[0] != '\0') {
        (void)unlink(launch->exports);
    }
}
