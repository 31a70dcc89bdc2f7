/* `cairn ls`: a line for each run. */
#include "command/cli/cli.h"
#include "command/cli/common.h"
#include "command/cli/options.h"
#include "command/cli/runs/entry.h"
#include "command/cli/sbatch/chain.h"
#include "command/client/run_status.h"
#include "foundation/base/duration.h"
#include "foundation/os/shell.h"
#include "foundation/os/time.h"

#include <ctype.h>
#include <math.h>

#define COMMAND_COLUMNS 100

typedef struct ls_settings {
    bool all, json;
} ls_settings;

static const cairn_usage_row rows[] = {
    USAGE_BOOL("all", 'a', ls_settings, all, "list your runs and batch jobs in all directories"),
    USAGE_BOOL("json", 'j', ls_settings, json, "print a JSON array"),
    USAGE_HELP('h'),
    USAGE_END,
};

static const cairn_usage_status statuses[] = {
    {CAIRN_EXIT_OK, "listed, even if there is no run"},
    {CAIRN_EXIT_USAGE, "usage error"},
    {0, NULL},
};

static const cairn_usage_entry files[] = {
    {"~/.local/state/cairn/jobs", "links to your runs, for --all; `XDG_STATE_HOME` replaces ~/.local/state"},
    {NULL, NULL},
};

static const cairn_usage_entry examples[] = {
    {"cairn ls --all", "Find all your runs, and see how much space they take:"},
    {NULL, NULL},
};

const cairn_usage cairn_ls_usage = {
    .name = "ls",
    .summary = "list runs",
    .synopsis = "cairn ls [OPTIONS]",
    .about = "List the runs and batch jobs in the working directory, each with its state, its age, its size on disk "
             "and its command. `cairn list` lists the snapshots of one run.",
    .rows = rows,
    .statuses = statuses,
    .operands = USAGE_NOTHING,
    .examples = examples,
    .files = files,
    .see = "cairn-rm cairn-status cairn-tail",
};

static double age_of(const runs_entry *entry)
{
    return fmax(floor(((double)cairn_wall_ms() / 1000) - entry->started), 0);
}

static json_t *text_or_null(const char *text)
{
    return text[0] != '\0' ? cairn_json_text(text) : json_null();
}

static json_t *json_of(const runs_entry *entry)
{
    json_t *const command = json_array();

    for (size_t i = 0; i < entry->command.count; i++) {
        (void)json_array_append_new(command, cairn_json_text(entry->command.items[i]));
    }
    return json_pack("{s:o, s:s, s:o, s:o, s:o, s:I, s:I, s:o, s:o}", "dir", cairn_json_text(entry->dir), "state",
                     entry->state, "command", command, "job", text_or_null(entry->job), "started",
                     cairn_run_time_json(entry->started), "age", (json_int_t)age_of(entry), "bytes",
                     (json_int_t)runs_disk_bytes(entry->dir), "snapshot",
                     entry->snapshot > 0 ? json_integer((json_int_t)entry->snapshot) : json_null(), "error",
                     text_or_null(entry->error.text));
}

static void print_line(const runs_entry *entry, int width)
{
    char age[CAIRN_DURATION_BYTES];
    char size[CAIRN_SIZE_TEXT_BYTES];
    cairn_pack command = {0};

    if (entry->command.count > 0) {
        cairn_shell_join(&command, (const char *const *)entry->command.items);
    } else {
        cairn_pack_printf(&command, "%s", entry->error.text[0] != '\0' ? entry->error.text : "-");
    }
    for (size_t i = 0; i < command.bytes; i++) {
        command.data[i] = iscntrl(command.data[i]) ? ' ' : command.data[i];
    }
    printf("%-*s  %-9s  %11s  %10s  %.*s%s", width, entry->dir, entry->state,
           cairn_format_duration(age, fmax(age_of(entry), 1)), cairn_format_bytes(size, runs_disk_bytes(entry->dir)),
           COMMAND_COLUMNS, cairn_shell_text(&command), command.bytes > COMMAND_COLUMNS ? "..." : "");
    printf(entry->job[0] != '\0' ? "  (job %s)\n" : "%s\n", entry->job);
    free(command.data);
}

/* The tasks of an array follow it, and stand for it once it has left the queue. */
static bool is_shown(const runs_entry *entry, const char *next)
{
    return entry->is_active || next == NULL || !cairn_path_is_within(next, entry->dir) || !chain_is_array(entry->dir);
}

static int print_json(const cairn_strings *dirs)
{
    json_t *array = json_array();

    for (size_t i = 0; i < dirs->count && array != NULL; i++) {
        runs_entry entry = runs_entry_read(dirs->items[i]);

        if (is_shown(&entry, dirs->items[i + 1]) && json_array_append_new(array, json_of(&entry)) != 0) {
            json_decref(array);
            array = NULL;
        }
        cairn_strings_free(&entry.command);
    }
    return cairn_cli_print_json("ls", array);
}

static void print_table(const cairn_strings *dirs)
{
    size_t width = strlen("DIR");

    for (size_t i = 0; i < dirs->count; i++) {
        width = strlen(dirs->items[i]) > width ? strlen(dirs->items[i]) : width;
    }
    printf("%-*s  %-9s  %11s  %10s  %s\n", (int)width, "DIR", "STATE", "AGE", "SIZE", "COMMAND");
    for (size_t i = 0; i < dirs->count; i++) {
        runs_entry entry = runs_entry_read(dirs->items[i]);

        if (is_shown(&entry, dirs->items[i + 1])) {
            print_line(&entry, (int)width);
        }
        cairn_strings_free(&entry.command);
    }
}

int cairn_cli_ls(int argc, char **argv)
{
    ls_settings settings = {0};
    cairn_strings dirs = {0};
    int status = cairn_cli_parse(&cairn_ls_usage, argc, argv, &settings);

    if (status >= 0) {
        return status;
    }
    if (optind < argc) {
        return cairn_cli_usage_error("ls", "%s: there are no operands; `cairn list DIR` lists a run's snapshots",
                                     argv[optind]);
    }
    runs_find(&dirs, settings.all);
    status = CAIRN_EXIT_OK;
    if (dirs.has_failed) {
        fprintf(stderr, "cairn: ls: out of memory\n");
        status = CAIRN_EXIT_FAILURE;
    } else if (settings.json) {
        status = print_json(&dirs);
    } else if (dirs.count > 0) {
        print_table(&dirs);
    } else {
        fprintf(stderr, "cairn: ls: %s\n", settings.all ? "you have no runs" : "no runs here; --all looks elsewhere");
    }
    cairn_strings_free(&dirs);
    return status;
}
