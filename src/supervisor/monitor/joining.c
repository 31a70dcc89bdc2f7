/* A process that ends while MPI starts leaves no sign of life. Where deaths are survived, mpirun
 * lets the others wait for it for ever. So this looks for the processes of all ranks in /proc until
 * all have joined. Of ranks of other hosts mpirun hears, and says so where it is asked to
 * (cairn_run_dialect). */
#include "rundir/environment.h"
#include "supervisor/run.h"

#include <dirent.h>
#include <stdlib.h>
#include <string.h>

#define RANK "OMPI_COMM_WORLD_RANK="
/* Looks in vain, of which there are five a second: for a rank that was there; for one that was not,
 * though a later one is, since mpirun starts them in their order; and for one that mpirun may not
 * have come to yet, as it takes long on a busy machine. */
#define LOOKS        3
#define LOOKS_PASSED 15
#define LOOKS_LAST   150
/* For a first sign of life to come by a network file system. */
#define ABROAD_SECONDS 3.0

struct cairn_run_joining {
    int32_t pid;    /* 0: it was not here yet */
    uint8_t missed; /* looks in a row         */
};

/* The rank in the environment of a process of this run; -1: it is none. */
static int32_t rank_of(const cairn_run *run, long pid)
{
    char path[64];
    char *line = NULL;
    size_t room = 0;
    int32_t rank = -1;
    bool is_ours = false;

    (void)snprintf(path, sizeof path, "/proc/%ld/environ", pid);
    FILE *file = fopen(path, "re");
    while (file != NULL && getdelim(&line, &room, '\0', file) > 0) {
        if (strncmp(line, RANK, strlen(RANK)) == 0) {
            rank = (int32_t)strtol(line + strlen(RANK), NULL, 10);
        } else if (strncmp(line, CAIRN_ENV_RUN "=", sizeof CAIRN_ENV_RUN) == 0) {
            is_ours = strcmp(line + sizeof CAIRN_ENV_RUN, run->record->run) == 0;
        }
    }
    if (file != NULL) {
        fclose(file);
    }
    free(line);
    return is_ours ? rank : -1;
}

/* Which ranks have a process. false: none of them uses Cairn. */
static bool look(const cairn_run *run, uint32_t count, cairn_run_joining *ranks)
{
    DIR *proc = opendir("/proc");
    const struct dirent *item;
    bool uses_cairn = false;

    while (proc != NULL && (item = readdir(proc)) != NULL) {
        const long pid = strtol(item->d_name, NULL, 10);
        const int32_t rank = pid > 1 && pid != run->launch.mpirun ? rank_of(run, pid) : -1;

        if (rank >= 0 && (uint32_t)rank < count) {
            ranks[rank] = (cairn_run_joining){.pid = (int32_t)pid};
            uses_cairn = uses_cairn || cairn_run_uses_cairn((int)pid);
        }
    }
    if (proc != NULL) {
        closedir(proc);
    }
    return uses_cairn;
}

/* A process that begins another program has no environment for a moment, and lives. */
static bool has_ended(const cairn_run_launch *launch, const cairn_run_joining *rank, bool was_passed)
{
    if (rank->pid != 0) {
        return rank->missed >= LOOKS && cairn_run_is_dead(rank->pid);
    }
    return launch->is_local && rank->missed >= (was_passed ? LOOKS_PASSED : LOOKS_LAST);
}

int32_t cairn_run_ended_early(cairn_run *run, double now)
{
    cairn_run_launch *launch = &run->launch;
    const uint32_t count = cairn_run_ranks(run);

    if (launch->seen_count > 0) { /* MPI has started everywhere */
        return -1;
    }
    const bool is_told = launch->filter.ended >= 0 && now - launch->filter.ended_at > ABROAD_SECONDS;
    if (is_told && !launch->is_local) {
        return launch->filter.ended;
    }
    if (launch->joining == NULL) {
        launch->joining = calloc(count, sizeof *launch->joining);
    }
    for (uint32_t i = 0; launch->joining != NULL && i < count; i++) {
        if (launch->joining[i].missed < UINT8_MAX) {
            launch->joining[i].missed++;
        }
    }
    if (launch->joining == NULL || !look(run, count, launch->joining)) {
        return -1;
    }
    bool was_passed = false;
    int32_t ended = is_told ? launch->filter.ended : -1; /* it may have gone before the first look */
    for (uint32_t i = count; i-- > 0;) {
        ended = has_ended(launch, &launch->joining[i], was_passed) ? (int32_t)i : ended;
        was_passed = was_passed || launch->joining[i].pid != 0;
    }
    return ended;
}

void cairn_run_describe_early(const cairn_run *run, int32_t rank, char *text, size_t bytes)
{
    (void)snprintf(text, bytes, "%s %d ended before it had joined",
                   (uint32_t)rank < run->launch.count ? "process" : "rank", rank);
}
