#include "transparent/journal/apart.h"

#include "foundation/arch/core.h"
#include "foundation/base/parse.h"
#include "foundation/os/dir.h"
#include "transparent/journal/state.h"

#include <errno.h>
#include <sched.h>
#include <string.h>
#include <unistd.h>

/* Of Linux 5.9. Containers allow it where they forbid unshare. */
#define CLOSE_UNSHARE 2

cairn_status cairn_journal_set_apart(cairn_journal *journal, cairn_error *error)
{
    const int *greeting = journal->channel.greeting;
    /* The thread that attaches needs its end of the socket too, so both tables get it. */
    const cairn_status status = jn_channel_open(&journal->channel, journal->tools, error);

    if (status != CAIRN_OK) {
        return status;
    }
    journal->keeps_channel = true;
    if (syscall(CAIRN_SYS_CLOSE_RANGE, UINT32_MAX, UINT32_MAX, CLOSE_UNSHARE) != 0 && unshare(CLONE_FILES) != 0) {
        return cairn_fail(error, CAIRN_E_STATE, "this host does not let a thread have its own descriptors (%s)",
                          strerror(errno));
    }
    /* Copies would keep the program's pipes open, and its locks of flock held. */
    CAIRN_DIR_EACH(entry, JN_PROC "/thread-self/fd") {
        const int fd = (int)cairn_leading_i64(entry.name, -1);

        if (fd > STDERR_FILENO && fd != entry.fd && fd != greeting[0] && fd != greeting[1]) {
            (void)close(fd);
        }
    }
    return CAIRN_OK;
}
