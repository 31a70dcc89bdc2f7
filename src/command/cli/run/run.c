/* Checks and completes the settings of a run, and calls the supervisor. */
#include "command/cli/cli.h"
#include "command/cli/common.h"
#include "command/cli/run/detect.h"
#include "command/cli/run/limits.h"
#include "command/cli/run/linked.h"
#include "command/cli/run/recall.h"
#include "command/cli/run/remember.h"
#include "command/cli/run/script.h"
#include "command/cli/run/time_limit.h"
#include "command/cli/runs/choice.h"
#include "command/cli/sbatch/contents.h"
#include "command/cli/suggest.h"
#include "command/supervisor/build_tool.h"
#include "command/supervisor/launcher/carrier.h"
#include "command/supervisor/launcher/script.h"
#include "command/supervisor/restart/origin.h"
#include "command/supervisor/restart/own_restart.h"
#include "command/supervisor/supervisor.h"
#include "command/supervisor/translation/typed.h"
#include "command/supervisor/waiter.h"
#include "foundation/base/array.h"
#include "foundation/base/build.h"
#include "foundation/base/parse.h"
#include "foundation/base/text.h"
#include "foundation/os/cpu/cores.h"
#include "foundation/os/limits.h"
#include "foundation/os/notify.h"
#include "foundation/os/shell.h"
#include "foundation/rundir/claim/privacy.h"
#include "foundation/rundir/config.h"
#include "foundation/rundir/debug.h"
#include "foundation/rundir/originals.h"
#include "foundation/rundir/steps/requeued.h"
#include "protocols/snapshot/interval.h"

#include <errno.h>
#include <unistd.h>

#define CONTINUE       RUN_CONTINUE
#define LOCAL_PATH_MAX 3000
#define REFUSE(...)    cairn_cli_usage_error(line->settings.usage->name, __VA_ARGS__)
#define FINAL_FROM_MAX UINT64_C(1000000000000000)

/* The settings, and the storage to which they point. */
typedef struct command_line {
    run_settings settings;
    char dir[CAIRN_PATH_BYTES];
    char resume_command[CAIRN_SHELL_COMMAND_BYTES];
    cairn_invocation invocation;
    char **resume_arguments;
    cairn_strings resumed_job;
    bool implies_script;
} command_line;

static bool is_one_of(const char *word, const char *const *words)
{
    while (*words != NULL && strcmp(word, *words) != 0) {
        words++;
    }
    return *words != NULL;
}

static int resolve_job(command_line *line)
{
    const run_settings *const settings = &line->settings;
    cairn_run_options *const options = &line->settings.run;

    if (settings->resume_with != NULL && (line->resume_arguments = cairn_shell_split(settings->resume_with)) == NULL) {
        return REFUSE("--resume-with %s: a quote is not closed", settings->resume_with);
    }
    options->resume_arguments = (const char *const *)line->resume_arguments;
    return CONTINUE;
}

static int resolve_dir(command_line *line)
{
    cairn_run_options *const options = &line->settings.run;
    const char *const given = options->dir;
    cairn_error error;

    if (given[0] == '\0') {
        return REFUSE("--dir '': the name is empty");
    }
    if (cairn_path_absolute(line->dir, given, &error) != CAIRN_OK) {
        return REFUSE("--dir: %s", error.text);
    }
    options->dir = line->dir;
    return CONTINUE;
}

static int check_limits(command_line *line)
{
    cairn_error error;

    return run_check_limits(&line->settings.run, &error) == CAIRN_OK ? CONTINUE : REFUSE("%s", error.text);
}

static cairn_run_kind kind_of(const run_settings *settings)
{
    if (settings->script) {
        return cairn_script_run;
    }
    return settings->transparent ? cairn_transparent_run : cairn_named_run;
}

/* Only the supervisor's survey finds the number of ranks of a new run. */
static bool resolve_launcher_run(run_settings *settings)
{
    cairn_run_options *const options = &settings->run;
    const bool has_number = cairn_strings_find(&settings->given, "processes") != NULL;
    uint32_t ranks = 0;

    if (!settings->transparent || settings->script || !run_takes_launcher(options, &ranks) ||
        (has_number && options->ranks > 1 && options->ranks != ranks)) {
        return false;
    }
    if (has_number && options->ranks == 1 && !options->is_resume) {
        fprintf(stderr, "cairn: warning: -n 1 starts the launcher once; it still chooses the number of ranks\n");
    }
    options->kind = cairn_launcher_run;
    options->ranks = ranks;
    return true;
}

static int resolve_kind(command_line *line)
{
    run_settings *const settings = &line->settings;
    cairn_run_options *const options = &settings->run;

    if (resolve_launcher_run(settings)) {
        return CONTINUE;
    }
    if (settings->script && options->ranks > 1) {
        return REFUSE("-n %u does not work with --script: the script runs once, and its mpirun or srun has the number "
                      "of ranks",
                      options->ranks);
    }
    line->implies_script =
        settings->transparent && !settings->script && options->ranks <= 1 && run_implies_script(options);
    settings->script = settings->script || line->implies_script;
    options->kind = kind_of(settings);
    if (options->kind.is_script) {
        options->ranks = 1;
        options->shows_no_launcher = !run_is_launcher(options->job);
        return CONTINUE;
    }
    if (cairn_is_launcher_name(cairn_path_base(options->job[0])) && options->kind.saves_processes) {
        return REFUSE("-n %u would start %s that many times: leave -n to it", options->ranks, options->job[0]);
    }
    return is_one_of(":", options->job) || (line->resume_arguments != NULL && is_one_of(":", options->resume_arguments))
               ? REFUSE("the job has an argument ':', which mpirun takes for the start of another program")
               : CONTINUE;
}

/* A script that has requeued its own job expects to begin again. */
static int leave_requeued_script(command_line *line)
{
    cairn_run_options *const options = &line->settings.run;
    cairn_requeued requeued;
    cairn_error error;

    if (options->start_over || options->back_to > 0) {
        return CONTINUE;
    }
    if (cairn_requeued_read(options->dir, &requeued, &error) != CAIRN_OK) {
        (void)cairn_cli_fail(line->settings.usage->name, &error);
        return CAIRN_EXIT_NO_SNAPSHOT;
    }
    options->start_over = requeued.is_pending;
    return CONTINUE;
}

/* Where no process is saved, Cairn starts the program again in any case. */
static int resolve_own_restart(command_line *line)
{
    cairn_run_options *const options = &line->settings.run;

    if (!options->kind.saves_processes) {
        if (options->own_restart && options->undo_files == CAIRN_UNDO_YES) {
            return REFUSE("--own-restart rolls no file back, and --undo-files does: choose one");
        }
        if (options->own_restart) {
            options->undo_files = CAIRN_UNDO_NO;
        }
        options->own_restart = false;
        return CONTINUE;
    }
    options->own_restart = options->own_restart || options->resume_arguments != NULL;
    return CONTINUE;
}

/* The words before the program's arguments stay, such as a launcher and its options. */
static int make_resumed_job(command_line *line)
{
    cairn_run_options *const options = &line->settings.run;

    if (!options->own_restart || options->resume_arguments == NULL) {
        return CONTINUE;
    }
    const char *const *const program = run_program_of(options->job);

    for (const char *const *word = options->job; word <= program && *word != NULL; word++) {
        cairn_strings_add(&line->resumed_job, "%s", *word);
    }
    for (const char *const *word = options->resume_arguments; *word != NULL; word++) {
        cairn_strings_add(&line->resumed_job, "%s", *word);
    }
    if (line->resumed_job.has_failed) {
        return cairn_cli_fail(line->settings.usage->name,
                              &(cairn_error){.status = CAIRN_E_NOMEM, .text = "no memory for the command"});
    }
    options->resumed_job = (const char *const *)line->resumed_job.items;
    return CONTINUE;
}

static int resolve_from(command_line *line)
{
    cairn_run_options *const options = &line->settings.run;
    const char *const from = options->from;

    if (from == NULL) {
        return CONTINUE;
    }
    if (options->from_finished) {
        return REFUSE("--from and --from-finished name different snapshots: choose one");
    }
    if (from[strspn(from, "0123456789")] != '\0') {
        return CONTINUE;
    }
    options->from = NULL;
    if (!cairn_cli_number(from, INT64_MAX, &options->back_to)) {
        return REFUSE("--from '%s': must be a snapshot's number or directory, or a run directory", from);
    }
    return options->start_over ? REFUSE("--from %s goes back in the run that --start-over discards: choose one", from)
                               : CONTINUE;
}

/* In an allocation the user has chosen the number, as that of its tasks. */
static int choose_ranks(command_line *line)
{
    cairn_run_options *const options = &line->settings.run;
    const cairn_origin origin = cairn_origin_of(options);

    if (options->allocation.nodes.count > 0) {
        options->ranks = options->allocation.ranks;
        return CONTINUE;
    }
    options->ranks = origin.ranks > 0 ? origin.ranks : options->cores;
    options->has_rank_per_core = origin.ranks == 0;
    return origin.was_allocated && options->hostfile == NULL && options->ranks > options->cores
               ? REFUSE("the snapshot has %u ranks from a batch job's allocation, and this is none: give -n",
                        options->ranks)
               : CONTINUE;
}

static int resolve_launcher(command_line *line)
{
    const run_settings *const settings = &line->settings;
    cairn_run_options *const options = &line->settings.run;
    const struct {
        const cairn_launcher *launcher;
        const char *arguments;
    } choices[] = {{cairn_carrier_mpirun(), settings->mpirun_args}, {&cairn_srun, settings->srun_args}};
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
    options->in_place = options->spares > 0;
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
    return options->ranks == 0 ? choose_ranks(line) : CONTINUE;
}

static int check_snapshots(command_line *line)
{
    const cairn_run_options *const options = &line->settings.run;
    const bool has_copies = options->copies != NULL && strcmp(options->copies, "none") != 0;
    cairn_intervals intervals = {.local = -1, .memory = -1};
    uint32_t group_size;

    if (options->interval != NULL && !cairn_intervals_parse(options->interval, &intervals)) {
        return REFUSE("--interval %s: must be a time such as 90 or 10m, auto, off, or a list of shared=TIME, "
                      "local=TIME, memory=TIME and (with local) flush=TIME",
                      options->interval);
    }
    if (options->local != NULL && (options->local[0] != '/' || strlen(options->local) >= LOCAL_PATH_MAX)) {
        return REFUSE("--local %s: must be an absolute path of less than %d bytes", options->local, LOCAL_PATH_MAX);
    }
    if ((intervals.local >= 0) != (options->local != NULL)) {
        return REFUSE("--local PATH and --interval local=SECONDS need each other");
    }
    if (has_copies && !cairn_copies_kind(options->copies, &group_size)) {
        return REFUSE("--copies %s: must be partner, xor, xor=G (2 to 16) or none", options->copies);
    }
    if (has_copies && (!options->in_place || (options->ranks < 2 && !options->kind.is_part))) {
        return REFUSE("--copies %s needs --spares and at least two ranks", options->copies);
    }
    if (options->final_snapshot && options->no_copy) {
        return REFUSE("--no-copy does not work with --final-snapshot, which keeps a copy of the last safe point");
    }
    if (has_copies && options->no_copy) {
        return REFUSE("--no-copy does not work with --copies %s, which keeps copies in memory", options->copies);
    }
    if (intervals.memory >= 0 && !has_copies) {
        return REFUSE("--interval %s: snapshots in memory need --copies partner or xor", options->interval);
    }
    return CONTINUE;
}

/* Finds an option of the launcher that acts on the ranks' standard output, or with `or_input` on
 * their input. Its name is "" if there is none. */
static void find_stream_option(const cairn_run_options *options, bool or_input, char *found, size_t capacity)
{
    static const char *const of_output[] = {
        "output", "output-filename", "tag-output",      "timestamp-output", "xml", "xterm",
        "label",  "prepend-rank",    "prepend-pattern", "outfile-pattern",  NULL};
    char **const arguments =
        cairn_shell_split_leniently(options->launcher_arguments != NULL ? options->launcher_arguments : "");
    char name[32];

    found[0] = '\0';
    for (char *const *word = arguments; word != NULL && *word != NULL && found[0] == '\0'; word++) {
        const char *const rest = *word + strspn(*word, "-");

        (void)snprintf(name, sizeof name, "%.*s", (int)strcspn(rest, "="), rest);
        const bool is_of_output = is_one_of(name, of_output) || is_one_of(*word, CAIRN_ARGV("-l", "-o"));
        const bool is_of_input = is_one_of(name, CAIRN_ARGV("stdin", "input")) || strcmp(*word, "-i") == 0;

        if (rest != *word && (is_of_output || (is_of_input && or_input))) {
            (void)snprintf(found, capacity, "%s", *word);
        }
    }
    free(arguments);
}

static int check_streams(const command_line *line, const char *mode)
{
    const cairn_run_options *const options = &line->settings.run;
    char option[CAIRN_PATH_BYTES];

    find_stream_option(options, true, option, sizeof option);
    if (option[0] == '\0') {
        return CONTINUE;
    }
    return REFUSE("%s's %s does not work with %s: standard input and output go through DIR, which has a file for "
                  "each rank's output. Put cairn before the launcher's own line: cairn %s %s ...",
                  options->launcher->name, option, mode, options->launcher->name, option);
}

/* The supervisor decides whether the files of named state roll back. */
static int check_undo_files(command_line *line)
{
    cairn_run_options *const options = &line->settings.run;

    if (options->kind.saves_processes && options->undo_files == CAIRN_UNDO_NO) {
        return REFUSE("--no-undo-files is for named state: a saved process needs its files as they were");
    }
    find_stream_option(options, false, options->output_option, sizeof options->output_option);
    return CONTINUE;
}

/* Ranks and steps may have other working directories, so the path becomes absolute. */
static int resolve_hook(command_line *line)
{
    static char path[CAIRN_PATH_BYTES];
    cairn_run_options *const options = &line->settings.run;

    if (options->hook == NULL) {
        return options->hook_timeout > 0 ? REFUSE("--hook-timeout needs --hook") : CONTINUE;
    }
    if (!options->kind.saves_processes) {
        return REFUSE("--hook is for unmodified programs");
    }
    if (strcmp(options->hook, "cuda") == 0) {
        return CONTINUE;
    }
    char found[CAIRN_PATH_BYTES];

    if (!cairn_find_in_path(options->hook, found) || cairn_path_absolute(path, found, NULL) != CAIRN_OK) {
        return REFUSE("--hook: there is no executable program '%s'", options->hook);
    }
    options->hook = path;
    return CONTINUE;
}

static int check_transparent(command_line *line)
{
    const cairn_run_options *const options = &line->settings.run;
    bool kills_by_progress = false;

    if (options->pause_clock && !options->kind.saves_processes) {
        return REFUSE("--pause-clock is for unmodified programs");
    }
    if (options->new_lines && options->all_lines) {
        return REFUSE("--new-lines and --all-lines contradict each other: choose one");
    }
    if (options->close_connections && !options->kind.saves_processes) {
        return REFUSE("--close-connections is for unmodified programs");
    }
    if (options->container != NULL && !options->kind.saves_processes) {
        return REFUSE(
            "--container is for unmodified programs; otherwise put the container's command before the program");
    }
    if (!options->kind.saves_processes) {
        return options->ignore_cpu_features ? REFUSE("--ignore-cpu-features is for unmodified programs") : CONTINUE;
    }
    for (uint32_t i = 0; i < options->kill_count; i++) {
        kills_by_progress = kills_by_progress || options->kills[i].is_percent;
    }
    if (options->own_restart && (options->in_place || options->back_to > 0)) {
        return REFUSE("%s needs a snapshot, and --own-restart takes none", options->in_place ? "--spares" : "--from");
    }
    const struct {
        bool is_given;
        const char *option, *reason;
    } conflicts[] = {
        {options->survive, "--survive", "an MPI program cannot continue without a rank; use --spares"},
        {options->hang_timeout > 0, "--hang-timeout",
         "the program reports no progress, so a hang looks like a long computation; use --watch deadlock or "
         "--wait-timeout"},
        {options->final_snapshot, "--final-snapshot", "a saved process cannot be given more steps"},
        {kills_by_progress, "--kill RANK@PERCENT%", "the program reports no progress; use RANK@SECONDS"},
        {options->from != NULL, "--from PATH", "a new run cannot begin with the processes of another"},
        {options->from_finished, "--from-finished", "a new run cannot begin with the processes of another"},
    };
    const char *const mode = "snapshots of whole processes";

    for (size_t i = 0; i < CAIRN_COUNT_OF(conflicts); i++) {
        if (conflicts[i].is_given) {
            return REFUSE("%s does not work with %s: %s. A wrapper of a program that names its state needs `cairn run "
                          "--named-state`",
                          conflicts[i].option, mode, conflicts[i].reason);
        }
    }
    return check_streams(line, mode);
}

static int check_others(command_line *line)
{
    const cairn_run_options *const options = &line->settings.run;

    if (options->final_from != NULL && !cairn_parse_u64(options->final_from, 0, FINAL_FROM_MAX, &(uint64_t){0})) {
        return REFUSE("--final-from %s: must be a step, from 0 to 10^15", options->final_from);
    }
    if (options->final_from != NULL && !options->final_snapshot && !cairn_config_flag(CONFIG_FINAL_SNAPSHOT)) {
        return REFUSE("--final-from is for --final-snapshot");
    }
    if (options->watch != NULL && !cairn_watch_parse(options->watch).deadlock) {
        return REFUSE("--watch %s: must be " CAIRN_WATCH_EXPECTED, options->watch);
    }
    if (options->json && !options->costs) {
        return REFUSE("--json is for --costs");
    }
    if (options->trace_size > 0 && !options->trace && !cairn_config_is_set(CONFIG_TRACE)) {
        return REFUSE("--trace-size is for --trace");
    }
    for (uint32_t i = 0; i < options->kill_count && !options->kind.is_part; i++) { /* its ranks are not known yet */
        if (options->kills[i].rank >= options->ranks) {
            return REFUSE("--kill: there is no rank %u; the ranks are 0 to %u", options->kills[i].rank,
                          options->ranks - 1);
        }
    }
    return CONTINUE;
}

static int describe(command_line *line)
{
    cairn_run_options *const options = &line->settings.run;
    cairn_error error;

    options->resume_command = cairn_shell_command(line->resume_command, "resume", options->dir);
    options->free_finished = line->settings.is_in_front ? contents_remove_snapshots : NULL;
    options->invocation = &line->invocation;
    if (!run_describe(&line->settings, &line->invocation)) {
        (void)cairn_fail_errno(&error, errno, "the working directory", "get its path");
        return cairn_cli_fail(line->settings.usage->name, &error);
    }
    if (options->own_restart && cairn_strings_find(&line->invocation.options, "own-restart") == NULL) {
        cairn_strings_add(&line->invocation.options, "own-restart");
    }
    if (line->implies_script) {
        cairn_strings_add(&line->invocation.options, "script");
    }
    return CONTINUE;
}

/* This is the last step, since the node file cannot be read until the supervisor has copied it. */
static int redirect_job_files(command_line *line)
{
    cairn_run_options *const options = &line->settings.run;

    if (!options->kind.is_part) {
        return CONTINUE;
    }
    if (!cairn_job_files_redirect(&options->job_files, options->dir, options->job)) {
        return cairn_cli_fail(line->settings.usage->name,
                              &(cairn_error){.status = CAIRN_E_NOMEM, .text = "no memory for the command"});
    }
    options->job = (const char *const *)options->job_files.job.items;
    return CONTINUE;
}

typedef int line_step(command_line *line);

static int take_steps(command_line *line, line_step *const *steps, size_t count)
{
    int status = CONTINUE;

    for (size_t i = 0; status == CONTINUE && i < count; i++) {
        status = steps[i](line);
    }
    return status;
}

static int start(const run_settings *settings)
{
    static line_step *const steps[] = {
        resolve_job,         resolve_dir,      resolve_from,          resolve_kind,      check_limits,
        resolve_own_restart, resolve_launcher, check_snapshots,       check_transparent, resolve_hook,
        check_undo_files,    check_others,     leave_requeued_script, describe,          redirect_job_files,
        make_resumed_job};
    command_line line = {.settings = *settings};
    int status = take_steps(&line, steps, CAIRN_COUNT_OF(steps));

    if (status == CONTINUE) {
        const cairn_run_options *const of_run = &line.settings.run;
        const cairn_run_options options = of_run->kind.is_script ? cairn_script_options(of_run) : *of_run;

        status = cairn_supervise(&options);
    }
    cairn_strings_free(&line.resumed_job);
    cairn_job_files_release(&line.settings.run.job_files);
    cairn_allocation_free(&line.settings.run.allocation);
    cairn_invocation_free(&line.invocation);
    free(line.resume_arguments);
    return status;
}

int run_check_for_script(const run_settings *settings)
{
    static line_step *const steps[] = {check_snapshots, check_transparent, check_others};
    command_line line = {.settings = *settings};
    cairn_run_options *const options = &line.settings.run;

    if (settings->resume_with != NULL) {
        return cairn_cli_usage_error(settings->usage->name,
                                     "--resume-with does not work in a submitted job: give --own-restart, and let "
                                     "the script look for its restart files");
    }
    options->kind = cairn_script_run;
    options->in_place = options->spares > 0;
    cairn_error error;
    if (cairn_rundir_debug_check(&error) != CAIRN_OK || cairn_carrier_check(options, &error) != CAIRN_OK) {
        return cairn_cli_usage_error(settings->usage->name, "%s", error.text);
    }
    return take_steps(&line, steps, CAIRN_COUNT_OF(steps));
}

/* The next attempt of --own-restart continues the last one. */
static void prepare_attempt(cairn_run_options *options)
{
    options->is_next_attempt = true;
    options->start_over = false;
    options->kill_count = 0;
}

static int start_in_dir(const run_settings *settings)
{
    run_settings next = *settings;
    cairn_attempts attempts = {0};
    cairn_error error;

    if (cairn_rundir_debug_start("supervisor", &error) != CAIRN_OK) {
        return cairn_cli_usage_error(settings->usage->name, "%s", error.text);
    }
    if (access(CAIRN_REHEARSAL_NAME, F_OK) == 0 && !cairn_is_rehearsed(settings->run.dir)) {
        fprintf(stderr, "cairn: warning: a rehearsal has not yet put back the files that it has changed here. If it "
                        "has crashed, `cairn rehearse --restore` does that\n");
    }
    CAIRN_DEBUG(DEBUG_LAUNCH, "cairn %s begins as process %d (commit %s)", settings->usage->name, (int)getpid(),
                cairn_source_commit);
    next.run.attempts = &attempts;
    int status = start(&next);

    while (status == CAIRN_BEGINS_AGAIN) {
        prepare_attempt(&next.run);
        status = start(&next);
    }
    cairn_nodelist_free(&attempts.lost);
    CAIRN_DEBUG(DEBUG_LAUNCH, "cairn %s ends with exit status %d", settings->usage->name, status);
    cairn_debug_end();
    return status;
}

/* The kind of a run may depend on its DIR, which is not chosen yet. */
static bool may_be_script(const run_settings *settings)
{
    const cairn_run_options *const options = &settings->run;

    return settings->script || ((settings->transparent || settings->is_in_front) && options->ranks == 0 &&
                                cairn_typed_launcher(options->job) == NULL);
}

/* `cairn resume` remembers the option, unless it is told to forget it. */
static int imply_paused_clock(run_settings *settings)
{
    const cairn_run_options *const options = &settings->run;

    if (options->is_resume || !(settings->transparent || settings->script) ||
        !run_may_imply_paused_clock(&settings->given) || !run_has_time_limit(options->job)) {
        return CONTINUE;
    }
    if (!options->quiet) {
        cairn_notify(CAIRN_NOTE, "the command " RUN_TIME_LIMIT_NOTE);
    }
    return run_take_option(settings, run_find_option("pause-clock"), NULL);
}

int run_start(const run_settings *settings)
{
    if (settings->run.job[0] == NULL) {
        return cairn_cli_usage_error(settings->usage->name, "the job is missing: %s run [OPTIONS] -- JOB [ARGS]",
                                     cairn_program_name());
    }
    run_settings placed = *settings;
    cairn_invocation remembered = {0};
    runs_choice choice;
    cairn_error error;

    cairn_privacy_choose(settings->run.share);
    cairn_build_tool_find();
    if (may_be_script(settings) && cairn_waiter_begin(settings->run.dir, &error) != CAIRN_OK) {
        return cairn_cli_fail(settings->usage->name, &error);
    }

    cairn_limits_lift();
    placed.given = (cairn_strings){0};
    for (size_t i = 0; i < settings->given.count; i++) {
        cairn_strings_add(&placed.given, "%s", settings->given.items[i]);
    }
    if (placed.given.has_failed) {
        cairn_strings_free(&placed.given);
        return cairn_cli_fail(settings->usage->name,
                              &(cairn_error){.status = CAIRN_E_NOMEM, .text = "no memory for the options"});
    }
    int status = runs_choice_begin(&choice, &placed);

    if (status == CONTINUE) {
        status = run_recall_options(&placed, &remembered);
    }
    if (status == CONTINUE && placed.complete != NULL) {
        status = placed.complete(&placed);
    }
    if (status == CONTINUE) {
        status = imply_paused_clock(&placed);
    }
    if (status == CONTINUE) {
        placed.run.is_linked_behind_prefix = run_is_linked_behind_prefix(placed.run.job);
        status = start_in_dir(&placed);
    }
    runs_choice_end(&choice, status);
    cairn_invocation_free(&remembered);
    cairn_strings_free(&placed.given);
    cairn_build_tool_exit(status);
    return status;
}
