#include "command/supervisor/output/slot.h"

#include "command/supervisor/display/bar.h"
#include "command/supervisor/output/consumers.h"
#include "command/supervisor/output/emptied.h"
#include "command/supervisor/output/exact.h"
#include "command/supervisor/output/offer.h"
#include "foundation/base/fail.h"
#include "foundation/base/text.h"
#include "foundation/os/file.h"
#include "foundation/os/proc.h"
#include "foundation/rundir/config.h"
#include "foundation/rundir/paths.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <sys/stat.h>
#include <unistd.h>

#define DIFFERS       "has lines that came out differently after a rollback"
#define UNSEEN_READER "and Cairn cannot tell whether its reader has kept the earlier ones"
#define NOT_CONTINUED "%s, where %s went before, is not continued"

/* ---------------------------------------------------------------- the exact output */

static const char *name_ranks(const cairn_output_slot *slot, char path[static CAIRN_PATH_BYTES])
{
    const cairn_destination *const d = cairn_stream_destination(slot->stream);

    (void)cairn_destination_name_copies(d, path);
    if (cairn_destination_lacks_copy(d)) {
        (void)cairn_text_append(path, CAIRN_PATH_BYTES, ", apart from the beginning that was dropped");
    }
    return path;
}

static void warn_of_earlier_lines(const cairn_output_slot *slot)
{
    const cairn_destination *const d = cairn_stream_destination(slot->stream);
    char path[CAIRN_PATH_BYTES];

    if (d->may_lack_earlier && isatty(d->fd)) {
        if (!slot->is_quiet) {
            cairn_console_print(slot->setup.console, CAIRN_NOTE,
                                "this terminal gets only the new lines of %s; all lines are in %s", slot->setup.name,
                                name_ranks(slot, path));
        }
    } else if (d->may_lack_earlier) {
        cairn_console_print(slot->setup.console, CAIRN_WARNING,
                            "the pipe of %s gets only the new lines, " UNSEEN_READER ". If it has, add --new-lines, "
                            "or the run is not exact",
                            slot->setup.name);
    }
}

static const char *step_path(const cairn_output_slot *slot, bool is_for_standin, char path[static CAIRN_PATH_BYTES])
{
    static const cairn_rundir_entry entries[2][2] = {{RUNDIR_STEP_EXACT_OUTPUT, RUNDIR_STEP_EXACT_ERRORS},
                                                     {RUNDIR_STEP_CORRECTED_OUTPUT, RUNDIR_STEP_CORRECTED_ERRORS}};

    (void)cairn_rundir_child(path, slot->setup.step, entries[is_for_standin][slot->is_errors], 0, NULL);
    return path;
}

/* The stand-in or the script's supervisor may yet correct the output, and so records the rest. */
static void end_step(cairn_output_slot *slot, bool may_correct)
{
    cairn_destination *const d = cairn_stream_destination(slot->stream);
    const bool is_for_standin = may_correct && slot->is_corrected_by_standin;
    const cairn_inexact finding = cairn_console_finding(d->console, NULL, NULL);
    char path[CAIRN_PATH_BYTES];
    cairn_error failure;

    (void)cairn_destination_wait(d, NULL);
    if (d->has_damaged_source || cairn_destination_lacks_copy(d)) {
        (void)cairn_fail(&failure, CAIRN_E_CORRUPT, "its copy is damaged, or was dropped on a nearly full disk");
    } else if (cairn_sums_remove(step_path(slot, is_for_standin, path), &failure) == CAIRN_OK &&
               cairn_exact_write(d, slot->setup.label, path, &failure) == CAIRN_OK) {
        if (is_for_standin) {
            cairn_sums_complete(path);
        }
        return;
    }
    cairn_inexact_record(&finding, "%s of step %u " DIFFERS ", and the exact output cannot be kept: %s",
                         slot->setup.name, d->console->diversion.step, failure.text);
}

/* Nothing is wrong with lines that a device such as /dev/null has discarded. */
static bool differs(const cairn_destination *d)
{
    const uint64_t flags = cairn_destination_flags(d);

    return (flags & CAIRN_READER_DIFFERS_IN_FILE) != 0 ||
           ((flags & CAIRN_READER_DIFFERS_IN_PIPE) != 0 && !cairn_direct_is_device(d->fd));
}

static void record_difference(const cairn_destination *d)
{
    if (differs(d)) {
        cairn_destination_record_inexact(d, DIFFERS);
    }
    if (d->may_lack_earlier && !isatty(d->fd) && !d->is_forced) {
        cairn_destination_record_inexact(d, "has got only the new lines after a resume, " UNSEEN_READER);
    }
}

void cairn_output_slot_record_difference(const cairn_output_slot *slot)
{
    cairn_destination *const d = cairn_stream_destination(slot->stream);

    record_difference(d);
    if (cairn_emptied_needs_repair(d)) {
        cairn_emptied_report(d);
    }
}

void cairn_output_slot_report(cairn_output_slot *slot, bool has_failed, bool may_correct)
{
    cairn_destination *const d = cairn_stream_destination(slot->stream);
    char path[CAIRN_PATH_BYTES];

    if (slot->setup.step != NULL) {
        if (differs(d)) {
            end_step(slot, may_correct);
        }
        return;
    }
    if (isatty(d->fd)) {
        warn_of_earlier_lines(slot);
    }
    /* After a failure, a resume into a file may yet make it exact. */
    if (!has_failed) {
        record_difference(d);
    }
    if (differs(d)) {
        if (has_failed) {
            cairn_console_print(slot->setup.console, CAIRN_WARNING, "%s " DIFFERS "; the exact output is in %s",
                                slot->setup.name, name_ranks(slot, path));
        }
    } else if (!has_failed && cairn_emptied_needs_repair(d)) {
        if (cairn_emptied_repair(d, slot->setup.label) && !slot->is_quiet) {
            cairn_console_print(slot->setup.console, CAIRN_NOTE,
                                "a second start has emptied the file of %s, which has got all lines again",
                                slot->setup.name);
        }
    } else if (cairn_emptied_has_lost_text(d)) {
        cairn_console_print(slot->setup.console, CAIRN_WARNING,
                            "something else has emptied or changed the file of %s; the exact output is in %s",
                            slot->setup.name, name_ranks(slot, path));
    }
}

/* ---------------------------------------------------------------- opening */

/* An earlier release has recorded a difference of binary data in a file of its own. */
static void adopt_spoiled(const cairn_output_slot *slot, cairn_destination *d)
{
    char path[CAIRN_PATH_BYTES];

    (void)cairn_rundir_child(path, slot->directory, RUNDIR_SPOILED, 0, NULL);
    if (access(path, F_OK) != 0) {
        return;
    }
    if (!d->begins_anew) {
        d->readers[0].flags |= CAIRN_READER_DIFFERS_IN_FILE | CAIRN_READER_IS_DATA;
    }
    if (cairn_destination_settle(d, NULL) == CAIRN_OK) {
        (void)unlink(path);
    }
}

/* Whether the destination needs what the ranks' files have from before the snapshot. */
static bool lacks_output(const cairn_destination *d)
{
    bool lacks = false;

    for (uint32_t rank = 0; rank < d->count && !lacks; rank++) {
        lacks = d->readers[rank].shown.bytes < cairn_output_read_synced(d->directory, rank).bytes;
    }
    return lacks;
}

static void examine_earlier(const cairn_output_slot *slot)
{
    cairn_destination *const d = cairn_stream_destination(slot->stream);
    char path[CAIRN_PATH_BYTES];
    cairn_error damage;

    adopt_spoiled(slot, d);
    warn_of_earlier_lines(slot);
    if (d->repeats_earlier && !slot->is_quiet && !slot->is_errors) {
        cairn_bar_note(slot->setup.console, "the pipe gets the earlier lines again. For a reader that has kept "
                                            "them, `cairn resume` prints only the new ones");
    }
    d->has_damaged_source = cairn_output_check_ranks(slot->directory, &damage) != CAIRN_OK;
    if (d->has_damaged_source && lacks_output(d)) {
        const cairn_inexact finding = cairn_console_finding(d->console, NULL, NULL);

        cairn_inexact_record(&finding, "%s lacks earlier lines: %s", slot->setup.name, damage.text);
    } else if (d->has_damaged_source) {
        cairn_console_print(slot->setup.console, CAIRN_WARNING,
                            "%s, so lines that differ after a rollback cannot be corrected", damage.text);
    } else if (d->was_changed) {
        cairn_console_print(slot->setup.console, CAIRN_WARNING,
                            "the file of %s is not as the run has recorded it, and gets only new lines; the "
                            "exact output is in %s",
                            slot->setup.name, name_ranks(slot, path));
    }
    if (slot->setup.step != NULL) {
        (void)unlink(step_path(slot, true, path)); /* the step will end again */
    }
}

/* Returns -1 if it is no regular file any more. */
static int open_left(const char *path)
{
    int fd = open(path, O_WRONLY | O_APPEND | O_NONBLOCK | O_NOCTTY | O_CLOEXEC);

    if (!cairn_output_fd_is_file(fd)) {
        cairn_close(&fd);
    }
    return fd;
}

/* Opens the stream on the file of an earlier start, unless somebody has changed that. */
static bool open_on(cairn_output_slot *slot, int fd)
{
    cairn_stream_setup setup = slot->setup;

    setup.fd = fd;
    setup.is_optional = true;
    return fd >= 0 && cairn_stream_open(&slot->stream, &setup, &slot->left_failure) == CAIRN_OK;
}

static void tell(const cairn_output_slot *slot, const char *path, bool is_continued)
{
    if (!is_continued) {
        cairn_console_print(slot->setup.console, CAIRN_NOTE, NOT_CONTINUED, path, slot->setup.name);
    } else if (!slot->is_quiet) {
        cairn_console_print(slot->setup.console, CAIRN_NOTE, "%s continues in %s", slot->setup.name, path);
    }
}

/* The shell has made a new file under the name that the program's had before. That file goes, since
 * a rollback may need the name, and its descriptors lead to the program's file `fd` from now on. */
static void replace_new_file(cairn_output_slot *slot, int fd)
{
    cairn_console *const console = slot->setup.console;
    cairn_destination *const d = cairn_stream_destination(slot->stream);
    char path[CAIRN_PATH_BYTES];

    if (cairn_proc_fd_path(slot->setup.fd, path)) {
        (void)unlink(path);
    }
    if (cairn_output_fds_are_one(slot->setup.fd, console->err)) {
        (void)dup2(fd, console->err);
        console->err_bytes = 0;
        d->has_errors = true;
    }
    (void)dup2(fd, slot->setup.fd);
    d->fd = slot->setup.fd;
}

/* Returns whether the stream is open. */
static bool continue_left(cairn_output_slot *slot, const cairn_output_file_record *record, bool is_renamed)
{
    const int own = slot->setup.fd;
    const bool is_redirected = !isatty(own) && !cairn_config_is_set(CONFIG_UNREDIRECTED) && !is_renamed;
    int fd =
        (is_redirected && cairn_output_fd_is_file(own)) || record->is_of_other_place ? -1 : open_left(record->path);
    const bool is_left = fd >= 0 && is_redirected;

    if (is_left) {
        (void)cairn_path_format(slot->left_path, NULL, "%s", record->path);
        slot->left_size = cairn_output_fd_size(fd);
        /* They may be gone by the end of the run. */
        slot->has_known_readers = cairn_consumers_are_known(own);
        slot->is_left_to_reader = cairn_consumers_find_writers(own, record->path) == CAIRN_WRITERS_READ_PIPE;
    } else if (open_on(slot, fd) && is_renamed) {
        replace_new_file(slot, fd);
    } else if (slot->stream != NULL && !slot->is_errors && dup2(fd, own) >= 0) { /* as if it had been redirected */
        cairn_stream_destination(slot->stream)->fd = own;
    } else if (slot->stream != NULL) { /* Cairn's messages stay on the terminal */
        slot->file = fd;
        fd = -1;
    }
    cairn_close(&fd);
    if (!is_left && (slot->stream != NULL || !slot->is_quiet)) {
        tell(slot, record->path, slot->stream != NULL);
    }
    return slot->stream != NULL;
}

/* Tells the ranks whether a file is yet to get what the pipe gets. */
static cairn_status note_debt(const cairn_output_slot *slot, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];

    (void)cairn_rundir_child(path, slot->directory, RUNDIR_OWED, 0, NULL);
    if (slot->left_path[0] == '\0') {
        (void)unlink(path);
        return CAIRN_OK;
    }
    int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    const cairn_status status = fd >= 0 ? CAIRN_OK : cairn_fail_errno(error, errno, path, "create");

    cairn_close(&fd);
    return status;
}

cairn_status cairn_output_slot_open(cairn_output_slot *slot, bool continues, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    cairn_output_file_record record;

    cairn_offer_find_renamed(&slot->direct, slot->directory);
    (void)cairn_rundir_child(path, slot->directory, RUNDIR_OUTPUT_FILE, 0, NULL);
    cairn_output_file_recall(path, &record);

    const bool is_renamed = cairn_offer_has_old_name(&slot->direct, slot->setup.fd, slot->setup.console);
    const bool has_left =
        (continues || is_renamed) && record.path[0] != '\0' && !cairn_output_file_is_recorded(&record, slot->setup.fd);
    const bool is_open = has_left && continue_left(slot, &record, is_renamed);

    if (slot->left_failure.status == CAIRN_E_CORRUPT) {
        return cairn_fail(error, CAIRN_E_CORRUPT, "%s", slot->left_failure.text);
    }
    cairn_status status = record.path[0] != '\0' ? note_debt(slot, error) : CAIRN_OK;

    if (status == CAIRN_OK && !is_open) {
        status = cairn_stream_open(&slot->stream, &slot->setup, error);
    }
    if (status == CAIRN_OK) {
        examine_earlier(slot);
    }
    return status;
}

/* ---------------------------------------------------------------- a file beside a pipe */

/* A read lease is refused while any process has the file open for writing. SIGURG is ignored, in
 * case one opens it at this moment. */
static bool has_writer(const char *path)
{
    int fd = open(path, O_RDONLY | O_NONBLOCK | O_NOCTTY | O_CLOEXEC);

    (void)fcntl(fd, F_SETSIG, SIGURG);
    const bool is_refused = fcntl(fd, F_SETLEASE, F_RDLCK) != 0 && errno == EAGAIN;

    (void)fcntl(fd, F_SETLEASE, F_UNLCK);
    cairn_close(&fd);
    return is_refused;
}

static cairn_status show_all(cairn_stream *stream, cairn_output_phase phase, cairn_error *error)
{
    cairn_status status = cairn_stream_enter(stream, phase, error);

    while (status == CAIRN_OK && cairn_stream_is_pending(stream, 0)) {
        status = cairn_stream_show(stream, 0, error);
        if (status == CAIRN_OK) {
            status = cairn_destination_wait(cairn_stream_destination(stream), error);
        }
    }
    return status;
}

/* A later resume can still complete the file, so only the end of the run makes this a finding. */
static void report_incomplete(const cairn_output_slot *slot, bool has_ended, const char *exact, const char *text)
{
    const cairn_inexact finding = cairn_console_finding(slot->setup.console, slot->left_path, exact);

    if (has_ended && !slot->setup.is_forced) {
        cairn_inexact_record(&finding, "%s", text);
    } else {
        cairn_console_print(slot->setup.console, CAIRN_WARNING, "%s; the output is in %s", text, exact);
    }
}

/* The file is the pipe's own if one of its readers appends to it. Standard filters write only the files
 * that they have open, so with them any other new text is another process's, and the lines follow it. */
cairn_status cairn_output_slot_catch_up(cairn_output_slot *slot, bool has_ended, cairn_error *error)
{
    const bool has_damaged_source = cairn_stream_destination(slot->stream)->has_damaged_source;
    const bool lacks_copy = cairn_destination_lacks_copy(cairn_stream_destination(slot->stream));
    char exact[CAIRN_PATH_BYTES];
    char text[2 * CAIRN_PATH_BYTES];
    cairn_error failure = {0};

    if (!slot->has_known_readers) {
        cairn_consumers_await_rest(slot->setup.fd);
    }
    const cairn_file_writers writers = has_writer(slot->left_path)
                                           ? cairn_consumers_find_writers(slot->setup.fd, slot->left_path)
                                           : CAIRN_WRITERS_APPEND;

    (void)name_ranks(slot, exact);
    cairn_stream_close(slot->stream);
    slot->stream = NULL;
    slot->file = open_left(slot->left_path);
    if (slot->file < 0 || slot->is_left_to_reader || writers == CAIRN_WRITERS_READ_PIPE) {
        tell(slot, slot->left_path, false);
    } else if (!slot->has_known_readers && cairn_output_fd_size(slot->file) != slot->left_size) {
        (void)snprintf(text, sizeof text,
                       NOT_CONTINUED ", because the pipe's reader or another process has written to it",
                       slot->left_path, slot->setup.name);
        report_incomplete(slot, has_ended, exact, text);
    } else if (writers == CAIRN_WRITERS_MAY_OVERWRITE) {
        (void)snprintf(text, sizeof text, NOT_CONTINUED ", because another process may be writing it", slot->left_path,
                       slot->setup.name);
        report_incomplete(slot, has_ended, exact, text);
    } else if (has_damaged_source || !open_on(slot, slot->file)) {
        (void)snprintf(text, sizeof text, NOT_CONTINUED, slot->left_path, slot->setup.name);
        report_incomplete(slot, has_ended, exact, text);
        failure = slot->left_failure;
    } else if (show_all(slot->stream, CAIRN_OUTPUT_PAUSED, &failure) != CAIRN_OK ||
               (has_ended && show_all(slot->stream, CAIRN_OUTPUT_ENDED, &failure) != CAIRN_OK) ||
               cairn_destination_settle(cairn_stream_destination(slot->stream), &failure) != CAIRN_OK) {
        (void)snprintf(text, sizeof text, "%s is incomplete: %s", slot->left_path, failure.text);
        report_incomplete(slot, has_ended, exact, text);
    } else {
        tell(slot, slot->left_path, true);
        if (has_ended) {
            cairn_output_slot_report(slot, false, false);
        }
    }
    slot->left_path[0] = '\0';
    return lacks_copy && !slot->setup.is_forced && failure.status != CAIRN_OK
               ? cairn_fail(error, CAIRN_E_IO, "%s", failure.text)
               : CAIRN_OK;
}
