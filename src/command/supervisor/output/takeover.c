#include "command/supervisor/output/takeover.h"

#include "command/supervisor/output/neighbours.h"
#include "foundation/os/dir.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/given.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/spool.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <sys/stat.h>
#include <unistd.h>

#define PIECE_BYTES        ((size_t)1 << 20)
#define COMPARED_BYTES     16384
#define MESSAGES_BYTES     4096
#define DOUBTFUL_BYTES_MAX ((size_t)64 << 20) /* the last ones are kept */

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

static bool has_entry(const char *directory, cairn_rundir_entry entry)
{
    char path[CAIRN_PATH_BYTES];

    return cairn_rundir_child(path, directory, entry, 0, NULL) == CAIRN_OK && access(path, F_OK) == 0;
}

/* Cairn must read the file to copy it, and could not tell the program's bytes from another job's. */
static bool can_give(int fd)
{
    int file = cairn_output_fd_is_file(fd) && !cairn_output_fd_appends(fd) ? cairn_output_fd_reopen(fd) : -1;
    const bool is_readable = file >= 0;

    cairn_close(&file);
    return is_readable && !cairn_neighbours_print_to(fd);
}

cairn_status cairn_takeover_choose(cairn_direct *record, const char *directory, int fd, bool is_new, bool is_resume,
                                   cairn_error *error)
{
    cairn_status status = cairn_direct_open(record, directory, false, error);
    const bool is_unused = record->fd < 0 ? is_new && !has_entry(directory, RUNDIR_PIECES)
                                          : cairn_direct_is_on(record) && !record->has[CAIRN_DIRECT_STARTED];

    if (status != CAIRN_OK || !is_unused) {
        return status;
    }
    const bool is_device = !is_resume && (cairn_given_fd(fd) < 0 || cairn_direct_is_device(fd));
    const bool is_file = !is_device && can_give(fd);

    (void)unlink(record->path);
    cairn_direct_close(record);
    status = cairn_direct_open(record, directory, is_device || is_file, error);
    if (status != CAIRN_OK || !(is_device || is_file)) {
        return status;
    }
    if (is_device) {
        return cairn_direct_add(record, CAIRN_DIRECT_DEVICE, (cairn_direct_span){0}, error);
    }
    const uint64_t base = cairn_output_fd_offset(fd);
    const uint64_t size = cairn_output_fd_size(fd);

    if (cairn_direct_lock(record) || !cairn_output_fds_are_one(fd, STDERR_FILENO)) {
        status = cairn_direct_add(record, CAIRN_DIRECT_FILE, (cairn_direct_span){base, size > base ? size - base : 0},
                                  error);
        cairn_direct_unlock(record);
    }
    return status == CAIRN_OK ? cairn_sync_directory(directory, error) : status;
}

/* ---------------------------------------------------------------- the takeover */

static uint64_t base_of(const cairn_destination *d)
{
    return d->direct->last[CAIRN_DIRECT_FILE].at;
}

static int open_copy(const cairn_destination *d)
{
    char path[CAIRN_PATH_BYTES];

    (void)cairn_rundir_child(path, d->directory, RUNDIR_RANK_OUTPUT, 0, NULL);
    return open(path, O_RDONLY | O_CLOEXEC);
}

static bool has_last_piece(cairn_destination *d, int file)
{
    cairn_output_piece piece;

    return cairn_piece_list_get(&d->pieces, d->pieces.count - 1, &piece) &&
           cairn_output_extent_is_in(&piece.text, file);
}

/* Opens the file that the program has had, unless it has lost the output that is recorded. */
static int find_file(cairn_destination *d, bool is_late)
{
    char path[CAIRN_PATH_BYTES];
    cairn_output_file_record record;
    int file = d->is_file ? cairn_output_fd_reopen(d->fd) : -1;

    if (is_late && !has_last_piece(d, file)) {
        (void)cairn_rundir_child(path, d->directory, RUNDIR_OUTPUT_FILE, 0, NULL);
        cairn_output_file_recall(path, &record);
        cairn_close(&file);
        file = open(record.path, O_RDONLY | O_NONBLOCK | O_NOCTTY | O_CLOEXEC);
    }
    /* After another `>`, all of the file precedes the position, and is this start's text. */
    const bool is_rewritten = is_late && cairn_output_fds_are_one(file, d->fd) && !cairn_output_fd_appends(d->fd) &&
                              cairn_output_fd_offset(d->fd) == cairn_output_fd_size(file);
    const bool needs_piece = is_rewritten || (d->pieces.count > 0 && !d->direct->has[CAIRN_DIRECT_PATCHED]);

    if (!cairn_output_fd_is_file(file) || (needs_piece && !has_last_piece(d, file))) {
        cairn_close(&file);
    }
    return file;
}

/* The size of the file without the messages that this start has appended to it. */
static uint64_t size_before_start(const cairn_destination *d, int file)
{
    uint64_t size = cairn_output_fd_size(file);
    char tail[MESSAGES_BYTES];

    if (!cairn_output_fds_are_one(file, d->console->err) || cairn_output_fd_offset(d->console->err) != size) {
        return size;
    }
    size -= size >= d->console->err_bytes ? d->console->err_bytes : 0;
    const size_t bytes = size < sizeof tail ? (size_t)size : sizeof tail;
    const char *const end = tail + (cairn_pread_all(file, tail, bytes, size - bytes) == (ssize_t)bytes ? bytes : 0);

    /* The console has not counted those that preceded it. */
    for (const char *at = tail;
         (at = memmem(at, (size_t)(end - at), CAIRN_NOTIFY_PREFIX, strlen(CAIRN_NOTIFY_PREFIX))) != NULL; at++) {
        if (cairn_neighbours_are_notices(at, (size_t)(end - at))) {
            return size - (uint64_t)(end - at);
        }
    }
    return size;
}

/* No comparison tells a patch from text that somebody has appended, and a correction removes both. */
static cairn_status keep_doubtful(const cairn_destination *d, int file, uint64_t end, cairn_error *error)
{
    int copy = open_copy(d);
    uint64_t place = base_of(d) + cairn_output_fd_size(copy);

    cairn_close(&copy);
    if (place >= end) {
        return CAIRN_OK;
    }
    place = end - place > DOUBTFUL_BYTES_MAX ? end - DOUBTFUL_BYTES_MAX : place;
    const uint64_t offset = cairn_direct_locate(d->direct, place).at;
    const size_t bytes = cairn_direct_locate(d->direct, end - 1).at + 1 - offset;
    char *const text = malloc(bytes);
    char path[CAIRN_PATH_BYTES];
    cairn_status status = text != NULL ? cairn_read_at(file, text, bytes, offset, d->name, error)
                                       : cairn_fail_errno(error, ENOMEM, d->name, "read");

    (void)cairn_rundir_child(path, d->directory, RUNDIR_DOUBTFUL, place - base_of(d), NULL);
    status = status == CAIRN_OK ? cairn_replace_file(path, text, bytes, error) : status;
    free(text);
    return status;
}

/* Adds pieces for the file up to the place `end`. `cairn tail` has the first `known` bytes. */
static cairn_status add_pieces(cairn_destination *d, int file, uint64_t end, uint64_t known, cairn_error *error)
{
    cairn_output_position *const shown = &d->readers[0].shown;
    char *const text = malloc(PIECE_BYTES);
    ssize_t got = text != NULL ? 1 : -1;

    for (uint64_t place = base_of(d) + shown->bytes; got > 0 && place < end; place += (uint64_t)got) {
        got = cairn_direct_read(d->direct, file, text, end - place < PIECE_BYTES ? end - place : PIECE_BYTES, place);
        if (got <= 0) {
            break;
        }
        cairn_output_piece piece = {
            .from = *shown,
            .text = cairn_output_extent_of(cairn_direct_locate(d->direct, place).at, text, (size_t)got)};

        cairn_output_advance(shown, text, (size_t)got);
        piece.to = *shown;
        cairn_piece_list_put(&d->pieces, d->pieces.count, &piece, 1);
        if (shown->bytes > known) {
            cairn_output_copy_add(&d->console->copy, text + (known - piece.from.bytes), shown->bytes - known);
            known = shown->bytes;
        }
    }
    const cairn_status status = got < 0 ? cairn_fail_errno(error, errno, d->name, "read") : CAIRN_OK;

    free(text);
    return status == CAIRN_OK ? cairn_destination_sync_file(file, d->name, error) : status;
}

typedef struct proof {
    uint64_t end;     /* the place up to which the file has what the copy has */
    uint64_t line;    /* the same without an incomplete line, which may begin like another's */
    bool differs;     /* the copy has another byte at `end` */
    bool has_notices; /* only those of Cairn or the scheduler follow `end` */
} proof;

/* Compares what follows the shown text, up to the place `end`. A block that was lost with its host
 * reads as zeros, and is written again. */
static proof compare_with_copy(const cairn_destination *d, int file, uint64_t end)
{
    const uint64_t first = base_of(d) + d->readers[0].shown.bytes;
    proof p = {.end = first, .line = first};
    char found[COMPARED_BYTES];
    char copied[COMPARED_BYTES];
    int copy = open_copy(d);

    for (bool is_same = true; is_same && p.end < end;) {
        const size_t wanted = end - p.end < sizeof found ? end - p.end : sizeof found;
        const ssize_t got = cairn_direct_read(d->direct, file, found, wanted, p.end);
        const ssize_t had = got > 0 ? cairn_pread_all(copy, copied, (size_t)got, p.end - base_of(d)) : 0;
        size_t same = 0;

        while ((ssize_t)same < had && (found[same] == copied[same] || found[same] == '\0')) {
            p.line = copied[same] == '\n' ? p.end + same + 1 : p.line;
            same++;
        }
        if (same > 0 && memcmp(found, copied, same) != 0) { /* after a failure, the repeat differs */
            (void)cairn_write_at(file, copied, same, cairn_direct_locate(d->direct, p.end).at, d->name, NULL);
        }
        p.end += same;
        p.differs = got <= 0 || (ssize_t)same < had;
        p.has_notices = got > (ssize_t)same + 1 && cairn_neighbours_are_notices(found + same, (size_t)got - same);
        is_same = got > 0 && (ssize_t)same == got;
    }
    p.line = p.end == end || p.has_notices || p.end - p.line >= COMPARED_BYTES ? p.end : p.line;
    cairn_close(&copy);
    return p;
}

/* Sets *unproved to the place of the file's end if others may have appended to it. */
static cairn_status describe_file(cairn_destination *d, bool is_late, uint64_t *unproved, cairn_error *error)
{
    const cairn_direct *const record = d->direct;
    cairn_output_reader *const reader = &d->readers[0];
    const uint64_t known = reader->shown.bytes;
    int file = find_file(d, is_late);

    if (record->has[CAIRN_DIRECT_PATCHED]) {
        d->agreed[0] = reader->read = reader->shown = (cairn_output_position){0};
        cairn_piece_list_cut(&d->pieces, 0);
    }
    if (file < 0) {
        return CAIRN_OK;
    }
    const uint64_t size = is_late ? size_before_start(d, file) : cairn_output_fd_size(file);
    const bool has_ended = record->has[CAIRN_DIRECT_ENDED];
    uint64_t end = has_ended ? record->last[CAIRN_DIRECT_ENDED].bytes : cairn_direct_place_of(record, size);
    cairn_status status = CAIRN_OK;

    if (is_late && !has_ended && record->has[CAIRN_DIRECT_PATCHED]) {
        status = keep_doubtful(d, file, end, error);
    } else if (is_late && !has_ended) {
        const proof p = compare_with_copy(d, file, end);

        *unproved = p.end < end ? end : 0;
        end = p.differs ? p.line : p.end;
    }
    status = status == CAIRN_OK ? add_pieces(d, file, end, known, error) : status;
    if (has_ended && !is_late && base_of(d) + reader->shown.bytes == end) {
        reader->read = reader->shown;
    }
    cairn_close(&file);
    return status;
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
    cairn_output_reader *const reader = &d->readers[0];
    cairn_output_rollback newest = {0};
    cairn_direct_span unproved = {0};
    cairn_status status = cairn_direct_refresh(d->direct, error);

    status = status == CAIRN_OK ? cairn_destination_wait(d, error) : status;
    status = status == CAIRN_OK ? cairn_output_read_rollback(d->directory, 0, &newest, error) : status;
    status = status == CAIRN_OK ? describe_file(d, is_late, &unproved.at, error) : status;
    if (status != CAIRN_OK) {
        return status;
    }
    /* The file is newer than the copy, and stays as it is until the program runs again. */
    d->was_taken_over = !is_late;
    reader->epoch = newest.epoch;
    reader->flags |= CAIRN_READER_IS_VOID | (d->direct->has[CAIRN_DIRECT_MIXED] ? CAIRN_READER_IS_MIXED : 0);
    if (d->has_errors && !is_late) {
        d->console->err_mid_line = reader->shown.column > 0;
    }
    cairn_destination_note_size(d);
    status = cairn_destination_settle(d, error);
    if (status == CAIRN_OK && d->record_failure.status != CAIRN_OK) {
        return cairn_fail(error, d->record_failure.status, "%s", d->record_failure.text);
    }
    return status == CAIRN_OK ? cairn_direct_add(d->direct, CAIRN_DIRECT_TAKEN_OVER, unproved, error) : status;
}

/* Whether this is the program's file, and nothing has been shown behind its unproved text. */
static bool is_at_unproved(cairn_destination *d, uint64_t place)
{
    cairn_output_piece piece;
    struct stat file;

    if (d->pieces.count == 0) {
        return fstat(d->fd, &file) == 0 && file.st_ino == d->direct->last[CAIRN_DIRECT_STARTED].at;
    }
    return cairn_piece_list_get(&d->pieces, d->pieces.count - 1, &piece) &&
           cairn_direct_place_of(d->direct, piece.text.offset + piece.text.bytes) == place;
}

bool cairn_takeover_prove(cairn_destination *d, bool has_ended)
{
    if (d->direct == NULL || !d->is_file || d->text.bytes > 0) {
        return true;
    }
    const uint64_t known = d->readers[0].shown.bytes;
    const uint64_t place = base_of(d) + known;
    const uint64_t end = d->direct->last[CAIRN_DIRECT_TAKEN_OVER].at;

    if (place >= end || end > cairn_direct_place_of(d->direct, d->first_size) || !is_at_unproved(d, place)) {
        return true;
    }
    int file = cairn_output_fd_reopen(d->fd);
    const proof p = compare_with_copy(d, file, end);
    const uint64_t proved = has_ended && !p.differs ? p.end : p.line;

    if (proved > place && add_pieces(d, file, proved, known, &d->failure) == CAIRN_OK) {
        (void)lseek(d->fd, 0, SEEK_END);
        (void)cairn_destination_settle(d, NULL);
    }
    cairn_close(&file);
    if (p.end < end && !p.differs && !has_ended) {
        return proved == p.end;
    }
    if (p.end < end && !p.has_notices) {
        cairn_console_print(d->console, CAIRN_WARNING,
                            "the file of %s keeps text from byte %" PRIu64 " on that the resumed job has not printed",
                            d->name, cairn_direct_locate(d->direct, proved).at);
    }
    (void)cairn_direct_add(d->direct, CAIRN_DIRECT_TAKEN_OVER, (cairn_direct_span){0}, &d->record_failure);
    return true;
}

void cairn_takeover_continue(cairn_destination *d)
{
    if (!d->was_taken_over) {
        return;
    }
    d->was_taken_over = false;
    if (cairn_output_fd_size(d->fd) < base_of(d) && ftruncate(d->fd, (off_t)base_of(d)) == 0) {
        cairn_destination_note_size(d);
    }
    (void)lseek(d->fd, 0, SEEK_END);
}

/* ---------------------------------------------------------------- the end of the run */

static void review_doubtful(const cairn_destination *d, uint64_t offset)
{
    char path[CAIRN_PATH_BYTES];
    char *text = NULL;
    size_t bytes = 0;

    (void)cairn_rundir_child(path, d->directory, RUNDIR_DOUBTFUL, offset, NULL);
    if (cairn_file_read(path, SIZE_MAX, &text, &bytes, NULL) != CAIRN_OK) {
        return;
    }
    const cairn_output_extent extent = cairn_output_extent_of(offset, text, bytes);
    int copy = open_copy(d);

    if (cairn_output_extent_is_in(&extent, copy)) {
        (void)unlink(path);
    } else {
        cairn_console_print(d->console, CAIRN_WARNING,
                            "the last text in the file of %s was taken for the killed job's, but has not come again; "
                            "it is kept in %s",
                            d->name, path);
    }
    cairn_close(&copy);
    free(text);
}

void cairn_takeover_end(cairn_destination *d)
{
    uint64_t *offsets = NULL;
    size_t count = 0;

    if (d->direct == NULL || !d->direct->has[CAIRN_DIRECT_TAKEN_OVER] || cairn_destination_wait(d, NULL) != CAIRN_OK) {
        return;
    }
    (void)cairn_rundir_list(d->directory, RUNDIR_DOUBTFUL, &offsets, &count, NULL);
    while (count-- > 0) {
        review_doubtful(d, offsets[count]);
    }
    free(offsets);
    if (d->is_file && cairn_direct_refresh(d->direct, NULL) == CAIRN_OK && d->direct->has[CAIRN_DIRECT_ENDED]) {
        const cairn_direct_span end = d->direct->last[CAIRN_DIRECT_ENDED];
        struct stat file;

        /* The program may have shortened even the text before its own. */
        if (end.bytes < base_of(d) && fstat(d->fd, &file) == 0 && (uint64_t)file.st_size == base_of(d) &&
            file.st_ino == d->direct->last[CAIRN_DIRECT_STARTED].at && ftruncate(d->fd, (off_t)end.bytes) == 0) {
            (void)lseek(d->fd, 0, SEEK_END);
        }
        (void)lseek(d->fd, (off_t)(end.at - end.bytes), SEEK_CUR);
    }
}
