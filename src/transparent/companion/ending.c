/* What a companion does when its program does not succeed. There are two cases.
 *
 * If a rollback may help, as after a kill, the rank dies: ending_die kills the companion with the
 * program's signal. The launcher and the other ranks then see an ordinary dead MPI process, and
 * recovery begins.
 *
 * If the failure would only recur, as when the program exits with an error, the whole run ends. One
 * rank calls ending_declare, and serve.c tells the others, which call ending_join. In
 * ending_confirm all store their last output, and that one rank writes the "ending": a file in DIR
 * with the exit status and the message. It tells the supervisor not to launch again. */
#include "transparent/companion/companion.h"

#include "foundation/base/invariant.h"
#include "foundation/os/debug_log.h"
#include "foundation/os/detour.h"
#include "foundation/os/durable.h"
#include "foundation/os/host.h"
#include "foundation/os/notify.h"
#include "foundation/rundir/paths.h"
#include "protocols/snapshot/store/store.h"
#include "rank/membership/membership.h"
#include "transparent/companion/connections/connections.h"
#include "transparent/companion/native.h"
#include "transparent/companion/risk.h"
#include "transparent/companion/task.h"

#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <string.h>
#include <sys/prctl.h>
#include <unistd.h>

#define ENDING_SECONDS 60.0 /* for all ranks to store their last output */

/* ---------------------------------------------------------------- the run ends */

void ending_join(companion *c, int status)
{
    /* If the ending cannot be written, the status must not ask for a restart, or claim a stop. */
    if (!c->is_ending) {
        c->exit_status = status == CAIRN_EXIT_AGAIN || status == CAIRN_EXIT_STOPPED ? CAIRN_EXIT_FAILURE : status;
    }
    c->is_ending = true;
}

/* Only the first cause is kept, since later failures usually follow from it. */
void ending_declare(companion *c, const cairn_ending *ending)
{
    if (!c->is_ending) {
        CAIRN_DEBUG(DEBUG_FAILURE, "this rank ends the run with status %d: %s", ending->status, ending->text);
        c->ending = *ending;
    }
    ending_join(c, ending->status);
}

void ending_write(const companion *c)
{
    if (c->ending.text[0] == '\0') {
        return;
    }
    const cairn_status status = cairn_ending_write(c->process->dir, c->process->launch, &c->ending, NULL);

    /* The supervisor prints the message, unless it could not be written or the status is 0. If DIR
     * is gone, the supervisor reports that instead. */
    if ((status != CAIRN_OK && status != CAIRN_E_NOT_FOUND) || c->ending.status == 0) {
        cairn_notify(c->ending.status == 0 ? CAIRN_WARNING : CAIRN_ERROR, "%s", c->ending.text);
        cairn_notify_await_reader(STDERR_FILENO); /* the end of the job could lose a warning */
    }
}

/* Waits until all ranks are ending. The reason may be that the command was started in the wrong
 * form, as when a rank calls a launcher. If no snapshot has to be kept, and no conversation would be
 * repeated, the ranks then roll the files back, so that the right line finds them as they were.
 * They also do so if one needs its own MPI (native.h), or has been kept from a stopped run's file:
 * the user has probably meant to resume that run, and this one may have appended to others of its
 * files. */
static cairn_status await_others(companion *c)
{
    cairn_snapshot_stats stats;
    cairn_error error;

    cairn_snapshot_get_stats(c->process, &stats);
    enum { IS_MISTAKE, HAS_SNAPSHOT, HAS_TALKED, NEEDS_OWN_MPI, HAS_LOST_DIR, FLAGS };
    const bool may_discard =
        c->is_script && native_keeps_start(c) && !cairn_store_has_kept(c->process->dir, c->process->run);
    const bool has_conflict = !c->is_step && cairn_inputs_have_conflict(c->inputs);
    uint64_t any[FLAGS] = {[IS_MISTAKE] = c->program.has_wrong_form || has_conflict,
                           [HAS_SNAPSHOT] = (c->snapshot > 0 || stats.attempts > 0) && !may_discard,
                           [HAS_TALKED] =
                               c->program.has_wrong_form && connections_check_rollback(c, 0, NULL) != CAIRN_OK,
                           [NEEDS_OWN_MPI] = c->program.needs_own_mpi ? c->count - c->rank : 0,
                           [HAS_LOST_DIR] = cairn_detour_check(NULL)};
    const cairn_status status = cairn_allreduce(c->process, any, any, FLAGS, CAIRN_U64, CAIRN_MAX);

    if (status == CAIRN_OK && any[HAS_LOST_DIR] != 0) {
        return CAIRN_OK;
    }
    if (status == CAIRN_OK && any[NEEDS_OWN_MPI] != 0 && c->is_script) {
        native_ask_for_commands(c);
        return CAIRN_OK;
    }
    if (status == CAIRN_OK && any[NEEDS_OWN_MPI] != 0 && c->has_task) {
        return native_fall_back(c, c->count - (uint32_t)any[NEEDS_OWN_MPI]);
    }
    if (status != CAIRN_OK || any[IS_MISTAKE] == 0 || any[HAS_SNAPSHOT] != 0 || any[HAS_TALKED] != 0 ||
        cairn_journal_undo(c->journal, (cairn_journal_position){0}, &error) != CAIRN_OK) {
        return status;
    }
    if (c->program.has_wrong_form && c->ending.text[0] != '\0') {
        (void)cairn_text_append(c->ending.text, sizeof c->ending.text, ". Its files are rolled back");
    }
    return cairn_barrier(c->process);
}

/* With spares, a rank that was wrongly taken for dead may see its program fail, since the journal
 * refuses its calls. It must not end the run. It can pass no barrier, so the ending is written only
 * after one. Without spares there is no such rank, and the ending is usually written first, where
 * no failure of another rank can prevent it. */
cairn_status ending_confirm(companion *c)
{
    cairn_process *const p = c->process;
    const double deadline = p->deadline;
    cairn_error error;

    CAIRN_ASSERT(c->is_ending);
    CAIRN_ASSERT(c->program.tree == NULL); /* so no more output can come */
    if (cairn_streams_sync(c->streams, &error) != CAIRN_OK && c->exit_status != cairn_exit_code(error.status)) {
        cairn_notify(CAIRN_WARNING, "the last output of rank %u may be lost: %s", c->rank, error.text);
    }
    /* Status 0 and the result of a step (one call of mpirun in a job script) are final, so all
     * output must be stored first. */
    const bool writes_late = p->recover || c->exit_status == 0 || c->is_step || c->program.has_wrong_form ||
                             c->program.needs_own_mpi || cairn_inputs_have_conflict(c->inputs);

    if (!writes_late) {
        ending_write(c);
    }
    (void)cairn_set_deadline(p, ENDING_SECONDS);
    const cairn_status status = await_others(c);

    if (status != CAIRN_OK) {
        (void)cairn_set_deadline(p, deadline); /* the rank may yet roll back and continue */
        return status;
    }
    if (writes_late) {
        ending_write(c);
    }
    return CAIRN_OK;
}

/* Advice for a refusal that a lack of resources has caused, or "". */
static const char *cure_of(const cairn_error *cause)
{
    if (cause->status == CAIRN_E_FULL) {
        return "; free some space and resume again";
    }
    return strstr(cause->text, strerror(EMFILE)) != NULL ? "; resume with a higher `ulimit -Hn`" : "";
}

cairn_ending ending_of_refusal(const companion *c, const cairn_error *cause)
{
    const int status = cairn_exit_code(cause->status);
    cairn_ending ending = {.status = status == CAIRN_EXIT_FAILURE || status == CAIRN_EXIT_AGAIN ? CAIRN_EXIT_NO_SNAPSHOT
                                                                                                : status};
    char host[CAIRN_HOST_NAME_BYTES];

    (void)snprintf(ending.text, sizeof ending.text, "snapshot %" PRIu64 " cannot be resumed (rank %u on %s): %s%s%s",
                   c->snapshot, c->rank, cairn_host_name(host), cause->text, cure_of(cause),
                   c->debugging.is_on ? "" : ". It is kept; to discard it: --start-over");
    return ending;
}

/* ---------------------------------------------------------------- the rank dies */

/* Kills the companion with the program's signal, so that the launcher reports the true cause.
 * SIGKILL stands in for a signal that would not end it. */
__attribute__((noreturn)) static void die_of(int signal)
{
    const struct sigaction standard = {.sa_handler = SIG_DFL};
    sigset_t only;

    (void)prctl(PR_SET_DUMPABLE, 0); /* the core file is the program's */
    (void)sigemptyset(&only);
    (void)sigaddset(&only, signal);
    if (signal != SIGSTOP && sigaction(signal, &standard, NULL) == 0 &&
        pthread_sigmask(SIG_UNBLOCK, &only, NULL) == 0) {
        (void)raise(signal);
    }
    (void)raise(SIGKILL);
    _exit(CAIRN_EXIT_AGAIN);
}

/* Ends the run if ranks are killed again and again without a new snapshot, and returns whether it
 * has. This is for recovery in place (--spares); the supervisor limits relaunches by itself. */
static bool end_on_repeated_kill(companion *c, int signal)
{
    if (crash_is_signal(signal) || !c->process->recover || c->program.state != PROGRAM_KILLED ||
        crash_count(c) < CRASH_KILLS_MAX) {
        return false;
    }
    cairn_ending ending = {.status = CAIRN_EXIT_GAVE_UP};

    (void)snprintf(ending.text, sizeof ending.text,
                   "rank %u was killed (signal %d, %s); that is %d deaths without a new snapshot, so giving up%s. "
                   "`cairn resume` resumes the run",
                   c->rank, signal, strsignal(signal), CRASH_KILLS_MAX,
                   signal == SIGKILL ? " (is there enough memory?)" : "");
    ending_declare(c, &ending);
    return true;
}

/* A first crash may be the fault of the host, but a second at the same place is the program's own
 * (the same signal at about the same age, crash.c). This then ends the run, and returns true. With
 * --own-restart no crash is repeated, since the next attempt would not know of this one. */
static bool end_on_repeated_crash(companion *c, int signal)
{
    if (!crash_is_signal(signal) || (!c->has_own_restart && crash_count(c) <= 1)) {
        return false;
    }
    if (signal == SIGSEGV && task_field(TASK_HAS_GPU) != NULL) {
        c->program.needs_own_mpi = true;
        c->program.failure =
            (cairn_ending){.text = "a rank keeps crashing, perhaps because it sends GPU-aware messages"};
    }
    cairn_ending ending = {.status = task_status_on_signal(signal), .is_own = true};

    (void)snprintf(ending.text, sizeof ending.text,
                   "rank %u crashed (signal %d, %s) %s: the program's own failure, not restarted", c->rank, signal,
                   strsignal(signal), c->has_own_restart ? CAIRN_ENDING_CRASHED_ONCE : CAIRN_ENDING_CRASHED);
    ending_declare(c, &ending);
    return true;
}

void ending_die(companion *c)
{
    const int signal = c->program.signal;

    /* The program has failed over a snapshot at risk. A spare would restore that snapshot again, so
     * the supervisor has to decide. */
    if (risk_has_failed()) {
        obstacles_flush_warning(c);
        ending_abort(c);
    }
    CAIRN_DEBUG(DEBUG_FAILURE, "this rank fails: a process of its program has died of signal %d (%s)", signal,
                strsignal(signal));
    (void)program_end(c, NULL); /* its last words on standard error may tell why */
    obstacles_flush_warning(c);
    cairn_report_memory_kill(c->process);
    if (end_on_repeated_kill(c, signal) || end_on_repeated_crash(c, signal)) {
        return;
    }
    /* The supervisor cannot name the cause if the program is frozen, or if a spare takes over. */
    if (signal == SIGSTOP) {
        cairn_notify(CAIRN_NOTE, "rank %u: the program is frozen, and counts as lost", c->rank);
    } else if (c->process->recover) {
        cairn_notify(CAIRN_NOTE, "rank %u: the program %s (signal %d, %s)", c->rank,
                     crash_is_signal(signal) ? "crashed" : "was killed", signal, strsignal(signal));
    }
    die_of(signal);
}

void ending_abort(companion *c)
{
    (void)program_end(c, NULL);
    cairn_enter(c->process);
    cairn_end_all(c->process, c->is_ending ? c->exit_status : CAIRN_EXIT_AGAIN);
}
