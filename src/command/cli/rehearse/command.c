/* `cairn rehearse`: its options, which include those of `cairn run`, and its help. */
#include "command/cli/cli.h"
#include "command/cli/rehearse/rehearse.h"
#include "command/cli/run/detect.h"
#include "command/cli/run/linked.h"
#include "command/cli/run/named.h"
#include "foundation/base/array.h"
#include "foundation/os/child.h"
#include "foundation/os/file.h"

#include <unistd.h>

#define STEP_MAX    1e18
#define REFUSE(...) cairn_cli_usage_error("rehearse", __VA_ARGS__)

static const cairn_usage_row rows[] = {
    USAGE_TIME("time", 0, rehearse_settings, seconds, 1e-3, 1e9,
               "end each run after this time (default 1m; for named state, see --until)"),
    USAGE_STRING("ignore", 0, rehearse_settings, ignore, "NAMES", USAGE_TEXT,
                 "do not compare these files, as in '*.log,tmp', or these named states"),
    USAGE_STRING("ignore-lines", 0, rehearse_settings, ignore_lines, "REGEX", USAGE_TEXT,
                 "do not compare the lines that match"),
    USAGE_BOOL("keep-files", 0, rehearse_settings, keep_files, "keep the output and the results of the runs"),
    USAGE_BOOL("restore", 0, rehearse_settings, restore,
               "only put back the files of a rehearsal that a crash has ended"),
    USAGE_BOOL("json", 0, rehearse_settings, json, "print the result as JSON"),
    USAGE_HELP('h'),

    USAGE_HEADING("For named state"),
    USAGE_UNSIGNED("at", 0, rehearse_settings, at, "STEP", 0, STEP_MAX,
                   "restart from this step and from the next one (default: halfway to the last step)"),
    USAGE_UNSIGNED("until", 0, rehearse_settings, until, "STEP", 1, STEP_MAX,
                   "the last step that is compared (default: after 1000 steps or 5 s, counted from --at, but at least "
                   "6 steps; or the program's last one)"),
    USAGE_UNSIGNED("restart-ranks", 0, rehearse_settings, restart_ranks, "N", 1, 1e6,
                   "restart on this number of ranks; only slabs and replicated values are compared then"),
    USAGE_END,
};

static const cairn_usage_status statuses[] = {
    {VERDICT_EXACT, "the resumed job gives the same results"},
    {VERDICT_DIFFERS, "the resumed job differs or fails, or the job cannot be saved"},
    {CAIRN_EXIT_USAGE, "wrong usage"},
    {VERDICT_UNREPEATABLE, "some results cannot be judged, as when two undisturbed runs differ already"},
    {VERDICT_UNKNOWN, "no result: the job fails, is too short, or leaves nothing to compare"},
    {VERDICT_UNFINISHED, "no difference so far, but the job has not ended within --time"},
    {VERDICT_UNRESTORED, "not all files were put back; see --restore"},
    {0, NULL},
};

static const cairn_usage_entry examples[] = {
    {"cairn rehearse mpirun -n 4 ./solver small.dat", "Find out whether an unmodified program works with Cairn:"},
    {"cairn rehearse -n 4 -- ./solver input.dat", "Check that the solver names all of its state:"},
    {"cairn rehearse -n 4 --restart-ranks 3 --at 50 --until 200 -- heat", "Choose the steps, and restart on 3 ranks:"},
    {NULL, NULL},
};

const cairn_usage cairn_rehearse_usage = {
    .name = "rehearse",
    .summary = "kill and resume a job, and compare it with an undisturbed one",
    .synopsis = "cairn rehearse [OPTIONS] [--] COMMAND [ARGS]\ncairn rehearse [OPTIONS] -n N -- JOB [ARGS]",
    .about =
        "Run COMMAND three times, and kill and resume it in the second run. Then compare the exit status, standard "
        "output and files, except for timings. The files that it changes are put back after each run.\n"
        "A JOB with named state is restarted from two snapshots instead, and that state is compared bit by bit, which "
        "finds what the program has forgotten to name. Its files are put back too. "
        "With -n, a script or a serial program is taken for such a job, unless you give --transparent.",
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
                                      "obey-stop", "take-over", "unless-done", "costs", "resume-with", "own-restart",
                                      "undo-files", "new-lines", "all-lines"))) {
            (void)cairn_text_append(unused, sizeof unused, " --%.*s", (int)strcspn(item, "="), item);
        } else if (!has_name(item, CAIRN_ARGV("at", "until", "time", "restart-ranks", "ignore", "ignore-lines",
                                              "keep-files", "json", "no-undo-files", "dir", "quiet"))) {
            cairn_strings_add(&settings->passed, "%s", item);
        }
    }
    if (unused[0] != '\0') {
        fprintf(stderr, "cairn: rehearse: not used in a rehearsal:%s\n", unused);
    }
}

static bool has_options_for_steps(const rehearse_settings *settings)
{
    return settings->at != NO_STEP || settings->until != NO_STEP || settings->restart_ranks > 0 ||
           settings->run.run.from != NULL || settings->run.run.from_finished;
}

/* A wrapper may hide a program with named state. So where the job shows nothing, the options decide. */
static bool is_unmodified(const rehearse_settings *settings)
{
    const char *const *const job = settings->run.run.job;

    if (settings->run.transparent || settings->run.script || run_is_launcher(job)) {
        return true;
    }
    if (run_job_links(job) == RUN_LINKS_CAIRN) {
        return false;
    }
    return (settings->run.run.ranks == 0 && !has_options_for_steps(settings)) ||
           run_program_links(*run_program_of(job)) == RUN_LINKS_MPI;
}

static int check_unmodified(rehearse_settings *settings)
{
    const char *const *const job = settings->run.run.job;
    char why[120];

    if (run_program_links(*run_program_of(job)) == RUN_LINKS_CAIRN) {
        return REFUSE("%s is linked with Cairn, and saves its own state: cairn rehearse -n N -- JOB [ARGS]",
                      *run_program_of(job));
    }
    if (has_options_for_steps(settings)) {
        return REFUSE("--at, --until, --restart-ranks and --from are for programs with named state");
    }
    const int failure = settings->ignore_lines != NULL
                            ? regcomp(&settings->ignored_lines, settings->ignore_lines, REG_EXTENDED | REG_NOSUB)
                            : 0;

    if (failure != 0) {
        (void)regerror(failure, &settings->ignored_lines, why, sizeof why);
        return REFUSE("--ignore-lines %s: %s", settings->ignore_lines, why);
    }
    return RUN_CONTINUE;
}

static int check_named(const rehearse_settings *settings)
{
    const cairn_run_options *const options = &settings->run.run;

    if (settings->ignore_lines != NULL) {
        return REFUSE("--ignore-lines is for unmodified programs: add --transparent if this is one");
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
    return RUN_CONTINUE;
}

/* Whether the word is an option whose value is the next word. */
static bool takes_value(const cairn_usage *usage, const char *word)
{
    for (const cairn_usage_row *row = usage->rows; cairn_starts_with(word, "--") && row->kind != USAGE_IS_END; row++) {
        if (row->kind == USAGE_IS_OPTION && strcmp(row->name, word + 2) == 0) {
            return row->value != NULL;
        }
    }
    return strcmp(word, "-n") == 0 || strcmp(word, "-np") == 0;
}

static int read_options(rehearse_settings *settings, run_named_line *line, int argc, char **argv)
{
    /* The help omits the options of `cairn run`. A -h after the command is the command's. */
    for (int i = 1; i < argc && argv[i][0] == '-' && strcmp(argv[i], "--") != 0;
         i += takes_value(settings->run.usage, argv[i]) ? 2 : 1) {
        if (strcmp(argv[i], "-h") == 0 || strcmp(argv[i], "--help") == 0 || cairn_starts_with(argv[i], "--help=")) {
            const char *const equals = strchr(argv[i], '=');

            return cairn_usage_help(&cairn_rehearse_usage,
                                    cairn_usage_form(argv[i], equals != NULL ? equals + 1 : NULL));
        }
    }
    const int status = run_read_options(&settings->run, argc, argv, NULL);

    if (status != RUN_CONTINUE) {
        return status;
    }
    settings->run.run.job = (const char *const *)argv + optind;
    if (settings->restore) {
        return optind < argc || settings->json ? REFUSE("--restore takes no command, and prints no JSON")
                                               : RUN_CONTINUE;
    }
    if (optind == argc) {
        return REFUSE("the command is missing: cairn rehearse [OPTIONS] COMMAND [ARGS]");
    }
    if (run_is_launcher(settings->run.run.job) && run_names_state(&settings->run)) {
        const int taken = run_named_take_line(&settings->run, line);

        if (taken != RUN_CONTINUE) {
            return taken;
        }
    }
    settings->is_unmodified = is_unmodified(settings);
    settings->run.may_be_wrapper = strcmp(argv[optind - 1], "--") == 0 && !settings->run.transparent &&
                                   !settings->run.script && settings->ignore_lines == NULL &&
                                   !run_is_launcher(settings->run.run.job);
    return settings->is_unmodified ? check_unmodified(settings) : check_named(settings);
}

int cairn_cli_rehearse(int argc, char **argv)
{
    cairn_usage_row *const all = merge_rows();
    cairn_usage usage = cairn_rehearse_usage;
    rehearse_settings settings = {.run = run_default_settings(&usage), .at = NO_STEP, .until = NO_STEP};
    run_named_line line = {};

    usage.rows = all;
    int status = all != NULL ? read_options(&settings, &line, argc, argv) : RUN_CONTINUE;

    if (status == RUN_CONTINUE) {
        choose_passed(&settings);
    }
    if (all == NULL || settings.passed.has_failed) {
        fprintf(stderr, "cairn: rehearse: out of memory\n");
        status = VERDICT_UNKNOWN;
    }
    if (status == RUN_CONTINUE) {
        status = rehearse(&settings);
    }
    regfree(&settings.ignored_lines);
    cairn_strings_free(&settings.passed);
    cairn_strings_free(&settings.run.given);
    run_named_free_line(&line);
    free(all);
    return status;
}
