/* One launch: mpirun in a process group of its own, so that Ctrl-C on the terminal reaches only the
 * supervisor. */
#include "rundir/environment.h"
#include "supervisor/run.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <time.h>
#include <unistd.h>

/* In the child: from here on only async-signal-safe calls. */
static void become_mpirun(const cairn_run *run, char **arguments, int input, int output, int error)
{
    static const char missing[] = "cairn: run: cannot start the launcher\n";
    sigset_t held;

    (void)setpgid(0, 0);
    /* Should the supervisor be killed, its launch must not run on unwatched. */
    (void)prctl(PR_SET_PDEATHSIG, cairn_run_end_signal(run));
    (void)dup2(input >= 0 ? input : open("/dev/null", O_RDONLY), STDIN_FILENO);
    if (output >= 0) {
        (void)dup2(output, STDOUT_FILENO);
    }
    (void)dup2(error, STDERR_FILENO);
    (void)fcntl(run->lock.file, F_SETFD, 0); /* mpirun keeps the lock, its ranks do not */
    if (run->tmp.path[0] != '\0') {
        (void)fcntl(run->tmp.lock, F_SETFD, 0);
    }
    if (run->shm.path[0] != '\0') {
        (void)fcntl(run->shm.lock, F_SETFD, 0);
    }
    (void)sigemptyset(&held);
    if (run->launcher_holds) {
        (void)sigaddset(&held, SIGTERM); /* of its ranks it takes that away again */
    }
    (void)sigprocmask(SIG_SETMASK, &held, NULL);
    (void)execvp(arguments[0], arguments);
    (void)!write(STDERR_FILENO, missing, sizeof missing - 1);
    _exit(127);
}

static void log_header(const cairn_run *run, char **arguments)
{
    char when[64] = "";
    time_t now = time(NULL);
    struct tm local;

    if (run->log.file == NULL) {
        return;
    }
    if (localtime_r(&now, &local) != NULL) {
        (void)strftime(when, sizeof when, "%Y-%m-%d %H:%M:%S", &local);
    }
    fprintf(run->log.file, "== launch %u, %s:", run->launch.number, when);
    for (size_t i = 0; arguments[i] != NULL; i++) {
        fprintf(run->log.file, " %s", arguments[i]);
    }
    fputc('\n', run->log.file);
    fflush(run->log.file);
}

/* srun prefers the LD_PRELOAD of its environment to that of --export, which has both. NULL: there was none. */
static char *take_preload(const cairn_run *run)
{
    const char *own = run->options.srun && run->layer[0] != '\0' ? getenv("LD_PRELOAD") : NULL;
    char *kept = own == NULL ? NULL : strdup(own);

    if (kept != NULL) {
        (void)unsetenv("LD_PRELOAD");
    }
    return kept;
}

static cairn_status start(cairn_run *run, char **arguments, cairn_error *error)
{
    cairn_run_launch *launch = &run->launch;
    int errors[2] = {-1, -1}, output[2] = {-1, -1};

    /* The job's output goes through us as well: mpirun does not say when it cannot write it (a full disk). */
    if (pipe2(errors, O_CLOEXEC) != 0 || pipe2(output, O_CLOEXEC) != 0) {
        return cairn_fail(error, CAIRN_E_IO, "pipe for mpirun: %s", strerror(errno));
    }
    char *preload = take_preload(run);
    const int input = cairn_run_input_open(run);
    launch->mpirun = fork();
    if (launch->mpirun == 0) {
        become_mpirun(run, arguments, input, output[1], errors[1]);
    }
    if (input >= 0) {
        close(input);
    }
    if (preload != NULL) {
        (void)setenv("LD_PRELOAD", preload, 1);
        free(preload);
    }
    close(errors[1]);
    close(output[1]);
    launch->error_fd = errors[0];
    launch->output_fd = output[0];
    if (launch->mpirun < 0) {
        return cairn_fail(error, CAIRN_E_IO, "fork: %s", strerror(errno));
    }
    (void)setpgid(launch->mpirun, launch->mpirun); /* whoever is first */
    (void)fcntl(errors[0], F_SETFL, O_NONBLOCK);
    (void)fcntl(output[0], F_SETFL, O_NONBLOCK);
    return CAIRN_OK;
}

cairn_status cairn_run_launch_begin(cairn_run *run, cairn_error *error)
{
    cairn_run_launch *launch = &run->launch;
    const char *base = getenv("TMPDIR");
    cairn_run_arguments arguments = {0};
    cairn_status status = CAIRN_E_BUG;

    memset(launch, 0, sizeof *launch);
    launch->error_fd = -1;
    launch->output_fd = -1;
    launch->number = run->record->launches;
    launch->count = run->options.count;
    launch->beats = calloc(launch->count, sizeof *launch->beats);
    launch->seen = calloc(launch->count, sizeof *launch->seen);
    if (launch->beats == NULL || launch->seen == NULL) {
        status = cairn_fail(error, CAIRN_E_NOMEM, "a launch of %u processes", launch->count);
        goto out;
    }
    /* Noted first: a launch that was never noted could be taken for a later one. */
    run->record->launches++;
    free(run->record->local);
    run->record->local = run->options.local == NULL ? NULL : strdup(run->options.local);
    status = cairn_run_record_write(run->options.dir, run->record, error);
    if (status == CAIRN_E_FULL && run->failure_count > 0) {
        cairn_run_say(run, "the restart cannot be noted, but goes on: %s", error->text);
        status = CAIRN_OK;
    }
    if (status != CAIRN_OK) {
        goto out;
    }
    run->costs.cores = cairn_run_slots(&run->options, cairn_run_hosts_file(run));
    launch->is_local = cairn_run_is_local(run);
    if (launch->is_local) {
        cairn_run_folder_make(&run->tmp, base != NULL && *base == '/' ? base : "/tmp", run->record->run);
        cairn_run_folder_make(&run->shm, "/dev/shm", run->record->run);
    }
    cairn_run_requests_begin(run);
    cairn_run_environment_set(run);
    if (!cairn_run_arguments_make(&arguments, run)) {
        status = cairn_fail(error, CAIRN_E_NOMEM, "the launcher's arguments");
        goto out;
    }
    log_header(run, arguments.items);
    cairn_run_filter_begin(&launch->filter, STDERR_FILENO, run->log.file, run->options.srun);
    launch->filter.stamps = run->log.stamps;
    launch->started = cairn_run_now();
    launch->last_change = launch->started;
    status = start(run, arguments.items, error);
out:
    /* Our own environment stays free of the run's id, or a sweep by another supervisor might take us for a rank. */
    (void)unsetenv(CAIRN_ENV_RUN);
    cairn_run_arguments_free(&arguments);
    return status;
}

void cairn_run_launch_end(cairn_run *run)
{
    cairn_run_launch *launch = &run->launch;

    if (launch->error_fd >= 0) {
        close(launch->error_fd);
    }
    if (launch->output_fd >= 0) {
        close(launch->output_fd);
    }
    launch->error_fd = -1;
    launch->output_fd = -1;
    run->has_run = run->has_run || !launch->filter.not_started;
    free(launch->beats);
    free(launch->seen);
    free(launch->joining);
    launch->joining = NULL;
    launch->beats = NULL;
    launch->seen = NULL;
    launch->seen_count = 0;
    launch->count = 0;
    cairn_run_folder_remove(&run->tmp);
    cairn_run_folder_remove(&run->shm);
}
