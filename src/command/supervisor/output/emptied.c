#include "command/supervisor/output/emptied.h"

#include "command/supervisor/output/evidence.h"
#include "command/supervisor/output/exact.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/run_record.h"

#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#define PRECEDING_BYTES 65536 /* at most, of the text before the job's, which stays */

/* The mark is named after the file, since a resume may choose another one. */
static const char *mark_path(char path[static CAIRN_PATH_BYTES], const char *directory, int fd)
{
    const char *const name = cairn_output_file_name(fd, path);

    (void)cairn_rundir_child(path, directory, RUNDIR_EMPTIED, cairn_digest_of(name, strlen(name)).low, NULL);
    return path;
}

/* ---------------------------------------------------------------- the second start */

/* Returns whether `fd` is the file of that stream. Unless the start is refused, it gives the file all
 * lines itself, provided that the run has not written on behind a hole. */
static bool mark_stream(const char *directory, int fd, bool is_refused)
{
    char path[CAIRN_PATH_BYTES];
    cairn_output_file_record record;

    if (!cairn_output_fd_is_file(fd) || cairn_output_fd_appends(fd) ||
        (!is_refused && cairn_output_fd_size(fd) <= cairn_output_fd_offset(fd))) {
        return false;
    }
    (void)cairn_rundir_child(path, directory, RUNDIR_OUTPUT_FILE, 0, NULL);
    cairn_output_file_recall(path, &record);
    if (!cairn_output_file_is_recorded(&record, fd)) {
        return false;
    }
    int mark = open(mark_path(path, directory, fd), O_WRONLY | O_CREAT | O_CLOEXEC, 0600);

    cairn_close(&mark);
    (void)cairn_sync_directory(directory, NULL);
    return true;
}

static void divert_messages(const char *dir)
{
    char log[CAIRN_PATH_BYTES];
    int fd = open("/dev/tty", O_WRONLY | O_CLOEXEC);

    if (fd < 0 && cairn_rundir_path(log, dir, RUNDIR_LAUNCHER_LOG, NULL) == CAIRN_OK) {
        fd = open(log, O_WRONLY | O_APPEND | O_CLOEXEC);
    }
    if (fd >= 0) {
        (void)dup2(fd, STDERR_FILENO);
    }
    cairn_close(&fd);
}

void cairn_emptied_mark(const char *dir, bool is_refused)
{
    char output[CAIRN_PATH_BYTES];
    char errors[CAIRN_PATH_BYTES];
    cairn_run_record *record = NULL;

    if (cairn_run_record_read(dir, &record, NULL) != CAIRN_OK) {
        return;
    }
    (void)cairn_rundir_of_run(output, dir, record->run, RUNDIR_OUTPUT, NULL);
    (void)cairn_rundir_of_run(errors, dir, record->run, RUNDIR_ERRORS, NULL);
    cairn_run_record_free(record);
    (void)mark_stream(errors, STDERR_FILENO, is_refused);
    if (mark_stream(output, STDOUT_FILENO, is_refused) && is_refused &&
        cairn_output_fds_are_one(STDOUT_FILENO, STDERR_FILENO)) {
        divert_messages(dir);
    }
}

/* ---------------------------------------------------------------- the end of the run */

bool cairn_emptied_has_lost_text(cairn_destination *d)
{
    cairn_output_piece piece;

    if (!d->is_file || d->was_changed || cairn_destination_wait(d, NULL) != CAIRN_OK) {
        return false;
    }
    int fd = cairn_output_fd_reopen(d->fd);
    const bool has_lost = fd >= 0 && d->pieces.count > 0 && cairn_piece_list_get(&d->pieces, 0, &piece) &&
                          piece.text.offset != CAIRN_PIECE_IN_PIPE &&
                          (!cairn_output_extent_is_in(&piece.text, fd) || !cairn_piece_list_fits(&d->pieces, fd));

    cairn_close(&fd);
    return has_lost;
}

static bool is_written_by_program(const cairn_destination *d)
{
    return d->direct != NULL && d->direct->has[CAIRN_DIRECT_FILE];
}

/* The pieces of a file that the program has written may have been read after the damage. */
bool cairn_emptied_needs_repair(cairn_destination *d)
{
    char path[CAIRN_PATH_BYTES];
    cairn_output_position copied = {0};

    if (!d->is_file || access(mark_path(path, d->directory, d->fd), F_OK) != 0) {
        return false;
    }
    if (!is_written_by_program(d)) {
        return cairn_emptied_has_lost_text(d);
    }
    if (cairn_evidence_is_silent(d)) {
        return false;
    }
    return cairn_emptied_has_lost_text(d) || !cairn_evidence_measure_copy(d, &copied) ||
           !cairn_output_is_same(&copied, &d->readers[0].shown);
}

static bool has_exact_copy(const cairn_destination *d)
{
    if (is_written_by_program(d) && !cairn_evidence_measure_copy(d, &(cairn_output_position){0})) {
        return false;
    }
    return !d->has_damaged_source && !cairn_destination_lacks_copy(d);
}

void cairn_emptied_report(cairn_destination *d)
{
    d->console->was_started_twice = true;
    d->has_damaged_source = !has_exact_copy(d);
    cairn_destination_record_inexact(d, "was emptied by the shell of a second start");
}

/* The bytes of the whole lines that precede the job's, as the second shell has written them again. */
static uint64_t measure_preceding(cairn_destination *d)
{
    char text[PRECEDING_BYTES];
    cairn_output_piece first;

    if (!cairn_piece_list_get(&d->pieces, 0, &first)) {
        return 0;
    }
    int fd = cairn_output_fd_reopen(d->fd);
    const ssize_t got = cairn_pread_all(fd, text, first.text.offset < sizeof text ? first.text.offset : sizeof text, 0);
    const char *const newline = got > 0 ? memrchr(text, '\n', strnlen(text, (size_t)got)) : NULL;

    cairn_close(&fd);
    return newline != NULL ? (uint64_t)(newline + 1 - text) : 0;
}

/* Other jobs may have appended to a file of `>>` since. */
bool cairn_emptied_repair(cairn_destination *d, const char *label)
{
    cairn_error failure;

    if (cairn_output_fd_appends(d->fd) || !has_exact_copy(d)) {
        cairn_emptied_report(d);
        return false;
    }
    if (cairn_exact_refill(d, label, measure_preceding(d), &failure) != CAIRN_OK) {
        cairn_console_print(d->console, CAIRN_WARNING, "%s", failure.text);
        cairn_emptied_report(d);
        return false;
    }
    return true;
}
