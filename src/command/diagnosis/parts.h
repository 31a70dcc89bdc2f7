/* What the files of the diagnosis share.
 *
 *   cause.c    why a term of a wait is not satisfied
 *   summary.c  the sentences, which fold.c folds
 *   advice.c   the probable mistake, and its cure
 *   json.c     the same facts for each rank */
#ifndef CAIRN_DIAGNOSIS_PARTS_H
#define CAIRN_DIAGNOSIS_PARTS_H

#include "command/diagnosis/diagnosis.h"
#include "command/symbols/symbols.h"

/* The best explanation comes first. */
typedef enum miss_kind { MISS_TAG, MISS_COMMUNICATOR, MISS_SOURCE, MISS_DESTINATION, MISS_NONE } miss_kind;

/* A message that was sent and not received, and nearly matches a receive. */
typedef struct near_miss {
    miss_kind kind;
    const cairn_blocked_message *message;
    uint32_t receiver; /* the rank whose record has the message */
} near_miss;

/* MISS_NONE also unless the term is a receive or a probe that will never be satisfied. */
near_miss cause_near_miss(const cairn_diagnosis *d, uint32_t rank, const cairn_blocked_term *term);
/* The rank that the term waits for, or BLOCKED_ANY. In a collective call that is one which has not
 * entered the call, rather than the algorithm's next partner. For a lock it is a holder, if known. */
uint32_t cause_awaited(const cairn_diagnosis *d, uint32_t rank, const cairn_blocked_term *term);

/* The communicator with this index in a record, or NULL. */
static inline const cairn_blocked_communicator *communicator_at(const cairn_blocked *blocked, uint32_t index)
{
    return index < blocked->communicators.count ? &blocked->communicators.items[index] : NULL;
}

/* Appends "0 waits for a message from 2". */
void summary_brief(const cairn_diagnosis *d, uint32_t rank, char *text, size_t capacity);
/* The name of the function in which a thread waits or runs, or NULL. `recorded` may be "". */
const char *summary_call(const char *recorded, const json_t *place);
/* The same of a rank that does not wait. Outside MPI it is a function of the C library. */
const char *summary_function(const cairn_stack_reply *reply, const json_t *place);
/* The folded lines, as stories_fold returns them. */
json_t *summary_json(const cairn_diagnosis *d, cairn_symbols *symbols);

#endif
