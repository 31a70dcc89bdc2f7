/* Does the job use Cairn at all? A program that does is marked as soon as it is loaded
 * (rundir/run_request.h). One without the mark will never send a heartbeat, and its silence is no
 * hang.
 *
 * It is ended as any program is: by SIGTERM, and time to put its things in order. mpirun leaves it
 * none (launcher/launch.c sets its kill time to 0 for the sake of restarts), and kills all others as
 * soon as the first has ended. So it stands still until nobody is left. Ranks of other hosts are
 * ended by mpirun after that. */
#include "rundir/environment.h"
#include "supervisor/run.h"

#include <dirent.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>

/* Whether one of the launch's processes on this host is so. */
static bool is_any(const cairn_run *run, bool (*is)(int pid))
{
    char entry[64];
    DIR *proc = opendir("/proc");
    const struct dirent *item;
    bool found = false;

    (void)snprintf(entry, sizeof entry, "%s=%s", CAIRN_ENV_RUN, run->record->run);
    while (proc != NULL && !found && (item = readdir(proc)) != NULL) {
        long pid = strtol(item->d_name, NULL, 10);

        found = pid > 1 && pid != run->launch.mpirun && cairn_run_has_entry((int)pid, entry) && is((int)pid);
    }
    if (proc != NULL) {
        closedir(proc);
    }
    return found;
}

static bool is_there(int pid)
{
    return pid > 0;
}

bool cairn_run_is_plain(const cairn_run *run)
{
    return !is_any(run, cairn_run_uses_cairn) && is_any(run, is_there); /* all on other hosts: who knows */
}

/* A program of Cairn's has no mark while it is being loaded, which may take long on a
 * busy file system. So only one with threads counts: MPI_Init starts some. */
static bool is_raw(int pid)
{
    return cairn_run_has_mapped(pid, "/libmpi.so") && cairn_run_has_threads(pid) && !cairn_run_uses_cairn(pid);
}

bool cairn_run_is_raw_mpi(const cairn_run *run)
{
    return is_any(run, is_raw);
}

void cairn_run_plain_end(cairn_run *run)
{
    cairn_run_stop_unjoined(run);
    if (run->options.srun) { /* srun passes SIGTERM on, and waits */
        cairn_run_stop_now(run);
        return;
    }
    cairn_run_stop_sent(run);
    (void)kill(run->launch.mpirun, SIGSTOP);
    (void)cairn_run_signal_ranks(run->record->run, SIGTERM);
    (void)cairn_run_signal_ranks(run->record->run, SIGCONT);
}

bool cairn_run_plain_has_ended(const cairn_run *run)
{
    return cairn_run_signal_ranks(run->record->run, 0) == 0;
}
