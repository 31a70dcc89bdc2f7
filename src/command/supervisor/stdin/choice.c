#include "command/supervisor/stdin/choice.h"

#include "command/start/facts.h"
#include "command/supervisor/restart/own_restart.h"
#include "command/supervisor/stdin/edited.h"
#include "command/supervisor/stdin/further.h"
#include "command/supervisor/stdin/kinds.h"
#include "command/supervisor/stdin/stream.h"
#include "command/supervisor/steps/end.h"
#include "foundation/os/dir.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/proc.h"
#include "foundation/os/time.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/spool.h"
#include "foundation/rundir/stdin/check.h"
#include "foundation/rundir/steps/step.h"

#include <errno.h>
#include <inttypes.h>
#include <math.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

/* Stands for input that is known to differ from the run's, although not all of it has arrived. */
#define OTHER_INPUT "00000000000000000000000000000002"

/* A pipe may stay silent for ever, as under ssh. So after this long a silence the job is launched,
 * and the comparison goes on while it runs. */
#define SILENCE_SECONDS 1.0
/* Input that can only be compared by its checksum is held in memory. No run has had a longer pipe
 * without a copy. */
#define SPOOL_BYTES_MAX ((uint64_t)256 << 20)

static bool is_copied(const char *digest)
{
    return strcmp(digest, CAIRN_INPUT_IS_COPIED) == 0;
}

static bool is_empty(const char *digest)
{
    char empty[CAIRN_DIGEST_TEXT_BYTES];

    cairn_digest_print(cairn_digest_of("", 0), empty);
    return strcmp(digest, empty) == 0;
}

static void set_digest(char to[static CAIRN_DIGEST_TEXT_BYTES], const char *digest)
{
    (void)snprintf(to, CAIRN_DIGEST_TEXT_BYTES, "%s", digest);
}

static bool is_stream(const cairn_input_source *source)
{
    return source->kind != CAIRN_SOURCE_NONE && source->kind != CAIRN_SOURCE_FILE;
}

static bool gives_nothing(const cairn_input_source *source)
{
    return source->has_ended && cairn_input_source_seen(source) == 0;
}

static void await_source(const cairn_input_source *source, double deadline)
{
    (void)poll(&(struct pollfd){.fd = cairn_input_source_descriptor(source), .events = POLLIN}, 1,
               cairn_ms_until(fmin(deadline, cairn_monotonic() + SILENCE_SECONDS)));
}

/* As cairn_run's `has_state`, which is not known before the lock is taken. */
static bool has_state(const cairn_run_record *record, const cairn_run_options *options)
{
    return record->launches > 0 &&
           (options->resume_arguments != NULL || cairn_run_has_snapshots(cairn_run_facts_of(options->dir, record)));
}

/* ---------------------------------------------------------------- before the lock */

/* Consumes only bytes that the copy has, so a new run can still get them. CAIRN_E_STATE: the source
 * differs. */
static cairn_status compare_with_copy(cairn_input_source *source, cairn_input_copy *copy, cairn_console *console,
                                      cairn_error *error)
{
    const double began = cairn_monotonic();
    double heard_at = began;
    bool has_explained = false;

    for (uint64_t compared = source->offset;;) {
        cairn_status status = cairn_input_source_look(source, error);
        const uint64_t seen = cairn_input_source_seen(source);

        if (status == CAIRN_OK && seen > compared) {
            status = cairn_input_copy_compare(copy, source->data + (compared - source->offset),
                                              (size_t)(seen - compared), compared, error);
            compared = seen;
            heard_at = cairn_monotonic();
        }
        if (status != CAIRN_OK || copy->bytes == 0 || (seen >= copy->bytes && !copy->is_complete)) {
            return status;
        }
        if (source->has_ended) {
            return seen > 0 && seen < copy->bytes ? CAIRN_E_STATE : CAIRN_OK;
        }
        if (!has_explained && cairn_monotonic() >= began + SILENCE_SECONDS) {
            has_explained = true;
            cairn_console_print(console, CAIRN_NOTE,
                                "standard input is expected to repeat the %" PRIu64 " bytes that the run has got",
                                copy->bytes);
        }
        if (cairn_monotonic() >= heard_at + SILENCE_SECONDS) {
            return CAIRN_OK;
        }
        if (source->is_full && source->bytes > 0) {
            cairn_input_source_move(source);
        } else {
            await_source(source, heard_at + SILENCE_SECONDS);
        }
    }
}

static cairn_status examine_for_copy(cairn_job_input *input, const cairn_run_record *record,
                                     const cairn_run_options *options, cairn_console *console, cairn_error *error)
{
    cairn_input_source *const source = cairn_input_source_get();
    cairn_status status = CAIRN_OK;

    if (source->kind != CAIRN_SOURCE_TERMINAL) {
        status = compare_with_copy(source, &input->earlier, console, error);
    }
    /* Whatever follows an equal beginning is to be accepted too. */
    const bool is_wanted_anyway = options->other_input && record->transparent == 0 &&
                                  source->kind != CAIRN_SOURCE_TERMINAL && cairn_input_source_seen(source) > 0 &&
                                  !source->has_ended;

    if (status == CAIRN_E_STATE || is_wanted_anyway) {
        set_digest(input->digest, is_stream(source) ? OTHER_INPUT : "");
    } else if (!record->finished || input->earlier.bytes == 0 || !gives_nothing(source) || options->repeats_input) {
        set_digest(input->digest, CAIRN_INPUT_IS_COPIED);
    }
    /* Damage matters only if the copy is used, and is then found again. */
    return status == CAIRN_E_STATE || status == CAIRN_E_CORRUPT ? CAIRN_OK : status;
}

/* The run has only the checksum of its input: it has read a file or nothing, or an earlier release
 * has started it. A pipe is read to its end for the comparison, and then serves as that file. */
static cairn_status examine_for_checksum(cairn_job_input *input, const cairn_run_record *record, cairn_console *console,
                                         cairn_error *error)
{
    cairn_input_source *const source = cairn_input_source_get();
    const bool had_none = is_empty(record->input);
    const double deadline = cairn_monotonic() + (had_none ? 0 : SILENCE_SECONDS);
    char path[CAIRN_PATH_BYTES];
    cairn_status status = CAIRN_OK;

    input->file = memfd_create("cairn-input", MFD_CLOEXEC);
    while (source->kind != CAIRN_SOURCE_TERMINAL && (status = cairn_input_source_look(source, error)) == CAIRN_OK &&
           (status = cairn_write_at(input->file, source->data, source->bytes, source->offset, "standard input",
                                    error)) == CAIRN_OK &&
           !source->has_ended && !had_none && cairn_input_source_seen(source) <= SPOOL_BYTES_MAX &&
           (cairn_input_source_seen(source) > 0 || cairn_monotonic() < deadline)) {
        if (source->is_full && source->bytes > 0) {
            cairn_input_source_move(source);
        } else {
            await_source(source, INFINITY);
        }
    }
    cairn_input_copy_init_file(&input->earlier, cairn_proc_path(path, getpid(), "fd/%d", input->file));
    if (status == CAIRN_OK) {
        status = cairn_input_copy_refresh(&input->earlier, error);
    }
    if (!source->has_ended || cairn_input_source_seen(source) == 0) {
        cairn_close(&input->file);
    }
    if (source->has_ended || cairn_input_source_seen(source) == 0) {
        return status;
    }
    if (had_none) {
        cairn_console_print(console, CAIRN_NOTE,
                            "the run was started without standard input, and gets none of this one");
    } else {
        set_digest(input->digest, OTHER_INPUT);
    }
    return status;
}

static bool may_continue(const cairn_run_record *record, const cairn_run_options *options)
{
    if (cairn_own_restart_follows(options, record)) {
        return false;
    }
    return !options->start_over && !options->is_next_attempt &&
           cairn_identity_same_arguments(&(cairn_identity){.job = options->job}, record) &&
           (!record->finished || options->unless_done >= 0 || options->back_to > 0 || options->from != NULL);
}

/* A command without a launcher reads a device such as /dev/zero itself, unless its run has a copy. */
static void adapt_source(cairn_input_source *source, const cairn_run_options *options, bool has_copy)
{
    static bool is_device;

    source->is_exact = options->kind.is_script;
    is_device = is_device || (source->kind == CAIRN_SOURCE_DEVICE && cairn_kinds_is_stateless(source->fd));
    if (is_device) {
        source->has_ended = source->is_exact && !has_copy;
        source->kind = source->has_ended ? CAIRN_SOURCE_NONE : CAIRN_SOURCE_DEVICE;
    }
}

/* The companion then finds the run's copy, as it does after a rollback. */
static void keep_original(cairn_job_input *input, const cairn_run_record *record, const cairn_run_options *options,
                          cairn_console *console)
{
    char digest[CAIRN_DIGEST_TEXT_BYTES];

    if (options->other_input || options->force || !cairn_input_precedes_requeue(options->dir, record)) {
        return;
    }
    cairn_job_input_digest(input, digest);
    input->is_edited = strcmp(digest, record->input) != 0;
    if (input->is_edited) {
        cairn_console_print(console, CAIRN_WARNING,
                            "the file of standard input has been edited; the run in %s continues with the original",
                            options->dir);
    }
    set_digest(input->digest, record->input);
}

cairn_status cairn_input_consider(cairn_job_input *input, const cairn_run_options *options, cairn_console *console,
                                  cairn_error *error)
{
    cairn_input_source *const source = cairn_input_source_get();
    char path[CAIRN_PATH_BYTES];
    cairn_run_record *record = NULL;
    const bool has_record = cairn_run_record_read(options->dir, &record, NULL) == CAIRN_OK;
    const bool has_copy = has_record && is_copied(record->input);
    const bool continues = has_record && may_continue(record, options);
    cairn_status status = CAIRN_OK;

    adapt_source(source, options, continues && has_copy);
    if (source->kind == CAIRN_SOURCE_FILE) {
        input->file = STDIN_FILENO;
        input->offset = (off_t)source->start;
    }
    cairn_input_copy_init(&input->earlier, has_copy ? cairn_input_copy_dir(path, options->dir, record->run) : "");
    const bool is_readable =
        has_copy && cairn_input_copy_refresh(&input->earlier, NULL) == CAIRN_OK && input->earlier.sums >= 0;

    /* A run that begins anew could not get the compared bytes from a copy that has dropped them. */
    if (continues && is_readable &&
        (cairn_dropped_get(input->earlier.path) < 0 || record->finished || has_state(record, options))) {
        status = examine_for_copy(input, record, options, console, error);
    } else if (has_copy && (continues || options->repeats_input)) {
        set_digest(input->digest, CAIRN_INPUT_IS_COPIED);
    } else if (is_stream(source) && continues && record->input[0] != '\0' &&
               (record->finished || options->take_over > 0 || has_state(record, options))) {
        status = examine_for_checksum(input, record, console, error);
    } else if (is_stream(source)) {
        /* Without a state there is nothing that the input could contradict. */
        set_digest(input->digest, CAIRN_INPUT_IS_COPIED);
        input->is_unknown = continues;
    } else if (continues && source->kind == CAIRN_SOURCE_FILE) {
        keep_original(input, record, options, console);
    }
    cairn_run_record_free(record);
    return status;
}

/* ---------------------------------------------------------------- with the lock */

static cairn_status new_stream(cairn_job_input *input, const cairn_run *run, const char *dir, cairn_error *error)
{
    cairn_input_stream *const stream = calloc(1, sizeof *stream);

    if (stream == NULL) {
        return cairn_fail(error, CAIRN_E_NOMEM, "standard input");
    }
    stream->options = run->options;
    stream->console = run->console;
    stream->source = stream->origin = cairn_input_source_get();
    stream->stored = stream->source->offset;
    stream->pipe = -1;
    cairn_input_copy_init(&stream->copy, dir);
    cairn_input_copy_init(&stream->feed.copy, dir);
    if (input->file != STDIN_FILENO) {
        cairn_close(&input->file);
    }
    input->file = -1;
    input->stream = stream;
    set_digest(input->digest, CAIRN_INPUT_IS_COPIED);
    set_digest(run->record->input, CAIRN_INPUT_IS_COPIED);
    return CAIRN_OK;
}

/* The new copy begins with so many bytes of the earlier one, whose files are open. What is typed
 * may be private. */
static cairn_status create_copy(cairn_job_input *input, uint64_t inherited, bool is_typed, cairn_error *error)
{
    cairn_input_copy *const copy = &input->stream->copy;
    char block[CAIRN_INPUT_BLOCK_BYTES];

    (void)cairn_remove_tree(copy->dir, NULL);
    if (cairn_make_directories(copy->dir, error) != CAIRN_OK) {
        return error->status;
    }
    (void)chmod(copy->dir, 0700);
    if (cairn_input_copy_create(copy, is_typed, error) != CAIRN_OK) {
        return error->status;
    }
    if (inherited > input->earlier.bytes) {
        return cairn_fail(error, CAIRN_E_CORRUPT, "%s, the copy of standard input, has lost its end",
                          input->earlier.path);
    }
    while (copy->bytes < inherited) {
        size_t bytes = 0;

        if (cairn_input_copy_read(&input->earlier, copy->bytes, block, &bytes, error) != CAIRN_OK) {
            return error->status;
        }
        bytes = inherited - copy->bytes < bytes ? (size_t)(inherited - copy->bytes) : bytes;
        if (cairn_input_copy_store(copy, block, bytes, copy->bytes, is_typed, error) != CAIRN_OK) {
            return error->status;
        }
    }
    return CAIRN_OK;
}

/* The companion of a script sees only that the stand-in of a step polls the input. */
static bool has_reading_step(const char *dir)
{
    char step[CAIRN_PATH_BYTES];
    cairn_input_copy copy;
    bool has = false;

    for (uint64_t number = cairn_step_count(dir); number > 0 && !has; number--) {
        (void)cairn_rundir_numbered(step, dir, RUNDIR_STEP, number, NULL);
        cairn_input_copy_init(&copy, step);
        has = !cairn_step_has_ended(step) && cairn_input_copy_taken(&copy) > 0 &&
              !cairn_step_has(step, RUNDIR_STEP_INPUT_END);
    }
    return has;
}

/* Connects the source to a copy that has its beginning from an earlier start. */
static cairn_status continue_copy(cairn_job_input *input, bool is_refused, cairn_error *error)
{
    cairn_input_stream *const stream = input->stream;
    cairn_input_source *const source = stream->source;
    const cairn_input_copy *const copy = &stream->copy;
    const bool is_terminal = source->kind == CAIRN_SOURCE_TERMINAL;
    const bool needs_writer = copy->bytes > 0 && !copy->is_typed;

    if (!is_terminal && !is_refused && !gives_nothing(source)) {
        return CAIRN_OK;
    }
    if (copy->is_complete) {
        return cairn_input_stream_end(stream, error);
    }
    if (is_terminal && !needs_writer) {
        if (!copy->is_typed) {
            cairn_console_print(stream->console, CAIRN_NOTE,
                                "the run's standard input was a pipe that gave nothing; it is now the terminal");
        }
        source->offset = stream->stored = copy->bytes;
        return CAIRN_OK;
    }
    if (needs_writer && !stream->options->other_input) {
        return cairn_fail(error, CAIRN_E_STATE,
                          "the standard input of the run in %s had not ended after %" PRIu64 " bytes: resume the run "
                          "in the same pipeline, or add --other-input to end the input there",
                          stream->options->dir, copy->bytes);
    }
    /* Only a companion can tell whether the program waits for more. */
    if (stream->options->kind.saves_processes && !stream->options->other_input && !stream->options->force) {
        if (copy->bytes > 0 && has_reading_step(stream->options->dir)) {
            return cairn_fail(error, CAIRN_E_STATE,
                              "a step of the run in %s reads standard input, which had not ended: resume the run on a "
                              "terminal, or add --other-input to end the input there",
                              stream->options->dir);
        }
        cairn_console_print(stream->console, CAIRN_NOTE,
                            "the run's standard input was a %s that had not ended, and gets nothing more now",
                            copy->is_typed ? "terminal" : "pipe");
        stream->source = NULL;
        return cairn_input_copy_set_cut(copy, true, error);
    }
    cairn_console_print(stream->console, copy->is_typed && copy->bytes == 0 ? CAIRN_NOTE : CAIRN_WARNING,
                        "the run's standard input was a %s that had not ended; it now ends after %" PRIu64 " bytes",
                        copy->is_typed ? "terminal" : "pipe", copy->bytes);
    return cairn_input_stream_end(stream, error);
}

static cairn_status use_own_copy(cairn_job_input *input, const cairn_run *run, const char *dir, cairn_error *error)
{
    const bool is_refused = !is_copied(input->digest);

    if (cairn_input_check_run(run->options->dir, run->record, error) != CAIRN_OK ||
        new_stream(input, run, dir, error) != CAIRN_OK ||
        cairn_input_copy_refresh(&input->stream->copy, error) != CAIRN_OK ||
        cairn_input_copy_set_cut(&input->stream->copy, false, error) != CAIRN_OK) {
        return error->status;
    }
    return continue_copy(input, is_refused, error);
}

/* `cairn resume` begins a new run with the input of the last one. */
static cairn_status use_earlier_copy(cairn_job_input *input, const cairn_run *run, const char *dir, cairn_error *error)
{
    if (input->earlier.sums < 0 || cairn_dropped_get(input->earlier.path) >= 0 ||
        cairn_input_copy_refresh(&input->earlier, NULL) != CAIRN_OK) {
        return cairn_fail(error, CAIRN_E_STATE, "the run had standard input, which DIR does not have: add < FILE");
    }
    if (new_stream(input, run, dir, error) != CAIRN_OK ||
        create_copy(input, input->earlier.bytes, false, error) != CAIRN_OK) {
        return error->status;
    }
    if (input->earlier.is_complete) {
        return cairn_input_stream_end(input->stream, error);
    }
    return continue_copy(input, false, error);
}

static cairn_status use_new_copy(cairn_job_input *input, const cairn_run *run, const char *dir, cairn_error *error)
{
    cairn_input_source *const source = cairn_input_source_get();

    if (new_stream(input, run, dir, error) != CAIRN_OK) {
        return error->status;
    }
    if (source->consumed.bytes > 0 && source->consumed.bytes >= source->offset) {
        cairn_input_copy_close(&input->earlier);
        input->earlier = source->consumed;
        source->consumed.bytes = 0;
    }
    return create_copy(input, source->offset, source->kind == CAIRN_SOURCE_TERMINAL, error);
}

/* A transparent run needs a copy of a file. It can be made again only from the same input. */
static cairn_status keep_file(const cairn_job_input *input, const cairn_run *run, cairn_error *error)
{
    char digest[CAIRN_DIGEST_TEXT_BYTES];
    char path[CAIRN_PATH_BYTES];
    char parent[CAIRN_PATH_BYTES];
    const cairn_status status = cairn_input_check_run(run->options->dir, run->record, error);

    if (status != CAIRN_E_CORRUPT) {
        return status;
    }
    cairn_job_input_digest(input, digest);
    if (run->record->launches > 0 && strcmp(digest, run->record->input) != 0) {
        return status;
    }
    (void)cairn_rundir_of_run(path, run->options->dir, run->record->run, RUNDIR_KEPT_INPUT, NULL);
    if (cairn_make_directories(cairn_path_parent(parent, path), error) != CAIRN_OK) {
        return error->status;
    }
    if (!cairn_input_copy_remove(path)) { /* nothing must be written through a link */
        return cairn_fail_errno(error, errno, path, "remove");
    }
    if (cairn_job_input_link(input, path)) {
        cairn_console_print(run->console, CAIRN_WARNING,
                            "the disk of the snapshots has no space for a copy of standard input, so that file must "
                            "not change until the run has finished");
    } else if (cairn_job_input_keep(input, path, error) != CAIRN_OK) {
        return error->status;
    }
    if (cairn_input_check_run(run->options->dir, run->record, NULL) != CAIRN_OK) {
        return cairn_fail(error, CAIRN_E_INVALID, "standard input has changed while it was copied to %s", path);
    }
    return CAIRN_OK;
}

static cairn_status use_file(cairn_job_input *input, const cairn_run *run, const char *dir, cairn_error *error)
{
    input->digest[0] = '\0';
    if (is_copied(run->record->input)) {
        cairn_job_input_digest(input, run->record->input);
        if (run->record->launches > 0 && input->earlier.bytes > 0 && is_empty(run->record->input)) {
            cairn_console_print(run->console, CAIRN_WARNING,
                                "the run in %s was started with standard input, and now has none", run->options->dir);
        }
    }
    (void)cairn_remove_tree(dir, NULL);
    if (!run->options->kind.saves_processes) {
        return CAIRN_OK;
    }
    return keep_file(input, run, error);
}

cairn_status cairn_input_choose(cairn_job_input *input, cairn_run *run, cairn_error *error)
{
    const cairn_run_options *const options = run->options;
    const cairn_input_source *const source = cairn_input_source_get();
    const char *const digest = run->record->input;
    const bool is_new = run->record->launches == 0;
    const bool is_resumed = (is_copied(digest) || is_stream(source)) && has_state(run->record, options);
    char dir[CAIRN_PATH_BYTES];
    cairn_status status;

    (void)cairn_input_copy_dir(dir, options->dir, run->record->run);
    if (input->is_unknown && is_resumed && digest[0] != '\0') {
        return cairn_fail(error, CAIRN_E_STATE, "the run in %s has got a snapshot just now: repeat the command",
                          options->dir);
    }
    input->is_unknown = false;
    if (is_copied(digest) && !is_new && (is_resumed || options->repeats_input)) {
        status = use_own_copy(input, run, dir, error);
    } else if (is_copied(digest) && options->repeats_input &&
               !(input->earlier.is_typed && source->kind == CAIRN_SOURCE_TERMINAL)) {
        status = use_earlier_copy(input, run, dir, error);
    } else if (is_stream(source) && (!is_resumed || digest[0] == '\0' || strcmp(digest, OTHER_INPUT) == 0)) {
        status = use_new_copy(input, run, dir, error);
    } else {
        status = use_file(input, run, dir, error);
    }
    cairn_input_copy_close(&input->earlier);
    if (status == CAIRN_OK && input->stream != NULL) {
        status = cairn_input_stream_start(input->stream, error);
    }
    const bool continues = run->has_state || input->is_edited || (options->is_resume && !options->other_input);

    if (status != CAIRN_OK) {
        return status;
    }
    return cairn_further_begin(input, run, continues, error);
}

void cairn_input_remove_earlier(const char *dir)
{
    char all[CAIRN_PATH_BYTES];
    char path[CAIRN_PATH_BYTES];
    cairn_run_record *record = NULL;

    (void)cairn_rundir_path(all, dir, RUNDIR_INPUT_COPIES, NULL);
    if (access(all, F_OK) != 0 || cairn_run_record_read(dir, &record, NULL) != CAIRN_OK) {
        return;
    }
    CAIRN_DIR_EACH(entry, all) {
        /* DIR may be a directory in which the user has other files. */
        const bool is_run_id =
            strlen(entry.name) == CAIRN_RUN_BYTES - 1 && strspn(entry.name, "0123456789abcdef") == CAIRN_RUN_BYTES - 1;

        if (is_run_id && strcmp(entry.name, record->run) != 0) {
            (void)cairn_remove_tree(cairn_path_join(path, all, entry.name), NULL);
        }
    }
    (void)rmdir(all);
    cairn_run_record_free(record);
}
