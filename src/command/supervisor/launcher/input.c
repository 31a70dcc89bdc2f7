#include "command/supervisor/launcher/input.h"

#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/proc.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/spool.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static bool copy_all(int from, int to)
{
    char data[65536];
    ssize_t bytes;

    while ((bytes = cairn_read_all(from, data, sizeof data)) > 0 && cairn_write_all(to, data, (size_t)bytes)) {
    }
    return bytes == 0;
}

void cairn_job_input_digest(const cairn_job_input *input, char digest[static CAIRN_DIGEST_TEXT_BYTES])
{
    cairn_digest found = cairn_digest_of("", 0);

    digest[0] = '\0';
    if (input->is_unknown) {
        return;
    }
    if (input->digest[0] != '\0') {
        memcpy(digest, input->digest, sizeof input->digest);
    } else if (input->file < 0 ||
               cairn_digest_fd(input->file, (uint64_t)input->offset, &found, NULL, "", NULL) == CAIRN_OK) {
        cairn_digest_print(found, digest);
    }
}

int cairn_job_input_open(const cairn_job_input *input)
{
    char path[40];

    if (input->file < 0) {
        return input->stream != NULL ? cairn_input_stream_open(input->stream) : -1;
    }
    /* Unlike dup, this gives a file position of its own. */
    (void)snprintf(path, sizeof path, "/proc/self/fd/%d", input->file);
    const int file = open(path, O_RDONLY | O_CLOEXEC);
    if (file >= 0) {
        (void)lseek(file, input->offset, SEEK_SET);
    }
    return file;
}

/* Finds a path under which other processes can open the file. */
static bool find_path(int fd, const struct stat *file, char path[CAIRN_PATH_BYTES])
{
    struct stat named;

    return cairn_proc_fd_path(fd, path) && stat(path, &named) == 0 && named.st_dev == file->st_dev &&
           named.st_ino == file->st_ino;
}

/* Returns false with errno set. */
static bool write_copy(const cairn_job_input *input, const char *path, bool is_durable, struct stat *copy)
{
    int from = cairn_job_input_open(input);
    const int to = from < 0 ? -1 : open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    const bool is_written = to >= 0 && copy_all(from, to) && (!is_durable || fsync(to) == 0) && fstat(to, copy) == 0;

    cairn_close(&from);
    return to >= 0 && close(to) == 0 && is_written;
}

bool cairn_job_input_link(const cairn_job_input *input, const char *path)
{
    char original[CAIRN_PATH_BYTES];
    struct stat file;

    if (input->offset != 0 || fstat(input->file, &file) != 0) {
        return false;
    }
    if (cairn_spool_fits(path, (uint64_t)file.st_size) || !find_path(input->file, &file, original)) {
        return false;
    }
    return cairn_input_copy_link(path, original, input->file);
}

cairn_status cairn_job_input_keep(const cairn_job_input *input, const char *path, cairn_error *error)
{
    char directory[CAIRN_PATH_BYTES];
    struct stat copy;

    if (input->file < 0 ? unlink(path) != 0 && errno != ENOENT : !write_copy(input, path, true, &copy)) {
        return cairn_fail_errno(error, errno, path, "copy standard input");
    }
    return cairn_sync_directory(cairn_path_parent(directory, path), error);
}

cairn_status cairn_job_input_remember(const cairn_job_input *input, const char *dir, bool may_copy,
                                      cairn_invocation *invocation, cairn_error *error)
{
    char copy[CAIRN_PATH_BYTES];
    char path[CAIRN_PATH_BYTES];
    struct stat file;
    struct stat copied;
    const bool has_input = input->file >= 0 && fstat(input->file, &file) == 0 && file.st_size > input->offset;

    (void)cairn_rundir_path(copy, dir, RUNDIR_INVOCATION_INPUT, NULL);
    if (has_input && stat(copy, &copied) == 0 && copied.st_dev == file.st_dev && copied.st_ino == file.st_ino) {
        return CAIRN_OK;
    }
    (void)unlink(copy);
    if (has_input && find_path(input->file, &file, path)) {
        invocation->input = strdup(path);
        invocation->input_offset = (uint64_t)input->offset;
        return invocation->input != NULL ? CAIRN_OK : cairn_fail(error, CAIRN_E_NOMEM, "the path of standard input");
    }
    return has_input && may_copy ? cairn_job_input_keep(input, copy, error) : CAIRN_OK;
}

void cairn_job_input_share(cairn_job_input *input, const char *dir, cairn_console *console)
{
    char original[CAIRN_PATH_BYTES];
    const char *path = original;
    off_t offset = input->offset;
    struct stat file;

    if (input->stream != NULL) {
        cairn_input_reference_to_copy(input->reference, input->stream->copy.dir);
    }
    if (input->file < 0 || fstat(input->file, &file) != 0 || file.st_size <= offset) {
        return;
    }
    if (!find_path(input->file, &file, original)) {
        offset = 0;
        path = input->copy;
        if (cairn_rundir_path(input->copy, dir, RUNDIR_INPUT, NULL) != CAIRN_OK ||
            !write_copy(input, path, false, &file)) {
            cairn_console_print(console, CAIRN_NOTE, "%s: %s: a failure of rank 0 will cause a relaunch", path,
                                strerror(errno));
            (void)unlink(path);
            path = "";
        }
    }
    cairn_input_reference_make(input->reference, offset, file.st_ino, path);
}

/* Other hosts are sure to see only the file system of DIR. */
cairn_status cairn_job_input_publish(cairn_job_input *input, const char *dir, bool is_local, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    struct stat file;
    struct stat shared;

    if (input->stream != NULL) {
        cairn_input_reference_to_copy(input->reference, input->stream->copy.dir);
    }
    if (input->file < 0 || fstat(input->file, &file) != 0 || file.st_size <= input->offset) {
        return CAIRN_OK;
    }
    if (is_local || (stat(dir, &shared) == 0 && shared.st_dev == file.st_dev && find_path(input->file, &file, path))) {
        cairn_input_reference_make(input->reference, input->offset, file.st_ino,
                                   is_local ? cairn_proc_path(path, getpid(), "fd/%d", input->file) : path);
        return CAIRN_OK;
    }
    (void)cairn_rundir_path(input->copy, dir, RUNDIR_INPUT, NULL);
    if (!write_copy(input, input->copy, false, &file)) {
        return cairn_fail_errno(error, errno, input->copy, "copy standard input");
    }
    cairn_input_reference_make(input->reference, 0, file.st_ino, input->copy);
    return CAIRN_OK;
}

void cairn_job_input_release(cairn_job_input *input)
{
    cairn_input_stream_free(input->stream);
    cairn_input_copy_close(&input->earlier);
    if (input->copy[0] != '\0') {
        (void)unlink(input->copy);
    }
    if (input->file != STDIN_FILENO) {
        cairn_close(&input->file);
    }
}
