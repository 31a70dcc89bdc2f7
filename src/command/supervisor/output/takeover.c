/* A command without a launcher writes its regular file itself, but the rules that keep a file exact
 * assume that the supervisor has written it. So when the program's first launch has ended, the
 * supervisor *takes the file over*: it records the program's text as pieces that it has shown, and
 * changes nothing. After the next rollback, the ordinary rules leave out or replace those lines.
 *
 * Whatever is recorded may thus be destroyed. If Cairn itself was killed, the takeover is *late*,
 * and others may have written to the file. It then follows one rule: text is recorded only if it is
 * proved to be the program's (evidence.h), or after a copy of it has been kept.
 *
 *   - In a file that has only grown, the unproved text stays. It is recorded later, as far as the
 *     program prints it again.
 *   - Nothing can be proved of a file that the program has patched, so the whole file is kept. */
#include "command/supervisor/output/takeover.h"

#include "command/supervisor/output/evidence.h"
#include "command/supervisor/output/neighbours.h"
#include "foundation/base/invariant.h"
#include "foundation/os/dir.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/given.h"
#include "foundation/os/host/copy.h"
#include "foundation/os/proc.h"
#include "foundation/os/time.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/spool.h"

#include <errno.h>
#include <inttypes.h>
#include <unistd.h>

#define PIECE_BYTES ((size_t)1 << 20)

/* ---------------------------------------------------------------- the choice */

void cairn_takeover_forget(const char *directory)
{
    char name[CAIRN_PATH_BYTES];
    char mark[CAIRN_PATH_BYTES];
    char path[CAIRN_PATH_BYTES];

    (void)cairn_rundir_child(name, directory, RUNDIR_OUTPUT_FILE, 0, NULL);
    (void)cairn_rundir_child(mark, directory, RUNDIR_ABANDONED, 0, NULL);
    CAIRN_DIR_EACH(entry, directory) {
        if (strcmp(cairn_path_join(path, directory, entry.name), name) != 0 && strcmp(path, mark) != 0) {
            (void)unlink(path);
        }
    }
    cairn_dropped_clear(directory);
}

/* The choice is open until a program has had the stream. */
static bool is_choice_open(const cairn_direct *record, const char *directory, bool is_new)
{
    char pieces[CAIRN_PATH_BYTES];

    if (record->fd >= 0) {
        return cairn_direct_is_on(record) && !record->has[CAIRN_DIRECT_STARTED];
    }
    (void)cairn_rundir_child(pieces, directory, RUNDIR_PIECES, 0, NULL);
    return is_new && access(pieces, F_OK) != 0;
}

/* Cairn must read the file to copy it, and could not tell the program's bytes from another job's. */
static bool can_give(int fd)
{
    int file = cairn_output_fd_is_file(fd) && !cairn_output_fd_appends(fd) ? cairn_output_fd_reopen(fd) : -1;
    const bool is_readable = file >= 0;

    cairn_close(&file);
    return is_readable && !cairn_neighbours_print_to(fd);
}

static cairn_status give_file(cairn_direct *record, const char *directory, int fd, cairn_error *error)
{
    const uint64_t base = cairn_output_fd_offset(fd);
    const uint64_t size = cairn_output_fd_size(fd);
    const cairn_direct_event given = {CAIRN_DIRECT_FILE, .file = {base, size > base ? size - base : 0}};
    const bool has_locks = cairn_direct_lock(record);

    cairn_direct_unlock(record);
    if (!has_locks && cairn_output_fds_are_one(fd, STDERR_FILENO)) { /* messages would pass for output */
        return CAIRN_OK;
    }
    const cairn_status status = cairn_direct_add(record, given, error);

    if (status != CAIRN_OK) {
        return status;
    }
    return cairn_sync_directory(directory, error);
}

cairn_status cairn_takeover_choose(cairn_direct *record, const char *directory, int fd, bool is_new, bool is_resume,
                                   cairn_error *error)
{
    cairn_status status = cairn_direct_open(record, directory, false, error);

    if (status != CAIRN_OK || !is_choice_open(record, directory, is_new)) {
        return status;
    }
    const bool is_device = !is_resume && (cairn_given_fd(fd) < 0 || cairn_direct_is_device(fd));
    const bool is_direct = is_device || can_give(fd);

    (void)unlink(record->path);
    cairn_direct_close(record);
    status = cairn_direct_open(record, directory, is_direct, error);
    if (status != CAIRN_OK || !is_direct) {
        return status;
    }
    if (is_device) {
        return cairn_direct_add(record, (cairn_direct_event){.kind = CAIRN_DIRECT_DEVICE}, error);
    }
    return give_file(record, directory, fd, error);
}

/* ---------------------------------------------------------------- the takeover */

/* The place up to which the file is recorded as shown. */
static uint64_t shown_end(const cairn_destination *d)
{
    return d->direct->file.base + d->readers[0].shown.bytes;
}

/* Records the file as shown up to the place `end`. `cairn tail` has the first `known` bytes. */
static cairn_status add_pieces(cairn_destination *d, int file, uint64_t end, uint64_t known, cairn_error *error)
{
    cairn_output_position *const shown = &d->readers[0].shown;
    char *const text = malloc(PIECE_BYTES);
    ssize_t got = text != NULL ? 0 : -1;

    for (uint64_t place = shown_end(d); text != NULL && place < end; place = shown_end(d)) {
        got = cairn_direct_read(d->direct, file, text, end - place < PIECE_BYTES ? end - place : PIECE_BYTES, place);
        if (got <= 0) {
            break;
        }
        const uint64_t offset = cairn_direct_locate(d->direct, place).offset;
        cairn_output_piece piece = {.from = *shown, .text = cairn_output_extent_of(offset, text, (size_t)got)};

        cairn_output_advance(shown, text, (size_t)got);
        piece.to = *shown;
        cairn_piece_list_put(&d->pieces, d->pieces.count, &piece, 1);
        if (shown->bytes > known) {
            cairn_output_copy_add(&d->console->copy, text + (known - piece.from.bytes), shown->bytes - known);
            known = shown->bytes;
        }
    }
    free(text);
    if (got < 0) {
        return cairn_fail_errno(error, errno, d->name, "read");
    }
    return cairn_destination_sync_file(file, d->name, error);
}

/* Copies the whole file to RUNDIR_UNCLAIMED, which Cairn never prunes. */
static cairn_status keep_file(const cairn_destination *d, int file, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES] = "";
    char parent[CAIRN_PATH_BYTES];
    char kept[CAIRN_PATH_BYTES];
    cairn_error cause;

    CAIRN_ASSERT(d->console->copy.dir != NULL);
    (void)cairn_proc_fd_path(file, path);
    (void)cairn_rundir_path(parent, d->console->copy.dir, RUNDIR_UNCLAIMED, NULL);
    (void)cairn_path_format(kept, NULL, "%s/%" PRIu64 "-%.200s", parent, cairn_wall_ns(), cairn_path_base(path));
    if (cairn_make_directories(parent, &cause) != CAIRN_OK || cairn_file_copy(path, kept, &cause) != CAIRN_OK ||
        cairn_sync_directory(parent, &cause) != CAIRN_OK) {
        (void)unlink(kept);
        return cairn_fail(error, CAIRN_E_FULL,
                          "%.200s. The file of %s may have text that is not the job's, and cannot be kept in %.150s, "
                          "so it stays as it is",
                          cause.text, d->name, parent);
    }
    if (cairn_output_fds_are_one(file, d->console->err)) { /* the correction must not remove the warning */
        (void)lseek(d->console->err, 0, SEEK_END);
    }
    cairn_console_print(d->console, CAIRN_WARNING,
                        "the program has rewritten parts of %s, so a rollback removes anybody else's text from it; the "
                        "file as it was found is kept in %s",
                        path, kept);
    return CAIRN_OK;
}

/* The pieces of a patched file no longer hold, so all of it is recorded again. `file` may be -1. */
static cairn_status record_patched(cairn_destination *d, int file, uint64_t end, bool is_doubted, cairn_error *error)
{
    cairn_output_reader *const reader = &d->readers[0];
    const uint64_t known = reader->shown.bytes;
    const bool has_text = file >= 0 && end > d->direct->file.base;

    if (has_text && is_doubted && keep_file(d, file, error) != CAIRN_OK) {
        return error->status;
    }
    d->agreed[0] = reader->read = reader->shown = (cairn_output_position){0};
    cairn_piece_list_cut(&d->pieces, 0);
    return has_text ? add_pieces(d, file, end, known, error) : CAIRN_OK;
}

/* Whether a file that has only grown can be continued. Something may have emptied or replaced it. */
static bool has_recorded_text(cairn_destination *d, int file)
{
    return file >= 0 && (d->pieces.count == 0 || cairn_evidence_has_last_piece(d, file));
}

/* The launch has just ended. If others have written to the file, the companion has noticed that. */
static cairn_status record_in_time(cairn_destination *d, int file, cairn_error *error)
{
    const cairn_direct *const record = d->direct;
    cairn_output_reader *const reader = &d->readers[0];
    const bool has_ended = record->has[CAIRN_DIRECT_ENDED];
    const bool is_patched = record->has[CAIRN_DIRECT_PATCHED];
    /* A run whose program has ended is usually over, and then needs no copy and no warning. */
    const bool needs_copy = record->has[CAIRN_DIRECT_MIXED] && is_patched && !has_ended;
    const uint64_t end = has_ended ? record->end.size : cairn_direct_place_of(record, cairn_output_fd_size(file));
    cairn_status status = CAIRN_OK;

    if (is_patched) {
        status = record_patched(d, file, end, needs_copy, error);
    } else if (has_recorded_text(d, file)) {
        status = add_pieces(d, file, end, reader->shown.bytes, error);
    }
    if (record->has[CAIRN_DIRECT_MIXED] && !needs_copy) {
        reader->flags |= CAIRN_READER_IS_MIXED;
    }
    if (has_ended && shown_end(d) == end) {
        reader->read = reader->shown;
    }
    if (d->has_errors) {
        d->console->err_mid_line = reader->shown.column > 0;
    }
    d->was_taken_over = true;
    return status;
}

/* Sets *unproved_end to the place of the file's end, if the text before that is not recorded. */
static cairn_status record_late(cairn_destination *d, int file, uint64_t *unproved_end, cairn_error *error)
{
    const uint64_t end = cairn_evidence_find_end(d, file);

    if (d->direct->has[CAIRN_DIRECT_PATCHED]) {
        return record_patched(d, file, end, true, error);
    }
    if (d->direct->has[CAIRN_DIRECT_MIXED]) {
        d->readers[0].flags |= CAIRN_READER_IS_MIXED;
    }
    if (!has_recorded_text(d, file)) {
        return CAIRN_OK;
    }
    const cairn_match match = cairn_evidence_compare(d, file, end, true);
    const bool is_all_own = !match.differs && cairn_evidence_is_last_write_at(d, file, end);
    const uint64_t proved = is_all_own ? end : match.proved;

    *unproved_end = proved < end ? end : 0;
    return add_pieces(d, file, proved, d->readers[0].shown.bytes, error);
}

/* The file is newer than the copy, so nothing more is shown until the program has rolled back. */
static cairn_status complete(cairn_destination *d, uint64_t unproved_end, cairn_error *error)
{
    cairn_output_rollback newest = {0};

    if (cairn_output_read_rollback(d->directory, 0, &newest, error) != CAIRN_OK) {
        return error->status;
    }
    d->readers[0].epoch = newest.epoch;
    d->readers[0].flags |= CAIRN_READER_IS_VOID;
    cairn_destination_note_size(d);
    if (cairn_destination_settle(d, error) != CAIRN_OK) {
        return error->status;
    }
    if (d->record_failure.status != CAIRN_OK) {
        return cairn_fail(error, d->record_failure.status, "%s", d->record_failure.text);
    }
    return cairn_direct_add(d->direct, (cairn_direct_event){CAIRN_DIRECT_TAKEN_OVER, .unproved_end = unproved_end},
                            error);
}

bool cairn_takeover_is_due(const cairn_destination *d)
{
    if (!cairn_destination_is_direct(d)) {
        return false;
    }
    return cairn_direct_refresh(d->direct, NULL) != CAIRN_OK || d->direct->has[CAIRN_DIRECT_STARTED];
}

cairn_status cairn_takeover(cairn_destination *d, bool is_late, cairn_error *error)
{
    uint64_t unproved_end = 0;

    CAIRN_ASSERT(d->count == 1);
    if (cairn_direct_refresh(d->direct, error) != CAIRN_OK || cairn_destination_wait(d, error) != CAIRN_OK) {
        return error->status;
    }
    int file = is_late ? cairn_evidence_open_file(d) : cairn_output_fd_reopen(d->fd);
    const cairn_status status = is_late ? record_late(d, file, &unproved_end, error) : record_in_time(d, file, error);

    cairn_close(&file);
    if (status != CAIRN_OK) {
        return status;
    }
    return complete(d, unproved_end, error);
}

/* ---------------------------------------------------------------- later launches */

/* Whether the destination has unproved text, and that directly follows what has been shown. */
static bool is_at_unproved(cairn_destination *d)
{
    const uint64_t end = d->direct->unproved_end;
    cairn_output_piece last;

    if (shown_end(d) >= end || end > cairn_direct_place_of(d->direct, d->first_size)) {
        return false;
    }
    if (d->pieces.count == 0) {
        return cairn_evidence_is_programs_file(d, d->fd);
    }
    return cairn_piece_list_get(&d->pieces, d->pieces.count - 1, &last) &&
           cairn_direct_place_of(d->direct, last.text.offset + last.text.bytes) == shown_end(d);
}

bool cairn_takeover_prove(cairn_destination *d, bool has_ended)
{
    if (d->direct == NULL || !d->is_file || d->text.bytes > 0 || !is_at_unproved(d)) {
        return true;
    }
    const uint64_t end = d->direct->unproved_end;
    int file = cairn_output_fd_reopen(d->fd);
    const cairn_match match = cairn_evidence_compare(d, file, end, has_ended);
    const bool may_match_more = match.end < end && !match.differs && !has_ended;

    if (match.proved > shown_end(d) &&
        add_pieces(d, file, match.proved, d->readers[0].shown.bytes, &d->failure) == CAIRN_OK) {
        (void)lseek(d->fd, 0, SEEK_END);
        (void)cairn_destination_settle(d, NULL);
    }
    cairn_close(&file);
    if (may_match_more) {
        return match.proved == match.end;
    }
    if (match.end < end) {
        cairn_console_print(d->console, CAIRN_WARNING,
                            "the file of %s keeps text from byte %" PRIu64 " on that the resumed job has not printed",
                            d->name, cairn_direct_locate(d->direct, match.proved).offset);
    }
    (void)cairn_direct_add(d->direct, (cairn_direct_event){CAIRN_DIRECT_TAKEN_OVER, .unproved_end = 0},
                           &d->record_failure);
    return true;
}

void cairn_takeover_continue(cairn_destination *d)
{
    if (!d->was_taken_over) {
        return;
    }
    const uint64_t base = d->direct->file.base;

    d->was_taken_over = false;
    if (cairn_output_fd_size(d->fd) < base && ftruncate(d->fd, (off_t)base) == 0) {
        cairn_destination_note_size(d);
    }
    (void)lseek(d->fd, 0, SEEK_END);
}

void cairn_takeover_end(cairn_destination *d)
{
    cairn_direct *const record = d->direct;
    const bool is_taken_over = record != NULL && record->has[CAIRN_DIRECT_TAKEN_OVER] && d->is_file;

    if (!is_taken_over || cairn_destination_wait(d, NULL) != CAIRN_OK ||
        cairn_direct_refresh(record, NULL) != CAIRN_OK || !record->has[CAIRN_DIRECT_ENDED]) {
        return;
    }
    const bool cuts_preceding_text = record->end.size < record->file.base &&
                                     cairn_output_fd_size(d->fd) == record->file.base &&
                                     cairn_evidence_is_programs_file(d, d->fd);

    if (cuts_preceding_text && ftruncate(d->fd, (off_t)record->end.size) == 0) {
        (void)lseek(d->fd, 0, SEEK_END);
    }
    (void)lseek(d->fd, (off_t)(record->end.position - record->end.size), SEEK_CUR);
}
