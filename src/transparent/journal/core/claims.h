/* The rules by which the *parts* of a run, a job script and its steps, share files. Each part has a
 * journal of its own and rolls back alone. That is right only if no other part has built on what is
 * undone.
 *
 * So a part *claims* a path before it uses it. This is two-phase locking in which a committed
 * snapshot unlocks (docs/internals/claims.md). For example, step 1 has written `mesh`, and step 2
 * wants to read it. Step 2 leaves a *wish*, asks step 1 for a snapshot, and waits. It then raises
 * the *floor* of step 1 to that snapshot, so that step 1 can never go back behind it, and reads.
 *
 * This is a pure core. It reaches the claims of all parts through a *board*, which is a directory
 * in the product.
 *
 * A *group* is a directory with all below it, or the files of a directory that have one extension.
 * A rank that reads many files of a group claims them together, as in the lock escalation of Gray
 * et al., "Granularity of Locks in a Shared Data Base".
 *
 * tests/sim/claims checks these invariants:
 *   - At most one part has changes of a path that it may still undo.
 *   - No step reads such changes of another part.
 *   - No part overwrites what another may still have to read again. */
#ifndef CAIRN_JOURNAL_CORE_CLAIMS_H
#define CAIRN_JOURNAL_CORE_CLAIMS_H

#include "transparent/journal/core/sets.h"

#define JN_SCRIPT       0                    /* the script's part number; each step has another */
#define JN_READER_RANKS 32                   /* ranks that are equal modulo this share reads */
#define JN_GROUP        33                   /* the rank of a read of all files of a group */
#define JN_SECOND       UINT64_C(1000000000) /* times are nanoseconds since 1970 */

typedef enum jn_claim_mode {
    JN_CLAIM_PATH, /* the name must keep its node: a directory above a change, or an opened file */
    JN_CLAIM_READ,
    JN_CLAIM_APPEND,
    JN_CLAIM_WRITE, /* any other change; that of a directory covers all below it */
    /* A cut claims what the program has open. These three never wait. */
    JN_CLAIM_OPEN,
    JN_CLAIM_OPEN_READ,
    JN_CLAIM_MAPPED,
    JN_CLAIM_REREAD, /* a rollback has undone a step's read, which is yet to be repeated */
    JN_CLAIM_MODES
} jn_claim_mode;

typedef struct jn_claim {
    uint64_t key; /* jn_claim_key */
    /* The number of the part's last cut. Any snapshot of the part with a higher number commits the
     * claim. A wish has the time at which it began to wait instead, and JN_CLAIM_REREAD the time at
     * which it expires. */
    uint64_t label;
    uint32_t part, rank; /* the rank is JN_READER_RANKS except for the read of a file or a group */
    jn_claim_mode mode;
    bool is_wish; /* it holds nothing, and only keeps later claims from overtaking it */
} jn_claim;

/* How far a part has got. */
typedef struct jn_standing {
    uint64_t floor, committed; /* its oldest snapshot to go back to, and its newest; or 0 */
    bool has_ended, is_unsavable;
    bool goes_back_too; /* it and this part are tied, so neither rolls back alone */
} jn_standing;

/* What a part must know when it rolls back. It holds for the snapshots up to a label. */
typedef enum jn_note {
    JN_NOTE_APPENDED, /* another part has appended to a file that is open in the snapshot */
    JN_NOTE_CHANGED,  /* or has changed it otherwise */
    JN_NOTE_GROWN,    /* another part has appended to what this step has read */
    JN_NOTE_SEEN,     /* another part may have read what is undone now */
    JN_NOTE_MIXED,    /* both have changed a mapped file, which neither can undo */
    JN_NOTES
} jn_note;

/* Why a part has stopped waiting for another, whose results that may harm. */
typedef enum jn_breach { JN_BREACH_UNSAVABLE, JN_BREACH_NOT_REREAD, JN_BREACH_GROUP } jn_breach;

/* The functions that return an int return 0 or an errno. */
typedef struct jn_board {
    void *context;
    uint64_t (*digest)(const void *data, size_t bytes);
    /* All claims with this key whose `add` has returned. They are valid until the next `list`. */
    int (*list)(void *context, uint64_t key, const jn_claim **claims, size_t *count);
    int (*add)(void *context, const jn_claim *claim); /* it may be there already */
    void (*remove)(void *context, const jn_claim *claim);
    int (*standing)(void *context, uint32_t part, jn_standing *standing);
    int (*raise_floor)(void *context, uint32_t part, uint64_t snapshot);
    /* Asks the part for a snapshot. It is repeated for as long as that is needed. */
    void (*ask)(void *context, uint32_t part);
    int (*note)(void *context, const jn_claim *of, jn_note note, const char *path);
    void (*breach)(void *context, uint32_t part, jn_breach breach, const char *path);
} jn_board;

/* A claim that waits, as its own rank remembers it. It keeps its seniority across the part's own
 * snapshots. */
typedef struct jn_bid {
    jn_claim wish;
    uint64_t tried_at;
    uint64_t free_since; /* since when only the wishes of others are in its way, or 0 */
    jn_table first_open; /* by part: 1 + the label with which it had the file open at first */
} jn_bid;

/* What one rank knows of its own claims. Set the first five fields, and call jn_claimer_begin. */
typedef struct jn_claimer {
    const jn_board *board;
    uint32_t part, rank;
    uint32_t group_reads;  /* the reads after which the smallest group is claimed */
    bool reads_extensions; /* all changes on the board have claimed theirs */

    uint64_t label;
    jn_table held; /* by key: a bit for each mode, and one for the group */
    /* Counts the reads in each group since the cut or the last try to claim that group. It also
     * marks the files that a script has read. */
    jn_table reads;
    jn_table groups; /* by key: 1 if the last try was granted; it outlasts cuts */
    jn_bid *bids;
    size_t bid_count, bid_capacity;
} jn_claimer;

typedef struct jn_claim_result {
    bool must_wait;  /* try again later */
    bool is_fresh;   /* another part may have changed the path a moment ago */
    bool is_covered; /* by the claim of a group, so the board has not seen this read */
    uint32_t holder; /* with `must_wait` */
    uint64_t waited; /* so far, or before it was granted */
} jn_claim_result;

/* The key of the first `length` bytes of an absolute path without symbolic links. */
uint64_t jn_claim_key(const jn_board *board, const char *path, size_t length);

/* After a cut or an undo. The claims so far stay on the board. */
void jn_claimer_begin(jn_claimer *claimer, uint64_t label);
/* Claims a path and the directories above it. Returns 0 or an errno. */
int jn_claim_path(jn_claimer *claimer, const char *path, jn_claim_mode mode, uint64_t now, jn_claim_result *result);
/* For each claim on the board, before a step rolls back to `snapshot`. Its reads since then are
 * protected until they are repeated, or until `expiry`. Returns 0 or an errno. */
int jn_claimer_undo(const jn_claimer *claimer, const jn_claim *claim, uint64_t snapshot, uint64_t expiry);
/* Withdraws the wishes that were last tried before this time. */
void jn_claimer_withdraw(jn_claimer *claimer, uint64_t before);
void jn_claimer_free(jn_claimer *claimer);

#endif
