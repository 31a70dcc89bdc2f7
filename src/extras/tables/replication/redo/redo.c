/* Opening a log, and what is found in it. */
#include "extras/tables/replication/redo/parts.h"

#include "foundation/base/array.h"
#include "foundation/base/format.h"
#include "foundation/os/host.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#define SEGMENT_BYTES ((uint64_t)4 << 20) /* to begin one takes four syncs */

static const cairn_directory_format FORMAT = {"redo", 1};

/* ---------------------------------------------------------------- what is found */

redo_table *redo_find(redo *log, uint64_t created, bool make)
{
    for (size_t i = 0; i < log->table_count; i++) {
        if (log->tables[i].created == created) {
            return &log->tables[i];
        }
    }
    if (!make || !CAIRN_RESIZE(log->tables, log->table_count + 1)) {
        return NULL;
    }
    log->tables[log->table_count] = (redo_table){.created = created};
    return &log->tables[log->table_count++];
}

static cairn_status take_table(redo *log, uint64_t created, cairn_unpack *from)
{
    redo_table *table = redo_find(log, created, true);
    size_t length;

    if (table == NULL) {
        return CAIRN_E_NOMEM;
    }
    free(table->records.data);
    *table = (redo_table){.created = created, .generation = cairn_unpack_u32(from)};
    table->mode = (tb_mode)cairn_unpack_u8(from);
    table->merge = (tb_merge)cairn_unpack_u8(from);
    const uint8_t *name = cairn_unpack_text(from, &length);
    if (from->bad || length > TB_NAME_MAX) {
        return CAIRN_E_CORRUPT;
    }
    memcpy(table->name, name, length);
    return CAIRN_OK;
}

cairn_status redo_take_one(redo *log, uint64_t created, const void *data, size_t bytes)
{
    redo_table *table = redo_find(log, created, false);

    if (table == NULL) {
        return CAIRN_E_CORRUPT;
    }
    cairn_pack_text(&table->records, data, bytes);
    table->record_count++;
    return cairn_pack_ok(&table->records) ? CAIRN_OK : CAIRN_E_NOMEM;
}

static cairn_status take_record(redo *log)
{
    cairn_unpack from = {.data = log->piece.data, .bytes = log->piece.bytes};
    redo_kind kind = (redo_kind)cairn_unpack_u8(&from);
    uint64_t created = cairn_unpack_u64(&from);
    redo_table *table = redo_find(log, created, false);

    if (from.bad) {
        return CAIRN_E_CORRUPT;
    }
    switch (kind) {
    case REDO_BORN:
        log->born = true;
        return CAIRN_OK;
    case REDO_TABLE:
        return take_table(log, created, &from);
    case REDO_RECORD:
        return redo_take_one(log, created, from.data + from.at, from.bytes - from.at);
    case REDO_BUNDLE:
        return redo_take_bundle(log, from.data + from.at, from.bytes - from.at);
    case REDO_DROPPED:
        if (table != NULL) {
            table->dropped = true;
        }
        return CAIRN_OK;
    default:
        return CAIRN_E_CORRUPT;
    }
}

/* Slots that the image has are passed over, and so are those that a segment repeats. */
static cairn_status on_record(void *context, const mp_record *record)
{
    redo *log = context;
    const uint8_t *data = record->value.data;

    if (record->kind != MP_RECORD_VOTE || record->slot <= log->slot) {
        return CAIRN_OK;
    }
    if (record->slot != log->slot + 1 || record->value.bytes == 0) {
        return CAIRN_E_CORRUPT;
    }
    log->slot = record->slot;
    log->appended += record->value.bytes;
    if ((data[0] & PIECE_FIRST) != 0) {
        log->piece.bytes = 0; /* what was begun before was torn */
    } else if (log->piece.bytes == 0) {
        return CAIRN_E_CORRUPT;
    }
    cairn_pack_bytes(&log->piece, data + 1, record->value.bytes - 1);
    if (!cairn_pack_ok(&log->piece)) {
        return CAIRN_E_NOMEM;
    }
    if ((data[0] & PIECE_LAST) != 0) {
        cairn_status status = take_record(log);

        log->piece.bytes = 0;
        return status;
    }
    return CAIRN_OK;
}

void redo_forget_found(redo *log)
{
    for (size_t i = 0; i < log->table_count; i++) {
        free(log->tables[i].records.data);
    }
    free(log->tables);
    log->tables = NULL;
    log->table_count = 0;
    free(log->image);
    log->image = NULL;
}

/* ---------------------------------------------------------------- opening */

static cairn_status begin(redo *log, cairn_error *error)
{
    const cairn_log_options options = {.segment_bytes = SEGMENT_BYTES, .value_max = PIECE_MAX, .owner = log->owner};
    uint64_t storage;

    if (cairn_random(&storage, sizeof storage, error) != CAIRN_OK) {
        return CAIRN_E_IO;
    }
    redo_forget_found(log);
    log->slot = 0;
    log->image_slot = 0;
    log->appended = log->imaged = 0;
    log->born = false;
    log->piece.bytes = 0;
    return cairn_log_create(&log->log, &log->disk, &options, storage | 1, error);
}

/* The image and the log as they are. CAIRN_E_NOT_FOUND: there is neither. */
static cairn_status read_all(redo *log, const char *folder, cairn_error *error)
{
    const cairn_log_options options = {.segment_bytes = SEGMENT_BYTES, .value_max = PIECE_MAX, .owner = log->owner};
    cairn_log_found found;
    uint64_t storage;
    cairn_status status = redo_image_read(log, folder, error);
    bool imaged = status == CAIRN_OK;

    if (status != CAIRN_OK && status != CAIRN_E_NOT_FOUND) {
        return status;
    }
    status = cairn_log_open(&log->log, &log->disk, &options, on_record, log, &found, &storage, error);
    if (status == CAIRN_E_CORRUPT) {
        return cairn_fail(error, status, "%s: the records after slot %" PRIu64 " do not follow each other", folder,
                          log->slot);
    }
    if (status != CAIRN_OK) {
        return status == CAIRN_E_VERSION ? cairn_wrap(error, status, "%s", folder) : status;
    }
    if (found == CAIRN_LOG_DAMAGED) {
        return CAIRN_E_CORRUPT;
    }
    if (found == CAIRN_LOG_NONE) {
        return imaged ? cairn_fail(error, CAIRN_E_CORRUPT, "%s: there is an image, and no log", folder)
                      : cairn_fail(error, CAIRN_E_NOT_FOUND, "%s: there is no log", folder);
    }
    log->piece.bytes = 0;
    return CAIRN_OK;
}

static cairn_status set_aside(redo *log, const char *folder, cairn_error *error)
{
    cairn_status status = redo_image_set_aside(folder, error);

    if (log->log != NULL) { /* the log itself is whole, but not what is in it */
        cairn_log_close(log->log);
        log->log = NULL;
    }
    return status == CAIRN_OK ? cairn_log_set_aside(&log->disk, error) : status;
}

cairn_status redo_check_format(const char *folder, cairn_error *error)
{
    cairn_status status = cairn_format_check_directory(folder, FORMAT, error);

    return status == CAIRN_OK ? redo_image_check_format(folder, error) : status;
}

cairn_status redo_open(redo **out, const char *folder, uint32_t owner, bool reads, char said[500], cairn_error *error)
{
    redo *log = calloc(1, sizeof *log);
    struct stat info;
    cairn_status status;

    *out = NULL;
    said[0] = '\0';
    if (log == NULL) {
        return cairn_fail(error, CAIRN_E_NOMEM, "%s", folder);
    }
    if (reads && stat(folder, &info) != 0) {
        free(log);
        return cairn_fail(error, CAIRN_E_NOT_FOUND, "%s: there is no copy of a table", folder);
    }
    log->owner = owner;
    status = redo_check_format(folder, error);
    status = status == CAIRN_OK ? cairn_disk_open(&log->disk, folder, error) : status;
    if (status != CAIRN_OK) {
        free(log);
        return status;
    }
    status = read_all(log, folder, error);
    if (status == CAIRN_E_CORRUPT && !reads) {
        (void)snprintf(said, 500, "%.420s; set aside, and copied anew", error->text);
        status = set_aside(log, folder, error);
        status = status == CAIRN_OK ? CAIRN_E_NOT_FOUND : status;
    }
    if (status == CAIRN_E_NOT_FOUND && !reads) {
        status = begin(log, error);
    }
    if (status == CAIRN_OK && !reads) {
        status = cairn_format_claim_directory(folder, FORMAT, error);
    }
    if (status != CAIRN_OK) {
        redo_close(log);
        return status;
    }
    log->counted = log->appended;
    *out = log;
    return CAIRN_OK;
}

void redo_close(redo *log)
{
    if (log != NULL) {
        redo_forget_found(log);
        cairn_log_close(log->log);
        cairn_disk_close(&log->disk);
        free(log->piece.data);
        free(log->gathered.data);
        free(log->sealed.data);
        redo_end_compressor(&log->ahead);
        redo_end_compressor(&log->compressor);
        free(log);
    }
}

bool redo_is_born(const redo *log)
{
    return log->born;
}

const redo_table *redo_tables(const redo *log, size_t *count)
{
    *count = log->table_count;
    return log->tables;
}

uint64_t redo_image_slot(const redo *log)
{
    return log->image_slot;
}
