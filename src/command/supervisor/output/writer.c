#include "command/supervisor/output/writer.h"

#include "command/supervisor/output/notices.h"
#include "command/supervisor/output/shown.h"
#include "foundation/base/fail.h"
#include "foundation/os/file.h"
#include "foundation/os/given_end.h"
#include "foundation/os/host/appenders.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

/* Follows a failed write, and keeps errno. */
static bool has_left_terminal(const cairn_destination *d)
{
    const int failure = errno;
    const bool has_left =
        failure == EIO && d->is_terminal && d->console->leave_terminal != NULL && d->console->leave_terminal();

    errno = failure;
    return has_left;
}

bool cairn_writer_put(cairn_destination *d)
{
    if (!cairn_write_all(d->fd, d->text.data, d->text.bytes) && !has_left_terminal(d)) {
        const bool is_late = errno == EBADF && cairn_given_has_ended(d->fd);

        d->has_lost_reader = errno == EPIPE || errno == ECONNRESET;
        (void)cairn_fail(&d->failure, CAIRN_E_IO, "%s: %s", d->name,
                         is_late ? "the program had closed it, and prints more after a rollback" : strerror(errno));
    }
    d->base_size += d->text.bytes;
    return d->failure.status == CAIRN_OK;
}

/* ---------------------------------------------------------------- a pipe or a terminal */

/* The first record tells the next supervisor if this one is killed before the second. */
bool cairn_writer_put_in_pipe(cairn_destination *d, uint32_t rank, cairn_output_position from)
{
    cairn_output_reader before = d->readers[rank];

    before.read = before.shown = from;
    if (!d->is_terminal) {
        cairn_output_reader writing = before;

        writing.flags |= CAIRN_READER_IS_WRITING;
        cairn_shown_write_reader(d, rank, writing);
    }
    const bool is_written = cairn_writer_put(d);

    cairn_shown_write_reader(d, rank, is_written ? d->readers[rank] : before);
    return is_written;
}

/* ---------------------------------------------------------------- a regular file */

/* Stores the batch's pieces from `index` on, for a text that begins at `offset` of the file. */
static void place_pieces(cairn_destination *d, uint64_t index, uint64_t offset)
{
    const uint8_t *text = d->text.data;

    for (cairn_output_piece *piece = d->added; piece < d->added + d->added_count; piece++) {
        piece->text = cairn_output_extent_of(offset + (uint64_t)(text - d->text.data), text, piece->text.bytes);
        text += piece->text.bytes;
    }
    cairn_piece_list_put(&d->pieces, index, d->added, d->added_count);
}

static bool sync_text(cairn_destination *d)
{
    if (!d->is_name_durable) {
        d->is_name_durable = true;
        (void)cairn_output_fd_sync(d->fd, d->name, &d->failure);
    } else if (fdatasync(d->fd) != 0 && errno != EINVAL) {
        (void)cairn_fail_errno(&d->failure, errno, d->name, "sync");
    }
    return d->failure.status == CAIRN_OK;
}

/* Only the console's two descriptors append to a step's file. So once a batch has moved one of them
 * to the end, their positions tell the size, and the file system need not be asked. */
static uint64_t next_offset(const cairn_destination *d)
{
    if (!d->only_grows || !d->has_appended) {
        return cairn_output_fd_offset(d->fd);
    }
    const off_t own = lseek(d->fd, 0, SEEK_CUR);
    const off_t errors = d->has_errors ? lseek(d->console->err, 0, SEEK_CUR) : 0;

    return (uint64_t)(own > errors ? own : errors);
}

/* Writes the text under the file's lock, and sets its place. *file is as for cairn_output_fd_find. */
static bool append_text(cairn_destination *d, bool is_recorded, int *file)
{
    if (!d->only_grows) {
        d->has_missed_lock = !cairn_append_lock(d->fd, d->has_missed_lock ? 0 : CAIRN_APPEND_LOCK_SECONDS);
    }
    if (is_recorded) {
        cairn_batch_mark(&d->log, CAIRN_BATCH_IN_DOUBT, false);
    }
    const uint64_t before = next_offset(d);

    if (!cairn_writer_put(d)) {
        return false;
    }
    d->has_appended = true;
    d->log.place = cairn_output_fd_find(d->fd, d->text.data, d->text.bytes, before, file);
    if (is_recorded) {
        cairn_batch_mark(&d->log, CAIRN_BATCH_WRITTEN, false);
    }
    return true;
}

static void release(const cairn_destination *d, int *file)
{
    cairn_close(file);
    if (!d->only_grows) {
        cairn_append_unlock(d->fd);
    }
}

/* A notice that the batch would bury could never be removed. */
static void remove_notices(const cairn_destination *d, uint64_t from)
{
    if (d->job_id != NULL) {
        cairn_notices_remove(d->fd, d->job_id, true, from);
    }
}

void cairn_writer_sync_batch(cairn_destination *d)
{
    if (!d->owes_sync) {
        return;
    }
    d->owes_sync = false;
    const bool is_synced = sync_text(d);

    if (is_synced && d->only_grows) {
        cairn_sums_extend(&d->sums, d->fd, d->log.place + d->log.text_bytes);
    }
    cairn_batch_mark(&d->log, is_synced ? CAIRN_BATCH_SYNCED : CAIRN_BATCH_IN_DOUBT, d->is_shared);
}

/* The disk stores a full batch while the next one is being read. Where others may append, a batch
 * must not stay in doubt for longer than necessary. */
static void begin_sync(cairn_destination *d)
{
    d->owes_sync = true;
    if (d->text.bytes < CAIRN_BATCH_BYTES || d->is_shared || d->may_collide ||
        sync_file_range(d->fd, (off_t)d->log.place, 0, SYNC_FILE_RANGE_WRITE) != 0) {
        cairn_writer_sync_batch(d);
    }
}

/* The rank may drop its copy of what is recorded, so the file is synced first. */
static void record_batch(cairn_destination *d)
{
    if (sync_text(d)) {
        place_pieces(d, d->pieces.count, d->direct_offset);
        (void)cairn_shown_write(d);
    }
    d->added_count = 0;
    d->direct_offset = UINT64_MAX;
}

void cairn_writer_put_batch(cairn_destination *d)
{
    if (d->direct_offset != UINT64_MAX) {
        record_batch(d);
        return;
    }
    remove_notices(d, d->has_appended ? d->log.place + d->log.text_bytes : d->first_size);

    const uint64_t first_piece = d->pieces.count;
    const uint64_t expected = next_offset(d);

    place_pieces(d, first_piece, expected);
    if (d->is_shared) { /* after a crash, only they tell this run's lines from those of others */
        (void)fdatasync(d->pieces.fd);
    }

    cairn_writer_sync_batch(d);
    if (d->failure.status != CAIRN_OK) {
        return;
    }
    const bool is_recorded =
        cairn_batch_record(&d->log, d->fd, expected, &d->state, &d->text, &d->record_failure) == CAIRN_OK;

    /* A step's output may be the script's data, so no byte of it may come twice. */
    if (!is_recorded && d->console->diversion.step > 0) {
        d->failure = d->record_failure;
        d->record_failure.status = CAIRN_OK;
        return;
    }
    cairn_shown_set_stale(d, !is_recorded);
    remove_notices(d, expected); /* the record has taken a while */

    int file = -1; /* closing it releases the lock */
    const bool is_written = append_text(d, is_recorded, &file);

    if (!d->may_collide || !is_written) { /* otherwise the text must be stored first */
        release(d, &file);
    }
    if (!is_written) {
        return;
    }
    if (d->log.place != expected) {
        place_pieces(d, first_piece, d->log.place);
    }
    d->added_count = 0;
    if (is_recorded) {
        /* A script may wait for this record. Once it exists, it can be renewed on a full disk. */
        (void)cairn_shown_write(d);
        begin_sync(d);
    } else if (sync_text(d) && cairn_shown_write(d)) {
        cairn_batch_remove(&d->log);
        cairn_shown_set_stale(d, false);
    }
    release(d, &file);
    cairn_shown_flush(d);
}
