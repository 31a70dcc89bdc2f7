/* tight RANDOM_MIB UNIFORM_MIB GATE: each rank has so much state that cannot and can be compressed,
 * and writes a line to its file in each step. The job ends when the file GATE exists. Each rank then
 * checks its state and its lines, and the lowest free space that any has seen is printed. */
#include <fcntl.h>
#include <inttypes.h>
#include <mpi.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/statvfs.h>
#include <unistd.h>
#ifdef NAMED
#include <cairn/mpi.h>
#endif

#define LINE_BYTES    256
#define LINES_MAX     2000 /* so that a slow machine needs no larger disk */
#define WORDS_PER_MIB (UINT64_C(1) << 17)

static uint64_t step;

static void require(int holds, const char *what)
{
    if (!holds) {
        perror(what);
        MPI_Abort(MPI_COMM_WORLD, 3);
    }
}

static uint64_t word_at(uint64_t index, uint64_t random_words)
{
    uint64_t x = (index + 1) * UINT64_C(0x9e3779b97f4a7c15);

    x = (x ^ (x >> 31)) * UINT64_C(0xbf58476d1ce4e5b9);
    return index < random_words ? x ^ (x >> 29) : 1;
}

static void format_line(char line[LINE_BYTES + 1], uint64_t number)
{
    (void)snprintf(line, LINE_BYTES + 1, "%*" PRIu64 "\n", LINE_BYTES - 1, number);
}

static void check_lines(int fd)
{
    char line[LINE_BYTES + 1];
    char found[LINE_BYTES];

    for (uint64_t i = 0; i < step && i < LINES_MAX; i++) {
        format_line(line, i);
        require(pread(fd, found, LINE_BYTES, (off_t)i * LINE_BYTES) == LINE_BYTES &&
                    memcmp(found, line, LINE_BYTES) == 0,
                "a line is wrong");
    }
}

int main(int argc, char **argv)
{
    char line[LINE_BYTES + 1];
    uint64_t lowest = UINT64_MAX;
    int rank = 0;

    MPI_Init(&argc, &argv);
    MPI_Comm_rank(MPI_COMM_WORLD, &rank);
    require(argc == 4, "usage");
    const uint64_t random_words = strtoull(argv[1], NULL, 10) * WORDS_PER_MIB;
    const uint64_t words = random_words + (strtoull(argv[2], NULL, 10) * WORDS_PER_MIB);
    uint64_t *field = calloc(words + 1, sizeof *field);

    if (field == NULL) {
        return 3;
    }
    for (uint64_t i = 0; i < words; i++) {
        field[i] = word_at(i, random_words);
    }
#ifdef NAMED
    cairn_process *process = cairn_mpi_process();

    cairn_mpi_check(cairn_protect_replicated(process, "step", CAIRN_U64, 0, NULL, &step, NULL));
    cairn_mpi_check(cairn_protect_array(process, "field", CAIRN_U64, 1, &words, field, NULL));
    cairn_mpi_check(cairn_mpi_restore(process, NULL));
#endif
    (void)snprintf(line, sizeof line, "lines-%d", rank);
    const int fd = open(line, O_RDWR | O_CREAT, 0644);

    require(fd >= 0, "open");
    for (int is_over = 0; !is_over; step++) {
        struct statvfs disk = {0};
#ifdef NAMED
        cairn_mpi_check(cairn_safepoint(process, step));
#endif
        format_line(line, step);
        require(step >= LINES_MAX || pwrite(fd, line, LINE_BYTES, (off_t)step * LINE_BYTES) == LINE_BYTES, "write");
        require(fstatvfs(fd, &disk) == 0, "statvfs");
        lowest = disk.f_bavail * disk.f_frsize < lowest ? disk.f_bavail * disk.f_frsize : lowest;
        is_over = access(argv[3], F_OK) == 0;
        MPI_Allreduce(MPI_IN_PLACE, &is_over, 1, MPI_INT, MPI_MAX, MPI_COMM_WORLD);
        (void)usleep(5000);
    }
    check_lines(fd);
    for (uint64_t i = 0; i < words; i++) {
        require(field[i] == word_at(i, random_words), "the state is wrong");
    }
    MPI_Allreduce(MPI_IN_PLACE, &lowest, 1, MPI_UINT64_T, MPI_MIN, MPI_COMM_WORLD);
    if (rank == 0) {
        (void)printf("whole; at least %" PRIu64 " KiB were free\n", lowest / 1024);
    }
    free(field);
    MPI_Finalize();
    return 0;
}
