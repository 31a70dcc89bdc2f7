/* Checks the journal's files for `cairn verify`. It changes nothing, and the job may be running. */
#include "foundation/base/fail.h"
#include "foundation/os/path.h"
#include "transparent/journal/state.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>

/* A file that a hard link keeps may differ from its guard because the job has written to it. The
 * entry of a write comes before the write, so the entries are read again after the files. */
typedef struct audit {
    jn_disk disk;
    char *buffer;
    const jn_source *source; /* that is being read */
    bool is_undone;          /* so its links may be gone */
    jn_table suspects;       /* the nodes whose links differ */
} audit;

enum { SUSPECT = 1, CHANGED_BY_JOB };

static bool is_link(const jn_entry *entry)
{
    return entry->kind == JN_FILE && (entry->flags & JN_LINKED) != 0;
}

static const char *path_of_link(char path[static CAIRN_PATH_BYTES], const audit *a, const jn_entry *entry)
{
    (void)cairn_path_format(path, NULL, "%s/%016" PRIx64, a->source->kept, entry->node.inode);
    return path;
}

static bool is_intact(audit *a, const jn_entry *guard)
{
    const jn_files *files = &a->disk.files;
    const uint64_t limit = jn_default_limits.sample;
    char path[CAIRN_PATH_BYTES];
    uint64_t digest = 0;
    jn_state state;

    if (files->look(files->context, path_of_link(path, a, guard), true, &state) != 0 || !S_ISREG(state.mode) ||
        state.size != guard->size) {
        return false;
    }
    const bool is_read =
        (guard->flags & JN_DIGEST) != 0 && jn_digest_sample(files, path, state.size, limit, a->buffer, &digest);

    return (!is_read || digest == guard->digest) && ((is_read && state.size <= limit) || state.mtime == guard->mtime);
}

static cairn_status suspect(void *context, const jn_entry *entry, const char *payload, uint64_t place,
                            cairn_error *error)
{
    audit *a = context;

    (void)payload, (void)place;
    return !is_link(entry) || a->is_undone || is_intact(a, entry) ||
                   jn_table_set(&a->suspects, entry->node.volume, entry->node.inode, SUSPECT)
               ? CAIRN_OK
               : cairn_fail_errno(error, ENOMEM, a->source->kept, "read");
}

static cairn_status excuse(void *context, const jn_entry *entry, const char *payload, uint64_t place,
                           cairn_error *error)
{
    audit *a = context;
    const bool is_change = entry->kind == JN_CHANGE || (entry->kind == JN_FILE && (entry->flags & JN_GUARD) == 0);

    (void)payload, (void)place;
    return !is_change || jn_table_get(&a->suspects, entry->node.volume, entry->node.inode) != SUSPECT ||
                   jn_table_set(&a->suspects, entry->node.volume, entry->node.inode, CHANGED_BY_JOB)
               ? CAIRN_OK
               : cairn_fail_errno(error, ENOMEM, a->source->kept, "read");
}

static cairn_status report(void *context, const jn_entry *entry, const char *payload, uint64_t place,
                           cairn_error *error)
{
    const audit *a = context;
    char path[CAIRN_PATH_BYTES];

    (void)payload, (void)place;
    return is_link(entry) && jn_table_get(&a->suspects, entry->node.volume, entry->node.inode) == SUSPECT
               ? cairn_fail(error, CAIRN_E_CORRUPT, "%s, a file that the job has removed, is missing or has changed",
                            path_of_link(path, a, entry))
               : CAIRN_OK;
}

/* Such an undo has removed its links, but has left the entries (undo/finished.c). */
static bool is_undone_by_host(const jn_sources *sources, const jn_source *source)
{
    for (size_t i = 0; i < sources->count; i++) {
        const jn_source *log = &sources->items[i];

        if ((sources->headers[i].flags & JN_DIR_FINISHED) != 0 && log->generation > source->generation &&
            log->attempt <= source->attempt) {
            return true;
        }
    }
    return false;
}

static cairn_status read_all(audit *a, const jn_sources *sources, jn_each each, cairn_error *error)
{
    cairn_status status = CAIRN_OK;

    for (size_t i = 0; status == CAIRN_OK && i < sources->count; i++) {
        a->source = &sources->items[i];
        a->is_undone = is_undone_by_host(sources, a->source);
        status = jn_read_source(sources, i, each, a, error);
    }
    return status;
}

static cairn_status read_temporary(const char *directory, cairn_journal_position position, cairn_error *error)
{
    jn_listing index;
    cairn_status status = jn_list_index(directory, &index, error);

    for (size_t i = 0; status == CAIRN_OK && i < index.count; i++) {
        const jn_name name = index.names[i];

        if (jn_is(name, "temporary") && name.generation == position.generation && name.attempt == position.attempt) {
            status = jn_temporary_verify(directory, name, error);
        }
    }
    free(index.names);
    return status;
}

static cairn_status read_anew(audit *a, jn_sources *sources, jn_each each, cairn_error *error)
{
    jn_free_sources(sources);
    const cairn_status status = jn_find_sources(sources, error);

    if (status != CAIRN_OK) {
        return status;
    }
    return read_all(a, sources, each, error);
}

static cairn_status check_sources(audit *a, jn_sources *sources, cairn_error *error)
{
    cairn_status status = read_anew(a, sources, suspect, error);

    if (status != CAIRN_OK || a->suspects.count == 0) {
        return status;
    }
    status = read_anew(a, sources, excuse, error);
    if (status != CAIRN_OK) {
        return status;
    }
    return read_all(a, sources, report, error);
}

static cairn_status verify(const char *directory, cairn_journal_position position, cairn_error *error)
{
    jn_sources sources = {.directory = directory, .position = position, .generation = UINT64_MAX};
    audit a = {.buffer = malloc(jn_default_limits.sample)};

    if (a.buffer == NULL) {
        return cairn_fail_errno(error, ENOMEM, directory, "read");
    }
    jn_disk_init(&a.disk, 0);
    const cairn_status status = check_sources(&a, &sources, error);

    jn_disk_forget(&a.disk);
    jn_free_sources(&sources);
    free(a.suspects.cells);
    free(a.buffer);
    if (status != CAIRN_OK) {
        return status;
    }
    return read_temporary(directory, position, error);
}

cairn_status cairn_journal_verify(const char *directory, cairn_journal_position position, cairn_error *error)
{
    char absolute[CAIRN_PATH_BYTES]; /* jn_files takes no other path */
    const cairn_status status = cairn_path_absolute(absolute, directory, error);

    if (status != CAIRN_OK) {
        return status;
    }
    return verify(absolute, position, error);
}
