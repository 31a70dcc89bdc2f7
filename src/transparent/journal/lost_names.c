/* Gives a file its name back if something other than the job has removed it during a stop. At
 * Ctrl-C, for example, make removes the target that the program is still writing. The restored
 * program would otherwise finish a file that has no name.
 *
 * The job's own removals all have entries. So a deleted file was removed by something else if the
 * newest entry about its name says that it has that name. A cut and an undo write such an entry for
 * each file that is open for writing, and so does the first change after them. The first half of
 * this file searches the segments of the present launch for these entries.
 *
 * The second half serves the restore, which creates the file under that name and fills it from the
 * image. It writes the same entries as if the program had done so, and the next undo therefore
 * removes the file again. */
#include "transparent/journal/lost_names.h"

#include "foundation/base/array.h"
#include "foundation/base/fail.h"
#include "foundation/os/file.h"
#include "foundation/os/path.h"
#include "transparent/journal/state.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <unistd.h>

/* What the entries say about one file. */
typedef struct history {
    uint64_t directory;            /* the inode of its directory */
    uint64_t named_at, removed_at; /* the stamps of the newest such entries, or 0 */
    uint64_t born_at;              /* when a new file got the name, or 0 */
    char name[NAME_MAX + 1];
} history;

/* Returns false without memory. `name` is NULL for a removal. */
static bool keep_newest(jn_namings *namings, uint64_t inode, uint64_t directory, uint64_t stamp, const char *name,
                        size_t bytes)
{
    if (jn_table_get(&namings->by_inode, inode, directory) == 0) {
        if (!CAIRN_RESERVE_ZEROED(namings->items, namings->capacity, namings->count + 1) ||
            !jn_table_set(&namings->by_inode, inode, directory, namings->count + 1)) {
            return false;
        }
        namings->count++;
    }
    jn_naming *const newest = &namings->items[jn_table_get(&namings->by_inode, inode, directory) - 1];

    if (stamp >= newest->stamp) {
        free(newest->name);
        newest->name = name != NULL ? strndup(name, bytes) : NULL;
        newest->stamp = name == NULL || newest->name != NULL ? stamp : 0;
    }
    return true;
}

/* JN_SEEN says that the name in the payload, in the directory `parent`, leads to `node`. JN_NAME says
 * that this is about to change, and its `digest` is the inode that a rename brings there. JN_KEPT goes
 * with a removal by the job, unless it is for a *spare* link to a file that was only open at a
 * stop. */
static cairn_status add_naming(void *context, const jn_entry *entry, const char *payload, uint64_t log_offset,
                               cairn_error *error)
{
    const bool is_regular = jn_type(entry->node) == S_IFREG;
    const bool removes = (entry->kind == JN_KEPT && !jn_is_spare_link(entry)) ||
                         (entry->kind == JN_NAME && (entry->flags & JN_REMOVES) != 0);
    const uint64_t seen = entry->kind == JN_SEEN && is_regular ? entry->node.inode : 0;
    const uint64_t named = entry->kind == JN_NAME ? entry->digest : seen;
    bool ok = true;

    (void)log_offset;
    if (is_regular && removes) {
        ok = keep_newest(context, entry->node.inode, 0, entry->stamp, NULL, 0);
    }
    if (ok && named != 0 && !(removes && named == entry->node.inode)) {
        ok = keep_newest(context, named, entry->parent.inode, entry->stamp, payload, entry->payload_bytes);
    }
    return ok ? CAIRN_OK : cairn_fail(error, CAIRN_E_NOMEM, "no memory for the journal");
}

void jn_forget_namings(jn_namings *namings)
{
    for (uint32_t i = 0; i < namings->count; i++) {
        free(namings->items[i].name);
    }
    free(namings->items);
    free(namings->by_inode.cells);
    *namings = (jn_namings){0};
}

/* Adds an entry to the history of a file of which only the name is known. Entries that give the name
 * to a new file, from `born_at` on, do not count. */
static cairn_status follow_name(void *context, const jn_entry *entry, const char *payload, uint64_t log_offset,
                                cairn_error *error)
{
    history *const file = context;
    const bool is_about_it = entry->parent.inode == file->directory && entry->payload_bytes == strlen(file->name) &&
                             memcmp(payload, file->name, entry->payload_bytes) == 0;
    const bool arrives = entry->kind == JN_NAME && entry->digest != 0;
    const bool is_of_successor = file->born_at != 0 && entry->stamp >= file->born_at;
    const bool has_name = arrives || (entry->kind == JN_SEEN && jn_type(entry->node) == S_IFREG);
    const bool loses_name = entry->kind == JN_NAME && (entry->node.inode != 0 || arrives);

    (void)log_offset;
    (void)error;
    if (is_about_it && !is_of_successor && has_name) {
        file->named_at = jn_max(file->named_at, entry->stamp);
    } else if (is_about_it && loses_name) {
        file->removed_at = jn_max(file->removed_at, entry->stamp);
    }
    return CAIRN_OK;
}

/* Reads this launch's segments of the rank itself, or of all others. Those may still be growing, so
 * their last records may be torn. */
static void read_segments(const cairn_journal *journal, bool is_own, jn_each each, void *context)
{
    jn_listing listing = {0};

    (void)jn_list(journal->directory, &listing, NULL);
    for (const jn_name *name = listing.names; name < listing.names + listing.count; name++) {
        const bool is_wanted = jn_is(*name, "segment") && name->generation == listing.generation &&
                               (name->rank == journal->options.rank) == is_own;
        jn_header header;

        if (is_wanted && jn_read_header(journal->directory, *name, &header, &(int64_t){0}, NULL) == CAIRN_OK) {
            (void)jn_read_entries(journal->directory, *name, &header, true, each, context, NULL);
        }
    }
    free(listing.names);
}

/* The files that a snapshot asks about were all deleted before it began to ask. So each segment is
 * read once for a cut, however many they are. */
static void trace_inode(cairn_journal *journal, bool is_own, uint64_t inode, history *file)
{
    jn_namings *const namings = &journal->namings;
    bool *const is_read = is_own ? &namings->has_own : &namings->has_others;

    if (!*is_read) {
        read_segments(journal, is_own, add_naming, namings);
        *is_read = true;
    }
    const uint32_t removal = jn_table_get(&namings->by_inode, inode, 0);
    const uint32_t naming = jn_table_get(&namings->by_inode, inode, file->directory);

    file->removed_at = removal != 0 ? namings->items[removal - 1].stamp : 0;
    if (naming != 0 && namings->items[naming - 1].name != NULL) {
        file->named_at = namings->items[naming - 1].stamp;
        (void)snprintf(file->name, sizeof file->name, "%s", namings->items[naming - 1].name);
    }
}

/* A file whose `inode` is 0 is sought by its name. */
static void trace(cairn_journal *journal, bool is_own, uint64_t inode, history *file)
{
    if (inode != 0) {
        trace_inode(journal, is_own, inode, file);
    } else {
        read_segments(journal, is_own, follow_name, file);
    }
}

/* Whether the job has left the file in the directory of `path`, and it is gone all the same. Sets
 * `name` to the file's last path. The answer is yes only during a stop: while the job runs on, a
 * removed file stays removed, as it does without Cairn. */
static bool is_taken_away(cairn_journal *journal, const char *path, uint64_t inode, history *file,
                          char name[static CAIRN_PATH_BYTES])
{
    const cairn_journal_options *options = &journal->options;
    char directory[CAIRN_PATH_BYTES];
    struct stat about;

    if (options->is_stopping == NULL || !options->is_stopping(options->context) ||
        stat(cairn_path_parent(directory, path), &about) != 0) {
        return false;
    }
    file->directory = about.st_ino;
    trace(journal, true, inode, file);
    /* Most deleted files were removed by the rank itself, which spares the other segments. */
    if (file->removed_at <= file->named_at) {
        trace(journal, false, inode, file);
    }
    if (file->named_at <= file->removed_at) {
        return false;
    }
    const bool is_free = lstat(cairn_path_join(name, directory, file->name), &about) != 0 && errno == ENOENT;

    return (is_free || file->born_at != 0) && cairn_journal_changed_by_part(journal, name) != CAIRN_PART_CHANGED;
}

bool cairn_journal_find_lost_name(cairn_journal *journal, const char *path, uint64_t inode,
                                  char name[static CAIRN_PATH_BYTES])
{
    return is_taken_away(journal, path, inode, &(history){0}, name);
}

bool cairn_journal_has_lost_file(cairn_journal *journal, const char *path, uint64_t born_ns)
{
    char name[CAIRN_PATH_BYTES];
    history file = {.born_at = born_ns};

    (void)snprintf(file.name, sizeof file.name, "%s", jn_base(path));
    return is_taken_away(journal, path, 0, &file, name);
}

void cairn_journal_keep_open_files(cairn_journal *journal)
{
    (void)pthread_mutex_lock(&journal->lock);
    journal->keeps_open_files = true;
    (void)pthread_mutex_unlock(&journal->lock);
}

/* ---------------------------------------------------------------- making the file again */

/* Creates an empty file, with the entries of a creation by the program. Returns 0 or an errno. */
static int create(cairn_journal *journal, const char *path, int *fd)
{
    jn_creation creation = {.type = S_IFREG};
    jn_spot spot;
    int failure = jn_look_at_spot(&journal->disk.files, path, &spot);

    if (failure != 0) {
        return failure;
    }
    if (spot.state.mode != 0) {
        return EEXIST;
    }
    failure = jn_note_create(&journal->recorder, &spot, &creation);
    if (failure != 0) {
        return failure;
    }
    failure = jn_commit(&journal->recorder);
    if (failure != 0) {
        return failure;
    }
    *fd = open(path, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (*fd < 0) {
        return errno;
    }
    if (jn_track(journal, path, JN_USAGE_CHANGES)) { /* it is a temporary file */
        jn_own(journal, path);                       /* stores the fact that the job has made it */
    }
    return jn_created(&journal->recorder, path, &creation);
}

/* Records that `size` bytes are about to be written to the new file. Returns 0 or an errno. */
static int announce_contents(cairn_journal *journal, const char *path, uint64_t size)
{
    jn_target target = {.path = path, .access = path};
    uint32_t file = 0;
    int failure = jn_look(path, &target.state);

    if (failure != 0) {
        return failure;
    }
    failure =
        jn_note_change(&journal->recorder, &target, (jn_entry){.flags = JN_WRITE | JN_UNTIMED, .length = size}, &file);
    if (failure != 0) {
        return failure;
    }
    return jn_commit(&journal->recorder);
}

int cairn_journal_begin_filling(cairn_journal *journal, const char *path, uint64_t size)
{
    int fd = -1;

    (void)pthread_mutex_lock(&journal->lock);
    int failure = create(journal, path, &fd);

    if (failure == 0) {
        failure = announce_contents(journal, path, size);
    }
    journal->has_new_calls = true;
    (void)pthread_mutex_unlock(&journal->lock);
    if (failure != 0) {
        cairn_close(&fd);
        errno = failure;
    }
    return fd;
}

void cairn_journal_end_filling(cairn_journal *journal, int fd)
{
    char link[JN_LINK_BYTES];
    jn_state state = {0};

    (void)pthread_mutex_lock(&journal->lock);
    (void)jn_look_through(jn_link_of(link, getpid(), fd), false, &state);
    const jn_known *known = jn_knows(&journal->recorder, &state);

    if (known != NULL) {
        jn_finish(&journal->recorder, (uint32_t)(known - journal->recorder.known), JN_UNKNOWN);
        jn_settle(&journal->recorder, true /* remote */);
    }
    jn_disk_forget(&journal->disk);
    (void)pthread_mutex_unlock(&journal->lock);
}
