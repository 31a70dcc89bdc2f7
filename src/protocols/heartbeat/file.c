/* Stores the ranks' summary of their heartbeats for the supervisor, which may be on another host.
 *
 * The file is overwritten in place, so a reader may see it torn, and takes only the sections whose
 * checksums fit. Each release has appended its new fields as a further section, so that an older
 * reader still understands the first ones. That is why `pieces` has another order than the struct.
 * A new field needs a new section at the end. file.h describes the sections. */
#include "protocols/heartbeat/file.h"

#include "foundation/base/array.h"
#include "foundation/base/checksum.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/host/filesystem.h"
#include "foundation/rundir/paths.h"

#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#define MAGIC       "CAIRNHB3"
#define MAGIC_BYTES (sizeof MAGIC - 1)
#define AT(member)  offsetof(beat_publication, member)

/* The ranges of a publication, in the order of the file. An empty one stands for a checksum. */
static const struct piece {
    size_t begin, end;
} pieces[] = {
    {0, AT(report.own.transfer)},
    {AT(report.all), AT(report.all.transfer)},
    {AT(history), AT(history.schedule)},
    {0, 0},
    {AT(shortage), sizeof(beat_publication)},
    {0, 0},
    {AT(report.own.transfer), AT(report.all)},
    {AT(report.all.transfer), AT(history)},
    {AT(history.schedule), AT(history.stop_snapshot)},
    {0, 0},
    {AT(history.stop_snapshot), AT(shortage)},
    {0, 0},
};

#define FILE_BYTES (MAGIC_BYTES + sizeof(beat_publication) + (4 * sizeof(uint64_t)))

_Static_assert(AT(report) + (2 * offsetof(beat_summary, transfer)) + offsetof(launch_history, schedule) == 1128,
               "another layout of the first section needs another MAGIC");

static const char *path_of(char path[CAIRN_PATH_BYTES], const char *dir, uint32_t rank)
{
    (void)(rank == BEAT_ROOT ? cairn_rundir_path(path, dir, RUNDIR_SUMMARY, NULL)
                             : cairn_rundir_numbered(path, dir, RUNDIR_DETACHED, rank, NULL));
    return path;
}

static void encode(char stored[FILE_BYTES], const beat_publication *publication)
{
    size_t at = MAGIC_BYTES;

    memcpy(stored, MAGIC, MAGIC_BYTES);
    for (const struct piece *piece = pieces; piece < pieces + CAIRN_COUNT_OF(pieces); piece++) {
        if (piece->end > 0) {
            memcpy(stored + at, (const char *)publication + piece->begin, piece->end - piece->begin);
            at += piece->end - piece->begin;
        } else {
            const uint64_t checksum = cairn_digest_of(stored, at).low;

            memcpy(stored + at, &checksum, sizeof checksum);
            at += sizeof checksum;
        }
    }
}

/* The sections from the first that is missing or torn on are left zero. */
static beat_publication decode(const char stored[FILE_BYTES])
{
    beat_publication intact = {0};
    beat_publication found = {0};
    size_t at = MAGIC_BYTES;

    for (const struct piece *piece = pieces; piece < pieces + CAIRN_COUNT_OF(pieces); piece++) {
        if (piece->end > 0) {
            memcpy((char *)&found + piece->begin, stored + at, piece->end - piece->begin);
            at += piece->end - piece->begin;
            continue;
        }
        const uint64_t checksum = cairn_digest_of(stored, at).low;

        if (memcmp(stored + at, &checksum, sizeof checksum) != 0) {
            break;
        }
        at += sizeof checksum;
        intact = found;
    }
    intact.shortage.text[sizeof intact.shortage.text - 1] = '\0';
    return intact;
}

void beat_file_prepare(const char *dir)
{
    char path[CAIRN_PATH_BYTES];
    int fd = cairn_fs_create(path_of(path, dir, BEAT_ROOT), O_WRONLY, CAIRN_FILE_MODE);

    cairn_close(&fd);
}

void beat_file_write(const char *dir, uint32_t rank, const beat_publication *publication)
{
    char path[CAIRN_PATH_BYTES];
    char stored[FILE_BYTES];
    int fd = cairn_fs_create(path_of(path, dir, rank), O_WRONLY, CAIRN_FILE_MODE);

    encode(stored, publication);
    if (fd >= 0) {
        (void)cairn_write_at(fd, stored, sizeof stored, 0, path, NULL);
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
    char stored[FILE_BYTES] = {0};
    int fd = open(path_of(path, dir, rank), O_RDONLY | O_CLOEXEC);
    const bool is_read =
        fd >= 0 && cairn_read_all(fd, stored, sizeof stored) > 0 && memcmp(stored, MAGIC, MAGIC_BYTES) == 0;
    const beat_publication found = decode(stored);

    cairn_close(&fd);
    if (!is_read || found.launch != launch || !is_summary(&found.report.own) || !is_summary(&found.report.all)) {
        return false;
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
