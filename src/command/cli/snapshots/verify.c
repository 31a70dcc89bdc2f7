/* cairn verify: read every byte of snapshots and name every file that is not as it was written. */
#include "command/cli/cli.h"
#include "command/cli/common.h"
#include "command/cli/snapshots/steps.h"
#include "foundation/rundir/state.h"
#include "foundation/rundir/steps/floor.h"
#include "protocols/snapshot/part/part_file.h"
#include "protocols/snapshot/store/aside.h"
#include "protocols/snapshot/store/files.h"

#if CAIRN_HAVE_TRANSPARENT
#include "command/supervisor/restart/files.h"
#include "transparent/image/host/copies.h"
#include "transparent/journal/journal.h"
#endif

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static const cairn_usage_row option_rows[] = {
    USAGE_BOOL("json", 'j', cli_snapshot, json,
               "print a JSON array: number, committed, whole, files, bytes, linked_bytes, faults"),
    USAGE_HELP('h'),
    USAGE_END,
};

static const cairn_usage_status statuses[] = {
    {CAIRN_EXIT_OK, "all committed snapshots are intact"},
    {CAIRN_EXIT_DAMAGED, "damage was found"},
    {CAIRN_EXIT_NO_SNAPSHOT, "a snapshot has a newer format"},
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
    .summary = "check the checksums of snapshots",
    .synopsis = "cairn verify [OPTIONS] [DIR] [NUMBER] | DIR/snapshots/NUMBER",
    .about = "Read every byte of the snapshots in DIR, or of one of them, and name each damaged or missing file. An "
             "uncommitted snapshot is reported, but does not count as damage. For an unfinished run with "
             "--transparent, the file journal and the copies of the program and its libraries are checked "
             "too, and for a job script its unfinished steps. " CLI_DEFAULT_DIR_HELP,
    .rows = option_rows,
    .statuses = statuses,
    .operands = USAGE_DIRECTORY,
    .examples = examples,
    .see = "cairn-list cairn-show",
};

typedef struct verdict {
    uint64_t number;
    bool committed;
    bool damaged;
    cairn_status unreadable; /* the first fault that is no damage */
    uint32_t files;
    uint64_t bytes, linked_bytes;
    json_t *faults;
} verdict;

static void add_fault(verdict *found, const cairn_error *error)
{
    if (error->status == CAIRN_E_CORRUPT || error->status == CAIRN_E_NOT_FOUND) {
        found->damaged = true;
    } else if (found->unreadable == CAIRN_OK) {
        found->unreadable = error->status;
    }
    json_t *text = cairn_json_text(error->text);

    /* The parts of a host file may all meet the same fault. */
    if (!json_equal(text, json_array_get(found->faults, json_array_size(found->faults) - 1))) {
        (void)json_array_append(found->faults, text);
    }
    json_decref(text);
}

#if CAIRN_HAVE_TRANSPARENT
static bool is_unfinished(const char *dir, const char *run)
{
    cairn_run_record *record = NULL;
    const bool unfinished =
        cairn_run_record_read(dir, &record, NULL) == CAIRN_OK && !record->finished && strcmp(record->run, run) == 0;

    cairn_run_record_free(record);
    return unfinished;
}

/* What a snapshot of --transparent or --undo-files needs beside its parts, while its run is unfinished. */
static void verify_transparent(const char *dir, cairn_part *part, verdict *found)
{
    const char *run = cairn_part_get_head(part)->run;
    char path[CAIRN_PATH_BYTES];
    cairn_journal_position position;
    cairn_error error;
    const cairn_status status = cairn_files_position(part, &position, &error);

    if (status == CAIRN_E_NOT_FOUND || !is_unfinished(dir, run)) {
        return;
    }
    if (status != CAIRN_OK || cairn_rundir_of_run(path, dir, run, RUNDIR_JOURNAL, &error) != CAIRN_OK ||
        cairn_journal_verify(path, position, &error) != CAIRN_OK) {
        error.status = error.status == CAIRN_E_MISMATCH ? CAIRN_E_CORRUPT : error.status;
        add_fault(found, &error);
    }
    if (cairn_part_captured(part, NULL) != NULL &&
        (cairn_rundir_of_run(path, dir, run, RUNDIR_MAPPED, &error) != CAIRN_OK ||
         cairn_copies_verify(path, &error) != CAIRN_OK)) {
        add_fault(found, &error);
    }
}
#endif

static bool verify_part(const char *dir, const cairn_commit *commit, uint32_t process, verdict *found)
{
    cairn_part *part = NULL;
    cairn_error error;

    if (cairn_store_open_part(dir, commit, process, CAIRN_PART_ALL, &part, &error) != CAIRN_OK) {
        add_fault(found, &error);
        return false;
    }
#if CAIRN_HAVE_TRANSPARENT
    if (process == 0) {
        verify_transparent(dir, part, found);
    }
#endif
    cairn_part_close(part);
    return true;
}

/* A file is counted, with the older ones that it links, if all its parts are intact. */
static void verify_file(const char *dir, const cairn_commit *commit, uint32_t first, verdict *found)
{
    const uint32_t host = cairn_store_location(commit, first).host;
    char path[CAIRN_PATH_BYTES];
    cairn_part_file_info info = {0};
    cairn_error error;

    if (cairn_part_file_check(cairn_store_path_of(path, dir, commit, first), &commit->parts[first], &info, &error) !=
        CAIRN_OK) {
        add_fault(found, &error);
        return;
    }
    free(info.processes);
    bool is_whole = verify_part(dir, commit, first, found);

    for (uint32_t i = first + 1; host != CAIRN_NO_HOST && i < commit->count; i++) {
        is_whole = (commit->hosts[i] != host || verify_part(dir, commit, i, found)) && is_whole;
    }
    if (is_whole) {
        found->files += 1 + info.older_count;
        found->bytes += info.written_bytes + info.older_bytes;
        found->linked_bytes += info.older_bytes;
    }
}

static void verify_snapshot(const char *dir, uint64_t number, verdict *found)
{
    char path[CAIRN_PATH_BYTES];
    cairn_commit *commit = NULL;
    cairn_error error;
    cairn_status status = cairn_store_read(dir, number, &commit, &error);

    cairn_store_snapshot_path(path, dir, number);
    if (status == CAIRN_E_NOT_FOUND && cairn_store_holds_newer(path, &error)) {
        *found = (verdict){.number = number, .committed = true, .faults = json_array()};
        add_fault(found, &error);
        return;
    }
    *found = (verdict){.number = number, .committed = status != CAIRN_E_NOT_FOUND, .faults = json_array()};
    if (status == CAIRN_E_NOT_FOUND) {
        return;
    }
    if (status != CAIRN_OK && !cairn_store_stands(dir, number)) {
        found->committed = false; /* pruned while we read it */
        return;
    }
    if (status != CAIRN_OK) {
        add_fault(found, &error);
        return;
    }
    found->files = 1;
    for (uint32_t i = 0; i < commit->count; i++) {
        if (cairn_is_first_of_file(i, cairn_store_location(commit, i).host)) {
            verify_file(dir, commit, i, found);
        }
    }
    if (json_array_size(found->faults) > 0 && !cairn_store_stands(dir, number)) { /* pruned while we read it */
        json_decref(found->faults);
        *found = (verdict){.number = number, .faults = json_array()};
    }
    cairn_store_free(commit);
}

static void print_verdict(const verdict *found)
{
    char bytes[16];

    if (!found->committed) {
        printf("%06" PRIu64 "  not committed\n", found->number);
        return;
    }
    cairn_format_bytes(bytes, found->bytes);
    if (json_array_size(found->faults) == 0) {
        printf("%06" PRIu64 "  whole: %" PRIu32 " files, %s in its parts", found->number, found->files, bytes);
        if (found->linked_bytes > 0) {
            printf(", of which earlier snapshots wrote %s", cairn_format_bytes(bytes, found->linked_bytes));
        }
        printf("\n");
        return;
    }
    for (size_t i = 0; i < json_array_size(found->faults); i++) {
        const char *text = json_string_value(json_array_get(found->faults, i));

        printf("%06" PRIu64 "  %s: %s\n", found->number,
               found->damaged                         ? "damaged"
               : found->unreadable == CAIRN_E_VERSION ? "not checked"
                                                      : "unreadable",
               text != NULL ? text : "a file whose name is not UTF-8");
    }
}

typedef struct findings {
    json_t *array; /* with --json */
    size_t count;
    bool damaged;
    cairn_status unreadable;
} findings;

/* `step` is 0 for the run's own snapshots. Returns the newest committed one. */
static uint64_t verify(const char *dir, uint64_t step, const uint64_t *numbers, size_t count, findings *all)
{
    uint64_t newest = 0;

    for (size_t i = 0; i < count; i++) {
        verdict found;

        verify_snapshot(dir, numbers[i], &found);
        newest = found.committed && found.number > newest ? found.number : newest;
        all->count++;
        all->damaged = all->damaged || found.damaged;
        all->unreadable = all->unreadable == CAIRN_OK ? found.unreadable : all->unreadable;
        if (all->array != NULL) {
            (void)json_array_append_new(
                all->array,
                json_pack("{s:I, s:b, s:b, s:I, s:I, s:I, s:O, s:o*}", "number", (json_int_t)found.number, "committed",
                          found.committed, "whole", found.committed && json_array_size(found.faults) == 0, "files",
                          (json_int_t)found.files, "bytes", (json_int_t)found.bytes, "linked_bytes",
                          (json_int_t)found.linked_bytes, "faults", found.faults, "script_step",
                          step > 0 ? json_integer((json_int_t)step) : NULL));
        } else {
            print_verdict(&found);
            (void)fflush(stdout);
        }
        json_decref(found.faults);
    }
    return newest;
}

static cairn_status verify_dir(const char *dir, uint64_t step, findings *all, cairn_error *error)
{
    cairn_run_record *record = NULL;
    uint64_t *numbers = NULL;
    size_t count = 0;
    uint64_t floor = 0;

    if (cairn_run_record_read(dir, &record, NULL) == CAIRN_OK && record->transparent > 0 && !record->finished) {
        (void)cairn_floor_read(dir, &floor, NULL); /* before the listing, since the run may raise it */
    }
    cairn_run_record_free(record);
    const cairn_status status = cairn_store_numbers(dir, &numbers, &count, error);

    if (step > 0 && count > 0 && all->array == NULL) {
        printf("step %" PRIu64 ":\n", step);
    }
    if (status == CAIRN_OK && verify(dir, step, numbers, count, all) < floor &&
        !cairn_rundir_is_held(dir, false, NULL)) {
        fprintf(stderr, "cairn: verify: %s: a resume needs snapshot %" PRIu64 " or a newer one\n", dir, floor);
        all->damaged = true;
    }
    free(numbers);
    return status;
}

static cairn_status verify_run(const char *dir, findings *all, cairn_error *error)
{
    char step[CAIRN_PATH_BYTES];
    size_t count = 0;
    uint64_t *const steps = cairn_cli_unfinished_steps(dir, &count);
    cairn_status status = verify_dir(dir, 0, all, error);

    for (size_t i = 0; status == CAIRN_OK && i < count; i++) {
        (void)cairn_rundir_numbered(step, dir, RUNDIR_STEP, steps[i], NULL);
        status = verify_dir(step, steps[i], all, error);
    }
    free(steps);
    return status;
}

static int conclude(const char *dir, const findings *all)
{
    const int code = all->array != NULL ? cairn_cli_print_json("verify", all->array) : CAIRN_EXIT_OK;

    if (all->damaged) {
        return CAIRN_EXIT_DAMAGED;
    }
    if (all->count == 0 && all->array == NULL) {
        fprintf(stderr, "cairn: verify: %s: no snapshots\n", dir);
    }
    if (all->count == 0 && code == CAIRN_EXIT_OK) {
        return CAIRN_EXIT_FAILURE; /* a script must not take nothing for whole */
    }
    return all->unreadable != CAIRN_OK ? cairn_exit_code(all->unreadable) : code;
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
            fprintf(stderr, "cairn: verify: %s: no such snapshot\n", path);
            return CAIRN_EXIT_FAILURE;
        }
    }
    findings all = {.array = which.json ? json_array() : NULL};

    if (which.number != 0) {
        (void)verify(which.dir, 0, &which.number, 1, &all);
    } else if (verify_run(which.dir, &all, &error) != CAIRN_OK) {
        json_decref(all.array);
        return cairn_cli_fail("verify", &error);
    }
    return conclude(which.dir, &all);
}
