/* Gives the journal a table of descriptors of its own, when it runs inside the program's process
 * (--undo-files). POSIX locks belong to such a table, and closing any descriptor of a file releases
 * them. With a shared table, the journal would release the program's locks whenever it has read one
 * of its files.
 *
 * The calling thread takes a private copy of the table, and closes the program's descriptors in it.
 * The threads that it starts later share that copy. apart.h says who may call the journal then. */
#include "transparent/journal/apart.h"

#include "foundation/arch/core.h"
#include "foundation/base/parse.h"
#include "foundation/os/dir.h"
#include "transparent/journal/state.h"

#include <errno.h>
#include <sched.h>
#include <string.h>
#include <unistd.h>

/* CLOSE_RANGE_UNSHARE of Linux 5.9. With an empty range, close_range only unshares the table, and
 * containers allow it where they forbid unshare. */
#define CLOSE_UNSHARE 2

cairn_status cairn_journal_set_apart(cairn_journal *journal, cairn_error *error)
{
    const int *greeting = journal->channel.greeting;
    /* `greeting` is the socket over which the program's thread will hand its filter to the journal.
     * It is made before the tables part, so that both have it. */
    const cairn_status status = jn_channel_open(&journal->channel, journal->tools, error);

    if (status != CAIRN_OK) {
        return status;
    }
    journal->keeps_channel = true; /* so cairn_journal_watch opens no new one */
    if (syscall(CAIRN_SYS_CLOSE_RANGE, UINT32_MAX, UINT32_MAX, CLOSE_UNSHARE) != 0 && unshare(CLONE_FILES) != 0) {
        return cairn_fail(error, CAIRN_E_STATE, "this host does not let a thread have its own descriptors (%s)",
                          strerror(errno));
    }
    /* The copied descriptors would keep the program's pipes open, and its locks of flock held. */
    CAIRN_DIR_EACH(entry, JN_PROC "/thread-self/fd") {
        const int fd = (int)cairn_leading_i64(entry.name, -1);

        if (fd > STDERR_FILENO && fd != entry.fd && fd != greeting[0] && fd != greeting[1]) {
            (void)close(fd);
        }
    }
    return CAIRN_OK;
}
