#include "command/supervisor/launcher/hydra/messages.h"

#include "foundation/base/parse.h"
#include "foundation/base/text.h"

#include <signal.h>
#include <sys/wait.h>

#define SIGNAL_STATUS 128 /* as in a shell, plus the signal's number */
#define ABORT_CALL    "application called MPI_Abort("

/* The first failure counts; the others follow from it. */
static bool knows_cause(const cairn_report *report)
{
    return report->failed_rank >= 0 || report->unfinalized_rank >= 0 || report->host_lost;
}

static void note_failure(cairn_report *report, uint32_t rank, int signal, int exit_status)
{
    if (!knows_cause(report) && rank < report->rank_count) {
        report->failed_rank = (int32_t)rank;
        report->signal = signal;
        report->exit_status = exit_status;
    }
}

/* The two reports arrive in either order. */
static void check_absent_rank(cairn_report *report)
{
    if (report->has_begun_mpi && report->rank_without_mpi >= 0 && !knows_cause(report)) {
        report->unfinalized_rank = report->rank_without_mpi;
        report->has_fatal_end = true;
        (void)cairn_text_append(report->last_message, sizeof report->last_message,
                                "Rank %d has exited without calling MPI_Init, in which other ranks wait for it.\n",
                                report->rank_without_mpi);
    }
}

static bool parse_rank(cairn_report *report, const char *line)
{
    const char *at = strstr(line, "]" CAIRN_RANK_TAG);
    uint32_t rank;
    uint32_t number;

    if (at == NULL || !cairn_take_text(&at, "]" CAIRN_RANK_TAG) || !cairn_take_u32(&at, &rank) ||
        rank >= report->rank_count || !cairn_take_text(&at, "]] ")) {
        return false;
    }
    if (cairn_take_text(&at, CAIRN_RANK_BEGUN)) {
        report->has_begun_mpi = true;
        check_absent_rank(report);
        return true;
    }
    const bool by_signal = cairn_take_text(&at, CAIRN_RANK_KILLED);

    if ((!by_signal && !cairn_take_text(&at, CAIRN_RANK_EXITED)) || !cairn_take_u32(&at, &number) ||
        number > UINT8_MAX) {
        return false;
    }
    const bool is_fatal = cairn_rank_end_is_fatal(by_signal, (int)number, at);

    if (number > 0) {
        note_failure(report, rank, by_signal ? (int)number : -1, by_signal ? -1 : (int)number);
    } else if (is_fatal && !knows_cause(report)) {
        report->unfinalized_rank = (int32_t)rank;
    } else if (strcmp(at, CAIRN_RANK_WITHOUT_MPI) == 0 && report->rank_without_mpi < 0) {
        report->rank_without_mpi = (int32_t)rank;
        check_absent_rank(report);
    }
    report->has_fatal_end = report->has_fatal_end || is_fatal;
    report->ended_count++;
    return true;
}

/* "Abort(3) on node 1 (rank 1 in comm 0): application called MPI_Abort(MPI_COMM_WORLD, 3) - process
 * 1", which MPICH 3.3 begins at "application". After an error of MPI its text follows instead. */
static bool parse_abort(cairn_report *report, const char *line)
{
    const char *at = line;
    int64_t code;
    uint32_t rank;

    if (cairn_take_text(&at, "Abort(") && cairn_take_i64(&at, &code) && cairn_take_text(&at, ") on node ") &&
        cairn_take_u32(&at, &rank)) {
        note_failure(report, rank, -1, (uint8_t)code);
        return strstr(at, ABORT_CALL) != NULL;
    }
    at = cairn_starts_with(line, ABORT_CALL) ? strchr(line, ',') : NULL;
    if (at != NULL && cairn_take_text(&at, ", ") && cairn_take_i64(&at, &code) &&
        cairn_take_text(&at, ") - process ") && cairn_take_u32(&at, &rank)) {
        note_failure(report, rank, -1, (uint8_t)code);
        return true;
    }
    return false;
}

/* "[mpiexec@moss] control_cb (pm/pmiserv/pmiserv_cb.c:206): assert (!closed) failed" tells that a
 * proxy is gone, but not which. The proxies print the like whenever mpiexec ends the job. */
static bool parse_hydra(cairn_report *report, const char *line)
{
    if (!cairn_starts_with(line, "[mpiexec@")) {
        return cairn_starts_with(line, "[proxy:") && strchr(line, '@') != NULL;
    }
    if (!knows_cause(report)) {
        report->host_lost = strstr(line, "] control_cb (") != NULL;
        (void)cairn_text_append(report->last_message, sizeof report->last_message, "%s\n", line);
    }
    return true;
}

bool cairn_hydra_parse_line(cairn_report *report, const char *line)
{
    return parse_rank(report, line) || parse_abort(report, line) || parse_hydra(report, line);
}

int cairn_hydra_wait_status(const cairn_report *report, int wait_status)
{
    if (report->signal > 0) {
        return W_EXITCODE((SIGNAL_STATUS + report->signal) & UINT8_MAX, 0);
    }
    if (report->failed_rank >= 0) {
        return W_EXITCODE(report->exit_status, 0);
    }
    if (report->unfinalized_rank >= 0 || report->start_failed) {
        return W_EXITCODE(1, 0);
    }
    /* Hydra exits with the signal that has killed a cairn-rank. */
    return wait_status == W_EXITCODE(SIGKILL, 0) ? W_EXITCODE(SIGNAL_STATUS + SIGKILL, 0) : wait_status;
}
