/* `cairn hold`: runs a command, and keeps snapshots of the job away until it has ended. The hold is
 * this process's and not the command's, which may close its descriptors or leave a daemon behind. */
#include "command/cli/cli.h"
#include "command/cli/common.h"
#include "command/cli/inside.h"
#include "command/cli/options.h"
#include "foundation/os/child.h"

#include <errno.h>
#include <signal.h>
#include <string.h>
#include <unistd.h>

#define EXIT_NOT_EXECUTABLE 126
#define EXIT_NOT_FOUND      127

static const cairn_usage_row rows[] = {
    USAGE_HELP('h'),
    USAGE_END,
};

static const cairn_usage_status statuses[] = {
    {CAIRN_EXIT_FAILURE, "snapshots cannot be kept away, so COMMAND was not run"},
    {CAIRN_EXIT_USAGE, "wrong usage"},
    {EXIT_NOT_EXECUTABLE, "COMMAND cannot be executed"},
    {EXIT_NOT_FOUND, "COMMAND was not found"},
    {-1, "or that of COMMAND; 128 + N if signal N has ended it"},
    {0, NULL},
};

static const cairn_usage_entry examples[] = {
    {"cairn hold ./upload results.h5", "In a job script, let no snapshot fall into an upload:"},
    {NULL, NULL},
};

const cairn_usage cairn_hold_usage = {
    .name = "hold",
    .summary = "within a job: keep snapshots away from a command",
    .synopsis = "cairn hold COMMAND [ARGS]",
    .about = "Run COMMAND, and take no snapshot of the job until it has ended. A stop waits for it, but only for the "
             "grace period. Outside a job, COMMAND just runs.\n"
             "If you have a program named hold, `cairn hold` runs that. `cairn --hold` always means this command.",
    .rows = rows,
    .statuses = statuses,
    .operands = USAGE_JOB,
    .examples = examples,
    .see = "cairn-snapshot cairn-stop",
};

static volatile pid_t command;

/* A terminal signals the command itself. */
static void pass_on(int number, siginfo_t *info, void *context)
{
    const int saved = errno;

    (void)context;
    if (info->si_code != SI_KERNEL) {
        (void)kill(command, number);
    }
    errno = saved;
}

static int run(const char *const *words)
{
    static const int passed[] = {SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGUSR1, SIGUSR2, 0};
    const struct sigaction action = {.sa_sigaction = pass_on, .sa_flags = SA_SIGINFO | SA_RESTART};
    sigset_t all;
    sigset_t given;
    cairn_error error;
    pid_t pid = 0;

    (void)sigfillset(&all);
    (void)sigprocmask(SIG_BLOCK, &all, &given);
    if (cairn_child_start(&(cairn_child){.argv = words, .blocked = &given}, &pid, &error) != CAIRN_OK) {
        (void)cairn_cli_fail("hold", &error);
        return error.status == CAIRN_E_NOT_FOUND ? EXIT_NOT_FOUND : EXIT_NOT_EXECUTABLE;
    }
    command = pid;
    for (const int *number = passed; *number != 0; number++) {
        (void)sigaction(*number, &action, NULL);
    }
    (void)sigprocmask(SIG_SETMASK, &given, NULL);
    const int status = cairn_child_wait(pid);

    return status >= 0 ? status : CAIRN_EXIT_FAILURE;
}

int cairn_cli_hold(int argc, char **argv)
{
    const int status = cairn_cli_parse(&cairn_hold_usage, argc, argv, NULL);

    if (status >= 0) {
        return status;
    }
    if (optind == argc) {
        return cairn_cli_usage_error("hold", "the command is missing");
    }
    int failure = cairn_inside_hold(true);

    if (failure == EAGAIN) { /* or a loop of holds would never be saved */
        cairn_cli_snapshot_quietly();
        failure = cairn_inside_hold(false);
    }
    if (failure != 0) {
        fprintf(stderr, "cairn: hold: cannot keep snapshots away: %s\n", strerror(failure));
        return CAIRN_EXIT_FAILURE;
    }
    return run((const char *const *)argv + optind);
}
