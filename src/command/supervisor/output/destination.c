#include "command/supervisor/output/destination.h"

#include "command/supervisor/output/neighbours.h"
#include "command/supervisor/output/notices.h"
#include "foundation/base/array.h"
#include "foundation/os/detour.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/given_end.h"
#include "foundation/os/proc.h"
#include "foundation/os/thread.h"
#include "foundation/os/time.h"
#include "foundation/rundir/paths.h"
#include "foundation/scheduler/scheduler.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <math.h>
#include <sys/timerfd.h>

#define BATCH_BYTES ((size_t)4 << 20)
/* A pause follows a small batch, so that a program that prints all the time does not keep the disk
 * busy with syncs. It grows with the time that the batch has taken. */
#define SMALL_BATCH_BYTES ((size_t)1 << 18)
#define PAUSE_FACTOR      2
#define PAUSE_SECONDS_MIN 0.04
#define PAUSE_SECONDS_MAX 0.5
#define AT_ONCE           1e-9 /* 0 would disarm a timer */
/* A batch costs many calls on DIR. So the pause also grows while the output flows without a gap. A
 * program that waits for an answer to its output makes such a gap. */
#define GATHER_SHARE       0.05
#define GATHER_SECONDS_MAX 5.0
#define GAP_SECONDS        1.0

/* The shell has made the file's name, and has not synced it. Its directory may not be readable. */
cairn_status cairn_destination_sync_file(int fd, const char *name, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];

    if (!cairn_output_fd_is_file(fd)) {
        return CAIRN_OK;
    }
    const int failure = cairn_sync_descriptor(fd);

    if (failure == 0 && cairn_proc_fd_path(fd, path) && path[0] == '/') {
        (void)cairn_sync_directory(cairn_path_parent(path, path), NULL);
    }
    return failure == 0 ? CAIRN_OK : cairn_fail_errno(error, failure, name, "sync");
}

/* ---------------------------------------------------------------- the record of what was shown */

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

/* In most jobs only the first ranks print. */
static void pack_readers(cairn_destination *d)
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

bool cairn_destination_is_direct(const cairn_destination *d)
{
    return d->direct != NULL && cairn_direct_is_on(d->direct);
}

uint64_t cairn_destination_flags(const cairn_destination *d)
{
    uint64_t flags = 0;

    for (uint32_t i = 0; i < d->count; i++) {
        flags |= d->readers[i].flags;
    }
    return flags;
}

bool cairn_destination_lacks_copy(const cairn_destination *d)
{
    for (uint32_t rank = 0; rank < d->count; rank++) {
        if (d->readers[rank].shown.bytes > 0 && cairn_output_read_start(d->directory, rank).bytes > 0) {
            return true;
        }
    }
    return false;
}

cairn_status cairn_destination_refuse(const cairn_destination *d, cairn_error *error)
{
    return cairn_fail(error, CAIRN_E_CORRUPT,
                      "%s lacks earlier lines, whose copy was dropped when the disk was nearly full. Resume with >> "
                      "and the file that has them, continue without them with --force, or use --start-over",
                      d->name);
}

const char *cairn_destination_name_copies(const cairn_destination *d, char path[static CAIRN_PATH_BYTES])
{
    uint32_t printers = 0;
    uint32_t last = 0;

    for (uint32_t rank = 0; rank < d->count; rank++) {
        if (d->readers[rank].shown.bytes > 0) {
            printers++;
            last = rank;
        }
    }
    (void)cairn_rundir_child(path, d->directory, RUNDIR_RANK_OUTPUT, last, NULL);
    if (printers > 1) {
        memcpy(strrchr(path, '-'), "-*", sizeof "-*");
    }
    return path;
}

void cairn_destination_record_inexact(const cairn_destination *d, const char *why)
{
    char file[CAIRN_PATH_BYTES];
    char copies[CAIRN_PATH_BYTES];
    const bool has_path = d->is_file && cairn_proc_fd_path(d->fd, file);
    const bool has_copy = !d->has_damaged_source && !cairn_destination_lacks_copy(d);
    const cairn_inexact finding = cairn_console_finding(d->console, has_path ? file : NULL,
                                                        has_copy ? cairn_destination_name_copies(d, copies) : NULL);

    cairn_inexact_record(&finding, "%s%s%s %s%s", d->name, has_path ? " in " : "", has_path ? file : "", why,
                         has_copy ? "" : "; DIR has no whole copy of the exact output");
}

bool cairn_destination_is_unused(const cairn_destination *d)
{
    bool is_unused = true;

    for (uint32_t i = 0; i < d->count; i++) {
        is_unused = is_unused && d->readers[i].shown.bytes == 0;
    }
    return is_unused;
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

static void set_stale(cairn_destination *d, bool is_stale)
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

static void flush_shown(cairn_destination *d)
{
    if (d->owes_flush && d->shown_file >= 0) {
        (void)cairn_output_fd_flush(d->shown_file);
    }
    d->owes_flush = false;
}

/* A failure of the record is no reason to hold output back, which may explain it. */
static void warn_of_record(cairn_destination *d)
{
    if (d->record_failure.status != CAIRN_OK && !d->has_warned_of_record) {
        d->has_warned_of_record = true;
        cairn_console_print(d->console, CAIRN_WARNING, "%s; a resume may be unable to tell which output was shown",
                            d->record_failure.text);
    }
}

/* ---------------------------------------------------------------- pieces */

static uint64_t console_bytes(const cairn_destination *d)
{
    const cairn_console *const console = d->console;

    return (cairn_output_fds_are_one(d->fd, console->out) ? console->out_bytes : 0) +
           (cairn_output_fds_are_one(d->fd, console->err) ? console->err_bytes : 0);
}

void cairn_destination_note_size(cairn_destination *d)
{
    d->base_size = cairn_output_fd_size(d->fd) - console_bytes(d);
}

uint64_t cairn_destination_expected_size(const cairn_destination *d)
{
    return d->base_size + console_bytes(d);
}

bool cairn_destination_has_neighbours(const cairn_destination *d)
{
    return d->is_shared && (cairn_scheduler_getenv(SCHEDULER_ARRAY_TASK) != NULL ||
                            cairn_output_fd_size(d->fd) != cairn_destination_expected_size(d));
}

static void store_grown_piece(cairn_destination *d)
{
    if (d->has_grown) {
        cairn_piece_list_put(&d->pieces, d->pieces.count - 1, d->added, 1);
    }
    d->has_grown = false;
}

/* A piece of a pipe grows for as long as the same rank prints. */
static cairn_output_piece *add_piece(cairn_destination *d, uint32_t rank, cairn_output_position from, size_t start)
{
    cairn_output_piece *piece = d->added_count > 0 ? &d->added[d->added_count - 1] : NULL;

    if (piece == NULL || piece->rank != rank || !cairn_output_is_same(&piece->to, &from)) {
        store_grown_piece(d);
        d->added_count = d->is_file ? d->added_count : 0;
        if ((piece = CAIRN_APPEND(d->added, d->added_count, d->added_capacity)) == NULL) {
            return NULL;
        }
        *piece =
            (cairn_output_piece){.rank = rank, .from = from, .text.offset = d->is_file ? start : CAIRN_PIECE_IN_PIPE};
    }
    piece->to = d->readers[rank].shown;
    piece->text.bytes += d->text.bytes - start;
    return piece;
}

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

/* ---------------------------------------------------------------- writing */

void cairn_destination_tail(cairn_destination *d, cairn_output_position from, const char *text, size_t bytes)
{
    const size_t known = cairn_output_skip(&from, &d->tailed, text, bytes);

    if (known < bytes) {
        cairn_output_copy_add(&d->console->copy, text + known, bytes - known);
    }
}

static void tell_console(cairn_destination *d)
{
    cairn_console *const console = d->console;
    const bool is_mid_line = d->text.data[d->text.bytes - 1] != '\n';

    if (cairn_destination_is_direct(d)) {
        cairn_destination_tail(d, d->added[0].from, (const char *)d->text.data, d->text.bytes);
    } else if (d->fd == console->out || d->fd == console->err) {
        cairn_console_erase_bar(console);
        cairn_output_copy_add(&console->copy, (const char *)d->text.data, d->text.bytes);
        *(d->fd == console->out ? &console->out_mid_line : &console->err_mid_line) = is_mid_line;
    }
}

/* Follows a failed write, and keeps errno. */
static bool has_left_terminal(const cairn_destination *d)
{
    const int failure = errno;
    const bool has_left =
        failure == EIO && d->is_terminal && d->console->leave_terminal != NULL && d->console->leave_terminal();

    errno = failure;
    return has_left;
}

static bool write_text(cairn_destination *d)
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

static bool sync_text(cairn_destination *d)
{
    if (!d->is_name_durable) {
        d->is_name_durable = true;
        (void)cairn_destination_sync_file(d->fd, d->name, &d->failure);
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

    if (!write_text(d)) {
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

static void sync_batch(cairn_destination *d)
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
    if (d->text.bytes < BATCH_BYTES || d->is_shared || d->may_collide ||
        sync_file_range(d->fd, (off_t)d->log.place, 0, SYNC_FILE_RANGE_WRITE) != 0) {
        sync_batch(d);
    }
}

/* The rank may drop its copy of what is recorded, so the file is synced first. */
static void record_batch(cairn_destination *d)
{
    if (sync_text(d)) {
        place_pieces(d, d->pieces.count, d->direct_offset);
        (void)write_shown(d, d->state.data, d->state.bytes, 0);
    }
    d->added_count = 0;
    d->direct_offset = UINT64_MAX;
}

static void write_batch(cairn_destination *d)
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

    sync_batch(d);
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
    set_stale(d, !is_recorded);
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
        (void)write_shown(d, d->state.data, d->state.bytes, 0);
        begin_sync(d);
    } else if (sync_text(d) && write_shown(d, d->state.data, d->state.bytes, 0)) {
        cairn_batch_remove(&d->log);
        set_stale(d, false);
    }
    release(d, &file);
    flush_shown(d);
}

static void set_timer(const cairn_destination *d, double seconds)
{
    (void)timerfd_settime(d->timer, 0, &(struct itimerspec){.it_value = cairn_timespec(seconds)}, NULL);
}

static void *serve_batch(void *context)
{
    cairn_destination *const d = context;
    const double began = cairn_monotonic();

    write_batch(d);
    const double pause = fmin(fmax(PAUSE_FACTOR * (cairn_monotonic() - began), PAUSE_SECONDS_MIN), PAUSE_SECONDS_MAX);

    set_timer(d, d->is_urgent || d->text.bytes > SMALL_BATCH_BYTES ? AT_ONCE : fmax(pause, d->gather_seconds));
    return NULL;
}

static cairn_status status_of(cairn_destination *d, cairn_error *error)
{
    if (!cairn_pack_ok(&d->text) || !cairn_pack_ok(&d->state)) {
        (void)cairn_fail_errno(&d->failure, ENOMEM, d->name, "write");
    }
    warn_of_record(d);
    return d->failure.status == CAIRN_OK ? CAIRN_OK : cairn_fail(error, d->failure.status, "%s", d->failure.text);
}

cairn_status cairn_destination_wait(cairn_destination *d, cairn_error *error)
{
    if (d->is_busy) {
        (void)pthread_join(d->thread, NULL);
        set_timer(d, 0);
        d->is_busy = false;
        d->text.bytes = 0;
    }
    return status_of(d, error);
}

struct pollfd cairn_destination_event(const cairn_destination *d)
{
    return d->is_busy ? (struct pollfd){.fd = d->timer, .events = POLLIN}
                      : (struct pollfd){.fd = d->fd, .events = POLLOUT};
}

static cairn_direct_span locate(const cairn_destination *d, uint64_t bytes)
{
    return cairn_direct_locate(d->direct, d->direct->file.base + bytes);
}

cairn_status cairn_destination_capacity(cairn_destination *d, size_t *bytes, cairn_error *error)
{
    struct pollfd event = cairn_destination_event(d);

    *bytes = 0;
    if (poll(&event, 1, 0) <= 0) {
        return CAIRN_OK;
    }
    const cairn_status status = cairn_destination_wait(d, error);

    if (status == CAIRN_OK && d->text.bytes < BATCH_BYTES) {
        *bytes = d->is_file ? BATCH_BYTES : PIPE_BUF;
    }
    if (*bytes > 0 && cairn_destination_is_direct(d)) { /* a batch ends at a message */
        const uint64_t left = locate(d, d->readers[0].shown.bytes - d->text.bytes).bytes - d->text.bytes;

        *bytes = left < *bytes ? (size_t)left : *bytes;
    }
    return status;
}

static void record_reader(cairn_destination *d, uint32_t rank, cairn_output_reader reader)
{
    const cairn_output_stored_reader stored = cairn_output_store_reader(&reader);

    if (!write_shown(d, &stored, sizeof stored, rank * sizeof stored)) {
        set_stale(d, true);
    }
}

/* The first record tells the next supervisor if this one is killed before the second. */
static bool write_to_pipe(cairn_destination *d, uint32_t rank, cairn_output_position from)
{
    cairn_output_reader before = d->readers[rank];

    before.read = before.shown = from;
    if (!d->is_terminal) {
        cairn_output_reader writing = before;

        writing.flags |= CAIRN_READER_IS_WRITING;
        record_reader(d, rank, writing);
    }
    const bool is_written = write_text(d);

    record_reader(d, rank, is_written ? d->readers[rank] : before);
    return is_written;
}

cairn_status cairn_destination_add(cairn_destination *d, uint32_t rank, cairn_output_position from, size_t start,
                                   cairn_error *error)
{
    cairn_output_piece *const piece = add_piece(d, rank, from, start);

    d->text.failed = d->text.failed || piece == NULL;
    if (start == 0 && cairn_destination_is_direct(d)) {
        d->direct_offset = locate(d, from.bytes).offset;
    }
    if (!d->is_file && piece != NULL && cairn_pack_ok(&d->text)) {
        const bool is_stored = piece->text.bytes > d->text.bytes && d->pieces.count > 0;

        tell_console(d);
        const bool is_written = write_to_pipe(d, rank, from);

        if (is_written && !is_stored) {
            cairn_piece_list_put(&d->pieces, d->pieces.count, piece, 1);
        }
        d->has_grown = is_written && is_stored;
        d->text.bytes = 0;
    }
    return status_of(d, error);
}

cairn_status cairn_destination_flush(cairn_destination *d, cairn_error *error)
{
    if (d->is_busy) {
        return CAIRN_OK;
    }
    store_grown_piece(d);
    if (d->is_stale && !d->is_file) {
        pack_readers(d);
        set_stale(d, !cairn_pack_ok(&d->state) || !write_shown(d, d->state.data, d->state.bytes, 0));
    }
    flush_shown(d);
    if (d->text.bytes > 0) {
        pack_readers(d);
    }
    if (status_of(d, NULL) == CAIRN_OK && d->text.bytes > 0) {
        tell_console(d);
        d->gather_seconds =
            d->may_gather ? fmin(GATHER_SHARE * (d->noticed_at - d->flows_since), GATHER_SECONDS_MAX) : 0;
        d->is_busy = cairn_thread_start(&d->thread, serve_batch, d) == 0;
        if (d->is_busy) {
            return CAIRN_OK;
        }
        write_batch(d);
        d->text.bytes = 0;
    }
    return status_of(d, error);
}

void cairn_destination_note_flow(cairn_destination *d)
{
    const double now = cairn_monotonic();

    d->flows_since = now - d->noticed_at > GAP_SECONDS ? now : d->flows_since;
    d->noticed_at = now;
}

void cairn_destination_set_urgent(cairn_destination *d, bool is_urgent)
{
    struct itimerspec left = {0};

    d->is_urgent = is_urgent;
    if (is_urgent && d->is_busy && timerfd_gettime(d->timer, &left) == 0 &&
        (left.it_value.tv_sec > 0 || left.it_value.tv_nsec > 0)) {
        set_timer(d, AT_ONCE);
    }
}

/* Returns whether RUNDIR_SHOWN has the present state durably. */
static bool store_state(cairn_destination *d)
{
    const cairn_digest digest = cairn_digest_of(d->state.data, d->state.bytes);

    if (cairn_digest_equal(digest, d->settled)) {
        return true;
    }
    if (!write_shown(d, d->state.data, d->state.bytes, 0) || cairn_sync_descriptor(d->shown_file) != 0 ||
        cairn_sync_directory(d->directory, NULL) != CAIRN_OK) {
        return false;
    }
    (void)cairn_sync_descriptor(d->pieces.fd);
    d->settled = digest;
    return true;
}

cairn_status cairn_destination_settle(cairn_destination *d, cairn_error *error)
{
    if (cairn_destination_wait(d, NULL) == CAIRN_OK) {
        sync_batch(d);
        pack_readers(d);
    }
    if (status_of(d, NULL) == CAIRN_OK && d->state.bytes > 0 && store_state(d)) {
        cairn_batch_remove(&d->log);
        set_stale(d, false);
    }
    cairn_close(&d->shown_file);
    return status_of(d, error);
}

/* ---------------------------------------------------------------- beginning and end */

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

cairn_status cairn_destination_open(cairn_destination *d, cairn_error *error)
{
    bool *const is_known = calloc(d->count, sizeof *is_known);
    char stale[CAIRN_PATH_BYTES];

    d->shown_file = d->log.fd = d->reopened = -1;
    d->direct_offset = UINT64_MAX;
    d->is_terminal = isatty(d->fd);
    d->is_file = cairn_output_fd_is_file(d->fd);
    d->is_shared = d->is_file && !d->only_grows && cairn_neighbours_may_append(d->fd);
    d->may_collide = cairn_appenders_may_collide(d->fd);
    d->has_errors = cairn_output_fds_are_one(d->fd, d->console->err);
    if (d->has_errors && !d->only_grows && !d->is_shared && cairn_output_fd_appends(d->fd)) {
        d->job_id = cairn_scheduler_getenv(SCHEDULER_JOB_ID);
    }
    d->log.is_private = d->only_grows;
    (void)cairn_rundir_child(d->shown_path, d->directory, RUNDIR_SHOWN, 0, NULL);
    (void)cairn_rundir_child(d->log.path, d->directory, RUNDIR_BATCH, 0, NULL);
    (void)cairn_rundir_child(stale, d->directory, RUNDIR_SHOWN_STALE, 0, NULL);
    d->is_stale = d->was_stale = access(stale, F_OK) == 0;
    cairn_piece_list_open(&d->pieces, d->directory, d->count);
    cairn_destination_note_size(d);
    d->first_size = cairn_output_fd_size(d->fd);
    d->timer = timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC);
    d->readers = calloc(d->count, sizeof *d->readers);
    d->agreed = calloc(d->count, sizeof *d->agreed);

    const cairn_status status = d->timer >= 0 && d->readers != NULL && d->agreed != NULL && is_known != NULL
                                    ? load(d, is_known, error)
                                    : cairn_fail_errno(error, errno, d->name, "prepare");
    free(is_known);
    return status;
}

cairn_status cairn_destination_complete_batch(cairn_destination *d, cairn_error *error)
{
    if (d->log.sequence == 0 && !d->is_shared) {
        return CAIRN_OK;
    }
    if (d->log.may_double) {
        cairn_destination_record_inexact(
            d, "may have the last lines before a failure twice, since those that it had may be another job's");
    }
    if (d->text.bytes > 0 && d->is_file) {
        const cairn_batch_log lost = d->log;

        write_batch(d);
        if (d->text.bytes == lost.text_bytes) {
            cairn_piece_list_move(&d->pieces, lost.offset, lost.text_bytes, d->log.place);
        }
    } else if (d->text.bytes > 0) {
        (void)write_text(d);
    }
    d->text.bytes = 0;
    return cairn_destination_settle(d, error);
}

void cairn_destination_close(cairn_destination *d)
{
    (void)cairn_destination_wait(d, NULL);
    cairn_close(&d->reopened);
    cairn_close(&d->timer);
    cairn_close(&d->shown_file);
    cairn_close(&d->log.fd);
    cairn_sums_close(&d->sums);
    cairn_piece_list_close(&d->pieces);
    free(d->readers);
    free(d->agreed);
    free(d->added);
    free(d->plan.steps);
    free(d->text.data);
    free(d->state.data);
}
