/* The comparison of one regular file with its entries. verify.c collects the entries and compares
 * sizes and times, and digests.c compares the contents. Both work on a `review`, and note in it the
 * differences that they find. The small helpers for entries serve the other files of the check
 * too. */
#ifndef CAIRN_JOURNAL_CORE_REVIEW_H
#define CAIRN_JOURNAL_CORE_REVIEW_H

#include "transparent/journal/core/plan.h"

typedef struct review {
    jn_plan *plan;
    const jn_node *node;
    char *path;
    uint32_t *items; /* the node's items that count for the comparison, the oldest first */
    size_t count, capacity;

    /* What the entries say. */
    bool has_rank;        /* a rank has changed the file */
    bool is_shared;       /* several ranks have */
    uint32_t rank;        /* the last of them */
    uint32_t flags;       /* of all their changes together */
    uint64_t mapped_era;  /* the era of the last change with JN_MAPPED */
    const jn_entry *undo; /* the last step of an interrupted undo, or NULL */
    bool is_remote;
    int64_t deadline;   /* the job has not changed the file after this time */
    int64_t lost_until; /* changes before this time may have lost their data */
    int64_t open_until; /* changes before this time may have lost their entries too */

    /* What the comparison has found. */
    jn_evidence difference; /* in the size or in written bytes */
    jn_evidence other_time; /* a difference in the modification time */
    uint64_t longest;       /* the largest size that all calls together can have given the file */
    size_t first;           /* `items` before this index are no part of the chain (verify.c) */
    bool lacks_end;         /* a write that was compared reaches beyond the end of the file */
    bool may_be_short;      /* such writes are to be passed over */
    uint64_t verified;      /* the number of written bytes that were compared */
} review;

static inline const jn_entry *entry_at(const review *r, size_t i)
{
    return &r->plan->items[r->items[i]].entry;
}

/* Whether the entry has any of these flags. */
static inline bool has(const jn_entry *entry, uint32_t flags)
{
    return (entry->flags & flags) != 0;
}

/* Whether `size` and `mtime` are a state of the file between two calls, and announce no change. */
static inline bool is_settled(const jn_entry *entry)
{
    return entry->kind == JN_FILE || has(entry, JN_SETTLED);
}

static inline bool is_set(jn_evidence evidence)
{
    return evidence.aspect != JN_ASPECT_NONE;
}

/* `entry` must be that of an item. It is the item's first member, which gives the item's index. */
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
