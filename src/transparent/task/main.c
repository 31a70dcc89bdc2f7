/* cairn-task has four uses in a step of a job script (rundir/steps/task.h):
 *
 *   cairn-task report DIRECTORY RANK SIZE HOLDS PROGRAM NAME SEARCH [CONTAINER...]
 *       The script's launcher starts it in place of a program, and DIRECTORY gets what it finds.
 *       RANK and SIZE name the launcher's variables. If HOLDS is 1, it then waits for the end of
 *       its input, and so keeps the resources that the launcher has reserved.
 *   cairn-task look FILE
 *       A reporter starts it in the container. FILE gets its variables and its working directory.
 *   cairn-task enter STEP COMMAND...
 *       The carrier starts it before each companion. It has a reporter that has stayed start the
 *       command (holder.h), or else executes it.
 *   cairn-task run FIELD...
 *       The companion starts it as the program. It sets up what the fields say, and executes the
 *       program. */
#include "foundation/base/parse.h"
#include "foundation/base/text.h"
#include "foundation/os/child.h"
#include "foundation/os/file.h"
#include "foundation/os/host.h"
#include "foundation/os/notify.h"
#include "foundation/os/proc.h"
#include "foundation/os/rank/launcher_numbers.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/preloads.h"
#include "foundation/rundir/steps/home.h"
#include "foundation/rundir/steps/outside.h"
#include "foundation/rundir/steps/task.h"
#include "transparent/task/holder.h"

#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <stdio.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#define CPUS_MAX  8192
#define NOT_FOUND 127 /* as in a shell */

enum { WORD_DIRECTORY, WORD_RANK, WORD_SIZE, WORD_HOLDS, WORD_PROGRAM, WORD_NAME, WORD_SEARCH, WORD_COUNT };

/* The status is errno, as that of a task which Slurm cannot execute. */
static int fail(const char *name, const char *what)
{
    const int cause = errno;

    cairn_notify(CAIRN_ERROR, "%s: %s: %s", name, what, strerror(cause));
    return cause > 0 ? cause : 1;
}

static bool is_executable(const char *path)
{
    struct stat file;

    return stat(path, &file) == 0 && S_ISREG(file.st_mode) && access(path, X_OK) == 0;
}

static bool find_in(const char *directories, const char *name, char path[CAIRN_PATH_BYTES])
{
    for (const char *at = directories; at != NULL && *at != '\0';) {
        const int length = (int)strcspn(at, ":");

        (void)cairn_path_format(path, NULL, "%.*s/%s", length > 0 ? length : 1, length > 0 ? at : ".", name);
        if (is_executable(path)) {
            return true;
        }
        at += length + (at[length] == ':');
    }
    return false;
}

/* Launchers look in the working directory last. `path` is set in any case. */
static bool find_program(const char *name, const char *search, char path[CAIRN_PATH_BYTES])
{
    if (strchr(name, '/') != NULL) {
        return cairn_path_format(path, NULL, "%s", name) == CAIRN_OK && is_executable(path);
    }
    return find_in(search, name, path) || find_in(getenv("PATH"), name, path) || find_in(".", name, path);
}

/* ---------------------------------------------------------------- report */

static void add_cpus(cairn_step_task *task)
{
    cpu_set_t cpus[CPUS_MAX / CPU_SETSIZE];
    cairn_pack list = {0};

    if (sched_getaffinity(0, sizeof cpus, cpus) != 0) {
        return;
    }
    cairn_pack_u8(&list, TASK_CPUS);
    for (size_t i = 0; i < CPUS_MAX; i++) {
        if (CPU_ISSET_S(i, sizeof cpus, cpus)) {
            cairn_pack_printf(&list, "%zu,", i);
        }
    }
    cairn_strings_take(task, &list);
}

static void describe(cairn_step_task *task, char *const *words)
{
    char host[CAIRN_HOST_NAME_BYTES];
    char path[CAIRN_PATH_BYTES];
    const mode_t mask = umask(0);
    struct rlimit limit;

    (void)umask(mask);
    cairn_task_add(task, TASK_HOST, "%s", cairn_host_name(host));
    cairn_task_add(task, TASK_PROGRAM, "%s", words[WORD_PROGRAM]);
    cairn_task_add(task, TASK_UMASK, "%u", mask);
    cairn_task_add(task, TASK_TERMINAL, "%d", isatty(STDOUT_FILENO));
    add_cpus(task);
    if (find_program(words[WORD_NAME], words[WORD_SEARCH], path) && cairn_path_absolute(path, path, NULL) == CAIRN_OK) {
        cairn_task_add(task, TASK_FOUND, "%s", path);
    }
    for (unsigned i = 0; i < RLIMIT_NLIMITS; i++) {
        if (getrlimit(i, &limit) == 0) {
            cairn_task_add(task, TASK_LIMIT, "%u=%llu", i, (unsigned long long)limit.rlim_cur);
        }
    }
}

/* This is what a container's runtime may change. */
static void add_surroundings(cairn_step_task *task)
{
    char path[CAIRN_PATH_BYTES];

    if (getcwd(path, sizeof path) != nullptr) {
        cairn_task_add(task, TASK_WORKDIR, "%s", path);
    }
    for (char **at = environ; *at != NULL; at++) {
        cairn_task_add(task, TASK_VARIABLE, "%s", *at);
    }
}

/* Closing the file makes it visible on other hosts, and nothing needs it after a crash. */
static bool write_report(const char *path, const cairn_step_task *task)
{
    cairn_pack pack = {0};

    cairn_tasks_pack(&pack, task, 1);
    const int fd = cairn_pack_ok(&pack) ? open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600) : -1;
    const bool is_written = fd >= 0 && cairn_write_all(fd, pack.data, pack.bytes);

    free(pack.data);
    return fd >= 0 && close(fd) == 0 && is_written;
}

static int look(const char *path)
{
    cairn_step_task task = {0};

    add_surroundings(&task);
    const int status = write_report(path, &task) ? 0 : fail(path, "cannot be written");

    cairn_strings_free(&task);
    return status;
}

/* The reporter itself stays outside, since one that holds resources starts the container of the rank. */
static bool look_inside(cairn_step_task *task, char *const *container, const char *path)
{
    char self[CAIRN_PATH_BYTES];
    cairn_strings command = {0};

    for (char *const *word = container; *word != nullptr; word++) {
        cairn_strings_add(&command, "%s", *word);
    }
    command.has_failed |= !cairn_proc_program(0, self);
    cairn_strings_add(&command, "%s", self);
    cairn_strings_add(&command, "look");
    cairn_strings_add(&command, "%s", path);
    const cairn_child runtime = {.argv = (const char *const *)command.items, .fds = {{STDERR_FILENO, STDERR_FILENO}}};
    const bool has_looked = !command.has_failed && cairn_child_run(&runtime, false, 0, nullptr, nullptr) == 0 &&
                            cairn_task_read(path, 0, task, nullptr, nullptr) == CAIRN_OK;

    cairn_strings_free(&command);
    return has_looked;
}

static int report(char *const *words)
{
    char path[CAIRN_PATH_BYTES];
    cairn_step_task task = {0};
    uint32_t rank;
    uint32_t size;

    if (!cairn_parse_u32(getenv(words[WORD_RANK]), 0, UINT32_MAX, &rank) ||
        !cairn_parse_u32(getenv(words[WORD_SIZE]), 1, UINT32_MAX, &size)) {
        cairn_notify(CAIRN_ERROR, "the launcher has not set %s: a job script needs Open MPI's mpirun, Hydra or srun",
                     words[WORD_RANK]);
        return CAIRN_EXIT_USAGE;
    }
    (void)signal(SIGUSR1, SIG_IGN); /* sbatch --signal reaches all steps */
    (void)signal(SIGUSR2, SIG_IGN);
    const bool holds = words[WORD_HOLDS][0] == '1';
    const int listener = holds ? holder_listen(&task) : -1;

    if (holds) { /* Slurm would kill the ranks with it, in the middle of their last snapshot */
        (void)signal(SIGTERM, SIG_IGN);
    }
    describe(&task, words);
    (void)cairn_rundir_child(path, words[WORD_DIRECTORY], RUNDIR_TASK_INSIDE, rank, nullptr);
    if (words[WORD_COUNT] == nullptr) {
        add_surroundings(&task);
    } else if (!look_inside(&task, words + WORD_COUNT, path)) {
        cairn_notify(CAIRN_ERROR, "--container: %s does not start, or does not see Cairn and DIR at the host's paths",
                     words[WORD_COUNT]);
        cairn_strings_free(&task);
        return CAIRN_EXIT_FAILURE;
    }
    (void)cairn_rundir_child(path, words[WORD_DIRECTORY], RUNDIR_TASK_REPORT, rank, NULL);
    const bool is_written = write_report(path, &task);

    cairn_strings_free(&task);
    if (!is_written) {
        (void)fail(path, "cannot be written");
        return CAIRN_EXIT_CANNOT_WRITE;
    }
    printf(CAIRN_TASK_NOTICE "%u\n", size);
    (void)fflush(stdout);
    return holds ? holder_serve(listener) : 0;
}

/* ---------------------------------------------------------------- enter */

/* A spare has no task. A rank of a lost host would exceed the memory that the step has here. */
static int enter(const char *step, char *const *command)
{
    char path[CAIRN_PATH_BYTES];
    char home[CAIRN_PATH_BYTES];
    char host[CAIRN_HOST_NAME_BYTES];
    char program[CAIRN_PATH_BYTES];
    cairn_step_task task = {0};

    (void)find_program(command[0], NULL, program);
    (void)cairn_rundir_path(path, cairn_call_own_home(home, step), RUNDIR_TASK_TABLE, NULL);
    if (cairn_task_read(path, cairn_launcher_numbers_read().rank, &task, NULL, NULL) == CAIRN_OK) {
        const bool has_holder = cairn_task_get(&task, TASK_HOLDER) != NULL &&
                                strcmp(cairn_task_get(&task, TASK_HOST), cairn_host_name(host)) == 0;

        if (has_holder) {
            holder_enter(&task, program, command);
        }
        cairn_outside_warn(step, &task, has_holder);
    }
    cairn_strings_free(&task);
    (void)cairn_exec(program, command, NULL);
    (void)fail(command[0], "cannot be executed");
    return NOT_FOUND;
}

/* ---------------------------------------------------------------- run */

static bool redirect(const char *path, int target)
{
    int fd = open(path, O_CLOEXEC | (target == STDIN_FILENO ? O_RDONLY : O_WRONLY | O_CREAT | O_APPEND), 0666);
    const bool is_done = fd >= 0 && dup2(fd, target) >= 0;

    cairn_close(&fd);
    return is_done;
}

/* Returns 0, or an exit status. */
static int set_up(const cairn_step_task *task)
{
    static const cairn_task_field files[] = {TASK_INPUT, TASK_OWN_OUTPUT, TASK_OWN_ERRORS};
    const char *const workdir = cairn_task_get(task, TASK_WORKDIR);

    (void)umask((mode_t)cairn_leading_u64(cairn_task_get(task, TASK_UMASK), 022));
    if (workdir != NULL && chdir(workdir) != 0) {
        return fail(workdir, "cannot be entered");
    }
    for (int fd = STDIN_FILENO; fd <= STDERR_FILENO; fd++) {
        const char *const path = cairn_task_get(task, files[fd]);

        if (path != NULL && !redirect(path, fd)) {
            return fail(path, "cannot be opened");
        }
    }
    if (cairn_task_get(task, TASK_MERGES) != NULL && dup2(STDOUT_FILENO, STDERR_FILENO) < 0) {
        return fail("standard error", "cannot be redirected");
    }
    for (size_t i = 0; i < task->count; i++) {
        if (task->items[i][0] == TASK_LIMIT) {
            cairn_task_set_limit(task->items[i] + 1);
        }
    }
    return 0;
}

static int run(const cairn_step_task *task)
{
    static cairn_strings arguments;
    char path[CAIRN_PATH_BYTES];
    const int status = set_up(task);

    if (status != 0) {
        return status;
    }
    cairn_task_list(task, TASK_ARGUMENT, &arguments);
    if (arguments.has_failed || arguments.count == 0) {
        return CAIRN_EXIT_FAILURE;
    }
    const char *const name = arguments.items[0];
    const char *const preloads = getenv(CAIRN_HELD_PRELOAD);

    /* The agent's exec adds Cairn's libraries. */
    if (preloads != NULL && (setenv(CAIRN_PRELOAD, preloads, 1) != 0 || unsetenv(CAIRN_HELD_PRELOAD) != 0)) {
        return fail(CAIRN_PRELOAD, "cannot be set");
    }
    (void)find_program(name, cairn_task_get(task, TASK_SEARCH), path);
    (void)cairn_exec(cairn_task_get(task, TASK_NATIVE) != NULL ? cairn_task_get(task, TASK_FOUND) : path,
                     arguments.items, NULL);
    return fail(name, "cannot be executed");
}

CAIRN_SHEDS_PRELOADS;

int main(int argc, char **argv)
{
    if (argc >= 2 + WORD_COUNT && strcmp(argv[1], "report") == 0) {
        return report(argv + 2);
    }
    if (argc == 3 && strcmp(argv[1], "look") == 0) {
        return look(argv[2]);
    }
    if (argc > 3 && strcmp(argv[1], "enter") == 0) {
        return enter(argv[2], argv + 3);
    }
    if (argc > 2 && strcmp(argv[1], "run") == 0) {
        return run(&(cairn_step_task){.items = argv + 2, .count = (size_t)argc - 2});
    }
    cairn_notify(CAIRN_ERROR, CAIRN_TASK_TOOL " is started for the steps of a job script");
    return CAIRN_EXIT_USAGE;
}
