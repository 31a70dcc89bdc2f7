#include "command/cli/runs/command.h"

#include "command/cli/run/detect.h"
#include "command/supervisor/launcher/program.h"
#include "command/supervisor/restart/origin.h"
#include "command/supervisor/stdin/edited.h"
#include "command/supervisor/stdin/source.h"
#include "foundation/base/text.h"
#include "foundation/os/file.h"
#include "foundation/os/notify.h"
#include "foundation/os/path.h"
#include "foundation/os/time.h"
#include "foundation/rundir/state.h"
#include "foundation/rundir/stdin/copy.h"
#include "foundation/scheduler/scheduler.h"

#include <poll.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

/* A pipe may stay silent for ever, as under ssh. */
#define PIPE_SECONDS       1.0
#define FIRST_BYTE_SECONDS 60.0 /* if the run that it is compared with has had input */

static CAIRN_PRINTF(2, 3) runs_difference differs(cairn_likeness likeness, const char *format, ...)
{
    runs_difference difference = {.likeness = likeness};
    va_list arguments;

    va_start(arguments, format);
    (void)vsnprintf(difference.text, sizeof difference.text, format, arguments);
    va_end(arguments);
    return difference;
}

/* ---------------------------------------------------------------- arguments */

/* A node file has another path in each job, so the name of its variable stands for it. The record
 * has a path that ends with that name (supervisor/launcher/job_files.h). */
static const char *portable_word(const char *word)
{
    for (const char *const *name = cairn_scheduler_current()->job_files; *name != NULL; name++) {
        const char *const path = getenv(*name);

        if ((path != NULL && strcmp(word, path) == 0) || strcmp(cairn_path_base(word), *name) == 0) {
            return *name;
        }
    }
    return word;
}

/* Finds the directory of the file that a word names. The first word is looked for in PATH first,
 * and any other last, since it may be the program of a launcher or a wrapper. */
static bool find_directory(const char *word, bool is_first, char directory[static CAIRN_PATH_BYTES])
{
    char found[CAIRN_PATH_BYTES];
    const bool exists = access(word, F_OK) == 0;

    if (strchr(word, '/') == NULL && (is_first || !exists) && cairn_find_in_path(word, found)) {
        (void)cairn_path_parent(directory, found);
        return true;
    }
    (void)cairn_path_parent(directory, word);
    return exists;
}

/* Whether the words name the same entry of one directory, perhaps after the same "NAME=". A link to
 * a file is not that file: a program may act on its name, as Python does in a virtual environment. */
static bool names_same_file(const char *a, const char *b, bool is_first)
{
    char directories[2][CAIRN_PATH_BYTES];
    const size_t name = strcspn(a, "=/");

    if (a[name] == '=' && strncmp(a, b, name + 1) == 0) {
        a += name + 1;
        b += name + 1;
    }
    return strcmp(cairn_path_base(a), cairn_path_base(b)) == 0 && find_directory(a, is_first, directories[0]) &&
           find_directory(b, is_first, directories[1]) && cairn_is_same_directory(directories[0], directories[1]);
}

static bool is_same_word(const char *typed, const char *recorded)
{
    return strcmp(portable_word(typed), portable_word(recorded)) == 0;
}

uint64_t runs_command_hash_arguments(const runs_command *command)
{
    uint64_t hash = 0;

    for (const char *const *word = command->job; *word != NULL; word++) {
        const char *const text = portable_word(*word);

        hash = (hash * 31) + cairn_digest_of(text, strlen(text)).low;
    }
    return hash;
}

/* Whether the two commands lead to one file, as python and python3 may. */
static bool is_same_program(const char *a, const char *b)
{
    char path[CAIRN_PATH_BYTES];
    struct stat one;
    struct stat other;

    return cairn_find_in_path(a, path) && stat(path, &one) == 0 && cairn_find_in_path(b, path) &&
           stat(path, &other) == 0 && one.st_dev == other.st_dev && one.st_ino == other.st_ino;
}

static bool counts_ranks(const char *word)
{
    return strcmp(word, "-n") == 0 || strcmp(word, "-np") == 0;
}

/* To a launcher, mpiexec is mpirun and -np is -n. */
static bool is_synonym(const char *const *job, size_t index, const char *other)
{
    const bool is_alike = index == 0 ? is_same_program(job[0], other) : counts_ranks(job[index]) && counts_ranks(other);

    return is_alike && run_is_launcher(job) && job + index < run_program_of(job);
}

/* Returns the index of the first word from `at` on in which the commands differ, or of their ends. */
static size_t find_difference(const char *const *a, const char *const *b, size_t at)
{
    while (a[at] != NULL && b[at] != NULL &&
           (is_same_word(a[at], b[at]) || names_same_file(a[at], b[at], at == 0) || is_synonym(a, at, b[at]))) {
        at++;
    }
    return at;
}

static bool agree_from(const char *const *a, const char *const *b, size_t at)
{
    at = find_difference(a, b, at);
    return a[at] == NULL && b[at] == NULL;
}

/* Whether `direct` is `interpreted` without its first word, as ./sim.py is python3 sim.py. */
static bool omits_interpreter(const char *const *direct, const char *const *interpreted)
{
    char start[3] = "";

    return interpreted[1] != NULL && names_same_file(direct[0], interpreted[1], false) &&
           agree_from(direct, interpreted + 1, 1) && cairn_file_read_start(direct[0], start, sizeof start) > 0 &&
           strcmp(start, "#!") == 0;
}

/* A program may act on its name, and a script may name another interpreter, so only the user knows. */
static bool may_start_same(const char *const *a, const char *const *b)
{
    if (a[0] == NULL || b[0] == NULL) {
        return false;
    }
    return (is_same_program(a[0], b[0]) && agree_from(a, b, 1)) || omits_interpreter(a, b) || omits_interpreter(b, a);
}

runs_difference runs_command_compare_arguments(const runs_command *command, const cairn_run_record *record)
{
    const char *const *const job = command->job;
    const char *const *const recorded = (const char *const *)record->arguments;
    const size_t at = find_difference(job, recorded, 0);
    const char *const word = recorded[at] != NULL ? recorded[at] : job[at];

    if (word != NULL && !may_start_same(job, recorded)) {
        const size_t length = strcspn(word, "=\n"); /* a value may be a secret */
        const int shown = length < 60 ? (int)length : 60;

        return differs(RUNS_OTHER, "its arguments (it %s '%.*s%s')", recorded[at] != NULL ? "has" : "lacks", shown,
                       word, word[shown] != '\0' ? "..." : "");
    }
    if (command->ranks > 0 && record->transparent > 0 && command->ranks != record->transparent) {
        return differs(RUNS_OTHER, "its number of ranks (it has %u)", record->transparent);
    }
    if (word != NULL) {
        return differs(RUNS_DOUBTFUL, "how it starts the program (it begins with '%.60s')", recorded[0]);
    }
    return (runs_difference){0};
}

bool runs_command_spell_as(const runs_command *command, const cairn_run_record *record, cairn_strings *job)
{
    const char *const *typed = command->job;
    bool differs_in_word = false;

    for (uint32_t i = 0; i < record->argument_count; i++) {
        const bool is_same = *typed != NULL && is_same_word(*typed, record->arguments[i]);

        cairn_strings_add(job, "%s", is_same ? *typed : record->arguments[i]);
        differs_in_word = differs_in_word || !is_same;
        typed += *typed != NULL;
    }
    return differs_in_word;
}

/* ---------------------------------------------------------------- standard input */

static const char *digest_of_file(runs_command *command)
{
    const cairn_input_source *const source = cairn_input_source_get();
    cairn_digest digest;

    if (command->input[0] == '\0' && source->kind == CAIRN_SOURCE_FILE &&
        cairn_digest_fd(source->fd, source->start, &digest, NULL, "", NULL) == CAIRN_OK) {
        cairn_digest_print(digest, command->input);
    }
    return command->input;
}

uint64_t runs_command_hash_rest(runs_command *command)
{
    const char *const input = digest_of_file(command);

    return runs_variables_hash(&command->variables) + cairn_digest_of(input, strlen(input)).low + command->ranks;
}

/* Shows the beginning of a file or a pipe. It waits a moment for more than `wanted` bytes. */
static const cairn_input_source *look(runs_command *command, uint64_t wanted)
{
    cairn_input_source *const source = cairn_input_source_get();

    if (command->silent_at <= 0) {
        command->silent_at = cairn_monotonic() + PIPE_SECONDS;
    }
    while ((source->is_peeking || source->kind == CAIRN_SOURCE_FILE) &&
           cairn_input_source_look(source, NULL) == CAIRN_OK && !source->has_ended && !source->is_full &&
           source->bytes <= wanted) {
        const double until = command->silent_at + (wanted > 0 && source->bytes == 0 ? FIRST_BYTE_SECONDS : 0);
        const bool is_late = cairn_monotonic() >= command->silent_at;

        if (cairn_monotonic() >= until) {
            break;
        }
        if (is_late && !command->has_said_wait) {
            command->has_said_wait = true;
            cairn_notify(CAIRN_NOTE, "waiting for standard input, to compare it with that of an unfinished run");
        }
        (void)poll(&(struct pollfd){.fd = cairn_input_source_descriptor(source), .events = POLLIN}, 1,
                   cairn_ms_until(is_late ? until : command->silent_at));
    }
    return source;
}

/* A run has its own copy, so a user need not repeat the input. A script always does. An empty
 * file or pipe is an input like any other. */
static cairn_likeness without_input(const cairn_input_source *source)
{
    struct stat input;

    if (fstat(STDIN_FILENO, &input) == 0 && !S_ISCHR(input.st_mode)) {
        return source->has_ended ? RUNS_OTHER : RUNS_DOUBTFUL;
    }
    return source->has_ended && cairn_scheduler_was_requeued() ? RUNS_OTHER : RUNS_ALIKE;
}

static bool has_digest(const char *digest, const void *data, size_t bytes)
{
    char text[CAIRN_DIGEST_TEXT_BYTES];

    cairn_digest_print(cairn_digest_of(data, bytes), text);
    return strcmp(text, digest) == 0;
}

static cairn_likeness compare_with_digest(runs_command *command, const char *digest)
{
    if (strcmp(digest_of_file(command), digest) == 0) {
        return RUNS_SAME;
    }
    const bool had_none = has_digest(digest, "", 0);
    const cairn_input_source *const source = look(command, had_none ? 0 : UINT64_MAX);

    if (source->bytes == 0) {
        return had_none ? RUNS_SAME : without_input(source);
    }
    if (had_none || source->kind == CAIRN_SOURCE_FILE) {
        return RUNS_OTHER;
    }
    if (!source->has_ended) {
        return RUNS_ALIKE;
    }
    return has_digest(digest, source->data, source->bytes) ? RUNS_SAME : RUNS_OTHER;
}

static cairn_likeness compare_with_copy(runs_command *command, const cairn_input_copy *copy, const char *dir)
{
    const cairn_input_source *const source = look(command, copy->is_typed ? 0 : copy->bytes);
    char block[CAIRN_INPUT_BLOCK_BYTES];

    if (source->bytes == 0) {
        return copy->bytes == 0 || copy->is_typed ? RUNS_SAME : without_input(source);
    }
    if ((source->has_ended && source->bytes < copy->bytes) || (copy->is_complete && source->bytes > copy->bytes)) {
        return RUNS_OTHER;
    }
    if (copy->bytes == 0) { /* a case that has just been started may not have got its input yet */
        return cairn_rundir_is_held(dir, true, NULL) ? RUNS_OTHER : RUNS_ALIKE;
    }
    for (size_t at = 0, bytes = 0; at < source->bytes && at < copy->bytes; at += bytes) {
        if (cairn_input_copy_read(copy, at, block, &bytes, NULL) != CAIRN_OK) {
            return RUNS_ALIKE;
        }
        if (memcmp(block, source->data + at, bytes < source->bytes - at ? bytes : source->bytes - at) != 0) {
            return RUNS_OTHER;
        }
    }
    return RUNS_SAME;
}

/* The supervisor compares what is not seen here, and refuses a difference. */
static cairn_likeness compare_input(runs_command *command, const char *dir, const cairn_run_record *record)
{
    char path[CAIRN_PATH_BYTES];
    cairn_input_copy copy;

    if (record->input[0] == '\0') { /* an earlier release has begun the run */
        return RUNS_ALIKE;
    }
    if (strcmp(record->input, CAIRN_INPUT_IS_COPIED) != 0) {
        const cairn_likeness compared = compare_with_digest(command, record->input);

        return compared == RUNS_OTHER && cairn_input_precedes_requeue(dir, record) ? RUNS_ALIKE : compared;
    }
    cairn_input_copy_init(&copy, cairn_input_copy_dir(path, dir, record->run));
    const cairn_likeness likeness = cairn_input_copy_refresh(&copy, NULL) == CAIRN_OK && copy.sums >= 0
                                        ? compare_with_copy(command, &copy, dir)
                                        : RUNS_ALIKE;

    cairn_input_copy_close(&copy);
    return likeness;
}

/* ---------------------------------------------------------------- the whole */

runs_difference runs_command_compare_variables(const runs_command *command, const char *dir,
                                               const cairn_run_record *record)
{
    runs_variables stored;
    const cairn_status status = runs_variables_read(dir, record->run, &stored, NULL);
    runs_difference difference = {.likeness = RUNS_ALIKE}; /* earlier releases have stored none */

    if (status == CAIRN_OK) {
        difference = runs_variables_compare(&stored, &command->variables);
    } else if (status == CAIRN_E_ACCESS) {
        difference = differs(RUNS_DOUBTFUL, "ways that are unknown, since another user could have written its files");
    } else if (status != CAIRN_E_NOT_FOUND) {
        difference = differs(RUNS_DOUBTFUL, "ways that are unknown, since its list of variables cannot be read");
    }
    cairn_strings_free(&stored.list);
    return difference;
}

runs_difference runs_command_compare(runs_command *command, const char *dir, const cairn_run_record *record)
{
    const runs_difference arguments = runs_command_compare_arguments(command, record);

    if (arguments.likeness == RUNS_OTHER) {
        return arguments;
    }
    runs_difference difference = runs_command_compare_variables(command, dir, record);

    if (difference.likeness == RUNS_OTHER) {
        return difference;
    }
    if (arguments.likeness > difference.likeness) {
        difference = arguments;
    }
    const cairn_likeness input = compare_input(command, dir, record);

    if (input > RUNS_ALIKE && !command->takes_any_input) {
        return differs(input, "its standard input");
    }
    if (input != RUNS_SAME && difference.likeness == RUNS_SAME) {
        difference.likeness = RUNS_ALIKE;
    }
    return difference;
}
