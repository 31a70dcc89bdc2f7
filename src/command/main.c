/* The `cairn` command: finds the subcommand, each of which is in a file of its own. Any other line
 * is a command to run (cli/run/front.c). */
#include "command/cli/cli.h"
#include "command/cli/common.h"
#include "command/cli/suggest.h"
#include "command/supervisor/launcher/openmpi/no_sigterm.h"
#include "command/supervisor/launcher/program.h"
#include "command/supervisor/modules.h"
#include "command/supervisor/steps/child.h"
#include "foundation/base/array.h"
#include "foundation/base/build.h"
#include "foundation/base/text.h"
#include "foundation/os/given.h"
#include "foundation/os/shell.h"
#include "foundation/os/thread.h"
#include "foundation/rundir/claim/privacy.h"
#include "foundation/rundir/config.h"
#include "foundation/rundir/preloads.h"

#include <cairn/status.h>
#include <cairn/version.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define COMMANDS_MAX  32
#define NOT_A_COMMAND (-1)

/* The core's commands, followed by those of the optional parts. */
static cairn_subcommand commands[COMMANDS_MAX] = {
    {&cairn_resume_usage, cairn_cli_resume},     {&cairn_sbatch_usage, cairn_cli_sbatch},
    {&cairn_qsub_usage, cairn_cli_qsub},         {&cairn_status_usage, cairn_cli_status},
    {&cairn_stop_usage, cairn_cli_stop},         {&cairn_ls_usage, cairn_cli_ls},
    {&cairn_tail_usage, cairn_cli_tail},         {&cairn_rm_usage, cairn_cli_rm},
    {&cairn_snapshot_usage, cairn_cli_snapshot}, {&cairn_list_usage, cairn_cli_list},
    {&cairn_show_usage, cairn_cli_show},         {&cairn_verify_usage, cairn_cli_verify},
    {&cairn_keep_usage, cairn_cli_keep},         {&cairn_prune_usage, cairn_cli_prune},
    {&cairn_hold_usage, cairn_cli_hold},         {&cairn_rehearse_usage, cairn_cli_rehearse},
    {&cairn_check_usage, cairn_cli_check},       {&cairn_report_usage, cairn_cli_report},
    {&cairn_debug_usage, cairn_cli_debug},       {&cairn_run_usage, cairn_cli_run},
};
static size_t core_count, command_count;
static const char *names[2 + COMMANDS_MAX + 1] = {"help", "version"};

static void list_commands(void)
{
    while (commands[core_count].usage != NULL) {
        core_count++;
    }
    command_count = core_count;
    for (const cairn_command_module *const *module = cairn_command_modules; *module != NULL; module++) {
        for (size_t i = 0; i < CAIRN_COUNT_OF((*module)->commands) && command_count < COMMANDS_MAX; i++) {
            commands[command_count] = (*module)->commands[i];
            command_count += commands[command_count].usage != NULL ? 1 : 0;
        }
    }
    for (size_t i = 0; i < command_count; i++) {
        names[2 + i] = commands[i].usage->name;
    }
}

static const cairn_usage_row last_rows[] = {
    USAGE_HEADING("Help"),
    USAGE_COMMAND("help", NULL, "show the help of a command"),
    USAGE_COMMAND("version", NULL, "print the version"),
    USAGE_HEADING("Options"),
    USAGE_TERM("--interval TIME", "time between snapshots, as in 10m (default: by their cost)"),
    USAGE_TERM("--dir DIR", "where the snapshots go (default: ./cairn-NAME)"),
    USAGE_TERM("--start-over", "discard a stopped run of this command, and begin again"),
    USAGE_HELP('h'),
    USAGE_FLAG("version", 'V', 'V', "print the version"),
    USAGE_END,
};

static const cairn_usage_status statuses[] = {
    {CAIRN_EXIT_OK, "success"},
    {CAIRN_EXIT_FAILURE, "failure"},
    {CAIRN_EXIT_USAGE, "usage error"},
    {CAIRN_EXIT_STOPPED, "stopped on request"},
    {-1, "or the program's own; each command's help lists its other codes"},
    {0, NULL},
};

static const cairn_usage_entry examples[] = {
    {"cairn mpirun -n 64 ./solver input.dat\ncairn python3 train.py\ncairn ./job.sh\ncairn sbatch job.sh",
     "Run with checkpoints:"},
    {"cairn --interval 10m --dir /scratch/case1 mpirun -n 64 ./solver", "The same with options:"},
    {"cairn run -n 4 -- ./solver input.dat", "Run a program that links Cairn, and names its state:"},
    {NULL, NULL},
};

/* -h fits one screen, and explains the commands that a beginner needs. */
static void print_overview(void)
{
    (void)fputs("Usage: cairn [OPTIONS] [--] PROGRAM [ARGS]\n"
                "       cairn COMMAND [OPTIONS] ...\n"
                "\n"
                "Put `cairn` before your command. It is saved, and continues after a failure.\n"
                "Example: cairn mpirun -n 64 ./solver input.dat\n"
                "\n"
                "Preparing and submitting:\n"
                "  check      try whether Cairn works on these hosts and in this directory\n"
                "  rehearse   kill and resume your command, and compare the results\n"
                "  sbatch     submit an unchanged job script to Slurm (qsub: PBS, Grid Engine)\n"
                "Managing runs:\n"
                "  status     show how a run is doing\n"
                "  stop       stop a run after a last snapshot, as Ctrl-C does\n"
                "  resume     continue a stopped run from its newest snapshot\n"
                "  ls         list your runs\n"
                "  rm         remove a run's snapshots and logs\n"
                "\n"
                "Snapshots:   snapshot, list, show, verify, keep, prune, hold\n"
                "Diagnosis:   tail, debug, report, version\n"
                "Named state: run\n",
                stdout);
    for (size_t i = core_count; i < command_count; i++) {
        printf("%s%s%s", i == core_count ? "Optional:    " : "", commands[i].usage->name,
               i + 1 < command_count ? ", " : "\n");
    }
    printf("\n--help has options such as --interval and --dir. See also `cairn help COMMAND`.\n");
}

static int help(const char *form)
{
    cairn_usage_row rows[2 + COMMANDS_MAX + CAIRN_COUNT_OF(last_rows)] = {USAGE_HEADING("Commands")};
    char pages[500] = "";
    size_t count = 1;

    for (size_t i = 0; i < command_count; i++) {
        const cairn_usage *usage = commands[i].usage;

        if (i == core_count) {
            rows[count++] = (cairn_usage_row)USAGE_HEADING("Commands of the optional parts");
        }
        rows[count++] = (cairn_usage_row)USAGE_COMMAND(usage->name, NULL, usage->summary);
        (void)cairn_text_append(pages, sizeof pages, "%scairn-%s", i > 0 ? " " : "", usage->name);
    }
    memcpy(rows + count, last_rows, sizeof last_rows);
    const cairn_usage all = {
        .summary = "checkpoint/restart for MPI",
        .synopsis = "cairn [OPTIONS] [--] PROGRAM [ARGS]\ncairn COMMAND [OPTIONS] ...",
        .about = "Checkpoint/restart for MPI. Put `cairn` before the command that you already type: a launcher, a "
                 "program or a script. It is saved as it runs, and continues after a failure. Ctrl-C stops it after a "
                 "last snapshot, and the same line or `cairn resume` resumes it.\n"
                 "Example: cairn mpirun -n 64 ./solver input.dat",
        .rows = rows,
        .notes = "PROGRAM runs once, unless -n is given, and takes the OPTIONS that `cairn run --help` lists. Its "
                 "snapshots are in "
                 "./cairn-NAME, and are removed after exit status 0. Put -- before a program that has the name of a "
                 "command, or one such as kill or ps. With one run in the directory, no command needs its DIR.\n"
                 "Results go to stdout, progress and errors to stderr.",
        .statuses = statuses,
        .operands = USAGE_NOTHING,
        .examples = examples,
        .environment = cairn_usage_environment,
        .see = pages,
    };
    int code = cairn_usage_help(&all, form);
    for (size_t i = 0; i < command_count && code == CAIRN_EXIT_OK && form != NULL && strcmp(form, "bash") == 0; i++) {
        code = commands[i].usage->rows == NULL ? code : cairn_usage_help(commands[i].usage, form);
    }
    return code;
}

/* What was printed has arrived, or it is said that it has not: the disk may be full. */
static int finish(const char *name, int code)
{
    if ((fflush(stdout) != 0 || ferror(stdout) != 0) && code == CAIRN_EXIT_OK) {
        fprintf(stderr, "cairn: %s: standard output cannot be written\n", name);
        return CAIRN_EXIT_IO;
    }
    return code;
}

static int run_command(const char *name, int argc, char **argv)
{
    for (size_t i = 0; i < command_count; i++) {
        if (strcmp(name, commands[i].usage->name) == 0) {
            return finish(name, commands[i].run(argc, argv));
        }
    }
    return NOT_A_COMMAND;
}

/* `cairn help NAME` never runs a program. The help on running one is that of `cairn` itself. */
static int help_with(char *name)
{
    char option[] = "--help";
    char *argv[] = {name, option, NULL};
    const int code = run_command(name, 2, argv);

    if (code != NOT_A_COMMAND) {
        return code;
    }
    if (cairn_is_launcher_name(name) || strcmp(name, "help") == 0 || strcmp(name, "version") == 0) {
        return help(NULL);
    }
    return cairn_cli_refuse_reserved(name, names) ? CAIRN_EXIT_USAGE : cairn_cli_no_such_command(name, names);
}

/* A closed standard stream would become the next file that is opened, such as DIR/lock. This takes
 * its descriptor, in a way that writing to it still fails. */
static void reserve_standard_streams(void)
{
    for (int fd = STDIN_FILENO; fd <= STDERR_FILENO; fd++) {
        if (fcntl(fd, F_GETFD) < 0) {
            (void)open("/dev/null", O_RDONLY);
        }
    }
}

static void exit_as_if_killed(int signal)
{
    _exit(128 + signal);
}

/* The first process of a container gets only the signals that it catches. It would miss a notice
 * that comes before the run has begun, and then start a job that SIGKILL ends. */
static void obey_sigterm_as_init(void)
{
    if (getpid() == 1) {
        (void)signal(SIGTERM, exit_as_if_killed);
    }
}

/* The command that a user types keeps the user's libraries, as a launcher would. In a job of `cairn
 * sbatch` they are meant for the script. */
static void shed_preloads_in_job(int argc, char **argv, char **variables)
{
    bool is_in_job = argc > 1 && strcmp(argv[1], "slurm-job") == 0;

    for (char **variable = variables; *variable != NULL; variable++) {
        is_in_job = is_in_job || cairn_starts_with(*variable, cairn_config_name(CONFIG_SUBMISSION));
    }
    if (is_in_job) {
        cairn_preloads_shed(argc, argv, variables);
    }
}

CAIRN_BEFORE_LIBRARIES(shed_preloads_in_job);

int main(int argc, char **argv)
{
    if (!cairn_given_note()) {
        fprintf(stderr, "cairn: out of memory\n");
        return CAIRN_EXIT_FAILURE;
    }
    reserve_standard_streams();
    (void)signal(SIGCHLD, SIG_DFL); /* if the caller ignores it, no child's end can be observed */
    obey_sigterm_as_init();
    cairn_thread_limit_memory();
    cairn_privacy_choose(false);
    list_commands();
    if (argc < 2) {
        fprintf(stderr, "cairn: no command: expected one to run, as in `cairn mpirun -n 4 ./solver`, or one of ");
        for (size_t i = 0; i < command_count; i++) {
            fprintf(stderr, "%s%s", i > 0 ? ", " : "", commands[i].usage->name);
        }
        fprintf(stderr, " (see %s --help)\n", cairn_program_name());
        return CAIRN_EXIT_USAGE;
    }
    if (strcmp(argv[1], CAIRN_NO_SIGTERM_OPTION) == 0) {
        return cairn_no_sigterm_run(argv);
    }
    if (strcmp(argv[1], CAIRN_STEP_COMMAND) == 0) {
        return cairn_cli_run_step(argc - 1, argv + 1);
    }
    if (strcmp(argv[1], "slurm-job") == 0) {
        return cairn_cli_slurm_job(argc - 1, argv + 1);
    }
    if (strcmp(argv[1], "--version") == 0 || strcmp(argv[1], "-V") == 0 || strcmp(argv[1], "version") == 0) {
        printf("cairn %s (commit %s)\n", cairn_version(), cairn_source_commit);
        return finish("version", CAIRN_EXIT_OK);
    }
    if (strcmp(argv[1], "-h") == 0) {
        print_overview();
        return finish("help", CAIRN_EXIT_OK);
    }
    if (strcmp(argv[1], "--help") == 0 || (strcmp(argv[1], "help") == 0 && argc == 2)) {
        return help(NULL);
    }
    if (strncmp(argv[1], "--help=", 7) == 0) {
        return help(argv[1] + 7);
    }
    if (strcmp(argv[1], "help") == 0) {
        return help_with(argv[2]);
    }
    if (strcmp(argv[1], "--hold") == 0) { /* under_cairn.py calls this in the images of release 0.5.0 */
        return run_command("hold", argc - 1, argv + 1);
    }
    const int code = run_command(argv[1], argc - 1, argv + 1);

    return code != NOT_A_COMMAND ? code : finish("run", cairn_cli_front(argc, argv, names));
}
