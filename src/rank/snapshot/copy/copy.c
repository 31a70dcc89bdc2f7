#include "rank/snapshot/copy/copy.h"

#include "foundation/os/time.h"
#include "rank/runtime/allowance.h"
#include "rank/snapshot/copy/discardable.h"

#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>

#define ALIGNMENT 64
/* Copied at a time. memcpy bypasses the cache only for tens of MiB, which is much faster. */
#define STEP_BYTES_MIN       ((size_t)8 << 20)
#define SCARCE_STEP_BYTES    ((size_t)64 << 20)
#define SCARCE_STEP_SHARE    4
#define PLENTIFUL_STEP_BYTES ((size_t)256 << 20)

/* One state. Its bytes from `lent` on are in the arena from `at` on. */
typedef struct piece {
    cairn_byte_source source;
    cairn_copy *copy;
    const char *array; /* NULL: it is the captured state */
    uint64_t bytes, lent, released;
    size_t at;
} piece;

struct cairn_copy {
    cairn_copy_order order;
    cairn_byte_source captured;
    cairn_discardable memory;
    size_t filled;    /* bytes of it that are final */
    size_t refreshed; /* where cairn_copy_refresh continues */
    uint64_t copied_bytes, lent_bytes;
    atomic_uint_least64_t reads;
    atomic_bool is_lost;
    _Atomic double returned_at;

    pthread_mutex_t mutex;     /* held while lent bytes are read */
    uint64_t unreleased, late; /* the lender waits for both */
    piece pieces[];            /* by the states' index */
};

static uint64_t smaller(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

static uint64_t round_up(uint64_t bytes, uint64_t unit)
{
    return (bytes + unit - 1) / unit * unit;
}

static uint64_t bytes_of(const cairn_state *state)
{
    return state->kind == CAIRN_STATE_BYTES ? 0 : state->bytes;
}

static bool has_captured(const cairn_state *states, size_t count)
{
    return count > 0 && states[count - 1].kind == CAIRN_STATE_CAPTURED;
}

size_t cairn_copy_whole_bytes(const cairn_state *states, size_t count)
{
    size_t bytes = 0;

    for (size_t i = 0; i < count; i++) {
        bytes += round_up(bytes_of(&states[i]), ALIGNMENT);
    }
    return bytes;
}

size_t cairn_copy_least_bytes(const cairn_state *states, size_t count)
{
    return has_captured(states, count) ? cairn_copy_whole_bytes(states, count - 1) : 0;
}

static cairn_status read_origin(const piece *from, uint64_t offset, size_t bytes, char *to, cairn_error *error)
{
    const cairn_byte_source *captured = &from->copy->captured;
    cairn_error cause;
    const void *data =
        from->array != NULL ? from->array + offset : captured->view(captured->context, offset, bytes, to, &cause);

    if (data == NULL) {
        return cairn_fail(error, cause.status, "%s", cause.text);
    }
    if (data != to) {
        memcpy(to, data, bytes);
    }
    return CAIRN_OK;
}

/* ---------------------------------------------------------------- the loan */

/* The caller holds the mutex, so that the lender never hears of an old loan during its next one. */
static void return_loan(cairn_copy *copy)
{
    if (copy->returned_at <= 0.0) {
        copy->returned_at = cairn_monotonic();
        if (copy->order.returned != NULL) {
            copy->order.returned(copy->order.context);
        }
    }
}

static void settle(cairn_copy *copy, uint64_t released, uint64_t late)
{
    (void)pthread_mutex_lock(&copy->mutex);
    copy->unreleased -= released;
    copy->late -= late;
    if (copy->unreleased == 0 && copy->late == 0) {
        return_loan(copy);
    }
    (void)pthread_mutex_unlock(&copy->mutex);
}

void cairn_copy_revoke(cairn_copy *copy)
{
    (void)pthread_mutex_lock(&copy->mutex);
    return_loan(copy);
    (void)pthread_mutex_unlock(&copy->mutex);
}

/* ---------------------------------------------------------------- the writer's source */

/* Lent bytes go through the buffer, so that a revocation need not wait for a slow disk. */
static const void *view(void *context, uint64_t offset, size_t bytes, void *buffer, cairn_error *error)
{
    const piece *from = context;
    cairn_copy *copy = from->copy;

    copy->reads++;
    if (bytes == 0) {
        return "";
    }
    if (offset >= from->lent) {
        return copy->memory.data + from->at + (offset - from->lent);
    }
    const size_t lent = smaller(bytes, from->lent - offset);

    (void)pthread_mutex_lock(&copy->mutex);
    const cairn_status status = copy->returned_at > 0.0
                                    ? cairn_fail(error, CAIRN_E_STOPPED, "the program has continued")
                                    : read_origin(from, offset, lent, buffer, error);
    (void)pthread_mutex_unlock(&copy->mutex);
    if (lent < bytes) {
        memcpy((char *)buffer + lent, copy->memory.data + from->at, bytes - lent);
    }
    return status == CAIRN_OK ? buffer : NULL;
}

/* The huge pages between `first` and `end` that were not wholly before `begin`. */
static void give_back(char *first, char *begin, char *end)
{
    const uintptr_t lowest = round_up((uintptr_t)first, CAIRN_MEMORY_STEP_BYTES);
    const uintptr_t started = (uintptr_t)begin / CAIRN_MEMORY_STEP_BYTES * CAIRN_MEMORY_STEP_BYTES;
    const uintptr_t from = started > lowest ? started : lowest;
    const uintptr_t to = (uintptr_t)end / CAIRN_MEMORY_STEP_BYTES * CAIRN_MEMORY_STEP_BYTES;

    if (from < to) {
        (void)madvise(first + (from - (uintptr_t)first), to - from, MADV_DONTNEED);
    }
}

/* A whole copy stays, for a rollback or the next cut. If memory is scarce it is discardable. */
static cairn_status release(void *context, uint64_t end, cairn_error *error)
{
    piece *from = context;
    cairn_copy *copy = from->copy;
    const uint64_t begin = from->released;

    if (end <= begin) {
        return CAIRN_OK;
    }
    from->released = end;
    if (begin < from->lent) {
        settle(copy, smaller(end, from->lent) - begin, 0);
    }
    if (end > from->lent) {
        const size_t first = from->at + (begin > from->lent ? begin - from->lent : 0);
        const size_t last = from->at + (end - from->lent);

        if (!cairn_discardable_is_intact(&copy->memory, first, last)) {
            copy->is_lost = true;
        } else if (copy->lent_bytes > 0) {
            give_back(copy->memory.data + from->at, copy->memory.data + first, copy->memory.data + last);
        }
    }
    return copy->is_lost ? cairn_fail(error, CAIRN_E_NOMEM,
                                      "the kernel needed the memory of its copy; it is repeated without a copy")
                         : CAIRN_OK;
}

/* ---------------------------------------------------------------- taking it */

/* Lends from the beginning until the rest fits into `capacity`. */
static void plan(cairn_copy *copy, size_t capacity)
{
    const cairn_copy_order *order = &copy->order;
    const size_t first_lent = has_captured(order->states, order->state_count) ? order->state_count - 1 : 0;
    const size_t whole = cairn_copy_whole_bytes(order->states, order->state_count);
    size_t excess = whole > capacity ? whole - capacity : 0;
    size_t at = 0;

    copy->copied_bytes = 0;
    copy->lent_bytes = 0;
    for (size_t i = 0; i < order->state_count; i++) {
        const cairn_state *state = &order->states[i];
        const uint64_t bytes = bytes_of(state);
        const uint64_t lent = i < first_lent ? 0 : smaller(round_up(excess, CAIRN_PAGE_BYTES), bytes);

        copy->pieces[i] = (piece){.source = {.view = view, .release = release, .context = &copy->pieces[i]},
                                  .copy = copy,
                                  .array = state->kind == CAIRN_STATE_CAPTURED ? NULL : state->data,
                                  .bytes = bytes,
                                  .lent = lent,
                                  .at = at};
        excess -= smaller(excess, round_up(lent, ALIGNMENT));
        at += round_up(bytes - lent, ALIGNMENT);
        copy->copied_bytes += bytes - lent;
        copy->lent_bytes += lent;
    }
    const piece *last = order->late_bytes > 0 ? &copy->pieces[order->state_count - 1] : NULL;

    copy->late = last != NULL ? smaller(order->late_bytes, last->bytes - last->lent) : 0;
    copy->unreleased = copy->lent_bytes;
    copy->filled = 0;
    cairn_discardable_free(&copy->memory);
    copy->memory.data = order->arena->data;
    copy->memory.bytes = at;
}

static bool is_scarce(const cairn_copy *copy)
{
    return copy->memory.bytes > CAIRN_ALLOWANCE_MIN && copy->order.is_memory_scarce != NULL &&
           copy->order.is_memory_scarce();
}

static void offer_until(cairn_copy *copy, size_t end)
{
    cairn_discardable_extend(&copy->memory, end);
    copy->order.arena->is_discardable = copy->order.arena->is_discardable || copy->memory.offered > 0;
}

/* Other ranks compute meanwhile, and may grow. So each step is offered as soon as it is copied. */
static cairn_status fill(cairn_copy *copy, const piece *from, uint64_t begin, uint64_t end, cairn_error *error)
{
    const size_t scarce_step =
        smaller(round_up((copy->memory.bytes / SCARCE_STEP_SHARE) + 1, STEP_BYTES_MIN), SCARCE_STEP_BYTES);

    while (begin < end) {
        const bool offers = is_scarce(copy);
        const size_t bytes = smaller(end - begin, offers ? scarce_step : PLENTIFUL_STEP_BYTES);
        const size_t at = from->at + (begin - from->lent);
        const cairn_status status = read_origin(from, begin, bytes, copy->memory.data + at, error);

        if (status != CAIRN_OK) {
            return status;
        }
        begin += bytes;
        copy->filled = begin == from->bytes ? round_up(at + bytes, ALIGNMENT) : at + bytes;
        if (offers) {
            offer_until(copy, copy->filled);
        }
    }
    return CAIRN_OK;
}

static cairn_status fill_early(cairn_copy *copy, size_t capacity, cairn_error *error)
{
    cairn_status status = CAIRN_OK;

    plan(copy, capacity);
    for (size_t i = 0; i < copy->order.state_count && status == CAIRN_OK; i++) {
        const piece *from = &copy->pieces[i];

        status = fill(copy, from, from->lent, from->bytes - (i + 1 == copy->order.state_count ? copy->late : 0), error);
    }
    return status;
}

static void redirect_states(cairn_copy *copy)
{
    const bool needs_sources = copy->lent_bytes > 0 || copy->memory.bytes > CAIRN_ALLOWANCE_MIN;

    for (size_t i = 0; i < copy->order.state_count; i++) {
        cairn_state *state = &copy->order.states[i];
        const piece *from = &copy->pieces[i];

        if (state->kind != CAIRN_STATE_BYTES) {
            state->data = from->bytes == 0 ? "" : from->lent > 0 ? NULL : copy->memory.data + from->at;
            state->source = needs_sources && from->bytes > 0 ? &from->source : NULL;
        }
    }
}

static void destroy(cairn_copy *copy)
{
    cairn_discardable_free(&copy->memory);
    (void)pthread_mutex_destroy(&copy->mutex);
    free(copy);
}

cairn_status cairn_copy_take(cairn_copy **out, const cairn_copy_order *order, cairn_error *error)
{
    const size_t count = order->state_count;
    cairn_copy *copy = calloc(1, sizeof *copy + (count * sizeof(piece)));

    if (copy == NULL) {
        return cairn_fail(error, CAIRN_E_NOMEM, "no memory to describe a copy of %zu states", count);
    }
    (void)pthread_mutex_init(&copy->mutex, NULL);
    copy->order = *order;
    if (has_captured(order->states, count) && order->states[count - 1].source != NULL) {
        copy->captured = *order->states[count - 1].source;
    }
    cairn_status status = fill_early(copy, order->arena->bytes, error);

    /* The states are still unchanged, so a loss until now costs no attempt. */
    if (status == CAIRN_OK && !cairn_discardable_is_intact(&copy->memory, 0, copy->filled)) {
        copy->order.is_memory_scarce = NULL;
        cairn_arena_shrink(order->arena, cairn_copy_least_bytes(order->states, count));
        status = fill_early(copy, cairn_copy_least_bytes(order->states, count), error);
    }
    if (status != CAIRN_OK) {
        destroy(copy);
        return status;
    }
    redirect_states(copy);
    settle(copy, 0, 0);
    *out = copy;
    return CAIRN_OK;
}

cairn_status cairn_copy_finish(cairn_copy *copy, cairn_error *error)
{
    const uint64_t late = copy->late;

    if (late == 0 || copy->returned_at > 0.0) {
        return CAIRN_OK;
    }
    const piece *from = &copy->pieces[copy->order.state_count - 1];
    const cairn_status status = fill(copy, from, from->bytes - late, from->bytes, error);

    settle(copy, 0, late);
    return status;
}

void cairn_copy_free(cairn_copy *copy)
{
    if (copy != NULL) {
        cairn_copy_revoke(copy);
        destroy(copy);
    }
}

cairn_copy_status cairn_copy_get_status(const cairn_copy *copy)
{
    return (cairn_copy_status){.copied_bytes = copy->copied_bytes,
                               .lent_bytes = copy->lent_bytes,
                               .reads = copy->reads,
                               .returned_at = copy->returned_at,
                               .is_lost = copy->is_lost};
}

void cairn_copy_offer(cairn_copy *copy, size_t bytes)
{
    if (is_scarce(copy)) {
        offer_until(copy, smaller(copy->memory.offered + bytes, copy->filled));
    }
}

void cairn_copy_refresh(cairn_copy *copy, size_t bytes)
{
    const size_t begin = copy->refreshed < copy->memory.offered ? copy->refreshed : 0;

    if (copy->lent_bytes == 0) {
        copy->refreshed = smaller(begin + bytes, copy->memory.offered);
        (void)cairn_discardable_is_intact(&copy->memory, begin, copy->refreshed);
    }
}

bool cairn_copy_pin(cairn_copy *copy)
{
    return cairn_discardable_pin(&copy->memory);
}
