#include "command/supervisor/launcher/hydra/hosts.h"

#include "foundation/base/fail.h"
#include "foundation/base/parse.h"
#include "foundation/base/text.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/host/descendants.h"
#include "foundation/os/proc.h"
#include "foundation/os/shell.h"
#include "foundation/os/time.h"
#include "foundation/rundir/paths.h"

#include <errno.h>
#include <sys/wait.h>

#define TRIALS_AT_ONCE 64
#define TRIAL_SECONDS  20.0 /* as long as mpirun's daemons wait for a silent host */
#define POLL_SECONDS   0.02
#define LINE_BYTES     1024

void cairn_hydra_translate_host(const char *line, cairn_pack *lines)
{
    char name[CAIRN_HOSTFILE_NAME_BYTES];
    uint32_t slots = 1;

    if (!cairn_hostfile_parse_line(line, name, &slots)) {
        return;
    }
    const char *const at = strchr(name, '@');

    if (at != NULL) {
        cairn_pack_printf(lines, "%s:%u user=%.*s\n", at + 1, slots, (int)(at - name), name);
    } else if (strstr(line, "slots") != NULL) {
        cairn_pack_printf(lines, slots > 0 ? "%s:%u\n" : "# %s:%u\n", name, slots);
    } else {
        cairn_pack_printf(lines, "%.*s\n", (int)strcspn(line, "\r\n"), line);
    }
}

cairn_status cairn_hydra_write_hosts(const cairn_launch_plan *plan, cairn_error *error)
{
    FILE *const file = fopen(plan->placement.hostfile, "re");
    char path[CAIRN_PATH_BYTES];
    char line[LINE_BYTES];
    cairn_pack lines = {0};

    if (file == NULL) {
        return cairn_fail_errno(error, errno, plan->placement.hostfile, "cannot be read");
    }
    while (fgets(line, sizeof line, file) != NULL) {
        cairn_hydra_translate_host(line, &lines);
    }
    (void)fclose(file);
    (void)cairn_rundir_path(path, plan->options->dir, RUNDIR_HOSTS_BY_RANK, NULL);
    const cairn_status status = cairn_pack_ok(&lines) ? cairn_replace_file(path, lines.data, lines.bytes, error)
                                                      : cairn_fail(error, CAIRN_E_NOMEM, "the list of hosts");

    free(lines.data);
    return status;
}

/* ---------------------------------------------------------------- lost hosts */

/* The last field of a zombie's stat is its wait status. */
static bool has_failed(pid_t pid)
{
    char *const text = cairn_proc_has_ended(pid) ? cairn_proc_read(pid, "stat", NULL) : NULL;
    const bool is_nonzero = text != NULL && cairn_leading_u64(strrchr(text, ' '), 0) != 0;

    free(text);
    return is_nonzero;
}

bool cairn_hydra_has_lost_starter(pid_t mpiexec)
{
    cairn_pids children = {0};
    bool is_found = false;

    (void)cairn_add_children(&children, mpiexec, mpiexec);
    for (size_t i = 0; i < children.count && !is_found; i++) {
        is_found = has_failed(children.items[i]);
    }
    free(children.items);
    return is_found;
}

/* The user's arguments may say how hosts are reached. Returns 0 if nothing was started. */
static pid_t start_trial(const cairn_launch_plan *plan, const char *host)
{
    const char *const given = plan->options->launcher_arguments;
    char **const arguments = cairn_shell_split_leniently(given != NULL ? given : "");
    const char *const at = strchr(host, '@');
    cairn_command command = {0};
    pid_t pid = 0;

    cairn_command_add(&command, CAIRN_ARGV(plan->traits->path, "-hosts", host, "-n", "1"));
    cairn_command_add(&command, arguments != NULL ? (const char *const *)arguments : CAIRN_ARGV(NULL));
    cairn_command_add(&command, CAIRN_ARGV("true"));
    if (at == NULL && arguments != NULL && !command.arguments.has_failed) { /* -hosts takes no user */
        const cairn_child trial = {.argv = (const char *const *)command.arguments.items,
                                   .fds = {{0, CAIRN_CHILD_NULL}, {1, CAIRN_CHILD_NULL}, {2, CAIRN_CHILD_NULL}},
                                   .new_group = true,
                                   .death_signal = SIGKILL};

        (void)cairn_child_start(&trial, &pid, NULL);
    }
    cairn_command_free(&command);
    free(arguments);
    return pid;
}

static bool trial_succeeds(pid_t pid, double deadline)
{
    int status = 0;

    while (pid > 0 && waitpid(pid, &status, WNOHANG) == 0) {
        if (cairn_monotonic() > deadline || cairn_hydra_has_lost_starter(pid)) {
            (void)kill(pid, SIGKILL);
        }
        cairn_sleep(POLL_SECONDS);
    }
    return status == 0;
}

void cairn_hydra_find_lost(const cairn_launch_plan *plan, cairn_hosts *hosts)
{
    const cairn_nodelist *const all = &plan->placement.hosts;
    cairn_nodelist silent = {0};

    for (uint32_t first = 0; first < all->count; first += TRIALS_AT_ONCE) {
        const uint32_t count = all->count - first < TRIALS_AT_ONCE ? all->count - first : TRIALS_AT_ONCE;
        pid_t pids[TRIALS_AT_ONCE];

        for (uint32_t i = 0; i < count; i++) {
            pids[i] = start_trial(plan, all->names[first + i]);
        }
        const double deadline = cairn_monotonic() + TRIAL_SECONDS;

        for (uint32_t i = 0; i < count; i++) {
            if (!trial_succeeds(pids[i], deadline)) {
                (void)cairn_nodelist_add(&silent, all->names[first + i]);
            }
        }
    }
    for (uint32_t i = 0; silent.count < all->count && i < silent.count; i++) {
        cairn_hosts_mark_lost(hosts, silent.names[i]);
    }
    cairn_nodelist_free(&silent);
}
