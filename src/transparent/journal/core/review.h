/* The check of one regular file, for verify.c and digests.c. */
#ifndef CAIRN_JOURNAL_CORE_REVIEW_H
#define CAIRN_JOURNAL_CORE_REVIEW_H

#include "transparent/journal/core/plan.h"

typedef struct review {
    jn_plan *plan;
    const jn_node *node;
    char *path;
    uint32_t *items; /* those that count, the oldest first */
    size_t count, capacity;
    bool has_rank, is_shared; /* one rank has changed it; several have */
    uint32_t rank;
    uint32_t flags;       /* of all changes */
    uint64_t mapped_era;  /* of the last one with JN_MAPPED */
    const jn_entry *undo; /* the last step of an interrupted undo */
    bool is_remote;
    int64_t deadline;       /* the job has not changed it later */
    int64_t lost_until;     /* data may be lost, of changes before this time */
    int64_t open_until;     /* and entries too */
    jn_evidence difference; /* in the size or in written bytes */
    jn_evidence other_time;
    uint64_t longest;  /* the size that all calls together can have given it */
    size_t first;      /* items before it are about an earlier node with this id */
    bool lacks_end;    /* a write that was compared reaches beyond the end */
    bool may_be_short; /* such writes are passed over */
    uint64_t verified; /* bytes */
} review;

static inline const jn_entry *entry_at(const review *r, size_t i)
{
    return &r->plan->items[r->items[i]].entry;
}

static inline bool has(const jn_entry *entry, uint32_t flags)
{
    return (entry->flags & flags) != 0;
}

static inline bool is_settled(const jn_entry *entry)
{
    return entry->kind == JN_FILE || has(entry, JN_SETTLED);
}

static inline bool is_set(jn_evidence evidence)
{
    return evidence.aspect != JN_ASPECT_NONE;
}

/* `entry` is that of an item, whose first member it is. */
static inline jn_evidence evidence_of(const review *r, jn_aspect aspect, const jn_entry *entry, uint64_t expected,
                                      uint64_t found)
{
    return (jn_evidence){aspect, (uint32_t)((const jn_item *)entry - r->plan->items), expected, found};
}

/* These set r->difference or *edit if the contents differ, and return false after an error. */
/* Compares the writes of one writer from item r->first on, where it has not written again. */
bool jn_review_newest(review *r);
/* Compares the writes that no other change overlaps. */
bool jn_review_disjoint(review *r);
/* Compares the file as the undo will leave it with the digest from before the first change. Sets
 * *is_all_compared if no byte of the file is left unchecked now. */
bool jn_review_rest(review *r, jn_evidence *edit, bool *is_all_compared);

#endif
