#include "protocols/heartbeat/file.h"

#include "foundation/base/checksum.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/rundir/paths.h"

#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#define MAGIC "CAIRNHB3"

typedef struct stored_publication {
    char magic[sizeof MAGIC - 1];
    beat_publication publication;
    uint64_t checksum;
} stored_publication;

_Static_assert(sizeof(stored_publication) == 1144, "another layout needs another MAGIC");

static const char *path_of(char path[CAIRN_PATH_BYTES], const char *dir, uint32_t rank)
{
    (void)(rank == BEAT_ROOT ? cairn_rundir_path(path, dir, RUNDIR_SUMMARY, NULL)
                             : cairn_rundir_numbered(path, dir, RUNDIR_DETACHED, rank, NULL));
    return path;
}

static uint64_t checksum_of(const stored_publication *stored)
{
    return cairn_digest_of(stored, offsetof(stored_publication, checksum)).low;
}

void beat_file_prepare(const char *dir)
{
    char path[CAIRN_PATH_BYTES];
    int fd = open(path_of(path, dir, BEAT_ROOT), O_WRONLY | O_CREAT | O_CLOEXEC, 0644);

    cairn_close(&fd);
}

void beat_file_write(const char *dir, uint32_t rank, const beat_publication *publication)
{
    char path[CAIRN_PATH_BYTES];
    stored_publication stored = {.publication = *publication};
    int fd = open(path_of(path, dir, rank), O_WRONLY | O_CREAT | O_CLOEXEC, 0644);

    memcpy(stored.magic, MAGIC, sizeof stored.magic);
    stored.checksum = checksum_of(&stored);
    if (fd >= 0) {
        (void)cairn_write_at(fd, &stored, sizeof stored, 0, path, NULL);
    }
    cairn_close(&fd);
}

void beat_file_remove(const char *dir, uint32_t rank)
{
    char path[CAIRN_PATH_BYTES];

    (void)unlink(path_of(path, dir, rank));
}

static bool is_name(const beat_name *name)
{
    return memchr(name->host, '\0', sizeof name->host) != NULL;
}

static bool is_summary(const beat_summary *summary)
{
    bool is_valid = summary->ranks > 0 && summary->silent <= summary->ranks && is_name(&summary->first_silent);

    for (int i = 0; i < BEAT_NAMED; i++) {
        is_valid = is_valid && is_name(&summary->slowest[i]);
    }
    return is_valid;
}

bool beat_file_read(const char *dir, uint32_t rank, uint32_t launch, beat_publication *publication)
{
    char path[CAIRN_PATH_BYTES];
    stored_publication stored;
    int fd = open(path_of(path, dir, rank), O_RDONLY | O_CLOEXEC);
    const bool is_read = fd >= 0 && cairn_read_at(fd, &stored, sizeof stored, 0, path, NULL) == CAIRN_OK;

    cairn_close(&fd);
    if (!is_read || memcmp(stored.magic, MAGIC, sizeof stored.magic) != 0 || stored.checksum != checksum_of(&stored) ||
        stored.publication.launch != launch || !is_summary(&stored.publication.report.own) ||
        !is_summary(&stored.publication.report.all)) {
        return false;
    }
    *publication = stored.publication;
    return true;
}

bool beat_all_have_started(const beat_publication *publication)
{
    const beat_summary *const all = &publication->report.all;

    return all->ranks > 0 && all->in_phase[CAIRN_PHASE_STARTING] == 0 &&
           (uint64_t)all->ranks + all->hidden + all->lost >= publication->count;
}
