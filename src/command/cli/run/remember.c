#include "command/cli/run/remember.h"

#include "command/cli/cli.h"
#include "command/supervisor/launcher/carrier.h"
#include "command/supervisor/launcher/program.h"
#include "foundation/base/array.h"
#include "foundation/base/parse.h"
#include "foundation/os/child.h"
#include "foundation/rundir/config.h"
#include "foundation/scheduler/scheduler.h"
#include "protocols/snapshot/interval.h"

#include <fnmatch.h>
#include <unistd.h>

static bool has_name(const char *item, const char *pattern)
{
    char name[64];
    const int length = snprintf(name, sizeof name, "%.*s", (int)strcspn(item, "="), item);

    return (size_t)length < sizeof name && fnmatch(pattern, name, 0) == 0;
}

static bool has_any_name(const char *item, const char *const *patterns)
{
    while (*patterns != NULL && !has_name(item, *patterns)) {
        patterns++;
    }
    return *patterns != NULL;
}

static bool is_alias(const cairn_usage_row *row, const cairn_usage_row *other)
{
    return row == other || (row->type != USAGE_UNTYPED && row->type == other->type && row->offset == other->offset);
}

const cairn_usage_row *run_find_option(const char *option)
{
    const cairn_usage_row *named = cairn_run_usage.rows;
    const cairn_usage_row *first = named;

    while (named->kind != USAGE_IS_END && (named->kind != USAGE_IS_OPTION || !has_name(option, named->name))) {
        named++;
    }
    while (!is_alias(first, named)) {
        first++;
    }
    return named->kind == USAGE_IS_END ? NULL : first;
}

bool run_is_one_time(const cairn_usage_row *row)
{
    return has_any_name(row->name, CAIRN_ARGV("dir", "start-over", "other-input", "new-lines", "all-lines", "force",
                                              "from", "from-finished", "kill", "quiet", "obey-stop", "take-over",
                                              "unless-done", "ignore-cpu-features", "verbose"));
}

bool run_is_search_path(const char *variable)
{
    return has_any_name(variable, CAIRN_ARGV("PATH", "LD_LIBRARY_PATH", "PYTHONPATH"));
}

bool run_is_remembered_variable(const char *variable)
{
    for (const cairn_usage_entry *setting = cairn_usage_environment; setting->name != NULL; setting++) {
        if (has_name(variable, setting->name)) {
            return !has_name(variable, cairn_config_name(CONFIG_DIR)) &&
                   !has_name(variable, cairn_config_name(CONFIG_END_TIME));
        }
    }
    return run_is_search_path(variable) ||
           has_any_name(variable, CAIRN_ARGV("*_NUM_THREADS", "OMP_DYNAMIC", "OMP_PLACES", "OMP_PROC_BIND",
                                             "OMP_SCHEDULE", "OMP_STACKSIZE", "OMP_WAIT_POLICY"));
}

static bool has_interval_without_local(const cairn_strings *given)
{
    const char *value = cairn_strings_find(given, "interval");
    cairn_intervals intervals;

    return value != nullptr && cairn_take_text(&value, "interval=") && cairn_intervals_parse(value, &intervals) &&
           intervals.local < 0;
}

bool run_keeps_option(const cairn_strings *given, const char *option)
{
    const cairn_usage_row *const row = run_find_option(option);
    char opposite[64];

    if (row == NULL || run_is_one_time(row) ||
        has_any_name(option, CAIRN_ARGV("processes", "hostfile", "launcher", "mpirun-args", "srun-args", "transparent",
                                        "script", "enclosed"))) {
        return false;
    }
    if (has_name(option, "local") && has_interval_without_local(given)) { /* the two need each other */
        return false;
    }
    const char *name = row->name;
    const bool is_negative = cairn_take_text(&name, "no-");

    (void)snprintf(opposite, sizeof opposite, "%s%s", is_negative ? "" : "no-", name);
    return cairn_strings_find(given, option) == NULL && cairn_strings_find(given, opposite) == NULL;
}

/* A text of NULL leaves the field NULL. */
static bool copy_text(char **field, const char *text)
{
    *field = text != NULL ? strdup(text) : NULL;
    return text == NULL || *field != NULL;
}

static void describe_options(const run_settings *settings, cairn_strings *options)
{
    char path[CAIRN_PATH_BYTES];

    for (size_t i = 0; i < settings->given.count; i++) {
        const char *const option = settings->given.items[i];
        const cairn_usage_row *const row = run_find_option(option);

        if (row == NULL || run_is_one_time(row)) {
            continue;
        }
        cairn_strings_remove(options, option);
        if (has_name(option, "hostfile") && cairn_path_absolute(path, settings->run.hostfile, NULL) == CAIRN_OK) {
            cairn_strings_add(options, "%s=%s", row->name, path);
        } else if (has_name(option, "hook")) {
            cairn_strings_add(options, "%s=%s", row->name, settings->run.hook);
        } else {
            cairn_strings_add(options, "%s", option);
        }
    }
}

static bool describe_program(const cairn_run_options *options, cairn_invocation *invocation)
{
    char path[CAIRN_PATH_BYTES];
    char absolute[CAIRN_PATH_BYTES];

    if (options->program != NULL) {
        return copy_text(&invocation->program, options->program);
    }
    return strchr(options->job[0], '/') != NULL || !cairn_find_in_path(options->job[0], path) ||
           cairn_path_absolute(absolute, path, NULL) != CAIRN_OK || copy_text(&invocation->program, absolute);
}

/* The options have no allocation if they have a hostfile. */
static bool describe_allocation(cairn_invocation *invocation)
{
    cairn_allocation allocation;
    const bool has_nodes = cairn_allocation_read(&allocation, NULL) == CAIRN_OK && allocation.nodes.count > 0;

    invocation->slurm_tasks = allocation.ranks;
    cairn_allocation_free(&allocation);
    if (!has_nodes) {
        return true;
    }
    invocation->slurm_cpus_per_task = cairn_scheduler_number(SCHEDULER_CPUS_PER_TASK);
    return copy_text(&invocation->slurm_job, cairn_scheduler_getenv(SCHEDULER_JOB_ID)) &&
           copy_text(&invocation->slurm_nodes, cairn_scheduler_allocation_name());
}

bool run_describe(const run_settings *settings, cairn_invocation *invocation)
{
    *invocation =
        (cairn_invocation){.ranks = settings->run.ranks, .workdir = getcwd(NULL, 0), .in_front = settings->is_in_front};
    describe_options(settings, &invocation->options);
    for (size_t i = 0; i == 0 || settings->run.job[i] != NULL; i++) { /* it is never empty */
        cairn_strings_add(&invocation->job, "%s", settings->run.job[i]);
    }
    for (char **variable = environ; variable != NULL && *variable != NULL; variable++) {
        if (strchr(*variable, '=') != NULL && run_is_remembered_variable(*variable)) {
            cairn_strings_add(&invocation->environment, "%s", *variable);
        }
    }
    return invocation->workdir != NULL && describe_program(&settings->run, invocation) &&
           describe_allocation(invocation) &&
           copy_text(&invocation->carrier, cairn_carrier.is_mpich ? cairn_carrier.family : NULL);
}
