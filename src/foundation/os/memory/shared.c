#include "foundation/os/memory/shared.h"

#include "foundation/os/file.h"
#include "foundation/os/host.h"
#include "foundation/os/proc.h"

#include <fcntl.h>
#include <stdbool.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

static void *map(int fd, size_t bytes)
{
    void *memory = mmap(NULL, bytes, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);

    return memory == MAP_FAILED ? NULL : memory;
}

void *cairn_shared_create(const char *name, size_t bytes, cairn_shared_id *id)
{
    struct rlimit limit; /* beyond it, ftruncate would raise SIGXFSZ */
    int fd = getrlimit(RLIMIT_FSIZE, &limit) == 0 && limit.rlim_cur >= bytes ? memfd_create(name, MFD_CLOEXEC) : -1;
    uint64_t key = 0;
    uint64_t *memory = NULL;

    if (fd >= 0 && ftruncate(fd, (off_t)bytes) == 0 && cairn_random(&key, sizeof key, NULL) == CAIRN_OK) {
        memory = map(fd, bytes);
    }
    if (memory == NULL) {
        cairn_close(&fd);
        *id = (cairn_shared_id){.fd = -1};
        return NULL;
    }
    *memory = key | 1U;
    *id = (cairn_shared_id){.key = *memory, .pid = getpid(), .fd = fd};
    return memory;
}

/* The pid or the descriptor may have been reused. */
static bool is_memory_of(int fd, const cairn_shared_id *id, size_t bytes)
{
    struct stat status;
    uint64_t key = 0;

    return fstat(fd, &status) == 0 && S_ISREG(status.st_mode) && (size_t)status.st_size == bytes &&
           cairn_pread_all(fd, &key, sizeof key, 0) == (ssize_t)sizeof key && key == id->key;
}

void *cairn_shared_map(const cairn_shared_id *id, size_t bytes)
{
    char path[CAIRN_PATH_BYTES];
    const int flags = O_RDWR | O_CLOEXEC | O_NOCTTY | O_NONBLOCK;
    int fd = id->key == 0 ? -1 : open(cairn_proc_path(path, id->pid, "fd/%d", id->fd), flags);
    void *memory = fd >= 0 && is_memory_of(fd, id, bytes) ? map(fd, bytes) : NULL;

    cairn_close(&fd);
    return memory;
}
