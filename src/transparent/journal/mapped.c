/* Files that are mapped shared and writable. A store makes no system call, so all that it could
 * change is saved beforehand: at mmap, and after each cut while the program is still stopped. */
#include "foundation/base/array.h"
#include "foundation/base/fail.h"
#include "foundation/base/parse.h"
#include "foundation/os/file.h"
#include "foundation/os/host/mount_table.h"
#include "foundation/os/links.h"
#include "foundation/os/proc.h"
#include "foundation/os/thread.h"
#include "transparent/journal/state.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#define COSTLY_BYTES ((uint64_t)1 << 30)

typedef struct mapping {
    bool is_writable;
    uint64_t offset, device, inode;
    const char *path;
} mapping;

/* Reads the next shared mapping of a file. A line of maps has the addresses, permissions, offset,
 * device, inode and path. */
static bool next_mapping(char **rest, mapping *found)
{
    for (char *line; (line = strsep(rest, "\n")) != NULL;) {
        const char *fields[5];
        uint64_t major;
        uint64_t minor;

        for (size_t i = 0; i < CAIRN_COUNT_OF(fields); i++) {
            fields[i] = strsep(&line, " ");
        }
        if (line != NULL && strchr(fields[1], 's') != NULL && cairn_take_hex(&fields[2], &found->offset) &&
            cairn_take_hex(&fields[3], &major) && cairn_take_text(&fields[3], ":") &&
            cairn_take_hex(&fields[3], &minor) && cairn_take_u64(&fields[4], &found->inode) &&
            !cairn_link_is_memory(line + strspn(line, " "))) {
            found->is_writable = strchr(fields[1], 'w') != NULL;
            found->device = (major << 32) | minor;
            found->path = line + strspn(line, " ");
            return true;
        }
    }
    return false;
}

static jn_mapped *find_mapped(const cairn_journal *journal, const mapping *seen)
{
    for (size_t i = 0; i < journal->mapped_count; i++) {
        if (journal->mapped[i].inode == seen->inode && journal->mapped[i].device == seen->device) {
            return &journal->mapped[i];
        }
    }
    return NULL;
}

static cairn_status add_mapped(cairn_journal *journal, pid_t process, const mapping *seen, char *path,
                               cairn_error *error)
{
    const jn_files *files = &journal->disk.files;
    jn_location location = {.path = path};
    const bool is_found = files->look(files->context, path, false, &location.state) == 0;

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
                      .device = seen->device,
                      .inode = seen->inode,
                      .offset = seen->offset,
                      .process = process};
    uint32_t flags = 0;

    /* Ranks on other hosts must find this host's stores when they save the file. */
    if (file.fd >= 0 && journal->options.ranks > 1 && files->classify(files->context, path, &flags) == 0 &&
        (flags & JN_REMOTE) != 0 && fdatasync(file.fd) != 0) {
        cairn_error cause;

        (void)jn_fail_sync(journal, errno, path, &cause);
        cairn_close(&file.fd);
        free(file.path);
        return cairn_fail(error, CAIRN_E_STATE, "%s", cause.text);
    }
    if (file.fd < 0 || file.path == NULL || !jn_add_named(&journal->open_files, path, &location.state, false) ||
        !CAIRN_RESERVE(journal->mapped, journal->mapped_capacity, journal->mapped_count + 1)) {
        (void)cairn_fail(error, CAIRN_E_STATE, "%s, which the program has mapped for writing, cannot be read: %s", path,
                         strerror(errno));
        cairn_close(&file.fd);
        free(file.path);
        return CAIRN_E_STATE;
    }
    journal->mapped[journal->mapped_count++] = file;
    /* Something else may remove this last name, as a logout does in /dev/shm. */
    if (location.state.links == 1 && jn_table_get(&journal->names_left, seen->inode, 0) != 0) {
        (void)jn_table_set(&journal->names_left, seen->inode, 0, 0);
    }
    return CAIRN_OK;
}

/* Whether the process is in a container, which shows the file under another path than the host. */
static bool is_elsewhere(pid_t process, const mapping *seen, char outside[static CAIRN_PATH_BYTES])
{
    struct stat about;

    return cairn_mount_find_outside(process, seen->path, outside) && strcmp(outside, seen->path) != 0 &&
           stat(outside, &about) == 0 && about.st_ino == seen->inode;
}

cairn_status jn_inspect_mappings(cairn_journal *journal, pid_t process, cairn_error *error)
{
    char *maps = cairn_proc_read(process, "maps", NULL);
    cairn_status status = CAIRN_OK;
    char path[CAIRN_PATH_BYTES];
    char outside[CAIRN_PATH_BYTES];
    mapping seen;

    for (char *rest = maps; status == CAIRN_OK && next_mapping(&rest, &seen);) {
        seen.inode = cairn_link_inode_of_mapping(seen.path, seen.inode);
        /* mprotect can make a mapping writable if its descriptor was. The journal's own process has
         * the shared memory of MPI, which does not roll back. */
        const bool writes = (seen.is_writable && !journal->options.watches_itself) ||
                            jn_table_get(&journal->writable, seen.inode, 0) != 0;
        jn_mapped *known = find_mapped(journal, &seen);

        /* The subvolumes of btrfs have one device there, and the same inode numbers. */
        if (known != NULL && strcmp(known->path, seen.path) == 0) {
            known->offset = jn_min(known->offset, seen.offset);
        } else if (writes && is_elsewhere(process, &seen, outside)) {
            status = add_mapped(journal, process, &seen, outside, error);
        } else if (writes && cairn_link_find(seen.path, seen.inode, path)) {
            status = add_mapped(journal, process, &seen, path, error);
        } else if (cairn_link_is_removed(seen.path)) {
            status = jn_add_deleted_mapping(journal, seen.path, seen.inode, writes, error);
        }
    }
    free(maps);
    return status;
}

static const jn_mapped *find_written_by(const cairn_journal *journal, pid_t process)
{
    char path[CAIRN_PATH_BYTES];
    char link[CAIRN_PATH_BYTES];
    char *maps = cairn_proc_read(process, "maps", NULL);
    const jn_mapped *file = NULL;
    struct stat about;
    mapping seen;

    if (maps == NULL) {
        return NULL;
    }
    for (char *rest = maps; file == NULL && next_mapping(&rest, &seen);) {
        for (size_t i = 0; i < journal->mapped_count; i++) { /* other files may be on a server that hangs */
            if (strcmp(journal->mapped[i].path, seen.path) == 0) {
                seen.inode = cairn_link_inode_of_mapping(seen.path, seen.inode);
            }
        }
        file = seen.is_writable ? find_mapped(journal, &seen) : NULL;
    }
    free(maps);
    CAIRN_DIR_EACH(entry, cairn_proc_path(path, process, "fd")) {
        const ssize_t length = readlinkat(entry.fd, entry.name, link, sizeof link - 1);

        link[length > 0 ? length : 0] = '\0';
        for (size_t i = 0; file == NULL && i < journal->mapped_count; i++) {
            /* The mode of the link is that of the descriptor. */
            if (strcmp(link, journal->mapped[i].path) == 0 &&
                fstatat(entry.fd, entry.name, &about, AT_SYMLINK_NOFOLLOW) == 0 && (about.st_mode & S_IWUSR) != 0 &&
                fstatat(entry.fd, entry.name, &about, 0) == 0 && about.st_ino == journal->mapped[i].inode) {
                file = &journal->mapped[i];
            }
        }
    }
    return file;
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

/* Some file systems set the time only when they write the pages. */
void jn_guard_unmapped(cairn_journal *journal)
{
    const jn_files *files = &journal->disk.files;
    jn_recorder *recorder = &journal->recorder;
    jn_state state;

    for (uint32_t i = 0; !journal->options.watches_itself && i < recorder->known_count; i++) {
        const jn_known *known = &recorder->known[i];

        if ((known->last.flags & JN_MAPPED) != 0 && !known->is_remote && !known->is_removed && !known->is_kept &&
            files->look(files->context, known->path, false, &state) == 0 && state.mode != 0 &&
            state.inode == known->inode) {
            const int failure = files->sync(files->context, known->path);

            if (failure == 0) {
                (void)jn_note_guard(recorder, known->path, JN_UNMAPPED);
            } else {
                (void)jn_fail_sync(journal, failure, known->path, NULL);
            }
        }
    }
    jn_disk_forget(&journal->disk);
}

bool cairn_journal_has_mapped(cairn_journal *journal)
{
    (void)pthread_mutex_lock(&journal->lock);
    const bool has_mapped = journal->mapped_count > 0;
    (void)pthread_mutex_unlock(&journal->lock);
    return has_mapped;
}

/* Another rank may have renamed the file since the cut. If it has removed it, it has saved it. */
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

/* The first round passes over the files that other ranks are saving, so that all work at once. Those
 * that are done are closed. */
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
        } while ((failure == ENOENT || failure == ESTALE) && ++tries < 8);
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
