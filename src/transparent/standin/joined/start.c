/* Starts the ranks with what the script's launcher has given their tasks. */
#include "transparent/standin/joined/joined.h"

#include "foundation/base/fail.h"
#include "foundation/base/parse.h"
#include "foundation/os/child.h"
#include "foundation/os/dir.h"
#include "foundation/os/file.h"
#include "foundation/rundir/config.h"
#include "transparent/companion/relay/environment.h"
#include "transparent/image/agent/agent.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <unistd.h>

static void end_run(const joined_step *step, const cairn_error *cause)
{
    section s;

    section_begin(&s, step->number);
    s.error = *cause;
    section_end(&s);
}

static void read_tasks(joined_step *step)
{
    char path[CAIRN_PATH_BYTES];
    cairn_step_task first = {0};
    section s;

    section_begin(&s, step->number);
    if (cairn_task_read(section_path(&s, RUNDIR_STEP_JOINED, path), 0, &first, &step->count, &s.error) == CAIRN_OK) {
        step->ranks = calloc(step->count, sizeof *step->ranks);
        if (step->ranks == NULL) {
            (void)cairn_fail_errno(&s.error, ENOMEM, path, "read");
        }
    }
    cairn_strings_free(&first);
    for (uint32_t i = 0; step->ranks != NULL && s.error.status == CAIRN_OK && i < step->count; i++) {
        (void)cairn_task_read(path, i, &step->ranks[i].task, NULL, &s.error);
    }
    section_end(&s);
}

/* Like a launcher's, the ranks get none of the script's other descriptors. */
static void close_from(int lowest)
{
    uint32_t fd = 0;

    cairn_agent_defer();
    CAIRN_DIR_EACH(entry, "/proc/self/fd") {
        if (cairn_parse_u32(entry.name, (uint32_t)lowest, INT32_MAX, &fd) && (int)fd != entry.fd) {
            (void)close((int)fd);
        }
    }
    cairn_agent_allow();
}

/* Kills the ranks when the stand-in is gone. A signal from the kernel, as with PR_SET_PDEATHSIG, would
 * count as a failure and roll the script back. */
static _Noreturn void guard_ranks(int lifeline)
{
    sigset_t all;

    (void)sigfillset(&all);
    (void)sigprocmask(SIG_BLOCK, &all, NULL);
    (void)prctl(PR_SET_NAME, "cairn-guard");
    (void)dup2(lifeline, STDIN_FILENO);
    close_from(STDOUT_FILENO);
    while (read(STDIN_FILENO, &(char){0}, 1) < 0 && errno == EINTR) {
    }
    (void)kill(-getpid(), SIGKILL);
    _exit(0);
}

static cairn_status start_group(joined_step *step, cairn_error *error)
{
    int lifeline[2];

    step->group = pipe2(lifeline, O_CLOEXEC) == 0 ? cairn_fork(0) : -1;
    if (step->group < 0) {
        return cairn_fail_errno(error, errno, "its ranks", "start");
    }
    if (step->group == 0) {
        guard_ranks(lifeline[0]);
    }
    (void)setpgid(step->group, step->group);
    cairn_close(&lifeline[0]);
    return CAIRN_OK;
}

static void reset_signals(void)
{
    sigset_t none;

    for (int number = 1; number < SIGSYS; number++) {
        (void)signal(number, SIG_DFL);
    }
    (void)sigemptyset(&none);
    (void)sigprocmask(SIG_SETMASK, &none, NULL);
}

/* In the child. Returns only after a failure. */
static void become_rank(const joined_step *step, uint32_t index, const int ends[JOINED_STREAMS], cairn_error *error)
{
    static cairn_strings command;
    static cairn_strings variables;
    const joined_rank *const rank = &step->ranks[index];
    const cairn_rank_numbers numbers = {index, step->count, index, step->count};
    cairn_task_cores cores;

    (void)setpgid(0, step->group);
    reset_signals();
    for (int fd = STDIN_FILENO; fd <= STDERR_FILENO; fd++) {
        (void)dup2(ends[fd], fd);
    }
    close_from(STDERR_FILENO + 1);
    if (cairn_task_find_cores(&rank->task, &cores)) {
        (void)sched_setaffinity(0, sizeof cores.sets, cores.sets);
    }
    cairn_task_command(&rank->task, cairn_agent_tools(), &command, &variables);
    cairn_strings_remove(&variables, cairn_config_name(CONFIG_JOINED_PORT));
    cairn_strings_add(&variables, "%s=%d %d", cairn_config_name(CONFIG_JOINED_PORT), rank->port.header->companion,
                      rank->port_fd);
    environ = NULL;
    if (!command.has_failed && !variables.has_failed) {
        environ = cairn_rank_environment(numbers, true, (const char *const *)variables.items, cairn_agent_tools());
    }
    if (environ == NULL) {
        (void)cairn_fail_errno(error, ENOMEM, "its ranks", "start");
        return;
    }
    (void)cairn_exec(command.items[0], command.items, error);
}

static cairn_status start_rank(joined_step *step, uint32_t index, cairn_error *error)
{
    joined_rank *const rank = &step->ranks[index];
    int ends[JOINED_STREAMS];

    if (joined_open_streams(step, rank, ends, error) != CAIRN_OK) {
        return error->status;
    }
    rank->pid = cairn_fork(0);
    if (rank->pid < 0) {
        return cairn_fail_errno(error, errno, "its ranks", "start");
    }
    if (rank->pid == 0) {
        become_rank(step, index, ends, error);
        return error->status;
    }
    (void)setpgid(rank->pid, step->group);
    for (int fd = STDIN_FILENO; fd <= STDERR_FILENO; fd++) {
        cairn_close(&ends[fd]);
    }
    return CAIRN_OK;
}

/* Each rank takes four descriptors here, and its task sets the limit back. */
static void allow_many_descriptors(void)
{
    struct rlimit limit;

    if (getrlimit(RLIMIT_NOFILE, &limit) == 0) {
        limit.rlim_cur = limit.rlim_max;
        (void)setrlimit(RLIMIT_NOFILE, &limit);
    }
}

void joined_start(joined_step *step)
{
    cairn_error error;

    allow_many_descriptors();
    read_tasks(step);
    if (start_group(step, &error) != CAIRN_OK || joined_make_ports(step, &error) != CAIRN_OK) {
        end_run(step, &error);
    }
    for (uint32_t i = 0; i < step->count; i++) {
        if (start_rank(step, i, &error) != CAIRN_OK) {
            end_run(step, &error);
        }
    }
}
