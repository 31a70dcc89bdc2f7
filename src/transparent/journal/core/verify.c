/* Tells whether something other than the job has changed a regular file. It compares the file's
 * size, the digests of what the job has written, the digest of the rest, and the modification
 * time. */
#include "foundation/base/array.h"
#include "transparent/journal/core/review.h"

#define NS_PER_BYTE 1000 /* the slowest write */

#define RESIZED  "has another size than the job left, so something else has changed it"
#define EDITED   "has other contents than the job left, so something else has changed it"
#define MODIFIED "was modified by something other than the job"

/* Whether the source of an entry is a writer of the file. */
static bool announces_change(const jn_entry *entry)
{
    return entry->kind == JN_CHANGE || has(entry, JN_FREES) || (entry->kind == JN_FILE && !has(entry, JN_GUARD));
}

static void add_writer(review *r, const jn_entry *entry, const jn_source *source)
{
    /* A copy asks for far more bytes than its source has. */
    const uint64_t length = is_settled(entry) ? jn_min(entry->length, entry->size) : entry->length;
    const uint64_t duration = has(entry, JN_WRITE) ? jn_min(length, INT32_MAX) * NS_PER_BYTE : 0;

    r->deadline = jn_later(r->deadline, jn_deadline(source) + (int64_t)duration);
    r->lost_until = jn_later(r->lost_until, source->is_distant ? r->deadline : 0);
    r->open_until = jn_later(r->open_until, source->is_distant && !source->is_ended ? r->deadline : 0);
    if (source->is_undo) {
        r->undo = entry;
        return;
    }
    r->is_shared |= r->has_rank && r->rank != source->rank;
    r->has_rank = true;
    r->rank = source->rank;
    r->flags |= entry->flags;
}

/* A rank's guard may have been taken while another rank was writing again, so only the writer's
 * count. Guards and results of creations are taken late, and so may be of an earlier file with the
 * same path. */
static bool collect(review *r)
{
    const jn_plan *plan = r->plan;
    const bool has_guards = jn_survives(r->node) || !jn_is_by_path(plan, r->node);
    const uint32_t late = !has_guards && plan->slots[r->node->slot].creation == 0 ? JN_CREATES : 0;

    for (uint32_t at = r->node->first_item; at != 0; at = plan->items[at].next) {
        const jn_entry *entry = &plan->items[at].entry;

        if (announces_change(entry)) {
            add_writer(r, entry, &plan->sources[plan->items[at].source]);
            r->mapped_era = has(entry, JN_MAPPED) ? plan->items[at].era : r->mapped_era;
        }
    }
    for (uint32_t at = r->node->first_item; at != 0; at = plan->items[at].next) {
        const jn_entry *entry = &plan->items[at].entry;
        const bool is_own =
            has(entry, JN_LINKED)
                ? !r->has_rank && r->undo == NULL && r->node->fate != JN_FATE_GOES
                : !r->has_rank || (!r->is_shared && plan->sources[plan->items[at].source].rank == r->rank);

        if ((announces_change(entry) && !has(entry, late)) ||
            (has_guards && ((has(entry, JN_GUARD) && is_own) || has(entry, JN_STILL)))) {
            if (!CAIRN_RESERVE(r->items, r->capacity, r->count + 1)) {
                return jn_no_memory(r->plan);
            }
            r->items[r->count++] = at;
        }
    }
    return true;
}

/* The size after a call that has succeeded. */
static uint64_t size_after(const jn_entry *entry)
{
    if (is_settled(entry) || !has(entry, JN_WRITE | JN_RESIZE)) {
        return entry->size;
    }
    return has(entry, JN_RESIZE) ? entry->offset : jn_max(entry->size, entry->offset + entry->length);
}

static void note_size(review *r, const jn_entry *last, uint64_t size)
{
    r->difference = evidence_of(r, JN_ASPECT_SIZE, last, size_after(last), size);
}

static void note_time(review *r, const jn_entry *last, int64_t mtime)
{
    r->other_time =
        evidence_of(r, JN_ASPECT_TIME, last, is_settled(last) ? (uint64_t)last->mtime : last->stamp, (uint64_t)mtime);
}

static void compare_size(review *r, const jn_entry *last, uint64_t size)
{
    if (!jn_size_follows(last, size)) {
        note_size(r, last, size);
    }
}

static bool is_too_long(const review *r)
{
    return r->node->state.size > r->longest;
}

/* A mapping ends with its launch, so it does not excuse a time after a later launch's change. */
static bool may_be_mapped(const review *r, const jn_entry *last)
{
    const jn_item *item = (const jn_item *)last;

    return (r->flags & JN_MAPPED) != 0 && (r->undo != NULL || last->kind != JN_CHANGE || item->era <= r->mapped_era);
}

static bool has_exact_time(const review *r, const jn_entry *last)
{
    return is_settled(last) && !r->is_remote && (!may_be_mapped(r, last) || has(last, JN_UNMAPPED));
}

static void compare_final_time(review *r, const jn_entry *last)
{
    const int64_t mtime = r->node->state.mtime;
    bool differs = false;

    if (has_exact_time(r, last)) {
        differs = mtime != last->mtime;
    } else if ((r->flags & JN_MAPPED) == 0 && mtime > JN_SLACK) {
        differs = is_settled(last) ? mtime - JN_SLACK > last->mtime : mtime > r->deadline && !has(last, JN_UNTIMED);
    }
    if (differs) {
        note_time(r, last, mtime);
    }
}

/* The recorder has compared the file too, before each call. */
static void note_history(review *r, const jn_entry *entry)
{
    if (has(entry, JN_RESIZED_BY_OTHER) && !is_set(r->difference)) {
        r->difference = evidence_of(r, JN_ASPECT_HISTORY, entry, 0, 0);
    }
    if (has(entry, JN_TOUCHED_BY_OTHER) && (r->flags & JN_MAPPED) == 0 && !is_set(r->other_time)) {
        r->other_time = evidence_of(r, JN_ASPECT_HISTORY, entry, 0, 0);
    }
}

/* The changes of one writer form a chain, in which each finds what the one before has left. */
static bool review_chain(review *r)
{
    const uint64_t size = r->node->state.size;
    const jn_entry *last = NULL;
    bool was_freed = false;
    /* Without a JN_FILE, the writer has compared the file with an earlier one that had its path. */
    bool has_start = !jn_is_by_path(r->plan, r->node);

    for (size_t i = 0; i < r->count; i++) {
        const jn_entry *entry = entry_at(r, i);

        if (entry->kind == JN_NAME) {
            was_freed = true;
            continue;
        }
        if (was_freed || has(entry, JN_BORN)) {
            r->first = i;
        } else if (entry->kind == JN_FILE && last != NULL) {
            compare_size(r, last, entry->size);
            if (has_exact_time(r, last) && entry->mtime != last->mtime) {
                note_time(r, last, entry->mtime);
            }
        }
        has_start |= entry->kind == JN_FILE;
        if (has_start) {
            note_history(r, entry);
        }
        was_freed = false;
        last = entry;
    }
    if (last == NULL) {
        return true;
    }
    compare_size(r, last, size);
    compare_final_time(r, last);
    return (r->flags & JN_MAPPED) != 0 || jn_review_newest(r);
}

static void find_longest(review *r, uint64_t unfinished_appends)
{
    /* With ids by path, a failed removal takes the JN_FILE entries of the writers away. */
    const bool is_positional =
        (r->flags & (JN_APPEND | JN_MIXED | JN_FREES)) == 0 && (r->node->has_size || !jn_is_by_path(r->plan, r->node));
    uint64_t most = r->node->size;

    for (size_t i = 0; i < r->count; i++) {
        const jn_entry *entry = entry_at(r, i);

        most = jn_max(most, has(entry, JN_WRITE) ? entry->offset + entry->length : 0);
        most = jn_max(most, has(entry, JN_MIXED) ? 0 : entry->replaced.to);
        most = jn_max(most, has(entry, JN_RESIZE) ? entry->offset : 0);
        most = jn_max(most, has(entry, JN_ANY_SIZE) && !is_settled(entry) ? JN_END : 0);
        most = jn_max(most, is_positional && (r->flags & JN_ANY_SIZE) == 0 && !has(entry, JN_BORN | JN_CREATES)
                                ? 0
                                : entry->size);
    }
    r->longest = most + unfinished_appends;
}

/* The lengths of overlapping appends are only bounds. After a lost host, a file that needs them to
 * explain its size may as well be a new one with the same inode, so it is saved. */
static bool is_barely_explained(const review *r, uint64_t unfinished_appends)
{
    const jn_state *state = &r->node->state;

    return (r->flags & JN_OVERLAPPED) != 0 && !jn_survives(r->node) && state->mtime <= r->open_until &&
           state->size > r->longest - unfinished_appends;
}

/* Several ranks or threads have changed the file, in an order that is known only in part. When all
 * their calls have returned, the last of them has seen the file as it must be now. */
static bool review_writers(review *r, bool is_chain)
{
    const jn_state *state = &r->node->state;
    jn_table seen = {0};
    uint64_t appends = 0;
    uint64_t era = 0; /* of the last change; calls of earlier launches have returned */
    /* A creation without a result can only have emptied the file, which review_file allows. In a
     * copy, however, the entries may be about another file with this name. */
    bool all_settled = !r->plan->is_copy || !jn_may_be_new(r->node);
    bool has_size = false;
    bool has_time = false;
    bool ok = true;

    for (size_t i = r->count; ok && i-- > 0;) {
        const jn_entry *entry = entry_at(r, i);
        const jn_item *item = &r->plan->items[r->items[i]];
        const jn_source *source = &r->plan->sources[item->source];

        era = era == 0 && entry->kind == JN_CHANGE ? item->era : era;
        if (entry->kind == JN_CHANGE && item->era == era && jn_table_get(&seen, source->rank, 0) == 0) {
            /* A pending write has not seen the size, so the run before it counts too. */
            ok = jn_is_pending(entry) || jn_table_set(&seen, source->rank, 0, 1) || jn_no_memory(r->plan);
            all_settled = all_settled && is_settled(entry);
            appends = jn_min(appends + (has(entry, JN_APPEND) && !is_settled(entry) ? entry->length : 0), JN_END);
        }
        has_size |= is_settled(entry) && entry->size == state->size;
        has_time |= is_settled(entry) && entry->mtime == state->mtime;
    }
    free(seen.cells);
    find_longest(r, appends);
    if (is_chain) {
        return ok;
    }
    const jn_entry *last = entry_at(r, r->count - 1);
    const bool is_exact = all_settled && !r->is_remote;
    const bool is_late = state->mtime > r->deadline && (r->flags & JN_UNTIMED) == 0;

    if (is_too_long(r)) {
        r->difference = evidence_of(r, JN_ASPECT_SIZE, last, r->longest, state->size);
    } else if (is_exact ? !has_size : is_barely_explained(r, appends)) {
        note_size(r, last, state->size);
    }
    if (!may_be_mapped(r, last) && (is_exact ? !has_time : is_late)) {
        note_time(r, last, state->mtime);
    }
    const bool is_ordered = (r->flags & (JN_APPEND | JN_MIXED | JN_FREES | JN_RESIZE | JN_MAPPED)) == 0 &&
                            r->node->creation == JN_CREATION_CLEAR;

    return ok && (!is_ordered || jn_review_disjoint(r));
}

static void review_undo(review *r)
{
    const jn_entry *step = r->undo;
    const uint64_t size = r->node->state.size;

    if (is_settled(step) ? size != step->size
                         : size != step->size && size != step->offset && (size < step->size || size > step->offset)) {
        note_size(r, step, size);
    }
    compare_final_time(r, step);
}

/* A file system may drop writes while its host stays up, as when a server evicts a client. The file
 * then lags behind the job, whereas a foreign change would have given it a later time. Sets
 * *is_behind if it has an earlier time than the job saw, or lacks only the end of its writes. */
static bool review_lag(review *r, bool is_chain, bool *is_behind)
{
    const jn_state *state = &r->node->state;
    const jn_entry *last = entry_at(r, r->count - 1);
    int64_t seen = INT64_MIN;   /* the latest time that the job has given it */
    int64_t called = INT64_MIN; /* or may have */

    for (size_t i = 0; i < r->count; i++) {
        const jn_entry *entry = entry_at(r, i);

        if (entry->kind == JN_CHANGE) {
            const bool is_exact = is_settled(entry) && !has(entry, JN_RESIZED_BY_OTHER | JN_TOUCHED_BY_OTHER);
            const uint64_t began = jn_max(entry->stamp, is_settled(entry) ? 0 : (uint64_t)entry->mtime); /* a run */

            seen = is_exact ? jn_later(seen, entry->mtime) : seen;
            called = jn_later(called, (int64_t)jn_min(began, JN_END / 2) + (r->is_remote ? JN_SLACK : 0));
        }
    }
    if ((r->flags & JN_UNTIMED) != 0 || may_be_mapped(r, last) || is_too_long(r) ||
        state->mtime < entry_at(r, 0)->mtime || state->mtime > jn_later(seen, called)) {
        return true;
    }
    *is_behind = state->mtime < seen;
    if (*is_behind || !(r->lacks_end || state->size < last->size ||
                        (has(last, JN_WRITE) && has(last, JN_DONE) && state->size < last->offset + last->length))) {
        return true;
    }
    r->difference = (jn_evidence){0};
    r->verified = 0;
    r->may_be_short = true;
    const bool ok = is_chain ? jn_review_newest(r) : !r->lacks_end || jn_review_disjoint(r);

    *is_behind = !is_set(r->difference);
    return ok;
}

/* Whether one call at a time has changed the file, of one rank. */
static bool forms_chain(const review *r)
{
    if (r->undo != NULL || r->count == 0) {
        return false;
    }
    return !r->has_rank || (!r->is_shared && (r->flags & JN_OVERLAPPED) == 0 && r->node->creation == JN_CREATION_CLEAR);
}

static bool review_changes(review *r)
{
    if (r->undo != NULL) {
        review_undo(r);
        return true;
    }
    if (r->count > 0 && !review_writers(r, forms_chain(r))) {
        return false;
    }
    return !forms_chain(r) || review_chain(r);
}

/* Entries lose their sizes when they are replaced, or are settled after another rank's truncation. */
static bool may_have_been_longer(const review *r)
{
    const uint32_t both = JN_APPEND | JN_RESIZE;

    return (r->flags & JN_MIXED) != 0 || (r->is_shared && (r->flags & both) == both);
}

/* Sets *why unless a failed host or storage explains the difference or the other time. */
static bool judge_difference(review *r, jn_node *node, const char **why)
{
    const char *found = MODIFIED;
    bool is_behind = false;

    node->evidence = r->other_time;
    if (is_set(r->difference)) {
        found = r->difference.aspect == JN_ASPECT_DIGEST ? EDITED : RESIZED;
        node->evidence = r->difference;
    }
    const bool may_lag = r->has_rank && r->count > 0 && r->undo == NULL;

    if (may_lag && !review_lag(r, forms_chain(r), &is_behind)) {
        return false;
    }
    const bool is_lost = is_behind || node->state.mtime <= r->open_until ||
                         (node->state.mtime <= r->lost_until && (!is_too_long(r) || may_have_been_longer(r)));

    jn_set_assumed(node, is_lost);
    *why = is_lost ? NULL : found;
    return true;
}

/* Another inode is a sign of a change. So where not all bytes were compared, the file must have a
 * time that the job has seen, and not just one that its last call may have given it. */
static bool is_unproved_copy(const review *r)
{
    bool is_unproved = r->node->match == JN_MATCH_ADOPTED && !r->plan->force && r->undo == NULL;

    for (size_t i = 0; is_unproved && i < r->count; i++) {
        is_unproved = !is_settled(entry_at(r, i)) || entry_at(r, i)->mtime != r->node->state.mtime;
    }
    return is_unproved;
}

static bool review_file(review *r, jn_node *node, const char **why)
{
    jn_evidence edit = {0};

    if (!collect(r)) {
        return false;
    }
    if (!review_changes(r)) {
        return false;
    }
    bool is_all_compared = forms_chain(r) && !jn_survives(node) && r->verified == node->state.size;

    if (!jn_review_rest(r, &edit, &is_all_compared)) {
        return false;
    }
    /* A new time alone is no change if every byte is as the job left it. */
    const bool differs = is_set(r->difference) || (is_set(r->other_time) && !is_all_compared);
    const bool is_empty_new = (jn_may_be_new(node) || jn_is_freed(node)) && node->state.size == 0;

    if (differs && !is_empty_new && !judge_difference(r, node, why)) {
        return false;
    }
    if (*why == NULL && !is_all_compared && is_unproved_copy(r)) {
        *why = MODIFIED;
    }
    if (is_set(edit)) { /* no failure changes bytes that the job has not written */
        *why = EDITED;
        node->evidence = edit;
    }
    return true;
}

bool jn_verify(jn_plan *plan, uint32_t index, const char **why)
{
    jn_node *node = &plan->nodes[index];
    review r = {.plan = plan,
                .node = node,
                .path = jn_node_path(plan, index),
                .is_remote = (jn_volume_flags(plan, node) & JN_REMOTE) != 0,
                .open_until = node->lost_until,
                .longest = UINT64_MAX};
    const bool ok = r.path != NULL ? review_file(&r, node, why) : jn_no_memory(plan);

    free(r.items);
    free(r.path);
    return ok;
}
