/* The `cairn` command: finds the subcommand. What each does is in a file of its own. */
#include "command/cli/cli.h"
#include "command/cli/common.h"
#include "command/supervisor/launcher/openmpi/no_sigterm.h"
#include "command/supervisor/modules.h"
#include "command/supervisor/steps/child.h"
#include "foundation/base/array.h"
#include "foundation/base/text.h"
#include "foundation/os/shell.h"

#include <cairn/status.h>
#include <cairn/version.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define COMMANDS_MAX 32

/* The core's commands, followed by those of the optional parts. */
static cairn_subcommand commands[COMMANDS_MAX] = {
    {&cairn_run_usage, cairn_cli_run},       {&cairn_resume_usage, cairn_cli_resume},
    {&cairn_sbatch_usage, cairn_cli_sbatch}, {&cairn_status_usage, cairn_cli_status},
    {&cairn_stop_usage, cairn_cli_stop},     {&cairn_snapshot_usage, cairn_cli_snapshot},
    {&cairn_list_usage, cairn_cli_list},     {&cairn_show_usage, cairn_cli_show},
    {&cairn_verify_usage, cairn_cli_verify}, {&cairn_keep_usage, cairn_cli_keep},
    {&cairn_prune_usage, cairn_cli_prune},   {&cairn_rehearse_usage, cairn_cli_rehearse},
    {&cairn_check_usage, cairn_cli_check},
};
static size_t core_count, command_count;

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
}

static const cairn_usage_row last_rows[] = {
    USAGE_HEADING("Help"),
    USAGE_COMMAND("help", NULL, "show the help of a command"),
    USAGE_COMMAND("version", NULL, "print the version"),
    USAGE_HEADING("Options"),
    USAGE_HELP('h'),
    USAGE_FLAG("version", 'V', 'V', "print the version"),
    USAGE_END,
};

static const cairn_usage_status statuses[] = {
    {CAIRN_EXIT_OK, "success"},
    {CAIRN_EXIT_FAILURE, "failure"},
    {CAIRN_EXIT_USAGE, "usage error"},
    {-1, "each command's help lists its other codes"},
    {0, NULL},
};

static const cairn_usage_entry examples[] = {
    {"cairn run -n 4 --interval 60 -- ./solver input.dat",
     "Run a program that names its state, with a checkpoint every minute:"},
    {NULL, NULL},
};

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
        .synopsis = "cairn COMMAND [OPTIONS] ...",
        .about = "Checkpoint/restart for MPI: run jobs that resume after a failure, and inspect their snapshots.\n"
                 "Example: cairn run --transparent -n 4 -- ./solver input.dat",
        .rows = rows,
        .notes = "Results go to stdout, progress and errors to stderr.",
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

/* A program where a command is to stand is a job that somebody wants to run. */
static void say_unknown(const char *name)
{
    const char *names[2 + COMMANDS_MAX] = {"help", "version"};

    for (const char *const *left_out = cairn_left_out_commands; *left_out != NULL; left_out += 2) {
        if (strcmp(name, left_out[0]) == 0) {
            fprintf(stderr, "cairn: %s: this command was left out of the build; it needs %s\n", name, left_out[1]);
            return;
        }
    }
    for (size_t i = 0; i < command_count; i++) {
        names[2 + i] = commands[i].usage->name;
    }
    const char *near = cairn_usage_nearest(name, names, 2 + command_count);
    if (near != NULL) {
        fprintf(stderr, "cairn: %s: no such command; did you mean %s %s? (see %s --help)\n", name, cairn_program_name(),
                near, cairn_program_name());
    } else if (strchr(name, '/') != NULL && access(name, X_OK) == 0) {
        fprintf(stderr, "cairn: %s: no such command; to run it as a job: %s run -- %s\n", name, cairn_program_name(),
                name);
    } else {
        fprintf(stderr, "cairn: %s: no such command (see %s --help)\n", name, cairn_program_name());
    }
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
    say_unknown(name);
    return CAIRN_EXIT_USAGE;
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

int main(int argc, char **argv)
{
    reserve_standard_streams();
    list_commands();
    if (argc < 2) {
        fprintf(stderr, "cairn: no command: expected one of ");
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
        printf("cairn %s\n", cairn_version());
        return finish("version", CAIRN_EXIT_OK);
    }
    if (strcmp(argv[1], "--help") == 0 || strcmp(argv[1], "-h") == 0 || (strcmp(argv[1], "help") == 0 && argc == 2)) {
        return help(NULL);
    }
    if (strncmp(argv[1], "--help=", 7) == 0) {
        return help(argv[1] + 7);
    }
    if (strcmp(argv[1], "help") == 0) {
        char option[] = "--help";
        char *help_argv[] = {argv[2], option, NULL};

        return run_command(argv[2], 2, help_argv);
    }
    if (argv[1][0] == '-') {
        fprintf(stderr, "cairn: %s: no such option (see %s --help)\n", argv[1], cairn_program_name());
        return CAIRN_EXIT_USAGE;
    }
    return run_command(argv[1], argc - 1, argv + 1);
}
