#include "command/supervisor/terminal/question.h"

#include "command/supervisor/terminal/modes.h"
#include "foundation/os/host/descendants.h"
#include "foundation/os/proc.h"
#include "foundation/os/uses/uses.h"
#include "foundation/rundir/terminal.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>

#define NAME_BYTES 32

/* Shells keep the terminal open for reading and writing without any question, so such a descriptor
 * counts only after a prompt. A restored descriptor has the name of the pseudo-terminal. */
static bool has_opened_to_read(pid_t pid, const char *name, bool has_prompted)
{
    CAIRN_USES_EACH(use, pid, CAIRN_USES_DESCRIPTORS) {
        const bool is_terminal = strcmp(use.path, "/dev/tty") == 0 || strcmp(use.path, name) == 0;

        if (is_terminal && cairn_use_is_open_for(&use, S_IRUSR) &&
            (has_prompted || !cairn_use_is_open_for(&use, S_IWUSR))) {
            return true;
        }
    }
    return false;
}

/* This finds a process that waits in poll, that is about to read, or that a snapshot has stopped. */
static bool has_other_reader(int master, bool has_prompted)
{
    char name[NAME_BYTES];
    pid_t keeper = 0;
    size_t count = 0;
    bool is_found = false;

    if (ioctl(master, TIOCGSID, &keeper) != 0 || ptsname_r(master, name, sizeof name) != 0) {
        return false;
    }
    pid_t *const pids = cairn_descendants(keeper, &count);

    for (size_t i = 0; i < count && !is_found; i++) {
        is_found = has_opened_to_read(pids[i], name, has_prompted);
    }
    free(pids);
    return is_found;
}

bool cairn_question_is_open(int master, bool has_prompted)
{
    cairn_modes_off off = {0};

    cairn_modes_collect(&off, master);
    return (off.local & (ECHO | ICANON)) != 0 || cairn_terminal_has_reader(master) ||
           has_other_reader(master, has_prompted);
}
