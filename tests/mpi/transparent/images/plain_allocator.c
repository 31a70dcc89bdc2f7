/* A program with an allocator of its own, which prints how often that was called before main. The
 * allocator aborts if it is given another one's block. With SERIAL the program uses no MPI. */
#include <dlfcn.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#ifndef SERIAL
#include <mpi.h>
#endif

#define EXPORTED  __attribute__((visibility("default")))
#define ALIGNMENT 16

static char heap[1 << 28];
static atomic_size_t used;
static atomic_int calls;

/* A block has its size before it, and is never used again. */
static void *take(size_t alignment, size_t bytes)
{
    const size_t at = atomic_fetch_add(&used, bytes + alignment + sizeof bytes) + alignment + sizeof bytes;

    calls++;
    if (at + bytes > sizeof heap) {
        abort();
    }
    size_t *const block = (size_t *)((uintptr_t)&heap[at] & -alignment);

    block[-1] = bytes;
    return block;
}

static size_t size_of(const size_t *block)
{
    if (block != NULL && (uintptr_t)block - (uintptr_t)heap >= sizeof heap) {
        abort();
    }
    return block != NULL ? block[-1] : 0;
}

EXPORTED void *malloc(size_t size)
{
    return take(ALIGNMENT, size);
}

EXPORTED void *calloc(size_t nmemb, size_t size)
{
    return take(ALIGNMENT, nmemb * size);
}

EXPORTED void *aligned_alloc(size_t alignment, size_t size)
{
    return take(alignment, size);
}

EXPORTED int posix_memalign(void **memptr, size_t alignment, size_t size)
{
    *memptr = take(alignment, size);
    return 0;
}

EXPORTED void *realloc(void *ptr, size_t size)
{
    const size_t had = size_of(ptr);

    return memcpy(take(ALIGNMENT, size), ptr != NULL ? ptr : heap, had < size ? had : size);
}

EXPORTED void free(void *ptr)
{
    calls++;
    (void)size_of(ptr);
}

/* The arguments are libraries. To load them, the dynamic linker replaces some of its blocks. */
int main(int argc, char **argv)
{
    printf("%d calls before main\n", calls);
    for (int i = 1; i < argc; i++) {
        if (dlopen(argv[i], RTLD_NOW | RTLD_GLOBAL) == NULL) {
            return 1;
        }
    }
#ifndef SERIAL
    MPI_Init(&argc, &argv);
    MPI_Barrier(MPI_COMM_WORLD);
    MPI_Finalize();
#endif
    return 0;
}
