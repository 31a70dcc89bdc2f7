/* `cairn tail`: follows the copy of a run's output in DIR (supervisor/output_copy.h). */
#include "command/cli/cli.h"
#include "command/cli/common.h"
#include "command/cli/options.h"
#include "command/cli/runs/entry.h"
#include "command/cli/sbatch/chain.h"
#include "command/supervisor/output_copy.h"
#include "foundation/os/file.h"
#include "foundation/os/time.h"
#include "foundation/rundir/state.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <poll.h>
#include <unistd.h>

#define LINES         10
#define POLL_MS       250
#define QUEUE_SECONDS 10.0 /* between two questions to the batch system */

typedef struct tail_settings {
    uint64_t lines;
    bool follow, no_follow;
} tail_settings;

static const cairn_usage_row rows[] = {
    USAGE_UNSIGNED("lines", 'n', tail_settings, lines, "N", 0, UINT32_MAX,
                   "begin with the last N lines (default " USAGE_NUMBER(LINES) ")"),
    USAGE_BOOL("follow", 'f', tail_settings, follow, "print new output until the run ends (the default)"),
    USAGE_BOOL("no-follow", 0, tail_settings, no_follow, "print the last lines, and exit"),
    USAGE_HELP('h'),
    USAGE_END,
};

static const cairn_usage_status statuses[] = {
    {CAIRN_EXIT_OK, "the output was printed, however the run has ended"},
    {CAIRN_EXIT_USAGE, "usage error, or DIR is not the directory of a run"},
    {CAIRN_EXIT_CANNOT_WRITE, "the run is another user's"},
    {CAIRN_EXIT_IO, "I/O error"},
    {0, NULL},
};

static const cairn_usage_entry examples[] = {
    {"cairn tail -n 50", "Follow the run in this directory, from its last 50 lines:"},
    {NULL, NULL},
};

const cairn_usage cairn_tail_usage = {
    .name = "tail",
    .summary = "follow a run's output",
    .synopsis = "cairn tail [OPTIONS] [DIR]",
    .about = "Print the end of a run's standard output and standard error, and follow them as long as the run is "
             "running or queued. It works on any host that sees DIR, and Ctrl-C leaves the run alone. DIR may be the "
             "id of a batch job. Without DIR, it is the only run here, or the only running one.",
    .rows = rows,
    .statuses = statuses,
    .operands = USAGE_DIRECTORY,
    .examples = examples,
    .see = "cairn-ls cairn-status",
};

typedef struct follower {
    const char *dir;
    char run[CAIRN_RUN_BYTES]; /* "": it has not begun */
    int fd;                    /* the newest copy, which stays readable if DIR is removed; or -1 */
    uint64_t position;         /* in the whole output */
    double ask_at;
} follower;

static size_t start_of_last_lines(const char *text, size_t bytes, uint64_t lines)
{
    size_t at = bytes;

    for (; lines > 0 && at > 0; lines--) {
        const char *const newline = memrchr(text, '\n', at - 1);

        at = newline != NULL ? (size_t)(newline + 1 - text) : 0;
    }
    return at;
}

/* The copy is replaced when it grows too long, and NFS shows new data only to a new descriptor. */
static cairn_status reopen(follower *f, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];

    (void)cairn_rundir_path(path, f->dir, RUNDIR_OUTPUT_COPY, NULL);
    const int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);

    if (fd < 0) {
        return errno == ENOENT || errno == ESTALE ? CAIRN_OK : cairn_fail_errno(error, errno, path, "open");
    }
    cairn_close(&f->fd);
    f->fd = fd;
    return CAIRN_OK;
}

/* Prints at most so many of the lines that are new. */
static cairn_status print_new(follower *f, uint64_t lines, cairn_error *error)
{
    static char text[CAIRN_OUTPUT_COPY_BYTES_MAX];

    if (f->fd < 0) {
        return CAIRN_OK;
    }
    const cairn_output_copy_start start = cairn_output_copy_read_start(f->fd);

    if (f->position < start.dropped) {
        if (lines == UINT64_MAX) {
            fprintf(stderr, "cairn: tail: %" PRIu64 " bytes came too fast, and are left out\n",
                    start.dropped - f->position);
        }
        f->position = start.dropped;
    }
    const ssize_t bytes = cairn_pread_all(f->fd, text, sizeof text, f->position - start.dropped + start.notice_bytes);

    if (bytes < 0) {
        return errno == ESTALE ? CAIRN_OK : cairn_fail_errno(error, errno, f->dir, "read the output");
    }
    const size_t first = start_of_last_lines(text, (size_t)bytes, lines);

    f->position += (uint64_t)bytes;
    return cairn_write_all(STDOUT_FILENO, text + first, (size_t)bytes - first)
               ? CAIRN_OK
               : cairn_fail(error, CAIRN_E_IO, "standard output: %s", strerror(errno));
}

static bool is_active(follower *f)
{
    if (cairn_rundir_is_held(f->dir, false, NULL)) {
        f->ask_at = 0;
        return true;
    }
    if (cairn_monotonic() < f->ask_at) {
        return true;
    }
    runs_entry entry = runs_entry_read(f->dir);

    cairn_strings_free(&entry.command);
    f->ask_at = cairn_monotonic() + (strcmp(entry.state, "queued") == 0 ? QUEUE_SECONDS : 1);
    return entry.is_active;
}

/* In a loop, the next command takes DIR as soon as this one has finished. */
static bool is_replaced(follower *f)
{
    cairn_run_record *record = NULL;

    if (cairn_run_record_read(f->dir, &record, NULL) != CAIRN_OK) {
        return false;
    }
    const bool is = f->run[0] != '\0' && strcmp(f->run, record->run) != 0;

    memcpy(f->run, record->run, sizeof f->run);
    cairn_run_record_free(record);
    return is;
}

static cairn_status follow(follower *f, const tail_settings *settings, cairn_error *error)
{
    for (uint64_t lines = settings->lines;; lines = UINT64_MAX) {
        const bool continues = !settings->no_follow && is_active(f);

        if (is_replaced(f)) {
            return print_new(f, lines, error);
        }
        if (reopen(f, error) != CAIRN_OK || print_new(f, lines, error) != CAIRN_OK) {
            return error->status;
        }
        /* The reader of a pipe may leave while the run is silent. */
        if (!continues || poll(&(struct pollfd){.fd = STDOUT_FILENO}, 1, POLL_MS) > 0) {
            return CAIRN_OK;
        }
    }
}

int cairn_cli_tail(int argc, char **argv)
{
    tail_settings settings = {.lines = LINES};
    char default_dir[CAIRN_PATH_BYTES];
    cairn_error error;
    const int code = cairn_cli_parse(&cairn_tail_usage, argc, argv, &settings);

    if (code >= 0) {
        return code;
    }
    if (argc - optind > 1 || (settings.follow && settings.no_follow)) {
        return cairn_cli_usage_error("tail", "give one DIR, and one of --follow and --no-follow");
    }
    if (argc == optind && !cairn_cli_running_dir("tail", default_dir)) {
        return CAIRN_EXIT_USAGE;
    }
    follower f = {.dir = argc == optind ? default_dir : cairn_cli_job_dir(argv[optind]), .fd = -1};

    if (chain_is_array(f.dir)) {
        return cairn_cli_usage_error("tail", "%s: this is an array: name one task, as in 123_4", f.dir);
    }
    if (!runs_is_dir(f.dir)) {
        return cairn_cli_usage_error("tail", "%s: not the directory of a run", f.dir);
    }
    const cairn_status status = follow(&f, &settings, &error);

    cairn_close(&f.fd);
    return status == CAIRN_OK ? CAIRN_EXIT_OK : cairn_cli_fail("tail", &error);
}
