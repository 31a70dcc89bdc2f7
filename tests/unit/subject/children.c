#include "subject.h"

#include <sys/resource.h>

static int release[2];
static volatile sig_atomic_t child_signals;

static void on_child(int signal)
{
    (void)signal;
    child_signals++;
}

static void wait_for_release(void)
{
    char byte = 0;

    CHECK(close(release[1]) == 0 && read(release[0], &byte, 1) == 0);
}

static pid_t start_child(int exit_status)
{
    const pid_t parent = getpid();
    const pid_t pid = fork();

    if (pid == 0) {
        wait_for_release();
        _exit(getppid() == parent ? exit_status : 100);
    }
    CHECK(pid > 0);
    return pid;
}

static pid_t make_zombie(int signal)
{
    const pid_t pid = signal != 0 ? start_child(0) : fork();
    siginfo_t info;

    if (pid == 0) {
        _exit(9);
    }
    CHECK(kill(pid, signal) == 0 && waitid(P_PID, (id_t)pid, &info, WEXITED | WNOWAIT) == 0);
    return pid;
}

/* It leads a session, and its parent has ended. It answers through the pipe. */
static void start_orphan(int answer)
{
    const pid_t pid = fork();

    if (pid == 0 && fork() == 0) {
        CHECK(setsid() == getpid());
        wait_for_release();
        CHECK(getsid(0) == getpid() && write(answer, "o", 1) == 1);
    }
    if (pid == 0) {
        _exit(0);
    }
    CHECK(reap(pid) == 0);
}

static void *wait_in_thread(void *pid)
{
    CHECK(reap(*(pid_t *)pid) == W_EXITCODE(1, 0));
    return NULL;
}

void case_children(void)
{
    struct rusage usage;
    siginfo_t info;
    int answer[2];
    int status = 0;
    char byte = 0;

    CHECK(pipe(release) == 0 && pipe(answer) == 0);
    pid_t awaited = start_child(1);
    const pid_t children[] = {start_child(2), start_child(3), start_child(0),
                              start_child(0), make_zombie(0), make_zombie(SIGKILL)};
    start_orphan(answer[1]);
    CHECK(close(answer[1]) == 0 && setpgid(children[2], 0) == 0 && setpgid(children[3], children[2]) == 0);
    CHECK(signal(SIGCHLD, on_child) != SIG_ERR);
    const pthread_t thread = start_thread(wait_in_thread, &awaited);
    gate();
    CHECK(child_signals == 0 && reap(children[4]) == W_EXITCODE(9, 0) && reap(children[5]) == SIGKILL);
    CHECK(waitpid(children[0], &status, WNOHANG) == 0 && getpgid(children[3]) == children[2]);
    CHECK(kill(children[0], SIGSTOP) == 0 && waitpid(children[0], &status, WUNTRACED) == children[0] &&
          WSTOPSIG(status) == SIGSTOP);
    CHECK(kill(children[0], SIGCONT) == 0 && waitpid(children[0], &status, WCONTINUED) == children[0] &&
          WIFCONTINUED(status));
    CHECK(killpg(children[2], SIGTERM) == 0 && reap(children[2]) == SIGTERM &&
          waitpid(-children[2], &status, 0) == children[3]);
    CHECK(close(release[1]) == 0 && join_thread(thread) == NULL);
    CHECK(waitid(P_PID, (id_t)children[0], &info, WEXITED) == 0 && info.si_pid == children[0] && info.si_status == 2);
    CHECK(wait4(-1, &status, 0, &usage) == children[1] && status == W_EXITCODE(3, 0) && child_signals > 0);
    CHECK(wait(NULL) == -1 && errno == ECHILD && read(answer[0], &byte, 1) == 1 && byte == 'o');
}

/* The children get their signal before the first gate, and die of it after that. */
void case_own_kills(void)
{
    pid_t children[70];
    sigset_t set;

    CHECK(pipe(release) == 0 && sigemptyset(&set) == 0 && sigaddset(&set, SIGTERM) == 0 &&
          sigprocmask(SIG_BLOCK, &set, NULL) == 0);
    for (size_t i = 0; i < 70; i++) {
        if ((children[i] = fork()) == 0) {
            wait_for_release();
            _exit(sigprocmask(SIG_UNBLOCK, &set, NULL));
        }
        CHECK(children[i] > 0 && kill(children[i], SIGTERM) == 0);
    }
    gate();
    CHECK(close(release[1]) == 0);
    for (size_t i = 0; i < 70; i++) {
        CHECK(reap(children[i]) == SIGTERM);
    }
    gate();
}

void case_shell(void)
{
    FILE *to = popen("read word; exit ${#word}", "w");
    FILE *from = popen("echo early; exit 6", "r");
    char line[16];

    CHECK(to != NULL && from != NULL && popen("true", "rw") == NULL && system(NULL) != 0);
    CHECK(system("echo gate; read line; exit 5") == W_EXITCODE(5, 0));
    CHECK(fputs("four\n", to) >= 0 && pclose(to) == W_EXITCODE(4, 0));
    CHECK(fgets(line, sizeof line, from) != NULL && strcmp(line, "early\n") == 0 && pclose(from) == W_EXITCODE(6, 0));
    CHECK(signal(SIGINT, SIG_DFL) == SIG_DFL);
}
