#include "rank/snapshot/copy/arena.h"

#include "rank/runtime/allowance.h"

#include <stdint.h>
#include <sys/mman.h>

/* Where memory is scarce, each step is offered to the kernel before the next one. */
#define SCARCE_STEP_BYTES    (2 * CAIRN_MEMORY_STEP_BYTES)
#define PLENTIFUL_STEP_BYTES ((size_t)64 << 20)
#define SLACK_SHARE          16 /* a state that shrinks by less keeps its arena */

static size_t mapped_bytes(size_t bytes)
{
    return (bytes + CAIRN_MEMORY_STEP_BYTES - 1) / CAIRN_MEMORY_STEP_BYTES * CAIRN_MEMORY_STEP_BYTES;
}

void cairn_arena_shrink(cairn_arena *arena, size_t bytes)
{
    const size_t kept = mapped_bytes(bytes);
    const size_t mapped = mapped_bytes(arena->bytes);

    if (bytes < arena->bytes && (kept == mapped || munmap(arena->data + kept, mapped - kept) == 0)) {
        arena->bytes = bytes;
    }
    if (arena->bytes == 0) {
        *arena = (cairn_arena){0};
    }
}

/* Only maps. mremap copies nothing. */
static bool extend(cairn_arena *arena, size_t bytes)
{
    const size_t size = mapped_bytes(bytes);
    char *data = arena->data == NULL ? mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0)
                                     : mremap(arena->data, mapped_bytes(arena->bytes), size, MREMAP_MAYMOVE);

    if (data == MAP_FAILED) {
        return false;
    }
    (void)munlock(data, size); /* after mlockall, the kernel could not take the pages */
    /* A page that is larger than a step would come in before the allowance has granted it. */
    (void)madvise(data, size, CAIRN_HUGE_PAGE_BYTES > CAIRN_MEMORY_STEP_BYTES ? MADV_NOHUGEPAGE : MADV_HUGEPAGE);
    (void)madvise(data, size, MADV_DONTFORK); /* a fork would make every page fault again */
    arena->data = data;
    arena->bytes = bytes;
    return true;
}

static void offer(cairn_arena *arena, size_t begin, size_t end)
{
    begin = begin / CAIRN_MEMORY_STEP_BYTES * CAIRN_MEMORY_STEP_BYTES;
    (void)madvise(arena->data + begin, mapped_bytes(end) - begin, MADV_FREE);
    arena->is_discardable = true;
}

void cairn_arena_offer(cairn_arena *arena)
{
    offer(arena, 0, arena->bytes);
}

/* The bytes before the first page that the kernel has taken. */
static size_t resident_bytes(const cairn_arena *arena)
{
    const size_t page = CAIRN_PAGE_BYTES;
    unsigned char pages[4096];

    for (size_t at = 0; at < arena->bytes;) {
        const size_t bytes = arena->bytes - at < sizeof pages * page ? arena->bytes - at : sizeof pages * page;

        if (mincore(arena->data + at, bytes, pages) != 0) {
            return at;
        }
        for (size_t i = 0; i * page < bytes; i++, at += page) {
            if ((pages[i] & 1) == 0) {
                return at;
            }
        }
    }
    return arena->bytes;
}

static void grow(cairn_arena *arena, size_t bytes, const atomic_bool *is_wanted)
{
    size_t present = arena->bytes;

    if (bytes <= present || bytes > PTRDIFF_MAX || !extend(arena, bytes)) {
        return;
    }
    for (size_t end = present; present == end && end < bytes;) {
        const bool is_scarce = bytes > CAIRN_ALLOWANCE_MIN && cairn_allowance_supply() != CAIRN_MEMORY_PLENTIFUL;
        const size_t step = is_scarce ? SCARCE_STEP_BYTES : PLENTIFUL_STEP_BYTES;
        const size_t begin = arena->is_discardable ? present : 0;

        end = (present / step + 1) * step < bytes ? (present / step + 1) * step : bytes;
        present = cairn_allowance_claim(arena->data, present, end, is_wanted);
        if (is_scarce) {
            offer(arena, begin, present);
        }
    }
    cairn_arena_shrink(arena, present);
}

size_t cairn_arena_fit(cairn_arena *arena, size_t wanted, const atomic_bool *is_wanted)
{
    cairn_arena_shrink(arena, mapped_bytes(wanted + (wanted / SLACK_SHARE)));
    if (arena->is_discardable) {
        cairn_arena_shrink(arena, resident_bytes(arena));
    }
    if (arena->bytes < wanted || (wanted > CAIRN_ALLOWANCE_MIN && cairn_allowance_supply() == CAIRN_MEMORY_SHORT)) {
        const size_t allowed = cairn_allowance(wanted, arena->bytes);

        cairn_arena_shrink(arena, allowed);
        grow(arena, allowed, is_wanted);
    }
    return arena->bytes < wanted ? arena->bytes : wanted;
}
