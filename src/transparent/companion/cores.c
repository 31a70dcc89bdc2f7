#include "transparent/companion/cores.h"

#include "foundation/os/file.h"
#include "foundation/os/host.h"
#include "foundation/os/proc.h"
#include "foundation/rundir/paths.h"

#include <fcntl.h>
#include <sched.h>
#include <unistd.h>

/* RUNDIR_CORES. It lasts for one launch, and only its own host uses it. */
typedef struct binding {
    uint64_t place;
    cpu_set_t cores;
} binding;

void cores_bind(const cpu_set_t *cores, size_t bytes)
{
    cairn_dir threads = cairn_proc_threads(getpid());

    for (pid_t id; (id = cairn_proc_next(&threads)) > 0;) {
        (void)sched_setaffinity(id, bytes, cores);
    }
    cairn_dir_close(&threads);
}

void cores_take_over(const companion *c)
{
    char path[CAIRN_PATH_BYTES];
    binding own = {.place = cairn_place()};
    binding lost;

    if (!c->process->recover || cairn_rundir_numbered(path, c->process->dir, RUNDIR_CORES, c->rank, NULL) != CAIRN_OK) {
        return;
    }
    int fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, CAIRN_FILE_MODE);
    if (fd < 0) {
        return;
    }
    if (c->is_replacement && cairn_pread_all(fd, &lost, sizeof lost, 0) == (ssize_t)sizeof lost &&
        lost.place == own.place) {
        cores_bind(&lost.cores, sizeof lost.cores);
    } else if (sched_getaffinity(0, sizeof own.cores, &own.cores) == 0) {
        (void)cairn_write_all(fd, &own, sizeof own);
    }
    cairn_close(&fd);
}
