/* Memory that the ranks of a host share. Its name is removed as soon as all have mapped it, so that
 * nothing is left behind when they are killed. */
#include "mpi/back.h"

#include <fcntl.h>
#include <stdio.h>
#include <sys/mman.h>
#include <time.h>
#include <unistd.h>

static bool all_have(const back_sharers *sharers, bool has)
{
    return sharers->maximum(sharers->context, !has) == 0;
}

/* NULL: this rank cannot have it. */
static void *map(const char *name, size_t bytes, bool creates)
{
    const int descriptor = shm_open(name, creates ? O_RDWR | O_CREAT | O_EXCL : O_RDWR, 0600);
    void *memory = NULL;

    if (descriptor >= 0) {
        if (!creates || posix_fallocate(descriptor, 0, (off_t)bytes) == 0) {
            memory = mmap(NULL, bytes, PROT_READ | PROT_WRITE, MAP_SHARED, descriptor, 0);
        }
        (void)close(descriptor);
    }
    return memory == MAP_FAILED ? NULL : memory;
}

/* The first sharer creates the memory, and then the others open it. */
void *back_shared_map(const back_sharers *sharers, size_t bytes)
{
    static unsigned created;
    const bool is_first = sharers->own == 0;
    const uint64_t unique = (uint64_t)time(NULL) << 32 ^ (uint64_t)getpid() << 10 ^ created++;
    char name[60];
    void *memory = NULL;

    (void)snprintf(name, sizeof name, "/cairn-window-%016llx",
                   (unsigned long long)sharers->maximum(sharers->context, is_first ? unique : 0));
    if (is_first) {
        memory = map(name, bytes, true);
    }
    if (all_have(sharers, !is_first || memory != NULL) && !is_first) {
        memory = map(name, bytes, false);
    }
    const bool is_shared = all_have(sharers, memory != NULL);

    if (is_first) {
        (void)shm_unlink(name);
    }
    if (!is_shared && memory != NULL) {
        (void)munmap(memory, bytes);
    }
    return is_shared ? memory : NULL;
}

void back_shared_unmap(const back_sharers *sharers, void *memory, size_t bytes)
{
    (void)sharers;
    (void)munmap(memory, bytes);
}
