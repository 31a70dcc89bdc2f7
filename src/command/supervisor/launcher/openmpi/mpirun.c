/* Open MPI's mpirun as the launcher. Whatever the user has set, in --mpirun-args or in the
 * environment, takes precedence over what is chosen here. */
#include "command/supervisor/launcher/inspect.h"
#include "command/supervisor/launcher/layout.h"
#include "command/supervisor/launcher/openmpi/archive.h"
#include "command/supervisor/launcher/openmpi/light_start.h"
#include "command/supervisor/launcher/openmpi/no_sigterm.h"
#include "command/supervisor/launcher/openmpi/versions.h"
#include "foundation/base/array.h"
#include "foundation/base/parse.h"
#include "foundation/os/dir.h"
#include "foundation/rundir/config.h"
#include "foundation/rundir/paths.h"
#include "foundation/scheduler/scheduler.h"

#include <strings.h>
#include <unistd.h>

#define VARIABLE_BYTES  128
#define DEFAULT_WIDTH   64U   /* of the tree of daemons */
#define WIDTH           512U  /* mpirun needs a descriptor for each, and often has only 1,024 */
#define VERSION_SECONDS 120.0 /* the first start from a busy shared file system is slow */

static bool is_in_environment(const cairn_launcher_traits *traits, const char *prefix, const char *parameter)
{
    char variable[VARIABLE_BYTES];

    (void)snprintf(variable, sizeof variable, "%s%s", prefix, parameter);
    return getenv(variable) != NULL && !cairn_archive_withholds(traits, variable);
}

static bool is_in_arguments(const cairn_run_options *options, const char *text)
{
    return options->launcher_arguments != NULL && strstr(options->launcher_arguments, text) != NULL;
}

/* Whether the user has set this parameter or option. */
static bool is_set(const cairn_run_options *options, const cairn_launcher_traits *traits, const char *name)
{
    return is_in_environment(traits, "OMPI_MCA_", name) ||
           is_in_environment(traits, traits->openmpi->launcher_prefix, name) || is_in_arguments(options, name);
}

/* ---------------------------------------------------------------- probing */

/* Returns the first line of `mpirun --version`, which the caller frees, or NULL. */
static char *read_version(const char *path, cairn_error *error)
{
    const cairn_child mpirun = {.program = path, .argv = CAIRN_ARGV("mpirun", "--version")};
    char *output = NULL;

    if (cairn_child_run(&mpirun, true, VERSION_SECONDS, &output, error) >= 0) {
        const char *const own = strstr(output, "(Open MPI) "); /* a wrapper may print more */

        output[own != NULL ? (size_t)(own - output) + strcspn(own, "\n") : strcspn(output, "\n")] = '\0';
    }
    return output;
}

static bool is_same_file(const char *path, const char *other)
{
    char real[2][CAIRN_PATH_BYTES];

    return realpath(path, real[0]) != NULL && realpath(other, real[1]) != NULL && strcmp(real[0], real[1]) == 0;
}

/* Finds the mpirun of the libmpi that the companion loads, which is in PREFIX/lib or a directory
 * below that. Returns its version as read_version does, or NULL if it is the file `in_path`. On
 * Debian, mpirun itself may be MPICH's. */
static char *find_companions_mpirun(const cairn_program *program, const char *in_path, char path[CAIRN_PATH_BYTES])
{
    static const char *const places[] = {"../bin/mpirun", "../../bin/mpirun", "../../bin/mpirun.openmpi"};
    const cairn_inspection found = cairn_inspect_mpi(program->companion);
    char directory[CAIRN_PATH_BYTES];
    char place[CAIRN_PATH_BYTES];

    for (size_t i = 0; found.uses_mpi && i < CAIRN_COUNT_OF(places); i++) {
        (void)cairn_path_join(place, cairn_path_parent(directory, found.mpi_path), places[i]);
        if (!cairn_find_in_path(place, path)) {
            continue;
        }
        if (in_path != NULL && is_same_file(path, in_path)) {
            return NULL;
        }
        char *const version = read_version(path, NULL);
        if (version != NULL && cairn_openmpi_of_version(version) != NULL) {
            return version;
        }
        free(version);
    }
    return NULL;
}

/* The companions need the mpirun of their own Open MPI. The one in PATH is kept if it has that
 * version, since it may be the site's wrapper. If a survey has just run it, and no other one
 * competes with it, it need not be asked for its version. */
static cairn_status find_mpirun(const cairn_program *program, const cairn_layout *layout, cairn_launcher_traits *traits,
                                cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    char own_path[CAIRN_PATH_BYTES];
    const bool is_in_path = cairn_find_in_path("mpirun", path);
    const bool is_surveyed =
        is_in_path && layout != NULL && layout->mpirun != NULL && is_same_file(path, layout->mpirun);
    char *version = is_in_path && !is_surveyed ? read_version(path, error) : NULL;
    const bool is_open_mpi = is_surveyed || (version != NULL && cairn_openmpi_of_version(version) != NULL);
    char *const own = program->kind == CAIRN_PROGRAM_TRANSPARENT
                          ? find_companions_mpirun(program, is_open_mpi ? path : NULL, own_path)
                          : NULL;
    cairn_status status = CAIRN_OK;

    if (is_surveyed && own == NULL) {
        traits->openmpi = cairn_openmpi_of_major(layout->mpirun_major);
        return CAIRN_OK;
    }
    if (is_surveyed) {
        version = read_version(path, error);
    }
    if (own != NULL && (version == NULL || strstr(version, own) == NULL)) {
        traits->openmpi = cairn_openmpi_of_version(own);
        memcpy(traits->path, own_path, sizeof own_path);
    } else if (version == NULL) {
        status = is_in_path ? error->status
                            : cairn_fail(error, CAIRN_E_NOT_FOUND, "mpirun (of Open MPI): not found in PATH");
    } else if ((traits->openmpi = cairn_openmpi_of_version(version)) == NULL) {
        status = cairn_fail(error, CAIRN_E_INVALID,
                            "the mpirun in PATH is not Open MPI's: `mpirun --version` prints: %s", version);
    }
    free(version);
    free(own);
    return status;
}

static cairn_status find_archives_mpirun(cairn_launcher_traits *traits, cairn_error *error)
{
    char *const version = read_version(cairn_path_join(traits->path, traits->own_mpi, "bin/mpirun"), error);

    if (version != NULL && (traits->openmpi = cairn_openmpi_of_version(version)) == NULL) {
        (void)cairn_fail(error, CAIRN_E_INVALID, "%s does not work: %s", traits->path, version);
    }
    free(version);
    return traits->openmpi != NULL ? CAIRN_OK : error->status;
}

static cairn_status probe(const cairn_run_options *options, const cairn_program *program, cairn_launcher_traits *traits,
                          cairn_error *error)
{
    *traits = (cairn_launcher_traits){0};
    cairn_status status = cairn_archive_probe(program, traits, error);

    if (status == CAIRN_OK) {
        status = traits->own_mpi[0] != '\0' ? find_archives_mpirun(traits, error)
                                            : find_mpirun(program, options->layout, traits, error);
    }
    const cairn_openmpi *const openmpi = traits->openmpi;

    if (openmpi == NULL) {
        return status;
    }
    const bool has_other_hosts = is_in_arguments(options, "host") ||
                                 is_in_environment(traits, openmpi->launcher_prefix, openmpi->default_hostfile);

    traits->is_local = options->hostfile == NULL && !cairn_in_batch_job() && !has_other_hosts;
    /* In a batch job the order is the allocation's, which a user's hostfile need not have. */
    traits->follows_hostfile = !has_other_hosts && (options->hostfile == NULL || !cairn_in_batch_job()) &&
                               (options->layout == NULL || options->layout->is_in_order);
    /* When Slurm ends a job it sends SIGTERM to all processes at once, and SIGKILL after KillWait.
     * The ranks need mpirun and its daemons for a last snapshot in between. */
    const bool gets_sigterm = (cairn_launch_warning_signals(options) & 1U << SIGTERM) != 0;
    traits->blocks_sigterm = gets_sigterm && cairn_no_sigterm_prefix(traits->no_sigterm);
    /* A user who sets the verbosity may have turned the reports off. */
    traits->reports_rank_ends = !is_set(options, traits, openmpi->end_reports);
    return CAIRN_OK;
}

/* ---------------------------------------------------------------- the command */

typedef struct builder {
    const cairn_launch_plan *plan;
    const cairn_openmpi *openmpi;
    cairn_command *command;
} builder;

static bool user_sets(const builder *b, const char *name)
{
    return is_set(b->plan->options, b->plan->traits, name);
}

/* Adds the arguments unless `keyword` is NULL or shows that the user has made this choice. */
static void add_default(const builder *b, const char *keyword, const char *const *arguments)
{
    if (keyword != NULL && !user_sets(b, keyword)) {
        cairn_command_add(b->command, arguments);
    }
}

static void add_rank_parameter(const builder *b, const char *name, const char *value)
{
    add_default(b, name, CAIRN_ARGV("--mca", name, value));
}

static void add_launcher_parameter(const builder *b, const char *name, const char *value)
{
    add_default(b, name, CAIRN_ARGV(b->openmpi->launcher_option, name, value));
}

/* Whether OpenMP pins each thread. In ranks that are not bound, it picks the same cores. */
static bool pins_threads(void)
{
    const char *const bind = getenv("OMP_PROC_BIND");

    return bind != NULL ? strcasecmp(bind, "false") != 0
                        : getenv("OMP_PLACES") != NULL || getenv("KMP_AFFINITY") != NULL;
}

/* Whether the user has asked the batch system for several cores for each rank, of which mpirun would
 * give one, and the ranks can share those of a host. */
static bool has_cores_from_job(const cairn_launch_plan *plan)
{
    const cairn_run_options *const options = plan->options;

    return options->allocation.nodes.count > 0 && cairn_scheduler_number(SCHEDULER_CPUS_PER_TASK) > 1 &&
           (!pins_threads() || options->ranks <= plan->placement.hosts.count);
}

/* mpirun binds each of up to two ranks to a core, each of more to a socket or NUMA node, and none
 * if they exceed the slots. That is left to it, except in the cases below. */
static void add_binding(const builder *b)
{
    static const char *const keywords[] = {"bind-to",  "cpus-per-", "cpu-set", "cpu-list",
                                           "rankfile", "pe=",       "PE=",     "hwthread"};
    const cairn_launch_plan *const plan = b->plan;
    const uint32_t ranks = plan->options->ranks;
    const uint32_t launched = cairn_plan_ranks(plan);
    const char *policy = NULL;

    for (size_t i = 0; i < CAIRN_COUNT_OF(keywords); i++) {
        if (user_sets(b, keywords[i])) {
            return;
        }
    }
    if (plan->program->is_bundled || has_cores_from_job(plan)) {
        /* Cairn's own jobs pin no threads, and `cairn serve` runs several at once. */
        policy = launched <= 2 || launched < 2 * plan->placement.hosts.count ? "none" : NULL;
    } else if (ranks == 1 && plan->program->may_be_serial) {
        /* Without Cairn it would run without mpirun, and its threads and children on all cores. */
        policy = "none";
    } else if (ranks <= 2 && launched > 2 && ranks <= plan->placement.slots &&
               (launched <= plan->placement.slots || pins_threads())) {
        /* mpirun would count the spares. A spare without a core of its own is bound only if need
         * be, since it may share that core with a rank for the rest of the launch. */
        policy = b->openmpi->bind_to_core;
    }
    if (policy != NULL) {
        add_default(b, b->openmpi->binding_policy, CAIRN_ARGV("--bind-to", policy));
    }
}

static void add_placement(const builder *b)
{
    const cairn_launch_plan *const plan = b->plan;

    if (plan->placement.hostfile[0] != '\0') {
        cairn_command_add(b->command, CAIRN_ARGV("--hostfile", plan->placement.hostfile));
    }
    if (cairn_plan_ranks(plan) > plan->placement.slots && !user_sets(b, "oversubscribe")) {
        add_default(b, b->openmpi->oversubscribe[0], b->openmpi->oversubscribe);
    }
    add_binding(b);
}

/* The ranks of a step have their hosts already, and bind themselves. */
static void add_layout(const builder *b)
{
    char path[CAIRN_PATH_BYTES];

    (void)cairn_rundir_path(path, b->plan->options->dir, RUNDIR_HOSTS_BY_RANK, NULL);
    cairn_command_add(b->command, b->plan->traits->is_local
                                      ? b->openmpi->oversubscribe
                                      : CAIRN_ARGV("--hostfile", path, "--map-by", "seq:OVERSUBSCRIBE"));
    cairn_command_add(b->command, CAIRN_ARGV("--bind-to", "none"));
}

static bool has_devices(const char *path)
{
    cairn_dir dir = cairn_dir_open(path);
    const bool found = cairn_dir_next(&dir);

    cairn_dir_close(&dir);
    return found;
}

/* Whether Open MPI's own transports carry the messages, as opposed to UCX or libfabric. Those two
 * tolerate a failed rank without ULFM, which would replace them with TCP. */
static bool uses_ob1(const builder *b)
{
    const char *const chosen = getenv("OMPI_MCA_pml");

    if (user_sets(b, "pml") || user_sets(b, "mtl")) {
        return is_in_arguments(b->plan->options, "pml ob1") || (chosen != NULL && strcmp(chosen, "ob1") == 0);
    }
    return !has_devices("/sys/class/infiniband") && !has_devices("/sys/class/cxi");
}

static void add_failure_tolerance(const builder *b)
{
    const cairn_openmpi *const openmpi = b->openmpi;

    add_default(b, openmpi->recovery_keyword, openmpi->recovery);
    add_launcher_parameter(b, openmpi->end_reports, openmpi->end_reports_level);
    if (!b->plan->traits->is_local) {
        add_default(b, openmpi->attach_daemons, CAIRN_ARGV(openmpi->attach_daemons));
        if (openmpi->ulfm != NULL && !user_sets(b, "with-ft") && uses_ob1(b)) {
            add_rank_parameter(b, openmpi->ulfm, "1");
        }
    }
}

static void add_one_host(const builder *b, const cairn_scratch *scratch)
{
    const cairn_openmpi *const openmpi = b->openmpi;

    /* Searching for networks takes 0.2 s of the 0.3 s that mpirun needs to start. */
    if (!user_sets(b, "pml") && !user_sets(b, "btl") && !user_sets(b, "mtl")) {
        add_rank_parameter(b, "pml", "ob1");
        add_rank_parameter(b, "btl", openmpi->local_btl);
        add_rank_parameter(b, "btl_tcp_if_include", "lo"); /* reaches what the program spawns */
        cairn_openmpi_start_lightly(b->plan, b->command);
    }
    /* The default starter fails where ssh is missing, although it would not use it. */
    if (openmpi->local_plm != NULL) {
        add_launcher_parameter(b, "plm", openmpi->local_plm);
    }
    if (scratch->session.lock >= 0) {
        add_launcher_parameter(b, openmpi->session_directory, scratch->session.path);
    }
    if (scratch->shared_memory.lock >= 0) {
        add_rank_parameter(b, openmpi->shared_memory_directory, scratch->shared_memory.path);
    }
}

/* mpirun watches only the daemons that it starts itself. It takes the loss of another for a failed
 * start, and names no host. A lost daemon also takes along those that it has started. */
static void widen_tree(const builder *b)
{
    const cairn_openmpi *const openmpi = b->openmpi;
    const uint32_t hosts = b->plan->placement.hosts.count;
    const bool attaches = openmpi->attach_daemons != NULL && cairn_run_tolerates_failures(b->plan->options);
    char number[16];

    /* A remote shell lasts as long as its daemon, so the user's limit may not allow a wider tree.
     * Version 5 also accepts the names of version 4. */
    if (hosts <= DEFAULT_WIDTH || user_sets(b, openmpi->shells_at_once) || user_sets(b, "plm_rsh_num_concurrent")) {
        return;
    }
    if (!user_sets(b, "routed_radix")) {
        (void)snprintf(number, sizeof number, "%u", WIDTH);
        add_launcher_parameter(b, openmpi->tree_width, number);
    }
    /* mpirun refuses to attach more daemons than this, whatever the tree. */
    (void)snprintf(number, sizeof number, "%u", attaches && hosts > WIDTH ? hosts : WIDTH);
    add_launcher_parameter(b, openmpi->shells_at_once, number);
}

static void add_several_hosts(const builder *b)
{
    char session[CAIRN_PATH_BYTES];

    if (b->plan->options->kind.is_part) {
        add_launcher_parameter(b, b->openmpi->session_directory, cairn_scratch_of_user(session));
    }
    widen_tree(b);
    /* A host that is cut off is noticed after 20 s of silence instead of 480 s. */
    add_launcher_parameter(b, "oob_tcp_keepalive_time", "10");
    add_launcher_parameter(b, "oob_tcp_keepalive_intvl", "2");
    add_launcher_parameter(b, "oob_tcp_keepalive_probes", "5");
    /* mpirun ends the job when the ssh of a daemon is killed. Another remote shell may be there to
     * keep the daemons under the batch system's control, which they must not leave. */
    if (b->plan->traits->blocks_sigterm && cairn_scheduler_current()->signals_ssh &&
        !user_sets(b, b->openmpi->remote_shell)) {
        add_launcher_parameter(b, b->openmpi->no_tree, "1");
    }
    add_default(b, "UCX_LOG_FILE", CAIRN_ARGV("-x", "UCX_LOG_FILE"));
    for (cairn_config variable = 0; variable < CONFIG_COUNT; variable++) {
        if (cairn_config_is_forwarded(variable) && cairn_command_has_env(b->command, cairn_config_name(variable))) {
            cairn_command_add(b->command, CAIRN_ARGV("-x", cairn_config_name(variable)));
        }
    }
}

static void set_environment(const builder *b)
{
    const cairn_launcher_traits *const traits = b->plan->traits;
    const cairn_openmpi *const openmpi = b->openmpi;
    char variable[VARIABLE_BYTES];

    (void)snprintf(variable, sizeof variable, "%s%s", openmpi->launcher_prefix, openmpi->launch_agent);
    if (traits->own_mpi[0] != '\0' && !user_sets(b, openmpi->launch_agent)) {
        cairn_command_setenv(b->command, variable, "%s %s/bin/prted",
                             traits->blocks_sigterm ? traits->no_sigterm : "env", traits->own_mpi);
    } else if (traits->blocks_sigterm && !user_sets(b, openmpi->launch_agent)) {
        cairn_command_setenv(b->command, variable, "%s %s", traits->no_sigterm, openmpi->daemon);
    }
    if (b->plan->options->allocation.nodes.count > 0) {
        cairn_scheduler_prepare_launcher(SCHEDULER_OPEN_MPI, &b->command->environment);
    }
}

static void build(const cairn_launch_plan *plan, const cairn_scratch *scratch, cairn_command *command)
{
    const cairn_openmpi *const openmpi = plan->traits->openmpi;
    const builder b = {plan, openmpi, command};

    set_environment(&b);
    if (geteuid() == 0) {
        cairn_command_add(command, CAIRN_ARGV("--allow-run-as-root"));
    }
    cairn_command_add(command, CAIRN_ARGV("-n"));
    cairn_strings_add(&command->arguments, "%u", cairn_plan_ranks(plan));
    (plan->options->layout != NULL ? add_layout : add_placement)(&b);
    add_default(&b, openmpi->raw_output[0], openmpi->raw_output);
    /* The ranks of a failed job have nothing to clean up, but get 2 s for it by default. */
    add_launcher_parameter(&b, openmpi->kill_timeout, "0");
    /* A daemon that forks from threads can miss the exit of a rank, and then never ends: the main
     * thread discards the status of a child whose pid is not recorded yet. A higher
     * odls_base_cutoff would not suffice, since PRRTE's remote daemons always use threads. */
    add_launcher_parameter(&b, "odls_base_max_threads", "0");
    if (cairn_run_tolerates_failures(plan->options)) {
        add_failure_tolerance(&b);
    }
    if (plan->program->preload_list != NULL) { /* -x sets a variable for the ranks, and not for mpirun */
        cairn_command_add(command, CAIRN_ARGV("-x"));
        cairn_strings_add(&command->arguments, "LD_PRELOAD=%s", plan->program->preload_list);
    }
    if (plan->program->preload_list != NULL || plan->options->kind.saves_processes) {
        add_default(&b, "ASAN_OPTIONS", CAIRN_ARGV("-x", "ASAN_OPTIONS"));
    }
    if (plan->traits->is_local) {
        add_one_host(&b, scratch);
    } else {
        add_several_hosts(&b);
    }
}

static void reach(const cairn_launch_plan *plan, cairn_command *command)
{
    cairn_archive_environment(plan, command);
    set_environment(&(builder){plan, plan->traits->openmpi, command});
    cairn_command_add(command, geteuid() == 0 ? CAIRN_ARGV("--allow-run-as-root", "--host") : CAIRN_ARGV("--host"));
}

const cairn_launcher cairn_mpirun = {
    .name = "mpirun",
    .passes_few_variables = true,
    .names_lost_hosts = true,
    .one_per_host = "--map-by node",
    .probe = probe,
    .build = build,
    .reach = reach,
};
