#include "rank/snapshot/copy/discardable.h"

#include "rank/snapshot/copy/arena.h"

#include <stdlib.h>
#include <sys/mman.h>

#define PAGE_WORDS (CAIRN_PAGE_BYTES / sizeof(word))
#define NO_WITNESS UINT16_MAX

typedef uint64_t __attribute__((may_alias)) word;

static size_t pages_in(size_t bytes)
{
    return (bytes + CAIRN_PAGE_BYTES - 1) / CAIRN_PAGE_BYTES;
}

static word *page_at(const cairn_discardable *memory, size_t page)
{
    return (word *)(void *)(memory->data + (page * CAIRN_PAGE_BYTES));
}

static uint16_t find_witness(const word *words)
{
    for (size_t line = 0; line < PAGE_WORDS; line += 8) {
        const word *w = words + line;

        if ((w[0] | w[1] | w[2] | w[3] | w[4] | w[5] | w[6] | w[7]) != 0) {
            while (*w == 0) {
                w++;
            }
            return (uint16_t)(w - words);
        }
    }
    return NO_WITNESS;
}

/* An offer of a part of a huge page would split it. */
static size_t last_border(const cairn_discardable *memory, size_t end)
{
    const size_t beyond = ((uintptr_t)memory->data + end) % CAIRN_MEMORY_STEP_BYTES;

    return end > beyond ? end - beyond : 0;
}

void cairn_discardable_extend(cairn_discardable *memory, size_t end)
{
    const size_t witnessed = atomic_load(&memory->witnessed);

    end = end < memory->bytes ? last_border(memory, end) : memory->bytes;
    if (end <= memory->offered) {
        return;
    }
    if (memory->witnesses == NULL) {
        memory->witnesses = malloc(pages_in(memory->bytes) * sizeof *memory->witnesses);
    }
    if (memory->witnesses == NULL) {
        return;
    }
    for (size_t page = pages_in(witnessed); page < pages_in(end); page++) {
        memory->witnesses[page] = find_witness(page_at(memory, page));
    }
    atomic_store(&memory->witnessed, end > witnessed ? end : witnessed);
    (void)madvise(memory->data + memory->offered, end - memory->offered, MADV_FREE);
    memory->offered = end;
}

static bool has_witness(const cairn_discardable *memory, size_t page)
{
    const uint16_t witness = memory->witnesses[page];

    return witness == NO_WITNESS || ((const volatile word *)page_at(memory, page))[witness] != 0;
}

bool cairn_discardable_is_intact(const cairn_discardable *memory, size_t begin, size_t end)
{
    atomic_thread_fence(memory_order_seq_cst); /* the caller's reads come first */
    const size_t witnessed = atomic_load(&memory->witnessed);

    for (size_t page = begin / CAIRN_PAGE_BYTES; begin < end && page < pages_in(end < witnessed ? end : witnessed);
         page++) {
        if (!has_witness(memory, page)) {
            return false;
        }
    }
    return true;
}

/* The kernel keeps a page that was written to. The write must not be to the witness, since it would
 * restore that in a page which is taken just before. */
bool cairn_discardable_pin(cairn_discardable *memory)
{
    for (size_t page = 0; page < pages_in(memory->offered); page++) {
        volatile word *const other = page_at(memory, page) + (memory->witnesses[page] == 0);

        if (memory->witnesses[page] != NO_WITNESS) {
            const word value = *other;

            *other = value;
            atomic_thread_fence(memory_order_seq_cst);
        }
        if (!has_witness(memory, page)) {
            return false;
        }
    }
    memory->offered = 0;
    return true;
}

void cairn_discardable_free(cairn_discardable *memory)
{
    free(memory->witnesses);
    *memory = (cairn_discardable){0};
}
