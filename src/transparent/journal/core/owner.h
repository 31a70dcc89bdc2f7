/* The one rule that says whose a node is, and so whether a rollback may remove it.
 *
 * Two callers ask. The undo takes its proof from the journal's entries (check.c). The restoration
 * of temporary files takes it from records that outlast those entries (temporary/proof.c).
 *
 * For example, the journal has announced the creation of `out`, and the rank was killed before it
 * could record the result. If `out` is empty, it is the run's. If it has bytes that the run has not
 * written, another program may have created it, and it is not the run's. */
#ifndef CAIRN_JOURNAL_CORE_OWNER_H
#define CAIRN_JOURNAL_CORE_OWNER_H

#include <stdbool.h>

typedef struct jn_proof {
    bool is_made;      /* a record says that the run has made this very node */
    bool is_announced; /* a record has the node or its name, but not the result of a creation */
    bool has_old_data; /* its removal would lose bytes from before the run first wrote to it */
    bool is_appended;  /* the run uses it as jobs use a common log */
    bool is_doubtful;  /* it is not as the run has left it, or others are using it */
} jn_proof;

typedef enum jn_owner {
    JN_OWNER_OTHER,  /* nothing connects the node with the run */
    JN_OWNER_SHARED, /* the run has only appended to it */
    JN_OWNER_MIXED,  /* the run has made it, but bytes of others may be in it or on their way */
    JN_OWNER_RUN     /* only such a node may be removed as it is */
} jn_owner;

/* A kill may come between a creation and its record, or before the call. So an announcement is
 * enough only for a node that holds nobody else's data. */
static inline jn_owner jn_owner_of(jn_proof proof)
{
    if (proof.is_made || (proof.is_announced && !proof.has_old_data)) {
        return proof.is_doubtful ? JN_OWNER_MIXED : JN_OWNER_RUN;
    }
    return proof.is_appended ? JN_OWNER_SHARED : JN_OWNER_OTHER;
}

#endif
