/* How a request (take a snapshot, stop after a last one) reaches the processes of a launch.
 *
 * Not through the launcher: mpirun and srun pass a signal to the whole process group of each rank,
 * and a shell script around the job dies of it. So the processes that the signs of life name get it
 * from here, and nobody else. For those of other places the request is left in DIR/status/wish
 * (base/run_request.h).
 *
 * A process is signalled through a pidfd that was taken before its environment was found to hold
 * the run's id: in a container, or after its end, its id may be another one's. */
#include "base/environment.h"
#include "base/pid_handle.h"
#include "base/place.h"
#include "cli/run.h"

#include <signal.h>
#include <unistd.h>

static bool send_signal(const cairn_run *run, int64_t pid, int number)
{
    char entry[64];
    cairn_pid_handle handle;

    if (pid <= 1 || !cairn_pid_open(&handle, pid)) {
        return false;
    }
    (void)snprintf(entry, sizeof entry, "%s=%s", CAIRN_ENV_RUN, run->record->run);
    bool sent = cairn_run_has_entry((int)pid, entry) && cairn_pid_signal(&handle, number);
    cairn_pid_close(&handle);
    return sent;
}

/* Whether it has reached every process that has joined and not ended. */
static bool signal_all(const cairn_run *run, int number)
{
    const cairn_run_launch *launch = &run->launch;
    bool reached = true;

    for (uint32_t i = 0; i < launch->count; i++) {
        const cairn_beat *beat = &launch->beats[i];
        if (launch->seen[i] && beat->exit < 0) {
            reached = cairn_beat_is_near(beat) && send_signal(run, beat->pid, number) && reached;
        }
    }
    return reached;
}

void cairn_run_requests_begin(cairn_run *run)
{
    cairn_error error = {0};

    run->request = (cairn_run_request){.launch = run->launch.number, .place = cairn_place()};
    if (cairn_run_request_write(run->options.dir, &run->request, &error) != CAIRN_OK) {
        cairn_run_say(run, "%s: processes of other hosts cannot be asked for a snapshot", error.text);
    }
}

void cairn_run_requests_pass(cairn_run *run, bool stop)
{
    cairn_error error = {0};

    if (signal_all(run, stop ? SIGUSR2 : SIGUSR1)) {
        return;
    }
    run->request.stop = run->request.stop || stop;
    run->request.snapshots += !stop;
    if (cairn_run_request_write(run->options.dir, &run->request, &error) != CAIRN_OK) {
        cairn_run_say(run, "the processes cannot be told: %s", error.text);
    }
}
