/* Finds the other hard links of a file that the job is about to change. The undo needs one of them
 * if the name that the job has used is removed or cleaned away. On DIR's file system the journal
 * can make a link of its own, so this is only for files on other file systems.
 *
 * No system call lists the names of a file. So the search begins in the likely directories: the
 * file's own, the working directory and the temporary ones. From there it spreads breadth first, to
 * their parents and into the subdirectories that this user owns. It ends when it has as many names
 * as the file has links, or has spent its allowance. Each name becomes an entry, and the last one
 * has JN_DONE if the list is complete. */
#include "foundation/base/array.h"
#include "foundation/os/debug_log.h"
#include "foundation/os/dir_entry.h"
#include "foundation/os/path.h"
#include "transparent/journal/state.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/sysmacros.h>
#include <unistd.h>

/* The unit of cost is the reading of one directory entry. The search for one file has an allowance,
 * and so have all searches between two cuts together. */
#define LOCAL_DIRECTORY_COST  20
#define REMOTE_DIRECTORY_COST 500
#define FILE_ALLOWANCE        200000
#define SEGMENT_ALLOWANCE     1000000

typedef struct search {
    const jn_state *file;
    cairn_strings names;       /* of the file, as far as they are found */
    cairn_strings directories; /* the queue of those to read */
    jn_table queued;           /* the inodes of `directories` */
    uint64_t cost, allowance, directory_cost;
} search;

static bool is_over(const search *s)
{
    return s->names.count >= s->file->links || s->cost >= s->allowance;
}

/* Sets *about, and returns whether the path is on the file's device. The flags keep it from waiting
 * for the server of another file system. */
static bool is_on_same_device(const search *s, const char *path, struct statx *about)
{
    const int flags = AT_SYMLINK_NOFOLLOW | AT_NO_AUTOMOUNT | AT_STATX_DONT_SYNC;

    return statx(AT_FDCWD, path, flags, STATX_TYPE | STATX_UID | STATX_INO, about) == 0 &&
           makedev(about->stx_dev_major, about->stx_dev_minor) == s->file->device;
}

static void add_directory(search *s, const char *path, bool must_be_own)
{
    struct statx about;

    if (!is_on_same_device(s, path, &about) || !S_ISDIR(about.stx_mode) ||
        jn_table_get(&s->queued, about.stx_ino, 0) != 0) {
        return;
    }
    s->cost += s->directory_cost;
    if ((!must_be_own || about.stx_uid == geteuid()) && jn_table_set(&s->queued, about.stx_ino, 0, 1)) {
        cairn_strings_add(&s->directories, "%s", path);
    }
}

/* The first name is the one that the job uses, and the search meets it again in its directory. */
static void add_name(search *s, const char *path)
{
    const bool is_first = s->names.count > 0 && strcmp(s->names.items[0], path) == 0;
    struct statx about;

    if (!is_first && is_on_same_device(s, path, &about) && S_ISREG(about.stx_mode) && about.stx_ino == s->file->inode) {
        cairn_strings_add(&s->names, "%s", path);
    }
}

static void read_directory(search *s, const char *directory)
{
    char path[CAIRN_PATH_BYTES];

    CAIRN_DIR_EACH(dir, directory) {
        const struct dirent *entry = cairn_dir_entry(&dir);
        const char *start = directory[1] != '\0' ? directory : "";

        if (is_over(s)) {
            return;
        }
        s->cost++;
        if (cairn_path_format(path, NULL, "%s/%s", start, entry->d_name) != CAIRN_OK) {
            continue;
        }
        if (entry->d_ino == s->file->inode) {
            add_name(s, path);
        } else if (entry->d_type == DT_DIR || entry->d_type == DT_UNKNOWN) {
            add_directory(s, path, true);
        }
    }
    add_directory(s, cairn_path_parent(path, directory), false);
}

/* `work` is the working directory, and `variable` the one that TMPDIR names. */
static void find_names(search *s, const jn_temporary *temporary, const char *path)
{
    char parent[CAIRN_PATH_BYTES];
    const char *const starts[] = {cairn_path_parent(parent, path), temporary->work, temporary->variable, "/tmp"};

    add_name(s, path);
    for (size_t i = 0; i < CAIRN_COUNT_OF(starts) && !is_over(s); i++) {
        add_directory(s, starts[i], false);
    }
    for (size_t i = 0; i < s->directories.count && !is_over(s); i++) {
        read_directory(s, s->directories.items[i]);
    }
}

/* Returns the flags for a list of names that is incomplete. A snapshot's copy of a temporary file
 * can stand for it only if the missing names are temporary too. JN_OMITTED says that one of them
 * may be an output. That is so if the file has had names in both kinds of directories
 * (JN_FACT_SPANS). */
static uint32_t flags_of_incomplete(cairn_journal *journal, const char *path)
{
    jn_found found;

    CAIRN_DEBUG(DEBUG_JOURNAL, "%s is about to change, and not all of its hard links were found", path);
    if (!journal->options.saves_temporary || jn_find_node(journal, path, &found) != 0) {
        return 0;
    }
    return jn_has_fact(journal, &found, JN_FACT_SPANS) ? JN_OMITTED : 0;
}

/* No snapshot has a file that the rank has created since the cut (`is_born`). Nor can inodes
 * identify a file where each client invents its own (`is_by_path`). For any other file, one search
 * between two cuts is enough (`has_links`). */
static bool needs_no_search(const jn_known *known)
{
    return known != NULL && (known->is_born || known->is_by_path || known->has_links);
}

int jn_find_links(cairn_journal *journal, const char *path, const jn_state *state)
{
    jn_recorder *recorder = &journal->recorder;
    const jn_known *known = jn_know(recorder, NULL, state, (jn_id){0}, 0);

    if (path == NULL || !S_ISREG(state->mode) || state->device == journal->disk.shared_device) {
        return 0;
    }
    if (strlen(path) >= CAIRN_PATH_BYTES || needs_no_search(known)) {
        return 0;
    }
    const bool is_local = jn_kind_above(&journal->disk, path, &(uint64_t){0}) == CAIRN_FS_LOCAL;
    search s = {.file = state,
                .allowance = recorder->search_cost < SEGMENT_ALLOWANCE ? FILE_ALLOWANCE : 0,
                .directory_cost = is_local ? LOCAL_DIRECTORY_COST : REMOTE_DIRECTORY_COST};
    int failure = 0;

    find_names(&s, &journal->temporary, path);
    recorder->search_cost += s.cost;
    const uint32_t flags = s.names.count == state->links ? JN_DONE : flags_of_incomplete(journal, path);

    for (size_t i = 0; failure == 0 && i < s.names.count; i++) {
        failure = jn_note_hard_link(recorder, s.names.items[i], state, i + 1 == s.names.count ? flags : 0);
    }
    cairn_strings_free(&s.names);
    cairn_strings_free(&s.directories);
    free(s.queued.cells);
    /* A name that has just gone only leaves the list incomplete. */
    return failure == ENOMEM ? failure : 0;
}
