#include "command/supervisor/launcher/report.h"

#include "foundation/base/array.h"
#include "foundation/base/parse.h"
#include "foundation/base/text.h"
#include "foundation/os/rank/mpi_family.h"

#include <ctype.h>
#include <signal.h>
#include <stdio.h>
#include <sys/wait.h>

bool cairn_report_init(cairn_report *report, uint32_t rank_count, bool tasks_are_ranks)
{
    *report = (cairn_report){.tasks_are_ranks = tasks_are_ranks,
                             .failed_rank = -1,
                             .signal = -1,
                             .exit_status = -1,
                             .unfinalized_rank = -1,
                             .rank_without_mpi = -1,
                             .ends = calloc(rank_count, sizeof *report->ends),
                             .rank_count = rank_count,
                             .first_abnormal_rank = -1,
                             .highest_aborted_rank = -1};
    return report->ends != NULL;
}

void cairn_report_free(cairn_report *report)
{
    free(report->ends);
    free(report->ended_daemons);
    report->ends = NULL;
    report->ended_daemons = NULL;
}

void cairn_report_confirm_daemons(cairn_report *report)
{
    report->lost_daemon_count = report->ended_daemon_count;
    report->is_ending = true;
}

bool cairn_is_crash(int signal)
{
    return signal == SIGSEGV || signal == SIGABRT || signal == SIGBUS || signal == SIGFPE || signal == SIGILL ||
           signal == SIGSYS || signal == SIGTRAP;
}

int cairn_report_crash(const cairn_report *report)
{
    const int signal = report->signal > 0 ? report->signal : report->backtrace_signal;

    return cairn_is_crash(signal) && !report->host_lost && report->lost_daemon_count == 0 ? signal : 0;
}

/* Returns what follows the first `marker` in `text`, or NULL. `text` may be NULL too. */
static const char *after(const char *text, const char *marker)
{
    const char *const found = text == NULL ? NULL : strstr(text, marker);

    return found == NULL ? NULL : found + strlen(marker);
}

/* Returns the number with which `text` begins, or -1. */
static int32_t number_at(const char *text)
{
    const uint64_t number = cairn_leading_u64(text, UINT64_MAX);

    return number <= INT32_MAX ? (int32_t)number : -1;
}

static bool contains_any(const char *text, const char *const *phrases, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (strstr(text, phrases[i]) != NULL) {
            return true;
        }
    }
    return false;
}

/* The first failure counts; the others follow from it. */
static void note_failure(cairn_report *report, int32_t rank, int signal, int exit_status)
{
    if (report->failed_rank < 0) {
        report->failed_rank = rank;
        report->signal = signal;
        report->exit_status = exit_status;
    }
}

static void note_abort(cairn_report *report, int32_t rank)
{
    report->highest_aborted_rank = rank > report->highest_aborted_rank ? rank : report->highest_aborted_rank;
}

/* `name` ends at a space or comma, and may be NULL. */
static void note_lost_host(cairn_report *report, const char *name)
{
    report->host_lost = true;
    if (name != NULL) {
        (void)snprintf(report->lost_host, sizeof report->lost_host, "%.*s", (int)strcspn(name, " ,\r"), name);
    }
}

static void parse_start_failure(cairn_report *report, const char *text)
{
    static const char *const phrases[] = {
        "An ORTE daemon has unexpectedly failed after launch", "srun: error: Unable to create step",
        "srun: error: Unable to confirm allocation", "srun: error: Unable to allocate resources"};

    report->start_failed = report->start_failed || contains_any(text, phrases, CAIRN_COUNT_OF(phrases));
}

/* ---------------------------------------------------------------- why mpirun has ended the job */

/* "mpirun noticed that process rank 2 with PID 4711 on node vm exited on signal 9 (Killed)." */
static void parse_signal(cairn_report *report, const char *text)
{
    const char *const rank = after(text, "process rank ");
    const char *const signal = after(rank, " exited on signal ");

    if (signal != NULL) {
        note_failure(report, number_at(rank), number_at(signal), -1);
    }
}

/* "Process name: [[20028,1],2] Exit code: 3". In Open MPI 5 the name is "[prterun-host-17@1,2]". */
static void parse_exit(cairn_report *report, const char *text)
{
    const char *const name = after(text, "Process name: [");
    const char *const status = after(name, "Exit code:");

    if (status != NULL) {
        const char *const comma = memrchr(name, ',', strcspn(name, " "));

        note_failure(report, comma == NULL ? -1 : number_at(comma + 1), -1, number_at(status));
    }
}

/* "MPI_ABORT was invoked on rank 1 ... with errorcode 75"; Open MPI 5: "Errorcode: 75". */
static void parse_abort(cairn_report *report, const char *text)
{
    const char *const rank = after(text, "MPI_ABORT was invoked on rank ");
    const char *code = after(rank, "with errorcode ");

    code = code != NULL ? code : after(rank, "Errorcode: ");
    if (code != NULL) {
        note_failure(report, number_at(rank), -1, (uint8_t)cairn_leading_i64(code, 0));
        note_abort(report, number_at(rank));
    }
}

/* "mpirun has exited due to process rank 1 with PID 0 on node moss exiting improperly." */
static void parse_unfinalized(cairn_report *report, const char *text)
{
    const char *const rank = after(text, "process rank ");

    if (after(rank, " exiting improperly") != NULL && report->failed_rank < 0) {
        report->unfinalized_rank = number_at(rank);
    }
}

static void parse_lost_daemon(cairn_report *report, const char *text)
{
    const char *const rest = after(text, "lost communication with a remote daemon");

    if (rest != NULL) {
        note_lost_host(report, after(after(rest, "Remote daemon:"), " on node "));
    }
}

/* Replaces each run of white space by one space: where a sentence wraps depends on names. */
static void unwrap(const char *text, char *unwrapped)
{
    char *to = unwrapped;

    for (; *text != '\0'; text++) {
        if (!isspace((unsigned char)*text)) {
            *to++ = *text;
        } else if (to != unwrapped && to[-1] != ' ') {
            *to++ = ' ';
        }
    }
    *to = '\0';
}

bool cairn_report_parse_block(cairn_report *report, const char *block, size_t bytes)
{
    /* Every message that mpirun prints about a failure contains one of these. */
    static const char *const keywords[] = {"mpirun",       "prterun",     "ORTE",        "PRTE",         "PMI",
                                           "Open MPI",     "Open RTE",    "MPI_",        "daemon",       "ocal host",
                                           "MCA",          "component",   "Primary job", "peer process", "hwloc",
                                           "process rank", "Process name"};
    char message[sizeof report->last_message];
    char text[sizeof message];

    (void)snprintf(message, sizeof message, "%.*s", (int)bytes, block);
    unwrap(message, text);
    if (!contains_any(text, keywords, CAIRN_COUNT_OF(keywords))) {
        return false;
    }
    parse_signal(report, text);
    parse_exit(report, text);
    parse_abort(report, text);
    parse_unfinalized(report, text);
    parse_lost_daemon(report, text);
    parse_start_failure(report, text);
    if (strstr(text, "Per user-direction, the job has been aborted") == NULL) { /* which explains nothing */
        memcpy(report->last_message, message, strlen(message) + 1);
    }
    return true;
}

/* ---------------------------------------------------------------- the end of each rank */

/* The first report counts: Open MPI 4 later calls a failed rank "normally terminated". */
static void note_end(cairn_report *report, uint32_t rank, cairn_rank_end end)
{
    if (rank < report->rank_count && report->ends[rank].how == CAIRN_END_UNREPORTED) {
        report->ends[rank] = end;
    }
}

/* Open MPI 4: "[stone:00017] [[18942,0],0] ACTIVATE PROC [[18942,1],3] STATE ABORTED BY SIGNAL AT
 * ...". The ranks are job 1; job 0 is the daemons. */
static void parse_orte_state(cairn_report *report, const char *line)
{
    static const struct {
        const char *name;
        cairn_rank_end end;
        bool is_abnormal;
    } states[] = {
        {"NORMALLY TERMINATED", {.how = CAIRN_END_SUCCESS}, false},
        {"TERMINATED WITHOUT SYNC", {.how = CAIRN_END_SUCCESS}, true},
        {"EXITED WITH NON-ZERO", {.how = CAIRN_END_FAILURE}, true},
        {"ABORTED BY SIGNAL", {.how = CAIRN_END_SIGNAL}, true},
        {"ABORTED", {.how = CAIRN_END_UNREPORTED}, true},
        {"CALLED ABORT", {.how = CAIRN_END_UNREPORTED}, true},
    };
    const char *at = after(after(line, " ACTIVATE PROC [["), ",1],");
    uint32_t rank;

    if (at == NULL || !cairn_take_u32(&at, &rank) || rank > INT32_MAX || !cairn_take_text(&at, "] STATE ")) {
        return;
    }
    if (cairn_starts_with(at, "CALLED ABORT")) { /* Open MPI 4 loses some messages of its ranks */
        note_abort(report, (int32_t)rank);
    }
    for (size_t i = 0; i < CAIRN_COUNT_OF(states); i++) {
        if (cairn_starts_with(at, states[i].name)) {
            note_end(report, rank, states[i].end);
            if (states[i].is_abnormal && report->first_abnormal_rank < 0) {
                report->first_abnormal_rank = (int32_t)rank;
                report->first_abnormal_by_signal = states[i].end.how == CAIRN_END_SIGNAL;
            }
            return;
        }
    }
}

/* "... ACTIVATE PROC [[18942,0],2] STATE COMMUNICATION FAILURE AT ...". mpirun ends the other
 * daemons after it has failed to relay to such a daemon, or when no rank is left. */
static void parse_orte_daemon(cairn_report *report, const char *line)
{
    const char *at = after(after(line, " ACTIVATE PROC [["), ",0],");
    uint32_t daemon;

    if (report->is_ending) {
        return;
    }
    if (at != NULL && cairn_take_u32(&at, &daemon) && cairn_starts_with(at, "] STATE COMMUNICATION FAILURE")) {
        uint32_t *const added =
            CAIRN_APPEND(report->ended_daemons, report->ended_daemon_count, report->ended_daemon_capacity);

        if (added != NULL) {
            *added = daemon;
        }
    } else if (after(after(line, " grpcomm:direct:send_relay proc "), " not running") != NULL ||
               after(after(line, ",0],0] ACTIVATE JOB ["), ",1] STATE NORMALLY TERMINATED") != NULL) {
        cairn_report_confirm_daemons(report);
    }
}

static cairn_rank_end exited_with(int status)
{
    return (cairn_rank_end){status == 0 ? CAIRN_END_SUCCESS : CAIRN_END_FAILURE, (uint8_t)status};
}

/* Open MPI 5: "[stone:00017] [...] odls:waitpid_fired child [prterun-stone-17@1,3] exit code 2". */
static void parse_prte_state(cairn_report *report, const char *line)
{
    const cairn_rank_end killed = {.how = CAIRN_END_SIGNAL};
    const char *at = after(after(line, " odls:waitpid_fired child "), "@1,");
    uint32_t rank;

    if (at == NULL || !cairn_take_u32(&at, &rank)) {
        return;
    }
    if (cairn_take_text(&at, "] exit code ")) {
        note_end(report, rank, exited_with(number_at(at)));
    } else if (cairn_take_text(&at, "] terminated with signal")) {
        note_end(report, rank, killed);
    } else if (cairn_take_text(&at, "] was already dead exit code ")) {
        const int wait_status = number_at(at);

        note_end(report, rank, WIFEXITED(wait_status) ? exited_with(WEXITSTATUS(wait_status)) : killed);
    }
}

/* ---------------------------------------------------------------- other sources */

static int signal_described_as(const char *text)
{
    int found = -1;

    for (int signal = 1; signal < 32; signal++) {
        found = cairn_starts_with(text, strsignal(signal)) ? signal : found;
    }
    return found;
}

/* "moss: task 1: Killed", or "moss: tasks 3-5,7: Exited with exit code 3" (3 counts). */
static void parse_task_end(cairn_report *report, const char *at)
{
    const size_t host_length = strcspn(at, ": ");

    at += host_length;
    if (host_length == 0 || (!cairn_take_text(&at, ": task ") && !cairn_take_text(&at, ": tasks "))) {
        return;
    }
    const int32_t rank = number_at(at);
    at += strspn(at, "-0123456789,");
    if (rank < 0 || !cairn_take_text(&at, ": ") || *at == '\0') {
        return;
    }
    if (cairn_take_text(&at, "Exited with exit code ")) {
        note_failure(report, rank, -1, number_at(at));
    } else {
        note_failure(report, rank, cairn_starts_with(at, "Out Of Memory") ? SIGKILL : signal_described_as(at), -1);
    }
}

/* "slurmstepd: error: Detected 1 oom_kill event in StepId=7.0. ...", or "oom-kill event(s)". Slurm
 * removes the step's control group, and with version 1 its count of kills. */
static void parse_memory_kill(cairn_report *report, const char *line)
{
    static const char *const phrases[] = {" oom_kill event", " oom-kill event", ": Out Of Memory"};

    report->memory_kill = report->memory_kill || contains_any(line, phrases, CAIRN_COUNT_OF(phrases));
}

/* These lines also come from the srun with which mpirun starts its daemons. */
static void parse_srun_error(cairn_report *report, const char *line)
{
    const char *at = line;

    if (!cairn_take_text(&at, "srun: error: ") || report->host_lost) {
        return;
    }
    if (cairn_take_text(&at, "Node failure on ")) {
        note_lost_host(report, at);
    } else if (report->tasks_are_ranks) {
        parse_task_end(report, at);
    }
    if (report->tasks_are_ranks && report->failed_rank < 0) { /* it may explain why nothing has started */
        (void)cairn_text_append(report->last_message, sizeof report->last_message, "%s\n", line);
    }
}

/* Open MPI and MPICH print these about the variables of companion/relay/environment.c. */
void cairn_report_parse_bypass(cairn_report *report, const char *text, size_t bytes)
{
    if (cairn_shows_bypass(text, bytes)) {
        (void)snprintf(report->other_mpi, sizeof report->other_mpi, CAIRN_BYPASS_MESSAGE);
    }
}

/* "[stone:00017] *** An error occurred in MPI_Put", and later "[stone:00017] *** MPI_ERR_RMA_SYNC:
 * ...". Only the first error is kept; those of other ranks follow from it. */
static void parse_mpi_error(cairn_report *report, const char *line)
{
    const char *const at =
        strstr(line, report->mpi_error[0] == '\0' ? "] *** An error occurred in " : "] *** MPI_ERR_");

    if (at != NULL && strstr(report->mpi_error, "*** MPI_ERR_") == NULL) {
        (void)cairn_text_append(report->mpi_error, sizeof report->mpi_error, "%.190s\n", at + strlen("] "));
    }
}

/* "[stone:00017] Signal: Segmentation fault (11)" */
static void parse_backtrace(cairn_report *report, const char *line)
{
    const int signal = number_at(after(after(line, "] Signal: "), " ("));

    if (cairn_is_crash(signal)) {
        report->backtraces++;
        report->backtrace_signal = signal;
    }
}

void cairn_report_parse_line(cairn_report *report, const char *line)
{
    parse_backtrace(report, line);
    parse_mpi_error(report, line);
    parse_signal(report, line);
    parse_orte_state(report, line);
    parse_orte_daemon(report, line);
    parse_prte_state(report, line);
    parse_srun_error(report, line);
    parse_memory_kill(report, line);
    parse_start_failure(report, line);
    report->lock_failures += strstr(line, "Please set max locked memory") != NULL;
}

void cairn_report_only_rank(cairn_report *report, int wait_status)
{
    if (wait_status != 0) {
        report->failed_rank = 0;
        report->signal = WIFSIGNALED(wait_status) ? WTERMSIG(wait_status) : -1;
        report->exit_status = WIFEXITED(wait_status) ? WEXITSTATUS(wait_status) : -1;
    }
}
