#include "rank/snapshot/captured/arena.h"

#include "foundation/os/memory/available.h"

#include <sys/mman.h>

#define HUGE_BYTES ((size_t)2 << 20)
#define PAGE_BYTES 4096
/* Other ranks of the host grow their arenas at the same time. So the available memory is read again
 * after each step, and a step is so small a share of it that all of them can take one. */
#define STEP_SHARE     512
#define STEP_BYTES_MAX ((size_t)64 << 20)
#define MARGIN_BYTES   ((uint64_t)16 << 20) /* for compressing and writing */

static size_t whole_pages(size_t bytes)
{
    return (bytes + HUGE_BYTES - 1) / HUGE_BYTES * HUGE_BYTES;
}

static void shrink(sized_arena *arena, size_t bytes)
{
    const size_t kept = whole_pages(bytes);

    if (kept < whole_pages(arena->bytes) && munmap(arena->data + kept, whole_pages(arena->bytes) - kept) == 0) {
        *arena = (sized_arena){kept == 0 ? NULL : arena->data, kept};
    }
}

bool cairn_arena_extend(sized_arena *arena, size_t bytes)
{
    if (bytes <= arena->bytes) {
        return true;
    }
    if (bytes > PTRDIFF_MAX) {
        return false;
    }
    const size_t size = whole_pages(bytes);
    char *data = arena->data == NULL ? mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0)
                                     : mremap(arena->data, whole_pages(arena->bytes), size, MREMAP_MAYMOVE);

    if (data == MAP_FAILED) {
        return false;
    }
    (void)madvise(data, size, MADV_HUGEPAGE);
    (void)madvise(data, size, MADV_DONTFORK); /* a fork would make every page fault again */
    *arena = (sized_arena){data, size};
    return true;
}

/* Returns how many of the missing bytes to bring in next; 0: they would not all fit. */
static size_t next_step(size_t missing)
{
    const uint64_t available = cairn_memory_available("");
    size_t step = STEP_BYTES_MAX;

    if (available != 0) {
        if (available < MARGIN_BYTES + missing + (missing / 64)) {
            return 0;
        }
        step = available / STEP_SHARE < step ? whole_pages((size_t)(available / STEP_SHARE)) : step;
    }
    return missing < step ? missing : step;
}

bool cairn_arena_fits(size_t bytes)
{
    return next_step(bytes) != 0;
}

/* If `wanted` becomes false, the arena keeps the size that it has reached. */
static bool grow_while(sized_arena *arena, size_t bytes, const atomic_bool *wanted)
{
    const size_t before = whole_pages(arena->bytes);
    size_t present = before;

    if (!cairn_arena_extend(arena, bytes)) {
        return false;
    }
    while (present < arena->bytes && (wanted == NULL || atomic_load(wanted))) {
        const size_t end = present + next_step(arena->bytes - present);

        if (end == present) {
            shrink(arena, before);
            return false;
        }
        for (; present < end; present += PAGE_BYTES) {
            ((volatile char *)arena->data)[present] = 0;
        }
    }
    shrink(arena, present);
    return true;
}

bool cairn_arena_grow(sized_arena *arena, size_t bytes)
{
    return grow_while(arena, bytes, NULL);
}

void cairn_arena_trim(sized_arena *arena, size_t used)
{
    shrink(arena, used + (used / 16));
}

void cairn_next_arena_init(next_arena *next)
{
    *next = (next_arena){.plenty = cairn_memory_available("") / 2};
    (void)pthread_mutex_init(&next->mutex, NULL);
}

void cairn_next_arena_free(next_arena *next)
{
    shrink(&next->arena, 0);
    (void)pthread_mutex_destroy(&next->mutex);
}

sized_arena cairn_next_arena_take(next_arena *next)
{
    atomic_store(&next->preparing, false);
    (void)pthread_mutex_lock(&next->mutex);
    const sized_arena taken = next->arena;
    next->arena = (sized_arena){0};
    (void)pthread_mutex_unlock(&next->mutex);
    return taken;
}

void cairn_next_arena_put(next_arena *next, sized_arena arena)
{
    sized_arena smaller = arena;

    atomic_store(&next->preparing, false);
    (void)pthread_mutex_lock(&next->mutex);
    if (arena.bytes > next->arena.bytes) {
        smaller = next->arena;
        next->arena = arena;
    }
    (void)pthread_mutex_unlock(&next->mutex);
    shrink(&smaller, 0);
}

void cairn_next_arena_maintain(next_arena *next, size_t bytes)
{
    (void)pthread_mutex_lock(&next->mutex);
    if (atomic_load(&next->preparing)) {
        (void)grow_while(&next->arena, bytes, &next->preparing); /* the capture reports a failure */
    } else if (next->arena.data != NULL && cairn_memory_available("") < next->plenty) {
        shrink(&next->arena, 0);
    }
    (void)pthread_mutex_unlock(&next->mutex);
}
