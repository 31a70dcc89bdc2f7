/* Stopping a program at each write is slow. A *grant* lets it write to one file without the
 * recorder, which learns of those writes when the grant ends (docs/internals/writes.md).
 *
 * A grant begins with a write that was recorded and is yet to be made. Its *terms* bar the ranges
 * that the program must not write without asking again. The program notes its writes as *runs*:
 * those that follow each other without a gap make one run, with one digest. So a thousand
 * sequential writes of 100 bytes become a single entry of 100,000.
 *
 * These rules hold:
 *
 *   G1  A grant admits no write to an old byte whose copy is not durable.
 *   G2  While it is open, the rank records no other change of the file.
 *   G3  All its entries have the stamp of the first, and no other entry of the rank has that. */
#ifndef CAIRN_JOURNAL_CORE_GRANTS_H
#define CAIRN_JOURNAL_CORE_GRANTS_H

#include "transparent/journal/core/recorder.h"

#define JN_GRANT_BARS 48
#define JN_GRANT_RUNS 128

typedef enum jn_grant_kind {
    JN_GRANT_NONE,
    JN_GRANT_APPENDS, /* one run of writes with O_APPEND */
    JN_GRANT_FORWARD, /* each write lies behind the last one */
    JN_GRANT_ANYWHERE
} jn_grant_kind;

typedef struct jn_terms {
    jn_grant_kind kind;
    uint32_t bar_count;
    jn_range bars[JN_GRANT_BARS]; /* no write may overlap these */
} jn_terms;

/* Writes that have succeeded, and have followed each other without a gap. */
typedef struct jn_run {
    jn_range range;
    uint64_t digest;
} jn_run;

/* What was written under a grant. The first run begins where the recorded write does, and is empty
 * if that was not made. */
typedef struct jn_granted {
    uint32_t run_count;
    jn_run runs[JN_GRANT_RUNS];
    jn_range pending; /* of one more write, whose result is unknown; or empty */
    int64_t time;     /* when the last write began, or JN_RUN_FELL_SHORT */
} jn_granted;

/* After jn_commit: the terms of a grant that would begin with the file's newest change. */
void jn_find_terms(const jn_recorder *recorder, uint32_t file, jn_terms *terms);

static inline bool jn_has_pending(const jn_granted *granted)
{
    return granted->pending.from < granted->pending.to;
}

static inline uint32_t jn_granted_count(const jn_granted *granted)
{
    return granted->run_count + jn_has_pending(granted);
}

/* Returns the entry with this index. `before` is the preceding one. For index 0 it is the recorded
 * write, which the result replaces. Until they are settled, all have the grant's time. */
jn_entry jn_granted_entry(const jn_granted *granted, uint32_t index, const jn_entry *before);

/* Records what was written under a grant, instead of jn_finish. That is still due for a pending
 * write. It is defined in note_contents.c. */
void jn_note_granted(jn_recorder *recorder, uint32_t file, const jn_granted *granted);

#endif
