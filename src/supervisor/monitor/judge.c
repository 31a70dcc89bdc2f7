/* Why did a launch end, and what follows? Evidence, best first: what mpirun says of the process that failed first, what
 * the processes noted of their own exit (beats), mpirun's own status.
 *
 *   - All processes say that they succeeded: done. mpirun's word is enough where it speaks for all.
 *   - A process ended by itself: its status is the job's own failure, and passed on; but 75 asks for a restart, and 85
 *     is a stop.
 *   - A process ended with 0 in the middle of the job, and so took the others along: the job's own failure, with 1.
 *     MPI_Abort with 0 in a program that does not know Cairn is done, as mpirun has it.
 *   - An MPI program ended without MPI_Finalize: its own failure, with mpirun's status.
 *   - The program left early with status 0 because it was told to stop: stopped, not done.
 *   - Nobody got into cairn_init: the job cannot be started, and the status is passed on.
 *   - Nobody reads standard output any more: passed on as 74.
 *   - A deadlock: the job's own failure, with 86.
 *   - Killed by a signal, a host or mpirun lost, a hang: restart.
 *   - Killed when all had left the job, but not all had said how it went: the job's own failure. Its answer may be out,
 *     and may be wrong: neither "done" nor a second answer would be right. */
#include "supervisor/run.h"

#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

/* Its own fault, and it will do the same again. */
static bool is_crash(int signal)
{
    return signal == SIGSEGV || signal == SIGABRT || signal == SIGBUS || signal == SIGFPE || signal == SIGILL ||
           signal == SIGSYS || signal == SIGTRAP;
}

static void describe_signal(int32_t process, int signal, char *text, size_t bytes)
{
    char who[128] = "a process";

    if (process >= 0) {
        (void)snprintf(who, sizeof who, "process %d", process);
    }
    if (is_crash(signal)) {
        (void)snprintf(text, bytes, "%s crashed (signal %d, %s)", who, signal, strsignal(signal));
    } else {
        (void)snprintf(text, bytes, "%s was killed (signal %d)", who, signal);
    }
}

/* It left no exit status, nor had it said before that all is well. */
static bool has_vanished(const cairn_run_launch *launch, uint32_t process)
{
    return launch->seen[process] && launch->beats[process].exit < 0 && !cairn_heartbeat_succeeded(&launch->beats[process]);
}

/* "process 1", "processes 1 and 3", "processes 1, 2, 5 and 9 more" of those that vanished. */
static uint32_t list_vanished(const cairn_run_launch *launch, char *text, size_t bytes)
{
    uint32_t total = 0, named = 0;
    size_t used;

    for (uint32_t i = 0; i < launch->count; i++) {
        total += has_vanished(launch, i);
    }
    used = (size_t)snprintf(text, bytes, total == 1 ? "process" : "processes");
    for (uint32_t i = 0; i < launch->count && named < 4; i++) {
        if (has_vanished(launch, i)) {
            used += (size_t)snprintf(text + used, bytes - used, "%s %u", named > 0 ? "," : "", i);
            named++;
        }
    }
    if (total > named) {
        (void)snprintf(text + used, bytes - used, " and %u more", total - named);
    }
    return total;
}

static cairn_run_verdict judge_exit(const cairn_run *run, int32_t process, int code, int *out, char *text, size_t bytes)
{
    *out = code;
    if (code == CAIRN_EXIT_STOPPED) {
        (void)snprintf(text, bytes, "stopped on request");
        return CAIRN_RUN_STOPPED;
    }
    if (code == CAIRN_EXIT_AGAIN) {
        (void)snprintf(text, bytes, "process %d gave up (exit status 75: a peer was lost or a wait was too long)",
                       process);
        return CAIRN_RUN_RESTART;
    }
    if (run->stop.is != CAIRN_RUN_GO) {
        (void)snprintf(text, bytes, "process %d ended with exit status %d while it was to stop", process, code);
    } else {
        (void)snprintf(text, bytes, "process %d ended with exit status %d", process, code);
    }
    return CAIRN_RUN_OWN_FAILURE;
}

/* The exit status that says most: the job's own failure, before a stop, before "once more". */
static int32_t find_exit(const cairn_run_launch *launch)
{
    int32_t found = -1;
    int best = 0;

    for (uint32_t i = 0; i < launch->count; i++) {
        int code = launch->seen[i] ? launch->beats[i].exit : -1;
        int weight = code <= 0 ? 0 : code == CAIRN_EXIT_AGAIN ? 1 : code == CAIRN_EXIT_STOPPED ? 2 : 3;
        if (weight > best) {
            best = weight;
            found = (int32_t)i;
        }
    }
    return found;
}

/* The first process that exited with 0 before it had left the job, or -1. */
static int32_t find_unfinalized(const cairn_run_launch *launch)
{
    for (uint32_t i = 0; i < launch->count; i++) {
        if (launch->seen[i] && launch->beats[i].exit == 0 && launch->beats[i].phase != CAIRN_PHASE_FINISHED) {
            return (int32_t)i;
        }
    }
    return -1;
}

/* status: mpirun's, which is 0 where it outlives failures. */
static cairn_run_verdict judge_unfinalized(int32_t process, int status, int *code, char *text, size_t bytes)
{
    *code = status != 0 ? status : CAIRN_EXIT_FAILURE;
    (void)snprintf(text, bytes, "process %d exited without calling MPI_Finalize", process);
    return CAIRN_RUN_OWN_FAILURE;
}

/* It has called exit(0) in the middle of the job. mpirun ends the others for that, and names nobody
 * by a status. -1: nobody did, or all did, and that is their end. */
static int32_t find_deserter(const cairn_run_launch *launch)
{
    bool alone = false;

    for (uint32_t i = 0; i < launch->count; i++) {
        alone = alone || has_vanished(launch, i) || (launch->seen[i] && launch->beats[i].exit == CAIRN_EXIT_AGAIN);
    }
    return alone ? find_unfinalized(launch) : -1;
}

static cairn_run_verdict judge_deserter(const cairn_run *run, int *code, char *text, size_t bytes)
{
    const int32_t process = find_deserter(&run->launch);

    if (run->kind == CAIRN_RUN_UNMODIFIED || run->kind == CAIRN_RUN_LINKED) {
        return judge_unfinalized(process, 0, code, text, bytes);
    }
    *code = CAIRN_EXIT_FAILURE;
    (void)snprintf(text, bytes, "process %d ended with exit status 0 in the middle of the job, without cairn_leave",
                   process);
    return CAIRN_RUN_OWN_FAILURE;
}

/* Now and then mpirun names nobody, and only its status says that it was a signal; its own errors come with a block. */
static int silent_signal(const cairn_run_filter *said, int status)
{
    return said->process < 0 && said->last_block[0] == '\0' && status > 128 && status <= 128 + 64 ? status - 128 : -1;
}

/* No process can write its first sign of life, and so none can leave its exit status there. */
static bool is_full(const cairn_run *run)
{
    return cairn_heartbeat_probe(run->options.dir) == CAIRN_E_FULL;
}

static cairn_run_verdict judge_silent(const cairn_run *run, int status, int *code, char *text, size_t bytes)
{
    const cairn_run_launch *launch = &run->launch;
    const cairn_run_filter *said = &launch->filter;

    int signal = said->signal > 0 ? said->signal : silent_signal(said, status);

    if (signal > 0) {
        describe_signal(said->process, signal, text, bytes);
        *code = 128 + signal;
        return is_crash(signal) ? CAIRN_RUN_OWN_FAILURE : CAIRN_RUN_RESTART;
    }
    /* mpirun counts such a one several times. It may take all for ended, and fail on its own way out. */
    if (said->ended_by_signal && !launch->is_local) {
        cairn_run_describe_early(run, said->ended, text, bytes);
        return CAIRN_RUN_RESTART;
    }
    *code = status == 0 ? CAIRN_EXIT_FAILURE : status; /* 0: in survive mode */
    if (status == CAIRN_EXIT_AGAIN) {
        (void)snprintf(text, bytes, "the job gave up while it was starting (exit status 75)");
        return CAIRN_RUN_RESTART;
    }
    if (run->kind == CAIRN_RUN_UNMODIFIED && said->exit > 0) { /* it was never going to join */
        (void)snprintf(text, bytes, "process %d ended with exit status %d", said->process, said->exit);
    } else if (status == 0 && is_full(run)) {
        *code = cairn_exit_code(CAIRN_E_FULL);
        (void)snprintf(text, bytes, "%s ended before it joined the job: the disk is full", run->options.job[0]);
    } else if (status == 0) {
        (void)snprintf(text, bytes, "%s ended before it joined the job", run->options.job[0]);
    } else if (said->exit > 0 || said->last_block[0] == '\0') {
        (void)snprintf(text, bytes, "%s ended with exit status %d%s", run->options.job[0], status,
                       run->kind == CAIRN_RUN_UNMODIFIED ? "" : " before it joined the job");
    } else {
        (void)snprintf(text, bytes, "%s could not start %s (exit status %d)", run->options.srun ? "srun" : "mpirun",
                       run->options.job[0], status);
    }
    return CAIRN_RUN_OWN_FAILURE;
}

/* Across hosts the mpirun of Open MPI 5 may end with 0 after it has said who died. */
static void describe_vanished(const cairn_run_filter *said, uint32_t process, char *text, size_t bytes)
{
    if (said->daemon_lost) {
        (void)snprintf(text, bytes, "host %s was lost", said->host[0] != '\0' ? said->host : "(unnamed)");
    } else if (said->signal > 0) {
        describe_signal(said->process, said->signal, text, bytes);
    } else {
        (void)snprintf(text, bytes, "process %u vanished without a word", process);
    }
}

/* mpirun ended with 0, and so did all processes, it says: those who joined must also have left in order. */
static cairn_run_verdict judge_success(const cairn_run *run, int *code, char *text, size_t bytes)
{
    const cairn_run_launch *launch = &run->launch;
    int32_t failed = find_exit(launch);

    if (failed >= 0) {
        return judge_exit(run, failed, launch->beats[failed].exit, code, text, bytes);
    }
    *code = 0;
    /* mpirun fails after exit(0) in the middle of a program, so this was MPI_Abort. */
    if (find_deserter(launch) >= 0 && run->layer[0] != '\0' && launch->filter.signal <= 0) {
        (void)snprintf(text, bytes, "done");
        return CAIRN_RUN_DONE;
    }
    if (find_deserter(launch) >= 0) {
        return judge_deserter(run, code, text, bytes);
    }
    for (uint32_t i = 0; i < launch->count; i++) {
        const cairn_heartbeat *beat = &launch->beats[i];
        if (launch->seen[i] && beat->exit < 0 && beat->phase != CAIRN_PHASE_FINISHED) {
            describe_vanished(&launch->filter, i, text, bytes);
            return CAIRN_RUN_RESTART;
        }
    }
    (void)snprintf(text, bytes, "done");
    return CAIRN_RUN_DONE;
}

bool cairn_run_has_left(const cairn_run *run)
{
    const cairn_run_launch *launch = &run->launch;

    for (uint32_t i = 0; i < launch->count; i++) {
        const cairn_heartbeat *beat = &launch->beats[i];
        if (!launch->seen[i] || (beat->phase != CAIRN_PHASE_FINISHING && beat->phase != CAIRN_PHASE_FINISHED)) {
            return false;
        }
    }
    return run->stop.is == CAIRN_RUN_GO;
}

/* The launch did not end in order; text says why. What that means depends on how far the job was. */
static cairn_run_verdict judge_death(const cairn_run *run, int signal, int *code, char *text, size_t bytes)
{
    const cairn_run_launch *launch = &run->launch;
    int32_t failed = find_exit(launch);
    uint32_t silent = 0;
    size_t used;

    if (run->layer[0] != '\0' && is_crash(signal)) { /* it would begin from the beginning, and come to the same */
        *code = 128 + signal;
        return CAIRN_RUN_OWN_FAILURE;
    }
    if (!cairn_run_has_left(run)) {
        return CAIRN_RUN_RESTART;
    }
    if (failed >= 0 && launch->beats[failed].exit != CAIRN_EXIT_AGAIN) { /* and then somebody died */
        return judge_exit(run, failed, launch->beats[failed].exit, code, text, bytes);
    }
    for (uint32_t i = 0; i < launch->count; i++) {
        silent += !cairn_heartbeat_succeeded(&launch->beats[i]);
    }
    if (silent == 0) {
        *code = 0;
        return CAIRN_RUN_DONE;
    }
    *code = signal > 0 ? 128 + signal : CAIRN_EXIT_FAILURE;
    used = strlen(text);
    (void)snprintf(text + used, bytes - used, " on its way out, before the job had said whether it succeeded");
    return CAIRN_RUN_OWN_FAILURE;
}

/* The program does not know Cairn, and had come back from MPI_Finalize. */
static bool is_programs_status(const cairn_run *run, int32_t process)
{
    const cairn_run_launch *launch = &run->launch;

    return run->layer[0] != '\0' && process >= 0 && (uint32_t)process < launch->count &&
           launch->beats[process].phase == CAIRN_PHASE_FINISHED;
}

static cairn_run_verdict judge_failure(const cairn_run *run, int status, int *code, char *text, size_t bytes)
{
    const cairn_run_launch *launch = &run->launch;
    const cairn_run_filter *said = &launch->filter;
    char who[128];
    int32_t process;

    if (said->daemon_lost) {
        (void)snprintf(text, bytes, "host %s was lost", said->host[0] != '\0' ? said->host : "(unnamed)");
        return CAIRN_RUN_RESTART;
    }
    if (said->signal > 0) {
        describe_signal(said->process, said->signal, text, bytes);
        return judge_death(run, said->signal, code, text, bytes);
    }
    process = said->exit > 0 ? said->process : find_exit(launch);
    int ended = said->exit > 0 ? said->exit : process >= 0 ? launch->beats[process].exit : CAIRN_EXIT_AGAIN;
    if (ended == CAIRN_EXIT_AGAIN && find_deserter(launch) >= 0) {
        return judge_deserter(run, code, text, bytes);
    }
    if (said->exit > 0 || process >= 0) {
        /* It met a death when it was through itself. */
        if (ended == CAIRN_EXIT_AGAIN && cairn_run_has_left(run) && !is_programs_status(run, process)) {
            (void)snprintf(text, bytes, "a process was lost");
            return judge_death(run, 0, code, text, bytes);
        }
        return judge_exit(run, process, ended, code, text, bytes);
    }
    if (silent_signal(said, status) > 0) {
        describe_signal(-1, silent_signal(said, status), text, bytes);
        return judge_death(run, silent_signal(said, status), code, text, bytes);
    }
    if (list_vanished(launch, who, sizeof who) > 0) {
        (void)snprintf(text, bytes, "%s vanished (mpirun ended with status %d)", who, status);
        return judge_death(run, 0, code, text, bytes);
    }
    if (launch->seen_count < launch->count) {
        (void)snprintf(text, bytes, "%u of %u processes never joined (mpirun ended with status %d)",
                       launch->count - launch->seen_count, launch->count, status);
        return CAIRN_RUN_RESTART;
    }
    if (find_unfinalized(launch) >= 0 && run->kind != CAIRN_RUN_NATIVE) {
        return judge_unfinalized(find_unfinalized(launch), status, code, text, bytes);
    }
    *code = 0;
    (void)snprintf(text, bytes, "done");
    return CAIRN_RUN_DONE;
}

/* The processes have succeeded. What runs around them, a script or a debugger, must have too. */
static cairn_run_verdict judge_wrappers(const cairn_run *run, int *code, char *text, size_t bytes)
{
    int32_t process = cairn_run_wrapper_failed(run, code);

    if (process >= 0) {
        (void)snprintf(text, bytes, "%s failed after process %d had ended with exit status 0", run->options.job[0],
                       process);
        return CAIRN_RUN_OWN_FAILURE;
    }
    process = cairn_run_wrapper_pending(run);
    if (process >= 0) {
        *code = CAIRN_EXIT_FAILURE;
        (void)snprintf(text, bytes, "process %d ended with exit status 0, but mpirun did not report how %s ended there",
                       process, run->options.job[0]);
        return CAIRN_RUN_OWN_FAILURE;
    }
    return CAIRN_RUN_DONE;
}

/* Survive mode. false: nobody speaks for all, judge as usual. Whoever has left in order speaks for
 * the dead, but all who did must agree that the job succeeded, or have died before they could
 * say. */
static bool judge_survivors(const cairn_run *run, cairn_run_verdict *verdict, int *code, char *text, size_t bytes)
{
    const cairn_run_launch *launch = &run->launch;
    int32_t one = cairn_run_spokesman(run);
    bool succeeded = false;

    if (one < 0) {
        return false;
    }
    *code = 0;
    *verdict = CAIRN_RUN_DONE;
    (void)snprintf(text, bytes, "done");
    if (launch->beats[one].exit > 0) {
        *verdict = judge_exit(run, one, launch->beats[one].exit, code, text, bytes);
        return true;
    }
    for (uint32_t i = 0; i < launch->count; i++) {
        succeeded = succeeded || (launch->seen[i] && launch->beats[i].phase == CAIRN_PHASE_FINISHED &&
                                  cairn_heartbeat_succeeded(&launch->beats[i]));
    }
    if (!succeeded) {
        *code = CAIRN_EXIT_FAILURE;
        *verdict = CAIRN_RUN_OWN_FAILURE;
        (void)snprintf(text, bytes,
                       "all processes died on their way out, before the job had said whether it succeeded");
        return true;
    }
    *verdict = judge_wrappers(run, code, text, bytes);
    return true;
}

static cairn_run_verdict judge_launch(const cairn_run *run, int *code, char *text, size_t bytes)
{
    const cairn_run_launch *launch = &run->launch;
    cairn_run_verdict verdict;
    int status = WIFEXITED(launch->status) ? WEXITSTATUS(launch->status) : 128 + WTERMSIG(launch->status);

    *code = status;
    if (launch->output_error != 0) { /* a full disk, or `cairn run ... | head`: every launch would end so */
        *code = CAIRN_EXIT_IO;
        (void)snprintf(text, bytes, "standard output: %s", strerror(launch->output_error));
        return CAIRN_RUN_OWN_FAILURE;
    }
    if (launch->hung) {
        (void)snprintf(text, bytes, "%s", launch->hung_text);
        if (launch->deadlocked) { /* it would come to the same */
            *code = CAIRN_EXIT_DEADLOCK;
            return CAIRN_RUN_OWN_FAILURE;
        }
        if (launch->raw_looks == CAIRN_RUN_RAW_LOOKS || launch->lacks_layer) {
            *code = CAIRN_EXIT_USAGE;
            return CAIRN_RUN_OWN_FAILURE;
        }
        return CAIRN_RUN_RESTART;
    }
    if (cairn_run_outlives(&run->options) && judge_survivors(run, &verdict, code, text, bytes)) {
        return verdict;
    }
    if (status == 0 && !cairn_run_outlives(&run->options)) { /* there mpirun ends with 0 whatever happened */
        return judge_success(run, code, text, bytes);
    }
    if (WIFSIGNALED(launch->status) && launch->filter.process < 0) {
        /* Even if all had ended: what they printed may have died with mpirun. Rather an answer twice than none. */
        (void)snprintf(text, bytes, "mpirun was killed (signal %d)", WTERMSIG(launch->status));
        return CAIRN_RUN_RESTART;
    }
    if (launch->filter.unfinalized >= 0 && !launch->filter.daemon_lost && run->kind != CAIRN_RUN_NATIVE &&
        find_exit(launch) < 0) {
        return judge_unfinalized(launch->filter.unfinalized, status, code, text, bytes);
    }
    if (launch->seen_count == 0 && !launch->filter.daemon_lost) {
        return judge_silent(run, status, code, text, bytes);
    }
    return judge_failure(run, status, code, text, bytes);
}

/* Whether the program may have cut its work short because of a request to stop. Slurm sends SIGTERM
 * to the ranks as well as to us, and many programs then leave their loop and exit with 0. */
static bool may_have_left_early(const cairn_run *run)
{
    const cairn_run_launch *launch = &run->launch;
    bool may = run->stop.by_signal && (launch->seen_count == 0 || run->kind == CAIRN_RUN_UNMODIFIED);
    bool complete = false;
    bool short_of_total = false;

    for (uint32_t i = 0; i < launch->count; i++) {
        const cairn_heartbeat *beat = &launch->beats[i];

        if (!launch->seen[i]) {
            continue;
        }
        complete = complete || (beat->total > 0 && beat->done >= beat->total);
        short_of_total = short_of_total || beat->done < beat->total;
        may = may || beat->early == CAIRN_EARLY_TOLD || (beat->early == CAIRN_EARLY_ON_SIGNAL && run->stop.by_signal);
    }
    return may && (short_of_total || !complete);
}

cairn_run_verdict cairn_run_judge(const cairn_run *run, int *code, char *text, size_t bytes)
{
    const cairn_run_launch *launch = &run->launch;
    const cairn_run_verdict verdict = judge_launch(run, code, text, bytes);
    /* A signal handler may also call exit(0) or exit(128 + SIGTERM) without MPI_Finalize. */
    const bool just_exited =
        verdict == CAIRN_RUN_OWN_FAILURE && launch->output_error == 0 && !launch->hung &&
        (*code == 128 + SIGTERM ||
         (find_exit(launch) < 0 && (find_unfinalized(launch) >= 0 || launch->filter.unfinalized >= 0)));

    if ((verdict == CAIRN_RUN_DONE || just_exited) && may_have_left_early(run)) {
        *code = CAIRN_EXIT_STOPPED;
        (void)snprintf(text, bytes,
                       "the program ended after the request to stop, and had not reported all its work done");
        return CAIRN_RUN_LEFT_EARLY;
    }
    return verdict;
}
