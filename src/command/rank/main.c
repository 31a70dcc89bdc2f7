/* cairn-rank runs one rank under Hydra, and does for it what Open MPI's mpirun does by itself:
 *
 * - It reports how the rank has ended (supervisor/launcher/hydra/messages.h). Hydra names no rank,
 *   and merges the exit statuses of all.
 * - It ends the job after a failure. Hydra overlooks one before MPI_Init, or of a host's only rank.
 * - It reports the rank's MPI_Init, which would wait for ever if another rank has exited with 0.
 * - It gives rank 0 the input, and the others none. Hydra fails if rank 0 is slow to read 64 KiB,
 *   and the others would wait for ever.
 * - It keeps Hydra's descriptors from the rank, and makes its proxy notice that it is cut off.
 *
 * usage: cairn-rank [LD_PRELOAD=LIST] -- PROGRAM [ARGS] */
#include "command/supervisor/launcher/hydra/keepalive.h"
#include "command/supervisor/launcher/hydra/messages.h"
#include "foundation/base/parse.h"
#include "foundation/os/child.h"
#include "foundation/os/file.h"
#include "foundation/os/host.h"
#include "foundation/os/notify.h"
#include "foundation/os/rank/launcher_numbers.h"
#include "foundation/rundir/config.h"
#include "foundation/rundir/preloads.h"
#include "foundation/rundir/stdin/reference.h"

#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/wait.h>
#include <unistd.h>

#define ORPHANED SIGPWR /* arrives when Hydra's proxy has died */

enum { CANNOT_EXECUTE = 126, NOT_FOUND = 127 }; /* as in a shell */

/* The rank's connection to Hydra. While this process has it open too, Hydra does not notice the
 * rank's end, and kills nothing before that is reported. */
typedef struct connection {
    int socket;   /* -1: there is none */
    int traffic;  /* has an event once Hydra has read from the socket */
    bool is_used; /* that event has been taken */
} connection;

static bool has_event(int epoll)
{
    struct epoll_event event;

    return epoll_wait(epoll, &event, 1, 0) > 0;
}

static connection watch_connection(void)
{
    const connection c = {.socket = (int)cairn_leading_i64(getenv("PMI_FD"), -1),
                          .traffic = epoll_create1(EPOLL_CLOEXEC)};

    (void)epoll_ctl(c.traffic, EPOLL_CTL_ADD, c.socket, &(struct epoll_event){.events = EPOLLOUT | EPOLLET});
    (void)has_event(c.traffic); /* the first edge */
    return c;
}

/* MPI_Finalize shuts the connection down. */
static const char *state_of(const connection *c)
{
    struct pollfd hangup = {.fd = c->socket, .events = POLLRDHUP};

    if (poll(&hangup, 1, 0) > 0) {
        return CAIRN_RANK_FINALIZED;
    }
    return c->is_used || has_event(c->traffic) ? CAIRN_RANK_UNFINALIZED : CAIRN_RANK_WITHOUT_MPI;
}

/* Hydra ends all ranks when one is killed by a signal. The group has the rank's descendants. */
_Noreturn static void end_job(void)
{
    (void)kill(getpgrp() == getpid() ? 0 : getpid(), SIGKILL);
    _exit(CAIRN_EXIT_FAILURE);
}

/* Returns when a signal is pending, or the rank has called MPI_Init. */
static void await_init(connection *c, const sigset_t *all, uint32_t rank, const char *host)
{
    struct pollfd fds[] = {{.fd = signalfd(-1, all, SFD_CLOEXEC), .events = POLLIN},
                           {.fd = c->traffic, .events = POLLIN}};

    if (fds[0].fd >= 0 && poll(fds, 2, -1) > 0 && has_event(c->traffic)) {
        c->is_used = true;
        (void)dprintf(STDERR_FILENO, "[%s:%05d]" CAIRN_RANK_TAG "%u]] " CAIRN_RANK_BEGUN "\n", host, (int)getpid(),
                      rank);
    }
    cairn_close(&fds[0].fd);
}

/* Hydra signals the whole process group, so nothing is passed on. Returns the wait status. */
static int await_rank(pid_t pid, connection *c, const sigset_t *all, uint32_t rank, const char *host,
                      bool *is_terminating)
{
    int status = 0;

    while (waitpid(pid, &status, WNOHANG) != pid) {
        if (!c->is_used) {
            await_init(c, all, rank, host);
        }
        const int signal = sigwaitinfo(all, NULL);

        if (signal == ORPHANED) {
            end_job();
        }
        *is_terminating = *is_terminating || signal == SIGTERM;
    }
    return status;
}

/* Returns the wait status, or makes one up if the rank cannot be started. */
static int run_rank(cairn_child *child, connection *c, uint32_t rank, const char *host, bool *is_terminating)
{
    const char *const input = rank == 0 ? cairn_config_text(CONFIG_INPUT) : NULL;
    int file = input != NULL ? cairn_input_reference_open(input) : CAIRN_CHILD_NULL;
    cairn_error error;
    sigset_t all;
    sigset_t pending;
    pid_t pid;

    if (input != NULL && file < 0) {
        cairn_notify(CAIRN_ERROR, "rank 0 cannot read its standard input on %s: put that file beside DIR", host);
        return W_EXITCODE(CAIRN_EXIT_USAGE, 0);
    }
    (void)sigfillset(&all);
    (void)sigprocmask(SIG_BLOCK, &all, NULL);
    (void)prctl(PR_SET_PDEATHSIG, ORPHANED);
    child->fds[0] = (cairn_child_fd){STDIN_FILENO, file};
    if (cairn_child_start(child, &pid, &error) != CAIRN_OK) {
        cairn_notify(CAIRN_ERROR, "rank %u on %s: %s", rank, host, error.text);
        return W_EXITCODE(error.status == CAIRN_E_NOT_FOUND ? NOT_FOUND : CANNOT_EXECUTE, 0);
    }
    cairn_close(&file);
    const int status = await_rank(pid, c, &all, rank, host, is_terminating);

    *is_terminating = *is_terminating || (sigpending(&pending) == 0 && sigismember(&pending, SIGTERM) == 1);
    return status;
}

/* `cairn run` finds its ranks by their environment, and signals them only if all have a handler. */
static void ignore(int signal)
{
    (void)signal;
}

CAIRN_SHEDS_PRELOADS;

int main(int argc, char **argv)
{
    const int dashes = argc > 1 && strcmp(argv[1], "--") != 0 ? 2 : 1;

    if (argc < dashes + 2 || strcmp(argv[dashes], "--") != 0) {
        (void)fputs("cairn-rank: only `cairn run` starts this program\n", stderr);
        return CAIRN_EXIT_USAGE;
    }
    const uint32_t rank = cairn_launcher_numbers_read().rank;
    connection hydra = watch_connection();
    cairn_child child = {.argv = (const char *const *)argv + dashes + 1,
                         .env = CAIRN_ARGV(dashes == 2 ? argv[1] : NULL),
                         .close_others = true,
                         .death_signal = SIGKILL};
    char host[CAIRN_HOST_NAME_BYTES];
    bool is_terminating = false;

    if (hydra.socket > STDERR_FILENO) {
        child.fds[1] = (cairn_child_fd){hydra.socket, hydra.socket};
    }
    cairn_hydra_keep_alive(getpid()); /* the proxy's connection is among the inherited descriptors */
    (void)signal(SIGUSR1, ignore);
    const int status = run_rank(&child, &hydra, rank, cairn_host_name(host), &is_terminating);
    const char *const state = state_of(&hydra);

    (void)dprintf(STDERR_FILENO, "[%s:%05d]" CAIRN_RANK_TAG "%u]] %s%d%s\n", host, (int)getpid(), rank,
                  WIFSIGNALED(status) ? CAIRN_RANK_KILLED : CAIRN_RANK_EXITED,
                  WIFSIGNALED(status) ? WTERMSIG(status) : WEXITSTATUS(status), state);
    if (!cairn_rank_end_is_fatal(WIFSIGNALED(status), WEXITSTATUS(status), state)) {
        return WEXITSTATUS(status);
    }
    /* All ranks have SIGTERM, and the others need time to clean up. `cairn run` ends the job. */
    sigset_t all;

    (void)sigfillset(&all);
    while (is_terminating && sigwaitinfo(&all, NULL) != ORPHANED) {
    }
    end_job();
}
