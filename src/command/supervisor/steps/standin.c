#include "command/supervisor/steps/standin.h"

#include "foundation/os/host/descendants.h"
#include "foundation/os/proc.h"
#include "foundation/os/time.h"
#include "foundation/rundir/requests/news.h"
#include "foundation/rundir/steps/awaited.h"

#include <poll.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define STUCK_SECONDS 10.0
#define LOOK_MS       10

bool cairn_standin_exists(uint64_t step, pid_t launcher, cairn_pid_handle *last)
{
    size_t count = 0;

    if (last->pid > 0 && !cairn_pid_has_ended(last)) {
        return true;
    }
    pid_t *const processes = cairn_descendants(launcher, &count);
    const bool is_unknown = count == 0;
    bool is_found = false;

    while (!is_found && count-- > 0) {
        cairn_awaited_step mark;

        is_found =
            cairn_mark_find(processes[count], &mark) && mark.number == step && cairn_pid_open(last, processes[count]);
    }
    if (is_found) {
        cairn_pid_close(last); /* its start time remains, and there may be more steps than descriptors */
    } else {
        *last = (cairn_pid_handle){0};
    }
    free(processes);
    return is_found || is_unknown;
}

void cairn_standin_wake(uint64_t step, pid_t launcher, cairn_pid_handle *last, int news)
{
    if (launcher > 0 && cairn_standin_exists(step, launcher, last) && last->pid > 0) {
        (void)cairn_pid_signal(last, news);
    }
}

static cairn_pid_handle own_standin;

/* The parent is the script's supervisor. */
void cairn_standin_tell(uint64_t step, int news)
{
    cairn_standin_wake(step, getppid(), &own_standin, news);
}

/* No released stand-in catches SIGWINCH. The answer is kept, since a restore brings the same code. */
bool cairn_standin_is_released(uint64_t step)
{
    static bool rings;

    rings = rings || (cairn_standin_exists(step, getppid(), &own_standin) &&
                      cairn_proc_catches(own_standin.pid, CAIRN_NEWS_OF_STEP));
    return !rings;
}

void cairn_standin_tell_of_output(uint64_t step)
{
    static off_t told_output = -1;
    static off_t told_errors = -1;
    const off_t output = lseek(STDOUT_FILENO, 0, SEEK_CUR);
    const off_t errors = lseek(STDERR_FILENO, 0, SEEK_CUR);

    if (output != told_output || errors != told_errors) {
        cairn_standin_tell(step, errors != told_errors ? CAIRN_NEWS_OF_STEP : CAIRN_NEWS_OF_OUTPUT);
    }
    told_output = output;
    told_errors = errors;
}

static uint64_t size_of_streams(void)
{
    struct stat output;
    struct stat errors;

    if (fstat(STDOUT_FILENO, &output) != 0 || fstat(STDERR_FILENO, &errors) != 0) {
        return 0;
    }
    return (uint64_t)(output.st_size + (errors.st_ino == output.st_ino ? 0 : errors.st_size));
}

void cairn_standin_await_output(uint64_t step)
{
    const uint64_t total = size_of_streams();
    double deadline = cairn_monotonic() + STUCK_SECONDS;
    uint64_t passed = 0;

    cairn_standin_tell(step, CAIRN_NEWS_OF_STEP);
    for (uint64_t most = 0;
         cairn_mark_find_passed(own_standin.pid, &passed) && passed < total && cairn_monotonic() < deadline;) {
        if (passed > most) {
            most = passed;
            deadline = cairn_monotonic() + STUCK_SECONDS;
        }
        (void)poll(NULL, 0, LOOK_MS);
    }
}

bool cairn_standin_find_offsets(uint64_t step, uint64_t offsets[static 2])
{
    cairn_awaited_step mark;

    if (!cairn_standin_exists(step, getppid(), &own_standin) || !cairn_mark_find(own_standin.pid, &mark)) {
        return false;
    }
    offsets[0] = mark.offsets[0];
    offsets[1] = mark.offsets[1];
    return true;
}
