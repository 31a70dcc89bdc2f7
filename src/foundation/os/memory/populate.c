/* One thread, a large page at a time, so that it ends soon after it is told to. */
#include "foundation/os/memory/populate.h"

#include "foundation/arch/core.h"
#include "foundation/os/thread.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>

#ifndef MADV_POPULATE_WRITE
#define MADV_POPULATE_WRITE 23
#endif

#define WORTH_BYTES ((size_t)8 << 20)

struct cairn_populate {
    pthread_t thread;
    atomic_bool stop;  /* it is relaxed, since the join orders all else */
    char *first, *end; /* whole large pages */
};

static void *main_of(void *argument)
{
    cairn_populate *c = argument;

    for (char *at = c->end; at > c->first && !atomic_load_explicit(&c->stop, memory_order_relaxed);) {
        at -= CAIRN_MEMORY_STEP_BYTES;
        if (madvise(at, CAIRN_MEMORY_STEP_BYTES, MADV_POPULATE_WRITE) != 0) {
            break;
        }
    }
    return NULL;
}

cairn_populate *cairn_populate_begin(void *data, size_t bytes)
{
    char *first =
        (char *)data + (CAIRN_MEMORY_STEP_BYTES - (uintptr_t)data % CAIRN_MEMORY_STEP_BYTES) % CAIRN_MEMORY_STEP_BYTES;
    char *end = (char *)data + bytes - ((uintptr_t)data + bytes) % CAIRN_MEMORY_STEP_BYTES;
    cairn_populate *c;
    int failed;

    if (bytes < CAIRN_MEMORY_STEP_BYTES || end <= first) {
        return NULL;
    }
    (void)madvise(first, (size_t)(end - first), MADV_HUGEPAGE);
    if (bytes < WORTH_BYTES || (c = calloc(1, sizeof *c)) == NULL) {
        return NULL;
    }
    c->first = first;
    c->end = end;
    failed = cairn_thread_start(&c->thread, main_of, c);
    if (failed != 0) {
        free(c);
        return NULL;
    }
    return c;
}

void cairn_populate_end(cairn_populate *c)
{
    if (c != NULL) {
        atomic_store_explicit(&c->stop, true, memory_order_relaxed);
        (void)pthread_join(c->thread, NULL);
        free(c);
    }
}

static bool is_zero(const char *data, size_t bytes)
{
    return data[0] == 0 && memcmp(data, data + 1, bytes - 1) == 0;
}

void cairn_copy_sparsely(void *to, const void *from, size_t bytes)
{
    for (size_t at = 0, step = 0; at < bytes; at += step) {
        char *const page = (char *)to + at;
        const char *const source = (const char *)from + at;

        step = CAIRN_PAGE_BYTES - ((uintptr_t)page % CAIRN_PAGE_BYTES);
        step = step < bytes - at ? step : bytes - at;
        if (!is_zero(source, step) || !is_zero(page, step)) {
            memcpy(page, source, step);
        }
    }
}
