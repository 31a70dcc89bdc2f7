/* Notes the files that the program renames. Both names then count as the job's own, so no read under
 * either is compared. But the rollback only takes the rename back, and keeps an edit that the user has
 * made meanwhile. So the rename itself is a read of the file, unless that is fresh.
 *
 * Before the rollback the file may have any name. So it is compared afterwards, but not when the
 * rename is repeated, since another rank may have changed it by then. No copy can stand in for it. */
#include "foundation/rundir/input_files/kept.h"
#include "transparent/companion/inputs/parts.h"

static void compare(cairn_inputs *inputs, const cairn_pending_read *rename)
{
    char buffer[CAIRN_PATH_BYTES];
    cairn_present_file file = cairn_file_look_at(cairn_input_path_of(&inputs->notes, rename->row.target, buffer));

    if (file.failure == 0 && cairn_file_compare(&rename->row.facts, &file) != CAIRN_FILE_SAME) {
        (void)inputs_confirm(inputs, rename);
    }
}

void cairn_inputs_note_rename(cairn_inputs *inputs, const char *path)
{
    const cairn_measuring how = {.digest_bytes = CAIRN_KEPT_SMALL_BYTES, .samples = true};
    char name[CAIRN_PATH_BYTES];
    char target[CAIRN_PATH_BYTES];
    cairn_input_note note = {
        .kind = CAIRN_NOTED_RENAMED, .name = name, .target = cairn_input_name_of(&inputs->notes, path, target)};

    if (cairn_path_format(name, NULL, "%s>", note.target) != CAIRN_OK) {
        return;
    }
    (void)pthread_mutex_lock(&inputs->lock);
    const cairn_pending_read *const repeated = cairn_pending_next(&inputs->pending, name);
    const bool counts = !inputs_is_fresh(inputs, note.target) && inputs_is_of_user(inputs, path) &&
                        (inputs->count_of_renames++ < COUNTED_MAX || repeated != NULL);
    const uint64_t attempt = inputs->reader.attempt;
    (void)pthread_mutex_unlock(&inputs->lock);

    /* A row after a misread would make the old file count as changed too. */
    if (counts && !inputs->has_misread && cairn_facts_measure(path, how, &note.facts) == 0) {
        /* Only now, so that the mark of any rank's change that was measured precedes the row. */
        note.origin = inputs_origin_of(inputs, attempt);
        inputs_add_unopened(inputs, path, note);
    }
}

void inputs_review_renames(cairn_inputs *inputs)
{
    for (size_t i = 0; i < inputs->pending.count && !inputs->has_misread; i++) {
        const cairn_pending_read *const read = &inputs->pending.items[i];

        if (read->row.kind == CAIRN_NOTED_RENAMED && !inputs_is_borrowed(inputs, read) &&
            read == cairn_pending_next(&inputs->pending, read->row.name)) {
            compare(inputs, read);
        }
    }
}
