/* The size, time and bytes that a regular file had at the snapshot. */
#include "foundation/base/array.h"
#include "transparent/journal/core/plan.h"

/* The first rank to change the file found it as it was. Until it is shortened, others find more. */
static void find_size(const jn_plan *plan, jn_node *node)
{
    bool was_timed = false;

    for (uint32_t at = node->first_item; at != 0; at = plan->items[at].next) {
        const jn_entry *entry = &plan->items[at].entry;

        if ((entry->flags & JN_SHRINKS) != 0) {
            break;
        }
        was_timed |= (entry->flags & JN_UNTIMED) != 0;
        if (entry->kind == JN_FILE && (entry->flags & JN_GUARD) == 0 &&
            (!node->has_size || entry->size < node->size ||
             (entry->size == node->size && entry->mtime < node->mtime && !was_timed))) {
            node->has_size = true;
            node->size = entry->size;
            node->mtime = entry->mtime;
        }
    }
}

/* Takes from a JN_BYTES item what it has of `range`, unless an older item has it. */
static bool take(jn_plan *plan, jn_node *node, jn_ranges *taken, uint32_t item, jn_range range)
{
    const jn_range saved = jn_range_of(&plan->items[item].entry);
    jn_range gap;

    range = (jn_range){jn_max(range.from, saved.from), jn_min(jn_min(range.to, saved.to), node->size)};
    while (jn_ranges_gap(taken, range, &gap)) {
        jn_piece *last = node->piece_count > 0 ? &node->pieces[node->piece_count - 1] : NULL;

        if (last != NULL && last->item == item && last->range.to == gap.from) {
            last->range.to = gap.to;
        } else if ((last = CAIRN_APPEND(node->pieces, node->piece_count, node->piece_capacity)) != NULL) {
            *last = (jn_piece){gap, item};
        }
        if (last == NULL || !jn_ranges_add(taken, gap)) {
            return jn_no_memory(plan);
        }
    }
    return true;
}

static int by_item(const void *left, const void *right)
{
    const jn_piece *a = left;
    const jn_piece *b = right;

    return a->item != b->item ? (a->item < b->item ? -1 : 1) : (a->range.from < b->range.from ? -1 : 1);
}

/* A rank saves more than it overwrites, and may so have saved another rank's new bytes, in no order
 * that a clock must show. So a byte is taken from the first rank that changed it. If a source may
 * have lost its last JN_CHANGE entries, all that it has saved counts, by the time of saving. */
bool jn_find_pieces(jn_plan *plan, jn_node *node, bool *is_whole)
{
    jn_ranges taken = {0};
    jn_range gap;
    bool ok = true;

    find_size(plan, node);
    for (uint32_t at = node->first_item; ok && at != 0 && node->survives; at = plan->items[at].next) {
        const jn_item *item = &plan->items[at];
        const jn_source *source = &plan->sources[item->source];
        const jn_range range = {item->entry.offset, jn_min(item->entry.offset + item->entry.length, node->size)};

        if (item->entry.kind == JN_BYTES && source->is_distant && !source->is_ended) {
            ok = take(plan, node, &taken, at, range);
        }
        for (uint32_t saved = item->entry.kind == JN_CHANGE ? item->saved : 0;
             ok && saved != 0 && jn_ranges_gap(&taken, range, &gap); saved = plan->items[saved].saved) {
            ok = take(plan, node, &taken, saved, range);
        }
    }
    *is_whole = !jn_ranges_gap(&taken, (jn_range){node->state.size, node->size}, &gap);
    if (node->piece_count > 0) {
        qsort(node->pieces, node->piece_count, sizeof *node->pieces, by_item);
    }
    free(taken.items);
    return ok;
}

const char *jn_read_piece(jn_plan *plan, const jn_piece *piece)
{
    const jn_item *item = &plan->items[piece->item];

    if (plan->payload_item != piece->item) {
        const bool zeros = (item->entry.flags & JN_ZEROS) != 0;
        const int failure = zeros ? 0 : plan->read_payload(plan->context, item, plan->payload);

        if (zeros) {
            memset(plan->payload, 0, jn_min(item->entry.length, JN_PAYLOAD_BYTES));
        }
        plan->payload_item = failure == 0 ? piece->item : 0;
        if (failure != 0) {
            (void)jn_fail(plan, failure, "read the journal", NULL);
            return NULL;
        }
    }
    return plan->payload + ((item->entry.flags & JN_HOLE) != 0 ? 0 : piece->range.from - item->entry.offset);
}
