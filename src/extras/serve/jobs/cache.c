#include "extras/serve/jobs/cache.h"

#include "extras/serve/jobs/job.h"
#include "foundation/os/file.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <time.h>

#define ENTRIES_MAX    2000
#define SETTLE_SECONDS 2 /* a file may change twice in one tick of the file system's clock */

typedef struct entry {
    tb_entry head;
    serve_job_version version;
    json_t *job;
} entry;

static uint64_t nanoseconds(struct timespec time)
{
    return (uint64_t)time.tv_sec * 1000000000 + (uint64_t)time.tv_nsec;
}

serve_job_version serve_job_version_of(const char *dir)
{
    static const cairn_rundir_entry files[] = {RUNDIR_RECORD, RUNDIR_JOB_EXIT};
    serve_job_version version = {.settled = false};
    time_t newest = 0;

    for (size_t i = 0; i < 2; i++) {
        char path[CAIRN_PATH_BYTES];
        struct stat file;
        int fd = open(serve_job_file(path, dir, files[i]), O_RDONLY | O_CLOEXEC); /* makes NFS revalidate */

        if (fd >= 0 && fstat(fd, &file) == 0) {
            const uint64_t numbers[] = {file.st_ino, file.st_dev, (uint64_t)file.st_size, nanoseconds(file.st_ctim),
                                        nanoseconds(file.st_mtim)};

            memcpy(version.files[i], numbers, sizeof numbers);
            newest = file.st_ctim.tv_sec > newest ? file.st_ctim.tv_sec : newest;
        }
        cairn_close(&fd);
    }
    version.settled = newest != 0 && newest + SETTLE_SECONDS < time(NULL);
    return version;
}

json_t *serve_job_cache_get(const serve_job_cache *cache, const char *id, const serve_job_version *version)
{
    const entry *found = (const entry *)tb_map_find(&cache->jobs, id, strlen(id));
    const bool current = found != NULL && memcmp(found->version.files, version->files, sizeof version->files) == 0;

    return current ? json_incref(found->job) : NULL;
}

void serve_job_cache_put(serve_job_cache *cache, const char *id, const serve_job_version *version, json_t *job)
{
    if (cache->jobs.count >= ENTRIES_MAX) { /* this is how deleted jobs leave it */
        serve_job_cache_clear(cache);
    }
    entry *stored = version->settled ? (entry *)tb_map_make(&cache->jobs, id, strlen(id), sizeof *stored) : NULL;
    if (stored != NULL) {
        json_decref(stored->job);
        stored->job = json_incref(job);
        stored->version = *version;
    }
}

void serve_job_cache_clear(serve_job_cache *cache)
{
    for (tb_entry *each = tb_map_next(&cache->jobs, NULL); each != NULL; each = tb_map_next(&cache->jobs, each)) {
        json_decref(((entry *)each)->job);
    }
    tb_map_free(&cache->jobs);
}
