/* Preloaded into a job: Cairn takes its ranks to be on several hosts. PLACEMENT has a character for
 * each of mpirun's processes, and those with the same one are together. */
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

// NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name): glibc's names are reserved
ssize_t readlink(const char *path, char *text, size_t capacity)
{
    const char *placement = getenv("PLACEMENT");
    const char *rank = getenv("OMPI_COMM_WORLD_RANK");

    if (placement == NULL || rank == NULL || strcmp(path, "/proc/self/ns/pid") != 0) {
        return syscall(SYS_readlinkat, AT_FDCWD, path, text, capacity);
    }
    return snprintf(text, capacity, "pid:[%c]", placement[strtoul(rank, NULL, 10) % strlen(placement)]);
}
