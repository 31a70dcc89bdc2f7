#include "command/supervisor/identity.h"

#include "foundation/base/text.h"
#include "foundation/os/file.h"
#include "foundation/os/shell.h"
#include "foundation/rundir/config.h"
#include "foundation/rundir/paths.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>

/* Leaves `text` unchanged if the file cannot be read. */
static void digest_file(int fd, off_t offset, char text[CAIRN_DIGEST_TEXT_BYTES])
{
    cairn_error error;
    cairn_digest digest;

    if (fd >= 0 && cairn_digest_fd(fd, (uint64_t)offset, &digest, NULL, "", &error) == CAIRN_OK) {
        cairn_digest_print(digest, text);
    }
}

cairn_identity cairn_identity_of(const char *const *job, const cairn_program *program, const cairn_job_input *input)
{
    char path[CAIRN_PATH_BYTES];
    cairn_identity identity = {.job = job};
    /* With a hostfile the program may exist only on the other hosts. */
    int executable = cairn_find_in_path(program->path, path) ? open(path, O_RDONLY | O_CLOEXEC) : -1;

    digest_file(executable, 0, identity.program);
    cairn_close(&executable);
    cairn_job_input_digest(input, identity.input);
    return identity;
}

/* They give --unless-done 0, except in the first job of `cairn sbatch --resume`. */
bool cairn_identity_is_resubmitted(const cairn_run_options *options)
{
    return (options->unless_done >= 0 && options->unless_done < 1) ||
           (options->kind.is_script && options->obey_stop && cairn_rundir_has(options->dir, RUNDIR_SBATCH_SUBMISSION));
}

/* Whether a program has repeated the command, and not the user. CONFIG_PLAN is of a rehearsal. */
static bool is_automatic(const cairn_run_options *options)
{
    return cairn_scheduler_was_requeued() || cairn_identity_is_resubmitted(options) || cairn_config_is_set(CONFIG_PLAN);
}

bool cairn_identity_means_to_resume(const cairn_run_options *options)
{
    return options->is_resume || options->force || options->back_to > 0 || is_automatic(options);
}

bool cairn_identity_same_arguments(const cairn_identity *identity, const cairn_run_record *record)
{
    for (uint32_t i = 0; i < record->argument_count; i++) {
        if (identity->job[i] == NULL || strcmp(record->arguments[i], identity->job[i]) != 0) {
            return false;
        }
    }
    return identity->job[record->argument_count] == NULL;
}

void cairn_identity_print_other(const cairn_run_record *record, const char *dir, const char *state,
                                cairn_console *console)
{
    cairn_pack job = {0};

    cairn_shell_join(&job, (const char *const *)record->arguments);
    cairn_console_print(console, CAIRN_NOTE, "%s %s with different arguments (%s)", dir, state, cairn_shell_text(&job));
    free(job.data);
}

void cairn_identity_advise_repeat(cairn_pack *text, const cairn_run_record *record, const char *dir)
{
    char command[CAIRN_SHELL_COMMAND_BYTES];

    cairn_pack_printf(text, "To resume the run yourself, with any other options that it had: %s ",
                      cairn_shell_command(command, "run --dir", dir));
    if (record->script) {
        cairn_pack_printf(text, "--script ");
    } else if (record->transparent > 0) {
        cairn_pack_printf(text, "--transparent -n %u ", record->transparent);
    }
    cairn_pack_printf(text, "-- ");
    cairn_shell_join(text, (const char *const *)record->arguments);
}

/* Earlier versions recorded no checksums. */
static bool differ(const char *recorded, const char *current)
{
    return recorded[0] != '\0' && current[0] != '\0' && strcmp(recorded, current) != 0;
}

static bool is_empty(const char *digest)
{
    char empty[CAIRN_DIGEST_TEXT_BYTES];

    cairn_digest_print(cairn_digest_of("", 0), empty);
    return strcmp(digest, empty) == 0;
}

const char *cairn_identity_input_difference(const cairn_identity *identity, const cairn_run_record *record)
{
    if (!differ(record->input, identity->input)) {
        return NULL;
    }
    if (is_empty(record->input)) {
        return "it was started without standard input, and now has some";
    }
    return is_empty(identity->input) ? "it was started with standard input, and now has none"
                                     : "it was started with different standard input";
}

cairn_status cairn_identity_check_mode(const cairn_run_record *record, const cairn_run_options *options,
                                       cairn_error *error)
{
    char remedy[64] = "without --transparent";

    if (record->transparent == (options->kind.saves_processes ? options->ranks : 0) &&
        record->script == options->kind.is_script) {
        return CAIRN_OK;
    }
    if (record->script) {
        (void)snprintf(remedy, sizeof remedy, "as a job script (--script)");
    } else if (record->transparent > 0) {
        (void)snprintf(remedy, sizeof remedy, "with --transparent -n %u%s", record->transparent,
                       options->kind.is_script ? ", without --script" : "");
    }
    return cairn_fail(error, CAIRN_E_STATE,
                      "%s holds an unfinished run that was started %s: resume it in the same way, use another --dir, "
                      "or discard it with --start-over",
                      options->dir, remedy);
}

bool cairn_identity_refuses_input(const cairn_identity *identity, const cairn_run_record *record,
                                  const cairn_run_options *options)
{
    /* In a requeued script, `cairn COMMAND` with other input is another stage. */
    const bool is_in_front = options->invocation != NULL && options->invocation->in_front != 0 && !options->is_resume;
    const bool is_accepted =
        options->other_input || (!identity->is_relaunch && (options->force || (is_automatic(options) && !is_in_front)));

    return cairn_identity_input_difference(identity, record) != NULL && !is_accepted &&
           !(record->transparent > 0 && is_empty(identity->input));
}

/* The saved processes are those of the record's program and input, so its checksums stay. */
static cairn_status resume_transparent(const cairn_identity *identity, const cairn_run_record *record,
                                       const cairn_run_options *options, cairn_console *console, cairn_error *error)
{
    const char *const difference = cairn_identity_input_difference(identity, record);

    if (cairn_identity_refuses_input(identity, record, options)) {
        return cairn_fail(error, CAIRN_E_STATE,
                          "%s holds an unfinished run, but %s: use another --dir, discard the run with "
                          "--start-over, or resume it with its original input by --other-input or with: %s",
                          options->dir, difference, options->resume_command);
    }
    if (difference != NULL && !is_empty(identity->input)) {
        cairn_console_print(console, CAIRN_WARNING,
                            "the run in %s continues with its original input, and not with this one", options->dir);
    }
    if (differ(record->program, identity->program)) {
        cairn_console_print(console, CAIRN_WARNING,
                            "%s has changed since this run began; the run continues with the earlier version",
                            identity->job[0]);
    }
    return CAIRN_OK;
}

cairn_status cairn_identity_enter(const cairn_identity *identity, cairn_run_record *record, bool has_state,
                                  const cairn_run_options *options, cairn_console *console, cairn_error *error)
{
    const char *const difference = cairn_identity_input_difference(identity, record);

    if (record->transparent > 0 && has_state) {
        return resume_transparent(identity, record, options, console, error);
    }
    if (has_state && cairn_identity_refuses_input(identity, record, options)) {
        return cairn_fail(error, CAIRN_E_STATE,
                          "%s holds an unfinished run, but %s: give it the same input, use another --dir, discard the "
                          "run with --start-over, or resume it anyway with --other-input or with: %s",
                          options->dir, difference, options->resume_command);
    }
    if (difference != NULL) {
        cairn_console_print(console, CAIRN_WARNING, "the run in %s continues with this input, although %s",
                            options->dir, difference);
    }
    if (record->transparent == 0 && differ(record->program, identity->program)) { /* else it is an input */
        cairn_console_print(console, CAIRN_WARNING,
                            "%s has been rebuilt or changed since the last launch of this run%s", identity->job[0],
                            has_state ? "; it resumes from what the earlier program saved" : "");
    }
    if (identity->input[0] != '\0') {
        memcpy(record->input, identity->input, sizeof record->input);
    }
    if (identity->program[0] != '\0') {
        memcpy(record->program, identity->program, sizeof record->program);
    }
    return CAIRN_OK;
}
