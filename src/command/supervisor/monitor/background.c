#include "command/supervisor/monitor/background.h"

#include "command/supervisor/output/file.h"
#include "command/supervisor/stdin/further.h"
#include "command/supervisor/stdin/stream.h"
#include "command/supervisor/summary.h"
#include "command/supervisor/transparent.h"
#include "command/supervisor/waiter.h"
#include "foundation/os/given.h"
#include "foundation/os/given_end.h"
#include "foundation/os/host/descendants.h"
#include "foundation/os/proc.h"
#include "foundation/os/shell.h"
#include "foundation/rundir/ending.h"

#include <sys/stat.h>
#include <unistd.h>

#define NOHUP_SECONDS 1.0 /* for a script that has just started to ignore SIGHUP */

/* ---------------------------------------------------------------- the end of the script */

/* The snapshot keeps a failure from repeating the script, on whose results the caller now acts. */
static void let_command_return(cairn_monitor_control *control, int exit_status)
{
    cairn_console *const console = control->console;
    char command[CAIRN_SHELL_COMMAND_BYTES];

    cairn_console_erase_bar(console);
    if (!control->options->quiet) {
        cairn_console_print(console, CAIRN_NOTE, "what the command has left running goes on; to stop it: %s",
                            cairn_shell_command(command, "stop", control->options->dir));
    }
    console->is_terminal = false;
    console->diversion.is_on = true;
    control->snapshot_requested = true;
    cairn_waiter_dismiss(exit_status);
}

static cairn_status follow_end(cairn_monitor_control *control, const cairn_launch_plan *plan, cairn_error *error)
{
    const cairn_leftovers left = cairn_leftovers_read(plan->options->dir);
    cairn_input_stream *const input = plan->input->stream;

    if (!left.exist || left.launch != plan->number) {
        return CAIRN_OK;
    }
    cairn_status status = cairn_transparent_show_so_far(plan->output, control, error);

    if (status == CAIRN_OK) {
        status = cairn_further_consume(plan->input, error);
    }
    const bool keeps_input = (left.streams & cairn_given_bit(STDIN_FILENO)) != 0 && !isatty(STDIN_FILENO);

    if (status == CAIRN_OK && input != NULL && !keeps_input) {
        status = cairn_input_stream_end(input, error);
    }
    if (status != CAIRN_OK || control->shutdown.phase != CAIRN_SHUTDOWN_NONE) {
        return status == CAIRN_E_STOPPED ? CAIRN_OK : status;
    }
    int exit_status = left.status;

    if (exit_status == CAIRN_EXIT_OK) {
        cairn_output_record_differences(plan->output);
        cairn_inexact_review(plan->options->dir);
        cairn_summary_excuse(control->console, plan->options->dir);
        exit_status = cairn_summary_judge(control->console, plan->options->dir);
    }
    let_command_return(control, exit_status);
    cairn_given_all()->unused |= ~left.streams;
    control->kept_streams = 0;
    return CAIRN_OK;
}

/* ---------------------------------------------------------------- closed descriptors */

static bool is_file_of_caller(int fd)
{
    struct stat file;
    bool is_held = false;

    if (fstat(fd, &file) != 0 || S_ISFIFO(file.st_mode) || S_ISSOCK(file.st_mode)) {
        return false;
    }
    for (pid_t pid = getppid(); pid > 0 && !is_held; pid = cairn_proc_parent(pid)) {
        is_held = cairn_given_is_held_by(pid, fd);
    }
    return is_held;
}

/* Cairn needs standard error for its own messages. And a lock that the caller still has would last
 * anyway, while a program that rolls back can use it only through the same open file. */
static uint32_t find_kept(uint32_t closed)
{
    const cairn_given_list *const list = cairn_given_all();
    uint32_t kept = cairn_output_fds_are_one(STDOUT_FILENO, STDERR_FILENO) ? 0 : cairn_given_bit(STDERR_FILENO);

    for (const cairn_given *given = list->items; given < list->items + list->count; given++) {
        if ((closed & cairn_given_bit(given->number)) != 0 && is_file_of_caller(given->fd)) {
            kept |= cairn_given_bit(given->number);
        }
    }
    return kept;
}

/* A pipe whose reader has yet to take some output is tried again in the next tick. */
static cairn_status let_go(cairn_monitor_control *control, const cairn_launch_plan *plan, cairn_error *error)
{
    cairn_given_list *const list = cairn_given_all();
    uint32_t closed = list->unused & ~control->kept_streams;

    if (closed != 0 && !cairn_waiter_is_dismissed()) {
        control->kept_streams |= find_kept(closed);
        closed &= ~control->kept_streams;
    }
    for (int fd = STDOUT_FILENO; fd <= STDERR_FILENO; fd++) {
        if ((closed & cairn_given_bit(fd)) != 0 && !cairn_output_catch_up(plan->output, fd)) {
            closed &= ~cairn_given_bit(fd);
        }
    }
    const cairn_status status = closed != 0 ? cairn_further_let_go(plan->input, &closed, error) : CAIRN_OK;

    if (status == CAIRN_OK && closed != 0) {
        list->unused &= ~closed;
        list->ended |= closed;
        cairn_given_end_unused(~list->ended);
    }
    return status;
}

cairn_status cairn_background_follow(cairn_monitor_control *control, const cairn_launch_plan *plan, bool has_news,
                                     cairn_error *error)
{
    if (control->shutdown.phase != CAIRN_SHUTDOWN_NONE) {
        return CAIRN_OK;
    }
    if (has_news && cairn_waiter_has_begun() && !cairn_waiter_is_dismissed() &&
        follow_end(control, plan, error) != CAIRN_OK) {
        return error->status;
    }
    return let_go(control, plan, error);
}

/* ---------------------------------------------------------------- the terminal's signals */

/* A keeper leads the session in which the script has begun, unless that is the supervisor's. */
static bool has_own_session(pid_t pid)
{
    char program[CAIRN_PATH_BYTES];
    const pid_t session = getsid(pid);

    return session > 0 && session != getsid(0) &&
           !(cairn_proc_program(session, program) && strcmp(cairn_path_base(program), "cairn-keeper") == 0);
}

/* While the script runs, a process in a session of its own is usually one of its helpers. */
static bool survives_signal(pid_t launcher, int signal)
{
    size_t count = 0;
    pid_t *const pids = cairn_descendants(launcher, &count);
    bool survives = false;

    for (size_t i = 0; i < count && !survives; i++) {
        survives = cairn_proc_ignores(pids[i], signal) || (cairn_waiter_is_dismissed() && has_own_session(pids[i]));
    }
    free(pids);
    return survives;
}

bool cairn_background_obey_hangup(cairn_hangup_watch *watch, cairn_monitor_control *control,
                                  const cairn_evidence *evidence, double now)
{
    if (watch->listening_since <= 0 && cairn_ranks_are_listening(&evidence->ranks)) {
        watch->listening_since = now;
    }
    if (control->doubtful_signal == 0) {
        return false;
    }
    if (survives_signal(evidence->launcher, control->doubtful_signal)) {
        cairn_given_end_hung_up();
        cairn_console_print(control->console, CAIRN_NOTE, "the run goes on after signal %d, as its program would",
                            control->doubtful_signal);
        control->doubtful_signal = 0;
        return false;
    }
    const bool may_yet_ignore = watch->listening_since <= 0 || now <= watch->listening_since + NOHUP_SECONDS;

    if (may_yet_ignore || !cairn_monitor_control_obey(control, now)) {
        return false;
    }
    control->doubtful_signal = 0;
    return true;
}

/* A write may fail before SIGHUP arrives, and a shell sends none to a command that has returned. */
bool cairn_background_leave_terminal(void)
{
    if (!cairn_waiter_is_dismissed() && !survives_signal(getpid(), SIGHUP)) {
        return false;
    }
    cairn_given_end_hung_up();
    return true;
}
