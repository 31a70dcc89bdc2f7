/* Which files are temporary, which of them a rank has used, and which nodes the job has made. */
#include "foundation/base/array.h"
#include "foundation/base/text.h"
#include "foundation/os/dir.h"
#include "foundation/os/file.h"
#include "foundation/os/path.h"
#include "transparent/journal/state.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <unistd.h>

#define OWNED "made-"

void jn_temporary_open(cairn_journal *journal)
{
    const jn_files *files = &journal->disk.files;
    jn_temporary *temporary = &journal->temporary;
    const char *variable = getenv("TMPDIR");
    char *work = temporary->work;
    uint32_t flags = 0;

    if (getcwd(work, sizeof temporary->work) == NULL || strcmp(work, "/") == 0 || strcmp(work, "/tmp") == 0 ||
        strcmp(work, "/var/tmp") == 0) {
        work[0] = '\0';
    }
    if (variable == NULL || realpath(variable, temporary->variable) == NULL) {
        temporary->variable[0] = '\0';
    }
    jn_use_present_path(journal, work);
    jn_use_present_path(journal, temporary->variable);
    temporary->is_directory_local = files->classify(files->context, journal->directory, &flags) == 0 && flags == 0;
    jn_scratch_open(journal);
}

/* Output does not become temporary because the working directory is. */
static bool has_temporary_name(const jn_temporary *temporary, const char *path)
{
    const bool is_in_variable = temporary->variable[0] != '\0' && cairn_path_is_within(path, temporary->variable);

    if (temporary->work[0] != '\0' && cairn_path_is_within(path, temporary->work)) {
        return strstr(path + strlen(temporary->work), "/tmp/") != NULL ||
               (is_in_variable && !cairn_path_is_within(temporary->work, temporary->variable));
    }
    return is_in_variable || strstr(path, "/tmp/") != NULL || cairn_path_is_within(path, "/dev/shm");
}

/* A run whose DIR is on a local disk stays on its host, where only cleaning loses files. */
static bool is_temporary(const cairn_journal *journal, const char *path, bool *is_private)
{
    uint64_t device;

    if (strlen(path) >= CAIRN_PATH_BYTES ||
        (journal->temporary.is_directory_local && !has_temporary_name(&journal->temporary, path))) {
        return false;
    }
    const bool is_local = jn_kind_above(&journal->disk, path, &device) == CAIRN_FS_LOCAL;

    *is_private = is_local && device != journal->disk.shared_device;
    return is_local;
}

bool jn_is_temporary(const cairn_journal *journal, const char *path)
{
    return is_temporary(journal, path, &(bool){false});
}

static uint64_t digest_of(const cairn_journal *journal, const char *path)
{
    return journal->disk.files.digest(path, strlen(path));
}

bool jn_track(cairn_journal *journal, const char *path, jn_usage usage)
{
    jn_temporary *temporary = &journal->temporary;
    jn_tracked item = {.usage = usage};

    if (path == NULL || !journal->options.saves_temporary) {
        return false;
    }
    for (size_t i = temporary->by_path.count; i < temporary->count; i++) { /* after jn_track_compact */
        if (!jn_table_set(&temporary->by_path, digest_of(journal, temporary->items[i].path), 0, (uint32_t)i + 1)) {
            temporary->is_incomplete = true;
        }
    }
    const uint32_t known = jn_table_get(&temporary->by_path, digest_of(journal, path), 0);

    if (known != 0) {
        temporary->items[known - 1].usage |= usage;
        return true;
    }
    if (!is_temporary(journal, path, &item.is_private)) {
        return false;
    }
    if (temporary->scratch.is_on) {
        jn_scratch_announce(journal, path);
    }
    item.path = jn_copy(path);
    if (item.path == NULL || !CAIRN_RESERVE(temporary->items, temporary->capacity, temporary->count + 1) ||
        !jn_table_set(&temporary->by_path, digest_of(journal, path), 0, (uint32_t)temporary->count + 1)) {
        temporary->is_incomplete = true;
        free(item.path);
    } else {
        temporary->items[temporary->count++] = item;
    }
    return true;
}

void jn_track_compact(jn_temporary *temporary, bool drops_all)
{
    size_t left = 0;

    for (size_t i = 0; i < temporary->count; i++) {
        if (drops_all) {
            free(temporary->items[i].path);
        } else if (temporary->items[i].path != NULL) {
            temporary->items[left++] = temporary->items[i];
        }
    }
    temporary->count = left;
    free(temporary->by_path.cells);
    temporary->by_path = (jn_table){0};
}

/* A handle has the generation of the inode. Returns 0 if the file system gives none. */
static uint64_t digest_of_handle(const cairn_journal *journal, const char *path)
{
    union {
        struct file_handle head;
        char space[sizeof(struct file_handle) + MAX_HANDLE_SZ];
    } handle = {.head = {.handle_bytes = MAX_HANDLE_SZ}};
    int mount;

    return name_to_handle_at(AT_FDCWD, path, &handle.head, &mount, 0) == 0
               ? journal->disk.files.digest(handle.space, sizeof handle.head + handle.head.handle_bytes)
               : 0;
}

int jn_identify(const cairn_journal *journal, const char *path, struct statx *about, uint64_t *key)
{
    if (statx(AT_FDCWD, path, AT_SYMLINK_NOFOLLOW, STATX_BASIC_STATS | STATX_BTIME, about) != 0) {
        return errno;
    }
    /* Older forms of XFS and ext4 reuse inodes, and have no times of birth. */
    const bool has_birth = (about->stx_mask & STATX_BTIME) != 0;
    const uint64_t words[] = {about->stx_ino, has_birth ? (uint64_t)about->stx_btime.tv_sec : cairn_place_host(),
                              has_birth ? about->stx_btime.tv_nsec
                                        : digest_of_handle(journal, path) ^ about->stx_dev_minor};

    *key = journal->disk.files.digest(words, sizeof words);
    return 0;
}

/* The list is not synced. A node that it lacks is taken for foreign, which is safe. */
void jn_own(cairn_journal *journal, const char *path)
{
    char list[CAIRN_PATH_BYTES];
    struct statx about;
    uint64_t key;

    if (journal->temporary.scratch.is_on) {
        jn_scratch_own(journal, path);
        return;
    }
    if (jn_identify(journal, path, &about, &key) != 0 ||
        cairn_path_format(list, NULL, "%s/" OWNED "%" PRIu32, journal->directory, journal->options.rank) != CAIRN_OK) {
        return;
    }
    int fd = jn_open(list, O_WRONLY | O_CREAT);
    const off_t end = fd < 0 ? -1 : lseek(fd, 0, SEEK_END);

    if (end >= 0) {
        (void)!pwrite(fd, &key, sizeof key, end - (end % (off_t)sizeof key));
    }
    cairn_close(&fd);
}

void jn_read_owned(const cairn_journal *journal, jn_table *keys)
{
    char path[CAIRN_PATH_BYTES];

    CAIRN_DIR_EACH(entry, journal->directory) {
        char *data = NULL;
        size_t bytes = 0;
        uint64_t key;

        if (cairn_starts_with(entry.name, OWNED) &&
            cairn_file_read(cairn_path_join(path, journal->directory, entry.name), SIZE_MAX, &data, &bytes, NULL) ==
                CAIRN_OK) {
            for (size_t at = 0; at + sizeof key <= bytes; at += sizeof key) {
                memcpy(&key, data + at, sizeof key);
                (void)jn_table_set(keys, key, 0, 1);
            }
            free(data);
        }
    }
}
