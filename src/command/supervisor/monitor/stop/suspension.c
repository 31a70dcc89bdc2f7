#include "command/supervisor/monitor/stop/suspension.h"

#include "foundation/os/file.h"
#include "foundation/os/host/suspend.h"
#include "foundation/os/proc.h"
#include "foundation/os/shell.h"
#include "foundation/os/time.h"
#include "foundation/rundir/paths.h"

#include <fcntl.h>
#include <signal.h>
#include <unistd.h>

/* It keeps running, so that it can end its program if the job is killed meanwhile. */
#define KEEPER "cairn-keeper"

/* Only the launcher reaches other hosts. It stays awake then, and passes the signal on. The same
 * serves on a kernel that does not list the children of a process. */
static void suspend_launch(const cairn_suspension *suspension)
{
    char path[CAIRN_PATH_BYTES];

    if (suspension->is_local && access(cairn_proc_path(path, getpid(), "task/%d/children", (int)getpid()), R_OK) == 0) {
        (void)kill(suspension->launcher, SIGSTOP);
        cairn_suspend_below(suspension->launcher, KEEPER);
    } else {
        (void)kill(suspension->launcher, SIGTSTP);
    }
}

static void continue_launch(const cairn_suspension *suspension)
{
    if (suspension->is_local) {
        cairn_continue_below(suspension->launcher);
    }
    (void)kill(suspension->launcher, SIGCONT);
}

/* The signal is made pending first, and takes effect last. A SIGCONT in between cancels it. */
double cairn_suspend(cairn_suspension *suspension, const char *dir, const cairn_steps *steps, cairn_console *console)
{
    const double began = cairn_monotonic();
    char path[CAIRN_PATH_BYTES];
    sigset_t stop;

    if (suspension->is_impossible) {
        (void)cairn_shell_quote(path, sizeof path, dir);
        cairn_console_print(
            console, CAIRN_WARNING,
            "only the mpirun of Open MPI can pause ranks on other hosts, so the job continues. To stop it: %s stop %s",
            cairn_program_name(), path);
        return 0;
    }
    (void)kill(getpid(), SIGTSTP);
    cairn_steps_suspend(steps, true);
    if (suspension->launcher > 0) {
        suspend_launch(suspension);
    }
    cairn_console_erase_bar(console);
    (void)cairn_rundir_path(path, dir, RUNDIR_PAUSED, NULL);
    int mark = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0666);
    cairn_close(&mark);

    (void)sigemptyset(&stop);
    (void)sigaddset(&stop, SIGTSTP);
    (void)sigprocmask(SIG_UNBLOCK, &stop, NULL);
    (void)sigprocmask(SIG_BLOCK, &stop, NULL);

    (void)unlink(path);
    if (suspension->launcher > 0) {
        continue_launch(suspension);
    }
    cairn_steps_suspend(steps, false);
    const double seconds = cairn_monotonic() - began;

    suspension->seconds += seconds;
    return seconds;
}
