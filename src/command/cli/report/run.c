/* The sections about one run directory. A step of a job script and a task of an array have such a
 * directory too. Each section is read on its own, so that damage to one file hides nothing else. */
#include "command/cli/report/report.h"

#include "command/cli/sbatch/chain.h"
#include "command/cli/status.h"
#include "command/client/run_steps.h"
#include "foundation/base/array.h"
#include "foundation/os/child.h"
#include "foundation/os/dir.h"
#include "foundation/os/proc.h"
#include "foundation/rundir/invocation.h"
#include "foundation/rundir/steps/step.h"

#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#define CHILDREN_DESCRIBED 8U
#define BODY_BYTES_MAX     REPORT_KIB(768) /* beyond it, no further step or task is described */
#define HOSTS_READ         64
#define RANKS_WITH_ERRORS  1024 /* whose standard error is searched */
#define CHECK_SECONDS      20

static const char *program_of(const cairn_run_record *record)
{
    return record != NULL && record->argument_count > 0 ? record->arguments[0] : NULL;
}

/* It frees the words. */
static void print_words(report_document *document, const char *label, cairn_strings *words)
{
    REPORT_PRINT(document, "%s:", label);
    for (size_t i = 0; i < words->count; i++) {
        REPORT_PRINT(document, " %s", words->items[i]);
    }
    REPORT_PRINT(document, "\n");
    cairn_strings_free(words);
}

static void print_command(report_document *document, const char *label, char *const *words, const char *program)
{
    cairn_strings shown = {0};

    report_redact_command(&shown, (const char *const *)words, program);
    print_words(document, label, &shown);
}

static void print_option(report_document *document, const char *option)
{
    REPORT_PRINT(document, "option: ");
    report_redact_option(&document->section, option);
    REPORT_PRINT(document, "\n");
}

/* Prints why a reader has failed, unless there is just no such file. Returns whether it has succeeded. */
static bool check_read(report_document *document, cairn_status status, const cairn_error *error)
{
    if (status != CAIRN_OK && status != CAIRN_E_NOT_FOUND) {
        REPORT_PRINT(document, "[%s]\n", error->text);
    }
    return status == CAIRN_OK;
}

/* Prints the listed members of a JSON file. A damaged record may still have them. */
static void print_json_file(report_document *document, const char *dir, cairn_rundir_entry entry,
                            const char *const *names)
{
    char path[CAIRN_PATH_BYTES];

    (void)cairn_rundir_path(path, dir, entry, NULL);
    json_t *const stored = json_load_file(path, 0, NULL);
    json_t *const shown = json_object();

    for (; *names != NULL; names++) {
        (void)json_object_set(shown, *names, json_object_get(stored, *names));
    }
    report_print_members(document, shown);
    json_decref(stored);
}

/* ---------------------------------------------------------------- how it was started */

static void print_invocation(report_document *document, const char *dir)
{
    cairn_invocation invocation;
    cairn_error error;

    if (check_read(document, cairn_invocation_read(dir, &invocation, &error), &error)) {
        print_json_file(document, dir, RUNDIR_INVOCATION,
                        CAIRN_ARGV("workdir", "dir", "ranks", "in_front", "carrier", "slurm_job", "slurm_nodes",
                                   "slurm_tasks", "slurm_cpus_per_task"));
        for (size_t i = 0; i < invocation.options.count; i++) {
            print_option(document, invocation.options.items[i]);
        }
        for (size_t i = 0; i < invocation.environment.count; i++) {
            if (cairn_starts_with(invocation.environment.items[i], "CAIRN_")) {
                REPORT_PRINT(document, "setting: %s\n", invocation.environment.items[i]);
            }
        }
    }
    cairn_invocation_free(&invocation);
}

static void print_request(report_document *document, const char *step, const char *program)
{
    cairn_step_request request = {0};
    cairn_error error;

    if (check_read(document, cairn_step_request_read(step, &request, &error), &error)) {
        print_command(document, "the script's call", request.arguments.items, program);
        REPORT_PRINT(document, "launcher: %s\nworkdir: %s\n", request.launcher, request.workdir);
    }
    cairn_step_request_free(&request);
}

/* Returns the record, or NULL. */
static cairn_run_record *print_record(report_document *document, const char *dir)
{
    cairn_run_record *record = NULL;
    cairn_error error;

    if (cairn_run_record_read(dir, &record, &error) == CAIRN_OK) {
        print_command(document, "command", record->arguments, NULL);
    } else {
        REPORT_PRINT(document, "[%s]\n", error.text);
    }
    print_json_file(document, dir, RUNDIR_RECORD,
                    CAIRN_ARGV("format", "run", "cairn", "commit", "finished", "launches", "transparent", "script",
                               "local", "previous", "from", "back"));
    return record;
}

static void print_fields(report_document *document, const char *label, const fields_table *table, const void *record)
{
    cairn_strings lines = {0};

    fields_list(table, record, FIELD_SHOWN, &lines);
    FIELDS_EACH(line, lines) {
        REPORT_PRINT(document, "%s: %.*s %s\n", label, (int)strcspn(line, "="), line, strchr(line, '=') + 1);
    }
    cairn_strings_free(&lines);
}

static void print_submission(report_document *document, const batch_submission *submission)
{
    cairn_strings shown = {0};

    print_fields(document, "submission", FIELDS_OF(submission));
    FIELDS_EACH(option, submission->options) {
        print_option(document, option);
    }
    if (submission->words.items != NULL) {
        report_redact_launcher(&shown, (const char *const *)submission->words.items, NULL);
    }
    print_words(document, "options of sbatch", &shown);
    FIELDS_EACH(line, submission->header) {
        if (cairn_starts_with(line, "#SBATCH")) {
            REPORT_PRINT(document, "#SBATCH");
            report_redact_launcher_text(&document->section, line + strlen("#SBATCH"), NULL);
            REPORT_PRINT(document, "\n");
        }
    }
}

static void print_batch(report_document *document, const char *dir)
{
    batch_submission submission = {0};
    batch_queued queued = {0};
    batch_state state = {0};
    cairn_error error;

    if (check_read(document, FIELDS_READ(dir, &submission, &error), &error)) {
        print_submission(document, &submission);
    }
    if (check_read(document, FIELDS_READ(dir, &queued, &error), &error)) {
        print_fields(document, "queued", FIELDS_OF(&queued));
    }
    if (check_read(document, FIELDS_READ(dir, &state, &error), &error)) {
        print_fields(document, "state", FIELDS_OF(&state));
    }
    FIELDS_FREE(&submission);
    FIELDS_FREE(&queued);
    FIELDS_FREE(&state);
}

/* ---------------------------------------------------------------- how it is doing */

static void print_status(report_document *document, const char *dir)
{
    cairn_run_status status;
    cairn_error error;

    if (!check_read(document, cairn_run_status_read(dir, RUN_STATUS_WAITS, &status, &error), &error)) {
        return;
    }
    (void)check_read(document, cairn_run_steps_read(&status, 0, CAIRN_RUN_STEPS_LISTED, &error), &error);
    for (size_t i = 0; i < status.script.count; i++) {
        cairn_run_step *const step = &status.script.of[i];
        cairn_strings shown = {0};

        report_redact_command(&shown, (const char *const *)step->command.items, program_of(step->status.record));
        cairn_strings_free(&step->command);
        step->command = shown;
    }
    while (status.record != NULL && status.record->argument_count > 1) {
        free(status.record->arguments[--status.record->argument_count]);
    }
    cairn_cli_status_report(&status, true, &document->section);
    cairn_run_status_free(&status);
}

/* The small text files by which the supervisor and the ranks tell each other their state. */
static void print_state(report_document *document, const char *dir, const cairn_run_record *record)
{
    static const cairn_rundir_entry entries[] = {
        RUNDIR_LOCK,      RUNDIR_ALIVE,   RUNDIR_LAST_NUMBER, RUNDIR_ENDING,       RUNDIR_OBSTACLE,   RUNDIR_LACKS,
        RUNDIR_OTHER_MPI, RUNDIR_REQUEST, RUNDIR_REPLY,       RUNDIR_MEMORY_LIMIT, RUNDIR_LOST_HOSTS, RUNDIR_HOSTS_LEFT,
    };
    char path[CAIRN_PATH_BYTES];
    uint64_t *hosts = NULL;
    size_t count = 0;

    for (size_t i = 0; i < CAIRN_COUNT_OF(entries); i++) {
        (void)cairn_rundir_path(path, dir, entries[i], NULL);
        report_print_file(document, path);
    }
    if (record != NULL) {
        (void)cairn_rundir_of_run(path, dir, record->run, RUNDIR_CRASH, NULL);
        report_print_file(document, path);
    }
    (void)cairn_rundir_path(path, dir, RUNDIR_STATUS, NULL);
    (void)cairn_rundir_list(path, RUNDIR_HEARTBEATS, &hosts, &count, NULL);
    for (size_t i = 0; i < count && i < HOSTS_READ; i++) {
        (void)cairn_rundir_numbered(path, dir, RUNDIR_HEARTBEATS, hosts[i], NULL);
        report_print_file(document, path);
    }
    if (count > HOSTS_READ) {
        REPORT_PRINT(document, "[the heartbeats of %zu more hosts were not read]\n", count - HOSTS_READ);
        document->is_cut = true;
    }
    free(hosts);
}

/* A script and its steps keep their standard error apart from the launcher's log. It has what the
 * script's own launcher and the dynamic loader have said. */
static void add_messages(report_document *document, const char *dir, const cairn_run_record *record, bool is_step)
{
    const char *const program = program_of(record);
    char errors[CAIRN_PATH_BYTES];
    char path[CAIRN_PATH_BYTES];

    (void)cairn_rundir_path(path, dir, RUNDIR_LAUNCHER_LOG, NULL);
    report_print_messages(document, path, program);
    report_end_section(document, "messages of Cairn and the launcher", REPORT_KIB(64));
    if (is_step) {
        (void)cairn_rundir_child(path, dir, RUNDIR_STEP_ERRORS, 0, NULL);
        report_print_messages(document, path, program);
    } else if (record == NULL) {
        return;
    }
    for (uint32_t rank = 0; !is_step && rank < record->transparent && rank < RANKS_WITH_ERRORS; rank++) {
        (void)cairn_rundir_of_run(errors, dir, record->run, RUNDIR_ERRORS, NULL);
        (void)cairn_rundir_child(path, errors, RUNDIR_RANK_OUTPUT, rank, NULL);
        report_print_messages(document, path, program);
    }
    report_end_section(document, "such messages on standard error", REPORT_KIB(16));
}

/* The commands that read snapshots run as children. So their time is limited, and the report
 * survives a crash on a damaged file. */
static void add_output(report_document *document, const char *title, const char *const *argv)
{
    char program[CAIRN_PATH_BYTES];

    report_print_output(document, cairn_proc_program(0, program) ? program : NULL, argv,
                        CHECK_SECONDS >> (2 * document->depth));
    report_end_section(document, title, REPORT_KIB(16));
}

/* ---------------------------------------------------------------- steps and tasks */

typedef enum child_interest { CHILD_ORDINARY, CHILD_FIRST, CHILD_RESTARTED, CHILD_UNSUCCESSFUL } child_interest;

static void add_directory(report_document *document, const char *dir, bool is_step);

static bool is_step_name(const char *name)
{
    return cairn_rundir_match(name, RUNDIR_STEP, NULL);
}

static int compare_numbers(const void *one, const void *other)
{
    return strverscmp(*(char *const *)one, *(char *const *)other);
}

/* The directory of a step is never removed, even if nothing was requested in it. */
static bool is_unused(const char *step)
{
    char path[CAIRN_PATH_BYTES];

    (void)cairn_rundir_child(path, step, RUNDIR_STEP_REQUEST, 0, NULL);
    return access(path, F_OK) != 0 && !cairn_rundir_has(step, RUNDIR_RECORD);
}

/* Prints how a step or a task has ended. */
static child_interest print_outcome(report_document *document, const char *dir, bool is_step)
{
    cairn_run_record *record = NULL;
    cairn_error error;
    int result = -1;
    const cairn_status status = is_step ? cairn_step_result_read(dir, &result, &error) : CAIRN_E_NOT_FOUND;

    (void)cairn_run_record_read(dir, &record, NULL);
    const uint32_t launches = record != NULL ? record->launches : 0;
    const bool has_succeeded = is_step ? status == CAIRN_OK && result == 0 : record != NULL && record->finished;

    cairn_run_record_free(record);
    if (status == CAIRN_OK) {
        REPORT_PRINT(document, "%s with exit status %d", has_succeeded ? "finished" : "failed", result);
    } else {
        REPORT_PRINT(document, "%s",
                     status != CAIRN_E_NOT_FOUND ? error.text
                     : has_succeeded             ? "finished"
                                                 : "not finished");
    }
    REPORT_PRINT(document, ", %" PRIu32 " %s\n", launches, cairn_plural_of(launches, "launch", "launches"));
    if (!has_succeeded && !(is_step && is_unused(dir))) {
        return CHILD_UNSUCCESSFUL;
    }
    return launches > 1 ? CHILD_RESTARTED : CHILD_ORDINARY;
}

static const char *without_zeros(const char *number)
{
    while (number[0] == '0' && number[1] != '\0') {
        number++;
    }
    return number;
}

static void add_child(report_document *document, const char *parent, const char *name, bool is_step)
{
    char path[CAIRN_PATH_BYTES];
    char subject[sizeof document->subject];

    memcpy(subject, document->subject, sizeof subject);
    (void)snprintf(document->subject, sizeof subject, "%.30s%s%s %.30s", document->depth > 0 ? subject : "",
                   document->depth > 0 ? ", " : "", is_step ? "step" : "task", without_zeros(name));
    document->depth++;
    add_directory(document, cairn_path_join(path, parent, name), is_step);
    document->depth--;
    memcpy(document->subject, subject, sizeof subject);
}

/* Lists the steps or the tasks in `parent`, and describes the most interesting, newest first. */
static void add_children(report_document *document, const char *parent, bool are_steps)
{
    const char *const kind = are_steps ? "step" : "task";
    char path[CAIRN_PATH_BYTES];
    cairn_names names = {0};
    size_t described = 0;

    (void)cairn_dir_list(parent, are_steps ? is_step_name : slurm_is_id, &names, NULL);
    child_interest *const interests = names.count > 0 ? calloc(names.count, sizeof *interests) : NULL;

    if (interests == NULL) {
        document->body.failed = document->body.failed || names.count > 0;
        cairn_names_free(&names);
        return;
    }
    qsort((void *)names.names, names.count, sizeof *names.names, compare_numbers);
    for (size_t i = 0; i < names.count; i++) {
        REPORT_PRINT(document, "%s %s: ", kind, without_zeros(names.names[i]));
        interests[i] = print_outcome(document, cairn_path_join(path, parent, names.names[i]), are_steps);
    }
    if (interests[0] == CHILD_ORDINARY) {
        interests[0] = CHILD_FIRST;
    }
    report_end_section(document, are_steps ? "steps" : "tasks", REPORT_KIB(16));
    for (int interest = CHILD_UNSUCCESSFUL; interest >= CHILD_ORDINARY; interest--) {
        for (size_t i = names.count; i-- > 0 && described < CHILDREN_DESCRIBED >> document->depth;) {
            if ((int)interests[i] == interest && document->body.bytes < BODY_BYTES_MAX) {
                add_child(document, parent, names.names[i], are_steps);
                described++;
            }
        }
    }
    if (described < names.count) {
        cairn_pack_printf(&document->contents, "\n%s: only %zu of its %zu %ss are described", document->subject,
                          described, names.count, kind);
    }
    free(interests);
    cairn_names_free(&names);
}

/* ---------------------------------------------------------------- all sections */

static void add_directory(report_document *document, const char *dir, bool is_step)
{
    char steps[CAIRN_PATH_BYTES];
    const bool is_array = document->depth == 0 && chain_is_array(dir);
    cairn_run_record *const record = is_array ? NULL : print_record(document, dir);

    print_invocation(document, dir);
    if (is_step) {
        print_request(document, dir, program_of(record));
    }
    report_end_section(document, "record and options", REPORT_KIB(32));
    if (!is_step) {
        print_status(document, dir);
        report_end_section(document, "status", REPORT_KIB(16));
    }
    add_messages(document, dir, record, is_step);
    report_print_events(document, dir);
    report_end_section(document, "events", REPORT_KIB(32));
    print_batch(document, dir);
    report_end_section(document, "batch job", REPORT_KIB(16));
    report_print_batch_log(document, dir);
    report_end_section(document, "batch log", REPORT_KIB(32));
    if (cairn_rundir_has(dir, RUNDIR_SNAPSHOTS)) {
        add_output(document, "snapshots", CAIRN_ARGV("cairn", "list", "--quick", "--", dir));
    }
    if (!is_step && !is_array) {
        add_output(document, "cairn verify", CAIRN_ARGV("cairn", "verify", "--", dir));
    }
    print_json_file(document, dir, RUNDIR_SITE,
                    CAIRN_ARGV("time", "host", "cairn", "kernel", "machine", "libc", "mode", "mount", "results"));
    report_end_section(document, "host of the last start", REPORT_KIB(16));
    print_state(document, dir, record);
    report_end_section(document, "state files and heartbeats", REPORT_KIB(16));
    report_print_listing(document, dir);
    report_end_section(document, "listing", REPORT_KIB(24));
    cairn_run_record_free(record);
    if (is_step && document->depth > 0) { /* it writes to its script's debug log, and has no steps */
        return;
    }
    report_print_debug_log(document, dir);
    report_end_section(document, "debug log", REPORT_KIB(256));
    (void)cairn_rundir_path(steps, dir, RUNDIR_STEPS, NULL);
    add_children(document, is_array ? dir : steps, !is_array);
}

void report_add_run(report_document *document, const char *dir)
{
    char script[CAIRN_PATH_BYTES];
    uint64_t number;

    add_directory(document, dir, cairn_step_locate(dir, script, &number));
}
