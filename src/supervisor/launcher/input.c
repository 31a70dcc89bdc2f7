/* Standard input of process 0, for each launch and for whoever takes its place.
 *
 * Nothing of ours is used up, so a script may start a job for each line that it reads. A file is
 * opened anew. A pipe is copied by tee(2), which leaves the data in it. So a pipe counts only if it
 * holds all of the input: its writer has closed it. */
#include "os/elf.h"
#include "rundir/environment.h"
#include "supervisor/run.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#define PIPE_BYTES (1 << 20) /* Linux lets anybody make a pipe so large */
/* The writer of a pipe was started at the same moment as we were. It is given so long */
#define BEGIN_MS 200  /* to say something, */
#define END_MS   1000 /* and then to end.  */
#define COPY     "status/input"

typedef enum reader {
    READER_OWN, /* a job that is written for Cairn's channels */
    READER_MPI,
    READER_HIDDEN /* a script, or another program */
} reader;

static reader reader_of(const cairn_run *run)
{
    char path[PATH_MAX];
    cairn_elf program;
    const char *library;
    size_t at = 0;
    bool has_layer = false, has_cairn, has_mpi = false;

    if (run->layer[0] != '\0') {
        return READER_MPI;
    }
    if (!cairn_run_program_path(run->options.program, path, sizeof path) || !cairn_elf_open(&program, path)) {
        return READER_HIDDEN;
    }
    has_cairn = cairn_elf_holds(&program, CAIRN_ENV_LAUNCH); /* of the static libcairn */
    while ((library = cairn_elf_needed(&program, &at)) != NULL) {
        has_layer = has_layer || strstr(library, "libcairnmpi.") != NULL;
        has_cairn = has_cairn || strstr(library, "libcairn.") != NULL;
        has_mpi = has_mpi || strstr(library, "libmpi") != NULL;
    }
    cairn_elf_close(&program);
    if (has_cairn && !has_layer) {
        return READER_OWN;
    }
    return has_layer || has_mpi ? READER_MPI : READER_HIDDEN;
}

/* All up to the end of `from`. */
static bool copy(int from, int to)
{
    char data[65536];
    ssize_t got;

    while ((got = read(from, data, sizeof data)) > 0) {
        for (ssize_t done = 0, part; done < got; done += part) {
            part = write(to, data + done, (size_t)(got - done));
            if (part < 0) {
                return false;
            }
        }
    }
    return got == 0;
}

/* ---------------------------------------------------------------- a pipe */

static int waiting_bytes(void)
{
    int bytes = 0;

    return ioctl(STDIN_FILENO, FIONREAD, &bytes) == 0 ? bytes : 0;
}

static bool pipe_has_ended(void)
{
    struct pollfd ours = {.fd = STDIN_FILENO, .events = POLLIN};

    if (poll(&ours, 1, BEGIN_MS) > 0 && (ours.revents & POLLHUP) == 0) {
        if (fcntl(STDIN_FILENO, F_GETPIPE_SZ) < PIPE_BYTES) {
            (void)fcntl(STDIN_FILENO, F_SETPIPE_SZ, PIPE_BYTES);
        }
        ours.events = 0;
        (void)poll(&ours, 1, END_MS);
    }
    return (ours.revents & POLLHUP) != 0;
}

/* A file in memory with the bytes that the pipe holds. -1: there is none. */
static int copy_pipe(int bytes)
{
    int ends[2];

    if (pipe2(ends, O_CLOEXEC) != 0) {
        return -1;
    }
    (void)fcntl(ends[1], F_SETPIPE_SZ, fcntl(STDIN_FILENO, F_GETPIPE_SZ));
    const bool is_whole = tee(STDIN_FILENO, ends[1], (size_t)bytes, SPLICE_F_NONBLOCK) == bytes;
    (void)close(ends[1]);
    int file = is_whole ? memfd_create("cairn-input", MFD_CLOEXEC) : -1;
    if (file >= 0 && !copy(ends[0], file)) {
        (void)close(file);
        file = -1;
    }
    (void)close(ends[0]);
    return file;
}

static void say_unread(cairn_run *run, const char *what)
{
    cairn_run_say(run, "process 0 gets no standard input, since that is %s: give it a file (< FILE, or < /dev/null)",
                  what);
}

static void take_pipe(cairn_run *run, reader who)
{
    const bool has_ended = pipe_has_ended();
    const int bytes = waiting_bytes();

    if (has_ended && bytes > 0) {
        run->input.file = copy_pipe(bytes);
        if (run->input.file < 0) {
            say_unread(run, "a pipe that cannot be copied");
        }
    } else if (!has_ended && (bytes > 0 || who == READER_MPI)) {
        say_unread(run, "a pipe whose writer has not ended");
    }
}

/* ---------------------------------------------------------------- for who takes a place */

static bool find_name(const struct stat *ours, char *path, size_t bytes)
{
    const ssize_t length = readlink("/proc/self/fd/0", path, bytes - 1);
    struct stat named;

    path[length > 0 ? length : 0] = '\0';
    return stat(path, &named) == 0 && ours->st_dev == named.st_dev && ours->st_ino == named.st_ino;
}

/* In DIR. false: errno says why not. */
static bool make_copy(const cairn_run *run, const char *path, struct stat *made)
{
    const int from = cairn_run_input_open(run);
    const int to = from < 0 ? -1 : open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    bool is_made = to >= 0 && copy(from, to) && fstat(to, made) == 0;

    is_made = (to < 0 || close(to) == 0) && is_made;
    if (from >= 0) {
        (void)close(from);
    }
    return is_made;
}

/* mpi/back/start.c reads this. */
static void name_input(cairn_run *run)
{
    cairn_run_input *input = &run->input;
    char path[PATH_MAX] = "";
    struct stat status;
    off_t from = input->from;

    if (fstat(input->file, &status) != 0 || status.st_size <= from) {
        return;
    }
    if (!find_name(&status, path, sizeof path)) {
        from = 0;
        input->is_copied = cairn_run_path(run, path, sizeof path, COPY);
        if (!input->is_copied || !make_copy(run, path, &status)) {
            cairn_run_say(run, "%s: %s: if process 0 dies, all are launched anew", path, strerror(errno));
            (void)unlink(path);
            path[0] = '\0';
        }
    }
    (void)snprintf(input->name, sizeof input->name, "%lld:%llu:%s", (long long)from, (unsigned long long)status.st_ino,
                   path);
}

/* ---------------------------------------------------------------- begin and end */

void cairn_run_input_begin(cairn_run *run)
{
    struct stat status;

    run->input.file = -1;
    /* srun would hand it to all processes. */
    if (run->options.srun || fstat(STDIN_FILENO, &status) != 0) {
        return;
    }
    const reader who = reader_of(run);

    if (S_ISREG(status.st_mode)) {
        run->input.file = STDIN_FILENO;
        run->input.from = lseek(STDIN_FILENO, 0, SEEK_CUR);
    } else if (who != READER_OWN && S_ISFIFO(status.st_mode)) {
        take_pipe(run, who);
    } else if (who != READER_OWN && S_ISSOCK(status.st_mode) && waiting_bytes() > 0) {
        say_unread(run, "a socket");
    }
}

void cairn_run_input_share(cairn_run *run)
{
    if (run->input.file >= 0 && run->options.in_place && reader_of(run) != READER_OWN) {
        name_input(run);
    }
}

int cairn_run_input_open(const cairn_run *run)
{
    char path[40];

    if (run->input.file < 0) {
        return -1;
    }
    (void)snprintf(path, sizeof path, "/proc/self/fd/%d", run->input.file);
    const int file = open(path, O_RDONLY | O_CLOEXEC);
    if (file >= 0) {
        (void)lseek(file, run->input.from, SEEK_SET);
    }
    return file;
}

void cairn_run_input_end(cairn_run *run)
{
    char path[PATH_MAX];

    if (run->input.is_copied && cairn_run_path(run, path, sizeof path, COPY)) {
        (void)unlink(path);
    }
    if (run->input.file > STDIN_FILENO) {
        (void)close(run->input.file);
    }
    run->input = (cairn_run_input){.file = -1};
}
