/* No rollback can restore the time of a file's last change of status, and tar fails if that time
 * changes while it reads the file. So a process goes on seeing the old time of the files that it
 * has examined last, if a restore has left them otherwise as they were. */
#include "transparent/image/agent/parts.h"

#include <sys/stat.h>
#include <time.h>

#define DESCRIPTORS 64
#define SECOND      INT64_C(1000000000)

/* Threads may write one at once, so `check` covers the file and the other fields. */
typedef struct sighting {
    uint64_t check;
    int64_t real, shown;
    uint32_t restores;
} sighting;

static sighting sightings[DESCRIPTORS + 1]; /* the last is that of a path */
static int64_t restored_at;

static int64_t nanoseconds_of(struct timespec time)
{
    return (int64_t)(((uint64_t)time.tv_sec * SECOND) + (uint64_t)time.tv_nsec);
}

static uint64_t mix(uint64_t hash, uint64_t word)
{
    hash = (hash ^ word) * UINT64_C(0x9e3779b97f4a7c15);
    return hash ^ (hash >> 32);
}

/* A rollback restores neither the size nor the time of a directory. Kubernetes' fsGroup changes
 * the permissions of all files before a restore. */
static uint64_t key_of(const struct stat *status)
{
    const uint64_t key = mix(mix(mix(0, status->st_dev), status->st_ino), status->st_mode & S_IFMT);

    if (S_ISDIR(status->st_mode)) {
        return key;
    }
    return mix(mix(key, (uint64_t)status->st_size), (uint64_t)nanoseconds_of(status->st_mtim));
}

static uint64_t check_of(uint64_t key, sighting seen)
{
    return mix(mix(key + seen.restores, (uint64_t)seen.real), (uint64_t)seen.shown);
}

static int64_t find_shown(uint64_t key, int64_t real)
{
    int64_t newest = 0;

    for (size_t i = 0; real <= restored_at && i <= DESCRIPTORS; i++) {
        const sighting seen = sightings[i];
        const bool holds = seen.real == real || seen.restores != cairn_self.restores;

        if (holds && seen.shown > newest && seen.check == check_of(key, seen)) {
            newest = seen.shown;
        }
    }
    return newest > 0 ? newest : real;
}

void cairn_ctimes_show(int fd, struct stat *status, uint32_t restores)
{
    const uint64_t key = key_of(status);
    sighting seen = {.real = nanoseconds_of(status->st_ctim), .restores = restores};

    seen.shown = find_shown(key, seen.real);
    seen.check = check_of(key, seen);
    sightings[fd >= 0 ? fd % DESCRIPTORS : DESCRIPTORS] = seen;
    if (seen.shown != seen.real) {
        status->st_ctim = (struct timespec){.tv_sec = seen.shown / SECOND, .tv_nsec = seen.shown % SECOND};
    }
}

void cairn_ctimes_restore(void)
{
    struct timespec now = {0};

    (void)CAIRN_SYSTEM_CALL(SYS_clock_gettime, CLOCK_REALTIME, &now);
    restored_at = nanoseconds_of(now);
}
