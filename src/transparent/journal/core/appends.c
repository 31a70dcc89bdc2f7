/* Decides about a file that the job has only appended to. Other jobs may append to it too, and
 * nothing can take bytes out of its middle. So the undo shortens or removes it only if all that
 * would go is provably the job's. Otherwise the file *stays*, and the job's bytes in it are *ahead*
 * (ahead.h): when the program repeats those appends, they are left out.
 *
 * The *tail* of a file is all that is newer than the snapshot. The entry of an append has its
 * length, its digest, and the file's size just before the call. The append is searched for from
 * that offset up to the size that its rank saw next. Suppose that the job has appended the lines
 * "a1" and "a2". The tail "a1 a2" is cut off. With "a1 b1 a2" the file stays, and both are ahead.
 *
 * An entry with a `mode` is a *run* of writes under a grant (grants.h), unless it has
 * JN_OVERLAPPED: then `mode` is the append's true length. JN_PROMISES says that the next append is
 * recorded durably before it is made. A node that *survives* is one that the snapshot has.
 *
 * Begin reading at `judge`. docs/internals/shared-files.md has the reasons. */
#include "foundation/base/array.h"
#include "foundation/base/invariant.h"
#include "transparent/journal/core/review.h"

#include <errno.h>

/* A search that would digest more than this tries only the beginnings of lines, not all offsets. */
#define SEARCH_BYTES ((uint64_t)1 << 22)
#define PENDING_NS   INT64_C(1000000000) /* a write that is under way is taken to end within this */
#define BUDGET_BYTES ((uint64_t)1 << 30) /* the most that a search for copies may read */
#define READ_COST    1024                /* in bytes of that budget, for each call */

typedef struct append {
    const jn_item *item;
    const jn_source *source;
    uint64_t length;
    uint64_t bound; /* it ends before this offset, if it was made */
    bool has_digest;
    bool was_made;  /* and has reached the storage, unless it has failed */
    bool is_last;   /* its source has no later one */
    bool is_moved;  /* it was seen in the file, and is not where it was, as after a sort */
    jn_range found; /* where it is in the file, or zeros */
} append;

typedef struct tail {
    jn_plan *plan;
    jn_node *node;
    char *path;
    jn_range range; /* all that is newer than the snapshot */
    append *appends;
    size_t count, capacity;
    const jn_source *writer;   /* the first one */
    const jn_item *first_file; /* the first JN_FILE */
    const jn_item *truncation; /* by which the job has emptied it, or written it from its start */
    bool is_for_appending;     /* the job's last use of the file says so */
    bool has_undo;             /* an interrupted undo has worked on the file */
    bool has_distant;          /* an append is from a distant source (plan.h) */
    bool may_be_cut;           /* an earlier undo may have shortened it, and has logged no result */
    bool is_chain;             /* one call at a time has changed it, so sizes are verified */

    int failure; /* of a read */

    /* What `locate` has found. */
    jn_ranges own;       /* the bytes that are the job's */
    uint64_t unfound;    /* the length of the appends that were made, and were not found */
    uint64_t unknown;    /* the length of those that were not found, and may be in the file */
    bool has_lost;       /* an append was not found */
    bool has_missed;     /* one with a digest was not found, although the file is long enough */
    bool is_overwritten; /* one is missing where it must be, so the file was edited */
    bool is_doubtful;    /* the job may double some of its lines, so the user is warned */
} tail;

/* ---------------------------------------------------------------- the entries */

static bool add_append(tail *t, const jn_item *item)
{
    const jn_entry *entry = &item->entry;
    const jn_source *source = &t->plan->sources[item->source];
    const bool is_overlapped = has(entry, JN_OVERLAPPED) && entry->mode != 0;
    append *added = CAIRN_APPEND(t->appends, t->count, t->capacity);

    if (added == NULL) {
        return false;
    }
    *added = (append){.item = item,
                      .source = source,
                      .length = is_overlapped ? entry->mode : entry->length,
                      .has_digest = is_overlapped || has(entry, JN_DIGEST)};
    t->has_distant |= source->is_distant;
    return true;
}

/* Drops the appends that this step of an interrupted undo has cut off already. */
static void drop_undone(tail *t, const jn_entry *step)
{
    size_t left = 0;

    for (size_t i = 0; i < t->count; i++) {
        if (!is_settled(step) || t->appends[i].item->entry.offset < step->size) {
            t->appends[left++] = t->appends[i];
        }
    }
    t->count = left;
    t->has_undo = true;
    t->may_be_cut |= !is_settled(step) && step->size != t->node->state.size;
    t->is_chain = false; /* others may have appended as much as it has cut off */
}

/* Whether a write began at the end of a new file. A settled entry has the size after its call, so
 * there the job's previous write shows where the end was. */
static bool began_at_end(const tail *t, const jn_entry *write)
{
    const append *previous = t->count > 0 ? &t->appends[t->count - 1] : NULL;
    const uint64_t end = previous != NULL ? previous->item->entry.offset + previous->length : 0;

    return write->offset == write->size || (is_settled(write) && write->offset == end);
}

/* Returns false if the change is not one that a job makes to a shared file. Besides appends, a new
 * file may have been emptied and written from its start, as with a header line. */
static bool add_change(tail *t, const jn_item *item)
{
    const jn_entry *entry = &item->entry;
    const bool is_new = !jn_survives(t->node);

    if (t->plan->sources[item->source].is_undo) {
        drop_undone(t, entry);
        return true;
    }
    if (has(entry, JN_MAPPED | JN_ANY_SIZE | JN_REMOVES)) {
        return false;
    }
    if (has(entry, JN_WRITE)) {
        t->is_for_appending = has(entry, JN_APPEND);
        if (!t->is_for_appending && t->truncation == NULL) {
            t->truncation = item;
        }
        const bool adds_to_end = t->is_for_appending || (is_new && entry->length > 0 && began_at_end(t, entry));

        return adds_to_end && add_append(t, item);
    }
    if (has(entry, JN_UNTIMED)) { /* as by `touch` */
        t->is_for_appending |= is_new && t->truncation == NULL;
        return true;
    }
    if (has(entry, JN_RESIZE)) {
        t->truncation = item;
        const bool is_first_change = t->count == 0 && entry->replaced.to == 0;

        return is_new && is_first_change && entry->offset == 0;
    }
    return is_new && has(entry, JN_CREATES);
}

/* Returns false if the item shows that the job does not use the file as a shared one. */
static bool add_item(tail *t, const jn_item *item)
{
    const jn_entry *entry = &item->entry;
    const jn_source *source = &t->plan->sources[item->source];

    if (entry->kind == JN_CHANGE || (entry->kind == JN_FILE && !has(entry, JN_GUARD))) {
        t->writer = t->writer != NULL ? t->writer : source;
        t->is_chain &= !has(entry, JN_OVERLAPPED) && source->rank == t->writer->rank;
    }
    if (entry->kind == JN_FILE) {
        t->first_file = t->first_file != NULL ? t->first_file : item;
        t->is_for_appending |= has(entry, JN_APPEND) && t->truncation == NULL;
        const bool is_open_to_rewrite = has(entry, JN_GUARD) && !has(entry, JN_APPEND) && jn_survives(t->node);

        return !has(entry, JN_NAMELESS | JN_LINKED) && !is_open_to_rewrite;
    }
    if (entry->kind == JN_CHANGE) {
        return add_change(t, item);
    }
    return entry->kind == JN_SEEN || entry->kind == JN_MODE;
}

/* Whether the file can keep its name. An old one must not have been moved, and a new one must be
 * where the job has created it, under a name that the snapshot does not need. */
static bool can_keep_name(const jn_plan *plan, const jn_node *node)
{
    const jn_slot *slot = &plan->slots[node->slot];

    if (node->slot == 0 || jn_is_target(node) || node->match == JN_MATCH_ADOPTED) {
        return false;
    }
    if (slot->creation != 0 && plan->sources[plan->items[slot->creation].source].is_undo) {
        return false;
    }
    if (jn_survives(node)) {
        return node->origin == JN_ORIGIN_FIXED;
    }
    return slot->target == 0 && slot->creation != 0 && node->state.links <= 1;
}

/* Lists the appends, and sets t->range. Returns whether the file may be shared. */
static bool read_entries(tail *t)
{
    const jn_plan *plan = t->plan;
    const jn_node *node = t->node;
    const jn_slot *slot = &plan->slots[node->slot];
    const jn_item *creation = &plan->items[slot->creation];

    if (!can_keep_name(plan, node)) {
        return false;
    }
    t->is_chain = node->creation == JN_CREATION_CLEAR && (jn_survives(node) || node->is_born);
    if (!jn_survives(node)) {
        t->is_for_appending = has(&creation->entry, JN_APPEND);
        t->truncation = has(&creation->entry, JN_RESIZE) ? creation : NULL;
    }
    for (uint32_t at = node->first_item; at != 0; at = plan->items[at].next) {
        if (!add_item(t, &plan->items[at])) {
            return false;
        }
    }
    const uint64_t size = node->state.size;

    if (!jn_survives(node)) {
        t->range = (jn_range){0, size};
        return true;
    }
    t->range = (jn_range){node->has_size ? node->size : size, size};
    return t->is_for_appending;
}

/* Whether the file still begins with what the job first saw in it. */
static bool has_old_beginning(const tail *t)
{
    const jn_plan *plan = t->plan;
    const jn_entry *first = t->first_file != NULL && jn_survives(t->node) ? &t->first_file->entry : NULL;
    uint64_t digest = 0;

    if (first == NULL || (t->node->has_size && first->size > t->range.from)) {
        return true;
    }
    if (first->size > t->range.to) {
        return false;
    }
    if (!has(first, JN_DIGEST)) {
        return true;
    }
    const bool is_read = jn_digest_sample(plan->files, t->path, first->size, plan->sample, plan->buffer, &digest);

    return !is_read || digest == first->digest;
}

/* Whether the rank's earlier appends end at or before the offset of this one. That is so if the
 * rank has seen this offset as the file's size, as for an entry with a digest or a run of writes
 * (grants.h). A write that was under way in a grant has not seen it. But if the file has changed
 * since that write began, and ends where the write would, its last bytes are taken for that write.
 * No line of another job then fits into the run before it. */
static bool bounds_earlier(const tail *t, const append *a)
{
    const jn_entry *entry = &a->item->entry;
    const bool is_run = entry->mode != 0;
    const bool fills_rest = entry->offset + a->length == t->range.to && t->node->state.mtime > entry->mtime;

    return !has(entry, JN_OVERLAPPED) && (a->has_digest || is_run || fills_rest);
}

/* Sets `bound`, `was_made` and `is_last`, from what each rank has seen after an append. */
static bool find_bounds(tail *t)
{
    jn_table later = {0}; /* by source: the index of its next append, plus 1 */
    bool ok = true;

    for (size_t i = t->count; ok && i-- > 0;) {
        append *a = &t->appends[i];
        const jn_entry *entry = &a->item->entry;
        const uint32_t index = jn_table_get(&later, a->item->source, 0);
        const append *next = index != 0 ? &t->appends[index - 1] : NULL;
        const bool is_followed = next != NULL && bounds_earlier(t, next);

        a->is_last = next == NULL;
        if (is_settled(entry)) {
            a->bound = entry->size;
        } else {
            a->bound = is_followed ? next->item->entry.offset : t->range.to;
        }
        /* A call that has returned has reached the file, unless its host has lost the data. */
        const bool has_returned = next != NULL || has(entry, JN_DONE);
        const bool is_in_file = is_settled(entry) || (next != NULL && next->was_made);

        a->was_made = is_in_file || (has_returned && !a->source->is_distant);
        ok = jn_table_set(&later, a->item->source, 0, (uint32_t)i + 1);
    }
    free(later.cells);
    return ok;
}

/* ---------------------------------------------------------------- the bytes */

/* Reads into plan->buffer. Nothing is found in a file that may not be read. */
static size_t read_from(tail *t, uint64_t offset, uint64_t bytes)
{
    const jn_files *files = t->plan->files;
    size_t got = 0;

    bytes = jn_min(jn_min(bytes, t->plan->sample), t->range.to - jn_min(offset, t->range.to));
    const int failure = files->read(files->context, t->path, offset, t->plan->buffer, bytes, &got);

    t->failure = failure != 0 && failure != EACCES ? failure : t->failure;
    return failure == 0 ? got : 0;
}

/* Looks for the bytes that the digest covers, at most `leeway` bytes after the recorded offset,
 * since others may have appended between the record and the call. Sets a->found if it succeeds. */
static bool search(tail *t, append *a, uint64_t leeway)
{
    const jn_entry *entry = &a->item->entry;
    const uint64_t covered = jn_min(a->length, t->plan->sample);
    const size_t got = read_from(t, entry->offset, covered + leeway);
    const char *data = t->plan->buffer;
    const bool tries_all = got * covered <= SEARCH_BYTES;

    for (size_t at = 0; at + covered <= got; at++) {
        const jn_range candidate = {entry->offset + at, entry->offset + at + (a->was_made ? a->length : covered)};
        const bool is_tried = at == 0 || tries_all || data[at - 1] == '\n';

        if (!is_tried || candidate.to > t->range.to || jn_ranges_overlap(&t->own, candidate)) {
            continue;
        }
        if (t->plan->files->digest(data + at, covered) == entry->digest) {
            a->found = candidate;
            return true;
        }
    }
    return false;
}

/* The bytes of the earlier appends whose entries this one has replaced, if no other job's lie among
 * them (JN_UNBROKEN). They have no digests, so if data may be lost, this one must have been
 * found. */
static jn_range replaced_by(const tail *t, const append *a)
{
    const jn_entry *entry = &a->item->entry;
    /* The later entries of a grant have the flag of its first one, but have replaced nothing. */
    const bool has_replaced = has(entry, JN_UNBROKEN) && entry->replaced.to != 0;
    const bool may_be_gone = a->source->is_distant || t->may_be_cut;
    const bool is_own = has_replaced && (!may_be_gone || a->found.to != 0);

    return is_own ? (jn_range){jn_max(entry->replaced.from, t->range.from), jn_min(entry->offset, t->range.to)}
                  : (jn_range){0};
}

/* Notes what it means that an append was not found within `leeway` bytes of its offset. */
static void note_missing(tail *t, append *a, uint64_t leeway)
{
    const jn_entry *entry = &a->item->entry;
    const bool is_expected = a->has_digest && has(entry, JN_DONE) && !a->source->is_distant;
    const uint64_t behind = t->range.to - jn_min(entry->offset, t->range.to); /* the space for it */
    /* The search has seen all bytes that can be this append. */
    const bool is_absent = a->has_digest && a->length + leeway <= t->plan->sample;
    /* A lost host may leave the write that asked for a grant in two entries. */
    const bool is_counted =
        a->source->is_distant && jn_is_pending(entry) && jn_ranges_overlap(&t->own, jn_range_of(entry));
    const bool must_be_at_offset = is_expected && leeway == 0 && !t->has_undo;
    const bool was_seen_in_file = a->has_digest && is_settled(entry) && entry->offset + a->length <= t->range.to;

    t->unfound += is_expected && (leeway > 0 || !t->has_undo) ? a->length : 0;
    t->unknown += is_absent || is_counted ? 0 : jn_min(a->length, behind);
    t->is_overwritten |= (must_be_at_offset && !jn_is_assumed(t->node)) || !has(entry, JN_APPEND);
    t->has_lost = true;
    t->has_missed |= a->has_digest && a->length <= behind;
    a->is_moved = was_seen_in_file && !t->has_undo;
}

/* Returns false if there is no memory. */
static bool locate_one(tail *t, append *a)
{
    const jn_entry *entry = &a->item->entry;
    const uint64_t end = entry->offset + a->length;
    const uint64_t leeway = has(entry, JN_APPEND) && a->bound > end ? a->bound - end : 0;
    const bool can_search = a->length > 0 && a->has_digest;
    const bool is_found = can_search && (search(t, a, 0) || (leeway > 0 && search(t, a, leeway)));

    if (a->length > 0 && !is_found) {
        note_missing(t, a, leeway);
    } else { /* of a long append, only the beginning may be proved */
        t->unknown += a->length - (a->found.to - a->found.from);
    }
    if (entry->replaced.to != 0 && !has(entry, JN_UNBROKEN)) { /* those may explain any bytes */
        t->unknown += t->range.to;
    }
    return jn_ranges_add(&t->own, a->found) && jn_ranges_add(&t->own, replaced_by(t, a));
}

static int oldest_first(const void *left, const void *right)
{
    const append *a = left;
    const append *b = right;

    return (a->item > b->item) - (a->item < b->item);
}

static int longest_first(const void *left, const void *right)
{
    const append *a = left;
    const append *b = right;

    if (a->length != b->length) {
        return a->length > b->length ? -1 : 1;
    }
    return oldest_first(a, b);
}

static bool locate_all(tail *t)
{
    for (size_t i = 0; i < t->count; i++) {
        t->appends[i].found = (jn_range){0};
        t->appends[i].is_moved = false;
        if (!locate_one(t, &t->appends[i])) {
            return jn_no_memory(t->plan);
        }
    }
    return true;
}

/* Finds the job's appends in the file. One may be missed because a shorter one of another rank was
 * found within it, as "1" is in "11". The search is then repeated with the longest first. */
static bool locate(tail *t)
{
    const tail fresh = *t;

    if (!find_bounds(t)) {
        return jn_no_memory(t->plan);
    }
    if (!locate_all(t)) {
        return false;
    }
    if (!t->has_missed || t->is_chain || t->failure != 0) {
        return true;
    }
    free(t->own.items);
    *t = fresh;
    CAIRN_ASSERT(t->appends != NULL); /* one of them was missed */
    qsort(t->appends, t->count, sizeof *t->appends, longest_first);
    const bool ok = locate_all(t);

    qsort(t->appends, t->count, sizeof *t->appends, oldest_first);
    return ok;
}

/* Whether the bytes of an append have a *twin*: the same bytes in a part of the tail that is not
 * the job's. A twin is assumed once the budget is spent. */
static bool has_twin(tail *t, const append *a, uint64_t *spent)
{
    const size_t bytes = read_from(t, a->found.from, a->length);
    char *wanted = t->plan->payload;
    jn_range rest = t->range;
    jn_range gap;

    t->plan->payload_item = 0;
    memcpy(wanted, t->plan->buffer, bytes);
    while (*spent < BUDGET_BYTES) {
        if (!jn_ranges_gap(&t->own, rest, &gap)) {
            return false;
        }
        const size_t got = read_from(t, gap.from, gap.to - gap.from);

        if (memmem(t->plan->buffer, got, wanted, bytes) != NULL) {
            return true;
        }
        *spent += got + READ_COST;
        /* Consecutive reads overlap, so that a twin across their border is found too. */
        rest.from = got < t->plan->sample ? gap.to : gap.from + got - bytes + 1;
    }
    return true;
}

/* Warns of an append that may never have been made, so that its line may be another job's. A lost
 * host leaves most last appends without a result, so there it warns only if the offset differs. */
static void note_unconfirmed(const tail *t, const append *a)
{
    jn_fault *files = &t->plan->unconfirmed;
    const bool is_displaced = a->found.from != a->item->entry.offset;

    if (!has(&a->item->entry, JN_APPEND) || (a->source->is_distant && !is_displaced)) {
        return;
    }
    if (files->count++ == 0) {
        files->why = "has a line that the job was just appending when it was ended";
        files->path = jn_copy(t->path);
    }
}

/* Takes an append that may never have been made out of t->own if it has a twin, since it may be
 * another job's line. One without a twin was made, and so were the earlier ones of its source. */
static bool disown_twins(tail *t)
{
    jn_table proved = {0}; /* by source */
    uint64_t spent = 0;
    bool ok = true;

    for (size_t i = t->count; ok && i-- > 0;) {
        append *a = &t->appends[i];

        if (a->found.to == 0 || a->was_made || jn_table_get(&proved, a->item->source, 0) != 0) {
            continue;
        }
        if (has_twin(t, a, &spent)) {
            t->is_doubtful = true;
            ok = jn_ranges_remove(&t->own, a->found);
            a->found = (jn_range){0};
            a->length = 0;
        } else {
            note_unconfirmed(t, a);
            ok = jn_table_set(&proved, a->item->source, 0, 1);
        }
    }
    free(proved.cells);
    return ok;
}

/* Whether the range is all zeros, which a crash may leave in place of the last bytes. */
static bool is_blank(tail *t, jn_range range)
{
    for (size_t got = 0; range.from < range.to; range.from += got) {
        got = read_from(t, range.from, range.to - range.from);
        if (got == 0 || t->plan->buffer[0] != 0 || memcmp(t->plan->buffer, t->plan->buffer + 1, got - 1) != 0) {
            return false;
        }
    }
    return true;
}

/* The number of bytes in the tail that were not found to be the job's. */
static uint64_t count_unproved(tail *t)
{
    uint64_t bytes = 0;
    jn_range gap;

    for (jn_range rest = t->range; jn_ranges_gap(&t->own, rest, &gap); rest.from = gap.to) {
        bytes += t->has_distant && is_blank(t, gap) ? 0 : gap.to - gap.from;
    }
    return bytes;
}

/* A rank that appends often does not sync each entry (note_contents.c), and its appends are then
 * called a *stream*. Returns the range around this append in which its stream may have put bytes
 * that were not found. It is empty if there can be none. */
static jn_range stream_after(const tail *t, const append *a)
{
    const jn_entry *entry = &a->item->entry;
    const bool may_be_outdated = a->source->is_distant && !a->source->is_ended;
    const bool has_unproved_past = entry->replaced.to != 0 && replaced_by(t, a).to == 0;
    const uint64_t from = has_unproved_past ? entry->replaced.from : entry->offset;
    const uint64_t end = entry->offset + a->length;
    const bool is_whole = a->found.to - a->found.from == a->length;
    const bool is_run = entry->mode != 0 && !has(entry, JN_OVERLAPPED);
    const bool was_cut = t->may_be_cut && a->bound <= entry->offset + t->plan->sample;
    const bool may_lie_later = a->was_made && a->bound > end && !was_cut;
    const bool was_searched = a->has_digest && !is_run && a->length <= t->plan->sample && end <= t->range.to;
    /* If it was not found then, it was never made, or was lost or cut off as a whole. */
    const bool is_absent = was_searched && !may_lie_later && (has(entry, JN_PROMISES) || !a->source->is_distant);

    if (may_be_outdated && !has(entry, JN_PROMISES)) { /* later entries may be lost */
        return (jn_range){from, a->is_last ? t->range.to : jn_min(a->bound, t->range.to)};
    }
    if ((is_whole || is_absent) && !has_unproved_past) {
        return (jn_range){0};
    }
    return (jn_range){from, jn_min(a->bound, t->range.to)};
}

/* Whether the unexplained bytes of the range are exactly those of this append. A run of writes lies
 * scattered like that if another rank has appended while it had its grant. */
static bool is_scattered_in(tail *t, const append *a, jn_range rest)
{
    const uint64_t covered = jn_min(a->length, t->plan->sample);
    char *const gathered = t->plan->payload;
    uint64_t bytes = 0;
    jn_range gap;

    if (!a->has_digest || !a->was_made || a->found.to != 0) {
        return false;
    }
    t->plan->payload_item = 0;
    for (; jn_ranges_gap(&t->own, rest, &gap); rest.from = gap.to) {
        const uint64_t wanted = jn_min(gap.to - gap.from, covered - jn_min(bytes, covered));

        if (wanted > 0) {
            if (read_from(t, gap.from, wanted) != wanted) {
                return false;
            }
            memcpy(gathered + bytes, t->plan->buffer, wanted);
        }
        bytes += gap.to - gap.from;
    }
    return bytes == a->length && t->plan->files->digest(gathered, covered) == a->item->entry.digest;
}

/* Gives a rank the bytes of its stream that no entry explains, so that it does not double them if
 * it writes the very same again. */
static bool add_unexplained(tail *t, const append *a, const char *path)
{
    jn_range rest = stream_after(t, a);
    jn_range gap;

    rest.from = jn_max(rest.from, t->range.from);
    const bool is_proved = is_scattered_in(t, a, rest);

    t->is_doubtful |= a->is_moved && !is_proved;
    for (; jn_ranges_gap(&t->own, rest, &gap); rest.from = gap.to) {
        t->is_doubtful |= !is_proved;
        if (!jn_ranges_add(&t->own, gap) || !jn_ahead_add_lines(&t->plan->ahead, path, a->source->rank, gap)) {
            return false;
        }
    }
    return true;
}

/* ---------------------------------------------------------------- the verdict */

/* Puts an append ahead of its rank. Returns false if there is no memory. */
static bool put_ahead(tail *t, const append *a)
{
    jn_ahead *ahead = &t->plan->ahead;
    const uint32_t rank = a->source->rank;

    if (!jn_ahead_add_lines(ahead, t->path, rank, a->found)) {
        return false;
    }
    if (!jn_ahead_add_lines(ahead, t->path, rank, replaced_by(t, a))) {
        return false;
    }
    return add_unexplained(t, a, t->path);
}

/* Leaves the file as it is, and puts what the job has done to it into plan->ahead. */
static bool stay(tail *t)
{
    jn_plan *plan = t->plan;
    jn_node *node = t->node;
    bool ok = disown_twins(t);

    for (size_t i = 0; ok && i < t->count; i++) {
        const append *a = &t->appends[i];

        if (has(&a->item->entry, JN_APPEND)) {
            ok = put_ahead(t, a);
        } else {
            t->is_doubtful |= a->is_moved;
        }
    }
    /* When the program creates the file again, that must not empty it. */
    if (ok && t->truncation != NULL && t->range.to > 0) {
        const bool is_all_own = !t->is_for_appending && count_unproved(t) == 0;

        ok = jn_ahead_add_creation(&plan->ahead, t->path, plan->sources[t->truncation->source].rank,
                                   is_all_own ? t->range.to : 0);
    }
    if (t->is_doubtful && plan->doubtful.count++ == 0) {
        plan->doubtful.why = "has bytes of which the journal cannot tell whether the job has appended them";
        plan->doubtful.path = jn_copy(t->path);
    }
    node->sharing = JN_SHARING_STAYS;
    node->has_size = node->has_mode = false;
    jn_set_assumed(node, false);
    plan->slots[node->slot].is_changed &= jn_survives(node);
    return ok || jn_no_memory(plan);
}

/* Whether the whole tail is the job's. Bytes that were not found count if the missing appends add
 * up to them, as when those of several ranks lie within each other's runs. */
static bool is_explained(tail *t, bool is_verified)
{
    const uint64_t bytes = count_unproved(t);

    return bytes == 0 || (is_verified && t->unfound <= bytes && bytes <= t->unfound + t->unknown);
}

/* Whether a file that the job has written from its start may have writes whose entries were lost
 * with a host. What follows its last entry is then more likely the job's than not, so the verdict
 * of jn_verify stands. */
static bool may_hide_writes(const tail *t)
{
    const append *last = t->count > 0 ? &t->appends[t->count - 1] : NULL;

    return t->truncation != NULL && jn_is_assumed(t->node) && (last == NULL || !has(&last->item->entry, JN_PROMISES));
}

/* Whether the file's time is too late to be that of a write which was under way at a kill. */
static bool is_later_than_pending(const tail *t)
{
    int64_t newest = 0;
    bool has_pending = false;

    for (size_t i = 0; i < t->count; i++) {
        const jn_entry *entry = &t->appends[i].item->entry;

        newest = jn_later(newest, jn_later(entry->mtime, (int64_t)jn_min(entry->stamp, JN_END)));
        has_pending |= jn_is_pending(entry) && entry->length > 0;
    }
    return has_pending && t->node->state.mtime - PENDING_NS > newest;
}

/* Whether the bytes of a write are whole lines anywhere in the file, other than one empty line. */
static bool has_lines_of(tail *t, const jn_entry *write, uint64_t *spent)
{
    const char *data = t->plan->buffer;
    const size_t length = write->length;
    size_t at = 0;

    for (uint64_t from = 0; length > 1 && *spent < BUDGET_BYTES; from += at) {
        const size_t got = read_from(t, from, t->plan->sample);

        *spent += got;
        if (got < length) {
            return false;
        }
        for (at = 0; at + length <= got && *spent < BUDGET_BYTES;) {
            const char *end = memchr(data + at, '\n', got - at);
            const bool fits = data[at + length - 1] == '\n';

            if (fits && t->plan->files->digest(data + at, length) == write->digest) {
                return true;
            }
            *spent += fits ? length : 0;
            at = end != NULL ? (size_t)(end - data) + 1 : got;
        }
    }
    return false;
}

/* Whether the file has replaced one that the job has created, and holds an append to that one. If
 * it stayed as another job's, the job would append those bytes a second time. */
static bool is_copy_of_own(tail *t)
{
    const jn_plan *plan = t->plan;
    const uint32_t creation = plan->slots[t->node->slot].creation;
    const uint32_t own = creation != 0 ? plan->items[creation].node : 0;
    uint64_t spent = 0;

    if (own == 0 || &plan->nodes[own] == t->node) {
        return false;
    }
    for (uint32_t at = plan->nodes[own].first_item; at != 0; at = plan->items[at].next) {
        const jn_entry *entry = &plan->items[at].entry;
        const bool is_write = entry->kind == JN_CHANGE && has(entry, JN_WRITE) && entry->length > 0;
        append a = {.item = &plan->items[at], .length = entry->length};

        if (at <= creation || !is_write || !has(entry, JN_DIGEST)) {
            continue;
        }
        if (search(t, &a, 0)) {
            return true;
        }
        if (has_lines_of(t, entry, &spent)) {
            return true;
        }
    }
    return false;
}

/* Decides whether the file stays. *why is the result of jn_verify, which stands unless changed. */
static bool judge(tail *t, const char **why)
{
    jn_plan *plan = t->plan;
    jn_node *node = t->node;
    const bool is_verified = *why == NULL && !jn_is_assumed(node) && !is_later_than_pending(t);
    const bool has_work = t->count > 0 || !jn_survives(node);
    /* An earlier undo has left the file for other jobs, or the driver knows of one that uses it. */
    const bool is_used = has_work && (jn_ahead_find(&plan->ahead, t->path, JN_ANY_RANK) != NULL ||
                                      (plan->is_shared != NULL && plan->is_shared(plan->context, t->path)));
    const bool is_proved_by_sizes = is_verified && t->is_chain && !t->has_distant;

    if (t->is_for_appending && is_copy_of_own(t)) {
        *why = "was replaced by a copy";
        return true;
    }
    /* In the usual case nothing points to another job, and the file need not be read. */
    if (!is_used && (!t->is_for_appending || is_proved_by_sizes)) {
        node->sharing = t->is_for_appending && t->truncation == NULL ? JN_SHARING_APPENDED : JN_SHARING_NONE;
        return true;
    }
    if (!has_old_beginning(t) || (!is_used && may_hide_writes(t))) {
        return true;
    }
    if (!locate(t)) {
        return false;
    }
    const bool is_edited = t->is_overwritten || (t->truncation != NULL && t->has_lost && !is_used);

    if (is_edited) {
        return true;
    }
    if (is_used || !is_explained(t, is_verified)) {
        *why = NULL;
        return stay(t);
    }
    /* Others may have appended before the job's tail. Any other difference is an edit. */
    if (t->first_file != NULL && t->first_file->entry.size < t->range.from) {
        *why = NULL;
    }
    if (t->truncation == NULL && *why == NULL) {
        node->sharing = JN_SHARING_APPENDED;
        jn_set_assumed(node, jn_is_assumed(node) && t->has_lost);
    }
    return true;
}

/* If `why` is NULL, the file stays in any case. */
static bool decide(tail *t, const char **why)
{
    if (why != NULL) {
        return judge(t, why);
    }
    if (!locate(t)) {
        return false;
    }
    return stay(t);
}

static bool review_tail(jn_plan *plan, uint32_t index, const char **why)
{
    tail t = {.plan = plan, .node = &plan->nodes[index]};
    bool ok = true;

    if (read_entries(&t)) {
        t.path = jn_node_path(plan, index);
        ok = t.path != NULL ? decide(&t, why) : jn_no_memory(plan);
    }
    ok = jn_end_step(plan, t.failure, "read", t.path) && ok;
    free(t.appends);
    free(t.own.items);
    return ok;
}

bool jn_review_appends(jn_plan *plan, uint32_t index, const char **why)
{
    return review_tail(plan, index, why);
}

bool jn_leave_appended(jn_plan *plan, uint32_t index)
{
    return review_tail(plan, index, NULL);
}
