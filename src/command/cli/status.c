/* `cairn status`: how the runs in some directories are doing. status_text.c has the layout. */
#include "command/cli/status.h"

#include "command/cli/cli.h"
#include "command/cli/common.h"
#include "command/cli/inside.h"
#include "command/cli/options.h"
#include "command/cli/sbatch/chain.h"
#include "command/client/run_steps.h"
#include "foundation/os/time.h"
#include "foundation/rundir/claim/owner.h"
#include "foundation/rundir/paths.h"

#include <unistd.h>

#define WATCH_SECONDS  2
#define STACKS_SECONDS 10

typedef struct status_settings {
    bool json, watch, all, stacks, resumes;
    double interval, timeout;
} status_settings;

static const cairn_usage_row rows[] = {
    USAGE_BOOL(
        "all", 'a', status_settings, all,
        "list every failure and step, and describe each of several runs in full; with --stacks, print every line"),
    USAGE_BOOL("json", 'j', status_settings, json, "print a JSON object; for several runs, an array of them"),
    USAGE_BOOL("watch", 'w', status_settings, watch,
               "keep the report up to date until no run is running; with --json, print a line each time"),
    USAGE_TIME("interval", 'n', status_settings, interval, 0.1, 86400,
               "time between the updates of --watch (default " USAGE_NUMBER(WATCH_SECONDS) "s)"),
    USAGE_BOOL("stacks", 's', status_settings, stacks,
               "ask the ranks of a running job which call each is in, where, and whether they are deadlocked"),
    USAGE_TIME("timeout", 't', status_settings, timeout, 0.1, 86400,
               "how long --stacks waits for a rank's answer (default " USAGE_NUMBER(STACKS_SECONDS) "s)"),
    USAGE_BOOL("resumes", 0, status_settings, resumes,
               "within a job: print only how often it has been resumed; elsewhere 0"),
    USAGE_HELP('h'),
    USAGE_HEADING("States"),
    USAGE_TERM("running", "a job is using DIR"),
    USAGE_TERM("stopped", "on request; it can be resumed"),
    USAGE_TERM("failed", "the job has failed, or Cairn was killed; it can be resumed"),
    USAGE_TERM("finished", "the job is done"),
    USAGE_END,
};

static const cairn_usage_status statuses[] = {
    {CAIRN_EXIT_OK, "reported, whatever the state"},
    {CAIRN_EXIT_FAILURE, "a DIR is not the directory of a run; --stacks: no job could be asked"},
    {CAIRN_EXIT_USAGE, "usage error, or no run was found"},
    {CAIRN_EXIT_NO_SNAPSHOT, "DIR/run.json is damaged"},
    {CAIRN_EXIT_CANNOT_WRITE, "permission denied"},
    {0, NULL},
};

static const cairn_usage_entry files[] = {
    {"DIR/log/events.jsonl", "the run's launches, snapshots and failures"},
    {NULL, NULL},
};

static const cairn_usage_entry examples[] = {
    {"cairn status", "See how the runs in this directory are doing:"},
    {"cairn status --watch cairn-heat", "Follow one of them until it ends:"},
    {"cairn status --stacks cairn-heat", "Find out why it seems to hang:"},
    {NULL, NULL},
};

const cairn_usage cairn_status_usage = {
    .name = "status",
    .summary = "show how a run is doing",
    .synopsis = "cairn status [OPTIONS] [DIR ...]",
    .about = "Show whether the run in DIR is running, how far it is, its newest snapshot, its failures and what they "
             "have cost, and how to resume it. DIR is read from any host that sees it; only --stacks writes to it. "
             "Several runs are listed "
             "in a table. Without DIR, it is CAIRN_DIR, or else every run in ./cairn-* or ./.cairn. " CLI_INSIDE_HELP,
    .rows = rows,
    .notes = "Availability is the share of time spent on work that no failure has undone. Time between two jobs, such "
             "as in a batch queue, does not count.",
    .statuses = statuses,
    .operands = USAGE_DIRECTORY,
    .examples = examples,
    .files = files,
    .see = "cairn-run cairn-resume cairn-list cairn-stop",
};

static json_t *json_of(const cli_run *run)
{
    if (run->error.status == CAIRN_OK) {
        return cairn_run_status_json(&run->status);
    }
    return json_pack("{s:o, s:s, s:o}", "dir", cairn_json_text(run->dir), "state", "unknown", "error",
                     cairn_json_text(run->error.text));
}

static void print_json(const cli_run *runs, size_t count, bool is_compact, cairn_pack *out)
{
    json_t *const array = json_array();

    for (size_t i = 0; i < count; i++) {
        out->failed = json_array_append_new(array, json_of(&runs[i])) != 0 || out->failed;
    }
    char *const text = json_dumps(count == 1 ? json_array_get(array, 0) : array,
                                  (is_compact ? JSON_COMPACT : JSON_INDENT(2)) | JSON_REAL_PRECISION(15));
    out->failed = out->failed || text == NULL;
    cairn_pack_printf(out, "%s\n", text != NULL ? text : "");
    free(text);
    json_decref(array);
}

static void print_text(const cli_run *runs, size_t count, bool is_full, cairn_pack *out)
{
    if (count > 1 && !is_full) {
        cairn_cli_status_table(runs, count, out);
        return;
    }
    for (size_t i = 0; i < count; i++) {
        if (runs[i].error.status == CAIRN_OK) {
            cairn_pack_printf(out, "%s", out->bytes > 0 ? "\n" : "");
            cairn_cli_status_report(&runs[i].status, is_full, out);
        }
    }
}

static cairn_status read_run(cli_run *run, bool is_full)
{
    const unsigned flags = RUN_STATUS_WAITS | RUN_STATUS_CHECKS_PARTS;
    cairn_status status = cairn_rundir_check_reader(run->dir, &run->error);

    status = status == CAIRN_OK ? cairn_run_status_read(run->dir, flags, &run->status, &run->error) : status;
    if (status != CAIRN_OK) {
        return status;
    }
    status = cairn_run_steps_read(&run->status, flags, is_full ? SIZE_MAX : CAIRN_RUN_STEPS_LISTED, &run->error);
    if (status != CAIRN_OK) {
        cairn_run_status_free(&run->status);
    }
    return status;
}

/* Reads all runs before it clears a terminal. Returns the exit status. */
static int show(cli_run *runs, size_t count, const status_settings *settings, bool *is_running)
{
    cairn_pack out = {0};
    int exit_status = CAIRN_EXIT_OK;

    *is_running = false;
    for (size_t i = 0; i < count; i++) {
        runs[i].error.status = read_run(&runs[i], settings->all);
        *is_running = *is_running || (runs[i].error.status == CAIRN_OK && runs[i].status.state == RUN_RUNNING);
    }
    if (settings->json) {
        print_json(runs, count, settings->watch, &out);
    } else {
        print_text(runs, count, settings->all, &out);
    }
    if (cairn_pack_string(&out) == NULL) {
        fprintf(stderr, "cairn: status: out of memory\n");
        exit_status = CAIRN_EXIT_FAILURE;
    } else if (settings->watch && !settings->json && isatty(STDOUT_FILENO)) {
        printf("\033[H\033[2J%s", (const char *)out.data);
    } else {
        printf("%s%s", (const char *)out.data, settings->watch && !settings->json && *is_running ? "\n" : "");
    }
    *is_running = fflush(stdout) == 0 && *is_running;
    for (size_t i = 0; i < count; i++) {
        if (runs[i].error.status == CAIRN_OK) {
            cairn_run_status_free(&runs[i].status);
        } else if (!settings->watch || !*is_running) {
            exit_status = cairn_cli_fail("status", &runs[i].error);
            exit_status = runs[i].error.status == CAIRN_E_NOT_FOUND ? CAIRN_EXIT_FAILURE : exit_status;
        }
    }
    free(out.data);
    return exit_status;
}

static int show_all(char *const *dirs, size_t count, const status_settings *settings)
{
    if (settings->stacks) {
        return count > 1 ? cairn_cli_usage_error("status", "--stacks takes one DIR")
                         : cairn_cli_status_stacks(dirs[0], settings->timeout > 0 ? settings->timeout : STACKS_SECONDS,
                                                   settings->json, settings->all);
    }
    cli_run *const runs = calloc(count, sizeof *runs);
    bool is_running;

    if (runs == NULL) {
        fprintf(stderr, "cairn: status: out of memory\n");
        return CAIRN_EXIT_FAILURE;
    }
    for (size_t i = 0; i < count; i++) {
        runs[i].dir = dirs[i];
        cairn_cli_explain_private("status", dirs[i]);
    }
    int exit_status = show(runs, count, settings, &is_running);
    while (settings->watch && is_running) {
        (void)cairn_inside_sleep(settings->interval > 0 ? settings->interval : WATCH_SECONDS);
        exit_status = show(runs, count, settings, &is_running);
    }
    free(runs);
    return exit_status;
}

/* The id of an array stands for its tasks that have begun. */
static int show_named(char *const *names, const status_settings *settings)
{
    cairn_strings dirs = {0};
    cairn_error why;

    for (; *names != NULL; names++) {
        const char *const dir = cairn_cli_job_dir(*names);

        if (!settings->json && !settings->watch && cairn_cli_is_queued(dir, &why)) {
            printf("%s\n", why.text);
        } else if (!chain_list_tasks(dir, &dirs)) {
            cairn_strings_add(&dirs, "%s", dir);
        }
    }
    const int exit_status = dirs.count > 0 ? show_all(dirs.items, dirs.count, settings) : dirs.has_failed;
    cairn_strings_free(&dirs);
    return exit_status;
}

static int print_resumes(void)
{
    printf("%u\n", cairn_inside_resumes());
    return CAIRN_EXIT_OK;
}

int cairn_cli_status(int argc, char **argv)
{
    status_settings settings = {0};
    char dir[CAIRN_PATH_BYTES];
    int exit_status = cairn_cli_parse(&cairn_status_usage, argc, argv, &settings);

    if (exit_status >= 0) {
        return exit_status;
    }
    if (settings.interval > 0 && !settings.watch) {
        return cairn_cli_usage_error("status", "--interval needs --watch");
    }
    if (settings.timeout > 0 && !settings.stacks) {
        return cairn_cli_usage_error("status", "--timeout needs --stacks");
    }
    if (settings.stacks && settings.watch) {
        return cairn_cli_usage_error("status", "--stacks and --watch exclude each other");
    }
    if (settings.resumes) {
        return argc > 2 ? cairn_cli_usage_error("status", "--resumes takes no DIR and no other option")
                        : print_resumes();
    }
    char *const own = argc - optind <= 1 ? cairn_inside_begin(argv[optind]) : NULL;

    if (own != NULL) {
        if (settings.stacks) { /* the ranks must be able to pause */
            cairn_inside_end();
        }
        return show_all(&own, 1, &settings);
    }
    if (optind < argc) {
        return show_named(argv + optind, &settings);
    }
    cairn_names dirs = cairn_cli_default_dirs();
    if (dirs.count == 1 && cairn_rundir_has(dirs.names[0], RUNDIR_SBATCH)) { /* it may be queued */
        exit_status = show_named((char *[]){dirs.names[0], NULL}, &settings);
    } else if (dirs.count > 0) {
        exit_status = show_all(dirs.names, dirs.count, &settings);
    } else {
        exit_status = cairn_cli_default_dir("status", dir) ? show_all((char *[]){dir}, 1, &settings) : CAIRN_EXIT_USAGE;
    }
    cairn_names_free(&dirs);
    return exit_status;
}
