/* Transactions whose coordinator has died are ended while the job runs, without anybody asking. */
#include "client/txn/log.h"
#include "supervisor/run.h"

#include <fcntl.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <unistd.h>

/* `cairn kv transactions` does it, in a process of its own: a table may take its time to answer. */
void cairn_run_end_transactions(cairn_run *run)
{
    char *arguments[] = {"cairn", "kv", "transactions", "--dir", run->options.dir, "--timeout", "10", NULL};
    posix_spawn_file_actions_t files;
    posix_spawnattr_t attributes;
    sigset_t none;

    if ((run->launch.ender > 0 && kill(run->launch.ender, 0) == 0) || !cairn_txn_has_orphans(run->options.dir) ||
        posix_spawnattr_init(&attributes) != 0) {
        return;
    }
    (void)sigemptyset(&none); /* this process takes its signals from a file */
    (void)posix_spawnattr_setsigmask(&attributes, &none);
    (void)posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGMASK);
    if (posix_spawn_file_actions_init(&files) == 0) {
        for (int fd = STDIN_FILENO; fd <= STDERR_FILENO; fd++) {
            (void)posix_spawn_file_actions_addopen(&files, fd, "/dev/null", O_RDWR, 0);
        }
        if (posix_spawn(&run->launch.ender, "/proc/self/exe", &files, &attributes, arguments, environ) != 0) {
            run->launch.ender = 0; /* the next tick tries again */
        }
        (void)posix_spawn_file_actions_destroy(&files);
    }
    (void)posix_spawnattr_destroy(&attributes);
}
