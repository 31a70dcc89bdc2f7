/* Starting other programs. It is safe in a program with threads and in an MPI rank: the parent's
 * memory is not copied, and neither its signal handlers nor its atfork handlers run in the child.
 *
 *     const cairn_child child = {.argv = CAIRN_ARGV("sort", "-n"), .fds = {{0, CAIRN_CHILD_NULL}, {1, out}}};
 *     if (cairn_child_start(&child, &pid, error) == CAIRN_OK) {
 *         exit_status = cairn_child_wait(pid);
 *     } */
#ifndef CAIRN_OS_CHILD_H
#define CAIRN_OS_CHILD_H

#include <cairn/status.h>
#include <signal.h>
#include <stdbool.h>
#include <sys/types.h>

/* A list of strings that ends with NULL. It lives until the end of the enclosing block. */
#define CAIRN_ARGV(...) ((const char *const[]){__VA_ARGS__, NULL})

#define CAIRN_CHILD_FDS    8
#define CAIRN_CHILD_NULL   (-1) /* as `parent`: /dev/null */
#define CAIRN_CHILD_CLOSED (-2) /* as `parent`: the child has that descriptor closed */

/* The child gets the parent's descriptor `parent` as `child`. {fd, fd} passes on a descriptor that is
 * close-on-exec, and with it its locks. The order does not matter. {0, 0} is an unused entry. */
typedef struct cairn_child_fd {
    int child, parent;
} cairn_child_fd;

/* Only `argv` is required. What is left zero is inherited, except for the signal mask. */
typedef struct cairn_child {
    const char *const *argv;
    const char *program; /* NULL: argv[0]. A name without a slash is looked up in PATH. */
    /* Changes to the environment: "NAME=VALUE" sets, "NAME" removes, "PREFIX*" removes all that match. */
    const char *const *env;
    cairn_child_fd fds[CAIRN_CHILD_FDS];
    const cairn_child_fd *more_fds; /* these continue `fds` */
    size_t more_count;
    bool close_others;       /* of the descriptors above 2, the child gets only those in `fds` */
    bool new_group;          /* the child leads a process group by the time that the call returns */
    bool new_session;        /* the same with a session, which has no terminal */
    bool default_signals;    /* signals that the parent ignores get their default action too */
    const sigset_t *blocked; /* NULL: none */
    int death_signal;        /* is sent to the child when the calling THREAD ends */
    /* For cairn_child_run: a resume waits for this child, which a long wait calls so (long_wait.h). */
    const char *awaited_in_resume;
    /* Runs first in the child, which shares the parent's memory and has all its descriptors. It must be
     * async-signal-safe, and returns 0 or an errno. */
    int (*before_exec)(void *context);
    void *context;
} cairn_child;

/* Returns once the program runs. If it cannot be executed, the error says why (CAIRN_E_NOT_FOUND,
 * CAIRN_E_ACCESS, ...), errno is set, *pid is 0, and there is no child to wait for. */
cairn_status cairn_child_start(const cairn_child *child, pid_t *pid, cairn_error *error);
/* Waits for a child. Returns its exit status, 128 + the signal that killed it, or -1 with errno set. */
int cairn_child_wait(pid_t pid);
/* The same for a helper that may hang: a long wait is reported with this name (long_wait.h). */
int cairn_child_wait_reported(pid_t pid, const char *name);

/* Runs a program to its end, and returns as cairn_child_wait. *output is its standard output, and with
 * `with_stderr` its standard error too, as a string that the caller frees; `output` may be NULL.
 * Otherwise descriptors 0 and 2 are /dev/null, unless `fds` sets them.
 * Returns -1, with *output NULL and `error` set, if the program cannot be started or if it runs for
 * longer than `timeout` seconds (0: no limit, see long_wait.h). It and its own group are killed. */
int cairn_child_run(const cairn_child *child, bool with_stderr, double timeout, char **output, cairn_error *error);

/* Replaces this process with the program at `path`. Returns only after a failure. */
cairn_status cairn_exec(const char *path, char *const *argv, cairn_error *error);

/* fork(2), for a program without threads whose child continues in its code. Flushes stdio first.
 * `death_signal` is as above; 0: none. */
pid_t cairn_fork(int death_signal);

#endif
