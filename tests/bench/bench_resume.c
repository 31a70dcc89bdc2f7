/* A large serial program to stop and to resume, and what that is compared with.
 *
 *   bench_resume noisy|smooth MIB   fills its memory, prints "filled", and changes a tenth of it
 *                                   until the file `go` exists. Then it reads every page, and
 *                                   prints "touched" with the time of day
 *   bench_resume plain MIB          measures a write to a new file with fsync, and a read of that
 *                                   file from the disk into fresh memory
 *
 * Noisy numbers do not compress, and smooth ones shrink to about a quarter. */
#include "bench.h"

#include <fcntl.h>
#include <unistd.h>

#define PAGE_WORDS ((size_t)512)
#define MIB_WORDS  ((size_t)1 << 17)
#define MIB        ((size_t)1 << 20)

static void must(bool is_true, const char *what)
{
    if (!is_true) {
        perror(what);
        exit(1);
    }
}

static uint64_t *filled_memory(size_t words, uint64_t mask)
{
    uint64_t *const memory = calloc(words, sizeof *memory);
    uint64_t noise = UINT64_C(88172645463325252);

    must(memory != NULL, "calloc");
    for (size_t i = 0; i < words; i++) {
        noise ^= noise << 13;
        noise ^= noise >> 7;
        noise ^= noise << 17;
        memory[i] = (noise & mask) | 1;
    }
    return memory;
}

static void await_go(uint64_t *memory, size_t words)
{
    (void)puts("filled");
    (void)fflush(stdout);
    while (access("go", F_OK) != 0) {
        for (size_t first = 0; first < words; first += 10 * MIB_WORDS) {
            for (size_t i = first; i < first + MIB_WORDS; i += PAGE_WORDS) {
                memory[i] += 2;
            }
        }
        (void)usleep(10000);
    }
}

static void touch(const uint64_t *memory, size_t words)
{
    struct timespec now;

    for (size_t i = 0; i < words; i += PAGE_WORDS) {
        must(memory[i] % 2 == 1, "the memory is wrong");
    }
    (void)clock_gettime(CLOCK_REALTIME, &now);
    (void)printf("touched %lld.%09ld\n", (long long)now.tv_sec, now.tv_nsec);
}

static void measure_write(int fd, const char *memory, size_t bytes)
{
    const double begun = bench_now();

    for (size_t at = 0; at < bytes; at += MIB) {
        must(write(fd, memory + at, MIB) == (ssize_t)MIB, "write");
    }
    must(fsync(fd) == 0, "fsync");
    bench_sample("stop", bench_now() - begun);
}

static void measure_read(int fd, size_t bytes)
{
    const double begun = bench_now();
    char *const memory = malloc(bytes);

    must(memory != NULL, "malloc");
    for (size_t at = 0; at < bytes; at += MIB) {
        must(pread(fd, memory + at, MIB, (off_t)at) == (ssize_t)MIB, "read");
    }
    bench_sample("resume", bench_now() - begun);
    free(memory);
}

int main(int argc, char **argv)
{
    must(argc == 3, "usage: bench_resume noisy|smooth|plain MIB");
    const size_t words = strtoul(argv[2], NULL, 10) * MIB_WORDS;
    uint64_t *const memory = filled_memory(words, strcmp(argv[1], "smooth") == 0 ? 0xfff : UINT64_MAX);

    if (strcmp(argv[1], "plain") != 0) {
        await_go(memory, words);
        touch(memory, words);
        free(memory);
        return 0;
    }
    const int fd = open("plain", O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600);

    must(fd >= 0, "plain");
    measure_write(fd, (const char *)memory, words * sizeof *memory);
    free(memory);
    must(posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED) == 0, "posix_fadvise");
    measure_read(fd, words * sizeof *memory);
    return close(fd);
}
