/* cairn prune --local: removes what ended jobs have left in a directory of this host, such as /dev/shm.
 *
 *   cairn-RUN/        local snapshots (snapshot/store/local.c) of runs that were cancelled or moved
 *   vader_segment.*   shared memory of killed ranks of Open MPI 4
 *   sm_segment.*      the same of Open MPI 5 */
#include "command/cli/common.h"
#include "command/cli/snapshots/prune.h"
#include "command/supervisor/monitor/processes.h"
#include "foundation/base/parse.h"
#include "foundation/os/proc.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#define RUN_DIGITS     16
#define SETTLE_SECONDS 2 /* between the creation of a segment and its mapping */

static bool is_segment(const char *name)
{
    return cairn_take_text(&name, "vader_segment.") || cairn_take_text(&name, "sm_segment.");
}

static bool is_own(int directory, const char *name, mode_t kind, struct stat *info)
{
    return fstatat(directory, name, info, AT_SYMLINK_NOFOLLOW) == 0 && (info->st_mode & S_IFMT) == kind &&
           info->st_uid == geteuid();
}

/* Empties the name of each segment that some process has mapped. */
static void drop_mapped(cairn_names *segments)
{
    CAIRN_PROC_EACH(pid) {
        char *maps = cairn_proc_read(pid, "maps", NULL);

        for (size_t i = 0; maps != NULL && i < segments->count; i++) {
            const size_t length = strlen(segments->names[i]);
            const char *at = maps;

            /* A name ends its line, or is followed by " (deleted)". */
            while (length > 0 && (at = strstr(at, segments->names[i])) != NULL && strchr(" \n", at[length]) == NULL) {
                at++;
            }
            if (at != NULL) {
                segments->names[i][0] = '\0';
            }
        }
        free(maps);
    }
}

static cairn_status prune_segments(const char *local, int directory, cairn_local_freed *freed, cairn_error *error)
{
    const time_t now = time(NULL);
    cairn_names segments = {0};
    cairn_status status = cairn_dir_list(local, is_segment, &segments, error);
    struct stat info;

    /* Without /proc, a segment in use cannot be told from an abandoned one. */
    if (segments.count > 0 && cairn_proc_has_mapped(getpid(), "")) {
        drop_mapped(&segments);
        for (size_t i = 0; i < segments.count; i++) {
            if (is_own(directory, segments.names[i], S_IFREG, &info) && now - info.st_ctime >= SETTLE_SECONDS &&
                unlinkat(directory, segments.names[i], 0) == 0) {
                freed->files++;
                freed->bytes += (uint64_t)info.st_size;
            }
        }
    }
    cairn_names_free(&segments);
    return status;
}

cairn_status cairn_prune_host(const char *local, cairn_local_freed *freed, cairn_error *error)
{
    cairn_dir dir = cairn_dir_open(local);
    cairn_status status = dir.error != 0 ? cairn_fail_errno(error, dir.error, local, "open") : CAIRN_OK;
    struct stat info;

    while (status == CAIRN_OK && cairn_dir_next(&dir)) {
        const char *run = dir.name;

        if (cairn_take_text(&run, "cairn-") && strlen(run) == RUN_DIGITS &&
            strspn(run, "0123456789abcdef") == RUN_DIGITS && is_own(dir.fd, dir.name, S_IFDIR, &info) &&
            !cairn_processes_exist((cairn_run_key){.id = run})) {
            status = cairn_store_prune_local(local, run, UINT64_MAX, freed, error);
        }
    }
    if (status == CAIRN_OK) {
        status = prune_segments(local, dir.fd, freed, error);
    }
    cairn_dir_close(&dir);
    return status;
}
