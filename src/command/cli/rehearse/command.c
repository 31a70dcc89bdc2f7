/* `cairn rehearse`: its options, which include those of `cairn run`, and its help. */
#include "command/cli/cli.h"
#include "command/cli/rehearse/rehearse.h"
#include "command/supervisor/launcher/inspect.h"
#include "foundation/base/array.h"
#include "foundation/os/child.h"

#define STEP_MAX    1e18
#define REFUSE(...) cairn_cli_usage_error("rehearse", __VA_ARGS__)

static const cairn_usage_row rows[] = {
    USAGE_UNSIGNED("at", 0, rehearse_settings, at, "STEP", 0, STEP_MAX,
                   "restart from this step and from the next one (default: halfway to the last step)"),
    USAGE_UNSIGNED("until", 0, rehearse_settings, until, "STEP", 1, STEP_MAX,
                   "the last step that is compared (default: after 1000 steps or 5 s, counted from --at, but at least "
                   "6 steps; or the program's last one)"),
    USAGE_TIME("time", 0, rehearse_settings, seconds, 1e-3, 1e9, "take the last step after this time instead"),
    USAGE_UNSIGNED("restart-ranks", 0, rehearse_settings, restart_ranks, "N", 1, 1e6,
                   "restart on this number of ranks; only slabs and replicated values are compared then"),
    USAGE_STRING("ignore", 0, rehearse_settings, ignore, "NAMES", USAGE_TEXT,
                 "do not compare these states, such as timers; separated by commas"),
    USAGE_BOOL("keep-files", 0, rehearse_settings, keep_files, "keep the snapshots and the output of the runs"),
    USAGE_BOOL("json", 0, rehearse_settings, json, "print the result as JSON"),
    USAGE_HELP('h'),
    USAGE_END,
};

static const cairn_usage_status statuses[] = {
    {VERDICT_EXACT, "the restart is exact"},
    {VERDICT_DIFFERS, "the restart differs, or fails"},
    {CAIRN_EXIT_USAGE, "wrong usage"},
    {VERDICT_UNREPEATABLE, "two undisturbed runs differ already"},
    {VERDICT_UNKNOWN, "no result: the program fails, has too few steps, or names no state"},
    {0, NULL},
};

static const cairn_usage_entry examples[] = {
    {"cairn rehearse -n 4 -- ./solver input.dat", "Check that the solver names all of its state:"},
    {"cairn rehearse -n 4 --restart-ranks 3 --at 50 --until 200 -- heat", "Choose the steps, and restart on 3 ranks:"},
    {NULL, NULL},
};

const cairn_usage cairn_rehearse_usage = {
    .name = "rehearse",
    .summary = "check that a program restarts exactly, and so names all its state",
    .synopsis = "cairn rehearse [OPTIONS] -- JOB [ARGS]",
    .about = "Run the job to a later step twice, restart it from two snapshots on the way, and compare all named state "
             "bit by bit. This finds a forgotten array, buffers that are swapped without cairn_region_move, and a "
             "random generator that is not saved. It cannot find state that does not affect the named state within "
             "these steps.\n"
             "The job starts up to four times in the current directory, and writes its own files each time.",
    .rows = rows,
    .notes = "The options of `cairn run` are accepted too. Those for intervals, failures and resuming do not apply. "
             "The runs use a temporary directory beside DIR, or in the current one; DIR itself is not touched.",
    .statuses = statuses,
    .operands = USAGE_JOB,
    .examples = examples,
    .see = "cairn-run cairn-show",
};

/* Returns this command's options followed by those of `cairn run`, or NULL without memory. */
static cairn_usage_row *merge_rows(void)
{
    size_t own = CAIRN_COUNT_OF(rows) - 1;
    size_t more = 0;

    while (cairn_run_usage.rows[more].kind != USAGE_IS_END) {
        more++;
    }
    cairn_usage_row *const all = calloc(own + more + 1, sizeof *all);

    if (all != NULL) {
        memcpy(all, rows, own * sizeof *all);
    }
    for (const cairn_usage_row *row = cairn_run_usage.rows; all != NULL && row->kind != USAGE_IS_END; row++) {
        if (row->kind == USAGE_IS_OPTION && strcmp(row->name, "json") != 0) {
            all[own++] = *row;
        }
    }
    return all;
}

static bool has_name(const char *item, const char *const *names)
{
    const size_t length = strcspn(item, "=");

    while (*names != NULL && (strlen(*names) != length || strncmp(item, *names, length) != 0)) {
        names++;
    }
    return *names != NULL;
}

/* So that the command line of a real run can be rehearsed as it is. */
static void choose_passed(rehearse_settings *settings)
{
    const cairn_strings *const given = &settings->run.given;
    char unused[400] = "";

    for (size_t i = 0; i < given->count; i++) {
        const char *const item = given->items[i];

        if (has_name(item, CAIRN_ARGV("interval", "local", "mtbf", "keep", "final-snapshot", "final-from", "restarts",
                                      "spares", "copies", "survive", "kill", "start-over", "other-input", "grace",
                                      "obey-stop", "take-over", "unless-done", "costs", "resume-with", "undo-files"))) {
            (void)cairn_text_append(unused, sizeof unused, " --%.*s", (int)strcspn(item, "="), item);
        } else if (!has_name(item, CAIRN_ARGV("at", "until", "time", "restart-ranks", "ignore", "keep-files", "json",
                                              "dir", "quiet"))) {
            cairn_strings_add(&settings->passed, "%s", item);
        }
    }
    if (unused[0] != '\0') {
        fprintf(stderr, "cairn: rehearse: not used in a rehearsal:%s\n", unused);
    }
}

static int check(const rehearse_settings *settings)
{
    const cairn_run_options *const options = &settings->run.run;

    if (options->job[0] == NULL) {
        return REFUSE("the job is missing: cairn rehearse [OPTIONS] -- JOB [ARGS]");
    }
    if (settings->run.transparent || settings->run.script) {
        return REFUSE("--transparent saves whole processes, so there is no named state to check");
    }
    if (options->from_finished) {
        return REFUSE("--from-finished: a rehearsal does not use DIR; give --from DIR");
    }
    if (settings->at != NO_STEP && settings->at >= settings->until) {
        return REFUSE("--at must be before --until");
    }
    if (settings->until != NO_STEP && settings->seconds > 0.0) {
        return REFUSE("give --until or --time, not both");
    }
    const cairn_inspection found = cairn_inspect(options->job[0], &(cairn_elf){0});

    return found.uses_mpi && !found.uses_cairn
               ? REFUSE("%s is not linked with Cairn, so it names no state", options->job[0])
               : RUN_CONTINUE;
}

static int read_options(rehearse_settings *settings, int argc, char **argv)
{
    for (int i = 1; i < argc && strcmp(argv[i], "--") != 0; i++) {
        if (strcmp(argv[i], "-h") == 0 || strcmp(argv[i], "--help") == 0 || cairn_starts_with(argv[i], "--help=")) {
            const char *const equals = strchr(argv[i], '=');

            return cairn_usage_help(&cairn_rehearse_usage,
                                    cairn_usage_form(argv[i], equals != NULL ? equals + 1 : NULL));
        }
    }
    const int status = run_read_options(&settings->run, argc, argv, NULL);

    settings->run.run.job = (const char *const *)argv + optind;
    return status == RUN_CONTINUE ? check(settings) : status;
}

int cairn_cli_rehearse(int argc, char **argv)
{
    cairn_usage_row *const all = merge_rows();
    cairn_usage usage = cairn_rehearse_usage;
    rehearse_settings settings = {.run = run_default_settings(&usage), .at = NO_STEP, .until = NO_STEP};

    usage.rows = all;
    int status = all != NULL ? read_options(&settings, argc, argv) : RUN_CONTINUE;

    if (status == RUN_CONTINUE) {
        choose_passed(&settings);
    }
    if (all == NULL || settings.passed.has_failed) {
        fprintf(stderr, "cairn: rehearse: out of memory\n");
        status = VERDICT_UNKNOWN;
    }
    status = status == RUN_CONTINUE ? rehearse(&settings) : status;
    cairn_strings_free(&settings.passed);
    cairn_strings_free(&settings.run.given);
    free(all);
    return status;
}
