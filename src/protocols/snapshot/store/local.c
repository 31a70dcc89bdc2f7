/* The parts of a run on this host: LOCAL/cairn-RUN/000007/process-000003.h5. Only the consensus log
 * says whether such a snapshot is committed, and the parts on other hosts are not visible here. */
#include "foundation/base/array.h"
#include "foundation/os/dir.h"
#include "foundation/os/path.h"
#include "foundation/rundir/paths.h"
#include "protocols/snapshot/part/part_file.h"
#include "protocols/snapshot/store/files.h"
#include "protocols/snapshot/store/local_root.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

const char *cairn_store_local_root(char path[CAIRN_PATH_BYTES], const char *local, const char *run)
{
    (void)cairn_path_format(path, NULL, "%s/cairn-%s", local, run);
    return path;
}

const char *cairn_store_local_snapshot(char path[CAIRN_PATH_BYTES], const char *local, const char *run, uint64_t number)
{
    (void)cairn_rundir_child(path, cairn_store_local_root(path, local, run), RUNDIR_SNAPSHOT, number, NULL);
    return path;
}

/* Checks a part. The first intact one gives the entry its step and count. */
static cairn_status check(const char *path, const char *run, cairn_local_entry *entry, uint32_t process,
                          cairn_depth depth, cairn_error *error)
{
    cairn_part *part = NULL;
    cairn_status status = cairn_part_open_of(&part, path, process, NULL,
                                             depth == CAIRN_DEPTH_FULL ? CAIRN_PART_ALL : CAIRN_PART_SEAL, error);

    if (status != CAIRN_OK) {
        return status;
    }
    const cairn_part_head *head = cairn_part_get_head(part);
    if (head->process != process || head->number != entry->number || strcmp(head->run, run) != 0) {
        status = cairn_fail(error, CAIRN_E_CORRUPT, "%s: is the part of another rank, snapshot or run", path);
    } else if (entry->count != 0 && (head->count != entry->count || head->step != entry->step)) {
        status = cairn_fail(error, CAIRN_E_CORRUPT, "%s: has another step or rank count than the other parts", path);
    } else {
        entry->step = head->step;
        entry->count = head->count;
    }
    cairn_part_close(part);
    return status;
}

typedef struct local_reader {
    const char *run;
    cairn_depth depth;
    cairn_local_entry *entry;
    size_t capacity; /* of its pieces */
} local_reader;

/* Adds the parts of a file, each with its fault if it has one, unless a rank has just removed the
 * file. One that cannot be read counts as the part of its first process. False: no memory. */
static bool add_file(local_reader *r, const char *path, uint32_t first)
{
    cairn_local_entry *entry = r->entry;
    const size_t before = entry->piece_count;
    cairn_error why = {CAIRN_OK, ""};
    cairn_part_file_info info = {0};
    const bool is_readable = cairn_part_file_check(path, NULL, &info, &why) == CAIRN_OK;
    const bool is_shared = is_readable && info.process_count > 1;
    const uint32_t count = is_shared ? info.process_count : 1;
    const bool fits = CAIRN_RESERVE_ZEROED(entry->pieces, r->capacity, before + count);
    struct stat found;

    for (uint32_t i = 0; fits && i < count; i++) {
        cairn_local_piece *piece = &entry->pieces[before + i];

        piece->process = is_shared ? info.processes[i] : first;
        const bool is_whole = is_readable && check(path, r->run, entry, piece->process, r->depth, &why) == CAIRN_OK;

        (void)snprintf(piece->why, sizeof piece->why, "%.*s", (int)sizeof piece->why - 1, is_whole ? "" : why.text);
    }
    if (fits && stat(path, &found) == 0) {
        entry->piece_count += count;
        entry->bytes += is_readable ? info.written_bytes + info.older_bytes : (uint64_t)found.st_size;
    }
    free(is_readable ? info.processes : NULL);
    return fits;
}

static cairn_status add_files(local_reader *r, const char *snapshot, cairn_rundir_entry kind, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    uint64_t *numbers = NULL;
    size_t count = 0;
    cairn_status status = cairn_rundir_list(snapshot, kind, &numbers, &count, error);

    for (size_t i = count; status == CAIRN_OK && i > 0 && numbers[i - 1] < UINT32_MAX; i--) {
        (void)cairn_rundir_child(path, snapshot, kind, numbers[i - 1], NULL);
        if (!add_file(r, path, (uint32_t)numbers[i - 1])) {
            status = cairn_fail(error, CAIRN_E_NOMEM, "%s: no memory", path);
        }
    }
    free(numbers);
    return status;
}

static int by_process(const void *left, const void *right)
{
    const uint32_t a = ((const cairn_local_piece *)left)->process;
    const uint32_t b = ((const cairn_local_piece *)right)->process;

    return (a > b) - (a < b);
}

static cairn_status add_parts(const char *local, const char *run, cairn_local_entry *entry, cairn_depth depth,
                              cairn_error *error)
{
    char snapshot[CAIRN_PATH_BYTES];
    local_reader r = {.run = run, .depth = depth, .entry = entry};
    cairn_status status =
        add_files(&r, cairn_store_local_snapshot(snapshot, local, run, entry->number), RUNDIR_PART, error);

    status = status == CAIRN_OK ? add_files(&r, snapshot, RUNDIR_HOST_FILE, error) : status;
    if (entry->piece_count > 1) {
        qsort(entry->pieces, entry->piece_count, sizeof *entry->pieces, by_process);
    }
    return status;
}

cairn_status cairn_store_list_local(const char *local, const char *run, cairn_depth depth, cairn_local_entry **entries,
                                    size_t *count, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    uint64_t *numbers = NULL;
    size_t found = 0;
    cairn_status status = cairn_local_root_check(cairn_store_local_root(path, local, run), error);

    status = status == CAIRN_OK ? cairn_rundir_list(path, RUNDIR_SNAPSHOT, &numbers, &found, error) : status;
    *count = 0;
    *entries = found == 0 ? NULL : calloc(found, sizeof **entries);
    if (found > 0 && *entries == NULL) {
        status = cairn_fail(error, CAIRN_E_NOMEM, "%s: no memory", path);
    }
    for (size_t i = 0; *entries != NULL && i < found && status == CAIRN_OK; i++) {
        cairn_local_entry entry = {.number = numbers[i]};

        status = add_parts(local, run, &entry, depth, error);
        if (entry.piece_count > 0) {
            (*entries)[(*count)++] = entry;
        } else {
            free(entry.pieces);
        }
    }
    free(numbers);
    if (status != CAIRN_OK) {
        cairn_store_list_local_free(*entries, *count);
        *entries = NULL;
        *count = 0;
    }
    return status;
}

void cairn_store_list_local_free(cairn_local_entry *entries, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        free(entries[i].pieces);
    }
    free(entries);
}

static uint64_t bytes_without_holes(const struct stat *file)
{
    const uint64_t allocated = (uint64_t)file->st_blocks * 512;

    return allocated < (uint64_t)file->st_size ? allocated : (uint64_t)file->st_size;
}

static cairn_status remove_parts(const char *path, cairn_local_freed *freed, cairn_error *error)
{
    cairn_dir entry = cairn_dir_open(path);
    struct stat found;

    while (entry.error == 0 && cairn_dir_next(&entry)) {
        if (!cairn_store_is_part_file(entry.name) || fstatat(entry.fd, entry.name, &found, AT_SYMLINK_NOFOLLOW) != 0) {
            continue;
        }
        if (unlinkat(entry.fd, entry.name, 0) == 0) {
            freed->files++;
            freed->bytes += found.st_nlink == 1 ? bytes_without_holes(&found) : 0;
        } else if (errno != ENOENT) {
            entry.error = errno;
        }
    }
    cairn_dir_close(&entry);
    (void)rmdir(path); /* unless it holds other files */
    return entry.error == 0 || entry.error == ENOENT ? CAIRN_OK
                                                     : cairn_fail_errno(error, entry.error, path, "remove its files");
}

cairn_status cairn_store_prune_local(const char *local, const char *run, uint64_t below, cairn_local_freed *freed,
                                     cairn_error *error)
{
    char root[CAIRN_PATH_BYTES];
    char path[CAIRN_PATH_BYTES];
    uint64_t *numbers;
    size_t count;

    if (!cairn_dir_is_own(cairn_store_local_root(root, local, run))) {
        return CAIRN_OK;
    }
    cairn_status status = cairn_rundir_list(root, RUNDIR_SNAPSHOT, &numbers, &count, error);

    for (size_t i = 0; i < count && status == CAIRN_OK; i++) {
        if (numbers[i] < below && cairn_dir_is_own(cairn_store_local_snapshot(path, local, run, numbers[i])) &&
            !cairn_store_holds_newer(path, NULL)) {
            status = remove_parts(path, freed, error);
        }
    }
    free(numbers);
    cairn_local_root_remove_if_empty(root);
    return status;
}
