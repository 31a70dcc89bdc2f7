#include "foundation/rundir/paths.h"

#include "foundation/base/array.h"
#include "foundation/base/fail.h"
#include "foundation/base/parse.h"
#include "foundation/os/detour.h"
#include "foundation/os/dir.h"
#include "foundation/rundir/sums.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

static const struct {
    const char *pattern;
    bool transient;
} entries[] = {
#define ENTRY(id, pattern)     [id] = {pattern, false},
#define TRANSIENT(id, pattern) [id] = {pattern, true},
#include "foundation/rundir/paths.def"
};

static const char *last_component(cairn_rundir_entry entry)
{
    const char *slash = strrchr(entries[entry].pattern, '/');

    return slash == NULL ? entries[entry].pattern : slash + 1;
}

/* Replaces the first run of # in `pattern` by the number. */
static const char *expand(char *text, size_t capacity, const char *pattern, uint64_t number)
{
    const int before = (int)strcspn(pattern, "#");
    const int width = (int)strspn(pattern + before, "#");

    /* With a precision of 0, the number 0 has no digits. */
    (void)snprintf(text, capacity, "%.*s%.*" PRIu64 "%s", before, pattern, width, width > 0 ? number : 0,
                   pattern + before + width);
    return text;
}

static cairn_status build(char path[CAIRN_PATH_BYTES], const char *parent, const char *pattern, uint64_t number,
                          cairn_error *error)
{
    char rest[2 * CAIRN_RUNDIR_NAME_BYTES];
    const cairn_status status =
        cairn_path_format(path, error, "%s/%s", parent, expand(rest, sizeof rest, pattern, number));

    cairn_detour_follow(path);
    return status;
}

cairn_status cairn_rundir_path(char path[CAIRN_PATH_BYTES], const char *dir, cairn_rundir_entry entry,
                               cairn_error *error)
{
    return build(path, dir, entries[entry].pattern, 0, error);
}

cairn_status cairn_rundir_numbered(char path[CAIRN_PATH_BYTES], const char *dir, cairn_rundir_entry entry,
                                   uint64_t number, cairn_error *error)
{
    return build(path, dir, entries[entry].pattern, number, error);
}

cairn_status cairn_rundir_of_run(char path[CAIRN_PATH_BYTES], const char *dir, const char *run_id,
                                 cairn_rundir_entry entry, cairn_error *error)
{
    const cairn_status status = cairn_path_format(path, error, "%s/%s/%s/%s", dir, entries[RUNDIR_TRANSPARENT].pattern,
                                                  run_id, last_component(entry));

    cairn_detour_follow(path);
    return status;
}

cairn_status cairn_rundir_child(char path[CAIRN_PATH_BYTES], const char *parent, cairn_rundir_entry entry,
                                uint64_t number, cairn_error *error)
{
    return build(path, parent, last_component(entry), number, error);
}

const char *cairn_rundir_name(char name[CAIRN_RUNDIR_NAME_BYTES], cairn_rundir_entry entry, uint64_t number)
{
    return expand(name, CAIRN_RUNDIR_NAME_BYTES, last_component(entry), number);
}

bool cairn_rundir_match(const char *name, cairn_rundir_entry entry, uint64_t *number)
{
    char expected[CAIRN_RUNDIR_NAME_BYTES];
    const uint64_t found = cairn_leading_u64(name + strnlen(name, strcspn(last_component(entry), "#")), 0);

    if (strcmp(name, cairn_rundir_name(expected, entry, found)) != 0) {
        return false;
    }
    if (number != NULL) {
        *number = found;
    }
    return true;
}

static bool is_child(cairn_rundir_entry entry, const cairn_rundir_entry *parent)
{
    const char *rest = entries[entry].pattern;

    return (parent == NULL || (cairn_take_text(&rest, entries[*parent].pattern) && cairn_take_text(&rest, "/"))) &&
           strpbrk(rest, "/*") == NULL;
}

bool cairn_rundir_identify(const char *name, const cairn_rundir_entry *parent, cairn_rundir_entry *entry)
{
    char stem[CAIRN_RUNDIR_NAME_BYTES];
    const char *const dot = strrchr(name, '.');
    const bool is_in_log = parent != NULL && *parent == RUNDIR_LOG; /* supervisor/output_copy.c */
    const bool is_temporary = dot != NULL && (strcmp(dot, ".tmp") == 0 || (is_in_log && strcmp(dot, ".new") == 0));
    const bool has_suffix = is_temporary || (dot != NULL && strcmp(dot, CAIRN_SUMS_SUFFIX) == 0);

    if (snprintf(stem, sizeof stem, "%.*s", (int)(has_suffix ? (size_t)(dot - name) : strlen(name)), name) >=
        (int)sizeof stem) {
        return false;
    }
    for (size_t i = 0; i < CAIRN_COUNT_OF(entries); i++) {
        if (is_child((cairn_rundir_entry)i, parent) && cairn_rundir_match(stem, (cairn_rundir_entry)i, NULL)) {
            *entry = (cairn_rundir_entry)i;
            return true;
        }
    }
    return false;
}

cairn_status cairn_rundir_list(const char *parent, cairn_rundir_entry entry, uint64_t **numbers, size_t *count,
                               cairn_error *error)
{
    char present[CAIRN_PATH_BYTES];

    (void)cairn_path_format(present, NULL, "%s", parent);
    cairn_detour_follow(present);
    cairn_dir dir = cairn_dir_open(present);
    size_t capacity = 0;
    uint64_t number;

    *numbers = NULL;
    *count = 0;
    while (dir.error == 0 && cairn_dir_next(&dir)) {
        if (!CAIRN_RESERVE(*numbers, capacity, *count + 1)) {
            dir.error = ENOMEM;
        } else if (cairn_rundir_match(dir.name, entry, &number)) {
            (*numbers)[(*count)++] = number;
        }
    }
    cairn_dir_close(&dir);
    if (dir.error != 0 && dir.error != ENOENT) {
        free(*numbers);
        *numbers = NULL;
        *count = 0;
        return cairn_fail_errno(error, dir.error, parent, "read the directory");
    }
    if (*count > 1) {
        qsort(*numbers, *count, sizeof **numbers, cairn_descending_u64);
    }
    return CAIRN_OK;
}

bool cairn_rundir_has(const char *dir, cairn_rundir_entry entry)
{
    char path[CAIRN_PATH_BYTES];

    return cairn_rundir_path(path, dir, entry, NULL) == CAIRN_OK && access(path, F_OK) == 0;
}

void cairn_rundir_clear_status(const char *dir)
{
    char path[CAIRN_PATH_BYTES];

    (void)cairn_rundir_path(path, dir, RUNDIR_STATUS, NULL);
    CAIRN_DIR_EACH(file, path) {
        for (size_t i = 0; i < CAIRN_COUNT_OF(entries); i++) {
            if (entries[i].transient && cairn_rundir_match(file.name, (cairn_rundir_entry)i, NULL)) {
                (void)unlinkat(file.fd, file.name, 0);
            }
        }
    }
}
