/* Finds the *unclaimed* bytes of a file: those that the undo takes away, and cannot prove to be the
 * job's. The driver saves them before the undo begins (undo/unclaimed.c), and warns.
 *
 * This concerns files that are not as the job has left them, and are rolled back all the same,
 * because a failed host may explain the difference or because of `force`. A byte is proved if the
 * digest of one of the job's writes matches there. The others are unclaimed if the undo removes
 * their file, cuts them off, or overwrites them with something else.
 *
 * For example, a file had 100 bytes at the snapshot, and has 300 after a power cut. The entries
 * that were durable have a write of bytes 100 to 200. If its digest matches, only bytes 200 to 300
 * are unclaimed. They are probably the job's too, but may be another program's. */
#include "foundation/base/invariant.h"
#include "transparent/journal/core/plan.h"

#include <stdlib.h>

typedef struct inquiry {
    jn_plan *plan;
    jn_node *node;
    char *path;
    jn_ranges explained; /* the bytes that need not be saved */
} inquiry;

/* Whether the file has the bytes of a write's digest. */
static bool is_proved(const inquiry *q, const jn_entry *write, size_t bytes)
{
    const jn_files *files = q->plan->files;
    size_t got = 0;

    if (write->offset + bytes > q->node->state.size) {
        return false;
    }
    if (files->read(files->context, q->path, write->offset, q->plan->buffer, bytes, &got) != 0 || got != bytes) {
        return false;
    }
    return files->digest(q->plan->buffer, bytes) == write->digest;
}

/* Holes have nobody's data. They are found in one pass, since a search for the end of the data
 * takes time in proportion to its length. */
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

/* Collects the holes, and the ranges that digests prove. If it `trusts` the job, it adds the ranges
 * that the job has written without a digest, as through a mapping. */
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
    CAIRN_ASSERT(range->to - range->from <= q->plan->sample); /* it is read into plan->buffer */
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

/* Adds the unexplained bytes of a range to the unclaimed ones. `piece` is what overwrites the
 * range, or NULL if the range is cut off or removed. */
static bool add_unexplained(const inquiry *q, jn_range range, const jn_piece *piece)
{
    jn_range gap;

    range.to = jn_min(range.to, q->node->state.size);
    while (jn_ranges_gap(&q->explained, range, &gap)) {
        if (piece != NULL) { /* `narrow` reads it into plan->buffer */
            gap.to = jn_min(gap.to, gap.from + q->plan->sample);
        }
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

/* Adds the unexplained bytes that the undo would change by writing the saved ones back. */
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

/* Fills node->unclaimed. A node is *assumed* if it differs from its entries as a crash explains. */
static bool inquire(inquiry *q)
{
    jn_node *node = q->node;

    /* The node is examined only because a writer's entries may be lost. jn_verify may then have had
     * neither a time nor a finished write that shows a change. The node becomes assumed if the undo
     * would change a byte that the job has not announced. */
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
    if (node->is_unclaimed && jn_is_freed(node)) {
        return jn_ranges_add(&node->unclaimed, (jn_range){0, node->state.size}) || jn_no_memory(q->plan);
    }
    return true;
}

bool jn_find_unclaimed(jn_plan *plan, uint32_t index)
{
    jn_node *node = &plan->nodes[index];
    const bool is_removed = !jn_survives(node) && !jn_is_foreign(node) && plan->slots[node->slot].is_changed;
    const bool is_rewritten = jn_survives(node) && node->has_size;
    const bool may_differ = jn_is_assumed(node) || jn_is_foreign(node) || has_lost_writer(plan, node);
    const bool loses_bytes = S_ISREG(node->state.mode) && (is_removed || is_rewritten);

    /* check.c has marked the nodes that no entry explains. Those are saved whole. */
    node->is_unclaimed &= is_removed && (S_ISREG(node->state.mode) || S_ISLNK(node->state.mode));
    if (node->is_unclaimed || !loses_bytes || !may_differ) {
        return true;
    }
    inquiry q = {.plan = plan, .node = node, .path = jn_node_path(plan, index)};
    const bool ok = q.path != NULL ? inquire(&q) : jn_no_memory(plan);

    free(q.path);
    free(q.explained.items);
    return ok;
}
