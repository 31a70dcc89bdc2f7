#include "protocols/heartbeat/file.h"

#include "foundation/base/checksum.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/host/filesystem.h"
#include "foundation/rundir/paths.h"

#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#define MAGIC "CAIRNHB3"

typedef struct stored_publication {
    char magic[sizeof MAGIC - 1];
    char publication[offsetof(beat_publication, shortage)];
    uint64_t checksum;
    beat_shortage shortage;
    uint64_t whole_checksum;
} stored_publication;

_Static_assert(offsetof(stored_publication, shortage) == 1144, "another layout needs another MAGIC");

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

static uint64_t whole_checksum_of(const stored_publication *stored)
{
    return cairn_digest_of(stored, offsetof(stored_publication, whole_checksum)).low;
}

void beat_file_prepare(const char *dir)
{
    char path[CAIRN_PATH_BYTES];
    int fd = cairn_fs_create(path_of(path, dir, BEAT_ROOT), O_WRONLY, 0644);

    cairn_close(&fd);
}

void beat_file_write(const char *dir, uint32_t rank, const beat_publication *publication)
{
    char path[CAIRN_PATH_BYTES];
    stored_publication stored = {.shortage = publication->shortage};
    int fd = cairn_fs_create(path_of(path, dir, rank), O_WRONLY, 0644);

    memcpy(stored.magic, MAGIC, sizeof stored.magic);
    memcpy(stored.publication, publication, sizeof stored.publication);
    stored.checksum = checksum_of(&stored);
    stored.whole_checksum = whole_checksum_of(&stored);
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
    stored_publication stored = {0};
    beat_publication found = {0};
    int fd = open(path_of(path, dir, rank), O_RDONLY | O_CLOEXEC);
    const bool is_read =
        fd >= 0 && cairn_read_all(fd, &stored, sizeof stored) >= (ssize_t)offsetof(stored_publication, shortage);

    cairn_close(&fd);
    memcpy(&found, stored.publication, sizeof stored.publication);
    if (!is_read || memcmp(stored.magic, MAGIC, sizeof stored.magic) != 0 || stored.checksum != checksum_of(&stored) ||
        found.launch != launch || !is_summary(&found.report.own) || !is_summary(&found.report.all)) {
        return false;
    }
    if (stored.whole_checksum == whole_checksum_of(&stored)) {
        found.shortage = stored.shortage;
        found.shortage.text[sizeof found.shortage.text - 1] = '\0';
    }
    *publication = found;
    return true;
}

bool beat_all_have_started(const beat_publication *publication)
{
    const beat_summary *const all = &publication->report.all;

    return all->ranks > 0 && all->in_phase[CAIRN_PHASE_STARTING] == 0 &&
           (uint64_t)all->ranks + all->hidden + all->lost >= publication->count;
}
