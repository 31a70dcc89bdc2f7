/* `cairn run`: parses and checks the command line, and calls the supervisor. */
#include "base/array.h"
#include "base/parse.h"
#include "base/text.h"
#include "cli/cli.h"
#include "cli/common.h"
#include "cli/run/settings.h"
#include "cli/suggest.h"
#include "os/cpu/cores.h"
#include "os/shell.h"
#include "rundir/config.h"
#include "snapshot/interval.h"
#include "supervisor/launcher/launcher.h"
#include "supervisor/supervisor.h"

#include <math.h>

#define CONTINUE       (-1) /* instead of an exit status */
#define DIR_HEADROOM   128  /* for the names of the files in DIR */
#define LOCAL_PATH_MAX 3000
#define REFUSE(...)    cairn_cli_usage_error("run", __VA_ARGS__)

/* The settings, and the storage to which they point. */
typedef struct command_line {
    run_settings settings;
    char dir[CAIRN_PATH_BYTES];
    char resume_command[6000];
    char **resume_arguments;
} command_line;

static bool is_one_of(const char *word, const char *const *words)
{
    while (*words != NULL && strcmp(word, *words) != 0) {
        words++;
    }
    return *words != NULL;
}

/* ---------------------------------------------------------------- reading the options */

static bool take_kill_order(const char **at, cairn_kill_order *order)
{
    double rank;

    if (!cairn_take_real(at, &rank) || !(rank >= 0 && rank < UINT32_MAX) || rank != floor(rank) ||
        !cairn_take_text(at, "@") || !cairn_take_real(at, &order->at)) {
        return false;
    }
    order->rank = (uint32_t)rank;
    order->is_percent = cairn_take_text(at, "%");
    return order->at >= 0 && order->at <= (order->is_percent ? 100 : 1e9) && (**at == ',' || **at == '\0');
}

static int add_kill_orders(cairn_run_options *options, const char *text)
{
    const char *at = text + strspn(text, ",");

    do {
        if (options->kill_count == CAIRN_KILLS_MAX) {
            return REFUSE("--kill: more than %d orders", CAIRN_KILLS_MAX);
        }
        if (!take_kill_order(&at, &options->kills[options->kill_count++])) {
            return REFUSE("--kill %s: must be RANK@SECONDS or RANK@PERCENT%%", text);
        }
        at += strspn(at, ",");
    } while (*at != '\0');
    return CONTINUE;
}

/* getopt_long, except for words with one dash and several letters. It would read mpirun's "-np 4"
 * as "-n p", and "-host" as "-h". */
static int next_option(int argc, char **argv, const cairn_getopt *known)
{
    char *const word = optind < argc ? argv[optind] : NULL;
    const bool is_np = word != NULL && cairn_starts_with(word, "-np");

    if (word == NULL || word[0] != '-' || strlen(word) <= 2 || word[1] == '-' || (word[1] == 'n' && !is_np)) {
        return getopt_long(argc, argv, known->letters, known->options, NULL);
    }
    optind++;
    if (!is_np) {
        return '?';
    }
    optarg = word + strlen("-np") + (word[strlen("-np")] == '=');
    if (*optarg == '\0') {
        if (optind == argc) {
            return ':';
        }
        optarg = argv[optind++];
    }
    return 'n';
}

static int refuse_option(const cairn_getopt *known, int id, char **argv)
{
    static const char of_mpirun[] = " H host machinefile mca omca prtemca x bind-to map-by rank-by npernode N "
                                    "oversubscribe nooversubscribe wdir wd rankfile cpu-set cpu-list output tag-output "
                                    "stdin prefix timeout report-bindings display-map allow-run-as-root "
                                    "use-hwthread-cpus bynode byslot bycore ";
    const char *const word = argv[optind - 1];
    char name[40];

    (void)snprintf(name, sizeof name, " %.30s ", word + strspn(word, "-"));
    if (id == '?' && strstr(of_mpirun, name) != NULL) {
        return REFUSE("%s is an option of mpirun: put it, with its value, into --mpirun-args '...'", word);
    }
    if (id == ':' && cairn_starts_with(word, "-n")) {
        return REFUSE("%s: the number of ranks is missing", word);
    }
    return id == '?' && word[0] == '-' && word[1] != '-' ? cairn_cli_no_such_option("run", known->options, word)
                                                         : cairn_cli_option_error("run", known->options, id, argv);
}

static void add_to_resume_command(command_line *line, char *const *words, int count)
{
    char quoted[sizeof line->resume_command];

    for (int i = 0; i < count; i++) {
        (void)cairn_shell_quote(quoted, sizeof quoted, words[i]);
        (void)cairn_text_append(line->resume_command, sizeof line->resume_command, " %s", quoted);
    }
}

static int read_options(command_line *line, int argc, char **argv)
{
    cairn_getopt known;
    cairn_error error;
    int status = CONTINUE;

    cairn_usage_getopt(&known, &cairn_run_usage, "+:");
    (void)snprintf(line->resume_command, sizeof line->resume_command, "%s run", cairn_program_name());
    optind = 1;
    opterr = 0;
    for (int first = optind, id; status == CONTINUE && (id = next_option(argc, argv, &known)) != -1; first = optind) {
        if (id == 'h' || id == '?' || id == ':') {
            return id == 'h' ? cairn_usage_help(&cairn_run_usage, optarg) : refuse_option(&known, id, argv);
        }
        const cairn_usage_row *const row = cairn_usage_option(&cairn_run_usage, id);
        if (id == OPTION_KILL) {
            status = add_kill_orders(&line->settings.run, optarg);
        } else if (cairn_usage_store(row, optarg, &line->settings, &error) != CAIRN_OK) {
            status = REFUSE("%s", error.text);
        }
        /* These must not take effect a second time. */
        if (!is_one_of(row->name, CAIRN_ARGV("start-over", "other-input", "from-finished", "kill"))) {
            add_to_resume_command(line, argv + first, optind - first);
        }
    }
    (void)cairn_text_append(line->resume_command, sizeof line->resume_command, " --");
    add_to_resume_command(line, argv + optind, argc - optind);
    line->settings.run.resume_command = line->resume_command;
    line->settings.run.job = (const char *const *)argv + optind;
    return status;
}

/* ---------------------------------------------------------------- checking and completing them */

static int resolve_job(command_line *line)
{
    const run_settings *const settings = &line->settings;
    cairn_run_options *const options = &line->settings.run;

    if (options->job[0] == NULL) {
        return REFUSE("the job is missing: %s run [OPTIONS] -- JOB [ARGS]", cairn_program_name());
    }
    if (settings->resume_with != NULL && (line->resume_arguments = cairn_shell_split(settings->resume_with)) == NULL) {
        return REFUSE("--resume-with %s: a quote is not closed", settings->resume_with);
    }
    options->resume_arguments = (const char *const *)line->resume_arguments;
    if (is_one_of(":", options->job) || (line->resume_arguments != NULL && is_one_of(":", options->resume_arguments))) {
        return REFUSE("the job has an argument ':', which mpirun takes for the start of another program");
    }
    if (settings->mpi != NULL) {
        options->preload = strcmp(settings->mpi, "auto") == 0  ? CAIRN_PRELOAD_AUTO
                           : strcmp(settings->mpi, "yes") == 0 ? CAIRN_PRELOAD_YES
                                                               : CAIRN_PRELOAD_NO;
    }
    return CONTINUE;
}

static int resolve_dir(command_line *line)
{
    cairn_run_options *const options = &line->settings.run;
    char named_after_job[CAIRN_PATH_BYTES];
    const char *const given = options->dir != NULL ? options->dir : named_after_job;
    cairn_error error;

    (void)cairn_path_format(named_after_job, NULL, "cairn-%s", cairn_path_base(options->job[0]));
    if (given[0] == '\0') {
        return REFUSE("--dir '': the name is empty");
    }
    if (cairn_path_absolute(line->dir, given, &error) != CAIRN_OK) {
        return REFUSE("--dir: %s", error.text);
    }
    options->dir = line->dir;
    return strlen(line->dir) + DIR_HEADROOM > sizeof line->dir ? REFUSE("--dir %s: the path is too long", given)
                                                               : CONTINUE;
}

static int resolve_launcher(command_line *line)
{
    const run_settings *const settings = &line->settings;
    cairn_run_options *const options = &line->settings.run;
    const struct {
        const cairn_launcher *launcher;
        const char *arguments;
    } choices[] = {{&cairn_mpirun, settings->mpirun_args}, {&cairn_srun, settings->srun_args}};
    cairn_error error;

    for (size_t i = 0; i < CAIRN_COUNT_OF(choices); i++) {
        const char *const name = choices[i].launcher->name;

        if (strcmp(name, settings->launcher) == 0) {
            options->launcher = choices[i].launcher;
            options->launcher_arguments = choices[i].arguments;
        } else if (choices[i].arguments != NULL) {
            return REFUSE("--%s-args is for --launcher %s", name, name);
        }
    }
    options->in_place = options->spares != NO_SPARES;
    options->spares = options->in_place ? options->spares : 0;
    if (options->survive && options->in_place) {
        return REFUSE("--survive and --spares are different recovery modes: choose one");
    }
    if (options->hostfile != NULL && cairn_hostfile_check(options->hostfile, &error) != CAIRN_OK) {
        return REFUSE("--hostfile %s", error.text);
    }
    if ((options->hostfile == NULL && cairn_allocation_read(&options->allocation, &error) != CAIRN_OK) ||
        (options->launcher->check != NULL && options->launcher->check(options, &error) != CAIRN_OK)) {
        return REFUSE("%s", error.text);
    }
    options->cores = cairn_cpu_cores();
    if (options->ranks == 0) {
        options->ranks = options->allocation.nodes.count > 0 ? options->allocation.ranks : options->cores;
    }
    return CONTINUE;
}

static int check_snapshots(command_line *line)
{
    const cairn_run_options *const options = &line->settings.run;
    const bool has_copies = options->copies != NULL && strcmp(options->copies, "none") != 0;
    cairn_intervals intervals = {.local = -1, .memory = -1};
    uint32_t group_size;

    if (options->interval != NULL && !cairn_intervals_parse(options->interval, &intervals)) {
        return REFUSE("--interval %s: must be seconds, auto, off, or a list of shared=SECONDS, local=SECONDS, "
                      "memory=SECONDS and (with local) flush=SECONDS",
                      options->interval);
    }
    if (options->local != NULL && (options->local[0] != '/' || strlen(options->local) >= LOCAL_PATH_MAX)) {
        return REFUSE("--local %s: must be an absolute path", options->local);
    }
    if ((intervals.local >= 0) != (options->local != NULL)) {
        return REFUSE("--local PATH and --interval local=SECONDS need each other");
    }
    if (has_copies && !cairn_copies_kind(options->copies, &group_size)) {
        return REFUSE("--copies %s: must be partner, xor, xor=G (2 to 16) or none", options->copies);
    }
    if (has_copies && (!options->in_place || options->ranks < 2)) {
        return REFUSE("--copies %s needs --spares and at least two ranks", options->copies);
    }
    if (intervals.memory >= 0 && !has_copies) {
        return REFUSE("--interval %s: snapshots in memory need --copies partner or xor", options->interval);
    }
    return CONTINUE;
}

/* Returns an option of the launcher that acts on the ranks' standard streams, or NULL. */
static const char *find_stream_option(char *const *arguments)
{
    static const char *const names[] = {
        "output", "output-filename", "tag-output", "timestamp-output", "xml", "xterm", "stdin", "label", "input", NULL};
    char name[32];

    for (; arguments != NULL && *arguments != NULL; arguments++) {
        const char *const word = *arguments + strspn(*arguments, "-");

        (void)snprintf(name, sizeof name, "%.*s", (int)strcspn(word, "="), word);
        if (word != *arguments && (is_one_of(name, names) || is_one_of(*arguments, CAIRN_ARGV("-l", "-o", "-i")))) {
            return *arguments;
        }
    }
    return NULL;
}

static int check_transparent(command_line *line)
{
    const cairn_run_options *const options = &line->settings.run;
    bool kills_by_progress = false;

    if (!options->transparent) {
        return CONTINUE;
    }
    for (uint32_t i = 0; i < options->kill_count; i++) {
        kills_by_progress = kills_by_progress || options->kills[i].is_percent;
    }
    const struct {
        bool is_given;
        const char *option, *reason;
    } conflicts[] = {
        {options->survive, "--survive", "an MPI program cannot continue without a rank; use --spares"},
        {options->watch != NULL, "--watch", "Cairn does not see what the program waits for"},
        {options->wait_timeout > 0, "--wait-timeout", "Cairn does not see what the program waits for"},
        {options->hang_timeout > 0, "--hang-timeout", "Cairn cannot tell a hang from a long computation"},
        {options->costs, "--costs", "messages within a host are not counted"},
        {kills_by_progress, "--kill RANK@PERCENT%", "the program reports no progress; use RANK@SECONDS"},
        {line->settings.mpi != NULL, "--mpi", "the program's MPI calls always go through Cairn"},
        {options->resume_arguments != NULL, "--resume-with", "a restored program keeps its arguments"},
        {options->from_finished, "--from-finished", "a new run cannot begin with the processes of another"},
    };
    for (size_t i = 0; i < CAIRN_COUNT_OF(conflicts); i++) {
        if (conflicts[i].is_given) {
            return REFUSE("%s does not work with --transparent: %s", conflicts[i].option, conflicts[i].reason);
        }
    }
    char **const arguments =
        cairn_shell_split_leniently(options->launcher_arguments != NULL ? options->launcher_arguments : "");
    const char *const option = find_stream_option(arguments);
    const int status = option == NULL ? CONTINUE
                                      : REFUSE("%s's %s does not work with --transparent: standard input and output go "
                                               "through DIR, which has a file for each rank's output",
                                               options->launcher->name, option);
    free(arguments);
    return status;
}

static int check_others(command_line *line)
{
    const cairn_run_options *const options = &line->settings.run;

    if (options->json && !options->costs) {
        return REFUSE("--json is for --costs");
    }
    if (options->trace_size > 0 && !options->trace && !cairn_config_is_set(CONFIG_TRACE)) {
        return REFUSE("--trace-size is for --trace");
    }
    for (uint32_t i = 0; i < options->kill_count; i++) {
        if (options->kills[i].rank >= options->ranks) {
            return REFUSE("--kill: there is no rank %u; the ranks are 0 to %u", options->kills[i].rank,
                          options->ranks - 1);
        }
    }
    return CONTINUE;
}

int cairn_cli_run(int argc, char **argv)
{
    static int (*const steps[])(command_line *) = {resolve_job,     resolve_dir,       resolve_launcher,
                                                   check_snapshots, check_transparent, check_others};
    command_line line = {
        .settings = {.run = {.spares = NO_SPARES, .restarts = 10, .hang_timeout = -1, .grace = 30, .unless_done = -1},
                     .launcher = cairn_mpirun.name}};
    int status = read_options(&line, argc, argv);

    for (size_t i = 0; status == CONTINUE && i < CAIRN_COUNT_OF(steps); i++) {
        status = steps[i](&line);
    }
    if (status == CONTINUE) {
        status = cairn_supervise(&line.settings.run);
    }
    cairn_allocation_free(&line.settings.run.allocation);
    free(line.resume_arguments);
    return status;
}
