#include "command/supervisor/output/file.h"

#include "foundation/base/array.h"
#include "foundation/base/checksum.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/notify.h"
#include "foundation/os/proc.h"
#include "foundation/rundir/requests/command_file.h"

#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define EXTENT_BYTES_MAX ((uint64_t)1 << 30) /* a longer one is damaged */
#define MOVED_BYTES_MAX  ((size_t)1 << 20)   /* that another writer may put before a text */

bool cairn_output_fd_is_file(int fd)
{
    struct stat about;

    return fstat(fd, &about) == 0 && S_ISREG(about.st_mode);
}

bool cairn_output_fd_is_pipe(int fd)
{
    struct stat about;

    return fstat(fd, &about) == 0 && (S_ISFIFO(about.st_mode) || S_ISSOCK(about.st_mode));
}

bool cairn_output_fd_appends(int fd)
{
    return (fcntl(fd, F_GETFL) & O_APPEND) != 0;
}

bool cairn_output_fds_are_one(int fd, int other)
{
    struct stat a;
    struct stat b;

    return fstat(fd, &a) == 0 && fstat(other, &b) == 0 && a.st_dev == b.st_dev && a.st_ino == b.st_ino;
}

uint64_t cairn_output_fd_size(int fd)
{
    struct stat about;

    return fstat(fd, &about) == 0 ? (uint64_t)about.st_size : 0;
}

uint64_t cairn_output_fd_offset(int fd)
{
    if (cairn_output_fd_appends(fd)) {
        return cairn_output_fd_size(fd);
    }
    const off_t offset = lseek(fd, 0, SEEK_CUR);

    return offset > 0 ? (uint64_t)offset : 0;
}

bool cairn_output_fd_flush(int fd)
{
    const int copy = fcntl(fd, F_DUPFD_CLOEXEC, 0);

    return copy >= 0 && close(copy) == 0;
}

/* The shell has made the file's name, and has not synced it. Its directory may not be readable. */
cairn_status cairn_output_fd_sync(int fd, const char *name, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];

    if (!cairn_output_fd_is_file(fd)) {
        return CAIRN_OK;
    }
    const int failure = cairn_sync_descriptor(fd);

    if (failure == 0 && cairn_proc_fd_path(fd, path) && path[0] == '/') {
        (void)cairn_sync_directory(cairn_path_parent(path, path), NULL);
    }
    return failure == 0 ? CAIRN_OK : cairn_fail_errno(error, failure, name, "sync");
}

int cairn_output_fd_reopen(int fd)
{
    char path[CAIRN_PATH_BYTES];
    const int reopened = open(cairn_proc_path(path, getpid(), "fd/%d", fd), O_RDWR | O_CLOEXEC);

    return reopened >= 0 ? reopened : open(path, O_RDONLY | O_CLOEXEC);
}

/* ---------------------------------------------------------------- extents */

/* JSON has no room for the highest bit. */
cairn_output_extent cairn_output_extent_of(uint64_t offset, const void *text, size_t bytes)
{
    return (cairn_output_extent){offset, bytes, cairn_digest_of(text, bytes).low >> 1};
}

bool cairn_output_extent_is_in(const cairn_output_extent *extent, int fd)
{
    const size_t bytes = (size_t)extent->bytes;
    char *const text = extent->bytes <= EXTENT_BYTES_MAX ? malloc(bytes + 1) : NULL;
    const bool is_in = text != NULL && cairn_pread_all(fd, text, bytes, extent->offset) == (ssize_t)bytes &&
                       cairn_output_extent_of(0, text, bytes).hash == extent->hash;

    free(text);
    return is_in;
}

/* The position tells that, unless another process shares it too. */
uint64_t cairn_output_fd_find(int fd, const void *text, size_t bytes, uint64_t before, int *file)
{
    const uint64_t offset = (uint64_t)lseek(fd, 0, SEEK_CUR) - bytes;

    if (offset == before) {
        return before;
    }
    const cairn_output_extent extent = cairn_output_extent_of(offset, text, bytes);

    *file = cairn_output_fd_reopen(fd);
    if (cairn_output_extent_is_in(&extent, *file)) {
        return offset;
    }
    const size_t capacity = MOVED_BYTES_MAX + bytes;
    char *const data = malloc(capacity);
    const ssize_t got = data != NULL ? cairn_pread_all(*file, data, capacity, before) : 0;
    const char *const found = got > 0 ? memmem(data, (size_t)got, text, bytes) : NULL;
    const uint64_t distance = found != NULL ? (uint64_t)(found - data) : 0;

    free(data);
    return before + distance;
}

/* ---------------------------------------------------------------- the record */

typedef struct stored_file {
    char *path, *workdir;
    uint64_t offset, bytes, hash;
    uint64_t pipe, lost_reader;
} stored_file;

#define MEMBER(type, field) CAIRN_MEMBER(stored_file, type, field)

static const cairn_member members[] = {MEMBER(TEXT, path),         MEMBER(TEXT, workdir), MEMBER(NUMBER, offset),
                                       MEMBER(NUMBER, bytes),      MEMBER(NUMBER, hash),  MEMBER(NUMBER, pipe),
                                       MEMBER(NUMBER, lost_reader)};
static const cairn_command_layout layout = {.format = 1, .members = members, .count = CAIRN_COUNT_OF(members)};

static void find_workdir(char workdir[static CAIRN_PATH_BYTES])
{
    if (getcwd(workdir, CAIRN_PATH_BYTES) == NULL) {
        (void)cairn_path_format(workdir, NULL, "/");
    }
}

char *cairn_output_file_name(int fd, char path[static CAIRN_PATH_BYTES])
{
    char workdir[CAIRN_PATH_BYTES];

    find_workdir(workdir);
    if (!cairn_proc_fd_path(fd, path)) {
        path[0] = '\0';
    }
    const size_t length = strlen(workdir);

    return strncmp(path, workdir, length) == 0 && path[length] == '/' ? path + length + 1 : path;
}

void cairn_output_file_recall(const char *record_path, cairn_output_file_record *record)
{
    char workdir[CAIRN_PATH_BYTES];
    stored_file stored = {0};
    cairn_error error;
    const cairn_status status = cairn_command_file_read(record_path, &layout, &stored, &error);

    if (status == CAIRN_E_ACCESS) {
        cairn_notify(CAIRN_WARNING, "%s, so it is not known which file has the earlier output", error.text);
    }
    *record = (cairn_output_file_record){.pipe = stored.pipe, .has_lost_reader = stored.lost_reader != 0};
    if (status == CAIRN_OK && stored.path != NULL) {
        find_workdir(workdir);
        (void)cairn_path_format(record->path, NULL, "%s", stored.path);
        record->is_of_other_place =
            stored.path[0] == '/' && (stored.workdir == NULL || strcmp(stored.workdir, workdir) != 0);
        record->first = (cairn_output_extent){stored.offset, stored.bytes, stored.hash};
    }
    cairn_command_file_free(&layout, &stored);
}

bool cairn_output_file_is_recorded(const cairn_output_file_record *record, int fd)
{
    char path[CAIRN_PATH_BYTES];

    return record->path[0] != '\0' && strcmp(record->path, cairn_output_file_name(fd, path)) == 0;
}

void cairn_output_file_remember(const char *record_path, int fd, cairn_output_extent first)
{
    char path[CAIRN_PATH_BYTES];
    char workdir[CAIRN_PATH_BYTES];
    const stored_file stored = {.path = cairn_output_file_name(fd, path),
                                .workdir = workdir,
                                .offset = first.offset,
                                .bytes = first.bytes,
                                .hash = first.hash};

    find_workdir(workdir);
    (void)cairn_command_file_write(record_path, &layout, &stored, NULL);
}

/* `member` points into `stored`, which is all zeros. A record that cannot be read stays as it is. */
static void change_member(const char *record_path, stored_file *stored, uint64_t *member, uint64_t value)
{
    cairn_error ignored;
    const cairn_status status = cairn_command_file_read(record_path, &layout, stored, &ignored);

    if ((status == CAIRN_OK || status == CAIRN_E_NOT_FOUND) && *member != value) {
        *member = value;
        (void)cairn_command_file_write(record_path, &layout, stored, NULL);
    }
    cairn_command_file_free(&layout, stored);
}

void cairn_output_file_note_pipe(const char *record_path, uint64_t pipe)
{
    stored_file stored = {0};

    change_member(record_path, &stored, &stored.pipe, pipe);
}

void cairn_output_file_note_reader(const char *record_path, bool is_lost)
{
    stored_file stored = {0};

    change_member(record_path, &stored, &stored.lost_reader, is_lost);
}
