/* Noticing that the program frees protected memory. Fortran does so implicitly: in an assignment,
 * at the end of a procedure, and after passing a copy. A snapshot would then hold garbage.
 *
 * The link options --wrap=free and --wrap=realloc send the program's own calls here, from any
 * thread. Without them nothing is noticed. */
#include "binding.h"

#include <pthread.h>
#include <stdatomic.h>

enum { BUCKET_BITS = 12 };

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static entry *_Atomic buckets[1 << BUCKET_BITS]; /* by address; most are empty, which needs no lock */
static entry *_Atomic freed;

static entry *_Atomic *bucket_of(const void *data)
{
    return &buckets[((uint64_t)(uintptr_t)data * 0x9e3779b97f4a7c15U) >> (64 - BUCKET_BITS)];
}

static void push(entry *_Atomic *list, entry *e)
{
    e->next_watched = *list;
    *list = e;
}

static void remove_from(entry *_Atomic *list, const entry *e)
{
    if (*list == e) {
        *list = e->next_watched;
        return;
    }
    for (entry *before = *list; before != NULL; before = before->next_watched) {
        if (before->next_watched == e) {
            before->next_watched = e->next_watched;
            return;
        }
    }
}

void cairn_f_watch(entry *e, void *data)
{
    (void)pthread_mutex_lock(&lock);
    remove_from(bucket_of(e->watched), e);
    remove_from(&freed, e);
    e->watched = data;
    if (data != NULL) {
        push(bucket_of(data), e);
    }
    (void)pthread_mutex_unlock(&lock);
}

const entry *cairn_f_freed(void)
{
    return freed;
}

/* The load is relaxed, since the program itself orders a free after the call that watches. */
static void notice(const void *data)
{
    entry *_Atomic *bucket = bucket_of(data);
    entry *next;

    if (atomic_load_explicit(bucket, memory_order_relaxed) == NULL) {
        return;
    }
    (void)pthread_mutex_lock(&lock);
    for (entry *e = *bucket; e != NULL; e = next) {
        next = e->next_watched;
        if (e->watched == data) {
            remove_from(bucket, e);
            push(&freed, e);
        }
    }
    (void)pthread_mutex_unlock(&lock);
}

/* Weak, for a link without the options, or with wrappers of the program's own. */
// NOLINTBEGIN(readability-identifier-naming): the linker's names
__attribute__((weak)) void __real_free(void *data);
__attribute__((weak)) void *__real_realloc(void *data, size_t bytes);

__attribute__((weak)) void __wrap_free(void *data)
{
    notice(data);
    __real_free(data);
}

__attribute__((weak)) void *__wrap_realloc(void *data, size_t bytes)
{
    notice(data);
    return __real_realloc(data, bytes);
}
// NOLINTEND(readability-identifier-naming)
