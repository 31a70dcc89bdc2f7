/* The real disk: files in one folder, locked by the file "lock" in it (os/lock.h). Open files are
 * kept; the table of them has a mutex, since two threads may call.
 *
 * A process that was taken for dead must change nothing, and report nothing as durable. So a taker
 * replaces the files with copies, every change of a name passes through the lock's stage, and the
 * lock is verified after each open and each sync. BeeGFS moves no open file to another directory,
 * so a file is closed before its name changes, and opened again when it is needed.
 *
 * What is persisted goes past the page cache (O_DIRECT), from an aligned buffer, where the file
 * system allows it. Writing a page back takes as long as a third of a put. One system call writes
 * and syncs (RWF_DSYNC), and a disk that can write through its cache needs no flush for it. Reading
 * uses the cache: the kernel throws away what it has of the bytes that are written. */
#include "protocols/paxos/log/disk.h"

#include "foundation/base/array.h"
#include "foundation/base/text.h"
#include "foundation/os/dir.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/lock.h"
#include "foundation/os/path.h"
#include "foundation/rundir/config.h"

#include <errno.h>
#include <fcntl.h>
#include <math.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <unistd.h>

#define NAME_BYTES  64
#define ZERO_BYTES  ((size_t)1 << 20)
#define LOCK_NAME   "lock"
#define IMAGE_NAME  "image"      /* begins the names of files that are never written in place */
#define MAKING_NAME "making.tmp" /* a file before it is whole; one at a time is made */

#define NOT_OPEN     (-1)
#define REFUSED      (-2)
#define DIRECT_ALIGN ((size_t)4096)    /* of memory                                                           */
#define DIRECT_UNIT  ((size_t)512)     /* of offset and length; a disk that wants more refuses, and is believed */
#define DIRECT_MOST  ((size_t)4 << 20) /* what is longer is rare */

typedef struct kept {
    char name[NAME_BYTES];
    int fd;
    int direct; /* the same file, opened with O_DIRECT; NOT_OPEN; or REFUSED, by the file system */
} kept;

typedef struct posix_disk {
    char folder[CAIRN_PATH_BYTES];
    cairn_lock *lock;
    pthread_mutex_t mutex; /* guards what follows */
    kept *files;
    size_t count, room;
    void *buffer; /* [DIRECT_MOST], persist's; NULL before the first */
} posix_disk;

/* A name from outside the log must not lead out of the folder, nor to the files of the disk itself. */
static cairn_status path_of(const posix_disk *disk, char path[CAIRN_PATH_BYTES], const char *name, cairn_error *error)
{
    size_t length = strlen(name);
    size_t folder_bytes = strlen(disk->folder);

    if (length == 0 || length >= NAME_BYTES || name[0] == '.' || strchr(name, '/') != NULL ||
        cairn_starts_with(name, LOCK_NAME) || strcmp(name, MAKING_NAME) == 0) {
        return cairn_fail(error, CAIRN_E_INVALID, "%s: \"%.80s\": not a name for a file here", disk->folder, name);
    }
    if (folder_bytes + 1 + length >= CAIRN_PATH_BYTES) {
        return cairn_fail(error, CAIRN_E_INVALID, "%.100s: path too long", disk->folder);
    }
    /* Each put comes here twice, with cold caches: snprintf would take some microseconds. */
    memcpy(path, disk->folder, folder_bytes);
    path[folder_bytes] = '/';
    memcpy(path + folder_bytes + 1, name, length + 1);
    return CAIRN_OK;
}

static bool keep(posix_disk *disk, const char *name, int fd)
{
    if (!CAIRN_RESERVE(disk->files, disk->room, disk->count + 1)) {
        return false;
    }
    (void)snprintf(disk->files[disk->count].name, NAME_BYTES, "%s", name);
    disk->files[disk->count].direct = NOT_OPEN;
    disk->files[disk->count++].fd = fd;
    return true;
}

static kept *find(posix_disk *disk, const char *name)
{
    for (size_t i = 0; i < disk->count; i++) {
        if (strcmp(disk->files[i].name, name) == 0) {
            return &disk->files[i];
        }
    }
    return NULL;
}

static void close_kept(const kept *file)
{
    (void)close(file->fd);
    if (file->direct >= 0) {
        (void)close(file->direct);
    }
}

static void forget(posix_disk *disk, const char *name)
{
    (void)pthread_mutex_lock(&disk->mutex);
    kept *file = find(disk, name);

    if (file != NULL) {
        close_kept(file);
        *file = disk->files[--disk->count];
    }
    (void)pthread_mutex_unlock(&disk->mutex);
}

static cairn_status conclude(const posix_disk *disk, cairn_status status, cairn_error *error)
{
    return cairn_lock_conclude(disk->lock, status, error);
}

static cairn_status sync_file(const posix_disk *disk, int fd, const char *path, cairn_error *error)
{
    return conclude(disk, fdatasync(fd) == 0 ? CAIRN_OK : cairn_fail_errno(error, errno, path, "sync"), error);
}

/* After a failed write-back the kernel calls the pages clean, and a later reader would see what is not on the disk. So
 * what a process finds at its first opening is made durable, and then read from the disk itself. */
static int open_fresh(const posix_disk *disk, const char *path, cairn_error *error)
{
    int fd = open(path, O_RDWR | O_CLOEXEC | O_NOFOLLOW);

    if (fd < 0) {
        (void)cairn_fail_errno(error, errno, path, "open");
    } else if (sync_file(disk, fd, path, error) != CAIRN_OK) {
        (void)close(fd);
        fd = -1;
    } else {
        (void)posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED);
    }
    return fd;
}

/* The open file and its path, for errors. */
static cairn_status open_file(posix_disk *disk, const char *name, int *fd, char path[CAIRN_PATH_BYTES],
                              cairn_error *error)
{
    cairn_error why = {CAIRN_OK, ""};
    cairn_status status = path_of(disk, path, name, error);
    kept *file;

    if (status != CAIRN_OK) {
        return status;
    }
    (void)pthread_mutex_lock(&disk->mutex);
    file = find(disk, name);
    *fd = file != NULL ? file->fd : open_fresh(disk, path, &why);
    if (*fd >= 0 && file == NULL && !keep(disk, name, *fd)) {
        (void)close(*fd);
        (void)cairn_fail(&why, CAIRN_E_NOMEM, "%s: no memory to open it", path);
    }
    (void)pthread_mutex_unlock(&disk->mutex);
    if (why.status != CAIRN_OK && error != NULL) {
        *error = why;
    }
    return why.status;
}

static cairn_status posix_list(void *context, void (*each)(void *argument, const char *name, uint64_t bytes),
                               void *argument, cairn_error *error)
{
    const posix_disk *disk = context;
    cairn_dir dir = cairn_dir_open(disk->folder);

    while (dir.error == 0 && cairn_dir_next(&dir)) {
        char path[CAIRN_PATH_BYTES];
        struct stat found;

        if (path_of(disk, path, dir.name, NULL) != CAIRN_OK) {
            continue;
        }
        if (fstatat(dir.fd, dir.name, &found, AT_SYMLINK_NOFOLLOW) != 0) {
            dir.error = errno == ENOENT ? 0 : errno; /* ENOENT: an image that was just renamed */
        } else if (S_ISREG(found.st_mode)) {
            each(argument, dir.name, (uint64_t)found.st_size);
        }
    }
    cairn_dir_close(&dir);
    return dir.error == 0 || dir.error == ENOENT
               ? CAIRN_OK
               : cairn_fail_errno(error, dir.error, disk->folder, "read the directory");
}

/* Past the page cache, which would copy them now and have to drop them at each later write.
 * false: the file system does not take them so, or has failed. */
static bool write_zeros_direct(const char *making, uint64_t bytes)
{
    int fd = bytes % ZERO_BYTES == 0 ? open(making, O_WRONLY | O_DIRECT | O_CLOEXEC | O_NOFOLLOW) : -1;
    void *zeros = fd < 0 ? MAP_FAILED : mmap(NULL, ZERO_BYTES, PROT_READ, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    bool good = zeros != MAP_FAILED;

    for (uint64_t at = 0; good && at < bytes; at += ZERO_BYTES) {
        good = pwrite(fd, zeros, ZERO_BYTES, (off_t)at) == (ssize_t)ZERO_BYTES;
    }
    if (zeros != MAP_FAILED) {
        (void)munmap(zeros, ZERO_BYTES);
    }
    if (fd >= 0) {
        (void)close(fd);
    }
    return good;
}

static cairn_status write_zeros(int fd, uint64_t bytes, const char *path, cairn_error *error)
{
    char *zeros = calloc(1, ZERO_BYTES);
    cairn_status status = CAIRN_OK;

    if (zeros == NULL) {
        return cairn_fail(error, CAIRN_E_NOMEM, "%s: no memory to make it", path);
    }
    for (uint64_t at = 0; at < bytes && status == CAIRN_OK; at += ZERO_BYTES) {
        size_t piece = bytes - at < ZERO_BYTES ? (size_t)(bytes - at) : ZERO_BYTES;

        status = cairn_write_at(fd, zeros, piece, at, path, error);
    }
    free(zeros);
    return status;
}

/* Zeros are written: blocks that are only reserved would make the first sync of each of them write to the file system's
 * journal. Errors name the file that was asked for, not the name it has until it is whole. */
static cairn_status posix_create(void *context, const char *name, uint64_t bytes, cairn_error *error)
{
    posix_disk *disk = context;
    char path[CAIRN_PATH_BYTES];
    char making[CAIRN_PATH_BYTES];
    cairn_status status = path_of(disk, path, name, error);
    int fd;

    status = status == CAIRN_OK ? cairn_lock_stage(disk->lock, MAKING_NAME, making, error) : status;
    if (status != CAIRN_OK) {
        return status;
    }
    fd = open(making, O_RDWR | O_CREAT | O_TRUNC | O_CLOEXEC | O_NOFOLLOW, CAIRN_FILE_MODE);
    if (fd < 0) {
        return cairn_fail_errno(error, errno, path, "create");
    }
    (void)posix_fallocate(fd, 0, (off_t)bytes); /* in one piece if possible; a full disk is told by the writing */
    status = write_zeros_direct(making, bytes) ? CAIRN_OK : write_zeros(fd, bytes, path, error);
    if (status == CAIRN_OK && fsync(fd) != 0) {
        status = cairn_fail_errno(error, errno, path, "sync");
    }
    if (close(fd) != 0 && status == CAIRN_OK) {
        status = cairn_fail_errno(error, errno, path, "close");
    }
    if (status == CAIRN_OK && rename(making, path) != 0) {
        status = cairn_fail_errno(error, errno, path, "rename into place");
    }
    if (status != CAIRN_OK) {
        (void)unlink(making);
        return conclude(disk, status, error);
    }
    forget(disk, name);
    return cairn_sync_directory(disk->folder, error);
}

static cairn_status posix_read(void *context, const char *name, uint64_t offset, void *data, size_t bytes,
                               cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    int fd = -1;
    cairn_status status = open_file(context, name, &fd, path, error);

    return status == CAIRN_OK ? cairn_read_at(fd, data, bytes, offset, path, error) : status;
}

static cairn_status posix_write(void *context, const char *name, uint64_t offset, const void *data, size_t bytes,
                                cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    int fd = -1;
    cairn_status status = open_file(context, name, &fd, path, error);

    return status == CAIRN_OK ? cairn_write_at(fd, data, bytes, offset, path, error) : status;
}

static cairn_status posix_sync(void *context, const char *name, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    int fd = -1;
    cairn_status status = open_file(context, name, &fd, path, error);

    return status == CAIRN_OK ? sync_file(context, fd, path, error) : status;
}

/* The file for direct writing, or -1. It is open already for reading. */
static int open_direct(posix_disk *disk, const char *name, const char *path)
{
    int fd = -1;
    kept *file;

    (void)pthread_mutex_lock(&disk->mutex);
    file = find(disk, name);
    if (file != NULL && file->direct == NOT_OPEN) {
        fd = open(path, O_WRONLY | O_DIRECT | O_CLOEXEC | O_NOFOLLOW);
        if (fd >= 0 && cairn_lock_verify(disk->lock, NULL) != CAIRN_OK) {
            cairn_close(&fd); /* it may be a taker's copy */
        }
        file->direct = fd >= 0 ? fd : REFUSED;
    }
    fd = file != NULL && file->direct >= 0 ? file->direct : -1;
    (void)pthread_mutex_unlock(&disk->mutex);
    return fd;
}

static void refuse_direct(posix_disk *disk, const char *name)
{
    kept *file;

    (void)pthread_mutex_lock(&disk->mutex);
    file = find(disk, name);
    if (file != NULL) {
        (void)close(file->direct);
        file->direct = REFUSED;
    }
    (void)pthread_mutex_unlock(&disk->mutex);
}

/* 0: the bytes are durable. Else an errno; ENOTSUP: they are to go through the page cache. */
static int persist_direct(posix_disk *disk, const char *name, const char *path, uint64_t offset, const void *data,
                          size_t bytes)
{
    ssize_t written;
    int fd;

    if (bytes > DIRECT_MOST || bytes % DIRECT_UNIT != 0 || offset % DIRECT_UNIT != 0) {
        return ENOTSUP;
    }
    if (disk->buffer == NULL && posix_memalign(&disk->buffer, DIRECT_ALIGN, DIRECT_MOST) != 0) {
        disk->buffer = NULL;
        return ENOTSUP;
    }
    fd = open_direct(disk, name, path);
    if (fd < 0) {
        return ENOTSUP;
    }
    memcpy(disk->buffer, data, bytes);
    written = TEMP_FAILURE_RETRY(pwritev2(fd, &(struct iovec){disk->buffer, bytes}, 1, (off_t)offset, RWF_DSYNC));
    if (written >= 0) { /* the other way says why a write is short */
        return written == (ssize_t)bytes ? 0 : ENOTSUP;
    }
    if (errno == EINVAL || errno == ENOSYS || errno == ENOTSUP) {
        refuse_direct(disk, name);
        return ENOTSUP;
    }
    return errno;
}

static cairn_status posix_persist(void *context, const char *name, uint64_t offset, const void *data, size_t bytes,
                                  cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    int fd = -1;
    cairn_status status = open_file(context, name, &fd, path, error);
    int failed;

    if (status != CAIRN_OK) {
        return status;
    }
    failed = persist_direct(context, name, path, offset, data, bytes);
    if (failed != ENOTSUP) {
        return conclude(context, failed == 0 ? CAIRN_OK : cairn_fail_errno(error, failed, path, "write"), error);
    }
    status = cairn_write_at(fd, data, bytes, offset, path, error);
    return status == CAIRN_OK ? sync_file(context, fd, path, error) : conclude(context, status, error);
}

/* Moves a file into the lock's stage, and gives its path there. On BeeGFS, a reader or a lost host
 * may have the file open. It then stays where it is, and the lock has only been verified. */
static cairn_status stage_file(posix_disk *disk, const char *name, const char *path,
                               char staged[static CAIRN_PATH_BYTES], const char *purpose, cairn_error *error)
{
    const cairn_status status = cairn_lock_stage(disk->lock, name, staged, error);

    if (status != CAIRN_OK) {
        return status;
    }
    forget(disk, name);
    if (rename(path, staged) == 0) {
        return CAIRN_OK;
    }
    const int failure = errno;
    const bool is_open = failure == EBUSY || failure == EXDEV; /* the latter with sysRenameEbusyAsXdev */

    (void)cairn_path_format(staged, NULL, "%s", path);
    return conclude(disk, is_open ? CAIRN_OK : cairn_fail_errno(error, failure, path, purpose), error);
}

static cairn_status posix_rename(void *context, const char *from, const char *to, cairn_error *error)
{
    posix_disk *disk = context;
    char old[CAIRN_PATH_BYTES];
    char new[CAIRN_PATH_BYTES];
    char staged[CAIRN_PATH_BYTES];
    cairn_status status = path_of(disk, old, from, error);

    if (status == CAIRN_OK) {
        status = path_of(disk, new, to, error);
    }
    if (status == CAIRN_OK) {
        status = stage_file(disk, from, old, staged, "rename", error);
    }
    if (status != CAIRN_OK) {
        return status;
    }
    if (rename(staged, new) != 0) {
        status = cairn_fail_errno(error, errno, old, "rename");
        (void)rename(staged, old);
        return conclude(disk, status, error);
    }
    forget(disk, to);
    return cairn_sync_directory(disk->folder, error);
}

static cairn_status posix_remove(void *context, const char *name, cairn_error *error)
{
    posix_disk *disk = context;
    char path[CAIRN_PATH_BYTES];
    char staged[CAIRN_PATH_BYTES];
    cairn_status status = path_of(disk, path, name, error);

    if (status == CAIRN_OK) {
        status = stage_file(disk, name, path, staged, "remove", error);
    }
    if (status != CAIRN_OK) {
        return status;
    }
    if (unlink(staged) != 0) {
        return conclude(disk, cairn_fail_errno(error, errno, path, "remove"), error);
    }
    return cairn_sync_directory(disk->folder, error);
}

cairn_status cairn_disk_replace(const cairn_disk *disk, const char *name, const void *data, size_t bytes,
                                cairn_error *error)
{
    const posix_disk *real = disk->context;
    char path[CAIRN_PATH_BYTES];
    const cairn_status status = path_of(real, path, name, error);

    return status == CAIRN_OK ? cairn_lock_replace_file(real->lock, path, data, bytes, error) : status;
}

cairn_status cairn_disk_verify(const cairn_disk *disk, cairn_error *error)
{
    return conclude(disk->context, CAIRN_OK, error);
}

static bool is_temporary(const char *name)
{
    return strstr(name, ".tmp") != NULL;
}

/* A finished image is never written again. */
static bool may_be_open(const char *name)
{
    return name[0] != '.' && !cairn_starts_with(name, LOCK_NAME) &&
           (!cairn_starts_with(name, IMAGE_NAME) || is_temporary(name));
}

static cairn_status detach_files(cairn_lock *lock, void *context, cairn_error *error)
{
    const posix_disk *disk = context;
    cairn_names files;
    cairn_status status = cairn_dir_list(disk->folder, may_be_open, &files, error);

    for (size_t i = 0; status == CAIRN_OK && i < files.count; i++) {
        char path[CAIRN_PATH_BYTES];

        (void)cairn_path_join(path, disk->folder, files.names[i]);
        if (is_temporary(files.names[i])) {
            (void)unlink(path);
        } else {
            status = cairn_lock_detach_file(lock, path, error);
        }
    }
    cairn_names_free(&files);
    return status == CAIRN_OK ? cairn_sync_directory(disk->folder, error) : status;
}

#define RENEW_SECONDS 1.8 /* just within half the timeout, since a run has several logs */

/* A script may have any number of steps, so the lease of an idle one rests. Only a successor of this
 * rank contends for it, and fences it. */
static cairn_status take_lock(posix_disk *disk, cairn_error *error)
{
    const cairn_lock_options options = {.timeout = CAIRN_LOCK_LOG_TIMEOUT,
                                        .period = cairn_config_is_set(CONFIG_STEP) ? (double)INFINITY : RENEW_SECONDS,
                                        .fence = detach_files,
                                        .context = disk};
    char path[CAIRN_PATH_BYTES];
    cairn_error why;
    const cairn_status status =
        cairn_lock_take_with(&disk->lock, cairn_path_join(path, disk->folder, LOCK_NAME), &options, &why);

    if (status != CAIRN_OK) {
        return cairn_fail(error, status == CAIRN_E_AGAIN ? CAIRN_E_BUSY : status, "%s", why.text);
    }
    (void)unlink(cairn_path_join(path, disk->folder, MAKING_NAME)); /* left by a crash of an earlier release */
    return CAIRN_OK;
}

cairn_status cairn_disk_open(cairn_disk *disk, const char *folder, cairn_error *error)
{
    posix_disk *real = NULL;
    cairn_status status = cairn_make_directories(folder, error);

    *disk = (cairn_disk){0};
    if (status != CAIRN_OK) {
        return status;
    }
    real = calloc(1, sizeof *real);
    if (real == NULL) {
        return cairn_fail(error, CAIRN_E_NOMEM, "%s: no memory to open it", folder);
    }
    (void)snprintf(real->folder, sizeof real->folder, "%s", folder); /* it fits: the folder was made */
    status = take_lock(real, error);
    if (status != CAIRN_OK) {
        free(real);
        return status;
    }
    (void)pthread_mutex_init(&real->mutex, NULL);
    *disk = (cairn_disk){.context = real,
                         .list = posix_list,
                         .create = posix_create,
                         .read = posix_read,
                         .write = posix_write,
                         .sync = posix_sync,
                         .persist = posix_persist,
                         .rename = posix_rename,
                         .remove = posix_remove};
    return CAIRN_OK;
}

void cairn_disk_close(cairn_disk *disk)
{
    posix_disk *real = disk->context;

    if (real == NULL) {
        return;
    }
    for (size_t i = 0; i < real->count; i++) {
        close_kept(&real->files[i]);
    }
    cairn_lock_release(real->lock);
    (void)pthread_mutex_destroy(&real->mutex);
    free(real->files);
    free(real->buffer);
    free(real);
    *disk = (cairn_disk){0};
}
