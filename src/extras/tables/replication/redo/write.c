/* Gathering records, and writing them.
 *
 * The thread that appends only copies a record. The thread that writes compresses it, cuts it into
 * pieces and gives those their slots. So a job that puts has more of its own core. A job that waits
 * for the disk anyhow compresses the next group meanwhile. */
#include "extras/tables/replication/redo/parts.h"

#include "protocols/paxos/ballot.h"

#define BALLOT       px_ballot_of(1, 0)
#define BUNDLE_BYTES ((size_t)56 << 10) /* with these it is closed: about a piece of the log */
#define FEW_BYTES    ((size_t)1 << 10)  /* a bundle of no more is written sooner as it is */
#define KEEP_BYTES   ((size_t)16 << 20) /* more memory is given back after a write */
#define AHEAD_BYTES  ((size_t)16 << 10) /* fewer wait for more: they compress badly */

#define PLAIN_BUNDLE ((redo_kind)0) /* in `gathered` only: a REDO_BUNDLE before compression */

/* ---------------------------------------------------------------- gathering */

static void close_bundle(redo *log)
{
    if (log->bundle_at != 0) {
        cairn_pack_close_text(&log->gathered, log->bundle_at);
    }
    log->bundle_at = 0;
}

bool redo_append(redo *log, redo_kind kind, uint64_t table, const void *data, size_t bytes)
{
    close_bundle(log);
    cairn_pack_u8(&log->gathered, (uint8_t)kind);
    cairn_pack_u64(&log->gathered, table);
    cairn_pack_text(&log->gathered, data, bytes);
    log->born = log->born || (kind == REDO_BORN && cairn_pack_ok(&log->gathered));
    return cairn_pack_ok(&log->gathered);
}

bool redo_record(redo *log, uint64_t table, const void *data, size_t bytes)
{
    if (log->bundle_at == 0 || log->gathered.bytes - log->bundle_at >= BUNDLE_BYTES) {
        (void)redo_append(log, PLAIN_BUNDLE, 0, NULL, 0); /* a failed pack stays so */
        log->bundle_at = log->gathered.bytes;
    }
    cairn_pack_u64(&log->gathered, table);
    cairn_pack_text(&log->gathered, data, bytes);
    return cairn_pack_ok(&log->gathered);
}

bool redo_append_table(redo *log, const redo_table *table)
{
    cairn_pack pack = {0};
    bool done;

    cairn_pack_u32(&pack, table->generation);
    cairn_pack_u8(&pack, (uint8_t)table->mode);
    cairn_pack_u8(&pack, (uint8_t)table->merge);
    cairn_pack_text(&pack, table->name, strlen(table->name));
    done = cairn_pack_ok(&pack) && redo_append(log, REDO_TABLE, table->created, pack.data, pack.bytes);
    free(pack.data);
    return done;
}

size_t redo_gathered_bytes(const redo *log)
{
    return log->gathered.bytes;
}

/* Of the open bundle. Without memory it stays as it is. */
void redo_compress_ahead(redo *log)
{
    enum { HEAD = 1 + sizeof(uint64_t) + sizeof(uint32_t) };
    cairn_pack *pack = &log->gathered;
    size_t bytes = pack->bytes - log->bundle_at;

    if (log->bundle_at != 0 && bytes >= AHEAD_BYTES && cairn_pack_ok(pack) &&
        redo_compress(&log->ahead, pack->data + log->bundle_at, bytes)) {
        pack->bytes = log->bundle_at - HEAD;
        log->bundle_at = 0;
        (void)redo_append(log, REDO_BUNDLE, 0, log->ahead.frame.data, log->ahead.frame.bytes);
    }
}

/* ---------------------------------------------------------------- slots */

static bool number_piece(redo *log, const void *data, size_t bytes)
{
    const mp_record record = {.number = ++log->record,
                              .kind = MP_RECORD_VOTE,
                              .ballot = BALLOT,
                              .slot = ++log->slot,
                              .value = {.type = MP_COMMANDS, .bytes = (uint32_t)bytes, .data = data}};

    log->appended += bytes;
    return cairn_log_append(log->log, &record) == CAIRN_OK;
}

static bool number_record(redo *log, redo_kind kind, uint64_t table, const void *data, size_t bytes)
{
    cairn_pack *pack = &log->piece;
    bool good;

    pack->bytes = 0;
    cairn_pack_u8(pack, 0); /* the first piece's flags */
    cairn_pack_u8(pack, (uint8_t)kind);
    cairn_pack_u64(pack, table);
    cairn_pack_bytes(pack, data, bytes);
    good = cairn_pack_ok(pack);
    /* Each later piece's flags take the place of a byte that is written already. */
    for (size_t at = 0; good && (at == 0 || at + 1 < pack->bytes); at += PIECE_MAX - 1) {
        size_t left = pack->bytes - at < PIECE_MAX ? pack->bytes - at : PIECE_MAX;

        pack->data[at] = (uint8_t)((at == 0 ? PIECE_FIRST : 0) | (at + left == pack->bytes ? PIECE_LAST : 0));
        good = number_piece(log, pack->data + at, left);
    }
    return good;
}

/* The records of a bundle, each by itself. */
static bool number_each(redo *log, const void *bundle, size_t bundle_bytes)
{
    cairn_unpack from = {.data = bundle, .bytes = bundle_bytes};
    bool good = true;

    while (good && cairn_unpack_left(&from) > 0) {
        uint64_t table = cairn_unpack_u64(&from);
        size_t bytes = 0;
        const uint8_t *record = cairn_unpack_text(&from, &bytes);

        good = number_record(log, REDO_RECORD, table, record, bytes);
    }
    return good;
}

static bool number_bundle(redo *log, const void *bundle, size_t bytes)
{
    const cairn_pack *frame = &log->compressor.frame;

    if (bytes <= FEW_BYTES) {
        return number_each(log, bundle, bytes);
    }
    return redo_compress(&log->compressor, bundle, bytes) &&
           number_record(log, REDO_BUNDLE, 0, frame->data, frame->bytes);
}

/* The pack is empty afterwards. */
static bool number_all(redo *log, cairn_pack *pack)
{
    cairn_unpack from = {.data = pack->data, .bytes = pack->bytes};
    bool good = !log->gapped && cairn_pack_ok(pack);

    while (good && cairn_unpack_left(&from) > 0) {
        redo_kind kind = (redo_kind)cairn_unpack_u8(&from);
        uint64_t table = cairn_unpack_u64(&from);
        size_t bytes = 0;
        const uint8_t *data = cairn_unpack_text(&from, &bytes);

        good = kind == PLAIN_BUNDLE ? number_bundle(log, data, bytes) : number_record(log, kind, table, data, bytes);
    }
    log->gapped = !good;
    pack->bytes = 0;
    if (pack->room > KEEP_BYTES) {
        free(pack->data);
        *pack = (cairn_pack){0};
    }
    return good;
}

bool redo_number_gathered(redo *log)
{
    bool good;

    close_bundle(log);
    log->unwritten = log->unwritten || log->gathered.bytes > 0;
    good = number_all(log, &log->gathered);
    log->counted = log->appended;
    return good;
}

/* ---------------------------------------------------------------- writing */

bool redo_seal(redo *log)
{
    cairn_pack empty = log->sealed;

    if (log->gathered.bytes == 0 && !log->unwritten) {
        return false;
    }
    close_bundle(log);
    log->sealed = log->gathered;
    log->gathered = empty;
    log->unwritten = false;
    cairn_log_trim(log->log, log->image_slot);
    return true;
}

size_t redo_sealed_bytes(const redo *log)
{
    return log->sealed.bytes;
}

cairn_status redo_write_unmarked(redo *log, cairn_error *error)
{
    cairn_status status;

    if (!number_all(log, &log->sealed)) {
        return cairn_fail(error, CAIRN_E_NOMEM, "out of memory");
    }
    (void)cairn_log_seal(log->log); /* there is something */
    status = cairn_log_write_unmarked(log->log, error);
    cairn_log_written(log->log, NULL);
    return status;
}

cairn_status redo_mark(redo *log, cairn_error *error)
{
    return cairn_log_mark(log->log, error);
}

cairn_status redo_write(redo *log, cairn_error *error)
{
    cairn_status status = redo_write_unmarked(log, error);

    return status == CAIRN_OK ? redo_mark(log, error) : status;
}

void redo_written(redo *log)
{
    log->counted = log->appended;
}

uint64_t redo_bytes(const redo *log)
{
    return log->counted - log->imaged;
}

/* The log is told with the next group, when no other thread has it. */
void redo_trim(redo *log, const redo_image *image)
{
    log->image_slot = image->slot;
    log->imaged = image->appended;
}
