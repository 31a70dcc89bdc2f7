/* The program gets the user's file itself whenever that can be made to hold exactly the job's output.
 * The supervisor cannot know which snapshot the launch will take. So it only proves that the file has
 * nothing but a beginning of the recorded output and Cairn's messages, and *offers* it. The companion
 * then rolls it back (streams/restore.c). An offer changes nothing in the file.
 *
 * The program may remember offsets, so its output must also begin where it has begun at first. */
#include "command/supervisor/output/offer.h"

#include "command/supervisor/output/neighbours.h"
#include "foundation/base/checksum.h"
#include "foundation/base/text.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/given.h"
#include "foundation/os/proc.h"
#include "foundation/rundir/paths.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#define MESSAGES_BYTES_MAX ((uint64_t)1 << 20)

/* ---------------------------------------------------------------- the proof */

/* Whether the file has all that was shown, at the places where the program has written it. */
static bool has_output(cairn_destination *d, int file)
{
    cairn_output_position end = {0};
    cairn_output_piece piece;

    for (uint64_t i = 0; i < d->pieces.count; i++) {
        if (!cairn_piece_list_get(&d->pieces, i, &piece) || piece.from.bytes != end.bytes ||
            piece.text.offset != cairn_direct_locate(d->direct, d->direct->file.base + end.bytes).offset ||
            !cairn_output_extent_is_in(&piece.text, file)) {
            return false;
        }
        end = piece.to;
    }
    return end.bytes == d->readers[0].shown.bytes;
}

static bool has_only_messages(int file, cairn_direct_span span)
{
    char *const text = span.bytes <= MESSAGES_BYTES_MAX ? malloc(span.bytes + 1) : NULL;
    const bool has_only = text != NULL && cairn_read_at(file, text, span.bytes, span.offset, "", NULL) == CAIRN_OK &&
                          cairn_neighbours_are_notices(text, span.bytes);

    free(text);
    return has_only;
}

/* Whether all that follows the output may be removed. Sets *messages to those that are not recorded. */
static bool ends_with_output(const cairn_destination *d, int file, uint64_t size, cairn_direct_span *messages)
{
    const cairn_direct *const record = d->direct;
    const bool is_empty = d->pieces.count == 0;
    const uint64_t place = record->file.base + d->readers[0].shown.bytes;
    const uint64_t end = is_empty ? place : cairn_direct_locate(record, place).offset;
    const bool has_old_contents = is_empty && !cairn_output_fd_appends(d->fd) && cairn_output_fd_offset(d->fd) == end &&
                                  size <= end + record->file.old_bytes;
    struct stat about;

    if (size < end) { /* the program may have cut into the text before its own */
        return is_empty && record->has[CAIRN_DIRECT_PATCHED_FRONT] && fstat(file, &about) == 0 &&
               about.st_ino == record->start.inode;
    }
    if (size == end || has_old_contents) { /* the latter as after another `1<>FILE` */
        return true;
    }
    *messages = (cairn_direct_span){end, size - end};
    return has_only_messages(file, *messages);
}

/* The user's descriptor shares its position with the shell, but must work as the first one did. */
static bool is_like_first(const cairn_destination *d)
{
    const int flags = fcntl(d->fd, F_GETFL);

    return (flags & O_APPEND) == 0 && (d->direct->start.access_mode != O_RDWR || (flags & O_ACCMODE) == O_RDWR);
}

/* After a launch, the processes that still print to the file are its own, and are being killed. */
static bool may_offer(const cairn_destination *d, int file)
{
    const uint64_t inexact = CAIRN_READER_DIFFERS | CAIRN_READER_IS_MIXED | CAIRN_READER_RESTARTS;
    const bool lacks_dropped = d->readers[0].shown.bytes < cairn_output_read_start(d->directory, 0).bytes;
    const bool is_inexact = d->pieces.count > 0 && (d->readers[0].flags & inexact) != 0;
    const bool has_descriptor = is_like_first(d) || (fcntl(file, F_GETFL) & O_ACCMODE) == O_RDWR;

    if (file < 0 || is_inexact || d->was_changed || d->has_damaged_source || lacks_dropped) {
        return false;
    }
    return has_descriptor && (d->was_taken_over || !cairn_neighbours_print_to(d->fd));
}

/* ---------------------------------------------------------------- the offer */

static cairn_status choose_descriptor(cairn_destination *d, int number, cairn_error *error)
{
    const int wanted = (int)d->direct->start.access_mode;
    const bool will_do = is_like_first(d);
    char path[CAIRN_PATH_BYTES];

    if (!will_do && d->reopened < 0) {
        d->reopened = open(cairn_proc_path(path, getpid(), "fd/%d", d->fd), wanted | O_CLOEXEC);
        if (d->reopened < 0) {
            return cairn_fail_errno(error, errno, d->name, "open");
        }
    }
    d->messages->fd = will_do ? d->fd : d->reopened;
    (void)lseek(d->messages->fd, (off_t)cairn_output_fd_offset(d->fd), SEEK_SET);
    cairn_given_find(number)->fd = d->messages->fd;
    return CAIRN_OK;
}

static cairn_status make_offer(cairn_destination *d, int number, int file, cairn_error *error)
{
    const cairn_direct_offer offer = {cairn_output_fd_size(file), d->pieces.count == 0, cairn_output_fd_appends(d->fd)};
    cairn_direct_span messages = {0};

    if (!may_offer(d, file) || !ends_with_output(d, file, offer.size, &messages) || !has_output(d, file)) {
        if (d->was_taken_over) { /* the program has left the position anywhere */
            (void)lseek(d->fd, 0, SEEK_END);
        }
        return CAIRN_OK;
    }
    d->readers[0].flags |= CAIRN_READER_IS_VOID;
    if (choose_descriptor(d, number, error) != CAIRN_OK || cairn_destination_settle(d, error) != CAIRN_OK ||
        cairn_direct_add(d->direct, (cairn_direct_event){CAIRN_DIRECT_OFFERED, .offer = offer}, error) != CAIRN_OK) {
        return error->status;
    }
    if (messages.bytes > 0 &&
        cairn_direct_add(d->direct, (cairn_direct_event){CAIRN_DIRECT_MESSAGE, .message = messages}, error) !=
            CAIRN_OK) {
        return error->status;
    }
    cairn_messages_save(d->messages, file);
    return CAIRN_OK;
}

cairn_status cairn_offer(cairn_destination *d, int number, cairn_error *error)
{
    if (d->direct == NULL || !d->direct->has[CAIRN_DIRECT_TAKEN_OVER] || !d->is_file) {
        return CAIRN_OK;
    }
    if (cairn_direct_refresh(d->direct, error) != CAIRN_OK || cairn_destination_wait(d, error) != CAIRN_OK) {
        return error->status;
    }
    int file = cairn_output_fd_reopen(d->fd);
    const cairn_status status = make_offer(d, number, file, error);

    cairn_close(&file);
    d->was_taken_over = false;
    return status;
}

/* ---------------------------------------------------------------- a file that is renamed */

/* A file that was removed keeps its name in the record, also where NFS has given it another. */
void cairn_offer_follow_name(cairn_destination *d)
{
    char path[CAIRN_PATH_BYTES];
    char record[CAIRN_PATH_BYTES];

    if (!d->is_file || !cairn_proc_fd_path(d->fd, path) || strcmp(path, d->path) == 0) {
        return;
    }
    const bool was_renamed = d->path[0] != '\0';

    memcpy(d->path, path, sizeof path);
    if (was_renamed && access(path, F_OK) == 0 && !cairn_starts_with(cairn_path_base(path), ".nfs")) {
        (void)cairn_rundir_child(record, d->directory, RUNDIR_OUTPUT_FILE, 0, NULL);
        cairn_output_file_remember(record, d->fd, (cairn_output_extent){0});
        (void)cairn_sync_directory(d->directory, NULL);
    }
}

static bool is_first_name(const cairn_direct *record, const char *path)
{
    return record->has[CAIRN_DIRECT_RENAMED] && cairn_digest_of(path, strlen(path)).low == record->name_hash;
}

/* The hash of the first name also shows that this is no copy of the run in another place. */
void cairn_offer_find_renamed(const cairn_direct *record, const char *directory)
{
    char path[CAIRN_PATH_BYTES];
    char stored[CAIRN_PATH_BYTES];
    cairn_output_file_record file;
    struct stat about;

    if (!record->has[CAIRN_DIRECT_RENAMED]) {
        return;
    }
    (void)cairn_rundir_child(stored, directory, RUNDIR_OUTPUT_FILE, 0, NULL);
    cairn_output_file_recall(stored, &file);
    if (file.is_of_other_place || cairn_path_absolute(path, file.path, NULL) != CAIRN_OK ||
        !is_first_name(record, path)) {
        return;
    }
    (void)cairn_rundir_child(path, directory, RUNDIR_RENAMED, 0, NULL);
    int fd = open(path, O_PATH | O_CLOEXEC);

    if (fstat(fd, &about) == 0 && about.st_ino == record->start.inode) {
        cairn_output_file_remember(stored, fd, (cairn_output_extent){0});
    }
    cairn_close(&fd);
}

bool cairn_offer_has_old_name(const cairn_direct *record, int fd, const cairn_console *console)
{
    const uint64_t message_bytes = cairn_output_fds_are_one(fd, console->err) ? console->err_bytes : 0;
    char path[CAIRN_PATH_BYTES];

    return cairn_output_fd_size(fd) == message_bytes && cairn_proc_fd_path(fd, path) && is_first_name(record, path);
}
