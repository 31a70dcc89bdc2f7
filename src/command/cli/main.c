/* The `cairn` command: finds the subcommand. What each does is in a file of its own. */
#include "command/cli/cli.h"
#include "command/cli/common.h"
#include "command/supervisor/launcher/program.h"
#include "foundation/base/array.h"
#include "foundation/base/text.h"
#include "foundation/os/child.h"
#include "foundation/os/shell.h"
#include "foundation/rundir/config.h"

#include <cairn/status.h>
#include <cairn/version.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

static const struct command {
    const cairn_usage *takes;
    int (*run)(int argc, char **argv);
} commands[] = {
    {&cairn_run_usage, cairn_cli_run},
    {&cairn_resume_usage, cairn_cli_resume},
    {&cairn_status_usage, cairn_cli_status},
    {&cairn_snapshot_usage, cairn_cli_snapshot},
    {&cairn_list_usage, cairn_cli_list},
    {&cairn_show_usage, cairn_cli_show},
    {&cairn_verify_usage, cairn_cli_verify},
    {&cairn_keep_usage, cairn_cli_keep},
    {&cairn_prune_usage, cairn_cli_prune},
    {&cairn_stop_usage, cairn_cli_stop},
    {&cairn_rehearse_usage, cairn_cli_rehearse},
    {&cairn_data_usage, cairn_cli_data},
    {&cairn_kv_usage, cairn_cli_kv},
    {&cairn_trace_usage, cairn_cli_trace},
    {&cairn_scale_usage, cairn_cli_scale},
    {&cairn_lab_usage, cairn_cli_lab},
#ifdef CAIRN_HAVE_SERVE
    {&cairn_serve_usage, cairn_cli_serve},
#endif
};

#define COMMAND_COUNT CAIRN_COUNT_OF(commands)

static const cairn_usage_row before[] = {USAGE_HEADING("Commands")};
static const cairn_usage_row behind[] = {
    USAGE_COMMAND("scan", NULL, "query CSV and HDF5 files and data sets"),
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
     "Run on 4 ranks with a checkpoint every minute; `cairn resume` resumes:"},
    {NULL, NULL},
};

static int help(const char *form)
{
    cairn_usage_row rows[CAIRN_COUNT_OF(before) + COMMAND_COUNT + CAIRN_COUNT_OF(behind)];
    char pages[500] = "cairn-scan";
    size_t count = CAIRN_COUNT_OF(before);

    memcpy(rows, before, sizeof before);
    for (size_t i = 0; i < COMMAND_COUNT; i++) {
        const cairn_usage *takes = commands[i].takes;

        rows[count++] = (cairn_usage_row)USAGE_COMMAND(takes->name, NULL, takes->summary);
        (void)cairn_text_append(pages, sizeof pages, " cairn-%s", takes->name);
    }
    memcpy(rows + count, behind, sizeof behind);
    const cairn_usage all = {
        .summary = "checkpoint/restart for MPI",
        .synopsis = "cairn COMMAND [OPTIONS] ...",
        .about = "Checkpoint/restart for MPI: run jobs that resume after a failure, and inspect their snapshots.",
        .rows = rows,
        .notes = "Results go to stdout, progress and errors to stderr.",
        .statuses = statuses,
        .operands = USAGE_NOTHING,
        .examples = examples,
        .environment = cairn_usage_environment,
        .see = pages,
    };
    int code = cairn_usage_help(&all, form);
    for (size_t i = 0; i < COMMAND_COUNT && code == CAIRN_EXIT_OK && form != NULL && strcmp(form, "bash") == 0; i++) {
        code = cairn_usage_help(commands[i].takes, form);
    }
    return code;
}

/* A program where a command is to stand is a job that somebody wants to run. */
static void say_unknown(const char *name)
{
    const char *names[COMMAND_COUNT + 3] = {"help", "version", "scan"};

    for (size_t i = 0; i < COMMAND_COUNT; i++) {
        names[i + 3] = commands[i].takes->name;
    }
    const char *near = cairn_usage_nearest(name, names, COMMAND_COUNT + 3);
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

static int find(const char *name)
{
    for (size_t i = 0; i < COMMAND_COUNT; i++) {
        if (strcmp(name, commands[i].takes->name) == 0) {
            return (int)i;
        }
    }
    say_unknown(name);
    return -1;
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

/* The job is installed outside of PATH. */
static int become_scan(char **argv)
{
    char path[CAIRN_PATH_BYTES];
    cairn_error error;

    if (!cairn_find_own_job("scan", path)) {
        (void)cairn_fail(&error, CAIRN_E_NOT_FOUND, "this installation of Cairn does not have the job scan");
        return cairn_cli_fail("scan", &error);
    }
    /* The variable names the user's run for the other commands. A query must not begin a run there. */
    if (!cairn_config_is_set(CONFIG_RUN)) {
        cairn_config_set(CONFIG_DIR, NULL);
    }
    argv[0] = path;
    (void)cairn_exec(path, argv, &error);
    return cairn_cli_fail("scan", &error);
}

static int run_command(const char *name, int argc, char **argv)
{
    if (strcmp(name, "scan") == 0) {
        return become_scan(argv);
    }
    int which = find(name);

    return which < 0 ? CAIRN_EXIT_USAGE : finish(name, commands[which].run(argc, argv));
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
    if (argc < 2) {
        fprintf(stderr, "cairn: no command: expected one of ");
        for (size_t i = 0; i < COMMAND_COUNT; i++) {
            fprintf(stderr, "%s%s", i > 0 ? ", " : "", commands[i].takes->name);
        }
        fprintf(stderr, " (see %s --help)\n", cairn_program_name());
        return CAIRN_EXIT_USAGE;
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
