/* Lets the files that a program has mapped shared and writable roll back. The journal usually saves
 * old bytes when it holds the system call that would change them, but a store into a mapping makes
 * no call. So all that a store could change is saved beforehand: at mmap, and again after each cut
 * while the program is still stopped. This file does the latter, in three steps:
 *
 *   1. jn_inspect_mappings        At the cut, it lists these files in journal->mapped.
 *   2. jn_check_mapped            It refuses the cut if a process outside the job can write to one,
 *                                 since a rollback would undo that process's changes too.
 *   3. cairn_journal_save_mapped  It copies each file into the journal, from the lowest mapped
 *                                 offset to its end. Only then may the program continue.
 *
 * A program that has mapped a file of 1 GiB thus has 1 GiB copied after each snapshot, however
 * little it changes. The ranks of a host share that work (mappers.h).
 *
 * If the journal runs in the program's own process (`watches_itself`, for --undo-files), such a
 * file refuses the cut. */
#include "foundation/base/array.h"
#include "foundation/base/fail.h"
#include "foundation/os/file.h"
#include "foundation/os/host/mount_table.h"
#include "foundation/os/links.h"
#include "foundation/os/proc.h"
#include "foundation/os/thread.h"
#include "foundation/os/uses/uses.h"
#include "transparent/journal/state.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/mman.h>
#include <unistd.h>

#define COSTLY_BYTES ((uint64_t)1 << 30) /* the user is warned of a file whose copy takes so much */
#define TRIES_MAX    8                   /* to save a file that other ranks are renaming */

/* ---------------------------------------------------------------- listing the files */

static bool is_shared_file(const cairn_maps_entry *mapping)
{
    return mapping->is_shared && !cairn_link_is_memory(mapping->path);
}

static jn_mapped *find_mapped(const cairn_journal *journal, const cairn_maps_entry *seen)
{
    for (size_t i = 0; i < journal->mapped_count; i++) {
        if (journal->mapped[i].inode == seen->inode.number && journal->mapped[i].device == seen->inode.device) {
            return &journal->mapped[i];
        }
    }
    return NULL;
}

/* Whether ranks on other hosts may save this file too. They must find this host's stores in it. */
static bool is_shared_with_other_hosts(const cairn_journal *journal, const char *path)
{
    const jn_files *files = &journal->disk.files;
    uint32_t flags = 0;

    return journal->options.ranks > 1 && files->classify(files->context, path, &flags) == 0 && (flags & JN_REMOTE) != 0;
}

/* Lists a file, or refuses the cut if the file cannot roll back. The file is opened now, so that it
 * can be found later under any name. */
static cairn_status add_mapped(cairn_journal *journal, pid_t process, const cairn_maps_entry *seen, char *path,
                               cairn_error *error)
{
    const jn_files *files = &journal->disk.files;
    jn_location location = {.path = path};
    const bool is_found = files->look(files->context, path, false, &location.state) == 0;

    /* The file of a standard stream is saved by the journal's owner. */
    if (is_found && jn_is_owners_stream(journal, &location.state)) {
        return CAIRN_OK;
    }
    if (!is_found || !jn_rolls_back(journal, &location) || journal->options.watches_itself) {
        return cairn_fail(error, CAIRN_E_STATE,
                          "the program has mapped %s shared and may write to it, which the journal cannot see; %s",
                          path, journal->options.watches_itself ? "use --transparent" : "keep that file elsewhere");
    }
    jn_mapped file = {.path = jn_copy(path),
                      .fd = jn_open(path, O_RDONLY | O_NOFOLLOW),
                      .device = seen->inode.device,
                      .inode = seen->inode.number,
                      .offset = seen->offset,
                      .process = process};

    if (file.fd >= 0 && is_shared_with_other_hosts(journal, path) && fdatasync(file.fd) != 0) {
        cairn_error cause;

        (void)jn_fail_sync(journal, errno, path, &cause);
        cairn_close(&file.fd);
        free(file.path);
        return cairn_fail(error, CAIRN_E_STATE, "%s", cause.text);
    }
    const bool is_open = file.fd >= 0 && file.path != NULL;

    if (!is_open || !jn_add_named(&journal->open_files, path, &location.state, false) ||
        !CAIRN_RESERVE(journal->mapped, journal->mapped_capacity, journal->mapped_count + 1)) {
        (void)cairn_fail(error, CAIRN_E_STATE, "%s, which the program has mapped for writing, cannot be read: %s", path,
                         strerror(errno));
        cairn_close(&file.fd);
        free(file.path);
        return CAIRN_E_STATE;
    }
    journal->mapped[journal->mapped_count++] = file;
    /* The file is no longer counted as one that has other names left. Something else may remove
     * this last one, as a logout does in /dev/shm. */
    if (location.state.links == 1 && jn_table_get(&journal->names_left, seen->inode.number, 0) != 0) {
        (void)jn_table_set(&journal->names_left, seen->inode.number, 0, 0);
    }
    return CAIRN_OK;
}

/* A container may show the file under another path than the host does. Finds the host's path
 * then. */
static bool find_outside_container(pid_t process, const cairn_maps_entry *seen, char outside[static CAIRN_PATH_BYTES])
{
    struct stat about;

    return cairn_mount_find_outside(process, seen->path, outside) && strcmp(outside, seen->path) != 0 &&
           stat(outside, &about) == 0 && about.st_ino == seen->inode.number;
}

/* Lists the file of a shared mapping if the program may write to it. One without a name is left to
 * deleted.c. */
static cairn_status inspect_mapping(cairn_journal *journal, pid_t process, cairn_maps_entry seen, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];

    seen.inode.number = cairn_link_inode_of_mapping(seen.path, seen.inode.number);
    /* A journal that watches its own process also sees MPI's shared memory, which does not roll
     * back. mprotect can make a mapping writable if its descriptor was, which `writable` tells. */
    const bool is_writable_now = (seen.protection & PROT_WRITE) != 0 && !journal->options.watches_itself;
    const bool writes = is_writable_now || jn_table_get(&journal->writable, seen.inode.number, 0) != 0;
    jn_mapped *known = find_mapped(journal, &seen);

    /* The subvolumes of btrfs have one device in maps, and the same inode numbers. */
    if (known != NULL && strcmp(known->path, seen.path) == 0) {
        known->offset = jn_min(known->offset, seen.offset);
        return CAIRN_OK;
    }
    if (writes &&
        (find_outside_container(process, &seen, path) || cairn_link_find(seen.path, seen.inode.number, path))) {
        return add_mapped(journal, process, &seen, path, error);
    }
    if (cairn_link_is_removed(seen.path)) {
        return jn_add_deleted_mapping(journal, seen.path, seen.inode.number, writes, error);
    }
    return CAIRN_OK;
}

cairn_status jn_inspect_mappings(cairn_journal *journal, pid_t process, cairn_error *error)
{
    CAIRN_USES_EACH(use, process, CAIRN_USES_MAPPINGS) {
        const cairn_status status =
            is_shared_file(&use.mapping) ? inspect_mapping(journal, process, use.mapping, error) : CAIRN_OK;

        if (status != CAIRN_OK) {
            return status;
        }
    }
    return CAIRN_OK;
}

/* ---------------------------------------------------------------- writers outside the job */

/* Returns the listed file to which another process can write through this mapping, or NULL. The
 * inode is corrected only for a listed path, since other files may be on a server that hangs. */
static const jn_mapped *find_written_by_mapping(const cairn_journal *journal, cairn_maps_entry seen)
{
    if (!is_shared_file(&seen) || (seen.protection & PROT_WRITE) == 0) {
        return NULL;
    }
    for (size_t i = 0; i < journal->mapped_count; i++) {
        if (strcmp(journal->mapped[i].path, seen.path) == 0) {
            seen.inode.number = cairn_link_inode_of_mapping(seen.path, seen.inode.number);
        }
    }
    return find_mapped(journal, &seen);
}

static const jn_mapped *find_written_by_descriptor(const cairn_journal *journal, const cairn_file_use *use)
{
    struct stat about;

    for (size_t i = 0; i < journal->mapped_count; i++) {
        const jn_mapped *file = &journal->mapped[i];
        const bool writes_to_path = strcmp(use->path, file->path) == 0 && cairn_use_is_open_for(use, S_IWUSR);

        if (writes_to_path && cairn_use_follow(use, &about) && about.st_ino == file->inode) {
            return file;
        }
    }
    return NULL;
}

static const jn_mapped *find_written_by(const cairn_journal *journal, pid_t process)
{
    CAIRN_USES_EACH(use, process, CAIRN_USES_ALL) {
        const jn_mapped *file =
            use.is_mapping ? find_written_by_mapping(journal, use.mapping) : find_written_by_descriptor(journal, &use);

        if (file != NULL) {
            return file;
        }
    }
    return NULL;
}

cairn_status jn_check_mapped(const cairn_journal *journal, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    char name[32];

    if (journal->mapped_count == 0 || journal->options.is_of_job == NULL) {
        return CAIRN_OK;
    }
    CAIRN_PROC_EACH(pid) {
        const jn_mapped *file = find_written_by(journal, pid);

        if (file != NULL && !journal->options.is_of_job(journal->options.context, pid) &&
            cairn_file_read_line(cairn_proc_path(path, pid, "comm"), name, sizeof name)) {
            return cairn_fail(error, CAIRN_E_STATE,
                              "the program has mapped %s, which %s (process %d) outside the job may write to; end that "
                              "process, or start it within the job",
                              file->path, name, (int)pid);
        }
    }
    return CAIRN_OK;
}

void jn_forget_mapped(cairn_journal *journal)
{
    for (size_t i = 0; i < journal->mapped_count; i++) {
        cairn_close(&journal->mapped[i].fd);
        free(journal->mapped[i].path);
    }
    journal->mapped_count = 0;
}

/* ---------------------------------------------------------------- after the program's end */

static bool was_mapped_on_local_disk(const jn_known *known)
{
    return (known->last.flags & JN_MAPPED) != 0 && !known->is_remote;
}

static bool is_at_its_path(const jn_files *files, const jn_known *known)
{
    jn_state state;

    if (known->is_removed || known->is_kept || files->look(files->context, known->path, false, &state) != 0) {
        return false;
    }
    return state.mode != 0 && state.inode == known->inode;
}

/* While a file is mapped, a new modification time may be the program's doing. Once the program is
 * gone, each such file gets a guard: an entry that records its state, so that an undo notices later
 * changes by others. It is synced first, since some file systems set the time only when they write
 * the pages. */
void jn_guard_unmapped(cairn_journal *journal)
{
    const jn_files *files = &journal->disk.files;
    jn_recorder *recorder = &journal->recorder;

    for (uint32_t i = 0; !journal->options.watches_itself && i < recorder->known_count; i++) {
        const jn_known *known = &recorder->known[i];

        if (!was_mapped_on_local_disk(known) || !is_at_its_path(files, known)) {
            continue;
        }
        const int failure = files->sync(files->context, known->path);

        if (failure == 0) {
            (void)jn_note_guard(recorder, known->path, JN_UNMAPPED);
        } else {
            (void)jn_fail_sync(journal, failure, known->path, NULL);
        }
    }
    jn_disk_forget(&journal->disk);
}

/* ---------------------------------------------------------------- saving the files */

bool cairn_journal_has_mapped(cairn_journal *journal)
{
    (void)pthread_mutex_lock(&journal->lock);
    const bool has_mapped = journal->mapped_count > 0;
    (void)pthread_mutex_unlock(&journal->lock);
    return has_mapped;
}

/* Saves one file. Another rank may have renamed it since the cut, so its name is taken from the
 * descriptor. A rank that has removed the file has saved it too. Returns 0 or an errno, which
 * without `waits` is EINPROGRESS if another rank is saving the file. */
static int save_file(cairn_journal *journal, const jn_mapped *file, bool waits)
{
    char link[JN_LINK_BYTES];
    jn_location location = {0};
    int failure = jn_find_open_file(journal, jn_link_of(link, cairn_thread_id(), file->fd), &location);

    if (failure == 0 && location.state.links > 0) {
        const jn_target target = {location.path, link, location.state};
        const jn_entry change = {.flags = JN_MAPPED, .offset = file->offset, .length = JN_END};
        uint32_t index;

        jn_writer_add_process(journal->writer, file->process);
        failure = jn_note_mapping(journal, &target, change, waits, &index);
        if (failure == 0) {
            jn_finish(&journal->recorder, index, JN_UNKNOWN);
        }
    }
    jn_location_free(&location);
    jn_disk_forget(&journal->disk);
    return failure;
}

static void warn_of_cost(cairn_journal *journal, const char *path, uint64_t bytes)
{
    char text[600];

    if (bytes >= COSTLY_BYTES && !journal->has_warned_of_cost) {
        journal->has_warned_of_cost = true;
        (void)snprintf(text, sizeof text,
                       "%.300s is mapped for writing, so each snapshot stops the program to copy its %.1f GiB into "
                       "DIR; if the program only reads that file, let it open it read-only",
                       path, (double)bytes / (1 << 30));
        journal->options.warn(journal->options.context, text);
    }
}

/* Saves the listed files that are still open, and closes those that are done. Unless `waits` is
 * set, it passes over a file that another rank is saving. */
static int save_files(cairn_journal *journal, bool waits)
{
    int failure = 0;

    for (size_t i = 0; failure == 0 && i < journal->mapped_count; i++) {
        jn_mapped *file = &journal->mapped[i];
        const uint64_t before = journal->writer->end;
        int tries = 0;

        if (file->fd < 0) {
            continue;
        }
        do {
            failure = save_file(journal, file, waits);
        } while ((failure == ENOENT || failure == ESTALE) && ++tries < TRIES_MAX);
        if (failure == EINPROGRESS) {
            failure = 0;
            continue;
        }
        warn_of_cost(journal, file->path, journal->writer->end - before);
        cairn_close(&file->fd);
    }
    if (failure == 0 && journal->mapped_count > 0) {
        failure = jn_commit(&journal->recorder);
    }
    jn_end_saving(journal, failure == 0);
    return failure;
}

/* The first round waits for nobody, so that all ranks work at once. After a failure the program
 * must not continue, since its stores could not be undone. */
bool cairn_journal_save_mapped(cairn_journal *journal)
{
    (void)pthread_mutex_lock(&journal->lock);
    int failure = save_files(journal, false);

    if (failure == 0) {
        failure = save_files(journal, true);
    }
    if (failure != 0 && !atomic_load(&journal->is_halted)) {
        (void)cairn_fail_errno(&journal->halt, failure, journal->directory, "save the program's mapped files");
        atomic_store(&journal->is_halted, true);
        journal->has_unsaved_mapping = true;
    }
    const bool may_resume = failure == 0 && !journal->has_unsaved_mapping;

    jn_forget_mapped(journal);
    (void)pthread_mutex_unlock(&journal->lock);
    return may_resume;
}
