/* cairn trace: what happened in a run that was traced. */
#include "command/cli/common.h"
#include "command/cli/options.h"
#include "extras/viewers/cli/commands.h"
#include "extras/viewers/cli/trace/parts.h"
#include "foundation/base/array.h"
#include "foundation/base/parse.h"
#include "foundation/rundir/paths.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static const cairn_usage_row option_rows[] = {
    USAGE_HEADING("Commands"),
    USAGE_COMMAND("check", "DIR", "pair sends with receives, and verify their order, the clocks and the snapshots"),
    USAGE_COMMAND("why", "DIR EVENT EVENT",
                  "show which event happened before the other, and through which messages or locks"),
    USAGE_COMMAND("list", "DIR", "list all events with their Lamport and vector clocks"),
    USAGE_COMMAND("draw", "DIR", "draw the space-time diagram, as SVG or interactive HTML"),
    USAGE_COMMAND("export", "DIR", "write the events in the format of another tool"),

    USAGE_HEADING("Options"),
    USAGE_OPTION("process", 'p', 'p', "P", USAGE_TEXT, "list: only the events of rank P"),
    USAGE_FLAG("json", 'j', 'j', "list: print one JSON object per line"),
    USAGE_FLAG("races", 'r', 'r',
               "check: also report wildcard receives that could have matched another message, and reads of keys that "
               "could have returned another value"),
    USAGE_CHOICE("format", 0, 'F', "FORMAT", "chrome dot html otf2 shiviz",
                 "export: chrome (also for Perfetto), dot (Graphviz), html (as draw), otf2 (Vampir, ViTE), "
                 "or shiviz"),
    USAGE_OPTION("output", 'o', 'o', "FILE", USAGE_FILE,
                 "draw, export: output file (default: standard output). If it ends with .html, draw writes an "
                 "interactive page with all events. For otf2 it is a directory"),
    USAGE_OPTION("from", 'f', 'f', "CLOCK", USAGE_TEXT,
                 "draw, export: first Lamport clock (default: an SVG has " USAGE_NUMBER(
                     CLOCKS_DRAWN) " clocks, around the newest failure or else the last ones)"),
    USAGE_OPTION("to", 't', 't', "CLOCK", USAGE_TEXT, "draw, export: last Lamport clock"),
    USAGE_HELP('h'),
    USAGE_END,
};

static const cairn_usage_status statuses[] = {
    {CAIRN_EXIT_OK, "done, and check found no violation"},
    {CAIRN_EXIT_DAMAGED, "check found a violation, or a trace is damaged"},
    {CAIRN_EXIT_FAILURE, "there is no trace, or nothing to draw"},
    {CAIRN_EXIT_USAGE, "usage error"},
    {CAIRN_EXIT_CANNOT_WRITE, "permission denied, or the disk is full"},
    {CAIRN_EXIT_IO, "I/O error"},
    {0, NULL},
};

static const cairn_usage_entry files[] = {
    {"DIR/trace/PROCESS.INCARNATION.h5", "the events of one rank, until it failed or rolled back"},
    {"DIR/trace/PROCESS.INCARNATION.tail", "its newest events, if it has not ended in order"},
    {NULL, NULL},
};

static const cairn_usage_entry examples[] = {
    {"cairn run -n 3 --trace -- bank\ncairn trace draw -o bank.svg cairn-bank",
     "Trace a job, and draw its last events:"},
    {NULL, NULL},
};

const cairn_usage cairn_trace_usage = {
    .name = "trace",
    .summary = "check, explain and draw the trace of a run",
    .synopsis = "cairn trace check [--races] [DIR]\n"
                "cairn trace why [DIR] EVENT EVENT\n"
                "cairn trace list [OPTIONS] [DIR]\n"
                "cairn trace draw [OPTIONS] [DIR]\n"
                "cairn trace export --format FORMAT [OPTIONS] [DIR]",
    .about = "Analyse the events that `cairn run --trace` recorded in DIR. " CLI_DEFAULT_DIR_HELP "\n"
             "An EVENT is PROCESS:NUMBER, as list prints it: 2:17 is the 17th event of rank 2, and 2.1:17 that of its "
             "incarnation 1, after a recovery. c2:17 is an event of its Paxos member, and k2:17 a request of an "
             "outside client that it served.",
    .rows = option_rows,
    .statuses = statuses,
    .operands = USAGE_DIRECTORY,
    .files = files,
    .examples = examples,
    .see = "cairn-run",
};

/* ---------------------------------------------------------------- the command line */

static const struct action {
    const char *name;
    int operands;
    const char *needs;
    const char *options; /* letters of those that it takes */
    trace_action *run;
} actions[] = {
    {"check", 1, "check takes one DIR", "r", cairn_trace_cli_check},
    {"why", 3, "why needs DIR and two events, such as 0:12 2:17", "", NULL},
    {"list", 1, "list takes one DIR", "jp", cairn_trace_cli_list},
    {"draw", 1, "draw takes one DIR", "oft", cairn_trace_cli_draw},
    {"export", 1, "export takes one DIR", "Foft", cairn_trace_cli_export},
};

#define ACTION_COUNT CAIRN_COUNT_OF(actions)

static int parse(trace_options *o, const struct action *action, int argc, char **argv)
{
    cli_options given = cairn_cli_options(&cairn_trace_usage, argc, argv);

    *o = (trace_options){.process = UINT64_MAX};
    while (cairn_cli_next(&given)) {
        const int option = given.id;
        uint64_t number = 0;

        if (strchr(action->options, option) == NULL) {
            return cairn_cli_usage_error("trace", "%s: --%s is for another command", action->name, given.name);
        }
        if (strchr("ojFr", option) == NULL && !cairn_parse_u64(given.value, 0, UINT64_MAX, &number)) {
            return cairn_cli_usage_error("trace", "%s: --%s %s: must be an integer from 0", action->name, given.name,
                                         given.value);
        }
        o->json = o->json || option == 'j';
        o->races = o->races || option == 'r';
        o->process = option == 'p' ? number : o->process;
        o->output = option == 'o' ? given.value : o->output;
        o->format = option == 'F' ? given.value : o->format;
        o->window.from = option == 'f' ? number : o->window.from;
        o->window.to = option == 't' ? number : o->window.to;
        o->has_from = o->has_from || option == 'f';
        o->has_to = o->has_to || option == 't';
    }
    return given.code;
}

/* The messages of a job script are those of its steps. Returns the last step that has a trace, or
 * else DIR itself. */
static const char *find_traced(char step[CAIRN_PATH_BYTES], const char *dir)
{
    char path[CAIRN_PATH_BYTES];
    uint64_t *numbers = NULL;
    size_t count = 0;
    size_t traced = 0;

    (void)cairn_rundir_path(path, dir, RUNDIR_STEPS, NULL);
    (void)cairn_rundir_list(path, RUNDIR_STEP, &numbers, &count, NULL);
    for (size_t i = 0; i < count; i++) {
        (void)cairn_rundir_numbered(path, dir, RUNDIR_STEP, numbers[i], NULL);
        if (cairn_rundir_has(path, RUNDIR_TRACE) && traced++ == 0) {
            memcpy(step, path, sizeof path);
        }
    }
    free(numbers);
    if (traced > 1) {
        fprintf(stderr, "cairn: trace: this is %s, the last of %zu steps; for another, give its directory\n", step,
                traced);
    }
    return traced > 0 ? step : dir;
}

static int look(const struct action *action, const char *given, char **events, const trace_options *o)
{
    char step[CAIRN_PATH_BYTES];
    const char *const dir = find_traced(step, given);
    cairn_run_record *record = NULL;
    cairn_trace_set set = {0};
    cairn_past history = {0};
    cairn_error error;
    cairn_status status = cairn_cli_run_record(dir, &record, &error);

    if (status == CAIRN_OK) {
        status = cairn_trace_read(&set, dir, record == NULL ? NULL : record->run, &error);
    }
    if (status == CAIRN_OK && !cairn_past_build(&history, set.lines, set.line_count)) {
        status = cairn_fail(&error, CAIRN_E_NOMEM, "%s: its trace", dir);
    }
    int code = status != CAIRN_OK    ? error.status == CAIRN_E_CORRUPT ? CAIRN_EXIT_DAMAGED : cairn_exit_code(status)
                  : action->run == NULL ? cairn_trace_cli_why(&set, &history, events)
                                     : action->run(dir, &set, &history, o);
    if (status != CAIRN_OK) {
        fprintf(stderr, "cairn: trace: %s\n", error.text);
    }
    cairn_past_free(&history);
    cairn_trace_set_free(&set);
    cairn_run_record_free(record);
    return code;
}

int cairn_cli_trace(int argc, char **argv)
{
    const char *what = argc > 1 ? argv[1] : "";
    const struct action *action = NULL;
    trace_options options;
    int code;

    for (size_t i = 0; i < ACTION_COUNT; i++) {
        action = strcmp(what, actions[i].name) == 0 ? &actions[i] : action;
    }
    if (action == NULL) {
        return cairn_cli_no_subcommand(&cairn_trace_usage, what, "check, why, list, draw or export");
    }
    code = parse(&options, action, argc - 1, argv + 1);
    if (code >= 0) {
        return code;
    }
    char **const operands = argv + 1 + optind;
    const int count = argc - 1 - optind;
    char dir[CAIRN_PATH_BYTES];

    if (count == action->operands) {
        return look(action, cairn_cli_job_dir(operands[0]), operands + 1, &options);
    }
    /* In `why DIR 0:12`, an event is missing and not DIR. */
    if (count != action->operands - 1 || (count > 0 && strchr(operands[0], ':') == NULL)) {
        return cairn_cli_usage_error("trace", "%s", action->needs);
    }
    return cairn_cli_default_dir("trace", dir) ? look(action, dir, operands, &options) : CAIRN_EXIT_USAGE;
}
