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

bool cairn_inputs_find_version(cairn_inputs *inputs, const char *path, uint64_t size, uint64_t modified_ns,
                               char copy[static CAIRN_PATH_BYTES])
{
    char buffer[CAIRN_PATH_BYTES];
    const cairn_input_list *const list = read_earlier(inputs);
    const char *const name = cairn_input_name_of(&inputs->notes, path, buffer);

    for (cairn_manifest_rows rows = cairn_manifest_find(list, name); rows.begin != rows.end; rows.begin++) {
        const cairn_input_note *const row = rows.begin;

        if ((row->origin.way & CAIRN_WAY_COUNTED) != 0 && row->facts.size == size &&
            row->facts.modified_ns == modified_ns) {
            (void)cairn_kept_path(&inputs->notes, row, copy);
            return !cairn_manifest_may_have_rewritten(list, row) && cairn_kept_verify(&inputs->notes, row);
        }
    }
    return false;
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
