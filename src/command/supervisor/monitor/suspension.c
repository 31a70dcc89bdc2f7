#include "command/supervisor/monitor/suspension.h"

#include "command/supervisor/terminal/relay.h"
#include "foundation/os/file.h"
#include "foundation/os/host/descendants.h"
#include "foundation/os/host/suspend.h"
#include "foundation/os/time.h"
#include "foundation/rundir/paths.h"

#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <unistd.h>

/* It keeps running, so that it can end its program if the job is killed meanwhile. */
#define KEEPER "cairn-keeper"

/* Only the launcher reaches other hosts. It stays awake then, and passes the signal on. The same
 * serves on a kernel that does not list the children of a process. */
static void suspend_launch(const cairn_suspension *suspension)
{
    size_t listed = 0;

    free(cairn_descendants(getpid(), &listed));
    if (suspension->is_local && listed > 0) {
        (void)kill(suspension->launcher, SIGSTOP);
        cairn_suspend_below(suspension->launcher, KEEPER);
    } else {
        (void)kill(suspension->launcher, SIGTSTP);
    }
}

static void suspend_job(const cairn_suspension *suspension, const char *mark, const cairn_steps *steps)
{
    cairn_steps_suspend(steps, true);
    if (suspension->launcher > 0) {
        suspend_launch(suspension);
    }
    int fd = open(mark, O_WRONLY | O_CREAT | O_CLOEXEC, CAIRN_FILE_MODE);
    cairn_close(&fd);
}

static void continue_job(const cairn_suspension *suspension, const char *mark, const cairn_steps *steps)
{
    (void)unlink(mark);
    if (suspension->launcher > 0 && suspension->is_local) {
        cairn_continue_below(suspension->launcher);
    }
    if (suspension->launcher > 0) {
        (void)kill(suspension->launcher, SIGCONT);
    }
    cairn_steps_suspend(steps, false);
}

static void obey_pending_signal(void)
{
    struct sigaction before;
    sigset_t stop;

    (void)sigemptyset(&stop);
    (void)sigaddset(&stop, SIGTSTP);
    (void)sigaction(SIGTSTP, &(struct sigaction){.sa_handler = SIG_DFL}, &before);
    (void)sigprocmask(SIG_UNBLOCK, &stop, NULL);
    (void)sigprocmask(SIG_BLOCK, &stop, NULL);
    (void)sigaction(SIGTSTP, &before, NULL);
}

/* The signal is made pending first, and takes effect last, so that a SIGCONT in between cancels it.
 * The supervisor stops even if its ranks cannot, since a shell waits for that. */
double cairn_suspend(cairn_suspension *suspension, const char *dir, const cairn_steps *steps, cairn_console *console)
{
    const double began = cairn_monotonic();
    char mark[CAIRN_PATH_BYTES];

    (void)cairn_rundir_path(mark, dir, RUNDIR_PAUSED, NULL);
    if (suspension->is_impossible) {
        cairn_console_print(console, CAIRN_WARNING,
                            "this launcher cannot pause the ranks, so they continue. To stop them, type fg and then "
                            "Ctrl-C");
    }
    (void)kill(getpid(), SIGTSTP);
    cairn_console_erase_bar(console);
    cairn_terminal_release();
    if (suspension->is_impossible) {
        obey_pending_signal();
    } else {
        suspend_job(suspension, mark, steps);
        obey_pending_signal();
        continue_job(suspension, mark, steps);
    }
    const double seconds = cairn_monotonic() - began;

    suspension->seconds += seconds;
    return seconds;
}
