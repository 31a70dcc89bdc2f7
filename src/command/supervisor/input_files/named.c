#include "command/supervisor/input_files/named.h"

#include "command/start/facts.h"
#include "command/supervisor/output/pattern.h"
#include "command/supervisor/translation/typed.h"
#include "foundation/base/array.h"
#include "foundation/base/text.h"
#include "foundation/os/durable.h"
#include "foundation/os/elf.h"
#include "foundation/os/file.h"
#include "foundation/os/proc.h"
#include "foundation/rundir/input_files/changes.h"
#include "foundation/rundir/input_files/compact.h"
#include "foundation/rundir/input_files/places.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/steps/step.h"
#include "foundation/scheduler/scheduler.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

/* ---------------------------------------------------------------- the command */

/* A relative name stays so even outside the working directory, with which its file may move. */
static void add_file(cairn_input_notes *notes, cairn_input_kind kind, const char *given)
{
    char path[CAIRN_PATH_BYTES];
    char buffers[2][CAIRN_PATH_BYTES];
    cairn_input_note note = {.kind = kind};

    if (cairn_path_absolute(path, given, NULL) == CAIRN_OK && cairn_input_locate(notes, path, buffers, &note) &&
        cairn_input_describe(notes, path, &note)) {
        note.name = note.name[0] == '/' && given[0] != '/' ? given : note.name;
        cairn_input_notes_add(notes, &note);
    }
}

static bool is_program(const char *path)
{
    char start[sizeof "#!"];
    struct stat about;
    cairn_elf file = {0};
    const bool is_one = stat(path, &about) == 0 && S_ISREG(about.st_mode) && access(path, X_OK) == 0 &&
                        (cairn_elf_open(&file, path) ||
                         (cairn_file_read_start(path, start, sizeof start) > 0 && strcmp(start, "#!") == 0));

    cairn_elf_close(&file);
    return is_one;
}

static bool is_of_system(const cairn_input_notes *notes, const char *program)
{
    char real[CAIRN_PATH_BYTES];

    return realpath(program, real) != NULL && cairn_place_is_system(notes->workdir, real);
}

/* Without --transparent a rebuilt program really runs, also behind a wrapper, so it is no input. */
static void add_argument(cairn_input_notes *notes, bool is_transparent, const char *word)
{
    if (!is_program(word) || (is_transparent && !is_of_system(notes, word))) {
        add_file(notes, is_transparent ? CAIRN_NOTED_READ : CAIRN_NOTED_ARGUMENT, word);
    }
}

static bool is_listed(const cairn_strings *paths, const char *word)
{
    const char *const found = cairn_strings_find(paths, word);

    return found != NULL && strcmp(found, word) == 0;
}

/* Cairn's own jobs compare their input with their snapshots themselves. A launcher's file of hosts
 * is no input, since the run may continue on others. */
static void add_command(cairn_input_notes *notes, const cairn_run_options *options, const cairn_program *program)
{
    char path[CAIRN_PATH_BYTES];
    cairn_strings host_files = {0};

    if (options->kind.saves_processes && options->container == NULL && cairn_find_in_path(program->path, path)) {
        add_argument(notes, true, path);
    }
    cairn_typed_host_files(options->job, &host_files);
    for (const char *const *word = options->job + 1; *word != NULL && !program->is_bundled; word++) {
        const char *const value = strchr(*word, '=');

        if (!is_listed(&host_files, *word)) {
            add_argument(notes, options->kind.saves_processes, *word);
        }
        if (value != NULL && !is_listed(&host_files, value + 1) && !cairn_starts_with(*word, "HYDRA_HOST_FILE=")) {
            add_argument(notes, options->kind.saves_processes, value + 1);
        }
    }
    cairn_strings_free(&host_files);
    if (options->invocation->input != NULL) {
        add_file(notes, CAIRN_NOTED_STANDARD, options->invocation->input);
    }
}

/* ---------------------------------------------------------------- the output */

/* The file need not exist yet. */
static void add_output(cairn_input_notes *notes, const char *path)
{
    char parent[CAIRN_PATH_BYTES];
    char real[CAIRN_PATH_BYTES];

    if (realpath(path, real) != NULL ||
        (realpath(cairn_path_parent(parent, path), real) != NULL &&
         cairn_path_format(real, NULL, "%s/%s", real, cairn_path_base(path)) == CAIRN_OK)) {
        const char *const name = cairn_input_name_of(notes, real, real);

        cairn_input_notes_add(notes, &(cairn_input_note){.kind = CAIRN_NOTED_WRITTEN, .name = name});
        cairn_input_notes_add(notes, &(cairn_input_note){.kind = CAIRN_NOTED_STREAM, .name = name});
    }
}

static void add_log(cairn_input_notes *notes)
{
    char path[CAIRN_PATH_BYTES];
    struct stat about;

    for (int fd = STDOUT_FILENO; fd <= STDERR_FILENO; fd++) {
        if (fstat(fd, &about) == 0 && S_ISREG(about.st_mode) && cairn_proc_fd_path(fd, path)) {
            add_output(notes, path);
        }
    }
}

/* The batch system writes this file anew for each allocation, so it is no input either. */
static void add_host_file(cairn_input_notes *notes)
{
    const char *const path = cairn_scheduler_getenv(SCHEDULER_HOST_FILE);

    if (path != NULL) {
        add_output(notes, path);
    }
}

/* As of `srun --output`. No journal sees these files being written. */
static void add_step_outputs(cairn_input_notes *notes, const cairn_run_options *options)
{
    for (size_t i = 0; i < CAIRN_COUNT_OF(options->streams.file); i++) {
        bool has_more = options->streams.file[i] != NULL;

        for (uint32_t rank = 0; has_more && rank < options->ranks; rank++) {
            cairn_pack path = {0};

            has_more = cairn_pattern_expand(&path, options->streams.file[i], rank, true);
            if (cairn_pack_string(&path) != NULL) {
                add_output(notes, (const char *)path.data);
            }
            free(path.data);
        }
    }
}

/* ---------------------------------------------------------------- the start and the end */

static cairn_status store(cairn_input_notes *notes, cairn_status status, cairn_error *error)
{
    if (status == CAIRN_OK) {
        status = cairn_input_notes_store(notes, error);
    }
    cairn_input_notes_close(notes);
    return status;
}

static cairn_status note_step(const cairn_run_options *options, cairn_error *error)
{
    char dir[CAIRN_PATH_BYTES];
    cairn_input_notes notes;

    if ((options->streams.file[0] == NULL && options->streams.file[1] == NULL) ||
        !cairn_step_locate(options->dir, dir, &(uint64_t){0})) {
        return CAIRN_OK;
    }
    const cairn_status status = cairn_input_notes_open(&notes, dir, NULL, false, error);

    if (status == CAIRN_OK) {
        add_step_outputs(&notes, options);
    }
    return store(&notes, status, error);
}

/* Without a snapshot, a command that is typed again starts on the files as they are now. So does a
 * program that has failed by itself, whose journal is gone. */
static bool continues_notes(const cairn_run *run)
{
    if (!run->options->kind.saves_processes) {
        return false;
    }
    if (run->has_state) {
        return true;
    }
    return run->record->launches > 0 && cairn_identity_means_to_resume(run->options) &&
           cairn_run_facts_of(run->options->dir, run->record).has_journal;
}

cairn_status cairn_inputs_note_start(const cairn_run *run, const cairn_program *program, cairn_error *error)
{
    const cairn_run_options *const options = run->options;
    cairn_input_notes notes;
    char left[CAIRN_PATH_BYTES];

    if (options->kind.is_step) {
        return note_step(options, error);
    }
    cairn_status status = cairn_input_notes_open(&notes, options->dir, run->record->run, false, error);

    if (status == CAIRN_OK) { /* the job is about to change those files again */
        (void)cairn_rundir_child(left, notes.directory, RUNDIR_OUTPUT_NOTES, 0, NULL);
        const bool had_outputs = unlink(left) == 0;

        (void)cairn_rundir_child(left, notes.directory, RUNDIR_LEFT_INPUT_NOTES, 0, NULL);
        status = unlink(left) == 0 || had_outputs ? cairn_sync_directory(notes.directory, error) : status;
    }
    if (status == CAIRN_OK && !continues_notes(run)) {
        status = cairn_remove_tree(notes.directory, error);
        add_command(&notes, options, program);
    } else if (status == CAIRN_OK) {
        cairn_manifest_compact(options->dir, run->record->run);
    }
    if (status == CAIRN_OK && (options->kind.saves_processes || notes.lines.bytes > 0)) {
        add_log(&notes);
        add_host_file(&notes);
        add_step_outputs(&notes, options);
    }
    return store(&notes, status, error);
}

void cairn_inputs_note_end(const cairn_run *run)
{
    const cairn_run_options *const options = run->options;
    cairn_input_changes changes = {0};
    cairn_input_notes notes;

    if (options->kind.saves_processes || run->record->finished) {
        return;
    }
    cairn_status status = cairn_input_notes_open(&notes, options->dir, run->record->run, false, NULL);

    status = status == CAIRN_OK ? cairn_inputs_compare(options->dir, notes.workdir, &changes, NULL) : status;
    for (size_t i = 0; i < changes.count; i++) {
        cairn_input_notes_add(&notes,
                              &(cairn_input_note){.kind = CAIRN_NOTED_UNSETTLED, .name = changes.items[i].name});
    }
    if (changes.notes.count > 0) {
        cairn_input_notes_add(&notes, &(cairn_input_note){.kind = CAIRN_NOTED_ENDED, .name = CAIRN_NO_NAME});
    }
    (void)store(&notes, status, NULL);
    cairn_input_changes_free(&changes);
}
