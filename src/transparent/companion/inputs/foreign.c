/* Keeps a new run from overwriting the outputs of a stopped one in the same directory, which could
 * then not resume. The supervisor lists those files in RUNDIR_FOREIGN_NOTES, and the journal asks
 * here before each change. An append destroys nothing, and only causes a warning. */
#include "foundation/base/fail.h"
#include "foundation/rundir/input_files/manifest.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/run_record.h"
#include "transparent/companion/inputs/parts.h"

void inputs_read_foreign(cairn_inputs *inputs)
{
    cairn_input_list *const list = &inputs->foreign;
    char path[CAIRN_PATH_BYTES];

    (void)cairn_rundir_child(path, inputs->notes.directory, RUNDIR_FOREIGN_NOTES, 0, NULL);
    (void)cairn_input_list_add_file(list, path, NULL);
    if (list->count > 0) {
        qsort(list->items, list->count, sizeof *list->items, cairn_input_note_order);
        inputs->guards_foreign = list->items[0].kind == CAIRN_NOTED_CONTESTED;
    }
}

const cairn_input_note *inputs_find_foreign(const cairn_inputs *inputs, const char *path)
{
    const cairn_input_list *const list = &inputs->foreign;
    char buffer[CAIRN_PATH_BYTES];
    cairn_run_record *record = NULL;

    if (list->count == 0) {
        return NULL;
    }
    const cairn_manifest_rows rows = cairn_manifest_find(list, cairn_input_name_of(&inputs->notes, path, buffer));
    const cairn_input_note *const note = rows.begin;

    if (note == rows.end) {
        return NULL;
    }
    /* The other run may have finished or been removed since this one began. */
    const char *const dir = cairn_input_path_of(&inputs->notes, note->target, buffer);
    const bool is_needed = cairn_run_record_read(dir, &record, NULL) == CAIRN_OK && !record->finished;

    cairn_run_record_free(record);
    return is_needed ? note : NULL;
}

cairn_status cairn_inputs_check_write(cairn_inputs *inputs, const char *path, cairn_error *error)
{
    const cairn_input_note *const note = inputs->guards_foreign ? inputs_find_foreign(inputs, path) : NULL;

    if (note == NULL) {
        return CAIRN_OK;
    }
    inputs->has_conflict = true;
    return cairn_fail(error, CAIRN_E_ACCESS, CAIRN_FOREIGN_FILE_FORMAT, note->name, note->target);
}

bool cairn_inputs_have_conflict(const cairn_inputs *inputs)
{
    return inputs->has_conflict;
}
