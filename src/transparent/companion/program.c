/* The program's process tree: starting it, and what its end means. */
#include "transparent/companion/companion.h"

#include "foundation/base/array.h"
#include "foundation/base/checksum.h"
#include "foundation/base/parse.h"
#include "foundation/os/host.h"
#include "foundation/os/host/descendants.h"
#include "foundation/os/memory/available.h"
#include "foundation/os/notify.h"
#include "foundation/os/proc.h"
#include "foundation/os/rank/mpi_family.h"
#include "foundation/os/rank/request_signals.h"
#include "foundation/rundir/config.h"
#include "foundation/rundir/inexact.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/steps/step.h"
#include "foundation/rundir/unfit.h"
#include "transparent/companion/connections/connections.h"
#include "transparent/companion/native.h"
#include "transparent/companion/risk.h"
#include "transparent/companion/script.h"
#include "transparent/companion/task.h"
#include "transparent/image/control.h"

#include <math.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#define SIGNAL_STATUS  128 /* as in a shell, plus the signal's number */
#define STATUS_MASK    0xff
#define FROZEN_SECONDS 2.0
#define MISSED_SECONDS 1.0 /* for the tree to tell how the MPI process has ended */

/* ---------------------------------------------------------------- starting and saving */

/* Returns false without memory. The caller frees the items. */
static bool list_externals(const companion *c, cairn_tree_externals *all)
{
    const cairn_tree_external windows = cairn_windows_external(c->windows);
    const cairn_tree_externals parts[] = {c->program.streams, cairn_relay_externals(c->relay), {&windows, 1}};
    cairn_tree_external *items = NULL;
    size_t count = 0;

    for (size_t i = 0; i < CAIRN_COUNT_OF(parts); i++) {
        if (!CAIRN_RESIZE(items, count + parts[i].count + 1)) {
            free(items);
            return false;
        }
        for (size_t k = 0; k < parts[i].count; k++) {
            items[count++] = parts[i].items[k];
        }
    }
    *all = (cairn_tree_externals){.items = items, .count = count};
    return true;
}

static void free_externals(cairn_tree_externals all)
{
    free((void *)(uintptr_t)all.items);
}

static int before_exec(void *context)
{
    const companion *const c = context;

    (void)prctl(PR_SET_TIMERSLACK, c->timer_slack); /* cairn_init has shortened it */
    return cairn_journal_attach(c->journal);
}

/* An agent cannot record a finding, so it sends one as a warning with the label. */
static void warn(void *context, const char *text)
{
    companion *const c = context;

    if (cairn_take_text(&text, CAIRN_INEXACT_LABEL)) {
        cairn_inexact_record(&(cairn_inexact){.dir = c->debugging.is_on ? NULL : c->process->dir}, "%s", text);
    } else {
        obstacles_warn(c, CAIRN_WARNING, text);
    }
}

/* A relaunch may still place a spare's rank elsewhere. */
static void note_unfit(void *context, const char *cause)
{
    const companion *const c = context;
    char script_dir[CAIRN_PATH_BYTES];
    char host[CAIRN_HOST_NAME_BYTES];
    const bool is_step = cairn_step_locate(c->process->dir, script_dir, &(uint64_t){0});

    if (!c->is_replacement) {
        cairn_unfit_add(is_step ? script_dir : c->process->dir, task_node(cairn_host_name(host)), cause);
    }
}

/* Multiples of the golden ratio keep neighbouring ranks far apart. The snapshot's number keeps a
 * rank from the ids that it had after its last restore, and the run's id from those of other runs
 * on its host, such as the tasks of a job array. */
static double id_position(const companion *c)
{
    const char *const run = c->process->run;
    const double of_run = (uint32_t)cairn_digest_of(run, strlen(run)).low / (double)UINT32_MAX;

    return fmod((0.6180339887 * c->rank) + (0.4142135624 * (double)c->snapshot) + of_run, 1);
}

static cairn_tree_options options_of(companion *c)
{
    return (cairn_tree_options){.tools = c->tools,
                                .files = c->mapped,
                                .run_journal = cairn_journal_of_run(c->journal),
                                .has_signal_filter = c->has_signal_filter,
                                .script_dir = c->is_script ? c->script_dir : NULL,
                                .detour = cairn_config_text(CONFIG_DETOUR),
                                .is_step = c->has_task,
                                .is_held = c->is_step && cairn_step_has(c->process->dir, RUNDIR_STEP_HELD),
                                .commands_keep_mpi = native_is_for_commands(c),
                                .renewals = (const char *const *)c->renewals.items,
                                .notes_reads = true,
                                .starts_containers = true,
                                .outlives_program = c->is_script && cairn_config_is_set(CONFIG_BACKGROUND),
                                .gone_status = c->saved.is_gone ? &c->saved.wait_status : NULL,
                                .before_exec = before_exec,
                                .context = c,
                                .translates_ids = cairn_config_number(CONFIG_PID_NAMESPACE, 1) == 0,
                                .is_forced = c->is_forced,
                                .id_position = id_position(c),
                                .ignores_cpu_features = cairn_config_flag(CONFIG_IGNORE_CPU_FEATURES),
                                .note_unfit = note_unfit,
                                .warn = warn};
}

static bool has_image(const companion *c)
{
    return c->snapshot > 0 && c->saved.state == PROGRAM_RUNS;
}

bool program_is_foreign(const companion *c)
{
    return has_image(c) && cairn_tree_is_foreign(c->image, c->image_bytes);
}

cairn_status program_check(companion *c, cairn_error *error)
{
    const cairn_tree_options options = options_of(c);

    return has_image(c) ? cairn_tree_check(&options, c->image, c->image_bytes, error) : CAIRN_OK;
}

static cairn_status start(companion *c, const cairn_tree_options *options, cairn_error *error)
{
    if (c->is_script) {
        return script_start(c, options, error);
    }
    if (native_is_on()) {
        return native_start(c, options, error);
    }
    if (task_add_exports(c, error) != CAIRN_OK) {
        return error->status;
    }
    char **environment = cairn_relay_environment(c->relay, c->environment, c->tools);

    if (environment == NULL) {
        return cairn_fail(error, CAIRN_E_NOMEM, "no memory for the program's environment");
    }
    const cairn_status status =
        cairn_tree_start(&c->program.tree, options, c->argv, (const char *const *)environment, error);
    free(environment);
    return status;
}

static cairn_status restore(companion *c, cairn_tree_options *options, cairn_error *error)
{
    const cairn_unpack inodes = {.data = c->inodes.data, .bytes = c->inodes.bytes};

    options->renumbered = cairn_journal_find_renumbered(c->journal, inodes);
    const cairn_status status = cairn_tree_restore(&c->program.tree, options, c->image, c->image_bytes, error);

    free(options->renumbered.items);
    if (status == CAIRN_OK && c->is_script) {
        size_t count = 0;
        pid_t *const pids = cairn_descendants(cairn_tree_keeper(c->program.tree), &count);

        script_sample(c, pids, count);
        free(pids);
    }
    return status;
}

cairn_status program_launch(companion *c, cairn_error *error)
{
    program *const own = &c->program;
    cairn_tree_options options = options_of(c);
    char system_v[CAIRN_PATH_BYTES];
    char journal[CAIRN_PATH_BYTES];

    c->committed_age_ms = c->saved.age_ms;
    own->state = c->saved.state;
    own->has_exited = own->state != PROGRAM_RUNS;
    own->exited_at = c->saved.is_gone ? cairn_monotonic() : 0;
    own->keeps_end_unsaved = false;
    own->leftovers = (cairn_leftovers){0};
    own->unused = (unused_watch){0};
    own->has_wrong_form = false;
    own->needs_own_mpi = false;
    own->child_signal = 0;
    own->missed_at = 0;
    own->frozen_samples = 0;
    own->effort = (effort){0};
    own->born_at = cairn_monotonic() - 1e-3 * (double)c->saved.age_ms;
    own->memory = c->image_bytes;
    own->memory_kills = c->is_script || c->has_task ? cairn_memory_kills_read("").count : 0;
    own->has_lacked_memory = false;
    own->is_kill_own = false;
    risk_begin(c);

    const char *const gaps = cairn_config_text(CONFIG_CLOCK_GAPS);
    if (gaps != NULL && !cairn_clock_gaps_parse(gaps, &options.clock_gaps)) {
        return cairn_fail(error, CAIRN_E_INVALID, "%s is not a list of periods", cairn_config_name(CONFIG_CLOCK_GAPS));
    }
    cairn_status status = cairn_streams_begin(c->streams, task_has_terminal(), &own->streams, error);
    if (status == CAIRN_OK && (c->snapshot == 0 || own->state != PROGRAM_RUNS)) {
        status = cairn_streams_start_files(c->streams, error);
    }
    if (status == CAIRN_OK) {
        status = cairn_inputs_load_pending(c->inputs, c->journal, error);
    }
    if (status == CAIRN_OK) {
        status = cairn_journal_watch(c->journal, error);
    }
    if (status != CAIRN_OK || own->state != PROGRAM_RUNS) {
        return status;
    }
    if (!list_externals(c, &options.externals)) {
        return cairn_fail(error, CAIRN_E_NOMEM, "no memory for the program's descriptors");
    }
    (void)cairn_rundir_child(system_v, cairn_path_parent(system_v, c->mapped), RUNDIR_SYSTEM_V, c->rank, NULL);
    options.system_v = system_v;
    (void)cairn_rundir_of_run(journal, c->process->dir, c->process->run, RUNDIR_JOURNAL, NULL);
    options.journal = journal;
    options.output_progress[0] = cairn_streams_progress(c->streams, 0);
    options.output_progress[1] = cairn_streams_progress(c->streams, 1);
    status = c->snapshot == 0 ? start(c, &options, error) : restore(c, &options, error);
    free_externals(options.externals);
    if (status == CAIRN_OK) { /* only now, so that an image that is refused costs no output */
        status = cairn_streams_start_files(c->streams, error);
    }
    if (status == CAIRN_OK) {
        cairn_streams_watch(c->streams, own->tree);
        cairn_relay_watch(c->relay, own->tree);
        fence_publish(c);
        status = cairn_inputs_watch(c->inputs, own->tree, c->journal, error);
    }
    return status;
}

cairn_status program_capture(companion *c, cairn_tree_image **image, cairn_error *error)
{
    cairn_tree_externals externals;

    if (!list_externals(c, &externals)) {
        return cairn_fail(error, CAIRN_E_NOMEM, "no memory for the program's descriptors");
    }
    const cairn_status status = connections_capture(c, externals, image, error);
    free_externals(externals);
    if (status == CAIRN_OK && image != NULL) {
        risk_end_trial();
    }
    return status;
}

/* The output ends before the tree is killed, whose processes do not all die at once. If the program
 * has failed by itself no rollback follows, so even what it printed after a death is its last. */
cairn_status program_end(companion *c, cairn_error *error)
{
    cairn_status status = CAIRN_OK;

    if (c->program.tree != NULL) {
        /* A crash may turn out to be the program's own failure. */
        const bool has_crashed =
            c->is_script && c->program.state == PROGRAM_KILLED && !cairn_signal_is_kill(c->program.signal);

        if (has_crashed || (c->program.state != PROGRAM_RUNS && c->program.state != PROGRAM_LINGERS &&
                            c->program.state != PROGRAM_KILLED)) {
            cairn_streams_watch(c->streams, NULL);
            (void)cairn_streams_complete(c->streams, NULL); /* the drain repeats an error */
        }
        status = cairn_streams_drain(c->streams, error);
        cairn_streams_end_output(c->streams);
        cairn_relay_watch(c->relay, NULL);
        native_end(c);
    }
    cairn_inputs_unwatch(c->inputs);
    cairn_tree_free(c->program.tree);
    c->program.tree = NULL;
    c->program.memory = 0;
    c->is_stopped_for_it = false;
    return status;
}

/* ---------------------------------------------------------------- its processes */

static pid_t *list_processes(const companion *c, size_t *count)
{
    *count = 0;
    return c->program.tree == NULL ? NULL : cairn_descendants(cairn_tree_keeper(c->program.tree), count);
}

static size_t memory_of(const pid_t *pids, size_t count)
{
    size_t memory = 0;

    for (size_t i = 0; i < count; i++) {
        memory += cairn_proc_private_bytes(pids[i]);
    }
    return memory;
}

void program_measure(companion *c)
{
    size_t count = 0;
    pid_t *pids = list_processes(c, &count);

    c->program.memory = memory_of(pids, count);
    free(pids);
}

bool program_has_writers(const companion *c)
{
    const cairn_tree_externals streams = c->program.streams;
    size_t count = 0;
    pid_t *pids = list_processes(c, &count);
    bool found = false;

    for (size_t i = 0; i < count && !found; i++) {
        for (size_t k = 0; k < streams.count && !found; k++) {
            found = streams.items[k].id != STDIN_FILENO && cairn_proc_shares_file(pids[i], streams.items[k].fd);
        }
    }
    free(pids);
    return found;
}

static program_state killed(program *own, int signal)
{
    own->signal = signal;
    return PROGRAM_KILLED;
}

/* Samples are counted, not seconds: the time for which the whole job is suspended does not
 * count. */
void program_sample(companion *c)
{
    program *const own = &c->program;
    size_t count = 0;
    pid_t *pids = list_processes(c, &count);
    const size_t memory = memory_of(pids, count);
    bool is_frozen = false;

    for (size_t i = 0; i < count; i++) {
        cairn_proc_stat stat;

        is_frozen = is_frozen || (cairn_proc_read_stat(pids[i], pids[i], &stat) == CAIRN_OK && stat.state == 'T');
    }
    if (c->is_script) {
        script_sample(c, pids, count);
    }
    if (c->is_script || c->is_step) {
        effort_sample(&own->effort, c->process->dir, pids, count);
    }
    free(pids);
    own->memory = memory;
    own->frozen_samples = is_frozen ? own->frozen_samples + 1 : 0;
    if (c->process->recover && own->state == PROGRAM_RUNS &&
        own->frozen_samples > cairn_config_number(CONFIG_LOST_AFTER, 0) + FROZEN_SECONDS) {
        own->state = killed(own, SIGSTOP);
    }
}

/* ---------------------------------------------------------------- its end */

static program_state failed(companion *c, int status, const char *what, const int *number)
{
    cairn_ending *const failure = &c->program.failure;
    char value[16] = "";

    if (number != NULL) {
        (void)snprintf(value, sizeof value, " %d", *number);
    }
    /* The error code 256 is no success. */
    failure->status = status != 0 && (status & STATUS_MASK) == 0 ? CAIRN_EXIT_FAILURE : status & STATUS_MASK;
    failure->is_own = true;
    (void)snprintf(failure->text, sizeof failure->text, "rank %u %s%s: the program's own %s, not restarted", c->rank,
                   what, value, failure->status == 0 ? "decision" : "failure");
    return PROGRAM_FAILED;
}

/* Whether the rank must roll back after this death. Otherwise the process's parent sees it. */
static bool is_from_outside(companion *c, const cairn_tree_death *death)
{
    if (death->is_by_cut || crash_is_signal(death->signal)) {
        c->program.is_kill_own = false;
        return death->is_by_cut;
    }
    const bool has_returned = c->program.leftovers.exist; /* so its jobs are the caller's to kill */

    if (!(has_returned || crash_is_own_kill(c, death->signal)) || !cairn_tree_accept_death(c->program.tree)) {
        return true;
    }
    if (has_returned) {
        cairn_notify(CAIRN_NOTE, "process %d, which the command had left running, was killed (signal %d, %s)",
                     (int)death->pid, death->signal, strsignal(death->signal));
    }
    cairn_streams_watch(c->streams, c->program.tree); /* the death may have held the output back */
    return false;
}

static bool is_outside_mpi(const cairn_relay_report *report)
{
    return report->phase == CAIRN_RELAY_NO_MPI || report->phase == CAIRN_RELAY_FINALIZED;
}

static program_state done(const cairn_relay_report *report)
{
    return report->phase == CAIRN_RELAY_NO_MPI ? PROGRAM_DONE_WITHOUT_MPI : PROGRAM_DONE;
}

/* As a launcher ends a step whose task the kernel has killed. */
static program_state out_of_memory(companion *c, const cairn_relay_report *report)
{
    static const char what[] = "was killed for lack of memory, as it was before the rollback";
    const int status = task_status_without_memory();

    if (!is_outside_mpi(report) || !c->program.has_exited || !task_ends_alone(c, status)) {
        return failed(c, status, what, NULL);
    }
    cairn_notify(CAIRN_WARNING, "rank %u %s", c->rank, what);
    return done(report);
}

/* A rank that has used up its own limit would only do so again. */
static program_state killed_rank(companion *c, int signal)
{
    if (signal == SIGKILL && cairn_tree_has_met_time_limit(c->program.tree)) {
        return failed(c, task_status_on_signal(signal), "has used up its processor time (ulimit -t)", NULL);
    }
    return killed(&c->program, signal);
}

/* A script may continue after one of its commands has died, and end with any status. A command that
 * was killed counts always. One that has crashed counts if the job needs it, or if the script
 * passes the crash on; otherwise the script has dealt with it. */
static bool has_lost_process(companion *c, const cairn_relay_report *report, int exit_status, int *signal)
{
    program *const own = &c->program;
    cairn_tree_death death;

    while (cairn_tree_take_death(own->tree, &death)) {
        own->child_signal = death.signal;
        if (is_from_outside(c, &death)) {
            *signal = death.is_by_cut ? SIGKILL : death.signal; /* it is no crash of the program's */
            return true;
        }
    }
    *signal = own->child_signal;
    return *signal != 0 && (exit_status == SIGNAL_STATUS + *signal || report->phase == CAIRN_RELAY_DIED ||
                            (own->has_exited && report->phase == CAIRN_RELAY_INITIALIZED));
}

/* The MPI process is gone, and neither called exit nor is known to have got a signal. */
static bool has_missed_process(program *own, int exit_status, int *signal)
{
    const double now = cairn_monotonic();

    own->missed_at = own->missed_at > 0 ? own->missed_at : now;
    *signal = exit_status > SIGNAL_STATUS && exit_status - SIGNAL_STATUS < NSIG ? exit_status - SIGNAL_STATUS : SIGKILL;
    return own->has_exited ? exit_status > SIGNAL_STATUS : now > own->missed_at + MISSED_SECONDS;
}

/* A program that has no signal filter may have obeyed the batch system, and left its work
 * undone. */
static bool may_have_obeyed(const companion *c)
{
    return c->has_signal_filter && (cairn_signal_has_arrived(SIGTERM) || cairn_signal_has_arrived(SIGUSR2));
}

static program_state refused(program *own)
{
    own->is_in_no_snapshot = cairn_tree_take_lone_front(own->tree);
    own->has_wrong_form = cairn_tree_has_wrong_form(own->tree);
    own->needs_own_mpi = cairn_tree_needs_own_mpi(own->tree);
    own->failure = (cairn_ending){.status = cairn_tree_refusal_status(own->tree)};
    (void)snprintf(own->failure.text, sizeof own->failure.text, "%s", cairn_tree_refusal(own->tree));
    return PROGRAM_FAILED;
}

static bool has_bypassed_front(companion *c)
{
    if (c->program.has_exited) {
        (void)cairn_streams_drain(c->streams, NULL); /* the next drain repeats an error */
    }
    return cairn_streams_show_bypass(c->streams);
}

static program_state judge(companion *c)
{
    program *const own = &c->program;
    int wait_status = 0;
    int signal = 0;

    own->has_exited = cairn_tree_has_ended(own->tree, &wait_status);
    const int exit_status = own->has_exited && WIFEXITED(wait_status) ? WEXITSTATUS(wait_status) : -1;
    /* As under mpirun, a rank lasts as long as its output. The report is final only after that. */
    const bool lingers = exit_status == 0 && program_has_writers(c);
    const cairn_relay_report report = cairn_relay_get_report(c->relay);

    if (cairn_tree_refusal(own->tree) != NULL) { /* at once: a script may ignore the exit status */
        return refused(own);
    }
    if (!native_is_on() && has_bypassed_front(c)) {
        own->needs_own_mpi = true;
        own->failure = (cairn_ending){.status = CAIRN_EXIT_USAGE, .text = CAIRN_BYPASS_MESSAGE};
        return PROGRAM_FAILED;
    }
    if (cairn_tree_has_library_failed(own->tree) && (own->has_exited || report.phase == CAIRN_RELAY_ABORTED)) {
        own->failure = (cairn_ending){.status = CAIRN_EXIT_FAILURE};
        (void)snprintf(own->failure.text, sizeof own->failure.text,
                       "Cairn's MPI library has failed in rank %u, and says why above: not restarted", c->rank);
        return PROGRAM_FAILED;
    }
    if (report.phase == CAIRN_RELAY_ABORTED) {
        return failed(c, report.abort_status,
                      report.has_erred ? "was ended by an error of MPI with status"
                                       : "called MPI_Abort with error code",
                      &report.abort_status);
    }
    if (has_lost_process(c, &report, exit_status, &signal) ||
        (report.phase == CAIRN_RELAY_DIED && has_missed_process(own, exit_status, &signal))) {
        return own->is_kill_own || crash_is_own_kill(c, signal) ? out_of_memory(c, &report) : killed_rank(c, signal);
    }
    if ((!own->has_exited || lingers) && task_is_overdue(c, &own->failure)) {
        return PROGRAM_FAILED;
    }
    if (!own->has_exited || lingers) {
        return lingers ? PROGRAM_LINGERS : PROGRAM_RUNS;
    }
    if (exit_status < 0 && crash_is_own_kill(c, WTERMSIG(wait_status))) {
        return out_of_memory(c, &report);
    }
    if (exit_status < 0 || may_have_obeyed(c)) {
        return killed_rank(c, exit_status < 0 ? WTERMSIG(wait_status) : SIGTERM);
    }
    if (!(is_outside_mpi(&report) && task_ends_alone(c, exit_status)) && exit_status > 0) {
        return failed(c, exit_status, "ended with exit status", &exit_status);
    }
    if (!is_outside_mpi(&report)) {
        return failed(c, CAIRN_EXIT_FAILURE, "exited without calling MPI_Finalize", NULL);
    }
    return done(&report);
}

/* How a command has ended is for the script to see, unless it was killed from outside. */
static program_state judge_script(companion *c)
{
    program *const own = &c->program;
    cairn_tree_death death;
    int wait_status = 0;

    own->has_exited = cairn_tree_has_ended(own->tree, &wait_status);
    const bool is_gone = cairn_tree_is_program_gone(own->tree, &wait_status);

    while ((is_gone || own->exited_at <= 0) && cairn_tree_take_death(own->tree, &death)) {
        if (is_from_outside(c, &death)) {
            return killed(own, death.is_by_cut ? SIGKILL : death.signal);
        }
    }
    if (cairn_tree_refusal(own->tree) != NULL) {
        return refused(own);
    }
    if (script_may_have_obeyed(c)) {
        return killed(own, cairn_signal_has_arrived(SIGTERM) ? SIGTERM : SIGUSR2);
    }
    if (!own->has_exited && !is_gone) {
        return PROGRAM_RUNS;
    }
    const int signal = WIFSIGNALED(wait_status) ? WTERMSIG(wait_status) : 0;
    const int exit_status = signal != 0 ? SIGNAL_STATUS + signal : WEXITSTATUS(wait_status);

    if (own->exited_at > 0 && cairn_tree_pid(own->tree) == 0 && !is_gone) { /* the keeper was killed */
        return killed(own, SIGKILL);
    }
    const bool is_of_pipe_or_limit = signal == SIGPIPE || signal == SIGXCPU || signal == SIGXFSZ;

    if (signal != 0 && !is_of_pipe_or_limit && own->exited_at <= 0 && !cairn_tree_has_sent(own->tree, signal) &&
        !crash_is_own_kill(c, signal)) {
        return killed(own, signal);
    }
    if (!own->has_exited) {
        return script_follow_leftovers(c, exit_status);
    }
    cairn_streams_watch(c->streams, NULL); /* no death counts from here on */
    if (script_end_leftovers(c)) {
        return PROGRAM_LINGERS;
    }
    if (exit_status == 0) {
        return PROGRAM_DONE_WITHOUT_MPI;
    }
    own->failure = (cairn_ending){.status = exit_status, .is_own = true};
    (void)snprintf(own->failure.text, sizeof own->failure.text, "the command ended with exit status %d", exit_status);
    return PROGRAM_FAILED;
}

program_state program_observe(companion *c)
{
    program *const own = &c->program;

    if (own->tree != NULL && (own->state == PROGRAM_RUNS || own->state == PROGRAM_LINGERS)) {
        own->state = c->is_script ? judge_script(c) : judge(c);
        connections_judge(c);
        if (risk_judge(c)) {
            own->state = killed(own, SIGKILL);
        }
    }
    return own->state;
}
