/* The dynamic linker calls the program's allocator through four pointers among its read-only data.
 * They have no symbols, so they are found by their values, and are then led to this file.
 *
 * A later dlopen may free or enlarge a block that the linker has got here. So those blocks are
 * listed, and the pointers to free and realloc stay replaced. Before glibc 2.34, libdl also frees
 * some of the linker's blocks, without these pointers. */
#include "foundation/os/rank/linker_heap.h"

#include "foundation/os/rank/relocations.h"
#include "foundation/os/rank/symbols.h"

#include <gnu/libc-version.h>
#include <stdatomic.h>
#include <string.h>

#define BLOCKS_MAX 1024 /* a library takes about six; any beyond these are the program's */

enum { FREE, REALLOC, MALLOC, CALLOC, FUNCTIONS };

typedef union allocator {
    struct {
        void (*release)(void *);
        void *(*resize)(void *, size_t);
        void *(*allocate)(size_t);
        void *(*allocate_zeros)(size_t, size_t);
    };
    void *functions[FUNCTIONS];
} allocator;

static allocator of_program, of_library;
static cairn_symbols linker;
static void *const *pointers[FUNCTIONS];
static atomic_bool is_diverted;
static void *_Atomic blocks[BLOCKS_MAX];

/* Returns the place of a block in the list, or NULL. The place is the caller's until it is set. */
static void *_Atomic *take_place(void *block)
{
    for (size_t i = 0; i < BLOCKS_MAX; i++) {
        void *expected = block;

        if (blocks[i] == block && atomic_compare_exchange_strong(&blocks[i], &expected, (void *)&linker)) {
            return &blocks[i];
        }
    }
    return NULL;
}

static void release(void *block)
{
    void *_Atomic *const place = block != NULL || is_diverted ? take_place(block) : NULL;

    if (place == NULL) {
        of_program.release(block);
        return;
    }
    *place = NULL;
    of_library.release(block);
}

static void *resize(void *block, size_t bytes)
{
    void *_Atomic *const place = block != NULL || is_diverted ? take_place(block) : NULL;

    if (place == NULL) {
        return of_program.resize(block, bytes);
    }
    void *const resized = of_library.resize(block, bytes);

    *place = resized != NULL || bytes == 0 ? resized : block;
    return resized;
}

static void *allocate(size_t bytes)
{
    return resize(NULL, bytes);
}

static void *allocate_zeros(size_t count, size_t size)
{
    size_t bytes = 0;
    void *const block = __builtin_mul_overflow(count, size, &bytes) ? NULL : allocate(bytes);

    return block != NULL ? memset(block, 0, bytes) : NULL;
}

/* Returns NULL unless exactly one word has this value. */
static void *const *find_pointer(const void *function)
{
    void *const *found = NULL;
    size_t count = 0;

    for (size_t i = 0; i < linker.object.dlpi_phnum; i++) {
        const ElfW(Phdr) *const segment = &linker.object.dlpi_phdr[i];
        void *const *const words = (void *const *)(linker.object.dlpi_addr + segment->p_vaddr);

        for (size_t j = 0; segment->p_type == PT_GNU_RELRO && j < segment->p_memsz / sizeof *words; j++) {
            if (words[j] == function) {
                found = &words[j];
                count++;
            }
        }
    }
    return count == 1 ? found : NULL;
}

static bool find_functions(void)
{
    static const char *const names[FUNCTIONS] = {"free", "realloc", "malloc", "calloc"};
    cairn_symbols library;

    if (strverscmp(gnu_get_libc_version(), "2.34") < 0 || !cairn_symbols_at(gnu_get_libc_release(), &library) ||
        !cairn_symbols_at((const void *)_r_debug.r_ldbase, &linker)) {
        return false;
    }
    for (size_t i = 0; i < FUNCTIONS; i++) {
        of_program.functions[i] = cairn_symbols_search(NULL, names[i], NULL);
        of_library.functions[i] = cairn_symbols_address(&library, names[i]);
        pointers[i] = find_pointer(of_program.functions[i]);
        if (pointers[i] == NULL || of_library.functions[i] == NULL) {
            return false;
        }
    }
    return of_program.allocate != of_library.allocate;
}

static void set_pointers(const allocator *functions, size_t first)
{
    for (size_t i = first; i < FUNCTIONS; i++) {
        cairn_relocations_set(&linker.object, (uintptr_t)pointers[i], (uintptr_t)functions->functions[i]);
    }
}

void cairn_linker_heap_begin(void)
{
    static bool has_functions;

    has_functions = has_functions || find_functions();
    if (has_functions) {
        set_pointers(&(allocator){{release, resize, allocate, allocate_zeros}}, FREE);
        is_diverted = true;
    }
}

void cairn_linker_heap_end(void)
{
    if (atomic_exchange(&is_diverted, false)) {
        set_pointers(&of_program, MALLOC);
    }
}
