/* What the recorder writes about the contents of files. */
#include "foundation/base/array.h"
#include "foundation/base/invariant.h"
#include "transparent/journal/core/grants.h"

#include <errno.h>

#define SPARE_SYNCS 10 /* for the first appends after pauses */
#define SYNC_BLOCKS 16 /* a sync takes about as long as saving so many times `ahead_min` */
#define INHERITED   (JN_OVERLAPPED | JN_RESIZED_BY_OTHER | JN_TOUCHED_BY_OTHER)

static char *buffer_of(jn_recorder *recorder)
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

/* A file that cannot be read gets no digest; it can still be appended to. */
void jn_describe(jn_recorder *recorder, const char *access, const jn_state *state, jn_id id, uint32_t flags)
{
    jn_entry entry = jn_entry_of(JN_FILE, flags, id, state);
    char *buffer = buffer_of(recorder);

    if (buffer != NULL &&
        jn_digest_sample(recorder->files, access, state->size, recorder->limits.sample, buffer, &entry.digest)) {
        entry.flags |= JN_DIGEST;
    }
    entry.mode = state->links;
    jn_put(recorder, entry, NULL, 0);
}

/* Records the name of a file. One without a name gets a hard link, by which the undo finds it. */
static int identify(jn_recorder *recorder, const jn_target *target, jn_known **known)
{
    const jn_log *log = recorder->log;
    const char *path = target->path;
    uint32_t flags = 0;
    jn_id parent;

    *known = jn_know(recorder, NULL, &target->state, (jn_id){0}, 0);
    if (path == NULL && *known != NULL && ((*known)->is_touched || (*known)->is_born)) {
        return 0;
    }
    path = path != NULL ? path : log->keep(log->context, target->access, target->state.inode);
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

static int touch(jn_recorder *recorder, const jn_target *target, jn_known *known, uint32_t flags, jn_state *state)
{
    const jn_files *files = recorder->files;
    const bool is_newborn = jn_is_newborn(recorder, &target->state);
    const int failure = is_newborn ? 0 : files->look(files->context, target->access, true, state);

    *state = is_newborn ? recorder->newborn : *state;
    if (failure != 0 || state->inode != target->state.inode || !S_ISREG(state->mode)) {
        return failure != 0 ? failure : ESTALE;
    }
    jn_range samples[2];

    jn_sample(state->size, recorder->limits.sample, samples);
    uncache(files, target->access, known, samples[0]);
    uncache(files, target->access, known, samples[1]);
    flags |= target->path == NULL && !known->is_born ? JN_NAMELESS : 0;
    jn_describe(recorder, target->access, state, known->id, flags);
    known->is_touched = true;
    known->floor = state->size;
    known->old_mtime = state->mtime;
    recorder->must_sync |= !known->is_born;
    return 0;
}

static int save_data(jn_recorder *recorder, const char *access, jn_id id, jn_range gap)
{
    const jn_files *files = recorder->files;
    char *buffer = buffer_of(recorder);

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

/* Saves the old bytes of a range. The extent doubles while the program writes sequentially. Once
 * the syncs have cost as much as a copy of the whole file would, the largest blocks are saved. */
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
    const uint64_t ahead = gap.from == known->last_save.to ? jn_min(2 * last, limits->ahead_max) : 0;
    const bool is_dense = known->saves++ > known->floor / limits->ahead_min / SYNC_BLOCKS;
    const uint64_t block = jn_max(limits->ahead_min, is_dense ? limits->ahead_max : 0);

    range.from = gap.from - (gap.from % block);
    range.to = jn_max(range.to, range.from + ahead);
    range.to = jn_min(range.to + ((block - (range.to % block)) % block), known->floor);
    known->last_save = range;
    recorder->must_sync = true;
    while (jn_ranges_gap(&known->saved, range, &gap)) {
        uncache(recorder->files, access, known, gap);
        const int failure = save_gap(recorder, access, known->id, gap);

        if (failure != 0 || !jn_ranges_add(&known->saved, gap)) {
            return failure != 0 ? failure : ENOMEM;
        }
    }
    return 0;
}

static void rewrite_last(jn_recorder *recorder, jn_known *known)
{
    (void)recorder->log->put(recorder->log->context, &known->last, NULL, known->last_log_offset);
}

/* Compares a file on which no call is running with what the last one should have left. */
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

static jn_range hull(jn_range a, jn_range b)
{
    if (a.from == a.to || b.from == b.to) {
        return a.from == a.to ? b : a;
    }
    return (jn_range){jn_min(a.from, b.from), jn_max(a.to, b.to)};
}

/* Writes JN_CHANGE. A file that is written in millions of pieces does not get as many entries: each
 * replaces the one before, unless that one says which rank was the first to change a byte or to
 * shorten the file. */
static void put_change(jn_recorder *recorder, jn_known *known, jn_entry change, bool stays)
{
    const jn_log *log = recorder->log;
    const jn_entry *last = &known->last;
    uint64_t log_offset = 0;
    const uint32_t limit = (change.flags & JN_APPEND) != 0 ? recorder->limits.appends : recorder->limits.changes;

    if (known->changes >= limit && known->last_log_offset != 0 && !known->last_stays && !stays) {
        log_offset = known->last_log_offset;
        change.replaced = hull(last->replaced, jn_range_of(last));
        change.flags |= (last->flags & (JN_APPEND | JN_RESIZE | JN_ANY_SIZE | JN_MIXED)) != 0 ? JN_MIXED : 0;
        change.flags |= (change.flags & JN_APPEND) != 0 && !known->is_rewritten ? JN_UNBROKEN : 0;
    } else {
        known->changes++;
        if ((last->flags & JN_SETTLED) == 0 && ((last->flags & JN_DONE) != 0 || known->last_fell_short)) {
            rewrite_last(recorder, known);
        }
    }
    known->last_log_offset = log->put(log->context, &change, NULL, log_offset);
    known->last = change;
    known->last_stays = stays;
    known->last_fell_short = false;
}

/* How many more appends the rank may sync now. A sync for each would slow a stream a hundredfold. */
static int64_t syncs_left(jn_recorder *recorder)
{
    const uint64_t now = recorder->log->stamp(recorder->log->context);

    recorder->appends_paid = jn_max(recorder->appends_paid, now);
    return (int64_t)recorder->limits.synced_appends - (int64_t)((recorder->appends_paid - now) / JN_APPEND_PERIOD);
}

/* Only a durable entry tells an append from another job's after the host is lost. Returns
 * JN_PROMISES if the rank can afford to sync the next one too. Each sign of another job renews its
 * allowance. */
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

int jn_note_change(jn_recorder *recorder, const jn_target *target, jn_entry change, uint32_t *file)
{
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
    change.offset = jn_min((change.flags & JN_APPEND) != 0 ? state.size : change.offset, JN_END);
    change.length = jn_min(change.length, JN_END - change.offset);
    change.flags |= known->last.flags & (INHERITED | JN_MAPPED);
    const bool appends = (change.flags & JN_APPEND) != 0;
    /* A truncation has no end, but moves another call's append by at most the new size. */
    const uint64_t shift = (change.flags & JN_RESIZE) != 0 ? change.offset : change.length;
    uint32_t others_did = 0;

    if (known->unfinished > 0) {
        /* Calls that share a position may run in any order. */
        const uint64_t others = (change.flags & (JN_POSITION | JN_APPEND)) != 0 ? known->unfinished_bytes : 0;

        change.mode = appends && (change.flags & JN_DIGEST) != 0 ? (uint32_t)change.length : 0;
        known->unfinished_bytes = jn_min(known->unfinished_bytes + shift, JN_END);
        change.length = jn_min(change.length + others, JN_END - change.offset);
        change.flags = (change.flags | JN_OVERLAPPED) & ~(uint32_t)JN_DIGEST;
    } else {
        known->unfinished_bytes = shift;
        others_did = known->last.kind == JN_CHANGE ? compare(known, &state) : 0;
    }
    change.flags |= others_did | (appends ? sync_append(recorder, known, (others_did & JN_RESIZED_BY_OTHER) != 0) : 0);
    const jn_range old = {change.offset, jn_min(change.offset + change.length, known->floor)};
    jn_range gap;
    const bool is_first = jn_ranges_gap(&known->changed, old, &gap);

    if (is_first) {
        failure = save(recorder, target->access, known, old);
        failure = failure == 0 && !jn_ranges_add(&known->changed, old) ? ENOMEM : failure;
    }
    const bool shrinks = (change.flags & (JN_RESIZE | JN_ANY_SIZE | JN_REMOVES)) != 0 && old.from < old.to;
    /* The undo needs each append that is among others, and must learn of any other change. */
    const bool rewrites = !appends && !known->is_rewritten && (change.flags & JN_UNTIMED) == 0;
    const bool is_needed = rewrites || (appends && (change.flags & (JN_RESIZED_BY_OTHER | JN_OVERLAPPED)) != 0);
    const bool stays = is_first || (shrinks && !known->has_shrunk);

    recorder->must_sync |= rewrites && (known->last.kind == JN_CHANGE || known->was_made_appending);
    known->is_rewritten |= rewrites;
    change.flags |= shrinks ? JN_SHRINKS : 0;
    recorder->must_sync |= shrinks && !known->has_shrunk; /* other ranks find the file shorter from now on */
    known->has_shrunk |= shrinks;
    *file = (uint32_t)(known - recorder->known);
    if (failure == 0 && !known->is_listed) {
        uint32_t *listed = CAIRN_APPEND(recorder->unsettled, recorder->unsettled_count, recorder->unsettled_capacity);

        if (listed == NULL) {
            return ENOMEM;
        }
        *listed = *file;
        known->is_listed = true;
    }
    if (failure == 0) {
        change.stamp = recorder->log->stamp(recorder->log->context);
        put_change(recorder, known, change, stays || is_needed);
        known->unfinished++;
    }
    return failure;
}

static void settle(jn_recorder *recorder, jn_known *known)
{
    const jn_files *files = recorder->files;
    jn_state state;

    if (known->last.kind == JN_CHANGE && !known->is_removed &&
        files->look(files->context, known->path, true, &state) == 0 && S_ISREG(state.mode) &&
        state.inode == known->inode) {
        const uint32_t others = compare(known, &state);

        if ((known->last.flags & JN_APPEND) != 0 && syncs_left(recorder) > -SPARE_SYNCS) {
            known->last.flags |= JN_PROMISES; /* a stream has ended */
        }
        recorder->must_sync |= known->is_shared && known->is_remote;
        known->last.flags |= others | JN_SETTLED;
        known->last.size = state.size;
        known->last.mtime = state.mtime;
        rewrite_last(recorder, known);
    }
}

void jn_finish(jn_recorder *recorder, uint32_t file, jn_outcome outcome)
{
    jn_known *known = &recorder->known[file];

    if (--known->unfinished > 0 || !known->is_touched || (known->last.flags & JN_OVERLAPPED) != 0) {
        return;
    }
    if (outcome == JN_SUCCEEDED) {
        known->last.flags |= JN_DONE;
    } else if (outcome == JN_FELL_SHORT) {
        known->last.flags &= ~(uint32_t)JN_DIGEST;
        known->last_fell_short = true;
    }
    /* Until the log says that it is over, an append cannot be told from another job's with the same
     * bytes. */
    if ((known->last.flags & JN_PROMISES) != 0) {
        settle(recorder, known);
    }
}

/* Returns whether the entry has the rank's first change of an old byte. Without memory, a later one
 * is taken for the first too. */
static bool add_changed(jn_known *known, const jn_entry *change)
{
    const jn_range old = {change->offset, jn_min(jn_range_of(change).to, known->floor)};
    const bool is_first = jn_ranges_gap(&known->changed, old, &(jn_range){0});

    if (is_first) {
        (void)jn_ranges_add(&known->changed, old);
    }
    return is_first;
}

void jn_note_granted(jn_recorder *recorder, uint32_t file, const jn_granted *granted)
{
    jn_known *known = &recorder->known[file];
    const jn_range unmade = {granted->runs[0].range.to, jn_range_of(&known->last).to};

    CAIRN_ASSERT(known->unfinished == 1); /* G2 */
    CAIRN_ASSERT(granted->run_count > 0);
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
            settle(recorder, known);
        }
    }
    recorder->unsettled_count = left;
}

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
