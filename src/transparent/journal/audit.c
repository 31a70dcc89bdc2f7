/* Checks for `cairn verify` that the journal could still roll the files back to a snapshot. It
 * changes nothing, and the job may be running.
 *
 * Reading the entries checks their checksums. But a file that the job has removed is often not in
 * the entries: a hard link in the journal's directory keeps it, and a guard entry has its size, its
 * time and a digest. Such a file may differ from its guard because it is damaged, or because the
 * job has written to it through another name or descriptor. So there are up to three passes:
 *
 *   1. find_suspects    compares each kept file with its guard.
 *   2. excuse_suspects  clears those for which the journal has a change by the job.
 *   3. report_suspects  fails at the first one that is left.
 *
 * The entry of a write comes before the write. So pass 2 lists the journal anew, and then finds the
 * entry of any write that pass 1 has seen. The copies of temporary files are checked last. */
#include "foundation/base/fail.h"
#include "foundation/os/path.h"
#include "transparent/journal/state.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>

typedef struct audit {
    jn_disk disk;
    char *buffer;
    const jn_source *source; /* that is being read */
    bool is_undone;          /* the source was rolled back, so its links may be gone */
    jn_table suspects;       /* for each node whose kept file differs, one of these: */
} audit;

enum { SUSPECT = 1, CHANGED_BY_JOB };

/* A JN_FILE entry has a file's size, time and digest. With JN_LINKED it describes a kept file. */
static bool is_guard_of_kept(const jn_entry *entry)
{
    return entry->kind == JN_FILE && (entry->flags & JN_LINKED) != 0;
}

static const char *path_of_link(char path[static CAIRN_PATH_BYTES], const audit *a, const jn_entry *entry)
{
    (void)cairn_path_format(path, NULL, "%s/%016" PRIx64, a->source->kept, entry->node.inode);
    return path;
}

/* Whether the kept file is as its guard describes it. The digest covers only `limit` bytes. */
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

    if (is_read && digest != guard->digest) {
        return false;
    }
    const bool is_wholly_compared = is_read && state.size <= limit;

    return is_wholly_compared || state.mtime == guard->mtime;
}

static bool is_suspect(const audit *a, const jn_entry *entry)
{
    return jn_table_get(&a->suspects, entry->node.volume, entry->node.inode) == SUSPECT;
}

static cairn_status set_verdict(audit *a, const jn_entry *entry, uint32_t verdict, cairn_error *error)
{
    if (!jn_table_set(&a->suspects, entry->node.volume, entry->node.inode, verdict)) {
        return cairn_fail_errno(error, ENOMEM, a->source->kept, "read");
    }
    return CAIRN_OK;
}

static cairn_status find_suspects(void *context, const jn_entry *entry, const char *payload, uint64_t log_offset,
                                  cairn_error *error)
{
    audit *a = context;

    (void)payload, (void)log_offset;
    if (!is_guard_of_kept(entry) || a->is_undone || is_intact(a, entry)) {
        return CAIRN_OK;
    }
    return set_verdict(a, entry, SUSPECT, error);
}

static cairn_status excuse_suspects(void *context, const jn_entry *entry, const char *payload, uint64_t log_offset,
                                    cairn_error *error)
{
    audit *a = context;
    /* A JN_FILE that is no guard precedes the job's first change of the file. */
    const bool is_change = entry->kind == JN_CHANGE || (entry->kind == JN_FILE && (entry->flags & JN_GUARD) == 0);

    (void)payload, (void)log_offset;
    if (!is_change || !is_suspect(a, entry)) {
        return CAIRN_OK;
    }
    return set_verdict(a, entry, CHANGED_BY_JOB, error);
}

static cairn_status report_suspects(void *context, const jn_entry *entry, const char *payload, uint64_t log_offset,
                                    cairn_error *error)
{
    const audit *a = context;
    char path[CAIRN_PATH_BYTES];

    (void)payload, (void)log_offset;
    if (!is_guard_of_kept(entry) || !is_suspect(a, entry)) {
        return CAIRN_OK;
    }
    return cairn_fail(error, CAIRN_E_CORRUPT, "%s, a file that the job has removed, is missing or has changed",
                      path_of_link(path, a, entry));
}

/* Whether a later undo has already rolled this source back on DIR's local disk. Such an undo
 * removes the hard links, but leaves the entries (undo/finished.c). */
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

/* Checks each rank's copies of temporary files for this snapshot. */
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

/* Lists the journal's sources again, and calls `each` for all their entries. */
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
    cairn_status status = read_anew(a, sources, find_suspects, error);

    if (status != CAIRN_OK || a->suspects.count == 0) {
        return status;
    }
    status = read_anew(a, sources, excuse_suspects, error);
    if (status != CAIRN_OK) {
        return status;
    }
    return read_all(a, sources, report_suspects, error);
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
