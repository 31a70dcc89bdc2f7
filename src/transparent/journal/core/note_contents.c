/* What the recorder (recorder.h) writes about the contents of files.
 *
 * The undo needs a file's old size, and the old bytes that the job overwrites or cuts off. It also
 * needs to know what the job has written, to tell that from the changes of others. For example, the
 * first write of bytes 10 to 20 of an old file leaves these entries:
 *
 *   JN_FILE    the file's size, its time, and the digest of a sample
 *   JN_BYTES   the old bytes of a whole block of 64 KiB, so that the next writes need no more
 *   JN_CHANGE  the range 10 to 20, and the digest of the new bytes
 *
 * The first two must be durable before the call, and so cost a sync. A JN_CHANGE usually need not
 * be. Its result is added to it in place, when the next change comes or when the file is *settled*:
 * looked at while no call is running on it. An append gets its result at once. Begin reading at
 * jn_note_change.
 *
 * A file is *born* if this rank has created it since the cut, and *touched* once it has its
 * JN_FILE. Setting `must_sync` makes the driver's jn_commit sync the entries before the call
 * runs. */
#include "foundation/base/array.h"
#include "foundation/base/invariant.h"
#include "transparent/journal/core/grants.h"

#include <errno.h>

#define SPARE_SYNCS 10 /* beyond a rank's allowance, for the first appends after pauses */
#define SYNC_BLOCKS 16 /* a sync takes about as long as saving so many times `ahead_min` */
#define INHERITED   (JN_OVERLAPPED | JN_RESIZED_BY_OTHER | JN_TOUCHED_BY_OTHER)

char *jn_buffer_of(jn_recorder *recorder)
{
    if (recorder->buffer == NULL) {
        recorder->buffer = malloc(recorder->limits.sample);
    }
    return recorder->buffer;
}

bool jn_digest_sample(const jn_files *files, const char *path, uint64_t size, uint64_t limit, char *buffer,
                      uint64_t *digest)
{
    size_t used = 0;
    jn_range parts[2];

    jn_sample(size, limit, parts);
    for (size_t i = 0; i < 2 && parts[i].from < parts[i].to; i++) {
        const size_t bytes = parts[i].to - parts[i].from;
        size_t got = 0;

        if (files->read(files->context, path, parts[i].from, buffer + used, bytes, &got) != 0 || got != bytes) {
            return false;
        }
        used += bytes;
    }
    *digest = files->digest(buffer, used);
    return true;
}

/* Reads the reserved blocks of a file that a snapshot may have, and returns their bytes. */
static size_t read_reserved(jn_recorder *recorder, const char *access, const jn_state *state)
{
    const jn_files *files = recorder->files;
    const jn_known *known = jn_know(recorder, NULL, state, (jn_id){0}, 0);

    if (files->read_reserved == NULL || recorder->buffer == NULL || (known != NULL && known->is_born)) {
        return 0;
    }
    return files->read_reserved(files->context, access, recorder->buffer, recorder->limits.sample);
}

/* A file that cannot be read gets no digest; it can still be appended to. */
void jn_describe(jn_recorder *recorder, const char *access, const jn_state *state, jn_id id, uint32_t flags)
{
    jn_entry entry = jn_entry_of(JN_FILE, flags, id, state);
    char *buffer = jn_buffer_of(recorder);

    if (buffer != NULL &&
        jn_digest_sample(recorder->files, access, state->size, recorder->limits.sample, buffer, &entry.digest)) {
        entry.flags |= JN_DIGEST;
    }
    entry.mode = state->links;
    jn_put(recorder, entry, buffer, (flags & JN_GUARD) == 0 ? read_reserved(recorder, access, state) : 0);
}

/* Finds or adds the record of a file, and records its name. A file without a name gets a hard link,
 * by which the undo finds it. */
static int identify(jn_recorder *recorder, const jn_target *target, jn_known **known)
{
    const jn_log *log = recorder->log;
    const char *path = target->path;
    uint32_t flags = 0;
    jn_id parent;

    *known = jn_know(recorder, NULL, &target->state, (jn_id){0}, 0);
    const bool is_recorded = *known != NULL && ((*known)->is_touched || (*known)->is_born);

    if (path == NULL && is_recorded) {
        return 0;
    }
    if (path == NULL) {
        path = log->keep(log->context, target->access, target->state.inode);
    }
    if (path == NULL) {
        return ENOENT;
    }
    int failure = jn_find_parent(recorder, path, target->path != NULL, &parent, &flags);
    if (failure != 0) {
        return failure;
    }
    const jn_id id = jn_id_in(recorder->files, flags, parent, jn_base(path), &target->state);
    if (target->path != NULL) {
        failure = jn_see(recorder, parent, jn_base(path), id);
    } else {
        jn_put(recorder, (jn_entry){.kind = JN_KEPT, .node = id}, NULL, 0);
    }
    *known = jn_know(recorder, path, &target->state, id, flags);
    if (*known == NULL) {
        return ENOMEM;
    }
    recorder->must_sync |= (*known)->needs_name;
    (*known)->needs_name = false;
    return failure;
}

/* While a host has a file open for writing, NFS keeps its cached pages, also those that other hosts
 * have changed since. An undo must not bring such bytes back. */
static void uncache(const jn_files *files, const char *access, const jn_known *known, jn_range range)
{
    if (known->is_remote && files->uncache != NULL) {
        files->uncache(files->context, access, range);
    }
}

/* Writes the JN_FILE that precedes the rank's first change of a file, and sets *state afresh. */
static int touch(jn_recorder *recorder, const jn_target *target, jn_known *known, uint32_t flags, jn_state *state)
{
    const jn_files *files = recorder->files;

    if (jn_is_newborn(recorder, &target->state)) {
        *state = recorder->newborn;
    } else {
        const int failure = files->look(files->context, target->access, true, state);

        if (failure != 0) {
            return failure;
        }
    }
    if (state->inode != target->state.inode || !S_ISREG(state->mode)) {
        return ESTALE;
    }
    jn_range samples[2];

    jn_sample(state->size, recorder->limits.sample, samples);
    uncache(files, target->access, known, samples[0]);
    uncache(files, target->access, known, samples[1]);
    flags |= target->path == NULL && !known->is_born ? JN_NAMELESS : 0;
    jn_describe(recorder, target->access, state, known->id, flags);
    if ((state->mode & (S_ISUID | S_ISGID)) != 0 && !known->has_mode) { /* a write clears these bits */
        jn_put_mode(recorder, known, state->mode, 0, 0);
    }
    known->is_touched = true;
    known->old_size = state->size;
    known->old_mtime = state->mtime;
    recorder->must_sync |= !known->is_born;
    return 0;
}

/* Writes the JN_BYTES entries of a range. Those that are all zeros need no payload. */
static int save_data(jn_recorder *recorder, const char *access, jn_id id, jn_range gap)
{
    const jn_files *files = recorder->files;
    char *buffer = jn_buffer_of(recorder);

    if (buffer == NULL) {
        return ENOMEM;
    }
    for (size_t got = 1; gap.from < gap.to && got > 0; gap.from += got) {
        const size_t wanted = jn_min(gap.to - gap.from, recorder->limits.sample);
        const int failure = files->read(files->context, access, gap.from, buffer, wanted, &got);

        if (failure != 0) {
            return failure;
        }
        if (got > 0) { /* else another rank has cut the file off, and has saved the rest */
            const bool zeros = buffer[0] == 0 && memcmp(buffer, buffer + 1, got - 1) == 0;
            const jn_entry entry = {
                .kind = JN_BYTES, .flags = zeros ? JN_ZEROS : 0, .node = id, .offset = gap.from, .length = got};

            jn_put(recorder, entry, buffer, zeros ? 0 : got);
        }
    }
    return 0;
}

/* A sparse file may be far larger than the disk, so its holes are not read. */
static int save_gap(jn_recorder *recorder, const char *access, jn_id id, jn_range gap)
{
    const jn_files *files = recorder->files;
    int failure = 0;
    jn_range data;

    while (failure == 0 && gap.to - gap.from > recorder->limits.sample &&
           files->find_data(files->context, access, gap.from, &data) == 0 && data.to > gap.from) {
        data = (jn_range){jn_min(data.from, gap.to), jn_min(data.to, gap.to)};
        if (data.from > gap.from) {
            const jn_entry hole = {.kind = JN_BYTES,
                                   .flags = JN_ZEROS | JN_HOLE,
                                   .node = id,
                                   .offset = gap.from,
                                   .length = data.from - gap.from};

            jn_put(recorder, hole, NULL, 0);
        }
        failure = save_data(recorder, access, id, data);
        gap.from = data.to;
    }
    return failure != 0 ? failure : save_data(recorder, access, id, gap);
}

/* Saves the old bytes of a range, unless that was done. Each save costs a sync, so it takes whole
 * blocks, and twice as much as the last time while the program writes sequentially. Once the syncs
 * have cost as much as a copy of the whole file would, it takes the largest blocks. */
static int save(jn_recorder *recorder, const char *access, jn_known *known, jn_range range)
{
    const jn_limits *limits = &recorder->limits;
    jn_range gap;

    if (!jn_ranges_gap(&known->saved, range, &gap)) {
        return 0;
    }
    if (recorder->is_saved_by_other) {
        return jn_ranges_add(&known->saved, range) ? 0 : ENOMEM;
    }
    const uint64_t last = known->last_save.to - known->last_save.from;
    const uint64_t extent = gap.from == known->last_save.to ? jn_min(2 * last, limits->ahead_max) : 0;
    const bool is_dense = known->saves++ > known->old_size / limits->ahead_min / SYNC_BLOCKS;
    const uint64_t block = jn_max(limits->ahead_min, is_dense ? limits->ahead_max : 0);

    range.from = gap.from - (gap.from % block);
    range.to = jn_max(range.to, range.from + extent);
    range.to = jn_min(range.to + ((block - (range.to % block)) % block), known->old_size);
    known->last_save = range;
    recorder->must_sync = true;
    while (jn_ranges_gap(&known->saved, range, &gap)) {
        uncache(recorder->files, access, known, gap);
        const int failure = save_gap(recorder, access, known->id, gap);

        if (failure != 0) {
            return failure;
        }
        if (!jn_ranges_add(&known->saved, gap)) {
            return ENOMEM;
        }
    }
    return 0;
}

static void rewrite_last(jn_recorder *recorder, jn_known *known)
{
    (void)recorder->log->put(recorder->log->context, &known->last, NULL, known->last_log_offset);
}

/* Compares a file on which no call is running with what the last one should have left. Returns
 * JN_RESIZED_BY_OTHER and JN_TOUCHED_BY_OTHER as they apply. A write that has taken the file to its
 * own end is marked as done. */
static uint32_t compare(jn_known *known, const jn_state *state)
{
    jn_entry *last = &known->last;
    const bool is_timed = (last->flags & (JN_SETTLED | JN_MAPPED)) == JN_SETTLED && !known->is_remote;
    const bool has_grown = state->size > last->size && state->size == last->offset + last->length;

    if ((last->flags & (JN_DIGEST | JN_SETTLED | JN_OVERLAPPED)) == JN_DIGEST && has_grown) {
        last->flags |= JN_DONE;
    }
    return (jn_size_follows(last, state->size) ? 0U : JN_RESIZED_BY_OTHER) |
           (is_timed && state->mtime != last->mtime ? JN_TOUCHED_BY_OTHER : 0U);
}

/* The smallest range that covers both. An empty one does not count. */
static jn_range hull(jn_range a, jn_range b)
{
    if (a.from == a.to || b.from == b.to) {
        return a.from == a.to ? b : a;
    }
    return (jn_range){jn_min(a.from, b.from), jn_max(a.to, b.to)};
}

/* Writes a JN_CHANGE. A file that is written in millions of pieces does not get as many entries.
 * Beyond a limit each replaces the one before, unless either of them `stays`. That is so for an
 * entry which says, for example, which rank was the first to change a byte or to shorten the
 * file. */
static void put_change(jn_recorder *recorder, jn_known *known, jn_entry change, bool stays)
{
    const jn_log *log = recorder->log;
    const jn_entry *last = &known->last;
    uint64_t log_offset = 0;
    const uint32_t limit = (change.flags & JN_APPEND) != 0 ? recorder->limits.appends : recorder->limits.changes;
    const bool may_replace = known->last_log_offset != 0 && !known->last_stays && !stays;

    if (known->changes >= limit && may_replace) {
        log_offset = known->last_log_offset;
        change.replaced = hull(last->replaced, jn_range_of(last));
        change.flags |= (last->flags & (JN_APPEND | JN_RESIZE | JN_ANY_SIZE | JN_MIXED)) != 0 ? JN_MIXED : 0;
        change.flags |= (change.flags & JN_APPEND) != 0 && !known->is_rewritten ? JN_UNBROKEN : 0;
    } else {
        known->changes++;
        /* The log does not have the result of the last call yet. */
        if ((last->flags & JN_SETTLED) == 0 && ((last->flags & JN_DONE) != 0 || known->last_fell_short)) {
            rewrite_last(recorder, known);
        }
    }
    known->last_log_offset = log->put(log->context, &change, NULL, log_offset);
    known->last = change;
    known->last_stays = stays;
    known->last_fell_short = false;
}

/* How many more appends the rank may sync now. A sync for each would slow a stream a
 * hundredfold. */
static int64_t syncs_left(jn_recorder *recorder)
{
    const uint64_t now = recorder->log->stamp(recorder->log->context);

    recorder->appends_paid = jn_max(recorder->appends_paid, now);
    return (int64_t)recorder->limits.synced_appends - (int64_t)((recorder->appends_paid - now) / JN_APPEND_PERIOD);
}

/* Decides whether an append is synced. Only a durable entry tells it from another job's after the
 * host is lost. A sync is due for the first append and for a promised one. Returns JN_PROMISES if
 * the rank can afford to sync the next one too. Each sign of another job, such as a file that
 * `has_grown` unexpectedly, renews its allowance. */
static uint32_t sync_append(jn_recorder *recorder, jn_known *known, bool has_grown)
{
    const bool is_due = (known->last.flags & (JN_APPEND | JN_PROMISES)) != JN_APPEND;

    if (has_grown && recorder->is_only_rank) {
        recorder->appends_paid = 0;
        known->is_shared = true;
    }
    const int64_t left = syncs_left(recorder);

    if (is_due || left > 0) {
        recorder->must_sync = true;
        recorder->appends_paid += left > -SPARE_SYNCS ? JN_APPEND_PERIOD : 0;
    }
    return left > 0 ? JN_PROMISES : 0;
}

/* Relates a change to the rank's earlier calls on the file. While one of them is unfinished, either
 * may run first, and calls that share a position move each other. The entry then covers all offsets
 * that the call can reach, and has no digest. Otherwise the file is compared with what the last
 * call has left, and the result is that of `compare`. */
static uint32_t relate_to_earlier(jn_known *known, jn_entry *change, const jn_state *state)
{
    /* A truncation has no end, but moves another call's append by at most the new size. */
    const uint64_t shift = (change->flags & JN_RESIZE) != 0 ? change->offset : change->length;

    if (known->unfinished == 0) {
        known->unfinished_bytes = shift;
        return known->last.kind == JN_CHANGE ? compare(known, state) : 0;
    }
    const uint64_t others = (change->flags & (JN_POSITION | JN_APPEND)) != 0 ? known->unfinished_bytes : 0;
    const bool is_digested_append = (change->flags & JN_APPEND) != 0 && (change->flags & JN_DIGEST) != 0;

    /* `mode` keeps the append's own length, so that appends.c can still find it. */
    change->mode = is_digested_append ? (uint32_t)change->length : 0;
    known->unfinished_bytes = jn_min(known->unfinished_bytes + shift, JN_END);
    change->length = jn_min(change->length + others, JN_END - change->offset);
    change->flags = (change->flags | JN_OVERLAPPED) & ~(uint32_t)JN_DIGEST;
    return 0;
}

/* Adds a file to those that jn_settle looks at. */
static int list_unsettled(jn_recorder *recorder, uint32_t file)
{
    jn_known *known = &recorder->known[file];

    if (known->is_listed) {
        return 0;
    }
    uint32_t *listed = CAIRN_APPEND(recorder->unsettled, recorder->unsettled_count, recorder->unsettled_capacity);

    if (listed == NULL) {
        return ENOMEM;
    }
    *listed = file;
    known->is_listed = true;
    return 0;
}

int jn_note_change(jn_recorder *recorder, const jn_target *target, jn_entry change, uint32_t *file)
{
    const bool appends = (change.flags & JN_APPEND) != 0;
    jn_state state = target->state;
    jn_known *known;
    int failure = identify(recorder, target, &known);

    if (failure == 0 && !known->is_touched) {
        failure = touch(recorder, target, known, change.flags & JN_APPEND, &state);
    }
    if (failure != 0) {
        return failure;
    }
    change.kind = JN_CHANGE;
    change.node = known->id;
    change.size = state.size;
    change.offset = jn_min(appends ? state.size : change.offset, JN_END);
    change.length = jn_min(change.length, JN_END - change.offset);
    change.flags |= known->last.flags & (INHERITED | JN_MAPPED);
    const uint32_t others_did = relate_to_earlier(known, &change, &state);

    change.flags |= others_did;
    if (appends) {
        change.flags |= sync_append(recorder, known, (others_did & JN_RESIZED_BY_OTHER) != 0);
    }

    /* The old bytes in the range are saved before the rank first changes them. */
    const jn_range old = {change.offset, jn_min(change.offset + change.length, known->old_size)};
    jn_range gap;
    const bool is_first = jn_ranges_gap(&known->changed, old, &gap);

    if (is_first) {
        failure = save(recorder, target->access, known, old);
    }
    if (is_first && failure == 0 && !jn_ranges_add(&known->changed, old)) {
        failure = ENOMEM;
    }

    /* Some entries must never be replaced. The undo needs each append that is among those of
     * others, and the first change that is no append, since such a file is not treated as
     * shared. */
    const bool shrinks = (change.flags & (JN_RESIZE | JN_ANY_SIZE | JN_REMOVES)) != 0 && old.from < old.to;
    const bool rewrites = !appends && !known->is_rewritten && (change.flags & JN_UNTIMED) == 0;
    const bool is_needed = rewrites || (appends && (change.flags & (JN_RESIZED_BY_OTHER | JN_OVERLAPPED)) != 0);
    const bool stays = is_first || (shrinks && !known->has_shrunk);

    recorder->must_sync |= rewrites && (known->last.kind == JN_CHANGE || known->was_made_appending);
    known->is_rewritten |= rewrites;
    change.flags |= shrinks ? JN_SHRINKS : 0;
    /* Other ranks find the file shorter from now on, so the first such entry must be durable. */
    recorder->must_sync |= shrinks && !known->has_shrunk;
    known->has_shrunk |= shrinks;
    *file = (uint32_t)(known - recorder->known);
    if (failure == 0) {
        failure = list_unsettled(recorder, *file);
    }
    if (failure != 0) {
        return failure;
    }
    change.stamp = recorder->log->stamp(recorder->log->context);
    put_change(recorder, known, change, stays || is_needed);
    known->unfinished++;
    return 0;
}

/* Adds the present size and time of a file to its last entry, if its path still leads to it. */
static void settle(jn_recorder *recorder, jn_known *known, bool has_paused)
{
    const jn_files *files = recorder->files;
    jn_state state;

    if (known->last.kind != JN_CHANGE || known->is_removed) {
        return;
    }
    if (files->look(files->context, known->path, true, &state) != 0 || !S_ISREG(state.mode) ||
        state.inode != known->inode) {
        return;
    }
    const uint32_t others = compare(known, &state);

    if (has_paused && (known->last.flags & JN_APPEND) != 0 && syncs_left(recorder) > -SPARE_SYNCS) {
        /* The appends have paused, so the next one can be synced. */
        known->last.flags |= JN_PROMISES;
    }
    recorder->must_sync |= known->is_shared && known->is_remote;
    known->last.flags |= others | JN_SETTLED;
    known->last.size = state.size;
    known->last.mtime = state.mtime;
    rewrite_last(recorder, known);
}

/* Until the log says that an append is over, it cannot be told from another job's with the same
 * bytes. JN_DONE says so. The file's size must say it if the outcome is unknown, or if the entry is
 * to outlast its host (JN_PROMISES). No undo looks for the bytes of an append without a digest. */
static void log_end_of_append(jn_recorder *recorder, jn_known *known)
{
    const uint32_t flags = known->last.flags;
    const bool has_digest = (flags & JN_OVERLAPPED) != 0 ? known->last.mode != 0 : (flags & JN_DIGEST) != 0;

    if ((flags & (JN_DONE | JN_PROMISES)) == JN_DONE) {
        rewrite_last(recorder, known);
    } else if (has_digest || (flags & JN_PROMISES) != 0) {
        settle(recorder, known, false);
    }
}

void jn_finish(jn_recorder *recorder, uint32_t file, jn_outcome outcome)
{
    jn_known *known = &recorder->known[file];

    if (--known->unfinished > 0 || !known->is_touched) {
        return;
    }
    if ((known->last.flags & JN_OVERLAPPED) != 0) { /* the last entry may be that of another call */
        outcome = JN_UNKNOWN;
    }
    if (outcome == JN_SUCCEEDED) {
        known->last.flags |= JN_DONE;
    } else if (outcome == JN_FELL_SHORT) {
        known->last.flags &= ~(uint32_t)JN_DIGEST;
        known->last_fell_short = true;
    }
    if ((known->last.flags & JN_APPEND) != 0) {
        log_end_of_append(recorder, known);
    }
}

/* Adds a change's old bytes to known->changed. Returns whether the rank changes any of them for the
 * first time. If there is no memory, a later change is taken for the first too. */
static bool add_changed(jn_known *known, const jn_entry *change)
{
    const jn_range old = {change->offset, jn_min(jn_range_of(change).to, known->old_size)};
    const bool is_first = jn_ranges_gap(&known->changed, old, &(jn_range){0});

    if (is_first) {
        (void)jn_ranges_add(&known->changed, old);
    }
    return is_first;
}

/* Records the writes that the program has made by itself under a grant (grants.h). */
void jn_note_granted(jn_recorder *recorder, uint32_t file, const jn_granted *granted)
{
    jn_known *known = &recorder->known[file];
    const jn_range unmade = {granted->runs[0].range.to, jn_range_of(&known->last).to};

    CAIRN_ASSERT(known->unfinished == 1); /* G2 of grants.h */
    CAIRN_ASSERT(granted->run_count > 0);
    /* What the recorded write has not written is unchanged. Without memory all is forgotten, which
     * only keeps more entries from being replaced. */
    if (unmade.from < unmade.to && !jn_ranges_remove(&known->changed, unmade)) {
        free(known->changed.items);
        known->changed = (jn_ranges){0};
    }
    known->last = jn_granted_entry(granted, 0, &known->last);
    known->last_stays |= add_changed(known, &known->last);
    rewrite_last(recorder, known);
    for (uint32_t i = 1; i < jn_granted_count(granted); i++) {
        const jn_entry next = jn_granted_entry(granted, i, &known->last);
        const bool is_first = add_changed(known, &next);

        put_change(recorder, known, next, is_first || i == granted->run_count);
    }
    if (jn_has_pending(granted)) {
        known->unfinished_bytes = known->last.length;
    } else {
        jn_finish(recorder, file, JN_UNKNOWN);
    }
}

void jn_settle(jn_recorder *recorder, bool remote)
{
    uint32_t left = 0;

    for (uint32_t i = 0; i < recorder->unsettled_count; i++) {
        jn_known *known = &recorder->known[recorder->unsettled[i]];

        known->is_listed = known->unfinished > 0 || (known->is_remote && !remote && !known->is_shared);
        if (known->is_listed) {
            recorder->unsettled[left++] = recorder->unsettled[i];
        } else {
            settle(recorder, known, true);
        }
    }
    recorder->unsettled_count = left;
}

/* Describes a file that is not about to change, so that the undo notices a foreign change. With
 * `separates_guards` its whole path is recorded anew, so that its entries can be dropped
 * together. */
int jn_note_guard(jn_recorder *recorder, const char *path, uint32_t flags)
{
    const jn_files *files = recorder->files;
    uint32_t volume = 0;
    jn_state state;
    jn_id parent;
    int failure = files->look(files->context, path, true, &state);

    if (failure != 0 || !S_ISREG(state.mode)) {
        return failure;
    }
    const bool is_separate = recorder->separates_guards && flags != JN_UNMAPPED;

    if (is_separate) {
        jn_forget_slots(recorder);
    }
    failure = jn_find_parent(recorder, path, true, &parent, &volume);
    if (failure != 0) {
        return failure;
    }
    const jn_id id = jn_id_in(files, volume, parent, jn_base(path), &state);

    failure = jn_see(recorder, parent, jn_base(path), id);
    if (failure == 0) {
        jn_describe(recorder, path, &state, id, flags | JN_GUARD);
    }
    if (is_separate) {
        jn_forget_slots(recorder);
    }
    return failure;
}
