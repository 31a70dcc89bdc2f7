/* Merging: see merge.h. The readers are a heap, the one with the first group at its top. */
#include "extras/scan/aggregate/merge.h"

#include <string.h>

static cairn_status load_key(void *context, cairn_run_reader *reader, uint64_t *rank)
{
    (void)context;
    *rank = cairn_groups_hash(cairn_groups_one(&reader->one)->key);
    return CAIRN_OK;
}

static int compare_keys(void *context, const cairn_run_reader *a, const cairn_run_reader *b)
{
    (void)context;
    return cairn_groups_compare(&a->one, cairn_groups_one(&a->one), &b->one, cairn_groups_one(&b->one));
}

const cairn_merge_order cairn_merge_by_key = {.loaded = load_key, .compare = compare_keys, .joins = true};

/* Equal ones come in the order of their runs, so that the same runs give the same bytes. */
static bool comes_before(const cairn_merge *merge, cairn_merge_head a, cairn_merge_head b)
{
    if (a.rank != b.rank) {
        return a.rank < b.rank;
    }
    int order = merge->order->compare(merge->order->context, &merge->reader[a.index], &merge->reader[b.index]);
    return order < 0 || (order == 0 && a.index < b.index);
}

/* Of the two below a place the first one; there is one. */
static uint32_t first_below(const cairn_merge *merge, uint32_t at)
{
    uint32_t child = 2 * at + 1;

    return child + 1 < merge->waiting && comes_before(merge, merge->heap[child + 1], merge->heap[child]) ? child + 1
                                                                                                         : child;
}

static void sift_down(cairn_merge *merge, uint32_t at)
{
    cairn_merge_head *heap = merge->heap, head = heap[at];

    while (2 * at + 1 < merge->waiting) {
        uint32_t child = first_below(merge, at);
        if (!comes_before(merge, heap[child], head)) {
            break;
        }
        heap[at] = heap[child];
        at = child;
    }
    heap[at] = head;
}

static cairn_status load(cairn_merge *merge, cairn_merge_head *head, bool *any, cairn_error *error)
{
    cairn_run_reader *reader = &merge->reader[head->index];
    cairn_status status = cairn_run_next(reader, any, error);

    return status == CAIRN_OK && *any ? merge->order->loaded(merge->order->context, reader, &head->rank) : status;
}

/* The reader at this place goes on to its next group, and to where that belongs. */
static cairn_status advance(cairn_merge *merge, uint32_t at, cairn_error *error)
{
    bool any = false;
    cairn_status status = load(merge, &merge->heap[at], &any, error);

    if (status == CAIRN_OK && !any) {
        merge->heap[at] = merge->heap[--merge->waiting];
    }
    if (status == CAIRN_OK && at < merge->waiting) {
        sift_down(merge, at);
    }
    return status;
}

cairn_status cairn_merge_open(cairn_merge *merge, const cairn_run *runs, uint32_t count, cairn_range range,
                              cairn_shape shape, const cairn_merge_order *order, cairn_error *error)
{
    cairn_status status = CAIRN_OK;

    memset(merge, 0, sizeof *merge);
    merge->order = order;
    for (uint32_t i = 0; i < count && status == CAIRN_OK; i++) {
        bool any = false;

        status = cairn_run_open(&merge->reader[i], &runs[i], range, shape, error);
        if (status == CAIRN_OK) {
            merge->count++;
            merge->heap[merge->waiting].index = i;
            status = load(merge, &merge->heap[merge->waiting], &any, error);
        }
        merge->waiting += status == CAIRN_OK && any;
    }
    for (uint32_t i = merge->waiting / 2; i > 0 && status == CAIRN_OK; i--) {
        sift_down(merge, i - 1);
    }
    return status;
}

/* Groups of the same key as the first one become part of it. */
static cairn_status join_equal(cairn_merge *merge, cairn_error *error)
{
    const cairn_merge_order *order = merge->order;
    cairn_run_reader *first = &merge->reader[merge->heap[0].index];
    cairn_status status = CAIRN_OK;

    while (merge->waiting > 1 && status == CAIRN_OK) {
        uint32_t at = first_below(merge, 0);
        const cairn_run_reader *next = &merge->reader[merge->heap[at].index];

        if (merge->heap[at].rank != merge->heap[0].rank || order->compare(order->context, first, next) != 0) {
            break;
        }
        status =
            cairn_groups_join(&first->one, cairn_groups_one(&first->one), &next->one, cairn_groups_one(&next->one));
        status = status == CAIRN_OK ? advance(merge, at, error) : status;
    }
    return status;
}

cairn_status cairn_merge_next(cairn_merge *merge, const cairn_run_reader **out, cairn_error *error)
{
    cairn_status status = merge->is_out ? advance(merge, 0, error) : CAIRN_OK;

    *out = NULL;
    merge->is_out = status == CAIRN_OK && merge->waiting > 0;
    if (!merge->is_out) {
        return status;
    }
    status = merge->order->joins ? join_equal(merge, error) : CAIRN_OK;
    *out = &merge->reader[merge->heap[0].index];
    return status;
}

void cairn_merge_close(cairn_merge *merge)
{
    for (uint32_t i = 0; i < merge->count; i++) {
        cairn_run_close(&merge->reader[i]);
    }
    merge->count = merge->waiting = 0;
}
