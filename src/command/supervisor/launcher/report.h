/* What the launcher, Slurm and the dynamic loader have reported about a launch, parsed from their
 * messages. filter.h separates those messages from the job's own output. */
#ifndef CAIRN_SUPERVISOR_LAUNCHER_REPORT_H
#define CAIRN_SUPERVISOR_LAUNCHER_REPORT_H

#include "foundation/os/host.h"

#include <stdbool.h>
#include <stdint.h>

#define CAIRN_GUARD_NAME "libcairn-guard.so"

/* How a rank has ended. mpirun reports this for every rank only while failures are tolerated. */
typedef struct cairn_rank_end {
    enum { CAIRN_END_UNREPORTED, CAIRN_END_SUCCESS, CAIRN_END_FAILURE, CAIRN_END_SIGNAL } how;
    int exit_status; /* of CAIRN_END_FAILURE; 0 with Open MPI 4, which does not report it */
} cairn_rank_end;

/* Ranks, signals and statuses are -1 if they have not been reported, and strings are "". */
typedef struct cairn_report {
    bool tasks_are_ranks; /* as in cairn_launcher */
    bool is_mpich;        /* the carrier is, so hydra/messages.h applies */

    /* The failure for which the launcher has ended the job. */
    int32_t failed_rank;
    int signal, exit_status;
    int32_t unfinalized_rank; /* exited without MPI_Finalize */
    char last_message[2048];  /* for the user, when nothing else explains a failure */
    char mpi_error[400];      /* the lines with which Open MPI has aborted on an MPI error */

    char other_mpi[500]; /* a rank has loaded another MPI; the message for the user */

    /* From cairn-rank. */
    uint32_t ended_count;
    bool has_fatal_end;
    bool has_begun_mpi;       /* any rank has */
    int32_t rank_without_mpi; /* the first that has exited with 0 before MPI_Init */

    /* While failures are tolerated. */
    cairn_rank_end *ends;
    uint32_t rank_count;
    int32_t first_abnormal_rank; /* on any host */
    bool first_abnormal_by_signal;
    int32_t highest_aborted_rank; /* of those that have called MPI_Abort; it may be a spare */
    /* Open MPI 4 then outlives a daemon, and reports only its number. It reports the same for all
     * daemons at its own end, so only the first `lost_daemon_count` have failed. */
    uint32_t *ended_daemons;
    uint32_t ended_daemon_count, ended_daemon_capacity, lost_daemon_count;
    bool is_ending; /* mpirun has begun to end its daemons, so no more are listed */

    /* Crashes of which Open MPI has printed a backtrace. While failures are tolerated, nothing else
     * names their signal. */
    uint64_t backtraces;
    int backtrace_signal; /* of the last one; 0: none */

    /* Faults of the hosts. */
    bool start_failed; /* Slurm or a daemon failed before the job could run */
    bool memory_kill;  /* Slurm has seen the kernel kill a process for lack of memory */
    bool host_lost;
    char lost_host[CAIRN_HOST_NAME_BYTES];
    uint64_t lock_failures; /* UCX has failed to register memory, because of RLIMIT_MEMLOCK */
} cairn_report;

/* Returns false if there is no memory. */
bool cairn_report_init(cairn_report *report, uint32_t rank_count, bool tasks_are_ranks);
void cairn_report_free(cairn_report *report);

/* The launch begins to end, so the daemons that are listed until now have failed. */
void cairn_report_confirm_daemons(cairn_report *report);

/* Whether a signal shows a fault of the program itself. */
bool cairn_is_crash(int signal);
/* The signal of the crash that has ended the launch; 0: it has ended for another reason. */
int cairn_report_crash(const cairn_report *report);

/* Parses a line, without its newline. */
void cairn_report_parse_line(cairn_report *report, const char *line);
/* Looks in any output of the job for a program that has started its own MPI under --transparent. */
void cairn_report_parse_bypass(cairn_report *report, const char *text, size_t bytes);
/* Parses a message between two rules of dashes. Returns false if it should be shown to the user,
 * because it is the job's own or concerns the options of the launch. */
bool cairn_report_parse_block(cairn_report *report, const char *block, size_t bytes);
/* Enters what a launcher would have said about the end of a rank that was started without one. */
void cairn_report_only_rank(cairn_report *report, int wait_status);

#endif
