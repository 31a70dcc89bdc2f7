/* Finds what the undo takes away of a file that is not as the job has left it, and cannot prove to
 * be the job's. Bytes are proved by the digest of a write. The driver keeps the others. */
#include "transparent/journal/core/plan.h"

#include <stdlib.h>

typedef struct inquiry {
    jn_plan *plan;
    jn_node *node;
    char *path;
    jn_ranges explained; /* what is not examined */
} inquiry;

/* Whether the file has the bytes of a write's digest. */
static bool is_proved(const inquiry *q, const jn_entry *write, size_t bytes)
{
    const jn_files *files = q->plan->files;
    size_t got = 0;

    return write->offset + bytes <= q->node->state.size &&
           files->read(files->context, q->path, write->offset, q->plan->buffer, bytes, &got) == 0 && got == bytes &&
           files->digest(q->plan->buffer, bytes) == write->digest;
}

/* Holes have nobody's data. They are found in one pass, since a search for the end of the data takes
 * time in proportion to its length. */
static bool explain_holes(inquiry *q)
{
    const jn_files *files = q->plan->files;
    jn_range data;

    for (uint64_t offset = 0; offset < q->node->state.size; offset = data.to) {
        if (files->find_data(files->context, q->path, offset, &data) != 0) {
            return true;
        }
        if (data.from >= data.to) {
            data = (jn_range){JN_END, JN_END};
        }
        if (!jn_ranges_add(&q->explained, (jn_range){offset, data.from})) {
            return false;
        }
    }
    return true;
}

/* Collects the holes, and the ranges that digests prove. `trusts`: also those that the job has
 * written without a digest, as through a mapping. */
static bool explain(inquiry *q, bool trusts)
{
    q->explained.count = 0;
    bool ok = explain_holes(q);

    for (uint32_t at = q->node->first_item; ok && at != 0; at = q->plan->items[at].next) {
        const jn_entry *entry = &q->plan->items[at].entry;
        const jn_range range = jn_range_of(entry);
        const size_t digested = (entry->flags & JN_DIGEST) != 0 ? jn_min(entry->length, q->plan->sample) : 0;

        if (entry->kind != JN_CHANGE) {
            continue;
        }
        if (digested > 0 && is_proved(q, entry, digested)) {
            ok = jn_ranges_add(&q->explained, (jn_range){range.from, range.from + digested});
        }
        if (ok && trusts) {
            const bool writes = (entry->flags & (JN_RESIZE | JN_REMOVES)) == 0;

            ok = jn_ranges_add(&q->explained, entry->replaced);
            ok = ok && (!writes || jn_ranges_add(&q->explained, (jn_range){range.from + digested, range.to}));
        }
    }
    return ok || jn_no_memory(q->plan);
}

/* Narrows a part of a piece to the first and the last byte that the piece would change. */
static bool narrow(const inquiry *q, const jn_piece *piece, jn_range *range)
{
    jn_plan *plan = q->plan;
    const char *old = jn_read_piece(plan, &(jn_piece){*range, piece->item});
    size_t first = 0;
    size_t end = 0;

    if (old == NULL) {
        return false;
    }
    const int failure =
        plan->files->read(plan->files->context, q->path, range->from, plan->buffer, range->to - range->from, &end);

    while (first < end && plan->buffer[first] == old[first]) {
        first++;
    }
    while (first < end && plan->buffer[end - 1] == old[end - 1]) {
        end--;
    }
    *range = (jn_range){range->from + first, range->from + end};
    return failure == 0 || jn_fail(plan, failure, "read", jn_copy(q->path));
}

/* Adds the data in a range that is not explained. `piece` overwrites it, or is NULL if it goes. */
static bool add_unexplained(const inquiry *q, jn_range range, const jn_piece *piece)
{
    jn_range gap;

    range.to = jn_min(range.to, q->node->state.size);
    while (jn_ranges_gap(&q->explained, range, &gap)) {
        gap.to = piece != NULL ? jn_min(gap.to, gap.from + q->plan->sample) : gap.to;
        range.from = gap.to;
        if (piece != NULL && !narrow(q, piece, &gap)) {
            return false;
        }
        if (!jn_ranges_add(&q->node->unclaimed, gap)) {
            return jn_no_memory(q->plan);
        }
    }
    return true;
}

static bool add_overwritten(inquiry *q, bool trusts)
{
    bool ok = explain(q, trusts);

    for (size_t i = 0; ok && i < q->node->piece_count; i++) {
        ok = add_unexplained(q, q->node->pieces[i].range, &q->node->pieces[i]);
    }
    return ok;
}

/* Whether the undo writes back all that a source has saved, since its last entries may be lost. */
static bool has_lost_writer(const jn_plan *plan, const jn_node *node)
{
    for (size_t i = 0; i < node->piece_count; i++) {
        const jn_source *source = &plan->sources[plan->items[node->pieces[i].item].source];

        if (source->is_distant && !source->is_ended) {
            return true;
        }
    }
    return false;
}

static bool inquire(inquiry *q)
{
    jn_node *node = q->node;

    /* After a loss, jn_verify may have neither a time nor a finished write that shows a change. */
    if (node->verdict == JN_NODE_OWN) {
        if (!add_overwritten(q, true)) {
            return false;
        }
        if (node->unclaimed.count == 0) {
            return true;
        }
        node->verdict = JN_NODE_ASSUMED;
    }
    if (!add_overwritten(q, false)) {
        return false;
    }
    if (!add_unexplained(q, (jn_range){jn_survives(node) ? node->size : 0, JN_END}, NULL)) {
        return false;
    }
    node->is_unclaimed = node->unclaimed.count > 0;

    /* What has the inode of a file that the job has removed is another file, and is kept whole. */
    return !node->is_unclaimed || !jn_is_freed(node) ||
           jn_ranges_add(&node->unclaimed, (jn_range){0, node->state.size}) || jn_no_memory(q->plan);
}

bool jn_find_unclaimed(jn_plan *plan, uint32_t index)
{
    jn_node *node = &plan->nodes[index];
    const bool is_removed = !jn_survives(node) && !jn_is_foreign(node) && plan->slots[node->slot].is_changed;
    const bool is_rewritten = jn_survives(node) && node->has_size;
    const bool may_differ = jn_is_assumed(node) || jn_is_foreign(node) || has_lost_writer(plan, node);

    node->is_unclaimed &= is_removed && (S_ISREG(node->state.mode) || S_ISLNK(node->state.mode));
    if (node->is_unclaimed || !S_ISREG(node->state.mode) || !(is_removed || is_rewritten) || !may_differ) {
        return true;
    }
    inquiry q = {.plan = plan, .node = node, .path = jn_node_path(plan, index)};
    const bool ok = q.path != NULL ? inquire(&q) : jn_no_memory(plan);

    free(q.path);
    free(q.explained.items);
    return ok;
}
