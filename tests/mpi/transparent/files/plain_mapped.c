/* plain_mapped GATES PHASES SHM: changes files through shared mappings, in phases that cannot be
 * repeated without their undo. After each phase it waits for the file GATES/PHASE. SHM is the start
 * of its names in /dev/shm. Ranks on one host share a file, POSIX shared memory and a semaphore. */
#include <fcntl.h>
#include <mpi.h>
#include <semaphore.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#define PAGE   ((size_t)4096)
#define WORDS  (PAGE / sizeof(uint64_t))
#define SPARSE ((size_t)1 << 38)
#define RW     (PROT_READ | PROT_WRITE)
#define MUST(condition)                                                                                                \
    do {                                                                                                               \
        if (!(condition)) {                                                                                            \
            perror(#condition);                                                                                        \
            MPI_Abort(MPI_COMM_WORLD, 9);                                                                              \
        }                                                                                                              \
    } while (0)

static int rank;

/* A name of this rank. Two of them are valid at a time. */
static const char *own(const char *stem, int number)
{
    static char names[2][200];
    static int next;

    next ^= 1;
    (void)snprintf(names[next], sizeof names[next], "%s.%d.%d", stem, rank, number);
    return names[next];
}

static int create(const char *path, size_t bytes)
{
    const int fd = open(path, O_RDWR | O_CREAT, 0600);

    MUST(fd >= 0 && ftruncate(fd, (off_t)bytes) == 0);
    return fd;
}

static uint64_t *map(int fd, size_t bytes, int protection)
{
    uint64_t *words = mmap(NULL, bytes, protection, MAP_SHARED, fd, 0);

    MUST(words != MAP_FAILED && close(fd) == 0);
    return words;
}

static uint64_t mix(uint64_t *word, uint64_t value)
{
    return *word = (*word * 31) + value;
}

static void wait_at(const char *gates, int phase)
{
    char path[4096];

    (void)snprintf(path, sizeof path, "%s/%d", gates, phase);
    while (access(path, F_OK) != 0) {
        (void)usleep(10000);
    }
}

typedef struct mappings {
    uint64_t *grown, *guarded, *moved, *passing, *sparse, *common, *watched, *memory;
    int grown_fd, linked_fd;
    sem_t *semaphore;
} mappings;

static void change_own(mappings *m, int phase, uint64_t *sum)
{
    const size_t bytes = (size_t)phase * PAGE;
    uint64_t word = 0;

    MUST(ftruncate(m->grown_fd, (off_t)(bytes + PAGE)) == 0);
    MUST((m->grown = mremap(m->grown, bytes, bytes + PAGE, MREMAP_MAYMOVE)) != MAP_FAILED);
    mix(sum, mix(&m->grown[0], 1) + mix(&m->grown[bytes / sizeof word], 2));
    word = m->grown[1] + 3;
    MUST(pwrite(m->grown_fd, &word, sizeof word, sizeof word) == sizeof word);
    mix(sum, m->grown[1]);

    MUST(mprotect(m->guarded, PAGE, RW) == 0);
    mix(sum, mix(m->guarded, 4));
    MUST(mprotect(m->guarded, PAGE, PROT_READ) == 0);

    MUST(rename(own("moved", phase - 1), own("moved", phase)) == 0);
    mix(sum, mix(m->moved, 5));

    mix(sum, mix(&m->passing[WORDS], 6));
    MUST(munmap(m->passing, 2 * PAGE) == 0 && truncate(own("passing", phase - 1), 8) == 0);
    MUST(unlink(own("passing", phase - 1)) == 0);
    m->passing = map(create(own("passing", phase), 2 * PAGE), 2 * PAGE, RW);
    m->passing[WORDS] = *sum;

    mix(sum, mix(&m->sparse[(size_t)phase << 30], 7) + mix(&m->sparse[0], 8));
    MUST(write(m->linked_fd, sum, sizeof *sum) == sizeof *sum);
}

static void change_shared(const mappings *m, uint64_t *sum)
{
    int value = 0;

    mix(&m->common[rank], *sum);
    mix(&m->memory[rank], *sum);
    if (rank == 0) {
        mix(m->watched, *sum);
    }
    MUST(sem_post(m->semaphore) == 0);
    MPI_Barrier(MPI_COMM_WORLD);
    MUST(sem_getvalue(m->semaphore, &value) == 0);
    mix(sum, m->common[0] + m->common[1] + m->memory[0] + m->memory[1] + *m->watched + (uint64_t)value);
    MPI_Barrier(MPI_COMM_WORLD);
}

int main(int argc, char **argv)
{
    mappings m = {0};
    uint64_t sum = 0;
    struct stat about;

    MPI_Init(&argc, &argv);
    MPI_Comm_rank(MPI_COMM_WORLD, &rank);
    m.grown_fd = create(own("grown", 0), PAGE);
    m.grown = map(dup(m.grown_fd), PAGE, RW);
    m.guarded = map(create(own("guarded", 0), PAGE), PAGE, PROT_READ);
    m.moved = map(create(own("moved", 0), PAGE), PAGE, RW);
    m.passing = map(create(own("passing", 0), 2 * PAGE), 2 * PAGE, RW);
    m.sparse = map(create(own("sparse", 0), SPARSE), SPARSE, RW);
    m.linked_fd = create(own("linked", 0), 0);
    MUST(link(own("linked", 0), own("linked", 1)) == 0 && unlink(own("linked", 0)) == 0);
    m.common = map(create("common", PAGE), PAGE, RW);
    m.watched = rank == 0 ? map(create("watched", PAGE), PAGE, RW) : NULL;
    const int memory = shm_open(argv[3], O_RDWR | O_CREAT, 0600);

    MUST(ftruncate(memory, PAGE) == 0 && (m.semaphore = sem_open(argv[3], O_CREAT, 0600, 0)) != SEM_FAILED);
    m.memory = map(memory, PAGE, RW);
    MPI_Barrier(MPI_COMM_WORLD);
    m.watched = rank == 0 ? m.watched : map(open("watched", O_RDONLY), PAGE, PROT_READ);

    for (int phase = 1; phase <= (int)strtol(argv[2], NULL, 10); phase++) {
        change_own(&m, phase, &sum);
        change_shared(&m, &sum);
        if (rank == 0) {
            printf("phase %d: %llu\n", phase, (unsigned long long)sum);
            (void)fflush(stdout);
        }
        wait_at(argv[1], phase);
    }
    MUST(stat(own("sparse", 0), &about) == 0 && about.st_blocks < 1 << 20 && unlink(own("sparse", 0)) == 0);
    MUST(rank != 0 || (shm_unlink(argv[3]) == 0 && sem_unlink(argv[3]) == 0));
    MPI_Finalize();
    return 0;
}
