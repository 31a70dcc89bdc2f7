/* `cairn run`: from the command line to the last launch. */
#include "supervisor/run.h"

#include "cli/cli.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#define PATIENCE_SECONDS  30.0
#define EARLY_CRASHES_MAX 3u

/* With all folders above it. */
static cairn_status make_folders(const char *path, cairn_error *error)
{
    char part[PATH_MAX];
    struct stat status;

    (void)snprintf(part, sizeof part, "%s", path);
    for (char *slash = part + 1; slash != NULL; slash = *slash == '\0' ? NULL : slash + 1) {
        slash = strchr(slash, '/');
        slash = slash == NULL ? part + strlen(part) : slash;
        char kept = *slash;
        *slash = '\0';
        if (mkdir(part, 0777) != 0 && (errno != EEXIST || stat(part, &status) != 0 || !S_ISDIR(status.st_mode))) {
            return cairn_fail(error, CAIRN_E_ACCESS, "%s: cannot make this folder: %s", part, strerror(errno));
        }
        *slash = kept;
    }
    if (access(path, R_OK | W_OK | X_OK) != 0) {
        return cairn_fail(error, CAIRN_E_ACCESS, "%s: cannot write here: %s", path, strerror(errno));
    }
    return CAIRN_OK;
}

/* *end: there is nothing to do, and this is the exit status. */
static cairn_status set_up(cairn_run *run, int *end, cairn_error *error)
{
    static const char *const folders[] = {"status", "log"};
    char path[PATH_MAX];
    bool done_already = false;
    cairn_status status = make_folders(run->options.dir, error);

    if (status == CAIRN_OK) {
        status = cairn_run_lock_take(run, error);
    }
    for (size_t i = 0; i < 2 && status == CAIRN_OK; i++) {
        status = cairn_run_path(run, path, sizeof path, folders[i]) ? make_folders(path, error) : CAIRN_E_INVALID;
    }
    if (status != CAIRN_OK) {
        return status;
    }
    cairn_run_clear_status(run, false);
    status = cairn_run_log_open(run, error);
    if (status != CAIRN_OK) {
        return status;
    }
    if (cairn_run_stop_at_start(run)) {
        *end = CAIRN_EXIT_STOPPED;
        return CAIRN_OK;
    }
    status = cairn_run_slurm_hosts(run, error);
    if (status == CAIRN_OK) {
        status = cairn_run_settle(run, &done_already, error);
    }
    if (status == CAIRN_OK && done_already) {
        *end = CAIRN_EXIT_OK;
        return CAIRN_OK;
    }
    if (status == CAIRN_OK) {
        run->failures = calloc((size_t)run->options.restarts + 1, sizeof *run->failures);
        status = run->failures == NULL ? cairn_fail(error, CAIRN_E_NOMEM, "the list of failures")
                                       : cairn_run_watch_open(run, error);
    }
    return status;
}

/* The next launch is on its way already: nobody waits for this line. */
static void announce(cairn_run *run, const char *text)
{
    cairn_run_failure *failure = &run->failures[run->failure_count - 1];
    bool unsure;

    failure->snapshot = cairn_run_newest(run, &unsure);
    cairn_run_say(run, "%s; restart %u of %u%s%s", text, run->failure_count, run->options.restarts,
                  run->hosts.lost_count > 0 ? ", without the hosts that were lost" : "",
                  failure->snapshot > 0 || unsure ? "" : cairn_run_begins_with(run));
}

static void clean_up_launch(cairn_run *run, bool in_order)
{
    if (!in_order) {
        (void)cairn_run_sweep(run->record->run);
        while (waitpid(-1, NULL, WNOHANG) > 0) {
        }
    }
    cairn_run_launch_end(run);
}

/* Under srun a process may crash in MPI_Init: Slurm's PMIx (22.05) now and then lets others out of
 * its last fence before one is in it, and Open MPI does not expect what they send then. A crash of
 * the job's own comes again. */
static bool is_early_crash(const cairn_run *run)
{
    return run->options.srun && run->launch.seen_count == 0 && run->launch.filter.signal == SIGSEGV &&
           run->early_crashes < EARLY_CRASHES_MAX;
}

static bool has_begun(const cairn_run_launch *launch)
{
    for (uint32_t i = 0; i < launch->count; i++) {
        if (launch->seen[i] && launch->beats[i].phase != CAIRN_PHASE_STARTING) {
            return true;
        }
    }
    return false;
}

/* One launch after the other. The exit code. */
static int launches(cairn_run *run)
{
    char text[300] = "";
    double patience = 0;
    cairn_error error = {0};

    for (;;) {
        int code = CAIRN_EXIT_FAILURE;
        cairn_status status = cairn_run_launch_begin(run, &error);

        if (status != CAIRN_OK) {
            clean_up_launch(run, false);
            cairn_run_say(run, "%s", error.text);
            return cairn_exit_code(status);
        }
        if (text[0] != '\0') {
            announce(run, text);
        }
        cairn_run_watch(run);
        cairn_run_verdict verdict = cairn_run_judge(run, &code, text, sizeof text);
        /* Slurm may know of a host that was lost before anybody was there. */
        if (verdict == CAIRN_RUN_RESTART || (verdict == CAIRN_RUN_OWN_FAILURE && run->launch.seen_count == 0)) {
            uint32_t lost = cairn_run_slurm_look(run);
            if (lost > 0 || (run->launch.filter.not_started && run->options.nodes.count > 0)) {
                verdict = CAIRN_RUN_RESTART; /* Slurm may be away for a moment */
            }
            /* Slurm knows better than mpirun: it may have ended the daemon that mpirun names for
             * the sake of another. */
            if (run->launch.filter.daemon_lost && lost == 0) {
                cairn_run_hosts_lose(run, run->launch.filter.host);
            }
        }
        if (verdict == CAIRN_RUN_OWN_FAILURE && is_early_crash(run)) {
            run->early_crashes++;
            verdict = CAIRN_RUN_RESTART;
        }
        bool got_going = has_begun(&run->launch);
        bool joined = run->launch.seen_count > 0;
        if (verdict == CAIRN_RUN_OWN_FAILURE && run->stop.is == CAIRN_RUN_GO && cairn_run_layer_give_up(run)) {
            clean_up_launch(run, false);
            text[0] = '\0';
            continue;
        }
        if (verdict == CAIRN_RUN_OWN_FAILURE && run->stop.is != CAIRN_RUN_STOP_NOW) {
            code = cairn_run_own_failure(run, code, text);
            cairn_run_deadlock_tell(run);
        }
        bool in_order = WIFEXITED(run->launch.status) && WEXITSTATUS(run->launch.status) == 0;
        cairn_run_costs_launch(run);
        clean_up_launch(run, in_order && verdict == CAIRN_RUN_DONE);
        if (run->stop.nobody_joined) { /* however it has ended: it was told to */
            return cairn_run_stopped(run, NULL);
        }
        if (verdict == CAIRN_RUN_DONE) {
            if (!in_order && strcmp(text, "done") != 0) {
                cairn_run_say(run, "%s, but the job had ended by then", text);
            }
            return cairn_run_done(run, joined);
        }
        if (verdict == CAIRN_RUN_LEFT_EARLY) {
            cairn_run_say(run, "%s", text);
            return cairn_run_stopped(run, NULL);
        }
        if (verdict == CAIRN_RUN_STOPPED || run->stop.is == CAIRN_RUN_STOP_NOW) {
            return cairn_run_stopped(run, NULL);
        }
        if (verdict == CAIRN_RUN_OWN_FAILURE) {
            return code;
        }
        if (run->stop.is != CAIRN_RUN_GO) {
            return cairn_run_stopped(run, text);
        }
        cairn_run_failure *failure = &run->failures[run->failure_count++];
        failure->launch = run->record->launches - 1;
        (void)snprintf(failure->text, sizeof failure->text, "%s", text);
        (void)snprintf(run->reason, sizeof run->reason, "%s", text);
        if (run->failure_count > run->options.restarts) {
            bool unsure;
            failure->snapshot = cairn_run_newest(run, &unsure);
            return cairn_run_gave_up(run);
        }
        /* What a lost host had locked becomes free after a while, as its file system decides; and
         * Slurm comes back. */
        bool wait = !got_going && (run->hosts.lost_count > 0 || run->launch.filter.not_started);
        patience = !wait ? 0 : patience > 0 ? 2 * patience : 1;
        patience = patience < PATIENCE_SECONDS ? patience : PATIENCE_SECONDS;
        if (patience > 0) {
            cairn_run_say(run, "no process got going: the next launch waits for %.0f s", patience);
            cairn_run_pause(run, patience);
        }
        if (run->stop.is != CAIRN_RUN_GO) {
            return cairn_run_stopped(run, NULL);
        }
        if (cairn_run_settle_again(run, &error) != CAIRN_OK) {
            cairn_run_say(run, "%s; not restarted, since the input file has changed", text);
            cairn_run_say(run, "%s", error.text);
            return CAIRN_EXIT_USAGE;
        }
    }
}

int cairn_cli_run(int argc, char **argv)
{
    static cairn_run run; /* large */
    cairn_error error = {0};
    char said[256], launcher[PATH_MAX], fault[4 * PATH_MAX];
    sigset_t early;
    int end = -1;
    int code = cairn_run_parse(&run.options, argc, argv);

    if (code >= 0) {
        return code;
    }
    if (fcntl(STDIN_FILENO, F_GETFD) < 0) { /* or DIR/lock would become the job's input */
        (void)open("/dev/null", O_RDONLY);
    }
    /* A batch script may send it as soon as we are there: it waits until there is a run to stop. */
    (void)sigemptyset(&early);
    (void)sigaddset(&early, SIGUSR2);
    (void)sigprocmask(SIG_BLOCK, &early, NULL);
    run.started = cairn_run_now();
    run.lock.file = run.events.signals = run.events.ticks = -1;
    run.bar.terminal = isatty(STDERR_FILENO);
    run.bar.quiet = run.options.quiet;
    run.log.stamps = run.options.nodes.count > 0 && !run.bar.terminal;
    /* With a hostfile it may be on those hosts only. */
    if (!cairn_run_program_find(run.options.job[0], run.options.program, sizeof run.options.program, fault,
                                sizeof fault)) {
        if (run.options.hostfile == NULL) {
            fprintf(stderr, "cairn: run: %s: %s\n", *run.options.job[0] == '\0' ? "''" : run.options.job[0], fault);
            return CAIRN_EXIT_USAGE;
        }
        (void)snprintf(run.options.program, sizeof run.options.program, "%s", run.options.job[0]);
    }
    if (!cairn_run_program_find(run.options.srun ? "srun" : "mpirun", launcher, sizeof launcher, fault, sizeof fault)) {
        fprintf(stderr, "cairn: run: %s: not found in PATH\n", run.options.srun ? "srun" : "mpirun (of Open MPI)");
        return CAIRN_EXIT_FAILURE;
    }
    if (run.options.srun && !cairn_run_slurm_can_srun(error.text, sizeof error.text)) {
        fprintf(stderr, "cairn: run: %s\n", error.text);
        return CAIRN_EXIT_FAILURE;
    }
    if (!run.options.srun) {
        run.dialect = cairn_run_dialect_ask(said, sizeof said);
        if (run.dialect == NULL) {
            fprintf(stderr, "cairn: run: mpirun: not Open MPI's: `mpirun --version` says: %s\n", said);
            return CAIRN_EXIT_FAILURE;
        }
    }
    code = cairn_run_layer_choose(&run);
    if (code >= 0) {
        return code;
    }
    run.launcher_holds = cairn_run_slurm_can_hold(&run);
    cairn_run_input_begin(&run);
    cairn_run_identity_take(&run);
    cairn_status status = set_up(&run, &end, &error);
    if (status == CAIRN_OK && end >= 0) {
        code = end;
    } else if (status == CAIRN_OK) {
        cairn_run_logout_warn(&run);
        cairn_run_input_share(&run);
        code = launches(&run);
    } else {
        cairn_run_say(&run, "%s", error.text);
        code = status == CAIRN_E_STATE || status == CAIRN_E_INVALID ? CAIRN_EXIT_USAGE : cairn_exit_code(status);
    }
    cairn_run_input_end(&run);
    cairn_run_lock_release(&run);
    cairn_run_record_free(run.record);
    free(run.failures);
    free(run.options.again);
    free(run.options.resume);
    free(run.options.tasks);
    cairn_nodelist_free(&run.options.nodes);
    cairn_run_deadlock_free(&run);
    cairn_run_log_close(&run);
    return code;
}
