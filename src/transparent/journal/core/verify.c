/* Tells whether something other than the job has changed a regular file, so that the undo does not
 * destroy that change. It compares the file's size and modification time with the entries, and
 * digests.c compares the contents.
 *
 * How much can be compared depends on who has changed the file:
 *
 *   review_undo     An interrupted undo: the file must fit that undo's last step.
 *   review_chain    One call at a time, of one rank: each entry must follow from the one before.
 *   review_writers  Several ranks or threads: the file must fit some entry, or at least a bound.
 *
 * For example, the last entry announces 10 bytes at the end of a file of 100. If it is *settled*,
 * the recorder has looked at the file after the call, and size and time must be exactly as it saw
 * them. Otherwise the job may have been killed first, so the size may be 100 or 110.
 *
 * judge_difference then asks whether a failed host or storage explains a difference. If so, the
 * node is only assumed, and otherwise it is foreign.
 *
 * That depends on three times, with which the file's modification time is compared:
 *
 *   deadline    After it, no call of the job can have changed the file.
 *   lost_until  Until then, written data may have been lost with a host or its storage.
 *   open_until  Until then, entries may have been lost too, since their source was not closed.
 *
 * A guard (JN_GUARD) describes the file although no change follows. These flags matter too:
 *
 *   JN_STILL       The guard was taken after an undo, while no program ran.
 *   JN_LINKED      The guard is of a removed file, which a hard link of the journal keeps.
 *   JN_MAPPED      The file may change through a mapping, without further entries.
 *   JN_UNMAPPED    The guard was taken when those mappings were gone.
 *   JN_UNTIMED     The call may give the file any time. JN_ANY_SIZE says so of the size.
 *   JN_OVERLAPPED  Another thread's call on the file was unfinished.
 *   JN_MIXED       The entry has taken the place of earlier ones that appended or set the size.
 *   JN_FREES       The call removes the file's last name.
 *   JN_BORN        The job has created the file.
 *   JN_BY_PATH     On this volume inodes mean nothing, and a file's id is made from its path.
 *
 * An item's `era` tells which undo or launch it belongs to, and grows with them. A node *survives*
 * if the snapshot has it. */
#include "foundation/base/array.h"
#include "foundation/base/invariant.h"
#include "transparent/journal/core/review.h"

#define NS_PER_BYTE 1000 /* no write is taken to be slower */

#define RESIZED  "has another size than the job left, so something else has changed it"
#define EDITED   "has other contents than the job left, so something else has changed it"
#define MODIFIED "was modified by something other than the job"

/* Whether the source of an entry is a writer of the file. */
static bool announces_change(const jn_entry *entry)
{
    return entry->kind == JN_CHANGE || has(entry, JN_FREES) || (entry->kind == JN_FILE && !has(entry, JN_GUARD));
}

/* Notes who has changed the file, and until when that change may have gone on. */
static void add_writer(review *r, const jn_entry *entry, const jn_source *source)
{
    /* A call such as copy_file_range may ask for far more bytes than its source has. */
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

/* Whether the file must still be as a guard has seen it. A rank's guard may have been taken while
 * another rank was writing again, so only those of the one writer count. The guard of a journal's
 * link counts only if nothing has written the file. */
static bool guard_counts(const review *r, const jn_item *item)
{
    if (has(&item->entry, JN_STILL)) {
        return true;
    }
    if (!has(&item->entry, JN_GUARD)) {
        return false;
    }
    if (has(&item->entry, JN_LINKED)) {
        return !r->has_rank && r->undo == NULL && r->node->fate != JN_FATE_GOES;
    }
    return !r->has_rank || (!r->is_shared && r->plan->sources[item->source].rank == r->rank);
}

/* Finds the writers, and then lists the changes and guards that count. Guards and the results of
 * creations are recorded late. With JN_BY_PATH they may thus be of an earlier file with the same
 * path, and are left out for a file that does not survive. */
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
        const bool is_change = announces_change(entry) && !has(entry, late);

        if (is_change || (has_guards && guard_counts(r, &plan->items[at]))) {
            if (!CAIRN_RESERVE(r->items, r->capacity, r->count + 1)) {
                return jn_no_memory(r->plan);
            }
            r->items[r->count++] = at;
        }
    }
    return true;
}

/* Calls overlap only within a launch, so a chain can begin after the last launch with overlaps. */
static void skip_overlaps(review *r)
{
    const jn_item *overlapped = NULL;

    for (size_t i = 0; i < r->count; i++) {
        const jn_item *item = &r->plan->items[r->items[i]];

        if (has(&item->entry, JN_OVERLAPPED)) {
            overlapped = item;
        }
        if (overlapped != NULL && item->era == overlapped->era) {
            r->first = i + 1;
        }
    }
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

/* Whether a store through a mapping may have changed the time after this entry. A mapping ends with
 * its launch, so it does not excuse a time after a later launch's change. */
static bool may_be_mapped(const review *r, const jn_entry *last)
{
    const jn_item *item = (const jn_item *)last;

    return (r->flags & JN_MAPPED) != 0 && (r->undo != NULL || last->kind != JN_CHANGE || item->era <= r->mapped_era);
}

/* A file server may set the time late, and so may a mapping. */
static bool has_exact_time(const review *r, const jn_entry *last)
{
    return is_settled(last) && !r->is_remote && (!may_be_mapped(r, last) || has(last, JN_UNMAPPED));
}

/* Without an exact time, the file must only not be newer than the last call can have made it. */
static void compare_final_time(review *r, const jn_entry *last)
{
    const int64_t mtime = r->node->state.mtime;
    bool differs = false;

    if (has_exact_time(r, last)) {
        differs = mtime != last->mtime;
    } else if ((r->flags & JN_MAPPED) != 0 || mtime <= JN_SLACK) {
        return;
    } else if (is_settled(last)) {
        differs = mtime - JN_SLACK > last->mtime;
    } else {
        differs = mtime > r->deadline && !has(last, JN_UNTIMED);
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
    /* With JN_BY_PATH, what the writer has noticed before the first JN_FILE is about an earlier
     * file that had the same path. */
    bool has_start = !jn_is_by_path(r->plan, r->node);

    r->verified = 0; /* review_writers may have compared the same writes */
    for (size_t i = r->first; i < r->count; i++) {
        const jn_entry *entry = entry_at(r, i);

        if (entry->kind == JN_NAME) {
            was_freed = true;
            continue;
        }
        if (was_freed || has(entry, JN_BORN)) {
            r->first = i; /* the chain begins anew, for another file with this id */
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

/* Sets r->longest. If all writes were at known offsets, only their ranges count. The sizes that the
 * entries have seen are then left out, since they may include a foreign change. */
static void find_longest(review *r, uint64_t unfinished_appends)
{
    /* With JN_BY_PATH, even a failed removal gives the path a new node, which lacks the earlier
     * JN_FILE entries. Without an old size, the sizes that the entries have seen must count. */
    const bool is_positional =
        (r->flags & (JN_APPEND | JN_MIXED | JN_FREES)) == 0 && (r->node->has_size || !jn_is_by_path(r->plan, r->node));
    uint64_t most = r->node->size;

    for (size_t i = 0; i < r->count; i++) {
        const jn_entry *entry = entry_at(r, i);
        const bool size_counts = !is_positional || (r->flags & JN_ANY_SIZE) != 0 || has(entry, JN_BORN | JN_CREATES);

        most = jn_max(most, has(entry, JN_WRITE) ? entry->offset + entry->length : 0);
        most = jn_max(most, has(entry, JN_MIXED) ? 0 : entry->replaced.to);
        most = jn_max(most, has(entry, JN_RESIZE) ? entry->offset : 0);
        most = jn_max(most, has(entry, JN_ANY_SIZE) && !is_settled(entry) ? JN_END : 0);
        most = jn_max(most, size_counts ? entry->size : 0);
    }
    r->longest = most + unfinished_appends;
}

/* Whether only the unfinished appends explain the size of a new file, whose entries may have been
 * lost with a host. The lengths of overlapping appends are only upper bounds, so the file may as
 * well be another one with the same inode. Counting that as a difference makes the node assumed, so
 * that its bytes are saved (unclaimed.c). */
static bool is_barely_explained(const review *r, uint64_t unfinished_appends)
{
    const jn_state *state = &r->node->state;
    const bool may_lack_entries = !jn_survives(r->node) && state->mtime <= r->open_until;

    return (r->flags & JN_OVERLAPPED) != 0 && may_lack_entries && state->size > r->longest - unfinished_appends;
}

/* Several ranks or threads have changed the file, in an order that is known only in part. When all
 * their calls have returned, the last of them has seen the file as it must be now. Otherwise its
 * size and time only have bounds. If the changes form a chain, this only sets r->longest. */
static bool review_writers(review *r, bool is_chain)
{
    CAIRN_ASSERT(r->count > 0);
    const jn_state *state = &r->node->state;
    jn_table seen = {0};  /* the ranks whose last change has been met */
    uint64_t appends = 0; /* the bytes of those changes that are unfinished appends */
    uint64_t era = 0;     /* of the last change; calls of earlier launches have returned */
    /* A creation without a result can only have emptied the file, which review_file allows. In a
     * copy, however, the entries may be about another file with this name. */
    bool all_settled = !r->plan->is_copy || !jn_may_be_new(r->node);
    bool has_size = false; /* a settled entry has the present size */
    bool has_time = false;
    bool ok = true;

    for (size_t i = r->count; ok && i-- > 0;) {
        const jn_entry *entry = entry_at(r, i);
        const jn_item *item = &r->plan->items[r->items[i]];
        const jn_source *source = &r->plan->sources[item->source];

        era = era == 0 && entry->kind == JN_CHANGE ? item->era : era;
        if (entry->kind == JN_CHANGE && item->era == era && jn_table_get(&seen, source->rank, 0) == 0) {
            /* A write that was under way in a grant (grants.h) has not seen the size, so the rank's
             * entry before it counts too. */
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
    /* The digest of a write can be compared only if nothing has moved or removed its bytes. */
    const bool is_ordered = (r->flags & (JN_APPEND | JN_MIXED | JN_FREES | JN_RESIZE | JN_MAPPED)) == 0 &&
                            r->node->creation == JN_CREATION_CLEAR;

    return ok && (!is_ordered || jn_review_disjoint(r));
}

/* Compares the file with the last step of an interrupted undo. A step that is not settled takes the
 * file from `size` to the size `offset`. A file that grows may have any size in between. */
static void review_undo(review *r)
{
    const jn_entry *step = r->undo;
    const uint64_t size = r->node->state.size;
    const bool is_on_way = size == step->offset || (size > step->size && size < step->offset);

    if (size != step->size && (is_settled(step) || !is_on_way)) {
        note_size(r, step, size);
    }
    compare_final_time(r, step);
}

/* Whether the file is longer than the job can ever have made it, which no loss of data explains.
 * r->longest lacks the sizes in the entries that one with JN_MIXED has replaced. It also lacks the
 * size that an append has found, if its entry is settled after another rank's truncation. */
static bool is_longer_than_ever(const review *r)
{
    const uint32_t both = JN_APPEND | JN_RESIZE;
    const bool lacks_sizes = (r->flags & JN_MIXED) != 0 || (r->is_shared && (r->flags & both) == both);

    return is_too_long(r) && !lacks_sizes;
}

/* A file system may drop writes while its host stays up, as when a server evicts a client. The file
 * then lags behind the job, whereas a foreign change would have given it a later time. Sets
 * *is_behind if it has an earlier time than the job saw, or lacks only the end of its writes. */
static bool review_lag(review *r, bool is_chain, bool *is_behind)
{
    CAIRN_ASSERT(r->count > 0);
    const jn_state *state = &r->node->state;
    const jn_entry *last = entry_at(r, r->count - 1);
    int64_t seen = INT64_MIN;   /* the latest time that the job has given it */
    int64_t called = INT64_MIN; /* the latest time that one of its calls may have given it */

    for (size_t i = 0; i < r->count; i++) {
        const jn_entry *entry = entry_at(r, i);

        if (entry->kind == JN_CHANGE) {
            const bool is_exact = is_settled(entry) && !has(entry, JN_RESIZED_BY_OTHER | JN_TOUCHED_BY_OTHER);
            /* An entry for several writes under a grant has the stamp of the first, and the time of
             * the last. */
            const uint64_t began = jn_max(entry->stamp, is_settled(entry) ? 0 : (uint64_t)entry->mtime);

            seen = is_exact ? jn_later(seen, entry->mtime) : seen;
            called = jn_later(called, (int64_t)jn_min(began, JN_END / 2) + (r->is_remote ? JN_SLACK : 0));
        }
    }
    const bool has_telling_time = (r->flags & JN_UNTIMED) == 0 && !may_be_mapped(r, last);
    const bool is_time_of_job = state->mtime >= entry_at(r, 0)->mtime && state->mtime <= jn_later(seen, called);

    if (!has_telling_time || !is_time_of_job || is_longer_than_ever(r)) {
        return true;
    }
    const bool lacks_last_write =
        has(last, JN_WRITE) && has(last, JN_DONE) && state->size < last->offset + last->length;
    const bool is_short = r->lacks_end || state->size < last->size || lacks_last_write;

    *is_behind = state->mtime < seen;
    if (*is_behind || !is_short) {
        return true;
    }
    /* The writes that lie within the file must be right, so they are compared once more. */
    r->difference = (jn_evidence){0};
    r->verified = 0;
    r->may_be_short = true;
    const bool ok = is_chain ? jn_review_newest(r) : !r->lacks_end || jn_review_disjoint(r);

    *is_behind = !is_set(r->difference);
    return ok;
}

/* Whether one call at a time has changed the file from item r->first on, of one rank. */
static bool forms_chain(const review *r)
{
    if (r->undo != NULL || r->count == 0) {
        return false;
    }
    if (!r->has_rank) { /* it has only guards */
        return true;
    }
    return !r->is_shared && r->first < r->count && r->node->creation == JN_CREATION_CLEAR;
}

static bool review_changes(review *r)
{
    if (r->undo != NULL) {
        review_undo(r);
        return true;
    }
    skip_overlaps(r);
    const bool is_chain = forms_chain(r);

    /* If the chain lacks earlier launches, the bounds still show foreign changes from their time. */
    if (r->count > 0 && !review_writers(r, is_chain && r->first == 0)) {
        return false;
    }
    return !is_chain || review_chain(r);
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
    /* Lost entries explain any difference. */
    const bool may_lack_entries = node->state.mtime <= r->open_until;
    const bool may_lack_data = node->state.mtime <= r->lost_until && !is_longer_than_ever(r);
    const bool is_lost = is_behind || may_lack_entries || may_lack_data;

    jn_set_assumed(node, is_lost);
    *why = is_lost ? NULL : found;
    return true;
}

/* An adopted file (locate.c) has another inode, which is a sign of a change. So where not all bytes
 * were compared, it must have a time that the job has seen, and not just one that the job's last
 * call may have given it. */
static bool is_unproved_copy(const review *r)
{
    bool is_unproved = r->node->match == JN_MATCH_ADOPTED && !r->plan->force && r->undo == NULL;

    for (size_t i = 0; is_unproved && i < r->count; i++) {
        is_unproved = !is_settled(entry_at(r, i)) || entry_at(r, i)->mtime != r->node->state.mtime;
    }
    return is_unproved;
}

/* Sets *why if the file has a foreign change. Like the other functions that compare, it returns
 * false only after an error. */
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
