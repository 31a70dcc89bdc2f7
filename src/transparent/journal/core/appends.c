/* Decides about a file that the job has only appended to. Other jobs may append to it too, so the
 * undo shortens or removes it only if all that would go is provably the job's. Otherwise the file
 * *stays*, and the job's bytes in it are ahead (ahead.h). docs/internals/shared-files.md has the
 * reasons. */
#include "foundation/base/array.h"
#include "transparent/journal/core/review.h"

#include <errno.h>

/* Of digests that the search for one append may compute at every offset. Beyond this it tries only
 * the beginnings of lines. */
#define SEARCH_BYTES ((uint64_t)1 << 22)
#define PENDING_NS   INT64_C(1000000000)
#define BUDGET_BYTES ((uint64_t)1 << 30) /* that a search for copies of the job's appends may read */
#define READ_COST    1024                /* in bytes of that budget, for each call */

typedef struct append {
    const jn_item *item;
    const jn_source *source;
    uint64_t length;
    uint64_t bound; /* it ends before this offset, if it was made */
    bool has_digest;
    bool was_made; /* and has reached the storage, unless it has failed */
    bool is_last;  /* of its rank in its source */
    jn_range found;
} append;

typedef struct tail {
    jn_plan *plan;
    jn_node *node;
    char *path;
    jn_range range; /* all that is newer than the snapshot */
    append *appends;
    size_t count, capacity;
    const jn_source *writer; /* the first */
    const jn_item *first_file;
    const jn_item *truncation; /* the creation, if the job began by emptying or overwriting the file */
    bool is_for_appending;     /* the job's last use of it says so */
    bool has_undo, has_distant;
    bool may_be_cut; /* by an undo that has not said so */
    bool is_chain;   /* one call at a time has changed it, so jn_verify has followed its size */

    int failure; /* of a read */

    /* What locate has found. */
    jn_ranges own;
    uint64_t unfound, unknown; /* bytes of the other appends that were made, and that may have been */
    bool has_lost, is_overwritten, is_doubtful;
    bool has_missed; /* an append with a digest, for which the file is long enough */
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

/* An interrupted undo has cut these off already. */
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

/* Returns false if the change is none that leaves room for others. A new file may also have been
 * written from its beginning, as with a header line. */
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
        t->truncation = t->is_for_appending || t->truncation != NULL ? t->truncation : item;
        return (t->is_for_appending || (is_new && entry->length > 0 && began_at_end(t, entry))) && add_append(t, item);
    }
    if (has(entry, JN_UNTIMED)) { /* touch */
        t->is_for_appending |= is_new && t->truncation == NULL;
        return true;
    }
    if (has(entry, JN_RESIZE)) {
        t->truncation = item;
        return is_new && t->count == 0 && entry->offset == 0 && entry->replaced.to == 0;
    }
    return is_new && has(entry, JN_CREATES);
}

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
        return !has(entry, JN_NAMELESS | JN_LINKED) &&
               (!has(entry, JN_GUARD) || has(entry, JN_APPEND) || !jn_survives(t->node));
    }
    return entry->kind == JN_CHANGE ? add_change(t, item) : entry->kind == JN_SEEN || entry->kind == JN_MODE;
}

/* Returns whether the file may be shared. */
static bool read_entries(tail *t)
{
    const jn_plan *plan = t->plan;
    const jn_node *node = t->node;
    const jn_slot *slot = &plan->slots[node->slot];
    const jn_item *creation = &plan->items[slot->creation];

    if (node->slot == 0 || jn_is_target(node) || node->match == JN_MATCH_ADOPTED ||
        (slot->creation != 0 && plan->sources[creation->source].is_undo) ||
        (jn_survives(node) ? node->origin != JN_ORIGIN_FIXED
                           : slot->target != 0 || slot->creation == 0 || node->state.links > 1)) {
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

    t->range = (jn_range){!jn_survives(node) ? 0 : node->has_size ? node->size : size, size};
    return !jn_survives(node) || t->is_for_appending;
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
    return first->size <= t->range.to &&
           (!has(first, JN_DIGEST) ||
            !jn_digest_sample(plan->files, t->path, first->size, plan->sample, plan->buffer, &digest) ||
            digest == first->digest);
}

/* Whether the rank's earlier appends end at the offset of this one. An entry with a digest, and a
 * run, has seen that size. A write that was under way in a grant has not. But if the file has
 * changed since that write began, and ends where it would, the last bytes are taken for an append
 * behind the run, which leaves no room for another job's line within the run. */
static bool bounds_earlier(const tail *t, const append *a)
{
    const jn_entry *entry = &a->item->entry;
    const bool is_run = entry->mode != 0;
    const bool fills_rest = entry->offset + a->length == t->range.to && t->node->state.mtime > entry->mtime;

    return !has(entry, JN_OVERLAPPED) && (a->has_digest || is_run || fills_rest);
}

/* What a rank has seen after an append limits where that can be. */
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
        a->bound = is_settled(entry) ? entry->size : is_followed ? next->item->entry.offset : t->range.to;
        a->was_made = is_settled(entry) || (next != NULL && next->was_made) ||
                      (!a->source->is_distant && (next != NULL || has(entry, JN_DONE)));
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

/* Looks for the bytes that the digest covers, at most `room` bytes after the recorded offset.
 * Others may have appended between the record and the call. */
static bool search(tail *t, append *a, uint64_t room)
{
    const jn_entry *entry = &a->item->entry;
    const uint64_t covered = jn_min(a->length, t->plan->sample);
    const size_t got = read_from(t, entry->offset, covered + room);
    const char *data = t->plan->buffer;
    const bool tries_all = got * covered <= SEARCH_BYTES;

    for (size_t at = 0; at + covered <= got; at++) {
        const jn_range log_offset = {entry->offset + at, entry->offset + at + (a->was_made ? a->length : covered)};

        if ((at == 0 || tries_all || data[at - 1] == '\n') && log_offset.to <= t->range.to &&
            !jn_ranges_overlap(&t->own, log_offset) && t->plan->files->digest(data + at, covered) == entry->digest) {
            a->found = log_offset;
            return true;
        }
    }
    return false;
}

static jn_range replaced_by(const tail *t, const append *a)
{
    const jn_entry *entry = &a->item->entry;
    /* The later entries of a grant have the flag of its first one, but have replaced nothing. */
    const bool has_replaced = has(entry, JN_UNBROKEN) && entry->replaced.to != 0;
    const bool is_own = has_replaced && (!(a->source->is_distant || t->may_be_cut) || a->found.to != 0);

    return is_own ? (jn_range){jn_max(entry->replaced.from, t->range.from), jn_min(entry->offset, t->range.to)}
                  : (jn_range){0};
}

static bool locate_one(tail *t, append *a)
{
    const jn_entry *entry = &a->item->entry;
    const uint64_t end = entry->offset + a->length;
    const uint64_t room = has(entry, JN_APPEND) && a->bound > end ? a->bound - end : 0;

    if (a->length > 0 && (!a->has_digest || !(search(t, a, 0) || (room > 0 && search(t, a, room))))) {
        const bool is_expected = a->has_digest && has(entry, JN_DONE) && !a->source->is_distant;
        const uint64_t behind = t->range.to - jn_min(entry->offset, t->range.to); /* it cannot lie earlier */
        const bool is_absent = a->has_digest && a->length + room <= t->plan->sample;
        /* A lost host may leave the write that asked for a grant in two entries. */
        const bool is_counted =
            a->source->is_distant && jn_is_pending(entry) && jn_ranges_overlap(&t->own, jn_range_of(entry));

        t->unfound += is_expected && (room > 0 || !t->has_undo) ? a->length : 0;
        t->unknown += is_absent || is_counted ? 0 : jn_min(a->length, behind);
        t->is_overwritten |=
            (is_expected && room == 0 && !t->has_undo && !jn_is_assumed(t->node)) || !has(entry, JN_APPEND);
        t->has_lost = true;
        t->has_missed |= a->has_digest && a->length <= behind;
        /* Something may have moved it, as by sorting the file. */
        t->is_doubtful |= a->has_digest && is_settled(entry) && end <= t->range.to && !t->has_undo;
    } else {
        t->unknown += a->length - (a->found.to - a->found.from);
    }
    if (entry->replaced.to != 0 && !has(entry, JN_UNBROKEN)) { /* as in earlier releases */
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

    return a->length != b->length ? (a->length > b->length ? -1 : 1) : oldest_first(a, b);
}

static bool locate_all(tail *t)
{
    for (size_t i = 0; i < t->count; i++) {
        t->appends[i].found = (jn_range){0};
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
    qsort(t->appends, t->count, sizeof *t->appends, longest_first);
    const bool ok = locate_all(t);

    qsort(t->appends, t->count, sizeof *t->appends, oldest_first);
    return ok;
}

/* Whether others have appended the same bytes. That is assumed once the budget is spent. */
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
        rest.from = got < t->plan->sample ? gap.to : gap.from + got - bytes + 1;
    }
    return true;
}

/* The call may never have been made, and the only line with its text may be another job's. A lost
 * host leaves nearly every last append without a result, so there only another offset counts. */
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

/* In a file with lines of others, an append that may never have been made is not taken for a line
 * that they write too. One without such a twin was made, and so were those of its source before it. */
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

/* A crash may leave zeros in place of the last bytes. */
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

static uint64_t count_unproved(tail *t)
{
    uint64_t bytes = 0;
    jn_range gap;

    for (jn_range rest = t->range; jn_ranges_gap(&t->own, rest, &gap); rest.from = gap.to) {
        bytes += t->has_distant && is_blank(t, gap) ? 0 : gap.to - gap.from;
    }
    return bytes;
}

/* Where a stream of appends, which has no durable entry for each, may have put bytes that were not
 * found. */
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
    /* It was never made, or was lost or cut off as a whole. */
    const bool is_absent = a->has_digest && !is_run && a->length <= t->plan->sample && end <= t->range.to &&
                           !may_lie_later && (has(entry, JN_PROMISES) || !a->source->is_distant);

    if (may_be_outdated && !has(entry, JN_PROMISES)) {
        return (jn_range){from, a->is_last ? t->range.to : jn_min(a->bound, t->range.to)};
    }
    return (is_whole || is_absent) && !has_unproved_past ? (jn_range){0}
                                                         : (jn_range){from, jn_min(a->bound, t->range.to)};
}

/* Gives a rank the bytes of its stream that no entry explains, so that it does not double them if
 * it writes the very same again. */
static bool add_unexplained(tail *t, const append *a, const char *path)
{
    jn_range rest = stream_after(t, a);
    jn_range gap;

    for (rest.from = jn_max(rest.from, t->range.from); jn_ranges_gap(&t->own, rest, &gap); rest.from = gap.to) {
        t->is_doubtful = true;
        if (!jn_ranges_add(&t->own, gap) || !jn_ahead_add_lines(&t->plan->ahead, path, a->source->rank, gap)) {
            return false;
        }
    }
    return true;
}

/* ---------------------------------------------------------------- the verdict */

static bool stay(tail *t)
{
    jn_plan *plan = t->plan;
    jn_node *node = t->node;
    bool ok = disown_twins(t);

    for (size_t i = 0; ok && i < t->count; i++) {
        const append *a = &t->appends[i];
        const uint32_t rank = a->source->rank;

        ok = !has(&a->item->entry, JN_APPEND) ||
             (jn_ahead_add_lines(&plan->ahead, t->path, rank, a->found) &&
              jn_ahead_add_lines(&plan->ahead, t->path, rank, replaced_by(t, a)) && add_unexplained(t, a, t->path));
    }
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

/* Whether the bytes that are no found appends are the job's all the same. The appends of several
 * ranks may lie within each other's runs, but their lengths add up. */
static bool is_explained(tail *t, bool is_verified)
{
    const uint64_t bytes = count_unproved(t);

    return bytes == 0 || (is_verified && t->unfound <= bytes && bytes <= t->unfound + t->unknown);
}

/* After a lost host, what follows the last entry of a file that is not appended to is the job's own
 * more likely than not. That is for jn_verify to judge. */
static bool may_hide_writes(const tail *t)
{
    const append *last = t->count > 0 ? &t->appends[t->count - 1] : NULL;

    return t->truncation != NULL && jn_is_assumed(t->node) && (last == NULL || !has(&last->item->entry, JN_PROMISES));
}

/* A write that was under way at a kill has no digest. Only its size and time say that it was made. */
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

/* Whether the bytes of a write are whole lines anywhere in the file. An empty line shows nothing. */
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

/* Whether the file has taken the place of one that the job has created, and holds an append to that
 * one. If it stayed as another job's, the job would append those bytes a second time. */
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

static bool judge(tail *t, const char **why)
{
    jn_plan *plan = t->plan;
    jn_node *node = t->node;
    const bool is_verified = *why == NULL && !jn_is_assumed(node) && !is_later_than_pending(t);
    const bool has_work = t->count > 0 || !jn_survives(node);
    const bool is_used = has_work && (jn_ahead_find(&plan->ahead, t->path, JN_ANY_RANK) != NULL ||
                                      (plan->is_shared != NULL && plan->is_shared(plan->context, t->path)));

    if (t->is_for_appending && is_copy_of_own(t)) {
        *why = "was replaced by a copy";
        return true;
    }
    if (!is_used && (!t->is_for_appending || (is_verified && t->is_chain && !t->has_distant))) {
        node->sharing = t->is_for_appending && t->truncation == NULL ? JN_SHARING_APPENDED : JN_SHARING_NONE;
        return true;
    }
    if (!has_old_beginning(t) || (!is_used && may_hide_writes(t))) {
        return true;
    }
    if (!locate(t)) {
        return false;
    }
    if (t->is_overwritten || (t->truncation != NULL && t->has_lost && !is_used)) {
        return true;
    }
    if (is_used || !is_explained(t, is_verified)) {
        *why = NULL;
        return stay(t);
    }
    /* Others may have appended before the job did. Any other difference is an edit. */
    if (t->first_file != NULL && t->first_file->entry.size < t->range.from) {
        *why = NULL;
    }
    if (t->truncation == NULL && *why == NULL) {
        node->sharing = JN_SHARING_APPENDED;
        jn_set_assumed(node, jn_is_assumed(node) && t->has_lost);
    }
    return true;
}

/* Without `why` the file stays in any case. */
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
