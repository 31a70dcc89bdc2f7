/* A run is written, and read: see run.h. */
#include "extras/scan/aggregate/run.h"

#include "foundation/base/checksum.h"
#include "foundation/os/durable.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { MAGIC = 0x324e5243 }; /* "CRN2" */

#define FRAME_BYTES  ((size_t)64 << 10) /* about; a group is never in two */
#define FRAME_HEAD   CAIRN_RUN_HEAD
#define HEADER_BYTES (4 + 4 + 4 + CAIRN_VALUE_COLUMNS_MAX)
#define TABLE_BYTES  (CAIRN_SLICES * 3 * 8)

/* ---------------------------------------------------------------- writing */

static uint64_t chain_on(uint64_t chain, uint64_t check)
{
    uint64_t words[2] = {chain, check};

    return cairn_digest_of(words, sizeof words).low;
}

static void put_header(cairn_pack *pack, cairn_shape shape)
{
    cairn_pack_u32(pack, MAGIC);
    cairn_pack_u32(pack, shape.value_count);
    cairn_pack_u32(pack, shape.where_count);
    cairn_pack_bytes(pack, shape.needs, sizeof shape.needs);
}

cairn_status cairn_run_begin(cairn_run_writer *writer, int fd, const char *path, cairn_shape shape, cairn_error *error)
{
    cairn_pack header = {0};

    *writer = (cairn_run_writer){.fd = fd, .run = {.path = strdup(path), .bytes = HEADER_BYTES}};
    put_header(&header, shape);
    (void)cairn_pack_extend(&writer->frame, FRAME_HEAD);
    cairn_status status = writer->run.path != NULL && cairn_pack_ok(&header)
                              ? cairn_write_at(fd, header.data, header.bytes, 0, path, error)
                              : cairn_fail(error, CAIRN_E_NOMEM, "%s: writing groups", path);
    free(header.data);
    if (status != CAIRN_OK) {
        cairn_run_abandon(writer);
    }
    return status;
}

static cairn_status put_frame(cairn_run_writer *writer, cairn_error *error)
{
    cairn_pack *frame = &writer->frame;

    if (!cairn_pack_ok(frame) || frame->bytes - FRAME_HEAD > UINT32_MAX) {
        return cairn_fail(error, CAIRN_E_NOMEM, "%s: writing groups", writer->run.path);
    }
    size_t bytes = frame->bytes;
    uint64_t check = cairn_digest_of(frame->data + FRAME_HEAD, bytes - FRAME_HEAD).low;
    frame->bytes = 0;
    cairn_pack_u32(frame, (uint32_t)(bytes - FRAME_HEAD));
    cairn_pack_u64(frame, check);
    cairn_status status = cairn_write_at(writer->fd, frame->data, bytes, writer->run.bytes, writer->run.path, error);
    writer->run.bytes += bytes;
    writer->slice[writer->at].chain = chain_on(writer->slice[writer->at].chain, check);
    return status;
}

/* All slices before this one are written. */
static cairn_status end_slices(cairn_run_writer *writer, uint32_t before, cairn_error *error)
{
    cairn_status status = writer->frame.bytes > FRAME_HEAD ? put_frame(writer, error) : CAIRN_OK;

    for (; writer->at < before; writer->at++) {
        writer->slice[writer->at].end = writer->run.bytes;
    }
    return status;
}

cairn_status cairn_run_put(cairn_run_writer *writer, const cairn_groups *groups, const cairn_group *group,
                           cairn_error *error)
{
    uint32_t slice = (uint32_t)(cairn_groups_hash(group->key) / (UINT64_MAX / CAIRN_SLICES + 1));
    cairn_status status = slice > writer->at ? end_slices(writer, slice, error) : CAIRN_OK;

    if (status != CAIRN_OK) {
        return status;
    }
    cairn_groups_pack_one(groups, group, &writer->frame);
    writer->run.groups++;
    writer->slice[writer->at].groups++;
    return writer->frame.bytes >= FRAME_BYTES || !cairn_pack_ok(&writer->frame) ? put_frame(writer, error) : CAIRN_OK;
}

static cairn_status put_table(cairn_run_writer *writer, cairn_error *error)
{
    cairn_pack *table = &writer->frame;

    table->bytes = 0;
    for (uint32_t i = 0; i < CAIRN_SLICES; i++) {
        cairn_pack_u64(table, writer->slice[i].end);
        cairn_pack_u64(table, writer->slice[i].groups);
        cairn_pack_u64(table, writer->slice[i].chain);
    }
    if (!cairn_pack_ok(table)) {
        return cairn_fail(error, CAIRN_E_NOMEM, "%s: writing groups", writer->run.path);
    }
    writer->run.table = cairn_digest_of(table->data, TABLE_BYTES).low;
    cairn_status status =
        cairn_write_at(writer->fd, table->data, TABLE_BYTES, writer->run.bytes, writer->run.path, error);
    writer->run.bytes += TABLE_BYTES;
    return status;
}

cairn_status cairn_run_end(cairn_run_writer *writer, cairn_runs *runs, cairn_error *error)
{
    cairn_status status = end_slices(writer, CAIRN_SLICES, error);

    status = status == CAIRN_OK ? put_table(writer, error) : status;
    if (status == CAIRN_OK && close(writer->fd) != 0) {
        status = cairn_fail_errno(error, errno, writer->run.path, "cannot be written");
    }
    if (status != CAIRN_OK) {
        cairn_run_abandon(writer);
        return status;
    }
    writer->fd = -1;
    cairn_run run = writer->run;
    writer->run.path = NULL;
    char *path = strdup(run.path);
    status = cairn_runs_add(runs, run);
    if (status != CAIRN_OK && path != NULL) {
        (void)unlink(path);
    }
    free(path);
    cairn_run_abandon(writer);
    return status == CAIRN_OK ? status : cairn_fail(error, status, "the list of runs");
}

void cairn_run_abandon(cairn_run_writer *writer)
{
    if (writer->fd >= 0) {
        (void)close(writer->fd);
    }
    if (writer->run.path != NULL) {
        (void)unlink(writer->run.path);
    }
    free(writer->run.path);
    free(writer->frame.data);
    *writer = (cairn_run_writer){.fd = -1};
}

/* ---------------------------------------------------------------- reading */

static cairn_status read_table(cairn_run_reader *reader, cairn_error *error)
{
    const cairn_run *run = reader->run;
    uint8_t table[TABLE_BYTES];
    cairn_unpack unpack = {.data = table, .bytes = sizeof table};
    cairn_status status =
        run->bytes < HEADER_BYTES + TABLE_BYTES
            ? CAIRN_E_CORRUPT
            : cairn_read_at(reader->fd, table, sizeof table, run->bytes - TABLE_BYTES, run->path, error);

    if (status != CAIRN_OK || cairn_digest_of(table, sizeof table).low != run->table) {
        return status != CAIRN_OK && status != CAIRN_E_CORRUPT
                   ? status
                   : cairn_fail(error, CAIRN_E_CORRUPT, "%s: its groups are not those that were written", run->path);
    }
    for (uint32_t i = 0; i < CAIRN_SLICES; i++) {
        reader->slice[i].end = cairn_unpack_u64(&unpack);
        reader->slice[i].groups = cairn_unpack_u64(&unpack);
        reader->slice[i].chain = cairn_unpack_u64(&unpack);
    }
    reader->at = reader->range.from == 0 ? HEADER_BYTES : reader->slice[reader->range.from - 1].end;
    return CAIRN_OK;
}

cairn_status cairn_run_check_version(const char *path, cairn_error *error)
{
    uint8_t head[4];
    cairn_unpack unpack = {.data = head, .bytes = sizeof head};
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    unsigned version = fd >= 0 && read(fd, head, sizeof head) == sizeof head
                           ? cairn_magic_version(cairn_unpack_u32(&unpack), MAGIC)
                           : 0;
    unsigned own = cairn_magic_version(MAGIC, MAGIC);

    if (fd >= 0) {
        (void)close(fd);
    }
    return version <= own
               ? CAIRN_OK
               : cairn_fail(error, CAIRN_E_VERSION, "%s: written by a newer Cairn (format %u; this one reads up to %u)",
                            path, version, own);
}

cairn_status cairn_run_open(cairn_run_reader *reader, const cairn_run *run, cairn_range range, cairn_shape shape,
                            cairn_error *error)
{
    uint8_t header[HEADER_BYTES];
    cairn_pack expected = {0};

    *reader = (cairn_run_reader){.run = run, .fd = open(run->path, O_RDONLY | O_CLOEXEC), .range = range};
    if (reader->fd < 0) {
        return cairn_fail_errno(error, errno, run->path, "holds groups, but cannot be opened");
    }
    put_header(&expected, shape);
    cairn_status status = cairn_pack_ok(&expected)
                              ? cairn_read_at(reader->fd, header, sizeof header, 0, run->path, error)
                              : cairn_fail(error, CAIRN_E_NOMEM, "%s: reading groups", run->path);
    if (status == CAIRN_OK && memcmp(header, expected.data, sizeof header) != 0) {
        status = cairn_run_check_version(run->path, error);
        status = status != CAIRN_OK
                     ? status
                     : cairn_fail(error, CAIRN_E_CORRUPT, "%s: holds no groups of this query", run->path);
    }
    free(expected.data);
    status = status == CAIRN_OK ? read_table(reader, error) : status;
    if (status != CAIRN_OK) {
        (void)close(reader->fd);
        reader->fd = -1;
        return status;
    }
    cairn_groups_init_one(&reader->one, shape);
    return CAIRN_OK;
}

static cairn_status damaged(const cairn_run_reader *reader, cairn_error *error)
{
    return cairn_fail(error, CAIRN_E_CORRUPT, "%s: its groups are damaged at byte %llu", reader->run->path,
                      (unsigned long long)reader->at);
}

/* The head of the frame at `at`, if it did not come with the frame before it. */
static cairn_status need_head(cairn_run_reader *reader, cairn_error *error)
{
    return reader->head_at == reader->at
               ? CAIRN_OK
               : cairn_read_at(reader->fd, reader->head, sizeof reader->head, reader->at, reader->run->path, error);
}

static bool make_room(cairn_run_reader *reader, size_t bytes)
{
    if (bytes > reader->room) {
        free(reader->frame);
        reader->frame = malloc(bytes);
        reader->room = reader->frame == NULL ? 0 : bytes;
    }
    return reader->frame != NULL;
}

/* A frame is read together with the head of the next one. Behind the last one is the table, which
 * is longer than a head. */
static cairn_status next_frame(cairn_run_reader *reader, cairn_error *error)
{
    const cairn_run *run = reader->run;
    uint64_t left = reader->slice[reader->range.from].end - reader->at;

    if (left < sizeof reader->head) {
        return damaged(reader, error);
    }
    cairn_status status = need_head(reader, error);
    cairn_unpack unpack = {.data = reader->head, .bytes = sizeof reader->head};
    uint32_t bytes = cairn_unpack_u32(&unpack);
    uint64_t check = cairn_unpack_u64(&unpack);
    if (status != CAIRN_OK || bytes > left - sizeof reader->head) {
        return status != CAIRN_OK ? status : damaged(reader, error);
    }
    size_t wanted = bytes + sizeof reader->head;
    if (!make_room(reader, wanted)) {
        return cairn_fail(error, CAIRN_E_NOMEM, "%s: a frame of %u bytes", run->path, bytes);
    }
    status = cairn_read_at(reader->fd, reader->frame, wanted, reader->at + sizeof reader->head, run->path, error);
    if (status == CAIRN_OK && cairn_digest_of(reader->frame, bytes).low != check) {
        return damaged(reader, error);
    }
    reader->at += wanted;
    reader->chain = chain_on(reader->chain, check);
    reader->unpack = (cairn_unpack){.data = reader->frame, .bytes = bytes};
    reader->head_at = reader->at;
    memcpy(reader->head, reader->frame + bytes, sizeof reader->head);
    return status;
}

/* Go on to the slice in which the next frame is: those before it were read as they were written. */
static cairn_status end_slices_read(cairn_run_reader *reader, cairn_error *error)
{
    while (reader->range.from < reader->range.to && reader->at == reader->slice[reader->range.from].end) {
        const cairn_slice *slice = &reader->slice[reader->range.from++];
        if (reader->groups != slice->groups || reader->chain != slice->chain) {
            return cairn_fail(error, CAIRN_E_CORRUPT, "%s: its groups are not those that were written",
                              reader->run->path);
        }
        reader->groups = reader->chain = 0;
    }
    return CAIRN_OK;
}

cairn_status cairn_run_next(cairn_run_reader *reader, bool *any, cairn_error *error)
{
    cairn_status status = CAIRN_OK;

    if (cairn_unpack_left(&reader->unpack) == 0) {
        status = end_slices_read(reader, error);
        *any = reader->range.from < reader->range.to;
        if (status != CAIRN_OK || !*any) {
            return status;
        }
        status = next_frame(reader, error);
    }
    *any = true;
    if (status == CAIRN_OK) {
        status = cairn_groups_unpack_one(&reader->one, &reader->unpack);
        status = status == CAIRN_E_CORRUPT ? damaged(reader, error) : status;
    }
    reader->groups++;
    return status;
}

void cairn_run_close(cairn_run_reader *reader)
{
    if (reader->fd >= 0) {
        (void)close(reader->fd);
    }
    free(reader->frame);
    free(reader->context);
    cairn_groups_free(&reader->one);
    *reader = (cairn_run_reader){.fd = -1};
}
