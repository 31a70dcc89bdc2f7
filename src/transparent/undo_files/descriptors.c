/* The files that the program has open for writing. A snapshot has their paths and positions. After
 * an undo, those that a repeated setup has opened are set to these positions. */
#include "transparent/undo_files/parts.h"

#include "foundation/base/array.h"
#include "foundation/base/checksum.h"
#include "foundation/base/fail.h"
#include "foundation/base/parse.h"
#include "foundation/os/dir.h"
#include "foundation/os/file.h"
#include "foundation/os/notify.h"
#include "foundation/os/path.h"
#include "foundation/os/proc.h"
#include "foundation/os/rank/buffered.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#define SAMPLE_BYTES 4096

typedef struct open_file {
    int fd;
    char *path;
    cairn_buffered buffered;
} open_file;

typedef struct open_files {
    open_file *items;
    size_t count, capacity;
} open_files;

/* A file that is open in the snapshot, and that the program may yet open again. */
typedef struct late_file {
    const cairn_file_position *saved;
    uint64_t end, sample; /* of the bytes that show whether it is overwritten */
} late_file;

static open_files noted;
static open_files of_setup; /* open at the first safe point */
static bool watches_openings;
static late_file *late;
static size_t late_count;

static void free_list(open_files *list)
{
    for (size_t i = 0; i < list->count; i++) {
        free(list->items[i].path);
    }
    free(list->items);
    *list = (open_files){0};
}

/* The list is to be freed also after an error. */
static cairn_status flush_and_list(open_files *list, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];

    cairn_flush_standard_output();
    CAIRN_DIR_EACH(entry, cairn_proc_path(path, getpid(), "fd")) {
        const int fd = (int)cairn_leading_i64(entry.name, -1);

        if (!cairn_is_output_file(fd) || !worker_rolls_back(fd, path)) {
            continue;
        }
        open_file *file = CAIRN_APPEND(list->items, list->count, list->capacity);

        if (file == NULL || (*file = (open_file){.fd = fd, .path = strdup(path)}).path == NULL) {
            return cairn_fail(error, CAIRN_E_NOMEM, "no memory for the list of open files");
        }
        const int failure = cairn_buffered_flush(fd, &file->buffered);

        if (failure == EBUSY) {
            return cairn_fail(error, CAIRN_E_STATE, "%s: the safe point is inside an I/O statement on this file", path);
        }
        if (failure != 0) {
            return cairn_fail_errno(error, failure, path, "write");
        }
    }
    return CAIRN_OK;
}

/* Descriptors without a stream may be inherited, or belong to MPI. */
void descriptors_refuse_early(const cairn_process *p)
{
    open_files list = {0};
    cairn_error error;

    if (flush_and_list(&list, &error) != CAIRN_OK) {
        files_fail(p, &error);
    }
    for (size_t i = 0; i < list.count; i++) {
        if (list.items[i].buffered.kind != CAIRN_BUFFERED_NOT) {
            files_end(
                p, CAIRN_EXIT_JOB_USAGE,
                "rank %u has opened %s for writing before MPI_Init or cairn_init, where a relaunch could "
                "change it without a record: open it after that call, or only for reading. " FILES_WITHOUT_JOURNAL,
                p->self, list.items[i].path);
        }
    }
    free_list(&list);
}

/* These libraries keep parts of an open file in memory. */
static bool is_hdf5_or_netcdf(int fd)
{
    static const char signatures[][4] = {
        {'\211', 'H', 'D', 'F'}, {'C', 'D', 'F', 1}, {'C', 'D', 'F', 2}, {'C', 'D', 'F', 5}};
    char head[sizeof signatures[0]];
    const bool is_read = cairn_pread_all(fd, head, sizeof head, 0) == sizeof head;

    for (size_t i = 0; is_read && i < CAIRN_COUNT_OF(signatures); i++) {
        if (memcmp(head, signatures[i], sizeof head) == 0) {
            return true;
        }
    }
    return false;
}

/* N if the path is fort.N in the working directory, which gfortran uses for a unit without OPEN; else -1. */
static int32_t implicit_unit_of(const char *path)
{
    const char *name = cairn_path_base(path);
    char real[CAIRN_PATH_BYTES];
    uint64_t unit = 0;

    return cairn_buffered_can_open_units() && cairn_take_text(&name, "fort.") &&
                   cairn_parse_u64(name, 0, INT32_MAX, &unit) && realpath(cairn_path_base(path), real) != NULL &&
                   strcmp(real, path) == 0
               ? (int32_t)unit
               : -1;
}

static bool has_path(const open_files *list, const char *path)
{
    for (size_t i = 0; i < list->count; i++) {
        if (strcmp(list->items[i].path, path) == 0) {
            return true;
        }
    }
    return false;
}

void descriptors_end_setup(const cairn_process *p)
{
    cairn_error error;

    if (flush_and_list(&of_setup, &error) != CAIRN_OK) {
        files_fail(p, &error);
    }
    watches_openings = true;
}

/* Without O_APPEND, a relaunch would probably overwrite the file, and end in descriptors_check_late. */
static void warn_if_opened_late(const cairn_process *p, const open_file *file)
{
    if (watches_openings && file->buffered.position > 0 && (fcntl(file->fd, F_GETFL) & O_APPEND) == 0 &&
        !has_path(&of_setup, file->path) && implicit_unit_of(file->path) < 0) {
        watches_openings = false;
        cairn_notify(CAIRN_WARNING,
                     "rank %u has opened %s after its first safe point, and keeps it open. If it overwrites "
                     "the file when it opens it again after a restart, the run cannot be resumed. Open it before "
                     "cairn_restore, or for appending",
                     p->self, file->path);
    }
}

cairn_status descriptors_save(const cairn_process *p, cairn_file_state *state, cairn_error *error)
{
    open_files list = {0};
    cairn_status status = flush_and_list(&list, error);

    for (size_t i = 0; status == CAIRN_OK && i < list.count; i++) {
        const open_file *file = &list.items[i];

        if (p != NULL) {
            warn_if_opened_late(p, file);
        }
        if (is_hdf5_or_netcdf(file->fd)) {
            status = cairn_fail(error, CAIRN_E_STATE,
                                "%s is an open HDF5 or netCDF file, which cannot roll back: close it before the safe "
                                "point. " FILES_WITHOUT_JOURNAL,
                                file->path);
        } else if (!cairn_file_state_add(state, file->path, file->buffered.position)) {
            status = cairn_fail(error, CAIRN_E_NOMEM, "no memory for the list of open files");
        }
    }
    free_list(&list);
    return status;
}

/* ---------------------------------------------------------------- after an undo */

void descriptors_note(const cairn_process *p)
{
    cairn_error error;

    free_list(&noted);
    if (flush_and_list(&noted, &error) != CAIRN_OK) {
        files_fail(p, &error);
    }
}

const char *descriptors_find_common(const cairn_file_state *saved)
{
    for (size_t i = 0; i < noted.count; i++) {
        for (size_t k = 0; k < saved->file_count; k++) {
            if (strcmp(noted.items[i].path, saved->files[k].path) == 0) {
                return noted.items[i].path;
            }
        }
    }
    return NULL;
}

/* The setup may have created the file anew, and the undo has then put the old one back. Returns 0
 * or an errno. */
static int reconnect(const open_file *file)
{
    struct stat now;
    struct stat named;

    if (fstat(file->fd, &now) == 0 && stat(file->path, &named) == 0 && now.st_dev == named.st_dev &&
        now.st_ino == named.st_ino) {
        return 0;
    }
    int fd = open(file->path, fcntl(file->fd, F_GETFL) | O_CREAT | O_CLOEXEC, 0666);
    const int failure = fd < 0 ? errno : cairn_buffered_replace(file->fd, &file->buffered, fd);

    cairn_close(&fd);
    return failure;
}

/* The bytes before `end`, which appending leaves as they are. */
static uint64_t sample_of(const late_file *file)
{
    char data[SAMPLE_BYTES];
    const size_t wanted = file->end < sizeof data ? (size_t)file->end : sizeof data;

    return cairn_digest_of(data, worker_read(file->saved->path, data, wanted, file->end - wanted)).low;
}

/* Takes a file out of `late`. Several descriptors of one file are matched in their order. */
static const cairn_file_position *take_saved(const char *path)
{
    for (size_t i = 0; i < late_count; i++) {
        const cairn_file_position *saved = late[i].saved;

        if (strcmp(saved->path, path) == 0) {
            memmove(&late[i], &late[i + 1], (--late_count - i) * sizeof *late);
            return saved;
        }
    }
    return NULL;
}

static void restore(const cairn_process *p, const open_file *file, bool warns)
{
    const cairn_file_position *saved = take_saved(file->path);
    struct stat about = {0};
    int failure = reconnect(file);
    cairn_error error;

    if (failure == 0 && saved == NULL) {
        failure = fstat(file->fd, &about) == 0 ? 0 : errno;
    }
    if (failure == 0) {
        failure =
            cairn_buffered_seek(file->fd, &file->buffered, saved != NULL ? saved->position : (uint64_t)about.st_size);
    }
    if (failure != 0) {
        (void)cairn_fail_errno(&error, failure, file->path, "continue it at its position in the snapshot");
        files_fail(p, &error);
    }
    if (saved == NULL && warns) {
        cairn_notify(CAIRN_WARNING,
                     "rank %u has %s open, and did not in the snapshot: what the repeated setup wrote to it "
                     "is undone, and writing continues at its end",
                     p->self, file->path);
    }
}

/* Only an unformatted file has zeros, in the lengths around its records. */
static bool is_text(const cairn_file_position *saved)
{
    char data[SAMPLE_BYTES];
    int32_t length = 0;
    int32_t leading = 0;
    const size_t got = worker_read(saved->path, data, sizeof data, 0);
    const uint64_t end = saved->position - sizeof length;
    const bool ends_record = saved->position >= 2 * sizeof length &&
                             worker_read(saved->path, &length, sizeof length, end) == sizeof length &&
                             (uint64_t)llabs(length) + sizeof length <= end &&
                             worker_read(saved->path, &leading, sizeof leading,
                                         end - (uint64_t)llabs(length) - sizeof length) == sizeof leading &&
                             llabs(leading) == llabs(length);

    return !ends_record || memchr(data, '\0', got) == NULL;
}

/* The first WRITE to a unit without OPEN would truncate its file. So the unit is opened here. */
static void restore_implicit_units(const cairn_process *p)
{
    open_files before = noted;
    bool has_opened = false;

    for (size_t i = 0; i < late_count; i++) {
        const cairn_file_position *saved = late[i].saved;
        const int32_t unit = saved->position > 0 ? implicit_unit_of(saved->path) : -1;

        has_opened = (unit >= 0 && cairn_buffered_open_unit(unit, is_text(saved))) || has_opened;
    }
    if (!has_opened) {
        return;
    }
    noted = (open_files){0};
    descriptors_note(p);
    for (size_t i = 0; i < noted.count; i++) {
        if (!has_path(&before, noted.items[i].path)) {
            restore(p, &noted.items[i], false);
        }
    }
    free_list(&before);
}

void descriptors_restore(const cairn_process *p, const cairn_file_state *saved, bool warns)
{
    if (!CAIRN_RESIZE(late, saved->file_count + 1)) {
        files_end(p, CAIRN_EXIT_FAILURE, "rank %u: no memory for the list of open files", p->self);
    }
    for (late_count = 0; late_count < saved->file_count; late_count++) {
        late[late_count].saved = &saved->files[late_count];
    }
    for (size_t i = 0; i < noted.count; i++) {
        locks_note(p, noted.items[i].fd, noted.items[i].path);
    }
    for (size_t i = 0; i < noted.count; i++) {
        restore(p, &noted.items[i], warns);
    }
    locks_take_again(p);
    restore_implicit_units(p);
    for (size_t i = 0; i < late_count; i++) {
        struct stat about;
        const uint64_t size = stat(late[i].saved->path, &about) == 0 ? (uint64_t)about.st_size : 0;

        /* The position may lie in lines of another job, which that one has taken back. */
        late[i].end = size < late[i].saved->position ? size : late[i].saved->position;
        late[i].sample = sample_of(&late[i]);
    }
    free_list(&noted);
}

/* A file that is gone was renamed or removed, as an undisturbed run may do too. */
void descriptors_check_late(const cairn_process *p)
{
    for (size_t i = 0; i < late_count; i++) {
        const char *path = late[i].saved->path;

        if (access(path, F_OK) == 0 && sample_of(&late[i]) != late[i].sample) {
            files_end(p, CAIRN_EXIT_JOB_USAGE,
                      "rank %u had %s open in the snapshot, and has overwritten it after the restart. The next resume "
                      "brings it back. Open it before cairn_restore, or for appending",
                      p->self, path);
        }
    }
}

void descriptors_forget_late(void)
{
    late_count = 0;
}
