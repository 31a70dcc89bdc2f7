/* Hydra as the launcher: which messages a user sees, what `cairn run` learns from them, and the
 * hostfile that Hydra gets. The lines are those of MPICH 3.3.2 and 4.0.2. */
#include "command/supervisor/launcher/filter.h"
#include "command/supervisor/launcher/hydra/hosts.h"
#include "command/supervisor/launcher/hydra/messages.h"
#include "foundation/base/text.h"
#include "support/unit.h"

#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#define END(rank, how) "[moss:04711] [[rank " #rank "]] " how "\n"
#define LOST_PROXY     "[mpiexec@vm] control_cb (pm/pmiserv/pmiserv_cb.c:206): assert (!closed) failed\n"
#define HYDRA_STATUS   W_EXITCODE(SIGKILL, 0)

static cairn_report report;
static char seen[1024];

/* Returns the exit status of the launch. What the user sees goes to `seen`. */
static int feed(const char *text)
{
    static cairn_filter filter;
    int ends[2];

    CU_ASSERT_EQUAL_FATAL(pipe(ends), 0);
    cairn_console console = {.err = ends[1]};

    cairn_report_free(&report);
    CU_ASSERT_FATAL(cairn_report_init(&report, 4, false));
    report.is_mpich = true;
    filter = (cairn_filter){.console = &console, .report = &report};
    cairn_filter_feed(&filter, text, strlen(text), 0);
    cairn_filter_finish(&filter);
    (void)close(ends[1]);
    const ssize_t bytes = read(ends[0], seen, sizeof seen - 1);

    seen[bytes > 0 ? bytes : 0] = '\0';
    (void)close(ends[0]);
    return WEXITSTATUS(cairn_hydra_wait_status(&report, HYDRA_STATUS));
}

static void first_failure_counts(void)
{
    CU_ASSERT_EQUAL(feed("50 %" END(2, "was killed by signal 11, before MPI_Finalize")
                             END(0, "exited with status 75, before MPI_Finalize") LOST_PROXY),
                    128 + SIGSEGV);
    CU_ASSERT_STRING_EQUAL(seen, "50 %");
    CU_ASSERT(report.failed_rank == 2 && report.signal == SIGSEGV && report.has_fatal_end && !report.host_lost);
    CU_ASSERT_EQUAL(report.ended_count, 2);
}

static void exits(void)
{
    CU_ASSERT_EQUAL(
        feed(END(0, "exited with status 0, after MPI_Finalize") END(1, "exited with status 5, after MPI_Finalize")), 5);
    CU_ASSERT(report.failed_rank == 1 && !report.has_fatal_end);
    CU_ASSERT_EQUAL(feed(END(3, "exited with status 0, before MPI_Finalize")), 1);
    CU_ASSERT(report.unfinalized_rank == 3 && report.has_fatal_end);
    CU_ASSERT_EQUAL(feed(END(3, "exited with status 0, without MPI")), 128 + SIGKILL);
    CU_ASSERT(report.unfinalized_rank < 0 && !report.has_fatal_end);
    (void)feed(END(4, "exited with status 1, without MPI") END(1, "exited with status 256, without MPI"));
    CU_ASSERT(report.failed_rank < 0 && report.ended_count == 0);
}

static void aborts(void)
{
    static const char error[] = "Abort(873089542) on node 1 (rank 1 in comm 0): Fatal error in internal_Send\n";

    CU_ASSERT_EQUAL(feed("Abort(7) on node 1 (rank 0 in comm 1): application called MPI_Abort(comm=0x84000001, 7) - "
                         "process 0\n"),
                    7);
    CU_ASSERT(report.failed_rank == 1 && seen[0] == '\0');
    CU_ASSERT_EQUAL(feed("application called MPI_Abort(MPI_COMM_WORLD, -1) - process 2\n"), 255);
    CU_ASSERT(report.failed_rank == 2 && seen[0] == '\0');
    CU_ASSERT_EQUAL(feed(error), 6);
    CU_ASSERT_STRING_EQUAL(seen, error);
}

static void lost_proxy(void)
{
    (void)feed("[proxy:0:0@fern] main (pm/pmiserv/pmip.c:169): demux engine error\n[proxy: of the job]\n");
    CU_ASSERT_FALSE(report.host_lost);
    CU_ASSERT_STRING_EQUAL(seen, "[proxy: of the job]\n");
    (void)feed(LOST_PROXY "[mpiexec@vm] main (ui/mpich/mpiexec.c:325): process manager error\n");
    CU_ASSERT(report.host_lost && seen[0] == '\0');
}

static void hostfile(void)
{
    cairn_pack lines = {0};

    for (const char *const *line = CAIRN_ARGV("# none\n", "\n", "moss slots=4 max_slots=8\n", "fern\n",
                                              "reed slots=0\n", "ada@stone slots=2\n", "slate:3 ifhn=slate-ib");
         *line != NULL; line++) {
        cairn_hydra_translate_host(*line, &lines);
    }
    CU_ASSERT_STRING_EQUAL(cairn_pack_string(&lines),
                           "moss:4\nfern\n# reed:0\nstone:2 user=ada\nslate:3 ifhn=slate-ib\n");
    free(lines.data);
}

UNIT_MAIN("Hydra", {"the first failure counts", first_failure_counts}, {"exits", exits}, {"aborts", aborts},
          {"a lost proxy", lost_proxy}, {"the hostfile", hostfile})
