/* Notes the opens that were not counted, and digests large files, in the thread. One row stands for
 * all opens of a file until the next cut, and has no copy. The thread comes to a file some time after
 * its open, so one that was modified or removed meanwhile is noted as *overtaken*.
 *
 * Python opens thousands of installed files. Those outside the working directory are left to the first
 * and the last rank, which skip the ones that their host has noted already. */
#include "foundation/os/time.h"
#include "foundation/rundir/input_files/places.h"
#include "transparent/companion/inputs/parts.h"

#include <errno.h>

static uint64_t key_of(const char *name)
{
    return cairn_digest_of(name, strlen(name)).low;
}

/* Each step of a script would read and note the same thousands of files again. */
static bool is_noted_package(cairn_inputs *inputs, const cairn_input_note *note, const char *path)
{
    if (!inputs->has_packages) {
        cairn_input_list list = {0};

        (void)cairn_input_list_add_file(&list, inputs->notes.path, NULL);
        for (size_t i = 0; i < list.count; i++) {
            if (list.items[i].kind == CAIRN_NOTED_READ && list.items[i].facts.changed_ns != 0) {
                (void)jn_table_set(&inputs->packages, key_of(list.items[i].name), list.items[i].facts.changed_ns, 1);
            }
        }
        cairn_input_list_free(&list);
        inputs->has_packages = true;
    }
    return jn_table_get(&inputs->packages, key_of(note->name), cairn_file_look_at(path).now.changed_ns) != 0;
}

/* One row stands for all the packages that a rank reads again between two cuts. */
static void note_packages(cairn_inputs *inputs, uint64_t attempt)
{
    const cairn_input_note note = {
        .kind = CAIRN_NOTED_PACKAGES,
        .name = CAIRN_NO_NAME,
        .origin = {.writer = inputs->reader.writer, .step = inputs->reader.step, .attempt = attempt}};

    if (inputs->packages_noted != attempt + 1) {
        inputs->packages_noted = attempt + 1;
        (void)pthread_mutex_lock(&inputs->lock);
        cairn_input_notes_add(&inputs->notes, &note);
        (void)pthread_mutex_unlock(&inputs->lock);
    }
}

/* Its digest completes the row of the counted read (notes.c), if the file is still the same. */
static void measure_large(cairn_inputs *inputs, const char *path, cairn_input_note note)
{
    struct stat about;

    (void)pthread_mutex_lock(&inputs->lock);
    const uint32_t place = names_get(&inputs->measured, note.name);
    const cairn_file_facts earlier = place > 0 ? inputs->facts[place - 1] : (cairn_file_facts){0};
    (void)pthread_mutex_unlock(&inputs->lock);

    if (stat(path, &about) != 0 || !inputs_describe(inputs, path, &note) || note.kind != CAIRN_NOTED_READ ||
        cairn_facts_are_untouched(&earlier, &note.facts)) {
        return;
    }
    note.origin.mode = about.st_mode & ALLPERMS;
    inputs_keep(inputs, path, &note);
    if (note.name[0] == '/') {
        inputs_set_place(inputs, path, &note);
    }
    (void)pthread_mutex_lock(&inputs->lock);
    inputs_add_read(inputs, note);
    (void)pthread_mutex_unlock(&inputs->lock);
}

/* A time in the future only shows that a file server has another clock. */
bool inputs_is_overtaken(const opened_file *file, const cairn_file_facts *facts)
{
    return file->time != 0 && facts->modified_ns > file->time && facts->modified_ns <= cairn_wall_ns();
}

/* A row that is not counted stands for all reads of the file until the next cut. `repeated` may be NULL. */
static void note_uncounted(cairn_inputs *inputs, const char *path, cairn_input_note note, opened_file file,
                           const cairn_pending_read *repeated)
{
    if (!inputs_describe(inputs, path, &note)) {
        return;
    }
    if (inputs_is_overtaken(&file, &note.facts)) {
        note.kind = CAIRN_NOTED_OVERTAKEN;
    }
    /* Of an overtaken one, the program has got the earlier bytes. A row after a misread would make the
     * old file count as changed too. */
    if (repeated != NULL && note.kind != CAIRN_NOTED_OVERTAKEN && !inputs_is_unchanged(inputs, repeated) &&
        !inputs_confirm(inputs, repeated)) {
        return;
    }
    note.origin = inputs_origin_of(inputs, file.attempt);
    if (note.name[0] == '/') {
        inputs_set_place(inputs, path, &note);
    }
    (void)pthread_mutex_lock(&inputs->lock);
    cairn_pending_drop(&inputs->pending, note.name);
    inputs_add_read(inputs, note);
    (void)pthread_mutex_unlock(&inputs->lock);
}

/* The real path that a file has had, as far as its directories still tell. */
static const char *find_former_path(const char *path, char former[static CAIRN_PATH_BYTES])
{
    char above[CAIRN_PATH_BYTES];

    (void)cairn_path_format(above, NULL, "%s", path);
    for (char *slash = strrchr(above, '/'); slash != NULL && slash != above; slash = strrchr(above, '/')) {
        *slash = '\0';
        if (realpath(above, former) != NULL) {
            return cairn_path_join(former, former, path + strlen(above) + 1);
        }
    }
    return path;
}

/* The file was removed between its open and this look. Outside the working directory, files of other
 * programs come and go all the time. */
static void note_vanished(cairn_inputs *inputs, opened_file file)
{
    char former[CAIRN_PATH_BYTES];
    char buffer[CAIRN_PATH_BYTES];
    const char *const path = find_former_path(file.path, former);
    const char *const name = cairn_input_name_given(&inputs->notes, path, buffer);

    if (name == NULL || name[0] == '/' || !inputs_is_of_user(inputs, path) ||
        cairn_place_is_cache(inputs->notes.workdir, path)) {
        return;
    }
    (void)pthread_mutex_lock(&inputs->lock);
    if (!inputs_is_written(inputs, name) && !inputs->has_misread) {
        cairn_input_notes_add(&inputs->notes, &(cairn_input_note){.kind = CAIRN_NOTED_OVERTAKEN,
                                                                  .name = name,
                                                                  .origin = inputs_origin_of(inputs, file.attempt)});
    }
    (void)pthread_mutex_unlock(&inputs->lock);
}

void inputs_examine(cairn_inputs *inputs, opened_file file)
{
    char source[CAIRN_PATH_BYTES];
    char paths[2][CAIRN_PATH_BYTES];
    cairn_input_note note = {.kind = CAIRN_NOTED_READ};

    if (!inputs_locate(inputs, cairn_place_source_of(file.path, source), paths, &note)) {
        if (file.why == REPORT_UNCOUNTED && access(file.path, F_OK) != 0 && errno == ENOENT &&
            inputs_miss(inputs, file.path)) {
            note_vanished(inputs, file);
        }
        return;
    }
    (void)pthread_mutex_lock(&inputs->lock);
    const bool is_own = inputs_is_written(inputs, note.target);
    const bool is_counted = file.why == REPORT_SEEN && (names_get(&inputs->counted, note.name) != 0 ||
                                                        names_get(&inputs->counted, note.target) != 0);
    const bool is_measured = names_get(&inputs->measured, note.name) != 0;
    const cairn_pending_read *const repeated = inputs_find_pending(inputs, note.name, note.target);

    /* The job has changed it before this thread came to it. A snapshot notes how it is left. */
    if (names_get(&inputs->written, note.target) == WRITTEN_OVER) {
        cairn_input_notes_add(&inputs->notes, &(cairn_input_note){.kind = CAIRN_NOTED_OVERTAKEN, .name = note.target});
    }
    (void)pthread_mutex_unlock(&inputs->lock);

    if ((is_own && file.why != REPORT_LARGE) || is_counted) {
        return;
    }
    if (file.why == REPORT_LARGE) {
        measure_large(inputs, paths[1], note);
    } else if (repeated == NULL && cairn_place_is_package(note.target) &&
               (is_measured || is_noted_package(inputs, &note, paths[1]))) {
        note_packages(inputs, file.attempt);
    } else {
        note_uncounted(inputs, paths[1], note, file, repeated);
    }
}
