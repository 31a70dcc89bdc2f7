/* The environment through which the supervisor configures the ranks. */
#include "command/supervisor/launcher/launcher.h"

#include "command/scheduler/job.h"
#include "command/supervisor/launcher/openmpi/archive.h"
#include "command/supervisor/substitute.h"
#include "command/supervisor/waiter.h"
#include "foundation/base/clock_gaps.h"
#include "foundation/base/duration.h"
#include "foundation/base/parse.h"
#include "foundation/base/text.h"
#include "foundation/rundir/config.h"
#include "foundation/rundir/originals.h"
#include "foundation/rundir/paths.h"

#include <inttypes.h>
#include <math.h>
#include <signal.h>
#include <stdlib.h>
#include <unistd.h>

/* An option that was not given (NULL, or 0) leaves the user's variable in effect. */
static void pass_text(cairn_command *command, cairn_config variable, const char *value)
{
    if (value != NULL) {
        cairn_command_setenv(command, cairn_config_name(variable), "%s", value);
    }
}

static void pass_number(cairn_command *command, cairn_config variable, double value)
{
    if (value > 0) {
        cairn_command_setenv(command, cairn_config_name(variable), "%.15g", value);
    }
}

static void pass_options(const cairn_run_options *options, cairn_command *command)
{
    pass_text(command, CONFIG_DIR, options->dir);
    pass_text(command, CONFIG_INTERVAL, options->interval);
    pass_text(command, CONFIG_LOCAL, options->local);
    pass_text(command, CONFIG_FILES, options->files);
    pass_text(command, CONFIG_CLOCK, options->clock);
    pass_text(command, CONFIG_COPIES, options->copies);
    pass_text(command, CONFIG_WATCH, options->watch);
    pass_text(command, CONFIG_FINAL_FROM, options->final_from);
    pass_number(command, CONFIG_FINAL_SNAPSHOT, options->final_snapshot);
    pass_number(command, CONFIG_MTBF, options->mtbf);
    pass_number(command, CONFIG_KEEP, options->keep);
    pass_number(command, CONFIG_NO_COPY, options->no_copy);
    pass_text(command, CONFIG_INCREMENTAL, options->incremental);
    /* The supervisor times the waits of a transparent program itself. */
    pass_number(command, CONFIG_WAIT_TIMEOUT, options->kind.saves_processes ? 0 : options->wait_timeout);
    pass_number(command, CONFIG_TRACE, options->trace);
    pass_number(command, CONFIG_TRACE_SIZE, options->trace_size);
    pass_number(command, CONFIG_QUIET, options->quiet);
}

/* For variables that must agree with the launch: "" removes a value that the user has set. */
static void override(cairn_command *command, cairn_config variable, const char *value)
{
    if (value[0] != '\0') {
        pass_text(command, variable, value);
    } else {
        cairn_command_unsetenv(command, cairn_config_name(variable));
    }
}

static void override_number(cairn_command *command, cairn_config variable, double value)
{
    char text[32];

    (void)snprintf(text, sizeof text, "%g", value);
    override(command, variable, value > 0 ? text : "");
}

/* Passes on the orders of --kill that have not been carried out, timed from this launch. A script
 * is rank 0 until a step takes the orders from it (steps/child.c). */
static void set_kills(const cairn_launch_plan *plan, cairn_command *command)
{
    const bool is_for_steps = plan->options->kind.is_script && !plan->options->shows_no_launcher;
    char orders[CAIRN_KILLS_MAX * 48] = "";
    char path[CAIRN_PATH_BYTES];

    for (uint32_t i = 0; i < plan->options->kill_count && !is_for_steps; i++) {
        const cairn_kill_order *const order = &plan->options->kills[i];

        if (cairn_rundir_numbered(path, plan->options->dir, RUNDIR_KILLED, i, NULL) == CAIRN_OK &&
            access(path, F_OK) != 0) {
            (void)cairn_text_append(orders, sizeof orders, "%s%u:%u@%.3f%s", orders[0] != '\0' ? "," : "", i,
                                    order->rank, order->is_percent ? order->at : fmax(order->at - plan->elapsed, 0),
                                    order->is_percent ? "%" : "");
        }
    }
    override(command, CONFIG_KILL, orders);
}

/* Whether the ranks watch their own files. A rehearsal can do that for them only on its own host. */
static bool watches_files(const cairn_launch_plan *plan)
{
    return plan->options->kind.ranks_keep_journal ||
           (cairn_config_is_set(CONFIG_PLAN) && cairn_is_rehearsed(plan->options->dir) && !plan->traits->is_local);
}

static void describe_launch(const cairn_launch_plan *plan, cairn_command *command)
{
    char spares[16] = "";
    char lacks[16] = "";
    char step[16] = "";
    char gaps[CAIRN_CLOCK_GAPS_TEXT_BYTES];
    char tools[CAIRN_PATH_BYTES];

    if (plan->options->in_place) {
        (void)snprintf(spares, sizeof spares, "%u", plan->options->spares);
    }
    if (plan->options->kind.is_step) {
        (void)snprintf(step, sizeof step, "%u", plan->options->step);
    }
    /* Ranks elsewhere warn of what the supervisor has not. */
    if (plan->options->kind.has_journal && (!plan->traits->is_local || plan->options->container != NULL)) {
        (void)snprintf(lacks, sizeof lacks, "%u", plan->traits->host_lacks);
    }
    cairn_command_setenv(command, cairn_config_name(CONFIG_LAUNCH), "%u", plan->number);
    pass_text(command, CONFIG_RUN, plan->run_id);
    pass_number(command, CONFIG_RANKS, cairn_plan_ranks(plan));
    cairn_command_setenv(command, cairn_config_name(CONFIG_HANG_TIMEOUT), "%g", plan->options->hang_timeout);
    override(command, CONFIG_CLOCK_GAPS,
             plan->clock_gaps != NULL ? cairn_clock_gaps_format(gaps, plan->clock_gaps) : "");
    override(command, CONFIG_SHARE, cairn_modes_are_shared() ? "1" : "");
    override(command, CONFIG_SURVIVE, plan->options->survive ? "1" : "");
    override(command, CONFIG_IGNORE_CPU_FEATURES, plan->options->ignore_cpu_features ? "1" : "");
    override(command, CONFIG_SCRIPT, plan->options->kind.is_script ? "1" : "");
    override(command, CONFIG_BACKGROUND, cairn_waiter_has_begun() ? "1" : "");
    override(command, CONFIG_DETOUR, cairn_substitute_order());
    override(command, CONFIG_STEP, step);
    override(command, CONFIG_TASKS, plan->options->layout != NULL ? "1" : "");
    override(command, CONFIG_CLOSE_CONNECTIONS, plan->options->close_connections ? "1" : "");
    override(command, CONFIG_OWN_RESTART, plan->options->own_restart ? "1" : "");
    override(command, CONFIG_HOOK, plan->options->hook != NULL ? plan->options->hook : "");
    override_number(command, CONFIG_HOOK_TIMEOUT, plan->options->hook_timeout);
    override(command, CONFIG_SPARES, spares);
    override(command, CONFIG_HOST_LACKS, lacks);
    override(command, CONFIG_INPUT, plan->input->reference);
    override(command, CONFIG_UNDO_FILES, watches_files(plan) ? cairn_path_parent(tools, plan->program->companion) : "");
    override_number(command, CONFIG_PAST_COST, plan->past.cost);
    override_number(command, CONFIG_PAST_SECONDS, plan->past.seconds);
    override_number(command, CONFIG_PAST_FAILURES, plan->past.failures);
    set_kills(plan, command);
}

static void set_for_allocation(cairn_command *command)
{
    const cairn_scheduler *const system = cairn_scheduler_current();

    /* Do not wait for the previous launch, whose cores stay taken until a lost host responds. */
    if (system->variables[SCHEDULER_OVERLAP] != NULL) {
        cairn_command_default_env(command, system->variables[SCHEDULER_OVERLAP], "1");
    }
    cairn_scheduler_prepare_launcher(SCHEDULER_ANY_LAUNCHER, &command->environment);
}

/* By default, systemd stops a unit with SIGTERM to all of its processes. It names the first one. */
static bool is_systemd_service(const cairn_run_options *options)
{
    const char *const first = getenv("SYSTEMD_EXEC_PID");

    return first != NULL && cairn_leading_i64(first, -1) == (options->kind.is_step ? getppid() : getpid());
}

uint32_t cairn_launch_warning_signals(const cairn_run_options *options)
{
    if (options->allocation.nodes.count > 0) {
        return cairn_scheduler_current()->warning_signals;
    }
    return is_systemd_service(options) || cairn_config_is_set(CONFIG_TERM) ? 1U << SIGTERM : 0;
}

/* The system warns the ranks too. They use the grace period for a last snapshot. */
static void set_for_warnings(const cairn_launch_plan *plan, cairn_command *command)
{
    const bool is_set_by_user = plan->options->allocation.nodes.count == 0 && cairn_config_is_set(CONFIG_TERM);

    if (cairn_launch_warning_signals(plan->options) != 0 && !is_set_by_user) {
        const bool is_given = plan->options->grace >= 0;

        cairn_command_setenv(command, cairn_config_name(CONFIG_TERM), "%g",
                             is_given ? plan->options->grace : plan->options->base_grace);
        override(command, CONFIG_TERM_WAITS, is_given ? "" : "1");
    }
}

static void admit_preloading(cairn_command *command)
{
    static const char any_order[] = "verify_asan_link_order=0";
    const char *const sanitizer = getenv("ASAN_OPTIONS");

    /* A shared AddressSanitizer refuses to start after a preloaded library, which might hide
     * functions that it intercepts. Cairn's libraries define none of them. */
    if (sanitizer == NULL) {
        cairn_command_setenv(command, "ASAN_OPTIONS", "%s", any_order);
    } else if (strstr(sanitizer, any_order) == NULL) {
        cairn_command_setenv(command, "ASAN_OPTIONS", "%s:%s", any_order, sanitizer);
    }
}

/* A rank overwrites the number of its cut in place, so that begins as the longest one. */
static void describe_opens(const cairn_launch_plan *plan, cairn_command *command)
{
    char directory[CAIRN_PATH_BYTES] = "";
    char workdir[CAIRN_PATH_BYTES] = "";

    (void)cairn_rundir_of_run(directory, plan->options->dir, plan->run_id, RUNDIR_OPENS, NULL);
    (void)cairn_path_absolute(directory, directory, NULL);
    if (getcwd(workdir, sizeof workdir) == NULL) {
        return;
    }
    pass_text(command, CONFIG_OPENS, directory);
    pass_text(command, CONFIG_OPENS_BASE, workdir);
    cairn_command_setenv(command, cairn_config_name(CONFIG_OPENS_CUT), "%" PRIu64, UINT64_MAX);
}

void cairn_launch_environment(const cairn_launch_plan *plan, cairn_command *command)
{
    cairn_archive_environment(plan, command);
    pass_options(plan->options, command);
    describe_launch(plan, command);
    /* UCX would print its warnings among the job's results. From standard error they reach the log. */
    cairn_command_default_env(command, "UCX_LOG_FILE", "stderr");
    if (plan->options->allocation.nodes.count > 0) {
        set_for_allocation(command);
    }
    set_for_warnings(plan, command);
    if (plan->program->notes_opens) {
        describe_opens(plan, command);
    }
    if (plan->options->kind.saves_processes) {
        /* An unmodified program may compute for hours while other ranks wait for its message. */
        cairn_command_default_env(command, cairn_config_name(CONFIG_WAIT_TIMEOUT), "1e9");
    }
    if (plan->program->preload_list != NULL || plan->options->kind.saves_processes) {
        admit_preloading(command);
    }
}
