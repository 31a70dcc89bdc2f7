/* Notes where the program has met the end of an input that was open at its last cut. Others may append
 * to such a file, and a program that has not come to its end is meant to read on. But one that has, and
 * has gone on without the new part, would read more when it repeats that work. So the end is a read of
 * its own, which prevents a rollback if the file has grown.
 *
 * A file that the job *tails* may always grow. The job tails it if it watches it with inotify, or keeps
 * coming back to its end (image/agent/reads/ends.c). */
#include "foundation/rundir/input_files/kept.h"
#include "transparent/companion/inputs/parts.h"

#include <sys/inotify.h>

void cairn_inputs_note_open(cairn_inputs *inputs, const char *path)
{
    char buffer[CAIRN_PATH_BYTES];

    (void)pthread_mutex_lock(&inputs->lock);
    names_set(&inputs->found_open, cairn_input_name_of(&inputs->notes, path, buffer), 1);
    (void)pthread_mutex_unlock(&inputs->lock);
}

void cairn_inputs_adopt_open(cairn_inputs *inputs)
{
    (void)pthread_mutex_lock(&inputs->lock);
    names_clear(&inputs->open);
    inputs->open = inputs->found_open;
    inputs->found_open = (jn_table){0};
    (void)pthread_mutex_unlock(&inputs->lock);
}

static bool is_users_file(const cairn_inputs *inputs, const char *path)
{
    return inputs_is_of_user(inputs, path) && cairn_file_look_at(path).failure == 0;
}

static void note_tailed(cairn_inputs *inputs, const char *path)
{
    char buffer[CAIRN_PATH_BYTES];

    (void)pthread_mutex_lock(&inputs->lock);
    (void)inputs_note_once(inputs, CAIRN_NOTED_TAILED, cairn_input_name_of(&inputs->notes, path, buffer));
    (void)pthread_mutex_unlock(&inputs->lock);
}

void cairn_inputs_note_watch(cairn_inputs *inputs, const char *path, uint32_t mask)
{
    if (path != NULL && (mask & IN_MODIFY) != 0 && is_users_file(inputs, path)) {
        note_tailed(inputs, path);
    }
}

/* The file may have grown since. Its digest tells that from other changes, for which an image may
 * have the old contents. */
static bool measure_start(const char *path, uint64_t size, cairn_file_facts *facts)
{
    const cairn_measuring how = {.digest_bytes = CAIRN_KEPT_SMALL_BYTES, .samples = true, .end = size};

    *facts = (cairn_file_facts){.digest = cairn_digest_of("", 0)};
    return size == 0 || (cairn_facts_measure(path, how, facts) == 0 && facts->size == size);
}

static void note_end(cairn_inputs *inputs, const char *path, uint64_t size, uint64_t attempt)
{
    char name[CAIRN_PATH_BYTES];
    char target[CAIRN_PATH_BYTES];
    cairn_input_note note = {.kind = CAIRN_NOTED_AT_END,
                             .name = name,
                             .target = cairn_input_name_of(&inputs->notes, path, target),
                             .origin = inputs_origin_of(inputs, attempt)};

    if (cairn_path_format(name, NULL, "%s$", note.target) != CAIRN_OK) {
        return;
    }
    (void)pthread_mutex_lock(&inputs->lock);
    const cairn_pending_read *const repeated = cairn_pending_next(&inputs->pending, name);
    (void)pthread_mutex_unlock(&inputs->lock);

    if (repeated != NULL && size > repeated->row.facts.size && !inputs_confirm(inputs, repeated)) {
        return;
    }
    if (measure_start(path, size, &note.facts)) {
        inputs_add_unopened(inputs, path, note);
    }
}

void inputs_examine_end(cairn_inputs *inputs, opened_file file)
{
    if (!is_users_file(inputs, file.path)) {
        return;
    }
    if (file.why == REPORT_TAILED) {
        note_tailed(inputs, file.path);
    } else {
        note_end(inputs, file.path, file.time, file.attempt);
    }
}
