#include "command/supervisor/output.h"

#include "command/supervisor/output/pattern.h"
#include "foundation/base/parse.h"
#include "foundation/base/text.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/steps/step.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

static const char *const stream_names[CAIRN_OUTPUT_STREAMS] = {"standard output", "standard error"};

struct cairn_output {
    cairn_console *console;
    uint32_t ranks;
    cairn_stream *streams[CAIRN_OUTPUT_STREAMS]; /* NULL: there is none to show */
    cairn_stream *shown[CAIRN_OUTPUT_STREAMS];   /* the same without gaps */
    unsigned count;
    int files[CAIRN_OUTPUT_STREAMS]; /* that the options name, or -1 */

    bool passes_others;
    char line[256]; /* of the launcher's standard output */
    size_t line_bytes;
};

/* ---------------------------------------------------------------- notices */

static void take_line(cairn_output *o)
{
    o->line[o->line_bytes] = '\0';

    const char *at = strstr(o->line, CAIRN_OUTPUT_NOTICE);
    uint32_t rank;
    if (o->passes_others) { /* a notice may follow an incomplete line */
        const size_t bytes = at == NULL ? o->line_bytes : (size_t)(at - o->line);

        (void)(bytes == 0 || cairn_console_write_out(o->console, o->line, bytes)); /* the next write reports it */
    } else if (at == NULL) {
        cairn_console_write_err(o->console, o->line, o->line_bytes);
    }
    if (at != NULL && cairn_take_text(&at, CAIRN_OUTPUT_NOTICE) && cairn_take_u32(&at, &rank) && rank < o->ranks) {
        cairn_stream *const stream = o->streams[cairn_take_text(&at, CAIRN_OUTPUT_OF_ERRORS)];

        if (stream != NULL) {
            cairn_stream_notice(stream, rank);
        }
    }
    o->line_bytes = 0;
}

void cairn_output_pass_others(cairn_output *output, bool passes_others)
{
    output->passes_others = passes_others;
}

void cairn_output_take_notices(cairn_output *output, const char *data, size_t bytes)
{
    for (size_t i = 0; i < bytes; i++) {
        output->line[output->line_bytes++] = data[i];
        if (data[i] == '\n' || output->line_bytes == sizeof output->line - 1) {
            take_line(output);
        }
    }
}

/* ---------------------------------------------------------------- both streams */

cairn_status cairn_output_enter(cairn_output *output, cairn_output_phase phase, cairn_error *error)
{
    cairn_status status = CAIRN_OK;

    output->line_bytes = 0;
    for (unsigned i = 0; i < output->count; i++) {
        status = status == CAIRN_OK ? cairn_stream_enter(output->shown[i], phase, error) : status;
    }
    return status;
}

bool cairn_output_watch(const cairn_output *output, double now, struct pollfd events[static CAIRN_OUTPUT_STREAMS])
{
    bool is_pending = false;

    for (unsigned i = 0; i < CAIRN_OUTPUT_STREAMS; i++) {
        cairn_stream *const stream = output != NULL ? output->shown[i] : NULL;

        events[i] = (struct pollfd){.fd = -1};
        if (stream != NULL && cairn_stream_is_pending(stream, now)) {
            events[i] = cairn_destination_event(cairn_stream_destination(stream));
            is_pending = true;
        }
    }
    return is_pending;
}

cairn_status cairn_output_show(cairn_output *output, double now, cairn_error *error)
{
    cairn_status status = CAIRN_OK;

    for (unsigned i = 0; i < output->count; i++) {
        status = status == CAIRN_OK ? cairn_stream_show(output->shown[i], now, error) : status;
    }
    return status;
}

cairn_status cairn_output_wait(cairn_output *output, cairn_error *error)
{
    cairn_status status = CAIRN_OK;

    for (unsigned i = 0; i < output->count; i++) {
        status =
            status == CAIRN_OK ? cairn_destination_wait(cairn_stream_destination(output->shown[i]), error) : status;
    }
    return status;
}

cairn_status cairn_output_sync(cairn_output *output, const cairn_console *console, cairn_error *error)
{
    cairn_status status = CAIRN_OK;

    for (unsigned i = 0; output != NULL && i < output->count; i++) {
        cairn_destination *const d = cairn_stream_destination(output->shown[i]);
        const cairn_status settled = cairn_destination_settle(d, status == CAIRN_OK ? error : NULL);

        /* A pipe can fail only in a write, which has been reported. */
        status = status == CAIRN_OK && d->is_file ? settled : status;
    }
    /* For the lines of the launcher and of the supervisor. */
    status = status == CAIRN_OK ? cairn_destination_sync_file(console->out, stream_names[0], error) : status;
    if (status == CAIRN_OK && output != NULL && output->streams[1] != NULL) {
        status = cairn_destination_sync_file(console->err, stream_names[1], error);
    }
    return status;
}

bool cairn_output_has_shown(const cairn_output *output)
{
    bool has_shown = false;

    for (unsigned i = 0; i < output->count; i++) {
        for (uint32_t rank = 0; rank < output->ranks; rank++) {
            has_shown = has_shown || cairn_stream_destination(output->shown[i])->readers[rank].shown.bytes > 0;
        }
    }
    return has_shown;
}

cairn_status cairn_output_check_end(cairn_output *output, cairn_error *error)
{
    for (unsigned i = 0; i < output->count; i++) {
        cairn_stream_check_end(output->shown[i]);
    }
    const char *const exact = output->streams[0] != NULL ? cairn_stream_spoiled(output->streams[0]) : NULL;

    return exact == NULL ? CAIRN_OK
                         : cairn_fail(error, CAIRN_E_MISMATCH,
                                      "the binary data on standard output is wrong, because it differed after a "
                                      "rollback: the program has ended, so use its exact output in %s",
                                      exact);
}

void cairn_output_allow_repeats(cairn_output *output)
{
    for (unsigned i = 0; i < output->count; i++) {
        cairn_destination *const d = cairn_stream_destination(output->shown[i]);

        for (uint32_t rank = 0; rank < output->ranks; rank++) {
            d->readers[rank].repeats = d->readers[rank].shown.bytes > 0;
        }
        (void)cairn_destination_settle(d, NULL); /* a failure lasts */
    }
}

/* ---------------------------------------------------------------- files that the options name */

/* *fd is -1 after a failure. */
static cairn_status open_named(const char *path, int flags, int *fd, cairn_error *error)
{
    char parent[CAIRN_PATH_BYTES];
    const cairn_status status = cairn_make_directories(cairn_path_parent(parent, path), error);

    *fd = status == CAIRN_OK ? open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC | flags, 0666) : -1;
    return status == CAIRN_OK && *fd < 0 ? cairn_fail_errno(error, errno, path, "open") : status;
}

/* The rank's file in DIR is a link to the user's, which so rolls back and is exact. */
static cairn_status link_rank(const char *directory, uint32_t rank, const char *target, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    int fd = -1;
    cairn_status status = open_named(target, O_TRUNC, &fd, error);

    status = status == CAIRN_OK ? cairn_destination_sync_file(fd, target, error) : status;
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
    struct stat out;
    struct stat err;

    if (streams->file[0] != NULL && streams->file[1] != NULL) {
        return strcmp(streams->file[0], streams->file[1]) == 0;
    }
    return streams->file[0] == NULL && streams->file[1] == NULL && fstat(console->out, &out) == 0 &&
           fstat(console->err, &err) == 0 && out.st_dev == err.st_dev && out.st_ino == err.st_ino;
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

static bool is_watched(const cairn_run_options *options, unsigned stream)
{
    cairn_step_request request = {0};
    const bool is_terminal = options->step > 0 && cairn_step_request_read(options->dir, &request, NULL) == CAIRN_OK &&
                             (request.terminals >> stream & 1) != 0;

    cairn_step_request_free(&request);
    return is_terminal;
}

static cairn_status open_stream(cairn_output *o, unsigned i, const char *directory, const cairn_run_options *options,
                                bool is_new, cairn_error *error)
{
    const char *const pattern = options->streams.file[i];
    cairn_stream_setup setup = {.console = o->console,
                                .directory = directory,
                                .name = pattern != NULL ? pattern : stream_names[i],
                                .fd = i == 0 ? o->console->out : o->console->err,
                                .ranks = options->ranks,
                                .label = options->streams.label[i],
                                .is_errors = i == 1,
                                .may_be_data = i == 0 && !have_one_destination(&options->streams, o->console),
                                .is_script = options->script,
                                .is_watched = pattern == NULL && is_watched(options, i),
                                .dir = options->dir,
                                .step = options->step > 0 ? options->dir : NULL};

    if (pattern != NULL) {
        const cairn_status status = open_files(options, pattern, directory, is_new, &o->files[i], error);

        setup.fd = o->files[i];
        if (status != CAIRN_OK || setup.fd < 0) {
            return status;
        }
    }
    const cairn_status status = cairn_stream_open(&o->streams[i], &setup, error);

    if (status == CAIRN_OK) {
        o->shown[o->count++] = o->streams[i];
    }
    return status;
}

static cairn_status open_streams(cairn_output *o, const char *directory, const cairn_run_options *options,
                                 cairn_error *error)
{
    char errors[CAIRN_PATH_BYTES];
    cairn_stream_layout layout = {0};
    bool is_new = false;
    cairn_status status = cairn_format_check_directory(directory, CAIRN_OUTPUT_FORMAT, error);

    if (status == CAIRN_OK && (options->script || options->step > 0)) {
        status = cairn_stream_layout_read(directory, &layout, error);
        is_new = status == CAIRN_E_NOT_FOUND;
    }
    if (is_new) {
        layout = choose_layout(&options->streams, o->console);
        status = CAIRN_OK;
    }
    status = status == CAIRN_OK ? open_stream(o, 0, directory, options, is_new, error) : status;
    if (status == CAIRN_OK && layout.errors == CAIRN_ERRORS_APART) {
        (void)cairn_rundir_child(errors, cairn_path_parent(errors, directory), RUNDIR_ERRORS, 0, NULL);
        status = cairn_make_directories(errors, error);
        status = status == CAIRN_OK ? open_stream(o, 1, errors, options, is_new, error) : status;
    }
    status = status == CAIRN_OK && is_new ? cairn_stream_layout_write(directory, &layout, error) : status;
    return status == CAIRN_OK ? cairn_format_claim_directory(directory, CAIRN_OUTPUT_FORMAT, error) : status;
}

cairn_status cairn_output_open(cairn_output **out, const char *directory, const cairn_run_options *options,
                               cairn_console *console, cairn_error *error)
{
    cairn_output *const o = calloc(1, sizeof *o);

    if (o == NULL) {
        return cairn_fail(error, CAIRN_E_NOMEM, "no memory for the output of %u ranks", options->ranks);
    }
    *o = (cairn_output){.console = console, .ranks = options->ranks, .files = {-1, -1}};

    const cairn_status status = open_streams(o, directory, options, error);
    if (status != CAIRN_OK) {
        cairn_output_close(o);
        return status;
    }
    *out = o;
    return CAIRN_OK;
}

void cairn_output_close(cairn_output *output)
{
    for (unsigned i = 0; output != NULL && i < CAIRN_OUTPUT_STREAMS; i++) {
        cairn_stream_close(output->shown[i]);
        cairn_close(&output->files[i]);
    }
    free(output);
}
