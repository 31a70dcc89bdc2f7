/* Handles the opens that the journal stops. The user may edit a file right after the program has
 * opened it, so its row is written, and a small file is digested and copied, before the call is made.
 * The digest of a large file, and a read beyond the limits of counting, are left to the thread.
 *
 * If the open repeats a pending read and the file differs, the call is not made. */
#include "foundation/rundir/input_files/kept.h"
#include "foundation/rundir/input_files/places.h"
#include "transparent/companion/inputs/parts.h"

/* Returns what the thread has left to do. */
static report count_read(cairn_inputs *inputs, const char *path, cairn_input_note note, cairn_pending_read *repeated)
{
    struct stat about;

    if (stat(path, &about) != 0 || !S_ISREG(about.st_mode)) {
        return REPORT_SEEN;
    }
    const bool is_small = (uint64_t)about.st_size <= CAIRN_KEPT_SMALL_BYTES;

    note.origin.mode = about.st_mode & ALLPERMS;
    note.facts = cairn_facts_of(&about);
    if (is_small && !inputs_describe(inputs, path, &note)) {
        return REPORT_SEEN;
    }
    inputs_keep(inputs, path, &note);
    if (note.name[0] == '/') {
        inputs_set_place(inputs, path, &note);
    }
    (void)pthread_mutex_lock(&inputs->lock);
    inputs_add_counted(inputs, note, repeated);
    (void)pthread_mutex_unlock(&inputs->lock);
    return is_small ? REPORT_SEEN : REPORT_LARGE;
}

static cairn_read_answer note_read(cairn_inputs *inputs, const char *path, uint64_t way)
{
    const bool executes = way == CAIRN_WAY_EXECUTED;
    char source[CAIRN_PATH_BYTES];
    char paths[2][CAIRN_PATH_BYTES];
    cairn_input_note note = {.kind = CAIRN_NOTED_READ, .origin.way = CAIRN_WAY_COUNTED | way};

    if (cairn_place_is_system(inputs->notes.workdir, path)) {
        return CAIRN_READ_GOES_ON;
    }
    if (access(path, R_OK) != 0) {
        return inputs_miss(inputs, path) ? CAIRN_READ_GOES_ON : CAIRN_READ_HALTS;
    }
    if (cairn_place_is_package(path) || !inputs_locate(inputs, cairn_place_source_of(path, source), paths, &note)) {
        inputs_leave_to_thread(inputs, path, REPORT_UNCOUNTED);
        return CAIRN_READ_GOES_ON;
    }
    (void)pthread_mutex_lock(&inputs->lock);
    const bool rolls_back = inputs_is_fresh(inputs, note.target);
    cairn_pending_read *read = rolls_back ? NULL : inputs_find_pending(inputs, note.name, note.target);
    const bool is_counted = !rolls_back && (inputs_may_count(inputs, note.name) || read != NULL);
    const bool has_enough = inputs->count_of_all >= COUNTED_MAX;
    (void)pthread_mutex_unlock(&inputs->lock);

    if (read != NULL && !inputs_is_unchanged(inputs, read)) {
        if (executes && read->is_given && cairn_kept_starts_alike(&inputs->notes, &read->row, paths[1])) {
            inputs_repeat_with_copy(inputs, read);
            return CAIRN_READ_GOES_ON;
        }
        if (!inputs_confirm(inputs, read)) {
            return CAIRN_READ_HALTS;
        }
        read = NULL;
    }
    inputs_leave_to_thread(inputs, path, is_counted ? count_read(inputs, paths[1], note, read) : REPORT_UNCOUNTED);
    return has_enough ? CAIRN_READ_IS_ENOUGH : CAIRN_READ_GOES_ON;
}

cairn_read_answer cairn_inputs_note_read(cairn_inputs *inputs, const char *path, bool executes)
{
    return note_read(inputs, path, executes ? CAIRN_WAY_EXECUTED : 0U);
}

/* The next cairn_inputs_check ends a program that must halt. */
void cairn_inputs_note_link(cairn_inputs *inputs, const char *path)
{
    (void)note_read(inputs, path, CAIRN_WAY_UNOPENED);
}
