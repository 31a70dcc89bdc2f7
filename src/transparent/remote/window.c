/* Shared memory for the front. The process may be saved and restored between any two instructions
 * here; window_memory.h has the rules that make this safe. */
#include "foundation/os/file.h"
#include "mpi/back.h"
#include "transparent/image/agent/agent.h"
#include "transparent/remote/attach.h"
#include "transparent/remote/window_memory.h"

#include <errno.h>
#include <signal.h>
#include <string.h>
#include <sys/mman.h>

static window_host *host;
static window_entry *table;

/* NULL, with errno set. */
static void *map(uint64_t offset, size_t bytes)
{
    cairn_agent_defer();
    int fd = remote_open_offered();

    /* The companion has died, and the keeper is about to kill this process. Other ranks must not
     * learn of an error, or they would end the run. */
    if (fd < 0 && errno != EMFILE && errno != ENFILE && errno != ENOMEM) {
        (void)raise(SIGKILL);
    }
    void *memory = fd < 0 ? MAP_FAILED : mmap(NULL, bytes, PROT_READ | PROT_WRITE, MAP_SHARED, fd, (off_t)offset);
    const int cause = errno;

    cairn_close(&fd);
    cairn_agent_allow();
    errno = cause;
    return memory == MAP_FAILED ? NULL : memory;
}

/* false: a limit on the size of files leaves no space for windows. */
static bool attach(void)
{
    if (table != NULL) {
        return true;
    }
    if (host == NULL && (host = map(0, window_host_bytes(back_size()))) == NULL) {
        remote_fail("MPI_Win_allocate_shared: cannot map the host's memory", errno);
    }
    atomic_store(&host->ranks[back_rank()].is_in_use, true);
    if (host->region_bytes > WINDOW_TABLE_BYTES) {
        table = map(window_region(host, back_rank()), WINDOW_TABLE_BYTES);
    }
    /* An earlier MPI program of this rank may have left windows behind. */
    for (size_t i = 0; table != NULL && i < host->ranks[back_rank()].entries; i++) {
        table[i].address = 0;
    }
    return table != NULL;
}

/* NULL: the table is full. */
static window_entry *free_entry(void)
{
    _Atomic uint32_t *entries = &host->ranks[back_rank()].entries;
    size_t i = 0;

    while (i < *entries && table[i].state != WINDOW_FREE) {
        i++;
    }
    if (i == WINDOW_ENTRIES) {
        return NULL;
    }
    *entries += i == *entries;
    return &table[i];
}

/* The first range of this rank's region that no window has, or 0. */
static uint64_t free_range(uint64_t bytes)
{
    const uint32_t entries = host->ranks[back_rank()].entries;
    const uint64_t end = window_region(host, back_rank() + 1);
    uint64_t offset = window_region(host, back_rank()) + WINDOW_TABLE_BYTES;

    for (uint64_t tried = 0; tried != offset && bytes <= end - offset;) {
        tried = offset;
        for (const window_entry *other = table; other < table + entries; other++) {
            if (other->state != WINDOW_FREE && other->own == 0 && other->offset < offset + bytes &&
                offset < other->offset + other->bytes) {
                offset = other->offset + other->bytes;
            }
        }
    }
    return bytes <= end - offset ? offset : 0;
}

/* A program may have learnt before a restore that the two ranks share a host. An error that it
 * could not get otherwise must not reach it. */
static bool is_beside(uint32_t first)
{
    if (host->ranks[first].is_here) {
        return true;
    }
    if (host->ranks[first].first_host == host->ranks[back_rank()].first_host) {
        host->ranks[back_rank()].missed = first + 1;
        back_abort(CAIRN_EXIT_NO_SNAPSHOT, NULL);
    }
    return false;
}

static void *join(window_entry *entry, uint32_t first)
{
    if (!is_beside(first)) {
        return NULL;
    }
    entry->state = WINDOW_JOINED;
    return is_beside(first) ? map(entry->offset, entry->bytes) : NULL; /* it may have moved just before */
}

void *back_shared_map(const back_sharers *sharers, size_t bytes)
{
    if (remote_is_alone()) {
        return remote_map_private(bytes);
    }
    window_entry *entry = attach() && bytes < host->region_bytes ? free_entry() : NULL;
    void *memory = NULL;

    if (entry != NULL) {
        entry->own = sharers->own;
        entry->count = sharers->count;
        entry->bytes = (bytes + WINDOW_PAGE - 1) / WINDOW_PAGE * WINDOW_PAGE;
        entry->offset = sharers->own == 0 ? free_range(entry->bytes) : 0;
        entry->state = WINDOW_RESERVED;
    }
    const uint64_t offset = sharers->maximum(sharers->context, entry == NULL ? 0 : entry->offset);

    if (entry != NULL && offset != 0) {
        entry->offset = offset;
        memory = join(entry, sharers->ranks[0]);
    }
    if (sharers->maximum(sharers->context, memory == NULL) != 0 || memory == NULL) {
        if (memory != NULL) {
            (void)munmap(memory, entry->bytes);
        }
        if (entry != NULL) {
            entry->state = WINDOW_FREE;
        }
        return NULL;
    }
    entry->address = (uintptr_t)memory;
    entry->state = WINDOW_LIVE;
    (void)sharers->maximum(sharers->context, 0);
    return memory;
}

void back_shared_unmap(const back_sharers *sharers, void *memory, size_t bytes)
{
    if (remote_is_alone()) {
        (void)munmap(memory, bytes);
        return;
    }
    window_entry *entry = table;

    while (entry->state != WINDOW_LIVE || entry->address != (uintptr_t)memory) {
        entry++;
    }
    entry->state = WINDOW_RESERVED;
    (void)sharers->maximum(sharers->context, 0);
    if (sharers->own == 0 && madvise(memory, entry->bytes, MADV_REMOVE) != 0) {
        memset(memory, 0, bytes); /* locked pages cannot be removed */
    }
    (void)munmap(memory, entry->bytes);
    entry->state = WINDOW_FREE;
}

/* Ranks that map each other's memory would have to share a host again after a restore. */
bool back_has_direct_access(void)
{
    return false;
}

bool back_direct_begin(void)
{
    return false;
}

void back_direct_end(void)
{
}
