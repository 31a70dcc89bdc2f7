/* A companion that dies leaves it to its keeper to kill the tree, which takes a moment. Files must
 * not be rolled back before that, so the rank's next companion waits for the keeper to exit. On
 * another host it cannot, and relies on the journal, which admits no call of the old tree.
 *
 * RUNDIR_KEEPER holds a line: cairn-keeper 1 place PLACE pid PID started TICKS */
#include "transparent/companion/companion.h"

#include "foundation/base/parse.h"
#include "foundation/os/file.h"
#include "foundation/os/host.h"
#include "foundation/os/long_wait.h"
#include "foundation/os/pid_handle.h"
#include "foundation/os/proc.h"
#include "foundation/rundir/paths.h"

#include <fcntl.h>
#include <inttypes.h>
#include <signal.h>
#include <string.h>

#define LINE_BYTES    128
#define PREFIX        "cairn-keeper 1 place "
#define PAUSE_SECONDS 0.001
#define WAIT_SECONDS  120.0 /* a killed process completes its writes, and frees its memory */

void fence_publish(const companion *c)
{
    const pid_t keeper = cairn_tree_keeper(c->program.tree);
    char path[CAIRN_PATH_BYTES];
    char line[LINE_BYTES];
    cairn_proc_stat stat;

    if (cairn_proc_read_stat(keeper, keeper, &stat) != CAIRN_OK) {
        return;
    }
    /* Fixed widths: the line is overwritten in place, which also works on a full disk. */
    (void)snprintf(line, sizeof line, PREFIX "%016" PRIx64 " pid %010d started %020" PRIu64 "\n", cairn_place(),
                   (int)keeper, stat.started);
    (void)cairn_rundir_numbered(path, c->process->dir, RUNDIR_KEEPER, c->rank, NULL);
    int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, CAIRN_FILE_MODE);
    if (fd >= 0) {
        (void)cairn_write_all(fd, line, strlen(line));
    }
    cairn_close(&fd);
}

static bool open_keeper(const companion *c, cairn_pid_handle *keeper)
{
    char path[CAIRN_PATH_BYTES];
    char line[LINE_BYTES];
    const char *at = line;
    uint64_t place = 0;
    uint32_t pid = 0;
    uint64_t started = 0;
    cairn_proc_stat stat;

    (void)cairn_rundir_numbered(path, c->process->dir, RUNDIR_KEEPER, c->rank, NULL);
    if (!cairn_file_read_line(path, line, sizeof line) || !cairn_take_text(&at, PREFIX) ||
        !cairn_take_hex(&at, &place) || !cairn_take_text(&at, " pid ") || !cairn_take_u32(&at, &pid) ||
        !cairn_take_text(&at, " started ") || !cairn_take_u64(&at, &started) || place != cairn_place() ||
        !cairn_pid_open(keeper, pid)) {
        return false;
    }
    if (cairn_proc_read_stat(pid, pid, &stat) != CAIRN_OK || stat.started != started) {
        cairn_pid_close(keeper);
        return false;
    }
    return true;
}

cairn_status fence_await(const companion *c, cairn_error *error)
{
    const double deadline = cairn_attended() + WAIT_SECONDS;
    cairn_pid_handle keeper;
    cairn_long_wait wait = {.is_quiet = true}; /* a large program is slow to free its memory */
    bool has_ended = false;

    if (!open_keeper(c, &keeper)) {
        return CAIRN_OK;
    }
    (void)cairn_pid_signal(&keeper, SIGCONT); /* it may be frozen, as its companion was */
    while (!(has_ended = cairn_pid_has_ended(&keeper)) && cairn_attended() < deadline) {
        cairn_long_wait_in_resume(&wait, "the earlier program of rank %u to end, below process %d", c->rank,
                                  (int)keeper.pid);
        cairn_sleep(PAUSE_SECONDS);
    }
    cairn_long_wait_end(&wait);
    const int pid = keeper.pid;
    cairn_pid_close(&keeper);
    return has_ended
               ? CAIRN_OK
               : cairn_fail(error, CAIRN_E_TIMEOUT,
                            "its earlier program, below process id %d, has not ended within %g s", pid, WAIT_SECONDS);
}
