#include "command/supervisor/output/duplicate.h"

#include "foundation/base/fail.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/spool.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#define SMALL_BYTES ((uint64_t)1 << 20) /* such a copy costs next to nothing, and may save a result */

static bool is_large(const cairn_destination *d)
{
    uint64_t bytes = 0;

    for (uint32_t rank = 0; rank < d->count; rank++) {
        bytes += d->readers[rank].shown.bytes;
    }
    return bytes > SMALL_BYTES;
}

/* NFS gives an open file another name when it is removed. */
static bool is_recorded_file(const char *directory, int fd)
{
    char path[CAIRN_PATH_BYTES];
    cairn_output_file_record record;
    struct stat file;

    if (fstat(fd, &file) != 0 || !S_ISREG(file.st_mode) || file.st_nlink == 0) {
        return false;
    }
    (void)cairn_rundir_child(path, directory, RUNDIR_OUTPUT_FILE, 0, NULL);
    cairn_output_file_recall(path, &record);
    return cairn_output_file_is_recorded(&record, fd);
}

static bool ends_at(const cairn_destination *d, uint32_t rank, const cairn_output_position *end)
{
    char path[CAIRN_PATH_BYTES];
    struct stat file = {0};

    (void)cairn_rundir_child(path, d->directory, RUNDIR_RANK_OUTPUT, rank, NULL);
    return (stat(path, &file) == 0 || errno == ENOENT) && (uint64_t)file.st_size == end->bytes &&
           cairn_output_is_same(end, &d->readers[rank].read);
}

/* Whether the file has every piece, and the pieces cover each rank's file. `ends` has a position of
 * zeros for each rank. */
static bool has_all(cairn_destination *d, int file, cairn_output_position *ends)
{
    cairn_output_piece piece;

    for (uint64_t i = 0; i < d->pieces.count; i++) {
        if (!cairn_piece_list_get(&d->pieces, i, &piece) || !cairn_output_is_same(&piece.from, &ends[piece.rank]) ||
            !cairn_output_extent_is_in(&piece.text, file)) {
            return false;
        }
        ends[piece.rank] = piece.to;
    }
    for (uint32_t rank = 0; rank < d->count; rank++) {
        if (!ends_at(d, rank, &ends[rank])) {
            return false;
        }
    }
    return true;
}

bool cairn_duplicate_prove(cairn_destination *d)
{
    if (!is_large(d) || !is_recorded_file(d->directory, d->fd)) {
        return false;
    }
    if (d->was_changed || d->log.may_double || (cairn_destination_flags(d) & CAIRN_READER_DIFFERS) != 0) {
        return false;
    }
    cairn_output_position *const ends = calloc(d->count, sizeof *ends);
    int file = cairn_output_fd_reopen(d->fd);
    const bool is_proven = ends != NULL && cairn_piece_list_fits(&d->pieces, file) && has_all(d, file, ends);

    cairn_close(&file);
    free(ends);
    return is_proven;
}

cairn_status cairn_duplicate_sync_script(const char *directory, bool is_duplicate, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];

    (void)cairn_rundir_child(path, directory, RUNDIR_RANK_OUTPUT, 0, NULL);
    int fd = open(path, O_RDONLY | O_CLOEXEC);

    if (fd < 0) {
        return errno == ENOENT ? CAIRN_OK : cairn_fail_errno(error, errno, path, "open");
    }
    int failure = is_duplicate && sync_file_range(fd, 0, 0, SYNC_FILE_RANGE_WAIT_BEFORE) != 0 ? errno : 0;

    if (!is_duplicate || failure == ENOSYS) {
        failure = cairn_sync_descriptor(fd);
    }
    cairn_close(&fd);
    return failure == 0 ? cairn_sync_directory(directory, error) : cairn_fail_errno(error, failure, path, "sync");
}

static void remove_file(const cairn_destination *d, cairn_rundir_entry entry, uint32_t rank)
{
    char path[CAIRN_PATH_BYTES];

    (void)cairn_rundir_child(path, d->directory, entry, rank, NULL);
    (void)unlink(path);
}

void cairn_duplicate_remove(cairn_destination *d)
{
    if (!cairn_dropped_set(d->directory, 0)) {
        return;
    }
    for (uint32_t rank = 0; rank < d->count; rank++) {
        if (d->readers[rank].shown.bytes > 0) {
            remove_file(d, RUNDIR_ROLLBACK, rank); /* it would report the other file as lost */
            remove_file(d, RUNDIR_RANK_OUTPUT, rank);
        }
    }
}

cairn_status cairn_duplicate_check_loss(const char *dir, const char *run, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];

    for (int fd = STDOUT_FILENO; fd <= STDERR_FILENO; fd++) {
        (void)cairn_rundir_of_run(path, dir, run, fd == STDOUT_FILENO ? RUNDIR_OUTPUT : RUNDIR_ERRORS, NULL);
        if (cairn_output_fd_size(fd) == 0 && cairn_dropped_get(path) >= 0 && is_recorded_file(path, fd)) {
            return cairn_fail(error, CAIRN_E_CORRUPT,
                              "%s was emptied, and had the only copy of the finished run's output. `cairn tail` "
                              "shows its end, and --start-over runs the job again",
                              cairn_output_file_name(fd, path));
        }
    }
    return CAIRN_OK;
}
