/* Writes and reads the contents of saved temporary files. They are kept in *packs*, the files
 * `pack-ID` beside the lists. Small files share a pack, which saves a sync for each. A pack stays
 * for as long as a list refers to any file in it.
 *
 * The contents of one file are a sequence of *chunks*. A chunk is three u64 (its offset in the
 * file, its length, and the digest of its bytes), followed by those bytes. Holes have no chunks, so
 * a sparse file stays small. The file's item says where in the pack the sequence lies, and has a
 * digest of all its chunks' heads. So every read notices a damaged or a missing chunk, and a file
 * on disk can be compared with its copy without reading the pack. */
#include "foundation/base/checksum.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/host/reserve.h"
#include "foundation/os/path.h"
#include "transparent/journal/state.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <unistd.h>

#define SHARED_BYTES ((uint64_t)4 << 20) /* a larger file has a pack of its own */

const char *jn_pack_path(char path[static CAIRN_PATH_BYTES], const char *store, uint64_t id)
{
    (void)cairn_path_format(path, NULL, "%s/pack-%016" PRIx64, store, id);
    return path;
}

uint64_t jn_add_chunk(uint64_t digest, const jn_chunk *next)
{
    const uint64_t words[] = {digest, next->offset, next->length, next->digest};

    return cairn_digest_of(words, sizeof words).low;
}

/* Reads the next chunk of the item's present file into journal->data, and skips holes. `c` is the
 * previous chunk and becomes the new one, which is empty at the end. `data` is what remains of the
 * present range without holes. Returns 0 or an errno. */
static int read_next(cairn_journal *journal, const jn_scratch_item *item, jn_range *data, jn_chunk *c)
{
    const jn_files *files = &journal->disk.files;
    size_t got = 0;

    data->from += c->length;
    const bool seeks_data = data->from >= data->to && data->from < item->size;
    int failure = seeks_data ? files->find_data(files->context, item->path, data->from, data) : 0;

    data->to = jn_min(data->to, item->size);
    if (failure == 0 && data->from < data->to) {
        failure = files->read(files->context, item->path, data->from, journal->data,
                              jn_min(data->to - data->from, JN_PAYLOAD_BYTES), &got);
    }
    *c = (jn_chunk){data->from, got, cairn_digest_of(journal->data, got).low};
    return failure;
}

cairn_status jn_pack_finish(jn_pack_writer *writer, cairn_status status, cairn_error *error)
{
    if (writer->fd < 0 || status != CAIRN_OK) {
        cairn_close(&writer->fd);
        return status;
    }
    const int failure = cairn_sync_descriptor(writer->fd);

    cairn_close(&writer->fd);
    return failure == 0 ? CAIRN_OK : cairn_fail_errno(error, failure, writer->store, "sync a copy");
}

/* Leaves a pack open that may take `bytes` more: the present one, or else a new one. */
static cairn_status choose_pack(jn_pack_writer *writer, uint64_t bytes, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];

    if (writer->fd >= 0 && (writer->is_single || writer->end + bytes <= SHARED_BYTES)) {
        return CAIRN_OK;
    }
    cairn_status status = jn_pack_finish(writer, CAIRN_OK, error);

    if (status == CAIRN_OK) {
        status = cairn_random(&writer->id, sizeof writer->id, error);
    }
    if (status != CAIRN_OK) {
        return status;
    }
    writer->end = 0;
    writer->fd = open(jn_pack_path(path, writer->store, writer->id), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    return writer->fd >= 0 ? CAIRN_OK : cairn_fail_errno(error, errno, path, "create");
}

static cairn_status write_chunks(jn_pack_writer *writer, jn_scratch_item *item, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    jn_range data = {0};
    jn_chunk c = {0};
    /* The *reserve* is the disk space that snapshots leave to the program. It is checked for the
     * whole file first, and then for each chunk, as others write too. */
    cairn_status status =
        cairn_reserve_take(writer->fd, jn_pack_path(path, writer->store, writer->id), item->stored, error);

    while (status == CAIRN_OK) {
        const int failure = read_next(writer->journal, item, &data, &c);

        if (failure != 0) {
            return cairn_fail_errno(error, failure, item->path, "copy this temporary file into DIR");
        }
        if (c.length == 0) {
            break;
        }
        status = cairn_reserve_take(writer->fd, path, sizeof c + c.length, error);
        if (status == CAIRN_OK) {
            status = cairn_write_at(writer->fd, &c, sizeof c, writer->end, path, error);
        }
        if (status == CAIRN_OK) {
            status = cairn_write_at(writer->fd, writer->journal->data, c.length, writer->end + sizeof c, path, error);
        }
        writer->end += sizeof c + c.length;
        item->digest = jn_add_chunk(item->digest, &c);
    }
    return status;
}

/* item->stored is an estimate on entry, and the true length in the pack afterwards. */
cairn_status jn_pack_add(jn_pack_writer *writer, jn_scratch_item *item, cairn_error *error)
{
    cairn_status status = choose_pack(writer, item->stored, error);

    if (status != CAIRN_OK) {
        return status;
    }
    item->pack = writer->id;
    item->offset = writer->end;
    item->digest = 0;
    status = write_chunks(writer, item, error);
    if (status != CAIRN_OK) { /* give the space back, for the files that follow */
        writer->end = item->offset;
        (void)!ftruncate(writer->fd, (off_t)writer->end);
    }
    item->stored = writer->end - item->offset;
    jn_disk_forget(&writer->journal->disk);
    return status;
}

/* Lets a segment refer to this copy instead of saving the same old bytes again
 * (journal/store/loans.h). Only a large file without holes is offered. */
void jn_pack_offer(jn_loans **loans, const char *store, const jn_scratch_item *item)
{
    _Static_assert(sizeof(jn_chunk) == JN_CHUNK_HEAD_BYTES, "the stored layout");
    const uint64_t chunks = (item->size + JN_PAYLOAD_BYTES - 1) / JN_PAYLOAD_BYTES;
    const bool has_holes = item->stored != item->size + (chunks * sizeof(jn_chunk));
    char path[CAIRN_PATH_BYTES];
    struct stat about;

    if (item->size > SHARED_BYTES && !has_holes && lstat(item->path, &about) == 0) {
        jn_offer_loan(loans, about.st_ino, jn_pack_path(path, store, item->pack), item->offset);
    }
}

bool jn_pack_matches(cairn_journal *journal, const jn_scratch_item *item)
{
    uint64_t digest = 0;
    jn_range data = {0};
    jn_chunk c = {0};
    int failure = 0;

    while ((failure = read_next(journal, item, &data, &c)) == 0 && c.length > 0) {
        digest = jn_add_chunk(digest, &c);
    }
    jn_disk_forget(&journal->disk);
    return failure == 0 && digest == item->digest;
}

/* ---------------------------------------------------------------- reading */

/* Reads the chunks of one item from its pack. */
typedef struct reader {
    const jn_scratch_item *item;
    char path[CAIRN_PATH_BYTES];
    int fd;
    uint64_t consumed, digest; /* of the item's chunks so far */
    uint64_t position;         /* of a stream */
    jn_chunk chunk;            /* the last one that was read */
    char data[];               /* its bytes */
} reader;

/* Returns NULL if there is no memory. A pack that cannot be opened reads as a damaged one. */
static reader *open_reader(const char *store, const jn_scratch_item *item)
{
    reader *in = calloc(1, sizeof *in + jn_min(item->stored, JN_PAYLOAD_BYTES));

    if (in == NULL) {
        return NULL;
    }
    if ((item->flags & JN_ITEM_OLDER) != 0) {
        (void)cairn_path_format(in->path, NULL, "%s", store);
    } else {
        (void)jn_pack_path(in->path, store, item->pack);
    }
    in->item = item;
    in->fd = item->stored > 0 ? open(in->path, O_RDONLY | O_CLOEXEC) : -1;
    return in;
}

static int close_reader(void *context)
{
    cairn_close(&((reader *)context)->fd);
    free(context);
    return 0;
}

/* Returns false after the last chunk, and at a damaged one. is_complete tells which it was. */
static bool read_chunk(reader *in)
{
    const bool is_older = (in->item->flags & JN_ITEM_OLDER) != 0;
    const uint64_t at = in->item->offset + in->consumed;
    const size_t bytes = is_older ? sizeof(jn_record) : sizeof(jn_chunk);
    union {
        jn_chunk chunk;
        jn_record record;
    } head;

    if (in->consumed >= in->item->stored || cairn_pread_all(in->fd, &head, bytes, at) != (ssize_t)bytes) {
        return false;
    }
    const jn_entry *entry = &head.record.entry;
    const jn_chunk c =
        is_older ? (jn_chunk){entry->offset, entry->payload_bytes, head.record.payload_check} : head.chunk;

    if (c.length > jn_min(in->item->stored, JN_PAYLOAD_BYTES) || c.offset > in->item->size) {
        return false;
    }
    if (cairn_pread_all(in->fd, in->data, c.length, at + bytes) != (ssize_t)c.length ||
        cairn_digest_of(in->data, c.length).low != c.digest) {
        return false;
    }
    in->chunk = c;
    in->consumed += is_older ? jn_record_bytes(entry) : bytes + c.length;
    in->digest = jn_add_chunk(in->digest, &c);
    return true;
}

static bool is_complete(const reader *in)
{
    return in->digest == in->item->digest;
}

/* jn_pack_verify calls this with `files` NULL, to read the copy without writing it. */
cairn_status jn_pack_extract(const jn_files *files, const char *store, const jn_scratch_item *item, const char *to,
                             cairn_error *error)
{
    reader *in = open_reader(store, item);
    cairn_status status = CAIRN_OK;

    if (in == NULL) {
        return jn_scratch_no_memory(error);
    }
    int failure = files != NULL ? files->resize(files->context, to, item->size) : 0;

    while (failure == 0 && read_chunk(in)) {
        failure = files != NULL ? files->write(files->context, to, in->chunk.offset, in->data, in->chunk.length) : 0;
    }
    if (failure != 0) {
        status = cairn_fail(error, CAIRN_E_BUSY, "the temporary file %s cannot be written: %s", item->path,
                            strerror(failure));
    } else if (!is_complete(in)) {
        status = cairn_fail(error, CAIRN_E_CORRUPT, "%s, the copy of the temporary file %s, is missing or damaged",
                            in->path, item->path);
    }
    (void)close_reader(in);
    return status;
}

cairn_status jn_pack_verify(const char *store, const jn_scratch_item *item, cairn_error *error)
{
    if (!S_ISREG(item->mode) || (item->flags & JN_ITEM_OMITTED) != 0) {
        return CAIRN_OK; /* it has no contents in a pack */
    }
    return jn_pack_extract(NULL, store, item, NULL, error);
}

/* Whether the item's present file has only zeros and holes in this range. */
static bool has_zeros(cairn_journal *journal, jn_scratch_item item, jn_range range)
{
    jn_range data = {range.from, range.from};
    jn_chunk c = {0};

    item.size = range.to;
    while (read_next(journal, &item, &data, &c) == 0) {
        if (c.length == 0) {
            return true;
        }
        if (journal->data[0] != 0 || memcmp(journal->data, journal->data + 1, c.length - 1) != 0) {
            break;
        }
    }
    return false;
}

bool jn_pack_equals(cairn_journal *journal, const char *store, const jn_scratch_item *item)
{
    const jn_files *files = &journal->disk.files;
    uint64_t end = 0;
    bool is_equal = true;

    if (jn_pack_matches(journal, item)) {
        return true;
    }
    /* The holes may differ. So compare each saved chunk, and expect zeros between the chunks. */
    reader *in = open_reader(store, item);

    if (in == NULL) {
        return false;
    }
    while (is_equal && read_chunk(in)) {
        const jn_chunk c = in->chunk;
        size_t got = 0;

        (void)files->read(files->context, item->path, c.offset, journal->data, c.length, &got);
        is_equal = got == c.length && memcmp(journal->data, in->data, got) == 0 &&
                   has_zeros(journal, *item, (jn_range){end, c.offset});
        end = c.offset + c.length;
    }
    is_equal = is_equal && is_complete(in) && has_zeros(journal, *item, (jn_range){end, item->size});
    (void)close_reader(in);
    jn_disk_forget(&journal->disk);
    return is_equal;
}

/* ---------------------------------------------------------------- a copy as a stream */

/* Holes read as zeros. */
static ssize_t read_stream(void *context, char *to, size_t capacity)
{
    reader *in = context;
    const jn_chunk *c = &in->chunk;

    while (in->position >= c->offset + c->length && in->position < in->item->size) {
        if (is_complete(in)) { /* the rest is a hole */
            in->chunk = (jn_chunk){.offset = in->item->size};
        } else if (!read_chunk(in)) {
            errno = EIO;
            return -1;
        }
    }
    if (in->position >= in->item->size) {
        return 0;
    }
    const bool is_hole = in->position < c->offset;
    const size_t bytes = jn_min(capacity, c->offset + (is_hole ? 0 : c->length) - in->position);

    if (is_hole) {
        memset(to, 0, bytes);
    } else {
        memcpy(to, in->data + (in->position - c->offset), bytes);
    }
    in->position += bytes;
    return (ssize_t)bytes;
}

/* The reader starts again at the first chunk, and read_stream skips to the new position. */
static int seek_stream(void *context, off64_t *offset, int whence)
{
    reader *in = context;

    if (whence == SEEK_END) {
        return -1;
    }
    *offset += whence == SEEK_CUR ? (off64_t)in->position : 0;
    in->position = (uint64_t)*offset;
    in->consumed = in->digest = 0;
    in->chunk = (jn_chunk){0};
    return 0;
}

cairn_status jn_pack_open(FILE **stream, const char *store, const jn_scratch_item *item, cairn_error *error)
{
    const cairn_status status = jn_pack_verify(store, item, error);

    if (status != CAIRN_OK) {
        return status;
    }
    reader *in = open_reader(store, item);

    if (in == NULL) {
        return jn_scratch_no_memory(error);
    }
    *stream =
        fopencookie(in, "r", (cookie_io_functions_t){.read = read_stream, .seek = seek_stream, .close = close_reader});
    if (*stream == NULL) {
        (void)close_reader(in);
        return jn_scratch_no_memory(error);
    }
    return CAIRN_OK;
}
