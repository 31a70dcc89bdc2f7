#include "command/supervisor/output/destination.h"

#include "command/supervisor/output/neighbours.h"
#include "command/supervisor/output/shown.h"
#include "command/supervisor/output/writer.h"
#include "foundation/base/array.h"
#include "foundation/base/fail.h"
#include "foundation/os/file.h"
#include "foundation/os/proc.h"
#include "foundation/os/thread.h"
#include "foundation/os/time.h"
#include "foundation/rundir/paths.h"
#include "foundation/scheduler/scheduler.h"

#include <errno.h>
#include <limits.h>
#include <math.h>
#include <sys/timerfd.h>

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

/* ---------------------------------------------------------------- what was shown */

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

/* ---------------------------------------------------------------- pieces */

uint64_t cairn_destination_console_bytes(const cairn_destination *d)
{
    const cairn_console *const console = d->console;

    return (cairn_output_fds_are_one(d->fd, console->out) ? console->out_bytes : 0) +
           (cairn_output_fds_are_one(d->fd, console->err) ? console->err_bytes : 0);
}

void cairn_destination_note_size(cairn_destination *d)
{
    d->base_size = cairn_output_fd_size(d->fd) - cairn_destination_console_bytes(d);
}

uint64_t cairn_destination_expected_size(const cairn_destination *d)
{
    return d->base_size + cairn_destination_console_bytes(d);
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

static void set_timer(const cairn_destination *d, double seconds)
{
    (void)timerfd_settime(d->timer, 0, &(struct itimerspec){.it_value = cairn_timespec(seconds)}, NULL);
}

static void *serve_batch(void *context)
{
    cairn_destination *const d = context;
    const double began = cairn_monotonic();

    cairn_writer_put_batch(d);
    const double pause = fmin(fmax(PAUSE_FACTOR * (cairn_monotonic() - began), PAUSE_SECONDS_MIN), PAUSE_SECONDS_MAX);

    set_timer(d, d->is_urgent || d->text.bytes > SMALL_BATCH_BYTES ? AT_ONCE : fmax(pause, d->gather_seconds));
    return NULL;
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

    if (status == CAIRN_OK && d->text.bytes < CAIRN_BATCH_BYTES) {
        *bytes = d->is_file ? CAIRN_BATCH_BYTES : PIPE_BUF;
    }
    if (*bytes > 0 && cairn_destination_is_direct(d)) { /* a batch ends at a message */
        const uint64_t left = locate(d, d->readers[0].shown.bytes - d->text.bytes).bytes - d->text.bytes;

        *bytes = left < *bytes ? (size_t)left : *bytes;
    }
    return status;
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
        const bool is_written = cairn_writer_put_in_pipe(d, rank, from);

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
        cairn_shown_pack(d);
        cairn_shown_set_stale(d, !cairn_pack_ok(&d->state) || !cairn_shown_write(d));
    }
    cairn_shown_flush(d);
    if (d->text.bytes > 0) {
        cairn_shown_pack(d);
    }
    if (status_of(d, NULL) == CAIRN_OK && d->text.bytes > 0) {
        tell_console(d);
        d->gather_seconds =
            d->may_gather ? fmin(GATHER_SHARE * (d->noticed_at - d->flows_since), GATHER_SECONDS_MAX) : 0;
        d->is_busy = cairn_thread_start(&d->thread, serve_batch, d) == 0;
        if (d->is_busy) {
            return CAIRN_OK;
        }
        cairn_writer_put_batch(d);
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

cairn_status cairn_destination_settle(cairn_destination *d, cairn_error *error)
{
    if (cairn_destination_wait(d, NULL) == CAIRN_OK) {
        cairn_writer_sync_batch(d);
        cairn_shown_pack(d);
    }
    if (status_of(d, NULL) == CAIRN_OK && d->state.bytes > 0 && cairn_shown_store(d)) {
        cairn_batch_remove(&d->log);
        cairn_shown_set_stale(d, false);
    }
    cairn_close(&d->shown_file);
    return status_of(d, error);
}

/* ---------------------------------------------------------------- beginning and end */

cairn_status cairn_destination_open(cairn_destination *d, cairn_error *error)
{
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
    cairn_piece_list_open(&d->pieces, d->directory, d->count);
    cairn_destination_note_size(d);
    d->first_size = cairn_output_fd_size(d->fd);
    d->timer = timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC);
    d->readers = calloc(d->count, sizeof *d->readers);
    d->agreed = calloc(d->count, sizeof *d->agreed);
    if (d->timer < 0 || d->readers == NULL || d->agreed == NULL) {
        return cairn_fail_errno(error, errno, d->name, "prepare");
    }
    return cairn_shown_load(d, error);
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

        cairn_writer_put_batch(d);
        if (d->text.bytes == lost.text_bytes) {
            cairn_piece_list_move(&d->pieces, lost.offset, lost.text_bytes, d->log.place);
        }
    } else if (d->text.bytes > 0) {
        (void)cairn_writer_put(d);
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
