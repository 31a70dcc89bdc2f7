#include "command/supervisor/launcher/reach.h"

#include "command/supervisor/launcher/hydra/hosts.h"
#include "foundation/os/time.h"

#include <sys/wait.h>

#define HOSTS_AT_ONCE  64
#define ANSWER_SECONDS 20.0 /* as long as mpirun's daemons wait for a silent host */
#define POLL_SECONDS   0.02

/* Returns 0 if nothing was started. Hydra's option takes no "USER@HOST". */
static pid_t start(const char *program, const cairn_command *command, const char *host)
{
    cairn_command whole = {0};
    pid_t pid = 0;

    cairn_command_add(&whole, (const char *const *)command->arguments.items);
    cairn_command_add(&whole, CAIRN_ARGV(host, "-n", "1", "true"));
    if (strchr(host, '@') == NULL && !whole.arguments.has_failed) {
        const cairn_child child = {.argv = (const char *const *)whole.arguments.items,
                                   .program = program,
                                   .env = (const char *const *)command->environment.items,
                                   .fds = {{0, CAIRN_CHILD_NULL}, {1, CAIRN_CHILD_NULL}, {2, CAIRN_CHILD_NULL}},
                                   .close_others = true,
                                   .new_group = true,
                                   .default_signals = true,
                                   .death_signal = SIGKILL};

        (void)cairn_child_start(&child, &pid, NULL);
    }
    cairn_command_free(&whole);
    return pid;
}

static bool succeeds(pid_t pid, double deadline)
{
    int status = 0;

    while (pid > 0 && waitpid(pid, &status, WNOHANG) == 0) {
        if (cairn_monotonic() > deadline || cairn_hydra_has_lost_starter(pid)) {
            (void)kill(-pid, SIGKILL);
        }
        cairn_sleep(POLL_SECONDS);
    }
    return status == 0;
}

static void try_each(const char *program, const cairn_command *command, const cairn_nodelist *hosts,
                     cairn_nodelist *failed)
{
    for (uint32_t first = 0; first < hosts->count; first += HOSTS_AT_ONCE) {
        const uint32_t count = hosts->count - first < HOSTS_AT_ONCE ? hosts->count - first : HOSTS_AT_ONCE;
        pid_t pids[HOSTS_AT_ONCE];

        for (uint32_t i = 0; i < count; i++) {
            pids[i] = start(program, command, hosts->names[first + i]);
        }
        const double deadline = cairn_monotonic() + ANSWER_SECONDS;

        for (uint32_t i = 0; i < count; i++) {
            if (!succeeds(pids[i], deadline)) {
                (void)cairn_nodelist_add(failed, hosts->names[first + i]);
            }
        }
    }
}

/* A host must fail twice. An mpirun that ends can remove the directory in which another is about to
 * make its session. */
void cairn_reach_find_silent(const char *program, const cairn_command *command, const cairn_nodelist *hosts,
                             cairn_nodelist *silent)
{
    cairn_nodelist suspects = {0};

    if (!command->arguments.has_failed && !command->environment.has_failed) {
        try_each(program, command, hosts, &suspects);
        try_each(program, command, &suspects, silent);
    }
    cairn_nodelist_free(&suspects);
}

/* The user's arguments may say how hosts are reached. */
void cairn_reach_by_plan(const cairn_launch_plan *plan, const cairn_nodelist *hosts, cairn_nodelist *silent)
{
    const cairn_launcher *const launcher = plan->options->launcher;
    const char *const path = plan->traits->path[0] != '\0' ? plan->traits->path : NULL;
    cairn_command command = {0};

    cairn_command_add(&command, CAIRN_ARGV(launcher->needs_own_path ? path : launcher->name));
    cairn_command_add_line(&command, plan->options->launcher_arguments);
    launcher->reach(plan, &command);
    cairn_reach_find_silent(path, &command, hosts, silent);
    cairn_command_free(&command);
}
