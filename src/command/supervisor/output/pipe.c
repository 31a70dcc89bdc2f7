#include "command/supervisor/output/pipe.h"

#include "command/start/question.h"
#include "command/supervisor/output/consumers.h"
#include "command/supervisor/output/disturbed.h"
#include "command/supervisor/output/rewind.h"
#include "foundation/base/fail.h"
#include "foundation/os/file.h"
#include "foundation/rundir/paths.h"
#include "foundation/scheduler/scheduler.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#define SAMPLE_BYTES 4096 /* of the last lines that were shown, by which a file is recognised */
#define DOUBT        "%s goes to a pipe, and Cairn cannot tell whether its reader has kept the earlier lines."

/* Leaves `sample` empty if the rank's file has lost those lines. */
static void read_last_lines(cairn_destination *d, cairn_pack *sample)
{
    char path[CAIRN_PATH_BYTES];
    char text[SAMPLE_BYTES];
    cairn_output_piece piece;

    if (d->pieces.count == 0 || !cairn_piece_list_get(&d->pieces, d->pieces.count - 1, &piece)) {
        return;
    }
    /* Much output of other ranks may lie between this piece and the rank's earlier ones. */
    const uint64_t available = piece.to.bytes - (d->count > 1 ? piece.from.bytes : 0);
    const size_t bytes = available < sizeof text ? (size_t)available : sizeof text;

    (void)cairn_rundir_child(path, d->directory, RUNDIR_RANK_OUTPUT, piece.rank, NULL);
    int file = open(path, O_RDONLY | O_CLOEXEC);

    if (cairn_pread_all(file, text, bytes, piece.to.bytes - bytes) == (ssize_t)bytes) {
        cairn_pack_bytes(sample, text, bytes);
    }
    cairn_close(&file);
}

/* Returns 0 if the file system does not tell. A copy of DIR seems younger, which only adds doubt. */
static double time_of_start(const cairn_destination *d)
{
    struct statx about;

    if (statx(AT_FDCWD, d->directory, 0, STATX_BTIME, &about) != 0 || (about.stx_mask & STATX_BTIME) == 0) {
        return 0;
    }
    return (double)about.stx_btime.tv_sec + ((double)about.stx_btime.tv_nsec / 1e9);
}

static cairn_earlier_lines ask_user(const cairn_destination *d)
{
    const int answer = cairn_start_ask("cairn: " DOUBT "\ncairn: Give it only the new lines (--new-lines), all lines "
                                       "(--all-lines), or quit? [n/a/Q] ",
                                       d->name);

    if (answer == 'n') {
        return CAIRN_LINES_KEPT;
    }
    return answer == 'a' ? CAIRN_LINES_MISSING : CAIRN_LINES_IN_DOUBT;
}

static cairn_earlier_lines look_for_earlier_lines(cairn_destination *d)
{
    cairn_pack sample = {0};

    if (isatty(d->fd)) {
        return CAIRN_LINES_IN_DOUBT; /* a person has read them, but `script` may have begun its log anew */
    }
    read_last_lines(d, &sample);
    const cairn_earlier_lines found = cairn_consumers_find(d->fd, &sample, time_of_start(d));

    free(sample.data);
    if (found == CAIRN_LINES_IN_DOUBT && !d->is_forced) {
        return ask_user(d);
    }
    return found;
}

/* RUNDIR_SHOWN follows each write to a pipe, and is synced only at the end. */
static bool may_repeat_last_lines(cairn_destination *d)
{
    const bool was_writing = (cairn_destination_flags(d) & CAIRN_READER_IS_WRITING) != 0;

    for (uint32_t rank = 0; rank < d->count; rank++) {
        d->readers[rank].flags &= ~(uint64_t)CAIRN_READER_IS_WRITING;
    }
    return was_writing || d->was_stale || cairn_run_has_lost_supervisor_host(d->console);
}

cairn_status cairn_pipe_begin(cairn_destination *d, cairn_pipe_wish wish, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    cairn_output_file_record record;
    const bool may_repeat = may_repeat_last_lines(d) && wish != CAIRN_PIPE_LOG && !d->is_forced;

    if (!cairn_output_fd_is_pipe(d->fd) && !isatty(d->fd)) {
        return cairn_destination_complete_batch(d, error);
    }
    (void)cairn_rundir_child(path, d->directory, RUNDIR_OUTPUT_FILE, 0, NULL);
    cairn_output_file_recall(path, &record);

    const uint64_t pipe = cairn_consumers_identify(d->fd);
    /* After a failure with nothing to resume, the next attempt shows all its lines anyway. */
    const bool has_earlier =
        (d->was_stale || !cairn_destination_is_unused(d)) && (cairn_destination_flags(d) & CAIRN_READER_RESTARTS) == 0;
    cairn_earlier_lines lines = CAIRN_LINES_KEPT;

    if (has_earlier && pipe != record.pipe && wish == CAIRN_PIPE_AGAIN) {
        lines = CAIRN_LINES_MISSING;
    } else if (has_earlier && pipe != record.pipe && wish == CAIRN_PIPE_ALL_LINES) {
        lines = look_for_earlier_lines(d);
    }
    if (lines == CAIRN_LINES_IN_DOUBT && !isatty(d->fd) && !d->is_forced && !cairn_scheduler_has_job()) {
        return cairn_fail(error, CAIRN_E_CORRUPT,
                          DOUBT " Add --new-lines if it has, or --all-lines to print them again", d->name);
    }
    const cairn_status status =
        lines == CAIRN_LINES_MISSING ? cairn_rewind_pipe(d, error) : cairn_destination_complete_batch(d, error);

    if (status == CAIRN_OK && may_repeat && has_earlier && lines == CAIRN_LINES_KEPT && !isatty(d->fd)) {
        if (d->was_stale) {
            cairn_destination_record_inexact(d, "may have lines twice that it got while DIR could not be written");
        } else if (record.pipe != 0) {
            cairn_destination_record_inexact(d, "may have lines twice that it got just before Cairn itself was killed");
        }
    }
    d->may_lack_earlier = lines == CAIRN_LINES_IN_DOUBT;
    d->repeats_earlier = lines == CAIRN_LINES_MISSING && wish != CAIRN_PIPE_AGAIN;
    if (status == CAIRN_OK) {
        cairn_output_file_note_pipe(path, d->may_lack_earlier ? 0 : pipe);
    }
    return status;
}
