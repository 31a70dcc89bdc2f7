#include "foundation/rundir/notices/memory_kill.h"

#include "foundation/base/text.h"
#include "foundation/os/file.h"
#include "foundation/os/host.h"
#include "foundation/os/memory/available.h"
#include "foundation/rundir/paths.h"

#include <fcntl.h>
#include <stdio.h>

bool cairn_memory_kill_claim(const char *dir, char text[static CAIRN_MEMORY_KILL_BYTES])
{
    const cairn_memory_kills kills = cairn_memory_kills_read("");
    char path[CAIRN_PATH_BYTES];
    char host[CAIRN_HOST_NAME_BYTES];
    char limit[CAIRN_SIZE_TEXT_BYTES];

    if (kills.count == 0) {
        return false;
    }
    (void)cairn_rundir_numbered(path, dir, RUNDIR_MEMORY_KILL, (cairn_place_host() ^ kills.group) + kills.count, NULL);
    int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0644);

    if (fd < 0) {
        return false;
    }
    cairn_close(&fd);
    (void)snprintf(text, CAIRN_MEMORY_KILL_BYTES,
                   "the kernel of host %s has killed a process for lack of memory (the job's limit there: %s); ask "
                   "for more memory or more hosts, and allow for the copy that a snapshot makes",
                   cairn_host_name(host), kills.limit != 0 ? cairn_format_bytes(limit, kills.limit) : "none");
    return true;
}
