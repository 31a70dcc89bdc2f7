/* `cairn resume`: puts the options that DIR remembers before those of the command line, restores the
 * working directory, variables and standard input, and then continues as `cairn run`. */
#include "command/cli/cli.h"
#include "command/cli/common.h"
#include "command/cli/run/carrier.h"
#include "command/cli/run/context.h"
#include "command/cli/run/line.h"
#include "command/cli/run/recall.h"
#include "command/cli/run/remember.h"
#include "command/cli/sbatch/submitter.h"
#include "command/supervisor/check/check.h"
#include "command/supervisor/launcher/program.h"
#include "command/supervisor/monitor/control.h"
#include "command/supervisor/output/duplicate.h"
#include "command/supervisor/output/emptied.h"
#include "command/supervisor/output/file.h"
#include "command/supervisor/record.h"
#include "foundation/base/array.h"
#include "foundation/base/parse.h"
#include "foundation/os/child.h"
#include "foundation/os/file.h"
#include "foundation/os/shell.h"
#include "foundation/rundir/claim/owner.h"
#include "foundation/rundir/inexact.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/requests/command_file.h"
#include "foundation/rundir/spool.h"
#include "foundation/rundir/state.h"
#include "foundation/scheduler/scheduler.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <sys/stat.h>
#include <unistd.h>

typedef struct resumption {
    run_settings settings;
    const char *const *job; /* given after "--"; NULL: the run's own */
    char dir[CAIRN_PATH_BYTES], quoted_dir[CAIRN_PATH_BYTES];
    char workdir[CAIRN_PATH_BYTES], hostfile[CAIRN_PATH_BYTES];
    cairn_run_record *record;
    cairn_invocation stored;
    bool is_complete; /* DIR has more than the arguments in run.json */
    bool is_workdir_given;
    cairn_strings restored; /* variables, for the announcement */
    cairn_allocation allocation;
} resumption;

static CAIRN_PRINTF(2, 3) int report(int exit_status, const char *format, ...)
{
    va_list arguments;

    (void)fputs("cairn: resume: ", stderr);
    va_start(arguments, format);
    (void)vfprintf(stderr, format, arguments);
    va_end(arguments);
    (void)fputc('\n', stderr);
    return exit_status;
}

static bool is_given(const resumption *r, const char *option)
{
    return cairn_strings_find(&r->settings.given, option) != NULL;
}

static const char *value_of(const char *item)
{
    const char *const equals = item != NULL ? strchr(item, '=') : NULL;

    return equals != NULL ? equals + 1 : NULL;
}

/* ---------------------------------------------------------------- what DIR knows */

static int read_command_line(resumption *r, int argc, char **argv)
{
    const char *operand = NULL;
    char default_dir[CAIRN_PATH_BYTES];
    char dir[CAIRN_PATH_BYTES];
    const int status = run_read_options(&r->settings, argc, argv, &operand);

    if (status != RUN_CONTINUE) {
        return status;
    }
    if (optind < argc && strcmp(argv[optind - 1], "--") != 0) {
        return cairn_cli_usage_error("resume", "%s: give one DIR, and a job only after --", argv[optind]);
    }
    if (operand != NULL && r->settings.run.dir != NULL) {
        return cairn_cli_usage_error("resume", "give DIR or --dir, not both");
    }
    r->job = optind < argc ? (const char *const *)argv + optind : NULL;
    operand = operand != NULL ? operand : r->settings.run.dir;
    if (operand == NULL && !cairn_cli_resumable_dir("resume", default_dir)) {
        return CAIRN_EXIT_USAGE;
    }
    if (!cairn_cli_locate("resume", operand != NULL ? operand : default_dir, dir, NULL) ||
        realpath(dir, r->dir) == NULL) {
        return CAIRN_EXIT_FAILURE;
    }
    (void)cairn_shell_quote(r->quoted_dir, sizeof r->quoted_dir, dir);
    return RUN_CONTINUE;
}

static bool is_recorded_job(const resumption *r, const char *const *job)
{
    return cairn_identity_same_arguments(&(cairn_identity){.job = job}, r->record);
}

/* An earlier release and plain mpirun leave only run.json. */
static cairn_status use_record(resumption *r, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];

    cairn_invocation_free(&r->stored);
    for (uint32_t i = 0; i < r->record->argument_count; i++) {
        cairn_strings_add(&r->stored.job, "%s", r->record->arguments[i]);
    }
    if (r->record->transparent > 0) {
        cairn_strings_add(&r->stored.options, r->record->script ? "script" : "transparent");
    }
    (void)cairn_rundir_path(path, r->dir, RUNDIR_RECORD, NULL);
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOFOLLOW);
    const cairn_status status = cairn_command_file_check_author(fd, path, error);
    cairn_close(&fd);
    return status == CAIRN_OK && (r->stored.job.count == 0 || r->stored.job.has_failed)
               ? cairn_fail(error, CAIRN_E_CORRUPT, "%s names no program", path)
               : status;
}

static int load(resumption *r)
{
    cairn_pack advice = {0};
    cairn_error error;

    if (cairn_rundir_check_owner(r->dir, &error) != CAIRN_OK) {
        return report(CAIRN_EXIT_USAGE, "%s", error.text);
    }
    cairn_status status = cairn_check_record(r->dir, &r->record, &error);

    if (status != CAIRN_OK) {
        return status == CAIRN_E_NOT_FOUND ? report(CAIRN_EXIT_FAILURE, "%s holds no run", r->quoted_dir)
                                           : cairn_cli_fail("resume", &error);
    }
    status = cairn_invocation_read(r->dir, &r->stored, &error);
    r->is_complete = status == CAIRN_OK && is_recorded_job(r, (const char *const *)r->stored.job.items);
    if (!r->is_complete && (status == CAIRN_OK || status == CAIRN_E_NOT_FOUND)) {
        status = use_record(r, &error);
    }
    if (status == CAIRN_OK) {
        return RUN_CONTINUE;
    }
    cairn_identity_advise_repeat(&advice, r->record, r->dir);
    (void)report(0, "%s, so its command is not executed. %s", error.text, cairn_shell_text(&advice));
    free(advice.data);
    return status == CAIRN_E_ACCESS ? CAIRN_EXIT_USAGE : cairn_exit_code(status);
}

/* Slurm starts a requeued job with the same command, which must not give up its work again. */
static int skip_repeated_options(resumption *r)
{
    const char *const job = cairn_scheduler_getenv(SCHEDULER_JOB_ID);

    if (cairn_scheduler_was_requeued() && job != NULL && r->stored.slurm_job != NULL &&
        strcmp(job, r->stored.slurm_job) == 0) {
        for (const char *const *name = CAIRN_ARGV("start-over", "force", "from", "from-finished", "kill");
             *name != NULL; name++) {
            cairn_strings_remove(&r->settings.given, *name);
        }
    }
    return RUN_CONTINUE;
}

static bool begins_elsewhere(const resumption *r)
{
    return is_given(r, "start-over") || is_given(r, "from") || is_given(r, "from-finished");
}

/* `cairn resume > FILE` has just emptied that file. */
static void name_output(const resumption *r)
{
    char path[CAIRN_PATH_BYTES];
    char record[CAIRN_PATH_BYTES];
    cairn_output_file_record file;

    if (!cairn_output_fd_is_file(STDOUT_FILENO) || cairn_output_fd_size(STDOUT_FILENO) > 0 ||
        cairn_rundir_of_run(path, r->dir, r->record->run, RUNDIR_OUTPUT, NULL) != CAIRN_OK || access(path, F_OK) != 0) {
        return;
    }
    if (cairn_dropped_get(path) < 0) {
        (void)report(0, "the run's output is not written again; each rank's is in %s", path);
        return;
    }
    (void)cairn_rundir_child(record, path, RUNDIR_OUTPUT_FILE, 0, NULL);
    cairn_output_file_recall(record, &file);
    (void)report(0, "the run's output is not written again; its only copy went to %s",
                 file.path[0] != '\0' ? file.path : "its standard output");
}

static int check_state(resumption *r)
{
    const char *const from = value_of(cairn_strings_find(&r->settings.given, "from"));
    const char *const cairn = cairn_program_name();

    if (from != NULL && from[strspn(from, "0123456789")] != '\0') {
        return report(CAIRN_EXIT_USAGE,
                      "--from %s: not a snapshot number. To begin a new run from it: %s run --dir NEW "
                      "--from %s -- PROGRAM ARGS",
                      from, cairn, from);
    }
    if (begins_elsewhere(r)) {
        return RUN_CONTINUE;
    }
    if (r->job != NULL && !is_recorded_job(r, r->job)) {
        if (r->record->transparent > 0) {
            return report(CAIRN_EXIT_USAGE, "other arguments make a new run: add --start-over");
        }
        return report(
            CAIRN_EXIT_USAGE,
            "other arguments make a new run: add %s--start-over, or use `%s run --dir NEW --from %s -- PROGRAM ARGS`",
            r->record->finished ? "--from-finished or " : "", cairn, r->quoted_dir);
    }
    if (r->record->finished) {
        cairn_error loss;

        if (cairn_duplicate_check_loss(r->dir, r->record->run, &loss) != CAIRN_OK) {
            return report(cairn_exit_code(loss.status), "%s", loss.text);
        }
        name_output(r);
        if (cairn_inexact_exists(r->dir)) {
            return report(CAIRN_EXIT_INEXACT,
                          "the run in %s is finished, but its result can differ from that of an undisturbed run. "
                          "`cairn status` names the files, and --start-over runs it again",
                          r->quoted_dir);
        }
        return report(CAIRN_EXIT_OK, "the run in %s is finished: not started again. %s--start-over runs it again%s",
                      r->quoted_dir, r->stored.in_front != 0 ? "" : "--from N goes back to a snapshot, ",
                      r->record->transparent > 0 ? "" : ", and --from-finished -- PROGRAM ARGS extends it");
    }
    if (!r->is_complete && r->record->local != NULL && !is_given(r, "local")) {
        return report(CAIRN_EXIT_USAGE,
                      "the run has local snapshots, but DIR does not know its options: add --local %s "
                      "and --interval local=TIME",
                      r->record->local);
    }
    return RUN_CONTINUE;
}

/* ---------------------------------------------------------------- the options */

static int apply_without(resumption *r)
{
    for (size_t i = 0; i < r->settings.given.count; i++) {
        const char *name = r->settings.given.items[i];

        if (!cairn_take_text(&name, "without=")) {
            continue;
        }
        const cairn_usage_row *const row = run_find_option(name + strspn(name, "-"));
        if (row == NULL && !run_is_remembered_variable(name)) {
            return cairn_cli_usage_error("resume", "--without %s: not an option, nor a variable that is remembered",
                                         name);
        }
        cairn_strings_remove(row != NULL ? &r->stored.options : &r->stored.environment, row != NULL ? row->name : name);
    }
    return RUN_CONTINUE;
}

/* Without a complete invocation no options are remembered. */
static int change_carrier(resumption *r)
{
    cairn_pack note = {0};
    cairn_error error;

    if (r->is_complete && resume_change_carrier(&r->stored, &r->settings.given, &note, &error) != CAIRN_OK) {
        return report(CAIRN_EXIT_USAGE, "%s", error.text);
    }
    if (note.bytes > 0) {
        (void)report(0, "%s", cairn_shell_text(&note));
    }
    free(note.data);
    return RUN_CONTINUE;
}

static bool has_number(const char *item, uint64_t number)
{
    return number > 0 && cairn_leading_u64(value_of(item), 0) == number;
}

static void drop_thread_counts(cairn_invocation *stored)
{
    char name[64];

    if (cairn_scheduler_number(SCHEDULER_CPUS_PER_TASK) == stored->slurm_cpus_per_task) {
        return;
    }
    for (size_t i = stored->environment.count; i-- > 0;) {
        const char *const variable = stored->environment.items[i];

        if (strstr(variable, "_NUM_THREADS=") != NULL && has_number(variable, stored->slurm_cpus_per_task)) {
            (void)snprintf(name, sizeof name, "%s", variable);
            cairn_strings_remove(&stored->environment, name);
            i = i < stored->environment.count ? i : stored->environment.count;
        }
    }
}

static uint32_t ranks_of_newest_snapshot(const resumption *r)
{
    const uint64_t number = cairn_restart_point_of(r->dir, r->record->run).snapshot;
    cairn_commit *commit = NULL;
    const uint32_t ranks =
        number > 0 && cairn_store_read(r->dir, number, &commit, NULL) == CAIRN_OK ? commit->count : 0;

    cairn_store_free(commit);
    return ranks;
}

/* This is probably a login node. */
static int refuse_outside_allocation(const resumption *r)
{
    const uint64_t tasks = r->is_complete ? r->stored.slurm_tasks : ranks_of_newest_snapshot(r);
    char path[CAIRN_PATH_BYTES];
    char script[CAIRN_PATH_BYTES];

    /* Only Slurm names an allocation by its hosts (cairn_scheduler_allocation_name). */
    if (!cairn_rundir_has(r->dir, RUNDIR_SBATCH_SUBMISSION) && r->stored.slurm_job != NULL &&
        r->stored.slurm_nodes != NULL && strcmp(r->stored.slurm_job, r->stored.slurm_nodes) == 0) {
        return report(CAIRN_EXIT_USAGE,
                      "the run was in a batch job, and this is none. Give -n to run it here, or submit a job with: %s "
                      "resume %s",
                      cairn_program_name(), r->quoted_dir);
    }
    if (cairn_rundir_has(r->dir, RUNDIR_SBATCH_SUBMISSION)) {
        return report(CAIRN_EXIT_USAGE,
                      "the run was in a batch job, and this is none. Give -n 1 to run it here, or submit it: "
                      "%s %s --resume %s",
                      cairn_program_name(), submitter_command_of(r->dir), r->quoted_dir);
    }
    (void)cairn_shell_quote(script, sizeof script, cairn_find_resume_script(path));
    return report(CAIRN_EXIT_USAGE,
                  "the run was in a Slurm allocation, and this is none. Give -n to run it here, or submit it with "
                  "your other options of sbatch: sbatch --ntasks=%" PRIu64 " %s %s",
                  tasks > 0 ? tasks : 1, script, r->quoted_dir);
}

/* Hosts, and numbers that were those of an allocation, mean nothing outside of it. */
static int leave_allocation(resumption *r)
{
    cairn_invocation *const stored = &r->stored;
    const char *const nodes = r->allocation.nodes.count > 0 ? cairn_scheduler_allocation_name() : NULL;
    const bool was_allocated = r->is_complete ? stored->slurm_nodes != NULL : cairn_rundir_has(r->dir, RUNDIR_HOSTS);

    drop_thread_counts(stored);
    if (nodes == NULL ? !was_allocated
                      : stored->slurm_nodes != NULL && strcmp(nodes, stored->slurm_nodes) == 0 &&
                            r->allocation.ranks == stored->slurm_tasks) {
        return RUN_CONTINUE;
    }
    if (nodes == NULL && !is_given(r, "processes") && !is_given(r, "hostfile")) {
        return refuse_outside_allocation(r);
    }
    const char *const arguments = value_of(cairn_strings_find(&stored->options, "mpirun-args"));
    if (arguments != NULL && !is_given(r, "mpirun-args") && resume_may_name_hosts(arguments)) {
        return report(CAIRN_EXIT_USAGE,
                      "--mpirun-args '%s' may name hosts of the earlier start: give it anew, or --without mpirun-args",
                      arguments);
    }
    cairn_strings_remove(&stored->options, "hostfile");
    if (has_number(cairn_strings_find(&stored->options, "processes"), stored->slurm_tasks)) {
        cairn_strings_remove(&stored->options, "processes");
    }
    if (nodes == NULL) {
        cairn_strings_remove(&stored->options, "launcher");
        cairn_strings_remove(&stored->options, "srun-args");
    }
    return RUN_CONTINUE;
}

/* Returns 0 for the default of `cairn run`, which outside Slurm would depend on this host's cores. */
static uint32_t default_ranks(const resumption *r)
{
    if (r->record->transparent > 0 && !is_given(r, "start-over")) {
        return r->record->transparent;
    }
    if (r->allocation.nodes.count > 0) {
        return 0;
    }
    return r->is_complete ? (uint32_t)r->stored.ranks : ranks_of_newest_snapshot(r);
}

static int merge_options(resumption *r)
{
    cairn_strings *const stored = &r->stored.options;
    cairn_strings given = r->settings.given;
    int status = RUN_CONTINUE;

    run_move_hook(&r->stored, r->workdir);
    for (size_t i = 0; i < given.count; i++) {
        cairn_strings_remove(stored, given.items[i]);
    }
    for (size_t i = 0; i < given.count; i++) {
        if (run_find_option(given.items[i]) != NULL) {
            cairn_strings_add(stored, "%s", given.items[i]);
        }
    }
    cairn_strings_remove(stored, "mpi"); /* of earlier releases */
    cairn_strings_free(&given);
    r->settings = run_default_settings(&cairn_resume_usage);
    for (size_t i = 0; status == RUN_CONTINUE && i < stored->count; i++) {
        const cairn_usage_row *const row = run_find_option(stored->items[i]);
        const char *const value = value_of(stored->items[i]);

        status = row != NULL && (value != NULL) == (row->value != NULL)
                     ? run_take_option(&r->settings, row, value)
                     : report(CAIRN_EXIT_USAGE, "the run has --%s, which this Cairn does not know", stored->items[i]);
    }
    cairn_run_options *const options = &r->settings.run;
    options->dir = r->dir;
    options->workdir = r->is_workdir_given ? r->workdir : NULL;
    options->job = r->job != NULL ? r->job : (const char *const *)r->stored.job.items;
    options->ranks = options->ranks > 0 ? options->ranks : default_ranks(r);
    options->is_resume = true;
    r->settings.is_in_front = r->stored.in_front != 0;
    options->keeps_finished = !begins_elsewhere(r);
    if (options->hostfile != NULL && cairn_path_absolute(r->hostfile, options->hostfile, NULL) == CAIRN_OK) {
        options->hostfile = r->hostfile;
    }
    return stored->has_failed ? report(CAIRN_EXIT_FAILURE, "no memory") : status;
}

static void announce(const resumption *r)
{
    const cairn_strings *const options = &r->settings.given;
    cairn_pack line = {0};

    for (size_t i = 0; i < r->restored.count; i++) {
        cairn_pack_printf(&line, "%.*s=", (int)strcspn(r->restored.items[i], "="), r->restored.items[i]);
        cairn_shell_join(&line, CAIRN_ARGV(value_of(r->restored.items[i])));
        cairn_pack_printf(&line, " ");
    }
    if (r->settings.is_in_front) {
        run_line_in_front(&line, "cairn", options, r->settings.run.job);
    } else {
        run_line_of_run(&line, "cairn", options, r->settings.run.job);
    }
    (void)report(0, "in %s: %s", r->workdir, cairn_shell_text(&line));
    free(line.data);
}

/* If DIR has no copy of an input file that has changed, the job reads it as it is, with a warning. */
static cairn_status restore_input(resumption *r, cairn_error *error)
{
    cairn_run_options *const options = &r->settings.run;
    const cairn_status status = resume_input(r->dir, &r->stored, r->record, options, error);

    if (status != CAIRN_E_STATE || r->stored.input == NULL || access(r->stored.input, R_OK) != 0) {
        return status;
    }
    options->other_input = true;
    return resume_input(r->dir, &r->stored, r->record, options, error);
}

static int restore_context(resumption *r)
{
    cairn_run_options *const options = &r->settings.run;
    cairn_error error;

    if (!r->is_complete) {
        (void)report(0, "%s has only the run's arguments: its options are those given here, and are remembered",
                     r->quoted_dir);
    }
    if (chdir(r->workdir) != 0 || setenv("PWD", r->workdir, 1) != 0) {
        return report(CAIRN_EXIT_USAGE, "the run's working directory %s: %s: give another with --workdir", r->workdir,
                      strerror(errno));
    }
    resume_variables(&r->stored, &r->restored);
    options->program = r->job == NULL ? resume_program(&r->stored) : NULL;
    if (restore_input(r, &error) != CAIRN_OK) {
        return report(CAIRN_EXIT_USAGE, "%s", error.text);
    }
    if (!options->quiet) {
        announce(r);
    }
    return RUN_CONTINUE;
}

static int choose_workdir(resumption *r)
{
    const char *const given = r->settings.workdir;
    cairn_error error;

    r->is_workdir_given = given != NULL;
    if (given != NULL || !r->is_complete) {
        return realpath(given != NULL ? given : ".", r->workdir) != NULL
                   ? RUN_CONTINUE
                   : report(CAIRN_EXIT_USAGE, "--workdir %s: %s", given != NULL ? given : ".", strerror(errno));
    }
    return resume_workdir(r->dir, &r->stored, r->workdir, &error) == CAIRN_OK
               ? RUN_CONTINUE
               : report(CAIRN_EXIT_USAGE, "%s", error.text);
}

static int read_allocation(resumption *r)
{
    cairn_error error;

    return cairn_allocation_read(&r->allocation, &error) == CAIRN_OK ? RUN_CONTINUE
                                                                     : report(CAIRN_EXIT_USAGE, "%s", error.text);
}

int cairn_cli_resume(int argc, char **argv)
{
    static int (*const steps[])(resumption *) = {
        load,           skip_repeated_options, check_state,      apply_without,
        change_carrier, read_allocation,       leave_allocation, choose_workdir,
        merge_options,  restore_context};
    resumption r = {.settings = run_default_settings(&cairn_resume_usage)};

    cairn_monitor_control_prepare(); /* checking a large input takes a while */
    int status = read_command_line(&r, argc, argv);
    for (size_t i = 0; status == RUN_CONTINUE && i < CAIRN_COUNT_OF(steps); i++) {
        status = steps[i](&r);
    }
    if (status == RUN_CONTINUE) {
        status = run_start(&r.settings);
    } else if (r.record != NULL && cairn_rundir_is_held(r.dir, true, NULL)) { /* as on a login node */
        cairn_emptied_mark(r.dir, true);
    }
    cairn_strings_free(&r.settings.given);
    cairn_strings_free(&r.restored);
    cairn_allocation_free(&r.allocation);
    cairn_invocation_free(&r.stored);
    cairn_run_record_free(r.record);
    return status;
}
