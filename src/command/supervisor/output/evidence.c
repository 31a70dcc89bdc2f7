/* A killed job's file is usually longer than its copy in DIR, and the difference may be the
 * program's last lines, or text that somebody has appended. Two things prove that text is the
 * program's: the copy has the same bytes, or the file still ends where the program's last write has
 * left it, which RUNDIR_PROGRESS tells. */
#include "command/supervisor/output/evidence.h"

#include "command/supervisor/output/neighbours.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/rundir/paths.h"

#include <fcntl.h>
#include <sys/stat.h>

#define COMPARED_BYTES 16384 /* so many equal bytes are a proof even within a line */
#define MESSAGES_BYTES 4096

static int open_entry(const cairn_destination *d, cairn_rundir_entry entry)
{
    char path[CAIRN_PATH_BYTES];

    (void)cairn_rundir_child(path, d->directory, entry, 0, NULL);
    return open(path, O_RDONLY | O_CLOEXEC);
}

/* ---------------------------------------------------------------- the file */

bool cairn_evidence_is_programs_file(const cairn_destination *d, int fd)
{
    struct stat about;

    return fstat(fd, &about) == 0 && S_ISREG(about.st_mode) && about.st_ino == d->direct->start.inode;
}

bool cairn_evidence_has_last_piece(cairn_destination *d, int file)
{
    cairn_output_piece piece;

    return cairn_piece_list_get(&d->pieces, d->pieces.count - 1, &piece) &&
           cairn_output_extent_is_in(&piece.text, file);
}

/* After another `>`, all of the file precedes the position, and is this command line's text. */
static bool is_made_anew(const cairn_destination *d, int file)
{
    return cairn_output_fds_are_one(file, d->fd) && !cairn_output_fd_appends(d->fd) &&
           cairn_output_fd_offset(d->fd) == cairn_output_fd_size(file);
}

int cairn_evidence_open_file(cairn_destination *d)
{
    char path[CAIRN_PATH_BYTES];
    cairn_output_file_record record;
    int file = d->is_file ? cairn_output_fd_reopen(d->fd) : -1;

    if (cairn_evidence_has_last_piece(d, file)) {
        return file;
    }
    cairn_close(&file);
    (void)cairn_rundir_child(path, d->directory, RUNDIR_OUTPUT_FILE, 0, NULL);
    cairn_output_file_recall(path, &record);
    file = open(record.path, O_RDONLY | O_NONBLOCK | O_NOCTTY | O_CLOEXEC);
    if (!cairn_output_fd_is_file(file) || is_made_anew(d, file)) {
        cairn_close(&file);
    }
    return file;
}

/* ---------------------------------------------------------------- its end */

/* The number of bytes of messages that immediately precede this offset. */
static size_t measure_messages(int file, uint64_t offset)
{
    char tail[MESSAGES_BYTES];
    const size_t bytes = offset < sizeof tail ? (size_t)offset : sizeof tail;
    const size_t prefix_bytes = strlen(CAIRN_NOTIFY_PREFIX);

    if (cairn_read_at(file, tail, bytes, offset - bytes, "", NULL) != CAIRN_OK) {
        return 0;
    }
    for (size_t at = 0; at + prefix_bytes <= bytes; at++) {
        if (memcmp(tail + at, CAIRN_NOTIFY_PREFIX, prefix_bytes) == 0 &&
            cairn_neighbours_are_notices(tail + at, bytes - at)) {
            return bytes - at;
        }
    }
    return 0;
}

/* The console has counted its own messages, which may begin with the time. Earlier ones are known
 * only by their text. */
uint64_t cairn_evidence_find_end(const cairn_destination *d, int file)
{
    const cairn_console *const console = d->console;
    uint64_t size = cairn_output_fd_size(file);
    const bool ends_with_console =
        cairn_output_fds_are_one(file, console->err) && cairn_output_fd_offset(console->err) == size;

    if (ends_with_console && size >= console->err_bytes) {
        size -= console->err_bytes;
    }
    return cairn_direct_place_of(d->direct, size - measure_messages(file, size));
}

/* The record may be out of date, so it proves nothing about a file of any other size. */
bool cairn_evidence_is_last_write_at(const cairn_destination *d, int file, uint64_t place)
{
    cairn_direct_progress progress;
    int fd = open_entry(d, RUNDIR_PROGRESS);
    const bool is_read = cairn_read_at(fd, &progress, sizeof progress, 0, "", NULL) == CAIRN_OK;

    cairn_close(&fd);
    return is_read && cairn_evidence_is_programs_file(d, file) && (place == progress.from || place == progress.to);
}

/* ---------------------------------------------------------------- its text */

/* Advances the match by one block. Returns false if it cannot go further. */
static bool match_block(const cairn_destination *d, int file, int copy, uint64_t end, cairn_match *match)
{
    char found[COMPARED_BYTES];
    char copied[COMPARED_BYTES];
    const uint64_t place = match->end;
    const size_t wanted = end - place < sizeof found ? end - place : sizeof found;
    const ssize_t got = cairn_direct_read(d->direct, file, found, wanted, place);

    if (got <= 0) {
        match->differs = true;
        return false;
    }
    const ssize_t had = cairn_pread_all(copy, copied, (size_t)got, place - d->direct->file.base);
    ssize_t same = 0;

    for (; same < had && (found[same] == copied[same] || found[same] == '\0'); same++) {
        if (copied[same] == '\n') {
            match->proved = place + (uint64_t)same + 1;
        }
    }
    if (same > 0 && memcmp(found, copied, (size_t)same) != 0) { /* after a failure, the repeat differs */
        (void)cairn_write_at(file, copied, (size_t)same, cairn_direct_locate(d->direct, place).offset, d->name, NULL);
    }
    match->end += (uint64_t)same;
    match->differs = same < had;
    return same == got;
}

cairn_match cairn_evidence_compare(const cairn_destination *d, int file, uint64_t end, bool is_copy_complete)
{
    const uint64_t first = d->direct->file.base + d->readers[0].shown.bytes;
    cairn_match match = {.end = first, .proved = first};
    int copy = open_entry(d, RUNDIR_RANK_OUTPUT);

    for (bool goes_on = true; goes_on && match.end < end;) {
        goes_on = match_block(d, file, copy, end, &match);
    }
    cairn_close(&copy);

    const bool has_whole_copy = is_copy_complete && !match.differs;

    if (match.end == end || has_whole_copy || match.end - match.proved >= COMPARED_BYTES) {
        match.proved = match.end;
    }
    return match;
}
