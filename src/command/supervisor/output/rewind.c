#include "command/supervisor/output/rewind.h"

#include "command/supervisor/output/neighbours.h"
#include "foundation/base/array.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/proc.h"
#include "foundation/rundir/paths.h"
#include "foundation/scheduler/scheduler.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#define PLAN_STEPS_MAX  ((size_t)1 << 22) /* beyond them, the ranks' lines come in any order */
#define OTHER_BYTES_MAX ((size_t)64 << 20)

static uint64_t end_of(const cairn_output_piece *piece)
{
    return piece->text.offset + piece->text.bytes;
}

/* Steps of one rank that follow each other are one. Without memory the order is lost, and no more. */
static void add_step(cairn_output_plan *plan, cairn_output_plan_step step)
{
    if (plan->steps != NULL && plan->count > 0 && plan->steps[plan->count - 1].rank == step.rank) {
        plan->steps[plan->count - 1] = step;
    } else if (plan->count < PLAN_STEPS_MAX && CAIRN_RESERVE(plan->steps, plan->capacity, plan->count + 1) &&
               plan->steps != NULL) {
        plan->steps[plan->count++] = step;
    }
}

/* The steps that are left of an earlier plan follow those of the pieces. */
static void plan_from(cairn_destination *d, uint64_t first)
{
    cairn_output_plan plan = {0};
    cairn_output_piece piece;

    for (uint64_t i = first; i < d->pieces.count; i++) {
        if (cairn_piece_list_get(&d->pieces, i, &piece)) {
            add_step(&plan,
                     (cairn_output_plan_step){(uint32_t)piece.rank, cairn_output_lines(&piece.to), piece.to.bytes});
        }
    }
    for (size_t i = d->plan.next; i < d->plan.count; i++) {
        add_step(&plan, d->plan.steps[i]);
    }
    free(d->plan.steps);
    d->plan = plan;
}

/* The readers are stored before the pieces go, so that a crash in between leaves the evidence. */
static cairn_status drop_pieces(cairn_destination *d, uint64_t first, cairn_error *error)
{
    plan_from(d, first);
    const cairn_status status = cairn_destination_settle(d, error);

    cairn_piece_list_cut(&d->pieces, first);
    return status;
}

/* ---------------------------------------------------------------- a resumed run */

/* No snapshot has more of a rank's output than was synced, so the rest will be printed again. */
static bool needs_dropped(const cairn_destination *d)
{
    if (d->is_forced || (cairn_destination_flags(d) & CAIRN_READER_RESTARTS) != 0) {
        return false;
    }
    for (uint32_t rank = 0; rank < d->count; rank++) {
        const cairn_output_position shown = d->was_changed ? (cairn_output_position){0} : d->readers[rank].shown;
        const cairn_output_position start = cairn_output_read_start(d->directory, rank);

        if (cairn_output_is_before(&shown, &start) &&
            (d->was_changed || shown.bytes < cairn_output_read_synced(d->directory, rank).bytes)) {
            return true;
        }
    }
    return false;
}

/* A batch job would lose its allocation for the sake of its log, so it gets a finding instead. A
 * file that cannot be read only seems changed. */
static cairn_status check_changed(const cairn_destination *d, cairn_error *error)
{
    const char *const why =
        d->was_stale ? "has got lines while DIR could not be written" : "was changed since the run printed to it";
    char text[100];

    if (!d->was_changed || d->is_forced || (cairn_destination_flags(d) & CAIRN_READER_RESTARTS) != 0) {
        return CAIRN_OK;
    }
    int fd = cairn_output_fd_reopen(d->fd);
    const bool is_readable = fd >= 0;

    cairn_close(&fd);
    if (!is_readable && !d->was_stale) {
        return CAIRN_OK;
    }
    if (cairn_scheduler_has_job()) {
        (void)snprintf(text, sizeof text, "%s, so it may lack or repeat some lines", why);
        cairn_destination_record_inexact(d, text);
        return CAIRN_OK;
    }
    return cairn_fail(error, CAIRN_E_CORRUPT,
                      "the file of %s %s, so Cairn cannot tell which lines it lacks. Resume with > or into another "
                      "file to get all output, or add --force to append the new lines",
                      d->name, why);
}

/* Takes all readers to the beginning. What has differed in a file still does if `kept` pieces stay. */
static void reset_readers(cairn_destination *d, uint64_t kept)
{
    for (uint32_t rank = 0; rank < d->count; rank++) {
        const uint64_t cleared =
            CAIRN_READER_DIFFERS_IN_PIPE | CAIRN_READER_IS_DATA | (kept == 0 ? CAIRN_READER_DIFFERS : 0);

        d->readers[rank] =
            (cairn_output_reader){.epoch = d->readers[rank].epoch, .flags = d->readers[rank].flags & ~cleared};
        d->agreed[rank] = (cairn_output_position){0};
    }
}

/* Each rank continues after its last piece among the first `kept`. Reading its file from the start
 * then shows whether those pieces still hold. */
static cairn_status keep_pieces(cairn_destination *d, uint64_t kept, cairn_error *error)
{
    cairn_output_piece piece;

    reset_readers(d, kept);
    for (uint64_t i = 0; i < kept; i++) {
        if (cairn_piece_list_get(&d->pieces, i, &piece)) {
            d->readers[piece.rank].shown = piece.to;
        }
    }
    if (needs_dropped(d)) { /* nothing is stored, so the user can still bring the right file */
        return cairn_destination_refuse(d, error);
    }
    d->text.bytes = 0;
    d->begins_anew = kept == 0;
    return drop_pieces(d, kept, error);
}

/* The pieces of an earlier file stay, because a later start may append to that file again. An empty
 * piece follows them at once, or they would pass for a batch that was never written. */
cairn_status cairn_rewind_pipe(cairn_destination *d, cairn_error *error)
{
    cairn_output_piece piece;
    uint64_t kept = d->pieces.count;

    while (kept > 0 &&
           (!cairn_piece_list_get(&d->pieces, kept - 1, &piece) || piece.text.offset == CAIRN_PIECE_IN_PIPE)) {
        kept--;
    }
    reset_readers(d, kept);
    if (needs_dropped(d)) {
        return cairn_destination_refuse(d, error);
    }
    d->text.bytes = 0;
    d->begins_anew = true;
    plan_from(d, 0);
    cairn_piece_list_cut(&d->pieces, kept);
    if (kept > 0) {
        cairn_piece_list_put(&d->pieces, kept, &(cairn_output_piece){.text.offset = CAIRN_PIECE_IN_PIPE}, 1);
    }
    return cairn_destination_settle(d, error);
}

typedef struct finding {
    uint64_t kept;    /* pieces up to the last one that begins in the file */
    bool is_intact;   /* the file has that one */
    bool lacks_later; /* others have followed it, apart from those of the unfinished batch */
} finding;

/* A file that has only this start's messages was emptied, as a batch system does with a log. */
static finding examine(cairn_destination *d)
{
    const uint64_t all_bytes = cairn_output_fd_size(d->fd);
    const uint64_t size = all_bytes == cairn_destination_console_bytes(d) ? 0 : all_bytes;
    finding found = {.kept = d->pieces.count};
    cairn_output_piece piece;

    for (; found.kept > 0; found.kept--) {
        if (!cairn_piece_list_get(&d->pieces, found.kept - 1, &piece) ||
            (d->text.bytes > 0 && piece.text.offset != CAIRN_PIECE_IN_PIPE && end_of(&piece) > d->log.offset)) {
            continue;
        }
        if (piece.text.offset < size) {
            int fd = cairn_output_fd_reopen(d->fd);

            found.is_intact = cairn_output_extent_is_in(&piece.text, fd);
            cairn_close(&fd);
            break;
        }
        found.lacks_later = true;
    }
    return found;
}

static bool is_appended_to(const cairn_destination *d)
{
    return cairn_output_fd_appends(d->fd) && cairn_output_fd_size(d->fd) > 0;
}

/* The file is the one that the run last printed to, or nothing tells which that was. */
static cairn_status continue_file(cairn_destination *d, finding found, bool is_optional, cairn_error *error)
{
    const bool has_all = !found.lacks_later && (found.is_intact || is_appended_to(d)) &&
                         (cairn_destination_flags(d) & CAIRN_READER_DIFFERS_IN_PIPE) == 0;

    d->was_changed = is_appended_to(d) && (d->was_stale || (found.kept > 0 && !found.is_intact));
    if (d->was_changed && needs_dropped(d)) {
        return cairn_destination_refuse(d, error);
    }
    if (d->was_changed && is_optional) {
        return CAIRN_E_MISMATCH;
    }
    if (check_changed(d, error) != CAIRN_OK) {
        return CAIRN_E_CORRUPT;
    }
    if (found.is_intact) {
        (void)lseek(d->fd, 0, SEEK_END);
    }
    if (has_all || d->was_changed || (cairn_destination_is_unused(d) && d->text.bytes == 0)) {
        return cairn_destination_complete_batch(d, error);
    }
    return keep_pieces(d, found.is_intact ? found.kept : 0, error);
}

/* The run may have printed to this file before it went to the one that it now leaves. */
static cairn_status change_file(cairn_destination *d, const char *left, const char *taken, cairn_error *error)
{
    plan_from(d, 0);
    d->text.bytes = 0;
    cairn_piece_list_exchange(&d->pieces, d->directory, left, taken);

    const finding found = examine(d);

    d->was_changed = is_appended_to(d) && found.kept > 0 && !found.is_intact;
    if (found.is_intact) {
        (void)lseek(d->fd, 0, SEEK_END);
    }
    cairn_status status = check_changed(d, error);

    if (status == CAIRN_OK) {
        status = keep_pieces(d, found.is_intact || d->was_changed ? found.kept : 0, error);
    }
    if (status == CAIRN_E_CORRUPT) {
        const char *const refused = taken;
        const char *const earlier = left;

        cairn_piece_list_exchange(&d->pieces, d->directory, refused, earlier);
    }
    return status;
}

cairn_status cairn_rewind_begin(cairn_destination *d, bool is_optional, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    char own[CAIRN_PATH_BYTES];
    cairn_output_file_record record;

    if (d->only_grows) {
        return cairn_destination_complete_batch(d, error);
    }
    (void)cairn_rundir_child(path, d->directory, RUNDIR_OUTPUT_FILE, 0, NULL);
    cairn_output_file_recall(path, &record);

    const bool is_recorded = cairn_output_file_is_recorded(&record, d->fd);
    const finding found = examine(d);
    const char *const name = cairn_output_file_name(d->fd, own);
    const bool is_renamed = found.is_intact && !cairn_piece_list_is_aside(d->directory, name);
    const cairn_status status = is_recorded || record.path[0] == '\0' || is_renamed
                                    ? continue_file(d, found, is_optional, error)
                                    : change_file(d, record.path, name, error);

    if (status == CAIRN_OK && (!is_recorded || record.is_of_other_place || record.pipe != 0)) {
        cairn_output_file_remember(path, d->fd, (cairn_output_extent){0});
    }
    return status;
}

cairn_status cairn_rewind_to(cairn_destination *d, uint64_t offset, cairn_error *error)
{
    cairn_output_piece piece = {0};
    cairn_output_rollback newest;
    char path[CAIRN_PATH_BYTES];

    if (cairn_destination_settle(d, error) != CAIRN_OK) {
        return error->status;
    }
    cairn_sums_close(&d->sums);
    if (cairn_proc_fd_path(d->fd, path) && cairn_sums_remove(path, error) != CAIRN_OK) {
        return error->status;
    }
    uint64_t kept = d->pieces.count;

    while (kept > 0 && (!cairn_piece_list_get(&d->pieces, kept - 1, &piece) || piece.text.offset >= offset)) {
        kept--;
    }
    const uint64_t size = kept > 0 && end_of(&piece) > offset ? end_of(&piece) : offset;

    for (uint32_t rank = 0; rank < d->count; rank++) {
        if (cairn_output_read_rollback(d->directory, rank, &newest, error) != CAIRN_OK) {
            return error->status;
        }
        d->readers[rank].epoch = newest.epoch;
        d->readers[rank].flags |= CAIRN_READER_IS_VOID;
    }
    if (size < cairn_output_fd_size(d->fd) && ftruncate(d->fd, (off_t)size) != 0) {
        return cairn_fail_errno(error, errno, d->name, "shorten");
    }
    (void)lseek(d->fd, 0, SEEK_END);
    cairn_destination_note_size(d);
    if (keep_pieces(d, kept, error) != CAIRN_OK) {
        return error->status;
    }
    return cairn_output_fd_sync(d->fd, d->name, error);
}

/* ---------------------------------------------------------------- a repeat that differs */

/* Finds the piece that has the first byte of the rank's that may be wrong. False: the pieces from
 * there on do not account for all that was shown since. `ends` has room for a position per rank. */
static bool find_suspect(cairn_destination *d, uint32_t rank, cairn_output_position *ends, uint64_t *index)
{
    cairn_output_piece piece;

    for (uint32_t i = 0; i < d->count; i++) {
        ends[i] = d->readers[i].shown;
    }
    for (*index = d->pieces.count; ends[rank].bytes > d->agreed[rank].bytes; --*index) {
        if (*index == 0 || !cairn_piece_list_get(&d->pieces, *index - 1, &piece) ||
            !cairn_output_is_same(&piece.to, &ends[piece.rank]) || !cairn_output_has_hash(&piece.from)) {
            return false;
        }
        ends[piece.rank] = piece.from;
    }
    return true;
}

static uint64_t find_wrong(cairn_destination *d, uint32_t rank, uint64_t index)
{
    cairn_output_piece piece;

    for (; index < d->pieces.count && cairn_piece_list_get(&d->pieces, index, &piece); index++) {
        if (piece.rank == rank && !(cairn_output_measure(d->directory, rank, piece.to.bytes, &piece.from) &&
                                    cairn_output_is_same(&piece.from, &piece.to))) {
            break;
        }
    }
    return index;
}

/* Whether the ranks' files have dropped none of the pieces from `first` on. */
static bool can_show_again(cairn_destination *d, uint64_t first)
{
    bool *const is_checked = calloc(d->count, sizeof *is_checked);
    bool can = is_checked != NULL;
    cairn_output_piece piece;

    for (uint64_t i = first; can && i < d->pieces.count; i++) {
        if (cairn_piece_list_get(&d->pieces, i, &piece) && !is_checked[piece.rank]) {
            is_checked[piece.rank] = true;
            can = cairn_output_read_start(d->directory, (uint32_t)piece.rank).bytes <= piece.from.bytes;
        }
    }
    free(is_checked);
    return can;
}

/* What was there before this supervisor began may be another job's, which must not move. */
static bool read_other(const cairn_destination *d, int fd, uint64_t from, uint64_t to, cairn_pack *other)
{
    if (to <= from || to - from > OTHER_BYTES_MAX - other->bytes) {
        return to == from;
    }
    uint8_t *const room = cairn_pack_extend(other, (size_t)(to - from));

    if (room == NULL || cairn_read_at(fd, room, (size_t)(to - from), from, "", NULL) != CAIRN_OK) {
        return false;
    }
    return from >= d->first_size ||
           (!(d->is_shared && cairn_scheduler_getenv(SCHEDULER_ARRAY_TASK) != NULL) &&
            cairn_neighbours_are_notices((char *)room, (size_t)((to < d->first_size ? to : d->first_size) - from)));
}

/* Proves that the file has the pieces from `first` on, and collects what else it has from there to
 * its end. *start is the offset of the first. */
static bool prove(cairn_destination *d, int fd, uint64_t first, uint64_t *start, cairn_pack *other)
{
    uint64_t end = 0;
    cairn_output_piece piece;

    for (uint64_t i = first; i < d->pieces.count; i++) {
        if (!cairn_piece_list_get(&d->pieces, i, &piece) || !cairn_output_extent_is_in(&piece.text, fd)) {
            return false;
        }
        if (i == first) {
            *start = end = piece.text.offset;
        }
        if (!read_other(d, fd, end, piece.text.offset, other)) {
            return false;
        }
        end = end_of(&piece);
    }
    return read_other(d, fd, end, cairn_destination_expected_size(d), other);
}

static bool has_no_other_writer(const cairn_destination *d)
{
    return cairn_output_fd_size(d->fd) == cairn_destination_expected_size(d);
}

/* With O_APPEND, pwrite(2) appends. The file cannot be opened again while others are excluded. */
static bool overwrite(const cairn_destination *d, uint64_t start, const cairn_pack *text)
{
    const int flags = fcntl(d->fd, F_GETFL);
    const bool is_written = fcntl(d->fd, F_SETFL, flags & ~O_APPEND) == 0 &&
                            cairn_write_at(d->fd, text->data, text->bytes, start, d->name, NULL) == CAIRN_OK;

    (void)fcntl(d->fd, F_SETFL, flags);
    return is_written;
}

/* No system call shortens a file only if it has not grown, so others are excluded from the last
 * check on. The other text is in its new place before the old one goes. */
static bool shorten(cairn_destination *d, uint64_t start, const cairn_pack *other)
{
    const off_t size = (off_t)(start + other->bytes);

    if (!cairn_neighbours_exclude(d->fd)) {
        return false;
    }
    const bool is_shortened =
        has_no_other_writer(d) && (other->bytes == 0 || overwrite(d, start, other)) && ftruncate(d->fd, size) == 0;

    if (is_shortened) {
        (void)lseek(d->fd, size, SEEK_SET);
        cairn_destination_note_size(d);
        d->first_size = start < d->first_size ? start : d->first_size;
    }
    cairn_appenders_admit(d->fd);

    const int failure = is_shortened ? cairn_sync_descriptor(d->fd) : 0;
    if (failure != 0) {
        (void)cairn_fail_errno(&d->failure, failure, d->name, "sync");
    }
    return is_shortened;
}

/* A reader's position must be one of the rank's present file, and only `agreed` is known to be. */
static void go_back(cairn_destination *d, uint64_t first)
{
    cairn_output_piece piece;

    for (uint64_t i = d->pieces.count; i-- > first;) {
        if (cairn_piece_list_get(&d->pieces, i, &piece)) {
            cairn_output_position *const agreed = &d->agreed[piece.rank];

            *agreed = piece.from.bytes <= agreed->bytes ? piece.from : *agreed;
            d->readers[piece.rank].shown = piece.from;
            d->readers[piece.rank].read = *agreed;
        }
    }
}

cairn_rewind_result cairn_rewind_correct(cairn_destination *d, uint32_t rank)
{
    if (!d->is_file || d->only_grows || d->has_damaged_source ||
        (cairn_destination_flags(d) & CAIRN_READER_DIFFERS) != 0 || cairn_destination_flush(d, NULL) != CAIRN_OK ||
        cairn_destination_wait(d, NULL) != CAIRN_OK) {
        return CAIRN_REWIND_REFUSED;
    }
    cairn_output_position *const ends = calloc(d->count, sizeof *ends);
    uint64_t first = 0;
    const bool is_known = ends != NULL && find_suspect(d, rank, ends, &first);

    free(ends);
    first = is_known ? find_wrong(d, rank, first) : first;
    if (!is_known || first == d->pieces.count) {
        return is_known ? CAIRN_REWIND_NEEDLESS : CAIRN_REWIND_REFUSED;
    }
    (void)cairn_destination_settle(d, NULL); /* no batch is left that a resumed run would look for */
    int fd = cairn_output_fd_reopen(d->fd);
    cairn_pack other = {0};
    uint64_t start = 0;
    const bool is_proven = has_no_other_writer(d) && prove(d, fd, first, &start, &other);

    cairn_close(&fd);
    const bool is_shortened = is_proven && can_show_again(d, first) && shorten(d, start, &other);

    free(other.data);
    if (!is_shortened) {
        return CAIRN_REWIND_REFUSED;
    }
    go_back(d, first);
    (void)drop_pieces(d, first, NULL);
    return CAIRN_REWIND_DONE;
}
