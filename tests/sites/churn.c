/* churn STEPS [MICROSECONDS [SEED [GATES]]]: a random workload of file operations in ./out.
 *
 * The files and the standard output depend only on STEPS, SEED and the number of ranks, so a test
 * compares them with those of an undisturbed run. All that a rank sees of a file enters its state:
 * a stale name, size or byte changes the result even if a later step overwrites it.
 *
 * Each step pauses for MICROSECONDS, and rank 0 reports "step N" on standard error after it. While
 * the file GATES/N exists on the host of rank 0, the job waits before step N and reports "gate N".
 * Snapshots can be taken during that wait. A failed call ends the program with status 9.
 *
 * Compile it as it is for --transparent, and with -DNAMED and libcairnmpi for --undo-files. With
 * SEED 0 it writes to no file, and so is a job for named state alone. */
#ifndef _GNU_SOURCE
#define _GNU_SOURCE
#endif
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <mpi.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <time.h>
#include <unistd.h>
#ifdef NAMED
#include <cairn/mpi.h>
#endif

enum {
    BLOCK = 4096,
    MAX_WRITE = 5 * BLOCK,
    CHOICES = 3, /* names of each kind: few, so that operations meet the files of earlier ones */
    OPERATIONS_PER_STEP = 5,
    GATE_MICROSECONDS = 20000,
    STATUS_FAILED = 9,
};

typedef struct {
    char text[256];
} path;

static struct {
    uint64_t step;
    uint64_t turn; /* of the main loop, which also turns at a gate */
    uint64_t value;
} state;

static int rank;
static int ranks;

/* These stay open for the whole run. */
static FILE *log_file;
static int data_fd;
static int shared_fd;

static void require(bool ok, const char *subject)
{
    if (!ok) {
        fprintf(stderr, "churn: rank %d, step %" PRIu64 ": %s: %s\n", rank, state.step, subject, strerror(errno));
        exit(STATUS_FAILED);
    }
}

__attribute__((format(printf, 1, 2))) static path path_of(const char *format, ...)
{
    path result;
    va_list arguments;

    va_start(arguments, format);
    vsnprintf(result.text, sizeof result.text, format, arguments);
    va_end(arguments);
    return result;
}

static unsigned draw(unsigned limit)
{
    state.value = state.value * 6364136223846793005U + 1442695040888963407U;
    return (unsigned)(state.value >> 33) % limit;
}

static void absorb(uint64_t seen)
{
    state.value = (state.value ^ seen) * 1099511628211U;
}

static void pause_for(long microseconds)
{
    const struct timespec span = {microseconds / 1000000, microseconds % 1000000 * 1000};

    nanosleep(&span, NULL);
}

/* Some names are in a directory that all ranks change, and the others in the rank's own. */
static path choose(const char *kind)
{
    const unsigned number = draw(CHOICES);

    return number == 0 ? path_of("out/%s-%d", kind, rank) : path_of("out/rank-%d/%s-%u", rank, kind, number);
}

static bool exists(path name)
{
    const bool found = access(name.text, F_OK) == 0;

    require(found || errno == ENOENT, name.text);
    absorb(found);
    return found;
}

static void write_at(int fd, off_t offset, size_t size)
{
    static char letters[MAX_WRITE];

    for (size_t i = 0; i < size; i++) {
        letters[i] = (char)('a' + draw(26));
    }
    const ssize_t written = offset < 0 ? write(fd, letters, size) : pwrite(fd, letters, size, offset);
    require(written == (ssize_t)size, "write");
}

static void write_file(path name, int flags, size_t size)
{
    const int fd = open(name.text, O_WRONLY | O_CREAT | flags, 0666);

    require(fd >= 0, name.text);
    write_at(fd, -1, size);
    require(close(fd) == 0, name.text);
}

static void read_descriptor(int fd)
{
    unsigned char bytes[BLOCK];
    off_t offset = 0;
    ssize_t size;

    while ((size = pread(fd, bytes, sizeof bytes, offset)) > 0) {
        for (ssize_t i = 0; i < size; i++) {
            absorb(bytes[i]);
        }
        offset += size;
    }
    require(size == 0, "read");
}

static void read_file(path name)
{
    const int fd = open(name.text, O_RDONLY);

    require(fd >= 0, name.text);
    read_descriptor(fd);
    require(close(fd) == 0, name.text);
}

static bool read_if_present(path name)
{
    const bool found = exists(name);

    if (found) {
        read_file(name);
    }
    return found;
}

/* stat() does not open the file, so a client may answer it from its cache. */
static void append(void)
{
    const path name = choose("list");
    struct stat about;

    absorb(stat(name.text, &about) == 0 ? (uint64_t)about.st_size : 0);
    write_file(name, O_APPEND, 1 + draw(300));
}

static void shorten(void)
{
    const path name = choose("list");

    if (read_if_present(name)) {
        require(truncate(name.text, draw(200)) == 0, name.text);
    }
}

static void overwrite(void)
{
    const off_t offset = draw(10 * BLOCK);

    read_descriptor(data_fd);
    write_at(data_fd, offset, 1 + draw(2 * BLOCK));
}

static void rewrite(void)
{
    const path name = choose("status");

    read_if_present(name);
    write_file(name, O_TRUNC, 1 + draw(2 * BLOCK));
}

static void create_or_remove(void)
{
    const path name = choose("scratch");

    if (read_if_present(name)) {
        require(unlink(name.text) == 0, name.text);
    } else {
        write_file(name, O_EXCL, draw(BLOCK));
    }
}

static void replace_by_rename(void)
{
    const path name = choose("restart");
    const path draft = path_of("%s.new", name.text);

    write_file(draft, O_TRUNC, 1 + draw(MAX_WRITE));
    if (read_if_present(name) && draw(2) == 0) {
        require(rename(name.text, path_of("%s.old", name.text).text) == 0, name.text);
    }
    require(rename(draft.text, name.text) == 0, name.text);
}

static void replace_by_link(void)
{
    const path name = choose("result");
    const path draft = path_of("%s.%" PRIu64, name.text, state.step);

    write_file(draft, O_EXCL, 1 + draw(BLOCK));
    if (read_if_present(name)) {
        require(unlink(name.text) == 0, name.text);
    }
    require(link(draft.text, name.text) == 0 && unlink(draft.text) == 0, name.text);
}

/* Not every file system has extended attributes and reserved blocks. No operation's success enters
 * the state, so the result does not depend on that, unless a value is wrong. */
static bool is_unsupported(void)
{
    return errno == ENOTSUP || errno == ENOSYS;
}

/* A directory's attribute repeats the size of its one file, so each checks the other. */
static void advance_label(void)
{
    const path directory = choose("label");
    const path mirror = path_of("%s/copy", directory.text);
    const bool is_old = exists(directory);
    struct stat about = {0};

    require(is_old || mkdir(directory.text, 0777) == 0, directory.text);
    const bool has_mirror = stat(mirror.text, &about) == 0;
    const ssize_t bytes = getxattr(directory.text, "user.label", NULL, 0);

    require((bytes < 0 && is_unsupported()) || bytes == (has_mirror ? about.st_size : -1), "compare a label");
    require(!has_mirror || unlink(mirror.text) == 0, mirror.text);
    const unsigned choice = draw(4);
    const size_t size = 1 + draw(100);

    if (choice == 0) {
        require(rmdir(directory.text) == 0, directory.text);
    } else if (choice == 1) {
        require(bytes < 0 || removexattr(directory.text, "user.label") == 0, directory.text);
    } else {
        write_file(mirror, O_EXCL, size);
        require(setxattr(directory.text, "user.label", (char[100]){0}, size, 0) == 0 || is_unsupported(),
                directory.text);
    }
}

/* It frees a block of the data by fallocate, or reserves some behind them. */
static void change_blocks(void)
{
    static const char zeros[BLOCK];
    const off_t offset = (off_t)draw(10) * BLOCK;

    read_descriptor(data_fd);
    if (draw(2) == 0) {
        require(fallocate(data_fd, FALLOC_FL_KEEP_SIZE, offset, (off_t)16 * BLOCK) == 0 || is_unsupported(), "reserve");
    } else if (lseek(data_fd, 0, SEEK_END) >= offset + BLOCK &&
               fallocate(data_fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, offset, BLOCK) != 0) {
        require(is_unsupported() && pwrite(data_fd, zeros, BLOCK, offset) == BLOCK, "free a block");
    }
}

/* A directory is created, then renamed, and then removed. */
static void advance_directory(void)
{
    const path begun = choose("phase");
    const path done = path_of("%s.done", begun.text);

    if (read_if_present(path_of("%s/part", done.text))) {
        require(unlink(path_of("%s/part", done.text).text) == 0, done.text);
        require(rmdir(done.text) == 0, done.text);
    } else if (exists(begun)) {
        require(rename(begun.text, done.text) == 0, begun.text);
    } else {
        require(mkdir(begun.text, 0777) == 0, begun.text);
        write_file(path_of("%s/part", begun.text), O_EXCL, 1 + draw(2 * BLOCK));
    }
}

static path note_of(int writer, uint64_t step)
{
    return path_of("out/note-%d-%" PRIu64, writer, step);
}

/* The next rank reads a note one step after it was closed. No name is used twice, so every shared
 * file system shows the right one in an undisturbed run. */
static void pass_notes(void)
{
    write_file(note_of(rank, state.step), O_EXCL, 1 + draw(100));
    if (state.step >= 1) {
        read_file(note_of((rank + 1) % ranks, state.step - 1));
    }
    if (state.step >= 2) {
        require(unlink(note_of(rank, state.step - 2).text) == 0, "remove a note");
    }
}

static void change_files(void)
{
    static void (*const operations[])(void) = {
        append,
        append,
        shorten,
        overwrite,
        rewrite,
        create_or_remove,
        replace_by_rename,
        replace_by_link,
        advance_directory,
        advance_label,
        change_blocks,
    };
    const path frame = path_of("out/rank-%d/frame-%" PRIu64, rank, state.step);

    fprintf(log_file, "%" PRIu64 " %016" PRIx64 "\n", state.step, state.value);
    require(fflush(log_file) == 0, "log");
    if (!exists(frame)) {
        write_file(frame, O_TRUNC, 100);
    }
    write_at(shared_fd, ((off_t)draw(8) * ranks + rank) * BLOCK, BLOCK);
    pass_notes();
    for (int i = 0; i < OPERATIONS_PER_STEP; i++) {
        operations[draw(sizeof operations / sizeof *operations)]();
    }
}

static void do_step(bool has_files)
{
    uint64_t sum;

    if (has_files) {
        change_files();
    }
    MPI_Allreduce(&state.value, &sum, 1, MPI_UINT64_T, MPI_SUM, MPI_COMM_WORLD);
    absorb(sum >> 3);
    if (rank == 0) {
        printf("%" PRIu64 " %016" PRIx64 "\n", state.step, sum);
        fflush(stdout);
        fprintf(stderr, "step %" PRIu64 "\n", state.step);
    }
}

static bool is_gate_closed(const char *gates)
{
    static uint64_t reported = UINT64_MAX;
    int closed = rank == 0 && access(path_of("%s/%" PRIu64, gates, state.step).text, F_OK) == 0;

    if (closed && reported != state.step) {
        reported = state.step;
        fprintf(stderr, "gate %" PRIu64 "\n", state.step);
    }
    MPI_Allreduce(MPI_IN_PLACE, &closed, 1, MPI_INT, MPI_MAX, MPI_COMM_WORLD);
    return closed;
}

static void open_files(void)
{
    if (rank == 0) {
        mkdir("out", 0777);
        write_file(path_of("out/shared"), 0, 0);
    }
    MPI_Barrier(MPI_COMM_WORLD);
    mkdir(path_of("out/rank-%d", rank).text, 0777);
    log_file = fopen(path_of("out/log-%d", rank).text, "a");
    data_fd = open(path_of("out/data-%d", rank).text, O_RDWR | O_CREAT, 0666);
    shared_fd = open("out/shared", O_WRONLY);
    require(log_file != NULL && data_fd >= 0 && shared_fd >= 0, "open the files");
}

#ifdef NAMED
static void protect(void)
{
    cairn_process *process = cairn_mpi_process();

    cairn_mpi_check(cairn_protect_replicated(process, "step", CAIRN_U64, 0, NULL, &state.step, NULL));
    cairn_mpi_check(cairn_protect_replicated(process, "turn", CAIRN_U64, 0, NULL, &state.turn, NULL));
    cairn_mpi_check(cairn_protect_array(process, "value", CAIRN_U64, 0, NULL, &state.value, NULL));
}
#endif

int main(int argc, char **argv)
{
    if (argc < 2 || argc > 5) {
        fputs("usage: churn STEPS [MICROSECONDS [SEED [GATES]]]\n", stderr);
        return 2;
    }
    const uint64_t steps = strtoull(argv[1], NULL, 10);
    const long microseconds = argc > 2 ? strtol(argv[2], NULL, 10) : 0;
    const char *gates = argc > 4 ? argv[4] : NULL;

    state.value = argc > 3 ? strtoull(argv[3], NULL, 10) : 1;
    const bool has_files = state.value != 0;

    MPI_Init(&argc, &argv);
    MPI_Comm_rank(MPI_COMM_WORLD, &rank);
    MPI_Comm_size(MPI_COMM_WORLD, &ranks);
    absorb((uint64_t)rank << 32);
    open_files();
#ifdef NAMED
    protect();
    cairn_mpi_check(cairn_mpi_restore(cairn_mpi_process(), NULL));
#endif
    for (; state.step < steps; state.turn++) {
#ifdef NAMED
        const cairn_status status = cairn_safepoint(cairn_mpi_process(), state.turn);

        if (status != CAIRN_OK) {
            return cairn_leave(cairn_mpi_process(), status, "computing");
        }
#endif
        if (gates != NULL && is_gate_closed(gates)) {
            pause_for(GATE_MICROSECONDS);
        } else {
            do_step(has_files);
            pause_for(microseconds);
            state.step++;
        }
    }
    require(fclose(log_file) == 0 && close(data_fd) == 0 && close(shared_fd) == 0, "close");
    MPI_Finalize();
    return 0;
}
