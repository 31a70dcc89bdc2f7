#include "command/cli/runs/contested.h"

#include "command/supervisor/input_files/opened.h"
#include "foundation/rundir/input_files/changes.h"
#include "foundation/rundir/input_files/manifest.h"
#include "foundation/rundir/input_files/places.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/run_record.h"

#include <unistd.h>

#define WHOLE_FILE_BYTES ((uint64_t)1 << 20)

static bool is_contested(const char *dir, const char *run, char path[static CAIRN_PATH_BYTES])
{
    (void)cairn_rundir_of_run(path, dir, run, RUNDIR_INPUT_NOTES, NULL);
    (void)cairn_rundir_child(path, path, RUNDIR_LEFT_INPUT_NOTES, 0, NULL);
    return access(path, F_OK) == 0;
}

/* Nothing of the run is changing its marked files now, so they get rows too. */
static void add_contested(cairn_input_notes *notes)
{
    const cairn_measuring how = {.digest_bytes = WHOLE_FILE_BYTES, .samples = true};
    char buffer[CAIRN_PATH_BYTES];
    cairn_input_list list;

    (void)cairn_input_list_read(notes->dir, notes->run, &list, NULL);
    for (cairn_manifest_rows rows = {0}; cairn_manifest_next(&list, &rows);) {
        cairn_input_note row = {.kind = CAIRN_NOTED_CONTESTED, .name = rows.begin->name};
        const char *const path = cairn_input_path_of(notes, row.name, buffer);
        const cairn_output_state state = cairn_manifest_output(&list, rows, &row.facts);

        if (state == CAIRN_OUTPUT_NONE || cairn_place_is_cache(notes->workdir, path) || access(path, F_OK) != 0) {
            continue;
        }
        /* A file may have grown since a rank closed it, under another name or by another rank's rows. */
        const bool is_known = state == CAIRN_OUTPUT_CLOSED &&
                              !cairn_manifest_has(&list, row.name, CAIRN_NOTED_LINKED) &&
                              !cairn_manifest_has(&list, row.name, CAIRN_NOTED_APPENDED);

        if (state == CAIRN_OUTPUT_CLOSED && row.facts.size == 0) { /* another run can overwrite nothing */
            continue;
        }
        if (is_known || cairn_facts_measure(path, how, &row.facts) == 0) {
            cairn_input_notes_add(notes, &row);
        }
    }
    cairn_input_list_free(&list);
}

/* Sets the path of the file that has the rows. */
static void contest(const char *dir, char path[static CAIRN_PATH_BYTES])
{
    cairn_run_record *record = NULL;
    cairn_input_notes notes;

    path[0] = '\0';
    if (cairn_run_record_read(dir, &record, NULL) != CAIRN_OK) {
        return;
    }
    if (!record->finished && record->transparent > 0 && !is_contested(dir, record->run, path)) {
        if (cairn_input_notes_open(&notes, dir, record->run, false, NULL) == CAIRN_OK) {
            (void)cairn_path_format(notes.path, NULL, "%s", path);
            add_contested(&notes);
            (void)cairn_input_notes_store(&notes, NULL);
        }
        cairn_input_notes_close(&notes);
    }
    cairn_run_record_free(record);
}

void runs_contest_files(const char *dir)
{
    char path[CAIRN_PATH_BYTES];

    contest(dir, path);
}

bool runs_find_overwritten(const char *dir, const char *run, char name[CAIRN_PATH_BYTES])
{
    cairn_input_changes changes = {0};

    if (is_contested(dir, run, name)) {
        (void)cairn_inputs_compare(dir, ".", &changes, NULL);
    }
    name[0] = '\0';
    for (size_t i = 0; i < changes.count && name[0] == '\0'; i++) {
        if (changes.items[i].use == CAIRN_USE_CONTESTED && changes.items[i].consequence == CAIRN_RESUME_ASKS) {
            (void)cairn_path_format(name, NULL, "%s", changes.items[i].name);
        }
    }
    cairn_input_changes_free(&changes);
    return name[0] != '\0';
}

/* The target of each row is the DIR that needs the file. */
static void add_files_of(cairn_input_notes *notes, const char *other, bool may_overwrite)
{
    char path[CAIRN_PATH_BYTES];
    cairn_input_list list = {0};
    cairn_run_record *record = nullptr;

    if (cairn_run_record_read(other, &record, nullptr) == CAIRN_OK && record->transparent == 0) {
        cairn_opened_list_outputs(other, record->run, &list);
    } else {
        contest(other, path);
        (void)cairn_input_list_add_file(&list, path, NULL);
    }
    cairn_run_record_free(record);
    for (size_t i = 0; i < list.count; i++) {
        list.items[i].target = other;
        list.items[i].kind = may_overwrite ? CAIRN_NOTED_APPENDED : CAIRN_NOTED_CONTESTED;
        cairn_input_notes_add(notes, &list.items[i]);
    }
    cairn_input_list_free(&list);
}

cairn_status runs_protect_files(const char *dir, const char *run, const char *other, bool may_overwrite,
                                cairn_error *error)
{
    cairn_input_notes notes;
    cairn_status status = cairn_input_notes_open(&notes, dir, run, false, error);

    if (status == CAIRN_OK) {
        (void)cairn_rundir_child(notes.path, notes.directory, RUNDIR_FOREIGN_NOTES, 0, NULL);
        if (other == NULL) {
            (void)unlink(notes.path);
        } else {
            add_files_of(&notes, other, may_overwrite);
            status = cairn_input_notes_flush(&notes, error);
        }
    }
    cairn_input_notes_close(&notes);
    return status;
}
