/* The command line of mpirun or srun for one launch. */
#include "base/pack.h"
#include "os/durable.h"
#include "os/paste.h"
#include "rundir/environment.h"
#include "supervisor/run.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* Besides the job's own, those of --mpirun-args or --srun-args, and two for each variable. */
#define ARGUMENTS_MAX 96

static void add(cairn_run_arguments *list, const char *item)
{
    list->items[list->count++] = (char *)(uintptr_t)item; /* execvp changes nothing */
}

static void add_all(cairn_run_arguments *list, const char *const *items)
{
    for (; *items != NULL; items++) {
        add(list, *items);
    }
}

/* option: the one of mpirun that takes this parameter. */
static void add_mca(cairn_run_arguments *list, const cairn_run *run, const char *option, const char *name,
                    const char *value)
{
    if (!cairn_run_is_chosen(run, name)) {
        add(list, option);
        add(list, name);
        add(list, value);
    }
}

/* On one host mpirun needs not look for networks, which takes most of its start (0.2 s of 0.3 s); and its files go
 * where we can remove them, since a killed mpirun leaves its shared memory behind. */
static void add_local(cairn_run_arguments *list, const cairn_run *run)
{
    const cairn_run_dialect *dialect = run->dialect;

    if (!cairn_run_is_chosen(run, "pml") && !cairn_run_is_chosen(run, "btl") && !cairn_run_is_chosen(run, "mtl")) {
        add_mca(list, run, "--mca", "pml", "ob1");
        add_mca(list, run, "--mca", "btl", dialect->btl);
        add_mca(list, run, "--mca", "btl_tcp_if_include", "lo"); /* to ranks that are spawned later */
    }
    /* Its default gives up where there is no ssh, even if none is needed. */
    if (dialect->local_starter != NULL) {
        add_mca(list, run, dialect->launcher_mca, "plm", dialect->local_starter);
    }
    if (run->tmp.path[0] != '\0') {
        add_mca(list, run, dialect->launcher_mca, dialect->folder, run->tmp.path);
    }
    if (run->shm.path[0] != '\0') {
        add_mca(list, run, "--mca", dialect->shared_folder, run->shm.path);
    }
}

static uint32_t hosts_in(const char *hostfile)
{
    char *names = hostfile == NULL ? NULL : cairn_run_hosts_text(hostfile);
    uint32_t count = 1;

    for (const char *at = names; at != NULL && (at = strchr(at, ',')) != NULL; at++) {
        count++;
    }
    free(names);
    return count;
}

/* Up to two ranks mpirun binds each to one core, and more each to a socket or less. With a rank go
 * its threads, the job's and those that write snapshots: where a host has one or two for itself,
 * they may use all of it. */
static void add_binding(cairn_run_arguments *list, const cairn_run *run, const char *hostfile)
{
    static const char *const said[] = {"bind-to", "cpus-per-", "cpu-set", "cpu-list", "rankfile", "pe=", "PE="};
    uint32_t ranks = cairn_run_ranks(run);

    for (size_t i = 0; i < sizeof said / sizeof said[0]; i++) {
        if (cairn_run_is_chosen(run, said[i])) {
            return;
        }
    }
    if (!cairn_run_is_chosen(run, run->dialect->binding) && (ranks <= 2 || ranks < 2 * hosts_in(hostfile))) {
        add(list, "--bind-to");
        add(list, "none");
    }
}

static const char *const forwarded[] = {CAIRN_ENV_RANKS,
                                        CAIRN_ENV_DIR,
                                        CAIRN_ENV_RUN,
                                        CAIRN_ENV_LAUNCH,
                                        CAIRN_ENV_REASON,
                                        CAIRN_ENV_INTERVAL,
                                        CAIRN_ENV_MTBF,
                                        CAIRN_ENV_KEEP,
                                        CAIRN_ENV_CLOCK,
                                        CAIRN_ENV_WAIT_TIMEOUT,
                                        CAIRN_ENV_KILL,
                                        CAIRN_ENV_SURVIVE,
                                        CAIRN_ENV_LOST_AFTER,
                                        CAIRN_ENV_SPARES,
                                        CAIRN_ENV_ANCHOR,
                                        CAIRN_ENV_SPAWNS,
                                        CAIRN_ENV_ACCEPTORS,
                                        CAIRN_ENV_ELECTION,
                                        CAIRN_ENV_LEASES,
                                        CAIRN_ENV_LOG_SEGMENT,
                                        CAIRN_ENV_TERM,
                                        CAIRN_ENV_COPIES,
                                        CAIRN_ENV_LOCAL,
                                        CAIRN_ENV_QUIET,
                                        CAIRN_ENV_TRACE,
                                        CAIRN_ENV_TRACE_SIZE,
                                        CAIRN_ENV_CHECK,
                                        CAIRN_ENV_WATCH,
                                        CAIRN_ENV_KILL_WAITS,
                                        CAIRN_ENV_INPUT,
                                        CAIRN_ENV_RECORD,
                                        CAIRN_ENV_SHIP,
                                        CAIRN_ENV_IMAGE_AFTER,
                                        CAIRN_ENV_SHARED_MEMORY,
                                        CAIRN_ENV_LIVENESS_PORTS,
                                        CAIRN_ENV_LIVENESS_INTERFACE};

static void add_mpirun(cairn_run_arguments *list, cairn_run *run, const char *hostfile)
{
    const cairn_run_options *options = &run->options;

    add(list, "mpirun");
    if (geteuid() == 0) {
        add(list, "--allow-run-as-root");
    }
    add(list, "-n");
    add(list, list->count_text);
    if (hostfile != NULL) {
        add(list, "--hostfile");
        add(list, hostfile);
    }
    if ((options->in_place || cairn_run_ranks(run) > cairn_run_slots(options, hostfile)) &&
        !cairn_run_is_chosen(run, "oversubscribe") && !cairn_run_is_chosen(run, run->dialect->oversubscribe[0])) {
        add_all(list, run->dialect->oversubscribe);
    }
    if (run->dialect->output[0] != NULL && !cairn_run_is_chosen(run, run->dialect->output[0])) {
        add_all(list, run->dialect->output);
    }
    /* Ranks of a job that failed have nothing to clean up: by default mpirun gives them 2 s for it. */
    if (run->dialect->kill_time != NULL) {
        add_mca(list, run, run->dialect->launcher_mca, run->dialect->kill_time, "0");
    }
    if (cairn_run_outlives(options) && !cairn_run_is_chosen(run, run->dialect->recovery_name)) {
        add_all(list, run->dialect->recovery);
    }
    if (cairn_run_outlives(options) && run->dialect->tells_ends[0] != NULL) {
        add_mca(list, run, run->dialect->launcher_mca, run->dialect->tells_ends[0], run->dialect->tells_ends[1]);
        if (run->dialect->hears_hosts != NULL && !cairn_run_is_local(run) &&
            !cairn_run_is_chosen(run, run->dialect->hears_hosts)) {
            add(list, run->dialect->hears_hosts);
        }
    }
    add_binding(list, run, hostfile);
    if (list->preload != NULL) { /* for the ranks alone */
        add(list, "-x");
        add(list, list->preload);
        if (!cairn_run_is_chosen(run, "ASAN_OPTIONS")) { /* see cairn_run_layer_environment */
            add(list, "-x");
            add(list, "ASAN_OPTIONS");
        }
    }
    if (cairn_run_is_local(run)) {
        add_local(list, run);
        return;
    }
    /* A host that was cut off is noticed within 20 s of silence, not 480 s. */
    add_mca(list, run, run->dialect->launcher_mca, "oob_tcp_keepalive_time", "10");
    add_mca(list, run, run->dialect->launcher_mca, "oob_tcp_keepalive_intvl", "2");
    add_mca(list, run, run->dialect->launcher_mca, "oob_tcp_keepalive_probes", "5");
    for (size_t i = 0; i < sizeof forwarded / sizeof forwarded[0]; i++) {
        if (getenv(forwarded[i]) != NULL) {
            add(list, "-x");
            add(list, forwarded[i]);
        }
    }
}

/* The allocation's tasks are laid out anew on the hosts that are left: what the batch script was told of them by
 * environment must not be in the way. */
static bool add_srun(cairn_run_arguments *list, cairn_run *run, const char *hostfile)
{
    static const char *const unwanted[] = {"SLURM_NTASKS_PER_NODE", "SLURM_TASKS_PER_NODE", "SLURM_NNODES",
                                           "SLURM_JOB_NUM_NODES",   "SLURM_NTASKS",         "SLURM_NPROCS",
                                           "SLURM_DISTRIBUTION"};
    const cairn_run_options *options = &run->options;

    for (size_t i = 0; i < sizeof unwanted / sizeof unwanted[0]; i++) {
        (void)unsetenv(unwanted[i]);
    }
    /* Since Slurm 22.05 srun takes the allocation's --cpus-per-task from this variable only. */
    if (getenv("SLURM_CPUS_PER_TASK") != NULL) {
        (void)setenv("SRUN_CPUS_PER_TASK", getenv("SLURM_CPUS_PER_TASK"), 0);
    }
    list->hosts_text = cairn_run_hosts_text(hostfile);
    if (list->hosts_text == NULL) {
        return false;
    }
    add(list, "srun");
    add(list, "--mpi=pmix");
    add(list, list->preload != NULL ? list->preload : "--export=ALL");
    add(list, "--kill-on-bad-exit=1");
    add(list, "--distribution=block");
    add(list, "--ntasks");
    add(list, list->count_text);
    add(list, "--nodelist");
    add(list, list->hosts_text);
    if (cairn_run_ranks(run) > cairn_run_slots(options, hostfile)) {
        add(list, "--overcommit");
    }
    return true;
}

void cairn_run_arguments_free(cairn_run_arguments *list)
{
    free(list->items);
    free(list->words);
    free(list->hosts_text);
    free(list->preload);
    *list = (cairn_run_arguments){0};
}

static size_t count_of(char *const *arguments)
{
    size_t count = 0;

    while (arguments[count] != NULL) {
        count++;
    }
    return count;
}

/* A rank that is spawned is started by the same command (process/recovery/origin.c). */
static void note_command(const cairn_run *run, char *const *arguments)
{
    char path[PATH_MAX];
    cairn_pack words = {0};

    cairn_pack_bytes(&words, run->options.program, strlen(run->options.program) + 1);
    for (; *arguments != NULL; arguments++) {
        cairn_pack_bytes(&words, *arguments, strlen(*arguments) + 1);
    }
    if (cairn_pack_ok(&words) && cairn_run_path(run, path, sizeof path, "status/command")) {
        (void)cairn_replace_file(path, words.data, words.bytes, NULL); /* a full disk ends the launch */
    }
    free(words.data);
}

bool cairn_run_arguments_make(cairn_run_arguments *list, cairn_run *run)
{
    const char *hostfile = cairn_run_hosts_file(run);
    const cairn_run_options *options = &run->options;
    const char *more = options->srun ? options->srun_args : options->mpirun_args;
    char *const *arguments = cairn_run_resumes(run) ? options->resume : options->job + 1;

    *list = (cairn_run_arguments){0};
    list->words = cairn_cli_launcher_words(more != NULL ? more : "");
    list->items = calloc(ARGUMENTS_MAX + 2 * (sizeof forwarded / sizeof forwarded[0]) +
                             (list->words != NULL ? count_of(list->words) : 0) + count_of(arguments) + 2,
                         sizeof *list->items);
    list->preload = run->layer[0] == '\0' ? NULL : cairn_run_layer_preload(run, options->srun ? "--export=ALL," : "");
    if (list->items == NULL || list->words == NULL || (run->layer[0] != '\0' && list->preload == NULL)) {
        cairn_run_arguments_free(list);
        return false;
    }
    (void)snprintf(list->count_text, sizeof list->count_text, "%u", cairn_run_ranks(run));
    if (!options->srun) {
        add_mpirun(list, run, hostfile);
    } else if (!add_srun(list, run, hostfile)) {
        cairn_run_arguments_free(list);
        return false;
    }
    add_all(list, (const char *const *)list->words);
    add(list, options->program);
    add_all(list, (const char *const *)arguments);
    if (options->in_place) {
        note_command(run, arguments);
    }
    return true;
}
