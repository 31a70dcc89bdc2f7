/* Requests for a snapshot or a stop reach the ranks of a launch through DIR/status/wish
 * (rundir/run_request.h), on every host and under every launcher. No signal is used: the program may
 * have its own handler for it, and a shell script around the program would die of it. */
#include "supervisor/run.h"

#include <signal.h>

void cairn_run_requests_begin(cairn_run *run)
{
    cairn_error error = {0};

    run->request = (cairn_run_request){.launch = run->launch.number};
    if (cairn_run_request_write(run->options.dir, &run->request, &error) != CAIRN_OK) {
        cairn_run_say(run, "%s: the processes cannot be asked for a snapshot", error.text);
    }
}

void cairn_run_requests_pass(cairn_run *run, bool stop)
{
    cairn_error error = {0};

    run->request.stop = run->request.stop || stop;
    run->request.snapshots += !stop;
    if (cairn_run_request_write(run->options.dir, &run->request, &error) != CAIRN_OK) {
        cairn_run_say(run, "the processes cannot be told: %s", error.text);
    }
}

void cairn_run_requests_forward(cairn_run *run)
{
    if (cairn_run_ranks_catch(run->record->run, SIGUSR1)) {
        (void)kill(run->launch.mpirun, SIGUSR1);
    } else {
        cairn_run_say(run, "SIGUSR1: %s has no snapshots; to signal its ranks, send the signal to %s (pid %d)",
                      run->options.job[0], run->options.srun ? "srun" : "mpirun", (int)run->launch.mpirun);
    }
}
