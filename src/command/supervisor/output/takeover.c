/* A command without a launcher writes its regular file itself, but the rules that keep a file exact
 * assume that the supervisor has written it. So when a launch has ended, the supervisor *takes the
 * file over*: it records the program's text as pieces that it has shown, and changes nothing. The
 * next launch is offered the file (offer.c), or else the ordinary rules continue it.
 *
 * Whatever is recorded may be destroyed. If Cairn itself was killed, the takeover is *late*, and
 * others may have written to the file. It then follows one rule: text is recorded only if it is
 * proved to be the program's (evidence.h), or after a copy of it has been kept. Text that is proved
 * to be another's stays. */
#include "command/supervisor/output/takeover.h"

#include "command/supervisor/output/evidence.h"
#include "command/supervisor/output/neighbours.h"
#include "foundation/base/invariant.h"
#include "foundation/os/dir.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/given.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/spool.h"

#include <errno.h>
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
        return cairn_direct_is_first(record) && !record->has[CAIRN_DIRECT_STARTED];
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

/* Records the file as shown up to the place `end`. */
static cairn_status add_pieces(cairn_destination *d, int file, uint64_t end, cairn_error *error)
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
        cairn_destination_tail(d, piece.from, text, (size_t)got);
    }
    free(text);
    if (got < 0) {
        return cairn_fail_errno(error, errno, d->name, "read");
    }
    return cairn_output_fd_sync(file, d->name, error);
}

/* Keeps only the pieces that end at this place or before. */
static void drop_pieces(cairn_destination *d, uint64_t place)
{
    cairn_output_reader *const reader = &d->readers[0];
    uint64_t count = d->pieces.count;
    cairn_output_piece last;

    while (count > 0 &&
           (!cairn_piece_list_get(&d->pieces, count - 1, &last) || d->direct->file.base + last.to.bytes > place)) {
        count--;
    }
    if (cairn_output_is_before(&d->tailed, &reader->shown)) {
        d->tailed = reader->shown;
    }
    d->agreed[0] = reader->read = reader->shown = count > 0 ? last.to : (cairn_output_position){0};
    cairn_piece_list_cut(&d->pieces, count);
}

static cairn_status keep_text(const cairn_destination *d, int file, uint64_t place, cairn_error *error)
{
    const uint64_t offset = place > 0 ? cairn_direct_locate(d->direct, place).offset : 0;
    char kept[CAIRN_PATH_BYTES];

    CAIRN_ASSERT(d->console->copy.dir != NULL);
    if (cairn_direct_keep(file, offset, d->console->copy.dir, kept, error) != CAIRN_OK) {
        return error->status;
    }
    cairn_console_print(d->console, CAIRN_WARNING, CAIRN_DIRECT_KEPT, d->name, offset, kept);
    return CAIRN_OK;
}

/* The pieces of a patched file no longer hold, so all of it is recorded again. `file` may be -1. */
static cairn_status record_patched(cairn_destination *d, int file, uint64_t end, bool is_doubted, cairn_error *error)
{
    const bool has_text = file >= 0 && end > d->direct->file.base;
    const bool has_front = file >= 0 && end > 0 && d->direct->has[CAIRN_DIRECT_PATCHED_FRONT];

    if ((has_text || has_front) && is_doubted && keep_text(d, file, 0, error) != CAIRN_OK) {
        return error->status;
    }
    drop_pieces(d, 0);
    return has_text ? add_pieces(d, file, end, error) : CAIRN_OK;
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
    const uint64_t end = has_ended ? record->end : cairn_direct_place_of(record, cairn_output_fd_size(file));
    cairn_status status = CAIRN_OK;

    if (is_patched) {
        status = record_patched(d, file, end, needs_copy, error);
    } else if (has_recorded_text(d, file)) {
        status = add_pieces(d, file, end, error);
    }
    if (record->has[CAIRN_DIRECT_MIXED] && !needs_copy) {
        reader->flags |= CAIRN_READER_IS_MIXED;
    }
    if (has_ended && shown_end(d) == end) {
        reader->read = reader->shown;
    }
    return status;
}

static cairn_status record_late(cairn_destination *d, int file, cairn_error *error)
{
    const uint64_t end = cairn_evidence_find_end(d, file);
    const bool is_mixed = d->direct->has[CAIRN_DIRECT_MIXED];

    if (cairn_output_fds_are_one(file, d->console->err)) { /* a warning must overwrite nothing */
        (void)lseek(d->console->err, 0, SEEK_END);
    }
    if (d->direct->has[CAIRN_DIRECT_PATCHED]) {
        return record_patched(d, file, end, true, error);
    }
    if (is_mixed) {
        d->readers[0].flags |= CAIRN_READER_IS_MIXED;
    }
    if (!has_recorded_text(d, file)) {
        return CAIRN_OK;
    }
    const cairn_finding found = cairn_evidence_examine(d, file, end);

    if (found.proved >= end || is_mixed) { /* no line of a mixed file is replaced */
        return add_pieces(d, file, end, error);
    }
    if (found.is_anothers) {
        cairn_console_print(d->console, CAIRN_WARNING,
                            "the file of %s keeps text from byte %" PRIu64 " on that the job has not printed", d->name,
                            cairn_direct_locate(d->direct, found.proved).offset);
        return add_pieces(d, file, found.proved, error);
    }
    if (keep_text(d, file, found.proved, error) != CAIRN_OK) {
        return error->status;
    }
    return add_pieces(d, file, end, error);
}

/* After an offer, the pieces describe the file as it was before its rollback until this is done. */
static void follow_rollback(cairn_destination *d)
{
    if (d->direct->has[CAIRN_DIRECT_SHORTENED] && (d->readers[0].flags & CAIRN_READER_IS_VOID) != 0) {
        drop_pieces(d, d->direct->cut.text);
        d->readers[0].flags = 0;
    }
}

static cairn_status record_file(cairn_destination *d, bool is_late, cairn_error *error)
{
    follow_rollback(d);

    int file = is_late ? cairn_evidence_open_file(d) : cairn_output_fd_reopen(d->fd);
    const cairn_status status = is_late ? record_late(d, file, error) : record_in_time(d, file, error);

    cairn_close(&file);
    d->readers[0].flags |= CAIRN_READER_IS_VOID; /* the file is newer than the copy, until that rolls back */
    return status;
}

/* The launch has not touched the file, but may have rolled the copy back. An empty file gets that. */
static void withdraw_offer(cairn_destination *d)
{
    d->agreed[0] = d->readers[0].read = (cairn_output_position){0};
    if (d->direct->offer.is_empty && !d->direct->has[CAIRN_DIRECT_PATCHED]) {
        d->readers[0].flags &= ~(uint64_t)CAIRN_READER_IS_VOID;
    }
}

static cairn_status store_reader(cairn_destination *d, cairn_error *error)
{
    cairn_output_rollback newest = {0};

    if (cairn_output_read_rollback(d->directory, 0, &newest, error) != CAIRN_OK) {
        return error->status;
    }
    d->readers[0].epoch = newest.epoch;
    if (cairn_destination_settle(d, error) != CAIRN_OK) {
        return error->status;
    }
    if (d->record_failure.status != CAIRN_OK) {
        return cairn_fail(error, d->record_failure.status, "%s", d->record_failure.text);
    }
    return CAIRN_OK;
}

bool cairn_takeover_is_due(const cairn_destination *d)
{
    if (!cairn_destination_is_direct(d)) {
        return false;
    }
    return cairn_direct_refresh(d->direct, NULL) != CAIRN_OK || d->direct->has[CAIRN_DIRECT_STARTED] ||
           d->direct->has[CAIRN_DIRECT_OFFERED];
}

cairn_status cairn_takeover(cairn_destination *d, bool is_late, cairn_error *error)
{
    const bool *const has = d->direct->has;

    CAIRN_ASSERT(d->count == 1);
    if (cairn_direct_refresh(d->direct, error) != CAIRN_OK || cairn_destination_wait(d, error) != CAIRN_OK) {
        return error->status;
    }
    if (!has[CAIRN_DIRECT_STARTED] && !has[CAIRN_DIRECT_SHORTENED]) {
        withdraw_offer(d);
    } else if (record_file(d, is_late, error) != CAIRN_OK) {
        return error->status;
    }
    if (store_reader(d, error) != CAIRN_OK ||
        cairn_direct_add(d->direct, (cairn_direct_event){.kind = CAIRN_DIRECT_TAKEN_OVER}, error) != CAIRN_OK) {
        return error->status;
    }
    if (d->reopened >= 0) {
        (void)lseek(d->fd, lseek(d->reopened, 0, SEEK_CUR), SEEK_SET);
    }
    if (!is_late) {
        const bool has_written = cairn_messages_release(d->messages);

        if (d->has_errors) {
            d->console->err_mid_line = !has_written && d->readers[0].shown.column > 0;
        }
    }
    d->was_taken_over = !is_late;
    cairn_destination_note_size(d);
    return CAIRN_OK;
}

/* The copy may have dropped the piece that the rollback has cut, so that is read from the file. */
bool cairn_takeover_follow(cairn_destination *d)
{
    if (!cairn_destination_is_direct(d) || (d->readers[0].flags & CAIRN_READER_IS_VOID) == 0) {
        return true;
    }
    if (cairn_direct_refresh(d->direct, &d->failure) != CAIRN_OK || !d->direct->has[CAIRN_DIRECT_STARTED]) {
        return false;
    }
    const cairn_output_position start = cairn_output_read_start(d->directory, 0);
    cairn_output_reader *const reader = &d->readers[0];

    follow_rollback(d);
    if (reader->shown.bytes < start.bytes) {
        int file = cairn_output_fd_reopen(d->fd);

        (void)add_pieces(d, file, d->direct->file.base + start.bytes, &d->failure);
        cairn_close(&file);
        reader->read = reader->shown = start;
    }
    return store_reader(d, &d->failure) == CAIRN_OK;
}
