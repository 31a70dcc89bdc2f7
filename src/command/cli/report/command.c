/* The options of `cairn report`, its list of contents, and the file that it writes. */
#include "command/cli/report/report.h"

#include "command/cli/cli.h"
#include "command/cli/common.h"
#include "command/cli/options.h"
#include "foundation/base/array.h"
#include "foundation/os/file.h"
#include "foundation/os/time.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#define DEFAULT_FILE "cairn-report.txt"
#define COLUMNS      80

typedef struct report_settings {
    const char *output;
    bool force;
} report_settings;

static const cairn_usage_row rows[] = {
    USAGE_STRING("output", 'o', report_settings, output, "FILE", USAGE_FILE,
                 "write the report to FILE, or with - to standard output (default: " DEFAULT_FILE ")"),
    USAGE_BOOL("force", 'f', report_settings, force, "overwrite FILE if it exists"),
    USAGE_HELP('h'),
    USAGE_END,
};

static const cairn_usage_status statuses[] = {
    {CAIRN_EXIT_OK, "the report is written, whatever the state of the run"},
    {CAIRN_EXIT_FAILURE, "DIR is not the directory of a run, or cannot be read"},
    {CAIRN_EXIT_USAGE, "usage error, or no run was found"},
    {CAIRN_EXIT_CANNOT_WRITE, "FILE exists or cannot be created, or its disk is full"},
    {CAIRN_EXIT_IO, "I/O error"},
    {0, NULL},
};

static const cairn_usage_entry examples[] = {
    {"cairn report cairn-heat", "Write " DEFAULT_FILE ", to attach it to a bug report:"},
    {"cairn report -o - 1234 | less", "Read the report on the run of Slurm job 1234:"},
    {NULL, NULL},
};

const cairn_usage cairn_report_usage = {
    .name = "report",
    .summary = "collect what a maintainer needs to explain a run",
    .synopsis = "cairn report [OPTIONS] [DIR]",
    .about = "Write one small text file about the run in DIR, and list what it contains: versions, the host, the "
             "run's options, status, events and snapshots, the messages of Cairn and of the launcher, and the debug "
             "log. The run may be in any state, and DIR is not changed. " CLI_DEFAULT_DIR_HELP,
    .rows = rows,
    .notes = "The report has no memory images, no environment, no text of a script, and none of the program's "
             "arguments, input or output. It does name paths, hosts and programs, so read it before you send it.",
    .statuses = statuses,
    .operands = USAGE_DIRECTORY,
    .examples = examples,
    .see = "cairn-status cairn-verify cairn-check",
};

/* ---------------------------------------------------------------- the list of contents */

/* Each line of the text becomes an indented paragraph. */
static void add_wrapped(cairn_pack *out, const char *text)
{
    for (int indent = 2; *text != '\0';) {
        size_t length = strcspn(text, "\n");

        if (length > (size_t)(COLUMNS - indent)) {
            const char *const space = memrchr(text, ' ', (size_t)(COLUMNS - indent) + 1);

            length = space != NULL ? (size_t)(space - text) : length;
        }
        cairn_pack_printf(out, "%*s%.*s\n", indent, "", (int)length, text);
        indent = text[length] == '\n' ? 2 : 6;
        text += length + (text[length] != '\0');
    }
}

static void list_contents(report_document *document, cairn_pack *out)
{
    const char *const contents = cairn_pack_string(&document->contents);

    cairn_pack_printf(out, "Packed:\n");
    add_wrapped(out, contents != NULL ? contents : "");
    cairn_pack_printf(out, "Left out:\n");
    add_wrapped(out, "the contents of snapshots, memory images, journals and your own files\n"
                     "the program's arguments, standard input and output\n"
                     "its standard error, but for lines that look like Cairn's, MPI's or Slurm's\n"
                     "the text of job scripts, but for Slurm's options for resources\n"
                     "the environment, but for Cairn's own settings; all tokens\n"
                     "the middle of each section that is marked as cut");
    if (!document->has_debug_log) {
        cairn_pack_printf(out, "There is no debug log. To get one, repeat or resume the run with CAIRN_LOG=all\n"
                               "in its environment, and then make a new report.\n");
    }
    out->failed = out->failed || contents == NULL;
}

/* ---------------------------------------------------------------- the file */

static bool is_run_directory(const char *dir)
{
    static const cairn_rundir_entry signs[] = {RUNDIR_RECORD,    RUNDIR_INVOCATION,   RUNDIR_EVENTS,
                                               RUNDIR_SNAPSHOTS, RUNDIR_LAUNCHER_LOG, RUNDIR_SBATCH};

    for (size_t i = 0; i < CAIRN_COUNT_OF(signs); i++) {
        if (cairn_rundir_has(dir, signs[i])) {
            return true;
        }
    }
    return false;
}

static bool is_inside(const char *dir)
{
    char real[CAIRN_PATH_BYTES];
    char here[CAIRN_PATH_BYTES];

    return realpath(dir, real) != NULL && realpath(".", here) != NULL && cairn_path_is_within(here, real);
}

/* A file that cannot be completed is removed, so that nobody sends half a report. */
static int write_file(const char *path, bool overwrites, const cairn_pack *text)
{
    struct stat file;
    int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC | (overwrites ? O_TRUNC : O_EXCL), 0600);

    if (fd < 0) {
        fprintf(stderr, "cairn: report: %s: %s\n", path,
                errno == EEXIST ? "the file exists; name another with -o, or overwrite it with --force"
                                : strerror(errno));
        return CAIRN_EXIT_CANNOT_WRITE;
    }
    (void)signal(SIGXFSZ, SIG_IGN);
    const int failure = cairn_write_all(fd, text->data, text->bytes) ? cairn_sync_descriptor(fd) : errno;

    cairn_close(&fd);
    if (failure == 0) {
        return CAIRN_EXIT_OK;
    }
    if (lstat(path, &file) == 0 && S_ISREG(file.st_mode)) {
        (void)unlink(path);
    }
    fprintf(stderr, "cairn: report: %s: %s; name a file elsewhere with -o\n", path, strerror(failure));
    return cairn_exit_code(cairn_errno_status(failure));
}

/* `contents` is also a part of `text`. */
static void compose(const char *dir, cairn_pack *contents, cairn_pack *text)
{
    report_document document = {.subject = "this host"};
    char now[CAIRN_TIMESTAMP_BYTES];

    report_add_host(&document, dir);
    (void)snprintf(document.subject, sizeof document.subject, "the run");
    report_add_run(&document, dir);
    list_contents(&document, contents);
    cairn_pack_printf(text,
                      "Cairn report on %s, made at %s\n"
                      "Times are in UTC, but for the local times of the lines \"== launch\".\n\n",
                      dir, cairn_timestamp(now, time(NULL)));
    cairn_pack_bytes(text, contents->data, contents->bytes);
    cairn_pack_bytes(text, document.body.data, document.body.bytes);
    cairn_pack_printf(text, "\n==== end of the report ====\n");
    text->failed = text->failed || contents->failed || document.body.failed;
    free(document.section.data);
    free(document.body.data);
    free(document.contents.data);
}

static int deliver(const char *dir, const report_settings *settings)
{
    char size[CAIRN_SIZE_TEXT_BYTES];
    cairn_pack contents = {0};
    cairn_pack text = {0};
    int status = CAIRN_EXIT_OK;

    compose(dir, &contents, &text);
    if (text.failed) {
        fprintf(stderr, "cairn: report: out of memory\n");
        status = CAIRN_EXIT_FAILURE;
    } else if (strcmp(settings->output, "-") == 0) {
        (void)fwrite(text.data, 1, text.bytes, stdout);
    } else {
        status = write_file(settings->output, settings->force, &text);
        if (status == CAIRN_EXIT_OK) {
            printf("%.*sWrote %s (%s).\nIt names paths, hosts and programs, so read it before you send it.\n",
                   (int)contents.bytes, (const char *)contents.data, settings->output,
                   cairn_format_bytes(size, text.bytes));
        }
    }
    free(contents.data);
    free(text.data);
    return status;
}

int cairn_cli_report(int argc, char **argv)
{
    report_settings settings = {0};
    char dir[CAIRN_PATH_BYTES];
    int status = cairn_cli_parse(&cairn_report_usage, argc, argv, &settings);

    if (status >= 0) {
        return status;
    }
    if (argc - optind > 1) {
        return cairn_cli_usage_error("report", "expected one DIR");
    }
    status = cairn_cli_dir_operand("report", argv[optind], dir);
    if (status >= 0) {
        return status;
    }
    if (!is_run_directory(dir)) {
        fprintf(stderr, "cairn: report: %s: not the directory of a run\n", dir);
        return CAIRN_EXIT_FAILURE;
    }
    if (settings.output == NULL && is_inside(dir)) {
        return cairn_cli_usage_error("report", DEFAULT_FILE " would be written into DIR: name a file with -o");
    }
    settings.output = settings.output != NULL ? settings.output : DEFAULT_FILE;
    cairn_cli_explain_private("report", dir);
    (void)setenv("TZ", "UTC0", 1); /* for the text of `cairn status` */
    tzset();
    return deliver(dir, &settings);
}
