/* The carrier is the launcher that starts a step's companions: that of Cairn's own MPI, unless
 * `cairn run` has --launcher srun. It only puts each on its host. The rest is in the table of
 * tasks. */
#include "command/supervisor/translation/parts.h"

#include "command/supervisor/launcher/carrier.h"
#include "foundation/base/array.h"
#include "foundation/base/fail.h"
#include "foundation/base/text.h"
#include "foundation/os/cpu/cores.h"
#include "foundation/os/shell.h"
#include "foundation/rundir/config.h"
#include "foundation/scheduler/scheduler.h"

#include <unistd.h>

#define NAME_BYTES 256

/* ---------------------------------------------------------------- the environment */

/* The carrier's daemons and companions need all cores of the job, whatever its steps ask for. */
static bool is_for_survey(const char *variable)
{
    static const char *const prefixes[] = {"SLURM_EXACT=",         "SLURM_EXCLUSIVE=",          "SLURM_HINT=",
                                           "SLURM_CPUS_PER_TASK=", "SLURM_TRES_PER_TASK=",      "SRUN_",
                                           "SLURM_OVERLAP=",       "OMPI_MCA_mca_base_env_list"};
    const cairn_dialect *const dialects[] = {&cairn_dialect_mpirun, &cairn_dialect_srun, &cairn_dialect_hydra,
                                             &cairn_dialect_intel};
    bool is_found = false;

    for (size_t i = 0; i < CAIRN_COUNT_OF(prefixes); i++) {
        is_found = is_found || cairn_starts_with(variable, prefixes[i]);
    }
    for (size_t i = 0; i < CAIRN_COUNT_OF(dialects); i++) {
        is_found = is_found || cairn_dialect_places(dialects[i], variable);
        for (const cairn_option_variable *at = dialects[i]->variables; at->name != NULL; at++) {
            is_found = is_found || cairn_starts_with(variable, at->name);
        }
    }
    return is_found;
}

static bool is_supervisors(const char *variable)
{
    bool is_found = cairn_scheduler_is_of_job(variable) || cairn_starts_with(variable, "LD_PRELOAD=") ||
                    cairn_starts_with(variable, "TMPDIR=");

    for (cairn_config i = 0; i < CONFIG_COUNT; i++) {
        is_found = is_found || cairn_starts_with(variable, cairn_config_name(i));
    }
    return is_found;
}

static void put(const char *variable)
{
    char name[NAME_BYTES];
    const size_t length = strcspn(variable, "=");

    if (length < sizeof name && variable[length] == '=') {
        (void)snprintf(name, sizeof name, "%.*s", (int)length, variable);
        (void)(is_for_survey(variable) ? unsetenv(name) : setenv(name, variable + length + 1, 1));
    }
}

/* Whether the script's settings may be meant for an MPI like the companions'. srun tells nothing
 * about the program's. */
static bool is_for_own_mpi(const cairn_translation *t, const cairn_step_task *task)
{
    const uint32_t major = CAIRN_OPEN_MPI_MAJOR;

    return major > 0 && cairn_carrier.prefix == NULL &&
           (t->call.dialect->is_srun ||
            (t->call.dialect == &cairn_dialect_mpirun && translation_is_orte(task) == (major < 5)));
}

static bool is_export(const cairn_call_option *option)
{
    return strcmp(option->name + strspn(option->name, "-"), "x") == 0;
}

/* These choose a network in any MPI that knows them. Intel's libfabric has providers of its own. */
static bool is_for_network(const cairn_translation *t, const char *variable)
{
    static const char *const prefixes[] = {"UCX_", "PSM", "HCOLL_", "MPIR_CVAR_", "MPICH_", "OMPI_MCA_btl_tcp_if_"};
    bool is_found = cairn_starts_with(variable, "FI_") && t->call.dialect != &cairn_dialect_intel;

    for (size_t i = 0; i < CAIRN_COUNT_OF(prefixes); i++) {
        is_found = is_found || cairn_starts_with(variable, prefixes[i]);
    }
    return is_found;
}

/* The companions carry the program's messages, so they get the script's settings for the network,
 * and its libraries. The libraries and components of another MPI would keep them from starting. */
static void set_environment(cairn_translation *t, bool is_own_mpi)
{
    cairn_strings of_script = {0};
    cairn_strings all = {0};

    cairn_present_environment(&t->present, &t->request->environment, &of_script);
    for (char **at = environ; *at != NULL; at++) {
        cairn_strings_add(&all, "%s", *at);
    }
    for (size_t i = 0; i < t->present.variables.count; i++) {
        cairn_strings_add(&all, "%s", t->present.variables.items[i]);
    }
    const size_t own_count = all.count;

    for (size_t i = 0; i < of_script.count; i++) {
        if (!is_supervisors(of_script.items[i])) {
            cairn_strings_add(&all, "%s", of_script.items[i]);
        }
    }
    for (size_t i = 0; i < t->call.option_count; i++) {
        const cairn_call_option *const option = &t->call.options[i];
        const char *const value = option->values[1];

        if (option->row->role == OPTION_PARAMETER || option->row->role == OPTION_VARIABLE) {
            cairn_strings_add(&all, "%s%s%s%s", option->row->note, option->values[0], value != NULL ? "=" : "",
                              value != NULL ? value : "");
        } else if (option->row->role == OPTION_CARRIED && !is_own_mpi && is_export(option)) {
            cairn_strings_add(&all, "%s", option->values[0]);
        }
    }
    for (size_t i = 0; i < all.count; i++) {
        if (i < own_count || is_own_mpi || is_for_network(t, all.items[i])) {
            put(all.items[i]);
        }
    }
    /* The survey holds the step's memory, which overlapping steps share only since Slurm 22.05. */
    if (t->call.dialect->starts_job_step) {
        (void)unsetenv("SLURM_MEM_PER_CPU");
        (void)unsetenv("SLURM_MEM_PER_GPU");
        put("SLURM_MEM_PER_NODE=0");
    }
    t->texts.has_failed |= all.has_failed || of_script.has_failed;
    cairn_strings_free(&of_script);
    cairn_strings_free(&all);
}

/* Of the exported variables, only those of MPI's libraries matter to a companion. Of the options
 * for another MPI, it gets only the variables that choose the network. */
static bool is_carried(const cairn_translation *t, const cairn_call_option *option, bool is_own_mpi)
{
    if (!is_own_mpi) {
        return is_export(option) && is_for_network(t, option->values[0]);
    }
    static const char *const prefixes[] = {"LD_LIBRARY_PATH", "UCX_", "FI_", "PSM", "HCOLL_", "OMPI_MCA_", "OPAL_"};
    bool is_found = !is_export(option);

    for (size_t i = 0; i < CAIRN_COUNT_OF(prefixes); i++) {
        is_found = is_found || (cairn_starts_with(option->values[0], prefixes[i]) && !is_for_survey(option->values[0]));
    }
    return is_found;
}

static void set_arguments(cairn_translation *t, bool is_own_mpi, cairn_run_options *options)
{
    cairn_pack line = {0};

    cairn_pack_printf(&line, "%s", options->launcher_arguments != NULL ? options->launcher_arguments : "");
    for (size_t i = 0; options->launcher == &cairn_mpirun && i < t->call.option_count; i++) {
        const cairn_call_option *const option = &t->call.options[i];

        if (option->row->role == OPTION_CARRIED && is_carried(t, option, is_own_mpi)) {
            cairn_pack_u8(&line, ' ');
            cairn_shell_join(&line, CAIRN_ARGV(option->name, option->values[0]));
        }
    }
    cairn_strings_take(&t->texts, &line);
    options->launcher_arguments = t->texts.has_failed ? NULL : t->texts.items[t->texts.count - 1];
}

/* ---------------------------------------------------------------- the run */

/* The options of a script's run are meant for its large steps. */
static void fit_to_ranks(cairn_run_options *options)
{
    uint32_t kept = 0;

    for (uint32_t i = 0; i < options->kill_count; i++) {
        options->kills[kept] = options->kills[i];
        kept += options->kills[i].rank < options->ranks;
    }
    options->kill_count = kept;
    options->copies = options->ranks > 1 ? options->copies : NULL;
}

cairn_status translation_carry(cairn_translation *t, const cairn_step_task *tasks, uint32_t count,
                               cairn_run_options *options, cairn_error *error)
{
    const bool is_own_mpi = is_for_own_mpi(t, tasks);

    cairn_task_list(tasks, TASK_ARGUMENT, &t->job);
    set_environment(t, is_own_mpi);
    set_arguments(t, is_own_mpi, options);
    if (t->texts.has_failed || t->job.has_failed) {
        return cairn_fail(error, CAIRN_E_NOMEM, "no memory for the command of %u ranks", count);
    }
    if (is_own_mpi && t->call.dialect == &cairn_dialect_mpirun && t->survey.count > 0) {
        t->layout.mpirun = t->request->launcher;
        t->layout.mpirun_major = CAIRN_OPEN_MPI_MAJOR;
    }
    translation_set_streams(t, tasks, options);
    options->job = (const char *const *)t->job.items;
    options->program = NULL;
    options->ranks = count;
    options->cores = cairn_cpu_cores();
    options->layout = &t->layout;
    fit_to_ranks(options);
    return translation_set_hosts(t, tasks, options, error);
}
