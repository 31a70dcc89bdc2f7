/* The terms of a grant (grants.h), and the entries that it leaves.
 *
 * A write under a grant is not seen by the recorder, so it must not touch an old byte that is not
 * saved. The bars are therefore the gaps between the saved ranges, up to the file's old size. If a
 * file had 1 MiB and its first 64 KiB are saved, the one bar reaches from 64 KiB to 1 MiB. All
 * behind the old size is free. If there are more gaps than bars, the first and the last bar cover
 * several, which only sends more writes to the recorder.
 *
 * G1 and G2 are rules in grants.h: no write to an old byte whose copy is not durable, and no other
 * recorded change of the file while the grant is open. */
#include "transparent/journal/core/grants.h"

#include "foundation/base/invariant.h"

/* Which kind of grant may begin with the file's newest change. */
static jn_grant_kind find_kind(const jn_known *known)
{
    const jn_entry *last = &known->last;

    /* A granted write does not see the file's path, which with JN_BY_PATH is its id. */
    if (known->unfinished != 1 || known->is_by_path || known->last_log_offset == 0) {
        return JN_GRANT_NONE;
    }
    /* jn_knows does not find such a file, so its next call would not end the grant (G2). */
    if (known->needs_name) {
        return JN_GRANT_NONE;
    }
    /* Only a plain write can begin a grant. After JN_PROMISES, the next append must be synced. */
    if ((last->flags & (JN_WRITE | JN_OVERLAPPED | JN_MAPPED | JN_PROMISES)) != JN_WRITE ||
        last->offset > JN_RUN_OFFSET_MAX) {
        return JN_GRANT_NONE;
    }
    /* Nor does it see the size, so it cannot follow the appends of others. */
    if ((last->flags & JN_APPEND) != 0) {
        return (last->flags & JN_RESIZED_BY_OTHER) == 0 ? JN_GRANT_APPENDS : JN_GRANT_NONE;
    }
    /* A write at the end has claimed only the right to lengthen the file (claims.h). */
    return last->offset >= last->size ? JN_GRANT_FORWARD : JN_GRANT_ANYWHERE;
}

/* A rank may have saved a byte that another rank had changed already. Only the stamps of their
 * first changes tell whose copy is right (pieces.c). So with several ranks, a grant admits only the
 * old bytes that this rank has changed before, and not all that it has saved. */
void jn_find_terms(const jn_recorder *recorder, uint32_t file, jn_terms *terms)
{
    CAIRN_ASSERT(file < recorder->known_count);
    const jn_known *known = &recorder->known[file];
    const jn_ranges *open = recorder->is_only_rank ? &known->saved : &known->changed;
    jn_range rest = {0, known->old_size};
    jn_range gap;

    terms->kind = recorder->must_sync ? JN_GRANT_NONE : find_kind(known); /* G1 */
    terms->bar_count = 0;
    if (open->count >= JN_GRANT_BARS - 1) { /* there is only space for the gaps that follow */
        rest.from = jn_min(known->last.offset, known->old_size);
        terms->bars[terms->bar_count++] = (jn_range){0, rest.from};
    }
    for (; jn_ranges_gap(open, rest, &gap); rest.from = gap.to) {
        if (terms->bar_count == JN_GRANT_BARS - 1) {
            gap.to = known->old_size;
        }
        terms->bars[terms->bar_count++] = gap;
    }
}

jn_entry jn_granted_entry(const jn_granted *granted, uint32_t index, const jn_entry *before)
{
    CAIRN_ASSERT(index < jn_granted_count(granted));
    const bool is_run = index < granted->run_count;
    const jn_range range = is_run ? granted->runs[index].range : granted->pending;
    jn_entry entry = *before;

    if (index > 0) {
        entry.flags &= ~(uint32_t)JN_MIXED;
        entry.replaced = (jn_range){0};
        entry.size = jn_max(before->size, before->length > 0 ? jn_range_of(before).to : 0);
    }
    entry.flags &= ~(uint32_t)(JN_DIGEST | JN_DONE);
    entry.offset = range.from;
    entry.length = range.to - range.from;
    entry.digest = 0;
    entry.mtime = granted->time;
    entry.mode = is_run;
    if (is_run && entry.length > 0) {
        entry.flags |= JN_DIGEST | JN_DONE;
        entry.digest = granted->runs[index].digest;
    }
    return entry;
}
