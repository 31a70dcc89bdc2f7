/* The contents of a file are chunks in a pack: three u64 (offset, length, digest), and the bytes.
 * Holes have none. Small files share a pack, which stays while a list refers to any of them. */
#include "foundation/base/checksum.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/host/reserve.h"
#include "foundation/os/path.h"
#include "transparent/journal/state.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>

#define SHARED_BYTES ((uint64_t)4 << 20) /* a larger file has a pack of its own */

typedef struct chunk {
    uint64_t offset, length, digest;
} chunk;

static const char *path_of(char path[static CAIRN_PATH_BYTES], const jn_scratch_log *log, uint64_t id)
{
    (void)cairn_path_format(path, NULL, "%s/pack-%016" PRIx64, log->directory, id);
    return path;
}

static uint64_t add_to_digest(uint64_t digest, const chunk *next)
{
    const uint64_t words[] = {digest, next->offset, next->length, next->digest};

    return cairn_digest_of(words, sizeof words).low;
}

/* Reads the chunk after `c` into journal->data. The last is empty. Returns 0 or an errno. */
static int read_next(cairn_journal *journal, const jn_scratch_item *item, jn_range *data, chunk *c)
{
    const jn_files *files = &journal->disk.files;
    size_t got = 0;

    data->from += c->length;
    int failure = data->from < data->to || data->from >= item->size
                      ? 0
                      : files->find_data(files->context, item->path, data->from, data);

    data->to = jn_min(data->to, item->size);
    if (failure == 0 && data->from < data->to) {
        failure = files->read(files->context, item->path, data->from, journal->data,
                              jn_min(data->to - data->from, JN_PAYLOAD_BYTES), &got);
    }
    *c = (chunk){data->from, got, cairn_digest_of(journal->data, got).low};
    return failure;
}

cairn_status jn_pack_finish(jn_pack_writer *writer, cairn_status status, cairn_error *error)
{
    const int failure = writer->fd >= 0 && status == CAIRN_OK ? cairn_sync_descriptor(writer->fd) : 0;

    cairn_close(&writer->fd);
    return failure == 0 ? status : cairn_fail_errno(error, failure, writer->log->directory, "sync a copy");
}

static cairn_status make_space(jn_pack_writer *writer, uint64_t bytes, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];

    if (writer->fd >= 0 && writer->end + bytes <= SHARED_BYTES) {
        return CAIRN_OK;
    }
    cairn_status status = jn_pack_finish(writer, CAIRN_OK, error);

    status = status == CAIRN_OK ? cairn_random(&writer->id, sizeof writer->id, error) : status;
    writer->end = 0;
    if (status == CAIRN_OK && (writer->fd = open(path_of(path, writer->log, writer->id),
                                                 O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600)) < 0) {
        status = cairn_fail_errno(error, errno, path, "create");
    }
    return status;
}

cairn_status jn_pack_add(jn_pack_writer *writer, jn_scratch_item *item, cairn_error *error)
{
    cairn_journal *journal = writer->log->journal;
    char path[CAIRN_PATH_BYTES];
    cairn_status status = make_space(writer, item->stored, error);
    jn_range data = {0};
    chunk c = {0};
    int failure = 0;

    path_of(path, writer->log, writer->id);
    item->pack = writer->id;
    item->offset = writer->end;
    item->digest = 0;
    while (status == CAIRN_OK && (failure = read_next(journal, item, &data, &c)) == 0 && c.length > 0) {
        status = cairn_write_at(writer->fd, &c, sizeof c, writer->end, path, error);
        if (status == CAIRN_OK) {
            status = cairn_write_at(writer->fd, journal->data, c.length, writer->end + sizeof c, path, error);
        }
        writer->end += sizeof c + c.length;
        item->digest = add_to_digest(item->digest, &c);
    }
    item->stored = writer->end - item->offset;
    jn_disk_forget(&journal->disk);
    return failure != 0 ? cairn_fail_errno(error, failure, item->path, "copy this temporary file into DIR") : status;
}

bool jn_pack_matches(cairn_journal *journal, const jn_scratch_item *item)
{
    uint64_t digest = 0;
    jn_range data = {0};
    chunk c = {0};
    int failure = 0;

    while ((failure = read_next(journal, item, &data, &c)) == 0 && c.length > 0) {
        digest = add_to_digest(digest, &c);
    }
    jn_disk_forget(&journal->disk);
    return failure == 0 && digest == item->digest;
}

cairn_status jn_pack_extract(const jn_scratch_log *log, const jn_scratch_item *item, cairn_error *error)
{
    const jn_files *files = &log->journal->disk.files;
    char *data = log->journal->data;
    char path[CAIRN_PATH_BYTES];
    int fd = item->stored > 0 ? open(path_of(path, log, item->pack), O_RDONLY | O_CLOEXEC) : -1;
    int failure = files->resize(files->context, item->path, item->size);
    uint64_t digest = 0;
    chunk c = {0};

    for (uint64_t at = item->offset; failure == 0 && at < item->offset + item->stored; at += sizeof c + c.length) {
        if (cairn_pread_all(fd, &c, sizeof c, at) != (ssize_t)sizeof c || c.length > JN_PAYLOAD_BYTES ||
            cairn_pread_all(fd, data, c.length, at + sizeof c) != (ssize_t)c.length ||
            cairn_digest_of(data, c.length).low != c.digest) {
            break;
        }
        digest = add_to_digest(digest, &c);
        failure = files->write(files->context, item->path, c.offset, data, c.length);
    }
    cairn_close(&fd);
    if (failure != 0) {
        return cairn_fail(error, CAIRN_E_BUSY, "the temporary file %s cannot be written: %s", item->path,
                          strerror(failure));
    }
    return digest == item->digest
               ? CAIRN_OK
               : cairn_fail(error, CAIRN_E_CORRUPT, "%s, the copy of the temporary file %s, is missing or damaged",
                            path_of(path, log, item->pack), item->path);
}
