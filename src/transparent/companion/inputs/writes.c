/* Notes the names that the program changes. The job's own files differ from one attempt to the next,
 * so they must not be compared like inputs. Each name gets one row, before its first change.
 *
 * The rank also remembers which names it has changed since its last cut. Such a file is *fresh*: a
 * rollback takes it back, so a read of it need not be repeated with the same bytes.
 *
 * A *deck* is a small input that is open for writing too, as in Fortran. The journal does not guard
 * it until the rank writes it, so that the user can save it again without making a rollback fail. */
#include "foundation/os/notify.h"
#include "foundation/rundir/inexact.h"
#include "foundation/rundir/input_files/kept.h"
#include "transparent/companion/inputs/parts.h"

#include <inttypes.h>
#include <stdio.h>

bool inputs_is_written(const cairn_inputs *inputs, const char *name)
{
    return names_cover(&inputs->written, name);
}

bool inputs_is_fresh(const cairn_inputs *inputs, const char *name)
{
    return names_get(&inputs->fresh, name) != 0 || names_cover(&inputs->fresh_trees, name);
}

bool inputs_note_once(cairn_inputs *inputs, cairn_input_kind kind, const char *name)
{
    const uint32_t noted = names_get(&inputs->noted, name);
    const uint32_t bit = 1U << ((unsigned)kind % 32); /* its place in the alphabet */

    if ((noted & bit) != 0) {
        return false;
    }
    names_set(&inputs->noted, name, noted | bit);
    cairn_input_notes_add(&inputs->notes, &(cairn_input_note){.kind = kind, .name = name});
    (void)cairn_input_notes_flush(&inputs->notes, NULL);
    return true;
}

/* A file that exists may have a note as an input, so this one must be stored before the change. If
 * that fails, the next snapshot reports it. */
void cairn_inputs_note_write(cairn_inputs *inputs, const char *path, cairn_change_kind kind)
{
    const bool exists = kind != CAIRN_CHANGE_CREATES;
    char buffer[CAIRN_PATH_BYTES];
    const char *const name = cairn_input_name_of(&inputs->notes, path, buffer);

    if (cairn_kept_is_copy(&inputs->notes, path)) {
        cairn_inexact_record(&(cairn_inexact){.dir = inputs->notes.dir, .file = path},
                             "the job has written to an input file of which it had been given the earlier contents, "
                             "so those writes are only in %s",
                             path);
    }
    (void)pthread_mutex_lock(&inputs->lock);
    names_set(kind == CAIRN_CHANGE_MOVES_TREE ? &inputs->fresh_trees : &inputs->fresh, name, 1);
    if (!inputs_is_written(inputs, name) && !cairn_input_is_in_dir(&inputs->notes, path)) {
        names_set(&inputs->written, name, exists ? WRITTEN_OVER : WRITTEN_ANEW);
        cairn_input_notes_add(&inputs->notes, &(cairn_input_note){.kind = CAIRN_NOTED_WRITTEN, .name = name});
        if (exists || inputs->is_repeated) { /* another rank may be about to repeat a listing */
            (void)cairn_input_notes_flush(&inputs->notes, NULL);
        }
    }
    (void)pthread_mutex_unlock(&inputs->lock);
}

void cairn_inputs_note_append(cairn_inputs *inputs, const char *path)
{
    char buffer[CAIRN_PATH_BYTES];
    const char *const name = cairn_input_name_of(&inputs->notes, path, buffer);

    (void)pthread_mutex_lock(&inputs->lock);
    const bool is_first =
        !cairn_input_is_in_dir(&inputs->notes, path) && inputs_note_once(inputs, CAIRN_NOTED_APPENDED, name);
    (void)pthread_mutex_unlock(&inputs->lock);
    const cairn_input_note *const foreign = is_first ? inputs_find_foreign(inputs, path) : NULL;

    if (foreign != NULL) {
        cairn_notify(CAIRN_WARNING, "this run appends to %s, which the stopped run in %s has written too", name,
                     foreign->target);
    }
}

void cairn_inputs_note_mode(cairn_inputs *inputs, const char *path)
{
    char buffer[CAIRN_PATH_BYTES];
    const char *const name = cairn_input_name_of(&inputs->notes, path, buffer);

    (void)pthread_mutex_lock(&inputs->lock);
    if (!inputs_is_written(inputs, name) && !cairn_input_is_in_dir(&inputs->notes, path)) {
        (void)inputs_note_once(inputs, CAIRN_NOTED_MODE, name);
    }
    (void)pthread_mutex_unlock(&inputs->lock);
}

void cairn_inputs_note_inode(cairn_inputs *inputs, uint64_t inode)
{
    char name[sizeof "18446744073709551615"];

    (void)snprintf(name, sizeof name, "%" PRIu64, inode);
    (void)pthread_mutex_lock(&inputs->lock);
    (void)inputs_note_once(inputs, CAIRN_NOTED_INODE, name);
    (void)pthread_mutex_unlock(&inputs->lock);
}

bool cairn_inputs_is_deck(cairn_inputs *inputs, const char *path)
{
    char buffer[CAIRN_PATH_BYTES];
    const char *const name = cairn_input_name_of(&inputs->notes, path, buffer);

    (void)pthread_mutex_lock(&inputs->lock);
    const bool is_deck = names_get(&inputs->decks, name) != 0 && !inputs_is_written(inputs, name);
    (void)pthread_mutex_unlock(&inputs->lock);
    return is_deck;
}
