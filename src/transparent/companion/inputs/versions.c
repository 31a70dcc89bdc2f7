/* Answers the questions of a restore about inputs that were open or mapped at the snapshot. An image
 * has little more than the size and the time of a large file. The manifest has its digest, and may
 * have a copy. It is read only if a restore asks, and is dropped when the program runs. */
#include "foundation/rundir/input_files/changes.h"
#include "foundation/rundir/input_files/kept.h"
#include "foundation/rundir/input_files/manifest.h"
#include "transparent/companion/inputs/parts.h"

static const cairn_input_list *read_earlier(cairn_inputs *inputs)
{
    if (!inputs->has_earlier &&
        cairn_input_list_read(inputs->notes.dir, inputs->notes.run, &inputs->earlier, NULL) != CAIRN_OK) {
        cairn_input_list_free(&inputs->earlier);
    }
    inputs->has_earlier = true;
    return &inputs->earlier;
}

bool cairn_inputs_is_intact(cairn_inputs *inputs, const char *path)
{
    char buffer[CAIRN_PATH_BYTES];

    return cairn_input_is_intact(read_earlier(inputs), cairn_input_name_of(&inputs->notes, path, buffer), path);
}

/* A file that was opened through a link may have rows only under that name. */
static bool is_version(const cairn_input_list *list, const cairn_input_note *row, const char *name, uint64_t size,
                       uint64_t modified_ns)
{
    return (row->kind == CAIRN_NOTED_READ || row->kind == CAIRN_NOTED_TEMPORARY) && row->facts.size == size &&
           row->facts.modified_ns == modified_ns && strcmp(row->target, name) == 0 &&
           !cairn_manifest_may_have_rewritten(list, row);
}

bool cairn_inputs_is_replaced(cairn_inputs *inputs, const char *path, uint64_t size, uint64_t modified_ns)
{
    char buffer[CAIRN_PATH_BYTES];
    const cairn_input_list *const list = read_earlier(inputs);
    const char *const name = cairn_input_name_of(&inputs->notes, path, buffer);
    cairn_present_file file = cairn_file_look_at(path);
    bool differs = false;

    for (size_t i = 0; i < list->count; i++) {
        const cairn_input_note *const row = &list->items[i];

        if (!is_version(list, row, name, size, modified_ns)) {
            continue;
        }
        if (cairn_input_compare(list, inputs->notes.workdir, row, &file) == CAIRN_FILE_SAME) {
            return false;
        }
        differs = true;
    }
    if (differs && inputs->is_forced) { /* the program reads on in this file, so later restores need its row */
        inputs_leave_to_thread(inputs, path, REPORT_LARGE);
    }
    return differs;
}

/* If two versions had this size and time, it is unknown which one was open. */
bool cairn_inputs_find_version(cairn_inputs *inputs, const char *path, uint64_t size, uint64_t modified_ns,
                               char copy[static CAIRN_PATH_BYTES])
{
    char buffer[CAIRN_PATH_BYTES];
    const cairn_input_list *const list = read_earlier(inputs);
    const char *const name = cairn_input_name_of(&inputs->notes, path, buffer);
    const cairn_input_note *found = NULL;

    for (size_t i = 0; i < list->count; i++) {
        const cairn_input_note *const row = &list->items[i];

        if ((row->origin.way & CAIRN_WAY_COUNTED) == 0 || !is_version(list, row, name, size, modified_ns)) {
            continue;
        }
        if (found != NULL && !cairn_digest_equal(found->facts.digest, row->facts.digest)) {
            return false;
        }
        found = row;
    }
    if (found == NULL) {
        return false;
    }
    (void)cairn_kept_path(&inputs->notes, found, copy);
    return cairn_kept_verify(&inputs->notes, found);
}

bool cairn_inputs_recall_deck(cairn_inputs *inputs, const char *path)
{
    char buffer[CAIRN_PATH_BYTES];
    const char *const name = cairn_input_name_of(&inputs->notes, path, buffer);

    (void)pthread_mutex_lock(&inputs->lock);
    names_set(&inputs->decks, name, 1);
    (void)pthread_mutex_unlock(&inputs->lock);
    return !cairn_manifest_is_written(read_earlier(inputs), name);
}
