/* Writes a rank's temporary files at a cut: a JN_TEMPORARY entry for each path, and then the
 * contents as JN_BYTES, whose inode is the index of that entry. The entry has JN_APPEND and
 * JN_RESIZE if the rank has ever used the path with JN_USAGE_APPENDS and JN_USAGE_REWRITES. */
#include "foundation/base/array.h"
#include "foundation/base/text.h"
#include "foundation/os/dir.h"
#include "foundation/os/path.h"
#include "foundation/os/time.h"
#include "transparent/journal/state.h"

#include <errno.h>
#include <stdio.h>
#include <unistd.h>

#define BLOCK_BYTES 512 /* of statx */
#define NAMED_FILES 3   /* in the warning */
#define MIB         ((double)(1 << 20))

typedef struct listed {
    jn_entry entry;
    const char *path;
    uint64_t bytes; /* without holes */
} listed;

typedef struct saving {
    cairn_journal *journal;
    listed *items;
    size_t count;
    uint64_t stamp;
} saving;

static void track_inside(cairn_journal *journal, const char *directory)
{
    char path[CAIRN_PATH_BYTES];
    struct stat about;

    if (lstat(directory, &about) == 0 && S_ISDIR(about.st_mode)) {
        CAIRN_DIR_EACH(entry, directory) {
            (void)jn_track(journal, cairn_path_join(path, directory, entry.name), JN_USAGE_MOVES_IN);
        }
    }
}

/* Returns whether the path stays tracked. One that is gone is listed once, since another rank may
 * have copied it at an earlier cut. The image binds sockets again. */
static bool list(saving *s, const jn_tracked *item)
{
    jn_entry entry = {.kind = JN_TEMPORARY, .stamp = s->stamp, .flags = item->is_private ? JN_PRIVATE : 0};
    const bool is_changed = (item->usage & JN_USAGE_CHANGES) != 0;
    const bool is_appended = (item->usage & JN_USAGE_APPENDS) != 0;
    struct statx about;
    const int failure = jn_identify(s->journal, item->path, &about, &entry.digest);

    if ((failure == ENOENT || failure == ENOTDIR) && s->journal->options.ranks > 1) {
        s->items[s->count++] = (listed){entry, item->path, 0};
    }
    if (failure == EACCES && is_changed) { /* the job has locked its directory */
        entry.mode = S_IFREG;
        entry.flags |= JN_OMITTED;
        s->items[s->count++] = (listed){entry, item->path, 0};
        return true;
    }
    if (failure != 0 || !is_changed || (about.stx_uid != geteuid() && !is_appended) || S_ISSOCK(about.stx_mode)) {
        return false;
    }
    const bool is_regular = S_ISREG(about.stx_mode);

    entry.mode = about.stx_mode;
    entry.size = is_regular ? about.stx_size : 0;
    entry.mtime = (about.stx_mtime.tv_sec * INT64_C(1000000000)) + about.stx_mtime.tv_nsec;
    entry.flags |= (item->usage & JN_USAGE_HOLDS) == JN_USAGE_HOLDS ? JN_WRITE : 0;
    entry.flags |= (is_appended ? JN_APPEND : 0) | ((item->usage & JN_USAGE_REWRITES) != 0 ? JN_RESIZE : 0);
    entry.flags |= is_regular && about.stx_nlink > 1 ? JN_LINKED : 0;
    entry.flags |= entry.size > 0 && access(item->path, R_OK) != 0 ? JN_OMITTED : 0;
    s->items[s->count++] = (listed){entry, item->path, jn_min(entry.size, about.stx_blocks * BLOCK_BYTES)};
    return true;
}

static int smallest_first(const void *left, const void *right)
{
    const listed *a = left;
    const listed *b = right;

    return a->bytes != b->bytes ? (a->bytes < b->bytes ? -1 : 1) : strcmp(a->path, b->path);
}

static void omit_largest(saving *s)
{
    cairn_journal *journal = s->journal;
    char names[360] = "";
    char text[700];
    uint64_t total = 0;
    size_t omitted = 0;

    qsort(s->items, s->count, sizeof *s->items, smallest_first);
    for (size_t i = 0; i < s->count; i++) {
        total += s->items[i].bytes;
        s->items[i].entry.flags |= total > journal->options.temporary_bytes ? JN_OMITTED : 0;
    }
    for (size_t i = s->count; i-- > 0;) {
        if ((s->items[i].entry.flags & JN_OMITTED) != 0 && omitted++ < NAMED_FILES) {
            (void)cairn_text_append(names, sizeof names, "%s%s", omitted > 1 ? ", " : "", s->items[i].path);
        }
    }
    if (omitted > NAMED_FILES) {
        (void)cairn_text_append(names, sizeof names, " and %zu more", omitted - NAMED_FILES);
    }
    if (omitted > 0 && !journal->temporary.has_warned) {
        journal->temporary.has_warned = true;
        (void)snprintf(text, sizeof text,
                       "snapshots lack %s: rank %u has %.1f MiB of temporary files, and up to %g MiB of readable ones "
                       "are saved. The run cannot resume on another host, or after these are removed. Keep them on "
                       "DIR's file system outside a directory `tmp`, or raise CAIRN_TEMPORARY_SIZE",
                       names, journal->options.rank, (double)total / MIB,
                       (double)journal->options.temporary_bytes / MIB);
        journal->options.warn(journal->options.context, text);
    }
}

static int put_name(const saving *s, jn_writer *writer, const listed *item)
{
    char *payload = s->journal->data;
    jn_entry entry = item->entry;
    const size_t bytes = strlen(item->path) + 1;
    const ssize_t target = S_ISLNK(entry.mode) ? readlink(item->path, payload + bytes, CAIRN_PATH_BYTES) : 0;

    if (target < 0) {
        return errno;
    }
    memcpy(payload, item->path, bytes);
    entry.payload_bytes = (uint32_t)(bytes + (size_t)target);
    (void)writer->log.put(writer, &entry, payload, 0);
    return 0;
}

static int put_contents(const saving *s, jn_writer *writer, size_t index)
{
    const jn_files *files = &s->journal->disk.files;
    const listed *item = &s->items[index];
    jn_entry entry = {.kind = JN_BYTES, .node = {S_IFREG >> 12, index}};
    jn_range data = {0};
    int failure = 0;

    for (size_t got = 1; failure == 0 && got > 0 && data.from < item->entry.size; data.from += got) {
        got = 0;
        failure = data.from < data.to ? 0 : files->find_data(files->context, item->path, data.from, &data);
        data.to = jn_min(data.to, item->entry.size);
        if (failure == 0 && data.from < data.to) {
            failure = files->read(files->context, item->path, data.from, s->journal->data,
                                  jn_min(data.to - data.from, JN_PAYLOAD_BYTES), &got);
        }
        if (got > 0) {
            entry.offset = data.from;
            entry.length = entry.payload_bytes = (uint32_t)got;
            (void)writer->log.put(writer, &entry, s->journal->data, 0);
        }
    }
    return failure;
}

int jn_temporary_finish(jn_writer *writer)
{
    const int failure = writer != NULL ? jn_writer_mark(writer, JN_FINISHED) : 0;

    jn_writer_end(writer);
    return failure;
}

static cairn_status write_all(const saving *s, uint64_t attempt, cairn_error *error)
{
    cairn_journal *journal = s->journal;
    const jn_name name = {"temporary", journal->writer->name.generation, attempt, journal->options.rank};
    jn_writer *writer = jn_writer_new(journal->directory, name, journal->options.clock, &journal->disk.files);
    char path[CAIRN_PATH_BYTES];
    const char *subject = journal->directory;
    int failure = writer == NULL ? ENOMEM : 0;

    for (size_t i = 0; failure == 0 && i < s->count; i++) {
        failure = put_name(s, writer, &s->items[i]);
        subject = s->items[i].path;
    }
    for (size_t i = 0; failure == 0 && i < s->count; i++) {
        failure = (s->items[i].entry.flags & JN_OMITTED) == 0 ? put_contents(s, writer, i) : 0;
        subject = s->items[i].path;
    }
    jn_disk_forget(&journal->disk);
    if (failure == 0 && writer->failure == 0) {
        journal->temporary.writer = writer;
        return CAIRN_OK;
    }
    failure = failure != 0 ? failure : writer->failure;
    if (writer != NULL) {
        writer->is_dirty = false; /* so that the index does not get it */
        jn_writer_end(writer);
        (void)unlink(jn_path(path, journal->directory, name));
    }
    /* A rank that has not been cut yet may have removed the file. */
    return cairn_fail(error, failure == ENOENT ? CAIRN_E_AGAIN : CAIRN_E_STATE,
                      "the temporary file %s cannot be copied into DIR: %s", subject, strerror(failure));
}

/* Those that other ranks may be reading, for cairn_journal_restores. */
static void list_mapped(saving *s)
{
    cairn_journal *journal = s->journal;

    for (size_t i = 0; journal->options.ranks > 1 && i < journal->mapped_count; i++) {
        if (!jn_track(journal, journal->mapped[i].path, JN_USAGE_HOLDS)) {
            s->items[s->count++] = (listed){{.kind = JN_TEMPORARY, .flags = JN_MAPPED}, journal->mapped[i].path, 0};
        }
    }
}

cairn_status jn_temporary_save(cairn_journal *journal, uint64_t attempt, cairn_error *error)
{
    jn_temporary *temporary = &journal->temporary;
    saving s = {.journal = journal, .stamp = (uint64_t)(cairn_monotonic() * 1e9)};
    const int earlier = jn_temporary_finish(temporary->writer);

    temporary->writer = NULL;
    temporary->failure = earlier != 0 ? earlier : temporary->failure;
    if (!journal->options.saves_temporary) {
        return CAIRN_OK;
    }
    if (temporary->scratch.is_on) {
        return jn_scratch_save(journal, attempt, error) == CAIRN_OK ? CAIRN_OK : (error->status = CAIRN_E_STATE);
    }
    for (size_t i = 0; i < journal->open_files.count; i++) {
        (void)jn_track(journal, journal->open_files.items[i].path, JN_USAGE_HOLDS);
    }
    for (size_t i = 0; i < temporary->count; i++) {
        if ((temporary->items[i].usage & JN_USAGE_MOVES_IN) == JN_USAGE_MOVES_IN) {
            track_inside(journal, temporary->items[i].path);
        }
    }
    bool *stays = calloc(temporary->count + 1, sizeof *stays);

    s.items = calloc(temporary->count + journal->mapped_count + 1, sizeof *s.items);
    if (s.items == NULL || stays == NULL || temporary->is_incomplete) {
        free(s.items);
        free(stays);
        return cairn_fail(error, CAIRN_E_NOMEM, "no memory for the list of temporary files");
    }
    for (size_t i = 0; i < temporary->count; i++) {
        stays[i] = list(&s, &temporary->items[i]);
    }
    omit_largest(&s);
    list_mapped(&s);
    const cairn_status status = s.count > 0 ? write_all(&s, attempt, error) : CAIRN_OK;

    for (size_t i = 0; i < temporary->count; i++) {
        temporary->items[i].usage &= JN_USAGE_CHANGES | JN_USAGE_APPENDS | JN_USAGE_REWRITES;
        if (!stays[i]) {
            free(temporary->items[i].path);
            temporary->items[i].path = NULL;
        }
    }
    jn_track_compact(temporary, false);
    free(s.items);
    free(stays);
    return status;
}
