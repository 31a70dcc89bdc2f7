/* plain_host_segments GATES PHASES SHM MIB: as in Global Arrays, each rank makes a POSIX segment, and
 * maps those of all others. It keeps counting in a word of its own in each page of each segment, and
 * fails if one differs from its private count. So a snapshot must have each segment as it was at the
 * cut of each rank. A phase lasts until the file GATES/PHASE exists.
 *
 * With a further argument, a rank maps only its own slice of each segment. */
#include <fcntl.h>
#include <mpi.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#define RANKS_MAX  16
#define PAGE_WORDS 512
#define FILLING    UINT64_C(0x5555555555555555)

static void must(int holds, const char *what)
{
    if (!holds) {
        perror(what);
        MPI_Abort(MPI_COMM_WORLD, 9);
    }
}

static uint64_t *map(const char *prefix, int owner, size_t bytes, size_t offset, int flags)
{
    char name[200];

    (void)snprintf(name, sizeof name, "%s-%d", prefix, owner);
    const int fd = shm_open(name, O_RDWR | flags, 0600);

    must(fd >= 0 && (flags == 0 || ftruncate(fd, (off_t)bytes) == 0), name);
    uint64_t *words = mmap(NULL, bytes, PROT_READ | PROT_WRITE, MAP_SHARED, fd, (off_t)offset);

    must(words != MAP_FAILED && close(fd) == 0, name);
    return words;
}

static void count_in(uint64_t *words, size_t bytes, int rank, uint64_t count)
{
    for (size_t at = (size_t)rank; at < bytes / sizeof *words; at += PAGE_WORDS) {
        must(words[at]++ == count, "a segment differs from the rank's memory");
    }
}

int main(int argc, char **argv)
{
    uint64_t *segments[RANKS_MAX];
    uint64_t count = FILLING;
    char path[4096];
    int rank = 0;
    int ranks = 0;

    MPI_Init(&argc, &argv);
    MPI_Comm_rank(MPI_COMM_WORLD, &rank);
    MPI_Comm_size(MPI_COMM_WORLD, &ranks);
    must(argc >= 5 && ranks <= RANKS_MAX, "usage");
    const size_t bytes = strtoul(argv[4], NULL, 10) << 20;
    uint64_t *const own = memset(map(argv[3], rank, bytes, 0, O_CREAT | O_EXCL), FILLING & 0xff, bytes);
    const size_t slice = argc > 5 ? bytes / (size_t)ranks & ~(size_t)0xffff : bytes;
    const size_t offset = argc > 5 ? slice * (size_t)rank : 0;

    MPI_Barrier(MPI_COMM_WORLD);
    for (int i = 0; i < ranks; i++) {
        segments[i] = i == rank ? own + (offset / sizeof *own) : map(argv[3], i, slice, offset, 0);
    }
    for (long phase = 1; phase <= strtol(argv[2], NULL, 10); phase++) {
        MPI_Barrier(MPI_COMM_WORLD);
        if (rank == 0) {
            (void)printf("phase %ld:\n", phase);
            (void)fflush(stdout);
        }
        (void)snprintf(path, sizeof path, "%s/%ld", argv[1], phase);
        do {
            for (int i = 0; i < ranks; i++) {
                count_in(segments[i], slice, rank, count);
            }
            count++;
            (void)usleep(1000);
        } while (access(path, F_OK) != 0);
    }
    (void)snprintf(path, sizeof path, "%s-%d", argv[3], rank);
    MPI_Barrier(MPI_COMM_WORLD);
    must(shm_unlink(path) == 0, path);
    return MPI_Finalize();
}
