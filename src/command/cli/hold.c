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

typedef struct hold_settings {
    bool is_nested;
} hold_settings;

static const cairn_usage_row rows[] = {
    USAGE_BOOL("nested", 0, hold_settings, is_nested,
               "begin at once, because another process has an open hold that needs this one"),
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
    .synopsis = "cairn hold [OPTIONS] COMMAND [ARGS]",
    .about = "Run COMMAND, and take no snapshot of the job until it has ended. A stop waits for it, but only for the "
             "grace period. If a snapshot or a stop is due, COMMAND waits for that first. Outside a job, COMMAND just "
             "runs.",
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

/* The job gives up a snapshot that holds put off for long, so a waiting hold asks for it anew.
 * Returns 0 or an errno. */
static int begin_hold(cairn_hold_turn turn)
{
    int64_t wait_ms = 0;
    int failure = cairn_inside_hold(turn, &wait_ms);

    while (failure == EAGAIN) {
        const bool is_put_off = cairn_cli_snapshot_is_put_off((double)wait_ms / 1000);

        failure = cairn_inside_hold(is_put_off ? CAIRN_HOLD_WAITING : CAIRN_HOLD_SERVED, &wait_ms);
    }
    return failure;
}

int cairn_cli_hold(int argc, char **argv)
{
    hold_settings settings = {0};
    const int status = cairn_cli_parse(&cairn_hold_usage, argc, argv, &settings);

    if (status >= 0) {
        return status;
    }
    if (optind == argc) {
        return cairn_cli_usage_error("hold", "the command is missing");
    }
    const int failure = begin_hold(settings.is_nested ? CAIRN_HOLD_NESTED : CAIRN_HOLD_NEW);

    if (failure != 0) {
        fprintf(stderr, "cairn: hold: cannot keep snapshots away: %s\n", strerror(failure));
        return CAIRN_EXIT_FAILURE;
    }
    return run((const char *const *)argv + optind);
}
