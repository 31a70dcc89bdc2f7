#include "command/supervisor/output/shown.h"

#include "foundation/os/detour.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/rundir/paths.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

/* ---------------------------------------------------------------- writing */

/* In most jobs only the first ranks print. */
void cairn_shown_pack(cairn_destination *d)
{
    uint32_t count = d->count;

    while (count > d->stored_count &&
           memcmp(&d->readers[count - 1], &(cairn_output_reader){0}, sizeof *d->readers) == 0) {
        count--;
    }
    d->stored_count = count;
    d->state.bytes = 0;
    for (uint32_t i = 0; i < count; i++) {
        const cairn_output_stored_reader stored = cairn_output_store_reader(&d->readers[i]);

        cairn_pack_bytes(&d->state, &stored, sizeof stored);
    }
}

static bool write_shown(cairn_destination *d, const void *data, size_t bytes, uint64_t offset)
{
    if (d->shown_file < 0 &&
        (d->shown_file = cairn_detour_open(d->shown_path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600)) < 0) {
        (void)cairn_fail_errno(&d->record_failure, errno, d->shown_path, "open");
        return false;
    }
    d->owes_flush = true;
    d->settled = (cairn_digest){0};
    return cairn_write_at(d->shown_file, data, bytes, offset, d->shown_path, &d->record_failure) == CAIRN_OK;
}

bool cairn_shown_write(cairn_destination *d)
{
    return write_shown(d, d->state.data, d->state.bytes, 0);
}

void cairn_shown_set_stale(cairn_destination *d, bool is_stale)
{
    char path[CAIRN_PATH_BYTES];

    if (is_stale == d->is_stale) {
        return;
    }
    (void)cairn_rundir_child(path, d->directory, RUNDIR_SHOWN_STALE, 0, NULL);
    if (is_stale) {
        int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);

        d->is_stale = fd >= 0;
        cairn_close(&fd);
    } else {
        d->is_stale = unlink(path) != 0 && errno != ENOENT;
    }
    (void)cairn_sync_directory(d->directory, NULL);
}

void cairn_shown_flush(cairn_destination *d)
{
    if (d->owes_flush && d->shown_file >= 0) {
        (void)cairn_output_fd_flush(d->shown_file);
    }
    d->owes_flush = false;
}

void cairn_shown_write_reader(cairn_destination *d, uint32_t rank, cairn_output_reader reader)
{
    const cairn_output_stored_reader stored = cairn_output_store_reader(&reader);

    if (!write_shown(d, &stored, sizeof stored, rank * sizeof stored)) {
        cairn_shown_set_stale(d, true);
    }
}

bool cairn_shown_store(cairn_destination *d)
{
    const cairn_digest digest = cairn_digest_of(d->state.data, d->state.bytes);

    if (cairn_digest_equal(digest, d->settled)) {
        return true;
    }
    if (!cairn_shown_write(d) || cairn_sync_descriptor(d->shown_file) != 0 ||
        cairn_sync_directory(d->directory, NULL) != CAIRN_OK) {
        return false;
    }
    (void)cairn_sync_descriptor(d->pieces.fd);
    d->settled = digest;
    return true;
}

/* ---------------------------------------------------------------- reading */

/* Marks the readers that are intact in `is_known`. */
static void take_readers(cairn_destination *d, const void *data, size_t bytes, bool *is_known)
{
    for (uint32_t i = 0; i < d->count && i < bytes / sizeof(cairn_output_stored_reader); i++) {
        cairn_output_stored_reader stored;

        memcpy(&stored, (const char *)data + (i * sizeof stored), sizeof stored);
        if (stored.checksum == cairn_output_store_reader(&stored.reader).checksum) {
            d->readers[i] = stored.reader;
            is_known[i] = true;
        }
        d->stored_count = i < d->stored_count ? d->stored_count : i + 1;
    }
}

/* The check before a resume fills a step's shortened file with zeros, if the script has read it. */
static bool was_refilled(const cairn_output_extent *text, int file)
{
    char last = 1;

    return text->bytes > 0 && cairn_pread_all(file, &last, 1, text->offset + text->bytes - 1) == 1 && last == 0;
}

/* Whether a piece has gone out, although the reader that would say so is lost. In a shared file the
 * text may be another job's. There the record exists before any piece, so a rank beyond its end has
 * shown nothing. */
static bool has_arrived(const cairn_destination *d, const cairn_output_piece *piece, int file)
{
    if (file < 0 || piece->text.offset == CAIRN_PIECE_IN_PIPE) {
        return true;
    }
    if (d->only_grows && was_refilled(&piece->text, file)) {
        return true;
    }
    return !(d->is_shared && d->stored_count > 0 && piece->rank >= d->stored_count) &&
           cairn_output_extent_is_in(&piece->text, file);
}

/* The pieces stand in for readers that are lost. Those of a batch that was never recorded go. */
static void match_pieces(cairn_destination *d, const bool *is_known)
{
    int file = d->is_file ? cairn_output_fd_reopen(d->fd) : -1;
    uint64_t count = d->pieces.count;
    cairn_output_piece piece;

    for (uint64_t i = 0; i < count; i++) {
        if (cairn_piece_list_get(&d->pieces, i, &piece) && !is_known[piece.rank] && has_arrived(d, &piece, file)) {
            d->readers[piece.rank].shown = piece.to;
        }
    }
    cairn_close(&file);
    while (count > 0 && cairn_piece_list_get(&d->pieces, count - 1, &piece) &&
           piece.text.offset != CAIRN_PIECE_IN_PIPE &&
           cairn_output_is_before(&d->readers[piece.rank].shown, &piece.to)) {
        count--;
    }
    cairn_piece_list_cut(&d->pieces, count);
}

/* A reader of an earlier release gets a hash if the rank's file still has what it has shown. */
static void adopt_reader(cairn_destination *d, uint32_t rank)
{
    cairn_output_reader *const reader = &d->readers[rank];
    const bool has_caught_up = cairn_output_is_same(&reader->read, &reader->shown);
    cairn_output_rollback rollback;

    if (!cairn_output_has_hash(&reader->read)) {
        reader->read = (cairn_output_position){0};
        if (has_caught_up && cairn_output_read_rollback(d->directory, rank, &rollback, NULL) == CAIRN_OK &&
            rollback.epoch == reader->epoch &&
            cairn_output_measure(d->directory, rank, reader->shown.bytes, &reader->read)) {
            reader->shown = reader->read;
        }
    }
    d->agreed[rank] = has_caught_up ? reader->read : (cairn_output_position){0};
}

static cairn_status load(cairn_destination *d, bool *is_known, cairn_error *error)
{
    char *data = NULL;
    size_t bytes = 0;
    cairn_status status = cairn_file_read(d->shown_path, SIZE_MAX, &data, &bytes, error);

    take_readers(d, data, status == CAIRN_OK ? bytes : 0, is_known);
    free(data);
    if (status == CAIRN_OK || status == CAIRN_E_NOT_FOUND) {
        status = cairn_batch_recover(&d->log, d->fd, &d->pieces, &d->state, &d->text, error);
    }
    if (status != CAIRN_OK && (status != CAIRN_E_NOT_FOUND || d->log.sequence != 0)) {
        return status;
    }
    take_readers(d, d->state.data, d->state.bytes, is_known);
    match_pieces(d, is_known);
    if (d->log.sequence != 0 && d->text.bytes < d->log.text_bytes) {
        cairn_piece_list_move(&d->pieces, d->log.offset, d->log.text_bytes, d->log.place);
    }
    for (uint32_t rank = 0; rank < d->count; rank++) {
        adopt_reader(d, rank);
    }
    d->stored_count += d->is_shared && d->stored_count == 0;
    return CAIRN_OK;
}

cairn_status cairn_shown_load(cairn_destination *d, cairn_error *error)
{
    char stale[CAIRN_PATH_BYTES];
    bool *const is_known = calloc(d->count, sizeof *is_known);

    if (is_known == NULL) {
        return cairn_fail_errno(error, errno, d->name, "prepare");
    }
    (void)cairn_rundir_child(d->shown_path, d->directory, RUNDIR_SHOWN, 0, NULL);
    (void)cairn_rundir_child(d->log.path, d->directory, RUNDIR_BATCH, 0, NULL);
    (void)cairn_rundir_child(stale, d->directory, RUNDIR_SHOWN_STALE, 0, NULL);
    d->is_stale = d->was_stale = access(stale, F_OK) == 0;
    const cairn_status status = load(d, is_known, error);

    free(is_known);
    return status;
}
