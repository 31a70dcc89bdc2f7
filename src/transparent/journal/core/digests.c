/* Compares the contents of a file with the digests in the journal, for verify.c. Sizes and times
 * miss an edit that keeps them, and a file server's times are not exact.
 *
 * The journal has two kinds of digest. That of a JN_CHANGE covers the bytes of a write, and can be
 * compared if nothing has overwritten them since. That of the first JN_FILE covers a sample of the
 * file before the job changed it (jn_sample). To compare it, the saved bytes are laid over the
 * present ones in memory.
 *
 * For example, a file had "abcd", and the job has written "XY" at its start. The first two bytes
 * must have the digest of "XY". With the saved "ab" laid over them, the file must have the digest
 * of "abcd", which shows that nobody has changed "cd".
 *
 * JN_DONE marks a write that has succeeded. When a file has very many entries, a new one takes the
 * place of the last, and only its range `replaced` still covers the writes that were dropped. */
#include "foundation/base/invariant.h"
#include "transparent/journal/core/review.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#define VERIFIED_BYTES ((uint64_t)16 << 20) /* so much of the newest writes to a file is compared */
#define DOUBTS_MAX     64                   /* and so many of those whose result is unknown */

/* Reads bytes of the file into `data`, with zeros for those beyond its end. A file that may not be
 * read is no error, and only leaves *is_read false. */
static bool read_range(review *r, jn_range range, char *data, bool *is_read)
{
    CAIRN_ASSERT(range.to - range.from <= r->plan->sample); /* `data` is in plan->buffer */
    const jn_files *files = r->plan->files;
    size_t got = 0;
    const int failure = files->read(files->context, r->path, range.from, data, range.to - range.from, &got);

    *is_read = failure == 0;
    memset(data + got, 0, range.to - range.from - got);
    return failure == 0 || failure == EACCES || jn_fail(r->plan, failure, "read", jn_copy(r->path));
}

/* Compares a write that has succeeded. Its digest covers at most its first `sample` bytes. */
static bool compare_written(review *r, const jn_entry *write)
{
    const jn_range range = {write->offset, write->offset + jn_min(write->length, r->plan->sample)};
    bool is_read = false;
    const bool is_cut_short = range.to > r->node->state.size;

    if (r->verified >= VERIFIED_BYTES || is_set(r->difference) || (r->may_be_short && is_cut_short)) {
        return true;
    }
    r->lacks_end |= is_cut_short;
    if (!read_range(r, range, r->plan->buffer, &is_read)) {
        return false;
    }
    const uint64_t digest = r->plan->files->digest(r->plan->buffer, range.to - range.from);

    if (is_read && (is_cut_short || digest != write->digest)) {
        r->difference = evidence_of(r, JN_ASPECT_DIGEST, write, write->digest, digest);
    }
    r->verified += is_read ? range.to - range.from : 0;
    return true;
}

/* Replaces `data`, the present bytes of a range, by those of the snapshot. Sets *differs if that
 * changes any. */
static bool overlay(review *r, jn_range range, char *data, bool *differs)
{
    for (size_t i = 0; i < r->node->piece_count; i++) {
        const jn_piece *piece = &r->node->pieces[i];
        const jn_piece common = {{jn_max(piece->range.from, range.from), jn_min(piece->range.to, range.to)},
                                 piece->item};

        if (common.range.from >= common.range.to) {
            continue;
        }
        const char *old = jn_read_piece(r->plan, &common);
        char *present = data + (common.range.from - range.from);
        const size_t bytes = common.range.to - common.range.from;

        if (old == NULL) {
            return false;
        }
        *differs |= memcmp(present, old, bytes) != 0;
        memcpy(present, old, bytes);
    }
    return true;
}

/* The newest change before item `i` that overlaps it, or NULL. If that change may be among the
 * entries that were replaced, it returns item `i` itself. */
static const jn_entry *change_below(const review *r, size_t i)
{
    const jn_range range = jn_range_of(entry_at(r, i));

    for (size_t k = i + 1; k-- > 0;) {
        const jn_entry *entry = entry_at(r, k);

        if (entry->replaced.from < range.to && range.from < entry->replaced.to) {
            return entry_at(r, i);
        }
        if (k < i && entry->offset < range.to && range.from < entry->offset + entry->length) {
            return entry;
        }
    }
    return NULL;
}

/* Whether a write goes to the very range of an earlier one that has succeeded and has a digest. */
static bool repeats(const jn_entry *write, const jn_entry *below)
{
    if (below == NULL || below == write || !has(below, JN_DONE) || !has(below, JN_DIGEST)) {
        return false;
    }
    return below->offset == write->offset && below->length == write->length;
}

/* A write that is not known to have succeeded must be there, or else its last sector must be as
 * before, since a write ends early only between sectors. What was there before is known if the
 * write is the first change of old bytes, or if it repeats an earlier write within one sector. */
static bool compare_doubtful(review *r, size_t i)
{
    const jn_entry *write = entry_at(r, i);
    const jn_entry *below = change_below(r, i);
    const jn_range range = jn_range_of(write);
    const jn_range tail = {jn_max(range.from, (range.to - 1) / JN_SECTOR * JN_SECTOR), range.to};
    const bool is_first = below == NULL && jn_survives(r->node) && range.to <= r->node->size;
    const bool is_repeated = repeats(write, below) && tail.from == range.from;
    const bool is_comparable = write->length > 0 && write->length <= r->plan->sample;
    char *data = r->plan->buffer;
    bool is_read = false;
    bool differs = false;

    if (!(is_first || is_repeated) || !is_comparable || is_set(r->difference)) {
        return true;
    }
    if (!read_range(r, range, data, &is_read)) {
        return false;
    }
    const uint64_t digest = r->plan->files->digest(data, write->length);

    if (!is_read || digest == write->digest) {
        return true;
    }
    if (is_first && !overlay(r, tail, data + (tail.from - range.from), &differs)) {
        return false;
    }
    if (differs || (is_repeated && digest != below->digest)) {
        r->difference = evidence_of(r, JN_ASPECT_DIGEST, write, write->digest, digest);
    }
    return true;
}

static bool add_range(review *r, jn_ranges *set, jn_range range)
{
    return jn_ranges_add(set, range) || jn_no_memory(r->plan);
}

bool jn_review_newest(review *r)
{
    const uint64_t size = r->node->state.size;
    jn_ranges newer = {0}; /* what the changes after this one cover */
    bool is_last = true;
    bool ok = true;

    for (size_t i = r->count, doubts = 0; ok && i-- > r->first;) {
        const jn_entry *entry = entry_at(r, i);
        /* A last write that has taken the file to its own end has succeeded. */
        const bool ends_file = size > entry->size && size == entry->offset + entry->length;
        const bool has_grown = is_last && !is_settled(entry) && ends_file;

        is_last = is_last && entry->kind == JN_NAME;
        if (entry->kind != JN_CHANGE) {
            continue;
        }
        if (has(entry, JN_DIGEST) && !jn_ranges_overlap(&newer, jn_range_of(entry))) {
            if (has(entry, JN_DONE) || has_grown) {
                ok = compare_written(r, entry);
            } else if (doubts++ < DOUBTS_MAX) {
                ok = compare_doubtful(r, i);
            }
        }
        ok = ok && add_range(r, &newer, jn_range_of(entry));
        ok = ok && add_range(r, &newer, entry->replaced);
    }
    free(newer.items);
    return ok;
}

bool jn_review_disjoint(review *r)
{
    jn_ranges once = {0};
    jn_ranges twice = {0};
    bool ok = true;

    /* Each entry has two ranges: its own, and that of the entries which it has replaced. */
    for (size_t i = 0; ok && i < 2 * r->count; i++) {
        const jn_entry *entry = entry_at(r, i / 2);
        const jn_range range = i % 2 == 0 ? jn_range_of(entry) : entry->replaced;

        if (jn_ranges_overlap(&once, range)) {
            ok = add_range(r, &twice, range);
        }
        ok = ok && add_range(r, &once, range);
    }
    for (size_t i = r->count; ok && i-- > 0;) {
        const jn_entry *entry = entry_at(r, i);

        if (has(entry, JN_DIGEST) && has(entry, JN_DONE) && !jn_ranges_overlap(&twice, jn_range_of(entry))) {
            ok = compare_written(r, entry);
        }
    }
    free(once.items);
    free(twice.items);
    return ok;
}

bool jn_review_rest(review *r, jn_evidence *edit, bool *is_all_compared)
{
    const jn_node *node = r->node;
    const jn_entry *first = r->count > 0 ? entry_at(r, 0) : NULL;
    char *data = r->plan->buffer;
    bool is_read = true;
    bool differs = false;
    jn_range parts[2];

    if (first == NULL || first->kind != JN_FILE || !has(first, JN_DIGEST)) {
        return true;
    }
    /* With several ranks, the digest may have been taken after another rank's change. */
    const bool is_of_snapshot = !r->is_shared && (!node->has_size || first->size == node->size);

    if (!is_of_snapshot || !jn_survives(node)) {
        return true;
    }
    jn_sample(first->size, r->plan->sample, parts);
    for (size_t i = 0; i < 2 && is_read && parts[i].from < parts[i].to; i++) {
        if (!read_range(r, parts[i], data, &is_read)) {
            return false;
        }
        if (!overlay(r, parts[i], data, &differs)) {
            return false;
        }
        data += parts[i].to - parts[i].from;
    }
    const uint64_t digest = r->plan->files->digest(r->plan->buffer, (size_t)(data - r->plan->buffer));

    if (is_read && digest != first->digest) {
        *edit = evidence_of(r, JN_ASPECT_DIGEST, first, first->digest, digest);
    }
    const bool is_old_part_compared = is_read && first->size <= r->plan->sample && node->piece_count == 0;

    *is_all_compared = is_old_part_compared && first->size + r->verified == node->state.size;
    return true;
}
