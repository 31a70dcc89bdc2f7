/* Which processes of this host, and which lines of the file `log`, the journal takes for those of
 * another job. The run's DIR is `state` in the working directory. */
#include "support/journal_bed.h"
#include "transparent/journal/state.h"

static void begin(void)
{
    bed_begin(0, "mkdir -p state/steps/1 other/state; touch log");
    bed_close();
    bed.options.run_dir = "state";
    bed_open();
}

/* A `cat` has `log` open for writing. It has echoed a byte before the journal is asked, so /proc
 * shows its environment by then. */
static bool is_of_other_job(const char *directory, const char *variable)
{
    char path[CAIRN_PATH_BYTES];
    int in[2] = {-1, -1};
    int out[2] = {-1, -1};
    int log = open("log", O_WRONLY | O_CLOEXEC);
    pid_t pid = 0;

    MUST(realpath("log", path) != NULL && pipe2(in, O_CLOEXEC) == 0 && pipe2(out, O_CLOEXEC) == 0);
    const cairn_child cat = {.argv = CAIRN_ARGV("sh", "-c", "cd \"$0\" && exec cat", directory),
                             .env = CAIRN_ARGV(variable),
                             .fds = {{0, in[0]}, {1, out[1]}, {3, log}}};

    MUST(cairn_child_start(&cat, &pid, NULL) == CAIRN_OK);
    MUST(cairn_write_all(in[1], "x", 1) && cairn_read_all(out[0], &(char){0}, 1) == 1);
    jn_neighbours_forget(&bed.journal->neighbours);
    const bool is_used = jn_is_used_by_others(bed.journal, path);

    cairn_close(&in[0]);
    cairn_close(&in[1]);
    cairn_close(&out[0]);
    cairn_close(&out[1]);
    cairn_close(&log);
    MUST(cairn_child_wait(pid) == 0);
    return is_used;
}

static void processes_of_the_run(void)
{
    begin();
    CU_ASSERT_FALSE(is_of_other_job(".", "CAIRN_DIR=state"));
    CU_ASSERT_FALSE(is_of_other_job(".", "CAIRN_DIR=state/steps/1"));
    bed_end();
}

static void other_processes(void)
{
    begin();
    CU_ASSERT_TRUE(is_of_other_job(".", "CAIRN_DIR"));
    CU_ASSERT_TRUE(is_of_other_job("state", "CAIRN_DIR="));
    CU_ASSERT_TRUE(is_of_other_job(".", "CAIRN_DIR=other/state"));
    CU_ASSERT_TRUE(is_of_other_job(".", "CAIRN_DIR=missing"));
    bed_end();
}

static void the_same_relative_dir_elsewhere(void)
{
    begin();
    CU_ASSERT_TRUE(is_of_other_job("other", "CAIRN_DIR=state"));
    bed_end();
}

/* ---------------------------------------------------------------- the last append */

static void (*last_append)(void);
static int log_fd;

static void append_last_line(void)
{
    MUST(write(log_fd, "last\n", 5) == 5);
}

/* The journal cannot read the counters of a process that is gone. */
static void append_in_child(void)
{
    const pid_t pid = cairn_fork(SIGKILL);

    if (pid == 0) {
        append_last_line();
        _exit(0);
    }
    MUST(cairn_child_wait(pid) == 0);
}

/* The job kills itself and its journal, so that no pause follows its last call. */
static void append_and_die(void)
{
    MUST((log_fd = open("log", O_WRONLY | O_APPEND)) >= 0);
    for (int line = 0; line < 10; line++) {
        MUST(dprintf(log_fd, "%d\n", line) > 0);
    }
    last_append();
    MUST(dup2(log_fd, 50) == 50 && kill(0, SIGKILL) == 0);
}

/* Its appends are a stream from the start, so none is synced. */
static void run_appender(void)
{
    bed.journal->recorder.limits.synced_appends = 0;
    bed_resume(START);
    CALL(append_and_die);
}

static void expect_no_doubt(void (*append)(void))
{
    last_append = append;
    bed_begin(0, "touch log");
    bed_kill_job(run_appender);
    USER("echo other >>log");
    CU_ASSERT_EQUAL(bed_undo(START), CAIRN_OK);
    CU_ASSERT_STRING_EQUAL(bed.warning, "");
    bed_start();
    SHELL("for line in $(seq 0 9) last; do echo $line >>log; done");
    USER("{ seq 0 9; echo last; echo other; } | cmp - log");
    bed_end();
}

static void an_append_that_has_returned(void)
{
    expect_no_doubt(append_last_line);
    expect_no_doubt(append_in_child);
}

UNIT_MAIN("journal neighbours", {"processes of the run", processes_of_the_run}, {"other processes", other_processes},
          {"the same relative DIR elsewhere", the_same_relative_dir_elsewhere},
          {"an append that has returned", an_append_that_has_returned})
