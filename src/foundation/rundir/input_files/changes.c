#include "foundation/rundir/input_files/changes.h"

#include "foundation/base/array.h"
#include "foundation/os/file.h"
#include "foundation/rundir/run_record.h"

#include <errno.h>
#include <fcntl.h>

#define SECOND_NS 1000000000

static const char changed[] = "has changed";
static const char grown[] = "has grown";
static const char overtaken[] = "has grown or changed just as the job read it";

/* The index of the first note whose name is not below the first `length` bytes of `name`. */
static size_t find(const cairn_input_list *notes, const char *name, size_t length)
{
    size_t low = 0;

    for (size_t high = notes->count; low < high;) {
        const size_t middle = low + ((high - low) / 2);

        if (strncmp(notes->items[middle].name, name, length) < 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

static bool has_name(const cairn_input_list *notes, size_t index, const char *name, size_t length)
{
    return index < notes->count && strncmp(notes->items[index].name, name, length) == 0 &&
           notes->items[index].name[length] == '\0';
}

static bool has_note(const cairn_input_list *notes, cairn_input_kind kind, const char *name, size_t length)
{
    for (size_t i = find(notes, name, length); has_name(notes, i, name, length); i++) {
        if (notes->items[i].kind == kind) {
            return true;
        }
    }
    return false;
}

/* Whether the job has changed the file, or has made or moved a directory above it. */
static bool is_written(const cairn_input_list *notes, const char *name)
{
    for (size_t length = strlen(name); length > 0; length--) {
        if ((name[length] == '\0' || name[length] == '/') && has_note(notes, CAIRN_NOTED_WRITTEN, name, length)) {
            return true;
        }
    }
    return false;
}

static bool is_input(const cairn_input_note *note)
{
    return note->kind != CAIRN_NOTED_WRITTEN && note->kind != CAIRN_NOTED_APPENDED &&
           note->kind != CAIRN_NOTED_UNSETTLED && note->kind != CAIRN_NOTED_ENDED;
}

static bool is_own(const cairn_input_list *notes, const cairn_input_note *note)
{
    return is_written(notes, note->name) || (note->target != note->name && is_written(notes, note->target));
}

bool cairn_input_is_rewritten(const cairn_input_list *notes, const cairn_input_note *note)
{
    return is_input(note) && is_own(notes, note) &&
           !has_note(notes, CAIRN_NOTED_APPENDED, note->target, strlen(note->target));
}

/* A file as it is now. It is read only if a note requires that, and only once. */
typedef struct present_file {
    const char *path;
    cairn_input_note now;
    uint64_t digested; /* the bytes that now.digest covers */
    int failure;
} present_file;

static present_file look_at(const char *path)
{
    present_file file = {.path = path};

    file.failure = cairn_input_measure(path, 0, &file.now);
    return file;
}

/* tar keeps only whole seconds. */
static bool has_same_time(const cairn_input_note *note, const cairn_input_note *now)
{
    return now->modified_ns == note->modified_ns || now->modified_ns == note->modified_ns / SECOND_NS * SECOND_NS;
}

static void digest_start(present_file *file, uint64_t bytes)
{
    if (cairn_input_has_digest(&file->now) && file->digested == bytes) {
        return;
    }
    int fd = open(file->path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);

    file->digested = bytes;
    file->failure = fd < 0                                                                           ? errno
                    : cairn_digest_start(fd, bytes, &file->now.digest, file->path, NULL) == CAIRN_OK ? 0
                                                                                                     : EIO;
    cairn_close(&fd);
}

/* Returns how the file differs from the note, or NULL. */
static const char *compare(const cairn_input_note *note, present_file *file)
{
    const cairn_input_note *const now = &file->now;
    /* No program can set the time of a change back. */
    const bool is_untouched = note->changed_ns != 0 && now->changed_ns == note->changed_ns &&
                              now->modified_ns == note->modified_ns && now->size == note->size;
    const bool may_grow = cairn_input_has_digest(note) && note->kind != CAIRN_NOTED_STANDARD;
    const bool has_size = now->size == note->size || (may_grow && now->size > note->size);

    if (file->failure == 0 && has_size && !is_untouched && cairn_input_has_digest(note)) {
        digest_start(file, note->size);
    }
    if (file->failure != 0) {
        return file->failure == ENOENT ? "is gone" : "cannot be read";
    }
    if (!has_size || (note->kind == CAIRN_NOTED_OVERTAKEN && !may_grow)) {
        return changed;
    }
    if (!cairn_input_has_digest(note)) {
        return has_same_time(note, now) ? NULL : "may have changed (its time differs, and it is too large to compare)";
    }
    if (!is_untouched && !cairn_digest_equal(now->digest, note->digest)) {
        return changed;
    }
    if (note->kind == CAIRN_NOTED_OVERTAKEN) {
        return overtaken;
    }
    return now->size > note->size ? grown : NULL;
}

/* Compares the `count` notes of one name. Sets change->what if one of them differs. */
static void compare_all(const cairn_input_list *notes, const cairn_input_note *first, size_t count, const char *path,
                        cairn_input_change *change)
{
    present_file file = look_at(path);

    for (const cairn_input_note *note = first; note < first + count; note++) {
        const bool counts = note->kind == CAIRN_NOTED_LEFT || (is_input(note) && !is_own(notes, note));
        const char *const what = counts ? compare(note, &file) : NULL;

        if (what == NULL) {
            continue;
        }
        change->is_standard_input =
            (change->what == NULL || change->is_standard_input) && note->kind == CAIRN_NOTED_STANDARD;
        change->may_be_own =
            change->may_be_own || (note->kind == CAIRN_NOTED_ARGUMENT &&
                                   (!has_note(notes, CAIRN_NOTED_ENDED, ".", 1) ||
                                    has_note(notes, CAIRN_NOTED_UNSETTLED, note->name, strlen(note->name))));
        const bool has_grown = what == grown || what == overtaken;

        if (change->what == NULL || change->has_grown) {
            change->what = what;
            change->has_grown = has_grown;
        }
    }
}

static bool list_changes(const char *workdir, cairn_input_changes *changes)
{
    const cairn_input_list *const notes = &changes->notes;
    char path[CAIRN_PATH_BYTES];

    for (size_t first = 0, end = 0; first < notes->count; first = end) {
        cairn_input_change change = {.name = notes->items[first].name};

        while (has_name(notes, end, change.name, strlen(change.name))) {
            end++;
        }
        if (!is_written(notes, change.name) || has_note(notes, CAIRN_NOTED_LEFT, change.name, strlen(change.name))) {
            compare_all(notes, &notes->items[first], end - first,
                        change.name[0] == '/' ? change.name : cairn_path_join(path, workdir, change.name), &change);
        }
        if (change.what != NULL) {
            if (!CAIRN_RESERVE(changes->items, changes->capacity, changes->count + 1)) {
                return false;
            }
            changes->items[changes->count++] = change;
        }
    }
    return true;
}

cairn_status cairn_inputs_compare(const char *dir, const char *workdir, cairn_input_changes *changes,
                                  cairn_error *error)
{
    cairn_run_record *record = NULL;
    cairn_status status = cairn_run_record_read(dir, &record, error);

    *changes = (cairn_input_changes){0};
    status = status == CAIRN_OK ? cairn_input_list_read(dir, record->run, &changes->notes, error) : status;
    cairn_run_record_free(record);
    return list_changes(workdir, changes) ? status
                                          : cairn_fail(error, CAIRN_E_NOMEM, "no memory for the changed input files");
}

void cairn_input_changes_free(cairn_input_changes *changes)
{
    cairn_input_list_free(&changes->notes);
    free(changes->items);
    *changes = (cairn_input_changes){0};
}

bool cairn_input_is_intact(const cairn_input_list *notes, const char *name, const char *path)
{
    const size_t length = strlen(name);
    present_file file = look_at(path);
    bool is_noted = false;

    for (size_t i = find(notes, name, length); has_name(notes, i, name, length); i++) {
        if (!is_input(&notes->items[i]) || compare(&notes->items[i], &file) != NULL) {
            return false;
        }
        is_noted = true;
    }
    return is_noted && !is_written(notes, name);
}
