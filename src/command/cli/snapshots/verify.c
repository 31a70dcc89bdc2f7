/* cairn verify: reads every byte of snapshots, and reports what a resume will do. */
#include "command/cli/cli.h"
#include "command/cli/common.h"
#include "command/cli/sbatch/submission.h"
#include "command/supervisor/check/check.h"
#include "foundation/os/file.h"
#include "protocols/snapshot/store/aside.h"

#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

static const cairn_usage_row option_rows[] = {
    USAGE_BOOL("json", 'j', cli_snapshot, json, "print a JSON array"),
    USAGE_HELP('h'),
    USAGE_END,
};

static const cairn_usage_status statuses[] = {
    {CAIRN_EXIT_OK, "all committed snapshots are intact, and a stopped run can be resumed"},
    {CAIRN_EXIT_DAMAGED, "damage was found, or a resume would be refused"},
    {CAIRN_EXIT_NO_SNAPSHOT, "a file has a newer format"},
    {CAIRN_EXIT_FAILURE, "there is no snapshot"},
    {CAIRN_EXIT_USAGE, "usage error"},
    {CAIRN_EXIT_CANNOT_WRITE, "permission denied"},
    {CAIRN_EXIT_IO, "I/O error"},
    {0, NULL},
};

static const cairn_usage_entry examples[] = {
    {"cairn verify cairn-heat", "Check a run directory after copying it to another machine:"},
    {NULL, NULL},
};

const cairn_usage cairn_verify_usage = {
    .name = "verify",
    .summary = "check snapshots, and whether a run can be resumed",
    .synopsis = "cairn verify [OPTIONS] [DIR] [NUMBER] | DIR/snapshots/NUMBER",
    .about = "Read every byte of the snapshots in DIR, or of one of them, and name each damaged or missing file. An "
             "uncommitted snapshot is reported, but does not count as damage. For a stopped run, check all that a "
             "resume needs, and say from which snapshot it will continue, or why it will be refused. That includes the "
             "files that roll back, as far as this host sees them. Nothing is changed. " CLI_DEFAULT_DIR_HELP,
    .rows = option_rows,
    .statuses = statuses,
    .operands = USAGE_DIRECTORY,
    .examples = examples,
    .see = "cairn-list cairn-show",
};

typedef struct report {
    json_t *array; /* with --json */
    uint64_t step; /* of the last snapshot */
    size_t count;
    bool is_damaged;
    cairn_status unreadable;
} report;

/* ---------------------------------------------------------------- snapshots */

static json_t *json_of(const cairn_strings *texts)
{
    json_t *const array = json_array();

    for (size_t i = 0; i < texts->count; i++) {
        (void)json_array_append_new(array, cairn_json_text(texts->items[i]));
    }
    return array;
}

static void print_snapshot(const cairn_snapshot_findings *found)
{
    const char *const kind = found->is_damaged                      ? "damaged"
                             : found->unreadable == CAIRN_E_VERSION ? "not checked"
                                                                    : "unreadable";
    char bytes[16];

    if (!found->is_committed) {
        printf("%06" PRIu64 "  not committed\n", found->number);
    } else if (found->faults.count == 0) {
        printf("%06" PRIu64 "  whole: %" PRIu32 " files, %s in its parts", found->number, found->files,
               cairn_format_bytes(bytes, found->bytes));
        if (found->linked_bytes > 0) {
            printf(", of which earlier snapshots wrote %s", cairn_format_bytes(bytes, found->linked_bytes));
        }
        printf("\n");
    }
    for (size_t i = 0; i < found->faults.count; i++) {
        printf("%06" PRIu64 "  %s: %s\n", found->number, kind, found->faults.items[i]);
    }
    (void)fflush(stdout);
}

/* `step` is 0 for the run's own snapshots. */
static void add_snapshot(void *context, uint64_t step, const cairn_snapshot_findings *found)
{
    report *const all = context;

    all->count++;
    all->is_damaged = all->is_damaged || found->is_damaged;
    all->unreadable = all->unreadable == CAIRN_OK ? found->unreadable : all->unreadable;
    if (all->array != NULL) {
        (void)json_array_append_new(
            all->array,
            json_pack("{s:I, s:b, s:b, s:I, s:I, s:I, s:o, s:o*}", "number", (json_int_t)found->number, "committed",
                      found->is_committed, "whole", found->is_committed && found->faults.count == 0, "files",
                      (json_int_t)found->files, "bytes", (json_int_t)found->bytes, "linked_bytes",
                      (json_int_t)found->linked_bytes, "faults", json_of(&found->faults), "script_step",
                      step > 0 ? json_integer((json_int_t)step) : NULL));
        return;
    }
    if (step != all->step) {
        printf("step %" PRIu64 ":\n", step);
    }
    all->step = step;
    print_snapshot(found);
}

/* ---------------------------------------------------------------- the resume */

/* A restored shell goes on reading its script. */
static void check_batch_script(cairn_check *check, const batch_submission *submission)
{
    char path[CAIRN_PATH_BYTES];
    cairn_pack submitted = {0};
    char *text = NULL;

    submission_print_script(submission, &submitted);
    (void)cairn_rundir_path(path, check->dir, RUNDIR_SBATCH_SCRIPT, NULL);
    if (cairn_pack_string(&submitted) != NULL &&
        (cairn_file_read(path, SIZE_MAX, &text, NULL, NULL) != CAIRN_OK || strcmp(text, (char *)submitted.data) != 0)) {
        cairn_check_refuse(check, CAIRN_E_CORRUPT,
                           "%s is not the script that was submitted. Restore it from a copy, or discard the run with "
                           "--start-over",
                           path);
    }
    free(submitted.data);
    free(text);
}

/* `cairn sbatch --resume` and its job read these files before there is a supervisor. Those of
 * another user are not read. */
static void check_batch(cairn_check *check)
{
    batch_state state = {0};
    batch_submission submission = {0};
    cairn_error error;
    cairn_status status = FIELDS_READ(check->dir, &state, &error);
    const bool was_submitted = status != CAIRN_E_NOT_FOUND;

    if (status != CAIRN_OK && status != CAIRN_E_NOT_FOUND && status != CAIRN_E_ACCESS) {
        cairn_check_refuse(check, status, "%s. Remove it, and run `cairn sbatch --resume`", error.text);
    }
    status = FIELDS_READ(check->dir, &submission, &error);
    if (status == CAIRN_OK) {
        check_batch_script(check, &submission);
    } else if (status != CAIRN_E_ACCESS && (status != CAIRN_E_NOT_FOUND || was_submitted)) {
        cairn_check_refuse(check, status, "%s. Restore it from a copy, or run `cairn resume` in a job of your own",
                           error.text);
    }
    FIELDS_FREE(&state);
    FIELDS_FREE(&submission);
}

static void print_point(const cairn_resume_point *point)
{
    if (point->step > 0) {
        printf("step %" PRIu64 " ", point->step);
    }
    if (point->snapshot > 0) {
        printf("resumes from snapshot %" PRIu64, point->snapshot);
    } else {
        printf("resumes from its beginning");
    }
    if (point->undecided > 0 && point->undecided == point->snapshot) {
        printf(", whose commit record is rebuilt");
    } else if (point->undecided > 0) {
        printf(", or from snapshot %" PRIu64 " if the consensus log has its commit", point->undecided);
    }
    printf("%s\n", point->may_be_local ? ", unless the hosts have a newer local snapshot" : "");
}

static void print_findings(FILE *to, const char *prefix, const cairn_check *check)
{
    for (size_t i = 0; i < check->warnings.count; i++) {
        (void)fprintf(to, "%swarning: %s\n", prefix, check->warnings.items[i]);
    }
    for (size_t i = 0; i < check->refusals.count; i++) {
        (void)fprintf(to, "%sa resume is refused: %s\n", prefix, check->refusals.items[i]);
    }
}

static void print_resume(const cairn_check *check)
{
    print_findings(stdout, "", check);
    for (size_t i = 0; check->status == CAIRN_OK && i < check->point_count; i++) {
        printf("%s", check->points[i].step == 0 ? "the run " : "");
        print_point(&check->points[i]);
    }
    if (check->condition == CAIRN_RUN_ACTIVE || check->condition == CAIRN_RUN_FINISHED) {
        printf("the run is %s, so only its snapshots were checked\n",
               check->condition == CAIRN_RUN_ACTIVE ? "active" : "finished");
    }
}

static bool is_resumed(const cairn_check *check, const json_t *snapshot)
{
    const uint64_t step = (uint64_t)json_integer_value(json_object_get(snapshot, "script_step"));
    const uint64_t number = (uint64_t)json_integer_value(json_object_get(snapshot, "number"));

    for (size_t i = 0; check->status == CAIRN_OK && i < check->point_count; i++) {
        if (check->points[i].step == step && check->points[i].snapshot == number) {
            return true;
        }
    }
    return false;
}

static void add_resume(json_t *array, const cairn_check *check)
{
    for (size_t i = 0; i < json_array_size(array); i++) {
        json_t *const snapshot = json_array_get(array, i);

        (void)json_object_set_new(snapshot, "resume", json_boolean(is_resumed(check, snapshot)));
        (void)json_object_set_new(snapshot, "refusals", json_of(&check->refusals));
        (void)json_object_set_new(snapshot, "warnings", json_of(&check->warnings));
    }
    if (json_array_size(array) == 0) {
        print_findings(stderr, "cairn: verify: ", check);
    }
}

static cairn_status verify_run(const char *dir, report *all, cairn_error *error)
{
    cairn_check check = {.dir = dir, .report = add_snapshot, .context = all};
    const cairn_status status = cairn_check_run(&check, error);

    if (status == CAIRN_OK && check.condition == CAIRN_RUN_STOPPED) {
        check_batch(&check);
    }
    if (status == CAIRN_OK && all->array != NULL) {
        add_resume(all->array, &check);
    } else if (status == CAIRN_OK) {
        print_resume(&check);
    }
    if (check.status == CAIRN_E_CORRUPT && all->unreadable == CAIRN_OK) {
        all->is_damaged = true;
    } else if (all->unreadable == CAIRN_OK) {
        all->unreadable = check.status;
    }
    cairn_check_free(&check);
    return status;
}

static int conclude(const char *dir, const report *all)
{
    const int code = all->array != NULL ? cairn_cli_print_json("verify", all->array) : CAIRN_EXIT_OK;

    if (all->is_damaged) {
        return CAIRN_EXIT_DAMAGED;
    }
    if (all->unreadable != CAIRN_OK) {
        return cairn_exit_code(all->unreadable);
    }
    if (all->count == 0 && all->array == NULL) {
        (void)fprintf(stderr, "cairn: verify: %s: no snapshots\n", dir);
    }
    return all->count == 0 && code == CAIRN_EXIT_OK ? CAIRN_EXIT_FAILURE : code; /* nothing is not intact */
}

int cairn_cli_verify(int argc, char **argv)
{
    char path[CAIRN_PATH_BYTES];
    cli_snapshot which;
    cairn_error error;
    const int code = cairn_cli_which(&cairn_verify_usage, argc, argv, &which);

    if (code >= 0) {
        return code;
    }
    if (which.number != 0) {
        (void)cairn_store_home(which.dir, which.dir, which.number);
        if (access(cairn_store_snapshot_path(path, which.dir, which.number), F_OK) != 0) {
            (void)fprintf(stderr, "cairn: verify: %s: no such snapshot\n", path);
            return CAIRN_EXIT_FAILURE;
        }
    }
    report all = {.array = which.json ? json_array() : NULL};

    if (which.number != 0) {
        cairn_snapshot_findings found;

        cairn_check_snapshot(which.dir, which.number, &found);
        add_snapshot(&all, 0, &found);
        cairn_strings_free(&found.faults);
    } else if (verify_run(which.dir, &all, &error) != CAIRN_OK) {
        json_decref(all.array);
        return cairn_cli_fail("verify", &error);
    }
    return conclude(which.dir, &all);
}
