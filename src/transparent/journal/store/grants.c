/* Completes the segment of a killed rank from its table of grants (grants.h).
 *
 * A grant begins with one write that has an entry in the segment. The writes that follow are only
 * in the table, as *runs*: writes without a gap between them, which have one digest. Suppose that a
 * program has written bytes 0 to 300 in three calls, and was killed during a fourth. The segment
 * has only the first write. The reader finds the grant that has this entry's log offset, and
 * returns two entries instead: one for the run from 0 to 300, and one for the *pending* write.
 *
 * The program can overwrite the table, and it is never synced, so nothing in it is trusted. If a
 * grant does not fit its entry, the reader returns the entry as it is.
 *
 * A grant has two *sides*, or copies, of its newest run. The agent fills one, and then switches to
 * it by a bit of `state`. A *seal* is a checksum of runs here. */
#include "transparent/journal/store/grants.h"

#include "foundation/base/fail.h"
#include "foundation/os/debug_log.h"
#include "foundation/os/file.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

_Static_assert(CAIRN_GRANT_RUNS == JN_GRANT_RUNS, "the core takes all runs of a grant");
_Static_assert(CAIRN_GRANT_RUN_BYTES <= JN_PAYLOAD_BYTES, "one digest covers a run");
_Static_assert(sizeof(jn_record) == CAIRN_GRANT_RECORD_BYTES, "a grant holds its first record");

/* Version 1 of the table, in the file "tallies-G-A-R". A tally is a grant of one run. */
typedef struct tally {
    uint64_t state, file[2], from, expiry, log_offset, stamp;
    int64_t time;
    struct {
        uint64_t to, digest;
    } sides[2];
    uint64_t unused[4];
} tally;

typedef struct tallies {
    uint64_t version, unused[15];
    tally items[CAIRN_GRANTS];
} tallies;

typedef struct reader {
    union {
        uint64_t version;
        tallies first;       /* version 1 */
        cairn_grants second; /* version 2 */
    } table;
    uint64_t log_offsets[CAIRN_GRANTS]; /* of each grant's first entry, or 0 */
    uint64_t completed[CAIRN_GRANTS];   /* the stamps of those that were taken from the table */
    bool may_be_torn;
    jn_each each;
    void *context;
} reader;

/* Returns a range that is valid for a run, whatever the table says. */
static jn_range limited(uint64_t from, uint64_t length)
{
    from = jn_min(from, JN_END - CAIRN_GRANT_RUN_BYTES);
    return (jn_range){from, from + jn_min(length, CAIRN_GRANT_RUN_BYTES)};
}

static int64_t time_of(uint64_t state, int64_t time)
{
    return (state & CAIRN_GRANT_SHORT) != 0 ? JN_RUN_FELL_SHORT : time;
}

void jn_read_grant(const cairn_grant *grant, uint64_t state, jn_granted *granted)
{
    const unsigned earlier = cairn_grant_earlier(state);

    for (unsigned i = 0; i <= earlier; i++) {
        const cairn_grant_run run = i < earlier ? grant->earlier[i] : grant->newest[cairn_grant_side(state)];

        granted->runs[i] = (jn_run){limited(run.from, run.to - run.from), run.digest};
    }
    granted->run_count = earlier + 1;
    granted->pending = limited(grant->pending_from, cairn_grant_pending(state));
    granted->time = time_of(state, grant->time);
}

/* Reads a grant of version 1. Returns false if it is not that of the entry, or is older than the
 * entry, as it may be after a power cut. */
static bool take_tally(const tally *found, const jn_entry *entry, jn_granted *granted)
{
    const unsigned side = cairn_grant_side(found->state);
    const jn_range range = limited(found->from, found->sides[side].to - found->from);

    granted->runs[0] = (jn_run){range, found->sides[side].digest};
    granted->run_count = 1;
    granted->pending = limited(range.to, cairn_grant_pending(found->state));
    granted->time = time_of(found->state, found->time);
    if (found->stamp != entry->stamp || range.from != entry->offset || (entry->flags & JN_SETTLED) != 0) {
        return false;
    }
    return (entry->flags & JN_DONE) == 0 || range.to >= jn_range_of(entry).to;
}

/* Whether the grant's checksums hold. The table is written back while it changes, and a power cut
 * may come between two of its sectors. */
static bool is_whole(const cairn_grant *grant, uint64_t stamp)
{
    const unsigned side = cairn_grant_side(grant->state);
    const cairn_grant_run pending = {grant->pending_from, grant->pending_from + cairn_grant_pending(grant->state), 0};
    uint64_t seal = cairn_grant_seal(stamp, grant->newest[side]);
    uint64_t stored = grant->seals[side];

    for (unsigned i = 0; i < cairn_grant_earlier(grant->state); i++) {
        seal += cairn_grant_seal(stamp, grant->earlier[i]);
    }
    if (pending.from != pending.to) {
        seal += cairn_grant_seal(stamp, pending);
        stored += grant->pending_seal;
    }
    if (seal != stored) {
        CAIRN_DEBUG(DEBUG_JOURNAL,
                    "the grant of the entry at byte %" PRIu64 " is torn: expected the seal %016" PRIx64
                    ", found %016" PRIx64,
                    (uint64_t)grant->log_offset, seal, stored);
    }
    return seal == stored;
}

/* Reads a grant, and replaces *entry by the copy of it that the grant has. Returns whether the
 * grant is to be believed.
 *
 * A rank that is killed while it ends a grant leaves only some of the entries, so the table
 * replaces them all. After a power cut the table may be older than the segment, or be torn. The
 * grant's writes are then lost, as the segment's last entries may be. */
static bool take_grant(const reader *r, const cairn_grant *grant, jn_entry *entry, jn_granted *granted)
{
    jn_record first;

    memcpy(&first, grant->record, sizeof first);
    if (first.check != jn_record_check(&first, grant->log_offset) || first.entry.stamp != entry->stamp) {
        return false;
    }
    const bool is_rewritten = entry->mtime != first.entry.mtime; /* when the grant has ended */

    if (first.entry.kind != JN_CHANGE || !jn_entry_is_valid(&first.entry, "")) {
        return false;
    }
    if (r->may_be_torn && (is_rewritten || !is_whole(grant, entry->stamp))) {
        return false;
    }
    *entry = first.entry;
    jn_read_grant(grant, grant->state, granted);
    return granted->runs[0].range.from == entry->offset;
}

/* Passes on the entries of the grant with this index, in place of its first entry `stored`. */
static cairn_status complete_from(reader *r, unsigned index, const jn_entry *stored, cairn_error *error)
{
    const uint64_t log_offset = r->log_offsets[index];
    jn_entry entry = *stored;
    jn_granted granted;
    const bool is_taken = r->table.version == 1 ? take_tally(&r->table.first.items[index], &entry, &granted)
                                                : take_grant(r, &r->table.second.items[index], &entry, &granted);
    cairn_status status = CAIRN_OK;

    if (!is_taken) {
        return r->each(r->context, stored, "", log_offset, error);
    }
    r->completed[index] = entry.stamp;
    for (uint32_t i = 0; status == CAIRN_OK && i < jn_granted_count(&granted); i++) {
        entry = jn_granted_entry(&granted, i, &entry);
        /* All have one stamp, so made-up log offsets keep them in order. */
        status = r->each(r->context, &entry, "", log_offset + i, error);
    }
    return status;
}

/* Is called for each entry of the segment. */
static cairn_status complete(void *context, const jn_entry *entry, const char *payload, uint64_t log_offset,
                             cairn_error *error)
{
    reader *r = context;

    for (unsigned i = 0; entry->kind == JN_CHANGE && i < CAIRN_GRANTS; i++) {
        if (r->log_offsets[i] == log_offset) {
            return complete_from(r, i, entry, error);
        }
        /* The table has supplied this one. Only a grant's entries have its stamp (core/grants.h,
         * G3). */
        if (r->completed[i] != 0 && r->completed[i] == entry->stamp) {
            return CAIRN_OK;
        }
    }
    return r->each(r->context, entry, payload, log_offset, error);
}

/* A table that is missing, short or of an unknown version has no grants. The files then differ from
 * the entries, just as they do when the last entries are lost. */
static cairn_status load(reader *r, const char *directory, jn_name name, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    int fd = jn_open_grant_table(path, directory, name);

    if (fd < 0 && errno == ENOENT) {
        fd = open(jn_sibling_path(path, directory, name, "tallies"), O_RDONLY | O_CLOEXEC);
    }
    const ssize_t got = fd < 0 ? -1 : cairn_pread_all(fd, &r->table, sizeof r->table, 0);

    cairn_close(&fd);
    if (got < 0 && errno != ENOENT) {
        return cairn_fail_errno(error, errno, path, "read");
    }
    for (unsigned i = 0; i < CAIRN_GRANTS; i++) {
        if (r->table.version == 1 && got == sizeof r->table.first) {
            r->log_offsets[i] = r->table.first.items[i].log_offset;
        } else if (r->table.version == CAIRN_GRANTS_VERSION && got == sizeof r->table.second) {
            r->log_offsets[i] = r->table.second.items[i].log_offset;
        }
    }
    return CAIRN_OK;
}

cairn_status jn_read_completed(const char *directory, jn_name name, const jn_header *header, bool may_be_torn,
                               jn_each each, void *context, cairn_error *error)
{
    if (!jn_is(name, "segment") || (header->flags & JN_ENDED) != 0) {
        return jn_read_entries(directory, name, header, may_be_torn, each, context, error);
    }
    reader *r = calloc(1, sizeof *r);

    if (r == NULL) {
        return cairn_fail_errno(error, ENOMEM, directory, "read");
    }
    r->may_be_torn = may_be_torn;
    r->each = each;
    r->context = context;
    cairn_status status = load(r, directory, name, error);

    if (status == CAIRN_OK) {
        status = jn_read_entries(directory, name, header, may_be_torn, complete, r, error);
    }
    free(r);
    return status;
}
