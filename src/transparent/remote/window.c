/* Shared memory for the front. The process may be saved and restored between any two instructions
 * here; window_memory.h has the rules that make this safe.
 *
 * process_vm_readv could also reach the windows of MPI_Win_create. But it costs a system call,
 * needs the target's id in the origin's PID namespace, and is subject to Yama. */
#include "foundation/os/file.h"
#include "mpi/back.h"
#include "transparent/image/agent/agent.h"
#include "transparent/remote/attach.h"
#include "transparent/remote/window_memory.h"

#include <errno.h>
#include <signal.h>
#include <string.h>
#include <sys/mman.h>

/* A snapshot has every page of a segment, but only the touched pages of private memory. */
#define SEGMENT_BYTES_MAX ((UINT64_C(1) << 30) + (UINT64_C(2) * CAIRN_PAGE_BYTES))
#define SEGMENTS_MAX      1024 /* each makes the search for a free range longer */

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

/* Unmaps a window that no rank uses any more. Its range is zeros for the next one. */
static void release(window_entry *entry, void *memory)
{
    entry->state = WINDOW_RESERVED;
    if (entry->own == 0 && madvise(memory, entry->bytes, MADV_REMOVE) != 0) {
        memset(memory, 0, entry->bytes); /* locked pages cannot be removed */
    }
    (void)munmap(memory, entry->bytes);
    entry->state = WINDOW_FREE;
}

/* An earlier MPI program of this rank may have left windows behind. Those with other sharers
 * remain. */
static void abandon(window_entry *entry)
{
    void *memory = entry->state == WINDOW_LIVE && entry->count == 1 ? map(entry->offset, entry->bytes) : NULL;

    entry->address = 0;
    if (memory != NULL) {
        release(entry, memory);
    }
}

static bool map_host(void)
{
    return host != NULL || (host = map(0, window_host_bytes(back_size()))) != NULL;
}

/* false: a limit on the size of files leaves no space for windows. */
static bool attach(void)
{
    if (table != NULL) {
        return true;
    }
    if (!map_host()) {
        remote_fail("MPI_Win_allocate_shared: cannot map the host's memory", errno);
    }
    atomic_store(&host->ranks[back_rank()].is_in_use, true);
    if (host->region_bytes > WINDOW_TABLE_BYTES) {
        table = map(window_region(host, back_rank()), WINDOW_TABLE_BYTES);
    }
    for (size_t i = 0; table != NULL && i < host->ranks[back_rank()].entries; i++) {
        abandon(&table[i]);
    }
    return table != NULL;
}

/* NULL: the first `limit` entries are taken. */
static window_entry *free_entry(size_t limit)
{
    _Atomic uint32_t *entries = &host->ranks[back_rank()].entries;
    size_t i = 0;

    while (i < *entries && i < limit && table[i].state != WINDOW_FREE) {
        i++;
    }
    if (i == limit) {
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

/* NULL: there is no entry. Its offset is 0 unless this is the first sharer, and a range is free. */
static window_entry *reserve(uint32_t own, uint32_t count, size_t bytes, size_t limit)
{
    window_entry *entry = attach() && bytes < host->region_bytes ? free_entry(limit) : NULL;

    if (entry != NULL) {
        entry->own = own;
        entry->count = count;
        entry->bytes = (bytes + CAIRN_PAGE_BYTES - 1) / CAIRN_PAGE_BYTES * CAIRN_PAGE_BYTES;
        entry->offset = own == 0 ? free_range(entry->bytes) : 0;
        entry->state = WINDOW_RESERVED;
    }
    return entry;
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
    window_entry *entry = reserve(sharers->own, sharers->count, bytes, WINDOW_ENTRIES);
    void *memory = NULL;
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
    release(entry, memory);
}

/* ---------------------------------------------------------------- segments */

/* A restore may change this. Where lanes are turned off, so are direct accesses. */
static bool is_neighbour(uint32_t rank)
{
    return remote_port.header != NULL && remote_port.addresses[rank].pid != 0 && host->ranks[rank].is_here;
}

static bool has_neighbour(const uint32_t *ranks, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        if (is_neighbour(ranks[i])) {
            return true;
        }
    }
    return false;
}

/* A segment is named by its offset and its entry. */
void *back_segment_create(const uint32_t *ranks, uint32_t count, size_t bytes, back_segment *segment)
{
    const bool is_useful =
        !remote_is_alone() && bytes <= SEGMENT_BYTES_MAX && map_host() && has_neighbour(ranks, count);
    window_entry *entry = is_useful ? reserve(0, 1, bytes, SEGMENTS_MAX) : NULL;

    if (entry == NULL) {
        return NULL;
    }
    void *memory = entry->offset != 0 ? map(entry->offset, entry->bytes) : NULL;

    entry->address = (uintptr_t)memory;
    entry->state = memory != NULL ? WINDOW_LIVE : WINDOW_FREE;
    if (memory != NULL) {
        *segment = (back_segment){{entry->offset, (uint64_t)(entry - table)}};
    }
    return memory;
}

void back_segment_free(const back_segment *segment, void *memory, size_t bytes)
{
    (void)bytes;
    release(&table[segment->words[1]], memory);
}

/* A restore maps the same range of its host's memfd, whether or not that rank is there. */
void *back_segment_map(uint32_t rank, const back_segment *segment, size_t bytes)
{
    return is_neighbour(rank) ? map(segment->words[0], bytes) : NULL;
}

/* No image is of the middle of an access, whose target may be on another host after a restore. */
bool back_direct_begin(uint32_t rank)
{
    cairn_agent_defer();
    if (rank == back_rank() || (is_neighbour(rank) && !remote_port.header->is_traced)) { /* a trace needs messages */
        return true;
    }
    cairn_agent_allow();
    return false;
}

void back_direct_end(void)
{
    cairn_agent_allow();
}
