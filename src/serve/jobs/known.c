/* What was read of jobs that are done, so that a list of many need not read all of it again. A job
 * whose run is finished is what its two files say. They are replaced, never changed in place. */
#include "serve/jobs/known.h"

#include "replication/common/map.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#define KNOWN_MAX     (2 * SERVE_JOBS_SHOWN)
#define SETTLED       2 /* seconds: a file may change twice in one tick of the file system's clock */
#define STAMP_NUMBERS 5

typedef struct entry {
    tb_entry head;
    serve_stamp stamp;
    json_t *job;
} entry;

struct serve_known {
    tb_map map;
};

/* Of a file that may not be there. It is opened, since NFS asks its server then. */
static void look(const char *folder, const char *name, uint64_t stamp[STAMP_NUMBERS], time_t *newest)
{
    char path[CAIRN_PATH_BYTES + 16];
    struct stat about;

    (void)snprintf(path, sizeof path, "%s/%s", folder, name);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd >= 0 && fstat(fd, &about) == 0) {
        const uint64_t numbers[STAMP_NUMBERS] = {
            (uint64_t)about.st_ino, (uint64_t)about.st_size, (uint64_t)about.st_dev,
            (uint64_t)about.st_ctim.tv_sec * 1000000000 + (uint64_t)about.st_ctim.tv_nsec,
            (uint64_t)about.st_mtim.tv_sec * 1000000000 + (uint64_t)about.st_mtim.tv_nsec};

        memcpy(stamp, numbers, sizeof numbers);
        *newest = about.st_ctim.tv_sec > *newest ? about.st_ctim.tv_sec : *newest;
    }
    if (fd >= 0) {
        (void)close(fd);
    }
}

serve_stamp serve_known_stamp(const char *folder)
{
    serve_stamp stamp = {.settled = false};
    time_t newest = 0;

    look(folder, "run.json", stamp.numbers, &newest);
    look(folder, "exit", stamp.numbers + STAMP_NUMBERS, &newest);
    stamp.settled = newest != 0 && newest + SETTLED < time(NULL);
    return stamp;
}

json_t *serve_known_find(const serve_known *known, const char *id, const serve_stamp *stamp)
{
    const entry *one = (const entry *)tb_map_find(&known->map, id, strlen(id));

    return one != NULL && memcmp(one->stamp.numbers, stamp->numbers, sizeof stamp->numbers) == 0 ? json_incref(one->job)
                                                                                                 : NULL;
}

static void forget(serve_known *known)
{
    for (tb_entry *one = tb_map_next(&known->map, NULL); one != NULL; one = tb_map_next(&known->map, one)) {
        json_decref(((entry *)one)->job);
    }
    tb_map_free(&known->map);
}

void serve_known_keep(serve_known *known, const char *id, const serve_stamp *stamp, json_t *job)
{
    if (!stamp->settled) {
        return;
    }
    if (known->map.count >= KNOWN_MAX) { /* of jobs that were deleted, too */
        forget(known);
    }
    entry *one = (entry *)tb_map_make(&known->map, id, strlen(id), sizeof *one);
    if (one != NULL) {
        json_decref(one->job);
        one->job = json_incref(job);
        one->stamp = *stamp;
    }
}

serve_known *serve_known_new(void)
{
    return calloc(1, sizeof(serve_known));
}

void serve_known_free(serve_known *known)
{
    if (known != NULL) {
        forget(known);
        free(known);
    }
}
