/* Gives the files of a snapshot to another directory, and only reads the original.
 *
 * The user's own files get a hard link. Other files are copied: their owner could change them, and
 * would be charged for them. The run that owns the snapshot may prune it at any time, so all links
 * are made and all files opened before the first one is copied. */
#include "foundation/os/dir.h"
#include "foundation/os/file.h"
#include "protocols/snapshot/store/files.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#define BUFFER_BYTES      ((size_t)4 << 20)
#define SPARE_DESCRIPTORS 64

enum { LINKED = -1, NOT_OPEN = -2 };

typedef struct transfer {
    const char *from, *to;
    cairn_names files;
    int *sources; /* for each file: a descriptor, LINKED or NOT_OPEN */
    char *buffer;
} transfer;

static bool is_needed(const char *name)
{
    return cairn_rundir_match(name, RUNDIR_COMMIT, NULL) || cairn_rundir_match(name, RUNDIR_PART, NULL) ||
           cairn_rundir_match(name, RUNDIR_HOST_FILE, NULL) || cairn_rundir_match(name, RUNDIR_OLDER, NULL);
}

static cairn_status open_source(const transfer *t, size_t index, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    const int fd = open(cairn_path_join(path, t->from, t->files.names[index]), O_RDONLY | O_NONBLOCK | O_CLOEXEC);

    t->sources[index] = fd >= 0 ? fd : NOT_OPEN;
    return fd >= 0 ? CAIRN_OK : cairn_fail_errno(error, errno, path, "open");
}

/* Files for which no descriptor is left are opened when it is their turn. */
static cairn_status link_or_open(const transfer *t, rlim_t descriptors, cairn_error *error)
{
    char source[CAIRN_PATH_BYTES];
    char target[CAIRN_PATH_BYTES];
    cairn_status status = CAIRN_OK;
    rlim_t used = SPARE_DESCRIPTORS;
    struct stat file;

    for (size_t i = 0; i < t->files.count && status == CAIRN_OK; i++) {
        if (lstat(cairn_path_join(source, t->from, t->files.names[i]), &file) == 0 && S_ISREG(file.st_mode) &&
            file.st_uid == geteuid() && link(source, cairn_path_join(target, t->to, t->files.names[i])) == 0) {
            t->sources[i] = LINKED;
        } else if (used++ < descriptors) {
            status = open_source(t, i, error);
        }
    }
    return status;
}

/* Holes stay holes: host files have large ones. */
static cairn_status copy_data(const transfer *t, size_t index, int out, off_t size, cairn_error *error)
{
    char source[CAIRN_PATH_BYTES];
    char target[CAIRN_PATH_BYTES];
    const int in = t->sources[index];
    cairn_status status = CAIRN_OK;

    (void)cairn_path_join(source, t->from, t->files.names[index]);
    (void)cairn_path_join(target, t->to, t->files.names[index]);
    for (off_t at = 0; at < size && status == CAIRN_OK;) {
        const off_t data = lseek(in, at, SEEK_DATA);

        if (data < 0 && errno == ENXIO) {
            break;
        }
        at = data > at ? data : at;
        const off_t hole = lseek(in, at, SEEK_HOLE);
        const size_t left = (size_t)((hole > at ? hole : size) - at);
        const size_t bytes = left < BUFFER_BYTES ? left : BUFFER_BYTES;

        status = cairn_read_at(in, t->buffer, bytes, (uint64_t)at, source, error);
        status = status == CAIRN_OK ? cairn_write_at(out, t->buffer, bytes, (uint64_t)at, target, error) : status;
        at += (off_t)bytes;
    }
    return status == CAIRN_OK && (ftruncate(out, size) != 0 || fsync(out) != 0)
               ? cairn_fail_errno(error, errno, target, "write")
               : status;
}

static cairn_status copy_file(const transfer *t, size_t index, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    struct stat file;

    if (fstat(t->sources[index], &file) != 0 || !S_ISREG(file.st_mode)) {
        return cairn_fail(error, CAIRN_E_CORRUPT, "%s/%s: not a regular file", t->from, t->files.names[index]);
    }
    /* A process image or another private file stays private. */
    int out = open(cairn_path_join(path, t->to, t->files.names[index]), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC,
                   (file.st_mode & CAIRN_FILE_MODE) | 0600);
    const cairn_status status =
        out >= 0 ? copy_data(t, index, out, file.st_size, error) : cairn_fail_errno(error, errno, path, "create");

    cairn_close(&out);
    return status;
}

static cairn_status transfer_files(const transfer *t, bool *has_copied, cairn_error *error)
{
    struct rlimit limit = {0};
    const bool is_raised = getrlimit(RLIMIT_NOFILE, &limit) == 0 &&
                           setrlimit(RLIMIT_NOFILE, &(struct rlimit){limit.rlim_max, limit.rlim_max}) == 0;

    for (size_t i = 0; i < t->files.count; i++) {
        t->sources[i] = NOT_OPEN;
    }
    cairn_status status = link_or_open(t, is_raised ? limit.rlim_max : limit.rlim_cur, error);
    for (size_t i = 0; i < t->files.count; i++) {
        if (status == CAIRN_OK && t->sources[i] != LINKED) {
            *has_copied = true;
            status = t->sources[i] == NOT_OPEN ? open_source(t, i, error) : CAIRN_OK;
            status = status == CAIRN_OK ? copy_file(t, i, error) : status;
        }
        cairn_close(&t->sources[i]);
    }
    if (is_raised) {
        (void)setrlimit(RLIMIT_NOFILE, &limit);
    }
    return status;
}

cairn_status cairn_store_transfer(const char *from, const char *to, bool *has_copied, cairn_error *error)
{
    transfer t = {.from = from, .to = to};
    cairn_status status = cairn_dir_list(from, is_needed, &t.files, error);

    *has_copied = false;
    status = status == CAIRN_OK ? cairn_make_directories(to, error) : status;
    if (status == CAIRN_OK) {
        t.sources = calloc(t.files.count + 1, sizeof *t.sources);
        t.buffer = malloc(BUFFER_BYTES);
        status = t.sources != NULL && t.buffer != NULL ? transfer_files(&t, has_copied, error)
                                                       : cairn_fail(error, CAIRN_E_NOMEM, "%s: no memory", from);
    }
    free(t.sources);
    free(t.buffer);
    cairn_names_free(&t.files);
    return status == CAIRN_OK ? cairn_sync_directory(to, error) : status;
}
