/* What the processes of one launch are told by their environment. */
#include "rundir/environment.h"
#include "supervisor/run.h"

#include <stdlib.h>
#include <unistd.h>

/* The kills that have not happened yet, in seconds of this launch. */
static void set_kills(const cairn_run *run)
{
    char text[CAIRN_RUN_KILLS_MAX * 48 + 1], path[PATH_MAX], name[64];
    size_t used = 0;

    for (uint32_t i = 0; i < run->options.kill_count; i++) {
        const cairn_run_kill *kill = &run->options.kills[i];
        double at = kill->at - (kill->percent ? 0 : cairn_run_now() - run->started);

        (void)snprintf(name, sizeof name, "status/killed-%u", i);
        if (!cairn_run_path(run, path, sizeof path, name) || access(path, F_OK) == 0) {
            continue;
        }
        used += (size_t)snprintf(text + used, sizeof text - used, "%s%u:%u@%.3f%s", used > 0 ? "," : "", i,
                                 kill->process, at > 0 ? at : 0, kill->percent ? "%" : "");
    }
    if (used > 0) {
        (void)setenv(CAIRN_ENV_KILL, text, 1);
    } else {
        (void)unsetenv(CAIRN_ENV_KILL);
    }
}

/* What mpirun starts as its daemon on other hosts, unless the user has chosen that. */
static void set_daemon(const cairn_run *run, const char *daemon)
{
    const cairn_run_dialect *dialect = run->dialect;
    char name[64];

    if (!cairn_run_is_chosen(run, dialect->launch_agent)) {
        (void)snprintf(name, sizeof name, "%s%s", dialect->launcher_environment, dialect->launch_agent);
        (void)setenv(name, daemon, 1);
    }
}

/* PMIx 4.2 may close the connection of a rank that has died without telling libevent. That then takes the next one with
 * this number for one that it watches already, so that a rank which is spawned waits in MPI_Init for ever, and who
 * spawned it in MPI_Comm_spawn. Only epoll forgets a connection that is closed; poll reports it, and PMIx tells
 * libevent. */
static void set_poll(const cairn_run *run)
{
    if (!cairn_run_has_anchor(run)) {
        return;
    }
    (void)setenv("EVENT_NOEPOLL", "1", 0);
    if (!run->launch.is_local && !run->launcher_holds) {
        set_daemon(run, run->dialect->daemon_polls);
    }
}

/* When Slurm ends a job (scancel, requeue, preemption) it sends SIGTERM to all of its processes at once, and SIGKILL
 * KillWait seconds later. In between the job is to take a last snapshot, so what launches it has to live on. */
static void set_term(const cairn_run *run)
{
    char text[32];

    if (run->options.nodes.count == 0) {
        return;
    }
    if (run->layer[0] == '\0') { /* the others have no last snapshot to take */
        (void)snprintf(text, sizeof text, "%g", run->options.grace);
        (void)setenv(CAIRN_ENV_TERM, text, 1);
    }
    if (run->launcher_holds) {
        set_daemon(run, run->dialect->daemon_holds);
    }
}

/* mpirun hands standard input to process 0. Who takes its place reads it anew. */
static void set_input(const cairn_run *run)
{
    if (run->input.name[0] != '\0') {
        (void)setenv(CAIRN_ENV_INPUT, run->input.name, 1);
    } else {
        (void)unsetenv(CAIRN_ENV_INPUT);
    }
}

void cairn_run_environment_set(const cairn_run *run)
{
    const cairn_run_options *options = &run->options;
    const char *const chosen[][2] = {{CAIRN_ENV_INTERVAL, options->interval},
                                     {CAIRN_ENV_MTBF, options->mtbf},
                                     {CAIRN_ENV_KEEP, options->keep},
                                     {CAIRN_ENV_CLOCK, options->clock},
                                     {CAIRN_ENV_TRACE, options->trace ? "1" : NULL},
                                     {CAIRN_ENV_TRACE_SIZE, options->trace_size},
                                     {CAIRN_ENV_WATCH, options->watch},
                                     {CAIRN_ENV_COPIES, options->copies},
                                     {CAIRN_ENV_LOCAL, options->local},
                                     {CAIRN_ENV_WAIT_TIMEOUT, options->wait_timeout}};
    char number[16];

    (void)snprintf(number, sizeof number, "%u", run->launch.number);
    (void)setenv(CAIRN_ENV_DIR, options->dir, 1);
    (void)setenv(CAIRN_ENV_RUN, run->record->run, 1);
    (void)setenv(CAIRN_ENV_LAUNCH, number, 1);
    (void)snprintf(number, sizeof number, "%u", cairn_run_ranks(run));
    (void)setenv(CAIRN_ENV_RANKS, number, 1);
    if (run->launch.number > 0 && run->reason[0] != '\0') {
        (void)setenv(CAIRN_ENV_REASON, run->reason, 1);
    } else {
        (void)unsetenv(CAIRN_ENV_REASON);
    }
    for (size_t i = 0; i < sizeof chosen / sizeof chosen[0]; i++) {
        if (chosen[i][1] != NULL) {
            (void)setenv(chosen[i][0], chosen[i][1], 1);
        }
    }
    if (options->quiet) {
        (void)setenv(CAIRN_ENV_QUIET, "1", 1);
    }
    if (options->survive) {
        (void)setenv(CAIRN_ENV_SURVIVE, "1", 1);
    } else {
        (void)unsetenv(CAIRN_ENV_SURVIVE);
    }
    (void)snprintf(number, sizeof number, "%u", cairn_run_ranks(run) - options->count);
    if (options->in_place) {
        (void)setenv(CAIRN_ENV_SPARES, number, 1);
    } else {
        (void)unsetenv(CAIRN_ENV_SPARES);
    }
    if (cairn_run_has_anchor(run)) {
        (void)setenv(CAIRN_ENV_ANCHOR, "1", 1);
    } else {
        (void)unsetenv(CAIRN_ENV_ANCHOR);
    }
    cairn_run_slurm_environment(run);
    cairn_run_layer_environment(run);
    set_term(run);
    set_poll(run);
    set_input(run);
    /* Half a minute of work is the most that is lost, and a snapshot that takes 0.3 s costs 1 %. */
    (void)setenv(CAIRN_ENV_INTERVAL, "30", 0);
    set_kills(run);
}
