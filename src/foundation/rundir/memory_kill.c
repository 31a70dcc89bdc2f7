#include "foundation/rundir/memory_kill.h"

#include "foundation/base/parse.h"
#include "foundation/base/text.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/host.h"
#include "foundation/os/memory/available.h"
#include "foundation/rundir/paths.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#define LINE_BYTES       160
#define SAME_LIMIT_SHARE 32 /* hosts of one kind differ a little in their memory */

static bool claim(const char *dir, const cairn_memory_kills *kills)
{
    char path[CAIRN_PATH_BYTES];

    if (kills->count == 0 || dir[0] == '\0') {
        return false;
    }
    (void)cairn_rundir_numbered(path, dir, RUNDIR_MEMORY_KILL, (cairn_place_host() ^ kills->group) + kills->count,
                                NULL);
    int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, CAIRN_FILE_MODE);
    const bool is_new = fd >= 0;

    cairn_close(&fd);
    return is_new;
}

static uint64_t own_limit(void)
{
    const uint64_t group = cairn_memory_group_limit("");
    const uint64_t host = cairn_memory_installed("");

    return group < host ? group : host;
}

bool cairn_memory_kill_stops_copies(const char *dir, const char *run)
{
    char path[CAIRN_PATH_BYTES];
    char line[LINE_BYTES];
    const char *at = line;
    uint64_t limit = 0;

    (void)cairn_rundir_path(path, dir, RUNDIR_MEMORY_LIMIT, NULL);
    if (!cairn_file_read_line(path, line, sizeof line) || !cairn_take_text(&at, run) || !cairn_take_text(&at, " ") ||
        !cairn_take_u64(&at, &limit)) {
        return false;
    }
    const uint64_t now = own_limit();

    return now - (now / SAME_LIMIT_SHARE) <= limit;
}

/* Returns what follows from the kill, for the user. */
static const char *stop_copies(const char *dir, const char *run)
{
    char path[CAIRN_PATH_BYTES];
    char line[LINE_BYTES];

    if (cairn_memory_kill_stops_copies(dir, run)) {
        return "snapshots make no copies any more; if it recurs, ask for more memory or more hosts";
    }
    (void)cairn_rundir_path(path, dir, RUNDIR_MEMORY_LIMIT, NULL);
    (void)snprintf(line, sizeof line, "%s %" PRIu64 "\n", run, own_limit());
    (void)cairn_replace_file(path, line, strlen(line), NULL);
    return "from now on snapshots make no copies, and the ranks wait while they are written";
}

bool cairn_memory_kill_claim(const char *dir, const char *run, char text[static CAIRN_MEMORY_KILL_BYTES])
{
    const cairn_memory_kills kills = cairn_memory_kills_read("");
    char host[CAIRN_HOST_NAME_BYTES];
    char limit[CAIRN_SIZE_TEXT_BYTES];

    if (!claim(dir, &kills)) {
        return false;
    }
    (void)snprintf(text, CAIRN_MEMORY_KILL_BYTES,
                   "the kernel of host %s has killed a process for lack of memory (the job's limit there: %s); %s",
                   cairn_host_name(host), kills.limit != 0 ? cairn_format_bytes(limit, kills.limit) : "none",
                   stop_copies(dir, run));
    return true;
}

void cairn_memory_kill_adopt(const char *dir, const char *run, char text[static CAIRN_MEMORY_KILL_BYTES])
{
    (void)snprintf(text, CAIRN_MEMORY_KILL_BYTES,
                   "Slurm reports that the kernel has killed a process for lack of memory; %s", stop_copies(dir, run));
}

void cairn_memory_kill_ignore(const char *dir)
{
    const cairn_memory_kills kills = cairn_memory_kills_read("");

    (void)claim(dir, &kills);
}
