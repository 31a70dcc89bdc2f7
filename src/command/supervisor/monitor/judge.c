#include "command/supervisor/monitor/judge.h"

#include "command/supervisor/monitor/startup.h"
#include "foundation/base/text.h"

#include <signal.h>
#include <sys/wait.h>

#define SIGNAL_STATUS 128 /* as in a shell, plus the signal's number */
/* A transparent program's own failure comes as an ending (rundir/ending.h), and is not judged
 * here. */
#define COMPANION  "Cairn's own process (cairn-companion)"
#define SIGNAL_MAX 64
#define NAMED_MAX  4 /* ranks that have vanished */

/* ---------------------------------------------------------------- questions about the evidence */

static int launcher_status(const cairn_evidence *e)
{
    return WIFEXITED(e->wait_status) ? WEXITSTATUS(e->wait_status) : SIGNAL_STATUS + WTERMSIG(e->wait_status);
}

/* The signal that has ended a rank, or -1. Sometimes mpirun names no rank, and only its exit status
 * shows the signal; its own errors always come with a message. */
static int fatal_signal(const cairn_evidence *e)
{
    const int signal = launcher_status(e) - SIGNAL_STATUS;

    if (e->report.signal > 0) {
        return e->report.signal;
    }
    return e->report.failed_rank < 0 && e->report.last_message[0] == '\0' && signal > 0 && signal <= SIGNAL_MAX ? signal
                                                                                                                : -1;
}

/* Whether a rank has left neither an exit status nor an earlier report of success. */
static bool has_vanished(const cairn_heartbeat *rank)
{
    return cairn_rank_has_joined(rank) && rank->exit < 0 && !cairn_heartbeat_succeeded(rank);
}

/* The rank with the most telling nonzero exit status, or -1: a failure of the job's own comes
 * before a stop, and a stop before a request to restart. */
static int32_t find_nonzero_exit(const cairn_ranks *ranks)
{
    int32_t found = -1;
    int best = 0;

    for (uint32_t i = 0; i < ranks->count; i++) {
        const int status = ranks->of[i].exit;
        const int weight = status <= 0 ? 0 : status == CAIRN_EXIT_AGAIN ? 1 : status == CAIRN_EXIT_STOPPED ? 2 : 3;

        if (weight > best) {
            best = weight;
            found = (int32_t)i;
        }
    }
    return found;
}

/* The first rank that has exited with 0 before cairn_finalize returned, or -1. */
static int32_t find_unfinalized(const cairn_ranks *ranks)
{
    for (uint32_t i = 0; i < ranks->count; i++) {
        if (ranks->of[i].exit == 0 && ranks->of[i].phase != CAIRN_PHASE_FINISHED) {
            return (int32_t)i;
        }
    }
    return -1;
}

/* Such a rank, if other ranks were ended because of it. mpirun then names no rank and no status. */
static int32_t find_premature_exit(const cairn_ranks *ranks)
{
    for (uint32_t i = 0; i < ranks->count; i++) {
        if (has_vanished(&ranks->of[i]) || ranks->of[i].exit == CAIRN_EXIT_AGAIN) {
            return find_unfinalized(ranks);
        }
    }
    return -1;
}

/* ---------------------------------------------------------------- verdicts on single causes */

static cairn_verdict killed(int32_t rank, int signal)
{
    char who[32] = "a rank";

    if (rank >= 0) {
        (void)snprintf(who, sizeof who, "rank %d", rank);
    }
    return cairn_is_crash(signal) ? cairn_verdict_restart("%s crashed (signal %d, %s)", who, signal, strsignal(signal))
                                  : cairn_verdict_restart("%s was killed (signal %d)", who, signal);
}

static cairn_verdict host_lost(const cairn_report *report)
{
    return cairn_verdict_restart("host %s was lost", report->lost_host[0] != '\0' ? report->lost_host : "(unnamed)");
}

static cairn_verdict exited(const cairn_evidence *e, int32_t rank, int status)
{
    if (status == CAIRN_EXIT_STOPPED) {
        return CAIRN_VERDICT(STOPPED);
    }
    if (status == CAIRN_EXIT_AGAIN) {
        return cairn_verdict_restart("rank %d gave up (exit status 75: a peer was lost or a wait timed out)", rank);
    }
    return cairn_verdict_failed(status, "%s %d ended with exit status %d%s",
                                e->plan->options->kind.saves_processes ? COMPANION " of rank" : "rank", rank, status,
                                e->shutdown->phase != CAIRN_SHUTDOWN_NONE ? " while the job was stopping" : "");
}

/* `status` is the launcher's, which is 0 while failures are tolerated. */
static cairn_verdict unfinalized(int32_t rank, int status)
{
    return cairn_verdict_failed(status != 0 ? status : CAIRN_EXIT_FAILURE,
                                "rank %d exited without calling MPI_Finalize", rank);
}

static cairn_verdict exited_prematurely(const cairn_evidence *e, int32_t rank)
{
    const cairn_program_kind kind = e->plan->program->kind;

    if (kind == CAIRN_PROGRAM_UNMODIFIED || kind == CAIRN_PROGRAM_LINKED) {
        return unfinalized(rank, 0);
    }
    return cairn_verdict_failed(CAIRN_EXIT_FAILURE,
                                "rank %d ended with exit status 0 in the middle of the job, without cairn_leave", rank);
}

/* Returns CAIRN_OUTCOME_NONE if no rank has vanished. */
static cairn_verdict vanished(const cairn_evidence *e)
{
    const bool all_have_joined = e->ranks.joined == e->ranks.count;
    char list[64] = "";
    uint32_t count = 0;

    for (uint32_t i = 0; i < e->ranks.count; i++) {
        const cairn_heartbeat *const rank = &e->ranks.of[i];
        /* Only the summary shows that it has joined: the file of its host cannot be read. */
        const bool is_missing = all_have_joined && !cairn_rank_has_joined(rank);

        if ((is_missing || has_vanished(rank)) && count++ < NAMED_MAX) {
            (void)cairn_text_append(list, sizeof list, "%s %u", count > 1 ? "," : "", i);
        }
    }
    if (count > NAMED_MAX) {
        (void)cairn_text_append(list, sizeof list, " and %u more", count - NAMED_MAX);
    }
    return count == 0 ? CAIRN_VERDICT(NONE)
                      : cairn_verdict_restart("%s%s vanished (%s ended with status %d)",
                                              cairn_plural_of(count, "rank", "ranks"), list,
                                              e->plan->options->launcher->name, launcher_status(e));
}

/* What the loss of a rank means depends on how far the job was. `signal` is 0 if it is unknown. */
static cairn_verdict weigh_loss(const cairn_evidence *e, cairn_verdict loss, int signal)
{
    const int32_t failed = find_nonzero_exit(&e->ranks);

    if (!cairn_evidence_all_finishing(e)) {
        return loss;
    }
    if (failed >= 0 && e->ranks.of[failed].exit != CAIRN_EXIT_AGAIN) { /* the loss came afterwards */
        return exited(e, failed, e->ranks.of[failed].exit);
    }
    for (uint32_t i = 0; i < e->ranks.count; i++) {
        if (!cairn_heartbeat_succeeded(&e->ranks.of[i])) {
            return cairn_verdict_failed(signal > 0 ? SIGNAL_STATUS + signal : CAIRN_EXIT_FAILURE,
                                        "%s while exiting, before the job had reported whether it succeeded",
                                        loss.text);
        }
    }
    loss.outcome = CAIRN_OUTCOME_DONE;
    return loss;
}

/* ---------------------------------------------------------------- the four kinds of ending */

/* Failures are tolerated, and `finished` stands for the job. */
static cairn_verdict judge_survivors(const cairn_evidence *e, int32_t finished)
{
    const char *const program = e->plan->program->name;
    bool has_succeeded = false;
    int status = 0;

    if (e->ranks.of[finished].exit > 0) {
        return exited(e, finished, e->ranks.of[finished].exit);
    }
    for (uint32_t i = 0; i < e->ranks.count; i++) {
        const cairn_heartbeat *const rank = &e->ranks.of[i];

        has_succeeded = has_succeeded || (rank->phase == CAIRN_PHASE_FINISHED && cairn_heartbeat_succeeded(rank));
    }
    if (!has_succeeded) {
        return cairn_verdict_failed(CAIRN_EXIT_FAILURE,
                                    "all ranks died while exiting, before the job had reported whether it succeeded");
    }
    int32_t rank = cairn_evidence_failed_wrapper(e, &status);
    if (rank >= 0) {
        return cairn_verdict_failed(status, "%s failed after rank %d had ended with exit status 0", program, rank);
    }
    rank = cairn_evidence_pending_wrapper(e);
    if (rank >= 0) {
        return cairn_verdict_failed(CAIRN_EXIT_FAILURE,
                                    "rank %d ended with exit status 0, but mpirun did not report how %s ended there",
                                    rank, program);
    }
    return CAIRN_VERDICT(DONE);
}

/* The launcher reports success. The ranks that have joined must confirm it. */
static cairn_verdict judge_success(const cairn_evidence *e)
{
    const cairn_report *const report = &e->report;
    const int32_t failed = find_nonzero_exit(&e->ranks);
    const int32_t premature = find_premature_exit(&e->ranks);

    if (failed >= 0) {
        return exited(e, failed, e->ranks.of[failed].exit);
    }
    if (premature >= 0) {
        return exited_prematurely(e, premature);
    }
    for (uint32_t i = 0; i < e->ranks.count; i++) {
        const cairn_heartbeat *const rank = &e->ranks.of[i];

        /* Across hosts, Open MPI 5 may exit with 0 after it has reported a failure. */
        if (cairn_rank_has_joined(rank) && rank->exit < 0 && rank->phase != CAIRN_PHASE_FINISHED) {
            return report->host_lost    ? host_lost(report)
                   : report->signal > 0 ? killed(report->failed_rank, report->signal)
                                        : cairn_verdict_restart("rank %u vanished without an exit status", i);
        }
    }
    return CAIRN_VERDICT(DONE);
}

/* The launch has failed, and there is no heartbeat. */
static cairn_verdict judge_unjoined(const cairn_evidence *e)
{
    const cairn_report *const report = &e->report;
    const char *const program = e->plan->options->kind.saves_processes ? COMPANION : e->plan->program->name;
    const bool is_unmodified = e->plan->program->kind == CAIRN_PROGRAM_UNMODIFIED; /* it need not join */
    const int status = launcher_status(e);
    const int signal = fatal_signal(e);

    if (signal > 0) {
        const cairn_verdict loss = killed(report->failed_rank, signal);

        return cairn_is_crash(signal)
                   ? cairn_verdict_failed(
                         SIGNAL_STATUS + signal, "%s%s", loss.text,
                         e->plan->options->kind.saves_processes ? ": " COMPANION ", before the program began" : "")
                   : loss;
    }
    /* mpirun counts such a rank several times. It may think that all have ended, and fail. */
    if (report->first_abnormal_by_signal && !e->plan->traits->is_local) {
        return cairn_startup_early_end(report->first_abnormal_rank);
    }
    if (status == CAIRN_EXIT_AGAIN) {
        return cairn_verdict_restart("the job gave up while it was starting (exit status 75)");
    }
    if (is_unmodified && report->exit_status > 0) {
        return cairn_verdict_failed(status != 0 ? status : CAIRN_EXIT_FAILURE, "rank %d ended with exit status %d",
                                    report->failed_rank, report->exit_status);
    }
    if (status == 0) { /* failures are tolerated; on a full disk no rank can record its exit status */
        const bool is_full = cairn_heartbeat_probe(e->plan->options->dir) == CAIRN_E_FULL;

        return cairn_verdict_failed(is_full ? cairn_exit_code(CAIRN_E_FULL) : CAIRN_EXIT_FAILURE,
                                    "%s ended before it joined the job%s", program,
                                    is_full ? ": the disk is full" : "");
    }
    if (report->exit_status > 0 || report->last_message[0] == '\0') {
        return cairn_verdict_failed(status, "%s ended with exit status %d%s", program, status,
                                    is_unmodified ? "" : " before it joined the job");
    }
    return cairn_verdict_failed(status, "%s could not start %s (exit status %d)", e->plan->options->launcher->name,
                                program, status);
}

/* A container's runtime, like a script, turns the signal that ends its child into an exit status. */
static bool has_died_behind_wrapper(const cairn_evidence *e, int32_t rank)
{
    const cairn_heartbeat *const own = rank >= 0 && (uint32_t)rank < e->ranks.count ? &e->ranks.of[rank] : NULL;

    return own != NULL && cairn_rank_has_joined(own) && own->exit < 0 && own->phase != CAIRN_PHASE_FINISHED &&
           (own->wrapper != 0 || e->plan->options->container != NULL);
}

/* The launch has failed after ranks had joined. */
static cairn_verdict judge_failure(const cairn_evidence *e)
{
    const cairn_report *const report = &e->report;
    const cairn_ranks *const ranks = &e->ranks;

    if (report->signal > 0) {
        return weigh_loss(e, killed(report->failed_rank, report->signal), report->signal);
    }
    const int32_t rank = report->exit_status > 0 ? report->failed_rank : find_nonzero_exit(ranks);
    const int status = report->exit_status > 0 ? report->exit_status : rank >= 0 ? ranks->of[rank].exit : 0;
    if ((status == 0 || status == CAIRN_EXIT_AGAIN) && find_premature_exit(ranks) >= 0) {
        return exited_prematurely(e, find_premature_exit(ranks));
    }
    /* That rank had done its work when it saw another one fail. */
    if (status == CAIRN_EXIT_AGAIN && cairn_evidence_all_finishing(e)) {
        return weigh_loss(e, cairn_verdict_restart("a rank was lost"), 0);
    }
    const int signal = status - SIGNAL_STATUS;

    /* A companion repeats any signal that has ended its program. */
    if ((signal == SIGKILL || (signal > 0 && signal < NSIG && e->plan->options->container != NULL)) &&
        has_died_behind_wrapper(e, rank)) {
        return weigh_loss(e, killed(rank, signal), signal);
    }
    if (status > 0) {
        return exited(e, rank, status);
    }
    if (fatal_signal(e) > 0) {
        return weigh_loss(e, killed(-1, fatal_signal(e)), fatal_signal(e));
    }
    const cairn_verdict loss = vanished(e);
    if (loss.outcome != CAIRN_OUTCOME_NONE) {
        return weigh_loss(e, loss, 0);
    }
    if (ranks->joined < ranks->count) {
        return cairn_verdict_restart("%u of %u ranks never joined (%s ended with status %d)",
                                     ranks->count - ranks->joined, ranks->count, e->plan->options->launcher->name,
                                     launcher_status(e));
    }
    if (find_unfinalized(ranks) >= 0 && !cairn_program_is_native(e->plan->program)) {
        return unfinalized(find_unfinalized(ranks), launcher_status(e));
    }
    return CAIRN_VERDICT(DONE);
}

static cairn_verdict judge_ending(const cairn_evidence *e)
{
    const bool tolerates_failures = cairn_run_tolerates_failures(e->plan->options);
    const int32_t finished = tolerates_failures ? cairn_evidence_finished_rank(e) : -1;

    if (finished >= 0) {
        return judge_survivors(e, finished);
    }
    if (launcher_status(e) == 0 && !tolerates_failures) {
        return judge_success(e);
    }
    /* Even finished ranks' output may be lost with it. An answer twice is better than none. */
    if (WIFSIGNALED(e->wait_status) && e->report.failed_rank < 0) {
        return cairn_verdict_restart("%s was killed (signal %d)", e->plan->options->launcher->name,
                                     WTERMSIG(e->wait_status));
    }
    if (e->report.host_lost) {
        return host_lost(&e->report);
    }
    if (e->report.unfinalized_rank >= 0 && !cairn_program_is_native(e->plan->program) &&
        find_nonzero_exit(&e->ranks) < 0) {
        return unfinalized(e->report.unfinalized_rank, launcher_status(e));
    }
    return e->ranks.joined == 0 ? judge_unjoined(e) : judge_failure(e);
}

/* Whether the program may have cut its work short because of a request to stop. Slurm sends SIGTERM
 * to the ranks as well as to the supervisor, and many programs then exit early with 0. */
static bool may_have_left_early(const cairn_evidence *e)
{
    const bool by_signal = e->shutdown->by_signal;
    bool was_asked = by_signal && (e->ranks.joined == 0 || e->plan->program->kind == CAIRN_PROGRAM_UNMODIFIED);
    bool any_complete = false;
    bool any_incomplete = false;

    for (uint32_t i = 0; i < e->ranks.count; i++) {
        const cairn_heartbeat *const rank = &e->ranks.of[i];

        any_complete = any_complete || (rank->total > 0 && rank->done >= rank->total);
        any_incomplete = any_incomplete || rank->done < rank->total;
        was_asked = was_asked || rank->early == CAIRN_EARLY_TOLD || (rank->early == CAIRN_EARLY_ON_SIGNAL && by_signal);
    }
    return was_asked && (any_incomplete || !any_complete);
}

cairn_verdict cairn_judge(const cairn_evidence *evidence)
{
    const cairn_verdict verdict = judge_ending(evidence);
    /* A signal handler may also call exit(0) or exit(128 + SIGTERM), without MPI_Finalize. */
    const bool has_just_exited =
        verdict.outcome == CAIRN_OUTCOME_FAILED &&
        (verdict.exit_status == SIGNAL_STATUS + SIGTERM ||
         (find_nonzero_exit(&evidence->ranks) < 0 &&
          (find_unfinalized(&evidence->ranks) >= 0 || evidence->report.unfinalized_rank >= 0)));

    if ((verdict.outcome == CAIRN_OUTCOME_DONE || has_just_exited) && may_have_left_early(evidence)) {
        return (cairn_verdict){.outcome = CAIRN_OUTCOME_STOPPED,
                               .text = "the program ended after the request to stop, and had not reported all its "
                                       "work done"};
    }
    return verdict;
}
