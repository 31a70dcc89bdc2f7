#include "command/supervisor/launcher/input.h"

#include "foundation/os/durable.h"
#include "foundation/os/elf.h"
#include "foundation/os/file.h"
#include "foundation/os/proc.h"
#include "foundation/rundir/config.h"
#include "foundation/rundir/paths.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#define PIPE_BYTES (1 << 20) /* the largest pipe that Linux allows an ordinary user */
/* The writer of a pipe was started at the same moment as the supervisor. */
#define FIRST_BYTE_MS 200  /* the wait for its first byte */
#define CLOSE_MS      1000 /* the wait after that for it to close the pipe */
/* For input that is read to its end, into memory. */
#define STREAM_MIB        256
#define STREAM_SILENCE_MS 10000

typedef enum reader {
    READER_NATIVE, /* written for Cairn's channels; it gets a file only */
    READER_MPI,    /* likely to read its input */
    READER_UNKNOWN
} reader;

/* Judges by the executable alone, since a wrapper around it may be what reads the input. */
static reader reader_of(const cairn_program *program)
{
    char path[CAIRN_PATH_BYTES];
    const char *library;
    cairn_elf file;

    if (program->is_preloaded || program->kind == CAIRN_PROGRAM_TRANSPARENT) {
        return READER_MPI;
    }
    if (!cairn_find_in_path(program->path, path) || !cairn_elf_open(&file, path)) {
        return READER_UNKNOWN;
    }
    bool has_cairn = cairn_elf_holds(&file, CAIRN_CONFIG_MARKER);
    bool has_cairnmpi = false;
    bool has_mpi = false;
    for (size_t at = 0; (library = cairn_elf_needed(&file, &at)) != NULL;) {
        has_cairn = has_cairn || strstr(library, "libcairn.") != NULL;
        has_cairnmpi = has_cairnmpi || strstr(library, "libcairnmpi.") != NULL;
        has_mpi = has_mpi || strstr(library, "libmpi") != NULL;
    }
    cairn_elf_close(&file);
    if (has_cairn && !has_cairnmpi) {
        return READER_NATIVE;
    }
    return has_cairnmpi || has_mpi ? READER_MPI : READER_UNKNOWN;
}

static bool copy_all(int from, int to)
{
    char data[65536];
    ssize_t bytes;

    while ((bytes = cairn_read_all(from, data, sizeof data)) > 0 && cairn_write_all(to, data, (size_t)bytes)) {
    }
    return bytes == 0;
}

/* ---------------------------------------------------------------- capturing */

static int pending_bytes(void)
{
    int bytes = 0;

    return ioctl(STDIN_FILENO, FIONREAD, &bytes) == 0 ? bytes : 0;
}

static bool await_writer_exit(void)
{
    struct pollfd input = {.fd = STDIN_FILENO, .events = POLLIN};

    if (poll(&input, 1, FIRST_BYTE_MS) > 0 && (input.revents & POLLHUP) == 0) {
        if (fcntl(STDIN_FILENO, F_GETPIPE_SZ) < PIPE_BYTES) {
            (void)fcntl(STDIN_FILENO, F_SETPIPE_SZ, PIPE_BYTES);
        }
        input.events = 0;
        (void)poll(&input, 1, CLOSE_MS);
    }
    return (input.revents & POLLHUP) != 0;
}

/* Returns a file in memory with the contents of the pipe, or -1. */
static int copy_pipe(int bytes)
{
    int ends[2];

    if (pipe2(ends, O_CLOEXEC) != 0) {
        return -1;
    }
    (void)fcntl(ends[1], F_SETPIPE_SZ, fcntl(STDIN_FILENO, F_GETPIPE_SZ));
    const bool is_complete = tee(STDIN_FILENO, ends[1], (size_t)bytes, SPLICE_F_NONBLOCK) == bytes;
    cairn_close(&ends[1]);
    int file = is_complete ? memfd_create("cairn-input", MFD_CLOEXEC) : -1;
    if (file >= 0 && !copy_all(ends[0], file)) {
        cairn_close(&file);
    }
    cairn_close(&ends[0]);
    return file;
}

/* Returns what is wrong with the pipe, or NULL if no warning is due. */
static const char *capture_pipe(cairn_job_input *input, reader who)
{
    const bool is_closed = await_writer_exit();
    const int bytes = pending_bytes();

    if (is_closed && bytes > 0) {
        input->file = copy_pipe(bytes);
        return input->file < 0 ? "a pipe that cannot be copied" : NULL;
    }
    return !is_closed && (bytes > 0 || who == READER_MPI) ? "a pipe whose writer has not ended" : NULL;
}

static cairn_status consume_stream(cairn_job_input *input, cairn_error *error)
{
    struct pollfd stream = {.fd = STDIN_FILENO, .events = POLLIN};
    char data[65536];
    char cause[100] = "";

    input->file = memfd_create("cairn-input", MFD_CLOEXEC);
    for (size_t total = 0; cause[0] == '\0';) {
        const int ready = poll(&stream, 1, STREAM_SILENCE_MS);
        const ssize_t bytes = ready > 0 ? read(STDIN_FILENO, data, sizeof data) : -1;

        if (bytes == 0) {
            return CAIRN_OK;
        }
        if (ready == 0) {
            (void)snprintf(cause, sizeof cause, "its writer has been silent for %d s", STREAM_SILENCE_MS / 1000);
        } else if (bytes < 0 || !cairn_write_all(input->file, data, (size_t)bytes)) {
            (void)snprintf(cause, sizeof cause, "%s", strerror(errno));
        } else if ((total += (size_t)bytes) > (size_t)STREAM_MIB << 20) {
            (void)snprintf(cause, sizeof cause, "it has more than %d MiB", STREAM_MIB);
        }
    }
    return cairn_fail(error, CAIRN_E_INVALID,
                      "--transparent needs all of standard input before the start, but %s: use < FILE or < /dev/null",
                      cause);
}

cairn_status cairn_job_input_capture(cairn_job_input *input, const cairn_program *program, cairn_console *console,
                                     cairn_error *error)
{
    const char *unusable = NULL;
    struct stat file;

    if (fstat(STDIN_FILENO, &file) != 0) {
        return CAIRN_OK;
    }
    const reader who = reader_of(program);
    if (S_ISREG(file.st_mode)) {
        input->file = STDIN_FILENO;
        input->offset = lseek(STDIN_FILENO, 0, SEEK_CUR);
    } else if (who != READER_NATIVE && S_ISFIFO(file.st_mode)) {
        unusable = capture_pipe(input, who);
    } else if (who != READER_NATIVE && S_ISSOCK(file.st_mode) && pending_bytes() > 0) {
        unusable = "a socket";
    }
    if (unusable != NULL && program->kind == CAIRN_PROGRAM_TRANSPARENT && pending_bytes() > 0) {
        return consume_stream(input, error);
    }
    if (unusable != NULL) {
        cairn_console_print(console, CAIRN_NOTE,
                            "rank 0 gets no standard input, because it is %s: use < FILE or < /dev/null", unusable);
    }
    return CAIRN_OK;
}

/* ---------------------------------------------------------------- reading it again */

int cairn_job_input_open(const cairn_job_input *input)
{
    char path[40];

    if (input->file < 0) {
        return -1;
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

void cairn_job_input_share(cairn_job_input *input, const cairn_program *program, const char *dir,
                           cairn_console *console)
{
    char original[CAIRN_PATH_BYTES];
    const char *path = original;
    off_t offset = input->offset;
    struct stat file;

    if (input->file < 0 || reader_of(program) == READER_NATIVE || fstat(input->file, &file) != 0 ||
        file.st_size <= offset) {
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
    if (input->copy[0] != '\0') {
        (void)unlink(input->copy);
    }
    if (input->file != STDIN_FILENO) {
        cairn_close(&input->file);
    }
}
