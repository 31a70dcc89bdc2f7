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

#include "foundation/os/file.h"
#include "foundation/os/path.h"
#include "transparent/journal/state.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <unistd.h>

/* What the entries say about one file, which is sought by its inode or by its name. */
typedef struct history {
    uint64_t inode, directory;     /* the latter is the inode of its directory */
    uint64_t named_at, removed_at; /* the stamps of the newest such entries, or 0 */
    uint64_t born_at;              /* when a new file got the name, or 0 */
    char name[NAME_MAX + 1];
} history;

/* Adds an entry to the history of a file whose inode is known, and finds its last name. JN_SEEN
 * says that the name in the payload, in the directory `parent`, leads to `node`. JN_NAME says that
 * this is about to change, and its `digest` is the inode that a rename brings there. JN_KEPT goes
 * with a removal by the job, unless it is for a *spare* link to a file that was only open at a
 * stop. */
static cairn_status follow_inode(void *context, const jn_entry *entry, const char *payload, uint64_t log_offset,
                                 cairn_error *error)
{
    history *const file = context;
    const bool is_about_it = jn_type(entry->node) == S_IFREG && entry->node.inode == file->inode;
    const bool removes = (entry->kind == JN_KEPT && !jn_is_spare_link(entry)) ||
                         (entry->kind == JN_NAME && (entry->flags & JN_REMOVES) != 0);
    const bool arrives = entry->kind == JN_NAME && entry->digest == file->inode;
    const bool has_name = arrives || (entry->kind == JN_SEEN && is_about_it);

    (void)log_offset;
    (void)error;
    if (is_about_it && removes) {
        file->removed_at = jn_max(file->removed_at, entry->stamp);
    } else if (has_name && entry->parent.inode == file->directory && entry->stamp >= file->named_at) {
        file->named_at = entry->stamp;
        (void)snprintf(file->name, sizeof file->name, "%.*s", (int)entry->payload_bytes, payload);
    }
    return CAIRN_OK;
}

/* The same for a file of which only the name is known. Entries that give the name to a new file,
 * from `born_at` on, do not count. */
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
static void read_segments(const cairn_journal *journal, const jn_listing *listing, bool is_own, jn_each follow,
                          history *file)
{
    for (const jn_name *name = listing->names; name < listing->names + listing->count; name++) {
        const bool is_wanted = jn_is(*name, "segment") && name->generation == listing->generation &&
                               (name->rank == journal->options.rank) == is_own;
        jn_header header;

        if (is_wanted && jn_read_header(journal->directory, *name, &header, &(int64_t){0}, NULL) == CAIRN_OK) {
            (void)jn_read_entries(journal->directory, *name, &header, true, follow, file, NULL);
        }
    }
}

/* Whether the job has left the file in the directory of `path`, and it is gone all the same. Sets
 * `name` to the file's last path. The answer is yes only during a stop: while the job runs on, a
 * removed file stays removed, as it does without Cairn. */
static bool is_taken_away(cairn_journal *journal, const char *path, jn_each follow, history *file,
                          char name[static CAIRN_PATH_BYTES])
{
    const cairn_journal_options *options = &journal->options;
    char directory[CAIRN_PATH_BYTES];
    jn_listing listing = {0};
    struct stat about;

    if (options->is_stopping == NULL || !options->is_stopping(options->context) ||
        stat(cairn_path_parent(directory, path), &about) != 0) {
        return false;
    }
    file->directory = about.st_ino;
    (void)jn_list(journal->directory, &listing, NULL);
    read_segments(journal, &listing, true, follow, file);
    /* Most deleted files were removed by the rank itself, which spares the other segments. */
    if (file->removed_at <= file->named_at) {
        read_segments(journal, &listing, false, follow, file);
    }
    free(listing.names);
    if (file->named_at <= file->removed_at) {
        return false;
    }
    const bool is_free = lstat(cairn_path_join(name, directory, file->name), &about) != 0 && errno == ENOENT;

    return (is_free || file->born_at != 0) && cairn_journal_changed_by_part(journal, name) != CAIRN_PART_CHANGED;
}

bool cairn_journal_find_lost_name(cairn_journal *journal, const char *path, uint64_t inode,
                                  char name[static CAIRN_PATH_BYTES])
{
    return is_taken_away(journal, path, follow_inode, &(history){.inode = inode}, name);
}

bool cairn_journal_has_lost_file(cairn_journal *journal, const char *path, uint64_t born_ns)
{
    char name[CAIRN_PATH_BYTES];
    history file = {.born_at = born_ns};

    (void)snprintf(file.name, sizeof file.name, "%s", jn_base(path));
    return is_taken_away(journal, path, follow_name, &file, name);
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
