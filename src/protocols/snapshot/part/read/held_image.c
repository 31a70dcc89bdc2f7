/* The threads of a check take turns, each with the next blocks, so the disk still sees one reader
 * that proceeds through the file. */
#include "protocols/snapshot/part/read/held_image.h"

#include "foundation/arch/core.h"
#include "foundation/base/meter.h"
#include "foundation/os/host.h"
#include "foundation/os/thread.h"

#include <stdlib.h>
#include <sys/mman.h>

#define STEP_BYTES       CAIRN_MEMORY_STEP_BYTES
#define THREADS_MAX      8
#define THREAD_BYTES_MIN ((uint64_t)32 << 20)             /* less is not worth another thread */
#define CACHE_KEPT_BYTES (THREADS_MAX * (2 * STEP_BYTES)) /* another thread may still be so far behind */

/* What the threads share, under the mutex. */
typedef struct image_check {
    cairn_held_image *held;
    const cairn_stored_part *part;
    const cairn_state *image;
    const cairn_blocks *blocks;
    cairn_memory_grant *grant;
    pthread_mutex_t mutex;
    size_t next;       /* the first block that no thread has taken */
    uint64_t offset;   /* of that block in the image */
    size_t granted;    /* so many bytes may be held without asking again */
    cairn_error error; /* the first one */
} image_check;

typedef struct turn {
    size_t first, count; /* of its blocks */
    char *data;          /* where they are held; NULL: they are only checked */
} turn;

/* Whether the bytes up to `end` can be held. After one refusal nothing more is. */
static bool extend_held(image_check *check, uint64_t end)
{
    cairn_held_image *const held = check->held;

    if (held->data == NULL || held->bytes < check->offset) {
        return false;
    }
    while (check->granted < end) {
        const size_t more = check->grant(check->granted, (size_t)check->image->bytes);

        if (more <= check->granted) {
            return false;
        }
        check->granted = more;
    }
    held->bytes = end;
    return true;
}

/* Takes the blocks up to the end of the present step. There are none after an error. */
static turn take_turn(image_check *check)
{
    (void)pthread_mutex_lock(&check->mutex);
    const uint64_t step_end = (check->offset / STEP_BYTES + 1) * STEP_BYTES;
    turn taken = {.first = check->next};
    uint64_t end = check->offset;

    while (check->error.status == CAIRN_OK && check->next < check->blocks->count && end < step_end) {
        end += check->blocks->items[check->next++].bytes;
    }
    taken.count = check->next - taken.first;
    if (taken.count > 0 && extend_held(check, end)) {
        taken.data = check->held->data + check->offset;
    }
    check->offset = end;
    (void)pthread_mutex_unlock(&check->mutex);
    return taken;
}

static void note_error(image_check *check, const cairn_error *error)
{
    (void)pthread_mutex_lock(&check->mutex);
    if (check->error.status == CAIRN_OK) {
        check->error = *error;
    }
    (void)pthread_mutex_unlock(&check->mutex);
}

/* What is held leaves the page cache, whose pages then serve for the next blocks. */
static void *take_turns(void *context)
{
    image_check *const check = context;
    cairn_block_reader reader = cairn_block_reader_begin(check->part);
    cairn_error error;

    for (turn own = take_turn(check); own.count > 0; own = take_turn(check)) {
        if (cairn_block_read_image(&reader, check->image, own.first, own.count, own.data, &error) != CAIRN_OK) {
            note_error(check, &error);
        } else if (own.data != NULL) {
            cairn_block_drop_before(&reader, &check->blocks->items[own.first], CACHE_KEPT_BYTES);
        }
    }
    cairn_block_reader_end(&reader);
    return NULL;
}

/* Only reserves addresses. If that fails, nothing is held. */
static void reserve(cairn_held_image *held, size_t bytes)
{
    const size_t steps = (bytes / STEP_BYTES) + 2; /* one for the last bytes, and one to align the first */
    const int flags = MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE;

    held->is_freed = calloc(steps, sizeof *held->is_freed);
    if (held->is_freed == NULL) {
        return;
    }
    char *const mapping = mmap(NULL, steps * STEP_BYTES, PROT_READ | PROT_WRITE, flags, -1, 0);

    if (mapping == MAP_FAILED) {
        return;
    }
    held->mapping = mapping;
    held->mapped_bytes = steps * STEP_BYTES;
    held->data = mapping + STEP_BYTES - ((uintptr_t)mapping % STEP_BYTES);
    (void)madvise(mapping, held->mapped_bytes, CAIRN_HUGE_PAGE_BYTES > STEP_BYTES ? MADV_NOHUGEPAGE : MADV_HUGEPAGE);
    (void)madvise(mapping, held->mapped_bytes, MADV_DONTFORK); /* a child would keep freed pages */
}

/* The caller's thread is one of them. */
static size_t count_threads(uint64_t bytes)
{
    const uint64_t useful = 1 + (bytes / THREAD_BYTES_MIN);
    const uint64_t usable = useful > 1 ? cairn_host_threads() : 1;
    const uint64_t count = useful < usable ? useful : usable;

    return count < THREADS_MAX ? (size_t)count : THREADS_MAX;
}

cairn_status cairn_held_image_read(cairn_held_image *held, const cairn_stored_part *part, const cairn_state *image,
                                   cairn_memory_grant *grant, cairn_error *error)
{
    image_check check = {.held = held,
                         .part = part,
                         .image = image,
                         .blocks = &part->blocks[image - part->manifest.states],
                         .grant = grant,
                         .mutex = PTHREAD_MUTEX_INITIALIZER,
                         .granted = grant(0, (size_t)image->bytes)};
    const size_t wanted = check.granted > 0 ? count_threads(image->bytes) : 1; /* stacks take memory too */
    pthread_t others[THREADS_MAX];
    size_t started = 0;

    if (check.granted > 0) {
        reserve(held, (size_t)image->bytes);
    }
    while (started + 1 < wanted && cairn_thread_start(&others[started], take_turns, &check) == 0) {
        started++;
    }
    (void)take_turns(&check);
    while (started > 0) {
        (void)pthread_join(others[--started], NULL);
    }
    return check.error.status == CAIRN_OK ? CAIRN_OK : cairn_fail(error, check.error.status, "%s", check.error.text);
}

static void free_passed(cairn_held_image *held)
{
    for (; held->passed_first < held->passed_end; held->passed_first++) {
        (void)madvise(held->data + (held->passed_first * STEP_BYTES), STEP_BYTES, MADV_DONTNEED);
        held->is_freed[held->passed_first] = true;
    }
}

const void *cairn_held_image_view(cairn_held_image *held, uint64_t offset, size_t bytes)
{
    const uint64_t end = offset + bytes;

    free_passed(held);
    if (offset >= held->bytes) {
        return NULL;
    }
    bool is_whole = end <= held->bytes;

    held->passed_first = (size_t)(offset / STEP_BYTES);
    held->passed_end = (size_t)((is_whole ? end : held->bytes) / STEP_BYTES);
    for (size_t step = held->passed_first; is_whole && step * STEP_BYTES < end; step++) {
        is_whole = !held->is_freed[step];
    }
    if (!is_whole) {
        return NULL;
    }
    cairn_meter_add(CAIRN_METER_READ, bytes);
    return held->data + offset;
}

void cairn_held_image_free(cairn_held_image *held)
{
    if (held->mapping != NULL) {
        (void)munmap(held->mapping, held->mapped_bytes);
    }
    free(held->is_freed);
    *held = (cairn_held_image){0};
}
