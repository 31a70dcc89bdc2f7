#include "transparent/companion/effort.h"

#include "foundation/os/host/descendants.h"
#include "foundation/os/host/filesystem.h"
#include "foundation/rundir/paths.h"

#include <fcntl.h>
#include <math.h>
#include <unistd.h>

#define BUSY_SHARE   0.01 /* of one core; a loop that polls every few seconds stays below it */
#define BUSY_SECONDS 0.1

/* The first sample has the cost of the restore. The sum falls when an orphan ends. */
void effort_sample(effort *own, const char *dir, const pid_t *pids, size_t count)
{
    char path[CAIRN_PATH_BYTES];
    double seconds = 0;

    if (own->is_recorded) {
        return;
    }
    for (size_t i = 0; i < count; i++) {
        seconds += cairn_proc_processor_seconds(pids[i]);
    }
    own->used += own->samples > 0 ? fmax(seconds - own->seen, 0) : 0;
    own->seen = seconds;
    own->samples++;
    if (own->used < fmax(BUSY_SECONDS, BUSY_SHARE * (double)own->samples)) {
        return;
    }
    (void)cairn_rundir_path(path, dir, RUNDIR_COMPUTED, NULL);
    const int fd = cairn_fs_create(path, O_WRONLY, CAIRN_FILE_MODE);

    own->is_recorded = fd >= 0 && close(fd) == 0;
}
