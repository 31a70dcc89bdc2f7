#include "command/supervisor/output.h"

#include "command/supervisor/output/duplicate.h"
#include "command/supervisor/output/neighbours.h"
#include "command/supervisor/output/offer.h"
#include "command/supervisor/output/pattern.h"
#include "command/supervisor/output/rewind.h"
#include "command/supervisor/output/slot.h"
#include "command/supervisor/output/step_logs.h"
#include "command/supervisor/output/takeover.h"
#include "command/supervisor/output/wrapper.h"
#include "command/supervisor/restart/own_restart.h"
#include "foundation/base/parse.h"
#include "foundation/base/text.h"
#include "foundation/os/detour.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/time.h"
#include "foundation/rundir/config.h"
#include "foundation/rundir/debugging.h"
#include "foundation/rundir/originals.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/spool.h"
#include "foundation/rundir/steps/step.h"

#include <errno.h>
#include <fcntl.h>
#include <float.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#define RANKS_MAX 1000000

static const char *const stream_names[CAIRN_OUTPUT_STREAMS] = {"standard output", "standard error"};

struct cairn_job_output {
    cairn_console *console;
    uint32_t ranks;
    cairn_output_slot slots[CAIRN_OUTPUT_STREAMS];
    cairn_output_phase phase;
    bool has_ended;
    cairn_step_logs steps; /* of a script */

    cairn_wrapper_output wrapper;
};

/* ---------------------------------------------------------------- notices */

static void take_notice(cairn_job_output *o, const char *notice)
{
    uint32_t rank;

    if (!cairn_take_u32(&notice, &rank) || rank >= o->ranks) {
        return;
    }
    cairn_stream *const stream = o->slots[cairn_take_text(&notice, CAIRN_OUTPUT_OF_ERRORS)].stream;

    if (stream != NULL) {
        cairn_stream_set_near(stream, rank, cairn_take_text(&notice, CAIRN_OUTPUT_IS_NEAR));
        cairn_stream_notice(stream, rank);
        cairn_destination_note_flow(cairn_stream_destination(stream));
    }
}

void cairn_output_pass_others(cairn_job_output *output, bool is_first_launch)
{
    cairn_destination *const d = cairn_stream_destination(output->slots[0].stream);

    output->wrapper.shows_beginning = is_first_launch || d->begins_anew;
    d->begins_anew = false;
}

void cairn_output_take_notices(cairn_job_output *output, const char *data, size_t bytes)
{
    for (size_t i = 0; i < bytes; i++) {
        const char *const notice = cairn_wrapper_take(&output->wrapper, data[i]);

        if (notice != NULL) {
            take_notice(output, notice);
        }
    }
}

cairn_status cairn_output_end_others(cairn_job_output *output, bool has_run_ended, cairn_error *error)
{
    if (output->wrapper.has_joined && cairn_output_wait(output, error) != CAIRN_OK) {
        return error->status;
    }
    return cairn_wrapper_end_launch(&output->wrapper, has_run_ended, error);
}

/* ---------------------------------------------------------------- a reader that leaves */

static const char *path_in(char path[static CAIRN_PATH_BYTES], const char *directory, cairn_rundir_entry entry)
{
    (void)cairn_rundir_child(path, directory, entry, 0, NULL);
    return path;
}

static bool has_lost_reader(const cairn_output_slot *slot)
{
    return slot->has_pipe && !slot->is_unread && slot->stream != NULL &&
           (cairn_stream_destination(slot->stream)->has_lost_reader ||
            poll(&(struct pollfd){.fd = slot->setup.fd}, 1, 0) > 0);
}

static bool mark_unread(const cairn_output_slot *slot)
{
    char path[CAIRN_PATH_BYTES];
    const int fd =
        cairn_detour_open(path_in(path, slot->directory, RUNDIR_UNREAD), O_WRONLY | O_CREAT | O_CLOEXEC, 0600);

    return fd >= 0 && close(fd) == 0;
}

bool cairn_output_has_lost_reader(const cairn_job_output *output)
{
    return output != NULL && (has_lost_reader(&output->slots[0]) || has_lost_reader(&output->slots[1]));
}

bool cairn_output_break_pipe(cairn_job_output *output)
{
    for (unsigned i = 0; output != NULL && i < CAIRN_OUTPUT_STREAMS; i++) {
        if (has_lost_reader(&output->slots[i]) && mark_unread(&output->slots[i])) {
            output->slots[i].is_unread = true;
            return true;
        }
    }
    return false;
}

/* The companion removes the mark when it closes the program's pipe. */
bool cairn_output_owes_sigpipe(const cairn_job_output *output)
{
    char path[CAIRN_PATH_BYTES];
    struct stat copy;

    for (const cairn_output_slot *slot = output->slots; slot < output->slots + CAIRN_OUTPUT_STREAMS; slot++) {
        if (slot->is_unread && access(path_in(path, slot->directory, RUNDIR_UNREAD), F_OK) == 0 &&
            stat(path_in(path, slot->directory, RUNDIR_RANK_OUTPUT), &copy) == 0 &&
            (uint64_t)copy.st_size > cairn_output_read_shown(slot->directory, 0).shown.bytes) {
            return true;
        }
    }
    return false;
}

static void note_reader(const char *directory, bool is_lost)
{
    char path[CAIRN_PATH_BYTES];

    cairn_output_file_note_reader(path_in(path, directory, RUNDIR_OUTPUT_FILE), is_lost);
}

void cairn_output_note_lost_reader(const cairn_job_output *output)
{
    for (unsigned i = 0; output != NULL && i < CAIRN_OUTPUT_STREAMS; i++) {
        const cairn_output_slot *const slot = &output->slots[i];

        if (slot->is_unread || (slot->stream != NULL && cairn_stream_destination(slot->stream)->has_lost_reader)) {
            note_reader(output->slots[0].directory, true);
        }
    }
}

bool cairn_output_catch_up(cairn_job_output *output, int fd)
{
    const cairn_output_slot *const slot = &output->slots[fd == STDERR_FILENO];
    char path[CAIRN_PATH_BYTES];

    if (slot->stream == NULL || !slot->has_pipe || slot->is_unread ||
        access(path_in(path, slot->directory, RUNDIR_RANK_OUTPUT), F_OK) != 0) {
        return true;
    }
    cairn_stream_notice(slot->stream, 0);
    if (cairn_stream_show(slot->stream, cairn_monotonic(), NULL) != CAIRN_OK ||
        cairn_destination_wait(cairn_stream_destination(slot->stream), NULL) != CAIRN_OK) {
        cairn_stream_notice(slot->stream, 0);
        return false;
    }
    return !cairn_stream_is_pending(slot->stream, DBL_MAX);
}

/* ---------------------------------------------------------------- both streams */

void cairn_output_tend(cairn_job_output *output)
{
    for (unsigned i = 0; output != NULL && i < CAIRN_OUTPUT_STREAMS; i++) {
        cairn_output_slot *const slot = &output->slots[i];

        if (slot->stream != NULL && slot->direct.has[CAIRN_DIRECT_FILE]) {
            cairn_messages_try(&slot->messages);
            cairn_offer_follow_name(cairn_stream_destination(slot->stream));
        }
    }
}

cairn_status cairn_output_take_over(cairn_job_output *output, cairn_error *error)
{
    cairn_output_tend(output);
    for (cairn_output_slot *slot = output->slots; slot < output->slots + CAIRN_OUTPUT_STREAMS; slot++) {
        if (slot->stream != NULL && cairn_stream_take_over(slot->stream, error) != CAIRN_OK) {
            return error->status;
        }
    }
    return CAIRN_OK;
}

cairn_status cairn_output_offer(cairn_job_output *output, cairn_error *error)
{
    if (cairn_output_take_over(output, error) != CAIRN_OK) {
        return error->status;
    }
    for (cairn_output_slot *slot = output->slots; slot < output->slots + CAIRN_OUTPUT_STREAMS; slot++) {
        const int number = slot->is_errors ? STDERR_FILENO : STDOUT_FILENO;

        if (slot->stream != NULL && cairn_stream_offer(slot->stream, number, error) != CAIRN_OK) {
            return error->status;
        }
    }
    return CAIRN_OK;
}

cairn_status cairn_output_enter(cairn_job_output *output, cairn_output_phase phase, cairn_error *error)
{
    cairn_status status = CAIRN_OK;

    output->phase = phase;
    output->has_ended = output->has_ended || phase == CAIRN_OUTPUT_ENDED;
    for (cairn_output_slot *slot = output->slots; slot < output->slots + CAIRN_OUTPUT_STREAMS; slot++) {
        status = status == CAIRN_OK && slot->stream != NULL ? cairn_stream_enter(slot->stream, phase, error) : status;
        if (slot->is_unread && phase == CAIRN_OUTPUT_RUNNING) { /* for the next launch */
            (void)mark_unread(slot);
        }
    }
    return status;
}

bool cairn_output_watch(const cairn_job_output *output, double now, struct pollfd events[static CAIRN_OUTPUT_STREAMS])
{
    bool is_pending = false;

    for (unsigned i = 0; i < CAIRN_OUTPUT_STREAMS; i++) {
        cairn_stream *const stream = output != NULL && !output->slots[i].is_unread ? output->slots[i].stream : NULL;

        events[i] = (struct pollfd){.fd = -1};
        if (stream != NULL && cairn_stream_is_pending(stream, now)) {
            events[i] = cairn_destination_event(cairn_stream_destination(stream));
            is_pending = true;
        } else if (stream != NULL && output->slots[i].has_pipe && output->phase == CAIRN_OUTPUT_RUNNING) {
            events[i].fd = output->slots[i].setup.fd;
        }
    }
    return is_pending;
}

cairn_status cairn_output_show(cairn_job_output *output, double now, cairn_error *error)
{
    cairn_status status = CAIRN_OK;

    for (cairn_output_slot *slot = output->slots; slot < output->slots + CAIRN_OUTPUT_STREAMS; slot++) {
        if (status == CAIRN_OK && slot->stream != NULL && !slot->is_unread) {
            status = cairn_stream_show(slot->stream, now, error);
        }
        if (status == CAIRN_OK && output->phase == CAIRN_OUTPUT_RUNNING && has_lost_reader(slot)) {
            status = cairn_fail(error, CAIRN_E_IO, "%s: %s", slot->setup.name, strerror(EPIPE));
        }
    }
    return status;
}

static cairn_destination *destination_of(const cairn_job_output *output, unsigned i)
{
    return output->slots[i].stream != NULL ? cairn_stream_destination(output->slots[i].stream) : NULL;
}

cairn_status cairn_output_wait(cairn_job_output *output, cairn_error *error)
{
    for (unsigned i = 0; i < CAIRN_OUTPUT_STREAMS; i++) {
        cairn_destination *const d = output->slots[i].is_unread ? NULL : destination_of(output, i);
        const cairn_status status = d != NULL ? cairn_destination_wait(d, error) : CAIRN_OK;

        if (status != CAIRN_OK) {
            return status;
        }
    }
    return CAIRN_OK;
}

cairn_status cairn_output_sync(cairn_job_output *output, const cairn_console *console, cairn_error *error)
{
    cairn_status status = CAIRN_OK;

    for (unsigned i = 0; output != NULL && i < CAIRN_OUTPUT_STREAMS; i++) {
        cairn_destination *const d = destination_of(output, i);
        const cairn_status settled =
            d != NULL ? cairn_destination_settle(d, status == CAIRN_OK ? error : NULL) : CAIRN_OK;

        /* A pipe can fail only in a write, which has been reported. */
        status = status == CAIRN_OK && d != NULL && d->is_file ? settled : status;
        if (d != NULL && d->is_file && !output->has_ended && cairn_dropped_get(d->directory) >= 0) {
            cairn_console_print(output->console, CAIRN_WARNING,
                                "the file of %s is its only copy, so resume with >> and not with >", d->name);
        }
        if (output->slots[i].left_path[0] != '\0') {
            const cairn_status caught_up =
                cairn_output_slot_catch_up(&output->slots[i], output->has_ended, status == CAIRN_OK ? error : NULL);

            if (status == CAIRN_OK) { /* the other stream must catch up after a failure too */
                status = caught_up;
            }
        }
    }
    /* For the lines of the launcher and of the supervisor. */
    if (status == CAIRN_OK) {
        status = cairn_output_fd_sync(console->out, stream_names[0], error);
    }
    if (status == CAIRN_OK && output != NULL && output->slots[1].stream != NULL) {
        status = cairn_output_fd_sync(console->err, stream_names[1], error);
    }
    return status;
}

bool cairn_output_has_shown(const cairn_job_output *output)
{
    bool has_shown = false;

    for (unsigned i = 0; i < CAIRN_OUTPUT_STREAMS; i++) {
        has_shown =
            has_shown || (destination_of(output, i) != NULL && !cairn_destination_is_unused(destination_of(output, i)));
    }
    return has_shown;
}

cairn_status cairn_output_take_back(cairn_job_output *output, const uint64_t kept[static CAIRN_OUTPUT_STREAMS],
                                    cairn_error *error)
{
    for (unsigned i = 0; i < CAIRN_OUTPUT_STREAMS; i++) {
        cairn_destination *const d = destination_of(output, i);

        if (d != NULL && d->only_grows && cairn_rewind_to(d, kept[i], error) != CAIRN_OK) {
            return error->status;
        }
    }
    return CAIRN_OK;
}

void cairn_output_correct_steps(cairn_job_output *output)
{
    for (cairn_output_slot *slot = output->slots; slot < output->slots + CAIRN_OUTPUT_STREAMS; slot++) {
        if (slot->stream != NULL && !slot->direct.has[CAIRN_DIRECT_FILE]) { /* or the stand-ins have tried it */
            cairn_step_logs_replace(&output->steps, cairn_stream_destination(slot->stream), slot->is_errors);
        }
    }
}

void cairn_output_record_differences(cairn_job_output *output)
{
    for (cairn_output_slot *slot = output->slots; slot < output->slots + CAIRN_OUTPUT_STREAMS; slot++) {
        if (slot->stream != NULL) {
            cairn_output_slot_record_difference(slot);
        }
    }
    cairn_step_logs_report(&output->steps, output->console, false);
}

void cairn_output_check_end(cairn_job_output *output, bool has_failed)
{
    /* The report of a step's failure is yet to come, and would be missing from a corrected file. */
    const bool may_correct = !has_failed || output->slots[1].stream != NULL;

    for (cairn_output_slot *slot = output->slots; slot < output->slots + CAIRN_OUTPUT_STREAMS; slot++) {
        if (slot->stream != NULL) {
            cairn_output_slot_report(slot, has_failed, may_correct);
        }
    }
    cairn_step_logs_report(&output->steps, output->console, has_failed);
}

/* The reader of a pipe has been told that all output is in DIR, even if a file has caught up. */
cairn_status cairn_output_sync_copies(cairn_job_output *output, bool is_for_good, cairn_error *error)
{
    for (cairn_output_slot *slot = output->slots; slot < output->slots + CAIRN_OUTPUT_STREAMS; slot++) {
        slot->is_duplicate = is_for_good && slot->stream != NULL && cairn_output_fd_is_file(slot->setup.fd) &&
                             cairn_duplicate_prove(cairn_stream_destination(slot->stream));
        if (slot->setup.is_of_script &&
            cairn_duplicate_sync_script(slot->directory, slot->is_duplicate, error) != CAIRN_OK) {
            return error->status;
        }
    }
    return CAIRN_OK;
}

void cairn_output_remove_duplicates(cairn_job_output *output)
{
    for (cairn_output_slot *slot = output->slots; slot < output->slots + CAIRN_OUTPUT_STREAMS; slot++) {
        if (slot->is_duplicate) {
            cairn_duplicate_remove(cairn_stream_destination(slot->stream));
        }
    }
}

void cairn_output_allow_repeats(cairn_job_output *output, bool is_other_attempt)
{
    char path[CAIRN_PATH_BYTES];

    if (is_other_attempt && output->slots[0].setup.is_of_script) { /* the next start may have other streams */
        (void)cairn_replace_file(path_in(path, output->slots[0].directory, RUNDIR_ABANDONED), "", 0, NULL);
    }
    for (unsigned i = 0; i < CAIRN_OUTPUT_STREAMS; i++) {
        cairn_destination *const d = destination_of(output, i);

        for (uint32_t rank = 0; d != NULL && rank < output->ranks; rank++) {
            cairn_output_reader *const reader = &d->readers[rank];

            if (reader->shown.bytes > 0) {
                reader->flags = is_other_attempt ? CAIRN_READER_RESTARTS : reader->flags | CAIRN_READER_REPEATS;
            }
        }
        if (d != NULL && cairn_destination_settle(d, NULL) == CAIRN_OK && is_other_attempt) { /* a failure lasts */
            cairn_piece_list_cut(&d->pieces, 0);
        }
    }
}

/* ---------------------------------------------------------------- files that the options name */

/* *fd is -1 after a failure. */
static cairn_status open_named(const char *path, int flags, int *fd, cairn_error *error)
{
    char parent[CAIRN_PATH_BYTES];
    const cairn_status status = cairn_make_user_directories(cairn_path_parent(parent, path), error);

    *fd = status == CAIRN_OK ? open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC | flags, 0666) : -1;
    return status == CAIRN_OK && *fd < 0 ? cairn_fail_errno(error, errno, path, "open") : status;
}

/* The rank's file in DIR is a link to the user's, which so rolls back and is exact. */
static cairn_status link_rank(const char *directory, uint32_t rank, const char *target, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    int fd = -1;
    cairn_status status = open_named(target, O_TRUNC, &fd, error);

    if (status == CAIRN_OK) {
        status = cairn_output_fd_sync(fd, target, error);
    }
    cairn_close(&fd);
    (void)cairn_rundir_child(path, directory, RUNDIR_RANK_OUTPUT, rank, NULL);
    if (status == CAIRN_OK && symlink(target, path) != 0 && errno != EEXIST) {
        return cairn_fail_errno(error, errno, path, "create a link");
    }
    return status;
}

/* *fd stays -1 if each rank has a file of its own. */
static cairn_status open_files(const cairn_run_options *options, const char *pattern, const char *directory,
                               bool is_new, int *fd, cairn_error *error)
{
    cairn_status status = CAIRN_OK;
    cairn_pack path = {0};

    for (uint32_t rank = 0; status == CAIRN_OK && *fd < 0 && rank < options->ranks; rank++) {
        path.bytes = 0;
        const bool is_per_rank = cairn_pattern_expand(&path, pattern, rank, true);

        if (cairn_pack_string(&path) == NULL) {
            status = cairn_fail_errno(error, ENOMEM, pattern, "open");
        } else if (cairn_debugging_check_output(directory, (char *)path.data, error) != CAIRN_OK ||
                   cairn_originals_save_output(directory, (char *)path.data, error) != CAIRN_OK) {
            status = error->status;
        } else if (!is_per_rank) {
            status = open_named((char *)path.data, is_new && !options->streams.appends ? O_TRUNC : 0, fd, error);
        } else if (is_new) {
            status = link_rank(directory, rank, (char *)path.data, error);
        }
    }
    free(path.data);
    return status == CAIRN_OK && is_new ? cairn_sync_directory(directory, error) : status;
}

/* ---------------------------------------------------------------- beginning and end */

static bool have_one_destination(const cairn_stream_options *streams, const cairn_console *console)
{
    if (streams->file[0] != NULL && streams->file[1] != NULL) {
        return strcmp(streams->file[0], streams->file[1]) == 0;
    }
    return streams->file[0] == NULL && streams->file[1] == NULL && cairn_output_fds_are_one(console->out, console->err);
}

static cairn_stream_layout choose_layout(const cairn_stream_options *streams, const cairn_console *console)
{
    const bool has_two_labels =
        streams->label[0] != NULL && streams->label[1] != NULL && strcmp(streams->label[0], streams->label[1]) != 0;
    const bool merges = have_one_destination(streams, console) && !has_two_labels;

    return (cairn_stream_layout){.errors = merges ? CAIRN_ERRORS_MERGED : CAIRN_ERRORS_APART,
                                 .input = streams->input,
                                 .input_rank = streams->input_rank};
}

static void read_request(cairn_output_slot *slot, const char *step, unsigned i)
{
    cairn_step_request request = {0};

    if (cairn_step_request_read(step, &request, NULL) == CAIRN_OK) {
        slot->setup.is_watched = (request.terminals >> i & 1) != 0;
        slot->is_corrected_by_standin = (request.files >> i & 1) != 0;
    }
    cairn_step_request_free(&request);
}

/* Call it once the record describes the stream's present file. */
static void guard_messages(cairn_output_slot *slot)
{
    cairn_console *const console = slot->setup.console;

    if (slot->direct.has[CAIRN_DIRECT_FILE] && cairn_output_fd_is_file(console->err) &&
        cairn_output_fds_are_one(slot->setup.fd, console->err)) {
        console->messages = &slot->messages;
    }
}

static cairn_status prepare_script(cairn_output_slot *slot, bool is_new, bool is_resume, cairn_error *error)
{
    cairn_console *const console = slot->setup.console;
    const int fd = slot->setup.fd;
    const cairn_status status = cairn_takeover_choose(&slot->direct, slot->directory, fd, is_new, is_resume, error);
    char path[CAIRN_PATH_BYTES];

    slot->setup.direct = &slot->direct;
    slot->setup.messages = &slot->messages;
    slot->messages = (cairn_messages){.record = &slot->direct, .fd = fd, .is_errors = slot->is_errors};
    if (cairn_direct_is_first(&slot->direct) && !slot->direct.has[CAIRN_DIRECT_STARTED]) {
        guard_messages(slot);
    }
    slot->has_pipe = cairn_output_fd_is_pipe(fd) && !slot->direct.has[CAIRN_DIRECT_FILE];
    (void)unlink(path_in(path, slot->directory, RUNDIR_UNREAD));

    const bool expects_all = cairn_output_fd_is_file(fd) || (slot->has_pipe && !is_resume);

    if (slot->direct.has[CAIRN_DIRECT_DEVICE] && expects_all && !slot->is_errors) {
        cairn_console_print(console, CAIRN_WARNING, "%s lacks what the run has printed to a device such as /dev/null",
                            slot->setup.name);
    }
    return status;
}

static cairn_status open_stream(cairn_job_output *o, unsigned i, const char *directory,
                                const cairn_run_options *options, bool is_new, cairn_error *error)
{
    const char *const pattern = options->streams.file[i];
    cairn_output_slot *const slot = &o->slots[i];

    (void)cairn_path_format(slot->directory, NULL, "%s", directory);
    slot->is_errors = i == 1;
    slot->is_quiet = options->quiet;
    slot->setup = (cairn_stream_setup){.console = o->console,
                                       .directory = slot->directory,
                                       .name = pattern != NULL ? pattern : stream_names[i],
                                       .fd = i == 0 ? o->console->out : o->console->err,
                                       .ranks = o->ranks,
                                       .label = options->streams.label[i],
                                       .is_of_script = options->kind.is_script,
                                       .is_forced = options->force && !options->kind.is_step,
                                       .wish = options->is_resume ? CAIRN_PIPE_NEW_LINES : CAIRN_PIPE_ALL_LINES,
                                       .only_grows = options->kind.is_step && pattern == NULL,
                                       .may_be_data = i == 0 && !have_one_destination(&options->streams, o->console),
                                       .step = options->kind.is_step ? options->dir : NULL};
    if (options->new_lines) {
        slot->setup.wish = CAIRN_PIPE_LOG;
    } else if (options->all_lines) {
        slot->setup.wish = CAIRN_PIPE_AGAIN;
    }
    if (slot->setup.only_grows) {
        read_request(slot, options->dir, i);
    }
    if (pattern != NULL) {
        const cairn_status status = open_files(options, pattern, directory, is_new, &slot->file, error);

        slot->setup.fd = slot->file;
        if (status != CAIRN_OK || slot->file < 0) {
            return status;
        }
    }
    if (options->kind.is_script && prepare_script(slot, is_new, options->is_resume, error) != CAIRN_OK) {
        return error->status;
    }
    const cairn_status status = cairn_output_slot_open(slot, options->is_resume, error);

    guard_messages(slot);
    return status;
}

/* The record of a stream's file, which the previous attempt has in `entry`, goes to this directory. */
static cairn_status inherit_file(const cairn_run_options *options, cairn_rundir_entry entry, const char *directory,
                                 cairn_error *error)
{
    char previous[CAIRN_PATH_BYTES];
    char from[CAIRN_PATH_BYTES];
    char to[CAIRN_PATH_BYTES];

    (void)cairn_rundir_of_run(previous, options->dir, options->attempts->previous_run, entry, NULL);
    if (access(path_in(from, previous, RUNDIR_OUTPUT_FILE), F_OK) != 0) {
        return CAIRN_OK;
    }
    if (cairn_make_directories(directory, error) != CAIRN_OK) {
        return error->status;
    }
    if (rename(from, path_in(to, directory, RUNDIR_OUTPUT_FILE)) != 0) {
        return cairn_fail_errno(error, errno, from, "rename");
    }
    return CAIRN_OK;
}

/* Each attempt of --own-restart is a new run, but `cairn resume` continues the files of the previous
 * one. It also keeps its streams together or apart as they were, unless both go to one file now. */
static cairn_status follow_attempt(const cairn_job_output *o, const char *directory, const char *errors,
                                   const cairn_run_options *options, cairn_stream_layout *layout, cairn_error *error)
{
    const bool has_one_file =
        cairn_output_fd_is_file(o->console->out) && cairn_output_fds_are_one(o->console->out, o->console->err);
    char previous[CAIRN_PATH_BYTES];
    cairn_stream_layout earlier;

    (void)cairn_rundir_of_run(previous, options->dir, options->attempts->previous_run, RUNDIR_OUTPUT, NULL);
    if (!has_one_file && cairn_stream_layout_read(previous, &earlier, NULL) == CAIRN_OK) {
        layout->errors = earlier.errors;
    }
    if (inherit_file(options, RUNDIR_OUTPUT, directory, error) != CAIRN_OK) {
        return error->status;
    }
    return inherit_file(options, RUNDIR_ERRORS, errors, error);
}

static cairn_status open_streams(cairn_job_output *o, const char *directory, const cairn_run_options *options,
                                 cairn_error *error)
{
    char errors[CAIRN_PATH_BYTES];
    char mark[CAIRN_PATH_BYTES];
    cairn_stream_layout layout = {0};
    bool is_new = false;
    cairn_status status = cairn_format_check_directory(directory, CAIRN_OUTPUT_FORMAT, error);

    (void)cairn_rundir_child(errors, cairn_path_parent(errors, directory), RUNDIR_ERRORS, 0, NULL);
    if (status == CAIRN_OK && access(path_in(mark, directory, RUNDIR_ABANDONED), F_OK) == 0) {
        cairn_takeover_forget(errors);
        cairn_takeover_forget(directory);
        (void)unlink(mark);
    }
    if (status == CAIRN_OK && options->kind.is_part) {
        status = cairn_stream_layout_read(directory, &layout, error);
        is_new = status == CAIRN_E_NOT_FOUND;
    }
    if (is_new) {
        layout = choose_layout(&options->streams, o->console);
        status = CAIRN_OK;
    }
    if (status == CAIRN_OK && options->is_resume && options->attempts != NULL &&
        options->attempts->previous_run[0] != '\0') {
        status = follow_attempt(o, directory, errors, options, &layout, error);
    }
    status = status == CAIRN_OK ? open_stream(o, 0, directory, options, is_new, error) : status;
    if (status == CAIRN_OK && layout.errors == CAIRN_ERRORS_APART) {
        status = cairn_make_directories(errors, error);
        status = status == CAIRN_OK ? open_stream(o, 1, errors, options, is_new, error) : status;
    }
    status = status == CAIRN_OK && is_new ? cairn_stream_layout_write(directory, &layout, error) : status;

    const bool is_piped = o->slots[0].direct.fd < 0 && o->slots[1].direct.fd < 0;

    return status == CAIRN_OK
               ? cairn_format_claim_directory(directory, is_piped ? CAIRN_PIPED_FORMAT : CAIRN_OUTPUT_FORMAT, error)
               : status;
}

/* With --undo-files, and before a launcher ran natively, an earlier start may have had more ranks. */
static uint32_t count_ranks(const char *directory, const cairn_run_options *options)
{
    uint64_t *ranks = NULL;
    size_t count = 0;

    if (options->kind.ranks_keep_journal || options->kind.is_native) {
        (void)cairn_rundir_list(directory, RUNDIR_RANK_OUTPUT, &ranks, &count, NULL);
    }
    const uint32_t earlier = count > 0 && ranks[0] < RANKS_MAX ? (uint32_t)ranks[0] + 1 : 0;

    free(ranks);
    return earlier > options->ranks ? earlier : options->ranks;
}

cairn_status cairn_output_open(cairn_job_output **out, const char *directory, const cairn_run_options *options,
                               cairn_console *console, cairn_error *error)
{
    cairn_job_output *const o = calloc(1, sizeof *o);

    if (o == NULL) {
        return cairn_fail(error, CAIRN_E_NOMEM, "no memory for the output of %u ranks", options->ranks);
    }
    *o = (cairn_job_output){.console = console,
                            .wrapper.console = console,
                            .ranks = count_ranks(directory, options),
                            .steps.dir = options->kind.is_script ? options->dir : NULL,
                            .slots = {{.file = -1, .direct.fd = -1}, {.file = -1, .direct.fd = -1}}};

    if (options->kind.is_native) {
        char errors[CAIRN_PATH_BYTES];

        (void)cairn_rundir_child(errors, cairn_path_parent(errors, directory), RUNDIR_ERRORS, 0, NULL);
        const uint32_t count = count_ranks(errors, options);

        o->ranks = count > o->ranks ? count : o->ranks;
    }
    if (cairn_config_is_set(CONFIG_OWN_LOG)) {
        cairn_neighbours_declare_own_log();
        cairn_config_set(CONFIG_OWN_LOG, NULL); /* it does not hold for the commands of the script */
    }
    const cairn_status status = open_streams(o, directory, options, error);
    if (status != CAIRN_OK) {
        cairn_output_close(o);
        return status;
    }
    note_reader(directory, false);
    *out = o;
    return CAIRN_OK;
}

void cairn_output_close(cairn_job_output *output)
{
    for (unsigned i = 0; output != NULL && i < CAIRN_OUTPUT_STREAMS; i++) {
        if (output->slots[i].direct.has[CAIRN_DIRECT_FILE]) {
            (void)cairn_messages_release(&output->slots[i].messages);
        }
        cairn_stream_close(output->slots[i].stream);
        cairn_close(&output->slots[i].file);
        cairn_direct_close(&output->slots[i].direct);
        output->console->messages = NULL;
    }
    if (output != NULL) {
        free(output->wrapper.ending.data);
        free(output->steps.replaced);
    }
    free(output);
}
