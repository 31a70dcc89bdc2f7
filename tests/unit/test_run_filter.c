/* What mpirun says, of Open MPI 4.1 and 5.0: which of it a user sees, and what `cairn run` learns from it. */
#include "command/scheduler/slurm.h"
#include "command/supervisor/launcher/filter.h"
#include "command/supervisor/launcher/openmpi/versions.h"
#include "support/unit.h"

#include <fcntl.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#define RULE "--------------------------------------------------------------------------\n"

static cairn_console console;
static cairn_report report;
static cairn_filter filter;
static char seen[4096];
static int ends[2];

static void reset(int err, bool tasks_are_ranks)
{
    console = (cairn_console){.err = err};
    filter = (cairn_filter){.console = &console, .report = &report};
    cairn_report_free(&report);
    CU_ASSERT_FATAL(cairn_report_init(&report, 16, tasks_are_ranks));
}

static void begin(void)
{
    CU_ASSERT_EQUAL_FATAL(pipe(ends), 0);
    reset(ends[1], false);
}

/* What came through goes to `seen`. */
static void end(void)
{
    ssize_t got;

    cairn_filter_finish(&filter);
    close(ends[1]);
    got = read(ends[0], seen, sizeof seen - 1);
    seen[got < 0 ? 0 : got] = '\0';
    close(ends[0]);
}

static void feed(const char *text)
{
    cairn_filter_feed(&filter, text, strlen(text), 1);
}

/* In one piece, and byte by byte. */
static void check(const char *text, const char *passes, int process, int signal, int code)
{
    for (int whole = 0; whole < 2; whole++) {
        begin();
        for (const char *at = text; !whole && *at != '\0'; at++) {
            cairn_filter_feed(&filter, at, 1, 1);
        }
        if (whole) {
            feed(text);
        }
        end();
        CU_ASSERT_STRING_EQUAL(seen, passes);
        CU_ASSERT_EQUAL(report.failed_rank, process);
        CU_ASSERT_EQUAL(report.signal, signal);
        CU_ASSERT_EQUAL(report.exit_status, code);
    }
}

static void of_the_job(void)
{
    check("one\n two\n\nthree", "one\n two\n\nthree", -1, -1, -1);
    check("--- a rule of the job\n-- \nprter\nmpirun is\n[x]\n12 men\n",
          "--- a rule of the job\n-- \nprter\nmpirun is\n[x]\n12 men\n", -1, -1, -1);
    check("a table\n" RULE "step  error\n   10  1e-3\n" RULE "after\n" RULE "and open",
          "a table\n" RULE "step  error\n   10  1e-3\n" RULE "after\n" RULE "and open", -1, -1, -1);
}

static void killed(void)
{
    check("before\n" RULE
          "mpirun noticed that process rank 2 with PID 4711 on node vm exited on signal 9 (Killed).\n" RULE "after\n",
          "before\nafter\n", 2, 9, -1);
    check("before\n" RULE
          "prterun noticed that process rank 12 with PID 25 on node vm exited on\nsignal 9 (Killed).\n" RULE "after\n",
          "before\nafter\n", 12, 9, -1);
    check(RULE
          "prterun noticed that process rank 3 with PID 25 on node\n"
          "a-node-that-has-a-name-of-more-than-sixty-letters.and-a-domain.also exited\non signal 11 (Segmentation\n"
          "fault).\n" RULE,
          "", 3, 11, -1);
}

static void after_progress_bar(void)
{
    begin();
    feed("\rprogress 50 %");
    feed(RULE "mpirun noticed that process rank 2 with PID 4711 on node vm exited on signal 9 (Killed).\n" RULE);
    end();
    CU_ASSERT_STRING_EQUAL(seen, "\rprogress 50 %");
    CU_ASSERT_EQUAL(report.failed_rank, 2);
}

/* What the others say may come into the middle of such a block. */
static void ours_inside(void)
{
    check(RULE "An MPI communication peer process\ncairn: rank 1 recovered in place\nhas disconnected.\n" RULE
               "after\n",
          "cairn: rank 1 recovered in place\nafter\n", -1, -1, -1);
}

static void exited(void)
{
    check(RULE "mpirun detected that one or more processes exited with non-zero status, thus causing\nthe job to be "
               "terminated. The first process to do so was:\n\n  Process name: [[20028,1],2]\n  Exit code:    3\n" RULE,
          "", 2, -1, 3);
    check(RULE "prterun detected that one or more processes exited with non-zero status,\nthus causing the job to be "
               "terminated. The first process to do so was:\n\n   Process name: [prterun-a-host-17@1,31]\n"
               "   Exit code:    5\n" RULE,
          "", 31, -1, 5);
}

static void aborted(void)
{
    check(RULE "MPI_ABORT was invoked on rank 1 in communicator MPI_COMM_WORLD\nwith errorcode 75.\n\nNOTE: ...\n" RULE,
          "", 1, -1, 75);
    /* 5.x begins what follows a block with a blank. */
    check(RULE "MPI_ABORT was invoked on rank 1 in communicator MPI COMMUNICATOR 3 DUP FROM 0\n  Proc: [[61360,1],1]\n"
               "  Errorcode: 75\n\nNOTE: ...\n" RULE
               " 1 more process has sent help message help-mpi-api.txt / mpi-abort\n " RULE
               "prterun has exited due to process rank 1 with PID 0 on node vm calling\n\"abort\".\n" RULE " after\n",
          "after\n", 1, -1, 75);
    check("before\n " RULE "prterun has ...\n" RULE " [vm:00123] *** An error occurred\n  two blanks\n one\n ",
          "before\n  two blanks\n one\n ", -1, -1, -1);
}

/* The blank comes long before what it stands before. */
#define SAYS(RANK, STATE)                                                                                              \
    "[stone:00017] [[18942,0],0] ACTIVATE PROC [[18942," RANK "] STATE " STATE                                         \
    " AT ../orte/mca/plm/base/receive.c:352\n"

#define NO_RELAY "[stone:00017] [[18942,0],0] grpcomm:direct:send_relay proc [[18942,0],2] not running - cannot relay\n"
#define JOB_ENDS "[stone:00017] [[18942,0],0] ACTIVATE JOB [18942,1] STATE NORMALLY TERMINATED AT state.c:781\n"

/* The first rank that ended badly; mpirun's daemons are no ranks. */
static void ended_anywhere(void)
{
    check(SAYS("1],2", "RUNNING") SAYS("1],0", "NORMALLY TERMINATED") SAYS("0],1", "ABORTED"), "", -1, -1, -1);
    CU_ASSERT_EQUAL(report.first_abnormal_rank, -1);
    check("before\n" SAYS("1],13", "ABORTED BY SIGNAL") SAYS("1],2", "ABORTED BY SIGNAL") "after\n", "before\nafter\n",
          -1, -1, -1);
    CU_ASSERT_EQUAL(report.first_abnormal_rank, 13);
    CU_ASSERT_TRUE(report.first_abnormal_by_signal);

    /* Daemons that end with mpirun are not lost. */
    check(SAYS("0],2", "COMMUNICATION FAILURE"), "", -1, -1, -1);
    CU_ASSERT_EQUAL(report.lost_daemon_count, 0);
    check(SAYS("0],2", "COMMUNICATION FAILURE") NO_RELAY SAYS("0],1", "COMMUNICATION FAILURE"), "", -1, -1, -1);
    CU_ASSERT(report.lost_daemon_count == 1 && report.ended_daemons[0] == 2);

    /* The supervisor may abort a launch that mpirun is already ending. */
    cairn_report_confirm_daemons(&report);
    CU_ASSERT_EQUAL(report.lost_daemon_count, 1);
    check(SAYS("0],2", "COMMUNICATION FAILURE") JOB_ENDS SAYS("0],1", "COMMUNICATION FAILURE"), "", -1, -1, -1);
    CU_ASSERT_EQUAL(report.lost_daemon_count, 1);
    cairn_report_confirm_daemons(&report);
    CU_ASSERT(report.lost_daemon_count == 1 && report.ended_daemons[0] == 2);
}

#define ENDED(RANK, CODE)                                                                                              \
    "[stone:00017] [prterun-stone-17@0,0] odls:waitpid_fired child [prterun-stone-17@1," RANK "] exit code " CODE "\n"

static bool has_ended(int rank, int how, int status)
{
    return (int)report.ends[rank].how == how && report.ends[rank].exit_status == status;
}

/* How each rank has ended is kept, with its status if mpirun reports it. */
static void failed_ranks(void)
{
    check("before\n" SAYS("1],0", "ABORTED BY SIGNAL") SAYS("1],13", "EXITED WITH NON-ZERO STATUS")
              SAYS("1],13", "NORMALLY TERMINATED") SAYS("1],2", "TERMINATED WITHOUT SYNC")
                  SAYS("1],3", "IOF COMPLETE") "after\n",
          "before\nafter\n", -1, -1, -1);
    CU_ASSERT(has_ended(0, CAIRN_END_SIGNAL, 0));
    CU_ASSERT(has_ended(13, CAIRN_END_FAILURE, 0));
    CU_ASSERT(has_ended(2, CAIRN_END_SUCCESS, 0));
    CU_ASSERT(has_ended(3, CAIRN_END_UNREPORTED, 0));
    check(ENDED("0", "0") ENDED("2", "3") "after\n" ENDED("11", "75")
              ENDED("99999999", "1") "[stone:00017] [prterun-stone-17@0,0] odls:waitpid_fired child "
                                     "[prterun-stone-17@1,4] was already dead exit code 768\n"
                                     "[stone:00017] [prterun-stone-17@0,0] odls:waitpid_fired child process "
                                     "[prterun-stone-17@1,5] terminated with signal Killed\n",
          "after\n", -1, -1, -1);
    CU_ASSERT(has_ended(0, CAIRN_END_SUCCESS, 0));
    CU_ASSERT(has_ended(2, CAIRN_END_FAILURE, 3));
    CU_ASSERT(has_ended(11, CAIRN_END_FAILURE, 75));
    CU_ASSERT(has_ended(4, CAIRN_END_FAILURE, 3));
    CU_ASSERT(has_ended(5, CAIRN_END_SIGNAL, 0));
}

/* A daemon's report is not lost behind a line that the job has not finished. */
static void report_in_a_line(void)
{
    begin();
    feed("50 %");
    feed(ENDED("1", "3"));
    feed(", 60 % [a:12345] b" ENDED("2", "4") "\nhalf" ENDED("3", "5") "\n");
    end();
    CU_ASSERT_STRING_EQUAL(seen, "50 %, 60 % [a:12345] b\nhalf\n");
    CU_ASSERT(has_ended(1, CAIRN_END_FAILURE, 3));
    CU_ASSERT(has_ended(2, CAIRN_END_FAILURE, 4));
    CU_ASSERT(has_ended(3, CAIRN_END_FAILURE, 5));
    check("[b][[24249,1],3][btl_tcp_endpoint.c:1065:send_handler] invalid state (2)" ENDED("1", "3") "\nafter\n\n",
          "after\n\n", -1, -1, -1);
    CU_ASSERT(has_ended(1, CAIRN_END_FAILURE, 3));
}

static void mpi_error(void)
{
    check("[stone:00017] *** An error occurred in MPI_Put\n[stone:00017] *** on win 3\n"
          "[stone:00017] *** MPI_ERR_RMA_SYNC: error executing rma sync\n"
          "[stone:00018] *** An error occurred in MPI_Recv\n[stone:00018] *** MPI_ERR_OTHER: known error\n",
          "", -1, -1, -1);
    CU_ASSERT_STRING_EQUAL(report.mpi_error,
                           "*** An error occurred in MPI_Put\n*** MPI_ERR_RMA_SYNC: error executing rma sync\n");
}

static void late_blank(void)
{
    begin();
    feed("before\n ");
    cairn_filter_poll(&filter, 50);
    feed(RULE "An MPI communication peer process has unexpectedly disconnected.\n" RULE "after\n");
    end();
    CU_ASSERT_STRING_EQUAL(seen, "before\nafter\n");
    begin();
    feed(" ");
    cairn_filter_poll(&filter, 50);
    feed("of the job\n ");
    end();
    CU_ASSERT_STRING_EQUAL(seen, " of the job\n ");
}

/* 5.0.11 ends some of its messages with a zero byte. */
static void zero_byte(void)
{
    static const char said[] = "before\n\0[vm:00123] [prterun-vm-123@0,1] odls: ...\n\0" RULE "prterun has ...\n" RULE
                               "\0peer: stone mca_btl_tcp_frag_send: writev failed: ... (104)\nafter\n";

    begin();
    cairn_filter_feed(&filter, said, sizeof said - 1, 1);
    end();
    CU_ASSERT_STRING_EQUAL(seen, "before\nafter\n");
    begin();
    cairn_filter_feed(&filter, "last\n", sizeof "last\n", 1); /* with the zero byte */
    cairn_filter_finish(&filter);
    CU_ASSERT_EQUAL(write(ends[1], "cairn: run\n", 11), 11);
    end();
    CU_ASSERT_STRING_EQUAL(seen, "last\ncairn: run\n");
}

/* A process dies between the parts of such a line: what follows is somebody else's. */
static void begun_line(void)
{
    static const char *const parts[] = {"[stone][[8703,1],1][btl_tcp_endpoint.c:1065:send_handler] ", "[stone:00123] ",
                                        " [stone:00123] [prterun-stone-123@0,1] odls:"};

    for (size_t i = 0; i < sizeof parts / sizeof parts[0]; i++) {
        begin();
        feed("before\n");
        feed(parts[i]);
        cairn_filter_poll(&filter, 50);
        feed("after\n");
        feed(parts[i]);
        end();
        CU_ASSERT_STRING_EQUAL(seen, "before\nafter\n");
    }
}

static void lost_hosts(void)
{
    begin();
    feed(RULE "ORTE has lost communication with a remote daemon.\n\n  HNP daemon   : [[1,0],0] on node a\n"
              "  Remote daemon: [[1,0],1] on node b\n\nThis is usually due to ...\n" RULE);
    end();
    CU_ASSERT_TRUE(report.host_lost);
    CU_ASSERT_STRING_EQUAL(report.lost_host, "b");
    begin();
    feed(RULE "PRTE has lost communication with a remote daemon.\n\n  HNP daemon   : [prterun-a-9@0,0] on node a\n"
              "  Remote daemon: [prterun-a-9@0,1] on node c\n\nThis is usually due to ...\n" RULE);
    end();
    CU_ASSERT_TRUE(report.host_lost);
    CU_ASSERT_STRING_EQUAL(report.lost_host, "c");
}

static void of_the_loader(void)
{
#define OBJECT(NAME) "ERROR: ld.so: object '/usr/lib/" NAME "' from LD_PRELOAD cannot be preloaded ("
    check("before\n" OBJECT("libcairn-guard.so") "cannot open shared object file): ignored.\nafter\n",
          "before\nafter\n", -1, -1, -1);
    check(OBJECT("libother.so") "wrong ELF class: ELFCLASS32): ignored.\n",
          OBJECT("libother.so") "wrong ELF class: ELFCLASS32): ignored.\n", -1, -1, -1);
    check("./a: error while loading shared libraries: libz.so: cannot open\n",
          "./a: error while loading shared libraries: libz.so: cannot open\n", -1, -1, -1);
#undef OBJECT
}

static void of_libraries(void)
{
    check("[vm:00123] PMIX ERROR: BAD-PARAM in file x.c at line 1\n", "", -1, -1, -1);
    check("[vm][[57578,1],0][../btl_tcp_proc.c:266:create] [vm][[57578,1],1][../btl_tcp_proc.c:266:create] "
          "Unable to find reachable pairing between local and remote interfaces\n"
          "Unable to find reachable pairing between local and remote interfaces\nscan: 3 rows\n",
          "scan: 3 rows\n", -1, -1, -1);
    check("[1798332000.012345] [vm:123  :0]   tcp_ep.c:1146 UCX  ERROR tcp_ep 0x55: recv(-1) failed\n"
          "[0.25] [rank 1] step 5\n50 %[1798332000.012345] [vm:123  :a]   mpool.c:55 UCX  WARN  object leaked\n.\n",
          "[0.25] [rank 1] step 5\n50 %.\n", -1, -1, -1);
    check("[warn] Epoll ADD(4) on fd 18 failed. Old events were 0\n[warn] low memory\n", "[warn] low memory\n", -1, -1,
          -1);
    check("[12:30] step 5\n[solve.c:42] no convergence\n[rank:0] done\n",
          "[12:30] step 5\n[solve.c:42] no convergence\n[rank:0] done\n", -1, -1, -1);
}

/* What srun says, of its tasks and of itself. */
static void check_srun(const char *text, const char *passes, int process, int signal, int code)
{
    for (size_t piece = 1; piece < 64; piece += piece < 8 ? 1 : 13) {
        begin();
        report.tasks_are_ranks = true;
        for (size_t at = 0; at < strlen(text); at += piece) {
            size_t left = strlen(text) - at;
            cairn_filter_feed(&filter, text + at, left < piece ? left : piece, 1);
        }
        end();
        CU_ASSERT_STRING_EQUAL(seen, passes);
        CU_ASSERT_EQUAL(report.failed_rank, process);
        CU_ASSERT_EQUAL(report.signal, signal);
        CU_ASSERT_EQUAL(report.exit_status, code);
        CU_ASSERT_EQUAL(report.memory_kill, strstr(text, "Memory") != NULL || strstr(text, "oom") != NULL);
    }
}

static void of_srun(void)
{
    check_srun("before\nsrun: error: moss: task 1: Killed\nafter\n", "before\nafter\n", 1, 9, -1);
    check_srun("srun: error: moss: task 12: Segmentation fault (core dumped)\n", "", 12, 11, -1);
    check_srun("srun: error: moss: tasks 3-5,7: Exited with exit code 75\n", "", 3, -1, 75);
    check_srun("srun: error: a: task 2: Terminated\nsrun: error: b: task 0: Killed\n", "", 2, 15, -1); /* the first */
    check_srun("srun: Job step aborted: Waiting up to 12 seconds for job step to finish.\n"
               "slurmstepd-moss: error: *** STEP 4.0 ON moss CANCELLED AT 2026-11-22T14:03:05 ***\nsrunning\nsrun\n",
               "srunning\nsrun\n", -1, -1, -1);
    check_srun("srun: error: moss: task 3: Out Of Memory\n", "", 3, 9, -1);
    check_srun("slurmstepd: error: Detected 1 oom-kill event(s) in StepId=4.0.\n", "", -1, -1, -1);
    check_srun("slurmstepd-moss: error: Detected 2 oom_kill events in StepId=4.0.\n", "", -1, -1, -1);
    /* Cut off, and not as it should be. */
    check_srun("srun: error: moss: task 1", "srun: error: moss: task 1", -1, -1, -1);
    check_srun("srun: error: moss: task 1\nsrun: error: moss: task 1:\n", "", -1, -1, -1);
    check_srun("srun: error: moss: task : Killed\nsrun: error: : task 1: Killed\nsrun: error: moss: taskx 1: Killed\n",
               "", -1, -1, -1);
    check_srun("srun: error: moss: task 99999999999999999999: Killed\n", "", -1, -1, -1);
    check_srun("srun: error: moss: task 1: \n", "", -1, -1, -1);
    check_srun("srun: error: moss: task 1: Something else\n", "", 1, -1, -1);
    check_srun("the job: srun: error: moss: task 1: Killed\n", "the job: srun: error: moss: task 1: Killed\n", -1, -1,
               -1);
}

static void a_node_fails(void)
{
    begin();
    report.tasks_are_ranks = true;
    feed("srun: error: Node failure on moss,cairn\n");
    end();
    CU_ASSERT_TRUE(report.host_lost);
    CU_ASSERT_STRING_EQUAL(report.lost_host, "moss");
    begin(); /* mpirun's srun: its tasks are daemons, and no processes */
    feed("srun: error: stone: task 1: Killed\nsrun: error: cairn: task 0: Killed\n");
    end();
    CU_ASSERT_EQUAL(report.failed_rank, -1);
    CU_ASSERT_FALSE(report.start_failed);
    begin();
    feed("srun: error: Unable to create step for job 4: Requested nodes are busy\n");
    end();
    CU_ASSERT_TRUE(report.start_failed);
}

/* Longer than what can be held back: it goes through, and what srun says behind it is read. */
static void long_lines(void)
{
    static char text[3 * sizeof filter.pending];
    static const char tail[] = "\nsrun: error: moss: task 1: Killed\n";
    static const char *const heads[] = {"x", "srun: error: moss: task 2: ", "[", "[vm:00012] ", RULE};

    for (size_t i = 0; i < sizeof heads / sizeof heads[0]; i++) {
        memset(text, 'y', sizeof text);
        memcpy(text, heads[i], strlen(heads[i]));
        reset(-1, true); /* nobody listens */
        cairn_filter_feed(&filter, text, sizeof text, 1);
        cairn_filter_feed(&filter, tail, sizeof tail - 1, 1);
        cairn_filter_finish(&filter);
        CU_ASSERT_EQUAL(filter.pending_bytes, 0);
        CU_ASSERT_EQUAL(report.failed_rank, 1);
        CU_ASSERT_EQUAL(report.signal, 9);
    }
}

/* More than fits into a pipe that does not block, while somebody reads it. */
static void slow_reader(void)
{
    static char text[4 << 20];
    size_t total = 0;
    ssize_t got = 0;
    int status = 0;
    pid_t reader;

    begin();
    reader = fork();
    if (reader == 0) {
        close(ends[1]);
        while ((got = read(ends[0], seen, sizeof seen)) > 0) {
            total += (size_t)got;
        }
        _exit(total == sizeof text ? 0 : 1);
    }
    (void)fcntl(ends[1], F_SETFL, O_NONBLOCK);
    memset(text, 'y', sizeof text);
    cairn_filter_feed(&filter, text, sizeof text, 1);
    cairn_filter_finish(&filter);
    close(ends[0]);
    close(ends[1]);
    CU_ASSERT_EQUAL(waitpid(reader, &status, 0), reader);
    CU_ASSERT_EQUAL(status, 0);
}

static void of_sinfo(void)
{
    static const char *const living[] = {
        "stone allocated\n",
        "stone idle\n",
        "stone draining\n",
        "stone unknown\n",
        "stone mixed\n",
        "stone\n",
        "",
        "\n",
        "slurm_load_partitions: Unable to contact slurm controller (connect failure)\n",
        "stone down extra\n",
        " \t\r\n"};
    static const char *const dead[] = {"stone down\n",          "stone down*\n", "stone allocated*\n",
                                       "  stone   failing\r\n", "stone fail",    "stone\tidle*\n"};
    char name[CAIRN_HOST_NAME_BYTES], state[64], line[400];

    for (size_t i = 0; i < sizeof living / sizeof living[0]; i++) {
        CU_ASSERT_FALSE(cairn_slurm_parse_failed_node(living[i], name, state));
    }
    for (size_t i = 0; i < sizeof dead / sizeof dead[0]; i++) {
        CU_ASSERT_TRUE(cairn_slurm_parse_failed_node(dead[i], name, state));
        CU_ASSERT_STRING_EQUAL(name, "stone");
    }
    memset(line, 'n', sizeof line);
    memcpy(line + CAIRN_HOST_NAME_BYTES - 1, " down*", 7); /* as long as a name may be */
    CU_ASSERT_TRUE(cairn_slurm_parse_failed_node(line, name, state));
    CU_ASSERT_EQUAL(strlen(name), CAIRN_HOST_NAME_BYTES - 1);
    memcpy(line + CAIRN_HOST_NAME_BYTES - 1, "n down*", 8);
    CU_ASSERT_FALSE(cairn_slurm_parse_failed_node(line, name, state));
    memset(line, '*', sizeof line);
    memcpy(line, "stone ", 6);
    line[6 + 63] = '\0';
    CU_ASSERT_TRUE(cairn_slurm_parse_failed_node(line, name, state));
    line[6 + 63] = '*';
    line[6 + 64] = '\0';
    CU_ASSERT_FALSE(cairn_slurm_parse_failed_node(line, name, state));
}

static void of_the_list_of_mpis(void)
{
    CU_ASSERT_TRUE(cairn_slurm_lists_plugin("MPI plugin types are...\n\tnone pmi2 pmix\n", "pmix"));
    CU_ASSERT_TRUE(cairn_slurm_lists_plugin("\tpmix_v4\n", "pmix"));
    CU_ASSERT_TRUE(cairn_slurm_lists_plugin("specific pmix plugin versions available: pmix_v4", "pmix"));
    CU_ASSERT_TRUE(cairn_slurm_lists_plugin("none,cray_shasta,pmix,pmi2", "pmix"));
    CU_ASSERT_FALSE(cairn_slurm_lists_plugin("\tnone\n\tpmi2\n", "pmix"));
    CU_ASSERT_FALSE(cairn_slurm_lists_plugin("srun: error: /usr/lib/mpi_pmix.so: cannot open\n", "pmix"));
    CU_ASSERT_FALSE(cairn_slurm_lists_plugin("pmixture\n", "pmix"));
    CU_ASSERT_FALSE(cairn_slurm_lists_plugin("", "pmix"));
}

static void which_mpirun(void)
{
    const cairn_openmpi *four = cairn_openmpi_of_version("mpirun (Open MPI) 4.1.4\n\nReport bugs to ...\n");
    const cairn_openmpi *five = cairn_openmpi_of_version("mpirun (Open MPI) 5.0.7\n");

    CU_ASSERT_PTR_NOT_NULL_FATAL(four);
    CU_ASSERT_PTR_NOT_NULL_FATAL(five);
    CU_ASSERT_STRING_EQUAL(four->launcher_option, "--mca");
    CU_ASSERT_STRING_EQUAL(five->launcher_option, "--prtemca");
    CU_ASSERT_PTR_EQUAL(cairn_openmpi_of_version("mpirun (Open MPI) 3.1.6\n"), four);
    CU_ASSERT_PTR_EQUAL(cairn_openmpi_of_version("mpirun (Open MPI) 6.0.0rc1\n"), five);
    CU_ASSERT_PTR_NULL(cairn_openmpi_of_version("HYDRA build details:\n    Version: 4.0.2\n"));
    CU_ASSERT_PTR_NULL(cairn_openmpi_of_version("mpirun (Open MPI) git\n"));
    CU_ASSERT_PTR_NULL(cairn_openmpi_of_version(""));
}

#define SHORT_RULE "------------------------------------------------------------\n"
#define UNREACHABLE                                                                                                    \
    SHORT_RULE "A process or daemon was unable to complete a TCP connection\nto another process:\n"                    \
               "  Local host:    fern\n  Remote host:   reed\nThis is usually caused by a firewall on the remote "     \
               "host. Please\n"                                                                                        \
               "check that any firewall (e.g., iptables) has been disabled and\ntry again.\n" SHORT_RULE

static void on_standard_output(void)
{
    static const char own[] = SHORT_RULE "step 1\ntry again.\n" SHORT_RULE "50 % done\n";
    char text[] = UNREACHABLE SHORT_RULE "step 1\ntry again.\n" SHORT_RULE "50 %" UNREACHABLE " done\n";

    reset(-1, false);
    CU_ASSERT_EQUAL(cairn_filter_output(&filter, text, sizeof text - 1), sizeof own - 1);
    CU_ASSERT_NSTRING_EQUAL(text, own, sizeof own - 1);
}

UNIT_MAIN("what mpirun says", {"on standard output", on_standard_output}, {"the job's own", of_the_job},
          {"killed", killed}, {"exited", exited}, {"ended anywhere", ended_anywhere}, {"aborted", aborted},
          {"a late blank", late_blank}, {"begun", begun_line}, {"a zero byte", zero_byte}, {"in a block", ours_inside},
          {"failed ranks", failed_ranks}, {"an MPI error", mpi_error}, {"a report in a line", report_in_a_line},
          {"lost hosts", lost_hosts}, {"of the loader", of_the_loader}, {"of libraries", of_libraries},
          {"of srun", of_srun}, {"a node fails", a_node_fails}, {"long lines", long_lines},
          {"a slow reader", slow_reader}, {"of sinfo", of_sinfo}, {"of the list of MPIs", of_the_list_of_mpis},
          {"after a progress bar", after_progress_bar}, {"which mpirun", which_mpirun})
