/* os/child.h and os/proc.h, with real processes. */
#include "foundation/os/child.h"
#include "foundation/os/file.h"
#include "foundation/os/path.h"
#include "foundation/os/proc.h"
#include "support/unit.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#define SHELL(script) CAIRN_ARGV("sh", "-c", script)

static bool prints(const cairn_child *child, const char *expected)
{
    char *output = NULL;
    const bool same = cairn_child_run(child, false, 0, &output, NULL) == 0 && strcmp(output, expected) == 0;

    if (!same) {
        fprintf(stderr, "expected \"%s\", got \"%s\"\n", expected, output != NULL ? output : "");
    }
    free(output);
    return same;
}

/* Starts `cat`, and returns once that has echoed a byte. It ends when *input is closed. */
static pid_t start_cat(cairn_child child, int *input)
{
    int in[2] = {-1, -1};
    int out[2] = {-1, -1};
    char byte = 0;
    pid_t pid = 0;

    CU_ASSERT(pipe2(in, O_CLOEXEC) == 0 && pipe2(out, O_CLOEXEC) == 0);
    child.argv = CAIRN_ARGV("cat");
    child.fds[0] = (cairn_child_fd){0, in[0]};
    child.fds[1] = (cairn_child_fd){1, out[1]};
    CU_ASSERT_EQUAL_FATAL(cairn_child_start(&child, &pid, NULL), CAIRN_OK);
    CU_ASSERT(cairn_write_all(in[1], "x", 1) && cairn_read_all(out[0], &byte, 1) == 1);
    cairn_close(&in[0]);
    cairn_close(&out[0]);
    cairn_close(&out[1]);
    *input = in[1];
    return pid;
}

static void exit_status_and_output(void)
{
    const cairn_child noisy = {.argv = SHELL("cat; echo out; echo err >&2; exit 3")};
    char *output = NULL;

    CU_ASSERT_EQUAL(cairn_child_run(&noisy, false, 0, &output, NULL), 3);
    CU_ASSERT_STRING_EQUAL(output, "out\n");
    free(output);
    CU_ASSERT_EQUAL(cairn_child_run(&noisy, true, 3600, &output, NULL), 3);
    CU_ASSERT_STRING_EQUAL(output, "out\nerr\n");
    free(output);
    CU_ASSERT_EQUAL(cairn_child_run(&(cairn_child){.argv = SHELL("kill -9 $$")}, false, 0, NULL, NULL), 128 + 9);
    CU_ASSERT_EQUAL(cairn_child_run(&(cairn_child){.argv = SHELL("yes | head -c 300000")}, false, 0, &output, NULL), 0);
    CU_ASSERT_EQUAL(strlen(output), 300000);
    free(output);
    CU_ASSERT(prints(&(cairn_child){.program = "/bin/sh", .argv = CAIRN_ARGV("alias", "-c", "echo $0")}, "alias\n"));
}

static void failed_exec_is_reported(void)
{
    cairn_child child = {.argv = CAIRN_ARGV("no-such-program"), .close_others = true};
    cairn_error error;
    pid_t pid = 1;

    for (int i = 0; i < CAIRN_CHILD_FDS; i++) { /* these are the numbers of the pipe for the report */
        child.fds[i] = (cairn_child_fd){3 + i, CAIRN_CHILD_NULL};
    }
    /* A directory in PATH that this user may not search would make the error EACCES. */
    CU_ASSERT_EQUAL(setenv("PATH", "/usr/bin:/bin", 1), 0);
    CU_ASSERT_EQUAL(cairn_child_start(&child, &pid, &error), CAIRN_E_NOT_FOUND);
    CU_ASSERT(errno == ENOENT && pid == 0);
    CU_ASSERT_STRING_EQUAL(error.text, "no-such-program: cannot be started: No such file or directory");
    CU_ASSERT_EQUAL(cairn_child_start(&(cairn_child){.argv = CAIRN_ARGV("/")}, &pid, NULL), CAIRN_E_ACCESS);
    CU_ASSERT(waitpid(-1, NULL, WNOHANG) < 0 && errno == ECHILD);
}

static void timeout_kills(void)
{
    const cairn_child children[] = {{.argv = CAIRN_ARGV("sleep", "inf")},
                                    {.argv = SHELL("exec >&-; sleep inf"), .new_group = true}};
    cairn_error error;
    char *output = NULL;

    for (size_t i = 0; i < 2; i++) {
        CU_ASSERT_EQUAL(cairn_child_run(&children[i], false, 0.1, &output, &error), -1);
        CU_ASSERT(error.status == CAIRN_E_TIMEOUT && output == NULL);
    }
    CU_ASSERT(waitpid(-1, NULL, WNOHANG) < 0 && errno == ECHILD);
}

static void environment_is_changed(void)
{
    CU_ASSERT(setenv("T_A", "old", 1) + setenv("T_AB", "kept", 1) + setenv("T_B", "b", 1) + setenv("U_X", "x", 1) == 0);
    CU_ASSERT(prints(&(cairn_child){.argv = SHELL("env | grep '^[TU]_' | LC_ALL=C sort"),
                                    .env = CAIRN_ARGV("T_A=n*w", "T_B", "U_*", "U_Y=y")},
                     "T_A=n*w\nT_AB=kept\nU_Y=y\n"));
    CU_ASSERT_STRING_EQUAL(getenv("T_A"), "old");
}

/* Puts a pipe that holds `text` at the descriptor `fd`. */
static void place_text(int fd, const char *text, int flags)
{
    int ends[2] = {-1, -1};

    CU_ASSERT(pipe(ends) == 0 && cairn_write_all(ends[1], text, strlen(text)) && dup3(ends[0], fd, flags) == fd);
    cairn_close(&ends[0]);
    cairn_close(&ends[1]);
}

static void descriptors(void)
{
    const char *const *argv = SHELL("cat /dev/fd/20 /dev/fd/21 /dev/fd/22 /dev/fd/23 /dev/fd/24; true");

    for (int closes = 0; closes < 2; closes++) {
        place_text(20, "a", O_CLOEXEC);
        place_text(21, "b", O_CLOEXEC);
        place_text(22, "c", O_CLOEXEC);
        place_text(23, "d", O_CLOEXEC);
        place_text(24, "e", 0);
        CU_ASSERT(prints(&(cairn_child){.argv = argv, .fds = {{20, 21}, {21, 20}, {22, 22}}, .close_others = closes},
                         closes ? "bac" : "bace"));
        CU_ASSERT_EQUAL(fcntl(22, F_GETFD), FD_CLOEXEC);
    }
}

static void groups_and_sessions(void)
{
    const cairn_child children[] = {{.new_group = false}, {.new_group = true}, {.new_session = true}};

    for (size_t i = 0; i < 3; i++) {
        int input = -1;
        const pid_t pid = start_cat(children[i], &input);

        CU_ASSERT_EQUAL(getpgid(pid), i == 0 ? getpgid(0) : pid);
        CU_ASSERT_EQUAL(getsid(pid), i < 2 ? getsid(0) : pid);
        cairn_close(&input);
        CU_ASSERT_EQUAL(cairn_child_wait(pid), 0);
    }
}

static int status_after_sigterm(cairn_child child)
{
    int input = -1;
    const pid_t pid = start_cat(child, &input);

    CU_ASSERT_EQUAL(kill(pid, SIGTERM), 0);
    cairn_close(&input);
    return cairn_child_wait(pid);
}

static void signals(void)
{
    sigset_t term;
    sigset_t blocked;

    CU_ASSERT(sigemptyset(&term) == 0 && sigaddset(&term, SIGTERM) == 0 && sigprocmask(SIG_BLOCK, &term, NULL) == 0);
    CU_ASSERT_EQUAL(status_after_sigterm((cairn_child){0}), 128 + SIGTERM);
    CU_ASSERT_EQUAL(status_after_sigterm((cairn_child){.blocked = &term}), 0);
    (void)signal(SIGTERM, SIG_IGN);
    CU_ASSERT_EQUAL(status_after_sigterm((cairn_child){0}), 0);
    CU_ASSERT_EQUAL(status_after_sigterm((cairn_child){.default_signals = true}), 128 + SIGTERM);
    CU_ASSERT(signal(SIGTERM, SIG_DFL) == SIG_IGN);
    CU_ASSERT(sigprocmask(SIG_UNBLOCK, &term, &blocked) == 0 && sigismember(&blocked, SIGTERM));
    CU_ASSERT(!sigismember(&blocked, SIGINT));
}

static void *start_two_and_end(void *pids)
{
    const cairn_child child = {.argv = CAIRN_ARGV("sleep", "inf"), .death_signal = SIGKILL};

    (void)cairn_child_start(&child, pids, NULL);
    int ready[2] = {-1, -1};
    char byte;
    if (pipe(ready) == 0 && (((pid_t *)pids)[1] = cairn_fork(SIGKILL)) == 0) {
        (void)cairn_write_all(ready[1], "x", 1);
        for (;;) {
            (void)pause();
        }
    }
    (void)cairn_read_all(ready[0], &byte, 1);
    return NULL;
}

static void death_signal(void)
{
    pthread_t thread;
    pid_t pids[2] = {0};

    CU_ASSERT(pthread_create(&thread, NULL, start_two_and_end, pids) == 0 && pthread_join(thread, NULL) == 0);
    CU_ASSERT_EQUAL(cairn_child_wait(pids[0]), 128 + SIGKILL);
    CU_ASSERT_EQUAL(cairn_child_wait(pids[1]), 128 + SIGKILL);
}

static void ignore(int signal)
{
    (void)signal;
}

static void process_is_seen(void)
{
    char text[CAIRN_PATH_BYTES];
    int input = -1;
    const pid_t pid = start_cat((cairn_child){.env = CAIRN_ARGV("MARK=seven")}, &input);
    unsigned found = 0;
    cairn_proc_stat stat;
    siginfo_t ended;

    CAIRN_PROC_EACH(each) {
        found += each == pid || each == getpid();
    }
    CU_ASSERT_EQUAL(found, 2);
    CU_ASSERT(cairn_proc_read_stat(pid, pid, &stat) == CAIRN_OK && stat.threads == 1 && stat.started > 0);
    CU_ASSERT(cairn_proc_getenv(pid, "MARK", text, 6) && strcmp(text, "seven") == 0);
    CU_ASSERT(!cairn_proc_getenv(pid, "MARK", text, 5) && !cairn_proc_has_env(pid, "MAR", NULL));
    CU_ASSERT(cairn_proc_has_env(pid, "MARK", NULL) && cairn_proc_has_env(pid, "MARK", "seven"));
    CU_ASSERT(!cairn_proc_has_env(pid, "MARK", "seve"));
    CU_ASSERT(cairn_proc_has_mapped(pid, "[stack]") && !cairn_proc_has_mapped(pid, "unit_child"));
    CU_ASSERT(cairn_proc_program(0, text) && strcmp(cairn_path_base(text), "unit_child") == 0);
    CU_ASSERT(cairn_proc_fd_path(input, text) && strncmp(text, "pipe:", 5) == 0);
    (void)signal(SIGUSR1, ignore);
    CU_ASSERT(cairn_proc_catches(getpid(), SIGUSR1) && !cairn_proc_catches(getpid(), SIGUSR2));
    CU_ASSERT(!cairn_proc_has_ended(pid));
    cairn_close(&input);
    CU_ASSERT(waitid(P_PID, (id_t)pid, &ended, WEXITED | WNOWAIT) == 0 && cairn_proc_has_ended(pid));
    CU_ASSERT(cairn_child_wait(pid) == 0 && cairn_proc_has_ended(pid));
    CU_ASSERT_EQUAL(cairn_proc_read_stat(pid, pid, &stat), CAIRN_E_NOT_FOUND);
}

UNIT_MAIN("child", {"exit status and output", exit_status_and_output}, {"failed exec", failed_exec_is_reported},
          {"timeout", timeout_kills}, {"environment", environment_is_changed}, {"descriptors", descriptors},
          {"groups and sessions", groups_and_sessions}, {"signals", signals}, {"death signal", death_signal},
          {"/proc", process_is_seen})
