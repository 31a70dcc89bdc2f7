/* A killed job's file is usually longer than its copy in DIR, and the difference may be the
 * program's last lines, or text that somebody has appended. Two things prove that text is the
 * program's: the copy has the same bytes, or the file still ends where the program's last write has
 * left it, which RUNDIR_PROGRESS tells. The text is another's if that record is up to date, and shows
 * that the copy lacks nothing. */
#include "command/supervisor/output/evidence.h"

#include "command/supervisor/output/neighbours.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/host.h"
#include "foundation/rundir/paths.h"

#include <fcntl.h>
#include <sys/stat.h>

#define COMPARED_BYTES 16384
#define MESSAGES_BYTES 4096

static int open_entry(const cairn_destination *d, cairn_rundir_entry entry)
{
    char path[CAIRN_PATH_BYTES];

    (void)cairn_rundir_child(path, d->directory, entry, 0, NULL);
    return open(path, O_RDONLY | O_CLOEXEC);
}

/* ---------------------------------------------------------------- the file */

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

/* ---------------------------------------------------------------- its text */

/* Advances *place while the file agrees with the copy. Returns false if it comes to a difference. A
 * block that was lost with its host reads as zeros, and is nobody else's text. */
static bool follow_copy(const cairn_destination *d, int file, uint64_t end, uint64_t *place)
{
    char found[COMPARED_BYTES];
    char copied[COMPARED_BYTES];
    int copy = open_entry(d, RUNDIR_RANK_OUTPUT);
    ssize_t had = 0;
    ssize_t same = 0;

    do {
        const size_t wanted = end - *place < sizeof found ? end - *place : sizeof found;
        const ssize_t got = cairn_direct_read(d->direct, file, found, wanted, *place);

        had = got > 0 ? cairn_pread_all(copy, copied, (size_t)got, *place - d->direct->file.base) : 0;
        same = 0;
        while (same < had && (found[same] == copied[same] || found[same] == '\0')) {
            same++;
        }
        *place += (uint64_t)same;
    } while (same > 0 && same == had);
    cairn_close(&copy);
    return same >= had;
}

/* The record of the progress may be out of date, so it proves nothing about a file of any other size.
 * It is up to date if its host has not crashed. */
cairn_finding cairn_evidence_examine(const cairn_destination *d, int file, uint64_t end)
{
    const uint64_t first = d->direct->file.base + d->readers[0].shown.bytes;
    cairn_finding found = {.proved = first};
    cairn_direct_progress progress;
    struct stat about;

    if (end <= first || !follow_copy(d, file, end, &found.proved)) {
        return (cairn_finding){.proved = first};
    }
    int fd = open_entry(d, RUNDIR_PROGRESS);

    if (cairn_read_at(fd, &progress, sizeof progress, 0, "", NULL) == CAIRN_OK && fstat(file, &about) == 0 &&
        about.st_ino == d->direct->start.inode) {
        found.proved = end == progress.from || end == progress.to ? end : found.proved;
        found.is_anothers = progress.host == cairn_place_host() && progress.to == found.proved;
    }
    cairn_close(&fd);
    return found;
}

/* ---------------------------------------------------------------- the copy */

/* The program has written at least so many bytes. */
static uint64_t count_written(const cairn_destination *d)
{
    cairn_direct_progress progress = {0};
    int fd = open_entry(d, RUNDIR_PROGRESS);

    (void)cairn_read_at(fd, &progress, sizeof progress, 0, "", NULL);
    cairn_close(&fd);
    return progress.to > d->direct->file.base ? progress.to - d->direct->file.base : 0;
}

bool cairn_evidence_is_silent(const cairn_destination *d)
{
    return count_written(d) == 0 && !d->direct->has[CAIRN_DIRECT_PATCHED];
}

/* What was lost before it was copied reads as zeros, or is missing at the end. */
bool cairn_evidence_measure_copy(const cairn_destination *d, cairn_output_position *end)
{
    char chunk[COMPARED_BYTES];
    int copy = open_entry(d, RUNDIR_RANK_OUTPUT);
    ssize_t got = 0;

    while ((got = cairn_pread_all(copy, chunk, sizeof chunk, end->bytes)) > 0 &&
           memchr(chunk, '\0', (size_t)got) == NULL) {
        cairn_output_advance(end, chunk, (size_t)got);
    }
    cairn_close(&copy);
    return got == 0 && end->bytes >= count_written(d) && !d->direct->has[CAIRN_DIRECT_MIXED] &&
           !d->direct->has[CAIRN_DIRECT_PATCHED];
}
