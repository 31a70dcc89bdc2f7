/* Works out the size, time and bytes that a regular file had at the snapshot. The bytes are a list
 * of *pieces*: ranges of JN_BYTES items that the undo writes back.
 *
 * Several ranks may have saved the same byte, and only one copy need be right. For example, rank 0
 * saves bytes 0 to 100 and overwrites 0 to 50. Rank 1 also saves 0 to 100, and overwrites 50 to
 * 100. Either may have saved what the other had already written. So the first half is taken from
 * rank 0 and the second from rank 1: each byte from the rank that was the first to change it.
 *
 * The items are read from the oldest on. A JN_BYTES is only remembered, and its bytes become pieces
 * when a JN_CHANGE of the same source covers them. */
#include "foundation/base/array.h"
#include "transparent/journal/core/plan.h"

/* Finds the size and time at the snapshot. The first rank to change the file found it as it was.
 * Others can only find it longer or newer, until it is shortened. So the old size is the least one
 * before the first entry that may cut old bytes off (JN_SHRINKS). */
static void find_size(const jn_plan *plan, jn_node *node)
{
    bool was_timed = false;

    for (uint32_t at = node->first_item; at != 0; at = plan->items[at].next) {
        const jn_entry *entry = &plan->items[at].entry;

        if ((entry->flags & JN_SHRINKS) != 0) {
            break;
        }
        was_timed |= (entry->flags & JN_UNTIMED) != 0;
        if (entry->kind != JN_FILE || (entry->flags & JN_GUARD) != 0) {
            continue;
        }
        const bool has_older_time = entry->size == node->size && entry->mtime < node->mtime && !was_timed;

        if (!node->has_size || entry->size < node->size || has_older_time) {
            node->has_size = true;
            node->size = entry->size;
            node->mtime = entry->mtime;
        }
    }
}

/* Makes pieces of those parts of a range of a JN_BYTES item that are not `taken` yet. */
static bool take(jn_plan *plan, jn_node *node, jn_ranges *taken, uint32_t item, jn_range range)
{
    jn_range gap;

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

/* In this order, each item's payload has to be read only once. */
static int by_item(const void *left, const void *right)
{
    const jn_piece *a = left;
    const jn_piece *b = right;

    if (a->item != b->item) {
        return a->item < b->item ? -1 : 1;
    }
    return a->range.from < b->range.from ? -1 : 1;
}

typedef struct search {
    jn_ranges taken;   /* the bytes that have a piece */
    jn_ranges cut_off; /* labelled with the JN_BYTES items of the first call to cut them off */
    /* Of each source: what it has saved and not yet changed, labelled with the JN_BYTES items. */
    jn_ranges *saved;
    size_t count, capacity;
    jn_table by_source; /* an index of `saved`, plus 1 */
} search;

/* Returns the source's set in `saved`, or NULL if there is no memory. */
static jn_ranges *saved_by(search *s, uint32_t source)
{
    const uint32_t known = jn_table_get(&s->by_source, source, 0);

    if (known != 0 && known <= s->count) {
        return &s->saved[known - 1];
    }
    jn_ranges *added = CAIRN_APPEND(s->saved, s->count, s->capacity);

    if (added == NULL) {
        return NULL;
    }
    *added = (jn_ranges){0};
    return jn_table_set(&s->by_source, source, 0, (uint32_t)s->count) ? added : NULL;
}

/* Adds to `set` those parts of a range that no call has cut off so far, labelled with the item. A
 * copy of bytes that were cut off before is newer than the snapshot. */
static bool label_uncut(jn_plan *plan, const search *s, jn_ranges *set, jn_range range, uint32_t item)
{
    for (jn_range gap; jn_ranges_gap(&s->cut_off, range, &gap); range.from = gap.to) {
        if (!jn_ranges_label(set, gap, item)) {
            return jn_no_memory(plan);
        }
    }
    return true;
}

/* Takes a range out of `copies`, a set that is labelled with JN_BYTES items, and makes pieces of
 * it. If the call `cuts` the range off, it goes to s->cut_off instead, which is used last. */
static bool use_copies(jn_plan *plan, jn_node *node, search *s, jn_ranges *copies, jn_range range, bool cuts)
{
    for (jn_range part = {.to = range.from}; part.to < range.to;) {
        const uint32_t bytes = jn_ranges_next(copies, part.to, &part);

        if (bytes == 0) {
            break;
        }
        const jn_range common = {jn_max(part.from, range.from), jn_min(part.to, range.to)};
        const bool ok =
            cuts ? label_uncut(plan, s, &s->cut_off, common, bytes) : take(plan, node, &s->taken, bytes, common);

        if (!ok) {
            return false;
        }
    }
    return jn_ranges_remove(copies, range) || jn_no_memory(plan);
}

/* A rank saves more than it overwrites, and may so have saved another rank's new bytes, in no order
 * that a clock must show. So a byte is taken from the first rank that changed it. If a source may
 * have lost its last JN_CHANGE entries, all that it has saved counts, by the time of saving.
 *
 * Turns order a truncation or removal against the saves of other ranks, but not against their
 * writes. So its copy yields to that of any write which was saved before it. */
static bool add_item(jn_plan *plan, jn_node *node, search *s, uint32_t at)
{
    const jn_item *item = &plan->items[at];
    const jn_source *source = &plan->sources[item->source];
    const jn_range range = {item->entry.offset, jn_min(item->entry.offset + item->entry.length, node->size)};

    if ((item->entry.kind != JN_BYTES && item->entry.kind != JN_CHANGE) || range.from >= range.to) {
        return true;
    }
    jn_ranges *saved = saved_by(s, item->source);

    if (saved == NULL) {
        return jn_no_memory(plan);
    }
    if (item->entry.kind == JN_CHANGE) {
        return use_copies(plan, node, s, saved, range, (item->entry.flags & JN_SHRINKS) != 0);
    }
    if (!label_uncut(plan, s, saved, range, at)) {
        return false;
    }
    const bool may_lack_change = source->is_distant && !source->is_ended;

    return !may_lack_change || use_copies(plan, node, s, saved, range, false);
}

bool jn_find_pieces(jn_plan *plan, jn_node *node, bool *is_whole)
{
    search s = {0};
    jn_range gap;
    bool ok = true;

    find_size(plan, node);
    for (uint32_t at = node->first_item; ok && at != 0 && jn_survives(node); at = plan->items[at].next) {
        ok = add_item(plan, node, &s, at);
    }
    ok = ok && use_copies(plan, node, &s, &s.cut_off, (jn_range){0, JN_END}, false);
    *is_whole = !jn_ranges_gap(&s.taken, (jn_range){node->state.size, node->size}, &gap);
    if (!*is_whole && jn_survives(node)) {
        node->evidence = (jn_evidence){JN_ASPECT_SIZE, node->last_item, node->size, node->state.size};
    }
    if (node->piece_count > 0) {
        qsort(node->pieces, node->piece_count, sizeof *node->pieces, by_item);
    }
    for (size_t i = 0; i < s.count; i++) {
        free(s.saved[i].items);
    }
    free(s.saved);
    free(s.by_source.cells);
    free(s.cut_off.items);
    free(s.taken.items);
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
