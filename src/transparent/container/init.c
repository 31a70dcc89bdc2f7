/* Does the work of the first process of a PID namespace, for a call with --pid. Both processes that
 * this takes are ordinary members of the tree:
 *
 *     the caller's child -> cairn-init -> the command
 *
 * Each passes signals down and the status up. If one of them is killed, the other ends the
 * container's processes. The agent knows these as the descendants of cairn-init. */
#include "transparent/container/parts.h"

#include "foundation/os/child.h"
#include "foundation/os/host/descendants.h"
#include "foundation/os/proc.h"
#include "transparent/image/agent/agent.h"

#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#define STATUS_OF_SIGNAL 128 /* is added to its number */

static pid_t child;

/* What the kernel sends, as for a terminal, has reached the command too. */
static void pass_on(int signal, siginfo_t *info, void *context)
{
    (void)context;
    if (signal != SIGCHLD && info->si_code <= SI_USER) {
        (void)kill(child, signal);
    }
}

/* Apptainer does not pass SIGURG on either. */
static void catch_signals(void)
{
    const struct sigaction action = {.sa_sigaction = pass_on, .sa_flags = SA_SIGINFO};

    for (int signal = 1; signal < NSIG; signal++) {
        if (signal != CAIRN_CUT_SIGNAL && signal != SIGURG && signal != SIGTSTP && signal != SIGTTIN &&
            signal != SIGTTOU) {
            (void)sigaction(signal, &action, NULL);
        }
    }
}

/* Reaps orphans too. Unless `parent` is 0, the end of that process ends the wait. */
static int await_child(pid_t parent)
{
    sigset_t none;

    (void)sigemptyset(&none);
    while (parent == 0 || getppid() == parent) {
        int status = 0;
        const pid_t ended = waitpid(-1, &status, WNOHANG);

        if (ended == child) {
            return WIFEXITED(status) ? WEXITSTATUS(status) : STATUS_OF_SIGNAL + WTERMSIG(status);
        }
        if (ended <= 0) {
            (void)sigsuspend(&none);
        }
    }
    return STATUS_OF_SIGNAL + SIGKILL;
}

static bool is_in_container(pid_t pid)
{
    char path[CAIRN_PATH_BYTES];
    struct stat own;
    struct stat other;

    return stat("/proc/self/ns/mnt", &own) == 0 && stat(cairn_proc_path(path, pid, "ns/mnt"), &other) == 0 &&
           own.st_ino == other.st_ino;
}

/* Parents come first, so that no shell goes on to its next command. The caller's child may have
 * children from before the call, as for `> >(tee log)`, which stay. */
static bool kill_descendants(bool is_init)
{
    size_t count = 0;
    bool has_killed = false;

    cairn_agent_defer();
    pid_t *const pids = cairn_descendants(getpid(), &count);

    for (size_t i = 0; i < count; i++) {
        has_killed |= (is_init || is_in_container(pids[i])) && kill(pids[i], SIGKILL) == 0;
    }
    free(pids);
    cairn_agent_allow();
    return has_killed;
}

/* Returns true in a new child, or false after a failure. `parent` is 0 in the caller's child. */
static bool descend(pid_t parent)
{
    child = prctl(PR_SET_CHILD_SUBREAPER, 1) == 0 ? cairn_fork(parent == 0 ? SIGCHLD : 0) : -1;
    if (child <= 0) {
        return child == 0;
    }
    catch_signals();
    const int status = await_child(parent);

    while (kill_descendants(parent != 0) && wait(NULL) > 0) {
        while (waitpid(-1, NULL, WNOHANG) > 0) {
        }
    }
    _exit(status);
}

bool init_start(void)
{
    const pid_t first = getpid();
    sigset_t all;
    sigset_t before;

    (void)sigfillset(&all);
    (void)sigprocmask(SIG_SETMASK, &all, &before);
    (void)signal(SIGCHLD, SIG_DFL);
    return descend(0) && prctl(PR_SET_NAME, CAIRN_INIT_NAME) == 0 && descend(first) &&
           sigprocmask(SIG_SETMASK, &before, NULL) == 0;
}
